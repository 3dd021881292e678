"""Exactly once, on one node and on three, and Kafka's tools on transactions.

Copiers (read, process, write in transactions) of two kinds, Kafka's own client in Java (transaction.version 2) and
librdkafka's (0 and 1), two instances each in a group of their own, copy one topic while servers and copiers are killed, stopped
and fenced, and while every sixth transaction is aborted on purpose. Each record is there once and in order, and no reader of
committed records ever saw one that was aborted. Kafka's tools read __transaction_state and look at, abort and end transactions.
"""
import json
import os
import random
import re
import signal
import subprocess
import sys
import threading
import time

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

from cluster import INTEROP, kafka, libs, sh
from copier import until_done
from sites import ONE_REPLICA
from stream import QUICK
from waiting import until

PARTITIONS, ABORTS = 4, 0.16
KINDS = ["java", "librdkafka"]
started = time.monotonic()


def note(what):
    print(f"# {time.monotonic() - started:6.1f} s: {what}", flush=True)


@pytest.fixture
def cluster(kind, nodes, kafka_libs, start_cluster, check):
    cluster = start_cluster([kind] * nodes, lines=[*ONE_REPLICA * (nodes == 1), "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000"])
    yield cluster
    wrong = [e for m in cluster.members for e in m.errors()] if kind == "rookery" else []
    check("no server said that something is wrong with it", not wrong, str(wrong[:3]) if wrong else "")


# ---------------------------------------------------------------- who copies, who feeds, who watches
class Instance:
    def __init__(self, cluster, kind, id):
        self.cluster, self.kind, self.id = cluster, kind, id
        self.path = os.path.join(cluster.folder, id)
        self.start()

    def start(self, beside=False):
        """beside: the one that runs already is left to itself"""
        rest = [self.cluster.bootstrap(), "copy-" + self.kind, "from", "to-" + self.kind, self.id, str(ABORTS)]
        if self.kind == "java":
            argv = ["java", "-Xmx96m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dlog4j2.configurationFile=" + os.path.join(INTEROP, "kafka/log4j2.properties"),
                    "-cp", os.path.abspath("classes") + ":" + libs() + "/*", "Copier", *rest]
        else:
            argv = [sys.executable, os.path.join(INTEROP, "groups/copier.py"), *rest]
        old, self.since = getattr(self, "q", None), len(self.said())
        self.q = subprocess.Popen(argv, stdout=open(self.path + ".out", "a"), stderr=open(self.path + ".err", "a"), cwd=INTEROP)
        return old if beside else None

    def kill(self):
        self.q.kill()
        self.q.wait()

    def said(self):
        with open(self.path + ".out", "a+") as f:
            f.seek(0)
            return f.read().splitlines()

    def working(self, times=1, seconds=40):
        """It has committed that many transactions from now on, itself."""
        self.since = max(self.since, len(self.said()) - 1)
        until(lambda: sum(s.startswith("committed") for s in self.said()[self.since:]) >= times, seconds)


class Feed(threading.Thread):
    """The records 0, 1, 2, ... into partition n mod PARTITIONS, until all is over"""

    def __init__(self, cluster, records, rate):
        super().__init__(daemon=True)
        self.cluster, self.records, self.rate = cluster, records, rate
        self.wrong, self.sent, self.over = [], 0, False

    def run(self):
        p = Producer({"bootstrap.servers": self.cluster.bootstrap(), "enable.idempotence": True, "linger.ms": 5, "message.timeout.ms": 600000, **QUICK})
        began = time.monotonic()
        while not self.over or self.sent < self.records:
            while self.sent < (self.records if self.over else (time.monotonic() - began) * self.rate):
                p.produce("from", str(self.sent), partition=self.sent % PARTITIONS, on_delivery=lambda e, m: self.wrong.append(str(e)) if e else None)
                self.sent += 1
            p.poll(0.02)
        p.flush(120)


class Watch(threading.Thread):
    """A reader of committed records, from the first minute on"""

    def __init__(self, cluster, topic):
        super().__init__(daemon=True)
        self.cluster, self.topic, self.seen, self.wrong, self.count = cluster, topic, {}, [], 0

    def run(self):
        read(self.cluster, self.topic, "read_committed", self)

    def passed(self, number):
        """Every partition has shown a record that was fed after that one."""
        return all(self.seen.get(p) and int(self.seen[p][-1][1].split()[0]) > number for p in range(PARTITIONS))


def read(cluster, topic, isolation, watch=None):
    """{partition: [(offset, value)]} up to the end of every partition. With a watch, it fills that and never returns."""
    c = Consumer({"bootstrap.servers": cluster.bootstrap(), "group.id": "nobody", "isolation.level": isolation, "enable.auto.commit": False,
                  "enable.partition.eof": not watch, **QUICK})
    c.assign([TopicPartition(topic, i, OFFSET_BEGINNING) for i in range(PARTITIONS)])
    seen, at_end, deadline = {i: [] for i in range(PARTITIONS)}, set(), time.monotonic() + 120
    if watch:
        watch.seen = seen
    while len(at_end) < PARTITIONS:
        assert watch or time.monotonic() < deadline, f"only partitions {at_end} of {topic} could be read to their end"
        for m in c.consume(1000, 0.3):
            if m.error():
                if m.error().code() == KafkaError._PARTITION_EOF:
                    at_end.add(m.partition())
                continue
            seen[m.partition()].append((m.offset(), m.value().decode()))
            if watch:
                watch.count += 1
    c.close()
    return seen


# ---------------------------------------------------------------- what goes wrong
class Copying:
    def __init__(self, cluster, check, records, rate, seed):
        note(f"seed {seed}")
        random.seed(seed)
        sh("javac", "-nowarn", "-d", "classes", "-cp", libs() + "/*", os.path.join(INTEROP, "java/Copier.java"))
        self.cluster, self.check = cluster, check
        self.copiers, self.watches, self.ended, self.feed = {}, {}, [], Feed(cluster, records, rate)

    def some(self, kind):
        return random.choice(self.copiers[kind])

    def look_after(self):
        """A copier that was fenced although nobody took its place (its transaction timed out while the server was away) is started again."""
        for kind in KINDS:
            for i in self.copiers[kind]:
                if i.q.poll() is not None:
                    self.ended.append((i.id, i.q.returncode, (i.said() or [""])[-1]))
                    i.start()

    def going_on(self, what, seconds=300):
        """Every kind's committed records go on: each reader of them sees, in every partition, records that were fed from now on."""
        began, before = time.monotonic(), self.feed.sent
        waits = {}

        def all_went_on():
            self.look_after()
            for k in KINDS:
                if k not in waits and self.watches[k].passed(before):
                    waits[k] = f"{k} after {time.monotonic() - began:.1f} s"
            return len(waits) == len(KINDS)
        self.check(f"{what}: copying goes on", until(all_went_on, seconds), ", ".join(waits.values()))

    def kill_copier(self, kind):
        i = self.some(kind)
        i.kill()
        i.start()

    def kill_server(self):
        m = random.choice(self.cluster.members)
        m.kill()
        time.sleep(random.uniform(0, 1))  # the length of the outage
        m.start(60)

    def end_server(self):
        m = random.choice(self.cluster.members)
        m.term()
        m.start(60)

    def kill_all(self):
        for kind in KINDS:
            self.some(kind).kill()
        self.kill_server()
        self.look_after()
        self.ended.clear()

    def leave(self, kind):
        """One is killed in a transaction and stays away for longer than its transaction may take: the others go on, its own is aborted."""
        i = self.some(kind)
        i.working()
        i.kill()
        fed = self.feed.sent
        self.check(f"a {kind} copier is killed and stays away: its transaction is aborted, the other copies what was its share",
                   until(lambda: self.watches[kind].passed(fed)))
        i.start()

    def zombie(self, kind):
        """One sleeps, another takes its transactional id: when it wakes up it is told so, and ends."""
        i = self.some(kind)
        i.working(3)  # one that still begins would fence the other
        i.q.send_signal(signal.SIGSTOP)
        time.sleep(0.1)
        old = i.start(beside=True)
        i.working(2)
        lines = len(i.said())
        old.send_signal(signal.SIGCONT)
        try:
            code = old.wait(40)
        except subprocess.TimeoutExpired:
            code = None
            old.kill()
        fenced = [s for s in i.said()[lines:] if s.startswith("fenced")]
        self.check(f"a {kind} copier that sleeps while another takes its transactional id is fenced when it wakes up", code == 3 and fenced,
                   fenced[0][:80] if fenced else f"exit status {code}, {i.said()[lines:][:3]}")

    def copy(self, rounds, only):
        for topic in ["from"] + ["to-" + k for k in KINDS]:
            assert self.cluster.create(topic, PARTITIONS, len(self.cluster.members)) == 0
        self.feed.start()
        for k in KINDS:
            self.watches[k] = Watch(self.cluster, "to-" + k)
            self.watches[k].start()
            self.copiers[k] = [Instance(self.cluster, k, f"{k}-{n}") for n in range(2)]
        self.going_on("four copiers of two kinds start")
        faults = [(f"kill -9 of a {k} copier", lambda k=k: self.kill_copier(k)) for k in KINDS]
        faults += [("kill -9 of a server", self.kill_server), ("SIGTERM of a server", self.end_server), ("kill -9 of a server and of copiers", self.kill_all)]
        faults += [(f"a sleeping {k} copier", lambda k=k: self.zombie(k)) for k in KINDS] + [(f"a {k} copier that stays away", lambda k=k: self.leave(k)) for k in KINDS]
        for n in range(rounds):
            for what, do in faults:
                if not re.search(only, what):
                    continue
                note(what)
                do()
                self.going_on(what)
        until(lambda: all(any(s.startswith("aborted") for i in self.copiers[k] for s in i.said()) for k in KINDS))  # judge() needs aborted records
        self.feed.over = True
        self.feed.join(120)
        self.check(f"{self.feed.sent} records were fed", not self.feed.is_alive() and not self.feed.wrong, str(self.feed.wrong[:1]) if self.feed.wrong else "")
        until(lambda: all(w.count >= self.feed.sent for w in self.watches.values()) or self.look_after())
        for k in KINDS:
            for i in self.copiers[k]:
                i.kill()
            self.judge(k)
        for id, code, last in self.ended:
            note(f"{id} ended by itself with {code}: {last[:150]}")
        self.check("no copier ended for a reason of its own", all(code == 3 for _, code, _ in self.ended), str(self.ended) if self.ended else "")

    def judge(self, kind):
        topic = "to-" + kind
        final = read(self.cluster, topic, "read_committed")
        values = {i: [v for _, v in final[i]] for i in range(PARTITIONS)}
        bad = sum(v.endswith("aborted") for i in range(PARTITIONS) for v in values[i])
        self.check(f"{kind}: no aborted record is seen by a reader of committed ones", bad == 0, f"{bad} are" if bad else "")
        wanted = {i: [str(n) for n in range(i, self.feed.sent, PARTITIONS)] for i in range(PARTITIONS)}
        lost = sum(len(set(wanted[i]) - set(values[i])) for i in range(PARTITIONS))
        twice = sum(len(values[i]) - len(set(values[i])) for i in range(PARTITIONS))
        order = sum(a != b for i in range(PARTITIONS) for a, b in zip(values[i], wanted[i]))
        self.check(f"{kind}: {self.feed.sent} records were copied exactly once, in order", values == wanted, f"{lost} lost, {twice} twice, {order} not in their place" if values != wanted else "")
        live = self.watches[kind].seen
        self.check(f"{kind}: the reader that was there all the time saw the same", {i: list(live[i]) for i in live} == final, f"{self.watches[kind].count} records")
        whole = read(self.cluster, topic, "read_uncommitted")
        total, aborted = sum(map(len, whole.values())), sum(v.endswith("aborted") for i in whole for _, v in whole[i])
        self.check(f"{kind}: there was something to hide", aborted > 0 and total > self.feed.sent, f"{total} records in all, {aborted} aborted on purpose, {total - self.feed.sent - aborted} cut short by faults")
        said = [line.split()[0] for i in self.copiers[kind] for line in i.said()]
        note(f"{kind}: {said.count('committed')} transactions committed, {said.count('aborted')} aborted on purpose, {said.count('again')} done again, {said.count('ready')} starts")


@pytest.mark.parametrize("nodes", [3])
def test_server_faults(cluster, check):
    Copying(cluster, check, records=2000, rate=300, seed=1).copy(1, "server")


@pytest.mark.long
@pytest.mark.parametrize("nodes", [1, 3])
def test_all_faults(cluster, check, records=20000, rate=300, rounds=1, faults=".", seed=int(time.time())):
    """faults is a regular expression."""
    Copying(cluster, check, records, rate, seed).copy(rounds, faults)
    test_tools(cluster, check)  # on the state that the faults have left


# ---------------------------------------------------------------- Kafka's tools
def tool(cluster, *argv, timeout=60):
    code, out = kafka(argv[0], "--bootstrap-server", cluster.bootstrap(), *argv[1:], timeout=timeout)
    return code, [line for line in out.splitlines() if line.strip() and not re.search(r"WARN|SLF4J|StatusLogger", line)]


def rows(lines):
    """A table of kafka-transactions: its rows by column"""
    head = lines[0].split() if lines else []
    return [dict(zip(head, line.split())) for line in lines[1:]]


def opened(cluster, id, n=3):
    p = Producer({"bootstrap.servers": cluster.bootstrap(), "transactional.id": id, "transaction.timeout.ms": 600000, **QUICK})
    until_done(p.init_transactions, 30)
    p.begin_transaction()
    for k in range(n):
        p.produce("tool", f"{id} {k}", partition=0)
    p.flush(20)
    return p


def last_stable(cluster):
    c = Consumer({"bootstrap.servers": cluster.bootstrap(), "group.id": "nobody", "isolation.level": "read_committed", **QUICK})
    got = c.get_watermark_offsets(TopicPartition("tool", 0), timeout=20)[1]
    c.close()
    return got


@pytest.mark.long
@pytest.mark.parametrize("nodes", [1, 3])
def test_tools(cluster, check):
    assert cluster.create("tool", 1, len(cluster.members)) == 0
    done = opened(cluster, "done")
    until_done(done.commit_transaction, 30)
    ab = opened(cluster, "undone")
    until_done(ab.abort_transaction, 30)
    hang, term = opened(cluster, "hang"), opened(cluster, "term")
    code, lines = tool(cluster, "kafka-transactions", "list")
    states = {r["TransactionalId"]: r["TransactionState"] for r in rows(lines)}
    check("kafka-transactions list", code == 0 and states.get("done") == "CompleteCommit" and states.get("undone") == "CompleteAbort" and states.get("hang") == "Ongoing", str(states)[:200])
    code, lines = tool(cluster, "kafka-transactions", "list", "--transactional-id-pattern", "h.*g", "--duration-filter", "1")
    check("... of a pattern and a duration", code == 0 and [r["TransactionalId"] for r in rows(lines)] == ["hang"], str(lines)[:200])
    code, lines = tool(cluster, "kafka-transactions", "describe", "--transactional-id", "hang")
    r = (rows(lines) or [{}])[0]
    check("kafka-transactions describe", code == 0 and r.get("TransactionState") == "Ongoing" and r.get("TransactionTimeoutMs") == "600000" and "tool-0" in lines[-1], str(r)[:250])
    code, lines = tool(cluster, "kafka-transactions", "describe", "--transactional-id", "no-such-id")
    check("kafka-transactions describe of one that is not there", code != 0 and any("could not be found" in x for x in lines), str(lines)[-160:])
    code, lines = tool(cluster, "kafka-transactions", "describe-producers", "--topic", "tool", "--partition", "0")
    open_at = sorted(int(r["CurrentTransactionStartOffset"]) for r in rows(lines) if r["CurrentTransactionStartOffset"] != "None")
    check("kafka-transactions describe-producers", code == 0 and open_at == [8, 11] and len(rows(lines)) == 4, str(open_at))
    code, lines = tool(cluster, "kafka-transactions", "find-hanging", "--broker-id", "1")
    check("kafka-transactions find-hanging finds none", code == 0 and not rows(lines), str(lines)[:200])
    check("the last stable offset is where the first open transaction began", last_stable(cluster) == 8, str(last_stable(cluster)))
    code, lines = tool(cluster, "kafka-transactions", "abort", "--topic", "tool", "--partition", "0", "--start-offset", "8")
    check("kafka-transactions abort: the last stable offset goes on to the next open one", code == 0 and last_stable(cluster) == 11, f"{last_stable(cluster)} {lines}")
    code, lines = tool(cluster, "kafka-transactions", "forceTerminateTransaction", "--transactionalId", "term")
    until(lambda: last_stable(cluster) >= 16, 10)
    check("kafka-transactions forceTerminateTransaction", code == 0 and last_stable(cluster) == 16, f"{last_stable(cluster)} {lines}")
    try:
        term.commit_transaction(20)
        check.no("whose transaction was terminated can commit it")
    except KafkaException as e:
        check.ok(f"whose transaction was terminated cannot commit it: {e.args[0].name()}")
    read_log(cluster, check)
    del done, ab, hang


def read_log(cluster, check):
    code, out = kafka("kafka-console-consumer", "--bootstrap-server", cluster.bootstrap(), "--topic", "__transaction_state", "--from-beginning", "--timeout-ms", "8000",
                      "--formatter", "org.apache.kafka.tools.consumer.TransactionLogMessageFormatter", timeout=60)
    told, count = {}, 0
    at = out.find("{")
    while at >= 0:
        r, at = json.JSONDecoder().raw_decode(out, at)
        count += 1
        told[r["key"]["data"]["transactionalId"]] = r["value"]
        at = out.find("{", at)
    status = {k: v and v["data"]["transactionStatus"] for k, v in told.items()}
    wanted = {"done": "CompleteCommit", "undone": "CompleteAbort", "term": "Empty", "hang": "Ongoing"}  # term began anew
    check("Kafka's console consumer with its formatter reads __transaction_state", {k: status.get(k) for k in wanted} == wanted, f"{count} records, {status}"[:300])
    v = told.get("done") and told["done"]["data"]
    check("... each as version 1, with all its fields", bool(v) and told["done"]["version"] == 1 and v["transactionTimeoutMs"] == 600000 and v["producerEpoch"] >= 0 and v["transactionStartTimestampMs"] > 0, str(v)[:300])
    for m in cluster.members:
        m.term()
    found = []
    for m in cluster.members:
        for folder in sorted(os.listdir(m.data)):
            if folder.startswith("__transaction_state-"):
                for f in sorted(os.listdir(os.path.join(m.data, folder))):
                    if f.endswith(".log"):
                        code, out = kafka("kafka-dump-log", "--transaction-log-decoder", "--print-data-log", "--files", os.path.join(m.data, folder, f))
                        found += [line for line in out.splitlines() if "transactionalId" in line] if code == 0 else [f"exit status {code}: {out[-200:]}"]
    ids = {m[1] for line in found for m in [re.search(r'"?transactionalId"?[:=]"?([\w-]+)', line)] if m}
    check("kafka-dump-log --transaction-log-decoder reads our files", ids >= set(wanted), f"{len(found)} records, {sorted(ids)}")
