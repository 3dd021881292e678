"""A cluster on loopback that tiers into a directory. Ten records fill a segment."""
import atexit
import struct
import subprocess
from functools import partial
from pathlib import Path

from cluster import CLUSTER, ROOKERY, Cluster, sh
from raw import batch, last_offset, values_of
from waiting import until

METADATA = "__remote_log_metadata"
NOT_LEADER = 6
TIERED = {"remote.storage.enable": "true", "internal.segment.bytes": 1750, "local.retention.bytes": 1}


def settings(store):
    Path(store).mkdir(parents=True, exist_ok=True)
    return ["remote.log.storage.system.enable=true", f"rsm.config.storage.root={store}", "rsm.config.key.prefix=p/",
            "remote.log.manager.task.interval.ms=100", "remote.log.manager.task.retry.backoff.ms=50",
            "rookery.remote.topic.delete.delay.ms=0",
            "rlmm.config.remote.log.metadata.topic.num.partitions=3"]


def records(start, end):
    return [(i, b"%0100d" % i) for i in range(start, end)]


class Site(Cluster):
    def __init__(self, folder, store, count=1, cluster_id=CLUSTER, lines=(), roles=None):
        self.store = Path(store)
        factors = [f"{t}.replication.factor={count}" for t in ("default", "offsets.topic", "transaction.state.log")]
        super().__init__(str(folder), ["rookery"] * max(count, len(roles or ())), roles, flat=True,
                         lines=[*settings(store), *factors, *lines])
        atexit.register(self.close)
        for m in self.members:
            m.configure(f"rookery.http.listeners={m.addr}:9644")
            sh(ROOKERY, "storage", "format", "-t", cluster_id, "-c", m.properties)
        assert self.start() and self.in_sync([METADATA], count)

    def run(self, *words):
        return subprocess.run([ROOKERY, *words, "--bootstrap-server", self.bootstrap()], capture_output=True, text=True, timeout=120)

    def leader(self, topic, partition=0):
        return self[sorted(self.state(topic)[topic])[partition][1]].conn(60)

    def add_topic(self, topic, partitions=1, **configs):
        count = len(self.brokers())
        assert self.create(topic, partitions, count, **TIERED, **configs) == 0 and self.in_sync([topic], count)

    def fill(self, topic, start, end, partition=0):
        """Retries as a client does: the new leader of an empty log serves nobody until it has searched the store."""
        def produce(value):
            got = c.produce(topic, batch([value]), partition)
            return got[0] != NOT_LEADER and got
        with self.leader(topic, partition) as c:
            for offset, value in records(start, end):
                got = until(partial(produce, value), 30)
                assert got and got[:2] == (0, offset), f"{topic}-{partition}, offset {offset}: {got or 'no leader'}"

    def read(self, topic, partition=0):
        """All records, through retriable errors."""
        with self.leader(topic, partition) as c:
            got, start = [], c.end(topic, partition, -2)

            def complete():
                nonlocal start
                code, high, data = c.fetch(topic, start, partition)
                if data:
                    got.extend(x for x in values_of(data) if x[0] >= start)
                    start = last_offset(data) + 1
                return code == 0 and start >= high
            until(complete, 20)
            return got

    def start_over(self, **values):
        """Gives the lost logs of a stopped site these records from offset 0 on, as a Kafka broker would, and stops the site again.

        The brokers run without their store. Even then they serve no empty log, so the first record is written by hand.
        """
        for m in self.members:
            m.configure("rsm.config.storage.root=")
        assert self.start() and until(lambda: all(parts[0][1] >= 0 for parts in self.state(*values).values()), 60)
        with self[1].conn() as c:
            replicas = {topic: parts[0][2] for topic, (_, parts) in c.metadata(*values)[1].items()}
        self.term()
        for topic, (first, *_) in values.items():
            topic_id, data = next(self.store.glob(f"p/{topic}-*")).name[len(topic) + 1:], batch([first])
            for folder in (Path(self[i].data, f"{topic}-0") for i in replicas[topic]):
                folder.mkdir(exist_ok=True)
                (folder / "partition.metadata").write_text(f"version: 0\ntopic_id: {topic_id}")
                (folder / f"{0:020}.log").write_bytes(data[:12] + struct.pack(">i", c.leader_epochs[topic, 0]) + data[16:])
        assert self.start()
        for topic, (_, *rest) in values.items():
            assert self.in_sync([topic], len(replicas[topic])) and until(lambda: self.leader(topic).fetch(topic, 0)[:2] == (0, 1), 30)
            assert all(self.leader(topic).produce(topic, batch([value]))[:2] == (0, i) for i, value in enumerate(rest, 1))
        self.term()
        for m in self.members:
            m.configure(f"rsm.config.storage.root={self.store}")
