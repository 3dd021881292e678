"""system_fixtures.py: the fixtures for networks, servers and clients.

They need no teardown, because harness.py ends every process of a case. Fixtures with session scope are set up before
the case enters its network namespace, so they can download. Like all fixtures, they are set up again for each case.
"""
import socket
import tempfile
import zlib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest

import isolation
import minio
from cluster import ROOKERY, Cluster, Member, libs, sh
from kafka_tools import KafkaNode, KafkaTools
from node import Node
from schema import Client

ONE_NODE = ["offsets.topic.replication.factor=1",
            "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
            "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"]


@pytest.fixture
def private_network() -> bool:
    """Enters a network namespace if that is allowed, and returns whether it did."""
    if isolation.namespaces_allowed():
        isolation.enter_network_namespace()
    return isolation.namespaces_allowed()


@pytest.fixture
def namespace(private_network: bool) -> None:
    """Private network, mount and PID namespaces, or a skip."""
    if not private_network:
        pytest.skip("this user may not create namespaces; root may")


@pytest.fixture
def ipv6(private_network: bool) -> None:
    """The address ::1, or a skip."""
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine lacks IPv6")


@pytest.fixture
def port(private_network: bool, request: pytest.FixtureRequest) -> int:
    """The first of ten ports on 127.0.0.1. They depend on the file's name, so that suites rarely collide without namespaces."""
    return 20000 + zlib.crc32(request.path.name.encode()) % 1000 * 10


@pytest.fixture(params=["plaintext", pytest.param("ipv6_tls", marks=pytest.mark.long)])
def tls_profile(request: pytest.FixtureRequest, port: int) -> bool:
    """False, and True in a long case. That case gets a key store node.pem, and a file profile for TLS to [::1]."""
    if request.param == "plaintext":
        return False
    request.getfixturevalue("ipv6")
    sh("sh", "-ec", "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node "
       "-addext subjectAltName=IP:::1 -keyout key -out cert; cat key cert > node.pem")
    Path("profile").write_text(f"bootstrap.servers=[::1]:{port}\nsecurity.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=cert\n")
    return True


@pytest.fixture
def start_node(scratch: str, port: int) -> Callable[..., Node]:
    """start_node(*config_lines): a running broker and controller on port and port + 1."""
    def start(*lines: str) -> Node:
        node = Node(ROOKERY, scratch, port, "\n".join([*ONE_NODE, *lines]))
        status, output = node.format()
        assert status == 0, output
        assert node.start(), node.words()
        return node
    return start


@pytest.fixture
def start_cluster(namespace: None, scratch: str) -> Callable[..., Cluster]:
    """start_cluster(kinds, prepare, **options of Cluster): a running cluster. prepare(cluster) runs before it is formatted."""
    def start(kinds: Sequence[str] = ("rookery",) * 3, prepare: Callable[[Cluster], Any] | None = None, **options: Any) -> Cluster:
        cluster = Cluster(tempfile.mkdtemp(prefix="cluster.", dir=scratch), kinds, **options)
        if prepare:
            prepare(cluster)
        cluster.format()
        assert cluster.start(), "\n".join(m.words()[-500:] for m in cluster.members)
        return cluster
    return start


@pytest.fixture
def local_cluster(scratch: str, port: int) -> Callable[..., Cluster]:
    """local_cluster(*config_lines, **options of Cluster): three nodes with default configs, not yet formatted. It needs no namespace."""
    def make(*lines: str, **options: Any) -> Cluster:
        cluster = Cluster(scratch, ["rookery"] * 3, flat=True, port=port, **options)
        cluster.lines = list(lines)
        return cluster
    return make


@pytest.fixture(scope="session")
def kafka_libs() -> str:
    """Downloads Apache Kafka once, and returns the folder with its jars."""
    return libs()


@pytest.fixture(scope="session")
def minio_program() -> Path:
    """Installs MinIO once."""
    return minio.install()


@pytest.fixture(scope="session", params=["rookery", pytest.param("kafka", marks=pytest.mark.long)])
def kind(request: pytest.FixtureRequest) -> str:
    """Runs the case with "rookery", and as a long case with "kafka"."""
    if request.param != "rookery":
        libs()
    return request.param


@pytest.fixture
def start_kafka(kafka_libs: str, start_cluster: Callable[..., Cluster]) -> Callable[..., Member]:
    """start_kafka(*config_lines): a running Apache Kafka node at 127.0.9.1."""
    def prepare(cluster: Cluster) -> None:
        cluster.net = "127.0.9."
        cluster.voters = [cluster.add("kafka").id]

    def start(*lines: str) -> Member:
        return start_cluster([], prepare, lines=[*ONE_NODE, "default.replication.factor=1", "min.insync.replicas=1", *lines], flat=True)[1]
    return start


@pytest.fixture
def start_kafka_node(kafka_libs: str, scratch: str, port: int) -> Callable[..., Node]:
    """Like start_node, with Apache Kafka. It has the same ports, so only one of the two can run at a time."""
    def start(*lines: str) -> Node:
        node = KafkaNode(f"{scratch}/kafka", port, "\n".join([*ONE_NODE, *lines]))
        status, output = node.format()
        assert status == 0, output
        assert node.start(), node.words()
        return node
    return start


@pytest.fixture
def kafka_tools(kafka_libs: str) -> KafkaTools:
    """kafka_tools(line, *more): like command.rookery, with Kafka's tool of that name."""
    return KafkaTools()


@pytest.fixture
def connect() -> Callable[..., Client]:
    """connect(node or member, **options of Conn): a client with schema.py's ask and all of raw.py's methods."""
    def client(server: Node | Member, **options: Any) -> Client:
        if isinstance(server, Node):
            return Client(server.port, **options)
        return Client(server.cluster.first_port + (0 if server.broker() else 1), host=server.addr, **options)
    return client
