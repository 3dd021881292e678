"""A node on a device that is as slow as a cloud volume decides by itself when to bypass its journal."""
import os
import shutil
import subprocess

import pytest

import bulk
from disk_image import Disk, run
from raw import Conn
from waiting import TIMING, until

HTTP, PARTITIONS, SIZES = 9095, 6, (16411,)
SCRIPT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "volume")


class Volume(Disk):
    def __init__(self, folder, mb_s):
        self.folder, self.at = folder, os.path.join(folder, "mnt")
        run(SCRIPT, "start", folder, str(mb_s))

    def mount(self):
        with open(os.path.join(self.folder, "device")) as f:
            run("mount", f.read().strip(), self.at)

    def set_rate(self, mb_s):
        run(SCRIPT, "rate", self.folder, str(mb_s))

    def written(self):
        return int(run(SCRIPT, "written", self.folder).split()[0])


@pytest.fixture
def volume(loop_device, scratch):
    if not shutil.which("nbdfuse") or not shutil.which("nbdkit") or not os.path.exists("/dev/fuse"):
        pytest.skip("it needs nbdkit, nbdfuse and a kernel with FUSE")
    volume = Volume(os.path.join(scratch, "volume"), 10)
    yield volume
    subprocess.run([SCRIPT, "stop", volume.folder])


@pytest.fixture
def node(volume, start_node_on):
    node = start_node_on(volume, f"rookery.http.listeners=127.0.0.1:{HTTP}")
    yield node
    node.kill()


def bypassed():
    return bulk.metric("rookery_logdirectory_journal_bypassed", HTTP) == 1


def start_load(port, topic, **how):
    with Conn(port) as c:
        assert c.create(topic, PARTITIONS) == 0 and c.wait_leader(topic, PARTITIONS)
    return bulk.Load(bulk.Ledger(topic), lambda _: Conn(port, 60), range(PARTITIONS), SIZES, **how)


def await_bytes(load, count):
    before = load.acked.total()
    assert until(lambda: load.acked.total() >= before + count, 120), load.errors()
    return load.acked.total() - before


def check_records(check, port, load):
    with Conn(port) as c:
        assert c.wait_leader(load.ledger.topic, PARTITIONS)
    problems = load.ledger.problems(lambda _: Conn(port, 60))
    check(f"all {len(load.ledger.promised)} acknowledged records are there", not problems, "; ".join(problems[:3]))


def test_load_decides(volume, node, port, check):
    light = start_load(port, "light", in_flight=1, pause=0.1)
    await_bytes(light, 3e6)
    check.equal("a light load keeps the journal", bulk.switches(HTTP), 0)
    heavy = start_load(port, "heavy")
    check("a heavy load bypasses it", until(bypassed, 60))
    await_bytes(heavy, 20e6)
    written, acked = volume.written(), heavy.acked.total() + light.acked.total()
    await_bytes(heavy, 40e6)
    ratio = (volume.written() - written) / (heavy.acked.total() + light.acked.total() - acked)
    check(f"{ratio:.2f} bytes are written for each", ratio < 1.4 or not TIMING)
    heavy.stop()
    check("the journal returns when the load ends", until(lambda: not bypassed(), 60))
    writes = bulk.metric("rookery_host_journal_writes_total", HTTP)
    check("and is written again", until(lambda: bulk.metric("rookery_host_journal_writes_total", HTTP) > writes + 10))
    light.stop()
    check.equal("no client saw an error", light.errors() + heavy.errors(), [])


def test_speed_changes_tenfold(volume, node, port, check):
    load = start_load(port, "t")
    assert until(bypassed, 60)
    for mb_s in (2, 20, 2, 20):
        before = bulk.switches(HTTP)
        volume.set_rate(mb_s)
        await_bytes(load, mb_s * 6e6)
        count = bulk.switches(HTTP) - before
        check(f"{count:.0f} switches follow the change to {mb_s} MB/s", count <= 6 or not TIMING)
    check.equal("no client saw an error", load.errors(), [])
    check("the journal is bypassed when the power fails", until(bypassed, 150))
    volume.cut(node.server)
    node.kill()
    load.stop()
    volume.set_rate(1000)
    volume.umount()
    volume.mount()
    assert node.start(), node.words()
    check_records(check, port, load)
