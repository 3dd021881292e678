"""After a power failure, this build replays the journal of the last release without a ring, and of the previous release."""
import os
from pathlib import Path

import pytest

from compat import PORT
from disk_image import Disk
from node import Node, metric
from raw import Conn, batch
from upgrading import NOW, PREVIOUS, Release

BEFORE_THE_RING = Release("f0e676478c195142df7d4387dc6611cc66b5b404", 6)
HTTP, PARTITIONS, BLOCK, JOURNAL = 9644, 4, 4096, 1 << 20
APPENDS = 3 * JOURNAL // BLOCK + 50  # each takes a block


@pytest.mark.time_limit(1500)
@pytest.mark.parametrize("release", [BEFORE_THE_RING, PREVIOUS], ids=["before_the_ring", "previous"])
def test_power_failure(release, namespace, scratch, check, monkeypatch):
    programs = {"old": release.program(), "new": NOW}
    monkeypatch.setenv("ROOKERY_JOURNAL_SWITCH", "0")  # or that release might bypass its journal on a busy machine
    try:
        disk = Disk(scratch, "disk", 200)
    except OSError:
        pytest.skip("it needs root, a loop device and mkfs.ext4")
    data, sent = Path(disk.at, "data"), [[] for _ in range(PARTITIONS)]
    node = Node(programs["old"], scratch, PORT, f"rookery.http.listeners=127.0.0.1:{HTTP}\nrookery.journal.bytes={JOURNAL}\n"
                f"rookery.journal.max.bytes={JOURNAL}\n", str(data))
    assert node.format()[0] == 0
    builds = ["old", "new", "new"]
    node.rookery = programs[builds[0]]
    assert node.start(), node.words()
    with Conn(PORT) as c:
        assert c.create("t", PARTITIONS) == 0 and c.wait_leader("t", PARTITIONS)

    for writer, reader in zip(builds, builds[1:]):
        what = f"{writer} to {reader}"
        with Conn(PORT) as c:
            for n in range(APPENDS):
                value = os.urandom(300)
                assert c.produce("t", batch([value]), n % PARTITIONS)[0] == 0
                sent[n % PARTITIONS].append(value)
        check(f"{what}: the journal has wrapped", metric(HTTP, "rookery_host_journal_writes_total") > JOURNAL // BLOCK)
        disk.cut(node.server)
        node.kill()
        disk.umount()
        disk.mount()
        check(f"{what}: it is larger than a new ring", (data / "rookery-journal").stat().st_size >= JOURNAL * 3 // 4)
        check(f"{what}: some records are only there",
              any(values[-1] not in (data / f"t-{p}/{0:020}.log").read_bytes() for p, values in enumerate(sent)))
        node.rookery = programs[reader]
        assert node.start(), node.words()
        with Conn(PORT) as c:
            assert c.wait_leader("t", PARTITIONS)
            check(f"{what}: every record is back", all(c.read_all("t", p) == list(enumerate(values)) for p, values in enumerate(sent)))
        check.equal(f"{what}: no error is logged", node.said("ERROR"), None)
    check.equal("it stops", node.stop(), 0)
