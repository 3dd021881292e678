"""Tiered storage. Kafka has Aiven's plug-in, with a stand-in for its S3 back end unless TIERED_LIBS names the complete jars."""
import os
import shutil
import signal
import time
from contextlib import suppress
from pathlib import Path

import minio
from clients import RECORD, write_to_all
from cluster import INTEROP, sh
from machine import rest
from nodes import wait_for
from object_store import Store, memory_folder
from table import GB, MIB, NO_SLOWER, NO_WORSE, OURS, Figure, Goal, workload
from tiers import AIVEN, LOCAL, METADATA, alter, list_offset, plugin_settings

BATCH, SEGMENTS, SEGMENT_BYTES = 65536, 3, 256 * MIB
# The sizes are rookery's defaults. The plug-in's defaults are no cache and no prefetch.
CHUNK_CACHE = [f"class={AIVEN}.fetch.cache.DiskChunkCache", f"size={512 * MIB}", f"prefetch.max.size={48 * MIB}",
               "thread.pool.size=16"]


def plugin_libs():
    return os.environ.get("TIERED_LIBS") or sh(f"{INTEROP}/kafka/fetch-tiered").strip()


def download(kinds):
    minio.install()
    if "kafka" in kinds:
        plugin_libs()


TIERED = {"nodes": 0, "download": download}


def common_settings(t):
    return [*plugin_settings(plugin_libs() if t.kind == "kafka" else "/unused"), f"rsm.config.chunk.size={4 * MIB}",
            "remote.fetch.max.wait.ms=10000", "log.segment.delete.delay.ms=0", "rookery.remote.topic.delete.delay.ms=0"]


def start_with_store(t):
    store, cache = Store(t), os.path.abspath(t.new_name())
    os.mkdir(cache)
    t.callback(shutil.rmtree, cache)
    t.server = t.start(*common_settings(t), *store.settings(), "rsm.config.key.prefix=bench/",
                       f"rsm.config.storage.backend.class={AIVEN}.storage.s3.S3Storage", "rsm.config.storage.s3.path.style.access.enabled=true",
                       *(f"rsm.config.fetch.chunk.cache.{line}" for line in (*CHUNK_CACHE, f"path={cache}")))
    with t.server.connect() as c:
        wait_for(METADATA, lambda: c.wait_leader(METADATA))
    return store


class Backlog:
    """A new topic with closed segments that are not tiered yet. No cache has its remote records."""

    def __init__(self, t, store, segment_bytes=SEGMENT_BYTES, segments=SEGMENTS, partitions=1):
        size = t.bytes(segment_bytes)
        self.t, self.store, self.conn = t, store, t.enter_context(t.server.connect())
        self.topic = t.new_topic(partitions, f"segment.bytes={size}")
        t.client("paced", "produce", topic=self.topic, parts=partitions, batch=BATCH, rate=partitions * (segments * size + 2 * BATCH), ms=1000)
        files = [sorted(Path(t.server.node.data, f"{self.topic}-{p}").glob("*.log")) for p in range(partitions)]
        closed, self.ends = [path for paths in files for path in paths[:-1]], [int(paths[-1].stem) for paths in files]
        self.settle(2 * segments * size)
        self.count, self.bytes = len(closed), sum(path.stat().st_size for path in closed)

    def settle(self, memory):
        self.t.server.await_idle_compiler()
        rest(memory)

    def configure(self, change):
        code, message = alter(self.conn, self.topic, change)
        if code:
            raise RuntimeError(f"{change}: {message}")

    def copy(self):
        self.configure("remote.storage.enable=true")
        wait_for("the copy", lambda: self.store.segments(self.topic) >= self.count, 0.03)
        return {"bytes": self.bytes}

    def evict(self):
        self.configure("local.retention.bytes=1")
        for p, end in enumerate(self.ends):
            wait_for("local retention", lambda: list_offset(self.conn, self.topic, LOCAL, p).offset >= end, 0.05)
        self.settle(self.bytes)

    def read(self, share=1, rate=0):
        return self.t.client("paced", "consume", topic=self.topic, parts=len(self.ends), bytes=int(self.bytes * share), rate=rate)

    def delete(self):
        self.conn.delete_topic(self.topic)
        wait_for("the deletion", lambda: self.store.segments(self.topic) == 0, 0.05)


def copy_and_read(t, store, segment_bytes, delay_s=0):
    backlog = Backlog(t, store, segment_bytes)
    copied = t.cost(backlog.copy)
    backlog.evict()
    store.delay_s = delay_s
    read = t.cost(backlog.read)
    store.delay_s = 0
    backlog.delete()
    return {"copy": copied, "read": read, "compiling": max(copied["compiling"], read["compiling"])}


def transfer_figures(name, key, cpu_goals=(), speed_goals=()):
    """The JIT compiler's CPU is not counted."""
    return (Figure(f"{name}: CPU", "s/GB", lambda r: r[key]["cpu"] * (1 - r[key]["compiling"]) / r[key]["bytes"] * GB, (*cpu_goals, NO_WORSE)),
            Figure(name, "MB/s", lambda r: r[key]["bytes"] / r[key]["elapsed"] / 1e6, (*speed_goals, NO_SLOWER)))


@workload("Copying three segments of 256 MiB, and reading them back",
          (*transfer_figures("copy", "copy", [Goal(0.333, "kafka")]), *transfer_figures("read", "read", [Goal(0.333, "kafka")]),
           *transfer_figures("read with 50 ms of delay", "delayed", speed_goals=[Goal(2, "kafka", at_least=True)])), **TIERED)
def tiered_transfer(t):
    store = start_with_store(t)
    copy_and_read(t, store, SEGMENT_BYTES / 8)
    t.warm_up(lambda: copy_and_read(t, store, SEGMENT_BYTES / 4), 60)
    return copy_and_read(t, store, SEGMENT_BYTES) | {"delayed": copy_and_read(t, store, SEGMENT_BYTES, 0.05)["read"]}


@workload("A slow consumer reads half of each partition's remote segment", (Figure("bytes downloaded per byte", "", "ratio", (Goal(1.3),)),), OURS,
          parameters={"partitions": [256]}, repeat=1, **TIERED)
def tiered_slow(t, partitions):
    store = start_with_store(t)
    backlog = Backlog(t, store, 8 * MIB, 1, partitions)
    backlog.copy()
    backlog.evict()
    before, read = store.sent_bytes, backlog.read(0.5, 60000000)
    time.sleep(0.5)  # Read-ahead that has begun counts too.
    return {"ratio": (store.sent_bytes - before) / read["bytes"]}


def pin(processes, cores):
    for pid in processes:
        for thread in os.listdir(f"/proc/{pid}/task"):
            with suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), cores)


def start_apart(t):
    """The store and the consumer would run on other machines, so they get the first core to themselves."""
    first, *others = sorted(os.sched_getaffinity(0))
    if not others:
        raise RuntimeError("this workload needs two cores")
    store = start_with_store(t)
    copy_and_read(t, store, SEGMENT_BYTES / 8)
    t.callback(pin, [os.getpid()], [first, *others])
    pin([os.getpid(), store.process.pid], [first])
    pin(t.server.pids(), others)
    return store, others


def p99_during(t, action, cores):
    producer = t.spawn("paced", "produce", parts=1, batch=RECORD, ms=3600000, rate=2000 * RECORD)
    pin([producer.pid], cores)
    action()
    producer.send_signal(signal.SIGUSR1)
    return t.finish(producer)["p99_us"] / 1000


def uptime():
    """Seconds on a clock, and the idle seconds of all cores, including waits for a disk."""
    idle, waiting = Path("/proc/stat").read_text().split()[4:6]
    return time.monotonic(), (int(idle) + int(waiting)) / os.sysconf("SC_CLK_TCK")


@workload("A local producer's p99",
          (Figure("alone", "ms", "alone"), Figure("during a copy", "ms", "copy", (NO_WORSE,)), Figure("during a history read", "ms", "read", (NO_WORSE,))),
          OURS, **TIERED)
def tiered_latency(t):
    store, others = start_apart(t)
    backlog = Backlog(t, store)
    results = {"alone": min(p99_during(t, lambda: time.sleep(1), others) for _ in range(t.count(4))), "copy": p99_during(t, backlog.copy, others)}
    backlog.evict()
    return results | {"read": p99_during(t, backlog.read, others)}


@workload("A local producer's p99 while a consumer reads history at a limited rate",
          (Figure("alone", "ms", "alone"), Figure("during the read", "ms", "read"), Figure("ratio", "", lambda r: r["read"] / r["alone"], (Goal(3),)),
           Figure("idle during the read", "cores", "idle", (Goal(1, at_least=True),))), OURS, parameters={"mb_per_s": [100]}, **TIERED)
def tiered_reader(t, mb_per_s):
    store, others = start_apart(t)
    backlog = Backlog(t, store)
    backlog.copy()
    backlog.evict()
    alone = p99_during(t, lambda: time.sleep(backlog.bytes / mb_per_s / 1e6), others)
    backlog.settle(backlog.bytes)  # the host has taken back the free memory meanwhile
    before = uptime()
    read = p99_during(t, lambda: backlog.read(rate=mb_per_s * 1000000), others)
    elapsed, idle = (b - a for a, b in zip(before, uptime()))
    return {"alone": alone, "read": read, "idle": idle / elapsed}


def tier_many(t, partitions, each):
    """Leaves a stopped server. To be quick, rookery tiers segments of one batch on tmpfs, also for Kafka."""
    logs = memory_folder(t)
    t.server = t.start(*common_settings(t), f"rsm.config.storage.backend.class={AIVEN}.storage.filesystem.FileSystemStorage",
                       f"rsm.config.storage.root={memory_folder(t)}", "rlmm.config.remote.log.metadata.topic.num.partitions=50",
                       f"log.dirs={logs}", kind="rookery" if t.kind == "kafka" else t.kind)
    t.topic = t.new_topic(partitions, "remote.storage.enable=true", "internal.segment.bytes=100", "local.retention.bytes=1")
    with t.server.connect() as c:
        for offset in range(each + 1):
            write_to_all(t.server, [t.topic], partitions)
            for p in range(partitions if offset % 100 == 0 or offset == each else 0):
                wait_for("local retention", lambda: list_offset(c, t.topic, LOCAL, p).offset >= offset)
        alter(c, t.topic, "internal.segment.bytes")
    t.server.stop()
    shutil.copytree(logs, t.server.node.data)
    t.server.node.configure(f"log.dirs={t.server.node.data}", "remote.log.manager.task.interval.ms=30000")
    if t.kind == "kafka":
        sh(t.server.program, "storage", "give-back", "-c", t.server.node.config)
        t.server.kind = "kafka"


@workload("Start with 100,000 remote segments, until each partition has served one and has acknowledged a write",
          (Figure("after a clean stop", "s", "clean", (Goal(1),)), Figure("CPU", "s", "cpu"), Figure("resident memory", "MB", "rss"),
           Figure("after kill -9", "s", "killed", (Goal(1),))), parameters={"partitions": [100]}, repeat=1, **TIERED)
def tiered_start(t, partitions):
    def start():
        t.rest(writes=False)
        began = time.monotonic()
        t.server.start()
        with t.server.connect() as c:
            for p in range(partitions):
                wait_for("a remote record", lambda: c.fetch(t.topic, 0, p, 500, min_bytes=1)[2], 0.002)
        write_to_all(t.server, [t.topic], partitions)
        return time.monotonic() - began
    tier_many(t, partitions, t.count(100000 / partitions))
    results = {"clean": start(), "cpu": t.server.cpu(), "rss": t.server.rss_mb()}
    t.server.stop(signal.SIGKILL)
    return results | {"killed": start()}
