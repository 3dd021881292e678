"""Clients connect over TLS with keys in each format and with SASL, also while the node's certificate is replaced.

A refused client is told why, and the node logs the cause.
"""
import time
from concurrent.futures import ThreadPoolExecutor

import confluent_kafka
import pytest

from cluster import KAFKA
from command import Result, rookery
from protected import LOGIN, MUTUAL, PORT, TLS, add_topics, add_users, allow, config, java_login, java_tls, make_keys, replace_store, shown, stop, write
from waiting import until

PATIENCE = 10


@pytest.fixture
def port(namespace):
    return PORT


@pytest.fixture
def node(start_node, check):
    make_keys()
    node = start_node(config())
    add_topics(node, "shared", "steady")
    add_users(node, "alice", "bob")
    allow(node, "alice", "--producer --consumer --topic shared --topic steady --group readers")
    yield node
    stop(node, check)


class Refused(Exception):
    """What the client says of it."""


class Way:
    """How a client comes in: to which listener, with whose key, in which form, as whom."""
    def __init__(self, at, key=None, form="PEM", login=None, ca="ca", plain=False):
        self.at, self.key, self.form, self.login, self.ca = at, key, form, login, f"{ca}.pem"
        self.protocol = "PLAINTEXT" if plain else "SASL_SSL" if login else "SSL"


# --- librdkafka

def confluent_settings(way):
    c = {"bootstrap.servers": way.at, "security.protocol": way.protocol, "ssl.ca.location": way.ca, "log_level": 0}
    if way.key and way.form == "PKCS12":
        c |= {"ssl.keystore.location": f"{way.key}.p12", "ssl.keystore.password": "secret"}
    elif way.key:
        c |= {"ssl.certificate.location": f"{way.key}.crt", "ssl.key.location": f"{way.key}.key"}
    if way.login:
        c |= dict(zip(("sasl.mechanism", "sasl.username", "sasl.password"), way.login))
    return c


def confluent_talk(way, value):
    said, left = [], []
    settings = confluent_settings(way) | {"error_cb": lambda e: said.append(e.str())}
    p = confluent_kafka.Producer(settings | {"message.timeout.ms": PATIENCE * 1000})
    p.produce("shared", value, partition=0, on_delivery=lambda e, m: left.append(e))
    end = time.time() + PATIENCE + 5
    while not left and time.time() < end and not (said and time.time() > end - PATIENCE):
        p.poll(0.1)
    if not left or left[0] is not None:
        p.purge()
        raise Refused("; ".join(said + [left[0].str() if left and left[0] else "no answer"]))
    c = confluent_kafka.Consumer(settings | {"group.id": "readers", "enable.auto.commit": False})
    c.assign([confluent_kafka.TopicPartition("shared", 0, confluent_kafka.OFFSET_BEGINNING)])
    end = time.time() + PATIENCE
    found = False
    while not found and time.time() < end:
        found = any(m.error() is None and m.value() == value for m in c.consume(1000, 0.5))
    c.close()
    if not found:
        raise Refused("the record does not come back; " + "; ".join(said))


# --- kafka-python

def python_settings(way, of):
    c = {"bootstrap_servers": way.at, "security_protocol": way.protocol, "ssl_cafile": way.ca, "request_timeout_ms": PATIENCE * 1000,
         "bootstrap_timeout_ms": PATIENCE * 1000}
    if way.key:
        c |= {"ssl_certfile": f"{way.key}.crt", "ssl_keyfile": f"{way.key}.key"}
    if way.login:
        c |= dict(zip(("sasl_mechanism", "sasl_plain_username", "sasl_plain_password"), way.login))
    return {k: v for k, v in c.items() if k in of.DEFAULT_CONFIG}  # older releases lack some


def python_talk(way, value):
    import kafka  # the fixture python_clients installs it
    opened = []
    try:
        p = kafka.KafkaProducer(**python_settings(way, kafka.KafkaProducer), max_block_ms=PATIENCE * 1000)
        opened.append(p)
        p.send("shared", value, partition=0).get(PATIENCE)
        c = kafka.KafkaConsumer(**python_settings(way, kafka.KafkaConsumer), group_id=None, enable_auto_commit=False)
        opened.append(c)
        at = kafka.TopicPartition("shared", 0)
        c.assign([at])
        c.seek_to_beginning(at)
        end = time.time() + PATIENCE
        while time.time() < end:
            if any(r.value == value for rs in c.poll(500).values() for r in rs):
                return
        raise Refused("the record does not come back")
    except (kafka.errors.KafkaError, OSError) as e:
        raise Refused(f"{type(e).__name__}: {e}") from e
    finally:
        for o in opened:
            o.close()


CLIENTS = {"confluent-kafka": confluent_talk, "kafka-python": python_talk}
LOGINS = ("PLAIN", "alice", "alice-secret"), ("SCRAM-SHA-256", "alice", "alice-scram"), ("SCRAM-SHA-512", "alice", "alice-scram")
GOOD = {"SSL": Way(TLS), "SSL, a key in PEM": Way(MUTUAL, "alice"), "SSL, a key in PKCS12": Way(MUTUAL, "alice", "PKCS12"),
        **{f"SASL_SSL by {login[0]}": Way(LOGIN, login=login) for login in LOGINS}}
# what, how, what librdkafka says (in small letters), what the node's log says. A certificate of another authority is kept back by
# librdkafka, for the node names the authorities that it takes; kafka-python shows it.
BAD = (
    ("PLAIN, another password", Way(LOGIN, login=("PLAIN", "alice", "x")), "invalid username or password", "Failed authentication from"),
    ("SCRAM, another password", Way(LOGIN, login=("SCRAM-SHA-512", "alice", "x")), "invalid credentials with sasl mechanism scram-sha-512",
     "Failed authentication from"),
    ("a node of another authority", Way(TLS, ca="other"), "certificate verify failed", "the peer does not trust the certificate authority that issued our certificate"),
    ("no key where one is required", Way(MUTUAL), "", "the peer sent no client certificate, but ssl.client.auth=required"),
    ("a certificate that has ended", Way(MUTUAL, "late"), "", "the certificate of CN=late expired on"),
    ("a certificate of another authority", Way(MUTUAL, "stranger"), "", "trust store"),
    ("plain text", Way(TLS, plain=True), "", "the client sent plaintext"),
    ("a user without an ACL", Way(LOGIN, login=("SCRAM-SHA-512", "bob", "bob-scram")), "authorization failed", ""),
    ("a certificate without an ACL", Way(MUTUAL, "bob"), "authorization failed", ""),
)


def test_accepted(python_clients, node, check):
    for client, talk in CLIENTS.items():
        for what, way in GOOD.items():
            if client == "kafka-python" and way.form == "PKCS12":
                continue  # it reads PEM alone
            try:
                talk(way, f"{client} by {what}".encode())
                check.ok(f"{client}, {what}")
            except Refused as e:
                check(f"{client}, {what}", False, e)


def test_refused(python_clients, node, check):
    for client, talk in CLIENTS.items():
        for what, way, heard, log in BAD:
            time.sleep(1.1)  # the node logs one line of a kind per second
            since = len(node.words())
            try:
                talk(way, b"nobody is to see this")
                check(f"{client}, {what}", False, "it is served")
                continue
            except Refused as e:
                words = str(e)
            if client == "confluent-kafka" and heard not in words.lower():
                check(f"{client}, {what}", False, f"it says: {words}")
            else:
                check(f"{client}, {what}: refused", until(lambda: log in node.words()[since:], 3), log)


def goes_on(check, seconds):
    lost, sent, came, failed, end = [], 0, 0, [], time.time() + seconds
    stays = confluent_kafka.Producer(confluent_settings(Way(TLS)) | {"enable.idempotence": True, "linger.ms": 0})
    while time.time() < end:
        for _ in range(10):
            stays.produce("steady", str(sent).encode(), partition=0, on_delivery=lambda e, m: e and lost.append(e.str()))
            sent += 1
            stays.poll(0.02)
        said = []
        try:
            comes = confluent_kafka.Producer(confluent_settings(Way(TLS)) | {"error_cb": lambda e: said.append(e.str())})
            came += len(comes.list_topics("steady", 5).topics)
        except confluent_kafka.KafkaException as e:
            failed.append(f"{e}; {said}")
    lost += ["not delivered"] * stays.flush(20)
    check(f"while certificates change a connection stays ({sent} records)", sent > 0 and not lost, lost[:2])
    check(f"and others come ({came})", came > 0 and not failed, failed[:2])
    c = confluent_kafka.Consumer(confluent_settings(Way(TLS)) | {"group.id": "readers", "enable.auto.commit": False})
    c.assign([confluent_kafka.TopicPartition("steady", 0, confluent_kafka.OFFSET_BEGINNING)])
    got, end = [], time.time() + 20
    while len(got) < sent and time.time() < end:
        got += [int(m.value()) for m in c.consume(1000, 0.5) if m.error() is None]
    c.close()
    check("each record is there once and in order", got == list(range(sent)), f"{len(got)} of {sent}")


def test_rotation(node, check):
    check.says("-t finds nothing wrong", rookery("server -t", node.properties), 0)
    with ThreadPoolExecutor() as pool:
        clients = pool.submit(goes_on, check, 12)
        time.sleep(3)
        check.equal("the first certificate", shown(TLS), "node1")
        replace_store(node, "node.pem", "node2.pem")
        check.eventually("a new one is shown without a restart", lambda: shown(TLS), "node2", 10)
        replace_store(node, "node.pem", write("invalid", "no certificate"))
        check("an invalid one is refused", node.said("the previous one stays in use", seconds=10))
        check.equal("and the last good one stays", shown(TLS), "node2")
        replace_store(node, "node.pem", "node1.pem")
        check.eventually("the first one comes back", lambda: shown(TLS), "node1", 10)
        clients.result()


def test_kcat(node, check):
    """kcat has the distribution's librdkafka."""
    def kcat(way, line, **options):
        return Result("timeout", 20, "kcat", "-t", "shared", "-p", 0, *line.split(), *(f"-X{k}={v}" for k, v in confluent_settings(way).items()), **options)

    refused = {"SSL, no key where one is required": Way(MUTUAL), **{f"{m}, another password": Way(LOGIN, login=(m, user, "x")) for m, user, _ in LOGINS}}
    for what, way in (GOOD | refused).items():
        kcat(way, "-P -X message.timeout.ms=5000", input=what + "\n")
        records = kcat(way if what in GOOD else Way(node.bootstrap(), plain=True), "-C -q -e -o beginning").require().out.splitlines()
        check.equal(f"kcat, {what}", records.count(what), int(what in GOOD))


def test_java(kafka_tools, node, check):
    def topics(what, at, lines, pattern="^shared$"):
        check.matches(f"kafka-topics, {what}", kafka_tools(f"topics --list --bootstrap-server {at} --command-config", write("client", *lines)).text, pattern)

    for form in "PEM", "PKCS12", "JKS":
        topics(f"a trust store in {form}", TLS, java_tls(form))
        topics(f"a key in {form}", MUTUAL, java_tls(form, "alice"))
    handshake, client = "SSL handshake failed|post-handshake messages", ["--bootstrap-server", LOGIN, "--command-config", "client"]
    topics("no key where one is required", MUTUAL, java_tls(), handshake)
    topics("a node of another authority", TLS, java_tls(ca="other"), handshake)
    for mechanism, *credentials in LOGINS:
        topics(f"SASL_SSL by {mechanism}", LOGIN, java_login(mechanism, *credentials))
        Result(KAFKA, "kafka-console-producer", *client, "--topic", "shared", input=mechanism + "\n")
        got = Result(KAFKA, "kafka-console-consumer", *client, *"--topic shared --group readers --from-beginning --timeout-ms 20000".split())
        check.equal(f"kafka-console-producer and -consumer by {mechanism}", got.out, mechanism + "\n")
    topics("PLAIN, another password", LOGIN, java_login("PLAIN", "alice", "x"), "Authentication failed: Invalid username or password")
    topics("SCRAM, another password", LOGIN, java_login("SCRAM-SHA-512", "alice", "x"), "invalid credentials with SASL mechanism SCRAM-SHA-512")
    write("client", *java_login("SCRAM-SHA-512", "bob", "bob-scram"))
    check.matches("kafka-consumer-groups, a user without an ACL", kafka_tools("consumer-groups --describe --group readers", *client).text,
                  "^Error: .*GroupAuthorizationException")
