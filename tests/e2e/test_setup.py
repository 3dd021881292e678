"""The ways to get a first cluster: server --dev, cluster init, and the warning of format --standalone."""
import re
import shutil
from http.client import HTTPConnection
from pathlib import Path

import pytest

from cluster import CLUSTER, ROOKERY
from command import Result, background, count, rookery
from waiting import until

HOSTS = "localhost:9092,localhost:9094,localhost:9096"


@pytest.fixture(autouse=True)
def variables(scratch, monkeypatch):
    monkeypatch.setenv("ROOKERY", ROOKERY)  # for format.sh
    monkeypatch.setenv("TMPDIR", scratch)


def status(port, path="/"):
    connection = HTTPConnection("127.0.0.1", port, timeout=60)
    connection.request("GET", path)
    return connection.getresponse().status


def start_dev(log, options="", nodes=1):
    """Returns its log."""
    background(log, f"server --dev {options}", stdout=None)
    assert until(lambda: count("ready in", Path(log).read_text()) >= nodes), Path(log).read_text()
    return Path(log).read_text()


def test_dev_console(namespace, check):
    check.matches("--dev prints the URL of the console", start_dev("first.log"), "http://127.0.0.1:9644/")
    check.equal("it serves the console, metrics and health", [status(9644, path) for path in ("/", "/metrics", "/health/cluster")], [200] * 3)
    log = start_dev("second.log", "--override listeners=PLAINTEXT://127.0.0.1:9645,CONTROLLER://127.0.0.1:9095")
    check.matches("a second one skips the ports that are taken or configured", log, "http://127.0.0.1:9646/")
    check.equal("and serves its console there, without a warning from the formatter", (status(9646), count("standalone", log)), (200, 0))


def test_dev_settings(namespace, check):
    def setting(key, *overrides):
        got = rookery("server --dev --print-config", *(f"--override={line}" for line in overrides)).require()
        return "".join(re.findall(f"^rookery.page.{key}=(.*)", got.out, re.M))

    check.equal("actions are on", setting("actions"), "true")
    check.equal("unless they are turned off", setting("actions", "rookery.page.actions=false"), "false")
    check.equal("an empty address turns the console off", setting("listener", "rookery.http.listeners="), "")
    check.equal("another loopback address moves it", setting("listener", "rookery.http.listeners=127.0.0.1:8080"), "PLAINTEXT")
    check.equal("an address on the network gets no console and no actions",
                [setting(key, "rookery.http.listeners=0.0.0.0:8080") for key in ("listener", "actions")], ["", "false"])
    check.equal("the console follows a renamed listener", setting(
        "listener", "listeners=APPS://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093", "inter.broker.listener.name=APPS",
        "listener.security.protocol.map=APPS:PLAINTEXT,CONTROLLER:PLAINTEXT"), "APPS")


def test_dev_nodes(namespace, check):
    log = start_dev("log", "--nodes 3", 3)
    for i in 1, 2, 3:
        check.matches(f"--nodes 3 prints the URL of node {i}", log, f"node {i}: web console and /metrics at http://127.0.0.1:{9643 + i}/")
        check.equal(f"node {i} serves its console", status(9643 + i), 200)


def test_cluster_init(namespace, check):
    check.says("cluster init succeeds", rookery(f"cluster init plain --hosts {HOSTS}"), 0)
    file = Path("plain/localhost/server.properties")
    before = file.read_bytes()
    said = rookery(f"cluster init plain --hosts {HOSTS},localhost:9098").text
    check.equal("a second run adds a node and keeps the others", (count("unchanged", said), count("node 4, localhost:9098$", said)), (3, 1))
    check.equal("an existing file is unchanged", file.read_bytes(), before)
    for node in sorted(Path("plain").glob("localhost*")):
        check.equal(f"{node} is formatted without a warning", Result("sh", node / "format.sh").require().err, "")
        background(node / "log", "server server.properties", cwd=node)
    check.eventually("four brokers form one cluster", lambda: count("unfenced", rookery(f"cluster list-endpoints -b {HOSTS}").out), 4)
    check.equal("three of them are voters", count("Leader|Follower", rookery(f"metadata-quorum -b {HOSTS} describe --replication").out), 3)
    rookery(f"console-producer -b {HOSTS} --topic t", input="hello\n").require()
    check.equal("a record is written and read", rookery(f"console-consumer -b {HOSTS} --topic t --from-beginning --max-messages 1").out, "hello\n")
    check.says("topics have three replicas", rookery(f"topics -b {HOSTS} --describe --topic t"), 0, "ReplicationFactor: 3")


def test_refusals(namespace, check):
    rookery(f"cluster init plain --hosts {HOSTS}").require()
    rookery("security init secure --hosts localhost").require()
    got = Result("sh", "secure/localhost/format.sh")
    check.equal("the script of security init formats a single node with its admin", (got.status, count("SCRAM users: admin", got.out), got.err), (0, 1, ""))
    for line, message in (("cluster init --hosts a", "argument DIR is required"),
                          ("cluster init x", "argument --hosts is required"),
                          ("cluster init x --hosts a;b", "not a valid host name"),
                          ("cluster init x --hosts a:9092,a:9093", "two consecutive ports"),
                          ("cluster init x --hosts a --log-dir /a,/b", "without commas"),
                          ("cluster init x --hosts a:9092,a:9094 --log-dir /data", "cannot share /data"),
                          ("security init plain --hosts a", 'was written by "rookery cluster init"'),
                          ("cluster init secure --hosts a", 'was written by "rookery security init"')):
        check.says(f"'{line}' is refused", rookery(line), 1, message)


def test_standalone(namespace, monkeypatch, check):
    def format():
        return rookery(f"storage format --standalone -g -t {CLUSTER} -c server.properties")

    def reformat(pattern, replacement):
        shutil.rmtree("data")
        file = Path("server.properties")
        file.write_text(re.sub(pattern, replacement, file.read_text(), flags=re.M))
        return format().require().err

    rookery(f"cluster init plain --hosts {HOSTS}").require()
    monkeypatch.chdir("plain/localhost-9094")
    check.says("--standalone formats a node of a larger cluster", got := format(), 0)
    check.matches("but warns and names the other controller", got.err, "bootstrap.servers includes localhost:9093")
    check.equal("nothing is printed if nothing is formatted", format().err, "")
    check.matches("a replication factor above 1 is a sign too", reformat("^(controller.quorum.bootstrap.servers)=.*", r"\1=127.0.0.1:9095"),
                  "default.replication.factor is 3")
    check.equal("a single node gets no warning", reformat("^default.replication.factor.*", ""), "")
