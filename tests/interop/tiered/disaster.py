"""disaster.py FOLDER SECONDS: see the script `disaster`."""
import json
import re
import shutil
import signal
import struct
import sys
import time
import urllib.request
from pathlib import Path

from cluster import CLUSTER, ROOKERY, ROOT, sh
from ledger import Reader, Writer
from minio import Minio
from node import Report
from raw import string
from tiered_site import Site
from tiers import AIVEN, EARLIEST, LATEST, METADATA, alter, array, describe, list_offset
from waiting import until

folder, outage_s, report = Path(sys.argv[1]), int(sys.argv[2]), Report("tiered disaster")
MIB, KAFKA_STORAGE_ERROR, TOPIC_CONFIG = 1 << 20, 56, 1
ORDERS, EXPIRING = [("orders", i) for i in range(3)], ("expiring", 0)
ALL, TOPICS = [*ORDERS, EXPIRING], ["orders", "expiring"]
CONFIGS = {"remote.storage.enable": "true", "segment.bytes": MIB, "local.retention.bytes": MIB, "retention.ms": 86400000}
CATCH_UP_S = 120 + outage_s


def check(what, got, want):
    report.check(what, got == want, "" if got == want else f"{got!r:.400} instead of {want!r:.400}")


def eventually(what, probe, want, seconds=120):
    check(what, want if until(lambda: probe() == want or time.sleep(0.2), seconds) else probe(), want)


def new_site(name, cluster_id):
    """The rate limit makes an upload last long enough to be interrupted."""
    return Site(folder / name, folder / "unused", 3, cluster_id, [
        *store.settings(), f"rsm.config.storage.backend.class={AIVEN}.storage.s3.S3Storage", "remote.log.manager.task.interval.ms=500",
        "remote.log.manager.task.retry.backoff.ms=500", f"rsm.config.upload.rate.limit.bytes.per.second={8 * MIB}"])


def metric(member, series):
    """The sum of the series that start so."""
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{member.addr}:9644/metrics", timeout=30) as page:
        return sum(float(line.split()[-1]) for line in page.read().decode().splitlines() if line.startswith(series))


def offsets(which):
    def ask(p):
        with site.leader(*p) as c:
            return list_offset(c, p[0], which, p[1])
    return {p: until(lambda: (got := ask(p)).error == 0 and got).offset for p in ALL}


def local_start(member, p):
    return min(int(path.stem) for path in Path(member.data, "%s-%d" % p).glob("*.log"))


def stored(s3, p):
    """The offset ranges of a partition's manifests, without asking a broker."""
    bodies = [s3.get(key) for key in s3.keys(f"p/{p[0]}-") if key.endswith("manifest") and key.split("/")[2] == str(p[1])]
    return sorted((m["startOffset"], m["endOffset"] + 1) for m in (json.loads(b)["remoteLogSegmentMetadata"] for b in bodies if b))


def stored_end(s3, p, start):
    """The first offset from start on that the bucket lacks."""
    for first, end in stored(s3, p):
        start = end if first <= start < end else start
    return start


def rejoin(member):
    """Starts a killed node, and waits until it leads its partition of orders again."""
    assert member.start(120) and site.in_sync([*TOPICS, METADATA]), member.words()[-2000:]
    with member.conn(60) as c:
        c.call(43, 0, array([string("orders") + array([struct.pack(">i", i) for _, i in ORDERS])]) + struct.pack(">i", 30000))
    assert until(lambda: all(leader == replicas[0] for _, leader, replicas, _ in site.state("orders")["orders"]))


def traffic_flows():
    ends = {p: end + 100 for p, end in writer.ends.items()}
    return until(lambda: writer.reached(ends) and tail.reached(ends), 15)


def await_tiering(what, ends):
    eventually(what, lambda: [(m.id, p) for m in site.up() for p in ALL if local_start(m, p) <= ends[p]], [], CATCH_UP_S)


def compare(what, reader, expected, starts, ends):
    until(lambda: reader.reached(ends) or reader.errors, CATCH_UP_S)
    check(f"{what}: the consumer reports no error", reader.stop().errors, [])
    for p, got in reader.records.items():
        want = {at: record for at, record in expected[p].items() if starts[p] <= at < ends[p]}
        wrong = sorted({at for at, _ in got.items() ^ want.items()})
        report.check(f"{what}: {p[0]}-{p[1]} has exactly the {len(want)} acknowledged records from offset {starts[p]} on",
                     want and not wrong, f"{len(wrong)} differ: {wrong[:5]}" if wrong else "")


def manual(option):
    """Runs the manual's first command with this option. A failure raises an exception."""
    words = re.search(rf"^rookery (tiered-storage .*{option}.*)", Path(ROOT, "doc/tiered-storage.md").read_text(), re.M)[1]
    return sh(ROOKERY, *words.split(), cwd=site[1].folder, timeout=CATCH_UP_S)


def check_bucket(when):
    said = manual("--check --verify")
    report.check(f"{when}, the bucket passes its check", re.search(r"checked: [1-9].*Problems: 0\.", said), said.strip()[-600:])


def definitions():
    with site[1].conn(60) as c:
        return {topic: ([len(replicas) for _, _, replicas, _ in site.state(topic)[topic]],
                        {key: value for key, (value, _, source, *_) in describe(c, topic).items() if source == TOPIC_CONFIG})
                for topic in TOPICS}


def kill_leaders():
    for m in site.members:
        assert until(lambda: metric(m, "rookery_remote_active_copies"))
        m.kill()
        report.check(f"node {m.id} is killed during a copy: producing and reading continue", traffic_flows())
        await_tiering("the other nodes continue its copying", dict(writer.ends))
        rejoin(m)
        report.check("it rebuilds its replicas from the store", metric(m, 'rookery_remote_operations_total{operation="rebuild"}') >= len(ORDERS))


def endure(state, cause, message):
    """One half of the outage."""
    began, counter = time.monotonic(), f'rookery_remote_failures_total{{cause="{cause}"}}'
    flowing = traffic_flows()
    with site.leader(*ORDERS[1]) as c:
        codes = set()
        until(lambda: codes.add(c.fetch("orders", 0, 1, 500, min_bytes=1)[0]) or codes - {0})
    check(f"the store {state}: a read of history gets a retriable error", codes - {0}, {KAFKA_STORAGE_ERROR})
    eventually(f"every node counts the cause {cause}", lambda: [m.id for m in site.members if not metric(m, counter)], [])
    eventually("every node logs it", lambda: [m.id for m in site.members if not re.search(f"WARN.*[Rr]emote.*({message})", m.words())], [])
    while flowing and time.monotonic() < began + outage_s / 2:
        flowing = traffic_flows()
    report.check(f"producing and local reads continue for {time.monotonic() - began:.0f} s", flowing and traffic_flows())


def outage():
    """Returns a consumer of history that started during the outage."""
    assert traffic_flows() and store.keys("p/deleted-") and until(lambda: metric(site[1], "rookery_remote_active_copies"))
    store.process.send_signal(signal.SIGSTOP)
    with site.leader(*ORDERS[0]) as c:
        check("deletions and config changes are accepted without the store",
              (c.delete_records("orders", {0: 2500}), c.delete_topic("deleted"), alter(c, "orders", "max.message.bytes=2000000")[0]),
              ({0: (0, 2500)}, 0, 0))
    history = Reader(site.bootstrap(), ORDERS)
    endure("hangs", "timeout", "timed out|did not respond")
    store.stop()
    site[1].kill()
    report.check("a leader is killed during the outage: producing and reading continue", traffic_flows())
    rejoin(site[1])
    endure("is dead", "unreachable", f"{store.host}:{store.port}: .*[Cc]onnect")
    check("every node's problem gauge is set", [metric(m, "rookery_remote_problem") for m in site.members], [1] * 3)
    hidden = Minio(store.folder, store.port + 1).start()  # The brokers do not know this port.
    local, starts = {p: max(local_start(m, p) for m in site.members) for p in ALL}, offsets(EARLIEST)
    check("no replica has deleted a record that the bucket lacks", [p for p in ALL if local[p] > stored_end(hidden, p, starts[p])], [])
    check("only DeleteRecords has moved a log start of orders", [starts[p] for p in ORDERS], [2500, 0, 0])
    hidden.stop()
    return history


def recover(history):
    ends, began = dict(writer.ends), time.monotonic()
    store.start()
    await_tiering("the store is back: copying and local retention catch up", ends)
    print(f"# catching up took {time.monotonic() - began:.0f} s", flush=True)
    eventually("the deleted topic's objects are removed", lambda: store.keys("p/deleted-"), [])
    eventually("retention passes the outage's records", lambda: offsets(EARLIEST)[EXPIRING] > ends[EXPIRING], True)
    starts = offsets(EARLIEST)
    eventually("segments below the log start are removed",
               lambda: [(p, end) for p in (ORDERS[0], EXPIRING) for _, end in stored(store, p) if end <= starts[p]], [])
    eventually("the problem gauges clear", lambda: [metric(m, "rookery_remote_problem") for m in site.members], [0] * 3)
    check_bucket("under load")
    with site[1].conn(60) as c:  # From here on, the log start stays where it is.
        assert alter(c, "expiring", f"retention.bytes={1 << 40}")[0] == 0
    await_tiering("tiering continues", dict(writer.ends))
    check("every record was acknowledged", writer.stop().errors, [])
    compare("following the end", tail, writer.records, dict.fromkeys(ALL, 0), writer.ends)
    compare("history, begun during the outage", history, writer.records, starts, writer.ends)
    compare("after retention", Reader(site.bootstrap(), [EXPIRING]), writer.records, offsets(EARLIEST), writer.ends)


def destroy_and_restore():
    global site
    starts, defined = offsets(EARLIEST), definitions()
    check("no node has logged an error", [line for m in site.members for line in m.errors() if "retriable error" not in line], [])
    site.close()
    for m in site.members:
        shutil.rmtree(m.data, ignore_errors=True)
    site = new_site("second", sh(ROOKERY, "storage", "random-uuid").strip())
    ends = {p: stored_end(store, p, starts[p]) for p in ALL}
    print(f"# records that were not copied yet: {[writer.ends[p] - ends[p] for p in ALL]}", flush=True)
    check("a new cluster restores the topics", manual("--restore").splitlines()[-1], "Topics restored: 2. Already present: 0. Refused: 0.")
    check("with their partitions, replication factors and configs", definitions(), defined)
    check("with their log start offsets", offsets(EARLIEST), starts)
    check("up to the last copied record", offsets(LATEST), ends)
    compare("restored", Reader(site.bootstrap(), ALL), writer.records, starts, ends)
    assert site.in_sync(TOPICS)
    more = Writer(site.bootstrap(), ALL)
    await_tiering("the new cluster tiers new records", ends)
    check("all of them were acknowledged", more.stop().errors, [])
    check_bucket("after the restore")
    site[1].kill()
    compare("old and new records, without node 1", Reader(site.bootstrap(), ALL),
            {p: writer.records[p] | more.records[p] for p in ALL}, starts, more.ends)


store = Minio(folder / "minio").start()
site = new_site("first", CLUSTER)
assert site.create("orders", assigned=[[1, 2, 3], [2, 3, 1], [3, 1, 2]], retention_bytes=-1, **CONFIGS) == 0
assert site.create("expiring", retention_bytes=8 * MIB, **CONFIGS) == 0 and site.in_sync(TOPICS)
site.add_topic("deleted")
site.fill("deleted", 0, 35)
writer, tail = Writer(site.bootstrap(), ALL), Reader(site.bootstrap(), ORDERS)
kill_leaders()
recover(outage())
destroy_and_restore()
