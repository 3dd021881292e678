"""Restores and takeovers give up only what they have announced. Ten records fill a segment."""
import json
import re
import shutil
import struct
import time
from pathlib import Path

import pytest

from cluster import sh
from raw import crc32c
from tiered_site import METADATA, TIERED, records
from tiering_lib import OTHER_ID, Second, configure, copy_of, eventually, fill, logs, offset, says, segments, start_site, store, tool
from tiers import EARLIEST, LOCAL, TIERED as COPIED
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
RESTORE = ["--restore", "--topics", "t", "--partition", "0"]


def start(site):
    assert site.start() and site.in_sync([METADATA, "t"], 1)


def lose_log(site):
    site.term()
    shutil.rmtree(Path(site[1].data, "t-0"))


def key_pair(name):
    """Every pair has the same ID."""
    sh("openssl", "genrsa", "-out", f"{name}.private", "2048")
    sh("openssl", "rsa", "-in", f"{name}.private", "-pubout", "-out", f"{name}.public")
    return [f"rsm.config.encryption.{line}" for line in ("enabled=true", "key.pair.id=k", "key.pairs=k", *(
        f"key.pairs.k.{half}.key.file={Path.cwd()}/{name}.{half}" for half in ("public", "private")))]


def test_key(check):
    """A wrong encryption key is not taken for damage."""
    right, wrong = key_pair("right"), key_pair("wrong")
    site = start_site(lines=right)
    site.add_topic("t")
    fill(site, "t", 0, 45)
    before = segments("t")
    lose_log(site)
    site[1].configure(*wrong)
    start(site)
    logs(check, "the leader cannot continue", site, "does not decrypt")
    says(check, "the history is not given up", tool(site, *RESTORE, "--accept-loss"), 1, "does not decrypt.*encryption.key.pairs")
    got = tool(site, "--check")
    check.equal("a check does not call it damaged", (got.returncode, "damaged" in got.stdout), (1, False))
    site.term()
    site[1].configure(*right)
    start(site)
    eventually(check, "the right key brings it back", lambda: offset(site, "t", LOCAL), 40)
    check.equal("with all its segments", (segments("t"), site.read("t")), (before, records(0, 40)))


def one_history():
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 25)
    lose_log(site)
    return site


def write_history(site, value, count):
    site.start_over(t=[value * 100] * count)
    start(site)
    assert until(lambda: offset(site, "t", LOCAL) == count // 10 * 10, 30)
    return site


def two_histories():
    """The later one is longer."""
    return write_history(one_history(), b"n", 35)


def test_older(check):
    """Repeating --restore --partition does not replace the restored history with an older one."""
    site = two_histories()
    lose_log(site)
    write_history(site, b"c", 15)
    says(check, "the plan names the history that it passes over", tool(site, *RESTORE), 1, "LOSS: the offsets 0 to 19 of another.*never be restored")
    says(check, "the newer history is restored", tool(site, *RESTORE, "--accept-loss"), 0, "ends at offset 30", "t-0 is restored")
    site.term()
    start(site)
    says(check, "the older one does not replace it", tool(site, *RESTORE, "--accept-loss"), 1, "already restored")
    says(check, "nor does a check recommend that", tool(site, "--check"), 0, "removed +t-0, offsets 0 to 19.*another history")
    check.equal("the log stays restored", site.read("t"), [(i, b"n" * 100) for i in range(30)])
    path = next(store.glob("p/rookery/*/0.restored.json"))
    point = {**json.loads(path.read_text()), "copiedMs": 1}  # as if the history had reused its epoch after the restore
    point["crc32c"] = crc32c(struct.pack(">4q", *(point[k] for k in ("leaderEpoch", "lastEpoch", "endOffset", "copiedMs"))))
    path.write_text(json.dumps(point))
    says(check, "a history that was copied after the restore is reported", tool(site, "--check"), 1, "abandoned +t-0, offsets 0 to 19", "Problems: 1")
    says(check, "and can be restored", tool(site, *RESTORE, "--accept-loss", "--dry-run"), 0, "ends at offset 20")


def test_reused(check):
    """A check does not give up records at the offsets of another history's missing segment."""
    def findings():
        got = tool(site, "--check")
        return got.returncode, re.findall(r"^(\w+) +t-0, offsets (\d+ to \d+): .*\.log", got.stdout, re.M), "delete-records" in got.stdout
    site = write_history(one_history(), b"n", 5)
    next(store.glob(f"p/t-*/0/{10:020}-*.log")).unlink()
    check.equal("a missing segment of an abandoned history", findings(), (1, [("abandoned", "10 to 19")], False))
    got = tool(site, *RESTORE, "--accept-loss")
    says(check, "the partition is restored without it", got, 0, "ends at offset 10", "t-0 is restored")
    check.equal("no history is passed over", "passed over" in got.stdout, False)
    fill(site, "t", 10, 25)
    check.equal("new records at its offsets are not given up", findings(), (0, [("removed", "10 to 19")], False))
    next(store.glob(f"p/t-*/0/{0:020}-*.log")).unlink()
    check.equal("a missing segment of the log is", findings(), (1, [("missing", "0 to 9"), ("removed", "10 to 19")], True))


def test_shorter(check):
    """If the removed log was shorter, a repeated --restore --partition confirms the restore or warns."""
    def repeat_without_point():
        """A leader writes the point again after a start, until it has read it back."""
        point.unlink(missing_ok=True)
        got = tool(site, *RESTORE)
        return None if point.exists() else got
    site = write_history(one_history(), b"n", 15)
    says(check, "the partition is restored", tool(site, *RESTORE, "--accept-loss"), 0, "t-0 is restored")
    site.term()
    start(site)
    says(check, "a repeated command confirms it", tool(site, *RESTORE), 0, "t-0 is restored already")
    point = next(store.glob("p/rookery/*/0.restored.json"))
    says(check, "or warns", until(repeat_without_point, 30), 1, "already restored. The store has not recorded")
    site.add_topic("u")
    says(check, "another topic has nothing to restore", tool(site, "--restore", "--topics", "u", "--partition", "0"), 1, "nothing to restore")


def test_rollback(check):
    """A takeover after a loss of cluster metadata keeps the record of --restore --partition."""
    site = one_history()
    metadata = Path(site[1].data, "__cluster_metadata-0")
    saved = copy_of(metadata)
    write_history(site, b"n", 15)
    says(check, "the partition is restored", tool(site, *RESTORE, "--accept-loss"), 0, "t-0 is restored")
    site.term()
    shutil.rmtree(metadata)
    saved.rename(metadata)
    start(site)  # in the leader epoch of the removed history
    got = tool(site, "--take-ownership", "--dry-run")
    says(check, "a takeover is planned", got, 0, "would")
    check.equal("it keeps the point that the log has followed", "has run --restore" in got.stdout, False)


def test_removed(check):
    """The history that --restore --partition has removed stays removed."""
    site = two_histories()
    says(check, "the partition is restored", tool(site, *RESTORE, "--accept-loss"), 0, "t-0 is restored")
    got = tool(site, "--check")
    says(check, "the removed history is no problem", got, 0, "removed +t-0, offsets 0 to 29", "Problems: 0")
    check.equal("the check knows every object", "Other objects" in got.stdout, False)
    says(check, "repeating the command does not undo it", tool(site, *RESTORE, "--accept-loss"), 0, "^Partition t-0 is restored")
    point = next(store.glob("p/rookery/*/0.restored.json"))
    point.rename("point")
    says(check, "it reads the restore point back", tool(site, *RESTORE, "--accept-loss"), 1, "0.restored.json does not record")
    Path("point").rename(point)
    site.term()
    start(site)
    says(check, "nor does it after a restart", tool(site, *RESTORE, "--accept-loss"), 1, "already restored")
    lose_log(site)
    newest = min(store.glob(f"p/t-*/0/{10:020}-*.indexes"), key=lambda path: path.stat().st_mtime_ns)
    newest.rename("indexes")
    start(site)
    says(check, "a removed segment is no substitute for an unusable one", tool(site, *RESTORE, "--dry-run", "--accept-loss"), 0, "ends at offset 10")
    Path("indexes").rename(newest)
    logs(check, "a lost log continues from the restored history", site, "continues from remote storage at offset 20")
    check.equal("with its records", site.read("t"), records(0, 20))
    site.term()
    new = start_site(name="new", cluster_id=OTHER_ID)
    says(check, "so does a restore of the bucket", tool(new, "--restore", "--take-ownership"), 0, "end offset 20", "has removed them: segments 3")
    check.equal("with the same records", new.read("t"), records(0, 20))
    new.leader("t").delete_topic("t")
    eventually(check, "the restore point goes with the topic", lambda: list(store.glob("p/rookery/*/0*.json")), [])


def test_again(check):
    """Repeating an unconfirmed --restore --partition does not undo it."""
    site = two_histories()
    obstacle = next(store.glob("p/rookery/*/0.json")).with_name("0.restored.json")
    obstacle.mkdir()
    for attempt in "first", "second":
        says(check, f"the {attempt} attempt waits for the store", tool(site, *RESTORE, "--accept-loss", "--timeout", "2"), 1, "not confirmed")
    site.term()
    obstacle.rmdir()
    start(site)
    says(check, "the leader completes it after a restart", tool(site, *RESTORE, "--accept-loss"), 0, "^Partition t-0 is restored")
    check.equal("the log stays restored", site.read("t"), records(0, 20))


def test_backup(check):
    """A backup from before --restore --partition takes the bucket over."""
    site = two_histories()
    time.sleep(0.5)  # the owner renews its claim
    site.term()
    saved = copy_of(site[1].data)
    start(site)
    says(check, "the partition is restored", tool(site, *RESTORE, "--accept-loss"), 0, "t-0 is restored")
    site.term()
    shutil.rmtree(site[1].data)
    saved.rename(site[1].data)
    for _ in range(3):  # the leader epoch passes that of the restore
        start(site)
        says(check, "a takeover reports the restore", tool(site, "--take-ownership", "--dry-run"), 0, "t-0: CHANGE: the owner has run --restore")
        site.term()
    start(site)
    says(check, "and deletes its record", tool(site, "--take-ownership"), 0, "Deleting .*0.restored.json")
    site.term()
    new = start_site(name="new", cluster_id=OTHER_ID)
    says(check, "the bucket is restored", tool(new, "--restore", "--take-ownership"), 0, "end offset 30")
    check.equal("with the last owner's records", new.read("t"), [(i, b"n" * 100) for i in range(30)])


def test_rekeyed(check):
    """A leader with a wrong encryption key does not replace a segment."""
    right, wrong = key_pair("right"), key_pair("wrong")
    site = start_site(lines=right)
    assert site.create("t", 1, 1, **{**TIERED, "local.retention.bytes": -2}) == 0 and site.in_sync(["t"], 1)
    site.fill("t", 0, 15)
    assert until(lambda: offset(site, "t", COPIED) == 9, 20)
    site.term()
    site[1].configure(*wrong)
    start(site)
    configure(site, "t", "local.retention.bytes=1")
    logs(check, "the broker notices the key", site, "A new key pair needs a new ID")
    until(lambda: len(segments("t")) > 3, 1.5)
    check.equal("the segment is not copied again", (len(segments("t")), offset(site, "t", LOCAL)), (3, 0))


def test_hasty(check):
    """A copy with a short task interval waits for the owner's."""
    def claims():
        return {path.name for path in store.glob("p/rookery/claims/*/*.firm")}
    site = start_site(lines=["remote.log.manager.task.interval.ms=4000"])
    site.add_topic("t")
    assert until(claims, 30)
    first = claims()
    configure(site, "t", "retention.ms=-1")
    assert until(lambda: claims() - first, 30)  # the owner's next look is now an interval away
    time.sleep(0.2)
    site[1].pause()
    saved = copy_of(site[1].data)
    (saved / "meta.properties").unlink()
    (saved / "meta.properties").hardlink_to(Path(site[1].data, "meta.properties"))  # so it looks like an image of the machine
    second = Second(site, saved, lines=["remote.log.manager.task.interval.ms=100"])
    assert second.in_sync(["t"], 1)
    before = claims()
    time.sleep(2)
    check.equal("the copy makes no firm claim within the owner's interval", claims() - before, set())
    site[1].resume()
    logs(check, "the owner objects in time", second, "belongs to another copy of this cluster")


def test_digit(check):
    """A descriptor with a changed log start deletes nothing."""
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 45)
    site.leader("t").delete_records("t", {0: 15})
    descriptor = next(store.glob("p/rookery/*/0.json"))
    assert until(lambda: json.loads(descriptor.read_text())["logStartOffset"] == 15 and len(segments("t")) == 9, 20)
    lose_log(site)
    descriptor.write_text(descriptor.read_text().replace('"logStartOffset":15', '"logStartOffset":35'))
    start(site)
    logs(check, "the damage is logged", site, "ignoring its log start offset in remote storage (its checksum is wrong)")
    eventually(check, "the log starts at the first segment", lambda: offset(site, "t", EARLIEST), 10)
    check.equal("no record is lost", site.read("t"), records(10, 40))
