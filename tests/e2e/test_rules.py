"""Rules that would silently do nothing are corrected, refused or reported."""
import glob
import json
import os

import pytest

import cluster
import mirror_sync_wire as wire
from raw import batch
from rules_lib import ALL, AUTHORIZER, TOPIC, add_acls, set_configs
from sites import Site
from waiting import until

INVALID_CONFIG, INVALID_REQUEST, POLICY_VIOLATION = 40, 42, 44
SETTINGS = [*AUTHORIZER, "mirror.metadata.refresh.interval.ms=300", "auto.create.topics.enable=false",
            "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]


@pytest.fixture
def west(namespace, scratch, check):
    site = Site(scratch, "west", 2, 1, SETTINGS)
    yield site
    check.equal("all nodes stop cleanly", site.term(), [0])


@pytest.fixture
def east(namespace, scratch):
    site = Site(scratch, "east", 1, 1, SETTINGS)
    with site[1].conn(90) as source:
        assert [source.create(name) for name in ("orders", "public")] == [0, 0] and source.wait_leader("public")
    yield site
    assert site.term() == [0]


@pytest.fixture
def c(west, connect):
    return connect(west[1], timeout=90)


def refused(check, c, pairs, cause):
    code, message = set_configs(c, pairs)
    check.equal(f"{ascii(list(pairs.items())[-1])} is refused", (code != 0, cause in (message or "") or message), (True, True))
    set_configs(c, dict.fromkeys(pairs))


def copied(site, mirror):
    with site[1].conn(90) as conn:
        for _ in range(2):
            wire.sync(conn, mirror, wire.RUN)
    return sorted(t["name"] for t in site.describe(mirror)["topics"])


def create_mirror(east, site, name, *lines):
    with open("mirror.properties", "w") as f:
        f.write("\n".join([f"bootstrap.servers={east[1].addr}:9092", *lines]))
    return site.mirrors("--mirror", name, "--create", "--mirror-config", "mirror.properties")


def restart(site, *lines):
    assert site[1].term() == 0
    site[1].configure(*lines)
    return site.start()


def test_policies(c, check):
    key = "rookery.policy.p."
    for value in ("shop.orders,shop.payments", "shop.orders, shop.payments,", '"shop.*"', "shop.* # the team",
                  "'shop.orders', 'shop.payments'  // both", "\u201cshop.*\u201d", "shop.(orders,payments){1,2}"):
        got = set_configs(c, {key + "topics": value, key + "partitions.max": "1"})[0], c.create("shop.payments", 2)
        check.equal(f"topics={value!a} selects the topic", got, (0, POLICY_VIOLATION))
        c.delete_topic("shop.payments")
    for value in "[a-z,]+", "(?x) shop .* # free spacing", r"(?<n>a)\k<n>\p{Alpha}\Q.\E.*", "(?!__).*", "[a-z]*", "a{1,3}", \
            "_*shop.*", "a|_*b", "shard-.", r"shop\.v.", r"shop\..", "shop.{1}":
        check.equal(f"topics={value} is accepted", set_configs(c, {key + "topics": value}), (0, None))
    set_configs(c, {key + "topics": None, key + "partitions.max": None})
    for value, cause in (("shop.a;shop.b", "';'"), ("shop.a shop.b", "a space"), ("shop-*", "write .*"), ("shop*", "write .*"),
                         ("shop.", "append .*"), ("_*", "write .*"), ("__*", "write .*"), ("shop_*.a", "write .*"),
                         (r"shop\\.orders", "backslash"), ("[shop.a,shop.b]", "square brackets"),
                         ("a # first, b # second", "comment"), ("/shop.*/", "'/'"), ('"shop.*', "quotes"), ("shop.*\u00a0", "non-ASCII")):
        for name in "topics", "topics.exclude", "name.pattern":
            refused(check, c, {key + name: value}, cause)


def test_members(c, check):
    for value, cause in (("User:alice;User:bob # until May", "comment"), ('User:"bob"', "quotes"), ("User:alice,bob", "comma"),
                         ("User:svc-*", "wildcard"), ("User:bob\u00a0", "invisible"), ("User:CN=bob,O=x # until May", "comment")):
        refused(check, c, {"rookery.user.group.g.members": value}, cause)
        refused(check, c, {"rookery.tenant.t.prefix": "t.", "rookery.tenant.t.principals": value}, cause)
    check.equal("unusual names are members", set_configs(c, {"rookery.user.group.g.members":
                'User:CN=Build #2,O="A, B";User:a_x.com#EXT#@y.com;User:Ann O\'Neil'}), (0, None))


def test_keys(c, check):
    for key, hint in (("rookery.polcy.a.partitions.max", "rookery.policy.NAME"), ("rookery.tenants.a.prefix", "rookery.tenant.NAME"),
                      ("rokery.policy.a.mode", "rookery.policy.NAME"), ("rookery.users.group.a.members", "rookery.user.group.NAME"),
                      ("Rookery.scrub.interval.ms", "rookery.scrub.interval.ms"), ("rookery.nothing", "unknown")):
        refused(check, c, {key: "1"}, hint)
    check.equal("also for one broker", set_configs(c, {"rookery.polcy.a.mode": "warn"}, "1")[0], INVALID_CONFIG)
    check.equal("a plugin's key is accepted", set_configs(c, {"my.plugin.key": "1"})[0], 0)


def test_principals(west, c, check):
    def deny(principal):
        return west.run("acls", "--add", "--deny-principal", principal, "--operation", "All", "--topic", "x")
    check.says("a group while groups are disabled", deny("Group:early"), 0, "have no effect, because")
    check.says("a lower-case user", deny("user:bob"), 0, "write the type as User:")
    check.equal("the node warns too", bool(until(lambda: "'user:bob'" in west[1].words(), 10)), True)
    check.equal("without user groups, any type is stored as in Kafka", add_acls(c, [("group:old", TOPIC, ALL, "x")]), {0})
    set_configs(c, {"rookery.user.groups.enable": "true", "rookery.user.group.billing.members": "User:a"})
    for principal in "group:billing", "Groups:billing", "Group:*":
        check.equal(f"{principal} is refused", add_acls(c, [(principal, TOPIC, ALL, "x")]), {INVALID_REQUEST})
    check.says("an unknown group", deny("Group:biling"), 0, "Group:biling has no members")
    check.equal("a listed group gets no warning", "Warning" in deny("Group:billing").text, False)
    check.says("an unknown group as a tenant's member", west.run("tenants", "--create", "--tenant", "g", "--group", "biling"), 0, "no members")
    check.says("the doctor lists them", west.run("cluster", "doctor", "--only", "rules", "--sample", "0"), 1,
               "'group:old'", "'user:bob'", "Group:biling has ACLs but no members")


def test_mirrors(east, west, check):
    check.says("a comment in topics.exclude", create_mirror(east, west, "m", "topics.exclude=orders # private"), 0)
    check.says("a glob in --exclude", west.mirrors("--mirror", "m", "--start", "--topics", ".*", "--exclude", "pub*"), 1, "write .*")
    check.says("the mirror starts", west.mirrors("--mirror", "m", "--start", "--topics", "ord.*,public"), 0)
    check.equal("and does not copy the excluded topic", copied(west, "m"), ["public"])
    check.says("an exclusion that would let a topic stop", west.mirrors("--mirror", "m", "--stop", "--topics", ".*", "--exclude", '"public"'), 1, "quotes")
    for line, cause in (("topics.include=a;b", "';'"), ("topics.exclude=a # x, b # y", "comment"), ("groups.exclude=app # old", "comment"),
                        ('groups.include=web,"app"', "quotes"), ("groups.exclude=app-*", "write .*"), ("acls.exclude=;;;;bob", "User:"),
                        ("acls.exclude=TOPIC;orders # private", "comment"), ("topic.properties.exclude=retension.ms", "retention.ms")):
        check.says(f"{line} is refused", create_mirror(east, west, "other", line), 1, cause)
        west.mirrors("--mirror", "other", "--delete")
    check.says("a rule for the ACLs on all topics", create_mirror(east, west, "other", r"acls.exclude=TOPIC;\\*"), 0)


def test_used_prefixes(west, c, check):
    assert c.create("old") == 0 and c.wait_leader("old") and wire.commit(c, "a.reports", "old", 0) == 0
    wire.find(c, "b.tx", 1)
    assert wire.retried(c, "init_producer_id", 1, transactional_id="b.tx", transaction_timeout_ms=4096)["error_code"] == 0
    for name, text in ("a", "1 group(s) already start with 'a.', such as a.reports"), ("b", "1 transactional ID(s) already start"):
        check.says(f"a used prefix {name}. is refused", west.run("tenants", "--create", "--tenant", name, "--user", name), 1, text, "--adopt")
        check.says("and can be adopted", west.run("tenants", "--create", "--tenant", name, "--user", name, "--adopt"), 0)


def test_deleted_segments(west, c, check):
    def stored():
        return json.loads(west.run("tenants", "--describe", "--tenant", "disk", "--json").out)["usage"]["stored_bytes"]

    def settle():
        """Waits for a whole scan: only that notices the marker's deletion."""
        assert c.produce("mark.t", batch([b"x"]))[0] == 0 and c.delete_records("mark.t", {0: -1})[0][0] == 0
        assert until(lambda: json.loads(west.run("tenants", "--describe", "--tenant", "mark", "--json").out)["usage"]["stored_bytes"] == 0, 20)

    one = batch([b"x" * 3000])
    set_configs(c, {"rookery.tenant.disk.prefix": "disk.", "rookery.tenant.disk.storage.bytes.max": str(2 * len(one)),
                    "rookery.tenant.mark.prefix": "mark."})
    for name, delay in ("disk.records", 600000), ("disk.topic", 600000), ("mark.t", 0):
        assert c.create(name, 1, [("file.delete.delay.ms", str(delay))]) == 0 and c.wait_leader(name)
    assert c.produce("disk.records", one)[0] == 0 and c.produce("disk.topic", one)[0] == 0
    assert c.delete_records("disk.records", {0: -1})[0][0] == 0 and c.delete_topic("disk.topic") == 0
    settle()
    on_disk = sum(map(os.path.getsize, glob.glob(west[1].data + "/disk.*/*.log*")))
    check.equal("deleted segments and topics count while they are on the disk", (on_disk, stored()), (2 * len(one), 2 * len(one)))
    check.equal("and the tenant stays at its limit", c.produce("disk.records", one)[0], POLICY_VIOLATION)


def test_stored_mistakes(namespace, scratch, check, earlier=""):
    """Values in a file, and with --set earlier=PROGRAM those that an earlier release has stored."""
    current = cluster.ROOKERY
    old = {"rookery.policy.p.topics.exclude": "free,other", "rookery.policy.p.partitions.max": "1",
           "rookery.user.group.g.members": "User:bob # until May", "rookery.polcy.q.mode": "warn"}
    cluster.ROOKERY = earlier or current
    site = Site(scratch, "north", 3, 1, SETTINGS)
    with site[1].conn(90) as conn:
        assert add_acls(conn, [("group:old", TOPIC, ALL, "x")]) == {0} and not (earlier and set_configs(conn, old)[0])
    cluster.ROOKERY, delimiter = current, 'rookery.oauthbearer.groups.claim.delimiter=";"'
    check.equal("the node starts", bool(restart(site, delimiter, *([] if earlier else (f"{k}={v}" for k, v in old.items())))), True)
    for text in "part of the delimiter", "'free,other'", "'User:bob # until May'", "rookery.polcy.q.mode is ignored; did you mean rookery.policy.NAME", "'group:old'":
        check.equal(f"and warns about {text}", bool(until(lambda: text in site[1].words(), 5)), True)
    check.says("so does the doctor", site.run("cluster", "doctor", "--only", "rules", "--sample", "0"), 1, "'free,other'", "until May", "polcy")
    with site[1].conn(90) as conn:
        check.equal("an exclusion that matched nothing still exempts nothing", conn.create("free", 2), POLICY_VIOLATION)
        check.equal("other rules can change", set_configs(conn, {"rookery.policy.p.partitions.max": "2"})[0], 0)
        if earlier:
            check.equal("and so can the list", set_configs(conn, {"rookery.user.group.g.members": "User:bob # until May;User:x"})[0], 0)
    check.equal("all nodes stop cleanly", site.term(), [0])
