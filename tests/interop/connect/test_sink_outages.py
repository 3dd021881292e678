"""The PostgreSQL sink behind a pooler, and while the database or the broker returns errors."""
import os
import re
import shutil
import socket
import subprocess

import pytest

from cluster import ROOKERY
from connect_lib import QUICK_GROUPS, payloads
from sink_site import TOLERANT, Site
from waiting import until


@pytest.fixture
def site(start_node, port):
    start_node(*QUICK_GROUPS)
    return Site(port)


def command(site, name, *arguments):
    subprocess.run([ROOKERY, name, "--bootstrap-server", site.broker, *arguments], check=True, capture_output=True)


def await_trace(site, name, text):
    return until(lambda: any(text in t.get("trace", "") for t in site.worker.tasks(name)))


def await_recovery(site, name):
    assert until(lambda: not any("trace" in t for t in site.worker.tasks(name))), site.worker.tasks(name)


def test_pgbouncer(site, port, check):
    program = shutil.which("pgbouncer", path=os.environ["PATH"] + ":/usr/sbin")
    if not program:
        pytest.skip("pgbouncer is not installed")
    with open("pool.ini", "w") as f:
        f.write(f"[databases]\npostgres = host=127.0.0.1 port={site.pg.port} user=postgres\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
                f"listen_port = {port + 6}\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\ndefault_pool_size = 1\n")
    subprocess.Popen([program, "-q", "pool.ini"], **site.pg.user)

    def pooled(sql):
        return subprocess.run([*site.pg.psql(), "-p", str(port + 6), "-c", sql], capture_output=True, text=True).stdout

    state = ("SELECT name, setting FROM pg_settings WHERE setting <> reset_val AND name <> 'application_name' "
             "UNION SELECT 'locks', count(*)::text FROM pg_locks WHERE locktype = 'advisory' "
             "UNION SELECT name, statement FROM pg_prepared_statements ORDER BY 1")
    before = until(lambda: pooled(state))
    site.pg.sql("CREATE SCHEMA copy; CREATE TABLE public.t (id int PRIMARY KEY, a text, b text)")
    site.send("t", (0, {"a": "x"}))
    site.create("t", auto_create=True, auto_evolve=True, connection_url=f"jdbc:postgresql://127.0.0.1:{port + 6}/postgres?currentSchema=copy")
    site.rows("t")
    check.equal("other clients inherit nothing", pooled(state), before)
    site.pg.sql("ALTER SYSTEM SET log_statement = 'all'; SELECT pg_reload_conf()")
    source = site.pg.source("db", name="in", database_port=port + 6, snapshot_mode="initial_only")
    assert site.worker.call("PUT", "/connector-plugins/PostgresConnector/config/validate", source)[1]["error_count"] == 0
    check.equal("nor from a source's check", pooled(state), before)
    check("not even briefly", not re.search(r"SET search_path|'search_path', [^)]*false", open(site.pg.data + ".log").read()))
    pooled("DISCARD ALL")
    site.send("t", *((i, {"a": "x", "b": "y"}) for i in range(1, 101)))
    check.equal("all rows go to the schema", (len(site.rows("t", "copy.t")), len(site.pg.rows("public.t"))), (101, 0))


def test_silent_host(site, port, check):
    with socket.create_server(("127.0.0.1", port + 6)):
        site.send("t", (1, {"a": "x"}))
        site.create("t", auto_create=True,
                    connection_url=f"jdbc:postgresql://127.0.0.1:{port + 6},127.0.0.1:{site.pg.port}/postgres?connectTimeout=2")
        check("the second host gets the row", until(lambda: site.worker.offsets("t"), 30) and site.pg.rows("t"))


def test_timeouts(site, check):
    site.pg.sql("CREATE TABLE t (id int PRIMARY KEY, a int); CREATE ROLE writer LOGIN SUPERUSER")
    site.pg.sql("SELECT format('ALTER ROLE writer SET %s = 300', name) FROM pg_settings WHERE name IN "
                "('idle_session_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout') \\gexec")
    site.pg.sql("CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.02); RETURN NEW; END';"
                "CREATE TRIGGER slow BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION slow()")
    site.send("t", *((i, {"a": 1}) for i in range(30)))
    site.create("t", connection_user="writer", **TOLERANT)
    check.equal("a batch may exceed transaction_timeout", len(site.rows("t")), 30)
    holder = site.pg.session()
    for key, timeout in (30, "statement"), (31, "lock"):
        site.pg.sql(f"ALTER ROLE writer RESET statement_timeout; ALTER ROLE writer SET {timeout}_timeout = 200")
        assert until(lambda: site.pg.sql("SELECT count(*) FROM pg_stat_activity WHERE usename = 'writer'") == "0")
        holder(f"BEGIN; INSERT INTO t VALUES ({key});")
        site.send("t", (99, {"a": "bad"}), (key, {"a": 1}))
        check(f"the status shows the {timeout} timeout", await_trace(site, "t", f"{timeout} timeout"))
        holder("ROLLBACK;")
        await_recovery(site, "t")
        site.rows("t")
    site.pg.crash()
    site.send("t", (32, {"a": 1}))
    check("and a lost database", await_trace(site, "t", "refused"))
    site.pg.start()
    await_recovery(site, "t")
    check.equal("no good record is skipped", len(site.rows("t")), 33)
    check.equal("no record is read twice", site.metric("records_read_total", "t"), 35)
    check.equal("each bad record is a dead letter once", len(payloads(site.broker, "dead")), 2)


def test_dead_letter_limits(site, check):
    command(site, "topics", "--create", "--topic", "dead", "--config", "max.message.bytes=4000")
    site.pg.sql("CREATE TABLE t (id int PRIMARY KEY, a text)")
    site.send("t", *((i, {"a": "\0" + "x" * 1500}) for i in range(100)))
    site.create("t", producer_override_buffer_memory=32768, **TOLERANT)
    site.rows("t")
    check.equal("neither a full buffer nor the size of a batch is an error", len(payloads(site.broker, "dead")), 100)
    site.send("t", (1, {"a": "\0" + "x" * 5000}))
    check("a record that the topic refuses fails the task", "dead-letter topic" in site.failure("t"))
    check.equal("and its offset is not committed", site.worker.offsets("t")[0]["offset"]["kafka_offset"], 100)


def test_failed_commit(start_node, port, check):
    start_node(*QUICK_GROUPS, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
               "allow.everyone.if.no.acl.found=true")
    site, acl = Site(port), ("--deny-principal", "User:*", "--operation", "Read", "--group", "connect-t")
    site.send("t", (1, {}))
    site.create("t", auto_create=True, consumer_override_heartbeat_interval_ms=100000, consumer_override_session_timeout_ms=250000)
    site.rows("t")
    command(site, "acls", "--add", *acl)
    check("the status shows it", until(lambda: site.send("t", (2, {})) or "cannot commit" in str(site.worker.tasks("t")), 30))
    command(site, "acls", "--remove", "--force", *acl)
    await_recovery(site, "t")
    check.equal("the commit is repeated", len(site.rows("t")), 2)


def test_deleted_records_and_topics(site, check):
    for topic in "a", "b":
        site.send(topic, (1, {}))
    site.create("a", topics="", topics_regex="[ab]", auto_create=True, consumer_override_metadata_max_age_ms=500)
    assert until(lambda: len(site.worker.offsets("a")) == 2)
    command(site, "topics", "--delete", "--topic", "b")
    assert until(lambda: "WARN" in site.worker.output() or "ERROR" in site.worker.output())
    site.send("a", (2, {}))
    check.equal("the other topic goes on", len(site.rows("a")), 2)
    site.worker.stop()
    site.send("a", (3, {}), (4, {}))
    with open("cut.json", "w") as f:
        f.write('{"version": 1, "partitions": [{"topic": "a", "partition": 0, "offset": 3}]}')
    command(site, "delete-records", "--offset-json-file", "cut.json")
    site.worker.start()
    check("records that the sink has missed fail the task", "auto.offset.reset=earliest" in site.worker.await_state("a", "FAILED")[0]["trace"])
    site.create("a", auto_create=True, consumer_override_auto_offset_reset="earliest")
    site.worker.await_state("a")
    check.equal("the operator can accept that", len(site.rows("a")), 3)
