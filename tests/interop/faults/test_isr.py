"""ISR changes while single requests and responses are delayed. Each scenario has its own controller and three rookery brokers.

overtaken   the record of one ISR change reaches the leader while its next proposal is in flight
late        a proposal is granted after its retry was refused
superseded  the same, but the leader's further requests reach the controller before the first copy does
slow        a follower that cannot keep up leaves the ISR and stays out
gone        the follower of a refused proposal never returns, and the partition must go on committing
gone-alone  the same with the leader alone in the ISR

Broker 1 leads. Broker 3 is the one that leaves and joins the ISR. It precedes broker 2 among the replicas, so the
controller elects it whenever it may.
"""
import functools
import os
import signal
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import pytest

from isr_cluster import (ALTER_PARTITION, BROKER_HEARTBEAT, FOLLOWER, GUARD_S, JOINER, LAG_S, LEADER, IsrCluster, Stuck,
                         proposal_error, proposed_isr, wait)
from isr_proxy import REQUEST, RESPONSE
from raw import FETCH, name
from waiting import until

REQUEST_TIMED_OUT, INVALID_UPDATE_VERSION, INELIGIBLE_REPLICA = 7, 95, 107
REPLICAS = [LEADER, JOINER, FOLLOWER]
output = threading.Lock()


def expect(what, got, wanted):
    if got != wanted:
        raise Stuck(f"{what} is {got}, not {wanted}")


def stall_joiner(c):
    """From its return on, the joiner receives no records and sends no fetch. Returns the hold."""
    fetches = c.to_leader.hold(RESPONSE, FETCH, JOINER)
    wait("a fetch response for the joiner is held", lambda: fetches.held)
    return fetches


def remove_joiner(c, replicas):
    """Makes the joiner lag until the controller has removed it from the ISR. Returns the hold on its fetches."""
    fetches = stall_joiner(c)
    expect("the error of a write with acks=1", c.produce(acks=1), 0)
    wait("the joiner has left the ISR", lambda: c.partition() == (LEADER, set(replicas) - {JOINER}))
    return fetches


def take_proposal(proposals):
    proposal = wait("the leader proposes a new ISR", proposals.take)
    expect("whether the proposal adds the joiner", JOINER in proposed_isr(proposal), True)
    return proposal


def produce_without_joiner(c):
    """Offers 50 records that the stalled joiner cannot get. A leader that waits for the joiner lets them time out."""
    if error := c.produce(50, seconds=LAG_S + 2):
        expect("the error of a write with acks=all", error, REQUEST_TIMED_OUT)


def fail_over(c, check, successor):
    c[LEADER].kill()
    wait("another broker leads", lambda: c.partition()[0] not in (LEADER, -1))
    expect("the new leader", c.partition()[0], successor)
    before = set(c.acknowledged)
    wait("the new leader commits a record", lambda: c.produce(broker=successor) == 0)
    left = before.intersection(c.consume(successor))
    check(f"every acknowledged record is readable from the new leader, broker {successor}", left == before, f"{len(left)} of {len(before)}")


def overtaken(c, check):
    c.begin(REPLICAS, 2)
    metadata = c.to_controller.hold(RESPONSE, FETCH, LEADER)
    wait("a metadata response for the leader is held", lambda: metadata.held)
    fetches = remove_joiner(c, REPLICAS)
    proposals = c.to_controller.hold(REQUEST, ALTER_PARTITION, LEADER)
    fetched = len(c.to_leader.answered(FETCH, JOINER))
    fetches.release()
    # A leader that takes the ISR from the AlterPartition response proposes the joiner now. Any other needs the record first.
    wait("the joiner has caught up", lambda: proposals.held or len(c.to_leader.answered(FETCH, JOINER)) > fetched + 5)
    early = bool(proposals.held)
    if not early:
        metadata.release()
    proposal = take_proposal(proposals)
    stall_joiner(c)
    if early:
        time.sleep(LAG_S)  # a leader would propose a follower again that has fetched within this time
        metadata.release()
    wait("the leader has the record of the removal", lambda: JOINER not in c.partition(LEADER)[1])
    produce_without_joiner(c)
    proposal.deliver()
    expect("the error of the proposal", proposal_error(proposal), 0)
    fail_over(c, check, JOINER)


def refuse_retry(c, replicas):
    """Leaves a proposal to add the joiner on a closed connection, and has its retry refused because the joiner is fenced.

    Returns that first copy, and the holds on the leader's further proposals and on the joiner's heartbeats."""
    fetches = remove_joiner(c, replicas)
    proposals = c.to_controller.hold(REQUEST, ALTER_PARTITION, LEADER)
    fetches.release()
    first = take_proposal(proposals)
    stall_joiner(c)
    heartbeats = c.to_controller.hold(REQUEST, BROKER_HEARTBEAT, JOINER)
    wait("the joiner is fenced", lambda: c.is_fenced(JOINER))
    first.disconnect()
    retry = take_proposal(proposals)
    retry.deliver()
    expect("the error of the retry", proposal_error(retry), INELIGIBLE_REPLICA)
    return first, proposals, heartbeats


def unfence_joiner(c, heartbeats):
    heartbeats.release()
    wait("the joiner is unfenced", lambda: not c.is_fenced(JOINER))


def late(c, check):
    c.begin(REPLICAS, 2)
    first, _, heartbeats = refuse_retry(c, REPLICAS)
    produce_without_joiner(c)
    unfence_joiner(c, heartbeats)
    first.deliver()
    expect("the error of the first copy", proposal_error(first), 0)
    fail_over(c, check, JOINER)


def superseded(c, check):
    c.begin(REPLICAS, 2)
    first, proposals, heartbeats = refuse_retry(c, REPLICAS)
    proposals.release()
    expect("the error of a write with acks=all", c.produce(50, seconds=GUARD_S), 0)
    c.to_controller.hold(REQUEST, ALTER_PARTITION, LEADER)  # the leader must not undo what the first copy does
    unfence_joiner(c, heartbeats)
    first.deliver()
    error = proposal_error(first)
    check("the controller refuses the first copy as outdated", error == INVALID_UPDATE_VERSION, f"error {name(error)}")
    fail_over(c, check, FOLLOWER if error else JOINER)


def gone(c, check, replicas, min_isr):
    c.begin(replicas, min_isr)
    _, proposals, _ = refuse_retry(c, replicas)
    c[JOINER].kill()
    known = len(c.partition_records())
    proposals.release()
    error = c.produce(50, seconds=GUARD_S)
    check("the partition commits without the joiner", error == 0 and set(c.acknowledged) <= set(c.consume()), f"error {name(error)}")

    def directory():
        return [r["directories"] for r in c.partition_records() if "directories" in r][-1][replicas.index(LEADER)]
    restored = until(lambda: directory() == c.directory_id(LEADER), GUARD_S)
    changes = [{k: v for k, v in r.items() if k not in ("topicId", "partitionId")} for r in c.partition_records()[known:]]
    check("the metadata names the leader's log directory", restored, f"changes since the refusal: {changes}")
    state = c.partition()
    check("the leader and the ISR are unchanged", state == (LEADER, set(replicas) - {JOINER}), str(state))


def slow(c, check):
    c.begin(REPLICAS, 2)
    fetches = stall_joiner(c)
    # Each AlterPartition response reaches the leader before its record does.
    metadata = c.to_controller.hold(RESPONSE, FETCH, LEADER)

    def step():
        """The leader gets ten batches, and the joiner one."""
        for _ in range(10):
            expect("the error of a write with acks=1", c.produce(acks=1), 0)
        wait("the joiner fetches", fetches.take).deliver()
        time.sleep(0.1)

    def granted():
        return [JOINER in proposed_isr(x) for x in c.to_controller.answered(ALTER_PARTITION, LEADER) if proposal_error(x) == 0]

    wait("the slow follower is removed from the ISR", lambda: step() or False in granted())
    for _ in range(3):
        step()
    metadata.release()
    end, inside = time.monotonic() + 3 * LAG_S, 0
    wait("the removal is in the metadata", lambda: step() or JOINER not in c.partition()[1] or True in granted())
    while time.monotonic() < end:
        step()
        inside += JOINER in c.partition()[1]
    rejoined = granted()[granted().index(False):].count(True)
    check("a slow follower leaves the ISR and stays out", not inside and not rejoined, f"it rejoined {rejoined} times")

    # The joiner goes on fetching, and gets at most 30 of the hundreds of batches that it lacks.
    written = c.sent
    for _ in range(30):
        step()
        if (read := len(c.consume())) >= written:
            break
    check("consumers do not wait for it", read >= written, f"{min(read, written)} of {written} records are readable")
    fetches.release()
    check("it rejoins when it has caught up", until(lambda: c.partition() == (LEADER, set(REPLICAS)), GUARD_S))


SCENARIOS = {"overtaken": overtaken, "late": late, "superseded": superseded, "slow": slow,
             "gone": functools.partial(gone, replicas=REPLICAS, min_isr=2),
             "gone-alone": functools.partial(gone, replicas=[LEADER, JOINER], min_isr=1)}


def run(report, folder, controller, scenario):
    def check(what, good, detail=""):
        with output:
            report.check(f"{scenario}: {what}", good, detail)

    c = IsrCluster(os.path.join(folder, scenario), list(SCENARIOS).index(scenario) + 1, controller)
    try:
        SCENARIOS[scenario](c, check)
        expect("the list of nodes that crashed", [m.id for m in c.members if m.server.poll() not in (None, -signal.SIGKILL)], [])
    except Stuck as e:
        check("the scenario runs to its end", False, str(e))
    except Exception:
        check("the scenario runs to its end", False, traceback.format_exc())
    finally:
        c.close()


def test_in_parallel(namespace, scratch, check):
    """The scenarios mostly wait for timeouts, so the gate runs all of them at once."""
    with ThreadPoolExecutor(len(SCENARIOS)) as pool:
        list(pool.map(functools.partial(run, check, scratch, "rookery"), SCENARIOS))


@pytest.mark.long
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_scenario(kind, namespace, scratch, check, scenario):
    """One scenario, under rookery's or Apache Kafka's controller."""
    run(check, scratch, kind, scenario)
