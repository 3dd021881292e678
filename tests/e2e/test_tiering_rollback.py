"""The cluster metadata returns to an earlier state, and the logs do not."""
import shutil
from pathlib import Path

import pytest

from cluster import sh
from raw import batch
from tiered_site import METADATA, TIERED, records
from tiering_lib import configure, eventually, fill, logs, offset, says, segments, start_site, store, tool
from tiers import EARLIEST
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")


def start(site, *topics):
    assert site.start() and site.in_sync([METADATA, *topics], len(site.members))


def back_up(site, *topics):
    site.term()
    for m in site.members:
        sh("cp", "-a", "--sparse=always", Path(m.data, "__cluster_metadata-0"), f"backup{m.id}")
    start(site, *topics)


def restore_metadata(site):
    site.term()
    for m in site.members:
        shutil.rmtree(Path(m.data, "__cluster_metadata-0"))
        shutil.move(f"backup{m.id}", Path(m.data, "__cluster_metadata-0"))


def roll_back(site, *topics):
    restore_metadata(site)
    start(site, *topics)


def produce(site, topic, at):
    """Returns the record's leader epoch."""
    def attempt():
        with site.leader(topic) as c:
            return c.produce(topic, batch([records(at, at + 1)[0][1]]))[:2] == (0, at) and until(lambda: c.fetch(topic, at)[2], 20)
    return int.from_bytes(until(attempt, 30)[12:16], "big")


@pytest.mark.parametrize("count", [1, pytest.param(3, marks=pytest.mark.long)])
def test_epochs(check, count):
    site, topics = start_site(count), ("t", "plain")
    site.add_topic("t")
    assert site.create("plain", 1, count) == 0
    back_up(site, *topics)
    for _ in range(3):
        for m in site.members:
            m.kill()
        start(site, *topics)
    fill(site, "t", 0, 25)
    site.fill("plain", 0, 25)
    before = {topic: produce(site, topic, 25) for topic in topics}
    roll_back(site, *topics)
    for topic in topics:
        check(f"{topic}: the next record has a later epoch", produce(site, topic, 26) > before[topic])
    says(check, "the operator takes the prefix", tool(site, "--take-ownership"), 0, "now owns")
    fill(site, "t", 27, 45)
    check.equal("all records are served", [site.read(topic) for topic in topics], [records(0, 45), records(0, 27)])


def test_producer_ids(check, connect):
    def new_id():
        with connect(site[1], timeout=60) as c:
            got = c.ask("init_producer_id", 1, transactional_id=None, transaction_timeout_ms=60000)
            return got["error_code"] == 0 and [got["producer_id"]]
    site = start_site()
    back_up(site)
    before = until(new_id)
    roll_back(site)
    check("no producer ID is used again", until(new_id) != before)


@pytest.mark.parametrize("restarted", [False, True])
def test_change_of_retention(check, restarted):
    """The store learns of the change long before the next task interval, so a rollback of just that change is noticed."""
    def claims():
        return {path.name for path in store.glob("p/rookery/claims/**/*") if path.is_file()}
    site = start_site(lines=["remote.log.manager.task.interval.ms=600000"])
    site.add_topic("t")
    logs(check, "the cluster owns the prefix", site, " is available.")
    if restarted:
        site.term()
        start(site, "t")
        logs(check, "its claim is tentative", site, "begin within")
    site[1].pause()
    sh("cp", "-a", "--sparse=always", Path(site[1].data, "__cluster_metadata-0"), "backup1")
    before = claims()
    site[1].resume()
    configure(site, "t", "retention.ms=-1")
    check("a claim follows the change", until(lambda: claims() - before, 30))
    roll_back(site, "t")
    logs(check, "the broker is read-only", site, "the cluster metadata was rolled back")


def test_trimmed_metadata_log(check):
    """The log of an idle cluster has no batch left whose CRC a claim could name."""
    def last_claim():
        return max(path.name for path in store.glob("p/rookery/claims/*/*.firm"))
    site = start_site(lines=["metadata.log.max.snapshot.interval.ms=100", "metadata.max.retention.ms=0", "metadata.max.retention.bytes=0"])
    site.add_topic("t")
    logs(check, "the cluster owns the prefix", site, " is available.")
    snapshot = until(lambda: next(Path(site[1].data, "__cluster_metadata-0").glob("*-*[1-9].checkpoint"), None), 30)
    configure(site, "t", "retention.ms=-1")
    assert until(lambda: not snapshot.exists(), 30)
    for first, end in (0, 25), (25, 45):
        before = last_claim()
        fill(site, "t", first, end)
        assert until(lambda: last_claim() != before, 30)
    check("its claims can still show a rollback", not last_claim().endswith("-0000000000.firm"), last_claim())


def test_untiered(check):
    """The topics were not tiered then, and one would have had its remote records deleted."""
    site, topics = start_site(), {"kept": "false", "unwanted": "false", "disabled": "true"}
    for topic, deletes in topics.items():
        assert site.create(topic, 1, 1, **{"internal.segment.bytes": TIERED["internal.segment.bytes"], "remote.log.delete.on.disable": deletes}) == 0
    back_up(site, *topics)
    for topic in topics:
        configure(site, topic, "remote.storage.enable=true local.retention.bytes=1")
        fill(site, topic, 0, 25)
    roll_back(site, *topics)
    assert [site.read(topic) for topic in topics] == [records(0, 25)] * 3
    logs(check, "the broker says what to do", site, "Set that config again")
    says(check, "a takeover names the loss", tool(site, "--take-ownership"), 1, "disabled-0: LOSS: offsets 0 to 19")
    configure(site, "disabled", "remote.storage.enable=true")
    says(check, "which the config avoids", tool(site, "--take-ownership"), 0, "now owns")
    eventually(check, "the doctor reports the others",
               lambda: "remote.storage.enable=true" in site.run("cluster", "doctor", "--only", "tiering", "--sample", "0").stdout, True)
    site[1].kill()
    start(site, *topics)
    configure(site, "unwanted", "remote.log.delete.on.disable=true")
    eventually(check, "remote records go on request", lambda: (offset(site, "unwanted", EARLIEST), segments("unwanted")), (20, []))
    configure(site, "kept", "remote.storage.enable=true local.retention.bytes=1")
    fill(site, "kept", 25, 45)
    check.equal("the others stay", [site.read("kept"), site.read("disabled")], [records(0, 45), records(0, 25)])


@pytest.mark.parametrize("restarted", [pytest.param(True, marks=pytest.mark.long), False])
def test_outdated_leader(check, restarted):
    """The older metadata names a replica that has missed the later records. It is elected if it has not restarted since."""
    site = start_site(3, lines=["broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500"])
    assert site.create("t", 1, 2, [(2, 1)], **TIERED, **{"min.insync.replicas": 1}) == 0 and site.in_sync(["t"], 2)

    def leads(node):
        with site[node].conn(60) as c:
            return until(lambda: c.fetch("t", 0)[0] == 0 and site.state("t")["t"][0][1] == node, 30)
    site.fill("t", 0, 3)
    if restarted:
        site[1].term()
        back_up(site)
        assert site.in_sync(["t"], 2)
    else:
        for m in site.members:
            m.pause()
        for m in site.members:
            sh("cp", "-a", "--sparse=always", Path(m.data, "__cluster_metadata-0"), f"backup{m.id}")
        for m in site.members:
            m.resume()
    site[2].term()
    for _ in range(4):
        site[1].term()
        assert site[1].start(60) and leads(1)
    site.fill("t", 3, 8)
    restore_metadata(site)
    site[3].start(0)
    assert site[2].start(60)
    assert until(lambda: "t-0 has no leader: broker 1" in site[2].words() + site[3].words(), 30) if restarted else leads(2)
    assert site[1].start(60) and site.in_sync(["t"], 2)
    check.equal("the replica with the later records wins", site.read("t"), records(0, 8))
