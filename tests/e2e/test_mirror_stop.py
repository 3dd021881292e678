"""What a standby has when its topics are stopped, and what the command says about the rest."""
import json
import socket
import struct
import subprocess
import threading
import time
from pathlib import Path

import pytest

import mirror_sync_wire as wire
from cluster import ROOKERY
from mirror_lib import SHARES, becomes, running_site, succeeds
from raw import batch
from sites import Result, Site
from test_lost_markers import Transaction, open_offsets
from tiers import EARLIEST
from waiting import until

GROUP, GROUP_OVERRIDE, ACCEPT, RELEASE, REJECT, ALTER_MIRROR, DESCRIBE_MIRRORS = 32, 8, 1, 2, 3, 1279, 1281
SYNC_MIRROR = 1282
DEAD_LETTERS, LIMIT = "errors.deadletterqueue.topic.name", "share.delivery.count.limit"
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SETTINGS = ["listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093,SASL_PLAINTEXT://HOST:9094,PROXY://HOST:9095",
            "advertised.listeners=PLAINTEXT://HOST:9092,SASL_PLAINTEXT://HOST:9094,PROXY://HOST:9096",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,PROXY:PLAINTEXT",
            "sasl.enabled.mechanisms=PLAIN", f'listener.name.sasl_plaintext.plain.sasl.jaas.config={MODULE} user_mirror="secret";',
            "super.users=User:ANONYMOUS", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "mirror.metadata.refresh.interval.ms=300", *SHARES]


@pytest.fixture
def east(namespace, scratch, check):
    with running_site(check, scratch, "east", 1, SETTINGS + ["transaction.max.timeout.ms=3600000"]) as site:
        assert site.c.create("t", 1) == 0 and site.c.wait_leader("t") and site.c.produce("t", batch([b"x"] * 10))[0] == 0
        yield site


@pytest.fixture
def west(namespace, scratch, check):
    with running_site(check, scratch, "west", 2, SETTINGS) as site:
        yield site


def run(site, line):
    succeeds(site.run(*line.split()))


def mirror(site, line):
    return site.mirrors("--mirror", "m", *line.split())


def start(source, site, topics, *lines, port=9092):
    Path("mirror.properties").write_text("\n".join([f"bootstrap.servers={source[1].addr}:{port}", "fetch.wait.max.ms=100",
                                                    "sync.group.offsets.interval.ms=100", *lines]))
    succeeds(mirror(site, "--create --mirror-config mirror.properties"))
    succeeds(mirror(site, "--start --topics " + topics))
    assert until(lambda: site.c.end("t") == 10, 30)


def restart(site):
    assert site.term() == [0]
    site.start()
    site.c = site[1].conn(90)


def configure(site, group, change):
    run(site, f"configs --alter --entity-type groups --entity-name {group} --{'add' if '=' in change else 'delete'}-config {change}")


def configs(site, group):
    r = wire.ask(site.c, "describe_configs", 1, resources=[{"resource_type": GROUP, "resource_name": group, "configuration_keys": None}])
    return {k["name"]: k["value"] for k in r["results"][0]["configs"] if k["config_source"] == GROUP_OVERRIDE}


def add_workers(east):
    assert east.c.create("dlq.t", 1, [("errors.deadletterqueue.group.enable", "true")]) == 0 == wire.set_share_start(east.c, "workers", "t", 0)
    configure(east, "workers", DEAD_LETTERS + "=dlq.t")


def test_dead_letters(east, west, check):
    add_workers(east)
    start(east, west, ".*")
    succeeds(mirror(west, "--stop --planned --topics .*"))
    wire.acknowledge(west.c, "workers", "t", [REJECT] * 10)
    becomes(check, "rejected records reach the dead-letter topic", lambda: west.c.end("dlq.t"), 10)


def test_unusable_dead_letter_topic(east, west, check):
    add_workers(east)
    start(east, west, "t")
    assert until(lambda: wire.share_start(west.c, "workers") == 0, 30)
    check("an unmirrored topic is not set", until(lambda: mirror(west, "--stop --planned --topics t --dry-run").has(1, "dlq.t is not set here"), 30))
    check.says("unless the loss is accepted", mirror(west, "--stop --planned --topics t --accept-loss"), 0)


def test_read_only_dead_letter_topic(east, west, check):
    add_workers(east)
    start(east, west, ".*")
    check.says("the stop only warns", mirror(west, "--stop --planned --topics t --timeout 20"), 0, "dlq.t stays read-only")
    wire.acknowledge(west.c, "workers", "t", [REJECT] * 10)
    succeeds(mirror(west, "--stop --planned --topics dlq.t"))
    becomes(check, "because no dead letter is lost", lambda: west.c.end("dlq.t"), 10)


def test_stopped_dead_letter_topic(east, west, check):
    add_workers(east)
    configure(east, "workers", DEAD_LETTERS)
    start(east, west, ".*")
    succeeds(mirror(west, "--stop --planned --topics dlq.t"))
    configure(east, "workers", DEAD_LETTERS + "=dlq.t")
    check("the stop names the remedy", until(lambda: mirror(west, "--stop --planned --topics t --dry-run").has(1, "Set the group's"), 10))
    check.equal("the source cannot choose a live topic", configs(west, "workers"), {})
    configure(west, "workers", DEAD_LETTERS + "=dlq.t")
    check.says("the operator can", mirror(west, "--stop --planned --topics t"), 0)


def test_group_configs(east, west, check):
    assert wire.commit(east.c, "g", "t", 1) == wire.commit(east.c, "tuned", "t", 1) == 0
    for group in "g", "tuned", "new", "excluded":
        configure(east, group, LIMIT + "=3")
    configure(west, "tuned", LIMIT + "=7")
    start(east, west, "t", "groups.exclude=excluded")
    becomes(check, "configs are copied", lambda: [configs(west, g).get(LIMIT) for g in ("g", "new", "tuned", "excluded")], ["3", "3", "7", None])
    assert west.c.create("own", 1) == 0
    configure(east, "unrelated", LIMIT + "=3")
    configure(east, "g", "share.delivery.delay.ms=5")
    configure(east, "g", LIMIT)
    got = mirror(west, "--stop --planned --topics t")
    for group in "tuned", "unrelated":
        check.says(f"the stop names {group}", got, 0, f"{group} {LIMIT}")
    check.equal("and copies the last changes", [configs(west, "g"), configs(west, "unrelated")], [{"share.delivery.delay.ms": "5"}, {}])
    configure(east, "g", LIMIT + "=4")
    wire.sync(west.c, "m", wire.RUN)
    check.equal("later ones are not copied", configs(west, "g").get(LIMIT), None)
    start(west, east, "t --fail-back")
    assert until(lambda: wire.sync(east.c, "m", wire.RUN).groups == 2, 30)
    configure(west, "g", "share.delivery.delay.ms=6")
    becomes(check, "a fail-back follows the shared values", lambda: configs(east, "g"), {"share.delivery.delay.ms": "6", LIMIT: "4"})


def test_missing_settings(east, west, check):
    run(east, "configs --alter --user alice --add-config SCRAM-SHA-256=[password=secret]")
    run(east, "configs --alter --user alice --add-config producer_byte_rate=1000")
    run(east, "tenants --create --tenant shop")
    for site in east, west:
        run(site, "configs --alter --user both --client app --add-config producer_byte_rate=1000")
    start(east, west, "t")
    assert until(lambda: mirror(west, "--stop --planned --topics t --dry-run").status == 0, 30)
    planned = mirror(west, "--stop --planned --topics t --dry-run")
    check.equal("equal settings are not named", ["both" in planned.text, "Cannot tell" in planned.text], [False, False])
    run(west, "configs --alter --broker-defaults --add-config mirror.metadata.refresh.interval.ms=3600000")
    wire.sync(west.c, "m", wire.RUN)
    assert east.term() == [0]
    failover = mirror(west, "--stop --topics t --dry-run")
    for name in "cluster: alice", "user=alice producer_byte_rate=1000", "rookery.tenant.shop", "transaction.max.timeout.ms":
        check.says(f"a planned stop names {name}", planned, 0, name)
        check.says("and so does a failover", failover, 0, name)
    assert west.term() == [0]
    west.start()
    check.says("a new coordinator cannot tell", mirror(west, "--stop --topics t"), 0, "have not been compared")
    east.start()


def test_denied_settings(east, west, check):
    assert wire.commit(east.c, "g", "t", 1) == 0
    configure(east, "g", LIMIT + "=3")
    run(east, "acls --add --allow-principal User:mirror --operation All --topic t")
    run(east, "acls --add --allow-principal User:mirror --operation Describe --group *")
    start(east, west, "t", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
          f'sasl.jaas.config={MODULE} username="mirror" password="secret";', port=9094)
    assert until(lambda: mirror(west, "--stop --planned --topics t --dry-run").status == 0, 30)
    got = mirror(west, "--stop --planned --topics t --dry-run")
    for kind in "users", "quotas", "tenants", "broker configs", "group configs":
        check.says(f"the stop cannot tell about {kind}", got, 0, f"Cannot tell whether {kind} are missing here: the mirror lacks")
    run(east, "acls --add --allow-principal User:mirror --operation DescribeConfigs --group *")
    becomes(check, "the right on the group is enough to copy its configs", lambda: configs(west, "g"), {LIMIT: "3"})


class FormerLeader(wire.OldSource):
    """Forwards all requests. Once it is stale, it repeats its last responses to DescribeMirrors."""

    def __init__(self, host):
        self.stale, self.reports = False, {}
        super().__init__(host)

    def respond(self, request, server):
        server.sendall(struct.pack(">i", len(request)) + request)
        body = self.frame(server)[4:]
        if struct.unpack_from(">h", request)[0] != DESCRIBE_MIRRORS:
            return body
        if not self.stale:
            self.reports[request[8:]] = body
        return self.reports[request[8:]]


def test_report_of_an_undone_stop(east, west, check):
    def stop(*words):
        return Result(ROOKERY, "cluster-mirrors", "-b", f"{west[1].addr}:9096", "--mirror", "m", "--stop", "--topics", "t", *words)
    proxy = FormerLeader(west[1].addr)
    start(east, west, "t")
    succeeds(stop())
    succeeds(mirror(west, "--start --undo-stop --topics t"))
    proxy.stale = True
    check.says("it does not count", stop("--timeout", "1"), 1, "did not become writable")
    proxy.stale = False
    check.says("the current leader's does", stop(), 0, "All partitions are writable")


def test_report_precedes_the_stop(east, west, check):
    printed = []

    class Observer(FormerLeader):
        def respond(self, request, server):
            if struct.unpack_from(">h", request)[0] == ALTER_MIRROR:
                printed.append(Path("report").read_text())
            return super().respond(request, server)
    Observer(west[1].addr)
    run(east, "configs --alter --user alice --add-config producer_byte_rate=1000")
    start(east, west, "t")
    with open("report", "w") as report:
        subprocess.run([ROOKERY, "cluster-mirrors", "-b", f"{west[1].addr}:9096", "--mirror", "m", "--stop", "--topics", "t"], stdout=report, check=True)
    for text in "LAST-KNOWN-LAG", "user=alice", "Both clusters may accept records":
        check(f"it has {text}", text in printed[-1], printed)


def test_failover_from_a_slow_source(east, west, check):
    proxy, released = wire.OldSource(east[1].addr), threading.Event()
    start(east, west, "t", f"bootstrap.servers={east[1].addr}:9096")
    proxy.edit = lambda key, body: released.wait() and body
    check("its configs are in doubt", until(lambda: mirror(west, "--stop --topics t --dry-run").has(0, "does not respond in time", "has not confirmed them"), 30))
    released.set()


def test_failover_from_a_dead_source_behind_a_proxy(east, west, check):
    def close_all(listener):
        while True:
            with listener.accept()[0] as client:
                client.recv(65536)
    threading.Thread(target=close_all, args=[socket.create_server((east[1].addr, 9096))], daemon=True).start()
    start(east, west, "t")
    assert east.term() == [0]
    succeeds(mirror(west, f"--alter --force --add-config security.protocol=SSL,bootstrap.servers={east[1].addr}:9096"))
    assert until(lambda: mirror(west, "--describe").has(0, "uses TLS"), 30)
    got = mirror(west, "--stop --topics t")
    check("its configs are in doubt, and it is not said to run", got.has(0, "The stop suspends") and "The source is running" not in got.out, got.out)
    east.start()
    east.c = east[1].conn(90)


def stop_through_proxy(site):
    return subprocess.run([ROOKERY, "cluster-mirrors", "-b", f"{site[1].addr}:9096", "--mirror", "m", "--stop", "--topics", ".*"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=True).stdout


@pytest.mark.parametrize("fault", ["hung_broker", "refused_pause"])
def test_faults_before_a_failover(east, west, check, fault):
    source, released, syncs, alters = wire.OldSource(east[1].addr), threading.Event(), [], []

    class Faulty(FormerLeader):
        def respond(self, request, server):
            key = struct.unpack_from(">h", request)[0]
            if key == ALTER_MIRROR:
                alters.append(time.monotonic())
                if fault == "refused_pause" and len(alters) == 2:
                    return struct.pack(">bihbbb", 0, 0, 31, 0, 1, 0)  # CLUSTER_AUTHORIZATION_FAILED
            if fault == "hung_broker" and key == DESCRIBE_MIRRORS and len(alters) == 1:
                released.wait()
            body = super().respond(request, server)
            if key == SYNC_MIRROR:
                syncs.append(time.monotonic())
            return body
    Faulty(west[1].addr)
    start(east, west, "t", port=9096)
    source.edit = lambda key, body: released.wait() and body
    if fault == "refused_pause":
        assert east.term() == [0]
        with pytest.raises(subprocess.CalledProcessError) as refusal:
            stop_through_proxy(west)
        check("nothing is stopped without the suspension", len(alters) == 2 and "Repeat the command" in refusal.value.output)
    out = stop_through_proxy(west)
    released.set()
    if fault == "hung_broker":
        check("it gets no timeout of its own", alters[1] - syncs[-1] < 2.9, (syncs, alters))
    else:
        check("the repeated command suspends", "The stop suspends" in out, out)
        east.start()
        east.c = east[1].conn(90)


def test_undo_with_an_empty_copy(east, west, check):
    start(east, west, "t", "start.position=latest")
    succeeds(mirror(west, "--stop --topics t"))
    assert east.c.produce("t", batch([b"x"]))[0] == 0
    check.says("it needs consent", mirror(west, "--start --undo-stop --topics t"), 1, "as start.position does")
    check.says("and then succeeds", mirror(west, "--start --undo-stop --topics t --accept-loss"), 0, "continues at offset 10")
    becomes(check, "copying continues", lambda: west.c.end("t"), 11)


def test_delete_records_during_a_stop(east, west, check):
    """The remedy for a lost remote segment of a mirror topic."""
    start(east, west, "t")
    succeeds(mirror(west, "--stop --topics t"))
    assert until(lambda: west.c.delete_records("t", {0: 5})[0] == (0, 5), 30)
    assert east.c.produce("t", batch([b"x"]))[0] == 0
    succeeds(mirror(west, "--start --undo-stop --topics t"))
    becomes(check, "copying continues", lambda: west.c.end("t"), 11)
    check.equal("and the records stay deleted", west.c.end("t", at=EARLIEST), 5)


def test_offsets_of_a_drill(east, west, check):
    assert east.c.create("idle", 1) == wire.commit(east.c, "g", "t", 5) == 0
    start(east, west, ".*")
    succeeds(mirror(west, "--stop --topics .*"))
    assert west.c.produce("idle", batch([b"drill"]))[0] == wire.commit(west.c, "g", "idle", 1) == 0
    succeeds(mirror(west, "--start --topics .* --undo-stop --accept-loss"))
    succeeds(mirror(west, "--stop --planned --topics .*"))
    check.equal("they go where the source has none", [wire.committed(west.c, "g", topic)[0] for topic in ("idle", "t")], [-1, 5])


@pytest.mark.parametrize("switch", ["undo", "fail_back"])
def test_members_outlast_a_switch(east, west, check, switch):
    start(east, west, "t")
    succeeds(mirror(west, "--stop --topics t"))
    source, standby = (east, west) if switch == "undo" else (west, east)
    assert source.c.create("other", 1) == wire.commit(source.c, "g", "other", 0) == wire.commit(source.c, "later", "other", 0) == 0
    assert standby.c.produce("t", batch([b"dropped"]))[0] == wire.commit(standby.c, "g", "t", 11) == 0
    wire.heartbeat(standby.c, "g", "t", 0)
    if switch == "undo":
        succeeds(mirror(west, "--start --topics t --undo-stop --accept-loss"))
    else:
        start(west, east, "t --fail-back")
    check("a planned stop waits for them", until(lambda: mirror(standby, "--stop --planned --topics t --dry-run").has(1, "11 instead of -1"), 20))
    wire.sync(standby.c, "m", wire.RUN)
    assert wire.commit(standby.c, "later", "t", 3) == 0
    wire.heartbeat(standby.c, "g", "t", -1)
    becomes(check, "the stale offset goes when they leave", lambda: wire.committed(standby.c, "g", "t")[0], -1)
    wire.sync(standby.c, "m", wire.RUN)
    restart(standby)
    succeeds(mirror(standby, "--stop --planned --topics t"))
    check.equal("a later commit stays", wire.committed(standby.c, "later", "t")[0], 3)


@pytest.mark.parametrize("switch", ["undo", "fail_back"])
def test_members_outlast_the_coordinator(east, west, check, switch):
    start(east, west, "t")
    succeeds(mirror(west, "--stop --topics t"))
    source, standby = (east, west) if switch == "undo" else (west, east)
    assert source.c.create("other", 1) == wire.commit(source.c, "both", "other", 0) == 0
    assert standby.c.produce("t", batch([b"dropped"]))[0] == 0
    for group in "both", "own":
        assert wire.commit(standby.c, group, "t", 11) == 0
        wire.heartbeat(standby.c, group, "t", 0)
    if switch == "undo":
        succeeds(mirror(west, "--start --topics t --undo-stop --accept-loss"))
    else:
        start(west, east, "t --fail-back")
    assert source.c.produce("t", batch([b"new", b"new"]))[0] == 0 and until(lambda: standby.c.end("t") == 12, 30)
    wire.sync(standby.c, "m", wire.RUN), wire.sync(standby.c, "m", wire.RUN)
    assert wire.commit(standby.c, "later", "t", 11) == 0
    restart(standby)
    wire.sync(standby.c, "m", wire.RUN)
    for group in "both", "own":
        wire.heartbeat(standby.c, group, "t", -1)
    succeeds(mirror(standby, "--stop --planned --topics t"))
    check.equal("only the stale offsets change", [wire.committed(standby.c, g, "t")[0] for g in ("both", "own", "later")], [-1, 10, 11])


def test_share_group_of_a_drill_with_an_old_source(east, west, check):
    """Kafka before 4.1 cannot be asked about share groups."""
    wire.OldSource(east[1].addr)
    start(east, west, "t", port=9096)
    succeeds(mirror(west, "--stop --topics t"))
    assert west.c.produce("t", batch([b"dropped"]))[0] == wire.set_share_start(west.c, "share", "t", 11) == 0
    succeeds(mirror(west, "--start --topics t --undo-stop --accept-loss"))
    becomes(check, "its start offset returns to the divergence", lambda: wire.share_start(west.c, "share"), 10)
    succeeds(mirror(west, "--stop --planned --topics t"))
    check.equal("and stays there", wire.share_start(west.c, "share"), 10)


def test_drill_with_the_name_of_another_type(east, west, check):
    start(east, west, "t")
    assert east.c.create("other", 1) == 0 and east.c.wait_leader("other")
    assert wire.set_share_start(east.c, "consumer", "other", 0) == wire.commit(east.c, "share", "other", 0) == 0
    succeeds(mirror(west, "--stop --topics t"))
    assert west.c.produce("t", batch([b"dropped"]))[0] == 0
    assert wire.commit(west.c, "consumer", "t", 11) == wire.set_share_start(west.c, "share", "t", 11) == 0
    succeeds(mirror(west, "--start --topics t --undo-stop --accept-loss"))
    becomes(check, "the offsets return to the divergence",
            lambda: [wire.committed(west.c, "consumer", "t")[0], wire.share_start(west.c, "share")], [10, 10])


@pytest.mark.parametrize("restarts", [False, True])
def test_progress_after_a_switch(east, west, check, restarts):
    start(east, west, "t")
    succeeds(mirror(west, "--stop --topics t"))
    assert east.c.create("other", 1) == wire.commit(east.c, "g", "other", 0) == wire.commit(west.c, "g", "t", 3) == 0
    epoch = wire.heartbeat(west.c, "g", "t", 0)
    succeeds(mirror(west, "--start --topics t --undo-stop"))
    wire.sync(west.c, "m", wire.RUN)
    assert not wire.errors(wire.retried(west.c, "offset_commit", 9, group_id="g", member_id="member", generation_id_or_member_epoch=epoch,
                                        topics=[{"name": "t", "partitions": [{"committed_offset": 7}]}]))
    if restarts:
        restart(west)
    wire.heartbeat(west.c, "g", "t", -1)
    check.says("the stop names the group", mirror(west, "--stop --planned --topics t"), 0, "They are kept")
    check.equal("which keeps its position", wire.committed(west.c, "g", "t")[0], 7)


@pytest.mark.parametrize("group, starts", [("s", [0, -1]), ("s" * 8000, [0] * 40)], ids=["unset", "large"])
def test_adopted_share_group(east, west, check, group, starts):
    assert east.c.create("u", len(starts)) == 0
    start(east, west, ".*")
    assert until(lambda: mirror(west, "--stop --planned --topics .* --dry-run").status == 0, 30)
    for site in west, east:
        wire.find(site.c, group)
        partitions = [{"partition_index": i, "start_offset": offset} for i, offset in enumerate(starts)]
        wire.retried(site.c, "alter_share_group_offsets", 0, group_id=group, topics=[{"topic_name": "u", "partitions": partitions}])
    assert until(lambda: wire.sync(west.c, "m", wire.RUN).groups == 1, 30)
    assert wire.ask(east.c, "delete_groups", 2, groups_names=[group])["results"][0]["error_code"] == 0
    succeeds(mirror(west, "--stop --planned --topics .*"))
    check.equal("follows a deletion at the source", wire.share_start(west.c, group), -1)


@pytest.mark.parametrize("switch", ["undo", "fail_back"])
def test_later_commits(east, west, check, switch):
    assert east.c.create("u", 2) == wire.commit(east.c, "g", "t", 5) == wire.set_share_start(east.c, "s", "t", 5) == 0
    start(east, west, ".*")
    succeeds(mirror(west, "--stop --planned --topics .*"))
    source, standby = (east, west) if switch == "undo" else (west, east)
    if switch == "undo":
        succeeds(mirror(west, "--start --topics .* --undo-stop"))
    else:
        start(west, east, ".* --fail-back")
    assert wire.commit(standby.c, "g", "u", 0) == wire.set_share_start(standby.c, "s", "u", 0) == 0
    wire.retried(source.c, "alter_share_group_offsets", 0, group_id="s", topics=[{"topic_name": "u", "partitions": [{"partition_index": 1}]}])
    for _ in range(2):
        wire.sync(standby.c, "m", wire.RUN)
    check.says("a planned stop names them", mirror(standby, "--stop --planned --topics .*"), 0, "They are kept")
    starts = [p["start_offset"] for t in wire.share_topics(standby.c, "s") if t["topic_name"] == "u" for p in t["partitions"]]
    check.equal("commits on the standby stay", (wire.committed(standby.c, "g", "u")[0], starts), (0, [0, 0]))


def test_acknowledgements_of_dropped_records(east, west, check):
    assert wire.set_share_start(east.c, "s", "t", 0) == 0
    start(east, west, "t")
    assert until(lambda: wire.share_start(west.c, "s") == 0, 30)
    succeeds(mirror(west, "--stop --topics t"))
    assert east.c.produce("t", batch([b"dropped"]))[0] == 0
    wire.acknowledge(east.c, "s", "t", [RELEASE] * 10 + [ACCEPT])
    start(west, east, "t --fail-back")
    assert west.c.produce("t", batch([b"new"]))[0] == 0
    succeeds(mirror(east, "--stop --planned --topics t"))
    r = wire.ask(east.c, "share_fetch", 1, group_id="s", member_id="B" * 21 + "Q", max_wait_ms=30000, min_bytes=1, max_bytes=1 << 20,
                 max_records=100, batch_size=100, topics=[{"topic_id": wire.share_topics(east.c, "s")[0]["topic_id"], "partitions": [{}]}])
    check.equal("do not hide the new record", r["responses"][0]["partitions"][0]["acquired_records"][-1]["last_offset"], 10)


def test_refused_configs(east, west, check):
    start(east, west, "t", "topic.properties.exclude=max.compaction.lag.ms")
    run(west, "configs --alter --topic t --add-config max.compaction.lag.ms=1000")
    run(east, "configs --alter --topic t --add-config min.compaction.lag.ms=2000,retention.ms=-1")
    check.says("they hold a planned stop back", mirror(west, "--stop --planned --topics t --timeout 1"), 1, "INVALID_CONFIG")
    run(east, "configs --alter --topic t --add-config retention.ms=4000000")
    check.says("unless this cluster keeps more", mirror(west, "--stop --planned --topics t --timeout 20"), 0, "INVALID_CONFIG")


def test_configs_against_a_policy(east, west, check):
    start(east, west, "t")
    run(west, "configs --alter --broker-defaults --add-config rookery.policy.p.config.retention.ms.max=700000000")
    run(east, "configs --alter --topic t --add-config retention.ms=800000000")
    got = mirror(west, "--stop --planned --topics t --timeout 1")
    check.says("the stop names the rule and the remedy", got, 1, "retention.ms.max", "Change the policy")
    check("but no exclusion, which would apply the shorter retention", "topic.properties.exclude" not in got.text)
    run(east, "configs --alter --topic t --add-config flush.ms=7000000")
    check.says("other configs can be excluded", mirror(west, "--stop --planned --topics t --timeout 1"), 1, "default list", "can delete records")
    run(west, "configs --alter --broker-defaults --add-config rookery.policy.p.config.retention.ms.max=800000000")
    check.says("the remedy works", mirror(west, "--stop --planned --topics t"), 0)


def test_topics_left_behind(east, west, check):
    assert east.c.create("paused", 1) == east.c.create("unstarted", 1) == 0
    start(east, west, "t,paused")
    succeeds(mirror(west, "--pause --topics paused"))
    check.says("a failover names outdated offsets", mirror(west, "--stop --topics paused"), 0, "from before the pause")
    check.says("a planned stop names absent topics", mirror(west, "--stop --planned --topics .*"), 0, "in this cluster: unstarted")


def test_transaction_that_the_source_forgot(west, scratch, connect, check):
    """The source deletes the transaction's record and moves the partition. The standby keeps that record."""
    east = Site(scratch, "east", 1, 2, ["min.insync.replicas=1", "offsets.topic.replication.factor=1", "transaction.state.log.min.isr=1",
                                        "transaction.state.log.replication.factor=1"])
    for topic in "__transaction_state", "t":
        assert east.create(topic, assigned=[(1,)]) == 0 and east.in_sync([topic], 1)
    one = connect(east[1], timeout=60)
    ongoing = Transaction(one, one, "ongoing")
    assert one.produce("t", batch([b"x"] * 9))[0] == 0
    start(east, west, "t")
    run(west, "configs --alter --topic t --add-config mirror.keep.history=true")
    assert one.delete_records("t", {0: 10})[0] == (0, 10)
    Path("move.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [2]}]}))
    run(east, "reassign-partitions --execute --reassignment-json-file move.json")
    assert until(lambda: east.state("t")["t"][0][2] == [2], 30) and open_offsets(connect(east[2], timeout=60)) == []
    check.says("the planned stop waits", mirror(west, "--stop --planned --topics t --timeout 5"), 1, "open transaction here")
    ongoing.end(True)
    succeeds(mirror(west, "--stop --planned --topics t --timeout 30"))
    check.says("the committed record is visible", west.run("console-consumer", "--topic", "t", "--partition", "0", "--offset", "0", "--max-messages", "1",
                                                           "--isolation-level", "read_committed", "--timeout-ms", "20000"), 0, "ongoing")
