"""Key stores and trust stores as people have them: store_cases.py on a rookery node, and on Kafka's engine factory.

The same Python peer shakes hands with both, so an outcome is what that peer saw.
"""
import os
import socket
import ssl
import subprocess
import threading
from pathlib import Path

import pytest

import isolation
import store_cases
from cluster import INTEROP, ROOKERY, sh
from command import background, rookery
from node import Node
from raw import API_VERSIONS, Closed, Conn
from store_files import names, pem_bytes, permissive, save
from waiting import until

PATIENCE = 60


def properties(settings):
    def escaped(text):
        text = text.replace("\\", "\\\\").replace("\n", "\\n")
        return "".join(c if c.isascii() else f"\\u{ord(c):04x}" for c in text)
    return "".join(f"{key}={escaped(value)}\n" for key, value in settings.items())


def shown_to(context, to):
    """The names of the certificates that the server shows; None unless it answers a request."""
    try:
        with Conn(to, PATIENCE) as c:
            c.s = context.wrap_socket(c.s)
            chain = [names[pem_bytes(shown.public_bytes())] for shown in c.s._sslobj.get_unverified_chain()]
            c.send(API_VERSIONS, 0, b"")
            return chain if c.s.recv(4) else None
    except (ssl.SSLError, ConnectionError, Closed):
        return None


def probe(case, to):
    if case.clients:
        return "admits " + (" ".join(c.name for c in case.clients if shown_to(c.context(ssl.PROTOCOL_TLS_CLIENT), to)) or "nobody")
    context = permissive(ssl.PROTOCOL_TLS_CLIENT)
    if case.suites:
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(case.suites)
    return "shows " + " ".join(shown_to(context, to) or ["nothing"])


class Server(threading.Thread):
    """Shows a certificate to one client, and notes whether that client goes on to send something."""

    def __init__(self, identity):
        super().__init__(daemon=True)
        self.context, self.outcome = identity.context(ssl.PROTOCOL_TLS_SERVER), "no client came"
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.start()

    def run(self):
        with self.listener:
            while self.outcome == "no client came":
                connection = self.listener.accept()[0]
                try:
                    if connection.recv(1, socket.MSG_PEEK):  # not just a test of the port
                        with self.context.wrap_socket(connection, server_side=True) as s:
                            self.outcome = "connects" if s.recv(1) else "rejects"
                except OSError:
                    self.outcome = "rejects"


class Kafka:
    def __init__(self, libs):
        command = ["java", "-Xmx300m", "-XX:-UsePerfData", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", libs + "/*",
                   f"-Dlog4j2.configurationFile={INTEROP}/kafka/log4j2.properties", INTEROP + "/java/Stores.java"]
        self.jvm = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=open("jvm.log", "w"), text=True)
        self.said = ""

    def ask(self, *words):
        print(*words, sep="\t", file=self.jvm.stdin, flush=True)
        self.said = self.jvm.stdout.readline().strip()
        assert self.said, "the JVM has ended; see jvm.log"
        return self.said

    def rewritten(self, jks, kind):
        assert self.ask("convert", save(jks), "rewritten", kind) == "done", self.said
        with open("rewritten", "rb") as f:
            return f.read()

    def outcome(self, case):
        path = save(properties(case.settings))
        if case.server:
            server = Server(case.server)
            if self.ask("dial", path, case.host, server.port) != "done":
                return "refused"
            server.join(PATIENCE)
            return server.outcome
        answer = self.ask("serve", path)
        return probe(case, int(answer.split()[1])) if answer.startswith("port") else "refused"


def run_node(node, case):
    clients = f"PLAINTEXT://127.0.0.1:{node.port},SSL://127.0.0.1:{node.port + 2}"
    node.configure(f"listeners={clients},CONTROLLER://127.0.0.1:{node.port + 1}\nadvertised.listeners={clients}\n"
                   "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT\n" + properties(case.settings))
    outcome = probe(case, node.port + 2) if node.start(PATIENCE) else "refused" if node.status() == 1 else f"ended with {node.status()}"
    node.stop()
    return outcome, node.words()


def check_node(node, case, check):
    """The start, -t and inspect agree, and each has the case's words once and no other warning about TLS."""
    outcome, log = run_node(node, case)
    wrong = [] if outcome == case.outcome else [f"wanted '{case.outcome}', got '{outcome}'"]
    texts = {"the start": log}
    for name, command in ("-t", "server -t"), ("inspect", "storage inspect --config"):
        got = rookery(command, node.properties)
        texts[name] = got.text
        if got.status != (case.outcome == "refused"):
            wrong.append(f"{name} ends with {got.status}")
    for name, text in texts.items():
        lines = [x for x in text.splitlines() if "ssl." in x and "TLS handshake failed" not in x
                 and any(level in x for level in ("WARN", "ERROR", "Warning:", "would not start:"))]
        if len(lines) != len(case.says) or not all(any(words in x for x in lines) for words in case.says):
            wrong.append(f"{name} says {lines}")
    if case.logs not in log:
        wrong.append(f"the log lacks '{case.logs}'")
    check(case.name, not wrong, "; ".join(wrong))


def check_client(case, check):
    """The first command uses the TLS code with which nodes dial each other; the second uses librdkafka."""
    for command in "broker-api-versions", "console-consumer --topic t":
        server = Server(case.server)
        client = background("client.log", f"{command} --bootstrap-server {case.host}:{server.port} --command-config",
                            save("security.protocol=SSL\n" + properties(case.settings)))
        until(lambda: not server.is_alive() or client.poll() is not None, PATIENCE)
        server.join(1)
        client.kill()
        client.wait()
        if not check.equal(f"{case.name} ({command.split()[0]})", server.outcome, case.outcome):
            print(Path("client.log").read_text())


def run_cases(folder, port, check, kafka=None):
    if isolation.private_mounts:  # the names that the cases connect to
        Path("hosts").write_text(f"127.0.0.1 localhost {os.uname().nodename} broker.kafka a.broker.kafka broker.example.test kafka\n")
        sh("mount", "--bind", "hosts", "/etc/hosts")
    node = Node(ROOKERY, folder, port)
    assert node.format()[0] == 0
    for case in store_cases.cases(kafka and kafka.rewritten):
        if case.host != "127.0.0.1" and not isolation.private_mounts:
            check.skip(case.name, "no mount namespaces")
            continue
        if case.server:
            check_client(case, check)
        else:
            check_node(node, case, check)
        if kafka:
            what = f"{case.name}: Kafka {'differs, as documented' if case.kafka else 'agrees'}"
            if not check.equal(what, kafka.outcome(case), case.kafka or case.outcome):
                print(kafka.said)


def test_rookery(scratch, port, check):
    run_cases(scratch, port, check)


@pytest.mark.long
def test_beside_kafka(kafka_libs, scratch, port, check):
    run_cases(scratch, port, check, Kafka(kafka_libs))
