"""A command that was asked to change something, and did not, exits with 1."""
import json
import socket
from pathlib import Path

import pytest

from command import background, rookery, tool
from raw import batch
from waiting import until

RESET = "--reset-offsets --to-earliest --execute"


@pytest.fixture
def node(start_node, connect):
    node = start_node("offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
                      "group.initial.rebalance.delay.ms=0", "auto.create.topics.enable=false")
    client = connect(node)
    for topic in "t", "unread":
        assert client.create(topic) == 0 and client.wait_leader(topic)
    assert client.produce("t", batch([b"record"]))[0] == 0
    return node


def test_consumer_groups(node, check):
    tool(node, f"consumer-groups {RESET} --group idle --topic t").require()
    Path("other.csv").write_text("other,t,0,0\n")
    consumer = background("consumer.log", "console-consumer --topic t --group busy --bootstrap-server", node.bootstrap())
    assert until(lambda: "Stable" in tool(node, "consumer-groups --describe --state --group busy").out, 60)
    for line, status, text in [
            ("--delete --group busy", 1, "GroupNotEmptyException"),
            ("--delete --group none", 1, "GroupIdNotFoundException"),
            ("--delete-offsets --group busy --topic t", 1, "GroupSubscribedToTopicException"),
            ("--delete-offsets --group idle --topic none", 1, "UnknownTopicOrPartitionException"),
            (f"{RESET} --group busy --topic t", 1, "can only be reset if the group 'busy' is inactive"),
            (f"{RESET} --group idle --topic t:7", 1, "do not exist"),
            (f"{RESET} --group none --all-topics", 1, "no offset was reset"),
            ("--reset-offsets --execute --group idle --group second --from-file other.csv", 1, "No reset plan"),
            ("--delete --group idle --command-config missing", 1, "NoSuchFileException"),
            ("--reset-offsets --to-earliest --dry-run --group busy --topic t", 0, "can only be reset"),
            ("--describe --group none", 0, "Error: "),
            (f"{RESET} --group idle --all-topics", 0, "NEW-OFFSET"),
            ("--delete --group busy --group idle", 1, "deleted successfully: 'idle'")]:
        check.says(line, tool(node, f"consumer-groups {line}"), status, text)
    consumer.kill()


def test_share_and_streams_groups(node, check):
    tool(node, f"consumer-groups {RESET} --group consumers --topic t").require()
    tool(node, f"share-groups {RESET} --group queue --topic t").require()
    for line, status, text in [
            ("share-groups --delete --group none", 1, "is not a share group"),
            ("share-groups --delete-offsets --group none --topic t", 1, "Error: "),
            ("share-groups --delete-offsets --group queue --topic unread", 1, "unread Error: "),
            (f"share-groups {RESET} --group consumers --topic t", 1, "Failed altering group offsets"),
            ("share-groups --delete-offsets --group queue --topic t", 0, "Successful"),
            ("share-groups --delete --group queue", 0, "was successful"),
            ("streams-groups --delete --group none", 1, "is not a streams group"),
            ("streams-groups --delete-offsets --group none --input-topic t", 1, "Error: "),
            (f"streams-groups {RESET} --group none --input-topic t", 1, "not part of the group")]:
        check.says(line, tool(node, line), status, text)


@pytest.mark.parametrize("command", ["consumer-groups", "share-groups", "streams-groups"])
def test_unreachable_broker(check, command):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        for groups in "--group g", "--all-groups":
            got = rookery(f"{command} --delete {groups} --bootstrap-server 127.0.0.1:{closed.getsockname()[1]}")
            check.equal(f"{command} --delete {groups}", got.status, 1)


def test_records(node, check):
    Path("cut.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": 1} for topic in ("t", "unread")]}))
    check.says("one of two deletions fails", tool(node, "delete-records --offset-json-file cut.json"), 1, "t-0 low_watermark: 1", "unread-0 error:")
    tool(node, "topics --create --topic compacted --config cleanup.policy=compact").require()
    check.says("a record without a key is rejected", tool(node, "verifiable-producer --topic compacted --max-messages 1"), 1, "producer_send_error")
