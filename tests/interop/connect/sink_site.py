"""A worker and a database for the tests of the PostgreSQL sink."""
import json
import subprocess

from connect_lib import CONFLUENT_SINK, Postgres, Worker, dotted
from waiting import until

TOLERANT = {"errors_tolerance": "all", "errors_deadletterqueue_topic_name": "dead", "errors_deadletterqueue_topic_replication_factor": 1}


def struct(fields):
    """JsonConverter's text for a struct. A field's value is a number, a string, or a schema with a value."""
    if fields is None:
        return ""
    typed = {name: v if isinstance(v, tuple) else ({"type": "int32" if isinstance(v, int) else "string"}, v) for name, v in fields.items()}
    return json.dumps({"schema": {"type": "struct", "fields": [{"optional": True, "field": name, **s} for name, (s, _) in typed.items()]},
                       "payload": {name: value for name, (_, value) in typed.items()}})


class Site:
    def __init__(self, port):
        self.pg, self.broker = Postgres(port + 5), f"127.0.0.1:{port}"
        self.worker, self.counts = Worker(self.broker, port + 2, configs={"offset.flush.interval.ms": 100}).start(), {}

    def send(self, topic, *records):
        """A record is a key's id and the value's fields."""
        subprocess.run(["kcat", "-b", self.broker, "-PZ", "-K", "\t", "-t", topic], check=True, text=True,
                       input="".join(f"{struct({'id': key})}\t{struct(value)}\n" for key, value in records))
        self.counts[topic] = self.counts.get(topic, 0) + len(records)

    def create(self, topic, **configs):
        self.worker.create(topic, {"connector.class": CONFLUENT_SINK, "topics": topic, "connection.user": "postgres",
                                   "connection.url": f"jdbc:postgresql://127.0.0.1:{self.pg.port}/postgres", "pk.mode": "record_key",
                                   "insert.mode": "upsert", **dotted(configs)})

    def create_debezium(self, topic, **configs):
        self.worker.create(topic, self.pg.sink("postgres", topics=topic, **configs))

    def rows(self, topic, table=None):
        """The table once the connector has committed all records."""
        until(lambda: [o["offset"]["kafka_offset"] for o in self.worker.offsets(topic)] == [self.counts[topic]]
              or any(t["state"] == "FAILED" for t in self.worker.tasks(topic)))
        assert not any("trace" in t for t in self.worker.tasks(topic)), self.worker.tasks(topic)
        return self.pg.rows(table or topic)

    def failure(self, name):
        """The trace of a task that must fail."""
        until(lambda: [t["state"] for t in self.worker.tasks(name)] == ["FAILED"]
              or [o["offset"]["kafka_offset"] for o in self.worker.offsets(name)] == [self.counts.get(name)])
        return "".join(t["trace"] for t in self.worker.tasks(name) if t["state"] == "FAILED")

    def metric(self, name, connector):
        lines = self.worker.call("GET", "/metrics")[1].splitlines()
        return sum(int(line.split()[-1]) for line in lines if line.startswith(f'rookery_connect_task_{name}{{connector="{connector}"'))
