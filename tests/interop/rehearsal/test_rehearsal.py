"""The rehearsal: a cluster shaped like production runs real clients through faults. See README.md."""
import contextlib
import gc
import json
import os
import random
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

import applications
import audit
import growth
import summary
from client_process import java_command
from hardware import round_trip_ms
from history import History, event_of
from production import EXPIRY_S, RETENTION_S, SCALED, Production
from standby import Standby
from waiting import until

STREAMS = "events", "metrics", "archive", "history"
PERMANENT = "archive", "history"
MIRRORED = "history", "orders", "visits"
TIERED = {"remote_storage_enable": "true", "local_retention_bytes": 1}
COMPACTED = "orders", "counts"
# The classic group reads the quiet partitions. A consumer group that is empty for a moment loses its old offsets, as in Kafka.
GROUPS = {"classic": ["events", "archive", "history"], "consumer": ["metrics"], "share": ["jobs"]}
INTERNAL = "__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata"
FAULTS = {
    "crowd of clients": Production.crowd,
    "rolling restart": Production.rolling_restart,
    "kill -9, active controller": Production.kill_controller,
    "power failure, one node": lambda cluster: cluster.power_failure(random.choice(cluster.members)),
    "hung disk, active controller": Production.hang_controller_disk,
    "full disk, one node": lambda cluster: cluster.fill_disk(random.choice(cluster.members)),
    "removed files, one node": lambda cluster: cluster.remove_files(random.choice(cluster.members)),
}


def topics_of(partitions):
    """The archive has the quietest partitions. It keeps everything, so the final comparison covers every fault.

    Its index is sparse, because the bounded index buffers of quiet partitions would take days to fill, and hide a leak."""
    busy = max(1, partitions // 5)
    return {"events": (busy, {}), "metrics": (busy, {}),
            "archive": (partitions - 2 * busy, {"retention_ms": -1, "segment_ms": 1 << 40, "segment_bytes": 1 << 30, "index_interval_bytes": 1 << 20}),
            "history": (6, {**TIERED, "retention_ms": -1}),
            "orders": (6, {"cleanup_policy": "compact", "min_compaction_lag_ms": RETENTION_S * 1000}),  # the counter needs every order
            "counts": (24, {"cleanup_policy": "compact"}), "jobs": (6, {}), "visits": (3, TIERED)}


def committed_offsets(node, group):
    response = until(lambda: not (r := node.ask("offset_fetch", 7, group_id=group, topics=None))["error_code"] and r)
    return {(t["name"], p["partition_index"]): p["committed_offset"] for t in response["topics"] for p in t["partitions"]}


def tiering(cluster, column):
    """The sum of a column over the partitions of the topic `history`."""
    header, *rows = map(str.split, cluster.must("tiered-storage", "--describe", "--topics", "history").splitlines())
    return sum(int(row[header.index(column)]) for row in rows if row[:1] == ["history"])


class Rehearsal:
    def __init__(self, check, topics, fs, gigabytes=4, settings=SCALED, store="directory"):
        self.check, self.topics = check, topics
        self.streams = {name: topics[name][0] for name in STREAMS if name in topics}
        self.mirrored = [name for name in MIRRORED if name in topics]
        self.cluster = Production(fs, gigabytes, topics, settings, store)
        self.standby = Standby(self.cluster, self.mirrored, settings)
        self.standby.must("configs", "--alter", "--topic", "history", "--add-config", "remote.storage.enable=true,local.retention.bytes=1")
        self.nodes = [*self.cluster.members, self.standby]
        os.mkdir("clients")
        self.history, self.clients, self.phases = History(), {}, []
        self.samples = {node.host: [] for node in self.cluster.members}

    def none(self, what, violations):
        self.check(what, not violations, f"{len(violations)} violations, such as {violations[:3]}" if violations else "")

    # Clients

    def spawn(self, name, argv):
        with open(f"clients/{name}.history", "w") as history, open(f"clients/{name}.log", "w") as log:
            self.clients[name] = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=history, stderr=log)
        return self.clients[name]

    def start(self, name, function, *arguments):
        return self.spawn(name, [sys.executable, "-u", applications.__file__, function, *map(json.dumps, arguments)])

    def start_clients(self, rate, kafka_libs):
        self.cluster.must("configs", "--alter", "--group", "app-share", "--add-config", "share.auto.offset.reset=earliest")
        self.spawn("counter", [*java_command(self.cluster, kafka_libs, "clients", "Counter"), "kafka/app/client.properties"])
        for member, lifetime in (1, 1e9), (2, 25):
            self.start(f"reader-share-{member}", "share")
            for protocol in "classic", "consumer":
                self.start(f"reader-{protocol}-{member}", "consume", protocol, GROUPS[protocol], lifetime)
        self.producers = [self.start("writer-" + codec, "produce", codec, rate / len(applications.CODECS), self.streams)
                          for codec in applications.CODECS]
        self.start("writer-jobs", "produce", "none", 20, {"jobs": self.topics["jobs"][0]})
        for function in "order", "visit", "change_topics":
            self.start("writer-" + function, function)
        self.cluster.topics += INTERNAL

    def failure_of(self, name):
        return f"the client {name} failed: " + Path(f"clients/{name}.log").read_text()[-2000:]

    def stop_clients(self, prefix):
        names = [name for name in self.clients if name.startswith(prefix)]
        for name in names:
            self.clients[name].stdin.close()
        for name in names:
            assert self.clients.pop(name).wait(300) == 0, self.failure_of(name)
        self.history.update()

    # The schedule

    def run_until(self, end):
        while True:
            for name, process in self.clients.items():
                assert process.poll() is None, self.failure_of(name)
            for node in self.nodes:
                assert node.runs(), f"{node.host} has exited: {node.words()[-2000:]}"
            if (left := end - time.monotonic()) <= 0:
                return
            time.sleep(min(1, left))

    @contextlib.contextmanager
    def phase(self, name):
        print(f"# {time.strftime('%T')} {name}")
        began = time.monotonic()
        yield began
        self.phases.append((name, began, time.monotonic()))

    def suffer(self, name, fault):
        """A fault lasts until the cluster is whole and every application has caught up."""
        with self.phase(name):
            fault(self.cluster)
            self.cluster.await_recovery()
            self.await_applications()

    def await_applications(self):
        """Waits until all that has been written has been read, and the transactional producers have made a step."""
        def waiting():
            self.run_until(time.monotonic() + 0.5)
            self.history.update()
            unread[:] = audit.absent(unread, [e for e in self.history.of("read", *topics) if e.ended > since - 2 * RETENTION_S])
            return unread[:3] + [name for name, topic in writers.items() if name in self.clients
                                 and not any(e.began > since for e in self.history.events["written", topic][-1:])]

        since, topics = time.monotonic(), sum(GROUPS.values(), ["orders"])
        writers = {"writer-order": "orders", "writer-visit": "visits"}
        self.history.update()
        unread = [e for e in self.history.of("written", *topics) if e.began > since - 2 * RETENTION_S]
        assert until(lambda: not waiting(), 180), f"the applications do not catch up: {waiting()}"

    def perform(self, seconds):
        """The faults come first, so that the same processes run through a long steady phase."""
        with self.phase("start") as start:
            self.await_applications()
        for number, (name, fault) in enumerate(FAULTS.items(), 1):
            self.run_until(start + seconds * 0.2 * number / len(FAULTS))
            self.suffer(name, fault)
        with self.phase("kill -9, standby"):
            self.standby.crash()
            self.standby.await_mirroring()
        # A restarted node opens a log's files and buffers when it needs them. For quiet partitions, that would look like a leak.
        with self.phase("burst to all partitions"):
            self.start("burst", "burst", self.streams)
            self.stop_clients("burst")
        self.run_until(start + max(seconds * 0.3, EXPIRY_S))  # until then, logs and tables are still filling
        with self.phase("steady") as began:
            length = max(start + seconds - began, seconds / 3)
            for n in range(1, 41):
                self.run_until(began + length * n / 40)
                for node in self.cluster.members:
                    self.samples[node.host].append(growth.sample(node, self.producers))
        Path("samples.json").write_text(json.dumps(self.samples))
        self.history.update()
        self.check_turnover()
        # Retention stops, so that the replicas still have the records of the last fault when they are compared.
        self.cluster.must("configs", "--alter", "--broker-defaults", "--add-config", "log.retention.ms=-1")
        self.cluster.must("configs", "--alter", "--topic", "orders", "--add-config", "min.compaction.lag.ms=3600000")
        assert until(lambda: all("log.retention.ms=-1" in node.words() for node in self.cluster.members))
        self.expired_before = time.monotonic() - RETENTION_S
        self.suffer("power failure, all nodes", lambda cluster: cluster.power_failure(*cluster.members))

    # The verdict

    def check_turnover(self):
        """The scaled settings have had their effect. Otherwise the rehearsal would prove little."""
        nodes, visitors = self.cluster.members, len(self.history.of("written", "visits"))
        groups = [g["group_id"] for node in nodes for g in node.ask("list_groups", 4)["groups"]]
        ids = [t["transactional_id"] for node in nodes for t in node.ask("list_transactions", 0)["transaction_states"]]
        producers = [sum(len(p["active_producers"]) for p in node.ask("describe_producers", 0, topics=[
            {"name": "visits", "partition_indexes": range(self.topics["visits"][0])}])["topics"][0]["partitions"]) for node in nodes]
        assert all(producers) and all(any("visitor" in name for name in names) for names in (groups, ids)), "recent visitors are not listed"
        self.turnover = {
            "compactions": min(node.words(all=True).count("Compacted ") for node in nodes),
            "metadata snapshots": min(node.words(all=True).count("Metadata snapshot at") for node in nodes),
            "remote segments": min(tiering(site, "RemoteSegments") for site in (self.cluster, self.standby)),
            "offsets that are only remote": min(tiering(site, "LocalStart") for site in (self.cluster, self.standby)),
            "expired groups": visitors - sum("visitor" in name for name in groups),
            "expired transactional IDs": visitors - sum("visitor" in name for name in ids),
            "expired producer IDs": visitors - max(producers),
            "deleted topics": sum(topic.startswith("temporary-") for _, topic in self.history.events) - 1}
        for what, count in self.turnover.items():
            self.check(f"there have been {what}", count >= 3, str(count))

    def check_history(self):
        of = self.history.of
        self.none("acknowledged offsets are unique and in each producer's order", audit.out_of_order(of("written", *STREAMS, "jobs")))
        for kind, topics in GROUPS.items():
            written, read = of("written", *topics), of("read", *topics)
            self.none(f"the {kind} group has read every record and nothing else", audit.absent(written, read) + audit.absent(read, written))
        assert of("committed", *STREAMS) and of("resumed", *STREAMS) and of("accepted", "jobs") and all(of("aborted", t) for t in COMPACTED)
        self.none("no confirmed commit was forgotten", audit.forgotten_commits(of("committed", *STREAMS), of("resumed", *STREAMS)))
        self.none("the share group has accepted no record twice", audit.repeated(of("accepted", "jobs")))
        written, read = of("written", "orders"), of("read", "orders")
        self.none("each committed order was read exactly once", audit.absent(written, read) + audit.absent(read, written) + audit.repeated(read))
        self.none("each order was counted exactly once", audit.differences(audit.table(of("written", "counts")), audit.counted(written)))

    def partitions(self, topics):
        return [TopicPartition(topic, p, OFFSET_BEGINNING) for topic in topics for p in range(self.topics[topic][0])]

    def read_everything(self, topics, **where):
        consumer = Consumer(applications.config(group_id="app-audit", enable_auto_commit=False, enable_partition_eof=True, check_crcs=True,
                                                isolation_level="read_committed", auto_offset_reset="error", fetch_queue_backoff_ms=10, **where))
        consumer.assign(self.partitions(topics))
        unfinished, served = {(p.topic, p.partition) for p in consumer.assignment()}, {topic: [] for topic in topics}
        while unfinished:
            message = consumer.poll(120)
            assert message is not None, f"these partitions cannot be read to their end: {sorted(unfinished)[:5]}"
            if message.error():
                assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                unfinished.discard((message.topic(), message.partition()))
            else:
                served[message.topic()].append(event_of(message))
        consumer.close()
        return served

    def check_records(self, node, topics, **where):
        for topic, served in self.read_everything(topics, **where).items():
            written = self.history.of("written", topic)
            missing = (audit.differences(audit.table(served), audit.table(written)) if topic in COMPACTED
                       else audit.lost(written, served, 0 if topic in PERMANENT else self.expired_before))
            self.none(f"{node.host} serves what was written to {topic}, and nothing else", missing + audit.absent(served, written))
            if topic not in PERMANENT:
                self.check(f"{node.host} has removed old records of {topic}", len(served) < len(written), f"{len(served)} of {len(written)} remain")

    def check_replica(self, node):
        self.cluster.lead_everything(node)
        self.check_records(node, self.topics)
        stored = committed_offsets(node, "app-classic") | committed_offsets(node, "app-consumer")
        self.none(f"{node.host} has the committed offsets", audit.differences(stored, self.ends))
        self.check.equal(f"{node.host} knows exactly the topics that were not deleted",
                         {t["name"] for t in node.ask("metadata", 12, topics=None)["topics"]}, set(self.cluster.topics))

    def switch_to_standby(self):
        self.standby.mirror("--stop", "--planned", "--topics", ".*")
        self.check_records(self.standby, self.mirrored, bootstrap_servers=self.standby.address, security_protocol="PLAINTEXT")

    def check_logs(self):
        errors = [line for node in self.nodes for line in re.findall(r"^\[.*?\] (?:ERROR|FATAL) .*", node.words(all=True), re.M)]
        errors = [x for x in errors if not (x in self.cluster.full_disk_log and re.search("No space left|NO_SPACE|is full", x))]
        reports = {path: [x for x in errors if path.parent.name in x and path.name in x] for path in self.cluster.removed}
        self.none("each removed file was reported", [path for path, lines in reports.items() if not lines])
        self.none("no node has logged another error", sorted(set(errors).difference(*reports.values())))

    def has_committed_everything(self):
        self.run_until(time.monotonic() + 1)
        self.history.update()
        return self.ends.items() <= {(e[:2], e.offset) for kind in ("committed", "resumed") for e in self.history.of(kind, *STREAMS)}

    def judge(self):
        self.stop_clients("writer")
        self.await_applications()
        self.stop_clients("counter")
        self.ends = {p: events[-1].offset + 1 for p, events in audit.by_partition(self.history.of("written", *STREAMS)).items()}
        assert until(self.has_committed_everything), "the groups do not commit their last offsets"
        for node in self.cluster.members:
            self.check_replica(node)
        self.stop_clients("reader")  # only now, because the offsets of an empty group expire
        self.switch_to_standby()
        self.none("the standby has the committed offsets", audit.differences(
            committed_offsets(self.standby, "app-classic"), {p: end for p, end in self.ends.items() if p[0] in MIRRORED}))
        self.check_history()
        self.trends = [(host, *trend) for host, samples in self.samples.items()
                       for trend in growth.trends(samples, self.history.of("written", *STREAMS))]
        self.none("no resource keeps growing", [trend[:3] for trend in self.trends if trend[3]])
        self.check_logs()


needs_devices = pytest.mark.skipif(not all(map(os.path.exists, ("/dev/fuse", "/dev/net/tun", "/dev/loop-control"))),
                                   reason="it needs a kernel with FUSE, TUN and loop devices")


@needs_devices
@pytest.mark.long
@pytest.mark.time_limit(7 * 86400)
def test_no_false_alarm(kafka_libs, namespace, check, minutes=30.0, busy_loops=2):
    """Without faults, a busy machine moves no leader and raises no finding."""
    rehearsal = Rehearsal(check, topics_of(1000), "ext4", gigabytes=200)  # the doctor would rightly forecast that small volumes fill up
    cluster, findings = rehearsal.cluster, []
    # Visitors abandon their groups, so the doctor would rightly report the records that expire unread.
    cluster.must("configs", "--alter", "--topic", "visits", "--add-config", "retention.ms=-1")
    rehearsal.start_clients(250, kafka_libs)
    rehearsal.await_applications()
    cluster.await_recovery()
    epochs, end = cluster.leader_epochs(), time.monotonic() + minutes * 60
    for i in range(busy_loops):
        rehearsal.spawn(f"busy-{i}", ["sh", "-c", "while :; do :; done & read _; kill $!"])
    while time.monotonic() < end:
        rehearsal.run_until(time.monotonic() + 20)
        if (doctor := cluster.run("cluster", "doctor")).status != 0:
            print("#", time.strftime("%T"), doctor, flush=True)
            findings.append(str(doctor))
    rehearsal.none("the doctor finds nothing", findings)
    rehearsal.none("no leader has moved", audit.differences(cluster.leader_epochs(), epochs))
    rehearsal.stop_clients("busy")


@needs_devices
@pytest.mark.long
@pytest.mark.time_limit(3600)
def test_default_settings(namespace, check, store="minio"):
    """A tiered, mirrored partition with the default intervals and segments of 1 GiB."""
    rehearsal = Rehearsal(check, {"history": (1, TIERED)}, "ext4", settings={}, store=store)
    cluster, standby = rehearsal.cluster, rehearsal.standby
    for round_, node in enumerate(cluster.members[:2], 1):
        cluster.lead_everything(node)
        rehearsal.start(f"writer-{round_}", "bulk", "history", f"round{round_}", 1100)
        assert until(lambda: tiering(cluster, "CopyLagBytes") or tiering(cluster, "RemoteSegments") == round_ or time.sleep(0.5), 600)
        cluster.power_failure(node)
        standby.crash()
        rehearsal.stop_clients("writer")
        assert cluster.whole(300) and cluster.in_sync(cluster.topics)
        for name, site in ("the cluster", cluster), (standby.host, standby):
            check(f"{name} has {round_} GiB only in the store", until(
                lambda: tiering(site, "LocalStart") > round_ * 8000 or time.sleep(2), 900), site.must("tiered-storage", "--describe"))
    for node in cluster.members:
        cluster.lead_everything(node)
        rehearsal.check_records(node, ["history"])
    rehearsal.switch_to_standby()
    rehearsal.check_logs()


@needs_devices
@pytest.mark.time_limit(7 * 86400)  # every wait has its own limit
def test_rehearsal(kafka_libs, namespace, check, minutes=3.0, partitions=1000, rate=250, fs="ext4", store="directory"):
    gc.disable()  # the history has millions of objects and no cycles
    rehearsal = Rehearsal(check, topics_of(partitions), fs, store=store)
    round_trip = round_trip_ms(*rehearsal.cluster.members[:2])
    check("the hosts are apart", round_trip > 0.9, f"{round_trip:.2f} ms")
    finished = False
    try:
        rehearsal.start_clients(rate, kafka_libs)
        rehearsal.perform(minutes * 60)
        rehearsal.judge()
        finished = True
    finally:
        print(f"\nRehearsal: {'PASSED' if finished and not check.failures else 'FAILED'}\n"
              f"{partitions:,} partitions with 3 replicas, {rate:,} records/s, {fs} on gp3 models, {round_trip:.1f} ms between the hosts\n")
        summary.print_latencies(rehearsal.history, rehearsal.phases, STREAMS, GROUPS)
        if finished:
            summary.print_resources(rehearsal.trends, rehearsal.samples, rehearsal.turnover)
