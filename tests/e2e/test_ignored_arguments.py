"""A command does not change more than it was asked to, or report success, because it has missed a part of its input."""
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
    "topics --delete --topic t --topic-id AAAAAAAAAAAAAAAAAAAAAg": "can't be used with",
    "tenants --delete --tenant shop --delete-topics=false": "takes no argument",
    "consumer-groups --delete --group g --dry-run": "accepts [dry-run]",
    "consumer-groups --delete-offsets --group g --topic t --dry-run": "accepts [dry-run]",
    "share-groups --delete --group g --dry-run": "accepts [dry-run]",
    "consumer-groups --reset-offsets --execute --group g --topic t --all-topics --to-latest": "can't be used with",
    "consumer-groups --reset-offsets --execute --group g --topic t --from-file plan": "can't be used with",
    "streams-groups --reset-offsets --execute --group g --input-topic t --from-file plan": "can't be used with",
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


def test_a_name_is_no_pattern(start_node, check):
    node = start_node()
    for name in "app.v1", "app-v1", "app-v2":
        tool(node, f"topics --create --topic {name}").require()
    tool(node, "topics --delete --if-exists --topic app.v1,app.v2").require()
    check("only the named topic goes", until(lambda: tool(node, "topics --list").out.split() == ["app-v1", "app-v2"]))
    tool(node, "topics --delete --topic 'app.v[12]'").require()
    check("a pattern still matches", until(lambda: tool(node, "topics --list").out.split() == []))


def test_brackets_in_a_value(start_node):
    node = start_node()
    tool(node, "configs --alter --client-metrics m --add-config 'match=[client_id=app[0-9],client_software_name=x]'").require()
    assert until(lambda: "client_id=app[0-9],client_software_name=x" in tool(node, "configs --describe --client-metrics m").out)


def test_denied_facts_are_not_safe(start_node, check):
    def deny(what):
        tool(node, f"acls --add --deny-principal User:ANONYMOUS {what}").require()

    def can_stop():
        return tool(node, "cluster can-stop 1 --accept-downtime")

    node = start_node(OPEN_AUTHORIZER[0], "allow.everyone.if.no.acl.found=true")
    tool(node, "topics --create --topic t").require()
    tool(node, "acls --add --allow-principal User:ANONYMOUS --topic t --operation All").require()
    assert until(lambda: can_stop().status == 0), can_stop()
    deny("--topic t --operation DescribeConfigs")
    check("can-stop needs the configs", until(lambda: can_stop().has(2, "cannot tell")))
    check.says("so does the search for partitions below the minimum", tool(node, "topics --describe --under-min-isr-partitions"), 1)
    deny("--topic t --operation Describe")
    assert until(lambda: tool(node, "topics --list").out.split() == [])
    check.says("can-stop notices a hidden topic", can_stop(), 2, "cannot tell")


def test_other_users_cannot_read_the_data(start_node):
    os.umask(0o022)
    node = start_node()
    tool(node, "console-producer --topic t", input="secret\n").require()
    assert [name for name in ("t-0", "__cluster_metadata-0") if Path(node.data, name).stat().st_mode & 0o007] == []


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


def test_a_proposal_keeps_each_factor(start_cluster):
    c = start_cluster(flat=True)
    assert c.create("t", assigned=[[1, 2, 3], [2, 3, 1]], min_insync_replicas=1) == 0 and c.in_sync(["t"])
    Path("plan").write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1]}]}))
    tool(c, "reassign-partitions --execute --reassignment-json-file plan").require()
    Path("topics").write_text(json.dumps({"version": 1, "topics": [{"topic": "t"}]}))

    def factors():
        got = tool(c, "reassign-partitions --generate --topics-to-move-json-file topics --broker-list 1,2,3").require()
        return [len(p["replicas"]) for p in json.loads(got.out.splitlines()[-1])["partitions"]]
    assert until(lambda: factors() == [1, 3])
