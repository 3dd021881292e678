"""A rookery broker whose only controller goes to Apache Kafka and back."""
from pathlib import Path

import pytest

from cluster import ROOKERY, sh
from raw import batch
from sites import Result
from tenants_lib import POLICY_VIOLATION, TOPIC_DENIED, connect, describe, doctor, expect, must, run, start
from tiers import alter
from waiting import until

BROKER_CONFIG = 4


def definition():
    return {key: value for key, value in describe("shop").items() if key in ("prefix", "members", "limits", "policy")}


def snapshot_has(node, *texts):
    newest = max(Path(node.data).glob("__cluster_metadata-0/*.checkpoint")).read_bytes()
    return all(text in newest for text in texts)


def produce(node, topic):
    with connect(node, "alice") as c:
        return c.produce(topic, batch([b"x" * 2000]))[0]


@pytest.mark.long
@pytest.mark.time_limit(550)
def test_kafka_controller(kafka_libs, namespace, scratch, check):
    cluster = start(scratch, 1, "metadata.log.max.record.bytes.between.snapshots=1000")
    node = cluster[1]
    must("tenants --create --tenant shop --user alice --client-configs clients --max-storage 1000 --policy partitions.max=2")
    assert cluster.create("shop.t", 1, 1) == cluster.create("other", 1, 1) == 0
    before = definition()
    assert until(lambda: produce(node, "shop.t") == POLICY_VIOLATION) and node.term() == 0
    sh(ROOKERY, "storage", "give-back", "-c", node.properties)
    node.kind = "kafka"
    assert cluster.start(300) and cluster.in_sync(["shop.t"], 1), node.words()
    check.equal("Kafka applies the ACLs and ignores the limit", (produce(node, "shop.t"), produce(node, "other")), (0, TOPIC_DENIED))
    check.says("the command refuses a cluster of only Kafka", run("tenants --create --tenant b"), 1, "runs Apache Kafka")
    with node.conn(60) as c:
        assert alter(c, "", "rookery.tenant.shop.junk=1", BROKER_CONFIG)[0] == 0
    expect(check, "Kafka's snapshot has the tenant", until(lambda: snapshot_has(node, b"tenant.shop.junk", b"tenant.shop.prefix", b"policy.tenant-shop")))

    broker = cluster.add("rookery", "broker")
    broker.key = cluster.keys.give("node2", broker.addr)
    broker.format()
    config = Path(broker.properties)  # the running controller knows only node 1's credentials
    config.write_text(config.read_text().replace('username="node2" password="node2', 'username="node1" password="node1'))
    assert broker.start(120) and cluster.whole(), broker.words()
    check.equal("a new rookery broker gets the tenant from Kafka's controller", definition(), before)
    for options in "--list", "--create --tenant bank --user carol":
        check.says(f"{options} warns about Kafka's broker", run("tenants " + options), 0, "Warning", "broker 1 runs Apache Kafka")
    check.says("the doctor finds Kafka's broker", doctor(), 1, "broker 1 runs Apache Kafka")

    cluster.term()
    node.kind = "rookery"
    assert cluster.start(), node.words()
    check.equal("the tenant is unchanged under rookery's controller", definition(), before)
    expect(check, "its limit applies again", until(lambda: produce(node, "shop.t") == POLICY_VIOLATION, 30))
    expect(check, "--describe, the doctor and the log report the key that Kafka accepted",
           "junk" in describe("shop")["problem"] and doctor().has(1, "junk") and "junk" in node.words(), Result.all[-1])
    must("tenants --delete --tenant shop")
    expect(check, "--delete removes that key too", "shop" not in (got := must("configs --describe --entity-type brokers --entity-default")), got)
