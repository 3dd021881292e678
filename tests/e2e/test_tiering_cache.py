"""The download cache of tiered storage. The checks count requests and bytes, not time.

Every batch has one record and about 32 KiB.
"""
import ctypes
import json
import os
import re
import struct
import time
from collections import Counter
from pathlib import Path

import pytest

from node import metric
from raw import batch
from schema import encode
from tiering_lib import start_site, store
from tiers import LOCAL, alter, list_offset
from waiting import until

MIB = 1 << 20
BATCH = batch([os.urandom(32_600)])
PER_MIB = MIB // len(BATCH)
STORAGE_ERROR = 56
HTTP_PORT = 9644


@pytest.fixture
def begin(namespace, connect):
    def start(*lines):
        site = start_site(lines=lines)
        return site, site[1], connect(site[1], timeout=60)
    return start


def add_history(site, c, topic, batches, partitions=1):
    """Each partition gets one remote segment with that many batches."""
    assert site.create(topic, partitions, 1, internal_segment_bytes=batches * len(BATCH) + 100) == 0
    assert site.in_sync([topic], 1)
    for p in range(partitions):
        for _ in range(batches + 1):
            assert c.produce(topic, BATCH, p, acks=1)[0] == 0
    assert alter(c, topic, "remote.storage.enable=true local.retention.bytes=1")[0] == 0
    assert all(until(lambda: list_offset(c, topic, LOCAL, p).offset == batches) for p in range(partitions))


def downloaded():
    return int(metric(HTTP_PORT, "rookery_remote_downloaded_bytes_total"))


def read(c, topic, start, end, partition=0, max_bytes=MIB):
    """Reads and compares the batches from start to end. Returns the number of fetches that had an error."""
    errors, deadline = 0, time.monotonic() + 120
    while start < end:
        assert time.monotonic() < deadline, f"no records at offset {start} of {topic}-{partition}"
        code, _, data = c.fetch(topic, start, partition, max_bytes=min(max_bytes, (end - start) * len(BATCH)))
        errors += code != 0
        for at in range(0, len(data) - len(BATCH) + 1, len(BATCH)):
            assert data[at:at + 8] == struct.pack(">q", start) and data[at + 16:at + len(BATCH)] == BATCH[16:]
            start += 1
    return errors


class Requests:
    """Counts the store's requests for a partition's objects: each opens a file."""

    def __init__(self, path):
        libc, in_open, in_close = ctypes.CDLL(None), 0x20, 0x10  # inotify merges equal events that follow each other
        self.events = os.fdopen(libc.inotify_init1(os.O_NONBLOCK), "rb", buffering=0)
        assert libc.inotify_add_watch(self.events.fileno(), bytes(path), in_open | in_close) >= 0

    def take(self):
        """By suffix, since the last call."""
        counts = Counter()
        while data := self.events.read(1 << 16):
            at = 0
            while at < len(data):
                _, mask, _, length = struct.unpack_from("iIII", data, at)
                counts[Path(data[at + 16:at + 16 + length].rstrip(b"\0").decode()).suffix] += mask == 0x20
                at += 16 + length
        return counts


def remote_log(topic):
    return next(store.glob(f"p/{topic}-*/0/*.log"))


def flip(path, pos):
    with open(path, "r+b") as f:
        os.pwrite(f.fileno(), bytes([os.pread(f.fileno(), 1, pos)[0] ^ 1]), pos)


def test_damage(begin, check):
    """A consumer retries a damaged batch while others read the same segment."""
    site, node, c = begin("remote.fetch.max.wait.ms=20")
    end, bad = 16 * PER_MIB, 14 * PER_MIB
    add_history(site, c, "t", end)
    flip(remote_log("t"), bad * len(BATCH) + 1000)
    assert read(c, "t", 0, PER_MIB) == 0
    assert until(lambda: c.fetch("t", bad)[0] == STORAGE_ERROR)
    requests, before, errors, began = Requests(remote_log("t").parent), downloaded(), 0, time.monotonic()
    for _ in range(60):
        assert c.fetch("t", bad)[2] == b""
        errors += read(c, "t", 0, 1)
    doublings = int((time.monotonic() - began) / 0.05 + 1).bit_length()
    gets = requests.take()[".log"]
    check("a reader of a cached block gets no errors while another retries a damaged one", errors == 0, f"{errors} errors")
    check("only the damaged part is downloaded again, at doubling intervals",
          1 <= gets <= doublings + 1 and downloaded() - before <= (gets + 1) * MIB // 3,
          f"{gets} requests, {downloaded() - before} bytes")
    for start in range(PER_MIB, 11 * PER_MIB, PER_MIB):
        assert c.fetch("t", bad)[2] == b""
        errors += read(c, "t", start, start + PER_MIB)
    check("nor does a reader that needs downloads", errors == 0, f"{errors} errors")
    served = [bool(until(lambda: c.fetch("t", offset)[2], 5)) for offset in (bad - 1, bad + 1)]
    check("the neighbouring batches are served", served == [True, True], f"{served}")
    flip(remote_log("t"), bad * len(BATCH) + 1000)
    check("a repaired object is served without a restart", bool(until(lambda: c.fetch("t", bad)[2], 60)), "")
    read(c, "t", 0, end)


def test_neighbours(begin, check):
    """Damage in each field of a header, and at both ends of a section. Each batch has two records."""
    site, node, c = begin("remote.fetch.max.wait.ms=20")
    pair = batch([os.urandom(16_400)] * 2)
    places = {0: 100, 11: 7, 19: 10, 27: 15, 39: 100, 48: 100, 63: 100}
    assert site.create("t", 1, 1, internal_segment_bytes=64 * len(pair) + 100) == 0 and site.in_sync(["t"], 1)
    assert all(c.produce("t", pair, 0, acks=1)[0] == 0 for _ in range(65))
    assert alter(c, "t", "remote.storage.enable=true local.retention.bytes=1")[0] == 0
    assert until(lambda: list_offset(c, "t", LOCAL, 0).offset == 128)
    for index, pos in places.items():
        flip(remote_log("t"), index * len(pair) + pos)

    def refused():
        return [i for i in range(64) if c.fetch("t", 2 * i, max_bytes=1)[2][:8] != struct.pack(">q", 2 * i)]
    until(lambda: refused() == list(places), 20)
    check.equal("only the damaged batches are refused", refused(), list(places))


def dirtied(node):
    """The bytes of page cache that the process has made dirty, and those of its direct writes."""
    return int(re.search(r"^write_bytes: (\d+)", Path(f"/proc/{node.server.pid}/io").read_text(), re.M)[1])


def test_single(begin, check):
    """What one reader downloads and writes to the disk; a segment without an offset index."""
    cache_bytes, end = 12 * MIB, 20 * PER_MIB
    site, node, c = begin(f"rookery.remote.cache.bytes={cache_bytes}")
    add_history(site, c, "t", end)
    add_history(site, c, "sparse", end)
    path = remote_log("sparse").with_suffix(".rsm-manifest")  # as Kafka writes it with a huge index.interval.bytes
    manifest = json.loads(path.read_text())
    manifest["segmentIndexes"]["offset"]["size"] = 0
    del manifest["remoteLogSegmentMetadata"]["rookery"]
    path.write_text(json.dumps(manifest))
    written = dirtied(node)
    read(c, "t", 0, 1)
    assert until(lambda: metric(HTTP_PORT, "rookery_remote_active_downloads") == 0)
    check("one record costs a small download", downloaded() < MIB // 3, f"{downloaded()} bytes")
    requests = Requests(remote_log("t").parent)
    read(c, "t", 1, end)
    written, gets, files = dirtied(node) - written, requests.take()[".log"], list(Path(node.data).glob("remote-log-index-cache/*"))
    check("reading 20 MiB of history writes none of it to the disk", written < 2 * MIB and not files,
          f"{written} bytes, {len(files)} files")
    check("the blocks grow, and each byte is downloaded once", gets <= 50 and downloaded() == end * len(BATCH),
          f"{gets} requests, {downloaded()} bytes")
    sizes = []
    for start in range(0, end, PER_MIB):
        read(c, "sparse", start, start + PER_MIB)
        sizes.append(metric(HTTP_PORT, "rookery_remote_cache_bytes"))
    check("a segment without an offset index is served from a smaller cache", max(sizes) <= cache_bytes, f"{max(sizes):.0f} bytes")
    leftover = Path(node.data, "remote-log-index-cache/1.tmp")
    node.term()
    leftover.parent.mkdir(exist_ok=True)
    leftover.write_bytes(BATCH)
    assert node.start(60)
    check("the cache files of an earlier release are deleted", until(lambda: not leftover.exists(), 30), "")


def stall(c, partitions):
    """Fetches these partitions' first blocks, and reads nothing."""
    wanted = [{"partition": p, "partition_max_bytes": MIB} for p in partitions]
    c.send(*encode("fetch", 11, min_bytes=1, max_bytes=50 * MIB, topics=[{"topic": "t", "partitions": wanted}]))
    return c


def test_many(begin, connect, check):
    """Slow consumers of 256 partitions; clients that fetch and do not read.

    Each partition has 3/8 MiB of the cache, and its segment is larger.
    """
    partitions, end, step = 256, PER_MIB, 4
    site, node, c = begin(f"rookery.remote.cache.bytes={96 * MIB}", "remote.log.manager.task.interval.ms=500")
    add_history(site, c, "t", end, partitions)
    ratios = []
    for start in range(0, end, step):
        for p in range(partitions):
            read(c, "t", start, start + step, p)
        ratios.append(round(downloaded() / (partitions * (start + step) * len(BATCH)), 2))
    check("slow consumers of 256 partitions download at most 1.3 times what they read", max(ratios[-3:]) <= 1.3,
          f"after each round: {ratios}")

    budget = 32 * MIB
    node.term()
    node.configure(*node.extra, f"queued.max.request.bytes={budget}", f"socket.request.max.bytes={budget}")
    assert node.start(60) and site.in_sync(["t"], 1)
    c, stalled = connect(node, timeout=60), []
    for first in range(0, 240, 20):
        for p in range(first, first + 20):
            read(c, "t", 0, 1, p)
        stalled.append(stall(connect(node, receive=4096), range(first, first + 20)))
    check("clients that keep evicted blocks in memory are closed, while others are served",
          until(lambda: metric(HTTP_PORT, "rookery_memory_closed_connections_total") > 0
                and metric(HTTP_PORT, "rookery_memory_used_bytes") < budget, 30), "")
    check("the node stops cleanly with unsent blocks", site.term() == [0], "")
