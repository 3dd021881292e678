"""The image in place of apache/kafka in org.testcontainers.kafka.KafkaContainer: the same steps, without Docker.

The module starts the container with a command that waits for a script. When it knows the published port, it copies that
script in, and waits for a line of output.
"""
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer

from cluster import ROOKERY, ROOT
from container import Container, Engine, Sandbox, publish, write
from waiting import until

STARTER = "/tmp/testcontainers_start.sh"
COMMAND = ["sh", "-c", f"while [ ! -f {STARTER} ]; do sleep 0.1; done; {STARTER}"]
READY = re.compile(".*Transitioning from RECOVERY to RUNNING.*")
VARIABLES = {
    "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
    "KAFKA_LISTENERS": "CONTROLLER://0.0.0.0:9094,BROKER://0.0.0.0:9093,PLAINTEXT://0.0.0.0:9092",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_NODE_ID": "1",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
    "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1",
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
    "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
}
HOSTNAME, PUBLISHED = "3f2a9c1b7d4e", "localhost:32768"


@pytest.fixture
def start(namespace, scratch):
    """start(variables, more advertised listeners): the container, at the moment when the module's start() returns."""
    recipe = Path(ROOT, "pack/Containerfile").read_text().rpartition("\nFROM ")[2]
    assert "\nENTRYPOINT" not in recipe  # the module replaces only the command
    user = int(re.search(r"^USER (.*)", recipe, re.M)[1])
    os.chmod(scratch, 0o755)
    engine = Engine(scratch)
    for mode, source, target in re.findall(r"^COPY --chmod=(\d+) (\S+) (\S+)$", recipe, re.M):
        os.makedirs(os.path.dirname(engine.root + target), exist_ok=True)
        os.chmod(shutil.copy(Path(ROOT, source), engine.root + target), int(mode, 8))

    def start(variables, advertised=""):
        sandbox, log = Sandbox(engine), Path(scratch, "log")
        engine.set_hosts([("::1", "localhost"), (sandbox.address, HOSTNAME), (sandbox.address, "kafka")])
        publish("127.0.0.1", 32768, lambda: (sandbox.address, 9092))
        mounts = [(f"{scratch}/tmp", "/tmp", False), (f"{scratch}/data", "/var/lib/kafka/data", False)]
        for source, _, _ in mounts:
            os.mkdir(source)
            os.chown(source, user, 0)
        container = Container(sandbox, COMMAND, variables, mounts, user, user, log)
        write("starter", "#!/bin/bash\nexport KAFKA_ADVERTISED_LISTENERS="
              f"PLAINTEXT://{PUBLISHED},BROKER://{HOSTNAME}:9093{advertised}\n/etc/kafka/docker/run \n")
        os.chmod("starter", 0o777)
        os.rename("starter", scratch + STARTER)
        until(lambda: READY.search(log.read_text()) or not container.running(), 120)
        assert READY.search(log.read_text()), log.read_text()
        return container
    return start


def create_topic(check):
    done = subprocess.run([ROOKERY, "topics", "-b", PUBLISHED, "--create", "--topic", "t", "--replication-factor", "1"],
                          capture_output=True, text=True)
    check.equal("the first request after the line succeeds", done.stdout + done.stderr, "Created topic t.\n")


def test_defaults(start, check):
    start(VARIABLES)
    create_topic(check)
    check.equal("no variable causes a warning", re.findall(".*(?:WARN|ERROR).*KAFKA_.*", Path("log").read_text()), [])
    client = {"bootstrap.servers": PUBLISHED, "broker.address.family": "v4"}
    producer = Producer({**client, "transactional.id": "x"})
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("t", b"hello")
    producer.commit_transaction(120)
    consumer = Consumer({**client, "group.id": "g", "auto.offset.reset": "earliest"})
    consumer.subscribe(["t"])
    check.equal("a group reads a transaction through the published port", consumer.poll(120).value(), b"hello")
    consumer.close()
    check.equal("the line is printed once", len(READY.findall(Path("log").read_text())), 1)


def test_another_listener_and_a_quiet_log(start, check):
    """withListener("kafka:19092") and withEnv("KAFKA_LOG4J_ROOT_LOGLEVEL", "ERROR")"""
    variables = {**VARIABLES, "KAFKA_LOG4J_ROOT_LOGLEVEL": "ERROR"}
    variables["KAFKA_LISTENERS"] += ",TC-0://kafka:19092"
    variables["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] += ",TC-0:PLAINTEXT"
    container = start(variables, ",TC-0://kafka:19092")
    create_topic(check)
    for address in "kafka:19092", f"{HOSTNAME}:9093":
        check.equal(f"a client in the network uses {address}", container.run("rookery", "get-offsets", "-b", address), (0, "t:0:0\n"))
