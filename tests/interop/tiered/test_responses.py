"""The responses to Fetch, ListOffsets and config requests for tiered topics equal Kafka's.

Each scenario yields pairs of a case and its response.
"""
import re
from pathlib import Path

import schema
from raw import batch, values_of
from tiered_topics import BASE_MS, History, begin, install_plugin, value
from tiers import BROKER, EARLIEST, LARGEST, LOCAL, METADATA, PENDING, TIERED, TOPIC, alter, describe, fetch
from waiting import until

HERE = Path(__file__).parent
CONFIGS = ["cleanup.policy=compact", "cleanup.policy=compact,delete", "cleanup.policy=", "local.retention.ms=-3",
           *(line.replace("X", unit) for unit in ("ms", "bytes") for line in (
               "retention.X=10 local.retention.X=11", "retention.X=10 local.retention.X=10", "retention.X=10 local.retention.X=-1",
               "retention.X=-1 local.retention.X=-1", "local.retention.X=10 remote.copy.lag.X=11", "remote.copy.lag.X=-2",
               "retention.X=10 remote.copy.lag.X=11", "local.retention.X=10 remote.copy.lag.X=-1",
               "remote.log.copy.disable=true local.retention.X=10", "remote.log.copy.disable=true retention.X=10 local.retention.X=11")),
           "retention.ms=1 local.retention.ms=2 retention.bytes=1 local.retention.bytes=2",
           "retention.ms=1 remote.copy.lag.ms=2 retention.bytes=1 remote.copy.lag.bytes=2"]
BROKER_CONFIGS = ["log.retention.ms=10 log.local.retention.ms=11", "log.retention.bytes=10 log.local.retention.bytes=-1",
                  "log.local.retention.ms=10 log.remote.copy.lag.ms=11", "log.local.retention.bytes=10",
                  "remote.log.storage.system.enable=false", "remote.log.manager.task.interval.ms=5", "remote.fetch.max.wait.ms=0",
                  "remote.fetch.max.wait.ms=9", "remote.log.manager.copy.max.bytes.per.second=0", "remote.log.reader.threads=11",
                  "remote.log.manager.fetch.max.bytes.per.second=9", "remote.log.reader.threads=100",
                  "remote.log.manager.copier.thread.pool.size=1", "remote.log.index.file.cache.total.size.bytes=9",
                  "remote.list.offsets.request.timeout.ms=9", "follower.fetch.last.tiered.offset.enable=true"]


def fetched(got):
    """A partial batch at the end is left out, because clients discard it."""
    records = values_of(got.records, crcs=False)
    span = f"{records[0][0]}-{records[-1][0]}" if records else "none"
    damage = "" if all(data == value(offset) for offset, data in records) else " damaged"
    return f"error={got.error} high={got.high} stable={got.stable} start={got.start} aborted={got.aborted} records={span}{damage}"


def listed(got):
    ms = got.timestamp - BASE_MS
    return f"error={got.error} offset={got.offset} epoch={got.epoch} time={-1 if got.timestamp == -1 else ms if ms < 9999 else 'now'}"


def survey(state, topic, *offsets, **options):
    for timestamp in range(-1, -8, -1):
        yield f"{state}: ListOffsets {timestamp}", listed(topic.offset(timestamp, **options))
    for at in offsets:
        yield f"{state}: ListOffsets at time {at}", listed(topic.offset(BASE_MS + at, **options))
        yield f"{state}: Fetch {at}", fetched(topic.fetch(at, **options))


def tiered(node, name):
    topic = History(node, name).fill(45)
    topic.await_tiering()
    return topic


def change(topic, changes):
    c = topic.leader.client
    assert alter(c, topic.name, changes)[0] == 0
    key, _, want = changes.split()[0].partition("=")
    assert until(lambda: describe(c, topic.name)[key][0] == want)


def requests(node):
    c = node.client
    topic, _ = tiered(node, "a"), tiered(node, "b")
    topic.read()  # Kafka's first remote read loads classes, and can time out.
    yield from survey("tiered", topic, 0, 7, 9, 10, 39, 40, 45, 46)
    for version in range(7, 11):
        for timestamp in LOCAL, TIERED, PENDING:
            yield f"ListOffsets {timestamp}, version {version}", listed(topic.offset(timestamp, version=version))
    yield "ListOffsets with a future epoch", listed(topic.offset(TIERED, epoch=9))
    for options in ({"partition_bytes": 0}, {"partition_bytes": 1}, {"partition_bytes": 3000}, {"max_bytes": 1}, {"max_bytes": 3000},
                    {"min_bytes": 0}, {"min_bytes": 1 << 20, "wait_ms": 100000}, {"committed": True}, {"epoch": 9}, {"replica": -2},
                    {"replica": 7}):
        yield f"Fetch 3 with {options}", fetched(topic.fetch(3, **options))
    for offsets in {"a": 0, "b": 10}, {"a": 0, "b": 40}, {"a": 40, "b": 10}, {"a": 0, "b": 99}, {"a": 0, "unknown": 0}:
        for limit in 1 << 22, 3000:
            fetch(c, {"b": 10})  # rookery does not wait for a download if it has other records.
            yield f"Fetch {offsets} of {limit} bytes", " / ".join(map(fetched, fetch(c, offsets, max_bytes=limit)))
    yield "Fetch of a local and an uncached remote partition", " / ".join(map(fetched, fetch(c, {"a": 40, tiered(node, "c").name: 0})))


def life_cycle(node):
    c = node.client
    yield from survey("not tiered", History(node, "local", remote_storage_enable="false").fill(15), 0)
    topic = History(node, "life", local_retention_bytes=-2)
    yield from survey("empty", topic, 0)
    topic.fill(5).await_offset(BASE_MS, 0)  # Kafka returns an error until it has loaded a new partition's remote metadata.
    yield from survey("nothing copied", topic, 0)
    topic.fill(45).await_offset(TIERED, 39)
    yield from survey("copied and local", topic, 0)
    change(topic, "local.retention.bytes=1")
    topic.await_tiering()
    yield "DeleteRecords", c.delete_records(topic.name, {0: 15})
    assert until(lambda: len(topic.objects()) == 9)
    yield from survey("after DeleteRecords", topic, 14, 15)
    change(topic, "retention.bytes=25000")
    topic.await_offset(EARLIEST, 20)
    yield from survey("after retention.bytes", topic, 19, 20)
    change(topic, "local.retention.ms=1")
    topic.await_offset(LOCAL, 45)
    yield from survey("nothing local", topic, 44, 45)
    change(topic, "retention.ms=1")
    assert until(lambda: not topic.objects())
    yield from survey("all expired", topic, 44, 45)
    topic = tiered(node, "disabled")
    change(topic, "remote.log.copy.disable=true local.retention.bytes=-2")
    yield from survey("copying disabled", topic, 0)
    change(topic, "remote.storage.enable=false remote.log.delete.on.disable=true")
    topic.await_offset(EARLIEST, 40)
    yield from survey("tiering disabled", topic, 0, 40)
    topic = History(node, "largest")
    topic.append(ms=1000)
    topic.fill(15).await_tiering()
    yield "largest timestamp is remote: ListOffsets -3", listed(topic.offset(LARGEST))


def transactions(node):
    topic = History(node, "txn").fill(12)
    topic.begin_transaction()
    topic.fill(35).await_offset(LOCAL, 10)
    yield from survey("open transaction", topic, 0, 10, 12, committed=True)
    topic.abort()
    for where, end in ("local", 36), ("remote", 55):
        topic.fill(end).await_tiering()
        for at in 0, 10, 13, 20, 30, 36:
            yield f"{where} abort marker: Fetch {at}", fetched(topic.fetch(at, committed=True))


def faults(node):
    for name, suffix, damage in (("missing-log", "log", Path.unlink), ("missing-indexes", "indexes", Path.unlink),
                                 ("bad-manifest", "rsm-manifest", lambda path: path.write_text("{")),
                                 ("bad-record", "log", lambda path: path.write_bytes(path.read_bytes().replace(value(0), value(1))))):
        topic = tiered(node, name)
        damage(topic.objects(suffix)[0])
        yield f"{name}: Fetch 0", fetched(topic.fetch(0))
        yield f"{name}: ListOffsets at time 5", listed(topic.offset(BASE_MS + 5))
        yield f"{name}: Fetch 10", fetched(topic.fetch(10))


def configs(node):
    c = node.client
    History(node, "configs", local_retention_bytes=-2)
    for changes in CONFIGS:
        entries = [dict(zip(("name", "value"), pair.split("="))) for pair in ("remote.storage.enable=true", *changes.split())]
        topics = [dict(name="new", num_partitions=1, replication_factor=1, configs=entries)]
        got, = schema.ask(c, "create_topics", 4, topics=topics, timeout_ms=30000, validate_only=True)["topics"]
        yield f"create {changes}", (got["error_code"], got["error_message"])
    for changes in *CONFIGS, "remote.storage.enable=false", "remote.storage.enable", "remote.storage.enable remote.log.delete.on.disable=true":
        yield f"alter {changes}", alter(c, "configs", changes, validate_only=True)
    for changes in BROKER_CONFIGS:
        yield f"alter broker {changes}", alter(c, "1", changes, BROKER, validate_only=True)
    for name, kind, keys in (("configs", TOPIC, "remote|local"), (METADATA, TOPIC, r"^(cleanup|retention|remote\.storage|min\.insync)"),
                             ("1", BROKER, r"remote|local\.ret|tiered|^rsm")):
        for key, entry in sorted(describe(c, name, kind).items()):
            if re.search(keys, key):
                yield f"describe {name} {key}", re.sub("'/[^']*'", "PATH", str(entry))


def metadata_topic(node):
    c = node.client
    yield "metadata topic: DeleteRecords", c.delete_records(METADATA, {0: 0})[0][0]
    yield "metadata topic: Produce", c.produce(METADATA, batch([b"x"]))[0]
    yield "metadata topic: DeleteTopics", c.delete_topic(METADATA)


def load(name):
    return dict(line.split("\t") for line in (HERE / name).read_text().splitlines() if line and not line.startswith("#"))


def test_responses(request, scratch, check, record=0):
    """--set record=1 runs Kafka with Aiven's plug-in instead, and rewrites responses.kafka."""
    if record:
        install_plugin()
    request.getfixturevalue("namespace")
    node = begin(scratch, ["kafka" if record else "rookery"])[1]
    responses = {case: str(response) for scenario in (requests, life_cycle, transactions, faults, configs, metadata_topic)
                 for case, response in scenario(node)}
    if record:
        (HERE / "responses.kafka").write_text("".join(f"{case}\t{response}\n" for case, response in responses.items()))
        return
    kafka, differences = load("responses.kafka"), load("responses.differences")
    for case in kafka | differences | responses:
        check.equal(case + " (a documented difference)" * (case in differences),
                    responses.get(case, "absent"), differences.get(case, kafka.get(case, "absent")))
