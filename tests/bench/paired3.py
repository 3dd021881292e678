#!/usr/bin/env python3
"""Compares the CPU that two builds need for the produce rows of bench3.py, and prints a Markdown table.

A shared machine's speed varies by more than a regression of a few percent. So a three-node cluster of each build runs at
the same time, and they take turns at short bursts. Run it as root on an idle machine, after `make bench-programs`."""
import argparse
import math
import os
import statistics
import subprocess
import sys
from contextlib import ExitStack

from servers import BUILD, LOAD, run
from three import TURNS, Three

ROWS = ["librdkafka, 1 KiB records", "1 MiB batches", "16 KiB batches"]
KINDS = {"rookery": "write.caching", "safe": "default"}


def burst(t: Three, row: int) -> None:
    if row == 0:
        run(f"{BUILD}/rookery", "producer-perf-test", "--topic", "t0", "--num-records", "20000", "--record-size", "1024",
            "--throughput", "-1", "--producer-props", f"bootstrap.servers={t.c.bootstrap()}", "acks=all", "linger.ms=5")
    else:
        batch, size = (1000000, 32000000) if row == 1 else (16384, 8000000)
        run(LOAD, "produce", t.addr(), f"t{row}", "parts=4", "conns=4", f"batch={batch}", f"bytes={size}")


def serve(kind: str, build: str) -> None:
    """Reads row numbers, and prints the CPU seconds of a burst for each."""
    run("ip", "link", "set", "lo", "up")
    t = Three(kind, build=build)
    try:
        for row in range(len(ROWS)):
            t.topic(f"t{row}", TURNS * 2 if row == 0 else [[1, 2, 3]] * 4)
        for line in sys.stdin:
            before = t.cpu()
            burst(t, int(line))
            print(t.cpu() - before, flush=True)
    finally:
        t.close()


def measure(kind: str, builds: list[str], bursts: int) -> list[float]:
    """Starts a cluster of each build. Returns the mean logarithm of the CPU ratio for each row."""
    with ExitStack() as stack:
        sides = [stack.enter_context(subprocess.Popen(["unshare", "--net", sys.executable, __file__, "--serve", kind, build],
                                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)) for build in builds]

        def cpu(side: int, row: int) -> float:
            commands, results = sides[side].stdin, sides[side].stdout
            assert commands and results
            print(row, file=commands, flush=True)
            return float(results.readline())

        def compare(row: int) -> float:
            pairs = [{side: cpu(side, row) for side in (i % 2, 1 - i % 2)} for i in range(bursts + 1)]
            return statistics.mean(math.log(pair[0] / pair[1]) for pair in pairs[1:])  # The first pair warms up.

        return [compare(row) for row in range(len(ROWS))]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("baseline", type=os.path.abspath, help="the other build directory")
    parser.add_argument("--starts", type=int, default=6, help="how often the clusters are created (default: 6)")
    parser.add_argument("--bursts", type=int, default=12, help="of each row and build after each start (default: 12)")
    parser.add_argument("--serve", choices=KINDS, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.serve:
        serve(options.serve, options.baseline)
        return
    if min(options.starts, options.bursts) < 2:
        parser.error("--starts and --bursts must be at least 2")
    print("| Row | Mode | CPU ÷ baseline (geometric mean) | Standard error |\n| --- | --- | --- | --- |")
    for kind, mode in KINDS.items():
        starts = [measure(kind, [BUILD, options.baseline], options.bursts) for _ in range(options.starts)]
        for name, values in zip(ROWS, zip(*starts)):
            error = statistics.stdev(values) / math.sqrt(len(values))
            print(f"| {name} | {mode} | {math.exp(statistics.mean(values)):.3f} | {error:.3f} |", flush=True)


if __name__ == "__main__":
    main()
