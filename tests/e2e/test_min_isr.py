"""If nobody has set min.insync.replicas, it is 2 for three or more replicas."""
import shutil

import pytest

from raw import batch
from schema import Client
from waiting import until

KEY = "min.insync.replicas"
TOPIC, BROKER, SET = 2, 4, 0
NOT_ENOUGH_REPLICAS = 19


@pytest.fixture
def cluster_with(start_cluster):
    """cluster_with(*lines): controller 1, and brokers 2 to 4, whose files alone have the lines."""
    def start(*lines):
        def prepare(c):
            c.lines = [line for line in c.lines if not line.startswith(KEY)]
            for m in c.brokers():
                m.extra = list(lines)
        roles = {1: "controller", 2: "broker", 3: "broker", 4: "broker"}
        c = start_cluster(["rookery"] * 4, prepare, roles=roles, flat=True)
        assert c.create("three", assigned=[[2, 3, 4]]) == 0 and c.in_sync(["three"])
        assert c.create("two", assigned=[[2, 3]]) == 0 and c.in_sync(["two"], 2)
        return c
    return start


def described(c, *topics):
    with Client(9092, host=c[2].addr) as client:
        got = client.ask("describe_configs", 1, resources=[
            {"resource_type": TOPIC, "resource_name": topic, "configuration_keys": None} for topic in topics])
    return [int(e["value"]) for result in got["results"] for e in result["configs"] if e["name"] == KEY]


def produce(member, topic, value=b"x"):
    with member.conn(30) as client:
        return client.produce(topic, batch([value]), timeout_ms=10000)[0]


def leave_only_broker_2(c):
    assert c[4].term() == 0 and c[3].term() == 0
    assert until(lambda: [parts[0][3] for parts in c.state("three", "two").values()] == [[2], [2]], 60)


def test_nobody_has_set_it(cluster_with, check):
    c = cluster_with()
    check.equal("DescribeConfigs shows the values in effect", described(c, "three", "two", "three"), [2, 1, 2])
    assert until(lambda: produce(c[2], "three", b"kept") == 0, 30)
    leave_only_broker_2(c)
    check.equal("one of three replicas refuses a write", produce(c[2], "three"), NOT_ENOUGH_REPLICAS)
    check.equal("one of two accepts it", produce(c[2], "two"), 0)

    c[2].kill()
    shutil.rmtree(c[2].data)
    c.format(c[2])
    for m in c.brokers():
        m.start()
    assert c.in_sync(["three"])
    with c[c.state("three")["three"][0][1]].conn() as client:
        check("every acknowledged record survives the leader's disk", until(lambda: client.read_all("three") == [(0, b"kept")], 30))


@pytest.mark.parametrize("where", ["file", "cluster", "topic"])
def test_operator_has_chosen_one(cluster_with, check, where):
    c = cluster_with(*[KEY + "=1"] * (where == "file"))
    if where != "file":
        with Client(9092, host=c[2].addr) as client:
            got = client.ask("incremental_alter_configs", 0, resources=[{
                "resource_type": TOPIC if where == "topic" else BROKER, "resource_name": "three" if where == "topic" else "",
                "configs": [{"name": KEY, "config_operation": SET, "value": "1"}]}])
        assert got["responses"][0]["error_code"] == 0
    check("DescribeConfigs shows it", until(lambda: described(c, "three") == [1], 30))
    with Client(9092, host=c[2].addr) as client:
        got = client.ask("describe_configs", 1, include_synonyms=True, resources=[
            {"resource_type": kind, "resource_name": name, "configuration_keys": [KEY]}
            for kind, name in [(TOPIC, "three"), (BROKER, ""), (BROKER, "2")]])
    check.equal("every value and synonym has the text that was set",
                {e["value"] for result in got["results"] for entry in result["configs"] for e in [entry, *entry["synonyms"]]}, {"1"})
    leave_only_broker_2(c)
    check.equal("the controller agrees, so the write waits for no eligible replica", produce(c[2], "three"), 0)


def test_brokers_files_count_without_the_controllers(cluster_with, check):
    c = cluster_with(KEY + "=2")
    check.equal("DescribeConfigs shows their value", described(c, "three", "two"), [2, 2])
    leave_only_broker_2(c)
    check.equal("one of two replicas refuses a write", produce(c[2], "two"), NOT_ENOUGH_REPLICAS)


def test_file_is_reloaded(cluster_with, check):
    c = cluster_with()
    assert until(lambda: produce(c[2], "three") == 0, 30)
    leave_only_broker_2(c)
    c[2].configure(KEY + "=1")
    c[2].hangup()
    check("the controller agrees, so the write waits for no eligible replica", until(lambda: produce(c[2], "three") == 0, 30))


def test_active_controllers_file_is_reloaded(start_cluster, check):
    def prepare(c):
        c.lines = [line for line in c.lines if not line.startswith(KEY)]
    c = start_cluster(["rookery"] * 3, prepare, roles={1: "broker,controller", 2: "broker", 3: "broker"}, flat=True)
    assert c.create("three", assigned=[[1, 2, 3]]) == 0 and c.in_sync(["three"])
    assert c[3].term() == 0 and c[2].term() == 0
    assert until(lambda: produce(c[1], "three") == NOT_ENOUGH_REPLICAS, 30)
    c[1].configure(KEY + "=1")
    c[1].hangup()
    check("the write waits for no eligible replica", until(lambda: produce(c[1], "three") == 0, 30))
