"""The PostgreSQL source, alone and with the sink behind it."""
from connect_lib import QUICK_GROUPS, Postgres, Worker, payloads
from pg_workload import CHANGED_BY_SINK, EXTENSIONS, SCHEMA, TOASTED, TYPES, column, every_value, workload
from waiting import until


def test_copy(start_node, port, check, seed=1):
    start_node(*QUICK_GROUPS)
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql(SCHEMA + every_value(1) + "ALTER TABLE items REPLICA IDENTITY FULL;")
    pg.sql("CREATE DATABASE copy")
    pg.sql(EXTENSIONS, "copy")
    worker = Worker(broker, port + 2, configs={"value.converter.replace.null.with.default": "false"}).start()
    worker.create("in", pg.source("db"))
    worker.create("out", pg.sink("copy", topics="db.public.items,db.public.typed,db.public.toasted"))
    assert until(lambda: payloads(broker, "db.public.typed")), worker.output()
    workload(pg, seed, 200)
    kept = ", ".join(column(kind) for kind in TYPES if kind not in CHANGED_BY_SINK)
    large = ", ".join(f"md5({column(kind)}::text)" for kind in TOASTED if kind not in CHANGED_BY_SINK)
    for table, columns in ("items", "id, n, label, md5(big), made, added100"), ("typed", "id, " + kept), ("toasted", "id, n, " + large):
        assert until(lambda: any("trace" in t for t in worker.tasks("out") + worker.tasks("in"))
                     or pg.rows("db_public_" + table, "copy", "id = -1")), worker.output()
        check.equal(f"the copy of {table} equals it", pg.sql(f"SELECT {columns} FROM db_public_{table} ORDER BY id", "copy"),
                    pg.sql(f"SELECT {columns} FROM {table} ORDER BY id"))
    check("the slot advances", until(pg.slots_have_passed()))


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
