"""Three nodes lose power at the same moment, repeatedly. Acknowledged and consumed records survive.

Each node has an ext4 image. After every other cut, the last leader starts only when the others acknowledge without it.
Before every third cut, one log alternates between the journal and its own syncs.
`--set nodes=kafka` only counts Kafka's losses. With `nodes=mixed`, two rookery nodes have what a Kafka node loses.
"""
import os
import random
import threading
import time

import pytest

import bulk
import raw
from cluster import Cluster, libs
from current import check
from disk_image import Disk
from raw import Closed, batch
from waiting import until

PARTITIONS, IN_FLIGHT, TOPIC, HTTP = 4, 5, "cut", 9644
kind = cluster = None  # set by the case


def leader_of(partition, topic=TOPIC):
    parts = {i: leader for i, leader, _, _ in cluster.state(topic).get(topic, [])}
    return cluster[parts[partition]] if parts.get(partition, -1) > 0 else None


class Stream(threading.Thread):
    """An idempotent producer of acks=all, five batches in flight, on one partition, until the power is gone."""

    def __init__(self, partition, tag, acked):
        super().__init__(daemon=True)
        self.partition, self.tag, self.acked, self.error, self.batches = partition, tag, acked, None, []

    def run(self):
        rng, flying, n = random.Random(f"{self.tag}{self.partition}"), [], 0
        try:
            with leader_of(self.partition).conn(8) as c:
                pid, epoch = c.producer_id()
                while True:
                    while len(flying) < IN_FLIGHT:
                        values = [f"{self.tag}-{self.partition}-{n + i}".encode().ljust(rng.choice((30, 30, 400)), b".") for i in range(rng.randrange(1, 8))]
                        flying.append((values, c.send_produce(TOPIC, batch(values, pid, epoch, n), self.partition)))
                        n += len(values)
                    values, sent = flying.pop(0)
                    got, code, base, _ = c.produce_answer()
                    assert got == sent, "answers out of order"
                    if code:
                        self.error = raw.name(code)
                        return
                    for i, v in enumerate(values):
                        self.acked[self.partition, base + i] = v
        except (Closed, OSError, AttributeError) as e:
            self.error = str(e)


class Reader(threading.Thread):
    """Consumes one partition; what it saw may never change."""

    def __init__(self, partition, offset, seen):
        super().__init__(daemon=True)
        self.partition, self.offset, self.seen, self.error = partition, offset, seen, None

    def run(self):
        try:
            with leader_of(self.partition).conn(8) as c:
                while True:
                    code, _, records = c.fetch(TOPIC, self.offset, self.partition, wait_ms=100, min_bytes=1)
                    if code:
                        self.error = raw.name(code)
                        return
                    for offset, value in raw.values_of(records):
                        self.seen[self.partition, offset] = value
                        self.offset = offset + 1
        except (Closed, OSError, AttributeError) as e:
            self.error = str(e)


def there(tops):
    """All from the offsets on: what is before was read and compared in earlier rounds (the last round reads all)."""
    found = {}
    for i in range(PARTITIONS):
        with leader_of(i).conn(20) as c:
            start = max(tops.get(i, 0), c.end(TOPIC, i, at=-2))
            for offset, value in c.read_all(TOPIC, i, start):
                found[i, offset] = value
    return found


class First(threading.Thread):
    """The first record that one partition acknowledges (acks=all) after the power is back: when, where, what."""

    def __init__(self, partition, tag, began):
        super().__init__(daemon=True)
        self.partition, self.tag, self.began, self.took, self.acked = partition, tag, began, None, {}

    def run(self):
        n = 0
        while self.took is None and time.monotonic() - self.began < 60:
            n += 1
            value = f"first-{self.tag}-{self.partition}-{n}".encode()
            try:
                with leader_of(self.partition).conn(3) as c:
                    code, base, _ = c.produce(TOPIC, batch([value]), self.partition, timeout_ms=2000)
                if code == 0:
                    self.took, self.acked = time.monotonic() - self.began, {(self.partition, base): value}
            except (Closed, OSError, AttributeError, AssertionError):
                pass
            time.sleep(0.02)


def first_acks(n, began, away):
    """How long each partition takes to acknowledge again, all nodes being back or all but one."""
    firsts = [First(i, f"r{n}", began) for i in range(PARTITIONS)]
    for t in firsts:
        t.start()
    for t in firsts:
        t.join(80)
    took = [t.took for t in firsts]
    who = f"without node {away.id}, the last leader of partition 0{' (its machine is off)' if away.is_cut else ''}" if away else "with all nodes"
    text = f"cut {n}: every partition acknowledges again {who}"
    if kind == "rookery" or (kind == "mixed" and not away):  # Kafka's active controller may wait for the last leader
        check(f"{text}: after {max(t or 99 for t in took):.1f} s", None not in took, f"{took}" if None in took else "")
    else:
        print(f"# {text}: {took}", flush=True)
    return {k: v for t in firsts for k, v in t.acked.items()}


def everything_back(disks, began, n):
    up = all([m.answers(60) for m in cluster.members])
    if not check(f"cut {n}: every node starts again by itself", up, "" if up else "; ".join(m.words()[-300:] for m in cluster.members if not m.runs())):
        return False
    whole = cluster.whole(60) and cluster.in_sync([TOPIC], seconds=60)
    return check(f"cut {n}: every replica is in sync {time.monotonic() - began:.1f} s after the power came back", whole, "" if whole else f"{cluster.state(TOPIC)}")


def start_busy(n):
    """A new topic under enough load for the direct write path; returns once the leader and the followers use that."""
    ledger = bulk.Ledger(f"busy-{n}")
    before = {m: bulk.direct_bytes(HTTP, m.addr) for m in cluster.members if m.kind == "rookery"}
    assert cluster.create(ledger.topic, 1, min_insync_replicas=2, segment_bytes=8000000) == 0
    assert cluster.in_sync([ledger.topic], seconds=60)
    sizes, in_flight = (bulk.ALTERNATING, 1) if n % 3 == 1 else (bulk.MIXED, IN_FLIGHT)
    load = bulk.Load(ledger, lambda p: leader_of(p, ledger.topic).conn(8), [0], sizes, in_flight=in_flight, pause=0.01)
    check(f"cut {n}: every rookery node writes a busy partition directly",
          until(lambda: all(bulk.direct_bytes(HTTP, m.addr) > was for m, was in before.items()), 60))
    return load


def check_busy(n, ledger):
    assert cluster.in_sync([ledger.topic], seconds=60)
    problems = ledger.problems(lambda p: leader_of(p, ledger.topic).conn(20))
    check(f"cut {n}: the busy partition's {len(ledger.promised)} records are there", not problems,
          "; ".join(problems[:3]))
    with cluster.members[0].conn(40) as c:
        assert c.delete_topic(ledger.topic) == 0


def one_cut(disks, n, known, totals, last):
    rng, acked, seen = random.Random(n), {}, {}
    tops = {i: max([o + 1 for p, o in known if p == i], default=0) for i in range(PARTITIONS)}
    busy = start_busy(n) if kind != "kafka" and not any("write.caching=true" in x for x in cluster.lines) else None
    threads = [Stream(i, f"r{n}", acked) for i in range(PARTITIONS)] + [Reader(i, tops[i], seen) for i in range(PARTITIONS)]
    for t in threads:
        t.start()
    time.sleep(0.5 + 1.5 * rng.random())
    away = leader_of(0) if n % 2 else None  # it comes back later than the others
    for d in disks:
        d.cut(*[m.server for m in cluster.members])
    for m in cluster.members:
        m.server.kill()
    for m in cluster.members:
        m.kill()
    for t in threads:
        t.join(30)
    if busy:
        busy.stop()
    for d in disks:
        d.umount()
        d.mount()
    began = time.monotonic()
    if away and n % 4 == 3:  # not only its process is gone: nobody answers at its address
        away.cut()
    for m in cluster.members:
        if m is not away:
            m.start()
    acked.update(first_acks(n, began, away))
    if away:
        away.heal()
        away.start()
    if not everything_back(disks, began, n):
        return None
    if busy:
        check_busy(n, busy.ledger)
    from_top = {} if last else tops
    found = there(from_top)
    expected = {**(known if last else {}), **acked, **seen}
    wrong = [(k, v[:16], found.get(k, b"nothing")[:16]) for k, v in expected.items() if found.get(k) != v]
    changed = [k for k, v in seen.items() if k in found and found[k] != v]
    values = list(found.values())
    totals["acknowledged"] += len(acked)
    totals["lost"] += len([k for k in acked if found.get(k) != acked[k]])
    totals["seen"] += len(seen)
    totals["seen, then gone or another"] += len([k for k in seen if found.get(k) != seen[k]])
    text = f"{len(acked)} acknowledged and {len(seen)} consumed records"
    if kind != "kafka":
        check(f"cut {n}: {text} are there", not wrong and acked, f"{len(wrong)} are not: {wrong[:3]}" if wrong else "" if acked else
              f"nothing was acknowledged: {[t.error for t in threads][:2]}")
        check(f"cut {n}: nothing is there twice, no offset shows another record", len(values) == len(set(values)) and not changed, f"{changed[:3]}" if changed else "")
    else:
        print(f"# cut {n}: of {text} {len(wrong)} are lost or others now; {len(values) - len(set(values))} are there twice", flush=True)
    return {**known, **found}


@pytest.mark.time_limit(900)
def test_power_cuts(request, scratch, nodes="rookery", cuts=20, configs=""):
    global kind, cluster
    kind = nodes
    if kind != "rookery":
        libs()  # before the case loses its network
    request.getfixturevalue("loop_device")
    cluster = Cluster(scratch, ["rookery", "kafka", "rookery"] if kind == "mixed" else [kind] * 3, dynamic=True, lines=configs.split())
    disks = [Disk(scratch, f"disk{m.id}", 2000) for m in cluster.members]
    for m, d in zip(cluster.members, disks):
        m.data = os.path.join(d.at, "data")
        m.extra.append(f"rookery.http.listeners={m.addr}:{HTTP}")
    cluster.format()
    if not check("three nodes start", cluster.start(90)):
        for m in cluster.members:
            print(f"# node {m.id}: {m.words()[-600:]}")
        return
    if not check("a topic is made", cluster.create(TOPIC, PARTITIONS, min_insync_replicas=2) == 0 and cluster.in_sync([TOPIC], seconds=60)):
        return
    for d in disks:
        os.sync()
    known, totals = {}, {"acknowledged": 0, "lost": 0, "seen": 0, "seen, then gone or another": 0}
    for n in range(cuts):
        known = one_cut(disks, n, known, totals, n == cuts - 1)
        if known is None:
            return
    print(f"# {kind}: {cuts} cuts: " + ", ".join(f"{v} {k}" for k, v in totals.items()))
    codes = cluster.term()
    check("all end on SIGTERM", all(c in (0, 143) for c, m in zip(codes, cluster.members) if kind != "mixed" or m.kind == "rookery"), f"{codes}")
