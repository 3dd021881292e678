"""turns.py real ROOKERY FOLDER PORT | lists PROGRAM APIS: the two parts of the suite `turns`."""
import mmap
import os
import struct
import subprocess
import sys
import time

from node import Node, Report
from raw import Conn, batch, string

BOUND_MS, STATE, PARTITIONS = 50, 10000, 3
TOPIC, BROKER, ANY, MATCH, LITERAL, READ, ALLOW = 2, 4, 1, 2, 3, 3, 3
INVALID_REQUEST = 42
NULL, NO_LIST, TIMEOUT = b"\xff\xff", struct.pack(">i", -1), struct.pack(">i", 60000)
TOPICS = [f"company.department-{i % 40}.service.events.{i}" for i in range(STATE)]
# What is known to be near the goal or above it (doc/resource-limits.md), with a bound that shows a regression.
# A key is an API of the part `lists`, or the description of a request of the part `real`.
ABOVE_THE_GOAL = {
    **dict.fromkeys(["Fetch", "OffsetCommit", "TxnOffsetCommit", "DescribeConfigs", "CreateTopics", "CreatePartitions", "DeleteGroups",
                     "AlterPartition", "WriteTxnMarkers", "DescribeShareGroupOffsets", "AlterShareGroupOffsets", "DeleteShareGroupOffsets"], 160),
    **dict.fromkeys(["ConsumerGroupHeartbeat", "ShareGroupHeartbeat", "StreamsGroupHeartbeat", "OffsetFetch", "AlterPartitionReassignments",
                     "DeleteTopics"], 350),
    "AssignReplicasToDirs": 550, "AlterConfigs": 2200, "IncrementalAlterConfigs": 2200,
    **dict.fromkeys(["CreateTopics, 2,500 topics of 3 partitions", "CreateTopics, one topic of 9,999 partitions", "CreatePartitions, 10,000 more",
                     "DeleteTopics, one topic of 19,999 partitions", "IncrementalAlterConfigs, 10,000 topics", "IncrementalAlterConfigs, a key store",
                     "IncrementalAlterConfigs, five defaults of all topics", "DeleteAcls, 10,000 ACLs", "DeleteGroups, 5,000"], 160),
    **dict.fromkeys(["IncrementalAlterConfigs, 30 unchanged configs of 10,000 topics", "Produce, 1,000 partitions that have no log yet",
                     "DeleteTopics, 10,000"], 600),
}
report = Report("turns")


def judge(what, ms, good=True, detail=""):
    bound = ABOVE_THE_GOAL.get(what, BOUND_MS)
    in_time = ms <= bound or os.environ.get("ROOKERY_TIMING") != "1"
    report.check(what, good and in_time, f"{ms:.0f} ms{detail}" + (f", may exceed the goal, up to {bound} ms" if bound > BOUND_MS else ""))


def lists(program, apis):
    run = subprocess.run([program, apis], stdout=subprocess.PIPE, text=True)
    longest = {}
    for line in run.stdout.splitlines():
        api, us, error, case = line.split("\t")
        longest[api] = max(longest.get(api, (0, "")), (int(us) / 1000, case))
        if error == "-2" and "repeated" not in case:  # repetitions can ask for more than a response may hold
            report.no(f"{case}: the connection was closed")
    for api, (ms, case) in longest.items():
        judge(api, ms, detail=f" ({case})")
    report.check("every case has run", run.returncode == 0 and bool(longest))


# --- encoding

def array(entries):
    entries = list(entries)
    return struct.pack(">i", len(entries)) + b"".join(entries)


def count(n):
    """The length of a list or string in a flexible version."""
    n, out = n + 1, b""
    while n > 127:
        n, out = n >> 7, out + bytes([n & 127 | 128])
    return out + bytes([n])


def compact(text):
    return b"\0" if text is None else count(len(text)) + text.encode()


def acl(name, pattern, principal):
    return bytes([TOPIC]) + string(name) + bytes([pattern]) + (string(principal) if principal else NULL) + string("*") + bytes([READ, ALLOW])


def new_topics(names, partitions):
    return array(string(t) + struct.pack(">ihii", partitions, 1, 0, 0) for t in names) + TIMEOUT + b"\0"


def set_configs(kind, names, configs):
    return array(bytes([kind]) + string(name) + array(string(k) + b"\0" + string(v) for k, v in configs) for name in names) + b"\0"


def commit(group):
    offsets = array([string(TOPICS[0]) + array([struct.pack(">iq", 0, 0) + NULL])])
    return string(group) + struct.pack(">i", -1) + string("") + offsets


def join(group, member, topics=(), regex=None):
    return (b"\0" + compact(group) + compact(member) + struct.pack(">i", 0) + b"\0\0" + TIMEOUT + count(len(topics))
            + b"".join(map(compact, topics)) + compact(regex) + b"\0" + count(0) + b"\0")


def list_transactions(pattern):
    return b"\0" + count(0) + count(0) + struct.pack(">q", -1) + compact(pattern) + b"\0"


# --- responses: each function returns the first error code

def at(offset):
    return lambda c: struct.unpack_from(">h", c.data, c.at + offset)[0]


def after_name(c):
    c.take("ii"), c.string()
    return c.take("h")


def of_partition(c):
    c.take("ii"), c.string()
    return c.take("iih")[2]


def of_produce(c):
    c.take("i"), c.string()
    return c.take("iih")[2]


def of_metadata(c):
    return 0 if len(c.data) > STATE * len(TOPICS[0]) else -1


class Server:
    def __init__(self, rookery, folder, port):
        self.folder = folder
        self.key_store("first")
        self.node = Node(rookery, folder, port, f"""authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1},SSL://127.0.0.1:{port + 2}
advertised.listeners=PLAINTEXT://127.0.0.1:{port},SSL://127.0.0.1:{port + 2}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL
ssl.keystore.location={folder}/first.p12
ssl.keystore.password=secret
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
group.consumer.assignment.interval.ms=0
log.write.caching=true""")
        self.node.format()
        with open(f"{folder}/turns", "w+b") as f:
            f.truncate(16)
            self.shared = memoryview(mmap.mmap(f.fileno(), 16)).cast("q")
        os.environ.update(LD_PRELOAD=f"{folder}/probe.so", TURNS_FILE=f"{folder}/turns")
        assert self.node.start(), self.node.words()
        del os.environ["LD_PRELOAD"]
        self.conn = Conn(port, timeout=300)

    def key_store(self, name):
        """As keytool makes it: RSA with 3,072 bits, and 10,000 iterations."""
        subprocess.run("openssl req -x509 -newkey rsa:3072 -nodes -days 90 -subj /CN=node -addext subjectAltName=IP:127.0.0.1 "
                       f"-keyout key -out crt && openssl pkcs12 -export -inkey key -in crt -iter 10000 -passout pass:secret -out {name}.p12",
                       shell=True, check=True, capture_output=True, cwd=self.folder)
        return f"{self.folder}/{name}.p12"

    def settle(self):
        """Lets the loop take further turns, so that the work after a response is counted."""
        for _ in range(20):
            self.conn.api_versions()

    def measure(self, what, key, version, bodies, error, expected=0):
        self.settle()
        self.shared[0], turns = 0, self.shared[1]
        errors = {error(self.conn.call(key, version, body)) for body in ([bodies] if isinstance(bodies, bytes) else bodies)}
        self.settle()
        good = errors == {expected} and self.shared[1] > turns
        judge(what, self.shared[0] / 1e6, good, "" if good else f", errors {errors}")

    def wait_for_assignment(self, group, regex):
        """Repeats the join until the expression has been matched, and reports the longest turn meanwhile."""
        end = time.time() + 300
        while TOPICS[7].encode() not in self.conn.call(69, 0, b"\0" + count(1) + compact(group) + b"\0\0").data:
            assert time.time() < end, f"{regex} is never matched"
            time.sleep(0.2)
            self.conn.call(68, 1, join(group, "member", regex=regex))
        judge(f"ConsumerGroupHeartbeat, {group}, until it is matched", self.shared[0] / 1e6)

    def insist(self, key, version, body, error):
        """Repeats the request while its coordinator is not ready."""
        end = time.time() + 120
        while (code := error(self.conn.call(key, version, body))) != 0:
            assert code in (14, 15, 16) and time.time() < end, code
            time.sleep(0.05)


def creations(s):
    each = STATE // (1 + PARTITIONS)
    s.measure("CreateTopics, 2,500 topics of 3 partitions", 19, 4,
              [new_topics(TOPICS[i:i + each], PARTITIONS) for i in range(0, STATE, each)], after_name)
    s.measure("CreateTopics, one topic of 9,999 partitions", 19, 4, new_topics(["wide"], 9999), after_name)
    s.measure("CreatePartitions, 10,000 more", 37, 1, array([string("wide") + struct.pack(">i", 19999) + NO_LIST]) + TIMEOUT + b"\0", after_name)
    s.measure("DeleteTopics, one topic of 19,999 partitions", 20, 3, array([string("wide")]) + TIMEOUT, after_name)
    topics = (compact(f"own-{i}") + struct.pack(">ih", 1, 1) + count(0) + count(1) + compact("retention.ms") + compact(f"1000{i}") + b"\0\0"
              for i in range(1000))
    s.measure("CreateTopics, 1,000 topics with configs of their own", 19, 7, b"\0" + count(1000) + b"".join(topics) + TIMEOUT + b"\0\0",
              lambda c: 0 if c.data.count(b"retention.ms") >= 1000 else -1)
    s.measure("Metadata that creates 5,000 topics", 3, 8, array(string(f"auto-{i}") for i in range(5000)) + b"\1\0\0", at(0))
    s.measure("CreateAcls, 10,000", 30, 1, array(acl(t, LITERAL, f"User:app-{i}") for i, t in enumerate(TOPICS)), at(8))
    for kind in (0, 1):
        s.conn.call(10, 1, string("any") + bytes([kind]))
    for i in range(STATE):
        s.insist(8, 5, commit(f"group-{i}"), of_partition)
        s.insist(22, 1, string(TOPICS[i]) + TIMEOUT, at(4))


def listings(s):
    s.measure("Metadata, all topics", 3, 8, NO_LIST + b"\0\1\1", of_metadata)
    s.measure("DescribeTopicPartitions, all topics", 75, 0, b"\0" + count(0) + struct.pack(">i", 2000) + b"\xff\0", at(7))
    s.measure("ListConfigResources", 74, 1, b"\0" + count(0) + b"\0", at(5))
    s.measure("DescribeLogDirs, all partitions", 35, 1, NO_LIST, at(8))
    s.measure("DescribeAcls, all", 29, 1, bytes([ANY]) + NULL + bytes([ANY]) + NULL + NULL + bytes([ANY, ANY]), at(4))
    s.measure("ListGroups", 16, 2, b"", at(4))
    s.measure("ListTransactions", 66, 2, list_transactions(None), at(5))
    s.measure("ElectLeaders, all partitions", 43, 1, b"\0" + NO_LIST + TIMEOUT, at(4))
    s.measure("ListPartitionReassignments, all", 46, 0, b"\0" + TIMEOUT + b"\0\0", at(5))


def expressions(s):
    patterns = {"an ordinary pattern": r".*\.department-7\..*", "a pattern that backtracks": r".*.*.?[xz]|.*-7\..*",
                "a pattern of 100 alternatives": "|".join(f".*-{i}[xz].*" for i in range(99)) + r"|.*-7\..*"}
    for what, pattern in patterns.items():
        s.measure(f"ListTransactions, {what}", 66, 2, list_transactions(pattern), at(5))
        s.measure(f"ConsumerGroupHeartbeat, {what}", 68, 1, join(what, "member", regex=pattern), at(5))
        s.wait_for_assignment(what, pattern)
    s.measure("ConsumerGroupHeartbeat, ten joins with 5,000 topics", 68, 1, [join("large", f"m{i}", TOPICS[:5000]) for i in range(10)], at(5))


def configs(s):
    s.measure("IncrementalAlterConfigs, 10,000 topics", 44, 0, set_configs(TOPIC, TOPICS, [("retention.ms", "86400000")]), at(8))
    deletes = array(string(k) + b"\1" + NULL for k in ["segment.ms", "segment.bytes"] + [f"key{i}" for i in range(28)])
    s.measure("IncrementalAlterConfigs, 30 unchanged configs of 1,000 topics", 44, 0,
              array(bytes([TOPIC]) + string(t) + deletes for t in TOPICS[:1000]) + b"\0", at(8))
    s.measure("IncrementalAlterConfigs, 30 unchanged configs of 10,000 topics", 44, 0,
              array(bytes([TOPIC]) + string(t) + deletes for t in TOPICS) + b"\0", at(8))
    defaults = [("log.retention.ms", "86400000"), ("log.segment.bytes", "100000000"), ("message.max.bytes", "2000000"),
                ("log.retention.bytes", "1000000000"), ("log.roll.ms", "3600000")]
    s.measure("IncrementalAlterConfigs, five defaults of all topics", 44, 0, set_configs(BROKER, [""], defaults), at(8))
    s.measure("IncrementalAlterConfigs, a key store", 44, 0,
              set_configs(BROKER, ["1"], [("listener.name.ssl.ssl.keystore.location", s.key_store("second"))]), at(8))
    s.measure("IncrementalAlterConfigs, 990 configs of a broker", 44, 0, set_configs(BROKER, ["1"], [(f"key{i}", "1") for i in range(990)]), at(8))


def records(s):
    one = batch([b"value"])
    data = array(string(t) + array([struct.pack(">ii", 0, len(one)) + one]) for t in TOPICS[:1000])
    for what in ("that have no log yet", "that have a log"):
        s.measure(f"Produce, 1,000 partitions {what}", 0, 8, NULL + struct.pack(">h", -1) + TIMEOUT + data, of_produce)


def deletions(s):
    s.measure("DeleteAcls, 10,000 filters that match names", 31, 1, array(acl(f"other-{i}", MATCH, None) for i in range(STATE)), at(8), INVALID_REQUEST)
    s.measure("DeleteAcls, 100 filters that match names", 31, 1, array(acl(f"other-{i}", MATCH, None) for i in range(100)), at(8))
    s.measure("DeleteAcls, 10,000 ACLs", 31, 1, array(acl(t, LITERAL, None) for t in TOPICS), at(8))
    s.measure("DeleteGroups, 5,000", 42, 1, array(string(f"group-{i}") for i in range(1, 5001)), after_name)
    s.measure("DeleteTopics, 10,000", 20, 3, array(map(string, TOPICS)) + TIMEOUT, after_name)


def real(rookery, folder, port):
    s = Server(rookery, folder, int(port))
    for part in (creations, listings, expressions, configs, records, deletions):
        part(s)
    report.check("the server stops cleanly", s.node.stop(300) == 0)


{"real": real, "lists": lists}[sys.argv[1]](*sys.argv[2:])
