"""rookery and Apache Kafka controllers form one quorum, and Kafka's tools change its voters."""
import os
import re
import subprocess
import time
from pathlib import Path

import pytest

from cluster import CONTROLLER, Cluster
from command import count, rookery
from current import check
from waiting import until

# Kafka logs these if it gets a request before it has a metadata.version, or after it has lost the leadership.
HARMLESS = "could not be established|apiKey=DESCRIBE_CLUSTER|Direct-to-controller|apiKey=CONTROLLER_REGISTRATION|NotControllerException"
BOTH_ORDERS = pytest.mark.parametrize("first, second", [("rookery", "kafka"), ("kafka", "rookery")], ids=["ours_first", "theirs_first"])
pytestmark = pytest.mark.usefixtures("kafka_libs", "namespace")


def controllers(kinds, dynamic, *lines):
    cluster = Cluster(os.getcwd(), kinds, dict.fromkeys([1, 2, 3], "controller"), dynamic, flat=True)
    cluster.lines = list(lines)
    return cluster


def start(member, formatter, *how):
    """Either server can use a directory that the other has formatted."""
    kind, member.kind = member.kind, formatter
    member.format(*how)
    member.kind = kind
    member.start()


def at(members):
    return "--bootstrap-controller " + ",".join(f"{m.addr}:{CONTROLLER}" for m in members)


def replicas(members, *roles):
    """The IDs with these roles that lag by at most two records. The leader writes one every half second."""
    try:
        rows = rookery(f"metadata-quorum {at(members)} describe --replication", timeout=5).rows()[1:]
    except subprocess.TimeoutExpired:
        return []
    return sorted(int(row[0]) for row in rows if row[6] in roles and int(row[3]) <= 2)


def leader(members, seconds, other_than=None):
    return until(lambda: next((id for id in replicas(members, "Leader") if id != other_than), None), seconds, 0.3)


def are_voters(what, members, seconds):
    check.eventually(what, lambda: replicas(members, "Leader", "Follower"), [m.id for m in members], seconds)


def observes(member, seconds):
    check(f"node {member.id} is an observer", until(lambda: member.id in replicas(member.cluster.members, "Observer"), seconds, 0.3))


def put(members, value):
    return rookery(f"configs {at(members)} --alter --entity-type brokers --entity-default --add-config log.retention.ms={value}")


def add(kafka_tools, member):
    got = kafka_tools(f"metadata-quorum {at(member.cluster.members)} --command-config {member.properties} add-controller")
    check.says(f"Kafka's tool adds voter {member.id}", got, 0)


def remove(kafka_tools, member):
    directory = re.search(r"directory\.id=(.*)", Path(member.data, "meta.properties").read_text())[1]
    got = kafka_tools(f"metadata-quorum {at(member.cluster.members)} remove-controller --controller-id {member.id} --controller-directory-id={directory}")
    check.says(f"Kafka's tool removes voter {member.id}", got, 0)


def agree(cluster):
    put([cluster[leader(cluster.members, 10)]], 12345).require()
    for m in cluster.members:
        check(f"node {m.id} reads the last change", until(lambda: rookery(
            f"configs {at([m])} --describe --entity-type brokers --entity-default").has(0, " log.retention.ms=12345 "), 5, 0.3))
    for m in cluster.members:
        check.equal(f"node {m.id} logs no error", [x for x in m.words(all=True).splitlines()
                                                   if re.search(r"(^|[] ])(ERROR|FATAL) ", x) and not re.search(HARMLESS, x)], [])


def static(*kinds):
    cluster = controllers(kinds, False)
    for member in cluster.members:
        start(member, "rookery")
    are_voters("static voters of both kinds elect a leader", cluster.members, 40)
    return cluster


@BOTH_ORDERS
def test_join(kafka_tools, first, second):
    cluster = controllers([first, second, "rookery"], True)
    start(cluster[1], second, "--standalone")
    check("one controller leads", leader(cluster.members, 30))
    for member in cluster.members[1:]:
        start(member, first, "--no-initial-controllers")
        observes(member, 30)
        add(kafka_tools, member)
        are_voters("it is a voter", cluster.members[:member.id], 10)
    remove(kafka_tools, cluster[1])
    are_voters("the others elect a new leader", cluster.members[1:], 10)
    agree(cluster)


@BOTH_ORDERS
def test_snapshot(first, second):
    cluster = controllers([first, second], True, "controller.quorum.auto.join.enable=true",
                          "metadata.log.max.record.bytes.between.snapshots=300", "controller.quorum.fetch.snapshot.max.bytes=700")
    logs = [Path(m.data, "__cluster_metadata-0") for m in cluster.members]
    start(cluster[1], first, "--standalone")
    check("one controller leads", leader(cluster.members, 30))
    for value in range(1001, 1009):
        put(cluster.members, value).require()
    check("it writes a snapshot", until(lambda: any(re.match(r"0*[1-9]", file.name) for file in logs[0].glob("*checkpoint")), 20))
    start(cluster[2], second, "--no-initial-controllers")
    are_voters("node 2 makes itself a voter", cluster.members, 30)
    check("it starts from a snapshot", not (logs[1] / f"{0:020}.log").exists() if second == "kafka"
          else "Loaded the quorum leader's metadata snapshot" in cluster[2].words())
    agree(cluster)


def test_upgrade(kafka_tools):
    cluster = static("rookery", "kafka", "rookery")
    time.sleep(3)  # each voter sends its versions once per fetch timeout
    check.says("Kafka's tool upgrades kraft.version", kafka_tools(f"features {at(cluster.members)} upgrade --feature kraft.version=1"), 0)
    check("it shows the new level", until(
        lambda: count("kraft.version.*FinalizedVersionLevel: 1", kafka_tools(f"features {at(cluster.members)} describe").out), 5, 0.3))
    remove(kafka_tools, cluster[2])
    observes(cluster[2], 10)
    add(kafka_tools, cluster[2])
    for member in cluster.members:
        member.kill()
    for member in cluster.members:
        member.start()
    are_voters("they elect a leader after kill -9 of all", cluster.members, 40)
    agree(cluster)


def test_kill():
    cluster = static("kafka", "rookery", "kafka")
    for _ in range(4):
        old = cluster[leader(cluster.members, 10)]
        old.kill()
        check(f"another node leads after kill -9 of node {old.id} ({old.kind})", leader(cluster.up(), 15, old.id))
        assert until(lambda: put(cluster.up(), 7).status == 0, 10, 0.3)
        old.start()
        are_voters("it catches up", cluster.members, 40)
    agree(cluster)
