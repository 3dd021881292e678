"""One node on the model of a cloud volume."""
import mmap
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from statistics import median

import raw
from clients import write_to_all
from cluster import sh
from open_loop import OpenLoop
from table import GB, MIB, NO_SLOWER, OURS, Figure, Goal, throughput, workload

GP3_MB_S, GP3_LATENCY_MS, GP3_IOPS = 125, 1, 3000
SLOW_MB_S = 20
STEADY_MB = 600  # More than the journal holds.
RESERVED_MB = 5000  # The most memory that the model allocates in advance.
ONE_CASE = {"fs": ["ext4"], "skew": ["rank"], "partitions": [1000], "rate": [40]}
WRITTEN = Figure("bytes written per byte", "", lambda r: r["written"] / r["bytes"] if r["bytes"] else None)
OPERATIONS = Figure("volume operations", "1/s", "operations_s")
MEMORY = Figure("peak resident memory", "MB", "rss")


def limit(t, slowdown=1):
    speed = t.options.speed / slowdown
    t.server.volume.limit(GP3_MB_S * speed, GP3_LATENCY_MS / speed, GP3_IOPS * speed)
    t.callback(t.server.volume.limit, 0, 0, 0)


def model_seconds(t, action):
    began = time.monotonic()
    action()
    return (time.monotonic() - began) * t.options.speed


def prepare(t, partitions, expected_mb=0):
    """The partitions get their files before the volume gets its limits."""
    t.topic = t.new_topic(partitions)
    write_to_all(t.server, [t.topic], partitions)
    sh("sync", "-f", t.server.volume.at)
    if expected_mb:
        t.server.volume.reserve(min(expected_mb + (t.options.warm_mb or 0) + t.count(STEADY_MB), RESERVED_MB))
    limit(t)


def start_load(t, partitions, skew, rate, warm_mb=0):
    load = OpenLoop(t, partitions, skew)
    load.offer(rate)
    t.warm_up(lambda: load.run(3, "compiling"), 90, calm_steps=2)
    if t.kind == "kafka":  # The backlog of a cold JVM does not count.
        load.offer(0)
        while load.run(1, "draining")["max"] > 0:
            pass
        load.offer(rate)
    sent = load.run(t.count(3), "warm-up")["bytes"]
    while sent < 1e6 * (t.options.warm_mb or warm_mb * t.options.scale):
        sent += load.run(1, "warm-up")["bytes"]
    return load


def idle_write_ms(t):
    """The median time of a 4 KiB record with acks=all, one at a time."""
    def write():
        if code := c.produce(t.topic, batch)[0]:
            raise RuntimeError(f"Produce failed: {raw.name(code)}")
    batch = raw.batch([os.urandom(4096)])
    with t.server.connect() as c:
        return 1000 * median(model_seconds(t, write) for _ in range(200))


@workload("32 idempotent producers offer a fixed rate on gp3",
          (throughput(), Figure("share of the offered rate", "", "share", (Goal(0.98, at_least=True),)),
           Figure("p50", "ms", "p50"), Figure("p99", "ms", "p99", (Goal(40), Goal(1, "kafka")), either=True),
           Figure("maximum", "ms", "max"), Figure("idle write, p50", "ms", "idle"),
           Figure("p50 ÷ idle write", "", lambda r: r["idle"] and r["p50"] / r["idle"], (Goal(4),)),
           Figure("CPU", "s/GB", lambda r: r["cpu"] / r["bytes"] * GB if r["bytes"] else None, (Goal(0.35, "kafka"),)),
           WRITTEN, OPERATIONS, MEMORY,
           Figure("load generator and model", "cores", lambda r: (r["load_cpu"] + r["model_cpu"]) / r["elapsed"])),
          settings=("log.retention.check.interval.ms=300000",),  # The default. Each check closes the idle logs.
          parameters=ONE_CASE | {"partitions": [10, 100, 1000, 4000]}, repeat=1)
def headline(t, partitions, skew, rate):
    prepare(t, partitions, rate * (t.seconds(12) + 3))
    idle = None if t.kind == "kafka" else idle_write_ms(t)
    results = start_load(t, partitions, skew, rate).run(t.seconds(12), "measured")
    return results | {"idle": idle, "share": results["mb_s"] / rate}


@workload("The best rate on gp3, and twice that load",
          (throughput(Goal(95, at_least=True, when={"partitions": 10}), Goal(55, at_least=True, when={"partitions": 1000})),
           Figure("p99", "ms", "p99"), WRITTEN, OPERATIONS, Figure("throughput at twice the load", "MB/s", "overloaded"),
           Figure("the same ÷ the best", "", lambda r: r["overloaded"] / r["mb_s"], (Goal(0.85, at_least=True),)), MEMORY),
          OURS, parameters=ONE_CASE | {"partitions": [10, 1000], "rate": [50]}, repeat=1)
def best(t, partitions, skew, rate):
    """Raises the rate by a fifth until the server falls behind. Kafka would only fill the page cache."""
    prepare(t, partitions, GP3_MB_S * t.seconds(8) * 4)
    load, steps = start_load(t, partitions, skew, rate, STEADY_MB), []
    while True:
        steps.append(load.run(t.seconds(8), f"at {rate:.0f}"))
        if steps[-1]["mb_s"] < 0.95 * rate or rate > GP3_MB_S:
            break
        rate *= 1.2
        load.offer(rate)
    results = max(steps, key=lambda step: step["mb_s"])
    load.offer(2 * results["mb_s"])
    load.run(t.count(3), "warm-up")
    twice = load.run(t.seconds(12), "twice")
    return results | {"overloaded": twice["mb_s"], "rss": twice["rss"]}


@workload("gp3 slows tenfold for 5 s, and recovers",
          (Figure("p99 before", "ms", "before"), Figure("throughput meanwhile", "MB/s", "mb_s"),
           Figure("until latency is normal", "s", "recovery", (Goal(10),)), MEMORY), parameters=ONE_CASE, repeat=1)
def slowdown(t, partitions, skew, rate):
    """Normal is a p99 within 40 ms or twice the earlier one, for three seconds in a row. The producers drop nothing."""
    prepare(t, partitions, rate * t.count(25))
    load = start_load(t, partitions, skew, rate)
    before = load.run(t.count(5), "before")["p99"]
    limit(t, slowdown=10)
    slow, after, normal = load.run(t.seconds(5), "slow"), [], 0
    limit(t)
    while normal < 3 and len(after) < 3 + t.count(60):
        after.append(load.run(1, "after"))
        normal = normal + 1 if after[-1]["p99"] <= max(40, 2 * before) else 0
    return slow | {"before": before, "recovery": len(after) - 3 if normal == 3 else float("inf"),
                   "rss": max(r["rss"] for r in (slow, *after))}


def timed_start(t, partitions):
    operations = t.server.volume.operations()
    t.server.node.launch()
    first = model_seconds(t, lambda: t.client("load", "first"))
    return {"first": first, "operations": t.server.volume.operations() - operations,
            "all": first + model_seconds(t, lambda: write_to_all(t.server, [t.topic], partitions))}


def start_figures(*goals):
    return (Figure("start to the first acknowledgement", "s", "first", goals), Figure("volume operations until then", "", "operations"),
            Figure("until every partition has acknowledged", "s", "all"))


RESTART = {"parameters": ONE_CASE | {"partitions": [4000]}, "repeat": 1, "fresh": True}


@workload("Start after a power failure under load on gp3", start_figures(Goal(8)), **RESTART)
def power_failure(t, partitions, skew, rate):
    volume = t.server.volume
    prepare(t, partitions)
    start_load(t, partitions, skew, rate, STEADY_MB)
    volume.cut(t.server.node.process)
    volume.limit(0, 0, 0)
    t.server.stop(signal.SIGKILL)
    volume.umount()
    volume.mount()
    limit(t)
    return timed_start(t, partitions)


@workload("Clean stop under load on gp3, and the next start", (Figure("stop", "s", "stop", (Goal(10),)), *start_figures()), **RESTART)
def clean_stop(t, partitions, skew, rate):
    prepare(t, partitions)
    start_load(t, partitions, skew, rate, STEADY_MB)
    return {"stop": model_seconds(t, t.server.stop)} | timed_start(t, partitions)


@workload("Many segments of one batch each in 20 partitions, after a clean stop on gp3",
          (*start_figures(Goal(2)), Figure("then a lookup by time in each partition", "s", "lookup", (Goal(1),)),
           Figure("a write that begins a segment", "ms", "roll"), Figure("DeleteRecords of one segment", "ms", "deletion")),
          OURS, parameters={"fs": ["ext4"], "segments": [100, 100000]}, repeat=1, fresh=True)
def many_segments(t, segments):
    def require(code):
        if code:
            raise RuntimeError(f"a request failed: {raw.name(code)}")

    def roll(c, partition):
        require(c.produce(t.topic, raw.batch([bytes(1000)]), partition)[0])

    def delete(c, partition):
        require(c.delete_records(t.topic, {partition: 1})[partition][0])

    partitions = range(20)
    t.topic = t.new_topic(len(partitions), "internal.segment.bytes=1500")
    t.client("load", "produce", batch=1000, record=1000, acks=1, conns=len(partitions), parts=len(partitions),
             bytes=1000 * max(t.count(segments), 2 * len(partitions)))
    recent_ms = int(1000 * time.time())
    with t.server.connect() as c:
        for partition in partitions:
            roll(c, partition)
    t.server.stop()
    limit(t)
    results = timed_start(t, len(partitions))
    with t.server.connect() as c:
        results["lookup"] = model_seconds(t, lambda: [c.end(t.topic, partition, recent_ms) for partition in partitions])
        for name, action in ("roll", roll), ("deletion", delete):
            results[name] = 1000 * median(model_seconds(t, partial(action, c, partition)) for partition in partitions)
    return results


@workload(f"16 KiB batches saturate a volume of {SLOW_MB_S} MB/s",
          (Figure("share of its rate", "", lambda r: r["bytes"] / r["seconds"] / (SLOW_MB_S * 1e6), (NO_SLOWER,)), WRITTEN, OPERATIONS),
          parameters={"fs": ["ext4"], "partitions": [6, 100]}, repeat=1)
def slow_volume(t, partitions):
    """Each of 24 connections, or of one for each partition, has one batch in flight. The time includes the writeback."""
    def send(size):
        results = t.client("load", "produce", batch=16384, conns=max(24, partitions), parts=partitions, bytes=t.bytes(size))
        sh("sync", "-f", volume.at)
        return results["bytes"], time.monotonic(), *volume.written()
    volume = t.server.volume
    prepare(t, partitions)
    volume.limit(SLOW_MB_S, 1, 0)
    (_, *before), (size, *after) = send(100e6), send(200e6)
    seconds, written, operations = (now - was for now, was in zip(after, before))
    return {"bytes": size, "seconds": seconds, "written": written, "operations_s": operations / seconds}


@workload("The gp3 model alone: durable direct writes",
          (Figure("4 KiB, one at a time", "ms", "ms"), Figure("4 KiB, 16 at a time", "1/s", "iops", (Goal(0.95 * GP3_IOPS, at_least=True),)),
           throughput(Goal(0.95 * GP3_MB_S, at_least=True)), Figure("without limits", "MB/s", "unlimited")),
          ("rookery",), parameters={"fs": ["ext4"]}, repeat=1)
def model(t):
    def writes_s(size, threads, count):
        def writer(i):
            for _ in range(count):
                os.pwrite(fd, memoryview(block)[:size], i * MIB)
        with ThreadPoolExecutor(threads) as pool:
            return threads * count / model_seconds(t, lambda: list(pool.map(writer, range(threads))))
    block = mmap.mmap(-1, MIB)
    block.write(os.urandom(MIB))
    fd = os.open(f"{t.server.volume.at}/file", os.O_WRONLY | os.O_CREAT | os.O_DIRECT | os.O_DSYNC)
    t.callback(os.close, fd)
    unlimited = writes_s(MIB, 16, t.count(30)) * MIB / 1e6
    limit(t)
    return {"unlimited": unlimited, "ms": 1000 / writes_s(4096, 1, t.count(500)), "iops": writes_s(4096, 16, t.count(300)),
            "mb_s": writes_s(MIB, 4, t.count(50)) * MIB / 1e6}
