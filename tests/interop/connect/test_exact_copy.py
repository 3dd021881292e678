"""With the default settings, the copy of a PostgreSQL table is right, or a task stops with the cause."""
import json
import os
import shutil
import subprocess
from pathlib import Path
from urllib.parse import urlencode

import pytest

from cluster import ROOKERY
from connect_lib import CONFLUENT_SINK, FILE_SINK, FILE_SOURCE, QUICK_GROUPS, SIGNAL_TABLE, STRING, Worker, end_offset, list_topics, payloads, read_topic
from test_access import make_certificate, second_listener
from test_source_check import UNWRAP, Site, finds, site  # noqa: F401
from waiting import until

KAFKA = "org.apache.kafka.connect.transforms."
REMOTE = "192.0.2.1"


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


def test_array_bounds(site, check):  # noqa: F811
    start(site, "CREATE TABLE u (id int PRIMARY KEY, a text[]); INSERT INTO u VALUES (1, '{[0:1]=}')")
    site.pg.sql("UPDATE u SET a[0] = 'x'")
    check("a lower bound of 0 stops the source", "lower bound" in failure(site, "in"))
    check.equal("an item may look like bounds", [e["after"]["a"] for e in payloads(site.broker, "db.public.u")], [["[0:1]="]])


def test_last_timestamps(site, check):  # noqa: F811
    start(site, "CREATE TABLE u (id int PRIMARY KEY, at timestamp)")
    site.pg.sql("INSERT INTO u VALUES (1, '294276-12-31')")
    check("a time beyond 64 bits of microseconds stops the source", "column public.u.at" in failure(site, "in"))
    site.worker.create("in", site.pg.source("db", time_precision_mode="isostring"))
    check("a string holds it", until(lambda: "+294276-12-31T" in str(payloads(site.broker, "db.public.u"))))


def test_remote_server(namespace, start_node, port, check, monkeypatch):
    """The server has an address of this test's network namespace that is not a loopback address."""
    subprocess.run(["ip", "address", "add", REMOTE + "/32", "dev", "lo"], check=True)
    here = Site(start_node, port)
    pg = here.pg

    def serve(*settings):
        pg.crash()
        pg.start(f"listen_addresses=127.0.0.1,{REMOTE}", "log_connections=on", *settings)

    def expect(what, text, **tls):
        sink = pg.sink("postgres", topics="t", connection_url=f"jdbc:postgresql://{REMOTE}:{pg.port}/postgres?" + urlencode(tls))
        for config in pg.source("db", database_hostname=REMOTE) | {"database." + key: value for key, value in tls.items()}, sink:
            finds(check, f"{what}: {config['connector.class']}", here.check(config), text != "1 of 1", text)

    Path(pg.data, "pg_hba.conf").write_text("host all all all trust\n")
    serve()
    expect("a server without TLS is refused", "database.sslrootcert and database.sslmode")
    expect("an empty sslmode is no choice", "database.sslmode", sslmode="")
    here.worker.start().create("out", pg.sink("postgres", topics="t", connection_username="remote",
                                              connection_url=f"jdbc:postgresql://{REMOTE}:{pg.port}/postgres"))
    check("a task names the remedy", until(lambda: "choose another sslmode" in str(here.worker.tasks("out"))), here.worker.tasks("out"))
    check("and has not logged in", "remote" not in Path(pg.data + ".log").read_text())
    here.worker.call("DELETE", "/connectors/out")
    expect("the connector can choose", "1 of 1", sslmode="prefer")
    with monkeypatch.context() as patch:
        patch.setenv("PGSSLMODE", "disable")
        expect("so can the worker", "1 of 1")
    for name, address in ("other", "127.0.0.1"), ("right", REMOTE):
        make_certificate(name, address)
        Path(name + ".pem").chmod(0o600)
        shutil.chown(name + ".pem", Path(pg.data).owner())
        serve("ssl=on", f"ssl_cert_file={Path.cwd()}/{name}.crt", f"ssl_key_file={Path.cwd()}/{name}.pem")
        expect(f"a trusted certificate for {address}", "1 of 1" if address == REMOTE else "does not match host name", sslrootcert=name + ".crt")
    expect("an unknown certificate is refused", "certificate verify failed")
    monkeypatch.setenv("SSL_CERT_FILE", os.path.abspath("right.crt"))
    expect("unless the system trusts it", "1 of 1")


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
    site.worker.configs |= {"producer.sasl.mechanism": None, "producer.sasl.mechanisms": "PLAIN"}
    finds(check, "also with librdkafka's name for the mechanism",
          site.check(site.pg.source("db", producer_override_bootstrap_servers=f"localhost:{site.pg.port}")), 1, "the worker's login")


def test_own_login(start_node, port, check):
    plain = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    start_node(*QUICK_GROUPS, *second_listener(port, "SASL_PLAINTEXT"), "sasl.enabled.mechanisms=PLAIN",
               f'listener.name.sasl_plaintext.plain.sasl.jaas.config={plain} user_own="p";')
    worker = Worker(f"127.0.0.1:{port}", port + 2, None, configs={"producer.sasl.username": "worker", "producer.sasl.password": "secret"}).start()
    Path("in").write_text("one\n")
    worker.create("in", {"connector.class": FILE_SOURCE, "file": "in", "topic": "x", "producer.override.bootstrap.servers": f"127.0.0.1:{port + 3}",
                         "producer.override.security.protocol": "SASL_PLAINTEXT", "producer.override.sasl.mechanism": "PLAIN",
                         "producer.override.sasl.jaas.config": f'{plain} username="own" password="p";'})
    check("the worker's credentials do not replace the connector's", until(lambda: payloads(f"127.0.0.1:{port}", "x") == ["one"]), worker.tasks("in"))


def restart(site, name="in"):  # noqa: F811
    """Returns the cause if the task fails again."""
    before = site.worker.output().count("stays stopped")
    site.worker.call("POST", f"/connectors/{name}/tasks/0/restart")
    assert until(lambda: site.worker.output().count("stays stopped") > before)
    return failure(site, name)


def leaks(site):  # noqa: F811
    return [topic for topic in list_topics(site.broker) if topic.startswith("db.") and "secret" in str(read_topic(site.broker, topic))]


@pytest.mark.parametrize("via_root", [False, True])
def test_masks_of_relatives(site, check, via_root):  # noqa: F811
    named = "public." + ("leaf" if via_root else "p")
    start(site, """CREATE TABLE p (id int PRIMARY KEY, a text, b text) PARTITION BY RANGE (id);
                   CREATE TABLE mid PARTITION OF p FOR VALUES FROM (0) TO (10) PARTITION BY RANGE (id); CREATE TABLE leaf PARTITION OF mid DEFAULT;
                   INSERT INTO p VALUES (1, 'secret', 'secret')""", publish_via_partition_root=via_root, column_exclude_list=named + ".b",
          **{"column.mask.with.2.chars": named + ".a", "column.truncate.to.20.chars": ".*[.]a"})
    site.pg.sql("INSERT INTO p VALUES (2, 'secret', 'secret')")
    site.catch_up()
    check.equal("a relative's rules apply, and a mask precedes truncation",
                [e["after"] for e in payloads(site.broker, "db.public." + ("p" if via_root else "leaf"))], [{"id": n, "a": "**"} for n in (1, 2)])
    site.stop()
    site.pg.sql("CREATE TABLE brief PARTITION OF p DEFAULT; INSERT INTO p VALUES (11, 'secret', 'secret'); DROP TABLE brief")
    site.worker.start()
    site.catch_up()
    check.equal("also for a partition that was dropped since", (leaks(site), site.ids("p" if via_root else "brief")[-1]), ([], 11))


@pytest.mark.parametrize("change, insert, remedy", [
    ("RENAME a TO c", "u", {"column.mask.with.2.chars": ".*[.]a,public.u.c"}),
    ("RENAME b TO c", "u", {"column.exclude.list": "public.[uv].b,public.u.c"}),
    ("RENAME TO w", "w", {"column.exclude.list": "public.[uvw].b"})])
def test_renamed_columns(site, check, change, insert, remedy):  # noqa: F811
    """The expressions still match the columns of v."""
    rules = {"column.mask.with.2.chars": ".*[.]a", "column.exclude.list": "public.[uv].b"}
    start(site, "CREATE TABLE u (id int PRIMARY KEY, a text, b text); CREATE TABLE v (LIKE u)", **rules)
    site.stop()
    site.pg.sql(f"INSERT INTO u VALUES (1, 'secret', 'secret'); ALTER TABLE u {change}; INSERT INTO {insert} VALUES (2, 'secret', 'secret')")
    site.worker.start()
    check("the task stops", "was masked or excluded" in failure(site, "in"))
    check("also after a restart", "was masked or excluded" in restart(site))
    if change == "RENAME a TO c":
        site.worker.create("in", site.pg.source("db", **rules | {"column.mask.with.2.chars": "public.u.c"}))
        check("the older changes need the old name", until(lambda: "former name" in str(site.worker.tasks("in"))))
    site.worker.create("in", site.pg.source("db", **rules | remedy))
    check("the remedy hides the column", until(lambda: 2 in site.ids(insert)) and not leaks(site), site.worker.tasks("in"))


@pytest.mark.parametrize("change, insert", [("RENAME a TO c", "u"), ("RENAME TO w", "w")])
def test_renamed_included_column(site, check, change, insert):  # noqa: F811
    start(site, "CREATE TABLE u (id int PRIMARY KEY, a text, b text)", column_include_list=".*[.]id,public.u.a")
    site.pg.sql(f"ALTER TABLE u RENAME b TO d; INSERT INTO u VALUES (1, 'x', 'secret'); ALTER TABLE u {change};"
                f"INSERT INTO {insert} VALUES (2, 'y', 'secret')")
    check("the task stops", "was in column.include.list" in failure(site, "in") and "was in column.include.list" in restart(site))
    site.worker.create("in", site.pg.source("db", column_include_list=".*[.]id,public.[uw].[ac]"))
    assert until(lambda: 2 in site.ids(insert)), site.worker.tasks("in")
    check.equal("no event lacks the value", {tuple(e["after"].values()) for t in "uw" for e in payloads(site.broker, "db.public." + t)}, {(1, "x"), (2, "y")})
    check("and the other column stays out", not leaks(site))


def test_renamed_and_dropped(site, check):  # noqa: F811
    start(site, "CREATE TABLE u (id int PRIMARY KEY, a text)", column_exclude_list="(public.u.a)?")
    site.stop()
    site.pg.sql("ALTER TABLE u RENAME a TO b; INSERT INTO u VALUES (1, 'secret'); DROP TABLE u")
    site.worker.start()
    check("the task stops", "dropped table public.u" in failure(site, "in") and not leaks(site))


FAMILY = """CREATE TABLE p (id int PRIMARY KEY, a text) PARTITION BY RANGE (id); CREATE TABLE child () INHERITS (t);
            CREATE TABLE mid PARTITION OF p FOR VALUES FROM (0) TO (10) PARTITION BY RANGE (id); CREATE TABLE leaf PARTITION OF mid DEFAULT;
            CREATE TABLE o (id int PRIMARY KEY); INSERT INTO p VALUES (1, 'secret'); INSERT INTO child VALUES (1); INSERT INTO o VALUES (1);"""
LATER = """INSERT INTO p VALUES (2, 'secret'); INSERT INTO child VALUES (2); INSERT INTO o VALUES (2);
           BEGIN; CREATE TABLE late PARTITION OF p FOR VALUES FROM (10) TO (20); INSERT INTO p VALUES (11, 'secret'); COMMIT"""


def published(site):  # noqa: F811
    return {topic[10:]: ids for topic in list_topics(site.broker) if topic.startswith("db.public.") and (ids := site.ids(topic[10:]))}


def test_excluded_parents(site, check):  # noqa: F811
    start(site, FAMILY, table_exclude_list="public.[pt]")
    site.pg.sql(LATER)
    site.catch_up()
    site.stop()
    site.pg.sql("CREATE TABLE brief PARTITION OF p DEFAULT; INSERT INTO p VALUES (21, 'secret'); DROP TABLE brief; INSERT INTO o VALUES (3); DROP TABLE o")
    site.worker.start()
    site.catch_up()
    check.equal("no descendant is published, even if it was dropped since", published(site), {"o": [1, 2, 3]})
    site.pg.sql("ALTER TABLE p DETACH PARTITION late; UPDATE late SET id = 12")
    check("a detached one stops the task", "would now be published" in failure(site, "in") and not leaks(site))


@pytest.mark.parametrize("keys, expected", [
    ({}, {"leaf": [1, 2], "late": [11, 12]}), ({"publication_autocreate_mode": "filtered"}, {"leaf": [1, 2], "late": [11, 12]}),
    ({"publish_via_partition_root": True, "skipped_operations": "t"}, {"p": [1, 2, 11, 12]})], ids=["default", "filtered", "root"])
def test_included_parents(site, check, keys, expected):  # noqa: F811
    site.pg.sql(FAMILY)
    site.stream(table_include_list="public.[pt]", snapshot_include_collection_list="public.[pt]", message_key_columns="public.p:id,a", **keys)
    site.pg.sql(LATER)
    site.catch_up()
    site.stop()
    site.pg.sql("INSERT INTO p VALUES (12); DROP TABLE late")
    site.worker.start()
    site.catch_up()
    check.equal("each row is in one topic", published(site), expected | {"t": [1], "child": [1, 2]})
    check.equal("with the parent's key", list(json.loads(read_topic(site.broker, "db.public." + next(iter(expected)))[0].key)["payload"]), ["id", "a"])


@pytest.mark.parametrize("keys, cause", [({"table_exclude_list": "public.p"}, "would now be published"),
                                         ({"column_exclude_list": "public.p.a"}, "was masked or excluded")], ids=["table", "column"])
def test_detached_secrets(site, check, keys, cause):  # noqa: F811
    """The source has read no change under the partition's name."""
    start(site, FAMILY, publish_via_partition_root=True, **keys)
    site.pg.sql("CREATE TABLE late PARTITION OF mid FOR VALUES FROM (2) TO (3); INSERT INTO p VALUES (2, 'secret')")
    settle(site)
    site.stop()
    site.pg.sql("ALTER TABLE mid DETACH PARTITION late")
    site.worker.start()
    assert until(lambda: "stays stopped" in site.worker.output() or site.worker.output().count("streams from") == 3)
    site.pg.sql("UPDATE late SET id = 2")
    check("neither a snapshot nor a change publishes them", cause in failure(site, "in") and not leaks(site))


def test_identity_without_the_key(site, check):  # noqa: F811
    site.pg.sql("CREATE TABLE u (a int PRIMARY KEY, b int NOT NULL UNIQUE); ALTER TABLE u REPLICA IDENTITY USING INDEX u_b_key")
    finds(check, "it is refused", site.check(site.pg.source("db")), 1, "a changed key would go unnoticed")
    finds(check, "unless the config names the key", site.check(site.pg.source("db", message_key_columns="public.u:b")), 0, "1 of 1")


def test_parts_of_a_parent(site, check):  # noqa: F811
    site.pg.sql(FAMILY + "CREATE TABLE rest PARTITION OF p DEFAULT; ALTER TABLE p ADD shape box")
    for status, text, keys in [
            (0, "1 of 1", {"table.exclude.list": "public.rest"}),
            (1, "misses changes of the captured table p", {"table.exclude.list": "public.(rest|mid)", "publication.autocreate.mode": "all_tables"}),
            (1, "does not apply to its rows in public.leaf",
             {"snapshot.select.statement.overrides": "public.p", "snapshot.select.statement.overrides.public.p": "SELECT id FROM p"}),
            (1, "table.whitelist has no effect", {"table.whitelist": "public.t"})]:
        finds(check, str(keys), site.check(site.pg.source("db", column_exclude_list="public.p.shape") | keys), status, text)


def test_partly_published_table(site, check):  # noqa: F811
    start(site, SIGNAL_TABLE + """CREATE TABLE u (id int PRIMARY KEY, a text, b text); INSERT INTO u VALUES (1, 'secret', 'x'), (2, 'x', 'secret');
          CREATE PUBLICATION dbz_publication FOR TABLE t, signals, u (id, a) WHERE (id > 1)""", signal_data_collection="public.signals")
    site.pg.signal(["public.u"])
    site.pg.signal(["public.u"], type="blocking")
    assert until(lambda: site.worker.output().count("has completed the requested") == 2), site.worker.output()
    site.catch_up()
    check.equal("snapshots have the publication's rows and columns", [e["after"] for e in payloads(site.broker, "db.public.u")], [{"id": 2, "a": "x"}] * 3)


def test_misspelled_mask(site, check):  # noqa: F811
    site.worker.start()
    for key in "column.mask.with.2.chars", "column.exclude.list":
        finds(check, key, site.worker.call("PUT", "/connectors/in/config", site.pg.source("db") | {key: "public.t.m"}), 400, "matches no")
    site.stream(column_exclude_list="(public.t.m)?")
    site.pg.sql("ALTER TABLE t ADD m text; INSERT INTO t VALUES (2, 2, 'secret')")
    check("an optional expression waits for its column", until(lambda: site.ids() == [1, 2]) and not leaks(site))


@pytest.mark.parametrize("key, cause", [("table.include.list", "would now be lost"), ("table.exclude.list", "would now be published")])
def test_renamed_table(site, check, key, cause):  # noqa: F811
    site.stream(**{key: "public.t"}, schema_include_list="public")
    site.pg.sql("ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (2)")
    check("the task stops", cause in failure(site, "in") and cause in restart(site))
    site.worker.create("in", site.pg.source("db", **{key: "public.t,public.u"}))
    site.catch_up()
    check.equal("the filter decides about the change", [e["after"]["id"] for e in payloads(site.broker, "db.public.u") if e["op"] == "c"],
                [2] * ("include" in key))


@pytest.mark.parametrize("sql, cause", [
    ("CREATE UNLOGGED TABLE u (id int); INSERT INTO t VALUES (2)", "unlogged table u"),
    ('CREATE TABLE "a b" (id int); CREATE TABLE a_b (id int); INSERT INTO "a b" VALUES (1); INSERT INTO a_b VALUES (2)', "would share the topic")],
    ids=["unlogged", "topic"])
def test_later_table(site, check, sql, cause):  # noqa: F811
    site.stream()
    site.pg.sql(sql)
    check("the task stops", cause in failure(site, "in") and cause in restart(site))
    check("no topic has rows of two tables", 2 not in site.ids("a_b"))


def ops(site, table):  # noqa: F811
    return "".join(e["op"] for e in payloads(site.broker, "db.public." + table))


def ddl(site, sql):  # noqa: F811
    """The insert comes with a new description of t, after which the source checks the database within seconds."""
    site.pg.sql(sql + "; ALTER TABLE t ALTER n SET DEFAULT 0; INSERT INTO t SELECT max(id) + 1 FROM t")


def settle(site):  # noqa: F811
    """Restarts the worker, which checks the database, and waits for the snapshots."""
    site.stop()
    site.worker.start()
    site.catch_up()
    assert until(lambda: "_collections" not in str(site.worker.offsets("in"))), site.worker.output()


def test_altered_rows(site, check):  # noqa: F811
    start(site, "CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u VALUES (1, 1), (2, 2)")
    copy(site, "u")
    for sql in "ADD a int, ALTER n SET NOT NULL", "DROP a":
        site.pg.sql("ALTER TABLE u " + sql)
        settle(site)
    site.pg.sql("VACUUM FULL u; CREATE TABLE new (id int PRIMARY KEY); INSERT INTO new VALUES (1)")
    settle(site)
    check.equal("DDL that changes no value starts no snapshot", (ops(site, "u"), ops(site, "new")), ("rr", "c"))
    for sql in "ADD b text DEFAULT upper('x')", "ADD c uuid DEFAULT gen_random_uuid()", "ALTER n TYPE int USING n * 10":
        ddl(site, "ALTER TABLE u " + sql)
        check("the copy follows " + sql, follows(site, "u"), (site.pg.rows("copy.out"), site.worker.tasks("in"), site.worker.tasks("out")))
    site.stop()
    site.pg.sql("ALTER TABLE u ALTER n TYPE int USING -n")
    site.worker.start()
    check("also if the source was not running", follows(site, "u"))
    settle(site)
    check.equal("each change is read once", ops(site, "u"), "rr" * 5)


def test_altered_types(site, check):  # noqa: F811
    start(site, """CREATE TYPE mood AS ENUM ('sad'); CREATE TYPE pair AS (m mood); CREATE TABLE u (id int PRIMARY KEY, m mood[]);
                   CREATE TABLE v (id int PRIMARY KEY, p pair); INSERT INTO u VALUES (1, '{sad}'); INSERT INTO v VALUES (1, '(sad)')""")
    for sql in "mood ADD VALUE 'ok'", "mood RENAME VALUE 'sad' TO 'low'", "pair ADD ATTRIBUTE n int":
        site.pg.sql("ALTER TYPE " + sql)
        settle(site)
    check.equal("a renamed label", [e["after"]["m"] for e in payloads(site.broker, "db.public.u")], [["sad"], ["low"]])
    check.equal("a new attribute", [e["after"]["p"] for e in payloads(site.broker, "db.public.v")], ["(sad)", "(low)", "(low,)"])
    check.equal("other tables are not read", site.ids(), [1])


def test_altered_rows_that_are_not_read(site, check):  # noqa: F811
    start(site, """CREATE TABLE u (id int PRIMARY KEY); CREATE TABLE keyless (id int); INSERT INTO u VALUES (1), (2); INSERT INTO keyless VALUES (1);
                   CREATE ROLE reader LOGIN REPLICATION; GRANT SELECT ON t, u, keyless TO reader; CREATE PUBLICATION dbz_publication FOR ALL TABLES""",
          **(keys := {"database.user": "reader", "snapshot.select.statement.overrides": "public.u",
                      "snapshot.select.statement.overrides.public.u": "SELECT * FROM u WHERE id = 1"}))
    site.pg.sql("ALTER TABLE u ADD a int DEFAULT 1; ALTER TABLE keyless ADD a int DEFAULT 1")
    settle(site)
    check.equal("the table's statement applies, and a row without a key is not repeated", (site.ids("u"), site.ids("keyless")), ([1, 1], [1]))
    ddl(site, "REVOKE SELECT ON u FROM reader; ALTER TABLE u ADD b int DEFAULT 1")
    check("a table that cannot be read stops the task", "cannot be read again" in failure(site, "in") and "cannot be read again" in restart(site))
    site.worker.create("in", site.pg.source("db", schema_include_list="public", snapshot_include_collection_list="public.t", **keys))
    settle(site)
    check.equal("unless the operator wants no snapshot of it", site.worker.tasks("in")[0]["state"], "RUNNING")


def test_replaced_table(site, check):  # noqa: F811
    start(site, "CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)")
    copy(site, "u", truncate_enabled=True)
    copy(site, "u", "default")
    ddl(site, "BEGIN; CREATE TABLE v (id int PRIMARY KEY); INSERT INTO v VALUES (2); DROP TABLE u; ALTER TABLE v RENAME TO u; COMMIT")
    check("the copy follows a swap", follows(site, "u"), site.pg.rows("copy.out"))
    check("or the sink stops", "truncate.enabled=true" in failure(site, "default"))
    site.pg.sql("DROP TABLE u")
    settle(site)
    ddl(site, "CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (3)")
    check("and a table that returns later", follows(site, "u"), site.pg.rows("copy.out"))
    ddl(site, "ALTER TABLE u RENAME TO w")
    check("a new name's topic gets the rows", until(lambda: site.ids("w") == [3]))


@pytest.mark.parametrize("via_root", [False, True])
def test_attached_partitions(site, check, via_root):  # noqa: F811
    site.pg.sql("""CREATE SCHEMA copy; CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
                   CREATE TABLE p0 PARTITION OF p FOR VALUES FROM (0) TO (10); INSERT INTO p VALUES (1);
                   CREATE TABLE p1 (LIKE p); INSERT INTO p1 VALUES (11)""")
    site.stream(table_include_list="public.[pt]", publish_via_partition_root=via_root, publication_autocreate_mode="filtered")
    site.pg.sql("""ALTER TABLE p ATTACH PARTITION p1 FOR VALUES FROM (10) TO (20);
                   BEGIN; CREATE TABLE p2 (LIKE p); INSERT INTO p2 VALUES (21); ALTER TABLE p ATTACH PARTITION p2 FOR VALUES FROM (20) TO (30); COMMIT;
                   CREATE TABLE p3 PARTITION OF p FOR VALUES FROM (30) TO (40); INSERT INTO p VALUES (31)""")
    settle(site)
    check.equal("each row is published once", sorted(n for table, ids in published(site).items() if table != "t" for n in ids), [1, 11, 21, 31])
    if not via_root:
        return
    copy(site, "p", truncate_enabled=True)
    ddl(site, "ALTER TABLE p DETACH PARTITION p1")
    check("the copy loses a detached partition", follows(site, "p"), site.pg.rows("copy.out"))
    site.stop()
    site.pg.sql("INSERT INTO p VALUES (22), (2); DROP TABLE p2")
    site.worker.start()
    check("and a dropped one, whose changes were still in the slot", follows(site, "p"), site.pg.rows("copy.out"))
    site.stream(table_include_list="public.[pt]", skipped_operations="t", publication_autocreate_mode="filtered")
    before = ops(site, "p")
    site.pg.sql("DROP TABLE p3")
    settle(site)
    check.equal("unless the operator skips truncate events", ops(site, "p"), before)


@pytest.mark.parametrize("sql", ["ALTER TABLE p RENAME TO q", "DROP TABLE o; ALTER TABLE hidden RENAME TO o"], ids=["parent", "swap"])
def test_escaped_table_is_not_read(site, check, sql):  # noqa: F811
    start(site, FAMILY + "CREATE TABLE hidden (LIKE p INCLUDING ALL); INSERT INTO hidden TABLE p", table_exclude_list="public.(p|hidden)",
          publish_via_partition_root=True)
    site.pg.sql(sql)
    settle(site)
    check.equal("no snapshot publishes a table that has left an exclude list", leaks(site), [])


def test_publication_without_truncate(site, check):  # noqa: F811
    start(site, FAMILY + "CREATE PUBLICATION dbz_publication FOR ALL TABLES WITH (publish = 'insert', publish_via_partition_root)")
    site.pg.sql("DROP TABLE leaf")
    settle(site)
    check.equal("an archive keeps the rows of a dropped partition", ops(site, "p"), "r")


def test_altered_rows_behind_a_backlog(site, check):  # noqa: F811
    """The source notices the DDL while the update is still in the slot. A table with a statement gets a blocking snapshot."""
    start(site, "CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u VALUES (1, 1); CREATE TABLE filler (id int)",
          **{"snapshot.select.statement.overrides": "public.u", "snapshot.select.statement.overrides.public.u": "TABLE u"})
    site.pg.sql("""BEGIN; INSERT INTO filler SELECT generate_series(1, 400000); UPDATE u SET n = 2;
                   ALTER TABLE u ALTER n TYPE int USING n * 10; COMMIT""")
    assert until(lambda: len(ops(site, "u")) == 3), site.worker.output()
    check.equal("the older change precedes the snapshot", [e["after"]["n"] for e in payloads(site.broker, "db.public.u")], [1, 2, 20])


def test_many_altered_tables(site, check):  # noqa: F811
    """The source requests a third of them at a time, and an idle source checks the database only once a minute."""
    start(site, "CREATE TABLE p (id int PRIMARY KEY) PARTITION BY LIST (id);" + "".join(
        f"CREATE TABLE p{n} PARTITION OF p FOR VALUES IN ({n}); INSERT INTO p VALUES ({n});" for n in range(100)), publish_via_partition_root=True)
    site.stop()
    site.pg.sql("ALTER TABLE p ADD a int DEFAULT 1")
    site.worker.start()
    assert until(lambda: len(ops(site, "p")) >= 200, pause=0.5), site.worker.output()
    check.equal("each is read again", sorted(site.ids("p")), sorted([*range(100)] * 2))


def test_altered_outbox(site, check):  # noqa: F811
    start(site, """CREATE TABLE outbox (id int PRIMARY KEY, aggregatetype text, aggregateid text, payload text) PARTITION BY LIST (id);
                   CREATE TABLE old PARTITION OF outbox FOR VALUES IN (0); CREATE TABLE new PARTITION OF outbox DEFAULT;
                   INSERT INTO outbox VALUES (1, 'order', 'a', 'paid')""", table_include_list="public.outbox", publish_via_partition_root=True,
          transforms="o", transforms_o_type="io.debezium.transforms.outbox.EventRouter")
    for sql in "ALTER TABLE outbox ADD a int DEFAULT 1", "DROP TABLE old":
        site.pg.sql(sql)
        settle(site)
        check.equal("no event is repeated after " + sql, payloads(site.broker, "outbox.event.order"), ["paid"])


@pytest.mark.parametrize("via_root", [False, True])
def test_altered_empty_table(site, check, via_root):  # noqa: F811
    start(site, f"""CREATE ROLE reader LOGIN REPLICATION; GRANT SELECT ON t TO reader;
                    CREATE PUBLICATION dbz_publication FOR ALL TABLES WITH (publish_via_partition_root = {via_root})""", database_user="reader")
    site.pg.sql("""CREATE TABLE p (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF p DEFAULT;
                   CREATE TABLE n (id int PRIMARY KEY); ALTER TABLE p ADD a int DEFAULT 1; ALTER TABLE n ADD a int DEFAULT 1""")
    settle(site)
    site.pg.sql("INSERT INTO n VALUES (1)")
    check("it needs no SELECT", until(lambda: ops(site, "n") == "c"), site.worker.tasks("in"))


def test_attached_partition_with_a_statement(site, check):  # noqa: F811
    def choose(**statements):
        key = "snapshot.select.statement.overrides"
        return {"table.include.list": "public.[pt]", key: ",".join("public." + table for table in statements)} | {
            f"{key}.public.{table}": sql for table, sql in statements.items()}

    parent = "SELECT * FROM p WHERE a <> 'secret'"
    site.pg.sql("""CREATE TABLE p (id int PRIMARY KEY, a text) PARTITION BY LIST (id);
                   CREATE TABLE late (LIKE p); INSERT INTO late VALUES (1, 'secret'), (2, 'open')""")
    site.stream(**choose(p=parent))
    ddl(site, "ALTER TABLE p ATTACH PARTITION late DEFAULT")
    check("the parent's statement stops the task", "its rows in public.late" in failure(site, "in") and "its rows in public.late" in restart(site))
    site.worker.create("in", site.pg.source("db", **choose(p=parent, late="SELECT misspelled FROM late")))
    check("so does a wrong statement", until(lambda: "misspelled" in str(site.worker.tasks("in"))), site.worker.tasks("in"))
    site.worker.create("in", site.pg.source("db", **choose(p=parent, late="SELECT * FROM late WHERE a <> 'secret'")))
    settle(site)
    check.equal("the corrected one applies", site.ids("late"), [2])


def test_deferrable_key(site, check):  # noqa: F811
    start(site, "CREATE TABLE u (id int PRIMARY KEY DEFERRABLE, n int); ALTER TABLE u REPLICA IDENTITY FULL; INSERT INTO u VALUES (1, 1), (2, 2)")
    copy(site, "u")
    site.pg.sql("UPDATE u SET n = -n; UPDATE u SET id = 3 WHERE id = 2; UPDATE u SET id = 2 WHERE id = 3; INSERT INTO u VALUES (7, 7)")
    check("changes that cannot repeat a key are copied", follows(site, "u"), site.worker.tasks("in"))
    site.pg.sql("UPDATE u SET id = id + 1")
    check("others stop the task", "deferrable" in failure(site, "in") and "deferrable" in restart(site))
    site.worker.create("in", site.pg.source("db", schema_include_list="public", message_key_columns="public.u:n"))
    site.catch_up()


def test_exact_values(site, check):  # noqa: F811
    values = "'1 month -1 day 00:00:00.000001', B'0010', B'10', '01:02:03.5+02', '{24:00-05:30,00:00+00}', '{1234.5}'"
    start(site, f"""CREATE TABLE u (id int PRIMARY KEY, i interval, a varbit, b varbit(8), z timetz, zs timetz[], ms money[]);
                    CREATE TABLE copy.typed (LIKE u INCLUDING ALL); INSERT INTO u VALUES (1, {values})""")
    site.pg.sql(f"INSERT INTO u VALUES (2, {values}), (3, '-178000000 years', B'', B'0', '12:00-00:30:15', NULL, NULL)")
    copy(site, "u", "typed")
    check("they are copied exactly", follows(site, "u", "typed"), (site.pg.rows("copy.typed"), site.worker.tasks("typed")))
    copy(site, "u", field_exclude_list="ms")
    check("also into a new table", until(lambda: site.pg.rows("copy.out") == [{k: v for k, v in row.items() if k != "ms"} for row in site.pg.rows("u")]))
    site.pg.sql("CREATE TABLE m (id int PRIMARY KEY, m text); INSERT INTO m VALUES (1, '$1,234.50'), (2, '1234.5');"
                "CREATE TABLE copy.money (id int PRIMARY KEY, m money)")
    copy(site, "m", "money")
    check("a money column takes text", until(lambda: [row["m"] for row in site.pg.rows("copy.money")] == ["$1,234.50"] * 2), site.worker.tasks("money"))


def test_deletes_need_a_choice(site, check):  # noqa: F811
    start(site)
    site.pg.sql("DELETE FROM t; INSERT INTO t VALUES (2)")
    config = site.pg.sink("postgres", topics="db.public.t", collection_name_format="copy.out")
    del config["delete.enabled"]
    site.worker.create("out", config)
    check("the sink stops", "delete.enabled=true" in failure(site, "out"))
    copy(site, "t", delete_enabled=False)
    check("or keeps the row with that key", until(lambda: len(site.pg.rows("copy.out")) == 2))


def command(site, name, *arguments):  # noqa: F811
    subprocess.run([ROOKERY, name, "--bootstrap-server", site.broker, *arguments], check=True)


def delete_records(site, offset):  # noqa: F811
    Path("cut.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "x", "partition": 0, "offset": offset}]}))
    command(site, "delete-records", "--offset-json-file", "cut.json")


def written(name="out"):
    return Path(name).read_text().split() if os.path.exists(name) else []


def test_lost_group_offsets(site, check):  # noqa: F811
    def send(text, *options):
        subprocess.run(["kcat", "-b", site.broker, "-P", "-t", "x", *options], input=text, text=True, check=True)

    send("0\n")
    delete_records(site, 1)
    send("1\n", "-X", "transactional.id=x")
    site.worker.start().create("out", {"connector.class": FILE_SINK, "topics": "x", "file": "out", "value.converter": STRING})
    check("a new sink starts at the log start, and commits past a marker",
          until(lambda: [o["offset"]["kafka_offset"] for o in site.worker.offsets("out")] == [3]) and written() == ["1"], site.worker.offsets("out"))
    site.worker.stop()
    send("3\n4\n")
    delete_records(site, 4)
    command(site, "consumer-groups", "--delete", "--group", "connect-out")
    site.worker.start()
    check("a sink whose offsets are gone is not new", "has no offset for it" in failure(site, "out"))
    site.worker.call("PUT", "/connectors/out/stop")
    assert until(lambda: site.worker.call("DELETE", "/connectors/out/offsets")[0] == 200)
    site.worker.call("PUT", "/connectors/out/resume")
    check("until its offsets are reset", until(lambda: written() == ["1", "4"]), written())


def copy_file(site):  # noqa: F811
    site.worker.configs["value.converter"] = STRING
    site.worker.start().create("in", {"connector.class": FILE_SOURCE, "topic": "x", "file": "in"})
    site.worker.create("out", {"connector.class": FILE_SINK, "topics": "x", "file": "out"})


def test_rotated_files(site, check):  # noqa: F811
    with open("in", "w", buffering=1) as old:
        old.write("a\n")
        copy_file(site)
        assert until(lambda: written() == ["a"])
        os.rename("in", "in.1")
        os.rename("out", "out.1")
        Path("in").touch()
        Path("out").touch()
        old.write("b\nc")
    Path("in").write_text("d\n")
    check("both connectors follow a rotation", until(lambda: written() == ["b", "c", "d"]), written())
    site.worker.stop()
    Path("in").write_text("e\nf\n")
    site.worker.start()
    check("a position is not applied to another file", "truncated or replaced" in failure(site, "in") and written()[-1] == "d")


def test_more_partitions(site, check):  # noqa: F811
    """With these counts, the offset's key moves to higher and to lower partitions."""
    Path("in").write_text("0\n")
    copy_file(site)
    counts = [0]
    for count in 7, 8, 9, 10, 11:
        assert until(lambda: written() == list(map(str, counts))), written()
        command(site, "topics", "--alter", "--topic", "connect-(offset|status)", "--partitions", str(count))
        with open("in", "a") as f:
            print(count, file=f)
        counts.append(count)
        assert until(lambda: written()[-1] == str(count))
        site.worker.stop()
        check.equal(f"the latest offset of {count} partitions", [o["offset"]["position"] for o in site.worker.start().offsets("in")], [os.path.getsize("in")])
    command(site, "topics", "--alter", "--topic", "connect-config", "--partitions", "60")
    site.worker.call("PUT", "/connectors/in/pause")
    site.worker.await_state("in", "PAUSED")
    check.equal("the configs stay in order", {record.partition for record in read_topic(site.broker, "connect-config")}, {0})
