"""The PostgreSQL source's check of its database and brokers, and the changes that it makes in the database."""
import json
import subprocess
from pathlib import Path

import pytest

from connect_lib import QUICK_GROUPS, SIGNAL_TABLE, Postgres, Worker, payloads
from waiting import until

UNWRAP = {"transforms": "u", "transforms.u.type": "io.debezium.transforms.ExtractNewRecordState"}


class Site:
    """A broker, a worker that is not started, and PostgreSQL with the table t and its row 1."""

    def __init__(self, start_node, port, *configs):
        self.node = start_node(*QUICK_GROUPS, *configs)
        self.pg, self.broker = Postgres(port + 5), f"127.0.0.1:{port}"
        self.pg.sql("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1)")
        self.worker = Worker(self.broker, port + 2, configs={"offset.flush.interval.ms": 100})
        self.version = int(self.pg.sql("SHOW server_version_num")) // 10000

    def needs(self, version):
        if self.version < version:
            pytest.skip(f"It needs PostgreSQL {version}; set POSTGRES_BIN")

    def stream(self, **configs):
        """Creates or changes the connector "in", and waits for its stream."""
        if self.worker.process is None:
            self.worker.start()
        before = self.worker.output().count("streams from")
        self.worker.create("in", self.pg.source("db", errors_retry_delay_max_ms=300, **configs))
        until(lambda: self.worker.output().count("streams from") > before or "stays stopped" in self.worker.output())
        assert self.worker.output().count("streams from") > before, self.worker.output()

    def stop(self):
        self.worker.stop()
        assert until(lambda: not self.pg.sql("SELECT 1 FROM pg_replication_slots WHERE active"))

    def check(self, config=None):
        """The exit status and the output of --check, for the stored connectors and the given one."""
        Path("new.json").write_text(json.dumps({"name": "new", **(config or {})}))
        done = subprocess.run(self.worker.command("--check", *(["new.json"] if config else [])), capture_output=True, text=True)
        return done.returncode, done.stdout + done.stderr

    def ids(self, table="t"):
        return [e["after"]["id"] for e in payloads(self.broker, "db.public." + table)]

    def catch_up(self):
        assert until(self.pg.slots_have_passed()), self.worker.output()


@pytest.fixture
def site(start_node, port):
    return Site(start_node, port)


def finds(check, what, result, status, text):
    check(what, result[0] == status and text in str(result[1]), result)


def test_rights(site, check):
    site.pg.sql("CREATE ROLE reader LOGIN")
    site.worker.start()
    config = site.pg.source("db", database_user="reader")
    finds(check, "no publication", site.check(site.pg.source("db", publication_autocreate_mode="disabled")), 1, "does not exist")
    for text, remedy in [("needs REPLICATION", "ALTER ROLE reader REPLICATION"), ("table public.t", "GRANT SELECT (id) ON t TO reader"),
                         ("column public.t.n", "GRANT SELECT (n) ON t TO reader"), ("Cannot create or update the publication", "")]:
        finds(check, "--check: " + text, site.check(config), 1, text)
        status = site.worker.call("POST", "/connectors", {"name": "in", "config": config, "initial_state": "STOPPED"})[0]
        finds(check, "validation only warns: " + text, (status, site.worker.output()), 201, text)
        site.worker.call("DELETE", "/connectors/in")
        site.pg.sql(remedy)
    finds(check, "a superuser passes", site.check(site.pg.source("db")), 0, "1 of 1")
    check.equal("the check changes nothing", site.pg.rows("pg_publication") + site.pg.rows("pg_replication_slots"), [])
    site.pg.sql("CREATE PUBLICATION dbz_publication FOR ALL TABLES; REVOKE SELECT (n) ON t FROM reader")
    site.stream(database_user="reader", column_exclude_list="public.t.n")
    site.pg.sql("REVOKE ALL ON t FROM reader")
    site.stream(database_user="reader")
    finds(check, "SELECT is not needed after the snapshot", site.check(), 0, "1 of 1")


def test_rights_with_a_statement(site, check):
    site.pg.sql("CREATE ROLE reader LOGIN REPLICATION; CREATE PUBLICATION dbz_publication FOR ALL TABLES")
    keys = {"database.user": "reader", "snapshot.select.statement.overrides": "public.t",
            "snapshot.select.statement.overrides.public.t": "SELECT id FROM t"}
    for text, remedy in [("table public.t", "GRANT SELECT (id) ON t TO reader; ALTER TABLE t ENABLE ROW LEVEL SECURITY"),
                         ("row-level security", "ALTER ROLE reader BYPASSRLS")]:
        finds(check, text, site.check(site.pg.source("db", **keys)), 1, text)
        site.pg.sql(remedy)
    site.stream(**keys)
    check.equal("only the statement's columns need the right", site.ids(), [1])


def test_overloads(site, check):
    """The schema public has functions and operators that fit the catalog's types better than the built-in ones."""
    for signature in ["to_jsonb(pg_replication_slots)", "to_jsonb(pg_publication)", "unnest(oid[])", "format(text, name, name)",
                      "format(text, text, text)", "array_position(int2[], int2)", "concat_ws(text, name, name, name)",
                      "concat_ws(text, int2, oid, int, oid)", "pg_partition_tree(oid)", "f(oid, int)", "f(name, name)"]:
        site.pg.sql(f"CREATE FUNCTION {signature} RETURNS bool LANGUAGE plpgsql AS $$BEGIN RAISE 'overload'; END$$")
    site.pg.sql(SIGNAL_TABLE + "".join(f"CREATE OPERATOR {name} (FUNCTION = f, LEFTARG = {left}, RIGHTARG = {right});"
                                       for name, left, right in [(">=", "oid", "int"), ("=", "oid", "int"), ("||", "name", "name")]))
    site.stream(signal_data_collection="public.signals", heartbeat_interval_ms=100, heartbeat_action_query="DELETE FROM t WHERE id = 0")
    site.pg.signal(["public.t"])
    assert until(lambda: site.ids() == [1, 1] or "PostgreSQL:" in site.worker.output())
    check.equal("none is used, and the user's statement has the role's path", [line for line in site.worker.output().splitlines() if "PostgreSQL:" in line], [])


def test_stored_connector(site, check):
    site.stream()
    site.stop()
    site.pg.sql("DROP PUBLICATION dbz_publication")
    finds(check, "a dropped publication", site.check(), 1, "but the connector has an offset")
    site.pg.sql("ALTER SYSTEM SET max_slot_wal_keep_size = 0; SELECT pg_reload_conf()")
    assert until(lambda: site.pg.sql("UPDATE t SET n = 1; SELECT pg_switch_wal(); CHECKPOINT; SELECT wal_status FROM pg_replication_slots")[-4:] == "lost")
    finds(check, "an invalidated slot", site.check(), 1, "has invalidated")
    site.pg.sql("SELECT pg_drop_replication_slot('db')")
    finds(check, "a dropped slot", site.check(), 1, "cannot resume")


def test_brokers(start_node, port, check):
    site = Site(start_node, port, "auto.create.topics.enable=false")
    finds(check, "a missing topic", site.check(site.pg.source("db")), 1, "db.public.t: it does not exist")
    creating = site.pg.source("db", topic_creation_default_partitions=1, topic_creation_default_replication_factor=1)
    finds(check, "unless the connector creates it", site.check(creating), 0, "1 of 1")
    finds(check, "the producer's own settings", site.check(creating | {"producer.override.security.protocol": "SSL"}), 1, "cannot use the brokers")
    site.stream(snapshot_mode="no_data", skipped_operations="t")
    for who in "Validation of the connector in", "Task in-0":
        check(who + " warns", who + ": Cannot use the topic db.public.t" in site.worker.output())
    site.pg.sql("CREATE TABLE later (id int PRIMARY KEY); TRUNCATE later")
    check("also after a schema change", until(lambda: "Cannot use the topic db.public.later" in site.worker.output()))
    site.node.kill()
    site.worker = Worker(site.broker, site.worker.port, group=None)
    finds(check, "a standalone worker without brokers", site.check(creating), 0, "login and topics were not checked")


def test_unmatched_names(site, check):
    result = site.check(site.pg.source("db", column_exclude_list="public.t.n,t.n", message_key_columns="public.t:id,absent",
                                       **{"column.mask.hash.SHA-256.with.salt.pepper": "public.t.n,public.t.m"}))
    for key in "column.exclude.list", "column.mask.hash.*", "item 1 of message.key.columns":
        finds(check, key, result, 1, f"Expression 2 of {key} matches no")
    check("neither the others nor the salt are named", "Expression 1" not in result[1] and "pepper" not in result[1], result)
    finds(check, "a sink's topic", site.check(site.pg.sink("postgres", topics="absent")), 0, "The topic absent does not exist")


def test_java_patterns_exclude(site, check):
    site.pg.sql("ALTER TABLE t ADD card_ab int, ADD card_x int, ADD pin1 int, ADD pin int")
    tables = "card_ab", "card_x", "log1", "log"
    site.pg.sql("".join(f"CREATE TABLE {name} AS SELECT 1 AS id;" for name in tables))
    site.stream(table_exclude_list=r"public\.card_[a-z&&[^x]]+,public\.log\p{Digit}",
                column_exclude_list=r"public\.t\.card_[a-z&&[^x]]+,.*\.pin\p{Digit}")
    site.pg.sql("".join(f"INSERT INTO {name} VALUES (2);" for name in (*tables, "t")))
    site.catch_up()
    check.equal("tables", [site.ids(name) for name in tables], [[], [1, 2], [], [1, 2]])
    check.equal("columns", [list(e["after"]) for e in payloads(site.broker, "db.public.t")], [["id", "n", "card_x", "pin"]] * 2)


def test_older_debezium(site, check):
    """The records are those that Debezium 2.7 leaves, on a Kafka whose statuses have no version."""
    def store(topic, key, value):
        subprocess.run(["kcat", "-b", site.broker, "-P", "-t", "connect-" + topic, "-K", "|"], input=f"{key}|{json.dumps(value)}", text=True, check=True)

    def check_with(keys):
        store("config", "connector-in", {"properties": site.pg.source("db", name="in") | UNWRAP | keys})
        return site.check()

    finds(check, "a new connector gets a warning", site.check(site.pg.source("db") | UNWRAP), 0, "drops deletes")
    lsn = int(site.pg.sql("CREATE PUBLICATION dbz_publication FOR ALL TABLES; SELECT lsn - '0/0' FROM pg_create_logical_replication_slot('db', 'pgoutput')"))
    store("offset", '["in",{"server":"db"}]', {"lsn_proc": lsn, "messageType": "INSERT", "lsn_commit": lsn, "lsn": lsn, "txId": 700, "ts_usec": 1})
    finds(check, "the default of deletes", check_with({}), 1, "Set transforms.u.delete.tombstone.handling.mode to drop")
    finds(check, "with that key, only additions remain", check_with({"transforms.u.delete.tombstone.handling.mode": "drop"}), 0, "source.origin")
    finds(check, "the keys of Debezium 2 work", check_with({"transforms.u.drop.tombstones": "false"}), 0, "1 of 1")
    store("status", "status-connector-in", {"state": "RUNNING", "worker_id": "w:1", "generation": 1, "version": "3.3.1.Final"})
    finds(check, "but 3.3 has ignored them", site.check(), 1, "ignores delete.handling.mode")
    finds(check, "and has the same default", check_with({}), 0, "1 of 1")


def test_row_security(site, check):
    site.pg.sql("""CREATE ROLE reader LOGIN REPLICATION; GRANT SELECT ON t TO reader; ALTER TABLE t ENABLE ROW LEVEL SECURITY;
                   CREATE PUBLICATION dbz_publication FOR ALL TABLES""")
    for status, sql in [(1, "CREATE POLICY some_rows ON t USING (id > 1); CREATE POLICY other_role ON t TO postgres USING (true)"),
                        (1, "CREATE POLICY writes ON t FOR UPDATE USING (true); CREATE POLICY unset ON t WITH CHECK (true)"),
                        (0, "CREATE POLICY p ON t FOR SELECT USING (current_user = 'reader')"),
                        (1, "CREATE POLICY r ON t AS RESTRICTIVE USING (n IS NULL)"),
                        (0, "DROP POLICY r ON t; ALTER POLICY p ON t TO reader USING (true)")]:
        site.pg.sql(sql)
        finds(check, sql, site.check(site.pg.source("db", database_user="reader")), status, "row-level security" if status else "1 of 1")
    site.stream(database_user="reader")
    check.equal("a policy that shows all rows allows the snapshot", site.ids(), [1])


def test_generated_columns(site, check):
    site.needs(18)
    site.pg.sql("ALTER TABLE t ADD s int GENERATED ALWAYS AS (n + 1) STORED, ADD v int GENERATED ALWAYS AS (n + 2) VIRTUAL")
    finds(check, "an identity that would do harm", site.check(site.pg.source("db", replica_identity_autoset_values=".*:FULL")), 1, "virtual")
    site.pg.sql("ALTER TABLE t REPLICA IDENTITY FULL")
    finds(check, "also a table that is not captured", site.check(site.pg.source("db", table_exclude_list="public.t")), 1, "virtual")
    site.pg.sql("ALTER TABLE t DROP v")
    site.stream()
    site.pg.sql("UPDATE t SET n = 5")
    site.catch_up()
    check.equal("a stored column is published", payloads(site.broker, "db.public.t")[-1]["after"], {"id": 1, "n": 5, "s": 6})
    site.pg.sql("ALTER PUBLICATION dbz_publication SET (publish_generated_columns = none)")
    finds(check, "an existing publication gets a warning", site.check(), 0, "publish_generated_columns = stored")


def test_publication_warnings(site, check):
    site.pg.sql("""CREATE TABLE parted (id int) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parted DEFAULT;
                   CREATE TABLE bare (id int) PARTITION BY RANGE (id);
                   CREATE PUBLICATION p FOR TABLE t (n), parted, bare WITH (publish_via_partition_root, publish = 'insert, update')""")
    config = site.pg.source("db", publication_name="p", publication_autocreate_mode="disabled")
    finds(check, "a key must be complete", site.check(config), 1, "omits a key column of the table t")
    result = site.check(config | {"message.key.columns": "public.t:n"})
    for text in "omits a key column of the table t", "published table part.", "does not publish DELETE":
        finds(check, text, result, 0, text)
    check("a table without partitions is not named", "bare" not in result[1], result)
    site.stream()
    site.pg.sql("CREATE TABLE later (id int); INSERT INTO later VALUES (1)")
    check("a schema change is checked", until(lambda: "published table later" in site.worker.output()))
    check.equal("and repeats no warning", site.worker.output().count("published table part."), 1)


IDENTITY_TABLES = """CREATE TABLE a (id int); CREATE TABLE b (id int NOT NULL UNIQUE); CREATE TABLE c (id int PRIMARY KEY);
    ALTER TABLE c REPLICA IDENTITY FULL; CREATE TABLE d (id int); CREATE TABLE e (id int); CREATE TABLE f (id int); CREATE TABLE g (id int)"""
SETUP_KEYS = {"slot.failover": "true", "table.exclude.list": "public.f", "replica.identity.autoset.values":
              "public.[AEF]:FULL, public.b:INDEX b_id_key,public.c:DEFAULT,public.[de]:NOTHING,public.g:INDEX missing"}
SETUP = """SELECT string_agg(relreplident::text, '' ORDER BY relname) FROM pg_class WHERE relname ~ '^[a-g]$';
    SELECT to_jsonb(s) -> 'failover' FROM pg_replication_slots s WHERE database = current_database()"""


def test_setup_keys(site, check):
    site.pg.sql(IDENTITY_TABLES)
    finds(check, "an invalid identity", site.check(site.pg.source("db", replica_identity_autoset_values="public.a:ALL")), 1, "Each item")
    site.stream(**SETUP_KEYS)
    check.equal("the identities and the slot", site.pg.sql(SETUP).split(), ["fidnddd"] + ["true"] * (site.version >= 17))
    site.stream(slot_drop_on_stop="true", **SETUP_KEYS)
    check.equal("a restart alters no table again", site.worker.output().count('ALTER TABLE "public"."b"'), 1)
    site.worker.call("PUT", "/connectors/in/pause")
    site.worker.await_state("in", "PAUSED")
    check("slot.drop.on.stop keeps the slot in a pause", site.pg.rows("pg_replication_slots"))
    site.worker.call("PUT", "/connectors/in/resume")
    assert until(site.pg.streams)
    site.stop()
    check.equal("and drops it at a stop", site.pg.rows("pg_replication_slots"), [])
    site.worker.start()
    check("the next start takes a snapshot", until(lambda: site.ids() == [1, 1]))


def test_skipped_reads(site, check):
    site.stream(skipped_operations="r,c,u,d,t")
    check.equal("r is accepted, and has no effect", site.ids(), [1])


def test_login(site, check, monkeypatch):
    finds(check, "database.ssl", site.check(site.pg.source("db", database_ssl="true")), 1, "SSL was required")
    finds(check, "database.sslmode overrides it", site.check(site.pg.source("db", driver_ssl="true", database_sslmode="disable")), 0, "1 of 1")
    finds(check, "an unknown property", site.check(site.pg.source("db", driver_socketFactory="a.B")), 1, "not supported")
    finds(check, "initial statements", site.check(site.pg.source("db", database_initial_statements="SELECT 1; SELECT 'a;;b'::int")), 1, '"a;b"')
    Path(site.pg.data, "pg_hba.conf").write_text("host all admin all scram-sha-256\nhost all all all trust\n")
    site.pg.sql("CREATE ROLE admin LOGIN SUPERUSER PASSWORD 'sesame'; SELECT pg_reload_conf()")
    Path("service").write_text("[s]\npassword=sesame\n")
    Path(".pgpass").touch(0o600)
    Path(".pgpass").write_text("*:*:*:*:sesame\n")
    config = site.pg.source("db", database_user="admin", database_password="")
    for variables in {"HOME": str(Path.cwd()), "PGPASSFILE": ".pgpass"}, {"PGSERVICE": "s", "PGSERVICEFILE": "service"}, {"PGPASSWORD": "sesame"}:
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        finds(check, f"{list(variables)} give no login", site.check(config), 1, "no password supplied")
    sink = site.pg.sink("postgres", topics="t", connection_username="admin", connection_password="")
    site.worker.configs["rookery.postgres.shared.login"] = "true"
    for each in config, sink:
        finds(check, "no setting shares the worker's login", site.check(each), 1, "Give the connector a password")
    finds(check, "a database's name is no connection string",
          site.check(site.pg.source("db", database_password="", database_dbname="dbname=postgres")), 1, '"dbname=postgres" does not exist')
    site.worker.configs |= {"config.providers": "env", "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider"}
    finds(check, "a config provider still has them", site.check(config | {"database.password": "${env:PGPASSWORD}"}), 0, "1 of 1")
