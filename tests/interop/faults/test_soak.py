"""One node with network threads restarts repeatedly under plaintext and TLS load. The suite `tsan` runs this with ThreadSanitizer.

Each life lasts up to `longest` seconds, has a pause (SIGSTOP), and ends with a power cut, kill -9 or SIGTERM. Acknowledged and
consumed records survive, the journal, the threads and direct writes are used, and no assertion or sanitizer reports anything.
"""
import collections
import os
import random
import signal
import socket
import struct
import threading
import time

import pytest

import bulk
import raw
from cluster import ROOKERY, sh
from current import check
from disk_image import Disk
from node import Node, metric
from raw import Closed, Conn, batch
from waiting import until

PLAIN, TLS, HTTP, PARTITIONS, LIVES_A_TOPIC = 9092, 9094, 9095, 4, 3
LONG = [(bytes([n]) * size, batch([bytes([n]) * size])) for n, size in enumerate((20000, 20000, 70000, 300000))]
SETTINGS = f"""listeners=PLAINTEXT://127.0.0.1:{PLAIN},CONTROLLER://127.0.0.1:{PLAIN + 1},SSL://127.0.0.1:{TLS}
advertised.listeners=PLAINTEXT://127.0.0.1:{PLAIN},SSL://127.0.0.1:{TLS}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL
ssl.keystore.type=PEM
ssl.keystore.location=key.pem
rookery.http.listeners=127.0.0.1:{HTTP}
log.segment.bytes=2000000
log.segment.delete.delay.ms=0
"""
totals = collections.Counter()


class Life:
    """Clients until the node ends. known: {(partition, offset): value} that it has promised."""

    def __init__(self, n, topic, known):
        self.n, self.topic, self.known, self.ending, self.wrong, self.acked = n, topic, known, False, [], 0
        work = [(f, p) for f in (self.produce, self.consume) for p in range(PARTITIONS)] + [(self.leave_rudely, 0)]
        self.threads = [threading.Thread(target=self.client, args=(f, p, random.Random(f"{n} {i}")), daemon=True) for i, (f, p) in enumerate(work)]
        for t in self.threads:
            t.start()

    def client(self, work, partition, rng):
        try:
            while True:
                with Conn(PLAIN, 60) if rng.random() < 0.5 else Conn(TLS, 60, way={"ca": "ca.pem"}) as c:
                    work(c, partition, rng)
        except (Closed, OSError, AssertionError) as e:
            if not self.ending:
                self.wrong.append(f"{work.__name__}: {type(e).__name__} {e}")

    def promised(self, partition, offset, value):
        if self.known.setdefault((partition, offset), value) != value:
            self.wrong.append(f"two records at {partition}:{offset}")

    def produce(self, c, partition, rng):
        for _ in range(200):
            values = [rng.randbytes(20) for _ in range(rng.choice((1, 1, 1, 2, 5, 5, 5, 40)))]
            flying = [rng.choice(LONG) if rng.random() < 0.01 else (v, batch([v])) for v in values]
            for value, sent in [(v, c.send_produce(self.topic, b, partition)) for v, b in flying]:
                got, code, base, _ = c.produce_answer()
                assert (got, code) == (sent, 0), raw.name(code)
                self.promised(partition, base, value)
                self.acked += 1
            time.sleep(rng.random() * (0.001 if self.ending else 0.15))

    def consume(self, c, partition, rng):
        offset = max(0, c.end(self.topic, partition) - 500)
        for _ in range(100):
            code, _, records = c.fetch(self.topic, offset, partition, wait_ms=200, min_bytes=1)
            assert code == 0, raw.name(code)
            for at, value in raw.values_of(records, crcs=False):
                self.promised(partition, at, value)
                offset = at + 1
            time.sleep(rng.random() * 0.1)

    def leave_rudely(self, c, partition, rng):
        c.api_versions()
        for _ in range(rng.randrange(5)):
            c.send_fetch(self.topic, 0, partition)
        c.raw(rng.choice((b"\0", b"\0\0\1\0half a frame", b"\x7f\xff\xff\xff")))
        c.s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", rng.randrange(2), 0))
        time.sleep(rng.random() * 0.3)


def busy_connection(partition):
    return Conn(TLS, 60, way={"ca": "ca.pem"}) if partition else Conn(PLAIN, 60)


def renew_busy_topic(c, ledger):
    """Two partitions for the direct write path. Reading them back turns it off, so each life has a new topic."""
    assert ledger is None or c.delete_topic(ledger.topic) == 0
    ledger = bulk.Ledger("busy-b" if ledger and ledger.topic == "busy-a" else "busy-a")
    assert c.create(ledger.topic, 2, [("segment.bytes", "12000000")]) == 0 and c.wait_leader(ledger.topic, 2)
    return ledger


def live(n, node, disk, topic, known, ledger, longest):
    rng, life = random.Random(n), Life(n, topic, known)
    # At most 3 MB/s for each partition. Odd lives have short batches, which also go through the journal.
    busy = bulk.Load(ledger, busy_connection, (0, 1), bulk.SMALL if n % 2 else bulk.MIXED, consume=True,
                     pause=0.0025 if n % 2 else 0.025)
    if not until(lambda: bulk.direct_bytes(HTTP), 60):
        life.wrong.append("the direct write path is not used")
    time.sleep(rng.random() * longest / 2)
    node.server.send_signal(signal.SIGSTOP)
    time.sleep(rng.random() / 2)
    node.server.send_signal(signal.SIGCONT)
    time.sleep(0.5 + rng.random() * longest / 2)
    totals.update({"journal writes": metric(HTTP, "rookery_host_journal_writes_total"), "loans": metric(HTTP, "rookery_host_loans_total")})
    totals["MB written directly"] += bulk.direct_bytes(HTTP) / 1e6
    life.wrong += busy.errors()
    end, life.ending = rng.choice(("power cuts",) * 4 + ("kills", "stops")), True
    time.sleep(0.15)  # now the producers do not rest
    if end == "power cuts":
        disk.cut(node.server)
    if end == "stops" and node.stop() != 0:
        life.wrong.append("SIGTERM does not end it with 0")
    node.kill()
    for t in life.threads:
        t.join()
    busy.stop()
    if end != "kills":  # after a stop, too, the page cache is empty
        disk.umount()
        disk.mount()
    totals.update({end: 1, "records acknowledged": life.acked})
    return life.wrong + [x for x in node.words().splitlines() if "Sanitizer" in x or "assertion failed" in x or "last shutdown was unclean." in x]


@pytest.mark.time_limit(7200)
def test_soak(loop_device, scratch, seconds=60, longest=6):
    sh("sh", "-ec", "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=soak "
       "-addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out ca.pem; cat ca.pem >> key.pem")
    disk = Disk(scratch, "disk", 2000)
    node = Node(ROOKERY, os.path.join(scratch, "node"), PLAIN, data=os.path.join(disk.at, "data"))
    assert node.format()[0] == 0
    began, n, topic, known, wrong = time.monotonic(), 0, None, {}, []
    ledger = None
    while not wrong:
        os.environ["ROOKERY_THREADS"] = str((n + 1) % 5)
        node.configure(SETTINGS + ("rookery.journal.max.bytes=500000" if n % 2 else ""))
        assert node.start(90), node.words()[-500:]
        with Conn(PLAIN, 60) as c:
            if topic:
                assert c.wait_leader(topic, PARTITIONS)
                found = {(p, at): v for p in range(PARTITIONS) for at, v in c.read_all(topic, p, crcs=False)}
                wrong = [f"{at} is lost or another" for at, v in known.items() if found.get(at) != v]
                known = found
                assert c.wait_leader(ledger.topic, 2)
                wrong += ledger.problems(busy_connection)
            if wrong or time.monotonic() - began > seconds:
                break
            if n % LIVES_A_TOPIC == 0:
                assert topic is None or c.delete_topic(topic) == 0
                topic, known = f"t{n // (2 * LIVES_A_TOPIC)}", {}  # every other time the same name
                assert c.create(topic, PARTITIONS) == 0 and c.wait_leader(topic, PARTITIONS)
            ledger = renew_busy_topic(c, ledger)
        wrong = live(n, node, disk, topic, known, ledger, longest)
        n += 1
    check(f"{n} lives in {time.monotonic() - began:.0f} s: nothing lost, no finding", not wrong, "; ".join(wrong[:3]))
    check(", ".join(f"{v:.0f} {k}" for k, v in totals.items()),
                 all(totals[x] > 0 for x in ("journal writes", "loans", "MB written directly")))
    check("it stops", node.stop() == 0)
