"""One broker's file, or a default that is meant for other topics, deletes no history."""
import shutil
import time
from pathlib import Path

import pytest

from cluster import sh
from raw import batch, record
from tiered_site import METADATA, TIERED, records
from tiering_lib import OTHER_ID, Second, configure, eventually, fill, logs, offset, says, start_site, tool
from tiers import BROKER, EARLIEST, LATEST, LOCAL
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
PROMPT = "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "log.cleaner.backoff.ms=100"
STORE, NO_STORE = "remote.log.storage.system.enable=true", "remote.log.storage.system.enable=false"
NOT_LEADER, STORAGE_ERROR = 6, 56


def restart(site, node, *lines):
    node.term()
    node.configure(*lines)
    assert node.start(60) and site.in_sync(["t", METADATA], len(site.members))


@pytest.mark.parametrize("limit", ["log.retention.ms=1", "log.retention.bytes=1000"])
def test_one_file(check, limit):
    site = start_site(3, lines=PROMPT)
    assert site.create("t", -1, -1, [[1, 2, 3]], **TIERED) == 0 and site.in_sync(["t"])
    fill(site, "t", 0, 45)
    restart(site, site[2], NO_STORE, limit)
    fill(site, "t", 45, 85)
    time.sleep(0.5)
    restart(site, site[2], limit)
    restart(site, site[1], limit)
    assert until(lambda: site.state("t")["t"][0][1] == 2)
    site.fill("t", 85, 105)
    assert until(lambda: offset(site, "t", LOCAL) >= 95)
    check.equal("the longest retention among the replicas applies", site.read("t"), records(0, 105))
    says(check, "the doctor names the difference", site.run("cluster", "doctor", "--sample", "0"), 1, limit.split("=")[0])
    restart(site, site[3], limit)
    eventually(check, "the limit applies once all files have it", lambda: offset(site, "t", EARLIEST) >= 80, True)


def test_one_override(check):
    """The leader's limit applies neither to the copied records nor, without copying, to the local ones."""
    site = start_site(3, lines=PROMPT)
    for topic, paused in ("t", "false"), ("paused", "true"):
        assert site.create(topic, -1, -1, [[1, 2, 3]], remote_storage_enable="true", remote_log_copy_disable=paused, internal_segment_bytes=1750) == 0
        assert site.in_sync([topic])
        site.fill(topic, 0, 45)
    assert site.run("configs", "--alter", "--broker", "1", "--add-config", "log.retention.bytes=1000").returncode == 0
    assert until(lambda: offset(site, "t", LOCAL) >= 30)
    time.sleep(0.5)
    check.equal("nothing expires", [offset(site, topic, EARLIEST) for topic in ("t", "paused")], [0, 0])
    configure(site, "", "log.retention.bytes=1000", kind=BROKER)
    eventually(check, "a default for all applies", lambda: [offset(site, topic, EARLIEST) for topic in ("t", "paused")], [30, 30])


def test_short_roll_default(check):
    site = start_site(1, lines=[*PROMPT, "log.roll.ms=1"])
    assert site.create("t", -1, -1, [[1]], **TIERED) == 0 and site.in_sync(["t"], 1)
    site.fill("t", 0, 45)
    assert until(lambda: offset(site, "t", LOCAL) >= 40)
    check.equal("the metadata has one segment in each partition",
                {int(path.stem) for path in Path(site[1].data).glob(f"{METADATA}-*/*.log")}, {0})


def test_one_policy(check):
    site = start_site(2, lines=PROMPT)
    assert site.create("t", -1, -1, [[1, 2]], **TIERED) == 0 and site.in_sync(["t"], 2)
    restart(site, site[2], "log.cleanup.policy=compact")
    configure(site, "t", "retention.bytes=1000")
    site.fill("t", 0, 45)
    assert until(lambda: offset(site, "t", LOCAL) >= 40)
    check.equal("nothing expires while a replica's default policy lacks delete", offset(site, "t", EARLIEST), 0)
    configure(site, "", "log.cleanup.policy=delete", kind=BROKER)
    eventually(check, "a default for all applies", lambda: offset(site, "t", EARLIEST), 30)


def test_compacting_default(check):
    site = start_site(lines=PROMPT)
    site.add_topic("t")
    configure(site, "t", "local.retention.bytes")
    assert site.create("plain", 1, 1, internal_segment_bytes=1750) == 0 and site.in_sync(["plain"], 1)
    with site.leader("t") as c:
        for topic in ["t", "plain"] * 45:
            assert c.produce(topic, batch([b""], payload=record(0, b"x" * 99, b"key")))[0] == 0
        configure(site, "", "log.cleanup.policy=compact", kind=BROKER)
        assert until(lambda: len(c.read_all("plain")) < 45)
        time.sleep(0.5)
        check.equal("a tiered topic is not compacted", len(c.read_all("t")), 45)


def test_lost_log_without_store(check):
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 25)
    site.term()
    shutil.rmtree(Path(site[1].data, "t-0"))
    restart(site, site[1], NO_STORE)
    with site[1].conn() as c:
        check.equal("no record reuses offset 0", c.produce("t", batch([b"x"]))[0], NOT_LEADER)
    says(check, "the doctor names the cause", site.run("cluster", "doctor", "--only", "tiering", "--sample", "0"), 1, "no remote storage")
    restart(site, site[1], STORE)
    eventually(check, "the log continues from the store", lambda: offset(site, "t", LATEST), 20)


def test_lost_segments_without_store(check):
    """The folder keeps a log start above 0, so it looks like a log whose records have expired."""
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 25)
    with site.leader("t") as c:
        assert c.delete_records("t", {0: 5})[0] == (0, 5)
    site.term()
    for path in Path(site[1].data, "t-0").glob("0*"):
        path.unlink()
    site[1].configure(NO_STORE)
    assert site[1].start(60)
    logs(check, "the broker names the loss", site, "t-0 is incomplete")
    with site[1].conn() as c:
        check("no record reuses an offset", c.produce("t", batch([b"x"]))[0] in (NOT_LEADER, STORAGE_ERROR))
    site.term()
    site[1].configure(STORE)
    sh(*site[1].command("storage", "accept-log-loss", "-c", site[1].properties))
    assert site.start() and site.in_sync(["t", METADATA], 1)
    eventually(check, "the log continues from the store", lambda: offset(site, "t", LATEST), 20)


def test_restore_with_size_limit(check):
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 25)
    site.term()
    says(check, "the plan names the loss", tool(Second(site, cluster_id=OTHER_ID), "--restore", "--take-ownership", "--config", "retention.bytes=1000"),
         1, "LOSS: retention.bytes")
