"""failover_clients.py BOOTSTRAP PREFIX PRODUCER_SETTINGS CONSUMER_SETTINGS TOPIC:PARTITIONS:GROUP:GROUP...

The librdkafka clients of test_failover.py. java/Failover.java has the Java ones. The settings are KEY=VALUE pairs,
separated by spaces. Each topic, PREFIX-TOPIC, has one producer, a consumer in a classic group and a consumer in a KIP-848
group. They print:

produce/TOPIC/PARTITION N           record N of the partition was acknowledged
consume-PROTOCOL/TOPIC/PARTITION N  a consumer has read it
commit-PROTOCOL/TOPIC               an asynchronous offset commit has succeeded. A failed one is repeated
error TEXT                          an error has reached the application

A line on standard input stops the producers. Each prints "stopped TOPIC" when all its records are acknowledged.
"""
import sys
import time

from confluent_kafka import Consumer, KafkaError, Message, Producer

from outage_clients import bootstrap, main, prefix, say, stop

PACE = 0.1  # seconds between the records of a partition, and between commits


def settings(pairs: str) -> dict[str, str]:
    return {"bootstrap.servers": bootstrap, **dict(pair.split("=", 1) for pair in pairs.split())}


def produce(topic: str, partitions: int) -> None:
    def delivered(error: KafkaError | None, record: Message) -> None:
        if error:
            say("error", f"produce/{topic}: {error}")
        else:
            say(f"produce/{topic}/{record.partition()}", record.value().decode())

    producer, n = Producer(settings(sys.argv[3])), 0
    while not stop.wait(PACE):
        for partition in range(partitions):
            producer.produce(f"{prefix}-{topic}", str(n), partition=partition, on_delivery=delivered)
        producer.poll(0)
        n += 1
    producer.flush()
    say("stopped", topic)


def consume(topic: str, protocol: str, group: str) -> None:
    def committed(error: KafkaError | None, offsets: list) -> None:
        nonlocal commit_at
        commit_at = time.monotonic() + PACE
        if not error and not any(offset.error for offset in offsets):
            say(f"commit-{protocol}/{topic}", "")

    consumer = Consumer({**settings(sys.argv[4]), "group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest",
                         "enable.auto.commit": False, "on_commit": committed})
    consumer.subscribe([f"{prefix}-{topic}"])
    commit_at, last = 0.0, None
    while True:
        record = consumer.poll(PACE)
        if record is not None and record.error():
            say("error", f"consume-{protocol}/{topic}: {record.error()}")
        elif record is not None:
            last = record
            say(f"consume-{protocol}/{topic}/{record.partition()}", record.value().decode())
        if last is not None and time.monotonic() >= commit_at:
            commit_at = float("inf")
            consumer.commit(last, asynchronous=True)


clients: list[tuple] = []
for argument in sys.argv[5:]:
    name, count, classic, modern = argument.split(":")
    clients += [(produce, name, int(count)), (consume, name, "classic", classic), (consume, name, "consumer", modern)]
main(*clients)
