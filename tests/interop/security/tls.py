"""tls.py FOLDER PORT [goes-on SECONDS]: strangers' clients over TLS, against the node that tests/interop/security/tls sets up.

FOLDER has its keys and its log; its listeners are PORT + 2 (TLS), + 3 (certificates are required), + 4 (TLS and logins).
goes-on: a producer that stays, and others that come and go, while somebody exchanges the node's certificate."""
import sys
import time

import confluent_kafka
import kafka

folder, port = sys.argv[1], int(sys.argv[2])
TLS, MUTUAL, LOGIN, PATIENCE = port + 2, port + 3, port + 4, 10


class Refused(Exception):
    """What the client says of it."""


def say(good, what, why=""):
    print(f"{'ok  ' if good else 'FAIL'} security: {what}{'' if good else ': ' + str(why)}", flush=True)
    return good


class Way:
    """How a client comes in: to which listener, with whose key, in which form, as whom."""
    def __init__(self, at, key=None, form="PEM", login=None, ca="ca", plain=False):
        self.at, self.key, self.form, self.login, self.ca = f"127.0.0.1:{at}", key, form, login, f"{folder}/{ca}.pem"
        self.protocol = "PLAINTEXT" if plain else "SASL_SSL" if login else "SSL"


# --- librdkafka

def confluent_settings(way):
    c = {"bootstrap.servers": way.at, "security.protocol": way.protocol, "ssl.ca.location": way.ca, "log_level": 0}
    if way.key and way.form == "PKCS12":
        c |= {"ssl.keystore.location": f"{folder}/{way.key}.p12", "ssl.keystore.password": "secret"}
    elif way.key:
        c |= {"ssl.certificate.location": f"{folder}/{way.key}.crt", "ssl.key.location": f"{folder}/{way.key}.key"}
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
        c |= {"ssl_certfile": f"{folder}/{way.key}.crt", "ssl_keyfile": f"{folder}/{way.key}.key"}
    if way.login:
        c |= dict(zip(("sasl_mechanism", "sasl_plain_username", "sasl_plain_password"), way.login))
    return {k: v for k, v in c.items() if k in of.DEFAULT_CONFIG}  # older releases lack some


def python_talk(way, value):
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


def logged(words, since):
    """The log has one line of a kind a second."""
    for _ in range(30):
        with open(f"{folder}/server.log", errors="replace") as f:
            f.seek(since)
            if words in f.read():
                return True
        time.sleep(0.1)
    return False


def size_of_log():
    with open(f"{folder}/server.log", "rb") as f:
        return f.seek(0, 2)


def good_ones():
    for client, talk in CLIENTS.items():
        for what, way in GOOD.items():
            if client == "kafka-python" and way.form == "PKCS12":
                continue  # it reads PEM alone
            try:
                talk(way, f"{client} by {what}".encode())
                say(True, f"{client}, {what}")
            except Refused as e:
                say(False, f"{client}, {what}", e)


def bad_ones():
    for client, talk in CLIENTS.items():
        for what, way, heard, log in BAD:
            time.sleep(1.1)
            since = size_of_log()
            try:
                talk(way, b"nobody is to see this")
                say(False, f"{client}, {what}", "it is served")
                continue
            except Refused as e:
                words = str(e)
            if client == "confluent-kafka" and heard not in words.lower():
                say(False, f"{client}, {what}", f"it says: {words}")
            else:
                say(logged(log, since), f"{client}, {what}: refused", f"the log does not say '{log}'")


def goes_on(seconds):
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
    say(sent > 0 and not lost, f"while certificates change a connection stays ({sent} records)", lost[:2])
    say(came > 0 and not failed, f"and others come ({came})", failed[:2])
    c = confluent_kafka.Consumer(confluent_settings(Way(TLS)) | {"group.id": "readers", "enable.auto.commit": False})
    c.assign([confluent_kafka.TopicPartition("steady", 0, confluent_kafka.OFFSET_BEGINNING)])
    got, end = [], time.time() + 20
    while len(got) < sent and time.time() < end:
        got += [int(m.value()) for m in c.consume(1000, 0.5) if m.error() is None]
    c.close()
    say(got == list(range(sent)), "each record is there once and in order", f"{len(got)} of {sent}")


if sys.argv[3:4] == ["goes-on"]:
    goes_on(float(sys.argv[4]))
else:
    good_ones()
    bad_ones()
