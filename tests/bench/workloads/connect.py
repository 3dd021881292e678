"""The PostgreSQL source. The kafka column is a Java worker with Debezium.

In each round, the worker reads a snapshot, and then a backlog of transactions of 100 rows. Three rounds warm it up, and each
figure is the median of three more. CPU time is the worker's alone, and memory is its peak resident set. The clock runs from
the first record in the topic to the last, so a connector's start does not count."""
import contextlib
import os
import statistics
import time

from avro_lib import Registry, converters
from cluster import INTEROP, sh
from connect_lib import JSON, QUICK_GROUPS, Postgres, Worker
from table import Figure, Goal, workload
from waiting import until

WORKER_PORT, POSTGRES_PORT = 8083, 5432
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
            return self.count(), time.monotonic(), self.worker.cpu_seconds(), written_bytes(self.node.process.pid)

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


def java_plugins():
    return sh(f"{INTEROP}/kafka/connect-plugins").strip()


def start_all(t):
    os.environ["CONNECT_JAVA_OPTS"] = ""  # all of the JIT compiler, and the default collector
    # The broker acknowledges as Kafka does. Otherwise Java's small batches would each wait for an fsync.
    broker = t.start(*QUICK_GROUPS, kind="caching")
    os.chmod(".", 0o711)  # PostgreSQL runs as another user.
    t.enter_context(contextlib.chdir(broker.folder))
    pg, client = Postgres(POSTGRES_PORT), t.enter_context(broker.connect())
    t.callback(pg.crash)
    configs = {"offset.flush.interval.ms": None, "offset.storage.partitions": None, "status.storage.partitions": None}
    plugins, began = java_plugins() if t.kind == "kafka" else None, time.monotonic()
    process = Worker(broker.address, WORKER_PORT, t.kind, plugins, configs).start()
    t.callback(process.stop)
    return process, pg, broker, client, time.monotonic() - began


def figure(name, *goals):
    return Figure(name, "", name, goals)


def phase_figures(phase):
    return (figure(f"{phase}, CPU µs/row", Goal(0.2, "kafka")), figure(f"{phase}, rows/s", Goal(2, "kafka", at_least=True)),
            figure(f"{phase}, disk bytes/row"))


@workload("The PostgreSQL source; the kafka column is Debezium",
          (*phase_figures("snapshot"), *phase_figures("stream"), figure("median latency, ms"), figure("p99 latency, ms"),
           figure("memory, MiB", Goal(0.1, "kafka")), figure("ready, s", Goal(0.5)), figure("idle source, CPU %", Goal(0.1)),
           figure("no connector, CPU %", Goal(0.1))), ("rookery", "kafka"), parameters={"worker": ["default", "tuned"]}, nodes=0, repeat=1,
          download=lambda kinds: "kafka" in kinds and java_plugins())
def postgres_source(t, worker):
    process, pg, broker, client, ready = start_all(t)
    rounds, measured, results = t.count(3), [], {"ready, s": ready}
    for n in range(2 * rounds):
        one = Round(process, pg, broker.node, client, t.new_name())
        measured.append(one.throughput(100 * max(200, t.count(2000)), TUNED if worker == "tuned" else {}))
        if n == 2 * rounds - 1:
            results |= one.latency(max(2, t.count(200))) | {"idle source, CPU %": process.cpu_percent(t.seconds(20))}
        one.close()
    results |= {name: statistics.median(m[name] for m in measured[rounds:]) for name in measured[0]}
    return results | {"no connector, CPU %": process.cpu_percent(t.seconds(20)), "memory, MiB": process.peak_mib()}


@workload("Changes spread over many tables; the kafka column is Debezium",
          (figure("CPU µs/row", Goal(1 / 3, "kafka")), figure("rows/s", Goal(1, "kafka", at_least=True)), figure("disk bytes/row"),
           figure("memory, MiB")), ("rookery", "kafka"), parameters={"tables": [500, 2000]}, nodes=0, repeat=1,
          download=lambda kinds: "kafka" in kinds and java_plugins())
def postgres_tables(t, tables):
    """In each round, one transaction inserts into all tables in turn. The clock runs from its commit until every topic has its rows."""
    process, pg, broker, client, _ = start_all(t)
    rounds, each, measured = t.count(3), max(1, t.count(50000) // tables), []
    pg.sql("".join(f"CREATE TABLE t{i} (id int PRIMARY KEY, name text, amount numeric(12,2));" for i in range(tables)))
    topics = [f"db.public.t{i}" for i in range(tables)]
    assert all(client.create(topic) == 0 for topic in topics)
    process.create("in", pg.source("db") | {"poll.interval.ms": 10, "snapshot.mode": "no_data"})
    assert until(pg.streams, 600), process.output()[-2000:]

    def sample():
        return time.monotonic(), process.cpu_seconds(), written_bytes(broker.node.process.pid)

    for n in range(2 * rounds):
        inserts = "".join(f"INSERT INTO t{i} VALUES (g, 'customer ' || g, g / 100.0);" for i in range(tables))
        pg.sql(f"DO $$BEGIN FOR g IN {n * each + 1}..{(n + 1) * each} LOOP {inserts} END LOOP; END$$")
        before = sample()
        for topic in reversed(topics):
            assert until(lambda: client.end(topic) >= (n + 1) * each, 600), process.output()[-2000:]
        seconds, cpu, written = ((b - a) / (each * tables) for a, b in zip(before, sample()))
        measured.append({"CPU µs/row": cpu * 1e6, "rows/s": 1 / seconds, "disk bytes/row": written})
    return {name: statistics.median(m[name] for m in measured[rounds:]) for name in measured[0]} | {"memory, MiB": process.peak_mib()}


@workload("The PostgreSQL source's CPU time for a row with Avro, as a share of that with JSON",
          tuple(figure(f"{phase}, Avro / {other}", Goal(1)) for phase in ("snapshot", "stream") for other in ("JSON", "JSON without schemas")),
          ("rookery",), nodes=0, repeat=1)
def postgres_avro(t):
    process, pg, broker, client, _ = start_all(t)
    registry = Registry()
    t.callback(registry.shutdown)
    formats = {"Avro": converters(registry.url), "JSON": {},
               "JSON without schemas": {f"{part}.converter{key}": value for part in ("key", "value")
                                        for key, value in (("", JSON), (".schemas.enable", "false"))}}
    measured = {name: [] for name in formats}
    for name in list(formats) * t.count(3):
        one = Round(process, pg, broker.node, client, t.new_name())
        measured[name].append(one.throughput(100 * max(1000, t.count(2000)), formats[name]))
        one.close()

    def cost(name, phase):
        return statistics.median(m[f"{phase}, CPU µs/row"] for m in measured[name])

    return {f"{phase}, Avro / {other}": cost("Avro", phase) / cost(other, phase) for phase in ("snapshot", "stream") for other in list(formats)[1:]}
