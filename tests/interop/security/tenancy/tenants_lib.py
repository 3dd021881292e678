"""What the parts of the suite `tenants` share: a secured cluster and its users' clients."""
import json
import re
import urllib.request
from pathlib import Path

from confluent_kafka import KafkaException

from cluster import ROOKERY
from guarded import GuardedCluster
from sites import ONE_REPLICA, Result

HTTP = 9644
TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED, POLICY_VIOLATION, TRANSACTION_DENIED = 29, 30, 31, 44, 53


def expect(check, what, good, detail=""):
    """A check that prints its detail only if it fails."""
    return check(what, bool(good), "" if good else str(detail)[:1500])


def start(scratch, nodes, *lines):
    cluster = GuardedCluster(scratch, ["rookery"] * nodes, lines=[*ONE_REPLICA * (nodes == 1), *lines], flat=True)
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


def two_tenants(scratch, *lines):
    """Three nodes. shop has the users alice and bob, and bank has a user group with carol. Each has the topic NAME.t."""
    cluster = start(scratch, 3, *(f"group.{kind}.{key}heartbeat.interval.ms=300" for kind in ("consumer", "share", "streams") for key in ("", "min.")),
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
