"""One node on the machine's own disk: throughput, CPU and latency."""
import contextlib
import mmap
import os
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from clients import perf_produce
from cluster import KAFKA, libs
from table import MIB, NO_SLOWER, NO_WORSE, PARTS, Figure, Goal, cpu_per_gb, throughput, workload

SHORT = {"batch": 16384, "conns": 24, "parts": PARTS}
LONG = {"batch": 1000000, "conns": 2}
FOLLOWER_RATE, LAG_S = 50000000, 2
BYTES = (*cpu_per_gb(NO_WORSE), throughput(NO_SLOWER))
LATENCY = (Figure("p50", "µs", "p50_us", (NO_WORSE,)), Figure("p99", "µs", "p99_us", (NO_WORSE,)))
REQUESTS = (Figure("CPU", "µs", lambda r: r["cpu"] / r["requests"] * 1e6, (NO_WORSE,)), Figure("requests", "1/s", "requests_s"))


def produce(t, shape, size):
    t.client("load", "produce", **shape, bytes=t.bytes(20e6))  # Files and buffers exist before the measurement.
    return t.measure(lambda: t.client("load", "produce", **shape, bytes=t.bytes(size)))


@workload("Raw 16 KiB batches, 24 connections", BYTES, warm_seconds=90, readme=True)
def raw16k(t):
    return produce(t, SHORT, 400e6)


# This follows raw16k, which warms Kafka's produce path in much less time than the Java producer does.
@workload("Java producer, default settings, 1 KiB records", BYTES, warm_seconds=40, readme=True, download=lambda _: libs())
def java(t):
    t.client("load", "produce", **SHORT, bytes=t.bytes(20e6))
    return t.measure(lambda: perf_produce(t.server, t.topic, t.bytes(500e6), tool=(KAFKA, "kafka-producer-perf-test")))


@workload("Raw 16 KiB batches, one connection for each partition", BYTES, parameters={"partitions": [1000]}, warm_seconds=60, readme=True)
def wide(t, partitions):
    t.topic, shape = t.new_topic(partitions), SHORT | {"conns": partitions, "parts": partitions}
    t.client("load", "produce", **shape, bytes=t.bytes(200e6))
    return t.measure(lambda: t.client("load", "produce", **shape, bytes=t.bytes(600e6)))


@workload("Raw 1 MiB batches, 2 connections", BYTES, warm_seconds=20)
def raw1m(t):
    return produce(t, LONG, 500e6)


@workload("Compressed batches of 64 KiB of JSON from librdkafka; sizes are uncompressed", (*cpu_per_gb(Goal(0.5, "kafka")), throughput()),
          parameters={"codec": ["gzip", "snappy", "lz4", "zstd"]}, warm_seconds=40)
def compressed(t, codec):
    def send(size):
        return perf_produce(t.server, t.topic, t.bytes(size), f"compression.type={codec}", "batch.size=65536", "linger.ms=20", events=True)
    send(10e6)
    return t.measure(lambda: send(200e6), writes=False)


@workload("Fetch from memory, 4 connections", BYTES, warm_seconds=20, readme=True)
def fetch(t):
    size = int(0.98 * t.client("load", "produce", **LONG, bytes=t.bytes(200e6))["bytes"])

    def passes():
        results = [t.client("load", "fetch", conns=4, bytes=size) for _ in range(3)]
        total = sum(r["bytes"] for r in results)
        return {"bytes": total, "mb_s": total / sum(r["seconds"] for r in results) / 1e6}
    t.client("load", "fetch", bytes=size)  # Records that were written directly reach the page cache only now.
    return t.measure(passes, writes=False)


@workload("ApiVersions, 100 connections", REQUESTS, warm_seconds=20)
def versions(t):
    return t.measure(lambda: t.client("load", "versions", topic="-", conns=100, seconds=t.seconds(1)), writes=False)


@workload("One 100-byte record a request, 100 connections", REQUESTS, warm_seconds=20)
def small(t):
    shape = {"batch": 1, "record": 100, "conns": 100, "parts": PARTS}
    t.client("load", "produce", **shape, bytes=1)
    return t.measure(lambda: t.client("load", "produce", **shape, seconds=t.seconds(1)), writes=False)


@workload("Producer to consumer, 1,000 single records a second", (*LATENCY, REQUESTS[0]), warm_seconds=90, calm_turns=3, readme=True)
def end_to_end(t, records_s=1000):
    t.client("load", "produce", batch=1, record=100, bytes=1)
    if t.warming:  # At the measured rate, the JVM would take minutes to compile this path.
        t.client("load", "e2e", rate=4000, seconds=5)
    t.client("load", "e2e", rate=records_s, seconds=1)
    t.server.await_idle_compiler()  # A new topic makes it compile again.
    results = t.measure(lambda: t.client("load", "e2e", rate=records_s, seconds=t.seconds(3)), writes=False)
    return results | {"requests": results["seen"]}


@workload("Producer to consumer, 10,000 single records a second", (*LATENCY, REQUESTS[0]), warm_seconds=30)
def end_to_end_busy(t):
    return end_to_end(t, 10000)


@workload(f"Fetches of a consumer {LAG_S} s behind a 50 MB/s producer", (*BYTES, *LATENCY), warm_seconds=5)
def follower(t):
    rate, lag = FOLLOWER_RATE, LAG_S

    def both(seconds, offset):
        producer = t.spawn("paced", "produce", rate=rate, ms=int(seconds * 1000))
        consumed = t.client("paced", "consume", rate=rate, bytes=int(seconds * rate), **{"from": offset})
        t.finish(producer)
        return consumed
    t.rest()
    t.client("paced", "produce", rate=10 * rate, ms=int(lag * 100))  # The producer's head start.
    offset = int(both(lag, 0)["next"])  # From here on, the records were written while the consumer was lagging.
    return t.measure(lambda: both(t.seconds(2), offset), settle=False)


def read_backlog(t, offset=0, pause=0):
    each = max(t.bytes(300e6) // PARTS, 2 * MIB)
    t.client("paced", "produce", rate=each * PARTS * 2, ms=500)  # Unlike load, it fills all partitions equally.
    time.sleep(pause)
    return t.measure(lambda: t.client("paced", "consume", bytes=(each - MIB) * PARTS, **{"from": offset}), writes=False)


@workload("A consumer on a backlog that nobody has read", BYTES, warm_seconds=8)
def backlog(t):
    t.rest()
    return read_backlog(t)


@workload("A consumer that returns to the backlog of its pause", BYTES, warm_seconds=8)
def paused(t):
    t.rest()
    sent = t.client("paced", "produce", rate=1000000, ms=1)  # Two batches for each partition. It counts the second.
    return read_backlog(t, int(t.client("paced", "consume", bytes=2 * int(sent["bytes"]))["next"]), pause=1.5)


@workload("A consumer that returns from a pause while another keeps up", BYTES, warm_seconds=8)
def one_paused(t):
    before, during = 24 * MIB * PARTS, max(t.bytes(300e6), 24 * MIB * PARTS)
    t.rest()
    t.client("paced", "produce", rate=1000000, ms=1)  # Unlike the consumers, it waits for the leaders.
    pausing, steady = t.spawn("paced", "consume", bytes=before), t.spawn("paced", "consume", bytes=before + during)
    t.client("paced", "produce", rate=(before + during + MIB * PARTS) // 4, ms=4000)
    offset = int(t.finish(pausing)["next"])
    steady.kill()  # It may be waiting at the end of one partition.
    time.sleep(1.5)
    return t.measure(lambda: t.client("paced", "consume", bytes=during - MIB * PARTS, **{"from": offset}), writes=False)


def quiet_beside(t, acks, program, verb, **how):
    """The quiet client has a topic of its own and a high priority, so that it waits only for the server."""
    quiet = t.new_topic()
    t.client("load", "produce", topic=quiet, batch=1, record=100, bytes=1)

    def both():
        busy = t.spawn(program, verb, seconds=t.seconds(2), **how)
        results = t.client("tenants", "quiet", topic=quiet, urgent=True, acks=acks, rate=500, seconds=t.seconds(2))
        t.finish(busy)
        return results
    return t.measure(both, writes=verb == "produce")


@workload("A quiet acks=all producer beside 24 busy producers", LATENCY, warm_seconds=4)
def quiet_producers(t):
    return quiet_beside(t, -1, "load", "produce", **SHORT)


@workload("A quiet acks=1 producer beside 2 producers of long batches", LATENCY, parameters={"mib": [2, 8]},
          settings=("message.max.bytes=67108864",), warm_seconds=4)
def quiet_long(t, mib):
    return quiet_beside(t, 1, "load", "produce", **LONG | {"batch": mib << 20})


@workload("A quiet acks=1 producer beside 4 busy consumers", LATENCY, warm_seconds=4)
def quiet_consumers(t):
    t.client("load", "produce", **LONG, bytes=20000000)
    return quiet_beside(t, 1, "tenants", "fetch", conns=4)


@workload("The disk alone: durable direct writes of 1 MiB, two at a time", (throughput(),), ("rookery",), nodes=0)
def disk(t):
    """Direct 1 MiB writes into a preallocated file, each followed by fdatasync."""
    t.rest()
    size, in_flight = t.bytes(500e6), LONG["conns"]
    count, memory = max(in_flight, size // MIB), mmap.mmap(-1, 6 * MIB, flags=mmap.MAP_PRIVATE)
    with contextlib.suppress(OSError):  # A kernel without huge pages refuses this.
        memory.madvise(mmap.MADV_HUGEPAGE)  # A virtual disk can be twice as fast from contiguous memory.
    block = memoryview(memory)[2 * MIB:3 * MIB]  # In huge pages, however the mapping is aligned.
    block[:] = os.urandom(MIB)
    with tempfile.TemporaryDirectory(dir=".") as folder:
        fd = os.open(f"{folder}/file", os.O_WRONLY | os.O_CREAT | os.O_DIRECT)

        def writer(first):
            for i in range(first, count, in_flight):
                if os.pwrite(fd, block, i * MIB) != MIB:
                    raise OSError(f"short write to {folder}")
                os.fdatasync(fd)
        try:
            os.posix_fallocate(fd, 0, count * MIB)
            began = time.monotonic()
            with ThreadPoolExecutor(in_flight) as pool:
                list(pool.map(writer, range(in_flight)))
            return {"mb_s": count * MIB / (time.monotonic() - began) / 1e6}
        finally:
            os.close(fd)
