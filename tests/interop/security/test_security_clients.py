"""Java's client, franz-go, aiokafka, kafkajs and librdkafka on a node with TLS, SASL and ACLs.

Each client is one process that is told line by line, words parted by tabs, what to do, and answers with a line, "ok VALUE" or
"no WORDS" (the error that a program of its kind would see):
  open NAME at=HOST:PORT protocol=P ca=FILE [form=PEM|PKCS12|JKS] [key=WHO] [mechanism=M user=U password=P]
  put NAME TOPIC VALUE (by a producer that stays; answers the offset), get NAME TOPIC OFFSET, group NAME GROUP TOPIC (joins, reads, commits), close NAME
  Java alone: transact NAME ID TOPIC VALUE, admin NAME WHAT OF, load NAME TOPIC SECONDS
"""
import difflib
import os
import re
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import confluent_kafka
import pytest

from cluster import INTEROP, KAFKA, sh
from command import tool
from protected import AGAIN, LOGIN, MUTUAL, PORT, TLS, add_topics, add_users, allow, config, make_keys, read, replace_store, shown, stop, write

RECORDED = Path(__file__).with_name("security_clients.kafka")
# Kafka does not detect the format of a store.
STORE_TYPES = ["ssl.truststore.type=PEM", *(f"listener.name.{name}.ssl.keystore.type={form}" for name, form in (
    ("tls", "PEM"), ("again", "PEM"), ("mutual", "PKCS12"), ("login", "JKS")))]
FORMS = {"java": ("PEM", "PKCS12", "JKS"), "kafkajs": ("PEM", "PKCS12")}
LOGINS = ("PLAIN", "secret"), ("SCRAM-SHA-256", "scram"), ("SCRAM-SHA-512", "scram")


@pytest.fixture
def port(namespace):
    return PORT


class Client:
    def __init__(self, name, command):
        self.name, self.ways = name, 0
        self.process = subprocess.Popen([*command, os.getcwd()], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=open(f"{name}.err", "w"), encoding="utf-8", bufsize=1)

    def tell(self, *words):
        self.process.stdin.write("\t".join(map(str, words)) + "\n")
        answer = self.process.stdout.readline().rstrip("\n")
        if not answer:
            raise RuntimeError(f"{self.name} ended: see {self.name}.err")
        return answer[:2] == "ok", answer[3:]

    def open(self, at, **more):
        self.ways += 1
        words = {"at": at, "protocol": "SASL_SSL" if "mechanism" in more else "SSL", "ca": "ca"} | more
        good, why = self.tell("open", self.ways, *(f"{k}={v}" for k, v in words.items()))
        assert good, why
        return self.ways


def login(user="alice", mechanism="SCRAM-SHA-512", password=None):
    return {"mechanism": mechanism, "user": user, "password": password or f"{user}-{dict(LOGINS)[mechanism]}"}


# --- who may come in

def talks(check, c, what, way):
    """A record goes there and comes back."""
    value = f"{c.name} by {what}"
    good, said = c.tell("put", way, "shared", value)
    if good:
        good, said = c.tell("get", way, "shared", said)
        good = good and said == value
    check(f"{c.name}, {what}", good, said)


def good_ones(check, c):
    for form in FORMS.get(c.name, ("PEM",)):
        way = c.open(MUTUAL, key="alice", form=form)
        talks(check, c, f"SSL, a key in {form}", way)
        c.tell("close", way)
    for i, (mechanism, _) in enumerate(LOGINS):
        forms = FORMS["java"] if c.name == "java" else ("PEM",)
        way = c.open(LOGIN, form=forms[i % len(forms)], **login(mechanism=mechanism))
        talks(check, c, f"SASL_SSL by {mechanism}", way)
        if i == 2:
            good, said = c.tell("group", way, f"readers-{c.name}", "shared")
            check(f"{c.name}, a member of a group", good, said)
        c.tell("close", way)


# --- who may not: what, how, what it tries; the last ones in Java alone

BAD = (
    ("PLAIN, another password", (LOGIN, login(mechanism="PLAIN", password="x")), "put", "shared", "x"),
    ("SCRAM, another password", (LOGIN, login(password="x")), "put", "shared", "x"),
    ("SCRAM, an unknown user", (LOGIN, login("nobody", password="x")), "put", "shared", "x"),
    ("a node of another authority", (TLS, {"ca": "other"}), "put", "shared", "x"),
    ("no key where one is required", (MUTUAL, {}), "put", "shared", "x"),
    ("a certificate of another authority", (MUTUAL, {"key": "stranger"}), "put", "shared", "x"),
    ("a certificate that has ended", (MUTUAL, {"key": "late"}), "put", "shared", "x"),
    ("a certificate without an ACL writes", (MUTUAL, {"key": "bob"}), "put", "shared", "x"),
    ("a user without an ACL writes", (LOGIN, login("bob")), "put", "shared", "x"),
    ("a user without an ACL reads", (LOGIN, login("bob")), "get", "shared", "0"),
    ("a user who may only read writes", (LOGIN, login("carol")), "put", "shared", "x"),
    ("a user without an ACL for the group", (LOGIN, login("carol")), "group", "readers", "shared"),
)
BAD_JAVA = (
    ("a transaction without an ACL for its id", (LOGIN, login()), "transact", "tx", "shared", "x"),
    ("a topic is made", (LOGIN, login("carol")), "admin", "create", "new"),
    ("a topic is deleted", (LOGIN, login("carol")), "admin", "delete", "shared"),
    ("a group is described", (LOGIN, login("carol")), "admin", "group", "readers"),
    ("a transaction is described", (LOGIN, login("carol")), "admin", "transaction", "tx"),
    ("ACLs are listed", (LOGIN, login("carol")), "admin", "acls", ""),
)


def same_words(said):
    """Without what differs from run to run, and without the number of a TLS alert: Apache Kafka's node sends others, which say less."""
    said = re.sub(r"\(?'?(127\.0\.0\.1|localhost)'?(/127\.0\.0\.1)?(:|, )\d+", "NODE", said)
    said = re.sub(r"(?<=remote error: tls: ).*|[0-9A-F]{16}:error:.*SSL alert number \d+ ?$", "an alert", said)
    said = re.sub(r"(?<=ClusterAuthorizationException: ).*", "...", said)  # Kafka's node prints its own request there
    return "; ".join(dict.fromkeys(said.split("; ")))


def bad_ones(c):
    lines = []
    for what, (at, how), verb, *args in BAD + (BAD_JAVA if c.name == "java" else ()):
        way = c.open(at, **how)
        good, said = c.tell(verb, way, *args)
        c.tell("close", way)
        said = same_words(said)
        lines.append(f"{c.name}, {what}: {'it is served' if good else said}")
    return sorted(lines)


# --- things change under them

def changes(check, clients, node):
    """All clients at once go through each change: those that stay, and others that come."""
    stay = {c: c.open(LOGIN, **login("dave")) for c in clients}

    def all_put(what, ways, wanted=True):
        for c in clients:
            good, said = c.tell("put", ways[c], "changing", "x")
            check(f"{c.name}, {what}", good == wanted, said)

    all_put("a user", stay)
    replace_store(node, "login.store", "node2.jks")
    check.eventually("the node shows another certificate", lambda: shown(LOGIN), "node2", 15)
    all_put("another certificate of the node: the connection stays", stay)
    all_put("another certificate of the node: others come", {c: c.open(LOGIN, **login("dave")) for c in clients})
    add_users(node, "dave", password="another")
    all_put("another password: the connection stays", stay)
    all_put("another password: the old one is refused", {c: c.open(LOGIN, **login("dave")) for c in clients}, False)
    all_put("another password: who knows it comes in", {c: c.open(LOGIN, **login("dave", password="another")) for c in clients})
    rule = "--allow-principal", "User:dave", "--producer", "--topic", "changing"
    tool(node, "acls --remove --force", *rule).require()
    all_put("its ACL goes: refused", stay, False)
    tool(node, "acls --add", *rule).require()
    for c in clients:  # some clients begin a new producer after such an error, as their makers advise
        c.tell("close", stay[c])
    all_put("its ACL comes back: served", {c: c.open(LOGIN, **login("dave", password="another")) for c in clients})
    replace_store(node, "login.store", "node1.jks")
    check.eventually("the node shows its first certificate again", lambda: shown(LOGIN), "node1", 15)


# --- sessions that end: connections.max.reauth.ms

def confluent_load(seconds, told):
    lost, sent, end = [], 0, time.time() + seconds
    p = confluent_kafka.Producer({"bootstrap.servers": AGAIN, "security.protocol": "SASL_SSL", "ssl.ca.location": "ca.pem", "linger.ms": 0,
                                  "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "alice", "sasl.password": "alice-scram", "enable.idempotence": True,
                                  "error_cb": lambda e: lost.append(e.str())})
    while time.time() < end:
        p.produce("load-librdkafka", str(sent).encode(), partition=0, on_delivery=lambda e, m: e and lost.append(e.str()))
        sent += 1
        p.poll(0.002)
    lost += ["not delivered"] * p.flush(30)
    told += [sent, lost]


def numbers(check, topic, wanted):
    c = confluent_kafka.Consumer({"bootstrap.servers": f"127.0.0.1:{PORT}", "group.id": "none", "enable.auto.commit": False})
    c.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
    got, end = [], time.time() + 30
    while len(got) < wanted and time.time() < end:
        got += [int(m.value()) for m in c.consume(1000, 0.5) if m.error() is None]
    c.close()
    check(f"{topic}: each of {wanted} records is there once and in order", got == list(range(wanted)), f"{len(got)}")


def again(check, java, seconds):
    told = []
    other = threading.Thread(target=confluent_load, args=(seconds, told))
    other.start()
    good, said = java.tell("load", java.open(AGAIN, **login()), "load-java", seconds)
    sent, lost, logins, connections = map(int, said.split()) if good else (0, 0, 0, 0)
    check("java goes on while its sessions end", good and lost == 0, said)
    check(f"it logs in anew on its connections ({logins} times on {connections})", logins >= 2 and connections <= 3)
    numbers(check, "load-java", sent)
    other.join()
    check("librdkafka goes on while its sessions end", told and told[0] > 0 and not told[1], told[1:])
    numbers(check, "load-librdkafka", told[0])


@pytest.fixture
def clients(python_clients, kafkajs, franz, kafka_libs, namespace, scratch):
    sh("javac", "-nowarn", "-proc:none", "-d", scratch, "-cp", kafka_libs + "/*", f"{INTEROP}/java/Protected.java")
    os.environ.update(KAFKA_EXTRA_CP=scratch, LC_ALL="C.UTF-8")
    return [Client("java", [KAFKA, "Protected"]), Client("franz-go", [franz, "protected"]),
            Client("aiokafka", [python_clients, f"{INTEROP}/clients/protected.py"]), Client("kafkajs", ["node", f"{INTEROP}/clients/protected.js"])]


@pytest.mark.time_limit(900)
def test_clients(clients, kind, start_node, start_kafka_node, check, record=""):
    """With --set record=yes, the variant with Kafka writes security_clients.kafka."""
    make_keys()
    node = start_node(config()) if kind == "rookery" else start_kafka_node(config(), *STORE_TYPES)
    add_users(node, "alice", "bob", "carol", "dave")
    add_topics(node, "shared", "changing", "load-java", "load-librdkafka")
    allow(node, "alice", "--producer --topic shared --topic load-java --topic load-librdkafka",
          "--consumer --topic shared --group readers --resource-pattern-type prefixed")
    allow(node, "carol", "--consumer --topic shared --group others")
    allow(node, "dave", "--producer --topic changing")
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda c: good_ones(check, c), clients))
        errors = list(pool.map(bad_ones, clients))
    if record and kind == "kafka":
        write(RECORDED, *sorted(sum(errors, [])))
    for c, got in zip(clients, errors):
        wanted = [line for line in read(RECORDED).splitlines() if line.startswith(c.name + ", ")]
        check.equal(f"{c.name}: {len(wanted)} errors are those with Apache Kafka", list(difflib.unified_diff(wanted, got, n=0)), [])
    if kind == "rookery":
        changes(check, clients, node)
        again(check, clients[0], 12)
        stop(node, check)
