"""Admin requests do not lose the state that coordinators keep in their topics."""
import re
import time

from raw import batch
from schema import Client, errors
from sites import Site
from waiting import until

OFFSETS = "__consumer_offsets"
GROUPS = [f"group-{i}" for i in range(12)]


def commit(site, groups):
    with Client(9092, host=site[1].addr) as c:
        for group in groups:
            c.ask("find_coordinator", 1, key=group)
            assert until(lambda: not errors(c.ask("offset_commit", 2, group_id=group, generation_id_or_member_epoch=-1, topics=[
                {"name": "t", "partitions": [{"partition_index": 0, "committed_offset": 7}]}])), 30)


def offsets_after_restart(site):
    def offset(group):
        got = c.ask("offset_fetch", 2, group_id=group, topics=[{"name": "t", "partition_indexes": [0]}])
        return not errors(got) and [got["topics"][0]["partitions"][0]["committed_offset"]]
    assert site[1].term() == 0 and site[1].start(60)
    with Client(9092, host=site[1].addr) as c:
        return [until(lambda: offset(group), 30)[0] for group in GROUPS]


def start(scratch, *lines):
    site = Site(scratch, "east", 1, 1, lines)
    assert site.create("t", 1, 1) == 0
    commit(site, GROUPS)
    return site


def test_patterns(namespace, scratch, check):
    site = start(scratch)
    assert site.create("other", 1, 1) == 0
    got = site.run("topics", "--alter", "--topic", ".*", "--partitions", "60")
    check("more partitions are refused", got.has(1, OFFSETS, "cannot get more partitions"), got)
    check("other topics get them", until(lambda: len(site.state("t")["t"]) == 60, 30))
    got = site.run("topics", "--delete", "--topic", "[^t].*")
    check("the deletion is refused", got.has(1, OFFSETS, "--topic-id"), got)
    check("other topics are deleted", until(lambda: not site.state("other")["other"], 30))
    check.equal("every group has its offset", offsets_after_restart(site), [7] * len(GROUPS))

    got = site.run("topics", "--delete", re.search(r"--topic-id=\S{22}", got.out + got.err)[0])
    check("the command in the message deletes the topic", got.has(0) and until(lambda: not site.state(OFFSETS)[OFFSETS], 30), got)


def test_retention(namespace, scratch, check):
    site = start(scratch, "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")
    assert site.create("control", 1, 1) == 0
    with site[1].conn() as c:
        assert until(lambda: c.produce("control", batch([b"x"], now=int(time.time() * 1000)))[0] == 0, 30)
        for topic in OFFSETS, "control":
            assert site.run("configs", "--alter", "--topic", topic, "--add-config", "cleanup.policy=delete,retention.ms=1").has(0)
        assert until(lambda: c.fetch("control", 0)[0] != 0, 60), "retention has run"
    check.equal("every group has its offset", offsets_after_restart(site), [7] * len(GROUPS))
