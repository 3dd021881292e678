"""Streams groups (KIP-1071) at every version: what is no request or no topology, internal topics, epochs, standbys, static members, offsets, the ways from and to
other groups, members that act at random; and after each story the records that it has left in __consumer_offsets, byte by byte but for times and the hash of
topics' ids. Groups are configured to have assignments at once. Members and processes are named 0 to 3, whose order is the same in Java's hash tables: among equally
good assignments Kafka's choice depends on that."""
import itertools, os, random, struct, sys, time
from consumer import Story as ConsumerStory, joining as consumer_joining
from differ import TID
from groups import ready
from scenarios import vs
import rights

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))
from raw import _varint as varint

HB, DESCRIBE, DRAW = "StreamsGroupHeartbeat", "StreamsGroupDescribe", "StreamsGroupTopologyDescriptionUpdate"
ROLES = ("ActiveTasks", "StandbyTasks", "WarmupTasks")
OFFSETS = "__consumer_offsets"


def ask(r, name, api, v, body, **k):
    if r.case(f"streams {api}.v{v} {name}"):
        return r.do(api, v, body, tries=1, **k)
    return None


def info(name, partitions=0, replicas=0, **configs):
    return {"Name": name, "Partitions": partitions, "ReplicationFactor": replicas, "TopicConfigs": [{"Key": k.replace("_", "."), "Value": x} for k, x in configs.items()]}


def sub(sources=(), reads=(), writes=(), logs=(), joined=False, **k):
    infos = lambda xs: [x if isinstance(x, dict) else info(x) for x in xs]
    return {"SourceTopics": list(sources), "SourceTopicRegex": [], "RepartitionSourceTopics": infos(reads), "RepartitionSinkTopics": list(writes), "StateChangelogTopics": infos(logs),
            "CopartitionGroups": [{"SourceTopics": list(range(len(sources))), "SourceTopicRegex": [], "RepartitionSourceTopics": list(range(len(reads)))}] * joined, **k}


def topology(*subs, epoch=0):
    return {"Epoch": epoch, "Subtopologies": [{"SubtopologyId": str(i), **s} for i, s in enumerate(subs)]}


def runs(active=(), standby=(), warmup=()):
    return {role: [{"SubtopologyId": str(s), "Partitions": list(ps)} for s, ps in dict(tasks).items()] for role, tasks in zip(ROLES, (active, standby, warmup))}


def body(group, member, epoch, **k):
    nothing = dict.fromkeys(("InstanceId", "RackId", "Topology", *ROLES, "ProcessId", "UserEndpoint", "ClientTags", "TaskOffsets", "TaskEndOffsets"))
    return {"GroupId": group, "MemberId": member, "MemberEpoch": epoch, "EndpointInformationEpoch": 0, "RebalanceTimeoutMs": -1, **nothing, **k}


def joining(group, member, shape, **k):
    return body(group, member, 0, **{"RebalanceTimeoutMs": 60000, "Topology": shape, "ProcessId": member, **runs(), **k})


def records_of(data):
    at = 0
    while at + 61 <= len(data):
        length, attributes, count = struct.unpack_from(">i", data, at + 8)[0], struct.unpack_from(">h", data, at + 21)[0], struct.unpack_from(">i", data, at + 57)[0]
        p, at = at + 61, at + 12 + length
        for _ in range(count if at <= len(data) and not attributes & 32 else 0):
            size, p = varint(data, p)
            q, p = varint(data, varint(data, p + 1)[1])[1], p + size
            n, q = varint(data, q)
            key, (n, q) = data[q:q + n], varint(data, q + n)
            yield key, None if n < 0 else data[q:q + n]


def timeless(kind, value):
    if value is None or kind < 17:
        return value and b"something"
    if kind == 17 and any(value[6:14]):
        return value[:6] + b"the hash" + value[14:]
    return value[:9] + b"the time" if kind == 20 and len(value) == 17 else value


class Story:
    """One group and what happens to it: each step is a case of its own."""
    def __init__(self, r, name, shape=None, v=1, **configs):
        self.r, self.v, self.name, self.g, self.step, self.shape = r, v, name, ready(r, r.n("s", name.replace(" ", "-"), v)), 0, shape
        slot = 0
        for c in self.g:
            slot = (slot * 31 + ord(c)) & 0xffffffff
        self.slot = abs(slot - (slot >> 31 << 32)) % 8
        self.at = r.do("ListOffsets", 7, {"ReplicaId": -1, "Topics": [{"Name": OFFSETS, "Partitions": [{"PartitionIndex": self.slot, "CurrentLeaderEpoch": -1, "Timestamp": -1}]}]},
                       quiet=True)["Topics"][0]["Partitions"][0]["Offset"]
        self.configure(**{"assignment_interval_ms": 0, "initial_rebalance_delay_ms": 0, **configs})

    def configure(self, **configs):
        self.r.do("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": 32, "ResourceName": self.g, "Configs": [
            {"Name": "streams." + k.replace("_", "."), "ConfigOperation": 0, "Value": str(x)} for k, x in configs.items()]}]}, quiet=True)
        time.sleep(0.3)

    label = ConsumerStory.label

    def do(self, what, api, v, q, **k):
        return ask(self.r, self.label(what), api, v, q, **k)

    def join(self, m, shape=None, **k):
        return self.do(f"{m} joins", HB, self.v, joining(self.g, m, shape or self.shape, **k), timeout=60)

    def beat(self, m, epoch, **k):
        return self.do(f"{m} at {epoch}", HB, self.v, body(self.g, m, epoch, **k))

    def told(self):
        self.do("described", DESCRIBE, self.v, {"GroupIds": [self.g], "IncludeAuthorizedOperations": True, "IncludeTopologyDescription": self.v > 0})

    def made(self, *topics):
        self.r.learn(*topics)
        self.do("what was made", "Metadata", 12, {"Topics": [{"Name": t, "TopicId": "0" * 32} for t in topics], "AllowAutoTopicCreation": False})

    def written(self):
        """Targets of one turn in the order of their members."""
        data = self.r.do("Fetch", 12, {"ReplicaId": -1, "MaxBytes": 1 << 26, "SessionEpoch": -1, "Topics": [{"Topic": OFFSETS, "Partitions": [
            {"Partition": self.slot, "CurrentLeaderEpoch": -1, "LastFetchedEpoch": -1, "FetchOffset": self.at, "PartitionMaxBytes": 1 << 26}]}]}, quiet=True)["Responses"][0]["Partitions"][0]["Records"]
        name = struct.pack(">h", len(self.g)) + self.g.encode()
        own = [(k[1], k.hex(), v if v is None else timeless(k[1], v).hex()) for k, v in records_of(data or b"") if k[2:].startswith(name)]
        if self.r.case(f"streams records {self.label('written')} by v{self.v}"):
            self.r.record({"outcome": "ok" if own else "nothing", "records": [x for kind, run in itertools.groupby(own, lambda x: x[0]) for x in (sorted(run, key=str) if kind == 21 else run)]})


def bad(r):
    t, u = r.topic(r.n("sb"), 2), r.topic(r.n("sc"), 3)
    a, b, one = r.n("sb-a"), r.n("sb-b"), topology(sub([t]))
    for v in vs(HB):
        g = ready(r, r.n("sbad", v))
        ring = topology(*[sub(reads=[f"r{(i + 1) % 10000}"], writes=[f"r{i}"]) for i in range(10000)])
        for name, q in {
                "no group": joining("", "m", one), "a blank group": joining(" ", "m", one), "no member": joining(g, "", one), "nothing": body(g, "m", 0), "no topology": joining(g, "m", None),
                "no timeout": joining(g, "m", one, RebalanceTimeoutMs=-1), "no lists": joining(g, "m", one, **dict.fromkeys(ROLES)), "tasks": joining(g, "m", one, **runs({0: [0]})),
                "no such group": body(g, "m", 1), "leaves no such group": body(g, "m", -1), "away without an instance": body(g, "m", -2), "away": body(g, "m", -2, InstanceId="i"),
                "epoch -3": body(g, "m", -3), "empty instance": joining(g, "m", one, InstanceId=""), "empty rack": joining(g, "m", one, RackId=""),
                "one list": body(g, "m", 1, ActiveTasks=[]), "a topology later": body(g, "m", 1, Topology=one), "a pattern": joining(g, "m", topology(sub(SourceTopicRegex=["a.*"]))),
                "a tag twice": joining(g, "m", one, ClientTags=[{"Key": "k", "Value": "v"}] * 2),
                "an offset twice": joining(g, "m", one, TaskOffsets=[{"SubtopologyId": "0", "Partition": 0, "Offset": 1}] * 2),
                **{name: joining(g, "m", shape) for name, shape in {
                    "an internal topic": topology(sub([OFFSETS])), "no topic's name": topology(sub([t], logs=["a/b"])), "a changelog's partitions": topology(sub([t], logs=[info(a, 2)])),
                    "a cycle": topology(sub(reads=[a], writes=[b]), sub(reads=[b], writes=[a])), "a ring of 10,000": ring, "nobody writes it": topology(sub([t], reads=[a])),
                    "reads nothing": topology(sub(logs=[a])), "an id twice": topology(sub([t]), sub([u], SubtopologyId="0")),
                    "partitions below 0": topology(sub([t], writes=[a]), sub(reads=[info(a, -1)])), "a changelog twice": topology(sub([t], logs=[a, a])),
                    "joins what it does not read": topology(sub([t], CopartitionGroups=[{"SourceTopics": [1], "SourceTopicRegex": [], "RepartitionSourceTopics": []}])),
                    "100,000 subtopologies": topology(*[sub([t])] * 100000)}.items()}}.items():
            ask(r, f"bad: {name}", HB, v, q, timeout=60)
        ask(r, "nobody", DESCRIBE, v, {"GroupIds": [g, ""], "IncludeAuthorizedOperations": True})
        ask(r, "none", DESCRIBE, v, {"GroupIds": []})
    ask(r, "without a plugin", DRAW, 0, {"GroupId": g, "MemberId": "m", "TopologyEpoch": 0, "TopologyDescription": {"Subtopologies": [], "GlobalStores": []}})
    for name, shape in {"10,000 subtopologies": topology(*[sub([t])] * 10000), "no subtopology": topology(), "a source is missing": topology(sub([t, r.n("s-none")])),
                        "joined and unequal": topology(sub([t, u], joined=True)), "fixed and joined": topology(sub([u], writes=[a]), sub([t], reads=[info(a, 5)], joined=True)),
                        "a changelog that is there": topology(sub([t], logs=[u])), "huge": topology(sub([t], writes=[a]), sub(reads=[info(a, 2**31 - 1)], logs=[b])),
                        "too many replicas": topology(sub([t], logs=[info(b, 0, 5)]))}.items():
        s = Story(r, name.replace(",", ""), shape)
        s.join("0"), time.sleep(0.3), s.beat("0", 2), s.told(), s.beat("0", -1), s.written()


def topics(r):
    t, u = r.topic(r.n("st"), 4), r.topic(r.n("su"), 3)
    a, b, c, log, late = (r.n("st", x) for x in ("a", "b", "c", "log", "late"))
    s = Story(r, "internal topics", topology(sub([u], writes=[a, c]), sub([t], reads=[a], writes=[b], joined=True), sub(reads=[b, info(c, 5)], logs=[info(log, cleanup_policy="compact")])))
    s.join("0"), s.made(a, b, c, log), s.told(), s.beat("0", 2), s.told()
    s.do("as the topology says", "DescribeConfigs", 4, {"Resources": [{"ResourceType": 2, "ResourceName": log, "ConfigurationKeys": ["cleanup.policy"]}]})
    s.do("a source grows", "CreatePartitions", 3, {"Topics": [{"Name": t, "Count": 6, "Assignments": None}], "TimeoutMs": 5000}), time.sleep(0.5)
    s.beat("0", 3), s.told(), s.beat("0", 3, **runs()), s.told(), s.written()
    s = Story(r, "a source comes", topology(sub([late])))
    s.join("0"), r.topic(late, 2), s.beat("0", 2), s.told(), s.written()
    names = [r.n("st-w", i) for i in range(14)]
    s = Story(r, "many writers", topology(*[sub([(t, u)[i % 2]] * (i % 3 > 0), reads=[names[(i + 1) % 14]], writes=[names[i], names[(i + 5) % 14]]) for i in range(14)]))
    s.join("0"), s.made(*names)


def two(r):
    t, u = r.topic(r.n("sv"), 4), r.topic(r.n("sw"), 3)
    for v in vs(HB):
        s = Story(r, "two members", topology(sub([t])), v)
        s.join("0"), s.beat("0", 2), s.told(), s.beat("0", 1), s.beat("0", 3), s.join("0"), s.beat("nobody", 1), s.beat("0", 2, **runs({0: [4]})), s.beat("0", 2, **runs((), {1: [0]}))
        s.join("1", ClientTags=[{"Key": k, "Value": "v"} for k in "ba"], RackId="r", UserEndpoint={"Host": "h", "Port": 40000}), s.told(), s.beat("1", 3), s.beat("0", 2), s.told(), s.beat("0", 2)
        s.beat("0", 2, **runs({0: [0, 1, 2]})), s.beat("0", 2, **runs({0: [0, 1]})), s.beat("0", 2), s.beat("0", 2, **runs({0: [0]})), s.beat("1", 3), s.beat("0", 3, EndpointInformationEpoch=2), s.told()
        s.beat("1", 3, TaskOffsets=[{"SubtopologyId": "0", "Partition": 2, "Offset": 7}], TaskEndOffsets=[{"SubtopologyId": "0", "Partition": 2, "Offset": 9}]), s.told()
        s.beat("1", 3, RackId="other"), s.configure(rack_aware_assignment_tags="a,zone", heartbeat_interval_ms=6000), s.beat("1", 4), s.beat("0", 3)
        s.beat("1", -1, ShutdownApplication=True), s.beat("1", -1), s.beat("0", 5), s.told(), s.do("not deleted", "DeleteGroups", 2, {"GroupsNames": [s.g]}), s.beat("0", -1), s.told()
        s.join("0", topology(sub([u]))), s.join("0", topology(sub([t]), epoch=1)), s.join("0", topology(sub([u]), epoch=-1)), s.beat("0", -1)
        for f in (["streams"], ["STREAMS"], ["consumer"]):
            s.do(f"listed {f}", "ListGroups", 5, {"StatesFilter": ["Empty"], "TypesFilter": f})
            for answer in r.results[r.name]:  # members of earlier stories expire, so their groups' states depend on the server's speed
                answer["body"]["Groups"] = [g for g in answer["body"]["Groups"] if g["GroupId"] == s.g.replace(r.token, "<run>")]
        s.do("described as a classic one", "DescribeGroups", 6, {"Groups": [s.g]}), s.do("described as one of consumers", "ConsumerGroupDescribe", 1, {"GroupIds": [s.g]})
        s.do("deleted", "DeleteGroups", 3, {"GroupsNames": [s.g]}), s.told(), s.written()
    s = Story(r, "an older topology", topology(sub([t]), epoch=2))
    s.join("0"), s.join("1", topology(sub([u]), epoch=1)), s.told(), s.written()
    s = Story(r, "an interval", topology(sub([t])), assignment_interval_ms=15000)
    s.join("0"), s.join("1"), s.told(), s.beat("0", 2), s.beat("0", -1), s.beat("1", -1), s.join("2"), s.written()
    s = Story(r, "a delay", topology(sub([t])), initial_rebalance_delay_ms=3000)
    s.join("0"), s.join("1"), s.beat("0", 1), s.told(), time.sleep(4), s.told(), s.beat("0", 1), s.beat("1", 1), s.written()
    s = Story(r, "slow", topology(sub([t])))
    s.join("0", RebalanceTimeoutMs=500), s.join("1"), s.beat("0", 2), time.sleep(1.5), s.beat("0", 2), s.beat("1", 3), s.written()
    s = Story(r, "an instance", topology(sub([t])))
    i = {"InstanceId": "i"}
    s.join("0", **i), s.join("1"), s.beat("0", 2, **i), s.beat("0", 2, **runs({0: [0, 1]})), s.beat("1", 3), s.join("2", **i), s.beat("2", 3, **i), s.beat("0", 3, InstanceId="j"), s.beat("2", -2, **i)
    s.beat("0", -2, **i), s.told(), s.beat("0", 3, **i), s.join("2", ProcessId="0", RebalanceTimeoutMs=7000, **i), s.told(), s.beat("0", 3, **i), s.beat("2", -2, **i), s.join("2", **i), s.beat("2", -1, **i), s.told(), s.written()


def offsets(r):
    t, u = r.topic(r.n("so"), 4), r.topic(r.n("sp"), 3)
    s = Story(r, "offsets", topology(sub([t])))

    def commit(m, epoch, parts, v=9, topic=t):
        s.do(f"{m} at {epoch} commits {parts} by {v}", "OffsetCommit", v, {"GroupId": s.g, "GenerationIdOrMemberEpoch": epoch, "MemberId": m, "Topics": [
            {"Name": topic, "TopicId": TID(topic), "Partitions": [{"PartitionIndex": p, "CommittedOffset": 5, "CommittedLeaderEpoch": 0, "CommittedMetadata": ""} for p in parts]}]})

    def fetch(m, epoch):
        s.do(f"{m} at {epoch} asks", "OffsetFetch", 9, {"Groups": [{"GroupId": s.g, "MemberId": m, "MemberEpoch": epoch, "Topics": [{"Name": t, "PartitionIndexes": [0]}]}], "RequireStable": True})

    def forget():
        s.do("offsets deleted", "OffsetDelete", 0, {"GroupId": s.g, "Topics": [{"Name": x, "Partitions": [{"PartitionIndex": 0}]} for x in (t, u)]})

    def classic(what):
        return s.do(what, "JoinGroup", 3, {"GroupId": s.g, "SessionTimeoutMs": 30000, "RebalanceTimeoutMs": 30000, "MemberId": "", "ProtocolType": "consumer", "Protocols": [{"Name": "stream", "Metadata": b""}]})

    commit("", -1, [3]), s.join("0")
    for v in (2, 8, 9, 10):
        commit("0", 2, [0, 1], v), commit("0", 1, [0], v), commit("0", 3, [0], v), commit("nobody", 2, [0], v), commit("", -1, [0], v), commit("0", -1, [0], v)
    s.join("1"), s.beat("0", 2), s.beat("0", 2, **runs({0: [0, 1]})), s.beat("1", 3)
    commit("0", 2, [0]), commit("0", 2, [0, 3]), commit("0", 3, [3]), commit("1", 2, [3]), commit("0", 2, [0], topic=u), commit("0", 3, [0], topic=u)
    for m, e in (("0", 3), ("0", 2), ("0", 4), (None, -1), ("nobody", 2), ("", -1), ("0", -1), (None, 2)):
        fetch(m, e)
    p = r.do("InitProducerId", 5, {"TransactionalId": s.g, "TransactionTimeoutMs": 60000, "ProducerId": -1, "ProducerEpoch": -1}, quiet=True,
             until=lambda x: r.do("FindCoordinator", 4, {"KeyType": 1, "CoordinatorKeys": [s.g]}, quiet=True) and x["ErrorCode"] == 0)
    producer = {"TransactionalId": s.g, "ProducerId": p["ProducerId"], "ProducerEpoch": p["ProducerEpoch"]}
    for v, (m, e, part) in itertools.product((5, 6), (("0", 3, 0), ("0", 2, 0), ("0", 2, 3), ("0", 4, 0), ("nobody", 3, 0), ("", -1, 0))):
        s.do(f"{m} at {e} commits {part} in a transaction", "TxnOffsetCommit", v, {**producer, "GroupId": s.g, "GenerationId": e, "GenerationIdOrMemberEpoch": e, "MemberId": m, "GroupInstanceId": None, "Topics": [
            {"Name": t, "TopicId": TID(t), "Partitions": [{"PartitionIndex": part, "CommittedOffset": 9, "CommittedLeaderEpoch": 0, "CommittedMetadata": ""}]}]})
    fetch("0", 3), r.do("EndTxn", 5, {**producer, "Committed": True}, quiet=True), time.sleep(1), fetch("0", 3), forget(), classic("a classic member is refused")
    s.do("its heartbeat", "Heartbeat", 4, {"GroupId": s.g, "GenerationId": 3, "MemberId": "0"}), s.do("its sync", "SyncGroup", 4, {"GroupId": s.g, "GenerationId": 3, "MemberId": "0"})
    s.do("it leaves", "LeaveGroup", 1, {"GroupId": s.g, "MemberId": "0"}), s.do("they leave", "LeaveGroup", 5, {"GroupId": s.g, "Members": [{"MemberId": "0"}]})
    s.beat("0", -1), s.beat("1", -1), s.do("a consumer", "ConsumerGroupHeartbeat", 1, consumer_joining(s.g, "c", [t])), commit("", -1, [2]), forget(), s.written()
    me = (classic("a classic member comes") or {}).get("MemberId", "")
    s.told(), s.join("0"), s.beat("0", 1), s.do("it goes", "LeaveGroup", 1, {"GroupId": s.g, "MemberId": me}), s.join("0"), s.told()
    s.do("the offsets are kept", "OffsetFetch", 9, {"Groups": [{"GroupId": s.g, "MemberId": None, "MemberEpoch": -1, "Topics": None}]})
    s = Story(r, "of consumers", topology(sub([t])))
    s.do("a consumer", "ConsumerGroupHeartbeat", 1, consumer_joining(s.g, "c", [t])), s.join("0"), s.told()


def at_random(r):
    """Members join, leave, obey or dawdle, and tell of their state, as a seed says. Processes have one member, or two."""
    t, u = r.topic(r.n("sr"), 7), r.topic(r.n("ss"), 3)
    logs = r.topic(r.n("sr-log"), 7), r.topic(r.n("ss-log"), 3)
    for n, processes in enumerate(("0123", "0123", "0011", "0123", "0012")):
        dice, s = random.Random(f"{r.seed} {n}"), Story(r, f"at random {n}", topology(sub([t], logs=logs[:1]), sub([u]), sub([u], logs=logs[1:])), num_standby_replicas=n % 3)
        epoch, told = {}, {}
        for _ in range(120):
            m, what = dice.choice("0123"), dice.random()
            state = [{"SubtopologyId": "0", "Partition": p, "Offset": dice.randrange(10**6)} for p in dice.sample(range(7), 2)]
            if m not in epoch:
                a = s.join(m, ProcessId=processes[int(m)], TaskOffsets=state if n == 3 else None, UserEndpoint={"Host": m, "Port": 1} if n == 1 else None)
            elif what < 0.08:
                s.beat(m, -1), epoch.pop(m)
                continue
            else:
                a = s.beat(m, epoch[m], **(told[m] if what < 0.8 else {}))
            if a and a["ErrorCode"] == 0:
                epoch[m] = a["MemberEpoch"]
                told[m] = {k: a[k] for k in ROLES} if a["ActiveTasks"] is not None else told[m]
        s.told(), s.written()


def streams(r):
    for scene in (bad, topics, two, offsets, at_random):
        scene(r)


def streams_rights(r):
    """As rights.py: a group that is there is described, a new one joined, whose changelog is made or not."""
    caller = rights.target(r, 0)
    r.do("CreateAcls", 3, {"Creations": [rights.acl(k, "kafka-cluster" if k == rights.CLUSTER else "*", rights.ALL, "127.0.0.1") for k in (*rights.KINDS, 6, 7)]}, quiet=True)
    t = r.topic(r.n("sx"), 2)
    there = Story(r, "there", topology(sub([t])))
    r.do(HB, 1, joining(there.g, "0", there.shape), quiet=True), r.do(HB, 1, body(there.g, "0", -1), quiet=True)
    reads, sees = (rights.GROUP, rights.READ), (rights.TOPIC, rights.DESCRIBE)
    for i, given in enumerate(rights.SETS + [[reads, sees], [reads, sees, (rights.TOPIC, rights.CREATE)], [reads, sees, (rights.CLUSTER, rights.CREATE)], [reads, (rights.TOPIC, rights.CREATE)]]):
        label, log = " and ".join(f"{rights.OPS[o]} {rights.KINDS[k]}" for k, o in given) or "nothing", r.n("sx", i)
        rights.allow(r, given)
        with rights.by(r, caller):
            for v in vs(HB):
                ask(r, f"with {label}", HB, v, joining(r.n("sy", i, v), "0", topology(sub([t], logs=[f"{log}-{v}"]))))
                ask(r, f"with {label}", DESCRIBE, v, {"GroupIds": [there.g, r.n("nope")], "IncludeAuthorizedOperations": True})
            ask(r, f"with {label}", DRAW, 0, {"GroupId": there.g, "MemberId": "0", "TopologyEpoch": 0, "TopologyDescription": {"Subtopologies": [], "GlobalStores": []}})
        time.sleep(0.5)
        ask(r, f"what was made with {label}", "Metadata", 12, {"Topics": [{"Name": f"{log}-1", "TopicId": "0" * 32}], "AllowAutoTopicCreation": False})
        for answer in r.results[r.name]:
            answer["body"] = {"made": [len(x["Partitions"]) for x in answer["body"]["Topics"]]}
    rights.allow(r, [])


SCENARIOS, ALONE = [streams], [streams_rights]
