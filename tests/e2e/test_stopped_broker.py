"""What the other brokers know and report after a broker has stopped."""
import pytest

from schema import errors
from waiting import until

REPLICA_NOT_AVAILABLE = 9


def partition(client, version):
    found, = client.ask("metadata", version, topics=[dict(name="t")])["topics"][0]["partitions"]
    return found["error_code"], found["replica_nodes"], found["isr_nodes"]


def create(client, replicas):
    topic = dict(name="t", num_partitions=-1, replication_factor=-1, assignments=[dict(partition_index=0, broker_ids=replicas)])
    assert not errors(client.ask("create_topics", 4, topics=[topic], timeout_ms=30000))
    assert client.wait_leader("t")


@pytest.mark.parametrize("replicas", [[1, 2, 3], [2, 3, 1]], ids=["leads", "follows"])
def test_the_only_controller(start_cluster, connect, check, replicas):
    cluster = start_cluster(roles={1: "broker,controller", 2: "broker", 3: "broker"}, flat=True,
                            lines=["broker.session.timeout.ms=9000"])
    create(connect(cluster[replicas[0]]), replicas)
    cluster[2].pause()
    cluster[1].ask_to_end()
    check("it waits for a paused broker", not until(lambda: not cluster[1].runs(), 0.5))
    cluster[2].resume()
    check.equal("it then stops cleanly", cluster[1].server.wait(60), 0)
    check.equal("that broker knows the new ISR", partition(connect(cluster[2]), 1), (0, replicas, [2, 3]))


def test_metadata_version_0(start_cluster, connect, check):
    cluster = start_cluster(flat=True)
    client = connect(cluster[1])
    create(client, [1, 2, 3])
    assert cluster[2].term() == 0 and until(lambda: partition(client, 1) == (0, [1, 2, 3], [1, 3]), 30)
    wanted = REPLICA_NOT_AVAILABLE, [1, 3], [1, 3]
    until(lambda: partition(client, 0) == wanted, 30)
    check.equal("Metadata 0 leaves out a stopped replica", partition(client, 0), wanted)


def test_the_only_controller_without_replicas(start_cluster, check):
    cluster = start_cluster(roles={1: "broker,controller", 2: "broker"}, lines=["broker.session.timeout.ms=60000"], flat=True)
    cluster[2].pause()
    check.equal("it does not wait for a paused broker", (cluster[1].term(), "Controlled shutdown" in cluster[1].words()), (0, False))
