"""Repair (doc/repair.md) in a large cluster, and beside Apache Kafka."""
import json
import time

import pytest

import raw
from cluster import ROOKERY
from command import Result
from waiting import TIMING, until

PER_TOPIC, BOUND_MS = 5000, 50


@pytest.mark.long
@pytest.mark.time_limit(1200)
def test_planning_delays_no_request(start_cluster, check, partitions=100000):
    c = start_cluster(["rookery"] * 5, roles={1: "controller", **dict.fromkeys(range(2, 6), "broker")}, flat=True,
                      lines=["rookery.repair.delay.ms=0", "rookery.balance.enable=true", "min.insync.replicas=1"])

    def moves(*words):
        result = Result(ROOKERY, "cluster", "moves", *words, "--json", "--bootstrap-server", f"{c[2].addr}:9092")
        return json.loads(result.out) if result.status == 0 else {"waits": [], "moving": 0, "queued": 0}

    moves("--pause")
    for i in range(partitions // PER_TOPIC):
        assert c.create(f"t{i}", PER_TOPIC, 2) == 0
    c[5].kill()
    assert until(lambda: any(w["cause"] == "maintenance" and w["partitions"] > partitions // 3 for w in moves()["waits"]), 600, 1)

    print("# measuring", flush=True)
    moves("--resume")
    slowest, planned = 0.0, None
    with c[1].conn(30) as probe:
        deadline = time.monotonic() + 300
        while not planned and time.monotonic() < deadline:
            began = time.monotonic()
            probe.api_versions()
            slowest = max(slowest, time.monotonic() - began)
            time.sleep(0.002)
            planned = "Started to move" in c[1].words()
    state = moves()
    print(f"# {state['moving']} moving, {state['queued']} queued; the slowest request took {1000 * slowest:.1f} ms")
    check.equal("the lost broker's partitions are queued", state["moving"] + state["queued"] > partitions // 3, True)
    check.equal("at most 100 move to each broker", 0 < state["moving"] <= 300, True)
    if TIMING:
        check.equal(f"no request takes more than {BOUND_MS} ms", 1000 * slowest <= BOUND_MS, True)


def run(node, *words):
    return Result(ROOKERY, "cluster", *words, "--bootstrap-server", f"{node.addr}:9092")


@pytest.mark.long
def test_a_stalled_move_goes_elsewhere(start_cluster, check):
    """Broker 4 is the only free one at first, and its throttle lets nothing through after the first fetch."""
    c = start_cluster(["rookery"] * 5, roles={1: "controller", **dict.fromkeys(range(2, 6), "broker")}, flat=True,
                      lines=["rookery.repair.delay.ms=500", "replication.quota.window.size.seconds=3600"])

    def partition():
        _, _, replicas, isr = c.state("t")["t"][0]
        return sorted(replicas), sorted(isr)

    assert c.create("t", -1, -1, [[2, 3]], follower_replication_throttled_replicas="*") == 0 and c.in_sync(["t"], 2)
    with c[2].conn(30) as client:
        for _ in range(20):
            assert client.produce("t", raw.batch([bytes(900000)]), 0)[0] == 0
    assert Result(ROOKERY, "configs", "--bootstrap-server", f"{c[2].addr}:9092", "--alter", "--entity-type", "brokers",
                  "--entity-name", "4", "--add-config", "follower.replication.throttled.rate=1").status == 0
    c[5].term()
    c[3].kill()
    assert until(lambda: partition()[0] == [2, 3, 4], 60, 0.2)
    c[5].start()
    check.equal("another broker gets the replica", until(lambda: partition() == ([2, 5], [2, 5]), 180, 1), True)
    check.equal("the doctor names the broker", run(c[2], "doctor", "--only", "moves", "--sample", "0").has(
        1, "Broker 4 has failed to catch up with 1 partition"), True)


@pytest.mark.long
def test_kafka_broker(kafka_libs, start_cluster, check):
    c = start_cluster(["rookery"] * 4 + ["kafka"], roles={1: "controller", **dict.fromkeys(range(2, 6), "broker")}, flat=True,
                      lines=["rookery.repair.delay.ms=500"])
    assert c.create("t", assigned=[[5, 4, 2], [4, 5, 3], [2, 3, 4]]) == 0 and c.in_sync(["t"])
    c[4].kill()
    check.equal("partitions that Kafka leads or follows are repaired, and Kafka gets no replica",
                until(lambda: [(sorted(replicas), len(isr)) for _, _, replicas, isr in c.state("t")["t"]]
                      == [([2, 3, 5], 3), ([2, 3, 5], 3), ([2, 3, 4], 2)], 120, 0.2), True)
    check.equal("the command says why", until(lambda: "broker 5 has not reported its free space" in run(c[2], "moves").out, 60, 0.5), True)
    check.equal("Kafka logs no error", c[5].errors(), [])


@pytest.mark.long
def test_kafka_controller(kafka_libs, start_cluster, check):
    c = start_cluster(["kafka", "rookery", "rookery"], roles={1: "controller", 2: "broker", 3: "broker"}, flat=True)
    check.equal("the command says that nothing moves", run(c[2], "moves").has(1, "runs Kafka or an earlier release"), True)
    check.equal("the doctor notes it", run(c[2], "doctor", "--only", "moves", "--sample", "0").has(0, "neither repairs nor balances"), True)
    check.equal("no node logs an error", [line for m in c.members for line in m.errors()], [])
