"""An operator who reads the doctor's findings and runs its steps."""
import json
import os
import re
import subprocess
import time
import urllib.error
import urllib.request

from cluster import ROOKERY
from node import Node
from waiting import TIMING, until


def run(*words):
    return subprocess.run([ROOKERY, *map(str, words)], capture_output=True, text=True, timeout=120)


class Operator:
    """Looks at one server as an operator does, and follows the doctor's steps."""

    def __init__(self, check, server, address, http, option="--bootstrap-server"):
        self.check, self.server, self.connect, self.http = check, server, [option, address], http
        self.uid = os.geteuid()  # of the server

    def get(self, path):
        try:
            return urllib.request.urlopen(f"http://{self.http}{path}", timeout=60).read().decode()
        except urllib.error.HTTPError as e:
            return e.read().decode()

    def metric(self, series):
        found = re.search("^" + re.escape(series) + r"(?:\{.*\})? (\S+)$", self.get("/metrics"), re.M)
        return found and float(found[1])

    def doctor(self, *words):
        got = run("cluster", "doctor", "--json", *(() if "--only" in words else ("--skip", "disks")), *(words or ("--sample", 0)), *self.connect)
        self.lines = [json.loads(line) for line in got.stdout.splitlines()]
        return [x for x in self.lines if x["type"] == "finding"] if got.returncode < 2 else [{"text": got.stderr}]

    def finds(self, text, *words):
        began, found = time.monotonic(), []
        until(lambda: found.extend(x for x in self.doctor(*words) if re.search(text, x["text"])) or found, 40)
        assert found, self.lines
        self.check(f"the doctor finds: {text}", not TIMING or time.monotonic() - began < 30)
        if "ROOKERY_KEEP" in os.environ:
            print(f"# {time.monotonic() - began:.1f} s: {found[0]}")
        return found[0]["steps"]

    def notes(self, text, cause=None):
        """The doctor has a note, and no finding but that of the check `cause`. Returns the note's steps."""
        findings = self.doctor()
        if cause:
            self.check.equal("only the cause is a finding", [x.get("check") for x in findings], [cause])
        else:
            self.check.equal("there is no finding", findings, [])
        found = [x for x in self.lines if x["type"] == "note" and re.search(text, x["text"])]
        assert found, self.lines
        return found[0].get("steps")

    def logs(self, text):
        self.check(f"the log says: {text}", until(lambda: re.search(text, self.server.words()), 60))

    def reports(self, kind, text, log=None, words=()):
        """The doctor, the log, the metric and /health/cluster all show the problem. Returns the doctor's steps."""
        steps = self.finds(text, *words)
        self.logs(log or text)
        self.check.equal("the metric counts it", self.metric(f'rookery_problems{{kind="{kind}"}}'), 1)
        health = json.loads(self.get("/health/cluster"))
        self.check("/health/cluster names its kind", health["status"] != "ok" and any(kind in x for x in health["problems"]), health)
        return steps

    def silent(self, what="the doctor is silent again", *words):
        good = until(lambda: not self.doctor(*words), 60)
        self.check(what, good, "" if good else self.lines)

    def shell(self, command, server=None):
        """Runs a step as printed, with this test's user, config file and way to restart."""
        server = server or self.server
        script = command.replace("/etc/rookery/server.properties", server.properties).replace(" rookery: ", f" {self.uid} ")
        got = subprocess.run(["bash", "-ec", 'systemctl() { echo "systemctl $*"; }; ' + script], capture_output=True, text=True,
                             env={**os.environ, "PATH": f"{os.path.dirname(ROOKERY)}:{os.environ['PATH']}"})
        self.check(f"the step runs: {' '.join(command.split()[:3])}", got.returncode == 0, got.stderr)
        if "systemctl restart rookery" in got.stdout:
            server.stop() if isinstance(server, Node) else server.term()
            assert server.start(), server.words()


def with_http(cluster):
    for m in cluster.members:
        m.extra = [f"rookery.http.listeners={m.addr}:9644"]


def operator_of(check, member, port=9092):
    option = "--bootstrap-server" if port == 9092 else "--bootstrap-controller"
    return Operator(check, member, f"{member.addr}:{port}", f"{member.addr}:9644", option)
