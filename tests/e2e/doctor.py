"""doctor.py CASE FOLDER: see the script `doctor`. Node N is at 127.0.0.N."""
import atexit
import json
import os
import socket
import subprocess
import sys
import threading
import time

from cluster import CLUSTER, ROOKERY, Cluster
from node import Report

case, folder = sys.argv[1], os.path.join(sys.argv[2], sys.argv[1])
report = Report(f"doctor {case}")
ALL = "127.0.0.1:9092,127.0.0.2:9092,127.0.0.3:9092"
CONTROLLERS = ALL.replace("9092", "9093")
NO_LEADER = "The metadata quorum has no leader: 1 of 3 voters is reachable."
ONE_REPLICA = ["default.replication.factor=1", "offsets.topic.replication.factor=1",
               "transaction.state.log.replication.factor=1", "min.insync.replicas=1"]


class Run:
    """A finished command. first_s is the time until its first line of output."""

    def __init__(self, *words):
        began = time.monotonic()
        with open("stderr", "w+") as err:
            with subprocess.Popen([ROOKERY, *map(str, words)], stdout=subprocess.PIPE, stderr=err, text=True) as p:
                self.first = p.stdout.readline()
                self.first_s = time.monotonic() - began
                self.out = self.first + p.stdout.read()
            err.seek(0)
            self.status, self.err, self.total_s = p.returncode, err.read(), time.monotonic() - began
        if "ROOKERY_KEEP" in os.environ:
            print(f"# {words}: {self.status}, {self.first_s:.1f} s, {self.total_s:.1f} s\n{self.out}{self.err}", end="")


def expect(what, good, *words):
    """Repeats a command until its result is good, because a cluster takes time to reach each state."""
    end = time.monotonic() + 60
    while not good(got := Run(*words)) and time.monotonic() < end:
        time.sleep(0.3)
    check(what, good(got), got)
    return got


def check(what, good, got):
    report.check(what, good, "" if good else f"{got.status} {got.out + got.err!r}")


def doctor(*words):
    return ("cluster", "doctor", "--sample", 0, *words)


def root_cause(what, text, *words):
    got = expect(what, lambda got: got.status == 1 and got.first.startswith(text), *doctor(*words))
    if os.environ.get("ROOKERY_TIMING"):
        report.check(f"{what}: within 5 s", got.first_s < 5, f"{got.first_s:.1f} s")
    return got


def healthy(what, *words):
    return expect(what, lambda got: got.status == 0 and got.out == "", *doctor(*words))


def append(member, *lines):
    with open(member.properties, "a") as f:
        f.write("".join(line + "\n" for line in lines))


def begin(count, lines=()):
    cluster = Cluster(folder, ["rookery"] * count, dynamic=True, flat=True, lines=lines)
    atexit.register(cluster.close)
    os.chdir(folder)
    return cluster


class SlowProxy(threading.Thread):
    """Forwards port 9095 to a broker, and holds back the first response of each connection."""

    def __init__(self, host, seconds):
        super().__init__(daemon=True)
        self.host, self.seconds, self.listener = host, seconds, socket.create_server((host, 9095))
        self.start()

    @staticmethod
    def copy(source, target, seconds):
        try:
            time.sleep(seconds)
            while data := source.recv(65536):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)
        except OSError:
            pass

    def run(self):
        while True:
            client = self.listener.accept()[0]
            try:
                broker = socket.create_connection((self.host, 9092))
            except OSError:
                client.close()
                continue
            for args in (client, broker, 0), (broker, client, self.seconds):
                threading.Thread(target=self.copy, args=args, daemon=True).start()


def json_output(c):
    def parsed(*words):
        return json.loads(Run(*words, "--json").out)
    report.check("cluster-id --json", parsed("cluster", "cluster-id", "-b", ALL) == {"cluster_id": CLUSTER})
    report.check("list-endpoints --json", parsed("cluster", "list-endpoints", "-b", ALL)["endpoints"][1] == {
        "id": 2, "host": "127.0.0.2", "port": 9092, "rack": None, "fenced": False, "type": "broker"})
    got = parsed("cluster", "can-stop", 2, "-b", ALL)
    report.check("can-stop --json", (got["can_stop"], got["replicas"], got["quorum"]) == (True, 3, "keeps_majority"))
    got = parsed("top", "--once", "-i", 1, "-b", ALL)
    report.check("top --json", got["problems"] == [] and [b["state"] for b in got["brokers"]] == ["up"] * 3
                 and got["topics"][0]["name"] == "t" and got["partitions"]["total"] == 3)
    got = parsed("quotas", "top", "--once", "-i", 1, "-b", ALL)
    report.check("quotas top --json", set(got) == {"principals", "clients", "topics"})
    c[1].term()
    got = parsed("quotas", "bill", "--dir", c[1].data)["principals"]
    report.check("quotas bill --json", got[0]["name"] == "User:ANONYMOUS" and got[0]["requests"] > 0)
    c[1].start(120)


def slow_broker(c):
    proxy = SlowProxy(c[3].addr, 0)
    c[3].term()
    append(c[3], f"advertised.listeners=PLAINTEXT://{c[3].addr}:9095")
    c[3].start(120)
    healthy("a broker behind a proxy is healthy", "-b", ALL, "--only", "brokers,quorum")
    proxy.seconds = 4
    got = Run(*doctor("-b", ALL, "--only", "brokers,quorum"))
    check("a broker that needs 4 s to respond is no finding", got.status == 0 and got.out == "", got)
    proxy.seconds = 0


def cordon():
    got = Run("cluster", "drain", 2, "--wait", "--sample", 0, "--throttle", "50M", "-b", ALL)
    check("drain says that the broker stays cordoned, how to undo that, and what it still holds", got.status == 0
          and all(x in got.out for x in ("Broker 2 stays cordoned", "factor above 2 fails", "drain 2 --undo",
                                         "still holds 3 replicas")), got)
    got = root_cause("the doctor reports the cordon", "brokers: broker 2 is cordoned", "-b", ALL, "--only", "brokers")
    fix = Run(*got.out.split("fix: rookery ")[1].split())
    check("its fix runs", fix.status == 0, fix)
    healthy("the cordon is gone", "-b", ALL, "--only", "brokers")


def missing_from_bundle(name, *words):
    """Writes a support bundle. Returns the reason for each item that it lacks, and the command."""
    got = Run("cluster", "support-bundle", "--output", name + ".tar.gz", *words, "-b", ALL)
    return dict(line.strip().split(": ", 1) for line in got.out.splitlines() if line.startswith("  ")), got


def lost_quorum(c):
    c[3].pause()  # or nodes 2 and 3 could fence broker 1 between the two kills
    c[1].kill()
    c[3].kill()
    got = root_cause("two voters are killed", "quorum: " + NO_LEADER, "-b", ALL)
    check("the steps name both",
          all(f"voter {i} at 127.0.0.{i}:9093: connection refused" in got.out for i in (1, 3)), got)
    root_cause("the same from the controllers", "quorum: " + NO_LEADER, "--bootstrap-controller", CONTROLLERS)
    got = Run(*doctor("-b", ALL, "--json"))
    lines = [json.loads(line) for line in got.out.splitlines()]
    check("--json has the root cause first, and the skipped checks", got.status == 1 and lines[0]["text"] == NO_LEADER
          and lines[0]["severity"] == "critical" and lines[0]["steps"][0]["host"] == "127.0.0.1"
          and any(line["type"] == "not_checked" for line in lines), got)
    got = Run("top", "--once", "-i", 1, "-b", ALL)
    check("top names the cause, and marks stale figures", got.status == 1 and NO_LEADER in got.err.splitlines()[0]
          and "1 of 3 brokers up" in got.out and "(stale: no active controller)" in got.out, got)
    check("top does not count groups that it cannot list", " topics, groups unknown, " in got.out, got)
    with open("impatient.properties", "w") as config:
        config.write("default.api.timeout.ms=3000\nrequest.timeout.ms=3000\n")
    got = expect("can-stop does not trust the ISRs without a quorum", lambda got: got.status == 0 or "ISRs" in got.err,
                 "cluster", "can-stop", 2, "-b", ALL, "--command-config", "impatient.properties")
    check("and exits with 2", got.status == 2 and "the metadata quorum did not respond" in got.err, got)
    missing, got = missing_from_bundle("outage")
    check("a support bundle lists the groups as missing, and gives the cause for a dead broker's configs",
          "consumer-groups" in missing and "refused" in missing.get("broker-1/configs", "").lower(), got)
    c[2].term()
    c[2].start()
    root_cause("a node that started without a quorum responds as a controller", "quorum: " + NO_LEADER,
               "--bootstrap-controller", CONTROLLERS)
    c[2].kill()
    got = Run(*doctor("-b", ALL))
    check("without any node the status is 2", got.status == 2 and "any of the 3 bootstrap addresses" in got.err, got)


def three():
    c = begin(3)
    c.format()
    for m in c.members:
        append(m, f"rookery.http.listeners={m.addr}:9644")
    assert c.start() and c.create("t", assigned=[[1, 2, 3], [2, 3, 1], [3, 1, 2]]) == 0 and c.in_sync(["t"])
    healthy("a healthy cluster has no finding", "-b", ALL, "--skip", "disks")
    got = healthy("nor from its controllers", "--bootstrap-controller", CONTROLLERS)
    check("which cannot check replicas", "replicas: this check needs --bootstrap-server" in got.err, got)
    missing, got = missing_from_bundle("healthy", "--timeout", 600)
    check("a support bundle is complete without an authorizer", got.status == 0 and not missing, got)
    json_output(c)
    slow_broker(c)
    assert c.in_sync(["t"])
    cordon()
    c[1].pause()
    root_cause("the first bootstrap address is a stopped process", "brokers: broker 1 is ", "-b", ALL)
    root_cause("the same from the controllers", "quorum: voter 1, one of 3,", "--bootstrap-controller", CONTROLLERS)
    c[1].resume()
    healthy("it resumes", "-b", ALL, "--only", "brokers,quorum,replicas")
    lost_quorum(c)


def single():
    c = begin(1, ONE_REPLICA)
    got = Run("top", "--once")
    check("top asks for an address", got.status == 1 and "--bootstrap-server/-b is required" in got.err, got)
    c.format()
    assert c.start() and c.create("t", assigned=[[1], [1]]) == 0
    for wait in [], ["--wait"]:
        got = Run("cluster", "drain", 1, "--sample", 0, "-b", c.bootstrap(), *wait)
        check(f"the only broker cannot be drained {wait}", got.status == 1 and "is drained" not in got.out
              and "cannot be drained: it holds and leads 2 partitions" in got.err, got)
    healthy("and is not cordoned", "-b", c.bootstrap(), "--only", "brokers")
    c[1].term()
    append(c[1], "advertised.listeners=PLAINTEXT://127.0.0.9:9092")
    c[1].start(120)
    root_cause("a wrong advertised address", "brokers: broker 1 is not fenced, but its advertised address "
               "127.0.0.9:9092 is unreachable (connection refused): the broker is running", "-b", c.bootstrap())


def separate():
    c = begin(3, ONE_REPLICA)
    for m in c.members:
        m.format("--standalone")
        m.start()
    assert all(m.answers(120) for m in c.members)
    text = f"quorum: 3 separate clusters share the cluster ID {CLUSTER}"
    got = root_cause("given all addresses", text, "-b", ALL)
    check("the steps keep the data", "they hold the only copy of its records" in got.out and "fix:" not in got.out, got)
    root_cause("from what the config of one node names", text, "-b", "127.0.0.2:9092")
    root_cause("from the controllers", text, "--bootstrap-controller", CONTROLLERS)
    c[1].kill()
    c[3].kill()
    got = healthy("controllers that are only named are no finding", "-b", "127.0.0.2:9092", "--only", "quorum")
    check("but the doubt is stated", "runs a separate cluster" in got.err, got)


{"three": three, "single": single, "separate": separate}[case]()
