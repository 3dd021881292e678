"""What was acknowledged, or only consumed, survives the loss of power.

The server's directory is an ext4 of its own on a loop device. Power goes with ext4's shutdown ioctl, which stops
the file system without letting its journal out: what was not synced is lost, as in an outlet pulled.
"""
import os
import random
import threading
import time

import pytest

import bulk
import deletions
import raw
from cluster import ROOKERY
from disk_image import Disk
from node import Node
from raw import Closed, Conn, batch
from waiting import until

PARTITIONS, IN_FLIGHT = 3, 5
HTTP = 9095


@pytest.fixture
def disk(loop_device, scratch):
    return Disk(scratch, "disk", 2000)


@pytest.fixture
def node(disk, start_node_on, check):
    node = start_node_on(disk, f"rookery.http.listeners=127.0.0.1:{HTTP}")
    check.ok("the directory is formatted")
    check.ok("the server starts")
    yield node
    check("SIGTERM ends it with 0", node.stop() == 0)


class Stream(threading.Thread):
    """An idempotent producer of acks=all with five batches in flight, on one partition."""

    def __init__(self, port, topic, partition, tag, acked):
        super().__init__()
        self.port = port
        self.topic, self.partition, self.tag, self.acked, self.error = topic, partition, tag, acked, None

    def run(self):
        rng, flying, n = random.Random(f"{self.tag}{self.partition}"), [], 0
        try:
            with Conn(self.port, timeout=60) as c:
                pid, epoch = c.producer_id()
                while True:
                    while len(flying) < IN_FLIGHT:
                        values = [f"{self.tag}-{self.partition}-{n + i}".encode().ljust(rng.choice((30, 30, 800)), b".")
                                  for i in range(rng.randrange(1, 12))]
                        flying.append((values, c.send_produce(self.topic, batch(values, pid, epoch, n), self.partition)))
                        n += len(values)
                    values, sent = flying.pop(0)
                    got, code, base, message = c.produce_answer()
                    assert got == sent, "answers out of order"
                    if code:
                        self.error = raw.name(code)
                        return
                    for i, v in enumerate(values):
                        self.acked[self.partition, base + i] = v
        except (Closed, OSError) as e:
            self.error = str(e)


class Reader(threading.Thread):
    """Consumes one partition from where it is told on; what it saw may never change."""

    def __init__(self, port, topic, partition, offset, seen):
        super().__init__()
        self.port = port
        self.topic, self.partition, self.offset, self.seen, self.error = topic, partition, offset, seen, None

    def run(self):
        try:
            with Conn(self.port, timeout=60) as c:
                while True:
                    code, _, records = c.fetch(self.topic, self.offset, self.partition, wait_ms=200, min_bytes=1)
                    if code:
                        self.error = raw.name(code)
                        return
                    for offset, value in raw.values_of(records):
                        self.seen[self.partition, offset] = value
                        self.offset = offset + 1
        except (Closed, OSError) as e:
            self.error = str(e)


def there(port, topic, partitions=PARTITIONS):
    found = {}
    with Conn(port) as c:
        check_leader = c.wait_leader(topic, partitions)
        assert check_leader, f"{topic} has no leaders"
        for p in range(partitions):
            start = c.end(topic, p, at=-2)
            for offset, value in c.read_all(topic, p, start):
                found[p, offset] = value
    return found


def wrong(expected, found):
    return [(k, v[:20], found.get(k, b"nothing")[:20]) for k, v in expected.items() if found.get(k) != v]


def start_busy(check, port, n, alternating):
    """A new topic under enough load for the direct write path; returns once that is in use."""
    ledger, before = bulk.Ledger(f"busy-{n}"), bulk.direct_bytes(HTTP)
    with Conn(port) as c:
        assert c.create(ledger.topic, 1, [("segment.bytes", "8000000")]) == 0 and c.wait_leader(ledger.topic)
    sizes = bulk.ALTERNATING if alternating else bulk.SMALL if n % 2 else bulk.MIXED
    load = bulk.Load(ledger, lambda _: Conn(port, 60), [0], sizes, consume=True, in_flight=1 if alternating else IN_FLIGHT)
    with bulk.busy_directory(lambda _: Conn(port, 60), f"ballast-{n}"):
        check(f"round {n}: a busy partition is written directly",
              until(lambda: bulk.direct_bytes(HTTP) > before + bulk.MIB and len(ledger.promised) >= 50))
    return load


def check_busy(check, port, n, ledger):
    with Conn(port) as c:
        assert c.wait_leader(ledger.topic)
        problems = ledger.problems(lambda _: Conn(port, 60))
        check(f"round {n}: the busy partition's {len(ledger.promised)} records are there", not problems,
              "; ".join(problems[:3]))
        assert c.delete_topic(ledger.topic) == 0


@pytest.mark.parametrize("alternating", [False, True], ids=["journal", "alternating"])
def test_stream(alternating, disk, node, port, check, rounds=2):
    known, careless = {}, {}  # what must be there for ever; what page-cache acknowledgements promised
    with Conn(port) as c:
        check("the topics are made", c.create("cut", PARTITIONS) == 0
              and c.create("careless", 1, [("write.caching", "true")]) == 0 and c.wait_leader("cut", PARTITIONS))
    forgotten = 0
    for n in range(rounds):
        acked, seen, late = {}, {}, {}
        tops = {p: max([o + 1 for q, o in known if q == p], default=0) for p in range(PARTITIONS)}
        threads = [Stream(port, "cut", p, f"r{n}", acked) for p in range(PARTITIONS)]
        threads += [Reader(port, "cut", p, tops[p], seen) for p in range(PARTITIONS)] + [Stream(port, "careless", 0, f"c{n}", late)]
        for t in threads:
            t.start()
        rng = random.Random(n)
        enough = rng.randrange(2000, 10000)
        until(lambda: len(acked) >= enough and seen and late)
        busy = start_busy(check, port, n, alternating)
        fresh = f"fresh-{n}"
        with Conn(port) as c:
            made = c.create(fresh, 2)
            one = c.produce(fresh, batch([b"first"]))[:2] if c.wait_leader(fresh, 2) else (-1, -1)
        if n % 2:
            time.sleep(rng.random() * 0.3)
        disk.cut(node.server)
        node.kill()
        for t in threads:
            t.join()
        busy.stop()
        disk.umount()
        disk.mount()
        began = time.time()
        if not check(f"round {n}: it starts again by itself", node.start()):
            print(node.words()[-1500:])
            return
        took, found = time.time() - began, there(port, "cut")
        expected = {**known, **acked, **seen}
        bad = wrong(expected, found)
        check(f"round {n}: {len(acked)} acknowledged and {len(seen)} consumed records are there, started in {took:.2f} s",
              not bad and len(acked) > 0, f"{len(bad)} not: {bad[:3]}" if bad else "")
        values = list(found.values())
        check(f"round {n}: nothing is there twice", len(values) == len(set(values)), "" if len(values) == len(set(values)) else f"{len(values) - len(set(values))} are")
        check(f"round {n}: a topic made just before is there with its record", made == 0 and one == (0, 0) and there(port, fresh, 2) == {(0, 0): b"first"})
        check_busy(check, port, n, busy.ledger)
        known = found
        forgotten += len(wrong({(0, k[1]): v for k, v in {**careless, **late}.items()}, careless := there(port, "careless", 1)))
    print(f"note powercut: {forgotten} records acknowledged under write.caching=true were lost: the cut cuts")


def test_retries(disk, node, port, check):
    """Five batches in flight, some answered, power or process gone: each retry is recognised."""
    topic, total = "retry", 0
    with Conn(port) as c:
        c.create(topic, 1)
        c.wait_leader(topic)
    seq, at = 0, 0
    with Conn(port) as c:
        pid, epoch = c.producer_id()
    for n, (answers, how) in enumerate(((5, "kill"), (0, "kill"), (3, "kill"), (5, "cut"), (2, "cut"), (5, "stop"), (1, "kill"), (5, "restart twice"))):
        batches = [batch([f"{seq + i}".encode()], pid, epoch, seq + i) for i in range(5)]
        got = {}
        with Conn(port) as c:
            for b in batches:
                c.send_produce(topic, b)
            for i in range(answers):
                _, code, base, _ = c.produce_answer()
                got[i] = (code, base)
        if how == "cut":
            disk.cut(node.server)
        if how in ("stop", "restart twice"):
            node.stop()
        else:
            node.kill()
        if how == "cut":
            disk.umount()
            disk.mount()
        if not check(f"retry {n}: it starts after '{how}'", node.start()):
            return
        if how == "restart twice":
            node.stop()
            node.start()
        with Conn(port) as c:
            c.wait_leader(topic)
            again = []
            for b in batches:
                code, base, message = c.produce(topic, b)
                again.append((code, base))
            right = [(0, at + i) for i in range(5)]
            check(f"retry {n}: {answers} of five answered, '{how}', all five sent again: the same offsets", again == right
                  and all(got[i] == right[i] for i in got), "" if again == right else f"{got} then {again}, wanted {right}")
            total = c.read_all(topic)
            check(f"retry {n}: each is there once", [v for _, v in total] == [str(i).encode() for i in range(seq + 5)])
        seq, at = seq + 5, at + 5


def power_cut(disk, node):
    disk.cut(node.server)
    node.kill()
    disk.umount()
    disk.mount()


def test_deletions(disk, node, check):
    deletions.rounds(node, check, {"kill -9": node.kill, "power cut": lambda: power_cut(disk, node)})


@pytest.mark.parametrize("pause", [None, 0.0, 0.3, 2.0])
def test_first_start(loop_device, scratch, port, check, pause):
    """Format and first start are durable when they say so."""
    disk = Disk(scratch, "first", 100)
    node = Node(ROOKERY, scratch, port, data=os.path.join(disk.at, "data"))
    code, text = node.format()
    what = "just formatted" if pause is None else f"cut {pause} s after its first start"
    if not check(f"{what}: it was formatted", code == 0, text.strip()[-200:] if code else ""):
        return
    if pause is not None:
        check(f"{what}: it starts", node.start())
        with Conn(port) as c:
            made = c.create("early", 1)
            time.sleep(pause)
    power_cut(disk, node)
    if check(f"{what}: it starts again", node.start()):
        with Conn(port) as c:
            if pause is not None:
                check(f"{what}: its topic is there", made == 0 and c.wait_leader("early"))
            check(f"{what}: it takes a topic and a record", c.create("late", 1) == 0 and c.wait_leader("late")
                  and c.produce("late", batch([b"x"]))[:2] == (0, 0))
        check(f"{what}: it stops", node.stop() == 0)
    else:
        print(node.words()[-1500:])
