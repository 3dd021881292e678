"""production.py: the rehearsal's cluster, set up with the commands of doc/security.md, and the faults that it suffers."""
import contextlib
import os
import runpy
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import ways
from cluster import BROKER, CONTROLLER, ROOKERY, Cluster, Member, sh
from hardware import CloudVolume, compiled, delay_between
from minio import Minio
from schema import Client, encode, errors
from sites import Result
from waiting import until

GP3 = 125, 1, 3000  # MB/s, latency in ms, operations per second
HTTP = 9644
# These take days in production. A client that pauses for longer misses records or loses its state, which fails the rehearsal.
SEGMENT_S, RETENTION_S, EXPIRY_S = 30, 60, 120
SCALED = {
    "log.retention.ms": RETENTION_S * 1000, "log.retention.check.interval.ms": 2000, "log.initial.task.delay.ms": 1000,
    "log.roll.ms": SEGMENT_S * 1000, "log.roll.jitter.ms": SEGMENT_S * 300, "log.segment.bytes": 1 << 20,
    "log.segment.delete.delay.ms": 2000, "rookery.scrub.interval.ms": RETENTION_S * 1000,
    "log.cleaner.dedupe.buffer.size": 1100000, "log.cleaner.io.buffer.load.factor": 0.006,  # about 275 keys
    "log.cleaner.backoff.ms": 1000, "log.cleaner.min.cleanable.ratio": 0.1, "log.cleaner.delete.retention.ms": RETENTION_S * 1000,
    "metadata.log.max.snapshot.interval.ms": 10000, "metadata.max.retention.ms": 20000,
    "offsets.retention.minutes": EXPIRY_S // 60, "offsets.retention.check.interval.ms": 2000,
    "producer.id.expiration.ms": EXPIRY_S * 1000, "producer.id.expiration.check.interval.ms": 2000,
    "transactional.id.expiration.ms": EXPIRY_S * 1000, "transaction.remove.expired.transaction.cleanup.interval.ms": 2000,
    "share.coordinator.state.topic.prune.interval.ms": 10000, "share.coordinator.cold.partition.snapshot.interval.ms": 10000,
    "share.coordinator.snapshot.update.records.per.snapshot": 20, "group.share.record.lock.duration.ms": 15000,
    **{f"group.{kind}.{bound}session.timeout.ms": 10000 for kind in ("consumer", "share") for bound in ("", "min.")},
    **{f"group.{kind}.{bound}heartbeat.interval.ms": 1000 for kind in ("consumer", "share") for bound in ("", "min.")},
    "offsets.topic.num.partitions": 6, "transaction.state.log.num.partitions": 6, "share.coordinator.state.topic.num.partitions": 6,
    "remote.log.manager.task.interval.ms": 2000, "rlmm.config.remote.log.metadata.topic.num.partitions": 6,
    "leader.imbalance.check.interval.seconds": 5, "auto.create.topics.enable": "false",
    "rookery.logging.levels": "storage=DEBUG",  # a line for each compaction
}


def client_config(user):
    """librdkafka's settings, from the files that `rookery security` wrote into the working directory."""
    return runpy.run_path(f"kafka/{user}/kafka_settings.py")["confluent"]


class Host(Member):
    def install(self, fs, gigabytes, lines):
        self.home = os.path.abspath(f"kafka/{self.host}")
        self.volume = CloudVolume(self.data, fs, gigabytes)
        self.volume.limit(*GP3)
        os.symlink(self.data, self.home + "/data")
        with open(self.home + "/server.properties", "a") as properties:
            properties.writelines(line + "\n" for line in lines)
        sh(*self.inside("env", "-C", self.home, f"ROOKERY={ROOKERY}", "sh", "format.sh"))
        sh(*self.inside("env", "-C", self.home, ROOKERY, "server", "-t", "server.properties"))

    def argv(self):
        return ["env", "-C", self.home, "LD_PRELOAD=" + compiled("heap", "-shared", "-fPIC"), ROOKERY, "server", "server.properties"]

    def conn(self, timeout=60, port=BROKER, way=None):
        return Client(port, timeout=timeout, host=self.host, way=way)

    def ask(self, api, version, **request):
        with self.conn() as client:
            return client.ask(api, version, **request)


class Production(Cluster):
    member = Host

    def __init__(self, fs, gigabytes, topics, settings, store):
        """Starts the cluster in the working directory. topics: {name: (partitions, configs)}. store: directory or minio"""
        super().__init__(os.path.abspath("hosts"), ["rookery"] * 3, named=True)
        self.topics, self.removed, self.full_disk_log = list(topics), [], ""
        delay_between(self, 450)
        sh(ROOKERY, "security", "init", "kafka", "--hosts", ",".join(m.host for m in self.members))
        os.mkdir("bucket")
        lines = (Minio(os.path.abspath("bucket"), host=self.net + "254").start().settings() if store == "minio"
                 else ["remote.log.storage.system.enable=true", "rsm.config.storage.root=" + os.path.abspath("bucket")])
        for node in self.members:
            node.install(fs, gigabytes, [*lines, f"rookery.http.listeners=0.0.0.0:{HTTP}", *(f"{k}={v}" for k, v in settings.items())])
        ca = os.path.abspath("kafka/ca.pem")
        ways.tell(os.path.abspath("ways"), {BROKER: {"ca": ca, "login": ["SCRAM-SHA-512", "admin", client_config("admin")["sasl.password"]]},
                                            CONTROLLER: {"ca": ca, "key": self[1].home + "/node.pem"}})
        assert self.start(), self[1].words()
        names = ",".join([*topics, "temporary-*"])
        self.must("security", "add-user", "app", "--to", "kafka/app", "--produce", names, "--consume", names,
                  "--group", "app-*", "--transactional-id", "app-*")
        for name, (partitions, configs) in topics.items():
            assert self.create(name, partitions, **configs) == 0, name
        self.await_recovery()

    def run(self, *words):
        return Result(ROOKERY, *map(str, words), "--bootstrap-server", ",".join(f"{m.host}:{BROKER}" for m in self.members),
                      "--command-config", "kafka/admin/client.properties")

    def must(self, *words):
        result = self.run(*words)
        assert result.status == 0, result
        return result.out

    def await_recovery(self):
        """Every partition has three in-sync replicas and its preferred leader."""
        def recovered():
            time.sleep(0.5)
            for node in self.members:
                assert node.runs(), f"{node.host} has exited: {node.words()[-2000:]}"
            state = self.state(*self.topics).values()
            return state and all(rows and all(leader == replicas[0] and len(isr) == 3 for _, leader, replicas, isr in rows) for rows in state)
        assert self.whole(300) and until(recovered, 300) and self.in_sync(self.topics), "the cluster has not recovered"

    def lead_everything(self, node):
        """Makes the node the leader of all partitions, and with that the coordinator of all groups."""
        replicas = [node.id, *(m.id for m in self.members if m is not node)]
        assert not errors(node.ask("alter_partition_reassignments", 0, topics=[
            {"name": name, "partitions": [{"partition_index": row[0], "replicas": replicas} for row in rows]}
            for name, rows in self.state(*self.topics).items()]))

        def elected():
            node.ask("elect_leaders", 2, topic_partitions=None)
            time.sleep(0.3)
            leaders = set()
            for member in self.members:
                with member.conn() as client:
                    leaders.update(row[1] for _, rows in client.metadata(*self.topics)[1].values() for row in rows)
            return leaders == {node.id}
        assert until(elected), f"{node.host} has not become the leader"

    # Faults. The caller waits for the recovery.

    def rolling_restart(self):
        for node in self.members:
            assert until(lambda: self.run("cluster", "can-stop", node.id).status == 0 or time.sleep(0.5), 300)
            assert node.term(180) == 0, node.words()[-2000:]
            assert node.start(300), node.words()[-2000:]

    def kill_controller(self):
        node = self.active()
        node.kill()
        time.sleep(3)
        node.start()

    def remove_files(self, node):
        """Someone frees space on a stopped node: the metadata log and the largest segments of the archive."""
        assert node.term(180) == 0, node.words()[-2000:]
        segments = sorted(Path(node.data).glob("archive-*/*.log"), key=os.path.getsize)[-3:]
        for path in *segments, Path(node.data, "__cluster_metadata-0/log.mdb"):
            path.unlink()
            self.removed.append(path)
        assert node.start(300), node.words()[-2000:]

    def await_handover(self, node, meanwhile=lambda: None):
        """Another node sees this one in no ISR."""
        def done():
            meanwhile()
            with self[node.id % 3 + 1].conn() as client:
                return not any(node.id in row[3] for _, rows in client.metadata(*self.topics)[1].values() for row in rows)
        assert until(lambda: done() or time.sleep(0.2), 20), f"{node.host} has not given up its roles: {node.words()[-2000:]}"

    def hang_controller_disk(self):
        node = self.active()
        with node.volume.hung():
            self.await_handover(node)
            time.sleep(3)

    def fill_disk(self, node):
        """Another program takes the free space, and whatever retention frees."""
        path, logged = Path(node.data, "ballast"), len(node.words(all=True))

        def take_space():
            for step in 1 << 26, 1 << 21, 1 << 16:
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(ballast.fileno(), path.stat().st_size, step)
        with path.open("wb") as ballast:
            self.await_handover(node, take_space)
        path.unlink()
        self.await_recovery()
        self.full_disk_log = node.words(all=True)[logged:]

    def leader_epochs(self):
        """Of the quorum and of every partition."""
        topics = self[1].ask("metadata", 12, topics=[{"name": name} for name in self.topics])["topics"]
        topics += [{**t, "name": t["topic_name"]} for t in self[1].ask("describe_quorum", 0, topics=[
            {"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}])["topics"]]
        return {(t["name"], p["partition_index"]): p["leader_epoch"] for t in topics for p in t["partitions"]}

    def crowd(self, clients=500):
        """New clients log in to the active controller's node, and then all ask for all metadata."""
        node, epochs, request = self.active(), self.leader_epochs(), encode("metadata", 12, topics=None)
        with ThreadPoolExecutor(100) as pool, contextlib.ExitStack() as stack:
            crowd = [stack.enter_context(client) for client in pool.map(lambda _: node.conn(), range(clients))]
            for client in crowd:
                client.send(*request)
            for client in crowd:
                assert b"archive" in client.bytes(int.from_bytes(client.bytes(4), "big"))
        assert self.leader_epochs() == epochs, "the crowd has moved a leader"

    def power_failure(self, *nodes):
        """The hosts lose their page cache, and close no connection."""
        for node in nodes:
            node.pause()
        for node in nodes:
            node.cut()
            node.volume.cut()
            node.kill()
            node.volume.umount()
        time.sleep(3)
        for node in nodes:
            node.volume.mount()
            node.heal()
            node.start()
