"""The console consumer and the web console decode Avro. Needs no browser."""
import base64
import http.client
import json
import socket
import struct
import subprocess
from pathlib import Path

from avro_lib import Registry, long, produce, record, sized
from cluster import ROOKERY

SCHEMA = record("shop.Order", id="long", note=["null", "string"], weight="float", tags={"type": "map", "values": "boolean"},
                price={"type": "bytes", "logicalType": "decimal", "scale": 2}, next=["null", "Order"])
ORDER = long(2**62) + b"\2" + sized('é"\n'.encode()) + struct.pack("<f", 0.1) + b"\2\2a\1\0" + sized(b"\xfb") + b"\0"
STANDARD = r'{"id":4611686018427387904,"note":{"string":"é\"\n"},"weight":0.1,"tags":{"a":true},"price":"û","next":null}'
READABLE = r'{"id":4611686018427387904,"note":"é\"\n","weight":0.1,"tags":{"a":true},"price":-0.05,"next":null}'
LOOKUPS = ["/schemas/ids/2?subject=t-key", "/schemas/ids/1?subject=t-value"]
LOGIN = "Basic " + base64.b64encode(b"ann:secret").decode()


def fill(client, registry):
    prefix, key = registry.add("t-value", SCHEMA), registry.add("t-key", '"int"') + long(7)
    produce(client, "t", [prefix + ORDER, None, b"plain", b"\0\0\0\0\x09", prefix + (ORDER[:-1] + b"\2") * 200], key)
    produce(client, "t", [ORDER], schema_header=prefix)


def test_consumer(start_node, connect, port, check):
    registry = Registry(authorization=LOGIN)
    fill(connect(start_node("group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1")), registry)

    def consume(*flags, url=registry.url):
        return subprocess.run([ROOKERY, "console-consumer", "--bootstrap-server", f"127.0.0.1:{port}", "--topic", "t", "--from-beginning",
                               "--max-messages", "6", "--timeout-ms", "60000", "--formatter", "io.confluent.kafka.formatter.AvroMessageFormatter",
                               f"--property=schema.registry.url={url}", "--property=basic.auth.user.info=ann:secret", *flags],
                              capture_output=True, encoding="utf-8")

    got = consume("--property=print.key=true", "--property=print.schema.ids=true")
    check.equal("keys, values and IDs are printed", got.stdout.split("\n")[:2], [f"7\t2\t{STANDARD}\t1", "7\t2\tnull\tnull"])
    check("other data ends the command", got.returncode == 1 and "offset 2 of partition 0: Unknown magic byte" in got.stderr, got.stderr)
    check.equal("each schema is requested once, with the subject that selects its context", registry.requests, LOOKUPS)
    registry.fault = 503
    got = consume("--skip-message-on-error", "--group", "g")
    check("an outage is not skipped", got.returncode == 1 and "HTTP 503" in got.stderr, got.stderr)
    registry.fault = None
    got = consume("--skip-message-on-error", "--group", "g")
    check.equal("the group has lost nothing, and skips bad records", (got.returncode, got.stdout), (0, f"{STANDARD}\nnull\n{STANDARD}\n"))
    check("each is explained", "no such schema" in got.stderr and "100 levels" in got.stderr, got.stderr)
    check("a missing URL is named", "schema.registry.url must" in consume(url="").stderr)


def test_web_console(start_node, connect, port, check):
    registry, silent, file = Registry(authorization=LOGIN), socket.create_server(("127.0.0.1", 0)), Path("registry.properties").absolute()
    node = start_node(f"rookery.http.listeners=127.0.0.1:{port + 3}", "rookery.page.listener=PLAINTEXT", f"rookery.page.schema.registry.config={file}",
                      f"rookery.page.schema.registry.url={registry.url},http://127.0.0.1:{silent.getsockname()[1]}")
    fill(connect(node), registry)

    def fetch(offset, part="value"):
        client = http.client.HTTPConnection("127.0.0.1", port + 3, timeout=60)
        request = {"topics": [{"topic": "t", "partitions": [{"partition": 0, "fetch_offset": offset}]}]}
        client.request("POST", "/ask/Fetch", json.dumps({"records": 1, "request": request}), {"Content-Type": "application/json"})
        avro = json.load(client.getresponse())["records"][0].get(part + "_avro")
        return avro and (avro.get("error") or base64.b64decode(avro["json"]["base64"]).decode())

    check("a missing file is named", "rookery.page.schema.registry.config" in fetch(0))
    file.write_text("basic.auth.user.info=ann:wrong\n")
    check("a refused login is named", "HTTP 401" in fetch(0))
    file.write_text("basic.auth.user.info=ann:secret\n")
    check.equal("Avro is decoded", [fetch(0, "key"), fetch(0), fetch(1), fetch(2), fetch(5)], ["7", READABLE, None, None, READABLE])
    check.equal("the subject selects the context", registry.requests[-2:], LOOKUPS)
    check("a silent server does not hold the response", "Cannot load schema 9" in fetch(3))
    before = len(registry.requests)
    produce(connect(node), "t", [b"\0\0\0\0\x0a"])
    check("lookups pause, and known schemas still work", "paused" in fetch(6) and fetch(0) == READABLE and len(registry.requests) == before)
    check("the depth is limited", "100 levels" in fetch(4))
    check("the node stops cleanly", node.stop() == 0 and "Sanitizer" not in node.words())
