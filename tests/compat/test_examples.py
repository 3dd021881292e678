"""Runs the examples of the manual that no other suite runs, and checks that every section with examples has a suite."""
import os
import re
import signal
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

import confluent_kafka
import pytest

from cluster import INTEROP, KAFKA, ROOKERY, ROOT, sh
from examples import Example, sections
from node import Node
from raw import Conn, batch
from system_fixtures import ONE_NODE
from waiting import until

# PAGE, HEADINGS as a regular expression, and the suite that runs their examples.
SUITES = [
    ("apply", "Apply a file|Strimzi manifests", "e2e/test_apply.py"),
    ("apply", "In a container", "interop/containers/test_apply_at_start.py"),
    ("backup|upgrade|recovery", "(?!New addresses).*", "compat/test_manual.py"),
    ("recovery", "New addresses for all controllers", "interop/ops/test_client_health.py"),
    ("cluster", "(Restart|Prepare a new|Add a|Retire|Grow|Convert) .*", "compat/test_manual.py"),
    ("cluster", r"Prepare the machines|\d\. .*", "compat/test_guides.py"),
    ("connect", ".*", "interop/connect/test_manual.py"),
    ("erasure", ".*", "e2e/test_erasure.py"),
    ("install", "Testcontainers", "interop/containers/test_modules.py"),
    ("kubernetes", "Docker Compose", "interop/containers/test_compose.py"),
    ("quickstart", ".*", "compat/test_guides.py"),
    ("troubleshooting", "A client connects and then times out", "compat/test_guides.py"),
    ("troubleshooting", "Clients pause when a broker hangs", "interop/faults/test_failover.py"),
    ("applications", "Use rookery in tests and CI", "interop/dist/test_wheel.py"),
    ("install", "Archive", "interop/dist/test_archive.py"),
    ("kubernetes", "Values|Network policy|External access", "interop/containers/chart_values.py"),
    ("migration", "Replace a node|Return to Kafka", "compat/test_moving.py"),
    ("migration", r"\d\. .*", "interop/mirror/test_migration.py"),
    ("migration", "From Redpanda", "interop/mirror/test_redpanda.py"),
    ("mirroring", ".*", "interop/mirror/test_mirror_failover.py"),
    ("multi-tenancy", "Add a policy", "interop/security/test_policies.py"),
    ("multi-tenancy", "(?!Add a policy).*", "interop/security/tenancy/test_tenants_manual.py"),
    ("security", r"Step \d: .*", "interop/security/test_security3.py"),
    ("security", "Renew the cert.*|Add a name .*|Replace the cert.*|Add or remove a listener", "interop/security/test_renewal.py"),
    ("security", "User groups|Take groups .*|Keep Strimzi's .*", "interop/security/test_user_groups.py"),
    ("stretched-clusters", ".*", "interop/faults/test_racks.py"),
    ("tiered-storage", ".*", "e2e/test_tiering_tools.py"),
]
# These need a container engine, a kubelet, systemd or other hosts. The suite takes the same steps with what stands in for them.
STAND_INS = [
    ("install", "Debian packages|A node with your own configuration|In place of Kafka|Container|From source", "interop/dist/test_debian.py"),
    ("kubernetes", "Install the chart|TLS and authentication|A lost volume", "interop/containers/test_kubernetes.py"),
    ("kubernetes", "Connect a client|Secure an open cluster", "interop/containers/test_chart_security.py"),
    ("kubernetes", "Topics, users and ACLs", "interop/containers/test_chart_apply.py"),
    ("kubernetes", "Scaling", "interop/containers/test_chart_scaling.py"),
    ("security", "Manage nodes and certificates", "interop/security/test_renewal.py"),
]
# These examples are the commands of tests and benchmarks.
TESTS = [("compatibility", "Kafka's own tests", "interop/upstream/test_upstream.py"), ("performance", ".*", "bench/test_bench.py")]


def test_every_section_has_a_suite(check):
    source, rows = Path(__file__).read_text(), SUITES + STAND_INS + TESTS
    found = [(page.stem, heading) for page in sorted(Path(ROOT, "doc").glob("*.md")) for heading in sections(page.stem)]

    def matches(row, page, heading):
        return re.fullmatch(row[0], page) and re.fullmatch(row[1], heading)
    check.equal("every section with examples has a suite", [], [
        (page, heading) for page, heading in found
        if f'take("{page}", "{heading}")' not in source and not any(matches(row, page, heading) for row in rows)])
    check.equal("every row names a section and a suite", [], [
        row for row in rows if not Path(ROOT, "tests", row[2]).exists() or not any(matches(row, *x) for x in found)])


def take(page, heading):
    """The examples of a section. The caller unpacks them, so that an added example fails the test."""
    return sections(page)[heading]


class Reader:
    """A shell in the scratch folder. node1 is 127.0.0.1, node2 is 127.0.0.2, and so on."""

    def __init__(self, check):
        self.check, self.preamble = check, ""
        self.env = {**os.environ, "HOME": os.getcwd(), "PATH": f"{os.path.dirname(ROOKERY)}:{os.environ['PATH']}"}
        for name in "ROOKERY_BOOTSTRAP_SERVER", "ROOKERY_PROFILE", "XDG_CONFIG_HOME":
            self.env.pop(name, None)

    def start(self, script, output=subprocess.PIPE):
        return subprocess.Popen(["bash", "-e", "-o", "pipefail", "-c", self.preamble + script], env=self.env, text=True,
                                stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT, start_new_session=True)

    def shell(self, script):
        process = self.start(script)
        output = process.communicate(timeout=180)[0]
        return process.returncode, output

    def run(self, example, *texts, status=0, as_shown=True):
        """Checks the exit status, the texts, and the output that the page shows. Returns the output."""
        code, output = self.shell(example.text)
        printed = [line.split() for line in output.splitlines()]
        missing = [line for line in example.output.splitlines() if as_shown and line.split() not in printed]
        missing += [text for text in texts if text not in output]
        good = code == status and not missing
        self.check(example.text.splitlines()[0][:90], good, "" if good else f"status {code}, without {missing}: {output[-900:]}")
        return output


@pytest.fixture
def reader(namespace, scratch, check):
    Path("hosts").write_text(f"127.0.0.1 localhost {os.uname().nodename}\n" + "".join(f"127.0.0.{n} node{n}\n" for n in range(1, 5)) + "127.0.9.1 kafka1\n")
    sh("mount", "--bind", "hosts", "/etc/hosts")
    return Reader(check)


@pytest.fixture
def port():
    return 9092


def get(url):
    try:
        return urllib.request.urlopen(url, timeout=60).read().decode()
    except urllib.error.HTTPError as error:
        return error.read().decode()
    except OSError:
        return ""


def fill(node, topic, *values):
    with Conn(node.port) as client:
        assert client.create(topic) == 0 and client.wait_leader(topic)
        assert not values or client.produce(topic, batch(list(values)))[0] == 0


def committed(reader, topic):
    return reader.shell(f"kcat -b node1:9092 -C -e -q -t {topic} -f '%k:%s\\n'")[1]


def test_command_options(reader, start_node):
    fill(start_node(), "orders", b"a", b"b", b"c")
    Path("admin.properties").write_text("bootstrap.servers=node1:9092\n")
    assert reader.shell("rookery consumer-groups --reset-offsets --group billing --topic orders --to-offset 1 --execute")[0] == 0
    (help,), (options,) = take("commands", "Command-line tools"), take("commands", "Options that all commands share")
    (profiles,) = take("commands", "Addresses and profiles")
    reader.run(help, "consumer-groups", "--partitions")
    reader.run(options, "Created topic logs.\n2\n")
    reader.check.equal("both commands use the profile", reader.run(profiles).count("logs\n"), 2)


def with_http(cluster):
    """A loopback listener accepts only the node's own names."""
    for m in cluster.members:
        m.extra = [f"rookery.http.listeners=node{m.id}:9644"]


def test_cluster_commands(reader, start_cluster):
    cluster = start_cluster(["rookery"] * 4, with_http, roles={4: "broker"}, flat=True)
    assert cluster.create("orders", -1, -1, [[1, 2, 3]] * 4, min_insync_replicas=3) == 0 and cluster.in_sync(["orders"])
    assert cluster.create("logs-a", -1, -1, [[1]] * 4, min_insync_replicas=1) == 0 and cluster.in_sync(["logs-a"], 1)

    def replicas(topic):
        return [set(partition[2]) for partition in cluster.state(topic)[topic]]
    (lower,) = take("troubleshooting", "Not enough replicas")
    reader.run(lower, "Completed updating config")
    (balance,) = take("commands", "`rookery cluster balance`")
    reader.run(balance)
    reader.run(Example("rookery cluster balance --topic 'orders,logs-.*' --sample 0\nrookery cluster balance --cancel"))
    reader.check("broker 4 has replicas, and logs-a has three of each partition",
                 until(lambda: any(4 in x for x in replicas("orders")) and {len(x) for x in replicas("logs-a")} == {3}))
    assert cluster.in_sync(["orders", "logs-a"]) and until(lambda: reader.shell("rookery cluster can-stop 3")[0] == 0)
    before, (drain,) = replicas("orders"), take("commands", "`rookery cluster can-stop` and `drain`")
    reader.run(drain)
    reader.check("the replicas are back", until(lambda: replicas("orders") == before))

    assert reader.shell("rookery cluster drain 2 --wait")[0] == 0
    (uncordon,) = take("troubleshooting", "A broker is cordoned")
    reader.run(uncordon)
    reader.check("broker 2 takes replicas again", cluster.create("wide", 1, 4) == 0)

    (top,) = take("commands", "`rookery top`")
    reader.run(Example(top.text.splitlines()[1]))
    reader.run(Example("(until grep -qs orders screen; do sleep 0.1; done; printf q) | "
                       f"script -qfec 'stty rows 40 cols 120; {top.text.split('#')[0]}' screen"))

    cluster[4].term()
    (doctor,), (outage,) = take("commands", "`rookery cluster doctor`"), take("troubleshooting", "Find the root cause of an outage")
    reader.run(Example(doctor.text.rstrip() + " --sample 0"), "brokers: broker 4 is down", "rookery cluster drain 4 --wait", status=1)
    cluster[1].kill(), cluster[3].kill()
    assert until(lambda: "no leader of the metadata quorum" in get("http://node2:9644/health/ready"))
    reader.run(outage, outage.output.splitlines()[0], "systemctl restart rookery", status=1, as_shown=False)
    (ready,) = take("monitoring", "Readiness")
    command, shown = ready.text.splitlines()
    reader.run(Example(command[2:].replace("10.0.0.11", "--noproxy '*' node2")), shown.partition(": 1 of 3")[0])


def test_repair(reader, start_cluster):
    start_cluster(["rookery"] * 3, flat=True)
    (enable,), (moves,) = take("repair", "Repair and balancing"), take("repair", "See what moves")
    command, first_line = moves.text.splitlines()[:2]
    reader.run(enable, "Completed updating")
    reader.check("the command shows the configs", until(lambda: first_line in reader.shell(command[2:])[1]))
    (maintenance,) = take("repair", "Pause for maintenance")
    for line, paused in zip(maintenance.text.splitlines(), (True, False), strict=True):
        reader.run(Example(line))
        reader.check(f"paused: {paused}", until(lambda: ("paused" in reader.shell(command[2:])[1].lower()) == paused))


def test_usage(reader, start_cluster):
    cluster = start_cluster(prepare=with_http, flat=True)
    assert cluster.create("orders", -1, -1, [[1, 2, 3]]) == 0 and cluster.in_sync(["orders"])
    assert cluster[1].conn().produce("orders", batch([b"one"]))[0] == 0
    (usage,) = take("commands", "`rookery quotas`")
    top, *bills = re.sub(r"\d{4}-\d\d", time.strftime("%Y-%m", time.gmtime()), usage.text).splitlines()
    reader.run(Example(top.replace(" top ", " top --once ")), "PRINCIPAL", "CLIENT ID", "TOPIC")
    cluster.term()
    os.symlink(cluster[1].properties, "server.properties")
    for member in cluster.members:
        os.symlink(member.data, f"node{member.id}")
    for bill in bills:
        reader.run(Example(bill), "ANONYMOUS")


def test_quotas(reader, start_node):
    fill(start_node(), "orders")
    (user,), (topic,) = take("quotas", "Set a quota"), take("quotas", "Topic quotas")
    reader.run(user), reader.run(topic)


def test_large_messages(reader, start_node):
    node, (limit,) = start_node(), take("applications", "Large messages")
    fill(node, "orders")
    Path("large").write_text("x" * 10_000_000 + "\n")
    send, option = "rookery console-producer -b node1:9092 --topic orders <large", " --command-property max.request.size=10485760"
    reader.check("the producer's limit", "Message size too large" in reader.shell(send)[1])
    reader.check("the topic's limit", "was not delivered" in reader.shell(send + option)[1])
    reader.run(limit)
    reader.run(Example(send + option))
    reader.run(Example("rookery console-consumer --topic orders --from-beginning --max-messages 1 --timeout-ms 60000 | cmp - large"))


def test_share_groups(reader, start_node):
    node = start_node("share.coordinator.state.topic.num.partitions=1", "offsets.topic.num.partitions=1")
    fill(node, "jobs", b"first")
    consume, describe = take("share-groups", "Consume with a share group")
    (letters,), (records,) = take("share-groups", "Dead-letter queue (DLQ)"), take("share-groups", "Monitor share groups")
    reader.run(letters)
    with open("consumed", "w") as output:
        consumer = reader.start(consume.text.rstrip() + " --reject", output)
    reader.check("the member gets the oldest record", until(lambda: "first" in Path("consumed").read_text()))
    reader.check("the rejected record is a dead letter", until(lambda: committed(reader, "dlq.jobs") == ":first\n"))
    reader.run(describe, "START-OFFSET", "jobs", as_shown=False)
    reader.run(records)
    os.killpg(consumer.pid, signal.SIGTERM)


def test_hardware(reader, start_node):
    start_node()
    (load,) = take("sizing", "Test your hardware")
    reader.run(Example(load.text.replace("1000000", "20000")), "20000 records sent", "99th")


def test_monitoring(reader, start_node):
    listener, prometheus = take("monitoring", "Set up monitoring")
    (subscribe,), (level, levels) = take("monitoring", "Client telemetry"), take("monitoring", "Change a log level")
    node = start_node(listener.text.replace("10.0.0.11", "127.0.0.1"), levels.text)
    reader.run(Example("rookery configs --broker-logger 1 --describe"), "root=WARN", "slow.request=INFO")
    reader.run(level, "Completed updating config")
    Path("prometheus.yml").write_text(prometheus.text)
    reader.run(Example(f"cp {ROOT}/doc/watch/alerts.yml . && promtool check config prometheus.yml"), "rules found")
    fill(node, "orders")
    reader.run(Example(subscribe.text.replace("30000", "100")))
    producer = confluent_kafka.Producer({"bootstrap.servers": "127.0.0.1:9092", "client.id": "orders-1"})

    def pushed():
        producer.produce("orders", b"x"), producer.flush()
        return re.search(r'^kafka_client_producer_\w+\{client_id="orders-1"', get("http://127.0.0.1:9644/metrics"), re.M)
    reader.check("the producer's metrics are published", until(pushed))


def test_console(reader, start_node):
    (plain, _), (actions,) = take("web-console", "Enable the console"), take("web-console", "Actions")
    start_node(plain.text, actions.text)
    reader.check("the console is served", until(lambda: "<html" in get("http://127.0.0.1:9644/")))


def start_in(reader, folder, command):
    with open(f"{folder}/log", "w") as log:
        reader.start(f"cd {folder}\n{command}", log)


def test_generated_security(reader):
    add_user, use = take("cluster", "4. Add a user and connect")
    (secret, tokens, job), (_, https) = take("security", "Delegation tokens"), take("web-console", "Enable the console")
    reader.run(Example("rookery security init secure --hosts node1:9092,node2:9192,node3:9292"))
    for folder in sorted(Path("secure").glob("node*")):
        with open(folder / "server.properties", "a") as file:
            file.write(secret.text + (https.text if folder.name == "node1" else ""))
        start_in(reader, folder, "sh format.sh\nrookery server -t server.properties\nrookery server server.properties")
    (admin,) = take("security", "Manage users and ACLs")
    reader.preamble = admin.text
    assert until(lambda: reader.shell("rookery cluster list-endpoints $admin")[1].count("unfenced") == 3)
    reader.run(add_user)
    reader.run(use)
    reader.run(Example("rookery console-consumer --command-config alice/client.properties --topic orders --from-beginning --max-messages 1"), "hello")

    (connect,) = take("security", "Diagnose authentication and authorization failures")
    reader.run(connect, "can connect with alice/client.properties", "SCRAM-SHA-512", as_shown=False)
    reader.run(Example("rookery acls $admin --explain --principal User:alice --operation Write --topic orders"), "This ACL allows it")
    (denied,) = take("troubleshooting", "Authorization fails")
    reader.run(Example(denied.text.rstrip() + " --command-config secure/admin/client.properties"), denied.output.splitlines()[0], status=1)
    reader.run(Example("curl -sS --noproxy '*' --cacert secure/ca.pem https://node1:9645/"), "<html")

    alice, create, *changes = tokens.text.splitlines()
    reader.preamble = alice + "\n"
    token_id, hmac = reader.run(Example(create)).splitlines()[-1].split()[:2]
    Path("job.properties").write_text(Path("alice/client.properties").read_text()
                                      + job.text.replace('"ID"', f'"{token_id}"').replace("HMAC", hmac))
    reader.check("the job has alice's rights", until(lambda: reader.shell("rookery topics --list --command-config job.properties")
                                                     == (0, "orders\n")))
    reader.run(Example("\n".join(changes).replace("HMAC", hmac)), "expire")


def test_manual_security(reader, scratch):
    certificates, settings, format = take("security", "Configure security manually")
    java, librdkafka = take("security", "Client settings")
    reader.run(certificates)
    node = Node(ROOKERY, scratch, 9092, "\n".join([*ONE_NODE, "controller.quorum.bootstrap.servers=node1:9093", settings.text]))
    reader.run(format, "a node would start")
    (test,) = take("troubleshooting", "A node does not start")
    reader.run(Example(test.text.replace("runuser -u rookery -- ", "").replace("/etc/rookery/", "")), "a node would start")
    start_in(reader, scratch, f"rookery server {node.properties}")
    Path("admin.properties").write_text(java.text.replace("alice-secret", "change-me").replace("alice", "admin"))
    Path("alice.properties").write_text(java.text), Path("alice.conf").write_text(librdkafka.text)
    Path("password").write_text("alice-secret\n")
    admin = "--bootstrap-server node1:9092 --command-config admin.properties"
    assert until(lambda: reader.shell(f"rookery topics {admin} --create --if-not-exists --topic orders")[0] == 0)
    reader.run(Example(f"rookery security add-user alice {admin} --password-file password --produce orders --consume orders"))
    reader.run(Example("echo hello | rookery console-producer -b node1:9092 --command-config alice.properties --topic orders\n"
                       "kcat -F alice.conf -b node1:9092 -C -t orders -e"), "hello")


def test_jaas(reader, start_node):
    inline, file = take("security", "JAAS configuration")
    listeners = ["listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093,CLIENTS://127.0.0.1:9094",
                 "advertised.listeners=PLAINTEXT://127.0.0.1:9092,CLIENTS://127.0.0.1:9094", "sasl.enabled.mechanisms=PLAIN",
                 "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT"]

    def logins(what):
        for user, password in ("alice", "alice-secret"), ("bob@example.com", "bob-secret"):
            script = ("kcat -L -b 127.0.0.1:9094 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN "
                      f"-X sasl.username={user} -X sasl.password={password}")
            reader.check(f"{what}: {user} logs in", until(lambda: reader.shell(script)[0] == 0))
    node = start_node(*listeners, inline.text)
    logins("in server.properties")
    node.stop()
    node.configure("\n".join(listeners))
    Path("jaas.conf").write_text(inline.output)
    script = file.text.replace("/etc/rookery/", "")
    reader.run(Example(script), "a node would start")
    start_in(reader, ".", script.replace(" -t", ""))
    logins("in a JAAS file")


def test_external_logins(reader, start_node):
    """The suites oauth and kerberos log in with an issuer and a KDC. Here the node must know every key of the examples."""
    server, client, java = take("security", "OAuth (OAUTHBEARER)")
    (kerberos,) = take("security", "Kerberos (GSSAPI)")
    reference = Path(ROOT, "doc/reference/configuration.md").read_text()
    keys = re.findall(r"^([\w.]+)=", server.text + client.text + java.text + kerberos.text, re.M)
    reader.check.equal("the reference has every key", [key for key in keys if f"`{key}`" not in reference], [])


def test_new_address(reader, start_cluster):
    """The steps of "Change a broker's address", for a broker that is also a voter."""
    cluster = start_cluster(dynamic=True, flat=True)
    assert cluster.create("orders", -1, -1, [[3, 1, 2]]) == 0 and cluster.in_sync(["orders"])
    assert cluster[3].conn().produce("orders", batch([b"kept"]))[0] == 0
    assert until(lambda: reader.shell("rookery cluster can-stop 3")[0] == 0)
    cluster[3].term()
    cluster[3].addr = "127.0.0.33"
    cluster[3].configure()
    cluster[3].start()
    reader.check("the new address is listed", until(lambda: re.search(r"127.0.0.33 .*unfenced", reader.shell("rookery cluster list-endpoints")[1])))
    reader.check("the quorum has it", until(lambda: "127.0.0.33:9093" in reader.shell("rookery metadata-quorum describe --status")[1]))
    reader.check("the broker is in sync", cluster.in_sync(["orders"]))
    reader.run(Example("rookery console-consumer -b 127.0.0.33:9092 --topic orders --from-beginning --max-messages 1"), "kept")


@pytest.mark.parametrize("host, reached", [("", ["127.0.0.1", "::1"]), ("0.0.0.0", ["127.0.0.1"]), ("[::1]", ["::1"])],
                         ids=["empty", "ipv4", "ipv6"])
def test_ipv6(reader, ipv6, scratch, host, reached):
    node = Node(ROOKERY, scratch, 9092, "\n".join([*ONE_NODE, f"listeners=PLAINTEXT://{host}:9092,CONTROLLER://127.0.0.1:9093"]))
    assert node.format()[0] == 0
    start_in(reader, scratch, f"rookery server {node.properties}")
    assert until(lambda: "ready in" in Path("log").read_text())
    answered = [address for address, written in (("127.0.0.1", "127.0.0.1"), ("::1", "[::1]"))
                if reader.shell(f"rookery cluster cluster-id --bootstrap-server {written}:9092")[0] == 0]
    reader.check.equal(f"the addresses of a listener on '{host}'", answered, reached)


@pytest.fixture(scope="session")
def java_applications():
    sh(f"{INTEROP}/kafka/fetch", "apps")


def start_java(reader, tool, settings):
    Path(f"{tool}.properties").write_text(settings)
    start_in(reader, ".", f"KAFKA_SET=apps HOME={Path.home()} {KAFKA} {tool} {tool}.properties")


@pytest.mark.long
def test_java_connect(java_applications, reader, start_cluster):
    start_cluster(flat=True)
    (worker,) = take("applications", "Kafka Connect")
    start_java(reader, "connect-distributed", worker.text)
    reader.check("the worker is healthy", until(lambda: '"healthy"' in get("http://127.0.0.1:8083/health"), 300))


@pytest.mark.long
def test_streams(java_applications, reader, start_cluster):
    cluster, (settings,) = start_cluster(flat=True), take("applications", "Kafka Streams")
    assert cluster.create("streams-plaintext-input") == cluster.create("streams-wordcount-output") == 0
    assert reader.shell("echo invoice | kcat -b node1:9092 -P -t streams-plaintext-input")[0] == 0
    start_java(reader, "org.apache.kafka.streams.examples.wordcount.WordCountDemo", settings.text + f"state.dir={os.getcwd()}/state\n")
    reader.check("the application counts", until(lambda: "invoice:" in committed(reader, "streams-wordcount-output"), 300))
    reader.run(Example("rookery streams-groups --list"), "billing")


@pytest.mark.long
def test_mirror_maker(java_applications, reader, start_cluster, start_kafka):
    old, (settings,) = start_kafka(), take("applications", "MirrorMaker 2")
    start_cluster(flat=True)
    assert old.cluster.create("orders", 1, 1) == 0 and reader.shell("echo one | kcat -b kafka1:9092 -P -t orders")[0] == 0
    single = "".join(f"{key}.replication.factor=1\n" for key in (
        "heartbeats.topic", "offset-syncs.topic", "config.storage", "offset.storage", "status.storage"))
    start_java(reader, "connect-mirror-maker", settings.text + single)
    reader.check("the record arrives", until(lambda: ":one" in committed(reader, "old.orders"), 400))
