"""share_member.py BOOTSTRAP GROUP TOPIC NAME: one member of a share group by librdkafka; test_share_faults.py has its rules."""
import os
import signal
import sys
import time

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

bootstrap, group, topic, name = sys.argv[1:5]
stop = []
signal.signal(signal.SIGTERM, lambda *_: stop.append(True))


def tell(word, records):
    os.write(1, "".join(f"{word} {name} {m.partition()} {m.offset()} {m.delivery_count()} {m.value().decode()}\n" for m in records).encode())


def verdict(m):
    fate = m.value().split()[1]
    if fate == b"poison" or (fate == b"again" and m.delivery_count() == 1):
        return AcknowledgeType.RELEASE
    return AcknowledgeType.REJECT if fate == b"reject" else AcknowledgeType.ACCEPT


consumer = ShareConsumer({"bootstrap.servers": bootstrap, "group.id": group, "share.acknowledgement.mode": "explicit", "reconnect.backoff.max.ms": 1000})
consumer.subscribe([topic])
while not stop:
    try:
        got = [m for m in consumer.poll(0.2) if not m.error()]
        if not got:
            continue
        tell("got", got)
        time.sleep(0.02)
        for m in got:
            consumer.acknowledge(m, verdict(m))
        taken = {p.partition for p, error in consumer.commit_sync(30.0).items() if error is None}
        tell("answered", [m for m in got if m.partition() in taken])
    except KafkaException as e:
        print(e, file=sys.stderr, flush=True)
        if e.args[0].fatal():
            raise
consumer.close()
