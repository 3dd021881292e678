"""A change of the leader neither loses an acknowledged record nor reorders a producer's batches."""
import time
from pathlib import Path

import pytest

from cluster import sh
from raw import batch
from schema import encode
from waiting import until

NOT_LEADER, OUT_OF_ORDER = 6, 45


def leader_of(cluster):
    parts = cluster.state("t").get("t")
    return parts[0][1] if parts else -1


@pytest.mark.parametrize("clock", ["runs", "stops"])
def test_suspended_machine(start_cluster, scratch, check, clock):
    cluster = start_cluster()
    controller = cluster.active()
    leader, other = (m for m in cluster.members if m is not controller)
    sh("cc", "-shared", "-fPIC", "-o", f"{scratch}/suspend.so", str(Path(__file__).with_name("suspend.c")))
    suspended = Path(scratch, "suspended")
    leader.term()
    leader.argv = ["env", f"LD_PRELOAD={scratch}/suspend.so", f"SUSPENDED_FILE={suspended}", "ASAN_OPTIONS=verify_asan_link_order=0",
                   *leader.argv()].copy
    assert leader.start(60) and cluster.whole()
    assert cluster.create("t", assigned=[[leader.id, other.id, controller.id]]) == 0 and cluster.in_sync(["t"])

    with leader.conn(60) as client:
        assert until(lambda: client.produce("t", batch([b"before"]))[0] == 0)
        leader.pause()
        time.sleep(0.2)  # until the signal has stopped all threads
        began = time.monotonic()
        leader.cut_peers()
        assert until(lambda: leader_of(cluster) not in (-1, leader.id), 60)
        time.sleep(max(0, began + 7 - time.monotonic()))
        if clock == "stops":
            suspended.write_bytes(bytes(int((time.monotonic() - began) * 1000)))
        client.send_produce("t", batch([b"after"]), acks=1)
        leader.resume()
        check.equal("the former leader acknowledges nothing", client.produce_answer()[1], NOT_LEADER)


def test_overtaken_first_batch(start_cluster, check):
    """Java's producer sends its next batch to a new leader while the first one is still on its way to the old one."""
    cluster = start_cluster()
    assert cluster.create("t") == 0 and cluster.in_sync(["t"])
    former = cluster[leader_of(cluster)]
    former.term()
    assert until(lambda: leader_of(cluster) not in (-1, former.id), 60)

    with cluster[leader_of(cluster)].conn(60) as java, cluster[leader_of(cluster)].conn(60) as other:
        def settled(client, records):
            return until(lambda: [code for code in client.produce("t", records)[:1] if code != NOT_LEADER], 60)[0]

        java.call(*encode("api_versions", 3, client_software_name="apache-kafka-java", client_software_version="4.4.0"))
        first, second = (batch([value], 7, 0, sequence) for sequence, value in enumerate((b"first", b"second")))
        check.equal("the second batch is refused", settled(java, second), OUT_OF_ORDER)
        check.equal("both are stored when they come in order", [settled(java, first), settled(java, second)], [0, 0])
        check.equal("another client may continue a sequence that the log has forgotten", settled(other, batch([b"idle"], 8, 0, 5)), 0)
        check.equal("the log has that order", [value for _, value in other.read_all("t")], [b"first", b"second", b"idle"])
