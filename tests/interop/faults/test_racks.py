"""Follows doc/stretched-clusters.md with one controller, three brokers in two racks, and librdkafka."""
import http.client
import json
import os
import re
import subprocess

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from cluster import ROOKERY, ROOT, sh
from waiting import until

GUARD, HTTP_PORT, TOPIC = 60, 9404, "payments"
with open(os.path.join(ROOT, "doc/stretched-clusters.md")) as page:
    steps = re.findall(r"^\$ rookery (.*)\n((?:[^$`].*\n)*)", page.read(), re.M)


def servers(c):
    return ",".join(f"{m.addr}:9092" for m in c.up() if m.broker())


def rookery(c, line):
    argv = line.replace("--bootstrap-server localhost:9092", "").split() + ["--bootstrap-server", servers(c)]
    return subprocess.run([ROOKERY, *argv], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=GUARD).stdout


def prints(c, check, name, line, *parts):
    got = rookery(c, line)
    check(name, all(part.strip() in got for part in parts), "" if all(part.strip() in got for part in parts) else got)


def follow_page(c, check):
    line, output = steps.pop(0)
    prints(c, check, "the page's " + line.split(" --")[0], line, *output.split("..."))


def get(member, path):
    connection = http.client.HTTPConnection(member.addr, HTTP_PORT, timeout=GUARD)
    connection.request("GET", path)
    return connection.getresponse().read().decode()


def under_min_racks(c):
    return sum(int(re.search(r"^rookery_under_min_racks_partitions (\d+)", get(m, "/metrics"), re.M)[1]) for m in c.up() if m.broker())


def isr_is(c, *ids):
    def agrees(member):
        with member.conn() as conn:
            return [sorted(p[3]) for p in conn.metadata(TOPIC)[1][TOPIC][1]] == [list(ids)]
    return until(lambda: all(agrees(m) for m in c.up() if m.broker()))


def produce(c, value, topic=TOPIC, **config):
    """The error code, or 0."""
    codes = []
    producer = Producer({"bootstrap.servers": servers(c), "log_level": 0, **config})
    producer.produce(topic, value, partition=0, on_delivery=lambda error, _: codes.append(error.code() if error else 0))
    producer.flush(GUARD)
    return codes[0]


def consume(c):
    consumer = Consumer({"bootstrap.servers": servers(c), "group.id": "g", "enable.auto.commit": False, "enable.partition.eof": True,
                         "log_level": 0})
    consumer.assign([TopicPartition(TOPIC, 0, 0)])
    values = []
    while not (message := consumer.poll(GUARD)).error():
        values.append(message.value().decode())
    consumer.close()
    return values


def commits(producer, seconds):
    try:
        producer.commit_transaction(seconds)
        return True
    except KafkaException as e:
        assert e.args[0].retriable(), e
        return False


def set_up(c, check):
    got = rookery(c, "configs --describe --all --broker 1")
    check("an unused config is not listed", "min.insync.replicas" in got and "min.insync.racks" not in got)
    assert c.create("plain") == 0 and c.create("east", assigned=[[1, 2]]) == 0 and c.in_sync(["plain", "east"], 2)
    prints(c, check, "the doctor names the topics at risk", "cluster doctor --sample 0", "offline: east", "records of these topics: plain")
    follow_page(c, check)
    follow_page(c, check)
    assert isr_is(c, 1, 2, 3) and until(lambda: under_min_racks(c) == 1)
    follow_page(c, check)
    follow_page(c, check)
    check("replicas in one rack never meet the minimum", produce(c, "x", "east", retries=0) == KafkaError.NOT_ENOUGH_REPLICAS)
    prints(c, check, "the doctor says so", "cluster doctor --sample 0", "always fail: east-0", "Apache Kafka nodes ignore min.insync.racks")
    prints(c, check, "one broker cannot override the default", "configs --alter --broker 1 --add-config min.insync.racks=1", "for a single broker")
    rookery(c, "topics --delete --topic east")
    check("a broker whose rack has another replica can stop", until(lambda: "can be stopped" in rookery(c, "cluster can-stop 1")))


def west_fails_and_returns(c, check):
    check("two racks acknowledge", produce(c, "first") == 0)
    producer = Producer({"bootstrap.servers": servers(c), "transactional.id": "t", "log_level": 0})
    producer.init_transactions(GUARD)
    producer.begin_transaction()
    producer.produce(TOPIC, "transaction", partition=0)
    assert producer.flush(GUARD) == 0
    c[3].kill()
    assert isr_is(c, 1, 2)
    check("one rack rejects acks=all", produce(c, "rejected", retries=0) == KafkaError.NOT_ENOUGH_REPLICAS)
    check("one rack commits no transaction", not commits(producer, 2))
    health = json.loads(get(c[1], "/health/cluster"))
    counts = health["partitions"]
    check("the health report and the metric count the partitions", health["status"] == "unavailable" and counts["under_min_isr"] == 0
          and counts["under_min_racks"] == counts["total"] == under_min_racks(c), counts)
    prints(c, check, "the doctor reports them", "cluster doctor --sample 0", "the in-sync replicas span fewer racks than min.insync.racks")
    c[3].start(GUARD)
    check("the transaction commits when the rack returns", commits(producer, GUARD) and until(lambda: consume(c) == ["first", "transaction"]))


def east_is_destroyed(c, check):
    assert isr_is(c, 1, 2, 3) and produce(c, "last") == 0
    c[3].kill()
    assert isr_is(c, 1, 2)
    check("acks=1 is accepted, but not visible", produce(c, "hidden", acks=1) == 0 and consume(c) == ["first", "transaction", "last"])
    c[1].kill()
    c[2].kill()
    c[3].start(GUARD)
    check("its only broker has crashed, and waits", until(lambda: "has no leader: broker" in c[4].words(), GUARD))
    follow_page(c, check)
    check("the operator elects it", isr_is(c, 3))
    follow_page(c, check)
    check("it has every acknowledged record, and accepts more", produce(c, "new") == 0 and consume(c) == ["first", "transaction", "last", "new"])


def warns(member, verb):
    member.term()
    return "uses min.insync.racks" in sh(ROOKERY, "storage", verb, "-c", member.properties)


def return_to_kafka(c, check):
    check("inspect warns of the default", warns(c[3], "inspect"))
    c[3].start(GUARD)
    rookery(c, "configs --alter --entity-type brokers --entity-default --delete-config min.insync.racks")
    check("inspect is silent when nothing requires racks", not warns(c[3], "inspect"))
    c[3].start(GUARD)
    rookery(c, "configs --alter --topic plain --add-config min.insync.racks=2")
    check("give-back warns of a topic's value", warns(c[4], "give-back"))


def test_stretched_cluster(start_cluster, check):
    """The steps build on each other, in the order of the page."""
    def prepare(c):
        for broker, rack in zip(c.brokers(), ("east", "east", "west")):
            broker.configure(f"broker.rack={rack}", f"rookery.http.listeners={broker.addr}:{HTTP_PORT}")
    c = start_cluster(["rookery"] * 4, prepare, roles={1: "broker", 2: "broker", 3: "broker", 4: "controller"})
    set_up(c, check)
    west_fails_and_returns(c, check)
    east_is_destroyed(c, check)
    return_to_kafka(c, check)
    check("every command of the page was run", not steps, steps)
