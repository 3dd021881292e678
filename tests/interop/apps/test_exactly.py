"""A Streams application of exactly_once_v2 (java/Exactly.java) has two instances,
which are killed and started again, as the node is, while orders come in. What it told of each customer, window and region is exactly what it must be:
every step once and in order, and the last sums are those of the orders. With the streams protocol tasks have a standby, the node that is killed is the
group's coordinator, and among nodes of both kinds the group first moves from one kind to the other and back, which must change nothing of it.
"""
import json
import os
import random
import re
import subprocess
import threading
import time

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from cluster import INTEROP, ROOKERY, Cluster
from current import check
from stream import QUICK

PARTITIONS, CUSTOMERS, REGIONS, WINDOW = 3, 40, 5, 10000
RATE, PROPERTIES = 120, "streams.properties"
LAYOUTS = {"one": ["rookery"], "three": ["rookery"] * 3, "mixed": ["kafka", "rookery", "rookery"]}
cluster, command, watch, instances = None, None, None, []  # set by the case
started, START = time.monotonic(), (int(time.time() * 1000) - 600000) // WINDOW * WINDOW
OUT = ["counted", "windowed", "summed"]


def note(what):
    print(f"# {time.monotonic() - started:6.1f} s: {what}", flush=True)


def speak(protocol):
    with open(PROPERTIES, "w") as f:
        f.write(f"group.protocol={protocol}\n")


class Instance:
    def __init__(self, n):
        self.folder, self.out = os.path.join(cluster.folder, f"state{n}"), os.path.join(cluster.folder, f"streams{n}.out")
        self.start()

    def start(self):
        self.q = subprocess.Popen([*command, cluster.bootstrap(), self.folder, PROPERTIES], stdout=open(self.out, "a"), stderr=subprocess.STDOUT)

    def kill(self):
        self.q.kill()
        self.q.wait()


class Orders(threading.Thread):
    """Order n: of customer n * 7 mod CUSTOMERS, of amount n mod 100, fifty to a second of its own time"""

    def __init__(self):
        super().__init__(daemon=True)
        self.n, self.over, self.wrong = 0, False, []

    def run(self):
        # A new Kafka leader can reject a pipelined retry, after which librdkafka duplicates orders (doc/internals/testing.md).
        in_flight = 1 if any(m.kind == "kafka" for m in cluster.members) else 5
        p = Producer({"bootstrap.servers": cluster.bootstrap(), "enable.idempotence": True, "linger.ms": 5, "message.timeout.ms": 600000,
                      "max.in.flight": in_flight, **QUICK})
        began = time.monotonic()
        while not self.over:
            while self.n < (time.monotonic() - began) * RATE:
                c, amount, at = order(self.n)
                p.produce("orders", str(amount), str(c), partition=c % PARTITIONS, timestamp=at, on_delivery=lambda e, m: self.wrong.append(str(e)) if e else None)
                self.n += 1
            p.poll(0.02)
        p.flush(120)


def order(n):
    return n * 7 % CUSTOMERS, n % 100, START + n * 20


class Watch(threading.Thread):
    """A reader of committed records: {topic: {key: [values in order]}}"""

    def __init__(self):
        super().__init__(daemon=True)
        self.told, self.count, self.over = {t: {} for t in OUT}, 0, False

    def run(self):
        c = Consumer({"bootstrap.servers": cluster.bootstrap(), "group.id": "nobody", "isolation.level": "read_committed", "enable.auto.commit": False, **QUICK})
        c.assign([TopicPartition(t, i, OFFSET_BEGINNING) for t in OUT for i in range(PARTITIONS)])
        while not self.over:
            for m in c.consume(1000, 0.3):
                if not m.error():
                    self.told[m.topic()].setdefault(m.key().decode(), []).append(m.value().decode())
                    self.count += 1
        c.close()


def going_on(what, seconds=180):
    began, before = time.monotonic(), watch.count
    while time.monotonic() - began < seconds and watch.count < before + 300:
        time.sleep(0.1)
    check(f"{what}: it goes on", watch.count >= before + 300, f"after {time.monotonic() - began:.1f} s")


def rookery(*words):
    return subprocess.run([ROOKERY, words[0], "--bootstrap-server", cluster.bootstrap(), *words[1:]], capture_output=True, text=True, timeout=90).stdout


def stable(at=None, seconds=90):
    """(the coordinator, the group's epoch) when both instances are in and have their tasks; at: with that coordinator"""
    for _ in range(2 * seconds):
        got = re.search(r"\((\d+)\) +sticky +Stable +(\d+) +\d+ +2$", rookery("streams-groups", "--describe", "--group", "exactly", "--state", "--verbose"), re.M)
        if got and at in (None, cluster[int(got[1])]):
            return cluster[int(got[1])], int(got[2])
        time.sleep(0.5)
    return None, None


def move_to(m):
    """The group's coordinator: all partitions of __consumer_offsets get this leader."""
    plan = os.path.join(cluster.folder, "plan.json")
    with open(plan, "w") as f:
        json.dump({"version": 1, "partitions": [{"topic": "__consumer_offsets", "partition": p, "replicas": [m.id] + [x.id for x in cluster.members if x is not m]} for p in range(4)]}, f)
    rookery("reassign-partitions", "--reassignment-json-file", plan, "--execute")
    cluster.in_sync(["__consumer_offsets"])
    rookery("leader-election", "--election-type", "preferred", "--all-topic-partitions")
    return stable(m)


def moves():
    """Each kind reads what the other has written: first of the group as it began, then after a rebalance of its own."""
    for first, then in (cluster.members[:2], cluster.members[1::-1]):
        move_to(first)
        instances[0].kill(), instances[0].start()
        time.sleep(12)
        epoch, tasks = stable(first)[1], sorted(rookery("streams-groups", "--describe", "--group", "exactly", "--members", "--verbose").splitlines())
        move_to(then)
        going_on(f"the group moves from {first.kind} to {then.kind}")
        time.sleep(2)
        now = stable(then)[1], sorted(rookery("streams-groups", "--describe", "--group", "exactly", "--members", "--verbose").splitlines())
        check("... in the same epoch, with the same members and tasks", epoch is not None and (epoch, tasks) == now, f"epoch {epoch}, then {now[0]}")


def migrate():
    """All instances stop, and come back with the other protocol when the group is empty: it has their offsets."""
    for i in instances:
        i.q.terminate(), i.q.wait(60)
    for _ in range(60):
        if re.search(r"^exactly +Classic +Empty", rookery("consumer-groups", "--list", "--type", "--state"), re.M):
            break
        time.sleep(0.5)
    speak("streams")
    for i in instances:
        i.start()
    going_on("the classic group becomes a streams group")


def kill(n, streams):
    """Every fifth time the node, every fifth time the node and an instance, else one of the instances"""
    which = ["an instance", "the other instance", "a node", "an instance", "a node and an instance"][n % 5]
    m = stable()[0] if streams and "node" in which else None
    if "instance" in which:
        i = instances[n % 2]
        i.kill()
    if "node" in which:
        m = m or random.choice(cluster.members)
        m.kill()
        time.sleep(random.uniform(0, 1))
        m.start(60)
    if "instance" in which:
        i.start()
    return which


def wanted(n):
    """What has to be told of n orders"""
    want, sums = {t: {} for t in OUT}, {}
    for k in range(n):
        c, amount, at = order(k)
        counted = want["counted"].setdefault(str(c), [])
        counted.append(str(len(counted) + 1))
        windowed = want["windowed"].setdefault(f"{c}@{at // WINDOW * WINDOW}", [])
        windowed.append(str(len(windowed) + 1))
        r = f"region{c % REGIONS}"
        sums.setdefault(r, [0, 0])
        sums[r] = [sums[r][0] + 1, sums[r][1] + amount]
    return want, {r: f"{a} {b}" for r, (a, b) in sums.items()}


def judge(n):
    want, sums = wanted(n)
    for t, what in (("counted", "customer"), ("windowed", "window of a customer")):
        wrong = [k for k in set(want[t]) | set(watch.told[t]) if want[t].get(k) != watch.told[t].get(k)]
        k = wrong[0] if wrong else None
        check(f"{n} orders: each count of each of {len(want[t])} {what}s was told once, in order", not wrong,
                     f"{len(wrong)} differ: {k}: {len(want[t].get(k, []))} wanted, {str(watch.told[t].get(k))[-100:]}" if wrong else "")
    last = {r: v[-1] for r, v in watch.told["summed"].items()}
    check("the sums of the regions, joined with where the customers live, are exact", last == sums, f"{last}" if last != sums else f"{sorted(sums.values())[-1]} ...")
    steps = {r: [int(x.split()[0]) for x in v] for r, v in watch.told["summed"].items()}
    check("... and each step to them was told once", all(v == list(range(1, len(v) + 1)) for v in steps.values()) and sum(map(len, steps.values())) == n, f"{sum(map(len, steps.values()))} steps")


def changelogs():
    got = subprocess.run([os.path.join(INTEROP, "kafka/kafka"), "kafka-configs", "--bootstrap-server", cluster.bootstrap(), "--describe", "--entity-type", "topics", "--entity-name", "exactly-windows-changelog"],
                         capture_output=True, text=True, timeout=60)
    check("the windows' changelog is compacted and forgets", bool(re.search(r"cleanup.policy=(compact,delete|delete,compact)", got.stdout)), (got.stdout or got.stderr).strip()[-200:])


@pytest.mark.time_limit(1200)
@pytest.mark.parametrize("protocol, layout", [("classic", "one"), ("classic", "three"), ("streams", "one"), ("streams", "three"), ("streams", "mixed")])
def test_kills(exactly, namespace, scratch, protocol, layout, nodes="", kills=0, seed=0):
    """On one node, the streams group begins as a classic group. nodes replaces the layout, as in "kafka,kafka,kafka"."""
    global cluster, command, watch
    kinds, streams = nodes.split(",") if nodes else LAYOUTS[layout], protocol == "streams"
    migrates, kills, seed = streams and layout == "one", kills or (5 if layout == "mixed" else 10), seed or int(time.time())
    random.seed(seed)
    cluster, command, watch, orders = Cluster(scratch, kinds), exactly, Watch(), Orders()
    isr = min(2, len(kinds))
    cluster.lines = [f"default.replication.factor={len(kinds)}", f"min.insync.replicas={isr}", f"offsets.topic.replication.factor={len(kinds)}", "offsets.topic.num.partitions=4",
                     f"transaction.state.log.replication.factor={len(kinds)}", f"transaction.state.log.min.isr={isr}", "transaction.state.log.num.partitions=4",
                     "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000", "group.initial.rebalance.delay.ms=0"]
    if streams:
        cluster.lines += [f"group.streams.{least}{key}" for key in ("session.timeout.ms=10000", "heartbeat.interval.ms=500") for least in ("", "min.")]
        cluster.lines += ["group.streams.num.standby.replicas=1", "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"]
    note(f"seed {seed}")
    cluster.format()
    if not cluster.start():
        raise OSError("the node did not start")
    for t in ["orders", "homes"] + OUT:
        assert cluster.create(t, PARTITIONS, len(kinds), **({"cleanup_policy": "compact"} if t == "homes" else {})) == 0
    p = Producer({"bootstrap.servers": cluster.bootstrap(), **QUICK})
    for c in range(CUSTOMERS):
        p.produce("homes", f"region{c % REGIONS}", str(c), partition=c % PARTITIONS, timestamp=START - 1000)
    p.flush(30)
    watch.start(), orders.start()
    speak("classic" if migrates else protocol)
    instances.extend(Instance(n) for n in range(2))
    going_on("two instances start")
    if migrates:
        migrate()
    if streams:
        check("they are a stable streams group with standby tasks", stable()[0] and "STANDBY" in rookery("streams-groups", "--describe", "--group", "exactly", "--members"))
    if streams and len(set(kinds)) > 1:
        moves()
    for n in range(kills):
        time.sleep(random.uniform(1, 4))
        which = kill(n, streams)
        going_on(f"kill -9 of {which}")
    orders.over = True
    orders.join(130)
    check(f"{orders.n} orders came in", not orders.is_alive() and not orders.wrong, str(orders.wrong[:1]) if orders.wrong else "")
    began = time.monotonic()
    while time.monotonic() - began < 240 and watch.count < 3 * orders.n:
        time.sleep(0.2)
    check("all of them are through", watch.count >= 3 * orders.n, f"after {time.monotonic() - began:.0f} s, {watch.count} told")
    time.sleep(2)
    for i in instances:
        i.q.terminate()
    codes = [i.q.wait(60) for i in instances]
    watch.over = True
    watch.join()
    judge(orders.n)
    changelogs()
    said = [line for i in instances for line in open(i.out, errors="replace") if "thread ended" in line]
    note(f"{len(said)} threads ended by an error and were replaced, exit statuses {codes}" + (f": {said[0].strip()[:200]}" if said else ""))
    wrong = [e for m in cluster.members if m.kind != "kafka" for e in m.errors()]
    check("no node said that something is wrong with it", not wrong, str(wrong[:3]) if wrong else "")
