"""connect_lib.py: Connect workers (rookery's and Java's), PostgreSQL, and a reader of topics."""
import json
import os
import re
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

from cluster import INTEROP, ROOKERY, libs
from postgres_server import PostgresServer
from waiting import until

JSON = "org.apache.kafka.connect.json.JsonConverter"
STRING = "org.apache.kafka.connect.storage.StringConverter"
BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter"
FILE_SOURCE = "org.apache.kafka.connect.file.FileStreamSourceConnector"
FILE_SINK = "org.apache.kafka.connect.file.FileStreamSinkConnector"
POSTGRES_SOURCE = "io.debezium.connector.postgresql.PostgresConnector"
DEBEZIUM_SINK = "io.debezium.connector.jdbc.JdbcSinkConnector"
CONFLUENT_SINK = "io.confluent.connect.jdbc.JdbcSinkConnector"
SIGNAL_TABLE = "CREATE TABLE signals (id varchar(42) PRIMARY KEY, type varchar(32) NOT NULL, data varchar(2048));"
# Broker configs that make groups form and fail over quickly.
QUICK_GROUPS = ("group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=500", "offsets.topic.num.partitions=2",
                "transaction.state.log.num.partitions=2")


@pytest.fixture(scope="session")
def java_plugins() -> str:
    """Downloads Java's worker and its plugins, and returns the plugin.path."""
    libs()
    return subprocess.check_output([os.path.join(INTEROP, "kafka/connect-plugins")], text=True).strip()


class Worker:
    """A worker with its files in the current directory. It is distributed unless group is None, and Java's if java is the
    plugin.path. Configs with the value None are left out."""

    def __init__(self, bootstrap: str, port: int, group: str | None = "connect", java: str | None = None,
                 configs: dict[str, Any] | None = None) -> None:
        self.port, self.java, self.group, self.url = port, java, group, f"http://127.0.0.1:{port}"
        self.properties, self.log = os.path.abspath(f"worker-{port}.properties"), os.path.abspath(f"worker-{port}.log")
        self.process: subprocess.Popen[bytes] | None = None
        self.configs = {"bootstrap.servers": bootstrap, "listeners": self.url, "key.converter": JSON, "value.converter": JSON,
                        "offset.flush.interval.ms": 1000, "rookery.allowed.paths": os.getcwd(), "plugin.path": java,
                        "plugin.discovery": "service_load", "scheduled.rebalance.max.delay.ms": 0}
        if group is None:
            self.configs["offset.storage.file.filename"] = os.path.abspath("offsets")
        else:
            self.configs |= {"group.id": group, "offset.storage.partitions": 3, "status.storage.partitions": 2}
            for store in "config", "offset", "status":
                self.configs |= {f"{store}.storage.topic": f"{group}-{store}", f"{store}.storage.replication.factor": 1}
        self.configs |= configs or {}

    def command(self, *arguments: str) -> list[str]:
        with open(self.properties, "w") as f:
            f.writelines(f"{key}={value}\n" for key, value in self.configs.items() if value is not None)
        if not self.java:
            return [ROOKERY, "connect", self.properties, *arguments]
        main = "ConnectStandalone" if self.group is None else "ConnectDistributed"
        return ["java", "-Xmx512m", "-XX:-UsePerfData", "-Duser.timezone=UTC", "-Dfile.encoding=UTF-8",
                *os.environ.get("CONNECT_JAVA_OPTS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC").split(),
                "-Dlog4j2.configurationFile=" + os.path.join(INTEROP, "kafka/log4j2.properties"), "-cp", libs() + "/*",
                "org.apache.kafka.connect.cli." + main, self.properties, *arguments]

    def start(self, *arguments: str, wait: bool = True) -> "Worker":
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(self.command(*arguments), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        if wait:
            until(lambda: self.process.poll() is not None or self.is_healthy(), 240)
            assert self.is_healthy(), self.output()[-3000:]
        return self

    def is_healthy(self) -> bool:
        try:
            return self.call("GET", "/health")[0] == 200
        except OSError:
            return False

    def stop(self) -> int:
        self.process.terminate()
        return self.process.wait(120)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def cpu_seconds(self) -> float:
        return time.clock_gettime(~self.process.pid << 3 | 2)  # the process's CPU-time clock

    def cpu_percent(self, seconds: float) -> float:
        """Its share of a core over the next seconds, after two more to settle."""
        time.sleep(2)
        before, started = self.cpu_seconds(), time.monotonic()
        time.sleep(seconds)
        return (self.cpu_seconds() - before) / (time.monotonic() - started) * 100

    def peak_mib(self) -> float:
        with open(f"/proc/{self.process.pid}/status") as f:
            return next(int(line.split()[1]) for line in f if line.startswith("VmHWM")) / 1024

    def output(self) -> str:
        with open(self.log, errors="replace") as f:
            return f.read()

    def call(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> tuple[int, Any]:
        """The status and the body, which is parsed if it is JSON. A body of bytes is sent as it is."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, {"Content-Type": "application/json", **(headers or {})},
                                         method=method)
        try:
            response = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            text = response.read().decode()
            return response.status, json.loads(text) if text and "json" in response.headers.get("Content-Type", "") else text

    def create(self, name: str, config: dict[str, Any]) -> None:
        status, body = self.call("PUT", f"/connectors/{name}/config", config)
        assert status in (200, 201), body

    def tasks(self, name: str) -> list[dict[str, Any]]:
        status, body = self.call("GET", f"/connectors/{name}/status")
        return body["tasks"] if status == 200 else []

    def await_state(self, name: str, state: str = "RUNNING", count: int = 1) -> list[dict[str, Any]]:
        assert until(lambda: [t["state"] for t in self.tasks(name)] == [state] * count), (self.tasks(name), self.output()[-3000:])
        return self.tasks(name)

    def offsets(self, name: str) -> list[dict[str, Any]]:
        return self.call("GET", f"/connectors/{name}/offsets")[1].get("offsets", [])


class Postgres(PostgresServer):
    """With the queries and connector configs that tests share."""

    def session(self) -> Callable[[str], None]:
        """A function that runs statements without output in one connection."""
        psql = subprocess.Popen(self.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

        def run(text: str) -> None:
            print(text, "SELECT 1;", sep="\n", file=psql.stdin, flush=True)
            assert psql.stdout.readline() == "1\n"
        return run

    def rows(self, table: str, database: str = "postgres", where: str = "true") -> list[dict[str, Any]]:
        """Ordered by the first column; none if the table does not exist."""
        if not self.sql(f"SELECT to_regclass($name${table}$name$)", database):
            return []
        return json.loads(self.sql(f"SELECT json_agg(r) FROM (SELECT * FROM {table} WHERE {where} ORDER BY 1) r", database) or "[]")

    def streams(self) -> int:
        """The number of clients that have caught up with their slots."""
        return int(self.sql("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"))

    def slots_have_passed(self) -> Callable[[], bool]:
        """A condition: all slots have confirmed everything that was written before this call."""
        end = self.sql("SELECT pg_current_wal_insert_lsn(); COMMENT ON SCHEMA public IS 'moves the WAL on'")
        return lambda: time.sleep(0.1) or self.sql(f"SELECT bool_and(confirmed_flush_lsn > '{end}') FROM pg_replication_slots "
                                                   "WHERE NOT temporary") == "t"

    def signal(self, tables: Any = (), condition: str | None = None, kind: str = "execute-snapshot", **more: str) -> None:
        """Inserts into SIGNAL_TABLE. Underscores in the keyword arguments stand for hyphens."""
        data = {"data-collections": tables, **{key.replace("_", "-"): value for key, value in more.items()}}
        if condition:
            data["additional-conditions"] = [{"data-collection": table, "filter": condition} for table in tables]
        self.sql(f"INSERT INTO signals VALUES (gen_random_uuid(), '{kind}', $data${json.dumps(data)}$data$)")

    def source(self, prefix: str, **configs: Any) -> dict[str, Any]:
        """A source connector's config. Underscores in the keyword arguments stand for dots."""
        return {"connector.class": POSTGRES_SOURCE, "database.hostname": "127.0.0.1", "database.port": self.port,
                "database.user": "postgres", "database.password": "any", "database.dbname": "postgres", "plugin.name": "pgoutput",
                "topic.prefix": prefix, "slot.name": prefix, **dotted(configs)}

    def sink(self, database: str, **configs: Any) -> dict[str, Any]:
        """The config of a sink that keeps a copy of captured tables."""
        return {"connector.class": DEBEZIUM_SINK, "connection.url": f"jdbc:postgresql://127.0.0.1:{self.port}/{database}",
                "connection.username": "postgres", "connection.password": "any", "insert.mode": "upsert", "delete.enabled": "true",
                "primary.key.mode": "record_key", "schema.evolution": "basic", **dotted(configs)}


def dotted(configs: dict[str, Any]) -> dict[str, Any]:
    return {key.replace("_", "."): value for key, value in configs.items()}


@dataclass
class Record:
    partition: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]

    def payload(self) -> Any:
        value = None if self.value is None else json.loads(self.value)
        return value["payload"] if isinstance(value, dict) and "schema" in value else value


def read_topic(bootstrap: str, topic: str, isolation: str = "read_committed") -> list[Record]:
    """All records of a topic, through kcat; none if it does not exist. kcat joins the headers, so their values must
    not contain a line feed or text of the form ",name="."""
    done = subprocess.run(["kcat", "-b", bootstrap, "-C", "-t", topic, "-eq", "-X", f"isolation.level={isolation}", "-X",
                           "fetch.wait.max.ms=20", "-X", "receive.message.max.bytes=1000000000", "-X",
                           "queued.max.messages.kbytes=2000000", "-X", "queued.min.messages=10000000",
                           "-f", "%p %K %S %h\\n%k%s"], capture_output=True)
    data, at, records = done.stdout, 0, []
    while at < len(data):
        end = data.index(b"\n", at)
        partition, key_len, value_len, headers = data[at:end].split(b" ", 3)
        parts, at = [], end + 1
        for length in int(key_len), int(value_len):
            parts.append(None if length < 0 else data[at:at + length])
            at += max(length, 0)
        pairs = [pair.split(b"=", 1) for pair in re.split(rb",(?=[\w.-]+=)", headers) if pair]
        records.append(Record(int(partition), *parts, [(name.decode(), value) for name, value in pairs]))
    return records


def payloads(bootstrap: str, topic: str) -> list[Any]:
    return [record.payload() for record in read_topic(bootstrap, topic) if record.value is not None]


def stale_rows(events: list[Any]) -> list[Any]:
    """The rows of snapshots that follow a newer change. The table has the key id, and a column v that each change raises."""
    least, stale = {}, []
    for event in events:
        row = event["after"] or event["before"]
        if event["op"] == "r" and row["v"] < least.get(row["id"], 0):
            stale.append(row)
        least[row["id"]] = max(least.get(row["id"], 0), row["v"] + (event["op"] == "d"))
    return stale


def list_topics(bootstrap: str) -> list[str]:
    return [topic["topic"] for topic in json.loads(subprocess.check_output(["kcat", "-b", bootstrap, "-LJ"]))["topics"]]


def end_offset(bootstrap: str, topic: str) -> int:
    """Of partition 0, including open transactions; 0 if it has no leader."""
    found = subprocess.run(["kcat", "-b", bootstrap, "-Q", "-t", f"{topic}:0:-1", "-X", "isolation.level=read_uncommitted"],
                           capture_output=True, text=True).stdout.split()
    return max(int(found[-1]), 0) if found else 0


def throttle_source(bootstrap: str, bytes_per_second: int | None) -> None:
    """Sets or removes a quota for the producer of the connector "in"."""
    change = ["--add-config", f"producer_byte_rate={bytes_per_second}"] if bytes_per_second else ["--delete-config", "producer_byte_rate"]
    subprocess.run([ROOKERY, "configs", "--bootstrap-server", bootstrap, "--alter", "--client", "connector-producer-in-0", *change],
                   check=True, capture_output=True)
