#!/usr/bin/env python3
"""protect.py [--only REGEX] [--repeat N] [--quick] [--servers rookery,kafka] [--out FILE.md]

What protection costs, beside Apache Kafka: TLS, handshakes, logins, ACLs. One node of each in turns with the same
server.properties, the same clients, server CPU from /proc; medians. Kafka does the same work once before it is measured.
rookery has log.write.caching=true, which is Kafka's promise. Needs the build in build/ (ROOKERY_BUILD) with
`make bench-programs`, openssl, and for Kafka java and maven.
Run it alone: `unshare -n -p -f --kill-child --mount-proc sh -c 'ip link set lo up; tests/bench/protect.py'` has ports of its own."""
import argparse
import base64
import hashlib
import hmac
import os
import re
import resource
import shutil
import signal
import socket
import ssl
import statistics
import struct
import subprocess
import sys
import tempfile
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.environ.get("ROOKERY_BUILD", os.path.join(ROOT, "build"))
LOAD, ROOKERY = os.path.join(BUILD, "tests/bench/load"), os.path.join(BUILD, "rookery")
sys.path.insert(0, os.path.join(ROOT, "tests/interop/lib"))
from raw import Conn, string  # noqa: E402

PLAIN, CONTROLLER, TLS, LOGIN, NODES = 24200, 24201, 24202, 24203, 24204
SASL_HANDSHAKE, CREATE_ACLS, SASL_AUTHENTICATE = 17, 30, 36
TICK, GB, RECORD, PASSWORD = os.sysconf("SC_CLK_TCK"), 1e9, 1024, b"alice-secret"

p = argparse.ArgumentParser(usage=__doc__)
p.add_argument("--only", default=""), p.add_argument("--repeat", type=int, default=3), p.add_argument("--out")
p.add_argument("--servers", default="rookery,kafka"), p.add_argument("--quick", action="store_true")
arg = p.parse_args()
SCALE = 0.3 if arg.quick else 1.0
W = tempfile.mkdtemp(prefix="bench-protect-", dir=os.environ.get("BENCH_DIR"))
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def run(*cmd):
    r = subprocess.run([str(x) for x in cmd], capture_output=True, text=True, timeout=600, stdin=subprocess.DEVNULL)
    if r.returncode:
        raise RuntimeError(f"{cmd[0]} {cmd[1]}: {r.stderr.strip()[-300:] or r.stdout[-300:]}")
    return r.stdout


def keys():
    """An authority and the node's key in PEM, as most people have them: RSA of 2048 bits."""
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "9", "-subj", "/CN=authority", "-keyout", f"{W}/ca.key", "-out", f"{W}/ca.pem")
    run("openssl", "req", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=node", "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1",
        "-keyout", f"{W}/node.key", "-out", f"{W}/node.csr")
    run("openssl", "x509", "-req", "-in", f"{W}/node.csr", "-CA", f"{W}/ca.pem", "-CAkey", f"{W}/ca.key", "-CAcreateserial", "-days", "9",
        "-copy_extensions", "copy", "-out", f"{W}/node.crt")
    with open(f"{W}/node.pem", "w") as f:
        f.write(open(f"{W}/node.key").read() + open(f"{W}/node.crt").read())
    with open(f"{W}/tls.properties", "w") as f:
        f.write(f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={W}/ca.pem\n")
    with open(f"{W}/plain.properties", "w") as f:
        f.write("security.protocol=PLAINTEXT\n")


class Server:
    """One node, begun anew, whose own logins are by PLAIN; with authorizer: who says no name needs ACLs."""

    def __init__(self, kind, authorizer=False):
        self.kind, self.dir = kind, tempfile.mkdtemp(prefix=kind + "-", dir=W)
        conf = f"{self.dir}/server.properties"
        own = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="n" user_node="n";'
        lines = f"""process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://127.0.0.1:{PLAIN},CONTROLLER://127.0.0.1:{CONTROLLER},TLS://127.0.0.1:{TLS},LOGIN://127.0.0.1:{LOGIN},NODES://127.0.0.1:{NODES}
advertised.listeners=PLAINTEXT://127.0.0.1:{PLAIN},TLS://127.0.0.1:{TLS},LOGIN://127.0.0.1:{LOGIN},NODES://127.0.0.1:{NODES}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,TLS:SSL,LOGIN:SASL_PLAINTEXT,NODES:SASL_PLAINTEXT
inter.broker.listener.name=NODES
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:{CONTROLLER}
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
listener.name.nodes.plain.sasl.jaas.config={own}
listener.name.controller.plain.sasl.jaas.config={own}
listener.name.login.sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.login.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
ssl.keystore.type=PEM
ssl.keystore.location={W}/node.pem
log.dirs={self.dir}/data
offsets.topic.replication.factor=1
auto.create.topics.enable=false
"""
        if authorizer:
            lines += "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:node\n"
        if kind == "rookery":
            lines += "log.write.caching=true\n"
        with open(conf, "w") as f:
            f.write(lines)
        form = ("format", "--standalone", "-t", "AAAAAAAAAAAAAAAAAAAAAQ", "-c", conf, "--add-scram", f"SCRAM-SHA-512=[name=alice,password={PASSWORD.decode()}]")
        if kind == "rookery":
            run(ROOKERY, "storage", *form)
            cmd = [ROOKERY, "server", conf]
        else:
            run(f"{ROOT}/tests/interop/kafka/kafka", "kafka-storage", *form)
            cmd = ["java", "-Xmx1g", "-Xms1g", "-cp", f"{LIBS}/*", f"-Dlog4j2.configurationFile={ROOT}/tests/interop/kafka/log4j2.properties", "kafka.Kafka", conf]
        self.proc = subprocess.Popen(cmd, stdout=open(f"{self.dir}/out", "wb"), stderr=subprocess.STDOUT)
        try:
            self.wait()
        except Exception:
            self.close()
            raise

    def wait(self):
        for _ in range(600):
            if self.proc.poll() is not None:
                raise RuntimeError(f"{self.kind} ended: " + open(f"{self.dir}/out").read()[-400:])
            try:
                socket.create_connection(("127.0.0.1", PLAIN), 1).close()
                return time.sleep(2 if self.kind == "kafka" else 0.2)
            except OSError:
                time.sleep(0.1)
        raise RuntimeError(f"{self.kind} does not listen")

    def cpu(self):
        f = open(f"/proc/{self.proc.pid}/stat").read().rsplit(")", 1)[1].split()
        return (int(f[11]) + int(f[12])) / TICK

    def rss_kb(self):
        return int(re.search(r"VmRSS:\s+(\d+)", open(f"/proc/{self.proc.pid}/status").read())[1])

    def topic(self, name):
        conf = f"{W}/node.properties"
        with open(conf, "w") as f:
            f.write('security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config='
                    'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="n";\n')
        run(ROOKERY, "topics", "--bootstrap-server", f"127.0.0.1:{NODES}", "--command-config", conf, "--create", "--topic", name, "--partitions", 1)

    def costs(self, work, *how):
        """CPU seconds of the server for what the work says it has done."""
        before = self.cpu()
        done = work(*how)
        return (self.cpu() - before) / done

    def close(self):
        self.proc.send_signal(signal.SIGKILL)
        self.proc.wait()
        shutil.rmtree(self.dir, ignore_errors=True)


# --- work, each says how much it has done

def produce(port, kind, records):
    """Full batches, however fast the machine is; compressed, for librdkafka gives each plain record a record of TLS."""
    run(ROOKERY, "producer-perf-test", "--topic", "t", "--num-records", records, "--record-size", RECORD, "--throughput", -1, "--command-config",
        f"{W}/{kind}.properties", "--command-property", f"bootstrap.servers=localhost:{port}", "acks=all", "batch.size=200000", "linger.ms=50", "compression.type=lz4")
    return records * RECORD / GB


def fetch(port, kind, records):
    run(ROOKERY, "consumer-perf-test", "--topic", "t", "--num-records", records, "--bootstrap-server", f"localhost:{port}", "--command-config", f"{W}/{kind}.properties")
    return records * RECORD / GB


def trusting():
    context = ssl.create_default_context(cafile=f"{W}/ca.pem")
    context.set_ecdh_curve("prime256v1")  # whatever this machine prefers; Java's clients offer it, too
    return context


def handshakes(count):
    """Full ones, each on a connection of its own."""
    for _ in range(count):
        context = trusting()  # a new one each time: no session is taken up again
        with context.wrap_socket(socket.create_connection(("127.0.0.1", TLS)), server_hostname="localhost") as s:
            assert not s.session_reused
    return count


def logins(count):
    """By SCRAM-SHA-512, on one connection each; the salted password is worked out once."""
    salted = None
    for _ in range(count):
        c = Conn(LOGIN)
        assert c.call(SASL_HANDSHAKE, 1, string("SCRAM-SHA-512")).take("h") == 0

        def say(text):
            a = c.call(SASL_AUTHENTICATE, 1, struct.pack(">i", len(text)) + text)
            error, why = a.take("h"), a.string()
            assert error == 0, why
            return a.bytes(a.take("i"))
        first = b"n=alice,r=" + base64.b64encode(os.urandom(18))
        challenge = say(b"n,," + first)
        nonce, salt, rounds = (x[2:] for x in challenge.split(b",", 2))
        salted = salted or hashlib.pbkdf2_hmac("sha512", PASSWORD, base64.b64decode(salt), int(rounds))
        key = hmac.digest(salted, b"Client Key", "sha512")
        last = b"c=biws,r=" + nonce
        signed = hmac.digest(hashlib.sha512(key).digest(), b",".join((first, challenge, last)), "sha512")
        say(last + b",p=" + base64.b64encode(bytes(a ^ b for a, b in zip(key, signed))))
        c.s.close()
    return count


def acls(count):
    """So many ACLs of users and topics, and those that let User:ANONYMOUS write to t."""
    one = [(2, "t", 3, "User:ANONYMOUS", 4)] + [(2, f"topic-{i}", 3 + i % 2, f"User:user{i % 100}", 3 + i % 2) for i in range(count - 1)]
    c = Conn(NODES, 60)
    assert c.call(SASL_HANDSHAKE, 1, string("PLAIN")).take("h") == 0
    assert c.call(SASL_AUTHENTICATE, 1, struct.pack(">i", 7) + b"\0node\0n").take("h") == 0
    for at in range(0, count, 1000):
        some = one[at:at + 1000]
        a = c.call(CREATE_ACLS, 1, struct.pack(">i", len(some)) + b"".join(
            struct.pack(">b", t) + string(n) + struct.pack(">b", form) + string(who) + string("*") + struct.pack(">bb", op, 3) for t, n, form, who, op in some))
        a.take("ii")
        assert all((a.take("h"), a.string())[0] == 0 for _ in some)


def small(seconds):
    out = run(LOAD, "produce", f"127.0.0.1:{PLAIN}", "t", "batch=1", "record=100", "conns=10", f"seconds={seconds}")
    return float(re.search(r"requests=(\d+)", out)[1])


# --- figures

LIBS, kinds = "", arg.servers.split(",")
if "kafka" in kinds:
    r = subprocess.run([f"{ROOT}/tests/interop/kafka/fetch"], capture_output=True, text=True)
    LIBS = r.stdout.strip()
    if r.returncode:
        print(f"# no Kafka here: {r.stderr.strip()}", file=sys.stderr)
        kinds.remove("kafka")
table = ["| figure | unit | rookery | Kafka | ÷ Kafka |", "| --- | --- | --- | --- | --- |"]
medians = {}


def num(x):
    return f"{x:,.0f}" if abs(x) >= 100 else f"{x:.2f}" if abs(x) >= 1 else f"{x:.3f}"


def figure(name, unit, f, of=None):
    if not re.search(arg.only, name):
        return
    got = {}
    for _ in range(arg.repeat):
        for kind in kinds:
            try:
                got.setdefault(kind, []).append(f(kind))
            except Exception as e:  # a figure that cannot be had is shown as such
                print(f"# {name}: {kind}: {e}", file=sys.stderr, flush=True)
    m = medians[name] = {k: statistics.median(v) for k, v in got.items()}
    cell = [f"{num(m[k])} ({num(min(got[k]))}–{num(max(got[k]))})" if k in m else "–" for k in ("rookery", "kafka")]
    ratio = f"{m['rookery'] / m['kafka']:.3f}" if len(m) == 2 and m["kafka"] else "–"
    table.append(f"| {name} | {unit} | {cell[0]} | {cell[1]} | {ratio} |")
    print(table[-1], flush=True)
    if of in medians and "rookery" in m and "rookery" in medians[of]:
        print(f"# of that without: {m['rookery'] / medians[of]['rookery']:.2f}", flush=True)


def with_server(work, *how, authorizer=0, before=None, topic=False):
    def f(kind):
        s = Server(kind, authorizer > 0)
        try:
            if topic:
                s.topic("t")
            if authorizer:
                acls(authorizer)
            if before:
                before()
            if kind == "kafka":
                work(*how)
            return s.costs(work, *how)
        finally:
            s.close()
    return f


def idle(kind):
    s, count, held = Server(kind), 1000, []
    try:
        context = trusting()
        for i in range(count + 100):
            if i == 100:  # the first ones bring what all share
                time.sleep(1)
                before = s.rss_kb()
            held.append(context.wrap_socket(socket.create_connection(("127.0.0.1", TLS)), server_hostname="localhost"))
        time.sleep(1)
        return (s.rss_kb() - before) / count
    finally:
        for c in held:
            c.close()
        s.close()


try:
    keys()
    n = int(2000000 * SCALE)
    for what, work in (("produced", produce), ("fetched", fetch)):
        for said, port, kind in (("plain text", PLAIN, "plain"), ("TLS", TLS, "tls")):
            figure(f"server CPU per GB {what}, 1 KiB records, {said}", "s/GB", with_server(
                work, port, kind, n, topic=True, before=(lambda: produce(PLAIN, "plain", n)) if work is fetch else None),
                of=f"server CPU per GB {what}, 1 KiB records, plain text")
    n = int(3000 * SCALE)
    figure("server CPU of a full handshake, RSA 2048", "ms", lambda k: 1000 * with_server(handshakes, n)(k))
    figure("server CPU of a login by SCRAM-SHA-512, with its connection", "ms", lambda k: 1000 * with_server(logins, n)(k))
    n = 5 * SCALE
    figure("server CPU of a small produce request, no authorizer", "µs", lambda k: 1e6 * with_server(small, n, topic=True)(k))
    figure("the same, 10,000 ACLs", "µs", lambda k: 1e6 * with_server(small, n, topic=True, authorizer=10000)(k),
           of="server CPU of a small produce request, no authorizer")
    figure("an idle TLS connection: memory", "KiB", idle)
    if arg.out:
        with open(arg.out, "w") as out:
            out.write("\n".join(table) + "\n")
finally:
    shutil.rmtree(W, ignore_errors=True)
