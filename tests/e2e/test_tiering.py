"""Tiered storage with a directory as the object store. Ten records fill a segment."""
import ctypes
import os
import re
import select
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import CLUSTER, ROOKERY
from node import metric
from raw import batch, last_offset, values_of
from tiered_site import records
from tiering_lib import eventually, open_transaction, store
from tiers import EARLIEST, LARGEST, LOCAL, METADATA, PENDING, TIERED
from waiting import until

BASE_MS = int(time.time() * 1000) - 100_000
HTTP_PORT = 9644
HTTP = f"rookery.http.listeners=:{HTTP_PORT}"


@pytest.fixture
def begin(start_cluster):
    def start(count, *lines):
        store.mkdir()
        topics = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
        cluster = start_cluster(["rookery"] * count, flat=True, lines=[
            "remote.log.storage.system.enable=true", f"rsm.config.storage.root={store.absolute()}",
            "rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
            "remote.log.manager.task.interval.ms=100", "remote.log.manager.task.retry.backoff.ms=50", "remote.fetch.max.wait.ms=200",
            "rookery.remote.topic.delete.delay.ms=0",
            "rlmm.config.remote.log.metadata.topic.num.partitions=3", *(f"{t}.replication.factor={count}" for t in topics), *lines])
        assert cluster.in_sync([METADATA], count)
        return cluster
    return start


def command(member, *words):
    got = subprocess.run([ROOKERY, *words, "--bootstrap-server", f"{member.addr}:9092"], capture_output=True, text=True, timeout=60)
    assert got.returncode == 0, got
    return got.stdout


def configure(member, topic, configs):
    command(member, "configs", "--alter", "--entity-type", "topics", "--entity-name", topic, "--add-config", configs)


def create(cluster, topic, replicas=(1,), **configs):
    configs = {"remote_storage_enable": "true", "internal_segment_bytes": 1750, "local_retention_bytes": 1, **configs}
    assert cluster.create(topic, assigned=[replicas], **configs) == 0 and cluster.in_sync([topic], len(replicas))


def value(offset):
    return b"%0100d" % offset


def fill(c, topic, start, end):
    for i in range(start, end):
        assert c.produce(topic, batch([value(i)], now=BASE_MS + (1000 if i == 27 else i)))[:2] == (0, i)


def read(c, topic, start=0):
    """The records up to the high watermark, through retriable errors."""
    got, deadline = [], time.monotonic() + 30
    while time.monotonic() < deadline:
        code, high, data = c.fetch(topic, start, max_bytes=700)
        if code not in (0, 6, 9, 56) or (code == 0 and start >= high):
            break
        if data:
            got += [x for x in values_of(data) if x[0] >= start]
            start = last_offset(data) + 1
    return got


def offset(c, topic, timestamp):
    wanted = [{"name": topic, "partitions": [{"timestamp": timestamp}]}]
    got = c.ask("list_offsets", 11, replica_id=-1, topics=wanted, timeout_ms=30000)["topics"][0]["partitions"][0]
    return got["offset"] if got["error_code"] == 0 else f"error {got['error_code']}"


def objects(topic, suffix="log"):
    """os.walk ignores folders that vanish."""
    return sorted(Path(at, name) for at, _, names in os.walk(store) for name in names
                  if Path(at).parent.name.startswith(topic + "-") and name.endswith(suffix))


def starts(topic):
    return [int(path.name[:20]) for path in objects(topic)]


def restart(connect, member, stop):
    stop()
    assert member.start(60) and member.cluster.in_sync(["t"], len(member.cluster.members))
    return connect(member, timeout=60)


def reading(cluster, node, connect, check):
    c = connect(node, timeout=60)
    create(cluster, "t")
    fill(c, "t", 0, 45)
    eventually(check, "closed segments are copied, and deleted locally",
               lambda: [offset(c, "t", x) for x in (EARLIEST, LOCAL, TIERED, PENDING)], [0, 40, 39, 40])
    check.equal("the store has each segment once", starts("t"), [0, 10, 20, 30])
    check.equal("a consumer reads remote and local records", read(c, "t"), records(0, 45))
    check.equal("timestamps are found", [offset(c, "t", BASE_MS + x) for x in (0, 13, 42, 2000)], [0, 13, 27, -1])
    check.equal("the largest timestamp may be remote", offset(c, "t", LARGEST), 27)
    check.equal("clients cannot change the metadata topic",
                (c.produce(METADATA, batch([b"x"]))[0], c.delete_records(METADATA, {0: 0})[0][0], c.delete_topic(METADATA)), (29, 17, 44))
    configure(node, METADATA, "retention.bytes=0,retention.ms=1")
    time.sleep(0.3)
    check.equal("history survives a restart, whatever the metadata topic's retention", read(restart(connect, node, node.term), "t"), records(0, 45))
    check.equal("history survives a crash", read(restart(connect, node, node.kill), "t"), records(0, 45))
    node.term()
    epochs = next(Path().glob("*/t-0/leader-epoch-checkpoint"))
    epochs.unlink()
    c = restart(connect, node, node.term)
    check.equal("history survives the loss of the epoch checkpoint", read(c, "t"), records(0, 45))
    other = Path("data" if epochs.parts[-3] == "more" else "more").absolute()
    c.ask("alter_replica_log_dirs", 1, dirs=[{"path": str(other), "topics": [{"name": "t", "partitions": [0]}]}])
    eventually(check, "a tiered partition moves to another log directory", (other / "t-0").exists, True)
    check.equal("history survives the move", read(restart(connect, node, node.kill), "t"), records(0, 45))


def transactions(cluster, node, connect, check):
    c = connect(node, timeout=60)
    create(cluster, "x")
    fill(c, "x", 0, 12)
    abort = open_transaction(c, "x", value(12))
    fill(c, "x", 13, 35)
    eventually(check, "an open transaction holds back copying", lambda: (offset(c, "x", LOCAL), starts("x")), (10, [0]))
    abort()
    for where, end, local in ("local", 36, 30), ("remote", 55, 50):
        assert until(lambda: c.end("x") == 36)
        fill(c, "x", 36, end)
        assert until(lambda: offset(c, "x", LOCAL) == local)
        want = [i for i in range(end) if i not in (12, 35)]
        got = command(node, "console-consumer", "--topic", "x", "--partition", "0", "--offset", "0", "--isolation-level",
                      "read_committed", "--max-messages", str(len(want)))
        check.equal(f"read_committed skips a remote record whose abort marker is {where}", list(map(int, got.split())), want)
    command(node, "configs", "--alter", "--entity-type", "groups", "--entity-name", "g", "--add-config",
            "share.auto.offset.reset=earliest,share.isolation.level=read_committed")
    got = command(node, "console-share-consumer", "--topic", "x", "--group", "g", "--max-messages", str(len(want)))
    check.equal("so does a share group", list(map(int, got.split())), want)


def faults(cluster, node, connect, check):
    c = restart(connect, node, node.term)
    for start, suffix, pos in (0, "log", 100), (10, "log", 7), (20, "rsm-manifest", 1), (30, "log", 15):
        path = objects("t", suffix)[start // 10]
        good = path.read_bytes()
        path.write_bytes(good[:pos] + bytes([good[pos] ^ 1]) + good[pos + 1:])
        eventually(check, f"a wrong bit in byte {pos} of a .{suffix} is not served", lambda: c.fetch("t", start)[::2], (56, b""))
        path.write_bytes(good)
        c = restart(connect, node, node.term)
    store.rename("away")
    fill(c, "t", 45, 65)
    eventually(check, "an outage is a retriable error", lambda: c.fetch("t", 0)[0], 56)
    check.equal("local records stay and are served meanwhile", (offset(c, "t", LOCAL), read(c, "t", 40)), (40, records(40, 65)))
    assert c.delete_topic("x") == 0
    c = restart(connect, node, node.kill)
    Path("away").rename(store)
    eventually(check, "a topic's deletion is finished after an outage and a crash", lambda: objects("x", ""), [])
    eventually(check, "copying resumes", lambda: (offset(c, "t", LOCAL), read(c, "t")), (60, records(0, 65)))
    (store / "rookery/owner").write_text("another")
    eventually(check, "another cluster on the prefix is reported", lambda: "belongs to cluster" in node.words(), True)
    fill(c, "t", 65, 75)
    time.sleep(0.3)
    check.equal("nothing is copied to its prefix", starts("t")[-1], 50)
    if len(list(store.glob("rookery/**/*.firm"))) == 1:
        (store / "rookery/owner").unlink()
    else:  # A renewal was under way. Without the owner object, its claim could have gone to an empty mount point.
        (store / "rookery/owner").write_text(CLUSTER)


def deletion(cluster, node, connect, check):
    c = connect(node, timeout=60)
    check.equal("DeleteRecords inside a remote segment", (c.delete_records("t", {0: 15}), c.fetch("t", 14)[0]), ({0: (0, 15)}, 1))
    eventually(check, "only whole segments below it are deleted", lambda: starts("t"), [10, 20, 30, 40, 50, 60])
    interrupted = Path(f"{objects('t')[0]}.rookery-partial")  # as a crash during an upload leaves it
    interrupted.mkdir()
    (interrupted / "0123456789abcdef").touch()
    configure(node, "t", "retention.bytes=5000")
    eventually(check, "retention.bytes counts both tiers", lambda: (offset(c, "t", EARLIEST), starts("t")), (40, [40, 50, 60]))
    configure(node, "t", "retention.ms=1000")
    eventually(check, "retention.ms empties an idle partition", lambda: (offset(c, "t", EARLIEST), objects("t", "")), (75, []))
    create(cluster, "u", local_retention_bytes=-2)
    fill(c, "u", 0, 45)
    assert until(lambda: offset(c, "u", TIERED) == 39)
    objects("u")[0].unlink()
    configure(node, "u", "remote.storage.enable=false,remote.log.delete.on.disable=true")
    eventually(check, "disabling deletes the objects", lambda: objects("u", ""), [])
    configure(node, "u", "remote.storage.enable=true,local.retention.bytes=1")
    eventually(check, "enabling copies them again", lambda: (offset(c, "u", LOCAL), read(c, "u")), (40, records(0, 45)))
    configure(node, "u", "remote.storage.enable=false")
    eventually(check, "disabling raises the log start to the local start", lambda: offset(c, "u", EARLIEST), 40)
    eventually(check, "and leaves the evidence of that", lambda: len(list(store.glob("**/0.discarded.json"))), 1)
    assert c.delete_topic("t") == c.delete_topic("u") == 0
    interrupted_claim = re.compile(r"/claims/.*\.rookery-partial$")  # by the kill above; see doc/reference/tiered-storage.md
    eventually(check, "only the owner and its claim remain", lambda: sorted(
        n.split(".")[-1] for at, _, names in os.walk(store) if not interrupted_claim.search(at) for n in names), ["firm", "owner"])


def mutation_quota(cluster, node, connect, check):
    def restore(name):
        return connect(node, timeout=60).ask("restore_topic", 0, name=name, topic_id=name * 16, num_partitions=20,
                                             replication_factor=1)["error_code"]
    command(node, "configs", "--alter", "--entity-type", "clients", "--entity-default", "--add-config", "controller_mutation_rate=0.1")
    check.equal("RestoreTopic obeys the controller mutation quota", [restore(b"a"), restore(b"b")], [0, 89])


def test_single(scratch, begin, connect, check):
    """Copying, reading, lookups, restarts, faults of the store, both retentions, disabling and deletion."""
    cluster = begin(1, f"log.dirs={scratch}/data,{scratch}/more", "group.share.min.heartbeat.interval.ms=100",
                    "group.share.heartbeat.interval.ms=100", "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")
    for part in reading, transactions, faults, deletion, mutation_quota:
        part(cluster, cluster[1], connect, check)
    check.equal("the node stops cleanly", cluster.term(), [0])


def test_large(begin, connect, check):
    """Segments of several blocks through a small cache; copy lag and quotas."""
    cache_bytes = 12 << 20
    cluster = begin(1, f"rookery.remote.cache.bytes={cache_bytes}", HTTP)
    node, filler = cluster[1], batch([os.urandom(100_000)], now=BASE_MS)
    c = connect(node, timeout=60)
    create(cluster, "t", internal_segment_bytes=10 << 20)
    for i in range(330):
        assert c.produce("t", batch([value(i)], now=BASE_MS + i) if i % 50 == 0 else filler, acks=1)[0] == 0
    assert until(lambda: offset(c, "t", LOCAL) > 300)
    check.equal("timestamps are found in any block", [offset(c, "t", BASE_MS + i - 1) for i in range(50, 301, 50)], list(range(50, 301, 50)))
    got, cached = [], 0
    while len(got) < 330:
        got += values_of(until(lambda: c.fetch("t", len(got))[2]), crcs=False)
        cached = max(cached, metric(HTTP_PORT, "rookery_remote_cache_bytes"))
    check.equal("every block is served", got == [(i, value(i) if i % 50 == 0 else filler[-100_001:-1]) for i in range(330)], True)
    check.equal("the cache keeps its limit", 0 < cached <= cache_bytes, True)

    def quota(kind, rate):
        command(node, "configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config",
                f"remote.log.manager.{kind}.max.bytes.per.second={rate}")
    quota("fetch", 1)
    until(lambda: c.fetch("t", 1)[2], 1)
    check.equal("above the fetch quota, only local records are served", (c.fetch("t", 1)[::2], len(read(c, "t", 329))), ((0, b""), 1))
    create(cluster, "q", local_retention_bytes=-2, remote_copy_lag_ms=-1, remote_copy_lag_bytes=2000)
    quota("copy", 1)
    fill(c, "q", 0, 45)
    time.sleep(0.3)
    check.equal("the copy quota holds back segments", len(starts("q")) <= 1, True)
    quota("copy", 1 << 40)
    assert until(lambda: offset(c, "q", TIERED) >= 29)
    time.sleep(0.3)
    check.equal("remote.copy.lag.bytes holds back the newest", starts("q"), [0, 10, 20])


def lose_metadata(node):
    node.term()
    for path in Path(node.data).glob(METADATA + "-*"):
        shutil.rmtree(path)
    Path(node.data, "rookery-remote-metadata").unlink(missing_ok=True)


def test_lost(begin, connect, check):
    """The topic __remote_log_metadata loses its records."""
    cluster = begin(1, "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")
    node, end = cluster[1], 400  # more objects than one page of a listing
    c = connect(node, timeout=60)
    create(cluster, "t", internal_segment_bytes=200)
    fill(c, "t", 0, end)
    assert until(lambda: offset(c, "t", LOCAL) == end - 1, 120)
    assert c.delete_records("t", {0: 5}) == {0: (0, 5)} and until(lambda: starts("t")[0] == 5)
    configure(node, METADATA, "retention.bytes=0,retention.ms=1")
    time.sleep(0.5)
    check.equal("retention configs delete no metadata", [c.fetch(METADATA, 0, partition=i)[0] for i in range(3)], [0] * 3)
    lose_metadata(node)
    store.rename("away")
    c = restart(connect, node, node.term)
    time.sleep(1)
    check.equal("lost metadata does not raise the log start", (offset(c, "t", EARLIEST), c.fetch("t", 5)[0] in (0, 9)), (5, True))
    Path("away").rename(store)
    eventually(check, "the segments are recovered from the store", lambda: f"recovered {end - 6} remote segments" in node.words(), True)
    check.equal("their records are served, also after a crash", read(restart(connect, node, node.kill), "t", 5), records(5, end))
    lose_metadata(node)
    indexes = objects("t", "indexes")[0]
    indexes.rename("indexes")
    c = restart(connect, node, node.term)
    assert until(lambda: f"recovered {end - 7} remote segments" in node.words(), 60)
    time.sleep(0.3)
    check.equal("an incomplete segment does not pass for a deleted one", offset(c, "t", EARLIEST), 5)
    Path("indexes").rename(indexes)
    check.equal("once repaired, it is recovered at the next start", read(restart(connect, node, node.term), "t", 5), records(5, end))


def test_guards(begin, connect, check):
    """Configs that would cost remote records."""
    cluster = begin(1, "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")
    node = cluster[1]
    c = connect(node, timeout=60)
    create(cluster, "t")
    configure(node, METADATA, "cleanup.policy=compact")
    fill(c, "t", 0, 45)
    eventually(check, "the metadata topic ignores cleanup.policy", lambda: offset(c, "t", LOCAL), 40)
    create(cluster, "s")
    for i in range(15):
        assert c.produce("s", batch([value(i)], now=BASE_MS + {2: 900, 7: 800}.get(i, i)))[0] == 0
    assert until(lambda: offset(c, "s", LOCAL) == 10) and c.delete_records("s", {0: 4}) == {0: (0, 4)}
    check.equal("the largest timestamp is found in a partly deleted segment", offset(c, "s", LARGEST), 7)
    assert cluster.create("d", assigned=[(1,), (1,)], remote_storage_enable="true", internal_segment_bytes=200) == 0
    assert cluster.in_sync(["d"], 1) and all(c.produce("d", batch([value(0)]), partition=1)[0] == 0 for _ in range(3))
    assert c.produce("d", batch([b"a", b"b"]))[0] == 0
    check.equal("DeleteRecords for several partitions", c.delete_records("d", {0: 1, 1: 2}), {0: (0, 1), 1: (0, 2)})
    node.configure("rsm.config.storage.root=", "rsm.config.storage.backend.class=")
    c = restart(connect, node, node.term)
    time.sleep(0.5)
    check.equal("a broker without its store keeps the log start", (offset(c, "t", EARLIEST), c.fetch("t", 0)[0]), (0, 56))
    check.equal("it still guards the metadata topic",
                (c.produce(METADATA, batch([b"x"]))[0], c.delete_records(METADATA, {0: 0})[0][0], c.delete_topic(METADATA)), (29, 17, 44))
    node.configure(f"rsm.config.storage.root={store.absolute()}")
    check.equal("with the store, the history is back", read(restart(connect, node, node.term), "t"), records(0, 45))


def at_once(connect, node, work, topics):
    """Runs work on one connection for each topic. Returns the results, and the highest use of the memory budget."""
    peaks, conns = [], [connect(node, timeout=60) for _ in topics]
    with ThreadPoolExecutor(len(topics)) as pool:
        jobs = [pool.submit(work, *pair) for pair in zip(conns, topics)]
        while not peaks or not all(job.done() for job in jobs):
            peaks.append(metric(HTTP_PORT, "rookery_memory_used_bytes"))
    return [job.result() for job in jobs], max(peaks)


def test_memory(begin, connect, check):
    """Many readers with a small memory budget."""
    budget, topics = 32 << 20, [f"m{i}" for i in range(40)]
    cluster = begin(1, f"queued.max.request.bytes={budget}", f"socket.request.max.bytes={budget}", HTTP,
                    "remote.log.reader.threads=100000", "remote.log.manager.copier.thread.pool.size=100000")
    node = cluster[1]
    c = connect(node, timeout=60)
    for topic in topics:
        create(cluster, topic)
        fill(c, topic, 0, 35)
    assert until(lambda: all(offset(c, topic, LOCAL) == 30 for topic in topics), 60)
    assert until(lambda: metric(HTTP_PORT, "rookery_memory_used_bytes") < 6 << 20, 30)
    idle, remote_bytes = metric(HTTP_PORT, "rookery_memory_used_bytes"), len(topics) * 30 * len(value(0))
    got, peak = at_once(connect, node, lambda c, t: (offset(c, t, BASE_MS + 13), read(c, t)), topics)
    check.equal("concurrent readers finish with a small budget", got, [(13, records(0, 35))] * len(topics))
    peak = max(peak, metric(HTTP_PORT, "rookery_memory_used_bytes"))  # The samples can miss the downloads, but not the cache.
    check("their downloads are counted, and stay within it", idle + remote_bytes <= peak < budget, f"{peak:.0f} bytes")
    create(cluster, "t", internal_segment_bytes=5 << 20, index_interval_bytes=0)  # a time index of 360 KiB
    for i in range(31_000):
        assert c.produce("t", batch([value(i)], now=BASE_MS + i), acks=1)[0] == 0
    assert until(lambda: offset(c, "t", LOCAL) > 0, 60)
    got, peak = at_once(connect, node, lambda c, t: {offset(c, t, BASE_MS + 100) for _ in range(10)}, ["t"] * 200)
    check("so do 200 lookups by timestamp", got == [{100}] * 200 and peak < budget, f"{peak:.0f} bytes")
    eventually(check, "the memory is returned", lambda: metric(HTTP_PORT, "rookery_memory_used_bytes") < 6 << 20, True)


def stays_closed(node, topic):
    """Whether nothing opens the partition's folder or files during ten task intervals and a scrape."""
    libc, in_open = ctypes.CDLL(None), 0x20
    with os.fdopen(libc.inotify_init(), "rb") as events:
        assert libc.inotify_add_watch(events.fileno(), bytes(Path(node.data, topic + "-0")), in_open) >= 0
        metric(HTTP_PORT, "rookery_memory_used_bytes")
        return not select.select([events], [], [], 1)[0]


def test_idle(begin, connect, check):
    """A closed log is opened only when there is work."""
    cluster = begin(1, "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", HTTP)
    node = cluster[1]
    c = connect(node, timeout=60)
    create(cluster, "t")
    fill(c, "t", 0, 25)
    assert until(lambda: offset(c, "t", LOCAL) == 20)
    check("an idle log stays closed", until(lambda: stays_closed(node, "t"), 30), "")
    fill(c, "t", 25, 35)
    eventually(check, "it is copied again after an append", lambda: starts("t"), [0, 10, 20])
    age_ms = int(time.time() * 1000) - BASE_MS
    configure(node, "t", f"local.retention.ms={age_ms + 1500}")
    eventually(check, "local retention wakes it", lambda: starts("t"), [0, 10, 20, 30])
    configure(node, "t", f"retention.ms={age_ms + 3000}")
    eventually(check, "so does total retention", lambda: starts("t"), [])


def test_three(begin, connect, check):
    """A follower's rebuild and its leadership."""
    cluster = begin(3)
    create(cluster, "t", (1, 2, 3))
    c = connect(cluster[1], timeout=60)
    fill(c, "t", 0, 5)
    cluster[2].term()
    once = batch([value(5)], *c.producer_id(), 0)
    assert c.produce("t", once)[:2] == (0, 5)
    fill(c, "t", 6, 45)

    def segments(member):
        return [int(path.stem) for path in Path(member.data, "t-0").glob("*.log")]
    eventually(check, "leader and follower delete copied segments", lambda: segments(cluster[1]) + segments(cluster[3]), [40, 40])
    c = restart(connect, cluster[2], cluster[2].term)
    check.equal("a follower that was away skips the remote records",
                (segments(cluster[2]), "offsets 0 to 39 are in remote storage" in cluster[2].words()), ([40], True))
    check.equal("it serves them to consumers", read(c, "t"), records(0, 45))
    assert cluster.in_sync([METADATA])
    cluster[1].kill()
    eventually(check, "as leader, it recognizes a retry of a remote batch", lambda: c.produce("t", once)[:2], (0, 5))
    fill(c, "t", 45, 65)
    eventually(check, "it continues to copy", lambda: (offset(c, "t", LOCAL), read(c, "t")), (60, records(0, 65)))
    check.equal("the former leader rejoins", read(restart(connect, cluster[1], cluster[1].kill), "t"), records(0, 65))
    assert c.delete_topic("t") == 0
    eventually(check, "deleting the topic deletes its objects", lambda: objects("t", ""), [])
