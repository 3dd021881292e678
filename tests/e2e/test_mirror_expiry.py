"""A mirror deletes records and offsets when its source does, and not before."""
import time
from pathlib import Path

import pytest

import mirror_sync_wire as wire
from mirror_lib import SHARES, becomes, running_site, succeeds
from raw import batch
from tiers import list_offset
from waiting import until

LATEST, EARLIEST, DAY_MS, NOT_COORDINATOR = -1, -2, 86400000, 16
OPEN_AUTHORIZER = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true"]


@pytest.fixture
def east(namespace, scratch, check):
    """It never applies its retention."""
    with running_site(check, scratch, "east", 1, SHARES + ["log.initial.task.delay.ms=3600000"]) as site:
        yield site


@pytest.fixture
def west(namespace, scratch, check):
    settings = ["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", "mirror.metadata.refresh.interval.ms=300",
                "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=100",
                "group.consumer.session.timeout.ms=600000", "group.consumer.max.session.timeout.ms=600000"]
    with running_site(check, scratch, "west", 2, SHARES + settings) as site:
        yield site


def create(site, topic, *configs):
    """Five records that are two days old."""
    assert site.c.create(topic, 1, configs) == 0 and site.c.wait_leader(topic)
    for _ in range(5):
        assert site.c.produce(topic, batch([b"x"], now=int(time.time() * 1000) - 2 * DAY_MS))[0] == 0


def act(west, *words):
    succeeds(west.mirrors("--mirror", "m", *words))


def start_mirror(east, west, *topics):
    Path("mirror.properties").write_text(f"bootstrap.servers={east[1].addr}:9092\nfetch.wait.max.ms=100\nsync.group.offsets.interval.ms=100")
    act(west, "--create", "--mirror-config", "mirror.properties")
    act(west, "--start", "--topics", ",".join(topics))
    assert until(lambda: all(west.c.end(topic) == 5 for topic in topics), 30)


def await_retention(west, name):
    create(west, name, ("retention.ms", "1"))
    assert until(lambda: west.c.end(name, at=EARLIEST) == 5, 30)
    time.sleep(0.3)


def offset(west, group, topic="a"):
    return wire.committed(west.c, group, topic)[0]


def test_records(east, west, check):
    def starts():
        return [west.c.end(topic, at=EARLIEST) for topic in ("raised", "stopped", "sized")]
    create(east, "raised", ("retention.ms", str(DAY_MS)))
    create(east, "stopped", ("retention.ms", str(DAY_MS)))
    create(east, "sized", ("retention.bytes", "0"))
    start_mirror(east, west, "raised", "stopped", "sized")
    act(west, "--pause", "--topics", "raised")
    succeeds(east.run("configs", "--alter", "--topic", "raised", "--add-config", "retention.ms=-1"))
    succeeds(west.run("configs", "--alter", "--topic", "raised", "--add-config", "mirror.keep.history=true"))
    await_retention(west, "first")
    succeeds(west.run("configs", "--alter", "--topic", "raised", "--delete-config", "mirror.keep.history"))
    check.equal("copied limits delete nothing", starts(), [0, 0, 0])
    east.c.delete_records("stopped", {0: 2})
    becomes(check, "the source's deletions are followed", starts, [0, 2, 0])
    act(west, "--resume", "--topics", "raised")
    act(west, "--stop", "--planned", "--topics", "raised,stopped", "--timeout", "30")
    await_retention(west, "second")
    becomes(check, "a stopped topic applies the source's last limit", starts, [0, 5, 0])
    act(west, "--alter", "--add-config", "topic.properties.exclude=retention.bytes")
    becomes(check, "a limit that is not copied applies here", starts, [0, 5, 5])


def test_deleted_offsets(east, west, check):
    groups = "deleted", "partly", "moved", "excluded", "replay"
    for topic in "a", "b", "unmirrored":
        create(east, topic)
    assert not any(wire.commit(east.c, group, topic, 4) for group in groups for topic in "ab")
    assert not any(wire.commit(east.c, "elsewhere", topic, 4) for topic in ("a", "unmirrored"))
    start_mirror(east, west, "a", "b")
    assert until(lambda: all(offset(west, group, topic) == 4 for group in groups for topic in "ab") and offset(west, "elsewhere") == 4, 30)
    assert wire.commit(west.c, "moved", "b", 5) == wire.commit(west.c, "own", "a", 3) == 0
    act(west, "--alter", "--add-config", "groups.exclude=excluded")
    for group in "moved", "excluded", "deleted":
        succeeds(east.run("consumer-groups", "--delete", "--group", group))
    for group in "partly", "elsewhere":
        succeeds(east.run("consumer-groups", "--delete-offsets", "--group", group, "--topic", "a"))
    becomes(check, "deletions are copied", lambda: [offset(west, group) for group in ("deleted", "partly", "elsewhere")], [-1] * 3)
    act(west, "--alter", "--add-config", "sync.group.offsets.interval.ms=3600000")
    time.sleep(0.5)
    succeeds(east.run("consumer-groups", "--delete", "--group", "replay"))
    act(west, "--stop", "--planned", "--topics", "a,b")
    check.equal("also by a planned stop", offset(west, "replay"), -1)
    check.equal("other offsets stay", [offset(west, "partly", "b"), *(offset(west, g) for g in ("moved", "excluded", "own"))], [4, 4, 4, 3])


def test_without_following_the_start(east, west, check):
    create(east, "a", ("retention.ms", str(DAY_MS)))
    create(east, "kept", ("retention.ms", str(3 * DAY_MS)))
    start_mirror(east, west, "a", "kept")
    act(west, "--alter", "--add-config", "sync.log.start.enabled=false")
    await_retention(west, "first")
    check.equal("a copied limit deletes nothing that the source has", west.c.end("a", at=EARLIEST), 0)
    east.c.delete_records("kept", {0: 2}), east.c.delete_records("a", {0: 2})
    becomes(check, "but applies to the rest", lambda: [west.c.end(topic, at=EARLIEST) for topic in ("a", "kept")], [2, 0])


def test_missing_beginning(east, west, check):
    def doctor():
        return west.run("cluster", "doctor", "--only", "mirrors", "--sample", "0")
    create(east, "a", ("retention.ms", str(DAY_MS)))
    start_mirror(east, west, "a")
    act(west, "--alter", "--add-config", "topic.properties.exclude=retention.ms")
    assert until(lambda: west.c.end("a", at=EARLIEST) == 5 and doctor().status == 0, 30)
    check.says("a retention of its own is a note", doctor(), 0, "lacks 5 older records")
    act(west, "--alter", "--delete-config", "topic.properties.exclude")
    check.says("otherwise it is a finding", doctor(), 1, "lacks 5 older records")
    check.says("the status", west.mirrors("--describe", "--failed"), 0, "a lacks 5 older records")
    check.says("the failover", west.mirrors("--mirror", "m", "--stop", "--topics", "a"), 0, "a lacks 5 older records")


def test_deleted_share_group(east, west, check):
    groups = "deleted", "reset", "replay"
    create(east, "a")
    assert not any(wire.set_share_start(east.c, group, "a", 4) for group in groups)
    start_mirror(east, west, "a")
    assert until(lambda: all(wire.share_start(west.c, group) == 4 for group in groups), 30)
    act(west, "--pause", "--topics", "a")
    assert wire.set_share_start(west.c, "reset", "a", 2) == wire.set_share_start(west.c, "own", "a", 3) == 0
    succeeds(east.run("share-groups", "--delete", "--group", "deleted", "--group", "reset"))
    assert west.term() == [0]
    west.start()
    west.c = west[1].conn(90)
    act(west, "--resume", "--topics", "a")
    becomes(check, "the deletion is copied", lambda: wire.share_start(west.c, "deleted"), -1)
    succeeds(east.run("share-groups", "--delete", "--group", "replay"))
    act(west, "--stop", "--planned", "--topics", "a")
    check.equal("also by a planned stop, and own offsets stay", [wire.share_start(west.c, g) for g in ("replay", "reset", "own")], [-1, 2, 3])


def test_deleted_after_a_fail_back(east, west, check):
    create(east, "a")
    assert wire.commit(east.c, "before", "a", 4) == wire.commit(east.c, "after", "a", 4) == wire.set_share_start(east.c, "share", "a", 4) == 0
    start_mirror(east, west, "a")
    act(west, "--stop", "--planned", "--topics", "a")
    succeeds(west.run("consumer-groups", "--delete", "--group", "before"))
    Path("back.properties").write_text(f"bootstrap.servers={west[1].addr}:9092")
    act(east, "--create", "--mirror-config", "back.properties")
    act(east, "--start", "--topics", "a", "--fail-back")
    assert until(lambda: wire.sync(east.c, "m", wire.RUN).groups == 2, 30)
    succeeds(west.run("consumer-groups", "--delete", "--group", "after"))
    succeeds(west.run("share-groups", "--delete", "--group", "share"))
    check.says("a group that the source never showed is named", east.mirrors("--mirror", "m", "--stop", "--planned", "--topics", "a"), 0,
               "before: The group has offsets of a")
    check.equal("the others are deleted", [offset(east, "before"), offset(east, "after"), wire.share_start(east.c, "share")], [4, -1, -1])


def reported(site, mirror):
    return sorted(name for _, name in wire.sync(site.c, mirror, wire.RUN).problems)


def test_share_group_follows_a_replay(east, west, check):
    """Its state does not show whether a higher start offset here is progress or a copy, and a repeat loses no record."""
    create(east, "a")
    assert wire.set_share_start(east.c, "share", "a", 3) == 0
    start_mirror(east, west, "a")
    assert until(lambda: wire.share_start(west.c, "share") == 3, 30)
    assert wire.set_share_start(west.c, "share", "a", 4) == wire.set_share_start(east.c, "share", "a", 1) == 0
    becomes(check, "a group that was used here gets the lower offset", lambda: wire.share_start(west.c, "share"), 1)


def fail_back(site, source, setting=""):
    Path("back.properties").write_text(f"bootstrap.servers={source[1].addr}:9092\nfetch.wait.max.ms=100\n{setting}")
    succeeds(site.mirrors("--mirror", "back", "--create", "--mirror-config", "back.properties"))
    succeeds(site.mirrors("--mirror", "back", "--start", "--topics", "a", "--fail-back"))


def test_commits_after_a_fail_back(east, west, check):
    """Only its leader epoch shows that a commit is from after the fail-back. A repeat loses no record."""
    groups = "with", "without"
    create(east, "a")
    assert not any(wire.commit(east.c, group, "a", 2) for group in groups)
    start_mirror(east, west, "a")
    act(west, "--stop", "--planned", "--topics", "a")
    fail_back(east, west)
    assert west.c.produce("a", batch([b"later"]))[0] == 0 and until(lambda: east.c.end("a") == 6, 30)
    assert wire.commit(east.c, "with", "a", 6, list_offset(west.c, "a", LATEST).epoch) == wire.commit(east.c, "without", "a", 6) == 0
    becomes(check, "only a commit with an epoch is kept", lambda: (reported(east, "back"), [offset(east, g) for g in groups]), (["with"], [6, 2]))


def move_without_groups(west, north):
    Path("north.properties").write_text(f"bootstrap.servers={west[1].addr}:9092\ngroups.exclude=.*")
    act(north, "--create", "--mirror-config", "north.properties")
    act(north, "--start", "--topics", "a")
    assert until(lambda: north.c.end("a") == 5, 30)
    act(north, "--stop", "--planned", "--topics", "a")


@pytest.mark.parametrize("drill, crowd", [(False, 0), (True, 0), pytest.param(True, 1000, marks=[pytest.mark.long, pytest.mark.time_limit(300)])])
def test_fail_back_keeps_the_copies_of_another_mirror(east, west, scratch, check, drill, crowd):
    """Groups with members refuse the mirror's writes. A crowd of them exceeds the list that ends the fail-back's review."""
    def offsets():
        return offset(west, "weekly"), offset(west, "busy"), wire.share_start(west.c, "share")

    def back(*words):
        succeeds(west.mirrors("--mirror", "back", "--topics", "a", *words))

    def check_offsets(what, wanted):
        for _ in range(2):
            names = reported(west, "back")
            check.equal(what, offsets(), wanted)
            if not crowd:
                check.equal("they are reported", names, ["busy", "share", "weekly"])
    busy = ["busy"] + [f"busy{i}" for i in range(crowd)]
    create(east, "a")
    create(west, "own")
    assert wire.commit(east.c, "weekly", "a", 4) == wire.set_share_start(east.c, "share", "a", 3) == 0
    start_mirror(east, west, "a")
    act(west, "--alter", "--add-config", "groups.exclude=busy.*")
    wire.sync(west.c, "m", wire.RUN)
    assert not any(wire.commit(west.c, group, "a", 6, replaces=-1) for group in busy)  # copies of an offset that north will not reach
    act(west, "--stop", "--planned", "--topics", "a")
    assert offsets() == (4, 6, 3)
    for group in busy:
        wire.heartbeat(west.c, group, "own", 0)
    with running_site(check, scratch, "north", 3, SHARES) as north:
        move_without_groups(west, north)
        fail_back(west, north)
        assert north.c.produce("a", batch([b"later"]))[0] == 0 and until(lambda: west.c.end("a") == 6, 30)
        check_offsets("the groups keep their offsets", (4, 6, 3))
        if drill:
            back("--stop")
            back("--start", "--undo-stop")
            check_offsets("also after a drill", (4, 6, 3))
        back("--pause")
        wire.heartbeat(west.c, "busy", "own", -1)
        assert wire.commit(west.c, "busy", "own", 1) == 0
        assert west.term() == [0] and west.start()
        west.c = west[1].conn(90)
        back("--resume")
        assert north.c.produce("a", batch([b"later"]))[0] == 0 and until(lambda: west.c.end("a") == 7, 30)
        check_offsets("an empty group's offset is lowered to the end of the shared log", (4, 5, 3))


@pytest.mark.parametrize("setting, crowd", [("sync.group.offsets.enabled=false", 0), ("groups.exclude=.*", 0), ("groups.exclude=.*", 1100), ("", 0)])
def test_groups_synced_after_a_fail_back(east, west, scratch, check, setting, crowd):
    """Without a setting, the source denies the groups at first. A crowd exceeds the list of the groups that are not synced."""
    def offsets():
        return offset(west, "weekly"), wire.share_start(west.c, "share"), {offset(west, group) for group in ahead}, offset(west, "last")

    def deny(action, *groups):
        succeeds(north.run("acls", action, "--force", "--deny-principal", "User:*", "--operation", "All", "--resource-pattern-type", "prefixed",
                           *(word for group in groups for word in ("--group", group))))

    def back(*words):
        succeeds(west.mirrors("--mirror", "back", *words))

    def settle():
        assert north.c.produce("a", batch([b"later"]))[0] == 0 and until(lambda: west.c.end("a") == north.c.end("a"), 30)
        return [reported(west, "back") for _ in range(3)][-1]
    ahead = [f"ahead{i}" for i in range(1 + crowd)]
    create(east, "a")
    assert wire.commit(east.c, "weekly", "a", 4) == wire.commit(east.c, "last", "a", 2) == wire.set_share_start(east.c, "share", "a", 3) == 0
    start_mirror(east, west, "a")
    act(west, "--alter", "--add-config", "groups.exclude=ahead.*")
    wire.sync(west.c, "m", wire.RUN)
    assert not any(wire.commit(west.c, group, "a", 6, replaces=-1) for group in ahead)  # copies of an offset that north will not reach
    act(west, "--stop", "--planned", "--topics", "a")
    with running_site(check, scratch, "north", 3, SHARES + OPEN_AUTHORIZER) as north:
        move_without_groups(west, north)
        if not setting:
            deny("--add", "weekly", "share", "ahead", "last")
        fail_back(west, north, setting)
        settle()
        back("--stop", "--topics", "a")
        back("--start", "--undo-stop", "--topics", "a")
        check.equal("only denied groups are reported", settle(), [] if setting else ["ahead0", "last", "share", "weekly"])
        check.equal("groups that are not synced stay as they are", offsets(), (4, 3, {6}, 2))
        if setting:
            back("--alter", "--add-config", "sync.group.offsets.enabled=true,groups.exclude=last")
        else:
            deny("--remove", "weekly", "share", "ahead")
        settle()
        check.equal("once synced, they keep their offsets within the shared log", offsets(), (4, 3, {5}, 2))
        assert wire.commit(north.c, "weekly", "a", 7) == 0
        settle()
        assert offset(west, "weekly") == 7
        succeeds(north.run("consumer-groups", "--delete", "--group", "weekly"))
        settle()
        check.equal("a later copy goes with the source's offset", offset(west, "weekly"), -1)
        if setting:
            back("--alter", "--delete-config", "groups.exclude")
        else:
            deny("--remove", "last")
        settle()
        check.equal("the last group keeps its offset too", offset(west, "last"), 2)


def test_incomplete_list_of_groups(west, check, connect):
    """A review must not end because a coordinator has just moved or failed."""
    assert west.c.create("a", 1) == 0 and west.c.wait_leader("a") and wire.commit(west.c, "group", "a", 0) == 0
    count = len(west.state("__consumer_offsets")["__consumer_offsets"])
    with connect(west[1]) as c:
        becomes(check, "a broker confirms only the number of partitions that it serves",
                lambda: [c.ask("list_groups", 4, partitions=n)["error_code"] for n in (0, count, count + 1)], [0, 0, NOT_COORDINATOR])
        check.equal("and only the partitions that it serves, even if their number is right",
                    [c.ask("list_groups", 4, required=list(range(first, first + count)))["error_code"] for first in (0, 1)],
                    [0, NOT_COORDINATOR])


@pytest.mark.long
@pytest.mark.time_limit(300)
def test_offsets_age_from_the_stop(east, west, check):
    create(east, "a")
    assert wire.commit(east.c, "quiet", "a", 4) == 0
    start_mirror(east, west, "a")
    assert until(lambda: offset(west, "quiet") == 4, 30) and wire.commit(west.c, "own", "a", 1) == 0
    time.sleep(30)
    act(west, "--stop", "--planned", "--topics", "a")
    assert until(lambda: offset(west, "own") == -1, 90)
    check.equal("a copied offset outlives a later one of this cluster", offset(west, "quiet"), 4)
    check("and expires a retention time after the stop", until(lambda: offset(west, "quiet") == -1, 90))
