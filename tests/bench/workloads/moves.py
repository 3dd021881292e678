"""A replica is copied while clients write to another topic. Each of three nodes has its own model of a gp3 volume."""
import glob
import os
import shutil
import signal
import time

import schema
from cluster import sh
from nodes import wait_for
from table import OURS, Figure, Goal, workload
from workloads.cloud import GP3_IOPS, GP3_LATENCY_MS, GP3_MB_S

BACKLOG_MB, LIVE_PARTITIONS = 1200, 6


def request(node, api, version, **fields):
    with node.connect() as c:
        if codes := schema.errors(c.ask(api, version, **fields)):
            raise RuntimeError(f"{api} failed with the errors {codes}")


def in_sync(node, topic, size):
    with node.connect() as c:
        return {len(isr) for *_, isr in c.metadata(topic)[1][topic][1]} == {size}


def create(t, assigned):
    t.topics.append(topic := t.new_name())
    with t.server.connect() as c:
        if c.create(topic, assigned=assigned) or not c.wait_leader(topic, len(assigned), isr=len(assigned[0])):
            raise RuntimeError(f"cannot create {topic}")
    return topic


def evict(node, topic):
    """Old records are not in the page cache."""
    sh("sync", "-f", node.volume.at)
    for path in glob.glob(f"{node.data}/{topic}-*/*.log"):
        with open(path) as segment:
            os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def wipe(t, topic, partitions):
    first, _, third = t.server.nodes
    third.stop()
    wait_for("smaller ISRs", lambda: in_sync(first, topic, 2))
    shutil.rmtree(third.data)
    third.format()
    third.launch()
    return lambda: in_sync(first, topic, 3)


def reassignment(t, topic, partitions):
    wanted = [dict(partition_index=p, replicas=[1, 2, 3]) for p in range(partitions)]
    request(t.server.node, "alter_partition_reassignments", 0, topics=[dict(name=topic, partitions=wanted)])
    return lambda: in_sync(t.server.node, topic, 3)


def directory(t, topic, partitions):
    node = t.server.node
    wanted = [dict(name=topic, partitions=list(range(partitions)))]
    request(node, "alter_replica_log_dirs", 1, dirs=[dict(path=f"{t.server.folder}/spare", topics=wanted)])
    return lambda: not glob.glob(f"{node.data}/{topic}-*[0-9]")


def add_directory(t):
    """Node 1 gets a second log directory, on the machine's own disk."""
    node = t.server.node
    node.stop()
    node.configure(f"log.dirs={node.data},{t.server.folder}/spare")
    node.format("--ignore-formatted")
    node.launch()
    wait_for("the start", node.ready)
    for topic in t.topics:
        wait_for("full ISRs", lambda: in_sync(node, topic, 3))
    t.server.admin("leader-election", "--election-type", "preferred", "--all-topic-partitions")


def milliseconds(name, phase, key):
    return Figure(name, "ms", lambda r: r[phase][key] / 1000 if r[phase] else None)


@workload("A replica is copied while clients write to another topic, on gp3",
          (Figure("copy", "MB/s", "mb_s"),
           Figure("share of the volume's rate", "", lambda r: r["mb_s"] / GP3_MB_S, (Goal(0.8, at_least=True, when={"rate": 0}),)),
           milliseconds("p50 before", "before", "p50_us"), milliseconds("p50 meanwhile", "meanwhile", "p50_us"),
           milliseconds("p99 before", "before", "p99_us"), milliseconds("p99 meanwhile", "meanwhile", "p99_us"),
           Figure("p99 meanwhile ÷ before", "", lambda r: r["before"] and r["meanwhile"]["p99_us"] / r["before"]["p99_us"], (Goal(2),))),
          OURS, parameters={"fs": ["ext4"], "move": ["wipe", "reassignment", "directory"], "partitions": [12], "rate": [0, 2, 20]},
          nodes=3, repeat=1)
def copy_replicas(t, move, partitions, rate):
    """Node 1 leads the copied partitions, so its volume is read as fast as that of node 3 is written."""
    def write(seconds):
        return rate and t.spawn("paced", "produce", topic=live, urgent=True, parts=LIVE_PARTITIONS, brokers=2,
                                rate=rate * 1000000, ms=1000 * seconds)
    live = create(t, [[1, 2, 3], [2, 1, 3]] * (LIVE_PARTITIONS // 2))
    t.topic = create(t, [[1, 2] if move == "reassignment" else [1, 2, 3]] * partitions)
    size = t.client("load", "produce", batch=1 << 18, conns=partitions, parts=partitions, bytes=t.bytes(BACKLOG_MB * 1e6))["bytes"]
    if move == "directory":
        add_directory(t)
    for node in t.server.nodes:
        evict(node, t.topic)
        node.volume.reserve(size / 1e6 * (node.id == 3) + rate * t.count(40))
        node.volume.limit(GP3_MB_S, GP3_LATENCY_MS, GP3_IOPS)
    before = rate and t.finish(write(t.seconds(8)))
    if rate:  # Only the old records are to be copied.
        with t.server.connect() as c:
            c.delete_records(live, {p: -1 for p in range(0, LIVE_PARTITIONS, 2)})
        with t.server.nodes[1].connect() as c:
            c.delete_records(live, {p: -1 for p in range(1, LIVE_PARTITIONS, 2)})
    done = {"wipe": wipe, "reassignment": reassignment, "directory": directory}[move](t, t.topic, partitions)
    wait_for("the start", t.server.nodes[2].ready)
    began, client = time.monotonic(), write(600)
    wait_for("the end of the copy", done, 0.05)
    seconds = time.monotonic() - began
    if client:
        client.send_signal(signal.SIGUSR1)
    return {"mb_s": size / seconds / 1e6, "before": before, "meanwhile": client and t.finish(client)}
