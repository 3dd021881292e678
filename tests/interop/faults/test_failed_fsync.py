"""An fsync really fails on ext4 and XFS, because a thin volume is full for a moment. Every record that is acknowledged
before or after that survives the next power cut.

The volume is a sparse image on a tmpfs. While the tmpfs is full, the file system on the image still has free space,
but the writeback of every new block fails. Linux then keeps the pages as clean pages. The node restarts without a
remount, takes more records, and the power is cut.
"""
import ctypes
import fcntl
import mmap
import os
import struct
import subprocess

import pytest

import raw
from disk_image import Disk, run
from raw import Closed, Conn, batch
from waiting import until

libc = ctypes.CDLL(None, use_errno=True)
SYNC_FILE_RANGE_WRITE, FS_IOC_FIEMAP, FIEMAP_EXTENT_UNWRITTEN = 2, 0xc020660b, 0x800
FS_IOC_GETFSMAP, FMR_OF_SPECIAL_OWNER, FMR_OWN_FREE = 0xc0c0583b, 0x10, 1
MKFS = {"ext4": ["-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0"], "xfs": []}


def free_extents(path):
    """(position on the device, length) of the free extents of the file system at `path`."""
    count, low, high = 4096, bytes(64), struct.pack("IIQQQ32x", *[2 ** 32 - 1] * 2, *[2 ** 64 - 1] * 3)
    request = bytearray(struct.pack("IIII48x", 0, 0, count, 0) + low + high + bytes(64 * count))
    fd = os.open(path, os.O_RDONLY)
    fcntl.ioctl(fd, FS_IOC_GETFSMAP, request)
    os.close(fd)
    found = struct.unpack_from("I", request, 12)[0]
    assert found < count
    extents = [struct.unpack_from("IIQQQQ", request, 192 + 64 * i) for i in range(found)]
    return [(start, length) for _, flags, start, owner, _, length in extents
            if flags & FMR_OF_SPECIAL_OWNER and owner == FMR_OWN_FREE]


def unwritten_extents(path):
    """(position on the device, length) of each extent that is allocated and was never written."""
    count = 512
    request = bytearray(struct.pack("QQIIII", 0, 1 << 62, 0, 0, count, 0) + bytes(56 * count))
    with open(path, "rb") as f:
        fcntl.ioctl(f, FS_IOC_FIEMAP, request)
    extents = [struct.unpack_from("QQQ16xI", request, 32 + 56 * i) for i in range(struct.unpack_from("I", request, 20)[0])]
    return [(start, length) for _, start, length, flags in extents if flags & FIEMAP_EXTENT_UNWRITTEN]


class ThinDisk(Disk):
    """An image on a tmpfs that can be made to refuse new blocks."""

    def __init__(self, folder, name, fs):
        self.pool = os.path.join(folder, name + ".pool")
        os.makedirs(self.pool)
        run("mount", "-t", "tmpfs", "-o", "size=400m", "tmpfs", self.pool)
        super().__init__(folder, name, 64, fs, MKFS[fs], os.path.join(self.pool, "image"))

    def exhaust(self, path):
        """Takes the backing from free blocks and from this file's unwritten ones, and leaves no room in the pool."""
        run("sync", "-f", self.at)
        run("fallocate", "-l", str(os.path.getsize(self.image)), self.image)
        for start, length in free_extents(self.at) + unwritten_extents(path):
            run("fallocate", "--punch-hole", "-o", str(start), "-l", str(length), self.image)
        assert until(self.shrink_pool, 30)

    def shrink_pool(self):
        """Fails if the node has written a block since the measurement."""
        space = os.statvfs(self.pool)
        used = (space.f_blocks - space.f_bfree) * space.f_frsize
        return subprocess.run(["mount", "-o", f"remount,size={used}", self.pool], capture_output=True).returncode == 0

    def extend(self):
        run("mount", "-o", "remount,size=400m", self.pool)

    def remount(self, node):
        self.cut(node.server if node.runs() else None)
        node.kill()
        self.umount()
        self.mount()


class Run:
    """One node on one thin disk, and the records that it has acknowledged."""

    def __init__(self, name, report, disk, node, configs):
        self.name, self.report, self.disk, self.node, self.known = name, report, disk, node, {}
        with Conn(self.node.port) as c:
            assert c.create("t", 1, configs) == 0 and c.wait_leader("t")
        self.segment = os.path.join(self.node.data, "t-0", "0" * 20 + ".log")

    def check(self, what, good, detail=""):
        return self.report.check(f"{self.name}: {what}", good, "" if good else str(detail))

    def produce(self, count, size):
        """Returns whether all of them were acknowledged."""
        try:
            with Conn(self.node.port) as c:
                for _ in range(count):
                    value = f"{len(self.known)}-".encode().ljust(size, b"x")
                    code, offset, _ = c.produce("t", batch([value]))
                    if code:
                        return False
                    self.known[offset] = value
        except (OSError, Closed):
            return False
        return True

    def exhaust(self, path):
        """Lets the background writes after the start pass, so that the next failed write is to this file."""
        assert until(lambda: os.path.exists(os.path.join(self.node.data, "cleaner-offset-checkpoint")))
        self.disk.exhaust(path)

    def restart(self, what):
        self.node.kill()
        good = self.node.start()
        if good:
            with Conn(self.node.port) as c:
                good = c.wait_leader("t")
        assert self.check(what, good, self.node.words()[-400:]), "the node does not serve"

    def holds(self, what):
        with Conn(self.node.port) as c:
            found = dict(c.read_all("t", crcs=False))
        lost = [offset for offset, value in self.known.items() if found.get(offset) != value]
        self.check(what, not lost, f"{len(lost)} of {len(self.known)} are missing or changed")

    def cut_power_and_read(self):
        self.disk.remount(self.node)
        self.restart("it starts after the power cut")
        self.holds("every acknowledged record is there")


@pytest.fixture
def start(fs, scratch, start_node_on, check):
    """start(name, the topic's configs, whether the metadata log is on the thin volume too): a Run."""
    def begin(name, configs=(), with_metadata=False):
        disk = ThinDisk(scratch, "thin", fs)
        node = start_node_on(disk, "" if with_metadata else f"metadata.log.dir={scratch}/metadata")
        return Run(f"{fs}, {name}", check, disk, node, configs)
    return begin


def fail_a_produce(r):
    assert r.produce(5, 1000)
    r.exhaust(r.segment)
    r.check("the record whose fsync fails is not acknowledged", not r.produce(1, 300000))
    r.check("the node exits and names the file", r.node.status(10) == 1 and r.node.said("sync", "t-0/"), r.node.words()[-400:])


def test_segment(start):
    r = start("a segment")
    fail_a_produce(r)
    r.disk.extend()
    r.restart("it serves after a restart")
    r.check("it takes long and short records", r.produce(3, 200000) and r.produce(40, 100))
    r.cut_power_and_read()


def test_journal(start):
    """Records that only the journal has made durable share their pages with the failed write."""
    r = start("a journaled segment, restarted while the volume is full")
    assert r.produce(40, 100)
    fail_a_produce(r)
    r.node.start()
    r.node.kill()
    r.disk.extend()
    r.restart("it serves after a restart")
    r.check("it takes records", r.produce(40, 100))
    r.cut_power_and_read()


def test_unnoticed(start):
    """The background writeback fails, and the node is killed before any sync could tell it."""
    r = start("write.caching, killed before it saw the error", [("write.caching", "true")])
    assert r.produce(5, 1000)
    r.disk.exhaust(r.segment)
    assert r.produce(10, 100000)
    r.node.kill()
    with open(r.segment, "rb") as f:  # a direct read waits for the writeback and leaves the error for the next sync
        assert libc.sync_file_range(f.fileno(), ctypes.c_int64(0), ctypes.c_int64(0), SYNC_FILE_RANGE_WRITE) == 0
    direct = os.open(r.segment, os.O_RDONLY | os.O_DIRECT)
    try:
        os.readv(direct, [mmap.mmap(-1, 2 << 20)])
    except OSError:
        pass
    os.close(direct)
    r.disk.extend()
    r.restart("it serves after a restart")
    r.check("it takes records", r.produce(10, 1000))
    r.check("it stops cleanly", r.node.stop() == 0, r.node.words()[-400:])
    r.cut_power_and_read()


def test_metadata(start, port):
    r = start("the metadata log", with_metadata=True)
    assert r.produce(5, 1000)
    r.exhaust(os.path.join(r.node.data, "__cluster_metadata-0", "log.mdb"))
    try:
        with Conn(port) as c:
            code = c.create("refused", 2000)
    except (OSError, Closed):
        code = -1
    r.check("the change whose fsync fails is not acknowledged", code != 0)
    r.check("the node exits and names the file", r.node.status(10) == 1 and r.node.said("log.mdb"), r.node.words()[-400:])
    r.disk.extend()
    r.restart("it serves after a restart")
    topics = [f"topic-{i}" for i in range(20)]
    with Conn(port) as c:
        codes = {c.create(topic, 5) for topic in topics}
    r.check("it creates topics", codes == {0}, [raw.name(code) for code in codes])
    r.cut_power_and_read()
    with Conn(port) as c:
        r.check("every topic is there", all(c.wait_leader(topic, 5) for topic in topics))
