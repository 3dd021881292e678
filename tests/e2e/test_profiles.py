"""Where commands get their address and client configs. Every case has its own network and home directory."""
import os
import re
import shlex
import socket
import ssl
import subprocess
import time
from pathlib import Path

import pytest

from cluster import ROOKERY, sh
from node import Node
from waiting import until

SECRET = "PLANTED"
SASL = "127.0.0.1:9100"
LOGIN = f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=alice\nsasl.password={SECRET}\n"
# A complete command line, without an address, for each command that connects, and a part of its output.
LINES = {
    "configs --alter --group q --add-config share.auto.offset.reset=earliest": "Completed",
    "topics --create --topic t --partitions 1": "Created topic t.",
    "configs --describe --topic t": "Dynamic configs for topic t",
    "client-metrics --alter --name m --interval 60000": "Altered client metrics config",
    "console-producer --topic t": "",
    "console-consumer --topic t --group g --from-beginning --max-messages 1": "hello",
    "console-share-consumer --topic t --group q --max-messages 1": "hello",
    "get-offsets": "t:0:1",
    "acls --add --allow-principal User:bob --allow-host ::1 --operation Read --topic t": "User:bob",
    "apply -f declared.yaml --timeout 2": "",
    "tenants --create --tenant shop --user carol --client-configs shop": "shop",
    "delete-records --offset-json-file cut.json": "low_watermark: 1",
    "log-dirs --describe": '"t-0"',
    "consumer-groups --describe --group g --state": "Empty",
    "share-groups --list": "q",
    "streams-groups --list --state": "STATE",
    "streams-application-reset --application-id app --input-topics t --dry-run": "Offset: 1",
    "groups --list": "Share",
    "transactions list": "TransactionalId",
    "metadata-quorum describe --status": "LeaderId",
    "reassign-partitions --list": "No partition reassignments",
    "leader-election --election-type preferred --all-topic-partitions": "",
    "features describe": "metadata.version",
    "broker-api-versions": "Produce(0)",
    "cluster cluster-id": "Cluster ID",
    "cluster balance --sample 0 --dry-run": "",
    "cluster drain 3 --sample 0 --dry-run": "",
    "cluster doctor --sample 0 --only quorum,brokers,replicas,certificates": "",
    "cluster support-bundle": "Wrote rookery-support-",
    "cluster-mirrors --list": "",
    "top --once --interval 1": "BROKER",
    "producer-perf-test --topic t --num-records 5 --record-size 10 --throughput -1": "5 records sent",
    "consumer-perf-test --topic t --num-records 5": "start.time",
    "verifiable-producer --topic t --max-messages 1": "producer_send_success",
    "verifiable-consumer --topic t --group-id v --max-messages 1": "records_consumed",
    "verifiable-share-consumer --topic t --group-id q --max-messages 1": "records_consumed",
    "e2e-latency --topic t --num-records 2 --producer-acks all --record-size 10": "Avg latency",
    "security add-user dave --consume t": "Wrote client configs",
}
# These need more than an address, or do not end by themselves.
OTHER_LINES = ["delegation-tokens --describe", "replica-verification --topics-include t", "quotas top --once --interval 1",
               "tiered-storage --describe"]


def run(line, **variables):
    """The exit status, and both outputs. No output may contain the secret."""
    env = {name: value for name, value in os.environ.items() if name not in ("ROOKERY_BOOTSTRAP_SERVER", "XDG_CONFIG_HOME")}
    done = subprocess.run([ROOKERY, *shlex.split(line)], input="hello\n", capture_output=True, text=True, timeout=120,
                          env={**env, **variables})
    assert SECRET not in done.stdout + done.stderr, done
    return done.returncode, done.stdout + done.stderr


def profile(name, text):
    path = Path.home() / ".config/rookery" / f"{name}.properties"
    path.write_bytes(text.encode())
    return str(path)


@pytest.fixture
def expect(namespace, scratch, check):
    os.environ["HOME"] = scratch
    os.makedirs(".config/rookery")
    Path("cut.json").write_text('{"partitions": [{"topic": "t", "partition": 0, "offset": 1}]}')
    Path("declared.yaml").write_text("{topics: [{name: t}], users: [{name: erin, password: {env: HOME}}]}")

    def expect(what, line, status, *texts, without=None, seconds=0, **variables):
        deadline = time.monotonic() + seconds
        while True:
            got, output = run(line, **variables)
            good = got == status and all(text in output for text in texts) and not (without and without in output)
            if good or time.monotonic() >= deadline:
                break
            time.sleep(0.2)
        check(what, good, "" if good else f"{line}: {got} {output[-700:]!r}")
    return expect


def start(folder, port, topic, extra=""):
    node = Node(ROOKERY, os.path.abspath(folder), port, extra)
    assert node.format()[0] == 0 and node.start(), node.words()
    assert run(f"topics --create --topic {topic} -b 127.0.0.1:{port}")[0] == 0


@pytest.fixture
def clusters(expect):
    """Each cluster has one topic, which identifies it. Only port 9100 takes the credentials."""
    start("a", 9092, "at-localhost")
    clients = f"PLAINTEXT://127.0.0.1:9098,SASL_PLAINTEXT://{SASL}"
    start("b", 9098, "at-remote", f"""listeners={clients},CONTROLLER://127.0.0.1:9099
advertised.listeners={clients}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
sasl.enabled.mechanisms=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
    user_alice="{SECRET}";""")


def test_order(clusters, expect):
    topics, local, remote = "topics --list", "127.0.0.1:9092", "127.0.0.1:9098"
    expect("the last resort is localhost:9092", topics, 0, "at-localhost", without="address")
    expect("also without a home directory", topics, 0, "at-localhost", HOME="")
    expect("empty variables count as unset", topics, 0, "at-localhost", ROOKERY_BOOTSTRAP_SERVER="", ROOKERY_PROFILE="")
    expect("the variable has the address", topics, 0, "at-remote", ROOKERY_BOOTSTRAP_SERVER=remote + "\r")
    expect("an option wins over it", f"{topics} -b {local}", 0, "at-localhost", ROOKERY_BOOTSTRAP_SERVER=remote)
    Path("local").write_text(f"bootstrap.servers={local}")
    expect("so does --command-config", f"{topics} --command-config local", 0, "at-localhost", ROOKERY_BOOTSTRAP_SERVER=remote)
    profile("prod", f"\ufeffbootstrap.servers={SASL}\n{LOGIN}".replace("\n", "\r\n"))
    expect("and --profile, whose file may have a BOM and CRLF", f"{topics} --profile prod", 0, "at-remote",
           ROOKERY_BOOTSTRAP_SERVER=local)
    expect("a variable selects a profile", topics, 0, "at-remote", ROOKERY_PROFILE="prod")
    expect("or a file", topics, 0, "at-localhost", ROOKERY_PROFILE="./local")
    expect("--profile wins over it", f"{topics} --profile ./local", 0, "at-localhost", ROOKERY_PROFILE="prod")
    expect("XDG_CONFIG_HOME moves the profiles", f"{topics} --profile prod", 0, "at-remote",
           XDG_CONFIG_HOME=os.path.abspath(".config"), HOME="/nonexistent")
    profile("default", f"bootstrap.servers={SASL}\n{LOGIN}")
    expect("the default profile wins over localhost", topics, 0, "at-remote")
    expect("a selected profile wins over that", topics, 0, "at-localhost", ROOKERY_PROFILE="./local")
    Path("bare").write_text(LOGIN)
    Path("wrong").write_text(LOGIN.replace("alice", "bob"))
    expect("--command-config replaces a profile's client configs", f"{topics} --command-config wrong", 1, "bob",
           "came from ROOKERY_BOOTSTRAP_SERVER", ROOKERY_BOOTSTRAP_SERVER=SASL, ROOKERY_PROFILE="./bare")
    expect("so does the deprecated --admin.config", "leader-election --election-type preferred --all-topic-partitions "
           f"-b {SASL} --admin.config wrong", 1, "bob")
    profile("login", LOGIN.replace(SECRET, "${env:PASSWORD}") + "config.providers=env\n"
            "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n")
    expect("--profile applies to an address option, and a password can come from a variable",
           f"{topics} --profile login -b {SASL}", 0, "at-remote", PASSWORD=SECRET)
    expect("both variables combine", topics, 0, "at-remote", ROOKERY_PROFILE="login", ROOKERY_BOOTSTRAP_SERVER=SASL, PASSWORD=SECRET)
    expect("also if they have the same address", topics, 0, "at-remote", ROOKERY_PROFILE="prod", ROOKERY_BOOTSTRAP_SERVER=SASL + " ")
    producer = "console-producer --topic at-remote --command-property acks=all"
    expect("--command-property combines with --profile", producer + " --profile prod", 0)
    expect("and with the address variable", producer, 0, ROOKERY_BOOTSTRAP_SERVER=remote)
    profile("controllers", "bootstrap.controllers=127.0.0.1:9099")
    expect("a profile can name controllers", "cluster list-endpoints --profile controllers", 0, "9099")
    expect("the commands of a support bundle get the profile", "cluster support-bundle --output b.tar.gz", 0,
           "Wrote", without="SASL")


def test_credentials_stay_with_their_address(clusters, expect):
    """The plaintext listener fails any client that tries to authenticate."""
    local = "127.0.0.1:9092"
    profile("default", f"bootstrap.servers={SASL}\n{LOGIN}")
    expect("a client with the credentials fails there", f"topics --list -b {local} --profile default", 1)
    Path("local").write_text(f"bootstrap.servers={local}")
    perf = "producer-perf-test --topic at-localhost --num-records 1 --record-size 1 --throughput -1"
    for variables in {}, {"ROOKERY_PROFILE": "default"}, {"ROOKERY_PROFILE": "missing"}:
        for line in (f"topics --list -b {local}", "topics --list --command-config local",
                     "cluster cluster-id --bootstrap-controller 127.0.0.1:9093",
                     f"console-producer --topic at-localhost --command-property bootstrap.servers={local}",
                     f"{perf} --producer-props bootstrap.servers={local}", f"e2e-latency {local} at-localhost 1 all 1"):
            expect(f"{line} uses no profile with {variables}", line, 0, **variables)
    expect("nor does the address variable use the default one", "topics --list", 0, "at-localhost", ROOKERY_BOOTSTRAP_SERVER=local)
    expect("a failure says that the selected profile was ignored", f"topics --list -b {SASL}", 1, "ROOKERY_PROFILE is ignored",
           ROOKERY_PROFILE="default")
    path = profile("default", LOGIN)
    expect("a profile without an address does not fall back to localhost", "topics --list", 1, "bootstrap.servers is not set", path)


def test_suggested_commands_reach_the_same_cluster(clusters, expect, check):
    """The default is the other cluster, which lacks the topic at-remote."""
    path = profile("my prod", f"bootstrap.servers={SASL}\n{LOGIN}")
    plain, secured = "--bootstrap-server 127.0.0.1:9098", f"--bootstrap-server {SASL} --command-config '{path}'"
    for words, variables, options in (("-b 127.0.0.1:9098", {}, plain), ("", {"ROOKERY_BOOTSTRAP_SERVER": "127.0.0.1:9098"}, plain),
                                      ("--profile 'my prod'", {}, secured), ("", {"ROOKERY_PROFILE": "my prod"}, secured),
                                      (f"-b {SASL} --config '{path}'", {}, secured)):
        source = f"with {words or variables}"
        expect(f"can-stop suggests a drain {source}", f"cluster can-stop 1 {words}", 1,
               f"rookery cluster drain 1 --wait {options}\n", seconds=30, **variables)
        output = run(f"cluster can-stop 7 {words}", **variables)[1]
        suggested = re.search(r": rookery (cluster list-endpoints .*)", output)
        assert suggested, output
        expect(f"a suggested command runs as printed {source}", suggested[1], 0, "9098" if options == plain else "9100", without="9092")


def test_no_guess(expect, check):
    """None of these may connect: localhost could be the wrong cluster."""
    with socket.create_server(("127.0.0.1", 9092)) as listener:
        for name, text in ("misspelled", "bootstrap.server=a:1"), ("empty", "bootstrap.servers="), ("old", "metadata.broker.list=a:1"):
            Path(name).write_text(text)
            expect(f"an address key that is {name}", f"topics --list --command-config {name}", 1, "have the key " + text.split("=")[0])
        perf = "producer-perf-test --topic t --num-records 1 --record-size 1 --throughput -1"
        for line in "topics --list", perf, "metadata-quorum describe --status":
            expect(f"{line} with a stray argument", line + " 127.0.0.1:1", 1, "belongs to no option")
        expect("an argument after a broker ID", "cluster can-stop 1 127.0.0.1:1", 1, "unrecognized arguments")
        Path("login").write_text(LOGIN)
        profile("local", "bootstrap.servers=127.0.0.1:9092")
        for line in ("topics --list --command-config login", "cluster cluster-id --config login", "quotas top --command-config login",
                     f"{perf} --producer.config login", f"console-producer --topic t --command-property sasl.password={SECRET}"):
            for variables in {}, {"ROOKERY_PROFILE": "local"}:
                expect(f"{line.split()[0]} with client configs and {variables}", line, 1, "the command line has client configs",
                       **variables)
        for key in "bootstrap.servers", "bootstrap.controllers", "bootstrap.server":
            profile("other", f"{key}=127.0.0.1:1\n{LOGIN}")
            expect(f"the variable contradicts a profile's {key}", "topics --list", 1, "ROOKERY_BOOTSTRAP_SERVER differs",
                   "ROOKERY_PROFILE", ROOKERY_PROFILE="other", ROOKERY_BOOTSTRAP_SERVER="127.0.0.1:9092")
        expect("an empty option", "topics --list -b ''", 1, "no address")
        expect("a missing profile", "topics --list", 1, "ROOKERY_PROFILE", "prod.properties: No such file", ROOKERY_PROFILE="prod")
        expect("an empty name", "topics --list --profile ''", 1, "the name is empty")
        expect("a name that is too long", "topics --list --profile " + "x" * 5000, 1, "too long")
        expect("two files", "topics --list --profile ./empty --command-config empty", 1, "remove one")
        expect("an action that has no use for a profile", "security init x --profile p", 1, "remove --profile")
        expect("a misspelled option", "topics --list --profil p", 1, "Did you mean --profile")
        expect("a usage error does not mention the address", "topics --create", 1, "[topic]", without="is the default")
        for line in "topics --list", "cluster doctor":
            expect(f"{line} with a password in the variable", line, 1, "ROOKERY_BOOTSTRAP_SERVER is invalid",
                   ROOKERY_BOOTSTRAP_SERVER=f"sasl://alice:{SECRET}@127.0.0.1:9092")
        path = profile("default", f"bootstrap.servers=127.0.0.1:9092,\\\nsasl.password={SECRET}\n")
        expect("a password that is joined to the address", "topics --list", 1, path, "is invalid")
        profile("default", "bootstrap.servers=127.0.0.1:9092")
        expect("client configs do not get the default profile's address", "topics --list --command-config login", 1,
               'Missing required argument "[bootstrap-server]"', "the command line has client configs")
        expect("a profile is no controller's config", "metadata-quorum add-controller", 1, "You must supply the configuration file")
        profile("default", f"sasl.password=\\u{SECRET}")
        expect("a malformed default profile", "topics --list", 1, path + ", line 1")
        os.remove(path)
        os.symlink("gone", path)
        expect("a dangling link", "topics --list", 1, path + ": No such file")
        for line in "features version-mapping", "consumer-groups --validate-regex a", "cluster init c --hosts a", "storage random-uuid":
            expect(f"{line} works in spite of it", line, 0, ROOKERY_PROFILE="missing")
        expect("quotas top keeps its own default", "quotas top --once", 1, "127.0.0.1:9644", without="profile")
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()


def test_errors_name_the_source(expect, check):
    listed = re.findall(r"^## rookery (\S+)$(?:(?!^## ).)*^\| `--command-config`", run("--help-markdown")[1], re.M | re.S)
    check.equal("every command that connects is tested", {line.split()[0] for line in [*LINES, *OTHER_LINES]}, set(listed))
    path = profile("p", "bootstrap.servers=127.0.0.1:1\n" + LOGIN)
    for line in [*LINES, *OTHER_LINES]:
        status, output = run(line + " --profile p")
        good = status != 0 and f"the address 127.0.0.1:1 came from the profile {path} (--profile)" in output
        check(f"{line} names the profile", good, "" if good else output)
    expect("the default", "topics --list", 1, "cannot connect to localhost:9092", "is the default", "--profile")
    expect("the variable", "topics --list", 1, "came from ROOKERY_BOOTSTRAP_SERVER", ROOKERY_BOOTSTRAP_SERVER="127.0.0.1:1")
    expect("the selected profile", "topics --list", 1, f"{path} (ROOKERY_PROFILE)", ROOKERY_PROFILE="p")
    expect("an option needs no explanation", "topics --list -b 127.0.0.1:1", 1, without="came from")


def test_the_tests_have_no_default(namespace, check):
    done = subprocess.run([ROOKERY, "topics", "--list"], capture_output=True, text=True)
    check("a test that forgets the address connects nowhere", "Invalid url in bootstrap.servers: no-address" in done.stderr)


def test_every_command_over_ipv6_with_tls(expect, check, ipv6):
    """Three nodes of `security init`, with its administrator's file as the default profile."""
    sh(ROOKERY, "security", "init", "site", "--hosts", "[::1]:9200,[::1]:9210,[::1]:9220")
    for number, config in enumerate(sorted(Path("site").glob("*/server.properties"))):
        sh("sh", "format.sh", cwd=config.parent, env={**os.environ, "ROOKERY": ROOKERY})
        overrides = [f"rookery.http.listeners=[::1]:{9300 + number}", "delegation.token.secret.key=k", "offsets.topic.num.partitions=1",
                     "share.coordinator.state.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"]
        with open(config.parent / "log", "w") as log:
            subprocess.Popen([ROOKERY, "server", config.name, *("--override=" + o for o in overrides)], cwd=config.parent, stderr=log)
    profile("default", Path("site/admin/client.properties").read_text())
    assert until(lambda: run("cluster list-endpoints")[1].count("unfenced") == 3, 120), run("cluster list-endpoints")
    for line, text in LINES.items():  # A broker may not have the previous command's change yet.
        expect(line, line, 0, text, without="Not collected" if "bundle" in line else "retrying", seconds=60)
    expect("tiered-storage", "tiered-storage --describe", 1, "no broker reports remote storage")
    with open("ca", "w") as f:
        f.writelines(line for line in open("site/admin/librdkafka.conf") if not line.startswith("ssl.ca."))
        f.write("ssl.ca.location=site/ca.pem\n")
    expect("librdkafka's own CA setting", "console-consumer --profile ./ca --topic t --from-beginning --max-messages 1", 0,
           without="retrying")
    expect("delegation-tokens", "delegation-tokens --describe", 0, "Total number of tokens")
    expect("quotas top", "quotas top --once --interval 1 --profile default", 0, "PRINCIPAL")
    expect("security check", "security check [::1]:9200 --profile default", 0, "[::1]:9210 is reachable")
    expect("a new user's file is a profile", "get-offsets --topic t --profile dave/client.properties", 0, "t:0:", seconds=60)
    with subprocess.Popen([ROOKERY, "replica-verification", "--profile", "default", "--topics-include", "t", "--report-interval-ms", "100"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env={**os.environ, "XDG_CONFIG_HOME": ""}) as p:
        first = next(line for line in p.stdout if "max lag" in line or "broker" in line)
        p.kill()
    check("replica-verification", "max lag" in first, first.strip())


@pytest.mark.parametrize("trust", ["ssl.truststore.location", "ssl.ca.location"])
@pytest.mark.parametrize("name, accepted", [("::1", True), ("::2", False)])
def test_librdkafka_verifies_an_ipv6_address(expect, check, ipv6, trust, name, accepted):
    """With GSSAPI, no other client connects first. The stand-in for the broker only shakes hands."""
    sh("sh", "-ec", "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node "
       f"-addext subjectAltName=IP:{name} -keyout key -out cert")
    path = profile("p", f"bootstrap.servers=[::1]:9092\nsecurity.protocol=SASL_SSL\nsasl.mechanism=GSSAPI\n{trust}=cert\n"
                   "sasl.kerberos.service.name=kafka\nsasl.kerberos.min.time.before.relogin=0\n")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("cert", "key")
    with socket.create_server(("::1", 9092), family=socket.AF_INET6) as listener:
        listener.settimeout(60)
        client = subprocess.Popen([ROOKERY, "console-producer", "--topic", "t", "--profile", path], stdin=subprocess.PIPE,
                                  stderr=subprocess.DEVNULL)
        connection = listener.accept()[0]
        connection.settimeout(60)
        try:
            got = bool(context.wrap_socket(connection, server_side=True).recv(1))
        except (ssl.SSLError, ConnectionError):
            got = False
        client.kill()
    check.equal(f"with {trust}, a certificate for {name} is {'accepted' if accepted else 'refused'}", got, accepted)
