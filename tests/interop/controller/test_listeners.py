"""Each shape of shapes.py forms a cluster on separate hosts. An address that cannot work is refused or diagnosed."""
import re
from dataclasses import replace

import pytest

from cluster import CONTROLLER, sh
from raw import Closed, Conn, batch
from schema import Client
from shapes import BY_NAME, EMPTY, SHAPES, ZEROS, Hosts, Shape, fill
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")


def voters(cluster):
    with cluster.active().conn(port=CONTROLLER) as c:
        return set(c.quorum()[4])


def write(cluster, topic, replicas, seconds):
    """Every one of these brokers leads a partition, and acknowledges a record only when all of them have it."""
    ids = [m.id for m in replicas]
    assert cluster.create(topic, assigned=[ids[i:] + ids[:i] for i in range(len(ids))], min_insync_replicas=len(ids)) == 0, cluster.logs()

    def acknowledged(partition):
        try:
            leaders = [leader for index, leader, *_ in cluster.state(topic).get(topic, []) if index == partition and leader > 0]
            with cluster[leaders[0]].conn() as c:
                return c.produce(topic, batch([b"record"]), partition, timeout_ms=3000)[0] == 0
        except (OSError, Closed, IndexError):
            return False
    for partition in range(len(ids)):
        assert until(lambda: acknowledged(partition), seconds), cluster.logs()


def form(cluster, seconds):
    cluster.format()
    assert cluster.start(seconds), cluster.logs()
    for m in cluster.members[1:3] if cluster.shape.quorum == "add-controller" else []:
        add = "metadata-quorum", "--bootstrap-controller", f"{cluster[1].addr}:{CONTROLLER}", "--command-config", m.properties, "add-controller"
        assert until(lambda: m.run(*add)[0] == 0 or m.id in voters(cluster), seconds), m.run(*add)
    assert until(lambda: voters(cluster) == {1, 2, 3}, seconds), cluster.logs()
    write(cluster, "first", cluster.brokers(), seconds)


def fail_over(cluster, seconds):
    old = cluster.active()
    old.kill()
    assert until(lambda: cluster.active(1) not in (None, old), seconds), cluster.logs()
    write(cluster, "second", [m for m in cluster.brokers() if m is not old], seconds)
    old.start()
    assert cluster.in_sync(["first"], seconds=seconds), cluster.logs()


def described_hosts(cluster):
    """The controllers' hosts according to DescribeCluster and to DescribeQuorum."""
    with Client(CONTROLLER, host=cluster.active().addr) as c:
        registered = c.ask("describe_cluster", 1, endpoint_type=2)["brokers"]
        nodes = c.ask("describe_quorum", 2, topics=[{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}])["nodes"]
    return {b["broker_id"]: b["host"] for b in registered}, {n["node_id"]: n["listeners"][0]["host"] for n in nodes}


@pytest.mark.parametrize("name", SHAPES)
def test_shape(scratch, request, name, seconds=90):
    if "ipv6" in name:
        request.getfixturevalue("ipv6")
    cluster = Hosts(scratch, SHAPES[name])
    form(cluster, seconds)
    fail_over(cluster, seconds)
    listed = {id: fill(re.search(r"{\w+}", cluster.shape.voter)[0], id) for id in cluster.voters}
    registered = dict.fromkeys(listed, "localhost") if name == "advertised-localhost" else listed
    assert until(lambda: described_hosts(cluster) == (registered, listed), seconds), described_hosts(cluster)


@pytest.mark.long
@pytest.mark.parametrize("name", ["zeros", "pod-unadvertised", "ipv6-zeros", "lenient-syntax"])
def test_kafka(kafka_libs, ipv6, scratch, name, seconds=200):
    cluster = Hosts(scratch, SHAPES[name], ["kafka"] * 3)
    form(cluster, seconds)
    fail_over(cluster, seconds)


@pytest.mark.long
@pytest.mark.parametrize("leader", ["kafka", "rookery"])
def test_mixed(kafka_libs, scratch, leader, seconds=200):
    """Kafka announces a name that only its own host resolves. The nodes of the other kind start no election at first."""
    cluster = Hosts(scratch, SHAPES["zeros-ip-voters"], ["kafka", "rookery", "rookery"])
    for m in cluster.members:
        if m.kind != leader:
            m.shape = replace(m.shape, lines=("controller.quorum.election.timeout.ms=200000", "controller.quorum.fetch.timeout.ms=200000"))
    form(cluster, seconds)
    assert cluster.active().kind == leader


def test_initial_address_is_kept(scratch, seconds=90):
    """Only --initial-controllers says under which addresses nodes 2 and 3 are known."""
    cluster = Hosts(scratch, Shape(EMPTY, quorum="initial", hostname="private", lines=("controller.quorum.bootstrap.servers=node1:9093",)))
    form(cluster, seconds)
    fail_over(cluster, seconds)


def test_stored_ipv6_address(ipv6, scratch, seconds=90):
    """Nodes 2 and 3 learn only from their metadata logs that 0.0.0.0 has to accept IPv6."""
    cluster = Hosts(scratch, Shape(ZEROS, voter="[{ip6}]:9093", quorum="initial", lines=("controller.quorum.bootstrap.servers=node1:9093",)))
    form(cluster, seconds)
    fail_over(cluster, seconds)


def test_unresolvable_leader(scratch, seconds=90):
    """Followers and brokers fall back to controller.quorum.voters, as they must for a Kafka leader."""
    cluster = Hosts(scratch, Shape(EMPTY, "PLAINTEXT://{name}:9092,CONTROLLER://box{id}:9093", hostname="private"))
    cluster.add("rookery", "broker")
    form(cluster, seconds)
    fail_over(cluster, seconds)


def test_new_broker_names_the_address(scratch, seconds=90):
    """A broker that cannot register serves no doctor, so its log has to say why."""
    cluster = Hosts(scratch, replace(SHAPES["advertised-localhost"], quorum="add-controller"), ["rookery"])
    broker = cluster.add("rookery", "broker")
    cluster.format()
    for m in cluster.members:
        m.start()
    assert until(lambda: "cannot reach it at its address localhost:9093" in broker.words(), seconds), cluster.logs()


def test_free_port(scratch):
    cluster = Hosts(scratch, Shape("PLAINTEXT://:0,CONTROLLER://:9093", ""), ["rookery"])
    cluster.format()
    cluster[1].start()
    port = int(until(lambda: re.search(r"listening: PLAINTEXT://:(\d+)", cluster[1].words()))[1])

    def brokers():
        try:
            with Conn(port, host=cluster[1].addr) as c:
                return c.metadata()[0]
        except (OSError, Closed):
            return None
    assert until(brokers) == {1: ("node1", port)}


def test_controller_advertises_port_zero(scratch, seconds=90):
    cluster = Hosts(scratch, Shape(EMPTY, "PLAINTEXT://{name}:9092,CONTROLLER://{name}:0", quorum="initial"))
    form(cluster, seconds)
    fail_over(cluster, seconds)


def test_certificate_for_canonical_name(scratch):
    assert_certified(scratch, Shape(EMPTY, "", hostname="pod"), "pod1", "pod1.brokers.test")


def test_certificate_for_short_name(scratch):
    assert_certified(scratch, SHAPES["pod-unadvertised"], "pod1.brokers.test", "pod1")


def assert_certified(scratch, shape, chosen, certified):
    sh("sh", "-c", f"openssl req -x509 -newkey ed25519 -nodes -subj /CN={certified} -addext subjectAltName=DNS:{certified} -keyout key -out cert"
       " && cat key cert > store")
    lines = ("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL", "ssl.keystore.type=PEM",
             f"ssl.keystore.location={scratch}/store")
    cluster = Hosts(scratch, replace(shape, listeners=EMPTY + ",SSL://:9094", lines=lines), ["rookery"])
    cluster.format()
    assert cluster.start(), cluster.logs()
    assert until(lambda: re.search(f"registered.*PLAINTEXT://{chosen}:9092.*SSL://{certified}:9094", cluster[1].words())), cluster.logs()


REFUSED = {
    "own-name-is-loopback": (Shape(BY_NAME, hostname="debian"), "listeners binds CONTROLLER to node1.*/etc/hosts.*Use CONTROLLER://:9093"),
    "bound-to-localhost": (Shape("PLAINTEXT://:9092,CONTROLLER://localhost:9093", quorum="initial"),
                           "listeners binds CONTROLLER to localhost.*Use CONTROLLER://:9093"),
    "dynamic-localhost": (replace(SHAPES["advertised-localhost"], quorum="initial"), "advertised.listeners gives CONTROLLER the loopback.*Advertise"),
    "broker-port": (Shape(ZEROS, voter="{name}:9092"), "controller.quorum.voters has port 9092.*Use port 9093"),
    "same-address": (Shape(ZEROS, voter="localhost:9093"), "controller.quorum.voters has the same address for nodes 1 and 2"),
}


@pytest.mark.parametrize("name", REFUSED)
def test_refused(scratch, name, seconds=90):
    shape, message = REFUSED[name]
    node = Hosts(scratch, shape)[1]
    node.format()
    for _ in range(2):
        node.start()
        assert node.server.wait(seconds) == 1 and re.search(message, node.words()), node.words()


def test_possible_proxy_is_only_warned(scratch, seconds=90):
    """A sidecar may forward the address in controller.quorum.voters to the loopback listener."""
    shape, message = REFUSED["bound-to-localhost"]
    cluster = Hosts(scratch, SHAPES["bound-to-name"])
    cluster[1].shape = replace(shape, quorum="static")
    cluster.format()
    cluster[1].start()
    assert until(lambda: "listening: CONTROLLER" in cluster[1].words(), seconds), cluster[1].words()
    assert re.search(message, cluster[1].words())


def test_member_is_only_warned(scratch, seconds=90):
    cluster = Hosts(scratch, replace(SHAPES["bound-to-name"], quorum="initial"))
    form(cluster, seconds)
    node = cluster[cluster.active().id % 3 + 1]
    node.term()
    node.shape, message = REFUSED["bound-to-localhost"]
    node.configure()
    assert node.start(seconds) and re.search(message, node.words()), node.words()


@pytest.mark.parametrize("shape, message", [
    pytest.param(Shape(EMPTY, "PLAINTEXT://{name}:9092,CONTROLLER://box{id}:9093", quorum="initial", hostname="private"),
                 r"Controller (\d) is running, but node \d cannot reach it at its address box\1:9093 \(no such host\)", id="name"),
    pytest.param(Shape(EMPTY, voter="{name}:9099"), r"voter (\d) in controller.quorum.voters.*running, but not at node\1:9099", id="port"),
])
def test_doctor_controller(scratch, shape, message, seconds=90):
    cluster = Hosts(scratch, shape)
    cluster.format()
    for m in cluster.members:
        m.start()
    assert until(lambda: re.search(message, cluster[1].doctor(True)[1]), seconds), cluster[1].doctor(True)[1] + cluster.logs()


@pytest.mark.parametrize("host, cause", [("localhost", "it leads back to the follower"), ("box{id}", "no such host")], ids=["localhost", "name"])
def test_doctor_broker(scratch, host, cause, seconds=90):
    """Clients reach every broker, but the brokers do not reach each other."""
    lines = "inter.broker.listener.name=PEERS", "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500"
    cluster = Hosts(scratch, Shape(BY_NAME + ",PEERS://:9094", f"{BY_NAME},PEERS://{host}:9094", hostname="private", lines=lines))
    cluster.format()
    assert cluster.start() and cluster.create("orders", 3) == 0
    assert until(lambda: "is running, but broker" in cluster[1].words(), seconds), cluster.logs()
    advice = re.compile(rf":9094 \({cause}\)\n.*give the inter-broker listener an address")
    assert until(lambda: advice.search(cluster[1].doctor(False)[1]), seconds), cluster[1].doctor(False)[1]
