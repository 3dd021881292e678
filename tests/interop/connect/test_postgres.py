"""The PostgreSQL source, alone and with the sink behind it."""
import json
import re
import shutil
import subprocess
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from connect_lib import QUICK_GROUPS, Postgres, Worker, payloads, read_topic
from pg_workload import CHANGED_BY_SINK, EXTENSIONS, SCHEMA, TOASTED, TYPES, column, every_value, workload
from test_access import make_certificate
from waiting import until


def test_copy(start_node, port, check, seed=1):
    start_node(*QUICK_GROUPS)
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql(SCHEMA + every_value(1) + "ALTER TABLE items REPLICA IDENTITY FULL;")
    pg.sql("CREATE DATABASE copy")
    pg.sql(EXTENSIONS, "copy")
    worker = Worker(broker, port + 2).start()
    worker.create("in", pg.source("db", table_exclude_list="public.edges"))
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
    status, body = worker.call("PUT", "/connectors/in/config", pg.source("db", post_processors="reselect"))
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
    lsn = int(pg.sql("INSERT INTO t VALUES (3); SELECT confirmed_flush_lsn - '0/0' FROM pg_replication_slots"))
    worker.call("PUT", "/connectors/in/stop")
    assert until(lambda: worker.tasks("in") == [])
    assert worker.call("PATCH", "/connectors/in/offsets", {"offsets": [{"partition": {"server": "db"}, "offset": {"lsn": lsn}}]})[0] == 200
    worker.call("PUT", "/connectors/in/resume")
    check("it goes on from an offset that the user sets", until(lambda: [e["after"]["id"] for e in payloads(broker, "db.public.t")] == [1, 3]))
    worker.stop()
    assert until(lambda: pg.sql("SELECT active FROM pg_replication_slots") == "f")
    pg.sql("SELECT pg_drop_replication_slot('db')")
    worker.start()
    check("a missing slot fails the task", "does not exist" in worker.await_state("in", "FAILED")[0]["trace"])
    check.equal("it is not created again", pg.sql("SELECT count(*) FROM pg_replication_slots"), "0")


@pytest.fixture
def streaming(start_node, port):
    """PostgreSQL, the broker's address, and a worker whose connector "in" has read the row 1 of the table t."""
    start_node(*QUICK_GROUPS)
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql("CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL DEFAULT 7); INSERT INTO t VALUES (1)")
    worker = Worker(broker, port + 2, configs={"offset.flush.interval.ms": 100}).start()
    worker.create("in", pg.source("db", errors_retry_delay_max_ms=300))
    assert until(pg.streams), worker.output()
    return pg, broker, worker


def omit_generated_columns(pg):
    if int(pg.sql("SHOW server_version_num")) >= 180000:
        pg.sql("ALTER PUBLICATION dbz_publication SET (publish_generated_columns = none)")


def start_standby(pg):
    Path(pg.data, "standby.signal").touch()
    pg.start()


def awaits_primary(worker):
    return until(lambda: any(t["state"] == "RUNNING" and "only from a primary" in t.get("trace", "") for t in worker.tasks("in")))


def promote(pg):
    """Moves a standby to a new timeline."""
    assert pg.sql("SELECT pg_promote()") == "t"


@pytest.mark.parametrize("how", ["promoted", "restored"])
def test_lost_wal(streaming, check, how):
    """The server and its slot go back to an older copy, and new changes reuse the LSNs of lost ones."""
    pg, _, worker = streaming
    pg.crash()
    subprocess.run(["cp", "-a", pg.data, "older"], check=True)
    pg.start()
    pg.sql("INSERT INTO t SELECT generate_series(2, 1000)")
    assert until(pg.slots_have_passed())
    pg.crash()
    start_standby(pg)
    check("the old primary's return as a standby keeps the timeline", awaits_primary(worker) and worker.offsets("in")[0]["offset"]["timeline"] == 1)
    worker.stop()
    pg.crash()
    shutil.rmtree(pg.data)
    shutil.move("older", pg.data)
    if how == "promoted":
        start_standby(pg)
        promote(pg)
    else:
        pg.start()
        worker.start().await_state("in", "FAILED")
        worker.stop()
    pg.sql("INSERT INTO t SELECT generate_series(2000, 20000)")
    trace = worker.start().await_state("in", "FAILED")[0]["trace"]
    check("the task fails although the WAL has passed the offset", ("timeline 2" if how == "promoted" else "once ended before") in trace, trace)


def test_complete_failover(streaming, check):
    pg, broker, worker = streaming
    worker.stop()
    pg.sql("INSERT INTO t VALUES (2)")
    pg.crash()
    start_standby(pg)
    check("the task waits for the promotion", awaits_primary(worker.start()))
    check("validation reports a standby", "only from a primary" in worker.call("PUT", "/connectors/b/config", pg.source("b"))[1]["message"])
    promote(pg)
    pg.sql("INSERT INTO t VALUES (3)")
    assert until(pg.slots_have_passed()), worker.output()
    check.equal("the source goes on in the new timeline", [e["after"]["id"] for e in payloads(broker, "db.public.t")], [1, 2, 3])
    check.equal("its offset names that", worker.offsets("in")[0]["offset"]["timeline"], 2)


def test_newer_catalog(streaming, check):
    pg, broker, worker = streaming
    worker.stop()
    pg.sql("DELETE FROM t; ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, n); INSERT INTO t VALUES (2)")
    worker.start()
    assert until(pg.slots_have_passed()), worker.output()
    check.equal("each change has the key of its time", [json.loads(r.key)["payload"] for r in read_topic(broker, "db.public.t")],
                [{"id": 1}] * 3 + [{"id": 2, "n": 7}])


def test_renamed_key_column(streaming, check):
    pg, broker, worker = streaming
    worker.stop()
    pg.sql("""CREATE TABLE u (a int, b int, PRIMARY KEY (a, b)); ALTER TABLE u REPLICA IDENTITY FULL; INSERT INTO u VALUES (1, 2);
              ALTER TABLE u RENAME b TO c; ALTER TABLE u ADD d int; DELETE FROM u;
              CREATE TABLE v (old int); INSERT INTO v VALUES (NULL); ALTER TABLE v DROP old, ADD new int DEFAULT 5""")
    worker.start()
    assert until(pg.slots_have_passed()), worker.output()
    check.equal("an earlier change keeps its whole key", [json.loads(r.key)["payload"] for r in read_topic(broker, "db.public.u")],
                [{"a": 1, "b": 2}] + [{"a": 1, "c": 2}] * 2)
    check.equal("a dropped column gets no other's default", payloads(broker, "db.public.v")[0]["after"], {"old": None})


def test_older_catalog(streaming, check):
    """PostgreSQL sends no new description of the table when a domain changes."""
    pg, broker, worker = streaming
    pg.sql("CREATE DOMAIN d AS int NOT NULL; CREATE TABLE u (a d, b d); INSERT INTO u VALUES (1, 2)")
    assert until(pg.slots_have_passed()), worker.output()
    pg.sql("ALTER DOMAIN d DROP NOT NULL; INSERT INTO u VALUES (NULL, 3), (4, NULL)")
    assert until(pg.slots_have_passed()), worker.output()
    check.equal("a NULL stays null", [list(e["after"].values()) for e in payloads(broker, "db.public.u")], [[1, 2], [None, 3], [4, None]])


@pytest.mark.parametrize("sign", ["SELECT FROM txid", "The task waits for it"], ids=["brief", "long"])
def test_invisible_commit(streaming, check, sign):
    """The commit is streamed while it waits for a standby that does not exist."""
    pg, broker, worker = streaming
    pg.sql("ALTER SYSTEM SET synchronous_standby_names = 'absent'; SELECT pg_reload_conf()")
    assert until(lambda: pg.sql("SHOW synchronous_standby_names") == "absent")
    with ThreadPoolExecutor() as pool:
        pool.submit(pg.sql, """BEGIN; CREATE TABLE u (id int PRIMARY KEY); ALTER TABLE u REPLICA IDENTITY FULL;
                               INSERT INTO u VALUES (1); COMMIT""")
        has_waited = until(lambda: sign in pg.sql("SELECT query FROM pg_stat_activity") + str(worker.tasks("in")))
        pg.sql("ALTER SYSTEM RESET synchronous_standby_names; SELECT pg_reload_conf()")
    assert has_waited, worker.output()
    pg.sql("INSERT INTO u VALUES (2)")
    assert until(pg.slots_have_passed()), worker.output()
    check.equal("the source waits for the table's key", [json.loads(r.key)["payload"] for r in read_topic(broker, "db.public.u")],
                [{"id": 1}, {"id": 2}])


def test_odd_columns(streaming, check):
    pg, broker, worker = streaming
    pg.sql("""CREATE SEQUENCE s; CREATE TABLE u (v int2vector, a uuid DEFAULT (current_setting('x.y', true)::json ->> 'sub')::uuid,
                  b text DEFAULT 'n-' || nextval('s'), c text DEFAULT SESSION_USER, d bool DEFAULT 1 < 2, e varchar DEFAULT 'it''s - ok', f int DEFAULT -1);
              INSERT INTO u VALUES ('1 2', NULL, NULL, NULL, NULL, NULL, NULL)""")
    assert until(pg.slots_have_passed()), worker.output()
    [event] = (json.loads(r.value) for r in read_topic(broker, "db.public.u"))
    check.equal("only constants are defaults", {f["field"]: f["default"] for f in event["schema"]["fields"][1]["fields"] if "default" in f},
                {"e": "it's - ok", "f": -1})
    check.equal("a type without a mapping has its text", event["payload"]["after"], {"v": "1 2"} | dict.fromkeys("abcdef"))


@pytest.mark.parametrize("columns, change", [
    ("a int PRIMARY KEY, b int NOT NULL UNIQUE", "ALTER TABLE u REPLICA IDENTITY USING INDEX u_b_key; DELETE FROM u WHERE b = 2"),
    ("a int, b int, c int GENERATED ALWAYS AS (b + 1) STORED, PRIMARY KEY (a, c)", ""),
    ("x int, a int, b int, PRIMARY KEY (a, b)",
     "ALTER TABLE u REPLICA IDENTITY FULL; DELETE FROM u WHERE b = 2; ALTER TABLE u DROP x; ALTER TABLE u RENAME b TO c"),
    ("a int, b int", "ALTER TABLE u DROP b, ADD id serial PRIMARY KEY"),
    ("a int, b int, c pg_lsn DEFAULT '0/0', PRIMARY KEY (a, c)", "")], ids=["identity", "generated", "moved", "replaced", "unmapped"])
def test_incomplete_key(streaming, check, columns, change):
    pg, _, worker = streaming
    if "pg_lsn" in columns or "USING INDEX" in change:  # without message.key.columns, the source refuses that replica identity
        keys = {"include.unknown.datatypes": False} if "pg_lsn" in columns else {"message.key.columns": "public.u:a"}
        worker.create("in", pg.source("db", **keys))
        assert until(lambda: worker.output().count("streams from") == 2)
    omit_generated_columns(pg)
    pg.sql(f"CREATE DATABASE copy; BEGIN; CREATE TABLE u ({columns}); INSERT INTO u (a, b) VALUES (0, 1), (7, 2); {change}; COMMIT")
    worker.create("out", pg.sink("copy", topics="db.public.u", errors_tolerance="all"))
    check("the sink rejects the event", "key is incomplete" in worker.await_state("out", "FAILED")[0]["trace"])
    check("the source logs the cause", "has an incomplete key" in worker.output())


def test_marked_keys(streaming, check):
    pg, broker, worker = streaming
    worker.create("in", pg.source("db", message_key_columns="public.named:a,c;public.avoided:a,b"))
    assert until(lambda: worker.output().count("streams from") == 2)
    omit_generated_columns(pg)
    generated = "(a int, b int, c int GENERATED ALWAYS AS (b + 1) STORED, PRIMARY KEY (a, c))"
    pg.sql(f"""BEGIN; CREATE TABLE named {generated}; CREATE TABLE avoided {generated}; CREATE TABLE widened (a int PRIMARY KEY, b int);
               ALTER TABLE widened REPLICA IDENTITY FULL; INSERT INTO named VALUES (1, 1); INSERT INTO avoided VALUES (1, 1);
               INSERT INTO widened VALUES (1, 1);
               ALTER TABLE widened ADD c int DEFAULT 0, DROP CONSTRAINT widened_pkey, ADD PRIMARY KEY (c, a); COMMIT""")
    assert until(pg.slots_have_passed()), worker.output()
    check.equal("only a key that lacks a column of its time", [table for table in ("named", "avoided", "widened") if "__rookery.incomplete.key"
                                                               in dict(read_topic(broker, "db.public." + table)[0].headers)], ["named"])


@pytest.mark.parametrize("rule", ["true", "id > 0"], ids=["alone", "after_a_rejected_row"])
def test_truncate_with_deferred_constraint(streaming, check, rule):
    pg, _, worker = streaming
    pg.sql("CREATE DATABASE copy")
    pg.sql(f"CREATE TABLE db_public_t (id int PRIMARY KEY CHECK ({rule}) REFERENCES db_public_t DEFERRABLE INITIALLY DEFERRED, n int)", "copy")
    worker.create("in", pg.source("db", skipped_operations="none"))
    assert until(lambda: worker.output().count("streams from") == 2)
    pg.sql("INSERT INTO t VALUES (0); TRUNCATE t; INSERT INTO t VALUES (2)")
    assert until(pg.slots_have_passed()), worker.output()
    worker.create("out", pg.sink("copy", topics="db.public.t", truncate_enabled=True, errors_tolerance="all"))
    check("the copy follows", until(lambda: pg.rows("db_public_t", "copy") == pg.rows("t")), worker.tasks("out"))


def test_snapshot_always(streaming, check):
    pg, broker, worker = streaming
    worker.call("PUT", "/connectors/in/pause")
    worker.await_state("in", "PAUSED")
    pg.sql("DELETE FROM t; INSERT INTO t VALUES (2)")
    worker.create("in", pg.source("db", snapshot_mode="always"))
    worker.call("PUT", "/connectors/in/resume")
    assert until(pg.slots_have_passed()), worker.output()
    check.equal("a new snapshot hides no delete", [e["op"] for e in payloads(broker, "db.public.t")], ["r", "r", "d", "c"])


def test_second_connector(streaming, check):
    pg, broker, worker = streaming
    pg.sql("CREATE TABLE a (id int); CREATE TABLE b (id int PRIMARY KEY)")
    worker.create("same", pg.source("same", slot_name="db"))
    check("a shared slot is named as the cause", until(lambda: any("own slot.name" in t.get("trace", "") for t in worker.tasks("same"))))
    for count, name in enumerate("ab", 2):
        worker.create(name, pg.source(name, table_include_list="public." + name, publication_name="p", publication_autocreate_mode="filtered"))
        assert until(lambda count=count: pg.streams() == count)
    pg.sql("INSERT INTO a VALUES (1); INSERT INTO b VALUES (1)")
    assert until(pg.slots_have_passed())
    check.equal("a shared publication keeps the tables of both", [len(payloads(broker, f"{n}.public.{n}")) for n in "ab"], [1, 1])
    check.equal("the log names the table without a key", set(re.findall(r"in the published table (\w+)", worker.output())), {"a"})
    pg.sql("""CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parted DEFAULT;
              CREATE TABLE other PARTITION OF parted FOR VALUES FROM (0) TO (9); ALTER PUBLICATION p ADD TABLE part""")
    status, body = worker.call("PUT", "/connectors/all/config", pg.source("all", publication_name="p"))
    check("a new connector that would miss changes is refused", status == 400 and "captured table t," in body["message"], body)
    worker.create("all", pg.source("all", publication_name="p", publication_autocreate_mode="disabled"))
    assert until(lambda: pg.streams() == 4)
    check.equal("and the captured ones that are not published", set(re.findall(r"captured table (\w+)", worker.output())), {"t", "other"})
    worker.create("b", pg.source("b", table_include_list="public.[bt]", publication_name="p", publication_autocreate_mode="filtered"))
    check("and one that is published late", until(lambda: '"t". The earlier changes' in worker.output()))


def test_hidden_publication_view(streaming, check):
    pg, broker, worker = streaming
    pg.sql("CREATE ROLE reader LOGIN REPLICATION; REVOKE SELECT ON pg_publication_tables FROM PUBLIC")
    worker.create("in", pg.source("db", database_user="reader"))
    assert until(lambda: worker.output().count("streams from") == 2), worker.output()
    pg.sql("INSERT INTO t VALUES (2)")
    check("the task streams anyway", until(lambda: [e["after"]["id"] for e in payloads(broker, "db.public.t")] == [1, 2]))


def test_probe(streaming, check):
    pg, _, worker = streaming
    pg.sql("""CREATE DOMAIN area AS box; CREATE TABLE shapes (a area[], c circle, p point);
              SELECT pg_create_logical_replication_slot('other', 'test_decoding')""")
    status, body = worker.call("PUT", "/connectors/other/config", pg.source("other", column_exclude_list="public.shapes.c"))
    check("an unsupported column and another plugin's slot are reported", status == 400 and all(
        text in body["message"] for text in ("2 error(s)", "public.shapes.a has the type box", "not pgoutput")), body)


def test_tls(start_node, port, check, monkeypatch):
    """The server accepts only client certificates."""
    start_node(*QUICK_GROUPS)
    pg = Postgres(port + 5)
    pg.sql("CREATE ROLE client LOGIN SUPERUSER; CREATE DATABASE copy; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    pg.crash()
    for name in "server", "client":
        make_certificate(name)
        Path(f"{name}.pem").chmod(0o600)
    shutil.chown("server.pem", Path(pg.data).owner())
    Path(pg.data, "pg_hba.conf").write_text("hostssl all client all cert\nhost all postgres all trust\n")
    here = Path.cwd()
    pg.start("ssl=on", f"ssl_cert_file={here}/server.crt", f"ssl_key_file={here}/server.pem", f"ssl_ca_file={here}/client.crt")
    worker = Worker(f"127.0.0.1:{port}", port + 2).start()
    tls = {"sslmode": "verify-full", "sslrootcert": "server.crt", "sslcert": "client.crt", "sslkey": "client.pem"}
    source = pg.source("db", database_user="client") | {"database." + key: value for key, value in tls.items()}
    status, body = worker.call("PUT", "/connectors/in/config", source | {"database.sslrootcert": "client.crt"})
    check("an untrusted server is refused", status == 400 and "certificate verify failed" in body["message"], body)
    short = {key: value for key, value in source.items() if key != "database.sslmode"} | {"database.ssl": "true"}
    for key, value, text in [("sslrootcert", "client.crt", "certificate verify failed"), ("sslrootcert", "", "certificate verify failed"),
                             ("sslkey", "", "needs sslkey")]:
        check(f"database.ssl with a wrong {key}", text in str(worker.call("PUT", "/connectors/in/config", short | {"database." + key: value})))
    check("a root certificate alone is verified too", "certificate verify failed" in str(worker.call(
        "PUT", "/connectors/in/config", short | {"database.ssl": "false", "database.sslrootcert": "client.crt"})))
    worker.stop()
    monkeypatch.setenv("SSL_CERT_FILE", f"{here}/server.crt")
    worker.start().create("in", short | {"database.sslrootcert": ""})
    check("the system's roots replace a missing root certificate", until(pg.streams))
    worker.create("in", source)
    sink = pg.sink("copy", topics="db.public.t", connection_username="client")
    worker.create("out", sink | {"connection.url": sink["connection.url"] + "?" + urllib.parse.urlencode(tls)})
    assert until(pg.streams), worker.output()
    pg.sql("INSERT INTO t SELECT generate_series(2, 5000)")
    check("the snapshot and the stream are copied", until(lambda: pg.rows("db_public_t", "copy") == pg.rows("t")), worker.tasks("out"))


def test_setup_mistakes(start_node, port, check):
    start_node(*QUICK_GROUPS)
    pg = Postgres(port + 5)
    pg.sql("CREATE ROLE reader LOGIN PASSWORD 'secret'")
    pg.crash()
    Path(pg.data, "pg_hba.conf").write_text("host all reader all scram-sha-256\nhost all all all trust\n")
    pg.start("wal_level=replica")
    Path("in.json").write_text(json.dumps(pg.source("db", name="in")))
    worker = Worker(f"127.0.0.1:{port}", port + 2, None).start("in.json")
    check("a wrong wal_level names the remedy", "ALTER SYSTEM" in worker.await_state("in", "FAILED")[0]["trace"])
    check.equal("and leaves no publication", pg.rows("pg_publication"), [])
    _, body = worker.call("PUT", "/connectors/in/config", pg.source("db", database_user="reader", database_password="secret "))
    check("a space after the password is pointed out", "ends in a space" in body["message"], body)
