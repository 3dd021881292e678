"""Tiered storage after local losses, and with a store or a leader that refuses requests. Ten records of 170 bytes fill a segment."""
import json
import os
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from cluster import BROKER, CONTROLLER, ROOT, Cluster, Member
from minio import ACCESS_KEY, BUCKET, SECRET_KEY
from mock_s3 import MockS3, error
from raw import batch
from tiered_site import METADATA, TIERED, Site, records, settings
from tiering_lib import eventually, offset, says, site_with, span_segments_with_transaction, start_site, store, suggested, tool
from tiers import EARLIEST
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
BATCH_BYTES, NOT_LEADER, STORAGE_ERROR = 170, 6, 56
RESTORE = ["--restore", "--topics", "t", "--partition", "0", "--accept-loss"]
ONE_COPY = ["min.insync.replicas=1", "transaction.state.log.min.isr=1", "rlmm.config.remote.log.metadata.topic.min.isr=1"]


def described(site, topic, field):
    got = site.run("tiered-storage", "--describe", "--json", "--topics", topic)
    return next((p[field] for p in json.loads(got.stdout or "{}").get("partitions", [])), None)


def configure(site, topic, configs):
    assert site.run("configs", "--alter", "--topic", topic, "--add-config", configs).returncode == 0


def create(site, topic, replicas=(1,), **configs):
    assert site.create(topic, assigned=[replicas], **{**TIERED, **configs}) == 0 and site.in_sync([topic], len(replicas))


def offloaded(site, topic, end):
    return until(lambda: described(site, topic, "local_start") == end, 20)


def serving(site, *topics):
    assert site.in_sync(topics, 1)
    return until(lambda: all(described(site, t, "status") not in (None, "restoring", "loading") for t in topics), 20)


def remove_folders(site, *patterns):
    site.term()
    for path in [p for m in site.members for pattern in patterns for p in Path(m.data).glob(pattern)]:
        shutil.rmtree(path) if path.is_dir() else path.unlink()


def test_folder(connect, check):
    """The only replica loses its folder, also together with the remote metadata."""
    site = start_site(lines=ONE_COPY)
    for topic in "t", "x", "expired", "empty":
        create(site, topic)
    span_segments_with_transaction(site, connect(site[1], timeout=60), "x")
    for topic, start in ("t", 15), ("expired", 45):
        site.fill(topic, 0, 45)
        assert offloaded(site, topic, 40) and site.leader(topic).delete_records(topic, {0: start})[0] == (0, start)
    assert until(lambda: {json.loads(p.read_text())["logStartOffset"] for p in store.glob("p/rookery/*/0.json")} >= {15, 45}, 20)
    remove_folders(site, "t-0", "x-0", "expired-0")
    assert site.start() and serving(site, "t", "x", "expired")
    check.equal("the log continues from the store, with its log start", site.read("t"), records(15, 40))
    check.equal("the broker logs it", "t-0: this leader had no log, so it continues from remote storage at offset 40" in site[1].words(), True)
    check.equal("a log whose records were all deleted keeps its offset", site.leader("expired").end("expired"), 45)
    got = site.run("console-consumer", "--topic", "x", "--partition", "0", "--offset", "0", "--isolation-level", "read_committed",
                   "--max-messages", "9", "--timeout-ms", "10000")
    check.equal("a transaction whose marker was lost is aborted", got.stdout.encode().split(), [value for _, value in records(1, 10)])
    site.fill("t", 40, 65)
    check.equal("copying continues", (offloaded(site, "t", 60), site.read("t")), (True, records(15, 65)))
    says(check, "the store passes the check", tool(site, "--check", "--verify"), 0, "Problems: 0")

    check.equal("a partition that never had a record starts at 0", serving(site, "empty") and site.leader("empty").produce("empty", batch([b"x"]))[:2], (0, 0))

    remove_folders(site, "t-0", METADATA + "-*", "rookery-remote-metadata")
    store.rename("away")
    assert site.start() and site.term() == [0]  # the next start finds no sign of the loss
    assert site.start() and site.in_sync(["t"], 1)
    eventually(check, "a leader without a log waits for the store", lambda: "the partition is offline" in described(site, "t", "status"), True)
    check.equal("and refuses records meanwhile", site.leader("t").produce("t", batch([b"x"]))[0], NOT_LEADER)
    Path("away").rename(store)
    eventually(check, "the history is found without the remote metadata too", lambda: site.leader("t").fetch("t", 59)[:2], (0, 60))
    check.equal("all of it is served", site.read("t"), records(15, 60))


def test_folder_without_descriptor(check):
    """Only the later segments show that the earlier ones were deleted."""
    site = start_site(lines=ONE_COPY)
    create(site, "t")
    site.fill("t", 0, 15)
    assert site.term() == [0] and site.start() and serving(site, "t")  # no remaining record has the first epoch
    site.fill("t", 15, 25)
    assert offloaded(site, "t", 20) and site.leader("t").delete_records("t", {0: 20})[0] == (0, 20)
    assert until(lambda: not list(store.glob("p/t-*/0/*0000000010-*")), 30)
    site.fill("t", 25, 45)
    assert offloaded(site, "t", 40)
    remove_folders(site, "t-0", METADATA + "-*", "rookery-remote-metadata")
    next(store.glob("p/rookery/*/0.json")).unlink()
    assert site.start() and serving(site, "t")
    check.equal("the log starts where the uploader's did", offset(site, "t", EARLIEST), 20)
    check.equal("the rest is served", site.read("t"), records(20, 40))


def test_empty(check):
    """An empty partition fails over while the remote metadata is not writable."""
    site = start_site(3, lines=["min.insync.replicas=1", "rlmm.config.remote.log.metadata.topic.min.isr=3"])
    topics = {"moves": (3, 1), "stays": (1, 3)}
    for topic, replicas in topics.items():
        create(site, topic, replicas)
    time.sleep(1.5)  # the followers' first fetches are answered
    site[3].term()
    assert until(lambda: site.state("moves")["moves"][0][1] == 1, 20)
    for topic in topics:
        until(lambda: site.leader(topic).fetch(topic, 0)[0] == 0, 10)
        check.equal(f"an empty partition whose leader {topic} accepts records", site.leader(topic).produce(topic, batch([b"x"]))[:2], (0, 0))


def test_stuck(check):
    """A lost folder whose remote segments are all gone."""
    site = start_site(lines=ONE_COPY)
    create(site, "t")
    site.fill("t", 0, 45)
    assert offloaded(site, "t", 40)
    remove_folders(site, "t-0")
    for path in list(store.glob("p/t-*/0/*")):
        path.unlink()
    assert site.start() and site.in_sync(["t", METADATA], 1)
    restore = ["--restore", "--topics", "t", "--partition", "0"]
    assert until(lambda: "LOSS" in tool(site, *restore, "--dry-run").stdout, 20)
    says(check, "the loss must be accepted", tool(site, *restore), 1, "starts at offset 40 and ends at offset 40", "LOSS: the offsets 30 to 39")
    check.equal("the partition is offline", site.leader("t").produce("t", batch([b"x"]))[0], NOT_LEADER)
    says(check, "the history is given up", tool(site, *restore, "--accept-loss"), 0, "t-0 is restored")
    site.term()
    assert site.start() and serving(site, "t")
    site.fill("t", 40, 55)
    check.equal("the log continues at its end", (offloaded(site, "t", 50), site.read("t")), (True, records(40, 55)))


def test_files(check):
    """A log loses its files, but keeps its log start."""
    site = start_site(lines=ONE_COPY)
    for topic, start in ("t", 15), ("expired", 45):
        create(site, topic)
        site.fill(topic, 0, 45)
        assert offloaded(site, topic, 40) and site.leader(topic).delete_records(topic, {0: start})[0] == (0, start)
    remove_folders(site, "t-0/*.log", "t-0/*index")
    assert site.start() and until(lambda: "accept-log-loss" in site[1].words(), 20)
    site.term()
    subprocess.run(site[1].command("storage", "accept-log-loss", "-c", site[1].properties), check=True, capture_output=True)
    assert site.start() and serving(site, "t", "expired")
    check.equal("the log continues from the store", site.read("t"), records(15, 40))
    check.equal("an expired log keeps its end", [site.leader(t).produce(t, batch([b"x"]))[:2] for t in ("t", "expired")], [(0, 40), (0, 45)])
    remove_folders(site, "t-0/*.log", "t-0/*index", METADATA + "-*", "rookery-remote-metadata", "rookery-manifest.*")
    assert site.start() and until(lambda: "Restart the node" in site[1].words())
    site.term()
    assert site.start() and serving(site, "t")
    check.equal("the store is searched if the remote metadata is lost too", site.read("t"), records(15, 40))


def test_relapse(check):
    """A restore of the bucket names the history that it leaves out."""
    site = start_site(lines=ONE_COPY)
    create(site, "t")
    site.fill("t", 0, 45)
    assert offloaded(site, "t", 40)
    remove_folders(site, "t-0")
    site.start_over(t=[b"n" * 100] * 15)
    assert site.start() and site.in_sync(["t", METADATA], 1) and offloaded(site, "t", 10)
    assert tool(site, "--restore", "--topics", "t", "--partition", "0", "--accept-loss").returncode == 0
    site.term()
    next(store.glob("p/rookery/*/0.restored.json")).unlink()  # as after the crash of an earlier release
    new = start_site(name="new", cluster_id="AAAAAAAAAAAAAAAAAAAAAg", lines=ONE_COPY)
    says(check, "a restore that would leave out the longer history is refused", tool(new, "--restore", "--take-ownership"), 1,
         "LOSS: the segment with the offsets 30 to 39 is left out")


def test_behind(check):
    """Damage that a stopped replica may or may not have."""
    site = start_site(3, lines=[*ONE_COPY, "rookery.scrub.bytes.per.second=0"])
    create(site, "t", (1, 3), **{"remote.log.copy.disable": "true", "local.retention.bytes": -2})
    site.fill("t", 0, 5)
    site[3].term()
    site.fill("t", 5, 45)
    flip(site[1], "t", 10, 3 * BATCH_BYTES + 100)
    configure(site, "t", "remote.log.copy.disable=false,local.retention.bytes=1")
    eventually(check, "an old fetch offset does not show what a replica lacks", lambda: "offsets 13 to 13 are repaired" in described(site, "t", "status"), True)
    site[3].start(60)
    eventually(check, "a new one does", lambda: described(site, "t", "local_start"), 40)


def test_abandoned(check):
    """A history that the log has replaced is reported, and restored with --restore --partition."""
    site = start_site(2, lines=ONE_COPY)
    for topic, replicas in ("t", (1, 2)), ("untouched", (1,)):
        create(site, topic, replicas)
        site.fill(topic, 0, 45)
        assert offloaded(site, topic, 40)
    remove_folders(site, "t-0", "untouched-0")
    newer = [(i, b"n" * 100) for i in range(15)]
    site.start_over(t=[value for _, value in newer], untouched=[b"n"])
    assert site.start() and site.in_sync(["t", METADATA], 2) and offloaded(site, "t", 10)

    def doctor():
        return site.run("cluster", "doctor", "--only", "tiering", "--sample", "0")
    says(check, "--describe shows the history", site.run("tiered-storage", "--describe"), 0, r"\nt .*abandoned history at offsets 0 to 39")
    says(check, "--check fails", tool(site, "--check"), 1, "abandoned +t-0, offsets 0 to 39")
    says(check, "the doctor reports it", doctor(), 1, "abandoned history of .*t-0")
    says(check, "its command shows the plan", suggested(site, NAME="t", INDEX="0"), 1, "LOSS: the offsets 0 to 14")
    says(check, "a restore of the topic claims no success", tool(site, "--restore", "--topics", "t"), 1, "--partition 0")
    restore, loss = ["--restore", "--topics", "t", "--partition", "0"], "LOSS: the offsets 0 to 14 of the current log"
    says(check, "the topic must be named", tool(site, "--restore", "--partition", "0"), 1, "requires --restore, and --topics")
    says(check, "and be only one", tool(site, "--restore", "--partition", "0", "--topics", ".*"), 1, "but 2 match")
    says(check, "the loss must be accepted", tool(site, *restore), 1, loss, "--accept-loss")
    says(check, "a dry run names it", tool(site, *restore, "--accept-loss", "--dry-run"), 0, loss, "ends at offset 40")
    check.equal("these changed nothing", site.read("t"), newer)
    says(check, "the partition is restored", tool(site, *restore, "--accept-loss"), 0, "t-0 is restored")
    check.equal("it has its history", site.read("t"), records(0, 40))
    check.equal("each replica has saved the removed records", [sum(p.stat().st_size for p in Path(m.data).glob("t-0/*.cut")) >= 5 * BATCH_BYTES
                                                              for m in site.members], [True, True])
    says(check, "the check passes", tool(site, "--check", "--verify", "--topics", "t"), 0, "Problems: 0")
    says(check, "there is nothing more to restore", tool(site, *restore), 0, "is restored already, and has no abandoned history")
    check.equal("the other topic is as it was", site.read("untouched"), [(0, b"n")])
    site.fill("t", 40, 55)
    assert offloaded(site, "t", 50)
    site.term()
    assert site.start() and site.in_sync(["t"], 2)
    check.equal("it survives a restart", site.read("t"), records(0, 55))
    next(store.glob(f"p/untouched-*/0/{30:020}-*.indexes")).unlink()
    next(store.glob(f"p/untouched-*/0/{0:020}-*.log")).unlink()
    says(check, "unusable segments are left out, and named", tool(site, "--restore", "--topics", "untouched", "--partition", "0", "--accept-loss"),
         0, "LOSS: the offsets 30 to 39 have an unusable segment", "0 to 9 lie before the restored log", "is restored")
    check.equal("the log then has the others", site.read("untouched"), records(10, 30))


def replace_log(site, count):
    """The topic t loses its log, and gets new records while the brokers have no store."""
    remove_folders(site, "t-0")
    site.start_over(t=[b"n" * 100] * count)
    assert site.start() and site.in_sync(["t"], 2)


def diverged(nodes, **configs):
    """The topic t on nodes 1 and 2 has 15 new records, and an abandoned history of 40."""
    site = start_site(nodes, lines=ONE_COPY)
    create(site, "t", (1, 2), **configs)
    site.fill("t", 0, 45)
    assert offloaded(site, "t", 40)
    replace_log(site, 15)
    assert site.in_sync([METADATA], nodes) and offloaded(site, "t", 10)
    leader = site.state("t")["t"][0][1]
    return site, site[leader], site[3 - leader]


def test_unfinished(check):
    """--restore --partition fails on the leader's disk."""
    site, leader, follower = diverged(2)
    configure(site, "t", "retention.bytes=3000")
    eventually(check, "the plan names the restored records that would expire",
               lambda: "LOSS: the offsets 0 to 19 of the restored log would expire" in tool(site, *RESTORE, "--dry-run").stdout, True)
    configure(site, "t", "retention.bytes=-1")
    obstacle = Path(leader.data, "t-0", "rebuild-epochs.tmp.tmp")
    obstacle.mkdir()
    says(check, "a restore fails", tool(site, *RESTORE, "--timeout", "3"), 1, "not confirmed")
    check.equal("both replicas keep their records", [p for m in (leader, follower) for p in Path(m.data).glob("t-0/*.cut")], [])
    check.equal("the leader no longer serves the former log", leader.conn().produce("t", batch([b"x"]))[0], NOT_LEADER)
    obstacle.rmdir()
    says(check, "a repeated command succeeds", tool(site, *RESTORE), 0, "t-0 is restored")
    check.equal("with the requested history", site.read("t"), records(0, 40))


def test_repeated(check):
    """--restore --partition is run again when both histories are abandoned."""
    site, leader, _ = diverged(2)
    Path(leader.data, "t-0", "rebuild-epochs.tmp.tmp").mkdir()
    says(check, "the restore fails", tool(site, *RESTORE, "--timeout", "3"), 1, "not confirmed")
    point = until(lambda: next(store.glob("p/rookery/*/0.restored.json"), None))
    point.unlink()
    point.mkdir()  # an earlier release would not have stored it
    replace_log(site, 1)
    assert site.in_sync([METADATA], 2) and serving(site, "t")
    first_history = sorted(store.glob("p/t-*/0/*.indexes"), key=lambda path: path.stat().st_mtime_ns)[:4]
    hidden = {path: path.with_suffix(".hidden") for path in first_history}
    for path, aside in hidden.items():
        path.rename(aside)
    says(check, "if its history is unusable, the plan names that loss", tool(site, *RESTORE, "--dry-run"), 0,
         "LOSS: the offsets 0 to 39 are not restored as an earlier command has requested")
    for path, aside in hidden.items():
        aside.rename(path)
    point.rmdir()
    says(check, "a repeated command keeps to its history", tool(site, *RESTORE), 0, "ends at offset 40", "t-0 is restored")
    check.equal("the log has that history", site.read("t"), records(0, 40))


def test_eligible(check):
    """--restore --partition waits for a replica in the ELR."""
    site, _, follower = diverged(3, **{"min.insync.replicas": 2})
    follower.term()
    says(check, "a restore waits for a replica in the ELR", tool(site, *RESTORE, "--timeout", "4"), 1, "not confirmed")
    eventually(check, "the store has recorded it already", lambda: len(list(store.glob("p/rookery/*/0.restored.json"))), 1)
    assert follower.start(60) and site.in_sync(["t"], 2)
    says(check, "it is confirmed when that replica has followed", tool(site, *RESTORE), 0, "t-0 is restored")
    create(site, "alone", (follower.id,))
    site.fill("alone", 0, 15)
    assert offloaded(site, "alone", 10)
    follower.term()
    says(check, "a partition without a leader is not checked", tool(site, "--check", "--topics", "alone"), 1, "unchecked +alone-0")


def flip(member, topic, segment, pos):
    with open(Path(member.data, f"{topic}-0/{segment:020}.log"), "r+b") as f:
        byte = os.pread(f.fileno(), 1, pos)[0]
        os.pwrite(f.fileno(), bytes([byte ^ 0x10]), pos)


def first_served(site, topic, offset):
    """The base offset of the first batch, or the negated error."""
    code, _, data = site.leader(topic).fetch(topic, offset)
    return int.from_bytes(data[:8], "big") if data else -code


def test_damage(check):
    """Damaged bytes in local segments, with and without another replica."""
    site = start_site(3, lines=[*ONE_COPY, "rookery.scrub.bytes.per.second=0"])
    places = {"record": 3 * BATCH_BYTES + 100, "offset": 3 * BATCH_BYTES + 6, "length": 3 * BATCH_BYTES + 10,
              "first": 100, "last": 10 * BATCH_BYTES - 1}
    paused = {"remote.log.copy.disable": "true", "local.retention.bytes": -2}
    damaged = {}
    pairs = {"pair": (1, 2), "waits": (1, 3), "expires": (1, 3)}
    for topic in [*places, "epoch", "deleted", *pairs]:
        create(site, topic, pairs.get(topic, (1,)), **paused)
        site.fill(topic, 0, 45)
    assert site.leader("deleted").delete_records("deleted", {0: 18})[0] == (0, 18)
    site[3].term()
    for topic in [*places, "epoch", "deleted", *pairs]:
        flip(site[1], topic, 10, 3 * BATCH_BYTES + 15 if topic == "epoch" else places.get(topic, places["record"]))
        damaged[topic] = Path(site[1].data, f"{topic}-0/{10:020}.log").read_bytes()
        configure(site, topic, "remote.log.copy.disable=false,local.retention.bytes=1")
    eventually(check, "copying waits for a replica that is down", lambda: "offsets 13 to 13 are repaired" in described(site, "waits", "status"), True)
    configure(site, "expires", "retention.bytes=3000")
    eventually(check, "retention does not", lambda: (described(site, "expires", "log_start"), described(site, "expires", "local_start")), (20, 40))
    for topic, pos in places.items():
        lost = 10 + pos // BATCH_BYTES
        eventually(check, f"a damaged {topic} byte does not stop the copying", lambda: described(site, topic, "local_start"), 40)
        eventually(check, "only that batch is refused", lambda: [first_served(site, topic, at) for at in range(9, 21)],
                   [-STORAGE_ERROR if at == lost else at for at in range(9, 21)])
        check.equal("the store has its bytes", [p.read_bytes() for p in store.glob(f"p/{topic}-*/0/{10:020}-*.log")], [damaged[topic]])
    check.equal("the manifest repairs an epoch", (offloaded(site, "epoch", 40), site.read("epoch")), (True, records(0, 45)))
    check.equal("damage below the log start costs nothing", (offloaded(site, "deleted", 40), site.read("deleted")), (True, records(18, 45)))
    check.equal("another replica repairs it", (offloaded(site, "pair", 40), site.read("pair")), (True, records(0, 45)))
    site[3].start(60)
    check.equal("nothing is lost when that replica is back", (offloaded(site, "waits", 40), site.read("waits")), (True, records(0, 45)))
    says(check, "the store passes the check", tool(site, "--check", "--verify"), 0, "Problems: 0")


def test_follower_behind_damage(check):
    """Local retention would keep the damaged segment, which a new replica cannot fetch."""
    site = start_site(2, lines=ONE_COPY)
    create(site, "t", **{"remote.log.copy.disable": "true", "local.retention.bytes": -2})
    site.fill("t", 0, 45)
    flip(site[1], "t", 10, 3 * BATCH_BYTES + 100)
    Path("move.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1, 2]}]}))
    assert site.run("reassign-partitions", "--execute", "--reassignment-json-file", "move.json").returncode == 0
    configure(site, "t", "remote.log.copy.disable=false")
    check.equal("the new replica catches up", bool(site.in_sync(["t"], 2)), True)
    check.equal("later segments stay local", described(site, "t", "local_start"), 20)
    eventually(check, "only that batch is refused", lambda: [first_served(site, "t", at) for at in (0, 12, 13, 14)], [0, 12, -STORAGE_ERROR, 14])


def test_hole(check):
    """The leader has lost a segment that its follower has."""
    site = start_site(2, lines=ONE_COPY)
    create(site, "t", (1, 2), **{"remote.log.copy.disable": "true", "local.retention.bytes": -2})
    site.fill("t", 0, 45)
    site[1].term()
    for path in Path(site[1].data, "t-0").glob(f"{20:020}.*"):
        path.unlink()
    site[1].remove_manifest()  # or the replica would be replaced
    Path(site[1].data, "t-0", f"{0:020}.contiguous").touch()  # 0.9.0's record that the log has no deliberate gap
    assert site[1].start(60) and site.in_sync(["t"], 2)
    assert site.run("leader-election", "--election-type", "preferred", "--topic", "t", "--partition", "0").returncode == 0
    configure(site, "t", "remote.log.copy.disable=false,local.retention.bytes=1")
    eventually(check, "copying waits", lambda: "has lost the records just below offset 30" in described(site, "t", "status"), True)
    site[1].term()
    check.equal("the other replica still has the records", until(lambda: site.state("t")["t"][0][1] == 2) and site.read("t"), records(0, 45))


def test_denied(check):
    """A bucket that denies writes."""
    s3 = MockS3()
    os.environ.update(AWS_ACCESS_KEY_ID=ACCESS_KEY, AWS_SECRET_ACCESS_KEY=SECRET_KEY, AWS_EC2_METADATA_DISABLED="true")
    site = start_site(lines=["rsm.config.storage.root=", f"rsm.config.storage.s3.bucket.name={BUCKET}",
                             f"rsm.config.storage.s3.endpoint.url={s3.url}", "rsm.config.storage.s3.region=us-east-1",
                             "remote.log.manager.task.interval.ms=20"])

    def recorded():
        with site[1].conn() as c:
            return sum(c.end(METADATA, i) for i in range(3))

    def deny(pattern):
        s3.fault = lambda q: error(403, "AccessDenied") if q.command in ("PUT", "DELETE") and re.search(pattern, q.path) else None
    create(site, "t")
    site.fill("t", 0, 15)
    assert offloaded(site, "t", 10)
    for what, pattern, most, end in ("all writes", "", 3, 35), ("only segments", r"\.(log|indexes|rsm-manifest)", 16, 55):
        time.sleep(0.5)  # the owner renews its claim after the last copy
        before = recorded()
        deny(pattern)
        site.fill("t", end - 20, end)
        time.sleep(2)
        added = recorded() - before
        check(f"a bucket that denies {what} for 100 intervals adds few records", 0 < added <= most, f"{added} records")
        s3.fault = lambda _: None
        check.equal("copying resumes afterwards", (offloaded(site, "t", end - 5), site.read("t")), (True, records(0, end)))
    eventually(check, "the failed copies are deleted", lambda: described(site, "t", "remote_segments") * 3 == sum("/t-" in k for k in s3.objects), True)


@pytest.mark.long
def test_paused(check):
    """The cause is reported during a long back-off.

    The pause after the seventh failed copy is 16 s. A single failure is reported for 10.5 s.
    """
    s3 = MockS3()
    s3.fault = lambda q: q.command == "PUT" and q.path.endswith(".log") and error(403, "AccessDenied")
    site = site_with(s3, "remote.log.manager.task.interval.ms=250")
    create(site, "t")
    site.fill("t", 0, 15)
    assert until(lambda: len({path for path, *_ in list(s3.seen) if path.endswith(".log")}) >= 7)
    time.sleep(12)
    check.equal("--describe names the cause between two attempts", "AccessDenied" in described(site, "t", "status"), True)
    says(check, "so does the doctor", site.run("cluster", "doctor", "--only", "tiering", "--sample", "0"), 1, "AccessDenied")
    s3.fault = lambda _: None
    assert until(lambda: described(site, "t", "local_start") == 10)
    eventually(check, "until a copy has succeeded", lambda: described(site, "t", "status"), "ok")


class Broker(Member):
    """Brokers authenticate to each other as User:broker. The test is ANONYMOUS, a super user."""

    def configure(self, *extra):
        super().configure(*extra)
        listeners = f"PLAINTEXT://{self.addr}:{BROKER},BROKERS://{self.addr}:9095"
        with open(self.properties, "a") as f:
            f.write(f"""listeners={listeners},CONTROLLER://{self.addr}:{CONTROLLER}
advertised.listeners={listeners}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,BROKERS:SASL_PLAINTEXT
inter.broker.listener.name=BROKERS
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.brokers.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
username="broker" password="secret" user_broker="secret";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
""")


class SecuredSite(Site):
    member = Broker

    def __init__(self):
        Cluster.__init__(self, os.getcwd(), ["rookery"] * 2, flat=True,
                         lines=[*settings(store.absolute()), *ONE_COPY, "offsets.topic.replication.factor=2"])
        self.format()
        assert self.start()

    def grant(self, operations, *resource):
        words = [word for operation in operations for word in ("--operation", operation)]
        assert self.run("acls", "--add", "--allow-principal", "User:broker", *words, *resource).returncode == 0


def add_replica():
    """The brokers have the manual's ACLs. The topic t has remote segments, and gets a second replica."""
    site = SecuredSite()
    row = re.search(r"^\| Brokers \| (.*?) \| (.*?) \|", Path(ROOT, "doc/tiered-storage.md").read_text(), re.M)
    site.grant(row[1].split(", "), "--cluster")
    site.grant(row[2].split(", "), "--topic", METADATA)
    create(site, "t")
    site.fill("t", 0, 45)
    assert offloaded(site, "t", 40)
    Path("move.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1, 2]}]}))
    site.run("reassign-partitions", "--execute", "--reassignment-json-file", "move.json")
    return site


def test_acls(check):
    """A new replica joins with the manual's ACLs."""
    site = add_replica()
    check.equal("a new replica joins", site.in_sync(["t"], 2, 20), True)


def test_below_log_start(check):
    """A restore names the stored records that the current log's start excludes."""
    site = diverged(2)[0]
    check("nothing is excluded at first", "below the log start" not in tool(site, *RESTORE, "--dry-run").stdout)
    assert until(lambda: site.leader("t").delete_records("t", {0: 15})[0] == (0, 15), 20)
    assert until(lambda: not list(store.glob(f"p/t-*/0/{0:020}-*")), 20)
    says(check, "the loss must be accepted", tool(site, *RESTORE[:-1]), 1, "LOSS: the offsets 10 to 14 of the history are still stored", "--accept-loss")
