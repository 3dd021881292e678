"""Java, librdkafka, franz-go, aiokafka and kafkajs consumers share one group, while members join, leave and are killed.

A member prints "got PARTITION OFFSET VALUE" for each record, and then commits. Every record is delivered with its value,
every library gets some, and no committed offset decreases.
"""
import collections
import os
import random
import subprocess
import threading
import time

import pytest

import schema
from client_process import java_command
from cluster import INTEROP
from current import check
from raw import Closed
from waiting import until

PARTITIONS = 7
CAN = {"eager": ["java", "confluent", "franz", "aiokafka", "kafkajs"], "cooperative": ["java", "confluent", "franz"], "consumer": ["java", "confluent"]}
SHORT = ["group.consumer.min.session.timeout.ms=6000", "group.consumer.session.timeout.ms=6000", "group.consumer.min.heartbeat.interval.ms=500",
         "group.consumer.heartbeat.interval.ms=500", "offsets.topic.replication.factor=1", "default.replication.factor=1", "min.insync.replicas=1",
         "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "share.coordinator.state.topic.replication.factor=1",
         "share.coordinator.state.topic.min.isr=1"]

RATE = 300
cluster, commands = None, {}  # set by the case
started, chance = time.monotonic(), random.Random()


def say(what):
    print(f"# {time.monotonic() - started:6.1f} s: {what}", flush=True)


class Group:
    """The members of one group and what they were handed."""

    def __init__(self, protocol):
        self.protocol, self.topic, self.name = protocol, "all-" + protocol, "one-" + protocol
        self.kinds = CAN[protocol]
        self.live, self.files, self.bad = [], [], []

    def add(self, kind):
        path = os.path.join(cluster.folder, f"{self.name}.{len(self.files)}.{kind}")
        with open(path, "w") as out, open(path + ".err", "w") as err:
            q = subprocess.Popen([*commands[kind], cluster.bootstrap(), self.name, self.topic, self.protocol], stdout=out, stderr=err, stdin=subprocess.DEVNULL, cwd=INTEROP)
        self.live.append((kind, q))
        self.files.append((kind, path))

    def end(self, member, hard=False):
        kind, q = member
        self.live.remove(member)
        if q.poll() is not None:
            self.bad.append(f"{kind} ended by itself, status {q.returncode}")
            return
        q.kill() if hard else q.terminate()
        try:
            q.wait(30)
        except subprocess.TimeoutExpired:
            self.bad.append(f"{kind} did not leave within 30 s")
            q.kill()

    def stir(self):
        """One member comes, goes or is killed; every kind is there most of the time."""
        absent = [k for k in self.kinds if k not in [kind for kind, _ in self.live]]
        do = chance.choice(["add", "end", "kill"])
        if absent or len(self.live) < len(self.kinds) or (do == "add" and len(self.live) < PARTITIONS):
            kind = chance.choice(absent or self.kinds)
            self.add(kind)
            return f"a {kind} member joins"
        who = chance.choice(self.live)
        self.end(who, hard=do == "kill")
        return f"a {who[0]} member {'is killed' if do == 'kill' else 'leaves'}"

    def handed(self):
        """{(partition, offset): value}, records by kind, deliveries in all, values that differ between deliveries"""
        got, by, n, odd = {}, collections.Counter(), 0, 0
        for kind, path in self.files:
            for line in open(path):
                word = line.split()
                if line.endswith("\n") and len(word) == 4 and word[0] == "got":
                    at = int(word[1]), int(word[2])
                    odd += got.setdefault(at, word[3]) != word[3]
                    by[kind] += 1
                    n += 1
        return got, by, n, odd


class Watch(threading.Thread):
    """What the group has committed, asked again and again: it never goes back."""

    def __init__(self, group):
        super().__init__(daemon=True)
        self.group, self.stop, self.top, self.back, self.asked = group, threading.Event(), {}, [], 0

    def ask(self, conn):
        r = schema.ask(conn, "offset_fetch", 5, group_id=self.group.name, topics=[dict(name=self.group.topic, partition_indexes=range(PARTITIONS))])
        found = {p["partition_index"]: p["committed_offset"] for t in r["topics"] for p in t["partitions"]
                 if p["error_code"] == 0 and p["committed_offset"] >= 0}
        return found if r["error_code"] == 0 else None

    def run(self):
        conn = None
        while not self.stop.wait(0.05):
            try:
                conn = conn or cluster[1].conn(5)
                told = self.ask(conn)
            except (OSError, Closed, AssertionError):
                conn = None
                continue
            if told is None:
                continue
            self.asked += 1
            for i in range(PARTITIONS):
                before, now = self.top.get(i, -1), told.get(i, -1)
                if now < before:
                    self.back.append((i, before, now, round(time.monotonic() - started, 1)))
                self.top[i] = max(before, now)


class Producer(threading.Thread):
    """Values of their own to every partition, and where they came to lie."""

    def __init__(self, topic):
        super().__init__(daemon=True)
        self.topic, self.stop, self.put, self.lost = topic, threading.Event(), {}, 0

    def acked(self, error, m):
        if error:
            self.lost += 1
        else:
            self.put[m.partition(), self.deliveries.offset_of(m)] = m.value().decode()

    def run(self):
        from confluent_kafka import Producer as Client
        from deliveries import Deliveries
        self.deliveries = Deliveries({"bootstrap.servers": cluster.bootstrap()})
        client, n, began = Client({"bootstrap.servers": cluster.bootstrap(), "enable.idempotence": True, "linger.ms": 5}), 0, time.monotonic()
        while not self.stop.is_set():
            while n < (time.monotonic() - began) * RATE:
                client.produce(self.topic, f"{self.topic}-{n}", partition=n % PARTITIONS, on_delivery=self.acked)
                n += 1
            client.poll(0.02)
        client.flush(60)


def state(name):
    """DescribeGroups 0 for a classic group: its state; for the other kind it says Dead."""
    with cluster[1].conn(5) as conn:
        return schema.ask(conn, "describe_groups", 0, groups=[name])["groups"][0]["group_state"]


@pytest.mark.parametrize("protocol", CAN)
def test_group(kafka_libs, python_clients, kafkajs, franz, kind, start_cluster, scratch, protocol, seconds=40, seed=1):
    global cluster
    chance.seed(seed)
    cluster = start_cluster([kind], dynamic=True, lines=SHORT)
    commands.update({name: [python_clients, "clients/member.py", name] for name in ("confluent", "aiokafka")},
                    java=java_command(cluster, kafka_libs, scratch, "Member"), kafkajs=["node", "clients/member.js"], franz=[franz, "member"])
    group = Group(protocol)
    assert cluster.create(group.topic, PARTITIONS, replicas=1) == 0
    watch, producer = Watch(group), Producer(group.topic)
    watch.start(), producer.start()
    for kind in group.kinds:
        group.add(kind)
    check(f"{protocol}: {', '.join(group.kinds)} get records in one group", until(lambda: set(group.handed()[1]) == set(group.kinds), 60, 0.1),
                 str(dict(group.handed()[1])))
    since = time.monotonic()
    while time.monotonic() - since < seconds:
        say(f"{protocol}: {group.stir()}")
        time.sleep(chance.uniform(0.3, 4))
    producer.stop.set()
    producer.join()
    ends = {i: 0 for i in range(PARTITIONS)}
    for i, offset in producer.put:
        ends[i] = max(ends[i], offset + 1)
    done = until(lambda: watch.top == ends, 60)
    check(f"{protocol}: nothing is left to read", done, "" if done else f"committed {watch.top} of {ends}")
    while group.live:
        group.end(group.live[0])
    if protocol != "consumer":
        check(f"{protocol}: the group is empty when all have left", until(lambda: state(group.name) == "Empty", 10, 0.1), state(group.name))
    watch.stop.set()
    watch.join()
    got, by, n, odd = group.handed()
    missing = [at for at in producer.put if at not in got]
    wrong = [at for at, value in got.items() if producer.put.get(at) != value]
    check(f"{protocol}: every record of {len(producer.put)} is delivered with its value", not (missing or wrong or odd or producer.lost) and got,
                 f"{n - len(got)} twice; {dict(by)}" + (f"; missing {missing[:5]}, wrong {wrong[:5]}, differing {odd}, not acknowledged {producer.lost}"
                                                         if missing or wrong or odd or producer.lost else ""))
    check(f"{protocol}: a committed offset never goes back ({watch.asked} looks)", not watch.back and watch.asked > 50, str(watch.back[:5]) if watch.back else "")
    check(f"{protocol}: no member failed", not group.bad, "; ".join(group.bad))
