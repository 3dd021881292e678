"""Follows "User groups" in doc/security.md with a broker, a separate controller, librdkafka and Kafka's Java tools."""
import http.server
import json
import os
import re
import shlex
import signal
import struct
import subprocess
import threading
import time
import urllib.request
from pathlib import Path

import pytest
from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

import logins
import oauth
from cluster import KAFKA, ROOKERY, ROOT
from waiting import until

NODES, CONTROLLER, CLIENTS, EXTERNAL, TLS, HTTP, ISSUER = range(24760, 24767)
HOST = logins.HOST
OK, DENIED = 0, 29
SECURITY = "org.apache.kafka.common.security"
servers = {}
manual = Path(ROOT, "doc/security.md").read_text().split("\n## User groups\n")[1].split("\n## ")[0]
manual = manual.replace("https://issuer.example/keys", f"http://{HOST}:{ISSUER}/jwks")
manual = manual.replace("https://issuer.example/", "https://issuer")


def blocks(language):
    return re.findall(f"```{language}\n(.*?)```", manual, re.S)


# The broker authenticates to the controller with Strimzi's login handler.
COMMON = f"""controller.listener.names=CONTROLLER
controller.quorum.voters=1@{HOST}:{CONTROLLER}
listener.security.protocol.map=NODES:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,CLIENTS:SASL_PLAINTEXT,EXTERNAL:SASL_PLAINTEXT,TLS:SSL
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:node
delegation.token.secret.key=a secret for this test
sasl.enabled.mechanisms=OAUTHBEARER
sasl.mechanism.controller.protocol=OAUTHBEARER
listener.name.controller.oauthbearer.sasl.login.callback.handler.class=io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler
listener.name.controller.oauthbearer.sasl.server.callback.handler.class=io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler
listener.name.controller.oauthbearer.sasl.jaas.config={SECURITY}.oauthbearer.OAuthBearerLoginModule required \
 oauth.token.endpoint.uri="http://{HOST}:{ISSUER}/token" oauth.client.id=node oauth.client.secret="node-secret" \
 oauth.jwks.endpoint.uri="file://SCRATCH/jwks.json" oauth.check.issuer=false oauth.check.access.token.type=false;
"""
FILES = {"controller": f"{COMMON}process.roles=controller\nnode.id=1\nlisteners=CONTROLLER://{HOST}:{CONTROLLER}\nlog.dirs=SCRATCH/c\n",
         "broker": f"""{COMMON}process.roles=broker
node.id=2
log.dirs=SCRATCH/b
listeners=NODES://{HOST}:{NODES},CLIENTS://{HOST}:{CLIENTS},EXTERNAL://{HOST}:{EXTERNAL},TLS://{HOST}:{TLS}
inter.broker.listener.name=NODES
auto.create.topics.enable=false
ssl.keystore.type=PEM
ssl.keystore.location=SCRATCH/both.pem
ssl.truststore.type=PEM
ssl.truststore.location=SCRATCH/cert.pem
ssl.client.auth=required
rookery.http.listeners={HOST}:{HTTP}
rookery.page.listener=CLIENTS
listener.name.clients.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512,OAUTHBEARER
listener.name.clients.plain.sasl.jaas.config={SECURITY}.plain.PlainLoginModule required user_alice=pw user_ops=pw;
listener.name.clients.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=file://SCRATCH/jwks.json
listener.name.clients.oauthbearer.sasl.oauthbearer.expected.issuer=https://issuer
listener.name.clients.oauthbearer.sasl.oauthbearer.expected.audience=kafka
""" + "".join(blocks("properties"))}


def node_file(name):
    return FILES[name].replace("SCRATCH", os.getcwd())


def says(check, what, wanted, output):
    check.matches(what, output, re.escape(wanted))


def run(line, program=ROOKERY, **env):
    got = subprocess.run([program, *shlex.split(line)], capture_output=True, text=True, timeout=120, env={**os.environ, **env})
    return f"{got.stdout}{got.stderr}exit {got.returncode}"


def admin(line):
    return run(f"{line} --bootstrap-server {HOST}:{NODES}")


def must(output):
    assert output.endswith("exit 0"), output
    return output


def alter(change, how=admin, scope="--entity-default"):
    return how(f"configs --alter --entity-type brokers {scope} {change}")


def members(group, value):
    return alter(f"--add-config 'rookery.user.group.{group}.members=[{value}]'")


def start(name, **env):
    with open(f"{name}.log", "a") as log:
        servers[name] = subprocess.Popen([ROOKERY, "server", name], stdout=log, stderr=log, env={**os.environ, **env})
    if name == "broker":
        assert until(lambda: admin("topics --list").endswith("exit 0") or servers[name].poll(), 60) is True, Path("broker.log").read_text()


def stop(check, name):
    servers[name].terminate()
    check.equal(f"the {name} stops cleanly", servers[name].wait(60), 0)


def token(groups, user="carol"):
    return oauth.token(".", sub=user, realm_access={"roles": groups})


def command_as(user=None, jwt=None):
    """Returns a function that runs a command as a PLAIN user or with a token."""
    def command(line, **how):
        Path("jwt").write_text(jwt or "")
        Path("client").write_text("security.protocol=SASL_PLAINTEXT\n" + (
            f"sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file://{os.getcwd()}/jwt\n"
            f"sasl.login.callback.handler.class={SECURITY}.oauthbearer.OAuthBearerLoginCallbackHandler\n"
            f"sasl.jaas.config={SECURITY}.oauthbearer.OAuthBearerLoginModule required;\n" if jwt else
            f"sasl.mechanism=PLAIN\nsasl.jaas.config={SECURITY}.plain.PlainLoginModule required username={user} password=pw;\n"))
        return run(f"{line} --bootstrap-server {HOST}:{CLIENTS} --command-config client", **how)
    return command


# --- librdkafka

def settings(mechanism, user=None, jwt=None):
    secret = {"oauth_cb": lambda _: (jwt, time.time() + 3000)} if jwt else {"sasl.username": user, "sasl.password": "pw"}
    return {"bootstrap.servers": f"{HOST}:{CLIENTS}", "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism,
            "log_level": 0, **secret}


def code_of(futures):
    try:
        for future in futures.values():
            future.result(30)
        return OK
    except KafkaException as e:
        return e.args[0].code()


def create(conf, topic):
    client = AdminClient(conf)
    client.poll(0)
    return code_of(client.create_topics([NewTopic(topic, 1, 1)]))


def produce(conf, topic):
    producer, codes = Producer({**conf, "enable.idempotence": True}), []
    try:
        producer.produce(topic, b"x", on_delivery=lambda error, _: codes.append(error.code() if error else OK))
    except KafkaException as e:
        return e.args[0].code()
    producer.flush(30)
    return codes[0]


# --- single connections, which cannot reconnect unnoticed

def login(jwt, at=CLIENTS, line=None):
    """None if the token is refused."""
    line = line or logins.Line(at)
    line.s.settimeout(30)
    line.handshake("OAUTHBEARER")
    error, _, challenge, _ = line.token(f"n,,\1auth=Bearer {jwt}\1\1".encode())
    return None if error or challenge else line


def describe(line, topic="billing.invoices"):
    if line is None:
        return "refused"
    response = line.ask(logins.METADATA, 1, struct.pack(">i", 1) + logins.string(topic))
    return struct.unpack_from(">h", response, response.index(logins.string(topic)) - 2)[0]


def follow_the_page(check):
    for topic in "billing.invoices", "billing.salaries", "old":
        must(admin(f"topics --create --topic {topic}"))
    must(admin("acls --add --allow-principal Group:old --operation All --topic old"))
    must(members("old", "User:carol"))
    until(lambda: "User:carol" in admin("configs --describe --entity-type brokers --entity-default"), 15)
    line = login(token(["old"]))
    check.equal("a Group: ACL grants nothing by default", describe(line, "old"), DENIED)
    says(check, "--explain says why", "have no effect", admin("acls --explain --principal User:carol --operation Read --topic old"))
    says(check, "so does the doctor", "broker 2 ignores Group: ACLs", admin("cluster doctor --sample 0"))
    *changes, explain = [command.removeprefix("rookery ") for command in "".join(blocks("sh")).splitlines()]
    for command in changes:
        check.equal(f"no warning from {command[:90]}", re.findall("(?i)warning.*|did you mean.*", must(admin(command))), [])
    check.eventually("--explain prints the page's lines", lambda: set(blocks("text")[0].splitlines()) - set(admin(explain).splitlines()), set(), 15)
    check.equal("enabling applies to an open connection", describe(line, "old"), OK)
    explain = explain.replace("invoices", "salaries") + " --with-group contractors --json"
    until(lambda: admin(explain).endswith("exit 1"), 15)
    got = json.loads(admin(explain).removesuffix("exit 1"))
    check.equal("--explain --json", [got[k] for k in ("allowed", "listed_groups", "token_groups")], [False, ["Group:billing"], ["Group:contractors"]])
    says(check, "the doctor warns of Kafka", "Kafka nodes ignore Group: ACLs, including DENY", admin("cluster doctor --sample 0"))


def lists(check):
    line = login(token([]))
    check.equal("a user without groups is denied", describe(line), DENIED)
    must(admin("configs --alter --entity-type users --entity-name bob --add-config SCRAM-SHA-512=[password=pw]"))
    must(members("billing", "User:alice;User:bob;User:carol;User:CN=dave,O=x"))
    check.eventually("joining applies to an open connection", lambda: describe(line), OK, 15)
    certificate = {"bootstrap.servers": f"{HOST}:{TLS}", "security.protocol": "SSL", "ssl.ca.location": "cert.pem",
                   "ssl.certificate.location": "cert.pem", "ssl.key.location": "rsa.key", "log_level": 0}
    for name, conf in ("plain", settings("PLAIN", "alice")), ("scram", settings("SCRAM-SHA-512", "bob")), ("tls", certificate):
        check.equal(f"{name}: a member produces, and creates only the group's topics",
                    [produce(conf, "billing.invoices"), create(conf, f"billing.{name}"), create(conf, name)], [OK, OK, DENIED])
    must(members("billing", "User:alice"))
    check.eventually("leaving applies to an open connection", lambda: describe(line), DENIED, 15)
    Path("broker").write_text(node_file("broker") + "rookery.user.group.billing.members=User:carol\nrookery.user.group.contractors.members=User:alice\n")
    servers["broker"].send_signal(signal.SIGHUP)
    check.eventually("SIGHUP loads a list, and its DENY wins", lambda: produce(settings("PLAIN", "alice"), "billing.salaries"), DENIED, 15)
    check.equal("a dynamic list replaces the file's", describe(line), DENIED)
    must(alter("--delete-config rookery.user.group.billing.members"))
    check.eventually("until it is deleted", lambda: describe(line), OK, 15)
    must(alter("--add-config " + ",".join(f"rookery.user.group.t{i}.members=User:u{i}" for i in range(1000))))
    must(members("billing", "User:alice;User:service-app"))
    check.eventually("a change among 1,000 groups applies", lambda: describe(line), DENIED, 15)
    for value in "alice", "User:a,User:b", "User:*", "Group:old", "User:${env:USER}":
        says(check, f"the list {value} is refused", "Invalid member", members("bad", value))
    says(check, "a misspelled key is refused", "Invalid key", alter("--add-config rookery.user.groups.a.members=User:a"))
    for config in "rookery.user.group.a.members=User:a", "rookery.user.groups.enable=false":
        says(check, f"{config} is refused for one broker", "--entity-default", alter(f"--add-config {config}", scope="--entity-name 2"))


def permissions(check):
    must(admin("acls --add --allow-principal User:ops --operation AlterConfigs --operation DescribeConfigs --cluster"))
    ops, claim = command_as("ops"), "listener.name.clients.oauthbearer.rookery.oauthbearer.groups.claim"
    check.eventually("AlterConfigs tunes brokers", lambda: alter("--add-config log.retention.ms=9999999", ops).endswith("exit 0"), True, 15)
    for config in "rookery.user.group.billing.members=User:ops", "rookery.user.groups.enable=false", f"{claim}=sub", f"{claim}.delimiter=x":
        for scope in "--entity-default", "--entity-name 2":
            says(check, f"but cannot set {config} with {scope}", "Only a super user", alter(f"--add-config {config}", ops, scope))
    for key in "rookery.user.group.billing.members", "rookery.user.groups.enable":
        says(check, f"or delete {key}", "Only a super user", alter(f"--delete-config {key}", ops))
    line, string = login(token([], "ops")), logins.string
    response = line.ask(33, 0, struct.pack(">ib", 1, 4) + string("") + struct.pack(">i", 1) + string("rookery.user.groups.enable") + string("true") + b"\0")
    says(check, "or omit a list from a legacy AlterConfigs", "may delete rookery.user.group.", response.decode(errors="replace"))
    client = AdminClient(settings("PLAIN", "ops"))
    check.equal("or set the claim with it", code_of(client.alter_configs([ConfigResource("broker", "2", {claim: "sub"})])), 31)
    says(check, "an invalid dynamic claim is refused", "not supported in this form", alter(f"--add-config {claim}=a..b"))
    jaas = f"listener.name.external.oauthbearer.sasl.jaas.config=[{SECURITY}.oauthbearer.OAuthBearerLoginModule required oauth.custom.claim.check=x;]"
    says(check, "so is a dynamic option of Strimzi's that is not enforced", "claim.check is not supported", alter(f"--add-config '{jaas}'", scope="--entity-name 2"))
    principal = b"\0\0\5User\4ops\0" + b"\1\x3f\x0f\x0fGroup:billing\0"  # with the tagged field 63
    envelope = b"\0\1" + bytes([len(principal) + 1]) + principal + b"\5\x7f\0\0\1\0"
    response = login(token([], "ops"), CONTROLLER).ask(58, 0, envelope)
    check.equal("the controller takes no forwarded groups from a client", struct.unpack(">h", response[-3:-1])[0], 31)


def console_topics(jwt):
    def ask(what, body, **headers):
        request = urllib.request.Request(f"http://{HOST}:{HTTP}/ask/{what}", json.dumps(body).encode(), {"Content-Type": "application/json", **headers})
        return json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30))
    session = ask("login", {"user": "", "password": jwt})["session"]
    names = {t["name"] for t in ask("DescribeTopicPartitions", {"request": {}}, Authorization=f"Bearer {session}")["topics"]}
    return names & {"billing.invoices", "billing.salaries"}


def claims(check):
    both, many = ["billing", "contractors"], [f"group-{i}" for i in range(998)]
    for name, groups in ("array", both), ("string", "contractors, billing"), ("thousand", many + both):
        conf = settings("OAUTHBEARER", jwt=token(groups))
        check.equal(f"{name}: the broker allows and denies", [produce(conf, "billing.invoices"), produce(conf, "billing.salaries")], [OK, DENIED])
        check.equal(f"{name}: so does the controller", [create(conf, f"billing.{name}"), create(conf, "billing.salaries")], [OK, DENIED])
        check.equal(f"{name}: so does the console", console_topics(token(groups)), {"billing.invoices"})
    check.equal("the next console session inherits no groups", console_topics(token([])), set())
    for name, groups in ("5,000 groups", [str(i) for i in range(5000)]), ("an object", {"billing": 1}), ("a number", ["billing", 7]):
        check.equal(f"a claim with {name} is refused", login(token(groups)), None)
    line = login(token(["billing"]))
    check.equal("reauthentication replaces the groups", [describe(line), describe(login(token([]), line=line))], [OK, DENIED])
    says(check, "the Java client creates a topic through a claimed group", "Created topic", command_as(jwt=token(both))(
        "kafka-topics --create --topic billing.java", program=KAFKA,
        JAVA_TOOL_OPTIONS=f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://{os.getcwd()}/jwt"))


def delegation_tokens(check):
    command = "delegation-tokens --create --max-life-time-period -1"
    says(check, "a denied group cannot be shed with a delegation token", "authorization failed", command_as(jwt=token(["contractors"]))(command).lower())
    token_id, hmac = re.search(r"(\S{22})\s+(\S{80,})\s+User:carol", must(command_as(jwt=token(["billing"]))(command))).groups()
    until(lambda: token_id in command_as(jwt=token([]))("delegation-tokens --describe"), 15)
    line, scram = logins.Line(CLIENTS), logins.Scram("sha512", token_id, hmac, more=",tokenauth=true")
    line.handshake("SCRAM-SHA-512")
    line.token(scram.proof(line.token(scram.first)[2]))
    check.equal("a delegation token has listed groups, but no claimed ones", [describe(line, "old"), describe(line)], [OK, DENIED])


def external(**changes):
    return describe(login(oauth.token(".", **{"typ": "Bearer", "sub": "x", "preferred_username": "alice", **changes}), EXTERNAL))


def strimzi(check):
    for wanted, changes in [(OK, {"aud": "other", "iat": None, "scope": ""}), (DENIED, {"preferred_username": "eve", "sub": "alice"}),
                            (OK, {"preferred_username": "eve", "groups": ["billing"]}), (OK, {"preferred_username": None, "client_id": "app"}),
                            ("refused", {"preferred_username": None}), ("refused", {"typ": "ID"}), ("refused", {"iss": "other"}),
                            ("refused", {"iat": None, "exp": int(time.time()) - 2}), ("refused", {"how": "stranger/RS256"})]:
        check.equal(f"Strimzi: {changes} gives {wanted}", external(**changes), wanted)
    stop(check, "broker")
    says(check, "the page's file is valid", "exit 0", run("server -t broker"))
    for option in ('custom.claim.check="@.a"', "introspection.endpoint.uri=x", "chek.audience=true", "check.audience=true", "check.issuer=maybe",
                   "access.token.is.jwt=false", 'groups.claim="$..roles"', 'jwks.expiry.seconds="1"'):
        Path("bad").write_text(node_file("broker").replace('"$.groups";', f'"$.groups" oauth.{option};'))
        output = run("server -t bad")
        check.equal(f"oauth.{option} is refused", [f"oauth.{option.split('=')[0]} " in output, output.endswith("exit 1")], [True, True])
    says(check, "also from the environment", "oauth.custom.claim.check is not supported", run("server -t broker", OAUTH_CUSTOM_CLAIM_CHECK="@.a"))
    says(check, "an invalid list in the file is refused", "Invalid member", run("server -t broker --override rookery.user.group.a.members=a"))
    start("broker", OAUTH_CHECK_AUDIENCE="true", OAUTH_CLIENT_ID="node", KAFKA_OPTS="-Doauth.jwks.refresh.seconds=1 -Doauth.jwks.expiry.seconds=5")
    check.equal("lists survive a restart; the environment turns on the audience check", [external(aud="node"), external()], [OK, "refused"])
    os.rename("jwks.json", "away")
    check.eventually("keys expire while the issuer fails", lambda: external(aud="node"), "refused", 15)
    os.rename("away", "jwks.json")
    check.eventually("and return with it", lambda: external(aud="node"), OK, 15)


def leaving(check):
    for name in "broker", "controller":
        stop(check, name)
        for action in "inspect", "give-back":
            says(check, f"{action} warns on the {name}", "ignore Group: ACLs, including DENY", run(f"storage {action} -c {name}"))


@pytest.mark.filterwarnings("ignore::DeprecationWarning")  # the legacy AlterConfigs is under test
def test_user_groups(kafka_libs, namespace, scratch, check):
    oauth.make_keys(scratch)
    oauth.openssl("req", "-x509", "-key", "rsa.key", "-subj", "/O=x/CN=dave", "-addext", f"subjectAltName=IP:{HOST}", "-out", "cert.pem")
    Path("both.pem").write_text(Path("rsa.key").read_text() + Path("cert.pem").read_text())
    oauth.Issuer.folder = scratch
    threading.Thread(target=http.server.ThreadingHTTPServer((HOST, ISSUER), oauth.Issuer).serve_forever, daemon=True).start()
    for name in FILES:
        Path(name).write_text(node_file(name))
        must(run(f"storage format -t AAAAAAAAAAAAAAAAAAAAAQ -c {name}"))
        start(name)
    for case in follow_the_page, lists, permissions, claims, delegation_tokens, strimzi, leaving:
        case(check)
