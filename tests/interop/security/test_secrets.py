"""A node gets twenty secrets in different ways. None appears in its log, responses, metrics or core dump, or in a command's output."""
import ctypes
import os
import re
import resource
import signal
import time
from pathlib import Path

import pytest

from cluster import ROOKERY
from command import Result, count, rookery, tool
from node import Node, page
from protected import PLAIN, SCRAM, certificate, java_login, listeners, openssl, read, write

MARK = "HuSh7"  # every secret contains it, and nothing else does
PROVIDER = "org.apache.kafka.common.config.provider"


def config(scratch, port):
    certificate("node", "/CN=node")
    openssl(f"pkcs12 -export -name node -in node.pem -passout pass:{MARK}01 -out node.p12")
    write("node.pem", openssl(f"pkcs8 -topk8 -in node.key -passout pass:{MARK}02"), read("node.crt"))
    openssl(f"pkcs12 -export -in node.crt -inkey node.key -passout pass:{MARK}03 -out trust.p12")
    write("ca.pem", read("node.crt"))
    os.mkdir("dir")
    Path("dir/word").write_text(f"{MARK}04")
    write("words", f"word={MARK}05")
    os.environ["ROOKERY_WORD"] = f"{MARK}06"
    return f"""{listeners(port, TLS="SSL", LOGIN="SASL_SSL")}
rookery.http.listeners=127.0.0.1:{port + 4}
rookery.audit=true
ssl.keystore.location=node.p12
ssl.keystore.password={MARK}01
ssl.truststore.location=trust.p12
ssl.truststore.password={MARK}03
listener.name.login.ssl.keystore.location=node.pem
listener.name.login.ssl.keystore.password=
listener.name.login.ssl.key.password={MARK}02
listener.name.tls.ssl.keystore.key={"".join(read("node.key").splitlines())}
listener.name.tls.ssl.keystore.certificate.chain={"".join(read("node.crt").splitlines())}
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
config.providers=file,env,dir
config.providers.file.class={PROVIDER}.FileConfigProvider
config.providers.env.class={PROVIDER}.EnvVarConfigProvider
config.providers.dir.class={PROVIDER}.DirectoryConfigProvider
listener.name.login.plain.sasl.jaas.config={PLAIN} username="node" password="{MARK}07" user_alice="{MARK}08" \
user_dir="${{dir:{scratch}/dir:word}}" user_file="${{file:{scratch}/words:word}}" user_env="${{env:ROOKERY_WORD}}";
listener.name.login.scram-sha-512.sasl.jaas.config={SCRAM} username="node" password="{MARK}09";
sasl.oauthbearer.client.credentials.client.secret={MARK}10
sasl.oauthbearer.assertion.private.key.passphrase={MARK}11
ssl.keystore.passwort={MARK}12
listener.name.nowhere.ssl.key.password={MARK}13
some.plugin.api.key={MARK}14"""


def commands(node):
    """Yields the results of commands with valid, invalid and unknown secrets."""
    def produce(seconds, *lines):
        return Result("timeout", "-s", "KILL", seconds, ROOKERY, "console-producer", "--bootstrap-server", f"127.0.0.1:{node.port + 3}",
                      "--topic", "t", "--command-config", write("client", *lines), input="x\n")

    yield tool(node, f"configs --alter --entity-type users --entity-name bob --add-config SCRAM-SHA-512=[password={MARK}15]")
    for change in (f"listener.name.login.ssl.truststore.password={MARK}03", f"listener.name.login.ssl.key.password={MARK}16",
                   f'listener.name.login.scram-sha-512.sasl.jaas.config={SCRAM} password="{MARK}17";', f"other.api.key={MARK}18"):
        yield tool(node, "configs --alter --entity-type brokers --entity-name 1 --add-config", change)
    yield tool(node, f"configs --alter --entity-type topics --entity-name t --add-config no.such.key={MARK}18")
    yield tool(node, "configs --describe --all --entity-type brokers --entity-name 1")
    yield tool(node, "configs --describe --entity-type users")
    for user, number in ("alice", "08"), ("dir", "04"), ("file", "05"), ("env", "06"):
        yield produce(60, *java_login("PLAIN", user, MARK + number)).require()
    yield produce(60, *java_login("SCRAM-SHA-512", "bob", f"{MARK}15")).require()
    yield produce(5, *java_login("PLAIN", "alice", f"{MARK}19"))
    yield produce(5, *java_login("SCRAM-SHA-512", "bob", f"{MARK}20"))
    yield produce(5, read("client").replace(f'"{MARK}20"', f"{MARK}20"))


def crash(node, how):
    """SIGABRT goes to the main thread, and another signal to the last thread."""
    pid = node.server.pid
    thread = pid if how == signal.SIGABRT else max(map(int, os.listdir(f"/proc/{pid}/task")))
    assert ctypes.CDLL(None).tgkill(pid, thread, how) == 0
    node.server.wait(60)


@pytest.mark.parametrize("how", [signal.SIGABRT, signal.SIGSEGV, signal.SIGBUS], ids=lambda how: how.name)
def test_secrets(scratch, port, check, how):
    def hides(what, text):
        secrets = MARK + "|" + re.escape(read("node.key").splitlines()[1])
        check.equal(f"{what} has no secret ({len(text)} bytes)", [text[max(0, m.start() - 60):m.end() + 2] for m in re.finditer(secrets, text)], [])

    node = Node(ROOKERY, scratch, port, config(scratch, port))
    hides("the output of format", node.format()[1])
    hides("--print-config", rookery("server --print-config", node.properties).text)
    check.says("-t finds nothing wrong", got := rookery("server -t", node.properties), 0)
    hides("-t", got.text)
    limit = resource.getrlimit(resource.RLIMIT_CORE)[1]
    resource.setrlimit(resource.RLIMIT_CORE, (limit, limit))
    assert node.start(), node.words()
    hides("the output of commands", "".join(got.text for got in commands(node)))
    hides("/metrics", metrics := page(f"127.0.0.1:{port + 4}"))
    check.matches("PLAIN authentications are counted", metrics,
                  '^kafka_server_socket_server_metrics_successful_authentication_total{listener="LOGIN",mechanism="PLAIN"} [1-9]')
    write(node.properties, read(node.properties), f"ssl.key.password={MARK}21", f"listener.name.login.ssl.key.password={MARK}22")
    node.server.send_signal(signal.SIGHUP)
    check("a reload notices wrong passwords", node.said("the previous one stays in use", seconds=10))
    node.server.send_signal(signal.SIGQUIT)
    time.sleep(1)
    crash(node, how)
    hides("the log", node.words())
    core, pattern = next(Path().glob("core*"), None), read("/proc/sys/kernel/core_pattern").strip()
    if core:
        hides("a core dump", core.read_text("latin-1"))
        check.equal("it shows where the node was", count(" host_run ", Result("gdb", "-batch", "-ex", "thread apply all bt", ROOKERY, core).text), 1)
    elif re.fullmatch("core[^/]*", pattern) and limit == resource.RLIM_INFINITY:
        check.no("the signal leaves a core dump")
    else:
        check.skip("a core dump", f"the kernel writes none here: core_pattern is {pattern}, and the size limit is {limit}")
