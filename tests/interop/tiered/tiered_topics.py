"""tiered_topics.py: nodes with the settings of Aiven's plug-in, and topics with known records. Ten records fill a segment."""
import os
import random
import time
from pathlib import Path

import schema
from cluster import CLUSTER, INTEROP, ROOKERY, Cluster, sh
from raw import batch, last_offset, values_of
from sites import ONE_REPLICA
from tiers import AIVEN, LOCAL, METADATA, fetch, list_offset, plugin_settings
from waiting import until

BASE_MS = int(time.time() * 1000) - 100_000
TRANSACTIONAL = 16


def install_plugin():
    """TIERED_LIBS may name a folder with another build of the plug-in."""
    os.environ["TIERED_LIBS"] = os.environ.get("TIERED_LIBS") or sh(f"{INTEROP}/kafka/fetch-tiered").strip()


def begin(folder, kinds, *lines, s3=None):
    """Formats all nodes, and starts the first, which is the only controller. s3: a Minio in place of a directory."""
    store = Path(folder, "store")
    store.mkdir(parents=True)
    backend, *settings = (["s3.S3Storage", *s3.settings(), "rsm.config.storage.s3.path.style.access.enabled=true"] if s3
                          else ["filesystem.FileSystemStorage", f"rsm.config.storage.root={store}"])
    cluster = Cluster(str(folder), kinds, roles={2: "broker"}, flat=True, lines=[
        *ONE_REPLICA, *plugin_settings(os.environ.get("TIERED_LIBS", "/nonexistent")), "rsm.config.chunk.size=4096",
        f"rsm.config.storage.backend.class={AIVEN}.storage.{backend}", *settings,
        "remote.fetch.max.wait.ms=2000", "replica.fetch.backoff.ms=100", "replica.fetch.wait.max.ms=100",
        "auto.leader.rebalance.enable=false", "log.cleaner.dedupe.buffer.size=2000000", "broker.heartbeat.interval.ms=500", *lines])
    cluster.store, cluster.s3 = store, s3
    for member in cluster.members:
        member.configure()
        sh(ROOKERY, "storage", "format", "-t", CLUSTER, "-c", member.properties)
    start(cluster[1])
    return cluster


def start(member):
    assert member.start(240), member.words()[-2000:]
    member.client = member.conn(60)
    assert member.client.wait_leader(METADATA, seconds=120), member.words()[-2000:]


def value(offset):
    return random.Random(offset).randbytes(500).hex().encode()


class History:
    """A tiered topic with one partition. The record at offset N has the timestamp BASE_MS + N, unless it is given one."""

    def __init__(self, leader, name, **configs):
        self.leader, self.name, self.records, self.end = leader, name, [], 0
        configs = {"remote_storage_enable": "true", "internal_segment_bytes": 10900, "local_retention_bytes": 1, **configs}
        assert leader.cluster.create(name, assigned=[[leader.id]], **configs) == 0
        self.await_offset(LOCAL, 0)

    def append(self, *producer, transaction=None, ms=None):
        data = batch([value(self.end)], *producer, now=BASE_MS + (ms or self.end))
        got = self.leader.client.produce(self.name, data, transaction=transaction)
        assert got[:2] == (0, self.end), (self.name, self.end, got)
        self.records.append((self.end, value(self.end)))
        self.end += 1
        return data

    def fill(self, end):
        while self.end < end:
            self.append()
        return self

    def begin_transaction(self):
        """Writes one record in it."""
        c, name = self.leader.cluster[1].client, self.name
        schema.ask(c, "find_coordinator", 1, key=name, key_type=1)
        init = dict(transactional_id=name, transaction_timeout_ms=600000)
        producer = until(lambda: not (r := schema.ask(c, "init_producer_id", 1, **init))["error_code"] and (r["producer_id"], r["producer_epoch"]))
        self.owner = dict(transactional_id=name, producer_id=producer[0], producer_epoch=producer[1])
        add = {f"v3_and_below_{k}": v for k, v in dict(self.owner, topics=[dict(name=name, partitions=[0])]).items()}
        assert until(lambda: not schema.errors(schema.ask(c, "add_partitions_to_txn", 1, **add)))
        self.append(*producer, 0, TRANSACTIONAL, transaction=self.name)

    def abort(self):
        """The marker is small, so its segment has eleven offsets."""
        assert schema.ask(self.leader.cluster[1].client, "end_txn", 1, **self.owner, committed=False)["error_code"] == 0
        self.end += 1
        assert until(lambda: self.leader.client.end(self.name) == self.end)

    def offset(self, timestamp, **options):
        return list_offset(self.leader.client, self.name, timestamp, **options)

    def await_offset(self, timestamp, want):
        assert until(lambda: self.offset(timestamp).offset == want, 60), (self.name, timestamp, want, self.offset(timestamp))

    def await_tiering(self):
        """Until only the active segment is local."""
        assert until(lambda: self.offset(LOCAL).offset >= self.end - 10, 60), (self.name, self.end, self.offset(LOCAL))

    def fetch(self, offset, **options):
        return fetch(self.leader.client, {self.name: offset}, **options)[0]

    def read(self):
        """All records, through errors that pass, and the first offsets of the aborted transactions that come with them."""
        at, records, aborted = self.records[0][0], [], set()
        while at < self.end:
            got = until(lambda: (one := self.fetch(at, committed=True, partition_bytes=3500)).records and one, 60)
            assert got, (self.name, at, self.fetch(at))
            records += values_of(got.records)
            aborted |= {first for first in got.aborted if first >= at}
            at = last_offset(got.records) + 1
        return records, aborted

    def objects(self, suffix=""):
        cluster = self.leader.cluster
        paths = map(Path, cluster.s3.keys()) if cluster.s3 else (Path(at, name) for at, _, names in os.walk(cluster.store) for name in names)
        return sorted(path for path in paths if path.parent.parent.name[:-23] == self.name and path.name.endswith(suffix))
