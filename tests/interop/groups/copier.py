"""copier.py BOOTSTRAP GROUP FROM TO TRANSACTIONAL-ID SHARE-OF-ABORTS: one instance of librdkafka's kind; java/Copier.java is the other.

Both print "ready", "committed N" (records in all), "aborted N", "again WHY" when something went wrong and the work is done again, and end with status 3
after "fenced WHY".
"""
import os
import random
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from stream import QUICK


def say(what):
    print(what, flush=True)


def until_done(call, *args):
    """Calls again what librdkafka says may be called again."""
    for n in range(100):
        try:
            return call(*args)
        except KafkaException as e:
            if not e.args[0].retriable() or n == 99:
                raise
            time.sleep(0.1)
    return None


def copier(bootstrap, group, source, to, id, aborts):
    c = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "isolation.level": "read_committed", "enable.auto.commit": False,
                  "auto.offset.reset": "earliest", "session.timeout.ms": 6000, "heartbeat.interval.ms": 500, **QUICK})
    c.subscribe([source])
    p, committed, aborted, again = None, 0, 0, False

    def back():
        for t in c.committed(c.assignment(), 30):
            c.seek(TopicPartition(t.topic, t.partition, t.offset if t.offset >= 0 else OFFSET_BEGINNING))
    while True:
        try:
            if p is None:
                p = Producer({"bootstrap.servers": bootstrap, "transactional.id": id, "transaction.timeout.ms": 10000, "linger.ms": 0, **QUICK})
                until_done(p.init_transactions, 30)
                say("ready")
            if again:
                back()
            again = False
            got = [m for m in c.consume(300, 0.2) if not m.error()]
            if not got:
                continue
            abort = random.random() < float(aborts)
            p.begin_transaction()
            for m in got:
                p.produce(to, m.value() + (b" aborted" if abort else b""), partition=m.partition())
                p.poll(0)
            at = {m.partition(): m.offset() + 1 for m in got}
            until_done(p.send_offsets_to_transaction, [TopicPartition(source, i, o) for i, o in at.items()], c.consumer_group_metadata(), 30)
            if abort:
                p.flush(10)
                until_done(p.abort_transaction, 30)
                aborted, again = aborted + 1, True
                say(f"aborted {aborted}")
            else:
                until_done(p.commit_transaction, 30)
                committed += len(got)
                say(f"committed {committed}")
        except KafkaException as e:
            err, again = e.args[0], True
            if err.fatal():
                say(f"fenced {err.name()} {err.str()}")
                os._exit(3)
            say(f"again {err.name()}: {err.str()}")
            try:
                if p and err.txn_requires_abort():
                    until_done(p.abort_transaction, 30)
            except KafkaException as worse:
                if worse.args[0].fatal():
                    say(f"fenced at the abort {worse.args[0].name()}")
                    os._exit(3)
                say(f"anew {worse.args[0].name()}")
                p = None


if __name__ == "__main__":
    copier(*sys.argv[1:])
