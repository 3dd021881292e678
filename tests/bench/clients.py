"""clients.py - the clients that several workloads share."""
import functools
import json
import os
import random
import re
import struct

import raw
from cluster import ROOKERY, sh
from nodes import SASL_PORT, TLS_PORT, wait_for

RECORD = 1024


def pairs(text):
    return {key: float(value) for key, value in re.findall(r"(\w+)=([-\d.]+)", text)}


def write_once(conn, partitions):
    """Sends one acks=all request with a record for each (topic, partition), and returns those that were refused."""
    batch, topics, refused = raw.batch([b"record"]), {}, []
    for topic, p in partitions:
        topics.setdefault(topic, []).append(struct.pack(">ii", p, len(batch)) + batch)
    response = conn.call(raw.PRODUCE, 7, struct.pack(">hhii", -1, -1, 120000, len(topics)) + b"".join(
        raw.string(topic) + struct.pack(">i", len(parts)) + b"".join(parts) for topic, parts in topics.items()))
    for _ in range(response.take("i")):
        topic = response.string()
        refused += [(topic, p) for p, code, *_ in [response.take("ihqqq") for _ in range(response.take("i"))] if code]
    return refused


def write_to_all(server, topics, partitions):
    pending = [(topic, p) for topic in topics for p in range(partitions)]

    def attempt():
        pending[:] = [refused for i in range(0, len(pending), 1000) for refused in write_once(conn, pending[i:i + 1000])]
        return not pending
    with server.connect() as conn:
        wait_for("every partition to take a write", attempt, 0.05)


def login(server, user):
    """A connection to a server that has the settings of nodes.with_users."""
    conn = server.connect(SASL_PORT)
    conn.ask("sasl_handshake", 1, mechanism="PLAIN")
    if conn.ask("sasl_authenticate", 0, auth_bytes=f"\0{user}\0secret".encode())["error_code"]:
        raise RuntimeError(f"{user} cannot authenticate")
    return conn


def await_coordinator(conn, key, key_type):
    """key_type is 0 for a group and 1 for a transactional ID."""
    wait_for("a coordinator", lambda: not conn.ask("find_coordinator", 1, key=key, key_type=key_type)["error_code"], 0.1)


@functools.cache
def payload_file():
    """Lines of RECORD bytes that resemble JSON events. There are enough that a batch rarely has one twice."""
    rng = random.Random(1)
    events = ([{"order": rng.getrandbits(30), "state": rng.choice(["new", "paid", "sent"]), "count": rng.randrange(99)}
               for _ in range(30)] for _ in range(2000))
    with open("payloads", "w") as f:
        f.writelines(json.dumps(event)[:RECORD] + "\n" for event in events)
    return os.path.abspath("payloads")


def endpoint(server, tls):
    if tls:
        return "--bootstrap-server", f"{server.node.host}:{TLS_PORT}", "--command-config", f"{server.folder}/tls.properties"
    return "--bootstrap-server", server.address


def perf_produce(server, topic, size, *settings, tool=(ROOKERY, "producer-perf-test"), events=False, rate=None, tls=False):
    """Sends size bytes of JSON events or random letters with librdkafka, or with Kafka's tool."""
    records = int(size) // RECORD
    output = sh(*tool, *endpoint(server, tls), "--topic", topic, "--num-records", records,
                *(("--payload-file", payload_file()) if events else ("--record-size", RECORD)),
                "--throughput", int(rate / RECORD) if rate else -1, "--command-property", "acks=all", *settings)
    sent, records_s = re.findall(r"(\d+) records sent, ([\d.]+) records/sec", output)[-1]
    if int(sent) != records:
        raise RuntimeError(f"the producer sent {sent} of {records} records")
    return {"bytes": records * RECORD, "mb_s": float(records_s) * RECORD / 1e6}


def perf_consume(server, topic, size, tls=False):
    sh(ROOKERY, "consumer-perf-test", *endpoint(server, tls), "--topic", topic, "--num-records", int(size) // RECORD)
    return {"bytes": size}
