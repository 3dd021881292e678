"""greedy.py: a node with two tenants, and valid requests that cost it much CPU time or memory."""
import random
import struct
import zlib

import raw
from cluster import sh
from node import Node, cpu_seconds, threads
from raw import Conn, string, varint

MIB = 1 << 20
GZIP, ZSTD = 1, 4
SASL_HANDSHAKE, SASL_AUTHENTICATE = 17, 36
# The example in doc/multi-tenancy.md.
LIMITS = """--max-storage 500G --producer-byte-rate 10M --consumer-byte-rate 20M --request-percentage 25 --mutation-rate 50
    --max-connections 1000 --max-groups 1000 --max-transactional-ids 10000 --max-share-sessions 100
    --max-partition-producers 1000"""


class TenantNode(Node):
    """The tenants greedy and quiet, each with one user of that name. It uses three ports."""

    def __init__(self, rookery, folder, port, limits=LIMITS, extra=""):
        listeners = f"PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://127.0.0.1:{port + 2}"
        super().__init__(rookery, folder, port, f"""listeners={listeners},CONTROLLER://127.0.0.1:{port + 1}
advertised.listeners={listeners}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
    user_greedy=secret user_quiet=secret;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
{extra}""")
        assert self.format()[0] == 0 and self.start(), self.words()
        for name in "greedy", "quiet":
            self.admin(f"tenants --create --tenant {name} --user {name} {limits}")

    def admin(self, line):
        return sh(self.rookery, *line.split(), "-b", f"127.0.0.1:{self.port}")

    def login(self, user):
        c = Conn(self.port + 2, timeout=120)
        c.call(SASL_HANDSHAKE, 1, string("PLAIN"))
        token = f"\0{user}\0secret".encode()
        assert c.call(SASL_AUTHENTICATE, 0, struct.pack(">i", len(token)) + token).take("h") == 0
        return c

    def topic(self, name, configs="", partitions=1):
        """Creates it within its tenant's policy. configs: KEY=VALUE, separated by blanks."""
        with Conn(self.port, timeout=60) as c:
            code = c.create(name, partitions, [x.split("=") for x in configs.split()])
            assert code == 0 and c.wait_leader(name, partitions), f"{name}: {raw.name(code)}"
        return name

    def cpu_seconds(self):
        """(of the event loop's thread, of all threads)"""
        return threads(self.server.pid)[self.server.pid][1], cpu_seconds(self.server.pid)

    def peak_mib(self):
        """The most resident memory since the last call."""
        with open(f"/proc/{self.server.pid}/status") as f:
            kib = next(int(line.split()[1]) for line in f if line.startswith("VmHWM:"))
        with open(f"/proc/{self.server.pid}/clear_refs", "w") as f:
            f.write("5")
        return kib / 1024


def zstd_level(level):
    return f"compression.type=zstd compression.zstd.level={level} max.message.bytes={100 * MIB}"


def hard_to_compress(size):
    """Random letters from a small alphabet, in which high levels find many short matches."""
    return random.Random(size).randbytes(size).translate(b"acgt" * 64)


def gzip_batch(value, **header):
    z = zlib.compressobj(1, wbits=31)
    return raw.batch([value], codec=GZIP, payload=z.compress(raw.record(0, value, b"k")) + z.flush(), **header)


def zstd_bomb(size, key=b"k", now=None):
    """One record of zeros, in a frame that declares the largest window that Kafka reads, and no size."""
    def block(kind, length, data, last=0):
        return (length << 3 | kind << 1 | last).to_bytes(3, "little") + data
    fields = b"\0\0\0" + varint(len(key)) + key + varint(size)
    head = varint(len(fields) + size + 1) + fields
    frame = b"\x28\xb5\x2f\xfd\0" + bytes([(27 - 10) << 3]) + block(0, len(head), head)
    frame += b"".join(block(1, min(size - at, 128 << 10), b"\0") for at in range(0, size, 128 << 10))
    return raw.batch([b""], codec=ZSTD, payload=frame + block(0, 1, b"\0", last=1), now=now)


def produce(topic, batch, partitions=1, acks=-1):
    """The arguments of Conn.call, for the same batch in each partition."""
    body = struct.pack(">hhii", -1, acks, 30000, 1) + string(topic) + struct.pack(">i", partitions)
    return raw.PRODUCE, 8, body + b"".join(struct.pack(">ii", i, len(batch)) + batch for i in range(partitions))


def produced(response):
    """(the set of error codes, the throttle time in ms)"""
    response.take("i"), response.string()
    codes = set()
    for _ in range(response.take("i")):
        _, code, _, _, _, errors = response.take("ihqqqi")
        for _ in range(errors):
            response.take("i"), response.string()
        response.string()
        codes.add(code)
    return codes, response.take("i")


def search(topic, partitions=1):
    """The arguments of Conn.call, for a search by timestamp in each partition."""
    body = struct.pack(">ibi", -1, 0, 1) + string(topic) + struct.pack(">i", partitions)
    return raw.LIST_OFFSETS, 5, body + b"".join(struct.pack(">iiq", i, -1, 1) for i in range(partitions))


def searched(response):
    """(the set of error codes, the throttle time in ms)"""
    throttle_ms, _ = response.take("ii")
    response.string()
    return {response.take("ihqqi")[1] for _ in range(response.take("i"))}, throttle_ms
