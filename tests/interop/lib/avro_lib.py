"""avro_lib.py: a schema registry with faults for tests, and connectors that convert between files and topics."""
import http.server
import json
import os
import ssl
import struct
import sys
import threading
import urllib.parse
from typing import Any

from raw import batch

AVRO = "io.confluent.connect.avro.AvroConverter"
# A source sends the lines of NAME.in as records, and a sink appends its records to NAME.out.
PROGRAM = """
import json, sys
name = json.loads(input())["config"]["name"]
if sys.argv[1] == "source":
    print(open(f"../{name}.in").read(), end="", flush=True)
for line in sys.stdin:
    if json.loads(line)["type"] == "record":
        with open(f"../{name}.out", "a") as out:
            out.write(line)
    elif sys.argv[1] == "sink":
        print('{"type": "flushed"}', flush=True)
"""


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, response = self.server.respond(self.path, self.headers.get("Authorization"), body)
        text = json.dumps(response).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_POST = do_GET

    def log_message(self, *_: Any) -> None:
        pass


class Registry(http.server.ThreadingHTTPServer):
    """It accepts any schema. A schema's GUID is its ID as a 128-bit number. /token issues the required bearer token."""

    def __init__(self, tls: ssl.SSLContext | None = None, authorization: str | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url, self.authorization = f"http{'s' if tls else ''}://127.0.0.1:{self.server_port}", authorization
        self.schemas, self.subjects, self.requests, self.lock = [], {}, [], threading.Lock()
        self.fault: int | None = None  # the status of all responses
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def add(self, subject: str, schema: Any, /, **more: Any) -> bytes:
        """Returns the prefix of data with that schema."""
        entry = {"schema": schema if isinstance(schema, str) else json.dumps(schema), **more}
        with self.lock:
            for known in self.schemas, self.subjects.setdefault(subject, []):
                known += [] if entry in known else [entry]
        return struct.pack(">bi", 0, self.schemas.index(entry) + 1)

    def text_of(self, data: bytes) -> str:
        return self.schemas[int.from_bytes(data[:5]) - 1]["schema"]

    def respond(self, path: str, authorization: str | None, body: bytes) -> tuple[int, Any]:
        self.requests.append(path)
        if path == "/token":
            return 200, {"access_token": self.authorization.split()[1]}
        if self.fault or authorization != self.authorization:
            return self.fault or 401, {"error_code": self.fault or 401, "message": "No service"}
        match [urllib.parse.unquote(part) for part in path.split("?")[0].split("/")[1:]]:
            case ["subjects"]:
                return 200, list(self.subjects)
            case ["subjects", subject, "versions"]:
                return 200, {"id": int.from_bytes(self.add(subject, json.loads(body)["schema"]))}
            case ["subjects", subject]:
                found = [entry for entry in self.subjects.get(subject, []) if entry == json.loads(body)]
            case ["subjects", subject, "versions", version]:
                found = self.subjects.get(subject, [])[-1 if version == "latest" else int(version) - 1:]
            case ["schemas", "ids", number, "subjects"]:
                return 200, [name for name, entries in self.subjects.items() if self.schemas[int(number) - 1] in entries]
            case ["schemas", kind, number]:
                number = int(number.replace("-", ""), 16 if kind == "guids" else 10)
                found = self.schemas[number - 1:number]
            case _:
                return 404, {"error_code": 404, "message": "No such route"}
        if not found:
            return 404, {"error_code": 40403, "message": "Schema not found"}
        return 200, {**found[0], "id": self.schemas.index(found[0]) + 1}


def long(n: int) -> bytes:
    n = n << 1 ^ n >> 63
    return bytes(n >> shift & 127 | (128 if n >> shift > 127 else 0) for shift in range(0, max(n.bit_length(), 1), 7))


def sized(data: bytes | None) -> bytes:
    return long(-1) if data is None else long(len(data)) + data


def record(name: str, /, **fields: Any) -> dict[str, Any]:
    """An Avro record. A tuple is a type and a default."""
    return {"type": "record", "name": name, "fields": [
        {"name": field, **({"type": t[0], "default": t[1]} if isinstance(t, tuple) else {"type": t})} for field, t in fields.items()]}


def produce(client: Any, topic: str, values: list[bytes | None], key: bytes | None = None, schema_header: bytes | None = None) -> None:
    headers = long(1) + sized(b"__value_schema_id") + sized(schema_header) if schema_header else long(0)
    payload = b"".join(sized(b"\0\0" + long(i) + sized(key) + sized(value) + headers) for i, value in enumerate(values))
    client.create(topic)
    assert client.wait_leader(topic) and client.produce(topic, batch([], payload=payload, count=len(values)))[0] == 0


def converters(url: str, **configs: Any) -> dict[str, Any]:
    """Avro for keys and values. Underscores in the keyword arguments stand for dots."""
    return {f"{role}.converter.{key.replace('_', '.')}".rstrip("."): value for role in ("key", "value")
            for key, value in {"": AVRO, "schema.registry.url": url, **configs}.items()} | {"errors.retry.delay.max.ms": 300}


def install_programs() -> dict[str, str]:
    """Returns the worker's configs for source() and sink()."""
    os.mkdir("plugins")
    with open("plugins/program.py", "w") as f:
        f.write(PROGRAM)
    for kind in "source", "sink":
        with open(f"plugins/{kind}.connector", "w") as f:
            f.write(f"class=Test{kind}\ntype={kind}\ncommand={sys.executable} -S program.py {kind}\n")
    return {"plugin.path": "plugins"}


def source(name: str, data: list[tuple[Any, Any]], **members: Any) -> dict[str, Any]:
    """The config of the connector with that name, which sends pairs of a schema and a value to the topic of that name."""
    with open(name + ".in", "w") as f:
        f.writelines(json.dumps({"type": "record", "topic": name, "value_schema": s, "value": v, **members}) + "\n" for s, v in data)
    return {"connector.class": "Testsource"}


def sink(topics: str) -> dict[str, Any]:
    return {"connector.class": "Testsink", "topics": topics}


def received(name: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in open(name + ".out") if line.endswith("\n")] if os.path.exists(name + ".out") else []
