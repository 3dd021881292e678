"""One broker of four is destroyed under load, and a new one joins later. Nobody runs a command (doc/repair.md)."""
import json
import os
import threading
import time

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

import ways
from cluster import BROKER, CONTROLLER, ROOKERY, Cluster, sh
from hardware import delay_between
from production import Host, Production, client_config
from test_rehearsal import needs_devices
from waiting import until

TOPIC, PARTITIONS, RECORD_BYTES = "orders", 48, 10000
PRELOADED, PER_SECOND, DELAY_MS = 24000, 50, 10000
WEIGHTED = [p for p in range(PARTITIONS) for _ in range(1 + p % 4)]  # partitions differ in size


class FiveHosts(Production):
    """Set up with `security init`, which turns balancing on. The fifth host is not started."""
    member = Host

    def __init__(self):
        Cluster.__init__(self, os.path.abspath("hosts"), ["rookery"] * 5, named=True, roles={4: "broker", 5: "broker"})
        delay_between(self, 450)
        sh(ROOKERY, "security", "init", "kafka", "--hosts", ",".join(m.host for m in self.members))
        for node in self.members:
            node.install("ext4", 8, [f"rookery.repair.delay.ms={DELAY_MS}", "log.segment.delete.delay.ms=2000"])
        ca = os.path.abspath("kafka/ca.pem")
        ways.tell(os.path.abspath("ways"), {BROKER: {"ca": ca, "login": ["SCRAM-SHA-512", "admin", client_config("admin")["sasl.password"]]},
                                            CONTROLLER: {"ca": ca, "key": self[1].home + "/node.pem"}})
        self.spare = self.members.pop()
        assert self.start(), self[1].words()


class Load(threading.Thread):
    """An idempotent producer. Each record starts with its number in its partition."""

    def __init__(self):
        super().__init__(daemon=True)
        self.producer = Producer({**client_config("admin"), "enable.idempotence": True, "linger.ms": 10})
        self.sent, self.count, self.failures, self.ending = [0] * PARTITIONS, 0, [], threading.Event()
        self.padding = os.urandom(RECORD_BYTES)

    def send(self):
        partition = WEIGHTED[self.count % len(WEIGHTED)]
        self.producer.produce(TOPIC, self.sent[partition].to_bytes(4, "big") + self.padding, partition=partition,
                              on_delivery=lambda error, _: error and self.failures.append(str(error)))
        self.sent[partition] += 1
        self.count += 1
        self.producer.poll(0)

    def run(self):
        while not self.ending.wait(1 / PER_SECOND):
            self.send()


def read_all(expected):
    consumer = Consumer({**client_config("admin"), "group.id": "audit", "enable.auto.commit": False, "enable.partition.eof": True})
    consumer.assign([TopicPartition(TOPIC, p, OFFSET_BEGINNING) for p in range(len(expected))])
    numbers, ended, deadline = [[] for _ in expected], set(), time.monotonic() + 300
    while len(ended) < len(expected) and time.monotonic() < deadline:
        for message in consumer.consume(500, 0.5):
            if not message.error():
                numbers[message.partition()].append(int.from_bytes(message.value()[:4], "big"))
            elif message.error().name() == "_PARTITION_EOF":
                ended.add(message.partition())
    consumer.close()
    return numbers


def stored_bytes(node):
    return sum(p["partition_size"] for d in node.ask("describe_log_dirs", 4, topics=None)["results"]
               for t in d["topics"] for p in t["partitions"])


@needs_devices
@pytest.mark.long
@pytest.mark.time_limit(1500)
def test_destroyed_broker(namespace, check):
    cluster, load, fewest = FiveHosts(), Load(), []
    assert cluster.create(TOPIC, PARTITIONS) == 0 and cluster.in_sync([TOPIC])
    for _ in range(PRELOADED // 1000):
        for _ in range(1000):
            load.send()
        assert load.producer.flush(120) == 0
    load.start()

    def has_three_copies():
        rows = cluster.state(TOPIC).get(TOPIC)
        if rows:
            fewest.append(min(len(isr) for *_, isr in rows))
        return rows and all(len(replicas) == len(isr) == 3 and victim.id not in replicas for _, _, replicas, isr in rows)

    def is_even():
        sizes = [stored_bytes(node) for node in cluster.up()]
        return has_three_copies() and max(sizes) <= 1.1 * min(sizes) and sizes

    victim, began = cluster.active(), time.monotonic()
    victim.pause()
    victim.cut()
    victim.kill()
    victim.volume.close()
    cluster.members = [m for m in cluster.members if m is not victim]
    check.equal("every partition has three copies again", bool(until(has_three_copies, 400, 0.2)), True)
    check.equal("the repair leaves at least two in sync", min(fewest) >= 2, True)
    print(f"# repaired after {time.monotonic() - began:.0f} s")

    cluster.members.append(cluster.spare)
    assert cluster.spare.start(120) and cluster.whole()
    fewest.clear()
    began = time.monotonic()
    check.equal("the brokers' bytes are within 10% of each other", bool(until(is_even, 400, 0.5)), True)
    print(f"# balanced after {time.monotonic() - began:.0f} s")

    def is_idle():
        moves = json.loads(cluster.must("cluster", "moves", "--json"))
        return not (moves["moving"] or moves["queued"] or moves["waits"])
    rested = None

    def has_rested():
        """For longer than an imbalance must last, and two surveys."""
        nonlocal rested
        layout = [row[2] for row in cluster.state(TOPIC)[TOPIC]]
        if not (has_three_copies() and is_idle()) or rested is None or rested[0] != layout:
            rested = layout, time.monotonic()
        return time.monotonic() - rested[1] > 25 + DELAY_MS / 1000
    check.equal("then nothing moves, although the partitions grow", until(has_rested, 300, 2), True)
    print("# bytes:", sizes := is_even())
    check.equal("they are still even, and three copies were always in sync", (bool(sizes), min(fewest)), (True, 3))

    load.ending.set()
    load.join()
    check.equal("every record was acknowledged", (load.producer.flush(120), load.failures), (0, []))
    check.equal("no record is lost or repeated", [p for p, got in enumerate(read_all(load.sent)) if got != list(range(load.sent[p]))], [])
    check.equal("no node has logged an error", [line for node in cluster.members for line in node.errors()], [])
