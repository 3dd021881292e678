"""The PostgreSQL source and sink. The long cases compare them with Debezium on a Java worker."""
import json
import random
import subprocess
import threading
import time

import pytest

from connect_lib import QUICK_GROUPS, Postgres, Worker, java_plugins, read_topic  # noqa: F401
from waiting import until

# Column types with sample values.
TYPES = {
    "bool": ["true", "false"], "int2": ["-32768"], "int4": ["7"], "int8": ["9223372036854775807"], "oid": ["4000000000"],
    "float4": ["1.5", "1e-7"], "float8": ["0.1", "12345678.9"], "bytea": ["\\x00ff", "\\x"], "text": ["a\tb\\é\"😀\n", ""],
    "varchar(9)": ["x"], "char(4)": ["ab"], "inet": ["10.0.0.1/8"], "int4range": ["[1,5)"], "numeric(10,2)": ["-123.45", "0"],
    "numeric": ["1.500", "100", "-0.001"], "money": ["-1234.50"], "date": ["2024-02-29", "1969-12-31"],
    "time": ["23:02:03.000004"], "time(3)": ["01:02:03.5"], "timestamp": ["2024-02-28 23:02:03.4", "1960-01-01"],
    "timestamp(3)": ["2024-02-28 23:02:03.4"], "timestamptz": ["2024-02-29 01:02:03.4+02"], "timetz": ["01:02:03.5+02"],
    "interval": ["1 year 2 mons 3 days 04:05:06.78", "-1 day"], "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"],
    "json": ['{"a": 1}'], "jsonb": ["[1, null]"], "xml": ["<a/>"], "mood": ["sad"], "positive": ["3"], "bit(1)": ["1"],
    "bit(10)": ["1000000011"], "point": ["(1.5,-2)"], "int4[]": ["{1,NULL}", "{}"], "text[]": ['{"a,b","c\\"",NULL}'],
    "hstore": ["a=>1, b=>NULL"], "ltree": ["a.b"], "citext": ["Ab"], "tsvector": ["a b"],
}
SCHEMA = f"""CREATE EXTENSION hstore; CREATE EXTENSION ltree; CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE DOMAIN positive AS int;
CREATE TABLE typed (id int PRIMARY KEY, {", ".join(f"c{i} {t}" for i, t in enumerate(TYPES))});
CREATE TABLE items (id serial PRIMARY KEY, n int NOT NULL DEFAULT 5, label text NOT NULL, big text, made timestamptz DEFAULT now());
ALTER TABLE items ALTER big SET STORAGE EXTERNAL;"""


def typed_row(rng, key):
    return f"INSERT INTO typed VALUES ({key}, " + ", ".join(
        "NULL" if rng.random() < 0.1 else f"'{rng.choice(v)}'" for v in TYPES.values()) + ");"


def workload(pg, seed, steps):
    """Two sessions whose transactions interleave. Each has its own keys, so they never wait for each other."""
    rng, sessions = random.Random(seed), [subprocess.Popen(pg.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
                                          for _ in range(2)]

    def run(i, sql):
        sessions[i].stdin.write(sql + "\nSELECT 1;\n")
        sessions[i].stdin.flush()
        assert sessions[i].stdout.readline() == "1\n"

    for step in range(steps):
        i = rng.randrange(2)
        key, own = 1000 + 20 * step + i, f"(SELECT max(id) FROM items WHERE id % 2 = {i})"
        if step % 100 == 0:
            for k in 0, 1:
                run(k, "SET client_min_messages = error; COMMIT;")
            pg.sql(f"ALTER TABLE items ADD COLUMN added{step} int")
        run(i, rng.choice([
            "BEGIN;", "BEGIN;", "COMMIT;", "ROLLBACK;", typed_row(rng, key), typed_row(rng, key),
            f"INSERT INTO items (id, label, big) VALUES ({key}, 'new', repeat('x', 5000));",
            f"UPDATE items SET n = {step} WHERE id = {own};", f"UPDATE items SET id = {key} WHERE id = {own};",
            f"DELETE FROM items WHERE id = {own};", f"COPY items (id, label) FROM STDIN;\n{key}\ta\n{key + 2}\tb\n{key + 4}\tc\n\\."]))
    for i in 0, 1:
        run(i, "COMMIT;")
    pg.sql("INSERT INTO items (id, label) VALUES (-1, 'end');" + typed_row(rng, -1))


def comparable(record):
    """Without the processing times, the version and the run ID; in a snapshot also without its own time and position."""
    value = record.value and json.loads(record.value)
    if value:
        event = value["payload"]
        for name in "ts_ms", "ts_us", "ts_ns":
            del event[name]
        for name in ["version"] + (["ts_ms", "ts_us", "ts_ns", "txId", "lsn", "sequence"] if event["op"] == "r" else []):
            del event["source"][name]
    return {"key": record.key, "value": value, "headers": [h for h in record.headers if not h[0].endswith("runId")]}


def differences(a, b, path=""):
    if isinstance(a, dict) and isinstance(b, dict) and list(a) == list(b):
        return [d for key in a for d in differences(a[key], b[key], f"{path}/{key}")]
    if isinstance(a, list) and isinstance(b, list) and len(a) == len(b):
        return [d for x, y in zip(a, b) for d in differences(x, y, path)]
    return [] if a == b else [(path, f"{a!r:.300} != {b!r:.300}")]


def payloads(broker, topic):
    return [r.payload() for r in read_topic(broker, topic) if r.value is not None]


def test_copy(start_node, port, check, seed=1):
    start_node(*QUICK_GROUPS)
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql(SCHEMA + typed_row(random.Random(seed), 1) + "ALTER TABLE items REPLICA IDENTITY FULL;")
    pg.sql("CREATE DATABASE copy")
    pg.sql("CREATE EXTENSION ltree", "copy")
    worker = Worker(broker, port + 2, configs={"value.converter.replace.null.with.default": "false"}).start()
    worker.create("in", pg.source("db"))
    worker.create("out", pg.sink("copy", topics="db.public.items,db.public.typed"))
    assert until(lambda: payloads(broker, "db.public.typed")), worker.output()
    workload(pg, seed, 200)
    # These types change their text form on the way.
    kept = ", ".join(f"c{i}" for i, t in enumerate(TYPES) if t not in ("money", "interval", "hstore", "numeric", "timetz", "bit(1)"))
    for table, columns in ("items", "id, n, label, md5(big), made, added100"), ("typed", "id, " + kept):
        assert until(lambda: any("trace" in t for t in worker.tasks("out") + worker.tasks("in"))
                     or pg.sql(f"SELECT to_regclass('db_public_{table}')", "copy")
                     and pg.sql(f"SELECT id FROM db_public_{table} WHERE id = -1", "copy")), worker.output()
        check.equal(f"the copy of {table} equals it", pg.sql(f"SELECT {columns} FROM db_public_{table} ORDER BY id", "copy"),
                    pg.sql(f"SELECT {columns} FROM {table} ORDER BY id"))
    end = pg.sql("SELECT pg_current_wal_lsn()")
    check("the slot advances", until(lambda: pg.sql(f"SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots") == "t"))


def test_slot_faults(start_node, port, check):
    start_node(*QUICK_GROUPS)
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    worker = Worker(broker, port + 2).start()
    status, body = worker.call("PUT", "/connectors/in/config", pg.source("db", provide_transaction_metadata="true"))
    check("a key that would change the output is refused", status == 400 and "not supported" in body["message"], body)
    pg.sql("CREATE ROLE reader LOGIN REPLICATION; GRANT SELECT ON t TO reader; ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    worker.create("in", pg.source("db", database_user="reader", snapshot_mode="initial_only", topic_prefix="hidden"))
    check("a snapshot that would miss rows fails", "row-level security" in worker.await_state("in", "FAILED")[0]["trace"])
    worker.create("in", pg.source("db"))
    assert until(lambda: "streams from" in worker.output())
    worker.stop()
    assert until(lambda: pg.sql("SELECT active FROM pg_replication_slots") == "f")
    pg.sql("INSERT INTO t VALUES (2); SELECT pg_replication_slot_advance('db', pg_current_wal_lsn())")
    worker.start()
    check("a slot ahead of the offset fails the task", "is ahead of" in worker.await_state("in", "FAILED")[0]["trace"])
    pg.sql("SELECT pg_drop_replication_slot('db')")
    assert worker.call("POST", "/connectors/in/tasks/0/restart")[0] == 204
    check("so does a missing slot", until(lambda: "does not exist" in worker.tasks("in")[0].get("trace", "")))
    check.equal("it is not created again", pg.sql("SELECT count(*) FROM pg_replication_slots"), "0")


@pytest.mark.long
def test_same_events_as_debezium(java_plugins, start_node, port, check, seed=1):  # noqa: F811
    start_node(*QUICK_GROUPS)
    pg, broker, rng = Postgres(port + 5), f"127.0.0.1:{port}", random.Random(seed)
    pg.sql(SCHEMA + "".join(typed_row(rng, key) for key in range(5)) + "INSERT INTO items (label) VALUES ('a'), ('b');"
           "CREATE PUBLICATION dbz_publication FOR ALL TABLES")
    for i, (name, java) in enumerate([("java", java_plugins), ("ours", None)]):
        Worker(broker, port + 2 + i, name, java).start().create("in", pg.source(
            "db", slot_name=name, transforms="to", transforms_to_type="org.apache.kafka.connect.transforms.RegexRouter",
            transforms_to_regex="db.public.(.*)", transforms_to_replacement=name + ".$1"))
    assert until(lambda: pg.sql("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") == "2")
    workload(pg, seed, 400)
    for table in "items", "typed":
        for name in "java", "ours":
            assert until(lambda: any((e["after"] or {}).get("id") == -1 for e in payloads(broker, f"{name}.{table}"))), name
        theirs, ours = ([comparable(r) for r in read_topic(broker, f"{name}.{table}")] for name in ("java", "ours"))
        found = dict(differences(theirs, ours))
        check(f"the {len(theirs)} records of {table} are equal", not found, json.dumps(found, indent=1) if found else "")


@pytest.mark.long
def test_take_over_and_give_back(java_plugins, start_node, port, check):  # noqa: F811
    start_node(*QUICK_GROUPS)
    pg, broker, done = Postgres(port + 5), f"127.0.0.1:{port}", threading.Event()
    pg.sql("CREATE TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t (n) SELECT generate_series(1, 100)")
    java, ours = Worker(broker, port + 2, java=java_plugins), Worker(broker, port + 3)

    def write():
        while not done.is_set():
            pg.sql("BEGIN; INSERT INTO t (n) VALUES (1); SELECT pg_sleep(0.05); COPY t (n) FROM STDIN;\n1\n2\n3\n\\.\nCOMMIT")
            time.sleep(0.05)

    def missing():
        return set(map(int, pg.sql("SELECT id FROM t").split())) - {e["after"]["id"] for e in payloads(broker, "db.public.t")}

    def catches_up():
        newest = int(pg.sql("SELECT max(id) FROM t")) + 20
        return until(lambda: max((e["after"]["id"] for e in payloads(broker, "db.public.t")), default=0) > newest)

    writers = [threading.Thread(target=write, daemon=True) for _ in range(2)]
    java.start().create("in", pg.source("db"))
    for writer in writers:
        writer.start()
    assert catches_up()
    refused = subprocess.run(ours.command(), capture_output=True, text=True, timeout=60)
    check("a mixed group is refused", refused.returncode == 1 and "Java workers" in refused.stderr, refused.stderr)
    check.equal("the check finds nothing", subprocess.run(ours.command("--check")).returncode, 0)
    for old, new in (java, ours), (ours, java):
        old.stop()
        new.start()
        assert catches_up(), new.output()[-3000:]
    done.set()
    for writer in writers:
        writer.join()
    check("no event is lost", until(lambda: not missing(), 30), missing())
