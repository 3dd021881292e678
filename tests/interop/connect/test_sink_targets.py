"""The PostgreSQL sink on tables that differ from the records. It skips only a record that is itself at fault."""
import json
import subprocess

import pytest

from connect_lib import QUICK_GROUPS
from sink_site import Site, struct
from waiting import until

LONG = "n" * 63
ROUTER = {"transforms": "r", "transforms_r_type": "org.apache.kafka.connect.transforms.RegexRouter"}


@pytest.fixture
def site(start_node, port):
    start_node(*QUICK_GROUPS)
    return Site(port)


def test_tolerance(site, check):
    site.pg.sql("CREATE TYPE label AS ENUM ('old')")
    nested = {"type": "struct", "fields": []}, {}
    for name, table, value, cause in (("gained", "a text)", {"a": "x", "b": 1}, "has no column b"),
                                      ("lost", "a text, b int NOT NULL)", {"a": "x"}, "no such field"),
                                      ("unpartitioned", "a text) PARTITION BY RANGE (id)", {"a": "x"}, "no partition"),
                                      ("mistyped", "a timestamp)", {"a": ({"type": "int64"}, 1700000000000000)}, "TimestampConverter"),
                                      ("orphan", "a int REFERENCES orphan)", {"a": 2}, "foreign key"),
                                      ("widened", "a int)", {"a": ({"type": "int64"}, 1 << 40)}, "out of range"),
                                      ("longer", "a varchar(1))", {"a": "xy"}, "too long"),
                                      ("small", "a smallint)", {"a": 1 << 20}, "out of range"),
                                      ("digits", "a numeric(2))", {"a": 100}, "overflow"),
                                      ("fraction", "a int)", {"a": ({"type": "double"}, 1.5)}, "1.5"),
                                      ("labels", "a label)", {"a": "new"}, "enum"),
                                      ("unit", "a time)", {"a": ({"type": "int32", "name": "io.debezium.time.Time"}, 120000)}, "not fit"),
                                      ("nested", "a text)", {"a": nested}, "Flatten")):
        site.pg.sql(f"CREATE TABLE {name} (id int PRIMARY KEY, {table}")
        site.send(name, (1, value), (2, value))
        site.create(name, errors_tolerance="all")
        check(f"{name}: the task fails", cause in site.failure(name), site.worker.tasks(name))
    site.pg.sql("ALTER TABLE gained ADD b int NOT NULL")
    site.send("gained", (3, {"b": "text"}), (4, {"b": ({"type": "int32"}, None)}), (5, {"b": 1}))
    site.worker.call("POST", "/connectors/gained/tasks/0/restart")
    site.worker.await_state("gained")
    check.equal("after the repair only bad records are missing", [row["id"] for row in site.rows("gained")], [1, 2, 5])
    check("each skip is logged", all(f"offset {n} of gained-0" in site.worker.output() for n in (2, 3)))
    check.equal("and counted", site.metric("records_skipped_total", "gained"), 2)


def test_long_names(site, check):
    first, second = LONG + "1", LONG + "2"
    site.send(first, (1, {LONG + "a": "first"}))
    site.send(second, (1, None))
    site.create(second, auto_create=True, delete_enabled=True, errors_tolerance="all")
    site.rows(second)
    site.create(first, auto_create=True)
    check.equal("a long name is cut", site.rows(first), [{"id": 1, LONG: "first"}])
    site.send(second, (1, {LONG + "a": "second"}))
    assert "63 bytes" in site.failure(second), "another connector must not use the same table"
    site.pg.sql(f"COMMENT ON TABLE {LONG} IS 'mine'")
    status, body = site.worker.call("PUT", "/connectors/both/config", site.pg.sink("postgres", topics_regex="n+[12]"))
    check("nor two topics of one connector", status == 400 and "63 bytes" in body["message"], body)
    check.equal("the row is unchanged", site.pg.rows(LONG), [{"id": 1, LONG: "first"}])
    for name, configs in ("columns", {}), ("key", {"pk_mode": "record_value", "pk_fields": LONG + "a"}):
        site.send(name, (1, {LONG + "a": 1, LONG + "b": 2}))
        site.create(name, auto_create=True, errors_tolerance="all", **configs)
        check(f"{name}: two fields do not share a column", "both map to" in site.failure(name))


def test_whole_numbers(site, check):
    double, decimal = {"type": "double"}, {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}}
    site.pg.sql("CREATE DOMAIN count AS int; CREATE TABLE t (id bigint PRIMARY KEY, a count, b bigint[], c text)")
    site.send("t", ((double, 5.0), {"a": (decimal, "A+g="), "b": ({"type": "array", "items": double}, [1e15, -0.0]), "c": (double, 5.0)}),
              ((double, 6.0), {"a": 100}), ((double, 6.0), None))
    site.create("t", delete_enabled=True)
    check.equal("they fit integer columns", site.rows("t"), [{"id": 5, "a": 10, "b": [10**15, 0], "c": "5.0"}])
    site.send("t", ((double, 5.25), {"a": 1}))
    check("a fraction is not rounded away", "5.25" in site.failure("t"))


def test_generated_columns(site, check):
    for mode in "insert", "upsert", "update":
        site.pg.sql(f"CREATE TABLE {mode}s (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * a) STORED, "
                    "n int GENERATED ALWAYS AS IDENTITY, a int)")
        if mode != "insert":
            site.pg.sql(f"INSERT INTO {mode}s (id, n, a) OVERRIDING SYSTEM VALUE VALUES (7, 9, 0)")
        site.send(mode + "s", (7, {"twice": 0, "n": 9, "a": 3}), (8, {"id": 8}), (8, None))
        site.create(mode + "s", insert_mode=mode, delete_enabled=True)
        check.equal(mode, site.rows(mode + "s"), [{"id": 7, "twice": 6, "n": 9, "a": 3}])


def test_vectors(site, check):
    if not site.pg.sql("SELECT name FROM pg_available_extensions WHERE name = 'vector'"):
        pytest.skip("this PostgreSQL has no pgvector")
    site.pg.sql("CREATE EXTENSION vector")
    dense = {"type": "array", "items": {"type": "double"}, "name": "io.debezium.data.DoubleVector"}
    sparse = {"type": "struct", "name": "io.debezium.data.SparseDoubleVector", "fields": [
        {"field": "dimensions", "type": "int16"}, {"field": "vector", "type": "map", "keys": {"type": "int16"}, "values": {"type": "double"}}]}
    site.send("t", (1, {"a": (dense, [1, 2.5]), "b": (sparse, {"dimensions": 5, "vector": [[1, 1.5], [3, 2]]})}))
    site.create_debezium("t")
    check.equal("pgvector's types", site.rows("t"), [{"id": 1, "a": "[1,2.5]", "b": "{1:1.5,3:2}/5"}])


def test_java_patterns(site, check):
    for topic in "card_ab", "card_x":
        site.send(topic, (1, {"a": topic}))
    site.create("card_ab", topics="", topics_regex=r"card_[a-z&&[^x]]+\p{Digit}*", auto_create=True, **ROUTER,
                transforms_r_regex=r"(\p{Lower}+)_(?<rest>[\w&&[^_]]+)", transforms_r_replacement="${rest}_$1")
    check.equal("classes, intersections and groups", site.rows("card_ab", "ab_card"), [{"id": 1, "a": "card_ab"}])
    check.equal("the other topic does not match", site.pg.rows("x_card"), [])


def test_many_tables(site, check):
    site.pg.crash()
    site.pg.start("max_locks_per_transaction=10", "max_connections=10", "max_wal_senders=0")
    site.pg.sql("SELECT format('CREATE TABLE t%s (id int PRIMARY KEY)', n) FROM generate_series(1, 1500) n \\gexec")
    row = {"type": "struct", "fields": [{"field": "id", "type": "int32"}]}
    source = {"type": "struct", "fields": [{"field": "table", "type": "string"}]}
    events = [json.loads(struct({"before": (row, None), "after": (row, {"id": 1}), "source": (source, {"table": f"t{n}"}), "op": "c"}))
              for n in range(1, 1501)]
    subprocess.run(["kcat", "-b", site.broker, "-P", "-t", "t", "-X", "linger.ms=200"], text=True, check=True,
                   input="\n".join(json.dumps(e | {"schema": e["schema"] | {"name": "t.Envelope"}}) for e in events))
    site.create_debezium("t", collection_name_format="${source.table}", primary_key_mode="record_value", delete_enabled=False)
    until(lambda: site.worker.offsets("t") and site.pg.rows("t1500") or "shared memory" in site.worker.output())
    check("a batch does not fill the server's lock table", site.pg.rows("t1500") and "shared memory" not in site.worker.output())


def test_late_setup(site, check):
    site.worker.create("early", site.pg.sink("absent", topics="t"))
    check("validation warns of a missing database", any("Validation" in line and '"absent"' in line for line in site.worker.output().splitlines()))
    site.pg.sql("CREATE ROLE writer LOGIN; CREATE TABLE t (id int PRIMARY KEY, a int); CREATE SCHEMA closed")
    site.send("t", (1, {}))
    site.create("t", topics="closed.t,new,t", connection_user="writer", pk_fields="id", consumer_override_auto_offset_reset="latest")
    for who in "Validation of the connector t: ", "Task t-0: ":
        for text in 'Cannot check the table "closed"', 'The table "new" does not exist', "The role needs the INSERT":
            check(who + text, until(lambda: who + text in site.worker.output()))
    site.pg.sql("GRANT ALL ON t TO writer")
    check("a later grant suffices", until(lambda: site.send("t", (1, {})) or site.pg.rows("t")))
    site.pg.sql("ALTER TABLE t ADD b int, ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (true)")
    site.send("t", (1, {"b": 1}))
    check("a schema change is checked", until(lambda: "has row security" in site.worker.output()))


def test_check(site, check):
    site.pg.sql("CREATE ROLE writer LOGIN; CREATE TABLE good (id int PRIMARY KEY, a int); CREATE TABLE keyless (id int); "
                "CREATE TABLE closed (id int PRIMARY KEY); GRANT ALL ON good, keyless TO writer; GRANT INSERT ON closed TO writer")
    site.send("keyless", (1, {}))
    for database, configs, finding in (
            ("postgres", {"topics": "db.good", "primary_key_fields": "ID", **ROUTER, "transforms_r_regex": r"db\.(.*)",
                          "transforms_r_replacement": "$1"}, None),
            ("postgres", {"topics": "new", "schema_evolution": "basic", "connection_username": "postgres"}, None),
            ("absent", {"topics": "good"}, 'database "absent" does not exist'),
            ("postgres", {"topics": "new"}, 'table "new" does not exist'),
            ("postgres", {"topics": "new", "schema_evolution": "basic"}, "CREATE privilege"),
            ("postgres", {"topics": "closed"}, "DELETE privilege"),
            ("postgres", {"topics_regex": "key.*"}, "needs a primary key"),
            ("postgres", {"topics": "good", "primary_key_fields": "a"}, "needs a primary key"),
            ("postgres", {"topics": "good", "primary_key_fields": "b"}, "lacks the key column b"),
            ("postgres", {"topics": f"{LONG}1,{LONG}2"}, "63 bytes")):
        with open("sink.json", "w") as f:
            json.dump(site.pg.sink(database, **{"name": "c", "connection_username": "writer", "schema_evolution": "none"} | configs), f)
        done = subprocess.run(site.worker.command("sink.json", "--check"), capture_output=True, text=True)
        check(finding or "a sound config passes", done.returncode == bool(finding) and (finding or "") in done.stdout, done.stdout)
