"""Only the owner of a bucket deletes from it, and only on evidence."""
import re
import shutil
import time
from pathlib import Path

import pytest

from cluster import CLUSTER, ROOKERY, sh
from raw import batch
from tiered_site import METADATA, Site, records
from tiering_lib import (OTHER_ID, Second, configure, copy_of, eventually, fill, first_tiering_release, logs, offset, says, segments,
                         start_site, store, suggested, tool)
from tiers import BROKER, EARLIEST, LOCAL
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
CONFIRM = "rookery.remote.confirm.ownership"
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
    logs(check, "the running owner objects", second, "belongs to another copy of this cluster")
    time.sleep(SETTLE)
    check.equal("the copy deletes nothing", (segments("t"), site.read("t")), (before, records(0, 45)))
    fill(site, "t", 45, 55)
    eventually(check, "the owner removes its earlier claims", lambda: len(list(store.glob("p/rookery/claims/*/*"))), 1)


def test_confirmed_ownership(check):
    """An offline backup starts with write access while the original is down."""
    site = start_site(lines=[f"{CONFIRM}=true", f"{DELAY}=0"])
    site.add_topic("t")
    fill(site, "t", 0, 45)
    site.term()
    before, second = segments("t"), Second(site, copy_of(site[1].data))
    configure(second, "t", "retention.ms=1")
    logs(check, "the copy asks for confirmation", second, f"{CONFIRM} is set")
    time.sleep(SETTLE)
    check.equal("its retention deletes nothing", segments("t"), before)
    second.leader("t").delete_topic("t")
    second.term()
    start(second)
    time.sleep(SETTLE)
    check.equal("nor does deleting the topic there, or a restart", segments("t"), before)
    second.term()
    start(site)
    check.equal("the original serves all its records", site.read("t"), records(0, 45))
    says(check, "the operator confirms it", tool(site, "--take-ownership"), 0, "now owns")
    fill(site, "t", 45, 55)
    check.equal("it copies again", site.read("t"), records(0, 55))


@pytest.mark.long
@pytest.mark.time_limit(1500)
def test_confirmation_without_claims(check):
    """A release without claims has filled the store, as Kafka would."""
    release = [first_tiering_release()]

    class Upgraded(Site):
        class member(Site.member):
            def argv(self):
                return [release[0], "server", self.properties]
    site = Upgraded(Path("first").absolute(), store.absolute(), 1)
    site.add_topic("t")
    fill(site, "t", 0, 25)
    site.term()
    release[0] = ROOKERY
    site[1].configure(f"{CONFIRM}=true")
    start(site)
    logs(check, "the first start asks for confirmation", site, f"{CONFIRM} is set")
    check.equal("and makes no claim", list(store.glob("p/rookery/claims/*/*")), [])
    says(check, "the operator gives it", tool(site, "--take-ownership"), 0, "now owns")
    fill(site, "t", 25, 35)
    check.equal("the cluster copies again", site.read("t"), records(0, 35))


def test_confirmation_is_used_once(check):
    """The command's claim is the last one when the broker stops, so a backup has it too."""
    site = start_site(lines=[f"{CONFIRM}=true", "remote.log.manager.task.interval.ms=2000"])
    for restart in 1, 2:
        assert until(lambda: list(store.glob("p/rookery/claims/*/*.firm")), 30)
        site[1].kill()
        start(site)
        says(check, f"restart {restart} needs a confirmation", tool(site, "--take-ownership"), 0, "an earlier run", "now owns")


def test_confirmation_and_rolling_restart(check):
    site = start_site(3, lines=[f"{CONFIRM}=true"])
    site.add_topic("t", 3)
    fill(site, "t", 0, 25)
    for node in site.members:
        node.term()
        node.start()
        assert site.whole() and site.in_sync(["t", METADATA])
        time.sleep(SETTLE)
        says(check, f"a restart of broker {node.id} needs no confirmation", tool(site, "--take-ownership"), 0, "already owns")
    site.term()
    start(site)
    site.fill("t", 25, 45)
    logs(check, "a stop of all brokers does", site, f"{CONFIRM} is set")
    says(check, "the doctor's command gives it", suggested(site), 0, "now owns")
    fill(site, "t", 45, 55)
    check.equal("the cluster copies again", site.read("t"), records(0, 55))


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


@pytest.mark.long
@pytest.mark.time_limit(1500)
def test_upgrade(check):
    """A rolling upgrade from a release without claims."""
    old = first_tiering_release()
    release = {1: old, 2: old, 3: old}

    class Mixed(Site):
        class member(Site.member):
            def argv(self):
                return [release[self.id], "server", self.properties]
    site = Mixed(Path("first").absolute(), store.absolute(), 3)
    site.add_topic("t", 3)
    fill(site, "t", 0, 25)
    check.equal("the old release makes no claims", list(store.glob("p/rookery/claims")), [])
    for node in site.members:
        node.term()
        release[node.id] = ROOKERY
        node.start()
        assert site.whole() and site.in_sync(["t", METADATA])
        fill(site, "t", 5 + 20 * node.id, 25 + 20 * node.id)
        site.leader("t").delete_records("t", {0: 10 * node.id})
        eventually(check, f"with {node.id} of 3 brokers upgraded, segments are copied and deleted",
                   lambda n=node.id: int(segments("t")[0][:20]), 10 * node.id)
    says(check, "the cluster owns the prefix", tool(site, "--take-ownership"), 0, "already owns")
    says(check, "the bucket is intact", tool(site, "--check", "--verify"), 0, "Problems: 0")
    check.equal("no broker has doubted it", [m.id for m in site.members if "belongs to" in m.words(all=True)], [])
    check.equal("the records are served", (offset(site, "t", EARLIEST), site.read("t")), (30, records(30, 85)))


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
