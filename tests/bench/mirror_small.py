"""mirror_small.py - mirrors with little traffic: the latency of single records, and many idle partitions."""
import json
import statistics
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from mirror_lib import RECORD, Destination, Site, Source, at_most, note, raw, row, wait_for
from servers import num, rest

RATE, LATENCY_SECONDS = 500, 12
TOPICS, PARTITIONS, IDLE_SECONDS, TOPICS_PER_REQUEST = 1000, 10, 30, 100


def arrival_times(site: Site, count: int) -> list[float]:
    """When a long-polling consumer received each of the topic's first records."""
    times: list[float] = []
    with site.connect() as conn:
        while len(times) < count:
            code, _, records = conn.fetch("lone", len(times), wait_ms=30000, min_bytes=1)
            now = time.monotonic()
            if code or not records:
                raise RuntimeError(f"offset {len(times)} did not arrive at {site.addr()} (error code {code})")
            times += [now] * len(raw.producers_of(records))
    return times


def latency(stack: ExitStack, scale: float) -> None:
    """A record's added latency runs from its arrival at a consumer of the source to that at one of the destination."""
    source = Source(stack)
    source.create("lone", 1)
    destination, batch = Destination(stack, source.addr()), raw.batch([bytes(RECORD)])
    source.conn.produce("lone", batch)
    destination.mirror("--start", "--topics", "lone")
    destination.await_ends("lone", [1])
    rest(0)
    count = RATE + int(RATE * max(1, LATENCY_SECONDS * scale))  # The first second is not counted.
    with ThreadPoolExecutor(2) as pool:
        consumers, began = [pool.submit(arrival_times, site, count) for site in (source, destination)], time.monotonic()
        for i in range(1, count):
            time.sleep(max(0, began + i / RATE - time.monotonic()))
            source.conn.produce("lone", batch)
        added = [1000 * (there - here) for here, there in zip(*(c.result() for c in consumers))][RATE:]
    title = f"Added latency at {RATE} records/s, with the destination's fsync"
    row(title, f"p50 {num(statistics.median(added))} ms, maximum {num(max(added))} ms")
    at_most("Added latency, p99", statistics.quantiles(added, n=100)[98], 10, " ms")


def produce(site: Site, topics: list[tuple[str, list[int]]]) -> dict[str, list[int]]:
    """Sends one Produce request with a record for each partition and acks=all. Returns the refused partitions."""
    batch = raw.batch([b"record"])
    body = struct.pack(">hhii", -1, -1, 120000, len(topics)) + b"".join(
        raw.string(topic) + struct.pack(">i", len(parts)) + b"".join(struct.pack(">ii", p, len(batch)) + batch for p in parts)
        for topic, parts in topics)
    response = site.conn.call(raw.PRODUCE, 7, body)
    refused: dict[str, list[int]] = {}
    for _ in range(response.take("i")):
        topic = response.string()
        for _ in range(response.take("i")):
            partition, code, *_ = response.take("ihqqq")
            if code:
                refused.setdefault(topic, []).append(partition)
    return refused


def write_to_all(site: Site, topics: list[str]) -> None:
    pending = [(topic, list(range(PARTITIONS))) for topic in topics]

    def attempt() -> bool:
        pending[:] = [refused for i in range(0, len(pending), TOPICS_PER_REQUEST)
                      for refused in produce(site, pending[i:i + TOPICS_PER_REQUEST]).items()]
        return not pending
    wait_for("every partition to take a write", attempt)


def count_partitions(destination: Destination, state: str, end: int) -> int:
    mirror, = json.loads(destination.mirror("--describe", "--json"))["mirrors"]
    return sum(p["state"] == state and p["high_watermark"] == end for t in mirror["topics"] for p in t["partitions"])


def idle(stack: ExitStack, scale: float) -> None:
    topics, source = [f"idle{i}" for i in range(max(1, int(TOPICS * scale)))], Source(stack)
    total = len(topics) * PARTITIONS
    for topic in topics:
        source.conn.create(topic, PARTITIONS)
    write_to_all(source, topics)
    destination, began = Destination(stack, source.addr()), time.monotonic()
    destination.mirror("--start", "--topics", "idle.*", "--timeout", 180)
    wait_for("the first copy", lambda: count_partitions(destination, "MIRRORING", 1) == total, 1)
    note(f"the first copy of {total:,} partitions took {time.monotonic() - began:.1f} s")
    rest(0)
    time.sleep(5 * scale)
    seconds, before = max(2, IDLE_SECONDS * scale), (destination.cpu(), source.cpu())
    time.sleep(seconds)
    title = f"{total:,} idle partitions in {len(topics):,} topics"
    at_most(f"{title}: the destination's CPU over {seconds:g} s", 100 * (destination.cpu() - before[0]) / seconds, 1,
            "% of a core")
    row(f"{title}: the source's CPU", f"{num(100 * (source.cpu() - before[1]) / seconds)}% of a core")
    source.close()
    began = time.monotonic()
    destination.mirror("--stop", "--topics", "idle.*")
    row("Failover with the source gone: --stop returns", f"{num(time.monotonic() - began)} s")
    write_to_all(destination, topics)
    at_most("Failover: from --stop until every partition has acknowledged a write", time.monotonic() - began, 5, " s")
    if count_partitions(destination, "STOPPED", 2) != total:
        raise RuntimeError("some partitions do not have exactly the mirrored record and the new one")
    began = time.monotonic()
    write_to_all(destination, topics)
    row("For comparison: another write to every partition", f"{num(time.monotonic() - began)} s")
