"""The PostgreSQL source after a corrected filter, a lost publication, timeouts and lost connections."""
import re
import subprocess
import time

import pytest

from cluster import ROOT
from connect_lib import POSTGRES_SOURCE, SIGNAL_TABLE, Worker, end_offset, read_topic, throttle_source
from test_source_check import site  # noqa: F401
from waiting import until

LARGE = "CREATE TABLE u (id int PRIMARY KEY, text text); INSERT INTO u SELECT g, repeat('x', 20000) FROM generate_series(1, 1500) g;"


def test_recreated_publication(site, check):  # noqa: F811
    site.pg.sql("ALTER ROLE postgres SET client_min_messages = error")
    site.stream()
    site.pg.sql("""DROP PUBLICATION dbz_publication; INSERT INTO t VALUES (2); CREATE PUBLICATION dbz_publication FOR ALL TABLES;
                   INSERT INTO t VALUES (3)""")
    assert until(lambda: 3 in site.ids() or "stays stopped" in site.worker.output())
    assert site.ids() == [1]
    check("the task fails with the remedy", "drop its slot" in site.worker.await_state("in", "FAILED")[0]["trace"])
    site.worker.call("POST", "/connectors/in/tasks/0/restart")
    check("a restart does not pass the gap", until(lambda: site.worker.output().count("stays stopped") == 2) and site.ids() == [1])


def test_corrected_filter(site, check):  # noqa: F811
    site.stream(table_include_list="t")
    check("the log names the mistake", "Item 1 of table.include.list matches no table" in site.worker.output())
    site.stream(table_include_list="t", heartbeat_interval_ms=100000)
    check.equal("other changes take no snapshot", site.worker.output().count("takes a snapshot"), 1)
    site.stream(table_include_list="public.t")
    check.equal("the correction does", site.ids(), [1])
    site.stream(table_include_list="public.[tu]")
    check.equal("but only before the first row", site.ids(), [1])


def test_corrected_filter_exactly_once(site, check):  # noqa: F811
    site.worker.configs["exactly.once.source.support"] = "enabled"
    site.pg.sql(SIGNAL_TABLE)
    site.stream(table_include_list="t", signal_data_collection="public.signals")
    site.worker.call("PUT", "/connectors/in/pause")
    site.worker.await_state("in", "PAUSED")
    site.pg.sql("INSERT INTO t VALUES (2); DELETE FROM t WHERE id = 2")
    site.pg.sql("SELECT pg_logical_emit_message(true, 'p', 'a'), pg_logical_emit_message(false, 'p', 'b')")
    site.pg.signal(["public.t"])
    site.worker.create("in", site.pg.source("db", table_include_list="public.t", signal_data_collection="public.signals", skipped_operations="d"))
    site.worker.call("PUT", "/connectors/in/resume")
    site.catch_up()
    assert len(read_topic(site.broker, "db.message")) == 2, "no message is skipped"
    check("nor a row that the snapshot lacks, nor a signal", until(lambda: site.ids() == [1, 2, 1]), site.ids())


def test_dropped_slot(site, check):  # noqa: F811
    site.stream(slot_drop_on_stop="true")
    site.stop()
    site.pg.sql("INSERT INTO t VALUES (2); SELECT pg_create_logical_replication_slot('db', 'pgoutput')")
    site.worker.start()
    assert until(lambda: 2 in site.ids() or "stays stopped" in site.worker.output())
    check.equal("a new slot whose offset was never stored gets a snapshot", site.ids(), [1, 1, 2])


def test_timeouts(site, check):  # noqa: F811
    timeouts = ["statement", "lock", "idle_in_transaction_session", "idle_session", "tcp_user"] + ["transaction"] * (site.version >= 17)
    site.pg.sql(LARGE + "CREATE ROLE hasty LOGIN SUPERUSER;" + "".join(f"ALTER ROLE hasty SET {name}_timeout = '1s';" for name in timeouts))
    if site.version >= 18:
        site.pg.sql("ALTER SYSTEM SET idle_replication_slot_timeout = '3s'; SELECT pg_reload_conf()")
    other = site.pg.session()
    other("BEGIN; UPDATE t SET n = 1;")
    throttle_source(site.broker, 200000)
    site.worker.start().create("in", site.pg.source("db", database_user="hasty", status_update_interval_ms=200, producer_override_buffer_memory=100000))
    assert until(lambda: "creates the replication slot" in site.worker.output())
    time.sleep(1.5)
    other("COMMIT;")
    assert until(lambda: end_offset(site.broker, "db.public.u") > 0), site.worker.output()
    time.sleep(4)
    site.pg.sql("CHECKPOINT")
    throttle_source(site.broker, None)
    assert until(lambda: site.pg.streams() or "PostgreSQL:" in site.worker.output()), site.worker.output()
    check.equal("no timeout ends a slow snapshot", [line for line in site.worker.output().splitlines() if "PostgreSQL:" in line], [])


def test_interrupted_snapshot(site, check):  # noqa: F811
    site.pg.sql(LARGE + "CREATE TABLE v (id int PRIMARY KEY); INSERT INTO v VALUES (1)")
    throttle_source(site.broker, 200000)
    site.worker.start().create("in", site.pg.source("db", producer_override_buffer_memory=100000))
    assert until(lambda: end_offset(site.broker, "db.public.u") > 0), site.worker.output()
    site.pg.crash()
    site.pg.start()
    site.pg.sql("INSERT INTO t VALUES (2); DELETE FROM u WHERE id = 1")
    throttle_source(site.broker, None)
    site.catch_up()
    check.equal("the other tables are read once", [site.ids("t"), site.ids("v")], [[1, 2], [1]])
    latest = {r.key: r.value for r in read_topic(site.broker, "db.public.u")}
    check.equal("the interrupted one is complete", sum(value is not None for value in latest.values()), 1499)


@pytest.mark.parametrize("lost", ["connection", "worker"])
def test_commit_before_the_slot(site, check, lost):  # noqa: F811
    """A new slot waits for two generations of transactions. A later one commits before it, but waits for a standby."""
    def slot_awaits(table):
        return until(lambda: pg.sql(f"""SELECT 1 FROM pg_stat_activity a, pg_locks l WHERE backend_type = 'walsender'
                                        AND l.pid = ANY(pg_blocking_pids(a.pid)) AND relation = '{table}'::regclass"""))

    pg = site.pg
    pg.sql(LARGE + """CREATE TABLE v (id int PRIMARY KEY); ALTER SYSTEM SET synchronous_commit = local;
                      ALTER SYSTEM SET synchronous_standby_names = 'absent'; SELECT pg_reload_conf()""")
    first, second = pg.session(), pg.session()
    first("BEGIN; INSERT INTO t VALUES (2);")
    throttle_source(site.broker, 200000)
    site.worker = Worker(site.broker, site.worker.port, group=None, configs={"offset.flush.interval.ms": 100})
    config = pg.source("db", producer_override_buffer_memory=100000)
    site.worker.start().create("in", config)
    assert slot_awaits("t")
    second("BEGIN; INSERT INTO u VALUES (0);")
    first("COMMIT;")
    assert slot_awaits("u")
    third = subprocess.Popen(pg.psql() + ["-c", "SET synchronous_commit = on; INSERT INTO v VALUES (1)"])
    assert until(lambda: pg.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))
    second("COMMIT;")
    assert until(lambda: end_offset(site.broker, "db.public.u") > 0), site.worker.output()
    if lost == "worker":
        site.worker.kill()
        site.worker.start().create("in", config)
    else:
        pg.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE 'COPY%'")
    throttle_source(site.broker, None)
    assert until(lambda: re.search("delays its snapshot|streams from", site.worker.output()))
    pg.sql("ALTER SYSTEM RESET synchronous_standby_names; SELECT pg_reload_conf()")
    assert third.wait() == 0
    site.catch_up()
    check.equal("the second attempt has its row", site.ids("v"), [1])


def test_prepared_transactions(site, check):  # noqa: F811
    pg, worker = site.pg, site.worker
    pg.crash()
    pg.start("max_prepared_transactions=2")
    pg.sql("CREATE TABLE p (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF p DEFAULT")
    lsn = int(pg.sql("CREATE PUBLICATION dbz_publication FOR ALL TABLES; SELECT lsn - '0/0' FROM pg_create_logical_replication_slot('db', 'pgoutput')"))
    for table in "t", "part":
        pg.sql(f"BEGIN; INSERT INTO {table} VALUES (2); PREPARE TRANSACTION '{table}'")
    config = pg.source("db", table_include_list="public.p", status_update_interval_ms=100)
    worker.start().call("POST", "/connectors", {"name": "in", "config": config, "initial_state": "STOPPED"})
    offset = {"partition": {"server": "db"}, "offset": {"lsn": lsn, "snapshot": True}}
    assert worker.call("PATCH", "/connectors/in/offsets", {"offsets": [offset]})[0] == 200
    worker.call("PUT", "/connectors/in/resume")
    check("the status shows the wait for a partition", until(lambda: "delays its snapshot" in str(worker.tasks("in"))))
    pg.sql("SELECT pg_logical_emit_message(true, 'p', repeat('x', 300000))")
    check("the lag is measured", until(lambda: int(re.search(r"slot_lag_bytes{.*} (\d+)", worker.call("GET", "/metrics")[1])[1]) > 300000))
    pg.sql("COMMIT PREPARED 'part'")
    check("another table does not delay it", until(lambda: site.ids("part") == [2] and "trace" not in worker.tasks("in")[0]))


def test_only_synchronous_standby(site, check):  # noqa: F811
    site.pg.sql(LARGE)
    throttle_source(site.broker, 200000)
    site.worker = Worker(site.broker, site.worker.port, group=None, configs={"offset.flush.interval.ms": 100})
    config = site.pg.source("db", producer_override_buffer_memory=100000)
    site.worker.start().create("in", config)
    assert until(lambda: end_offset(site.broker, "db.public.u") > 0), site.worker.output()
    site.worker.kill()
    throttle_source(site.broker, None)
    site.pg.sql("TRUNCATE u; ALTER SYSTEM SET synchronous_standby_names = '*'")
    site.pg.crash()
    site.pg.start()
    writer = subprocess.Popen(site.pg.psql() + ["-c", "SET synchronous_commit = on; INSERT INTO t VALUES (2)"])
    assert until(lambda: site.pg.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))
    site.worker.start().create("in", config)
    check("a commit that waits for the stream does not delay the snapshot", until(lambda: writer.poll() == 0) and 2 in site.ids())


def test_lost_stream(site, check):  # noqa: F811
    site.worker.configs["offset.flush.interval.ms"] = 600000
    site.stream()
    site.pg.sql("INSERT INTO t VALUES (2)")
    assert until(lambda: 2 in site.ids())
    site.pg.sql("SELECT pg_terminate_backend(active_pid, 60000) FROM pg_replication_slots; INSERT INTO t VALUES (3)")
    assert until(lambda: 3 in site.ids())
    check.equal("no record is repeated", site.ids(), [1, 2, 3])


def test_invisible_commits(site, check):  # noqa: F811
    """The commits are streamed while they wait for a standby that does not exist."""
    def commit(table, row):
        return subprocess.Popen(site.pg.psql() + ["-c", f"""INSERT INTO t VALUES ({row}); CREATE TABLE {table} (id int PRIMARY KEY);
                                                            ALTER TABLE {table} REPLICA IDENTITY FULL; INSERT INTO {table} VALUES (1)"""])

    site.worker.configs["offset.flush.interval.ms"] = 600000
    site.pg.sql("ALTER ROLE postgres SET wal_sender_timeout = '3s'")
    site.stream()
    site.pg.sql("INSERT INTO t VALUES (2); ALTER SYSTEM SET synchronous_standby_names = 'absent'; SELECT pg_reload_conf()")
    assert until(lambda: site.pg.sql("SHOW synchronous_standby_names") == "absent")
    first = commit("u", 3)
    assert until(lambda: "The task waits for it" in str(site.worker.tasks("in")))
    check("the stream survives the wait", "replication timeout" not in open(site.pg.data + ".log").read())
    second = commit("v", 4)
    assert until(lambda: site.pg.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") == "2")
    site.stop()
    site.pg.sql("ALTER SYSTEM RESET synchronous_standby_names; SELECT pg_reload_conf()")
    assert first.wait() == 0 and second.wait() == 0
    site.worker.start()
    assert until(lambda: site.ids("v"))
    check("all events have their keys", all(r.key for table in "uv" for r in read_topic(site.broker, "db.public." + table)))
    check.equal("a stop during the wait repeats nothing", site.ids(), [1, 2, 3, 4])


def test_alert_metrics(site, check):  # noqa: F811
    site.stream()
    site.pg.sql("DROP PUBLICATION dbz_publication; INSERT INTO t VALUES (2)")
    site.worker.await_state("in", "FAILED")
    metrics = site.worker.call("GET", "/metrics")[1]
    used = set(re.findall(r"rookery_connect_\w+", open(ROOT + "/doc/watch/alerts.yml").read()))
    check.equal("the alert rules' metrics exist", [name for name in used if f"\n{name}{{" not in metrics], [])
    check("with their label", 'task="0",state="failed"} 1' in metrics)
    for verb, state in ("pause", "paused"), ("stop", "stopped"):
        site.worker.call("PUT", "/connectors/in/" + verb)
        assert until(lambda: f'connector_state{{connector="in",state="{state}"}} 1' in site.worker.call("GET", "/metrics")[1])
        check(f"a {state} source has its class", f'connector_info{{connector="in",class="{POSTGRES_SOURCE}"}} 1' in site.worker.call("GET", "/metrics")[1])


def test_unread_slot(site, check):  # noqa: F811
    def lag():
        return sum(map(int, re.findall(r"slot_lag_bytes{.*} (\d+)", site.worker.call("GET", "/metrics")[1])))

    def grows():
        before = lag()
        site.pg.sql("SELECT pg_logical_emit_message(true, 'p', repeat('x', 600000))")
        return until(lambda: lag() > before + 300000)

    site.stream(status_update_interval_ms=100)
    site.worker.call("PUT", "/connectors/in/pause")
    site.worker.await_state("in", "PAUSED")
    check("a paused task measures its slot", grows())
    site.pg.crash()
    site.pg.start()
    check("also after an outage", until(lag) and grows())
    site.worker.call("PUT", "/connectors/in/resume")
    check("the lag falls when it resumes", until(site.pg.streams) and until(lambda: lag() < 300000))
    site.pg.sql("DROP PUBLICATION dbz_publication; INSERT INTO t VALUES (2)")
    site.worker.await_state("in", "FAILED")
    check("a failed task measures it too", grows())
    site.worker.call("DELETE", "/connectors/in")
    check("until it is deleted", until(lambda: lag() == 0) and site.worker.stop() == 0)
