"""The PostgreSQL source beside a warm Java worker with Debezium, in one run. Run it on an idle machine:

    tests/run --long tests/bench/test_connect.py [--set rows=100000] [--set warm=2]

The workers take turns. Each reads a snapshot and then a backlog of transactions of 100 rows, `warm` times unmeasured and once
measured. CPU time is the worker's alone, and memory is its peak resident set. It asserts only that all rows arrive.
"""
import os
import subprocess
import time

import pytest

from connect_lib import QUICK_GROUPS, Postgres, Worker, java_plugins  # noqa: F401
from waiting import until

FILL = "INSERT INTO t (name, amount) SELECT 'customer ' || g, g / 100.0 FROM generate_series(1, {}) g;"


def cpu_seconds(pid):
    return time.clock_gettime(~pid << 3 | 2)  # the process's CPU-time clock


def peak_mib(pid):
    return next(int(line.split()[1]) for line in open(f"/proc/{pid}/status") if line.startswith("VmHWM")) / 1024


def measure(worker, broker, topic, count, begin):
    cpu, started = cpu_seconds(worker.process.pid), time.monotonic()
    begin()
    assert until(lambda: end_offset(broker, topic) >= count, 300), worker.output()[-2000:]
    return cpu_seconds(worker.process.pid) - cpu, time.monotonic() - started


def end_offset(broker, topic):
    time.sleep(0.03)
    found = subprocess.run(["kcat", "-b", broker, "-Q", "-t", f"{topic}:0:-1"], capture_output=True, text=True).stdout.split()
    return int(found[-1]) if found else 0


def one_round(worker, pg, broker, name, rows):
    topic = f"{name}.public.t"
    subprocess.run(["kcat", "-b", broker, "-L", "-t", topic, "-X", "allow.auto.create.topics=true"], capture_output=True)
    pg.sql("DROP TABLE IF EXISTS t; CREATE TABLE t (id serial PRIMARY KEY, name text, amount numeric(12,2), "
           "made timestamp DEFAULT now());" + FILL.format(rows))
    snapshot = measure(worker, broker, topic, rows, lambda: worker.create(name, pg.source(name)))
    assert until(lambda: pg.sql("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") == "1")
    worker.call("PUT", f"/connectors/{name}/stop")
    assert until(lambda: pg.sql("SELECT count(*) FROM pg_stat_replication") == "0")
    pg.sql(FILL.format(100) * (rows // 100))
    stream = measure(worker, broker, topic, 2 * rows, lambda: worker.call("PUT", f"/connectors/{name}/resume"))
    return snapshot, stream


@pytest.mark.long
@pytest.mark.time_limit(1500)
def test_source(java_plugins, start_node, port, rows=100000, warm=2):  # noqa: F811
    os.environ["CONNECT_JAVA_OPTS"] = ""  # all of the JIT compiler, and the default collector
    start_node(*QUICK_GROUPS, "log.write.caching=true",  # as Kafka acknowledges; Java's small batches would wait for fsync
               "log.retention.bytes=100000000", "log.segment.bytes=100000000", "log.retention.check.interval.ms=2000")
    pg, broker, results = Postgres(port + 5), f"127.0.0.1:{port}", {}
    for i, (kind, java) in enumerate([("rookery", None), ("java", java_plugins)]):
        worker, started = Worker(broker, port + 2 + i, kind, java, {"offset.flush.interval.ms": None}), time.monotonic()
        worker.start()
        ready, pid = time.monotonic() - started, worker.process.pid
        for n in range(warm + 1):
            if n > 0:
                worker.call("DELETE", f"/connectors/{kind}{n - 1}")
                assert until(lambda: pg.sql("SELECT count(*) FROM pg_stat_replication") == "0")
            snapshot, stream = one_round(worker, pg, broker, f"{kind}{n}", rows)
        time.sleep(1)
        before = cpu_seconds(pid)
        time.sleep(5)
        results[kind] = {"snapshot, CPU µs/row": snapshot[0] / rows * 1e6, "stream, CPU µs/row": stream[0] / rows * 1e6,
                         "snapshot, rows/s": rows / snapshot[1], "stream, rows/s": rows / stream[1], "memory, MiB": peak_mib(pid),
                         "ready, s": ready, "idle CPU, %": (cpu_seconds(pid) - before) / 5 * 100}
        worker.stop()
    for name, ours in results["rookery"].items():
        print(f"# {name:22} rookery {ours:10.2f}  java {results['java'][name]:10.2f}  ratio {ours / results['java'][name]:.3f}")
