"""Logs that are truncated or started in their remote range. Ten records fill a segment."""
import json
from pathlib import Path

import pytest

from raw import batch
from sites import Site
from test_tiering_repair import ONE_COPY, RESTORE, configure, create, diverged, offloaded, remove_folders, serving
from tiered_site import TIERED, records
from tiering_lib import eventually, says, start_site, store, tool
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
OUT_OF_ORDER_SEQUENCE = 45


def leads(site, member):
    return until(lambda: site.state("t")["t"][0][1] == member.id, 30)


def reassign(site, *replicas):
    Path("move.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": replicas}]}))
    assert site.run("reassign-partitions", "--execute", "--reassignment-json-file", "move.json").returncode == 0


def test_inside(check):
    """The leader has no local records, and its log ends inside a remote segment."""
    site = start_site(2, lines=ONE_COPY)
    create(site, "t")
    batches = [batch([value], pid=1 if i < 20 else 2, epoch=0, seq=i if i < 20 else i - 20) for i, value in records(0, 45)]
    with site.leader("t") as c:
        assert all(c.produce("t", b)[0] == 0 for b in batches)
    assert offloaded(site, "t", 40)
    remove_folders(site, "t-0/0*", "re*-offset-checkpoint", "rookery-manifest.*", "rookery-resume-points", ".kafka_cleanshutdown")
    Path(site[1].data, "t-0", f"{35:020}.log").touch()  # as an unclean election's winner that had rolled there
    assert site.start() and serving(site, "t")
    reassign(site, 2)
    assert leads(site, site[2]), "a new replica cannot start"
    check.equal("the new replica has the leader's records", site.read("t"), records(0, 35))
    with site.leader("t") as c:
        check.equal("it knows the producers of earlier segments, and of this one", [c.produce("t", batches[i])[:2] for i in (19, 34)], [(0, 19), (0, 34)])
        check.equal("but not their later batches", c.produce("t", batches[40])[0], OUT_OF_ORDER_SEQUENCE)
        check.equal("the log continues", c.produce("t", batches[35])[:2], (0, 35))


def test_restore(check):
    """A follower cannot write its restored log. It then restarts, and is elected."""
    site, leader, follower = diverged(3, **{"min.insync.replicas": 2})
    obstacles = [Path(follower.data, "t-0", name) for name in ("rebuild-epochs.tmp.tmp", f"{40:020}.snapshot.tmp")]  # of any release
    for path in obstacles:
        path.mkdir()
    says(check, "the restore waits for it", tool(site, *RESTORE, "--timeout", "4"), 1, "not confirmed")
    assert until(lambda: "failed to start this replica" in follower.words(), 30)
    follower.term()
    leader.term()
    for path in obstacles:
        path.rmdir()
    assert follower.start(60) and leads(site, follower) and leader.start(60) and serving(site, "t")
    check.equal("it serves the restored history", site.read("t"), records(0, 40))


def test_mirror(check):
    """A mirror is truncated in its remote range. Its source no longer has the first records."""
    east, site = Site(Path.cwd(), "east", 1, 1), start_site(2, lines=ONE_COPY)

    def mirror(*words):
        got = site.run("cluster-mirrors", "--mirror", "m", *words)
        assert got.returncode == 0, got

    def produce(start, end):
        for offset, value in records(start, end):  # one at a time, because a fetched response stays in one segment
            assert source.produce("t", batch([value]))[:2] == (0, offset)
            assert until(lambda: site.leader("t").fetch("t", offset)[:2] == (0, offset + 1), 30)
    assert east.create("t", 1, 1) == 0 and east.in_sync(["t"], 1)
    source = east[1].conn(60)
    Path("mirror.properties").write_text(f"bootstrap.servers={east.bootstrap()}\nfetch.backoff.ms=50\nsync.log.start.enabled=false\n"
                                         "topic.properties.exclude=internal.segment.bytes,min.insync.replicas")
    mirror("--create", "--mirror-config", "mirror.properties")
    mirror("--start", "--topics", "t")
    assert site.in_sync(["t"], 2)
    configure(site, "t", ",".join(f"{key}={value}" for key, value in TIERED.items()))
    produce(0, 15)
    mirror("--stop", "--topics", "t")
    site.fill("t", 15, 45)
    assert until(lambda: all(int(p.stem) > 15 for m in site.members for p in Path(m.data).glob("t-0/*.log")), 30)
    assert source.delete_records("t", {0: 12})[0] == (0, 12)
    mirror("--start", "--undo-stop", "--accept-loss", "--topics", "t")
    eventually(check, "both replicas end inside the remote segment",
               lambda: [int(p.stem) for m in site.members for p in Path(m.data).glob("t-0/*.log")], [15, 15])
    follower = site[3 - site.state("t")["t"][0][1]]
    site.term()
    assert site.start() and site.in_sync(["t"], 2)
    reassign(site, follower.id)
    assert leads(site, follower)
    produce(15, 17)
    check.equal("the follower has kept the earlier records over a restart", site.read("t"), records(0, 17))


@pytest.mark.parametrize("copy_disable", ["false", "true"])
def test_put_back(check, copy_disable):
    """A deleted local segment is put back, and no manifest shows that."""
    site = start_site(lines=ONE_COPY)
    create(site, "t")
    site.fill("t", 0, 45)
    assert offloaded(site, "t", 40)
    configure(site, "t", f"local.retention.bytes=-2,remote.log.copy.disable={copy_disable}")
    remove_folders(site, "rookery-manifest.*")
    Path(site[1].data, "t-0", f"{10:020}.log").write_bytes(next(store.glob(f"p/t-*/0/{10:020}-*.log")).read_bytes())
    assert site.start() and site.in_sync(["t"], 1)
    check.equal("readers skip no record", site.read("t"), records(0, 45))


def test_given_up(check):
    """A follower is down while tiering is disabled and enabled again. The leader has all records on its disk."""
    site = start_site(3, lines=ONE_COPY)
    site[2].term()
    site[2].configure("log.local.retention.bytes=1")
    assert site[2].start(60)
    assert site.create("t", assigned=[(1, 2)], **{k: v for k, v in TIERED.items() if k != "local.retention.bytes"}) == 0
    assert site.in_sync(["t"], 2) and leads(site, site[1])
    site.fill("t", 0, 25)
    assert until(lambda: [int(p.stem) for p in Path(site[2].data).glob("t-0/*.log")] == [20], 30)
    site[2].term()
    configure(site, "t", "remote.storage.enable=false,remote.log.delete.on.disable=true")
    assert until(lambda: not list(store.glob("p/t-*/0/*")), 30)
    configure(site, "t", "remote.storage.enable=true,remote.log.copy.disable=true,local.retention.bytes=-2")
    assert site[2].start(60) and site.in_sync(["t"], 2)
    eventually(check, "the follower's log starts after the deleted records",
               lambda: "t 0 20" in Path(site[2].data, "log-start-offset-checkpoint").read_text(), True)
    check.equal("the leader keeps its own", site.read("t"), records(0, 25))
