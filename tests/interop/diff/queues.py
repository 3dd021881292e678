"""ShareFetch and ShareAcknowledge at every version: sessions, what is acquired, every kind of acknowledgement and every wrong one, locks that run out, poison
records, dead letters; and what each story has left in __share_group_state (see share.py). Every story has a connection of its own, for sessions go with it.

What means the same is compared as the same: acquired ranges that are neighbours are joined, and a stored start is moved over the finished records behind it,
which Kafka does with its next write only."""
import time
import differ, share
from differ import TID
from scenarios import pr, vs
from batches import batch, describe_batches

FETCH, ACK = "ShareFetch", "ShareAcknowledge"
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)


def acks(topic, *batches, partition=0):
    return [{"TopicId": topic, "Partitions": [{"PartitionIndex": partition, "AcknowledgementBatches": [
        {"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": list(types)} for first, last, *types in batches]}]}]


def joined(runs):
    out = []
    for x in sorted(runs, key=lambda x: x["FirstOffset"]):
        if out and {**out[-1], "FirstOffset": out[-1]["LastOffset"] + 1, "LastOffset": x["LastOffset"]} == x:
            out[-1]["LastOffset"] = x["LastOffset"]
        else:
            out.append(dict(x))
    return out


class Story(share.Story):
    """A group that begins at offset 0 of a topic of its own, which has batches of so many records."""
    def __init__(self, r, name, v, batches=(4, 4, 4), topic=None, start=0, **configs):
        r.t.drop()
        super().__init__(r, f"{name} v{v}", **configs)
        self.v, self.t, self.next = v, r.topic(topic or r.n("q", name.replace(" ", "-"), v), **({"errors.deadletterqueue.group.enable": "true"} if topic else {})), {}
        self.produce(*batches)
        r.do(share.ALTER, 0, share.starts(self.g, (self.t, [(0, start)])), quiet=True), self.initialised(1)
        self.at = {t: share.ends(r, t) for t in share.SLOTS}

    def produce(self, *batches):
        for n in batches:
            self.r.do("Produce", 9, pr(self.t, batch([(b"k%d" % i, b"v%d" % i, [(b"h", b"x")]) for i in range(n)])), quiet=True)

    def rows(self, *path):
        """Of the answer that was just recorded, to be changed."""
        rows = [answer.get("body") or {} for answer in self.r.results[self.r.name]]
        for name in path:
            rows = [x for row in rows for x in row.get(name, [])]
        return rows

    def send(self, what, api, m, epoch, q):
        sent = self.next.get(m, 0) if epoch is None else epoch
        got = self.do(what, api, self.v, {"GroupId": self.g, "MemberId": m, "ShareSessionEpoch": sent, **q})
        if got and got["ErrorCode"] == 0:
            self.next[m] = sent + 1

    def fetch(self, what, *batches, m="m", epoch=None, wait=5000, **k):
        self.send(what, FETCH, m, epoch, {"MaxWaitMs": wait, "MinBytes": 1, "MaxBytes": 1 << 20, "MaxRecords": 500, "BatchSize": 500, "Topics": acks(TID(self.t), *batches), **k})
        for p in self.rows("Responses", "Partitions") if "BatchSize" not in k else []:
            p["AcquiredRecords"] = joined(p["AcquiredRecords"])

    def ack(self, what, *batches, m="m", epoch=None, **k):
        self.send(what, ACK, m, epoch, {"Topics": acks(TID(self.t), *batches), **k})

    def stands(self):
        """What the share coordinator has, however many records that took."""
        time.sleep(0.5)
        self.do("the state", share.READ, 0, share.keyed(self.g, TID(self.t), {"Partition": 0, "LeaderEpoch": 0}))
        for p in self.rows("Results", "Partitions"):
            runs = p["StateBatches"] = joined(p["StateBatches"])
            while runs and runs[0]["FirstOffset"] == p["StartOffset"] and runs[0]["DeliveryState"] in (2, 4):
                p["StartOffset"] = runs.pop(0)["LastOffset"] + 1
        self.do("lag", share.WHERE, 1, {"Groups": [share.where(self.g)]})
        for p in self.rows("Groups", "Topics", "Partitions"):
            del p["StartOffset"]


def sessions(r, v):
    s = Story(r, "sessions", v)
    for name, q in {"no group": {"GroupId": None}, "an empty group": {"GroupId": ""}, "no member": {"MemberId": None}, "an empty member": {"MemberId": ""}, "a long member": {"MemberId": "m" * 37}}.items():
        s.fetch(name, epoch=1, wait=100, **q), s.ack(name, epoch=1, **q)
    for epoch in (1, -1, -2):
        s.fetch(f"no session, epoch {epoch}", epoch=epoch, wait=100), s.ack(f"no session, epoch {epoch}", (0, 0, ACCEPT), epoch=epoch)
    s.ack("epoch 0", epoch=0), s.fetch("epoch 0 with acknowledgements", (0, 0, ACCEPT), epoch=0)
    s.fetch("opens", MaxRecords=1), s.fetch("no topics named", Topics=[], MaxRecords=1), s.fetch("an epoch from the past", epoch=1), s.ack("an epoch from the past", (0, 0, ACCEPT), epoch=2)
    s.fetch("an epoch to come", epoch=9), s.ack("nothing", Topics=[]), s.fetch("no records wanted", MaxRecords=0), s.fetch("no bytes wanted", MaxBytes=0)
    s.fetch("forgets", Topics=[], ForgottenTopicsData=[{"TopicId": TID(s.t), "Partitions": [0]}], wait=200), s.fetch("names it again"), s.fetch("nothing new", wait=200)
    s.fetch("opens again", epoch=0, wait=200), s.fetch("closes", (0, 3, ACCEPT), epoch=-1), s.ack("has left", (4, 7, ACCEPT), epoch=1), s.stands()
    s.fetch("another", m="n"), s.ack("closes", (4, 5, ACCEPT), m="n", epoch=-1), s.stands(), s.fetch("a third", m="o")
    r.t.drop(), s.stands(), s.fetch("its connection is gone", m="o"), s.fetch("a fourth", m="p")
    for name, topics in {"no such topic": acks(share.NO_TOPIC), "no such partition": acks(TID(s.t), partition=7), "a partition below 0": acks(TID(s.t), partition=-1)}.items():
        s.fetch(name, m="q", epoch=0, Topics=topics, wait=200)
        topics[0]["Partitions"][0]["AcknowledgementBatches"] = acks("", (0, 0, ACCEPT))[0]["Partitions"][0]["AcknowledgementBatches"]
        s.ack(name, m="q", Topics=topics)
    s.fetch("no such group", m="r", GroupId=r.n("nope"), wait=1000)


def acknowledgements(r, v):
    s = Story(r, "acknowledgements", v)
    s.fetch("all"), s.fetch("another has none", m="n", wait=200), s.ack("another's", (0, 3, ACCEPT), m="n")
    for name, batches in {"backwards": [(3, 0, ACCEPT)], "out of order": [(4, 7, ACCEPT), (0, 3, ACCEPT)], "overlapping": [(0, 3, ACCEPT), (2, 5, ACCEPT)], "no types": [(0, 3)], "too few types": [(0, 3, ACCEPT, ACCEPT)],
                          "type 5": [(0, 0, 5)], "type -1": [(0, 0, -1)], "renews unannounced": [(0, 0, RENEW)], "beyond": [(12, 15, ACCEPT)], "partly beyond": [(8, 15, ACCEPT)], "to the end of numbers": [(0, 2**63 - 1, ACCEPT)],
                          "below 0": [(-5, -1, ACCEPT)], "good, then beyond": [(0, 3, ACCEPT), (20, 21, ACCEPT)], "no batches": []}.items():
        s.ack(name, *batches), s.fetch(name, *batches, MaxRecords=0)
    s.stands(), s.written()
    s.ack("in the middle", (4, 7, ACCEPT)), s.ack("twice", (4, 7, ACCEPT)), s.stands(), s.written()
    s.ack("with a gap", (0, 0, ACCEPT), (2, 3, RELEASE, REJECT)), s.ack("a released one", (2, 2, ACCEPT)), s.ack("below the start", (0, 0, RELEASE)), s.stands(), s.written()
    s.fetch("with acknowledgements", (1, 1, GAP)), s.ack("the rest", (2, 2, ACCEPT), (8, 11, ACCEPT)), s.stands(), s.written(), s.ack("nothing is in flight", (12, 12, ACCEPT))


def sizes(r, v):
    s = Story(r, "sizes", v, batches=(4,) * 8)
    s.fetch("five are two batches", MaxRecords=5), s.fetch("in runs of four", MaxRecords=8, BatchSize=4), s.fetch("one byte", MaxBytes=1)
    if v >= 2:
        s.fetch("exactly three", MaxRecords=3, ShareAcquireMode=1), s.fetch("exactly two", MaxRecords=2, ShareAcquireMode=1), s.fetch("mode 7", MaxRecords=2, ShareAcquireMode=7, wait=200)
    s = Story(r, "locks", v, batches=(60,) * 3, share_partition_max_record_locks=100)
    s.fetch("as many as may be in flight"), s.fetch("no more", wait=200), s.ack("the first", (0, 59, ACCEPT)), s.fetch("more")
    s = Story(r, "inside a batch", v, start=6)
    s.fetch("begins"), s.ack("all", (6, 11, ACCEPT)), s.stands(), s.written()
    for reset in ("latest", "earliest", "by_duration:P10000D"):
        s = Story(r, "from " + reset[:8], v, start=-1, share_auto_offset_reset=reset)
        s.fetch("begins", wait=1500), s.produce(2), s.fetch("goes on"), s.ack("the new ones", (12, 13, ACCEPT)), s.stands()
    s = Story(r, "log start", v)
    r.do("DeleteRecords", 2, {"Topics": [{"Name": s.t, "Partitions": [{"PartitionIndex": 0, "Offset": 8}]}], "TimeoutMs": 5000}, quiet=True)
    got = [r.do(FETCH, v, {"GroupId": s.g, "MemberId": "m", "ShareSessionEpoch": epoch, "MaxWaitMs": 500, "MaxRecords": 9, "BatchSize": 9, "Topics": acks(TID(s.t))}, quiet=True) for epoch in range(3)]
    if r.case(f"share {FETCH}.v{v} {s.label('three fetches')}"):     # Kafka's first answer is empty
        r.record({"outcome": sorted(set(differ.errors(got))), "acquired": [x for a in got for t in a["Responses"] for p in t["Partitions"] for x in p["AcquiredRecords"]]})


def time_runs_out(r, v):
    s = Story(r, "time", v, batches=(4,), share_record_lock_duration_ms=2000, share_delivery_count_limit=2)
    s.fetch("all"), time.sleep(2.5), s.ack("too late", (0, 3, ACCEPT)), s.stands(), s.fetch("again"), time.sleep(2.5), s.fetch("given up", wait=200), s.stands()
    if v < 2:
        return
    s = Story(r, "renew", v, batches=(4,), share_record_lock_duration_ms=4000)
    nothing = {"MaxBytes": 0, "MinBytes": 0, "MaxRecords": 0, "wait": 0, "IsRenewAck": True}
    s.fetch("all"), time.sleep(2), s.ack("one", (0, 0, RENEW), IsRenewAck=True), s.fetch("one more", (1, 1, RENEW), **nothing), s.fetch("and fetches", (2, 2, RENEW), IsRenewAck=True)
    time.sleep(2.5), s.ack("in time", (0, 1, ACCEPT)), s.ack("too late", (2, 2, RENEW), IsRenewAck=True), s.stands()
    s.fetch("again"), s.configure(share_renew_acknowledge_enable="false"), s.ack("forbidden", (2, 2, RENEW), IsRenewAck=True)


def poison(r, v):
    s = Story(r, "poison", v, batches=(1,), share_delivery_count_limit=3)
    for i in range(3):
        s.fetch(f"delivery {i + 1}"), s.ack("released", (0, 0, RELEASE))
    s.fetch("given up", wait=200), s.stands(), s.written()


def dead_letters(r, v):
    for name, made in {"headers": True, "copies": True, "missing": None, "not enabled": False, "no prefix": True, "too small": True, "itself": None}.items():
        dlq = ("" if name == "no prefix" else "dlq.") + r.n(name.replace(" ", "-"), v)
        if made is not None:
            r.topic(dlq, **{"errors.deadletterqueue.group.enable": str(made).lower(), **({"max.message.bytes": "100"} if name == "too small" else {})})
        s = Story(r, "dead " + name, v, batches=(3,), topic=dlq if name == "itself" else None, errors_deadletterqueue_topic_name=dlq,
                  errors_deadletterqueue_copy_record_enable=str(name != "headers").lower(), share_delivery_count_limit=2)
        s.fetch("all"), s.ack("one of each", (0, 2, REJECT, RELEASE, GAP)), time.sleep(1), s.fetch("again", MaxRecords=1), s.ack("released", (1, 1, RELEASE)), time.sleep(1), s.stands()
        got = r.do("Fetch", 12, {"ReplicaId": -1, "MaxBytes": 1 << 20, "SessionEpoch": -1, "Topics": [{"Topic": dlq, "Partitions": [
            {"Partition": 0, "CurrentLeaderEpoch": -1, "LastFetchedEpoch": -1, "PartitionMaxBytes": 1 << 20}]}]}, quiet=True)["Responses"][0]["Partitions"][0]
        if r.case(f"share records {s.label('dead letters')}"):
            r.record({"outcome": got["ErrorCode"], "letters": [b["payload"] for b in describe_batches(got["Records"])]})


def queues(r):
    share.ready(r, r.n("h")), r.learn(share.OFFSETS), share.warm(r)
    versions = vs(FETCH)
    for v in versions:
        for part in (sessions, acknowledgements, sizes, time_runs_out, poison):
            part(r, v)
    dead_letters(r, versions[-1])
    r.t.drop()


SCENARIOS = [queues]
