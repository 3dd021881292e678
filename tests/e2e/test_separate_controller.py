"""With a controller whose configuration differs from the brokers', the right node's configs count."""
import subprocess
from contextlib import contextmanager

import pytest

import rules_lib
from cluster import BROKER, CONTROLLER, ROOKERY
from schema import Client, errors
from waiting import until

INVALID_REPLICATION_FACTOR, INVALID_REPLICA_ASSIGNMENT, INVALID_CONFIG, INVALID_REQUEST = 38, 39, 40, 42
CLUSTER_AUTHORIZATION_FAILED, TOPIC, OF_BROKER = 31, 2, 4
CORDONED, APPEND, METADATA_4_3 = "cordoned.log.dirs", 2, 30


@pytest.fixture
def running(start_cluster, check):
    """Node 1 is the controller. Each broker has two log directories."""
    @contextmanager
    def run(name, controller, *brokers, release=None):
        def prepare(c):
            c.lines, c.release = ["broker.heartbeat.interval.ms=100"], release
            c[1].configure(*controller)
            for m, lines in zip(c.brokers(), brokers):
                m.dirs = [m.data + "/a", m.data + "/b"]
                m.configure("log.dirs=" + ",".join(m.dirs), *lines)
        roles = {id: "broker" if id > 1 else "controller" for id in range(1, len(brokers) + 2)}
        c = start_cluster(["rookery"] * len(roles), prepare, roles=roles, flat=True)
        yield c
        check.equal(f"{name}: all nodes stop cleanly", c.term(), [0] * len(roles))
    return run


def ask(m, api, version, **request):
    with Client(BROKER if m.broker() else CONTROLLER, host=m.addr) as conn:
        return conn.ask(api, version, **request)


def resource(name, key, value, op=None, type=OF_BROKER):
    config = dict(name=key, value=value, **({"config_operation": op} if op else {}))
    return dict(resource_type=type, resource_name=str(name), configs=[config])


def alter(m, *change, api="incremental_alter_configs", **options):
    """(error code, message)"""
    got, = ask(m, api, 1, resources=[resource(*change)], **options)["responses"]
    return got["error_code"], got["error_message"]


def refused(check, what, got, code, text):
    check.equal(what, (got[0], text in (got[1] or "") or got[1]), (code, True))


def value_of(m, key):
    asked = dict(resource_type=OF_BROKER, resource_name=str(m.id), configuration_keys=[key])
    return ask(m, "describe_configs", 4, resources=[asked])["results"][0]["configs"][0]["value"]


def changed(check, what, m, name, key, value, op=None, to=None):
    got = alter(m, name, key, value, op)
    check.equal(what, got[0] == 0 and until(lambda: value_of(m, key) == (to or value), 20) or got, True)


def cordoned(m):
    return [d["log_dir"] for d in ask(m, "describe_log_dirs", 5, topics=[])["results"] if d["is_cordoned"]]


def layout(m, topic, create=True):
    """(partitions, replicas)"""
    def partitions():
        return ask(m, "metadata", 8, topics=[dict(name=topic)], allow_auto_topic_creation=create)["topics"][0]["partitions"]
    found = until(partitions, 20)
    return len(found), found and len(found[0]["replica_nodes"])


def create(m, topic, partitions=-1, replicas=-1, **options):
    topics = [dict(name=topic, num_partitions=partitions, replication_factor=replicas)]
    return errors(ask(m, "create_topics", 4, topics=topics, timeout_ms=30000, **options))


def test_auto_creation(running, check):
    with running("auto_creation", ["num.partitions=3", "default.replication.factor=3"],
                 ["num.partitions=4", "default.replication.factor=2"], ["num.partitions=1"], []) as c:
        check.equal("an auto-created topic has the broker's partitions and replicas", layout(c[2], "a"), (4, 2))
        check.equal("each key counts by itself, even with its default value", layout(c[3], "b"), (1, 3))
        check.equal("a broker that sets neither leaves both to the controller", layout(c[4], "c"), (3, 3))
        check.equal("CreateTopics uses the controller's defaults", (create(c[2], "d"), layout(c[2], "d", False)), (set(), (3, 3)))


def test_invalid_default_replication_factor(running, check):
    with running("no_replicas", ["default.replication.factor=0"], []) as c:
        check.equal("a default of 0 replicas is refused", create(c[2], "a"), {INVALID_REPLICATION_FACTOR})


def test_connection_limit_of_zero(running, check):
    with running("no_connections", [], []) as c:
        both = resource(2, "max.connections.per.ip", "0")
        both["configs"].append(dict(name="log.retention.ms", value="7000000"))
        assert not errors(ask(c[1], "incremental_alter_configs", 1, resources=[both]))
        assert until(lambda: value_of(c[2], "log.retention.ms") == "7000000", 20)
        check.equal("a limit of 0 without overrides does not lock clients out", create(c[2], "a"), set())


def test_cordon(running, check):
    with running("cordon", [], []) as c:
        broker, (a, b) = c[2], c[2].dirs
        changed(check, "one directory of a broker can be cordoned", broker, 2, CORDONED, a)
        check.equal("DescribeLogDirs shows it", cordoned(broker), [a])
        assert create(broker, "t", 4, 1) == set()
        with broker.conn() as conn:
            assert conn.wait_leader("t", 4)
        dirs = ask(broker, "describe_log_dirs", 5, topics=[dict(topic="t", partitions=[0, 1, 2, 3])])["results"]
        check.equal("new replicas avoid it", [sum(len(t["partitions"]) for t in d["topics"]) for d in dirs], [0, 4])
        move = ask(broker, "alter_replica_log_dirs", 2, dirs=[dict(path=a, topics=[dict(name="t", partitions=[0])])])
        check.equal("no replica moves into it", errors(move), {INVALID_REPLICA_ASSIGNMENT})
        for api in "incremental_alter_configs", "alter_configs":
            refused(check, f"{api} refuses the controller's directory", alter(broker, 2, CORDONED, c[1].data, api=api),
                    INVALID_REQUEST, "Missing entries : " + c[1].data)
        refused(check, "APPEND is checked too", alter(broker, 2, CORDONED, "/nowhere", APPEND), INVALID_REQUEST, "/nowhere")
        refused(check, "a controller listener cannot cordon more", alter(c[1], 2, CORDONED, b), INVALID_CONFIG, "subset")
        changed(check, "APPEND cordons the second directory", broker, 2, CORDONED, b, APPEND, f"{a},{b}")
        check.equal("the broker then gets no new partitions",
                    until(lambda: create(broker, "u", validate_only=True) == {INVALID_REPLICATION_FACTOR}, 20), True)
        check.equal("a controller listener can uncordon one", alter(c[1], 2, CORDONED, b), (0, None))
        check.equal("and the broker gets partitions again", until(lambda: create(broker, "u") == set(), 20), True)


def test_cordon_needs_metadata_version(running, check):
    with running("old_metadata", [], [CORDONED + "=*"], release="4.2") as c:
        refused(check, "metadata.version 4.2 cannot cordon", alter(c[2], 2, CORDONED, "*"), INVALID_CONFIG, "4.3-IV0")
        check.equal("and ignores the file's cordon", (cordoned(c[2]), create(c[2], "t")), ([], set()))
        assert not errors(ask(c[2], "update_features", 1, feature_updates=[dict(feature="metadata.version", max_version_level=METADATA_4_3)]))
        check.equal("until it is upgraded", until(lambda: cordoned(c[2]) == c[2].dirs
                                                  and create(c[2], "u", validate_only=True) == {INVALID_REPLICATION_FACTOR}, 20), True)


def test_broker_configs(running, check):
    with running("broker_configs", ["log.retention.ms=1000000", "log.retention.bytes=-1", "log.cleanup.policy=compact"],
                 ["num.io.threads=32", "log.retention.ms=9000000", "log.retention.bytes=5000000",
                  "max.connections.per.ip.overrides=127.0.0.1:100,127.0.0.2:100"]) as c:
        broker = c[2]
        for name, scope in (2, "one broker"), ("", "all brokers"):
            def tried(key, value):
                return alter(broker, name, key, value, validate_only=True)
            check.equal(f"{scope}: threads may double from the broker's count", tried("num.io.threads", "64"), (0, None))
            refused(check, f"{scope}: but not fall below its half", tried("num.io.threads", "9"), INVALID_REQUEST, "current value 32")
            check.equal(f"{scope}: local retention may reach the broker's retention", tried("log.local.retention.ms", "9000000"), (0, None))
            refused(check, f"{scope}: but not exceed it", tried("log.local.retention.bytes", "5000001"), INVALID_REQUEST, "5000000")
            check.equal(f"{scope}: the broker's overrides allow a limit of 0", tried("max.connections.per.ip", "0"), (0, None))
        check.equal("AlterConfigs can repeat the broker's listeners",
                    alter(broker, 2, "listeners", f"PLAINTEXT://{broker.addr}:{BROKER}", api="alter_configs"), (0, None))
        refused(check, "but cannot change them", alter(broker, 2, "listeners", f"PLAINTEXT://{broker.addr}:1"), INVALID_REQUEST, "restart")
        changed(check, "a broker's threads double once", broker, 2, "num.io.threads", "64")
        changed(check, "and again", broker, 2, "num.io.threads", "128")
        changed(check, "APPEND does not add the default policy, delete", broker, 2, "log.cleanup.policy", "compact", APPEND)
        check.equal("a controller listener does not compare with its own threads", alter(c[1], 2, "num.io.threads", "48"), (0, None))
        refused(check, "but refuses what is wrong on any node", alter(c[1], 2, "log.retention.ms", "0"), INVALID_REQUEST, "unlimited")
        assert create(broker, "t") == set()
        both = [resource("", "log.retention.ms", "soon"), resource("t", "retention.ms", "5", type=TOPIC)]
        check.equal("a malformed value fails only its resource",
                    [r["error_code"] for r in ask(broker, "incremental_alter_configs", 1, resources=both)["responses"]], [INVALID_REQUEST, 0])


def test_authorization(running, check):
    acls = [rules_lib.AUTHORIZER[1], "allow.everyone.if.no.acl.found=true"]
    with running("authorization", acls, acls) as c:
        refused(check, "the broker checks a change by a user who is no super user", alter(c[2], 2, CORDONED, "/nowhere"), INVALID_REQUEST, "/nowhere")
        refused(check, "but leaves a super user's key to the controller", alter(c[2], 2, "listeners", "PLAINTEXT://:1"),
                CLUSTER_AUTHORIZATION_FAILED, "super user")
        cluster_action = dict(resource_type=4, resource_name="kafka-cluster", resource_pattern_type=3, principal="User:*", host="*",
                              operation=9, permission_type=rules_lib.ALLOW)
        assert not errors(ask(c[2], "create_acls", 2, creations=[cluster_action]))
        check.equal("without AlterConfigs, a user learns nothing about the broker's directories",
                    until(lambda: alter(c[2], 2, CORDONED, "/nowhere") == (CLUSTER_AUTHORIZATION_FAILED, None), 20), True)


def producer_id(m):
    got = ask(m, "init_producer_id", 1, transactional_id=None, transaction_timeout_ms=1000)
    return None if got["error_code"] else [got["producer_id"]]


def test_first_producer_id(running, check):
    with running("first_producer_id", [], [], [], []) as c:
        check.equal("the cluster's first producer gets the ID 0 from any broker", until(lambda: producer_id(c[4]), 20), [0])
        for round in range(3):  # each is a round trip from every broker to the controller
            for m in c.brokers():
                assert create(m, f"t{round}-{m.id}") == set()
        check.equal("the other brokers then have blocks before a producer asks",
                    {(producer_id(m) or [None])[0] for m in c.brokers()}, {1, 1000, 2000})


def test_scram_users_on_a_controller_listener(running, check):
    with running("scram_users", [], []) as c:
        user = dict(name="alice", mechanism=1, iterations=4096, salt=b"salt", salted_password=bytes(32))
        assert not errors(ask(c[1], "alter_user_scram_credentials", 0, deletions=[], upsertions=[user]))
        check.equal("a controller describes the users that it has stored",
                    [r["user"] for r in ask(c[1], "describe_user_scram_credentials", 0, users=None)["results"]], ["alice"])


def test_upgrade_through_a_controller(running, check):
    with running("no_controller_registration", [], [], release="3.6") as c:
        command = [ROOKERY, "features", "--bootstrap-controller", f"{c[1].addr}:{CONTROLLER}", "upgrade", "--release-version", "3.7"]
        done = subprocess.run(command, capture_output=True, text=True)
        check("a controller serves our commands before metadata.version 3.7", done.returncode == 0, done.stderr)
