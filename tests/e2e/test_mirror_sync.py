"""The mirror coordinator between several clusters: topics, configs, offsets, ACLs, loops and the cut-over."""
import os
import random
import socket
import struct
import urllib.request
from unittest import mock

import pytest

import mirror_sync_wire as wire
from mirror_lib import becomes, running_site, succeeds
from mirror_sync_wire import ALTER, CHECK, CREATE, CUTOVER, DELETE, FAIL_BACK, PAUSE, PLAN, RESUME, RUN, START, STATUS, STOP, commit, committed
from raw import batch
from sites import Site
from waiting import until

OUT_OF_RANGE, TIMED_OUT, DENIED, INVALID_REQUEST, POLICY_VIOLATION, UNSTABLE, NOT_FOUND = 1, 7, 31, 42, 44, 88, 91
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SETTINGS = ["listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093,SASL_PLAINTEXT://HOST:9094,OLD://HOST:9095",
            "advertised.listeners=PLAINTEXT://HOST:9092,SASL_PLAINTEXT://HOST:9094,OLD://HOST:9096",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,OLD:PLAINTEXT",
            "sasl.enabled.mechanisms=PLAIN", "super.users=User:ANONYMOUS", "auto.create.topics.enable=true",
            f'listener.name.sasl_plaintext.plain.sasl.jaas.config={MODULE} user_mirror="secret";',
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
            "mirror.metadata.refresh.interval.ms=1000", "group.initial.rebalance.delay.ms=0", "rookery.http.listeners=HOST:9404"]
CLEANUP = {"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "delete.retention.ms": "86400000",
           "min.compaction.lag.ms": "0"}  # the source's defaults that are always copied


@pytest.fixture
def east(namespace, scratch, check):
    with running_site(check, scratch, "east", 1, SETTINGS + ["log.retention.ms=-1"]) as site:
        yield site
        Mirror.delete_all()


@pytest.fixture
def west(namespace, scratch, check):
    with running_site(check, scratch, "west", 2, SETTINGS) as site:
        yield site
        Mirror.delete_all()


@pytest.fixture
def north(namespace, scratch, check):
    with running_site(check, scratch, "north", 3, SETTINGS) as site:
        yield site
        Mirror.delete_all()


@pytest.fixture
def old(east):
    """The proxy on port 9096 of east."""
    return wire.OldSource(east[1].addr)


class Mirror:
    running = []

    @staticmethod
    def delete_all():
        while Mirror.running:
            Mirror.running[-1].act(STOP, ".*")
            Mirror.running.pop().act(DELETE)

    def __init__(self, name, source, site, patterns, port=9092, **configs):
        self.name, self.site = name, site
        self.act(CREATE, bootstrap_servers=f"{source[1].addr}:{port}", sync_group_offsets_interval_ms="100",
                 fetch_wait_max_ms="100", fetch_backoff_ms="50", **configs)
        Mirror.running.append(self)
        if patterns:
            self.act(START, patterns)

    def act(self, action, *patterns, **configs):
        wire.alter(self.site.c, self.name, action, *patterns, configs={k.replace("_", "."): v for k, v in configs.items()})

    def sync(self, mode, *patterns, **more):
        return wire.sync(self.site.c, self.name, mode, *patterns, **more)


def run(site, *argv):
    succeeds(site.run(*" ".join(argv).split()))


def produce(site, name, count):
    for _ in range(count):
        assert until(lambda: site.c.produce(name, batch([site.name.encode()]))[0] == 0, 30)


def topic(site, name, records=0, partitions=1, configs=()):
    assert site.c.create(name, partitions, dict(configs).items()) == 0 and site.c.wait_leader(name, partitions)
    produce(site, name, records)


def login(password="secret"):
    return dict(security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN", sasl_jaas_config=f'{MODULE} username="mirror" password="{password}";')


def partitions(site, name):
    return len(site.c.metadata(name)[1][name][1])


def copied(check, site, name, end):
    becomes(check, f"{name} reaches offset {end} in {site.name}", lambda: site.c.fetch(name, 0)[1], end)


def test_topics_and_configs(east, west, check):
    topic(east, "t-a", 3, 2, {"segment.ms": "7000000", "message.timestamp.type": "LogAppendTime", "local.retention.ms": "5"})
    topic(east, "t-secret")
    m = Mirror("topics", east, west, None, topics_exclude=".*secret")
    check.equal("a plan has verdicts", m.sync(PLAN, "t-.*", "absent").verdicts, {"t-a": "NEW", "t-secret": "SKIPPED"})
    check.equal("a plan creates nothing in either cluster", (partitions(west, "t-a"), partitions(east, "absent")), (0, 0))
    m.act(START, "t-.*")
    got = m.sync(RUN)
    check.equal("a run creates the selected topics", (got.verdicts, got.problems, partitions(west, "t-a")), ({"t-a": "MIRRORED"}, {}, 2))
    check.equal("the cluster ID is recorded", west.describe("topics")["configs"]["source.cluster.id"], east.id)
    check.equal("overrides and the source's retention are copied", wire.overrides(west.c, "t-a"), {**CLEANUP, "segment.ms": "7000000", "message.timestamp.type": "LogAppendTime"})
    run(west, "configs --alter --topic t-a --add-config min.insync.replicas=1")
    run(east, "configs --alter --topic t-a --add-config max.message.bytes=5000 --delete-config segment.ms,message.timestamp.type")
    run(east, "topics --alter --topic t-a --partitions 3")
    topic(east, "t-b", 2)
    becomes(check, "new topics and partitions appear by themselves", lambda: (partitions(west, "t-a"), partitions(west, "t-b")), (3, 1))
    becomes(check, "configs follow, except excluded ones", lambda: wire.overrides(west.c, "t-a"),
            {**CLEANUP, "max.message.bytes": "5000", "min.insync.replicas": "1"})
    copied(check, west, "t-b", 2)
    assert east.c.delete_topic("t-b") == 0
    check.equal("a deleted topic stays", ("was deleted" in m.sync(RUN).problems["TOPIC", "t-b"], west.c.end("t-b")), (True, 2))
    topic(east, "t-b", 1, 4)
    assert commit(east.c, "t-group", "t-b", 1) == 0
    m.act(STOP, "t-a")
    run(east, "topics --alter --topic t-a --partitions 4")
    got = m.sync(RUN)
    check.equal("a re-created topic is not synced", ("created again" in got.messages["t-b"], partitions(west, "t-b"),
                                                     committed(west.c, "t-group", "t-b")[0]), (True, 1, -1))
    check.equal("a stopped topic is left alone", (got.verdicts["t-a"], partitions(west, "t-a")), ("STOPPED", 3))
    becomes(check, "a problem is logged once", lambda: west[1].words().count("Mirror topics: t-b: The source topic was"), 1)


def test_refresh_interval(east, west, check):
    def interval(change):
        run(west, "configs --alter --entity-type brokers --entity-default", change)
    key = "mirror.metadata.refresh.interval.ms"
    interval(f"--add-config {key}=3600000")
    m = Mirror("interval", east, west, "iv-.*")
    m.sync(RUN)
    until(lambda: False, 1.5)  # the rounds that the new mirror has caused are over
    topic(east, "iv-a")
    check.equal("a new topic waits for the refresh interval", partitions(west, "iv-a"), 0)
    interval(f"--delete-config {key}")
    becomes(check, "a shorter refresh interval applies at once", lambda: partitions(west, "iv-a"), 1)


def test_adoption(east, west, check):
    for name, records, count in ("a-empty", 0, 1), ("a-full", 1, 1), ("a-wide", 0, 3):
        topic(east, name, 2, 2)
        topic(west, name, records, count, {"retention.ms": "9000000"})
    m = Mirror("adoption", east, west, "a-.*")
    becomes(check, "only an empty topic is adopted", lambda: m.sync(RUN).verdicts, {"a-empty": "MIRRORED", "a-full": "REFUSED", "a-wide": "REFUSED"})
    check.equal("it gets the source's partitions and configs", (partitions(west, "a-empty"), wire.overrides(west.c, "a-empty")), (2, CLEANUP))
    copied(check, west, "a-empty", 2)
    produce(west, "a-full", 1)
    epoch = struct.unpack_from(">i", west.c.fetch("a-full", 1)[2], 12)[0]
    check.equal("a refused topic keeps its epoch and configs", (epoch, wire.overrides(west.c, "a-full")), (0, {"retention.ms": "9000000"}))
    check.equal("the status has the refusals", set(m.sync(STATUS).problems), {("TOPIC", "a-full"), ("TOPIC", "a-wide")})
    check.equal("another mirror's topic is refused", Mirror("second", east, west, "a-empty").sync(RUN).verdicts, {"a-empty": "REFUSED"})


def test_offsets(east, west, check):
    topic(east, "o", 10)
    for group, *values in ("o-plain", 4, 0, "note"), ("o-ahead", 12, 0), ("o-epoch", 3, 9999), ("o-excluded", 1), ("o-own", 2):
        assert commit(east.c, group, "o", *values) == 0
    assert wire.set_share_start(east.c, "o-share", "o", 6) == 0
    m = Mirror("offsets", east, west, "o", groups_exclude=".*excluded", topic_prefix="e.")
    copied(check, west, "e.o", 10)

    def here(group):
        return committed(west.c, group, "e.o")
    becomes(check, "an offset keeps its epoch and metadata", lambda: here("o-plain"), (4, 0, "note"))
    becomes(check, "an offset is clamped, without its epoch", lambda: here("o-ahead"), (10, -1, ""))
    becomes(check, "an epoch above the partition's is dropped", lambda: here("o-epoch"), (3, -1, ""))
    becomes(check, "a share group's start offset is copied", lambda: wire.share_start(west.c, "o-share"), 6)
    produce(east, "o", 5)
    becomes(check, "a clamped offset follows the log", lambda: here("o-ahead"), (12, 0, ""))
    check.equal("an excluded group is not copied", (m.sync(RUN).groups, here("o-excluded")[0]), (5, -1))

    def writes():
        return sum(west.c.end("__consumer_offsets", i) for i in range(partitions(west, "__consumer_offsets")))
    before, _ = writes(), m.sync(RUN)
    check.equal("equal offsets are not written again", writes(), before)
    assert commit(west.c, "o-own", "e.o", 9) == 0
    west[1].kill()
    assert west.start()
    west.c = west[1].conn(90)
    wire.heartbeat(west.c, "o-epoch", "e.o", 0)
    assert commit(east.c, "o-plain", "o", 1) == commit(east.c, "o-epoch", "o", 7) == 0
    becomes(check, "after a crash, a reset at the source is followed", lambda: here("o-plain")[0], 1)
    becomes(check, "groups that consume here are reported", lambda: set(m.sync(RUN).problems), {("ACTIVE_HERE", "o-own"), ("ACTIVE_HERE", "o-epoch")})
    check.equal("and keep their offsets", (here("o-own")[0], here("o-epoch")[0]), (9, 3))
    wire.heartbeat(west.c, "o-epoch", "e.o", -1)
    becomes(check, "an empty consumer group is synced again", lambda: here("o-epoch")[0], 7)
    check.equal("a late commit is refused", commit(west.c, "o-epoch", "e.o", 5, replaces=3), UNSTABLE)
    check.equal("so is one below the group's own", commit(west.c, "o-own", "e.o", 5, replaces=9), OUT_OF_RANGE)
    m.act(STOP, "o")
    check.equal("and any after the stop", (commit(west.c, "o-epoch", "e.o", 5, replaces=7), wire.set_share_start(west.c, "o-share", "e.o", 1, True)),
                (POLICY_VIOLATION, POLICY_VIOLATION))
    assert commit(east.c, "o-epoch", "o", 8) == 0
    check.equal("a stopped topic's offsets stay", (m.sync(RUN).groups, here("o-epoch")[0], wire.share_start(west.c, "o-share")), (0, 7, 6))


def test_mixed_groups(east, west, check):
    def requests():
        with urllib.request.urlopen(f"http://{west[1].addr}:9404/metrics", timeout=60) as got:
            lines = [line for line in got.read().decode().splitlines() if "requests_total{" in line]
        return [sum(float(line.split()[-1]) for line in lines if f'"{api}"' in line) for api in ("OffsetFetch", "DescribeShareGroupOffsets")]
    topic(east, "m", 1)
    assert not any((commit, wire.set_share_start)[i % 2](east.c, f"m-{i}", "m", 1) for i in range(60))
    m = Mirror("mixed", east, west, "m", groups_include="m-.*")
    m.act(ALTER, sync_group_offsets_interval_ms="3600000")
    copied(check, west, "m", 1)
    becomes(check, "groups of both types are synced", lambda: m.sync(RUN).groups, 60)

    def requests_of_round():
        before, _ = requests(), m.sync(RUN)
        return [now - then for now, then in zip(requests(), before)]
    becomes(check, "a round reads each type with one request", requests_of_round, [1, 1])


def test_acls(east, west, check):
    for words in ("allow-principal User:app --operation Write --topic x", "allow-principal User:app --operation Read --topic * --group g",
                  "deny-principal User:app --operation All --topic p --resource-pattern-type prefixed",
                  "allow-principal User:app --operation Alter --cluster", "allow-principal User:app --operation Delete --topic x"):
        run(east, "acls --add --" + words)
    for site, user in (east, "alice"), (east, "bob"), (west, "bob"):
        run(site, f"configs --alter --user {user} --add-config SCRAM-SHA-256=[password=secret]")
    topic(east, "x"), topic(west, "y")
    m = Mirror("acls", east, west, "x", topic_prefix="e.", acls_unrestricted=".*", acls_include=";;;;User:app", acls_exclude="TOPIC;x;Delet")
    check.equal("ACLs are not copied by default", (m.sync(RUN).users, wire.acls(west.c, "User:app")), (["alice"], set()))
    m.act(ALTER, sync_acls_enabled="true")
    check.equal("nor with an invalid rule", (set(m.sync(RUN).problems), wire.acls(west.c, "User:app")), ({("ACL", "acls.exclude")}, set()))
    m.act(ALTER, acls_exclude="TOPIC;x;Delete")
    check.equal("users without credentials are listed", m.sync(RUN).users, ["alice", "app"])
    wanted = {(2, "e.x", 3, 4, 3), (2, "e.", 4, 3, 3), (3, "g", 3, 3, 3), (2, "e.p", 4, 2, 2)}
    check.equal("ACLs get the prefix, and the cluster's stay behind", wire.acls(west.c, "User:app"), wanted)
    back = Mirror("acls", west, east, "y", topic_prefix="w.", acls_unrestricted=".*", sync_acls_enabled="true", acls_include="TOPIC;;;;User:app")
    back.sync(RUN), m.sync(RUN)
    check.equal("ACLs do not loop", wire.acls(west.c, "User:app"), wanted)
    m.act(ALTER, acls_include=";;;;User:app,CLUSTER;;;;User:app")
    run(east, "acls --remove --force --allow-principal User:app --operation Write --topic x")
    check.equal("a revocation is no problem", set(m.sync(RUN).problems), set())
    check.equal("it is followed, and a rule can name the cluster", wire.acls(west.c, "User:app"), wanted - {(2, "e.x", 3, 4, 3)} | {(4, "kafka-cluster", 3, 7, 3)})


def test_user_groups(east, west, old, check):
    def outcome():
        return set(m.sync(RUN).problems), {acl[1] for acl in wire.acls(west.c, "User:member")}
    run(east, "acls --add --allow-principal User:member --deny-principal Group:temps --operation Read --topic ug-1")
    topic(east, "ug-1"), topic(east, "ug-2")
    m = Mirror("user-groups", east, west, "ug-.*", sync_acls_enabled="true", acls_include="TOPIC;ug-.*", groups_include="ug-.*")
    check.equal("a DENY for a disabled user group holds back the ALLOWs", [outcome(), outcome()], [({("ACL", "rookery.user.groups.enable")}, set())] * 2)
    check.equal("and is copied itself", len(wire.acls(west.c, "Group:temps")), 1)
    m.act(ALTER, bootstrap_servers=f"{east[1].addr}:9096")
    becomes(check, "Kafka's Group: DENY holds back nothing", outcome, (set(), {"ug-1"}))
    m.act(ALTER, bootstrap_servers=f"{east[1].addr}:9092")
    run(east, "acls --add --allow-principal User:member --operation Read --topic ug-2")
    run(west, "configs --alter --broker-defaults --add-config rookery.user.groups.enable=true")
    becomes(check, "a user group without members is reported", outcome, ({("ACL", "Group:temps")}, {"ug-1", "ug-2"}))
    for key, value in ("rookery.user.group.temps.members", "User:member"), ("listener.name.sasl_plaintext.oauthbearer.rookery.oauthbearer.groups.claim", "roles"):
        run(west, f"configs --alter --broker-defaults --add-config {key}={value}")
        becomes(check, f"unless {key} is set", lambda: outcome()[0], set())
        run(west, f"configs --alter --broker-defaults --delete-config {key}")


def test_policies(east, west, check):
    def blocked():
        got = m.sync(CUTOVER, "p-.*")
        return {name for name, rule in rules.items() if got.verdicts[name] == "BEHIND" and rule in got.messages[name]}
    rules = {"p-new": "p.partitions.max", "p-grown": "p.partitions.max", "p-config": "p.config.segment.ms.min"}
    run(west, "configs --alter --broker-defaults --add-config",
        "rookery.policy.p.topics.prefix=p-,rookery.policy.p.partitions.max=1,rookery.policy.p.config.segment.ms.min=9000000")
    topic(east, "p-new", 1, 2), topic(east, "p-grown", 1), topic(east, "p-config", 1)
    m = Mirror("policies", east, west, "p-.*")
    check.equal("a policy refuses a mirror topic", m.sync(RUN).verdicts, {"p-new": "REFUSED", "p-grown": "MIRRORED", "p-config": "MIRRORED"})
    run(east, "topics --alter --topic p-grown --partitions 2")
    run(east, "configs --alter --topic p-config --add-config segment.ms=7000000")
    becomes(check, "--describe has each violation", lambda: west.mirrors("--describe", "--mirror", "policies").out.count("but rookery.policy.p."), 3)
    check.equal("each rule blocks a cut-over", blocked(), set(rules))
    run(west, "configs --alter --broker-defaults --add-config rookery.policy.p.mode=warn")
    becomes(check, "until the policy allows the change", lambda: m.sync(CUTOVER, "p-.*").verdicts, dict.fromkeys(rules, "CAUGHT_UP"))


def test_layouts(east, west, north, check):
    topic(east, "l", 1), topic(west, "l", 2), topic(east, "chain", 3)
    pairs = (east, west), (west, east), (east, north), (west, north)
    mirrors = [Mirror(a.name, a, b, r"(.*\.)?l", topic_prefix=a.name + ".") for a, b in pairs]
    for m in mirrors:
        m.sync(RUN)
    check.equal("active-active and aggregate mirrors copy each topic once", [m.sync(RUN).verdicts for m in mirrors],
                [{"east.l": "MIRRORED", "east.west.l": "SKIPPED"}, {"west.l": "MIRRORED", "west.east.l": "SKIPPED"}] * 2)
    copied(check, north, "east.l", 1), copied(check, north, "west.l", 2)
    check.equal("a chain needs no prefix, and cannot turn back",
                [Mirror("chain", a, b, "chain").sync(RUN).verdicts["chain"] for a, b in ((east, west), (west, north), (west, east))],
                ["MIRRORED", "MIRRORED", "SKIPPED"])
    copied(check, north, "chain", 3)


def test_checks(east, west, north, old, check):
    def problems(port, *patterns, site=east, **configs):
        configs = {k.replace("_", "."): v for k, v in configs.items()}
        got = wire.sync(west.c, "new", CHECK, *patterns, configs={"bootstrap.servers": f"{site[1].addr}:{port}", **configs})
        assert got.error == 0, got
        return got.problems
    topic(east, "c")
    check.equal("one working bootstrap server is enough", problems("9099,127.0.1.1:9092"), {})
    check.equal("the requests suit Kafka's versions and quirks", problems(9096), {})
    check.equal("a closed port is named", set(problems(9099)), {("UNREACHABLE", "127.0.1.1:9099")})
    check.equal("a wrong advertised address is named", set(problems(9095, site=north)), {("UNREACHABLE", "127.0.3.1:9096")})
    check.equal("a wrong cluster is named", [*problems(9092, site=west), *problems(9092, source_cluster_id=north.id)], [("CLUSTER_ID", west.id), ("CLUSTER_ID", east.id)])
    check.equal("a wrong password is named", set(problems(9094, **login("wrong"))), {("AUTHENTICATION", "127.0.1.1:9094")})
    check.equal("a principal without ACLs is noticed", set(problems(9094, **login())), {("AUTHORIZATION", "topics"), ("AUTHORIZATION", "groups")})
    check.equal("hidden names are reported", set(problems(9094, "c", groups_include="hidden", **login())), {("AUTHORIZATION", "c"), ("AUTHORIZATION", "hidden")})
    run(east, "acls --add --allow-principal User:mirror --operation Describe --topic c --group *")
    check.equal("missing rights are named", "Read and DescribeConfigs" in problems(9094, "c", **login())["AUTHORIZATION", "c"], True)
    m = Mirror("checks", east, west, "c", 9094, **login())
    check.equal("a topic is not created without its configs", m.sync(RUN).verdicts, {"c": "REFUSED"})
    run(east, "acls --add --allow-principal User:mirror --operation Read --operation DescribeConfigs --topic c")
    check.equal("a consumer's rights are enough", (m.sync(CHECK).problems, m.sync(RUN).verdicts), ({}, {"c": "MIRRORED"}))
    check.equal("stored secrets go to no other address", m.sync(CHECK, configs={"bootstrap.servers": "127.0.3.1:9094"}).error, POLICY_VIOLATION)
    check.equal("bad requests are refused", [m.sync(9).error, m.sync(RUN, "(").error, wire.sync(west.c, "absent", RUN).error], [INVALID_REQUEST, 128, NOT_FOUND])
    with socket.create_server(("127.0.1.1", 9098)):
        check.equal("a silent source times out", wire.sync(west.c, "new", CHECK, configs={"bootstrap.servers": "127.0.1.1:9098"}, timeout_ms=50).error, TIMED_OUT)
    run(west, "acls --add --allow-principal User:mirror --operation Describe --cluster")
    with wire.logged_in(west[1].addr, "mirror", "secret") as c:
        check.equal("Describe allows only the status", [wire.sync(c, "checks", mode).error for mode in range(1, 7)], [0] + [DENIED] * 5)
        run(west, "acls --add --allow-principal User:mirror --operation Alter --cluster")
        check.equal("a file needs a super user", wire.sync(c, "new", CHECK, configs={"bootstrap.servers": "127.0.1.1:9092", "ssl.truststore.location": "ca.pem"}).error, DENIED)


def test_cutover(east, west, old, check):
    """Through the proxy, so with the API versions of Kafka 2.1."""
    def outcome():
        got = m.sync(CUTOVER, "u")
        return got.verdicts["u"], got.messages["u"]

    def during_offsets(action):
        becomes(check, "the topic is caught up", outcome, ("CAUGHT_UP", None))
        old.edit = lambda key, body: (action(body) or body) if key == 9 else body
        got, old.edit = outcome(), None
        return got
    topic(east, "u", 3)
    end_transaction = wire.begin_transaction(east.c, "u")
    m = Mirror("cutover", east, west, "u", 9096, groups_include="u-.*")
    m.act(ALTER, sync_group_offsets_interval_ms="3600000")
    becomes(check, "an open transaction holds a cut-over back", outcome, ("BEHIND", "Partition 0 has an open transaction at the source."))
    end_transaction()
    copied(check, west, "u", 5)
    assert commit(east.c, "u-group", "u", 5) == 0
    check.equal("a cut-over syncs the offsets", (outcome()[0], committed(west.c, "u-group", "u")[0]), ("CAUGHT_UP", 5))
    wire.join(east.c, "u-group")
    check.equal("members at the source are reported", set(m.sync(CUTOVER, "u").problems), {("ACTIVE_AT_SOURCE", "u-group")})
    check.equal("a record during the offset sync is noticed", during_offsets(lambda _: produce(east, "u", 1)), ("BEHIND", "Partition 0 is still being written at the source."))
    check.equal("so is a new partition", during_offsets(lambda _: run(east, "topics --alter --topic u --partitions 2")), ("BEHIND", "The source topic changed during the check."))
    check.equal("so is an unreadable group", during_offsets(lambda body: body[:-2] + b"\xff\xff"), ("BEHIND", "Not all group offsets could be synced."))
    m.act(PAUSE, "u")
    check.equal("a paused topic is behind", outcome(), ("BEHIND", "The topic is paused. Resume it first."))
    m.act(RESUME, "u")
    m.act(ALTER, bootstrap_servers="127.0.1.1:9099")
    check.equal("so is one without a source", outcome(), ("BEHIND", "The source is not available."))


def test_share_groups(east, west, check):
    def starts(site):
        return [wire.share_start(site.c, group) for group in groups]

    def cut_over():
        got = until(lambda: (got := m.sync(CUTOVER, "s")).verdicts == {"s": "CAUGHT_UP"} and got, 30)
        return starts(west), {group: (kind, message.split()[6], "ClusterAction" in message) for (kind, group), message in got.problems.items()}

    def state_writes():
        return sum(east.c.end("__share_group_state", i) for i in range(partitions(east, "__share_group_state")))
    groups = {"s-all": [1] * 6, "s-some": [1, 3, 1], "s-hole": [1, 2, 1, 1], "s-none": [2, 2]}
    topic(east, "s", 6)
    for group, types in groups.items():
        wire.acknowledge(east.c, group, "s", types)
    check.equal("the source's start offsets trail the acknowledgements", starts(east), [0] * 4)
    run(east, "acls --add --allow-principal User:mirror --operation Read --operation DescribeConfigs --topic s --group *")
    m = Mirror("shares", east, west, "s", 9094, groups_include="s-.*", **login())
    check.equal("a cut-over advances a share group without lag, and reports the others", cut_over(),
                ([6, 0, 0, 0], {"s-some": ("REDELIVERY", "3", True), "s-hole": ("REDELIVERY", "3", True)}))
    run(east, "acls --add --allow-principal User:mirror --operation ClusterAction --cluster")
    before = state_writes()
    check.equal("with ClusterAction, it advances to the first unacknowledged record", cut_over(), ([6, 3, 1, 0], {"s-hole": ("REDELIVERY", "2", False)}))
    check.equal("and writes nothing at the source", state_writes(), before)
    check.equal("a round before the stop keeps those offsets", (m.sync(RUN).groups, starts(west)), (4, [6, 3, 1, 0]))
    assert wire.set_share_start(east.c, "s-some", "s", 0) == 0
    becomes(check, "but follows a reset at the source", lambda: starts(west), [6, 0, 1, 0])
    produce(east, "s", 1)
    got = west.mirrors("--stop", "--planned", "--quiet-period", 1, "--mirror", "shares", "--topics", "s")
    check.equal("the command names a redelivery, and skips no new record", (got.has(0, "(redelivery): s-hole", "up to 2 "), starts(west)), (True, [6, 0, 1, 0]))


def test_fail_back(east, west, check):
    topic(east, "f", 4, 2)
    m = Mirror("forth", east, west, "f")
    copied(check, west, "f", 4)
    m.act(STOP, "f")
    produce(east, "f", 3), produce(west, "f", 2)
    assert commit(east.c, "f-group", "f", 7, 0) == commit(west.c, "f-group", "f", 5) == 0
    back = Mirror("back", west, east, "f")
    got = back.sync(RUN)
    check.equal("a fail-back is only offered, with its loss", (got.verdicts, got.records, east.c.end("f")), ({"f": "FAIL_BACK"}, {"f": 3}, 7))
    check.equal("a request that announces no loss drops nothing", until(lambda: back.sync(FAIL_BACK, "f").verdicts == {"f": "REFUSED"}) and east.c.end("f"), 7)
    check.says("the command does it", east.mirrors("--start", "--fail-back", "--mirror", "back", "--topics", "f"), 0, "Mirroring 1 topic")
    copied(check, east, "f", 6)
    becomes(check, "an offset in the dropped records is replaced", lambda: committed(east.c, "f-group", "f")[0], 5)
    back.act(STOP, "f")
    produce(west, "f", 1)
    got = m.sync(PLAN, "f")
    check.equal("only the older side can fail back again", (got.verdicts, got.records, back.sync(PLAN, "f").verdicts), ({"f": "FAIL_BACK"}, {"f": 1}, {"f": "STOPPED"}))


def test_several_brokers(east, scratch, check):
    """With two replicas on three brokers, the coordinator has only some of the partitions."""
    def sync(mode):
        return until(lambda: next((got for got in ask_all(lambda c: wire.sync(c, "wide", mode)) if got.error == 0), None), 60)

    def ask_all(request):
        for node in south.up():
            with node.conn(90) as c:
                yield request(c)

    def offsets_here():
        rows = map(str.split, south.run("consumer-groups", "--describe", "--all-groups").out.splitlines())
        return [row[3] for row in rows if row[1:2] == ["w-new"]]
    south = Site(scratch, "south", 4, 3, ["default.replication.factor=2", "offsets.topic.replication.factor=2", "min.insync.replicas=1"])
    south.c = south[1].conn(90)
    topic(east, "w-new", 5, 6), topic(east, "w-empty", 1, 6)
    assert south.create("w-empty", 6, replicas=2) == 0
    assert not any(commit(east.c, f"w-{i}", "w-new", 2) for i in range(9))
    Mirror("wide", east, south, "w-.*")
    Mirror.running.pop()
    becomes(check, "topics on other brokers are adopted and catch up", lambda: sync(CUTOVER).verdicts, {"w-new": "CAUGHT_UP", "w-empty": "CAUGHT_UP"})
    check.equal("groups on other brokers are synced", offsets_here(), ["2"] * 9)
    check.equal("the larger replication factor is used", {len(p[2]) for p in south.c.metadata("w-new")[1]["w-new"][1]}, {2})
    check.equal("only one broker coordinates", sorted(ask_all(lambda c: wire.sync(c, "wide", STATUS).error)), [0, 16, 16])
    south[south.describe("wide")["coordinator"]].kill()
    assert not any(commit(east.c, f"w-{i}", "w-new", 4) for i in range(9))
    becomes(check, "another broker takes over after a crash", offsets_here, ["4"] * 9)


def test_small_budget(east, scratch, check):
    """Each batch exceeds the mirrors' quarter of the budget, so the connections must take turns."""
    topic(east, "big", 0, 8)
    records = batch([bytes(900000)])
    assert not any(east.c.produce("big", records, partition=i % 8)[0] for i in range(48))
    for number, name, threads in (5, "small", ""), (6, "threaded", "2"):
        with mock.patch.dict(os.environ, ROOKERY_THREADS=threads):
            site = Site(scratch, name, number, 1, ["queued.max.request.bytes=3000000", "socket.request.max.bytes=1000000", "mirror.num.replica.fetchers=8"])
        site.c = site[1].conn(90)
        Mirror("big", east, site, "big").sync(RUN)
        Mirror.running.pop()
        becomes(check, f"{name}: 43 MB are copied with a budget of 3 MB", lambda: [p["high_watermark"] for p in site.partitions("big").values()], [6] * 8)
        check.equal("without a lost connection", (site.term(), "No valid response" in site[1].words()), ([0], False))


def test_faulty_source(east, west, old, check):
    def damage(_, body):
        if rng.random() < 0.8:
            return body
        at = rng.randrange(max(len(body) - 60, 0), len(body))  # a Metadata response's addresses stay intact
        return body if b"127.0." in body[max(at - 20, 0):] else body[:at] + bytes([rng.choice([0, 1, 127, 255])]) + body[at + 1:]
    topic(east, "zz", 2, configs={"segment.ms": "7000000", "flush.ms": "5"})
    assert commit(east.c, "zz", "zz", 1) == 0
    old.edit = lambda _, body: body.replace(b"segment.ms", b"unknown\x1bms")
    m = Mirror("faulty", east, west, "zz", 9096, groups_include="zz", sync_acls_enabled="true", acls_include="GROUP")
    check.equal("an unknown config is reported as text", "unknown?ms" in m.sync(RUN).problems["CONFIG", "zz"], True)
    check.equal("the other configs are copied", wire.overrides(west.c, "zz"), {**CLEANUP, "flush.ms": "5"})
    rng, old.edit = random.Random(1), damage
    errors = {m.sync(mode, timeout_ms=50).error for mode in [CHECK, PLAN, RUN, CUTOVER] * 20}
    old.edit = None
    check.equal("damaged responses do no harm", (errors - {0, TIMED_OUT}, m.sync(RUN, "zz").verdicts), (set(), {"zz": "MIRRORED"}))
