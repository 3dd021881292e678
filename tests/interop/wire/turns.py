"""turns.py real ROOKERY FOLDER PORT WHO | lists PROGRAM APIS WHO: the two parts of the suite `turns`."""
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
GROUP, PREFIXED, ALL = 3, 4, 2
INVALID_REQUEST = 42
NULL, NO_LIST, TIMEOUT = b"\xff\xff", struct.pack(">i", -1), struct.pack(">i", 60000)
TOPICS = [f"company.department-{i % 40}.service.events.{i}" for i in range(STATE)]
# What is known to be near the goal or above it (doc/resource-limits.md), with a bound that shows a regression.
# A key is an API of the part `lists`, or the description of a request of the part `real`.
ABOVE_THE_GOAL = {
    "a tenant's DeleteTopics, 1,000 topics that have a log": 200,
    **dict.fromkeys(["a tenant's CreateTopics", "a tenant's DeleteTopics"], 100),  # one topic of 9,000 partitions, which the default policy forbids
    **dict.fromkeys(["Fetch", "OffsetFetch", "CreateTopics", "CreatePartitions", "AlterPartition", "ConsumerGroupHeartbeat",
                     "ShareGroupHeartbeat", "StreamsGroupHeartbeat", "UpdateMirrorTopics"], 160),
    **dict.fromkeys(["AlterConfigs", "IncrementalAlterConfigs", "AlterPartitionReassignments", "DeleteTopics", "AlterMirror", "DescribeMirrors"], 300),
    "AssignReplicasToDirs": 1000,
    **dict.fromkeys(["CreateTopics, 2,500 topics of 3 partitions", "CreateTopics, one topic of 9,999 partitions", "CreatePartitions, 10,000 more",
                     "DeleteTopics, one topic of 19,999 partitions", "IncrementalAlterConfigs, 10,000 topics", "IncrementalAlterConfigs, a key store",
                     "IncrementalAlterConfigs, five defaults of all topics", "DeleteAcls, 10,000 ACLs"], 160),
    "IncrementalAlterConfigs, 30 unchanged configs of 10,000 topics": 300, "DeleteTopics, 10,000": 600,
}
report = Report("turns")


def judge(what, ms, good=True, detail=""):
    bound = ABOVE_THE_GOAL.get(what, BOUND_MS)
    in_time = ms <= bound or os.environ.get("ROOKERY_TIMING") != "1"
    report.check(what, good and in_time, f"{ms:.0f} ms{detail}" + (f", may exceed the goal, up to {bound} ms" if bound > BOUND_MS else ""))


def lists(program, apis, who):
    run = subprocess.run([program, who, apis], stdout=subprocess.PIPE, text=True)
    longest = {}
    for line in run.stdout.splitlines():
        api, us, error, case = line.split("\t")
        longest[api] = max(longest.get(api, (0, "")), (int(us) / 1000, case))
        if error == "-2" and "repeated" not in case:  # repetitions can ask for more than a response may hold
            report.no(f"{case}: the connection was closed")
    for api, (ms, case) in longest.items():
        judge(api if who == "admin" else f"a tenant's {api}", ms, detail=f" ({case})")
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


def acl(name, pattern, principal, kind=TOPIC, operation=READ):
    return bytes([kind]) + string(name) + bytes([pattern]) + (string(principal) if principal else NULL) + string("*") + bytes([operation, ALLOW])


def new_topics(names, partitions):
    return array(string(t) + struct.pack(">ihii", partitions, 1, 0, 0) for t in names) + TIMEOUT + b"\0"


def set_configs(kind, names, configs):
    return array(bytes([kind]) + string(name) + array(string(k) + b"\0" + string(v) for k, v in configs) for name in names) + b"\0"


def first_partitions(topics, fields=b""):
    return array(string(t) + array([struct.pack(">i", 0) + fields]) for t in topics)


def commit(group, topics=TOPICS[:1]):
    offsets = first_partitions(topics, struct.pack(">q", 0) + NULL)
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
        self.folder, self.port = folder, port
        self.key_store("first")
        self.node = Node(rookery, folder, port, f"""authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1},SSL://127.0.0.1:{port + 2},LOGIN://127.0.0.1:{port + 3}
advertised.listeners=PLAINTEXT://127.0.0.1:{port},SSL://127.0.0.1:{port + 2},LOGIN://127.0.0.1:{port + 3}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL,LOGIN:SASL_PLAINTEXT
listener.name.login.sasl.enabled.mechanisms=PLAIN
listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";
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
        self.start()

    def start(self):
        os.environ.update(LD_PRELOAD=f"{self.folder}/probe.so", TURNS_FILE=f"{self.folder}/turns")
        assert self.node.start(), self.node.words()
        del os.environ["LD_PRELOAD"]
        self.conn = Conn(self.port, timeout=300)

    def log_in(self):
        self.conn = Conn(self.port + 3, timeout=300)
        secret = b"\0alice\0secret"
        assert at(0)(self.conn.call(17, 1, string("PLAIN"))) == 0
        assert at(0)(self.conn.call(36, 0, struct.pack(">i", len(secret)) + secret)) == 0

    def restart_as_tenant(self):
        """Afterwards no log is open."""
        assert self.node.stop(300) == 0
        self.start()
        self.conn.wait_leader("shop.0")
        time.sleep(1)
        self.log_in()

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


def tenant(s):
    """The tenant has 1,000 partitions, as the default policy allows. It has no policy, so that it can ask for more."""
    own = [f"shop.{i}" for i in range(1000)]
    more = [f"shop.more.{i}" for i in range(2500)]
    one = batch([b"value"])
    produce = NULL + struct.pack(">h", -1) + TIMEOUT + first_partitions(own, struct.pack(">i", len(one)) + one)

    def measure(what, *rest):
        s.measure(f"a tenant's {what}", *rest)

    for i in range(0, STATE, 2500):
        assert after_name(s.conn.call(19, 4, new_topics(TOPICS[i:i + 2500], PARTITIONS))) == 0
    s.conn.call(10, 1, string("any") + b"\0")
    for i in range(300):
        s.insist(8, 5, commit(f"group-{i}", TOPICS[:1000]), of_partition)
    s.conn.call(44, 0, set_configs(BROKER, [""], [("rookery.tenant.shop.prefix", "shop."), ("rookery.tenant.shop.principals", "User:alice")]))
    s.conn.call(30, 1, array(acl("shop.", PREFIXED, "User:alice", kind, ALL) for kind in (TOPIC, GROUP)))
    s.log_in()
    measure("CreateTopics, 1,000 topics", 19, 4, new_topics(own, 1), after_name)
    measure("CreateTopics, 2,500 topics of 3 partitions", 19, 4, new_topics(more, PARTITIONS), after_name)
    measure("DeleteTopics, 750 of them, beside 300,000 committed offsets", 20, 3, array(map(string, more)) + TIMEOUT,
            lambda c: 0 if c.data.count(b"shop.more") == len(more) else -1)
    configs = [(key, "100000000") for key in (
        "retention.ms", "retention.bytes", "segment.ms", "segment.bytes", "flush.ms", "flush.messages", "delete.retention.ms",
        "max.message.bytes", "max.compaction.lag.ms", "index.interval.bytes")]
    measure("IncrementalAlterConfigs, ten configs of 1,000 topics", 44, 0, set_configs(TOPIC, own, configs), at(8))
    measure("DescribeConfigs, 9,000 resources with documentation", 32, 3,
            array(bytes([TOPIC]) + string(t) + NO_LIST for t in own * 9) + b"\1\1", at(8))
    measure("Produce, 1,000 partitions that have no log yet", 0, 8, produce, of_produce)
    measure("Produce, 1,000 partitions that have a log", 0, 8, produce, of_produce)
    for i in range(5000):
        s.insist(8, 5, commit(f"shop.{i}", own[:1]), of_partition)
    measure("DeleteGroups, 5,000", 42, 1, array(string(f"shop.{i}") for i in range(5000)), after_name)
    s.restart_as_tenant()
    measure("ListOffsets, 1,000 partitions after a restart", 2, 2,
            struct.pack(">ib", -1, 0) + first_partitions(own, struct.pack(">q", -2)), of_partition)
    s.restart_as_tenant()
    measure("Fetch, 1,000 partitions after a restart", 1, 4,
            struct.pack(">iiiib", -1, 0, 0, 1 << 24, 0) + first_partitions(own, struct.pack(">qi", 0, 1 << 20)), of_partition)
    s.restart_as_tenant()
    measure("OffsetForLeaderEpoch, 1,000 partitions after a restart", 23, 2, first_partitions(own, struct.pack(">ii", -1, 0)),
            lambda c: (c.take("ii"), c.string(), c.take("ih"))[2][1])
    measure("DeleteRecords, 1,000 partitions", 21, 1, first_partitions(own, struct.pack(">q", -1)) + TIMEOUT,
            lambda c: (c.take("ii"), c.string(), c.take("iiqh"))[2][3])
    measure("DeleteTopics, 1,000 topics that have a log", 20, 3, array(map(string, own)) + TIMEOUT, after_name)


def real(rookery, folder, port, who):
    s = Server(rookery, folder, int(port))
    for part in (creations, listings, expressions, configs, records, deletions) if who == "admin" else (tenant,):
        part(s)
    report.check("the server stops cleanly", s.node.stop(300) == 0)


{"real": real, "lists": lists}[sys.argv[1]](*sys.argv[2:])
