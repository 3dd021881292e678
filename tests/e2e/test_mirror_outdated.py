"""What the source changes while a mirror is paused or stopped costs no records."""
import os
import re
import struct
import time
from pathlib import Path

import pytest

import mirror_sync_wire as wire
from mirror_lib import SHARES, becomes, running_site, succeeds
from raw import batch, record
from waiting import LivePath, until

EARLIEST, DAY_MS = -2, 86400000
SETTINGS = ["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", "log.cleaner.backoff.ms=100", *SHARES]
COMPACT = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "1"}


@pytest.fixture
def east(namespace, scratch, check):
    with running_site(check, scratch, "east", 1, SETTINGS) as site:
        yield site


@pytest.fixture
def west(namespace, scratch, check):
    with running_site(check, scratch, "west", 2, SETTINGS) as site:
        yield site


def produce(site, topic, count=1, key=b"k", value=b"x", age_ms=0):
    """A value of None makes a tombstone."""
    payload = record(0, value, key) if value else record(0, b"", key)[:-2] + b"\1\0"
    for _ in range(count):
        time.sleep(0.005)
        assert site.c.produce(topic, batch([value], payload=payload, now=int(time.time() * 1000) - age_ms))[0] == 0


def create(site, topic, configs=None, count=5, **fields):
    assert site.c.create(topic, 1, list((configs or {}).items())) == 0 and site.c.wait_leader(topic)
    produce(site, topic, count, **fields)


def has(site, topic, text):
    return any(text in records for _, records in site.c.pieces(topic, 0, 0))


def configure(site, topic, configs):
    succeeds(site.run("configs", "--alter", "--topic", topic, "--add-config", configs))


def act(site, *words):
    got = site.mirrors("--mirror", "m", *words)
    succeeds(got)
    return got


def define(site, source, *lines):
    Path("m.properties").write_text("\n".join([f"bootstrap.servers={source[1].addr}:9092", "fetch.wait.max.ms=100",
                                               "sync.group.offsets.interval.ms=200", *lines]))
    act(site, "--create", "--mirror-config", "m.properties")


def start(east, west, topics, *lines):
    define(west, east, *lines), define(east, west)
    act(west, "--start", "--topics", ",".join(topics))
    assert until(lambda: all(west.c.end(topic) == east.c.end(topic) for topic in topics), 30)


def switch(source, to, topics, *words):
    return act(to, "--stop", "--planned", "--topics", topics, "--reverse", "m", "--source-bootstrap-server", f"{source[1].addr}:9092", *words)


def restart(site):
    site.start()
    site.c = site[1].conn(90)


def offset(site, group, topic="a"):
    return wire.committed(site.c, group, topic)[0]


@pytest.mark.parametrize("outage", ["pause", "down", "undo-stop", "fail-back"])
def test_purged_tombstones(east, west, check, outage):
    purged = ["lowered", "restored", "converted"]
    for topic in *purged, "raised":
        create(east, topic, {**COMPACT, "cleanup.policy": "delete"} if topic == "converted" else COMPACT, 1, key=b"gone", value=b"old")
    start(east, west, [*purged, "raised"])
    if outage == "down":
        assert west.term() == [0]
    else:
        act(west, *(["--pause"] if outage == "pause" else ["--stop", "--planned"] if outage == "fail-back" else ["--stop"]), "--topics", ".*")
    source, copy = (west, east) if outage == "fail-back" else (east, west)
    for topic in *purged, "raised":
        configure(source, topic, f"cleanup.policy=compact,delete.retention.ms={1 if topic in purged else 2 * DAY_MS}")
        produce(source, topic, key=b"gone", value=None)
        produce(source, topic, value=b"overwritten")
        assert until(lambda: produce(source, topic) or not has(source, topic, b"gone" if topic in purged else b"overwritten"), 30)
    configure(source, "restored", f"delete.retention.ms={DAY_MS}")
    if outage == "down":
        restart(west)
    elif outage == "pause":
        act(west, "--resume", "--topics", ".*")
    else:
        copy.mirrors("--mirror", "m", "--start", "--topics", ".*", f"--{outage}", "--accept-loss")

    def failed():
        return {line.split()[0] for line in copy.mirrors("--describe").out.splitlines() if "compaction_passed" in line}
    becomes(check, "a higher value stops nothing", lambda: copy.c.end("raised"), source.c.end("raised"))
    becomes(check, "the purged topics fail", failed, set(purged))


def sync_often(site, ms=1000):
    succeeds(site.run("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", f"mirror.metadata.refresh.interval.ms={ms}"))


def compact(site, topic):
    produce(site, topic, value=b"overwritten")
    assert until(lambda: produce(site, topic) or not has(site, topic, b"overwritten"), 30)


def test_lag_of_an_outage(east, west, scratch, check):
    create(east, "a", {**COMPACT, "delete.retention.ms": "4000"}, 1)
    sync_often(west), start(east, west, "a")
    assert west.term() == [0]
    compact(east, "a")
    assert east.term() == [0]
    restart(west), time.sleep(5)
    assert west.term() == [0]
    for segment in LivePath(scratch, "west").rglob("a-0/*.log"):
        segment.touch()  # as after the first copy from the returning source
    restart(east), restart(west)
    becomes(check, "the next leader knows it", lambda: "compaction_passed" in west.mirrors("--describe").out, True)


def test_outage_with_renewed_files(east, west, scratch, check):
    create(east, "a", {**COMPACT, "delete.retention.ms": "4000"}, 1)
    sync_often(west), start(east, west, "a"), time.sleep(3)
    assert west.term() == [0]
    compact(east, "a"), time.sleep(7)
    for segment in LivePath(scratch, "west").rglob("a-0/*.log"):
        segment.touch()  # as when recovery cuts a torn tail
    restart(west)
    becomes(check, "the first leader knows the lag", lambda: "compaction_passed" in west.mirrors("--describe").out, True)


@pytest.mark.parametrize("window", ["policy", "fail-back"])
def test_outage_before_the_first_sync(east, west, check, window):
    """No sync of the topic has seen it compacted, and the files have no useful dates."""
    create(east, "a", {**COMPACT, "cleanup.policy": "delete" if window == "policy" else "compact", "delete.retention.ms": "3000"}, 1)
    sync_often(west, 3600000), start(east, west, "a")
    source, copy = (west, east) if window == "fail-back" else (east, west)
    if window == "fail-back":
        act(west, "--stop", "--planned", "--topics", "a")
    assert copy.term() == [0]
    configure(source, "a", "cleanup.policy=compact"), compact(source, "a"), time.sleep(3)
    for segment in Path(copy[1].data).glob("a-0/*.log"):
        os.utime(segment, (time.time() + 600,) * 2)  # recovery renews the date, however long the restart takes
    restart(copy)
    if window == "fail-back":
        copy.mirrors("--mirror", "m", "--start", "--topics", "a", "--fail-back", "--accept-loss")
    becomes(check, "the first leader knows the lag", lambda: "compaction_passed" in copy.mirrors("--describe").out, True)


def test_outage_shorter_than_two_syncs(east, west, scratch, check):
    create(east, "a", {**COMPACT, "delete.retention.ms": "4000"}, 1)
    sync_often(west), start(east, west, "a"), time.sleep(3)
    sync_often(west, 30000), time.sleep(3)
    assert west.term() == [0]
    log = Path(west[1].data, "__cluster_metadata-0/log.mdb").read_bytes()
    dates = [struct.unpack(">d", value)[0] for value in re.findall(rb"(?s):behind:.{22}\0.[a-z_.]+(B.{7})", log)]
    check("no note vouches for the time until the next sync", dates and max(dates) <= time.time() * 1000, dates)
    compact(east, "a"), time.sleep(7)
    for segment in LivePath(scratch, "west").rglob("a-0/*.log"):
        segment.touch()
    restart(west)
    becomes(check, "the first leader knows the lag", lambda: "compaction_passed" in west.mirrors("--describe").out, True)


def test_lag_of_a_failed_partition(east, west, check):
    def append():
        assert east.c.produce("a", batch([b"x"], payload=record(0, b"x", b"k"), now=int(time.time() * 1000)), 1)[0] == 0
    configs = {**COMPACT, "cleanup.policy": "compact,delete", "delete.retention.ms": "10000"}
    assert east.c.create("a", 2, list(configs.items())) == 0 and east.c.wait_leader("a", 2)
    produce(east, "a"), append()
    start(east, west, "a", "sync.log.start.enabled=false")
    assert until(lambda: west.c.end("a", 1) == 1, 30) and west.term() == [0]
    append(), append(), east.c.delete_records("a", {1: 2})
    restart(west)
    assert until(lambda: "retention_passed" in west.mirrors("--describe").out, 30)
    sync_often(west), time.sleep(10), produce(east, "a")
    assert until(lambda: west.c.end("a") == 2, 30) and west.term() == [0]
    compact(east, "a"), restart(west)
    assert west.c.wait_leader("a", 2)
    becomes(check, "the other partition continues", lambda: west.c.end("a"), east.c.end("a"))


def test_values_from_before_compaction(east, west, check):
    policies = {"default": {}, "explicit": {"cleanup.policy": "delete"}}
    for topic, policy in policies.items():
        create(east, topic, {**policy, "min.cleanable.dirty.ratio": "0", "segment.ms": "1", "delete.retention.ms": "1"}, 1)
    start(east, west, policies)
    act(west, "--pause", "--topics", ".*")
    for topic in policies:
        configure(east, topic, f"delete.retention.ms={DAY_MS}"), configure(east, topic, "cleanup.policy=compact")
        produce(east, topic, value=b"overwritten")
        assert until(lambda: produce(east, topic) or not has(east, topic, b"overwritten"), 30)
    act(west, "--resume", "--topics", ".*")
    becomes(check, "they stop nothing", lambda: [west.c.end(t) for t in policies], [east.c.end(t) for t in policies])


def test_compaction_in_a_chain(east, west, scratch, check):
    """The middle cluster has the later records, but its policy refuses the later config."""
    succeeds(west.run("configs", "--alter", "--broker-defaults", "--add-config", "rookery.policy.p.config.cleanup.policy.values=compact"))
    topics = ["changed", "same"]
    for topic in topics:
        create(east, topic, COMPACT, 1, key=b"first")
    start(east, west, topics)
    with running_site(check, scratch, "north", 3, SETTINGS) as north:
        define(north, west), act(north, "--start", "--topics", ".*")
        configure(east, "changed", "cleanup.policy=delete")
        for topic in topics:
            produce(east, topic, value=b"older"), produce(east, topic, 5)
        assert until(lambda: all(north.c.end(topic) == 7 for topic in topics), 30)
        check("confirmed configs apply", until(lambda: [produce(east, t) for t in topics] and not has(north, "same", b"older"), 60))
        time.sleep(2)
        assert wire.overrides(north.c, "changed")["cleanup.policy"] == "compact"
        check("outdated ones do not", has(north, "changed", b"older"))
        check.says("nor does the middle cluster confirm them at a failover", act(north, "--stop", "--topics", "changed"), 0, "suspended for changed")
        produce(north, "changed", 3), time.sleep(1)
        check("so the records stay", has(north, "changed", b"older"))
        check("and the log says why", until(lambda: "copied its configs from a third cluster" in north[1].words(), 30))


def test_unconfirmed_configs(east, west, check):
    def starts():
        return [west.c.end(topic, at=EARLIEST) for topic in topics]
    topics = ["raised", "same", "confirmed", "changed"]
    for topic in topics:
        create(east, topic, {"retention.ms": str(DAY_MS)}, 0)
    create(east, "compacted", COMPACT, 1, value=b"old")
    start(east, west, [*topics, "compacted"])
    act(west, "--pause", "--topics", ".*")
    configure(east, "raised", "retention.ms=-1"), configure(east, "compacted", "cleanup.policy=delete")
    assert east.term() == [0]
    check.says("the failover", act(west, "--stop", "--topics", ".*"), 0, "suspended for changed, compacted")
    produce(west, "compacted", 3)
    for topic in topics:
        produce(west, topic, age_ms=2 * DAY_MS)
    time.sleep(0.5)
    check.equal("nothing expires", starts(), [0, 0, 0, 0])
    report = west.run("cluster", "doctor", "--only", "mirrors", "--sample", "0")
    check.says("the doctor", report, report.status, "--confirm-configs")
    act(west, "--confirm-configs", "--topics", "confirmed")
    configure(west, "changed", "retention.ms=1000")
    becomes(check, "the operator confirms", starts, [0, 0, 1, 1])
    assert west.term() == [0]
    restart(east), restart(west)
    becomes(check, "the source confirms equal values", starts, [0, 1, 1, 1])
    check("and names others", until(lambda: west.mirrors("--describe").has(0, "keeps more: retention.ms=-1."), 30))
    check("nothing is compacted", has(west, "compacted", b"old"))
    act(west, "--confirm-configs", "--topics", "compacted")
    becomes(check, "until it is confirmed", lambda: has(west, "compacted", b"old"), False)


@pytest.mark.parametrize("source", ["running", "refusing", "lost before a restart", "just lost"], ids=lambda s: s.replace(" ", "_"))
def test_failover_with_outdated_configs(east, west, check, source):
    def expired(topic):
        return west.c.end(topic, at=EARLIEST) > 0
    if source == "refusing":
        assert east.term() == [0]
        east[1].configure("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
        restart(east)
    succeeds(west.run("configs", "--alter", "--broker-defaults", "--add-config", "mirror.metadata.refresh.interval.ms=3600000"))
    create(east, "a", {"retention.ms": str(DAY_MS)}, 0), create(east, "same", {"retention.ms": str(DAY_MS)}, 0)
    start(east, west, ["a", "same"])
    check.says("--delete needs stopped topics", west.mirrors("--mirror", "m", "--delete"), 1, "not stopped yet")
    if source == "running":  # the policy keeps the change from being copied
        succeeds(west.run("configs", "--alter", "--broker-defaults", "--add-config", f"rookery.policy.p.config.retention.ms.max={7 * DAY_MS}"))
        configure(east, "a", "retention.ms=-1")
    else:
        configure(east, "a", "retention.ms=-1")  # just after the last sync
        if source == "refusing":  # before the restart, after which the mirror syncs at once
            succeeds(east.run("acls", "--add", "--allow-principal", "User:other", "--topic", "a"))
        assert east.term() == [0]
    if source == "refusing":
        restart(east)
        assert until(lambda: west.mirrors("--describe").has(0, "not_authorized"), 30)
    elif source == "lost before a restart":
        assert west.term() == [0]
        restart(west)
    act(west, "--stop", "--topics", ".*")
    produce(west, "a", age_ms=2 * DAY_MS), produce(west, "same", age_ms=2 * DAY_MS)
    if source in ("running", "refusing"):
        check("confirmed configs apply", until(lambda: expired("same"), 30))
    for options in [], ["--if-confirmed"]:
        check.says(f"--delete {options} refuses any doubt", west.mirrors("--mirror", "m", "--delete", *options), 1, "--confirm-configs",
                   "compaction of a, although the source " + ("keeps more" if source == "running" else "has not confirmed them"))
    time.sleep(0.5)
    check("doubtful configs do not apply", not expired("a"))
    if source == "running":
        assert east.term() == [0]
    act(west, "--confirm-configs", "--topics", ".*"), act(west, "--delete", "--if-confirmed")
    check("retention applies in the end", until(lambda: expired("a"), 30))
    if source != "refusing":
        restart(east)


def test_delete_asks_the_source(east, west, check):
    succeeds(west.run("configs", "--alter", "--broker-defaults", "--add-config", "mirror.metadata.refresh.interval.ms=3600000"))
    create(east, "a", {"retention.ms": str(DAY_MS)}, 0)
    start(east, west, "a")
    act(west, "--pause", "--topics", "a"), act(west, "--stop", "--topics", "a")
    check.says("a source with the same configs lets the mirror go", west.mirrors("--mirror", "m", "--delete"), 0, "Deleted")


def test_replay_of_a_partly_moved_group(east, west, check):
    create(east, "a"), create(east, "b"), create(west, "own")
    assert not any(wire.commit(east.c, group, topic, 4) for group in ("partly", "deleted") for topic in "ab")
    start(east, west, "ab")
    assert until(lambda: offset(west, "partly") == offset(west, "deleted") == 4, 30)
    act(west, "--stop", "--planned", "--topics", "b")
    assert wire.commit(west.c, "partly", "b", 5) == wire.commit(west.c, "deleted", "own", 5) == 0
    succeeds(east.run("consumer-groups", "--delete-offsets", "--group", "partly", "--topic", "a"))
    succeeds(east.run("consumer-groups", "--delete", "--group", "deleted"))
    act(west, "--stop", "--planned", "--topics", "a")
    check.equal("only the copies go", [offset(west, g, t) for g in ("partly", "deleted") for t in ("a", "b", "own")], [-1, 5, -1, -1, 4, 5])


@pytest.mark.parametrize("kind, deletion", [("consumer", "--delete"), ("share", "--delete"), ("share", "--delete-offsets --topic a")])
def test_staged_migration_with_a_deletion(east, west, check, kind, deletion):
    def dry_run(*words):
        return west.mirrors("--mirror", "m", "--stop", "--planned", "--topics", "a", "--dry-run", *words)
    commit = wire.commit if kind == "consumer" else wire.set_share_start
    create(east, "a"), create(east, "b")
    assert commit(east.c, "g", "a", 4) == commit(east.c, "g", "b", 4) == 0
    start(east, west, "ab")
    assert until(lambda: dry_run().status == 0, 30)
    act(west, "--stop", "--planned", "--topics", "b")
    assert commit(west.c, "g", "b", 5) == commit(west.c, "own", "a", 1) == commit(west.c, "own", "b", 1) == 0
    succeeds(east.run(f"{kind}-groups", "--group", "g", *deletion.split()))
    if deletion == "--delete":  # an expired group looks the same
        check.says("the stop only warns", act(west, "--stop", "--planned", "--topics", "a"), 0, "They are kept")
        succeeds(west.run(f"{kind}-groups", "--group", "g", "--delete-offsets", "--topic", "b"))  # share_start reads any topic
        check.equal("the offset stays", offset(west, "g") if kind == "consumer" else wire.share_start(west.c, "g"), 4)
        return
    check.says("the stop waits", dry_run(), 1, "Group g has offsets of this topic")
    check.says("for consent", dry_run("--accept-loss"), 0, "They are kept")
    succeeds(west.run(f"{kind}-groups", "--group", "g", "--delete-offsets", "--topic", "a"))
    act(west, "--stop", "--planned", "--topics", "a")


@pytest.mark.parametrize("action", ["--fail-back", "--undo-stop"])
def test_offset_in_dropped_records(east, west, check, action):
    def offsets():
        return [offset(copy, "ahead"), offset(copy, "behind"), wire.share_start(copy.c, "share")]
    create(east, "a")
    start(east, west, "a")
    act(west, "--stop", "--topics", "a")
    source, copy = (west, east) if action == "--fail-back" else (east, west)
    produce(copy, "a", 3), produce(source, "a", 6)
    assert wire.commit(copy.c, "ahead", "a", 8) == wire.commit(copy.c, "behind", "a", 2) == wire.set_share_start(copy.c, "share", "a", 7) == 0
    act(copy, "--start", "--topics", "a", action, "--accept-loss")
    becomes(check, "the groups return to the divergence", offsets, [5, 2, 5])
    act(copy, "--stop", "--planned", "--topics", "a")
    check.equal("and stay there", offsets(), [5, 2, 5])


def test_share_group_without_a_state_topic(east, scratch, check):
    create(east, "a")
    assert wire.set_share_start(east.c, "share", "a", 4) == wire.commit(east.c, "g", "a", 3) == 0
    with running_site(check, scratch, "west", 2, ["share.coordinator.state.topic.replication.factor=3"]) as west:
        start(east, west, "a")
        becomes(check, "other groups are synced", lambda: offset(west, "g"), 3)
        check.says("a start names the cause", act(west, "--start", "--topics", "a"), 0, "state.topic.replication.factor")
        check.says("a planned stop waits", west.mirrors("--mirror", "m", "--stop", "--planned", "--topics", "a", "--dry-run"), 1, "__share_group_state")


def test_groups_that_are_not_included(east, west, check):
    create(east, "a"), create(east, "b")
    assert wire.commit(east.c, "billing", "a", 4) == wire.commit(east.c, "excluded", "a", 4) == wire.commit(east.c, "other", "b", 4) == 0
    start(east, west, "ab", "groups.include=biling", "groups.exclude=excluded")
    for words in ["--dry-run"], []:
        got = act(west, "--stop", "--planned", "--topics", "a", *words)
        check.says("the group is named", got, 0, "at the source: billing. Include")


def test_switch_with_a_new_partition(east, west, check):
    create(east, "a")
    start(east, west, "a")
    act(west, "--pause", "--topics", "a")
    succeeds(east.run("topics", "--alter", "--topic", "a", "--partitions", "2"))
    act(west, "--resume", "--topics", "a")
    switch(east, west, "a")
    check.says("the switch waits for it", west.run("topics", "--describe", "--topic", "a"), 0, "PartitionCount: 2")


def test_standby_with_a_longer_retention(east, west, check):
    exclusion = "topic.properties.exclude=retention.*"
    create(east, "a")
    start(east, west, "a", "sync.log.start.enabled=false", exclusion)
    act(east, "--alter", "--add-config", exclusion)
    configure(west, "a", "retention.ms=-1")
    east.c.delete_records("a", {0: 3})
    switch(east, west, "a")
    produce(west, "a")
    switch(west, east, "a", "--accept-loss")
    produce(east, "a")
    becomes(check, "each site keeps its own", lambda: [(s.c.end("a", at=EARLIEST), s.c.end("a"), wire.overrides(s.c, "a").get("retention.ms")) for s in (east, west)],
            [(3, 7, None), (0, 7, "-1")])
