"""The commands and settings of doc/migration.md move running Java and librdkafka applications to three rookery nodes."""
import collections
import glob
import json
import re
import shlex
import subprocess
import time

import pytest
from confluent_kafka import ConsumerGroupTopicPartitions, Producer
from confluent_kafka.admin import NewTopic

from cluster import INTEROP, ROOKERY, ROOT, sh
from guarded import secret
from migration_apps import PARTITIONS, Java, Librdkafka
from migration_sites import start_sites
from waiting import until

MANUAL = open(f"{ROOT}/doc/migration.md").read()
TOPICS = "orders", "payments"
SHARES = "share", "share-drained"


def committed(site, group):
    result = site.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])[group].result(60)
    return {(p.topic, p.partition): (p.offset, p.leader_epoch) for p in result.topic_partitions}


def by_stream(values):
    streams = collections.defaultdict(list)
    for value in values:
        streams[value.split(":")[0]].append(value)
    return streams


def log_bytes(member, partition):
    return b"".join(open(path, "rb").read() for path in sorted(glob.glob(f"{member.data}/{partition}/*.log")))


class Migration:
    """The old and the new cluster, and the applications that move."""
    more_settings = ""  # for the mirror's file

    def __init__(self, folder, check, source):
        self.check = check
        self.old, self.new = start_sites(folder, source)
        self.shares = SHARES if source in ("kafka", "rookery") else ()
        self.prepare_source()
        self.java, self.librdkafka = Java(folder), Librdkafka()
        self.producers = [(app, role) for app in (self.java, self.librdkafka) for role in ("idempotent", "transactional")]
        self.consumers = [(self.java, "consumer"), (self.librdkafka, "consumer")]
        self.began = time.monotonic()

    def manual(self, verb, *more):
        """Runs the manual's command with that verb: (exit status, output)."""
        line, = re.findall(rf"^ *rookery (cluster-mirrors .*{verb} .*)$", MANUAL, re.M)
        got = subprocess.run([ROOKERY, *shlex.split(line.replace("new1", self.new.nodes[1].addr)), *self.new.nodes.admin, *more], capture_output=True, text=True)
        with open("commands.log", "a") as log:
            print("$", line, *more, "\n" + got.stdout + got.stderr, file=log)
        return got.returncode, got.stdout + got.stderr

    def step(self, verb):
        code, output = self.manual(verb)
        assert self.check(f"{verb} succeeds", code == 0, output if code else "")
        return output

    def describe(self):
        return json.loads(self.new.run("cluster-mirrors", "--describe", "--json"))["mirrors"][0]

    def partitions(self, *topics):
        return [p for t in self.describe()["topics"] if t["name"] in topics for p in t["partitions"]]

    def failures(self):
        return [f"{app.name} {text}" for app in (self.java, self.librdkafka) for text in app.values["failed"]]

    def progress(self, roles, records=3000):
        goals = [(app, role, len(app.values[role]) + records) for app, role in roles]

        def behind():
            return [f"{app.name} {role}" for app, role, goal in goals if len(app.values[role]) < goal]
        assert until(lambda: not behind() or self.failures(), 240) and not self.failures(), self.failures() or f"no progress: {behind()}"

    def prepare_source(self):
        """Broker 1 leads every partition, so that its restart raises every leader epoch."""
        others = [m.id for m in self.old.nodes.members[1:]]
        assignment = [[1, *others[::-1 if p % 2 else 1]] for p in range(PARTITIONS)]
        for made in self.old.admin.create_topics([NewTopic(t, PARTITIONS, replica_assignment=assignment, config={"retention.ms": "987654321"}) for t in TOPICS]).values():
            made.result(120)
        if not self.old.secured:
            return
        for user in "mirror", "app":
            self.old.add_user(user)
        self.old.allow("app", "Read Write", "--topic", "orders", "--topic", "payments")
        self.old.allow("app", "Read", "--group", "app-", "--resource-pattern-type", "prefixed")
        self.old.allow("app", "Write", "--transactional-id", "app-", "--resource-pattern-type", "prefixed")
        self.old.allow("mirror", "Read DescribeConfigs", "--topic", "*")
        self.old.allow("mirror", "Describe", "--group", "*", "--cluster")
        for role in self.shares:
            self.old.run("configs", "--alter", "--group", "app-" + role, "--add-config", "share.auto.offset.reset=earliest")

    def create_mirror(self):
        settings = "".join(re.findall(r"```properties\n(.*?)```", MANUAL, re.S)[:1 + self.old.secured]).replace("old1", self.old.hosts[0])
        if self.old.secured:
            settings = settings.replace("/etc/rookery/old-ca.pem", self.old.nodes.keys.ca).replace("...", secret("mirror"))
        with open("old.properties", "w") as f:
            f.write(settings + self.more_settings)
        output = self.step("--create")
        if self.old.secured:
            self.check("--create lists the missing users", re.search(r"\bapp\b", output) and "writer" not in output)
            self.new.add_user("app")
        self.step("--start")
        self.check("topic configs are copied", "retention.ms=987654321" in self.new.run("configs", "--describe", "--topic", "orders"))

    def restart_source_leader(self):
        """Broker 1 is also the mirror's only bootstrap server."""
        def in_sync():
            found = [p for t in self.old.metadata("topics").values() for p in t.partitions.values()]
            return found and all(len(p.isrs) == len(p.replicas) for p in found)
        assert until(in_sync, 240)
        self.old.nodes[1].term()
        self.progress(self.producers + self.consumers)
        ends = [p["log_end_offset"] for p in self.partitions(*TOPICS)]
        self.check("the mirror follows the source's new leaders",
                   until(lambda: all(p["log_end_offset"] > end for p, end in zip(self.partitions(*TOPICS), ends))))
        self.old.nodes[1].start()
        assert until(in_sync, 240)

    def old_formats(self):
        topics = {"magic0": "0.9.0", "magic1": "0.10.2"}
        for made in self.old.admin.create_topics([NewTopic(t, 1, 1, config={"message.format.version": v}) for t, v in topics.items()]).values():
            made.result(120)
        producer = Producer(self.old.settings("app"))
        for topic in topics:
            producer.produce(topic, "x")
        assert producer.flush(120) == 0
        until(lambda: [p["state"] for p in self.partitions(*topics)] == ["FAILED"] * 2)
        found = self.partitions(*topics)
        self.check("new topics with pre-0.11 batches fail, and say why",
                   len(found) == 2 and all(p["state"] == "FAILED" and "0.11" in p["message"] and p["log_end_offset"] == 0 for p in found), f"{[p['message'] for p in found]}")
        self.new.run("cluster-mirrors", "--stop", "--mirror", "old", "--topics", "magic.*")
        self.check("after their stop, the records that stay behind are reported",
                   until(lambda: {p["subject"] for p in self.describe()["problems"] if p["kind"] == "source_ahead"} == set(topics)))
        for deleted in self.old.admin.delete_topics(list(topics)).values():
            deleted.result(120)
        self.new.run("topics", "--delete", "--topic", "magic.*")

    def cut_over(self):
        healthy = until(lambda: [p["state"] for p in self.partitions(*TOPICS)] == ["MIRRORING"] * 2 * PARTITIONS
                        and all(p["kind"] == "acl" and p["subject"].endswith(";User:mirror") for p in self.describe()["problems"]))
        output = self.step("--describe")
        self.check("every partition is MIRRORING, and only the wildcards of the mirror's user are held back", healthy, "" if healthy else output)
        self.check("the cut-over refuses while the applications run",
                   self.manual("--stop", "--timeout", "3")[0] == 1 and all(p["state"] != "STOPPED" for p in self.partitions(*TOPICS)))
        assert until(lambda: all((epoch or 0) > 0 for _, epoch in committed(self.old, "app-java").values()), 240), "Java lags behind the restart"
        # Unlike in the manual, the consumers stop first. Their offsets are then at neither end of the log.
        for app, role in self.consumers:
            if role != "share-drained":
                app.stop(role)
        self.progress(self.producers)
        for app, role in self.producers:
            app.stop(role)
        print(f"# the producers committed {sum(len(app.values[role]) for app, role in self.producers) / (time.monotonic() - self.began):.0f} records a second", flush=True)
        if self.shares:
            self.old.allow("mirror", "ClusterAction", "--cluster")
            assert until(lambda: len(self.java.values["share-drained"]) >= len(self.java.values["idempotent"]) + len(self.librdkafka.values["idempotent"]), 240)
            self.java.stop("share-drained")
        output = self.step("--stop")
        self.check("the cut-over announces no redelivery", "redelivery" not in output, output if "redelivery" in output else "")
        for group in "app-java", "app-librdkafka":
            there, here = committed(self.old, group), committed(self.new, group)
            self.check(f"{group} has the same offsets and leader epochs",
                       there == here and len(there) == 2 * PARTITIONS, "" if there == here else f"{there} {here}")
        epochs = [epoch or 0 for _, epoch in committed(self.new, "app-java").values()]
        self.check("Java's committed leader epochs are above 0", min(epochs) > 0, f"{epochs}")
        if self.old.secured:
            there, here = (sorted(site.run("acls", "--list", "--principal", "User:app").splitlines()) for site in (self.old, self.new))
            self.check("the application's ACLs are copied",
                       there == here and sum("operation=" in line for line in here) == 6, "" if there == here else f"{here}")
            self.check_share_offsets()

    def check_share_offsets(self):
        """One group has a backlog, so the mirror reads its state. The other has no lag."""
        def total(site, group):
            rows = map(str.split, site.run("share-groups", "--describe", "--group", group).splitlines())
            return sum(int(row[3]) for row in rows if row[:2] == [group, "orders"])
        for role in self.shares:
            there, here, read = total(self.old, "app-" + role), total(self.new, "app-" + role), len(self.java.values[role])
            self.check(f"app-{role} starts after its acknowledged records",
                       here == read, f"{read} acknowledged; the start offsets add up to {there} there, {here} here")

    def check_delivery(self, when):
        for app, role in self.consumers:
            sent = [v for producer, kind in self.producers if role not in SHARES or kind == "idempotent" for v in producer.values[kind]]
            until(lambda: set(app.values[role]) >= set(sent) or self.failures())
            read = list(app.values[role])
            self.check(f"{when}, {app.name}'s {role} group has read each record once",
                       sorted(read) == sorted(sent) if role in SHARES else by_stream(read) == by_stream(sent),
                       f"{len(sent)} committed, {len(set(sent) - set(read))} lost, {len(read) - len(set(read))} repeated, {len(set(read) - set(sent))} aborted")

    def source_log(self, partition):
        return log_bytes(self.old.nodes[2], partition)

    def compare_logs(self):
        self.check("the new nodes stop cleanly", self.new.nodes.term() == [0] * 3)
        for partition in (f"{t}-{p}" for t in TOPICS for p in range(PARTITIONS)):
            original = self.source_log(partition)
            copies = [copy for m in self.new.nodes.members if (copy := log_bytes(m, partition))]
            self.check(f"every replica of {partition} begins with the source's bytes",
                       original and len(copies) >= 2 and all(copy.startswith(original) and copy != original for copy in copies), f"{len(copies)} x {len(original)} bytes")

    def mirror_under_load(self):
        for app, role in self.producers + self.consumers:
            app.start(role, self.old)
        self.progress(self.producers + self.consumers)
        self.create_mirror()
        self.restart_source_leader()
        if self.old.secured:
            for role in self.shares:  # not earlier: a change of leader may redeliver a share group's records
                self.consumers.append((self.java, role))
                self.java.start(role, self.old)
        else:
            self.old_formats()
        self.progress(self.producers + self.consumers)

    def move_applications(self):
        self.old.nodes.term()
        for app, role in self.consumers:
            app.start(role, self.new)
        self.check_delivery("before any new write")
        for app, role in self.producers:
            app.start(role, self.new)
        self.progress(self.producers)
        self.step("--delete")
        self.progress(self.producers)
        for app, role in self.producers:
            app.stop(role)
        self.check_delivery("at the end")
        for app, role in self.consumers:
            app.stop(role)
        self.check("no application failed", not self.failures(), "; ".join(self.failures()))


@pytest.fixture(scope="session", params=["2.1.1", "2.8.2", "kafka", "rookery"])
def source(request, kafka_libs):
    """Two brokers of an old Kafka release with ZooKeeper, or three nodes with SASL_SSL and ACLs, which the destination then has too."""
    if request.param.startswith("2."):
        sh(f"{INTEROP}/kafka/fetch-legacy", request.param)
    return request.param


@pytest.mark.time_limit(1150)
def test_migration(source, namespace, scratch, check):
    migration = Migration(scratch, check, source)
    migration.mirror_under_load()
    migration.cut_over()
    migration.move_applications()
    migration.compare_logs()
