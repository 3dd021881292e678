"""client_quotas.py VERB BOOTSTRAP CLIENT TOPIC SIZE FIRST SECONDS: librdkafka wants as much as it can get, under that client id.

fill: SIZE MB in records of 1000 bytes, and no more. put: records of SIZE bytes into partition 0. get: partition 0 from its beginning. make: topics of SIZE partitions each.
ask: one record of SIZE bytes a request, one after the other. dial: a new client that asks for the topic's partitions and leaves, again and again, four at a time. It prints how much a
second it had (bytes, partitions, requests or clients) in SECONDS that begin 24 s after it has had FIRST (what is let through at once counts for 11 s, and what a slow
start has saved up for 11 more), and the longest throttle time in ms that its statistics tell. Quotas.java
and clients/go/quotas.go are the same with Kafka's client and with franz-go."""
import json
import os
import sys
import threading
import time

import confluent_kafka
from confluent_kafka.admin import AdminClient, NewTopic

verb, bootstrap, client, topic = sys.argv[1:5]
size, first, seconds = map(int, sys.argv[5:])
had = throttled = 0


def heard(text):
    global throttled
    throttled = max([throttled] + [b.get("throttle", {}).get("max", 0) for b in json.loads(text)["brokers"].values()])


def delivered(error, _):
    global had
    had += 0 if error else size


def put(conf):
    p = confluent_kafka.Producer(conf | {"batch.size": 50000, "queue.buffering.max.messages": 500, "acks": 1, "linger.ms": 5})
    while True:
        try:
            p.produce(topic, bytes(size), partition=0, on_delivery=delivered)
            p.poll(0)
        except BufferError:
            p.poll(0.05)


def fill(conf):
    # A little more than a fetch asks for: then it brings one whole batch, and no part of the next, which would count and be thrown away.
    p = confluent_kafka.Producer(conf | {"batch.size": 110000, "linger.ms": 1000})
    for _ in range(size * 1000):
        p.produce(topic, bytes(1000), partition=0)
        p.poll(0)
        if len(p) > 50000:
            p.flush()
    os._exit(p.flush(60))


def get(conf):
    global had
    # Its queue never fills: with a full one librdkafka asks for nothing for a second.
    c = confluent_kafka.Consumer(conf | {"group.id": client, "fetch.message.max.bytes": 100000, "enable.auto.commit": False})
    c.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
    while True:
        had += sum(len(m.value()) for m in c.consume(100, 0.1) if not m.error())


def ask(conf):
    global had
    p = confluent_kafka.Producer(conf | {"acks": 1, "linger.ms": 0})
    while True:
        p.produce(topic, bytes(size), partition=0)
        had += p.flush() == 0


def dial(conf):
    global had
    while True:
        p = confluent_kafka.Producer(conf | {"log_level": 0, "reconnect.backoff.max.ms": 100})
        p.list_topics(topic)
        had += 1
        del p


def make(conf):
    global had
    a, n = AdminClient(conf), 0
    while True:
        n += 1
        try:
            a.create_topics([NewTopic(f"{topic}-{n}", size, 1)])[f"{topic}-{n}"].result()
            had += size
        except confluent_kafka.KafkaException as e:
            print(e, file=sys.stderr)


settings = {"message.timeout.ms": 600000} if verb in ("put", "fill") else {}
settings |= {"bootstrap.servers": bootstrap, "client.id": client, "statistics.interval.ms": 500, "stats_cb": heard}
if verb == "fill":
    fill(settings)
for _ in range(4 if verb == "dial" else 1):
    threading.Thread(target={"put": put, "get": get, "make": make, "ask": ask, "dial": dial}[verb], args=[settings], daemon=True).start()
while had < first:
    time.sleep(0.01)
time.sleep(24)
before, began = had, time.monotonic()
time.sleep(seconds)
print(f"{(had - before) / (time.monotonic() - began):.2f} {throttled}", flush=True)
os._exit(0)
