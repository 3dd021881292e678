"""Set-ups that worked with earlier releases. These cases also pass with ROOKERY_BUILD set to such a release."""
from pathlib import Path

from connect_lib import CONFLUENT_SINK, Worker
from test_source_check import UNWRAP, finds, site  # noqa: F401
from waiting import until


def test_check_without_brokers(site, check):  # noqa: F811
    site.node.kill()
    site.worker = Worker(site.broker, site.worker.port, group=None)
    Path("offsets").mkdir()  # unreadable, even for root
    for config in site.pg.source("db"), site.pg.sink("postgres", topics_regex="t.*"):
        finds(check, config["connector.class"], site.check(config), 0, "1 of 1")


def test_check_of_running_connectors(site, check):  # noqa: F811
    site.stream(**UNWRAP)
    site.pg.sql("CREATE DATABASE copy")
    site.pg.sql("CREATE TABLE db_public_t (id int PRIMARY KEY, n int)", "copy")
    site.worker.create("out", site.pg.sink("copy", topics="db.public.t,idle", schema_evolution="none"))
    assert until(lambda: site.pg.rows("db_public_t", "copy"))
    finds(check, "an idle topic needs no table", site.check(), 0, "2 of 2")


def test_variables(site, check, monkeypatch):  # noqa: F811
    site.pg.sql("CREATE SCHEMA other")
    with monkeypatch.context() as patch:
        for name, value in {"PGOPTIONS": "-c search_path=other", "PGAPPNAME": "mine"}.items():
            patch.setenv(name, value)
        site.worker.start()
    site.stream(table_include_list="public.t")
    check.equal("PGAPPNAME", site.pg.sql("SELECT DISTINCT application_name FROM pg_stat_replication"), "mine")
    site.worker.create("out", {"connector.class": CONFLUENT_SINK, "topics": "db.public.t", "table.name.format": "t", "auto.create": True,
                               "connection.url": site.pg.sink("postgres")["connection.url"], "connection.user": "postgres", **UNWRAP})
    check("PGOPTIONS", until(lambda: site.pg.rows("other.t")))


def test_pcre_syntax(site, check):  # noqa: F811
    site.stream(table_include_list=r"(?P<schema>PUBLIC)\.\N")
    check.equal("a pattern that Java refuses", site.ids(), [1])
