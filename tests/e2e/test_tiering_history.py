"""A tiered partition keeps to its current history. Ten records fill a segment."""
import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster import ROOKERY
from raw import batch
from test_tiering_repair import NOT_LEADER, ONE_COPY, RESTORE, create, described, diverged, offloaded, remove_folders, serving
from tiered_site import METADATA, records
from tiering_lib import configure, copy_of, eventually, offset, says, segments, start_site, store, tool
from tiers import EARLIEST
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
TIMED_OUT = 7
CATALOG = [METADATA + "-*", "rookery-remote-metadata"]


def leads(site, member):
    return until(lambda: site.state("t")["t"][0][1] == member.id, 30) and until(lambda: site.leader("t").fetch("t", 0)[0] == 0, 30)


def test_elected(check):
    """A replica that has missed a restore is elected cleanly."""
    site, leader, follower = diverged(3, **{"min.insync.replicas": 2})
    follower.term()
    says(check, "the restore waits for the follower", tool(site, *RESTORE, "--timeout", "3"), 1, "not confirmed")
    assert until(lambda: "because the operator restores" in leader.words(), 30)
    leader.term()
    assert follower.start(60) and leads(site, follower)
    check.equal("it completes the restore", site.read("t"), records(0, 40))


def dropped_history(first_ms=None):
    """The store has the offsets up to 40, but an unclean election has dropped those from 15 on."""
    site = start_site(3, lines=ONE_COPY)
    create(site, "t", (1, 2), **{"retention.ms": -1, "segment.ms": 2 ** 62})
    with site.leader("t") as c:
        for _, value in records(0, 15):
            assert c.produce("t", batch([value], now=first_ms))[0] == 0
    site[2].term()
    site.fill("t", 15, 45)
    assert offloaded(site, "t", 40)
    assert site.run("configs", "--alter", "--topic", "t", "--add-config", "unclean.leader.election.enable=true").returncode == 0
    site[1].term()
    assert site[2].start(60) and leads(site, site[2])
    assert site[1].start(60) and site.in_sync(["t"], 2)
    assert until(lambda: json.loads(next(store.glob("p/rookery/*/0.json")).read_text())["leaderEpoch"] > 0, 30)
    return site


def test_dropped(check):
    """Neither a lost log nor an empty one returns to the history that an unclean election has dropped."""
    site = dropped_history()
    remove_folders(site, "t-0", *CATALOG)
    assert site.start() and site.in_sync(["t"], 2)
    check.equal("a lost log ends where the election has left it, also without the catalog", site.read("t"), records(0, 15))
    check.equal("the other history is reported", "abandoned history at offsets 15 to 39" in described(site, "t", "status"), True)
    eventually(check, "all records are deleted", lambda: site.leader("t").delete_records("t", {0: 15})[0], (0, 15))
    site.term()
    assert site.start() and site.in_sync(["t"], 2)
    check.equal("the empty log keeps its end", site.leader("t").produce("t", batch([b"x"]))[:2], (0, 15))


def test_move(check):
    """Only the copy of an unfinished move is left."""
    site = start_site(lines=ONE_COPY)
    folder = Path(site[1].data, "t-0")
    create(site, "t")
    site.fill("t", 0, 5)
    site.term()
    saved, second = copy_of(folder), Path("second").absolute()
    second.mkdir()
    properties = Path(site[1].data, "meta.properties").read_text()
    (second / "meta.properties").write_text(re.sub(r"directory.id=.*", "directory.id=BBBBBBBBBBBBBBBBBBBBBA", properties))
    site[1].configure(f"log.dirs={site[1].data},{second}")
    assert site.start() and serving(site, "t")
    site.fill("t", 5, 45)
    assert offloaded(site, "t", 40)
    remove_folders(site, "t-0")
    shutil.move(saved, second / f"t-0.{'a' * 32}-future")
    store.rename("away")
    assert site.start() and site.term() == [0]  # the next start finds an ordinary folder
    Path("away").rename(store)
    assert site.start() and serving(site, "t")
    check.equal("the log continues from the store", site.read("t"), records(0, 40))


def test_unwritten(check):
    """A partition without records does not need the store after a clean restart, but a lost one does."""
    site = start_site(2, lines=ONE_COPY)
    for topic, broker in ("t", 1), ("lost", 2):
        create(site, topic, (broker,))
    site.fill("lost", 0, 15)
    assert offloaded(site, "lost", 10)
    remove_folders(site, "lost-0")
    store.rename("away")
    assert site.start() and site.in_sync(["t", "lost"], 1)
    check.equal("the empty partition serves", bool(leads(site, site[1])), True)
    check.equal("the lost one does not", site.leader("lost").produce("lost", batch([b"x"]))[0], NOT_LEADER)


def test_unrecorded(check):
    """The winner of an unclean election serves without the catalog, and then all logs are lost."""
    site = start_site(3, lines=ONE_COPY)
    create(site, "t", (1, 2), **{"unclean.leader.election.enable": "true"})
    site.fill("t", 0, 15)
    site[2].term()
    site.fill("t", 15, 45)
    assert offloaded(site, "t", 40)
    configure(site, METADATA, "min.insync.replicas=3")
    site[1].term()
    assert site[2].start(60) and leads(site, site[2])
    remove_folders(site, "t-0", *CATALOG)
    assert site.start()
    eventually(check, "the status says why the partition waits", lambda: "unclean election" in site.run("tiered-storage", "--describe").stdout, True)
    check.equal("the dropped records do not return", site.leader("t").fetch("t", 20)[0], NOT_LEADER)
    says(check, "the doctor names the command", site.run("cluster", "doctor", "--only", "tiering", "--sample", "0"), 1, "--restore --topics")
    says(check, "which needs consent", tool(site, "--restore", "--topics", "t", "--partition", "0"), 1, "LOSS: .* has won an unclean election")
    says(check, "and then restores", tool(site, *RESTORE), 0, "is restored")
    check.equal("the stored history", site.read("t"), records(0, 40))


def test_expiry(check):
    """The log's records are older than the abandoned ones at their offsets."""
    site = dropped_history(first_ms=1000)
    with site.leader("t") as c:
        for _ in range(30):
            assert c.produce("t", batch([b"n" * 100], now=1000))[0] == 0
    assert until(lambda: described(site, "t", "local_start") >= 35)
    configure(site, "t", "retention.ms=3600000")
    assert until(lambda: offset(site, "t", EARLIEST) > 0)
    check("retention stops before the abandoned records", offset(site, "t", EARLIEST) <= 15)
    configure(site, "t", "retention.bytes=2000")
    eventually(check, "until enough newer ones have followed them", lambda: offset(site, "t", EARLIEST) >= 35, True)


def test_absent(check):
    site = dropped_history()
    create(site, "later")  # a store without the cluster's newest segment would be refused
    site.fill("later", 0, 15)
    assert offloaded(site, "later", 10)
    site.term()
    gone = [path for start in (20, 30) for path in store.glob(f"p/t-*/0/{start:020}-*")]
    for path in gone:
        path.rename(path.name)
    assert site.start() and site.in_sync(["t"], 2)
    eventually(check, "only what the store has is reported", lambda: "offsets 15 to 19" in described(site, "t", "status"), True)
    for path in gone:
        Path(path.name).rename(path)
    eventually(check, "objects can be put back", lambda: "offsets 15 to 39" in described(site, "t", "status"), True)


def test_eligible(check):
    """A replica that can be elected cleanly is offline during a deletion."""
    site = start_site(3, lines=ONE_COPY)
    create(site, "t", (1, 2), **{"min.insync.replicas": 2})
    site.fill("t", 0, 25)
    assert offloaded(site, "t", 20)
    stored = segments("t")
    site[2].term()
    check.equal("the deletion is not confirmed", site.leader("t").delete_records("t", {0: 20}, timeout_ms=1000)[0][0], TIMED_OUT)
    check.equal("the remote segments stay", segments("t"), stored)
    assert site[2].start(60)
    eventually(check, "until that replica has followed", lambda: segments("t"), [])


def test_recovered(check):
    """An only replica that has lost its folder is elected uncleanly, and then leaves the state RECOVERING."""
    site = start_site(3, lines=ONE_COPY + ["broker.session.timeout.ms=4000", "broker.heartbeat.interval.ms=500"])
    create(site, "t")
    site.fill("t", 0, 25)
    assert offloaded(site, "t", 20)
    site[1].term()
    shutil.rmtree(Path(site[1].data, "t-0"))
    assert site[1].start(60) and leads(site, site[1])
    check.equal("it continues from the store", site.read("t"), records(0, 20))
    topic_id = next(store.glob("p/rookery/*/0.json")).parent.name
    site[1].term()
    subprocess.check_output([ROOKERY, "export-metadata", "-c", site[1].properties, "-o", "exported"])
    files = ",".join(sorted(map(str, Path("exported").rglob("*.log"))))
    dump = subprocess.check_output([ROOKERY, "dump-log", "--cluster-metadata-decoder", "--files", files], text=True)
    check.equal("its recovery states", re.findall(rf'PARTITION_CHANGE.*{topic_id}.*"leaderRecoveryState":(\d)', dump), ["1", "0"])
