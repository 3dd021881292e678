"""No local segment is deleted without proof that its remote copy is intact. Ten records fill a segment."""
import itertools
import json
import os
import re
import shutil
from pathlib import Path

import pytest

import mock_s3
from mock_s3 import MockS3, error, page
from raw import batch, crc32c
from tiered_site import TIERED, records
from tiering_lib import configure, offset, open_transaction, site_with, start_site, store, tool
from tiers import LOCAL, TIERED as COPIED, alter, list_offset
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")


def flip(pos):
    return lambda data: data[:pos] + bytes([data[pos] ^ 1]) + data[pos:][1:]


def moves_to_store(site, topic):
    return until(lambda: offset(site, topic, LOCAL) == 10, 20) and site.read(topic) == records(0, 15)


def test_uploads(check):
    """A mock S3 that ignores checksums damages uploads, or omits objects from its listings."""
    s3 = MockS3()
    site = site_with(s3)
    s3.fault = lambda q: "list-type" in q.path and "unlisted" in q.path and page([])
    site.add_topic("unlisted")
    site.fill("unlisted", 0, 15)
    until(lambda: offset(site, "unlisted", LOCAL) > 0 or "listing omits" in site[1].words(), 20)
    check.equal("a store whose listings omit objects is refused", (offset(site, "unlisted", LOCAL), "listing omits" in site[1].words()), (0, True))
    s3.fault = lambda _: None
    check.equal("until it lists them", moves_to_store(site, "unlisted"), True)
    for topic, suffix, change in (("bit", "log", flip(100)), ("short", "log", lambda data: data[:-1]), ("long", "log", lambda data: data + b"x"),
                                  ("index", "indexes", flip(-3)), ("manifest", "manifest", lambda data: data.replace(b'Id":1', b'Id":3'))):
        damaged = []

        def damage(key, body):
            if not (key.startswith(f"p/{topic}-") and key.endswith(suffix)):
                return body
            damaged.append(key)
            return change(body)
        s3.damage = damage
        site.add_topic(topic)
        site.fill(topic, 0, 15)
        until(lambda: len(damaged) > 1 or offset(site, topic, LOCAL) > 0, 20)
        check.equal(f"{topic}: a damaged upload is no copy", [offset(site, topic, x) for x in (LOCAL, COPIED)], [0, -1])
        s3.damage = lambda _, body: body
        check.equal(f"{topic}: an intact one follows", moves_to_store(site, topic), True)
    check.equal("the log has the cause", "the store accepted the object, but returns other bytes" in site[1].words(), True)
    once, s3.damage = [flip(30)], lambda key, body: once.pop()(body) if key.endswith("/0.json") and once else body
    known = set(s3.objects)
    site.add_topic("described")
    site.fill("described", 0, 15)
    check.equal("a damaged descriptor is written again", until(lambda: not once and any(
              key.endswith(".json") and key not in known and b'"partitions"' in body and b'"described"' in body
              for key, body in dict(s3.objects).items()), 5), True)


def rewrite_manifest(path, writer):
    """As that writer would have stored it."""
    manifest = json.loads(path.read_text())
    description = manifest["remoteLogSegmentMetadata"]
    description["rookery"] = {name: description["rookery"][name] for name in ("contiguous", "crc32c")}
    if writer == "kafka":
        del description["rookery"]
    if writer != "current":
        path.write_text(json.dumps(manifest, separators=(",", ":")))


def test_stored(check):
    """Objects are damaged in a directory, also those of an earlier release and of Kafka."""
    site = start_site()
    damages = {"intact": None, "bit": ("log", flip(100)), "long": ("log", lambda data: data + b"x"), "offsets": ("indexes", flip(7)),
               "epochs": ("indexes", flip(-4)), "manifest": ("rsm-manifest", lambda data: data.replace(b'"endOffset":9', b'"endOffset":8'))}
    topics = {f"{writer}.{name}": (writer, damage) for writer in ("current", "earlier", "kafka") for name, damage in damages.items()}

    def objects(topic, suffix):
        return list(store.glob(f"p/{topic}-*/0/*.{suffix}"))
    for topic in topics:
        assert site.create(topic, 1, 1, **{**TIERED, "local.retention.bytes": -2, "index.interval.bytes": 200}) == 0 and site.in_sync([topic], 1)
        site.fill(topic, 0, 15)
    for topic, (writer, damage) in topics.items():
        assert until(lambda: offset(site, topic, COPIED) == 9)
        rewrite_manifest(objects(topic, "rsm-manifest")[0], writer)
        if damage:
            path = objects(topic, damage[0])[0]
            path.write_bytes(damage[1](path.read_bytes()))
        configure(site, topic, "local.retention.bytes=1")
    until(lambda: all(offset(site, topic, LOCAL) == 10 for topic in topics), 30)
    site[1].kill()
    assert site[1].start(60) and site.in_sync(list(topics), 1)
    for topic, (_, damage) in topics.items():
        check.equal(f"{topic}: it is {'copied again' if damage else 'accepted'} before the local deletion, and read after a crash",
                    len(objects(topic, "log")) == 1 + bool(damage) and moves_to_store(site, topic), True)


def stored_objects(topic, suffix="*", start=0):
    return list(store.glob(f"p/{topic}-*/0/{start:020}-*.{suffix}"))


def copy_and_keep(site, topic):
    assert site.create(topic, 1, 1, **{**TIERED, "local.retention.bytes": -2}) == 0 and site.in_sync([topic], 1)
    site.fill(topic, 0, 15)
    assert until(lambda: offset(site, topic, COPIED) == 9, 20)


def test_missing(check):
    """Objects are deleted, or the broker is started with another prefix."""
    site, losses = start_site(), {"records": "log", "indexes": "indexes", "manifest": "rsm-manifest", "all": "*"}
    for topic in *losses, "elsewhere":
        copy_and_keep(site, topic)
    for topic, suffix in losses.items():
        for path in stored_objects(topic, suffix):
            path.unlink()
        configure(site, topic, "local.retention.bytes=1")
    until(lambda: all(offset(site, topic, LOCAL) == 10 for topic in losses), 20)
    for topic in losses:
        check.equal(f"{topic}: a segment that lacks objects is copied again", offset(site, topic, LOCAL) == 10 and site.read(topic), records(0, 15))
    got = tool(site, "--check")
    check.equal("--check calls them replaced", (got.returncode, len(re.findall("^replaced ", got.stdout, re.M)), "delete-records" in got.stdout), (0, 4, False))
    site[1].term()
    site[1].configure("rsm.config.key.prefix=wrong/")
    (store / "wrong/rookery").mkdir(parents=True)
    (store / "wrong/rookery/owner").write_text((store / "p/rookery/owner").read_text())
    assert site[1].start(60) and site.in_sync(["elsewhere"], 1)
    configure(site, "elsewhere", "local.retention.bytes=1")
    assert until(lambda: "shows no sign of it" in site[1].words(), 20)
    until(lambda: offset(site, "elsewhere", LOCAL) > 0, 1.5)
    check.equal("but not to another prefix", (offset(site, "elsewhere", LOCAL), list(store.glob("wrong/elsewhere-*/0/*"))), (0, []))


def test_churn(check):
    """A damaged copy is replaced although the topic's config keeps changing."""
    site, changes = start_site(lines=["remote.log.manager.task.interval.ms=1000"]), itertools.count(10**9)
    copy_and_keep(site, "t")
    [path] = stored_objects("t", "log")
    path.write_bytes(path.read_bytes()[:-1])

    def deleted_after_a_change():
        configure(site, "t", f"local.retention.bytes=1 retention.ms={next(changes)}")
        return offset(site, "t", LOCAL) == 10
    check.equal("a truncated copy is replaced", until(deleted_after_a_change, 10) and site.read("t"), records(0, 15))


def test_skip(check):
    """A new follower skips only intact segments of the leader's local log."""
    site = start_site(3, lines=["follower.fetch.last.tiered.offset.enable=true"])
    starts = {"intact": 40, "damaged": 30, "missing": 20}
    for topic in starts:
        assert site.create(topic, 1, 3, [(1, 2, 3)], **{**TIERED, "local.retention.bytes": 4000}) == 0 and site.in_sync([topic])
    site[3].term()
    for topic in starts:
        site.fill(topic, 0, 45)
    assert until(lambda: all([offset(site, topic, x) for x in (LOCAL, COPIED)] == [20, 39] for topic in starts), 30)
    [path] = stored_objects("damaged", "log", 30)
    path.write_bytes(flip(100)(path.read_bytes()))
    stored_objects("missing", "log", 20)[0].unlink()
    assert site[3].start(60) and site.in_sync(list(starts))
    for topic, start in starts.items():
        check.equal(f"{topic}: the follower fetches from offset {start}", min(int(p.stem) for p in Path(site[3].data, f"{topic}-0").glob("*.log")), start)
    check.equal("it logs the cause", "damaged-0: fetching the records from offset 30 on from the leader" in site[3].words(), True)


def test_straddle(check):
    """A new follower joins although a damaged segment spans the leader's local start."""
    site = start_site(3)
    configs = {**TIERED, "internal.segment.bytes": 3500, "local.retention.bytes": -2, "min.insync.replicas": 1}
    assert site.create("t", 1, 2, [(1, 2)], **configs) == 0 and site.in_sync(["t"], 2)
    site[2].term()
    site.fill("t", 0, 25)
    assert until(lambda: offset(site, "t", COPIED) == 19, 20)
    configure(site, "t", "internal.segment.bytes=1750")
    assert site[2].start(60) and site.in_sync(["t"], 2)
    site[1].term()
    with site[2].conn(60) as c:
        assert until(lambda: alter(c, "t", "local.retention.bytes=2000")[0] == 0)
        assert until(lambda: list_offset(c, "t", LOCAL).offset == 10, 20)
        [path] = stored_objects("t", "log")
        path.write_bytes(flip(3000)(path.read_bytes()))
        assert alter(c, "t", "local.retention.bytes=-2")[0] == 0  # this also ends the leader's proof
    shutil.rmtree(Path(site[1].data, "t-0"))
    assert site[1].start(60)
    check.equal("the follower joins", bool(site.in_sync(["t"], 2)), True)
    check.equal("after the leader has copied its local records again", len(stored_objects("t", "log", 10)), 1)
    configure(site, "t", "local.retention.bytes=1")
    with site[2].conn(60) as c:
        check("the new copy replaces the local segment, and is read",
              until(lambda: list_offset(c, "t", LOCAL).offset >= 20 and records(19, 20)[0][1] in (c.fetch("t", 19)[2] or b""), 20))

    def findings():
        got = tool(site, "--check", "--verify")
        return got.returncode, re.findall(r"^(\w+) +t-0, offsets (\d+ to \d+)", got.stdout, re.M)
    check.equal("--check names only the offsets that were not replaced", findings(), (1, [("damaged", "0 to 9")]))
    site.leader("t").delete_records("t", {0: 10})
    check.equal("a log start past them is enough", (findings(), site.read("t")), ((0, [("replaced", "0 to 19")]), records(10, 25)))


def test_follower(check):
    """Only a follower still has the records of a damaged copy."""
    site = start_site(3)
    assert site.create("t", 1, 3, [(1, 2, 3)], **{**TIERED, "local.retention.bytes": -2}) == 0 and site.in_sync(["t"])
    site.fill("t", 0, 15)
    site[3].term()
    configure(site, "t", "local.retention.bytes=1")
    assert until(lambda: offset(site, "t", LOCAL) == 10, 30)
    [path] = stored_objects("t", "log")
    path.write_bytes(flip(100)(path.read_bytes()))
    assert site[3].start(60)
    check.equal("it copies them again", site.read("t"), records(0, 15))


def site_with_gaps(removed, cleaned=()):
    """The leader and the follower lack these offsets of each topic, in folders that may have been compacted, as Kafka's."""
    site, size = start_site(2), len(batch([records(0, 1)[0][1]]))
    for topic in removed:
        assert site.create(topic, 1, 2, [(1, 2)], **{**TIERED, "remote.log.copy.disable": "true", "local.retention.bytes": -2}) == 0
        assert site.in_sync([topic], 2)
        site.fill(topic, 0, 45)
    site.term()
    for m in site.members:
        m.remove_manifest()
        Path(m.data, "cleaner-offset-checkpoint").write_text(f"0\n{len(cleaned)}\n" + "".join(f"{t} 0 10\n" for t in cleaned))
        for topic, offsets in removed.items():
            folder = Path(m.data, f"{topic}-0")
            (folder / f"{40:020}.contiguous").touch()
            for base in 0, 10, 20:
                path = folder / f"{base:020}.log"
                kept = b"".join(path.read_bytes()[i * size:][:size] for i in range(10) if base + i not in offsets[m.id - 1])
                for other in folder.glob(f"{base:020}.*index" if kept else f"{base:020}.*"):
                    other.unlink()
                if kept:
                    path.write_bytes(kept)
    assert site.start() and site.in_sync(list(removed), 2)
    site.run("leader-election", "--election-type", "preferred", "--all-topic-partitions")
    assert until(lambda: all(parts[0][1] == 1 for parts in site.state(*removed).values()), 30)
    for topic in removed:
        configure(site, topic, "remote.log.copy.disable=false local.retention.bytes=1")
    return site


def test_gaps(check):
    removed = {"lost": (range(20, 30), ()), "inside": ((13, 14), ()), "alike": ((18, 19),) * 2, "compacted": ((10, 13, 19), (10,))}
    site = site_with_gaps(removed)
    for topic, (first, second) in removed.items():
        check(f"{topic}: both replicas delete their segments",
              until(lambda: all(len(list(Path(m.data, f"{topic}-0").glob("*.log"))) == 1 for m in site.members), 60))
        replaced = not second
        check(f"{topic}: the store has the {'follower' if replaced else 'leader'}'s records",
              until(lambda: site.read(topic) == [r for r in records(0, 45) if replaced or r[0] not in first], 20))
        check.equal(f"{topic}: copies", len(stored_objects(topic, "log", 10)), 1 + replaced)


def test_several_gaps(check):
    site = site_with_gaps({"lost": ((13, 14, 19), ()), "cleaned": ((13, 14, 19), ()), "alike": ((13, 19),) * 2}, ["cleaned"])

    def local_start(broker, topic):
        return min(int(p.stem) for p in Path(site[broker].data, f"{topic}-0").glob("*.log"))

    check("a checkpoint or the same gaps allow the deletion",
          until(lambda: local_start(1, "lost") == local_start(2, "cleaned") == local_start(2, "alike") == 40, 60))
    assert until(lambda: "has 2 gaps" in site[2].words() or local_start(2, "lost") > 10, 30)
    check.equal("otherwise the follower keeps its segment", local_start(2, "lost"), 10)
    check.equal("and does not replace the copy", len(stored_objects("lost", "log", 10)), 1)
    plan = Path(site[2].data).parent / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "lost", "partition": 0, "replicas": [2]}]}))
    site.run("reassign-partitions", "--execute", "--reassignment-json-file", str(plan))
    assert until(lambda: site.state("lost")["lost"][0][1] == 2, 30)
    check.equal("as the leader, it serves all records", site.read("lost"), records(0, 45))


@pytest.mark.parametrize("running", [False, True])
def test_loss_on_the_uploader(check, connect, running):
    """An only replica has no other to compare its copies with. Its manifest shows what the files should hold."""
    losses = {"removed": (".log", None), "shortened": (".log", lambda data: data[:len(data) // 2]),
              "unindexed": (".txnindex", None), "misindexed": (".txnindex", flip(-17))}
    site, aborts = start_site(lines=["transaction.state.log.min.isr=1"]), {}
    for topic in *losses, "intact":
        assert site.create(topic, 1, 1, **{**TIERED, "remote.log.copy.disable": "true", "local.retention.bytes": -2}) == 0
        assert site.in_sync([topic], 1)
        with connect(site[1], timeout=60) as c:
            open_transaction(c, topic, b"u" * 100)()
            assert until(lambda: c.end(topic) == 2)
        site.fill(topic, 2, 35)
    site.term()
    if running:
        assert site.start() and site.in_sync(list(losses), 1)
    for topic, (name, change) in losses.items():
        folder = Path(site[1].data, f"{topic}-0")
        path = sorted(folder.glob("*.log"))[1] if name == ".log" else next(folder.glob("*.txnindex"))
        aborts[topic] = next(folder.glob("*.txnindex")).read_bytes()
        path.write_bytes(change(path.read_bytes())) if change else path.unlink()
    if not running:
        assert site.start()
    for topic in *losses, "intact":
        configure(site, topic, "remote.log.copy.disable=false local.retention.bytes=1")
    assert until(lambda: offset(site, "intact", LOCAL) >= 30, 30)
    for topic, (name, _) in losses.items():
        assert until(lambda: f"{topic}-0 is incomplete" in site[1].words() or stored_objects(topic, "indexes"), 30)
        if name == ".log":
            assert until(lambda: f"{topic}-0 is incomplete" in site[1].words(), 30)
            check(f"{topic}: no copy passes the loss", len(list(store.glob(f"p/{topic}-*/0/*.rsm-manifest"))) <= 1)
        else:
            check(f"{topic}: no copy lacks the abort", all(aborts[topic] in p.read_bytes() for p in stored_objects(topic, "indexes")))


def test_aborts(check, connect):
    """Kafka's transaction index has no checksum. Its entry ends with the first, the last and the last stable offset."""
    site = start_site(lines=["transaction.state.log.min.isr=1"])
    changes = {"intact": lambda data: data, "first": flip(-17), "stable": flip(-2), "missing": lambda data: data[:-34]}
    for topic, change in changes.items():
        assert site.create(topic, 1, 1, **{**TIERED, "local.retention.bytes": -2}) == 0 and site.in_sync([topic], 1)
        with connect(site[1], timeout=60) as c:
            open_transaction(c, topic, b"u" * 100)()
            assert until(lambda: c.end(topic) == 2)
        site.fill(topic, 2, 15)
        assert until(lambda: offset(site, topic, COPIED) > 0)
        [indexes], [path] = stored_objects(topic, "indexes"), stored_objects(topic, "rsm-manifest")
        intact = indexes.read_bytes()
        indexes.write_bytes(change(intact))
        rewrite_manifest(path, "kafka")
        manifest = json.loads(path.read_text())
        if topic == "missing":
            manifest["segmentIndexes"]["transaction"] = None
        path.write_text(json.dumps(manifest))
        configure(site, topic, "local.retention.bytes=1")
        assert until(lambda: offset(site, topic, LOCAL) > 0, 30)
        check.equal(f"{topic}: one copy has the right index", [p.read_bytes() for p in stored_objects(topic, "indexes")].count(intact), 1)


def shift_upload_time(manifest, ms):
    text = re.sub(rb'(?<="eventTimestampMs":)\d+', lambda m: b"%d" % (int(m[0]) + ms), manifest).partition(b'"manifestCrc32c":')[0]
    return text + b'"manifestCrc32c":%d}}}' % crc32c(text)


def test_aged(check):
    """An object is damaged at rest, and keeps its ETag."""
    mock_s3.etag = lambda data: f'"{len(data)}"'
    s3 = MockS3()
    site = site_with(s3)

    def keys(topic, suffix):
        return [key for key in list(s3.objects) if key.startswith(f"p/{topic}-") and key.endswith(suffix)]
    for topic, minutes, damaged in ("recent", -50, False), ("old", -61, True), ("future", 61, True):
        assert site.create(topic, 1, 1, **{**TIERED, "local.retention.bytes": -2}) == 0 and site.in_sync([topic], 1)
        site.fill(topic, 0, 15)
        assert until(lambda: offset(site, topic, COPIED) == 9)
        [log], [manifest] = keys(topic, ".log"), keys(topic, "manifest")
        s3.objects[manifest] = shift_upload_time(s3.objects[manifest], minutes * 60_000)
        if damaged:
            s3.objects[log] = flip(100)(s3.objects[log])
        s3.seen.clear()
        configure(site, topic, "local.retention.bytes=1")
        until(lambda: offset(site, topic, LOCAL) == 10, 20)
        downloaded = any(path.endswith(".log") and (h["range"] or "").startswith("bytes=0-") for path, h, _ in list(s3.seen))
        check.equal(f"{topic}: the copy is {'downloaded and replaced' if damaged else 'accepted by its ETag'}",
                    (downloaded, len(keys(topic, ".log")), moves_to_store(site, topic)), (damaged, 1 + damaged, True))


def test_large(check):
    """The reads that verify a large segment fail, and the segment expires."""
    s3, one = MockS3(), batch([os.urandom(100_000)])
    site, failures = site_with(s3, f"rsm.config.storage.s3.multipart.upload.part.size={5 << 20}"), []
    s3.fault = lambda q: (q.headers["range"] or "").startswith(f"bytes={4 << 20}-") and failures and failures.pop()

    def requests(ending):
        return [path for path, *_ in list(s3.seen) if path.endswith(ending)]
    failures += [error(500, "InternalError")] * 4
    assert site.create("t", 1, 1, **{**TIERED, "internal.segment.bytes": 60 * len(one), "local.retention.bytes": -2}) == 0 and site.in_sync(["t"], 1)
    with site.leader("t") as c:
        assert all(c.produce("t", one)[0] == 0 for _ in range(62))
    assert until(lambda: offset(site, "t", COPIED) == 59, 30)
    check.equal("four failures of one read do not discard an upload", (failures, len(requests(".log?uploads="))), ([], 1))
    manifest = next(key for key in list(s3.objects) if key.endswith("manifest"))
    s3.objects[manifest] = shift_upload_time(s3.objects[manifest], -7_200_000)
    failures += [error(500, "InternalError")] * 4
    configure(site, "t", "local.retention.bytes=1")
    assert until(lambda: offset(site, "t", LOCAL) == 60, 30)
    check.equal("nor a proof", (failures, "keeping a local segment" in site[1].words()), ([], False))
    configure(site, "t", "retention.bytes=1")
    check.equal("a finished copy expires", until(lambda: not any(key.endswith((".log", ".indexes")) for key in list(s3.objects)), 30), True)
    check.equal("without a listing of multipart uploads", until(lambda: requests("&uploads="), 0.5) or [], [])


def test_crash(check):
    """A broker is killed during a multipart upload."""
    s3, value = MockS3(), os.urandom(100_000)
    site, one = site_with(s3, f"rsm.config.storage.s3.multipart.upload.part.size={5 << 20}"), batch([value])
    s3.checks, s3.fault = True, lambda q: "partNumber=2" in q.path and "hang"
    assert site.create("t", 1, 1, **{**TIERED, "internal.segment.bytes": 60 * len(one)}) == 0 and site.in_sync(["t"], 1)
    with site.leader("t") as c:
        assert all(c.produce("t", one)[0] == 0 for _ in range(62))
    until(lambda: any("partNumber=2" in path for path, *_ in s3.seen), 20)
    site[1].kill()
    check.equal("a crash leaves an unfinished upload", len(s3.uploads), 1)
    s3.fault = lambda _: None
    assert site[1].start(60) and site.in_sync(["t"], 1)
    check.equal("the segment is copied, and that upload is removed", until(lambda: offset(site, "t", LOCAL) == 60 and not s3.uploads, 30), True)
    check.equal("a checksum that the store has confirmed saves the download",
                {h["range"] for path, h, _ in s3.seen if path.endswith(".log") and h["range"]}, {f"bytes={60 * len(one) - 1}-{60 * len(one)}"})
    with site.leader("t") as c:
        check.equal("the object has the records", until(lambda: c.fetch("t", 55)[2], 20).count(value) > 0, True)
