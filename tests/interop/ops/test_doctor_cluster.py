"""rookery cluster doctor, balance and drain, and rookery top.

Nodes keep their data on file systems of their own (tmpfs), so that what the doctor says of disks does not depend on the machine's.
Lines "fix:" and "or:" are run by bash as they are printed. Of lines "on HOST:" the test plays the machine's part.
"""
import functools
import glob
import json
import os
import re
import resource
import shutil
import signal
import struct
import subprocess
import sys
import threading
import time

import pytest
from confluent_kafka import Consumer, KafkaException, Producer

import waiting
from cluster import BROKER, CLUSTER, INTEROP, ROOKERY, Cluster, Member, sh
from current import check
from raw import Closed, batch, record, string
from traffic import TOPIC, Load

pytestmark = [pytest.mark.usefixtures("namespace"), pytest.mark.time_limit(900)]
ENV = {**os.environ, "PATH": os.path.dirname(ROOKERY) + ":" + os.environ["PATH"]}
QUICK = ("auto.leader.rebalance.enable=false", "replica.lag.time.max.ms=10000", "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0",
         "log.segment.delete.delay.ms=0", "replica.fetch.max.bytes=131072", "replication.quota.window.num=3")
MB = 1000000
until = functools.partial(waiting.until, pause=0.2)
c = None


class Node(Member):
    before, http = (), True  # before: what its command line begins with

    def __init__(self, *how):
        super().__init__(*how)
        self.disk = os.path.join(self.folder, "disk")
        self.data = os.path.join(self.disk, "data")
        os.makedirs(self.disk)
        sh("mount", "-t", "tmpfs", "-o", "size=4T", "none", self.disk)

    def configure(self, *extra):
        super().configure(*extra)
        if self.kind == "rookery" and self.http:
            self.set(f"rookery.http.listeners={self.addr}:9644")

    def set(self, *lines):
        with open(self.properties, "a") as f:
            f.write("".join(x + "\n" for x in lines))

    def argv(self):
        return [*self.before, *super().argv()]

    def restart(self):
        self.term()
        self.start(120)

    def holds(self, topic):
        """Bytes of its segments, as the file system tells."""
        def size(path):
            try:
                return os.path.getsize(path)
            except OSError:
                return 0
        return {os.path.basename(d): sum(map(size, glob.glob(d + "/*.log"))) for d in glob.glob(f"{self.data}/{topic}-*") if "delete" not in d[-7:]}


def begin(kinds, roles=None, racks="", lines=(), start=True):
    global c
    Cluster.member = Node
    c = Cluster(os.getcwd(), kinds, roles, lines=(*QUICK, *lines))
    for m, rack in zip(c.members, racks):
        m.extra = [f"broker.rack={rack}"]
    c.format()
    if start and not c.start():
        raise OSError("the cluster does not start")


def argv(*words):
    return [ROOKERY, *map(str, words), "--bootstrap-server", c.bootstrap(), *c.admin]


def run(*words):
    got = subprocess.run(argv(*words), capture_output=True, text=True, timeout=600, stdin=subprocess.DEVNULL)
    if "ROOKERY_KEEP" in os.environ:
        print("# " + " ".join(map(str, words)) + f": {got.returncode}\n" + "".join(f"#   {x[:250]}\n" for x in (got.stdout + got.stderr).splitlines()[:40]), end="")
    if got.returncode not in (0, 1, 2) or "Sanitizer" in got.stderr or "runtime error" in got.stderr:
        check.no(f"{words} broke: {got.returncode} {got.stderr[-600:]}")
    return got


def configs(*words):
    got = run("configs", "--alter", *words)
    assert got.returncode == 0, got.stderr


def fill(topic, partition, size):
    """So many bytes, in batches of 100 kB."""
    one = batch([b"x" * 10000] * 10)
    for _ in range(size // 100000):
        def written():
            leader = dict((i, leader) for i, leader, _, _ in c.state(topic).get(topic, []))
            with c[leader.get(partition, 1)].conn(30) as conn:
                return conn.produce(topic, one, partition)[0] == 0
        assert until(written)


def create(topic, assigned, **more):
    assert c.create(topic, assigned=assigned, **more) == 0 and c.in_sync([topic], len(assigned[0]))


def placed(*topics):
    return {(t, i): replicas for t, parts in c.state(*topics).items() for i, _, replicas, _ in parts}


# --- the doctor

def doctor(*words, sample=1):
    return run("cluster", "doctor", "--sample", sample, *words)


def findings(got):
    """[[the finding, its other lines...]]"""
    return [x.splitlines() for x in re.split(r"\n(?! )", got.stdout) if x]


def play(line):
    """Does what a line says; False: it failed."""
    kind, _, what = line.strip().partition(": ")
    if kind in ("fix", "or"):
        got = subprocess.run(["bash", "-c", what], env=ENV, capture_output=True, text=True, timeout=600)
        if got.returncode or "ROOKERY_KEEP" in os.environ:
            print(f"# {what}: {got.returncode}\n" + "".join(f"#   {x}\n" for x in (got.stdout + got.stderr).splitlines()[-20:]), end="")
        return got.returncode == 0
    m = next(m for m in c.members if kind == "on " + m.addr)
    for step in what.split("  # ")[0].split("; "):
        if step == "systemctl restart rookery":
            m.restart()
        elif step == "timedatectl set-ntp true":
            m.before = ()
            m.restart()
        elif step.startswith("echo "):
            sh("bash", "-c", step.replace("/etc/rookery/server.properties", m.properties))
        else:
            return False
    return True


def find(what, only, pattern, *words, sample=1):
    last = []

    def found():
        last[:] = [doctor("--only", only, *words, sample=sample)]
        return any(re.search(pattern, f[0]) for f in findings(last[0]))
    good = until(found) and last[0].returncode == 1
    check(f"{what}: found", good, "" if good else repr(last[0].stdout + last[0].stderr))
    return next((f for f in findings(last[0]) if re.search(pattern, f[0])), None)


def gone(what, only, *words, sample=1):
    last = []

    def silent():
        last[:] = [doctor("--only", only, *words, sample=sample)]
        return last[0].returncode == 0 and last[0].stdout == ""
    good = until(silent)
    check(f"{what}: gone", good, "" if good else repr(last[0].stdout + last[0].stderr))


def cure(what, only, pattern, *words, by="fix", hand=None, sample=1):
    """Sees it found, does what the first line of that kind says (hand does, where it is words for people), sees it gone."""
    f = find(what, only, pattern, *words, sample=sample)
    line = next((x for x in (f or [])[1:] if x.startswith("  " + by)), None)
    check(f"{what}: mended as it says", line is not None and (hand or play)(line), (line or str(f)).strip()[:110])
    gone(what, only, *words, sample=sample)


def sound(what, *words):
    last = []

    def silent():
        last[:] = [doctor(*words)]
        return last[0].returncode == 0 and last[0].stdout + last[0].stderr == ""
    good = until(silent, 60)
    check(f"{what}: not a word, and status 0", good, "" if good else repr(last[0].stdout + last[0].stderr))


class Again(threading.Thread):
    """Does something again and again."""

    def __init__(self, what, pause=0.05):
        super().__init__(daemon=True)
        self.what, self.pause, self.over = what, pause, threading.Event()
        self.start()

    def run(self):
        while not self.over.wait(self.pause):
            try:
                self.what()
            except (OSError, Closed):
                pass

    def end(self, *_):
        self.over.set()
        self.join()
        return True


def wrong_configs():
    create("tight", [[1, 2, 3]], min_insync_replicas=3)
    cure("min.insync.replicas as large as the replicas", "configs", r"^configs: tight has 3 replicas and min.insync.replicas=3")
    create("pair", [[2, 3]])
    cure("two replicas that must both be there", "configs", "pair has 2 replicas")
    check("it has three then", len(placed("pair")["pair", 0]) == 3)
    create("lone", [[3]])
    fill("lone", 0, MB)
    cure("one replica", "configs", "replication factor 1, .*: lone$")
    check("its records are on all brokers then", all(m.holds("lone")["lone-0"] >= MB for m in c.members))
    configs("--topic", "tight", "--add-config", "min.insync.replicas=1")
    cure("a topic's min.insync.replicas=1", "configs", "tight has min.insync.replicas=1")
    configs("--entity-type", "brokers", "--entity-default", "--add-config", "min.insync.replicas=1")
    cure("the brokers' min.insync.replicas=1", "configs", "the broker default min.insync.replicas=1.*lone")
    configs("--topic", "tight", "--add-config", "unclean.leader.election.enable=true")
    cure("unclean elections", "configs", "tight has unclean")
    configs("--topic", "tight", "--add-config", "leader.replication.throttled.replicas=0:1")
    cure("a throttle that was left", "configs", "a leftover replication throttle.*: tight$")
    configs("--broker", 2, "--add-config", "message.max.bytes=2000000")
    cure("a broker with a config of its own", "configs", "broker 2 has message.max.bytes=2000000, others have")
    c[3].set("auto.create.topics.enable=true")
    c[3].restart()
    cure("a broker with another file", "configs", "broker 3 has auto.create.topics.enable=true, others have false", by="on")


def away():
    create("only", [[3]])
    c[3].kill()
    find("a broker that was killed", "brokers", "^brokers: broker 3 is down")
    find("its voter", "quorum", "^quorum: voter 3, one of 3,")
    find("a partition without a leader", "replicas", "waiting for broker 3, which is down: only-0$")
    got = run("cluster", "balance", "--sample", 0)
    check("balance moves nothing meanwhile", got.returncode == 1 and "while broker 3 is down" in got.stderr, got.stderr.strip())
    got = run("top", "--once", "-i", 1)
    check("top names it, and ends with 1", got.returncode == 1 and "3 (down)" in got.stdout and "1 without a leader" in got.stdout)
    # Its copies of what is written now are held back when it returns.
    for i in (1, 2):
        configs("--broker", i, "--add-config", "leader.replication.throttled.rate=1000")
    configs("--topic", "even", "--add-config", "leader.replication.throttled.replicas=*")
    fill("even", 0, 5 * MB)
    cure("a broker that is down", "brokers,quorum", "broker 3 is down", by="on")
    cure("replicas that a throttle holds back", "replicas", "out of sync on broker 3, slowed by a replication throttle: even-0")
    run("topics", "--delete", "--topic", "only")
    cure("leaders that are not the preferred ones", "balance", "not led by the preferred leader.*even-2")
    c[2].pause()
    find("replicas of a broker that hangs", "replicas", "out of sync on broker 2.*even-0", "--command-config", "hasty")
    c[2].kill()
    cure("under-replicated partitions", "replicas", "out of sync on broker 2, which is down", by="on")


def full_disks():
    create("big", [[1, 2, 3]], segment_bytes=2 * MB)
    fill("big", 0, 60 * MB)
    used = shutil.disk_usage(c[2].disk).used
    sh("mount", "-o", f"remount,size={used + 5 * MB}", c[2].disk)
    cure("a disk that is nearly full", "disks", r"/2/disk/data of broker 2 has .* free$", by="or")
    sh("mount", "-o", "remount,size=1G", c[2].disk)
    create("grows", [[1, 2, 3]])
    writer = Again(lambda: fill("grows", 0, 100000), 0.2)
    cure("a disk that is full soon", "disks", r"of broker 2 has .* it will be full in about \d+ (min|h)", by="or", sample=3)
    writer.end()
    sh("mount", "-o", "remount,size=4T", c[2].disk)
    for topic in ("big", "grows"):
        run("topics", "--delete", "--topic", topic)


def clocks_and_clients():
    lib = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    if lib:
        c[2].before = ("env", "LD_PRELOAD=" + lib[0], "FAKETIME=+90s", "FAKETIME_DONT_FAKE_MONOTONIC=1", "ASAN_OPTIONS=verify_asan_link_order=0")
        c[2].restart()
        cure("a clock that is off", "clocks", r"the clock of node 2 is (8\d|9\d)\.\d s ahead of the other nodes'", by="on")
    else:
        check.skip("a clock that is off", "faketime is not installed")

    def old_fetch():
        with c[1].conn() as conn:
            conn.send(1, 3, struct.pack(">iiiii", -1, 0, 0, 1000, 0), client="till 7")
            conn.closed()
    cure("a client that is too old", "clients", "broker 1 rejects client 'till 7': its Fetch request has version 3", by="on 10.77.0.254", hand=Again(old_fetch).end)
    conn = c[3].conn()
    conn.call(18, 3, b"\0\x0blibrdkafka\x061.6.0\0")
    cure("an old librdkafka", "clients", r"broker 3 has connections from librdkafka 1.6.0 \(1\)", by="on", hand=lambda _: conn.close() or True)


def test_ailments():
    """Each problem is caused on three nodes, found, and fixed as the doctor says."""
    begin(["rookery"] * 3)
    with open("hasty", "w") as f:
        f.write("request.timeout.ms=5000\nsocket.connection.setup.timeout.ms=3000\n")
    sound("a new cluster")
    create("even", [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    sound("with a topic")
    wrong_configs()
    away()
    full_disks()
    clocks_and_clients()
    create("lopsided", [[1, 2, 3]] * 12)
    c.in_sync(["even", "tight", "pair", "lone"])
    run("leader-election", "--election-type", "preferred", "--all-topic-partitions")
    cure("one broker leads nearly all", "balance", "uneven: broker 1 is the preferred leader of")
    sound("all is mended", "--skip", "problems")
    gone("every error", "problems")  # the old client's refused connections remain as a note


# --- groups and transactions

def consumer(group, topic, **more):
    k = Consumer({"bootstrap.servers": c.bootstrap(), "group.id": group, "client.id": "reader", "auto.offset.reset": "earliest", "enable.auto.commit": False,
                        "log_level": 0, **more})
    k.subscribe([topic])
    return k


def read_one(k):
    """The next record, committed; None: there was none."""
    m = k.poll(0.2)
    if m is None or m.error():
        return None
    try:
        k.commit(m, asynchronous=False)
    except KafkaException:
        return None
    return m


def standing(name, **more):
    topic = "jobs-" + str(len(more))
    create(topic, [[1, 2, 3]])
    fill(topic, 0, 100000)
    k = consumer(name, topic, **more)
    assert until(lambda: read_one(k))
    got = doctor("--only", "groups", "--stuck", 3000)
    check("a group before young records is no finding", got.returncode == 0, got.stdout)

    def skip(line):
        nonlocal k
        k.close()
        good = play(line)
        k = consumer(name, topic, **more)
        got = []
        until(lambda: got.append(read_one(k)) or (got[-1] and got[-1].offset() == 9))
        return good and [m.offset() for m in got if m] == list(range(2, 10))
    cure(f"a group that stands still ({more or 'classic'})", "groups", f"is stuck at records older than 1 s, with a lag of 9: {topic}-0$", "--stuck", 1, by="or", hand=skip)
    return k, topic


def open_transaction():
    p = Producer({"bootstrap.servers": c.bootstrap(), "transactional.id": "pay ments", "transaction.timeout.ms": 900000, "log_level": 0})
    p.init_transactions(120)
    p.begin_transaction()
    p.produce("jobs-0", b"open")
    p.flush(60)
    cure("a transaction that stays open", "transactions", "the transaction of 'pay ments' has been open for more than 1 s", "--stuck", 1, by="or")


def test_groups():
    """Groups that make no progress, and transactions that stay open."""
    begin(["rookery"] * 3, lines=["transaction.partition.verification.enable=false"])
    standing("new", **{"group.protocol": "consumer"})[0].close()
    name = "it's $(touch x)"
    k, topic = standing(name)
    check("its name is no command", not os.path.exists("x"))
    # A member that does not poll does not join again.
    other = consumer(name, topic)
    polls = Again(lambda: other.poll(0.1))
    cure("a rebalance that does not end", "groups", "was rebalancing in both samples", by="on", hand=lambda _: k.close() or True)
    polls.end()
    other.close()
    fill(topic, 0, 200000)
    got = run("top", "--once", "-i", 1, "--by", "groups")
    check("top tells the group's lag", re.search(r"^ +0 +20 +1 it's \$\(touch x\) \(Empty\)$", got.stdout, re.M), got.stdout.splitlines()[-3])
    open_transaction()
    with c[1].conn() as conn:
        pid, epoch = conn.producer_id()
        code = conn.produce(topic, batch([b"hangs"], pid, epoch, 0, codec=0x10, payload=record(0, b"hangs")), transaction="nobody")[0]
    check("a transaction is begun behind its coordinator's back", code == 0, code)
    cure("a transaction that hangs", "transactions", f"hanging transaction in {topic}-0 from offset", "--stuck", 1, by="or")


def test_voters():
    """A controller that is down, and a broker without a rack."""
    begin(["rookery"] * 3, {1: "broker", 2: "broker", 3: "controller"}, racks="a", lines=["default.replication.factor=2", "offsets.topic.replication.factor=2",
                                                                                          "transaction.state.log.replication.factor=2"])
    with open("hasty", "w") as f:
        f.write("request.timeout.ms=3000\n")
    cure("a broker without a rack", "racks", "broker 2 has no broker.rack", by="on 10.77.0.2", hand=lambda _: c[2].set("broker.rack=b") or c[2].restart() or True)
    c[3].kill()
    cure("no controller", "quorum", "The metadata quorum has no leader: 0 of 1 voter", "--command-config", "hasty", by="on", hand=lambda _: c[3].start(120))


# --- a node alone

def certificate(days):
    sh("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=node", "-addext",
       f"subjectAltName=IP:{c[1].addr}", "-days", days, "-keyout", "key.pem", "-out", "cert.pem")
    with open("store.new", "w") as f:
        f.write(open("key.pem").read() + open("cert.pem").read())
    os.rename("store.new", "store.pem")
    with open("trusted.pem", "a") as f:
        f.write(open("cert.pem").read())


def failed_directory(m):
    m.term()
    m.set(f"log.dirs={m.data},{m.disk}/second")
    sh(ROOKERY, "storage", "format", "-t", CLUSTER, "-c", m.properties, "--ignore-formatted")
    m.before = ("env", "ROOKERY_FAULT=write:eio:/second/frail-0/0")
    m.start(120)
    create("frail", [[1]])
    with m.conn() as conn:
        conn.produce("frail", batch([b"x"]))

    def repair(_):
        m.before = ()
        m.restart()
        return True
    cure("a directory that has failed", "disks,replicas", "/second of broker 1 has failed", by="on", hand=repair)


def test_single():
    """One node: its defaults, a failed directory, its certificate, and a user without ACLs."""
    begin(["rookery"], start=False)
    m = c[1]
    m.set("default.replication.factor=1", "transaction.state.log.replication.factor=1")
    c.start()
    cure("a node alone that asks for three", "configs", "offsets.topic.replication.factor=3 in a cluster of 1: consumer groups cannot be created", by="on")
    create("t", [[1]])
    sound("a node alone")
    failed_directory(m)
    certificate(5)
    m.set(f"listeners=PLAINTEXT://{m.addr}:{BROKER},SSL://{m.addr}:9094,CONTROLLER://{m.addr}:9093", "ssl.keystore.type=PEM", f"ssl.keystore.location={c.folder}/store.pem",
          f"advertised.listeners=PLAINTEXT://{m.addr}:{BROKER},SSL://{m.addr}:9094", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT")
    m.restart()

    def renew(line):
        certificate(400)
        m.hangup()
        return f"into {c.folder}/store.pem; systemctl reload rookery" in line
    cure("a certificate that ends, of another listener", "certificates", r"the certificate of SSL expires in [45]\.\d days", by="on", hand=renew)
    certificate(5)
    m.set("rookery.http.listeners=")
    m.restart()
    c.whole()
    got = doctor()
    check("without /metrics it says what it has not seen, and finds nothing", got.returncode == 0 and got.stdout == ""
          and re.findall(r"^not looked at: (\w+): node 1: rookery.http.listeners is not set$", got.stderr, re.M) == ["certificates", "clients"], repr(got.stderr))
    with open("tls properties", "w") as f:
        f.write(f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={c.folder}/trusted.pem\n")
    c.moved, c.admin = {BROKER: 9094}, ("--command-config", "tls properties")
    cure("a certificate that ends, seen in the handshake", "certificates", "the listener that this command uses expires in", by="on", hand=renew)
    configs("--topic", "t", "--add-config", "follower.replication.throttled.replicas=0:1")
    cure("a mend over TLS", "configs", "a leftover replication throttle")
    c.moved, c.admin = {}, ()
    m.set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
    m.restart()
    c.whole()
    run("acls", "--add", "--deny-principal", "User:ANONYMOUS", "--operation", "Describe", "--operation", "DescribeConfigs", "--cluster")
    got = doctor()
    check("who may not describe the cluster is told what stays unseen", got.returncode == 0 and {"quorum", "disks", "configs", "balance"}
          <= set(re.findall(r"^not looked at: (\w+):", got.stderr, re.M)), repr(got.stdout + got.stderr)[:100])
    got = run("cluster", "balance", "--sample", 0)
    check("and balance is refused in a line", got.returncode == 1 and len(got.stderr.splitlines()) == 1, got.stderr.strip())


# --- moves

class Meter:
    """What arrives of a topic on each broker, by the sizes of its files."""

    def __init__(self, topic):
        self.topic, self.last = topic, {m.id: m.holds(topic) for m in c.members}
        self.come, self.seen, self.began = {m.id: 0 for m in c.members}, [], None
        self.again = Again(self.look, 0.1)

    def look(self):
        asked = time.monotonic()
        for m in c.members:
            now = m.holds(self.topic)
            self.come[m.id] += sum(max(size - self.last[m.id].get(p, 0), 0) for p, size in now.items())
            self.last[m.id] = now
        if not any(self.come.values()):
            self.began = asked  # the last look that saw nothing: a slow machine only makes the time longer
        self.seen.append((time.monotonic(), max(self.come.values())))

    def held(self, what, rate, least):
        """Above the rate there may be the quota's three windows, and a fetch from each leader."""
        self.again.end()
        self.look()
        over = max(n - rate * (t - self.began) for t, n in self.seen if n)
        most = max(self.come.values())
        took = next(t for t, n in self.seen if n == most) - self.began
        check(f"{what}: no broker fetched more than the bandwidth", over <= 3 * rate + 2 * MB and most >= least,
              f"{most / MB:.1f} MB in {took:.1f} s at {rate / MB} MB/s, at most {over / MB:.1f} MB ahead")


def throttles():
    return re.findall(r"^ +(\S*throttled\S*)", run("configs", "--describe", "--entity-type", "topics").stdout
                      + "".join(run("configs", "--describe", "--broker", m.id).stdout for m in c.up()), re.M)


def moving():
    return "No partition reassignments" not in run("reassign-partitions", "--list").stdout


def begun(*words):
    """A command that has moves under way."""
    p = subprocess.Popen(argv(*words), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    assert until(lambda: moving() or p.poll() is not None) and p.poll() is None, p.communicate()[0]
    return p


def no_throttle(what):
    check(f"{what}: no move and no throttle is left", until(lambda: not moving() and not throttles(), 30), " ".join(throttles()))


def broken_off(before):
    """At 20 kB/s nothing gets there before the signal does."""
    slow = ("cluster", "balance", "--sample", 0, "--throttle", 20000, "--topic", "bulk")
    p = begun(*slow)
    check("balance throttles its moves", until(lambda: len(set(throttles())) == 4, 30))
    p.send_signal(signal.SIGINT)
    said = p.communicate(timeout=120)[0]
    check("Ctrl-C: it says so, and ends with 1", p.returncode == 1 and "stopped early" in said, said.splitlines()[-1])
    no_throttle("Ctrl-C")
    check("Ctrl-C: all lies where it lay", until(lambda: {p: sorted(r) for p, r in placed("bulk").items()} == {p: sorted(r) for p, r in before.items()}, 30))
    p = begun(*slow)
    p.kill()
    p.communicate()
    check("kill -9: the moves go on, under their throttle", moving() and until(lambda: len(set(throttles())) == 4, 30))


def test_moves():
    """Balance and drain under load are interrupted and resumed. They lose nothing, and obey the throttle."""
    begin(["rookery"] * 4, {4: "broker"}, racks="aabb", lines=["num.replica.fetchers=1"])
    create(TOPIC, [[1, 3, 2], [2, 3, 1], [3, 1, 2]])
    create("bulk", [[1, 2], [2, 1]] * 8, min_insync_replicas=1)
    for i in range(16):
        fill("bulk", i, 3 * MB if i < 12 else MB)
    load = Load(c, check, 3, 2, 2000, 5)
    find("replicas in one rack", "racks", "replicas share a rack although other racks are available: bulk-0")
    find("an empty broker", "balance", "uneven: .*broker 4 holds 0 replicas")
    before = placed("bulk")
    got = run("cluster", "balance", "--dry-run", "--sample", 1)
    plan = {(p["topic"], p["partition"]): p["replicas"] for p in json.loads(got.stdout.splitlines()[-1])["partitions"]}
    check("--dry-run shows a plan and moves nothing", got.returncode == 0 and set(before) <= set(plan) and placed("bulk") == before and not moving())
    got = run("cluster", "balance", "--sample", 2, "--throttle", 1000, "--topic", TOPIC)
    check("a throttle below what is written is refused", got.returncode == 1 and "would never catch up" in got.stderr and not moving(), got.stderr.strip())
    broken_off(before)
    meter = Meter("bulk")
    got = run("cluster", "balance", "--sample", 1, "--throttle", MB)
    check("run again, it waits for those moves and goes on to the end", got.returncode == 0 and "already in progress" in got.stdout and "is balanced" in got.stdout, got.stderr)
    meter.held("balance", MB, 14 * MB)
    no_throttle("balance")
    gone("racks and unevenness", "racks,balance")
    check("each partition lies in both racks", all(min(r) <= 2 < max(r) for r in placed("bulk", TOPIC).values()))
    sizes = [sum(m.holds("bulk").values()) for m in c.members]
    check("the brokers hold the same, within 10 MB of the mean", max(abs(n - sum(sizes) / 4) for n in sizes) <= 10 * MB, str(sizes))
    before = placed("bulk", TOPIC)
    got = run("cluster", "balance", "--sample", 0)
    check("once more, it finds nothing to move", got.returncode == 0 and placed("bulk", TOPIC) == before and "Nothing to move" in got.stdout)

    meter = Meter("bulk")
    p = begun("cluster", "drain", 4, "--wait", "--throttle", MB)
    until(lambda: "To revert" in p.stdout.readline())
    p.send_signal(signal.SIGINT)
    p.communicate()
    got = run("cluster", "drain", 4, "--wait")
    check("a drain that was broken off is waited for", got.returncode == 0 and "Broker 4 is drained" in got.stdout, got.stderr)
    meter.held("drain", MB, 14 * MB)
    no_throttle("drain")
    check("nothing is on it, and racks are apart", all(4 not in r and min(r) <= 2 < max(r) for r in placed("bulk", TOPIC).values()))
    got = run("cluster", "balance", "--sample", 0, "--dry-run")
    check("balance leaves the drained broker empty", re.search(r"^ +4 +\S+ \S+ +0 B/s +0 +0 +b \(cordoned\)$", got.stdout, re.M), repr(got.stdout.splitlines()[4]))
    got = run("cluster", "drain", 4, "--undo", "--wait", "--throttle", 50 * MB)
    check("--undo brings all back", got.returncode == 0 and until(lambda: placed("bulk", TOPIC) == before, 30), got.stderr)
    c[4].kill()
    find("a broker that will not come back", "brokers", "broker 4 is down")
    got = run("cluster", "drain", 4, "--wait", "--throttle", 50 * MB)
    check("a dead broker is drained, within a bandwidth", got.returncode == 0 and until(lambda: all(4 not in r for r in placed("bulk", TOPIC).values()), 30), got.stderr)
    no_throttle("the dead broker")
    cure("a broker that is down and empty", "brokers", "broker 4 is down; replicas on it: 0", by="or")
    watched()
    load.finish()
    load.check()
    ends = [c[leader].conn().end("bulk", i) for i, leader, _, _ in sorted(c.state("bulk")["bulk"])]
    check("the records that were moved are all there", ends == [300] * 12 + [100] * 4, str(ends))


def watched():
    k = consumer("watcher", TOPIC, **{"enable.auto.commit": True, "auto.commit.interval.ms": 200})
    reads, last = Again(lambda: k.consume(1000, 0.05), 0), []

    def busy():
        last[:] = run("top", "--once", "--by", "topics").stdout.splitlines()
        rows = [x.split() for x in last[4:] if x and "__" not in x]
        return [r[-1] for r in rows] == [TOPIC, "bulk"] and min(int(rows[0][i]) for i in (0, 2, 3)) > 0 and rows[1][0] == "0" and 40 * MB < int(rows[1][1]) < 41 * MB
    check("top has the busy topic first, with what is written and fetched", until(busy, 60), " | ".join(" ".join(x.split()) for x in last[3:6]))
    got = subprocess.run([sys.executable, os.path.join(INTEROP, "../e2e/screen.py"), "14", "80", "sssq", *argv("top", "-i", 1)], capture_output=True, text=True)
    check("on a terminal it fits, and q ends it", got.returncode == 0 and all(x in got.stdout for x in ("BROKER", "TOPIC", "GROUP")), got.stdout[:80])
    reads.end()
    k.close()


def test_many():
    """10,000 topics."""
    begin(["rookery"] * 3, lines=["controller.quorum.fetch.timeout.ms=30000", "broker.session.timeout.ms=60000"])  # on a busy machine, too
    names = [f"t{i:05}" for i in range(10000)]
    for at in range(0, len(names), 500):
        with c[1].conn(120) as conn:
            one = struct.pack(">ihiiiii", -1, -1, 1, 0, 1, 1, 0)  # a partition, on broker 1
            conn.call(19, 2, struct.pack(">i", 500) + b"".join(string(n) + one for n in names[at:at + 500]) + struct.pack(">ib", 120000, 0))
    assert c.in_sync(names[-1:], 1, 300)

    def timed(what, good, *words):
        cpu, began = resource.getrusage(resource.RUSAGE_CHILDREN), time.time()
        got = run(*words)
        now = resource.getrusage(resource.RUSAGE_CHILDREN)
        cpu = now.ru_utime + now.ru_stime - cpu.ru_utime - cpu.ru_stime
        check(f"10,000 topics: {what}", good(got) and cpu < 30, f"{cpu:.2f} s of CPU, {time.time() - began:.1f} s {got.stderr[:200]}".strip())
    timed("doctor", lambda got: "and 9997 more" in got.stdout and "broker 1 holds 10000 replicas" in got.stdout, "cluster", "doctor", "--sample", 1)
    timed("top", lambda got: "10000 topics" in got.stdout, "top", "--once", "-i", 1, "-n", 5)
    timed("drain --dry-run", lambda got: "5000 to broker 2, 5000 to broker 3." in got.stdout, "cluster", "drain", 1, "--dry-run", "--sample", 0)
    timed("balance --dry-run", lambda got: got.returncode == 0, "cluster", "balance", "--dry-run", "--sample", 0)
    timed("balance of 600 of them, in two waves", lambda got: "600 of 600 partitions moved" in got.stdout and got.returncode == 0,
          "cluster", "balance", "--sample", 0, "--topic", "t00[0-5].*")


def test_kafka(kafka_libs):
    """Through an Apache Kafka node, which is also the controller."""
    begin(["kafka", "rookery", "rookery"], {2: "broker", 3: "broker"}, start=False)
    c[1].start(180)
    for m in c.members[1:]:
        m.start()
    assert c.whole()
    create(TOPIC, [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    got = doctor()
    check("a sound cluster: no finding, and what only Kafka's node knows is named", got.returncode == 0 and got.stdout == ""
          and got.stderr == f"not looked at: problems: {c[1].addr}:{BROKER}: this needs Describe on the cluster, and nodes that run this release of rookery\n"
          "not looked at: clients: node 1: rookery.http.listeners is not set\n", repr(got.stdout + got.stderr))
    create("tight", [[1, 2, 3]], min_insync_replicas=3)
    cure("min.insync.replicas as large as the replicas", "configs", "tight has 3 replicas")
    standing("classic")[0].close()
    open_transaction()
    create("bulk", [[1, 2], [2, 1]] * 8, min_insync_replicas=1)
    for i in range(16):
        fill("bulk", i, 3 * MB)
    load = Load(c, check, 3, 1, 1000, 5)
    broken_off(placed("bulk"))
    meter = Meter("bulk")
    got = run("cluster", "balance", "--sample", 1, "--throttle", 2 * MB)
    check("balance goes on to the end", got.returncode == 0, got.stderr)
    meter.held("balance", 2 * MB, 20 * MB)
    no_throttle("balance")
    gone("unevenness", "balance")
    got = run("cluster", "drain", 1, "--wait", "--throttle", 20 * MB)
    check("Kafka's broker is drained", got.returncode == 0 and all(1 not in r for r in placed("bulk").values()), got.stderr)
    no_throttle("drain")
    got = run("top", "--once", "--by", "brokers", "--sort", "name")
    check("top shows it, without what is fetched", re.search(r"^ +0 +\d+ +- +\d+ +\d+ +0 +0 1\b", got.stdout, re.M), " ".join(got.stdout.splitlines()[4].split()))
    load.finish()
    load.check()
