"""Three nodes with every kind of file, and what clients must get from them. Node 1 is the preferred leader of all topics."""
import struct
import time
from pathlib import Path

from cluster import BROKER
from raw import Closed, batch, producers_of, record, values_of
from schema import Client
from tiered_site import settings
from waiting import until

PATIENCE = 90
TRANSACTIONAL, CONTROL, TOPIC_RESOURCE, EARLIEST, EARLIEST_LOCAL = 16, 32, 2, -2, -4
SMALL = {"internal.segment.bytes": "9000", "index.interval.bytes": "1000", "retention.ms": "3600000"}
TOPICS = {"plain": SMALL, "txn": SMALL, "padded": SMALL | {"preallocate": "true"},
          "compacted": SMALL | {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"},
          "tiered": SMALL | {"remote.storage.enable": "true", "local.retention.bytes": "1"}}
LINES = ["initial.broker.registration.timeout.ms=30000",
         "log.retention.check.interval.ms=300", "log.initial.task.delay.ms=0", "log.cleaner.backoff.ms=100",
         "rookery.scrub.interval.ms=1000", "replica.high.watermark.checkpoint.interval.ms=200",
         "metadata.log.max.record.bytes.between.snapshots=3000", "metadata.max.retention.bytes=1",
         "transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1",
         "rlmm.config.remote.log.metadata.topic.num.partitions=1"]


class RetryError(Exception):
    """An error or an incomplete result, after which a client would ask again."""


def retried(action):
    errors = []

    def attempt():
        try:
            return [action()]
        except (RetryError, OSError, Closed) as error:
            errors.append(error)
            time.sleep(0.1)
    result = until(attempt, PATIENCE)
    assert result, repr(errors[-1])
    return result[0]


def expect(what, got, wanted):
    if got != wanted:
        raise RetryError(f"{what}: {str(got)[:300]} instead of {str(wanted)[:300]}")


def good(response, key="error_code"):
    expect(str(response)[:200], response[key], 0)
    return response


def ask(member, api, version, **request):
    with Client(BROKER, host=member.addr, timeout=10) as client:
        return client.ask(api, version, **request)


def list_offset(member, topic, timestamp):
    response = ask(member, "list_offsets", 8, replica_id=-1, topics=[{"name": topic, "partitions": [{"timestamp": timestamp}]}])
    return good(response["topics"][0]["partitions"][0])["offset"]


def read_committed(member, topic, offset):
    """Yields (offset, value) up to the last stable offset, as a consumer that checks CRCs."""
    while True:
        response = ask(member, "fetch", 11, isolation_level=1, max_wait_ms=500, min_bytes=0, topics=[
            {"topic": topic, "partitions": [{"fetch_offset": offset, "partition_max_bytes": 1 << 20}]}])
        part = good(response["responses"][0]["partitions"][0])
        data, firsts, aborting = part["records"] or b"", [x["first_offset"] for x in part["aborted_transactions"] or []], False
        if not producers_of(data[:12 + int.from_bytes(data[8:12])]):
            return
        while len(data) >= (size := 12 + int.from_bytes(data[8:12])):
            try:
                (_, last, *_), values = producers_of(data[:size])[0], values_of(data[:size])
            except (AssertionError, IndexError, struct.error) as error:
                raise RetryError(f"{topic} on node {member.id}: a damaged batch at {offset}") from error
            aborting |= any(first <= last for first in firsts)
            firsts = [first for first in firsts if first > last]
            yield from (x for x in values if x[0] >= offset and not aborting)
            aborting &= not data[22] & CONTROL
            offset, data = last + 1, data[size:]


class DamageSite:
    def __init__(self, start_cluster, store):
        def prepare(cluster):
            cluster[1].extra = ["controller.quorum.election.timeout.ms=300"]  # so that it wins most elections
        self.cluster = start_cluster(prepare=prepare, flat=True, lines=[*settings(store), *LINES])
        self.victim = self.cluster[1]
        self.records = {topic: [] for topic in TOPICS}  # (offset, value, timestamp) of what is committed and not deleted
        self.sequence = dict.fromkeys(TOPICS, 0)
        self.timestamp, self.rounds = int(time.time() - 1800) * 1000, 0
        for topic, configs in TOPICS.items():
            assert self.cluster.create(topic, assigned=[[1, 2, 3]], **configs) == 0
        got = retried(lambda: good(ask(self.coordinator(1), "init_producer_id", 1, transactional_id="x", transaction_timeout_ms=600000)))
        self.producer = {"transactional_id": "x", "producer_id": got["producer_id"], "producer_epoch": got["producer_epoch"]}

    def coordinator(self, key_type):
        return self.cluster[good(ask(self.cluster[2], "find_coordinator", 2, key="x", key_type=key_type))["node_id"]]

    def leader(self, topic):
        partitions = self.cluster.state(topic).get(topic)
        expect(f"{topic} has a leader", bool(partitions) and partitions[0][1] > 0, True)
        return self.cluster[partitions[0][1]]

    def append(self, topic, visible=True):
        def produce():
            with self.leader(topic).conn(10) as conn:
                code, offset, _ = conn.produce(topic, data, transaction="x" if topic == "txn" else None)
            expect(f"producing to {topic}", code, 0)
            return offset
        self.timestamp += 2000
        key = b"%d" % self.timestamp
        value = key * 90
        data = batch([value], self.producer["producer_id"], self.producer["producer_epoch"], self.sequence[topic],
                     TRANSACTIONAL * (topic == "txn"), record(0, value, key), now=self.timestamp)
        self.records[topic] += [(retried(produce), value, self.timestamp)] * visible
        self.sequence[topic] += 1

    def transaction(self, commit):
        request = {f"v3_and_below_{k}": v for k, v in (self.producer | {"topics": [{"name": "txn", "partitions": [0]}]}).items()}
        retried(lambda: good(ask(self.coordinator(1), "add_partitions_to_txn", 3, **request)[
            "results_by_topic_v3_and_below"][0]["results_by_partition"][0], "partition_error_code"))
        self.append("txn", commit)
        retried(lambda: good(ask(self.coordinator(1), "end_txn", 3, committed=commit, **self.producer)))

    def write(self, count):
        """Appends to every topic, deletes the first record of two, commits an offset and creates a topic."""
        self.rounds += 1
        for i in range(count):
            self.transaction((count - i) % 2 == 1)
            for topic in sorted(TOPICS.keys() - {"txn"}):
                self.append(topic)
        for topic in "plain", "tiered":
            del self.records[topic][0]
            retried(lambda t=topic: good(ask(self.leader(t), "delete_records", 1, timeout_ms=5000, topics=[
                {"name": t, "partitions": [{"offset": self.records[t][0][0]}]}])["topics"][0]["partitions"][0]))
        retried(lambda: good(ask(self.coordinator(0), "offset_commit", 7, group_id="x", topics=[
            {"name": "plain", "partitions": [{"committed_offset": self.rounds}]}])["topics"][0]["partitions"][0]))
        assert self.cluster.create(f"round-{self.rounds}", replicas=2) == 0

    def await_tiering(self):
        retried(lambda: expect("a segment is only remote", list_offset(self.leader("tiered"), "tiered", EARLIEST_LOCAL) > 5, True))

    def await_remote_snapshot(self):
        """It takes 1,000 records of remote metadata, and each segment has two."""
        assert self.cluster.create("many", assigned=[[2]], remote_storage_enable="true", internal_segment_bytes=100) == 0
        with self.cluster[2].conn(10) as conn:
            for _ in range(510):
                retried(lambda: expect("producing", conn.produce("many", batch([b"x"]))[0], 0))
        assert until(Path(self.victim.data, "rookery-remote-metadata").exists, PATIENCE)

    def check_records(self, member, topic):
        """A wrong or skipped record fails at once. Errors and a missing end may pass."""
        wanted = [x[:2] for x in self.records[topic]]
        for got in read_committed(member, topic, wanted[0][0]):
            assert wanted and got == wanted.pop(0), f"{topic} on node {member.id}: offset {got[0]} is wrong or follows a gap"
        expect(f"{topic} on node {member.id}: missing offsets", [offset for offset, _ in wanted], [])

    def check_topic(self, topic):
        leader = self.leader(topic)
        self.check_records(leader, topic)
        if topic != "txn":  # its markers have the broker's timestamps
            expect(f"{topic}: offsets by time", [list_offset(leader, topic, x[2]) for x in self.records[topic]],
                   [x[0] for x in self.records[topic]])
            expect(f"{topic}: log start", list_offset(leader, topic, EARLIEST), self.records[topic][0][0])
        got = good(ask(leader, "describe_producers", 0, topics=[{"name": topic, "partition_indexes": [0]}])["topics"][0]["partitions"][0])
        expect(f"{topic}: producers", [x["last_sequence"] for x in got["active_producers"]], [self.sequence[topic] - 1])

    def check_node(self, member):
        for topic in TOPICS.keys() - {"tiered"}:
            self.check_records(member, topic)
        for topic, configs in (TOPICS | {f"round-{i + 1}": {} for i in range(self.rounds)}).items():
            got = good(ask(member, "describe_configs", 1, resources=[
                {"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configuration_keys": None}])["results"][0])
            assert {x["name"]: x["value"] for x in got["configs"] if x["config_source"] == 1} == configs, (topic, member.id)

    def check(self):
        for topic in TOPICS:
            self.check_topic(topic)
        for member in self.cluster.up():
            self.check_node(member)
        got = good(ask(self.coordinator(0), "offset_fetch", 5, group_id="x", topics=[{"name": "plain", "partition_indexes": [0]}]))
        assert got["topics"][0]["partitions"][0]["committed_offset"] == self.rounds

    def make_victim_lead(self):
        ask(self.cluster[2], "elect_leaders", 1, topic_partitions=None, timeout_ms=5000)
        expect("leaders and ISR sizes", {t: [(p[1], len(p[3])) for p in parts] for t, parts in self.cluster.state(*TOPICS).items()},
               {topic: [(1, 3)] for topic in TOPICS})

    def make_victim_controller(self):
        self.make_victim_lead()
        active = self.cluster.active(5)
        if active not in (None, self.victim):
            active.kill()
            active.start(PATIENCE)
        expect("the active controller", active and active.id, 1)
