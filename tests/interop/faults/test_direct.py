"""Partitions with write buffers, and busy ones, which are written with O_DIRECT, lose no acknowledged record: in crashes, on
hung, failing and full disks, with large sectors, and where the node falls back to the page cache.

Every case asserts through the node's metric which write path it took, and reads back each acknowledged record.
"""
import contextlib
import glob
import os
import re

import pytest

import disk_image
import raw
from bulk import LARGE, MIB, MIXED, SMALL, Ledger, Load, busy_directory, direct_bytes
from cluster import ROOKERY
from disk_image import Disk, run
from node import Node, metric
from raw import Conn
from schema import Client
from waiting import until

PORT, HTTP = 9092, 9095
MOSTLY_SMALL = SMALL * 5 + (300007,)  # on a slow machine, small batches alone do not keep a directory busy
POOL = 64 * MIB  # the default of rookery.write.buffer.bytes


def connect(_partition=0):
    return Conn(PORT, 60)


class Case:
    """One node on its own disk, and the ledger of its topic."""

    def __init__(self, name, report, folder):
        self.name, self.report, self.folder = name, report, folder
        self.hang_file = os.environ["ROOKERY_FAULT_HANG"] = os.path.join(folder, "hang")
        self.disk = self.node = None
        self.ledger, self.partitions = Ledger("t"), 0

    def check(self, what, good, detail=""):
        return self.report.check(f"{self.name}: {what}", good, "" if good else str(detail))

    def mount(self, fs="ext4", mib=2000, **how):
        if why := disk_image.missing(fs):
            pytest.skip(why)
        self.disk = Disk(self.folder, "disk", mib, fs, **how)
        return self.disk.at

    def boot(self, at, partitions=2, settings="", dirs=("data",), fault=None, configs=()):
        self.node = Node(ROOKERY, self.folder, PORT, f"rookery.http.listeners=127.0.0.1:{HTTP}\n{settings}",
                         ",".join(os.path.join(at, d) for d in dirs))
        assert self.node.format()[0] == 0 and self.node.start(60, fault), "the node does not start"
        self.partitions = partitions
        with connect() as c:
            assert c.create("t", partitions, configs) == 0 and c.wait_leader("t", partitions), "no topic"

    def load(self, sizes, partitions=None, **how):
        return Load(self.ledger, connect, range(self.partitions) if partitions is None else partitions, sizes, **how)

    def goes_direct(self, more=8 * MIB):
        """Waits until so much more has been written directly. The rest of a case means nothing without that."""
        before = direct_bytes(HTTP)
        assert until(lambda: direct_bytes(HTTP) >= before + more, 60), "the direct path is not used"

    def crash(self, how, *loads):
        if how == "a power cut":
            self.disk.cut(self.node.server)
        self.node.kill()
        for load in loads:
            load.stop()
        if how == "a power cut":
            self.disk.umount()
            self.disk.mount()
        self.release()
        assert self.node.start(600), f"the node does not start after {how}"
        with connect() as c:
            assert c.wait_leader("t", self.partitions, 60), f"no leaders after {how}"

    def intact(self, when, ledger=None):
        ledger = ledger or self.ledger
        problems = ledger.problems(connect)
        self.check(f"{len(ledger.promised)} records are intact {when}", not problems, problems[:3])

    def hang(self):
        open(self.hang_file, "w").close()

    def release(self):
        with contextlib.suppress(FileNotFoundError):
            os.remove(self.hang_file)

    def partition_in(self, directory):
        with connect() as c:
            for p in range(self.partitions):  # its first record makes a partition's folder
                assert c.produce("t", self.ledger.new(301)[1], p)[0] == 0
        return next(p for p in range(self.partitions) if os.path.isdir(f"{self.disk.at}/{directory}/t-{p}"))

    def files(self, pattern):
        return glob.glob(f"{self.disk.at}/*/t-*/{pattern}")

    def excess(self):
        """Bytes that are allocated beyond the ends of the segments."""
        return sum(max(0, s.st_blocks * 512 - s.st_size) for s in map(os.stat, self.files("*.log")))

    def alarms(self):
        return [x for x in self.node.words().splitlines() if re.search(r"\b(WARN|ERROR)\b", x) and "/t-" in x]


@pytest.fixture
def new_case(loop_device, scratch, check):
    """new_case(name): a Case whose checks begin with that name."""
    return lambda name: Case(name, check, scratch)


def acknowledges(load, partition, more):
    before = load.acked[partition]
    return until(lambda: load.acked[partition] >= before + more, 60)


# --- crashes

def crashes(case, fs, sizes, cycles, **disk):
    """Each life appends to what the previous one left. Segments roll meanwhile."""
    case.boot(case.mount(fs, **disk), configs=[("segment.bytes", str(24 * MIB))])
    alarms, lives = [], ("kill -9", "a power cut") * cycles
    for life, how in enumerate(lives):
        load = case.load(sizes)
        case.goes_direct((4 + 3 * life) * MIB)
        assert not load.errors(), load.errors()
        saved = set(case.files("*.cut"))
        case.crash(how, load)
        if how == "kill -9":
            alarms += case.alarms() + sorted(set(case.files("*.cut")) - saved)
    case.intact(f"after {len(lives)} kills and power cuts during direct writes")
    case.check("the start after kill -9 reports no damage", not alarms, alarms[:2])


@pytest.mark.parametrize("batches, sizes", [("small", MOSTLY_SMALL), ("1 MiB", LARGE)], ids=["small", "large"])
def test_crashes(new_case, fs, batches, sizes, cycles=1):
    crashes(new_case(f"{fs}, {batches} batches"), fs, sizes, cycles)


@pytest.mark.parametrize("name, sector, block", [pytest.param("4 KiB sectors", 4096, 4096, id="4k"),
                                                 pytest.param("16 KiB blocks", 4096, 16384, id="16k-blocks", marks=pytest.mark.long),
                                                 pytest.param("16 KiB sectors", 16384, 16384, id="16k", marks=pytest.mark.long)])
def test_sectors(new_case, fs, name, sector, block, cycles=1):
    case = new_case(f"{fs}, {name}")
    options = ["-b", str(block)] if fs == "ext4" else ["-b", f"size={block}", "-s", f"size={sector}"]
    if block > os.sysconf("SC_PAGE_SIZE"):
        try:
            Disk(case.folder, "probe", 400, fs, options, sector=sector).umount()
        except OSError as e:
            pytest.skip(f"this kernel cannot mount it: {str(e).splitlines()[0]}")
    crashes(case, fs, MIXED, cycles, mkfs_options=options, sector=sector)


def test_mixed_acks(new_case):
    """While syncs hang, only the page cache can carry an acks=1 record and those before it through kill -9."""
    case = new_case("acks=1 among acks=all")
    case.boot(case.mount(), 1, fault="fsync:hang:/data/t-,fsync:hang:/data/rookery-journal")
    durable = case.load(MOSTLY_SMALL)
    case.goes_direct()
    case.hang()
    quick = case.load((301,), acks=1, in_flight=1, pause=0.01)
    assert acknowledges(quick, 0, 3 * 301), "acks=1 is not acknowledged"
    case.crash("kill -9", durable, quick)
    case.intact("after kill -9")


@pytest.mark.parametrize("threads", [False, True], ids=["default", "thread"])
def test_consumers(new_case, threads, mib=40):
    case = new_case("consumers at the log end" + ", one network thread" * threads)
    if threads:
        os.environ["ROOKERY_THREADS"] = "1"
    case.boot(case.mount(), configs=[("segment.bytes", str(16 * MIB))])
    load = case.load(MIXED, consume=True)
    case.goes_direct(mib * MIB)
    case.check("they follow the direct writes", len(load.consumed) == 2 and not load.ended, load.ended)
    if threads:
        case.check("a network thread serves them", metric(HTTP, "rookery_host_loans_total") > 0)
    case.crash("a power cut", load)
    case.intact("as they were consumed, and after a power cut")


def test_damaged_batches(new_case):
    """A network thread checks the CRCs, and every 100 ms the connection returns to the core thread for a moment."""
    case = new_case("damaged batches, one network thread")
    os.environ["ROOKERY_THREADS"] = "1"
    case.boot(case.mount(), 1)
    outcomes = set()

    def one_intact_and_one_damaged():
        serial, intact = case.ledger.new(16411)
        c.send_produce("t", intact)
        c.send_produce("t", intact[:100] + bytes([intact[100] ^ 1]) + intact[101:])
        (_, first, offset, _), (_, second, _, _) = c.produce_answer(), c.produce_answer()
        case.ledger.note(0, offset, serial)
        outcomes.add((first, raw.name(second)))
        return metric(HTTP, "rookery_host_loans_total") >= loans + 5

    loans = metric(HTTP, "rookery_host_loans_total")
    with connect() as c:
        assert until(one_intact_and_one_damaged, 60), "no network thread serves the connection"
    case.check("exactly the damaged ones are rejected", outcomes == {(0, "CORRUPT_MESSAGE")}, outcomes)
    case.intact("after them")


@pytest.mark.parametrize("threads", ["0", "2"])
def test_quiet_partitions(new_case, threads):
    """Their directory is busy, so workers write them, several appends at a time."""
    case = new_case(f"40 quiet partitions, {threads} network threads")
    os.environ["ROOKERY_THREADS"] = threads
    case.boot(case.mount(), 40)
    for n, how in enumerate(("kill -9", "a power cut")):
        load = case.load((301, 2003), in_flight=1, pause=0.005, consume=True)
        with busy_directory(lambda _: connect(), f"ballast-{n}"):
            assert until(lambda: metric(HTTP, "rookery_host_buffered_written_bytes_total") > 2 * MIB), "no worker writes"
        case.check("none is written directly", direct_bytes(HTTP) == 0 and not load.errors(), load.errors())
        case.crash(how, load)
    case.intact("after kill -9 and a power cut")


# --- the page cache instead

def fallback(case, fs, settings=""):
    at = os.path.join(case.folder, fs)
    if fs == "tmpfs":
        how = ["-t", "tmpfs", "tmpfs"]
    elif fs == "overlayfs":
        below = case.mount()
        layers = {x: os.path.join(below, x) for x in ("lower", "upper", "work")}
        for layer in layers.values():
            os.mkdir(layer)
        how = ["-t", "overlay", "overlay", "-o", ",".join(f"{k}dir={v}" for k, v in layers.items())]
    else:
        at, how = case.mount(fs), None
    if how:
        os.mkdir(at)
        run("mount", *how, at)
    case.boot(at, 1, settings)
    load = case.load(MIXED)
    assert acknowledges(load, 0, 24 * MIB), f"{load.refused} {load.ended}"
    case.check("nothing is written directly", direct_bytes(HTTP) == 0 and not load.errors(), load.errors())
    case.crash("kill -9", load)
    case.intact("after kill -9")


@pytest.mark.parametrize("file_system", ["btrfs", "tmpfs", "overlayfs"])
def test_fallback(new_case, file_system):
    fallback(new_case(file_system), file_system)


def test_no_pool(new_case):
    fallback(new_case("a pool that is too small"), "ext4", "rookery.write.buffer.bytes=100000")


# --- bad disks

def test_hung(new_case):
    case = new_case("a hung direct write")
    case.boot(case.mount(), dirs=("good", "bad"), fault="direct:hang:/bad/")
    good, bad = case.partition_in("good"), case.partition_in("bad")
    stuck = case.load(LARGE, [bad], timeout_ms=100)
    case.goes_direct()
    resident = metric(HTTP, "process_resident_memory_bytes")
    case.hang()
    case.check("its producer gets REQUEST_TIMED_OUT",
               until(lambda: stuck.refused["REQUEST_TIMED_OUT"] > 2 * POOL) and len(stuck.refused) == 1, stuck.refused)
    grown = metric(HTTP, "process_resident_memory_bytes") - resident
    case.check("twice the pool's size was sent, and memory grew by less than the pool", grown < POOL, grown)
    other = case.load(MIXED, [good], consume=True)
    case.goes_direct()
    other.stop()
    case.check("the other directory serves meanwhile", other.consumed[good] and not other.errors(), other.errors())
    case.release()
    case.check("writes resume when the disk does", acknowledges(stuck, bad, 4 * MIB), stuck.refused)
    case.crash("a power cut", stuck)
    case.intact("after a power cut")


def test_hung_deletion(new_case):
    case = new_case("a hung direct write and a deletion")
    case.boot(case.mount(), 1, fault="direct:hang:/doomed-")
    with connect() as c:
        assert c.create("doomed") == 0 and c.wait_leader("doomed")
        stuck = Load(Ledger("doomed"), connect, [0], LARGE, timeout_ms=100)
        case.goes_direct()
        case.hang()
        assert until(lambda: stuck.refused["REQUEST_TIMED_OUT"] > 10 * MIB), "the write does not hang"
        stuck.stop()
        case.check("the topic is deleted", c.delete_topic("doomed") == 0
                   and until(lambda: not os.path.exists(f"{case.disk.at}/data/doomed-0")))
    load = case.load(MIXED)
    case.goes_direct()
    case.release()
    case.goes_direct()
    load.stop()
    case.intact("in another topic")
    case.check("the node stops cleanly", case.node.stop() == 0)


def test_io_error(new_case):
    case = new_case("EIO from a direct write")
    case.boot(case.mount(), dirs=("good", "bad"), fault="direct:eio:/bad/:after=10")
    good, bad = case.partition_in("good"), case.partition_in("bad")
    failing = case.load(MOSTLY_SMALL, [bad])
    case.check("the producer gets an error", until(failing.errors) and direct_bytes(HTTP) > 0)
    case.check("the directory goes offline", case.node.said("/bad is offline", seconds=60))
    other = case.load(MIXED, [good])
    case.goes_direct()
    case.check("the other directory serves", not other.errors(), other.errors())
    case.crash("a power cut", failing, other)
    case.intact("after a power cut")


def fill(path):
    """Takes all free space."""
    with open(path, "ab") as f:
        for step in (64 * MIB, MIB, 4096):
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(f.fileno(), os.fstat(f.fileno()).st_size, step)


def test_full(new_case, fs):
    case = new_case(f"{fs}, a disk that fills up")
    at, metadata = case.mount(fs, 1200), os.path.join(case.folder, "metadata")
    case.boot(at, settings=f"metadata.log.dir={metadata}")
    ballast, load = os.path.join(at, "ballast"), case.load(MIXED)
    case.goes_direct()
    fill(ballast)
    case.check("producers get KAFKA_STORAGE_ERROR", until(lambda: load.refused["KAFKA_STORAGE_ERROR"]), load.refused)
    os.remove(ballast)
    case.goes_direct()
    case.check("direct writes resume when there is space", not case.node.said("is offline") and not load.ended)
    load.refused.clear()
    fill(ballast)
    assert until(load.errors), "the disk does not fill up again"
    case.crash("kill -9", load)
    case.intact("after kill -9 on the full disk")


# --- resources

def test_tiny_pool(new_case):
    case = new_case("a pool of 2 MiB")
    case.boot(case.mount(), 12, f"rookery.write.buffer.bytes={2 * MIB}")
    load = case.load(MIXED)
    case.goes_direct()
    served = all(until(lambda: load.acked[p] > 2 * MIB) for p in range(12))
    load.stop()
    case.check("all 12 partitions are served", served and not load.errors(), load.errors())
    used = metric(HTTP, "rookery_memory_used_bytes")
    case.check("the pool stays within its size", used < 3 * MIB, used)
    load = case.load(MIXED)
    case.goes_direct(2 * MIB)
    case.crash("a power cut", load)
    case.intact("after a power cut")


def produce_to_all(c, ledgers, count):
    """One request with a record for each partition of these topics; the error codes."""
    sent = {x.topic: (x, [x.new(301) for _ in range(count)]) for x in ledgers}
    topics = [{"name": topic, "partition_data": [{"index": p, "records": records} for p, (_, records) in enumerate(batches)]}
              for topic, (_, batches) in sent.items()]
    codes = set()
    for topic in c.ask("produce", 8, acks=-1, timeout_ms=120000, topic_data=topics)["responses"]:
        ledger, batches = sent[topic["name"]]
        for result in topic["partition_responses"]:
            codes.add(result["error_code"])
            if result["error_code"] == 0:
                ledger.note(result["index"], result["base_offset"], batches[result["index"]][0])
    return codes


@pytest.mark.long
@pytest.mark.time_limit(900)
def test_many_partitions(new_case):
    case = new_case("10,000 partitions")
    case.boot(case.mount(mib=4000))
    wide, count = [Ledger("wide-a"), Ledger("wide-b")], 5000  # one request cannot create 10,000
    with Client(PORT, 180) as c:
        for topic in (x.topic for x in wide):
            assert c.create(topic, count) == 0 and c.wait_leader(topic, count, 120), "no topic"
        codes = produce_to_all(c, wide, count)
        load = case.load(MIXED, pause=0.005)
        for _ in range(2):
            case.goes_direct()
            codes |= produce_to_all(c, wide, count)
        case.goes_direct()
    case.check("all are written beside two busy ones", codes == {0} and not load.errors(), (codes, load.errors()))
    reserving = [x for x in glob.glob(f"{case.disk.at}/data/wide-*/*.log") if os.stat(x).st_blocks * 512 > MIB]
    used = metric(HTTP, "rookery_memory_used_bytes")
    case.check("the slow ones hold no disk space or buffers", not reserving and used < POOL, (reserving[:2], used))
    case.crash("kill -9", load)
    case.intact("after kill -9")
    with connect() as c:
        assert all(c.wait_leader(x.topic, count, 120) for x in wide), "no leaders"
    for ledger in wide:
        case.intact(f"in {ledger.topic}", ledger)


def test_given_back(new_case):
    case = new_case("the load ends")
    case.boot(case.mount())
    load = case.load(MOSTLY_SMALL)
    case.goes_direct()
    used, resident = (metric(HTTP, x) for x in ("rookery_memory_used_bytes", "process_resident_memory_bytes"))
    load.stop()
    case.check("the buffers count toward the memory budget", used >= MIB / 2, used)
    case.check("an idle node holds no buffers", until(lambda: metric(HTTP, "rookery_memory_used_bytes") < MIB, 30)
               and until(lambda: metric(HTTP, "process_resident_memory_bytes") < resident - MIB, 30))
    case.intact("afterwards")


@pytest.mark.parametrize("fs", [pytest.param("ext4", marks=pytest.mark.long), "xfs"], indirect=True)
def test_rolled(new_case, fs):
    """XFS allocates ahead of appends to the page cache."""
    case = new_case(f"{fs}, a segment leaves the direct path")
    case.boot(case.mount(fs), 1, configs=[("segment.bytes", str(48 * MIB))])
    load = case.load(MIXED)
    case.goes_direct(2 * MIB)
    load.stop()
    load = case.load(MIXED, acks=1)
    assert until(lambda: len(case.files("*.log")) > 1), "the segment does not roll"
    load.stop()
    case.intact("after the change to acks=1")
    case.check("the node stops cleanly", case.node.stop() == 0)
    case.disk.umount()
    case.disk.mount()
    case.check("closed segments hold no space beyond their ends", case.excess() < MIB, case.excess())
