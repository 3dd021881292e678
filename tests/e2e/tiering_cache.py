"""tiering_cache.py CASE FOLDER: see the script `tiering-cache`. Every batch has one record and about 32 KiB."""
import ctypes
import json
import os
import re
import struct
import sys
import time
import urllib.request
from collections import Counter
from pathlib import Path

from node import Report
from raw import FETCH, Conn, batch, string
from tiered_site import Site
from tiers import LOCAL, alter, array, list_offset
from waiting import until

case, folder = sys.argv[1], Path(sys.argv[2], sys.argv[1])
report, store = Report(f"tiering-cache {case}"), folder / "store"
MIB = 1 << 20
BATCH = batch([os.urandom(32_600)])
PER_MIB = MIB // len(BATCH)
STORAGE_ERROR = 56


def begin(*lines):
    site = Site(folder, store, lines=lines)
    return site, site[1], site[1].conn(60)


def add_history(site, c, topic, batches, partitions=1):
    """Each partition gets one remote segment with that many batches."""
    assert site.create(topic, partitions, 1, internal_segment_bytes=batches * len(BATCH) + 100) == 0
    assert site.in_sync([topic], 1)
    for p in range(partitions):
        for _ in range(batches + 1):
            assert c.produce(topic, BATCH, p, acks=1)[0] == 0
    assert alter(c, topic, "remote.storage.enable=true local.retention.bytes=1")[0] == 0
    assert all(until(lambda: list_offset(c, topic, LOCAL, p).offset == batches) for p in range(partitions))


def metric(node, name):
    text = urllib.request.urlopen(f"http://{node.addr}:9644/metrics", timeout=30).read().decode()
    return int(float(re.search(rf"^{name} (\S+)", text, re.M)[1]))


def downloaded(node):
    return metric(node, "rookery_remote_downloaded_bytes_total")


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


def damage():
    site, node, c = begin("remote.fetch.max.wait.ms=20")
    end, bad, near = 16 * PER_MIB, 14 * PER_MIB, PER_MIB // 2
    add_history(site, c, "t", end)
    flip(remote_log("t"), bad * len(BATCH) + 1000)
    assert read(c, "t", 0, PER_MIB) == 0
    assert until(lambda: c.fetch("t", bad)[0] == STORAGE_ERROR)
    requests, before, errors, began = Requests(remote_log("t").parent), downloaded(node), 0, time.monotonic()
    for _ in range(60):
        assert c.fetch("t", bad)[2] == b""
        errors += read(c, "t", 0, 1)
    doublings = int((time.monotonic() - began) / 0.05 + 1).bit_length()
    gets = requests.take()[".log"]
    report.check("a reader of a cached block gets no errors while another retries a damaged one", errors == 0, f"{errors} errors")
    report.check("only the damaged part is downloaded again, at doubling intervals",
                 1 <= gets <= doublings + 1 and downloaded(node) - before <= (gets + 1) * MIB // 3,
                 f"{gets} requests, {downloaded(node) - before} bytes")
    for start in range(PER_MIB, 11 * PER_MIB, PER_MIB):
        assert c.fetch("t", bad)[2] == b""
        errors += read(c, "t", start, start + PER_MIB)
    report.check("nor does a reader that needs downloads", errors == 0, f"{errors} errors")
    served = [bool(until(lambda: c.fetch("t", offset)[2], 5)) for offset in (bad - near, bad + near)]
    report.check("records within half a MiB of the damage are served", served == [True, True], f"{served}")
    flip(remote_log("t"), bad * len(BATCH) + 1000)
    report.check("a repaired object is served without a restart", bool(until(lambda: c.fetch("t", bad)[2], 60)), "")
    read(c, "t", 0, end)


def dirtied(node):
    """The bytes of page cache that the process has made dirty, and those of its direct writes."""
    return int(re.search(r"^write_bytes: (\d+)", Path(f"/proc/{node.server.pid}/io").read_text(), re.M)[1])


def single():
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
    assert until(lambda: metric(node, "rookery_remote_active_downloads") == 0)
    report.check("one record costs a small download", downloaded(node) < MIB // 3, f"{downloaded(node)} bytes")
    requests = Requests(remote_log("t").parent)
    read(c, "t", 1, end)
    written, gets, files = dirtied(node) - written, requests.take()[".log"], list(Path(node.data).glob("remote-log-index-cache/*"))
    report.check("reading 20 MiB of history writes none of it to the disk", written < 2 * MIB and not files,
                 f"{written} bytes, {len(files)} files")
    report.check("the blocks grow, and each byte is downloaded once", gets <= 50 and downloaded(node) == end * len(BATCH),
                 f"{gets} requests, {downloaded(node)} bytes")
    sizes = []
    for start in range(0, end, PER_MIB):
        read(c, "sparse", start, start + PER_MIB)
        sizes.append(metric(node, "rookery_remote_cache_bytes"))
    report.check("a segment without an offset index is served from a smaller cache", max(sizes) <= cache_bytes, f"{max(sizes)} bytes")
    leftover = Path(node.data, "remote-log-index-cache/1.tmp")
    node.term()
    leftover.parent.mkdir(exist_ok=True)
    leftover.write_bytes(BATCH)
    assert node.start(60)
    report.check("the cache files of an earlier release are deleted", until(lambda: not leftover.exists(), 30), "")


def stall(node, partitions):
    """A connection that fetches these partitions' first blocks, and reads nothing."""
    c = Conn(9092, receive=4096, host=node.addr)
    wanted = array([struct.pack(">iiqqi", p, -1, 0, -1, MIB) for p in partitions])
    c.send(FETCH, 11, struct.pack(">iiiibii", -1, 0, 1, 50 * MIB, 0, 0, -1) + array([string("t") + wanted]) + array([]) + string(""))
    return c


def many():
    """Each partition has 3/8 MiB of the cache, and its segment is larger."""
    partitions, end, step = 256, PER_MIB, 4
    site, node, c = begin(f"rookery.remote.cache.bytes={96 * MIB}", "remote.log.manager.task.interval.ms=500")
    add_history(site, c, "t", end, partitions)
    ratios = []
    for start in range(0, end, step):
        for p in range(partitions):
            read(c, "t", start, start + step, p)
        ratios.append(round(downloaded(node) / (partitions * (start + step) * len(BATCH)), 2))
    report.check("slow consumers of 256 partitions download at most 1.3 times what they read", max(ratios[-3:]) <= 1.3,
                 f"after each round: {ratios}")

    budget = 32 * MIB
    node.term()
    node.configure(*node.extra, f"queued.max.request.bytes={budget}", f"socket.request.max.bytes={budget}")
    assert node.start(60) and site.in_sync(["t"], 1)
    c, stalled = node.conn(60), []
    for first in range(0, 240, 20):
        for p in range(first, first + 20):
            read(c, "t", 0, 1, p)
        stalled.append(stall(node, range(first, first + 20)))
    report.check("clients that keep evicted blocks in memory are closed, while others are served",
                 until(lambda: metric(node, "rookery_memory_closed_connections_total") > 0
                       and metric(node, "rookery_memory_used_bytes") < budget, 30), "")
    report.check("the node stops cleanly with unsent blocks", site.term() == [0], "")


{"damage": damage, "single": single, "many": many}[case]()
