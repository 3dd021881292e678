"""Compares the PostgreSQL source and sink with Debezium's on a Java worker, and moves a connector between the workers."""
import json
import re
import subprocess
import threading
import time

import pytest

from connect_lib import java_plugins  # noqa: F401
from connect_lib import JSON, QUICK_GROUPS, SIGNAL_TABLE, Postgres, Worker, list_topics, payloads, read_topic, throttle_source
from pg_workload import EXTENSIONS, SCHEMA, every_value, workload
from test_source_check import IDENTITY_TABLES, SETUP, SETUP_KEYS
from waiting import until


def transformed(kind, tables, options):
    return {"table.include.list": tables, "transforms": "a,to", "transforms.a.type": "io.debezium.transforms." + kind,
            **{"transforms.a." + key: value for key, value in options.items()}}


def unwrapped(options):
    return transformed("ExtractNewRecordState", "public.(items|keyless|outbox)", options | {"replace.null.with.default": "true"})


def outbox(options):
    return transformed("outbox.EventRouter", "public.outbox", options)


# The keys whose defaults are safer than Debezium's, and the column that its schemas cannot hold.
AS_DEBEZIUM = {"skipped.operations": "t", "decimal.handling.mode": "precise", "include.unknown.datatypes": "false",
               "interval.handling.mode": "numeric", "column.exclude.list": "public.edges.c_int4ss"}
JAVA_NULLS = {f"{role}.converter.replace.null.with.default": "true" for role in ("key", "value")}
DELETES = "delete.tombstone.handling.mode"
VARIANTS = {
    "plain": {},
    "strings": {"decimal.handling.mode": "string", "time.precision.mode": "connect", "binary.handling.mode": "hex",
                "interval.handling.mode": "string", "hstore.handling.mode": "map", "skipped.operations": "none",
                "heartbeat.interval.ms": 3600000},
    "doubles": {"decimal.handling.mode": "double", "time.precision.mode": "adaptive_time_microseconds",
                "binary.handling.mode": "base64", "include.unknown.datatypes": "true", "tombstones.on.delete": "false",
                "unavailable.value.placeholder": "same", "value.converter": JSON, "value.converter.replace.null.with.default": "false"},
    "filtered": {"table.include.list": "public.outbox,public.keyless,public.items,public.indexed", "skip.messages.without.change": "true",
                 "column.exclude.list": "public.items.big,public.outbox.id", "message.key.columns": "public.keyless:n,id",
                 "message.prefix.exclude.list": "outside", "extended.headers.enabled": "false"},
    "skipping": {"table.include.list": "public.(items|outbox|toasted)", "snapshot.mode": "no_data", "skipped.operations": "d",
                 "binary.handling.mode": "base64-url-safe"},
    "transactions": {"provide.transaction.metadata": "true", "topic.transaction": "tx", "skipped.operations": "none",
                     "table.exclude.list": "public.(typed|edges|defaults)", "message.prefix.exclude.list": ".*"},
    "masked": {"table.include.list": "public.(typed|required|items|outbox|defaults)", "column.mask.with.3.chars": "public.typed.c_(text|varchar_9_|char_4_|mood|citext)",
               "column.truncate.to.2.chars": "public.required.*",
               "column.mask.hash.SHA-256.with.salt.a.b": "public.defaults.(c_text|quote)",
               "column.mask.hash.v2.MD5.with.salt.c": "public.outbox.(agg.*|type),public.items.label"},
    "described": {"table.include.list": "public.(typed|items|outbox)", "column.propagate.source.type": "public.(typed|items).*",
                  "datatype.propagate.source.type": ".+[.]TEXT", "time.precision.mode": "microseconds"},
    "avro_names": {"table.include.list": "Other.*,public.(typed|outbox)", "schema.name.adjustment.mode": "avro", "topic.prefix": "1-a",
                   "field.name.adjustment.mode": "avro", "topic.delimiter": "-", "time.precision.mode": "isostring",
                   "heartbeat.interval.ms": 3600000, "heartbeat.topics.prefix": "ignored"},
    "unicode_names": {"table.include.list": "Other.*,public.(outbox|keyless)", "schema.name.adjustment.mode": "avro_unicode",
                      "field.name.adjustment.mode": "avro_unicode", "topic.naming.strategy": "io.debezium.schema.DefaultTopicNamingStrategy",
                      "snapshot.select.statement.overrides": "public.keyless", "table.whitelist": "ignored",
                      "snapshot.select.statement.overrides.public.keyless": "SELECT * FROM keyless WHERE id > 4 ORDER BY id DESC"},
    "routed": transformed("ByLogicalTableRouter", "public.(items|keyless|outbox)", {
        "topic.regex": "(.*)[.](items|keyless)", "topic.replacement": "$1.all", "key.field.regex": ".*[.](.*)", "key.field.replacement": "$1"}),
    "unwrap": unwrapped({}),
    "unwrap_drop": unwrapped({DELETES: "drop", "add.fields": "op,table,source.db:origin", "add.fields.prefix": "x_"}),
    "unwrap_rewrite": unwrapped({DELETES: "rewrite", "add.fields": "op,snapshot", "add.headers": "op,source.table"}),
    "unwrap_both": unwrapped({DELETES: "rewrite-with-tombstone", "add.headers": "op,db"}),
    "unwrap_tombstone": unwrapped({DELETES: "delete-to-tombstone", "add.fields": "op", "add.headers": "op"}),
    "changed": transformed("ExtractChangedRecordState", "public.(items|keyless|outbox)",
                           {"header.changed.name": "c", "header.unchanged.name": "u"}) | {
        "transforms": "a,b,c,to", "transforms.b.type": "io.debezium.transforms.HeaderToValue", "transforms.b.headers": "c,u",
        "transforms.b.fields": "changed,source.same", "transforms.b.operation": "copy", "transforms.c.fields": "more.changed",
        "transforms.c.type": "io.debezium.transforms.HeaderToValue", "transforms.c.headers": "c", "transforms.c.operation": "move"},
    "partitioned": transformed("partitions.PartitionRouting", "public.(items|outbox)|Other.*", {
        "partition.payload.fields": "change.id,change.label,source.table,change.absent", "partition.topic.num": 5}) | {
        "topic.creation.default.partitions": 5, "topic.creation.default.replication.factor": 1},
    "outbox": outbox({}),
    "outbox_versioned": outbox({"table.field.event.schema.version": "id", "table.fields.additional.placement": "type:envelope",
                                "tracing.with.context.field.only": "true"}) | {
        "value.converter": "io.debezium.converters.BinaryDataConverter", "value.converter.delegate.converter.type": JSON,
        "value.converter.delegate.converter.type.replace.null.with.default": "false"},
    "outbox_expanded": outbox({"table.expand.json.payload": "true", "route.tombstone.on.empty.payload": "true",
                               "table.json.payload.empty.array.behavior": "optional_string"}),
    "outbox_envelope": outbox({"table.expand.json.payload": "true", "table.json.payload.null.behavior": "optional_bytes",
                               "table.fields.additional.placement": "type:header:kind,type:envelope", "table.field.event.key": "id",
                               "route.topic.replacement": "events.${routedByValue}"}),
}
# The reason for a deliberate difference, and the paths that differ. doc/reference/connect-differences.md lists them.
EVENT_DIFFERENCES = {
    "A streamed event names its source.snapshot, and does not leave it to the default": r"/_*snapshot$",
    "A partitioned table's own topic gets no snapshot, because it would get no changes": r"public.parted$",
    "Debezium loses streamed values of the type name": r"edges/value/payload/after/c_name$",
    "The items of every array may be NULL": r"/c_(moods|tsvectors|pairs)/items/optional$",
    "Debezium leaves out arrays of domains, and has only nulls for arrays of bits": r"/c_(positives|bit_2_s)\b",
    "An excluded column keeps its value and schema in the key": r"^filtered.filtered.public.outbox/key$",
    "The snapshot leaves out a generated column that the stream lacks": r"defaults/value/.*/derived$",
    "Debezium does not mask citext": r"^masked.*/payload/.*/c_citext$",
    "A numeric without a precision has the stream's size in the snapshot too": r"^(masked|described).*/c_numeric/parameters",
    "Headers mark unchanged values without a placeholder": r"toasted/headers/__rookery\.unchanged\.",
    "A tombstone does not share its delete's added headers": r"^unwrap_both.*/headers/__(op|db)$|^changed.*/headers/[cu]$",
    "Objects with different members keep their order, and stay optional": r"^outbox_e.*uneven/value/.*/a(/items/(fields|optional))?$",
}
TABLE_DIFFERENCES = {
    "A decimal without a fixed precision stays exact": r"^/columns/c_(numeric|money)$",
    "Debezium changes bit strings, and drops the fractions of intervals": r"^/rows/c_(bit_10_|interval)$",
}
TIMES = ["ts_ms", "ts_us", "ts_ns"]


def comparable(record):
    """Without the processing times, the version and the run ID; in a snapshot also without its own time and position."""
    value = record.value and json.loads(record.value, parse_float=lambda text: "float " + text)
    event = value["payload"] if value and isinstance(value["payload"], dict) else {}
    event.update({name: 0 for name in TIMES if name in event})
    if "source" in event:
        own = TIMES + ["txId", "lsn", "sequence"] if event["op"] == "r" else TIMES if event["source"]["txId"] is None else []
        event["source"].update(dict.fromkeys(["version", *own]))
    headers = {}
    for name, text in record.headers:
        headers.setdefault(name, []).append(None if name.endswith("runId") else text)
    return {"partition": record.partition, "key": record.key, "value": value, "headers": headers}


def differences(a, b, path=""):
    """Pairs of a path and a description. The fields of a schema are compared by name."""
    if isinstance(a, list) and isinstance(b, list) and path.endswith("/fields"):
        a, b = ({field["field"]: field for field in fields} for fields in (a, b))
    if isinstance(a, dict) and isinstance(b, dict):
        if [key for key in a if key in b] != [key for key in b if key in a]:
            return [(path, f"Debezium's order is {list(a)}, and rookery's {list(b)}")]
        return [d for key in a | b for d in differences(a.get(key, "MISSING"), b.get(key, "MISSING"), f"{path}/{key}")]
    if isinstance(a, list) and isinstance(b, list) and len(a) == len(b):
        return [d for x, y in zip(a, b) for d in differences(x, y, path)]
    return [] if a == b else [(path, f"Debezium {a!r:.200}, rookery {b!r:.200}")]


def compare(check, results, deliberate):
    """results has the differences for each description."""
    for what, found in results.items():
        others = [f"\n  {path}: {text}" for path, text in sorted(found.items()) if not any(re.search(p, path) for p in deliberate.values())]
        check(f"{what} are equal or differ deliberately", not others, "".join(others))
    paths = [path for found in results.values() for path in found]
    check.equal("every listed difference exists", [why for why, p in deliberate.items() if not any(re.search(p, path) for path in paths)], [])


def start_both(broker, port, plugins):
    return {name: Worker(broker, port + 2 + i, name, java, JAVA_NULLS).start() for i, (name, java) in enumerate([("java", plugins), ("ours", None)])}


@pytest.mark.time_limit(900)
def test_same_events(java_plugins, start_node, port, check, seed=1, steps=400):  # noqa: F811
    start_node(*QUICK_GROUPS, "log.write.caching=true")
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql(SCHEMA + every_value(1) + "CREATE PUBLICATION dbz_publication FOR ALL TABLES")
    has_vectors = pg.sql("SELECT name FROM pg_available_extensions WHERE name = 'vector'")
    if has_vectors:
        pg.sql("""CREATE EXTENSION vector; CREATE TABLE vectors (id int PRIMARY KEY, a vector(3), b halfvec, c sparsevec);
                  INSERT INTO vectors VALUES (1, '[1,-0.1,3e-7]', '[0.1,2]', '{2:0.1}/5'), (2, NULL, NULL, '{}/1')""")
    workers, results = start_both(broker, port, java_plugins), {}
    connectors = [(name, worker, variant) for name, worker in workers.items() for variant in VARIANTS]

    def none_failed():
        assert not [(name, variant, t["trace"][:3000]) for name, w, variant in connectors for t in w.tasks(variant) if t["state"] == "FAILED"]
        time.sleep(0.5)
        return True

    for name, worker, variant in connectors:
        worker.create(variant, pg.source(
            variant, slot_name=f"{name}_{variant}", transforms="to", transforms_to_type="org.apache.kafka.connect.transforms.RegexRouter",
            transforms_to_regex="(.*)", transforms_to_replacement=f"{name}.{variant}.$1") | AS_DEBEZIUM | VARIANTS[variant])
    assert until(lambda: none_failed() and pg.streams() == len(connectors), 400)
    workload(pg, seed, steps)
    if has_vectors:
        pg.sql("UPDATE vectors SET id = id + 2")
    end = int(pg.sql("SELECT pg_current_wal_insert_lsn() - '0/0'; INSERT INTO outbox VALUES (-1, 'order'), (-2, 'order')"))
    assert until(lambda: none_failed() and all(o and o[0]["offset"]["lsn"] > end for o in (w.offsets(v) for _, w, v in connectors)), 300)
    for worker in workers.values():
        worker.stop()
    for variant in VARIANTS:
        found, count = {}, 0
        for topic in {t[5:] for t in list_topics(broker) if t[5:].startswith(variant + ".")}:
            theirs, ours = ([comparable(r) for r in sorted(read_topic(broker, f"{name}.{topic}"), key=lambda r: r.partition)] for name in workers)
            if "heartbeat" in topic:  # their number depends on the clock
                theirs, ours = theirs[:1], ours[:1]
            found.update(differences(theirs, ours, topic) if len(theirs) == len(ours) else differences(len(theirs), len(ours), topic))
            count += len(theirs)
        assert count > 0
        results[f"{variant}: {count} records"] = found
    compare(check, results, EVENT_DIFFERENCES)


def test_same_setup(java_plugins, start_node, port, check):  # noqa: F811
    start_node(*QUICK_GROUPS)
    pg = Postgres(port + 5)
    for name, worker in start_both(f"127.0.0.1:{port}", port, java_plugins).items():
        pg.sql("CREATE DATABASE " + name)
        pg.sql(IDENTITY_TABLES, name)
        worker.create("in", pg.source(name, database_dbname=name) | SETUP_KEYS)
    assert until(lambda: pg.streams() == 2, 200)
    check.equal("the replica identities and the slot's failover", pg.sql(SETUP, "ours"), pg.sql(SETUP, "java"))


def test_same_tables(java_plugins, start_node, port, check, seed=1):  # noqa: F811
    """Both sinks read the same topics."""
    start_node(*QUICK_GROUPS)
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql(SCHEMA + every_value(1) + "ALTER TABLE items REPLICA IDENTITY FULL")
    workers, tables = start_both(broker, port, java_plugins), ["items", "typed"]
    workers["ours"].create("in", pg.source("db", column_exclude_list=".*c_point", table_exclude_list="public.edges",  # Debezium's sink needs PostGIS for it
                                           interval_handling_mode="numeric", include_unknown_datatypes="false"))
    assert until(pg.streams)
    workload(pg, seed, 200)
    for name, worker in workers.items():
        pg.sql(f"CREATE DATABASE {name}")
        pg.sql(EXTENSIONS, name)
        worker.create(name, pg.sink(name, topics=",".join("db.public." + table for table in tables)))

    def content(name, table):
        assert until(lambda: pg.rows(table, name, "id = -1") or any("trace" in t for t in workers[name].tasks(name)))
        assert pg.rows(table, name, "id = -1"), workers[name].output()[-3000:]
        return {"rows": pg.rows(table, name), "columns": json.loads(pg.sql(f"""
            SELECT json_object_agg(attname, ARRAY[format_type(atttypid, atttypmod), attnotnull::text, pg_get_expr(adbin, adrelid)]
                                   ORDER BY attnum)
            FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
            WHERE attrelid = '{table}'::regclass AND attnum > 0""", name))}

    compare(check, {f"the copies of {table}": dict(differences(*(content(name, "db_public_" + table) for name in workers)))
                    for table in tables}, TABLE_DIFFERENCES)


@pytest.mark.time_limit(900)
@pytest.mark.parametrize("exactly_once, ending", [("disabled", "stop"), ("disabled", "kill"), ("enabled", "kill")])
def test_take_over_and_give_back(java_plugins, start_node, connect, port, check, exactly_once, ending):  # noqa: F811
    client = connect(start_node(*QUICK_GROUPS))
    pg, broker, done = Postgres(port + 5), f"127.0.0.1:{port}", threading.Event()
    pg.sql("CREATE TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t (n) SELECT generate_series(1, 100)")
    configs = {"exactly.once.source.support": exactly_once, "value.converter.schemas.enable": "false"}
    java, ours = Worker(broker, port + 2, java=java_plugins, configs=configs), Worker(broker, port + 3, configs=configs)

    def write():
        while not done.wait(0.02):
            pg.sql("BEGIN; INSERT INTO t (n) VALUES (1); SELECT pg_sleep(0.2); COPY t (n) FROM STDIN;\n1\n2\n3\n\\.\nCOMMIT")

    def captured():
        return [event["after"]["id"] for event in payloads(broker, "db.public.t")]

    def missing():
        return {row["id"] for row in pg.rows("t")} - set(captured())

    def catches_up():
        newest = int(pg.sql("SELECT max(id) FROM t")) + 100
        return until(lambda: max(captured(), default=0) > newest)

    def group_is_empty():
        return not client.ask("describe_groups", 4, groups=["connect"])["groups"][0]["members"]

    writers = [threading.Thread(target=write, daemon=True) for _ in range(3)]
    java.start().create("in", pg.source("db"))
    for writer in writers:
        writer.start()
    assert catches_up()
    refused = subprocess.run(ours.command(), capture_output=True, text=True, timeout=60)
    check("a mixed group is refused", refused.returncode == 1 and "Java workers" in refused.stderr, refused.stderr)
    check.equal("the check finds nothing", subprocess.run(ours.command("--check")).returncode, 0)
    for old, new in (java, ours), (ours, java):
        getattr(old, ending)()
        assert until(group_is_empty)
        new.start()
        assert catches_up(), new.output()[-3000:]
    done.set()
    for writer in writers:
        writer.join()
    check("no event is lost", until(lambda: not missing(), 30), missing())
    ids = captured()
    print(f"# {len(ids)} events, {len(ids) - len(set(ids))} repeated")


@pytest.mark.parametrize("first", ["java", "rookery"])
def test_switch_inside_a_copy(java_plugins, start_node, port, check, first, rows=60000):  # noqa: F811
    """The rows of a COPY share their LSNs. The first worker stops with an offset between two of them."""
    start_node(*QUICK_GROUPS, "log.write.caching=true")
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0)")
    configs = {"value.converter.schemas.enable": "false", "offset.flush.interval.ms": 100, "producer.buffer.memory": 500000}
    workers = [Worker(broker, port + 2 + i, None, java, configs) for i, java in enumerate([java_plugins, None])]
    old, new = workers if first == "java" else reversed(workers)

    def captured():
        return {event["after"]["id"] for event in payloads(broker, "db.public.t")}

    throttle_source(broker, 500000)
    old.start().create("in", pg.source("db"))
    assert until(pg.streams)
    pg.sql("COPY t FROM STDIN;\n" + "".join(f"{n}\n" for n in range(1, rows)))
    assert until(lambda: any({"change_count", "lsn_events_processed"} & set(o["offset"]) for o in old.offsets("in")))
    old.stop()
    check("it stopped inside the transaction", len(captured()) < rows)
    throttle_source(broker, None)
    new.start().create("in", pg.source("db"))
    assert until(lambda: rows - 1 in captured()), new.output()[-3000:]
    check.equal("no row is lost", len(captured()), rows)
    check.equal("there is no new snapshot", sum(event["op"] == "r" for event in payloads(broker, "db.public.t")), 1)


@pytest.mark.time_limit(900)
def test_requested_snapshots(java_plugins, start_node, port, check, rows=3000):  # noqa: F811
    """Each worker reads the table "same" alone, and continues the other's snapshot of t and u."""
    start_node(*QUICK_GROUPS)
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql(SIGNAL_TABLE + f"""CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, {rows});
        CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u TABLE t; CREATE TABLE pace AS SELECT 0.5 AS seconds;
        CREATE TABLE same (id int PRIMARY KEY, n numeric(4,1) DEFAULT 2); INSERT INTO same VALUES (1), (2), (3), (4)""")
    java, ours = (Worker(broker, port + 2 + i, None, plugins) for i, plugins in enumerate([java_plugins, None]))
    config = pg.source("db", snapshot_mode="no_data", signal_data_collection="public.signals", incremental_snapshot_chunk_size=20,
                       signal_enabled_channels="source,kafka", signal_kafka_bootstrap_servers=broker, signal_poll_interval_ms=200)

    def ids(table):
        return [event["after"]["id"] for event in payloads(broker, "db.public." + table)]

    for turn, worker in enumerate([ours, java]):
        worker.start().create("in", config)
        assert until(pg.streams), worker.output()[-3000:]
        subprocess.run(["kcat", "-b", broker, "-P", "-t", "db-signal", "-k", "db"], text=True, check=True,
                       input=json.dumps({"type": "execute-snapshot", "data": {"data-collections": ["public.same"]}}))
        assert until(lambda: len(ids("same")) >= 7 * turn + 4), worker.output()[-3000:]
        pg.signal(["public.same"], "SELECT * FROM same WHERE id > 1", type="blocking")
        assert until(lambda: len(ids("same")) >= 7 * turn + 7), worker.output()[-3000:]
        if worker is ours:
            assert until(pg.slots_have_passed())
            ours.stop()
    pg.signal(["public.t", "public.u"], "id % 2 = 0 AND (SELECT pg_sleep(seconds) FROM pace) IS NOT NULL")
    for old, new in (java, ours), (ours, java):
        before = len(ids("t"))
        assert until(lambda: len(ids("t")) > before + 60 and "public.u" in str(old.offsets("in"))), old.output()[-3000:]
        old.stop()
        new.start().create("in", config)
    pg.sql("ALTER TABLE pace REPLICA IDENTITY FULL; UPDATE pace SET seconds = 0")
    assert until(lambda: rows in ids("u"), 200), java.output()[-3000:]
    check("no row is lost in the switches", sorted(set(ids("t"))) == ids("u") == list(range(2, rows + 1, 2)))
    same = [comparable(r) for r in read_topic(broker, "db.public.same")]
    check.equal("no signal is repeated", len(same), 14)
    compare(check, {"the events": dict(differences(same[7:14], same[:7]))}, {})
