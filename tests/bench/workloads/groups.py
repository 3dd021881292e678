"""Consumer groups, share groups and committed offsets. The members are group.c and share.c."""
import time

import schema
from clients import await_coordinator, pairs
from nodes import wait_for
from table import Figure, workload

GROUPS = {"settings": ("group.consumer.assignment.interval.ms=0", "group.share.max.size=1000"), "repeat": 1}
MEMBERS = 200
REBALANCE = (Figure("median rebalance", "ms", "median_ms"), Figure("first assignment", "ms", "formed_ms"))


def await_group(t, group):
    with t.server.connect() as c:
        await_coordinator(c, group, 0)
        wait_for("the coordinator to load", lambda: c.ask(
            "heartbeat", 1, group_id=group, generation_id=1, member_id="x")["error_code"] not in (14, 15, 16), 0.1)
    return group


def next_step(t, members):
    print(file=members.stdin, flush=True)
    return pairs(t.read_line(members))


def rebalance(t, protocol, count, *topics):
    members = t.spawn("group", protocol, f"members={MEMBERS}", f"again={t.count(count)}", *topics, topic=await_group(t, t.new_name()))
    return pairs(t.read_line(members)) | t.cost(lambda: next_step(t, members))


@workload(f"All {MEMBERS} members of a classic group rejoin", REBALANCE, warm_seconds=30, **GROUPS)
def classic_group(t):
    return rebalance(t, "classic", 60)


@workload(f"A KIP-848 group of {MEMBERS} moves to another topic", REBALANCE, warm_seconds=30, **GROUPS)
def consumer_group(t):
    return rebalance(t, "consumer", 20, t.new_topic(MEMBERS), t.new_topic(MEMBERS))


@workload("5,000 idle members of classic groups of 50",
          (Figure("memory for each", "KiB", "kib"), Figure("CPU per heartbeat", "µs", lambda r: r["cpu"] / r["done"] * 1e6)), fresh=True, **GROUPS)
def idle_members(t):
    await_group(t, "idle")
    time.sleep(t.count(2))
    rss, groups = t.server.rss_mb(), t.count(100)
    members = t.spawn("group", "idle", topic="idle", groups=groups, members=50, seconds=t.seconds(3))
    t.read_line(members)
    return {"kib": (t.server.rss_mb() - rss) * 1024 / (groups * 50)} | t.cost(lambda: next_step(t, members))


@workload("Restart with 100 committed offsets in each of 1,000 groups", (Figure("until all are served", "ms", "ms"),), fresh=True, **GROUPS)
def offsets(t):
    def committed(g):
        return not schema.errors(c.ask("offset_commit", 7, group_id=f"group-{g}", topics=[
            dict(name=topic, partitions=[dict(partition_index=p, committed_offset=g) for p in range(100)])]))

    def served(g):
        topics = c.ask("offset_fetch", 5, group_id=f"group-{g}", topics=[dict(name=topic, partition_indexes=[7])])["topics"]
        return topics and topics[0]["partitions"][0]["committed_offset"] == g
    topic, groups = t.new_topic(100), range(t.count(1000))
    await_group(t, "group-0")
    with t.server.connect() as c:
        for g in groups:
            wait_for("a commit", lambda: committed(g))
    t.server.stop()
    began = time.monotonic()
    t.server.start()
    with t.server.connect() as c:
        for g in groups:
            wait_for("an offset", lambda: served(g), 0.002)
    return {"ms": 1000 * (time.monotonic() - began)}


def share(t, verb, partitions, **how):
    """The group has the name of its topic."""
    t.topic = await_group(t, t.new_topic(partitions))
    group, config = ("--entity-type", "groups", "--entity-name", t.topic), "share.auto.offset.reset=earliest"
    t.server.admin("configs", "--alter", *group, "--add-config", config)
    wait_for("the group's config", lambda: config in t.server.admin("configs", "--describe", *group))
    return t.cost(lambda: t.client("share", verb, pid=t.server.node.process.pid, partitions=partitions, **how))


@workload("8 share consumers acknowledge each record of 1 KiB",
          (Figure("CPU per record", "µs", lambda r: 1000 * r["server_ms"] / r["records"]),
           Figure("records per CPU second", "", lambda r: 1000 * r["records"] / r["server_ms"] if r["server_ms"] else None)),
          parameters={"acknowledgement": ["fetch", "request"]}, warm_seconds=40, **GROUPS)
def share_records(t, acknowledgement):
    alone = acknowledgement == "request"
    return share(t, "drain", 4, records=t.count(30000 if alone else 300000), alone=int(alone))


@workload("1,000 members of a share group",
          (Figure("CPU", "ms/s", lambda r: 1000 * r["server_ms"] / r["ms"]),
           Figure("p99 from produce to delivery", "ms", lambda r: r["p99_us"] / 1000 or None)),
          parameters={"records_s": [0, 1000]}, warm_seconds=30, **GROUPS)
def share_members(t, records_s):
    return share(t, "steady", 10, members=max(10, t.count(1000)), rate=records_s, seconds=t.seconds(10))
