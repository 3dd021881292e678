"""ApiVersions, CreateTopics and the data path at every version, and the request builders that other scenarios share."""
import time

import messages
from batches import batch, gzipped, lz4_raw, records_bytes, snappy, zstd_raw
from differ import NULL_ID, TID, Var

ZERO = NULL_ID
NOID = "ab" * 16  # an ID that no topic has
CLUSTER_ID = "AAAAAAAAAAAAAAAAAAAAAQ"  # as in ../lib/cluster.py
REC = [(b"k1", b"v1", []), (None, b"v2", [(b"h", b"x"), (b"n", None)]), (b"k3", None, [])]


def vs(api):
    """The versions of an API that a broker serves by default."""
    return messages.BY_NAME[api].stable_versions


def pr(topic, records, part=0, acks=-1, txn=None):
    """A Produce request for one partition."""
    return {"TransactionalId": txn, "Acks": acks, "TimeoutMs": 3000,
            "TopicData": [{"Name": topic, "TopicId": TID(topic), "PartitionData": [{"Index": part, "Records": records}]}]}


def fe(topic, offset=0, part=0, part_max=1 << 20, epoch=-1, last_epoch=-1, **fields):
    """A Fetch request for one partition."""
    partition = {"Partition": part, "FetchOffset": offset, "PartitionMaxBytes": part_max, "CurrentLeaderEpoch": epoch,
                 "LastFetchedEpoch": last_epoch, "LogStartOffset": -1}
    return {"ReplicaId": -1, "MaxWaitMs": 0, "MinBytes": 0, "MaxBytes": 1 << 20, "SessionId": 0, "SessionEpoch": -1,
            "Topics": [{"Topic": topic, "TopicId": TID(topic), "Partitions": [partition]}], **fields}


def offsets_request(topic, *queries, epoch=-1, **fields):
    """A ListOffsets request; each query is (partition, timestamp)."""
    partitions = [{"PartitionIndex": p, "CurrentLeaderEpoch": epoch, "Timestamp": ts} for p, ts in queries]
    return {"ReplicaId": -1, "Topics": [{"Name": topic, "Partitions": partitions}], **fields}


def metadata_request(*topics):
    return {"Topics": [{"Name": name, "TopicId": ZERO} for name in topics], "AllowAutoTopicCreation": False}


def each(r, api, v, requests):
    """Makes one case of each entry of {label: request}."""
    for label, request in requests.items():
        if r.case(f"{api}.v{v} {label}"):
            r.do(api, v, request)


def api_versions(r):
    client = {"ClientSoftwareName": "conf", "ClientSoftwareVersion": "1.0"}
    identities = {"right node": {"NodeId": 1}, "wrong node": {"NodeId": 2}, "wrong cluster": {"ClusterId": "nope", "NodeId": 1},
                  "cluster only": {}, "node only": {"ClusterId": None, "NodeId": 1}}
    for v in vs("ApiVersions"):
        if r.case(f"ApiVersions.v{v}"):
            r.do("ApiVersions", v, client, quiet=True)
            got = r.do("ApiVersions", v, client, quiet=True)
            r.record({"outcome": "ok" if got else "none", "error": got and got["ErrorCode"], "zk": got and got.get("ZkMigrationReady")})
            for name, version in ("", ""), ("no spaces!", "-x-"):
                r.do("ApiVersions", v, {"ClientSoftwareName": name, "ClientSoftwareVersion": version}, quiet=v < 3)
        for label, identity in identities.items():
            if v >= 5 and r.case(f"ApiVersions.v{v} {label}"):
                got = r.do("ApiVersions", v, {**client, "ClusterId": CLUSTER_ID, **identity}, quiet=True)
                r.record({"outcome": "ok" if got else "none", "error": got and got["ErrorCode"], "keys": bool(got and got["ApiKeys"])})
    got = r.do("ApiVersions", 4, client, quiet=True) or {"ApiKeys": []}
    served = {api["ApiKey"]: [api["MinVersion"], api["MaxVersion"]] for api in got["ApiKeys"]}
    for key in sorted({*messages.BY_KEY, *served}):
        if r.case(f"ApiVersions.range.{messages.BY_KEY[key].name if key in messages.BY_KEY else key}"):
            r.record({"outcome": "ok", "range": served.get(key)})
    for kind, suffix in ("SupportedFeatures", "Version"), ("FinalizedFeatures", "VersionLevel"):
        for feature in got.get(kind, []):
            if r.case(f"ApiVersions.{kind}.{feature['Name']}"):
                r.record({"outcome": "ok", "range": [feature["Min" + suffix], feature["Max" + suffix]]})


def new_topic(name, partitions=1, replicas=1, assignments=(), configs=()):
    return {"Name": name, "NumPartitions": partitions, "ReplicationFactor": replicas,
            "Assignments": [{"PartitionIndex": i, "BrokerIds": brokers} for i, brokers in assignments],
            "Configs": [{"Name": k, "Value": v} for k, v in configs]}


def create_topics(r):
    for v in vs("CreateTopics"):
        plain, defaults, configured, refused, manual = (r.n("ct", v, x) for x in "abcde")
        cases = {
            "plain": [new_topic(plain, 3)],
            "exists": [new_topic(plain, 3)],
            "defaults": [new_topic(defaults, -1, -1)],
            "config": [new_topic(configured, configs=[("cleanup.policy", "compact"), ("segment.bytes", "1048576")])],
            "bad config name": [new_topic(refused, configs=[("no.such.config", "1")])],
            "bad config value": [new_topic(refused, configs=[("retention.ms", "soon")])],
            "null config value": [new_topic(refused, configs=[("retention.ms", None)])],
            "manual": [new_topic(manual, -1, -1, [(0, [1]), (1, [1])])],
            "manual gap": [new_topic(refused, -1, -1, [(0, [1]), (2, [1])])],
            "manual unknown broker": [new_topic(refused, -1, -1, [(0, [99])])],
            "manual and count": [new_topic(refused, 1, 1, [(0, [1])])],
            "manual duplicate replica": [new_topic(refused, -1, -1, [(0, [1, 1])])],
            "manual empty": [new_topic(refused, -1, -1, [(0, [])])],
            "zero partitions": [new_topic(refused, 0)],
            "negative partitions": [new_topic(refused, -2)],
            "factor zero": [new_topic(refused, 1, 0)],
            "factor too big": [new_topic(refused, 1, 3)],
            "bad name": [new_topic("bad name " + r.token)],
            "empty name": [new_topic("")],
            "dot": [new_topic(".")],
            "dots": [new_topic("..")],
            "long name": [new_topic(r.n("x" * 250))],
            "twice": [new_topic(refused), new_topic(refused)],
            "internal": [new_topic("__consumer_offsets")],
            "collision": [new_topic(plain.replace("-", ".")), new_topic(plain.replace("-", "_"))],
            "none": [],
        }
        each(r, "CreateTopics", v, {label: {"Topics": topics, "TimeoutMs": 3000} for label, topics in cases.items()})
        if r.case(f"CreateTopics.v{v} validate only"):
            r.do("CreateTopics", v, {"Topics": [new_topic(refused, 2)], "TimeoutMs": 3000, "ValidateOnly": True})
            r.do("Metadata", 12, metadata_request(refused))
        r.learn(plain, defaults, configured, manual)
        if r.case(f"CreateTopics.v{v} result"):
            r.do("Metadata", 12, metadata_request(plain, defaults, configured, manual))


def batch_kinds():
    encoded = records_bytes(REC)
    return {
        "plain": batch(REC),
        "gzip": batch(REC, attributes=1, payload=gzipped(encoded)),
        "snappy": batch(REC, attributes=2, payload=snappy(encoded)),
        "lz4": batch(REC, attributes=3, payload=lz4_raw(encoded)),
        "zstd": batch(REC, attributes=4, payload=zstd_raw(encoded)),
        "bad codec": batch(REC, attributes=5),
        "garbage in gzip": batch(REC, attributes=1, payload=b"garbage"),
        "bad crc": batch(REC, bad_crc=True),
        "magic 1": batch(REC, magic=1),
        "magic 3": batch(REC, magic=3),
        "magic 0": batch(REC, magic=0),
        "append time flag": batch(REC, attributes=8),
        "control": batch(REC, attributes=0x20),
        "transactional without id": batch(REC, attributes=0x10),
        "transactional no pid": batch(REC, attributes=0x10, pid=4242, epoch=0, seq=0),
        "count too high": batch(REC, count=5, last_delta=4),
        "count too low": batch(REC, count=1, last_delta=0),
        "last delta wrong": batch(REC, last_delta=7),
        "no records": batch([]),
        "empty": b"",
        "null": None,
        "cut": batch(REC)[:-4],
        "size too big": batch(REC, size_delta=9),
        "size small": batch(REC, size_delta=-5),
        "trailing bytes": batch(REC) + b"\0\0",
        "two batches": batch(REC) + batch(REC),
        "base offset 77": batch(REC, base_offset=77),
        "future": batch(REC, ts=99999999999999),
        "negative time": batch(REC, ts=-1),
        "too large": batch([(b"k", b"x" * 1100000, [])]),
        "epoch without pid": batch(REC, epoch=3, seq=3),
        "header only": b"\0" * 61,
        "sequence -1 with pid": batch(REC, pid=4242, epoch=0, seq=-1),
    }


def produce(r):
    kinds, good = batch_kinds(), batch(REC)
    for v in vs("Produce"):
        if v in (4, 5, 6):  # these differ little from 3 and 7
            continue
        topic = r.topic(r.n("pf", v), 2)
        each(r, "Produce", v, {label: pr(topic, records) for label, records in kinds.items()})
        each(r, "Produce", v, {
            "unknown topic": pr(r.n("nope"), good),
            "unknown partition": pr(topic, good, 9),
            "negative partition": pr(topic, good, -1),
            "acks 1": pr(topic, good, acks=1),
            "acks 2": pr(topic, good, acks=2),
            "acks -2": pr(topic, good, acks=-2),
            "no topics": {"Acks": 1, "TimeoutMs": 100, "TopicData": []},
            "twice in one": {**pr(topic, good), "TopicData": pr(topic, good)["TopicData"] * 2},
            "transactional id, plain batch": pr(topic, good, txn=r.n("t")),
            "empty transactional id": pr(topic, good, txn=""),
        })
        if r.case(f"Produce.v{v} acks 0 answers nothing"):
            r.do("Produce", v, pr(topic, good, 1, acks=0), timeout=0.7, tries=1)
            r.do("ListOffsets", 5, offsets_request(topic, (1, -1)))
        if r.case(f"Produce.v{v} what was kept"):
            r.do("Fetch", 12, fe(topic))


def produce_idempotently(r):
    topic, now = r.topic(r.n("idem"), 2), int(time.time() * 1000)  # DescribeProducers shows old timestamps differently
    steps = [("first", 0, 0), ("second", 0, 3), ("duplicate of second", 0, 3), ("gap", 0, 9), ("third", 0, 6),
             ("old duplicate", 0, 0), ("old epoch", -1, 9), ("next epoch not from 0", 1, 5), ("next epoch", 1, 0),
             ("former epoch", 0, 9)]
    for v in 7, 11, vs("Produce")[-1]:
        if r.case(f"Produce.v{v} idempotent"):
            r.do("InitProducerId", 4, {"TransactionalId": None, "TransactionTimeoutMs": 0, "ProducerId": -1, "ProducerEpoch": -1},
                 save={"pid": lambda x: x["ProducerId"]})
            for note, epoch, seq in steps:
                r.do("Produce", v, pr(topic, batch(REC, ts=now, pid=r.t.vars["pid"], epoch=epoch, seq=seq)), note=note)
            r.do("DescribeProducers", 0, {"Topics": [{"Name": topic, "PartitionIndexes": [0]}]})
        each(r, "Produce", v, {"unknown pid not from 0": pr(topic, batch(REC, ts=now, pid=998877, epoch=0, seq=40))})


def fetch_session(r, topic, v):
    def next_fetch(note, epoch, topics=(), **fields):
        r.do("Fetch", v, fe(topic, Topics=topics, SessionId=Var("session"), SessionEpoch=epoch, **fields), note=note)
    r.do("Fetch", v, fe(topic, SessionEpoch=0), save={"session": lambda x: x["SessionId"]})
    next_fetch("nothing new", 1)
    next_fetch("moved", 2, fe(topic, 3)["Topics"])
    next_fetch("wrong epoch", 9)
    next_fetch("forget", 3, ForgottenTopicsData=[{"Topic": topic, "TopicId": TID(topic), "Partitions": [0]}])
    next_fetch("empty now", 4)
    next_fetch("close", -1)
    next_fetch("after close", 5)


def fetch(r, topic):
    entry = fe(topic)["Topics"][0]
    for v in vs("Fetch"):
        each(r, "Fetch", v, {
            "start": fe(topic),
            "middle of a batch": fe(topic, 4),
            "end": fe(topic, 15),
            "past the end": fe(topic, 16),
            "negative": fe(topic, -1),
            "far": fe(topic, 1 << 40),
            "one byte": fe(topic, part_max=1),
            "max bytes 1": fe(topic, MaxBytes=1),
            "unknown partition": fe(topic, 0, 9),
            "unknown topic": fe(r.n("nope")),
            "zero part bytes": fe(topic, part_max=0),
            "committed": fe(topic, IsolationLevel=1),
            "bad isolation": fe(topic, IsolationLevel=7),
            "epoch 0": fe(topic, epoch=0),
            "epoch too new": fe(topic, epoch=5),
            "last epoch 0": fe(topic, 15, last_epoch=0),
            "last epoch 9": fe(topic, 15, last_epoch=9),
            "waits": fe(topic, 15, MaxWaitMs=50, MinBytes=1),
            "no topics": fe(topic, Topics=[]),
            "twice": fe(topic, Topics=[entry, entry]),
            "empty partition": fe(topic, 0, 1),
            "as a replica": fe(topic, ReplicaId=7, ReplicaState={"ReplicaId": 7, "ReplicaEpoch": 1}),
            "negative max": fe(topic, MaxBytes=-1),
            "min above max": fe(topic, MinBytes=1 << 30, MaxWaitMs=20),
        })
        if v >= 7:
            if r.case(f"Fetch.v{v} session"):
                fetch_session(r, topic, v)
            each(r, "Fetch", v, {"unknown session": fe(topic, SessionId=123, SessionEpoch=1)})
        if v >= 13:
            each(r, "Fetch", v, {"unknown id": fe(topic, Topics=[{**entry, "TopicId": NOID}])})


def list_offsets(r, topic):
    timestamps = {"earliest": -2, "latest": -1, "max": -3, "earliest local": -4, "latest tiered": -5, "earliest pending": -6,
                  "negative": -9, "time": 1700000015000, "first time": 1700000000000, "after all": 1800000000000, "zero": 0}
    requests = {
        **{label: offsets_request(topic, (0, ts), (1, ts)) for label, ts in timestamps.items()},
        "unknown partition": offsets_request(topic, (9, -1)),
        "unknown topic": offsets_request(r.n("nope"), (0, -1)),
        "new epoch": offsets_request(topic, (0, -1), epoch=7),
        "committed": offsets_request(topic, (0, -1), IsolationLevel=1),
        "bad isolation": offsets_request(topic, (0, -1), IsolationLevel=5),
        "twice": offsets_request(topic, (0, -1), (0, -2)),
    }
    for v in vs("ListOffsets"):
        each(r, "ListOffsets", v, {label: {**request, "TimeoutMs": 1000} for label, request in requests.items()})


def offset_for_leader_epoch(r, topic):
    def request(name, current, epoch):
        partition = {"Partition": 0, "CurrentLeaderEpoch": current, "LeaderEpoch": epoch}
        return {"ReplicaId": -1, "Topics": [{"Topic": name, "Partitions": [partition]}]}
    for v in vs("OffsetForLeaderEpoch"):
        each(r, "OffsetForLeaderEpoch", v, {
            "epoch 0": request(topic, -1, 0),
            "future": request(topic, -1, 5),
            "current too new": request(topic, 6, 0),
            "unknown": request(r.n("nope"), -1, 0),
            "undefined": request(topic, -1, -1),
        })


def delete_records(r):
    for v in vs("DeleteRecords"):
        topic = r.topic(r.n("dr", v))
        r.case(f"DeleteRecords.v{v} setup")
        for _ in range(3):
            r.do("Produce", 9, pr(topic, batch(REC)))
        for label, name, partition, offset in [
                ("to 4", topic, 0, 4), ("back to 2", topic, 0, 2), ("past the end", topic, 0, 99), ("unknown", r.n("nope"), 0, 1),
                ("unknown partition", topic, 8, 1), ("all", topic, 0, -1), ("negative", topic, 0, -5)]:
            if r.case(f"DeleteRecords.v{v} {label}"):
                partitions = [{"PartitionIndex": partition, "Offset": offset}]
                r.do("DeleteRecords", v, {"Topics": [{"Name": name, "Partitions": partitions}], "TimeoutMs": 3000})
                r.do("ListOffsets", 7, offsets_request(topic, (0, -2)))
                r.do("Fetch", 12, fe(topic))


def produce_fetch(r):
    produce(r)
    produce_idempotently(r)
    topic = r.topic(r.n("fetch"), 2)
    r.case("Fetch setup")
    for i in range(5):
        r.do("Produce", 9, pr(topic, batch(REC, ts=1700000000000 + 10000 * i)))
    fetch(r, topic)
    list_offsets(r, topic)
    offset_for_leader_epoch(r, topic)
    delete_records(r)


SCENARIOS = [api_versions, create_topics, produce_fetch]
