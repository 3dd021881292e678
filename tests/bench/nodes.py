"""nodes.py - starts every server that a benchmark measures, in a new folder below the working directory."""
import base64
import contextlib
import glob
import itertools
import os
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import raw
import schema
from cluster import INTEROP, KAFKA, ROOKERY, libs, sh
from hardware import CloudVolume
from machine import process_cpu, resident_mb, thread_cpu, unfreed_bytes

BUILD = os.path.dirname(ROOKERY)
PORT, CONTROLLER_PORT, TLS_PORT, SASL_PORT = 9092, 9093, 9094, 9096
PATIENCE_S, VOLUME_GB = 300, 100
networks = itertools.cycle(range(1, 255))


def wait_for(what, condition, interval=0.01):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(f"waited {PATIENCE_S} s for {what}")
        time.sleep(interval)


def with_listener(name, protocol, address, advertised=None):
    """The settings that add one listener."""
    plain = f"PLAINTEXT://{{host}}:{PORT}"
    return (f"listeners={plain},CONTROLLER://{{host}}:{CONTROLLER_PORT},{name}://{address}",
            f"advertised.listeners={plain},{name}://{advertised or address}",
            f"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,{name}:{protocol}")


def with_users(*users):
    """The settings for an authorizer and PLAIN logins with the password "secret". Anonymous clients are super users."""
    return (*with_listener("USERS", "SASL_PLAINTEXT", f"{{host}}:{SASL_PORT}"), "sasl.enabled.mechanisms=PLAIN",
            "listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
            + " ".join(f"user_{user}=secret" for user in users) + ";",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")


class Node:
    """One process of a Server."""

    def __init__(self, server, id, fs):
        self.server, self.id, self.host, self.process = server, id, f"{server.network}.{id}", None
        self.config, self.log = Path(server.folder, f"{id}.properties"), Path(server.folder, f"{id}.log")
        self.volume = fs and CloudVolume(f"{server.folder}/volume{id}", fs, VOLUME_GB)
        self.data = f"{self.volume.at if self.volume else server.folder}/data{id}"

    def configure(self, *lines):
        """Later lines override earlier ones. {host} stands for the node's address."""
        with self.config.open("a") as f:
            f.writelines(line.replace("{host}", self.host) + "\n" for line in lines)

    def format(self, *options):
        tool = [KAFKA, "kafka-storage"] if self.server.kind == "kafka" else [self.server.program, "storage"]
        sh(*tool, "format", "-t", self.server.cluster_id, "-c", self.config, *options)

    def launch(self):
        argv = [self.server.program, "server"]
        if self.server.kind == "kafka":
            argv = ["java", "-Xmx1g", "-Xms1g", "-XX:-UsePerfData", "-cp", f"{libs()}/*",
                    f"-Dlog4j2.configurationFile={INTEROP}/kafka/log4j2.properties", "kafka.Kafka"]
        with self.log.open("a") as log:
            self.process = subprocess.Popen([*argv, self.config], stdout=log, stderr=log, env=os.environ | self.server.env)

    def connect(self, port=PORT):
        return schema.Client(port, PATIENCE_S, host=self.host)

    def ready(self):
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.server.kind} exited: {self.log.read_text()[-1000:]}")
        with contextlib.suppress(OSError, raw.Closed), self.connect() as c:
            return len(c.metadata()[0]) == len(self.server.nodes)

    def stop(self, sig=signal.SIGTERM):
        if self.process:
            self.process.send_signal(sig)
            status, self.process = self.process.wait(PATIENCE_S), None
            if sig == signal.SIGTERM and status not in (0, 128 + sig):
                raise RuntimeError(f"{self.server.kind} stopped with status {status}")


class Server:
    """A running cluster of one kind, on loopback addresses of its own. With fs, each node has a volume without limits yet."""

    def __init__(self, kind, build, count=1, settings=(), env=(), fs=None, tls=False):
        self.kind, self.program, self.env, self.nodes = kind, f"{build}/rookery", dict(env), []
        self.folder, self.network = tempfile.mkdtemp(prefix=f"{kind}-", dir=os.getcwd()), f"127.0.{next(networks)}"
        self.nodes = [Node(self, i + 1, fs) for i in range(count)]
        self.node, self.volume = self.nodes[0], self.nodes[0].volume
        self.cluster_id = base64.urlsafe_b64encode(b"\1" + os.urandom(15)).decode().rstrip("=")
        self.address, self.connect = f"{self.node.host}:{PORT}", self.node.connect
        try:
            settings = [*self.defaults(tls), *settings]
            for node in self.nodes:
                node.configure(f"node.id={node.id}", f"log.dirs={node.data}", *settings)
                node.format()
            self.start()
        except BaseException:
            self.close()
            raise

    def defaults(self, tls):
        listeners, count = f"PLAINTEXT://{{host}}:{PORT}", len(self.nodes)
        yield from ("process.roles=broker,controller", "controller.listener.names=CONTROLLER", f"advertised.listeners={listeners}",
                    f"listeners={listeners},CONTROLLER://{{host}}:{CONTROLLER_PORT}", "auto.create.topics.enable=false",
                    "controller.quorum.voters=" + ",".join(f"{n.id}@{n.host}:{CONTROLLER_PORT}" for n in self.nodes),
                    f"offsets.topic.replication.factor={count}", f"min.insync.replicas={min(count, 2)}",
                    "group.initial.rebalance.delay.ms=0", "log.initial.task.delay.ms=0",
                    "log.segment.delete.delay.ms=200", "log.retention.check.interval.ms=5000")
        for topic in "transaction.state.log", "share.coordinator.state.topic":
            yield from (f"{topic}.replication.factor={count}", f"{topic}.min.isr=1")
        if self.kind == "caching":
            yield "log.write.caching=true"
        if tls:
            yield from with_listener("SSL", "SSL", f"{{host}}:{TLS_PORT}")
            yield from self.make_certificate()

    def make_certificate(self):
        """Returns the nodes' settings, and writes the clients' to tls.properties."""
        key, certificate = Path(self.folder, "key.pem"), Path(self.folder, "certificate.pem")
        sh("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=node", "-keyout", key, "-out", certificate,
           "-addext", "subjectAltName=" + ",".join(f"IP:{n.host},DNS:{n.host}" for n in self.nodes))
        key.write_text(key.read_text() + certificate.read_text())
        trust = ["ssl.truststore.type=PEM", f"ssl.truststore.location={certificate}"]
        Path(self.folder, "tls.properties").write_text("\n".join(["security.protocol=SSL", *trust, ""]))
        return [*trust, "ssl.keystore.type=PEM", f"ssl.keystore.location={key}", "inter.broker.listener.name=SSL"]

    def start(self):
        for node in self.nodes:
            node.launch()
        wait_for("the start", lambda: all(node.ready() for node in self.nodes), 0.05 if self.kind == "kafka" else 0.002)

    def stop(self, sig=signal.SIGTERM):
        for node in self.nodes:
            node.stop(sig)

    def close(self):
        if not os.path.exists(self.folder):
            return
        volumes = [node.volume for node in self.nodes if node.volume]
        for volume in volumes:
            volume.limit(0, 0, 0)
        self.stop(signal.SIGKILL)
        for volume in volumes:
            volume.close()
        shutil.rmtree(self.folder)

    def admin(self, command, *options):
        return sh(self.program, command, "--bootstrap-server", self.address, *options)

    def create(self, topic, partitions=1, *configs):
        """Every node has a replica, and the nodes lead the partitions in turn."""
        count = len(self.nodes)
        assigned = [[(p + i) % count + 1 for i in range(count)] for p in range(partitions)]
        with self.connect() as c:
            code = c.create(topic, configs=[config.split("=", 1) for config in configs], assigned=assigned)
            if code or not c.wait_leader(topic, partitions, PATIENCE_S, count):
                raise RuntimeError(f"cannot create {topic}: {raw.name(code)}")
        return topic

    def delete(self, topic):
        """Waits for the files to go, so that the next turn does not pay for it."""
        with self.connect() as c:
            c.delete_topic(topic)
        wait_for(f"the deletion of {topic}", lambda: not any(
            glob.glob(f"{node.data}/{topic}-*") or unfreed_bytes(node.process.pid) for node in self.nodes), 0.1)

    def pids(self):
        return [node.process.pid for node in self.nodes if node.process]

    def cpu(self):
        return sum(map(process_cpu, self.pids()))

    def loop_cpu(self):
        """CPU seconds of the first threads, which are rookery's event loops."""
        return sum(int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) for pid in self.pids()) / 1e9

    def rss_mb(self):
        return max(map(resident_mb, self.pids()))

    def compiler_threads(self):
        """The just-in-time compiler threads of the JVMs."""
        return {thread: cpu for pid in self.pids() if self.kind == "kafka" for thread, cpu in thread_cpu(pid, "CompilerThre").items()}

    def compiler_cpu(self):
        return sum(self.compiler_threads().values())

    def nice_compiler(self, nice):
        for thread in self.compiler_threads():
            with contextlib.suppress(PermissionError, ProcessLookupError):
                os.setpriority(os.PRIO_PROCESS, thread, nice)

    def await_idle_compiler(self):
        """Waits up to 10 s for the JVM to finish the compilations that it has queued."""
        for _ in range(100 if self.kind == "kafka" else 0):
            before = self.compiler_cpu()
            time.sleep(0.1)
            if self.compiler_cpu() - before < 0.005:
                break
