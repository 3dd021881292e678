"""mirror_sync.py FOLDER [CASE...]: see the script `mirror-sync`. Each case has its own mirrors and topic names."""
import os
import random
import socket
import struct
import sys
import urllib.request
from unittest import mock

import mirror_sync_wire as wire
from mirror_sync_wire import CHECK, CUTOVER, FAIL_BACK, PLAN, RUN, STATUS, array, commit, committed, text
from node import Report
from raw import batch
from sites import Site
from waiting import until

os.chdir(sys.argv[1])
report = Report("mirror-sync")
OUT_OF_RANGE, TIMED_OUT, DENIED, INVALID_REQUEST, POLICY_VIOLATION, UNSTABLE, NOT_FOUND = 1, 7, 31, 42, 44, 88, 91
CREATE, ALTER, DELETE, START, STOP, PAUSE, RESUME = range(1, 8)
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SETTINGS = ["listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093,SASL_PLAINTEXT://HOST:9094,OLD://HOST:9095",
            "advertised.listeners=PLAINTEXT://HOST:9092,SASL_PLAINTEXT://HOST:9094,OLD://HOST:9096",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,OLD:PLAINTEXT",
            "sasl.enabled.mechanisms=PLAIN", "super.users=User:ANONYMOUS", "auto.create.topics.enable=true",
            f'listener.name.sasl_plaintext.plain.sasl.jaas.config={MODULE} user_mirror="secret";',
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
            "mirror.metadata.refresh.interval.ms=1000", "group.initial.rebalance.delay.ms=0", "rookery.http.listeners=HOST:9404"]
east = Site(sys.argv[1], "east", 1, 1, SETTINGS + ["log.retention.ms=-1"])
west, north = Site(sys.argv[1], "west", 2, 1, SETTINGS), Site(sys.argv[1], "north", 3, 1, SETTINGS)
for each in east, west, north:
    each.c = each[1].conn(90)
old = wire.OldSource(east[1].addr)


class Mirror:
    running = []

    def __init__(self, name, source, site, patterns, port=9092, **configs):
        self.name, self.site = name, site
        self.act(CREATE, bootstrap_servers=f"{source[1].addr}:{port}", sync_group_offsets_interval_ms="100",
                 fetch_wait_max_ms="100", fetch_backoff_ms="50", **configs)
        if patterns:
            self.act(START, patterns)
        Mirror.running.append(self)

    def act(self, action, *patterns, **configs):
        pairs = array(text(k.replace("_", ".")) + text(v) + b"\0" for k, v in configs.items())
        body = text(self.name) + bytes([action]) + pairs + array(map(text, patterns)) + b"\1\0\0\0\0"
        # A new cluster refuses mirrors until all its controllers have registered.
        assert until(lambda: wire.flexible(self.site.c, 1279, 0, body).take("h") == 0, 30), (self.name, action)

    def sync(self, mode, *patterns, **more):
        return wire.sync(self.site.c, self.name, mode, *patterns, **more)


def equal(what, got, wanted):
    report.check(what, got == wanted, "" if got == wanted else f"{got!r}, not {wanted!r}")


def becomes(what, get, wanted):
    equal(what, wanted if until(lambda: get() == wanted, 30) else get(), wanted)


def run(site, *argv):
    got = site.run(*" ".join(argv).split())
    assert got.status == 0, got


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


def copied(site, name, end):
    becomes(f"{name} reaches offset {end} in {site.name}", lambda: site.c.fetch(name, 0)[1], end)


def topics_and_configs():
    topic(east, "t-a", 3, 2, {"segment.ms": "7000000", "message.timestamp.type": "LogAppendTime", "local.retention.ms": "5"})
    topic(east, "t-secret")
    m = Mirror("topics", east, west, None, topics_exclude=".*secret")
    equal("a plan has verdicts", m.sync(PLAN, "t-.*", "absent").verdicts, {"t-a": "NEW", "t-secret": "SKIPPED"})
    equal("a plan creates nothing in either cluster", (partitions(west, "t-a"), partitions(east, "absent")), (0, 0))
    m.act(START, "t-.*")
    got = m.sync(RUN)
    equal("a run creates the selected topics", (got.verdicts, got.problems, partitions(west, "t-a")), ({"t-a": "MIRRORED"}, {}, 2))
    equal("the cluster ID is recorded", west.describe("topics")["configs"]["source.cluster.id"], east.id)
    equal("overrides and the source's retention are copied", wire.overrides(west.c, "t-a"), {"segment.ms": "7000000", "retention.ms": "-1", "message.timestamp.type": "LogAppendTime"})
    run(west, "configs --alter --topic t-a --add-config min.insync.replicas=1")
    run(east, "configs --alter --topic t-a --add-config max.message.bytes=5000 --delete-config segment.ms,message.timestamp.type")
    run(east, "topics --alter --topic t-a --partitions 3")
    topic(east, "t-b", 2)
    becomes("new topics and partitions appear by themselves", lambda: (partitions(west, "t-a"), partitions(west, "t-b")), (3, 1))
    becomes("configs follow, except excluded ones", lambda: wire.overrides(west.c, "t-a"),
            {"max.message.bytes": "5000", "retention.ms": "-1", "min.insync.replicas": "1"})
    copied(west, "t-b", 2)
    assert east.c.delete_topic("t-b") == 0
    equal("a deleted topic stays", ("was deleted" in m.sync(RUN).problems["TOPIC", "t-b"], west.c.end("t-b")), (True, 2))
    topic(east, "t-b", 1, 4)
    assert commit(east.c, "t-group", "t-b", 1) == 0
    m.act(STOP, "t-a")
    run(east, "topics --alter --topic t-a --partitions 4")
    got = m.sync(RUN)
    equal("a re-created topic is not synced", ("created again" in got.messages["t-b"], partitions(west, "t-b"),
                                               committed(west.c, "t-group", "t-b")[0]), (True, 1, -1))
    equal("a stopped topic is left alone", (got.verdicts["t-a"], partitions(west, "t-a")), ("STOPPED", 3))
    becomes("a problem is logged once", lambda: west[1].words().count("Mirror topics: t-b: The source topic was"), 1)


def refresh_interval():
    def interval(change):
        run(west, "configs --alter --entity-type brokers --entity-default", change)
    key = "mirror.metadata.refresh.interval.ms"
    interval(f"--add-config {key}=3600000")
    m = Mirror("interval", east, west, "iv-.*")
    m.sync(RUN)
    until(lambda: False, 1.5)  # the rounds that the new mirror has caused are over
    topic(east, "iv-a")
    equal("a new topic waits for the refresh interval", partitions(west, "iv-a"), 0)
    interval(f"--delete-config {key}")
    becomes("a shorter refresh interval applies at once", lambda: partitions(west, "iv-a"), 1)


def adoption():
    for name, records, count in ("a-empty", 0, 1), ("a-full", 1, 1), ("a-wide", 0, 3):
        topic(east, name, 2, 2)
        topic(west, name, records, count, {"retention.ms": "9000000"})
    m = Mirror("adoption", east, west, "a-.*")
    becomes("only an empty topic is adopted", lambda: m.sync(RUN).verdicts, {"a-empty": "MIRRORED", "a-full": "REFUSED", "a-wide": "REFUSED"})
    equal("it gets the source's partitions and configs", (partitions(west, "a-empty"), wire.overrides(west.c, "a-empty")), (2, {"retention.ms": "-1"}))
    copied(west, "a-empty", 2)
    produce(west, "a-full", 1)
    epoch = struct.unpack_from(">i", west.c.fetch("a-full", 1)[2], 12)[0]
    equal("a refused topic keeps its epoch and configs", (epoch, wire.overrides(west.c, "a-full")), (0, {"retention.ms": "9000000"}))
    equal("the status has the refusals", set(m.sync(STATUS).problems), {("TOPIC", "a-full"), ("TOPIC", "a-wide")})
    equal("another mirror's topic is refused", Mirror("second", east, west, "a-empty").sync(RUN).verdicts, {"a-empty": "REFUSED"})


def offsets():
    topic(east, "o", 10)
    for group, *values in ("o-plain", 4, 0, "note"), ("o-ahead", 12, 0), ("o-epoch", 3, 9999), ("o-excluded", 1), ("o-own", 2):
        assert commit(east.c, group, "o", *values) == 0
    assert wire.set_share_start(east.c, "o-share", "o", 6) == 0
    m = Mirror("offsets", east, west, "o", groups_exclude=".*excluded", topic_prefix="e.")
    copied(west, "e.o", 10)

    def here(group):
        return committed(west.c, group, "e.o")
    becomes("an offset keeps its epoch and metadata", lambda: here("o-plain"), (4, 0, "note"))
    becomes("an offset is clamped, without its epoch", lambda: here("o-ahead"), (10, -1, ""))
    becomes("an epoch above the partition's is dropped", lambda: here("o-epoch"), (3, -1, ""))
    becomes("a share group's start offset is copied", lambda: wire.share_start(west.c, "o-share"), 6)
    produce(east, "o", 5)
    becomes("a clamped offset follows the log", lambda: here("o-ahead"), (12, 0, ""))
    equal("an excluded group is not copied", (m.sync(RUN).groups, here("o-excluded")[0]), (5, -1))

    def writes():
        return sum(west.c.end("__consumer_offsets", i) for i in range(partitions(west, "__consumer_offsets")))
    before, _ = writes(), m.sync(RUN)
    equal("equal offsets are not written again", writes(), before)
    assert commit(west.c, "o-own", "e.o", 9) == 0
    west[1].kill()
    assert west.start()
    west.c = west[1].conn(90)
    wire.heartbeat(west.c, "o-epoch", "e.o", 0)
    assert commit(east.c, "o-plain", "o", 1) == commit(east.c, "o-epoch", "o", 7) == 0
    becomes("after a crash, a reset at the source is followed", lambda: here("o-plain")[0], 1)
    becomes("groups that consume here are reported", lambda: set(m.sync(RUN).problems), {("ACTIVE_HERE", "o-own"), ("ACTIVE_HERE", "o-epoch")})
    equal("and keep their offsets", (here("o-own")[0], here("o-epoch")[0]), (9, 3))
    wire.heartbeat(west.c, "o-epoch", "e.o", -1)
    becomes("an empty consumer group is synced again", lambda: here("o-epoch")[0], 7)
    equal("a late commit is refused", commit(west.c, "o-epoch", "e.o", 5, replaces=3), UNSTABLE)
    equal("so is one below the group's own", commit(west.c, "o-own", "e.o", 5, replaces=9), OUT_OF_RANGE)
    m.act(STOP, "o")
    equal("and any after the stop", (commit(west.c, "o-epoch", "e.o", 5, replaces=7), wire.set_share_start(west.c, "o-share", "e.o", 1, True)),
          (POLICY_VIOLATION, POLICY_VIOLATION))
    assert commit(east.c, "o-epoch", "o", 8) == 0
    equal("a stopped topic's offsets stay", (m.sync(RUN).groups, here("o-epoch")[0], wire.share_start(west.c, "o-share")), (0, 7, 6))


def mixed_groups():
    def requests():
        with urllib.request.urlopen(f"http://{west[1].addr}:9404/metrics", timeout=60) as got:
            lines = [line for line in got.read().decode().splitlines() if "requests_total{" in line]
        return [sum(float(line.split()[-1]) for line in lines if f'"{api}"' in line) for api in ("OffsetFetch", "DescribeShareGroupOffsets")]
    topic(east, "m", 1)
    assert not any((commit, wire.set_share_start)[i % 2](east.c, f"m-{i}", "m", 1) for i in range(60))
    m = Mirror("mixed", east, west, "m", groups_include="m-.*")
    m.act(ALTER, sync_group_offsets_interval_ms="3600000")
    copied(west, "m", 1)
    becomes("groups of both types are synced", lambda: m.sync(RUN).groups, 60)

    def requests_of_round():
        before, _ = requests(), m.sync(RUN)
        return [now - then for now, then in zip(requests(), before)]
    becomes("a round reads each type with one request", requests_of_round, [1, 1])


def acls():
    for words in ("allow-principal User:app --operation Write --topic x", "allow-principal User:app --operation Read --topic * --group g",
                  "deny-principal User:app --operation All --topic p --resource-pattern-type prefixed",
                  "allow-principal User:app --operation Alter --cluster", "allow-principal User:app --operation Delete --topic x"):
        run(east, "acls --add --" + words)
    for site, user in (east, "alice"), (east, "bob"), (west, "bob"):
        run(site, f"configs --alter --user {user} --add-config SCRAM-SHA-256=[password=secret]")
    topic(east, "x"), topic(west, "y")
    m = Mirror("acls", east, west, "x", topic_prefix="e.", acls_unrestricted=".*", acls_include=";;;;User:app", acls_exclude="TOPIC;x;Delet")
    equal("ACLs are not copied by default", (m.sync(RUN).users, wire.acls(west.c, "User:app")), (["alice"], set()))
    m.act(ALTER, sync_acls_enabled="true")
    equal("nor with an invalid rule", (set(m.sync(RUN).problems), wire.acls(west.c, "User:app")), ({("ACL", "acls.exclude")}, set()))
    m.act(ALTER, acls_exclude="TOPIC;x;Delete")
    equal("users without credentials are listed", m.sync(RUN).users, ["alice", "app"])
    wanted = {(2, "e.x", 3, 4, 3), (2, "e.", 4, 3, 3), (3, "g", 3, 3, 3), (2, "e.p", 4, 2, 2)}
    equal("ACLs get the prefix, and the cluster's stay behind", wire.acls(west.c, "User:app"), wanted)
    back = Mirror("acls", west, east, "y", topic_prefix="w.", acls_unrestricted=".*", sync_acls_enabled="true", acls_include="TOPIC;;;;User:app")
    back.sync(RUN), m.sync(RUN)
    equal("ACLs do not loop", wire.acls(west.c, "User:app"), wanted)
    m.act(ALTER, acls_include=";;;;User:app,CLUSTER;;;;User:app")
    run(east, "acls --remove --force --allow-principal User:app --operation Write --topic x")
    equal("a revocation is no problem", set(m.sync(RUN).problems), set())
    equal("it is followed, and a rule can name the cluster", wire.acls(west.c, "User:app"), wanted - {(2, "e.x", 3, 4, 3)} | {(4, "kafka-cluster", 3, 7, 3)})


def user_groups():
    def outcome():
        return set(m.sync(RUN).problems), {acl[1] for acl in wire.acls(west.c, "User:member")}
    run(east, "acls --add --allow-principal User:member --deny-principal Group:temps --operation Read --topic ug-1")
    topic(east, "ug-1"), topic(east, "ug-2")
    m = Mirror("user-groups", east, west, "ug-.*", sync_acls_enabled="true", acls_include="TOPIC;ug-.*", groups_include="ug-.*")
    equal("a DENY for a disabled user group holds back the ALLOWs", [outcome(), outcome()], [({("ACL", "rookery.user.groups.enable")}, set())] * 2)
    equal("and is copied itself", len(wire.acls(west.c, "Group:temps")), 1)
    m.act(ALTER, bootstrap_servers=f"{east[1].addr}:9096")
    becomes("Kafka's Group: DENY holds back nothing", outcome, (set(), {"ug-1"}))
    m.act(ALTER, bootstrap_servers=f"{east[1].addr}:9092")
    run(east, "acls --add --allow-principal User:member --operation Read --topic ug-2")
    run(west, "configs --alter --broker-defaults --add-config rookery.user.groups.enable=true")
    becomes("a user group without members is reported", outcome, ({("ACL", "Group:temps")}, {"ug-1", "ug-2"}))
    for key, value in ("rookery.user.group.temps.members", "User:member"), ("listener.name.sasl_plaintext.oauthbearer.rookery.oauthbearer.groups.claim", "roles"):
        run(west, f"configs --alter --broker-defaults --add-config {key}={value}")
        becomes(f"unless {key} is set", lambda: outcome()[0], set())
        run(west, f"configs --alter --broker-defaults --delete-config {key}")


def policies():
    def blocked():
        got = m.sync(CUTOVER, "p-.*")
        return {name for name, rule in rules.items() if got.verdicts[name] == "BEHIND" and rule in got.messages[name]}
    rules = {"p-new": "p.partitions.max", "p-grown": "p.partitions.max", "p-config": "p.config.segment.ms.min"}
    run(west, "configs --alter --broker-defaults --add-config",
        "rookery.policy.p.topics.prefix=p-,rookery.policy.p.partitions.max=1,rookery.policy.p.config.segment.ms.min=9000000")
    topic(east, "p-new", 1, 2), topic(east, "p-grown", 1), topic(east, "p-config", 1)
    m = Mirror("policies", east, west, "p-.*")
    equal("a policy refuses a mirror topic", m.sync(RUN).verdicts, {"p-new": "REFUSED", "p-grown": "MIRRORED", "p-config": "MIRRORED"})
    run(east, "topics --alter --topic p-grown --partitions 2")
    run(east, "configs --alter --topic p-config --add-config segment.ms=7000000")
    becomes("--describe has each violation", lambda: west.mirrors("--describe", "--mirror", "policies").out.count("but rookery.policy.p."), 3)
    equal("each rule blocks a cut-over", blocked(), set(rules))
    run(west, "configs --alter --broker-defaults --add-config rookery.policy.p.mode=warn")
    becomes("until the policy allows the change", lambda: m.sync(CUTOVER, "p-.*").verdicts, dict.fromkeys(rules, "CAUGHT_UP"))


def layouts():
    topic(east, "l", 1), topic(west, "l", 2), topic(east, "chain", 3)
    pairs = (east, west), (west, east), (east, north), (west, north)
    mirrors = [Mirror(a.name, a, b, r"(.*\.)?l", topic_prefix=a.name + ".") for a, b in pairs]
    for m in mirrors:
        m.sync(RUN)
    equal("active-active and aggregate mirrors copy each topic once", [m.sync(RUN).verdicts for m in mirrors],
          [{"east.l": "MIRRORED", "east.west.l": "SKIPPED"}, {"west.l": "MIRRORED", "west.east.l": "SKIPPED"}] * 2)
    copied(north, "east.l", 1), copied(north, "west.l", 2)
    equal("a chain needs no prefix, and cannot turn back",
          [Mirror("chain", a, b, "chain").sync(RUN).verdicts["chain"] for a, b in ((east, west), (west, north), (west, east))],
          ["MIRRORED", "MIRRORED", "SKIPPED"])
    copied(north, "chain", 3)


def checks():
    def check(port, *patterns, site=east, **configs):
        configs = {k.replace("_", "."): v for k, v in configs.items()}
        got = wire.sync(west.c, "new", CHECK, *patterns, configs={"bootstrap.servers": f"{site[1].addr}:{port}", **configs})
        assert got.error == 0, got
        return got.problems
    topic(east, "c")
    equal("one working bootstrap server is enough", check("9099,127.0.1.1:9092"), {})
    equal("the requests suit Kafka's versions and quirks", check(9096), {})
    equal("a closed port is named", set(check(9099)), {("UNREACHABLE", "127.0.1.1:9099")})
    equal("a wrong advertised address is named", set(check(9095, site=north)), {("UNREACHABLE", "127.0.3.1:9096")})
    equal("a wrong cluster is named", [*check(9092, site=west), *check(9092, source_cluster_id=north.id)], [("CLUSTER_ID", west.id), ("CLUSTER_ID", east.id)])
    equal("a wrong password is named", set(check(9094, **login("wrong"))), {("AUTHENTICATION", "127.0.1.1:9094")})
    equal("a principal without ACLs is noticed", set(check(9094, **login())), {("AUTHORIZATION", "topics"), ("AUTHORIZATION", "groups")})
    equal("hidden names are reported", set(check(9094, "c", groups_include="hidden", **login())), {("AUTHORIZATION", "c"), ("AUTHORIZATION", "hidden")})
    run(east, "acls --add --allow-principal User:mirror --operation Describe --topic c --group *")
    equal("missing rights are named", "Read and DescribeConfigs" in check(9094, "c", **login())["AUTHORIZATION", "c"], True)
    m = Mirror("checks", east, west, "c", 9094, **login())
    equal("a topic is not created without its configs", m.sync(RUN).verdicts, {"c": "REFUSED"})
    run(east, "acls --add --allow-principal User:mirror --operation Read --operation DescribeConfigs --topic c")
    equal("a consumer's rights are enough", (m.sync(CHECK).problems, m.sync(RUN).verdicts), ({}, {"c": "MIRRORED"}))
    equal("stored secrets go to no other address", m.sync(CHECK, configs={"bootstrap.servers": "127.0.3.1:9094"}).error, POLICY_VIOLATION)
    equal("bad requests are refused", [m.sync(9).error, m.sync(RUN, "(").error, wire.sync(west.c, "absent", RUN).error], [INVALID_REQUEST, 128, NOT_FOUND])
    with socket.create_server(("127.0.1.1", 9098)):
        equal("a silent source times out", wire.sync(west.c, "new", CHECK, configs={"bootstrap.servers": "127.0.1.1:9098"}, timeout_ms=50).error, TIMED_OUT)
    run(west, "acls --add --allow-principal User:mirror --operation Describe --cluster")
    with wire.logged_in(west[1].addr, "mirror", "secret") as c:
        equal("Describe allows only the status", [wire.sync(c, "checks", mode).error for mode in range(1, 7)], [0] + [DENIED] * 5)
        run(west, "acls --add --allow-principal User:mirror --operation Alter --cluster")
        equal("a file needs a super user", wire.sync(c, "new", CHECK, configs={"bootstrap.servers": "127.0.1.1:9092", "ssl.truststore.location": "ca.pem"}).error, DENIED)


def cutover():
    """Through the proxy, so with the API versions of Kafka 2.1."""
    def outcome():
        got = m.sync(CUTOVER, "u")
        return got.verdicts["u"], got.messages["u"]

    def during_offsets(action):
        becomes("the topic is caught up", outcome, ("CAUGHT_UP", None))
        old.edit = lambda key, body: (action(body) or body) if key == 9 else body
        got, old.edit = outcome(), None
        return got
    topic(east, "u", 3)
    end_transaction = wire.begin_transaction(east.c, "u")
    m = Mirror("cutover", east, west, "u", 9096, groups_include="u-.*")
    m.act(ALTER, sync_group_offsets_interval_ms="3600000")
    becomes("an open transaction holds a cut-over back", outcome, ("BEHIND", "Partition 0 has an open transaction at the source."))
    end_transaction()
    copied(west, "u", 5)
    assert commit(east.c, "u-group", "u", 5) == 0
    equal("a cut-over syncs the offsets", (outcome()[0], committed(west.c, "u-group", "u")[0]), ("CAUGHT_UP", 5))
    wire.join(east.c, "u-group")
    equal("members at the source are reported", set(m.sync(CUTOVER, "u").problems), {("ACTIVE_AT_SOURCE", "u-group")})
    equal("a record during the offset sync is noticed", during_offsets(lambda _: produce(east, "u", 1)), ("BEHIND", "Partition 0 is still being written at the source."))
    equal("so is a new partition", during_offsets(lambda _: run(east, "topics --alter --topic u --partitions 2")), ("BEHIND", "The source topic changed during the check."))
    equal("so is an unreadable group", during_offsets(lambda body: body[:-2] + b"\xff\xff"), ("BEHIND", "Not all group offsets could be synced."))
    m.act(PAUSE, "u")
    equal("a paused topic is behind", outcome(), ("BEHIND", "The topic is paused. Resume it first."))
    m.act(RESUME, "u")
    m.act(ALTER, bootstrap_servers="127.0.1.1:9099")
    equal("so is one without a source", outcome(), ("BEHIND", "The source is not available."))


def share_groups():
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
    equal("the source's start offsets trail the acknowledgements", starts(east), [0] * 4)
    run(east, "acls --add --allow-principal User:mirror --operation Read --operation DescribeConfigs --topic s --group *")
    m = Mirror("shares", east, west, "s", 9094, groups_include="s-.*", **login())
    equal("a cut-over advances a share group without lag, and reports the others", cut_over(),
          ([6, 0, 0, 0], {"s-some": ("REDELIVERY", "3", True), "s-hole": ("REDELIVERY", "3", True)}))
    run(east, "acls --add --allow-principal User:mirror --operation ClusterAction --cluster")
    before = state_writes()
    equal("with ClusterAction, it advances to the first unacknowledged record", cut_over(), ([6, 3, 1, 0], {"s-hole": ("REDELIVERY", "2", False)}))
    equal("and writes nothing at the source", state_writes(), before)
    equal("a round before the stop keeps those offsets", (m.sync(RUN).groups, starts(west)), (4, [6, 3, 1, 0]))
    assert wire.set_share_start(east.c, "s-some", "s", 0) == 0
    becomes("but follows a reset at the source", lambda: starts(west), [6, 0, 1, 0])
    produce(east, "s", 1)
    got = west.mirrors("--stop", "--planned", "--quiet-period", 1, "--mirror", "shares", "--topics", "s")
    equal("the command names a redelivery, and skips no new record", (got.has(0, "(redelivery): s-hole", "up to 2 "), starts(west)), (True, [6, 0, 1, 0]))


def fail_back():
    topic(east, "f", 4, 2)
    m = Mirror("forth", east, west, "f")
    copied(west, "f", 4)
    m.act(STOP, "f")
    produce(east, "f", 3), produce(west, "f", 2)
    assert commit(east.c, "f-group", "f", 7, 0) == commit(west.c, "f-group", "f", 5) == 0
    back = Mirror("back", west, east, "f")
    got = back.sync(RUN)
    equal("a fail-back is only offered, with its loss", (got.verdicts, got.records, east.c.end("f")), ({"f": "FAIL_BACK"}, {"f": 3}, 7))
    equal("on request it is done", back.sync(FAIL_BACK, "f").verdicts, {"f": "MIRRORED"})
    copied(east, "f", 6)
    becomes("an offset in the dropped records is replaced", lambda: committed(east.c, "f-group", "f")[0], 5)
    back.act(STOP, "f")
    produce(west, "f", 1)
    got = m.sync(PLAN, "f")
    equal("only the older side can fail back again", (got.verdicts, got.records, back.sync(PLAN, "f").verdicts), ({"f": "FAIL_BACK"}, {"f": 1}, {"f": "STOPPED"}))


def several_brokers():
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
    south = Site(sys.argv[1], "south", 4, 3, ["default.replication.factor=2", "offsets.topic.replication.factor=2", "min.insync.replicas=1"])
    south.c = south[1].conn(90)
    topic(east, "w-new", 5, 6), topic(east, "w-empty", 1, 6)
    assert south.create("w-empty", 6, replicas=2) == 0
    assert not any(commit(east.c, f"w-{i}", "w-new", 2) for i in range(9))
    Mirror("wide", east, south, "w-.*")
    Mirror.running.pop()
    becomes("topics on other brokers are adopted and catch up", lambda: sync(CUTOVER).verdicts, {"w-new": "CAUGHT_UP", "w-empty": "CAUGHT_UP"})
    equal("groups on other brokers are synced", offsets_here(), ["2"] * 9)
    equal("the larger replication factor is used", {len(p[2]) for p in south.c.metadata("w-new")[1]["w-new"][1]}, {2})
    equal("only one broker coordinates", sorted(ask_all(lambda c: wire.sync(c, "wide", STATUS).error)), [0, 16, 16])
    south[south.describe("wide")["coordinator"]].kill()
    assert not any(commit(east.c, f"w-{i}", "w-new", 4) for i in range(9))
    becomes("another broker takes over after a crash", offsets_here, ["4"] * 9)
    south.close()


def small_budget():
    """Each batch exceeds the mirrors' quarter of the budget, so the connections must take turns."""
    topic(east, "big", 0, 8)
    records = batch([bytes(900000)])
    assert not any(east.c.produce("big", records, partition=i % 8)[0] for i in range(48))
    for number, name, threads in (5, "small", ""), (6, "threaded", "2"):
        with mock.patch.dict(os.environ, ROOKERY_THREADS=threads):
            site = Site(sys.argv[1], name, number, 1, ["queued.max.request.bytes=3000000", "socket.request.max.bytes=1000000", "mirror.num.replica.fetchers=8"])
        site.c = site[1].conn(90)
        Mirror("big", east, site, "big").sync(RUN)
        Mirror.running.pop()
        becomes(f"{name}: 43 MB are copied with a budget of 3 MB", lambda: [p["high_watermark"] for p in site.partitions("big").values()], [6] * 8)
        equal("without a lost connection", (site.term(), "No valid response" in site[1].words()), ([0], False))


def faulty_source():
    def damage(_, body):
        if rng.random() < 0.8:
            return body
        at = rng.randrange(max(len(body) - 60, 0), len(body))  # a Metadata response's addresses stay intact
        return body if b"127.0." in body[max(at - 20, 0):] else body[:at] + bytes([rng.choice([0, 1, 127, 255])]) + body[at + 1:]
    topic(east, "zz", 2, configs={"segment.ms": "7000000", "flush.ms": "5"})
    assert commit(east.c, "zz", "zz", 1) == 0
    old.edit = lambda _, body: body.replace(b"segment.ms", b"unknown\x1bms")
    m = Mirror("faulty", east, west, "zz", 9096, groups_include="zz", sync_acls_enabled="true", acls_include="GROUP")
    equal("an unknown config is reported as text", "unknown?ms" in m.sync(RUN).problems["CONFIG", "zz"], True)
    equal("the other configs are copied", wire.overrides(west.c, "zz"), {"flush.ms": "5", "retention.ms": "-1"})
    rng, old.edit = random.Random(1), damage
    errors = {m.sync(mode, timeout_ms=50).error for mode in [CHECK, PLAN, RUN, CUTOVER] * 20}
    old.edit = None
    equal("damaged responses do no harm", (errors - {0, TIMED_OUT}, m.sync(RUN, "zz").verdicts), (set(), {"zz": "MIRRORED"}))


for case in topics_and_configs, refresh_interval, adoption, offsets, mixed_groups, acls, user_groups, policies, layouts, checks, cutover, share_groups, fail_back, several_brokers, small_budget, faulty_source:
    if case.__name__ in sys.argv[2:] or not sys.argv[2:]:
        while Mirror.running:
            Mirror.running[-1].act(STOP, ".*")
            Mirror.running.pop().act(DELETE)
        case()
equal("all nodes stop cleanly", west.term() + east.term() + north.term(), [0, 0, 0])
