"""direct.py ROOKERY FOLDER [--short] [REGEX]: see the script `direct`.

Every case asserts through the node's metric which write path it took, and reads back each acknowledged record.
"""
import contextlib
import glob
import os
import re
import shutil
import struct
import sys

import disk_image
import raw
from bulk import LARGE, MIB, MIXED, SMALL, Ledger, Load, direct_bytes
from disk_image import Disk, run
from node import Node, Report, metric
from raw import Closed, Conn
from waiting import until

rookery, folder = sys.argv[1:3]
SHORT = "--short" in sys.argv[3:]
ONLY = next((x for x in sys.argv[3:] if x != "--short"), "")
PORT, HTTP = 9092, 9095
POOL = 64 * MIB  # the default of rookery.write.buffer.bytes
HANG = os.environ["ROOKERY_FAULT_HANG"] = os.path.join(folder, "hang")
report = Report("direct")


class Unavailable(Exception):
    """This machine cannot make the file system."""


def connect(_partition=0):
    return Conn(PORT, 60)


class Case:
    """One node on its own disk, and the ledger of its topic."""

    def __init__(self, name, cleanup):
        self.name, self.cleanup, self.folder = name, cleanup, os.path.join(folder, "case")
        self.disk = self.node = None
        self.ledger, self.partitions = Ledger("t"), 0
        os.makedirs(self.folder)
        cleanup.callback(shutil.rmtree, self.folder)

    def check(self, what, good, detail=""):
        return report.check(f"{self.name}: {what}", good, "" if good else str(detail))

    def mount(self, fs="ext4", mib=2000, **how):
        if why := disk_image.missing(fs):
            raise Unavailable(why)
        self.disk = Disk(self.folder, "disk", mib, fs, **how)
        self.cleanup.callback(self.disk.umount)
        return self.disk.at

    def boot(self, at, partitions=2, settings="", dirs=("data",), fault=None, configs=()):
        self.node = Node(rookery, self.folder, PORT, f"rookery.http.listeners=127.0.0.1:{HTTP}\n{settings}",
                         ",".join(os.path.join(at, d) for d in dirs))
        self.cleanup.callback(self.node.kill)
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
        open(HANG, "w").close()
        self.cleanup.callback(self.release)

    def release(self):
        with contextlib.suppress(FileNotFoundError):
            os.remove(HANG)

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


def acknowledges(load, partition, more):
    before = load.acked[partition]
    return until(lambda: load.acked[partition] >= before + more, 60)


# --- crashes

def crashes(case, fs, sizes, **disk):
    """Each life appends to what the previous one left. Segments roll meanwhile."""
    case.boot(case.mount(fs, **disk), configs=[("segment.bytes", str(24 * MIB))])
    alarms, lives = [], ("kill -9", "a power cut") * (1 if SHORT else 4)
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


def sectors(case, fs, sector, block):
    options = ["-b", str(block)] if fs == "ext4" else ["-b", f"size={block}", "-s", f"size={sector}"]
    if block > os.sysconf("SC_PAGE_SIZE"):
        try:
            Disk(case.folder, "probe", 400, fs, options, sector=sector).umount()
        except OSError as e:
            raise Unavailable(f"this kernel cannot mount it: {str(e).splitlines()[0]}")
    crashes(case, fs, MIXED, mkfs_options=options, sector=sector)


def mixed_acks(case):
    """While syncs hang, only the page cache can carry an acks=1 record and those before it through kill -9."""
    case.boot(case.mount(), 1, fault="fsync:hang:/data/t-,fsync:hang:/data/rookery-journal")
    durable = case.load(SMALL)
    case.goes_direct()
    case.hang()
    quick = case.load((301,), acks=1, in_flight=1, pause=0.01)
    assert acknowledges(quick, 0, 3 * 301), "acks=1 is not acknowledged"
    case.crash("kill -9", durable, quick)
    case.intact("after kill -9")


def use_threads(case, count):
    os.environ["ROOKERY_THREADS"] = count
    case.cleanup.callback(os.environ.pop, "ROOKERY_THREADS")


def consumers(case, threads):
    if threads:
        use_threads(case, threads)
    case.boot(case.mount(), configs=[("segment.bytes", str(16 * MIB))])
    load = case.load(MIXED, consume=True)
    case.goes_direct((40 if SHORT else 200) * MIB)
    case.check("they follow the direct writes", len(load.consumed) == 2 and not load.ended, load.ended)
    if threads:
        case.check("a network thread serves them", metric(HTTP, "rookery_host_loans_total") > 0)
    case.crash("a power cut", load)
    case.intact("as they were consumed, and after a power cut")


def damaged_batches(case):
    """A network thread checks the CRCs, and every 100 ms the connection returns to the core thread for a moment."""
    use_threads(case, "1")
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
        case.cleanup.callback(run, "umount", at)
    case.boot(at, 1, settings)
    load = case.load(MIXED)
    assert acknowledges(load, 0, 24 * MIB), f"{load.refused} {load.ended}"
    case.check("nothing is written directly", direct_bytes(HTTP) == 0 and not load.errors(), load.errors())
    case.crash("kill -9", load)
    case.intact("after kill -9")


# --- bad disks

def hung(case):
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


def hung_deletion(case):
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


def io_error(case):
    case.boot(case.mount(), dirs=("good", "bad"), fault="direct:eio:/bad/:after=10")
    good, bad = case.partition_in("good"), case.partition_in("bad")
    failing = case.load(SMALL, [bad])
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


def full(case, fs):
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

def tiny_pool(case):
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
    body = struct.pack(">hhii", -1, -1, 120000, len(sent))
    for topic, (_, batches) in sent.items():
        body += raw.string(topic) + struct.pack(">i", count)
        body += b"".join(struct.pack(">ii", p, len(records)) + records for p, (_, records) in enumerate(batches))
    response, codes = c.call(raw.PRODUCE, 8, body), set()
    for _ in range(response.take("i")):
        ledger, batches = sent[response.string()]
        for _ in range(response.take("i")):
            p, code, offset, _, _, _ = response.take("ihqqqi")
            response.string()
            codes.add(code)
            if code == 0:
                ledger.note(p, offset, batches[p][0])
    return codes


def many_partitions(case):
    case.boot(case.mount(mib=4000))
    wide, count = [Ledger("wide-a"), Ledger("wide-b")], 5000  # one request cannot create 10,000
    with Conn(PORT, 180) as c:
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


def given_back(case, fs):
    case.boot(case.mount(fs))
    load = case.load(SMALL)
    case.goes_direct()
    case.check("space is reserved under load", until(lambda: case.excess() > 16 * MIB), case.excess())
    used, resident = (metric(HTTP, x) for x in ("rookery_memory_used_bytes", "process_resident_memory_bytes"))
    load.stop()
    case.check("the buffers count toward the memory budget", used >= 2 * MIB, used)
    case.check("idle partitions reserve no space", until(lambda: case.excess() < MIB, 30), case.excess())
    case.check("an idle node holds no buffers", until(lambda: metric(HTTP, "rookery_memory_used_bytes") < MIB, 30)
               and metric(HTTP, "process_resident_memory_bytes") < resident - MIB)
    load = case.load(SMALL)
    case.goes_direct(2 * MIB)
    load.stop()
    case.crash("kill -9")
    case.check("the start after kill -9 frees reserved space", until(lambda: case.excess() < MIB, 10), case.excess())
    case.intact("afterwards")


def rolled(case, fs):
    """XFS allocates ahead of appends to the page cache, and stops trimming that in a file that has had a fallocate."""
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


def cases():
    """(name, whether the short form has it, function, arguments)"""
    for fs in ("ext4", "xfs"):
        yield f"{fs}, small batches", True, crashes, fs, SMALL
        yield f"{fs}, 1 MiB batches", True, crashes, fs, LARGE
        yield f"{fs}, 4 KiB sectors", True, sectors, fs, 4096, 4096
        yield f"{fs}, 16 KiB blocks", False, sectors, fs, 4096, 16384
        yield f"{fs}, 16 KiB sectors", False, sectors, fs, 16384, 16384
        yield f"{fs}, a disk that fills up", True, full, fs
        yield f"{fs}, the load ends", fs == "ext4", given_back, fs
        yield f"{fs}, a segment leaves the direct path", fs == "xfs", rolled, fs
    yield "acks=1 among acks=all", True, mixed_acks
    yield "consumers at the log end", True, consumers, None
    yield "consumers at the log end, one network thread", True, consumers, "1"
    yield "damaged batches, one network thread", True, damaged_batches
    for fs in ("btrfs", "tmpfs", "overlayfs"):
        yield fs, True, fallback, fs
    yield "a pool smaller than one slab", True, fallback, "ext4", "rookery.write.buffer.bytes=100000"
    yield "a pool of 2 MiB", True, tiny_pool
    yield "a hung direct write", True, hung
    yield "a hung direct write and a deletion", True, hung_deletion
    yield "EIO from a direct write", True, io_error
    yield "10,000 partitions", False, many_partitions


def main():
    for name, short, function, *arguments in cases():
        if SHORT and not short or not re.search(ONLY, name):
            continue
        with contextlib.ExitStack() as cleanup:
            case = Case(name, cleanup)
            try:
                function(case, *arguments)
            except Unavailable as why:
                report.skip(name, why)
            except (AssertionError, Closed, OSError) as e:
                report.no(f"{name}: {type(e).__name__} {e}\n{case.node.words()[-1500:] if case.node else ''}")


main()
sys.exit(report.failures > 0)
