"""A follower is stopped while its leader compacts. It returns, becomes the leader, and must serve what was committed."""
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from cluster import ROOKERY, sh
from raw import producers_of
from waiting import until

TOPIC, GUARD_S, RECOPY = "accounts", 90, "Copying the log again"
LINES = ["log.cleaner.backoff.ms=100", "log.cleaner.dedupe.buffer.size=4000000", "min.insync.replicas=1", "offsets.topic.replication.factor=1",
         "transaction.state.log.replication.factor=2", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1",
         "auto.leader.rebalance.enable=false", "broker.heartbeat.interval.ms=500"]


class Site:
    """Broker 1 leads, and broker 2 follows."""

    def __init__(self, cluster):
        self.c = cluster
        assert cluster.create(TOPIC, assigned=[[1, 2]], cleanup_policy="compact", segment_ms=50, min_cleanable_dirty_ratio=0) == 0
        assert cluster.in_sync([TOPIC], 2)
        self.plain = self.producer()

    def producer(self, **configs):
        return Producer({"bootstrap.servers": self.c.bootstrap(), "log_level": 0, "linger.ms": 0, **configs})

    def write(self, key, value, producer=None):
        producer, results = self.plain if producer is None else producer, []
        producer.produce(TOPIC, value, key, on_delivery=lambda error, message: results.append((error, message.offset())))
        assert producer.flush(GUARD_S) == 0 and results[0][0] is None, results
        return results[0][1]

    def set_retention(self, ms):
        sh(ROOKERY, "configs", "--bootstrap-server", f"{self.c[1].addr}:9092", "--alter", "--topic", TOPIC, "--add-config", f"delete.retention.ms={ms}")

    def compact_away(self, offsets):
        """Writes until the leader has none of the offsets."""
        def gone():
            self.write("filler", "x")
            with self.c[1].conn(GUARD_S) as conn:
                error, _, records = conn.fetch(TOPIC, offsets[0])
            return error == 0 and records and producers_of(records)[0][0] > offsets[-1]
        assert until(gone, GUARD_S), "the leader does not compact"

    def stop_follower(self):
        assert self.c[2].term() == 0
        self.write("first", "x")  # a new leader epoch would keep the header of this batch

    def start_follower(self):
        assert self.c[2].start(GUARD_S) and self.c.in_sync([TOPIC], 2)

    def read_from_follower(self):
        """Makes broker 2 the leader, and returns the keys that have a committed value."""
        self.c[1].term()
        consumer = Consumer({"bootstrap.servers": f"{self.c[2].addr}:9092", "group.id": "reader", "enable.auto.commit": False,
                             "enable.partition.eof": True, "log_level": 0})
        consumer.assign([TopicPartition(TOPIC, 0, 0)])
        state = {}
        while (m := consumer.poll(GUARD_S)) is not None and not (m.error() and m.error().code() == KafkaError._PARTITION_EOF):
            if not m.error():
                state[m.key().decode()] = m.value()
        consumer.close()
        return {key for key, value in state.items() if value is not None} - {"filler", "first"}


@pytest.fixture
def site(kind, start_cluster):
    return Site(start_cluster([kind, "rookery", "rookery"], roles={1: "broker", 2: "broker", 3: "controller"}, lines=LINES, flat=True))


def test_absent_follower(site, check):
    follower = site.c[2]
    site.write("kept", "x")
    site.stop_follower()
    site.compact_away([site.write("filler", "x")])
    site.start_follower()
    check("a follower keeps its log after a short absence", RECOPY not in follower.words())

    txn = site.producer(**{"transactional.id": "writer", "transaction.timeout.ms": 600000})
    txn.init_transactions(GUARD_S)
    txn.begin_transaction()
    site.write("deleted", "x")
    site.write("aborted", "x", txn)
    site.stop_follower()
    site.set_retention(1)
    tombstone = site.write("deleted", None)
    txn.abort_transaction(GUARD_S)
    txn.begin_transaction()
    committed = site.write("committed", "x", txn)
    txn.commit_transaction(GUARD_S)
    site.compact_away(range(tombstone, committed))
    site.set_retention(86400000)  # the follower never runs with the low value
    site.start_follower()
    check("a follower that missed a tombstone and a marker copies the log once", follower.words().count(RECOPY) == 1)
    check("its former log is deleted afterwards", until(lambda: not list(Path(follower.data).glob(f"{TOPIC}-0/*.cut")), GUARD_S))
    keys = site.read_from_follower()
    check("as the leader it serves exactly the committed keys", keys == {"kept", "committed"}, str(sorted(keys)))
