"""console-share-consumer and verifiable-share-consumer, Kafka's and ours, against a node of Kafka's and one of ours.
A scene is some commands with one group, one after the other. What Kafka's commands say to Kafka's node, the other three pairs say: standard
output, exit status, and the count of records on standard error."""
import collections
import json
import os
import re
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Producer

from cluster import KAFKA, ROOKERY
from current import check
from sharing import configure, lags, nodes, quiet, until

stamp = int(time.time() * 1000)
CONSOLE, VERIFIABLE = "console-share-consumer", "verifiable-share-consumer"
ALL = " ".join(f"--formatter-property print.{x}=true" for x in "timestamp partition offset delivery epoch headers key".split())
COUNTED = "--formatter-property print.offset=true --formatter-property print.delivery=true"
NUMBERS = "--value-deserializer org.apache.kafka.common.serialization.IntegerDeserializer"
# name: (topic, commands). TERM: it is ended when it has printed so many lines.
SCENES = {
    "every field; what is not printed comes again": ("six", [f"{CONSOLE} --max-messages 2 {ALL} --enable-systest-events", f"{CONSOLE} --max-messages 4 {COUNTED}"]),
    "released to the limit, then silence": ("six", [f"{CONSOLE} --max-messages 30 --release {COUNTED}", f"{CONSOLE} --timeout-ms 1500"]),
    "rejected": ("six", [f"{CONSOLE} --max-messages 3 --reject --formatter-property print.key=true --formatter-property null.literal=- --formatter-property key.separator=:",
                         f"TERM 3 {CONSOLE} {COUNTED}"]),
    "a record that is no number": ("numbers", [f"{CONSOLE} {NUMBERS}", f"{CONSOLE} {NUMBERS} --reject-message-on-error --max-messages 2 {COUNTED}"]),
    "codecs and markers, two at a time": ("mixed", [f"{CONSOLE} --max-messages 15 {COUNTED} --command-property share.acquire.mode=record_limit --command-property max.poll.records=2"]),
    "events": ("six", [f"{VERIFIABLE} --max-messages 4 --verbose --offset-reset-strategy earliest"]),
    "a pattern": ("six", [f"{VERIFIABLE} --max-messages 7 --verbose --acknowledgement-mode sync --ack-pattern accept,Reject,renew,renew"]),
    "three partitions, until it is ended": ("three", [f"TERM 0 {VERIFIABLE} --acknowledgement-mode async --ack-pattern accept,reject"]),
    "a property that is not for share groups": ("six", [f"{CONSOLE} --command-property auto.offset.reset=earliest"]),
}
WRONG = [f"{CONSOLE} {x}" for x in ("--group g", "--topic t --reject --release", "--topic t --group a --command-property group.id=b", "--topic t --from-beginning",
                                    "--topic t --consumer-property a=b --command-property a=b")]
WRONG += [f"{VERIFIABLE} --topic t {x}" for x in ("", "--group-id g --ack-pattern accept", "--group-id g --acknowledgement-mode sync --ack-pattern renew")]
PARTITIONS = {"six": 1, "numbers": 1, "mixed": 1, "three": 3}


def fill(cluster):
    def put(topic, records, **conf):
        p = Producer({"bootstrap.servers": cluster.bootstrap(), "linger.ms": 10000, "log_level": 0, "enable.idempotence": True, **conf})
        p.list_topics(topic, 60)
        if "transactional.id" in conf:
            p.init_transactions(60), p.begin_transaction()
        for r in records:
            p.produce(topic, **{"partition": 0, "timestamp": stamp, **r})
        assert p.flush(60) == 0
        if "transactional.id" in conf:
            p.commit_transaction(60)
            with cluster[1].conn() as c:  # the marker may come after the answer
                assert until(lambda: c.end(topic) == len(records) + 1)
    for topic, count in PARTITIONS.items():
        assert cluster.create(topic, count, 1) == 0 and cluster.in_sync([topic], 1)
    put("six", [{"value": f"v{i} \"é\"" if i != 4 else None, "key": f"k{i}" if i % 2 else None, "headers": [("h", b"x"), ("none", None)] if i == 1 else []} for i in range(6)])
    put("numbers", [{"value": v} for v in (b"\0\0\0\7", b"seven", b"\xff\xff\xff\xfe")])
    put("three", [{"value": str(i), "partition": i % 3} for i in range(9)])
    for how in [{"transactional.id": "t"}] + [{"compression.type": c} for c in ("gzip", "snappy", "lz4", "zstd")]:
        put("mixed", [{"value": str(i) * 100} for i in range(3)], **how)


def argv_of(tool, words):
    return ([ROOKERY, words[0]] if tool == "rookery" else [KAFKA, "kafka-" + words[0]]) + words[1:]


def events(out, merge):
    """Without times, and with lists of offsets and counts of types in an order; merge: however the partitions fell into polls."""
    got, sums = [], collections.Counter()
    for e in map(json.loads, out.splitlines()):
        e["timestamp"] = type(e["timestamp"]).__name__
        for p in e.get("partitions", []):
            p["offsets"].sort()
        if "ackTypeCounts" in e:
            e["ackTypeCounts"] = dict(sorted(e["ackTypeCounts"].items()))
        if merge and "partitions" in e:
            sums.update([f"{e['name']} {e.get('success')} {p['partition']}:{o}" for p in e["partitions"] for o in p["offsets"]]), sums.update(e.get("ackTypeCounts", {}))
        else:
            got.append(json.dumps(e))
    return got + [f"{k} {v}" for k, v in sorted(sums.items())]


def play(cluster, tool, n, topic, commands):
    group, said = f"{tool}{n}", []
    if "--offset-reset-strategy" not in commands[0]:
        configure(cluster, group, "share.auto.offset.reset=earliest", "share.delivery.count.limit=5")
    for command in commands:
        term, command = re.fullmatch(r"(?:TERM (\d+) )?(.*)", command).groups()
        words = command.split() + ["--bootstrap-server", cluster.bootstrap(), "--topic", topic, "--group" if CONSOLE in command else "--group-id", group]
        name = os.path.join(cluster.folder, group)
        with open(name + ".out", "w") as out, open(name + ".err", "w") as err:
            p = subprocess.Popen(argv_of(tool, words), stdout=out, stderr=err, stdin=subprocess.DEVNULL, env={**os.environ, "LC_ALL": "C.UTF-8"})
        if term:
            until(lambda: len(open(name + ".out").readlines()) >= int(term) and lags(cluster, group, topic, PARTITIONS[topic]) == [0] * PARTITIONS[topic], 60)
            if VERIFIABLE in command:  # Kafka's hears of the answers at its next poll
                until(lambda: sum(e["count"] for e in map(json.loads, open(name + ".out")) if e["name"] == "offsets_acknowledged") == 9, 60)
            p.send_signal(signal.SIGTERM)
        if until(lambda: p.poll() is not None, 90) is False:
            p.kill()
        out = open(name + ".out", encoding="utf-8").read()
        lines = events(out, term) if VERIFIABLE in command else sorted(out.splitlines()) if "--release" in command else out.splitlines()
        said += [*lines, f"exit status {p.wait()}", *re.findall(r"^Processed a total.*|\S+ cannot be set when using a share group", open(name + ".err").read(), re.M)[:1]]
    if tool == "kafka" and topic == "numbers":  # it counts the record that stops it, and prints the fields before a value that it cannot format
        said[said.index("Processed a total of 2 messages")] = "Processed a total of 1 messages"
        said = [line.removeprefix("Offset:1\tDelivery:2\t") for line in said]
    return said


def complaint(tool, command):
    got = subprocess.run(argv_of(tool, command.split() + ["--bootstrap-server", "127.0.0.1:9092"]), capture_output=True, text=True, timeout=90, stdin=subprocess.DEVNULL)
    first = got.stderr.splitlines()[0] if CONSOLE in command else got.stderr.split("error:")[-1]
    return [got.returncode, got.stdout, sorted(re.findall(r"\w+", first))]  # Kafka's breaks lines, and has a set's order


def same(what, want, got):
    differ = [(a, b) for a, b in zip(want + [None], got + [None]) if a != b]
    check(what, not differ, f"wanted {differ[0][0]!r}, got {differ[0][1]!r}" if differ else "")


def test_consumers(kafka_libs, namespace, scratch, kinds="kafka rookery"):
    heard = {}
    with ThreadPoolExecutor(3) as pool:
        for kind in kinds.split():
            cluster = nodes(os.path.join(scratch, kind), [kind], flat=True)
            try:
                fill(cluster)
                plays = {(name, tool): pool.submit(play, cluster, tool, n, *SCENES[name]) for n, name in enumerate(SCENES) for tool in ("kafka", "rookery")}
                for (name, tool), said in plays.items():
                    if name in heard:
                        same(f"{name}: {tool}'s command, {kind}'s node", heard[name], said.result())
                    else:
                        heard[name] = said.result()
                        print(f"# {name}: {len(heard[name])} lines, the last: {heard[name][-3:]}"[:300], flush=True)
                if kind == "rookery":
                    quiet(check, cluster)
            finally:
                cluster.close()
        for command, want in zip(WRONG, pool.map(lambda c: complaint("kafka", c), WRONG)):
            same(f"both complain of {command}", want, complaint("rookery", command))
