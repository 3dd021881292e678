"""A change of one tenant costs the node the same CPU time with 100 and with 10,000 others (--set tenants=N)."""
import statistics

from node import cpu_seconds
from rules_lib import AUTHORIZER, add_acls, set_configs
from sites import Site
from waiting import TIMING

ROUNDS, PAGE = 7, 80
POLICY = {"total.partitions.max": "1000", "config.segment.bytes.min": "1048576", "config.segment.ms.min": "600000",
          "config.segment.index.bytes.min": "65536", "config.max.compaction.lag.ms.min": "600000",
          "config.preallocate.values": "false", "config.file.delete.delay.ms.max": "600000"}
RIGHTS = (3, 3), (3, 6), (3, 10), (5, 4), (2, 2)
ACTIONS = {"create": "--user probe --max-storage 1G", "alter": "--user second --max-groups 5 --policy partitions.max=3", "delete": ""}


def fill(c, numbers):
    """Stores what --create would."""
    for at in range(0, len(numbers), PAGE):
        names, pairs = [f"team{n}" for n in numbers[at:at + PAGE]], {}
        for name in names:
            own = {"prefix": name + ".", "principals": "User:" + name, "storage.bytes.max": "1000000000", "producer_byte_rate": "1000000"}
            pairs.update({f"rookery.tenant.{name}.{k}": v for k, v in own.items()})
            pairs.update({f"rookery.policy.tenant-{name}.{k}": v for k, v in {**POLICY, "topics.prefix": name + "."}.items()})
        assert (got := set_configs(c, pairs)) == (0, None), got
        assert add_acls(c, [("User:" + name, kind, operation, name + ".") for name in names for kind, operation in RIGHTS]) == {0}


def cpu_ms(site):
    return cpu_seconds(site[1].server.pid) * 1000


def measure(site):
    costs = {action: [] for action in ACTIONS}
    for _ in range(ROUNDS):
        for action, options in ACTIONS.items():
            before = cpu_ms(site)
            got = site.run("tenants", "--" + action, "--tenant", "probe", *options.split())
            costs[action].append(cpu_ms(site) - before)
            assert got.status == 0, got
    return {action: statistics.median(times) for action, times in costs.items()}


def test_cost(namespace, scratch, connect, check, tenants=10000):
    site = Site(scratch, "east", 1, 1, AUTHORIZER)
    conn = connect(site[1], timeout=300)
    fill(conn, range(99))
    few = measure(site)
    fill(conn, range(99, tenants - 1))
    many = measure(site)
    for verb in ACTIONS:
        check(f"--{verb} costs about the same with 100 and {tenants} tenants", many[verb] < few[verb] * (2 if TIMING else 5),
              f"{few[verb]:.2f} and {many[verb]:.2f} ms of CPU")
    for what, change, cause in (("prefix", {"rookery.tenant.x.prefix": "team"}, "overlap"),
                                ("member", {"rookery.tenant.x.prefix": "x.", "rookery.tenant.x.principals": "User:team7"}, "both"),
                                ("policy", {"rookery.policy.all.config.preallocate.values": "true"}, "no value of preallocate")):
        check(f"a conflicting {what} is still found", cause in (set_configs(conn, change)[1] or ""))
    if tenants == 10000:
        last = [set_configs(conn, {f"rookery.tenant.{name}.prefix": name + "."})[0] for name in ("x", "y")]
        check("the limit on tenants holds", last == [0, 40], str(last))
    check("the node stops cleanly", site.term() == [0])
