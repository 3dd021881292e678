"""A mirror deletes records and offsets when its source does, and not before."""
import time
from pathlib import Path

import pytest

import mirror_sync_wire as wire
from mirror_lib import becomes, running_site, succeeds
from raw import batch
from waiting import until

EARLIEST, DAY_MS = -2, 86400000


@pytest.fixture
def east(namespace, scratch, check):
    """It never applies its retention."""
    with running_site(check, scratch, "east", 1, ["log.initial.task.delay.ms=3600000"]) as site:
        yield site


@pytest.fixture
def west(namespace, scratch, check):
    settings = ["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", "mirror.metadata.refresh.interval.ms=300",
                "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=100"]
    with running_site(check, scratch, "west", 2, settings) as site:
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
    act(west, "--stop", "--planned", "--topics", "raised,stopped")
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
