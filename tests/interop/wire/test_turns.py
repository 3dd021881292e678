"""The longest turn of the event loop, in CPU time, that single requests cause on a node with 10,000 topics.

The client is a member of a tenant, or a super user. With ROOKERY_TIMING=1, a turn above 50 ms fails, except for the
requests in ABOVE_THE_GOAL. It needs an optimized build.
"""
import mmap
import os
import struct
import subprocess
import time
from pathlib import Path

import pytest

from build_tree import built
from cluster import ROOKERY, sh
from current import check
from node import Node
from raw import batch, string
from schema import Client, errors

BOUND_MS, STATE, PARTITIONS, ASSIGNMENT_INTERVAL_MS = 50, 10000, 3, 1000
TOPIC, BROKER, ANY, MATCH, LITERAL, READ, ALLOW = 2, 4, 1, 2, 3, 3, 3
GROUP, TRANSACTIONAL_ID, PREFIXED, ALL = 3, 5, 4, 2
INVALID_REQUEST, GROUP_MAX_SIZE_REACHED, COORDINATOR_NOT_READY = 42, 81, {14, 15, 16}
NULL, NO_LIST, TIMEOUT = b"\xff\xff", struct.pack(">i", -1), struct.pack(">i", 60000)
TOPICS = [f"company.department-{i % 40}.service.events.{i}" for i in range(STATE)]
OWN = [f"shop.{i}" for i in range(1000)]
# Requests of super users and nodes that are known to be near the goal or above it (doc/reference/resource-limits.md), with a
# bound that shows a regression. A key is an API of the part `lists`, or the description of a request of the part `real`.
ABOVE_THE_GOAL = {
    **dict.fromkeys(["Fetch", "OffsetFetch", "CreateTopics", "CreatePartitions", "AlterPartition", "ConsumerGroupHeartbeat",
                     "ShareGroupHeartbeat", "StreamsGroupHeartbeat", "UpdateMirrorTopics"], 160),
    **dict.fromkeys(["AlterConfigs", "IncrementalAlterConfigs", "AlterPartitionReassignments", "DeleteTopics", "AlterMirror", "DescribeMirrors"], 300),
    "AssignReplicasToDirs": 1000,
    **dict.fromkeys(["CreateTopics, 2,500 topics of 3 partitions", "CreateTopics, one topic of 9,999 partitions", "CreatePartitions, 10,000 more",
                     "DeleteTopics, one topic of 19,999 partitions", "IncrementalAlterConfigs, 10,000 topics", "IncrementalAlterConfigs, a key store",
                     "IncrementalAlterConfigs, five defaults of all topics", "DeleteAcls, 10,000 ACLs"], 160),
    "IncrementalAlterConfigs, 30 unchanged configs of 10,000 topics": 300, "DeleteTopics, 10,000": 600,
}
pytestmark = [pytest.mark.skipif(bool(os.environ.get("ROOKERY_SAN")), reason="a sanitizer distorts the times"),
              pytest.mark.parametrize("who", ["tenant", "admin"]), pytest.mark.time_limit(1200)]


def judge(what, ms, good=True, detail=""):
    bound = ABOVE_THE_GOAL.get(what, BOUND_MS)
    in_time = ms <= bound or os.environ.get("ROOKERY_TIMING") != "1"
    check(what, good and in_time, f"{ms:.0f} ms{detail}" + (f", may exceed the goal, up to {bound} ms" if bound > BOUND_MS else ""))


def test_lists(who, apis="*"):
    """The simulated node, with every list of every request at its limit. apis is a pattern such as @(fetch|list_*)."""
    run = subprocess.run([built("tests/node/turns"), who, apis], stdout=subprocess.PIPE, text=True)
    longest = {}
    for line in run.stdout.splitlines():
        api, us, error, case = line.split("\t")
        longest[api] = max(longest.get(api, (0, "")), (int(us) / 1000, case))
        if error == "-2" and "repeated" not in case:  # repetitions can ask for more than a response may hold
            check.no(f"{case}: the connection was closed")
    for api, (ms, case) in longest.items():
        judge(api if who == "admin" else f"a tenant's {api}", ms, detail=f" ({case})")
    check("every case has run", run.returncode == 0 and bool(longest))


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
transaction.abort.timed.out.transaction.cleanup.interval.ms=500
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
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
        self.conn = Client(self.port, timeout=300)

    def log_in(self):
        self.conn = Client(self.port + 3, timeout=300)
        secret = b"\0alice\0secret"
        assert at(0)(self.conn.call(17, 1, string("PLAIN"))) == 0
        assert at(0)(self.conn.call(36, 0, struct.pack(">i", len(secret)) + secret)) == 0

    def restart_as_tenant(self, settings=""):
        """Afterwards no log is open. The settings hold until the next restart."""
        assert self.node.stop(300) == 0
        usual = Path(self.node.properties).read_text()
        Path(self.node.properties).write_text(usual + settings)
        self.start()
        Path(self.node.properties).write_text(usual)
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

    def watch(self, what, action, expected):
        """Reports the longest turn during the action, which must return what is expected."""
        self.settle()
        self.shared[0], turns = 0, self.shared[1]
        got = action()
        self.settle()
        good = got == expected and self.shared[1] > turns
        judge(what, self.shared[0] / 1e6, good, "" if good else f", got {got}")

    def measure(self, what, key, version, bodies, error, expected=0):
        bodies = [bodies] if isinstance(bodies, bytes) else bodies
        self.watch(what, lambda: {error(self.conn.call(key, version, body)) for body in bodies}, {expected})

    def ask(self, api, version, /, **request):
        """Repeats the request while its coordinator is not ready."""
        end = time.time() + 120
        while errors(response := self.conn.ask(api, version, **request)) & COORDINATOR_NOT_READY:
            assert time.time() < end, response
            time.sleep(0.05)
        return response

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


# --- a tenant's member. It has no policy, so that it can also ask for more than the default of 1,000 partitions.

def eventually(condition):
    end = time.time() + 120
    while not (done := condition()) and time.time() < end:
        time.sleep(0.1)
    return done


def errors_of(api, version, s, /, **request):
    return lambda: errors(s.ask(api, version, **request))


def become_tenant(s):
    for i in range(0, STATE, 2500):
        assert after_name(s.conn.call(19, 4, new_topics(TOPICS[i:i + 2500], PARTITIONS))) == 0
    s.conn.call(10, 1, string("any") + b"\0")
    s.conn.call(10, 1, string("any") + b"\1")
    for i in range(300):
        s.insist(8, 5, commit(f"group-{i}", TOPICS[:1000]), of_partition)
    s.conn.call(44, 0, set_configs(BROKER, [""], [("rookery.tenant.shop.prefix", "shop."), ("rookery.tenant.shop.principals", "User:alice")]))
    s.conn.call(30, 1, array(acl("shop.", PREFIXED, "User:alice", kind, ALL) for kind in (TOPIC, GROUP, TRANSACTIONAL_ID)))
    s.log_in()


def tenant_topics(s):
    more = [f"shop.more.{i}" for i in range(2500)]
    configs = [(key, "100000000") for key in (
        "retention.ms", "retention.bytes", "segment.ms", "segment.bytes", "flush.ms", "flush.messages", "delete.retention.ms",
        "max.message.bytes", "max.compaction.lag.ms", "index.interval.bytes")]
    s.measure("a tenant's CreateTopics, 1,000 topics", 19, 4, new_topics(OWN, 1), after_name)
    topics = [dict(name=t, num_partitions=PARTITIONS, replication_factor=1) for t in more]
    s.watch("a tenant's CreateTopics, 2,500 topics of 3 partitions", errors_of("create_topics", 7, s, topics=topics, timeout_ms=60000), set())
    s.watch("a tenant's DeleteTopics of them, beside 300,000 committed offsets",
            errors_of("delete_topics", 3, s, topic_names=more, timeout_ms=60000), set())
    resources = [dict(resource_type=TOPIC, resource_name=t, configs=[dict(name=k, value=v) for k, v in configs]) for t in OWN]
    s.watch("a tenant's IncrementalAlterConfigs, ten configs of 1,000 topics", errors_of("incremental_alter_configs", 1, s, resources=resources), set())
    s.measure("a tenant's DescribeConfigs, 9,000 resources with documentation", 32, 3,
              array(bytes([TOPIC]) + string(t) + NO_LIST for t in OWN * 9) + b"\1\1", at(8))


def tenant_transactions(s):
    def end(name, commits):
        producer = s.ask("init_producer_id", 1, transactional_id=name, transaction_timeout_ms=60000 if commits else 1000)
        ids = dict(transactional_id=name, producer_id=producer["producer_id"], producer_epoch=producer["producer_epoch"])
        got = errors(s.ask("add_partitions_to_txn", 3, v3_and_below_topics=[dict(name=name, partitions=range(1000))],
                           **{f"v3_and_below_{key}": value for key, value in ids.items()}))
        got |= errors(s.ask("end_txn", 3, committed=True, **ids)) if commits else set()
        return got or eventually(lambda: s.ask("describe_transactions", 0, transactional_ids=[name])["transaction_states"][0]
                                 ["transaction_state"].startswith("Complete"))

    for name, what in ("shop.ended", "EndTxn"), ("shop.late", "transaction timeout"):
        assert after_name(s.conn.call(19, 4, new_topics([name], 1000))) == 0
        s.watch(f"a tenant's {what}, 1,000 partitions that have no log yet", lambda: end(name, what == "EndTxn"), True)
    s.measure("a tenant's DeleteTopics, 2,000 partitions with open logs", 20, 3, array(map(string, ["shop.ended", "shop.late"])) + TIMEOUT, after_name)


def tenant_records(s):
    def produce(topics, records):
        return NULL + struct.pack(">h", -1) + TIMEOUT + first_partitions(topics, struct.pack(">i", len(records)) + records)

    for what in ("that have no log yet", "that have a log"):
        s.measure(f"a tenant's Produce, 1,000 partitions {what}", 0, 8, produce(OWN, batch([b"value"])), of_produce)
    for i in range(1000):
        assert of_produce(s.conn.call(0, 8, produce(OWN[-1:], batch([b""], pid=10**9 + i, epoch=0, seq=0)))) == 0
    s.measure("a tenant's DescribeProducers, 1,000 times a partition with 1,000 producers", 61, 0,
              b"\0" + count(1) + compact(OWN[-1]) + count(1000) + bytes(4000) + b"\0\0", lambda c: 0 if len(c.data) > 30 * 10**6 else -1)


def tenant_groups(s):
    """Each group grows until it is refused. Then its assignment is computed, with subscriptions that all differ."""
    def fill(api, version, name, request):
        def heartbeat(i, **fields):
            return s.ask(api, version, group_id=name, member_id=f"m{i}", **{**request(i), **fields})
        members = 0
        while not (refused := errors(heartbeat(members))) and members <= 5000:
            members += 1
        assert not errors(s.ask(api, version, group_id=name, member_id="m0", member_epoch=-1))
        time.sleep(ASSIGNMENT_INTERVAL_MS / 1000)
        return refused | errors(heartbeat(0)), members

    def consumer(**fields):
        return dict(rebalance_timeout_ms=60000, topic_partitions=[], **fields)

    def streamer(i, topics, offsets=0):
        subtopologies = [dict(subtopology_id=str(k), source_topics=[t]) for k, t in enumerate(topics)]
        return dict(rebalance_timeout_ms=60000, process_id=f"p{i}", active_tasks=[], standby_tasks=[], warmup_tasks=[],
                    topology=dict(subtopologies=subtopologies),
                    task_offsets=[dict(subtopology_id=str(k // 1000), partition=k % 1000) for k in range(offsets)])

    s.restart_as_tenant("".join(f"group.{kind}.assignment.interval.ms={ASSIGNMENT_INTERVAL_MS}\ngroup.{kind}.max.session.timeout.ms=600000\n"
                                f"group.{kind}.session.timeout.ms=600000\n" for kind in ("consumer", "share", "streams")))
    assert after_name(s.conn.call(19, 4, new_topics(["shop.wide"], 1000))) == 0
    full = {GROUP_MAX_SIZE_REACHED}
    cases = [
        ("consumer", 1, "200 members with 999 topics", 200, lambda i: consumer(subscribed_topic_names=OWN[:i] + OWN[i + 1:])),
        ("consumer", 1, "5,000 members with 40 topics", 5000, lambda i: consumer(subscribed_topic_names=OWN[i % 960:][:40])),
        ("consumer", 1, "50,000 topic names", 10, lambda i: consumer(subscribed_topic_names=[f"shop.{i}.{k}" for k in range(5000)])),
        ("consumer", 1, "100 regular expressions", 100, lambda i: consumer(subscribed_topic_regex=f"shop.*|x{i}")),
        ("share", 1, "50 members with 999 topics", 50, lambda i: dict(subscribed_topic_names=OWN[:i] + OWN[i + 1:])),
        ("streams", 0, "5,000 members", 5000, lambda i: streamer(i, ["shop.wide"], 1000 if i < 60 else 0)),
    ]
    for number, (kind, version, what, members, request) in enumerate(cases):
        s.watch(f"a tenant's {kind} group, {what}", lambda: fill(f"{kind}_group_heartbeat", version, f"shop.large.{number}", request),
                (full, members))
    for subtopologies, expected in (10, set()), (11, full):
        def join():
            request = dict(group_id=f"shop.tasks.{subtopologies}", member_id="m", **streamer(0, ["shop.wide"] * subtopologies))
            s.ask("streams_group_heartbeat", 0, **request)
            time.sleep(3.5)  # the initial delay
            return errors(s.ask("streams_group_heartbeat", 0, **request))
        s.watch(f"a tenant's streams group, {subtopologies},000 tasks", join, expected)
    for i in range(5000):
        s.insist(8, 5, commit(f"shop.{i}", OWN[:1]), of_partition)
    s.measure("a tenant's DeleteGroups, 5,000", 42, 1, array(string(f"shop.{i}") for i in range(5000)), after_name)


def tenant_share_groups(s):
    starts = [dict(topic_name=t, partitions=[dict(start_offset=0)]) for t in OWN]
    s.watch("a tenant's AlterShareGroupOffsets, 1,000 topics",
            lambda: errors([s.ask("alter_share_group_offsets", 0, group_id=f"shop.queue.{i}", topics=starts) for i in range(50)]), set())
    s.measure("a tenant's DescribeShareGroupOffsets, 100 times a group with 1,000 partitions", 90, 1,
              b"\0" + count(100) + (compact("shop.queue.0") + b"\0\0") * 100 + b"\0", lambda c: 0 if c.data.count(b"shop.999") == 100 else -1)
    ids = [t["topic_id"] for t in s.ask("metadata", 12, topics=[dict(name=t) for t in OWN])["topics"]]

    def receive_all():
        waiting, epoch = set(ids), 0
        while waiting and epoch < 1000:
            response = s.ask("share_fetch", 1, group_id="shop.queue.0", member_id="m", share_session_epoch=epoch, max_wait_ms=500,
                             min_bytes=1, max_records=100000, batch_size=100,
                             topics=[dict(topic_id=x, partitions=[{}]) for x in ids] if epoch == 0 else [])
            waiting -= {t["topic_id"] for t in response["responses"] if t["partitions"][0]["acquired_records"]}
            epoch += 1
        return len(waiting)
    s.restart_as_tenant()
    s.watch("a tenant's ShareFetch, 1,000 partitions after a restart", receive_all, 0)


def tenant_cold_logs(s):
    def fetch(topics, offset, **fields):
        return s.ask("fetch", 11, topics=[dict(topic=t, partitions=[dict(fetch_offset=offset, partition_max_bytes=1 << 20)]) for t in topics],
                     **fields)

    s.restart_as_tenant()
    s.measure("a tenant's ListOffsets, 1,000 partitions after a restart", 2, 2,
              struct.pack(">ib", -1, 0) + first_partitions(OWN, struct.pack(">q", -2)), of_partition)
    s.watch("a tenant's Fetch at the end of 1,000 cold logs", lambda: errors(fetch(OWN, 2)), set())
    s.restart_as_tenant("log.initial.task.delay.ms=0\nlog.retention.check.interval.ms=1000\n")  # idle logs are closed soon
    s.watch("a tenant's Fetch, 1,000 partitions after a restart", lambda: errors(fetch(OWN, 0)), set())
    session = fetch(OWN[:-1], 2, session_epoch=0)["session_id"]
    time.sleep(4)
    s.watch("a tenant's Fetch in a session whose logs went cold", lambda: errors(fetch([], 2, session_id=session, session_epoch=1)), set())
    s.watch("a tenant's Fetch that waits for longer than logs stay open",
            lambda: errors(fetch([], 2, session_id=session, session_epoch=2, min_bytes=1, max_wait_ms=4000)), set())
    s.restart_as_tenant()
    s.watch("a tenant's DescribeProducers, 1,000 partitions after a restart",
            errors_of("describe_producers", 0, s, topics=[dict(name=t, partition_indexes=[0]) for t in OWN]), set())
    s.restart_as_tenant()
    s.measure("a tenant's OffsetForLeaderEpoch, 1,000 partitions after a restart", 23, 2, first_partitions(OWN, struct.pack(">ii", -1, 0)),
              lambda c: (c.take("ii"), c.string(), c.take("ih"))[2][1])
    s.measure("a tenant's DeleteRecords, 1,000 partitions", 21, 1, first_partitions(OWN, struct.pack(">q", -1)) + TIMEOUT,
              lambda c: (c.take("ii"), c.string(), c.take("iiqh"))[2][3])


def tenant_deletion(s):
    def is_clean():
        return (not any(os.path.exists(f"{s.node.data}/{t}-0") for t in OWN)
                and not any(g["group_id"].startswith("shop.reader.") for g in s.ask("list_groups", 2)["groups"]))

    for i in range(100):
        s.insist(8, 5, commit(f"shop.reader.{i}", OWN), of_partition)
    s.restart_as_tenant()
    s.ask("list_groups", 2)
    s.watch("a tenant's DeleteTopics, 1,000 unopened logs with 100,000 offsets and 50,000 share states",
            lambda: errors(s.ask("delete_topics", 3, topic_names=OWN, timeout_ms=60000)) or eventually(is_clean), True)


def test_real(scratch, port, who):
    """A server, with requests that are short but cost much, or that write files or audit entries."""
    sh("cc", "-D_GNU_SOURCE", "-O2", "-shared", "-fPIC", "-o", "probe.so", Path(__file__).with_name("turns_probe.c"), "-ldl")
    s = Server(ROOKERY, scratch, port)
    parts = {"admin": (creations, listings, expressions, configs, records, deletions),
             "tenant": (become_tenant, tenant_topics, tenant_transactions, tenant_records, tenant_share_groups, tenant_cold_logs,
                        tenant_groups, tenant_deletion)}
    for part in parts[who]:
        part(s)
    check("the server stops cleanly", s.node.stop(300) == 0)
