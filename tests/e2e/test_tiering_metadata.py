"""__remote_log_metadata stays in proportion to the live segments, and its losses are repaired."""
from pathlib import Path

import pytest

from raw import batch
from tiered_site import METADATA, records
from tiering_lib import eventually, fill, says, start_site, tool
from tiers import EARLIEST, LATEST
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
ONE_SHARD = "rlmm.config.remote.log.metadata.topic.num.partitions=1"
CHURN = 10  # partitions


def span(site):
    with site.leader(METADATA) as c:
        return c.end(METADATA, 0, EARLIEST), c.end(METADATA, 0, LATEST)


def churn(site, done):
    """Copies and deletes segments of one record."""
    site.create("churn", CHURN, 1, remote_storage_enable="true", internal_segment_bytes=100, local_retention_bytes=1, retention_bytes=200)
    with site[1].conn(60) as c:
        def step():
            for i in range(CHURN):
                c.produce("churn", batch([b"x"]), i)
            return done()
        return until(step, 60)


def restart(site, meanwhile):
    assert site[1].term() == 0
    meanwhile()
    assert site.start() and site.in_sync([METADATA, "t"], 1)


def test_shrinks(check):
    site = start_site(lines=[ONE_SHARD])
    snapshot = Path(site[1].data, "rookery-remote-metadata")
    site.add_topic("t")
    fill(site, "t", 0, 45)
    assert churn(site, snapshot.exists)
    old, position = snapshot.read_bytes(), span(site)[1]
    with site.leader("t") as c:
        assert c.delete_records("t", {0: 10})[0] == (0, 10)
    assert churn(site, lambda: span(site)[0] > position + 500), span(site)
    check("the obsolete records leave the disk", churn(site, lambda: not Path(site[1].data, f"{METADATA}-0", f"{0:020}.log").exists()))
    eventually(check, "the topic stays small", lambda: len(range(*span(site))) < 1300, True)
    for what, change in ("an old snapshot", lambda: snapshot.write_bytes(old)), ("no snapshot", snapshot.unlink):
        restart(site, change)
        check.equal(f"a start with {what} finds the segments", site.read("t"), records(10, 45))
    check("it suspects no loss", "recovered" not in site[1].words())
    says(check, "the command reads the checkpoint", tool(site, "--check", "--topics", "t"), 0)
