"""Only the owner of a bucket deletes from it, and only on evidence."""
import json
import re
import shutil
import time
from pathlib import Path

import pytest

import disk_image
from cluster import CLUSTER, sh
from raw import batch
from tiered_site import METADATA, records
from tiering_lib import OTHER_ID, Second, configure, copy_of, eventually, fill, logs, offset, says, segments, start_site, store, suggested, tool
from tiers import BROKER, LOCAL
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
COPIED = "log directories were copied, restored or replaced"
DELAY = "rookery.remote.topic.delete.delay.ms"
SETTLE = 1.5  # seconds: longer than a starting broker waits for an objection


def start(site):
    assert site.start() and site.in_sync([METADATA], len(site.members))


def test_backup(check):
    """A backup runs beside the original, and later takes the bucket over."""
    site = start_site()
    site.add_topic("t", retention_ms=600_000)
    fill(site, "t", 0, 45)
    configure(site, "t", "retention.ms=2500")
    site.term()
    saved = copy_of(site[1].data)
    start(site)
    configure(site, "t", "retention.ms=-1")
    fill(site, "t", 45, 65)
    before = segments("t")
    time.sleep(SETTLE)
    second = Second(site, saved)
    logs(check, "the backup notices the owner", second, "belongs to another copy of this cluster")
    second.fill("t", 45, 55)
    time.sleep(SETTLE)
    check.equal("it neither deletes nor uploads", segments("t"), before)
    check.equal("the original serves all its records", site.read("t"), records(0, 65))
    check.equal("the backup serves its own, despite its retention", second.read("t"), records(0, 55))
    says(check, "it removes no orphans", tool(second, "--remove-orphans", "--min-age", "0"), 1, "another copy")
    says(check, "a dry run names what a takeover would lose", tool(second, "--take-ownership", "--dry-run"), 1,
         "LOSS: offsets 0 to 39 .* would be deleted", "LOSS: offsets 40 to 59 .* reuse", "retention.ms is 2500 here, and was -1")
    configure(second, "t", "retention.ms=-1")
    says(check, "a running owner keeps the prefix", tool(second, "--take-ownership", "--accept-loss"), 1, "is running")
    fill(site, "t", 65, 75)
    site.term()
    says(check, "a loss must be accepted", tool(second, "--take-ownership"), 1, "offsets 40 to 69", "--accept-loss")
    says(check, "a stopped owner loses it", tool(second, "--take-ownership", "--accept-loss"), 0, "now owns")
    fill(second, "t", 55, 85)
    check.equal("the new owner copies, and has all records", second.read("t"), records(0, 85))
    says(check, "taking it again changes nothing", tool(second, "--take-ownership"), 0, "already owns")
    start(site)
    logs(check, "the former owner returns read-only", site, "belongs to another copy of this cluster")


def test_snapshot(check):
    """A copy of a running node, which is as recent as the original, runs beside it."""
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 45)
    time.sleep(0.5)
    site[1].pause()
    saved = copy_of(site[1].data)
    site[1].resume()
    before, second = segments("t"), Second(site, saved)
    configure(second, "t", "retention.ms=1")
    logs(check, "the copy stays read-only", second, "another copy of this cluster")
    time.sleep(SETTLE)
    check.equal("the copy deletes nothing", (segments("t"), site.read("t")), (before, records(0, 45)))
    fill(site, "t", 45, 55)
    eventually(check, "the owner removes its earlier claims", lambda: len(list(store.glob("p/rookery/claims/*/*"))), 1)


def objects():
    return sorted(store.glob("p/**/*"))


def try_copy(check, site, second):
    """The original is stopped, and has 45 records."""
    configure(second, "t", "retention.ms=1")
    logs(check, "the copy says why it is read-only", second, COPIED)
    says(check, "so does the doctor", second.run("cluster", "doctor", "--only", "tiering", "--sample", "0"), 1, "copied or restored", "--take-ownership")
    second.leader("t").delete_topic("t")
    second.term()
    start(second)
    logs(check, "a restart does not change that", second, COPIED)
    second.term()


def goes_on(check, site, what, end):
    fill(site, "t", end - 10, end)
    check.equal(f"{what} copies without a command, and serves all its records", site.read("t"), records(0, end))


@pytest.mark.parametrize("options", ["-a", "-r"])
@pytest.mark.parametrize("lineage", ["recorded", "unrecorded"])
def test_backup_of_stopped_cluster(check, options, lineage):
    """An offline backup starts with write access while the original is down. Kafka leaves no file of claims."""
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 45)
    site.term()
    if lineage == "unrecorded":
        Path(site[1].data, "rookery-remote-claims").unlink()
    sh("cp", options, "--sparse=always", site[1].data, "backup")
    before = objects()
    try_copy(check, site, Second(site, Path("backup")))
    check.equal("the copy has changed nothing in the store", objects(), before)
    start(site)
    goes_on(check, site, "the original", 55)


def test_incremental_copy_from_kafka(check):
    """As with rsync, the second pass skips meta.properties, which is then older than the newest segment."""
    site = start_site()
    site.add_topic("t")
    Path("backup").mkdir()
    time.sleep(2)  # a copy's date must differ from its birth by more than a file system's precision
    sh("cp", "-a", Path(site[1].data, "meta.properties"), "backup")
    fill(site, "t", 0, 45)
    site.term()
    Path(site[1].data, "rookery-remote-claims").unlink()
    sh("cp", "-au", "--sparse=always", f"{site[1].data}/.", "backup")
    before = objects()
    try_copy(check, site, Second(site, Path("backup")))
    check.equal("the copy has changed nothing in the store", objects(), before)


@pytest.mark.parametrize("kind", ["ext4", pytest.param("btrfs", marks=pytest.mark.long)])  # ./dev test lacks mkfs.btrfs
def test_volume_snapshot(check, kind):
    """A copy of the whole file system has the same inodes and times."""
    if reason := disk_image.missing(kind):
        pytest.skip(reason)
    disk = disk_image.Disk(str(Path().absolute()), "disk", mib=2000, fs=kind)
    site = start_site(name="disk/first")
    site.add_topic("t")
    fill(site, "t", 0, 45)
    site.term()
    disk.umount()
    sh("cp", "--sparse=always", disk.image, "snapshot.img")
    Path("snapshot").mkdir()
    sh("mount", "-o", "loop", "snapshot.img", "snapshot")  # it may get the original's device number
    before = objects()
    try_copy(check, site, Second(site, Path("snapshot", Path(site[1].data).relative_to(disk.at)).absolute(), link=True))
    check.equal("the copy has changed nothing in the store", objects(), before)
    sh("umount", "snapshot")
    disk.mount()
    start(site)
    goes_on(check, site, "the original, mounted again,", 55)


def test_restore_needs_one_command(check):
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 45)
    site.term()
    saved = copy_of(site[1].data)
    shutil.rmtree(site[1].data)
    shutil.move(saved, site[1].data)
    start(site)
    logs(check, "a backup in the original's place is read-only too", site, COPIED)
    says(check, "the doctor's command makes it the owner", suggested(site), 0, "now owns")
    goes_on(check, site, "then it", 55)
    site[1].kill()
    start(site)
    goes_on(check, site, "after a crash, it", 65)


def test_restarts_need_no_command(check):
    site = start_site(3)
    site.add_topic("t", 3)
    fill(site, "t", 0, 25)

    def replace_with_copy(node):
        saved = copy_of(node.data)
        shutil.rmtree(node.data)
        shutil.move(saved, node.data)
    for node in site.members:
        node.term()
        replace_with_copy(node)
        node.start()
        assert site.whole() and site.in_sync(["t", METADATA])
        says(check, f"broker {node.id} moves to another disk while the others run", tool(site, "--take-ownership"), 0, "already owns")
    site.term()
    start(site)
    goes_on(check, site, "a cluster that was stopped", 35)
    for node in site.members:
        node.kill()
    replace_with_copy(site[1]), replace_with_copy(site[2])
    start(site)
    goes_on(check, site, "one that crashed, and has one of its disks left,", 45)


def test_mistyped_prefix(check):
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 25)

    def restart(prefix):
        site.term()
        site[1].configure("rsm.config.key.prefix=" + prefix)
        start(site)
    restart("typo/")
    site.fill("t", 25, 55)
    logs(check, "the broker says what is wrong", site, "shows no sign of it")
    says(check, "so does the doctor", site.run("cluster", "doctor", "--only", "tiering", "--sample", "0"), 1, "correct the bucket")
    time.sleep(SETTLE)
    check.equal("nothing is written there", list(store.glob("typo/*")), [])
    restart("p/")
    fill(site, "t", 55, 65)
    check.equal("all records are served after the correction", site.read("t"), records(0, 65))
    site.term()
    shutil.copytree(store / "p", store / "moved", ignore=shutil.ignore_patterns("rookery"))
    site[1].configure("rsm.config.key.prefix=moved/")
    start(site)
    says(check, "the operator can confirm a prefix", tool(site, "--take-ownership"), 0, "now owns")
    fill(site, "t", 65, 75)
    check.equal("which is then used", site.read("t"), records(0, 75))


def test_twin(check):
    """Two clusters that were formatted with the same ID."""
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 45)
    second = Second(site)
    second.add_topic("u")
    second.fill("u", 0, 25)
    logs(check, "the second cluster notices the owner", second, "shares its cluster ID")
    says(check, "it cannot remove the owner's topics", tool(second, "--remove-orphans", "--min-age", "0", "--include-unknown", "--topics", "t"),
         1, "nothing was removed")
    check.equal("it uploads nothing", (segments("u"), site.read("t")), ([], records(0, 45)))
    says(check, "the doctor reports it", second.run("cluster", "doctor", "--only", "tiering", "--sample", "0"), 1, "another copy")
    site.term()
    says(check, "a restore does not take the prefix unasked", tool(second, "--restore"), 1, "another copy.*--take-ownership")
    says(check, "it can when the owner is gone", tool(second, "--restore", "--take-ownership"), 0, "now owns", "Topics restored: 1")
    check.equal("the topic is back", second.read("t"), records(0, 40))


def test_doctor_takes_over(check):
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 45)
    second = Second(site)
    second.add_topic("u")
    second.fill("u", 0, 25)
    logs(check, "the second cluster notices the owner", second, "shares its cluster ID")
    site.term()
    says(check, "the doctor's command takes the prefix", suggested(second), 0, "now owns")
    eventually(check, "copying starts", lambda: segments("u") != [], True)


def test_rollback(check):
    """The cluster metadata returns to an earlier state."""
    site = start_site(lines=[f"{DELAY}=0"])
    metadata = Path(site[1].data, "__cluster_metadata-0")
    site.add_topic("old")
    fill(site, "old", 0, 25)
    site.term()
    saved = copy_of(metadata)
    start(site)
    for topic in "new", "unwanted":
        site.add_topic(topic)
        fill(site, topic, 0, 45)
    before = segments("new")
    site.term()
    shutil.rmtree(metadata)
    saved.rename(metadata)
    start(site)
    for i in range(40):  # the metadata's offset passes the former one
        configure(site, "old", f"max.message.bytes={100_000 + i}")
    time.sleep(SETTLE)
    check.equal("a topic that the metadata lacks keeps its objects", segments("new"), before)
    logs(check, "the broker says so", site, "new-0: keeping 4 remote segments")
    logs(check, "it notices the rollback", site, "the cluster metadata was rolled back")
    says(check, "the operator takes the prefix", tool(site, "--take-ownership"), 0, "new-0: NOTE: .* stay", "now owns")
    says(check, "the objects are no orphans", tool(site, "--remove-orphans", "--min-age", "0"), 0, "Objects removed: 0 ")
    fill(site, "old", 25, 35)
    check.equal("the owner keeps them too", segments("new"), before)
    says(check, "the topic can be restored", tool(site, "--restore", "--topics", "new"), 0, "Topics restored: 1")
    check.equal("with its records", site.read("new"), records(0, 40))
    says(check, "or deleted on request", tool(site, "--remove-orphans", "--min-age", "0", "--include-unknown", "--topics", "unwanted"),
         0, "Objects removed: 13 ")
    says(check, "the metadata then matches the store", tool(site, "--check"), 0, "Problems: 0")
    site.leader("new").delete_topic("new")
    eventually(check, "a recorded deletion still takes effect", lambda: segments("new"), [])


def test_leftovers_of_deleted_topic(check):
    """The commands know that an owner also deletes the unrecorded segments of a deleted topic."""
    site = start_site(lines=[f"{DELAY}=0"])
    site.add_topic("t")
    fill(site, "t", 0, 45)
    home = next(store.glob("p/t-*"))
    saved = copy_of(home)
    site.leader("t").delete_topic("t")
    assert until(lambda: not segments("t"), 30)
    site.term()
    shutil.copytree(saved, home, dirs_exist_ok=True)
    (store / "p/rookery/owner").unlink()
    start(site)
    says(check, "a takeover reports their loss", tool(site, "--take-ownership", "--dry-run"), 1, r"LOSS: all its remote segments \(4\)")
    says(check, "a restore refuses them", tool(site, "--restore", "--dry-run", "--topic-id=" + home.name[-22:]), 1, "are being deleted")
    says(check, "the loss is accepted", tool(site, "--take-ownership", "--accept-loss"), 0, "now owns")
    eventually(check, "the owner deletes them", lambda: segments("t"), [])


def test_unsaved_start(check):
    """The disk is too full to save a new log start."""
    disk = Path("disk").absolute()
    disk.mkdir()
    sh("mount", "-t", "tmpfs", "-o", "size=256m", "tmpfs", disk)  # in this case's own namespace
    site = start_site(name="disk/first", lines=["log.segment.delete.delay.ms=0"])
    site.add_topic("t")
    fill(site, "t", 0, 15)
    configure(site, "t", "local.retention.bytes=1000000")
    site.fill("t", 15, 45)
    assert until(lambda: len(segments("t")) == 12, 30)
    time.sleep(SETTLE)
    for new_start in 1, 2, 32:  # the first ones spend the reserve
        with open(disk / "filler", "ab", buffering=0) as f, pytest.raises(OSError):
            while True:
                f.write(bytes(1 << 20))
        site.leader("t").delete_records("t", {0: new_start}, timeout_ms=200)
    eventually(check, "the copied segments below it go", lambda: min(int(p.stem) for p in Path(site[1].data).glob("t-0/*.log")), 30)


def test_delay(check):
    """A deleted topic's objects stay for a while, and the topic can be restored."""
    site = start_site(lines=[f"{DELAY}=600000"])
    for topic in "t", "u":
        site.add_topic(topic)
        fill(site, topic, 0, 45)
    before, topic_id = (segments("t"), segments("u")), next(store.glob("p/t-*")).name[-22:]
    with site[1].conn(30) as c:
        assert c.delete_topic("t") == 0 and c.delete_topic("u") == 0
    site[1].kill()
    start(site)
    time.sleep(SETTLE)
    check.equal("the objects of deleted topics stay", (segments("t"), segments("u")), before)
    says(check, "they are no orphans yet", tool(site, "--remove-orphans", "--min-age", "0"), 0, "Objects removed: 0 ")
    says(check, "a restore skips a deleted topic", tool(site, "--restore"), 1, "--topic-id brings it back")
    says(check, "unless its ID is given", tool(site, "--restore", "--topic-id=" + topic_id), 0, "Topics restored: 1")
    configure(site, "", f"{DELAY}=100", kind=BROKER)
    eventually(check, "the objects go after the delay", lambda: segments("u"), [])
    logs(check, "with the reason in the log", site, "u-0: deleting remote segments (4, with 6800 bytes, offsets 0 to 39): the topic was deleted")
    check.equal("the restored topic stays", site.read("t"), records(0, 40))
    site.leader("t").delete_records("t", {0: 20})
    logs(check, "other deletions are logged too", site, "offsets 0 to 19): they are below the log start offset")


def test_deleted_topic_in_a_new_cluster(check):
    def marked():
        return sorted(d["topic"] for d in (json.loads(path.read_text()) for path in store.glob("p/rookery/*/0.json")) if "topicDeleted" in d)
    site = start_site(lines=[f"{DELAY}=600000"])
    for topic in "t", "u":
        site.add_topic(topic)
        fill(site, topic, 0, 25)
    topic_id = next(store.glob("p/t-*")).name[-22:]
    with site[1].conn(30) as c:
        assert c.delete_topic("t") == 0
    eventually(check, "the bucket learns of the deletion", marked, ["t"])
    site.term()
    second = Second(site, cluster_id=OTHER_ID)
    says(check, "a restore skips the topic", tool(second, "--restore", "--take-ownership"), 0, "deleted in the former cluster", "Topics restored: 1")
    says(check, "unless its ID is given", tool(second, "--restore", "--topic-id=" + topic_id), 0, "Topics restored: 1")
    eventually(check, "which withdraws the mark", marked, [])


def save(site):
    site.term()
    saved = copy_of(site[1].data)
    start(site)
    return saved


def go_back(check, site, saved):
    site.term()
    shutil.rmtree(site[1].data)
    shutil.move(saved, site[1].data)
    start(site)
    logs(check, "the backup is read-only", site, "belongs to another copy of this cluster")


def test_steal(check):
    """A cluster with another ID cannot restore from the bucket of a running owner."""
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 25)
    second = Second(site, cluster_id=OTHER_ID)
    says(check, "a restore takes nothing from a running owner", tool(second, "--restore", "--take-ownership"), 1, "is running")
    check.equal("the owner is unchanged", (store / "p/rookery/owner").read_text(), CLUSTER)
    fill(site, "t", 25, 35)


def test_fork(check):
    """After a takeover, neither a lost log nor a restore uses the former owner's later segments."""
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 45)
    saved = save(site)
    site[1].kill()  # the discarded history gets the higher leader epoch
    start(site)
    with site.leader("t") as c:
        for i in range(45, 105):
            assert c.produce("t", batch([b"A%099d" % i]), 0)[:2] == (0, i)
    assert until(lambda: offset(site, "t", LOCAL) == 100, 30)
    go_back(check, site, saved)
    site.fill("t", 45, 115)
    says(check, "later segments are a loss, although their offsets were reused", tool(site, "--take-ownership"), 1, "LOSS: offsets 40 to 99")
    check.equal("nothing is discarded unasked", list(store.glob("p/t-*/0/*.discarded")), [])
    says(check, "the loss can be accepted", tool(site, "--take-ownership", "--accept-loss"), 0, "Discarding", "now owns")
    check.equal("the manifests are saved", len(list(store.glob("p/t-*/0/*.discarded"))), 6)
    check.equal("the refusal is no longer reported", "belongs to" in site.run("tiered-storage", "--describe").stdout, False)
    fill(site, "t", 115, 125)
    site[1].kill()  # a leader ignores segments that are not from an earlier epoch
    start(site)
    site.term()
    shutil.rmtree(Path(site[1].data, "t-0"))
    start(site)
    eventually(check, "a lost log continues from the store", lambda: offset(site, "t", LOCAL), 120)
    check.equal("with the live history", site.read("t"), records(0, 120))
    site.term()
    second = Second(site, cluster_id=OTHER_ID)
    says(check, "a new cluster restores the topic", tool(second, "--restore", "--take-ownership"), 0, "Topics restored: 1")
    check.equal("with the live history too", second.read("t"), records(0, 120))


def add_copied_topic(site, topic):
    """Its 45 records stay local, and 40 are copied."""
    site.add_topic(topic)
    configure(site, topic, "local.retention.bytes=-2")
    site.fill(topic, 0, 45)
    assert until(lambda: re.search(rf"^{topic}\s.*\s6800\s+4\s", site.run("tiered-storage", "--describe").stdout, re.M), 30)


def test_local(check):
    """A takeover lists local records that would expire, and objects that are gone."""
    site = start_site()
    add_copied_topic(site, "gone")
    for topic in "aged", "large", "kept":
        site.add_topic(topic)
    saved = save(site)
    site.leader("gone").delete_topic("gone")
    assert until(lambda: not segments("gone"), 30)
    go_back(check, site, saved)
    for topic, count in ("aged", 8), ("large", 25), ("kept", 25):
        site.fill(topic, 0, count)
    configure(site, "aged", "retention.ms=1")
    configure(site, "large", "retention.bytes=2000")
    got = tool(site, "--take-ownership")
    says(check, "local records that would expire are a loss", got, 1, "aged-0: LOSS: the local offsets 0 to 7 ", "large-0: LOSS: the local offsets 0 to 9 ")
    check.equal("others are not", "kept-0" in got.stdout, False)
    says(check, "objects that the owner has deleted are listed", got, 1, "gone-0: NOTE: offsets 0 to 39 .* only copy")
    got = tool(site, "--check")
    says(check, "a check says that they are still local", got, 1, "missing +gone-0.*still local", "only copy")
    check.equal("and does not advise deleting them", "delete-records" in got.stdout, False)


def test_undo(check):
    """A deleted topic is restored although its tiering was once disabled."""
    site = start_site(lines=[f"{DELAY}=600000"])
    add_copied_topic(site, "t")
    change = ["configs", "--alter", "--topic", "t", "--add-config"]
    says(check, "tiering is disabled", site.run(*change, "remote.storage.enable=false,remote.log.delete.on.disable=true"), 0)
    assert until(lambda: not segments("t"), 30)
    says(check, "and enabled", site.run(*change, "remote.storage.enable=true,remote.log.delete.on.disable=false,local.retention.bytes=1"), 0)
    fill(site, "t", 45, 65)
    topic_id = next(store.glob("p/t-*")).name[-22:]
    site.leader("t").delete_topic("t")
    logs(check, "the deletion is recorded", site, "was deleted. Its objects stay")
    says(check, "the topic can be restored", tool(site, "--restore", "--topic-id=" + topic_id), 0, "Topics restored: 1")
    check.equal("with its records", site.read("t"), records(0, 60))
