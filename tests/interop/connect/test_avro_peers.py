"""Exchanges Avro with a Java converter, Debezium and Confluent's Python client, through Apicurio's registry."""
import glob
import json
import os
import subprocess
import urllib.request

import pytest

from avro_cases import CASES, EXPECTED, TEXT
from avro_lib import converters, install_programs, produce, received, record, sink, source
from cluster import INTEROP, libs, sh
from connect_lib import QUICK_GROUPS, Postgres, Worker, java_plugins, list_topics, read_topic  # noqa: F401
from pg_workload import SCHEMA, every_value, workload
from test_debezium import differences
from waiting import until

HERE = os.path.dirname(__file__)
JAVA = ["java", "-Xmx256m", "-XX:-UsePerfData", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dfile.encoding=UTF-8"]
# The events of these columns differ deliberately, whatever the converter; see test_debezium.py.
DIFFERENT_COLUMNS = r".*\.c_(name|moods|tsvectors|pairs|positives|bit_2_s),public.defaults.derived"
RECORDS = slice(2, None)  # of CASES. Apicurio's converter reads only records.
PART = record("shop.Part", n="int")
FOREIGN = [
    {"subject": "part", "schema": PART, "value": {"n": 1}},
    {"subject": "whole", "schema": record("Whole", part="shop.Part"), "references": [["shop.Part", "part-value", 1]], "value": {"part": {"n": 2}}},
    {"subject": "all", "schema": record(
        "shop.All", e=({"type": "enum", "name": "E", "symbols": ["A", "B"]}, "A"), f={"type": "fixed", "name": "F", "size": 2},
        u=(["null", "long", PART], None), s=(["string", "null"], "d"), m={"type": "map", "values": "double"},
        t={"type": "long", "logicalType": "timestamp-micros"}, d={"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 1}),
     "value": {"e": "B", "f": {"hex": "00ff"}, "u": {"n": 3}, "s": TEXT, "m": {"k": 0.5}, "t": 7, "d": {"hex": "ff"}}},
]


@pytest.fixture(scope="session")
def peers():
    return sh(f"{INTEROP}/kafka/avro-peers").strip()


class Apicurio:
    def __init__(self, peers, port):
        self.peers, self.url = peers, f"http://127.0.0.1:{port}/apis/ccompat/v6"
        self.configs = {"apicurio.registry." + key: value for key, value in {
            "url": f"http://127.0.0.1:{port}/apis/registry/v2", "auto-register": "true", "as-confluent": "true", "use-id": "contentId",
            "headers.enabled": "false"}.items()}
        with open("registry.log", "w") as log:
            subprocess.Popen([*JAVA, "-Dquarkus.http.host=127.0.0.1", f"-Dquarkus.http.port={port}", "-jar",
                              *glob.glob(peers + "/registry/*-runner.jar")], stdout=log, stderr=log)
        assert until(lambda: "Listening on" in open("registry.log").read(), 240)

    def call(self, method, path, body=None):
        request = urllib.request.Request(self.url + path, body and json.dumps(body).encode(), {"Content-Type": "application/json"}, method=method)
        return json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request))

    def text_of(self, data):
        return self.call("GET", f"/schemas/ids/{int.from_bytes(data[:5])}")["schema"]

    def java(self, items):
        return convert([*JAVA, "-cp", f"{libs()}/*:{self.peers}/plugins/apicurio/*", HERE + "/AvroPeer.java",
                        *(f"{key}={value}" for key, value in self.configs.items())], items)

    def python(self, items):
        return convert([self.peers + "/python/bin/python", "-I", HERE + "/avro_peer.py", self.url], items)


def convert(command, items):
    """Bytes are decoded, and other items encoded."""
    done = subprocess.run(command, input="".join((i.hex() if isinstance(i, bytes) else json.dumps(i)) + "\n" for i in items),
                          capture_output=True, text=True)
    assert done.returncode == 0, done.stderr[-3000:]
    return [json.loads(line) if isinstance(item, bytes) else bytes.fromhex(line)
            for item, line in zip(items, done.stdout.split("\n")[:-1], strict=True)]


def decoded_by(worker, client, registry, values):
    for start in range(0, len(values), 10):
        produce(client, "theirs", values[start:start + 10])
    worker.create("theirs", sink("theirs") | converters(registry.url))
    assert until(lambda: len(received("theirs")) == len(values)), worker.output()[-3000:]
    return [{"schema": r["value_schema"], "payload": r["value"]} for r in received("theirs")]


def comparable(data):
    """Without the order of maps, and with floats as text, because of NaN and -0.0."""
    return json.loads(json.dumps(data, sort_keys=True), parse_constant=str, parse_float=str)


def same(check, what, theirs, ours):
    found = dict(differences(theirs, ours))
    check(what, theirs and not found, "".join(f"\n  {path}: {text}" for path, text in found.items()))


def test_converters(peers, start_node, connect, port, check, rewrite=False):
    """With --set rewrite=1, it writes avro_expected.txt."""
    client, broker = connect(start_node(*QUICK_GROUPS)), f"127.0.0.1:{port}"
    registry, worker = Apicurio(peers, port + 4), Worker(broker, port + 2, None, configs=install_programs()).start()
    worker.create("ours", source("ours", CASES) | converters(registry.url))
    assert until(lambda: len(read_topic(broker, "ours")) == len(CASES)), worker.output()[-3000:]
    ours, of_python = [r.value for r in read_topic(broker, "ours")], registry.python(FOREIGN)
    results = registry.java([{"schema": s, "payload": value} for s, value in CASES] + ours[RECORDS] + of_python)
    of_java, read_by_java = results[:len(CASES)], results[len(CASES):]
    lines = [f"{v[5:].hex()} {registry.text_of(v)}\n" for v in of_java]
    if rewrite:
        EXPECTED.write_text("".join(lines))
    check.equal("avro_expected.txt is Java's output", EXPECTED.read_text(), "".join(lines))
    check.equal("both converters write the same IDs and bytes", ours, of_java)
    check.equal("Java reads our values", [r["payload"] for r in read_by_java[:-len(FOREIGN)]], [value for _, value in CASES[RECORDS]])
    read = registry.python(ours)
    check.equal("Python reads our values", [read[0], read[3]["a"], read[3]["e"], read[5]],
                [TEXT, "-123.45", "2024-02-28 23:02:03.456000+00:00", CASES[5][1]])
    same(check, "we read Java's and Python's records as Java does", read_by_java, decoded_by(worker, client, registry, of_java[RECORDS] + of_python))
    worker.create("whole", source("whole", [(received("theirs")[-2]["value_schema"], FOREIGN[1]["value"])])
                  | converters(registry.url, auto_register_schemas=False, use_latest_version=True))
    check("we write with Python's schema and its reference", until(lambda: [r.value for r in read_topic(broker, "whole")] == of_python[1:2]))
    registry.call("PUT", "/config/part-value", {"compatibility": "BACKWARD"})
    worker.create("part", source("part", CASES) | converters(registry.url) | {"errors.tolerance": "all"})
    check("an incompatible schema fails the task", "HTTP 409" in worker.await_state("part", "FAILED")[0]["trace"])


def await_offset(worker, condition):
    def is_reached():
        assert not [t["trace"] for t in worker.tasks("in") if t["state"] == "FAILED"]
        return any(condition(o["offset"]) for o in worker.offsets("in"))

    assert until(is_reached, 120), worker.offsets("in")


@pytest.mark.time_limit(900)
def test_debezium(peers, java_plugins, start_node, connect, port, check):  # noqa: F811
    client, broker = connect(start_node(*QUICK_GROUPS, "log.write.caching=true", "message.max.bytes=20000000")), f"127.0.0.1:{port}"
    registry, pg = Apicurio(peers, port + 4), Postgres(port + 5)
    pg.sql(SCHEMA + every_value(1) + "CREATE PUBLICATION dbz_publication FOR ALL TABLES")
    java = Worker(broker, port + 2, "java", f"{java_plugins},{peers}/plugins", {"plugin.discovery": "only_scan"}).start()
    worker = Worker(broker, port + 3, "ours", configs=install_programs()).start()
    apicurio = {"": "io.apicurio.registry.utils.converter.AvroConverter", **registry.configs}
    for w, configs in (java, apicurio), (worker, {}):
        w.create("in", converters(registry.url, **configs) | pg.source(
            "shop", slot_name=w.group, column_exclude_list=DIFFERENT_COLUMNS, field_name_adjustment_mode="avro",
            interval_handling_mode="numeric", include_unknown_datatypes="false",
            schema_name_adjustment_mode="avro", transforms="to", transforms_to_regex="(.*)", transforms_to_replacement=w.group + ".$1",
            transforms_to_type="org.apache.kafka.connect.transforms.RegexRouter"))
        # The workers take turns, because Apicurio can refuse one of two simultaneous registrations.
        await_offset(w, lambda offset: offset.get("snapshot_completed") or not offset.get("snapshot"))
    assert until(lambda: pg.streams() == 2)
    assert worker.call("PUT", "/connectors/in/stop")[0] == 204 and until(lambda: pg.streams() == 1)
    workload(pg, 1, 60)
    end = int(pg.sql("SELECT pg_current_wal_insert_lsn() - '0/0'; INSERT INTO outbox VALUES (-1, 'order'), (-2, 'order')"))
    await_offset(java, lambda offset: offset["lsn"] > end)
    java.stop()
    worker.call("PUT", "/connectors/in/resume")
    await_offset(worker, lambda offset: offset["lsn"] > end)
    topics = sorted({t[5:] for t in list_topics(broker) if t[5:].startswith("shop.")})
    theirs, ours = ([r for t in topics for r in read_topic(broker, f"{name}.{t}")] for name in ("java", "ours"))
    same(check, f"the keys of {len(theirs)} records are equal, IDs included", [r.key for r in theirs], [r.key for r in ours])
    theirs, ours = ([r.value for r in records if r.value] for records in (theirs, ours))
    texts = [(registry.text_of(a), registry.text_of(b)) for a, b in {(a[:5], b[:5]) for a, b in zip(theirs, ours)} if a != b]
    check.equal("the envelopes have the same IDs", [[t[max(len(os.path.commonprefix(pair)) - 100, 0):][:300] for t in pair] for pair in texts], [])

    def changes(events):
        return comparable([{name: event.get(name) for name in ("op", "before", "after", "message")} for event in events])

    by_java, by_python, n = registry.java(theirs + ours), registry.python(theirs + ours), len(theirs)
    same(check, "Java reads the same changes from both", *(changes(e["payload"] for e in half) for half in (by_java[:n], by_java[n:])))
    same(check, "Python reads the same changes from both", changes(by_python[:n]), changes(by_python[n:]))
    same(check, "we read Debezium's events as Java does", comparable(by_java[:n]), comparable(decoded_by(worker, client, registry, theirs)))
