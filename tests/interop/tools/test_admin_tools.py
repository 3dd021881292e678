"""Kafka's admin tools and rookery's commands print the same against one node, and have the same exit status."""
import json
import re
from pathlib import Path

from cluster import KAFKA
from command import Result, count, rookery, tool
from kafka_tools import compare_lines

HERE = Path(__file__).parent


def test_acls(kafka_tools, start_node, check):
    node = start_node("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
    compare_lines(check, kafka_tools, node, "acls", HERE / "acl-tools.lines", "--list")


def test_users(kafka_tools, start_node, check):
    """Unlike Kafka's tool, rookery's never repeats a password. tests/e2e/test_commands.py has those cases."""
    compare_lines(check, kafka_tools, start_node(), "configs", HERE / "user-tools.lines", "--describe --entity-type users")


def test_loggers(kafka_tools, start_node, check):
    def level(logger):
        return re.search(rf"^  {logger}=(\w+) ", rookery(f"{broker} --describe").out, re.M)[1]

    node, entity = start_node(), "configs --entity-type broker-loggers --entity-name 1"
    broker, controller = f"{entity} --bootstrap-server {node.bootstrap()}", f"{entity} --bootstrap-controller 127.0.0.1:{node.port + 1}"
    check.equal("the request log is off by default", node.said("DEBUG Completed request: "), None)
    check.equal("kafka-configs sets a level", kafka_tools(f"{broker} --alter --add-config kafka.request.logger=DEBUG").out,
                "Completed updating config for broker-logger 1.\n")
    check.equal("the logger has that level", level("request"), "DEBUG")
    check("the node logs requests", node.said("Completed request: DescribeConfigs", seconds=60))
    check.equal("both tools list the same loggers", *(sorted(run(f"{broker} --describe").out.splitlines()) for run in (rookery, kafka_tools)))
    kafka_tools(f"{broker} --alter --delete-config kafka.request.logger")
    check.equal("kafka-configs deletes a level", level("request"), "INFO")
    kafka_tools(f"{controller} --alter --add-config kafka.controller=TRACE,state.change.logger=WARN")
    check.equal("kafka-configs sets levels through the controller listener", [level("controller"), level("state.change")], ["TRACE", "WARN"])
    got = kafka_tools(f"{broker} --alter --add-config kafka.authorizer.logger=WARNING")
    check.says("an unknown level fails", got, 1)
    check.matches("with a suggestion", got.err, r"Did you mean WARN\?")


def own_jvm(line, **options):
    return Result(KAFKA, *f"kafka-{line}".split(), **options)


def test_admin(kafka_tools, start_node, check):
    def both(name, arguments="", order=list, theirs=kafka_tools):
        """IDs and times are not compared."""
        wanted, got = [(result.status, order(re.sub(r"TopicId: [\w-]{22}|(?<=LastFetchTimestamp).*|\d{13}", "*", result.out).split("\n")))
                       for result in (run(f"{name} {at} {arguments}") for run in (theirs, rookery))]
        check.equal(f"{name} {arguments}", got, wanted)

    node = start_node()
    at = f"--bootstrap-server {node.bootstrap()}"
    check.equal("kafka-topics --create", kafka_tools(f"topics {at} --create --topic one --partitions 3 --replication-factor 1").text, "Created topic one.\n")
    check.equal("rookery topics --create", tool(node, "topics --create --topic two --partitions 2 --replication-factor 1 --config retention.ms=1000000").text,
                "Created topic two.\n")
    for arguments in ("--create --topic one --partitions 1 --replication-factor 1", "--create --topic bad --config no.such.config=1", "--list",
                      "--describe --topic two", "--describe --topic nobody"):
        both("topics", arguments)
    both("topics", "--describe", sorted)  # Kafka's tool prints topics in the order of a hash table
    kafka_tools(f"topics {at} --alter --topic one --partitions 5")
    check.equal("kafka-topics --alter", count("Leader:", tool(node, "topics --describe --topic one").out), 5)
    both("topics", "--alter --topic one --partitions 1")
    for entity, configs in (("topics --entity-name one", "max.message.bytes=2000000,cleanup.policy=compact"),
                            ("brokers --entity-name 1", "log.cleaner.threads=2"), ("brokers --entity-default", "message.max.bytes=1500000")):
        both("configs", f"--alter --entity-type {entity} --add-config {configs}")
        both("configs", f"--describe --entity-type {entity}")
    both("configs", "--describe --all --entity-type topics --entity-name two")
    both("configs", "--alter --entity-type topics --entity-name one --add-config retention.ms=soon")
    both("configs", "--alter --entity-type topics --entity-name one --delete-config max.message.bytes,cleanup.policy")

    numbers = "".join(f"{n}\n" for n in range(1000))
    own_jvm(f"console-producer {at} --topic two --property parse.key=false", input=numbers)
    tool(node, "console-producer --topic two", input=numbers)
    ends = [int(line.split(":")[2]) for line in tool(node, "get-offsets --topic two").out.split()]
    check.equal("console producers", sum(ends), 2000)
    both("get-offsets", "--topic two")
    both("get-offsets", "--time -2")
    for partition, end in enumerate(ends):
        if end:  # records without a key stay together, so a partition may have none
            both("console-consumer", f"--topic two --partition {partition} --offset earliest --max-messages {end} --timeout-ms 20000", theirs=own_jvm)
    partition = ends.index(max(ends))
    Path("delete.json").write_text(json.dumps({"partitions": [{"topic": "two", "partition": partition, "offset": 3}], "version": 1}))
    both("delete-records", "--offset-json-file delete.json")
    check.equal("the log starts there", tool(node, f"get-offsets --topic-partitions two:{partition} --time -2").out, f"two:{partition}:3\n")
    both("log-dirs", "--describe --topic-list two")
    both("metadata-quorum", "describe --status")
    both("metadata-quorum", "describe --replication")
    for name in "cluster cluster-id", "cluster list-endpoints", "broker-api-versions":
        both(name)
    kafka_tools(f"topics {at} --delete --topic one")
    tool(node, "topics --delete --topic two")
    both("topics", "--list")
    both("topics", "--delete --topic two")
    check.equal("a clean stop", node.stop(), 0)
