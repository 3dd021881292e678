"""A mirror whose source is restored from a backup, and one whose own disk fills."""
import contextlib
import json
import os
import shutil
import time
from pathlib import Path

import pytest

from cluster import ROOKERY, sh
from mirror_lib import becomes, running_site, succeeds
from mirror_sync_wire import begin_transaction
from raw import batch
from sites import Result, Site
from tiers import LOCAL, fetch, list_offset
from waiting import LivePath, until

EARLIEST, LARGE = -2, bytes(900000)


@pytest.fixture
def east(namespace, scratch, check):
    with running_site(check, scratch, "east", 1, []) as site:
        assert site.c.create("t", 1, [("segment.bytes", "1048576"), ("file.delete.delay.ms", "0")]) == 0 and site.c.wait_leader("t")
        yield site


@pytest.fixture
def west(east, scratch, check):
    """It mirrors t to a small disk, which is mounted in this case's own namespace."""
    disk = Path(scratch, "disk")
    disk.mkdir()
    sh("mount", "-t", "tmpfs", "-o", "size=256m", "tmpfs", str(disk))
    settings = [f"log.dirs={disk}/data", f"metadata.log.dir={scratch}/metadata", *tiering(scratch, 1)]
    with running_site(check, scratch, "west", 2, settings) as site:
        site.disk = disk
        start_mirror(east, site)
        yield site


def tiering(scratch, replicas):
    Path(scratch, "store").mkdir(exist_ok=True)
    return ["remote.log.storage.system.enable=true", f"rsm.config.storage.root={scratch}/store", "remote.log.manager.task.interval.ms=100",
            "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", "rlmm.config.remote.log.metadata.topic.min.isr=1",
            f"rlmm.config.remote.log.metadata.topic.replication.factor={replicas}", "rlmm.config.remote.log.metadata.topic.num.partitions=1"]


def create_mirror(east, west):
    Path("mirror.properties").write_text(f"bootstrap.servers={east[1].addr}:9092\nfetch.backoff.ms=100")
    succeeds(west.mirrors("--mirror", "m", "--create", "--mirror-config", "mirror.properties"))


def start_mirror(east, west):
    create_mirror(east, west)
    succeeds(act(west, "--start"))


def act(west, *words):
    return west.mirrors("--mirror", "m", "--topics", "t", *words)


def produce(site, value, count):
    for _ in range(count):
        assert until(lambda: site.c.produce("t", batch([value]))[0] == 0, 30)


def state(west):
    p = west.partitions("m")["t", 0]
    return p["state"], p.get("problem")


def restart(site, meanwhile, partitions=1):
    assert site.term() == [0]
    meanwhile(site[1].data)
    assert site.start()
    site.c = site[1].conn(90)
    assert site.c.wait_leader("t", partitions)


def fill(west, free_part):
    def allocated():
        disk = os.statvfs(west.disk)
        with contextlib.suppress(OSError):  # the broker has written meanwhile
            os.posix_fallocate(f.fileno(), 0, int(disk.f_bavail - disk.f_blocks * free_part) * disk.f_frsize)
            return True
    with open(west.disk / "filler", "wb") as f:
        assert until(allocated)


@pytest.mark.parametrize("copy", ["local", "remote"])
def test_restored_source(east, west, check, copy):
    produce(east, b"shared", 3)
    restart(east, lambda data: sh("cp", "-a", data, "backup"))
    produce(east, b"lost", 3)
    assert until(lambda: west.c.end("t") == 6, 30)
    if copy == "remote":
        succeeds(west.run("configs", "--alter", "--topic", "t", "--add-config", "remote.storage.enable=true,local.retention.ms=1"))
        assert until(lambda: not Path(west.disk, "data/t-0", "0" * 20 + ".log").exists(), 60)
    succeeds(act(west, "--pause"))
    restart(east, lambda data: (shutil.rmtree(data), shutil.move("backup", data)))
    produce(east, b"other", 5)
    act(west, "--resume")
    becomes(check, "the partition fails", lambda: state(west), ("FAILED", "topic_recreated"))
    check("the log names the cause", "restored from a backup" in west[1].words())
    act(west, "--recover", "--accept-loss")
    check.equal("the histories are not mixed, even with consent", west.c.end("t"), 6)
    succeeds(west.run("topics", "--delete", "--topic", "t"))
    succeeds(act(west, "--start"))
    becomes(check, "the deleted topic is copied again", lambda: west.c.end("t"), 8)


def test_restored_source_without_comparable_records(east, west, check):
    """The source reuses an epoch and its offsets, and deletes those records before the mirror returns."""
    def write_in_a_new_epoch(value):
        east[1].kill()
        assert east.start()
        east.c = east[1].conn(90)
        produce(east, value, 3)

    succeeds(west.run("configs", "--alter", "--topic", "t", "--add-config", "mirror.keep.history=true"))
    produce(east, b"shared", 3)
    restart(east, lambda data: sh("cp", "-a", data, "backup"))
    write_in_a_new_epoch(b"lost")
    assert until(lambda: west.c.end("t") == 6, 30)
    succeeds(act(west, "--pause"))
    restart(east, lambda data: (shutil.rmtree(data), shutil.move("backup", data)))
    write_in_a_new_epoch(b"other")
    produce(east, b"later", 2)
    east.c.delete_records("t", {0: 6})
    act(west, "--resume")
    becomes(check, "the partition fails", lambda: state(west), ("FAILED", "topic_recreated"))
    check("the log names the evidence", "used a leader epoch again" in west[1].words())
    check.equal("the histories are not mixed", west.c.end("t"), 6)


def tier(west, end):
    succeeds(west.run("configs", "--alter", "--topic", "t", "--add-config", "remote.storage.enable=true,local.retention.ms=1"))
    assert until(lambda: list_offset(west.c, "t", LOCAL).offset == end, 60)


def archive(east, west):
    """The standby keeps more than its source."""
    succeeds(west.run("configs", "--alter", "--topic", "t", "--add-config", "mirror.keep.history=true"))
    produce(east, b"archived", 6)
    assert until(lambda: west.c.end("t") == 6, 30)
    tier(west, 6)
    end_first_copy(west)


def end_first_copy(west):
    """That takes a sync of the topics that finds nothing to change."""
    assert until(lambda: state(west) == ("MIRRORING", None), 30)
    for _ in range(2):
        succeeds(act(west, "--start"))


def lose_folder(data):
    shutil.rmtree(Path(data, "t-0"))


def lose(west, what):
    shutil.rmtree(Path(west.disk, "data", "t-0" if what == "folder" else ""))
    sh(ROOKERY, "storage", "format", "-t", west.id, "-c", west[1].properties, "--ignore-formatted")


def lose_files(west, folder=False):
    west[1].kill()
    for path in Path(west.disk, "data/t-0").glob("0*"):
        path.unlink()
    if folder:
        lose_folder(west.disk / "data")
    assert west.start()
    west.c = west[1].conn(90)


def stop_at_gap(west, check, wanted):
    assert until(lambda: state(west) == ("FAILED", "retention_passed"), 30)
    check("the message names the remedy", "remote storage may still have them: use --stop" in west.partitions("m")["t", 0]["message"])
    succeeds(act(west, "--stop"))
    becomes(check, "the stopped topic continues from the store", lambda: west.c.end("t"), len(wanted))
    check.equal("with its records", [value for _, value in west.c.read_all("t")], wanted)


@pytest.mark.parametrize("restarts", [0, 1])
@pytest.mark.parametrize("lost", ["folder", "disk"])
def test_lost_archive(east, west, check, lost, restarts):
    archive(east, west)
    east.c.delete_records("t", {0: 4})
    restart(west, lambda _: lose(west, lost))
    for _ in range(restarts):
        restart(west, lambda _: None)
    stop_at_gap(west, check, [b"archived"] * 6)
    produce(east, b"later", 2)
    succeeds(act(west, "--start", "--undo-stop"))
    becomes(check, "the mirror then continues", lambda: west.c.end("t"), 8)
    check.equal("with all records", [value for _, value in west.c.read_all("t")], [b"archived"] * 6 + [b"later"] * 2)


def test_lost_archive_during_the_first_copy(namespace, scratch, check):
    """That copy does not end while the source's second partition is offline."""
    east = Site(scratch, "east", 1, 3, [])
    succeeds(east.run("topics", "--create", "--topic", "t", "--replica-assignment", "1,3"))
    east.c = east[1].conn(90)
    produce(east, b"archived", 6)
    with running_site(check, scratch, "west", 2, tiering(scratch, 1)) as west:
        create_mirror(east, west)
        assert east[3].term() == 0
        act(west, "--start")
        succeeds(west.run("configs", "--alter", "--topic", "t", "--add-config", "mirror.keep.history=true"))
        tier(west, 6)
        east.c.delete_records("t", {0: 4})
        restart(west, lose_folder, 2)
        stop_at_gap(west, check, [b"archived"] * 6)


@pytest.mark.parametrize("lost", ["folder", "files"])
def test_lost_archive_that_starts_late(east, west, check, lost):
    produce(east, b"deleted", 2)
    assert until(lambda: west.c.end("t") == 2, 30)
    east.c.delete_records("t", {0: 2})
    assert until(lambda: west.c.end("t", at=EARLIEST) == 2, 30)
    succeeds(west.run("configs", "--alter", "--topic", "t", "--add-config", "mirror.keep.history=true"))
    produce(east, b"archived", 4)
    tier(west, 6)
    end_first_copy(west)
    east.c.delete_records("t", {0: 4})
    lose_files(west, lost == "folder")
    assert until(lambda: state(west) == ("FAILED", "retention_passed"), 30)
    check("the message names the remedy", "remote storage may still have them" in west.partitions("m")["t", 0]["message"])
    succeeds(act(west, "--stop"))
    becomes(check, "the stopped topic continues from the store", lambda: (west.c.end("t", at=EARLIEST), west.c.end("t")), (2, 6))


@pytest.mark.parametrize("later", [0, 2])
def test_lost_archive_after_undone_stops(east, west, check, later):
    archive(east, west)
    for end in 6, 6 + later:
        drill(west, end)
        produce(east, b"later", later)
        assert until(lambda: list_offset(west.c, "t", LOCAL).offset == end + later and state(west) == ("MIRRORING", None), 30)
    east.c.delete_records("t", {0: 4})
    restart(west, lambda _: lose_folder(west.disk / "data"))
    stop_at_gap(west, check, [b"archived"] * 6 + [b"later"] * 2 * later)


@pytest.mark.parametrize("lost", ["folder", "disk"])
def test_lost_archive_after_a_drill_without_records(east, west, check, lost):
    succeeds(act(west, "--stop"))
    produce(west, b"dropped", 1)
    succeeds(act(west, "--start", "--undo-stop", "--accept-loss"))
    assert until(lambda: west.c.end("t") == 0, 30)
    archive(east, west)
    east.c.delete_records("t", {0: 4})
    restart(west, lambda _: lose(west, lost))
    restart(west, lambda _: None)
    stop_at_gap(west, check, [b"archived"] * 6)


def test_lost_log_that_ends_with_the_stops_marker(east, west, check):
    """The marker has a lower leader epoch than the stop. If the other topic goes first, the branch precedes the marker."""
    archive(east, west)
    assert east.c.create("a", 2500) == 0 and east.c.wait_leader("a", 2500)
    succeeds(west.mirrors("--mirror", "m", "--start", "--topics", "a"))
    begin_transaction(east.c, "t")
    assert until(lambda: west.c.end("t") == 7, 30)
    succeeds(west.mirrors("--mirror", "m", "--stop", "--topics", "a,t"))
    tier(west, 8)
    marker = until(lambda: fetch(west.c, {"t": 7}, wait_ms=500)[0].records, 30)
    lose_files(west)
    becomes(check, "no transaction stays open", lambda: list_offset(west.c, "t", -1, committed=True).offset, 8)
    produce(west, b"own", 1)
    tier(west, 9)
    check.equal("no record is lost", [value for _, value in west.c.read_all("t") if value in (b"archived", b"own")], [b"archived"] * 6 + [b"own"])
    check.equal("the transaction is aborted", fetch(west.c, {"t": 6}, committed=True, wait_ms=5000)[0].aborted, [6])
    check.equal("the stored marker is not replaced", until(lambda: fetch(west.c, {"t": 7}, wait_ms=500)[0].records, 30), marker)


def drill(west, end):
    succeeds(act(west, "--stop"))
    produce(west, b"dropped", 3)
    assert until(lambda: list_offset(west.c, "t", LOCAL).offset == end + 3, 30)
    succeeds(act(west, "--start", "--undo-stop", "--accept-loss"))
    assert until(lambda: west.c.end("t") == end and state(west) == ("MIRRORING", None), 30)


def switch(source, standby):
    succeeds(act(standby, "--stop"))
    create_mirror(standby, source)
    succeeds(act(source, "--start", "--fail-back"))
    assert until(lambda: state(source) == ("MIRRORING", None), 30)


def switch_twice(east, west):
    """East becomes west's mirror, and is stopped. West is still writable."""
    switch(east, west)
    succeeds(act(east, "--stop"))


@pytest.mark.parametrize("name", ["central", "spare"])
def test_drill_before_a_switch_to_another_standby(east, west, scratch, check, name):
    """The name decides whether that standby's epochs are above or below those of the drill."""
    archive(east, west)
    drill(west, 6)
    succeeds(act(west, "--pause"))
    with running_site(check, scratch, name, 3, []) as other:
        start_mirror(east, other)
        assert until(lambda: other.c.end("t") == 6, 30)
        switch(east, other)
        produce(other, b"later", 3)
        assert until(lambda: east.c.end("t") == 9, 30)
        succeeds(act(west, "--resume"))
        assert until(lambda: list_offset(west.c, "t", LOCAL).offset == 9, 30)
        check.equal("the drill's records do not return", [value for _, value in west.c.read_all("t")], [b"archived"] * 6 + [b"later"] * 3)
        other.c.delete_records("t", {0: 7})
        succeeds(west.run("configs", "--alter", "--topic", "t", "--delete-config", "mirror.keep.history"))
        assert until(lambda: west.c.end("t", at=EARLIEST) == 7, 30)
        succeeds(act(west, "--pause"))
        restart(west, lambda _: None)
        lose_files(west)
        succeeds(act(west, "--stop"))
        becomes(check, "a lost log continues from the store", lambda: (west.c.end("t", at=EARLIEST), west.c.end("t")), (7, 9))


def test_lost_archive_after_a_drill_and_a_fail_back(east, west, check):
    archive(east, west)
    drill(west, 6)
    switch_twice(east, west)
    succeeds(act(west, "--start", "--fail-back"))
    succeeds(west.run("configs", "--alter", "--topic", "t", "--add-config", "mirror.keep.history=true"))
    end_first_copy(west)
    east.c.delete_records("t", {0: 4})
    restart(west, lambda _: lose_folder(west.disk / "data"))
    stop_at_gap(west, check, [b"archived"] * 6)


@pytest.mark.parametrize("shared, later", [(0, 6), (6, 0), (6, 2)])
def test_lost_archive_after_a_truncation(east, west, check, shared, later):
    produce(east, b"shared", shared)
    tier(west, shared)
    switch_twice(east, west)
    produce(west, b"dropped", 3)
    assert until(lambda: list_offset(west.c, "t", LOCAL).offset == shared + 3, 30)
    succeeds(act(west, "--start", "--fail-back", "--accept-loss"))
    succeeds(west.run("configs", "--alter", "--topic", "t", "--add-config", "mirror.keep.history=true"))
    end_first_copy(west)
    produce(east, b"later", later)
    assert until(lambda: list_offset(west.c, "t", LOCAL).offset == west.c.end("t") == shared + later, 30)
    east.c.delete_records("t", {0: 4})
    restart(west, lambda _: lose_folder(west.disk / "data"))
    restart(west, lambda _: None)
    stop_at_gap(west, check, [b"shared"] * shared + [b"later"] * later)


def truncate_to_nothing(east, west):
    """The store then has three records beyond the mirror's branch."""
    tier(west, 0)
    switch_twice(east, west)
    produce(west, b"stored", 3)
    assert until(lambda: list_offset(west.c, "t", LOCAL).offset == 3, 30)
    succeeds(act(west, "--start", "--fail-back", "--accept-loss"))
    end_first_copy(west)


def test_dropped_records_do_not_return_to_an_empty_log(east, west, check):
    truncate_to_nothing(east, west)
    restart(west, lambda _: lose_folder(west.disk / "data"))
    succeeds(act(west, "--stop"))
    produce(west, b"own", 1)
    check.equal("the log has only the new record", [value for _, value in west.c.read_all("t")], [b"own"])


@pytest.mark.parametrize("elr", [0, 1])
def test_lost_log_keeps_the_segments_of_an_earlier_release(east, west, scratch, check, elr):
    """Such a release copies segments without extending the branch, and its descriptor lacks droppedBelowEpoch."""
    def lose_after_downgrade(_):
        lose_folder(west.disk / "data")
        earlier = json.loads(descriptor(scratch).read_text())
        del earlier["droppedBelowEpoch"]
        descriptor(scratch).write_text(json.dumps(earlier))
    succeeds(west.run("features", "upgrade" if elr else "downgrade", "--feature", f"eligible.leader.replicas.version={elr}"))
    truncate_to_nothing(east, west)
    since = time.time()
    restart(west, lambda _: None)
    assert until(lambda: described_since(scratch, since), 30)
    restart(west, lose_after_downgrade)
    since = time.time()
    check("the new leader leaves the descriptor alone", not until(lambda: described_since(scratch, since), 3))
    succeeds(act(west, "--stop"))
    becomes(check, "the stopped topic continues from the store", lambda: west.c.end("t"), 3)


@pytest.mark.parametrize("then", ["nothing", "records", "fail-back", "deletion"])
def test_restore_of_a_standby_after_a_drill(east, scratch, check, then):
    def described_again():
        return described_since(scratch, since)
    later = 5 if then == "records" else 0
    with running_site(check, scratch, "west", 2, tiering(scratch, 1)) as west:
        start_mirror(east, west)
        archive(east, west)
        drill(west, 6)
        produce(east, b"later", later)
        assert until(lambda: list_offset(west.c, "t", LOCAL).offset == 6 + later, 30)
        if then == "fail-back":
            switch_twice(east, west)
            succeeds(act(west, "--start", "--fail-back"))
        elif then == "deletion":
            succeeds(act(west, "--stop"))
            succeeds(west.mirrors("--mirror", "m", "--delete"))
        since = time.time()
        restart(west, lambda _: None)
        assert until(described_again, 30)
    for name, number in ("north", 3), ("south", 4):
        with running_site(check, scratch, name, number, tiering(scratch, 1)) as site:
            since = time.time()
            succeeds(restore(site))
            check.equal(f"{name} has the source's records, and not the drill's", [value for _, value in site.c.read_all("t")],
                        [b"archived"] * 6 + [b"later"] * later)
            assert until(described_again, 30)


@pytest.mark.parametrize("fault", [None, "missing", "damaged"])
def test_restore_ends_inside_a_segment(east, scratch, check, fault):
    """The third segment has one of the source's records, and then the drill's."""
    with running_site(check, scratch, "west", 2, tiering(scratch, 1)) as west:
        start_mirror(east, west)
        produce(east, LARGE, 3)
        assert until(lambda: west.c.end("t") == 3, 30)
        succeeds(act(west, "--stop"))
        produce(west, b"dropped", 3)
        tier(west, 6)
        succeeds(act(west, "--start", "--undo-stop", "--accept-loss"))
        assert until(lambda: west.c.end("t") == 3 and state(west) == ("MIRRORING", None), 30)
        since = time.time()
        restart(west, lambda _: None)
        assert until(lambda: described_since(scratch, since), 30)
    for path in LivePath(scratch, "store").rglob(f"{1:020}-*"):
        if fault == "missing":
            path.unlink()
        elif fault == "damaged" and path.suffix == ".indexes":
            path.write_bytes(b"x" * path.stat().st_size)
    with running_site(check, scratch, "north", 3, tiering(scratch, 1)) as site:
        succeeds(restore(site, *["--accept-loss"] * bool(fault)))
        check.equal("it ends at the last usable record of the source", site.c.end("t"), 1 if fault else 3)


def test_restore_starts_with_the_branch(east, scratch, check):
    """The descriptor is edited to that of a mirror whose first batch begins below its branch."""
    with running_site(check, scratch, "west", 2, tiering(scratch, 1)) as west:
        produce(east, b"x", 6)
        start_mirror(east, west)
        assert until(lambda: west.c.end("t") == 6, 30)
        tier(west, 6)
        east.c.delete_records("t", {0: 2})
        assert until(lambda: west.c.end("t", at=EARLIEST) == 2, 30)
        drill(west, 6)
        since = time.time()
        restart(west, lambda _: None)
        assert until(lambda: described_since(scratch, since), 30)
    lowered = {**json.loads(descriptor(scratch).read_text()), "logStartOffset": 1}
    del lowered["crc32c"]
    descriptor(scratch).write_text(json.dumps(lowered))
    with running_site(check, scratch, "north", 3, tiering(scratch, 1)) as site:
        succeeds(restore(site))
        check.equal("no record below the branch returns", (site.c.end("t", at=EARLIEST), site.c.end("t")), (2, 6))


def descriptor(scratch):
    return next(Path(scratch, "store").glob("rookery/*/0.json"))


def described_since(scratch, since):
    return descriptor(scratch).stat().st_mtime > since


def restore(site, *words):
    return site.run("tiered-storage", "--restore", "--take-ownership", "--server-config", site[1].properties, *words)


def test_lost_archive_of_two_replicas(east, scratch, check):
    west = Site(scratch, "west", 2, 2, [*tiering(scratch, 2), "default.replication.factor=2", "min.insync.replicas=1"])
    start_mirror(east, west)
    assert west.in_sync(["t"], 2)
    west.c = west[west.state("t")["t"][0][1]].conn(90)
    archive(east, west)
    east.c.delete_records("t", {0: 4})
    west.term()
    for member in west.members:
        lose_folder(member.data)
    assert west.start() and west.in_sync(["t"], 2)
    west.c = west[west.state("t")["t"][0][1]].conn(90)
    stop_at_gap(west, check, [b"archived"] * 6)
    check("the follower continues too", until(lambda: west.c.produce("t", batch([b"own"]))[0] == 0, 30) and west.in_sync(["t"], 2))


@pytest.mark.parametrize("copy", ["local", "remote"])
def test_deletion_outlasts_a_crash(east, west, check, copy):
    produce(east, b"record", 6)
    assert until(lambda: west.c.end("t") == 6, 30)
    if copy == "remote":
        tier(west, 6)
    east.c.delete_records("t", {0: 4})
    assert until(lambda: west.c.end("t", at=EARLIEST) == 4, 30)
    succeeds(act(west, "--stop", "--planned"))
    assert until(lambda: "t 0 4" in Path(west.disk, "data/log-start-offset-checkpoint").read_text(), 10)
    west[1].kill()
    assert west.start()
    west.c = west[1].conn(90)
    becomes(check, "the deleted records do not return", lambda: west.c.end("t", at=EARLIEST), 4)


def test_stalled_mirror_is_reported_before_the_disk_is_full(east, west, check):
    def doctor():
        return Result(ROOKERY, "cluster", "doctor", "--bootstrap-server", f"{west[1].addr}:9092", "--only", "disks", "--sample", "0")
    produce(east, LARGE, 4)
    assert until(lambda: west.c.end("t") == 4, 30)
    fill(west, 0.15)
    check("a running mirror is no finding", doctor().has(0))
    succeeds(act(west, "--pause"))
    check("a paused one is", until(lambda: doctor().has(1, "do not follow their source's deletions: t-0"), 30))
    succeeds(act(west, "--resume"))
    succeeds(east.run("topics", "--delete", "--topic", "t"))
    check("and so is a broken one", until(lambda: doctor().has(1, "do not follow their source's deletions: t-0"), 30))


def test_full_leader_follows_deletions(east, west, check):
    produce(east, LARGE, 40)
    assert until(lambda: west.c.end("t") == 40, 60)
    fill(west, 0)
    produce(east, LARGE, 10)
    becomes(check, "the full disk is reported", lambda: state(west), ("RETRYING", "storage_error"))
    east.c.delete_records("t", {0: 39})
    becomes(check, "the source's deletion makes room", lambda: (west.c.end("t", at=EARLIEST), west.c.end("t")), (39, 50))
