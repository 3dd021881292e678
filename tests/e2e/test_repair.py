"""The cluster replaces the replicas of a lost broker, and gives a returning one its share (doc/repair.md)."""
import json
import re
from collections import Counter
from pathlib import Path

from cluster import ROOKERY, sh
from command import Result, tool
from health_lib import with_http
from node import page
from raw import batch
from waiting import until

PARTITIONS = 16


def metrics(c, *names):
    text = page(f"{c[1].addr}:9644")
    return [int(re.search(rf"^rookery_{name} (\d+)$", text, re.M)[1]) for name in names]


def test_repair_and_balance(start_cluster, scratch, check):
    def prepare(c):
        with_http(c)
        Path(scratch, "disk").mkdir()
        sh("mount", "-t", "tmpfs", "tmpfs", f"{scratch}/disk")  # balancing would avoid the machine's disk if that is 75% full
        for m in c.members:
            m.extra.append(f"log.dirs={scratch}/disk/{m.id}")

    c = start_cluster(["rookery"] * 5, prepare, roles={1: "controller", **dict.fromkeys(range(2, 6), "broker")}, flat=True,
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
    check.eventually("only the partition without a leader needs a person", lambda: metrics(c, "repairs_waiting", "repairs_blocked"), [had + 2, 1])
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


def test_commands_beside_a_repair(start_cluster, check):
    """Throttles of one byte per second hold a repair, an operator's reassignment, and a move between directories."""
    def prepare(c):
        with_http(c)
        c[2].extra.append(f"log.dirs={c[2].data},{c[2].data}2")

    def set_default(config):
        tool(c, f"configs --alter --broker-defaults --add-config {config}").require()

    def moves():
        return json.loads(tool(c, "cluster moves --json").require().out)

    def reasons():
        return {m["topic"]: m["reason"] for m in moves()["moves"]}

    def replicas():
        return {topic: sorted(rows[0][2]) for topic, rows in c.state("lost", "asked").items()}

    c = start_cluster(["rookery"] * 4, prepare, roles={1: "controller", **dict.fromkeys(range(2, 5), "broker")}, flat=True,
                      lines=["replication.quota.window.size.seconds=6", "replication.quota.window.num=30",
                             "alter.log.dirs.replication.quota.window.size.seconds=3600"])
    set_default("follower.replication.throttled.rate=1")
    for topic, brokers in ("lost", [2, 3]), ("asked", [2]), ("local", [2]):
        assert c.create(topic, -1, -1, [brokers], min_insync_replicas="1") == 0 and c.in_sync([topic], len(brokers))
        with c[2].conn(60) as client:
            for _ in range(6):
                assert until(lambda: client.produce(topic, batch([bytes(900000)]), 0)[0] == 0)
    tool(c, "configs --alter --topic lost --add-config follower.replication.throttled.replicas=*").require()
    c[3].kill()
    set_default("rookery.repair.delay.ms=0")
    assert until(lambda: replicas()["lost"] == [2, 3, 4], 60, 0.1)
    set_default("rookery.repair.delay.ms=-1")  # a short delay would soon count the repair as stalled

    source, target = sorted((c[2].data, c[2].data + "2"), key=lambda folder: not Path(folder, "local-0").exists())
    plan = Path(c.folder, "plan.json")
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "asked", "partition": 0, "replicas": [4]},
                                                             {"topic": "local", "partition": 0, "replicas": [2], "log_dirs": [target]}]}))
    tool(c, f"reassign-partitions --execute --additional --throttle 1 --replica-alter-log-dirs-throttle 1 --reassignment-json-file {plan}").require()
    check.eventually("both moves between brokers are listed", reasons, {"lost": "repair", "asked": "other"})
    check.eventually("only the repair counts as the controller's", lambda: metrics(c, "moves_running", "moves_queued"), [1, 0])
    check.eventually("the move between directories is listed",
                     lambda: [(m["topic"], m["broker"], m["from"], m["to"], m["bytes_left"] > 1e6) for m in moves()["directory_moves"]],
                     [("local", 2, source, target, True)])
    check("in the text too", ["local", "0", "2", source, target] in [row[:5] for row in tool(c, "cluster moves").rows()])
    check.eventually("--throttle lists only the requested move",
                     lambda: ["leader.replication.throttled.replicas=" in tool(c, f"configs --describe --topic {t}").out for t in ("asked", "lost")],
                     [True, False])

    said = tool(c, "cluster balance --cancel").require().out
    check("--cancel names the repair", "own moves continue (1)" in said and "Reassignments cancelled: 1." in said, said)
    check.eventually("it removes the throttles, and the repair ends", replicas, {"lost": [2, 4], "asked": [2]})
