"""The Avro converter, with the registry of avro_lib.py."""
import base64
import socket
import ssl
import subprocess
import time

import pytest

from avro_cases import CASES, EXPECTED, ROW
from avro_lib import Registry, converters, install_programs, long, produce, received, record, sink, sized, source
from connect_lib import FILE_SINK, JSON, QUICK_GROUPS, Postgres, Worker, read_topic
from data_cases import DECIMAL, DEFAULTED, fields, schema
from pg_workload import SCHEMA, every_value, workload
from test_debezium import AS_DEBEZIUM, VARIANTS
from waiting import until

TOLERANT = {"errors.tolerance": "all"}
ONE = [(fields({"name": "shop.Order"}, id="int32", item="string"), {"id": 1, "item": "tea"})]


@pytest.fixture
def node(start_node):
    return start_node(*QUICK_GROUPS, "log.write.caching=true")


@pytest.fixture
def worker(node, port):
    return Worker(f"127.0.0.1:{port}", port + 2, None, configs=install_programs()).start()


def values(worker, topic, count=1):
    broker = worker.configs["bootstrap.servers"]
    assert until(lambda: len(read_topic(broker, topic)) >= count), worker.output()[-3000:]
    return [r.value for r in read_topic(broker, topic)]


def written(worker, name, config, data=ONE):
    worker.create(name, source(name, data) | config)
    return values(worker, name, len(data))


def await_records(worker, name, count):
    assert until(lambda: len(received(name)) >= count), worker.output()[-3000:]
    return received(name)


def failure(worker, name, config):
    worker.create(name, config | TOLERANT)
    return worker.await_state(name, "FAILED")[0]["trace"]


def waits_for(worker, name, text):
    return until(lambda: [t for t in worker.tasks(name) if t["state"] == "RUNNING" and text in t.get("trace", "")])


def test_mapping(worker, check):
    registry = Registry()
    ours = written(worker, "cases", converters(registry.url), CASES * 2)
    check.equal("bytes and schemas are Java's", [f"{v[5:].hex()} {registry.text_of(v)}" for v in ours], EXPECTED.read_text().splitlines() * 2)
    check.equal("each schema takes one request", registry.requests.count("/subjects/cases-value/versions"), len(CASES))
    worker.create("back", sink("cases") | converters(registry.url))
    back = await_records(worker, "back", 2 * len(CASES))
    check.equal("a sink gets the same values", [r["value"] for r in back], [value for _, value in CASES] * 2)
    check.equal("its schemas give the same IDs", written(worker, "again", converters(registry.url),
                                                         [(r["value_schema"], r["value"]) for r in back]), ours)
    null = (fields(a=DEFAULTED), {"a": None})
    special = written(worker, "special", converters(registry.url), [(ROW, {"id": 1}), (schema("bytes"), "AQI="), (ROW, None), null])
    check.equal("an optional struct, raw bytes, a tombstone and a null", [v and v[5:] for v in special], [b"\2\2", b"\1\2", None, b"\2"])
    odd = (fields(**{"1a b-é": "int8"}), {"1a b-é": 1})
    replaced, scrubbed = written(worker, "options", converters(registry.url, ignore_default_for_nullables=False, scrub_invalid_names=True,
                                                           connect_meta_data=False), [null, odd])
    check("the options apply", replaced[5:] == b"\0\16" and '{"name":"x1a_b__C3_A9","type":"int"}' in registry.text_of(scrubbed))
    check("an invalid name fails the task", "scrub.invalid.names" in failure(worker, "odd", source("odd", [odd]) | converters(registry.url)))


def test_subjects(worker, check):
    registry = Registry()
    for strategy in "Topic", "Record", "TopicRecord":
        worker.create(strategy, source(strategy, ONE, key_schema=schema("int32"), key=1) | converters(
            registry.url, value_subject_name_strategy=f"io.confluent.kafka.serializers.subject.{strategy}NameStrategy"))
        [first] = values(worker, strategy)
    check.equal("the strategies name the subjects", list(registry.subjects),
                ["Topic-key", "Topic-value", "Record-key", "shop.Order", "TopicRecord-key", "TopicRecord-shop.Order"])

    def fixed(**more):
        return converters(registry.url, auto_register_schemas=False, **more)

    registry.add("known-value", registry.text_of(first))
    check.equal("a registered schema is found", written(worker, "known", fixed()), [first])
    check("a missing one fails the task", "Schema not found" in failure(worker, "unknown", source("unknown", ONE) | fixed()))
    registry.add("item", {"type": "enum", "name": "Item", "symbols": ["coffee", "tea"]})
    latest = registry.add("latest-value", record("Other", note=("string", "n"), item="Item", id=["null", "long"]),
                          references=[{"name": "Item", "subject": "item", "version": 1}])
    check.equal("the latest version is filled by name", written(worker, "latest", fixed(use_latest_version=True)), [latest + b"\2n\2\2\2"])
    narrow = registry.add("narrow-value", record("Narrow", id="int"))
    registry.add("scale-value", {"type": "bytes", "logicalType": "decimal", "scale": 3})
    registry.add("rules-value", registry.text_of(first), ruleSet={"domainRules": [{"type": "ENCRYPT"}]})
    for name, data, text in ("narrow", ONE, "lacks the field item"), ("scale", [(DECIMAL, "AQ==")], "scale or unit"), ("rules", ONE, "ruleSet"):
        check(f"{name}: the task fails", text in failure(worker, name, source(name, data) | fixed(use_latest_version=True)))
    check.equal("fields are dropped only on request",
                written(worker, "id", fixed(use_schema_id=narrow[4], id_compatibility_strict=False)), [narrow + b"\2"])


def test_contexts(worker, node, connect, check):
    """Both contexts have the subject "parties", with the fields in another order."""
    registry = Registry()

    def refer(subject):
        return {"references": [{"name": "X", "subject": subject, "version": 1}]}

    registry.add("parties", record("Parties", payee="string", payer="string"))
    registry.add(":.eu:parties", record("Parties", payer="string", payee="string"))
    registry.add(":.eu:payment", record("Payment", parties="Parties"), **refer("parties"))
    prefixes = [registry.add("t-value", record("Nested", p="Payment"), **refer(":.eu:payment")),
                registry.add(":.eu:t-value", record("Named", p=record("P", parties="Parties")), subject=":.eu:t-value", **refer("parties")),
                registry.add(":.eu:t-value", record("Unnamed", p=record("P", parties="Parties")), **refer("parties"))]
    produce(connect(node), "t", [prefix + sized(b"ann") + sized(b"bob") for prefix in prefixes])
    worker.create("out", sink("t") | converters(registry.url))
    check.equal("a reference is in the context of the subject that has it", [r["value"]["p"]["parties"] for r in await_records(worker, "out", 3)],
                [{"payer": "ann", "payee": "bob"}] * 3)


def test_bad_records(worker, node, connect, check):
    registry, client = Registry(), connect(node)
    good = registry.add("s", record("R", n={"type": "array", "items": ["null", "int"]}))
    empties = registry.add("s", {"type": "array", "items": record("Empty")})
    anything = registry.add("s", EXPECTED.read_text().splitlines()[-1].split(" ", 1)[1])
    bad = [b"", b'{"json": 1}', b"\0\0\0\1\0", good, good + b"\0\0", good + b"\2\4\0", good + b"\2\2" + long(2**31) + b"\0",
           good + b"\xff" * 11, empties + long(2**40) + b"\0", anything + (bytes(7) + b"\2\2") * 5000, registry.add("s", '"string"') + long(-2)]
    produce(client, "t", bad + [good + long(-1) + sized(b"\2\2") + b"\2\0\0"])
    produce(client, "t", [b"\0"], schema_header=good)
    produce(client, "t", [b"\0"], schema_header=b"\1" + good.rjust(16, b"\0"))
    worker.create("out", sink("t") | converters(registry.url) | TOLERANT | {
        "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": 1})
    check.equal("blocks and IDs in headers are read", [r["value"]["n"] for r in await_records(worker, "out", 3)], [[1, None], [], []])
    check.equal("the bad records are dead letters", values(worker, "dead", len(bad)), bad)
    check("an unknown ID was retried first", "ms: Cannot load schema 256" in worker.output())
    doubling = record("T0")
    for i in range(40):
        doubling = record(f"T{i + 1}", a=doubling, b=f"T{i}")
    for i, (text, prefix) in enumerate({
            "PROTOBUF": registry.add("s", "message M {}", schemaType="PROTOBUF"), "256 levels": registry.add("s", "[" * 2000),
            "recursive": registry.add("s", record("List", next=["null", "List"])), "too large": registry.add("s", doubling),
            "broken": registry.add("s", '"X"', references=[{"name": "X", "subject": "none", "version": 1}])}.items()):
        produce(client, f"t{i}", [prefix + b"\0"])
        check(f"{text}: such a schema fails the task", text in failure(worker, f"t{i}", sink(f"t{i}") | converters(registry.url)))


def test_outage(worker, node, connect, port, check):
    registry, pg = Registry(), Postgres(port + 5)
    pg.sql("CREATE TABLE t (id serial PRIMARY KEY, amount numeric(8,2), made timestamp DEFAULT now(), tags text[]); CREATE DATABASE copy;"
           "INSERT INTO t (amount, tags) VALUES (1.5, '{a,NULL}'), (NULL, NULL), (-3, '{}')")
    config = converters(registry.url) | TOLERANT
    produce(connect(node), "early", [b"\0\0\0\0\1\2"])
    worker.create("early", sink("early") | config)
    check("a registry without schemas is no evidence against a record", waits_for(worker, "early", "no schemas at all"))
    registry.fault = 503
    worker.create("in", pg.source("p") | config)
    for registry.fault in 503, 429, 404, 200:
        text = "the response has no" if registry.fault == 200 else f"HTTP {registry.fault}"
        check(f"status {registry.fault}: both tasks wait", waits_for(worker, "in", text) and waits_for(worker, "early", text))
    assert worker.call("PUT", "/connectors/early/stop")[0] == 204 and until(lambda: "Stopped task early" in worker.output())
    registry.add("early-value", '"int"')
    registry.fault = None
    worker.call("PUT", "/connectors/early/resume")
    check.equal("a sink that stopped while it waited has skipped nothing", [r["value"] for r in await_records(worker, "early", 1)], [1])
    check.equal("the snapshot goes on", (len(values(worker, "p.public.t", 3)), worker.output().count("Task in-0 restarts")), (3, 0))
    worker.create("out", pg.sink("copy", topics="p.public.t", collection_name_format="t") | config)
    pg.sql("DELETE FROM t WHERE id = 1; ALTER TABLE t ADD note text; UPDATE t SET note = 'é'")
    check("a table is copied through Avro", until(lambda: pg.rows("t", "copy") == pg.rows("t")))
    registry.fault = 409
    pg.sql("ALTER TABLE t ADD other int; UPDATE t SET other = 1")
    check("an incompatible schema fails the task", "HTTP 409" in worker.await_state("in", "FAILED")[0]["trace"])
    check.equal("the conflict was tried again, in case it was a race", registry.requests[-4:], ["/subjects/p.public.t-value/versions"] * 4)


def test_access(worker, check):
    subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=registry -addext "
                   "subjectAltName=IP:127.0.0.1 -keyout key.pem -out ca.pem && cat key.pem ca.pem > both.pem", shell=True, check=True,
                   capture_output=True)
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile="ca.pem")
    tls.load_cert_chain("both.pem")
    tls.verify_mode = ssl.CERT_REQUIRED
    registry = Registry(tls, "Basic " + base64.b64encode(b"ann:hunter/2").decode())
    stores = {"schema.registry.ssl.truststore.location": "ca.pem", "schema.registry.ssl.keystore.location": "both.pem"}
    login = {"basic.auth.credentials.source": "USER_INFO", "basic.auth.user.info": "ann:hunter/2"}
    with_login, silent = registry.url.replace("//", "//ann:hunter%2F2@"), socket.create_server(("127.0.0.1", 0))
    check("TLS and a login work", written(worker, "tls", converters(registry.url, **stores, **login)))
    check("a silent server is passed over", written(worker, "second", converters(
        f"http://127.0.0.1:{silent.getsockname()[1]}, {with_login}/", http_read_timeout_ms=500, **stores)))
    worker.create("untrusted", source("untrusted", ONE) | converters(with_login))
    check("an untrusted certificate is named", waits_for(worker, "untrusted", "certificate"))
    for text, config in {"HTTP 401": converters(with_login.replace("ann", "bob"), **stores), "http or https": converters("file:///ann:hunter@"),
                         "rookery.allowed.paths": converters(registry.url, ssl_truststore_location=__file__),
                         "not supported": converters(registry.url, rule_executors="x")}.items():
        status, body = worker.call("PUT", "/connectors/bad/config", sink("t") | config)
        check(f"validation says: {text}", status == 400 and text in body["message"] and "hunter" not in body["message"], body)
    with open("sink.properties", "w") as f:
        f.writelines(f"{key}={value}\n" for key, value in ({"name": "s"} | sink("tls") | converters(with_login)).items())
    done = subprocess.run(worker.command("sink.properties", "--check"), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    check("--check tries the registry", done.returncode == 1 and "schema registry" in done.stdout, done.stdout)
    check("no password is shown", "hunter" not in worker.output() + done.stdout + str(worker.tasks("untrusted")))
    registry.authorization = "Bearer one"
    check("a static token works", written(worker, "token", converters(registry.url, bearer_auth_token="one", **stores)))
    registry.fault = 503
    worker.create("oauth", source("oauth", ONE) | converters(
        registry.url, bearer_auth_credentials_source="OAUTHBEARER", bearer_auth_issuer_endpoint_url=registry.url + "/token",
        bearer_auth_client_id="id", bearer_auth_client_secret="hunter", **stores))
    assert waits_for(worker, "oauth", "HTTP 503")
    registry.authorization, registry.fault = "Bearer two", None
    check("an expired token is replaced", values(worker, "oauth"))


@pytest.mark.long
def test_source_variants(worker, port, check):
    """Each variant of the comparison with Debezium gives events that Avro can hold."""
    pg, config = Postgres(port + 5), converters(Registry().url, scrub_invalid_names=True)
    pg.sql(SCHEMA + every_value(1) + "CREATE PUBLICATION dbz_publication FOR ALL TABLES")
    route = {"transforms": "to", "transforms.to.type": "org.apache.kafka.connect.transforms.RegexRouter", "transforms.to.regex": ".*",
             "transforms.to.replacement": "all"}
    for name, variant in VARIANTS.items():
        one_partition = {key: 1 for key in variant if key.endswith(("partition.topic.num", "default.partitions"))}  # they share a topic
        worker.create(name, pg.source(name) | AS_DEBEZIUM | route | variant | one_partition | config)

    def failures():
        return [(name, t["trace"]) for name in [*VARIANTS, "out"] for t in worker.tasks(name) if t["state"] == "FAILED"]

    assert until(lambda: failures() or pg.streams() == len(VARIANTS))
    workload(pg, 1, 40)
    has_passed = pg.slots_have_passed()
    assert until(lambda: failures() or has_passed())
    count = len(values(worker, "all"))
    worker.create("out", sink("all") | config)
    assert until(lambda: failures() or [o for o in worker.offsets("out") if o["offset"]["kafka_offset"] >= count])
    check.equal(f"{count} records are written and read", failures(), [])


@pytest.mark.long
def test_cpu(worker, node, connect, port, check, rows=200000):
    """A snapshot, and a sink that drops the decoded records."""
    pg, client, costs = Postgres(port + 5), connect(node), {}
    pg.sql("CREATE TABLE t (id serial PRIMARY KEY, name text, amount numeric(12,2), made timestamp DEFAULT now());"
           f"INSERT INTO t (name, amount) SELECT 'customer ' || g, g / 100.0 FROM generate_series(1, {rows}) g")
    dropping = {"connector.class": FILE_SINK, "file": "out", "transforms": "f", "transforms.f.type": "org.apache.kafka.connect.transforms.Filter"}

    def cost(name, config, is_done):
        before = worker.cpu_seconds()
        worker.create(name, config)
        assert until(lambda: time.sleep(0.3) or is_done(), 300)
        worker.call("DELETE", "/connectors/" + name)
        return round((worker.cpu_seconds() - before) / rows * 1e6, 2)

    for name, config in ("json", {}), ("schemaless", converters("", **{"": JSON}, schemas_enable=False)), ("avro", converters(Registry().url)):
        topic = name + ".public.t"
        assert client.create(topic) == 0 and client.wait_leader(topic)
        costs[name] = (cost(name, pg.source(name) | config, lambda: client.end(topic) == rows), cost(
            topic, dropping | config | {"topics": topic}, lambda: [o["offset"]["kafka_offset"] for o in worker.offsets(topic)] == [rows]))
    check("Avro costs the fewest µs per row in a source and a sink", all(costs["avro"][i] <= c[i] for c in costs.values() for i in (0, 1)), costs)
