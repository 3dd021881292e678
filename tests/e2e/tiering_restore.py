"""tiering_restore.py CASE FOLDER: see the script `tiering-restore`. Ten records fill a segment."""
import atexit
import json
import re
import shutil
import struct
import sys
import time
from pathlib import Path

from cluster import Cluster, sh
from node import Report
from raw import batch, crc32c
from tiered_site import METADATA, TIERED, Site, records
from tiers import EARLIEST, LOCAL, TIERED as COPIED, alter, list_offset
from waiting import until

case, folder = sys.argv[1], Path(sys.argv[2], sys.argv[1])
report, store = Report(f"tiering-restore {case}"), folder / "store"
RESTORE = ["--restore", "--topics", "t", "--partition", "0"]
OTHER_ID = "BBBBBBBBBBBBBBBBBBBBBA"


def check(what, got, want):
    report.check(what, got == want, "" if got == want else f"{got!r:.400} instead of {want!r:.400}")


def eventually(what, get, want):
    until(lambda: get() == want, 15)
    check(what, get(), want)


def logs(what, site, text):
    eventually(what, lambda: text in site[1].words(), True)


def says(what, got, status, *patterns):
    good = got.returncode == status and all(re.search(p, got.stdout + got.stderr) for p in patterns)
    report.check(what, good, "" if good else repr(got)[-2500:])


def tool(site, *words):
    return site.run("tiered-storage", "--server-config", site[1].properties, *words)


def segments():
    return sorted(path.name for path in store.glob("p/t-*/0/*"))


def offset(site, which):
    with site.leader("t") as c:
        return list_offset(c, "t", which).offset


def fill(site, start, end):
    site.fill("t", start, end)
    assert until(lambda: offset(site, LOCAL) == end // 10 * 10, 30)


def configure(site, changes):
    with site[1].conn(30) as c:
        assert alter(c, "t", changes)[0] == 0


def start(site):
    assert site.start() and site.in_sync([METADATA, "t"], 1)


def lose_log(site):
    site.term()
    shutil.rmtree(Path(site[1].data, "t-0"))


def copy_of(path):
    sh("cp", "-a", "--sparse=always", path, folder / "backup")
    return folder / "backup"


def key_pair(name):
    """Every pair has the same ID."""
    sh("openssl", "genrsa", "-out", folder / f"{name}.private", "2048")
    sh("openssl", "rsa", "-in", folder / f"{name}.private", "-pubout", "-out", folder / f"{name}.public")
    return [f"rsm.config.encryption.{line}" for line in ("enabled=true", "key.pair.id=k", "key.pairs=k", *(
        f"key.pairs.k.{half}.key.file={folder}/{name}.{half}" for half in ("public", "private")))]


def key():
    folder.mkdir(parents=True, exist_ok=True)
    right, wrong = key_pair("right"), key_pair("wrong")
    site = Site(folder, store, lines=right)
    site.add_topic("t")
    fill(site, 0, 45)
    before = segments()
    lose_log(site)
    site[1].configure(*wrong)
    start(site)
    logs("the leader cannot continue", site, "does not decrypt")
    says("the history is not given up", tool(site, *RESTORE, "--accept-loss"), 1, "does not decrypt.*encryption.key.pairs")
    got = tool(site, "--check")
    check("a check does not call it damaged", (got.returncode, "damaged" in got.stdout), (1, False))
    site.term()
    site[1].configure(*right)
    start(site)
    eventually("the right key brings it back", lambda: offset(site, LOCAL), 40)
    check("with all its segments", (segments(), site.read("t")), (before, records(0, 40)))


def untiered():
    site = Site(folder / "first", store)
    metadata = Path(site[1].data, "__cluster_metadata-0")
    assert site.create("t", 1, 1, **{"internal.segment.bytes": TIERED["internal.segment.bytes"]}) == 0
    site.term()
    saved = copy_of(metadata)
    start(site)
    configure(site, "remote.storage.enable=true local.retention.bytes=1")
    fill(site, 0, 45)
    time.sleep(0.5)  # the owner renews its claim
    before = segments()
    site.term()
    shutil.rmtree(metadata)
    saved.rename(metadata)
    start(site)
    logs("the new log start is logged", site, "t-0: the log starts at offset 40, its first local record, because the topic does not")
    says("a takeover is refused", tool(site, "--take-ownership"), 1, "t-0: LOSS: its remote segments .4.*new cluster", "--accept-loss")
    configure(site, "remote.storage.enable=true")
    says("also with tiering enabled again", tool(site, "--take-ownership"), 1, "t-0: LOSS: the store has the offsets 0 to 39.*new cluster")
    check("nothing is deleted", segments(), before)
    site.term()
    new = Site(folder / "new", store, cluster_id=OTHER_ID)
    says("a new cluster restores the topic", tool(new, "--restore", "--take-ownership"), 0, "Topics restored: 1")
    check("with its records", new.read("t"), records(0, 40))


def one_history():
    site = Site(folder / "first", store)
    site.add_topic("t")
    fill(site, 0, 25)
    lose_log(site)
    return site


def write_history(site, value, count):
    """A broker without its store starts a lost log at offset 0."""
    site[1].configure("rsm.config.storage.root=")
    start(site)
    with site.leader("t") as c:
        assert all(c.produce("t", batch([value * 100]))[:2] == (0, i) for i in range(count))
    site.term()
    site[1].configure(f"rsm.config.storage.root={store}")
    start(site)
    assert until(lambda: offset(site, LOCAL) == count // 10 * 10, 30)
    return site


def two_histories():
    """The later one is longer."""
    return write_history(one_history(), b"n", 35)


def older():
    site = two_histories()
    lose_log(site)
    write_history(site, b"c", 15)
    says("the plan names the history that it passes over", tool(site, *RESTORE), 1, "LOSS: the offsets 0 to 19 of another.*never be restored")
    says("the newer history is restored", tool(site, *RESTORE, "--accept-loss"), 0, "ends at offset 30", "t-0 is restored")
    site.term()
    start(site)
    says("the older one does not replace it", tool(site, *RESTORE, "--accept-loss"), 1, "already restored")
    says("nor does a check recommend that", tool(site, "--check"), 0, "removed +t-0, offsets 0 to 19.*another history")
    check("the log stays restored", site.read("t"), [(i, b"n" * 100) for i in range(30)])
    path = next(store.glob("p/rookery/*/0.restored.json"))
    point = {**json.loads(path.read_text()), "copiedMs": 1}  # as if the history had reused its epoch after the restore
    point["crc32c"] = crc32c(struct.pack(">4q", *(point[k] for k in ("leaderEpoch", "lastEpoch", "endOffset", "copiedMs"))))
    path.write_text(json.dumps(point))
    says("a history that was copied after the restore is reported", tool(site, "--check"), 1, "abandoned +t-0, offsets 0 to 19", "Problems: 1")
    says("and can be restored", tool(site, *RESTORE, "--accept-loss", "--dry-run"), 0, "ends at offset 20")


def reused():
    def findings():
        got = tool(site, "--check")
        return got.returncode, re.findall(r"^(\w+) +t-0, offsets (\d+ to \d+): .*\.log", got.stdout, re.M), "delete-records" in got.stdout
    site = write_history(one_history(), b"n", 5)
    next(store.glob(f"p/t-*/0/{10:020}-*.log")).unlink()
    check("a missing segment of an abandoned history", findings(), (1, [("abandoned", "10 to 19")], False))
    got = tool(site, *RESTORE, "--accept-loss")
    says("the partition is restored without it", got, 0, "ends at offset 10", "t-0 is restored")
    check("no history is passed over", "passed over" in got.stdout, False)
    fill(site, 10, 25)
    check("new records at its offsets are not given up", findings(), (0, [("removed", "10 to 19")], False))
    next(store.glob(f"p/t-*/0/{0:020}-*.log")).unlink()
    check("a missing segment of the log is", findings(), (1, [("missing", "0 to 9"), ("removed", "10 to 19")], True))


def shorter():
    site = write_history(one_history(), b"n", 15)
    says("the partition is restored", tool(site, *RESTORE, "--accept-loss"), 0, "t-0 is restored")
    site.term()
    start(site)
    says("a repeated command confirms it", tool(site, *RESTORE), 0, "t-0 is restored already")
    next(store.glob("p/rookery/*/0.restored.json")).unlink()
    says("or warns", tool(site, *RESTORE), 1, "already restored. The store has not recorded")
    site.add_topic("u")
    says("another topic has nothing to restore", tool(site, "--restore", "--topics", "u", "--partition", "0"), 1, "nothing to restore")


def rollback():
    site = one_history()
    metadata = Path(site[1].data, "__cluster_metadata-0")
    saved = copy_of(metadata)
    write_history(site, b"n", 15)
    says("the partition is restored", tool(site, *RESTORE, "--accept-loss"), 0, "t-0 is restored")
    site.term()
    shutil.rmtree(metadata)
    saved.rename(metadata)
    start(site)  # in the leader epoch of the removed history
    got = tool(site, "--take-ownership", "--dry-run")
    says("a takeover is planned", got, 0, "would")
    check("it keeps the point that the log has followed", "has run --restore" in got.stdout, False)


def removed():
    site = two_histories()
    says("the partition is restored", tool(site, *RESTORE, "--accept-loss"), 0, "t-0 is restored")
    got = tool(site, "--check")
    says("the removed history is no problem", got, 0, "removed +t-0, offsets 0 to 29", "Problems: 0")
    check("the check knows every object", "Other objects" in got.stdout, False)
    says("repeating the command does not undo it", tool(site, *RESTORE, "--accept-loss"), 0, "^Partition t-0 is restored")
    point = next(store.glob("p/rookery/*/0.restored.json"))
    point.rename(folder / "point")
    says("it reads the restore point back", tool(site, *RESTORE, "--accept-loss"), 1, "0.restored.json does not record")
    (folder / "point").rename(point)
    site.term()
    start(site)
    says("nor does it after a restart", tool(site, *RESTORE, "--accept-loss"), 1, "already restored")
    lose_log(site)
    newest = min(store.glob(f"p/t-*/0/{10:020}-*.indexes"), key=lambda path: path.stat().st_mtime_ns)
    newest.rename(folder / "indexes")
    start(site)
    says("a removed segment is no substitute for an unusable one", tool(site, *RESTORE, "--dry-run", "--accept-loss"), 0, "ends at offset 10")
    (folder / "indexes").rename(newest)
    logs("a lost log continues from the restored history", site, "continues from remote storage at offset 20")
    check("with its records", site.read("t"), records(0, 20))
    site.term()
    new = Site(folder / "new", store, cluster_id=OTHER_ID)
    says("so does a restore of the bucket", tool(new, "--restore", "--take-ownership"), 0, "end offset 20", "has removed them: segments 3")
    check("with the same records", new.read("t"), records(0, 20))
    new.leader("t").delete_topic("t")
    eventually("the restore point goes with the topic", lambda: list(store.glob("p/rookery/*/0*.json")), [])


def again():
    site = two_histories()
    obstacle = next(store.glob("p/rookery/*/0.json")).with_name("0.restored.json")
    obstacle.mkdir()
    for attempt in "first", "second":
        says(f"the {attempt} attempt waits for the store", tool(site, *RESTORE, "--accept-loss", "--timeout", "2"), 1, "not confirmed")
    site.term()
    obstacle.rmdir()
    start(site)
    says("after a restart it is refused", tool(site, *RESTORE, "--accept-loss"), 1, "already restored.*has not recorded")
    check("the log stays restored", site.read("t"), records(0, 20))


def backup():
    site = two_histories()
    time.sleep(0.5)  # the owner renews its claim
    site.term()
    saved = copy_of(site[1].data)
    start(site)
    says("the partition is restored", tool(site, *RESTORE, "--accept-loss"), 0, "t-0 is restored")
    site.term()
    shutil.rmtree(site[1].data)
    saved.rename(site[1].data)
    for _ in range(3):  # the leader epoch passes that of the restore
        start(site)
        says("a takeover reports the restore", tool(site, "--take-ownership", "--dry-run"), 0, "t-0: CHANGE: the owner has run --restore")
        site.term()
    start(site)
    says("and deletes its record", tool(site, "--take-ownership"), 0, "Deleting .*0.restored.json")
    site.term()
    new = Site(folder / "new", store, cluster_id=OTHER_ID)
    says("the bucket is restored", tool(new, "--restore", "--take-ownership"), 0, "end offset 30")
    check("with the last owner's records", new.read("t"), [(i, b"n" * 100) for i in range(30)])


def rekeyed():
    folder.mkdir(parents=True, exist_ok=True)
    right, wrong = key_pair("right"), key_pair("wrong")
    site = Site(folder, store, lines=right)
    assert site.create("t", 1, 1, **{**TIERED, "local.retention.bytes": -2}) == 0 and site.in_sync(["t"], 1)
    site.fill("t", 0, 15)
    assert until(lambda: offset(site, COPIED) == 9, 20)
    site.term()
    site[1].configure(*wrong)
    start(site)
    configure(site, "local.retention.bytes=1")
    logs("the proof fails", site, "decrypts the segment's key")
    until(lambda: len(segments()) > 3, 1.5)
    check("the segment is not copied again", (len(segments()), offset(site, LOCAL)), (3, 0))


class Copy(Site):
    """One node on other addresses, with a copy of a site's data."""

    def __init__(self, site, data, *lines):
        Cluster.__init__(self, str(folder / "second"), [], flat=True)
        atexit.register(self.close)
        self.net, self.lines, self.voters = "127.0.1.", [*site.lines, *lines], [1]
        node = self.add("rookery")
        node.configure()
        shutil.move(data, node.data)
        start(self)


def hasty():
    def claims():
        return {path.name for path in store.glob("p/rookery/claims/*/*.firm")}
    site = Site(folder / "first", store, lines=["remote.log.manager.task.interval.ms=4000"])
    site.add_topic("t")
    assert until(claims, 30)
    first = claims()
    configure(site, "retention.ms=-1")
    assert until(lambda: claims() - first, 30)  # the owner's next look is now an interval away
    time.sleep(0.2)
    site[1].pause()
    saved = copy_of(site[1].data)
    second, before = Copy(site, saved, "remote.log.manager.task.interval.ms=100"), claims()
    time.sleep(2)
    check("the copy makes no firm claim within the owner's interval", claims() - before, set())
    site[1].resume()
    logs("the owner objects in time", second, "belongs to another copy of this cluster")


def digit():
    site = Site(folder, store)
    site.add_topic("t")
    fill(site, 0, 45)
    site.leader("t").delete_records("t", {0: 15})
    descriptor = next(store.glob("p/rookery/*/0.json"))
    assert until(lambda: json.loads(descriptor.read_text())["logStartOffset"] == 15 and len(segments()) == 9, 20)
    lose_log(site)
    descriptor.write_text(descriptor.read_text().replace('"logStartOffset":15', '"logStartOffset":35'))
    start(site)
    logs("the damage is logged", site, "ignoring its log start offset in remote storage (its checksum is wrong)")
    eventually("the log starts at the first segment", lambda: offset(site, EARLIEST), 10)
    check("no record is lost", site.read("t"), records(10, 40))


{f.__name__: f for f in (key, rekeyed, untiered, removed, again, older, reused, shorter, rollback, backup, hasty, digit)}[case]()
