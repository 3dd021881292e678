"""raw.py: just enough of Kafka's protocol to say exactly what a test wants to say, right or wrong.

Valid requests are encoded by schema_codec.py. Frames and batches are packed by hand, so that tests can get them wrong.
Versions are the last ones before flexible headers, so that tests can also write their bodies by hand: Produce 8, Fetch 11,
ListOffsets 5, Metadata 8, CreateTopics 4, InitProducerId 1.
"""
import socket
import struct
import time

import ways
from schema_codec import decode, encode, load, take_struct

PRODUCE, FETCH, LIST_OFFSETS, METADATA, API_VERSIONS, CREATE_TOPICS, INIT_PRODUCER_ID, DESCRIBE_QUORUM = 0, 1, 2, 3, 18, 19, 22, 55
DELETE_TOPICS, DELETE_RECORDS = 20, 21
ERRORS = {0: "NONE", -1: "UNKNOWN_SERVER_ERROR", 1: "OFFSET_OUT_OF_RANGE", 2: "CORRUPT_MESSAGE", 3: "UNKNOWN_TOPIC_OR_PARTITION",
          6: "NOT_LEADER_OR_FOLLOWER", 7: "REQUEST_TIMED_OUT", 10: "MESSAGE_TOO_LARGE", 35: "UNSUPPORTED_VERSION", 36: "TOPIC_ALREADY_EXISTS",
          42: "INVALID_REQUEST", 43: "UNSUPPORTED_FOR_MESSAGE_FORMAT", 45: "OUT_OF_ORDER_SEQUENCE_NUMBER", 47: "INVALID_PRODUCER_EPOCH",
          46: "DUPLICATE_SEQUENCE_NUMBER", 56: "KAFKA_STORAGE_ERROR", 59: "UNKNOWN_PRODUCER_ID", 76: "UNSUPPORTED_COMPRESSION_TYPE", 87: "INVALID_RECORD"}


def name(code):
    return ERRORS.get(code, str(code))


def _tables():
    first = []
    for n in range(256):
        for _ in range(8):
            n = n >> 1 ^ (0x82f63b78 if n & 1 else 0)
        first.append(n)
    return first


_crc = _tables()


def crc32c(data, before=0):
    """before: the CRC of the bytes that precede data."""
    c, t = before ^ 0xffffffff, _crc
    for byte in data:
        c = t[(c ^ byte) & 255] ^ c >> 8
    return c ^ 0xffffffff


def string(s):
    b = s.encode()
    return struct.pack(">h", len(b)) + b


def varint(n):
    n = (n << 1) ^ (n >> 63)
    out = bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    out.append(n)
    return bytes(out)


def record(delta, value, key=None):
    k = varint(-1) if key is None else varint(len(key)) + key
    v = varint(-1) if value is None else varint(len(value)) + value
    body = b"\0" + varint(0) + varint(delta) + k + v + varint(0)
    return varint(len(body)) + body


def batch(values, pid=-1, epoch=-1, seq=-1, codec=0, payload=None, count=None, magic=2, crc=None, now=None, length=None):
    """One record batch. payload: the (compressed) records as they are; crc, length, count: to lie with."""
    now = int(time.time() * 1000) if now is None else now
    if payload is None:
        payload = b"".join(record(i, v) for i, v in enumerate(values))
    count = len(values) if count is None else count
    body = struct.pack(">hiqqqhii", codec, count - 1, now, now, pid, epoch, seq, count) + payload
    crc = crc32c(body) if crc is None else crc
    return struct.pack(">qiibI", 0, len(body) + 9 if length is None else length, -1, magic, crc) + body


def values_of(records, crcs=True):
    """[(offset, value)] of uncompressed v2 batches, whole ones only; checks each CRC unless told not to."""
    out, at = [], 0
    while at + 61 <= len(records):
        base, length, _, magic, crc = struct.unpack_from(">qiibI", records, at)
        end = at + 12 + length
        if end > len(records):
            break
        assert magic == 2, f"magic {magic} at {base}"
        assert not crcs or crc32c(records[at + 21:end]) == crc, f"wrong CRC at offset {base}"
        attributes, _, _, _, _, _, _, count = struct.unpack_from(">hiqqqhii", records, at + 21)
        assert attributes & 7 == 0
        p = at + 61
        for _ in range(count if not attributes & 32 else 0):
            _, p = _varint(records, p)
            p += 1
            _, p = _varint(records, p)
            delta, p = _varint(records, p)
            n, p = _varint(records, p)
            p += max(n, 0)
            n, p = _varint(records, p)
            out.append((base + delta, bytes(records[p:p + n])))
            p += n
            headers, p = _varint(records, p)
            assert headers == 0
        at = end
    return out


def producers_of(records):
    """[(first offset, last offset, producer id, producer epoch, first sequence)] of v2 batches, whole ones only."""
    out, at = [], 0
    while at + 61 <= len(records):
        base, length = struct.unpack_from(">qi", records, at)
        if at + 12 + length > len(records):
            break
        last, _, _, pid, epoch, seq = struct.unpack_from(">iqqqhi", records, at + 23)
        out.append((base, base + last, pid, epoch, seq))
        at += 12 + length
    return out


def last_offset(records):
    got = producers_of(records)
    return got[-1][1] if got else None


def _varint(b, p):
    n = shift = 0
    while True:
        c = b[p]
        p += 1
        n |= (c & 127) << shift
        shift += 7
        if c < 128:
            return (n >> 1) ^ -(n & 1), p


class Cursor:
    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, form):
        got = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return got if len(got) > 1 else got[0]

    def string(self):
        n = self.take("h")
        return None if n < 0 else self.bytes(n).decode()

    def bytes(self, n):
        self.at += n
        return self.data[self.at - n:self.at]


class Closed(Exception):
    """The other side closed the connection (also: reset it)."""


class Conn:
    def __init__(self, port, timeout=20, receive=None, host="127.0.0.1", way=None):
        self.s = socket.socket()
        if receive:
            self.s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive)
        self.s.settimeout(timeout)
        self.s.connect((host, port))
        self.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.s = ways.enter(self.s, host, port, way)
        self.next, self.me = 1, "%s:%d" % self.s.getsockname()

    def raw(self, data):
        try:
            self.s.sendall(data)
        except (ConnectionError, BrokenPipeError) as e:
            raise Closed(str(e))

    def send(self, key, version, body, client="raw"):
        n, self.next = self.next, self.next + 1
        head = struct.pack(">hhi", key, version, n) + string(client)
        self.raw(struct.pack(">i", len(head) + len(body)) + head + body)
        return n

    def bytes(self, n):
        out = bytearray()
        while len(out) < n:
            try:
                got = self.s.recv(n - len(out))
            except ConnectionError as e:
                raise Closed(str(e))
            if not got:
                raise Closed("end of stream")
            out += got
        return bytes(out)

    def answer(self):
        """(correlation id, cursor at the body)"""
        c = Cursor(self.bytes(struct.unpack(">i", self.bytes(4))[0]))
        return c.take("i"), c

    def call(self, key, version, body):
        n = self.send(key, version, body)
        got, c = self.answer()
        assert got == n, f"answer to {got}, asked {n}"
        return c

    def closed(self, timeout=10):
        """True when the peer closes without an answer within the time."""
        self.s.settimeout(timeout)
        try:
            return self.s.recv(1) == b""
        except ConnectionError:
            return True
        except TimeoutError:
            return False

    def close(self):
        self.s.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    # --- the few calls the tests need

    def _ask(self, api, version, /, **request):
        return decode(api, version, self.call(*encode(api, version, **request)))

    def api_versions(self):
        got = self._ask("api_versions", 0)
        return got["error_code"], [(k["api_key"], k["min_version"], k["max_version"]) for k in got["api_keys"]]

    def create(self, topic, partitions=1, configs=(), replicas=1, assigned=()):
        if assigned:
            partitions = replicas = -1
        wanted = dict(name=topic, num_partitions=partitions, replication_factor=replicas,
                      assignments=[dict(partition_index=i, broker_ids=brokers) for i, brokers in enumerate(assigned)],
                      configs=[dict(name=k, value=v) for k, v in configs])
        return _first(self._ask("create_topics", 4, topics=[wanted], timeout_ms=30000), "topics")["error_code"]

    def metadata(self, *topics):
        """({broker id: (host, port)}, {topic: (error code, [(partition, leader, replicas, isr)])}). Sets leader_epochs."""
        c = self.call(*encode("metadata", 8, topics=[dict(name=t) for t in topics], allow_auto_topic_creation=False))
        # Not with decode, which takes twice as long: benchmarks poll this for thousands of partitions while their clock runs.
        c.take("i")
        brokers, told, self.leader_epochs = {}, {}, {}
        for _ in range(c.take("i")):
            broker, host, port = c.take("i"), c.string(), c.take("i")
            c.string()
            brokers[broker] = (host, port)
        c.string(), c.take("i")
        for _ in range(c.take("i")):
            code, topic, _ = c.take("h"), c.string(), c.take("b")
            partitions = []
            for _ in range(c.take("i")):
                _, index, leader, epoch = c.take("hiii")
                self.leader_epochs[topic, index] = epoch
                replicas, isr, _ = ([c.take("i") for _ in range(c.take("i"))] for _ in range(3))
                partitions.append((index, leader, replicas, isr))
            c.take("i")
            told[topic] = (code, sorted(partitions))
        return brokers, told

    def wait_leader(self, topic, partitions=1, seconds=20, isr=1):
        """All partitions have a leader and that many in-sync replicas."""
        end = time.time() + seconds
        while time.time() < end:
            code, told = self.metadata(topic)[1][topic]
            if code == 0 and len([p for p in told if p[1] >= 0 and len(p[3]) >= isr]) == partitions:
                return True
            time.sleep(0.05)
        return False

    def quorum(self):
        """(error code, leader id, epoch, high watermark, {voter: log end}, {observer: log end}) of the metadata log"""
        got = self._ask("describe_quorum", 0, topics=[dict(topic_name="__cluster_metadata", partitions=[dict(partition_index=0)])])
        if got["error_code"] or not got["topics"]:
            return got["error_code"] or -1, -1, -1, -1, {}, {}
        p = _first(got, "topics", "partitions")
        voters, observers = ({r["replica_id"]: r["log_end_offset"] for r in p[role]} for role in ("current_voters", "observers"))
        return p["error_code"], p["leader_id"], p["leader_epoch"], p["high_watermark"], voters, observers

    def send_produce(self, topic, records, partition=0, acks=-1, timeout_ms=30000):
        return self.send(PRODUCE, 8, produce_body(topic, records, partition, acks, timeout_ms))

    def produce_answer(self):
        """(correlation id, error code, base offset, message)"""
        n, c = self.answer()
        return (n,) + produce_result(c)

    def produce(self, topic, records, partition=0, acks=-1, timeout_ms=30000, transaction=None):
        """(error code, base offset, message)"""
        return produce_result(self.call(PRODUCE, 8, produce_body(topic, records, partition, acks, timeout_ms, transaction)))

    def send_fetch(self, topic, offset, partition=0, wait_ms=0, max_bytes=1 << 20, min_bytes=0):
        wanted = dict(topic=topic, partitions=[dict(partition=partition, fetch_offset=offset, partition_max_bytes=max_bytes)])
        return self.send(*encode("fetch", 11, max_wait_ms=wait_ms, min_bytes=min_bytes, max_bytes=max_bytes, topics=[wanted]))

    def fetch(self, topic, offset, partition=0, wait_ms=0, max_bytes=1 << 20, min_bytes=0):
        """(error code, high watermark, records)"""
        n = self.send_fetch(topic, offset, partition, wait_ms, max_bytes, min_bytes)
        got, c = self.answer()
        assert got == n
        response = decode("fetch", 11, c)
        if not response["responses"]:
            return 0, -1, b""
        p = _first(response, "responses", "partitions")
        return p["error_code"], p["high_watermark"], p["records"] or b""

    def pieces(self, topic, partition=0, offset=0):
        """(offset asked for, records) up to the high watermark."""
        while True:
            code, high, records = self.fetch(topic, offset, partition)
            assert code == 0, f"fetch of {topic}-{partition} at {offset}: {name(code)}"
            last = last_offset(records)
            if last is None:
                assert offset >= high, f"{topic}-{partition}: nothing at {offset}, high watermark {high}"
                return
            yield offset, records
            offset = last + 1

    def read_all(self, topic, partition=0, offset=0, crcs=True):
        """[(offset, value)] up to the high watermark."""
        return [x for at, records in self.pieces(topic, partition, offset) for x in values_of(records, crcs) if x[0] >= at]

    def producers(self, topic, partition=0):
        """What producers_of says of the whole partition, up to the high watermark."""
        return [x for _, records in self.pieces(topic, partition) for x in producers_of(records)]

    def delete_records(self, topic, below, timeout_ms=30000):
        """below: {partition: offset}; {partition: (error code, low watermark)}."""
        wanted = dict(name=topic, partitions=[dict(partition_index=p, offset=o) for p, o in below.items()])
        got = _first(self._ask("delete_records", 1, topics=[wanted], timeout_ms=timeout_ms), "topics")
        return {p["partition_index"]: (p["error_code"], p["low_watermark"]) for p in got["partitions"]}

    def delete_topic(self, topic):
        return _first(self._ask("delete_topics", 3, topic_names=[topic], timeout_ms=30000), "responses")["error_code"]

    def end(self, topic, partition=0, at=-1):
        wanted = dict(name=topic, partitions=[dict(partition_index=partition, timestamp=at)])
        p = _first(self._ask("list_offsets", 5, replica_id=-1, topics=[wanted]), "topics", "partitions")
        assert p["error_code"] == 0, name(p["error_code"])
        return p["offset"]

    def producer_id(self):
        for _ in range(100):
            got = self._ask("init_producer_id", 1, transactional_id=None, transaction_timeout_ms=60000)
            if got["error_code"] != 14:
                break
            time.sleep(0.1)
        assert got["error_code"] == 0, name(got["error_code"])
        return got["producer_id"], got["producer_epoch"]


def _first(value, *arrays):
    """The first item of each nested array. A missing one raises struct.error, like any response that is too short."""
    for array in arrays:
        if not value[array]:
            raise struct.error(f"the response has no {array}")
        value = value[array][0]
    return value


def produce_body(topic, records, partition=0, acks=-1, timeout_ms=30000, transaction=None):
    data = dict(name=topic, partition_data=[dict(index=partition, records=records)])
    return encode("produce", 8, transactional_id=transaction, acks=acks, timeout_ms=timeout_ms, topic_data=[data])[2]


def produce_result(c):
    """Leaves the cursor at the last field, the throttle time."""
    p = _first(take_struct(c, load("produce", 8)[3][:-1], False), "responses", "partition_responses")
    return p["error_code"], p["base_offset"], p["error_message"]
