"""A running cluster fails its clients: the log, the metrics and the doctor name the cause, and the doctor's commands fix it."""
import glob
import gzip
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import time
import urllib.request
from collections import Counter
from pathlib import Path

import confluent_kafka
import pytest

from cluster import ROOKERY, ROOT, sh
from health_lib import Operator, operator_of, run, with_http
from node import Node
from raw import batch, record
from system_fixtures import ONE_NODE
from tiered_site import Site
from waiting import until

HOUR_MS = 3600000
STORAGE_ERROR = 56
FAST = ["log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "log.cleaner.backoff.ms=100",
        "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"]


def now_ms():
    return int(time.time() * 1000)


@pytest.fixture
def one(start_node, port, check):
    def start(*lines):
        node = start_node(f"rookery.http.listeners=127.0.0.1:{port + 2}", *FAST, *lines)
        return node, Operator(check, node, f"127.0.0.1:{port}", f"127.0.0.1:{port + 2}")
    return start


def topic(client, name, **configs):
    assert client.create(name, configs=[(k.replace("_", "."), str(v)) for k, v in configs.items()]) == 0 and client.wait_leader(name)


def commit(client, group, name, offset):
    def done():
        client.ask("find_coordinator", 3, key=group)
        got = client.ask("offset_commit", 8, group_id=group, generation_id_or_member_epoch=-1, topics=[
            {"name": name, "partitions": [{"partition_index": 0, "committed_offset": offset}]}])
        return got["topics"][0]["partitions"][0]["error_code"] == 0
    assert until(done)


def wrapper(name, prefix, program=ROOKERY):
    """A program that runs rookery behind a prefix."""
    Path(name).write_text(f'#!/bin/sh\nexec {prefix} "{program}" "$@"\n')
    os.chmod(name, 0o755)
    return os.path.abspath(name)


def shift_clock(node, offset):
    library, = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    node.stop()
    node.rookery = wrapper("shifted", f"env LD_PRELOAD={library} FAKETIME={offset} FAKETIME_DONT_FAKE_MONOTONIC=1 ASAN_OPTIONS=verify_asan_link_order=0")
    assert node.start()


def test_unwritable_folder(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "orders")
    assert client.produce("orders", batch([b"one"]))[0] == 0 and node.stop() == 0
    if os.geteuid() == 0:  # without these capabilities, permissions apply to root too
        node.rookery = wrapper("unprivileged", "setpriv --bounding-set -dac_override,-dac_read_search")

    def faults():
        got = subprocess.run([node.rookery, "server", "-t", node.properties], capture_output=True, text=True)
        return got.returncode, re.findall(r"([^/]+) cannot be read and written", got.stdout + got.stderr)
    segment, backup = Path(node.data, "orders-0", f"{0:020}.log"), Path(node.data, "backup-2024")
    Path(f"{segment}.bak").touch(0)
    segment.with_name(f"{7:020}.index").symlink_to("deleted")
    backup.mkdir(0)
    check.equal("-t ignores what the server does not write, and files that are gone", faults(), (0, []))
    segment.with_name(f"{7:020}.index").unlink()
    os.unlink(f"{segment}.bak")
    backup.rmdir()
    segment.chmod(0o400)
    check.equal("-t fails, and names the segment", faults(), (1, [segment.name]))
    segment.parent.chmod(0)
    check.equal("-t fails, and names the folder", faults(), (1, ["orders-0"]))
    assert node.start()
    steps = operator.reports("replica_unwritable", "orders-0 is offline on this broker, because the user", "The replica orders-0 is offline")
    check.equal("no other finding advises a mere restart", len(operator.doctor()), 1)
    operator.shell(steps[0]["text"])
    check("the record is back", until(lambda: connect(node).fetch("orders", 0)[1] == 1))
    operator.silent()


def test_folder_of_root(port, connect, check):
    nobody = 65534
    if os.geteuid() != 0 or subprocess.run(["setpriv", f"--reuid={nobody}", "true"]).returncode != 0:
        pytest.skip("it needs root")
    with tempfile.TemporaryDirectory(dir="/tmp") as home:  # another user may be unable to reach the build and the scratch directory
        os.chown(home, nobody, nobody)
        program = wrapper("as-nobody", f"setpriv --reuid={nobody} --regid={nobody} --clear-groups", shutil.copy(ROOKERY, home))
        os.umask(0o022)
        node = Node(program, home, port, "\n".join([*ONE_NODE, f"rookery.http.listeners=127.0.0.1:{port + 2}"]))
        assert node.format()[0] == 0 and node.start(), node.words()
        operator = Operator(check, node, f"127.0.0.1:{port}", f"127.0.0.1:{port + 2}")
        operator.uid = nobody
        topic(client := connect(node), "orders")
        assert client.produce("orders", batch([b"one"]))[0] == 0 and node.stop() == 0
        sh("chown", "-R", "0:0", f"{node.data}/orders-0")  # as after a restore by root
        got = subprocess.run([program, "server", "-t", node.properties], capture_output=True, text=True)
        check("-t fails, and names the folder", got.returncode == 1 and "orders-0 cannot be read and written" in got.stdout + got.stderr)
        assert node.start()
        operator.shell(operator.reports("replica_unwritable", "orders-0 is offline on this broker")[0]["text"])
        check("the partition accepts its second record", until(lambda: connect(node).produce("orders", batch([b"two"]))[:2] == (0, 1)))
        operator.silent()
        node.stop()


def test_failed_replica(one, connect, check):
    node, operator = one()
    for name in "orders", "others":
        topic(client := connect(node), name)
        assert client.produce(name, batch([b"one"]))[0] == 0
    assert node.stop() == 0 and node.start(fault="open:eio:/orders-0/0")
    assert until(lambda: connect(node).produce("orders", batch([b"two"]))[0] == STORAGE_ERROR)
    steps = operator.reports("replica_failed", "orders-0 rejects writes, because its only replica", "Writing to orders-0 in .* failed")
    check.equal("other partitions work", connect(node).produce("others", batch([b"two"]))[0], 0)
    words, command = steps[0]["text"].split("; ")
    check("the step names the folder", f"{node.data}/orders-0" in words)
    operator.shell(command)
    check("the partition accepts its second record", until(lambda: connect(node).produce("orders", batch([b"two"]))[:2] == (0, 1)))
    operator.silent()


def test_rejected_writes(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "orders", max_message_bytes=1000)
    large = batch([b"x" * 2000])
    check.equal("four large batches are rejected", {client.produce("orders", large)[0] for _ in range(4)}, {10})
    check.equal("the doctor exits with 0", run("cluster", "doctor", "--skip", "disks", "--sample", 0, *operator.connect).returncode, 0)
    check.equal("the cluster is healthy", json.loads(operator.get("/health/cluster"))["status"], "ok")
    steps = operator.notes(r"User:ANONYMOUS for topic orders failed with MESSAGE_TOO_LARGE 4 times.* is 1000")
    operator.shell(steps[0]["text"])
    check("the batch is accepted", until(lambda: client.produce("orders", large)[0] == 0))
    operator.silent()
    early = batch([b"early"], now=now_ms() + 5 * HOUR_MS)
    check.equal("future timestamps are rejected", {client.produce("orders", early)[0] for _ in range(3)}, {32})
    steps = operator.notes(r"INVALID_TIMESTAMP.* a timestamp is \d+ s ahead of this broker's clock")
    check.equal("the producer's clock is blamed", steps[0]["host"], "the producer's host")
    operator.shell(steps[1]["text"])
    check("that batch is accepted too", until(lambda: client.produce("orders", early)[0] == 0))
    operator.silent()


def test_small_segments(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "orders", segment_bytes=1 << 20, max_message_bytes=4 << 20)
    large = batch([b"x" * 1100000])
    check.equal("a batch above segment.bytes is rejected", {client.produce("orders", large)[0] for _ in range(3)}, {18})
    operator.shell(operator.notes("RECORD_LIST_TOO_LARGE.* segment.bytes is 1048576")[0]["text"])
    check("the batch is accepted", until(lambda: client.produce("orders", large)[0] == 0))
    operator.silent()


def test_tenants_share_problems(one, connect, check):
    node, operator = one()
    sh(ROOKERY, "configs", "--alter", "--broker-defaults", "--add-config", "rookery.tenant.loud.prefix=loud.,rookery.tenant.quiet.prefix=quiet.",
       *operator.connect)
    client = connect(node)
    assert until(lambda: "quiet" in run("tenants", "--list", *operator.connect).stdout)

    def fail(prefix, numbers):
        """Returns the number of explained errors with each prefix."""
        for i in numbers:
            client.ask("init_producer_id", 4, transactional_id=f"{prefix}.{i}", transaction_timeout_ms=HOUR_MS)
        return Counter(x["name"].split(".")[0] for x in client.ask("describe_problems", 0)["notes"] if x["kind"] == "transaction_timeout")
    check.equal("one tenant may use all entries", fail("loud", range(100)), {"loud": 64})
    check.equal("another one still gets its own", fail("quiet", [0]), {"loud": 63, "quiet": 1})
    operator.logs("transactional ID quiet.0 cannot start")
    check.equal("and keeps it", fail("loud", range(100, 200)), {"loud": 63, "quiet": 1})
    check.equal("two that need more get half each", fail("quiet", range(100)), {"loud": 32, "quiet": 32})
    check.equal("names without a tenant get a part too", sorted(fail("free", range(100)).values()), [21, 21, 22])


@pytest.mark.long
def test_wrong_broker_clock(one, connect, check):
    node, operator = one()
    topic(connect(node), "orders")
    shift_clock(node, "-3h")
    assert (client := connect(node)).wait_leader("orders")
    check.equal("current timestamps are rejected", {client.produce("orders", batch([b"now"]))[0] for _ in range(3)}, {32})
    steps = operator.notes("INVALID_TIMESTAMP", cause="clocks")
    check("the broker's clock is blamed", re.match(r"timedatectl set-ntp true .* broker 1 is 10\d\d\d s behind", steps[0]["text"]), steps)
    node.stop()
    node.rookery = ROOKERY
    assert node.start()
    operator.silent()


@pytest.mark.parametrize("name, key, key_type", [("__consumer_offsets", "offsets.topic", 0),
                                                 pytest.param("__transaction_state", "transaction.state.log", 1, marks=pytest.mark.long),
                                                 ("__share_group_state", "share.coordinator.state.topic", 2)])
def test_internal_topic(one, connect, check, name, key, key_type):
    node, operator = one(f"{key}.replication.factor=3")

    def has_coordinator():
        group = "g:AAAAAAAAAAAAAAAAAAAAAQ:0" if key_type == 2 else "g"
        return connect(node).ask("find_coordinator", 6, key_type=key_type, coordinator_keys=[group])["coordinators"][0]["error_code"] == 0
    assert not has_coordinator()
    steps = operator.reports("topic_not_created", f"The topic {name} cannot be created.*INVALID_REPLICATION_FACTOR")
    check.equal("it is one finding", len(operator.doctor()), 1)
    operator.shell(steps[0]["text"])
    check("the client finds its coordinator", until(has_coordinator))
    operator.silent()


def test_future_timestamp(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "orders", retention_ms=HOUR_MS, internal_segment_bytes=1024, message_timestamp_after_max_ms=10 ** 15)
    assert client.produce("orders", batch([b"future"], now=now_ms() + 1000 * HOUR_MS))[0] == 0
    expired = batch([b"expired" * 30], now=now_ms() - 5 * HOUR_MS)
    assert client.produce("orders", expired)[0] == 0
    text = "Retention by time stops in orders-0: .* (999|1000) hours in the future"
    check.equal("no deletion is suggested in the active segment", [x["kind"] for x in operator.reports("future_timestamp", text)], ["on"])
    operator.logs("can delete records that have not expired")
    for _ in range(19):
        assert client.produce("orders", expired)[0] == 0
    check("it is once the segment is closed, up to its end", re.search(r'delete-records .*"offset":[2-9]}', operator.finds(text)[1]["text"]))
    assert node.stop() == 0 and node.start()
    steps = operator.reports("future_timestamp", text)
    check.equal("retention has deleted nothing", connect(node).end("orders", at=-2), 0)
    operator.shell(steps[1]["text"])
    check("retention deletes the expired records", until(lambda: connect(node).end("orders", at=-2) == 21))
    operator.silent()


def test_future_timestamp_with_tiering(namespace, scratch, check):
    site = Site(f"{scratch}/site", f"{scratch}/store", lines=["min.insync.replicas=1"])
    assert site.create("orders", 1, 1, remote_storage_enable="true", retention_ms=-1, local_retention_ms=1, segment_bytes=1 << 20,
                       message_timestamp_after_max_ms=10 ** 15) == 0 and site.in_sync(["orders"], 1)
    client, operator, large = site.leader("orders"), operator_of(check, site[1]), batch([b"x" * 400000])
    for records in [batch([b"future"], now=now_ms() + 1000 * HOUR_MS)] + [large] * 7:
        assert until(lambda: client.produce("orders", records)[0] == 0)
    steps = operator.reports("future_timestamp", "Retention by time stops in orders-0")
    check("no deletion is suggested", not any("delete-records" in x["text"] for x in steps), steps)
    first = Path(site[1].data, "orders-0", f"{0:020}.log")
    check("the first segment stays on the disk", first.exists())
    operator.shell(steps[1]["text"])
    check("the size limit deletes it", until(lambda: not first.exists()))
    operator.silent()
    check.equal("the remote history is kept", client.end("orders", at=-2), 0)


def test_deleted_unread(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "orders", retention_ms=-1)
    assert client.produce("orders", batch([b"old"] * 1000, now=now_ms() - HOUR_MS))[0] == 0
    commit(client, "it's late", "orders", 100)
    commit(client, "marker", "orders", 999)  # where a group stays if the last offset is a transaction's marker
    operator.silent("a group that is behind is no finding")
    sh(ROOKERY, "configs", "--alter", "--topic", "orders", "--add-config", "retention.ms=1000", *operator.connect)
    steps = operator.finds("900 records were deleted.* before .*late.* read them: orders-0")
    operator.logs("900 records of orders-0 were deleted before group it's late read them")
    check("the first scrape has a lag in seconds", re.search(r"^kafka_consumergroup_lag_seconds\{.*late.*\} (?!0$)", operator.get("/metrics"), re.M))
    check.equal("the metric counts them", operator.metric("rookery_consumergroup_deleted_unread_records"), 900)
    operator.shell(steps[1]["text"])
    check.equal("a fetch at offset 0 is out of range", client.fetch("orders", 0)[0], 1)
    check.equal("and one at the last offset", client.fetch("orders", 999)[0], 1)
    operator.silent("neither is a finding, nor a group that is one offset behind")
    check("that group is not logged", "before group marker" not in node.words())
    check.equal("the metric is gone", operator.metric("rookery_consumergroup_deleted_unread_records"), None)
    check.equal("a running consumer falls off the log", client.fetch("orders", 100)[0], 1)
    operator.reports("records_skipped", "900 records of orders-0 were deleted before client raw at")


@pytest.mark.long
def test_abandoned_group(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "orders", retention_ms=-1)
    assert client.produce("orders", batch([b"old"] * 1000, now=now_ms() - HOUR_MS))[0] == 0
    commit(client, "abandoned", "orders", 100)
    sh(ROOKERY, "configs", "--alter", "--topic", "orders", "--add-config", "retention.ms=1000", *operator.connect)
    operator.finds("900 records were deleted")
    shift_clock(node, "+2d")

    def only_notes():
        got = run("cluster", "doctor", "--only", "groups", "--sample", 0, *operator.connect)
        return got.returncode == 0 and re.search("^note: groups: records were deleted .*: abandoned$", got.stderr, re.M)
    check("two days later it is a note, and the exit status is 0", until(only_notes, 60))


@pytest.mark.long
def test_many_empty_groups(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "orders")
    for i in range(1002):
        commit(client, f"group-{i}", "orders", 0)
    check.equal("there is no finding", operator.doctor(), [])
    check("the doctor says what it left out", any("the offsets of 2 groups without members" in x["text"] for x in operator.lines), operator.lines)


@pytest.mark.long
def test_first_view_waits(one, check):
    _, operator = one("rookery.page.listener=PLAINTEXT")

    def ask(**query):
        request = urllib.request.Request(f"http://{operator.http}/ask/doctor", json.dumps(query).encode(), {"Content-Type": "application/json"})
        return json.load(urllib.request.urlopen(request, timeout=60))
    operator.silent("the node is healthy")
    check("the first view keeps a run of 5 s for more than 30 s", until(lambda: ask(background=True).get("age_ms", 0) > 31000))
    check.equal("the Doctor view starts a new one", ask()["state"], "running")


def test_uncleanable(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "state", internal_segment_bytes=1024, min_cleanable_dirty_ratio=0.01)
    for _ in range(30):
        assert client.produce("state", batch([0], codec=1, payload=gzip.compress(record(0, b"x" * 5000, b"key"))))[0] == 0
    sh(ROOKERY, "configs", "--alter", "--topic", "state", "--add-config", "max.decompressed.message.bytes=100,cleanup.policy=compact",
       *operator.connect)
    steps = operator.reports("uncleanable", "state-0 grows without limit, because its compaction has failed", "state-0 in .* cannot be compacted")
    check.equal("Kafka's metric counts it", operator.metric("kafka_log_logcleanermanager_uncleanable_partitions_count"), 1)
    check("and its bytes", operator.metric("kafka_log_logcleanermanager_uncleanable_bytes") > 1024)
    for step in steps:
        operator.shell(step["text"])
    check("the log is compacted", until(lambda: 0 < operator.metric("kafka_log_logcleaner_cleaner_recopy_percent") < 100))
    check.equal("no log is uncleanable", operator.metric("kafka_log_logcleanermanager_uncleanable_partitions_count"), 0)
    operator.silent()


def compactable(client, keys=1000):
    """A closed segment in which each key occurs twice."""
    topic(client, "state", internal_segment_bytes=40000, min_cleanable_dirty_ratio=0.01)
    payload = b"".join(record(i, b"value", b"%d" % i) for i in range(keys))
    for records in [batch(range(keys), payload=payload)] * 2 + [batch([0], payload=record(0, b"x" * 39000, b"last"))]:
        assert client.produce("state", records)[0] == 0


def configure(operator, *words):
    sh(ROOKERY, "configs", "--alter", *words, *operator.connect)


def test_cleaner_buffer(one, connect, check):
    node, operator = one("log.cleaner.dedupe.buffer.size=1200000", "log.cleaner.io.buffer.load.factor=0.00001")  # no key fits
    compactable(connect(node))
    configure(operator, "--topic", "state", "--add-config", "cleanup.policy=compact")
    steps = operator.reports("uncleanable", r"state-0 grows without limit.* \(NO_MEMORY\)", "state-0 in .* cannot be compacted")
    words, command = steps[0]["text"].split("; ")
    configure(operator, "--broker-defaults", "--add-config", f"{words.split()[1]}=2400000,{words.split()[3].rstrip(',')}=0.9")
    operator.shell(command)
    check("1,000 keys of 24 bytes fill 1% of the buffer", until(lambda: operator.metric("kafka_log_logcleaner_max_buffer_utilization_percent") == 1))
    operator.silent()


@pytest.mark.long
def test_cleaner_without_space(one, connect, check):
    node, operator = one()
    compactable(connect(node))
    assert node.stop() == 0 and node.start(fault="open:enospc:.log.cleaned")
    configure(operator, "--topic", "state", "--add-config", "cleanup.policy=compact")
    steps = operator.reports("uncleanable", r"state-0 grows without limit.* \(NO_SPACE\)", "Compaction of state-0 .* Retrying")
    check("the step names the disk and its space", f"the disk of {node.data}/state-0 and its free space" in steps[0]["text"])
    check.equal("the log is not given up", operator.metric("kafka_log_logcleanermanager_uncleanable_partitions_count"), 0)
    assert node.stop() == 0 and node.start()
    check("with space, it is compacted", until(lambda: operator.metric("kafka_log_logcleaner_cleaner_recopy_percent")))
    operator.silent()


@pytest.mark.long
def test_cleaner_meets_damage(one, connect, check):
    node, operator = one()
    compactable(connect(node))
    assert node.stop() == 0
    segment = Path(node.data, "state-0", f"{0:020}.log")
    backup = segment.read_bytes()
    segment.write_bytes(backup.replace(b"value", b"vAlue", 1))
    assert node.start()
    configure(operator, "--topic", "state", "--add-config", "cleanup.policy=compact")
    steps = operator.reports("uncleanable", r"state-0 grows without limit.* \(CORRUPT_MESSAGE\)", "state-0 in .* cannot be compacted")
    section, page = re.search(r'follow "(.*)" in (\S+),', steps[0]["text"]).groups()
    check("the step's section exists", f"\n## {section}\n" in Path(ROOT, page).read_text())
    assert node.stop() == 0
    segment.write_bytes(backup)
    assert node.start()
    check("the restored segment is compacted", until(lambda: operator.metric("kafka_log_logcleaner_cleaner_recopy_percent")))
    operator.silent()


def consumer(address, group, **settings):
    c = confluent_kafka.Consumer({"bootstrap.servers": address, "group.id": group, "client.id": "worker", "auto.offset.reset": "earliest",
                                  "enable.auto.commit": False, "log_level": 0, **settings})
    c.subscribe(["orders"])
    return c


def next_record(c):
    while (m := c.poll(0.1)) is None or m.error():
        pass
    return m


@pytest.mark.parametrize("protocol", ["classic", pytest.param("consumer", marks=pytest.mark.long)])
def test_poll_timeout(one, connect, check, protocol):
    node, operator = one("group.min.session.timeout.ms=1000")
    topic(client := connect(node), "orders")
    assert client.produce("orders", batch([b"slow"] * 10))[0] == 0
    classic = {"session.timeout.ms": 1500, "heartbeat.interval.ms": 200} if protocol == "classic" else {}
    c = consumer(operator.connect[1], "workers", **{"group.protocol": protocol, "max.poll.interval.ms": 1500, **classic})

    def overruns():
        next_record(c)
        return until(lambda: operator.metric('rookery_problems{kind="poll_timeout"}'), 3.5)
    assert until(overruns)
    steps = operator.reports("poll_timeout", "Group workers commits nothing: its consumer worker on 127.0.0.1 .* max.poll.interval.ms of 1500 ms")
    check("the step names both settings", "max.poll.records" in steps[0]["text"] and steps[0]["host"] == "127.0.0.1", steps)
    c.close()
    c = consumer(operator.connect[1], "workers", **{"group.protocol": protocol})
    c.commit(next_record(c), asynchronous=False)
    operator.silent("a commit closes the problem")
    c.close()


def test_streams_poll_timeout(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "orders")
    assert client.produce("orders", batch([b"unread"] * 10))[0] == 0
    commit(client, "app", "orders", 0)
    for seconds in 0, 0.5:
        member = {"group_id": "app", "member_id": "thread-1"}
        assert client.ask("streams_group_heartbeat", 0, **member, rebalance_timeout_ms=500, process_id="process", active_tasks=[], standby_tasks=[],
                          warmup_tasks=[], topology={"subtopologies": [{"subtopology_id": "0", "source_topics": ["orders"]}]})["error_code"] == 0
        time.sleep(seconds)
        assert client.ask("streams_group_heartbeat", 0, **member, member_epoch=-1)["error_code"] == 0
    operator.reports("poll_timeout", "Group app commits nothing: its consumer .* on 127.0.0.1 .* max.poll.interval.ms of 500 ms")
    commit(client, "app", "orders", 1)
    operator.silent("a commit closes the problem")


def test_rejected_joins(one, connect, check):
    node, operator = one("group.max.size=1")
    topic(client := connect(node), "orders")
    commit(client, "workers", "orders", 0)

    def join(session_ms=120000, protocol_type="consumer", strategy="range"):
        return client.ask("join_group", 3, group_id="workers", session_timeout_ms=session_ms, rebalance_timeout_ms=120000, member_id="",
                          protocol_type=protocol_type, protocols=[{"name": strategy, "metadata": b""}])["error_code"]
    check.equal("a short session is rejected", join(session_ms=1000), 26)
    steps = operator.notes("cannot join group workers .* session.timeout.ms of 1000 is not between .* of 6000 and .* of 1800000")
    check("the step is for the client's host", steps[0]["host"] == "127.0.0.1" and "session.timeout.ms" in steps[0]["text"])
    check.equal("a longer one is accepted", join(), 0)
    operator.logs("cannot join group workers")
    for how, code, cause, step in (({"strategy": "sticky"}, 23, "It prefers sticky, and the group uses range", "partition.assignment.strategy"),
                                   ({"protocol_type": "connect"}, 23, "the protocol type connect, but the group has consumer", "its own group.id"),
                                   ({}, 81, "as many members as group.max.size allows", "fewer members")):
        assert join(**how) == code
        check(f"the step says: {step}", step in operator.notes(cause)[0]["text"])


def test_classic_member_without_migration(one, connect, check):
    node, operator = one("group.consumer.migration.policy=disabled")
    topic(client := connect(node), "orders")
    member = consumer(operator.connect[1], "workers", **{"group.protocol": "consumer"})
    assert until(lambda: member.poll(0.1) is None and member.assignment())
    check.equal("it is rejected", client.ask(
        "join_group", 3, group_id="workers", session_timeout_ms=10000, rebalance_timeout_ms=10000, member_id="",
        protocol_type="consumer", protocols=[{"name": "range", "metadata": b""}])["error_code"], 23)
    operator.notes("group.consumer.migration.policy admits no classic members")


def test_transaction_timeout(one, check):
    _, operator = one("transaction.state.log.num.partitions=1")

    def start():
        confluent_kafka.Producer({"bootstrap.servers": operator.connect[1], "client.id": "job", "transactional.id": "sink",
                                  "transaction.timeout.ms": HOUR_MS, "log_level": 0}).init_transactions(120)
    with pytest.raises(confluent_kafka.KafkaException, match="INVALID_TRANSACTION_TIMEOUT"):
        start()
    steps = operator.notes("The producer job at .* ID sink cannot start: .* of 3600000 exceeds .* of 900000")
    operator.shell(steps[1]["text"])
    start()
    operator.silent()


def test_transaction_timeout_lowered(one, connect, check):
    node, operator = one("transaction.state.log.num.partitions=1")
    client = connect(node)

    def start(timeout_ms):
        client.ask("find_coordinator", 3, key="sink", key_type=1)
        return client.ask("init_producer_id", 4, transactional_id="sink", transaction_timeout_ms=timeout_ms)["error_code"]
    check.equal("a timeout above the limit is rejected", start(900001), 50)
    operator.notes("sink cannot start")
    assert until(lambda: start(900000) == 0)
    check.equal("a start at the limit withdraws the advice", (operator.doctor(), "cannot start" in str(operator.lines)), ([], False))


@pytest.mark.long
def test_missing_topic(one, connect, check):
    node, operator = one("auto.create.topics.enable=false")
    client, delivered = connect(node), []
    client.ask("metadata", 9, topics=[{"name": "probed"}])
    p = confluent_kafka.Producer({"bootstrap.servers": operator.connect[1], "client.id": "shop", "log_level": 0,
                                  "topic.metadata.propagation.max.ms": 300000})
    p.produce("orders", b"one", on_delivery=lambda error, _: delivered.append(error))
    assert until(lambda: client.metadata("polled") and operator.metric('rookery_problems{kind="topic_missing"}'), 60)
    client.ask("metadata", 9, topics=[{"name": "probed"}])
    steps = operator.finds(text := r"waiting for the topic orders for \d+ s, most recently shop at 127.0.0.1")
    operator.logs(text)
    check("it may be intended, so /health/cluster does not name it", "topic_missing" not in operator.get("/health/cluster"))
    check.equal("rare requests, and those that allow no creation, are no finding", len(operator.doctor()), 1)
    operator.shell(steps[1]["text"])
    check.equal("the record is delivered", (p.flush(120), delivered), (0, [None]))
    operator.silent()


def test_idle_restarts(one, connect, check):
    node, operator = one("group.min.session.timeout.ms=1000")
    topic(client := connect(node), "orders")
    commit(client, "idle", "orders", 0)
    for _ in range(2):
        c = consumer(operator.connect[1], "idle", **{"session.timeout.ms": 1000, "heartbeat.interval.ms": 200, "max.poll.interval.ms": 1000})
        assert until(lambda: c.poll(0.1) is None and c.assignment())
        until(lambda: c.poll(0.1), 1.2)
        c.close()
    check.equal("restarts of a consumer that has nothing to commit are no finding", operator.doctor(), [])


def test_departures(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "orders")
    assert client.produce("orders", batch([b"unread"] * 10))[0] == 0
    commit(client, "behind", "orders", 0)
    poll_ms, types = 2000, {"behind": "consumer", "unknown": "consumer", "workers": "connect"}

    def join(group):
        got = client.ask("join_group", 3, group_id=group, session_timeout_ms=120000, rebalance_timeout_ms=poll_ms, member_id="",
                         protocol_type=types.get(group, "consumer"), protocols=[{"name": "range", "metadata": b""}])
        assert got["error_code"] == 0
        client.ask("sync_group", 3, group_id=group, generation_id=got["generation_id"], member_id=got["member_id"], assignments=[])
        return {"group_id": group, "member_id": got["member_id"]}

    def depart(seconds, others=0):
        """Each group's member joins and leaves. Returns the groups that are reported then."""
        members, began = [join(group) for group in types], time.monotonic()
        for i in range(others):
            client.ask("leave_group", 2, **join(f"other-{i}"))
        time.sleep(max(began + seconds - time.monotonic(), 0))
        for member in members:
            assert client.ask("leave_group", 2, **member)["error_code"] == 0
        return sorted(x["text"].split()[3] for x in operator.doctor("--only", "problems", "--sample", 0))
    check.equal("one departure is no finding", depart(0), [])
    check.equal("a second is if the group has lag, whatever other groups do", depart(poll_ms / 1000, others=70), ["behind"])
    check.equal("an unknown lag takes a third, and only consumers count", depart(poll_ms / 1000), ["behind", "unknown"])


def test_slow_group(one, connect, check):
    node, operator = one()
    topic(client := connect(node), "orders")
    assert client.produce("orders", batch([b"old"] * 100, now=now_ms() - HOUR_MS))[0] == 0
    c = consumer(operator.connect[1], "slow")
    c.commit(first := next_record(c), asynchronous=False)
    check.equal("a group that has committed within --stuck is not stuck", operator.doctor("--sample", 1), [])
    c.commit(first, asynchronous=False)
    steps = operator.finds("slow is stuck at records older than 2 s", "--sample", 1, "--stuck", 2)
    c.close()
    operator.shell(steps[1]["text"])


@pytest.mark.long
def test_new_addresses(start_cluster, check):
    c = start_cluster(prepare=with_http, dynamic=True, flat=True)
    assert c.create("orders") == 0 and c.in_sync(["orders"])
    assert c[c.state("orders")["orders"][0][1]].conn().produce("orders", batch([b"kept"]))[0] == 0
    c.term()
    c.net = "127.0.1."
    for m in c.members:
        m.addr = f"{c.net}{m.id}"
        m.configure(f"rookery.http.listeners={m.addr}:9644")
        m.start()
    operator = Operator(check, c[1], c.bootstrap().replace("9092", "9093"), f"{c[1].addr}:9644", "--bootstrap-controller")
    voters = ",".join(f"{m.id}@{m.addr}:9093" for m in c.members)
    steps = operator.reports("voter_moved", rf"controllers have new addresses \({voters}\)", "look for it at its former address 127.0.0.1")
    section = Path(ROOT, "doc/recovery.md").read_text().split("## New addresses for all controllers")[1].split("\n## ")[0]
    restart, describe = (re.sub(r"new(\d)", rf"{c.net}\1", x) for x in re.findall(r"```sh\n(.*?)```", section, re.S))
    operator.shell(steps[0]["text"], c[1])
    for m in c.members[1:]:
        operator.shell(restart, m)
    check("the cluster is back", c.whole() and c.in_sync(["orders"]))
    check("the quorum has stored every new address", until(lambda: all(f"//{m.addr}:9093" in sh(ROOKERY, *describe.split()[1:]) for m in c.members)))
    c.term()
    for m in c.members:
        m.configure()
    check("it starts without the added line", c.start() and c.in_sync(["orders"]))
    check("the record is there", until(lambda: c[c.state("orders")["orders"][0][1]].conn().fetch("orders", 0)[1] == 1))
    operator.silent()


@pytest.mark.long
def test_outdated_voters(start_cluster, check):
    c = start_cluster(dynamic=True, flat=True)
    leader = c.active()
    moved = next(m for m in c.members if m is not leader)
    moved.term()
    moved.addr = f"127.0.1.{moved.id}"
    moved.configure("controller.quorum.voters=" + ",".join(f"{m.id}@{m.addr}:{9093 if m is moved else 9099}" for m in c.members))
    moved.start()
    check("a voter with wrong addresses of its peers reports its own", until(lambda: f"//{moved.addr}:9093" in run(
        "metadata-quorum", "--bootstrap-server", f"{leader.addr}:9092", "describe", "--status").stdout))
    check("and serves clients", c.whole() and c.create("orders") == 0 and c.in_sync(["orders"]))


@pytest.mark.long
def test_clone(start_cluster, check):
    c = start_cluster(prepare=with_http, dynamic=True, flat=True)
    original = next(m for m in c.members if m is not c.active())
    original.term()
    clone = c.add("rookery")
    shutil.copytree(original.data, clone.data)
    clone.configure(f"node.id={original.id}")
    assert original.start(120)

    def endpoints():
        return run("cluster", "list-endpoints", "--bootstrap-controller", f"{original.addr}:9093").stdout
    assert until(lambda: original.addr in endpoints())
    clone.start()
    operator = operator_of(check, original)
    text, advice = "Two processes, at {}:9093 and {}:9093, have registered as controller {}", "not at the voter's address"
    steps = operator.reports("controller_cloned", text.format(original.addr, clone.addr, original.id))
    check("the one step says which process to stop", len(steps) == 1 and advice in steps[0]["text"], steps)
    operator_of(check, clone).logs(text.format(clone.addr, original.addr, original.id) + ".* Stop only the one that is " + advice)
    check("nothing advises empty directories", "empty directories" not in original.words() + clone.words() + str(steps))
    clone.kill()
    time.sleep(1)  # for a registration that is on its way
    check("the controller's own address is registered again", until(lambda: original.addr in (got := endpoints()) and clone.addr not in got))
    check("and is the voter's", until(lambda: clone.addr not in sh(ROOKERY, "metadata-quorum", *operator.connect, "describe", "--status")))


def test_only_replica(start_cluster, check):
    c = start_cluster(prepare=with_http, dynamic=True, flat=True)
    assert c.create("lone", assigned=[[1]]) == 0 and c.create("orders") == 0 and c.in_sync(["orders"]) and c.in_sync(["lone"], 1)
    operator = operator_of(check, c[1])

    def can_stop(*words):
        return run("cluster", "can-stop", 1, *words, *operator.connect)
    check("can-stop says that waiting does not help", until(lambda: (got := can_stop()).returncode == 1 and "Waiting does not help" in got.stdout))
    check("--accept-downtime ends the wait", can_stop("--wait", "--accept-downtime").returncode == 0)
    check.equal("the metric counts the partition", operator.metric("rookery_unreplicated_partitions"), 1)
    steps = operator.finds("replication factor 1.*: lone")
    c[3].term()
    check("--accept-downtime still waits for a replica that is out of sync", until(lambda: can_stop("--accept-downtime").returncode == 1))
    assert c[3].start(120) and c.in_sync(["orders"])
    operator.shell(steps[0]["text"] + " --sample 0")
    check("with more replicas, the broker can stop", until(lambda: can_stop().returncode == 0))


def test_file_system_without_size(namespace, scratch, one, connect, check):
    os.mkdir("data")
    sh("mount", "-t", "ramfs", "none", "data")
    node, operator = one()
    topic(client := connect(node), "orders")
    check.equal("a write is accepted", client.produce("orders", batch([b"one"]))[0], 0)
    check.equal("the node is ready", operator.metric("rookery_ready"), 1)
    operator.logs("its file system reports no size")
    check.equal("the metrics say so", [operator.metric(f"rookery_logdirectory_{x}") for x in ("size_unknown", "free_bytes")], [1, None])
    got = run("cluster", "doctor", "--sample", 0, "--only", "disks", *operator.connect)
    check("the doctor names it, and finds no full disk", got.returncode == 0 and "may report no size" in got.stderr, got)


@pytest.mark.long
def test_healthy_under_load(start_cluster, check):
    c = start_cluster(prepare=with_http, dynamic=True, flat=True, lines=FAST[:3])
    assert c.create("orders", 6, cleanup_policy="compact,delete", internal_segment_bytes=100000) == 0 and c.in_sync(["orders"])
    over, consumed = threading.Event(), []

    def produce():
        p = confluent_kafka.Producer({"bootstrap.servers": c.bootstrap(), "log_level": 0, "batch.size": 20000})
        while not over.wait(0.01):
            for i in range(50):
                p.produce("orders", b"x" * 100, str(i))
            p.poll(0)

    def consume():
        k = consumer(c.bootstrap(), "readers", **{"enable.auto.commit": True, "auto.commit.interval.ms": 500})
        while not over.is_set():
            consumed.append(len(k.consume(1000, 0.1)))
        k.close()
    threads = [threading.Thread(target=work) for work in (produce, consume, consume)]
    for t in threads:
        t.start()
    operator = operator_of(check, c[1])
    assert until(lambda: sum(consumed) > 10000)
    for i in range(3):
        check.equal(f"run {i + 1} of the doctor finds nothing", operator.doctor("--sample", 3), [])
    over.set()
    for t in threads:
        t.join()
    check.equal("no node has a problem", [re.findall(r"^rookery_problems.* [^0]", operator_of(check, m).get("/metrics"), re.M) for m in c.members], [[]] * 3)


def test_promtool(one, connect, check):
    node, operator = one()
    client = connect(node)
    topic(client, "orders")
    assert client.produce("orders", batch([b"one", b"two"]))[0] == 0
    assert run("consumer-groups", *operator.connect, "--group", 'g "x"', "--reset-offsets", "--to-offset", 1, "--topic", "orders",
               "--execute").returncode == 0
    assert until(lambda: operator.metric("kafka_consumergroup_lag") == 1)
    got = subprocess.run(["promtool", "check", "metrics"], input=operator.get("/metrics"), capture_output=True, text=True)
    check.equal("promtool accepts the metrics", (got.returncode, got.stdout + got.stderr), (0, ""))


def test_share_record_that_nobody_finishes(one, connect, check):
    node, operator = one("share.coordinator.state.topic.num.partitions=1", "group.share.min.heartbeat.interval.ms=100",
                         "group.share.heartbeat.interval.ms=100")
    client = connect(node)
    topic(client, "jobs")
    assert client.produce("jobs", batch([b"poison"]))[0] == 0
    assert run("share-groups", *operator.connect, *"--reset-offsets --group workers --topic jobs --to-earliest --execute".split()).returncode == 0
    consume = ["console-share-consumer", *operator.connect, "--topic", "jobs", "--group", "workers", "--timeout-ms", 30000]
    check.equal("a released record is delivered without a limit", run(*consume, "--release", "--max-messages", 12).stdout, "poison\n" * 12)
    check("DescribeConfigs shows Kafka's default", " share.delivery.count.limit=5 " in
          run("configs", *operator.connect, "--describe", "--all", "--group", "workers").stdout)
    steps = operator.reports("share_record_stuck", "Share group workers can stall in jobs-0, .* offset 0 in")
    operator.shell(next(x["text"] for x in steps if "share.delivery.count.limit" in x["text"]))
    assert client.produce("jobs", batch([b"good"]))[0] == 0
    check.equal("the limit gives the record up", run(*consume, "--max-messages", 1).stdout, "good\n")
    operator.silent()
