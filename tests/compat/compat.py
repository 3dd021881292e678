"""compat.py surface|node|roll|back FOLDER THEN NOW: a released build's program and this one's. See the script `run`."""
import glob
import os
import shutil
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "../interop/lib"), HERE]

from raw import Closed, Conn
from node import Node, Report, metric
import bulk
import data
import promises
from waiting import until

PORT, HTTP = 9092, "127.0.0.1:9644"
EXTRA = f"""rookery.http.listeners={HTTP}
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=3
offsets.topic.num.partitions=3
group.initial.rebalance.delay.ms=0
log.cleaner.backoff.ms=50
metadata.log.max.record.bytes.between.snapshots=2000
"""
GROWS = ("all configs of a topic", "all configs of the broker", "features")  # later builds have more of them
report = Report("compat")


def same(what, then, now, both=True):
    """Every line of then is there now, and no other: but where later builds may say more. A topic that was written to until a kill -9 is left out."""
    then, now = ({k: [x for x in lines if not x.startswith("half:")] for k, lines in told.items()} for told in (then, now))
    bad = promises.missing({f"{k}: {x}" for k, lines in then.items() for x in lines}, {f"{k}: {x}" for k, lines in now.items() for x in lines})
    if both:
        bad += ["new: " + x for x in promises.missing({f"{k}: {x}" for k, lines in now.items() for x in lines if k not in GROWS},
                                                      {f"{k}: {x}" for k, lines in then.items() for x in lines})]
    for line in bad[:20]:
        print(f"#   {line}")
    report.check(what, not bad, f"{len(bad)} lines differ" if bad else "")


def same_records(what, then, now):
    bad = [f"{k}: {str(v)[:200]}, now {str(now[k])[:200]}" for k, v in then.items() if now[k] != v]
    for line in bad:
        print(f"#   {line}")
    report.check(what, not bad, ", ".join(x.split(":")[0] for x in bad))


def surface(folder, then, now):
    old, new = promises.surface(then), promises.surface(now)
    for kind in ("command", "action", "flag", "config", "default"):
        away = promises.missing({x for x in old if x.startswith(kind + " ")}, new)
        report.check(f"every {kind} of then is there", not away, "; ".join(away))


# --- one node


class Life:
    """What was read of the data before this build got it."""

    def __init__(self, d, topics, since):
        self.looks, self.records, self.since = data.look(d.rookery, PORT, since), data.records(PORT, topics), since


def go_on(d, what):
    """All that was under way goes on where it was."""
    steps = {
        "an idempotent producer's last batch is known": lambda c: d.again(c, "idem", "idem", [b"last"] * 3) == d.last,
        "and its next one is taken": lambda c: d.produce(c, "idem", "idem", [b"next"] * 3) == d.last + 3,
        "an open transaction is written to": lambda c: d.produce(c, "txn", "t-open", [b"more"], 0, "t-open") > 0,
        "and committed": lambda c: d.end(c, "t-open", True) is None,
        "a member is still in its group": lambda c: d.beat(c, "g-static") is None,
        "a group commits": lambda c: d.commit(c, "g-simple", "codecs", 18) is None,
        "a compacted topic is written to": lambda c: d.overwrite(c, "half", 20) is None,
    }
    with Conn(PORT) as c:
        for step, good in steps.items():
            try:
                report.check(f"{what}: {step}", good(c))
            except AssertionError as e:
                report.no(f"{what}: {step}: {e}")
    for rookery in (d.rookery, d.now):
        try:
            data.Data(rookery, PORT).send("codecs", ["added"] * 5, "--compression-codec", "zstd")
        except AssertionError as e:
            report.no(f"{what}: records are produced: {e}")


def keeps(acked):
    """Keys of a topic that was written to and compacted when the kill -9 came, without their last acknowledged record."""
    got = {k: int(v.split()[0].split(b"=")[1]) for k, (_, v) in data.records(PORT, {"half": 1})["half-0"].items()}
    return [f"{n}, now {got.get(b'k%d' % (n % 37))}" for n in range(acked - 36, acked + 1) if got.get(b"k%d" % (n % 37), 0) < n]


def opened(what, node, d, life, topics, acked=0):
    if not report.check(f"{what}: this build opens it", node.start(), "" if node.runs() else node.words()[-500:]):
        return
    data.loaded(PORT)
    same_records(f"{what}: every record, offset, horizon and aborted transaction is as it was", life.records, data.records(PORT, topics))
    if acked:
        lost = keeps(acked)
        report.check(f"{what}: the last acknowledged record of each key is there", not lost, "; ".join(lost))
    same(f"{what}: the commands of then tell the same", life.looks, data.look(d.rookery, PORT, life.since))
    same(f"{what}: and the commands of now", life.looks, data.look(d.now, PORT, life.since), False)
    go_on(d, what)
    if life.served:
        away = promises.missing(life.served, promises.served(HTTP))
        report.check(f"{what}: every route and metric of then is there", not away, "; ".join(away))
    before = Life(d, topics, life.since)
    report.check(f"{what}: it stops", node.stop() == 0)
    if report.check(f"{what}: and starts again", node.start()):
        data.loaded(PORT)
        same_records(f"{what}: the same records after a restart", before.records, data.records(PORT, topics))
        same(f"{what}: and the same words", before.looks, data.look(d.rookery, PORT, life.since))
    bad = [x for x in node.words().splitlines() if "assert" in x or "Sanitizer" in x]
    report.check(f"{what}: it stops again", node.stop() == 0 and not bad, "; ".join(bad))


def node(folder, then, now):
    dirs = [os.path.join(folder, x) for x in ("one", "two")]
    n = Node(then, folder, PORT, EXTRA, ",".join(dirs))
    code, said = n.format("--add-scram", "SCRAM-SHA-256=[name=ann,password=secret]", "--add-scram", "SCRAM-SHA-512=[name=bob,iterations=8192,password=other]")
    assert code == 0, said
    assert n.start(), n.words()
    d = data.Data(then, PORT)
    d.now, d.last = now, 12
    since = int(time.time() * 1000)
    d.write(folder)
    topics = {t: 4 if t == "regrown" else many for t, (many, _) in data.TOPICS.items()}
    clean = Life(d, topics, since)
    clean.served = promises.served(HTTP)
    ends = n.stop()
    kept = [shutil.copytree(x, x + ".clean") for x in dirs]
    members = dict(d.members), {k: (p, e, dict(s)) for k, (p, e, s) in d.producers.items()}
    snapshots = glob.glob(os.path.join(dirs[0], "__cluster_metadata-0", "*.checkpoint"))
    secrets = data.credentials(then, n.properties, os.path.join(folder, "then"))
    report.check("the released build wrote everything, and stopped", ends == 0 and snapshots and len(secrets) == 2, f"{len(snapshots)} snapshots, {len(secrets)} credentials")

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
    n.rookery = now
    killed.records.pop("half-0")
    opened("after kill -9", n, d, killed, topics, d.acked)

    for x, y in zip(dirs, kept):
        shutil.rmtree(x)
        os.rename(y, x)
    (d.members, d.producers), d.last = members, 12
    opened("after a clean stop", n, d, clean, topics)
    report.check("users' credentials are as they were", secrets == data.credentials(now, n.properties, os.path.join(folder, "now")))


def write_on(d):
    try:
        with Conn(PORT) as c:
            d.overwrite(c, "half", 100000)
    except (Closed, OSError):
        pass


# --- back to Kafka


def write_directly(ledger, folder):
    """Returns the load, still running, once this build has written a few segments with O_DIRECT."""
    with Conn(PORT) as c:
        made = ledger.promised or c.create(ledger.topic, 1, [("segment.bytes", str(4 << 20))]) == 0
        assert made and c.wait_leader(ledger.topic)
    load = bulk.Load(ledger, lambda _: Conn(PORT, 60), [0], bulk.MIXED)
    what = "this build writes a busy partition directly"
    if subprocess.check_output(["stat", "-f", "-c", "%T", folder], text=True).strip() in ("ext2/ext3", "xfs"):
        report.check(what, until(lambda: bulk.direct_bytes(int(HTTP.split(":")[1])) > 10 << 20, 60))
    else:
        report.skip(what, "it needs ext4 or XFS under TMPDIR")
    return load


def back(folder, then, now):
    import cluster
    if not cluster.kafka_there():
        report.no("Apache Kafka cannot be fetched: see tests/interop/kafka/fetch")
        return
    n, sent, busy = Node(then, folder, PORT, EXTRA), [], bulk.Ledger("busy")
    assert n.format()[0] == 0
    for n.rookery, end in ((then, n.stop), (now, n.kill), (now, n.stop)):
        assert n.start(), n.words()
        with Conn(PORT) as c:
            assert (sent or c.create("t", 1, [("segment.bytes", str(1 << 20))]) == 0) and c.wait_leader("t")
            for _ in range(300):
                sent.append(str(len(sent)).ljust(2000, "."))
                assert c.produce("t", data.batch([sent[-1].encode()]))[0] == 0
        if n.rookery == now:
            report.check("this build writes on, through its journal", metric(HTTP.split(":")[1], "rookery_host_journal_writes_total") > 100)
        load = write_directly(busy, folder) if n.rookery == now else None
        end()
        if load:
            load.stop()
    metadata, exported = os.path.join(n.data, "__cluster_metadata-0"), os.path.join(folder, "exported")
    cluster.sh(now, "export-metadata", "-c", n.properties, "-o", exported)
    shutil.rmtree(metadata)
    os.rename(exported, metadata)
    with open(n.log, "a") as log:
        n.server = subprocess.Popen([cluster.KAFKA, "kafka-server-start", n.properties], stdout=log, stderr=log)
    _, said = cluster.kafka("kafka-console-consumer", "--bootstrap-server", f"127.0.0.1:{PORT}", "--topic", "t", "--partition", 0, "--offset", "earliest",
                            "--max-messages", len(sent), "--timeout-ms", 100000)
    good = [x for x in said.splitlines() if x.endswith("....")] == sent
    report.check(f"Apache Kafka opens the directory and serves its {len(sent)} records", good, "" if good else said[-200:] + n.words()[-500:])
    with Conn(PORT) as c:
        assert c.wait_leader(busy.topic, seconds=100)
    problems = busy.problems(lambda _: Conn(PORT, 60))
    report.check(f"Apache Kafka serves the {len(busy.promised)} records of the directly written segments", not problems,
                 "; ".join(problems[:3]))
    n.kill()


# --- three nodes


def roll(folder, then, now):
    import cluster
    cluster.ROOKERY = then
    three = cluster.Cluster(os.path.join(folder, "three"), ["rookery"] * 3, flat=True)
    try:
        three.format()
        assert three.start(), "three nodes of the released build do not start"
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
        cluster.ROOKERY = now
        for m in three.members:
            report.check(f"node {m.id} of then stops", m.term() == 0)
            good = m.start(30) and three.whole() and three.in_sync(["rolled"])
            report.check(f"node {m.id} is ours, and in sync beside the others", good, "" if good else m.words()[-400:])
            send(f"with node {m.id}")
        found = 0
        for i in range(3):
            leader = {p: m for p, m, _, _ in three.state("rolled")["rolled"]}[i]
            with three[leader].conn(20) as c:
                found += len(c.read_all("rolled", i))
        report.check("every record is there", found == 20 * len(sent), f"{found}")
        report.check("all three stop", three.term() == [0, 0, 0])
    finally:
        three.close()


if __name__ == "__main__":
    part, where = sys.argv[1], sys.argv[2]
    os.makedirs(os.path.join(where, part), exist_ok=True)
    {"surface": surface, "node": node, "roll": roll, "back": back}[part](os.path.join(where, part), *sys.argv[3:5])
