"""Damaged segments and truncated records on real nodes: two brokers and a controller.

Bytes are flipped on a follower, a leader and a sole replica, and kcat reads everything afterwards. An unclean election
makes a replica set committed records aside, and they are restored as doc/recovery.md describes.
"""
import glob
import os
import shutil
import struct
import subprocess
import time
import urllib.request

import pytest

from cluster import ROOKERY, sh
from raw import batch
from waiting import until

HTTP, BATCHES, RECORDS, STORAGE_ERROR = 9644, 24, 10, 56
BASE_OFFSET, LENGTH, EPOCH, PAYLOAD = 7, 10, 15, 500
SCRUB = "rookery.scrub.interval.ms=200", "rookery.scrub.bytes.per.second=20000000"


@pytest.fixture
def cluster(start_cluster, check):
    def prepare(cluster):
        for broker in cluster.brokers():
            broker.extra = [f"rookery.http.listeners={broker.addr}:{HTTP}"]
    cluster = start_cluster(["rookery"] * 3, prepare, roles={1: "broker", 2: "broker", 3: "controller"},
                            lines=["min.insync.replicas=1", "unclean.leader.election.interval.ms=1000"])
    check.ok("the cluster starts")
    yield cluster
    check("all nodes stop cleanly while the scrub runs", cluster.term() == [0, 0, 0])


def metric(member, name):
    with urllib.request.urlopen(f"http://{member.addr}:{HTTP}/metrics", timeout=30) as response:
        lines = response.read().decode().splitlines()
    return next((float(line.split()[1]) for line in lines if line.startswith(name + " ")), -1)


def value(offset):
    return f"{offset}-".ljust(10000, "x")


def produce(member, topic, first, batches, acks=-1):
    with member.conn(30) as conn:
        for base in range(first, first + batches * RECORDS, RECORDS):
            values = [value(base + i).encode() for i in range(RECORDS)]
            code, offset, _ = conn.produce(topic, batch(values), acks=acks)
            assert (code, offset) == (0, base), (code, offset)


def segments(member, topic):
    return sorted(glob.glob(f"{member.data}/{topic}-0/*.log"))


def content(member, topic):
    data = b""
    for path in segments(member, topic):
        with open(path, "rb") as file:
            data += file.read()
    return data


def flip(member, topic, offset, byte):
    """Flips bits in the batch that begins at the offset."""
    path = [p for p in segments(member, topic) if int(os.path.basename(p)[:20]) <= offset][-1]
    with open(path, "r+b") as file:
        data, pos = file.read(), 0
        while struct.unpack_from(">q", data, pos)[0] != offset:
            pos += 12 + struct.unpack_from(">i", data, pos + 8)[0]
        file.seek(pos + byte)
        file.write(bytes([data[pos + byte] ^ 0x41]))
        file.flush()
        os.fsync(file.fileno())


def reads(cluster, topic, offsets):
    """True if kcat gets exactly these records, with valid CRCs."""
    got = subprocess.run(["kcat", "-C", "-b", cluster.bootstrap(), "-t", topic, "-o", str(offsets[0]),
                          "-c", str(len(offsets)), "-X", "check.crcs=true", "-q", "-f", "%o %s\n"],
                         capture_output=True, text=True, timeout=60, check=False)
    return got.stdout.splitlines() == [f"{offset} {value(offset)}" for offset in offsets]


def configure(cluster, *settings):
    sh(ROOKERY, "configs", "--bootstrap-server", cluster.bootstrap(), "--alter", "--entity-type", "brokers",
       "--entity-default", "--add-config", ",".join(settings))


def leader_of(cluster, topic):
    partitions = cluster.state(topic).get(topic)
    return partitions[0][1] if partitions else -1


def test_damage(cluster, check):
    one, two = cluster.brokers()
    for topic, replicas in (("both", [1, 2]), ("sole", [1])):
        cluster.create(topic, assigned=[replicas], segment_bytes=1 << 20)
        cluster.in_sync([topic], len(replicas))
        produce(one, topic, 0, BATCHES)
    sound = content(one, "both")
    flip(two, "both", 30, PAYLOAD)
    flip(two, "both", 110, EPOCH)
    flip(one, "both", 40, BASE_OFFSET)
    flip(one, "both", 120, LENGTH)
    flip(one, "sole", 50, BASE_OFFSET)
    damaged = content(one, "sole")
    configure(cluster, *SCRUB)
    for member, role in ((one, "leader"), (two, "follower")):
        repaired = until(lambda m=member: metric(m, "rookery_scrub_repaired_ranges_total") == 2)
        check(f"the {role} repairs both of its damaged batches", repaired and content(member, "both") == sound)
        check(f"the {role} sets the damaged bytes aside", len(glob.glob(f"{member.data}/both-0/*.cut")) == 2)
    check("the log names the file, the position and the cause",
          "both-0/00000000000000000000.log is corrupt at position" in two.words() and "CRC" in two.words())
    check("kcat reads every record of the repaired topic", reads(cluster, "both", range(BATCHES * RECORDS)))
    check("the sole replica reports its damage", until(lambda: metric(one, "rookery_scrub_damaged_ranges") == 1))
    check("the sole replica changes nothing", content(one, "sole") == damaged)
    with one.conn() as conn:
        check("the sole replica refuses the damaged batch", conn.fetch("sole", 50)[0] == STORAGE_ERROR)
    check("kcat reads the records before and after it",
          reads(cluster, "sole", range(50)) and reads(cluster, "sole", range(60, BATCHES * RECORDS)))


def test_uncommitted_damage(start_cluster, kind, check):
    """The commit waits for the third replica, which waits for the leader's repair."""
    cluster = start_cluster(["rookery", kind, "rookery"])
    one, _, three = cluster.brokers()
    cluster.create("t", assigned=[[1, 2, 3]], min_insync_replicas=3)
    cluster.in_sync(["t"], 3)
    produce(one, "t", 0, 1)
    three.term()
    assert until(lambda: len(cluster.state("t")["t"][0][3]) == 2)
    produce(one, "t", RECORDS, 2, acks=1)
    sound = content(one, "t")
    assert until(lambda: content(cluster[2], "t") == sound)
    flip(one, "t", RECORDS, PAYLOAD)
    time.sleep(1)  # a broker trusts what it has just written
    three.start(30)
    check("the leader repairs the batch", until(lambda: content(one, "t") == sound, 30))
    check("kcat reads every record", reads(cluster, "t", range(3 * RECORDS)))


def test_truncation(cluster, check):
    one, two = cluster.brokers()
    configure(cluster, *SCRUB)
    cluster.create("lost", assigned=[[1, 2]], unclean_leader_election_enable="true")
    cluster.create("rescue", assigned=[[1]], retention_ms=-1)
    cluster.in_sync(["lost"], 2)
    produce(one, "lost", 0, 1)
    two.term()
    produce(one, "lost", RECORDS, 2)
    one.term()
    two.start(30)
    check("an unclean election makes the stale replica the leader", until(lambda: leader_of(cluster, "lost") == 2))
    one.start(30)
    check("the other replica counts a truncation of committed records",
          until(lambda: metric(one, "rookery_log_committed_truncations_total") == 1))
    files = glob.glob(f"{one.data}/lost-0/*.cut")
    dump = sh(ROOKERY, "dump-log", "--print-data-log", "--files", ",".join(files))
    check("dump-log prints the records that were set aside", all(value(o) in dump for o in range(10, 30)))
    one.term()
    os.makedirs(f"{one.data}/rescue-0", exist_ok=True)
    for path in files:
        shutil.copy(path, f"{one.data}/rescue-0/{os.path.basename(path)[:20]}.log")
    one.start(30)
    check("kcat reads them from a new topic", cluster.in_sync(["rescue"], 1) and reads(cluster, "rescue", range(10, 30)))
