"""mirror_sync_wire.py: the requests that mirror_sync.py sends, and a proxy that imitates an old or faulty source."""
import socket
import struct
import threading
from types import SimpleNamespace

from raw import Conn, Cursor, batch, string
from waiting import until

STATUS, CHECK, PLAN, RUN, FAIL_BACK, CUTOVER = range(1, 7)
VERDICTS = "- NEW MIRRORED STOPPED SKIPPED REFUSED FAIL_BACK CAUGHT_UP BEHIND".split()
PROBLEMS = "- UNREACHABLE AUTHENTICATION AUTHORIZATION CLUSTER_ID TOPIC CONFIG OFFSETS ACTIVE_HERE ACTIVE_AT_SOURCE ACL REDELIVERY SOURCE_AHEAD".split()
RETRIED = (14, 15, 16, 51)  # the coordinator is loading, missing, elsewhere or busy


def unsigned(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + unsigned(n >> 7)


def text(s):
    return unsigned(len(s.encode()) + 1) + s.encode()


def array(items):
    items = list(items)
    return unsigned(len(items) + 1) + b"".join(items)


def tag_63(value):
    return b"\0" if value is None else b"\1\x3f" + unsigned(len(value)) + value


class Flexible(Cursor):
    def count(self):
        n = self.take("B")
        return n - 1 if n < 128 else (n & 127) - 1 + (self.count() + 1 << 7)

    def skip_tags(self):
        for _ in range(self.count() + 1):
            self.count(), self.bytes(self.count() + 1)

    def text(self):
        n = self.count()
        return None if n < 0 else self.bytes(n).decode(errors="replace")


def flexible(c, key, version, body):
    """The response after its throttle time."""
    return Flexible(c.call(key, version, b"\0" + body).data[9:])


def sync(c, mirror, mode, *patterns, configs=(), timeout_ms=60000, tags=b"\0"):
    r = flexible(c, 1282, 0, text(mirror) + bytes([mode]) + array(text(k) + text(v) + b"\0" for k, v in dict(configs).items())
                 + array(map(text, patterns)) + array([]) + struct.pack(">i", timeout_ms) + tags)
    got = SimpleNamespace(error=r.take("h"), message=r.text(), cluster=r.text(), groups=r.take("iqqi")[3], problems={},
                          verdicts={}, messages={}, records={})
    for _ in range(r.count()):
        key = PROBLEMS[r.take("b")], r.text()
        got.problems[key], _ = r.text(), r.take("b")
    for _ in range(r.count()):
        name, _, _ = r.text(), r.text(), r.bytes(20)
        got.verdicts[name], got.messages[name], got.records[name] = VERDICTS[r.take("b")], r.text(), r.take("q")
        r.skip_tags()
    got.users = sorted(r.text() for _ in range(r.count()))
    return got


def retried(request):
    """Repeats a request, which returns a tuple that starts with an error code, until its coordinator is ready."""
    return until(lambda: (got := request())[0] not in RETRIED and got, 60)


def find(c, name, kind=0):
    assert retried(lambda: c.call(10, 1, string(name) + bytes([kind])).take("ih")[1:]) == (0,)


def commit(c, group, topic, offset, epoch=-1, metadata="", replaces=None):
    """Commits partition 0. With replaces, the request is marked as a mirror's."""
    body = text(group) + struct.pack(">i", -1) + text("") + b"\0"
    body += array([text(topic) + array([struct.pack(">iqi", 0, offset, epoch) + text(metadata) + b"\0"]) + b"\0"])
    body += tag_63(None if replaces is None else array([struct.pack(">q", replaces)]))
    find(c, group)
    return retried(lambda: struct.unpack(">h", flexible(c, 8, 8, body).data[-5:-3]))[0]


def committed(c, group, topic):
    """(offset, epoch, metadata) of partition 0"""
    def once():
        r = c.call(9, 5, string(group) + struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, 0))
        if r.data[-1] != 0:
            return r.data[-1], None
        r.take("ii"), r.string()
        return 0, (*r.take("iiqi")[2:], r.string())
    find(c, group)
    return retried(once)[1]


def set_share_start(c, group, topic, offset, mirrored=False):
    def once():
        r = flexible(c, 91, 0, text(group) + array([text(topic) + array([struct.pack(">iqb", 0, offset, 0)]) + b"\0"])
                     + tag_63(b"\1" if mirrored else None))
        if error := r.take("h"):
            return error,
        r.text(), r.count(), r.text(), r.bytes(16), r.count()
        return r.take("ih")[1:]
    find(c, group)
    return retried(once)[0]


def share_start(c, group):
    r = flexible(c, 90, 0, array([text(group) + b"\0\0"]) + b"\0")
    r.count(), r.text()
    if r.count() == 0:
        return None
    r.text(), r.bytes(16), r.count()
    return r.take("iq")[1]


def acknowledge(c, group, topic, types):
    """Acquires the first records of partition 0 for a new share group, and accepts (1), releases (2) or rejects (3) each."""
    assert set_share_start(c, group, topic, 0) == 0
    r = flexible(c, 90, 0, array([text(group) + b"\0\0"]) + b"\0")
    r.count(), r.text(), r.count(), r.text()
    member, topic_id = text(group) + text("A" * 21 + "Q"), r.bytes(16)

    def topics(*batches):
        return array([topic_id + array([bytes(4) + array(batches) + b"\0"]) + b"\0"])
    limits = struct.pack(">6i", 0, 30000, 1, 1 << 20, len(types), len(types))
    assert flexible(c, 78, 1, member + limits + topics() + b"\1\0").take("h") == 0
    acks = struct.pack(">qq", 0, len(types) - 1) + array(bytes([t]) for t in types) + b"\0"
    r = flexible(c, 79, 1, member + struct.pack(">i", -1) + topics(acks) + b"\0")
    assert (r.take("h"), r.text(), r.count(), r.bytes(16), r.count(), r.take("ih")) == (0, None, 1, topic_id, 1, (0, 0))


def heartbeat(c, group, topic, epoch):
    """Joins a consumer group with epoch 0, and leaves it with -1."""
    body = text(group) + text("member") + struct.pack(">ibbi", epoch, 0, 0, 60000) + array([text(topic)]) + b"\0\0\1\0"
    find(c, group)
    assert retried(lambda: (flexible(c, 68, 1, body).take("h"),)) == (0,)


def join(c, group):
    """Joins a classic group."""
    body = string(group) + struct.pack(">ii", 300000, 300000) + string("") + string("test") + struct.pack(">i", 1) + string("p") + bytes(4)
    assert c.call(11, 2, body).take("ih")[1] == 0


def logged_in(host, user, password):
    c, token = Conn(9094, 90, host=host), f"\0{user}\0{password}".encode()
    assert c.call(17, 1, string("PLAIN")).take("h") == c.call(36, 0, struct.pack(">i", len(token)) + token).take("h") == 0
    return c


def begin_transaction(c, topic):
    """Writes one record in a transaction. Returns the function that commits it."""
    find(c, topic, 1)
    _, pid, epoch = retried(lambda: c.call(22, 1, string(topic) + struct.pack(">i", 600000)).take("ihqh")[1:])
    producer = string(topic) + struct.pack(">qh", pid, epoch)
    assert retried(lambda: c.call(24, 1, producer + struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, 0)).data[-1:]) == b"\0"
    assert c.produce(topic, batch([b"t"], pid, epoch, 0, codec=16), transaction=topic)[0] == 0
    return lambda: retried(lambda: c.call(26, 1, producer + b"\1").take("ih")[1:])


def overrides(c, topic):
    r = c.call(32, 1, struct.pack(">ib", 1, 2) + string(topic) + struct.pack(">ib", -1, 0))
    r.take("iih"), r.string(), r.take("b"), r.string()
    rows = [(r.string(), r.string(), r.take("bbbi")[1]) for _ in range(r.take("i"))]
    return {key: value for key, value, source in rows if source == 1 and not key.startswith("mirror.")}


def acls(c, principal):
    """{(resource type, name, pattern type, operation, permission)}"""
    r, found = c.call(29, 1, b"\1\xff\xff\1" + string(principal) + b"\xff\xff\1\1"), set()
    r.take("ih"), r.string()
    for _ in range(r.take("i")):
        resource = r.take("b"), r.string(), r.take("b")
        found |= {resource + (r.string(), r.string(), r.take("bb"))[2] for _ in range(r.take("i"))}
    return found


class OldSource(threading.Thread):
    """Forwards port 9096 to 9095 with the API versions of Kafka 2.1. edit(key, body) changes the coordinator's responses."""
    VERSIONS = {1: 10, 2: 4, 3: 7, 9: 5, 15: 2, 16: 2, 18: 2, 23: 2, 29: 1, 32: 2, 50: 0}  # 50 is newer; see respond

    def __init__(self, host):
        super().__init__(daemon=True)
        self.host, self.listener, self.edit = host, socket.create_server((host, 9096)), None
        self.start()

    def run(self):
        while True:
            threading.Thread(target=self.serve, args=self.listener.accept()[:1], daemon=True).start()

    def respond(self, request, server):
        key, version = struct.unpack_from(">hh", request)
        if key == 18:
            apis = b"".join(struct.pack(">hhh", k, 0, v) for k, v in self.VERSIONS.items())
            return struct.pack(">hi", 35 * (version > 2), len(self.VERSIONS)) + apis + bytes(4 * (version in (1, 2)))
        if key == 50 and request.endswith(b"\0\0\0"):
            raise OSError("Kafka 4.4 cannot deny DescribeUserScramCredentials with a null list")
        server.sendall(struct.pack(">i", len(request)) + request)
        body, edit = self.frame(server)[4:], self.edit
        return edit(key, body) if edit and Cursor(request[8:]).string().endswith("-sync") else body

    @staticmethod
    def frame(s):
        return s.recv(struct.unpack(">i", s.recv(4, socket.MSG_WAITALL))[0], socket.MSG_WAITALL)

    def serve(self, client):
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            with client, socket.create_connection((self.host, 9095)) as server:
                while True:
                    request = self.frame(client)
                    body = self.respond(request, server)
                    client.sendall(struct.pack(">i", len(body) + 4) + request[4:8] + body)
        except (OSError, struct.error):
            pass  # either side has closed its connection
