"""group_member.py BOOTSTRAP TOPIC GROUP STRATEGY FILE REBALANCE_MS: a consumer of test_groups3.py, which commits synchronously.

FILE gets "read PARTITION FIRST LAST" for each poll, and "kept PARTITION OFFSET" for each acknowledged commit.
"""
import signal
import sys

from confluent_kafka import Consumer, KafkaException

from stream import QUICK


def member(bootstrap, topic, group, strategy, path, rebalance_ms):
    if strategy == "either":  # every second member
        strategy = "consumer" if int(path.rsplit(".", 1)[1]) % 2 else "cooperative-sticky"
    how = {"group.protocol": "consumer"} if strategy == "consumer" else {"partition.assignment.strategy": strategy, "session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
    c = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest",
                  "max.poll.interval.ms": int(rebalance_ms), **how, **QUICK})
    out, over = open(path, "w", buffering=1), []
    signal.signal(signal.SIGTERM, lambda *_: over.append(1))
    c.subscribe([topic])
    while not over:
        runs = {}
        for m in c.consume(500, 0.3):
            if m.error():
                continue
            first, _ = runs.get(m.partition(), (m.offset(), 0))
            runs[m.partition()] = first, m.offset()
        for p, (first, last) in runs.items():
            print("read", p, first, last, file=out)
        if not runs:
            continue
        try:
            for t in c.commit(asynchronous=False):
                if not t.error and t.offset >= 0:
                    print("kept", t.partition, t.offset, file=out)
        except KafkaException as e:
            print("not kept:", e.args[0].name(), file=out)
    c.close()


member(*sys.argv[1:])
