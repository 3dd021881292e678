"""`rookery connect` executes the worker beside it, and `rookery connectors` prints what a REST API returns."""
import base64
import http.server
import json
import shutil
import subprocess
import threading
from pathlib import Path

import pytest

from cluster import ROOKERY

STATUSES = {
    "sink": {"status": {"type": "sink", "connector": {"state": "PAUSED", "worker_id": "b:1"}, "tasks": []}},
    "stuck": {"status": {"type": "sink", "connector": {"state": "RUNNING"}, "tasks": [{"id": 0, "state": "RUNNING", "trace": "Retrying"}]}},
    "orders": {"status": {"type": "source", "connector": {"state": "RUNNING", "worker_id": "a:1"}, "tasks": [
        {"id": 0, "state": "RUNNING", "worker_id": "a:1"},
        {"id": 1, "state": "FAILED", "worker_id": "b:1", "trace": "No slot\nat all"}]}},
}
BODIES = {"": json.dumps(STATUSES), "/locked": json.dumps(STATUSES), "/empty": "{}", "/names": '["a"]', "/html": "<p>"}


def run(*args, program=ROOKERY):
    done = subprocess.run([program, *args], capture_output=True, text=True, timeout=60, env={})
    return done.returncode, done.stdout, done.stderr


def fails(check, result, text):
    check(f"the error says: {text}", result[:2] == (1, "") and text in result[2], repr(result))


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        prefix = self.path.removesuffix("/connectors?expand=status")
        refused = prefix == "/locked" and self.headers["Authorization"] != "Basic " + base64.b64encode(b"al:pw").decode()
        self.send_response(401 if refused else 200 if prefix in BODIES else 404)
        self.end_headers()
        self.wfile.write(b"" if refused else BODIES.get(prefix, "").encode())

    def log_message(self, *_):
        pass


@pytest.fixture
def url():
    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_connect(scratch, check):
    program, worker = Path(shutil.copy(ROOKERY, scratch)), Path(scratch, "rookery-connect-worker")
    fails(check, run("connect", "w.properties", program=program), "Install the Debian package rookery-connect")
    worker.write_text('#!/bin/sh\necho "$@"\nexit 7\n')
    fails(check, run("connect", "w.properties", program=program), "Permission denied")
    worker.chmod(0o755)
    check.equal("the options come first", run("connect", "w", "--mode=standalone", "a.json", "--check", program=program),
                (7, "--check --mode standalone w a.json\n", ""))
    fails(check, run("connect", "--mode", "both", "w", program=program), "distributed or standalone")
    fails(check, run("connect", "--check", program=program), "properties file")


def test_connectors(url, scratch, check):
    def rows(*args):
        return [[cell.strip() for cell in line.split("\t")[:-1]] for line in run("connectors", *args)[1].splitlines()]

    table = [["CONNECTOR", "TYPE", "STATE", "TASKS"], ["orders", "source", "RUNNING", "1 RUNNING, 1 FAILED"],
             ["sink", "sink", "PAUSED", "-"], ["stuck", "sink", "RUNNING", "1 RETRYING"]]
    check.equal("--list is sorted", rows("--url", url + "/", "--list"), table)
    check.equal("no connectors", rows("--url", url + "/empty", "--list"), table[:1])
    check.equal("--describe", run("connectors", "--url", url, "--describe", "--connector", "orders"),
                (0, "Connector orders (source): RUNNING on a:1\n  Task 0: RUNNING on a:1\n  Task 1: FAILED on b:1\n"
                    "      No slot\n      at all\n", ""))
    orders = json.loads(run("connectors", "--url", url, "--list", "--json")[1])["connectors"][0]
    check.equal("--json", (orders["name"], orders["trace"], orders["tasks"][1]),
                ("orders", None, {"id": 1, "state": "FAILED", "worker": "b:1", "trace": "No slot\nat all"}))
    config = Path(scratch, "rest.properties")
    config.write_text("basic.auth.user.info=al:pw\n")
    check.equal("basic authentication", rows("--url", url + "/locked", "--list", "--rest-config", config), table)
    for path, text in ("/locked", "basic.auth.user.info"), ("/names", "not a list"), ("/html", "not a list"), ("/x", "404"):
        fails(check, run("connectors", "--url", url + path, "--list"), text)
    fails(check, run("connectors", "--url", url, "--describe", "--connector", "gone"), "named gone")
    fails(check, run("connectors", "--url", url.removeprefix("http://"), "--list"), "must start with http://")
