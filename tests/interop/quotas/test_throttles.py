"""Throttle times and the muting of connections are the same as in Apache Kafka, at old and new versions of the APIs.

Each scene has its own client ID and quota, and ignores the throttle time. It returns its name, the throttle time of the
response, the milliseconds for which the connection was muted, and what else the response had.
"""
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import raw
from raw import string

PORT = 24620
ALTER_QUOTAS, CREATE_PARTITIONS = 49, 37
BYTES = 10000          # a second, of those who produce and fetch
PARTITIONS = 2         # a second, of those who change topics: their bucket holds 22
PIECE = 60000          # two of them are two seconds too much
TINY = 0.0001          # percent of a thread: a few requests are above it


@pytest.fixture
def port(namespace):
    return PORT


def compact(s):
    return raw_uvarint(len(s.encode()) + 1) + s.encode()


def raw_uvarint(n):
    out = bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    return bytes(out + bytes([n]))


def i32(*n):
    return struct.pack(">%di" % len(n), *n)


class Client(raw.Conn):
    """A connection with a client id. Flexible versions have a byte more in both heads, which is 0 here: no tags."""

    def __init__(self, me):
        super().__init__(PORT, timeout=60)
        self.id = me

    def ask(self, key, version, body, flexible=False):
        """the answer's bytes behind its head"""
        self.send(key, version, flexible * b"\0" + body, self.id)
        return self.heard(flexible)

    def heard(self, flexible=False):
        _, c = self.answer()
        c.at += flexible
        return c.data[c.at:]

    def silence(self):
        """milliseconds until the next request is answered: an ApiVersions, which a broker has ready"""
        began = time.monotonic()
        self.ask(raw.API_VERSIONS, 0, b"")
        return round((time.monotonic() - began) * 1000)


def first(answer):
    return struct.unpack_from(">i", answer)[0]


# --- produce

def produced(version, acks=1):
    return f"Produce {version}" + (" without an answer" if acks == 0 else "")


def produce(records, version, acks=1):
    flexible = version >= 9
    what = produced(version, acks)
    c = Client(what)

    def body():
        if not flexible:
            return b"\xff\xff" + struct.pack(">hii", acks, 30000, 1) + string("in") + i32(1, 0, len(records)) + records
        return (b"\0" + struct.pack(">hi", acks, 30000) + b"\2" + compact("in") + b"\2" + i32(0)
                + raw_uvarint(len(records) + 1) + records + b"\0\0\0")

    def put():
        if acks == 0:
            c.send(raw.PRODUCE, version, body(), c.id)
            return 0
        got = c.ask(raw.PRODUCE, version, body(), flexible)
        return struct.unpack_from(">i", got, len(got) - 4 - flexible)[0]  # the last field

    under = put()
    said = put()
    return what, said, c.silence(), f"below the limit {under}"


# --- fetch

def fetch_body(topic_id, version, offset, session, epoch):
    head = i32(-1) if version < 15 else b""
    head += i32(0, 0, 10 * BYTES) + b"\0" + (i32(session, epoch) if version >= 7 else b"")
    if version < 12:
        part = i32(0) + (i32(-1) if version >= 9 else b"") + struct.pack(">q", offset) + (struct.pack(">q", -1) if version >= 5 else b"")
        return head + i32(1) + string("out") + i32(1) + part + i32(PIECE) + (i32(0) if version >= 7 else b"") + (string("") if version >= 11 else b"")
    part = i32(0, -1) + struct.pack(">qiqi", offset, -1, -1, PIECE) + b"\0"
    return head + b"\2" + (compact("out") if version < 13 else topic_id) + b"\2" + part + b"\0" + b"\1\1\0"


def fetched(version, sessions=False):
    return f"Fetch {version}" + (" in a session" if sessions else "")


def fetch(topic_id, version, sessions=False):
    flexible = version >= 12
    what = fetched(version, sessions)
    c = Client(what)
    session, epoch, offset, served = 0, 0 if sessions else -1, 0, 0
    while True:
        got = c.ask(raw.FETCH, version, fetch_body(topic_id, version, offset, session, epoch), flexible)
        said, error, mine, topics = first(got), 0, 0, got[4:]
        if version >= 7:
            error, mine = struct.unpack_from(">hi", got, 4)
            topics = got[10:]
        if said > 0 or served == 9:
            break
        served += 1
        offset += 11  # a piece has as many batches, whatever lies around them
        if sessions:
            assert mine != 0 and mine == (session or mine)
            session, epoch = mine, epoch + 1
    many = topics[0] - 1 if flexible else first(topics)
    kept = "" if not sessions else ", its session" if mine == session else ", no session"
    return what, said, c.silence(), f"error {error}, {many} topics, {len(got)} bytes{kept}"


# --- changes of topics

def create(version, name, partitions):
    if version < 5:
        return i32(1) + string(name) + struct.pack(">ihii", partitions, 1, 0, 0) + i32(30000) + b"\0"
    return b"\2" + compact(name) + struct.pack(">ih", partitions, 1) + b"\1\1\0" + i32(30000) + b"\0\0"


def delete(version, name, _):
    if version < 4:
        return i32(1) + string(name) + i32(30000)
    return b"\2" + compact(name) + i32(30000) + b"\0"


def grow(version, name, partitions):
    if version < 2:
        return i32(1) + string(name) + i32(partitions + 1, -1, 30000) + b"\0"
    return b"\2" + compact(name) + i32(partitions + 1) + b"\0\0" + i32(30000) + b"\0\0"


CHANGES = [("CreateTopics", raw.CREATE_TOPICS, 4, False, create), ("CreateTopics", raw.CREATE_TOPICS, 7, True, create),
           ("DeleteTopics", raw.DELETE_TOPICS, 3, False, delete), ("DeleteTopics", raw.DELETE_TOPICS, 5, True, delete),
           ("CreatePartitions", CREATE_PARTITIONS, 1, False, grow), ("CreatePartitions", CREATE_PARTITIONS, 3, True, grow)]


def names(what, version):
    return [f"{what}-{version}-{i}" for i in range(2)]


def prepare(c):
    """The topics that are changed."""
    for what, key, version, _, _ in CHANGES:
        for name, partitions in zip(names(what, version), (30 if key == raw.DELETE_TOPICS else 1, 1)):
            assert key == raw.CREATE_TOPICS or (c.create(name, partitions) == 0 and c.wait_leader(name, partitions, 60))


def change(what, key, version, flexible, body):
    """Eight partitions more than the bucket holds, and one more change. Both times count from the first one, for the bucket
    fills again while it is made."""
    me = f"{what} {version}"
    c = Client(me)
    said, began = [], time.monotonic()
    for name, partitions in zip(names(what, version), (30, 1)):
        got = c.ask(key, version, body(version, name, partitions), flexible)
        at = 4 + (1 if flexible else 4) + (1 if flexible else 2) + len(name) + (16 if key == raw.CREATE_TOPICS and version >= 7 else 0)
        said.append((first(got), struct.unpack_from(">h", got, at)[0]))
        if said[-1][0] > 0:
            break
    before = round((time.monotonic() - began) * 1000) * (len(said) > 1)
    return me, said[-1][0] + before, c.silence() + before, "errors " + " ".join(str(e) for _, e in said)


# --- the time that requests take

# API, version, flexible, body; where the answer tells: its first field, its last, or nowhere
REQUESTS = [
    ("ApiVersions", 18, 0, False, b"", None),
    ("ApiVersions", 18, 1, False, b"", "last"),
    ("Metadata", 3, 1, False, i32(0), None),
    ("Metadata", 3, 3, False, i32(0), "first"),
    ("Metadata", 3, 12, True, b"\1\0\0\0", "first"),
    ("ListOffsets", 2, 1, False, i32(-1, 0), None),
    ("ListOffsets", 2, 2, False, i32(-1) + b"\0" + i32(0), "first"),
    ("ListOffsets", 2, 6, True, i32(-1) + b"\0\1\0", "first"),
    ("FindCoordinator", 10, 0, False, string("g"), None),
    ("FindCoordinator", 10, 1, False, string("g") + b"\0", "first"),
    ("FindCoordinator", 10, 3, True, compact("g") + b"\0\0", "first"),
    ("FindCoordinator", 10, 4, True, b"\0\2" + compact("g") + b"\0", "first"),
    ("Heartbeat", 12, 0, False, string("g") + i32(1) + string("m"), None),
    ("Heartbeat", 12, 1, False, string("g") + i32(1) + string("m"), "first"),
    ("DescribeGroups", 15, 0, False, i32(0), None),
    ("DescribeGroups", 15, 1, False, i32(0), "first"),
    ("ListGroups", 16, 0, False, b"", None),
    ("ListGroups", 16, 4, True, b"\1\0", "first"),
    ("CreateTopics", 19, 2, False, i32(0, 1000) + b"\0", "first"),
    ("CreateTopics", 19, 7, True, b"\1" + i32(1000) + b"\0\0", "first"),
    ("InitProducerId", 22, 0, False, b"\xff\xff" + i32(1000), "first"),
    ("DescribeConfigs", 32, 1, False, i32(0) + b"\0", "first"),
    ("DescribeClientQuotas", 48, 0, False, i32(0) + b"\0", "first"),
    ("DescribeCluster", 60, 0, True, b"\0\0", "first"),
]


def busy():
    """One client id has had all its time, and more than a window makes good; then it asks in many ways at once."""
    c = Client("busy")
    asked = 0
    while asked < 1000:
        asked += 1
        got = c.ask(raw.API_VERSIONS, 1, b"")
        if first(got[-4:]) >= 1000:
            break
    row = "who takes too much time", first(got[-4:]), c.silence(), "-"

    def one(what, key, version, flexible, body, where):
        with Client("busy") as mine:
            got = mine.ask(key, version, body, flexible)
            said = first(got) if where == "first" else first(got[-4:]) if where else 0
            return f"{what} {version} of who has had too much time", said, mine.silence(), "" if where else "its answer has no place for it"

    return [row] + together([(one, *r) for r in REQUESTS])


def together(scenes):
    with ThreadPoolExecutor(len(scenes)) as pool:
        return list(pool.map(lambda scene: scene[0](*scene[1:]), scenes))


def limit(clients):
    """{client id: (key, value)}"""
    body = i32(len(clients))
    for who, (key, value) in clients.items():
        body += i32(1) + string("client-id") + string(who) + i32(1) + string(key) + struct.pack(">db", value, 0)
    with raw.Conn(PORT, timeout=60) as c:
        assert c.call(ALTER_QUOTAS, 0, body + b"\0").take("iih")[2] == 0
    time.sleep(3)  # the broker hears of it a moment later


PRODUCES = [(3,), (8,), (9,), (12,), (8, 0)]
FETCHES = [(4,), (11,), (12,), (17,), (11, True), (17, True)]


def ask():
    with Client("nobody") as c:
        got = c.ask(raw.CREATE_TOPICS, 7, create(7, "out", 1), True)
        topic_id = got[4 + 1 + 1 + 3:][:16]
        assert c.create("in") == 0 and c.wait_leader("out") and c.wait_leader("in")
        for _ in range(100):
            assert c.produce("out", raw.batch([b"x" * 5350]))[0] == 0
        prepare(c)
    limit({produced(*x): ("producer_byte_rate", BYTES) for x in PRODUCES} | {fetched(*x): ("consumer_byte_rate", BYTES) for x in FETCHES}
          | {f"{x[0]} {x[2]}": ("controller_mutation_rate", PARTITIONS) for x in CHANGES} | {"busy": ("request_percentage", TINY)})
    records = raw.batch([b"x" * PIECE])  # its checksum takes time, which must not pass during a scene
    rows = together([(produce, records, *x) for x in PRODUCES] + [(fetch, topic_id, *x) for x in FETCHES])
    rows += together([(change, *x) for x in CHANGES])
    return {what: rest for what, *rest in rows + busy()}


# --- two nodes

UNTOLD = ("FindCoordinator 1", "FindCoordinator 3")  # Kafka throttles, and its answer says 0 (doc/reference/differences.md)


def test_throttles(start_kafka_node, start_node, check):
    kafka = start_kafka_node()
    a = ask()
    kafka.kill()
    node = start_node()
    b = ask()
    check(f"{len(a)} scenes were played to their ends, and {len(b)}", a.keys() == b.keys() and len(a) > 30)
    for what in sorted(a.keys() & b.keys()):
        (said, silent, brought), (said2, silent2, brought2) = a[what], b[what]
        # A window's age is chance, and so is what a busy machine adds.
        wanted = 1000 if what.startswith(UNTOLD) else said
        # A fetch brings what the windows still hold: less is owed then (doc/reference/differences.md).
        near = said2 <= 300 + wanted * 1.1 and (what.startswith("Fetch") or said2 >= wanted * 0.9 - 300)
        check(f"{what}: told to be silent for {said2} ms (Kafka's node: {said})", near and (wanted > 0) == (said2 > 0))
        least = max(said2, 1000 if "too much time" in what else 1700 if "without an answer" in what else 0)
        check(f"{what}: its connection is for {silent2} ms (Kafka's node: {silent})", silent2 >= least - 150)
        check(f"{what}: beside that {brought2 or 'nothing'}" + (f" (Kafka's node: {brought})" if brought != brought2 else ""), brought == brought2)
    check.equal("a clean stop", node.stop(), 0)
