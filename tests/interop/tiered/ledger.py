"""ledger.py: librdkafka clients that keep {(topic, partition): {offset: a hash of the timestamp, key and value}}."""
import functools
import random
import threading
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from deliveries import Deliveries
from stream import QUICK

RECORDS_PER_SECOND, VALUE_BYTES = 500, 1000  # for each partition


class Client(threading.Thread):
    def __init__(self, partitions):
        super().__init__(daemon=True)
        self.records, self.ends = {p: {} for p in partitions}, dict.fromkeys(partitions, 0)
        self.errors, self.stopping = [], threading.Event()

    def offset_of(self, m):
        return m.offset()

    def note(self, error, m, timestamp):
        p = m.topic(), m.partition()
        if error or (offset := self.offset_of(m)) < self.ends[p]:
            self.errors.append((p, m.offset(), error or "out of order"))
        else:
            self.records[p][offset] = hash((timestamp, m.key(), m.value()))
            self.ends[p] = offset + 1

    def reached(self, ends):
        return all(end >= ends[p] for p, end in self.ends.items())

    def stop(self):
        self.stopping.set()
        self.join()
        return self


class Writer(Client):
    """An idempotent producer with a fixed rate. It notes what is acknowledged."""

    def __init__(self, bootstrap, partitions):
        super().__init__(partitions)
        self.offset_of = Deliveries({"bootstrap.servers": bootstrap, **QUICK}).offset_of
        self.producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 20, **QUICK,
                                  "socket.timeout.ms": 30000})
        self.start()

    def run(self):
        began, sent = time.monotonic(), 0
        while not self.stopping.wait(0.01):
            while sent < (time.monotonic() - began) * RECORDS_PER_SECOND and len(self.producer) < 50000:  # half of its queue
                if self.stopping.is_set():
                    break
                for topic, index in self.records:
                    now = time.time_ns() // 1000000  # The delivery report of a repeated batch has the batch's timestamp.
                    self.producer.produce(topic, random.randbytes(VALUE_BYTES), str(sent), partition=index, timestamp=now,
                                          on_delivery=functools.partial(self.note, timestamp=now))
                sent += 1
                self.producer.poll(0)  # on a busy machine, this loop may not catch up for a long time
            self.producer.poll(0)
        if self.producer.flush(120):
            self.errors.append("some records were never acknowledged")


class Reader(Client):
    """Reads from the log start. An offset reset counts as an error."""

    def __init__(self, bootstrap, partitions):
        super().__init__(partitions)
        self.consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "none", "enable.auto.commit": False,
                                  "auto.offset.reset": "error", "check.crcs": True, "fetch.queue.backoff.ms": 10, **QUICK})
        self.consumer.assign([TopicPartition(*p, OFFSET_BEGINNING) for p in partitions])
        self.start()

    def run(self):
        while not self.stopping.is_set():
            for m in self.consumer.consume(1000, 0.1):
                self.note(m.error(), m, m.timestamp()[1])
        self.consumer.close()
