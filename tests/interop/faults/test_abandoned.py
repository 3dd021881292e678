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
UNKNOWN_TOPIC = 3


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
