"""Kafka's own tools and librdkafka see what rookery apply has done, on rookery and on Apache Kafka."""
import json
import os
from pathlib import Path

from confluent_kafka import Producer

from command import Result, rookery, tool
from waiting import until

FILE = """
topics:
  - {name: orders, partitions: PARTITIONS, replicas: 1, config: {retention.ms: RETENTION, cleanup.policy: [delete], min.cleanable.dirty.ratio: .50}}
  - {name: other}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: {name: app}
spec:
  authentication: {type: scram-sha-512}
  quotas: {producerByteRate: 1048576, requestPercentage: 55}
  authorization: {type: simple, acls: [{resource: {type: topic, name: ord, patternType: prefix}, operations: [OPERATIONS]}]}
---
{kind: Secret, apiVersion: v1, metadata: {name: app}, stringData: {password: PASSWORD}}
"""
MORE = """
topics: [{name: old, partitions: 1}]
users: [{name: gone, password: {env: GONE}, quotas: {consumer_byte_rate: 1K}, acls: [{resource: {type: group, name: g}, operation: Read}]}]
"""


def test_results(kind, request, kafka_tools, port, check):
    def apply(options="", **values):
        text = FILE
        for key, value in {"PARTITIONS": 2, "RETENTION": 60000, "OPERATIONS": "Read, Write", "PASSWORD": "first", **values}.items():
            text = text.replace(key, str(value))
        return tool(node, f"apply -f - --login-config login {options}", input=text, env={**os.environ, "GONE": "p"})

    def kafka(line):
        return kafka_tools(line, "--bootstrap-server", node.bootstrap())

    def login(password):
        """Kafka 4 refuses the SCRAM exchange of Debian's kcat, so this is for a newer librdkafka."""
        return {"bootstrap.servers": sasl, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512",
                "sasl.username": "app", "sasl.password": password, "log_level": 0}

    def produce(password, topic):
        """The name of the first error, or None."""
        results = []
        producer = Producer({**login(password), "error_cb": results.append})
        producer.produce(topic, b"hello", on_delivery=lambda error, _: results.append(error))
        assert until(lambda: producer.poll(0.1) and results, 120)
        return results[0] and results[0].name()

    sasl = f"127.0.0.1:{port + 2}"
    node = request.getfixturevalue("start_node" if kind == "rookery" else "start_kafka_node")(
        f"listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1},CLIENT://{sasl}",
        f"advertised.listeners=PLAINTEXT://127.0.0.1:{port},CLIENT://{sasl}", "sasl.enabled.mechanisms=SCRAM-SHA-512",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENT:SASL_PLAINTEXT",
        "listener.name.client.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
        "super.users=User:ANONYMOUS", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
    Path("login").write_text(f"bootstrap.servers={sasl}\nsecurity.protocol=SASL_PLAINTEXT\n")
    Path("more.yaml").write_text(MORE)

    check.says("a bad value", apply(RETENTION="soon"), 1, "standard input, line 3: orders: Invalid value soon", "nothing was changed")
    check.equal("leaves the cluster empty", kafka("topics --list").out.split(), [])
    apply("-f more.yaml").require()
    check.equal("a second run", apply("-f more.yaml --prune topics,users,acls,configs").out, "Nothing to change.\n")
    check.says("kafka-topics", kafka("topics --describe --topic orders"), 0, "PartitionCount: 2", "retention.ms=60000")
    check.says("kafka-configs", kafka("configs --describe --user app"), 0, "producer_byte_rate=1048576.0", "request_percentage=55.0", "SCRAM-SHA-512=iterations=4096")
    check.says("kafka-acls", kafka("acls --list"), 0, "name=ord, patternType=PREFIXED", "principal=User:app, host=*, operation=WRITE", "User:gone")
    check.equal("the user produces, but only to its topics", [produce("first", topic) for topic in ("orders", "other")], [None, "TOPIC_AUTHORIZATION_FAILED"])

    changed = {"PARTITIONS": 3, "RETENTION": 7200000, "OPERATIONS": "Read", "PASSWORD": "second"}
    check.says("changes and pruning", apply("--prune topics,users,acls,configs", **changed), 0, "set password of app: SCRAM-SHA-512, changed")
    check.equal("a second run", apply("--prune topics,users,acls,configs", **changed).out, "Nothing to change.\n")
    check.says("kafka-topics", kafka("topics --describe --topic orders"), 0, "PartitionCount: 3", "retention.ms=7200000")
    check.equal("the topic is deleted", kafka("topics --list").out.split(), ["orders", "other"])
    left = kafka("acls --list").out + kafka("configs --describe --entity-type users").out
    check.equal("and so are the user and the ACL", [word in left for word in ("READ", "WRITE", "gone")], [True, False, False])
    check.equal("only the new password works, and no longer for writing", [produce(password, "orders") for password in ("first", "second")],
                ["_AUTHENTICATION", "TOPIC_AUTHORIZATION_FAILED"])
    check.says("fewer partitions", apply(**{**changed, "PARTITIONS": 1}), 1, "line 3: topic orders has 3 partitions")


def test_many_topics(start_cluster, check):
    """The times are printed, not checked."""
    cluster = start_cluster(["rookery"] * 3, flat=True)
    Path("many.json").write_text(json.dumps({"topics": [
        {"name": f"topic-{i}", "partitions": 1, "replicas": 3, "config": {"retention.ms": 86400000}} for i in range(10000)]}, indent=1))
    for what, last in ("10,000 topics", "Applied 10000 changes."), ("a second run", "Nothing to change."):
        got = rookery("apply -f many.json --timeout 300 -b", cluster.bootstrap(), timeout=600)
        check.equal(f"{what}: {got.seconds:.1f} s", (got.status, got.out.splitlines()[-1:]), (0, [last]))
    check.equal("kcat sees them", Result("kcat", "-b", cluster.bootstrap(), "-L", "-m", "60").out.count('  topic "topic-'), 10000)
