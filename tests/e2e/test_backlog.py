"""Records that a worker has to check first are served as any others, also around the write buffers."""
import ctypes
import mmap
import os
import re
import subprocess
import time
from pathlib import Path

import pytest

from cluster import ROOKERY
from raw import Conn, batch, last_offset
from waiting import until

TRUSTED_S = 1.1  # a broker serves what it has just written without a check
KAFKA_STORAGE_ERROR = 56


def test_a_response_waits_for_the_checks_that_it_needs_for_min_bytes(start_node, connect):
    node, records = start_node(), batch([os.urandom(50000)])
    with Conn(node.port) as c:
        assert c.create("t", 20) == 0 and c.wait_leader("t", 20)
        assert all(c.produce("t", records, partition)[0] == 0 for partition in range(20) for _ in range(3))
    time.sleep(TRUSTED_S)
    wanted = [{"partition": partition, "partition_max_bytes": 1 << 20} for partition in range(20)]
    response = connect(node).ask("fetch", 11, max_bytes=50 << 20, min_bytes=60 * len(records), max_wait_ms=20000,
                                 topics=[{"topic": "t", "partitions": wanted}])
    assert [len(p["records"]) for p in response["responses"][0]["partitions"]] == [3 * len(records)] * 20


def test_a_reader_follows_a_busy_partition_at_a_distance(start_node):
    node, records = start_node(), batch([os.urandom(100000)])
    with Conn(node.port) as c:
        assert c.create("t") == 0 and c.wait_leader("t")
        times, offset = [], 0
        while offset < 200:
            assert c.produce("t", records)[0] == 0
            times.append(time.monotonic())
            time.sleep(0.02)
            if times[-1] - times[offset] > TRUSTED_S + 0.2:
                code, _, got = c.fetch("t", offset, max_bytes=250000)
                assert code == 0 and len(records) <= len(got) <= 250000 and got[16:len(records)] == records[16:]
                offset = last_offset(got) + 1


def cached_bytes(file, start, end):
    pages = ctypes.create_string_buffer((end - start) // mmap.PAGESIZE)
    with mmap.mmap(file.fileno(), end - start, offset=start, access=mmap.ACCESS_COPY) as mapped:
        assert ctypes.CDLL(None).mincore(ctypes.byref(ctypes.c_char.from_buffer(mapped)), ctypes.c_size_t(end - start), pages) == 0
    return sum(page & 1 for page in pages.raw) * mmap.PAGESIZE


def test_a_copy_causes_no_reads_beyond_its_next_step(start_cluster, connect, scratch):
    """The kernel's readahead would delay commits in bursts, whatever the copy's pace."""
    if subprocess.check_output(["stat", "-f", "-c", "%T", scratch], text=True).strip() not in ("ext2/ext3", "xfs"):
        pytest.skip("it needs ext4 or XFS")
    cluster, records = start_cluster(["rookery"] * 2, roles={1: "broker,controller", 2: "broker"}, flat=True), batch([os.urandom(40000)])
    leader, follower = cluster.members
    with connect(leader) as c:
        assert c.create("t", configs=[("segment.bytes", str(8 << 20)), ("min.insync.replicas", "1")], assigned=[[1, 2]]) == 0
        assert c.wait_leader("t", isr=2)
        assert follower.term() == 0
        assert all(c.produce("t", records)[0] == 0 for _ in range(250))
    assert leader.term() == 0
    assert leader.start(120)
    with connect(leader) as c, open(Path(leader.data, "t-0", f"{0:020}.log"), "rb") as segment:
        assert c.wait_leader("t")
        os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        for offset in range((4 << 20) // len(records)):
            wanted = [{"topic": "t", "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": len(records)}]}]
            assert until(lambda: c.ask("fetch", 11, replica_id=2, max_bytes=1 << 20, min_bytes=1, max_wait_ms=500,
                                       topics=wanted)["responses"][0]["partitions"][0]["records"], 30)[16:] == records[16:]
        assert cached_bytes(segment, (4 << 20) + (128 << 10), 6 << 20) == 0


def test_an_only_replica_with_a_damaged_end_takes_records_again_after_the_logged_step(start_node):
    node, records = start_node(), batch([b"amount=100"])
    with Conn(node.port) as c:
        assert c.create("t") == 0 and c.wait_leader("t")
        assert all(c.produce("t", records)[0] == 0 for _ in range(5))
    assert node.stop() == 0
    segment = Path(node.data, "t-0", f"{0:020}.log")
    data = bytearray(segment.read_bytes())
    data[4 * len(records) + 10] ^= 1
    segment.write_bytes(data)
    assert node.start(), node.words()
    with Conn(node.port) as c:
        assert c.wait_leader("t") and c.produce("t", records)[0] == KAFKA_STORAGE_ERROR
        assert c.fetch("t", 0)[2] == data[:4 * len(records)]
    doctor = [ROOKERY, "cluster", "doctor", "-b", node.bootstrap(), "--only", "problems"]
    assert until(lambda: re.search("t-0 does not serve offsets 4 to 4 and takes no new records.*delete .kafka_cleanshutdown",
                                   subprocess.run(doctor, capture_output=True, text=True).stdout, re.S), 60), node.words()
    assert "takes no new records" in node.words() and node.stop() == 0
    Path(node.data, ".kafka_cleanshutdown").unlink()
    assert node.start(), node.words()
    with Conn(node.port) as c:
        assert c.wait_leader("t") and c.produce("t", records)[:2] == (0, 4), node.words()
