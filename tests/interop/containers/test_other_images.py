"""The image under the engine, with the variables, volumes and commands of bitnami/kafka and confluentinc/cp-kafka."""
import itertools
import os
import re
from pathlib import Path

import pytest

from cluster import sh
from command import Result, rookery
from waiting import until

DATA, LOCAL = "/var/lib/kafka/data", "--bootstrap-server localhost:9092"
CREATE, LIST = f"rookery topics {LOCAL} --create --topic t", f"rookery topics {LOCAL} --list"
CONFIG = "rookery-server --env --print-config"
BITNAMI = {
    "KAFKA_CFG_NODE_ID": "0",
    "KAFKA_CFG_PROCESS_ROLES": "controller,broker",
    "KAFKA_CFG_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
    "KAFKA_CFG_ADVERTISED_LISTENERS": "PLAINTEXT://kafka0:9092",
    "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "0@kafka0:9093",
    "KAFKA_KRAFT_CLUSTER_ID": "abcdefghijklmnopqrstuv",
    "KAFKA_ENABLE_KRAFT": "yes",
}


class Service:
    def __init__(self, name):
        self.name = name

    def state(self, field):
        return sh("podman", "inspect", "-f", "{{.State.%s}}" % field, self.name).strip()

    def output(self):
        return Result("podman", "logs", self.name).text

    def settled(self):
        assert until(lambda: "ready for clients" in self.output() or self.state("Running") == "false", 120, pause=0.3), self.output()
        return self.state("Running") == "true"

    def ready(self):
        assert self.settled(), self.output()
        return self

    def refused(self, text):
        return not self.settled() and self.state("ExitCode") == "1" and text in self.output()

    def run(self, *command):
        got = Result("podman", "exec", self.name, *command)
        return got.status, got.text

    def shell(self, command):
        return Result("podman", "exec", self.name, "/bin/sh", "-ec", command).require().text

    def stop(self, seconds):
        sh("podman", "stop", "-t", seconds, self.name)
        return int(self.state("ExitCode"))


@pytest.fixture
def start(engine, scratch):
    """start(variables, {path: folder}, number of the host). Unless the options are replaced, the root is read-only."""
    numbers = itertools.count()
    sh("podman", "network", "create", "net")

    def start(variables, volumes={}, host=0, user=1000, command=None, options=("--read-only", "--read-only-tmpfs=false")):
        for folder in volumes.values():
            if not os.path.exists(folder):
                sh("install", "-d", "-o", user, folder)
        service = Service(f"container{next(numbers)}")
        sh("podman", "run", "-d", "--name", service.name, "--network=net", f"--network-alias=kafka{host}", f"--user={user}", "--cap-drop=all",
           *(f"--env={name}={value}" for name, value in variables.items()), *(f"--volume={scratch}/{v}:{path}" for path, v in volumes.items()),
           *options, "rookery", *(["sh", "-ec", command] if command else []))
        return service
    return start


def files(folder):
    return {path: path.stat().st_mtime_ns for path in Path(folder).rglob("*")}


def test_three_bitnami_nodes(start, check):
    nodes = [start({**BITNAMI, "KAFKA_CFG_NODE_ID": i, "KAFKA_CFG_ADVERTISED_LISTENERS": f"PLAINTEXT://kafka{i}:9092",
                    "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "0@kafka0:9093,1@kafka1:9093,2@kafka2:9093"}, {path: f"v{i}"}, i)
             for i, path in enumerate(["/bitnami", "/bitnami/kafka", "/bitnami/kafka/data"])]
    node = nodes[0].ready()
    node.shell(f"cub kafka-ready -b kafka1:9092 3 100; echo > /dev/tcp/kafka2/9092; {CREATE} --replication-factor 3")
    check.equal("cub counts the brokers", node.run("cub", "kafka-ready", "-b", "kafka0:9092", "4", "1")[0], 1)
    for folder in "v0/kafka/data", "v1/data", "v2":
        check(f"{folder} has the cluster ID", "abcdefghijklmnopqrstuv" in Path(folder, "meta.properties").read_text())
    for name in "kafka-topics", "kafka-topics.sh", "/bin/kafka-topics", "/opt/bitnami/kafka/bin/kafka-topics.sh":
        check(name, until(lambda: node.shell(f"{name} {LOCAL} --list") == "t\n"))
    check.equal("both kinds of echo work", node.shell(r"echo 'a\nb'; echo -e 'c\nd'"), "a\nb\nc\nd\n")
    check.equal("braces stay", node.shell(r'echo {\"a\":1,\"b\":2}'), '{"a":1,"b":2}\n')
    check.equal("no variable causes a message", [line for line in node.output().splitlines() if "KAFKA_" in line], [])


def test_volume_of_another_user(start, check):
    variables = {name: value for name, value in BITNAMI.items() if "VOTERS" not in name}
    node = start(variables, {"/bitnami": "v"}, user=1001).ready()
    node.shell(CREATE)
    node.stop(60)
    before = files("v")
    check("the refusal names the fix", start(variables, {"/bitnami": "v"}).refused('user: "1001"'))
    check.equal("it changes no file", files("v"), before)
    node = start({**variables, "KAFKA_KRAFT_CLUSTER_ID": "other"}, {"/bitnami": "v"}, user=1001).ready()
    check.equal("the owner gets the data", node.shell(LIST), "t\n")
    check("the other cluster ID is named", "KAFKA_KRAFT_CLUSTER_ID is ignored" in node.output())
    node.stop(60)
    os.remove("v/kafka/data/meta.properties")
    check("a damaged volume is not formatted", start(variables, {"/bitnami": "v"}, user=1001).refused("/bitnami/kafka/data"))


def test_volume_of_root(start, check):
    os.mkdir("v")
    for variables, path in ({}, DATA), (BITNAMI, "/bitnami/kafka"), ({"KAFKA_LOG_DIRS": "/kafka/logs"}, "/kafka"):
        node = start(variables, {path: "v"})
        check(f"the owner of {path} and both cures are named", node.refused("belongs to root") and node.refused("chown -R 1000 ") and node.refused('user: "0"'))
    for path in "/kafka", "/bitnami":
        node = start({}, {path: "v"}).ready()
        check(f"an unused volume on {path} is named", f"the volume on {path} gets no data" in node.output() and node.stop(60) == 0)
    check.equal("nothing is written", files("v"), {})
    check("root can use the volume", "gets no data" not in start({"KAFKA_LOG_DIRS": "/kafka/logs"}, {"/kafka": "v"}, user=0).ready().output())


@pytest.mark.parametrize("path", [DATA, "/tmp/kafka-logs"])
def test_existing_data_stays_in_place(start, check, path):
    node = start({"KAFKA_CFG_NUM_PARTITIONS": 2}, {path: "v"}).ready()
    node.shell(CREATE)
    node.stop(60)
    node = start({"KAFKA_CFG_NODE_ID": 0, "KAFKA_CFG_LOG_RETENTION_HOURS": 1}, {path: "v", "/bitnami": "unused"}).ready()
    check.equal("the node keeps its directory and its ID", (node.shell(LIST), files("unused")), ("t\n", {}))
    check("and its retention", "\nlog.retention.hours=168\n" in node.shell(CONFIG))


def bitnami_files(log_dirs):
    """Writes a configuration with SASL and an init script. Returns the volumes."""
    sh("install", "-d", "-o", 1000, "bitnami", "bitnami/config", "init")
    Path("bitnami/config/server.properties").write_text("\n".join([
        "node.id=1", "process.roles=broker,controller", "controller.listener.names=C", "controller.quorum.voters=1@kafka0:9093",
        "listeners=PLAINTEXT://kafka0:9091,S://:9092,C://:9093", "sasl.enabled.mechanisms=PLAIN", "log.retention.hours=5",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SASL_PLAINTEXT,C:PLAINTEXT", f"log.dirs={log_dirs}"]))
    Path("bitnami/config/kafka_jaas.conf").write_text(
        'KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="a"; };')
    Path("init/a.sh").write_text("echo the script ran")
    return {DATA: "v", "/bitnami/kafka": "bitnami", "/docker-entrypoint-initdb.d": "init"}


@pytest.mark.parametrize("log_dirs", [DATA, DATA + "/kraft"])
def test_secured_file_for_another_directory(start, log_dirs):
    assert start({}, bitnami_files(log_dirs)).refused("mount it on /mnt/shared/config")
    assert files("v") == {}


def test_roles_do_not_switch_security_off(start, check):
    volumes = bitnami_files("/bitnami/kafka/data")
    roles = {name.replace("_CFG", ""): value for name, value in BITNAMI.items() if "_CFG" in name}
    roles |= {"KAFKA_NODE_ID": 1, "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka0:9093"}
    assert start(roles, volumes).refused("would be ignored")
    start({}, volumes).ready().stop(60)
    check("a node that has used the file is refused too", start(roles, volumes).refused("would be ignored"))


def test_bitnami_file_replaces_variables(start, check):
    volumes = bitnami_files("/bitnami/kafka/data")
    leftovers = {**BITNAMI, "KAFKA_LOG_RETENTION_HOURS": 1, "KAFKA_CLIENT_PASSWORDS": "b"}
    for i, variables in enumerate([{}, {}, leftovers]):
        node = start(variables, volumes).ready()
        config = node.shell(f"KAFKA_OPTS=-Djava.security.auth.login.config=/bitnami/kafka/config/kafka_jaas.conf {CONFIG}")
        check(f"start {i} uses the file", "\nlog.retention.hours=5\n" in config and "S://:9092" in config)
        check(f"start {i} adds no login", "s.plain.sasl.jaas.config" not in config)
        check.equal(f"start {i} runs the script only if it is the first", "the script ran" in node.output(), i == 0)
        node.stop(60)
    check("a leftover is named", "KAFKA_CLIENT_PASSWORDS is ignored" in node.output())
    check("a variable does not switch the file off", start({"KAFKA_LOG_DIRS": "/bitnami/kafka/data"}, volumes).refused("would be ignored"))


@pytest.mark.parametrize("log_dirs", [DATA, "/bitnami/kafka/data"])
def test_existing_node_refuses_bitnami_file(start, check, log_dirs):
    node = start({}, {DATA: "v"}).ready()
    node.shell(CREATE)
    node.stop(60)
    before, volumes = files("v"), bitnami_files(log_dirs)
    node = start({}, volumes)
    check("the file is named", node.refused("server.properties would be ignored"))
    check("no script runs, and no file changes", "the script ran" not in node.output() and files("v") == before)
    Path("bitnami/config/server.properties").write_text("log.retention.hours=-1")
    check("a file without security settings is not ignored either", start({}, volumes).refused("would be ignored"))
    os.remove("bitnami/config/server.properties")
    check.equal("without the file, the node has its data", start({}, volumes).ready().shell(LIST), "t\n")


def test_bitnami_users_and_certificates(start, check):
    os.makedirs("config/certs")
    sh("sh", "-ec", """cd config/certs; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=kafka0 \
        -addext subjectAltName=DNS:kafka0 -keyout kafka.keystore.key -out kafka.keystore.pem
        cp kafka.keystore.pem kafka.truststore.pem; cat kafka.keystore.* > both.pem; chmod 644 *""")
    config = "/opt/bitnami/kafka/config"
    variables = {
        **BITNAMI, "KAFKA_CFG_LISTENERS": "SASL_SSL://:9092,CONTROLLER://:9093,SSL://:9094",
        "KAFKA_CFG_ADVERTISED_LISTENERS": "SASL_SSL://kafka0:9092,SSL://kafka0:9094",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL",
        "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "SASL_SSL", "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "SCRAM-SHA-256",
        "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL": "PLAIN", "KAFKA_CONTROLLER_PASSWORD": "c", "KAFKA_TLS_TYPE": "PEM",
        "KAFKA_INTER_BROKER_PASSWORD": "i", "KAFKA_CLIENT_USERS": "ann,bob", "KAFKA_CLIENT_PASSWORDS": "a,b"}
    for name, value in ("KAFKA_CLIENT_PASSWORDS", "a"), ("KAFKA_CONTROLLER_PASSWORD", ""), ("KAFKA_TLS_TYPE", "DER"):
        check(f"a bad {name} is named", start({**variables, name: value}, {config: "config"}).refused(name))
    node = start(variables, {config: "config"}).ready()

    def connects(port, *lines):
        Path("config/client").write_text("\n".join(
            ["ssl.truststore.type=PEM", f"ssl.truststore.location={config}/certs/kafka.truststore.pem", *lines]))
        return node.run("kafka-topics", "-b", f"kafka0:{port}", "--command-config", f"{config}/client", "--list")[0] == 0
    for mechanism, module in ("PLAIN", "plain.Plain"), ("SCRAM-SHA-512", "scram.Scram"):
        for user, password, accepted in ("bob", "b", True), ("bob", "a", False), ("user", "bitnami", False):
            check.equal(f"{mechanism} as {user} with {password}", connects(
                9092, "security.protocol=SASL_SSL", f"sasl.mechanism={mechanism}", "sasl.jaas.config=org.apache.kafka.common."
                f'security.{module}LoginModule required username="{user}" password="{password}";'), accepted)
    check("a client certificate is required", not connects(9094, "security.protocol=SSL"))
    check("and accepted", connects(9094, "security.protocol=SSL", "ssl.keystore.type=PEM", f"ssl.keystore.location={config}/certs/both.pem"))


def test_ignored_quorum_variable(start, check):
    variables = {name: value for name, value in BITNAMI.items() if "VOTERS" not in name}
    name = "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND"
    nodes = [start({**variables, "KAFKA_CFG_NODE_ID": i, name: "echo kafka0:9093,kafka1:9093,kafka2:9093"}, {"/bitnami": f"v{i}"}, i)
             for i in range(3)]
    check("no node becomes a cluster of one", all(node.refused(f"{name} is not supported") for node in nodes))
    check.equal("nothing is formatted", [path for i in range(3) for path in files(f"v{i}")], [])


@pytest.mark.parametrize("target", [9092, 19092])
def test_published_port(start, check, target):
    start({"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:19092"}, options=["-p", f"19092:{target}"]).ready()
    rookery("console-producer -b localhost:19092 --topic t", input="hello\n").require()
    check.equal("the record arrives", rookery("console-consumer -b localhost:19092 --topic t --from-beginning --max-messages 1").out, "hello\n")


CONFLUENT = {name.replace("CFG_", ""): value for name, value in BITNAMI.items() if "CFG_" in name}
FORMAT = 'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties'


def test_confluent_steps(start, check):
    node = start({**CONFLUENT, "KAFKA_NUM_PARTITIONS": 2}, {"/etc/kafka": "etc"}, command=f"""
        . /etc/confluent/docker/bash-config; /etc/confluent/docker/configure; /etc/confluent/docker/ensure
        {FORMAT}; exec kafka-server-start /etc/kafka/kafka.properties""").ready()
    node.shell(CREATE)
    check("the variables apply", until(lambda: node.run("kafka-get-offsets", *LOCAL.split())[1] == "t:0:0\nt:1:0\n"))


def test_edited_confluent_steps(start, check):
    def edited(**variables):
        return start(CONFLUENT | variables, {DATA: "v"}, options=[], command=f"""
            echo 'export KAFKA_NUM_PARTITIONS=2' >> /etc/confluent/docker/bash-config
            echo '{FORMAT} --add-scram "SCRAM-SHA-256=[name=ann,password=a]"' >> /etc/confluent/docker/ensure
            exec /etc/confluent/docker/run""")
    node = edited(CLUSTER_ID="first").ready()
    node.shell(CREATE)
    check.matches("CLUSTER_ID replaces the edit's ID", node.shell(f"kafka-cluster cluster-id {LOCAL}"), "first$")
    check.matches("the edit adds its user", node.shell(f"kafka-configs {LOCAL} --describe --entity-type users"), "'ann'")
    check("and its variable", until(lambda: node.run("kafka-get-offsets", *LOCAL.split())[1] == "t:0:0\nt:1:0\n"))
    node.stop(60)
    before = files("v")
    check("a volume with another ID is refused", edited(CLUSTER_ID="second").refused("belongs to cluster first") and files("v") == before)
    node = edited().ready()
    check("without the variable, the edit fails, and the node has its data", "ensure failed" in node.output() and node.shell(LIST) == "t\n")
    node = start(CONFLUENT, options=[], host=1, command="""
        echo 'echo ssl.client.auth=required >> /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure
        exec /etc/confluent/docker/run""")
    check("a setting that the node would not read is refused", node.refused("an edit sets ssl.client.auth. Use"))


@pytest.fixture
def broker(start):
    """A container with the variables of a broker in ZooKeeper mode. No ZooKeeper runs."""
    def broker(host, volume, address="zk1:2181,zk2:2181", **more):
        return start({"KAFKA_ZOOKEEPER_CONNECT": address, "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://kafka{host}:9092",
                      "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": 1, **more}, {DATA: volume}, host)
    return broker


@pytest.mark.parametrize("first_id, factor, most", [(1, 1, 1), (0, 1, 1), (None, 1, 1), (101, 1, 0), (1, 3, 0), (None, 3, 0)])
def test_three_zookeeper_mode_brokers(broker, check, first_id, factor, most):
    nodes = [broker(i, f"v{i}", KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=factor, **({} if first_id is None else {"KAFKA_BROKER_ID": first_id + i}))
             for i in range(3)]
    refused = [i for i, node in enumerate(nodes) if node.refused("For one cluster, replace the ZooKeeper variable")]
    check(f"at most {most} start", len(refused) >= 3 - most, refused)
    check.equal("the others format nothing", [path for i in refused for path in files(f"v{i}")], [])


@pytest.mark.parametrize("variables", [{"address": "zookeeper:2181", "KUBERNETES_SERVICE_HOST": "api"}, {"address": "192.0.2.1:2181"}])
def test_zookeeper_mode_brokers_beyond_a_broadcast(broker, check, variables):
    """Each broker runs alone, as if the others were on other networks."""
    for more in {}, {"KAFKA_BROKER_ID": 0}:
        check(f"{more} is refused", broker(0, "v0", **variables, **more).refused("may run on other networks"))
    check("so is a higher ID", broker(0, "v0", **variables, KAFKA_BROKER_ID=2).refused("KAFKA_BROKER_ID=2"))
    check.equal("nothing is formatted", files("v0"), {})
    check("the one broker with the ID 1 starts", broker(1, "v1", **variables, KAFKA_BROKER_ID=1).settled())


def test_lone_zookeeper_mode_broker(broker, start, check):
    first = broker(1, "first", KAFKA_BROKER_ID=1).ready()
    first.shell(CREATE)
    check("a later one is refused", broker(0, "v0", "zk2:2181, zk1:2181").refused("another broker, at"))
    check("Bitnami's name counts too", start({"KAFKA_CFG_ZOOKEEPER_CONNECT": "zk1:2181,zk2:2181"}).refused("another broker, at"))
    check("and so does its ID", start({"KAFKA_CFG_ZOOKEEPER_CONNECT": "other", "KAFKA_CFG_BROKER_ID": 2}).refused("KAFKA_CFG_BROKER_ID=2"))
    check("Debezium's names count too", start({"ZOOKEEPER_CONNECT": "other", "BROKER_ID": 2}).refused(" BROKER_ID=2"))
    check.equal("another chroot is another cluster", broker(0, "v0", "zk1:2181,zk2:2181/other", KAFKA_BROKER_ID=0).ready().stop(60), 0)
    check.equal("a node with data starts", broker(0, "v0", KAFKA_BROKER_ID=0, KAFKA_DEFAULT_REPLICATION_FACTOR=3).ready().stop(60), 0)
    first.stop(60)
    check("a replacement starts, also with clients on the controller's usual port", broker(
        1, "new", KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://kafka1:9092,HOST://localhost:9093",
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT").settled())
    check.equal("so does one without an ID beside its ZooKeeper", broker(2, "v2", "kafka1:2181").ready().stop(60), 0)
    embedded = [broker(i, f"embedded{i}", "localhost:2181", KAFKA_BROKER_ID=1) for i in (0, 2)]
    check("Testcontainers can run several, each with its own ZooKeeper", all(node.settled() for node in embedded))


def test_brokers_of_one_ensemble(broker, check):
    first = broker(0, "v0", "zk1:2181", KAFKA_BROKER_ID=1).ready()
    check("the ID 2 is refused with another member", broker(1, "v1", "zk2:2181", KAFKA_BROKER_ID=2).refused("KAFKA_BROKER_ID=2"))
    check("the default port makes no difference", broker(1, "v1", "zk1", KAFKA_BROKER_ID=0).refused("another broker, at"))
    check("a refused broker is no separate cluster", "belongs to a separate cluster" not in first.output())
    second = broker(1, "v1", "zk2:2181", KAFKA_BROKER_ID=0).ready()
    check("the IDs 0 and 1 with different members report each other",
          until(lambda: all("has a different KAFKA_ZOOKEEPER_CONNECT" in node.output() for node in (first, second)), 60))
    second.stop(60)
    second = broker(1, "v1", "zk1:2181", KAFKA_BROKER_ID=0).ready()
    check("so do brokers with data and one address",
          until(lambda: all("has the same KAFKA_ZOOKEEPER_CONNECT" in node.output() for node in (first, second)), 60))


def test_zookeeper_mode_daemon(start, check):
    command = "kafka-server-start -daemon config/server.properties --override zookeeper.connect=zk:2181"
    start({}, options=[], command=command + "; exec tail -n +1 -f rookery-server.out").ready()
    check("a second broker finds it", start({}, host=1, options=[], command=command).refused("another broker, at"))


def test_zookeeper_mode_without_an_address(start):
    start({"KAFKA_CFG_ZOOKEEPER_CONNECT": "zk:2181", "ALLOW_PLAINTEXT_LISTENER": "yes"}).ready()
    client = start({}, host=1, command="sleep 600")
    client.shell("echo hello | rookery console-producer -b kafka0:9092 --topic t")
    assert "hello" in client.shell("rookery console-consumer -b kafka0:9092 --topic t --from-beginning --max-messages 1 --timeout-ms 60000")


@pytest.mark.parametrize("protocol", ["SASL_PLAINTEXT", "SASL_SSL"])
def test_zookeeper_mode_with_security(start, check, protocol):
    os.mkdir("secrets")
    sh("sh", "-ec", """cd secrets; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=kafka0 \
        -addext subjectAltName=DNS:kafka0 -keyout key -out cert; cat key cert > both; chmod 644 *""")
    login = "org.apache.kafka.common.security.plain.PlainLoginModule required username=ann password=a"
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": "/etc/kafka/secrets/cert"}
    own = {**trust, "ssl.keystore.type": "PEM", "ssl.keystore.location": "/etc/kafka/secrets/both"} if protocol == "SASL_SSL" else {}
    own |= {"sasl.enabled.mechanisms": "PLAIN", "plain.sasl.jaas.config": login + " user_ann=a;"}
    client = {**trust, "security.protocol": protocol, "sasl.mechanism": "PLAIN", "sasl.jaas.config": login + ";"}
    Path("secrets/client").write_text("".join(f"{key}={value}\n" for key, value in client.items()))
    node = start({"KAFKA_ZOOKEEPER_CONNECT": "zk:2181", "KAFKA_ADVERTISED_LISTENERS": "A://kafka0:9092", "KAFKA_INTER_BROKER_LISTENER_NAME": "A",
                  "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": f"A:{protocol}", "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
                  "KAFKA_CREATE_TOPICS": "t:1:1", **{"KAFKA_LISTENER_NAME_A_" + key.upper().replace(".", "_"): value for key, value in own.items()}},
                 {"/etc/kafka/secrets": "secrets"}).ready()
    check.matches("a client with credentials works",
                  node.shell("rookery topics -b kafka0:9092 --command-config /etc/kafka/secrets/client --create --topic t"), "Created")
    check(f"the controller's listener has {protocol}", f"CONTROLLER://127.0.0.1:9093 ({protocol}, controllers)" in node.output())
    check("KAFKA_CREATE_TOPICS asks for credentials", until(lambda: "Set ROOKERY_PROFILE" in node.output(), 60))


def test_command_for_zookeeper_mode(start, check):
    command = """exec bin/kafka-server-start.sh config/server.properties --override zookeeper.connect=zk:2181 \
        --override listeners=PLAINTEXT://0.0.0.0:9092 --override=advertised.listeners=PLAINTEXT://kafka0:9092 --override num.partitions=2"""
    node = start({"KAFKA_LOG_RETENTION_HOURS": 1, "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9092", "KAFKA_HEAP_OPTS": "-Xmx1g"},
                 options=[], command=command).ready()
    node.shell(CREATE)
    check("the overrides apply", until(lambda: node.run("kafka-get-offsets", *LOCAL.split())[1] == "t:0:0\nt:1:0\n"))
    check.matches("the variables do not", node.shell(f"kafka-configs {LOCAL} --describe --all --topic t"), " retention.ms=604800000 ")
    check.equal("only that one is named", re.findall(r"WARN (\S+) sets nothing", node.output()), ["KAFKA_LOG_RETENTION_HOURS"])
    check("a second broker is refused", start({}, host=1, options=[], command=command).refused("another broker, at"))
    check("so is an edited file", start({}, host=1, options=[], command="echo ssl.client.auth=required >> config/server.properties; " + command
                                        ).refused("cannot convert config/server.properties"))


def test_command_that_would_lose_settings(start, check):
    def refused(text, variables={}, before=":", address="zk:2181"):
        command = f"{before}; exec kafka-server-start /etc/kafka/server.properties --override zookeeper.connect={address}"
        check(f"{variables or before}: {text}", start(variables, options=[], command=command).refused(text))

    kraft = {"KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka0:9093"}
    refused("zookeeper.connect with an empty value", kraft, address="$KAFKA_ZOOKEEPER_CONNECT")
    for name in *kraft, "KAFKA_AUTHORIZER_CLASS_NAME", "KAFKA_SSL_CLIENT_AUTH", "KAFKA_LISTENERS":
        refused(f"ERROR {name} would be ignored", {name: "x"})
    for before in "chmod 0 /etc/kafka", "ln -s missing /etc/kafka/server.properties":
        refused("cannot convert /etc/kafka/server.properties", before=before)
    for folder in "/mnt/shared/config", "/bitnami/kafka/config":
        refused(f"cannot convert {folder}/server.properties", before=f"cp config/kraft/server.properties {folder}")
    start({}, options=[], command="exec kafka-server-start /etc/kafka/server.properties --override zookeeper.connect=zk:2181").ready()


@pytest.mark.parametrize("separator", " =")
def test_init_container_waits(start, check, separator):
    init = start({}, host=1, command=f"kafka-topics --bootstrap-server{separator}PLAINTEXT://kafka0:9092 --create --topic t --replication-factor 1")
    assert until(lambda: "Waiting up to 60 s" in init.output(), 60), init.output()
    node = start({"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka0:9092"})
    check("it succeeds once the broker runs", not init.settled() and init.state("ExitCode") == "0", init.output())
    check.equal("the topic exists", node.ready().shell(LIST), "t\n")
    status, text = node.run("kafka-topics.sh", "--list", *f"--bootstrap-server{separator}kafka0:port".split())
    check("a malformed address fails at once", status != 0 and "Waiting" not in text, text)
