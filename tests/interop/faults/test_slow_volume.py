"""A node gets more than its cloud volume takes: its memory is bounded, its latency recovers, and it loses nothing."""
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import bulk
from cluster import INTEROP, ROOKERY, sh
from raw import Conn, batch
from waiting import TIMING

sys.path.append(f"{INTEROP}/rehearsal")
from hardware import CloudVolume  # noqa: E402

GP3, TEN_TIMES_SLOWER = (125, 1, 3000), (12.5, 10, 300)
PARTITIONS, AUDITED_PARTITIONS, NORMAL_MB_S, TROUBLE_S = 1000, 4, 20, 8
# The producers keep up to 160 MB in flight. The node may hold its request budget, 64 MiB of write buffers, and 32 MiB more.
BUDGET_MIB, GROWTH_MIB = 32, 128
# The offered MB/s and the volume's limits. Small appends are written twice, so gp3 takes about 60 MB/s of them.
TROUBLES = {"twice_the_load": (120, GP3), "ten_times_slower": (NORMAL_MB_S, TEN_TIMES_SLOWER)}


class Producers:
    """The benchmark's 32 open-loop producers. They exit at the first error."""

    def __init__(self, port, topic):
        build = os.path.dirname(ROOKERY)
        sh("make", "-s", "-C", build, "tests/bench/producers")
        self.process = subprocess.Popen([f"{build}/tests/bench/producers", "run", f"127.0.0.1:{port}", topic, f"parts={PARTITIONS}"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.acknowledged, self.mb_s = 0, 0

    def offer(self, mb_s):
        if mb_s != self.mb_s:
            self.mb_s = mb_s
            print(mb_s * 1e6, file=self.process.stdin, flush=True)

    def next_p99_ms(self):
        """Of the next second."""
        line = self.process.stdout.readline()
        assert line, "a producer got an error"
        latencies = [float(us) / 1000 for us, count in re.findall(r"(\S+):(\d+)", line) for _ in range(int(count))]
        self.acknowledged += len(latencies)
        return latencies[len(latencies) * 99 // 100] if latencies else float("inf")


def peak_mib(node):
    return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{node.server.pid}/status").read_text())[1]) / 1024


def create(port, topic, partitions):
    """Each partition gets one record, and so its files."""
    with Conn(port, 120) as c:
        assert c.create(topic, partitions) == 0 and c.wait_leader(topic, partitions)
        for p in range(partitions):
            c.send_produce(topic, batch([b"first"]), p)
        assert not any(c.produce_answer()[1] for _ in range(partitions))


@pytest.fixture
def volume(fs, scratch):
    if not os.path.exists("/dev/fuse"):
        pytest.skip("it needs a kernel with FUSE")
    return CloudVolume(os.path.join(scratch, "gp3"), fs, 100)


@pytest.mark.time_limit(600)
@pytest.mark.parametrize("trouble", TROUBLES)
def test_overload(trouble, volume, start_node_on, port, check):
    def run(mb_s, limits, seconds):
        producers.offer(mb_s)
        volume.limit(*limits)
        return [producers.next_p99_ms() for _ in range(seconds)]
    node = start_node_on(volume, f"queued.max.request.bytes={BUDGET_MIB << 20}", f"socket.request.max.bytes={4 << 20}")
    create(port, "load", PARTITIONS)
    with Conn(port) as c:
        assert c.create("audited", AUDITED_PARTITIONS) == 0 and c.wait_leader("audited", AUDITED_PARTITIONS)
    idle_mib, producers, ledger = peak_mib(node), Producers(port, "load"), bulk.Ledger("audited")
    audited = bulk.Load(ledger, lambda _: Conn(port, 300), range(AUDITED_PARTITIONS), bulk.SMALL, in_flight=1, pause=0.02)

    normal_ms = max(40, 2 * sorted(run(NORMAL_MB_S, GP3, 5))[2])
    worst_ms = max(run(*TROUBLES[trouble], TROUBLE_S))
    check(f"the p99 rises to {worst_ms:.0f} ms", worst_ms > (normal_ms if TIMING else 40))
    after = run(NORMAL_MB_S, GP3, 2)
    while max(after[-2:]) > normal_ms and len(after) < (12 if TIMING else 120):
        after.append(producers.next_p99_ms())
    check(f"it is below {normal_ms:.0f} ms again after {len(after) - 2} s", max(after[-2:]) <= normal_ms,
          " ".join(f"{ms:.0f}" for ms in after))

    run(*TROUBLES[trouble], TROUBLE_S // 2)
    growth = peak_mib(node) - idle_mib
    check(f"memory grows by {growth:.0f} MiB", growth <= GROWTH_MIB)
    check.equal("no client saw an error", audited.errors(), [])
    volume.cut(node.server)
    producers.process.kill()
    volume.limit(0, 0, 0)
    node.kill()
    audited.stop()
    volume.umount()
    volume.mount()
    assert node.start(120), node.words()
    with Conn(port, 60) as c:
        assert c.wait_leader("load", PARTITIONS) and c.wait_leader("audited", AUDITED_PARTITIONS)
        stored = sum(c.end("load", p) - 1 for p in range(PARTITIONS))
    check(f"a power failure leaves {stored} records for {producers.acknowledged} acknowledged", stored >= producers.acknowledged > 0)
    check.equal(f"all {len(ledger.promised)} audited records are intact", ledger.problems(lambda _: Conn(port, 60))[:3], [])
