"""A tenant's compression and decompression take bounded memory, stay off the event loop, and are charged to it.

The cases compare CPU time, memory and order, not elapsed time.
"""
import os
import select
import time

import pytest

import raw
from cluster import ROOKERY
from greedy import MIB, TenantNode, gzip_batch, hard_to_compress, produce, produced, search, searched, zstd_bomb, zstd_level
from waiting import until


@pytest.fixture
def node(namespace, scratch, port):
    return TenantNode(ROOKERY, scratch, port, limits="", extra="log.cleaner.backoff.ms=100")


@pytest.fixture
def c(node):
    return node.login("greedy")


def takes_less(check, node, what, mib, work):
    node.peak_mib()
    before = node.peak_mib()
    good = work()
    growth = node.peak_mib() - before
    check(f"{what} takes less than {mib} MiB", good and growth < mib, f"{growth:.0f} MiB")


def test_memory(node, c, check):
    def appended(topic, batch):
        return produced(c.call(*produce(topic, batch)))[0] == {0}

    def compacted():
        node.admin(f"configs --alter --topic {topic} --add-config cleanup.policy=compact")
        segment = f"{node.data}/{topic}-0/{0:020}.log"
        return until(lambda: os.path.exists(segment) and os.path.getsize(segment) < len(bomb), 60)

    topic, batch = node.topic("greedy.level", zstd_level(22)), gzip_batch(bytes(60 * MIB))
    takes_less(check, node, "recompression of 60 MiB at zstd level 22", 100, lambda: appended(topic, batch))
    topic, bomb = node.topic("greedy.keys", "cleanup.policy=compact"), zstd_bomb(60 * MIB)
    takes_less(check, node, "validation of 60 MiB with the largest zstd window", 80, lambda: appended(topic, bomb))
    takes_less(check, node, "a search by time in that batch", 80, lambda: searched(c.call(*search(topic)))[0] == {0})
    topic, now = node.topic("greedy.old", "segment.ms=600000"), int(time.time() * 1000)
    bomb = zstd_bomb(120 * MIB, now=now - 2000000)
    assert all(appended(topic, x) for x in (bomb, zstd_bomb(1, now=now - 1000000), zstd_bomb(1, now=now)))
    takes_less(check, node, "compaction of a batch of 120 MiB", 140, compacted)


def test_event_loop(node, c, check):
    topic = node.topic("greedy.small", zstd_level(19), 64)
    request = produce(topic, raw.batch([hard_to_compress(16000)]), 64)
    c.call(*produce(topic, raw.batch([b"creates the files"]), 64))
    before = node.cpu_seconds()
    codes, _ = produced(c.call(*request))
    loop, total = (b - a for a, b in zip(before, node.cpu_seconds()))
    check("64 batches of 16 KB are recompressed off the event loop", codes == {0} and loop < total / 2,
          f"{loop * 1000:.0f} of {total * 1000:.0f} ms")


def test_order(node, c, check):
    topic, (producer, epoch) = node.topic("greedy.order", "compression.type=uncompressed"), c.producer_id()
    values = [bytes([i]) * (300000 if i % 3 == 0 else 10) for i in range(30)]
    for i in [*range(30), 27]:
        c.send_produce(topic, gzip_batch(values[i], pid=producer, epoch=epoch, seq=i))
    results = [c.produce_answer()[1:3] for _ in range(31)]
    check("pipelined batches for the loop and for workers are appended once and in order",
          results == [(0, i) for i in [*range(30), 27]] and c.read_all(topic, crcs=False) == list(enumerate(values)))


def answered(connections, seconds=0):
    return select.select([c.s for c in connections], [], [], seconds)[0]


def test_quota(node, c, check):
    topic = node.topic("greedy.bombs")
    c.call(*produce(topic, zstd_bomb(60 * MIB)))
    slow = produce(node.topic("greedy.slow", zstd_level(19)), gzip_batch(hard_to_compress(MIB)))
    cheap = produce(node.topic("greedy.cheap", "cleanup.policy=compact"), zstd_bomb(MIB))
    node.admin("configs --alter --user greedy --add-config request_percentage=0.02")
    codes, throttle_ms = searched(c.call(*search(topic)))
    node.admin("configs --alter --user greedy --delete-config request_percentage")
    check("a search by time counts for a user's request_percentage", codes == {0} and throttle_ms > 0, f"{throttle_ms} ms")
    node.admin("tenants --alter --tenant greedy --request-percentage 1")
    codes, throttle_ms = produced(c.call(*slow))
    check("recompression counts for a tenant's request_percentage", codes == {0} and throttle_ms > 0, f"{throttle_ms} ms")
    with node.login("greedy") as other:
        other.send(*cheap)
        paused = not answered([other], 0.5)
        node.admin("tenants --alter --tenant greedy --request-percentage none")
        check("above the quota, a new connection's work waits until the quota is raised",
              paused and produced(other.answer()[1])[0] == {0})


def test_turns(node, check):
    request = produce(node.topic("greedy.busy", zstd_level(22)), gzip_batch(hard_to_compress(3 * MIB)))
    small = produce(node.topic("quiet.keys", "cleanup.policy=compact compression.type=gzip"), zstd_bomb(100000))
    backlog, before = [node.login("greedy") for _ in range(6)], node.cpu_seconds()[1]
    for c in backlog:
        c.send(*request)
    assert until(lambda: node.cpu_seconds()[1] > before + 0.2, 60)
    codes, _ = produced(node.login("quiet").call(*small))
    check("another tenant's recompression passes a backlog", codes == {0} and not answered(backlog))
    check("the node stops cleanly in the middle of the backlog", node.stop() == 0)
