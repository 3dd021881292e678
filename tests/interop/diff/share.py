"""Share groups (KIP-932) in the group coordinator, at every version: what is no request, epochs, assignments, new partitions and deleted topics, offsets,
what other APIs make of such a group, its configs; and after each story the records that it has left in both internal topics, byte by byte but for times, ids
and hashes of topics, and the order of sets. Among equally good assignments Kafka's choice follows the hash of a topic's random id: where there is a choice, numbers
of partitions are compared. Records are read and acknowledged in queues.py."""
import base64, itertools, struct, time
import differ, groups, rights, streams
from consumer import Story as ConsumerStory, joining as consumer_joining
from differ import TID
from groups import ready
from scenarios import REC, pr, vs
from streams import records_of
from batches import batch

HB, DESCRIBE, WHERE, ALTER, FORGET = "ShareGroupHeartbeat", "ShareGroupDescribe", "DescribeShareGroupOffsets", "AlterShareGroupOffsets", "DeleteShareGroupOffsets"
INIT, READ, WRITE, DELETE, SUMMARY = "InitializeShareGroupState", "ReadShareGroupState", "WriteShareGroupState", "DeleteShareGroupState", "ReadShareGroupStateSummary"
APIS = [HB, DESCRIBE, "ShareFetch", "ShareAcknowledge", INIT, READ, WRITE, DELETE, SUMMARY, WHERE, ALTER, FORGET]
OFFSETS, STATE = "__consumer_offsets", "__share_group_state"
SLOTS = {OFFSETS: 8, STATE: 4}
NO_TOPIC = "ab" * 16


def ask(r, name, api, v, body, **k):
    if r.case(f"share {api}.v{v} {name}"):
        return r.do(api, v, body, **{"tries": 1, "timeout": 15, **k})
    return None


def body(group, member, epoch, topics=None, **k):
    return {"GroupId": group, "MemberId": member, "MemberEpoch": epoch, "RackId": None, "SubscribedTopicNames": topics, **k}


def where(group, *topics):
    return {"GroupId": group, "Topics": [{"TopicName": t, "Partitions": ps} for t, ps in topics] if topics else None}


def starts(group, *topics):
    return {"GroupId": group, "Topics": [{"TopicName": t, "Partitions": [{"PartitionIndex": p, "StartOffset": o} for p, o in ps]} for t, ps in topics]}


def named(group, *topics):
    return {"GroupId": group, "Topics": [{"TopicName": t} for t in topics]}


def keyed(group, topic, *partitions):
    return {"GroupId": group, "Topics": [{"TopicId": topic, "Partitions": list(partitions)}]}


def state_key(r, group, topic, partition):
    return f"{group}:{base64.urlsafe_b64encode(bytes.fromhex(r.t.ids[topic])).decode().rstrip('=')}:{partition}"


def warm(r):
    """Every partition of __share_group_state is loaded."""
    t = r.topic(r.n("h-warm"), 16)
    r.do("FindCoordinator", 6, {"KeyType": 2, "CoordinatorKeys": [state_key(r, "w", t, 0)]}, quiet=True, until=lambda x: not any(differ.errors(x)))
    r.learn(STATE)
    r.do(SUMMARY, 1, keyed("w", TID(t), *[{"Partition": p} for p in range(16)]), quiet=True, until=lambda x: not any(differ.errors(x)))


def ends(r, topic):
    got = r.do("ListOffsets", 7, {"ReplicaId": -1, "Topics": [{"Name": topic, "Partitions": [
        {"PartitionIndex": p, "CurrentLeaderEpoch": -1, "Timestamp": -1} for p in range(SLOTS[topic])]}]}, quiet=True)
    return {p["PartitionIndex"]: p["Offset"] for p in got["Topics"][0]["Partitions"]}


def since(r, topic, at, group):
    """The group's records behind these offsets: (type, key, value), topics' ids as their names."""
    got = r.do("Fetch", 12, {"ReplicaId": -1, "MaxBytes": 1 << 26, "SessionEpoch": -1, "Topics": [{"Topic": topic, "Partitions": [
        {"Partition": p, "CurrentLeaderEpoch": -1, "LastFetchedEpoch": -1, "FetchOffset": o, "PartitionMaxBytes": 1 << 26} for p, o in at.items()]}]}, quiet=True)
    name = struct.pack(">h", len(group)) + group.encode()

    def plain(data):
        for topic_name, topic_id in r.t.ids.items() if data else []:
            data = data.replace(bytes.fromhex(topic_id), topic_name.encode()[-16:].rjust(16))
        return data
    return [(k[1], plain(k), plain(v)) for p in got["Responses"][0]["Partitions"] for k, v in records_of(p["Records"] or b"") if k[2:].startswith(name)]


def cut(value, at, fields):
    """A short list at value[at], whose elements have these fields (u: id, s: string, i: int32s, t: no tags): its elements in order, and its end."""
    out, count, at = [], value[at] - 1, at + 1
    for _ in range(count):
        begin = at
        for f in fields:
            at += {"u": 16, "s": value[at], "i": 4 * value[at] - 3, "t": 1}[f]
        out.append(value[begin:at])
    return sorted(out), at


def comparable(kind, value, blurred):
    """A record of __consumer_offsets."""
    if value is None or not 10 <= kind <= 15:
        return value and "something"
    if kind == 11:
        return (value[:6] + b"the hash" + value[14:] if any(value[6:14]) else value).hex()
    if kind == 12:
        return (value[:9] + b"the time" if len(value) == 17 else value).hex()
    at = {10: 2, 13: 2, 14: 11, 15: 2}[kind]
    for _ in range(3 if kind == 10 else 0):
        at += max(value[at], 1)
    out = [value[:at].hex()]
    for fields in {10: ["s"], 13: ["uit"], 14: ["uit"], 15: ["usit", "usit", "ust"]}[kind]:
        some, at = cut(value, at, fields)
        out.append(sum(x[16] - 1 for x in some) if blurred and kind in (13, 14) else [x.hex() for x in some])
    return out + [value[at:].hex()]


class Story:
    """One group and what happens to it: each step is a case of its own. blurred: the assignor has a choice."""
    def __init__(self, r, name, blurred=False, **configs):
        self.r, self.name, self.g, self.step, self.blurred, self.epoch = r, name, ready(r, r.n("h", name.replace(" ", "-"))), 0, blurred, {}
        self.at = {t: ends(r, t) for t in SLOTS}
        self.configure(**{"share_assignment_interval_ms": 0, **configs})

    def configure(self, **configs):
        self.r.do("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": 32, "ResourceName": self.g, "Configs": [
            {"Name": k.replace("_", "."), "ConfigOperation": 0, "Value": str(x)} for k, x in configs.items()]}]}, quiet=True)
        time.sleep(0.3)

    label = ConsumerStory.label

    def do(self, what, api, v, q, **k):
        got = ask(self.r, self.label(what), api, v, q, **k)
        time.sleep(0.5 if api in (ALTER, FORGET) else 0)        # Kafka may answer before its last record is written
        for b in [answer.get("body") or {} for answer in self.r.results[self.r.name]]:
            for m in [b] + [m for g in b.get("Groups", []) for m in g.get("Members", [])]:
                m.get("SubscribedTopicNames", []).sort()
                if self.blurred and m.get("Assignment"):
                    m["Assignment"] = sum(len(t["Partitions"]) for t in m["Assignment"]["TopicPartitions"])
            for g in b.get("Groups", []):
                g.get("Members", []).sort(key=lambda m: m["MemberId"])
        return got

    def beat(self, m, epoch=None, topics=None, **k):
        """epoch None: the one that it was last told."""
        got = self.do(f"{m} " + {None: "beats", 0: "joins", -1: "leaves"}.get(epoch, f"at {epoch}"), HB, 1, body(self.g, m, self.epoch.get(m, 1) if epoch is None else epoch, topics, **k))
        if got and got["ErrorCode"] == 0:
            self.epoch[m] = got["MemberEpoch"]

    def initialised(self, partitions):
        self.r.do(WHERE, 1, {"Groups": [where(self.g)]}, quiet=True, until=lambda x: sum(len(t["Partitions"]) for t in x["Groups"][0]["Topics"]) == partitions)

    def told(self):
        self.do("described", DESCRIBE, 1, {"GroupIds": [self.g], "IncludeAuthorizedOperations": True})

    def offsets(self, *topics):
        for v in vs(WHERE):
            self.do("offsets", WHERE, v, {"Groups": [where(self.g, *topics)]})

    def delete(self):
        self.do("deleted", "DeleteGroups", 2, {"GroupsNames": [self.g]})

    def written(self):
        """Since the last time. Records of members that stand together in the order of these; those of the state topic key by key."""
        time.sleep(0.3)
        own = [(kind, k.hex(), comparable(kind, v, self.blurred)) for kind, k, v in since(self.r, OFFSETS, self.at[OFFSETS], self.g)]
        if self.r.case(f"share records {self.label(OFFSETS)}"):
            self.r.record({"outcome": "ok", "records": [x for _, run in itertools.groupby(own, lambda x: x[0]) for x in sorted(run, key=lambda x: x[1])]})
        state = sorted(since(self.r, STATE, self.at[STATE], self.g), key=lambda x: x[1][2:])
        if self.r.case(f"share records {self.label(STATE)}"):
            self.r.record({"outcome": "ok", "records": [(k.hex(), v and (v[:22] + b"two time stamps." + v[38:] if kind == 0 else v).hex()) for kind, k, v in state]})
        self.at = {t: ends(self.r, t) for t in SLOTS}


def share_before(r):
    """There is neither of the internal topics yet."""
    t = r.topic(r.n("h-before"))
    one = keyed("b", TID(t), {"Partition": 0})
    for api, q in {HB: body("b", "m", 0, [t]), DESCRIBE: {"GroupIds": ["b"]}, WHERE: {"Groups": [where("b")]}, ALTER: starts("b", (t, [(0, 0)])), FORGET: named("b", t),
                   INIT: one, READ: one, WRITE: one, DELETE: one, SUMMARY: one}.items():
        for v in vs(api):
            ask(r, "before", api, v, q)


def find(r):
    t = r.topic(r.n("h-find"))
    key = state_key(r, "g", t, 0)
    for v in vs("FindCoordinator")[1:]:
        for name, k in {"a share partition": key, "no colons": "g", "an empty key": "", "no id": "g:x:0", "no number": key[:-1] + "x", "no group": key[1:], "colons in the group": "a:b:" + key,
                        "a partition below 0": key[:-1] + "-1", "no such topic": "g:q6urq6urq6urq6urq6urqw:7"}.items():
            ask(r, name, "FindCoordinator", v, {"Key": k, "KeyType": 2, "CoordinatorKeys": [k]})
            for c in [c for answer in r.results[r.name] for c in (answer.get("body") or {}).get("Coordinators", [])]:
                c["Key"] = c["Key"].replace(key.split(":")[1], "<id>")


def bad(r):
    t, g = r.topic(r.n("h-bad"), 2), ready(r, r.n("h-bad"))
    for name, q in {"no group": body("", "m", 0, [t]), "a blank group": body(" ", "m", 0, [t]), "no member": body(g, "", 0, [t]), "a blank member": body(g, " ", 0, [t]), "a long member": body(g, "m" * 37, 0, [t]),
                    "no topics": body(g, "m", 0), "an empty list": body(g, "m", 0, []), "no such group": body(g, "m", 1), "leaves no such group": body(g, "m", -1), "epoch -2": body(g, "m", -2),
                    "an empty rack": body(g, "m", 0, [t], RackId=""), "a blank rack": body(g, "m", 0, [t], RackId=" ")}.items():
        ask(r, f"bad: {name}", HB, 1, q)
    ask(r, "nobody", DESCRIBE, 1, {"GroupIds": [g, "", g], "IncludeAuthorizedOperations": True})
    ask(r, "none", DESCRIBE, 1, {"GroupIds": []})
    for v in vs(WHERE):
        for name, q in {"no groups": [], "no such group": [where(g)], "no name": [where("")], "no name, a topic": [where("", (t, [0]))], "no topics": [{"GroupId": g, "Topics": []}], "no state": [where(g, (t, [0, 1]))],
                        "no partitions": [where(g, (t, []))], "no such partition": [where(g, (t, [0, 7]))], "a partition below 0": [where(g, (t, [-1]))], "no such topic": [where(g, (r.n("nope"), [0, 1]), (t, [0]))],
                        "no such topic alone": [where(g, (r.n("nope"), [0]))], "a group twice": [where(g, (t, [0])), where(g, (t, [1]))]}.items():
            ask(r, name, WHERE, v, {"Groups": q}, timeout=3)
    for name, q in {"no name": named("", t), "no such group": named(g, t), "no topics": named(g), "no such topic": named(g, r.n("nope"))}.items():
        ask(r, name, FORGET, 0, q)
    ask(r, "no name", ALTER, 0, starts("", (t, [(0, 0)])))


def alone(r):
    t, u = r.topic(r.n("h-a"), 3), r.topic(r.n("h-b"), 2)
    s = Story(r, "alone")
    s.beat("0", 0, [t], RackId="r"), s.initialised(3), s.told(), s.written()
    s.beat("0"), s.beat("0"), s.told(), s.offsets(), s.written()
    s.beat("0", 2), s.beat("0", 1), s.beat("0", 4), s.beat("1", 3), s.beat("1", -1), s.beat("0", None, [t]), s.beat("0", 0, [t]), s.written()
    s.beat("0", None, RackId="other"), s.written()
    s.beat("0", None, [t, u, t, r.n("h-later")]), s.initialised(5), s.beat("0"), s.told(), s.written()
    r.topic(r.n("h-later")), s.beat("0"), s.initialised(6), s.beat("0"), s.written()
    r.do("CreatePartitions", 3, {"Topics": [{"Name": u, "Count": 4, "Assignments": None}], "TimeoutMs": 5000}, quiet=True), r.learn(u)
    s.beat("0"), s.initialised(8), s.beat("0"), s.written()
    s.beat("0", None, [u]), s.told(), s.written()
    s.beat("0", None, []), s.told(), s.beat("0", None, [u]), s.written()
    s.delete(), s.do("altered", ALTER, 0, starts(s.g, (t, [(0, 0)]))), s.do("forgotten", FORGET, 0, named(s.g, t))
    s.beat("0", -1), s.told(), s.beat("0", -1), s.written()
    s.beat("1", 0, [t]), s.beat("1", -1), s.written()
    s.delete(), s.told(), s.offsets(), s.written(), s.delete()


def gone(r):
    t, u = r.topic(r.n("h-c"), 2), r.topic(r.n("h-d"), 1)
    s = Story(r, "gone")
    s.beat("0", 0, [t, u]), s.initialised(3), s.beat("0"), s.written()
    r.do("DeleteTopics", 6, {"Topics": [{"Name": t, "TopicId": "0" * 32}], "TimeoutMs": 5000}, quiet=True), time.sleep(1)
    s.told(), s.offsets(), s.written(), s.beat("0"), s.told(), s.written()
    r.topic(t, 1), s.beat("0"), s.initialised(2), s.beat("0"), s.written()
    s = Story(r, "no topic")
    s.beat("0", 0, [r.n("nope")]), s.beat("0"), s.told(), s.beat("0", -1), s.written(), s.delete(), s.written()


def several(r):
    for partitions, members in ((4, 2), (6, 4), (2, 3), (1, 3), (3, 7)):
        t = r.topic(r.n("h-e", partitions), partitions)
        s = Story(r, f"{members} on {partitions}", blurred=True)
        s.beat("0", 0, [t]), s.initialised(partitions)
        for m in range(1, members):
            s.beat(str(m), 0, [t])
        for m in range(members):
            s.do(f"{m} beats", HB, 1, body(s.g, str(m), s.epoch.get(str(m), 1), [t]))
        s.told()
    t, u = r.topic(r.n("h-f"), 4), r.topic(r.n("h-g"), 1)
    s = Story(r, "unlike", blurred=True)
    s.beat("0", 0, [t, u]), s.initialised(5), s.beat("0"), s.beat("1", 0, [t]), s.beat("2", 0, [u]), s.beat("0"), s.beat("1"), s.told(), s.written()
    s.beat("0", -1), s.told(), s.beat("1"), s.beat("2"), s.written()


def slow(r):
    t = r.topic(r.n("h-i"), 2)
    s = Story(r, "waits", share_assignment_interval_ms=15000)
    s.beat("0", 0, [t]), s.initialised(2), s.beat("0"), s.beat("0"), s.beat("1", 0, [t]), s.beat("1"), s.told(), s.written()
    s.beat("1", -1), s.beat("0", -1), s.told(), s.beat("2", 0, [t]), s.written()
    s = Story(r, "waits with partitions")
    s.beat("0", 0, [t]), s.initialised(2), s.beat("0"), s.configure(share_assignment_interval_ms=15000), s.beat("0", None, [r.n("nope")]), s.beat("0"), s.told(), s.beat("0", None, [t]), s.beat("0"), s.written()
    s = Story(r, "silent", share_session_timeout_ms=2000, share_heartbeat_interval_ms=500)
    s.beat("0", 0, [t]), s.initialised(2), time.sleep(3), s.told(), s.beat("0"), s.written()


def full(r):
    s = Story(r, "full", share_assignment_interval_ms=15000)
    for m in range(200):
        r.do(HB, 1, body(s.g, str(m), 0, [r.n("nope")]), quiet=True)
    s.beat("new", 0, ["t"]), s.beat("new", 5), s.beat("7", 0, [r.n("nope")]), s.beat("new", -1)


def offsets(r):
    t, u, nope = r.topic(r.n("h-j"), 3), r.topic(r.n("h-k"), 1), r.n("nope")
    for _ in range(3):
        r.do("Produce", 9, pr(t, batch(REC)), quiet=True)
    s = Story(r, "offsets")
    alter = lambda what, *topics: s.do(what, ALTER, 0, starts(s.g, *topics))
    alter("a new group", (t, [(0, 2)])), s.told(), s.offsets(), s.offsets((t, [0, 1]), (u, [0])), s.written()
    alter("again, and more", (t, [(0, 100), (1, 0)]), (u, [(0, -1)])), s.told(), s.offsets(), s.written()
    alter("unknown ones", (t, [(0, 4), (9, 0)]), (nope, [(0, 0)])), s.offsets(), s.written()
    alter("only unknown ones", (nope, [(0, 0)])), alter("no topics"), s.written()
    alter("an offset below -1", (t, [(0, -5)])), s.offsets(), s.written()
    s.beat("0", 0, [t]), s.initialised(4), s.beat("0"), s.offsets(), s.beat("0", -1), s.written()
    s.do("one", FORGET, 0, named(s.g, t)), s.offsets(), s.written()
    s.do("again", FORGET, 0, named(s.g, t)), s.do("none", FORGET, 0, named(s.g)), s.written()
    s.do("known and unknown", FORGET, 0, named(s.g, u, nope, t)), s.offsets(), s.told(), s.written()
    s.beat("0", 0, [u]), s.initialised(1), s.beat("0"), s.written()
    s = Story(r, "nothing altered")
    alter("no topics"), s.told(), s.written(), s.delete(), s.written()
    alter("one", (u, [(0, 0)])), s.do("one", FORGET, 0, named(s.g, u)), s.written(), s.delete(), s.written()
    s.beat("0", 0, [nope]), s.beat("0", -1), s.do("of a group without state", FORGET, 0, named(s.g, u, nope)), s.written()
    alter("no partitions", (t, [])), alter("a partition below 0", (t, [(-1, 0)]))
    s = Story(r, "twice")
    alter("a partition", (t, [(1, 1), (1, 2)])), s.offsets((t, [1, 1]), (t, [1])), s.do("a topic", FORGET, 0, named(s.g, t, t))


def others(r):
    t = r.topic(r.n("h-l"), 1)
    parts = [{"Name": t, "TopicId": TID(t), "PartitionIndexes": [0], "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 3, "CommittedMetadata": ""}]}]
    s = Story(r, "others")
    s.beat("0", 0, [t]), s.initialised(1)
    for state in ("stable", "empty"):
        for api, q in {"OffsetCommit": {"GenerationIdOrMemberEpoch": -1, "MemberId": "", "Topics": parts}, "OffsetDelete": {"Topics": parts},
                       "OffsetFetch": {"Topics": parts, "Groups": [{"GroupId": s.g, "MemberId": None, "MemberEpoch": -1, "Topics": parts}]}, "JoinGroup": groups.joining(s.g),
                       "SyncGroup": {"GenerationId": 1, "MemberId": "0", "Assignments": []}, "Heartbeat": {"GenerationId": 1, "MemberId": "0"}, "LeaveGroup": {"MemberId": "0", "Members": [{"MemberId": "0"}]},
                       "DescribeGroups": {"Groups": [s.g]}, "ConsumerGroupDescribe": {"GroupIds": [s.g]}, "StreamsGroupDescribe": {"GroupIds": [s.g]},
                       "ConsumerGroupHeartbeat": consumer_joining(s.g, "m", [t]), streams.HB: streams.joining(s.g, "m", streams.topology(streams.sub([t])))}.items():
            for v in vs(api):
                s.do(state, api, v, {"GroupId": s.g, **q})
        for kinds, states in (([], []), (["share"], [state]), (["Share"], ["dead"]), (["consumer"], [])):
            s.do(f"{state}, of {kinds} {states}", "ListGroups", 5, {"TypesFilter": kinds, "StatesFilter": states})
            for answer in r.results[r.name]:
                answer["body"]["Groups"] = [g for g in answer["body"]["Groups"] if g["GroupId"].endswith("h-others")]
        s.beat("0", -1)
    s.written()
    for kind in ("simple", "classic", "consumer"):
        s = Story(r, kind)
        if kind == "classic":
            groups.synced(r, s.g), r.do("LeaveGroup", 2, {"GroupId": s.g, "MemberId": differ.Var("m")}, quiet=True)
        if kind == "consumer":
            r.do("ConsumerGroupHeartbeat", 1, consumer_joining(s.g, "m", [t]), quiet=True)
        else:
            r.do("OffsetCommit", 8, {"GroupId": s.g, "GenerationIdOrMemberEpoch": -1, "MemberId": "", "Topics": parts}, quiet=True)
        s.beat("0", 0, [t]), s.beat("0", 1), s.beat("0", -1), s.told(), s.offsets(), s.offsets((t, [0]))
        s.do("altered", ALTER, 0, starts(s.g, (t, [(0, 0)]))), s.do("forgotten", FORGET, 0, named(s.g, t))


def configs(r):
    g = r.n("h-configs")
    durations = ("PT1H", "p1dt2h3m4.5s", "P1D", "PT0S", "PT-1S", "-PT1S", "-PT-1S", "PT1H-1M", "+PT1,5S", "PT1.S", "P", "PT", "P1DT", "PT1M1H", "PT1H1H", "P1H", "P1.5D", "PT1.5M", "PT.5S", "PT1.0123456789S", "P1W", "")
    for key, values in {"share.session.timeout.ms": (999, 1000, 5000, 5001, 60000, 60001, "x"), "share.heartbeat.interval.ms": (0, 499, 500, 15000, 15001), "share.record.lock.duration.ms": (999, 1000, 60000, 60001),
                        "share.delivery.count.limit": (1, 2, 10, 11, 1000000), "share.partition.max.record.locks": (99, 100, 4000, 4001), "share.assignment.interval.ms": (-1, 0, 15000, 15001),
                        "share.auto.offset.reset": ("earliest", " latest ", "LATEST", "none", "by_duration", *["by_duration:" + d for d in durations]), "share.isolation.level": ("read_committed", "READ_COMMITTED", ""),
                        "share.renew.acknowledge.enable": ("false", "TRUE", "no"), "errors.deadletterqueue.topic.name": ("dlq.a", "a", "", "__a", " __a", "a/b", "d" * 300),
                        "errors.deadletterqueue.copy.record.enable": ("true", "1"), "share.no.such": ("1",)}.items():
        for x in values:
            ask(r, f"{key}={str(x)[:40]}", "IncrementalAlterConfigs", 1, {"ValidateOnly": True, "Resources": [{"ResourceType": 32, "ResourceName": g, "Configs": [
                {"Name": key, "ConfigOperation": 0, "Value": str(x)}]}]}, settle=False)
    ask(r, "of a group", "DescribeConfigs", 4, {"Resources": [{"ResourceType": 32, "ResourceName": g, "ConfigurationKeys": None}], "IncludeSynonyms": True})


def run(first, last, state, count):
    return {"FirstOffset": first, "LastOffset": last, "DeliveryState": state, "DeliveryCount": count}


def state(r):
    """The share coordinator, asked as by a partition's leader and a group's coordinator."""
    t = TID(r.topic(r.n("h-m"), 2))
    for v in vs(WRITE):
        s = Story(r, f"state {v}")
        one = lambda what, api, **k: s.do(what, api, v if api in (WRITE, SUMMARY) else 0, keyed(s.g, t, {"Partition": 0, **k}))
        write = lambda what, *runs, **k: one(what, WRITE, **{"StateEpoch": 3, "LeaderEpoch": 2, "StartOffset": -1, "DeliveryCompleteCount": 1, "StateBatches": list(runs), **k})
        look = lambda: (one("read", READ, LeaderEpoch=2), one("summed up", SUMMARY, LeaderEpoch=2))
        look(), write("not initialised"), one("not initialised", DELETE), s.written()
        one("first", INIT, StateEpoch=3, StartOffset=-1), one("summed up", SUMMARY), look(), one("the same epoch", INIT, StateEpoch=3, StartOffset=5), look(), s.written()
        one("an older epoch", INIT, StateEpoch=2), one("epoch -1", INIT, StateEpoch=-1), one("an older leader", READ, LeaderEpoch=1), one("leader -1", READ, LeaderEpoch=-1), one("an older leader", SUMMARY, LeaderEpoch=1)
        write("runs", run(5, 9, 0, 1), run(10, 12, 2, 1), run(20, 29, 4, 3)), look(), write("over them", run(8, 11, 0, 2), run(13, 19, 2, 1), run(25, 26, 2, 3)), look()
        write("a start inside a run", StartOffset=9), look(), write("a start before", run(0, 3, 2, 1), StartOffset=2), look(), s.written()
        write("an older leader", LeaderEpoch=1), write("leader -1", LeaderEpoch=-1), write("an older epoch", StateEpoch=2), write("epoch -1", StateEpoch=-1), write("a newer epoch", StateEpoch=4), look(), s.written()
        write("a million deliveries", run(40, 40, 0, 32767)), write("out of order", run(60, 61, 0, 1), run(50, 51, 0, 1)), look()
        write("a newer leader", LeaderEpoch=3), look(), one("anew", INIT, StateEpoch=9, StartOffset=1), one("summed up", SUMMARY), one("deleted", DELETE), look(), s.written()
    for api in (INIT, READ, WRITE, DELETE, SUMMARY):
        for v in vs(api):
            for name, q in {"no group": keyed("", t, {"Partition": 0}), "no topics": {"GroupId": "g", "Topics": []}, "no partitions": keyed("g", t), "a partition below 0": keyed("g", t, {"Partition": -1}),
                            "no such partition": keyed("g", t, {"Partition": 9}), "no such topic": keyed("g", NO_TOPIC, {"Partition": 0}), "no id": keyed("g", "0" * 32, {"Partition": 0}),
                            "good and bad": keyed(r.n("h-both"), t, {"Partition": 1}, {"Partition": 9})}.items():
                ask(r, name, api, v, q)


def share(r):
    ready(r, r.n("h")), r.learn(OFFSETS), warm(r)
    for part in (find, bad, alone, gone, several, slow, full, offsets, others, configs, state):
        part(r)


def share_rights(r):
    """As rights.py, of the APIs of share groups."""
    caller = rights.target(r, 0)
    r.do("CreateAcls", 3, {"Creations": [rights.acl(k, "kafka-cluster" if k == rights.CLUSTER else "*", rights.ALL, "127.0.0.1") for k in (*rights.KINDS, 6, 7)]}, quiet=True)
    ready(r, r.n("h")), r.learn(OFFSETS), warm(r)
    t, nope = r.topic(r.n("hx"), 1), r.n("nope")
    there = Story(r, "there", share_session_timeout_ms=60000)
    r.do(HB, 1, body(there.g, "0", 0, [t]), quiet=True), there.initialised(1)
    for i, given in enumerate(rights.SETS + [[(rights.GROUP, rights.READ), (rights.TOPIC, rights.DESCRIBE)]]):
        label, empty = "with " + (" and ".join(f"{rights.OPS[o]} {rights.KINDS[k]}" for k, o in given) or "nothing"), r.n("hy", i)
        r.do(HB, 1, body(there.g, "0", 0, [t]), quiet=True), r.do(ALTER, 0, starts(empty, (t, [(0, 0)])), quiet=True), rights.allow(r, given)
        key, fetch = keyed(r.n("hz", i), TID(t), {"Partition": 0}), {"GroupId": empty, "MemberId": "m", "MaxRecords": 1, "BatchSize": 1}
        read = [{"TopicId": TID(t), "Partitions": [{"PartitionIndex": 0, "AcknowledgementBatches": []}]}]
        acks = [{"TopicId": TID(t), "Partitions": [{"PartitionIndex": 0, "AcknowledgementBatches": [{"FirstOffset": 0, "LastOffset": 0, "AcknowledgeTypes": [1]}]}]}]
        with rights.by(r, caller):
            ask(r, label, "FindCoordinator", 6, {"KeyType": 2, "CoordinatorKeys": [empty + ":q6urq6urq6urq6urq6urqw:0"]})
            for v in vs("ShareFetch"):
                ask(r, label, "ShareFetch", v, {**fetch, "ShareSessionEpoch": 0, "MaxWaitMs": 300, "Topics": read})
                ask(r, label, "ShareAcknowledge", v, {**fetch, "ShareSessionEpoch": -1, "Topics": acks})
            for api, q in {HB: body(r.n("hw", i), "0", 0, [nope]), DESCRIBE: {"GroupIds": [there.g, nope], "IncludeAuthorizedOperations": True},
                           WHERE: {"Groups": [where(there.g), where(empty, (t, [0]), (nope, [0]))]}, ALTER: starts(empty, (t, [(0, 0)]), (nope, [(0, 0)])), FORGET: named(empty, t, nope),
                           INIT: key, READ: key, WRITE: key, SUMMARY: key, DELETE: key}.items():
                for v in vs(api):
                    ask(r, label, api, v, q)
    rights.allow(r, [])


FIRST, SCENARIOS, ALONE = [share_before], [share], [share_rights]
