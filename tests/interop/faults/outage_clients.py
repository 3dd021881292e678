"""outage_clients.py BOOTSTRAP PREFIX: the librdkafka clients of test_outage.py. java/Outage.java has the Java ones.

Each client prints one line for each step, "CLIENT VALUE", and "error TEXT" for an error that reaches the application:

produce      an idempotent producer's record in PREFIX-in was acknowledged (acks=all)
acks1        a record in PREFIX-acks1 was acknowledged (acks=1)
transaction  a member of a classic group has copied records to PREFIX-out and committed; it aborts every fifth transaction
consume      a member of a KIP-848 group has read a record of PREFIX-out (read_committed) or PREFIX-acks1
commit       that member has committed its offsets
newcomer     a new idempotent producer has written a record to PREFIX-new, and a new group has read it
share        (Java only) a share consumer has accepted a record of PREFIX-in

A line on standard input stops the two producers, which then print "stopped".
"""
import itertools
import os
import sys
import threading
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer

bootstrap, prefix = sys.argv[1:3]
stop, output = threading.Event(), threading.Lock()
PACE = 0.2  # seconds between records


def say(client, value):
    with output:
        print(client, value, flush=True)


def producer(**config):
    return Producer({"bootstrap.servers": bootstrap, "linger.ms": 0, "log_level": 0, **config})


def consumer(group, topics, **config):
    c = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                  "log_level": 0, **config})
    c.subscribe(topics)
    return c


def send(p, topic, value):
    errors = []
    p.produce(topic, value, key=value, on_delivery=lambda error, _: errors.append(error))
    p.flush()
    if errors != [None]:
        raise KafkaException(*errors)


def poll(c):
    records = c.consume(100, PACE)
    for r in records:
        if r.error():
            raise KafkaException(r.error())
    return records


def produce(client, topic, config):
    p = producer(**config)
    for n in itertools.count():
        if stop.wait(PACE):
            break
        send(p, topic, f"{client}-{n}")
        say(client, f"{client}-{n}")
    say("stopped", client)


def copy():
    c = consumer(prefix + "-copier", [prefix + "-in"], **{"group.protocol": "classic", "heartbeat.interval.ms": 500})
    p = producer(**{"transactional.id": prefix})
    p.init_transactions()
    for n in itertools.count(1):
        records = []
        while not records:
            records = poll(c)
        p.begin_transaction()
        for r in records:
            p.produce(prefix + "-out", b"aborted" if n % 5 == 0 else r.value(), partition=r.partition())
        p.send_offsets_to_transaction([t for t in c.position(c.assignment()) if t.offset >= 0], c.consumer_group_metadata())
        if n % 5 != 0:
            p.commit_transaction()
            say("transaction", n)
            continue
        p.flush()
        p.abort_transaction()
        for t in c.committed(c.assignment()):
            t.offset = t.offset if t.offset >= 0 else OFFSET_BEGINNING
            c.seek(t)


def consume():
    c = consumer(prefix + "-reader", [prefix + "-out", prefix + "-acks1"], **{"group.protocol": "consumer"})
    while True:
        records = poll(c)
        for r in records:
            say("consume", r.value().decode())
        if records:
            c.commit(asynchronous=False)
            say("commit", len(records))


def newcomers():
    for n in itertools.count():
        send(producer(**{"enable.idempotence": True}), prefix + "-new", str(n))
        c = consumer(f"{prefix}-new-{n}", [prefix + "-new"], **{"group.protocol": ("classic", "consumer")[n % 2]})
        while not any(r.value().decode() == str(n) for r in poll(c)):
            pass
        c.close()
        say("newcomer", n)
        time.sleep(10 * PACE)


def run(client, *args):
    try:
        client(*args)
    except Exception as e:
        say("error", f"{client.__name__}: {e!r}")


def main(*clients):
    """Runs each (function, argument...) in a thread, until standard input ends."""
    for work in clients:
        threading.Thread(target=run, args=work, daemon=True).start()
    sys.stdin.readline()
    stop.set()
    sys.stdin.read()
    os._exit(0)


if __name__ == "__main__":
    main((produce, "produce", prefix + "-in", {"enable.idempotence": True}), (produce, "acks1", prefix + "-acks1", {"acks": 1}),
         (copy,), (consume,), (newcomers,))
