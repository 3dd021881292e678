"""Deleted segments are freed in steps on ext4 and XFS. Backups stay intact, and no space is lost when the node ends.

A reader that keeps a deleted segment open holds the node's backlog, so that no case depends on the node's speed.
"""
import glob
import os
import shutil
import subprocess
import urllib.request

import pytest

import disk_image
from raw import Conn, batch
from waiting import until

MIB, STORAGE_ERROR, GUARD = 1 << 20, 56, 60
SEGMENTS, BATCHES = 4, 64
HORIZON = 300  # a slow disk may take so many seconds to free deleted files
pytestmark = pytest.mark.parametrize("fs", ["ext4", "xfs"], indirect=True)


class Setup:
    """A node whose topic "old" has four full segments of 8 MiB. The disk is large enough for pacing."""

    def __init__(self, disk, node):
        self.disk, self.node, self.records = disk, node, batch([b"x" * (127 << 10)])
        with Conn(node.port) as c:
            assert c.create("kept") == 0 and c.wait_leader("kept") and c.produce("kept", batch([b"kept"]))[0] == 0
            assert c.create("old", 1, [("segment.bytes", str(8 * MIB))]) == 0 and c.wait_leader("old")
            assert all(c.produce("old", self.records)[0] == 0 for _ in range(SEGMENTS * BATCHES + 1))
        self.segments = sorted(glob.glob(f"{node.data}/old-0/*.log"))[:SEGMENTS]

    def backlog(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.node.port + 2}/metrics", timeout=GUARD) as got:
            return sum(float(line.split()[-1]) for line in got.read().decode().splitlines()
                       if line.startswith("rookery_logdirectory_freeing_bytes{"))

    def sync(self):
        subprocess.run(["sync", "-f", self.disk.at], check=True, timeout=GUARD)

    def free(self):
        self.sync()
        return shutil.disk_usage(self.disk.at).free

    def delete_records(self):
        with Conn(self.node.port) as c:
            assert c.delete_records("old", {0: SEGMENTS * BATCHES})[0][0] == 0
        assert until(lambda: not any(glob.glob(path + "*") for path in self.segments), GUARD)

    def produce(self):
        with Conn(self.node.port) as c:
            return c.produce("kept", self.records)[0]


@pytest.fixture
def s(fs, scratch, start_node_on, port):
    disk = disk_image.Disk(scratch, fs, 1600, fs, ["-m", "0"] if fs == "ext4" else [])
    return Setup(disk, start_node_on(disk, "log.segment.delete.delay.ms=0", "log.retention.check.interval.ms=100",
                                     "rookery.journal.max.bytes=0", f"rookery.http.listeners=127.0.0.1:{port + 2}"))


def test_backup(s, check):
    linked = os.path.join(s.disk.at, "linked")
    os.link(s.segments[0], linked)
    with open(linked, "rb") as first, open(s.segments[1], "rb") as second:
        before = first.read(), second.read()
    with open(s.segments[1], "rb") as reader:
        with Conn(s.node.port) as c:
            assert c.delete_topic("old") == 0
        assert until(lambda: not glob.glob(f"{s.node.data}/old-*"), GUARD)
        held = os.fstat(reader.fileno()).st_blocks * 512
        check("only the segment with a reader remains to be freed", until(lambda: s.backlog() == held, HORIZON + GUARD))
        check("the reader gets the whole segment", reader.read() == before[1])
    check("it is freed when the reader is done", until(lambda: s.backlog() == 0, GUARD))
    with open(linked, "rb") as first:
        check("the hard link has the whole segment", first.read() == before[0])


def test_full_disk(s, check):
    with open(s.segments[0], "rb") as reader:
        s.delete_records()
        held = os.fstat(reader.fileno()).st_blocks * 512
        assert until(lambda: s.backlog() == held, HORIZON + GUARD), (s.backlog(), held)
        with open(os.path.join(s.disk.at, "ballast"), "wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, s.free() - 2 * MIB)
        check("the disk fills up", any(s.produce() == STORAGE_ERROR for _ in range(500)))
        check("the node holds no deleted file then", until(lambda: s.backlog() == 0, GUARD))
    check("writes resume in the space of the deleted segment", until(lambda: s.produce() == 0, GUARD))


@pytest.mark.parametrize("end", ["stop", "kill", "power"])
def test_end(s, check, end):
    before = s.free()
    with open(s.segments[0], "rb"):
        s.delete_records()
        assert s.backlog() > 0
        if end == "stop":
            check.equal("the node stops cleanly", s.node.stop(), 0)
        if end == "power":
            s.sync()
            s.disk.cut(s.node.server)
        s.node.kill()
    s.disk.umount()
    s.disk.mount()
    check("all space is free again", until(lambda: s.free() >= before + 30 * MIB, GUARD))
    assert s.node.start(GUARD), s.node.words()
    with Conn(s.node.port) as c:
        assert c.wait_leader("old") and c.wait_leader("kept")
        check.equal("the log starts after the deleted segments", c.end("old", at=-2), SEGMENTS * BATCHES)
        check.equal("other records are intact", c.read_all("kept"), [(0, b"kept")])
