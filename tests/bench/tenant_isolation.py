#!/usr/bin/env python3
"""tenant_isolation.py: a tenant's p99 for a small produce, alone and beside a tenant that does the worst within its limits.

Each kind of load gets a new node, and both tenants have the limits of the example in doc/multi-tenancy.md. The quiet tenant
sends 100 bytes with acks=all at a fixed rate, to an ordinary topic and to one that recompresses on a worker. Latency runs from
the intended send time. The exit status is 1 if a p99 rises by more than 50 ms, or one of those requests fails. "turn" is the
event loop's longest iteration in CPU time, which can include several requests.

To add a kind of load, write a function with @kind. It prepares the node, and returns the greedy tenant's Load."""
import argparse
import contextlib
import multiprocessing
import os
import re
import struct
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Callable, NamedTuple
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "interop/lib"))
import raw  # noqa: E402
from cluster import INTEROP, ROOKERY, sh  # noqa: E402
from greedy import (LIMITS, MIB, TenantNode, gzip_batch, hard_to_compress, produce, produced, search, searched,  # noqa: E402
                    zstd_bomb, zstd_level)

GOAL_MS, RATE = 50, 100
PROBES = {"quiet.plain": "", "quiet.gzip": "compression.type=gzip"}
KINDS = {}
processes = multiprocessing.get_context("fork")


class Load(NamedTuple):
    """Each connection repeats the request as fast as the node responds, and ignores throttle times."""
    request: tuple  # API key, version and body, or a function that returns them for each request
    connections: int
    result: Callable = produced  # of a response: (error codes, throttle time)
    codes: set = {0}  # the expected ones: with others, the load is not what it claims to be
    reconnect: bool = False  # a new connection for each request, which evades the muting of a throttled one


def kind(function):
    KINDS[function.__name__] = function
    return function


def with_files(node, topic, partitions):
    with raw.Conn(node.port, timeout=60) as c:
        c.call(*produce(topic, zstd_bomb(1), partitions))
    return topic


@kind
def small_batches(node):
    topic = with_files(node, node.topic("greedy.t", zstd_level(22), 560), 560)
    return Load(produce(topic, raw.batch([hard_to_compress(16000)]), 560), 4)


@kind
def large_batches(node):
    return Load(produce(node.topic("greedy.t", zstd_level(22)), gzip_batch(hard_to_compress(4 * MIB))), 16)


@kind
def many_connections(node):
    return Load(produce(node.topic("greedy.t", zstd_level(3)), gzip_batch(hard_to_compress(60000))), 500)


@kind
def bombs(node):
    return Load(produce(node.topic("greedy.t", "cleanup.policy=compact"), zstd_bomb(60 * MIB)), 32, reconnect=True)


@kind
def reconnections(node):
    return Load(produce(node.topic("greedy.t", "cleanup.policy=compact"), zstd_bomb(60000)), 32, reconnect=True)


@kind
def expansion(node):
    topic = with_files(node, node.topic("greedy.t", "compression.type=uncompressed retention.bytes=1", 32), 32)
    return Load(produce(topic, zstd_bomb(1000000), 32), 4)


@kind
def searches(node):
    topic = node.topic("greedy.t", partitions=32)
    with raw.Conn(node.port) as c:
        c.call(*produce(topic, zstd_bomb(60 * MIB), 32))
    return Load(search(topic, 2), 32, searched)


@kind
def compaction(node):
    """Each batch is in a segment of its own, because their timestamps are more than segment.ms apart."""
    topic = node.topic("greedy.t", "cleanup.policy=compact segment.ms=600000 min.cleanable.dirty.ratio=0")
    times = iter(range(1, 1 << 40, 700000))
    return Load(lambda: produce(topic, zstd_bomb(60 * MIB, os.urandom(8), next(times))), 1)


@kind
def refused_records(node):
    topic = node.topic("greedy.t", "cleanup.policy=compact", 7)
    return Load(produce(topic, raw.batch([b""] * 100000), 7), 4, codes={87})


@kind
def huge_requests(node):
    topic = with_files(node, node.topic("greedy.t", partitions=100), 100)
    return Load(produce(topic, raw.batch([os.urandom(1000000)]), 100), 2, reconnect=True)


def run_load(node, load, ready, responses, unexpected):
    def repeat(c):
        start.wait()
        while True:
            try:
                codes, _ = load.result(c.call(*(load.request() if callable(load.request) else load.request)))
                counter = responses if codes == load.codes else unexpected
            except (OSError, raw.Closed):
                codes, counter = None, unexpected
            with counter.get_lock():
                counter.value += 1
            if load.reconnect or codes is None:
                c.close()
                c = node.login("greedy")

    start = threading.Event()
    for _ in range(load.connections):
        threading.Thread(target=repeat, args=(node.login("greedy"),), daemon=True).start()
    ready.set()
    start.set()
    threading.Event().wait()


def probe(node, topic, seconds, results):
    """Reports (p99, maximum) in ms, or None after an error. A request that is never sent counts as late, too."""
    request, latencies = produce(topic, raw.batch([bytes(100)])), []
    try:
        with node.login("quiet") as c:
            began = time.monotonic()
            for due in (began + i / RATE for i in range(int(seconds * RATE))):
                time.sleep(max(0, due - time.monotonic()))
                if time.monotonic() < began + seconds + 1 and produced(c.call(*request))[0] != {0}:
                    raise OSError("the request failed")
                latencies.append((time.monotonic() - due) * 1000)
    except (OSError, raw.Closed):
        return results.send(None)
    latencies.sort()
    results.send((latencies[len(latencies) * 99 // 100], latencies[-1]))


def measure(node, seconds):
    pipes = [processes.Pipe(duplex=False) for _ in PROBES]
    for topic, (_, results) in zip(PROBES, pipes):
        processes.Process(target=probe, args=(node, topic, seconds, results), daemon=True).start()
    return [results.recv() for results, _ in pipes]


def start_node(folder, port, limits):
    """With the library that measures the turns of its event loop."""
    sh("cc", "-D_GNU_SOURCE", "-O2", "-shared", "-fPIC", "-o", f"{folder}/probe.so", f"{INTEROP}/wire/turns_probe.c", "-ldl")
    Path(folder, "turns").write_bytes(bytes(16))
    with mock.patch.dict(os.environ, LD_PRELOAD=f"{folder}/probe.so", TURNS_FILE=f"{folder}/turns"):
        return TenantNode(ROOKERY, folder, port, limits, "log.cleaner.backoff.ms=100")


def longest_turn_ms(node):
    """Since the last call."""
    with open(f"{node.folder}/turns", "r+b", buffering=0) as f:
        ns, = struct.unpack("q", f.read(8))
        os.pwrite(f.fileno(), bytes(8), 0)
    return ns / 1e6


def run_kind(name, node, seconds):
    """Prints one row. True: the goal holds."""
    for topic, configs in PROBES.items():
        with_files(node, node.topic(topic, configs), 1)
    load = KINDS[name](node)
    os.sync()
    alone = measure(node, seconds / 3)
    ready, responses, unexpected = processes.Event(), processes.Value("q"), processes.Value("q")
    greedy = processes.Process(target=run_load, args=(node, load, ready, responses, unexpected), daemon=True)
    longest_turn_ms(node)
    greedy.start()
    try:
        assert ready.wait(60), "the greedy tenant could not connect"
        before, began = node.cpu_seconds(), time.monotonic()
        beside = measure(node, seconds)
    finally:
        greedy.kill()
    if None in alone + beside:
        print(f"{name:18}FAILED: a request of the quiet tenant got an error", flush=True)
        return False
    loop, total = (100 * (b - a) / (time.monotonic() - began) for a, b in zip(before, node.cpu_seconds()))
    good = all(b[0] - a[0] <= GOAL_MS for a, b in zip(alone, beside))
    print(f"{name:18}" + "".join(f"{a[0]:8.1f}{b[0]:8.1f}{b[1]:8.1f}" for a, b in zip(alone, beside))
          + f"{responses.value:10}{unexpected.value:7}{loop:7.0f}{total:6.0f}{longest_turn_ms(node):6.0f}"
          + f"{node.peak_mib():7.0f}  {'ok' if good else 'MISSED'}", flush=True)
    return good


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", help="a regular expression for the kinds: " + ", ".join(KINDS))
    parser.add_argument("--seconds", type=float, default=9, help="beside each load; a third of that alone (default: 9)")
    parser.add_argument("--limits", default=LIMITS, help="other options for `rookery tenants --create`; '' for no limits")
    parser.add_argument("--port", type=int, default=24330, help="the first of three ports")
    args = parser.parse_args()
    print(f"{'':18}{'plain topic, ms':>24}{'recompressing topic, ms':>24}{'greedy tenant':>17}{'CPU, %':>13}{'turn':>6}{'peak':>7}")
    print(f"{'load':18}" + f"{'alone':>8}{'p99':>8}{'max':>8}" * 2 + f"{'responses':>10}{'errors':>7}{'loop':>7}{'all':>6}{'ms':>6}{'MiB':>7}")
    results = []
    for name in filter(re.compile(args.only).search, KINDS):
        with tempfile.TemporaryDirectory(dir=os.environ.get("BENCH_DIR")) as folder, contextlib.ExitStack() as stack:
            stack.callback(TenantNode.kill_all)
            results.append(run_kind(name, start_node(folder, args.port, args.limits), args.seconds))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
