"""The checks of tests/e2e/names. Arguments: the program, the broker's port, the scratch directory."""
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
import sys
import tty

rookery, port, scratch = sys.argv[1], int(sys.argv[2]), sys.argv[3]
HOSTILE = b"x\x1b]0;title\x07\x1b[2J\r\xc2\x9by"
CONTROL = re.compile(rb"[\x00-\x08\x0b-\x1f\x7f]|\xc2[\x80-\x9f]")
GROUPS = [HOSTILE, b"=1+1", b"'=1+1", b"-2+cmd|x", b"two\nlines", b'a"b,c;d', b" padded ", b"sep=x", b"$'a'", "grüß".encode()]


def check(what, good, detail):
    print("ok   names: " + what if good else f"FAIL names: {what}: {detail!r}")


def command(name, *args):
    return [rookery, name, "--bootstrap-server", f"127.0.0.1:{port}", *args]


def piped(*args, text=b""):
    return subprocess.run(command(*args), input=text, capture_output=True, timeout=60).stdout


def on_terminal(*args):
    """Returns what the command writes to a terminal, on both of its streams."""
    master, slave = pty.openpty()
    tty.setraw(slave)
    child = subprocess.Popen(command(*args), stdin=subprocess.DEVNULL, stdout=slave, stderr=slave)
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


def set_up():
    piped("topics", "--create", "--topic", "t")
    piped("console-producer", "--topic", "t", text=b"a\x1b[2J\n" + "€".encode() * 9000 + b"\n" + b"r\n" * 20)
    for offset, group in enumerate(GROUPS):
        piped("consumer-groups", "--reset-offsets", b"--group=" + group, "--topic", "t", "--to-offset", str(offset), "--execute")
    piped("acls", "--add", "--allow-principal", b"User:" + HOSTILE, "--operation", "Read", "--group", HOSTILE)
    piped("configs", "--alter", "--entity-type", "clients", "--entity-name", HOSTILE, "--add-config", "producer_byte_rate=9")


def terminal():
    for args in [("consumer-groups", "--list"), ("consumer-groups", "--list", "--state"), ("groups", "--list"),
                 ("consumer-groups", "--describe", "--all-groups"), ("acls", "--list"),
                 ("configs", "--describe", "--entity-type", "clients")]:
        shown = on_terminal(*args)
        check(" ".join(args) + " escapes control characters on a terminal", b"\\033[2J" in shown and not CONTROL.search(shown), shown)
        check(" ".join(args) + " writes the exact name to a pipe", HOSTILE in piped(*args), piped(*args))
    shown = on_terminal("consumer-groups", "--list")
    check("a line feed in a name makes no row", len(shown.splitlines()) == len(GROUPS) and "grüß".encode() in shown, shown)
    shown = on_terminal("console-consumer", "--topic", "t", "--from-beginning", "--max-messages", "2")
    check("records are escaped, and long UTF-8 text is intact", b"a\\033[2J\n" + "€".encode() * 9000 + b"\n" in shown, shown[:200])


def offsets_file():
    reset = ("consumer-groups", "--reset-offsets", "--all-groups", "--export")
    exported = piped(*reset, "--all-topics", "--to-current", "--dry-run")
    rows = [row for row in csv.reader(io.StringIO(exported.decode(), newline="")) if row]
    check("the export has one row for each group", sorted(int(row[3]) for row in rows) == list(range(len(GROUPS))), exported)
    check("no exported field is a formula", not any(row[0].startswith(tuple("=+-@")) for row in rows), exported)
    piped(*reset, "--all-topics", "--to-latest", "--execute")
    moved = piped(*reset, "--all-topics", "--to-current", "--dry-run")
    with open(scratch + "/offsets.csv", "wb") as f:
        f.write(exported)
    piped(*reset, "--from-file", scratch + "/offsets.csv", "--execute")
    restored = piped(*reset, "--all-topics", "--to-current", "--dry-run")
    check("the import restores every group's offset", moved != exported and restored == exported, restored)


def metrics():
    piped("configs", "--alter", "--entity-type", "clients", "--entity-default", "--add-config", "request_percentage=1000")
    for client in [b"c\x01", b"c\x02", b"c?", b"c\xff", b"l" * 300 + b"1", b"l" * 300 + b"2"]:
        request = struct.pack(">hhih", 3, 1, 1, len(client)) + client + struct.pack(">i", 0)  # Metadata
        with socket.create_connection(("127.0.0.1", port)) as s:
            for _ in range(2):  # the first request is accounted for before the second is answered
                s.sendall(struct.pack(">i", len(request)) + request)
                s.recv(struct.unpack(">i", s.recv(4, socket.MSG_WAITALL))[0], socket.MSG_WAITALL)
    scraper = http.client.HTTPConnection("127.0.0.1", port + 2)
    scraper.request("GET", "/metrics")
    lines = scraper.getresponse().read().decode().split("\n")
    series = collections.Counter(line.rpartition(" ")[0] for line in lines if line and not line.startswith("#"))
    repeated = [name for name, count in series.items() if count > 1]
    check("/metrics has no duplicate series", not repeated and any('request_time{client_id="c?"' in s for s in series), repeated)


def audit_log():
    with open(scratch + "/server.log", "rb") as f:
        log = f.read()
    entry = b'resource_name "x\\u001b]0;title\\u0007\\u001b[2J\\u000d\\u009by", resource_pattern_type Literal'
    check("the audit log has the exact name, escaped", entry in log and not CONTROL.search(log), log[-500:])


set_up()
terminal()
offsets_file()
metrics()
audit_log()
