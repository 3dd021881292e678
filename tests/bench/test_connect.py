"""The PostgreSQL source beside a warm Java worker with Debezium, in one run. Run it on an idle machine:

    tests/run tests/bench/test_connect.py [--set rows=200000] [--set warm=3] [--set rounds=3] [--set tuned=1]

The workers take turns. In each round, one reads a snapshot, and then a backlog of transactions of 100 rows. The first `warm`
rounds do not count, and each figure is the median of the others. CPU time is the worker's alone, and memory is its peak
resident set. The clock runs from the first record in the topic to the last, so a connector's start does not count.
"""
import os
import statistics
import time

import pytest

from connect_lib import QUICK_GROUPS, Postgres, Worker, java_plugins  # noqa: F401
from waiting import until

FILL = "INSERT INTO t (name, amount) SELECT 'customer ' || g, g / 100.0 FROM generate_series(1, {}) g;"
# Java's defaults favor neither throughput nor latency. These are the usual changes; rookery gets them too.
TUNED = {"producer.override.batch.size": 500000, "poll.interval.ms": 10}


def written_bytes(pid):
    return next(int(line.split()[1]) for line in open(f"/proc/{pid}/io") if line.startswith("write_bytes"))


class Round:
    """One connector on a new table, slot and topic."""

    def __init__(self, worker, pg, node, client, name):
        self.worker, self.pg, self.node, self.client, self.name, self.topic = worker, pg, node, client, name, name + ".public.t"
        assert client.create(self.topic) == 0 and client.wait_leader(self.topic)
        pg.sql("CREATE TABLE t (id serial PRIMARY KEY, name text, amount numeric(12,2), made timestamp DEFAULT now())")

    def count(self):
        return self.client.end(self.topic)

    def measure(self, phase, first, end):
        def sample():
            return self.count(), time.monotonic(), self.worker.cpu_seconds(), written_bytes(self.node.server.pid)

        assert until(lambda: self.count() > first), self.worker.output()[-2000:]
        before = sample()
        assert until(lambda: self.count() >= end, 600), self.worker.output()[-2000:]
        rows, seconds, cpu, written = (b - a for a, b in zip(before, sample()))
        return {f"{phase}, CPU µs/row": cpu / rows * 1e6, f"{phase}, rows/s": rows / seconds, f"{phase}, disk bytes/row": written / rows}

    def await_disconnect(self):
        assert until(lambda: self.pg.sql("SELECT count(*) FROM pg_stat_replication") == "0")

    def throughput(self, rows, configs):
        self.pg.sql(FILL.format(rows))
        self.worker.create(self.name, self.pg.source(self.name) | configs)
        snapshot = self.measure("snapshot", 0, rows)
        assert until(self.pg.streams)
        self.worker.call("PUT", f"/connectors/{self.name}/stop")
        self.await_disconnect()
        self.pg.sql(FILL.format(100) * (rows // 100))
        self.worker.call("PUT", f"/connectors/{self.name}/resume")
        return snapshot | self.measure("stream", rows, 2 * rows)

    def latency(self, samples=200):
        """From a single row's INSERT to its record's arrival at a waiting consumer."""
        session, times = self.pg.session(), []
        for i in range(samples):
            time.sleep(0.007 * (1 + i % 10))
            self.client.send_fetch(self.topic, self.count(), wait_ms=10000, min_bytes=1)
            started = time.monotonic()
            session(FILL.format(1))
            self.client.answer()
            times.append((time.monotonic() - started) * 1000)
        return {"median latency, ms": statistics.median(times), "p99 latency, ms": statistics.quantiles(times, n=100)[98]}

    def close(self):
        self.worker.call("DELETE", f"/connectors/{self.name}")
        self.await_disconnect()
        self.pg.sql(f"SELECT pg_drop_replication_slot('{self.name}'); DROP TABLE t")
        self.client.delete_topic(self.topic)


@pytest.mark.time_limit(2400)
def test_source(java_plugins, start_node, connect, port, check, rows=200000, warm=3, rounds=3, tuned=0):  # noqa: F811
    os.environ["CONNECT_JAVA_OPTS"] = ""  # all of the JIT compiler, and the default collector
    # The broker acknowledges as Kafka does. Otherwise Java's small batches would each wait for an fsync.
    node = start_node(*QUICK_GROUPS, "log.write.caching=true", "log.segment.delete.delay.ms=0")
    pg, client, results = Postgres(port + 5), connect(node), {}
    configs = {"offset.flush.interval.ms": None, "offset.storage.partitions": None, "status.storage.partitions": None}
    for i, (kind, java) in enumerate([("rookery", None), ("java", java_plugins)]):
        started, measured = time.monotonic(), []
        worker = Worker(f"127.0.0.1:{port}", port + 2 + i, kind, java, configs).start()
        figures = results[kind] = {"ready, s": time.monotonic() - started}
        for n in range(warm + rounds):
            one = Round(worker, pg, node, client, f"{kind}{n}")
            measured.append(one.throughput(rows, TUNED if tuned else {}))
            if n == warm + rounds - 1:
                figures |= one.latency() | {"idle source, CPU %": worker.cpu_percent(20)}
            one.close()
        figures |= {name: statistics.median(m[name] for m in measured[warm:]) for name in measured[0]}
        figures |= {"no connector, CPU %": worker.cpu_percent(20), "memory, MiB": worker.peak_mib()}
        worker.stop()
    ours, ratios = results["rookery"], {name: results["rookery"][name] / theirs for name, theirs in results["java"].items()}
    for name in ours:
        print(f"# {name:25} rookery {ours[name]:10.2f}  java {results['java'][name]:10.2f}  ratio {ratios[name]:.3f}")
    for phase in "snapshot", "stream":
        check(f"{phase}: at most a fifth of Java's CPU", ratios[f"{phase}, CPU µs/row"] <= 0.2)
        check(f"{phase}: at least twice its throughput", ratios[f"{phase}, rows/s"] >= 2)
    check("at most a tenth of its memory", ratios["memory, MiB"] <= 0.1)
    check("ready in 0.5 s", ours["ready, s"] <= 0.5)
    check("less than 0.1% of a core when idle", max(ours["idle source, CPU %"], ours["no connector, CPU %"]) < 0.1)
