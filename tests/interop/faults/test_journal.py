"""The journal on real files: damaged, another directory's, failing, on a full disk and beside a slow one.

Acknowledged records survive, or the start says what is wrong.
"""
import contextlib
import os
import shutil
import subprocess
import time

import pytest

from cluster import ROOKERY
from disk_image import Disk
from node import Node, metric
from raw import Conn, batch

pytestmark = pytest.mark.usefixtures("loop_device")
PORT, HTTP, COUNT = 9092, 9095, 200
SETTINGS = f"rookery.http.listeners=127.0.0.1:{HTTP}\nrookery.journal.max.bytes=4000000\n"


@contextlib.contextmanager
def running(name, fault=None):
    disk = Disk(os.getcwd(), name, 60)
    node = Node(ROOKERY, os.path.abspath(name + "-node"), PORT, SETTINGS, os.path.join(disk.at, "data"))
    try:
        assert node.format()[0] == 0 and node.start(fault=fault), node.words()
        with Conn(PORT) as c:
            assert c.create("t") == 0 and c.wait_leader("t")
        yield node, disk
    finally:
        node.kill()
        disk.umount()


def value(n):
    return str(n).encode().ljust(1000, b".")


def write(first, end):
    """How many records there are when it refuses one, or at the end."""
    with Conn(PORT) as c:
        return next((n for n in range(first, end) if c.produce("t", batch([value(n)]))[:2] != (0, n)), end)


def after_cut(node, disk, hurt=lambda _: None):
    """How many records it has then; they are the right ones."""
    disk.cut(node.server)
    node.kill()
    disk.umount()
    disk.mount()
    hurt(os.path.join(node.data, "rookery-journal"))
    assert node.start(), node.words()
    with Conn(PORT) as c:
        assert c.wait_leader("t")
        found = c.read_all("t")
    assert found == [(n, value(n)) for n in range(len(found))]
    return len(found)


def whole(check):
    """Leaves a copy of its journal in the file other."""
    with running("whole") as (node, disk):
        check("short appends go through the journal", write(0, COUNT) == COUNT and metric(HTTP, "rookery_host_journal_writes_total") > COUNT / 2)
        check("they outlive the power", after_cut(node, disk, lambda p: shutil.copy(p, "other")) == COUNT and not node.said("ERROR"))
        write(COUNT, 2 * COUNT)
        journal = os.path.join(node.data, "rookery-journal")
        check("a clean stop removes the journal", os.path.exists(journal) and node.stop() == 0 and not os.path.exists(journal))


def spoil(path):
    with open(path, "r+b") as f:
        f.seek(52 * 4096 + 500)
        f.write(b"damage")


def test_power_cuts(check):
    whole(check)
    for n, (words, least, hurt) in enumerate((("is missing", 1, os.remove), ("is truncated", 50, lambda p: os.truncate(p, 52 * 4096)),
                                              ("belongs to another directory", 1, lambda p: shutil.copy("other", p)),
                                              ("has a corrupt entry", 50, spoil))):
        with running(f"hurt{n}") as (node, disk):
            write(0, COUNT)
            kept = after_cut(node, disk, hurt)
            check(f"a journal that {words}: the start says so, and has {kept} of {COUNT} records", node.said("rookery-journal " + words) and kept >= least)
            check(f"a journal that {words}: it is made anew", write(kept, kept + COUNT) == kept + COUNT == after_cut(node, disk))


def test_failing(check):
    for error in ("eio", "enospc"):
        with running(error, f"fsync:{error}:/data/rookery-journal:after=50") as (node, disk):
            check(f"{error} in the journal: it is said, and records are taken", write(0, COUNT) == COUNT and node.said("rookery-journal could not be written"))
            check(f"{error} in the journal: they outlive the power", after_cut(node, disk) == COUNT)


def test_full(check):
    with running("full") as (node, disk):
        ballast = os.path.join(disk.at, "ballast")
        write(0, COUNT)
        subprocess.run(["dd", "if=/dev/zero", "of=" + ballast, "bs=4k", "conv=fsync"], capture_output=True)
        taken = write(COUNT, 50 * COUNT)
        check("a disk that fills: records are refused, and the node lives", taken < 50 * COUNT and node.runs())
        check("a disk that fills: what was acknowledged outlives the power", after_cut(node, disk, lambda _: subprocess.run(["rm", "-f", ballast])) == taken)


def test_slow(check):
    """Twenty partitions and the checkpoints wait for one directory of two."""
    dirs = [os.path.abspath(x) for x in ("quick", "slow")]
    node = Node(ROOKERY, os.path.abspath("slow-node"), PORT, SETTINGS, ",".join(dirs))
    assert node.format()[0] == 0 and node.start(fault="fsync:slow:/slow/t-,fsync:slow:/slow/replication-offset-checkpoint")
    with Conn(PORT) as c, contextlib.ExitStack() as others:
        assert c.create("t", 40) == 0 and c.wait_leader("t", 40)
        for p in range(40):
            assert c.produce("t", batch([b"x"]), p, acks=1)[0] == 0
        quick, late = (min(p for p in range(40) if os.path.isdir(f"{d}/t-{p}")) for d in dirs)
        waiting = others.enter_context(Conn(PORT))
        waiting.send_produce("t", batch([b"y"]), late, timeout_ms=6000)
        took, began = [], time.monotonic()
        while time.monotonic() - began < 8:
            at = time.monotonic()
            assert c.produce("t", batch([b"z"]), quick)[0] == 0
            took.append(time.monotonic() - at)
            time.sleep(0.01)
        check(f"a slow disk: the other directory's clients wait {1000 * max(took):.0f} ms at most", max(took) < 4)
        check("a slow disk: its own are told that their time is over", waiting.produce_answer()[1] == 7)
    check("a slow disk: it is named", node.said("Slow disk: an fsync of", "/slow/"))
    node.kill()
