#!/usr/bin/env python3
"""Measures what the background scrub at its default rate adds to a producer's p99 latency.

    make -C build rookery tests/bench/load && tests/bench/scrub.py

One node holds closed segments for the scrub. A producer (acks=all, one record of 1 KiB for each request) runs in short
rounds, in turns with the scrub off and on. The result is the median p99 of each kind and their ratio. The exit status
is 1 if the ratio is above 1.10. TMPDIR chooses the disk.
"""
import argparse
import os
import statistics
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(HERE, "../interop/lib"))
from calm import calm  # noqa: E402
from node import Node, metric  # noqa: E402

BUILD = os.environ.get("ROOKERY_BUILD", os.path.join(HERE, "..", "..", "build"))
ROOKERY, LOAD = os.path.join(BUILD, "rookery"), os.path.join(BUILD, "tests", "bench", "load")
RATE, LIMIT = "rookery.scrub.bytes.per.second", 1.10


def run(*argv):
    return subprocess.run(argv, check=True, capture_output=True, text=True).stdout


def set_scrub(address, enabled):
    change = ("--delete-config", RATE) if enabled else ("--add-config", RATE + "=0")
    run(ROOKERY, "configs", "--bootstrap-server", address, "--alter", "--entity-type", "brokers", "--entity-default",
        *change)


def measure(args, folder):
    address, http = f"127.0.0.1:{args.port}", args.port + 2
    node = Node(ROOKERY, folder, args.port, f"rookery.scrub.interval.ms=1\nrookery.http.listeners=127.0.0.1:{http}")
    node.format()
    if not node.start():
        sys.exit("The node did not start:\n" + node.words())
    set_scrub(address, False)
    run(LOAD, "create", address, "old", "1", "segment.bytes=33554432")
    run(LOAD, "create", address, "live", "1")
    run(LOAD, "produce", address, "old", "batch=524288", f"bytes={args.mib << 20}", "seconds=600")
    calm(folder, 1, patience=10)
    p99, scrubbed = {False: [], True: []}, 0
    for turn in range(2 * args.rounds):
        enabled = turn % 4 in (1, 2)  # off, on, on, off: a steady drift of the machine affects both alike
        set_scrub(address, enabled)
        before = metric(http, "rookery_scrub_read_bytes_total")
        line = run(LOAD, "produce", address, "live", "batch=1024", f"seconds={args.seconds}")
        scrubbed += metric(http, "rookery_scrub_read_bytes_total") - before if enabled else 0
        p99[enabled].append(int(dict(pair.split("=") for pair in line.split())["p99_us"]))
    node.stop()
    return p99, scrubbed / (args.rounds * args.seconds) / (1 << 20)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=12, help="rounds of each kind")
    parser.add_argument("--seconds", type=int, default=2, help="length of a round")
    parser.add_argument("--mib", type=int, default=256, help="size of the closed segments")
    parser.add_argument("--port", type=int, default=19792, help="first of three ports")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="rookery-scrub-") as folder:
        p99, rate = measure(args, folder)
    for enabled, label in ((False, "without the scrub"), (True, f"with the scrub ({rate:.1f} MiB/s)")):
        values = p99[enabled]
        print(f"p99 {label}: {statistics.median(values):.0f} us ({min(values)} to {max(values)})")
    ratio = statistics.median(p99[True]) / statistics.median(p99[False])
    print(f"ratio: {ratio:.3f} (limit {LIMIT:.2f})")
    if rate == 0:
        sys.exit("The scrub read nothing, so the ratio is meaningless.")
    return int(ratio > LIMIT)


if __name__ == "__main__":
    sys.exit(main())
