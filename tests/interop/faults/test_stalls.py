"""Work on many logs, or on a long one, does not hold up the other topics of a broker on a cloud volume."""
import contextlib
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event

import pytest

import schema
from cluster import FAR, INTEROP, sh
from raw import Closed, batch
from waiting import TIMING, until

sys.path.append(f"{INTEROP}/rehearsal")
from hardware import CloudVolume  # noqa: E402

pytestmark = [pytest.mark.long, pytest.mark.time_limit(300)]

GP3, PARTITIONS, LONG_LOG_BATCHES = (125, 1, 3000), 600, 20000
LONGEST_WAIT_MS = 500 if TIMING else 2000
CONTROLLER, OLD_LEADER, LEADER, SLOW = 1, 2, 3, 4
PROBES = {"led": [SLOW], "followed": [LEADER, SLOW]}  # The replicas of the topics that are written all the time.


@pytest.fixture
def volume(loop_device, scratch):
    if not os.path.exists("/dev/fuse"):
        pytest.skip("it needs a kernel with FUSE")
    return CloudVolume(os.path.join(scratch, "gp3"), "ext4", 100)


@pytest.fixture
def cluster(volume, start_cluster, scratch):
    """Only the broker SLOW is on the volume. The others are in memory."""
    def prepare(cluster):
        for m in cluster.members:
            m.data = f"{volume.at if m.id == SLOW else memory}/{m.id}"
    memory = os.path.join(scratch, "memory")
    os.mkdir(memory)
    sh("mount", "-t", "tmpfs", "tmpfs", memory)
    cluster = start_cluster(["rookery"] * 4, prepare, lines=["min.insync.replicas=1"],
                            roles={CONTROLLER: "controller", OLD_LEADER: "broker", LEADER: "broker", SLOW: "broker"})
    for topic, replicas in PROBES.items():
        create(cluster, topic, replicas, 1)
    return cluster


def write_to_all(member, topic, partitions, acks=-1):
    with member.conn(60) as c:
        for p in range(partitions):
            c.send_produce(topic, batch([b"record"]), p, acks)
        assert not any(c.produce_answer()[1] for _ in range(partitions))


def create(cluster, topic, replicas, partitions):
    assert cluster.create(topic, assigned=[replicas] * partitions) == 0 and cluster.in_sync([topic], len(replicas))
    write_to_all(cluster[replicas[0]], topic, partitions)


def has_end(member, end):
    """Every replica of "many" on that broker ends there."""
    wanted = [dict(name="many", partitions=[dict(partition_index=p, timestamp=-1, current_leader_epoch=-1) for p in range(PARTITIONS)])]
    with member.conn(60) as c:
        got = schema.ask(c, "list_offsets", 4, replica_id=-2, topics=wanted)
    return all(p["offset"] == end for p in got["topics"][0]["partitions"])


def poll(condition):
    assert until(condition, 60, 0.5)


@contextlib.contextmanager
def probing(cluster, volume, check):
    """Limits the volume, and checks the longest write with acks=all to each of PROBES."""
    def writes(topic):
        try:
            conns[topic] = conns.get(topic) or cluster[PROBES[topic][0]].conn(60)
            return conns[topic].produce(topic, batch([b"probe"]))[0] == 0
        except (Closed, OSError):  # A blocked broker disconnects its clients.
            conns[topic] = None

    def longest_ms(topic):
        longest = 0
        while not done.wait(0.01):
            began = time.monotonic()
            assert until(lambda: writes(topic), 30)
            longest = max(longest, time.monotonic() - began)
        return 1000 * longest
    done, conns = Event(), {}
    sh("sync", "-f", volume.at)
    volume.limit(*GP3)
    with ThreadPoolExecutor(len(PROBES)) as pool:
        waits, began = pool.map(longest_ms, PROBES), time.monotonic()
        try:
            yield
        finally:
            done.set()
    print(f"# the work took {time.monotonic() - began:.1f} s")
    volume.limit(0, 0, 0)
    for topic, ms in zip(PROBES, waits):
        check(f"a write to a topic that is {topic} there waits at most {ms:.0f} ms", ms <= LONGEST_WAIT_MS)


def test_new_replicas_of_trimmed_logs(cluster, volume, check):
    create(cluster, "many", [LEADER], PARTITIONS)
    with cluster[LEADER].conn(60) as c:
        assert not any(code for code, _ in c.delete_records("many", dict.fromkeys(range(PARTITIONS), 1)).values())
        write_to_all(cluster[LEADER], "many", PARTITIONS)
        with probing(cluster, volume, check):
            moves = [dict(partition_index=p, replicas=[LEADER, SLOW]) for p in range(PARTITIONS)]
            assert schema.ask(c, "alter_partition_reassignments", 0, timeout_ms=30000,
                              topics=[dict(name="many", partitions=moves)])["error_code"] == 0
            poll(lambda: all(SLOW in isr for *_, isr in c.metadata("many")[1]["many"][1]))


def test_follower_ahead_of_the_new_leader(cluster, volume, check):
    create(cluster, "many", [OLD_LEADER, LEADER, SLOW], PARTITIONS)
    cluster[OLD_LEADER].ip("neigh", "replace", cluster[LEADER].addr, "lladdr", FAR, "dev", "eth0", "nud", "permanent")
    write_to_all(cluster[OLD_LEADER], "many", PARTITIONS, acks=1)
    poll(lambda: has_end(cluster[SLOW], 2))
    with probing(cluster, volume, check):
        cluster[OLD_LEADER].kill()
        poll(lambda: has_end(cluster[SLOW], 1))


def test_first_write_to_a_log_of_kafka(cluster, volume, check):
    """Kafka's log is like this one without the .batches files."""
    slow, large = cluster[SLOW], batch([bytes(50000)])
    create(cluster, "long", [SLOW], 1)
    with slow.conn(60) as c:
        recent = [batch([b"recent"], 7, 0, sequence) for sequence in range(6)]
        assert not any(c.produce("long", b, acks=1)[0] for b in [recent[0], *[large] * LONG_LOG_BATCHES, *recent[1:]])
    assert slow.term() == 0
    for companion in Path(slow.data).glob("long-0/*.batches"):
        companion.unlink()
    volume.umount()
    volume.mount()
    assert slow.start(60) and cluster.in_sync(["followed"], 2) and cluster.in_sync(["long", "led"], 1)
    with probing(cluster, volume, check), slow.conn(60) as c:
        time.sleep(0.1)
        with contextlib.suppress(Closed):
            assert until(lambda: c.produce("long", batch([b"new"], 8, 0, 0))[0] == 0)
    with slow.conn(60) as c:
        check.equal("the oldest retry in flight is recognized", c.produce("long", recent[1])[:2], (0, LONG_LOG_BATCHES + 2))
