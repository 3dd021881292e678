"""The producer of a source task: what it waits for, repeats and splits."""
import collections
import contextlib
import os
import random
import socket
import struct
import subprocess
import threading
from pathlib import Path

import pytest

from cluster import ROOKERY
from connect_lib import FILE_SOURCE, QUICK_GROUPS, STRING, Postgres, Worker, end_offset, read_topic
from waiting import until

PRODUCE, METADATA, INIT_PRODUCER_ID, END_TXN = 0, 3, 22, 26


class Relay:
    """Stands before a node. fault(key) chooses what happens to each request of a source's producer: None, "request" or "response"
    to lose that, "stale" to repeat the first response to the same request, or "late" to close the connection
    and deliver the request after the next Produce."""

    def __init__(self, port, target, fault=lambda key: None):
        self.server, self.target, self.fault = socket.create_server(("127.0.0.1", port)), target, fault
        self.seen, self.late, self.first = collections.Counter(), [], {}
        self.configs = (f"advertised.listeners=PLAINTEXT://127.0.0.1:{port}", *QUICK_GROUPS)
        threading.Thread(target=self.accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.shutdown(socket.SHUT_RDWR)
        self.server.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.server.accept()[0],), daemon=True).start()

    @staticmethod
    def frame(connection):
        size = connection.recv(4, socket.MSG_WAITALL)
        return size + connection.recv(struct.unpack(">i", size)[0], socket.MSG_WAITALL)

    def serve(self, client):
        with contextlib.suppress(OSError, struct.error), client, socket.create_connection(("127.0.0.1", self.target)) as node:
            while request := self.frame(client):
                key = request[5] if request[14:].startswith(b"connector-producer") else None
                fault = None if key is None else self.fault(key)
                self.seen[key, fault] += 1
                if fault == "late":
                    self.late.append(request)
                if fault in ("late", "request"):
                    return
                node.sendall(request)
                response = self.frame(node)
                while key == PRODUCE and self.late:
                    node.sendall(self.late.pop())
                    self.frame(node)
                if fault == "response":
                    return
                if fault == "stale":
                    old = self.first.setdefault(request[12:], response)
                    response = old[:4] + response[4:8] + old[8:]
                client.sendall(response)


def create_topic(broker, name, *more):
    subprocess.run([ROOKERY, "topics", "--bootstrap-server", broker, "--create", "--topic", name, *more], check=True, capture_output=True)


def file_source():
    Path("lines").touch()
    return {"connector.class": FILE_SOURCE, "file": os.path.abspath("lines"), "topic": "t", "value.converter": STRING}


def append(first, count, width=100):
    lines = [f"{n:0{width}}".encode() for n in range(first, first + count)]
    with open("lines", "ab") as f:
        f.write(b"\n".join(lines) + b"\n")
    return lines


def values(broker):
    return [record.value for record in read_topic(broker, "t")]


def test_missing_topic(start_node, port, check):
    start_node(*QUICK_GROUPS, "auto.create.topics.enable=false")
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql("".join(f"CREATE TABLE {t} (id int PRIMARY KEY); INSERT INTO {t} SELECT generate_series(1, 10);" for t in "ab"))
    create_topic(broker, "db.public.a")
    worker = Worker(broker, port + 2).start()
    worker.create("in", pg.source("db"))
    check("the status names the missing topic", until(lambda: "db.public.b: it does not exist" in str(worker.tasks("in"))))
    create_topic(broker, "db.public.b")
    assert until(lambda: end_offset(broker, "db.public.b") >= 10 and pg.streams() and "trace" not in worker.tasks("in")[0])
    check.equal("the snapshot was taken once", [end_offset(broker, f"db.public.{t}") for t in "ab"], [10, 10])


@pytest.mark.parametrize("exactly_once", ["disabled", "enabled"])
def test_small_limit(start_node, port, check, exactly_once):
    start_node(*QUICK_GROUPS)
    broker = f"127.0.0.1:{port}"
    create_topic(broker, "t", "--config", "max.message.bytes=262144")
    lines = append(0, 3000, 1000)
    worker = Worker(broker, port + 2, configs={"exactly.once.source.support": exactly_once}).start()
    worker.create("in", file_source())
    until(lambda: len(values(broker)) >= len(lines) or "FAILED" in str(worker.tasks("in")))
    check("batches are split to fit", values(broker) == lines, worker.tasks("in"))
    append(0, 1, 300000)
    check("a record that cannot fit fails the task", "Raise the topic's max.message.bytes" in worker.await_state("in", "FAILED")[0]["trace"])


@pytest.mark.parametrize("exactly_once", ["disabled", "enabled"])
def test_lost_and_late_requests(start_node, port, check, exactly_once, seed=1):
    chance, broker, lines = random.Random(seed), f"127.0.0.1:{port}", []
    keys = [PRODUCE] + [END_TXN] * (exactly_once == "enabled")
    faults = ["request", "response", "late"]
    with Relay(port + 4, port, lambda key: chance.choice(faults + [None] * (4 if key in keys else 60))) as relay:
        start_node(*relay.configs)
        worker = Worker(broker, port + 2, configs={"exactly.once.source.support": exactly_once}).start()
        worker.create("in", file_source() | {"producer.override.max.request.size": 20000})
        while not all(relay.seen[key, fault] >= 2 for key in keys for fault in faults):
            lines += append(len(lines), 200)
            assert until(lambda: values(broker)[-1:] == lines[-1:]), worker.output()[-2000:]
        check("every record is stored once, in order", values(broker) == lines)
        # The coordinator aborts an open transaction for any InitProducerId, so a late one fences the task.
        restarts = [line for line in worker.output().splitlines() if "restarts in" in line]
        may_be_fenced = relay.seen[INIT_PRODUCER_ID, "late"] * (exactly_once == "enabled")
        check("nothing else restarts the task", len(restarts) <= may_be_fenced, (restarts, relay.seen))


def test_replaced_task(start_node, port, check):
    """A request of the old worker, which stands for a frozen one, arrives after the newer records of its successor."""
    broker, lines = f"127.0.0.1:{port}", append(0, 10)
    with Relay(port + 4, port, lambda key: "late" if key == PRODUCE else None) as relay:
        start_node(*relay.configs)
        create_topic(broker, "t")
        worker = Worker(broker, port + 2, configs={"session.timeout.ms": 3000, "heartbeat.interval.ms": 500}).start()
        worker.create("in", file_source())
        assert until(lambda: relay.late), worker.output()
        worker.kill()
        relay.fault = lambda key: None
        lines += append(10, 10)
        worker.start()
        assert until(lambda: not relay.late and worker.offsets("in")), worker.output()
        check("the broker refuses it", values(broker) == lines, [int(v) for v in values(broker)])


def test_denied_task_id(start_node, port, check):
    start_node(*QUICK_GROUPS, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
    broker, lines = f"127.0.0.1:{port}", append(0, 10)
    acls = [ROOKERY, "acls", "--bootstrap-server", broker, "--add", "--operation", "Write", "--transactional-id", "connect-in-0", "--allow-principal"]
    subprocess.run([*acls, "User:other"], check=True, capture_output=True)
    worker = Worker(broker, port + 2).start()
    worker.create("in", file_source())
    check("a task that could not be fenced names the missing ACL", "--transactional-id connect-in-0" in worker.await_state("in", "FAILED")[0]["trace"])
    done = subprocess.run(worker.command("--check"), capture_output=True, text=True)
    check("so does --check", done.returncode == 1 and "--transactional-id connect-in-0" in done.stdout + done.stderr, done)
    subprocess.run([*acls, "User:ANONYMOUS"], check=True, capture_output=True)
    assert until(lambda: subprocess.run(worker.command("--check"), capture_output=True).returncode == 0)
    worker.call("POST", "/connectors/in/tasks/0/restart")
    check("that ACL suffices", until(lambda: values(broker) == lines), worker.tasks("in"))


def test_stale_broker(start_node, port, check):
    """The only bootstrap address keeps responding, but never learns of the topic."""
    start_node(*QUICK_GROUPS, "auto.create.topics.enable=false")
    broker, lines = f"127.0.0.1:{port}", append(0, 10)
    with Relay(port + 4, port, lambda key: "stale" if key == METADATA else None) as relay:
        worker = Worker(broker, port + 2, configs={"producer.bootstrap.servers": f"127.0.0.1:{port + 4}"}).start()
        worker.create("in", file_source())
        assert until(lambda: any(b"\2t" in request for request in list(relay.first)))
        create_topic(broker, "t")
        check("the producer asks another broker", until(lambda: values(broker) == lines), worker.tasks("in"))
        check("the task has not restarted", "restarts in" not in worker.output())


def test_compression_and_partitions(start_node, port, check):
    start_node(*QUICK_GROUPS, "num.partitions=3")
    broker, lines = f"127.0.0.1:{port}", append(0, 1000)
    worker = Worker(broker, port + 2).start()
    for codec in "gzip", "snappy", "lz4", "zstd":
        worker.create(codec, file_source() | {"topic": codec, "producer.override.compression.type": codec})
        check(f"kcat reads {codec}", until(lambda: sorted(r.value for r in read_topic(broker, codec)) == lines))
        sizes = [path.read_bytes().count(b"0" * 90) for path in Path().rglob(f"{codec}-?/*.log")]
        check("the segments are compressed", len(sizes) == 3 and sum(sizes) < 100, sizes)
    check.equal("records without a key are spread", {r.partition for r in read_topic(broker, codec)}, {0, 1, 2})


def test_many_topics(start_node, port, check, tables=500, rows=20):
    with Relay(port + 4, port) as relay:
        start_node(*relay.configs)
        pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
        pg.sql("".join(f"CREATE TABLE t{i} (id int PRIMARY KEY); INSERT INTO t{i} VALUES (0);" for i in range(tables)))
        worker = Worker(broker, port + 2).start()
        worker.create("in", pg.source("db"))
        assert until(pg.streams, 300) and until(pg.slots_have_passed())
        relay.seen.clear()
        pg.sql("BEGIN;" + "".join(f"INSERT INTO t{i} VALUES ({n + 1});" for n in range(rows) for i in range(tables)) + "COMMIT;")
        assert until(pg.slots_have_passed(), 300)
        check.equal("the topics have their rows", {end_offset(broker, f"db.public.t{i}") for i in range(0, tables, 50)}, {rows + 1})
        check("a request carries many topics", relay.seen[PRODUCE, None] < tables * rows / 20, relay.seen)
        check("all topics are tracked", until(lambda: len(worker.call("GET", "/connectors/in/topics")[1]["in"]["topics"]) == tables))


@pytest.mark.parametrize("exactly_once", ["disabled", "enabled"])
def test_broker_restart(start_node, port, check, exactly_once):
    node, broker, lines = start_node(*QUICK_GROUPS), f"127.0.0.1:{port}", append(0, 100)
    worker = Worker(broker, port + 2, configs={"exactly.once.source.support": exactly_once, "session.timeout.ms": 60000}).start()
    worker.create("in", file_source())
    assert until(lambda: values(broker) == lines)
    node.kill()
    lines += append(100, 100)
    check("the log shows the outage", until(lambda: "Task in-0 is waiting" in worker.output()))
    node.start()
    check("the task continues where it was", until(lambda: values(broker) == lines) and "restarts in" not in worker.output())
