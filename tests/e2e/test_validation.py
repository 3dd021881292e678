"""Produce validates the records of every batch as Kafka does, on the event loop and on network and compute threads."""
import gzip
import shutil
import struct

import pytest

import raw
from cluster import sh
from greedy import MIB, gzip_batch, hard_to_compress, zstd_bomb
from node import cpu_seconds, threads as threads_of

NONE, GZIP, SNAPPY, LZ4, ZSTD = range(5)
UNKNOWN_SERVER_ERROR, INVALID_TIMESTAMP, INVALID_RECORD = -1, 32, 87


def records(*offset_deltas):
    return b"".join(raw.record(delta, b"value" * 3) for delta in offset_deltas)


def snappy(data, missing=0):
    return bytes([len(data) + missing]) + b"".join(bytes([0, byte]) for byte in data)


def lz4(data, stored=True):
    return b"\x04\x22\x4d\x18\x60\x40\x82" + struct.pack("<I", len(data) | stored << 31) + data + bytes(4)


def zstd(data, stored=True):
    return b"\x28\xb5\x2f\xfd\0\0" + struct.pack("<I", len(data) << 3 | (1 if stored else 5))[:3] + data


ENCODERS = {NONE: bytes, GZIP: gzip.compress, SNAPPY: snappy, LZ4: lz4, ZSTD: zstd}
VALID = records(0, 1, 2)
# Only decompression reveals these faults.
DAMAGED = {GZIP: gzip.compress(VALID)[:-12], SNAPPY: snappy(VALID, missing=4) + b"\x0e\xff\x7f",
           LZ4: lz4(b"\xff" * 20, stored=False), ZSTD: zstd(b"\xff" * 20, stored=False)}


def batch(codec, payload, **header):
    return raw.batch([], codec=codec, payload=payload, count=3, **header)


def create(c, topic, *configs):
    assert c.create(topic, 1, [x.split("=") for x in configs]) == 0 and c.wait_leader(topic)
    return topic


@pytest.fixture(params=[0, 1], ids=["no-network-thread", "network-thread"])
def threads(request, monkeypatch):
    monkeypatch.setenv("ROOKERY_THREADS", str(request.param))
    return request.param


def check_errors(c, check):
    topic, compacted = create(c, "t"), create(c, "keys", "cleanup.policy=compact")
    converted = create(c, "plain", "compression.type=uncompressed")
    for codec, encode in ENCODERS.items():
        cases = {"valid": (topic, batch(codec, encode(VALID)), 0),
                 "too few records": (topic, batch(codec, encode(records(0, 1))), INVALID_RECORD),
                 "too many records": (topic, batch(codec, encode(records(0, 1, 2, 3))), INVALID_RECORD),
                 "a truncated record": (topic, batch(codec, encode(VALID[:-5])), INVALID_RECORD),
                 "a trailing byte": (topic, batch(codec, encode(VALID + b"\0")), INVALID_RECORD),
                 "wrong offset deltas": (topic, batch(codec, encode(records(0, 5, 5))), UNKNOWN_SERVER_ERROR if codec else 0),
                 "no keys": (compacted, batch(codec, encode(VALID)), INVALID_RECORD),
                 "a future timestamp": (topic, batch(codec, encode(VALID), now=1 << 50), INVALID_TIMESTAMP)}
        if codec:
            cases["damaged data"] = topic, batch(codec, DAMAGED[codec]), UNKNOWN_SERVER_ERROR
            cases["wrong offset deltas, converted"] = converted, batch(codec, encode(records(7, 7, 900))), 0
        wrong = {what: got for what, (to, data, code) in cases.items() if (got := c.produce(to, data)[0]) != code}
        check(f"batches of codec {codec} get Kafka's errors", not wrong, str(wrong or ""))
    check("rejected batches are not stored", c.end(topic) == 18)
    check("conversion corrects offset deltas", c.read_all(converted) == [(i, b"value" * 3) for i in range(12)])
    check("a valid batch of 200 MiB after decompression is accepted", c.produce(topic, zstd_bomb(200 * MIB))[0] == 0)


def test_errors(threads, start_node, connect, check):
    check_errors(connect(start_node()), check)


@pytest.mark.long
def test_errors_of_kafka(start_kafka, connect, check):
    check_errors(connect(start_kafka()), check)


def test_switched_off(threads, start_node, connect, check):
    c = connect(start_node("rookery.validate.compressed.batches=false"))
    for topic, code in (create(c, "t"), 0), (create(c, "keys", "cleanup.policy=compact"), UNKNOWN_SERVER_ERROR):
        check(f"damaged data for topic {topic} gets {raw.name(code)}", {c.produce(topic, batch(*x))[0] for x in DAMAGED.items()} == {code})


@pytest.mark.skipif(not shutil.which("kcat"), reason="kcat is not installed")
def test_consumer(start_node, connect, check):
    node = start_node()
    c, valid = connect(node), raw.batch([], codec=GZIP, payload=gzip.compress(records(*range(50))), count=50)
    create(c, "t")
    results = [c.produce("t", x) for x in (valid, batch(GZIP, gzip.compress(VALID)[:-8] + bytes(8)), valid)]
    count = int(sh("sh", "-c", f"timeout 60 kcat -C -e -q -b 127.0.0.1:{node.port} -t t | wc -l"))
    check("kcat reads the records before and after a damaged batch", count == 100, f"{count} of 100")
    check("the producer is told the cause", "gzip data cannot be decompressed" in str(results[1][2]))


def cpu_times(pid):
    """Of the event loop, of the network threads and of all threads."""
    times = threads_of(pid)
    return times[pid][1], sum(seconds for name, seconds in times.values() if name.startswith("network")), cpu_seconds(pid)


def test_event_loop(threads, start_node, connect, check):
    node = start_node()
    c, data = connect(node), gzip_batch(hard_to_compress(MIB))
    c.produce(create(c, "t"), data)
    before = cpu_times(node.server.pid)
    codes = {c.produce("t", data, acks=1)[0] for _ in range(30)}
    loop, network, total = (b - a for a, b in zip(before, cpu_times(node.server.pid)))
    check("large batches are decompressed off the event loop", codes == {0} and loop < total / 3, f"{loop / total:.0%} on the loop")
    if threads:
        check("the network thread decompresses them", network > loop, f"{network / total:.0%} on the network thread")


def test_order(threads, start_node, connect, check):
    c = connect(start_node())
    topic, (producer, epoch) = create(c, "t"), c.producer_id()
    for i, size in enumerate([3 * MIB, 10, 300000, 10] * 5):
        c.send_produce(topic, gzip_batch(bytes(size), pid=producer, epoch=epoch, seq=i))
        c.send_produce(topic, batch(ZSTD, DAMAGED[ZSTD]))
    check("pipelined batches keep their order, whichever thread validates them",
          [c.produce_answer()[1:3] for _ in range(40)] == [x for i in range(20) for x in ((0, i), (UNKNOWN_SERVER_ERROR, -1))])


def test_bomb(start_node, connect, check):
    c = connect(start_node(), timeout=60)
    code, _, message = c.produce(create(c, "t"), zstd_bomb(1500 * MIB))
    check("decompression ends at its limit", code == UNKNOWN_SERVER_ERROR and "1024 MiB" in message, message)
