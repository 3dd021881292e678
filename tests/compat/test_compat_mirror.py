"""A release's mirror continues, and the direction is changed. west mirrors east."""
import re
import sys
import urllib.request
from pathlib import Path

from raw import batch
from sites import Site
from upgrading import HERE, NOW, PREVIOUS, becomes, consume, each_release, run, setup, use
from waiting import until

sys.path.append(str(HERE.parent / "e2e"))
import mirror_sync_wire as wire  # noqa: E402

TOPICS = "orders", "early", "moved", "alarm", "gone"
POLICY_VIOLATION = 44
SETTINGS = ["super.users=User:ANONYMOUS", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "mirror.metadata.refresh.interval.ms=300", "rookery.http.listeners=HOST:9404"]


def produce(site, topic, count=1):
    """Returns the last error code. Each record is a batch."""
    return [site.c.produce(topic, batch([site.name.encode()]))[0] for _ in range(count)][-1]


def written(**counts):
    return list(enumerate(name.encode() for name, count in counts.items() for _ in range(count)))


def create_mirror(site, source):
    path = Path("mirror.properties")
    path.write_text(f"bootstrap.servers={source.bootstrap()}\nfetch.wait.max.ms=100\nfetch.backoff.ms=50\n"
                    "sync.group.offsets.interval.ms=100\nsync.acls.enabled=true\n")
    setup(site, f"cluster-mirrors --create --mirror {source.name} --mirror-config {path}")


def forth(west, words):
    return run(west, "cluster-mirrors --mirror east " + words)


def back(east, words):
    return run(east, "cluster-mirrors --mirror west " + words)


def change_right(east, verb, user):
    setup(east, f"acls {verb} --allow-principal User:{user} --operation Read --topic orders")


def has_rights(west, *users):
    """In west, after two complete rounds."""
    for _ in range(2):
        assert wire.sync(west.c, "east", wire.RUN).error == 0
    return [bool(wire.acls(west.c, "User:" + user)) for user in users]


def copied_bytes(west):
    """Of orders, since west has started."""
    with urllib.request.urlopen(f"http://{west[1].addr}:9404/metrics", timeout=60) as got:
        return int(re.search(r'^rookery_mirror_partition_bytes_total\{.*"orders".*\} (\d+)', got.read().decode(), re.M)[1])


def topics(west):
    return {t["name"]: (t["topic_id"], t["state"]) for t in west.describe("east")["topics"]}


def mirror_with_the_release(east, west, has_notes):
    for topic in TOPICS:
        assert east.c.create(topic, 1, [("segment.ms", "7000000"), ("message.timestamp.type", "LogAppendTime")]) == 0
        assert east.c.wait_leader(topic) and produce(east, topic, 20) == 0
    assert wire.commit(east.c, "billing", "orders", 12) == 0
    change_right(east, "--add", "old"), change_right(east, "--add", "kept")
    create_mirror(west, east)
    assert forth(west, "--start --topics .*").status == 0
    assert until(lambda: [west.c.end(t) for t in TOPICS] == [20] * len(TOPICS) and wire.committed(west.c, "billing", "orders")[0] == 12)
    assert until(lambda: has_rights(west, "old", "kept") == [True, True])
    assert forth(west, "--stop --topics moved,alarm,gone").status == 0
    assert produce(west, "moved", 3) == produce(east, "moved", 2) == produce(west, "alarm") == produce(east, "alarm", 2) == 0
    if has_notes:  # an earlier release copies a deleted topic again
        assert west.c.delete_topic("gone") == 0 and until(lambda: "gone" not in topics(west))


def upgrade(site, stop):
    stop()
    assert site.start() and site.in_sync(["orders", "early", "moved", "alarm", "__consumer_offsets"], 1), site[1].words()[-2000:]
    site.c = site[1].conn(90)


def continues(check, east, west, stage, end):
    assert produce(east, "orders", 5) == 0 and wire.commit(east.c, "billing", "orders", end) == 0
    setup(east, f"configs --alter --topic orders --add-config segment.ms={end}000000")
    becomes(check, f"{stage}: records, offsets and configs are copied", lambda: (
        west.c.end("orders"), wire.committed(west.c, "billing", "orders")[0], wire.overrides(west.c, "orders").get("segment.ms")),
        (end, end, f"{end}000000"))
    check.equal(f"{stage}: only the new records were fetched", copied_bytes(west), (end - 20) * len(batch([b"east"])))
    check.equal(f"{stage}: kcat reads all of them", consume(west, "orders"), written(east=end))


def rights(check, east, west, has_notes):
    change_right(east, "--add", "new")
    becomes(check, "a new ACL is copied", lambda: has_rights(west, "old", "kept", "new"), [True] * 3)
    change_right(east, "--remove --force", "old"), change_right(east, "--remove --force", "new")
    becomes(check, "a revocation removes it, and " + ("the release's copy too" if has_notes else "leaves the release's copy"),
            lambda: has_rights(west, "old", "kept", "new"), [not has_notes, True, False])


def change_direction(check, east, west):
    check.says("the release's stop can be undone", forth(west, "--start --topics alarm --undo-stop --accept-loss"), 0, "drops 1 record")
    becomes(check, "that copy continues", lambda: consume(west, "alarm"), written(east=22))
    check.says("a planned stop", forth(west, "--stop --planned --topics orders"), 0, "Read-only at the source: 1 topic")
    check.equal("moves the writes", (produce(east, "orders"), produce(west, "orders", 2)), (POLICY_VIOLATION, 0))
    create_mirror(east, west)
    check.says("a fail-back, also from the release's stop", back(east, "--start --topics orders,moved --fail-back"), 0,
         "orders drops 0 records", "moved drops 2 records")
    check.says("and a planned stop in the other direction", back(east, "--stop --planned --topics orders,moved"), 0)
    check.equal("bring all records back", [consume(east, "orders"), consume(east, "moved")], [written(east=30, west=2), written(east=20, west=3)])
    check.equal("and the writes", (produce(east, "orders"), produce(west, "orders")), (0, POLICY_VIOLATION))


@each_release(3)
def test_mirror(release, namespace, scratch, check):
    has_notes = release.format >= 4  # and recognizes its copies of ACLs
    use(release.program())
    east, west = Site(scratch, "east", 1, 1, SETTINGS), Site(scratch, "west", 2, 1, SETTINGS)
    east.c, west.c = east[1].conn(90), west[1].conn(90)
    mirror_with_the_release(east, west, has_notes)
    before = topics(west)
    use(NOW)
    if release != PREVIOUS:  # only its data opens; it is no source for this build
        upgrade(east, east.term)
    upgrade(west, west[1].kill)
    check.equal("the synced offsets and ACLs are there", (wire.committed(west.c, "billing", "orders")[0], has_rights(west, "old", "kept")), (12, [True, True]))
    continues(check, east, west, "from the release", 25)
    check.equal("the topics keep their IDs and states, and no deleted one returns", topics(west), before)
    check.equal("a mirror topic stays read-only, and a stopped one keeps its own records",
          (produce(west, "orders"), consume(west, "moved")), (POLICY_VIOLATION, written(east=20, west=3)))
    becomes(check, "message.timestamp.type follows the source", lambda: wire.overrides(west.c, "orders").get("message.timestamp.type"), "LogAppendTime")
    check.says("a planned stop makes the source read-only", forth(west, "--stop --planned --topics early"), 0, "Read-only at the source")
    check.equal("and the standby writable", (produce(east, "early"), produce(west, "early")), (POLICY_VIOLATION, 0))
    upgrade(east, east.term)
    continues(check, east, west, "from this build", 30)
    rights(check, east, west, has_notes)
    change_direction(check, east, west)
    check.equal("both nodes stop cleanly", west.term() + east.term(), [0, 0])
