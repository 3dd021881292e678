"""bulk.py: load that is heavy enough for a node's direct write path, and the ledger of what the node has promised.

A partition is written with O_DIRECT only while it is busy and no reader lags. Reading it from the start therefore turns
the path off for minutes: check a ledger after the load, or use a new topic.
"""
import collections
import contextlib
import functools
import http.client
import itertools
import random
import struct
import threading
import time

import raw
from raw import Closed

# Sizes of values. They are odd, so that batches end anywhere in a block.
SMALL, LARGE, MIXED = (301, 5003, 16411), (1048001,), (301, 5003, 16411, 16411, 70001, 300007)
ALTERNATING = (301, 5003, 600011)  # With one in flight, the journal takes the short ones, and the long one is synced.
MIB = 1 << 20
SERIAL, HEAD = struct.Struct(">IQx"), 21  # a batch's last bytes: value size, serial number, no headers
serials = itertools.count()


def metric(name: str, port: int, host: str = "127.0.0.1") -> float:
    """The value of the node's first series of that name."""
    c = http.client.HTTPConnection(host, port, timeout=60)
    c.request("GET", "/metrics")
    lines = c.getresponse().read().decode().splitlines()
    c.close()
    return next(float(x.split()[-1]) for x in lines if x.startswith((name + " ", name + "{")))


def direct_bytes(port, host="127.0.0.1"):
    """How much the node has written to segments with O_DIRECT since it started."""
    return metric("rookery_host_direct_written_bytes_total", port, host)


@functools.cache
def _template(size):
    start = raw.batch([random.Random(size).randbytes(size)], crc=0)[:-SERIAL.size]
    return start, raw.crc32c(start[HEAD:])


def numbered(size, serial):
    """A batch of one record that ends in its size and serial number. Only the CRC of that end is computed anew."""
    (start, crc), end = _template(size), SERIAL.pack(size, serial)
    return b"".join((start[:HEAD - 4], struct.pack(">I", raw.crc32c(end, crc)), memoryview(start)[HEAD:], end))


class Ledger:
    """The records of one topic that were acknowledged or consumed."""

    def __init__(self, topic):
        self.topic, self.promised, self.wrong = topic, {}, []
        self.sent = {}  # serial number: size

    def new(self, size):
        """(serial number, batch)"""
        serial = next(serials)
        self.sent[serial] = size
        return serial, numbered(size, serial)

    def note(self, partition, offset, serial):
        if self.promised.setdefault((partition, offset), serial) != serial:
            self.wrong.append(f"two records at {self.topic}-{partition}:{offset}")

    def batches(self, partition, records):
        """(offset, serial number) of each whole batch. From its magic byte on, it must be a batch that was sent."""
        at = 0
        while at + 12 <= len(records):
            offset, length = struct.unpack_from(">qi", records, at)
            start, at = at, at + 12 + length
            if at > len(records):
                return
            size, serial = SERIAL.unpack_from(records, at - SERIAL.size)
            if self.sent.get(serial) != size or records[start + 16:at] != numbered(size, serial)[16:]:
                self.wrong.append(f"wrong bytes at {self.topic}-{partition}:{offset}")
            yield offset, serial

    def problems(self, connect):
        """Reads every record back. connect(partition) returns a connection to the partition's leader."""
        found = {}
        for p in sorted({p for p, _ in self.promised}):
            with connect(p) as c:
                for _, records in c.pieces(self.topic, p):
                    found.update(((p, offset), serial) for offset, serial in self.batches(p, records))
        lost = [f"{self.topic}-{p}:{o} is lost" for (p, o), n in self.promised.items() if found.get((p, o)) != n]
        twice = ["a record is stored twice"] * (len(set(found.values())) < len(found))
        return self.wrong + lost + twice + ["nothing was acknowledged"] * (not self.promised)


class Load:
    """One producer for each partition, until stop() or the end of its connection. It goes on after error responses.

    With consume, a consumer follows each producer at the log end, and the producer does not run away from it.
    """

    def __init__(self, ledger, connect, partitions, sizes, consume=False, in_flight=5, pause=0, acks=-1,
                 timeout_ms=30000):
        self.ledger, self.connect, self.sizes, self.in_flight, self.pause = ledger, connect, sizes, in_flight, pause
        self.acks, self.timeout_ms, self.stopping, self.ended = acks, timeout_ms, False, []
        self.acked, self.refused = collections.Counter(), collections.Counter()  # bytes by partition; by error name
        self.consumed, self.position = collections.Counter(), {}  # records by partition; the consumers' offsets
        for size in sizes:
            _template(size)
        for p in partitions if consume else ():
            with connect(p) as c:
                self.position[p] = c.end(ledger.topic, p)
        work = [(self._produce, p) for p in partitions] + [(self._consume, p) for p in self.position]
        self.threads = [threading.Thread(target=self._client, args=x, daemon=True) for x in work]
        for t in self.threads:
            t.start()

    def stop(self):
        self.stopping = True
        for t in self.threads:
            t.join()

    def errors(self):
        """Ended connections and error responses, except for the timeouts that any slow disk causes."""
        return self.ended + [x for x in list(self.refused) if x != "REQUEST_TIMED_OUT"]

    def _client(self, work, partition):
        try:
            with self.connect(partition) as c:
                work(c, partition)
        except (Closed, OSError) as e:
            self.ended.append(f"{type(e).__name__} {e}")
        except Exception as e:
            self.ledger.wrong.append(f"a client failed: {type(e).__name__} {e}")

    def _produce(self, c, partition):
        rng, flying = random.Random(partition), collections.deque()
        while flying or not self.stopping:
            while len(flying) < self.in_flight and not self.stopping:
                serial, records = self.ledger.new(rng.choice(self.sizes))
                request = c.send_produce(self.ledger.topic, records, partition, self.acks, self.timeout_ms)
                flying.append((serial, request))
            if flying:
                self._take_response(c, partition, *flying.popleft())

    def _take_response(self, c, partition, serial, request):
        got, code, offset, _ = c.produce_answer()
        assert got == request, "responses out of order"
        if code:
            self.refused[raw.name(code)] += self.ledger.sent[serial]
            time.sleep(0.005)
            return
        self.ledger.note(partition, offset, serial)
        self.acked[partition] += self.ledger.sent[serial]
        while self.position.get(partition, offset) < offset - self.in_flight and not (self.stopping or self.ended):
            time.sleep(0.001)
        if self.pause:
            time.sleep(self.pause)

    def _consume(self, c, partition):
        while not self.stopping:
            code, _, records = c.fetch(self.ledger.topic, self.position[partition], partition, wait_ms=100, min_bytes=1)
            if code:
                self.ended.append(f"fetch: {raw.name(code)}")
                return
            for offset, serial in self.ledger.batches(partition, records):
                self.ledger.note(partition, offset, serial)
                self.position[partition] = offset + 1
                self.consumed[partition] += 1


@contextlib.contextmanager
def busy_directory(connect, topic):
    """Write buffers need a busy directory, which small batches do not make on a slow machine. So this writes long ones to
    a new topic. It has write.caching, and therefore never uses the buffers itself."""
    with connect(0) as c:
        assert c.create(topic, 1, [("write.caching", "true")]) == 0 and c.wait_leader(topic)
    load = Load(Ledger(topic), connect, [0], LARGE, in_flight=1, pause=0.1)
    try:
        yield
    finally:
        load.stop()
