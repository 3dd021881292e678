"""applications.py FUNCTION ARGUMENT...: one of the rehearsal's librdkafka clients.

It prints its history, finishes its work when its standard input is closed, and exits with an error if an operation fails.
"""
import functools
import itertools
import json
import random
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, Consumer, KafkaError, KafkaException, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic

from deliveries import Deliveries
from history import event_of, note, note_offsets
from production import client_config
from waiting import until

CODECS = "none", "gzip", "snappy", "lz4", "zstd"
KEYS = 6000
stopping = threading.Event()


def config(user="app", **more):
    """The timeouts are shorter than the defaults, with which a client waits a minute for a host that has lost its power."""
    return {**client_config(user), "socket.timeout.ms": 10000, "socket.connection.setup.timeout.ms": 5000, "reconnect.backoff.max.ms": 1000,
            "topic.metadata.refresh.interval.ms": 10000, "log_level": 5, **{k.replace("_", "."): v for k, v in more.items()}}


def ticks(per_second):
    """Yields (number, scheduled time). The schedule does not slip, so a pause counts in the latency of every record that it delays."""
    start = time.monotonic()
    for n in itertools.count():
        due = start + n / per_second
        if stopping.wait(due - time.monotonic()):
            return
        yield n, due


def rounds(seconds):
    """Yields numbers at most once in that time, and does not catch up after a pause."""
    for n in itertools.count():
        due = time.monotonic() + seconds
        yield n
        if stopping.wait(due - time.monotonic()):
            return


def retry(operation):
    for _ in range(20):
        try:
            return operation(15)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise
    raise TimeoutError(operation)


@functools.cache
def deliveries():
    return Deliveries(config(group_id="app-deliveries"))


def delivered(error, message):
    if error:
        raise KafkaException(error)
    return event_of(message)._replace(offset=deliveries().offset_of(message))


def send_all(producer, topic, records, partition=-1):
    """Returns the events of the acknowledged records."""
    sent = []
    for key, value in records:
        producer.produce(topic, value, key, partition, on_delivery=lambda *result: sent.append(delivered(*result)))
    producer.flush()
    return sent


def produce(codec, rate, topics):
    """An idempotent producer. A partition's rate is proportional to 1/rank."""
    producer = Producer(config(enable_idempotence=True, compression_type=codec))
    partitions = sorted(((topic, p) for topic, count in topics.items() for p in range(count)), key=lambda x: (x[1] + 1) * (3 if x[0] == "archive" else 1))
    weights = list(itertools.accumulate(1 / rank for rank in range(1, len(partitions) + 1)))
    text = " ".join(random.choices([random.randbytes(4).hex() for _ in range(200)], k=20000)).encode()

    def send():
        for n, due in ticks(rate / 5):
            for i, (topic, partition) in enumerate(random.choices(partitions, cum_weights=weights, k=5)):
                start = random.randrange(100000)
                producer.produce(topic, text[start:start + int(2 ** random.uniform(7, 13))], f"{codec}:{n * 5 + i}", partition,
                                 on_delivery=lambda *result, due=due: note("written", delivered(*result), due))
    sender = threading.Thread(target=send, daemon=True)
    sender.start()
    while sender.is_alive() or len(producer):
        producer.poll(0.1)
    assert stopping.is_set()


def burst(topics):
    """Writes enough to every partition for an index entry."""
    producer = Producer(config(enable_idempotence=True))
    for n, size in enumerate((4200, 1)):
        began = time.monotonic()
        for topic, count in topics.items():
            for partition in range(count):
                producer.produce(topic, random.randbytes(size), f"burst:{n}", partition,
                                 on_delivery=lambda *result: note("written", delivered(*result), began))
        producer.flush()


def bulk(topic, name, mebibytes):
    """Writes that much to the first partition, at 16 MiB/s."""
    producer = Producer(config(enable_idempotence=True))
    for n in range(mebibytes * 8):
        producer.produce(topic, random.randbytes(1 << 17), f"{name}:{n}", 0,
                         on_delivery=lambda *result: note("written", delivered(*result), time.monotonic()))
        producer.poll(0)
        time.sleep(1 / 128)
    producer.flush()


def order():
    """Writes the input of Counter.java in transactions. It aborts some, and deletes some of the even keys."""
    producer = Producer(config(transactional_id="app-orders", transaction_timeout_ms=300000, compression_type="zstd"))
    retry(producer.init_transactions)
    for _ in rounds(0.2):
        began, commit = time.monotonic(), random.random() < 0.8
        producer.begin_transaction()
        sent = send_all(producer, "orders", [(str(key), None if key % 2 == 0 and random.random() < 0.3 else random.randbytes(4).hex() * 20)
                                             for key in random.sample(range(KEYS), 30)])
        retry(producer.commit_transaction if commit else producer.abort_transaction)
        for event in sent:
            note("written" if commit else "aborted", event, began)


def received(messages, began):
    """Notes and returns the records. librdkafka recovers from the errors that are not fatal."""
    for message in messages:
        if error := message.error():
            assert not error.fatal() and error.code() != KafkaError._BAD_MSG, error
            print(error, file=sys.stderr)
        else:
            note("read", event_of(message), began)
    return [message for message in messages if not message.error()]


def tolerate(operation):
    """Returns None if a rebalance or a fault has interrupted the operation."""
    try:
        return operation()
    except KafkaException as e:
        if e.args[0].fatal():
            raise
        print(e, file=sys.stderr)


def consume(protocol, topics, lifetime):
    """A member of a classic or consumer group. A new member replaces it after each lifetime."""
    def commit(*_):
        began = time.monotonic()
        note_offsets("committed", tolerate(lambda: consumer.commit(asynchronous=False)) or [], began)

    def assigned(_, partitions):
        began = time.monotonic()
        note_offsets("resumed", tolerate(lambda: consumer.committed(partitions, 2)) or [], began)

    session = {"session_timeout_ms": 10000, "heartbeat_interval_ms": 1000} if protocol == "classic" else {}
    while not stopping.is_set():
        consumer = Consumer(config(group_id="app-" + protocol, group_protocol=protocol, auto_offset_reset="earliest", check_crcs=True,
                                   enable_auto_commit=False, fetch_min_bytes=65536, fetch_wait_max_ms=200, **session))
        consumer.subscribe(topics, on_assign=assigned, on_revoke=commit)
        end = time.monotonic() + lifetime
        while time.monotonic() < end and not stopping.is_set():
            next_commit = time.monotonic() + 3
            while (began := time.monotonic()) < next_commit:
                if (message := consumer.poll(0.2)) is not None:
                    received([message], began)
            commit()
        consumer.close()


def share():
    """A member of a share group. It releases some records once."""
    consumer = ShareConsumer(config(group_id="app-share", share_acknowledgement_mode="explicit"))
    consumer.subscribe(["jobs"])
    for _ in rounds(0.1):
        began, accepted = time.monotonic(), []
        messages = received(tolerate(lambda: consumer.poll(0.5)) or [], began)
        for message in messages:
            release = message.delivery_count() == 1 and random.random() < 0.05
            consumer.acknowledge(message, AcknowledgeType.RELEASE if release else AcknowledgeType.ACCEPT)
            accepted += [] if release else [message]
        confirmed = {p.partition for p, error in (tolerate(lambda: consumer.commit_sync(10.0)) or {}).items() if not error}
        for message in accepted:
            if message.partition() in confirmed:
                note("accepted", event_of(message), began)
    consumer.close()


def read_back(name, sent):
    """Reads one record with a new consumer, and leaves an offset behind in a new group."""
    consumer = Consumer(config(group_id=name, client_id=name, fetch_wait_max_ms=100))
    consumer.assign([TopicPartition(sent.topic, sent.partition, sent.offset)])
    got = until(lambda: received(consumer.consume(1, 1), time.monotonic()), 300)
    assert list(map(event_of, got)) == [sent], f"{name} did not read its own record"
    consumer.close()


def visit():
    """Short-lived clients, each with a new client ID, producer ID, transactional ID and group."""
    for n in rounds(2):
        name, began = f"app-visitor-{n}", time.monotonic()
        producer = Producer(config(client_id=name, transactional_id=name, transaction_timeout_ms=300000))
        producer.list_topics("visits")
        retry(producer.init_transactions)
        producer.begin_transaction()
        sent, = send_all(producer, "visits", [(f"visitor:{n}", random.randbytes(100))])
        retry(producer.commit_transaction)
        note("written", sent, began)
        read_back(name, sent)


def change_topics():
    """Creates, grows, reconfigures, uses and deletes topics."""
    admin = AdminClient(config("admin"))

    def change(request, argument, if_repeated=None):
        nonlocal admin
        for attempt in range(100):
            future, = request(admin, [argument], request_timeout=10).values()
            error = future.exception()
            if not error or (attempt and error.args[0].code() == if_repeated):
                return
            print(error, file=sys.stderr)
            if error.args[0].code() == KafkaError._TIMED_OUT:
                admin = AdminClient(config("admin"))  # a broker pursues the request until its connection closes
            time.sleep(1)
        raise error

    for n in rounds(4):
        name = f"temporary-{n}"
        change(AdminClient.create_topics, NewTopic(name, 2, 3), KafkaError.TOPIC_ALREADY_EXISTS)
        change(AdminClient.create_partitions, NewPartitions(name, 4), KafkaError.INVALID_PARTITIONS)
        change(AdminClient.incremental_alter_configs, ConfigResource("topic", name, incremental_configs=[
            ConfigEntry("compression.type", random.choice(CODECS[1:]), incremental_operation=AlterConfigOpType.SET)]))
        sent, = send_all(Producer(config(enable_idempotence=True)), name, [("key", random.randbytes(100))], 0)
        read_back("app-" + name, sent)
        change(AdminClient.delete_topics, name, KafkaError.UNKNOWN_TOPIC_OR_PART)


if __name__ == "__main__":
    threading.Thread(target=lambda: (sys.stdin.buffer.raw.read(), stopping.set()), daemon=True).start()
    globals()[sys.argv[1]](*map(json.loads, sys.argv[2:]))
