"""rookery takes over directories that earlier KRaft releases of Apache Kafka wrote (doc/migration.md).

Each release writes two log directories with topics, configs, transactions, committed offsets and an ACL. rookery must
serve all of it after a clean stop, after a crash, and after folders were moved by hand, and Kafka must serve it again
after give-back. From 4.0 on, the case also follows the advice that rookery gives for the old message formats.
"""
import contextlib
import glob
import os
import re
import shutil
import struct
import subprocess

import pytest

from cluster import ROOKERY, Cluster, libs
from old_format import contents, message_set
from raw import Conn, batch, string
from waiting import until
import data

PORT, DAY = 9092, 86400000
DISKS, PROPERTIES = "disks", "1/server.properties"  # in the scratch folder
TOPICS = {"codecs": 1, "idem": 1, "txn": 2, "cut": 1, "gaps": 1, "old": 1}
LOOKS = ["topics --describe --exclude-internal", "configs --describe --entity-type topics --entity-name gaps", "acls --list",
         "configs --describe --entity-type users", "consumer-groups --describe --all-groups", "transactions list"]
SETTINGS = f"""offsets.topic.replication.factor=1
offsets.topic.num.partitions=2
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=2
transaction.max.timeout.ms={DAY}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
metadata.log.max.record.bytes.between.snapshots=2000
log.retention.ms=-1
log.cleaner.backoff.ms=200
log.cleaner.dedupe.buffer.size=2000000
"""


def ours(*argv):
    got = subprocess.run([ROOKERY, *argv], capture_output=True, text=True, timeout=120, stdin=subprocess.DEVNULL)
    return got.returncode, got.stdout + got.stderr


@contextlib.contextmanager
def running(node, kind):
    node.kind = kind
    assert node.start(300) and node.cluster.whole(300), node.words()[-1500:]
    yield
    assert node.term(300) is not None


def words(line):
    """In any order. Releases without eligible leader replicas show N/A for them."""
    return sorted(set(re.split(r"[\s,]+", line)) - {"", "N/A"})


def state():
    """What clients can read. Kafka's and rookery's answers must be equal."""
    d = data.Data(ROOKERY, PORT)
    with Conn(PORT) as c:
        assert all(c.wait_leader(topic, partitions, 120) for topic, partitions in TOPICS.items())

    def loaded(line):
        code, said = ours(line.split()[0], "--bootstrap-server", f"127.0.0.1:{PORT}", *line.split()[1:])
        return code == 0 and not re.search("InProgress|IN_PROGRESS|Error", said)
    assert all(until(lambda: loaded(line), 120) for line in LOOKS)
    told = {line: sorted(words(x) for x in d.command(*line.split()).splitlines() if x) for line in LOOKS}
    return {**told, **data.records(PORT, {topic: n for topic, n in TOPICS.items() if topic != "old"})}


def write(c, d, release):
    segment_bytes = "segment.bytes" if release < (4, 1) else "internal.segment.bytes"
    for topic, partitions in TOPICS.items():
        compacted = {"cleanup.policy": "compact", segment_bytes: "4000", "min.cleanable.dirty.ratio": "0"}
        assert c.create(topic, partitions, list(compacted.items()) * (topic in ("gaps", "old"))) == 0 and c.wait_leader(topic, partitions, 120)
    for codec in "none", "gzip", "snappy", "lz4", "zstd":
        d.send("codecs", [f"{codec} {i}" for i in range(100)], "--compression-codec", codec)
    d.producers["idem"] = (*c.producer_id(), {})
    d.produce(c, "idem", "idem", [b"idem"] * 3)
    d.send("cut", [str(i) for i in range(20)])
    assert c.delete_records("cut", {0: 7}) == {0: (0, 7)}
    for kind in b"\0", b"\1":
        data.patient(lambda: c.call(data.FIND, 1, string("x") + kind).take("ih")[1:])
    for name, committed in ("t-done", True), ("t-undone", False), ("t-open", None):
        def begin():
            _, code, producer, epoch = c.call(data.INIT, 1, string(name) + struct.pack(">i", DAY)).take("ihqh")
            return code, (producer, epoch, {})
        d.producers[name] = data.patient(begin)
        d.add(c, name, "txn", 0, 1)
        for partition in range(2):
            d.produce(c, "txn", name, [name.encode()] * 4, partition, name)
        if committed is not None:
            d.offsets(c, name, "g-copy", "idem", 2 if committed else 3)
            d.end(c, name, committed)
    d.commit(c, "g-simple", "codecs", 17)
    d.command("acls", "--add", "--allow-principal", "User:ann", "--operation", "Read", "--topic", "codecs")
    d.command("configs", "--alter", "--user", "ann", "--add-config", "producer_byte_rate=123456")
    write_gaps(c, d)


def write_gaps(c, d):
    """A topic that was compacted, and is no longer: its segments do not begin where their predecessors end."""
    for i in range(12):
        key = b"again" if i % 2 else b"once %d" % i
        assert c.produce("gaps", batch((), payload=data.keyed(0, key, b"." * (3000 if i % 2 == 0 else 500)), count=1))[0] == 0
    assert until(lambda: [offset for offset, _ in c.read_all("gaps")] == [0, 2, 4, 6, 8, 9, 10, 11], 120)
    d.command("configs", "--alter", "--topic", "gaps", "--add-config", "cleanup.policy=delete")


def let_kafka_write(node, release):
    """Saves the directories after a crash and after a clean stop. Returns what Kafka served from them, and the producers."""
    d = data.Data(ROOKERY, PORT)
    with running(node, "kafka"), Conn(PORT, 60) as c:
        write(c, d, release)
        served = state()
        node.pause()
        os.waitpid(node.server.pid, os.WUNTRACED)
        copy(DISKS, "killed")
        node.resume()
    copy(DISKS, "stopped")
    return served, d.producers


def copy(source, target):
    """Kafka's open indexes are large and sparse."""
    shutil.rmtree(target, ignore_errors=True)
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


def restore(how):
    copy(how, DISKS)


def folder_of(partition):
    return glob.glob(f"{DISKS}/*/{partition}")[0]


def same(check, what, served, but=()):
    now = state()
    differ = [f"{k}: {served[k]}, now {now[k]}" for k in served if served[k] != now[k] and k not in but]
    check(what, not differ, "; ".join(differ)[:1500])


def approved(check, what):
    before = contents(DISKS)
    said = [ours("storage", "inspect", "-c", PROPERTIES), ours("server", "-t", PROPERTIES)]
    complaints = "".join(text for code, text in said if code != 0)
    return check(f"{what}: inspect and -t approve, and change nothing", not complaints and contents(DISKS) == before, complaints)


def goes_on(check, node, what, producers):
    d = data.Data(ROOKERY, PORT)
    d.producers = producers
    with Conn(PORT) as c:
        check(f"{what}: a repeated batch is recognized", d.again(c, "idem", "idem", [b"idem"] * 3) == 0 and c.end("idem") == 3)
        end = c.end("txn") + 1  # The offset varies, because Kafka can write an earlier transaction's marker twice.
        d.end(c, "t-open", True)
        check(f"{what}: the open transaction commits", until(lambda: data.fetched(c, "txn", 0, 0)[:2] == (end, end), 60))
    errors = re.findall(r".* (?:ERROR|FATAL) .*", node.words())
    check(f"{what}: no error is logged", not errors, "; ".join(errors))


def taken_over(check, node, served, producers):
    # Kafka checkpoints log start offsets once a minute and for each directory, so a crash or a move may undo DeleteRecords.
    for how, moved in ("killed", True), ("killed", False), ("stopped", True), ("stopped", False):
        what = how + ", folders moved by hand" * moved
        restore(how)
        for folder in glob.glob(DISKS + "/*/*-[01]") * moved:
            disk, name = folder.split("/")[-2:]
            if name != "__cluster_metadata-0":
                os.rename(folder, os.path.join(DISKS, "b" if disk == "a" else "a", name))
        if approved(check, what):
            with running(node, "rookery"):
                same(check, f"{what}: rookery serves what Kafka served", served, ["cut-0"] * (moved or how == "killed"))
                goes_on(check, node, what, producers)
                left = state()
    return left


def given_back(check, node, left):
    code, said = ours("storage", "give-back", "-c", PROPERTIES)
    assert code == 0, said
    with running(node, "kafka"):
        same(check, "after give-back Kafka serves what rookery served", left)


def upgraded(check, node, served):
    restore("stopped")
    with running(node, "rookery"):
        code, said = ours("features", "--bootstrap-server", f"127.0.0.1:{PORT}", "upgrade", "--metadata", "4.1")
        check("metadata.version can be raised", code == 0, said * (code != 0))
    with running(node, "rookery"):
        same(check, "and after a restart everything is still served", served)
        with Conn(PORT) as c:
            check("and a new topic takes records", c.create("new", 2) == 0 and c.wait_leader("new", 2) and c.produce("new", batch([b"x"]))[0] == 0)


def old_messages(check, node, release):
    """No KRaft release writes them, so they are put in place as a broker from ZooKeeper's time would have left them."""
    restore("stopped")
    old = folder_of("old-0")
    for path in glob.glob(old + "/0*") + [old + "/leader-epoch-checkpoint", old + "/../.kafka_cleanshutdown"]:
        os.remove(path)
    for base, magic, wrapped in (0, 0, False), (3, 1, False), (6, 1, True):
        with open(f"{old}/{base:020}.log", "wb") as f:
            f.write(message_set(base, 3, magic, wrapped))
    open(f"{old}/{9:020}.log", "wb").close()
    before = contents(DISKS)
    said = [ours(*argv, PROPERTIES) for argv in (("storage", "inspect", "-c"), ("server", "-t"), ("server",))]
    check("old message formats: inspect, -t and the start refuse, and change nothing",
          all(code == 1 and "old-0" in text and "0.11" in text for code, text in said) and contents(DISKS) == before)
    if release < (4, 0):
        return
    with running(node, "kafka"), Conn(PORT) as c:
        assert c.wait_leader("old", 1, 120)
        check("Kafka's cleaner converts them", until(lambda: c.fetch("old", 0)[2][16:17] == b"\2", 120))
    if approved(check, "converted"):
        with running(node, "rookery"), Conn(PORT) as c:
            assert c.wait_leader("old")
            got = data.Data(ROOKERY, PORT).command("console-consumer", "--topic", "old", "--partition", "0", "--offset", "0", "--max-messages", "9")
            check("and rookery serves all of them", got.splitlines() == [f"value {i}" for i in range(9)])


@pytest.fixture(scope="session", params=["3.3.2", "3.5.2", "3.7.2", "3.9.1", "4.0.0"])
def release(request):
    """Downloads that release, and makes it the case's Kafka."""
    os.environ["KAFKA_VERSION"] = request.param
    libs()
    return tuple(map(int, request.param.split(".")[:2]))


@pytest.mark.long
@pytest.mark.time_limit(900)
def test_release(release, namespace, scratch, check):
    cluster = Cluster(scratch, ["kafka"], flat=True)
    node, cluster.lines = cluster[1], [f"log.dirs={scratch}/{DISKS}/a,{scratch}/{DISKS}/b", SETTINGS]
    cluster.format()
    served, producers = let_kafka_write(node, release)
    left = taken_over(check, node, served, producers)
    given_back(check, node, left)
    upgraded(check, node, served)
    old_messages(check, node, release)
