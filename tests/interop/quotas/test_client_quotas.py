"""Java's client, librdkafka and franz-go ask for more than their quotas, all at once.

After the initial burst each must get its rate to within 5%, and its metrics must show throttling.
`--long -k kafka` applies the same checks to Kafka.
"""
import os
import re
import statistics
import subprocess
import time
from pathlib import Path

import pytest

from cluster import INTEROP, KAFKA, sh
from command import tool
from node import page
from waiting import until

pytestmark = pytest.mark.time_limit(900)
LIBRARIES = "librdkafka", "franz-go", "java"
BYTES, PARTITIONS, PERCENT, CONNECTIONS = 1000000, 10, 1, 5
LISTENERS = 11, 12, 13, 21, 22, 23  # library N connects to L1N from a limited address, and to the limited listener L2N


class Clients:
    """Runs the programs that client_quotas.py describes."""

    def __init__(self, check, node, commands):
        self.check, self.node, self.commands, self.running, self.rates, self.throttled = check, node, commands, {}, {}, {}

    def limit(self, *quotas):
        sh(*self.commands["java"], "limit", self.node.bootstrap(), *quotas)

    def start(self, library, verb, client_id, topic, size, first, seconds, at=None, name=None):
        argv = [*self.commands[library], verb, at or self.node.bootstrap(), client_id, topic, *map(str, (size, first, seconds))]
        with open(f"{name or client_id}.err", "w") as log:
            self.running[name or client_id] = subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=log, text=True)

    def wait(self):
        while self.running:
            name, process = self.running.popitem()
            words = process.communicate(timeout=300)[0].split()
            assert len(words) == 2, Path(f"{name}.err").read_text()[-1000:]
            self.rates[name], self.throttled[name] = map(float, words)

    def limited(self, what, name, quota, has_metric=True):
        self.check(what, abs(self.rates[name] - quota) <= quota * 0.05, f"{self.rates[name]:.3f} of {quota}")
        if has_metric:
            self.check(f"{what}: its metrics show throttling", self.throttled[name] > 0, f"{self.throttled[name]:g} ms")

    def free(self, what, name):
        self.check(what, self.rates[name] >= 1 and self.throttled[name] == 0, f"{self.rates[name]} per second, {self.throttled[name]:g} ms")


def address(port, n):
    return f"127.0.0.{n}:{port + n}"


@pytest.fixture
def clients(python_clients, franz, kafka_libs, namespace, kind, start_node, start_kafka_node, port, scratch, check):
    sh("javac", "-nowarn", "-proc:none", "-d", scratch, "-cp", kafka_libs + "/*", f"{INTEROP}/java/Quotas.java")
    for n in LISTENERS:
        sh(*f"ip route replace local 127.0.0.{n} dev lo src 127.0.0.{n} table local".split())
    listeners = f"PLAINTEXT://127.0.0.1:{port}" + "".join(f",L{n}://{address(port, n)}" for n in LISTENERS)
    jmx = "-Dcom.sun.management.jmxremote"
    os.environ["KAFKA_HEAP_OPTS"] = (f"-Xmx400m {jmx}.port={port + 2} {jmx}.host=127.0.0.1 {jmx}.authenticate=false {jmx}.ssl=false "
                                     "-Djava.rmi.server.hostname=127.0.0.1")
    node = (start_node if kind == "rookery" else start_kafka_node)(
        f"listeners={listeners},CONTROLLER://127.0.0.1:{port + 1}", f"advertised.listeners={listeners}", f"rookery.http.listeners=127.0.0.1:{port + 2}",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT" + "".join(f",L{n}:PLAINTEXT" for n in LISTENERS),
        *(f"listener.name.l{n}.max.connection.creation.rate={CONNECTIONS}" for n in LISTENERS[3:]))
    os.environ.update(KAFKA_HEAP_OPTS="-Xmx150m", KAFKA_EXTRA_CP=scratch)
    yield Clients(check, node, {"librdkafka": [python_clients, Path(__file__).with_name("client_quotas.py")],
                                "franz-go": [franz, "quotas"], "java": [KAFKA, "Quotas"]})
    if kind == "rookery":
        check.equal("a clean stop", node.stop(), 0)


def test_bytes(clients, kind, seconds=30):
    sh(*clients.commands["librdkafka"], "fill", clients.node.bootstrap(), "filler", "big", seconds + 60, 0, 0)
    clients.limit(*(quota for x in LIBRARIES for quota in (
        f"put-{x}=producer_byte_rate={BYTES}", f"get-{x}=consumer_byte_rate={BYTES}", f"make-{x}=controller_mutation_rate={PARTITIONS}")))
    for x in LIBRARIES:
        clients.start(x, "put", f"put-{x}", f"put-{x}", 1000, 11 * BYTES, seconds)
        clients.start(x, "get", f"get-{x}", "big", 0, 11 * BYTES, seconds)
        clients.start(x, "make", f"make-{x}", f"make-{x}", 5, 11 * PARTITIONS, seconds)
    clients.start("librdkafka", "put", "free", "free", 10, 1, seconds)
    clients.wait()
    clients.free("a client without a quota is not throttled", "free")
    for x in LIBRARIES:
        clients.limited(f"{x} produces", f"put-{x}", BYTES)
        clients.limited(f"{x} fetches", f"get-{x}", BYTES)
        clients.limited(f"{x} creates partitions", f"make-{x}", PARTITIONS, has_metric=False)
    if kind == "rookery":
        topic_quotas(clients, seconds)


def topic_quotas(clients, seconds):
    tool(clients.node, f"configs --alter --topic big --client-defaults --add-config consumer_byte_rate={BYTES}").require()
    for x in LIBRARIES:
        tool(clients.node, f"configs --alter --topic held-{x} --add-config producer_byte_rate={BYTES}").require()
        clients.start(x, "put", f"one-{x}", f"held-{x}", 1000, 11 * BYTES, seconds)
        clients.start(x, "get", f"two-{x}", "big", 0, 11 * BYTES, seconds)
    clients.start("librdkafka", "put", "one-librdkafka", "loose", 10, 1, seconds, name="loose")
    clients.wait()
    for x in LIBRARIES:
        clients.limited(f"{x} produces to a topic with a quota", f"one-{x}", BYTES)
        clients.limited(f"{x} fetches from one", f"two-{x}", BYTES)
    clients.free("the same client ID is free in another topic", "loose")


def rates_at_kafka(clients, seconds):
    sockets = "kafka.server:type=socket-server-metrics"
    beans = [bean for n, x in enumerate(LIBRARIES, 1) for bean in (
        f"ask-{x}/kafka.server:type=Request,client-id=ask-{x}/request-time", f"from-{x}/{sockets},ip=127.0.0.1{n}/connection-accept-rate",
        f"to-{x}/{sockets},listener=L2{n}/connection-accept-rate")]
    return {name: float(rate) for name, rate in map(str.split, sh(*clients.commands["java"], "watch", clients.node.port + 2, seconds, *beans).splitlines())}


def rates_at_rookery(clients, seconds):
    def series(name, label):
        return [sum(map(float, re.findall(rf'^{name}{{\w+="{label}".* (\S+)$', text, re.M))) for text in pages]

    times, pages, rates = [], [], {}
    while not times or times[-1] < times[0] + seconds:
        times.append(time.monotonic())
        pages.append(page(f"127.0.0.1:{clients.node.port + 2}"))
        time.sleep(0.24)
    for n, x in enumerate(LIBRARIES, 1):
        rates[f"ask-{x}"] = statistics.mean(series("kafka_server_request_request_time", f"ask-{x}"))
        for name, listener in (f"from-{x}", f"L1{n}"), (f"to-{x}", f"L2{n}"):
            accepted, closed = series("rookery_host_listener_accepted_total", listener), series("rookery_host_address_throttled_total", listener)
            rates[name] = (accepted[-1] - accepted[0] - closed[-1] + closed[0]) / (times[-1] - times[0])
    return rates


def test_time(clients, kind, port, seconds=30):
    """The rates come from the node, because a client knows neither its request time nor how many connections its library opens."""
    tool(clients.node, "topics --create --topic asked").require()
    clients.limit(*(quota for n, x in enumerate(LIBRARIES, 1) for quota in (
        f"ask-{x}=request_percentage={PERCENT}", f"127.0.0.1{n}=connection_creation_rate={CONNECTIONS}")))
    for n, x in reversed(list(enumerate(LIBRARIES, 1))):  # Java first, because it starts slowly
        clients.start(x, "dial", f"from-{x}", "asked", 0, 1, seconds + 30, at=address(port, 10 + n))
        clients.start(x, "dial", f"to-{x}", "asked", 0, 1, seconds + 30, at=address(port, 20 + n))
        clients.start(x, "ask", f"ask-{x}", "asked", 10, 1, seconds + 30)
        assert until(lambda: all(address(port, base + n) in sh("ss", "-tn", "state", "connected") for base in (10, 20)), pause=0.2)
    clients.start("librdkafka", "put", "free", "free", 10, 1, seconds)
    time.sleep(38)  # until the initial burst has left the quota's windows
    rates = (rates_at_rookery if kind == "rookery" else rates_at_kafka)(clients, seconds)
    clients.wait()
    clients.rates |= rates
    clients.free("a client without a quota is not throttled", "free")
    for x in LIBRARIES:
        clients.limited(f"{x} takes a percentage of a thread", f"ask-{x}", PERCENT)
        clients.limited(f"{x} connects from an address", f"from-{x}", CONNECTIONS, has_metric=False)
        clients.limited(f"{x} connects to a listener", f"to-{x}", CONNECTIONS, has_metric=False)
