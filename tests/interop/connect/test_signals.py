"""Signals to the PostgreSQL source, and the snapshots that they request."""
import json
import subprocess

import pytest

from connect_lib import QUICK_GROUPS, SIGNAL_TABLE, Postgres, Worker, payloads, stale_rows
from waiting import until


class Source:
    def __init__(self, port):
        self.pg, self.broker = Postgres(port + 5), f"127.0.0.1:{port}"
        self.worker = Worker(self.broker, port + 2, configs={
            "exactly.once.source.support": "enabled", "value.converter.schemas.enable": "false", "offset.flush.interval.ms": 200}).start()
        self.pg.sql(SIGNAL_TABLE + "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT generate_series(1, 100), 0")

    def start(self, **configs):
        self.worker.create("in", self.pg.source("db", **dict(
            snapshot_mode="no_data", signal_data_collection="public.signals", incremental_snapshot_chunk_size=7) | configs))
        assert until(self.pg.streams), self.worker.output()

    def await_log(self, text, count=1):
        assert until(lambda: self.worker.output().count(text) >= count), self.worker.output()

    def offset(self):
        return self.worker.offsets("in")[0]["offset"]

    def events(self, table="t"):
        assert until(self.pg.slots_have_passed())
        return payloads(self.broker, "db.public." + table)

    def rows(self, table="t"):
        """Those that the snapshots have emitted when all are complete."""
        assert until(self.pg.slots_have_passed()) and until(lambda: "_collections" not in str(self.offset())), self.worker.output()
        return [e["after"] for e in self.events(table) if e["op"] == "r"]


@pytest.fixture
def source(start_node, port):
    start_node(*QUICK_GROUPS)
    return Source(port)


def test_keys_and_bad_signals(source, check):
    pg = source.pg
    pg.sql(r"""CREATE TABLE "Odd" (n int, "a b" text, at timestamptz DEFAULT now(), PRIMARY KEY ("a b", at, n));
        INSERT INTO "Odd" SELECT id, '''\"é' || id % 3 FROM t; CREATE TABLE keyless AS TABLE t; CREATE TABLE whole AS TABLE t;
        CREATE TABLE empty (id int PRIMARY KEY); CREATE TABLE hidden AS TABLE t""")
    source.start(table_exclude_list="public.hidden,public.signals", publication_autocreate_mode="filtered")
    pg.sql("INSERT INTO signals VALUES ('a', 'execute-snapshot', '{'), ('b', 'other', NULL), ('c', 'execute-snapshot', NULL)")
    for table in "public.hidden", "(", 1, "public.keyless":
        pg.signal([table])
    pg.signal(["public.keyless"], surrogate_key="v")
    pg.signal(["public.t"], "missing = 1")
    pg.signal(["public.t"], "true; DELETE FROM t")
    pg.signal(["public.t"], "SELECT * FROM t FOR UPDATE", type="blocking")
    pg.signal(['"public"."Odd"', "public.(empty|keyless)"], surrogate_key="id")
    pg.signal(["public.t"], "id < 20 OR id > 90 -- a comment")
    pg.signal(["public.whole"], "SELECT id FROM whole WHERE id > 50;", type="blocking")
    check.equal("a condition selects rows", source.rows(), pg.rows("t", where="id < 20 OR id > 90"))
    check.equal("a key may have several columns", sorted(r["n"] for r in source.rows("Odd")), list(range(1, 101)))
    check.equal("a surrogate key replaces a missing one", source.rows("keyless"), pg.rows("keyless"))
    check.equal("a blocking snapshot needs no key", source.rows("whole"), [{"id": n, "v": None} for n in range(51, 101)])
    check.equal("each bad signal is counted", [line.split()[-1] for line in source.worker.call("GET", "/metrics")[1].splitlines()
                                               if line.startswith("rookery_connect_task_signals_failed")], ["11"])


def test_pause_restart_and_stop(source, check):
    pg = source.pg
    pg.sql("""CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u TABLE t; CREATE TABLE gate ();
              CREATE FUNCTION passes(id int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN IF id > 50 THEN PERFORM FROM gate; END IF; RETURN true; END';
              ALTER ROLE postgres SET enable_sort = off""")
    source.start(notification_enabled_channels="log,sink", notification_sink_topic_name="steps")
    session = pg.session()
    session("BEGIN; LOCK gate;")
    pg.signal(["public.t", "public.u"], "passes(id)")
    source.await_log("lock timeout")
    pg.signal(kind="pause-snapshot")
    assert until(lambda: "incremental_snapshot_paused" in source.offset())
    session("COMMIT; ALTER TABLE t ADD extra int DEFAULT 3; DELETE FROM t WHERE id = 60;")
    source.worker.stop()
    source.worker.start()
    check.equal("it stays paused, and the stream goes on", [e["op"] for e in source.events()], ["r"] * 49 + ["d"])
    pg.signal(["public.u"], kind="stop-snapshot")
    pg.signal(kind="resume-snapshot")
    check.equal("it resumes after the last row, with the new column", source.rows()[49:], pg.rows("t", where="id > 49"))
    check.equal("the stopped table is not read", source.rows("u"), [])
    signal = pg.sql("SELECT id FROM signals WHERE type = 'execute-snapshot'")
    check.equal("each step has a notification", [(n["id"], n["type"]) for n in payloads(source.broker, "steps")],
                [(signal, step) for step in ("STARTED", "PAUSED", "ABORTED", "RESUMED", "TABLE_SCAN_COMPLETED", "COMPLETED")])


def test_commit_that_waits_for_a_standby(source, check):
    """Its change is streamed, but queries still see the old row."""
    pg = source.pg
    pg.sql("ALTER SYSTEM SET synchronous_commit = local; ALTER SYSTEM SET synchronous_standby_names = missing; SELECT pg_reload_conf()")
    source.start()
    pg.sql("UPDATE t SET v = 1 WHERE id = 1")
    source.events()

    def update(key):
        psql = subprocess.Popen([*pg.psql(), "-c", f"SET synchronous_commit = on; UPDATE t SET v = 2 WHERE id = {key}"], stderr=subprocess.DEVNULL)
        assert until(lambda: {"id": key, "v": 2} in [e["after"] for e in source.events()])
        return lambda: (psql.send_signal(2), psql.wait())

    release_first = update(1)
    pg.signal(["public.t"])
    source.await_log("waits for a standby")
    release_second = update(2)
    release_first()
    check("a commit from after the signal delays it too", not until(lambda: len(source.events()) > 3, 2.5))
    release_second()
    check.equal("the rows have both changes", source.rows(), pg.rows("t"))


@pytest.mark.parametrize("kind", ["incremental", "blocking"])
def test_concurrent_changes(source, check, kind):
    pg = source.pg
    source.start()
    writers = [subprocess.Popen([*pg.psql(), "-c", """DO 'DECLARE n int; BEGIN LOOP n = random() * 100;
        UPDATE t SET v = v + 1 WHERE id = n; PERFORM pg_sleep(0.002); COMMIT; END LOOP; END'"""], stderr=subprocess.DEVNULL) for _ in range(2)]
    for _ in range(5):
        pg.signal(["public.t"], "pg_sleep(0.001) IS NOT NULL" if kind == "incremental" else "SELECT t.* FROM t, pg_sleep(0.1)", type=kind)
    source.await_log("has completed the requested", 5)
    for writer in writers:
        writer.send_signal(2)
    check.equal("no row is dropped", len(source.rows()), 500)
    check.equal("no row follows a newer change", stale_rows(source.events()), [])


def test_stop_a_snapshot_that_fails(source, check):
    pg = source.pg
    pg.sql("CREATE TABLE large AS SELECT repeat('x', 2000000) AS v")
    source.start()
    pg.signal(["public.large"], type="blocking")
    source.worker.await_state("in", "FAILED")
    pg.sql("INSERT INTO t SELECT generate_series(101, 2100)")
    pg.signal(kind="stop-snapshot")
    source.worker.call("POST", "/connectors/in/tasks/0/restart")
    check.equal("the stream goes on", len(source.events()), 2000)


def test_signal_topic(source, check):
    def send(key, value):
        subprocess.run(["kcat", "-b", source.broker, "-P", "-t", "db-signal", "-p", "0", "-k", key], input=value, text=True, check=True)

    source.pg.sql("""CREATE ROLE reader LOGIN REPLICATION; GRANT SELECT ON t TO reader; CREATE PUBLICATION dbz_publication FOR TABLE t;
                     ALTER ROLE reader SET default_transaction_read_only = on; DROP TABLE signals""")
    source.start(signal_data_collection="", signal_enabled_channels="kafka", signal_kafka_bootstrap_servers=source.broker,
                 read_only="true", database_user="reader")
    signal = json.dumps({"type": "execute-snapshot", "data": {"data-collections": ["public.t"], "type": "INCREMENTAL"}})
    for key, value in ("other", signal), ("db", "{"), ("db", signal):
        send(key, value)
    source.await_log("has completed the requested")
    source.worker.stop()
    send("db", json.dumps({"type": "log", "data": {"message": "the last signal"}}))
    source.worker.start()
    source.await_log("the last signal")
    check.equal("only its own signal counts, and only once", source.rows(), source.pg.rows("t"))
