"""The topics and groups that test_share_groups_tool.py describes."""
import differ
import share
from batches import batch
from differ import TID
from queues import ACCEPT, REJECT, RELEASE, acks
from scenarios import pr


def stage(bootstrap, long):
    """Returns the client. Records stay in flight for as long as it is connected."""
    r = differ.Run(bootstrap, "stage")
    r.case("stage")

    def do(api, v, q, until=lambda x: True):
        got = r.do(api, v, q, quiet=True, timeout=20, until=lambda x: not any(differ.errors(x)) and until(x))
        assert got and not any(differ.errors(got)) and until(got), (api, got)
        return got

    def join(group, member, topics, partitions):
        do(share.HB, 1, share.body(group, member, 0, topics))
        do(share.WHERE, 1, {"Groups": [share.where(group)]}, lambda x: sum(len(t["Partitions"]) for t in x["Groups"][0]["Topics"]) == partitions)
        do(share.HB, 1, share.body(group, member, 0, topics))

    for topic, partitions in (("one", 1), ("two", 2), (long, 1)):
        r.topic(topic, partitions)
        for p in range(partitions):
            do("Produce", 9, pr(topic, batch([(None, b"v", [])] * 10), p))
    share.ready(r, "busy"), r.learn(share.OFFSETS), share.warm(r)
    do(share.ALTER, 0, share.starts("idle", ("one", [(0, 4)]), ("two", [(0, 10)])))
    do(share.ALTER, 0, share.starts("busy", ("one", [(0, 0)])))
    join("busy", "m0", ["one", "two"], 3), join("busy", "m1", ["one"], 3), join("busy", "m2", ["none"], 3), join("busy", "m0", ["one", "two"], 3)
    join(long, "a-member-with-an-id-of-36-characters", [long], 1), join("fresh", "m0", ["one"], 1), join("bare", "m0", ["none"], 0)
    for group, member in (("fresh", "m0"), ("bare", "m0")):
        do(share.HB, 1, share.body(group, member, -1))
    do("OffsetCommit", 8, {"GroupId": "classic", "GenerationIdOrMemberEpoch": -1, "MemberId": "", "Topics": [{"Name": "one", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 3}]}]})
    me = {"GroupId": "busy", "MemberId": "m0"}
    do("ShareFetch", 2, {**me, "MaxWaitMs": 10000, "MinBytes": 1, "MaxRecords": 10, "BatchSize": 10, "Topics": acks(TID("one"))}, lambda x: x["Responses"][0]["Partitions"][0]["AcquiredRecords"])
    do("ShareAcknowledge", 2, {**me, "ShareSessionEpoch": 1, "Topics": acks(TID("one"), (0, 1, ACCEPT))})
    do("ShareAcknowledge", 2, {**me, "ShareSessionEpoch": 2, "Topics": acks(TID("one"), (4, 6, ACCEPT, RELEASE, REJECT))})
    return r
