"""A node that runs but cannot make progress gives up its roles, and a producer with default timeouts continues.

The pauses are printed, and ROOKERY_TIMING checks them. tests/node/t_impaired.c has the limits and the backoff.
"""
import contextlib
import os
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer

from cluster import BROKER, CONTROLLER, sh
from waiting import TIMING, until

PARTITIONS = 12
GUARD = 45  # seconds after which a condition counts as never met


class Site:
    """Three nodes with two log directories each, on a tmpfs each. The first directory also has the metadata log."""

    def __init__(self, start_cluster, scratch):
        library = os.path.join(scratch, "hang.so")
        sh("cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("hang.c"))

        def prepare(cluster):
            for node in cluster.members:
                node.dirs, node.hang = [node.data + "/first", node.data + "/second"], node.folder + "/hang"
                for folder in node.dirs:
                    os.makedirs(folder)
                    sh("mount", "-t", "tmpfs", "-o", "size=512m", "tmpfs", folder)
                node.extra = ["log.dirs=" + ",".join(node.dirs)]
                node.argv = ["env", "LD_PRELOAD=" + library, "HANG_LINK=" + node.hang, f"HANG_ALL={node.hang}-all", *node.argv()].copy

        self.cluster = start_cluster(prepare=prepare, lines=["replica.lag.time.max.ms=600000"])
        assert self.cluster.create("t", assigned=[[(p + k) % 3 + 1 for k in range(3)] for p in range(PARTITIONS)]) == 0
        assert self.cluster.in_sync(["t"])
        self.writes = 0
        self.producer = Producer({"bootstrap.servers": self.cluster.bootstrap(), "enable.idempotence": True, "log_level": 0})
        for _ in range(3):
            self.write()
        self.controller = self.cluster.active()
        self.other = self.cluster[self.controller.id % 3 + 1]

    def write(self):
        """Writes a record to each partition, and returns the seconds that each took. The offsets show any loss."""
        began, results = time.monotonic(), {}

        def delivered(error, message):
            results[message.partition()] = error or message.offset(), time.monotonic() - began
        for partition in range(PARTITIONS):
            self.producer.produce("t", bytes(10000), partition=partition, on_delivery=delivered)
        assert self.producer.flush(GUARD) == 0, f"only these partitions accept writes: {sorted(results)}"
        assert all(offset == self.writes for offset, _ in results.values()), results
        self.writes += 1
        return {partition: seconds for partition, (_, seconds) in results.items()}

    def expect_handover(self, victim, partitions):
        """Writes resume, and exactly these ISRs lack the victim. So it still replicates the other partitions."""
        pauses = self.write()
        print("# pauses in seconds:", *(f"{pauses[p]:.1f}" for p in sorted(pauses)))
        assert not TIMING or max(pauses.values()) < 5

        def without_victim():
            with self.cluster[victim.id % 3 + 1].conn(GUARD) as client:
                return {p for p, _, _, isr in client.metadata("t")[1]["t"][1] if victim.id not in isr}
        assert until(lambda: without_victim() == partitions, GUARD), without_victim()
        self.write()


@pytest.fixture
def site(start_cluster, scratch):
    return Site(start_cluster, scratch)


def partitions_in(folder):
    found = {p for p in range(PARTITIONS) if os.path.isdir(f"{folder}/t-{p}")}
    assert 0 < len(found) < PARTITIONS
    return found


def test_hung_disk_of_the_active_controller(site):
    victim = site.controller
    os.symlink(victim.dirs[0], victim.hang)
    site.expect_handover(victim, partitions_in(victim.dirs[0]))
    with site.other.conn(GUARD) as client:
        assert until(lambda: client.create("new", replicas=2) in (0, 36), GUARD)


def test_hung_disk_blocks_the_event_loop(site):
    victim = site.controller
    Path(victim.hang + "-all").touch()
    os.symlink(victim.data, victim.hang)
    site.expect_handover(victim, set(range(PARTITIONS)))
    os.remove(victim.hang)
    assert until(lambda: "clients were disconnected" in victim.words(), GUARD)
    assert site.cluster.in_sync(["t"])
    site.write()


def test_full_disk_of_the_active_controller(site):
    victim = site.controller
    disk = os.statvfs(victim.dirs[0])
    sh("mount", "-o", f"remount,size={(disk.f_blocks - disk.f_bfree) * disk.f_frsize + (4 << 20)}", victim.dirs[0])
    with contextlib.suppress(OSError):
        Path(victim.dirs[0], "filler").write_bytes(bytes(8 << 20))
    site.expect_handover(victim, partitions_in(victim.dirs[0]))
    assert until(lambda: site.cluster.active() is not victim, GUARD)


@pytest.mark.parametrize("role", ["other", pytest.param("controller", marks=pytest.mark.long)])
def test_unreachable_leader(site, role):
    """The producer still reaches it. Otherwise the pause would be the producer's own timeout."""
    victim = getattr(site, role)
    for node in site.cluster.members:
        for port in (BROKER, CONTROLLER) if node is not victim else ():
            victim.ip("rule", "add", "to", node.addr, "sport", port, "blackhole")
    site.expect_handover(victim, set(range(PARTITIONS)))


@pytest.mark.long
@pytest.mark.parametrize("index", [0, 1])
def test_hung_directory_returns(site, index, seconds=15):
    victim = site.other
    os.symlink(victim.dirs[index], victim.hang)
    for _ in range(seconds):
        site.expect_handover(victim, partitions_in(victim.dirs[index]))
        time.sleep(1)
    os.remove(victim.hang)
    assert site.cluster.in_sync(["t"])
    site.write()
