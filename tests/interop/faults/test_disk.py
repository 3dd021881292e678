"""Full, failing and damaged disks under a server.

Everywhere the same questions: does the client hear it, does the log name the file and the way out, does what can be
read stay readable, and is every acknowledged record there when the cause is gone?
"""
import os
import random
import re
import shutil
import struct
import time
import urllib.error
import urllib.request

import pytest

import raw
from cluster import ROOKERY
from disk_image import Disk
from node import Node
from raw import Closed, Conn, batch
from waiting import until

GONE = 13  # the server ended meanwhile: NETWORK_EXCEPTION, as a client calls it

FIRST = "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"  # what rookery-storage format writes


def make(node, topic, partitions=1, configs=()):
    with Conn(node.port) as c:
        code = c.create(topic, partitions, configs)
        assert code == 0, raw.name(code)
        assert c.wait_leader(topic, partitions)


def fill(node, topic, count, size=200, known=None, partition=0):
    """count acknowledged records, {offset: value}; stops at the first error, which is given back."""
    known = {} if known is None else known
    try:
        with Conn(node.port) as c:
            for i in range(count):
                v = f"{topic}-{partition}-{len(known)}-".encode().ljust(size, b"x")
                code, base, message = c.produce(topic, batch([v]), partition)
                if code:
                    return known, code
                known[base] = v
    except (OSError, Closed):
        return known, GONE
    return known, 0


def holds(check, node, what, topic, known, partition=0):
    """Every acknowledged record is there, and readable."""
    try:
        with Conn(node.port) as c:
            found = dict(c.read_all(topic, partition, c.end(topic, partition, at=-2), crcs=False))
    except (AssertionError, Closed, OSError) as e:
        return check(f"{what}: its {len(known)} acknowledged records are there", False, str(e))
    bad = [o for o, v in known.items() if found.get(o) != v]
    return check(f"{what}: its {len(known)} acknowledged records are there", not bad, f"{len(bad)} are not, first {bad[0]}" if bad else "")


def part(node, topic="t", partition=0):
    return os.path.join(node.data, f"{topic}-{partition}")


def segment(node, suffix=".log", topic="t", which=0):
    folder = part(node, topic)
    return os.path.join(folder, sorted(f for f in os.listdir(folder) if f.endswith(suffix))[which])


def flip(path, at, n=8):
    with open(path, "r+b") as f:
        f.seek(at)
        old = f.read(n)
        f.seek(at)
        f.write(bytes(b ^ 0x5a for b in old))


def middle(path):
    """Where the middle batch of a segment begins."""
    with open(path, "rb") as f:
        data = f.read()
    at = 0
    while at < len(data) // 2:
        at += 12 + struct.unpack_from(">i", data, at + 8)[0]
    return at


# --- a full disk

def test_full(start_node_on, scratch, check):
    disk = Disk(scratch, "full", 48, mkfs_options=["-m", "0"])
    node, at = start_node_on(disk), disk.at
    make(node, "t")
    make(node, "other")
    before, _ = fill(node, "other", 20)
    known, code = fill(node, "t", 100)
    with open(os.path.join(at, "ballast"), "wb", buffering=0) as f:
        try:
            while True:
                f.write(bytes(1 << 16))
                f.flush()
        except OSError:
            pass
    known, code = fill(node, "t", 2000, size=5000, known=known)
    check("a full disk: Produce is refused", code == 56, raw.name(code))
    check("a full disk: the log names a file and says what to do", node.said("No space left", "free space") is not None
          and node.said("data/") is not None)
    check("a full disk: the server lives", node.runs())
    holds(check, node, "a full disk", "t", known)
    holds(check, node, "a full disk, another topic", "other", before)
    with Conn(node.port) as c:
        code = c.create("more", 3)
        check("a full disk: CreateTopics succeeds or reports the disk", raw.name(code) in ("NONE", "KAFKA_STORAGE_ERROR"), raw.name(code))
    for _ in range(5):
        fill(node, "t", 1, size=5000)
    check("a full disk: the server lives on", node.runs())
    os.remove(os.path.join(at, "ballast"))
    until(lambda: fill(node, "t", 1, known=known)[1] == 0)
    known2, code = fill(node, "t", 20, known=dict(known))
    check("with space again Produce goes on", code == 0, raw.name(code))
    known = known2
    node.stop()
    check("with space again it starts", node.start(), node.words()[-300:] if not node.runs() else "")
    with Conn(node.port) as c:
        c.wait_leader("t")
    known, code = fill(node, "t", 20, known=known)
    check("with space again and restarted Produce goes on", code == 0, raw.name(code))
    holds(check, node, "after a full disk", "t", known)
    holds(check, node, "after a full disk, another topic", "other", before)
    # full again, and killed while it is: it must start, or say why, and never lose
    with open(os.path.join(at, "ballast"), "wb", buffering=0) as f:
        try:
            while True:
                f.write(bytes(1 << 16))
                f.flush()
        except OSError:
            pass
    known, code = fill(node, "t", 2000, size=5000, known=known)
    node.kill()
    started = node.start()
    check("killed on a full disk it starts, or says why", started or node.said("No space left") is not None,
          "starts" if started else node.words()[-200:])
    if started:
        holds(check, node, "started on a full disk", "t", known)
    node.kill()
    os.remove(os.path.join(at, "ballast"))
    check("with space again it starts", node.start())
    holds(check, node, "after that", "t", known)
    check("it stops", node.stop() == 0)


def ballast(at):
    with open(os.path.join(at, "ballast"), "wb", buffering=0) as f:
        for size in (1 << 16, 1 << 12):
            try:
                while True:
                    f.write(bytes(size))
            except OSError:
                pass


def health(node, what):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{node.port + 5}/health/{what}", timeout=5) as got:
            return got.status, got.read().decode()
    except urllib.error.HTTPError as e:
        return e.code, e.read().decode()


def test_emptied(start_node_on, scratch, port, check):
    """What everybody tries on a full disk works: deleting records and topics, and it frees space at once."""
    few = 12 << 20  # of 19 that a topic has: some of it is taken back at once, for the next time
    disk = Disk(scratch, "emptied", 100)
    node = start_node_on(disk, f"rookery.http.listeners=127.0.0.1:{port + 5}")
    for topic in ("records", "topic", "kept"):
        make(node, topic)
        assert fill(node, topic, 200, size=100000)[1] == 0
    kept, _ = fill(node, "kept", 10)
    check("emptied: it is ready", health(node, "ready")[0] == 200, str(health(node, "ready")))
    ballast(disk.at)
    known, code = fill(node, "kept", 200, size=100000, known=kept)
    check("emptied: Produce is refused", code == 56, raw.name(code))
    code, words = health(node, "ready")
    check("emptied: /health/ready is 503 and names the directory", code == 503 and disk.at in words, f"{code} {words}")
    check("emptied: /health/live is 200: a restart makes no room", health(node, "live")[0] == 200)
    with Conn(node.port) as c:
        got = c.delete_records("records", {0: -1})
        check("emptied: DeleteRecords works", got == {0: (0, 200)}, str(got))
    before = time.time()
    until(lambda: shutil.disk_usage(disk.at).free >= few, 30)
    free = shutil.disk_usage(disk.at).free
    check("emptied: and frees all of it at once", free >= few, f"{free >> 20} MiB after {time.time() - before:.1f} s")
    known, code = fill(node, "kept", 20, size=1000, known=known)
    check("emptied: Produce goes on at once", code == 0, raw.name(code))
    with open(os.path.join(disk.at, "ballast2"), "wb", buffering=0) as f:
        try:
            while True:
                f.write(bytes(1 << 12))
        except OSError:
            pass
    with Conn(node.port) as c:
        code = c.create("more")
        check("emptied: full again, CreateTopics is refused", code == 56, raw.name(code))
        code = c.delete_topic("topic")
        check("emptied: DeleteTopics works", code == 0, raw.name(code))
    before = time.time()
    until(lambda: shutil.disk_usage(disk.at).free >= few, 30)
    free = shutil.disk_usage(disk.at).free
    check("emptied: and frees its bytes at once", free >= few, f"{free >> 20} MiB after {time.time() - before:.1f} s")
    known, code = fill(node, "kept", 20, size=1000, known=known)
    check("emptied: Produce goes on", code == 0, raw.name(code))
    node.kill()
    check("emptied: it starts again", node.start(), "" if node.runs() else node.words()[-300:])
    with Conn(node.port) as c:
        c.wait_leader("records")
        check("emptied: what was deleted stays so", c.end("records", at=-2) == 200 == c.end("records"))
    holds(check, node, "emptied", "kept", known)
    check("emptied: it stops", node.stop() == 0)


# --- failing calls

def ended(check, node, name):
    """The only directory has failed: the node ends by itself, with an error that says so."""
    check(f"{name}: the server ends", node.status() == 1, f"status {node.status()}")
    said = node.said("Stopping after a fatal error", "directory")
    check(f"{name}: it says why", said is not None, said or node.words()[-300:])


each_failed_call = pytest.mark.parametrize("call, op", [("fsync", "sync"), ("write", "write")], ids=["fsync", "write"])


@each_failed_call
def test_failed_directory(start_node, check, call, op):
    name, fault = f"a failed {call}", f"{call}:eio:t-0/:after=5"
    node = start_node()
    make(node, "t")
    make(node, "other")
    known, _ = fill(node, "t", 30)
    other, _ = fill(node, "other", 30)
    node.stop()
    assert node.start(fault=fault), node.words()
    with Conn(node.port) as c:
        c.wait_leader("t")
    known, code = fill(node, "t", 100, size=200000, known=known)  # Smaller ones would only sync the journal.
    check(f"{name}: Produce is refused", code in (56, GONE), raw.name(code))
    check(f"{name}: the log names the file", node.said(op, "t-0/") is not None)
    ended(check, node, name)
    check(f"{name}: it starts again", node.start(), "" if node.runs() else node.words()[-300:])
    with Conn(node.port) as c:
        c.wait_leader("t")
        c.wait_leader("other")
    holds(check, node, f"{name}, repaired", "t", known)
    holds(check, node, f"{name}, another topic", "other", other)
    known, code = fill(node, "t", 10, known={})
    check(f"{name}: repaired, it takes records", code == 0, raw.name(code))
    node.stop()


@each_failed_call
def test_one_of_two(start_node, scratch, check, call, op):
    """One of two directories fails, the metadata lies in a third: the node goes on with the other."""
    name, fault = f"a failed {call} of one of two", f"{call}:eio:t-0/:after=5"
    dirs = [os.path.join(scratch, x) for x in ("one", "two", "metadata")]
    node = start_node(f"metadata.log.dir={dirs[2]}", "log.dirs=" + ",".join(dirs[:2]))
    make(node, "t")
    make(node, "other")
    known, _ = fill(node, "t", 30)
    other, _ = fill(node, "other", 30)
    lies = [[d for d in dirs[:2] if os.path.isdir(os.path.join(d, f"{t}-0"))] for t in ("t", "other")]
    check(f"{name}: the topics lie in different directories", lies[0] != lies[1] and all(len(x) == 1 for x in lies), str(lies))
    node.stop()
    assert node.start(fault=fault), node.words()
    with Conn(node.port) as c:
        c.wait_leader("t")
    known, code = fill(node, "t", 100, size=200000, known=known)  # Smaller ones would only sync the journal.
    check(f"{name}: Produce is refused", code == 56, raw.name(code))
    check(f"{name}: the log names the file", node.said(op, "t-0/") is not None)
    check(f"{name}: the log says what is offline", node.said("1 partitions in", "are offline", seconds=5) is not None)
    again = [fill(node, "t", 1)[1] for _ in range(3)]
    check(f"{name}: it stays refused", all(x in (5, 6, 56) for x in again), ", ".join(raw.name(x) for x in again))
    holds(check, node, f"{name}: another topic", "other", other)
    other, code = fill(node, "other", 30, known=other)
    check(f"{name}: another topic takes records", code == 0, raw.name(code))
    check(f"{name}: the server lives", node.runs())
    node.stop()
    check(f"{name}: it starts again", node.start(), "" if node.runs() else node.words()[-300:])
    with Conn(node.port) as c:
        check(f"{name}, repaired: it has a leader", c.wait_leader("t"))
    holds(check, node, f"{name}, repaired", "t", known)
    holds(check, node, f"{name}, repaired, another topic", "other", other)
    known, code = fill(node, "t", 10, known={})
    check(f"{name}: repaired, it takes records", code == 0, raw.name(code))
    node.stop()


def test_failed_read(prepared, ending, check):
    """A disk that cannot be read is not a damaged log: nothing is cut."""
    node, known = prepared("copy")
    if not check(f"a failed read ({ending}): it starts", node.start(fault="read:eio:t-0/"), "" if node.runs() else node.words()[-300:]):
        return
    with Conn(node.port) as c:
        c.wait_leader("t", seconds=3)
        code = c.produce("t", batch([b"x"]))[0]
        check(f"a failed read ({ending}): Produce is refused", code == 56, raw.name(code))
    check(f"a failed read ({ending}): the log names the file", node.said("read", "t-0/") is not None)
    node.stop()
    check(f"a failed read ({ending}): it starts again", node.start())
    with Conn(node.port) as c:
        c.wait_leader("t")
    holds(check, node, f"a failed read ({ending}), repaired", "t", known)
    node.kill()


@pytest.mark.parametrize("fault", ["open:emfile:t-0/:after=2:times=4", "open:emfile:fresh-0:times=2", "dirsync:eio:fresh-0",
                                   "rename:eio:checkpoint:after=4",  # a start writes the four checkpoints
                                   "rename:enospc:t-0/", "open:eio:t-0/:after=4", "write:enospc:t-0/:times=3"])
def test_failed_names(start_node, check, fault):
    """No descriptor, no rename, no sync of a folder: an error, never a false success, and everything there afterwards."""
    node = start_node()
    make(node, "t", 1, [("segment.bytes", str(1 << 20))])
    known, _ = fill(node, "t", 10)
    node.stop()
    if not check(f"{fault}: it starts", node.start(fault=fault), "" if node.runs() else node.words()[-300:]):
        return
    try:
        make(node, "fresh")
    except (OSError, Closed):
        pass
    codes, new = [], {}
    for _ in range(10):
        known, code = fill(node, "t", 30, size=10000, known=known)
        new, code2 = fill(node, "fresh", 3, known=new)
        codes += [code, code2]
    if fault.startswith("open:emfile"):
        check(f"{fault}: it passes", codes[-2:] == [0, 0], ", ".join(raw.name(x) for x in codes))
    words = ", ".join(sorted({raw.name(x) for x in codes}))
    if GONE in codes and ":eio:" in fault:
        ended(check, node, fault)
    else:
        if not fault.startswith("open:eio"):
            holds(check, node, f"{fault}: reads go on", "t", known)
        check(f"{fault}: the server lives", node.runs(), words)
    node.kill()
    check(f"{fault}: it starts again", node.start(), "" if node.runs() else node.words()[-300:])
    with Conn(node.port) as c:
        c.wait_leader("t")
        c.wait_leader("fresh")
    holds(check, node, f"{fault}, repaired", "t", known)
    holds(check, node, f"{fault}, repaired, the new topic", "fresh", new)
    node.stop()


def test_failed_metadata(start_node, check):
    """The metadata's disk fails: no topic is promised that is not there."""
    node = start_node()
    make(node, "t")
    known, _ = fill(node, "t", 10)
    check("metadata: it stops", node.stop() == 0)
    node.start(fault="fsync:eio:__cluster_metadata")
    if node.runs():
        with Conn(node.port) as c:
            code = c.create("new", 1)
        promised = code == 0
        node.kill()
        node.start()
        with Conn(node.port) as c:
            check("a failed sync of metadata: what was promised is there", not promised or c.wait_leader("new"), raw.name(code))
        holds(check, node, "a failed sync of metadata", "t", known)
    else:
        check("a failed sync of metadata: it says which file", node.said("__cluster_metadata") is not None, node.words()[-300:])
    node.stop()


# --- damage

@pytest.fixture(params=["clean", "killed"])
def ending(request):
    """Runs the case with a node that stopped cleanly, and with one that was killed."""
    return request.param


@pytest.fixture
def prepared(start_node, scratch, port, ending):
    """prepared(name): a stopped node with its own copy of a topic of four segments, and the records of that topic."""
    template = start_node()
    make(template, "t", 1, [("segment.bytes", str(1 << 20)), ("index.interval.bytes", "4096")])
    known, code = fill(template, "t", 400, size=10000)
    assert code == 0, raw.name(code)
    (template.stop if ending == "clean" else template.kill)()

    def copy(name):
        node = Node(ROOKERY, os.path.join(scratch, name), port)
        shutil.copytree(template.data, node.data)
        return node, known
    return copy


def damage(check, what, node, known, hurt, words, lossless):
    """After hurt() the server says which file, and has everything (lossless), or all up to the damage and says what it lost."""
    hurt()
    started = node.start()
    named = [w for w in words if w in node.words()]
    if lossless:
        if check(f"{what}: it starts", started, "" if started else node.words()[-300:]):
            with Conn(node.port) as c:
                c.wait_leader("t")
                by_time = c.end("t", at=1)
                check(f"{what}: a search by time finds the first record", by_time == 0, str(by_time))
                last = c.end("t")
                check(f"{what}: the end is where it was", last == len(known), f"{last} of {len(known)}")
            holds(check, node, what, "t", known)
    else:
        try:
            with Conn(node.port) as c:
                c.wait_leader("t", seconds=3)
                end = c.end("t")
        except (OSError, Closed, AssertionError):
            end = -1
        text = f"{'starts' if started else 'does not start'}, {'has ' + str(end) if end >= 0 else 'does not serve it; had'} of {len(known)}"
        check(f"{what}: the log names the file ({text})", bool(named) and end != len(known) or end == len(known),
              next((x for x in node.words().splitlines() if any(w in x for w in words)), "nothing")[26:290])
        if end >= 0:
            served(check, node, what, known, end)
    check(f"{what}: the server {'lives' if started else 'ended by itself'}", node.runs() == started)
    node.kill()


def served(check, node, what, known, end):
    """What is served is what was acknowledged, or the client can see that it is not (its CRC), or it is refused."""
    found, seen = {}, ""
    with Conn(node.port) as c:
        offset = 0
        while offset < end:
            code, _, records = c.fetch("t", offset)
            if code:
                seen = f"offset {offset} on is refused: {raw.name(code)}"
                break
            try:
                got = raw.values_of(records)
            except AssertionError as e:
                seen = f"a client sees it: {e}"
                break
            if not got:
                break
            found.update(got)
            offset = max(found) + 1
    wrong = [o for o, v in found.items() if known.get(o) != v]
    missing = [o for o in known if o < max(found, default=-1) and o not in found]
    said = not missing or re.search(r"missing|lost", node.words()) is not None
    check(f"{what}: nothing else is served ({len(found)} of {len(known)} records; {seen or 'no error'})", not wrong and said,
          f"wrong {wrong[:3]}, missing without a word {missing[:3]}" if wrong or not said else "")


def test_indexes(prepared, ending, check):
    node, known = prepared("index")
    cut = [segment(node, s, which=i) for s in (".index", ".timeindex") for i in (0, 1, -1)]
    damage(check, f"missing indexes ({ending})", node, known, lambda: [os.remove(p) for p in cut], [], True)
    node, known = prepared("cutindex")
    damage(check, f"truncated indexes ({ending})", node, known,
           lambda: [os.truncate(segment(node, s, which=i), os.path.getsize(segment(node, s, which=i)) // 2 + 3)
                    for s in (".index", ".timeindex") for i in (0, 1, -1) if os.path.getsize(segment(node, s, which=i))], [], True)
    node, known = prepared("badindex")

    def scramble():
        rng = random.Random(4)
        for s in (".index", ".timeindex"):
            for i in (0, 1, -1):
                p = segment(node, s, which=i)
                n = os.path.getsize(p)
                with open(p, "wb") as f:
                    f.write(rng.randbytes(n))
    damage(check, f"indexes of garbage ({ending})", node, known, scramble, [], True)


def test_checkpoints(prepared, ending, check):
    for file in ("recovery-point-offset-checkpoint", "replication-offset-checkpoint", "log-start-offset-checkpoint", "t-0/leader-epoch-checkpoint",
                 "t-0/partition.metadata"):
        node, known = prepared(f"checkpoint-{file.replace('/', '-')}")

        def hurt():
            with open(os.path.join(node.data, file), "wb") as f:
                f.write(b"\xff\xfe garbage\n12\n\0\0\0 t 0 99999999999999999999\n")
        damage(check, f"garbage in {file} ({ending})", node, known, hurt, [], True)
    if ending == "clean":
        return
    node, known = prepared("snapshots")
    damage(check, "garbage in producer snapshots", node, known,
           lambda: [open(os.path.join(part(node), f), "wb").write(b"\xff" * 60) for f in os.listdir(part(node)) if f.endswith((".snapshot", ".batches"))], [], True)


def test_segments(prepared, ending, check):
    node, known = prepared("middle")
    p = segment(node, which=2)
    damage(check, f"bytes flipped in a middle segment ({ending})", node, known, lambda: flip(p, middle(p) + 5000), [os.path.basename(p)], False)
    node, known = prepared("tail")
    p = segment(node, which=-1)
    damage(check, f"bytes flipped in the last segment ({ending})", node, known, lambda: flip(p, middle(p) + 5000), [os.path.basename(p)], False)
    node, known = prepared("cut")
    p = segment(node, which=-1)
    damage(check, f"the last segment cut in a batch ({ending})", node, known, lambda: os.truncate(p, os.path.getsize(p) - 50), [os.path.basename(p)], False)
    if ending == "clean":
        return  # a start after a clean stop reads no segment, as Kafka's; who fetches there gets what is behind
    node, known = prepared("gone")
    p = segment(node, which=2)
    damage(check, f"a segment is gone ({ending})", node, known, lambda: os.remove(p), ["t-0"], False)
    node, known = prepared("head")
    p = segment(node, which=2)
    damage(check, "a base offset flipped in a middle segment (killed)", node, known, lambda: flip(p, middle(p)), [os.path.basename(p)], False)
    node, known = prepared("zeros")
    p = segment(node, which=-1)

    def zeros():
        with open(p, "ab") as f:
            f.write(bytes(5000))
    damage(check, "zeros behind the last batch", node, known, zeros, [], True)

    def garbage():
        with open(p, "ab") as f:
            f.write(random.Random(1).randbytes(777))
    node, known = prepared("garbage")
    p = segment(node, which=-1)
    damage(check, "garbage behind the last batch", node, known, garbage, [], True)


@pytest.mark.long
def test_metadata(prepared, ending, check):
    """Damaged pages of LMDB: a message with the file and the way out, or everything is there."""
    def pages(node, file, which):
        path = os.path.join(node.data, "__cluster_metadata-0", file)
        n = os.path.getsize(path) // 4096
        for i in which(n):
            flip(path, i * 4096 + 16, 600)
        return path

    cases = (("log.mdb, both meta pages", "log.mdb", lambda n: (0, 1)), ("log.mdb, one meta page", "log.mdb", lambda n: (0,)),
             ("log.mdb, every page", "log.mdb", lambda n: range(n)), ("log.mdb, data pages", "log.mdb", lambda n: range(2, n)),
             ("image, both meta pages", "image/data.mdb", lambda n: (0, 1)), ("image, data pages", "image/data.mdb", lambda n: range(2, n)))
    for what, file, which in cases:
        if file.startswith("image/") and ending == "killed":  # only a clean stop writes it
            continue
        node, known = prepared(f"lmdb-{what.replace(' ', '').replace(',', '').replace('.', '')}")
        if not os.path.exists(os.path.join(node.data, "__cluster_metadata-0", file)):
            check(f"damaged {what}: {file} exists", False, ", ".join(os.listdir(os.path.join(node.data, "__cluster_metadata-0"))))
            continue
        what2 = f"damaged {what} ({ending})"
        pages(node, file, which)
        if node.start():
            with Conn(node.port) as c:
                c.wait_leader("t", seconds=5)
            if not holds(check, node, what2 + ": it starts", "t", known):
                print(node.words()[-800:])
        else:
            code = node.status(5)
            line = next((x for x in node.words().splitlines() if "__cluster_metadata-0" in x), None)
            check(f"{what2}: it ends with a message that names the file", line is not None and code is not None and code > 0,
                  f"status {code}: {(line or node.words()[-300:])[26:340]}")
        node.kill()
    if ending == "clean":
        return
    node, known = prepared("lmdb-cut")
    path = os.path.join(node.data, "__cluster_metadata-0", "log.mdb")
    os.truncate(path, os.path.getsize(path) // 2)
    started = node.start()
    line = next((x for x in node.words().splitlines() if "log.mdb" in x or "__cluster_metadata-0" in x), None)
    check("log.mdb cut in half: it ends with a message that names the file", not started and line is not None and (node.status(5) or 0) > 0,
          f"status {node.status(1)}: {(line or node.words()[-300:])[26:340]}")
    node.kill()


@pytest.mark.parametrize("ending", ["clean"])
def test_directories(prepared, scratch, check):
    node, known = prepared("dirs")
    meta = os.path.join(node.data, "meta.properties")
    with open(meta) as f:
        good = f.read()

    def refused(what, words, text=None, remove=None, prop=None):
        if text is not None:
            with open(meta, "w") as f:
                f.write(text)
        if remove:
            os.rename(remove, remove + ".away")
        node.configure(*(prop or ("", 1)))
        started = node.start(10)
        code = node.status(5) if not started else None
        check(f"{what}: it does not start, and says why", not started and code and node.said(*words) is not None,
              f"status {code}: {node.words().strip().splitlines()[-1][26:300] if node.words().strip() else 'nothing'}")
        node.kill()
        if remove:
            os.rename(remove + ".away", remove)
        with open(meta, "w") as f:
            f.write(good)
        node.configure("", 1)
    refused("meta.properties of another node", ["node"], re.sub(r"node.id=1", "node.id=7", good))
    refused("meta.properties of garbage", ["meta.properties"], "\x01\x02 not this\n")
    refused("an empty meta.properties", ["meta.properties"], "")
    refused("no meta.properties", ["format"], remove=meta)
    refused("another node.id", ["node.id"], prop=("", 5))
    second = os.path.join(scratch, "dirs", "second")
    os.makedirs(second)
    with open(os.path.join(second, "meta.properties"), "w") as f:
        f.write(re.sub(r"cluster.id=.*", "cluster.id=BBBBBBBBBBBBBBBBBBBBBQ", good))
    refused("a directory of another cluster", ["cluster"], prop=(f"log.dirs={node.data},{second}\nmetadata.log.dir={node.data}", 1))
    os.chmod(node.data, 0o500)
    os.chmod(node.data, 0o755)
    os.remove(os.path.join(node.data, FIRST))
    check("without what the formatter wrote, later: it starts", node.start(), "" if node.runs() else node.words()[-300:])
    with Conn(node.port) as c:
        c.wait_leader("t")
    holds(check, node, "without what the formatter wrote, later", "t", known)
    again = Node(ROOKERY, os.path.join(scratch, "dirs2"), node.port + 5, data=node.data)
    started = again.start(10)
    check("a second server on the same directory: it does not start, and says why", not started and again.said("in use") is not None,
          again.words().strip().splitlines()[-1][26:300] if again.words().strip() else "nothing")
    again.kill()
    node.stop()


@pytest.mark.parametrize("what, text", [("no first checkpoint", None), ("an empty first checkpoint", b""),
                                        ("a first checkpoint of garbage", b"\xff" * 300)], ids=["missing", "empty", "garbage"])
def test_first_checkpoint(scratch, port, check, what, text):
    node = Node(ROOKERY, scratch, port)
    node.format()
    boot = os.path.join(node.data, FIRST)
    os.remove(boot)
    if text is not None:
        with open(boot, "wb") as f:
            f.write(text)
    started = node.start(10)
    line = node.said("0000000000.checkpoint") or node.said("rookery-storage format --standalone")
    fine = False
    if started:
        with Conn(node.port) as c:
            fine = c.create("t") == 0 and c.wait_leader("t", seconds=5)
    check(f"{what} before the first start: it says so{' and works' if started else ''}", (started and fine) or (not started and line is not None),
          (line or node.words()[-200:])[26:300])
    node.kill()


@pytest.mark.long
def test_descriptors(start_node, check):
    node = start_node()
    make(node, "many", 200)
    check("it stops", node.stop() == 0)
    check("64 descriptors: it starts", node.start(files=64), "" if node.runs() else node.words()[-300:])
    with Conn(node.port) as c:
        check("64 descriptors: 200 partitions have leaders", c.wait_leader("many", 200))
        codes = [c.produce("many", batch([f"p{p}".encode()]), p)[0] for p in range(200)]
        check("64 descriptors: each takes a record", not any(codes), ", ".join({raw.name(x) for x in codes if x}))
        codes = [c.produce("many", batch([f"q{p}".encode()]), p)[0] for p in range(200)]
        check("64 descriptors: and another", not any(codes), ", ".join({raw.name(x) for x in codes if x}))
        good = sum(c.read_all("many", p) == [(0, f"p{p}".encode()), (1, f"q{p}".encode())] for p in range(200))
        check("64 descriptors: each gives both back", good == 200, str(good))
    conns = []
    try:
        for _ in range(60):
            conns.append(Conn(node.port, timeout=2))
    except OSError:
        pass
    time.sleep(0.5)
    served = 0
    for c in conns:
        try:
            c.s.settimeout(0.3)
            served += c.api_versions()[0] == 0
        except (OSError, Closed):
            pass
    check("64 descriptors, 60 connections: some are served and the log says the rest", 0 < served, f"{served}")
    if served < 60:
        check("64 descriptors, 60 connections: the log says what to raise", node.said("limit on open files") is not None)
    for c in conns:
        c.close()
    time.sleep(0.5)
    with Conn(node.port) as c:
        check("64 descriptors: afterwards it serves", c.produce("many", batch([b"z"]), 7)[0] == 0)
    check("64 descriptors: the log has no error of a file", node.said("Too many open files", "many-") is None, str(node.said("Too many open files", "many-"))[:200])
    check("64 descriptors: it stops", node.stop() == 0)
    check("64 descriptors: it starts again", node.start(files=64))
    with Conn(node.port) as c:
        c.wait_leader("many", 200)
        good = sum(c.read_all("many", p)[:2] == [(0, f"p{p}".encode()), (1, f"q{p}".encode())] for p in range(200))
        check("64 descriptors: everything is there", good == 200, str(good))
    node.kill()
    check("64 descriptors: it starts after kill -9", node.start(files=64), "" if node.runs() else node.words()[-300:])
    with Conn(node.port) as c:
        c.wait_leader("many", 200)
        good = sum(c.read_all("many", p)[:2] == [(0, f"p{p}".encode()), (1, f"q{p}".encode())] for p in range(200))
        check("64 descriptors: everything is there after kill -9", good == 200, str(good))
    node.stop()
