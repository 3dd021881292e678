"""stores.py ROOKERY FOLDER PORT both|ours - runs store_cases.py against a rookery node and against Kafka's engine factory.

The same Python peer shakes hands with both, so an outcome is what that peer saw."""
import os
import socket
import ssl
import struct
import subprocess
import sys
import threading
import time
import store_cases
from store_files import names, pem_bytes, permissive, save

INTEROP = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
rookery, folder, port, sides = sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4]
TLS_PORT, PATIENCE = port + 2, 60
API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)
os.chdir(folder)


def check(what, good, detail):
    print(f"ok   stores: {what}" if good else f"FAIL stores: {what}: {detail}", flush=True)


def properties(settings):
    def escaped(text):
        text = text.replace("\\", "\\\\").replace("\n", "\\n")
        return "".join(c if c.isascii() else f"\\u{ord(c):04x}" for c in text)
    return "".join(f"{key}={escaped(value)}\n" for key, value in settings.items())


def shown_to(context, to):
    """The names of the certificates that the server shows; None unless it answers a request."""
    try:
        with context.wrap_socket(socket.create_connection(("127.0.0.1", to), PATIENCE)) as s:
            chain = [names[pem_bytes(c.public_bytes())] for c in s._sslobj.get_unverified_chain()]
            s.sendall(API_VERSIONS)
            return chain if s.recv(4) else None
    except (ssl.SSLError, ConnectionError):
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
    def __init__(self):
        command = ["java", "-Xmx300m", "-XX:-UsePerfData", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", os.environ["KAFKA_LIBS"] + "/*",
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


def node_properties(case):
    with open("server.properties") as f:
        base = "".join(line for line in f if not line.startswith(("listeners=", "advertised.")))
    clients = f"PLAINTEXT://127.0.0.1:{port},SSL://127.0.0.1:{TLS_PORT}"
    return save(f"{base}listeners={clients},CONTROLLER://127.0.0.1:{port + 1}\nadvertised.listeners={clients}\n"
                "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT\n" + properties(case.settings), ".properties")


def listens(node):
    deadline = time.monotonic() + PATIENCE
    while node.poll() is None and time.monotonic() < deadline:
        with socket.socket() as s:
            if s.connect_ex(("127.0.0.1", TLS_PORT)) == 0:
                return True
        time.sleep(0.005)
    return False


def run_node(case, path):
    with open("node.log", "w") as log:
        node = subprocess.Popen([rookery, "server", path], stdout=log, stderr=log)
    try:
        outcome = probe(case, TLS_PORT) if listens(node) else "refused" if node.poll() == 1 else f"ended with {node.poll()}"
    finally:
        node.terminate()
        node.wait()
    with open("node.log") as log:
        return outcome, log.read()


def check_node(case):
    """The start, -t and inspect agree, and each has the case's words once and no other warning about TLS."""
    path = node_properties(case)
    outcome, log = run_node(case, path)
    wrong = [] if outcome == case.outcome else [f"wanted '{case.outcome}', got '{outcome}'"]
    texts = {"the start": log}
    for name, command in ("-t", ["server", "-t"]), ("inspect", ["storage", "inspect", "--config"]):
        done = subprocess.run([rookery, *command, path], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        texts[name] = done.stdout
        if done.returncode != (case.outcome == "refused"):
            wrong.append(f"{name} ends with {done.returncode}")
    for name, text in texts.items():
        lines = [x for x in text.splitlines() if "ssl." in x and "TLS handshake failed" not in x
                 and any(level in x for level in ("WARN", "ERROR", "Warning:", "would not start:"))]
        if len(lines) != len(case.says) or not all(any(words in x for x in lines) for words in case.says):
            wrong.append(f"{name} says {lines}")
    if case.logs not in log:
        wrong.append(f"the log lacks '{case.logs}'")
    check(case.name, not wrong, "; ".join(wrong))


def check_client(case):
    """The first command uses the TLS code with which nodes dial each other; the second uses librdkafka."""
    for command in ["broker-api-versions"], ["console-consumer", "--topic", "t"]:
        server = Server(case.server)
        with open("client.log", "w") as log:
            client = subprocess.Popen([rookery, *command, "--bootstrap-server", f"{case.host}:{server.port}", "--command-config",
                                       save("security.protocol=SSL\n" + properties(case.settings))], stdout=log, stderr=log)
        deadline = time.monotonic() + PATIENCE
        while server.is_alive() and client.poll() is None and time.monotonic() < deadline:
            server.join(0.01)
        server.join(1)
        client.kill()
        client.wait()
        with open("client.log") as log:
            check(f"{case.name} ({command[0]})", server.outcome == case.outcome, f"wanted '{case.outcome}', got '{server.outcome}': {log.read()}")


def main():
    kafka = Kafka() if sides == "both" else None
    for case in store_cases.cases(kafka and kafka.rewritten):
        if case.host != "127.0.0.1" and not os.environ.get("STORES_HOSTS"):
            print(f"skip stores: {case.name} (no mount namespaces)")
            continue
        (check_client if case.server else check_node)(case)
        if kafka:
            wanted, got = case.kafka or case.outcome, kafka.outcome(case)
            check(f"{case.name}: Kafka {'differs, as documented' if case.kafka else 'agrees'}", got == wanted,
                  f"wanted '{wanted}', got '{got}' ({kafka.said})")
    if kafka:
        kafka.jvm.stdin.close()
        kafka.jvm.wait()


main()
