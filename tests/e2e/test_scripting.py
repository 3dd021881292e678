"""What scripts rely on: --json, addresses from client configs, sizes, and located errors in input files."""
import base64
import json
import os
import shlex
import subprocess

import pytest

import raw
from cluster import ROOKERY
from schema import errors
from waiting import until

HOSTILE, HOSTILE_IN_JSON = b'a"\\\n\x1b\xc3\xa9\xff', 'a"\\\n\x1b\xe9\ufffd'
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def write(path, text):
    with open(path, "w") as f:
        f.write(text)


def matches(got, want):
    """Objects may have more fields than are wanted. Types must be equal, so that 1 is neither "1" nor true."""
    if isinstance(want, type):
        return type(got) is want
    if type(got) is not type(want):
        return False
    if isinstance(want, dict):
        return all(key in got and matches(got[key], value) for key, value in want.items())
    if isinstance(want, list):
        return len(got) == len(want) and all(map(matches, got, want))
    return got == want


class Commands:
    """Runs commands against the node on this port, and checks their results."""

    def __init__(self, check, port):
        self.check, self.address = check, f"127.0.0.1:{port}"
        self.options = ("-b", self.address)
        self.broker = {"id": 1, "host": "127.0.0.1", "port": port}
        self.sasl = (f"bootstrap.servers=127.0.0.1:{port + 2}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
                     "sasl.username=alice\nsasl.password=alice-secret\n")

    def verify(self, what, good, detail):
        self.check(what, good, "" if good else repr(detail))

    def run(self, line, *more, text=b"", address=None):
        address = self.options if address is None else address
        return subprocess.run([ROOKERY, *shlex.split(line), *more, *address], input=text, capture_output=True, timeout=120)

    def do(self, line, *more, **options):
        done = self.run(line, *more, **options)
        assert done.returncode == 0, done
        return done

    def document(self, line, **options):
        done = self.run(line, "--json", **options)
        return json.loads(done.stdout.decode()) if done.stdout else None, done

    def expect(self, line, want, status=0, wait=False, **options):
        if wait:
            until(lambda: matches(self.document(line, **options)[0], want), 60)
        got, done = self.document(line, **options)
        complaints = [text for text in done.stderr.splitlines() if not (status and b"came from the profile" in text)]
        self.verify(line + " --json", matches(got, want) and done.returncode == status and not complaints, done)
        return got

    def fails(self, line, message):
        done = self.run(line, "--json")
        self.verify(line + " --json fails", done.returncode == 1 and not done.stdout and message in done.stderr.decode(), done)

    def says(self, line, message, **options):
        done = self.run(line, **options)
        self.verify(f"{line.split()[0]} says: {message}", message in done.stderr.decode(), done)


def ask_until_accepted(client, api, version, **request):
    response = until(lambda: not errors(got := client.ask(api, version, **request)) and got, 60)
    assert response, f"{api} is rejected"
    return response


def create_topics(cli):
    cli.do("topics --create --topic t --partitions 2 --config retention.bytes=1.5G --config cleanup.policy=delete,compact")
    cli.do("topics --create --topic one")
    cli.do("console-producer --topic one --batch-size 16Ki", text=b"a\nb\nc\n")


@pytest.fixture
def node(start_node, port, tls_profile):
    clients = f"PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://127.0.0.1:{port + 2}" + tls_profile * f",SSL://[::1]:{port}"
    return start_node(
        *tls_profile * ["ssl.keystore.type=PEM", "ssl.keystore.location=node.pem"],
        f"listeners={clients},CONTROLLER://127.0.0.1:{port + 1}", f"advertised.listeners={clients}",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN", f'listener.name.sasl_plaintext.plain.sasl.jaas.config={PLAIN} user_alice="alice-secret";',
        "delegation.token.secret.key=token-secret", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS;User:alice", "auto.create.topics.enable=false", "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
        "group.initial.rebalance.delay.ms=0", "group.streams.initial.rebalance.delay.ms=0",
        "group.streams.topology.description.plugin.class=org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin")


@pytest.fixture
def cli(node, check, tls_profile):
    cli = Commands(check, node.port)
    if tls_profile:
        cli.options, cli.broker["host"] = ("--profile", "./profile"), "::1"
    return cli


@pytest.fixture
def client(node, cli, connect):
    """A connection, after the topic "t" is created empty and the topic "one" with four records."""
    create_topics(cli)
    client = connect(node, timeout=120)
    assert client.wait_leader("t", 2) and client.produce("one", raw.batch([b"d"]))[0] == 0
    return client


def test_topics(cli):
    cli.expect("topics --list", {"topics": []})
    create_topics(cli)
    cli.expect("topics --list", {"topics": ["one", "t"]})
    partition = {"partition": int, "leader": 1, "replicas": [1], "isr": [1], "adding_replicas": [], "elr": []}
    cli.expect("topics --describe --topic t", {"topics": [{
        "topic": "t", "topic_id": str, "partition_count": 2, "replication_factor": 1, "partitions": [partition] * 2,
        "configs": {"retention.bytes": "1500000000", "cleanup.policy": "delete,compact"}}]})
    cli.expect("topics --describe --unavailable-partitions", {"topics": []})
    cli.fails("topics --describe --topic none", "does not exist")
    cli.fails("topics --delete --topic t", "--json needs --list or --describe")
    cli.expect("get-offsets --topic one", {"offsets": [{"topic": "one", "partition": 0, "offset": 3}]})
    cli.expect("get-offsets --topic one --time 9999999999999", {"offsets": [{"offset": None}]})
    cli.expect("log-dirs --describe --topic-list one", {"brokers": [{"broker": 1, "log_dirs": [{
        "log_dir": os.getcwd() + "/data", "error": None, "total_bytes": int,
        "partitions": [{"topic": "one", "partition": 0, "size_bytes": int, "is_future": False}]}]}]})
    cli.expect("reassign-partitions --list", {"reassignments": []})
    write("plan.json", json.dumps({"partitions": [
        {"topic": "t", "partition": 0, "replicas": [1], "log_dirs": [os.getcwd() + "/data"]},
        {"topic": "t", "partition": 1, "replicas": [2]}, {"topic": "t", "partition": 2, "replicas": [1]}]}))
    cli.expect("reassign-partitions --verify --preserve-throttles --reassignment-json-file plan.json", {
        "partitions": [{"status": "completed"}, {"status": "different", "replicas": [1], "target_replicas": [2]},
                       {"status": "not_found", "replicas": None}],
        "log_dirs": [{"broker": 1, "status": "completed", "future_log_dir": None}], "throttles_removed": False})


def test_configs(cli, client):
    cli.do("configs --alter --topic one --add-config segment.bytes=64Mi")
    cli.expect("configs --describe --topic one", {"quotas": [], "scram_credentials": [], "entities": [{
        "entity_type": "topics", "entity_name": "one", "configs": [{
            "name": "segment.bytes", "value": "67108864", "source": "DYNAMIC_TOPIC_CONFIG", "sensitive": False}]}]})
    cli.fails("configs --describe --topic none", "doesn't exist")
    got, done = cli.document("configs --describe --all --broker 1")
    secret = [c for c in got["entities"][0]["configs"] if c["name"] == "delegation.token.secret.key"]
    cli.verify("secrets stay hidden", matches(secret, [{"value": None, "sensitive": True}])
               and b"token-secret" not in done.stdout and b"alice-secret" not in done.stdout, secret)
    cli.do("configs --alter --user-defaults --add-config producer_byte_rate=50M,request_percentage=12.5 --client", HOSTILE)
    cli.expect("configs --describe --entity-type users --entity-type clients", {"entities": [], "quotas": [{
        "entity": {"user": None, "client-id": HOSTILE_IN_JSON},
        "values": {"producer_byte_rate": 50000000, "request_percentage": 12.5}}]})
    cli.do("configs --alter --user eve --add-config SCRAM-SHA-256=[password=p]")
    cli.expect("configs --describe --user eve",
               {"scram_credentials": [{"user": "eve", "mechanism": "SCRAM-SHA-256", "iterations": 4096}]})
    cli.do("client-metrics --alter --name m --interval 60000")
    cli.expect("client-metrics --list", {"subscriptions": ["m"]})
    cli.expect("client-metrics --describe", {"subscriptions": [{"name": "m", "configs": {"interval.ms": "60000"}}]})
    cli.fails("client-metrics --describe --name none", "doesn't exist")
    cli.says("topics --create --topic x --config retension.ms=1", "did you mean retention.ms?")
    cli.says("configs --alter --topic t --add-config cleanup_policy=compact", "did you mean cleanup.policy?")
    cli.says("configs --alter --broker 1 --add-config log.cleaner.thread=2", "did you mean log.cleaner.threads?")
    cli.says("configs --alter --user eve --add-config producer.byte.rate=1", "did you mean producer_byte_rate?")
    cli.says("configs --alter --topic t --add-config retention.ms=5M", "Invalid value 5M")
    cli.says("configs --alter --topic t --add-config retention.bytes=99999999T", "Invalid value 99999999T")


def test_cluster(cli, port):
    cli.expect("cluster cluster-id", {"cluster_id": "AAAAAAAAAAAAAAAAAAAAAQ"})
    cli.expect("cluster list-endpoints", {"endpoints": [{**cli.broker, "rack": None, "fenced": False}]})
    cli.expect("cluster api-versions", {"nodes": [{**cli.broker, "apis": list}]})
    cli.expect("metadata-quorum describe", {
        "cluster_id": "AAAAAAAAAAAAAAAAAAAAAQ", "leader_id": 1, "high_watermark": int, "observers": [],
        "voters": [{"id": 1, "directory_id": str, "lag": 0, "endpoints": [f"CONTROLLER://127.0.0.1:{port + 1}"]}]})
    mapping = cli.expect("storage version-mapping", {"features": {"metadata.version": int}}, address=())
    got = cli.expect("features describe", {"epoch": int, "features": list})
    cli.verify("features has the level that was formatted", any(matches(f, {
        "name": "metadata.version", "finalized_version": mapping["features"]["metadata.version"],
        "finalized_version_name": mapping["release_version"]}) for f in got["features"]), got)
    got = cli.expect("broker-api-versions", {"nodes": [{**cli.broker, "rack": None, "apis": list}]})
    metadata = [a for a in got["nodes"][0]["apis"] if a["name"] == "Metadata"]
    cli.verify("the versions of an API are numbers", matches(metadata, [{"key": 3, "usable_version": int}]), metadata)
    cli.expect("storage info -c server.properties", {
        "log_dirs": [os.getcwd() + "/data"], "cluster_id": "AAAAAAAAAAAAAAAAAAAAAQ", "node_id": 1, "problems": []},
        address=())
    with open("server.properties") as f:
        write("other.properties", f.read() + f"log.dirs={os.getcwd()}/none\n")
    cli.expect("storage info -c other.properties", {"cluster_id": None, "problems": [str]}, status=1, address=())


def test_security(cli, client):
    cli.do("acls --add --allow-principal User:bob --operation Read --topic t")
    acl = {"resource_type": "TOPIC", "resource_name": "t", "pattern_type": "LITERAL", "principal": "User:bob",
           "host": "*", "operation": "READ", "permission_type": "ALLOW"}
    cli.expect("acls --list", {"acls": [acl]})
    cli.expect("acls --list --principal User:eve", {"acls": []})
    cli.expect("acls --explain --principal User:bob --operation Read --topic t", {"allowed": True, "acl": acl})
    cli.expect("acls --explain --principal User:bob --operation Write --topic t", {"allowed": False, "acl": None}, status=1)
    write("sasl.properties", cli.sasl)
    created = cli.do("delegation-tokens --create --max-life-time-period -1 --renewer-principal User:bob "
                     "--command-config sasl.properties", address=())
    got = cli.expect("delegation-tokens --describe --command-config sasl.properties", {"tokens": [{
        "owner": "User:alice", "renewers": ["User:bob"], "expiry_timestamp": int}]}, address=(), wait=True)
    cli.verify("the HMAC is that of the text output", got["tokens"][0]["hmac"].encode() in created.stdout, got)


def test_client_configs(cli, client, port):
    cli.expect("topics --list --topic t --command-config /dev/stdin", {"topics": ["t"]}, address=(), text=cli.sasl.encode())
    write("wrong.properties", "bootstrap.servers=no-port\n")
    cli.expect("topics --list --topic t --command-config wrong.properties", {"topics": ["t"]}, address=("-b", cli.address))
    write("controller.properties", f"bootstrap.controllers=127.0.0.1:{port + 1}\n")
    cli.expect("metadata-quorum describe --command-config controller.properties", {"leader_id": 1}, address=())
    write("sasl.properties", cli.sasl)
    for line in ["console-consumer --topic one --from-beginning --max-messages 1 --consumer.config sasl.properties",
                 "cluster cluster-id --config sasl.properties",
                 "producer-perf-test --topic one --num-records 1 --record-size 1K --throughput -1 "
                 f"--command-config wrong.properties --command-property bootstrap.servers={cli.address}"]:
        done = cli.run(line, address=())
        cli.verify(line.split()[0] + " finds the address in its client configs", done.returncode == 0 and done.stdout, done)
    write("typo.properties", "securty.protocol=SSL\n")
    cli.says("topics --list --command-config typo.properties", "did you mean security.protocol?", address=("-b", cli.address))
    cli.says("console-producer --topic t --command-property sasl.jas.config=x", "did you mean sasl.jaas.config?")


def test_consumer_groups(cli, client):
    cli.do("consumer-groups --reset-offsets --topic one --to-offset 1 --execute --group", HOSTILE)
    listed = {"group": HOSTILE_IN_JSON, "type": "classic", "state": "Empty"}
    cli.expect("consumer-groups --list", {"groups": [listed]})
    cli.expect("groups --list", {"groups": [listed]})
    cli.expect("consumer-groups --describe --all-groups", {"groups": [{
        "group": HOSTILE_IN_JSON, "coordinator": cli.broker, "member_count": 0, "group_epoch": None,
        "offsets": [{"topic": "one", "current_offset": 1, "log_end_offset": 4, "lag": 3, "member_id": None}]}]})
    cli.fails("consumer-groups --describe --group none", "not found")
    member = subprocess.Popen([ROOKERY, "console-consumer", "-b", cli.address, "--topic", "one", "--group", "g",
                               "--command-property", "client.id=c"], stderr=subprocess.DEVNULL)
    try:
        cli.expect("consumer-groups --describe --group g --members", {"groups": [{"members": [{
            "client_id": "c", "protocol": "classic", "assignment": [{"topic": "one", "partition": 0}]}]}]}, wait=True)
        cli.expect("consumer-groups --describe --group g --state", {"groups": [{"state": "Stable", "member_count": 1}]})
    finally:
        member.terminate()
        member.wait()


def test_share_groups(cli, client):
    cli.do("share-groups --reset-offsets --group queue --topic one --to-offset 3 --execute")
    cli.expect("share-groups --list", {"groups": [{"group": "queue", "type": "share", "state": "Empty"}]})
    cli.expect("share-groups --describe --group queue",
               {"groups": [{"offsets": [{"topic": "one", "start_offset": 3, "lag": 1}]}]}, wait=True)
    member = "A" * 21 + "Q"
    ask_until_accepted(client, "share_group_heartbeat", 1, group_id="queue", member_id=member, subscribed_topic_names=["one"])
    cli.expect("share-groups --describe --group queue --members",
               {"groups": [{"member_count": 1, "members": [{"member_id": member, "assignment": list}]}]})
    topic_id = base64.urlsafe_b64decode(cli.document("topics --describe --topic one")[0]["topics"][0]["topic_id"] + "==")
    ask_until_accepted(client, "share_fetch", 1, group_id="queue", member_id=member, max_wait_ms=30000, min_bytes=1, max_bytes=1 << 20,
                       max_records=1, batch_size=1, topics=[{"topic_id": topic_id, "partitions": [{"partition_index": 0}]}])
    cli.expect("share-groups --describe --group queue --records", {"groups": [{"records": [
        {"first_offset": 3, "last_offset": 3, "state": "Acquired", "deliveries": 1, "owner": member}]}]})
    cli.fails("share-groups --describe --group none", "not found")


def test_streams_groups(cli, client):
    identity = {"group_id": "app", "member_id": "m"}
    ask_until_accepted(client, "find_coordinator", 1, key="app")  # creates the coordinator's topic
    ask_until_accepted(client, "streams_group_heartbeat", 1, **identity, rebalance_timeout_ms=300000, process_id="process",
                       topology={"subtopologies": [{"subtopology_id": "0", "source_topics": ["one"]}]},
                       active_tasks=[], standby_tasks=[], warmup_tasks=[], client_tags=[])
    cli.expect("streams-groups --list", {"groups": [{"group": "app", "type": "streams"}]})
    cli.expect("streams-groups --describe --group app --members", {"groups": [{"topology_epoch": 0, "members": [{
        "process_id": "process",
        "assignment": {"active": [{"subtopology": "0", "partitions": [0]}], "standby": []}}]}]})
    cli.expect("streams-groups --describe --group app",
               {"groups": [{"offsets": [{"topic": "one", "current_offset": None, "log_end_offset": 4, "lag": 4}]}]})
    cli.fails("streams-groups --describe --group app --topology", "No topology description")
    node = {"name": "in", "node_type": 1, "source_topics": ["one"]}
    ask_until_accepted(client, "streams_group_topology_description_update", 0, **identity,
                       topology_description={"subtopologies": [{"subtopology_id": "0", "nodes": [node]}]})
    cli.expect("streams-groups --describe --group app --topology", {"groups": [{"global_stores": [], "subtopologies": [
        {"subtopology": "0", "nodes": [{"name": "in", "type": "source", "source_topics": ["one"]}]}]}]})


def test_transactions(cli, client):
    cli.expect("transactions list", {"transactions": []})
    ask_until_accepted(client, "find_coordinator", 1, key="tx", key_type=1)  # creates the coordinator's topic
    got = ask_until_accepted(client, "init_producer_id", 1, transactional_id="tx", transaction_timeout_ms=600000)
    producer, epoch = got["producer_id"], got["producer_epoch"]
    ask_until_accepted(client, "add_partitions_to_txn", 1, v3_and_below_transactional_id="tx", v3_and_below_producer_id=producer,
                       v3_and_below_producer_epoch=epoch, v3_and_below_topics=[{"name": "t", "partitions": [1]}])
    batch = raw.batch([], producer, epoch, 0, codec=0x10, payload=raw.record(0, b"v", b"k"), count=1)
    assert client.produce("t", batch, partition=1, transaction="tx")[0] == 0
    cli.expect("transactions list", {"transactions": [
        {"transactional_id": "tx", "coordinator": 1, "producer_id": producer, "transaction_state": "Ongoing"}]})
    cli.expect("transactions describe --transactional-id tx", {"transactions": [{
        "transaction_timeout_ms": 600000, "topic_partitions": [{"topic": "t", "partition": 1}]}]})
    cli.expect("transactions describe-producers --topic t --partition 1", {"producers": [{
        "producer_id": producer, "latest_coordinator_epoch": None, "current_transaction_start_offset": 0}]})
    cli.expect("transactions find-hanging --topic t", {"transactions": []})
    cli.fails("transactions describe --transactional-id none", "could not be found")


def test_input_files(cli, client):
    first = '{"partitions": [\n{"topic": "t", "partition": 0, "replicas": [1], "offset": 0},\n'
    reassign = "reassign-partitions --execute --reassignment-json-file in"
    delete = "delete-records --offset-json-file in"
    elect = "leader-election --election-type preferred --path-to-json-file in"
    for line, entry, message in [
        (reassign, '"t", "partition": 1, "replicas": [1, "2"]', "48, field partitions[1].replicas[1]: Expected `Int"),
        (reassign, '"t", "replicas": [1]', "1, field partitions[1]: No such field exists: `partition`"),
        (reassign, '"t", "partition": 1, "replicas": []', "44, field partitions[1].replicas: the list is empty"),
        (reassign, '"t", "partition": 1, "replicas": [1,1]', "44, field partitions[1].replicas: a broker is listed"),
        (reassign, '"t", "partition": 1, "replicas": [7]', "44, field partitions[1].replicas: broker 7 does not"),
        (reassign, '"t", "partition": 0, "replicas": [1]', "1, field partitions[1]: partition t-0 is listed more"),
        (reassign, '"t", "partition": 9, "replicas": [1]', "29, field partitions[1].partition: partition t-9 does"),
        (reassign, "'u', \"partition\": 0, \"replicas\": [1],", '11, field partitions[1].topic: topic "u" does not'),
        (reassign, '"t", "partition": 1, "replicas": [1], "log_dirs": []', "61, field partitions[1].log_dirs: each"),
        (delete, '"t", "partition": 1, "offset": 1.5', "42, field partitions[1].offset: Expected `Long`"),
        (delete, '"one", "partition": 0, "offset": 99', "44, field partitions[1].offset: the offset must be"),
        (delete, '"t", "partition": 9, "offset": 0', "1, field partitions[1]: partition t-9 does not exist"),
        (delete, '"t", "partition": 0, "offset": 0', "1, field partitions[1]: partition t-0 is listed more"),
        (elect, '7, "partition": 1', "11, field partitions[1].topic: Expected `String`"),
        (elect, '"t", "partition": 0', "1, field partitions[1]: partition t-0 is listed more"),
        (elect, '"t", "partition": 9', "1, field partitions[1]: partition t-9 does not exist"),
    ]:
        write("in", first + '{"topic": ' + entry + "}]}")
        cli.says(line, "in, line 3, column " + message)
    write("in", '{"version": 1,\n "partitons": []}')
    for line in reassign, delete, elect:
        cli.says(line, 'in, line 2, column 15, field partitons: unknown field; did you mean "partitions"?')
    write("in", '{"topics": [{"topic": "t"},\n{"topic": "u"}]}')
    cli.says("reassign-partitions --generate --broker-list 1 --topics-to-move-json-file in",
             'in, line 2, column 11, field topics[1].topic: topic "u" does not exist')
    for row, message in [("t,1,x", ' is "t,1,x", but the format is topic,partition,offset: the field offset is not'),
                         ("t,1", ", field offset: the value is missing"),
                         ("t,9,0", ", field partition: partition t-9 does not exist"),
                         ("u,0,0", ', field topic: topic "u" does not exist')]:
        write("in", f"t,0,0\n\n{row}\n")
        cli.says("consumer-groups --reset-offsets --group new --dry-run --from-file in", "in, line 3" + message)
