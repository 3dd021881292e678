"""migration_apps.py: the applications that a migration moves, in Java and on librdkafka.

Each has roles that start and stop separately. values[ROLE] lists what a producer has committed or a consumer has read, as
"CLIENT/ROLE/PARTITION:NUMBER". Every third transaction is aborted.
"""
import collections
import itertools
import subprocess
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer

from cluster import INTEROP, KAFKA
from waiting import until

PARTITIONS = 3


class Application:
    def __init__(self):
        self.values = collections.defaultdict(list)

    def wait_stopped(self, role):
        assert until(lambda: role in self.values["stopped"]), f"{self.name}'s {role} does not stop"
        self.values["stopped"].remove(role)


class Java(Application):
    name = "Java"

    def __init__(self, folder):
        super().__init__()
        self.jvm = subprocess.Popen([KAFKA, f"{INTEROP}/java/Migrating.java"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                    stderr=open(f"{folder}/java.log", "w"), text=True)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.jvm.stdout:
            role, _, value = line.strip().partition(" ")
            self.values[role].append(value)
        self.values["failed"].append("the JVM has exited")

    def start(self, role, site):
        print("start", role, site.properties("app"), file=self.jvm.stdin, flush=True)

    def stop(self, role):
        print("stop", role, file=self.jvm.stdin, flush=True)
        self.wait_stopped(role)


class Librdkafka(Application):
    name = "librdkafka"

    def __init__(self):
        super().__init__()
        self.running, self.numbers = set(), itertools.count()

    def start(self, role, site):
        self.running.add(role)
        threading.Thread(target=self.run, args=(role, site.settings("app")), daemon=True).start()

    def stop(self, role):
        self.running.remove(role)
        self.wait_stopped(role)

    def run(self, role, settings):
        try:
            (self.consume if role == "consumer" else self.produce)(role, settings)
        except (KafkaException, AssertionError) as e:
            self.values["failed"].append(f"{role} {e!r}")
        self.values["stopped"].append(role)

    def produce(self, role, settings):
        transactional, errors = role == "transactional", []
        own = {"transactional.id": "app-librdkafka", "compression.type": "snappy"} if transactional else {"compression.type": "gzip"}
        # With ZooKeeper, a restarted broker reports every topic as unknown until the controller has updated it.
        own["topic.metadata.propagation.max.ms"] = 900000
        producer = Producer({**settings, **own, "enable.idempotence": True, "on_delivery": lambda error, _: error and errors.append(error)})
        if transactional:
            producer.init_transactions()
        for turn in itertools.takewhile(lambda _: role in self.running, itertools.count()):
            time.sleep(0.1)
            values = [f"librdkafka/{role}/{i % PARTITIONS}:{next(self.numbers)}" for i in range(60 * PARTITIONS)]
            if transactional:
                producer.begin_transaction()
            for i, value in enumerate(values):
                producer.produce("payments" if transactional else "orders", value, partition=i % PARTITIONS)
            assert producer.flush(120) == 0 and not errors, errors[:1]
            if transactional and turn % 3 == 1:
                producer.abort_transaction()
                continue
            if transactional:
                producer.commit_transaction()
            self.values[role] += values

    def consume(self, role, settings):
        """It stores its own offsets. Otherwise close() commits past the unread records before a prefetched transaction marker."""
        consumer = Consumer({**settings, "group.id": "app-librdkafka", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 500,
                             "enable.auto.offset.store": False})
        consumer.subscribe(["orders", "payments"])
        while role in self.running:
            for message in consumer.consume(1000, 0.2):
                assert not message.error(), message.error()
                self.values[role].append(message.value().decode())
                consumer.store_offsets(message)
        consumer.close()
