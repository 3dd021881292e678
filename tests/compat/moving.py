"""moving.py one|live|refusals|large FOLDER: see the script `moving`."""
import glob
import hashlib
import os
import re
import shutil
import struct
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "../interop"), HERE]

from confluent_kafka import Consumer, KafkaException, Producer

from cluster import ROOKERY, ROOT, VERSION, Cluster, kafka
from compat import PORT, go_on, report, same, same_records
from raw import Conn, string
from traffic import PROBE, TOPIC, Load, Probe, check_probes, longest, wait_acks
import data

check, RELEASE = report.check, tuple(map(int, VERSION.split(".")[:2]))
report.name = "moving " + VERSION
ALONE = ["default.replication.factor=1", "min.insync.replicas=1", "offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1",
         "transaction.state.log.min.isr=1", "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"]


def ours(*argv):
    got = subprocess.run([ROOKERY, *argv], capture_output=True, text=True, timeout=120, stdin=subprocess.DEVNULL)
    return got.returncode, got.stdout + got.stderr


def alone(folder, *lines, dynamic=True):
    """One node of Kafka's, formatted, on two disks."""
    c = Cluster(folder, ["kafka"], dynamic=dynamic, flat=True, lines=[*ALONE, *lines])
    c[1].extra = [f"log.dirs={c[1].data},{c[1].data}2"]
    c.format()
    return c, c[1]


def becomes(m, kind):
    m.kind = kind
    return m.start(120) and m.cluster.whole()


def errors(m):
    """Of rookery's lines in its log: they begin with the time."""
    return "; ".join(x for x in m.errors() if x.startswith("[2"))


def files(m):
    """Every file of its disks, with what is in it."""
    found = {}
    for path in glob.glob(m.data + "*/**", recursive=True) + glob.glob(m.data + "*/.kafka*"):
        if os.path.isfile(path):
            with open(path, "rb") as f:
                found[path] = hashlib.sha256(f.read()).hexdigest()
    return found


# --- one node

class Written(data.Data):
    """What the release has of it."""

    def consumer(self, *how):
        if RELEASE >= (4, 0):
            super().consumer(*how)

    def named(self):
        self.command("configs", "--alter", "--topic", "keyed", "--add-config", "flush.messages=9999")
        self.command("configs", "--alter", "--broker-defaults", "--add-config", "message.max.bytes=1500000")
        self.command("configs", "--alter", "--user", "ann", "--add-config", "SCRAM-SHA-256=[password=secret]")
        self.command("configs", "--alter", "--user", "ann", "--add-config", "producer_byte_rate=123456")
        self.command("acls", "--add", "--allow-principal", "User:ann", "--operation", "Read", "--topic", "keyed")


def state(topics, since):
    """All that can be told, but for defaults and what each server supports."""
    data.loaded(PORT)
    for _ in range(600):  # groups and transactions are listed when all of them are loaded
        told = data.look(ROOKERY, PORT, since)
        if not any(re.search("Load(ing)?InProgress|LOAD_IN_PROGRESS", x) for lines in told.values() for x in lines):
            break
        time.sleep(0.1)
    for what in "all configs of a topic", "all configs of the broker":
        del told[what]
    told["features"] = [" ".join(x) for x in re.findall(r"Feature: (\S+) .*FinalizedVersionLevel: ([1-9]\S*)", "\n".join(told["features"]))]
    told["topics"] = [re.sub(r"(?<=Configs: ).*", lambda x: ",".join(sorted(x[0].split(","))), line) for line in told["topics"]]
    # Kafka finds no record by its time in a log whose first segment was compacted to nothing.
    told["offsets of a time"] = [x for x in told["offsets of a time"] if not x.startswith("wholly:")]
    for what, argv in (("ACLs", ["kafka-acls", "--list"]), ("users", ["kafka-configs", "--describe", "--entity-type", "users"]),
                       ("committed", ["kafka-console-consumer", "--topic", "txn", "--partition", "0", "--offset", "0", "--max-messages", "8",
                                      "--isolation-level", "read_committed", "--consumer-property", "enable.auto.commit=false"])):
        code, said = kafka(argv[0], "--bootstrap-server", f"127.0.0.1:{PORT}", *argv[1:])
        assert code == 0 and ("ann" in said or "t-done" in said), said
        told[what] = [x.strip() for x in said.splitlines()]
    return told, data.records(PORT, topics)


def equal(what, then, now):
    same(f"{what}: topics, configs, groups, transactions, ACLs, users and quotas are as they were", then[0], now[0])
    same_records(f"{what}: so is every record, offset and aborted transaction", then[1], now[1])


def one(folder):
    if RELEASE < (4, 1):
        data.SMALL["segment.bytes"] = data.SMALL.pop("internal.segment.bytes")
    if RELEASE < (4, 0):
        del data.LOOKS["group configs"]
    c, m = alone(folder, "log.cleaner.backoff.ms=50", "metadata.log.max.record.bytes.between.snapshots=4000", "super.users=User:ANONYMOUS",
                 "log.flush.start.offset.checkpoint.interval.ms=100", "log.initial.task.delay.ms=100",  # or a kill -9 undoes DeleteRecords
                 "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", dynamic=RELEASE >= (4, 0))
    try:
        assert becomes(m, "kafka"), m.words()
        d, since = Written(ROOKERY, PORT), int(time.time() * 1000)
        d.now = ROOKERY
        d.write(folder)
        topics = {t: 4 if t == "regrown" else many for t, (many, _) in data.TOPICS.items()}
        for how, end in (("killed", m.kill), ("stopped", m.term)):
            with Conn(PORT) as k:
                d.last = d.produce(k, "idem", "idem", [b"last"] * 3)
            before = state(topics, since)
            end()
            was = files(m)
            code, said = ours("storage", "inspect", m.data, m.data + "2")
            check(f"Kafka is {how}: inspect tells what it has, and changes nothing", code == 0 and "Kafka's: 10 topics" in said and files(m) == was, said if code else "")
            if not check(f"{how}: rookery starts in its place, and says so", becomes(m, "rookery") and "Took over" in m.words(), m.words()[-400:] * (not m.runs())):
                return
            equal(f"{how}, then rookery", before, state(topics, since))
            go_on(d, f"{how}, then rookery")
            with Conn(PORT) as k:
                d.begin(k, "t-open"), d.add(k, "t-open", "txn", 0), d.produce(k, "txn", "t-open", [b"open again"], 0, "t-open")
                d.last = d.produce(k, "idem", "idem", [b"last"] * 3)
            d.command("configs", "--alter", "--topic", "cut", "--add-config", f"retention.ms={1000000000 + len(how)}")
            d.command("acls", "--add", "--allow-principal", f"User:{how}", "--operation", "Write", "--topic", "cut")
            before = state(topics, since)
            code, said = ours("storage", "give-back", "-c", m.properties)
            check("a node that runs is not given back", code == 1 and "stop it first" in said, said.strip())
            check("rookery stops, and has logged no error", m.term() == 0 and not errors(m), errors(m))
            if how == "killed":
                check("Kafka does not start before give-back", not becomes(m, "kafka") and not m.runs())
                if RELEASE >= (4, 0):  # the one before has no logger here
                    check("and its log names that", "give-back" in m.words())
            code, said = ours("storage", "give-back", "-c", m.properties)
            if not check("after give-back Kafka starts", code == 0 and becomes(m, "kafka"), "" if m.runs() else said + m.words()[-800:]):
                return
            equal("Kafka again", before, state(topics, since))
            go_on(d, "Kafka again")
            with Conn(PORT) as k:
                d.begin(k, "t-open"), d.add(k, "t-open", "txn", 0), d.produce(k, "txn", "t-open", [b"open again"], 0, "t-open")
    finally:
        c.close()


# --- what is refused

def rewrite(path, change):
    os.chmod(path, 0o644)
    with open(path, "rb") as f:
        old = f.read()
    with open(path, "wb") as f:
        f.write(change(old))


def refusals(folder):
    c, m = alone(folder, "metadata.log.max.record.bytes.between.snapshots=2000")
    meta, disks = m.data + "/__cluster_metadata-0/", (m.data, m.data + "2")

    def refused(what, words):
        was = files(m)
        code, said = ours("server", m.properties)
        fatal = [x for x in said.splitlines() if " FATAL " in x or " ERROR " in x]
        looked = ours("storage", "inspect", "-c", m.properties)
        check(f"{what}: one line, and nothing is changed", code == 1 and len(fatal) == 1 and re.search(words, fatal[0]) and looked[0] == 1
              and (m.runs() or files(m) == was), " ".join(fatal).replace(folder, "")[26:])

    def newest(pattern):
        return max(glob.glob(meta + pattern))
    try:
        assert becomes(m, "kafka"), m.words()
        for i in range(40):
            assert c.create(f"t{i}", 1, 1) == 0
        refused("Kafka runs on it", "in use")
        m.term()
        kept = [shutil.copytree(x, os.path.join(folder, f"kept{i}")) for i, x in enumerate(disks)]
        for what, words, hurt in (
                ("the log is half copied", "longer than it is", lambda: rewrite(newest("*.log"), lambda b: b[:-100])),
                ("a byte of it is another", "is damaged", lambda: rewrite(newest("*.log"), lambda b: b[:80] + bytes([b[80] ^ 1]) + b[81:])),
                ("the checkpoint is half copied", "damaged|cut short", lambda: rewrite(newest("*.checkpoint"), lambda b: b[:len(b) // 2])),
                ("the vote is missing", "quorum-state is missing", lambda: os.remove(meta + "quorum-state")),
                ("a disk is missing", "data2: No such file", lambda: shutil.rmtree(disks[1])),
                ("a disk is another cluster's", "belongs to cluster", lambda: rewrite(disks[1] + "/meta.properties", lambda b: b.replace(b"AAAAQ", b"AAABQ"))),
                ("it is of ZooKeeper's time", "migrate its cluster to KRaft",
                 lambda: rewrite(disks[0] + "/meta.properties", lambda b: b.replace(b"version=1", b"version=0").replace(b"node.id", b"broker.id")))):
            hurt()
            refused(what, words)
            for x, y in zip(disks, kept):
                shutil.rmtree(x, ignore_errors=True)
                shutil.copytree(y, x)
        was = {os.path.basename(k): v for k, v in files(m).items() if k.startswith(meta)}
        check("mended, it starts", becomes(m, "rookery") and len(c.state(*(f"t{i}" for i in range(40)))) == 40)
        check("and keeps every file of Kafka's log", was == {os.path.basename(k): v for k, v in files(m).items() if k.startswith(meta + "kafka/")})
    finally:
        c.close()


def large(folder):
    """Kafka would need minutes to make them: rookery does, and writes Kafka's files."""
    c, m = alone(folder, "metadata.log.max.record.bytes.between.snapshots=1000000000")
    try:
        assert becomes(m, "rookery") and c.create("a", 5000, 1) == c.create("b", 5000, 1) == 0, m.words()
        with m.conn(60) as k:
            for n in range(100):
                one_each = b"".join(struct.pack(">i", 1) + string("client-id") + string(f"c{i}") + struct.pack(">i", 1) + string("producer_byte_rate")
                                    + struct.pack(">d?", 1e6 + n, False) for i in range(5000))
                assert k.call(49, 0, struct.pack(">i", 5000) + one_each + b"\0").take("iih")[2] == 0
        assert m.term() == 0 and ours("storage", "give-back", "-c", m.properties)[0] == 0
        records = int(re.search(r"its (\d+) records", ours("storage", "inspect", m.data)[1])[1])
        began = time.monotonic()
        good = becomes(m, "rookery") and sum(map(len, c.state("a", "b").values())) == 10000
        check("a large log is taken over", good and records > 500000, f"{records} records in {time.monotonic() - began:.2f} s, {m.cpu():.2f} s of CPU")
    finally:
        c.close()


# --- a cluster that runs

class Books(threading.Thread):
    """Numbers are written in transactions, of which every third is aborted; a group reads what is committed."""

    def __init__(self, at):
        super().__init__(daemon=True)
        self.at, self.committed, self.read, self.wrong, self.over = {"bootstrap.servers": at, "log_level": 0}, [], [], [], threading.Event()

    def run(self):
        p = Producer({**self.at, "transactional.id": "books", "transaction.timeout.ms": 300000})
        c = Consumer({**self.at, "group.id": "books", "auto.offset.reset": "earliest", "enable.auto.commit": False, "session.timeout.ms": 120000})
        c.subscribe(["books"])
        try:
            p.init_transactions(120)
            n = 0
            while not self.over.is_set():
                n += 1
                self.write(p, n)
                self.take(c)
            end = time.time() + 120
            while len(self.read) < len(self.committed) and time.time() < end:
                self.take(c)
        except KafkaException as e:
            self.wrong.append(str(e))
        c.close()

    def write(self, p, n):
        p.begin_transaction()
        p.produce("books", b"%d" % n, partition=0)
        p.flush(300)
        commit = n % 3 > 0
        while True:
            try:
                (p.commit_transaction if commit else p.abort_transaction)(120)
                return self.committed.extend([n] * commit)
            except KafkaException as e:
                commit = commit and not e.args[0].txn_requires_abort()
                if not e.args[0].retriable() and not e.args[0].txn_requires_abort():
                    raise

    def take(self, c):
        got = [x for x in c.consume(100, 0.05) if not x.error()]
        self.read += [int(x.value()) for x in got]
        if got:
            c.commit(asynchronous=True)


def chapter(title):
    with open(os.path.join(ROOT, "doc/moving.md")) as f:
        return re.search(rf"^## {title}\n.*?^```sh\n(.*?)^```", f.read(), re.M | re.S)[1].splitlines()


def replace(m, kind, lines):
    """The page's lines for one node; where it starts or stops a server, that is done here."""
    for line in lines:
        words = line.split("#")[0].replace("server.properties", m.properties).replace("node1:9092", m.cluster.bootstrap()).split()
        if "stop" in line.split():
            code, said = m.term() not in (0, 143), "it does not stop"
        elif words[0] in ("rookery-server", "kafka-server-start.sh"):
            code, said = not (becomes(m, kind) and m.cluster.in_sync([TOPIC, PROBE, "books", "__consumer_offsets", "__transaction_state"])), m.words()[-600:]
        else:
            code, said = ours(words[0].removeprefix("rookery-"), *words[1:])
        if code:
            return f"{line}: {said}"
    return ""


def live(folder):
    c = Cluster(folder, ["kafka"] * 3, dynamic=RELEASE >= (4, 0), lines=["metadata.log.max.record.bytes.between.snapshots=5000"])
    try:
        c.format()
        assert c.start(240) and [c.create(t, 3) for t in (TOPIC, PROBE, "books")] == [0] * 3 and c.in_sync([TOPIC, PROBE, "books"])
        probes, books, load = [Probe(c, report, i) for i in range(3)], Books(c.bootstrap()), Load(c, report, 3, 2, 20000, 100)
        for q in (*probes, books):
            q.start()
        end = time.time() + 120
        while not books.read and time.time() < end:
            time.sleep(0.2)
        for kind, title in (("rookery", "A cluster that runs"), ("kafka", "The way back")):
            for m in c.members:
                since, wrong = time.monotonic(), replace(m, kind, chapter(title))
                good = not wrong and wait_acks(probes, time.monotonic(), 60)
                pause = max(longest(q.acks, since, time.monotonic()) for q in probes)
                if not check(f"node {m.id} is {kind}'s now", good, wrong or f"longest pause in acknowledged writes {pause * 1000:.0f} ms"):
                    return
                check("a topic is made under it", c.create(f"under-{kind}-{m.id}") == 0 and not errors(m), errors(m))
        books.over.set(), books.join(400), load.finish()
        for q in probes:
            q.stop.set(), q.join(20)
        load.check()
        check_probes(c, report, probes)
        check("the group has read each committed transaction once, in order, and no other", books.read == books.committed != [] and not books.wrong,
              f"{len(books.committed)} committed, {len(books.read)} read {' '.join(books.wrong)}")
        check("Kafka has all topics", sum("under-" in x for x in c.tool("kafka-topics", "--list")[1].split()) == 6)
    finally:
        c.close()


{"one": one, "live": live, "refusals": refusals, "large": large}[sys.argv[1]](sys.argv[2])
sys.exit(report.failures > 0)
