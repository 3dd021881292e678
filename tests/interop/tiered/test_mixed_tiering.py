"""Kafka with Aiven's plug-in and rookery in one cluster, with the same settings.

For each object format, a follower of each kind rebuilds from the other's objects, serves them and deletes some.
rookery then takes over the Kafka node, tiers more segments, and gives the node back.
"""
import json
import struct
from pathlib import Path

import pytest

import schema
from cluster import ROOKERY, sh
from minio import Minio
from raw import batch
from tiered_topics import BASE_MS, History, begin, install_plugin, start
from tiers import EARLIEST, LATEST, LOCAL, METADATA, list_offset
from waiting import until

REQUEST_TIMED_OUT = 7
COMPRESS = ["compression.enabled=true"]
ENCRYPT = ["encryption.enabled=true", "encryption.key.pair.id=k", "encryption.key.pairs=k",
           *(f"encryption.key.pairs.k.{half}.key.file=FOLDER/{half}.pem" for half in ("public", "private"))]
FORMATS = {"plain": [], "compressed": COMPRESS, "encrypted": ENCRYPT,
           "both": [*COMPRESS, *ENCRYPT, "custom.metadata.fields.include=REMOTE_SIZE,OBJECT_PREFIX,OBJECT_KEY"]}


def append_idempotent(topic):
    topic.retry_offset = topic.end
    topic.retry = topic.append(*topic.leader.client.producer_id(), 0)


def look_up(topic, timestamp):
    """Kafka's search of the store can time out on a busy machine, and is then repeated. rookery's must not."""
    for _ in range(5):
        found = topic.offset(timestamp)
        if found.error != REQUEST_TIMED_OUT or topic.leader.kind != "kafka":
            break
    return found


class Mixed:
    """Node 1 begins as Kafka, and node 2 is rookery. formats selects some of FORMATS."""

    def __init__(self, folder, check, formats, s3=None):
        self.folder, self.check, self.s3 = folder, check, s3
        self.names = sorted(formats.split() or FORMATS, key=list(FORMATS).index)
        sh("openssl", "genpkey", "-algorithm", "RSA", "-out", folder / "private.pem")
        sh("openssl", "pkey", "-in", folder / "private.pem", "-pubout", "-out", folder / "public.pem")
        self.cluster = begin(folder, ["kafka", "rookery"], *self.settings(self.names[0]), s3=s3)
        del self.cluster.lines[-len(self.settings(self.names[0])):]
        schema.ask(self.cluster[1].client, "find_coordinator", 1, key="any", key_type=1)  # This puts all transaction coordinators on node 1.
        assert self.cluster[1].client.wait_leader("__transaction_state", 4, 60)

    def assign(self, topic, *members):
        """Returns when these replicas are in sync, and the first one leads."""
        c, ids = self.cluster[1].client, [member.id for member in members]
        topics = [dict(name=topic, partitions=[dict(partition_index=0, replicas=ids)])]
        assert schema.ask(c, "alter_partition_reassignments", 0, timeout_ms=30000, topics=topics)["error_code"] == 0

        def settled():
            _, _, replicas, isr = c.metadata(topic)[1][topic][1][0]
            return replicas == ids and sorted(isr) == sorted(ids)
        assert until(settled, 60), (ids, c.metadata(topic))
        schema.ask(c, "elect_leaders", 0, topic_partitions=[dict(topic=topic, partitions=[0])], timeout_ms=30000)
        assert until(lambda: list_offset(members[0].client, topic, LATEST).error == 0, 60), (ids, c.metadata(topic))

    def download(self, path):
        return self.s3.get(str(path)) if self.s3 else path.read_bytes()

    def producer_snapshot(self, manifest):
        """Its entries, which both brokers write in no particular order."""
        index = json.loads(self.download(manifest))["segmentIndexes"]["producerSnapshot"]
        data = self.download(manifest.with_suffix(".indexes"))[index["position"]:][:index["size"]]
        return sorted(struct.iter_unpack(">qhiqiqiq", data[10:]))

    def verify(self, what, topic):
        records, aborted = topic.read()
        first = topic.records[0][0]
        times = [first + 1, 17, 22]
        found = [look_up(topic, BASE_MS + t) for t in times]
        self.check.equal(f"{topic.name}: {what}: records, log start, aborted transaction, timestamps",
                         (records == topic.records, topic.offset(EARLIEST).offset, aborted, [(one.error, one.offset) for one in found]),
                         (True, first, {14}, [(0, t) for t in times]))
        if topic.retry:
            self.check.equal(f"{topic.name}: {what}: a retry of a remote batch is recognized",
                             topic.leader.client.produce(topic.name, topic.retry)[:2], (0, topic.retry_offset))

    def rebuild(self, topic, follower):
        """Moves the partition to a new replica, which then tiers two more segments."""
        leader = topic.leader
        self.assign(topic.name, leader, follower)
        theirs, ours = (Path(member.data, f"{topic.name}-0") for member in (leader, follower))
        self.check.equal(f"{topic.name}: a {follower.kind} follower copies only the local segment",
                         [path.name for path in ours.glob("*.log")], [max(theirs.glob("*.log")).name])
        epochs = [topic.offset(BASE_MS + 1).epoch, topic.offset(LOCAL).epoch]
        self.assign(topic.name, follower)
        topic.leader = follower
        if follower.kind == "kafka":  # Kafka 4.4.0 rebuilds without producers, even from a snapshot that equals its own.
            topic.retry = None
        self.verify(f"{follower.kind} serves {leader.kind}'s objects", topic)
        self.check.equal(f"{topic.name}: {follower.kind} has the leader epochs", [topic.offset(EARLIEST).epoch, topic.offset(LOCAL).epoch], epochs)
        end = topic.end + 20
        if not topic.retry:
            append_idempotent(topic)
        topic.fill(end).await_tiering()

    def exchange(self, name, writer, reader):
        self.assign(METADATA, reader, writer)
        topic = History(writer, f"{name}-from-{writer.kind}").fill(13)
        append_idempotent(topic)
        topic.begin_transaction()
        topic.fill(25).abort()
        topic.fill(45).await_tiering()
        self.rebuild(topic, reader)
        if writer.kind == "kafka" and ENCRYPT[0] not in FORMATS[name]:
            snapshots = [self.producer_snapshot(path) for path in topic.objects("rsm-manifest")]
            self.check.equal(f"{topic.name}: rookery uploads the same producer snapshot as Kafka", snapshots[-1], snapshots[3])
        assert reader.client.delete_records(topic.name, {0: 11}) == {0: (0, 11)}
        del topic.records[:11]
        self.check(f"{topic.name}: {reader.kind} deletes {writer.kind}'s expired objects",
                   until(lambda: int(topic.objects()[0].name[:20]) == 10, 60))
        self.rebuild(topic, writer)
        manifests = [json.loads(self.download(path)) for path in topic.objects("rsm-manifest")]
        self.check.equal(f"{topic.name}: both brokers wrote this format",
                         {(m["remoteLogSegmentMetadata"]["brokerId"], m["compression"], "encryption" in m) for m in manifests},
                         {(broker, COMPRESS[0] in FORMATS[name], ENCRYPT[0] in FORMATS[name]) for broker in (1, 2)})
        if topic.leader is not self.cluster[1]:
            self.rebuild(topic, self.cluster[1])
        return topic

    def follow(self, name):
        """Before each local deletion, rookery compares Kafka's objects with each other, which must raise no false alarm."""
        topic = History(self.cluster[1], f"{name}-followed", index_interval_bytes=2000)
        self.assign(topic.name, self.cluster[1], self.cluster[2])
        topic.fill(13).append(ms=900)
        topic.begin_transaction()
        topic.fill(25).abort()
        topic.fill(45).await_tiering()
        folder = Path(self.cluster[2].data, f"{topic.name}-0")
        self.check(f"{topic.name}: a rookery follower proves Kafka's copies, and deletes its segments",
                   until(lambda: min(int(path.stem) for path in folder.glob("*.log")) > 30, 60) and "keeping a local" not in self.cluster[2].words())
        self.assign(topic.name, self.cluster[1])

    def become(self, kind, topics):
        """Node 1 has the only replicas, so nothing can repair a loss."""
        node = self.cluster[1]
        assert node.term() in (0, 143), node.words()[-2000:]
        if kind == "kafka":
            sh(ROOKERY, "storage", "give-back", "-c", node.properties)
        node.kind = kind
        start(node)
        for topic in topics:
            self.verify("after give-back" if kind == "kafka" else "after take-over", topic)
            topic.fill(topic.end + 20)
        for topic in topics:
            topic.await_tiering()

    def shrink_metadata(self):
        """Kafka must then find every segment in a checkpoint."""
        c = self.cluster[1].client
        shards, topic = c.metadata(METADATA)[1][METADATA][1], "churn"
        partitions = range(12 * len(shards))
        assert self.cluster.create(topic, assigned=[[1] for _ in partitions], remote_storage_enable="true", internal_segment_bytes=100,
                                   local_retention_bytes=1, retention_bytes=200) == 0

        def shrunk():
            for i in partitions:
                c.produce(topic, batch([b"x"]), i)
            return all(c.end(METADATA, i, EARLIEST) > 0 for i in range(len(shards)))
        self.check("rookery deletes the obsolete metadata", until(shrunk, 180))
        assert c.delete_topic(topic) == 0

    def settings(self, name):
        return ["rsm.config." + line.replace("FOLDER", str(self.folder)) for line in ("key.prefix=site/", *FORMATS[name])]

    def run(self):
        topics = []
        for name, following in zip(self.names, self.names[1:] + self.names[-1:]):
            start(self.cluster[2])
            assert self.cluster.whole()
            self.follow(name)
            topics += [self.exchange(name, self.cluster[1], self.cluster[2]), self.exchange(name, self.cluster[2], self.cluster[1])]
            self.assign(METADATA, self.cluster[1])
            assert self.cluster[2].term() == 0
            self.become("rookery", topics)
            if name == self.names[0]:
                self.shrink_metadata()
            for member in self.cluster.members:
                member.configure(*self.settings(following))
            self.become("kafka", topics)


@pytest.fixture(scope="session")
def plugin(kafka_libs):
    install_plugin()


@pytest.mark.time_limit(880)
def test_directory(plugin, namespace, scratch, check, formats=""):
    Mixed(Path(scratch), check, formats).run()


@pytest.mark.time_limit(880)
def test_s3(plugin, minio_program, namespace, scratch, check, formats=""):
    Mixed(Path(scratch), check, formats, Minio(Path(scratch, "minio")).start()).run()
