"""Streams, Connect and MirrorMaker 2 need only their documented ACLs, over SASL_SSL with SCRAM.

Each starts with one ACL missing. The application and the node name it, and the application continues once it is added.
"""
import json
import os
import re
import subprocess

import pytest

from cluster import INTEROP, KAFKA, ROOKERY, sh
from command import Result, count, tool
from node import Node
from protected import LOGIN, PORT, add_topics, add_users, allow, config, java_login, make_keys, read, write
from system_fixtures import ONE_NODE
from waiting import until

pytestmark = pytest.mark.time_limit(900)
PREFIXED, OWNS = "--resource-pattern-type prefixed", "--operation Create --operation Read --operation Write"
TRANSACTS = "--operation Write --operation Describe --transactional-id"


@pytest.fixture(scope="session")
def jars():
    return sh(f"{INTEROP}/kafka/fetch", "apps").strip()


@pytest.fixture
def port(namespace):
    return PORT


@pytest.fixture
def node(jars, start_node, check):
    make_keys()
    node = start_node(config(), "offsets.topic.num.partitions=4", "transaction.state.log.num.partitions=4")
    add_users(node, "streams", "connect", "mirror")
    yield node
    check.equal("the node logged no error", re.findall(" (?:ERROR|FATAL) .*", node.words()), [])


def login(user, *prefixes):
    return [prefix + line for prefix in prefixes for line in java_login("SCRAM-SHA-512", user, f"{user}-scram")]


def start_app(*argv):
    with open("app.log", "w") as log:
        subprocess.Popen([KAFKA, *argv], stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={**os.environ, "KAFKA_SET": "apps", "KAFKA_EXTRA_CP": "."})


def add_missing(check, node, user, hint, rule):
    """Returns the length of the node's log once the ACLs are complete."""
    check(f"the node names the missing ACL ({hint})",
          node.said(f"to allow it, run rookery-acls with: --add --allow-principal User:{user} --operation {hint}", seconds=10))
    assert denials(node, user)
    allow(node, user, rule)
    return len(node.words())


def denials(node, user, since=0):
    return re.findall(f"User:{user} .*is denied .*", node.words()[since:])


def consume(node, topic, options=""):
    return tool(node, f"console-consumer --topic {topic} --from-beginning --timeout-ms 3000 {options}").out


def test_streams(node, jars, check):
    """All internal topics, groups and transactional IDs begin with the application's ID."""
    def produce(topic, records):
        tool(node, f"console-producer --topic {topic} --reader-property parse.key=true", input="".join(f"c{k}\t{v}\n" for k, v in records)).require()

    def table(topic):
        return dict(line.split("\t") for line in consume(node, topic, "--isolation-level read_committed --formatter-property print.key=true").splitlines())

    sh("javac", "-nowarn", "-proc:none", "-d", ".", "-cp", jars + "/*", f"{INTEROP}/java/Exactly.java")
    add_topics(node, "orders", "homes", "counted", "windowed", "summed")
    orders = [(n * 7 % 10, n) for n in range(1, 1001)]
    produce("homes", [(customer, f"region{customer % 3}") for customer in range(10)])
    produce("orders", orders)
    allow(node, "streams", "--operation Read --topic orders --topic homes", "--operation Write --topic counted --topic windowed --topic summed",
          f"--operation All --topic exactly --group exactly {PREFIXED}")
    start_app("Exactly", LOGIN, "state", write("streams.properties", *login("streams", "")))
    check("Streams reports that it lacks its transactional IDs", until(lambda: "TransactionalIdAuthorizationException" in read("app.log"), pause=0.5))
    since = add_missing(check, node, "streams", "Describe --transactional-id exactly-", f"{TRANSACTS} exactly {PREFIXED}")
    regions = {f"region{r}": [amount for customer, amount in orders if customer % 3 == r] for r in range(3)}
    check.eventually("Streams counts 1,000 orders exactly once", lambda: table("counted"), {f"c{customer}": "100" for customer in range(10)}, 240)
    check.eventually("and sums them by region", lambda: table("summed"), {name: f"{len(amounts)} {sum(amounts)}" for name, amounts in regions.items()})
    check.equal("nothing else is denied", denials(node, "streams", since), [])


def rest(path, *options):
    return Result("curl", "-sf", "-m", 30, "--noproxy", "*", *options, f"127.0.0.1:8083/connectors{path}")


def test_connect(node, check):
    def create(name, kind, settings):
        body = json.dumps({"connector.class": f"org.apache.kafka.connect.file.FileStream{kind}Connector", **settings})
        assert until(lambda: rest(f"/{name}/config", "-X", "PUT", "--json", body).status == 0, 300, pause=1), read("app.log")[-2000:]

    write("text", *(f"line {n}" for n in range(1000)))
    add_topics(node, "file-lines")
    allow(node, "connect", "--operation Read --group connect-cluster --group connect-sink", f"{TRANSACTS} connect-cluster-connect-cluster",
          f"{OWNS} --operation DescribeConfigs --topic connect-offset --topic connect-config --topic connect-status",
          "--operation Write --operation Read --topic file-lines")
    start_app("connect-distributed", write(
        "worker.properties", f"bootstrap.servers={LOGIN}", "group.id=connect-cluster", "offset.storage.partitions=2", "exactly.once.source.support=enabled",
        "plugin.discovery=service_load", "listeners=http://127.0.0.1:8083", *login("connect", "", "producer.", "consumer.", "admin."),
        *(f"{x}.converter=org.apache.kafka.connect.storage.StringConverter" for x in ("key", "value")),
        *(f"{x}.storage.topic=connect-{x}\n{x}.storage.replication.factor=1" for x in ("offset", "config", "status"))))
    create("file", "Source", {"file": "text", "topic": "file-lines", "exactly.once.support": "required"})
    check.eventually("a source task without its transactional ID fails",
                     lambda: [task["state"] for task in json.loads(rest("/file/status").out or "{}").get("tasks", [])], ["FAILED"])
    check.says("its status says why", rest("/file/status"), 0, "TransactionalIdAuthorizationException")
    since = add_missing(check, node, "connect", "Describe --transactional-id connect-cluster-file-0", f"{TRANSACTS} connect-cluster-file- {PREFIXED}")
    rest("/file/restart?includeTasks=true", "-X", "POST").require()
    create("sink", "Sink", {"file": write("sunk"), "topics": "file-lines"})
    check.eventually("Connect carries 1,000 lines through a topic, exactly once", lambda: read("sunk"), read("text"))
    check.equal("nothing else is denied", denials(node, "connect", since), [])


def test_mirror(node, scratch, check):
    there = Node(ROOKERY, f"{scratch}/there", PORT + 20, "\n".join([*ONE_NODE, config(PORT + 20)]))
    assert there.format()[0] == 0 and there.start(), there.words()
    add_users(there, "mirror")
    allow(there, "mirror", "--operation Read --group here-mm2 --group reader", f"{OWNS} --operation DescribeConfigs --topic mm2- {PREFIXED}",
          "--operation Create --operation Write --topic heartbeats", f"{OWNS} --operation Alter --operation AlterConfigs --topic here. {PREFIXED}")
    add_topics(node, "of-here")
    records = "".join(f"{n}\n" for n in range(500))
    tool(node, "console-producer --topic of-here", input=records).require()
    tool(node, "console-consumer --topic of-here --group reader --from-beginning --max-messages 500").require()
    allow(node, "mirror", "--operation Describe --operation DescribeConfigs --topic of-here", f"{OWNS} --topic mm2-offset-syncs.there.internal",
          "--operation Describe --group reader")
    start_app("connect-mirror-maker", write(
        "mirror.properties", "clusters=here,there", f"here.bootstrap.servers={LOGIN}", f"there.bootstrap.servers=127.0.0.1:{there.port + 4}",
        "here->there.enabled=true", "there->here.enabled=false", "emit.heartbeats.enabled=false", "topics=of-.*", "groups=reader",
        "offset.storage.partitions=2", "sync.group.offsets.enabled=true", "sync.group.offsets.interval.seconds=1", "emit.checkpoints.interval.seconds=1",
        "refresh.topics.interval.seconds=2", "refresh.groups.interval.seconds=2", "offset.lag.max=0", "sync.topic.acls.enabled=false",
        *(f"{x}replication.factor=1" for x in ("", "checkpoints.topic.", "offset-syncs.topic.", "offset.storage.", "status.storage.", "config.storage.")),
        *login("mirror", "here.", "there.")))
    check("MirrorMaker reports that it may not read the topic", until(lambda: count("TopicAuthorizationException.*of-here", read("app.log")), 240, pause=1))
    since = add_missing(check, node, "mirror", "Read --topic of-here", "--operation Read --topic of-here")
    check.eventually("MirrorMaker carries 500 records to another node", lambda: consume(there, "here.of-here"), records)
    check("and the offsets of their readers", until(lambda: "here.of-here" in tool(there, "consumer-groups --describe --group reader").out, 40, pause=1))
    check.equal("nothing else is denied at the source", denials(node, "mirror", since), [])
    check.equal("or at the target", denials(there, "mirror"), [])
