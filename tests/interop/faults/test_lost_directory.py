"""A broker must not claim records that it has lost, on ext4 and on XFS.

Two brokers and a controller; topics have both replicas and min.insync.replicas=2. Broker 1, with two directories on
loop devices, goes down and enters the ELR. Broker 2 stops cleanly. Broker 1 starts first: it may lead only if it still has
every record. Then broker 2 starts, and every acknowledged record must be there.
"""
import glob
import os
import re
import shutil
import subprocess
import time
import uuid

import pytest

from cluster import ROOKERY, sh
from disk_image import Disk
from raw import Closed, batch
from waiting import until

BOOT_ID = "/proc/sys/kernel/random/boot_id"
PARTITIONS, PATIENCE, BLOCK = 2, 90, 4096


def wait(what, condition):
    def attempt():
        try:
            return condition()
        except (OSError, Closed):
            return False
    assert until(attempt, PATIENCE), f"waited in vain until {what}"


class Pair:
    """Brokers 1 and 2, controller 3, and the records that each partition has acknowledged."""

    def __init__(self, folder, fs, report, start_cluster):
        def prepare(cluster):
            cluster[1].data = ",".join(self.dirs)
        self.report, self.folder, self.fs, self.acked, self.topic = report, folder, fs, {}, None
        self.disks = [Disk(folder, name, 100, fs) for name in ("a", "b")]
        self.dirs = [os.path.join(d.at, "data") for d in self.disks]
        self.boot_id = os.path.join(folder, "boot_id")
        self.reboot()
        sh("mount", "--bind", self.boot_id, BOOT_ID)  # in this case's own mount namespace
        self.cluster = start_cluster(["rookery"] * 3, prepare, roles={1: "broker", 2: "broker", 3: "controller"}, flat=True,
                                     lines=["auto.leader.rebalance.enable=false", "broker.session.timeout.ms=9000"])
        self.one, self.two = self.cluster[1], self.cluster[2]

    def check(self, what, good, detail):
        self.report.check(f"{self.fs}, {self.topic}: {what}", good, "" if good else str(detail))

    def reboot(self):
        with open(self.boot_id, "w") as f:
            f.write(f"{uuid.uuid4()}\n")

    def power_cut(self, reboot=True):
        for d in self.disks:
            d.cut(self.one.server)
        self.one.kill()
        for d in self.disks:
            d.umount()
            d.mount()
        if reboot:
            self.reboot()

    def use_dirs(self, dirs):
        self.one.data = ",".join(dirs)
        self.one.configure()

    def partitions(self, member):
        with member.conn() as c:
            return c.metadata(self.topic)[1][self.topic][1]

    def start(self, member):
        member.start()
        wait(f"broker {member.id} serves", lambda: "ready in" in member.words() or not member.runs())
        assert member.runs(), member.words()

    def in_sync(self):
        assert self.cluster.in_sync([self.topic], 2, PATIENCE), "waited in vain until both replicas are in sync"

    def create(self, topic, **configs):
        """Each directory of broker 1 gets one partition."""
        self.topic, self.acked = topic, {i: [] for i in range(PARTITIONS)}
        code = self.cluster.create(topic, assigned=[[1, 2]] * PARTITIONS, min_insync_replicas=2, **configs)
        assert code == 0, code
        self.in_sync()

    def produce(self, count=100):
        for i, leader, _, _ in self.partitions(self.two):
            values = [f"{self.topic}-{i}-{len(self.acked[i]) + n}".encode() for n in range(count)]
            with self.cluster[leader].conn(PATIENCE) as c:
                code, _, message = c.produce(self.topic, batch(values), i)
            assert code == 0, (code, message)
            self.acked[i] += values

    def caching_off(self):
        sh(ROOKERY, "configs", "--bootstrap-server", f"{self.two.addr}:9092", "--alter", "--topic", self.topic,
           "--add-config", "write.caching=false")

    def one_is_out(self):
        wait("broker 1 leaves the ISR", lambda: all(isr == [2] for *_, isr in self.partitions(self.two)))

    def check_records(self, when):
        def committed():
            for i, leader, _, _ in self.partitions(self.two):
                with self.cluster[leader].conn() as c:
                    try:
                        c.end(self.topic, i)  # refused until a new leader knows its high watermark
                        found[i] = [value for _, value in c.read_all(self.topic, i)]
                    except AssertionError:
                        return False
            return True
        found = {}
        self.in_sync()
        wait("the leaders serve", committed)
        self.check(f"every acknowledged record is there {when}", found == self.acked,
                   {i: f"{len(found[i])} of {len(self.acked[i])}" for i in found})

    def one_returns_first(self, leads):
        """Broker 1 is down. leads: whether it must be electable from the ELR; None: either is right."""
        self.one_is_out()
        assert self.two.term() == 0
        self.start(self.one)
        wait("broker 1 is listed", lambda: self.listed(self.one))
        # After a crash, the election itself first waits for the log of broker 2.
        state = sh(ROOKERY, "topics", "--bootstrap-server", f"{self.one.addr}:9092", "--describe", "--topic", self.topic)
        eligible = len(re.findall(r"\t(Leader|Elr): 1\b", state))
        if leads:
            self.check("broker 1 has lost nothing and may lead", eligible == PARTITIONS, state)
        elif leads is not None:
            self.check("broker 1 has lost records and may not lead", eligible == 0, state)
        self.start(self.two)
        self.check_records("when both are back")

    @staticmethod
    def listed(member):
        """Its own metadata has it as unfenced. A Metadata response also lists a broker that was fenced a moment ago."""
        endpoints = subprocess.run([ROOKERY, "cluster", "list-endpoints", "--bootstrap-server", f"{member.addr}:9092"],
                                   capture_output=True, text=True).stdout
        return any(line.split()[:1] == [str(member.id)] for line in endpoints.splitlines())

    def folders(self, directory, pattern=""):
        return glob.glob(os.path.join(directory, f"{self.topic}-[0-9]{pattern}"))

    def delete(self):
        with self.two.conn() as c:
            assert c.delete_topic(self.topic) == 0
        wait("the topic's folders go", lambda: not any(self.folders(d) for d in self.dirs))


@pytest.fixture
def p(fs, scratch, check, start_cluster):
    pair = Pair(scratch, fs, check, start_cluster)
    check.ok("two brokers and a controller start")
    yield pair
    pair.delete()


def lose_directory(p, stop):
    p.produce()
    assert p.folders(p.dirs[1]), "the second directory has no partition"
    stop()
    p.use_dirs(p.dirs[:1])
    p.one_returns_first(leads=False)
    p.produce()
    assert p.one.term() == 0
    p.use_dirs(p.dirs[::-1])  # the stale folder is found first
    with open(p.one.properties, "a") as f:
        f.write(f"metadata.log.dir={p.dirs[0]}\n")
    p.start(p.one)
    p.check_records("when the directory has returned")
    p.check("the stale log is set aside, not deleted", len(p.folders(p.dirs[1], ".*-stray")) == 1, os.listdir(p.dirs[1]))
    p.use_dirs(p.dirs)


def test_crash(p):
    """Broker 1 is killed and starts without its second directory, which returns later with stale logs."""
    p.create("crash")
    lose_directory(p, p.one.kill)


def test_stop(p):
    """Like test_crash, but after a clean stop."""
    p.create("stop")
    lose_directory(p, p.one.term)


def test_folder(p):
    """A partition's folder is removed before any checkpoint names it."""
    p.create("folder")
    p.produce()
    p.one.kill()
    shutil.rmtree(p.folders(p.dirs[0])[0])
    p.one_returns_first(leads=False)


def manifest_is_older(p, seconds):
    return time.time() > os.stat(os.path.join(p.dirs[1], "rookery-manifest.0")).st_mtime + seconds


@pytest.mark.parametrize("topic, age", [pytest.param("chmod", 0, id="early"),
                                        pytest.param("chmod-late", 61, id="late", marks=pytest.mark.long)])
def test_chmod(p, topic, age):
    """chmod -R and chown -R lose nothing, so broker 1 leads."""
    p.create(topic)
    p.produce()
    p.one.kill()
    wait("the manifest is old enough", lambda: manifest_is_older(p, age))
    sh("chown", "-R", ":1000", *p.dirs)
    sh("chmod", "-R", "g+rwX", *p.dirs)
    p.one_returns_first(leads=True)


def test_restore(p):
    """A directory is put back from a copy that lacks the last records."""
    copy = os.path.join(p.folder, "copy")
    p.create("restore")
    p.produce()
    p.one.pause()
    sh("cp", "-a", p.dirs[1], copy)
    p.one.resume()
    p.produce()
    p.one.kill()
    wait("file times can tell the copy from the original", lambda: manifest_is_older(p, 1.1))
    shutil.rmtree(p.dirs[1])
    sh("cp", "-a", copy, p.dirs[1])
    sh("sync", "-f", p.dirs[1])
    p.one_returns_first(leads=False)


def test_switch(p):
    """write.caching is switched off, and broker 1 loses power at once."""
    p.create("switch", write_caching="true")
    p.produce()
    p.caching_off()
    p.power_cut()
    p.one_returns_first(leads=None)  # its sync may have been faster than the power cut


def test_remount(p):
    """With write.caching, the disks are lost and mounted again while the machine runs on."""
    p.create("remount", write_caching="true")
    p.produce()
    p.power_cut(reboot=False)
    p.one_returns_first(leads=False)


def test_killed(p):
    """With write.caching, kill -9 loses nothing, so broker 1 leads."""
    p.create("killed", write_caching="true")
    p.produce()
    p.one.kill()
    p.one_returns_first(leads=True)


@pytest.mark.parametrize("topic, restart", [("down", False), ("twice", True)], ids=["once", "twice"])
def test_down(p, topic, restart):
    """write.caching is switched off while broker 1 is without power. twice: it was killed and restarted before that."""
    p.create(topic, write_caching="true")
    p.produce()
    if restart:
        p.one.kill()
        p.start(p.one)
        p.in_sync()
        p.produce()
    p.power_cut()
    p.one_is_out()
    p.caching_off()
    p.one_returns_first(leads=False)


def test_zeroed(p):
    """After kill -9, a block in the middle of a log reads as zeros."""
    p.create("zeroed")
    for _ in range(4):
        p.produce(12000)  # too large for the journal, which would restore the block
    p.one.kill()
    with open(os.path.join(p.folders(p.dirs[0])[0], f"{0:020}.log"), "r+b") as f:
        f.seek(2 * BLOCK)
        f.write(bytes(BLOCK))
    p.one_returns_first(leads=False)


@pytest.mark.parametrize("topic, path", [("unwritable", ""), ("segment", f"{0:020}.log")], ids=["folder", "segment"])
def test_unwritable(p, topic, path):
    """Broker 1 runs without root's privileges, and another user owns the folder or the segment of one partition.

    That replica stays offline, and the broker keeps running."""
    def state(member, index):
        return [(leader, sorted(isr)) for i, leader, _, isr in p.partitions(member) if i == index][0]

    p.create(topic)
    p.produce()
    assert p.one.term() == 0
    folder = p.folders(p.dirs[0])[0]
    bad, owned = int(folder[-1]), os.path.join(folder, path)
    os.chown(owned, 1000, 1000)
    p.one.argv = lambda: ["setpriv", "--bounding-set=-all", "--inh-caps=-all", ROOKERY, "server", p.one.properties]
    p.start(p.one)
    wait("the writable replica is in sync", lambda: state(p.two, 1 - bad)[1] == [1, 2])
    p.check("the other replica does not join the ISR", state(p.two, bad) == (2, [2]), state(p.two, bad))
    p.check("broker 1 logs the file and the remedy", owned.rstrip("/") in p.one.words() and "chown -R" in p.one.words(), p.one.words())
    assert p.two.term() == 0
    wait("broker 1 leads the writable replica", lambda: state(p.one, 1 - bad)[0] == 1)
    p.check("it is not elected from the ELR for the other", state(p.one, bad)[0] == -1, state(p.one, bad))
    p.check("it keeps running", p.one.runs() and p.one.term() == 0, p.one.words())
    os.chown(owned, 0, 0)
    del p.one.argv
    p.start(p.one)
    wait("the repaired replica is elected", lambda: state(p.one, bad)[0] == 1)
    p.start(p.two)
    p.check_records("after the repair")
