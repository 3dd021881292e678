"""Starts, memory, and many partitions or connections on one node."""
import signal
import time
from pathlib import Path

from clients import pairs, write_to_all
from table import MIB, NO_WORSE, OURS, Figure, Goal, workload

START = Figure("start to the first acknowledgement", "ms", "first_ms", (NO_WORSE,))
MEMORY = Figure("resident memory", "MB", "rss", (NO_WORSE,))
CRASH = (Figure(START.name, "ms", "first_ms", (Goal(3000),)), Figure("read, also from the page cache", "MiB", lambda r: r["rchar"] / MIB))
HELD = (Figure("CPU", "% of a core", "percent"), Figure("memory for each", "KiB", "kib"))
TOPIC_PARTITIONS = 5000  # One request may create at most 10,000 metadata records.


def restart(t, sig):
    t.server.stop(sig)
    if sig == signal.SIGTERM:
        t.rest(writes=False)
    began = time.monotonic()
    t.server.node.launch()
    t.client("load", "first")
    first_ms = 1000 * (time.monotonic() - began)
    time.sleep(1)  # Reads in the background count too.
    io = Path(f"/proc/{t.server.node.process.pid}/io").read_text()
    return pairs(io.replace(": ", "=")) | {"first_ms": first_ms, "rss": t.server.rss_mb()}


@workload("Start after a clean stop, and idle memory", (START, MEMORY), fresh=True, readme=True)
def startup(t):
    write_to_all(t.server, [t.topic], 1)
    return restart(t, signal.SIGTERM)


@workload("Start after kill -9, 1.9 GB just written", CRASH, fresh=True, repeat=1)
def crash_long(t):
    t.rest()
    t.client("load", "produce", batch=1000000, conns=2, bytes=t.bytes(1.9e9))
    return restart(t, signal.SIGKILL)


@workload("Start after kill -9, 10 MB in many partitions", CRASH, parameters={"partitions": [1000]}, fresh=True, repeat=1)
def crash_wide(t, partitions):
    t.topic = t.new_topic(partitions)
    t.rest()
    t.client("load", "produce", batch=1000, conns=partitions, parts=partitions, bytes=t.bytes(10e6))
    return restart(t, signal.SIGKILL)


@workload("Many partitions, of which up to 5,000 have a record", (Figure("created and visible", "ms", "created"), MEMORY, START), OURS,
          parameters={"partitions": [10000, 100000]}, fresh=True, repeat=1)
def create_partitions(t, partitions):
    created = sum(t.client("load", "create", min(TOPIC_PARTITIONS, partitions - first), topic=f"p{first}")["visible_ms"]
                  for first in range(0, partitions, TOPIC_PARTITIONS))
    t.topic = "p0"
    write_to_all(t.server, [t.topic], min(partitions, TOPIC_PARTITIONS))
    rss = t.server.rss_mb()
    return restart(t, signal.SIGTERM) | {"created": created, "rss": rss}


@workload("1,000 topics in one request", (Figure("created and visible", "ms", "visible_ms"),), OURS, fresh=True)
def create_topics(t):
    return t.client("load", "many", t.count(1000), topic="many")


def hold(t, connections, poll):
    t.topic, rss = t.new_topic(1), t.server.rss_mb()
    t.read_line(t.spawn("load", "idle", conns=connections, poll=poll, seconds=t.seconds(9) + 30))
    time.sleep(1)
    return {"percent": t.idle_percent(9), "kib": (t.server.rss_mb() - rss) * 1024 / connections}


@workload("14,900 idle connections", HELD, fresh=True, repeat=1)
def idle_connections(t):
    return hold(t, t.count(14900), poll=0)


@workload("5,000 idle long-polling consumers", HELD, fresh=True, repeat=1)
def idle_consumers(t):
    return hold(t, t.count(5000), poll=1)
