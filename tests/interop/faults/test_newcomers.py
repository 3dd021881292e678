"""Idempotent producers send their first two batches to a paused leader, which learns of its partition while it reads them.

If it took a second batch for the first, the first would be lost, and reported as delivered (src/core/partition/missed.c).
"""
import itertools
import time

from confluent_kafka import Producer

from stream import QUICK

PRODUCERS = 24
PAD = b" " * 900000  # reading a second batch is to take longer than hearing of a topic


def producer(cluster, wrong):
    return Producer({"bootstrap.servers": cluster.bootstrap(), "enable.idempotence": True, "batch.num.messages": 1, "linger.ms": 0,
                     "on_delivery": lambda err, _: err and wrong.append(str(err)), **QUICK, "socket.timeout.ms": 30000})


def write(producers, topic, partitions=1, pad=b""):
    for (me, p), partition in itertools.product(enumerate(producers), range(partitions)):
        p.produce(topic, b"%d first" % me, partition=partition)
        p.produce(topic, b"%d second" % me + pad, partition=partition)


def misplaced(leader, topic):
    with leader.conn(20) as c:
        got = [value.decode().split() for _, value in c.read_all(topic, crcs=False)]
    for me in range(PRODUCERS):
        if (mine := [which for who, which in got if int(who) == me]) != ["first", "second"]:
            yield f"producer {me} in {topic}: {mine}"


def test_first_batches(start_cluster, check, rounds=6):
    cluster, wrong = start_cluster(), []
    assert check("three nodes have a topic", cluster.create("known", 3) == 0 and cluster.in_sync(["known"]))
    producers, bad = [producer(cluster, wrong) for _ in range(PRODUCERS)], []
    write(producers, "known", 3)
    for i in range(rounds):
        wrong.extend("not answered" for p in producers if p.flush(120))
        active = cluster.active()
        late = next(m for m in cluster.members if m is not active)
        late.pause()
        with active.conn(10) as c:
            made = c.create(f"new-{i}", -1, [], -1, [[late.id]])
        write(producers, f"new-{i}", pad=PAD)
        time.sleep(1.2)  # they ask for metadata once a second
        late.resume()
        wrong.extend("not answered" for p in producers if p.flush(120))
        bad += misplaced(late, f"new-{i}") if made == 0 else [f"new-{i} is not made: {made}"]
    check("every producer is told that all is delivered", not wrong, wrong[0] if wrong else "")
    check("all of it is there, once, in order", not bad, f"{len(bad)} times not: {bad[:3]}" if bad else f"{rounds * PRODUCERS} first batches")
