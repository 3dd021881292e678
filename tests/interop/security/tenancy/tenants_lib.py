"""What the parts of the suite `tenants` share: a secured cluster and its users' clients. Arguments: FOLDER JARS CASES."""
import atexit
import json
import os
import re
import subprocess
import sys
import traceback
import urllib.request
from pathlib import Path

from confluent_kafka import KafkaException

from cluster import INTEROP, ROOKERY
from guarded import GuardedCluster
from node import Report
from sites import ONE_REPLICA, Result

FOLDER, JARS, CASES = sys.argv[1:4]
HTTP = 9644
TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED, POLICY_VIOLATION, TRANSACTION_DENIED = 29, 30, 31, 44, 53
report = Report("tenants")


def check(what, good, detail=""):
    return report.check(what, bool(good), "" if good else str(detail)[:1500])


def equal(what, got, wanted):
    return check(what, got == wanted, f"{got!r} instead of {wanted!r}")


def run_cases(*cases):
    """An exception fails its case, and the next one still runs."""
    named = {case.__name__: case for case in cases}
    for name in CASES.split(",") if CASES else named:
        try:
            named[name]()
        except Exception:
            report.no(f"{name}: {traceback.format_exc()}")


def start(nodes, *lines):
    cluster = GuardedCluster(FOLDER, ["rookery"] * nodes, lines=[*ONE_REPLICA * (nodes == 1), *lines], flat=True)
    atexit.register(cluster.close)
    os.chdir(FOLDER)
    for m in cluster.members:
        m.extra = [f"rookery.http.listeners={m.addr}:{HTTP}"]
    with open("admin.properties", "a") as f:
        f.write(f"bootstrap.servers={cluster.bootstrap()}\n")
    cluster.format()
    assert cluster.start(), cluster[1].words()
    return cluster


def run(command, user="admin"):
    return Result(ROOKERY, *command.split(), "--command-config",
                  "admin.properties" if user == "admin" else f"clients/{user}/client.properties")


def must(command, user="admin"):
    got = run(command, user)
    assert got.status == 0, f"{command}: {got}"
    return got.out


def describe(tenant, user="admin"):
    return json.loads(must(f"tenants --describe --json --tenant {tenant}", user))


def doctor():
    return run("cluster doctor --only tenants --sample 0")


def metric(cluster, name, tenant):
    """The sum over the running brokers."""
    pages = [urllib.request.urlopen(f"http://{m.addr}:{HTTP}/metrics", timeout=60).read().decode() for m in cluster.up()]
    return sum(int(float(re.search(rf'^rookery_tenant_{name}{{tenant="{tenant}"}} (\S+)', page, re.M)[1])) for page in pages)


def settings(user, **more):
    """The librdkafka config that the command wrote."""
    lines = Path(f"clients/{user}/librdkafka.conf").read_text().splitlines()
    return {**dict(line.split("=", 1) for line in lines if not line.startswith("#")), "log_level": 0,
            **{key.replace("_", "."): value for key, value in more.items()}}


def connect(member, user):
    s = settings(user)
    return member.conn(60, way={"ca": s["ssl.ca.location"], "login": [s["sasl.mechanism"], user, s["sasl.password"]]})


def error_of(call):
    """The error code of a librdkafka call, or of the futures that it returns."""
    try:
        got = call()
        for future in got.values() if isinstance(got, dict) else [got] if hasattr(got, "result") else []:
            future.result(60)
        return 0
    except KafkaException as e:
        return e.args[0].code()


def send(producer, topic, value):
    """The error code of one record for partition 0."""
    codes = []
    producer.produce(topic, value, partition=0, on_delivery=lambda error, _: codes.append(error.code() if error else 0))
    assert producer.flush(60) == 0
    return codes[0]


def start_java():
    """Returns a function that gives Tenants.java one command and returns its answer."""
    client = subprocess.Popen(["java", "-Xmx400m", "-XX:-UsePerfData", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", JARS + "/*",
                               f"-Dlog4j2.configurationFile={INTEROP}/kafka/log4j2.properties", f"{INTEROP}/java/Tenants.java"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=open("java.log", "w"), text=True)
    atexit.register(client.kill)

    def ask(command):
        print(command, file=client.stdin, flush=True)
        line = client.stdout.readline()
        assert line, Path("java.log").read_text()[-2000:]
        return line.strip()
    return ask


def two_tenants(*lines):
    """Three nodes. shop has the users alice and bob, and bank has a user group with carol. Each has the topic NAME.t."""
    cluster = start(3, *(f"group.{kind}.{key}heartbeat.interval.ms=300" for kind in ("consumer", "share", "streams") for key in ("", "min.")),
                    "group.streams.initial.rebalance.delay.ms=0", *lines)
    must("configs --alter --entity-type brokers --entity-default --add-config "
         "rookery.user.groups.enable=true,rookery.user.group.tellers.members=User:carol")
    must("tenants --create --tenant shop --user alice --user bob --client-configs clients")
    must("security add-user carol --to clients/carol")
    must("tenants --create --tenant bank --group tellers")
    create(cluster, "shop.t", "bank.t")
    return cluster


def create(cluster, *topics, replicas=(1, 2, 3)):
    """One partition each, led by the first replica."""
    assert all(cluster.create(topic, assigned=[replicas]) == 0 for topic in topics) and cluster.in_sync(topics, len(replicas))
