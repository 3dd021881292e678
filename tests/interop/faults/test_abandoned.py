"""An admin request whose client has given up does not undo the changes that the client made afterwards."""
import socket
import time

import pytest

from cluster import BROKER, CONTROLLER, sh
from raw import Closed, batch
from schema import Client, decode, encode, errors
from waiting import until

DELETE = encode("delete_topics", 3, topic_names=["t"], timeout_ms=30000)
CLIENT_TIMEOUT_S = 1.2
STUCK_S = 2
UNKNOWN_TOPIC, REQUEST_TIMED_OUT = 3, 7


def sockets(node, state, which):
    return sh(*node.inside("ss", "-Htn", "state", state, which))


def create_again(node):
    with node.conn(60) as client:
        assert client.delete_topic("t") in (0, UNKNOWN_TOPIC)  # the second if load has moved the controller
        assert client.create("t", configs=[("min.insync.replicas", "1")], assigned=[[node.id]]) == 0
        assert until(lambda: client.produce("t", batch([b"record"]))[0] == 0)


def check_survives(check, node):
    with node.conn(60) as client:
        assert client.create("later") == 0
        assert until(lambda: client.metadata("later")[1]["later"][0] == 0)
        assert client.metadata("t")[1]["t"][0] == 0, "the new topic was deleted"
        check.equal("the new topic has its record", client.read_all("t"), [(0, b"record")])


@pytest.mark.parametrize("asked, stalled", [("follower", "follower"), ("follower", "controller"), ("controller", "controller")])
def test_late_deletion(start_cluster, check, asked, stalled):
    cluster = start_cluster()
    controller = cluster.active()
    follower, healthy = (m for m in cluster.members if m is not controller)
    broker, paused = (controller if role == "controller" else follower for role in (asked, stalled))
    assert cluster.create("t", assigned=[[healthy.id]], min_insync_replicas=1) == 0

    with broker.conn(60) as client:
        client.api_versions()
        paused.pause()
        client.send(*DELETE)
        client.send(*DELETE)  # librdkafka retries on the same connection
        time.sleep(CLIENT_TIMEOUT_S)

    assert until(lambda: cluster.active(1) not in (None, paused))
    create_again(healthy)
    paused.resume()
    assert until(lambda: not sockets(broker, "close-wait", f"sport = :{BROKER}")), "the connection stays open"
    check_survives(check, healthy)


def is_dropped(client, api, version):
    try:
        return errors(decode(api, version, client.answer()[1])) == {REQUEST_TIMED_OUT}
    except (Closed, OSError):
        return True


@pytest.mark.parametrize("asked, stalled, followed", [("follower", "follower", False), ("follower", "follower", True),
                                                      ("follower", "controller", False), ("controller", "controller", False)])
def test_client_stays_connected(start_cluster, check, asked, stalled, followed):
    """It gives up long before the timeout in its request. followed: a later request hides the age of the first."""
    cluster = start_cluster()
    controller = cluster.active()
    follower, healthy = (m for m in cluster.members if m is not controller)
    broker, paused = (controller if role == "controller" else follower for role in (asked, stalled))
    assert cluster.create("t", assigned=[[healthy.id]], min_insync_replicas=1) == 0

    with broker.conn(60) as client:
        assert client.delete_topic("missing") == UNKNOWN_TOPIC  # it opens the connection to the controller
        paused.pause()
        client.send(*DELETE)
        time.sleep(STUCK_S)
        assert until(lambda: cluster.active(1) not in (None, paused))
        create_again(healthy)
        if followed:
            client.send(*encode("api_versions", 0))
        paused.resume()
        check("the request is dropped", is_dropped(client, "delete_topics", 3))
    check_survives(check, healthy)


def test_timeout_passes_at_a_partitioned_broker(start_cluster, check):
    cluster = start_cluster()
    controller = cluster.active()
    broker, healthy = (m for m in cluster.members if m is not controller)
    assert cluster.create("t", assigned=[[healthy.id]], min_insync_replicas=1) == 0

    with broker.conn(90) as client:
        broker.cut_peers()
        assert until(lambda: not sockets(broker, "established", f"dport = :{CONTROLLER}"), 60)
        client.send(*encode("delete_topics", 3, topic_names=["t"], timeout_ms=1000))
        time.sleep(CLIENT_TIMEOUT_S)
        create_again(healthy)
        broker.heal()
        check("the request is dropped", is_dropped(client, "delete_topics", 3))
    check_survives(check, healthy)


def test_late_request_that_a_broker_serves(start_cluster, check):
    cluster = start_cluster(["rookery"], flat=True)
    assert cluster.create("t", replicas=1) == 0
    with cluster[1].conn(60) as client:
        assert until(lambda: client.produce("t", batch([b"record"]))[0] == 0)
        cluster[1].pause()
        client.send(*encode("delete_records", 1, timeout_ms=1000,
                            topics=[{"name": "t", "partitions": [{"partition_index": 0, "offset": -1}]}]))
        time.sleep(STUCK_S)
        cluster[1].resume()
        check("DeleteRecords is dropped", is_dropped(client, "delete_records", 1))
    check("the log says why", until(lambda: "its timeout has passed" in cluster[1].words()))
    with cluster[1].conn(60) as client:
        check.equal("the record is there", client.read_all("t"), [(0, b"record")])
        check.equal("a request that is sent again is carried out", client.delete_records("t", {0: -1})[0][0], 0)


def test_partitioned_broker(start_cluster, check):
    """The request is in the broker's kernel when the network returns."""
    cluster = start_cluster()
    controller = cluster.active()
    broker, healthy = (m for m in cluster.members if m is not controller)
    assert cluster.create("t", assigned=[[healthy.id]], min_insync_replicas=1) == 0

    with broker.conn(60) as client:
        assert client.delete_topic("missing") == UNKNOWN_TOPIC  # it opens the connection to the controller
        broker.cut_peers()
        client.send(*DELETE)
        assert until(lambda: not sockets(broker, "established", f"dport = :{CONTROLLER}"))
    create_again(healthy)
    broker.heal()
    assert until(lambda: not sockets(broker, "fin-wait-1", f"dport = :{CONTROLLER}"), 120)
    assert until(lambda: not sockets(broker, "close-wait", f"sport = :{BROKER}")), "the connection stays open"
    check_survives(check, healthy)


def test_half_closed_connection(start_cluster, check):
    def deletes(node):
        assert cluster.create("t") == 0
        with Client(BROKER, host=node.addr) as client:
            began = time.monotonic()
            client.send(*DELETE)
            client.s.shutdown(socket.SHUT_WR)
            try:
                return not errors(decode("delete_topics", 3, client.answer()[1]))
            except Closed:
                assert time.monotonic() - began > 0.9, "the request was dropped before it was a second old"
                return False

    cluster = start_cluster()
    for node in cluster.members:
        check(f"node {node.id} carries out the request, and responds", until(lambda: deletes(node)))
