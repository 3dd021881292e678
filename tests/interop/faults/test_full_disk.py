"""A node on an ext4, XFS or btrfs disk that has no free block serves reads, deletes, restarts and recovers by itself.

Another program's files (the ballast) fill the disk, and take whatever a power cut frees. Every scenario ends by making
room and checking that the same process accepts records again and has lost none.
"""
import os
import re
import shutil

import pytest

import disk_image
import raw
from raw import Conn, batch
from waiting import until

STORAGE_ERROR, GUARD = 56, 30
pytestmark = pytest.mark.parametrize("fs", disk_image.FILE_SYSTEMS, indirect=True)


class Setup:
    """A running node on a disk of its own, and the records that it has acknowledged."""

    def __init__(self, name, report, disk, node):
        self.name, self.report, self.disk, self.node = name, report, disk, node
        self.ballast = os.path.join(self.disk.at, "ballast")
        self.acked = {}  # (topic, partition): {offset: value}

    def check(self, what, good, detail=""):
        return self.report.check(f"{self.name}: {what}", good, "" if good else str(detail))

    def last_words(self):
        return " | ".join([line for line in self.node.words().splitlines() if not line.startswith("  ")][-4:])

    def start(self, what):
        assert self.check(what, self.node.start(60), self.last_words()), "the node is not running"
        with Conn(self.node.port) as c:
            for topic in {topic for topic, _ in self.acked}:
                assert c.wait_leader(topic, 1 + max(p for t, p in self.acked if t == topic), 60), f"{topic} has no leader"

    def create(self, topic, partitions=1, configs=()):
        with Conn(self.node.port) as c:
            code = c.create(topic, partitions, configs)
            assert code == 0 and c.wait_leader(topic, partitions), f"{topic} was not created: {raw.name(code)}"

    def produce(self, topic, partitions=1, rounds=1, size=200):
        """Returns the first error code, or 0."""
        with Conn(self.node.port) as c:
            for _ in range(rounds):
                for p in range(partitions):
                    known = self.acked.setdefault((topic, p), {})
                    value = f"{topic}-{p}-{len(known)}".encode().ljust(size, b"x")
                    code, offset, _ = c.produce(topic, batch([value]), p)
                    if code:
                        return code
                    known[offset] = value
        return 0

    def delete(self, topic):
        with Conn(self.node.port) as c:
            code = c.delete_topic(topic)
        self.check(f"DeleteTopics of {topic} succeeds", code == 0, raw.name(code))
        self.acked = {key: known for key, known in self.acked.items() if key[0] != topic}
        gone = until(lambda: not self.node.runs() or not self.folders(topic), GUARD)
        self.check(f"the folders of {topic} are removed", gone and self.node.runs(), self.last_words())

    def folders(self, topic):
        return [name for name in os.listdir(self.node.data) if name.startswith(topic + "-")]

    def fill(self):
        """Takes every free block. File systems free blocks lazily, so it repeats until a pass gets nothing."""
        os.makedirs(self.ballast, exist_ok=True)
        fd = os.open(os.path.join(self.ballast, "blocks"), os.O_WRONLY | os.O_CREAT)
        try:
            before = -1
            while os.fstat(fd).st_size != before:
                before = os.fstat(fd).st_size
                for step in (16 << 20, 1 << 20, 64 << 10, 4 << 10):
                    try:
                        while True:
                            os.posix_fallocate(fd, os.fstat(fd).st_size, step)
                    except OSError:
                        pass
                try:
                    while True:
                        os.pwrite(fd, bytes(4096), os.fstat(fd).st_size)
                except OSError:
                    pass
                os.fsync(fd)
        finally:
            os.close(fd)

    def refuses(self, topic):
        code = self.produce(topic, rounds=400, size=20000)
        self.check("Produce is refused with KAFKA_STORAGE_ERROR", code == STORAGE_ERROR, raw.name(code))

    def serves(self, when):
        missing = []
        with Conn(self.node.port) as c:
            for (topic, p), known in self.acked.items():
                found = dict(c.read_all(topic, p, min(known), crcs=False)) if known else {}
                missing += [(topic, p, offset) for offset, value in known.items() if found.get(offset) != value]
        self.check(f"every acknowledged record is served {when}", not missing, missing[:5])

    def recovers(self, topic):
        shutil.rmtree(self.ballast)
        self.check("with room, Produce resumes without a restart", until(lambda: self.produce(topic) == 0, GUARD))
        self.serves("at the end")
        self.check("the node stops cleanly", self.node.stop() == 0, self.last_words())


@pytest.fixture
def s(fs, scratch, start_node_on, check, request):
    disk = disk_image.Disk(scratch, fs, 300, fs, ["-m", "0"] if fs == "ext4" else [])
    scenario = request.function.__name__.removeprefix("test_")
    return Setup(f"{fs}, {scenario}", check, disk, start_node_on(disk, "rookery.journal.max.bytes=4194304"))


def test_deletion(s):
    """The names of deleted folders are longer, so renaming 100 of them needs a new block in the log directory."""
    s.create("wide", 100)
    s.create("kept")
    s.create("trimmed")
    assert s.produce("wide", 100, size=40000) == 0 and s.produce("kept", rounds=5) == 0
    assert s.produce("trimmed", rounds=30, size=100000) == 0
    s.fill()
    s.refuses("kept")
    s.serves("on the full disk")
    s.delete("wide")
    s.check("the deletion makes room for records", until(lambda: s.produce("kept") == 0, GUARD))
    s.fill()
    s.refuses("kept")
    with Conn(s.node.port) as c:
        got = c.delete_records("trimmed", {0: -1})
    s.check("DeleteRecords succeeds", got == {0: (0, 30)}, got)
    del s.acked["trimmed", 0]
    s.check("DeleteRecords makes room for records", until(lambda: s.produce("kept") == 0, GUARD))
    s.recovers("kept")


def test_power(s):
    """Many short appends: the last ones are only in the journal when the power fails, and recovery must write them."""
    if s.disk.fs == "btrfs" and tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) < (6, 19):
        pytest.skip("it needs Linux 6.19 for the shutdown ioctl of btrfs")
    s.create("kept", 10)
    s.create("spare")
    assert s.produce("spare", rounds=30, size=100000) == 0 and s.produce("kept", 10, rounds=30, size=6000) == 0
    s.fill()
    s.disk.cut(s.node.server)
    s.node.kill()
    s.disk.umount()
    s.disk.mount()
    s.fill()
    s.start("the node starts after a power cut")
    s.serves("on the full disk")
    s.fill()
    s.delete("spare")
    s.check("no message advises moving a folder away", s.node.said("move the folder away") is None)
    s.recovers("kept")


def test_restart(s):
    """A clean stop and a kill, each followed by a start on a full disk; then a stop on the full disk."""
    s.create("kept", 10)
    s.create("spare")
    assert s.produce("spare", rounds=30, size=100000) == 0 and s.produce("kept", 10, rounds=2) == 0
    assert s.node.stop() == 0, s.node.words()
    for name in "log.mdb", "image/data.mdb":  # plain copies, as a restored backup or an earlier release leaves them
        path = os.path.join(s.node.data, "__cluster_metadata-0", name)
        with open(path, "rb") as old, open(path + ".copy", "wb") as new:
            new.write(old.read())
        os.rename(path + ".copy", path)
    assert s.node.start(60) and s.node.stop() == 0, s.node.words()
    s.fill()
    s.start("the node starts after a clean stop")
    s.serves("after the clean stop")
    s.node.kill()
    s.fill()
    s.start("the node starts after kill -9")
    s.serves("after kill -9")
    s.refuses("kept")
    code = s.node.stop()
    s.check("SIGTERM ends the node, which says so if it could not stop cleanly",
            code == 0 or (code == 1 and any(x in s.node.words() for x in ("could not shut down cleanly", "because of the fatal error"))),
            f"{code} {s.last_words()}")
    s.fill()
    s.start("the node starts after a stop on the full disk")
    s.serves("after the stop on the full disk")
    s.delete("spare")
    s.recovers("kept")
