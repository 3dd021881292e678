"""rookery cluster doctor and rookery top during outages; drain and cordons; --json. Node N is at 127.0.0.N."""
import json
import os
import shlex
import subprocess
import time

import pytest

from cluster import CLUSTER, ROOKERY, Cluster
from proxy import Proxy
from waiting import TIMING, until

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


def expect(check, what, good, *words):
    """Repeats a command until its result is good, because a cluster takes time to reach each state."""
    got = None

    def attempt():
        nonlocal got
        got = Run(*words)
        return good(got)
    verify(check, what, until(attempt, 60), got)
    return got


def verify(check, what, good, got):
    check(what, good, "" if good else f"{got.status} {got.out + got.err!r}")


def doctor(*words):
    return ("cluster", "doctor", "--sample", 0, *words)


def root_cause(check, what, text, *words):
    got = expect(check, what, lambda got: got.status == 1 and got.first.startswith(text), *doctor(*words))
    if TIMING:
        check(f"{what}: within 5 s", got.first_s < 5, f"{got.first_s:.1f} s")
    return got


def healthy(check, what, *words):
    return expect(check, what, lambda got: got.status == 0 and got.out == "", *doctor(*words))


def append(member, *lines):
    with open(member.properties, "a") as f:
        f.write("".join(line + "\n" for line in lines))


@pytest.fixture
def c(start_cluster):
    """Three healthy nodes with the topic t."""
    def prepare(cluster):
        for m in cluster.members:
            m.extra = [f"rookery.http.listeners={m.addr}:9644"]
    c = start_cluster(prepare=prepare, dynamic=True, flat=True)
    assert c.create("t", assigned=[[1, 2, 3], [2, 3, 1], [3, 1, 2]]) == 0 and c.in_sync(["t"])
    until(lambda: Run(*doctor("-b", ALL, "--skip", "disks")).status == 0, 60)  # test_healthy reports what remains
    return c


def test_json_output(c, check):
    def parsed(*words):
        return json.loads(Run(*words, "--json").out)
    check("cluster-id --json", parsed("cluster", "cluster-id", "-b", ALL) == {"cluster_id": CLUSTER})
    check("list-endpoints --json", parsed("cluster", "list-endpoints", "-b", ALL)["endpoints"][1] == {
        "id": 2, "host": "127.0.0.2", "port": 9092, "rack": None, "fenced": False, "type": "broker"})
    got = parsed("cluster", "can-stop", 2, "-b", ALL)
    check("can-stop --json", (got["can_stop"], got["replicas"], got["quorum"]) == (True, 3, "keeps_majority"))
    got = parsed("top", "--once", "-i", 1, "-b", ALL)
    check("top --json", got["problems"] == [] and [b["state"] for b in got["brokers"]] == ["up"] * 3
          and got["topics"][0]["name"] == "t" and got["partitions"]["total"] == 3)
    got = parsed("quotas", "top", "--once", "-i", 1, "-b", ALL)
    check("quotas top --json", set(got) == {"principals", "clients", "topics"})
    c[1].term()
    got = parsed("quotas", "bill", "--dir", c[1].data)["principals"]
    check("quotas bill --json", got[0]["name"] == "User:ANONYMOUS" and got[0]["requests"] > 0)


def test_slow_broker(c, check):
    def respond(frame, number):
        time.sleep(seconds if number == 0 else 0)
        return frame
    seconds = 0
    Proxy((c[3].addr, 9095), (c[3].addr, 9092), respond)
    c[3].term()
    append(c[3], f"advertised.listeners=PLAINTEXT://{c[3].addr}:9095")
    c[3].start(120)
    healthy(check, "a broker behind a proxy is healthy", "-b", ALL, "--only", "brokers,quorum")
    seconds = 4
    got = Run(*doctor("-b", ALL, "--only", "brokers,quorum"))
    verify(check, "a broker that needs 4 s to respond is no finding", got.status == 0 and got.out == "", got)


def test_cordon(c, check):
    got = Run("cluster", "drain", 2, "--wait", "--sample", 0, "--throttle", "50M", "--save", "my plan.json", "-b", ALL)
    verify(check, "drain says that the broker stays cordoned, how to undo that, and what it still holds", got.status == 0
           and all(x in got.out for x in ("Broker 2 stays cordoned", "factor above 2 fails", "drain 2 --undo",
                                          "still holds 3 replicas")), got)
    suggested = [line for line in got.out.splitlines() if ": rookery " in line]
    verify(check, "its suggested commands have the address", len(suggested) >= 3
           and all(line.endswith(f" --bootstrap-server {ALL}") for line in suggested), got)
    got = root_cause(check, "the doctor reports the cordon", "brokers: broker 2 is cordoned", "-b", ALL, "--only", "brokers")
    fix = Run(*got.out.split("fix: rookery ")[1].split())
    verify(check, "its fix runs", fix.status == 0, fix)
    healthy(check, "the cordon is gone", "-b", ALL, "--only", "brokers")
    undo = Run(*shlex.split(next(line for line in suggested if "--undo --wait" in line).split(": rookery ")[1]))
    verify(check, "the suggested --undo finds the file of --save", undo.status == 0 and "from my plan.json" in undo.out, undo)


def missing_from_bundle(name, *words):
    """Writes a support bundle. Returns the reason for each item that it lacks, and the command."""
    got = Run("cluster", "support-bundle", "--output", name + ".tar.gz", *words, "-b", ALL)
    return dict(line.strip().split(": ", 1) for line in got.out.splitlines() if line.startswith("  ")), got


def test_lost_quorum(c, check):
    c[3].pause()  # or nodes 2 and 3 could fence broker 1 between the two kills
    c[1].kill()
    c[3].kill()
    got = root_cause(check, "two voters are killed", "quorum: " + NO_LEADER, "-b", ALL)
    verify(check, "the steps name both",
           all(f"voter {i} at 127.0.0.{i}:9093: connection refused" in got.out for i in (1, 3)), got)
    root_cause(check, "the same from the controllers", "quorum: " + NO_LEADER, "--bootstrap-controller", CONTROLLERS)
    got = Run(*doctor("-b", ALL, "--json"))
    lines = [json.loads(line) for line in got.out.splitlines()]
    verify(check, "--json has the root cause first, and the skipped checks", got.status == 1 and lines[0]["text"] == NO_LEADER
           and lines[0]["severity"] == "critical" and lines[0]["steps"][0]["host"] == "127.0.0.1"
           and any(line["type"] == "not_checked" for line in lines), got)
    got = Run("top", "--once", "-i", 1, "-b", ALL)
    verify(check, "top names the cause, and marks stale figures", got.status == 1 and NO_LEADER in got.err.splitlines()[0]
           and "1 of 3 brokers up" in got.out and "(stale: no active controller)" in got.out, got)
    verify(check, "top does not count groups that it cannot list", " topics, groups unknown, " in got.out, got)
    with open("impatient.properties", "w") as config:
        config.write("default.api.timeout.ms=3000\nrequest.timeout.ms=3000\n")
    got = expect(check, "can-stop does not trust the ISRs without a quorum", lambda got: got.status == 0 or "ISRs" in got.err,
                 "cluster", "can-stop", 2, "-b", ALL, "--command-config", "impatient.properties")
    verify(check, "and exits with 2", got.status == 2 and "the metadata quorum did not respond" in got.err, got)
    missing, got = missing_from_bundle("outage")
    verify(check, "a support bundle lists the groups as missing, and gives the cause for a dead broker's configs",
           "consumer-groups" in missing and "refused" in missing.get("broker-1/configs", "").lower(), got)
    c[2].term()
    c[2].start()
    root_cause(check, "a node that started without a quorum responds as a controller", "quorum: " + NO_LEADER,
               "--bootstrap-controller", CONTROLLERS)
    c[2].kill()
    got = Run(*doctor("-b", ALL))
    verify(check, "without any node the status is 2", got.status == 2 and "any of the 3 bootstrap addresses" in got.err, got)


def test_healthy(c, check):
    healthy(check, "a healthy cluster has no finding", "-b", ALL, "--skip", "disks")
    got = healthy(check, "nor from its controllers", "--bootstrap-controller", CONTROLLERS)
    verify(check, "which cannot check replicas", "replicas: this check needs --bootstrap-server" in got.err, got)
    missing, got = missing_from_bundle("healthy", "--timeout", 600)
    verify(check, "a support bundle is complete without an authorizer", got.status == 0 and not missing, got)


def test_stopped_process(c, check):
    c[1].pause()
    root_cause(check, "the first bootstrap address is a stopped process", "brokers: broker 1 is ", "-b", ALL)
    root_cause(check, "the same from the controllers", "quorum: voter 1, one of 3,", "--bootstrap-controller", CONTROLLERS)
    c[1].resume()
    healthy(check, "it resumes", "-b", ALL, "--only", "brokers,quorum,replicas")


def test_single_node(start_cluster, check):
    c = start_cluster(["rookery"], dynamic=True, flat=True, lines=ONE_REPLICA)
    assert c.create("t", assigned=[[1], [1]]) == 0
    for wait in [], ["--wait"]:
        got = Run("cluster", "drain", 1, "--sample", 0, "-b", c.bootstrap(), *wait)
        verify(check, f"the only broker cannot be drained {wait}", got.status == 1 and "is drained" not in got.out
               and "cannot be drained: it holds and leads 2 partitions" in got.err, got)
    healthy(check, "and is not cordoned", "-b", c.bootstrap(), "--only", "brokers")
    c[1].term()
    append(c[1], "advertised.listeners=PLAINTEXT://127.0.0.9:9092")
    c[1].start(120)
    root_cause(check, "a wrong advertised address", "brokers: broker 1 is not fenced, but its advertised address "
               "127.0.0.9:9092 is unreachable (connection refused): the broker is running", "-b", c.bootstrap())


def test_separate_clusters(namespace, scratch, check):
    """Three nodes that were each formatted with --standalone."""
    c = Cluster(scratch, ["rookery"] * 3, dynamic=True, flat=True, lines=ONE_REPLICA)
    for m in c.members:
        m.format("--standalone")
        m.start()
    assert all(m.answers(120) for m in c.members)
    text = f"quorum: 3 separate clusters share the cluster ID {CLUSTER}"
    got = root_cause(check, "given all addresses", text, "-b", ALL)
    verify(check, "the steps keep the data", "they hold the only copy of its records" in got.out and "fix:" not in got.out, got)
    root_cause(check, "from what the config of one node names", text, "-b", "127.0.0.2:9092")
    root_cause(check, "from the controllers", text, "--bootstrap-controller", CONTROLLERS)
    c[1].kill()
    c[3].kill()
    got = healthy(check, "controllers that are only named are no finding", "-b", "127.0.0.2:9092", "--only", "quorum")
    verify(check, "but the doubt is stated", "runs a separate cluster" in got.err, got)
