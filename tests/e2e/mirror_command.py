"""mirror_command.py FOLDER: see the script `mirror-command`. Port 9092 is for super users, and 9094 has SASL and ACLs."""
import json
import os
import socket
import struct
import subprocess
import sys
import threading
from pathlib import Path

from cluster import ROOKERY
from node import Report
from raw import batch
from sites import Result, Site
from waiting import until

os.chdir(sys.argv[1])
report = Report("mirror-command")
SECRET, POLICY_VIOLATION = "Pl4nted5ecret", 44
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SECURED = ["listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093,SASL_PLAINTEXT://HOST:9094,LOST://HOST:9095",
           "advertised.listeners=PLAINTEXT://HOST:9092,SASL_PLAINTEXT://HOST:9094,LOST://HOST:9099",
           "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,LOST:PLAINTEXT",
           "sasl.enabled.mechanisms=PLAIN", "super.users=User:ANONYMOUS", "rookery.audit=true",
           f'listener.name.sasl_plaintext.plain.sasl.jaas.config={MODULE} user_mirror="{SECRET}" user_ops="{SECRET}";',
           "config.providers=file", "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
           "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]
east, west = Site(sys.argv[1], "east", 1, 1, SECURED), Site(sys.argv[1], "west", 2, 1, SECURED)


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


def expect(what, got, status, *texts):
    report.check(what, got.has(status, *texts), "" if got.has(status, *texts) else got)


def equal(what, got, wanted):
    report.check(what, got == wanted, "" if got == wanted else f"{got!r}, not {wanted!r}")


def setup(got):
    assert got.status == 0, got


def file(content):
    Path("mirror.properties").write_bytes(content if isinstance(content, bytes) else content.encode())
    return "mirror.properties"


def create(content, *argv, name="east"):
    return west.mirrors("--create", "--mirror", name, "--mirror-config", file(content), *argv)


def act(action, topics, *argv):
    return west.mirrors(action, "--mirror", "east", "--topics", topics, *argv)


def alter(*argv):
    return west.mirrors("--alter", "--mirror", "east", *argv)


def allow(site, user, *argv):
    setup(site.run("acls", "--add", "--allow-principal", f"User:{user}", *argv))


def produce(site, topic, count):
    with site[1].conn(60) as c:
        c.wait_leader(topic)
        return c.produce(topic, batch([site.name.encode()] * count))[0]


def names():
    return [m["name"] for m in json.loads(west.mirrors("--list", "--json").out)["mirrors"]]


def reaches(topic, **wanted):
    until(lambda: wanted.items() <= west.partitions("east")[topic, 0].items(), 60)
    equal(f"{topic}-0 reaches {wanted}", {k: v for k, v in west.partitions("east")[topic, 0].items() if k in wanted}, wanted)


def bad_arguments():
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
        expect(f"refused: {words}", west.mirrors(*words.split()), 1, text)


def server_without_mirroring():
    """A proxy changes the client's software name, so the broker advertises only Kafka's APIs."""
    def serve():
        with listener.accept()[0] as client, west[1].conn() as broker:
            while size := client.recv(4, socket.MSG_WAITALL):
                broker.raw(size + client.recv(struct.unpack(">i", size)[0], socket.MSG_WAITALL).replace(b"rookery", b"another"))
                size = broker.bytes(4)
                client.sendall(size + broker.bytes(struct.unpack(">i", size)[0]))
    with socket.create_server(("127.0.0.1", 9092)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        expect("a server without mirroring", Result(ROOKERY, "cluster-mirrors", "-b", "127.0.0.1:9092", "--list"), 1,
               "does not support cluster mirroring")


def bad_sources():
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
        expect(f"--create names {what}", create(content), 1, *texts)
    expect("--create refuses a bad name", create(SOURCE, name="a.b"), 1, "name must")
    equal("no refusal created a mirror", names(), [])
    expect("--force creates it anyway", create("bootstrap.servers=127.0.1.1:9098", "--force"), 0, "(unreachable)", "Created")
    expect("--start needs the source", act("--start", ".*"), 1, "127.0.1.1:9098", "nothing was changed")
    expect("--delete", west.mirrors("--delete", "--mirror", "east"), 0, "Deleted")


def configs_of(content, *argv):
    setup(create(content, *argv, name="probe"))
    configs = west.describe("probe")["configs"]
    setup(west.mirrors("--delete", "--mirror", "probe"))
    return configs


def files():
    for kind, text in ("mirror", SOURCE), ("MirrorMaker 2", MM2):
        plain, windows = configs_of(text), text.replace("\n", "\r\n")
        for encoding in "utf-8-sig", "utf-16":
            equal(f"a {kind} file in {encoding} with CRLF", configs_of(windows.encode(encoding)), plain)
    equal("the most specific MirrorMaker 2 keys win", {k: v for k, v in plain.items() if k != "topics.exclude"}, {
        "bootstrap.servers": "127.0.1.1:9094", "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
        "sasl.jaas.config": None, "topics.include": ".*orders, nothing", "groups.exclude": "test-.*", "topic.prefix": "A.",
        "sync.group.offsets.interval.ms": "7000", "source.cluster.id": east.id})
    both, policy = MM2 + "B->A.enabled=true\n", MM2 + "replication.policy."
    expect("several flows", create(both), 1, "'A->B', 'B->A'", "--flow")
    expect("no flow", create(MM2 + "A->B.enabled=false"), 1, "enables no flow")
    expect("an unquoted flow", create(both, "--flow", "A-"), 1, "in quotes")
    expect("a custom policy", create(policy + "class=com.example.Policy"), 1, "cannot be translated")
    equal("--flow", configs_of(both, "--flow", "A->B"), plain)
    equal("a separator", configs_of(policy + "separator=_")["topic.prefix"], "A_")
    equal("the identity policy",
          configs_of(policy + "class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy").get("topic.prefix"), None)
    expect("used and ignored keys are listed", create(MM2), 0, "A->B.topics as topics.include",
           "Ignored keys: B.bootstrap.servers security.protocol", "topics B->A.topics tasks.max (line 21)")
    expect("the flow's topics get the prefix", act("--start", ".*"), 0, "A.orders orders 1 mirrored", "Mirroring 1 topic.")
    equal("--topics also takes source names", list(west.partitions("east", "--topics", "orders")), [("A.orders", 0)])
    setup(act("--stop", ".*"))
    setup(west.mirrors("--delete", "--mirror", "east"))


def refused_with_prefix():
    assert west.create("p.taken", replicas=1) == produce(west, "p.taken", 1) == 0
    setup(create(SOURCE + "topic.prefix=p.\n"))
    expect("a prefixed topic with other data", act("--start", "logs,taken"), 1, "p.taken taken 1 refused", "Mirroring 1 topic")
    for name in "taken", "p.taken":
        expect(f"it blocks a cut-over as {name}", act("--stop", f"logs,{name}", "--planned", "--timeout", 1), 1,
               "Not caught up: p.taken (lag: unknown): A topic of this name already has records", "nothing was changed")
    expect("but not that of other topics", act("--stop", "logs", "--planned", "--quiet-period", 1), 0, "1 topic caught up")
    setup(west.mirrors("--delete", "--mirror", "east"))


def starting():
    expect("--create lists missing users", create(SOURCE), 0, east.id, "missing in this cluster: alice", "Created")
    expect("--create twice", create(SOURCE), 1, "already exists")
    expect("--dry-run", act("--start", "orders", "--dry-run"), 0, "orders orders 1 new", "Nothing was changed")
    expect("a topic with other data", act("--start", "taken"), 1, "taken taken 1 refused", "nothing was changed")
    equal("neither started a pattern", west.describe("east")["configs"].get("topics.started"), None)
    deny = ("--deny-principal", "User:mirror", "--operation", "Read", "--topic", "orders", "--force")
    setup(east.run("acls", "--add", *deny))
    expect("--start names a missing ACL", act("--start", "orders"), 1, "(authorization): orders", "lacks rights")
    setup(east.run("acls", "--remove", *deny))
    expect("a pattern for future topics", act("--start", "x{1,2}"), 0, "No topic of the source matches yet")
    expect("--start copies the topics that it can", act("--start", ".*", "--exclude", r"B\..*"), 1,
           "empty empty 1 mirrored", "Mirroring 3 topics", "1 topic cannot be mirrored")
    reaches("orders", state="MIRRORING", high_watermark=5, source_offset=5, lag=0)
    equal("a mirror topic refuses records", produce(west, "orders", 1), POLICY_VIOLATION)
    expect("--describe", act("--describe", "orders"), 0, "orders 0 1 MIRRORING 5 5 0 0.0 -", "sasl.jaas.config=[hidden]",
           "Problem (topic): taken", "alice")
    expect("--list", west.mirrors("--list"), 0, f"east 3 0 0 {east.id} 127.0.1.1:9094")
    expect("--delete with running topics", west.mirrors("--delete", "--mirror", "east"), 1, "not stopped")
    for verb in "--stop", "--pause", "--resume", "--recover":
        expect(f"{verb} without a match", act(verb, "typo"), 1, "--describe shows its topics")


def altering():
    setup(alter("--add-config", "throttled.rate=50M,groups.exclude=a,b", "--add-config", "groups.include=[billing,c]"))
    configs = west.describe("east")["configs"]
    equal("--add-config", [configs[k] for k in ("throttled.rate", "groups.exclude", "groups.include")], ["50000000", "a,b", "billing,c"])
    setup(alter("--delete-config", "throttled.rate,groups.exclude"))
    equal("--delete-config", configs.keys() - west.describe("east")["configs"].keys(), {"throttled.rate", "groups.exclude"})
    expect("--alter checks new credentials", alter("--mirror-config", file(login("mirror", SECRET + "x"))), 1, "(authentication)")
    Path("east.secrets").write_text(f'jaas={MODULE} username="mirror" password="{SECRET}";\n')
    placeholder = f"config.providers=file\nsasl.jaas.config=${{file:{os.getcwd()}/east.secrets:jaas}}\n"
    expect("the brokers resolve a placeholder", alter("--mirror-config", file(placeholder)), 0, east.id, "Ignored keys: config.providers")
    expect("--alter with a file", alter("--mirror-config", file(login("mirror"))), 0, "Updated 3 configs")


def rights():
    def as_ops(*argv):
        return Result(ROOKERY, "cluster-mirrors", "-b", "127.0.2.1:9094", "--command-config", "ops.properties", *argv)
    Path("ops.properties").write_text(login("ops"))
    expect("--list needs Describe", as_ops("--list"), 1, "Describe on the cluster")
    allow(west, "ops", "--cluster", "--operation", "Describe")
    expect("Describe allows --describe", as_ops("--describe"), 0, "Mirror: east", "Coordinator: broker 1")
    for verb in "--start", "--stop", "--pause":
        expect(f"{verb} needs Alter", as_ops(verb, "--mirror", "east", "--topics", "logs"), 1, "Alter on the cluster")
    expect("--create needs Alter", as_ops("--create", "--mirror", "m", "--mirror-config", file(SOURCE)), 1, "Alter on the cluster")
    allow(west, "ops", "--cluster", "--operation", "Alter")
    expect("Alter allows --pause", as_ops("--pause", "--mirror", "east", "--topics", "logs"), 0, "Paused 1 topic")
    entries = [line for line in west[1].words().splitlines() if "Audit: User:ops" in line and "AlterMirror" in line]
    equal("refusals and changes are audited", [line.rsplit(": ", 1)[1] for line in entries],
          ["refused, CLUSTER_AUTHORIZATION_FAILED"] * 3 + ["done"])


def recovering():
    produce(east, "logs", 3), produce(east, "logs", 2)
    expect("a cut-over times out on lag", act("--stop", "logs,orders", "--planned", "--timeout", 1), 1,
           "Not caught up: logs", "nothing was changed")
    equal("and stops no topic", [t["state"] for t in west.describe("east")["topics"]], ["MIRRORING", "PAUSED", "MIRRORING"])
    with east[1].conn(60) as c:
        c.delete_records("logs", {0: 8})
    setup(west.mirrors("--alter", "--mirror", "east", "--add-config", "sync.log.start.enabled=false"))
    expect("--resume", act("--resume", "logs"), 0, "Resumed 1 topic")
    reaches("logs", state="FAILED", problem="retention_passed", high_watermark=5)
    equal("--failed", list(west.partitions("east", "--failed")), [("logs", 0)])
    expect("--recover alone skips nothing", act("--recover", "logs"), 1, "logs-0 is FAILED", "--accept-loss")
    expect("--accept-loss", act("--recover", "logs", "--accept-loss"), 0, "are MIRRORING")
    reaches("logs", log_start_offset=8, high_watermark=10)


def cutting_over():
    with subprocess.Popen([ROOKERY, "console-consumer", "-b", east.bootstrap(), "--topic", "orders", "--group", "billing",
                           "--from-beginning", "--command-property", "auto.commit.interval.ms=50"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as consumer:
        until(lambda: east.run("consumer-groups", "--describe", "--group", "billing").has(0, "billing orders 0 5 5"))
        expect("a cut-over waits for consumers", act("--stop", "orders", "--planned", "--timeout", 1), 1, "(active_at_source): billing")
        consumer.terminate()
    expect("a cut-over leaves no refused topic behind", act("--stop", "logs,taken", "--planned", "--timeout", 1), 1,
           "(topic): taken", "nothing was changed")
    expect("--planned", act("--stop", "orders", "--planned", "--quiet-period", 1), 0, "1 topic caught up", "Stopped mirroring 1 topic")
    equal("the topic is writable at once", produce(west, "orders", 2), 0)
    expect("the offsets are there", west.run("consumer-groups", "--describe", "--group", "billing"), 0, "billing orders 0 5 7")
    expect("--planned can be repeated", act("--stop", "orders", "--planned"), 0, "writable")
    expect("a stopped topic does not start again", act("--start", "orders"), 1, "orders orders 1 stopped")


def failing_over_and_back():
    produce(east, "orders", 4)
    east[1].kill()
    reaches("logs", state="RETRYING", problem="source_unreachable")
    expect("--describe without the source", act("--describe", "logs"), 0, "source_unreachable", "logs-0: ")
    expect("--alter without the source", alter("--add-config", "throttled.rate=1M"), 0)
    expect("--planned without the source", act("--stop", "logs", "--planned", "--timeout", 1), 1, "without --planned")
    expect("--stop without the source", act("--stop", "logs"), 0, "logs 1 0 ", "writable")
    west[1].kill()
    assert west.start()
    expect("a new leader does not know the lag", act("--stop", ".*"), 0, "empty 1 unknown", "logs 1 already stopped")
    assert east.start()
    setup(east.mirrors("--create", "--mirror", "west", "--mirror-config", file("bootstrap.servers=127.0.2.1:9092")))
    start = ("--start", "--mirror", "west", "--topics", "orders")
    expect("a fail-back needs confirmation", east.mirrors(*start), 1, "orders drops 4 records", "--fail-back")
    equal("and leaves the topic writable", produce(east, "orders", 1), 0)
    expect("--fail-back", east.mirrors(*start, "--fail-back"), 0, "orders drops 5 records", "Mirroring 1 topic")
    until(lambda: east.partitions("west")["orders", 0]["high_watermark"] == 7, 60)
    with east[1].conn(60) as c:
        equal("the former source follows", [value for _, value in c.read_all("orders")], [b"east"] * 5 + [b"west"] * 2)
    setup(west.run("configs", "--describe", "--entity-type", "brokers", "--entity-default"))  # searched for the secret below
    setup(west.mirrors("--delete", "--mirror", "east"))
    equal("--delete keeps the topics", (names(), produce(west, "logs", 1)), ([], 0))


def dumping():
    setup(Result(ROOKERY, "export-metadata", "-c", west[1].properties, "-o", "exported"))
    stored = [str(path) for path in Path("exported").rglob("*.log") if SECRET.encode() in path.read_bytes()]
    for option, hidden in ("--cluster-metadata-decoder", b'","value":"[hidden]"'), ("--print-data-log", b"\t[hidden]"):
        out = subprocess.check_output([ROOKERY, "dump-log", option, "--files", ",".join(stored)])
        equal(f"dump-log {option} hides only the secret",
              [text in out for text in (SECRET.encode(), b"east.sasl.jaas.config" + hidden, b"127.0.1.1:9094")], [False, True, True])


for name in "orders", "logs", "empty", "taken", "B.orders":
    assert east.create(name, replicas=1) == 0 and produce(east, name, 5) == 0
assert west.create("empty", replicas=1) == west.create("taken", replicas=1) == produce(west, "taken", 1) == 0
setup(east.run("configs", "--alter", "--entity-type", "users", "--entity-name", "alice", "--add-config", f"SCRAM-SHA-256=[password={SECRET}]"))
allow(east, "mirror", "--operation", "Describe", "--topic", "*", "--group", "*", "--cluster")
bad_arguments()
server_without_mirroring()
bad_sources()
allow(east, "mirror", "--operation", "Read", "--operation", "DescribeConfigs", "--topic", "*")
for step in files, refused_with_prefix, starting, altering, rights, recovering, cutting_over, failing_over_and_back:
    step()
equal("both nodes stop cleanly", east.term() + west.term(), [0, 0])
dumping()
everything = "".join([got.text for got in Result.all] + [site[1].words(all=True) for site in (east, west)])
equal("no output or log has the secret", [line for line in everything.splitlines() if SECRET in line], [])
