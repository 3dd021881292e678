"""With the default settings, the copy of a PostgreSQL table is right, or a task stops with the cause."""
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster import ROOKERY
from connect_lib import CONFLUENT_SINK, FILE_SINK, STRING, end_offset, payloads
from test_source_check import UNWRAP, finds, site  # noqa: F401
from waiting import until

KAFKA = "org.apache.kafka.connect.transforms."


def copy(site, table, name="out", **configs):  # noqa: F811
    """Creates or changes a sink that writes to a table of its own name."""
    site.worker.create(name, site.pg.sink("postgres", topics="db.public." + table, collection_name_format="copy." + name, **configs))


def follows(site, table, name="out"):  # noqa: F811
    return until(lambda: site.pg.rows("copy." + name) == site.pg.rows(table))


def failure(site, name):  # noqa: F811
    return site.worker.await_state(name, "FAILED")[0]["trace"]


def start(site, sql="", **configs):  # noqa: F811
    site.pg.sql("CREATE SCHEMA copy;" + sql)
    site.stream(schema_include_list="public", **configs)


def test_nulls(site, check):  # noqa: F811
    start(site, "CREATE TABLE u (id int PRIMARY KEY, a bool DEFAULT true, b int DEFAULT 10); INSERT INTO u VALUES (1, NULL, NULL)")
    site.pg.sql("INSERT INTO u VALUES (2, NULL, NULL), (3, DEFAULT, DEFAULT)")
    copy(site, "u")
    check("the converters and the sink keep a NULL", follows(site, "u"), site.pg.rows("copy.out"))
    check.equal("source.snapshot still has its value", payloads(site.broker, "db.public.u")[-1]["source"]["snapshot"], "false")
    steps = {"f": {"type": KAFKA + "Flatten$Value"}, "c": {"type": KAFKA + "Cast$Value", "spec": "b:int64"},
             "i": {"type": KAFKA + "InsertField$Value", "topic.field": "x"}, "m": {"type": KAFKA + "MaskField$Value", "fields": "x"},
             "r": {"type": KAFKA + "ReplaceField$Value", "exclude": "x"}}
    chain = UNWRAP | {f"transforms.{alias}.{key}": value for alias, keys in steps.items() for key, value in keys.items()} | {
        "transforms": ",".join(["u", *steps]), "connector.class": CONFLUENT_SINK, "connection.user": "postgres", "pk.mode": "record_key",
        "auto.create": True}
    copy(site, "u", "chain", table_name_format="copy.chain", **chain)
    check("so do the transformations and Confluent's sink", follows(site, "u", "chain"), site.worker.tasks("chain"))
    copy(site, "u", "java", table_name_format="copy.java", replace_null_with_default=True, **chain)
    check("the key still decides", until(lambda: [row["b"] for row in site.pg.rows("copy.java")] == [10] * 3))
    for text in "replace.null.with.default is not set", "skipped.operations is not set", "truncate.enabled is not set":
        finds(check, "--check says: " + text, site.check(), 0, text)


def test_truncate(site, check):  # noqa: F811
    subprocess.run([ROOKERY, "topics", "--bootstrap-server", site.broker, "--create", "--topic", "db.public.u", "--partitions", "2"], check=True)
    start(site, "CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)")
    copy(site, "t")
    assert follows(site, "t")
    site.pg.sql("TRUNCATE t, u; INSERT INTO t VALUES (2)")
    check("the sink stops", "truncate.enabled=true" in failure(site, "out"))
    copy(site, "t", truncate_enabled=True)
    check("and follows with that key", follows(site, "t"))
    copy(site, "t", "kept", truncate_enabled=False)
    check("or keeps the rows", until(lambda: len(site.pg.rows("copy.kept")) == 2))
    site.pg.sql("CREATE TABLE copy.split (id int PRIMARY KEY)")
    copy(site, "u", "split", truncate_enabled=True)
    check("it cannot order the event among several partitions", "has 2 partitions" in failure(site, "split"))
    copy(site, "t", "flat", **UNWRAP)
    check("ExtractNewRecordState does not hide it", "was truncated" in failure(site, "flat"))


def test_key_change_with_toast(site, check):  # noqa: F811
    start(site, """CREATE TABLE u (id int PRIMARY KEY, big text); ALTER TABLE u ALTER big SET STORAGE EXTERNAL;
                   INSERT INTO u VALUES (1, repeat('x', 32000)), (5, '__debezium_unavailable_value')""")
    copy(site, "u", errors_tolerance="all")
    check("a row may have the placeholder's text", follows(site, "u"))
    site.pg.sql("UPDATE u SET id = 2 WHERE id = 1")
    check("the sink stops", "has no value for big" in failure(site, "out"))
    check.equal("and has stored no placeholder", site.pg.rows("copy.out", where="id = 2"), [])
    site.pg.sql("ALTER TABLE u REPLICA IDENTITY FULL; UPDATE u SET id = id WHERE id = 2")
    site.worker.call("POST", "/connectors/out/tasks/0/restart")
    check("the remedy repairs the copy", follows(site, "u"))


def test_types_without_a_mapping(site, check):  # noqa: F811
    start(site, """CREATE TYPE pair AS (a int, b text); CREATE TABLE u (id int PRIMARY KEY, p pair, i interval[], m int[]);
                   CREATE TABLE copy.out (LIKE u INCLUDING ALL); INSERT INTO u VALUES (1, '(1,x)', '{1 month}')""")
    site.pg.sql("INSERT INTO u VALUES (2, '(2,)', '{}', '{1}')")
    copy(site, "u")
    check("they are copied as text", follows(site, "u"), site.worker.tasks("out"))
    site.pg.sql("UPDATE u SET m = '{{1},{2}}'")
    check("an array of two dimensions stops the source", "public.u.m has" in failure(site, "in"))
    site.pg.sql("CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY)")
    finds(check, "a new connector refuses a table without changes", site.check(site.pg.source("new")), 1, "unlogged table scratch")


@pytest.mark.parametrize("via_root", [False, True])
def test_partitions(site, check, via_root):  # noqa: F811
    start(site, """CREATE TABLE p (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF p DEFAULT;
                   CREATE TABLE child () INHERITS (t); INSERT INTO p VALUES (1); INSERT INTO child VALUES (7)""", publish_via_partition_root=via_root)
    site.pg.sql("INSERT INTO p VALUES (2); INSERT INTO child VALUES (8)")
    site.catch_up()
    check.equal("a row is only in the topic that gets its changes", {name: site.ids(name) for name in ("p", "part", "t", "child")},
                {"p": [1, 2] * via_root, "part": [1, 2] * (not via_root), "t": [1], "child": [7, 8]})


@pytest.mark.parametrize("locale, amounts", [("ja_JP", ["1000.00", "-5.00"]), ("ar_BH", ["1000.125", "-5.000"]), ("en_HK", ["1000.13", "-5.00"])])
def test_money(site, check, monkeypatch, locale, amounts):  # noqa: F811
    """The currencies have 0, 3 and 2 digits after the point. The last one puts negative amounts in parentheses."""
    os.mkdir("locales")
    if subprocess.run(["localedef", "-i", locale, "-f", "UTF-8", f"locales/{locale}.UTF-8"], capture_output=True).returncode:
        pytest.skip("It needs Debian's package locales")
    shutil.copytree("/usr/lib/locale/C.utf8", "locales/C.utf8")
    site.pg.crash()
    with monkeypatch.context() as patch:
        patch.setenv("LOCPATH", os.path.abspath("locales"))
        site.pg.start(f"lc_monetary={locale}.UTF-8")
    start(site, "CREATE TABLE u (id int PRIMARY KEY, m money); CREATE TABLE copy.out (LIKE u INCLUDING ALL); INSERT INTO u VALUES (1, 1000.125)")
    site.pg.sql("INSERT INTO u VALUES (2, -5)")
    copy(site, "u")
    copy(site, "u", "numbers")
    check("a money column is copied", follows(site, "u"), site.pg.rows("copy.out"))
    assert until(lambda: len(site.pg.rows("copy.numbers")) == 2)
    check.equal("the events have the amounts", site.pg.sql("SELECT m FROM copy.numbers ORDER BY id").split(), amounts)
    site.worker.create("one", site.pg.source("one", money_fraction_digits=1, decimal_handling_mode="string", table_include_list="public.u"))
    assert until(lambda: len(payloads(site.broker, "one.public.u")) == 2)
    check.equal("Debezium's key sets the scale", [e["after"]["m"] for e in payloads(site.broker, "one.public.u")], [a[:a.index(".") + 2] for a in amounts])


@pytest.mark.parametrize("table", ["t", "unpublished"])
def test_disk_snapshot(site, check, table):  # noqa: F811
    """The WAL has passed the offset again before the source sees the database."""
    pg = site.pg
    pg.sql("CREATE TABLE unpublished (id int)")
    site.stream(table_include_list="public.t", publication_autocreate_mode="filtered")
    pg.sql("INSERT INTO t VALUES (2)")
    site.catch_up()
    pg.crash()
    subprocess.run(["cp", "-a", pg.data, "older"], check=True)
    pg.start()
    pg.sql("".join(f"INSERT INTO t VALUES ({n});" for n in range(100, 300)))
    site.catch_up()
    check.equal("a crash, after which the slot is older, is no restore", site.ids(), [1, 2, *range(100, 300)])
    site.stop()
    pg.crash()
    shutil.rmtree(pg.data)
    shutil.move("older", pg.data)
    pg.start()
    pg.sql("".join(f"INSERT INTO {table} VALUES ({n});" for n in range(1000, 2000)))
    site.worker.start()
    check("the task stops", until(lambda: "no longer has the changes" in str(site.worker.tasks("in"))), site.worker.tasks("in"))
    site.worker.call("POST", "/connectors/in/tasks/0/restart")
    check("also after a restart", until(lambda: site.worker.output().count("stays stopped") == 2) and site.ids()[-1] == 299)


def test_absent_standby(site, check):  # noqa: F811
    site.needs(17)
    site.stream()
    site.pg.sql("SELECT pg_create_physical_replication_slot('standby', true)")
    site.stop()
    site.pg.sql("SELECT pg_drop_replication_slot('db'); ALTER SYSTEM SET synchronized_standby_slots = 'standby'; SELECT pg_reload_conf()")
    site.worker.start().call("DELETE", "/connectors/in")
    site.worker.create("new", site.pg.source("new", slot_failover=True))
    site.pg.sql("INSERT INTO t VALUES (2)")
    assert until(lambda: site.pg.sql("UPDATE t SET n = 1") or "synchronized_standby_slots" in site.worker.output()), site.worker.output()
    site.pg.sql("ALTER SYSTEM RESET synchronized_standby_slots; SELECT pg_reload_conf(); INSERT INTO t VALUES (3)")
    check("the task goes on after the server's warning", until(lambda: 3 in [e["after"]["id"] for e in payloads(site.broker, "new.public.t")]),
          site.worker.tasks("new"))


def test_login_errors(site, check):  # noqa: F811
    site.pg.sql("CREATE ROLE writer LOGIN; CREATE DATABASE certificates OWNER writer CONNECTION LIMIT 0")
    site.stream()
    site.worker.create("out", site.pg.sink("certificates", topics="db.public.t", connection_username="writer", errors_retry_delay_max_ms=300))
    check("a full database is retried", until(lambda: [t["state"] for t in site.worker.tasks("out") if "53300" in t.get("trace", "")] == ["RUNNING"]))
    site.pg.sql("ALTER DATABASE certificates CONNECTION LIMIT -1")
    check("until it has room", until(lambda: site.pg.rows("db_public_t", "certificates")))
    site.pg.sql("ALTER ROLE writer NOLOGIN; SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'writer'; INSERT INTO t VALUES (2)")
    check("a refused role fails the task", "28000" in failure(site, "out"))


def test_aborted_records(site, check):  # noqa: F811
    site.worker.start()
    aborting = subprocess.Popen(["kcat", "-b", site.broker, "-P", "-t", "x", "-X", "transactional.id=x"], stdin=subprocess.PIPE, text=True)
    print("aborted\n" * 20000, file=aborting.stdin, flush=True)
    assert until(lambda: end_offset(site.broker, "x") > 0)
    aborting.kill()
    subprocess.run(["kcat", "-b", site.broker, "-P", "-t", "x", "-X", "transactional.id=x"], input="committed\n", text=True, check=True)
    site.worker.create("out", {"connector.class": FILE_SINK, "topics": "x", "file": os.path.abspath("out"), "value.converter": STRING})
    assert until(lambda: os.path.exists("out") and "committed" in Path("out").read_text())
    check.equal("a sink writes no aborted record", Path("out").read_text().count("aborted"), 0)


def test_login_for_other_brokers(site, check):  # noqa: F811
    site.worker.configs |= {"producer.security.protocol": "SASL_PLAINTEXT", "producer.sasl.mechanism": "PLAIN", "producer.sasl.jaas.config":
                            'org.apache.kafka.common.security.plain.PlainLoginModule required username="w" password="secret";'}
    finds(check, "a connector cannot send the worker's login elsewhere",
          site.check(site.pg.source("db", producer_override_bootstrap_servers=f"localhost:{site.pg.port}")), 1, "the worker's login")
