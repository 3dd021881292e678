"""kill -9 in the middle of a stream of acks=all: what was acknowledged is there, in order, once."""
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

import deletions
from waiting import until

PARTITIONS = 3


def produce(bootstrap, round_, stop):
    """An idempotent stream of acks=all until stop is set: the acknowledged records, the errors, and how many were sent."""
    acked, failed = [], []
    p = Producer({"bootstrap.servers": bootstrap, "acks": "all", "enable.idempotence": True, "linger.ms": 1,
                  "batch.num.messages": 50, "message.timeout.ms": 120000, "reconnect.backoff.max.ms": 200})

    def done(err, m):
        (failed if err else acked).append(err or (m.partition(), m.offset(), m.value().decode()))
    n = 0
    while not stop.is_set():
        for _ in range(20):
            try:
                p.produce("c", f"{round_}-{n}", partition=n % PARTITIONS, on_delivery=done)
                n += 1
            except BufferError:
                break
        p.poll(0.002)
    p.flush(120)
    return acked, failed, n


def read_back(bootstrap):
    got = {}
    for partition in range(PARTITIONS):
        c = Consumer({"bootstrap.servers": bootstrap, "group.id": "none", "enable.auto.commit": False})
        at = TopicPartition("c", partition, OFFSET_BEGINNING)
        low, high = c.get_watermark_offsets(at, timeout=20)
        c.assign([at])
        n, end = low, time.time() + 120
        while n < high and time.time() < end:
            for m in c.consume(10000, 1.0):
                assert m.error() is None, m.error()
                got[partition, m.offset()] = m.value().decode()
                n = m.offset() + 1
        assert n == high, f"partition {partition}: read to {n} of {high}"
        c.close()
    return got


def check_records(check, acked, got):
    bad = [(partition, offset, value) for partition, offset, value in acked if got.get((partition, offset)) != value]
    for partition, offset, value in bad[:4]:
        print(f"# acknowledged {value} at {partition}/{offset}, found {got.get((partition, offset))}")
    values = list(got.values())
    twice = len(values) - len(set(values))
    order = 0
    last = {}
    for (partition, _), value in sorted(got.items()):
        round_, n = map(int, value.split("-"))
        order += last.get((partition, round_), -1) >= n
        last[partition, round_] = n
    check(f"every acknowledged record is there, in order, once ({len(acked)} acknowledged, {len(got)} found, "
          f"{len(bad)} lost or moved, {twice} twice, {order} out of order)", len(bad) == twice == order == 0)


def test_stream(start_node, connect, check, rounds=2):
    def grows(count):
        """Waits until the topic has that many records more."""
        with connect(node) as c:
            def records():
                return sum(c.end("c", p) for p in range(PARTITIONS))
            assert c.wait_leader("c", PARTITIONS, 120)
            wanted = records() + count
            return until(lambda: records() >= wanted)

    node = start_node()
    bootstrap, everything = f"127.0.0.1:{node.port}", []
    assert connect(node).create("c", PARTITIONS) == 0
    for round_ in range(1, rounds + 1):
        stop = threading.Event()
        producer = ThreadPoolExecutor().submit(produce, bootstrap, round_, stop)
        assert grows(round_ * 2000), f"round {round_}: no records arrive"
        node.kill()
        assert node.start(), f"round {round_}: the server does not start again"
        assert grows(1000), f"round {round_}: no records arrive after the restart"
        stop.set()
        acked, failed, sent = producer.result()
        check(f"round {round_}: the producer went on ({len(acked)} acknowledged of {sent}, {len(failed)} failed)",
              not failed and len(acked) == sent)
        everything += acked
    check_records(check, everything, read_back(bootstrap))
    check.equal("SIGTERM ends it with 0", node.stop(), 0)


def test_deletions(start_node, check):
    node = start_node()
    deletions.rounds(node, check, {"kill -9": node.kill, "SIGTERM": node.stop})
