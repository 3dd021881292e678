"""The operator's tools for tiered storage, with a directory as the object store."""
import json
import os
import re
import subprocess
import urllib.request
from contextlib import contextmanager
from pathlib import Path

import pytest

from cluster import CLUSTER, ROOKERY, ROOT
from minio import ACCESS_KEY, BUCKET, SECRET_KEY, Minio, install
from tiered_site import METADATA, records
from tiering_lib import OTHER_ID, eventually, says, span_segments_with_transaction, start_site, store, suggested, tool
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
root, owner = store / "p", store / "p/rookery/owner"
MANUAL = Path(ROOT, "doc/tiered-storage.md")


def described(site, topic, *fields):
    got = site.run("tiered-storage", "--describe", "--json", "--topics", topic)
    assert got.returncode == 0, got
    return [tuple(p[f] for f in fields) for p in json.loads(got.stdout)["partitions"]]


def tiered(site, topic, partitions=1, **configs):
    """Partition 0 has the offsets 0 to 39 only remotely, and 40 to 44 only locally."""
    site.add_topic(topic, partitions, **configs)
    site.fill(topic, 0, 45)
    assert until(lambda: described(site, topic, "local_start")[0] == (40,) and descriptor(topic).exists(), 30)


def home(topic):
    return next(root.glob(topic + "-*"))


def descriptor(topic):
    return root / "rookery" / home(topic).name[-22:] / "0.json"


def segment(topic, start, suffix):
    return next(home(topic).glob(f"0/{start:020}-*.{suffix}"))


def keys():
    return {Path(at, name) for at, _, names in os.walk(root) for name in names if "/claims/" not in at}


def put(objects):
    """As in any store, a reader sees no partial object."""
    for path, data in objects.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        Path("upload").write_bytes(data)
        Path("upload").replace(path)


def flip(data):
    return data[:-3] + bytes([data[-3] ^ 1]) + data[-2:]


@contextmanager
def changed(path, change):
    data = path.read_bytes()
    put({path: change(data)}) if change else path.unlink()
    yield
    put({path: data})


def damage(check, site):
    says(check, "an intact store passes", tool(site, "--check", "--verify"), 0, r"^Segments checked: 4 \(6800 bytes\). Problems: 0.\n$")
    for what, kind, suffix, change, options in (
            ("a missing segment", "missing", "log", None, []), ("a missing manifest", "missing", "rsm-manifest", None, []),
            ("a truncated segment", "damaged", "log", lambda data: data[:-1], []),
            ("a damaged manifest", "damaged", "rsm-manifest", lambda data: data[:50], []),
            ("a flipped bit in a record", "damaged", "log", flip, ["--verify"]),
            ("a flipped bit in an index", "damaged", "indexes", flip, ["--verify"])):
        with changed(segment("t", 10, suffix), change):
            says(check, f"{what} is found", tool(site, "--check", *options), 1, f"{kind} +t-0, offsets 10 to 19: .*{suffix}", "Problems: 1")
    with changed(descriptor("t"), lambda _: b"{}"):
        says(check, "a damaged descriptor is found", tool(site, "--check"), 1, "0.json is unreadable")
    wrong = Path("wrong.properties")
    wrong.write_text(Path(site[1].properties).read_text().replace("prefix=p/", "prefix=q/"))
    says(check, "settings that differ from the brokers' are refused", site.run("tiered-storage", "--check", "--server-config", wrong), 1, '"p/".*"q/"')
    says(check, "an option of another action is refused", tool(site, "--remove-orphans", "--verify"), 1, "cannot be used")


def test_check(check):
    """--check and --remove-orphans."""
    site = start_site()
    tiered(site, "t")
    damage(check, site)
    tiered(site, "gone")
    orphans = {p: p.read_bytes() for p in [*home("gone").glob("0/*"), descriptor("gone"), *home("t").glob(f"0/{0:020}-*")]}
    site.leader("t").delete_records("t", {0: 15})
    site.leader("t").delete_topic("gone")
    assert until(lambda: not keys() & orphans.keys(), 30)
    assert until(lambda: site[1].words().count("gone-0: deleting rookery/") == 2), "the broker sweeps a deleted topic twice"
    orphans |= {home("t") / f"0/{i:020}-{OTHER_ID}.log": b"partial" for i in range(100, 1200)}  # two pages of a listing
    old_id = segment("t", 10, "log").stem[-22:]
    unrecorded = {Path(str(p).replace(old_id, OTHER_ID)): p.read_bytes().replace(old_id.encode(), OTHER_ID.encode())
                  for p in home("t").glob(f"0/{10:020}-*")}
    unknown = {root / f"theirs-{OTHER_ID}/0/{0:020}-{OTHER_ID}.log": b"x"}
    put(orphans | unrecorded | unknown | {root / "notes.txt": b"x", home("t") / f"00/{0:020}-{OTHER_ID}.log": b"x"})
    kinds = {p: kind for kind, some in (("orphan", orphans), ("unrecorded", unrecorded), ("unknown", unknown)) for p in some}
    eventually(check, "unreferenced objects are classified", lambda: kinds.items() ^ {
        (store / x["key"], x["kind"]) for x in json.loads(tool(site, "--check", "--json").stdout)["unreferenced"]}, set())
    says(check, "orphans are no failure", tool(site, "--check"), 0, f"Orphans: {len(orphans)} ", "unknown +topic theirs", "Other objects.*: 2")
    before, now = {p for p in keys() if p.parent.parent.name != "rookery"}, ["--remove-orphans", "--min-age", "0"]
    says(check, "new orphans stay", tool(site, "--remove-orphans"), 0, "Objects removed: 0 ")
    says(check, "a dry run counts", tool(site, *now, "--dry-run"), 0, f"would be removed: {len(orphans)} ")
    with changed(owner, lambda _: b"other\x1b[2J"):
        says(check, "another cluster's prefix is left alone", tool(site, *now), 1, r"nothing was removed.*other[^\x1b]\[2J")
        assert until(lambda: "belongs to cluster other" in site[1].words(), 30)  # otherwise the broker may notice later
    assert until(lambda: tool(site, *now, "--dry-run").returncode == 0, 30)
    says(check, "unknown topics must be named", tool(site, *now, "--include-unknown"), 1, "requires --topics")
    put({root / "therookery/owner": b"other"})
    says(check, "an overlapping prefix protects them", tool(site, *now, "--include-unknown", "--topics", ".*"), 1, "therookery/owner")
    (root / "therookery/owner").unlink()
    says(check, "a topic that was deleted here is not restored", tool(site, "--restore", "--topics", "gone"), 1, "deleted in this cluster")
    check.equal("none of these removed anything", before - keys(), set())
    says(check, "orphans are removed", tool(site, *now), 0, f"Objects removed: {len(orphans)} ")
    check.equal("and nothing else", ((before | orphans.keys()) - keys(), descriptor("t").exists()), (set(orphans), True))
    tool(site, *now, "--include-unknown", "--topics", "theirs")
    check.equal("a named unknown topic is removed", before - keys() - orphans.keys(), set(unknown))
    check.equal("the topic is intact", site.read("t"), records(15, 45))


def former_cluster(connect):
    site = start_site(lines=["rsm.config.compression.enabled=true"])
    tiered(site, "t", 3, max_message_bytes=5000, retention_ms=86400000)
    site.fill("t", 0, 3, partition=2)
    for topic in "holed", "tail", "bare", "twice", "aged", "taken":
        tiered(site, topic)
    site.add_topic("x")
    span_segments_with_transaction(site, connect(site[1], timeout=60), "x")
    site[1].kill()
    assert site.start() and site.in_sync(["t"], 1)
    site.fill("t", 45, 65)
    site.leader("t").delete_records("t", {0: 15})
    assert until(lambda: described(site, "t", "local_start")[0] == (60,) and json.loads(descriptor("t").read_text())["logStartOffset"] == 15, 30)
    site.close()


def damaged_restore(check, site):
    hole = segment("holed", 10, "log")
    saved = hole.read_bytes()
    hole.unlink()
    put({segment("tail", 30, "indexes"): flip(segment("tail", 30, "indexes").read_bytes()),
         descriptor("aged"): descriptor("aged").read_bytes().replace(b'"configs":{', b'"configs":{"retention.ms":"1","odd":"1",'),
         root / "rookery" / OTHER_ID / "0.json": descriptor("twice").read_bytes()})
    descriptor("bare").unlink()
    assert site.create("taken", 1, 2) == 0
    says(check, "topics with a loss or a conflict are refused", tool(site, "--restore"), 1, "no intact segment has the offsets 10 to 19",
         "offset 30 is left out", "retention.ms would delete the offsets below 40", "twice is refused: .*--topic-id",
         "taken is refused: .*exists", "Topics restored: 1. Already present: 2. Refused: 6.")
    check.equal("a topic without a descriptor, as from Kafka, is restored", site.read("bare"), records(0, 40))
    says(check, "losses can be accepted", tool(site, "--restore", "--accept-loss", "--topics", "holed,tail"), 0, "restored: 2")
    check.equal("the log then ends at the last intact segment", site.read("tail"), records(0, 30))
    says(check, "a check finds the gap", tool(site, "--check", "--topics", "holed"), 1, "gap +holed-0, offsets 10 to 19", "delete-records")
    put({hole: saved})
    got = tool(site, "--check", "--topics", "holed")
    if got.returncode == 0:
        check.equal("the broker has filled the gap meanwhile", site.read("holed"), records(0, 40))
    else:
        says(check, "a gap that the store can fill is not given up", got, 1, "gap +holed-0.*do not move the log start")
    check.equal("no line advises that", "delete-records" in got.stdout, False)
    hole.unlink()
    says(check, "a check of no topic is no success", tool(site, "--check", "--topics", "hoeld"), 1, "no tiered topic matches")
    site.leader("holed").delete_records("holed", {0: 20})
    check.equal("DeleteRecords moves past it", (site.read("holed"), tool(site, "--check", "--topics", "holed").returncode), (records(20, 40), 0))
    aged = ["--restore", "--topics", "aged", "--config", "retention.ms=-1"]
    says(check, "an invalid saved config is refused", tool(site, *aged), 1, "odd.*--delete-config")
    says(check, "configs can be changed", tool(site, *aged, "--delete-config", "odd"), 0, "restored: 1")
    says(check, "an ID selects one of two topics", tool(site, "--restore", "--topic-id=" + home("twice").name[-22:]), 0, "restored: 1")
    check.equal("both are complete", [site.read("aged"), site.read("twice")], [records(0, 40)] * 2)


def test_restore(connect, check):
    """--restore into a new cluster, also from a damaged store."""
    former_cluster(connect)
    site = start_site(2, "new", cluster_id=OTHER_ID, lines=["log.retention.bytes=1", "min.insync.replicas=1"])
    restore = ["--restore", "--topics", "t,x", "--take-ownership", "--replication-factor"]
    says(check, "a restore does not take the prefix unasked", tool(site, "--restore"), 1, CLUSTER + ".*--take-ownership")
    says(check, "a dry run shows the offsets", tool(site, "--restore", "--dry-run"), 0, "partition 0: start offset 15, end offset 60", "would be restored: 8")
    says(check, "too many replicas are refused", tool(site, *restore, "3"), 1, "see --replication-factor")
    check.equal("these changed nothing", (owner.read_text(), site.state("t")["t"]), (CLUSTER, []))
    says(check, "topics are restored", tool(site, *restore, "2"), 0, "Topics restored: 2")
    check.equal("with their records and log start", [site.read("t", p) for p in range(3)], [records(15, 60), [], []])
    says(check, "with their ID and configs", site.run("topics", "--describe", "--topic", "t"), 0,
         home("t").name[-22:], "max.message.bytes=5000", "retention.ms=86400000", "retention.bytes=-1")
    got = site.run("console-consumer", "--topic", "x", "--partition", "0", "--offset", "0", "--isolation-level", "read_committed",
                   "--max-messages", "9", "--timeout-ms", "20000")
    check.equal("a transaction whose marker was lost is aborted", got.stdout.encode().split(), [value for _, value in records(1, 10)])
    site.fill("t", 60, 85)
    eventually(check, "copying continues", lambda: described(site, "t", "local_start")[0], (80,))
    says(check, "a restore can be repeated", tool(site, *restore, "2"), 0, "Topics restored: 0. Already present: 2")
    says(check, "the store matches the new metadata", tool(site, "--check", "--verify", "--topics", "t,x"), 0, "Problems: 0")
    follower = next(r for _, leader, replicas, _ in sorted(site.state("t")["t"]) for r in replicas if r != leader)
    Path("move.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [follower]}]}))
    site.run("reassign-partitions", "--execute", "--reassignment-json-file", "move.json")
    assert until(lambda: described(site, "t", "leader")[0] == (follower,) and min(site.state("t")["t"])[1] == follower, 30)
    check.equal("the follower serves old and new records as the leader", site.read("t"), records(15, 85))
    damaged_restore(check, site)


def test_watch(check):
    """--describe, metrics, the doctor and the record decoders."""
    site = start_site(2, lines=["rookery.page.listener=PLAINTEXT"])

    def metrics(*names):
        text = "".join(urllib.request.urlopen(f"http://{m.addr}:9644/metrics?names=jmx", timeout=30).read().decode() for m in site.members)
        found = [re.findall(rf"^\w+_{name}(?:{{.*}})? (\S+)$", text, re.M) for name in names]
        return [sum(map(float, values)) if values else None for values in found]

    def doctor():
        return site.run("cluster", "doctor", "--only", "tiering", "--sample", "0")

    tiered(site, "t", 2, retention_bytes=76500)
    check.equal("--describe shows sizes", described(site, "t", "local_bytes", "remote_bytes", "remote_segments", "copy_lag_bytes"),
                [(850, 6800, 4, 0), (0, 0, 0, 0)])
    check.equal("Kafka's metrics count each partition once", metrics("remotecopybytes_total", "remotecopyrequests_total", "remotelogsizebytes",
                "remotelogmetadatacount", "remotecopylagbytes", "retentionsizeinpercent"), [6800, 4, 6800, 4, 0, 10])
    watched = "".join(Path(ROOT, "doc/watch", name).read_text() for name in ("alerts.yml", "board.json"))
    used = sorted(set(re.findall(r"(?:rookery|topicmetrics)_(remote\w+)", watched)))
    check.equal("the alerts and the dashboard use existing metrics", {value is None for value in metrics(*used)}, {False})
    query = urllib.request.Request("http://127.0.0.1:9644/ask/DescribeTiering", b'{"broker":2,"request":{}}', {"Content-Type": "application/json"})
    check.equal("the console can query another broker", json.load(urllib.request.urlopen(query, timeout=30))["store"], str(store.absolute()))
    until(lambda: doctor().returncode == 0, 30)  # a failed write during the start is remembered for 10 s
    says(check, "the doctor notes the sizes", doctor(), 0, "topic t has 850 B local and 6.* remote, with a copy lag of 0 B")
    with changed(segment("t", 0, "log"), flip):
        site.leader("t").fetch("t", 0)
        eventually(check, "a damaged object is counted by its cause", lambda: all(metrics('failures_total{cause="corrupt"}', "remotefetcherrors_total")), True)
        says(check, "the doctor reports it", doctor(), 1, "wrong CRC")
        says(check, "its command checks the store", suggested(site), 0, "")
    check.equal("remote reads are counted", (site.read("t"), metrics("remotefetchbytes_total")[0] >= 6800), (records(0, 45), True))
    with changed(owner, lambda _: b"other"):
        eventually(check, "another owner has a metric", lambda: metrics("remote_other_owner"), [2])
        site.fill("t", 45, 145)
        check.equal("the copy lag grows", metrics("remotecopylagbytes", "remotecopylagsegments", "remote_copy_backlog_segments"), [17000, 10, 10])
        says(check, "the doctor reports both", doctor(), 1, "belongs to another cluster", "not catching up for t-0")
    site.leader("t").delete_records("t", {0: 20})
    eventually(check, "copying and deleting resume", lambda: metrics("remotecopylagbytes", "remotedeleterequests_total", "remotelogsizebytes"), [0, 2, 20400])
    segment_id = r"remoteLogSegmentId=RemoteLogSegmentId{topicIdPartition=[\w-]{22}:t-0, id=[\w-]{22}}"
    started = (rf"RemoteLogSegmentMetadata{{{segment_id}, startOffset=0, endOffset=9, brokerId=\d, maxTimestampMs=\d+, eventTimestampMs=\d+, "
               r"segmentLeaderEpochs={0=0}, segmentSizeInBytes=1700, customMetadata=Optional.empty, state=COPY_SEGMENT_STARTED, txnIdxEmpty=true}\n")
    finished = (rf"RemoteLogSegmentMetadataUpdate{{{segment_id}, customMetadata=Optional.empty, state=COPY_SEGMENT_FINISHED, "
                r"eventTimestampMs=\d+, brokerId=\d}\n")
    largest = max(Path(site[1].data).glob(METADATA + "-*/*.log"), key=lambda p: len(p.read_bytes().rstrip(b"\0")))
    says(check, "dump-log decodes the metadata as Kafka's does", subprocess.run(
        [ROOKERY, "dump-log", "--remote-log-metadata-decoder", "--files", largest], capture_output=True, text=True),
        0, "payload: " + started, "payload: " + finished)
    says(check, "and so does the console consumer", site.run(
        "console-consumer", "--topic", METADATA, "--partition", largest.parent.name[-1], "--offset", "0", "--max-messages", "20", "--formatter",
        "org.apache.kafka.server.log.remote.metadata.storage.serialization.RemoteLogMetadataSerde$RemoteLogMetadataFormatter"),
        0, r"partition: \d, offset: \d+, value: " + started)


def follow(check, page):
    """Runs the page's shell blocks in order. A block that only reads is repeated until it prints what the page shows."""
    env = {"PATH": f"{Path(ROOKERY).parent}:{os.environ['PATH']}", "HOME": os.getcwd(), "AWS_EC2_METADATA_DISABLED": "true",
           "AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
    server = None

    def run(script):
        return subprocess.run(["bash", "-ec", script], env=env, capture_output=True, text=True, timeout=120)

    blocks = re.findall(r"```sh\n(.*?)```\n(?:\n```text\n(.*?)```)?", page, re.S)
    for script, output in blocks:
        if script.endswith("rookery server server.properties\n"):
            if server:
                server.terminate()
                server.wait()
            script = script.replace("\nrookery server server", "\nexec rookery server server")
            with open("log", "w") as log:
                server = subprocess.Popen(["bash", "-ec", script], env=env, stdout=log, stderr=log)
            assert until(lambda: METADATA in run("rookery topics -b localhost:9092 --list").stdout, 60), Path("log").read_text()
            continue
        # IDs and large numbers vary.
        pattern = r"\s+".join(r"\S+" if re.fullmatch(r"[\w-]{22},", word) else re.sub(r"\d{4,}", lambda _: r"\d{4,}", re.escape(word))
                              for word in output.split())
        if "--describe" in script:
            until(lambda: re.search(pattern, run(script).stdout), 30)
        says(check, script.splitlines()[0][:90], run(script), 0, pattern)
    check.equal("the example includes a restore", any("--take-ownership" in script and output for script, output in blocks), True)


def test_manual(check):
    """The example in doc/tiered-storage.md."""
    follow(check, MANUAL.read_text())


@pytest.fixture(scope="session")
def minio_installed():
    install()


@pytest.mark.long
def test_s3(minio_installed, scratch, check):
    """The same example with MinIO."""
    s3, page = Minio(Path(scratch, "minio")).start(), MANUAL.read_text()
    shown = re.search(r"```properties\n(.*?)```", page, re.S)[1].replace("my-bucket", BUCKET).replace("eu-west-1", "us-east-1")
    follow(check, page.replace("rsm.config.storage.root=$PWD/bucket", f"{shown}rsm.config.storage.s3.endpoint.url={s3.url}"))
