"""Three nodes tier into MinIO under load from librdkafka, through leader kills and an outage of the store.

The store is away for at least outage_s: it hangs for the first half, and is dead for the second. The cluster is then
destroyed, and restored from the bucket with the command in doc/tiered-storage.md.
"""
import json
import re
import shutil
import signal
import time
from pathlib import Path

import pytest

import schema
from cluster import CLUSTER, ROOKERY, ROOT, sh
from ledger import Reader, Writer
from minio import Minio
from node import page
from tiered_site import Site
from tiers import AIVEN, EARLIEST, LATEST, METADATA, alter, describe, list_offset
from waiting import until

MIB, KAFKA_STORAGE_ERROR, TOPIC_CONFIG = 1 << 20, 56, 1
ORDERS, EXPIRING = [("orders", i) for i in range(3)], ("expiring", 0)
ALL, TOPICS = [*ORDERS, EXPIRING], ["orders", "expiring"]
CONFIGS = {"remote.storage.enable": "true", "segment.bytes": MIB, "local.retention.bytes": MIB, "retention.ms": 86400000}


def metric(member, series):
    """The sum of the series that start so."""
    return sum(float(line.split()[-1]) for line in page(f"{member.addr}:9644").splitlines() if line.startswith(series))


def local_start(member, p):
    return min(int(path.stem) for path in Path(member.data, "%s-%d" % p).glob("*.log"))


def stored(s3, p):
    """The offset ranges of a partition's manifests, without asking a broker."""
    bodies = [s3.get(key) for key in s3.keys(f"p/{p[0]}-") if key.endswith("manifest") and key.split("/")[2] == str(p[1])]
    return sorted((m["startOffset"], m["endOffset"] + 1) for m in (json.loads(b)["remoteLogSegmentMetadata"] for b in bodies if b))


def stored_end(s3, p, start):
    """The first offset from start on that the bucket lacks."""
    for first, end in stored(s3, p):
        start = end if first <= start < end else start
    return start


class Disaster:
    """The store, the current cluster, and the clients that keep it busy."""

    def __init__(self, folder, check, outage_s):
        self.folder, self.check, self.outage_s, self.catch_up_s = folder, check, outage_s, 120 + outage_s
        self.store = Minio(folder / "minio").start()
        self.site = self.new_site("first", CLUSTER)
        assert self.site.create("orders", assigned=[[1, 2, 3], [2, 3, 1], [3, 1, 2]], retention_bytes=-1, **CONFIGS) == 0
        assert self.site.create("expiring", retention_bytes=8 * MIB, **CONFIGS) == 0 and self.site.in_sync(TOPICS)
        self.site.add_topic("deleted")
        self.site.fill("deleted", 0, 35)
        self.writer, self.tail = Writer(self.site.bootstrap(), ALL), Reader(self.site.bootstrap(), ORDERS)

    def new_site(self, name, cluster_id):
        """The rate limit makes an upload last long enough to be interrupted."""
        return Site(self.folder / name, self.folder / "unused", 3, cluster_id, [
            *self.store.settings(), f"rsm.config.storage.backend.class={AIVEN}.storage.s3.S3Storage", "remote.log.manager.task.interval.ms=500",
            "remote.log.manager.task.retry.backoff.ms=500", f"rsm.config.upload.rate.limit.bytes.per.second={8 * MIB}"])

    def offsets(self, which):
        def ask(p):
            with self.site.leader(*p) as c:
                return list_offset(c, p[0], which, p[1])
        return {p: until(lambda: (got := ask(p)).error == 0 and got).offset for p in ALL}

    def rejoin(self, member):
        """Starts a killed node, and waits until it leads its partition of orders again."""
        assert member.start(120) and self.site.in_sync([*TOPICS, METADATA]), member.words()[-2000:]
        with member.conn(60) as c:
            schema.ask(c, "elect_leaders", 0, topic_partitions=[dict(topic="orders", partitions=[i for _, i in ORDERS])], timeout_ms=30000)
        assert until(lambda: all(leader == replicas[0] for _, leader, replicas, _ in self.site.state("orders")["orders"]))

    def traffic_flows(self):
        ends = {p: end + 100 for p, end in self.writer.ends.items()}
        before = dict(self.tail.ends)
        flows = until(lambda: self.writer.reached(ends) and self.tail.reached(ends), 15)
        if not flows:
            print(f"# wanted {ends}, written {self.writer.ends}, read from {before} to {self.tail.ends}",
                  self.writer.errors[:3], self.tail.errors[:3], flush=True)
        return flows

    def await_tiering(self, what, ends):
        self.check.eventually(what, lambda: [(m.id, p) for m in self.site.up() for p in ALL if local_start(m, p) <= ends[p]], [], self.catch_up_s)

    def compare(self, what, reader, expected, starts, ends):
        until(lambda: reader.reached(ends) or reader.errors, self.catch_up_s)
        self.check.equal(f"{what}: the consumer reports no error", reader.stop().errors, [])
        for p, got in reader.records.items():
            want = {at: record for at, record in expected[p].items() if starts[p] <= at < ends[p]}
            wrong = sorted({at for at, _ in got.items() ^ want.items()})
            self.check(f"{what}: {p[0]}-{p[1]} has exactly the {len(want)} acknowledged records from offset {starts[p]} on",
                       want and not wrong, f"{len(wrong)} differ: {wrong[:5]}" if wrong else "")

    def manual(self, option):
        """Runs the manual's first command with this option. A failure raises an exception."""
        words = re.search(rf"^rookery (tiered-storage .*{option}.*)", Path(ROOT, "doc/tiered-storage.md").read_text(), re.M)[1]
        return sh(ROOKERY, *words.split(), cwd=self.site[1].folder, timeout=self.catch_up_s)

    def check_bucket(self, when):
        said = self.manual("--check --verify")
        self.check(f"{when}, the bucket passes its check", re.search(r"checked: [1-9].*Problems: 0\.", said), said.strip()[-600:])

    def definitions(self):
        with self.site[1].conn(60) as c:
            return {topic: ([len(replicas) for _, _, replicas, _ in self.site.state(topic)[topic]],
                            {key: value for key, (value, _, source, *_) in describe(c, topic).items() if source == TOPIC_CONFIG})
                    for topic in TOPICS}

    def kill_leaders(self):
        for m in self.site.members:
            assert until(lambda: metric(m, "rookery_remote_active_copies"))
            m.kill()
            self.check(f"node {m.id} is killed during a copy: producing and reading continue", self.traffic_flows())
            self.await_tiering("the other nodes continue its copying", dict(self.writer.ends))
            self.rejoin(m)
            self.check("it rebuilds its replicas from the store", metric(m, 'rookery_remote_operations_total{operation="rebuild"}') >= len(ORDERS))

    def endure(self, state, cause, message):
        """One half of the outage."""
        began, counter = time.monotonic(), f'rookery_remote_failures_total{{cause="{cause}"}}'
        flowing = self.traffic_flows()
        with self.site.leader(*ORDERS[1]) as c:
            codes = set()
            until(lambda: codes.add(c.fetch("orders", 0, 1, 500, min_bytes=1)[0]) or codes - {0})
        self.check.equal(f"the store {state}: a read of history gets a retriable error", codes - {0}, {KAFKA_STORAGE_ERROR})
        self.check.eventually(f"every node counts the cause {cause}", lambda: [m.id for m in self.site.members if not metric(m, counter)], [])
        self.check.eventually("every node logs it",
                              lambda: [m.id for m in self.site.members if not re.search(f"WARN.*[Rr]emote.*({message})", m.words())], [])
        while flowing and time.monotonic() < began + self.outage_s / 2:
            flowing = self.traffic_flows()
        self.check(f"producing and local reads continue for {time.monotonic() - began:.0f} s", flowing and self.traffic_flows())

    def outage(self):
        """Returns a consumer of history that started during the outage."""
        assert self.traffic_flows() and self.store.keys("p/deleted-") and until(lambda: metric(self.site[1], "rookery_remote_active_copies"))
        self.store.process.send_signal(signal.SIGSTOP)
        with self.site.leader(*ORDERS[0]) as c:
            self.check.equal("deletions and config changes are accepted without the store",
                             (c.delete_records("orders", {0: 2500}), c.delete_topic("deleted"), alter(c, "orders", "max.message.bytes=2000000")[0]),
                             ({0: (0, 2500)}, 0, 0))
        history = Reader(self.site.bootstrap(), ORDERS)
        self.endure("hangs", "timeout", "timed out|did not respond")
        self.store.stop()
        self.site[1].kill()
        self.check("a leader is killed during the outage: producing and reading continue", self.traffic_flows())
        self.rejoin(self.site[1])
        self.endure("is dead", "unreachable", f"{self.store.host}:{self.store.port}: .*[Cc]onnect")
        self.check.equal("every node's problem gauge is set", [metric(m, "rookery_remote_problem") for m in self.site.members], [1] * 3)
        hidden = Minio(self.store.folder, self.store.port + 1).start()  # The brokers do not know this port.
        local, starts = {p: max(local_start(m, p) for m in self.site.members) for p in ALL}, self.offsets(EARLIEST)
        self.check.equal("no replica has deleted a record that the bucket lacks", [p for p in ALL if local[p] > stored_end(hidden, p, starts[p])], [])
        self.check.equal("only DeleteRecords has moved a log start of orders", [starts[p] for p in ORDERS], [2500, 0, 0])
        hidden.stop()
        return history

    def recover(self, history):
        ends, began = dict(self.writer.ends), time.monotonic()
        self.store.start()
        self.await_tiering("the store is back: copying and local retention catch up", ends)
        print(f"# catching up took {time.monotonic() - began:.0f} s", flush=True)
        self.check.eventually("the deleted topic's objects are removed", lambda: self.store.keys("p/deleted-"), [])
        self.check.eventually("retention passes the outage's records", lambda: self.offsets(EARLIEST)[EXPIRING] > ends[EXPIRING], True)
        starts = self.offsets(EARLIEST)
        self.check.eventually("segments below the log start are removed",
                              lambda: [(p, end) for p in (ORDERS[0], EXPIRING) for _, end in stored(self.store, p) if end <= starts[p]], [])
        self.check.eventually("the problem gauges clear", lambda: [metric(m, "rookery_remote_problem") for m in self.site.members], [0] * 3)
        self.check_bucket("under load")
        with self.site[1].conn(60) as c:  # From here on, the log start stays where it is.
            assert alter(c, "expiring", f"retention.bytes={1 << 40}")[0] == 0
        self.await_tiering("tiering continues", dict(self.writer.ends))
        self.check.equal("every record was acknowledged", self.writer.stop().errors, [])
        self.compare("following the end", self.tail, self.writer.records, dict.fromkeys(ALL, 0), self.writer.ends)
        self.compare("history, begun during the outage", history, self.writer.records, starts, self.writer.ends)
        self.compare("after retention", Reader(self.site.bootstrap(), [EXPIRING]), self.writer.records, self.offsets(EARLIEST), self.writer.ends)

    def destroy_and_restore(self):
        starts, defined = self.offsets(EARLIEST), self.definitions()
        self.check.equal("no node has logged an error", [line for m in self.site.members for line in m.errors() if "retriable error" not in line], [])
        self.site.close()
        for m in self.site.members:
            shutil.rmtree(m.data, ignore_errors=True)
        self.site = self.new_site("second", sh(ROOKERY, "storage", "random-uuid").strip())
        ends = {p: stored_end(self.store, p, starts[p]) for p in ALL}
        print(f"# records that were not copied yet: {[self.writer.ends[p] - ends[p] for p in ALL]}", flush=True)
        self.check.equal("a new cluster restores the topics",
                         self.manual("--restore").splitlines()[-1], "Topics restored: 2. Already present: 0. Refused: 0.")
        self.check.equal("with their partitions, replication factors and configs", self.definitions(), defined)
        self.check.equal("with their log start offsets", self.offsets(EARLIEST), starts)
        self.check.equal("up to the last copied record", self.offsets(LATEST), ends)
        self.compare("restored", Reader(self.site.bootstrap(), ALL), self.writer.records, starts, ends)
        assert self.site.in_sync(TOPICS)
        more = Writer(self.site.bootstrap(), ALL)
        self.await_tiering("the new cluster tiers new records", ends)
        self.check.equal("all of them were acknowledged", more.stop().errors, [])
        self.check_bucket("after the restore")
        self.site[1].kill()
        self.compare("old and new records, without node 1", Reader(self.site.bootstrap(), ALL),
                     {p: self.writer.records[p] | more.records[p] for p in ALL}, starts, more.ends)


@pytest.mark.time_limit(1150)
def test_disaster(minio_program, namespace, scratch, check, outage_s=300):
    disaster = Disaster(Path(scratch), check, outage_s)
    disaster.kill_leaders()
    disaster.recover(disaster.outage())
    disaster.destroy_and_restore()
