"""Mirroring between two rookery nodes. The source has write.caching, so that only the destination waits for the disk."""
import json
import os
import signal
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import raw
from clients import RECORD, perf_produce, write_to_all
from cluster import INTEROP, sh
from long_link import FAR, NEAR, plain_stream, start_delay_line
from machine import process_cpu, thread_cpu
from nodes import wait_for, with_listener
from table import NO_SLOWER, NO_WORSE, OURS, PARTS, Figure, Goal, cpu_per_gb, throughput, workload

TUNED = ("producer.override.batch.size=1000000", "producer.override.linger.ms=10", "producer.override.max.request.size=8000000",
         "source.consumer.receive.buffer.bytes=-1", "source.consumer.max.poll.records=5000", "producer.override.send.buffer.bytes=-1",
         "offset.lag.max=10000")
TOPIC, RECORDS_S, LINK_PORT = "mirrored", 500, 9097
PAIR = {"kinds": OURS, "fresh": True, "repeat": 1}


def ends(server, partitions, topic=TOPIC):
    """The high watermarks, or None while a partition has no leader."""
    try:
        with server.connect() as c:
            return [c.end(topic, p) for p in range(partitions)]
    except AssertionError:  # This is how raw.py reports an error code.
        return None


def await_ends(server, offsets, topic=TOPIC):
    wait_for(f"the offsets {offsets} in {topic}", lambda: ends(server, len(offsets), topic) == offsets)


def fill(source, size, codec="none"):
    """Returns the topic's stored bytes, which it reads into the page cache."""
    perf_produce(source, TOPIC, size, "batch.size=65536", "linger.ms=20", f"compression.type={codec}", events=True)
    return sum(len(path.read_bytes()) for path in Path(source.node.data).glob(f"{TOPIC}-*/*.log"))


def mirror(t, *options):
    return t.server.admin("cluster-mirrors", "--mirror", "bench", *options)


def create_mirror(t, address):
    Path("mirror.properties").write_text(f"bootstrap.servers={address}\n")
    mirror(t, "--create", "--mirror-config", "mirror.properties")


class Mirror:
    """A mirror of TOPIC that is paused except in catch_up."""

    def __init__(self, t, address):
        self.t = t
        create_mirror(t, address)
        mirror(t, "--start", "--topics", TOPIC)
        mirror(t, "--pause", "--topics", TOPIC)

    def catch_up(self, offsets):
        def copy():
            mirror(self.t, "--resume", "--topics", TOPIC)
            await_ends(self.t.server, offsets)
        results = self.t.cost(copy)
        mirror(self.t, "--pause", "--topics", TOPIC)
        return results


def mirror_maker_libs():
    return sh(f"{INTEROP}/kafka/fetch", "apps").strip()


class MirrorMaker:
    """It is frozen except in catch_up, and its timeouts outlast that. It does not compress, which is cheapest for it."""

    def __init__(self, t, address, settings):
        lines = ["clusters=origin,copy", f"origin.bootstrap.servers={address}", f"copy.bootstrap.servers={t.server.address}",
                 f"tasks.max={min(len(os.sched_getaffinity(0)), PARTS)}", "emit.heartbeats.enabled=false", "sync.topic.acls.enabled=false",
                 "replication.factor=1", "copy.session.timeout.ms=600000", "copy.rebalance.timeout.ms=600000"]
        lines += [f"{topic}.replication.factor=1" for topic in (
            "checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage")]
        lines += [f"origin->copy.{line}" for line in ("enabled=true", f"topics={TOPIC}", *settings)]
        Path("mm2.properties").write_text("\n".join(lines) + "\n")
        with open("mm2.log", "w") as log:
            self.t, self.process = t, t.enter_context(subprocess.Popen(
                ["java", "-Xms1g", "-Xmx1g", "-cp", f"{mirror_maker_libs()}/*", f"-Dlog4j2.configurationFile={INTEROP}/kafka/log4j2.properties",
                 "org.apache.kafka.connect.mirror.MirrorMaker", "mm2.properties"], stdout=log, stderr=log))
        t.callback(self.process.kill)

    def clocks(self):
        return process_cpu(self.process.pid), sum(thread_cpu(self.process.pid, "CompilerThre").values())

    def catch_up(self, offsets):
        before = self.clocks()
        self.process.send_signal(signal.SIGCONT)
        try:
            results = self.t.cost(lambda: await_ends(self.t.server, offsets, f"origin.{TOPIC}"))
        except RuntimeError as error:
            raise RuntimeError(f"MirrorMaker's log ends with: {Path('mm2.log').read_text()[-2000:]}") from error
        self.process.send_signal(signal.SIGSTOP)
        cpu, compiler = (now - was for now, was in zip(self.clocks(), before))
        return results | {"cpu": results["cpu"] + cpu, "compiling": compiler / cpu}


@workload("Copying a backlog; the kafka column is MirrorMaker 2 and its rookery destination",
          (cpu_per_gb(Goal(0.1, "kafka"), NO_WORSE)[0], throughput(Goal(3, "kafka", at_least=True), NO_SLOWER)),
          parameters={"codec": ["none", "zstd"], "mirror_maker": ["default", "tuned"]}, nodes=0, repeat=1,
          download=lambda kinds: "kafka" in kinds and mirror_maker_libs())
def mirror_copy(t, codec, mirror_maker):
    def copy(size):
        fill(source, size, codec)
        t.rest()
        results = copier.catch_up(ends(source, PARTS))
        return results | {"bytes": size, "mb_s": size / results["elapsed"] / 1e6}
    source, t.server = t.start(kind="caching"), t.start(kind="rookery" if t.kind == "kafka" else t.kind)
    source.create(TOPIC, PARTS)
    copier = MirrorMaker(t, source.address, TUNED * (mirror_maker == "tuned")) if t.kind == "kafka" else Mirror(t, source.address)
    copy(t.bytes(50e6))
    t.warm_up(lambda: copy(t.bytes(100e6)), 60)
    return copy(t.bytes(300e6))


def arrival_times(site, count):
    """When a long-polling consumer received each of the topic's first records."""
    times = []
    with site.connect() as conn:
        while len(times) < count:
            code, _, records = conn.fetch(TOPIC, len(times), wait_ms=30000, min_bytes=1)
            now = time.monotonic()
            if code or not records:
                raise RuntimeError(f"offset {len(times)} did not arrive at {site.address} (error code {code})")
            times += [now] * len(raw.producers_of(records))
    return times


@workload(f"From a consumer of the source to one of the destination, at {RECORDS_S} records/s",
          (Figure("p50", "ms", "p50"), Figure("p99", "ms", "p99", (Goal(10),))), **PAIR)
def mirror_latency(t):
    source, batch = t.start(kind="caching"), raw.batch([bytes(RECORD)])
    write_to_all(source, [source.create(TOPIC)], 1)
    create_mirror(t, source.address)
    mirror(t, "--start", "--topics", TOPIC)
    await_ends(t.server, [1])
    t.rest(writes=False)
    count = RECORDS_S * (1 + t.seconds(12))  # The first second is not counted.
    with ThreadPoolExecutor(2) as pool, source.connect() as producer:
        consumers, began = [pool.submit(arrival_times, site, count) for site in (source, t.server)], time.monotonic()
        for i in range(1, count):
            time.sleep(max(0, began + i / RECORDS_S - time.monotonic()))
            producer.produce(TOPIC, batch)
        added = [1000 * (there - here) for here, there in zip(*(c.result() for c in consumers))][RECORDS_S:]
    return {"p50": statistics.median(added), "p99": statistics.quantiles(added, n=100)[98]}


def distant_backlog(t, partitions, size):
    """Returns a paused mirror, and the source's stored bytes and end offsets."""
    start_delay_line(t)
    source = t.start(*with_listener("FAR", "PLAINTEXT", f"{NEAR}:{LINK_PORT}", f"{FAR}:{LINK_PORT}"), kind="caching")
    source.create(TOPIC, partitions)
    paused, stored = Mirror(t, f"{FAR}:{LINK_PORT}"), fill(source, size)
    t.rest()
    return paused, stored, ends(source, partitions)


@workload("A link with 80 ms round trips",
          (throughput(), Figure("a plain TCP stream", "MB/s", "plain"),
           Figure("mirror ÷ stream", "", lambda r: r["mb_s"] / r["plain"], (Goal(0.8, at_least=True),))), parameters={"partitions": [1, PARTS]}, **PAIR)
def mirror_link(t, partitions):
    paused, stored, offsets = distant_backlog(t, partitions, t.bytes(450e6))
    return {"plain": plain_stream(stored)[1] / 1e6, "mb_s": stored / paused.catch_up(offsets)["elapsed"] / 1e6}


@workload("throttled.rate on a link with 80 ms round trips", (Figure("set to 10 MB/s", "MB/s", "10"), Figure("changed to 3 MB/s", "MB/s", "3")), **PAIR)
def mirror_throttle(t):
    """Progress comes in steps of one response, so the rate is the slope of a line through many samples."""
    (_, stored, offsets), results = distant_backlog(t, PARTS, 20e6 * (t.seconds(7) + 3)), {}
    for rate in 10, 3:
        mirror(t, "--alter", "--add-config", f"throttled.rate={rate * 1000000}")
        if not results:
            mirror(t, "--resume", "--topics", TOPIC)
        time.sleep(2)
        times, copied, began = [], [], time.monotonic()
        while time.monotonic() < began + t.seconds(7):
            copied.append(sum(ends(t.server, PARTS)) * stored / sum(offsets))
            times.append(time.monotonic() - began)
            time.sleep(0.05)
        results[str(rate)] = statistics.linear_regression(times, copied).slope / 1e6
    return results


@workload("Idle partitions in topics of ten, and their failover",
          (Figure("CPU", "% of a core", "percent", (Goal(1),)), Figure("until --stop returns", "s", "stopped"),
           Figure("until each has acknowledged a write", "s", "written", (Goal(5),)), Figure("the next write to all", "s", "next")),
          parameters={"partitions": [10000]}, **PAIR)
def mirror_idle(t, partitions):
    def all_are(state, end):
        described, = json.loads(mirror(t, "--describe", "--json"))["mirrors"]
        return 10 * len(topics) == sum((p["state"], p["high_watermark"]) == (state, end) for x in described["topics"] for p in x["partitions"])

    def write():
        return t.cost(lambda: write_to_all(t.server, topics, 10))["elapsed"]
    source = t.start(kind="caching")
    topics = [source.create(f"idle{i}", 10) for i in range(0, partitions, 10)]
    write_to_all(source, topics, 10)
    create_mirror(t, source.address)
    mirror(t, "--start", "--topics", "idle.*", "--timeout", 180)
    wait_for("the first copy", lambda: all_are("MIRRORING", 1), 1)
    t.rest(writes=False)
    time.sleep(t.count(5))
    percent = t.idle_percent(30)
    source.close()
    began = time.monotonic()
    mirror(t, "--stop", "--topics", "idle.*")
    stopped, first = time.monotonic() - began, write()
    if not all_are("STOPPED", 2):
        raise RuntimeError("some partitions do not have exactly the mirrored record and the new one")
    return {"percent": percent, "stopped": stopped, "written": stopped + first, "next": write()}
