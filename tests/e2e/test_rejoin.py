"""A follower that is far behind rejoins the ISR: with a full disk, and with a new one during a rolling restart."""
import shutil
import time
from pathlib import Path

import pytest

from cluster import sh
from raw import batch, record
from sites import Site
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
OLD_MS = int(time.time() * 1000) - 3 * 86400000


def configure(site, *words):
    site.run("configs", "--alter", *words).require()


def test_full_disk(scratch, check):
    disk = Path(scratch, "127.0.1.3")
    disk.mkdir()
    sh("mount", "-t", "tmpfs", "-o", "size=192m", "tmpfs", str(disk))
    site = Site(scratch, "east", 1, 3, [f"log.dirs={scratch}/HOST/data", f"metadata.log.dir={scratch}/metadata-HOST"])
    assert site.create("t", assigned=[(1, 2, 3)], segment_bytes=1 << 20) == 0 and site.in_sync(["t"])
    c = site[1].conn(60)

    def produce(count):
        for _ in range(count):
            assert until(lambda: c.produce("t", batch([bytes(100000)]))[0] == 0, 60)

    produce(20)
    with pytest.raises(OSError), open(disk / "filler", "wb", buffering=0) as filler:
        while True:
            filler.write(bytes(1 << 16))
    produce(20)
    assert until(lambda: len(site.state("t")["t"][0][-1]) == 2, 60)
    check.equal("DeleteRecords is confirmed", c.delete_records("t", {0: 38})[0][0], 0)
    check("the broker rejoins", site.in_sync(["t"], seconds=60))
    check.equal("it has saved no deleted record", list(disk.glob("data/t-0/*.cut")), [])


def test_new_disk_in_rolling_restart(scratch, check):
    site = Site(scratch, "east", 1, 3, ["log.cleaner.backoff.ms=100", "log.cleaner.dedupe.buffer.size=4000000", "min.insync.replicas=1",
                                        "replica.fetch.max.bytes=20000", "auto.leader.rebalance.enable=false"])
    assert site.create("t", assigned=[(1, 2, 3)], cleanup_policy="compact", segment_bytes=1 << 20, min_cleanable_dirty_ratio=0) == 0
    assert site.in_sync(["t"])
    with site[1].conn(60) as c:
        c.wait_leader("t")
        for first in range(0, 8000, 10):
            records = b"".join(record(i, bytes(1000), b"%d" % (first + i) if i % 2 else b"repeated") for i in range(10))
            assert c.produce("t", batch([], payload=records, count=10, now=OLD_MS))[0] == 0

    def size(member):
        return sum(path.stat().st_size for path in Path(member.data).glob("t-0/*.log") if path.exists())

    def cleaned(member):
        path = Path(member.data, "cleaner-offset-checkpoint")
        return path.exists() and str(int(max(Path(member.data).glob("t-0/*.log")).stem)) in path.read_text().split()[4:]

    assert until(lambda: cleaned(site[1]) and cleaned(site[2]), 60)
    configure(site, "--topic", "t", "--add-config", "follower.replication.throttled.replicas=*")
    configure(site, "--broker", "3", "--add-config", "follower.replication.throttled.rate=20000")
    site[3].term()
    shutil.rmtree(Path(site[3].data, "t-0"))
    assert site[3].start(60)
    for member in site[1], site[2]:
        copied = size(site[3])
        assert until(lambda: size(site[3]) != copied, 60)
        member.term()
        assert member.start(60) and until(lambda: member.id in site.state("t")["t"][0][-1], 60)
    assert size(site[3]) < size(site[1]) / 2
    configure(site, "--broker", "3", "--delete-config", "follower.replication.throttled.rate")
    check("the broker rejoins", site.in_sync(["t"], seconds=60))
    check.equal("it has copied the log once", site[3].words().count("Copying the log again"), 0)
