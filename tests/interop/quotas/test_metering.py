"""The monthly usage on three nodes is within 1% of librdkafka's own count, also after a restart and a crash."""
import json
import os
import threading
import time

from confluent_kafka import Consumer, Producer

from cluster import ROOKERY, Cluster, sh
from command import rookery

USERS, SASL, HTTP = ["alice", "bob", "carol"], 9094, 9644
JAAS = "org.apache.kafka.common.security.plain.PlainLoginModule required " + " ".join(f'user_{u}="{u}-1"' for u in USERS) + ";"
LISTENERS = """listeners=PLAINTEXT://{0}:9092,CONTROLLER://{0}:9093,SASL://{0}:9094
advertised.listeners=PLAINTEXT://{0}:9092,SASL://{0}:9094
"""


class Counted:
    """A client's own count: the bytes of all its connections, as librdkafka's statistics tell them."""

    def __init__(self, bootstrap, user, client_id):
        self.user, self.bytes = user, 0
        self.settings = {"bootstrap.servers": bootstrap, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": user,
                         "sasl.password": user + "-1", "client.id": client_id, "statistics.interval.ms": 200, "stats_cb": self.take}

    def take(self, text):
        self.bytes = sum(b["txbytes"] + b["rxbytes"] for b in json.loads(text)["brokers"].values())

    def produce(self, topic, records, size, **how):
        p = Producer({**self.settings, **how, "linger.ms": 10})
        for _ in range(records):
            while True:
                try:
                    p.produce(topic, os.urandom(size))
                    break
                except BufferError:
                    p.poll(0.1)
            p.poll(0)
        assert p.flush(60) == 0, f"{self.user} could not send all"
        self.last(p)

    def consume(self, topic, records):
        c = Consumer({**self.settings, "group.id": "of-" + self.user, "auto.offset.reset": "earliest"})
        c.subscribe([topic])
        end = time.monotonic() + 60
        while records > 0 and time.monotonic() < end:
            records -= len([m for m in c.consume(1000, 0.5) if not m.error()])
        c.unsubscribe()
        self.last(c)
        c.close()
        assert records <= 0, f"{self.user} lacks {records} records"

    @staticmethod
    def last(client):
        end = time.monotonic() + 1
        while time.monotonic() < end:
            client.poll(0.1)


def work(cluster):
    """Returns the bytes of each user."""
    at = ",".join(f"{m.addr}:{SASL}" for m in cluster.members)
    jobs = [(c := Counted(at, "alice", "a1"), c.produce, "orders", 20000, 1000), (c := Counted(at, "alice", "a2"), c.produce, "bills", 100, 100000),
            (c := Counted(at, "bob", "b1"), c.produce, "bills", 3000, 2000), (c := Counted(at, "bob", "b2"), c.consume, "bills", 3100),
            (c := Counted(at, "carol", "c1"), c.consume, "orders", 20000)]
    threads = [threading.Thread(target=job, args=how) for _, job, *how in jobs]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    return {u: sum(c.bytes for c, *_ in jobs if c.user == u) for u in USERS}


def bill(cluster):
    """Bytes received and sent of each user, this month."""
    text = sh(ROOKERY, "quotas", "bill", *(w for m in cluster.members for w in ("--config", m.properties)))
    rows = [line.split(None, 3) for line in text.splitlines()[1:]]
    return {name.removeprefix("User:"): int(got) + int(sent) for _, got, sent, name in rows}


def compare(check, what, want, got):
    for u in USERS:
        check(f"{what}: {u}", abs(got.get(u, 0) - want[u]) <= want[u] / 100, f"{want[u]} bytes by the client's count, {got.get(u, 0)} by the nodes'")


def top(cluster, check):
    cluster[3].kill()
    got = rookery(f"quotas top --bootstrap-server {cluster[1].addr}:{SASL} --command-config alice --once --by principal")
    check("top names the broker that is down, and shows the others",
          got.status == 1 and "broker 3" in got.err and "PRINCIPAL" in got.out, got.err.strip()[:80])


def test_metering(namespace, scratch, check):
    cluster = Cluster(scratch, ["rookery"] * 3, lines=[
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN", f"listener.name.sasl.plain.sasl.jaas.config={JAAS}", f"rookery.http.listeners=0.0.0.0:{HTTP}"])
    with open("alice", "w") as f:
        f.write("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=alice\nsasl.password=alice-1\n")
    cluster.format()
    for m in cluster.members:
        with open(m.properties, "a") as f:
            f.write(LISTENERS.format(m.addr))
    assert cluster.start()
    for topic in "orders", "bills":
        sh(ROOKERY, "topics", "--bootstrap-server", f"{cluster[1].addr}:9092", "--create", "--topic", topic, "--partitions", 6)
    first = work(cluster)
    cluster.term()
    compare(check, "the month's sum", first, bill(cluster))
    cluster.start()
    second = work(cluster)
    time.sleep(52)  # what is used is on the disk within a minute
    for m in cluster.members:
        m.kill()
    compare(check, "after a restart and a kill -9", {u: first[u] + second[u] for u in USERS}, bill(cluster))
    cluster.start()
    top(cluster, check)
    check("no node complains", not any(m.errors() for m in cluster.members))
    check("a clean end", [cluster[1].term(), cluster[2].term()] == [0, 0])
