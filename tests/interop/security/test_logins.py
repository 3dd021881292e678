"""Who may log in, and what everybody else hears: the answers of Apache Kafka 4.4, which logins.kafka keeps, and
third-party clients by every mechanism.

FIRST is a SASL_PLAINTEXT listener with PLAIN and both SCRAMs; SECOND has PLAIN alone, other passwords, and sessions of 2.5 s.
"""
import difflib
import os
import re
import struct
import subprocess
import time
from pathlib import Path

import pytest

from cluster import CLUSTER, KAFKA, ROOKERY, sh
from logins import API_VERSIONS, METADATA, Line, Scram, plain, string
from node import Node
from raw import Conn, batch
from sites import Result
from waiting import until

PORT, CONTROLLER, FIRST, SECOND = range(23900, 23904)
RECORDED = Path(__file__).with_name("logins.kafka")
PLAIN, SCRAM = (f"org.apache.kafka.common.security.{m}LoginModule required" for m in ("plain.Plain", "scram.Scram"))
LISTENERS = f"""listeners=PLAINTEXT://127.0.0.1:{PORT},CONTROLLER://127.0.0.1:{CONTROLLER},SASL://127.0.0.1:{FIRST},OTHER://127.0.0.1:{SECOND}
advertised.listeners=PLAINTEXT://127.0.0.1:{PORT},SASL://127.0.0.1:{FIRST},OTHER://127.0.0.1:{SECOND}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT,OTHER:SASL_PLAINTEXT
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.other.sasl.enabled.mechanisms=PLAIN
listener.name.other.connections.max.reauth.ms=2500
"""
JAAS = rf"""listener.name.sasl.plain.sasl.jaas.config={PLAIN} username="node" password="node-secret" user_node="node-secret" \
    user_alice="alice-secret" user_bob="bob \\"quoted\\" secret";
listener.name.other.plain.sasl.jaas.config={PLAIN} user_alice="other-secret" user_carol="carol-secret";
listener.name.sasl.scram-sha-256.sasl.jaas.config={SCRAM};
listener.name.sasl.scram-sha-512.sasl.jaas.config={SCRAM};
"""
PASSWORDS = {"PLAIN": "alice-secret", "SCRAM-SHA-256": "alice-scram", "SCRAM-SHA-512": "alice-512"}
answers = []


def say(what, got):
    if isinstance(got, tuple):
        err, text, token, life = got
        got = f"error {err}, message {text!r}, {len(token)} bytes, lifetime {life}"
    answers.append(f"{what}: {'closed' if got is None else got}")
    return got


# --- scenes

def plain_passwords():
    for what, token in {"good": plain("alice", "alice-secret"), "with itself as another identity": plain("alice", "alice-secret", "alice"),
                        "wrong": plain("alice", "x"), "nobody": plain("x", "alice-secret"), "another identity": plain("alice", "alice-secret", "bob"),
                        "another identity, wrong": plain("alice", "x", "bob"), "a password with quotes": plain("bob", 'bob "quoted" secret'),
                        "empty": b"", "one part": b"alice", "two parts": b"\0alice", "four parts": b"\0alice\0alice-secret\0", "five": b"\0\0\0\0",
                        "no user": plain("", "x"), "no password": plain("alice", ""), "another listener's": plain("carol", "carol-secret"),
                        "this node's own": plain("node", "node-secret"), "no utf-8": b"\0al\xffice\0x"}.items():
        for version in 0, 1:
            c = Line(FIRST)
            c.handshake("PLAIN")
            say(f"{what}, version {version}", c.token(token, version))
            say("  and then", c.cluster())


def scram(mechanism, hash_, password):
    for what, kind in {"good": {}, "another hash": {"user": "bob"}, "nobody": {"user": "x"}, "wrong": {"password": "x"}, "itself as another identity": {"head": "n,a=alice,"},
                       "another identity": {"head": "n,a=bob,"}, "channel binding": {"head": "p=tls-unique,,"}, "supports binding": {"head": "y,,"},
                       "an extension": {"more": ",x=y"}, "a token": {"more": ",tokenauth=true"}, "no name": {"user": ""}, "an odd escape": {"user": "al=ice"}}.items():
        x = Scram(hash_, **{"user": "alice", "password": password, **kind})
        c = Line(FIRST)
        c.handshake(mechanism)
        got = c.token(x.first)
        if isinstance(got, tuple) and got[0] == 0:
            say(f"{what}, first", "a challenge" if got[2].startswith(b"r=" + x.nonce.encode()) else got)
            got = c.token(x.proof(got[2]))
            if isinstance(got, tuple) and got[0] == 0:
                say("  the server proves itself", got[2] == x.wanted)
        say(f"{what}, at last", got)
        say("  and then", c.cluster())


def scram_256():
    scram("SCRAM-SHA-256", "sha256", "alice-scram")


def scram_512():
    scram("SCRAM-SHA-512", "sha512", "alice-512")


def scram_garbage():
    for what, token in {"nothing": b"", "a word": b"x", "no nonce": b"n,,n=alice", "no comma": b"n", "bytes": bytes(range(256)), "the second message first": b"c=biws,r=x,p=eA=="}.items():
        c = Line(FIRST)
        c.handshake("SCRAM-SHA-256")
        say(what, c.token(token))
    for what, kind in {"another nonce": {"nonce": "x"}, "another binding": {"binding": "eA=="}}.items():
        c, x = Line(FIRST), Scram("sha256", "alice", "alice-scram")
        c.handshake("SCRAM-SHA-256")
        say(what, c.token(x.proof(c.token(x.first)[2], **kind)))
    for what, token in {"nothing for a proof": b"", "a word for a proof": b"x"}.items():
        c, x = Line(FIRST), Scram("sha256", "alice", "alice-scram")
        c.handshake("SCRAM-SHA-256")
        c.token(x.first)
        say(what, c.token(token))


def before():
    """What may be sent before a login."""
    for what, steps in {
            "an ordinary request": ["cluster"], "versions, then an ordinary one": ["versions", "cluster"], "versions twice": ["versions", "versions"],
            "odd versions, then versions": ["odd", "versions", "handshake"], "a token at once": ["token"], "versions, then a token": ["versions", "token"],
            "versions after the handshake": ["handshake", "versions", "token"], "an ordinary one after the handshake": ["handshake", "cluster"],
            "the handshake twice": ["handshake", "handshake"], "another mechanism": ["other"], "one of another listener": ["other2"], "small letters": ["small"],
            "all after a login": ["handshake", "token", "versions", "cluster", "handshake", "cluster", "token", "cluster"]}.items():
        c = Line(SECOND if "other2" in steps else FIRST)
        for step in steps:
            got = {"cluster": c.cluster, "versions": c.versions, "odd": lambda: c.versions(99), "handshake": lambda: c.handshake("PLAIN"),
                   "token": lambda: c.token(plain("alice", "alice-secret")), "other": lambda: c.handshake("GSSAPI"),
                   "other2": lambda: c.handshake("SCRAM-SHA-256"), "small": lambda: c.handshake("plain")}[step]()
            say(f"{what}: {step}", got)


def old_handshake():
    """SaslHandshake 0: tokens without headers."""
    c = Line(FIRST)
    say("the handshake", c.handshake("PLAIN", 0))
    say("good", c.raw(plain("alice", "alice-secret")))
    say("then", c.cluster())
    c = Line(FIRST)
    c.handshake("PLAIN", 0)
    say("wrong", c.raw(plain("alice", "x")))
    c, x = Line(FIRST), Scram("sha256", "alice", "alice-scram")
    c.handshake("SCRAM-SHA-256", 0)
    say("scram", c.raw(x.proof(c.raw(x.first))) == x.wanted)
    say("then", c.cluster())
    c = Line(FIRST)
    say("another mechanism", c.handshake("GSSAPI", 0))
    c = Line(FIRST)
    c.handshake("PLAIN", 0)
    say("a header after all", c.token(plain("alice", "alice-secret")))


def sizes():
    """sasl.server.max.receive.size is 524288."""
    for size in 524288, 524289:
        c = Line(FIRST)
        c.handshake("PLAIN", 0)
        say(f"{size} bytes", c.raw(b"\0a\0".ljust(size, b"x")))
        c = Line(FIRST)
        say(f"{size} bytes as the first", c.raw(struct.pack(">hhi", API_VERSIONS, 0, 1) + string("t") + bytes(size - 11)) and "an answer")
    for size in -1, 0, 2147483647:
        say(f"a frame that says {size}", Line(FIRST).raw(b"", size))
    c = Line(FIRST)
    c.handshake("PLAIN")
    c.token(plain("alice", "alice-secret"))
    say("600000 bytes after the login", c.ask(METADATA, 1, struct.pack(">i", 0).ljust(600000, b"\0")) and "an answer")


def sessions():
    """connections.max.reauth.ms=2500."""
    def login(c, user="alice", password="other-secret"):
        return c.handshake("PLAIN"), say("login of " + user, c.token(plain(user, password)))
    c = Line(SECOND)
    login(c)
    say("another login at once", login(c)[0])
    say("and one more", c.handshake("PLAIN"))
    say("still", c.cluster())
    time.sleep(1.3)
    say("another login after a second", login(c)[0])
    time.sleep(1.5)
    say("1.5 s later", c.cluster())
    time.sleep(1.5)
    say("after its end", c.cluster())
    c = Line(SECOND)
    login(c)
    time.sleep(2.8)
    say("late, but as a login", login(c)[0])
    say("then", c.cluster())
    time.sleep(1.3)
    login(c, "carol", "carol-secret")
    say("then", c.cluster())
    c = Line(SECOND)
    login(c)
    time.sleep(1.3)
    say("a wrong one", login(c, "alice", "x")[0])
    say("then", c.cluster())
    c = Line(SECOND)
    login(c)
    time.sleep(1.3)
    say("another mechanism", c.handshake("SCRAM-SHA-256"))
    say("then", c.cluster())
    c = Line(SECOND)
    login(c)
    time.sleep(1.3)
    say("a handshake, then an ordinary one", c.handshake("PLAIN"))
    say("  the latter", c.cluster())


def delays():
    """connection.failed.authentication.delay.ms=100."""
    began = time.time()  # the node reads its clock once for each turn of its loop, in whole milliseconds
    c = Line(FIRST)
    c.handshake("PLAIN")
    c.token(plain("alice", "x"))
    say("a refusal takes its time", time.time() - began >= 0.099)


def elsewhere():
    """On a listener without logins."""
    c = Line(PORT)
    say("a handshake", c.handshake("PLAIN"))
    say("an old one", c.handshake("PLAIN", 0))
    say("a token", c.token(b"x"))
    say("then", c.cluster())


SCENES = [plain_passwords, scram_256, scram_512, scram_garbage, before, old_handshake, sizes, sessions, delays, elsewhere]


# --- cases

def play(scene):
    """The scene's lines for logins.kafka."""
    answers.clear()
    scene()
    return [f"{scene.__name__}: {line}" for line in answers]


def set_users():
    """Returns the distinct outputs of the commands, once the broker knows the credentials."""
    def known():
        try:
            with Conn(FIRST, way={"login": ["SCRAM-SHA-512", "alice", PASSWORDS["SCRAM-SHA-512"]]}):
                return True
        except OSError:
            return False
    outputs = {sh(ROOKERY, "configs", "--bootstrap-server", f"127.0.0.1:{PORT}", "--alter", "--user", "alice", "--add-config",
                  f"{mechanism}=[password={PASSWORDS[mechanism]}]").strip() for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512")}
    assert until(known)
    return outputs


def stop(node, check):
    check.equal("the log has no password", re.findall("alice-(?:secret|scram|512)|node-secret|other-secret|from a file", node.words()), [])
    check.equal("a clean stop", node.stop(), 0)


@pytest.fixture
def port(private_network):
    return PORT


@pytest.fixture
def node(start_node, check):
    node = start_node(LISTENERS, JAAS)
    check.equal("users are set", set_users(), {"Completed updating config for user alice."})
    yield node
    stop(node, check)


@pytest.mark.parametrize("scene", [pytest.param(scene, marks=[pytest.mark.long] * (scene is sessions)) for scene in SCENES])
def test_answers(node, scene, check):
    expected = [line for line in RECORDED.read_text().splitlines() if line.startswith(scene.__name__ + ":")]
    got = play(scene)
    check(f"{len(expected)} answers are Kafka's", got == expected, "\n".join(difflib.unified_diff(expected, got, lineterm="", n=0)))


@pytest.mark.long
def test_kafka(kafka_libs, port, scratch, record=""):
    """Kafka still gives the recorded answers. --set record=yes records them anew."""
    node = Node(ROOKERY, scratch, port, LISTENERS + JAAS)
    sh(KAFKA, "kafka-storage", "format", "--standalone", "-t", CLUSTER, "-c", node.properties)
    with open(node.log, "a") as log:
        subprocess.Popen([KAFKA, "kafka-server-start", node.properties], stdout=log, stderr=log)
    assert until(lambda: Result(ROOKERY, "topics", "--bootstrap-server", f"127.0.0.1:{port}", "--list").status == 0), node.words()
    set_users()
    got = [line for scene in SCENES for line in play(scene)]
    if record:
        RECORDED.write_text("\n".join(got) + "\n")
    assert got == RECORDED.read_text().splitlines()


def client(mechanism, password=None, end=";"):
    """Writes the configuration of alice's client."""
    jaas = f'sasl.jaas.config={PLAIN} username="alice" password="{password}"{end}\n' if password else ""
    Path("client.properties").write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n{jaas}")


def as_client(words, text=""):
    """The lines that a command prints, with those of standard error last."""
    got = subprocess.run([ROOKERY, *words.split(), "--bootstrap-server", f"127.0.0.1:{FIRST}", "--command-config", "client.properties"],
                         input=text, capture_output=True, text=True)
    return (got.stdout + got.stderr).splitlines()


def count(text, lines):
    return sum(text in line for line in lines)


LIST, CONSUME = "topics --list --exclude-internal", "console-consumer --topic greetings --partition 0 --offset earliest --max-messages 1"


@pytest.mark.parametrize("mechanism", PASSWORDS)
def test_clients(node, mechanism, check):
    def kcat(password, seconds):
        return Result("timeout", 20, "kcat", "-b", f"127.0.0.1:{FIRST}", "-X", "security.protocol=SASL_PLAINTEXT", "-X", f"sasl.mechanism={mechanism}",
                      "-X", "sasl.username=alice", "-X", f"sasl.password={password}", "-m", seconds, "-L").text.splitlines()
    password = PASSWORDS[mechanism]
    client(mechanism, password)
    as_client("console-producer --topic greetings", mechanism + "\n")
    check.equal(f"console-producer and -consumer by {mechanism}", as_client(CONSUME)[:1], [mechanism])
    check.equal(f"topics by {mechanism}", as_client(LIST), ["greetings"])
    client(mechanism, password + "-")
    check.equal(f"topics by {mechanism} with another password", count("authentication failed at", as_client("topics --list")), 1)
    check.equal(f"kcat by {mechanism}", count(" 1 brokers:", kcat(password, 15)), 1)
    check.equal(f"kcat by {mechanism} with another password", count(" 1 brokers:", kcat(password + "-", 2)), 0)


def test_jaas_file(start_node, connect, scratch, check):
    Path("jaas.conf").write_text(f"""KafkaServer {{
\t{PLAIN} username="node" password="node-secret" user_alice="from a file";
\t{PLAIN} user_bob="${{bob.pw}}";
}};
KafkaClient {{ {PLAIN} username="bob" password="bob-${{word}}"; }};
""")
    os.environ["KAFKA_OPTS"] = f"-Djava.security.auth.login.config=file://{scratch}/jaas.conf -Dbob.pw=bob-expanded -Dword=expanded"
    node = start_node(LISTENERS)
    with connect(node) as c:
        assert c.create("greetings") == 0 and c.wait_leader("greetings") and c.produce("greetings", batch([b"PLAIN"]))[0] == 0
    client("PLAIN", "from a file")
    check.equal("users of a JAAS file", as_client(LIST), ["greetings"])
    client("PLAIN", "from a file", end="")
    check.equal("topics rejects a property without its semicolon", count("must end with a semicolon", as_client("topics --list")), 1)
    check.equal("console-producer does too", count("must end with a semicolon", as_client("console-producer --topic greetings")), 1)
    client("PLAIN")
    check.equal("topics uses the KafkaClient section, as a user of a second module", as_client(LIST), ["greetings"])
    check.equal("console-consumer does too", as_client(CONSUME)[:1], ["PLAIN"])
    stop(node, check)
