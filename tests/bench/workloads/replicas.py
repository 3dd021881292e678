"""Three nodes that share the machine, with three replicas, min.insync.replicas=2 and acks=all."""
import glob
import signal
import time

from nodes import wait_for
from table import MIB, OURS, PARTS, Figure, Goal, cpu_per_gb, workload

THREE = {"nodes": 3, "repeat": 1}


def send(t, rate, seconds):
    return t.client("paced", "produce", brokers=3, rate=rate * 1000000, ms=1000 * seconds)


def warm_up(t, rate):
    t.warm_up(lambda: t.cost(lambda: send(t, rate, t.count(10))), 180)


def milliseconds(name, key):
    return Figure(name, "ms", lambda r: r[key] / 1000)


@workload("16 KiB batches at a fixed rate",
          (milliseconds("p50", "p50_us"), milliseconds("p99", "p99_us"), milliseconds("p99.9", "p999_us"), *cpu_per_gb()),
          parameters={"rate": [20]}, **THREE)
def fixed_rate(t, rate):
    t.topic = t.new_topic(PARTS, f"segment.bytes={256 * MIB}", f"retention.bytes={256 * MIB}")  # At most 10 GB in all.
    send(t, rate, t.count(2))
    warm_up(t, rate)
    return t.measure(lambda: send(t, rate, t.seconds(25)))


@workload("A fixed rate before and while retention deletes segments",
          (milliseconds("p99 without retention", "before"), milliseconds("p99 with retention", "p99_us"),
           Figure("with ÷ without", "", lambda r: r["p99_us"] / r["before"], (Goal(3),))), parameters={"rate": [20]}, **THREE)
def retention(t, rate):
    """Each partition keeps a full segment beside its active one, so nothing is deleted until the second is full."""
    def first_segments():
        return len(glob.glob(f"{t.server.folder}/data*/{t.topic}-*/{0:020}.log"))
    seconds = max(t.seconds(30), 10)  # Retention runs every 5 s.
    size = rate * 1000000 * seconds // 2 // PARTS
    warm_up(t, rate)
    t.topic = t.new_topic(PARTS, f"segment.bytes={size}", f"retention.bytes={size}")
    send(t, rate, 2)
    before = t.measure(lambda: send(t, rate, seconds - 3), writes=False)
    if first_segments() != 3 * PARTS:
        raise RuntimeError("retention deleted a segment in the first half of the run")
    results = t.measure(lambda: send(t, rate, seconds), writes=False)
    if first_segments() > 0:
        raise RuntimeError("retention did not delete the first segments")
    return results | {"before": before["p99_us"]}


@workload("Many idle partitions in two topics",
          (Figure("created and visible on every node", "s", "created"), Figure("CPU of a node", "% of a core", "percent"),
           Figure("resident memory of a node", "MB", "rss"), Figure("start after SIGTERM, until in every ISR", "s", "SIGTERM"),
           Figure("the same after kill -9", "s", "SIGKILL")), OURS, parameters={"partitions": [10000]}, **THREE)
def rejoin(t, partitions):
    def await_isr(node, size):
        with node.connect() as c:
            for topic in t.topics:
                wait_for(f"ISRs of {size}", lambda: {len(isr) for *_, isr in c.metadata(topic)[1][topic][1]} == {size}, 0.05)
    began = time.monotonic()
    for _ in range(2):
        t.new_topic((partitions + 1) // 2)
    for node in t.server.nodes[1:]:
        await_isr(node, 3)
    results = {"created": time.monotonic() - began}
    time.sleep(t.count(5))
    results |= {"percent": t.idle_percent(10), "rss": t.server.rss_mb()}
    for sig in signal.SIGTERM, signal.SIGKILL:
        t.server.nodes[1].stop(sig)
        await_isr(t.server.node, 2)
        began = time.monotonic()
        t.server.nodes[1].launch()
        await_isr(t.server.node, 3)
        results[sig.name] = time.monotonic() - began
    return results
