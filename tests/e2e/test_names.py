"""Names that clients choose stay text: on a terminal, in CSV files, in /metrics and in the audit log."""
import collections
import csv
import http.client
import io
import os
import pty
import re
import socket
import struct
import subprocess
import tty

import pytest

from rules_lib import AUTHORIZER

HOSTILE = b"x\x1b]0;title\x07\x1b[2J\r\xc2\x9by"
CONTROL = re.compile(rb"[\x00-\x08\x0b-\x1f\x7f]|\xc2[\x80-\x9f]")
GROUPS = [HOSTILE, b"=1+1", b"'=1+1", b"-2+cmd|x", b"two\nlines", b'a"b,c;d', b" padded ", b"sep=x", b"$'a'", "grüß".encode()]


def expect(check, what, good, detail):
    check(what, good, "" if good else repr(detail))


def command(node, name, *args):
    return [node.rookery, name, "--bootstrap-server", f"127.0.0.1:{node.port}", *args]


def piped(node, *args, text=b""):
    return subprocess.run(command(node, *args), input=text, capture_output=True, timeout=60).stdout


def on_terminal(node, *args):
    """Returns what the command writes to a terminal, on both of its streams."""
    master, slave = pty.openpty()
    tty.setraw(slave)
    child = subprocess.Popen(command(node, *args), stdin=subprocess.DEVNULL, stdout=slave, stderr=slave)
    os.close(slave)
    output = b""
    try:
        while chunk := os.read(master, 65536):
            output += chunk
    except OSError:  # the command has closed the terminal
        pass
    os.close(master)
    child.wait()
    return output


@pytest.fixture
def node(start_node, port):
    node = start_node(f"rookery.http.listeners=127.0.0.1:{port + 2}", "rookery.audit=true", "offsets.topic.num.partitions=1", *AUTHORIZER)
    piped(node, "topics", "--create", "--topic", "t")
    piped(node, "console-producer", "--topic", "t", text=b"a\x1b[2J\n" + "€".encode() * 9000 + b"\n" + b"r\n" * 20)
    for offset, group in enumerate(GROUPS):
        piped(node, "consumer-groups", "--reset-offsets", b"--group=" + group, "--topic", "t", "--to-offset", str(offset), "--execute")
    piped(node, "acls", "--add", "--allow-principal", b"User:" + HOSTILE, "--operation", "Read", "--group", HOSTILE)
    piped(node, "configs", "--alter", "--entity-type", "clients", "--entity-name", HOSTILE, "--add-config", "producer_byte_rate=9")
    yield node
    with open(node.log, "rb") as f:
        assert not CONTROL.search(f.read()), "the log has a control character"


def test_terminal(node, check):
    for args in [("consumer-groups", "--list"), ("consumer-groups", "--list", "--state"), ("groups", "--list"),
                 ("consumer-groups", "--describe", "--all-groups"), ("acls", "--list"),
                 ("configs", "--describe", "--entity-type", "clients")]:
        shown = on_terminal(node, *args)
        expect(check, " ".join(args) + " escapes control characters on a terminal", b"\\033[2J" in shown and not CONTROL.search(shown), shown)
        expect(check, " ".join(args) + " writes the exact name to a pipe", HOSTILE in piped(node, *args), piped(node, *args))
    shown = on_terminal(node, "consumer-groups", "--list")
    expect(check, "a line feed in a name makes no row", len(shown.splitlines()) == len(GROUPS) and "grüß".encode() in shown, shown)
    shown = on_terminal(node, "console-consumer", "--topic", "t", "--from-beginning", "--max-messages", "2")
    expect(check, "records are escaped, and long UTF-8 text is intact", b"a\\033[2J\n" + "€".encode() * 9000 + b"\n" in shown, shown[:200])


def test_offsets_file(node, check):
    reset = ("consumer-groups", "--reset-offsets", "--all-groups", "--export")
    exported = piped(node, *reset, "--all-topics", "--to-current", "--dry-run")
    rows = [row for row in csv.reader(io.StringIO(exported.decode(), newline="")) if row]
    expect(check, "the export has one row for each group", sorted(int(row[3]) for row in rows) == list(range(len(GROUPS))), exported)
    expect(check, "no exported field is a formula", not any(row[0].startswith(tuple("=+-@")) for row in rows), exported)
    piped(node, *reset, "--all-topics", "--to-latest", "--execute")
    moved = piped(node, *reset, "--all-topics", "--to-current", "--dry-run")
    with open("offsets.csv", "wb") as f:
        f.write(exported)
    piped(node, *reset, "--from-file", "offsets.csv", "--execute")
    restored = piped(node, *reset, "--all-topics", "--to-current", "--dry-run")
    expect(check, "the import restores every group's offset", moved != exported and restored == exported, restored)


def test_metrics(node, check):
    piped(node, "configs", "--alter", "--entity-type", "clients", "--entity-default", "--add-config", "request_percentage=1000")
    for client in [b"c\x01", b"c\x02", b"c?", b"c\xff", b"l" * 300 + b"1", b"l" * 300 + b"2"]:
        request = struct.pack(">hhih", 3, 1, 1, len(client)) + client + struct.pack(">i", 0)  # Metadata
        with socket.create_connection(("127.0.0.1", node.port)) as s:
            for _ in range(2):  # the first request is accounted for before the second is answered
                s.sendall(struct.pack(">i", len(request)) + request)
                s.recv(struct.unpack(">i", s.recv(4, socket.MSG_WAITALL))[0], socket.MSG_WAITALL)
    scraper = http.client.HTTPConnection("127.0.0.1", node.port + 2)
    scraper.request("GET", "/metrics")
    lines = scraper.getresponse().read().decode().split("\n")
    series = collections.Counter(line.rpartition(" ")[0] for line in lines if line and not line.startswith("#"))
    repeated = [name for name, count in series.items() if count > 1]
    expect(check, "/metrics has no duplicate series", not repeated and any('request_time{client_id="c?"' in s for s in series), repeated)


def test_audit_log(node, check):
    with open(node.log, "rb") as f:
        log = f.read()
    entry = b'resource_name "x\\u001b]0;title\\u0007\\u001b[2J\\u000d\\u009by", resource_pattern_type Literal'
    expect(check, "the audit log has the exact name, escaped", entry in log and not CONTROL.search(log), log[-500:])
