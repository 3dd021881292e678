#!/usr/bin/env python3
"""Measures mirroring against its speed goals, and prints each figure beside its goal as a Markdown table.

The parts are copy (beside MirrorMaker 2), latency, link (80 ms round trips) and idle (10,000 partitions). Each cluster
is one rookery node. Sources have log.write.caching=true, so that only the destination waits for the shared disk.
Destinations have the default settings. Run it as root on an idle machine, with 20 GB free in BENCH_DIR.
Exit status 1 means that something could not be measured. A missed goal does not change the exit status."""
import argparse
import contextlib
import os
import re
import signal
import sys
import time
import traceback

from mirror_copy import beside_baseline, copy, mirror_maker_libs
from mirror_lib import note, row
from mirror_link import link
from mirror_small import idle, latency
from servers import run

PARTS = (copy, latency, link, idle)
ISOLATED = "ROOKERY_BENCH_ISOLATED"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", metavar="REGEX", help="run only the parts whose names match")
    parser.add_argument("--scale", type=float, default=1, help="multiplies sizes, durations and partitions (default: 1)")
    parser.add_argument("--baseline", metavar="BUILD", type=os.path.abspath, help="copy beside this build, not MirrorMaker")
    options = parser.parse_args()
    try:
        parts = [part for part in PARTS if re.search(options.only, part.__name__)]
    except re.error as error:
        parser.error(f"--only: {error}")
    if not parts:
        parser.error(f"--only matches none of: {', '.join(part.__name__ for part in PARTS)}")
    if not 0 < options.scale <= 10:
        parser.error("--scale must be above 0 and at most 10")
    if ISOLATED not in os.environ:
        if copy in parts and not options.baseline:
            mirror_maker_libs()  # Download them now, because the new namespace has no network.
        os.execvpe("unshare", ["unshare", "--net", sys.executable, *sys.argv], {**os.environ, ISOLATED: "1"})
    run("ip", "link", "set", "lo", "up")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    print("| Figure | Measured | Goal | Result |\n| --- | --- | --- | --- |", flush=True)
    status = 0
    for part in parts:
        began = time.monotonic()
        try:
            with contextlib.ExitStack() as stack:
                if part is copy and options.baseline:
                    beside_baseline(stack, options.scale, options.baseline)
                else:
                    part(stack, options.scale)
        except Exception:
            traceback.print_exc()
            row(part.__name__, "FAILED")
            status = 1
        note(f"{part.__name__} took {time.monotonic() - began:.0f} s")
    return status


if __name__ == "__main__":
    sys.exit(main())
