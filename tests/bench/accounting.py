#!/usr/bin/env python3
"""accounting.py BASELINE_PROGRAM [REQUESTS]: the instructions of a tenant's small Produce request, here and in a baseline.

Each build runs under callgrind, which counts the instructions of all threads outside the kernel. A member of a tenant
with the manual's limits sends idempotent batches of 100 bytes, one at a time. The status is 1 if this build needs more
than 2% above the baseline. Both must be built with the same compiler and flags.

With a real clock, a slower run has more timers, more turns of the event loop and more looks at the time quota, which
changes the count by 1%. So the server's monotonic clock stands still, and this program advances it before each request."""
import mmap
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
PERIOD_NS = 4_000_000  # of the server's clock, for each request
SETTLE_S = 0.003  # lets the server finish its turn before the next request arrives
# Keeps memset from using "rep stosb", which callgrind counts once for every byte.
TUNABLES = "glibc.cpu.x86_rep_stosb_threshold=0x40000000"
CLOCK = """#include <fcntl.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int
clock_gettime(clockid_t id, struct timespec *t)
{
    static volatile int64_t *set_ns; /* 0: the real clock applies */

    if (set_ns == NULL)
        set_ns = mmap(NULL, 8, PROT_READ, MAP_SHARED, open(CLOCK_FILE, O_RDONLY), 0);
    int64_t ns = *set_ns;
    if (ns == 0 || (id != CLOCK_MONOTONIC && id != CLOCK_MONOTONIC_COARSE))
        return (int)syscall(SYS_clock_gettime, id, t);
    *t = (struct timespec){ ns / 1000000000, ns % 1000000000 };
    return 0;
}
"""


def under_callgrind(program, folder):
    """Returns a program that runs only the server under callgrind, with its clock in the file folder/clock."""
    script, quoted, at = folder / "rookery", shlex.quote(str(Path(program).resolve())), shlex.quote(str(folder))
    (folder / "clock").write_bytes(bytes(8))
    subprocess.run(["cc", "-O2", "-shared", "-fPIC", f'-DCLOCK_FILE="{folder}/clock"', "-o", folder / "clock.so", "-xc", "-"],
                   input=CLOCK, text=True, check=True)
    script.write_text(f"""#!/bin/sh
[ "$1" = server ] || exec {quoted} "$@"
export LD_PRELOAD={at}/clock.so GLIBC_TUNABLES={TUNABLES}
exec valgrind -q --tool=callgrind --callgrind-out-file={at}/counts {quoted} "$@"
""")
    script.chmod(0o755)
    return str(script)


def instructions(program, folder, requests):
    def produce(sequences):
        for sequence in sequences:
            clock[0] += PERIOD_NS
            assert c.produce(TOPIC, batch([bytes(100)], 1, 0, sequence))[0] == 0
            time.sleep(SETTLE_S)

    def control(option):
        subprocess.run(["callgrind_control", option, str(node.server.pid)], check=True, capture_output=True)

    folder.mkdir()
    node = TenantNode(under_callgrind(program, folder), str(folder), PORT)
    node.topic(TOPIC)
    with node.login("quiet") as c, open(folder / "clock", "r+b") as f:
        assert c.wait_leader(TOPIC)
        clock = memoryview(mmap.mmap(f.fileno(), 8)).cast("q")
        clock[0] = time.monotonic_ns() + 100 * PERIOD_NS  # it must not go back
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
