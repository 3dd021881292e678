#!/usr/bin/env python3
"""tenant_cost.py [TENANTS [TURNS]]: what 1,000 tenants add to a small produce and to the creation of a topic.

Two nodes with an authorizer take turns. One has tenants with every limit set, and none reached. On the other, the same
user has only a prefixed ACL. Run `make -C build bench-programs` first."""
import os
import re
import statistics
import struct
import sys
import tempfile
import time
from pathlib import Path

from servers import process_cpu

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "interop/lib"))
from cluster import ROOKERY, sh  # noqa: E402
from node import Node  # noqa: E402
from raw import Conn, string  # noqa: E402

TENANTS, TURNS = (int(x) for x in [*sys.argv[1:], *["1000", "151"][len(sys.argv) - 1:]])
LOAD = os.path.join(os.path.dirname(ROOKERY), "tests/bench/tenants")
LIMITS = """producer-byte-rate consumer-byte-rate request-percentage mutation-rate max-storage max-connections max-groups
    max-transactional-ids max-share-sessions max-partition-producers"""
SASL_HANDSHAKE, SASL_AUTHENTICATE, TOPICS_PER_TURN = 17, 36, 20


def start(folder, port):
    listeners = f"PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://127.0.0.1:{port + 2}"
    node = Node(ROOKERY, f"{folder}/{port}", port, f"""listeners={listeners},CONTROLLER://127.0.0.1:{port + 1}
advertised.listeners={listeners}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_u0=secret;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS""")
    assert node.format()[0] == 0 and node.start(), node.words()
    return node


def admin(node, line):
    sh(ROOKERY, *line.split(), "-b", f"127.0.0.1:{node.port}")


def cpu_us(node):
    return process_cpu(node.server.pid) * 1e6


def produce(node, _):
    before = cpu_us(node)
    output = sh(LOAD, "produce", f"127.0.0.1:{node.port + 2}", "team0.small", "ms=200", "login=1")
    requests, seconds = (float(re.search(f"{key}=(\\S+)", output)[1]) for key in ("requests", "seconds"))
    return (cpu_us(node) - before) / requests, seconds * 1e6 / requests


def create(node, turn):
    with Conn(node.port + 2) as c:
        c.call(SASL_HANDSHAKE, 1, string("PLAIN"))
        c.call(SASL_AUTHENTICATE, 0, struct.pack(">i", 10) + b"\0u0\0secret")
        before, began = cpu_us(node), time.monotonic()
        for i in range(TOPICS_PER_TURN):
            assert c.create(f"team0.t{turn}-{i}") == 0
        return (cpu_us(node) - before) / TOPICS_PER_TURN, (time.monotonic() - began) * 1e6 / TOPICS_PER_TURN


def compare(what, work, plain, shared):
    turns = [{node: work(node, turn) for node in ([plain, shared] if turn % 2 else [shared, plain])} for turn in range(TURNS)]
    for i, clock in enumerate(("CPU", "wall")):
        low, median, high = statistics.quantiles(t[shared][i] / t[plain][i] for t in turns)
        print(f"{what}, {clock}: {statistics.median(t[plain][i] for t in turns):.2f} µs without tenants, "
              f"ratio {median:.3f} (quartiles {low:.3f} to {high:.3f})", flush=True)


def main(folder):
    plain, shared = start(folder, 24310), start(folder, 24320)
    admin(plain, "acls --add --allow-principal User:u0 --operation All --topic team0. --resource-pattern-type prefixed")
    for i in range(TENANTS):
        admin(shared, f"tenants --create --tenant team{i} --user u{i} --policy total.partitions.max=100000 "
              + " ".join(f"--{limit} 1T" for limit in LIMITS.split()))
    for node in plain, shared:
        admin(node, "topics --create --topic team0.small")
    compare("create a topic", create, plain, shared)
    compare("small produce, with --request-percentage", produce, plain, shared)
    for i in range(TENANTS):
        admin(shared, f"tenants --alter --tenant team{i} --request-percentage none")
    compare("small produce, with all other limits", produce, plain, shared)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(dir=os.environ.get("BENCH_DIR")) as scratch:
        try:
            main(scratch)
        finally:
            Node.kill_all()
