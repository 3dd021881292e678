"""rookery server --env, as the container image starts it. It formats once, and names a mistake before it writes anything."""
import re
import shutil
import socket
from pathlib import Path

import pytest

from cluster import CLUSTER, ROOKERY
from command import Result, background, count, rookery, tool
from waiting import until

LOG = Path("log")


def protocol(name):
    return {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": f"CONTROLLER:PLAINTEXT,PLAINTEXT:{name},SASL_SSL:SASL_SSL"}


SASL = {**protocol("SASL_PLAINTEXT"), "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT"}


def volumes():
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for top in Path().glob("[ab]") for path in (top, *top.rglob("*"))}


class Server:
    """A node with the volumes a and b, and no other environment than its variables."""

    def __init__(self, check, folder, port):
        self.check, self.port = check, port
        self.variables = {"KAFKA_NODE_ID": "5", "KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
                          "KAFKA_LOG_DIRS": f"{folder}/a,{folder}/b", "KAFKA_HEAP_OPTS": "-Xmx1g",
                          "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1}",
                          "KAFKA_CONTROLLER_QUORUM_VOTERS": f"5@127.0.0.1:{port + 1}"}

    def bootstrap(self):
        return f"127.0.0.1:{self.port}"

    def run(self, options, **variables):
        return rookery(f"server --env {options}", env=self.variables | variables)

    def start(self, options="", **variables):
        self.process = background(LOG, f"server --env {options}", env=self.variables | variables)
        assert until(lambda: "ready in" in LOG.read_text(), 60), LOG.read_text()

    def stop(self):
        self.process.terminate()
        return self.process.wait()

    def warns(self, what, pattern, **variables):
        self.check.matches(what, self.run("-t", **variables).require().text, f"WARN .*{pattern}")

    def refuses(self, pattern, **variables):
        before, got = volumes(), self.run("", **variables)
        good = got.status == 1 and count(f"ERROR {pattern}", got.text) and volumes() == before
        self.check(f"refused: {pattern}", good, "" if good else got)


@pytest.fixture
def server(check, scratch, port):
    return Server(check, scratch, port)


def test_mistakes(server, check):
    typo = "KAFKA_SSL_ENABLED_MECHANISMS"
    server.warns("a misspelled tuning variable is a warning", "KAFKA_NUM_PARTITONS .* ignored: use KAFKA_NUM_PARTITIONS", KAFKA_NUM_PARTITONS="3")
    server.warns("so is a SASL variable on a node without SASL", typo, **{typo: "PLAIN"}, **protocol("PLAINTEXT"))
    server.warns("also next to the correct variable", typo, **{typo: "SSL"}, KAFKA_SASL_ENABLED_MECHANISMS="PLAIN")
    login = "org.apache.kafka.common.security.plain.PlainLoginModule required username=a password=b user_a=b;"
    server.warns("and on a node with SASL whose mechanisms are set", typo, **{typo: "SSL"}, **SASL, KAFKA_SASL_ENABLED_MECHANISMS="PLAIN",
                 KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL="PLAIN", KAFKA_LISTENER_NAME_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=login)
    Path("file").write_text("ssl.enabled.mechanisms=PLAIN\nssl.cleint.auth=required\n")
    got = server.run("file -t")
    check.equal("such keys are warnings in a file, too", (got.status, count(r"WARN .*ssl\.(enabled|cleint)", got.text)), (0, 2))
    got = server.run("file -t", **SASL)
    check.equal("and errors there where they would apply", (got.status, count("ERROR .* looks like a security setting", got.text)), (1, 1))
    got = server.run("-t --override listener.security.protocol.map=PLAINTEXT:SSL", KAFKA_SSL_CLEINT_AUTH="required")
    check.equal("TLS that --override turns on counts", (got.status, count("ERROR .*KAFKA_SSL_CLEINT_AUTH matches no config", got.text)), (1, 1))
    server.refuses(f"the environment variable {typo} matches no config: use KAFKA_SASL_", **SASL, **{typo: "PLAIN"})
    server.refuses("the environment variable KAFKA_AUTHORISER_CLASS_NAME matches no config", KAFKA_AUTHORISER_CLASS_NAME="a")
    server.refuses("KAFKA_NUM_PARTITIONS: Invalid value three", KAFKA_NUM_PARTITIONS="three")
    server.refuses("KAFKA_PROCESS_ROLES: Invalid value brokr", KAFKA_PROCESS_ROLES="brokr")
    server.refuses("KAFKA_SSL_KEYSTORE_FILENAME: .* does not exist", **protocol("SSL"), KAFKA_SSL_KEYSTORE_FILENAME="no-such-store")
    check.equal("-t finds that a node would start, and formats nothing", (server.run("-t").status, volumes()), (0, {}))


def test_volumes(server, scratch, check):
    Path("a/lost+found").mkdir(parents=True)
    server.start(CLUSTER_ID=CLUSTER, KAFKA_NUM_PARTITIONS="3", KAFKA_CREATE_ALL_MY_TOPICS="yes")
    check.equal("empty volumes are formatted for CLUSTER_ID",
                [count(f"^cluster.id={CLUSTER}", Path(volume, "meta.properties").read_text()) for volume in "ab"], [1, 1])
    check.equal("a variable that is near to none is named, and ignored", count("WARN  KAFKA_CREATE_ALL_MY_TOPICS: unknown", LOG.read_text()), 1)
    Path("kafka-topics.sh").symlink_to(ROOKERY)
    topics = "./kafka-topics.sh", "--bootstrap-server", server.bootstrap(), "--topic", "t"
    Result(*topics, "--create").require()
    check.equal("a setting acts, as kafka-topics.sh shows", count("Partition: ", Result(*topics, "--describe").out), 3)
    tool(server, "console-producer --topic t", input="hello\n").require()
    server.refuses(".*in use", KAFKA_LOG_DIRS=f"{scratch}/c")
    check("a node whose port is taken has formatted nothing", not Path("c").exists())
    check.equal("it stops with 0", server.stop(), 0)

    Path("file").write_text("num.partitions=7\nlog.retention.hours=5\n")
    server.start("file", KAFKA_NUM_PARTITIONS="2")
    check.equal("the second start has the record", tool(server, "console-consumer --topic t --from-beginning --max-messages 1").out, "hello\n")
    server.stop()
    got = server.run("file --print-config --override num.io.threads=4", KAFKA_NUM_PARTITIONS="2", KAFKA_NUM_IO_THREADS="3")
    check.equal("a variable wins over the file, --override over both",
                sorted(re.findall("^(?:num.partitions|num.io.threads|log.retention.hours)=.*", got.out, re.M)),
                ["log.retention.hours=5", "num.io.threads=4", "num.partitions=2"])
    server.refuses("CLUSTER_ID is BBBBBBBBBBBBBBBBBBBBBQ, but .* belongs to cluster AAAA", CLUSTER_ID="BBBBBBBBBBBBBBBBBBBBBQ")
    for path in Path("b").glob("[!.]*"):
        (shutil.rmtree if path.is_dir() else Path.unlink)(path)
    server.refuses(f".*{scratch}/b")
    Path("a/meta.properties").unlink()
    server.refuses(f".*{scratch}/a")


def test_dynamic_quorum(server, scratch, port, check):
    del server.variables["KAFKA_CONTROLLER_QUORUM_VOTERS"]
    server.variables["KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"] = f"127.0.0.1:{port + 1}"
    server.refuses("a new controller needs KAFKA_CONTROLLER_QUORUM_VOTERS or")
    server.refuses("formatting the log directories failed: check CLUSTER_ID, and .* ROOKERY_FORMAT", ROOKERY_FORMAT="--standalon")
    server.refuses("ROOKERY_FORMAT has --standalone, but .* names several controllers", ROOKERY_FORMAT="--standalone",
                   KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=f"127.0.0.1:{port + 1},127.0.0.2:{port + 1}")
    server.start(ROOKERY_FORMAT="--standalone  --release-version 4.1")
    check.equal("ROOKERY_FORMAT begins a dynamic quorum",
                count(f"dynamic metadata voter directory {scratch}/a with metadata.version 4.1", LOG.read_text()), 1)
    check.says("which serves", tool(server, "topics --list"), 0)


def single_node(name, port, **variables):
    """Starts a node without roles, and returns its output once it is ready or has ended."""
    log = Path(name + ".log")
    process = background(log, "server --env", env={"KAFKA_LOG_DIRS": str(Path(name).absolute()),
                                                   "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://localhost:{port}", **variables})
    assert until(lambda: "(kafka.server.KafkaServer)" in log.read_text() or process.poll() is not None, 120), log.read_text()
    return log.read_text()


def test_single_node(namespace, scratch, check):
    output = single_node("a", 19092, KAFKA_LOG4J_ROOT_LOGLEVEL="ERROR", KAFKA_ZOOKEEPER_CONNECT="localhost:2181")
    for line in "Transitioning from RECOVERY to RUNNING", "Kafka Server started", r"\[KafkaServer id=1\] started":
        check.equal(f"a quiet log has {line} once", count(line, output), 1)
    for port in 19092, 9092:
        check.says(f"port {port} leads to the advertised address", rookery(f"broker-api-versions -b localhost:{port}"), 0, "localhost:19092")
    check.matches("a second broker with that ZooKeeper is refused", single_node("b", 9093, KAFKA_ZOOKEEPER_CONNECT="localhost:2181"),
                  "ERROR another broker on this host")
    for variables in {"KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND": "echo a:1"}, {"ZOOKEEPER_CONNECT": "localhost:2182", "BROKER_ID": "2"}:
        check.matches(f"{variables} is refused", single_node("b", 9093, **variables), "ERROR .*a separate cluster")
    check.matches("a missing inter-broker listener is named", single_node(
        "b", 9093, KAFKA_ADVERTISED_LISTENERS="A://localhost:9093", KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="A:PLAINTEXT"), "ERROR .*inter.broker")
    check("and nothing is formatted", not Path("b").exists())


def test_usual_port_is_taken(namespace, scratch, check):
    with socket.create_server(("", 9092)):
        check.matches("the node starts without it", single_node("a", 19092), "Kafka Server started")
