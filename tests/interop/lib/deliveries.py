"""deliveries.py: the offsets of the records that librdkafka reports as delivered.

If a batch of an idempotent producer succeeds while an earlier one waits for its retry, librdkafka reports both as
delivered, and the earlier one has no offset. That happens around a change of leaders.
"""
import contextlib
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from waiting import until


class Deliveries:
    def __init__(self, config, seconds=120):
        self.config, self.seconds, self.ends, self.fetched = config, seconds, {}, []

    def offset_of(self, message):
        """Call it in the order of delivery. A record without an offset must be in the log, after the previous one."""
        partition = message.topic(), message.partition()
        offset = self.search(partition, message) if message.offset() is None else message.offset()
        self.ends[partition] = offset + 1
        return offset

    def search(self, partition, message):
        def matches():
            return [m.offset() for m in self.fetched if not m.error() and m.offset() >= start
                    and (m.topic(), m.partition(), m.key(), m.value()) == (*partition, message.key(), message.value())]

        def fetch():
            self.fetched = consumer.consume(10000, 0.1)  # kept for the rest of the batch
            return matches()

        start = self.ends.get(partition, OFFSET_BEGINNING)
        if not matches():
            print(f"# looking up a record of {partition} that was delivered without an offset", file=sys.stderr)
            with contextlib.closing(Consumer({"group.id": "deliveries", "enable.auto.commit": False, "auto.offset.reset": "earliest",
                                              "isolation.level": "read_uncommitted", **self.config})) as consumer:
                consumer.assign([TopicPartition(*partition, start)])
                assert until(fetch, self.seconds), f"{partition} lacks the delivered record with the key {message.key()}"
        return matches()[0]
