"""Brokers keep serving without controllers.

One controller and two brokers; every topic has two replicas. The controller is killed for some seconds. Java and
librdkafka producers, transactions, classic, KIP-848 and share groups, and new clients must make progress all the time. Then the
controller returns, and every record is accounted for. The longest pause of each client is printed.
"""
import os
import sys
import time
import urllib.request

import pytest
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from client_process import ClientProcess, java_command
from cluster import INTEROP
from waiting import until

GUARD = 60  # seconds after which a condition counts as never met
METRICS_PORT = 9404
LIBRDKAFKA = [sys.executable, os.path.join(INTEROP, "faults/outage_clients.py")]


class Clients(ClientProcess):
    def __init__(self, name, argv, bootstrap):
        super().__init__(name, [*argv, bootstrap, name], name + ".log")
        self.kinds = ["produce", "acks1", "transaction", "consume", "commit", "newcomer"] + ["share"] * (name == "java")

    def stalled(self, since):
        return self.without_step(self.kinds, since)

    def print_figures(self, killed, returned, ended):
        for kind in self.kinds:
            during = [t for t in self.times[kind] if killed < t <= returned]
            after = [t for t in self.times[kind] if returned < t <= ended]
            print(f"# {self.name:10} {kind:11} {len(during):5} steps in the outage, longest pause {pause([killed, *during, returned]):6.0f} ms; "
                  f"at the return {pause([*during[-1:], *after]):6.0f} ms", flush=True)

    def account(self, check):
        got = self.values
        self.stop_producers()
        stopped = until(lambda: len(got["stopped"]) == 2, GUARD)
        want = sorted(got["produce"] + got["acks1"])
        until(lambda: len(got["consume"]) >= len(want), GUARD)
        check(f"{self.name}: every acknowledged record is consumed once, and no aborted one", stopped and sorted(got["consume"]) == want,
                     f"{len(want)} acknowledged, {len(got['consume'])} consumed")
        if "share" in self.kinds:
            check(f"{self.name}: the share group accepts every record", until(lambda: set(got["share"]) == set(got["produce"]), GUARD),
                         f"{len(got['produce'])} acknowledged, {len(got['share'])} accepted")
        check(f"{self.name}: no error reaches an application", not got["error"], "; ".join(got["error"]))


def pause(times):
    return 1000 * max((b - a for a, b in zip(times, times[1:])), default=0)


def stalled(clients, guard=GUARD):
    """Waits for one more step of every client. Returns those that made none."""
    since = time.monotonic()
    until(lambda: not any(c.stalled(since) for c in clients), guard)
    return ", ".join(name for c in clients for name in c.stalled(since))


@pytest.fixture
def start(start_cluster, check):
    """start(kind, combined, *config_lines): the running cluster."""
    def prepare(cluster):
        for m in cluster.members:
            if m.kind == "rookery":
                m.configure(f"rookery.http.listeners={m.addr}:{METRICS_PORT}")

    def begin(kind, combined, *extra):
        roles = {1: "broker,controller" if combined else "broker", 2: "broker", 3: "controller", 4: "controller"}
        kinds = ["kafka" if kind == "kafka" or (kind == "mixed" and n == 2) else "rookery" for n in range(1, 5 if combined else 4)]
        lines = [f"{topic}.replication.factor=2" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")]
        lines += [*extra, "group.consumer.min.heartbeat.interval.ms=500", "group.consumer.heartbeat.interval.ms=500"]
        cluster = start_cluster(kinds, prepare, roles=roles, lines=lines)
        check.ok("the cluster starts")
        return cluster
    return begin


def java_clients(cluster, libs, folder):
    """Compiles the Java clients and configures their share group. Returns their command."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap()})
    earliest = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)
    for done in admin.incremental_alter_configs([ConfigResource("group", "java-share", incremental_configs=[earliest])]).values():
        done.result()
    return java_command(cluster, libs, folder, "Outage")


def has_producer_id(member):
    with member.conn() as c:
        return c.producer_id()[0] >= 0


def shows(cluster, expired):
    """Every rookery broker is ready, has no suspended partition, and reports that state of its lease."""
    def get(m, path):
        with urllib.request.urlopen(f"http://{m.addr}:{METRICS_PORT}{path}", timeout=GUARD) as response:
            return response.read().decode().splitlines()
    want = {f"rookery_broker_lease_expired {expired}", "rookery_suspended_partitions 0"}
    try:
        return all(get(m, "/health/ready") and want <= set(get(m, "/metrics")) for m in cluster.brokers() if m.kind == "rookery")
    except OSError:
        return False


def has_rookery(cluster):
    return any(m.kind == "rookery" for m in cluster.members)


def outage(cluster, check, clients, topics, seconds):
    controllers = [m for m in cluster.members if not m.broker()]
    for m in controllers:
        m.kill()
    killed, stuck = time.monotonic(), ""
    while not stuck and time.monotonic() < killed + seconds:
        stuck = stalled(clients)
    check(f"every client makes progress throughout {seconds} s without a controller quorum", not stuck, stuck)
    if has_rookery(cluster):
        check("the brokers are ready and report the expired lease", until(lambda: shows(cluster, 1), GUARD))
    returned = time.monotonic()
    for m in controllers:
        m.start()
    whole = cluster.create("afterwards", 2, 2) == 0 and cluster.whole() and cluster.in_sync([*topics, "afterwards"], 2)
    check("the controllers return: a topic is created, and every replica is in sync", whole)
    if has_rookery(cluster):
        check("the brokers report the renewed lease", until(lambda: shows(cluster, 0), GUARD))
    stuck = stalled(clients)
    check("every client makes progress afterwards", not stuck, stuck)
    for c in clients:
        c.print_figures(killed, returned, time.monotonic())


def play(cluster, check, argv, seconds):
    """argv: the command for the clients of each library."""
    topics = [f"{name}-{topic}" for name in argv for topic in ("in", "acks1", "out", "new")]
    if not check("the topics are created", all(cluster.create(t, 2, 2) == 0 for t in topics) and cluster.in_sync(topics, 2)):
        return
    for m in cluster.brokers():  # Kafka fetches its first block of producer IDs only on demand
        if m.kind == "kafka":
            until(lambda: has_producer_id(m), GUARD)
    clients = [Clients(name, argv[name], cluster.bootstrap()) for name in argv]
    stuck = stalled(clients, 3 * GUARD)
    if check("every client makes progress before the outage", not stuck, stuck):
        outage(cluster, check, clients, topics, seconds)
    for c in clients:
        c.account(check)
    if has_rookery(cluster):
        errors = [line for m in cluster.members if m.kind == "rookery" for line in m.errors()]
        check("no node logs an error", not errors, "; ".join(errors[:3]))


def test_short(start, check, seconds=10):
    """librdkafka only, with a broker session of 2 s."""
    cluster = start("rookery", False, "broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=400")
    play(cluster, check, {"librdkafka": LIBRDKAFKA}, seconds)


@pytest.mark.long
@pytest.mark.time_limit(1800)
@pytest.mark.parametrize("combined", [False, True], ids=["apart", "combined"])
@pytest.mark.parametrize("nodes", ["rookery", "kafka", "mixed"])
def test_all_clients(kafka_libs, start, scratch, check, nodes, combined, seconds=300):
    """mixed: broker 2 is Apache Kafka's. combined: broker 1 is also one of three voters, and the other two are killed."""
    cluster = start(nodes, combined)
    play(cluster, check, {"librdkafka": LIBRDKAFKA, "java": java_clients(cluster, kafka_libs, scratch)}, seconds)
