"""The checks of tests/e2e/mirror-watch: two brokers mirror one node. Argument: the scratch directory."""
import atexit
import http.client
import json
import re
import shlex
import struct
import subprocess
import sys

from cluster import ROOKERY, ROOT, Cluster, sh
from mirror_source import Source
from node import Report
from raw import Closed, Conn, batch
from waiting import until

HTTP, RESOURCE_NOT_FOUND, SASL_AUTHENTICATE, SYNC_MIRROR, STATUS, RUN = 9644, 91, 36, 1282, 1, 4
SECRET = "never-shown"
WIDE = 1500  # partitions: several steps of a scrape on each broker
report = Report("mirror-watch")


def eventually(what, look, wanted):
    got = None

    def good():
        nonlocal got
        got = look()
        return wanted(got) if callable(wanted) else got == wanted
    passed = until(good, 60)
    report.check(what, passed, "" if passed else repr(got)[:1500])


def request(member, path, body=None):
    c = http.client.HTTPConnection(member.addr, HTTP, timeout=60)
    c.request("POST" if body else "GET", path, body and json.dumps(body), {"Content-Type": "application/json"})
    response = c.getresponse()
    result = response.status, response.read().decode()
    c.close()
    return result


def console(api, broker=1, **fields):
    status, text = request(cluster[1], "/ask/" + api, {"broker": broker, "request": fields})
    return {"status": status, **json.loads(text)}


def scrape():
    return "".join(request(m, "/metrics?names=jmx")[1] for m in cluster.members)


def values(name, **labels):
    """Of all brokers, sorted."""
    return sorted(float(value) for its, value in re.findall(rf"^rookery_mirror_{name}{{(.*)}} (\S+)$", scrape(), re.M)
                  if all(f'{k}="{v}"' in its.split(",") for k, v in labels.items()))


def doctor(only="mirrors", stuck=300):
    got = subprocess.run([ROOKERY, "cluster", "doctor", *at, "--only", only, "--sample", "0", "--stuck", str(stuck)],
                         capture_output=True, text=True, timeout=120)
    return got.returncode, got.stdout + got.stderr


def finds(what, pattern, **how):
    eventually("the doctor reports " + what, lambda: doctor(**how), lambda got: got[0] == 1 and re.search(pattern, got[1]))


def follow(step, **how):
    """Runs the first command that the doctor suggests with this word."""
    sh(ROOKERY, *shlex.split(re.search(rf"^  {step}: rookery (.*)", doctor(**how)[1], re.M)[1], comments=True))


def silent(when, **how):
    eventually("the doctor is silent " + when, lambda: doctor(**how), (0, ""))


def partitions(topic):
    """(index, broker, state, high watermark, lag), as the leaders report them."""
    return sorted((p["partition_index"], b, p["state"], p["high_watermark"], p["lag"]) for b in (1, 2)
                  for m in console("DescribeMirrors", b, topics=[topic], include_partitions=True)["mirrors"]
                  for t in m["topics"] for p in t["partitions"])


def copied(what, topic, ends):
    eventually(what, lambda: [p[2:] for p in partitions(topic)], [("MIRRORING", end, 0) for end in ends])


def without_mirrors():
    report.check("a cluster without mirrors has no mirror metrics", "rookery_mirror" not in scrape())
    report.check("it lists no mirrors", console("DescribeMirrors")["mirrors"] == [] and not console("cluster")["mirrors"])
    silent("without mirrors")


def listing():
    def listed(**fields):
        return [(m["name"], [(t["name"], t["source_name"], t["partition_count"], t["partitions"]) for t in m["topics"]])
                for m in console("DescribeMirrors", 2, **fields)["mirrors"]]
    orders, logs = ("orders", "orders", 2, []), ("east.logs", "logs", 1, [])
    eventually("mirrors and topics are listed by name", listed, [("dr", [("open", "open", 1, []), orders]), ("east", [logs])])
    report.check("one mirror can be selected", listed(mirror="east") == [("east", [logs])])
    report.check("topics are selected by local name, each once",
                 listed(topics=["orders", "logs", "local", "", "x" * 5000, "orders"]) == [("dr", [orders]), ("east", [])])
    report.check("an empty list selects no topics", listed(topics=[]) == [("dr", []), ("east", [])])
    report.check("an unknown mirror is RESOURCE_NOT_FOUND", all(
        console("DescribeMirrors", mirror=name)["error_code"] == RESOURCE_NOT_FOUND for name in ("", "d", "dr\0", "é" * 500)))
    got = console("DescribeMirrors", mirror="east")
    configs = {k["name"]: k["value"] for k in got["mirrors"][0]["configs"]}
    report.check("secrets are null", configs["sasl.jaas.config"] is None and configs["topic.prefix"] == "east."
                 and SECRET not in json.dumps(got) + scrape())


def console_only_reads():
    coordinator = console("DescribeMirrors", mirror="dr")["mirrors"][0]["coordinator_id"]

    def broker_serves(mode):
        identity = b"\0\0rookery visitor 127.0.0.1:1 User:ANONYMOUS"
        with cluster[coordinator].conn(60) as c:
            assert c.call(SASL_AUTHENTICATE, 0, struct.pack(">i", len(identity)) + identity).take("h") == 0
            try:
                return bool(c.call(SYNC_MIRROR, 0, b"\0\3dr" + struct.pack(">bbbbib", mode, 1, 1, 1, 1000, 0)))
            except Closed:
                return False
    report.check("the console reads the sync status", console("SyncMirror", coordinator, mirror="dr", mode=STATUS)["error_code"] == 0)
    report.check("it refuses the other modes, and changes to mirrors", console("AlterMirror")["status"] == 404
                 and {console("SyncMirror", coordinator, mirror="dr", mode=mode)["status"] for mode in range(2, 7)} == {400})
    report.check("the broker refuses them for console users too", broker_serves(STATUS) and not broker_serves(RUN))


def healthy():
    sizes = [source.write("orders", 3), source.write("orders", 5, partition=1)]
    copied("each partition is reported once", "orders", [3, 5])
    eventually("the copied bytes are counted", lambda: values("partition_bytes_total", topic="orders"), sizes)
    eventually("there is no lag", lambda: values("partition_lag") + values("partition_lag_seconds"), [0] * 8)
    eventually("partitions are summed by state", lambda: sum(values("partitions", mirror="dr", state="MIRRORING")), 3)
    eventually("only the coordinator reports the syncs", lambda: values("sync_problems", mirror="dr"), [0])
    used = {name for file in ("alerts.yml", "board.json") for name in re.findall(r"rookery_mirror_(\w+)", open(f"{ROOT}/doc/watch/{file}").read())}
    eventually("the alerts and the dashboard use metrics that exist", lambda: [name for name in used if not values(name)], [])
    with Conn(source.port) as c:
        assert c.produce("open", batch([b"x"], *c.producer_id(), 0, codec=0x10, now=1), transaction="open")[0] == 0
    copied("an open transaction is copied", "open", [1])
    silent("about healthy mirrors, and about the source's old transaction", only="mirrors,transactions")


def paused_and_failed():
    source.mirror("east", "--pause", "--topics", "logs")
    eventually("a pause is in the metrics", lambda: values("partition_state", topic="east.logs", state="PAUSED"), [1])
    finds("a pause", r"mirror east is paused for east\.logs-0")
    follow("fix")
    silent("after its fix")
    source.fail("east", "logs")
    eventually("a failure is in the metrics", lambda: (values("partition_state", state="FAILED", problem="retention_passed"),
               values("problem_partitions", mirror="east", problem="retention_passed")), ([1], [0, 1]))
    finds("a failure with its cause", r"mirror east has failed for east\.logs-0 \(retention_passed\): \w")
    report.check("it does not call a loss a fix", "fix:" not in doctor()[1])
    follow("or")
    copied("its suggestion recovers the partition", "east.logs", [3])


def lagging():
    source.mirror("east", "--alter", "--add-config", "throttled.rate=1000", "--add-config", "fetch.max.bytes=1000")
    source.mirror("east", "--pause", "--topics", "logs")
    source.write("logs", 200, size=1000)
    source.mirror("east", "--resume", "--topics", "logs")
    finds("a lag", r"mirror east is \d+ s behind its source, with a lag of 1\d\d: east\.logs-0", stuck=1)
    report.check("the lag is in the metrics, in records and seconds", 100 < sum(values("lag", mirror="east")) < 200
                 and 1 <= max(values("max_lag_seconds", mirror="east")) < 200)
    follow("or", stuck=1)
    copied("its suggestion removes the limit", "east.logs", [203])


def moves():
    sh(ROOKERY, "cluster", "drain", 2, *at, "--wait", "--sample", 0, "--save", sys.argv[1] + "/drain.json")
    source.write("orders", 1), source.write("orders", 1, partition=1)
    eventually("mirroring continues after a drain", lambda: partitions("orders"), [(0, 1, "MIRRORING", 4, 0), (1, 1, "MIRRORING", 6, 0)])
    sh(ROOKERY, "configs", *at, "--alter", "--broker", 2, "--delete-config", "cordoned.log.dirs")
    sh(ROOKERY, "cluster", "balance", *at, "--sample", 0, "--topic", "orders")
    source.write("orders", 1), source.write("orders", 1, partition=1)
    eventually("balance moves mirror partitions", lambda: 2 in {p[1] for p in partitions("orders")}, True)
    copied("mirroring continues after that", "orders", [5, 7])


def source_lost():
    source.create("wide", WIDE)
    source.mirror("dr", "--start", "--topics", "wide")
    eventually("a scrape in several steps has each partition once", lambda: sorted(map(int, re.findall(
        r'_state{mirror="dr",topic="wide",partition="(\d+)",state="MIRRORING"} 1', scrape()))), list(range(WIDE)))
    source.kill()
    finds("a lost source once for all partitions", rf"mirror dr is in state RETRYING for .* and {WIDE} more \(source_unreachable\)")
    finds("the coordinator's problem", r"mirror dr cannot sync .*127\.0\.0\.1:9592")
    eventually("the problems are in the metrics", lambda: (sum(values("problem_partitions", mirror="dr", problem="source_unreachable")),
               sum(values("sync_problems", mirror="dr")) > 0), (WIDE + 3, True))
    eventually("the lag in seconds grows", lambda: values("partition_lag_seconds", topic="orders"), lambda v: len(v) == 2 and v[0] > 0)
    for name in "dr", "east":
        source.mirror(name, "--stop", "--topics", ".*")
    eventually("stopped partitions have no lag", lambda: (sum(values("partitions", state="STOPPED")), values("partition_lag"),
               max(values("max_lag_seconds"))), (WIDE + 4, [], 0))
    for name in "dr", "east":
        source.mirror(name, "--delete")
    eventually("the metrics go with the last mirror", lambda: "rookery_mirror" in scrape(), False)


cluster = Cluster(sys.argv[1] + "/destination", ["rookery"] * 2, roles={2: "broker"}, flat=True, lines=[
    "default.replication.factor=1", "min.insync.replicas=1", "offsets.topic.replication.factor=1", "rookery.page.listener=PLAINTEXT"])
for member in cluster.members:
    member.extra = [f"rookery.http.listeners={member.addr}:{HTTP}"]
    atexit.register(member.kill)
cluster.format()
assert cluster.start() and cluster.create("local", assigned=[[1], [2]]) == 0
at = ["--bootstrap-server", cluster.bootstrap()]
source = Source(sys.argv[1] + "/source", *at)
source.create("orders", 2), source.create("open"), source.create("logs")
without_mirrors()
source.add_mirror("east", "logs", "topic.prefix=east.", "sasl.mechanism=PLAIN", "sasl.jaas.config="
                  f'org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="{SECRET}";')
source.add_mirror("dr", "orders,open")
for part in listing, console_only_reads, healthy, paused_and_failed, lagging, moves, source_lost:
    part()
report.check("the brokers stop cleanly", [cluster[2].term(), cluster[1].term()] == [0, 0])
