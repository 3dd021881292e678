"""migration_sites.py: the old and the new cluster of a migration."""
import os
import subprocess

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

import cluster
import guarded
from cluster import BROKER, INTEROP, ROOKERY, Cluster, Member, sh
from redpanda import Redpanda
from waiting import until

ZOOKEEPER = "10.77.0.254:2181"


class LegacyBroker(Member):
    def format(self):
        lines = [f"broker.id={self.id}", f"listeners=PLAINTEXT://{self.addr}:{BROKER}", f"log.dirs={self.data}", "zookeeper.connect=" + ZOOKEEPER,
                 "zookeeper.connection.timeout.ms=120000", "zookeeper.session.timeout.ms=40000", *self.cluster.lines, "min.insync.replicas=1",
                 "offsets.topic.replication.factor=2", "transaction.state.log.replication.factor=2", "transaction.state.log.min.isr=1"]
        with open(self.properties, "w") as f:
            f.write("\n".join(lines) + "\n")

    def argv(self):
        return [*self.cluster.jvm, "kafka.Kafka", self.properties]


class LegacyCluster(Cluster):
    member = LegacyBroker

    def __init__(self, folder, version, lines):
        super().__init__(folder, ["kafka"] * 2, lines=lines)
        self.jvm = ["java", "-Xmx384m", *self.java, "-cp", sh(f"{INTEROP}/kafka/fetch-legacy", version).strip() + "/*"]
        self.zookeeper = subprocess.Popen(
            [*self.jvm, "-Dzookeeper.jmx.log4j.disable=true", "-Dzookeeper.admin.enableServer=false", "org.apache.zookeeper.server.ZooKeeperServerMain",
             ZOOKEEPER.split(":")[1], f"{folder}/zookeeper"], stdout=open(f"{folder}/zookeeper.log", "w"), stderr=subprocess.STDOUT)


class Site:
    """A running cluster, and its clients' settings. Queries use librdkafka, because raw.py's versions are too new for Kafka 2.1."""

    def __init__(self, nodes, cluster_id, proxy=None):
        """With a proxy, only run() goes to the nodes directly."""
        self.nodes, self.secured, self.proxy = nodes, isinstance(nodes, guarded.GuardedCluster), proxy
        self.hosts = [proxy.hosts[m.addr] if proxy else m.addr for m in nodes.members]
        self.bootstrap = ",".join(f"{host}:{BROKER}" for host in self.hosts)
        cluster.CLUSTER = cluster_id
        nodes.format()
        for m in nodes.members:
            m.start()
        self.admin = AdminClient(self.settings("admin"))
        assert until(lambda: len(self.metadata("brokers")) == len(nodes.members), 300), nodes[1].words()[-2000:]

    def metadata(self, part):
        try:
            return getattr(self.admin.list_topics(timeout=5), part)
        except KafkaException:
            return {}

    def settings(self, user):
        return {"bootstrap.servers": self.bootstrap, "log_level": 0, **(guarded.as_user(user, self.nodes.keys.ca) if self.secured else {})}

    def properties(self, user):
        path = f"{self.nodes.folder}/{user}.client"
        if not os.path.exists(path):
            if self.secured:
                guarded.java(user, self.nodes.keys.ca, path)
            with open(path, "a") as f:
                f.write(f"bootstrap.servers={self.bootstrap}\n")
        return path

    def run(self, command, *argv):
        return sh(ROOKERY, command, "--bootstrap-server", self.nodes.bootstrap(), *self.nodes.admin, *argv)

    def add_user(self, user):
        self.run("configs", "--alter", "--user", user, "--add-config", f"SCRAM-SHA-512=[password={guarded.secret(user)}]")

    def allow(self, user, operations, *resource):
        self.run("acls", "--add", "--allow-principal", "User:" + user, *(w for o in operations.split() for w in ("--operation", o)), *resource)


def start_sites(folder, source):
    # The long session keeps JVMs on a busy machine in the cluster.
    lines = ["auto.leader.rebalance.enable=false", "broker.session.timeout.ms=30000", "log.cleaner.dedupe.buffer.size=4000000"]
    legacy = source.startswith("2.")
    kind, _, redpanda = source.replace("redpanda", "rookery").partition("-")
    old = LegacyCluster(f"{folder}/old", source, lines) if legacy else guarded.GuardedCluster(f"{folder}/old", [kind] * 3, lines=lines)
    new = (Cluster if legacy else guarded.GuardedCluster)(f"{folder}/new", ["rookery"] * 3, flat=True)
    return Site(old, "AAAAAAAAAAAAAAAAAAAAAQ", Redpanda(old, redpanda) if redpanda else None), Site(new, "AAAAAAAAAAAAAAAAAAAAAg")
