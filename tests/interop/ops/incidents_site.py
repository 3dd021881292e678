"""incidents_site.py: the cluster of the suite `incidents`, and checks of what its operator sees."""
import http.client
import json
import os
import re
import subprocess
import threading
import time
from types import SimpleNamespace

from cluster import BROKER, ROOKERY, Cluster, Member, sh
from raw import Closed, batch
from waiting import TIMING

HTTP, TOPIC = 9644, "orders"
GUARD = 90  # seconds after which a condition counts as never met
DOCTOR_S, TOP_S = 5, 7  # top also samples for 2 s


def settle(look, good):
    """Polls look() until good() accepts its result. Returns (accepted, the last result)."""
    end = time.monotonic() + GUARD
    while True:
        got = look()
        if good(got):
            return True, got
        if time.monotonic() > end:
            return False, got
        time.sleep(0.2)


def field(tree, path):
    for name in path.split("__"):
        tree = tree[name]
    return tree


class Node(Member):
    """Has its own file system, so that the machine's free space does not matter, and a switch that hangs its fsyncs."""

    def __init__(self, *args):
        super().__init__(*args)
        self.disk, self.hang = os.path.join(self.folder, "disk"), os.path.join(self.folder, "hang")
        self.data, self.settings = os.path.join(self.disk, "data"), {}
        os.makedirs(self.disk)
        sh("mount", "-t", "tmpfs", "-o", "size=128m", "tmpfs", self.disk)

    def configure(self, *extra):
        console = ["rookery.page.listener=PLAINTEXT"] * self.broker()
        super().configure(f"rookery.http.listeners={self.addr}:{HTTP}", *console, *extra)
        with open(self.properties) as f:
            settings = dict(line.rstrip("\n").split("=", 1) for line in f)
        with open(self.properties, "w") as f:
            f.writelines(f"{key}={value}\n" for key, value in {**settings, **self.settings}.items())

    def argv(self):
        return ["env", f"ROOKERY_FAULT=fsync:hang:{self.data}", f"ROOKERY_FAULT_HANG={self.hang}", *super().argv()]

    def get(self, path):
        """(status, body); the status is 0 without a response."""
        c = http.client.HTTPConnection(self.addr, HTTP, timeout=10)
        try:
            c.request("GET", path)
            response = c.getresponse()
            return response.status, response.read().decode().strip()
        except (OSError, http.client.HTTPException) as e:
            return 0, repr(e)
        finally:
            c.close()

    def produce(self, partition, timeout_ms=2000):
        """The error code of one write with acks=all, or None without a response."""
        try:
            with self.conn(timeout_ms / 1000 + 5) as c:
                return c.produce(TOPIC, batch([b"x" * 20000]), partition, timeout_ms=timeout_ms)[0]
        except (OSError, Closed):
            return None


class Nodes(Cluster):
    member = Node


class Site:
    """Three nodes, by default combined ones. The methods that take `what` wait for a state and report one check."""

    def __init__(self, folder, report, browser, flat=True, roles=None):
        self.folder, self.report, self.browser, self.options = folder, report, browser, []
        self.nodes = Nodes(folder, ["rookery"] * 3, roles, lines=["replica.lag.time.max.ms=10000"], flat=flat)

    def start(self):
        """Node N is the preferred leader of partition N - 1."""
        self.nodes.format()
        assert self.nodes.start(GUARD), "the cluster does not start"
        assert self.nodes.create(TOPIC, assigned=[[1, 2, 3], [2, 3, 1], [3, 1, 2]]) == 0
        self.healthy("before")

    def close(self):
        if self.browser:
            self.browser.go("about:blank")
        for m in self.nodes.members:
            m.kill()
            subprocess.run(["umount", "-l", m.disk], check=False)
        self.nodes.close()

    def expect(self, what, look, good):
        accepted, got = settle(look, good)
        return self.report.check(what, accepted, "" if accepted else f"got {str(got)[-1500:]}")

    def leaders(self):
        return {index: leader for index, leader, _, _ in self.nodes.state(TOPIC).get(TOPIC, [])}

    def led_by(self, m):
        return next(index for index, leader in self.leaders().items() if leader == m.id)

    # --- the log and the routes

    def logs(self, m, pattern):
        self.expect(f"node {m.id} logs /{pattern}/", m.words, lambda text: re.search(pattern, text))

    def ready(self, *members):
        for m in members:
            self.expect(f"node {m.id} is ready", lambda: m.get("/health/ready"), lambda got: got == (200, "ready"))

    def not_ready(self, m, pattern):
        self.expect(f"node {m.id} is not ready: /{pattern}/", lambda: m.get("/health/ready"),
                    lambda got: got[0] == 503 and re.match("not ready: .*" + pattern, got[1]))
        self.report.check(f"node {m.id} is still alive, and its metric agrees",
                          m.get("/health/live")[0] == 200 and "\nrookery_ready 0\n" in m.get("/metrics")[1])

    def cluster(self, m, code, **fields):
        """fields: the expected values, with __ between the levels of a name. Returns the response."""
        def good(got):
            return got[0] == code and all(field(json.loads(got[1]), k) == v for k, v in fields.items())
        wanted = ", ".join(f"{k.replace('__', '.')}={json.dumps(v)}" for k, v in fields.items())
        self.expect(f"/health/cluster of node {m.id} is {code} with {wanted}", lambda: m.get("/health/cluster"), good)
        return json.loads(m.get("/health/cluster")[1])

    # --- the commands

    def command(self, *argv):
        """(exit status, standard output, standard error, seconds to the first output, seconds to the end)"""
        argv = [ROOKERY, *argv, "--bootstrap-server", self.nodes.bootstrap(), *self.options]
        began = time.monotonic()
        with open(os.path.join(self.folder, "stderr"), "w+") as err:
            with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=err, text=True) as p:
                guard = threading.Timer(2 * GUARD, p.kill)
                guard.start()
                out = p.stdout.readline()
                first = time.monotonic() - began
                out += p.stdout.read()
                guard.cancel()
            err.seek(0)
            errors = err.read()
        with open(os.path.join(self.folder, "session"), "a") as f:
            f.write(f"$ {' '.join(argv)}\n{out}{errors}[exit status {p.returncode}]\n\n")
        return p.returncode, out, errors, first, time.monotonic() - began

    def timed(self, what, seconds, limit):
        print(f"# {self.report.name}: {what} after {seconds:.1f} s", flush=True)
        if TIMING:
            self.report.check(f"{what} within {limit} s", seconds <= limit)

    def doctor(self, pattern, status=1):
        """It runs once: an operator does not get a second try at the right cause."""
        code, out, err, first, _ = self.command("cluster", "doctor")
        good = code == status and re.match(pattern, out.partition("\n")[0])
        self.report.check(f"the doctor's first finding is /{pattern}/", good, "" if good else f"{code}\n{out}{err}")
        self.timed("the doctor prints it", first, DOCTOR_S)

    def top(self, pattern):
        code, out, err, _, total = self.command("top", "--once")
        good = code in (0, 1) and re.search(pattern, out + err)
        self.report.check(f"top --once shows /{pattern}/", good, "" if good else f"{code}\n{out}{err}")
        self.timed("top ends", total, TOP_S)

    # --- the console

    def watch(self, m):
        """Opens the console before the outage, as on an operator's screen."""
        if self.browser:
            self.browser.go(f"http://{m.addr}:{HTTP}/")
            self.console_is_calm()

    def page(self):
        shown = self.browser.run("""
            const text = css => document.querySelector(css)?.innerText ?? '';
            return {stale: document.querySelector('#stale') !== null, banner: text('#stale') + text('#problems'),
                    green: document.querySelectorAll('#view .good').length}""")
        states = [row["State"] for row in self.browser.rows("brokers")]
        return SimpleNamespace(**shown, tiles=self.browser.tiles(), brokers=states)

    def console(self, what, good):
        if self.browser:
            self.expect(f"the console {what}", self.page, good)
            self.browser.shot(f"{self.report.name}-{what}".replace(" ", "-"))

    def console_is_calm(self):
        self.console("shows a healthy cluster", lambda page: not page.stale and not page.banner.strip()
                     and page.brokers == ["serving"] * 3 and page.tiles.get("Offline") == "0")

    def console_blames(self, m, pattern):
        others = [x is not m for x in self.nodes.members]
        self.console(f"names the problem of broker {m.id}",
                     lambda page: re.search(f"Broker {m.id} .*{pattern}", page.banner)
                     and [state == "serving" for state in page.brokers] == others)

    def console_is_stale(self):
        self.console("marks its data as stale", lambda page: page.stale and "1 of 3 voters" in page.banner
                     and page.green == 0 and page.tiles.get("Offline") == "unknown")

    # --- before and after

    def healthy(self, when):
        def state():
            return [(m.get("/health/ready")[0], m.get("/health/cluster")) for m in self.nodes.members]

        def writes():
            leaders = self.leaders()
            return [self.nodes[leaders[i]].produce(i) if leaders.get(i, -1) > 0 else None for i in range(3)]
        self.expect(f"{when}: every node is ready and reports the status ok", state,
                    lambda got: all(r == 200 and c[0] == 200 and json.loads(c[1])["status"] == "ok" for r, c in got))
        self.expect(f"{when}: every partition accepts writes", writes, lambda got: got == [0, 0, 0])

    def recovered(self):
        self.healthy("afterwards")
        # Leaders return to their preferred brokers only after five minutes, which the check `balance` reports.
        self.expect("afterwards: the doctor finds nothing",
                    lambda: self.command("cluster", "doctor", "--sample", "0", "--skip", "balance")[:3],
                    lambda got: got[:2] == (0, ""))
        self.console_is_calm()


def advertise(m, host):
    m.term()
    m.settings["advertised.listeners"] = f"PLAINTEXT://{host}:{BROKER}"
    m.configure()
    m.start()
