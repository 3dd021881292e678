"""A standby removes no records because of outdated configs or its own defaults, and drops no dead letters."""
import functools
import http.client
import re
import time
from pathlib import Path

import pytest

import mirror_sync_wire as wire
from mirror_lib import SHARES, becomes, running_site, succeeds
from raw import batch, record
from sites import Site
from waiting import LivePath, until

CLEANER = ["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", "log.cleaner.backoff.ms=100"]
COMPACT = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"}
VALUE = b"x" * 600000  # one record fills a segment


@pytest.fixture
def east(namespace, scratch, check):
    with running_site(check, scratch, "east", 1, ["log.cleaner.enable=false", "rookery.http.listeners=HOST:9404", *SHARES]) as site:
        yield site


@pytest.fixture
def west(namespace, scratch, check):
    with running_site(check, scratch, "west", 2, CLEANER + SHARES) as site:
        yield site


@functools.cache
def keyed(key, value):
    """A value of None makes a tombstone."""
    payload = record(0, value, key) if value else record(0, b"", key)[:-2] + b"\1\0"
    return batch([value], payload=payload)


def produce(site, topic, count, value=VALUE, key=b"k"):
    for _ in range(count):
        assert site.c.produce(topic, keyed(key, value))[0] == 0


def create(site, topic, configs):
    assert site.c.create(topic, 1, [("segment.bytes", "1048576"), *configs.items()]) == 0 and site.c.wait_leader(topic)


def configure(site, *argv):
    succeeds(site.run("configs", "--alter", *argv[:-1], "--add-config", argv[-1]))


def set_defaults(site, configs):
    configure(site, "--entity-type", "brokers", "--entity-default", configs)


def act(site, *argv):
    succeeds(site.mirrors("--mirror", "m", *argv))


def start(east, west, *lines):
    Path("mirror.properties").write_text("\n".join([f"bootstrap.servers={east[1].addr}:9092", "fetch.wait.max.ms=100", *lines]))
    act(west, "--create", "--mirror-config", "mirror.properties")
    act(west, "--start", "--topics", ".*")


def contents(site, topic):
    return b"".join(records for _, records in site.c.pieces(topic, 0, 0))


def count(site, topic):
    return len(contents(site, topic)) // len(VALUE)


def stored(site, topic):
    """The number of large records in each replica."""
    try:
        return [sum(f.stat().st_size for f in d.glob("*.log")) // len(VALUE) for d in LivePath(site.folder).rglob(f"{topic}-0")]
    except FileNotFoundError:
        return None


def test_outdated_configs(east, scratch, check):
    """A topic policy refuses the new values, so the copies stay outdated."""
    west = Site(scratch, "west", 2, 2, CLEANER)
    west.folder = LivePath(scratch) / "west"
    changes = {"policy": "cleanup.policy=delete", "lag": "min.compaction.lag.ms=3600000", "same": "segment.ms=8000000"}
    for topic in changes:
        create(east, topic, COMPACT)
    start(east, west, "replication.factor=2", "topic.prefix=e.")
    set_defaults(west, "rookery.policy.p.overrides.allowed=[segment.bytes]")
    for topic, change in changes.items():
        configure(east, "--topic", topic, change + ",flush.ms=7000000")
        produce(east, topic, 5)
    for end in 10, 15:
        produce(east, "same", 5)
        assert until(lambda: len(list(west.folder.rglob(f"e.same-0/*0{end - 1}.log"))) == 2, 30)
        becomes(check, "both replicas compact what the source would", lambda: stored(west, "e.same"), [2, 2])
    for topic in "policy", "lag":
        becomes(check, f"neither compacts under an outdated {topic}", lambda: stored(west, f"e.{topic}"), [5, 5])
        configure(east, "--topic", topic, "cleanup.policy=compact,min.compaction.lag.ms=0")
        becomes(check, "until the source agrees again", lambda: stored(west, f"e.{topic}"), [2, 2])
    check.equal("west stops cleanly", west.term(), [0, 0])


def test_outdated_tombstone_retention(east, west, check):
    for topic in "kept", "removed":
        create(east, topic, {**COMPACT, "delete.retention.ms": "0"})
    start(east, west)
    set_defaults(west, "rookery.policy.p.overrides.allowed=[segment.bytes]")
    configure(east, "--topic", "kept", "delete.retention.ms=3600000,flush.ms=7000000")
    for topic in "kept", "removed":
        produce(east, topic, 1, None, b"gone")
        for end in 4, 7, 10:
            produce(east, topic, 3)
            assert until(lambda: west.c.end(topic) == end and count(west, topic) == 2, 30)
        becomes(check, f"the tombstone is {topic}", lambda: b"gone" in contents(west, topic), topic == "kept")


def test_unconfirmed_growth(east, west, check):
    create(east, "t", COMPACT)
    start(east, west)
    set_defaults(west, "rookery.policy.p.overrides.allowed=[segment.bytes]")
    configure(east, "--topic", "t", "cleanup.policy=delete,flush.ms=7000000")
    produce(east, "t", 3)
    for _ in range(60):
        produce(east, "t", 1, b"more")
        time.sleep(1)
        report = west.run("cluster", "doctor", "--sample", 0)
        if report.has(report.status, "does not confirm"):
            break
    check.says("the doctor names the cause", report, report.status, "its cleanup.policy does not compact", "connect to the mirror's source")


def test_retries_slow_down(east, west, check):
    def requests():
        connection = http.client.HTTPConnection(east[1].addr, 9404, timeout=30)
        connection.request("GET", "/metrics")
        text = connection.getresponse().read().decode()
        connection.close()
        return int(re.search(r'requests_total{request="DescribeConfigs"} (\d+)', text)[1])

    def pauses():
        seen = requests()
        time.sleep(2)
        return requests() == seen

    create(east, "t", COMPACT)
    set_defaults(west, "mirror.metadata.refresh.interval.ms=3600000,rookery.policy.p.overrides.allowed=[segment.bytes,min.cleanable.dirty.ratio,cleanup.policy]")
    start(east, west)
    configure(east, "--topic", "t", "cleanup.policy=delete,flush.ms=7000000")
    before = requests()
    produce(east, "t", 3)
    assert until(lambda: requests() >= before + 5, 60)
    check("the pauses between refused requests grow", until(pauses, 20))


@pytest.mark.parametrize("line", ["sync.topic.configs.enabled=false", "topic.properties.exclude=cleanup.policy"], ids=["disabled", "excluded"])
def test_own_policy(east, west, check, line):
    set_defaults(west, "log.cleanup.policy=compact,log.segment.bytes=1048576,log.cleaner.min.cleanable.ratio=0")
    create(east, "t", {})
    produce(east, "t", 5)
    start(east, west, line)
    becomes(check, "a policy that is not copied applies", lambda: (west.c.end("t"), count(west, "t")), (5, 2))


def test_own_defaults(east, west, check):
    set_defaults(west, "rookery.policy.p.overrides.allowed=[segment.bytes]")
    create(east, "t", {})
    produce(east, "t", 5)
    start(east, west)
    assert until(lambda: west.c.end("t") == 5, 30)
    set_defaults(west, "log.cleanup.policy=[compact,delete],log.retention.ms=1,log.retention.bytes=1")
    act(west, "--stop", "--topics", "t")
    create(west, "own", {})
    produce(west, "own", 5)
    becomes(check, "the defaults apply to the standby's own topic", lambda: west.c.end("own", at=-2), 5)
    check.equal("but not to the copy", (west.c.end("t", at=-2), count(west, "t")), (0, 5))


@pytest.mark.parametrize("planned", [["--planned"], []], ids=["planned", "failover"])
def test_copied_defaults(east, west, check, planned):
    def delete(key):
        return west.run("configs", "--alter", "--topic", "t", "--delete-config", key).status
    set_defaults(east, "log.cleaner.delete.retention.ms=99000000")
    create(east, "t", {})
    start(east, west)
    assert until(lambda: west.mirrors("--mirror", "m", "--stop", "--planned", "--topics", "t", "--dry-run").status == 0, 30)
    wire.sync(west.c, "m", wire.RUN)
    configure(east, "--topic", "t", "retention.bytes=-1")
    wire.sync(west.c, "m", wire.RUN)
    check.equal("only a default of both clusters can be deleted", [delete(k) for k in ("retention.ms", "retention.bytes", "delete.retention.ms")], [0, 1, 1])
    check("which changes nothing", "retention.ms" in wire.overrides(west.c, "t"))
    configure(west, "--entity-type", "brokers", "--entity-name", "1", "log.cleaner.min.compaction.lag.ms=5")
    act(west, "--stop", *planned, "--topics", "t")
    becomes(check, "the stop removes such overrides", lambda: sorted(wire.overrides(west.c, "t")),
            ["delete.retention.ms", "min.compaction.lag.ms", "retention.bytes", "segment.bytes"])


@pytest.mark.parametrize("surveyed", [True, False])
def test_brokers_with_other_defaults(east, scratch, check, surveyed):
    west = Site(scratch, "west", 2, 3, ["mirror.metadata.refresh.interval.ms=3600000"])
    create(east, "t", {})
    west.c = west[1].conn(90)
    start(east, west)
    coordinator = west[wire.ask(west.c, "describe_mirrors", 0)["mirrors"][0]["coordinator_id"]]
    west.c = coordinator.conn(90)
    wire.sync(west.c, "m", wire.RUN)
    other = west[coordinator.id % 3 + 1]
    assert other.term() == 0
    other.configure("log.retention.ms=3600000", "log.cleanup.policy=compact,delete")
    assert other.start(60) and west.whole()
    if surveyed:
        wire.sync(west.c, "m", wire.RUN)
    act(west, "--stop", "--topics", "t")
    if surveyed:
        check("a default that all brokers share is removed", until(lambda: "retention.bytes" not in wire.overrides(west.c, "t"), 30))
    check.equal("the others stay", [wire.overrides(west.c, "t").get(k) for k in ("retention.ms", "cleanup.policy")], ["604800000", "delete"])
    west.close()


def test_explicit_override(east, west, check):
    set_defaults(west, "rookery.policy.p.overrides.allowed=[segment.bytes]")
    create(east, "t", {})
    start(east, west)
    configure(east, "--topic", "t", "retention.ms=-1")
    create(east, "new", {"retention.ms": "-1"})
    for topic in "t", "new":
        got = west.mirrors("--mirror", "m", "--stop", "--planned", "--topics", topic, "--dry-run")
        check.says(f"the policy applies to {topic}", got, 1, "overrides.allowed")


def test_other_defaults_at_the_controller(east, west, check):
    set_defaults(east, "log.retention.ms=259200000")
    set_defaults(west, "rookery.policy.p.overrides.allowed=[segment.bytes]")
    create(east, "t", {})
    start(east, west)
    resource = {"resource_type": 2, "resource_name": "t", "configs": wire.entries({"segment.bytes": "1048576"})}
    check.equal("AlterConfigs may omit a copied default", wire.ask(west.c, "alter_configs", 0, resources=[resource])["responses"][0]["error_code"], 0)
    act(west, "--stop", "--planned", "--topics", "t")
    check.equal("overrides.allowed does not refuse it", wire.overrides(west.c, "t")["retention.ms"], "259200000")


def test_dead_letters_with_a_prefix(east, west, check):
    create(east, "jobs", {})
    create(east, "dlq.jobs", {"errors.deadletterqueue.group.enable": "true"})
    configure(east, "--entity-type", "groups", "--entity-name", "s", "errors.deadletterqueue.topic.name=dlq.jobs,share.delivery.count.limit=3")
    start(east, west, "topic.prefix=e.")
    wire.sync(west.c, "m", wire.RUN)
    got = west.run("configs", "--describe", "--entity-type", "groups", "--entity-name", "s")
    check.equal("only the topic's name is held back", ["limit=3" in got.text, "dlq.jobs" in got.text], [True, False])
    assert wire.set_share_start(east.c, "s", "jobs", 0) == 0
    for why, topic in ("is not set here", "e.dlq.jobs"), ("does not begin with", "dlq.own"):
        check(f"a stop would lose dead letters if their topic {why}",
              until(lambda: west.mirrors("--mirror", "m", "--stop", "--planned", "--topics", ".*", "--dry-run").has(1, why), 20))
        configure(west, "--entity-type", "groups", "--entity-name", "s", "errors.deadletterqueue.topic.name=" + topic)
    create(west, "dlq.own", {"errors.deadletterqueue.group.enable": "true"})
    act(west, "--stop", "--planned", "--topics", ".*")


def test_dead_letters(east, west, check):
    create(east, "jobs", {})
    create(east, "dlq.jobs", {"errors.deadletterqueue.group.enable": "true"})
    produce(east, "jobs", 10, b"job")
    start(east, west)
    configure(west, "--entity-type", "groups", "--entity-name", "s", "errors.deadletterqueue.topic.name=dlq.jobs")
    act(west, "--stop", "--planned", "--topics", "jobs")
    wire.acknowledge(west.c, "s", "jobs", [3] * 10)
    act(west, "--stop", "--planned", "--topics", "dlq.jobs")
    becomes(check, "dead letters wait until their topic is writable", lambda: west.c.end("dlq.jobs"), 10)
