"""What a mirror may change here: ACLs, deleted topics, configs, and the start of its logs."""
import struct
import time
import urllib.request

import pytest

import mirror_sync_wire as wire
from minio import ACCESS_KEY, BUCKET, SECRET_KEY
from mirror_lib import becomes, running_site, succeeds
from mock_s3 import MockS3
from raw import FETCH, Cursor, batch
from sites import Site
from waiting import until

TOPIC, GROUP, LITERAL, PREFIXED, READ, WRITE, DENY, ALLOW, EARLIEST = 2, 3, 3, 4, 3, 4, 2, 3, -2
SETTINGS = ["super.users=User:ANONYMOUS", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "mirror.metadata.refresh.interval.ms=300", "rookery.http.listeners=HOST:9404", "auto.create.topics.enable=false"]


@pytest.fixture
def east(namespace, scratch, check):
    with running_site(check, scratch, "east", 1, SETTINGS) as site:
        yield site


@pytest.fixture
def west(namespace, scratch, check):
    with running_site(check, scratch, "west", 2, SETTINGS) as site:
        yield site


def topic(site, name, records=0, **configs):
    assert site.c.create(name, 1, [(k.replace("_", "."), v) for k, v in configs.items()]) == 0 and site.c.wait_leader(name)
    produce(site, name, records)


def produce(site, name, count, now=None):
    for _ in range(count):
        assert until(lambda: site.c.produce(name, batch([b"x"], now=now))[0] == 0, 30)


def exists(site, name):
    return len(site.c.metadata(name)[1][name][1]) > 0


class Mirror:
    def __init__(self, name, source, site, patterns, *lines):
        self.name, self.site = name, site
        with open("mirror.properties", "w") as f:
            f.write("\n".join([f"bootstrap.servers={source[1].addr}:9092", "sync.group.offsets.interval.ms=100",
                               "fetch.wait.max.ms=100", "fetch.backoff.ms=50", *lines]))
        assert until(lambda: self("--create --mirror-config mirror.properties").status == 0, 10), self("--create --mirror-config mirror.properties")
        self.started = self(f"--start --topics {patterns}") if patterns else None

    def __call__(self, words):
        return self.site.mirrors("--mirror", self.name, *words.split())

    def round(self):
        """Two, because the first may only find the groups."""
        return [wire.sync(self.site.c, self.name, wire.RUN) for _ in range(2)][1]

    def rights(self, user):
        self.round()
        return wire.acls(self.site.c, "User:" + user)


def grant(site, user, words, verb="--add", permission="allow"):
    succeeds(site.run(*f"acls {verb} --{permission}-principal User:{user} {words}".split()))


def revoke(site, user, words, permission="allow"):
    grant(site, user, words, "--remove --force", permission)


def reads(*names):
    return {(TOPIC, name, LITERAL, READ, ALLOW) for name in names}


def test_only_mirrored_rights(east, west, check):
    topic(east, "orders", 1), topic(west, "tenant", 1)
    assert wire.commit(east.c, "billing", "orders", 1) == 0
    grant(east, "wide", "--operation Read --topic * --group *")
    grant(east, "wide", "--operation Write --transactional-id * --topic tenant")
    m = Mirror("scope", east, west, None, "sync.acls.enabled=true")
    check.says("a dry run names the ACLs that are held back", m("--start --topics orders --dry-run"), 0, "TRANSACTIONAL_ID;*;Write", "held back")
    m("--start --topics orders")
    becomes(check, "wildcards are copied only for what is mirrored", lambda: m.rights("wide"), reads("orders") | {(GROUP, "billing", LITERAL, READ, ALLOW)})
    check.says("the rest is reported", m("--describe"), 0, "TOPIC;*;Read;ALLOW;User:wide", "GROUP;*;Read", "TRANSACTIONAL_ID;*;Write", "TOPIC;tenant;Write")
    if m("--alter --add-config acls.unrestricted=TOPIC;;Read").status == 0:
        check.equal("acls.unrestricted copies an ACL as it is", reads("*") <= m.rights("wide"), True)
        m("--alter --delete-config acls.unrestricted")
        check.equal("until it is taken back", reads("*", "orders") & m.rights("wide"), reads("orders"))


def test_revocations(east, west, check):
    names = "r-copy", "r-local", "r-both", "r-moved", "r-live"
    grant(west, "app", "--operation Read --topic r-local")
    for name in names:
        topic(east, name)
        grant(east, "app", f"--operation Read --topic {name}")
    m = Mirror("revocations", east, west, "r-.*", "sync.acls.enabled=true", "acls.include=;;;;User:app")
    check.equal("rights on mirrored topics are copied", m.rights("app"), reads(*names))
    acl = {"resource_type": TOPIC, "resource_name": "r-both", "principal": "User:app", "host": "*", "operation": READ, "permission_type": ALLOW}
    assert wire.ask(west.c, "create_acls", 1, creations=[acl])["results"][0]["error_code"] == 0  # the command would skip an ACL that exists
    m("--stop --topics r-moved,r-live")
    west[1].kill()
    assert west.start()
    west.c = west[1].conn(90)
    revoke(east, "app", "--operation Read --topic r-copy --topic r-local --topic r-both --topic r-moved")
    revoke(west, "app", "--operation Read --topic r-live")
    becomes(check, "a revocation reaches only the copies on topics that are still mirrored", lambda: m.rights("app"), reads("r-local", "r-both", "r-moved"))
    check.equal("and is logged", "removes its copy of the ACL TOPIC;r-copy;Read;ALLOW;User:app, because the source" in west[1].words(), True)
    m("--stop --topics .*")
    grant(east, "app", "--operation Read --topic r-copy --group g")
    check.equal("a stopped mirror copies no ACL", m.rights("app"), reads("r-local", "r-both", "r-moved"))


def test_denies(east, west, check):
    denied = {(TOPIC, "d", LITERAL, READ, DENY)}
    topic(east, "d")
    grant(east, "*", "--operation Read --topic d")
    grant(east, "bad", "--operation Read --topic *", permission="deny")
    m = Mirror("denies", east, west, "d", "sync.acls.enabled=true", "acls.include=TOPIC;d;;ALLOW")
    check.equal("a DENY comes with the ALLOW that it overrides", (m.rights("*"), m.rights("bad")), (reads("d"), denied))
    grant(west, "bad", "--operation All --topic d --resource-pattern-type prefixed")
    revoke(east, "bad", "--operation Read --topic *", "deny")
    check.equal("it stays while it overrides a local ALLOW", (denied <= m.rights("bad"), m("--describe").has(0, "overrides an ALLOW")), (True, True))
    revoke(west, "bad", "--operation All --topic d --resource-pattern-type prefixed")
    check.equal("and then follows the source", m.rights("bad"), set())


def test_opposite_mirrors(east, west, check):
    topic(east, "o-east", 1), topic(west, "o-west", 1)
    assert wire.commit(east.c, "o", "o-east", 1) == wire.commit(east.c, "local", "o-east", 1) == wire.commit(west.c, "local", "o-west", 1) == 0
    grant(east, "loop", "--operation Read --group *")
    lines = "sync.acls.enabled=true", "acls.include=;;;;User:loop"
    there = Mirror("there", east, west, "o-east", *lines, "topic.prefix=east.")
    back = Mirror("back", west, east, "o-west", *lines, "topic.prefix=west.")
    becomes(check, "a wildcard is narrowed, but not to a local group", lambda: there.rights("loop"), {(GROUP, "o", LITERAL, READ, ALLOW)})
    assert wire.commit(west.c, "o", "o-west", 1) == 0
    check.equal("the copy does not flow back", back.rights("loop"), {(GROUP, "*", LITERAL, READ, ALLOW)})
    revoke(east, "loop", "--operation Read --group *")
    becomes(check, "so it ends with the wildcard", lambda: (back.rights("loop"), there.rights("loop")), (set(), set()))


def test_returning_acls(east, west, check):
    topic(east, "t", 1)
    grant(east, "gone", "--operation Read --topic t")
    there = Mirror("there", east, west, "t", "sync.acls.enabled=true")
    assert there.rights("gone")
    succeeds(there("--stop --planned --topics t"))
    revoke(east, "gone", "--operation Read --topic t")
    grant(west, "new", "--operation Read --topic t")
    back = Mirror("back", west, east, "t --fail-back", "sync.acls.enabled=true")
    check.equal("a fail-back copies new ACLs, but no revoked ones", (len(back.rights("new")), back.rights("gone")), (1, set()))


def test_purged_source(east, west, check):
    def skipped():
        with urllib.request.urlopen(f"http://{west[1].addr}:9404/metrics", timeout=60) as got:
            return [line.split()[-1] for line in got.read().decode().splitlines() if "skipped_offsets_total{" in line and "repartition" in line]
    topic(east, "repartition", 3)
    m = Mirror("purge", east, west, "repartition")
    becomes(check, "the topic is copied", lambda: west.c.end("repartition"), 3)
    m("--pause --topics repartition")
    produce(east, "repartition", 5)
    east.c.delete_records("repartition", {0: 7})
    m("--resume --topics repartition")
    becomes(check, "copying continues after a purge", lambda: (west.c.end("repartition", 0, EARLIEST), west.c.end("repartition")), (7, 8))
    check.equal("with a log line and a counter", ("skipped offsets 3 to 6 of repartition-0" in west[1].words(), skipped()), (True, ["4"]))


def test_deleted_topics(east, west, check):
    topic(east, "x-moved", 2), topic(east, "x-gone", 2), topic(east, "x-stays", 2)
    m = Mirror("deleted", east, west, "x-.*")
    becomes(check, "the topics are copied", lambda: [west.c.end(t) for t in ("x-moved", "x-gone", "x-stays")], [2] * 3)
    m("--stop --topics x-moved")
    assert west.c.delete_topic("x-moved") == 0
    m.round()
    check.equal("a topic that was stopped and deleted is not copied again", exists(west, "x-moved"), False)
    west.c.create("x-moved"), m.round(), m.round()
    check.equal("nor taken back when it is created again", until(lambda: west.c.produce("x-moved", batch([b"x"]))[:2] == (0, 0), 3), True)
    m("--stop --topics .*")
    assert west.c.delete_topic("x-gone") == 0
    back = Mirror("deleted-back", west, east, None)
    check.says("a fail-back names a topic that only this cluster has", back("--start --topics x-[gs].* --fail-back"), 0, "x-gone: The source does not have")
    assert until(lambda: east.partitions("deleted-back")["x-stays", 0]["state"] == "MIRRORING", 30)
    back("--stop --topics x-stays")
    check.says("restoring the standby names it too", m("--start --topics x-[gs].* --fail-back"), 0, "x-gone: The topic was stopped and then deleted")
    check.equal("and does not bring it back", exists(west, "x-gone"), False)
    check.equal("unless it is started by its name", (m("--start --topics x-gone").status, exists(west, "x-gone")), (0, True))


def test_guarantees(east, west, check):
    def alter(words):
        return west.run("configs", "--alter", "--topic", "g-kept", *words.split())
    strong = {"message.timestamp.type": "LogAppendTime", "min.insync.replicas": "2"}
    topic(east, "g-kept", 1, **strong), topic(east, "g-lost", 1, **strong), topic(east, "g-keyed", cleanup_policy="compact")
    m = Mirror("guarantees", east, west, "g-kept")
    for words in "--add-config retention.ms=5", "--add-config write.caching=true", "--delete-config message.timestamp.type", "--add-config min.insync.replicas=1":
        check.says(f"a mirror topic refuses {words}", alter(words), 1, "topic.properties.exclude")
    check.says("but takes a config that is not synced", alter("--add-config unclean.leader.election.enable=false"), 0)
    check.says("the cut-over succeeds", m("--stop --planned --topics g-kept"), 0)
    check.equal("it keeps the guarantees", {k: v for k, v in wire.overrides(west.c, "g-kept").items() if k in strong}, strong)
    check.says("and frees the configs", alter("--add-config retention.ms=5000000"), 0)
    m = Mirror("weaker", east, west, "g-lost,g-keyed", "sync.topic.configs.enabled=false")
    check.says("a cut-over names a guarantee that is lost", m("--stop --planned --topics g-lost"), 0, "message.timestamp.type=LogAppendTime, which will not hold")
    check.says("compaction is one", m("--stop --planned --topics g-keyed"), 0, "cleanup.policy=compact, which will not hold")


def test_start_position(east, west, check):
    now = int(time.time() * 1000)
    for name, position, start in ("s-latest", "latest", 5), ("s-time", now - 5000, 2):
        topic(east, name)
        produce(east, name, 2, now - 9000), produce(east, name, 3, now)
        m = Mirror(name, east, west, None)
        check.says(f"start.position={position} is accepted", m(f"--alter --add-config start.position={position}"), 0)
        check.says("a dry run names it", m(f"--start --topics {name} --dry-run"), 0, "before start.position")
        check.says("and so does the start", m(f"--start --topics {name}"), 0, "before start.position")
        produce(east, name, 1)
        becomes(check, "the copy begins there, and has what follows the command", lambda: (west.c.end(name, 0, EARLIEST), west.c.end(name)), (start, 6))
    topic(east, "s-compact", cleanup_policy="compact")
    m = Mirror("s-compact", east, west, "s-compact", "start.position=latest", "sync.topic.configs.enabled=false")
    check.says("a compacted topic that would lack keys is refused", m.started, 1, "would leave out keys")
    m("--alter --add-config sync.topic.configs.enabled=true")
    becomes(check, "unless its cleanup.policy is copied", lambda: m("--start --topics s-compact").status, 0)
    check.says("a date that does not exist is refused", m("--alter --add-config start.position=2026-02-29T00:00:00Z"), 1, "start.position must be")


def test_slow_tiered_source(west, scratch, check):
    """Each download takes ten times as long as a fetch waits."""
    s3 = MockS3()
    store = f"s3.bucket.name={BUCKET}", f"s3.endpoint.url={s3.url}", "s3.region=us-east-1", f"aws.access.key.id={ACCESS_KEY}", f"aws.secret.access.key={SECRET_KEY}"
    north = Site(scratch, "north", 3, 1, ["remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=100", "remote.fetch.max.wait.ms=50",
                                          "rlmm.config.remote.log.metadata.topic.num.partitions=1", *("rsm.config.storage." + line for line in store)])
    north.c = north[1].conn(90)
    topic(north, "tiered", 35, remote_storage_enable="true", internal_segment_bytes="1100", local_retention_bytes="1")
    assert until(lambda: " 30" in north.run("get-offsets", "--topic", "tiered", "--time", "earliest-local").out.replace(":", " "), 30)
    s3.fault = lambda request: time.sleep(0.5) if request.command == "GET" else None
    check.equal("the source returns empty fetches", north.c.fetch("tiered", 0), (0, 35, b""))
    Mirror("tiered", north, west, "tiered", "fetch.wait.max.ms=50")
    becomes(check, "the mirror copies everything", lambda: west.c.end("tiered"), 35)


class AbandoningSource(wire.OldSource):
    """As Kafka with a slow store, it returns no records to a fetch that waits less than a read takes, however often it is repeated."""
    READ_MS, abandoned = 200, 0

    def respond(self, request, server):
        body, header = super().respond(request, server), Cursor(request)
        key, _, _ = header.take("hhi")
        header.string()
        if key != FETCH or header.take("ii")[1] >= self.READ_MS or b"abandoned" not in body:
            return body
        self.abandoned += 1
        time.sleep(0.05)
        return body[:body.index(b"abandoned") + len("abandoned") + struct.calcsize(">iihqqqi")] + bytes(4)


def test_abandoned_reads(west, scratch, check):
    south = Site(scratch, "south", 4, 1, ["listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093,OLD://HOST:9095",
                                          "advertised.listeners=PLAINTEXT://HOST:9092,OLD://HOST:9096",
                                          "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OLD:PLAINTEXT"])
    south.c, proxy = south[1].conn(90), AbandoningSource(south[1].addr)
    topic(south, "abandoned", 5)
    Mirror("abandoned", south, west, "abandoned", f"bootstrap.servers={south[1].addr}:9096")
    becomes(check, "a source that abandons slow reads is copied", lambda: (west.c.end("abandoned"), proxy.abandoned > 0), (5, True))
