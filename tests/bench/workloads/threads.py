"""How a node's work is divided among 16 threads. The busiest one sets its limit on a machine with that many cores."""
from concurrent.futures import ThreadPoolExecutor

from clients import perf_consume, perf_produce, write_to_all
from machine import thread_cpu
from table import GB, PARTS, Figure, Goal, throughput, workload

THREADS = {"env": {"ROOKERY_THREADS": "16,keep"}}
BATCH, UNLIMITED = 5000, 1e10


def figures(unit, per, share):
    """Kafka spreads its work, so its whole CPU time stands for its busiest thread."""
    return (Figure("CPU", unit, lambda r: r["cpu"] * per(r), (Goal(0.6, "kafka"),)),
            Figure("busiest thread; Kafka: all", unit, lambda r: r["busiest"] * per(r), (Goal(share, "kafka"),)),
            Figure("core thread", unit, lambda r: r["loop"] * per(r)))


BYTES = (*figures("s/GB", lambda r: GB / r["bytes"], 1 / 16), throughput())


def divide(t, load):
    """As Turn.cost. A node's busiest thread is compared with a whole node of Kafka, so those of all nodes are added."""
    before = [thread_cpu(pid) for pid in t.server.pids()]
    results = t.cost(load)
    busiest = sum(max(cpu - was.get(thread, 0) for thread, cpu in thread_cpu(pid).items())
                  for pid, was in zip(t.server.pids(), before))
    return results | {"busiest": results["cpu"] if t.kind == "kafka" else busiest}


@workload("32 saturated producers of 5 KB batches", BYTES, parameters={"partitions": [1000], "batches": [1, 16]},
          warm_seconds=60, **THREADS)
def saturated(t, partitions, batches):
    """batches is their number in a request."""
    def run(seconds):
        size = sum(int(t.read_line(client).split()[0]) for _ in range(seconds))
        return {"bytes": size, "mb_s": size / seconds / 1e6}
    t.topic = t.new_topic(partitions)
    write_to_all(t.server, [t.topic], partitions)
    t.rest()
    client = t.spawn("producers", "run", parts=partitions, skewed=0, smallest=BATCH, largest=BATCH, request=batches * (BATCH + 16))
    print(UNLIMITED, file=client.stdin, flush=True)
    run(t.count(3))
    return divide(t, lambda: run(t.seconds(4)))


@workload("Three replicas, TLS, compressed batches of 5 KB and two consumer groups; sizes are uncompressed", BYTES,
          parameters={"partitions": [1000], "codec": ["zstd"]}, nodes=3, tls=True, repeat=1, **THREADS)
def saturated_replicas(t, partitions, codec):
    def produce(size):
        return perf_produce(t.server, t.topic, size, f"compression.type={codec}", "batch.size=30000", "linger.ms=500",
                            "queue.buffering.max.kbytes=200000", events=True, tls=True)

    def run():
        t.topic, first, size = t.new_topic(partitions), t.bytes(100e6), t.bytes(400e6)
        with ThreadPoolExecutor(2) as pool:
            consumers = [pool.submit(perf_consume, t.server, t.topic, first + size, tls=True) for _ in range(2)]
            produce(first)
            results = divide(t, lambda: produce(size))
            for consumer in consumers:
                consumer.result()
        return results
    t.warm_up(run, 120)
    t.rest(writes=False)
    return run()


@workload("One 100-byte record a request, 100 connections",
          (*figures("µs", lambda r: 1e6 / r["requests"], 1 / 8), Figure("requests", "1/s", "requests_s")), warm_seconds=30, **THREADS)
def saturated_small(t):
    shape = {"batch": 1, "record": 100, "conns": 100, "parts": PARTS}
    t.client("load", "produce", **shape, bytes=1)
    return divide(t, lambda: t.client("load", "produce", **shape, seconds=t.seconds(2)))
