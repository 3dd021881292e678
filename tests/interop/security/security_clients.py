"""security_clients.py FOLDER PORT CLIENT=COMMAND... [-- PART...]: strangers' clients on the node that tests/interop/security/security-clients sets up.

Each client is one process that is told line by line, words parted by tabs, what to do, and answers with a line, "ok VALUE" or
"no WORDS" (the error that a program of its kind would see):
  open NAME at=HOST:PORT protocol=P ca=FILE [form=PEM|PKCS12|JKS] [key=WHO] [mechanism=M user=U password=P]
  put NAME TOPIC VALUE (by a producer that stays; answers the offset), get NAME TOPIC OFFSET, group NAME GROUP TOPIC (joins, reads, commits), close NAME
  Java alone: transact NAME ID TOPIC VALUE, admin NAME WHAT OF, load NAME TOPIC SECONDS
Parts: good (who may come in does), bad (the others hear why: one line each, to be compared with what Apache Kafka's node makes them
say), changes (certificates, passwords and ACLs change under them), again (sessions end under load)."""
import os
import re
import shutil
import subprocess
import sys
import threading
import time

import confluent_kafka

folder, port = sys.argv[1], int(sys.argv[2])
rest = sys.argv[3:]
parts = rest[rest.index("--") + 1:] if "--" in rest else ["good", "bad", "changes", "again"]
rookery = os.environ["ROOKERY"]
TLS, MUTUAL, LOGIN, AGAIN = (f"127.0.0.1:{port + n}" for n in (2, 3, 4, 5))
FORMS = {"java": ("PEM", "PKCS12", "JKS"), "kafkajs": ("PEM", "PKCS12")}
LOGINS = ("PLAIN", "secret"), ("SCRAM-SHA-256", "scram"), ("SCRAM-SHA-512", "scram")


def say(good, what, why=""):
    print(f"{'ok  ' if good else 'FAIL'} security-clients: {what}{'' if good else ': ' + str(why)}", flush=True)


class Client:
    def __init__(self, name, command):
        self.name, self.ways = name, 0
        self.process = subprocess.Popen([*command.split("\x1f"), folder], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=open(f"{folder}/{name}.err", "w"), text=True, bufsize=1)

    def tell(self, *words):
        self.process.stdin.write("\t".join(map(str, words)) + "\n")
        answer = self.process.stdout.readline().rstrip("\n")
        if not answer:
            raise RuntimeError(f"{self.name} ended: see {folder}/{self.name}.err")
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

def talks(c, what, way):
    """A record goes there and comes back."""
    value = f"{c.name} by {what}"
    good, said = c.tell("put", way, "shared", value)
    if good:
        good, said = c.tell("get", way, "shared", said)
        good = good and said == value
    say(good, f"{c.name}, {what}", said)


def good_ones(c):
    for form in FORMS.get(c.name, ("PEM",)):
        way = c.open(MUTUAL, key="alice", form=form)
        talks(c, f"SSL, a key in {form}", way)
        c.tell("close", way)
    for i, (mechanism, _) in enumerate(LOGINS):
        forms = FORMS["java"] if c.name == "java" else ("PEM",)
        way = c.open(LOGIN, form=forms[i % len(forms)], **login(mechanism=mechanism))
        talks(c, f"SASL_SSL by {mechanism}", way)
        if i == 2:
            good, said = c.tell("group", way, f"readers-{c.name}", "shared")
            say(good, f"{c.name}, a member of a group", said)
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
    with open(f"{folder}/answers", "a", encoding="utf-8") as f:
        for what, (at, how), verb, *args in BAD + (BAD_JAVA if c.name == "java" else ()):
            way = c.open(at, **how)
            good, said = c.tell(verb, way, *args)
            c.tell("close", way)
            said = same_words(said)
            print(f"{c.name}, {what}: {'it is served' if good else said}", file=f, flush=True)


# --- things change under them

def admin(tool, *args):
    done = subprocess.run([rookery, tool, "--bootstrap-server", f"127.0.0.1:{port}", *args], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def until(good, seconds=15):
    end = time.time() + seconds
    while time.time() < end:
        if good():
            return True
        time.sleep(0.2)
    return False


def password(of, word):
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        admin("configs", "--alter", "--entity-type", "users", "--entity-name", of, "--add-config", f"{mechanism}=[password={word}]")


def exchange(name, pid):
    """A certificate takes the place of the one that LOGIN shows: as doc/security.md says."""
    store = next(f"{folder}/{name}.{end}" for end in ("jks", "p12") if os.path.exists(f"{folder}/{name}.{end}"))
    shutil.copy(store, f"{folder}/new.store")
    os.rename(f"{folder}/new.store", f"{folder}/login.store")
    os.kill(pid, 1)
    shown = ["openssl", "s_client", "-connect", LOGIN, "-CAfile", f"{folder}/ca.pem"]
    return until(lambda: re.search(f"subject=.*CN *= *{name}", subprocess.run(shown, input="", capture_output=True, text=True).stdout))


def changes(clients, pid):
    """All clients at once go through each change: those that stay, and others that come."""
    stay = {c: c.open(LOGIN, **login("dave")) for c in clients}

    def all_put(what, ways, wanted=True):
        for c in clients:
            good, said = c.tell("put", ways[c], "changing", "x")
            say(good == wanted, f"{c.name}, {what}", said if wanted else "it is served")

    all_put("a user", stay)
    say(exchange("node2", pid), "the node shows another certificate")
    all_put("another certificate of the node: the connection stays", stay)
    all_put("another certificate of the node: others come", {c: c.open(LOGIN, **login("dave")) for c in clients})
    password("dave", "another")
    all_put("another password: the connection stays", stay)
    all_put("another password: the old one is refused", {c: c.open(LOGIN, **login("dave")) for c in clients}, False)
    all_put("another password: who knows it comes in", {c: c.open(LOGIN, **login("dave", password="another")) for c in clients})
    rule = "--allow-principal", "User:dave", "--producer", "--topic", "changing"
    admin("acls", "--remove", "--force", *rule)
    all_put("its ACL goes: refused", stay, False)
    admin("acls", "--add", *rule)
    for c in clients:  # some clients begin a new producer after such an error, as their makers advise
        c.tell("close", stay[c])
    all_put("its ACL comes back: served", {c: c.open(LOGIN, **login("dave", password="another")) for c in clients})
    exchange("node1", pid)


# --- sessions that end: connections.max.reauth.ms

def confluent_load(seconds, told):
    lost, sent, end = [], 0, time.time() + seconds
    p = confluent_kafka.Producer({"bootstrap.servers": AGAIN, "security.protocol": "SASL_SSL", "ssl.ca.location": f"{folder}/ca.pem", "linger.ms": 0,
                                  "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "alice", "sasl.password": "alice-scram", "enable.idempotence": True,
                                  "error_cb": lambda e: lost.append(e.str())})
    while time.time() < end:
        p.produce("load-librdkafka", str(sent).encode(), partition=0, on_delivery=lambda e, m: e and lost.append(e.str()))
        sent += 1
        p.poll(0.002)
    lost += ["not delivered"] * p.flush(30)
    told += [sent, lost]


def numbers(topic, wanted):
    c = confluent_kafka.Consumer({"bootstrap.servers": f"127.0.0.1:{port}", "group.id": "none", "enable.auto.commit": False})
    c.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
    got, end = [], time.time() + 30
    while len(got) < wanted and time.time() < end:
        got += [int(m.value()) for m in c.consume(1000, 0.5) if m.error() is None]
    c.close()
    say(got == list(range(wanted)), f"{topic}: each of {wanted} records is there once and in order", f"{len(got)}")


def again(java, seconds):
    told = []
    other = threading.Thread(target=confluent_load, args=(seconds, told))
    other.start()
    if java:
        good, said = java.tell("load", java.open(AGAIN, **login()), "load-java", seconds)
        sent, lost, logins, connections = map(int, said.split()) if good else (0, 0, 0, 0)
        say(good and lost == 0, "java goes on while its sessions end", said)
        say(logins >= 2 and connections <= 3, f"it logs in anew on its connections ({logins} times on {connections})")
        numbers("load-java", sent)
    other.join()
    say(told and told[0] > 0 and not told[1], "librdkafka goes on while its sessions end", told[1:])
    numbers("load-librdkafka", told[0])


def main():
    clients = [Client(*x.split("=", 1)) for x in (rest[:rest.index("--")] if "--" in rest else rest)]
    for part, each in ("good", good_ones), ("bad", bad_ones):
        if part in parts:
            threads = [threading.Thread(target=each, args=(c,)) for c in clients]
            for t in threads:
                t.start()
            for t in threads:
                t.join()
    if "changes" in parts:
        changes(clients, int(os.environ["SERVER"]))
    if "again" in parts:
        again(next((c for c in clients if c.name == "java"), None), 12)


main()
