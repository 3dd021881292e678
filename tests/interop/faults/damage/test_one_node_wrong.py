"""A wrong clock, leader epoch checkpoint or batch on one of three nodes deletes and falsifies no record."""
import glob
import os
import time
from pathlib import Path

import pytest

from cluster import ROOKERY, sh
from damage_site import PATIENCE, ask, expect, good, read_committed, retried
from raw import batch
from waiting import until

VALUES = [b"%d" % n for n in range(20)]
LINES = ["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", "auto.leader.rebalance.enable=false"]


def lead(c, topic):
    """Waits until the first replica leads and all are in sync."""
    def attempt():
        ask(c[2], "elect_leaders", 1, topic_partitions=None, timeout_ms=5000)
        expect("leader and ISR", [(p[1] == p[2][0], len(p[3])) for p in c.state(topic).get(topic, [])], [(True, 3)])
    retried(attempt)


def produce(member, topic, values):
    with member.conn(PATIENCE) as conn:
        for value in values:
            retried(lambda v=value: expect("producing", conn.produce(topic, batch([v], now=int(time.time() * 1000)))[0], 0))


def all_have(c, topic, values):
    for member in c.members:
        retried(lambda m=member: expect(f"{topic} on node {m.id}", list(read_committed(m, topic, 0)), list(enumerate(values))))


@pytest.mark.parametrize("replicas", [[1, 2, 3], [2, 1, 3]], ids=["leader", "follower"])
def test_clock_a_year_ahead(start_cluster, scratch, replicas):
    libraries, offset = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1"), Path(scratch, "offset")
    if not libraries:
        pytest.skip("faketime is not installed")

    def prepare(c):
        argv = ["env", f"LD_PRELOAD={libraries[0]}", f"FAKETIME_TIMESTAMP_FILE={offset}", "FAKETIME_NO_CACHE=1",
                "FAKETIME_DONT_FAKE_MONOTONIC=1", "NO_FAKE_STAT=1", *c[1].argv()]
        c[1].argv = lambda: argv

    def set_clock(text):
        offset.with_suffix(".new").write_text(text)
        offset.with_suffix(".new").replace(offset)
    set_clock("+0")
    c = start_cluster(prepare=prepare, flat=True, lines=LINES)
    assert c.create("t", assigned=[replicas]) == 0
    assert c.create("probe", assigned=[[1]], retention_bytes=1, segment_bytes=1 << 20) == 0
    lead(c, "t")
    produce(c[replicas[0]], "t", VALUES)
    all_have(c, "t", VALUES)
    set_clock("+1y")
    for start in 0, 2:  # two deletions by size enclose a whole retention check
        produce(c[1], "probe", [bytes(600_000)] * 2)
        assert until(lambda s=start: not Path(c[1].data, "probe-0", f"{s:020}.log").exists(), PATIENCE)
    assert f"{time.gmtime(time.time() + 365 * 86400).tm_year}-" in c[1].words(), "the clock has not changed"
    set_clock("+0")
    assert Path(c[1].data, "t-0", f"{0:020}.log").exists()
    all_have(c, "t", VALUES)


def test_empty_leader_epoch_checkpoint(start_cluster):
    c = start_cluster(flat=True, lines=LINES)
    assert c.create("t", assigned=[[1, 2, 3]]) == 0
    lead(c, "t")
    produce(c[1], "t", VALUES[:10])
    assert c[1].term() == 0 and c[1].start(PATIENCE)
    lead(c, "t")
    produce(c[1], "t", VALUES[10:])
    all_have(c, "t", VALUES)
    assert [member.term() for member in reversed(c.members)] == [0, 0, 0]
    Path(c[1].data, "t-0", "leader-epoch-checkpoint").write_bytes(b"")
    for member in c.members:
        member.start()
    lead(c, "t")
    produce(c[1], "t", [b"more"])
    all_have(c, "t", [*VALUES, b"more"])
    assert not [line for member in c.members for line in member.words().splitlines() if "t-0" in line and "runcat" in line]


TRUSTED_S = 1.1  # a broker serves what it has just written without a check
POSITIONS = {"base offset": 7, "length": 11, "leader epoch": 14, "value": 67}


def flip(member, topic, at):
    """Damages the first segment on the disk, and returns its former bytes."""
    time.sleep(TRUSTED_S)
    with open(Path(member.data, f"{topic}-0", f"{0:020}.log"), "r+b", buffering=0) as segment:
        intact = segment.read()
        os.pwrite(segment.fileno(), bytes([intact[at] ^ 1]), at)
        os.fsync(segment.fileno())
        os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return intact


@pytest.mark.parametrize("size", [2, 20000], ids=["short", "backlog"])
def test_fetch_serves_no_damaged_batch(start_cluster, size):
    c = start_cluster(flat=True, lines=LINES)
    values = [value.rjust(size) for value in VALUES]

    def fetch(topic, offset):
        response = ask(c[1], "fetch", 11, topics=[{"topic": topic, "partitions": [{"fetch_offset": offset, "partition_max_bytes": 1 << 20}]}])
        return response["responses"][0]["partitions"][0]["records"] or b""
    for position in POSITIONS.values():
        topic, each = f"t{position}", len(batch(values[:1]))
        assert c.create(topic, assigned=[[1, 2, 3]]) == 0
        lead(c, topic)
        produce(c[1], topic, values)
        assert len(fetch(topic, 0)) == each * len(values)
        intact, consumed = flip(c[1], topic, 5 * each + position), bytearray()

        def consume(topic=topic, each=each, intact=intact, consumed=consumed):
            consumed += fetch(topic, len(consumed) // each)
            assert intact.startswith(consumed)
            return consumed == intact
        assert until(consume, PATIENCE), c[1].words()
        assert f"{topic}-0/{0:020}.log is corrupt near" in c[1].words()


def test_damage_near_the_end_of_a_closed_log_is_repaired(start_cluster):
    c = start_cluster(flat=True, lines=LINES)
    values, places = [b"amount=100"] * 5, [(index, position) for index in (0, 3, 4) for position in (6, 7, 9, 11, 14, 16, 26, 75)]
    for index, position in places:
        assert c.create(f"t{index}.{position}", assigned=[[1, 2, 3]]) == 0
        lead(c, f"t{index}.{position}")
        produce(c[1], f"t{index}.{position}", values)
    assert c[1].term() == 0
    for index, position in places:
        segment = Path(c[1].data, f"t{index}.{position}-0", f"{0:020}.log")
        data = bytearray(segment.read_bytes())
        data[index * len(batch(values[:1])) + position] ^= 1
        segment.write_bytes(data)
    assert c[1].start(PATIENCE)
    for topic in (f"t{index}.{position}" for index, position in places):
        lead(c, topic)
        produce(c[1], topic, [b"more"])
        all_have(c, topic, [*values, b"more"])


def test_share_group_gets_no_damaged_batch(start_cluster):
    c = start_cluster(flat=True, lines=[*LINES, "share.coordinator.state.topic.num.partitions=1", "offsets.topic.num.partitions=1"])
    assert c.create("t", assigned=[[1, 2, 3]]) == 0
    lead(c, "t")
    produce(c[1], "t", [b"amount=100"] * 20)
    each = len(batch([b"amount=100"]))
    flip(c[1], "t", 6 * each - 4)
    sh(ROOKERY, "configs", "--bootstrap-server", c.bootstrap(), "--alter", "--entity-type", "groups", "--entity-name", "g",
       "--add-config", "share.auto.offset.reset=earliest")
    got = sh(ROOKERY, "console-share-consumer", "--bootstrap-server", c.bootstrap(), "--topic", "t", "--group", "g", "--max-messages", "20")
    assert [line for line in got.splitlines() if "amount" in line] == ["amount=100"] * 20
    assert "is corrupt near" in c[1].words()


def test_coordinator_loads_after_the_repair(start_cluster):
    c = start_cluster(flat=True, lines=[*LINES, "offsets.topic.num.partitions=1"])

    def group_request(api, version, **topic):
        response = ask(member, api, version, group_id="g", topics=[{"name": "t", **topic}])
        return good((response["topics"] or good(response))[0]["partitions"][0])
    assert c.create("t") == 0
    member = c[retried(lambda: good(ask(c[1], "find_coordinator", 2, key="g")))["node_id"]]
    for offset in range(100):
        retried(lambda o=offset: group_request("offset_commit", 7, partitions=[{"committed_offset": o}]))
    assert member.term() == 0
    with open(Path(member.data, "__consumer_offsets-0", f"{0:020}.log"), "r+b") as segment:
        os.pwrite(segment.fileno(), b"\1", 6)  # the first base offset
    assert member.start(PATIENCE)
    lead(c, "__consumer_offsets")
    assert retried(lambda: group_request("offset_fetch", 5, partition_indexes=[0]))["committed_offset"] == 99
    assert "Failed to load the coordinator state" in member.words()
