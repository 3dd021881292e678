"""The commands of doc/mirroring.md on a chain of three clusters, east to west to north, with librdkafka clients under load.

It covers kill -9 of either leader, loss of the source, failover, fail-back, and a second failover with brokers down.
"""
import itertools
import logging
import re
import struct
import threading
import time
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

from cluster import ROOKERY, ROOT
from command import Result
from deliveries import Deliveries
from sites import Site
from waiting import TIMING, until

TOPICS = {"orders": 3, "payments": 2}
PARTITIONS = [(topic, p) for topic, count in TOPICS.items() for p in range(count)]
NODES = {"east": 3, "west": 4, "north": 3}  # in west, not every broker has every partition
serial = itertools.count()


def client(kind, site, **configs):
    return kind({"bootstrap.servers": site.bootstrap(), "logger": logging.getLogger(), "reconnect.backoff.max.ms": 500,
                 **{key.replace("_", "."): value for key, value in configs.items()}})


def send(producer, topic, partition, into, offset_of=Message.offset):
    def delivered(error, message):
        if error is None:
            into[topic, partition, offset_of(message)] = message.value()
    producer.produce(topic, b"%d " % next(serial) + b"x" * 200, partition=partition, on_delivery=delivered)


class Load:
    """An idempotent producer of orders, and a transactional producer of payments that aborts every third transaction."""

    def __init__(self, site, ledger):
        self.site, self.ledger, self.running, self.rounds = site, ledger, True, {"orders": 0, "payments": 0}
        self.deliveries = client(Deliveries, site)
        self.threads = [threading.Thread(target=work, daemon=True) for work in (self.orders, self.payments)]
        for thread in self.threads:
            thread.start()
        self.advance()

    def orders(self):
        producer = client(Producer, self.site, enable_idempotence=True, compression_type="zstd")
        while self.running:
            for i in range(60):
                send(producer, "orders", i % 3, self.ledger, self.deliveries.offset_of)
            assert producer.flush(120) == 0
            self.rounds["orders"] += 1
            time.sleep(0.02)

    def payments(self):
        producer = client(Producer, self.site, transactional_id="payments", compression_type="lz4")
        producer.init_transactions(120)
        while self.running:
            sent = {}
            producer.begin_transaction()
            try:
                for i in range(6):
                    send(producer, "payments", i % 2, sent, self.deliveries.offset_of)
                assert producer.flush(120) == 0
                if self.rounds["payments"] % 3 == 2:
                    producer.abort_transaction(120)
                else:
                    producer.commit_transaction(120)
                    self.ledger.update(sent)
            except KafkaException as e:
                assert e.args[0].txn_requires_abort(), e
                producer.abort_transaction(120)
            self.rounds["payments"] += 1
            time.sleep(0.02)

    def advance(self):
        before = dict(self.rounds)
        assert until(lambda: all(self.rounds[t] >= before[t] + 10 for t in TOPICS)), f"no progress in {self.site.name}"

    def stop(self):
        self.running = False
        for thread in self.threads:
            thread.join()


def read(site, group=None):
    """The committed records, in the form of the ledger. A group continues at its offsets, and commits."""
    consumer = client(Consumer, site, group_id=group or "check", enable_auto_commit=False, enable_partition_eof=True,
                      auto_offset_reset="earliest", fetch_wait_max_ms=50)
    if group:
        consumer.subscribe(list(TOPICS))
    else:
        consumer.assign([TopicPartition(*p, 0) for p in PARTITIONS])
    records, waiting = {}, set(PARTITIONS)
    while waiting:
        message = consumer.poll(120)
        assert message is not None, f"{site.name} does not serve {waiting}"
        if message.error():
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            waiting.discard((message.topic(), message.partition()))
        else:
            records[message.topic(), message.partition(), message.offset()] = message.value()
    if group:
        consumer.commit(asynchronous=False)
    consumer.close()
    return records


def committed(site, group="billing"):
    consumer = client(Consumer, site, group_id=group)
    offsets = [p.offset for p in consumer.committed([TopicPartition(*p) for p in PARTITIONS], 120)]
    consumer.close()
    return offsets


def batches(member, topic, partition, suffix="log"):
    """The batches in a replica's files, as bytes. Preallocated space ends a file."""
    found = []
    for path in sorted(Path(member.data, f"{topic}-{partition}").glob(f"*.{suffix}")):
        data, at = path.read_bytes(), 0
        while at + 61 <= len(data) and (size := struct.unpack_from(">i", data, at + 8)[0]) > 0:
            found.append(data[at:at + 12 + size])
            at += 12 + size
    return found


def offsets_in(found):
    return sum(struct.unpack_from(">i", b, 23)[0] + 1 for b in found)


def poll(condition):
    return until(lambda: condition() or time.sleep(0.3))


def replicas(site, topic, partition):
    return [site[i] for i in sorted(site.state(topic)[topic])[partition][2]]


def leader(site):
    return site[min(site.state("orders")["orders"])[1]]


def announced(got):
    return {topic: int(count) for topic, count in re.findall(r"Failing back (\S+) drops (\d+) record", got.out)}


class Chain:
    """The three clusters, and the records that they must have."""

    def __init__(self, folder, check):
        self.report = check
        self.sites = {name: Site(folder, name, i + 1, NODES[name]) for i, name in enumerate(NODES)}
        self.east, self.west, self.north = self.sites.values()
        self.ledger = {}  # (topic, partition, offset): the value of every record that was acknowledged and committed

    def check(self, what, good, detail=""):
        """Each step builds on the one before, so the first failure ends the run."""
        assert self.report(what, good, "" if good else str(detail)[:2000]), what

    def start_load(self, site):
        return Load(site, self.ledger)

    def manual(self, heading, block=0):
        """Runs a block of commands from the page."""
        section = Path(ROOT, "doc/mirroring.md").read_text().split(f"# {heading}\n")[1].split("\n#")[0]
        script = re.findall(r"```sh\n(.*?)```", section, re.S)[block].replace("rookery ", ROOKERY + " ")
        got = Result("sh", "-ec", re.sub(r"([a-z]+)(\d):9092", lambda m: self.sites[m[1]][int(m[2])].addr + ":9092", script))
        self.check(f'the commands of "{heading}" succeed', got.status == 0, got)
        return got

    def same_everywhere(self, when, *where):
        members = {p: [m for site in where for m in replicas(site, *p)] for p in PARTITIONS}
        assert all(len(found) == 3 * len(where) for found in members.values())
        same = poll(lambda: all(len({b"".join(batches(m, *p)) for m in members[p]}) == 1 for p in PARTITIONS))
        self.check(f"{when}: all {3 * len(where)} replicas have the same bytes", same,
                   {p: [offsets_in(batches(m, *p)) for m in members[p]] for p in PARTITIONS})
        for site in where:
            self.check(f"{when}: {site.name} serves exactly the {len(self.ledger)} committed records", poll(lambda: read(site) == self.ledger),
                       sorted(key for key, _ in read(site).items() ^ self.ledger.items()))

    def kill_leaders(self):
        load = self.start_load(self.east)
        for site in self.east, self.west:
            victim = leader(site)
            victim.kill()
            load.advance()
            goal = max(offset for topic, p, offset in list(self.ledger) if (topic, p) == ("orders", 0))
            self.check(f"the chain continues after kill -9 of the leader in {site.name}",
                       poll(lambda: (self.north.partitions("west")["orders", 0]["high_watermark"] or 0) > goal), self.west.mirrors("--describe"))
            victim.start()
            assert site.in_sync(TOPICS)
        load.stop()
        self.same_everywhere("after the crashes", self.east, self.west, self.north)

    def lose_source(self):
        """Leaves east with records that west lacks, and west with an open transaction."""
        self.start_load(self.east).stop()
        self.same_everywhere("before the disaster", self.east, self.west)
        unfinished, sent = client(Producer, self.east, transactional_id="unfinished", transaction_timeout_ms=900000), {}
        unfinished.init_transactions(120)
        unfinished.begin_transaction()
        send(unfinished, "payments", 0, sent)
        assert unfinished.flush(120) == 0
        assert poll(lambda: self.west.partitions("east")["payments", 0]["high_watermark"] > min(sent)[2])

        # A bandwidth limit makes west fall behind, and east dies with requests in flight.
        assert self.west.mirrors("--alter", "--mirror", "east", "--add-config", "throttled.rate=1000").status == 0
        producer, attempted = client(Producer, self.east, enable_idempotence=True), len(self.ledger)
        while len(self.ledger) < attempted + 20000:
            for i in range(300):
                send(producer, "orders", i % 3, self.ledger)
            producer.poll(0)
            time.sleep(0.02)
        read(self.east, "ahead")  # commits offsets of records that west will never have
        for i in range(3000):
            send(producer, "orders", i % 3, self.ledger)
        for member in self.east.members:
            member.kill()
        producer.flush(1)
        producer.purge()
        got = self.west.mirrors("--describe")
        self.check("--describe works without the source", got.status == 0 and (not TIMING or got.seconds < 1), got)

    def fail_over(self, consumed):
        got = self.manual("Fail over")
        self.check("the last known lag is shown", re.search(r"orders\s+3\s+\d+\s+\d", got.out) and (not TIMING or got.seconds < 5), got)
        assert self.west.mirrors("--alter", "--mirror", "east", "--delete-config", "throttled.rate").status == 0
        ends = {p: status["log_end_offset"] for p, status in self.west.partitions("east").items()}
        lost = [key for key in self.ledger if key[2] >= ends[key[:2]]]
        self.check("the failover lost acknowledged records, which the fail-back has to drop", lost)
        for key in lost:
            del self.ledger[key]
        self.start_load(self.west).stop()
        self.same_everywhere("after the failover", self.west, self.north)  # an open transaction would hide the later payments
        self.resume(self.west, consumed)

    def resume(self, site, consumed):
        got = read(site, "billing")
        self.check(f"the group reads each remaining record once in {site.name}", got and got.items() == self.ledger.items() - consumed.items(),
                   f"{len(got)} of {len(self.ledger) - len(consumed)}")
        consumed.update(got)

    def fail_back(self, consumed):
        assert self.east.start() and self.east.in_sync(TOPICS)
        assert poll(lambda: all(len({tuple(batches(m, *p)) for m in self.east.members}) == 1 for p in PARTITIONS))
        extra = {p: set(batches(self.east[1], *p)) - set(batches(replicas(self.west, *p)[0], *p)) for p in PARTITIONS}
        expected = {topic: sum(offsets_in(extra[topic, p]) for p in range(count)) for topic, count in TOPICS.items()}
        load = self.start_load(self.west)
        for block in 0, 1:
            got = self.manual("1. Mirror in the other direction", block)
            self.check(f"it announces the records that only east has, {expected}", announced(got) == expected, got)
        load.advance()
        load.stop()
        self.same_everywhere("after the fail-back", self.east, self.west, self.north)
        self.check("the dropped records are in .cut files",
                   all(extra[p] <= {b for m in self.east.members for b in batches(m, *p, "cut")} for p in PARTITIONS))
        self.resume(self.west, consumed)
        read(self.west, "ahead")
        self.start_load(self.west).stop()
        got = self.manual("2. Move the applications back")
        self.check("offsets of dropped records are replaced", committed(self.east, "ahead") == committed(self.west, "ahead"),
                   (committed(self.east, "ahead"), committed(self.west, "ahead"), got.text))
        load = self.start_load(self.east)
        self.check("restoring the standby drops nothing", announced(got) == dict.fromkeys(TOPICS, 0), got)
        load.advance()
        load.stop()
        self.same_everywhere("after the return", self.east, self.west, self.north)
        self.resume(self.east, consumed)

    def fail_over_with_a_broker_down(self):
        assert self.west.create("single", assigned=[[3]]) == 0 and self.east.create("single") == 0 and self.east.in_sync(["single"])
        assert self.west.mirrors("--start", "--mirror", "east", "--topics", "single").status == 0
        for member in self.east.members:
            member.pause()
        self.west[3].pause()
        got = self.west.mirrors("--describe")
        self.check("--describe works while the source and a broker hang",
                   got.has(0, "single 0 - UNKNOWN") and (not TIMING or got.seconds < 5), got)
        self.west[3].kill()
        got = self.west.mirrors("--stop", "--mirror", "east", "--topics", ".*", "--timeout", 15)
        self.check("a second failover names the partition without a leader",
                   got.has(1, "single 1 unknown", "single-0 has no leader", "1 partition did not become writable"), got)
        self.start_load(self.west).stop()
        self.west[3].start()
        self.manual("Fail over")
        self.same_everywhere("after the second failover", self.west, self.north)

    def prepare(self):
        for topic, count in TOPICS.items():
            assert self.east.create(topic, count, segment_bytes=1 << 20) == 0
        self.start_load(self.east).stop()
        self.manual("Prepare the standby"), self.manual("Prepare the standby", 1)
        self.manual("Add a third site")

    def consume(self):
        consumed = read(self.east, "billing")
        offsets = committed(self.east)
        self.check("group offsets pass along the chain", min(offsets) > 0 and poll(lambda: committed(self.north) == offsets), committed(self.north))
        return consumed


def test_failover(namespace, scratch, check):
    logging.getLogger().addHandler(logging.FileHandler("clients.log"))
    chain = Chain(scratch, check)
    chain.prepare()
    chain.kill_leaders()
    consumed = chain.consume()
    chain.lose_source()
    chain.fail_over(consumed)
    chain.fail_back(consumed)
    chain.fail_over_with_a_broker_down()
    check("no node has crashed", all(m.runs() for site in chain.sites.values() for m in site.members))
