"""A rolling upgrade, a rolling downgrade and another upgrade, while clients produce, consume and commit transactions."""
import os
import re
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer

from sites import Result
from traffic import PROBE, TOPIC, Load, Probe, Watch, check_probes, wait_acks
from upgrading import NOW, previous_release, use
from waiting import until

PARTITIONS, ORDERS = 3, "orders"


def retry(call):
    while True:
        try:
            return call(60)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise


class Orders(threading.Thread):
    """Writes a number to each partition in a transaction, aborts every third, and reads the others in a group."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        common = {"bootstrap.servers": cluster.bootstrap(), "reconnect.backoff.max.ms": 500, "log_level": 2}
        self.producer = Producer({**common, "transactional.id": ORDERS})
        self.consumer = Consumer({**common, "group.id": ORDERS, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 100})
        self.stop, self.committed, self.read = threading.Event(), set(), set()

    def transact(self, number):
        self.producer.begin_transaction()
        try:
            for partition in range(PARTITIONS):
                self.producer.produce(ORDERS, str(number), partition=partition)
            self.producer.flush()
            if number % 3:
                retry(self.producer.commit_transaction)
                self.committed |= {(partition, number) for partition in range(PARTITIONS)}
                return
        except KafkaException as e:
            if not e.args[0].txn_requires_abort():
                raise
        retry(self.producer.abort_transaction)

    def poll(self):
        self.read |= {(m.partition(), int(m.value())) for m in self.consumer.consume(1000, 0.05) if not m.error()}
        return self.read >= self.committed

    def run(self):
        retry(self.producer.init_transactions)
        self.consumer.subscribe([ORDERS])
        number = 0
        while not self.stop.is_set():
            self.transact(number := number + 1)
            self.poll()


def versions(cluster):
    return re.findall(r"runs (rookery \S+)", Result(NOW, "cluster", "doctor", "--sample", 0, "--bootstrap-server", cluster.bootstrap()).text)


@previous_release
def test_up_and_down(release, start_cluster, check, rate=2000):
    old, topics = release.program(), [TOPIC, PROBE, ORDERS]
    use(old)
    cluster = start_cluster(flat=True, dynamic=True)
    assert [cluster.create(topic, PARTITIONS, min_insync_replicas=2) for topic in topics] == [0] * 3 and cluster.in_sync(topics)
    probes = [Probe(cluster, check, partition) for partition in range(PARTITIONS)]
    watch, orders = Watch(cluster, PARTITIONS, time.monotonic()), Orders(cluster)
    load, threads = Load(cluster, check, PARTITIONS, 2, rate * 10, 10), [*probes, watch, orders]
    for thread in threads:
        thread.start()

    def clients_work():
        wanted = len(orders.committed) + 3 * PARTITIONS
        return wait_acks(probes, time.monotonic(), 90) and until(lambda: len(orders.read) >= wanted, 90)
    assert until(load.started) and clients_work()
    for step, program in ("upgrade", NOW), ("downgrade", old), ("second upgrade", NOW):
        use(program)
        for m in cluster.members:
            check.equal(f"{step}: node {m.id} stops", m.term(), 0)
            check(f"{step}: clients work without it", clients_work())
            assert m.start(60) and cluster.whole() and cluster.in_sync([*topics, "__consumer_offsets", "__transaction_state"]), m.words()[-2000:]
            check(f"{step}: clients work with its other release", os.path.samefile(f"/proc/{m.server.pid}/exe", program) and clients_work())
            if m.id == 1 and step == "upgrade":
                check.equal("the doctor lists the mixed versions", versions(cluster), [Result(p, "--version").out.strip() for p in (NOW, old, old)])
    load.finish()
    for thread in threads:
        thread.stop.set()
        thread.join()
    load.check()
    check_probes(cluster, check, probes)
    until(orders.poll, 90)
    check.equal(f"the group has read the {len(orders.committed)} committed records, and no others", orders.read ^ orders.committed, set())
    orders.consumer.close()
    check.equal("no partition's end went back", watch.back, [])
    check.equal("no node logged an error", [line for m in cluster.members for line in m.errors()], [])
