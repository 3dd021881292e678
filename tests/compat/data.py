"""data.py: data of every kind, written by a released build's commands and by hand, and the one look at it that finds any change."""
import hashlib
import json
import os
import re
import struct
import subprocess
import time

from raw import FETCH, Conn, batch, string, varint

FIND, JOIN, SYNC, BEAT, COMMIT, INIT, ADD, ADD_OFFSETS, END, TXN_COMMIT, GROUP_BEAT = 10, 11, 14, 12, 8, 22, 24, 25, 26, 28, 68
TRANSACTIONAL, HOUR = 16, 3600000
LOADS = (14, 15, 16, 51)  # the coordinator loads, is elsewhere, or still writes what was decided before
TOPICS = {"codecs": (1, {}), "keyed": (3, {"retention.ms": "-1", "max.message.bytes": "2000000"}), "idem": (1, {}), "txn": (2, {}), "cut": (1, {}),
          "regrown": (2, {}), "wholly": (1, {"cleanup.policy": "compact"}), "half": (1, {"cleanup.policy": "compact"})}
SMALL = {"internal.segment.bytes": "20000", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": str(HOUR)}
COMPACTED = ("wholly", "half")


def patient(ask):
    """Asks until the coordinator answers: what ask() tells beside the error."""
    for _ in range(600):
        code, *got = ask()
        if code not in LOADS:
            break
        time.sleep(0.1)
    assert code == 0, f"error {code}"
    return got[0] if got else None


def compact(s):
    return b"\0" if s is None else bytes([len(s) + 1]) + s.encode()


class Data:
    """What was written, as far as it is continued: producers, transactions, members."""

    def __init__(self, rookery, port):
        self.rookery, self.port, self.producers, self.members, self.keys, self.acked = rookery, port, {}, {}, 0, 0

    def command(self, *argv, text=""):
        got = subprocess.run([self.rookery, argv[0], "--bootstrap-server", f"127.0.0.1:{self.port}", *argv[1:]], input=text, capture_output=True,
                             text=True, timeout=120)
        assert got.returncode == 0, f"{' '.join(argv)}: {got.returncode} {got.stdout[-300:]} {got.stderr[-300:]}"
        return got.stdout

    def send(self, topic, lines, *argv):
        self.command("console-producer", "--topic", topic, *argv, text="".join(x + "\n" for x in lines))

    # --- by hand

    def produce(self, c, topic, who, values, partition=0, name=None):
        """The next batch of an idempotent or transactional producer."""
        pid, epoch, seqs = self.producers[who]
        seq = seqs.get((topic, partition), 0)
        records = batch(values, pid, epoch, seq, 0 if name is None else TRANSACTIONAL)
        for _ in range(600):
            code, base, why = c.produce(topic, records, partition, transaction=name)
            if "COORDINATOR_LOAD_IN_PROGRESS" not in str(why):  # the verification of the transaction is retriable
                break
            time.sleep(0.1)
        assert code == 0, f"{who} to {topic}-{partition}: {code} {why}"
        seqs[topic, partition] = seq + len(values)
        return base

    def again(self, c, topic, who, values):
        """The last batch once more: the offset it had."""
        pid, epoch, seqs = self.producers[who]
        code, base, why = c.produce(topic, batch(values, pid, epoch, seqs[topic, 0] - len(values)))
        assert code == 0, f"{who} again: {code} {why}"
        return base

    def begin(self, c, name):
        def ask():
            _, code, pid, epoch = c.call(INIT, 1, string(name) + struct.pack(">i", 900000)).take("ihqh")
            return code, (pid, epoch, {})
        self.producers[name] = patient(ask)

    def add(self, c, name, topic, *partitions):
        pid, epoch, _ = self.producers[name]
        body = string(name) + struct.pack(">qhi", pid, epoch, 1) + string(topic) + struct.pack(f">i{len(partitions)}i", len(partitions), *partitions)

        def ask():
            a = c.call(ADD, 2, body)
            a.take("ii"), a.string(), a.take("i")
            return a.take("ih")[1:]
        patient(ask)

    def offsets(self, c, name, group, topic, offset):
        """A group's offset as part of the transaction."""
        pid, epoch, _ = self.producers[name]
        patient(lambda: c.call(ADD_OFFSETS, 1, string(name) + struct.pack(">qh", pid, epoch) + string(group)).take("ih")[1:])
        body = string(name) + string(group) + struct.pack(">qhi", pid, epoch, 1) + string(topic) + struct.pack(">iiqi", 1, 0, offset, -1) + string("m")

        def ask():
            a = c.call(TXN_COMMIT, 2, body)
            a.take("ii"), a.string(), a.take("i")
            return a.take("ih")[1:]
        patient(ask)

    def end(self, c, name, committed):
        pid, epoch, _ = self.producers[name]
        for _ in range(2):  # the second is answered when the markers of the first are written
            patient(lambda: c.call(END, 2, string(name) + struct.pack(">qhb", pid, epoch, committed)).take("ih")[1:])

    def commit(self, c, group, topic, offset, generation=-1, member="", instance=None):
        body = string(group) + struct.pack(">i", generation) + string(member) + (b"\xff\xff" if instance is None else string(instance))
        body += struct.pack(">i", 1) + string(topic) + struct.pack(">iiqi", 1, 0, offset, -1) + string("why not")

        def ask():
            a = c.call(COMMIT, 7, body)
            a.take("ii"), a.string(), a.take("i")
            return a.take("ih")[1:]
        patient(ask)

    def join(self, c, group, instance, topic):
        """A static member of a classic group, alone in it, for an hour (or until it is fenced)."""
        meta = struct.pack(">hi", 0, 1) + string(topic) + struct.pack(">i", -1)
        ids = {"member": ""}

        def ask():
            body = string(group) + struct.pack(">ii", HOUR // 4, HOUR // 4) + string(ids["member"]) + string(instance) + string("consumer")
            a = c.call(JOIN, 5, body + struct.pack(">i", 1) + string("range") + struct.pack(">i", len(meta)) + meta)
            _, code, generation = a.take("ihi")
            a.string(), a.string()
            ids["member"] = a.string()
            return 14 if code == 79 else code, generation
        generation = patient(ask)
        plan = struct.pack(">hi", 0, 1) + string(topic) + struct.pack(">iii", 1, 0, -1)
        body = string(group) + struct.pack(">i", generation) + string(ids["member"]) + string(instance) + struct.pack(">i", 1)
        patient(lambda: c.call(SYNC, 3, body + string(ids["member"]) + struct.pack(">i", len(plan)) + plan).take("ih")[1:])
        self.members[group] = ids["member"], generation, instance

    def beat(self, c, group):
        member, generation, instance = self.members[group]
        patient(lambda: c.call(BEAT, 3, string(group) + struct.pack(">i", generation) + string(member) + string(instance)).take("ih")[1:])

    def consumer(self, c, group, topic, offset):
        """A member of the consumer protocol comes, commits and leaves."""
        def ask(member, epoch, topics):
            body = b"\0" + compact(group) + compact(member) + struct.pack(">i", epoch) + compact(None) + compact(None) + struct.pack(">i", 60000)
            body += (bytes([2]) + compact(topic) if topics else b"\0") + compact(None) + (b"\1" if epoch == 0 else b"\0") + b"\0"
            a = c.call(GROUP_BEAT, 0, body)
            a.take("b")
            _, code = a.take("ih")
            a.bytes(max(a.take("b") - 1, 0))
            return code, (a.bytes(max(a.take("b") - 1, 0)).decode(), a.take("i"))
        member, epoch = patient(lambda: ask("", 0, True))
        body = b"\0" + compact(group) + struct.pack(">i", epoch) + compact(member) + compact(None) + b"\2" + compact(topic)

        def commit():
            a = c.call(COMMIT, 9, body + b"\2" + struct.pack(">iqi", 0, offset, -1) + compact("kip-848") + b"\0\0\0")
            a.take("bib"), a.bytes(a.take("b") - 1), a.take("b")
            return a.take("ih")[1:]
        patient(commit)
        patient(lambda: ask(member, -1, False))

    def overwrite(self, c, topic, count):
        """Values KEY=N; raw.py's records have no key, so keys are made here."""
        for _ in range(count):
            records = b""
            for i in range(10):
                self.keys += 1
                key = b"k%d" % (self.keys % 37)
                records += keyed(i, key, b"%s=%d %s" % (key, self.keys, b"." * 60))
            code, _, why = c.produce(topic, batch((), payload=records, count=10))
            assert code == 0, f"{topic}: {code} {why}"
            self.acked = self.keys

    # --- all of it

    def write(self, folder):
        with Conn(self.port) as c:
            for topic, (partitions, configs) in TOPICS.items():
                if topic in COMPACTED:
                    configs = {**configs, **SMALL}
                for lives in range(2 if topic == "regrown" else 1, 0, -1):
                    code = c.create(topic, partitions, list(configs.items()))
                    assert code == 0, f"{topic}: {code}"
                    assert c.wait_leader(topic, partitions)
                    if lives > 1:
                        self.send(topic, ["of the first life"] * 50)
                        self.command("topics", "--delete", "--topic", topic)
                        while c.metadata(topic)[1][topic][0] == 0:
                            time.sleep(0.05)
            self.command("topics", "--alter", "--topic", "regrown", "--partitions", "4")
            self.wide(c)
            self.deep(c)
            self.named()
            with open(os.path.join(folder, "cut.json"), "w") as f:
                json.dump({"partitions": [{"topic": "cut", "partition": 0, "offset": 123}], "version": 1}, f)
            self.send("cut", [f"{i} to be cut" for i in range(200)])
            self.command("delete-records", "--offset-json-file", f.name)

    def wide(self, c):
        """Every codec, keys, headers, several partitions."""
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            self.send("codecs", [f"{codec} {i} {'with some text ' * 5}" for i in range(300)], "--compression-codec", codec)
        self.send("keyed", [f"from:{i},of:me\tkey-{i}\tvalue {i}" for i in range(500)], "--reader-property", "parse.key=true", "--reader-property",
                  "parse.headers=true")
        self.send("regrown", [f"of the second life {i}" for i in range(100)])

    def deep(self, c):
        """Producers with a memory, transactions in every state, groups of every kind, compaction."""
        self.producers["idem"] = (*c.producer_id(), {})
        for n in range(5):
            self.produce(c, "idem", "idem", [b"idem %d" % n] * 3)
        for kind in b"\0", b"\1":  # makes the coordinators' topics
            patient(lambda: c.call(FIND, 1, string("x") + kind).take("ih")[1:])
        for name, committed in (("t-done", True), ("t-undone", False), ("t-more", True), ("t-open", None)):
            self.begin(c, name)
            self.add(c, name, "txn", 0, 1)
            for partition in range(2):
                self.produce(c, "txn", name, [name.encode()] * 4, partition, name)
            if committed is not None:
                self.offsets(c, name, "g-copy", "idem", 7 if committed else 9)
                self.end(c, name, committed)
        self.begin(c, "t-empty")
        self.commit(c, "g-simple", "codecs", 17)
        self.join(c, "g-static", "instance-1", "codecs")
        self.commit(c, "g-static", "codecs", 99, self.members["g-static"][1], self.members["g-static"][0], "instance-1")
        self.consumer(c, "g-consumer", "codecs", 1234)
        self.overwrite(c, "wholly", 60)
        for _ in range(300):
            if len(c.read_all("wholly")) < 350:
                break
            time.sleep(0.1)
        else:
            assert False, "the released build did not compact"

    def named(self):
        """Configs of everything that can have some."""
        for argv in (("--topic", "keyed", "--add-config", "flush.messages=9999"), ("--broker", "1", "--add-config", "log.cleaner.threads=2"),
                     ("--broker-defaults", "--add-config", "message.max.bytes=1500000"), ("--group", "g-consumer", "--add-config", "consumer.session.timeout.ms=50000"),
                     ("--client-metrics", "m", "--add-config", "interval.ms=30000,metrics=[org.apache.kafka.producer.]")):
            self.command("configs", "--alter", *argv)


def keyed(delta, key, value):
    body = b"\0" + varint(0) + varint(delta) + varint(len(key)) + key + varint(len(value)) + value + varint(0)
    return varint(len(body)) + body


# --- the look

LOOKS = {"topics": "topics --describe", "topic names": "topics --list", "topic configs": "configs --describe --entity-type topics",
         "all configs of a topic": "configs --describe --topic keyed --all", "broker configs": "configs --describe --entity-type brokers",
         "all configs of the broker": "configs --describe --broker 1 --all", "group configs": "configs --describe --entity-type groups",
         "client metrics": "configs --describe --entity-type client-metrics",
         "groups": "groups --list", "offsets": "consumer-groups --describe --all-groups", "states": "consumer-groups --describe --all-groups --state",
         "members": "consumer-groups --describe --all-groups --members --verbose", "transactions": "transactions list",
         "producers": "transactions describe-producers --topic txn --partition 0", "idempotent producer": "transactions describe-producers --topic idem --partition 0",
         "ends": "get-offsets", "starts": "get-offsets --time -2", "newest times": "get-offsets --time -3", "offsets of a time": "get-offsets --time TIME",
         "features": "features describe", "cluster id": "cluster cluster-id",
         **{f"transaction {x}": f"transactions describe --transactional-id {x}" for x in ("t-done", "t-undone", "t-more", "t-open", "t-empty")}}
# What two moments differ in: epochs that a start raises, levels that later builds know, internal keys (see `allowed`), the ends of what the server itself writes.
MOVES = [(r"\bEpoch: \d+", "Epoch"), (r"SupportedMaxVersion: .*?Finalized", "Finalized"), (r"internal\.segment\.bytes=\d+,", ""), (r"__(consumer_offsets|transaction_state):(\d+):\d+", r"__\1:\2")]


def look(rookery, port, since):
    """{what: lines} as this build's commands tell it."""
    told = {}
    for what, argv in LOOKS.items():
        first, *rest = argv.replace("TIME", str(since)).split()
        got = subprocess.run([rookery, first, "--bootstrap-server", f"127.0.0.1:{port}", *rest], capture_output=True, text=True, timeout=60, stdin=subprocess.DEVNULL)
        text = got.stdout + got.stderr
        for old, new in MOVES:
            text = re.sub(old, new, text)
        lines = [re.sub(r" +", " ", x).strip() for x in text.splitlines()]
        told[what] = [steady(what, x) for x in lines if x] + [f"exit status {got.returncode}"]
    text = subprocess.run([rookery, "log-dirs", "--bootstrap-server", f"127.0.0.1:{port}", "--describe"], capture_output=True, text=True, timeout=60).stdout
    told["directories"] = [f"{d['logDir']} {p['partition']}" for b in json.loads(text.splitlines()[-1])["brokers"] for d in b["logDirs"] for p in d["partitions"]]
    return told


def steady(what, line):
    words = line.split()
    if what.startswith("transaction ") and words[0] == "1":
        return " ".join(words[:7] + words[8:])  # without how long it has lasted
    if what in ("producers", "idempotent producer") and words[0].isdigit():
        return " ".join(words[:2] + words[3:])  # without the coordinator's epoch
    return line


def fetched(c, topic, partition, start):
    """(end, last stable offset, log start, aborted transactions) as a reader of committed records is told them."""
    body = struct.pack(">iiiibii", -1, 0, 0, 1 << 20, 1, 0, -1) + struct.pack(">i", 1) + string(topic)
    a = c.call(FETCH, 11, body + struct.pack(">iiiqqi", 1, partition, -1, start, -1, 1 << 20) + struct.pack(">i", 0) + string(""))
    a.take("ihii"), a.string(), a.take("i")
    _, code, high, stable, first, aborted = a.take("ihqqqi")
    assert code == 0, f"{topic}-{partition}: {code}"
    return high, stable, first, sorted(a.take("qq") for _ in range(max(aborted, 0)))


def records(port, topics):
    """{partition: a line that no byte of its batches and no word about them can change without changing}"""
    told = {}
    with Conn(port) as c:
        for topic, partitions in topics.items():
            for i in range(partitions):
                start = c.end(topic, i, -2)
                if topic in COMPACTED:  # the cleaner goes on: what counts is the last record of each key
                    told[f"{topic}-{i}"] = dict((v.split(b"=")[0], (o, v)) for o, v in c.read_all(topic, i, start))
                else:
                    all = b"".join(x for _, x in c.pieces(topic, i, start))
                    told[f"{topic}-{i}"] = (len(all), hashlib.sha256(all).hexdigest(), fetched(c, topic, i, start))
    return told


def credentials(rookery, properties, to):
    """The SCRAM credentials in the newest snapshot of the metadata of a node that does not run."""
    got = subprocess.run([rookery, "export-metadata", "-c", properties, "-o", to], capture_output=True, text=True, timeout=60)
    assert got.returncode == 0, got.stdout + got.stderr
    newest = max(x for x in os.listdir(to) if x.endswith(".checkpoint"))
    text = subprocess.run([rookery, "dump-log", "--cluster-metadata-decoder", "--files", os.path.join(to, newest)], capture_output=True, text=True, timeout=60).stdout
    return sorted(re.findall(r'payload: (.*"USER_SCRAM_CREDENTIAL_RECORD".*)', text))


def loaded(port):
    """Waits for the coordinators."""
    with Conn(port) as c:
        for name, kind in (("t-open", b"\1"), ("g-static", b"\0")):
            patient(lambda: c.call(FIND, 1, string(name) + kind).take("ih")[1:])
