"""A release's bucket and its deleted topics are read, continued and cleaned up. Ten records fill a segment."""
import json
import os
import shutil
from pathlib import Path

import pytest

import minio
from cluster import sh
from raw import batch
from tiered_site import METADATA, TIERED, Site, records
from tiers import BROKER, alter
from upgrading import NOW, becomes, consume, each_release, previous_release, run, setup, use
from waiting import LivePath, until

CLAIMS, RESTORE_POINTS = 4, 5  # the first formats with them; with claims, the objects of a deleted topic stay for a while
DELAY = "rookery.remote.topic.delete.delay.ms"
BULK_PARTITIONS, BULK_END = 4, 1300  # 520 segments; a catalog snapshot needs 1,000 records, and a segment has two


def keys(site, prefix):
    if site.s3:
        return site.s3.keys("p/" + prefix)
    return sorted(str(path) for path in LivePath(site.store).glob(f"p/{prefix}*/*/*"))


def bases(site, topic):
    """The base offset of each remote segment of a topic with one partition."""
    return [int(Path(key).name[:20]) for key in keys(site, topic + "-") if key.endswith(".log")]


def described(site, topic, field):
    got = run(site, f"tiered-storage --describe --json --topics {topic}")
    return [p[field] for p in json.loads(got.out or "{}").get("partitions", [])]


def local_starts(site, topic):
    return {min((int(path.stem) for path in Path(m.data, topic + "-0").glob("*.log")), default=-1) for m in site.members}


def tool(site, words):
    return run(site, f"tiered-storage --server-config {site[1].properties} {words}")


def configure(site, name, changes, **how):
    with site[1].conn(60) as c:
        assert alter(c, name, changes, **how)[0] == 0


def add_topic(site, topic, partitions=1, **configs):
    assert site.create(topic, partitions, len(site.members), **{**TIERED, **configs}) == 0 and site.in_sync([topic], len(site.members))


def append(site, topic, start, end, partition=0):
    """A batch has up to ten records, so that each begins a segment."""
    with site.leader(topic, partition) as c:
        for first in range(start, end, 10):
            values = batch([value for _, value in records(first, min(first + 10, end))])
            assert until(lambda: c.produce(topic, values, partition)[:2] == (0, first), 30)


def write_with_the_release(check, site):
    for topic in "history", "doomed", "deleted":
        add_topic(site, topic)
    add_topic(site, "local", **{"local.retention.bytes": -2})
    for topic in "history", "doomed", "deleted", "local":
        append(site, topic, 0, 50)
    assert until(lambda: all(local_starts(site, t) == {40} for t in ("history", "doomed", "deleted")) and described(site, "local", "remote_segments") == [4])
    assert site.leader("history").delete_records("history", {0: 15})[0] == (0, 15)
    assert until(lambda: bases(site, "history") == [10, 20, 30])
    setup(site, "topics --delete --topic deleted")
    assert until(lambda: any("was deleted. Its objects stay" in m.words() for m in site.members) if site.has_claims else not keys(site, "deleted-"))
    check.equal("the release has claims and delays deletions as its format says", [bool(keys(site, p)) for p in ("rookery/claims", "deleted-")], [site.has_claims] * 2)


def stop_and_remove(site, folders):
    site.term()
    for path in [path for pattern in folders for path in Path(site[1].data).glob(pattern)]:
        shutil.rmtree(path) if path.is_dir() else path.unlink()


def restore_with_the_release(check, site):
    """A log that started again at offset 0 gives way to its first history. Both histories have copies in the store."""
    add_topic(site, "restored")
    append(site, "restored", 0, 50)
    assert until(lambda: local_starts(site, "restored") == {40})
    stop_and_remove(site, ["restored-0"])
    site.start_over(restored=[b"n" * 100] * 15)
    assert site.start() and site.in_sync(["restored"], 1)
    assert until(lambda: local_starts(site, "restored") == {10})
    check.says("the release restores a partition", tool(site, "--restore --topics restored --partition 0 --accept-loss"), 0, "is restored")


def keep_to_the_restore_point(check, site):
    stop_and_remove(site, ["restored-0", f"{METADATA}-*", "rookery-remote-metadata"])
    assert site.start() and site.in_sync(["restored"], 1)
    becomes(check, "a lost log continues the history that the release has restored", lambda: described(site, "restored", "local_start"), [40])
    check.equal("and kcat reads it", consume(site, "restored"), records(0, 40))


def fill_the_catalog(check, site):
    add_topic(site, "bulk", BULK_PARTITIONS)
    for partition in range(BULK_PARTITIONS):
        append(site, "bulk", 0, BULK_END + 10, partition)
    assert until(lambda: described(site, "bulk", "local_start") == [BULK_END] * BULK_PARTITIONS)
    becomes(check, "the release has written a catalog snapshot", lambda: all(Path(m.data, "rookery-remote-metadata").exists() for m in site.members), True)


def upgrade(check, site):
    """Returns the end of the topic "history"."""
    end = 50
    use(NOW)
    for m in site.members:
        m.term() if site.s3 else m.kill()
        m.start()
        assert site.whole() and site.in_sync(["history", "local", "doomed", METADATA], len(site.members)), m.words()[-2000:]
        if site.s3:
            setup(site, "leader-election --election-type preferred --all-topic-partitions")
        stage = f"with {m.id} of {len(site.members)} nodes upgraded"
        check.equal(f"{stage}, kcat reads the history", consume(site, "history"), records(15, end))
        append(site, "history", end, end + 20)
        becomes(check, f"{stage}, copying and local deletion go on", lambda: local_starts(site, "history"), {end + 10})
        end += 20
    return end


def use_the_upgraded_cluster(check, site, end, copies):
    check.equal("kcat reads the other topics", [consume(site, t) for t in ("doomed", "local")], [records(0, 50)] * 2)
    configure(site, "local", "local.retention.bytes=1")
    becomes(check, "the release's copies allow local deletions", lambda: local_starts(site, "local"), {40})
    check.equal("without another upload", (keys(site, "local-"), consume(site, "local")), (copies, records(0, 50)))
    configure(site, "history", f"retention.bytes={(end - 30) // 10 * len(batch([value for _, value in records(0, 10)]))}")
    becomes(check, "retention deletes the release's segments", lambda: bases(site, "history"), list(range(30, end - 10, 10)))
    check.equal("and kcat reads the others", consume(site, "history"), records(30, end))
    check.equal("the prefix has a firm claim", any(key.endswith(".firm") for key in keys(site, "rookery/claims")), True)
    check.says("the cluster owns it", tool(site, "--take-ownership"), 0, "already owns")
    setup(site, "topics --delete --topic doomed")
    assert until(lambda: any("Topic doomed with the ID" in m.words() for m in site.members))
    check.equal("the objects of deleted topics stay for the delay", (len(bases(site, "doomed")), len(bases(site, "deleted"))), (4, 4 * site.has_claims))
    configure(site, "", f"{DELAY}=0", kind=BROKER)
    becomes(check, "and are then removed", lambda: keys(site, "doomed-") + keys(site, "deleted-"), [])
    check.says("the bucket passes its check", tool(site, "--check --verify"), 0, "Problems: 0")
    doctor = "cluster doctor --only tiering --sample 0"
    until(lambda: run(site, doctor).status == 0, 20)  # a write that the last restart has interrupted is reported for about 10 s
    check.says("the doctor finds nothing", run(site, doctor), 0)
    check.equal("no broker has doubted the ownership, a copy or the catalog", [line for m in site.members for line in m.words().splitlines() if any(
        text in line for text in ("belongs to", "keeping a local segment", "recovered", " ERROR "))], [])


def restart(check, site, end):
    check.equal("the nodes stop cleanly", site.term(), [0] * len(site.members))
    assert site.start() and site.in_sync(["history", METADATA], len(site.members))
    append(site, "history", end, end + 10)
    becomes(check, "after a restart, copying goes on", lambda: local_starts(site, "history"), {end})


def start(release, folder, s3=None):
    for name in [name for name in os.environ if name.startswith("AWS_") and name != "AWS_EC2_METADATA_DISABLED"]:
        del os.environ[name]
    use(release.program())
    site = Site(folder, Path(folder, "store"), 3 if s3 else 1, lines=[
        f"{DELAY}=3600000", *([*s3.settings(), "rsm.config.storage.root=", "rsm.config.compression.enabled=true"] if s3 else [])])
    site.s3, site.has_claims = s3, release.format >= CLAIMS
    return site


@pytest.fixture(scope="session")
def minio_program():
    return minio.install()


@each_release(3)
def test_tiering(release, namespace, scratch, check):
    site = start(release, scratch)
    write_with_the_release(check, site)
    if release.format >= RESTORE_POINTS:
        restore_with_the_release(check, site)
    copies = keys(site, "local-")
    end = upgrade(check, site)
    use_the_upgraded_cluster(check, site, end, copies)
    restart(check, site, end)
    if release.format >= RESTORE_POINTS:
        keep_to_the_restore_point(check, site)


@previous_release
@pytest.mark.parametrize("options", ["-a", "-r"])
def test_backup_of_the_release(release, options, namespace, scratch, check):
    """This build is tried on a copy of a stopped node, and then on the node itself."""
    site = start(release, scratch)
    add_topic(site, "t")
    append(site, "t", 0, 50)
    assert until(lambda: local_starts(site, "t") == {40})
    site.term()
    use(NOW)
    os.rename(site[1].data, "original")
    sh("cp", options, "--sparse=always", "original", site[1].data)
    before = keys(site, "")
    assert site.start()
    configure(site, "t", "retention.ms=1")
    becomes(check, "the copy is read-only", lambda: "were copied, restored or replaced" in site[1].words(), True)
    site.term()
    check.equal("and has changed nothing", keys(site, ""), before)
    shutil.rmtree(site[1].data)
    os.rename("original", site[1].data)
    assert site.start() and site.in_sync(["t", METADATA], 1)
    append(site, "t", 50, 60)
    becomes(check, "the original needs no command", lambda: local_starts(site, "t"), {50})
    check.equal("and has all records", consume(site, "t"), records(0, 60))


@pytest.mark.long
@previous_release
def test_tiering_roll(release, minio_program, namespace, scratch, check):
    """Three nodes with MinIO and catalog snapshots are upgraded one by one."""
    site = start(release, scratch, minio.Minio(Path(scratch, "store")).start())
    write_with_the_release(check, site)
    fill_the_catalog(check, site)
    copies = keys(site, "local-")
    end = upgrade(check, site)
    check.equal("kcat reads the segments of the release's snapshot",
          [p for p in range(BULK_PARTITIONS) if consume(site, "bulk", p) != records(0, BULK_END + 10)], [])
    use_the_upgraded_cluster(check, site, end, copies)
    restart(check, site, end)
    check.equal("no snapshot is rejected then", [m.id for m in site.members if "from another release" in m.words()], [])
