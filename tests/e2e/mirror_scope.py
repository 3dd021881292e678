"""mirror_scope.py FOLDER [CASE...]: see the script `mirror-scope`. Each case has its own mirror, topics and users."""
import os
import struct
import sys
import time
import urllib.request

import mirror_sync_wire as wire
from minio import ACCESS_KEY, BUCKET, SECRET_KEY
from mock_s3 import MockS3
from node import Report
from raw import FETCH, Cursor, batch, string
from sites import Site
from waiting import until

os.chdir(sys.argv[1])
report = Report("mirror-scope")
TOPIC, GROUP, LITERAL, PREFIXED, READ, WRITE, DENY, ALLOW, EARLIEST = 2, 3, 3, 4, 3, 4, 2, 3, -2
SETTINGS = ["super.users=User:ANONYMOUS", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "mirror.metadata.refresh.interval.ms=300", "rookery.http.listeners=HOST:9404", "auto.create.topics.enable=false"]
east, west = Site(sys.argv[1], "east", 1, 1, SETTINGS), Site(sys.argv[1], "west", 2, 1, SETTINGS)
for each in east, west:
    each.c = each[1].conn(90)


def equal(what, got, wanted):
    report.check(what, got == wanted, "" if got == wanted else f"{got!r}, not {wanted!r}")


def becomes(what, get, wanted):
    equal(what, wanted if until(lambda: get() == wanted, 20) else get(), wanted)


def says(what, got, status, *texts):
    report.check(what, got.has(status, *texts), "" if got.has(status, *texts) else str(got))


def run(site, words):
    got = site.run(*words.split())
    assert got.status == 0, got
    return got


def topic(site, name, records=0, **configs):
    assert site.c.create(name, 1, [(k.replace("_", "."), v) for k, v in configs.items()]) == 0 and site.c.wait_leader(name)
    produce(site, name, records)


def produce(site, name, count, now=None):
    for _ in range(count):
        assert until(lambda: site.c.produce(name, batch([b"x"], now=now))[0] == 0, 30)


def exists(site, name):
    return len(site.c.metadata(name)[1][name][1]) > 0


class Mirror:
    def __init__(self, name, patterns, *lines, source=east, site=west):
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
    run(site, f"acls {verb} --{permission}-principal User:{user} {words}")


def revoke(site, user, words, permission="allow"):
    grant(site, user, words, "--remove --force", permission)


def reads(*names):
    return {(TOPIC, name, LITERAL, READ, ALLOW) for name in names}


def only_mirrored_rights():
    topic(east, "orders", 1), topic(west, "tenant", 1)
    assert wire.commit(east.c, "billing", "orders", 1) == 0
    grant(east, "wide", "--operation Read --topic * --group *")
    grant(east, "wide", "--operation Write --transactional-id * --topic tenant")
    m = Mirror("scope", None, "sync.acls.enabled=true")
    says("a dry run names the ACLs that are held back", m("--start --topics orders --dry-run"), 0, "TRANSACTIONAL_ID;*;Write", "held back")
    m("--start --topics orders")
    becomes("wildcards are copied only for what is mirrored", lambda: m.rights("wide"), reads("orders") | {(GROUP, "billing", LITERAL, READ, ALLOW)})
    says("the rest is reported", m("--describe"), 0, "TOPIC;*;Read;ALLOW;User:wide", "GROUP;*;Read", "TRANSACTIONAL_ID;*;Write", "TOPIC;tenant;Write")
    if m("--alter --add-config acls.unrestricted=TOPIC;;Read").status == 0:
        equal("acls.unrestricted copies an ACL as it is", reads("*") <= m.rights("wide"), True)
        m("--alter --delete-config acls.unrestricted")
        equal("until it is taken back", reads("*", "orders") & m.rights("wide"), reads("orders"))
    m("--stop --topics orders")
    revoke(east, "wide", "--operation Read --topic * --group *")
    revoke(east, "wide", "--operation Write --transactional-id * --topic tenant")


def revocations():
    names = "r-copy", "r-local", "r-both", "r-moved", "r-live"
    grant(west, "app", "--operation Read --topic r-local")
    for name in names:
        topic(east, name)
        grant(east, "app", f"--operation Read --topic {name}")
    m = Mirror("revocations", "r-.*", "sync.acls.enabled=true", "acls.include=;;;;User:app")
    equal("rights on mirrored topics are copied", m.rights("app"), reads(*names))
    create_acls = b"\0\0\0\1\2" + string("r-both") + b"\3" + string("User:app") + string("*") + bytes([READ, ALLOW])
    assert west.c.call(30, 1, create_acls).take("iih")[2] == 0  # the command would skip an ACL that exists
    m("--stop --topics r-moved,r-live")
    west[1].kill()
    assert west.start()
    west.c = west[1].conn(90)
    revoke(east, "app", "--operation Read --topic r-copy --topic r-local --topic r-both --topic r-moved")
    revoke(west, "app", "--operation Read --topic r-live")
    becomes("a revocation reaches only the copies on topics that are still mirrored", lambda: m.rights("app"), reads("r-local", "r-both", "r-moved"))
    equal("and is logged", "removes its copy of the ACL TOPIC;r-copy;Read;ALLOW;User:app, because the source" in west[1].words(), True)
    m("--stop --topics .*")
    grant(east, "app", "--operation Read --topic r-copy --group g")
    equal("a stopped mirror copies no ACL", m.rights("app"), reads("r-local", "r-both", "r-moved"))


def denies():
    denied = {(TOPIC, "d", LITERAL, READ, DENY)}
    topic(east, "d")
    grant(east, "*", "--operation Read --topic d")
    grant(east, "bad", "--operation Read --topic *", permission="deny")
    m = Mirror("denies", "d", "sync.acls.enabled=true", "acls.include=TOPIC;d;;ALLOW")
    equal("a DENY comes with the ALLOW that it overrides", (m.rights("*"), m.rights("bad")), (reads("d"), denied))
    grant(west, "bad", "--operation All --topic d --resource-pattern-type prefixed")
    revoke(east, "bad", "--operation Read --topic *", "deny")
    equal("it stays while it overrides a local ALLOW", (denied <= m.rights("bad"), m("--describe").has(0, "overrides an ALLOW")), (True, True))
    revoke(west, "bad", "--operation All --topic d --resource-pattern-type prefixed")
    equal("and then follows the source", m.rights("bad"), set())
    m("--stop --topics d")


def opposite_mirrors():
    topic(east, "o-east", 1), topic(west, "o-west", 1)
    assert wire.commit(east.c, "o", "o-east", 1) == 0 and wire.commit(west.c, "o", "o-west", 1) == 0
    grant(east, "loop", "--operation Read --group *")
    lines = "sync.acls.enabled=true", "acls.include=;;;;User:loop"
    there = Mirror("there", "o-east", *lines, "topic.prefix=east.")
    back = Mirror("back", "o-west", *lines, "topic.prefix=west.", source=west, site=east)
    becomes("a wildcard is narrowed", lambda: there.rights("loop"), {(GROUP, "o", LITERAL, READ, ALLOW)})
    equal("the copy does not flow back", back.rights("loop"), {(GROUP, "*", LITERAL, READ, ALLOW)})
    revoke(east, "loop", "--operation Read --group *")
    becomes("so it ends with the wildcard", lambda: (back.rights("loop"), there.rights("loop")), (set(), set()))
    there("--stop --topics .*"), back("--stop --topics .*")


def purged_source():
    def skipped():
        with urllib.request.urlopen(f"http://{west[1].addr}:9404/metrics", timeout=60) as got:
            return [line.split()[-1] for line in got.read().decode().splitlines() if "skipped_offsets_total{" in line and "repartition" in line]
    topic(east, "repartition", 3)
    m = Mirror("purge", "repartition")
    becomes("the topic is copied", lambda: west.c.end("repartition"), 3)
    m("--pause --topics repartition")
    produce(east, "repartition", 5)
    east.c.delete_records("repartition", {0: 7})
    m("--resume --topics repartition")
    becomes("copying continues after a purge", lambda: (west.c.end("repartition", 0, EARLIEST), west.c.end("repartition")), (7, 8))
    equal("with a log line and a counter", ("skipped offsets 3 to 6 of repartition-0" in west[1].words(), skipped()), (True, ["4"]))


def deleted_topics():
    topic(east, "x-moved", 2), topic(east, "x-gone", 2), topic(east, "x-stays", 2)
    m = Mirror("deleted", "x-.*")
    becomes("the topics are copied", lambda: [west.c.end(t) for t in ("x-moved", "x-gone", "x-stays")], [2] * 3)
    m("--stop --topics x-moved")
    assert west.c.delete_topic("x-moved") == 0
    m.round()
    equal("a topic that was stopped and deleted is not copied again", exists(west, "x-moved"), False)
    west.c.create("x-moved"), m.round(), m.round()
    equal("nor taken back when it is created again", until(lambda: west.c.produce("x-moved", batch([b"x"]))[:2] == (0, 0), 3), True)
    m("--stop --topics .*")
    assert west.c.delete_topic("x-gone") == 0
    back = Mirror("deleted-back", None, source=west, site=east)
    says("a fail-back names a topic that only this cluster has", back("--start --topics x-[gs].* --fail-back"), 0, "x-gone: The source does not have")
    assert until(lambda: east.partitions("deleted-back")["x-stays", 0]["state"] == "MIRRORING", 30)
    back("--stop --topics x-stays")
    says("restoring the standby names it too", m("--start --topics x-[gs].* --fail-back"), 0, "x-gone: The topic was stopped and then deleted")
    equal("and does not bring it back", exists(west, "x-gone"), False)
    equal("unless it is started by its name", (m("--start --topics x-gone").status, exists(west, "x-gone")), (0, True))


def guarantees():
    def alter(words):
        return west.run("configs", "--alter", "--topic", "g-kept", *words.split())
    strong = {"message.timestamp.type": "LogAppendTime", "min.insync.replicas": "2"}
    topic(east, "g-kept", 1, **strong), topic(east, "g-lost", 1, **strong), topic(east, "g-keyed", cleanup_policy="compact")
    m = Mirror("guarantees", "g-kept")
    for words in "--add-config retention.ms=5", "--add-config write.caching=true", "--delete-config message.timestamp.type", "--add-config min.insync.replicas=1":
        says(f"a mirror topic refuses {words}", alter(words), 1, "topic.properties.exclude")
    says("but takes a config that is not synced", alter("--add-config unclean.leader.election.enable=false"), 0)
    says("the cut-over succeeds", m("--stop --planned --topics g-kept"), 0)
    equal("it keeps the guarantees", {k: v for k, v in wire.overrides(west.c, "g-kept").items() if k in strong}, strong)
    says("and frees the configs", alter("--add-config retention.ms=5000000"), 0)
    m = Mirror("weaker", "g-lost,g-keyed", "sync.topic.configs.enabled=false")
    says("a cut-over names a guarantee that is lost", m("--stop --planned --topics g-lost"), 0, "message.timestamp.type=LogAppendTime, which will not hold")
    says("compaction is one", m("--stop --planned --topics g-keyed"), 0, "cleanup.policy=compact, which will not hold")


def start_position():
    now = int(time.time() * 1000)
    for name, position, start in ("s-latest", "latest", 5), ("s-time", now - 5000, 2):
        topic(east, name)
        produce(east, name, 2, now - 9000), produce(east, name, 3, now)
        m = Mirror(name, None)
        says(f"start.position={position} is accepted", m(f"--alter --add-config start.position={position}"), 0)
        says("a dry run names it", m(f"--start --topics {name} --dry-run"), 0, "before start.position")
        says("and so does the start", m(f"--start --topics {name}"), 0, "before start.position")
        produce(east, name, 1)
        becomes("the copy begins there, and has what follows the command", lambda: (west.c.end(name, 0, EARLIEST), west.c.end(name)), (start, 6))
    topic(east, "s-compact", cleanup_policy="compact")
    m = Mirror("s-compact", "s-compact", "start.position=latest", "sync.topic.configs.enabled=false")
    says("a compacted topic that would lack keys is refused", m.started, 1, "would leave out keys")
    m("--alter --add-config sync.topic.configs.enabled=true")
    becomes("unless its cleanup.policy is copied", lambda: m("--start --topics s-compact").status, 0)
    says("a date that does not exist is refused", m("--alter --add-config start.position=2026-02-29T00:00:00Z"), 1, "start.position must be")


def slow_tiered_source():
    """Each download takes ten times as long as a fetch waits."""
    s3 = MockS3()
    store = f"s3.bucket.name={BUCKET}", f"s3.endpoint.url={s3.url}", "s3.region=us-east-1", f"aws.access.key.id={ACCESS_KEY}", f"aws.secret.access.key={SECRET_KEY}"
    north = Site(sys.argv[1], "north", 3, 1, ["remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=100", "remote.fetch.max.wait.ms=50",
                                              "rlmm.config.remote.log.metadata.topic.num.partitions=1", *("rsm.config.storage." + line for line in store)])
    north.c = north[1].conn(90)
    topic(north, "tiered", 35, remote_storage_enable="true", internal_segment_bytes="1100", local_retention_bytes="1")
    assert until(lambda: " 30" in north.run("get-offsets", "--topic", "tiered", "--time", "earliest-local").out.replace(":", " "), 30)
    s3.fault = lambda request: time.sleep(0.5) if request.command == "GET" else None
    equal("the source returns empty fetches", north.c.fetch("tiered", 0), (0, 35, b""))
    Mirror("tiered", "tiered", "fetch.wait.max.ms=50", source=north)
    becomes("the mirror copies everything", lambda: west.c.end("tiered"), 35)
    north.close()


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


def abandoned_reads():
    south = Site(sys.argv[1], "south", 4, 1, ["listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093,OLD://HOST:9095",
                                              "advertised.listeners=PLAINTEXT://HOST:9092,OLD://HOST:9096",
                                              "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OLD:PLAINTEXT"])
    south.c, proxy = south[1].conn(90), AbandoningSource(south[1].addr)
    topic(south, "abandoned", 5)
    Mirror("abandoned", "abandoned", f"bootstrap.servers={south[1].addr}:9096", source=south)
    becomes("a source that abandons slow reads is copied", lambda: (west.c.end("abandoned"), proxy.abandoned > 0), (5, True))
    south.close()


for case in only_mirrored_rights, revocations, denies, opposite_mirrors, purged_source, deleted_topics, guarantees, start_position, slow_tiered_source, abandoned_reads:
    if case.__name__ in sys.argv[2:] or not sys.argv[2:]:
        case()
equal("all nodes stop cleanly", west.term() + east.term(), [0, 0])
