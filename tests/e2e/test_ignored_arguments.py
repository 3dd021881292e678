"""A command never changes more than it was asked to, because it has ignored or misread a part of its input."""
import json
import os
import subprocess
from pathlib import Path

from cluster import ROOKERY
from command import tool
from waiting import until

OPEN_AUTHORIZER = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]
REFUSED = {
    "topics --create --topic new --config cleanup.policy=delete retention.ms=-1": "belongs to no option",
    "topics --delete=false --topic t": "takes no argument",
    "tenants --delete --tenant shop --delete-topics=false": "takes no argument",
    "acls --add --topic t --deny-principal User:c User:d": "belongs to no option",
    "acls --add --topic t --allow-principal User:b --host 192.0.2.1": "only available if --explain is set",
    "acls --add --topic t --allow-principal User:b --deny-host 192.0.2.1": "--deny-host needs --deny-principal",
    "acls --remove --force --topic t --operation Write": "Name the principal",
    "acls --remove --force --topic t --producer": "Name the principal",
    "acls --remove --force --topic t --allow-host 192.0.2.1": "--allow-host needs --allow-principal",
    "configs --alter --broker '' --add-config log.retention.ms=1": "cannot be empty",
    "configs --alter --entity-type brokers --entity-name '' --add-config log.retention.ms=1": "cannot be empty",
    "security add-user a --delete --produce '' --command-config /dev/null": "--produce is empty",
}


def test_refusals(start_node, check):
    def state():
        return [tool(node, line).require().out for line in ("topics --list", "acls --list", "configs --describe --broker-defaults")]

    node = start_node(*OPEN_AUTHORIZER)
    tool(node, "topics --create --topic t").require()
    tool(node, "acls --add --topic t --allow-principal User:a --operation Read --operation Write").require()
    before = state()
    for line, message in REFUSED.items():
        got = tool(node, line)
        check(line, got.has(1, message), got)
    check.equal("nothing has changed", state(), before)
    check.equal("a command that only reads ignores a stray argument", tool(node, "topics --list=true '||' exit 1").out, "t\n")


def test_unreadable_input(start_node):
    node, folder = start_node(), os.open(".", os.O_RDONLY)
    got = subprocess.run([ROOKERY, "console-producer", "--topic", "t", "-b", node.bootstrap()], stdin=folder, capture_output=True,
                         text=True, timeout=60)
    assert got.returncode == 1 and "cannot read standard input: Is a directory" in got.stderr


def test_an_outdated_drain_file(start_cluster, check):
    def replicas(topic):
        return sorted(c.state(topic)[topic][0][2])

    c = start_cluster(flat=True)
    for topic in "grown", "same":
        assert c.create(topic, assigned=[[3]], min_insync_replicas=1) == 0 and c.in_sync([topic], 1)
    tool(c, "cluster drain 3 --wait --sample 0").require()
    Path("plan").write_text(json.dumps({"version": 1, "partitions": [{"topic": "grown", "partition": 0, "replicas": [1, 2]}]}))
    tool(c, "reassign-partitions --execute --reassignment-json-file plan").require()
    assert c.in_sync(["grown"], 2)
    got = tool(c, "cluster drain 3 --undo --wait")
    check("the undo names what it leaves", got.has(0, "1 partitions stay as they are"), got)
    check("the other partition moves back", until(lambda: replicas("same") == [3]))
    check.equal("no replica is removed", replicas("grown"), [1, 2])
