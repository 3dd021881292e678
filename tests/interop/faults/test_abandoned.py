"""An admin request whose client has given up does not undo the changes that the client made afterwards."""
import socket
import threading
import time

import confluent_kafka
import pytest

from cluster import BROKER, CONTROLLER, sh
from command import tool
from raw import Closed, batch
from schema import Client, decode, encode, errors
from system_fixtures import ONE_NODE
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


def start_alone(start_cluster):
    cluster = start_cluster(["rookery"], flat=True, lines=ONE_NODE)
    assert cluster.create("t", replicas=1) == 0
    with cluster[1].conn(60) as client:
        assert until(lambda: client.produce("t", batch([b"record"] * 5))[0] == 0)
    return cluster, cluster[1]


def start_offset(cluster, command):
    return [row[3] for row in tool(cluster, f"{command} --describe --group g").rows() if row[:2] == ["g", "t"]]


@pytest.mark.parametrize("command, api, version, body", [
    ("consumer-groups", "offset_commit", 8, {"topics": [{"name": "t", "partitions": [{"partition_index": 0, "committed_offset": 5}]}]}),
    ("share-groups", "alter_share_group_offsets", 0, {"topics": [{"topic_name": "t", "partitions": [{"partition_index": 0, "start_offset": 5}]}]})],
    ids=["consumer", "share"])
def test_late_reset(start_cluster, check, command, api, version, body):
    cluster, node = start_alone(start_cluster)
    tool(cluster, f"{command} --reset-offsets --group g --topic t --to-offset 1 --execute").require()
    request = encode(api, version, group_id="g", **body)
    with node.conn(60) as stays, node.conn(60) as leaves:
        stays.api_versions(), leaves.api_versions()
        node.pause()
        stays.send(*request), leaves.send(*request)
        leaves.close()
        time.sleep(STUCK_S)
        node.resume()
        check("the request is dropped", is_dropped(stays, api, version))
    check.equal("the offset is unchanged", start_offset(cluster, command), ["1"])
    with node.conn(60) as client:
        client.send(*request)
        check.equal("a request that is sent again is carried out", errors(decode(api, version, client.answer()[1])), set())
    check.equal("and moves the offset", start_offset(cluster, command), ["5"])


def test_late_removal_of_a_static_member(start_cluster, check):
    cluster, node = start_alone(start_cluster)
    with node.conn(60) as admin, node.conn(60) as member:
        admin.api_versions(), member.api_versions()
        node.pause()
        admin.send(*encode("leave_group", 4, group_id="g", members=[{"member_id": "", "group_instance_id": "i"}]))
        member.send(*encode("leave_group", 4, group_id="g", members=[{"member_id": "m", "group_instance_id": "i"}]))
        member.send(*encode("offset_commit", 8, group_id="g", member_id="m", generation_id_or_member_epoch=1, topics=[]))
        time.sleep(STUCK_S)
        node.resume()
        check("the admin's request is dropped", is_dropped(admin, "leave_group", 4))
        check("a member's requests are served", not is_dropped(member, "leave_group", 4) and not is_dropped(member, "offset_commit", 8))


def test_consumer_with_manual_assignment(start_cluster, check):
    """Its commits have no generation either."""
    cluster, node = start_alone(start_cluster)
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap(), "group.id": "g", "enable.auto.commit": False, "log_level": 0})
    consumer.assign([confluent_kafka.TopicPartition("t", 0, 0)])
    consumer.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 1)], asynchronous=False)
    node.pause()
    threading.Timer(STUCK_S, node.resume).start()
    consumer.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 2)], asynchronous=False)
    check("the first attempt was dropped", "this node was stalled" in node.words())
    check.equal("the client has committed again by itself", start_offset(cluster, "consumer-groups"), ["2"])
    consumer.close()
    with node.conn(60) as client:
        client.send(*encode("offset_commit", 8, group_id="g", topics=[{"name": "t", "partitions": [{"partition_index": 0, "committed_offset": 3}]}]))
    check("a commit counts although its client did not wait for the response", until(lambda: start_offset(cluster, "consumer-groups") == ["3"]))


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
