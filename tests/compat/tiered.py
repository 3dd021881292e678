"""tiered.py FOLDER THEN NOW FORMAT: the parts `tiering` and `tiering-roll` of the script `run`. Ten records fill a segment."""
import json
import shutil
import sys
from pathlib import Path

from minio import Minio
from raw import batch
from tiered_site import METADATA, TIERED, Site, records
from tiers import BROKER, alter
from upgrading import becomes, consume, equal, run, says, setup, use
from waiting import until

folder, then, now = Path(sys.argv[1]), sys.argv[2], sys.argv[3]
HAS_CLAIMS = int(sys.argv[4]) >= 4  # and keeps the objects of a deleted topic for a while
HAS_RESTORE_POINTS = int(sys.argv[4]) >= 5
DELAY, STORE = "rookery.remote.topic.delete.delay.ms", folder / "store"
BULK_PARTITIONS, BULK_END = 4, 1300  # 520 segments; a catalog snapshot needs 1,000 records, and a segment has two


def keys(prefix):
    if s3:
        return s3.keys("p/" + prefix)
    return sorted(str(path) for path in STORE.glob(f"p/{prefix}*/*/*"))


def bases(topic):
    """The base offset of each remote segment of a topic with one partition."""
    return [int(Path(key).name[:20]) for key in keys(topic + "-") if key.endswith(".log")]


def described(topic, field):
    got = run(site, f"tiered-storage --describe --json --topics {topic}")
    return [p[field] for p in json.loads(got.out or "{}").get("partitions", [])]


def local_starts(topic):
    return {min((int(path.stem) for path in Path(m.data, topic + "-0").glob("*.log")), default=-1) for m in site.members}


def tool(words):
    return run(site, f"tiered-storage --server-config {site[1].properties} {words}")


def configure(name, changes, **how):
    with site[1].conn(60) as c:
        assert alter(c, name, changes, **how)[0] == 0


def add_topic(topic, partitions=1, **configs):
    assert site.create(topic, partitions, len(site.members), **{**TIERED, **configs}) == 0 and site.in_sync([topic], len(site.members))


def append(topic, start, end, partition=0):
    """A batch has up to ten records, so that each begins a segment."""
    with site.leader(topic, partition) as c:
        for first in range(start, end, 10):
            values = batch([value for _, value in records(first, min(first + 10, end))])
            assert until(lambda: c.produce(topic, values, partition)[:2] == (0, first), 30)


def write_with_the_release():
    for topic in "history", "doomed", "deleted":
        add_topic(topic)
    add_topic("local", **{"local.retention.bytes": -2})
    for topic in "history", "doomed", "deleted", "local":
        append(topic, 0, 50)
    assert until(lambda: all(local_starts(t) == {40} for t in ("history", "doomed", "deleted")) and described("local", "remote_segments") == [4])
    assert site.leader("history").delete_records("history", {0: 15})[0] == (0, 15)
    assert until(lambda: bases("history") == [10, 20, 30])
    setup(site, "topics --delete --topic deleted")
    assert until(lambda: any("was deleted. Its objects stay" in m.words() for m in site.members) if HAS_CLAIMS else not keys("deleted-"))
    equal("the release has claims and delays deletions as its format says", [bool(keys(p)) for p in ("rookery/claims", "deleted-")], [HAS_CLAIMS] * 2)


def restart_without(folders, *lines):
    site.term()
    for path in [path for pattern in folders for path in Path(site[1].data).glob(pattern)]:
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    site[1].configure(*lines)
    assert site.start() and site.in_sync(["restored"], 1)


def restore_with_the_release():
    """A log that started again at offset 0 gives way to its first history. Both histories have copies in the store."""
    add_topic("restored")
    append("restored", 0, 50)
    assert until(lambda: local_starts("restored") == {40})
    restart_without(["restored-0"], "rsm.config.storage.root=")
    for offset in range(15):
        assert site.leader("restored").produce("restored", batch([b"n" * 100]))[:2] == (0, offset)
    restart_without([], f"rsm.config.storage.root={STORE}")
    assert until(lambda: local_starts("restored") == {10})
    says("the release restores a partition", tool("--restore --topics restored --partition 0 --accept-loss"), 0, "is restored")


def keep_to_the_restore_point():
    restart_without(["restored-0", f"{METADATA}-*", "rookery-remote-metadata"])
    becomes("a lost log continues the history that the release has restored", lambda: described("restored", "local_start"), [40])
    equal("and kcat reads it", consume(site, "restored"), records(0, 40))


def fill_the_catalog():
    add_topic("bulk", BULK_PARTITIONS)
    for partition in range(BULK_PARTITIONS):
        append("bulk", 0, BULK_END + 10, partition)
    assert until(lambda: described("bulk", "local_start") == [BULK_END] * BULK_PARTITIONS)
    becomes("the release has written a catalog snapshot", lambda: all(Path(m.data, "rookery-remote-metadata").exists() for m in site.members), True)


def upgrade():
    """Returns the end of the topic "history"."""
    end = 50
    use(now)
    for m in site.members:
        m.term() if s3 else m.kill()
        m.start()
        assert site.whole() and site.in_sync(["history", "local", "doomed", METADATA], len(site.members)), m.words()[-2000:]
        if s3:
            setup(site, "leader-election --election-type preferred --all-topic-partitions")
        stage = f"with {m.id} of {len(site.members)} nodes upgraded"
        equal(f"{stage}, kcat reads the history", consume(site, "history"), records(15, end))
        append("history", end, end + 20)
        becomes(f"{stage}, copying and local deletion go on", lambda: local_starts("history"), {end + 10})
        end += 20
    return end


def use_the_upgraded_cluster(end, copies):
    equal("kcat reads the other topics", [consume(site, t) for t in ("doomed", "local")], [records(0, 50)] * 2)
    configure("local", "local.retention.bytes=1")
    becomes("the release's copies allow local deletions", lambda: local_starts("local"), {40})
    equal("without another upload", (keys("local-"), consume(site, "local")), (copies, records(0, 50)))
    configure("history", f"retention.bytes={(end - 30) // 10 * len(batch([value for _, value in records(0, 10)]))}")
    becomes("retention deletes the release's segments", lambda: bases("history"), list(range(30, end - 10, 10)))
    equal("and kcat reads the others", consume(site, "history"), records(30, end))
    equal("the prefix has a firm claim", any(key.endswith(".firm") for key in keys("rookery/claims")), True)
    says("the cluster owns it", tool("--take-ownership"), 0, "already owns")
    setup(site, "topics --delete --topic doomed")
    assert until(lambda: any("Topic doomed with the ID" in m.words() for m in site.members))
    equal("the objects of deleted topics stay for the delay", (len(bases("doomed")), len(bases("deleted"))), (4, 4 * HAS_CLAIMS))
    configure("", f"{DELAY}=0", kind=BROKER)
    becomes("and are then removed", lambda: keys("doomed-") + keys("deleted-"), [])
    says("the bucket passes its check", tool("--check --verify"), 0, "Problems: 0")
    says("the doctor finds nothing", run(site, "cluster doctor --only tiering --sample 0"), 0)
    equal("no broker has doubted the ownership, a copy or the catalog", [line for m in site.members for line in m.words().splitlines() if any(
        text in line for text in ("belongs to", "keeping a local segment", "recovered", " ERROR "))], [])


def restart(end):
    equal("the nodes stop cleanly", site.term(), [0] * len(site.members))
    assert site.start() and site.in_sync(["history", METADATA], len(site.members))
    append("history", end, end + 10)
    becomes("after a restart, copying goes on", lambda: local_starts("history"), {end})


s3 = Minio(STORE).start() if folder.name == "tiering-roll" else None
use(then)
site = Site(folder, STORE, 3 if s3 else 1, lines=[
    f"{DELAY}=3600000", *([*s3.settings(), "rsm.config.storage.root=", "rsm.config.compression.enabled=true"] if s3 else [])])
write_with_the_release()
if s3:
    fill_the_catalog()
elif HAS_RESTORE_POINTS:
    restore_with_the_release()
copies = keys("local-")
end = upgrade()
if s3:
    equal("kcat reads the segments of the release's snapshot",
          [p for p in range(BULK_PARTITIONS) if consume(site, "bulk", p) != records(0, BULK_END + 10)], [])
use_the_upgraded_cluster(end, copies)
restart(end)
if s3:
    equal("no snapshot is rejected then", [m.id for m in site.members if "from another release" in m.words()], [])
elif HAS_RESTORE_POINTS:
    keep_to_the_restore_point()
