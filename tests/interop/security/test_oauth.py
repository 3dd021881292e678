"""OAUTHBEARER: Kafka's responses to tokens, an issuer that fails and rotates keys, clients, and authentication between nodes."""
import contextlib
import http.server
import os
import re
import subprocess
import threading
import time
from pathlib import Path

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

import oauth
from cluster import CLUSTER, KAFKA, sh
from command import background, count, rookery
from protected import AUTHORIZER, listeners, read, write
from waiting import until

PORT, SASL, ISSUER_PORT = 24600, 24602, 24609
ISSUER, RECORDED = f"http://127.0.0.1:{ISSUER_PORT}", Path(__file__).with_name("oauth.kafka")
CLASS = "org.apache.kafka.common.security.oauthbearer.OAuthBearer"
JAAS = f"sasl.jaas.config={CLASS}LoginModule required"
VALIDATOR, LOGIN = f"sasl.server.callback.handler.class={CLASS}ValidatorCallbackHandler", f"sasl.login.callback.handler.class={CLASS}LoginCallbackHandler"
ALLOWED, ENDPOINT = "-Dorg.apache.kafka.sasl.oauthbearer.allowed", "sasl.oauthbearer.token.endpoint.url"


@pytest.fixture
def port(namespace):
    return PORT


@pytest.fixture(autouse=True)
def keys(scratch):
    oauth.make_keys(scratch)
    oauth.Issuer.folder = scratch


class Issuer(oauth.Issuer):
    def handle(self):
        with contextlib.suppress(ConnectionError):  # a node does not read a response that is too long
            super().handle()


def start_issuer():
    threading.Thread(target=http.server.ThreadingHTTPServer(("127.0.0.1", ISSUER_PORT), Issuer).serve_forever, daemon=True).start()


def config(url):
    """The listener ANY accepts every issuer and audience."""
    return [listeners(PORT, SASL="SASL_PLAINTEXT", ANY="SASL_PLAINTEXT"), "sasl.enabled.mechanisms=OAUTHBEARER", f"sasl.oauthbearer.jwks.endpoint.url={url}",
            "sasl.oauthbearer.expected.audience=kafka,kafka2", "sasl.oauthbearer.expected.issuer=https://issuer",
            *(f"listener.name.any.oauthbearer.sasl.oauthbearer.{line}" for x in ("audience", "issuer") for line in (f"expected.{x}=", f"allow.unverified.{x}=true")),
            *(f"listener.name.{name}.oauthbearer.{line}" for name in ("sasl", "any") for line in (JAAS + ";", VALIDATOR))]


def test_answers(kind, start_node, start_kafka_node, scratch, check, record=""):
    """With --set record=yes, the variant with Kafka writes oauth.kafka."""
    os.environ["JAVA_TOOL_OPTIONS"] = f"{ALLOWED}.urls=file://{scratch}/jwks.json"
    node = (start_node if kind == "rookery" else start_kafka_node)(*config(f"file://{scratch}/jwks.json"))
    got = oauth.answers(scratch, SASL)
    if kind == "rookery":
        check.equal("the log has no token", node.said("eyJ"), None)
    elif record:
        write(RECORDED, *got)
    check.equal(f"{len(got)} answers are Kafka's", [(a, b) for a, b in zip(got, read(RECORDED).splitlines(), strict=True) if a != b], [])


def test_added_listener(start_node, scratch, check):
    """The node has needed no keys before."""
    def change(*arguments):
        rookery(f"configs --bootstrap-server {node.bootstrap()} --alter --entity-type brokers --entity-name 1", *arguments).require()

    def lists(**claims):
        write("client", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", *token_file(**claims))
        return rookery(f"topics --list --bootstrap-server 127.0.0.1:{SASL} --command-config client").status == 0

    node = start_node()
    own = "sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=https://issuer", f"sasl.oauthbearer.jwks.endpoint.url=file://{scratch}/jwks.json"
    write("added", *(line for line in listeners(PORT, SASL="SASL_PLAINTEXT").splitlines() if line.startswith("listener")),
          "listener.name.sasl.sasl.enabled.mechanisms=OAUTHBEARER", *(f"listener.name.sasl.oauthbearer.{line}" for line in own))
    for time_ in "first", "second":
        change("--add-config-file", "added")
        check(f"a token is accepted on a listener that is added for the {time_} time", until(lists, 30))
        check("but not one for another audience", not lists(aud="other"))
        change("--delete-config", "listeners")
        assert until(lambda: not lists())
    check.equal("a clean stop", node.stop(), 0)


def token_file(how="rsa/RS256", **claims):
    """Writes a token, and returns the config lines of a client that reads it."""
    write("token", oauth.token(".", how, **claims))
    return [JAAS + ";", f"{ENDPOINT}=file://{os.getcwd()}/token"]


def ask(lines, command="topics --list --exclude-internal", run=rookery, **options):
    write("client", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", LOGIN, *lines)
    return run(f"{command} --bootstrap-server 127.0.0.1:{SASL} --command-config client", **options)


def test_issuer(start_node, check):
    def publish(text):
        os.rename(write("next", text), "jwks.json")

    def complaints():
        return count("Failed to retrieve the JWKS for listener SASL.*is not a JWKS", node.words())

    node = start_node(*config(f"{ISSUER}/jwks"), "sasl.oauthbearer.jwks.endpoint.refresh.ms=1500", "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=500",
                      f"listener.name.any.oauthbearer.sasl.oauthbearer.jwks.endpoint.url={ISSUER}/big")
    threading.Timer(2, start_issuer).start()
    check.equal("an authentication waits for the issuer's keys", ask(token_file()).text.strip(), "")
    check("the log says that they are missing", node.said("Failed to retrieve the JWKS for listener SASL"))
    first = read("jwks.json")
    os.mkdir("new")
    oauth.make_keys("new")
    os.rename("new/rsa.key", "fresh.key")
    publish(read("new/jwks.json").replace('"kid": "rsa"', '"kid": "fresh"'))
    fresh = token_file("fresh/RS256")
    check.eventually("a new key is accepted", lambda: ask(fresh).text.strip(), "", 2)
    for n, text in enumerate(('{"keys":[', "{}", ""), 1):
        publish(text)
        until(lambda: complaints() >= n, 20)
    check.equal("each damaged key set is logged", complaints(), 3)
    check.equal("the old keys stay in use", ask(fresh).text.strip(), "")
    publish('{"keys":[]}')
    assert node.said("JWKS of listener SASL has no ", " signing key", seconds=20)
    check.says("an empty set revokes every key", ask(fresh), 1, "the token of alice was rejected")
    check("a key set of 10 MB is refused", node.said("Failed to retrieve the JWKS for listener ANY", "longer than"))
    publish(first)
    check.eventually("the first keys come back", lambda: ask(token_file()).text.strip(), "", 20)


def librdkafka_topics(audience):
    client = AdminClient({"bootstrap.servers": f"127.0.0.1:{SASL}", "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
                          "oauth_cb": lambda _: (oauth.token(".", aud=audience), time.time() + 3600), "log_level": 0})
    client.poll(0)
    try:
        return [topic for topic in client.list_topics(timeout=10).topics if topic[0] != "_"]
    except KafkaException:
        return "refused"


def test_clients(kafka_tools, start_node, scratch, check):
    start_issuer()
    node, endpoint = start_node(*config(f"{ISSUER}/jwks")), f"{ENDPOINT}={ISSUER}/token"
    sources = {"file": token_file(),
               "issuer": [JAAS + ";", endpoint, "sasl.oauthbearer.client.credentials.client.id=bob",
                          "sasl.oauthbearer.client.credentials.client.secret=bob-secret", "sasl.oauthbearer.scope=some more"],
               "jaas": [JAAS + ' clientId="carol" clientSecret="carol-secret" scope="x" extension_trace="1";', endpoint]}
    for n, (name, lines) in enumerate(sources.items(), 1):
        ask(lines, "console-producer --topic greetings", input=name + "\n").require()
        got = ask(lines, f"console-consumer --topic greetings --partition 0 --offset earliest --max-messages {n}")
        check.equal(f"console-producer and -consumer, token by {name}", got.out.split()[-1:], [name])
        check.equal(f"topics, token by {name}", ask(lines).text, "greetings\n")
    check.matches("the issuer was asked for scopes", read("asked"), "/token bob .*'some more'")
    check.matches("a wrong secret is reported", ask([JAAS + ' clientId="carol" clientSecret="x";', endpoint]).text,
                  "cannot get an OAUTHBEARER token.*401.*invalid_client: the secret is wrong")
    check.says("a refused token is reported", ask(token_file(aud="other")), 1, "the token of alice was rejected")
    check("the node's log says why", node.said("on listener SASL: the token is for the audience other", seconds=10))
    os.environ["JAVA_TOOL_OPTIONS"] = f"{ALLOWED}.urls=file://{scratch}/token,{ISSUER}/token {ALLOWED}.files={scratch}/token"
    for name, lines in ("file", token_file()), ("issuer", sources["issuer"]):
        check.equal(f"kafka-topics, token by {name}", ask(lines, run=kafka_tools).out, "greetings\n")
    check.matches("Kafka's own error for a refused token", ask(token_file(iss="other"), run=kafka_tools).text + read(kafka_tools.folder / "log"),
                  'SaslAuthenticationException: {"status":"invalid_token"}')
    check.equal("confluent-kafka with a callback", [librdkafka_topics(audience) for audience in ("kafka", "other")], [["greetings"], "refused"])


def node_file(n, *lines):
    """Node 1 is also the controller. The nodes' tokens last 20 seconds."""
    own = f"PLAINTEXT://127.0.0.{n}:{PORT},NODES://127.0.0.{n}:{SASL}"
    return write(f"{n}.properties", *lines, f"""process.roles=broker{",controller" * (n == 1)}
node.id={n}
listeners={own}{f",CONTROLLER://127.0.0.1:{PORT + 1}" * (n == 1)}
advertised.listeners={own}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,NODES:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
inter.broker.listener.name=NODES
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:{PORT + 1}
log.dirs={os.getcwd()}/data{n}
offsets.topic.replication.factor=1
sasl.enabled.mechanisms=OAUTHBEARER
sasl.mechanism.inter.broker.protocol=OAUTHBEARER
sasl.mechanism.controller.protocol=OAUTHBEARER
sasl.oauthbearer.jwks.endpoint.url={ISSUER}/jwks
sasl.oauthbearer.expected.audience=kafka
sasl.oauthbearer.expected.issuer=https://issuer
{ENDPOINT}={ISSUER}/short
sasl.oauthbearer.client.credentials.client.id=node{n}
sasl.oauthbearer.client.credentials.client.secret=node{n}-secret
sasl.login.refresh.min.period.seconds=1
sasl.login.refresh.buffer.seconds=0
{AUTHORIZER}
super.users=User:node1;User:node2;User:node3;User:ANONYMOUS""")


def test_nodes(kafka_libs, namespace, check):
    def admin(line, **options):
        return rookery(f"{line} --bootstrap-server 127.0.0.1:{PORT}", **options)

    def produce():
        settings = "acks=all", "delivery.timeout.ms=8000", "request.timeout.ms=4000", "linger.ms=0"
        return admin(" --command-property ".join(["console-producer --topic copies", *settings]), input="x\n")

    start_issuer()
    for n, how in (1, "--standalone"), (2, "--no-initial-controllers"):
        rookery(f"storage format {how} -t {CLUSTER} -c {node_file(n)}").require()
    nodes = [background(f"{n}.log", f"server {n}.properties") for n in (1, 2)]
    check.eventually("nodes authenticate to each other", lambda: admin("topics --create --topic copies --replication-factor 2 --partitions 4").status, 0, 30)
    check.says("records are replicated", produce(), 0)

    file = node_file(3, f"listener.name.nodes.oauthbearer.{VALIDATOR}",
                     *(f"listener.name.{name}.oauthbearer.{line}" for name in ("nodes", "controller") for line in (JAAS + ";", LOGIN)))
    os.environ["JAVA_TOOL_OPTIONS"] = f"{ALLOWED}.urls={ISSUER}/jwks,{ISSUER}/short"
    sh(KAFKA, "kafka-storage", "format", "--no-initial-controllers", "-t", CLUSTER, "-c", file)
    with open("3.log", "w") as log:
        kafka = subprocess.Popen([KAFKA, "kafka-server-start", file], stdout=log, stderr=log)
    check.eventually("a broker of Apache Kafka joins", lambda: admin("topics --create --topic mixed --replica-assignment 1:3,3:2,2:3").status, 0)
    admin("console-producer --topic mixed --command-property acks=all", input="x\n" * 6)
    time.sleep(25)  # all tokens expire
    check.eventually("it replicates in both directions", lambda: count("Isr: .,.", admin("topics --describe --topic mixed").out), 3, 20)
    check.equal("six records", sum(int(line.split(":")[2]) for line in admin("get-offsets --topic mixed").out.split()), 6)
    kafka.terminate()
    kafka.wait()

    check.says("replication continues after the tokens have expired", produce(), 0)
    check.equal("both replicas are in sync", count("Isr: (1,2|2,1)", admin("topics --describe --topic copies").out), 4)
    failures = re.findall("(?:Failed authentication|This node failed to authenticate).*", read("1.log", "2.log"))
    check.equal("no authentication failed", [x for x in failures if "no OAUTHBEARER token: the token has not been retrieved yet" not in x], [])
    check("tokens are renewed", count("/short node2", read("asked")) >= 3)
    for node in reversed(nodes):
        node.terminate()
    check.equal("clean stops", [node.wait() for node in nodes], [0, 0])
