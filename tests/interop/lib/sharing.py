"""sharing.py: what the suites of share groups have in common: nodes that do not dawdle, and a look at a share group."""
import os
import subprocess
import time

import schema
from cluster import INTEROP, ROOKERY, Cluster, libs, sh
from raw import Closed

BRISK = ["group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500", "group.share.min.session.timeout.ms=1000",
         "group.share.min.record.lock.duration.ms=1000"]


def nodes(folder, kinds, lines=BRISK, flat=False):
    """A cluster that runs. Close it."""
    n = len(kinds)
    cluster = Cluster(folder, kinds, flat=flat)
    cluster.lines = [f"{key}={n}" for key in ("default.replication.factor", "offsets.topic.replication.factor", "transaction.state.log.replication.factor",
                                              "share.coordinator.state.topic.replication.factor")]
    cluster.lines += [f"{key}={min(n, 2)}" for key in ("min.insync.replicas", "transaction.state.log.min.isr", "share.coordinator.state.topic.min.isr")]
    cluster.lines += [f"{key}.num.partitions=4" for key in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")] + list(lines)
    try:
        cluster.format()
        if not cluster.start():
            raise OSError("the nodes did not start: " + cluster[1].words()[-300:])
    except BaseException:
        cluster.close()
        raise
    return cluster


def until(condition, seconds=120):
    """What it gives as soon as that is true, or in the end."""
    end = time.monotonic() + seconds
    while not (got := condition()) and time.monotonic() < end:
        time.sleep(0.2)
    return got


def rookery(cluster, *words):
    return subprocess.run([ROOKERY, words[0], "--bootstrap-server", cluster.bootstrap(), *words[1:]], capture_output=True, text=True, timeout=90).stdout


def configure(cluster, group, *pairs):
    """Sets configs of a group, and waits until every broker has them."""
    which = "--entity-type", "groups", "--entity-name", group
    sh(ROOKERY, "configs", "--bootstrap-server", cluster.bootstrap(), "--alter", *which, "--add-config", ",".join(pairs))
    for m in cluster.brokers():
        assert until(lambda: all(p in sh(ROOKERY, "configs", "--bootstrap-server", f"{m.addr}:9092", "--describe", *which) for p in pairs)), pairs


def java(classes, *argv):
    return ["java", "-Xmx200m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Dlog4j2.configurationFile=" + os.path.join(INTEROP, "kafka/log4j2.properties"),
            "-cp", f"{classes}:{libs()}/*", *argv]


def lags(cluster, group, topic, partitions):
    """How many records of each partition the group has not finished, as its coordinator says; None: nobody does."""
    groups = [dict(group_id=group, topics=[dict(topic_name=topic, partitions=range(partitions))])]
    for m in cluster.up():
        try:
            with m.conn(10) as c:
                topics = schema.ask(c, "describe_share_group_offsets", 1, groups=groups)["groups"][0]["topics"]
        except (OSError, Closed):
            continue
        got = {p["partition_index"]: p["lag"] for t in topics for p in t["partitions"] if not p["error_code"] and not p["error_message"]}
        if len(got) == partitions:
            return [got[p] for p in range(partitions)]
    return None


def quiet(report, cluster):
    wrong = [e for m in cluster.members if m.kind != "kafka" for e in m.errors()]
    report.check("every node runs, and none of ours said that something is wrong with it", not wrong and all(m.runs() for m in cluster.members), str(wrong[:3]) if wrong else "")
