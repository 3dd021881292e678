"""The exactly-once sources of Kafka's Connect worker deliver each record once and in order, despite kill -9."""
import collections
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from apps_lib import append, at_least, crashed, create, jars, logs_no_error, records, values
from connect_lib import FILE_SOURCE, JSON, POSTGRES_SOURCE, STRING, Worker
from postgres_server import PostgresServer


@pytest.fixture(scope="session")
def debezium():
    return os.path.dirname(jars("debezium"))


@pytest.fixture
def node(namespace, start_node):
    node = start_node()
    yield node
    logs_no_error(node)


@pytest.fixture
def worker(app_libs, debezium, node):
    return Worker(node.bootstrap(), 8083, java=debezium, configs={
        "key.converter": STRING, "value.converter": STRING, "exactly.once.source.support": "enabled",
        "session.timeout.ms": 8000, "heartbeat.interval.ms": 1000, "offset.flush.interval.ms": None}).start()


def test_file(node, worker, scratch, check):
    def read():
        return values(node, "file-lines")

    lines = [f"line {i} of a file that grows" for i in range(9000)]
    create(node, 1, "file-lines")
    append("text", lines[:3000])
    worker.create("file", {"connector.class": FILE_SOURCE, "file": f"{scratch}/text", "topic": "file-lines", "batch.size": "50",
                           "exactly.once.support": "required"})
    assert len(at_least(500, read)) >= 500
    worker.kill()
    append("text", lines[3000:6000])
    worker.start()
    assert len(at_least(3500, read)) >= 3500
    with crashed(node):
        append("text", lines[6000:])
        time.sleep(1)
    check.equal("each line arrives once and in order, despite kill -9 of the worker and of the node", at_least(9000, read), lines)
    check.equal("the task still runs", [task["state"] for task in worker.tasks("file")], ["RUNNING"])


def test_debezium(node, worker, check, updates=2000):
    def read():
        return [(json.loads(m.key()), json.loads(m.value())["after"]) for m in records(node.bootstrap(), "db.public.account")]

    def update(first, end):
        postgres.sql("".join(f"UPDATE account SET n = n + 1, note = 'change {i}' WHERE id = {i * 37 % 100}; SELECT pg_sleep(0.002);\n"
                             for i in range(first, end)))

    postgres = PostgresServer(5433)
    postgres.sql("CREATE TABLE account (id int PRIMARY KEY, n int NOT NULL, note text);"
                 "INSERT INTO account SELECT i, 0, 'made' FROM generate_series(0, 99) i")
    worker.create("db", {
        "connector.class": POSTGRES_SOURCE, "plugin.name": "pgoutput", "exactly.once.support": "required", "database.hostname": "127.0.0.1",
        "database.port": "5433", "database.user": "postgres", "database.password": "none", "database.dbname": "postgres",
        "topic.prefix": "db", "table.include.list": "public.account", "publication.autocreate.mode": "filtered",
        "key.converter": JSON, "value.converter": JSON, "key.converter.schemas.enable": "false", "value.converter.schemas.enable": "false",
        "topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "1"})
    assert len(at_least(100, read)) == 100, worker.output()[-1500:]
    update(0, updates // 2)
    with ThreadPoolExecutor() as pool:
        rest = pool.submit(update, updates // 2, updates)
        time.sleep(1)
        with crashed(node):
            rest.result()
    events, history = at_least(updates + 100, read), collections.defaultdict(list)
    for key, row in events:
        assert key == {"id": row["id"]}
        history[row["id"]].append(row)
    check.equal("the last event of each row is what PostgreSQL has", [history[id][-1] for id in sorted(history)],
                json.loads(postgres.sql("SELECT json_agg(account ORDER BY id) FROM account")))
    check.equal("each change arrives once and in order, despite kill -9 of the node",
                (len(events), [id for id, rows in history.items() if [row["n"] for row in rows] != list(range(len(rows)))]), (updates + 100, []))
    check.equal("the task still runs", [task["state"] for task in worker.tasks("db")], ["RUNNING"])
