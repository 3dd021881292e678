"""The PostgreSQL source's values that have no counterpart, generated and masked columns, and transaction metadata."""
import hashlib

import pytest

from connect_lib import QUICK_GROUPS, Postgres, Worker, payloads, throttle_source
from waiting import until


@pytest.fixture
def setup(start_node, port):
    start_node(*QUICK_GROUPS)
    broker = f"127.0.0.1:{port}"
    return Postgres(port + 5), broker, Worker(broker, port + 2, configs={"exactly.once.source.support": "enabled"}).start()


def rows(broker, count, table="t"):
    assert until(lambda: len(payloads(broker, "db.public." + table)) >= count)
    return [event["after"] for event in payloads(broker, "db.public." + table)]


def test_no_value_becomes_a_default(setup, check):
    pg, broker, worker = setup
    pg.sql("""CREATE TABLE t (id int PRIMARY KEY, a numeric(8,2) NOT NULL, b numeric(8,2) DEFAULT 7, c numeric NOT NULL);
              CREATE TABLE keyed (id numeric(8,2) PRIMARY KEY); INSERT INTO t VALUES (1, 'NaN', 'NaN', '-Infinity')""")
    worker.create("in", pg.source("db"))
    check("by default, no value is lost", "public.t.a has NaN" in worker.await_state("in", "FAILED")[0]["trace"])
    worker.create("in", pg.source("db", decimal_handling_mode="precise"))
    assert until(pg.streams)
    pg.sql("INSERT INTO t VALUES (2, 'NaN', 'NaN', 'Infinity')")
    assert rows(broker, 2) == [{"id": n, "a": None, "b": None, "c": None} for n in (1, 2)]
    pg.sql("INSERT INTO keyed VALUES ('NaN'), (0.01)")
    check("a key is not replaced", "decimal.handling.mode" in worker.await_state("in", "FAILED")[0]["trace"])
    worker.create("in", pg.source("db", event_processing_failure_handling_mode="warn"))
    check("the operator can skip that row", rows(broker, 1, "keyed") == [{"id": "AQ=="}] and "skips a row" in worker.output())


@pytest.mark.parametrize("published", [False, pytest.param(True, marks=pytest.mark.long)])
def test_generated_column(setup, check, published):
    pg, broker, worker = setup
    if published and int(pg.sql("SHOW server_version_num")) < 180000:
        pytest.skip("PostgreSQL publishes generated columns from version 18")
    pg.sql("CREATE TABLE t (id int PRIMARY KEY, n int, twice int GENERATED ALWAYS AS (2 * n) STORED); INSERT INTO t VALUES (1, 1);"
           "CREATE PUBLICATION dbz_publication FOR ALL TABLES" + " WITH (publish_generated_columns = stored)" * published)
    worker.create("in", pg.source("db"))
    assert until(pg.streams)
    pg.sql("UPDATE t SET n = 2")
    check.equal("all events have it, or none", [row.get("twice") for row in rows(broker, 2)], [2, 4] if published else [None, None])
    check.equal("leaving it out is logged", "leaves out the generated column public.t.twice" in worker.output(), not published)


def test_masks(setup, check):
    pg, broker, worker = setup
    pg.sql("""CREATE TABLE t (id int PRIMARY KEY, a text, b text, "c d" text); ALTER TABLE t ALTER b SET STORAGE EXTERNAL;
              INSERT INTO t VALUES (1, 'secret', repeat('x', 3000), 'aé😀')""")
    for key in "column.mask.hash.NONE.with.salt.pepper", "column.mask.with.many.chars", "column.truncate.3":
        status, body = worker.call("PUT", "/connectors/in/config", pg.source("db") | {key: ".*"})
        check(f"{key} is refused", status == 400 and "pepper" not in body["message"], body)
    pg.sql("CREATE TABLE u (email text PRIMARY KEY, pin int); INSERT INTO u VALUES ('a@b', 1234)")
    for name, cause in ("email", "record's key"), ("pin", "no character type"):
        worker.create(name, pg.source(name, **{"column.mask.with.2.chars": "public.u." + name}))
        check(f"a mask that cannot hide {name} fails the task", cause in worker.await_state(name, "FAILED")[0]["trace"])
        check.equal("and the value is in no topic", payloads(broker, name + ".public.u"), [])
    worker.create("in", pg.source("db", field_name_adjustment_mode="avro", column_propagate_source_type=".*") | {
        "column.mask.with.2.chars": "public.t.a", "column.mask.hash.v2.SHA-256.with.salt.s": "public.t.b",
        "column.truncate.to.3.chars": "public.t.c d"})
    assert until(pg.streams)
    pg.sql("UPDATE t SET a = 'other'")
    check.equal("a placeholder is not hashed", rows(broker, 2), [
        {"id": 1, "a": "**", "b": b, "c_d": "aé"} for b in (hashlib.sha256(b"s" + b"x" * 3000).hexdigest(), "__debezium_unavailable_value")])


def test_restart_inside_a_transaction(setup, check, count=3000):
    pg, broker, worker = setup
    pg.sql("CREATE TABLE t (id int PRIMARY KEY)")
    throttle_source(broker, 200000)
    worker.create("in", pg.source("db", provide_transaction_metadata="true", producer_override_buffer_memory=100000))
    assert until(pg.streams)
    pg.sql(f"INSERT INTO t SELECT generate_series(1, {count})")
    assert until(lambda: any("change_count" in o["offset"] for o in worker.offsets("in")))
    worker.stop()
    throttle_source(broker, None)
    worker.start()
    assert until(lambda: len(payloads(broker, "db.transaction")) >= 2) and rows(broker, count)
    check.equal("it begins and ends once", [(e["status"], e["event_count"]) for e in payloads(broker, "db.transaction")],
                [("BEGIN", None), ("END", count)])
    check("the numbers go on", [e["transaction"]["total_order"] for e in payloads(broker, "db.public.t")] == list(range(1, count + 1)))
