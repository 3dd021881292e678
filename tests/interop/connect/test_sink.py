"""The PostgreSQL sink on records that no source wrote: write modes, schema changes, odd names and rejected rows."""
import json
import subprocess

import pytest

from connect_lib import QUICK_GROUPS, payloads
from sink_site import TOLERANT, Site, struct
from waiting import until

UNCHANGED = "__debezium_unavailable_value"


@pytest.fixture
def site(start_node, port):
    start_node(*QUICK_GROUPS)
    return Site(port)


def test_modes(site, check):
    site.send("upserts", (1, {"a": "x"}), (2, {"a": "y"}), (1, {"a": "z", "b": 5}), (2, None))
    site.create("upserts", auto_create=True, auto_evolve=True, delete_enabled=True)
    check.equal("upsert, delete and a new column", site.rows("upserts"), [{"id": 1, "a": "z", "b": 5}])

    site.pg.sql("CREATE TABLE updates (id int PRIMARY KEY, a text, b int); INSERT INTO updates VALUES (1, 'old', 0)")
    site.send("updates", (1, {"a": "new", "b": 1}), (2, {"a": "none", "b": 1}))
    site.create("updates", insert_mode="update", fields_whitelist="a")
    check.equal("update changes only existing rows and listed fields", site.rows("updates"), [{"id": 1, "a": "new", "b": 0}])

    logical = "org.apache.kafka.connect.data."
    site.send("inserts", (1, {"day": ({"type": "int32", "name": logical + "Date"}, 1),
                              "at": ({"type": "int64", "name": logical + "Timestamp"}, 1500),
                              "sum": ({"type": "bytes", "name": logical + "Decimal", "parameters": {"scale": "2"}}, "z8c=")}))
    site.create("inserts", insert_mode="insert", pk_mode="kafka", pk_fields="t,p,o", auto_create=True)
    check.equal("insert with Kafka's coordinates and logical types", site.rows("inserts"),
                [{"t": "inserts", "p": 0, "o": 0, "day": "1970-01-02", "at": "1970-01-01T00:00:01.5", "sum": -123.45}])

    site.send("absent", (1, {"a": "x"}))
    site.create("absent", errors_tolerance="all")
    check("a missing table fails the task, even with tolerance", "auto.create" in site.worker.await_state("absent", "FAILED")[0]["trace"])


def test_unchanged_values(site, check):
    site.pg.sql("CREATE TABLE t (id int PRIMARY KEY, n int, big text NOT NULL CHECK (length(big) < 10))")
    site.send("t", (1, {"n": 1, "big": "kept"}), (1, {"n": 2, "big": UNCHANGED}), (2, {"n": 3, "big": UNCHANGED}), (2, None),
              (3, {"n": 4, "big": UNCHANGED}), (3, {"n": 5, "big": "later"}))
    site.create("t", delete_enabled=True, consumer_override_max_poll_records=1)
    check.equal("a placeholder keeps the old value, and a later record settles a missing row", site.rows("t"),
                [{"id": 1, "n": 2, "big": "kept"}, {"id": 3, "n": 5, "big": "later"}])
    site.send("log", (1, {"big": UNCHANGED}))
    site.create("log", insert_mode="insert", auto_create=True, errors_tolerance="all")
    check("it is never inserted", "REPLICA IDENTITY FULL" in site.failure("log"))


def test_text_stays_text(site, check):
    name, value = 'a" text); DROP TABLE kept; --', "\\'); DROP TABLE kept; --"
    site.pg.sql("CREATE TABLE kept AS SELECT 1 AS n")
    site.send("odd", (1, {name: value}), (2, {name: "$1", "%s'": ({"type": "string", "default": value}, None)}))
    site.create("odd", auto_create=True, auto_evolve=True, table_name_format='x"; ${topic}')
    check.equal("names, values and defaults", site.rows("odd", '"x""; odd"'),
                [{"id": 1, name: value, "%s'": value}, {"id": 2, name: "$1", "%s'": None}])
    check.equal("no other table changes", site.pg.rows("kept"), [{"n": 1}])


def test_rejected_rows(site, check):
    site.pg.sql("CREATE TABLE t (id int PRIMARY KEY, a varchar(3) CHECK (a <> 'bad'))")
    values = ["one", "bad", "too long", "\0", "two"]
    site.send("t", *((i, {"a": a}) for i, a in enumerate(values)))
    site.create("t")
    site.worker.await_state("t", "FAILED")
    check("no offset passes a rejected row", all(o["offset"]["kafka_offset"] <= 1 for o in site.worker.offsets("t")))
    site.create("t", **TOLERANT)
    site.worker.await_state("t")
    check.equal("with tolerance the others are written", [row["a"] for row in site.rows("t")], ["one", "two"])
    check.equal("the rejected ones are dead letters", sorted(p["a"] for p in payloads(site.broker, "dead")), sorted(values[1:4]))


def test_deferred_constraint(site, check):
    site.pg.sql("CREATE TABLE t (id int PRIMARY KEY CHECK (id < 9), parent int REFERENCES t DEFERRABLE INITIALLY DEFERRED)")
    site.send("t", (1, {"parent": 1}), (9, {"parent": 9}), (2, {"parent": 7}), (3, {"parent": 1}))
    site.create("t", **TOLERANT)
    check.equal("the other rows are written", [row["id"] for row in site.rows("t")], [1, 3])
    check.equal("each rejected one is a dead letter once", sorted(p["parent"] for p in payloads(site.broker, "dead")), [7, 9])


def test_unwritable_records(site, check):
    bits = {"type": "bytes", "name": "io.debezium.data.Bits", "parameters": {"length": str(1 << 20)}}
    decimal = {"type": "struct", "name": "io.debezium.data.VariableScaleDecimal",
               "fields": [{"field": "scale", "type": "int32"}, {"field": "value", "type": "bytes"}]}
    site.pg.sql("CREATE TABLE t (id int PRIMARY KEY, a text)")
    bad = [{"a": ({"type": "array", "items": bits}, ["AA=="] * 100000)},
           {"a": ({"type": "array", "items": decimal}, [{"scale": 100000, "value": "AQ=="}] * 20000)}, {"": "x"}]
    site.send("t", *enumerate(bad), *[(10, {"a": (bits, "AA==")})] * 300, (10, {"a": "good"}))
    site.create_debezium("t", **TOLERANT)
    check.equal("the other records are written", site.rows("t"), [{"id": 10, "a": "good"}])
    check.equal("huge expansions and bad names are dead letters", len(payloads(site.broker, "dead")), len(bad))
    check("memory stays bounded", site.worker.peak_mib() < 256, f"{site.worker.peak_mib():.0f} MiB")


def test_extreme_times(site, check):
    zoned, duration = ({"type": kind, "name": "io.debezium.time." + name} for kind, name in [("string", "ZonedTimestamp"), ("int64", "MicroDuration")])
    cases = [("+10000-01-01T04:59:59.000000Z", "10000-01-01T04:59:59+00:00", 3600000000000001, "1000000:00:00.000001"),
             ("-0043-03-15T12:00:00Z", "0044-03-15T12:00:00+00:00 BC", -3780500000, "-01:03:00.5"),
             ("0000-01-01T00:00:00Z", "0001-01-01T00:00:00+00:00 BC", -1, "-00:00:00.000001"), ("-infinity", "-infinity", 0, "00:00:00")]
    site.send("t", *((i, {"at": (zoned, case[0]), "took": (duration, case[2])}) for i, case in enumerate(cases)))
    site.create_debezium("t")
    check.equal("PostgreSQL reads them", [(row["at"], row["took"]) for row in site.rows("t")], [case[1::2] for case in cases])


@pytest.mark.parametrize("statement_timeout, value", [("0", {"a": "y"}), ("5s", {"a": "y"}), ("0", {"added": "y"})],
                         ids=["plain", "statement_timeout", "new_column"])
def test_stuck_predecessor(site, check, statement_timeout, value):
    site.pg.sql("CREATE TABLE t (id int PRIMARY KEY, a text)")
    holder = site.pg.session()
    site.pg.sql(f"ALTER ROLE postgres SET statement_timeout = '{statement_timeout}'")
    holder("BEGIN; LOCK TABLE t;")
    site.send("t", (1, {"a": "x"}))
    site.create("t", auto_evolve=True)
    lock = until(lambda: site.pg.sql("SELECT classid::bigint << 32 | objid::bigint FROM pg_locks WHERE locktype = 'advisory'"))
    holder(f"COMMIT; DO $$ BEGIN PERFORM pg_advisory_lock({lock}); END $$; BEGIN; LOCK TABLE t IN ROW EXCLUSIVE MODE;")
    site.send("t", (2, value))
    check("a session that keeps the partition's lock is terminated", until(lambda: site.pg.sql("SELECT count(*) FROM t") == "2"))


def test_inconsistent_event(site, check):
    def row(schema, value, **more):
        return {"type": "struct", "fields": [{"field": "x", **schema}], **more}, value

    event = json.loads(struct({"before": row({"type": "string"}, {"x": "text"}, default={"x": ""}),
                               "after": row({"type": "struct", "fields": [{"field": "y", "type": "int32"}]}, None), "op": "d"}))
    event["schema"]["name"] = "t.Envelope"
    subprocess.run(["kcat", "-b", site.broker, "-P", "-t", "t"], input=json.dumps(event), text=True, check=True)
    site.create("t", insert_mode="insert", pk_mode="none", auto_create=True, transforms="a,b",
                transforms_a_type="io.debezium.transforms.ExtractNewRecordState", transforms_a_delete_tombstone_handling_mode="rewrite",
                transforms_b_type="org.apache.kafka.connect.transforms.Flatten$Value")
    check.equal("a deleted row is unwrapped with its own schema", until(lambda: site.pg.rows("t")), [{"x": "text", "__deleted": "true"}])
