"""What every command prints and how it exits. The expected output was recorded from the tools of Kafka 4.4.0.

tests/interop/tools compares the two side by side.
"""
import os
import re
import subprocess
import time
from pathlib import Path

import pytest

from cluster import CLUSTER, ROOKERY
from command import background, rookery
from node import Node
from waiting import until

KEYED = "--reader-property parse.key=true --reader-property key.separator=:"
TOPIC_ERROR = "Error while executing topic command : "
NEW_OFFSETS = "GROUP           TOPIC           PARTITION  NEW-OFFSET"
DELETED = "Executing records delete operation", "Records delete operation completed:", "partition: heads-0\tlow_watermark: 1"


class Commands:
    """Runs commands with the options that name a server."""

    def __init__(self, check, options=""):
        self.check, self.options = check, options

    def run(self, line, **how):
        return rookery(f"{line} {self.options}", **how)

    def prints(self, line, *lines, status=0, **how):
        """The standard output is exactly these lines, with ID for each topic ID."""
        got = self.run(line, **how)
        good = got.status == status and re.sub("TopicId: [^\t]*", "TopicId: ID", got.out) == "".join(f"{x}\n" for x in lines)
        self.check(line, good, "" if good else got)

    def says(self, line, text, status=1):
        """The standard error contains the text. Returns all of it."""
        got = self.run(line)
        good = got.status == status and text in got.err
        self.check(f"{line.split()[0]} says: {text}", good, "" if good else got)
        return got.err

    def create(self, topic, partitions):
        self.run(f"topics --create --topic {topic} --partitions {partitions}").require()


def printing(*fields):
    return " ".join(f"--formatter-property print.{field}=true" for field in fields)


def test_without_server(port, check):
    cli = Commands(check)
    cli.says(f"topics --bootstrap-server 127.0.0.1:{port} --list", f"cannot connect to 127.0.0.1:{port} ")
    cli.says("topics --bootstrap-server no-such-host.invalid:1 --list", "cannot resolve the host name")
    cli.says(f"topics --bootstrap-server 127.0.0.1:{port} --create", 'Missing required argument "[topic]"')
    cli.says("topics --no-such-flag", "no-such-flag is not a recognized option")
    cli.says("get-offsets --no-such-flag", "Error occurred: no-such-flag is not a recognized option")
    cli.says("cluster --no-such-flag", "unrecognized arguments: '--no-such-flag'")
    cli.says("cluster", "too few arguments")
    cli.says("nonsense", "unknown command nonsense")
    cli.prints("topics --version", "4.4.0")
    cli.prints("decode Metadata 12 request 00000000", '{"topics":null,"allowAutoTopicCreation":false,"includeTopicAuthorizedOperations":false}')
    names = re.findall("^  (?!help )([a-z0-9-]+)  ", rookery("help").out, re.M)
    assert "topics" in names
    for name in names:
        check.matches(f"{name} has a page", rookery(name, "--help-man").out, r"^\.SH OPTIONS")
        check(f"rookery-{name} is there", os.access(f"{ROOKERY}-{name}", os.X_OK))


def test_server_messages(scratch, port, check):
    cli, http = Commands(check), f"127.0.0.1:{port + 2}"
    node = Node(ROOKERY, scratch, port, f"rookery.http.listeners={http}\nlog.retention.huors=3")
    assert node.format()[0] == 0
    cli.says("server -t server.properties", "did you mean log.retention.hours?", status=0)
    cli.says(f"server server.properties --override node.id=2 --override controller.quorum.bootstrap.servers=127.0.0.1:{port + 1} -t",
             "belongs to node 1, but node.id is 2")
    cli.says("server no.properties", "cannot be read: No such file")
    assert node.start()
    cli.says(f"topics --bootstrap-server {http} --list", f"{http} uses HTTP, not the Kafka protocol")
    cli.says("server -t server.properties", "is used by the running node", status=0)
    Path("cut.json").write_text('{"partitions": [\n{"topic" "heads"}]}')
    Path("client.properties").write_text(f'security.protocol="SSL"\r\nssl.truststore.location={scratch}/cut.json\r\n', "utf-8-sig")
    cli.says(f"console-consumer -b {node.bootstrap()} --topic plain --command-config client.properties",
             f"ssl.truststore.location={scratch}/cut.json: it is not in PKCS12, JKS or PEM format")


@pytest.fixture
def cli(start_node, port, tls_profile, check):
    clients = f"PLAINTEXT://127.0.0.1:{port},SSL://[::1]:{port}"
    tls = [f"listeners={clients},CONTROLLER://127.0.0.1:{port + 1}", f"advertised.listeners={clients}", "ssl.keystore.type=PEM",
           "ssl.keystore.location=node.pem", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"]
    # A consumer that has exited can leave a Metadata request behind, which would create its deleted topic again.
    node = start_node("auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0", *tls * tls_profile)
    return Commands(check, "--profile ./profile" if tls_profile else f"--bootstrap-server {node.bootstrap()}")


def test_topics(cli):
    cli.prints("topics --create --topic demo --partitions 2 --config retention.ms=3600000", "Created topic demo.")
    cli.prints("topics --create --topic demo --if-not-exists")
    cli.prints("topics --create --topic demo", TOPIC_ERROR + "Topic 'demo' already exists.", status=1)
    cli.prints("topics --describe --topic demo",
               "Topic: demo\tTopicId: ID\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: min.insync.replicas=1,retention.ms=3600000",
               *(f"\tTopic: demo\tPartition: {p}\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: \tLastKnownElr: " for p in (0, 1)))
    cli.prints("topics --alter --topic demo --partitions 4")
    cli.prints("topics --alter --topic demo --partitions 1",
               TOPIC_ERROR + "The topic demo currently has 4 partition(s); 1 would not be an increase.", status=1)
    cli.prints("topics --create --topic 'bad topic!'", TOPIC_ERROR + "Topic name is invalid: 'bad topic!' "
               "contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'", status=1)
    cli.prints("topics --describe --under-replicated-partitions")
    cli.prints("topics --create --topic two --replica-assignment 1,1", "Created topic two.")
    cli.prints("topics --list", "demo", "two")
    cli.prints("topics --list --topic t.*", "two")
    cli.prints("topics --delete --topic none", TOPIC_ERROR + "Topic 'none' does not exist as expected", status=1)
    cli.prints("topics --delete --topic none --if-exists")


def keys_and_headers(cli, check):
    cli.prints(f"console-producer --topic two {KEYED}", input="k1:v1\nk2:v2\n")
    cli.prints(f"console-producer --topic demo {KEYED}", input="k:v\nnokey\n", status=1)
    got = cli.run(f"console-consumer --topic two --from-beginning --max-messages 2 {printing('key')}")
    check.equal("console-consumer prints keys and values", sorted(got.out.splitlines()), ["k1\tv1", "k2\tv2"])
    check.equal("and how many there were", got.err.splitlines()[-1], "Processed a total of 2 messages")
    cli.prints("console-producer --topic heads --compression-codec zstd --reader-property parse.key=true "
               "--reader-property parse.headers=true --reader-property null.marker=NIL", input="h1:v1,h2:v2\tk\tval\nh3:\tk2\tNIL\n")
    cli.prints(f"console-consumer --topic heads --partition 0 --offset earliest --max-messages 2 {printing('headers', 'key', 'offset', 'partition')}",
               "Partition:0\tOffset:0\th1:v1,h2:v2\tk\tval", "Partition:0\tOffset:1\th3:\tk2\tnull")
    cli.prints("get-offsets --topic heads", "heads:0:2")
    cli.prints("get-offsets --topic heads --time earliest", "heads:0:0")
    cli.says("get-offsets --topic none", "Could not match any topic-partitions")
    Path("cut.json").write_text('{"partitions":[{"topic":"heads","partition":0,"offset":1}],"version":1}\n')
    cli.prints("delete-records --offset-json-file cut.json", *DELETED)
    cli.prints("get-offsets --topic heads --time earliest", "heads:0:1")
    check.matches("dump-log reads the segment", rookery(f"dump-log --files data/heads-0/{0:020}.log --print-data-log").out,
                  r"compresscodec: [a-z]* crc: \d* isvalid: true\n.*headerKeys: \[h1,h2\] key: k payload: val$")


def perf_tests(cli, check):
    check.matches("producer-perf-test reports", cli.run("producer-perf-test --topic demo --num-records 150 --record-size 10 --throughput -1").out,
                  r"^150 records sent, [0-9.]* records/sec \([0-9.]* MB/sec\), [0-9.]* ms avg latency")
    got = cli.run("consumer-perf-test --topic demo --num-records 150 --hide-header")
    check.equal("consumer-perf-test reports", [line.split(",")[4].strip() for line in got.out.splitlines()], ["150"])
    cli.run("producer-perf-test --topic perf --num-records 3 --record-size 10 --throughput -1 --record-key-range 7 "
            "--key-distribution random --random-seed 42").require()
    cli.prints(f"console-consumer --topic perf --from-beginning --max-messages 3 {printing('key')}", "3\tVOJSBTMPQE", "5\tBVSGBKNMSC", "2\tCZUBQSXALA")


def partitioning(cli, check):
    kafkas = dict(enumerate([5, 3, 4, 4, 0, 1, 4, 2, 2, 4, 0, 3], 1))  # where its console producer puts the keys k1 to k12
    cli.prints(f"console-producer --topic keys {KEYED}", input="".join(f"k{i}:v\n" for i in kafkas))
    got = cli.run(f"console-consumer --topic keys --from-beginning --max-messages 12 {printing('key', 'partition')} --formatter-property print.value=false")
    check.equal("keys land where Kafka puts them", sorted(got.out.splitlines()), sorted(f"Partition:{p}\tk{i}" for i, p in kafkas.items()))
    with background("producer.log", f"console-producer --topic plain {cli.options}", stdin=subprocess.PIPE, bufsize=0) as producer:
        for i in range(1, 6):
            producer.stdin.write(b"%d\n" % i)
            time.sleep(0.05)  # separate batches
    check.equal("lines without a key stay together", cli.run("console-consumer --topic plain --from-beginning --max-messages 5").out, "1\n2\n3\n4\n5\n")


def subscriptions(cli, check):
    def assigned(group, pattern):
        member = background("member.log", f"console-consumer --include {pattern} --group {group} --from-beginning {cli.options}")
        topics = until(lambda: {row[1] for row in cli.run(f"consumer-groups --describe --group {group}").rows() if row[0] == group} - {"-"}, pause=0.2)
        member.terminate()
        member.wait()
        return topics

    cli.says("console-consumer --topic plian --timeout-ms 300", "the topic plian does not exist (did you mean plain?)")
    cli.prints("topics --list --topic plian", "")
    cli.says("console-consumer --topic plian --timeout-ms 300", "no record was received within 300 ms (--timeout-ms)")
    cli.says("console-consumer --include pl(ain --timeout-ms 300", "missing closing parenthesis")
    pattern = r"'(?!heads|demo)\p{Alpha}{4,5}'"
    got = cli.run(f"console-consumer --include {pattern} --from-beginning --max-messages 20 --formatter-property print.value=false")
    check.equal("--include is Java's", (got.out.count("\n"), got.err.splitlines()[-1]), (20, "Processed a total of 20 messages"))
    check.equal("and matches no other topic", cli.run(f"console-consumer --include {pattern} --from-beginning --timeout-ms 1000").rows()[20:], [])
    check.equal("--include is Java's, with a group", assigned("all", pattern), {"keys", "perf", "plain"})
    check.equal("a group does not read what belongs to Kafka", assigned("more", ".*"), set(cli.run("topics --list --exclude-internal").out.split()))


def saved_files(cli, check):
    Path("cut.json").write_text('{\u201cpartitions\u201d: [{"topic": "heads", "partition": 0, "offset": 1,}],}\r\n', "utf-8-sig")
    cli.prints("delete-records --offset-json-file cut.json", *DELETED)
    Path("cut.json").write_text('{"partitions": [\n{"topic" "heads"}]}')
    cli.says("delete-records --offset-json-file cut.json", "cut.json is not valid JSON: line 2, column 16")
    reset = "consumer-groups --reset-offsets --group new --dry-run"
    Path("offsets.csv").write_text("Topic;Partition;Offset\r\nplain;0;0\r\n\r\n", "utf-16")
    cli.prints(f"{reset} --from-file offsets.csv", "", NEW_OFFSETS, "new             plain           0          0")
    Path("offsets.csv").write_text("plain,0,0\nplain,x,0\n")
    cli.says(f"{reset} --from-file offsets.csv", 'offsets.csv, line 2 is "plain,x,0", but the format is topic,partition,offset', status=0)
    cli.says(f"{reset} --to-latest --topic nosuch", 'the topic is "nosuch"', status=0)


def other_groups(cli, check):
    cli.prints("streams-groups --list --state", "GROUP           STATE")
    cli.prints("streams-groups --describe --group nobody", "", "Error: Executing streams group command failed due to "
               "org.apache.kafka.common.errors.GroupIdNotFoundException: Group nobody not found.", status=1)
    cli.says("streams-groups --list --execute", "Only Option")
    cli.prints("share-groups --reset-offsets --group queue --topic plain:0 --to-earliest --execute",
               "", NEW_OFFSETS, "queue           plain           0          0")
    cli.prints("share-groups --list --state", "GROUP           STATE", "queue           Empty")
    cli.prints("share-groups --describe --group queue --records", "", "Share group 'queue' has no records in flight.")
    cli.prints("share-groups --delete --group queue", "Deletion of requested share groups ('queue') was successful.")
    cli.says("share-groups --reset-offsets --group queue --to-latest --all-topics", "takes the option")


def test_records(cli, check):
    for topic, partitions in {"demo": 4, "two": 2, "heads": 1, "keys": 6, "plain": 6, "perf": 1}.items():
        cli.create(topic, partitions)
    for step in keys_and_headers, perf_tests, partitioning, subscriptions, saved_files, other_groups:
        step(cli, check)
    cli.says("console-producer --topic plain --command-property send.buffer.bytes=-2",
             "Invalid value -2 for configuration send.buffer.bytes: Value must be at least -1")
    cli.says("console-consumer --topic plain --from-beginning --max-messages 1 --command-property send.buffer.bytes=-1",
             "Processed a total of 1 messages", status=0)
    check.matches("log-dirs lists a partition", cli.run("log-dirs --describe --topic-list two").out.splitlines()[-1],
                  r'"partition":"two-0","size":\d*,"offsetLag":0,"isFuture":false')
    cli.run("topics --delete --topic keys|plain|perf").require()
    cli.prints("topics --delete --topic demo,two,heads")
    cli.prints("topics --list --exclude-internal", "")


def test_configs(cli, check):
    cli.run("topics --create --topic demo --config retention.ms=3600000").require()
    cli.prints("configs --topic demo --alter --add-config max.message.bytes=2000000,cleanup.policy=[compact,delete]",
               "Completed updating config for topic demo.")
    cli.prints("configs --entity-type topics --entity-name demo --describe", "Dynamic configs for topic demo are:",
               "  cleanup.policy=compact,delete sensitive=false "
               "synonyms={DYNAMIC_TOPIC_CONFIG:cleanup.policy=compact,delete, DEFAULT_CONFIG:log.cleanup.policy=delete}",
               "  max.message.bytes=2000000 sensitive=false "
               "synonyms={DYNAMIC_TOPIC_CONFIG:max.message.bytes=2000000, DEFAULT_CONFIG:message.max.bytes=1048588}",
               "  retention.ms=3600000 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=3600000}")
    cli.says("configs --topic demo --alter --add-config bogus.key=1", "InvalidConfigurationException: Unknown topic config name: bogus.key")
    cli.prints("configs --topic none --describe", "The topic 'none' doesn't exist and doesn't have dynamic config.")

    eve, done = "configs --user eve --alter", "Completed updating config for user eve."
    cli.prints(f"{eve} --add-config SCRAM-SHA-256=[iterations=8192,password=open,sesame]", done)
    cli.prints("configs --entity-type users --entity-name eve --alter --add-config SCRAM-SHA-512=[password=sesame]", done)
    cli.prints("configs --entity-type users --describe",
               "SCRAM credential configs for user-principal 'eve' are SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512=iterations=4096")
    cli.prints(f"{eve} --delete-config SCRAM-SHA-256", done)
    cli.says(f"{eve} --delete-config SCRAM-SHA-256", "ResourceNotFoundException: Attempt to delete a user credential that does not exist")
    said = cli.says(f"{eve} --add-config SCRAM-SHA-256=[iterations=16385,password=sesame]", "UnacceptableCredentialException: Too many iterations")
    check("no error repeats a password", "sesame" not in said)
    said = cli.says(f"{eve} --add-config SCRAM-SHA-256=[iterations=x,password=sesame]", "Invalid credential property SCRAM-SHA-256")
    check("no complaint repeats a password", "sesame" not in said)

    done = "Completed updating default config for brokers in the cluster."
    for pattern in "[x-z]q[0-9]", "[[x-z]q[0-9]{1,2}]":  # a policy's pattern keeps its character classes
        cli.prints(f"configs --broker-defaults --alter --add-config rookery.policy.p.topics={pattern},rookery.policy.p.partitions.max=1", done)
        cli.says("topics --create --topic yq1 --partitions 2", "POLICY_VIOLATION")
    cli.prints("configs --broker-defaults --alter --delete-config rookery.policy.p.topics,rookery.policy.p.partitions.max", done)
    cli.prints("configs --broker 1 --alter --add-config log.cleaner.threads=2", "Completed updating config for broker 1.")
    cli.prints("configs --broker 1 --describe", "Dynamic configs for broker 1 are:",
               "  log.cleaner.threads=2 sensitive=false synonyms={DYNAMIC_BROKER_CONFIG:log.cleaner.threads=2, DEFAULT_CONFIG:log.cleaner.threads=1}")


def test_cluster(cli, port, tls_profile, check):
    host = "::1" if tls_profile else "127.0.0.1"
    cli.prints("cluster cluster-id", f"Cluster ID: {CLUSTER}")
    cli.prints("cluster list-endpoints", f"ID         {'HOST':{len(host)}} PORT       RACK       STATE      ENDPOINT_TYPE  ",
               f"1          {host} {port}      null       unfenced   broker         ")
    check.equal("metadata-quorum knows the leader", rookery(f"metadata-quorum {cli.options} describe --status").out.splitlines()[1],
                "LeaderId:               1")
    check.equal("broker-api-versions begins with the broker", cli.run("broker-api-versions").out.splitlines()[0],
                f"{host}:{port} (id: 1 rack: null isFenced: false) -> (")
