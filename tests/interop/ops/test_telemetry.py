"""Metrics that clients push (KIP-714): real clients, bad pushes, and comparisons with Apache Kafka's node and tool."""
import gzip
import itertools
import os
import re
import struct
import subprocess
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer

from cluster import INTEROP, KAFKA, sh
from command import Result, tool
from current import check
from kafka_tools import compare_lines
from node import metric, page
from raw import Conn
from waiting import until

GET, PUSH, GZIP, NOBODY = 71, 72, 1, bytes(16)
numbers = itertools.count(2)
server = None  # the node that Client and subscribe use


@pytest.fixture
def node(start_node, port):
    global server
    server = start_node(f"rookery.http.listeners=127.0.0.1:{port + 2}")
    return server


def unsigned(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + unsigned(n >> 7)


def compact(b):
    return unsigned(len(b) + 1) + b


def field(number, b):
    return bytes([number << 3 | 2]) + unsigned(len(b)) + b


def gauge(name, value=1):
    return field(1, field(2, field(2, field(1, name.encode()) + field(5, field(1, b"\x21" + struct.pack("<d", value))))))


def subscribe(name, *words):
    tool(server, "client-metrics --name", name, *words).require()
    time.sleep(0.5)


class Client:
    def __init__(self, name="probe", software=b"lib"):
        self.c, self.name, self.id, self.subscription = Conn(server.port), name, struct.pack(">qq", 77, next(numbers)), 0
        self.versions = self.call(18, 3, compact(software) + compact(b"1.2"), False)

    def call(self, key, version, body, tagged=True):
        self.c.send(key, version, b"\0" + body + b"\0", self.name)
        got = self.c.answer()[1]
        got.bytes(1 if tagged else 0)
        return got

    def get(self, as_=None):
        got = self.call(GET, 0, as_ or self.id)
        code, who, subscription = got.take("ih")[1], got.bytes(16), got.take("i")
        codecs = list(got.bytes(got.take("B") - 1))
        interval, most, delta = got.take("iib")
        names = sorted(got.bytes(got.take("B") - 1).decode() for _ in range(got.take("B") - 1))
        self.subscription = self.subscription if code else subscription
        whose = "its own" if who == self.id else "nobody's" if who == NOBODY else "a new"
        return f"error {code}, {whose} id, codecs {codecs}, every {interval} ms, {most} bytes, delta {delta}, {names}"

    def push(self, data=gauge("a.b"), codec=0, last=False, as_=None, off=0):
        return self.call(PUSH, 0, (as_ or self.id) + struct.pack(">ibb", self.subscription ^ off, last, codec) + compact(data)).take("ih")[1]


def asked(**how):
    c = Client(**how)
    c.get()
    return c


def responses():
    c = Client()
    c.versions.take("h")
    yield "advertised:", [x for x in (c.versions.take("hhhb")[:3] for _ in range(c.versions.take("B") - 1)) if x[0] in (GET, PUSH)]
    yield "no subscription:", c.get()
    yield "at once again:", c.get()
    yield "without an id:", Client().get(NOBODY)
    subscribe("a", "--alter", "--metrics", "a.,b.", "--interval", "2000", "--match", "client_id=pro.*")
    subscribe("b", "--alter", "--metrics", "b.,c.", "--interval", "9000", "--match", r"client_software_name=(?i)LIB,client_software_version=1\.\d")
    subscribe("c", "--alter", "--metrics", "*", "--match", r"client_id=all,client_source_address=127\.0\.0\.1,client_source_port=\d+")
    subscribe("d", "--alter", "--metrics", "d.", "--interval", "3600000", "--match", "client_id=slow")
    yield "a push for the subscription of before:", c.push()
    yield "two subscriptions:", c.get()
    for name, software in ("other", b"lib"), ("xprobe", b"x"), ("all", b"lib"), ("slow", b"x"):
        yield f"client {name} of {software.decode()}:", Client(name, software).get()
    yield "a push, at once another, and a question:", c.push(), c.push(), c.get()
    time.sleep(2.1)
    yield "after the interval; the last, early; one more:", c.push(), c.push(last=True), c.push(last=True)
    yield "by nobody:", c.push(as_=NOBODY), c.push(as_=bytes(15) + b"\1")
    yield "never asked:", Client().push()
    for what, how in {"empty": {"data": b""}, "gzip": {"data": gzip.compress(gauge("a.b")), "codec": GZIP}, "no gzip": {"codec": GZIP},
                      "another subscription": {"off": 1}, "codec 5": {"codec": 5}, "codec -1": {"codec": -1}, "too long": {"data": bytes((1 << 20) + 1)},
                      "too long inside": {"data": gzip.compress(bytes(100 << 20)), "codec": GZIP}}.items():
        c = asked()
        yield f"{what}, and a question then:", c.push(**how), c.get()[:9]
    for name in "abcd":
        subscribe(name, "--delete")


def bad_pushes(pid, http):
    def resident():
        return int(re.search(r"VmHWM:\s+(\d+)", open(f"/proc/{pid}/status").read())[1]) / 1024
    subscribe("bad", "--alter", "--metrics", "*", "--interval", "100", "--match", "client_id=probe")
    before, bomb = resident(), gzip.compress(bytes(20 << 20)) * 50
    began = time.monotonic()
    code = asked().push(bomb, GZIP)
    check("a push that inflates to a gigabyte is refused at once", code == 87 and time.monotonic() - began < 2, f"error {code}")
    check("what is no OTLP is refused", asked().push(b"\x0a\x7f") == 87)
    had, c, codes, now = metric(http, "rookery_telemetry_series"), asked(), set(), 0
    for n in range(4):
        codes.add(c.push(b"".join(gauge(f"m{n}.{i}") for i in range(25000))))
        now = max(now, metric(http, "rookery_telemetry_series"))
        time.sleep(0.11)
    check("of 100,000 metrics a client has its share", codes == {0} and now - had == 5000, f"{now - had:.0f} series")
    many = b"".join(gauge(f"m.{i}") for i in range(1000))
    codes = {asked().push(many) for _ in range(100)}
    now = metric(http, "rookery_telemetry_series")
    check("a hundred more clients fill the room, and no more", codes == {0} and now == 20000, f"{now:.0f} series")
    check("memory is bounded", resident() - before < 64, f"{resident() - before:.0f} MB more at its most")
    subscribe("bad", "--delete")


def test_responses(kafka_libs, node, start_kafka_node, scratch):
    ours = list(responses())
    check.equal("a clean stop", node.stop(), 0)
    sh("javac", "-nowarn", "-d", "receiver", "-cp", kafka_libs + "/*", f"{INTEROP}/java/Receiver.java")
    os.environ["KAFKA_EXTRA_CP"] = f"{scratch}/receiver"
    start_kafka_node("metric.reporters=Receiver")  # on the same port
    for got, wanted in zip(ours, responses(), strict=True):
        check.equal(" ".join(map(str, wanted)), got, wanted)


def test_tool(kafka_tools, node):
    compare_lines(check, kafka_tools, node, "client-metrics", Path(__file__).with_name("telemetry.lines"), "--list")
    check.equal("a clean stop", node.stop(), 0)


def test_clients(kafka_libs, franz, node, port):
    def metrics():
        return page(f"127.0.0.1:{port + 2}")

    def values(name, client):
        return [float(x) for x in re.findall(rf'^kafka_client_{name}{{client_id="by-{client}",.*}} (.*)', metrics(), re.M)]

    def sent():
        return values("producer_record_send_total", "java")

    at = node.bootstrap()
    tool(node, "topics --create --topic t").require()
    subscribe("all", "--alter", "--metrics", "org.apache.kafka.", "--interval", "500", "--match", "client_id=by-.*")
    with subprocess.Popen([KAFKA, "kafka-console-producer", "--bootstrap-server", at, "--topic", "t", "--command-property", "client.id=by-java"],
                          stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0) as java:
        for records, total in (400, 400), (600, 1000):
            java.stdin.write(b"x\n" * records)
            assert until(lambda: sent() == [total], pause=0.5), sent()
    producer = Producer({"bootstrap.servers": at, "client.id": "by-librdkafka"})
    for _ in range(200):
        producer.produce("t", b"x")
        producer.poll(0)
        time.sleep(0.02)
    assert producer.flush(60) == 0
    del producer
    Result("timeout", 4, franz, "quotas", "ask", at, "by-franz-go", "t", 10, 1, 1)
    check.equal("Java's producer reports 1000 records", sent(), [1000])
    for client in "java", "librdkafka", "franz-go":
        check(f"{client} reports its request latency", any(x > 0 for x in values("producer_(?:node_)?request_latency_max", client)))
    bad_pushes(node.server.pid, port + 2)
    check.equal("the earlier metrics are still there", sent(), [1000])
    got = Result("promtool", "check", "metrics", input=metrics())
    check("promtool reads the page", got.status in (0, 3), got.err.partition("\n")[0])  # 3: it would choose other names
    check.equal("a clean stop", node.stop(), 0)
