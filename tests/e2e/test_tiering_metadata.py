"""__remote_log_metadata stays in proportion to the live segments, and its losses are repaired."""
import json
import shutil
import struct
import time
from pathlib import Path

import pytest

from cluster import ROOKERY, sh
from raw import batch, crc32c
from test_tiering_repair import ONE_COPY, create, remove_folders
from tiered_site import METADATA, TIERED, records
from tiering_lib import OTHER_ID, Second, configure, eventually, fill, logs, offset, says, segments, start_site, store, tool
from tiers import EARLIEST, LATEST, LOCAL
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
ONE_SHARD = "rlmm.config.remote.log.metadata.topic.num.partitions=1"
CHURN = 10  # partitions
STORAGE_ERROR = 56


def span(site):
    with site.leader(METADATA) as c:
        return c.end(METADATA, 0, EARLIEST), c.end(METADATA, 0, LATEST)


def churn(site, done):
    """Copies and deletes segments of one record."""
    site.create("churn", CHURN, 1, remote_storage_enable="true", internal_segment_bytes=100, local_retention_bytes=1, retention_bytes=200)
    with site[1].conn(60) as c:
        def step():
            for i in range(CHURN):
                c.produce("churn", batch([b"x"]), i)
            return done()
        return until(step, 60)


def restart(site, meanwhile):
    assert site[1].term() == 0
    meanwhile()
    assert site.start() and site.in_sync([METADATA, "t"], 1)


def test_shrinks(check):
    site = start_site(lines=[ONE_SHARD])
    snapshot = Path(site[1].data, "rookery-remote-metadata")
    site.add_topic("t")
    fill(site, "t", 0, 45)
    assert churn(site, snapshot.exists)
    old, position = snapshot.read_bytes(), span(site)[1]
    with site.leader("t") as c:
        assert c.delete_records("t", {0: 10})[0] == (0, 10)
    assert churn(site, lambda: span(site)[0] > position + 500), span(site)
    check("the obsolete records leave the disk", churn(site, lambda: not Path(site[1].data, f"{METADATA}-0", f"{0:020}.log").exists()))
    eventually(check, "the topic stays small", lambda: len(range(*span(site))) < 1300, True)
    for what, change in ("an old snapshot", lambda: snapshot.write_bytes(old)), ("no snapshot", snapshot.unlink):
        restart(site, change)
        check.equal(f"a start with {what} finds the segments", site.read("t"), records(10, 45))
    check("it suspects no loss", "recovered" not in site[1].words())
    says(check, "the command reads the checkpoint", tool(site, "--check", "--topics", "t"), 0)


def roll_back(node, folder):
    shutil.rmtree(folder)
    shutil.move("earlier", folder)
    for _ in range(2):  # the first start may only ask for a recovery
        assert node.start(60) and until(lambda: "ERROR" in node.words(), 20)
        node.term()
    if "accept-log-loss" in node.words():
        sh(ROOKERY, "storage", "accept-log-loss", "-c", node.properties)


def test_noted_loss(check):
    """Only the snapshot shows the loss. The leader still has all records, so its log has no hole."""
    site = start_site(lines=[ONE_SHARD])
    folder = Path(site[1].data, f"{METADATA}-0")
    site.add_topic("t")
    configure(site, "t", "local.retention.bytes=-2")
    assert until(lambda: span(site)[1] > 0, 30)
    restart(site, lambda: shutil.copytree(folder, "earlier"))
    site.fill("t", 0, 45)
    assert until(lambda: len(segments("t")) == 12, 30) and churn(site, Path(site[1].data, "rookery-remote-metadata").exists)
    configure(site, "t", "remote.log.copy.disable=true")
    restart(site, lambda: roll_back(site[1], folder))
    logs(check, "the leader searches the store", site, "t-0: recovered 4 remote segments")
    for what, tag in ("the loss", b"lostrec1"), ("the end of the doubt", b"complet1"):
        eventually(check, f"{what} is recorded", lambda: any(tag in path.read_bytes() for path in folder.glob("*.log")), True)


def start_with_early_metadata():
    """Returns a site, and the folder of its metadata, whose copy from before the first segment is for roll_back."""
    site = start_site(lines=[ONE_SHARD])
    folder = Path(site[1].data, f"{METADATA}-0")
    site.add_topic("t")
    assert until(lambda: span(site)[1] > 0, 30)
    restart(site, lambda: shutil.copytree(folder, "earlier"))
    fill(site, "t", 0, 45)
    return site, folder


def take_away(*starts):
    """Returns the new and the former path of each object of these segments."""
    return [(path.rename(path.name), path) for start in starts for path in list(store.glob(f"p/t-*/0/{start:020}-*"))]


@pytest.mark.parametrize("missing", [(0,), (20,), (0, 10, 20, 30)], ids=["first", "middle", "all"])
def test_partly_copied_bucket(check, missing):
    site, folder = start_with_early_metadata()
    late, end = [], missing[-1] + 10
    restart(site, lambda: (roll_back(site[1], folder), late.extend(take_away(*missing))))
    logs(check, "the leader names the offsets", site, f"no remote segment has the offsets {missing[0]} to {end - 1}")
    assert until(lambda: tool(site, "--take-ownership", "--accept-loss").returncode == 0, 30)
    fill(site, "t", 45, 55)
    check.equal("the log start stays", offset(site, "t", EARLIEST), 0)
    with site.leader("t") as c:
        eventually(check, "a consumer keeps its position", lambda: c.fetch("t", missing[0])[0], STORAGE_ERROR)
    says(check, "the doctor names the command", site.run("cluster", "doctor", "--only", "tiering", "--sample", "0"), 1,
         f"below {end} with rookery delete-records")
    for away, path in late:
        away.rename(path)
    check.equal("the rest of the copy needs no restart", site.read("t"), records(0, 55))


def test_follower_finds_a_late_segment(check):
    """The leader has the records locally, so only the follower has a reason to search again."""
    site = start_site(2, lines=[ONE_SHARD])
    folder = Path(site[1].data, "t-0")
    create(site, "t", (1, 2))
    configure(site, "t", "local.retention.bytes=-2")
    site.fill("t", 0, 45)
    assert until(lambda: len(segments("t")) == 12, 30)
    shutil.copytree(folder, "whole")
    configure(site, "t", "local.retention.bytes=1")
    assert until(lambda: not Path(site[2].data, "t-0", f"{30:020}.log").exists(), 30)
    configure(site, "t", "local.retention.bytes=-2 remote.log.copy.disable=true")
    remove_folders(site, METADATA + "-*", "rookery-remote-metadata")
    shutil.copytree("whole", folder, dirs_exist_ok=True)
    site[1].remove_manifest()
    late = take_away(10)
    assert site.start() and site.in_sync(["t"], 2)
    assert until(lambda: site.run("leader-election", "--election-type", "preferred", "--all-topic-partitions")
                 and site.state("t")["t"][0][1] == 1, 30)
    with site[2].conn(60) as c:
        assert until(lambda: c.fetch("t", 20)[2], 30) and not c.fetch("t", 10)[2]
        time.sleep(2)  # the leader's own search ends
        for away, path in late:
            away.rename(path)
        eventually(check, "the follower serves the segment", lambda: bool(c.fetch("t", 10)[2]), True)


def test_retention_stops_at_a_hole(check):
    site, folder = start_with_early_metadata()
    restart(site, lambda: (roll_back(site[1], folder), take_away(10)))
    assert until(lambda: tool(site, "--take-ownership", "--accept-loss").returncode == 0, 30)
    configure(site, "t", "local.retention.ms=1 retention.ms=1")
    eventually(check, "the segment before it expires", lambda: offset(site, "t", EARLIEST), 10)
    time.sleep(1)
    with site.leader("t") as c:
        check.equal("records of unknown age do not", offset(site, "t", EARLIEST), 10)
        assert c.delete_records("t", {0: 20})[0][0] == 0
    eventually(check, "until the operator gives them up", lambda: offset(site, "t", EARLIEST), 45)


def test_only_the_descriptor_shows_a_deletion(check):
    """The replica's log start is from before the deletion too."""
    site, folder = start_with_early_metadata()
    restart(site, lambda: shutil.copytree(site[1].data, "before"))
    with site.leader("t") as c:
        assert c.delete_records("t", {0: 20})[0] == (0, 20)
    assert until(lambda: len(segments("t")) == 6 and '"logStartOffset":20' in next(store.glob("p/rookery/*/0.json")).read_text(), 30)

    def forget():
        for name in "log-start-offset-checkpoint", "t-0/leader-epoch-checkpoint":
            shutil.copy(Path("before", name), Path(site[1].data, name))
        site[1].remove_manifest()
        roll_back(site[1], folder)
    restart(site, forget)
    assert until(lambda: tool(site, "--take-ownership", "--accept-loss").returncode == 0, 30)
    eventually(check, "the log start passes the deleted segments", lambda: offset(site, "t", EARLIEST), 20)
    check("on that evidence", "deleted from remote storage" in site[1].words(all=True))
    check.equal("and the others are served", site.read("t"), records(20, 45))


def test_only_a_later_segment_shows_a_deletion(check):
    """That segment may lack the aborts of earlier records, so these must not return with it."""
    site, folder = start_with_early_metadata()
    restart(site, lambda: shutil.copytree(site[1].data, "before"))
    with site.leader("t") as c:
        assert c.delete_records("t", {0: 5})[0] == (0, 5)
    fill(site, "t", 45, 65)

    def forget():
        for name in "log-start-offset-checkpoint", "t-0/leader-epoch-checkpoint":
            shutil.copy(Path("before", name), Path(site[1].data, name))
        site[1].remove_manifest()
        roll_back(site[1], folder)
        next(store.glob("p/rookery/*/0.json")).unlink()
    restart(site, forget)
    assert until(lambda: tool(site, "--take-ownership", "--accept-loss").returncode == 0, 30)
    eventually(check, "the log start is the uploader's", lambda: offset(site, "t", EARLIEST), 5)
    check.equal("and the rest is served", site.read("t"), records(5, 65))


def test_log_start_without_a_checkpoint(check):
    """As Kafka leaves a log whose tiering was enabled after a deletion. A segment that rookery copies would record the start."""
    site = start_site()
    site.add_topic("t")
    configure(site, "t", "remote.log.copy.disable=true local.retention.bytes=-2")
    site.fill("t", 0, 25)
    with site.leader("t") as c:
        assert c.delete_records("t", {0: 20})[0] == (0, 20)
    configure(site, "t", "remote.storage.enable=false remote.log.delete.on.disable=true")
    assert until(lambda: not Path(site[1].data, "t-0", f"{10:020}.log").exists(), 30)
    configure(site, "t", "remote.storage.enable=true remote.log.copy.disable=false local.retention.bytes=1")

    def as_kafka():
        Path(site[1].data, "log-start-offset-checkpoint").write_text("0\n0\n")
        Path(site[1].data, "t-0/leader-epoch-checkpoint").write_text("0\n1\n0 20\n")
        site[1].remove_manifest()
        assert not list(store.glob("p/rookery/*/0.json"))
    restart(site, as_kafka)
    logs(check, "the log start rises without a command", site, "deleted from remote storage")
    fill(site, "t", 25, 45)
    check.equal("to the first segment", (offset(site, "t", EARLIEST), site.read("t")), (20, records(20, 45)))


@pytest.mark.parametrize("begun_by_kafka", [False, True])
def test_restore_from_a_partly_copied_bucket(check, begun_by_kafka):
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 35)
    site.term()
    if begun_by_kafka:
        path = next(store.glob(f"p/t-*/0/{10:020}-*.rsm-manifest"))
        manifest = json.loads(path.read_text())
        del manifest["remoteLogSegmentMetadata"]["rookery"]
        path.write_text(json.dumps(manifest))
    take_away(0), next(store.glob("p/rookery/*/0.json")).unlink()
    says(check, "the first segment is no log start", tool(Second(site, cluster_id=OTHER_ID), "--restore", "--take-ownership"), 1,
         "no intact segment has the offsets 0 to 9")


@pytest.mark.parametrize("missing", [(), (20,)], ids=["complete", "partly_copied"])
def test_lost_deletion(check, missing):
    """The metadata returns to a state with segments that have since been deleted, and copied again."""
    site = start_site(lines=[ONE_SHARD])
    folder = Path(site[1].data, f"{METADATA}-0")
    site.add_topic("t")
    configure(site, "t", "local.retention.bytes=-2")
    site.fill("t", 0, 45)
    assert until(lambda: len(segments("t")) == 12, 30)
    restart(site, lambda: shutil.copytree(folder, "earlier"))
    configure(site, "t", "remote.storage.enable=false remote.log.delete.on.disable=true")
    assert until(lambda: not segments("t"), 30)
    configure(site, "t", "remote.storage.enable=true local.retention.bytes=1")
    assert until(lambda: offset(site, "t", LOCAL) == 40, 30)
    late = []
    restart(site, lambda: (roll_back(site[1], folder), late.extend(take_away(*missing))))
    if missing:
        assert until(lambda: tool(site, "--take-ownership", "--accept-loss").returncode == 0, 30)
        with site.leader("t") as c:
            assert until(lambda: c.fetch("t", 20) and "had lost the deletion" in site[1].words(), 30)
        fill(site, "t", 45, 55)
        check.equal("the disabling does not explain a missing second copy", offset(site, "t", EARLIEST), 0)
    for away, path in late:
        away.rename(path)
    check.equal("the second copies are found", site.read("t"), records(0, 55 if missing else 45))


def test_lost_deletion_without_copies(check):
    """A follower is down while tiering is disabled and enabled again, and the metadata then loses that deletion."""
    site = start_site(3, lines=[ONE_SHARD, *ONE_COPY])
    one, two = site[1], site[2]
    Path("move.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": METADATA, "partition": 0, "replicas": [1]}]}))
    assert site.run("reassign-partitions", "--execute", "--reassignment-json-file", "move.json").returncode == 0
    assert until(lambda: site.state(METADATA)[METADATA][0][2] == [1], 30) and two.term() == 0
    two.configure("log.local.retention.bytes=1")
    assert two.start(60) and site.create("t", assigned=[(2, 1)], **{k: v for k, v in TIERED.items() if k != "local.retention.bytes"}) == 0
    assert site.in_sync(["t"], 2)
    site.fill("t", 0, 25)
    assert until(lambda: [int(p.stem) for p in Path(two.data).glob("t-0/*.log")] == [20], 30) and two.term() == one.term() == 0
    folder = Path(one.data, f"{METADATA}-0")
    shutil.copytree(folder, "earlier")
    assert one.start(60)
    configure(site, "t", "remote.storage.enable=false remote.log.delete.on.disable=true")
    assert until(lambda: not segments("t"), 30)
    configure(site, "t", "remote.storage.enable=true remote.log.copy.disable=true local.retention.bytes=-2")
    assert one.term() == 0
    roll_back(one, folder)
    assert one.start(60) and two.start(60) and site.in_sync(["t"], 2) and one.term() == 0 and one.start(60)
    assert until(lambda: site.state("t")["t"][0][1] == 2, 30)
    eventually(check, "the log starts after the deleted records", lambda: offset(site, "t", EARLIEST), 20)
    check.equal("and is readable", site.read("t"), records(20, 25))


def copy_again(site):
    """Disables tiering with the deletion of the four segments, and enables it again."""
    for change, objects in ("true", 12), ("false remote.log.delete.on.disable=true", 0), ("true", 12):
        configure(site, "t", f"remote.storage.enable={change}")
        assert until(lambda: len(segments("t")) == objects, 30)
        time.sleep(1)  # for the last record in the metadata


@pytest.mark.parametrize("disabled_before", [False, True])
def test_lost_deletion_and_lost_log(check, disabled_before):
    """The deleted segments reach further than the second copies, so the metadata offers one of them to continue from."""
    site = start_site(lines=[ONE_SHARD])
    folder = Path(site[1].data, f"{METADATA}-0")
    site.add_topic("t")
    configure(site, "t", "local.retention.bytes=-2")
    site.fill("t", 0, 45)
    if disabled_before:
        copy_again(site)
    assert until(lambda: len(segments("t")) == 12, 30)
    restart(site, lambda: shutil.copytree(folder, "earlier"))
    copy_again(site)

    def lose():
        roll_back(site[1], folder)
        for path in store.glob(f"p/t-*/0/{30:020}-*"):  # as if it had not been copied again yet
            path.unlink()
        shutil.rmtree(Path(site[1].data, "t-0"))
    restart(site, lose)
    logs(check, "the leader continues from the last second copy", site, "continues from remote storage at offset 30")
    check.equal("and serves its records", site.read("t"), records(0, 30))


def test_second_copy_is_not_discarded(check):
    """A broker's clock has dated the discard object after the second copies, and the store lacks one of them for a while."""
    site = start_site(lines=[ONE_SHARD])
    site.add_topic("t")
    configure(site, "t", "local.retention.bytes=-2")
    site.fill("t", 0, 45)
    copy_again(site)
    manifest = next(store.glob(f"p/t-*/0/{30:020}-*.rsm-manifest"))

    def lose():
        end, later_ms = 40, int(time.time() + 3600) * 1000
        next(store.glob("**/0.discarded.json")).write_text(
            json.dumps({"version": 1, "endOffset": end, "copiedMs": later_ms, "crc32c": crc32c(struct.pack(">qq", end, later_ms))}))
        shutil.move(manifest, "away")
        shutil.rmtree(Path(site[1].data, "t-0"))
    restart(site, lose)
    logs(check, "the leader waits for it", site, "Put the segment back")
    shutil.move("away", manifest)
    logs(check, "and continues from it", site, "continues from remote storage at offset 40")


@pytest.mark.parametrize("complete", [True, False])
def test_lost_deletion_of_the_newest_segment(check, complete):
    """The catalog has the last claim, and lists a segment that the store lacks, as with an incomplete copy of the bucket."""
    site = start_site(lines=[ONE_SHARD])
    folder, known = Path(site[1].data, f"{METADATA}-0"), Path(site[1].data, "rookery-remote-claims")
    claims = store / "p/rookery/claims"
    for topic in "older", "t":
        site.add_topic(topic)
        fill(site, topic, 0, 25)
    time.sleep(2)  # for the claim after the last copy
    restart(site, lambda: (shutil.copytree(folder, "earlier"), shutil.copy(known, "known"), shutil.copytree(claims, "claims")))
    site.leader("t").delete_records("t", {0: 20})
    assert until(lambda: not segments("t"), 30)

    def lose():
        roll_back(site[1], folder)
        shutil.rmtree(claims)
        shutil.move("claims", claims), shutil.move("known", known)
        if not complete:
            shutil.rmtree(next(store.glob("p/older-*")))
    restart(site, lose)
    if complete:
        says(check, "the broker keeps the store", tool(site, "--take-ownership"), 0, "already owns")
        fill(site, "t", 25, 35)
        check.equal("and copies again", site.read("t"), records(20, 35))
    else:
        logs(check, "another topic shows that the store is incomplete", site, "only an earlier state")


def test_log_start_is_recorded_without_controllers(check):
    """A later leader learns from it which transactions a segment may not know."""
    site = start_site(lines=[ONE_SHARD, "broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=200"], roles={1: "broker", 2: "controller"})

    def recorded():
        header = b"rookery.log.start\x10" + struct.pack(">q", 5)
        return sum(path.read_bytes().count(header) for path in Path(site[1].data, f"{METADATA}-0").glob("*.log"))
    site.add_topic("t")
    fill(site, "t", 0, 15)
    with site.leader("t") as c:
        assert c.delete_records("t", {0: 5})[0] == (0, 5)
    fill(site, "t", 15, 25)
    before = recorded()
    site[2].kill(), time.sleep(4)
    fill(site, "t", 25, 35)
    check("the next copy has it too", recorded() > before)


def test_late_put(check):
    site = start_site(lines=[ONE_SHARD])
    site.add_topic("t")
    fill(site, "t", 0, 15)
    late = next(store.glob("p/t-*/0/*.log"))
    late.with_name("notes.txt").write_text("not a broker's")
    with site[1].conn(60) as c:
        assert c.delete_topic("t") == 0
    logs(check, "the topic is swept", site, "0.json from remote storage")
    late.write_bytes(b"late")
    eventually(check, "an object that arrives after its deletion is deleted again", lambda: segments("t"), ["notes.txt"])
