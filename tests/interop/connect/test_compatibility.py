"""Set-ups that worked with earlier releases, and the patterns of theirs that are refused."""
import subprocess
from pathlib import Path

from connect_lib import CONFLUENT_SINK, FILE_SINK, Worker
from test_access import make_certificate
from test_producer import append, file_source, values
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


def test_revocation_list(start_node, port, check):
    make_certificate("server")
    Path("index").touch()
    Path("ca.cnf").write_text("[c]\ndatabase=index\ncertificate=server.crt\nprivate_key=server.pem\ndefault_md=sha256\ndefault_crl_days=1\n")
    for step in "-gencrl -out empty.crl", "-revoke server.crt", "-gencrl -out revoked.crl":
        subprocess.run(f"openssl ca -config ca.cnf -name c {step}".split(), check=True, capture_output=True)
    broker, secure = f"127.0.0.1:{port}", f"127.0.0.1:{port + 4}"
    listeners = f"listeners=PLAINTEXT://{broker},SSL://{secure}"
    start_node(f"{listeners},CONTROLLER://127.0.0.1:{port + 1}", "advertised." + listeners, "ssl.keystore.type=PEM",
               "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT", f"ssl.keystore.location={Path.cwd()}/server.pem")
    worker = Worker(broker, port + 2, group=None, configs={"producer.bootstrap.servers": secure, "producer.security.protocol": "SSL",
                                                           "producer.ssl.ca.location": "server.crt", "producer.ssl.crl.location": "revoked.crl"})
    lines = append(0, 1)
    worker.start().create("in", file_source())
    until(lambda: values(broker) or "handshake" in worker.output().partition("Starting task")[2])
    check("a revoked broker gets no records", not values(broker) and "handshake" in worker.output(), worker.output()[-300:])
    worker.kill()
    worker.configs["producer.ssl.crl.location"] = "empty.crl"
    worker.start().create("in", file_source())
    check("a valid one does", until(lambda: values(broker) == lines))


def test_patterns_are_javas(start_node, port, check):
    start_node()
    worker = Worker(f"127.0.0.1:{port}", port + 2, group=None).start()
    for pattern, status, words in (r"t\p{Digit}+", 201, ""), ("t[[:digit:]]+", 400, "no POSIX classes"), ("(?P<name>t)", 400, "Invalid regex"):
        got, body = worker.call("PUT", "/connectors/out/config", {"connector.class": FILE_SINK, "file": "out", "topics.regex": pattern})
        check(f"{pattern} gets {status}", got == status and words in str(body), body)
