"""tiers.py: requests and settings for tests of tiered storage. They work with Kafka and with rookery."""
import struct
from collections import namedtuple

from raw import FETCH, LIST_OFFSETS, string

METADATA = "__remote_log_metadata"
LATEST, EARLIEST, LARGEST, LOCAL, TIERED, PENDING = range(-1, -7, -1)
TOPIC, BROKER = 2, 4
AIVEN = "io.aiven.kafka.tieredstorage"
Listed = namedtuple("Listed", "error timestamp offset epoch")
Fetched = namedtuple("Fetched", "error high stable start aborted records")


def plugin_settings(jars):
    """Kafka's side of Aiven's plug-in, without a back end. Tasks run often, and the metadata has one partition."""
    return ["remote.log.storage.system.enable=true", f"remote.log.storage.manager.class.name={AIVEN}.RemoteStorageManager",
            f"remote.log.storage.manager.class.path={jars}/*", "remote.log.metadata.manager.listener.name=PLAINTEXT",
            "remote.log.manager.task.interval.ms=300", "log.retention.check.interval.ms=300", "log.initial.task.delay.ms=0",
            *(f"rlmm.config.remote.log.metadata.topic.{key}=1" for key in ("num.partitions", "replication.factor", "min.isr"))]


def array(items):
    return struct.pack(">i", len(items)) + b"".join(items)


def compact(text):
    return bytes([len(text) + 1]) + text.encode()


def list_offset(c, topic, timestamp, partition=0, version=11, committed=False, epoch=-1):
    """For versions from 6."""
    body = struct.pack(">xibb", -1, committed, 2) + compact(topic) + struct.pack(">biiqxx", 2, partition, epoch, timestamp)
    got = c.call(LIST_OFFSETS, version, body + struct.pack(">i", 5000) * (version >= 10) + b"\0")
    got.bytes(12 + len(topic))
    return Listed(*got.take("hqqi"))


def fetch(c, offsets, committed=False, partition_bytes=1 << 20, max_bytes=1 << 20, min_bytes=1, wait_ms=0, replica=-1, epoch=-1):
    """offsets: {topic: offset in its partition 0}. Returns a Fetched for each, in that order."""
    body = struct.pack(">iiiibii", replica, wait_ms, min_bytes, max_bytes, committed, 0, -1)
    body += array([string(t) + array([struct.pack(">iiqqi", 0, epoch, at, -1, partition_bytes)]) for t, at in offsets.items()])
    got, found = c.call(FETCH, 11, body + array([]) + string("")), {}
    for _ in range(got.take("ihii")[3]):
        topic, (*head, count) = got.string(), got.take("8xhqqqi")
        aborted = None if count < 0 else [got.take("8xq") for _ in range(count)]
        found[topic] = Fetched(*head, aborted, got.bytes(max(got.take("4xi"), 0)))
    return [found[topic] for topic in offsets]


def alter(c, name, changes, kind=TOPIC, validate_only=False):
    """changes: "key=value key", where a bare key is deleted. Returns the error code and the message."""
    entries = [string(key) + (b"\0" + string(value) if equals else b"\1\xff\xff")
               for key, equals, value in (change.partition("=") for change in changes.split())]
    got = c.call(44, 0, array([bytes([kind]) + string(name) + array(entries)]) + bytes([validate_only]))
    return got.take("8xh"), got.string()


def describe(c, name, kind=TOPIC):
    """{key: (value, read-only, source, sensitive, synonyms, type)}"""
    got, configs = c.call(32, 3, array([bytes([kind]) + string(name) + struct.pack(">i", -1)]) + b"\1\0"), {}
    assert got.take("8xh") == 0
    got.string(), got.take("b"), got.string()
    for _ in range(got.take("i")):
        key, value, flags = got.string(), got.string(), got.take("bbb")
        synonyms = [(got.string(), got.string(), got.take("b")) for _ in range(got.take("i"))]
        configs[key] = value, *flags, synonyms, got.take("b")
        got.string()
    return configs
