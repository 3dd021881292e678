"""AlterConfigs does not amount to super user, and config providers leak nothing and block nothing.

rookery security grants what it says, and removes a user completely.
"""
import os
import re
from pathlib import Path

import pytest

import logins
from cluster import CLUSTER, ROOKERY
from command import Result, background, count, rookery
from protected import read, write
from waiting import until

HIDDEN, PROVIDER = "hush4711", "org.apache.kafka.common.config.provider"
PROPERTIES = "node/server.properties"


@pytest.fixture(autouse=True)
def files(port, scratch):
    """What rookery security init writes, with config providers, and with a SASL_PLAINTEXT listener on port + 3."""
    folder = f"{scratch}/cluster/127.0.0.1-{port}"
    rookery(f"security init cluster --hosts 127.0.0.1:{port} --at", folder).require()
    os.symlink(folder, "node")
    os.symlink("cluster/admin", "admin")
    os.mkdir("secrets")
    os.environ.update(HIDDEN=HIDDEN, ROOKERY=ROOKERY)
    text = re.sub(r"(?m)^(advertised\.)?listeners=.*", rf"\g<0>,RAW://127.0.0.1:{port + 3}", read(PROPERTIES))
    write(PROPERTIES, re.sub(r"(?m)^listener.security.protocol.map=.*", r"\g<0>,RAW:SASL_PLAINTEXT", text),
          "delegation.token.secret.key=a secret for this test", "config.providers=env,file", f"config.providers.env.class={PROVIDER}.EnvVarConfigProvider",
          f"config.providers.file.class={PROVIDER}.FileConfigProvider", f"config.providers.file.param.allowed.paths={scratch}/secrets")


@pytest.fixture
def run(port):
    return lambda user, line: rookery(f"{line} --bootstrap-server 127.0.0.1:{port} --command-config {user}/client.properties")


def start():
    server = background("server.log", "server", PROPERTIES)
    assert until(lambda: "Loaded the cluster's ACLs" in read("server.log")), read("server.log")
    return server


@pytest.fixture
def server(run):
    Result("sh", "node/format.sh").require()
    server = start()
    run("admin", "topics --list").require()
    return server


def add_user(line, **options):
    return rookery(f"security add-user {line} --command-config admin/client.properties", **options)


def test_format(scratch, check):
    command = f"storage format --standalone -t {CLUSTER} -c {PROPERTIES} --scram-file"
    check.says("an empty --scram-file is refused", rookery(command, "/dev/null"), 1, "it contains no credential")
    got = rookery(command, "-", input=HIDDEN + "\n")
    check.equal("a bare password in it is refused and not shown", (got.status, HIDDEN in got.text), (1, False))
    os.chmod(write("spy", "#!/bin/sh", f'echo "$@" > {scratch}/arguments', f'exec {ROOKERY} "$@"'), 0o755)
    got = Result("sh", "node/format.sh", env={**os.environ, "ROOKERY": f"{scratch}/spy"})
    check.equal("format.sh has no password on its command line", (got.status, "password" in read("arguments")), (0, False))


def test_add_user(server, run, check):
    add_user("app --consume t").require()
    acls = run("admin", "acls --list --principal User:app").out
    check.equal("the default group is the user's name, not a prefix", (count("GROUP, name=app, patternType=LITERAL", acls), count("PREFIXED", acls)), (1, 0))
    for n, name in enumerate(("nodes", "*", "ANONYMOUS")):
        check.says(f"add-user {name} is refused", add_user(f"{name} --to refused{n}"), 1)
    check.says("unless nodes is confirmed", add_user("nodes --super-user"), 0)
    check.equal("an ordinary user gets no warning", count("Warning", add_user("ops").require().text), 0)
    password = re.search("^admin.password=(.*\n)", read("cluster/cluster.properties"), re.M)[1]
    check.says("a super user gets one", add_user("admin --password-file /dev/stdin --to admin2", input=password), 0, "Warning: admin has the rights of a node")


def authenticate(port, user, secret, extensions):
    """Returns the connection and the error code of its authentication."""
    line, scram = logins.Line(port), logins.Scram("sha512", user, secret, more=extensions)
    line.handshake("SCRAM-SHA-512")
    response = line.token(scram.first)
    if response[0] == 0:
        response = line.token(scram.proof(response[2]))
    return line, response[0]


def test_delete_user(server, run, port, check):
    add_user("alice --consume own").require()
    run("admin", "acls --add --deny-principal User:alice --operation Read --topic denied").require()
    token = re.search(r"(\S{22})\s+(\S{80,})\s+User:alice", run("alice", "delegation-tokens --create --max-life-time-period -1").require().out)
    credentials = [("alice", re.search("^sasl.password=(.*)", read("alice/librdkafka.conf"), re.M)[1], ""), (*token.groups(), ",tokenauth=true")]
    lines = [authenticate(port + 3, *c)[0] for c in credentials]
    check.equal("the user and the token are served", [line.cluster() for line in lines], ["error 0"] * 2)
    check.says("deleting the user expires the token", add_user("alice --delete"), 0, "alice: 1 delegation tokens have expired")
    check.equal("both open connections are closed", [line.cluster() for line in lines], [None, None])
    check.equal("neither can authenticate again", [authenticate(port + 3, *c)[1] for c in credentials], [58, 58])
    check.says("an administrator does not delete itself halfway", add_user("admin --delete"), 1, "as another administrator")
    add_user("carol").require()
    run("admin", "acls --add --allow-principal User:carol --operation Alter --cluster").require()
    check.says("a user who deletes their own password gets the response",
               run("carol", "configs --alter --entity-type users --entity-name carol --delete-config SCRAM-SHA-512"), 0)
    acls = run("admin", "acls --list --principal User:alice").out
    check.equal("the DENY stays and the ALLOWs go", (count("=DENY", acls), count("=ALLOW", acls)), (1, 0))


def test_dynamic_configs(server, run, scratch, check):
    def alter(user, config, how="add"):
        return run(user, f"configs --alter --entity-type brokers --entity-name 1 --{how}-config {config}")

    add_user("ops").require()
    run("admin", "acls --add --allow-principal User:ops --operation AlterConfigs --cluster").require()
    check.says("AlterConfigs tunes a broker", alter("ops", "log.retention.ms=1000000"), 0)
    for config in ("listener.name.clients.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=file:///keys",
                   "listener.name.clients.ssl.truststore.location=/nonexistent", "config.providers.file.param.allowed.paths=/"):
        check.says(f"but does not set {config}", alter("ops", config), 1, "Only a super user")
    store, prefix = "listener.name.clients.ssl.keystore.location", "errors.deadletterqueue.topic.name.prefix"
    check.says("a refusal shows the placeholder", got := alter("admin", store + "=${env:HIDDEN}"), 1, "${env:HIDDEN}")
    check("the refusal does not show its value", HIDDEN not in got.text)

    # These are valid when they are stored, and invalid at the next start.
    write("secrets/store", f"name={scratch}/node/node.pem")
    write("secrets/pipe", "prefix=dlq.")
    os.symlink("node/ca.pem", "trust")
    configs = {store: f"${{file:{scratch}/secrets/store:name}}", prefix: f"${{file:{scratch}/secrets/pipe:prefix}}",
               "listener.name.nodes.ssl.truststore.location": f"{scratch}/trust"}
    for key, value in configs.items():
        check.says(f"a super user sets {key}", alter("admin", f"{key}={value}"), 0)
    write("secrets/store", f"name={HIDDEN}")
    for name in "secrets/pipe", "trust":
        Path(name).unlink()
        os.mkfifo(name)
    server.kill()
    server.wait()
    start()
    check.says("stored configs that name a pipe do not stop a start", run("admin", "topics --list"), 0)
    until(lambda: count("previous one stays in use.*secrets/store", read("server.log")), 30)
    log = read("server.log")
    check.matches("the log has the cause", log, f"{scratch}/secrets/pipe: it is not a regular file")
    check.matches("the log shows a placeholder", log, re.escape(configs[store]))
    check("the log does not show its value", HIDDEN not in log)
    check.says("a new placeholder for a pipe is refused", alter("admin", f"{prefix}={configs[prefix]}"), 1, "it is not a regular file")
    check.says("the stored one can be deleted", alter("admin", prefix, "delete"), 0)


def test_unmet_demands(check):
    Result("sh", "node/format.sh").require()
    got = rookery("server -t --env", PROPERTIES, env={**os.environ, "KAFKA_CFG_LISTENER_NAME_CLIENTS_SSL_CLIENT_AUTH": "required"})
    check.says("a variable with a foreign prefix is an error", got, 1, "use KAFKA_LISTENER_NAME_CLIENTS_SSL_CLIENT_AUTH")
    got = rookery(f"server {PROPERTIES} --override listener.name.CLIENTS.ssl.client.auth=required")
    check.equal("a listener's name in upper case stops the start", (got.status, count("write listener.name.clients.ssl.client.auth", got.text)), (1, 1))
