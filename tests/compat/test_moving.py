"""rookery takes the place of Apache Kafka's nodes, and gives it back (doc/migration.md).

KAFKA_VERSION chooses Kafka's release, from 3.9.1 on.
"""
import contextlib
import glob
import hashlib
import json
import os
import re
import shutil
import struct
import subprocess
import threading
import time

import pytest
from confluent_kafka import Consumer, KafkaException, Producer

from cluster import ROOKERY, ROOT, VERSION, Cluster, libs
from compat import PORT, go_on, same, same_records
from raw import Conn, string
from traffic import PROBE, TOPIC, Load, Probe, check_probes, longest, wait_acks
from upgrading import Release
from waiting import until
import cluster
import data

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("kafka_libs", "namespace"), pytest.mark.time_limit(1500)]
RELEASE = tuple(map(int, VERSION.split(".")[:2]))
SHARES, SHARE_BEAT, LOGINS = RELEASE >= (4, 2), 76, 9094  # before 4.2 share groups were a preview, and off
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
    return m.start(300) and m.cluster.whole(300)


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

class Tools:
    """Kafka's commands of that release, in one JVM."""
    CLASS = {"topics": "TopicCommand", "configs": "ConfigCommand", "acls": "AclCommand", "transactions": "TransactionsCommand", "get-offsets": "GetOffsetShell",
             "consumer-groups": "consumer.group.ConsumerGroupCommand", "share-groups": "consumer.group.ShareGroupCommand",
             "console-consumer": "consumer.ConsoleConsumer", "console-share-consumer": "consumer.ConsoleShareConsumer"}

    def __init__(self, folder):
        self.to, source = os.path.join(folder, "tool"), os.path.join(folder, "Tools.java")
        shutil.copy(os.path.join(ROOT, "tests/interop/kafka/Tools.java"), source)
        if RELEASE < (4, 4):  # some are in Scala, which keeps the standard output that it finds first
            rewrite(source, lambda b: b.replace(b"utils.internals.Exit", b"utils.Exit").replace(b"System.setErr(err);", b"System.setErr(err); scala.Console$.MODULE$.setOutDirect(out);"))
        self.jvm = subprocess.Popen(["java", "-Xmx400m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp", libs() + "/*",
                                     "-Dlog4j2.configurationFile=" + os.path.join(ROOT, "tests/interop/kafka/log4j2.properties"), source],
                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=open(self.to + ".log", "w"), text=True)

    def __call__(self, line):
        """Its standard output; it has to end well."""
        name, *argv = line.split()
        scala = RELEASE < {"configs": (4, 4), "acls": (4, 0)}.get(name, (0,))
        print(self.to, ("kafka.admin." if scala else "org.apache.kafka.tools.") + self.CLASS[name], "--bootstrap-server", f"127.0.0.1:{PORT}", *argv,
              sep="\t", file=self.jvm.stdin, flush=True)
        code, out = self.jvm.stdout.readline(), open(self.to + ".out").read()
        assert code == "0\n" and out and "Exception" not in out, f"{line}: {out[-400:]} {open(self.to + '.err').read()[-400:]}"
        return [" ".join(x.split()) for x in out.splitlines() if x.strip()]


class Written(data.Data):
    """What the release has of it."""
    jobs = 0

    def wide(self, c):
        super().wide(c)
        self.send("stamped", [f"with the server's time and codec {i}" for i in range(100)], "--compression-codec", "gzip")

    def share_beat(self, c, epoch):
        """Of a member of a share group that stays through all: its epoch."""
        def ask():
            a = c.call(SHARE_BEAT, 1, b"\0" + data.compact("s-stays") + data.compact("m") + struct.pack(">i", epoch) + b"\0\2" + data.compact("cut") + b"\0")
            code = a.take("bih")[2]
            a.bytes(max(a.take("B") - 1, 0)), a.bytes(max(a.take("B") - 1, 0))
            return code, a.take("i")
        return data.patient(ask)

    def leave_work(self):
        """What the next server finds under way: a transaction, a producer's last batch, and two released records among finished ones."""
        with Conn(PORT) as k:
            self.begin(k, "t-open"), self.add(k, "t-open", "txn", 0), self.produce(k, "txn", "t-open", [b"open again"], 0, "t-open")
            self.last = self.produce(k, "idem", "idem", [b"last"] * 3)
            if SHARES:
                assert k.produce("jobs", data.batch([b"job"] * 6))[0] == 0
                self.jobs += 6
                said = self.command("verifiable-share-consumer", "--topic", "jobs", "--group-id", "s-jobs", "--max-messages", "6", "--acknowledgement-mode", "sync",
                                    "--ack-pattern", "accept,release,reject,accept,release,accept")
                assert sum(e["count"] for e in map(json.loads, said.splitlines()) if e["name"] == "offsets_acknowledged" and e["success"]) == 6, said

    def go_on(self, check, what, tools):
        go_on(check, self, what)
        if SHARES:
            got = tools("console-share-consumer --topic jobs --group s-jobs --max-messages 2 --timeout-ms 120000 --property print.offset=true --property print.delivery=true")
            got = [x for x in got if x.endswith("job")]
            check(f"{what}: Kafka's share consumer gets the released records, for the second time", got == [f"Offset:{self.jobs - n} Delivery:2 job" for n in (5, 2)], "; ".join(got))
            check(f"{what}: and its group has no others left", until(lambda: re.search(r"jobs +0 +\d+ +0\n", self.command("share-groups", "--describe", "--group", "s-jobs"))))
            with Conn(PORT) as k:
                was, self.epoch = self.epoch, self.share_beat(k, self.epoch)
            check(f"{what}: a member is still in its share group", self.epoch >= was)
        good, bad = (ours("broker-api-versions", "--bootstrap-server", f"127.0.0.1:{LOGINS}", "--command-config", self.login(x))[0] for x in ("secret", "wrong"))
        check(f"{what}: a user of SCRAM logs in, by its password alone", (good, bad) == (0, 1))

    def login(self, password):
        with open(os.path.join(self.folder, "login"), "w") as f:
            f.write(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.username=ann\nsasl.password={password}\n")
        return f.name

    def consumer(self, *how):
        if RELEASE >= (4, 0):
            super().consumer(*how)

    def named(self):
        self.command("configs", "--alter", "--topic", "keyed", "--add-config", "flush.messages=9999")
        self.command("configs", "--alter", "--broker-defaults", "--add-config", "message.max.bytes=1500000")
        self.command("configs", "--alter", "--user", "ann", "--add-config", "SCRAM-SHA-256=[password=secret]")
        self.command("configs", "--alter", "--user", "ann", "--add-config", "producer_byte_rate=123456")
        self.command("acls", "--add", "--allow-principal", "User:ann", "--operation", "Read", "--topic", "keyed")
        if SHARES:
            self.command("configs", "--alter", "--group", "s-jobs", "--add-config", "share.auto.offset.reset=earliest")
            with Conn(PORT) as k:
                self.epoch = self.share_beat(k, 0)
                while "cut:0" not in self.command("share-groups", "--describe", "--members", "--group", "s-stays"):
                    time.sleep(0.2)
                    self.epoch = self.share_beat(k, self.epoch)


def theirs(tools):
    """What Kafka's own commands and consumer read."""
    lines = ["topics --describe", "configs --describe --entity-type topics", "configs --describe --entity-type users", "configs --describe --broker-defaults", "acls --list",
             "consumer-groups --describe --all-groups", "consumer-groups --describe --all-groups --state", "transactions list", "get-offsets --exclude-internal-topics"]
    lines += ["share-groups --describe --all-groups", "share-groups --describe --all-groups --members", "share-groups --list --state"] * SHARES
    read = "console-consumer --consumer-property enable.auto.commit=false --timeout-ms 120000 " + " ".join(f"--property print.{x}=true" for x in ("timestamp", "offset", "headers", "key"))
    lines.append(f"{read} --topic txn --partition 0 --offset 0 --max-messages 8 --isolation-level read_committed")
    with Conn(PORT) as k:
        for topic in "codecs", "keyed", "idem", "cut", "regrown", "stamped":
            for i in range(len(k.metadata(topic)[1][topic][1])):
                if count := k.end(topic, i) - k.end(topic, i, -2):
                    lines.append(f"{read} --topic {topic} --partition {i} --offset earliest --max-messages {count}")
    return {"kafka-" + x.replace(read, "console-consumer"): tools(x) for x in lines}


def state(tools, topics, since):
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
    # Kafka finds no record by its time in a log whose first segment was compacted to nothing.
    told["offsets of a time"] = [x for x in told["offsets of a time"] if not x.startswith("wholly:")]
    told.update(theirs(tools))
    for what in "topics", "kafka-topics --describe":
        told[what] = [re.sub(r"(?<=Configs: ).*", lambda x: ",".join(sorted(x[0].split(","))), line) for line in told[what]]
    return told, data.records(PORT, topics)


def equal(check, what, then, now):
    same(check, f"{what}: topics, configs, groups{', share groups' * SHARES}, transactions, ACLs, users, quotas and what Kafka's consumer reads are as they were", then[0], now[0])
    same_records(check, f"{what}: so is every record, offset and aborted transaction", then[1], now[1])


def test_one(scratch, check):
    """A node on two disks with data of every kind, stopped and killed, is the same under rookery and under Kafka again."""
    if RELEASE < (4, 1):
        data.SMALL["segment.bytes"] = data.SMALL.pop("internal.segment.bytes")
    if RELEASE < (4, 0):
        del data.LOOKS["group configs"]
    data.MOVES.append((r"__share_group_state:(\d+):\d+", r"__share_group_state:\1"))
    data.TOPICS.update(jobs=(1, {}), stamped=(1, {"message.timestamp.type": "LogAppendTime", "compression.type": "lz4"}))
    data.TOPICS["half"][1]["cleanup.policy"] = "compact,delete"
    stays = [f"group.share.{x}session.timeout.ms={data.HOUR}" for x in ("", "max.")] + [f"group.share.{x}heartbeat.interval.ms=500" for x in ("", "min.")]
    c, m = alone(scratch, *stays * SHARES, "log.cleaner.backoff.ms=50", "metadata.log.max.record.bytes.between.snapshots=4000", "super.users=User:ANONYMOUS",
                 "log.flush.start.offset.checkpoint.interval.ms=100", "log.initial.task.delay.ms=100",  # or a kill -9 undoes DeleteRecords
                 "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", dynamic=RELEASE >= (4, 0))
    with open(m.properties, "a") as f:
        f.write(f"""listeners=PLAINTEXT://{m.addr}:{PORT},CONTROLLER://{m.addr}:9093,SASL_PLAINTEXT://{m.addr}:{LOGINS}
advertised.listeners=PLAINTEXT://{m.addr}:{PORT},SASL_PLAINTEXT://{m.addr}:{LOGINS}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-256
listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
""")
    tools = Tools(scratch)
    assert becomes(m, "kafka"), m.words()
    d, since = Written(ROOKERY, PORT), int(time.time() * 1000)
    d.now, d.folder = ROOKERY, scratch
    d.write(scratch)
    topics = {t: 4 if t == "regrown" else many for t, (many, _) in data.TOPICS.items()}
    for how, end in (("killed", m.kill), ("stopped", m.term)):
        d.leave_work()
        before = state(tools, topics, since)
        end()
        was = files(m)
        code, said = ours("storage", "inspect", m.data, m.data + "2")
        check(f"Kafka is {how}: inspect tells what it has, and changes nothing", code == 0 and f"Kafka's format: {12 + SHARES} topics" in said and files(m) == was, said if code else "")
        if not check(f"{how}: rookery starts in its place, and says so", becomes(m, "rookery") and "Imported the metadata log" in m.words(), m.words()[-400:] * (not m.runs())):
            return
        equal(check, f"{how}, then rookery", before, state(tools, topics, since))
        d.go_on(check, f"{how}, then rookery", tools)
        d.leave_work()
        d.command("configs", "--alter", "--topic", "cut", "--add-config", f"retention.ms={1000000000 + len(how)}")
        d.command("acls", "--add", "--allow-principal", f"User:{how}", "--operation", "Write", "--topic", "cut")
        before = state(tools, topics, since)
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
        equal(check, "Kafka again", before, state(tools, topics, since))
        d.go_on(check, "Kafka again", tools)


# --- configs that Kafka does not know

def test_settings(scratch, check):
    """write.caching and share.delivery.delay.ms, set by an earlier release and by this one, outlive Kafka's snapshots."""
    c, m = alone(scratch, "metadata.log.max.record.bytes.between.snapshots=500", "log.write.caching=true")
    earlier, delay = Release("13fcf5c5900636c83b92800019a21f358fc4c8f5", 2).program(), "share.delivery.delay.ms"

    def configs(*argv):
        code, said = ours("configs", "--bootstrap-server", c.bootstrap(), *argv)
        assert code == 0, said
        return said

    def own(kind, name):
        found = re.search(rf"^ *(?:write\.caching|{delay})=(\S+)", configs("--describe", "--entity-type", kind, "--entity-name", name), re.M)
        return found and found[1]

    def run(program):
        cluster.ROOKERY = program
        assert becomes(m, "rookery"), m.words()[-800:]

    def snapshots():
        return sorted(glob.glob(m.data + "/__cluster_metadata-0/*.checkpoint"))

    def through_kafka(meanwhile=lambda: None):
        assert m.term() == 0 and not errors(m), errors(m)
        code, said = ours("storage", "give-back", "-c", m.properties)
        assert code == 0 and becomes(m, "kafka"), said + m.words()[-800:]
        meanwhile()
        before = snapshots()
        check("Kafka writes a snapshot", until(lambda: snapshots()[-1:] != before[-1:], 120))
        m.term()
        run(ROOKERY)

    def recreate():
        with m.conn(30) as k:
            assert k.delete_topic("remade") == 0
        assert c.create("remade", 1, 1) == 0

    run(earlier)
    assert c.create("old", 1, 1, **{"write.caching": "false"}) == 0
    configs("--alter", "--group", "old", "--add-config", delay + "=250")
    through_kafka()
    got = own("topics", "old"), own("groups", "old")
    check("give-back keeps the configs that an earlier release wrote", got == ("false", "250"), str(got))
    for topic in "new", "remade", "unset":
        assert c.create(topic, 1, 1, **{"write.caching": "false"}) == 0
    configs("--alter", "--topic", "unset", "--delete-config", "write.caching")
    configs("--alter", "--group", "new", "--add-config", delay + "=0")
    through_kafka(recreate)
    got = [own("topics", t) for t in ("old", "new")] + [own("groups", g) for g in ("old", "new")]
    check("the configs of this release survive too", got == ["false", "false", "250", "0"], str(got))
    got = own("topics", "remade"), own("topics", "unset")
    check("a deleted config stays deleted, and a topic that Kafka re-created inherits nothing", got == (None, None), str(got))
    check("the carriers are not listed as quotas", "rookery-config" not in configs("--describe", "--entity-type", "users"))


# --- mirrors

@contextlib.contextmanager
def mirror_source(c):
    """Runs a source cluster whose topic `orders` has three records. Yields a function that runs cluster-mirrors on c."""
    source, config = os.path.join(c.folder, "source.properties"), os.path.join(c.folder, "mirror.properties")
    with open(source, "w") as f:
        f.write("process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://127.0.0.1:9192,CONTROLLER://127.0.0.1:9193\n"
                f"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@127.0.0.1:9193\nlog.dirs={c.folder}/source\n")
    with open(config, "w") as f:
        f.write("bootstrap.servers=127.0.0.1:9192\nthrottled.rate=12345678\nssl.key.password=opensesame\n")

    def mirrors(*argv):
        return ours("cluster-mirrors", "--bootstrap-server", c.bootstrap(), "--mirror", "dr", *argv, *["--mirror-config", config] * ("--create" in argv))

    assert ours("storage", "format", "-t", "c291cmNlLWNsdXN0ZXItMQ", "-c", source)[0] == 0
    with open(source + ".log", "w") as log, subprocess.Popen([ROOKERY, "server", source], stdout=log, stderr=log) as server:
        try:
            assert until(lambda: ours("topics", "--bootstrap-server", "127.0.0.1:9192", "--create", "--topic", "orders")[0] == 0)
            with Conn(9192) as k:
                assert until(lambda: k.produce("orders", data.batch([b"a", b"b", b"c"]))[0] == 0)
            yield mirrors
        finally:
            server.kill()
            c.close()


def succeeds(result):
    assert result[0] == 0, result[1]
    return result[1]


def orders(m):
    with m.conn(30) as k:
        return k.fetch("orders", 0)[0] == 0 and b"".join(value for _, value in k.read_all("orders"))


def test_mirror(scratch, check):
    """give-back is refused while a topic is mirrored. After a stop, Kafka serves the topic and keeps the mirror's metadata."""
    c, m = alone(scratch, "metadata.log.max.record.bytes.between.snapshots=500", "metadata.max.retention.bytes=1")

    def stored():
        topic = succeeds(ours("configs", "--bootstrap-server", c.bootstrap(), "--describe", "--all", "--topic", "orders"))
        return json.loads(succeeds(mirrors("--describe", "--json")))["mirrors"][0]["configs"], dict(re.findall(r"^ *(mirror\.\S+?)=(\S*)", topic, re.M))

    def snapshots():
        return sorted(glob.glob(m.data + "/__cluster_metadata-0/*.checkpoint"))

    with mirror_source(c) as mirrors:
        assert becomes(m, "rookery"), m.words()[-800:]
        succeeds(mirrors("--create"))
        succeeds(mirrors("--start", "--topics", "orders"))
        assert until(lambda: orders(m) == b"abc") and m.term() == 0
        before, exported = files(m), os.path.join(scratch, "exported")
        for want, *argv in (1, "storage", "give-back"), (1, "export-metadata", "-o", exported), (0, "storage", "inspect"):
            code, said = ours(*argv, "-c", m.properties)
            good = code == want and "1 read-only mirror topic, orders" in said
            check(f"{argv[argv[0] == 'storage']} names the mirror topic and exits with {want}", good, "" if good else said)
        changed = [path for path, _ in files(m).items() ^ before.items() if not path.endswith("-lock")]
        check("the refusals change no file", not changed and not os.path.exists(exported), " ".join(changed))

        newest = snapshots()[-1]
        assert becomes(m, "rookery") and until(lambda: newest not in snapshots(), 60), snapshots()  # the log was trimmed past it
        assert m.term() == 0
        check("give-back is also refused when only a snapshot has the state", "mirror topic, orders" in ours("storage", "give-back", "-c", m.properties)[1])
        assert becomes(m, "rookery")
        succeeds(mirrors("--stop", "--topics", "orders"))
        configs, state = stored()
        assert configs["throttled.rate"] == "12345678" and state["mirror.state"] == "STOPPED" and len(state) == 7, (configs, state)
        assert m.term() == 0
        succeeds(ours("storage", "give-back", "-c", m.properties))
        assert becomes(m, "kafka"), m.words()[-800:]
        check("after a stop, Kafka reads the topic", until(lambda: orders(m) == b"abc", 60))
        with m.conn(30) as k:
            check("Kafka appends to it", k.produce("orders", data.batch([b"d"]))[:2] == (0, 3))
            check("Kafka's producer IDs are past the gap", k.producer_id()[0] >= 1 << 40)
        before = snapshots()
        check("Kafka writes a snapshot", until(lambda: snapshots()[-1:] != before[-1:], 120))
        m.term()
        assert becomes(m, "rookery"), m.words()[-800:]
        check("rookery still has the mirror's definition and the topic's state", stored() == (configs, state))
        check("and all records", until(lambda: orders(m) == b"abcd"))
        check("neither server logged an error or the password", not m.errors() and "opensesame" not in m.words(all=True), "; ".join(m.errors()))


def test_mirror_nodes(scratch, check):
    c = Cluster(scratch, ["kafka", "rookery"], roles={1: "controller", 2: "broker"}, dynamic=True, flat=True, lines=ALONE)
    observer, broker = c.add("rookery", "controller"), c[2]
    with mirror_source(c) as mirrors:
        c.format()
        check("Kafka's controller registers a broker with the capability", c.start(240))
        check("and a controller", until(lambda: "Controller 3 registered" in observer.words(), 60))
        code, said = mirrors("--create")
        check("creating a mirror under Kafka's controller is refused", code == 1 and "controller does not support mirroring" in said, said.strip()[-200:])
        observer.term(), c[1].term()
        assert becomes(c[1], "rookery") and c.active()
        succeeds(mirrors("--create"))
        succeeds(mirrors("--start", "--topics", "orders"))
        assert until(lambda: orders(broker) == b"abc") and broker.term() == 0
        shutil.rmtree(broker.data)
        broker.kind = "kafka"
        c.format(broker)
        broker.start()
        check("Kafka's broker cannot register in place of a replica", until(lambda: "has a replica of topic orders of mirror dr" in c[1].words(), 240))


# --- what is refused

def rewrite(path, change):
    os.chmod(path, 0o644)
    with open(path, "rb") as f:
        old = f.read()
    with open(path, "wb") as f:
        f.write(change(old))


def test_refusals(scratch, check):
    c, m = alone(scratch, "metadata.log.max.record.bytes.between.snapshots=2000")
    meta, disks = m.data + "/__cluster_metadata-0/", (m.data, m.data + "2")

    def refused(what, words):
        was = files(m)
        code, said = ours("server", m.properties)
        fatal = [x for x in said.splitlines() if (" FATAL " in x or " ERROR " in x) and "nothing was started" not in x]
        looked = ours("storage", "inspect", "-c", m.properties)
        check(f"{what}: one line, and nothing is changed", code == 1 and len(fatal) == 1 and re.search(words, fatal[0]) and looked[0] == 1 and re.search(words, looked[1])
              and (m.runs() or files(m) == was), " ".join(fatal).replace(scratch, "")[26:])

    def newest(pattern):
        return max(glob.glob(meta + pattern))
    assert becomes(m, "kafka"), m.words()
    for i in range(40):
        assert c.create(f"t{i}", 1, 1) == 0
    with m.conn() as k:
        assert k.wait_leader("t0") and all(k.produce("t0", data.batch([b"." * 1000]))[0] == 0 for _ in range(20))
    refused("Kafka runs on it", "in use")
    m.term()
    t0, = glob.glob(m.data + "*/t0-0")
    kept = [shutil.copytree(x, os.path.join(scratch, f"kept{i}")) for i, x in enumerate(disks)]
    for what, words, hurt in (
            ("the log is half copied", "beyond the end of the log", lambda: rewrite(newest("*.log"), lambda b: b[:-100])),
            ("a byte of it is another", "is damaged", lambda: rewrite(newest("*.log"), lambda b: b[:80] + bytes([b[80] ^ 1]) + b[81:])),
            ("the checkpoint is half copied", "damaged|truncated", lambda: rewrite(newest("*.checkpoint"), lambda b: b[:len(b) // 2])),
            ("the vote is missing", "quorum-state is missing", lambda: os.remove(meta + "quorum-state")),
            ("a partition is not copied", "t0-0 is missing", lambda: shutil.rmtree(t0)),
            ("a partition is half copied", "t0-0 is truncated", lambda: rewrite(max(glob.glob(t0 + "/*.log")), lambda b: b[:-100])),
            ("a disk is missing", "data2 has no meta.properties. If its disk is not mounted, mount it", lambda: shutil.rmtree(disks[1])),
            ("the metadata's disk is not mounted", "data has no meta.properties. If its disk is not mounted, mount it", lambda: (shutil.rmtree(disks[0]), os.mkdir(disks[0]))),
            ("a disk is another node's", "belongs to node 7", lambda: rewrite(disks[1] + "/meta.properties", lambda b: b.replace(b"node.id=1", b"node.id=7"))),
            ("the file names remote storage", "no object store is configured", lambda: rewrite(m.properties, lambda b: b + b"remote.log.storage.system.enable=true\n")),
            ("a disk is another cluster's", "belongs to cluster", lambda: rewrite(disks[1] + "/meta.properties", lambda b: b.replace(b"AAAAQ", b"AAABQ"))),
            ("the file is of ZooKeeper's time", "migrate its cluster to KRaft",
             lambda: rewrite(m.properties, lambda b: f"broker.id=1\nport=9092\nlog.dir={m.data}\nzookeeper.connect=localhost:2181\n".encode())),
            ("it is of ZooKeeper's time", "migrate its cluster to KRaft",
             lambda: rewrite(disks[0] + "/meta.properties", lambda b: b.replace(b"version=1", b"version=0").replace(b"node.id", b"broker.id")))):
        hurt()
        refused(what, words)
        m.configure()
        for x, y in zip(disks, kept):
            shutil.rmtree(x, ignore_errors=True)
            shutil.copytree(y, x)
    was = {os.path.basename(k): v for k, v in files(m).items() if k.startswith(meta)}
    rewrite(max(glob.glob(t0 + "/*.log")), lambda b: b[:-100])
    os.remove(t0 + "/../recovery-point-offset-checkpoint"), os.remove(t0 + "/../.kafka_cleanshutdown")
    check("mended as a line has said, it starts", becomes(m, "rookery") and c.in_sync([f"t{i}" for i in range(40)], 1))
    with m.conn() as k:
        check("with the whole records of a half-copied partition", len(k.read_all("t0")) == 19)
    check("and keeps every file of Kafka's log", was == {os.path.basename(k): v for k, v in files(m).items() if k.startswith(meta + "kafka/")})
    m.term(), os.chown(meta, 65534, 65534)
    was, (code, said) = files(m), ours("storage", "give-back", "-c", m.properties)
    check("root does not give back what is another user's", code == 1 and "run this command as" in said and files(m) == was, said.strip().replace(scratch, ""))


def test_strangers(scratch, check):
    """What only the cluster can tell."""
    c = Cluster(scratch, ["rookery"] * 3, {2: "broker", 3: "broker"}, flat=True, lines=ALONE)
    c.format()
    assert c.start() and c[3].term() == 0
    m = c[3]
    for what, words, change in (("a node of another cluster", "another cluster", lambda: rewrite(m.data + "/meta.properties", lambda b: b.replace(b"AAAAQ", b"AAABQ"))),
                                ("the copy of a node that runs elsewhere", "Another broker with this node.id is running",
                                 lambda: (shutil.rmtree(m.data), shutil.copytree(c[2].data, m.data), m.configure("node.id=2")))):
        change(), m.start()
        said = until(lambda: re.search(rf".*{words}.*", m.words()), 20)
        m.kill()
        with c[1].conn() as k:
            check(f"{what} is told so, and the cluster is as it was", said and c[2].runs() and k.metadata()[0][2][0] == c[2].addr, said[0][26:] if said else m.words())


def test_apart(scratch, check):
    """A controller and a broker, of which one at a time is Kafka's."""
    c = Cluster(scratch, ["kafka", "rookery"], {1: "controller", 2: "broker"}, flat=True, lines=[*ALONE, "metadata.log.max.record.bytes.between.snapshots=1000"])
    c.release, sent = VERSION[:3], []
    c.format()
    assert c.start(240)
    for m, kind in (c[1], "rookery"), (c[2], "kafka"), (c[2], "rookery"), (c[1], "kafka"):
        sent.append(f"t{len(sent)}")
        assert c.create(sent[-1], 1, 1) == 0 and c.in_sync(sent, 1)
        with c[2].conn() as k:
            assert until(lambda: k.produce(sent[-1], data.batch([b"one"]))[0] == 0)
        m.term()
        code, said = ours("storage", "give-back" if kind == "kafka" else "inspect", "-c", m.properties)
        good = code == 0 and becomes(m, kind) and c.in_sync(sent, 1) and c.create("after-" + sent[-1], 1, 1) == 0
        if not check(f"a {m.roles} alone becomes {kind}'s", good, "" if good else said + m.words()[-600:]):
            return
        with c[2].conn() as k:
            check("and all records are there", all(until(lambda: k.fetch(t, 0)[0] == 0) and len(k.read_all(t)) == 1 for t in sent) and not errors(m), errors(m))


def test_large(scratch, check):
    """Kafka would need minutes to make them: rookery does, and writes Kafka's files."""
    c, m = alone(scratch, "metadata.log.max.record.bytes.between.snapshots=1000000000", "initial.broker.registration.timeout.ms=600000")  # on a busy machine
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
    check("a large log is taken over", good and records > 500000, f"{records} records in {time.monotonic() - began:.2f} s, {m.cpu():.2f} s of CPU" if good else m.words())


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


BUSY = [TOPIC, PROBE, "books", "__consumer_offsets", "__transaction_state"]


def chapter(title):
    with open(os.path.join(ROOT, "doc/migration.md")) as f:
        return re.search(rf"^## {title}\n.*?^```sh\n(.*?)^```", f.read(), re.M | re.S)[1].splitlines()


def replace(m, kind, lines):
    """The page's lines for one node; where it starts or stops a server, that is done here."""
    for line in lines:
        words = line.split("#")[0].replace("server.properties", m.properties).replace("node1:9092", m.cluster.bootstrap()).split()
        if "stop" in line.split():
            code, said = m.term() not in (0, 143), "it does not stop"
        elif line.startswith(("rookery server ", "kafka-server-start.sh ")):
            began, serves = time.monotonic(), becomes(m, kind)
            if serves:
                print(f"#   node {m.id} serves after {time.monotonic() - began:.0f} s, of which it had a processor for {m.cpu():.1f} s", flush=True)
            code = not (serves and m.cluster.in_sync(BUSY, seconds=300))
            behind = [f"{t}-{i} led by {leader} ({m.cluster[leader].kind}), in sync {isr}" for t, parts in m.cluster.state(*BUSY).items() for i, leader, _, isr in parts if len(isr) < 3]
            said = f"{'; '.join(behind)}; load {os.getloadavg()[0]:.0f}; {m.words()[-600:]}"
        else:
            code, said = ours(*words[1:])
        if code:
            return f"{line}: {said}"
    return ""


def test_live(scratch, check):
    """Three nodes are replaced one by one, and back, with the page's commands, under writes, transactions and a group."""
    c = Cluster(scratch, ["kafka"] * 3, dynamic=RELEASE >= (4, 0), lines=["metadata.log.max.record.bytes.between.snapshots=5000"])
    c.format()
    assert c.start(240) and [c.create(t, 3) for t in (TOPIC, PROBE, "books")] == [0] * 3 and c.in_sync([TOPIC, PROBE, "books"])
    probes, books, load = [Probe(c, check, i) for i in range(3)], Books(c.bootstrap()), Load(c, check, 3, 2, 360000, 1800)
    for q in (*probes, books):
        q.start()
    end = time.time() + 120
    while not books.read and time.time() < end:
        time.sleep(0.2)
    for kind, title in (("rookery", "Replace a node"), ("kafka", "Return to Kafka")):
        for m in c.members:
            since, wrong = time.monotonic(), replace(m, kind, chapter(title))
            good = not wrong and wait_acks(probes, time.monotonic(), 60)
            pause = max(longest(q.acks, since, time.monotonic()) for q in probes)
            if not check(f"node {m.id} is {kind}'s now", good, wrong or f"in sync after {time.monotonic() - since:.0f} s, longest pause in acknowledged "
                         f"writes {pause * 1000:.0f} ms, load {os.getloadavg()[0]:.0f}"):
                return
            check("a topic is made under it", c.create(f"under-{kind}-{m.id}") == 0 and not errors(m), errors(m))
    books.over.set(), books.join(400), load.finish()
    for q in probes:
        q.stop.set(), q.join(20)
    load.check()
    check_probes(c, check, probes)
    check("the group has read each committed transaction once, in order, and no other", books.read == books.committed != [] and not books.wrong,
          f"{len(books.committed)} committed, {len(books.read)} read {' '.join(books.wrong)}")
    check("Kafka has all topics", sum("under-" in x for x in c.tool("kafka-topics", "--list")[1].split()) == 6)
