"""Kafka's MirrorMaker 2 copies topics and group offsets exactly once, in both directions between rookery and Apache Kafka.

The last records of `put` come late, one for each partition. After a burst, MirrorMaker may keep no pair of offsets near its end
(https://github.com/apache/kafka/pull/13178).
"""
import time
from pathlib import Path

import pytest
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from apps_lib import crashed, launch, logs_no_error, stop
from cluster import KAFKA, sh
from current import check
from kafka_tools import KafkaNode
from system_fixtures import ONE_NODE

PARTITIONS, AT = 3, {"rookery": "127.0.0.1:9092", "kafka": "127.0.0.1:9192"}
SIDES, OTHER = list(AT), {"rookery": "kafka", "kafka": "rookery"}
ADMIN = {}  # kept: one that goes away before its answer hangs
PROPERTIES = f"""clusters=rookery,kafka
rookery.bootstrap.servers={AT["rookery"]}
kafka.bootstrap.servers={AT["kafka"]}
rookery->kafka.enabled=true
kafka->rookery.enabled=true
topics=of-.*
groups=reader-.*
tasks.max=2
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset-syncs.topic.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
config.storage.replication.factor=1
rookery.exactly.once.source.support=enabled
kafka.exactly.once.source.support=enabled
dedicated.mode.enable.internal.rest=true
listeners=http://127.0.0.1:8083
sync.group.offsets.enabled=true
sync.group.offsets.interval.seconds=1
emit.checkpoints.interval.seconds=1
emit.heartbeats.interval.seconds=1
refresh.topics.interval.seconds=2
refresh.groups.interval.seconds=2
offset.lag.max=0
offset.flush.interval.ms=500
sync.topic.acls.enabled=false
"""


def reader(side, group="nobody", **more):
    return Consumer({"bootstrap.servers": AT[side], "group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest",
                     "isolation.level": "read_committed", "enable.partition.eof": True, "allow.auto.create.topics": False, **more})


def ends(side, topic):
    c = reader(side)
    got = [c.get_watermark_offsets(TopicPartition(topic, i), timeout=20)[1] for i in range(PARTITIONS)]
    c.close()
    return got


def records(side, topic):
    """[partition][(offset, key, value, headers, timestamp)]"""
    got, over, c = [[] for _ in range(PARTITIONS)], set(), reader(side)
    c.assign([TopicPartition(topic, i, 0) for i in range(PARTITIONS)])
    until = time.monotonic() + 60
    while len(over) < PARTITIONS and time.monotonic() < until:
        for m in c.consume(1000, 1):
            if m.error():
                if m.error().name() != "_PARTITION_EOF":
                    break
                over.add(m.partition())
            else:
                got[m.partition()].append((m.offset(), m.key(), m.value(), m.headers(), m.timestamp()))
    c.close()
    return got


def put(first, last):
    first_time = int(time.time() * 1000) - 3600000  # not so old that retention takes them
    for side in SIDES:
        topic, failed = "of-" + side, []
        for _ in range(60):
            try:
                for f in ADMIN[side].create_topics([NewTopic(topic, PARTITIONS, 1)]).values():
                    f.result()
                break
            except Exception as e:  # it exists, or the node is not up yet
                if "ALREADY_EXISTS" in str(e):
                    break
                time.sleep(1)
        c = Producer({"bootstrap.servers": AT[side], "enable.idempotence": True, "compression.type": "zstd"})
        for i in range(first, last):
            if i == last - PARTITIONS:
                c.flush(60)
                time.sleep(1)
            c.produce(topic, f"{side} {i} " + "x" * (i % 90), f"k{i % 100}", headers=[("n", str(i).encode())], timestamp=first_time + i,
                      partition=last - 1 - i if i >= last - PARTITIONS else -1, on_delivery=lambda e, _: e and failed.append(e))
            if i % 500 == 0:
                c.poll(0)
        c.flush(60)
        check(f"{side}: {last - first} records are acknowledged", not failed, str(failed[:1]) if failed else "")
        for group, share in (("reader-part", 0.5), ("reader-all", 1)):
            r = reader(side, group)
            r.commit(offsets=[TopicPartition(topic, i, int(end * share)) for i, end in enumerate(ends(side, topic))], asynchronous=False)
            r.close()


def equal(what, n):
    for side in SIDES:
        source, until = records(side, "of-" + side), time.monotonic() + 150
        want = [[r[1:] for r in part] for part in source]
        got = []
        while time.monotonic() < until:
            try:
                got = [[r[1:] for r in part] for part in records(OTHER[side], f"{side}.of-{side}")]
            except Exception as e:
                print("# not yet:", e)
            if sum(map(len, got)) >= n:
                break
            time.sleep(1)
        check(f"{side} to {OTHER[side]}, {what}: {n} records, the same", sum(map(len, want)) == n and got == want,
                     "" if got == want else f"{[len(p) for p in got]} of {[len(p) for p in want]}")


def committed(side, group, topic):
    told = ADMIN[side].list_consumer_group_offsets([ConsumerGroupTopicPartitions(group, [TopicPartition(topic, i) for i in range(PARTITIONS)])])
    return [p.offset for p in told[group].result().topic_partitions]


def groups(what):
    for side in SIDES:
        far, mirrored = OTHER[side], f"{side}.of-{side}"
        source, copy = records(side, "of-" + side), records(far, mirrored)
        place = [{r[0]: j for j, r in enumerate(part)} for part in source]
        for group in ("reader-part", "reader-all"):
            want = [place[i].get(offset, len(source[i])) for i, offset in enumerate(committed(side, group, "of-" + side))]
            until, good, got = time.monotonic() + 60, False, None
            while not good and time.monotonic() < until:
                offsets = committed(far, group, mirrored)
                got = [sum(1 for r in copy[i] if r[0] < offset) if offset >= 0 else -1 for i, offset in enumerate(offsets)]
                # A translated offset lies at its place or before it, as far as the last pair of offsets that MirrorMaker kept (-1:
                # it kept none that old), never after it; of all that was read it is the end.
                good = got == want if group == "reader-all" else all(g <= w for g, w in zip(got, want)) and max(got) > 0
                if not good:
                    time.sleep(1)
            check(f"{side} to {far}, {what}: {group} is where it was", good, f"record {got} of {want}")


def heartbeats():
    for side in SIDES:
        c = reader(side)
        told = c.get_watermark_offsets(TopicPartition(OTHER[side] + ".heartbeats", 0), timeout=20)
        c.close()
        check(f"{side} has the heartbeats of {OTHER[side]}", told[1] > 5, str(told))


@pytest.fixture
def port(namespace):
    return 9092


def test_both_directions(app_libs, start_node, scratch, n=6000):
    lines = "offsets.topic.num.partitions=4", "transaction.state.log.num.partitions=4", "group.initial.rebalance.delay.ms=0"
    node, peer = start_node(*lines), KafkaNode(f"{scratch}/kafka", 9192, "\n".join([*ONE_NODE, *lines]))
    sh(KAFKA, "kafka-storage", "format", "--standalone", "-t", "AAAAAAAAAAAAAAAAAAAAAg", "-c", peer.properties)  # another cluster ID
    assert peer.start(), peer.words()
    # After it bootstraps again, librdkafka keeps using its closed connection to a coordinator.
    ADMIN.update({side: AdminClient({"bootstrap.servers": at, "metadata.recovery.strategy": "none"}) for side, at in AT.items()})
    put(0, n)
    Path("mirror.properties").write_text(PROPERTIES)
    mirror = launch("mirror.log", KAFKA, "connect-mirror-maker", "mirror.properties")
    equal("existing records", n)
    put(n, n + 3)
    n += 3
    equal("a few more", n)
    groups("existing records")
    put(n, n + n // 4)
    with crashed(node):
        time.sleep(1)
    put(n + n // 4, n + n // 2)
    equal("after kill -9 of the rookery node", n + n // 2)
    groups("after kill -9 of the rookery node")
    heartbeats()
    stop(mirror)
    logs_no_error(node)
