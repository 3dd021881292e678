"""The states of mirrors in DescribeMirrors, the metrics and the doctor; drain and balance move mirror topics.

Two brokers mirror one node.
"""
import http.client
import json
import re
import shlex
import subprocess

import pytest

from cluster import ROOKERY, ROOT, sh
from mirror_source import Source
from node import Node
from raw import Closed, batch
from waiting import until

HTTP, RESOURCE_NOT_FOUND, STATUS, RUN = 9644, 91, 1, 4
SECRET = "never-shown"
WIDE = 1500  # partitions: several steps of a scrape on each broker
HOSTS = "127.0.0.1", "127.0.0.2"
AT = "--bootstrap-server", ",".join(f"{host}:9092" for host in HOSTS)


def eventually(check, what, look, wanted):
    got = None

    def good():
        nonlocal got
        got = look()
        return wanted(got) if callable(wanted) else got == wanted
    passed = until(good, 60)
    check(what, passed, "" if passed else repr(got)[:1500])


def request(host, path, body=None):
    c = http.client.HTTPConnection(host, HTTP, timeout=60)
    c.request("POST" if body else "GET", path, body and json.dumps(body), {"Content-Type": "application/json"})
    response = c.getresponse()
    result = response.status, response.read().decode()
    c.close()
    return result


def console(api, broker=1, **fields):
    status, text = request(HOSTS[0], "/ask/" + api, {"broker": broker, "request": fields})
    return {"status": status, **json.loads(text)}


def scrape():
    return "".join(request(host, "/metrics?names=jmx")[1] for host in HOSTS)


def values(name, **labels):
    """Of all brokers, sorted."""
    return sorted(float(value) for its, value in re.findall(rf"^rookery_mirror_{name}{{(.*)}} (\S+)$", scrape(), re.M)
                  if all(f'{k}="{v}"' in its.split(",") for k, v in labels.items()))


def doctor(only="mirrors", stuck=300):
    got = subprocess.run([ROOKERY, "cluster", "doctor", *AT, "--only", only, "--sample", "0", "--stuck", str(stuck)],
                         capture_output=True, text=True, timeout=120)
    return got.returncode, got.stdout + got.stderr


def finds(check, what, pattern, **how):
    eventually(check, "the doctor reports " + what, lambda: doctor(**how), lambda got: got[0] == 1 and re.search(pattern, got[1]))


def follow(step, having="", **how):
    """Runs the first command that the doctor suggests with this word."""
    sh(ROOKERY, *shlex.split(re.search(rf"^  {step}: rookery (.*{having}.*)", doctor(**how)[1], re.M)[1], comments=True))


def silent(check, when, **how):
    eventually(check, "the doctor is silent " + when, lambda: doctor(**how), (0, ""))


def partitions(topic):
    """(index, broker, state, high watermark, lag), as the leaders report them."""
    return sorted((p["partition_index"], b, p["state"], p["high_watermark"], p["lag"]) for b in (1, 2)
                  for m in console("DescribeMirrors", b, topics=[topic], include_partitions=True)["mirrors"]
                  for t in m["topics"] for p in t["partitions"])


def copied(check, what, topic, ends):
    eventually(check, what, lambda: [p[2:] for p in partitions(topic)], [("MIRRORING", end, 0) for end in ends])


@pytest.fixture
def cluster(start_cluster, check):
    def prepare(cluster):
        for member in cluster.members:
            member.extra = [f"rookery.http.listeners={member.addr}:{HTTP}"]
    cluster = start_cluster(["rookery"] * 2, prepare, roles={2: "broker"}, flat=True, lines=[
        "default.replication.factor=1", "min.insync.replicas=1", "offsets.topic.replication.factor=1", "rookery.page.listener=PLAINTEXT"])
    assert cluster.create("local", assigned=[[1], [2]]) == 0
    yield cluster
    check("the brokers stop cleanly", cluster.term() == [0, 0])


@pytest.fixture
def source(cluster, scratch):
    """The node from which the mirrors "east" and "dr" copy four partitions."""
    source = Source(scratch + "/source", *AT)
    source.create("orders", 2), source.create("open"), source.create("logs")
    source.add_mirror("east", "logs", "topic.prefix=east.", "sasl.mechanism=PLAIN", "sasl.jaas.config="
                      f'org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="{SECRET}";')
    source.add_mirror("dr", "orders,open")
    assert until(lambda: sum(values("partitions", state="MIRRORING")) == 4)
    return source


def test_without_mirrors(cluster, check):
    check("a cluster without mirrors has no mirror metrics", "rookery_mirror" not in scrape())
    check("it lists no mirrors", console("DescribeMirrors")["mirrors"] == [] and not console("cluster")["mirrors"])
    silent(check, "without mirrors")


def test_listing(source, check):
    def listed(**fields):
        return [(m["name"], [(t["name"], t["source_name"], t["partition_count"], t["partitions"]) for t in m["topics"]])
                for m in console("DescribeMirrors", 2, **fields)["mirrors"]]
    orders, logs = ("orders", "orders", 2, []), ("east.logs", "logs", 1, [])
    eventually(check, "mirrors and topics are listed by name", listed, [("dr", [("open", "open", 1, []), orders]), ("east", [logs])])
    check("one mirror can be selected", listed(mirror="east") == [("east", [logs])])
    check("topics are selected by local name, each once",
          listed(topics=["orders", "logs", "local", "", "x" * 5000, "orders"]) == [("dr", [orders]), ("east", [])])
    check("an empty list selects no topics", listed(topics=[]) == [("dr", []), ("east", [])])
    check("an unknown mirror is RESOURCE_NOT_FOUND", all(
        console("DescribeMirrors", mirror=name)["error_code"] == RESOURCE_NOT_FOUND for name in ("", "d", "dr\0", "é" * 500)))
    got = console("DescribeMirrors", mirror="east")
    configs = {k["name"]: k["value"] for k in got["mirrors"][0]["configs"]}
    check("secrets are null", configs["sasl.jaas.config"] is None and configs["topic.prefix"] == "east."
          and SECRET not in json.dumps(got) + scrape())


def test_console_only_reads(cluster, source, connect, check):
    coordinator = console("DescribeMirrors", mirror="dr")["mirrors"][0]["coordinator_id"]

    def broker_serves(mode):
        identity = b"\0\0rookery visitor 127.0.0.1:1 User:ANONYMOUS"
        with connect(cluster[coordinator], timeout=60) as c:
            assert c.ask("sasl_authenticate", 0, auth_bytes=identity)["error_code"] == 0
            try:
                return bool(c.ask("sync_mirror", 0, mirror="dr", mode=mode, timeout_ms=1000))
            except Closed:
                return False
    check("the console reads the sync status", console("SyncMirror", coordinator, mirror="dr", mode=STATUS)["error_code"] == 0)
    check("it refuses the other modes, and changes to mirrors", console("AlterMirror")["status"] == 404
          and {console("SyncMirror", coordinator, mirror="dr", mode=mode)["status"] for mode in range(2, 7)} == {400})
    check("the broker refuses them for console users too", broker_serves(STATUS) and not broker_serves(RUN))


def healthy(source, connect, check):
    sizes = [source.write("orders", 3), source.write("orders", 5, partition=1)]
    copied(check, "each partition is reported once", "orders", [3, 5])
    eventually(check, "the copied bytes are counted", lambda: values("partition_bytes_total", topic="orders"), sizes)
    eventually(check, "there is no lag", lambda: values("partition_lag") + values("partition_lag_seconds"), [0] * 8)
    eventually(check, "partitions are summed by state", lambda: sum(values("partitions", mirror="dr", state="MIRRORING")), 3)
    eventually(check, "only the coordinator reports the syncs", lambda: values("sync_problems", mirror="dr"), [0])
    used = {name for file in ("alerts.yml", "board.json") for name in re.findall(r"rookery_mirror_(\w+)", open(f"{ROOT}/doc/watch/{file}").read())}
    eventually(check, "the alerts and the dashboard use metrics that exist", lambda: [name for name in used if not values(name)], [])
    with connect(source) as c:
        assert c.produce("open", batch([b"x"], *c.producer_id(), 0, codec=0x10, now=1), transaction="open")[0] == 0
    copied(check, "an open transaction is copied", "open", [1])
    silent(check, "about healthy mirrors, and about the source's old transaction", only="mirrors,transactions")


def paused_and_failed(source, check):
    source.mirror("east", "--pause", "--topics", "logs")
    eventually(check, "a pause is in the metrics", lambda: values("partition_state", topic="east.logs", state="PAUSED"), [1])
    finds(check, "a pause", r"mirror east is paused for east\.logs-0")
    follow("fix")
    silent(check, "after its fix")
    source.fail("east", "logs")
    eventually(check, "a failure is in the metrics", lambda: (values("partition_state", state="FAILED", problem="retention_passed"),
               values("problem_partitions", mirror="east", problem="retention_passed")), ([1], [0, 1]))
    finds(check, "a failure with its cause", r"mirror east has failed for east\.logs-0 \(retention_passed\): \w")
    check("it does not call a loss a fix", "fix:" not in doctor()[1])
    follow("or")
    copied(check, "its suggestion recovers the partition", "east.logs", [3])


def lagging(source, check):
    source.mirror("east", "--alter", "--add-config", "throttled.rate=1000", "--add-config", "fetch.max.bytes=1000")
    source.mirror("east", "--pause", "--topics", "logs")
    source.write("logs", 200, size=1000)
    source.mirror("east", "--resume", "--topics", "logs")
    finds(check, "a lag", r"mirror east is \d+ s behind its source, with a lag of 1\d\d: east\.logs-0", stuck=1)
    check("the lag is in the metrics, in records and seconds", 100 < sum(values("lag", mirror="east")) < 200
          and 1 <= max(values("max_lag_seconds", mirror="east")) < 200)
    follow("or", stuck=1)
    copied(check, "its suggestion removes the limit", "east.logs", [203])


def moves(source, check):
    sh(ROOKERY, "cluster", "drain", 2, *AT, "--wait", "--sample", 0, "--save", "drain.json")
    source.write("orders", 1), source.write("orders", 1, partition=1)
    eventually(check, "mirroring continues after a drain", lambda: partitions("orders"), [(0, 1, "MIRRORING", 4, 0), (1, 1, "MIRRORING", 6, 0)])
    sh(ROOKERY, "configs", *AT, "--alter", "--broker", 2, "--delete-config", "cordoned.log.dirs")
    sh(ROOKERY, "cluster", "balance", *AT, "--sample", 0, "--topic", "orders")
    source.write("orders", 1), source.write("orders", 1, partition=1)
    eventually(check, "balance moves mirror partitions", lambda: 2 in {p[1] for p in partitions("orders")}, True)
    copied(check, "mirroring continues after that", "orders", [5, 7])


def test_healthy_and_moved(source, connect, check):
    healthy(source, connect, check)
    moves(source, check)


def test_paused_failed_and_lagging(source, check):
    paused_and_failed(source, check)
    lagging(source, check)


def test_failed_and_stopped(source, connect, check):
    connect(source).delete_topic("logs")
    source.create("logs")
    finds(check, "a re-created source topic", "mirror east has failed .*topic_recreated")
    check("it does not suggest --recover, which cannot succeed", "--recover" not in doctor()[1])
    follow("or", "--stop")
    eventually(check, "no source confirms the stopped topic's configs", doctor, lambda got: "--confirm-configs" in got[1])
    source.mirror("east", "--confirm-configs", "--topics", "logs")
    silent(check, "after the steps that it suggests")


def test_other_cluster(source, check):
    source.mirror("east", "--stop", "--topics", ".*")
    source.stop()
    other = Node(ROOKERY, source.folder + "-other", source.port)
    assert other.format()[0] == 0 and other.start()
    finds(check, "another cluster at the source's address", "mirror dr has failed .*cluster_id_changed")
    assert until(lambda: sum(values("partitions", mirror="dr", state="FAILED")) == 3)
    other.stop()
    assert source.start()
    follow("or", "--recover")
    source.write("orders", 1)
    copied(check, "its suggestion recovers the partitions", "orders", [1, 0])


def test_source_lost(source, check):
    source.create("wide", WIDE)
    source.mirror("dr", "--start", "--topics", "wide")
    eventually(check, "a scrape in several steps has each partition once", lambda: sorted(map(int, re.findall(
        r'_state{mirror="dr",topic="wide",partition="(\d+)",state="MIRRORING"} 1', scrape()))), list(range(WIDE)))
    source.kill()
    finds(check, "a lost source once for all partitions", rf"mirror dr is in state RETRYING for .* and {WIDE} more \(source_unreachable\)")
    finds(check, "the coordinator's problem", r"mirror dr cannot sync .*127\.0\.0\.1:9592")
    eventually(check, "the problems are in the metrics", lambda: (sum(values("problem_partitions", mirror="dr", problem="source_unreachable")),
               sum(values("sync_problems", mirror="dr")) > 0), (WIDE + 3, True))
    eventually(check, "the lag in seconds grows", lambda: values("partition_lag_seconds", topic="orders"), lambda v: len(v) == 2 and v[0] > 0)
    for name in "dr", "east":
        source.mirror(name, "--stop", "--topics", ".*")
    eventually(check, "stopped partitions have no lag", lambda: (sum(values("partitions", state="STOPPED")), values("partition_lag"),
               max(values("max_lag_seconds"))), (WIDE + 4, [], 0))
    for name in "dr", "east":
        source.mirror(name, "--confirm-configs", "--topics", ".*")
        source.mirror(name, "--delete")
    eventually(check, "the metrics go with the last mirror", lambda: "rookery_mirror" in scrape(), False)
