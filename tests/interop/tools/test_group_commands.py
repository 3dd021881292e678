"""Kafka's tools for groups and transactions, and rookery's, play the same scenes against a node of each kind, with the same output and status.

A scene yields command lines. Its argument x is "k" for Kafka's tools and "r" for rookery's, and begins the names of what they change.
"""
import json
import re
import shlex
import subprocess
import time
from pathlib import Path

import pytest

import group_members
import txn_members
from cluster import KAFKA, ROOKERY
from command import Result, count, rookery, status_after_change
from raw import Conn, batch
from waiting import until

PORT, LONG = 9092, "a-name-that-is-longer-than-a-column-is-wide"
B = f"--bootstrap-server 127.0.0.1:{PORT}"
GROUPS, TRANSACTIONS = f"consumer-groups {B}", f"transactions {B}"
# Replaced in this order. The first is an intended addition of rookery: the topic, file or line that Kafka's message leaves out.
VARYING = [(r'^rookery consumer-groups: (the topic is "|.*, line \d+( is "|, field )|.*: No such file or directory$).*\n', ""),
           (r"^(\t+(at |\.\.\. )| at \[Source|Caused by: |WARN: No action).*\n", ""), (r"^(Option( \(| +Desc)|---+|usage: )(?s:.*)", ""),
           (r"\d{13}", "TIME"), (r'^Exception in thread "main" [A-Za-z.]+: ', ""), (r"^[a-z]+(\.[A-Za-z$]+)+(Exception|Error)(: .*)?\n", ""),
           (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "UUID"), (r"\b[kr]-(new|old|gone|open|hang)", r"X-\1"),
           # In a consumer group, rookery's ID of a classic member ends in an epoch, which widens that column.
           (r"(^| )[\w-]{22}(\.\d+)?(?= |$)", r"\1ID"), (r"\b(ID) +", r"\1 "),
           (r"(failed due to )(com\.fasterxml\.jackson\.|Invalid CSV file: ).*", r"\1INVALID CSV"), (r"(failed due to )java\.io\.IOException: ", r"\1"),
           (r"(\[all-groups\]|\[topic\]), \[group\]", r"[group], \1"),
           (r"^(Invalid state list .*states are:|Option '.reset-offsets.' requires one of the following scenarios:).*", r"\1"),
           (r"^((?:[^\t\n]*\t){7})[^\t\n]*\t", r"\1DURATION\t")]
UNORDERED = "--list| list|describe-producers|--all-groups|--group .*--group |--reset-offsets|--topic .*--topic |--members"
VARYING_EVENTS = [(r'("timestamp"|"avg_throughput"):[\d.E-]+', r"\1:null"), (r"\b[kr]-(seen|met)", r"X-\1"), (r"^\d+\t[\d.]+$", "N MS"),
                  (r"(Avg latency:) [\d.]+", r"\1 MS"), (r"= \d+(,|$)", r"= MS\1"), (r"^WARNING: Positional.*\n", "")]


@pytest.fixture
def port(namespace):
    return PORT


def plain(text, rules):
    for pattern, replacement in rules:
        text = re.sub(pattern, replacement, text, flags=re.M)
    return text.rstrip("\n").splitlines()


def each(command, *options):
    return [f"{command} {option}" for option in options]


def csv(text):
    Path("offsets.csv").write_text(text)
    return "--from-file offsets.csv"


def views(*groups):
    for group in groups:
        yield from each(f"{GROUPS} --describe --group {group}", "", "--verbose", "--members", "--members --verbose", "--state", "--state --verbose")


def arguments(x):
    yield from each(GROUPS, "", "--list --describe", "--describe", "--delete", "--delete-offsets", "--reset-offsets", "--list --type nosuch",
                    "--list --state nosuch", "--list --group x", "--list --topic x", "--list --members", "--list --verbose",
                    "--describe --type --group x", "--describe --group x --members --state", "--describe --group x --state Stable",
                    "--describe --group x --all-groups", "--describe --group x --topic t", "--delete --group x --topic t",
                    "--delete-offsets --group x", "--delete-offsets --all-groups --topic x", "--reset-offsets --to-latest",
                    "--reset-offsets --group x --dry-run --execute", "--reset-offsets --group x --to-earliest --to-latest",
                    "--reset-offsets --group x --by-duration P1D --from-file f", "--reset-offsets --group x --to-current --shift-by 3",
                    "--no-such-flag", "--describe --group x --timeout x", "--list --command-config /nofile")
    yield from each(f"groups {B}", "", "--list --group-type x", "--list --group-type", "--list --no-such-flag", "--list --consumer --share",
                    "--list --streams --protocol x")
    yield "consumer-groups --version"
    yield "groups --version"
    for pattern in ("a.*", "", "a(b", ")", "[", "[z-a]", "*a", "a**", "a{1001}", "a{2,1}", "a\\", "\\1", "\\q", "a(?=b)", "(?P<n>a)(?P<n>b)",
                    "(?P<>a)", "\\pN+\\p{Greek}(?i)x{2,5}[[:alpha:]]", "\\p{X}", "[[:foo:]]"):
        yield "consumer-groups --validate-regex " + shlex.quote(pattern)


def listings(x):
    yield from each(f"{GROUPS} --list", "", "--state", "--type", "--state --type", "--type classic", "--type Consumer,classic --state stable",
                    "--state empty,Stable", "--state=preparingrebalance", "--timeout 20000")
    yield from each(f"groups {B} --list", "", "--consumer", "--group-type classic", "--protocol connect", "--group-type classic --protocol consumer",
                    "--share")


def descriptions(x):
    yield from views("g-done", "g-mix", "g-prep", "g-wait", "g-none", "g-static", "g-connect", "g-odd", "nobody", LONG)
    yield from each(f"{GROUPS} --describe --group", "g-done --group g-mix", "g-done --group nobody", "g-none --group g-mix --state")


def resets(x):
    dry = f"{GROUPS} --reset-offsets --dry-run --group g-done"
    yield from each(f"{dry} --topic k-one", "--to-earliest", "--to-latest", "--to-current", "--to-offset 7", "--to-offset 700", "--to-offset -7",
                    "--shift-by -5", "--shift-by 500", "--shift-by -500", "--shift-by x", "--to-datetime 2020-01-01T00:00:00.000",
                    "--to-datetime 2036-01-01T00:00:00.000", "--to-datetime 2020-1-1T0:0:0.0Z", "--to-datetime 2020-01-01T00:00:00.000+0200",
                    "--to-datetime 2020-01-01T00:00:00", "--to-datetime 2020-01-01", "--to-datetime 2020-02-31T00:00:00.000",
                    "--to-datetime 2036-01-01T00:00:00.000-11", "--by-duration P1D", "--by-duration PT0S", "--by-duration -P1D",
                    "--by-duration P1DT2H3M4.5S", "--by-duration P", "--by-duration PT", "--by-duration PT1H1D", "--by-duration P1Y", "")
    for how in "--to-latest", "--to-current":
        yield from each(f"{dry} {how} --topic", "k-one:0,2", "k-one:0,9", "k-one:x", "k-one:", "k-one:0:1", "k-none", "k-none:0", "k-one --topic k-two")
    yield from each(dry, "--to-earliest", "--to-latest --all-topics", "--to-latest --all-topics --export", "--from-file nofile")
    yield from each(f"{dry} --group {LONG}", "--to-latest --topic k-many --export", "--to-latest --topic k-many", csv(f'g-done,k-one,2,17\n"{LONG}","k-one",2,3\n'))
    yield from each(f"{GROUPS} --reset-offsets --to-latest --topic k-one --group", "g-mix --execute", "g-wait", "g-connect")
    yield from each(f"{GROUPS} --reset-offsets --group nobody --dry-run", "--shift-by 1 --topic k-one", "--to-current --topic k-one", "--to-current --all-topics")
    yield from each(f"{dry} " + csv("k-one,0,3\nk-one,2,17\n"), "", "--export", "--group other")
    yield f"{dry} --group other " + csv("g-done,k-one,2,17\nother,k-two,0,20\n")
    for text in "a,b", "", "k-one,2,-3", "k-one,2", "k-one,2,3\n\n", "k-one, 2, 3", "k-one,2,3,4,5", "k-none,0,3", "k-one,2,3\ng-done,k-one,2,3\n":
        yield f"{dry} {csv(text)}"


def changes(x):
    own = f"{GROUPS} --group {x}-new"
    yield from each(own, "--reset-offsets --to-latest --topic k-one --topic k-many:3,4 --execute", "--describe", "--describe --state",
                    "--reset-offsets --shift-by -10 --topic k-one:2 --execute --export", "--describe --offsets")
    yield from each(f"{own} --delete-offsets --topic", "k-one:0", "k-many", "k-none --topic k-one", "k-one:9 --topic k-none:3")
    yield from each(f"{GROUPS} --delete-offsets --group", "nobody --topic k-one", "g-mix --topic k-one", "g-mix --topic k-many", "g-connect --topic k-one")
    yield from each(own, "--describe", "--delete", "--delete")
    yield from each(f"{GROUPS} --reset-offsets --to-latest --topic k-one --execute --group", f"{x}-old", f"{x}-gone")
    yield from each(f"{GROUPS} --delete --group", f"{x}-old --group nobody --group g-mix", f"{x}-gone", "''")


def consumer_protocol(x):
    yield from views("g-modern", "g-both")
    yield from each(f"{GROUPS} --list", "--state --type", "--type consumer")
    yield from each(f"groups {B} --list", "--consumer", "--group-type consumer")
    yield from each(f"{GROUPS} --group g-modern", "--reset-offsets --to-latest --topic k-one", "--delete-offsets --topic k-one", "--delete")


def transactions(x):
    yield from each(f"{TRANSACTIONS} list", "", "--nosuch", "extra", *each("--duration-filter", 0, -1, 99999999, "x"),
                    *each("--transactional-id-pattern", "t-(done|empty)", "done", "t-("))
    yield from each(f"{TRANSACTIONS} describe", "", *each("--transactional-id", "t-done", "t-undone", "t-empty", "k-open", "nobody"))
    yield from each(f"{TRANSACTIONS} describe-producers", "", "--topic k-two", "--topic k-hang --partition 0",
                    *each("--topic k-two --partition", 0, 1, "x", "1 --broker-id 1"))
    yield from each(f"{TRANSACTIONS} find-hanging", "", "--broker-id 1", "--broker-id 7", "--topic k-hang", "--topic k-hang --partition 0",
                    "--topic k-two", "--topic none", "--partition 0", "--topic k-hang --max-transaction-timeout 40",
                    "--topic k-two --max-transaction-timeout 0", "--topic k-hang --max-transaction-timeout x", "--topic k-hang --broker-id 7")
    yield from each(f"{TRANSACTIONS} abort --topic k-hang --partition 0", "", "--producer-id 3", "--producer-id 3 --producer-epoch 0",
                    "--start-offset 17", "--start-offset 17 --producer-id 3")
    yield from each(TRANSACTIONS, "abort --topic k-hang", "forceTerminateTransaction", "nosuch", "")


def aborts(x):
    """Each tool ends its own transactions, so numbers are not compared."""
    for options in "--start-offset 0", "--producer-id 9999 --producer-epoch 0 --coordinator-epoch 0":
        yield f"{TRANSACTIONS} abort --topic {x}-hang --partition 0 {options}"
        yield f"{TRANSACTIONS} describe-producers --topic {x}-hang --partition 0"
    yield f"{TRANSACTIONS} find-hanging --topic {x}-hang"
    for name in f"{x}-open", f"{x}-gone":
        yield f"{TRANSACTIONS} forceTerminateTransaction --transactionalId {name}"
        yield f"{TRANSACTIONS} describe --transactional-id {name}"


def play(check, kafka_tools, kind, *scenes):
    """Compares the tools, and yields the results of Kafka's."""
    def results(run, x):
        rules = VARYING + [(r"\d+ *", "N")] * (scene is aborts)
        for line in scene(x):
            got, order = run(line), sorted if scene is aborts or re.search(UNORDERED, line) else list
            status = status_after_change(line, got) if x == "k" else got.status
            yield line.replace(" " + B, ""), status, order(plain(got.out, rules)), order(plain(got.err, rules))

    for scene in scenes:
        for wanted, got in zip(list(results(kafka_tools, "k")), results(rookery, "r"), strict=True):
            check.equal(f"{kind}: {wanted[0]}", got[1:], wanted[1:])
            yield wanted


def create_groups(client):
    for topic, partitions in ("k-one", 3), ("k-two", 2), ("k-many", 12), ("k-hang", 1), ("r-hang", 1):
        assert client.create(topic, partitions) == 0 and client.wait_leader(topic, partitions)
    for topic, partition, records in ("k-one", 2, 300), ("k-one", 1, 40), ("k-two", 0, 50):
        assert until(lambda: client.produce(topic, batch([b"x"] * records), partition)[0] == 0)
    rookery(f"{GROUPS} --reset-offsets --group g-done --to-latest --topic k-one --execute").require()
    rookery(f"{GROUPS} --reset-offsets --group {LONG} --to-earliest --topic k-many --topic k-one --execute").require()
    group_members.create(PORT)


def start_consumers():
    """The assignment depends on the order in which they join. g-both has a member of each protocol."""
    def start(group, members, subscription, *properties):
        options = " --command-property ".join([f"{B} --group {group} {subscription}", "enable.auto.commit=false", *properties])
        with open("consumers.log", "a") as log:
            consumers.append(subprocess.Popen([KAFKA, "kafka-console-consumer", *options.split()], stdout=log, stderr=log))
        assert until(lambda: count(rf"Stable +{members} *$", rookery(f"{GROUPS} --describe --group {group} --state").out), pause=0.5)

    consumers, protocol = [], "group.protocol=consumer"
    start("g-modern", 1, "--include k-one|k-two", protocol, "client.id=m1")
    assert until(lambda: count(" m1 *$", rookery(f"{GROUPS} --describe --group g-modern").out) == 5, pause=0.5)
    start("g-modern", 2, "--topic k-one", protocol, "client.id=m2", "group.instance.id=m2-instance")
    start("g-both", 1, "--topic k-one", protocol, "client.id=b1")
    start("g-both", 2, "--topic k-one", "client.id=b2")
    time.sleep(1)
    return consumers


def verifiable(check, kind, client):
    """These tools print at the exit of their JVM, so each has its own. Times, rates and the order of JSON keys are not compared."""
    def argv(x, line):
        return [KAFKA if x == "k" else ROOKERY, *("kafka-" * (x == "k") + f"{line} {B}").replace("X-", x + "-").split()]

    def events(text):
        return [json.loads(line) if line.startswith("{") else line for line in plain(text, VARYING_EVENTS)]

    def terminated(x):
        with open("events", "w") as log:
            process = subprocess.Popen(argv(x, "verifiable-consumer --topic k-ver --group-id X-ended"), stdout=log, stderr=subprocess.DEVNULL)
        assert until(lambda: "offsets_committed" in Path("events").read_text(), pause=0.2)
        process.terminate()
        return process.wait(), events(Path("events").read_text())

    for topic in "k-seen", "r-seen", "k-ver", "k-met", "r-met":
        assert client.create(topic) == 0 and client.wait_leader(topic)
    assert client.produce("k-ver", batch([b"a", b'b "c"', b"d\\e", b"", b"f"] * 4))[0] == 0
    for line in (*each("verifiable-producer --topic X-seen", "--max-messages 5", "--max-messages 5 --value-prefix 7 --repeating-keys 2 --acks 1",
                       "--max-messages 3 --acks 0 --throughput 20 --message-create-time 1000", "--max-messages 0", "--acks 7"),
                 "verifiable-producer --max-messages 0",
                 *each("verifiable-consumer --topic k-ver", "", "--group-id X-ver --max-messages 20", "--group-id X-ver2 --max-messages 6 --verbose",
                       "--group-id X-ver3 --max-messages 20 --enable-autocommit --session-timeout 10000 --group-instance-id X-i",
                       "--group-id X-ver4 --max-messages 20 --reset-policy none"),
                 *each("e2e-latency --topic X-met --record-size 100 --num-records", "20 --producer-acks 2", "0 --producer-acks 1",
                       "20 --producer-acks all --num-headers 2 --record-header-key-size 4 --record-header-size 4 --record-key-size 3"),
                 "e2e-latency --topic X-metnew --num-records 2 --producer-acks 1 --record-size 0"):
        wanted, got = (Result(*argv(x, line)) for x in "kr")
        status = 1 if "--reset-policy none" in line else wanted.status  # Kafka's tool exits with 0 after an error
        if got.status != status:
            print("#", got.err)
        wanted_out = wanted.out.replace('"count":20', '"count":6') if "X-ver2" in line else wanted.out  # it counts its whole poll
        check.equal(f"{kind}: {line}", (got.status, events(got.out)), (status, events(wanted_out)))
    check.equal(f"{kind}: verifiable-consumer after SIGTERM", terminated("r"), terminated("k"))
    check.equal(f"{kind}: both tools wrote as many records", *([client.end(f"{x}-{name}") for name in ("seen", "met", "metnew")] for x in "rk"))


def play_all(check, kafka_tools, kind, start):
    node = start("group.initial.rebalance.delay.ms=0", "transaction.partition.verification.enable=false")
    create_groups(Conn(PORT, 60))
    yield from play(check, kafka_tools, kind, arguments, listings, descriptions, resets, changes)
    consumers = start_consumers()
    yield from play(check, kafka_tools, kind, consumer_protocol)
    for consumer in consumers:
        consumer.kill()
    txn_members.create(Conn(PORT, 60))
    yield from play(check, kafka_tools, kind, transactions, aborts)
    verifiable(check, kind, Conn(PORT, 60))
    if kind == "rookery":
        check.equal("the node logged no error", re.findall(" (?:ERROR|FATAL) .*", node.words()), [])
    node.kill()


@pytest.mark.time_limit(1200)
def test_group_commands(kafka_tools, start_kafka_node, start_node, check, servers="kafka rookery"):
    first, *others = [list(play_all(check, kafka_tools, kind, {"kafka": start_kafka_node, "rookery": start_node}[kind])) for kind in servers.split()]
    for other in others:
        for wanted, got in zip(first, other, strict=True):
            check.equal(f"Kafka's tool against both servers: {wanted[0]}", got, wanted)


def test_latency_of_new_topics(start_kafka_node, check):
    """Kafka names the leader of a new partition before that leader serves it."""
    start_kafka_node()
    runs = [subprocess.Popen([ROOKERY, *f"e2e-latency {B} --topic t{i} --num-records 1 --producer-acks 1 --record-size 0".split()],
                             stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) for i in range(40)]
    check.equal("e2e-latency waits for the leader", {run.stderr.read() for run in runs if run.wait() != 0}, set())
