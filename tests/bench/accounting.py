#!/usr/bin/env python3
"""accounting.py BASELINE_PROGRAM [REQUESTS]: the instructions of a tenant's small Produce request, here and in a baseline.

Each build runs under callgrind, which counts the instructions of all threads outside the kernel. A member of a tenant
with the manual's limits sends idempotent batches of 100 bytes, one at a time. The status is 1 if this build needs more
than 2% above the baseline. Both must be built with the same compiler and flags."""
import re
import shlex
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "interop/lib"))
from cluster import ROOKERY  # noqa: E402
from greedy import TenantNode  # noqa: E402
from node import Node  # noqa: E402
from raw import batch  # noqa: E402

GOAL, WARM_UP, PORT, TOPIC = 1.02, 200, 24330, "quiet.small"
PERIOD_S = 0.004  # stays below request_percentage, and gives the timers the same time in both builds


def under_callgrind(program, folder):
    """Returns a program that runs only the server under callgrind."""
    script, quoted = folder / "rookery", shlex.quote(str(Path(program).resolve()))
    script.write_text(f"""#!/bin/sh
[ "$1" = server ] || exec {quoted} "$@"
exec valgrind -q --tool=callgrind --callgrind-out-file={shlex.quote(str(folder))}/counts {quoted} "$@"
""")
    script.chmod(0o755)
    return str(script)


def instructions(program, folder, requests):
    def produce(sequences):
        for sequence in sequences:
            began = time.monotonic()
            assert c.produce(TOPIC, batch([bytes(100)], 1, 0, sequence))[0] == 0
            time.sleep(max(began + PERIOD_S - time.monotonic(), 0))

    def control(option):
        subprocess.run(["callgrind_control", option, str(node.server.pid)], check=True, capture_output=True)

    folder.mkdir()
    node = TenantNode(under_callgrind(program, folder), str(folder), PORT)
    node.topic(TOPIC)
    with node.login("quiet") as c:
        assert c.wait_leader(TOPIC)
        produce(range(WARM_UP))
        control("--zero")
        produce(range(WARM_UP, WARM_UP + requests))
        control("--dump")
    node.kill()
    return int(re.search(r"^(?:summary|totals): (\d+)", (folder / "counts.1").read_text(), re.M)[1]) / requests


def main(folder, baseline, requests="3000"):
    before = instructions(baseline, folder / "baseline", int(requests))
    now = instructions(ROOKERY, folder / "this", int(requests))
    print(f"instructions for a request: baseline {before:,.0f}, this build {now:,.0f}, ratio {now / before:.4f}, goal {GOAL}")
    return now / before > GOAL


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as scratch:
        try:
            sys.exit(main(Path(scratch), *sys.argv[1:]))
        finally:
            Node.kill_all()
