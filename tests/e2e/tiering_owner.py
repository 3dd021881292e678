"""tiering_owner.py CASE FOLDER: see the script `tiering-owner`."""
import atexit
import os
import re
import shutil
import sys
import time
from pathlib import Path

from cluster import CLUSTER, ROOKERY, Cluster, sh
from node import Report
from raw import batch
from tiered_site import METADATA, Site, records
from tiers import BROKER, EARLIEST, LOCAL, alter, list_offset
from waiting import until

case, folder = sys.argv[1], Path(sys.argv[2], sys.argv[1])
report, store = Report(f"tiering-owner {case}"), folder / "store"
DELAY = "rookery.remote.topic.delete.delay.ms"
OTHER_ID = "BBBBBBBBBBBBBBBBBBBBBA"
SETTLE = 1.5  # seconds: longer than a starting broker waits for an objection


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


def segments(topic):
    return sorted(path.name for path in store.glob(f"p/{topic}-*/0/*"))


def offset(site, topic, which):
    with site.leader(topic) as c:
        return list_offset(c, topic, which).offset


def fill(site, topic, start, end):
    site.fill(topic, start, end)
    assert until(lambda: offset(site, topic, LOCAL) == end // 10 * 10, 30)


def configure(site, name, changes, **how):
    with site[1].conn(30) as c:
        assert alter(c, name, changes, **how)[0] == 0


def start(site):
    assert site.start() and site.in_sync([METADATA], len(site.members))


class Second(Site):
    """One node on other addresses, with a copy of a site's data or freshly formatted, by default with its cluster ID."""

    def __init__(self, site, data=None, cluster_id=CLUSTER):
        Cluster.__init__(self, str(folder / "second"), [], flat=True)
        atexit.register(self.close)
        self.net, self.lines, self.voters = "127.0.1.", site.lines, [1]
        node = self.add("rookery")
        if data:
            node.configure()
            shutil.move(data, node.data)
        else:
            node.configure()
            sh(ROOKERY, "storage", "format", "-t", cluster_id, "-c", node.properties)
        start(self)


def copy_of(path, name="backup"):
    sh("cp", "-a", "--sparse=always", path, folder / name)
    return folder / name


def backup():
    site = Site(folder / "first", store)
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
    logs("the backup notices the owner", second, "belongs to another copy of this cluster")
    second.fill("t", 45, 55)
    time.sleep(SETTLE)
    check("it neither deletes nor uploads", segments("t"), before)
    check("the original serves all its records", site.read("t"), records(0, 65))
    check("the backup serves its own, despite its retention", second.read("t"), records(0, 55))
    says("it removes no orphans", tool(second, "--remove-orphans", "--min-age", "0"), 1, "another copy")
    says("a dry run names what a takeover would lose", tool(second, "--take-ownership", "--dry-run"), 1,
         "LOSS: offsets 0 to 39 .* would be deleted", "LOSS: offsets 40 to 59 .* reuse", "retention.ms is 2500 here, and was -1")
    configure(second, "t", "retention.ms=-1")
    says("a running owner keeps the prefix", tool(second, "--take-ownership", "--accept-loss"), 1, "is running")
    fill(site, "t", 65, 75)
    site.term()
    says("a loss must be accepted", tool(second, "--take-ownership"), 1, "offsets 40 to 69", "--accept-loss")
    says("a stopped owner loses it", tool(second, "--take-ownership", "--accept-loss"), 0, "now owns")
    fill(second, "t", 55, 85)
    check("the new owner copies, and has all records", second.read("t"), records(0, 85))
    says("taking it again changes nothing", tool(second, "--take-ownership"), 0, "already owns")
    start(site)
    logs("the former owner returns read-only", site, "belongs to another copy of this cluster")


def snapshot():
    site = Site(folder / "first", store)
    site.add_topic("t")
    fill(site, "t", 0, 45)
    time.sleep(0.5)
    site[1].pause()
    saved = copy_of(site[1].data)
    site[1].resume()
    before, second = segments("t"), Second(site, saved)
    configure(second, "t", "retention.ms=1")
    logs("the running owner objects", second, "belongs to another copy of this cluster")
    time.sleep(SETTLE)
    check("the copy deletes nothing", (segments("t"), site.read("t")), (before, records(0, 45)))
    fill(site, "t", 45, 55)
    eventually("the owner removes its earlier claims", lambda: len(list(store.glob("p/rookery/claims/*/*"))), 1)


def twin():
    site = Site(folder / "first", store)
    site.add_topic("t")
    fill(site, "t", 0, 45)
    second = Second(site)
    second.add_topic("u")
    second.fill("u", 0, 25)
    logs("the second cluster notices the owner", second, "shares its cluster ID")
    says("it cannot remove the owner's topics", tool(second, "--remove-orphans", "--min-age", "0", "--include-unknown", "--topics", "t"),
         1, "nothing was removed")
    check("it uploads nothing", (segments("u"), site.read("t")), ([], records(0, 45)))
    says("the doctor reports it", second.run("cluster", "doctor", "--only", "tiering", "--sample", "0"), 1, "another copy")
    site.term()
    says("a restore does not take the prefix unasked", tool(second, "--restore"), 1, "another copy.*--take-ownership")
    says("it can when the owner is gone", tool(second, "--restore", "--take-ownership"), 0, "now owns", "Topics restored: 1")
    check("the topic is back", second.read("t"), records(0, 40))


def rollback():
    site = Site(folder / "first", store, lines=[f"{DELAY}=0"])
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
    check("a topic that the metadata lacks keeps its objects", segments("new"), before)
    logs("the broker says so", site, "new-0: keeping 4 remote segments")
    logs("it notices the rollback", site, "the cluster metadata was rolled back")
    says("the operator takes the prefix", tool(site, "--take-ownership"), 0, "new-0: NOTE: .* stay", "now owns")
    says("the objects are no orphans", tool(site, "--remove-orphans", "--min-age", "0"), 0, "Objects removed: 0 ")
    fill(site, "old", 25, 35)
    check("the owner keeps them too", segments("new"), before)
    says("the topic can be restored", tool(site, "--restore", "--topics", "new"), 0, "Topics restored: 1")
    check("with its records", site.read("new"), records(0, 40))
    says("or deleted on request", tool(site, "--remove-orphans", "--min-age", "0", "--include-unknown", "--topics", "unwanted"),
         0, "Objects removed: 13 ")
    says("the metadata then matches the store", tool(site, "--check"), 0, "Problems: 0")
    site.leader("new").delete_topic("new")
    eventually("a recorded deletion still takes effect", lambda: segments("new"), [])


def delay():
    site = Site(folder / "first", store, lines=[f"{DELAY}=600000"])
    for topic in "t", "u":
        site.add_topic(topic)
        fill(site, topic, 0, 45)
    before, topic_id = (segments("t"), segments("u")), next(store.glob("p/t-*")).name[-22:]
    with site[1].conn(30) as c:
        assert c.delete_topic("t") == 0 and c.delete_topic("u") == 0
    site[1].kill()
    start(site)
    time.sleep(SETTLE)
    check("the objects of deleted topics stay", (segments("t"), segments("u")), before)
    says("they are no orphans yet", tool(site, "--remove-orphans", "--min-age", "0"), 0, "Objects removed: 0 ")
    says("a restore skips a deleted topic", tool(site, "--restore"), 1, "--topic-id brings it back")
    says("unless its ID is given", tool(site, "--restore", "--topic-id=" + topic_id), 0, "Topics restored: 1")
    configure(site, "", f"{DELAY}=100", kind=BROKER)
    eventually("the objects go after the delay", lambda: segments("u"), [])
    logs("with the reason in the log", site, "u-0: deleting remote segments (4, with 6800 bytes, offsets 0 to 39): the topic was deleted")
    check("the restored topic stays", site.read("t"), records(0, 40))
    site.leader("t").delete_records("t", {0: 20})
    logs("other deletions are logged too", site, "offsets 0 to 19): they are below the log start offset")


def upgrade():
    old = Path(os.environ["ROOKERY_OLD_BUILD"], "rookery")
    release = {1: old, 2: old, 3: old}

    class Mixed(Site):
        class member(Site.member):
            def argv(self):
                return [release[self.id], "server", self.properties]
    site = Mixed(folder / "first", store, 3)
    site.add_topic("t", 3)
    fill(site, "t", 0, 25)
    check("the old release makes no claims", list(store.glob("p/rookery/claims")), [])
    for node in site.members:
        node.term()
        release[node.id] = ROOKERY
        node.start()
        assert site.whole() and site.in_sync(["t", METADATA])
        fill(site, "t", 5 + 20 * node.id, 25 + 20 * node.id)
        site.leader("t").delete_records("t", {0: 10 * node.id})
        eventually(f"with {node.id} of 3 brokers upgraded, segments are copied and deleted",
                   lambda n=node.id: int(segments("t")[0][:20]), 10 * node.id)
    says("the cluster owns the prefix", tool(site, "--take-ownership"), 0, "already owns")
    says("the bucket is intact", tool(site, "--check", "--verify"), 0, "Problems: 0")
    check("no broker has doubted it", [m.id for m in site.members if "belongs to" in m.words(all=True)], [])
    check("the records are served", (offset(site, "t", EARLIEST), site.read("t")), (30, records(30, 85)))


def save(site):
    site.term()
    saved = copy_of(site[1].data)
    start(site)
    return saved


def go_back(site, saved):
    site.term()
    shutil.rmtree(site[1].data)
    shutil.move(saved, site[1].data)
    start(site)
    logs("the backup is read-only", site, "belongs to another copy of this cluster")


def steal():
    site = Site(folder / "first", store)
    site.add_topic("t")
    fill(site, "t", 0, 25)
    second = Second(site, cluster_id=OTHER_ID)
    says("a restore takes nothing from a running owner", tool(second, "--restore", "--take-ownership"), 1, "is running")
    check("the owner is unchanged", (store / "p/rookery/owner").read_text(), CLUSTER)
    fill(site, "t", 25, 35)


def fork():
    site = Site(folder / "first", store)
    site.add_topic("t")
    fill(site, "t", 0, 45)
    saved = save(site)
    site[1].kill()  # the discarded history gets the higher leader epoch
    start(site)
    with site.leader("t") as c:
        for i in range(45, 105):
            assert c.produce("t", batch([b"A%099d" % i]), 0)[:2] == (0, i)
    assert until(lambda: offset(site, "t", LOCAL) == 100, 30)
    go_back(site, saved)
    site.fill("t", 45, 115)
    says("later segments are a loss, although their offsets were reused", tool(site, "--take-ownership"), 1, "LOSS: offsets 40 to 99")
    check("nothing is discarded unasked", list(store.glob("p/t-*/0/*.discarded")), [])
    says("the loss can be accepted", tool(site, "--take-ownership", "--accept-loss"), 0, "Discarding", "now owns")
    check("the manifests are saved", len(list(store.glob("p/t-*/0/*.discarded"))), 6)
    check("the refusal is no longer reported", "belongs to" in site.run("tiered-storage", "--describe").stdout, False)
    fill(site, "t", 115, 125)
    site[1].kill()  # a leader ignores segments that are not from an earlier epoch
    start(site)
    site.term()
    shutil.rmtree(Path(site[1].data, "t-0"))
    start(site)
    eventually("a lost log continues from the store", lambda: offset(site, "t", LOCAL), 120)
    check("with the live history", site.read("t"), records(0, 120))
    site.term()
    second = Second(site, cluster_id=OTHER_ID)
    says("a new cluster restores the topic", tool(second, "--restore", "--take-ownership"), 0, "Topics restored: 1")
    check("with the live history too", second.read("t"), records(0, 120))


def add_copied_topic(site, topic):
    """Its 45 records stay local, and 40 are copied."""
    site.add_topic(topic)
    configure(site, topic, "local.retention.bytes=-2")
    site.fill(topic, 0, 45)
    assert until(lambda: re.search(rf"^{topic}\s.*\s6800\s+4\s", site.run("tiered-storage", "--describe").stdout, re.M), 30)


def local():
    site = Site(folder / "first", store)
    add_copied_topic(site, "gone")
    for topic in "aged", "large", "kept":
        site.add_topic(topic)
    saved = save(site)
    site.leader("gone").delete_topic("gone")
    assert until(lambda: not segments("gone"), 30)
    go_back(site, saved)
    for topic, count in ("aged", 8), ("large", 25), ("kept", 25):
        site.fill(topic, 0, count)
    configure(site, "aged", "retention.ms=1")
    configure(site, "large", "retention.bytes=2000")
    got = tool(site, "--take-ownership")
    says("local records that would expire are a loss", got, 1, "aged-0: LOSS: the local offsets 0 to 7 ", "large-0: LOSS: the local offsets 0 to 9 ")
    check("others are not", "kept-0" in got.stdout, False)
    says("objects that the owner has deleted are listed", got, 1, "gone-0: NOTE: offsets 0 to 39 .* only copy")
    got = tool(site, "--check")
    says("a check says that they are still local", got, 1, "missing +gone-0.*still local", "only copy")
    check("and does not advise deleting them", "delete-records" in got.stdout, False)


def undo():
    site = Site(folder / "first", store, lines=[f"{DELAY}=600000"])
    add_copied_topic(site, "t")
    change = ["configs", "--alter", "--topic", "t", "--add-config"]
    says("tiering is disabled", site.run(*change, "remote.storage.enable=false,remote.log.delete.on.disable=true"), 0)
    assert until(lambda: not segments("t"), 30)
    says("and enabled", site.run(*change, "remote.storage.enable=true,remote.log.delete.on.disable=false,local.retention.bytes=1"), 0)
    fill(site, "t", 45, 65)
    topic_id = next(store.glob("p/t-*")).name[-22:]
    site.leader("t").delete_topic("t")
    logs("the deletion is recorded", site, "was deleted. Its objects stay")
    says("the topic can be restored", tool(site, "--restore", "--topic-id=" + topic_id), 0, "Topics restored: 1")
    check("with its records", site.read("t"), records(0, 60))


{f.__name__: f for f in (backup, snapshot, twin, rollback, delay, steal, fork, local, undo, upgrade)}[case]()
