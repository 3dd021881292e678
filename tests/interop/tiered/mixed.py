"""mixed.py FOLDER [s3] [FORMAT...]: see the script `mixed`."""
import json
import struct
import sys
from pathlib import Path

from cluster import ROOKERY, sh
from history import BASE_MS, History, begin, start
from minio import Minio
from node import Report
from raw import batch, string
from tiers import EARLIEST, LATEST, LOCAL, METADATA, array, compact, list_offset
from waiting import until

folder, report = Path(sys.argv[1]), Report("tiered mixed")
s3 = Minio(folder / "minio").start() if sys.argv[2:3] == ["s3"] else None
COMPRESS = ["compression.enabled=true"]
ENCRYPT = ["encryption.enabled=true", "encryption.key.pair.id=k", "encryption.key.pairs=k",
           *(f"encryption.key.pairs.k.{half}.key.file={folder}/{half}.pem" for half in ("public", "private"))]
FORMATS = {"plain": [], "compressed": COMPRESS, "encrypted": ENCRYPT,
           "both": [*COMPRESS, *ENCRYPT, "custom.metadata.fields.include=REMOTE_SIZE,OBJECT_PREFIX,OBJECT_KEY"]}


def check(what, got, want):
    report.check(what, got == want, "" if got == want else f"{got!r:.300} instead of {want!r:.300}")


def assign(topic, *members):
    """Returns when these replicas are in sync, and the first one leads."""
    c, ids = cluster[1].client, [member.id for member in members]
    body = struct.pack(">xib", 30000, 2) + compact(topic) + struct.pack(f">bib{len(ids)}ixxx", 2, 0, len(ids) + 1, *ids)
    assert c.call(45, 0, body).take("5xh") == 0

    def settled():
        _, _, replicas, isr = c.metadata(topic)[1][topic][1][0]
        return replicas == ids and sorted(isr) == sorted(ids)
    assert until(settled, 60), (ids, c.metadata(topic))
    c.call(43, 0, array([string(topic) + array([bytes(4)])]) + struct.pack(">i", 30000))
    assert until(lambda: list_offset(members[0].client, topic, LATEST).error == 0, 60), (ids, c.metadata(topic))


def append_idempotent(topic):
    topic.retry_offset = topic.end
    topic.retry = topic.append(*topic.leader.client.producer_id(), 0)


def download(path):
    return s3.get(str(path)) if s3 else path.read_bytes()


def producer_snapshot(manifest):
    """Its entries, which both brokers write in no particular order."""
    index = json.loads(download(manifest))["segmentIndexes"]["producerSnapshot"]
    data = download(manifest.with_suffix(".indexes"))[index["position"]:][:index["size"]]
    return sorted(struct.iter_unpack(">qhiqiqiq", data[10:]))


def verify(what, topic):
    records, aborted = topic.read()
    first = topic.records[0][0]
    times = [first + 1, 17, 22]
    found = [topic.offset(BASE_MS + t) for t in times]
    check(f"{topic.name}: {what}: records, log start, aborted transaction, timestamps",
          (records == topic.records, topic.offset(EARLIEST).offset, aborted, [(one.error, one.offset) for one in found]),
          (True, first, {14}, [(0, t) for t in times]))
    if topic.retry:
        check(f"{topic.name}: {what}: a retry of a remote batch is recognized",
              topic.leader.client.produce(topic.name, topic.retry)[:2], (0, topic.retry_offset))


def rebuild(topic, follower):
    """Moves the partition to a new replica, which then tiers two more segments."""
    leader = topic.leader
    assign(topic.name, leader, follower)
    theirs, ours = (Path(member.data, f"{topic.name}-0") for member in (leader, follower))
    check(f"{topic.name}: a {follower.kind} follower copies only the local segment",
          [path.name for path in ours.glob("*.log")], [max(theirs.glob("*.log")).name])
    epochs = [topic.offset(BASE_MS + 1).epoch, topic.offset(LOCAL).epoch]
    assign(topic.name, follower)
    topic.leader = follower
    if follower.kind == "kafka":  # Kafka 4.4.0 rebuilds without producers, even from a snapshot that equals its own.
        topic.retry = None
    verify(f"{follower.kind} serves {leader.kind}'s objects", topic)
    check(f"{topic.name}: {follower.kind} has the leader epochs", [topic.offset(EARLIEST).epoch, topic.offset(LOCAL).epoch], epochs)
    end = topic.end + 20
    if not topic.retry:
        append_idempotent(topic)
    topic.fill(end).await_tiering()


def exchange(name, writer, reader):
    assign(METADATA, reader, writer)
    topic = History(writer, f"{name}-from-{writer.kind}").fill(13)
    append_idempotent(topic)
    topic.begin_transaction()
    topic.fill(25).abort()
    topic.fill(45).await_tiering()
    rebuild(topic, reader)
    if writer.kind == "kafka" and ENCRYPT[0] not in FORMATS[name]:
        snapshots = [producer_snapshot(path) for path in topic.objects("rsm-manifest")]
        check(f"{topic.name}: rookery uploads the same producer snapshot as Kafka", snapshots[-1], snapshots[3])
    assert reader.client.delete_records(topic.name, {0: 11}) == {0: (0, 11)}
    del topic.records[:11]
    report.check(f"{topic.name}: {reader.kind} deletes {writer.kind}'s expired objects",
                 until(lambda: int(topic.objects()[0].name[:20]) == 10, 60))
    rebuild(topic, writer)
    manifests = [json.loads(download(path)) for path in topic.objects("rsm-manifest")]
    check(f"{topic.name}: both brokers wrote this format",
          {(m["remoteLogSegmentMetadata"]["brokerId"], m["compression"], "encryption" in m) for m in manifests},
          {(broker, COMPRESS[0] in FORMATS[name], ENCRYPT[0] in FORMATS[name]) for broker in (1, 2)})
    if topic.leader is not cluster[1]:
        rebuild(topic, cluster[1])
    return topic


def follow(name):
    """Before each local deletion, rookery compares Kafka's objects with each other, which must raise no false alarm."""
    topic = History(cluster[1], f"{name}-followed", index_interval_bytes=2000)
    assign(topic.name, cluster[1], cluster[2])
    topic.fill(13).append(ms=900)
    topic.begin_transaction()
    topic.fill(25).abort()
    topic.fill(45).await_tiering()
    folder = Path(cluster[2].data, f"{topic.name}-0")
    report.check(f"{topic.name}: a rookery follower proves Kafka's copies, and deletes its segments",
                 until(lambda: min(int(path.stem) for path in folder.glob("*.log")) > 30, 60) and "keeping a local" not in cluster[2].words())
    assign(topic.name, cluster[1])


def become(kind, topics):
    """Node 1 has the only replicas, so nothing can repair a loss."""
    node = cluster[1]
    assert node.term() in (0, 143), node.words()[-2000:]
    if kind == "kafka":
        sh(ROOKERY, "storage", "give-back", "-c", node.properties)
    node.kind = kind
    start(node)
    for topic in topics:
        verify("after give-back" if kind == "kafka" else "after take-over", topic)
        topic.fill(topic.end + 20)
    for topic in topics:
        topic.await_tiering()


def shrink_metadata():
    """Kafka must then find every segment in a checkpoint."""
    c = cluster[1].client
    shards, topic = c.metadata(METADATA)[1][METADATA][1], "churn"
    partitions = range(12 * len(shards))
    assert cluster.create(topic, assigned=[[1] for _ in partitions], remote_storage_enable="true", internal_segment_bytes=100,
                          local_retention_bytes=1, retention_bytes=200) == 0

    def shrunk():
        for i in partitions:
            c.produce(topic, batch([b"x"]), i)
        return all(c.end(METADATA, i, EARLIEST) > 0 for i in range(len(shards)))
    report.check("rookery deletes the obsolete metadata", until(shrunk, 180))
    assert c.delete_topic(topic) == 0


def settings(name):
    return [f"rsm.config.{line}" for line in ("key.prefix=site/", *FORMATS[name])]


names = sorted(sys.argv[3 if s3 else 2:] or FORMATS, key=list(FORMATS).index)
sh("openssl", "genpkey", "-algorithm", "RSA", "-out", folder / "private.pem")
sh("openssl", "pkey", "-in", folder / "private.pem", "-pubout", "-out", folder / "public.pem")
cluster, topics = begin(folder, ["kafka", "rookery"], *settings(names[0]), s3=s3), []
del cluster.lines[-len(settings(names[0])):]
cluster[1].client.call(10, 1, string("any") + b"\1")  # This puts all transaction coordinators on node 1.
assert cluster[1].client.wait_leader("__transaction_state", 4, 60)
for name, following in zip(names, names[1:] + names[-1:]):
    start(cluster[2])
    assert cluster.whole()
    follow(name)
    topics += [exchange(name, cluster[1], cluster[2]), exchange(name, cluster[2], cluster[1])]
    assign(METADATA, cluster[1])
    assert cluster[2].term() == 0
    become("rookery", topics)
    if name == names[0]:
        shrink_metadata()
    for member in cluster.members:
        member.configure(*settings(following))
    become("kafka", topics)
