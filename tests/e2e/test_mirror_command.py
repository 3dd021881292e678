"""rookery cluster-mirrors between two nodes: every action, MirrorMaker 2 files, bad input and rights.

Port 9092 is for super users, and 9094 has SASL and ACLs.
"""
import contextlib
import json
import os
import socket
import struct
import subprocess
import threading
from pathlib import Path

import pytest

from cluster import ROOKERY
from mirror_lib import running_site, succeeds
from raw import batch
from sites import Result
from waiting import until

SECRET, POLICY_VIOLATION = "Pl4nted5ecret", 44
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SECURED = ["listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093,SASL_PLAINTEXT://HOST:9094,LOST://HOST:9095",
           "advertised.listeners=PLAINTEXT://HOST:9092,SASL_PLAINTEXT://HOST:9094,LOST://HOST:9099",
           "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,LOST:PLAINTEXT",
           "sasl.enabled.mechanisms=PLAIN", "super.users=User:ANONYMOUS", "rookery.audit=true",
           f'listener.name.sasl_plaintext.plain.sasl.jaas.config={MODULE} user_mirror="{SECRET}" user_ops="{SECRET}";',
           "config.providers=file", "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
           "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]


def login(user, password=SECRET, prefix=""):
    return (f"{prefix}security.protocol=SASL_PLAINTEXT\n{prefix}sasl.mechanism=PLAIN\n"
            f'{prefix}sasl.jaas.config={MODULE} \\\n  username="{user}" password="{password}";\n')


ADDRESS = "bootstrap.servers=127.0.1.1:9094\n"
SOURCE = ADDRESS + login("mirror") + "fetch.wait.max.ms=100\n"
MM2 = f"""clusters = A, B
A.{ADDRESS}B.bootstrap.servers = 127.0.2.1:9094
security.protocol = SSL
{login("mirror", prefix="A.")}{login("ops", prefix="B.")}
A->B.enabled = true
A->B.topics = .*orders, nothing
topics = overridden
B->A.topics = other
groups.blacklist = test-.*
sync.group.offsets.interval.seconds = 7
tasks.max = 4
{SECRET}
"""


def file(content):
    Path("mirror.properties").write_bytes(content if isinstance(content, bytes) else content.encode())
    return "mirror.properties"


def create(west, content, *argv, name="east"):
    return west.mirrors("--create", "--mirror", name, "--mirror-config", file(content), *argv)


def act(west, action, topics, *argv):
    return west.mirrors(action, "--mirror", "east", "--topics", topics, *argv)


def alter(west, *argv):
    return west.mirrors("--alter", "--mirror", "east", *argv)


def allow(site, user, *argv):
    succeeds(site.run("acls", "--add", "--allow-principal", f"User:{user}", *argv))


def produce(site, topic, count):
    with site[1].conn(60) as c:
        c.wait_leader(topic)
        return c.produce(topic, batch([site.name.encode()] * count))[0]


def names(west):
    return [m["name"] for m in json.loads(west.mirrors("--list", "--json").out)["mirrors"]]


def reaches(check, west, topic, **wanted):
    until(lambda: wanted.items() <= west.partitions("east")[topic, 0].items(), 60)
    check.equal(f"{topic}-0 reaches {wanted}", {k: v for k, v in west.partitions("east")[topic, 0].items() if k in wanted}, wanted)


@contextlib.contextmanager
def secured_site(check, folder, name, number):
    with running_site(check, folder, name, number, SECURED) as site:
        yield site
    everything = "".join([got.text for got in Result.all] + [site[1].words(all=True)])
    check.equal("no output or log has the secret", [line for line in everything.splitlines() if SECRET in line], [])


@pytest.fixture
def east(namespace, scratch, check):
    """The source. The user "mirror" may only describe it."""
    with secured_site(check, scratch, "east", 1) as site:
        for name in "orders", "logs", "empty", "taken", "B.orders":
            assert site.create(name, replicas=1) == 0 and produce(site, name, 5) == 0
        succeeds(site.run("configs", "--alter", "--entity-type", "users", "--entity-name", "alice", "--add-config", f"SCRAM-SHA-256=[password={SECRET}]"))
        allow(site, "mirror", "--operation", "Describe", "--topic", "*", "--group", "*", "--cluster")
        yield site


@pytest.fixture
def readable(east):
    """The user "mirror" may also read east's topics."""
    allow(east, "mirror", "--operation", "Read", "--operation", "DescribeConfigs", "--topic", "*")


@pytest.fixture
def west(namespace, scratch, check):
    with secured_site(check, scratch, "west", 2) as site:
        yield site


def test_bad_arguments(west, check):
    for words, text in [
            ("", "exactly one action"), ("--list --describe", "--describe cannot be used with --list"),
            ("--create --mirror m", "requires --mirror-config"), ("--stop --mirror m", "requires --topics"),
            ("--pause --mirror m --topics t --dry-run", "--dry-run cannot be used with --pause"),
            ("--stop --mirror m --topics t --accept-loss", "only with --planned"),
            ("--stop --mirror m --topics t --planned --quiet-period 0", "between 1 and"),
            ("--start --mirror m --topics t --fail-back --undo-stop", "cannot be used with"),
            ("--start --mirror m --topics *", "write .* to match anything"), ("--start --mirror m --topics ,", "at least one pattern"),
            ("--stop --mirror m --topics a b", "Separate patterns with commas"), ("--list --timeout 0", "between 1 and"),
            ("--alter --mirror m", "--add-config"), (f"--alter --mirror m --add-config {SECRET}", "key=value"),
            ("--create --mirror m --mirror-config absent", "absent: No such file"),
            ("--describe --mirror m", "does not exist"), ("--delete --mirror m", "does not exist"),
            *((f"--{verb} --mirror m --topics t", "does not exist") for verb in ("start", "stop", "pause", "resume", "recover"))]:
        check.says(f"refused: {words}", west.mirrors(*words.split()), 1, text)


def test_server_without_mirroring(west, check):
    """A proxy changes the client's software name, so the broker advertises only Kafka's APIs."""
    def serve():
        with listener.accept()[0] as client, west[1].conn() as broker:
            while size := client.recv(4, socket.MSG_WAITALL):
                broker.raw(size + client.recv(struct.unpack(">i", size)[0], socket.MSG_WAITALL).replace(b"rookery", b"another"))
                size = broker.bytes(4)
                client.sendall(size + broker.bytes(struct.unpack(">i", size)[0]))
    with socket.create_server(("127.0.0.1", 9092)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        check.says("a server without mirroring", Result(ROOKERY, "cluster-mirrors", "-b", "127.0.0.1:9092", "--list"), 1,
                   "does not support cluster mirroring")


def test_bad_sources(east, west, check):
    for what, content, *texts in [
            ("an empty file", "# nothing\n", "no keys"), ("no address", "topic.prefix=a.\n", "bootstrap.servers"),
            ("a misspelled key", SOURCE + f"ssl.key.pasword={SECRET}\n", "ssl.key.pasword"),
            ("a broken continuation", ADDRESS + f"ssl.keystore.key=BEGIN\n{SECRET}\n", "line 3", "backslash"),
            ("a bad number", SOURCE + "throttled.rate=fast\n", "throttled.rate"),
            ("a bad unit", SOURCE + "throttled.rate=50Mbit\n", "a size such as 50M"),
            ("a huge value", SOURCE + "topics.include=" + "a" * 40000, "topics.include is longer"),
            ("too many keys", "a.b=c\n" * 1001, "more than 1000 keys"),
            ("a wrong password", ADDRESS + login("mirror", SECRET + "x"), "(authentication)", "--force"),
            ("a closed port", "bootstrap.servers=127.0.1.1:9098", "(unreachable)", "127.0.1.1:9098"),
            ("a wrong advertised address", "bootstrap.servers=127.0.1.1:9095", "(unreachable)", "127.0.1.1:9099"),
            ("the cluster itself", "bootstrap.servers=127.0.2.1:9092", "own ID"),
            ("a missing ACL", SOURCE, "(authorization)", "Read")]:
        check.says(f"--create names {what}", create(west, content), 1, *texts)
    check.says("--create refuses a bad name", create(west, SOURCE, name="a.b"), 1, "name must")
    check.equal("no refusal created a mirror", names(west), [])
    check.says("--force creates it anyway", create(west, "bootstrap.servers=127.0.1.1:9098", "--force"), 0, "(unreachable)", "Created")
    check.says("--start needs the source", act(west, "--start", ".*"), 1, "127.0.1.1:9098", "nothing was changed")
    check.says("--delete", west.mirrors("--delete", "--mirror", "east"), 0, "Deleted")


def configs_of(west, content, *argv):
    succeeds(create(west, content, *argv, name="probe"))
    configs = west.describe("probe")["configs"]
    succeeds(west.mirrors("--delete", "--mirror", "probe"))
    return configs


def test_files(east, west, readable, check):
    for kind, text in ("mirror", SOURCE), ("MirrorMaker 2", MM2):
        plain, windows = configs_of(west, text), text.replace("\n", "\r\n")
        for encoding in "utf-8-sig", "utf-16":
            check.equal(f"a {kind} file in {encoding} with CRLF", configs_of(west, windows.encode(encoding)), plain)
    check.equal("the most specific MirrorMaker 2 keys win", {k: v for k, v in plain.items() if k != "topics.exclude"}, {
        "bootstrap.servers": "127.0.1.1:9094", "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
        "sasl.jaas.config": None, "topics.include": ".*orders, nothing", "groups.exclude": "test-.*", "topic.prefix": "A.",
        "sync.group.offsets.interval.ms": "7000", "source.cluster.id": east.id})
    both, policy = MM2 + "B->A.enabled=true\n", MM2 + "replication.policy."
    check.says("several flows", create(west, both), 1, "'A->B', 'B->A'", "--flow")
    check.says("no flow", create(west, MM2 + "A->B.enabled=false"), 1, "enables no flow")
    check.says("an unquoted flow", create(west, both, "--flow", "A-"), 1, "in quotes")
    check.says("a custom policy", create(west, policy + "class=com.example.Policy"), 1, "cannot be translated")
    check.equal("--flow", configs_of(west, both, "--flow", "A->B"), plain)
    check.equal("a separator", configs_of(west, policy + "separator=_")["topic.prefix"], "A_")
    check.equal("the identity policy",
                configs_of(west, policy + "class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy").get("topic.prefix"), None)
    check.says("used and ignored keys are listed", create(west, MM2), 0, "A->B.topics as topics.include",
               "Ignored keys: B.bootstrap.servers security.protocol", "topics B->A.topics tasks.max (line 21)")
    check.says("the flow's topics get the prefix", act(west, "--start", ".*"), 0, "A.orders orders 1 mirrored", "Mirroring 1 topic.")
    check.equal("--topics also takes source names", list(west.partitions("east", "--topics", "orders")), [("A.orders", 0)])
    succeeds(act(west, "--stop", ".*"))
    succeeds(west.mirrors("--delete", "--mirror", "east"))


def test_refused_with_prefix(east, west, readable, check):
    assert west.create("p.taken", replicas=1) == produce(west, "p.taken", 1) == 0
    succeeds(create(west, SOURCE + "topic.prefix=p.\n"))
    check.says("a prefixed topic with other data", act(west, "--start", "logs,taken"), 1, "p.taken taken 1 refused", "Mirroring 1 topic")
    for name in "taken", "p.taken":
        check.says(f"it blocks a cut-over as {name}", act(west, "--stop", f"logs,{name}", "--planned", "--timeout", 1), 1,
                   "Not caught up: p.taken (lag: unknown): A topic of this name already has records", "nothing was changed")
    check.says("but not that of other topics", act(west, "--stop", "logs", "--planned", "--quiet-period", 1), 0, "1 topic caught up")
    succeeds(west.mirrors("--delete", "--mirror", "east"))


def starting(east, west, check):
    check.says("--create lists missing users", create(west, SOURCE), 0, east.id, "missing in this cluster: alice", "Created")
    check.says("--create twice", create(west, SOURCE), 1, "already exists")
    check.says("--dry-run", act(west, "--start", "orders", "--dry-run"), 0, "orders orders 1 new", "Nothing was changed")
    check.says("a topic with other data", act(west, "--start", "taken"), 1, "taken taken 1 refused", "nothing was changed")
    check.equal("neither started a pattern", west.describe("east")["configs"].get("topics.started"), None)
    deny = ("--deny-principal", "User:mirror", "--operation", "Read", "--topic", "orders", "--force")
    succeeds(east.run("acls", "--add", *deny))
    check.says("--start names a missing ACL", act(west, "--start", "orders"), 1, "(authorization): orders", "lacks rights")
    succeeds(east.run("acls", "--remove", *deny))
    check.says("a pattern for future topics", act(west, "--start", "x{1,2}"), 0, "No topic of the source matches yet")
    check.says("--start copies the topics that it can", act(west, "--start", ".*", "--exclude", r"B\..*"), 1,
               "empty empty 1 mirrored", "Mirroring 3 topics", "1 topic cannot be mirrored")
    reaches(check, west, "orders", state="MIRRORING", high_watermark=5, source_offset=5, lag=0)
    check.equal("a mirror topic refuses records", produce(west, "orders", 1), POLICY_VIOLATION)
    check.says("--describe", act(west, "--describe", "orders"), 0, "orders 0 1 MIRRORING 5 5 0 0.0 -", "sasl.jaas.config=[hidden]",
               "Problem (topic): taken", "alice")
    check.says("--list", west.mirrors("--list"), 0, f"east 3 0 0 {east.id} 127.0.1.1:9094")
    check.says("--delete with running topics", west.mirrors("--delete", "--mirror", "east"), 1, "not stopped")
    for verb in "--stop", "--pause", "--resume", "--recover":
        check.says(f"{verb} without a match", act(west, verb, "typo"), 1, "--describe shows its topics")


def altering(east, west, check):
    succeeds(alter(west, "--add-config", "throttled.rate=50M,groups.exclude=a,b", "--add-config", "groups.include=[billing,c]"))
    configs = west.describe("east")["configs"]
    check.equal("--add-config", [configs[k] for k in ("throttled.rate", "groups.exclude", "groups.include")], ["50000000", "a,b", "billing,c"])
    succeeds(alter(west, "--delete-config", "throttled.rate,groups.exclude"))
    check.equal("--delete-config", configs.keys() - west.describe("east")["configs"].keys(), {"throttled.rate", "groups.exclude"})
    check.says("--alter checks new credentials", alter(west, "--mirror-config", file(login("mirror", SECRET + "x"))), 1, "(authentication)")
    Path("east.secrets").write_text(f'jaas={MODULE} username="mirror" password="{SECRET}";\n')
    placeholder = f"config.providers=file\nsasl.jaas.config=${{file:{os.getcwd()}/east.secrets:jaas}}\n"
    check.says("the brokers resolve a placeholder", alter(west, "--mirror-config", file(placeholder)), 0, east.id, "Ignored keys: config.providers")
    check.says("--alter with a file", alter(west, "--mirror-config", file(login("mirror"))), 0, "Updated 3 configs")


def rights(west, check):
    def as_ops(*argv):
        return Result(ROOKERY, "cluster-mirrors", "-b", "127.0.2.1:9094", "--command-config", "ops.properties", *argv)
    Path("ops.properties").write_text(login("ops"))
    check.says("--list needs Describe", as_ops("--list"), 1, "Describe on the cluster")
    allow(west, "ops", "--cluster", "--operation", "Describe")
    check.says("Describe allows --describe", as_ops("--describe"), 0, "Mirror: east", "Coordinator: broker 1")
    for verb in "--start", "--stop", "--pause":
        check.says(f"{verb} needs Alter", as_ops(verb, "--mirror", "east", "--topics", "logs"), 1, "Alter on the cluster")
    check.says("--create needs Alter", as_ops("--create", "--mirror", "m", "--mirror-config", file(SOURCE)), 1, "Alter on the cluster")
    allow(west, "ops", "--cluster", "--operation", "Alter")
    check.says("Alter allows --pause", as_ops("--pause", "--mirror", "east", "--topics", "logs"), 0, "Paused 1 topic")
    entries = [line for line in west[1].words().splitlines() if "Audit: User:ops" in line and "AlterMirror" in line]
    check.equal("refusals and changes are audited", [line.rsplit(": ", 1)[1] for line in entries],
                ["refused, CLUSTER_AUTHORIZATION_FAILED"] * 3 + ["done"])


def recovering(east, west, check):
    produce(east, "logs", 3), produce(east, "logs", 2)
    check.says("a cut-over times out on lag", act(west, "--stop", "logs,orders", "--planned", "--timeout", 1), 1,
               "Not caught up: logs", "nothing was changed")
    check.equal("and stops no topic", [t["state"] for t in west.describe("east")["topics"]], ["MIRRORING", "PAUSED", "MIRRORING"])
    with east[1].conn(60) as c:
        c.delete_records("logs", {0: 8})
    succeeds(west.mirrors("--alter", "--mirror", "east", "--add-config", "sync.log.start.enabled=false"))
    check.says("--resume", act(west, "--resume", "logs"), 0, "Resumed 1 topic")
    reaches(check, west, "logs", state="FAILED", problem="retention_passed", high_watermark=5)
    check.equal("--failed", list(west.partitions("east", "--failed")), [("logs", 0)])
    check.says("--recover alone skips nothing", act(west, "--recover", "logs"), 1, "logs-0 is FAILED", "--accept-loss")
    check.says("--accept-loss", act(west, "--recover", "logs", "--accept-loss"), 0, "are MIRRORING")
    reaches(check, west, "logs", log_start_offset=8, high_watermark=10)


def cutting_over(east, west, check):
    with subprocess.Popen([ROOKERY, "console-consumer", "-b", east.bootstrap(), "--topic", "orders", "--group", "billing",
                           "--from-beginning", "--command-property", "auto.commit.interval.ms=50"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as consumer:
        until(lambda: east.run("consumer-groups", "--describe", "--group", "billing").has(0, "billing orders 0 5 5"))
        check.says("a cut-over waits for consumers", act(west, "--stop", "orders", "--planned", "--timeout", 1), 1, "(active_at_source): billing")
        consumer.terminate()
    check.says("a cut-over leaves no refused topic behind", act(west, "--stop", "logs,taken", "--planned", "--timeout", 1), 1,
               "(topic): taken", "nothing was changed")
    check.says("--planned", act(west, "--stop", "orders", "--planned", "--quiet-period", 1), 0, "1 topic caught up", "Stopped mirroring 1 topic")
    check.equal("the topic is writable at once", produce(west, "orders", 2), 0)
    check.says("the offsets are there", west.run("consumer-groups", "--describe", "--group", "billing"), 0, "billing orders 0 5 7")
    check.says("--planned can be repeated", act(west, "--stop", "orders", "--planned"), 0, "writable")
    check.says("a stopped topic does not start again", act(west, "--start", "orders"), 1, "orders orders 1 stopped")


def failing_over_and_back(east, west, check):
    produce(east, "orders", 4)
    east[1].kill()
    reaches(check, west, "logs", state="RETRYING", problem="source_unreachable")
    check.says("--describe without the source", act(west, "--describe", "logs"), 0, "source_unreachable", "logs-0: ")
    check.says("--alter without the source", alter(west, "--add-config", "throttled.rate=1M"), 0)
    check.says("--planned without the source", act(west, "--stop", "logs", "--planned", "--timeout", 1), 1, "without --planned")
    check.says("--stop without the source", act(west, "--stop", "logs"), 0, "logs 1 0 ", "writable")
    west[1].kill()
    assert west.start()
    check.says("a new leader does not know the lag", act(west, "--stop", ".*"), 0, "empty 1 unknown", "logs 1 already stopped")
    assert east.start()
    succeeds(east.mirrors("--create", "--mirror", "west", "--mirror-config", file("bootstrap.servers=127.0.2.1:9092")))
    start = ("--start", "--mirror", "west", "--topics", "orders")
    check.says("a fail-back needs confirmation", east.mirrors(*start), 1, "orders drops 4 records", "--fail-back")
    check.equal("and leaves the topic writable", produce(east, "orders", 1), 0)
    check.says("--fail-back", east.mirrors(*start, "--fail-back"), 0, "orders drops 5 records", "Mirroring 1 topic")
    until(lambda: east.partitions("west")["orders", 0]["high_watermark"] == 7, 60)
    with east[1].conn(60) as c:
        check.equal("the former source follows", [value for _, value in c.read_all("orders")], [b"east"] * 5 + [b"west"] * 2)
    succeeds(west.run("configs", "--describe", "--entity-type", "brokers", "--entity-default"))  # searched for the secret below
    succeeds(west.mirrors("--delete", "--mirror", "east"))
    check.equal("--delete keeps the topics", (names(west), produce(west, "logs", 1)), ([], 0))


def dumping(west, check):
    succeeds(Result(ROOKERY, "export-metadata", "-c", west[1].properties, "-o", "exported"))
    stored = [str(path) for path in Path("exported").rglob("*.log") if SECRET.encode() in path.read_bytes()]
    for option, hidden in ("--cluster-metadata-decoder", b'","value":"[hidden]"'), ("--print-data-log", b"\t[hidden]"):
        out = subprocess.check_output([ROOKERY, "dump-log", option, "--files", ",".join(stored)])
        check.equal(f"dump-log {option} hides only the secret",
                    [text in out for text in (SECRET.encode(), b"east.sasl.jaas.config" + hidden, b"127.0.1.1:9094")], [False, True, True])


def test_life_of_a_mirror(east, west, readable, check):
    assert west.create("empty", replicas=1) == west.create("taken", replicas=1) == produce(west, "taken", 1) == 0
    starting(east, west, check)
    altering(east, west, check)
    rights(west, check)
    recovering(east, west, check)
    cutting_over(east, west, check)
    failing_over_and_back(east, west, check)
    west.term()
    dumping(west, check)
