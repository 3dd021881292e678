"""/metrics as Prometheus, the dashboard and the alert rules read it. See doc/monitoring.md."""
import collections
import functools
import glob
import itertools
import json
import os
import re
import struct
import subprocess
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

import waiting
from cluster import INTEROP, ROOKERY, ROOT, Cluster, sh
from command import Result
from current import check
from mirror_source import Source
from raw import Closed, batch

until = functools.partial(waiting.until, seconds=90, pause=0.3)
OPTIONAL = "rookery_mirror|rookery_remote|topicmetrics_remote|rookery_connect_"  # see mirrors(), test_tiering_tools.py and test_source_recovery.py
WATCH, HTTP, PROMETHEUS = os.path.join(ROOT, "doc/watch"), 9644, "127.0.0.1:9090"
# Labels that a scrape configuration gives, as the public boards want them.
SCRAPED = "job|env|instance|namespace|container|pod|kafka_cluster|kubernetes_pod_name|strimzi_io_\\w+"
SELECTOR = re.compile(r'\b([a-z][a-z0-9]*_[a-z0-9_]+)\b(?!\s*\()(\{(?:"[^"]*"|[^}"])*\})?')
KC, RM, RQ = "kafka_controller_kafkacontroller_", "kafka_server_replicamanager_", "kafka_network_requestmetrics_"
cluster = None  # set by test_cluster
names = [x.rstrip("\n").split("\t") for x in open(os.path.join(INTEROP, "ops/boards.tsv")) if x[0] != "#"]
who = {name: has for name, _, has in names}


def get(url):
    with urllib.request.urlopen(url, timeout=60) as got:
        return got.read().decode()


def ask(expr):
    """[(labels, value)]"""
    got = json.loads(get(f"http://{PROMETHEUS}/api/v1/query?" + urllib.parse.urlencode({"query": expr})))
    return [(x["metric"], float(x["value"][1])) for x in got["data"]["result"]]


def comes(what, expr, want):
    def values():
        return sorted(v for _, v in ask(expr))
    good = until(lambda: values() == (want if isinstance(want, list) else [want]))
    check(what, good, "" if good else f"{expr} is {values()}, not {want}")


def all_come(what, exprs):
    dark = list(exprs)

    def none_dark():
        dark[:] = [e for e in dark if not ask(e)]
        return not dark
    until(none_dark)
    check(f"{what} ({len(exprs)})", not dark, "; ".join(dark))


def expressions(x):
    """Of a board: those of its panels, and what its variables list."""
    if isinstance(x, dict):
        if isinstance(x.get("expr"), str) and x["expr"].strip() and not x.get("hide"):
            yield x["expr"]
        if isinstance(x.get("query"), str) and (m := re.fullmatch(r"label_values\((.+),\s*(\w+)\)", x["query"], re.S)):
            yield m[1]
        x = list(x.values())
    for one in x if isinstance(x, list) else []:
        yield from expressions(one)


def rules(path):
    """{alert: expression}"""
    found = re.findall(r"^ *- +['\"]?alert['\"]?: *(\S+)(.*?)(?=^ *- +['\"]?(?:alert|record|name)['\"]?:|\Z)", open(path).read(), re.M | re.S)
    exprs = {name: re.search(r"^( +)['\"]?expr['\"]?: *(?:[|>]-?)?(.*(?:\n(?:\1 .*)?)*)", rest, re.M)[2].strip() for name, rest in found}
    return {name: " ".join((e[1:-1] if e[0] in "'\"" else e).split()) for name, e in exprs.items()}


def plain(expr):
    """Every variable is "all", and no label of a scrape configuration is asked for."""
    expr = re.sub(r"\[\$[^]]*\]", "[1m]", expr)
    expr = re.sub(rf"""\b(?:(?:{SCRAPED})\s*(?:=~?|![=~])\s*(?:"[^"]*"|'[^']*')|\w+=~?\s*["'][^"']*\$[^"']*["'])\s*,?""", "", expr)
    return re.sub(r"\b(?<!\w)up\{\s*\}", "up", expr)


def selectors(expr):
    return [m for m in SELECTOR.finditer(re.sub(r"\b(by|without|on|ignoring|group_left)\s*\([^)]*\)", "", expr))
            if '"' not in m.string[m.start() - 1:m.start()]]


def public(folder):
    """An expression has data, or compares what has; else it has a name that is not served, and the reason is counted."""
    for path in sorted(glob.glob(folder + "/*.json") + glob.glob(folder + "/*.yml")):
        exprs = set(expressions(json.JSONDecoder().raw_decode(open(path).read())[0]) if path.endswith("json") else rules(path).values())
        lit, without, dark = 0, collections.Counter(), []
        for e in map(plain, exprs):
            of = selectors(e)
            ours = [m[0] for m in of if who.get(m[1]) in ("node", "sum")]
            try:
                if until(lambda: ask(e) or (re.search(r"[<>]|[=!]= *\d|absent", e) and any(ask(s) for s in ours)), seconds=10 if ours else 0):
                    lit += 1
                elif of and not ours:
                    without[who.get(of[0][1], "another program's")] += 1
                else:
                    dark.append(e)
            except urllib.error.HTTPError as err:
                dark.append(f"{e}: {err.read().decode()}")
        check(f"{os.path.basename(path)}: {lit} of {len(exprs)} have data" + "".join(f", {n}: {why}" for why, n in without.items()),
                     not dark, "\n    ".join(dark))


class Traffic:
    """A producer with quotas, a transactional one, a group that reads on, and a request that is refused."""

    def __init__(self, cluster):
        self.cluster, self.goes, self.sent, self.bytes = cluster, True, 0, 0
        self.at = {"bootstrap.servers": cluster.bootstrap(), "log_level": 0}
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        producer = Producer({**self.at, "client.id": "app", "enable.idempotence": True})
        paying = Producer({**self.at, "transactional.id": "pay"})
        consumer = Consumer({**self.at, "client.id": "app", "group.id": "reads", "auto.offset.reset": "earliest",
                             "auto.commit.interval.ms": 200})
        consumer.subscribe(["orders"])
        paying.init_transactions(90)
        while self.goes:
            for i in range(30):
                producer.produce("orders", b"x" * 100, partition=i % 6)
            self.sent += 30
            paying.begin_transaction()
            paying.produce("payments", b"y")
            paying.commit_transaction(90)
            consumer.consume(1000, 0.2)
        producer.flush(90)
        consumer.close()

    def stop(self):
        self.goes = False
        self.thread.join(120)


def prometheus(folder, cluster):
    with open(folder + "/prometheus.yml", "w") as f:
        json.dump({"global": {"scrape_interval": "3s", "evaluation_interval": "3s"}, "rule_files": glob.glob(WATCH + "/*.yml"),
                   "scrape_configs": [{"job_name": "rookery", "params": {"names": ["all"]},
                                       "static_configs": [{"targets": [f"{m.addr}:{HTTP}" for m in cluster.members]}]}]}, f)
    return subprocess.Popen(["prometheus", f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/tsdb",
                             f"--web.listen-address={PROMETHEUS}"], stderr=open(folder + "/prometheus.log", "w"))


def answers():
    try:
        return ask("sum(up) == 4")
    except OSError:
        return False


def series():
    wanted = []
    for name, labels, has in names:
        if has in ("node", "sum"):
            each = [[f'{k}="{v}"' for v in vs.split("|")] if is_ else [f'{k}!=""']
                    for k, is_, vs in (x.partition("=") for x in labels.split() if x != "-")]
            wanted += [f"{name}{{{','.join(one)}}}" for one in itertools.product(*each)]
    all_come("every name that has a meaning here has a series, with its labels", wanted)
    for why, n in collections.Counter(has for _, _, has in names).most_common():
        print(f"# {n} names: {why}")
    served = {x["__name__"] for x, _ in ask('count by (__name__) ({job="rookery"})')}
    check("none of the others is served", not served & {name for name, _, has in names if has not in ("node", "sum")})
    board = list(expressions(json.load(open(WATCH + "/board.json"))))
    all_come("every panel and variable of the board has data", [plain(e) for e in board if not re.search(OPTIONAL + "|share_group_lag", e)])
    asked = {m[1] for e in [*board, *rules(WATCH + "/alerts.yml").values()] for m in selectors(e) if not re.search(OPTIONAL, e)}
    usual = {x for m in cluster.members for x in re.findall(r"^# TYPE (\S+)", get(f"http://{m.addr}:{HTTP}/metrics?names=jmx"), re.M)}
    check("board and alerts need no name but those of names=jmx", asked - usual <= {"rookery_host_certificate_days"})
    for m in cluster.members:
        said = subprocess.run(["promtool", "check", "metrics"], input=get(f"http://{m.addr}:{HTTP}/metrics?names=all"), text=True,
                              capture_output=True)
        check(f"promtool finds nothing to object to on node {m.id} ({m.roles})", said.returncode == 0, said.stderr[:1000])


def values(traffic):
    comes("records in are those that were sent", 'sum(kafka_server_brokertopicmetrics_messagesinpersec{topic="orders"})', traffic.sent)
    comes("each partition's end is told once", 'kafka_topic_partition_current_offset{topic="orders"}', [traffic.sent / 6] * 6)
    comes("and summed over nodes by the rules", 'kminion_kafka_topic_high_water_mark_sum{topic_name="orders"}', traffic.sent)
    comes("each topic is told of once", 'kafka_topic_partitions{topic=~"orders|payments"}', [1, 6])
    comes("each log's end by each replica", 'count(kafka_log_log_logendoffset{topic="orders"} == %d)' % (traffic.sent / 6), 18)
    comes("sizes are those of the files", 'sum(kafka_log_log_size{topic="orders"})',
          sum(map(os.path.getsize, glob.glob(cluster.folder + "/*/data/orders-*/*.log"))))
    late = Consumer({**traffic.at, "group.id": "late"})
    late.commit(offsets=[TopicPartition("orders", p, p) for p in range(6)], asynchronous=False)
    late.close()
    comes("lag is what was not committed", 'kminion_kafka_consumer_group_topic_lag{group_id="late"}', traffic.sent - 15)
    comes("and its largest", 'kafka_consumergroup_group_max_lag{group="late"}', traffic.sent / 6)
    comes("groups are counted by their coordinators", "sum(kafka_coordinator_group_groupmetadatamanager_numgroupsempty)", 2)
    comes("the active controller alone counts the cluster's partitions", KC + "globalpartitioncount", 6 + 1 + 1 + 1 + 4 + 4)
    comes("and its brokers", KC + "activebrokercount", 3)
    comes("a controller is no broker", f"count(kafka_server_kafkaserver_brokerstate) + count({RM}leadercount)", 3 + 3)
    for state, n in (("leader", 1), ("follower", 2), ("observer", 1)):
        comes(f"the quorum has {n} as {state}", f'sum(kafka_server_raftmetrics_current_state{{current_state="{state}"}})', n)
    with cluster[4].conn(30) as c:
        c.produce("nowhere", batch([b"x"]))
        comes("an error is counted", f'{RQ}errors_total{{request="Produce",error="UNKNOWN_TOPIC_OR_PARTITION"}}', 1)
        try:
            c.call(1, 2, struct.pack(">iiii", -1, 0, 0, 0))
        except Closed:
            pass
    comes("who sends a version that is too old is named", 'rookery_old_requests_total{client_id="raw",api="Fetch",version="2"}', 1)
    slow = Producer({**traffic.at, "transactional.id": "slow", "transaction.timeout.ms": 2000, "message.timeout.ms": 2000})
    slow.init_transactions(90)
    slow.begin_transaction()
    slow.produce("payments", b"z")
    slow.flush(30)
    comes("a transaction that times out is counted", "sum(kafka_server_transaction_coordinator_metrics_transaction_timeout_count)", 1)


def faults():
    alerts = {name: e for name, e in rules(WATCH + "/alerts.yml").items() if not re.search("Disk|Busy|Slow", name)}  # of the machine

    def hold(what, *want):
        def now():
            return {name[len("Rookery"):] for name, e in alerts.items() if ask(e)}
        good = until(lambda: now() == set(want))
        check(f"{what}: {', '.join(want) or 'no alert'}", good, "" if good else f"it is {now()}")
    hold("while all is well")
    cluster[4].kill()
    hold("a broker is killed", "NodeDown", "BrokerFenced", "UnderReplicated", "PartitionsOffline")
    comes("the one partition that it alone had has no leader", KC + "offlinepartitionscount", 1)
    comes("two replicas of each other are in sync", 'kafka_topic_partition_in_sync_replica{topic="orders"}', [2] * 6)
    comes("those that it led are not with their first replica", 'kafka_topic_partition_leader_is_preferred{topic="orders",partition=~"2|5"}', [0, 0])
    until(lambda: [isr for *_, isr in cluster.state("risky").get("risky", [])] == [[3]])
    cluster[3].kill()
    hold("and a second one, a voter", "NodeDown", "BrokerFenced", "UnderReplicated", "PartitionsOffline", "UnderMinIsr", "VoterMissing")
    cluster[4].start()
    comes("a leader that was not in sync is counted", "sum(kafka_controller_controllerstats_uncleanleaderelections_total)", 1)
    cluster[3].start()
    hold("both are back", "UncleanElection")
    mirrors(hold)


def mirrors(hold):
    source = Source(cluster.folder + "/source", "--bootstrap-server", cluster.bootstrap())
    source.create("far", 3), source.create("lost"), source.write("far", 5)
    source.add_mirror("dr", "far,lost")
    comes("a mirror's partitions are counted by their leaders", 'sum(rookery_mirror_partitions{state="MIRRORING"})', 4)
    hold("a mirror copies", "UncleanElection")
    source.fail("dr", "lost")
    source.mirror("dr", "--pause", "--topics", "far")
    hold("one topic fails, and one is paused", "UncleanElection", "MirrorFailed", "MirrorPaused")
    source.mirror("dr", "--resume", "--topics", "far")
    all_come("every mirror panel has data", [plain(e) for e in expressions(json.load(open(WATCH + "/board.json"))) if "rookery_mirror" in e])
    for m in cluster.members:
        said = subprocess.run(["promtool", "check", "metrics"], input=get(f"http://{m.addr}:{HTTP}/metrics"), text=True, capture_output=True)
        check(f"promtool accepts the metrics of node {m.id} with a mirror", said.returncode == 0, said.stderr[:1000])
    source.kill()
    hold("the source is lost", "UncleanElection", "MirrorFailed", "MirrorStalled", "MirrorSyncProblem")


def test_rules():
    tests = Path(__file__).with_name("boards-alerts.yml")
    check.says("promtool accepts the rules", Result("promtool", "check", "rules", *glob.glob(WATCH + "/*.yml")), 0)
    check.says("their tests pass", Result("promtool", "test", "rules", tests), 0)
    alerts, manual = re.findall(r"- alert: (.*)", Path(WATCH, "alerts.yml").read_text()), Path(ROOT, "doc/monitoring.md").read_text()
    assert alerts
    check.equal("every alert has a test, and a row in doc/monitoring.md",
                [a for a in alerts if f'"{a}"' not in tests.read_text() or f"`{a}`" not in manual], [])


def test_cluster(namespace, scratch, dashboards=""):
    """Prometheus scrapes four nodes under load. The names in boards.tsv have the right labels and values, every panel has
    data, and alerts fire when brokers are killed. dashboards: a folder with more *.json and *.yml files to evaluate."""
    global cluster
    cluster = Cluster(scratch, ["rookery"] * 4, roles={1: "controller", 4: "broker"}, flat=True,
                      lines=["transaction.abort.timed.out.transaction.cleanup.interval.ms=500", "unclean.leader.election.interval.ms=1000"])
    for member in cluster.members:
        member.extra = [f"rookery.http.listeners={member.addr}:{HTTP}"]
    cluster.format()
    assert cluster.start()
    prometheus(scratch, cluster)
    assert not any([cluster.create("orders", assigned=[[2, 3, 4], [3, 4, 2], [4, 2, 3]] * 2), cluster.create("payments"),
                    cluster.create("lone", assigned=[[4]]),
                    cluster.create("risky", assigned=[[4, 3]], min_insync_replicas=1, unclean_leader_election_enable="true")])
    sh(ROOKERY, "configs", "--bootstrap-server", cluster.bootstrap(), "--alter", "--entity-type", "users", "--entity-name", "ANONYMOUS",
       "--entity-type", "clients", "--entity-name", "app", "--add-config", "producer_byte_rate=9999999,consumer_byte_rate=9999999,request_percentage=200")
    assert cluster.in_sync(["orders", "payments"]) and until(answers)
    with cluster[4].conn(30) as conn:
        conn.fetch("orders", 999, 2)
        conn.fetch("lone", 0, wait_ms=3000, min_bytes=1)
    comes("a long poll's time is waiting", f'count({RQ}remotetimems{{instance=~".*4:.*",request="FetchConsumer",quantile="0.999"}} > 2000 < 30000)', 1)
    busy = Traffic(cluster)
    series()
    if dashboards:
        time.sleep(10)  # their rates want two points
        public(dashboards)
    busy.stop()
    values(busy)
    faults()
    check("all stop cleanly", cluster.term() == [0] * 4)
