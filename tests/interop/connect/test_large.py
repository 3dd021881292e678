"""Large snapshots, transactions and values: nothing is lost after kill -9 or a lost broker, and memory stays bounded."""
import signal
import subprocess
import time

import pytest

from connect_lib import QUICK_GROUPS, STRING, Postgres, Worker, end_offset, throttle_source
from waiting import until

# Each record is only the row's id, so that millions are quick to check.
ONLY_ID = {"key.converter": STRING, "value.converter": STRING, "extended.headers.enabled": "false", "transforms": "a",
           "transforms.a.type": "org.apache.kafka.connect.transforms.ExtractField$Value", "transforms.a.field": "after.id",
           "transforms.a.field.syntax.version": "V2"}


def count_ids(broker, rows):
    """How often each id from 1 to rows is in the topic."""
    counts = bytearray(rows)
    with subprocess.Popen(["kcat", "-b", broker, "-Ceq", "-t", "db.public.t", "-X", "queued.min.messages=10000000"],
                          stdout=subprocess.PIPE) as kcat:
        for line in kcat.stdout:
            counts[int(line) - 1] += 1
    return counts


@pytest.mark.time_limit(1500)
@pytest.mark.parametrize("exactly_once", ["enabled", "disabled"])
@pytest.mark.parametrize("phase", ["snapshot", "transaction"])
def test_interrupted(start_node, port, check, phase, exactly_once, rows=400000):
    node, pg, broker = start_node(*QUICK_GROUPS), Postgres(port + 5), f"127.0.0.1:{port}"
    fill = f"INSERT INTO t SELECT generate_series(1, {rows})"
    pg.sql("CREATE TABLE t (id int);" + (fill if phase == "snapshot" else ""))
    # The quota keeps the source in this phase until the worker is killed.
    throttle_source(broker, rows // 4)
    worker = Worker(broker, port + 2, configs={"exactly.once.source.support": exactly_once, "session.timeout.ms": 6000,
                                               "heartbeat.interval.ms": 500, "offset.flush.interval.ms": 100}).start()
    worker.create("in", pg.source("db") | ONLY_ID)
    if phase == "transaction":
        assert until(pg.streams)
        pg.sql(fill)
    assert until(lambda: end_offset(broker, "db.public.t") > rows // 8, 600), worker.output()
    node.kill()
    time.sleep(2)  # PostgreSQL goes on sending
    peak = worker.peak_mib()
    worker.kill()
    assert node.start()
    check("the kills came in the middle", until(lambda: end_offset(broker, "db.public.t")) < rows)
    throttle_source(broker, None)
    worker.start()
    assert until(pg.slots_have_passed(), 900), worker.output()
    counts, peak = count_ids(broker, rows), max(peak, worker.peak_mib())
    check.equal(f"none of {rows} rows is lost", counts.count(0), 0)
    if exactly_once == "enabled":
        check.equal("none is repeated", counts.count(1), rows)
    check("memory stays below 64 MiB", peak < 64, f"{peak:.0f} MiB")


def test_large_buffer(start_node, port, check):
    rows = 150000  # more than librdkafka queues by default
    start_node(*QUICK_GROUPS)
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql(f"CREATE TABLE t AS SELECT generate_series(1, {rows}) AS id")
    throttle_source(broker, 1000)
    worker = Worker(broker, port + 2, None, configs={"offset.flush.interval.ms": None}).start()
    worker.create("in", pg.source("db", producer_override_buffer_memory=1 << 27) | ONLY_ID)
    read = f'records_read_total{{connector="in",task="0"}} {rows}'
    assert until(lambda: read in worker.call("GET", "/metrics")[1] or "restarts" in worker.output())
    check("buffer.memory is the queue's only limit", "restarts" not in worker.output())


def test_frozen_broker(start_node, port, check):
    rows = 100000
    node, pg, broker = start_node(*QUICK_GROUPS), Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql("CREATE TABLE t AS SELECT 1 AS id")
    worker = Worker(broker, port + 2, None).start()
    worker.create("in", pg.source("db") | ONLY_ID)
    assert until(pg.streams)
    node.server.send_signal(signal.SIGSTOP)
    before = pg.sql(f"BEGIN; INSERT INTO t SELECT generate_series(2, {rows}); SELECT pg_current_wal_insert_lsn(); COMMIT")
    percent = worker.cpu_percent(3)
    check("the worker does not busy-wait", percent < 20, f"{percent:.1f}% of a core")
    check.equal("the slot stays before the rows", pg.sql(f"SELECT confirmed_flush_lsn <= '{before}' FROM pg_replication_slots"), "t")
    check("the status names the cause", until(lambda: "Kafka does not acknowledge" in worker.tasks("in")[0].get("trace", "")))
    node.server.send_signal(signal.SIGCONT)
    assert until(pg.slots_have_passed()), worker.output()
    check.equal("each row arrives once", count_ids(broker, rows).count(1), rows)
    check("the trace is gone", until(lambda: "trace" not in worker.tasks("in")[0]))


def test_value(start_node, port, check, megabytes=100):
    size, limit = megabytes * 1000000, megabytes * 1040000
    start_node(*QUICK_GROUPS, f"message.max.bytes={limit}")
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql(f"CREATE DATABASE copy; CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, repeat('a', {size}))")
    worker = Worker(broker, port + 2).start()
    worker.create("in", pg.source("db"))
    check("a value above the limit fails the task", "max.request.size" in worker.await_state("in", "FAILED")[0]["trace"])
    worker.create("in", pg.source("db", producer_override_max_request_size=limit))
    assert until(pg.streams), worker.output()
    pg.sql(f"INSERT INTO t SELECT g, repeat(g::text, {size}) FROM generate_series(2, 5) g")
    assert until(pg.slots_have_passed(), 300), worker.output()
    check("the source needs less than 8 times the value", worker.peak_mib() < 8 * megabytes, f"{worker.peak_mib():.0f} MiB")
    worker.stop()
    worker.start().create("out", pg.sink("copy", topics="db.public.t"))
    assert until(lambda: [o["offset"]["kafka_offset"] for o in worker.offsets("out")] == [5], 300), worker.output()
    check("so does the sink", worker.peak_mib() < 8 * megabytes, f"{worker.peak_mib():.0f} MiB")
    check.equal("with a higher limit, all values arrive", pg.sql("SELECT id, md5(v) FROM db_public_t ORDER BY id", "copy"),
                pg.sql("SELECT id, md5(v) FROM t ORDER BY id"))
