"""Reassignments of a partition that has too few replicas in sync."""
import json
from pathlib import Path

from schema import Client
from sites import Site
from waiting import until


def test_needed_replicas_stay(namespace, scratch, check):
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=2"])
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    plan = Path(scratch, "plan.json")
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [3, 2]}]}))

    def has(replicas, isr):
        return until(lambda: [sorted(ids) for ids in site.state("t")["t"][0][2:4]] == [replicas, isr], 30)

    site[2].term()
    assert has([1, 2], [1])
    # The command refuses a plan that names a stopped broker.
    with Client(9092, host=site[1].addr) as c:
        c.ask("alter_partition_reassignments", 0, timeout_ms=10000,
              topics=[{"name": "t", "partitions": [{"partition_index": 0, "replicas": [3, 2]}]}])
    check("the old replica stays after the new one has caught up", has([1, 2, 3], [1, 3]))
    for attempt in "first", "second":
        got = site.run("reassign-partitions", "--reassignment-json-file", plan, "--cancel", "--preserve-throttles")
        check(f"the {attempt} cancellation succeeds", got.has(0, "Successfully cancelled"), got)
    check("it says what it waits for", got.has(0, "t-0 keeps its replicas on brokers 3 until"), got)
    got = site.run("reassign-partitions", "--reassignment-json-file", plan, "--cancel")
    check("a stopped broker keeps no other throttle in place", got.has(1, "broker 2", "Clearing topic-level throttles"), got)
    check("the new replica stays too", has([1, 2, 3], [1, 3]))
    check("it goes when the original one is back", site[2].start(60) and has([1, 2], [1, 2]))
    check("nothing is left to do", site.run("reassign-partitions", "--list").has(0, "No partition reassignments"))


def test_deleted_topic_keeps_no_throttle(namespace, scratch, check):
    site = Site(scratch, "east", 1, 1, [])
    assert site.create("t", 1, 1, **{"leader.replication.throttled.replicas": "0:1"}) == 0
    plan = Path(scratch, "plan.json")
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": name, "partition": 0, "replicas": [1]} for name in ("deleted", "t")]}))
    got = site.run("reassign-partitions", "--reassignment-json-file", plan, "--cancel")
    check("the command reports the missing topic", got.has(1, "UnknownTopicOrPartition"), got)
    check("and clears the other", until(lambda: "0:1" not in site.run("configs", "--describe", "--topic", "t").out, 10))
