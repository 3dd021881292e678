"""The cluster replaces the replicas of a lost broker, and gives a returning one its share (doc/repair.md)."""
import json
from collections import Counter

from cluster import ROOKERY
from command import Result
from waiting import until

PARTITIONS = 16


def test_repair_and_balance(start_cluster, check):
    c = start_cluster(["rookery"] * 5, roles={1: "controller", **dict.fromkeys(range(2, 6), "broker")}, flat=True,
                      lines=["rookery.repair.delay.ms=500", "rookery.balance.enable=true"])
    lost = c[5]

    def cluster(*words):
        return Result(ROOKERY, "cluster", *words, "--bootstrap-server", f"{c[2].addr}:9092")

    def waits():
        return {(w["reason"], w["cause"], w["broker"], w["partitions"]) for w in json.loads(cluster("moves", "--json").out)["waits"]}

    def shares():
        rows = c.state("t")["t"]
        return all(len(replicas) == len(isr) == 3 for _, _, replicas, isr in rows) and Counter(id for row in rows for id in row[2])

    assert c.create("t", PARTITIONS) == 0 and c.create("wide", 1, 4) == 0 and c.create("single", -1, -1, [[lost.id]]) == 0
    assert c.in_sync(["t"])
    had = shares()[lost.id]
    check.equal("a bad duration is refused", [cluster("moves", "--pause", text).status != 0 for text in ("5", "0s", "400d")], [True] * 3)
    check.equal("the pause lasts an hour", "Both are paused for 60 min." in cluster("moves", "--pause").out, True)

    lost.kill()
    check.equal("nothing is repaired during the pause", until(lambda: ("repair", "maintenance", lost.id, had + 1) in waits(), 60, 0.2), True)
    assert cluster("moves", "--resume").status == 0
    check.equal("every partition has three copies again", until(lambda: (s := shares()) and lost.id not in s, 60, 0.2), True)
    stuck = {("repair", "brokers", lost.id, 1), ("repair", "leader", lost.id, 1)}
    check.equal("the rest waits with its cause", until(lambda: stuck <= waits(), 60, 0.2), True)
    doctor = cluster("doctor", "--only", "moves", "--sample", "0")
    check.equal("the doctor names both causes", (doctor.status, "no leader to copy from" in doctor.out, "or add one" in doctor.out), (1, True, True))

    lost.start()
    check.equal("the returning broker gets its share", until(lambda: (s := shares()) and s[lost.id] >= had - 3, 90, 0.2), True)
    check.equal("then nothing moves", until(lambda: "No partition is moving." in cluster("moves").out and not waits(), 60, 0.2), True)
    check.equal("no node has logged an error", [line for m in c.members for line in m.errors() if "single-0" not in line], [])
