"""What any release stored opens whole, and what was written against the previous release goes on working.

The commits are in tests/compat/releases. What may differ stands in tests/compat/allowed, with the reason.
"""
import glob
import os
import shutil
import subprocess
import sys
import threading
import time

import bulk
import cluster
import data
import promises
from compat import PORT, go_on, same, same_records
from node import Node, metric
from raw import Closed, Conn
from upgrading import HERE, NOW, PREVIOUS, each_release, previous_release, use
from waiting import until

sys.path.append(str(HERE.parent / "e2e"))
import test_rules  # noqa: E402

HTTP = "127.0.0.1:9644"
EXTRA = f"""rookery.http.listeners={HTTP}
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=3
offsets.topic.num.partitions=3
group.initial.rebalance.delay.ms=0
log.cleaner.backoff.ms=50
metadata.log.max.record.bytes.between.snapshots=2000
"""


@previous_release
def test_surface(release, check):
    """Its commands, their actions and flags, and its config keys are there now."""
    old, new = promises.surface(release.program()), promises.surface(NOW)
    for kind in ("command", "action", "flag", "config"):
        away = promises.missing({x for x in old if x.startswith(kind + " ")}, new)
        check(f"every {kind} of then is there", not away, "; ".join(away))


# --- one node


def look(rookery, since):
    """What the commands show of the stored state. Defaults are not stored."""
    return {what: lines for what, lines in data.look(rookery, PORT, since).items() if not what.startswith("all configs")}


class Life:
    """What was read of the data before this build got it."""

    def __init__(self, d, topics, since):
        self.looks, self.records, self.since = look(d.rookery, since), data.records(PORT, topics), since


def keeps(acked):
    """Keys of a topic that was written to and compacted when the kill -9 came, without their last acknowledged record."""
    got = {k: int(v.split()[0].split(b"=")[1]) for k, (_, v) in data.records(PORT, {"half": 1})["half-0"].items()}
    return [f"{n}, now {got.get(b'k%d' % (n % 37))}" for n in range(acked - 36, acked + 1) if got.get(b"k%d" % (n % 37), 0) < n]


def opened(check, what, node, d, life, topics, acked=0):
    if not check(f"{what}: this build opens it", node.start(), "" if node.runs() else node.words()[-500:]):
        return
    data.loaded(PORT)
    same_records(check, f"{what}: every record, offset, horizon and aborted transaction is as it was", life.records, data.records(PORT, topics))
    if acked:
        lost = keeps(acked)
        check(f"{what}: the last acknowledged record of each key is there", not lost, "; ".join(lost))
    same(check, f"{what}: the commands of then tell the same", life.looks, look(d.rookery, life.since))
    if d.is_previous:
        same(check, f"{what}: and the commands of now", life.looks, look(d.now, life.since), False)
    go_on(check, d, what)
    if life.served:
        away = promises.missing(life.served, promises.served(HTTP))
        check(f"{what}: every route and metric of then is there", not away, "; ".join(away))
    before = Life(d, topics, life.since)
    check(f"{what}: it stops", node.stop() == 0)
    if check(f"{what}: and starts again", node.start()):
        data.loaded(PORT)
        same_records(check, f"{what}: the same records after a restart", before.records, data.records(PORT, topics))
        same(check, f"{what}: and the same words", before.looks, look(d.rookery, life.since))
    bad = [x for x in node.words().splitlines() if "assert" in x or "Sanitizer" in x]
    check(f"{what}: it stops again", node.stop() == 0 and not bad, "; ".join(bad))


@each_release()
def test_node(release, namespace, scratch, check):
    """Data of every kind that it wrote, on two directories, ended cleanly and by kill -9, is all there when this build opens it,
    and is written to. For the previous release, our commands also print what its commands did, and its routes and metrics are there."""
    then = release.program()
    dirs = [os.path.join(scratch, x) for x in ("one", "two")]
    n = Node(then, scratch, PORT, EXTRA, ",".join(dirs))
    code, said = n.format("--add-scram", "SCRAM-SHA-256=[name=ann,password=secret]", "--add-scram", "SCRAM-SHA-512=[name=bob,iterations=8192,password=other]")
    assert code == 0, said
    assert n.start(), n.words()
    d = data.Data(then, PORT)
    d.now, d.last, d.is_previous = NOW, 12, release == PREVIOUS
    since = int(time.time() * 1000)
    d.write(scratch)
    topics = {t: 4 if t == "regrown" else many for t, (many, _) in data.TOPICS.items()}
    clean = Life(d, topics, since)
    clean.served = d.is_previous and promises.served(HTTP)
    ends = n.stop()
    kept = [shutil.copytree(x, x + ".clean") for x in dirs]
    members = dict(d.members), {k: (p, e, dict(s)) for k, (p, e, s) in d.producers.items()}
    snapshots = glob.glob(os.path.join(dirs[0], "__cluster_metadata-0", "*.checkpoint"))
    secrets = data.credentials(then, n.properties, os.path.join(scratch, "then"))
    check("the released build wrote everything, and stopped", ends == 0 and snapshots and len(secrets) == 2, f"{len(snapshots)} snapshots, {len(secrets)} credentials")

    assert n.start(), n.words()
    data.loaded(PORT)
    with Conn(PORT) as c:
        d.last = d.produce(c, "idem", "idem", [b"last"] * 3)
        d.overwrite(c, "half", 100)
    killed = Life(d, topics, since)
    killed.served = None
    writing = threading.Thread(target=write_on, args=(d,))
    enough = d.acked + 300
    writing.start()
    assert until(lambda: d.acked >= enough), "the released build takes no records"
    n.kill()
    writing.join()
    n.rookery = NOW
    killed.records.pop("half-0")
    opened(check, "after kill -9", n, d, killed, topics, d.acked)

    for x, y in zip(dirs, kept):
        shutil.rmtree(x)
        os.rename(y, x)
    (d.members, d.producers), d.last = members, 12
    opened(check, "after a clean stop", n, d, clean, topics)
    check("users' credentials are as they were", secrets == data.credentials(NOW, n.properties, os.path.join(scratch, "now")))


def write_on(d):
    try:
        with Conn(PORT) as c:
            d.overwrite(c, "half", 100000)
    except (Closed, OSError):
        pass


# --- back to Kafka


def write_directly(check, ledger, folder):
    """Returns the load, still running, once this build has written a few segments with O_DIRECT."""
    with Conn(PORT) as c:
        made = ledger.promised or c.create(ledger.topic, 1, [("segment.bytes", str(4 << 20))]) == 0
        assert made and c.wait_leader(ledger.topic)
    load = bulk.Load(ledger, lambda _: Conn(PORT, 60), [0], bulk.MIXED)
    what = "this build writes a busy partition directly"
    if subprocess.check_output(["stat", "-f", "-c", "%T", folder], text=True).strip() in ("ext2/ext3", "xfs"):
        check(what, until(lambda: bulk.direct_bytes(int(HTTP.split(":")[1])) > 10 << 20, 60))
    else:
        check.skip(what, "it needs ext4 or XFS under TMPDIR")
    return load


@previous_release
def test_back(release, kafka_libs, namespace, scratch, check):
    """Apache Kafka reads its directory after this build has written to it through the journal and with O_DIRECT."""
    then = release.program()
    n, sent, busy = Node(then, scratch, PORT, EXTRA), [], bulk.Ledger("busy")
    assert n.format()[0] == 0
    for n.rookery, end in ((then, n.stop), (NOW, n.kill), (NOW, n.stop)):
        assert n.start(), n.words()
        with Conn(PORT) as c:
            assert (sent or c.create("t", 1, [("segment.bytes", str(1 << 20))]) == 0) and c.wait_leader("t")
            for _ in range(300):
                sent.append(str(len(sent)).ljust(2000, "."))
                assert c.produce("t", data.batch([sent[-1].encode()]))[0] == 0
        if n.rookery == NOW:
            check("this build writes on, through its journal", metric(HTTP.split(":")[1], "rookery_host_journal_writes_total") > 100)
        load = write_directly(check, busy, scratch) if n.rookery == NOW else None
        end()
        if load:
            load.stop()
    metadata, exported = os.path.join(n.data, "__cluster_metadata-0"), os.path.join(scratch, "exported")
    cluster.sh(NOW, "export-metadata", "-c", n.properties, "-o", exported)
    shutil.rmtree(metadata)
    os.rename(exported, metadata)
    with open(n.log, "a") as log:
        n.server = subprocess.Popen([cluster.KAFKA, "kafka-server-start", n.properties], stdout=log, stderr=log)
    _, said = cluster.kafka("kafka-console-consumer", "--bootstrap-server", f"127.0.0.1:{PORT}", "--topic", "t", "--partition", 0, "--offset", "earliest",
                            "--max-messages", len(sent), "--timeout-ms", 100000)
    good = [x for x in said.splitlines() if x.endswith("....")] == sent
    check(f"Apache Kafka opens the directory and serves its {len(sent)} records", good, "" if good else said[-200:] + n.words()[-500:])
    with Conn(PORT) as c:
        assert c.wait_leader(busy.topic, seconds=100)
    problems = busy.problems(lambda _: Conn(PORT, 60))
    check(f"Apache Kafka serves the {len(busy.promised)} records of the directly written segments", not problems,
                 "; ".join(problems[:3]))


# --- three nodes


@previous_release
def test_roll(release, start_cluster, check):
    """Three of its nodes are replaced by ours, one by one."""
    use(release.program())
    three = start_cluster(flat=True)
    assert three.create("rolled", 3) == 0 and three.in_sync(["rolled"])
    sent = []

    def send(word):
        for i in range(3):
            leader = {p: m for p, m, _, _ in three.state("rolled")["rolled"]}[i]
            with three[leader].conn(20) as c:
                code, base, why = c.produce("rolled", data.batch([b"%s %d" % (word.encode(), i)] * 20), i)
            sent.append(code)
            assert code == 0, f"{word}: {code} {why}"
    send("before")
    use(NOW)
    for m in three.members:
        check(f"node {m.id} of then stops", m.term() == 0)
        good = m.start(30) and three.whole() and three.in_sync(["rolled"])
        check(f"node {m.id} is ours, and in sync beside the others", good, "" if good else m.words()[-400:])
        send(f"with node {m.id}")
    found = 0
    for i in range(3):
        leader = {p: m for p, m, _, _ in three.state("rolled")["rolled"]}[i]
        with three[leader].conn(20) as c:
            found += len(c.read_all("rolled", i))
    check("every record is there", found == 20 * len(sent), f"{found}")
    check("all three stop", three.term() == [0, 0, 0])


@each_release(3, 5)  # later releases refuse such rules
def test_stored_rules(release, namespace, scratch, check):
    """Rules that it stored and that do nothing keep their meaning, and get a warning."""
    test_rules.test_stored_mistakes(namespace, scratch, check, earlier=release.program())
