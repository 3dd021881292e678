"""The section "From Redpanda" of doc/migration.md, with rookery nodes behind the proxy of redpanda.py as the old cluster."""
import json
import re

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from migration_sites import start_sites
from redpanda import CLUSTER_ID
from test_migration import MANUAL, Migration, log_bytes
from waiting import until

SECTION = MANUAL.partition("\n## From Redpanda\n")[2]
SETTINGS = re.search(r"```properties\n(.*?)```", SECTION, re.S)[1]
FOREVER = "9223372036854"


def create(site, topic, **configs):
    site.admin.create_topics([NewTopic(topic, 1, 3, config={k.replace("_", "."): v for k, v in configs.items()})])[topic].result(120)


def produce(site, topic, *values, producer=None):
    """A value's first letter is its key. Returns the offsets. Each record is a batch."""
    producer, offsets = producer or Producer(site.settings("admin")), []
    for value in values:
        producer.produce(topic, value, value[0], on_delivery=lambda error, message: offsets.append(error or message.offset()))
        assert producer.flush(120) == 0 and isinstance(offsets[-1], int), offsets
    return offsets


def transactional(site, name):
    producer = Producer({**site.settings("admin"), "transactional.id": name, "transaction.timeout.ms": 600000})
    producer.init_transactions()
    return producer


def read(site, topic):
    """[(offset, value)] of the committed records."""
    consumer, found = Consumer({**site.settings("admin"), "group.id": "none", "enable.auto.commit": False, "enable.partition.eof": True}), []
    consumer.assign([TopicPartition(topic, 0, 0)])
    while (message := consumer.poll(120)) is not None and not message.error():
        found.append((message.offset(), message.value().decode()))
    consumer.close()
    assert message is not None and message.error().code() == KafkaError._PARTITION_EOF, message and message.error()
    return found


class FromRedpanda(Migration):
    more_settings = SETTINGS

    def prepare_source(self):
        super().prepare_source()
        create(self.old, "_schemas", cleanup_policy="compact")
        create(self.old, "_redpanda.audit_log")
        produce(self.old, "_schemas", "a schema")

    def source_log(self, partition):
        return self.old.proxy.served(None, super().source_log(partition))


@pytest.mark.time_limit(850)
@pytest.mark.parametrize("release", ["26.2", "24.3"])
def test_migration(release, kafka_libs, namespace, scratch, check):
    migration = FromRedpanda(scratch, check, "redpanda-" + release)
    old, new = migration.old, migration.new
    migration.mirror_under_load()
    migration.cut_over()
    check("the mirror has recorded Redpanda's cluster ID", CLUSTER_ID in migration.step("--describe"))
    check.equal("_schemas is copied", read(new, "_schemas"), [(0, "a schema")])
    check("Redpanda's own topics are not", "_redpanda.audit_log" not in new.metadata("topics"))
    migration.move_applications()
    migration.compare_logs()
    check("the transactions have left gaps in the offsets", len(migration.source_log("payments-0")) < len(log_bytes(old.nodes[2], "payments-0")))
    check.equal("no gap is logged as a fault", [m.id for m in new.nodes.members if "has no records at" in m.words()], [])
    check.equal("nobody has sent a request that Redpanda does not serve", old.proxy.refused, set())


class Sites:
    """A mirror without topics, whose user may do everything at the source."""

    def __init__(self, folder):
        self.old, self.new = start_sites(folder, "redpanda-26.2")
        with open("old.properties", "w") as f:
            f.write(open(self.old.properties("admin")).read() + "sync.acls.enabled=true\n")
        self.mirror("--create", "--mirror-config", "old.properties")

    def mirror(self, *argv):
        return self.new.run("cluster-mirrors", "--mirror", "old", *argv)

    def describe(self):
        return json.loads(self.mirror("--describe", "--json"))["mirrors"][0]

    def partition(self, topic):
        return next(t for t in self.describe()["topics"] if t["name"] == topic)["partitions"][0]

    def problems(self, kind):
        return {p["subject"]: p["message"] for p in self.describe()["problems"] if p["kind"] == kind}

    def reaches(self, topic, end):
        """False if the partition fails first."""
        def settled():
            p = self.partition(topic)
            return p["state"] == "FAILED" or (p["state"], p["log_end_offset"]) == ("MIRRORING", end)
        return until(settled, pause=0.2) and self.partition(topic)["state"] != "FAILED"

    def cut_over(self, topic, *options):
        return self.mirror("--stop", "--planned", "--quiet-period", "1", "--topics", topic, *options)


@pytest.fixture
def sites(namespace, scratch):
    return Sites(scratch)


def test_configs(sites, check):
    create(sites.old, "tuned", retention_ms="5000000")
    sites.old.proxy.overrides["tuned"] = {"segment.ms": "-1", "write.caching": "disabled", "redpanda.remote.write": "true", "flush.bytes": "1"}
    sites.mirror("--start", "--topics", "tuned")
    named = until(lambda: sites.problems("config").get("tuned"), pause=0.2)
    check("only the configs that rookery lacks are reported", "here: flush.bytes, redpanda.remote.write. " in named, named)
    sites.cut_over("tuned")
    configs = dict(re.findall(r"^ +([\w.]+)=(\S*)", sites.new.run("configs", "--describe", "--topic", "tuned"), re.M))
    check.equal("they do not block the cut-over, and the others keep their meaning", configs, {
        "retention.ms": "5000000", "delete.retention.ms": FOREVER, "segment.ms": FOREVER, "write.caching": "false", "max.message.bytes": "1048576"})


@pytest.mark.parametrize("principal", ["RedpandaRole:temps", "Group:temps"])
def test_members(principal, sites, check):
    """Everybody may read the topic, except the members of a role or a group."""
    def acls():
        return sorted(re.findall(r"principal=(\S+), .*permissionType=(\w+)", sites.new.run("acls", "--list", "--topic", "wages")))
    create(sites.old, "wages")
    sites.old.run("acls", "--add", "--allow-principal", "User:*", "--deny-principal", principal, "--operation", "Read", "--topic", "wages")
    sites.mirror("--start", "--topics", "wages")
    until(lambda: (principal, "DENY") in acls(), pause=0.2)
    check("the DENY is reported", until(lambda: any(principal in s + m and "no ALLOW is copied" in m for s, m in sites.problems("acl").items()), 40, 0.2))
    check.equal("the ALLOW is held back", acls(), [(principal, "DENY")])
    sites.new.run("acls", "--add", "--deny-principal", "User:temp", "--operation", "Read", "--topic", "wages")
    sites.mirror("--alter", "--add-config", re.search(r"`(acls.exclude=.*?)`", SECTION)[1].replace("RedpandaRole", principal.split(":")[0]))
    check("after the manual's steps, it is copied", until(lambda: ("User:*", "ALLOW") in acls(), pause=0.2), f"{acls()}")


def test_cleaned_transactions(sites, check):
    """The source compacts two transactions of which the mirror has only the beginning."""
    old = sites.old
    create(old, "state", cleanup_policy="compact")
    commits, aborts = transactional(old, "commits"), transactional(old, "aborts")
    aborts.begin_transaction()
    commits.begin_transaction()
    aborted, committed = produce(old, "state", "x1", producer=aborts), produce(old, "state", "a1", producer=commits)
    sites.mirror("--start", "--topics", "state")
    assert sites.reaches("state", committed[0] + 1)
    sites.mirror("--pause", "--topics", "state")
    assert until(lambda: sites.partition("state")["state"] == "PAUSED")
    aborted += produce(old, "state", "y1", producer=aborts)
    committed += produce(old, "state", "b1", producer=commits)
    aborts.abort_transaction()
    commits.commit_transaction()
    end = committed[1] + 3
    old.proxy.cleaned["state"] = end, aborted
    sites.mirror("--resume", "--topics", "state")
    assert check("the cleaned batch counts as the one that was copied", sites.reaches("state", end), f"{sites.partition('state')}")
    sites.cut_over("state")
    check.equal("only the committed records are read", read(sites.new, "state"), list(zip(committed, ["a1", "b1"])))


def test_compaction_here(sites, check):
    """The source's delete.retention.ms is -1, which Kafka does not allow."""
    create(sites.old, "prices", cleanup_policy="compact")
    sites.old.proxy.overrides["prices"] = {"segment.ms": "1", "min.cleanable.dirty.ratio": "0"}
    sites.mirror("--start", "--topics", "prices")
    for value in "a1", "a2", "b1":
        assert sites.reaches("prices", produce(sites.old, "prices", value)[0] + 1)
    check("the copy is compacted", until(lambda: read(sites.new, "prices") == [(1, "a2"), (2, "b1")], 90, 1))


def test_removed_end(sites, check):
    """Compaction has removed the last batch, and Redpanda does not return the placeholder that it leaves."""
    create(sites.old, "quiet", cleanup_policy="compact")
    produce(sites.old, "quiet", "a1", "b1")
    sites.old.proxy.cleaned["quiet"] = 2, [1]
    sites.mirror("--start", "--topics", "quiet")
    assert sites.reaches("quiet", 1)
    with pytest.raises(OSError, match="does not end at the source's offset"):
        sites.cut_over("quiet", "--timeout", "5")
    produce(sites.old, "quiet", "c1")
    sites.cut_over("quiet")
    check.equal("one more record lets the cut-over succeed", read(sites.new, "quiet"), [(0, "a1"), (2, "c1")])


def test_gaps_survive(sites, check):
    """The topic is not compacted, so a gap could be taken for damage."""
    create(sites.old, "ledger")
    producer, written = transactional(sites.old, "ledger"), []
    sites.mirror("--start", "--topics", "ledger")
    for value in "abcde":
        producer.begin_transaction()
        written.append((produce(sites.old, "ledger", value, producer=producer)[0], value))
        producer.commit_transaction()
    check.equal("each transaction takes three offsets", [offset for offset, _ in written], [1, 4, 7, 10, 13])
    sites.cut_over("ledger")
    for m in sites.new.nodes.members:
        m.kill()
    for m in sites.new.nodes.members:
        m.start()
    assert sites.new.nodes.in_sync(["ledger"])
    check.equal("the records survive a crash of all nodes", read(sites.new, "ledger"), written)
    check.equal("the next record follows the last marker", produce(sites.new, "ledger", "f"), [15])
    check.equal("no node logs an error", [line for m in sites.new.nodes.members for line in m.errors()], [])
