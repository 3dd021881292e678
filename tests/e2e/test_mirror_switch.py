"""Cut-over, failover, fail-back and an undone stop lose nothing that the command does not announce."""
import base64
import shlex
import threading
import time
from pathlib import Path

import pytest

import mirror_sync_wire as wire
from mirror_lib import becomes, running_site, succeeds
from raw import Closed, batch
from waiting import until

POLICY_VIOLATION, EARLIEST, DAY_MS = 44, -2, 86400000
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SETTINGS = ["listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093,SASL_PLAINTEXT://HOST:9094,OLD://HOST:9095",
            "advertised.listeners=PLAINTEXT://HOST:9092,SASL_PLAINTEXT://HOST:9094,OLD://HOST:9096",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,OLD:PLAINTEXT",
            "sasl.enabled.mechanisms=PLAIN", "super.users=User:ANONYMOUS",
            f'listener.name.sasl_plaintext.plain.sasl.jaas.config={MODULE} user_mirror="secret";',
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "mirror.metadata.refresh.interval.ms=500", "group.initial.rebalance.delay.ms=0"]
OWN_RETENTION = r"topic.properties.exclude=retention\\..*"


@pytest.fixture
def east(namespace, scratch, check):
    with running_site(check, scratch, "east", 1, SETTINGS + ["log.initial.task.delay.ms=3600000"]) as site:  # only west applies its retention
        yield site


@pytest.fixture
def west(namespace, scratch, check):
    with running_site(check, scratch, "west", 2, SETTINGS + ["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100"]) as site:
        yield site


@pytest.fixture
def kafka(east):
    """On port 9096, east looks like a source that cannot become read-only."""
    proxy = wire.OldSource(east[1].addr)
    proxy.edit = lambda _, body: body.replace(b"mirror.read.only", b"another.property")
    return proxy


def configure(site, topic, *argv):
    succeeds(site.run("configs", "--alter", "--topic", topic, *argv))


def replace_configs(site, topic, configs):
    """The AlterConfigs request that is not incremental. Returns its error code."""
    resource = {"resource_type": 2, "resource_name": topic, "configs": wire.entries(configs)}
    return wire.ask(site.c, "alter_configs", 0, resources=[resource])["responses"][0]["error_code"]


def produce(site, topic, count=1, age_ms=0):
    """Returns the last error code. Each record is a batch."""
    for _ in range(count):
        code = site.c.produce(topic, batch([site.name.encode()], now=int(time.time() * 1000) - age_ms))[0]
    return code


def values(site, topic):
    return [value.decode() for _, value in site.c.read_all(topic, offset=site.c.end(topic, at=EARLIEST))]


def create(east, topic, records, age_ms=0, **configs):
    assert east.c.create(topic, 1, [(k.replace("_", "."), str(v)) for k, v in configs.items()]) == 0 and east.c.wait_leader(topic)
    assert produce(east, topic, records, age_ms) == 0


class Mirror:
    def __init__(self, name, source, site, *lines, port=9092):
        self.name, self.source, self.site = name, source, site
        Path("mirror.properties").write_text("\n".join([f"bootstrap.servers={source[1].addr}:{port}", "fetch.wait.max.ms=100",
                                                        "fetch.backoff.ms=50", "sync.group.offsets.interval.ms=200", *lines]))
        succeeds(site.mirrors("--create", "--mirror", name, "--mirror-config", "mirror.properties"))

    def __call__(self, *argv):
        return self.site.mirrors(*argv, "--mirror", self.name, "--topics", self.name + ".*")

    def start(self):
        succeeds(self("--start"))
        return self.catch_up()

    def catch_up(self):
        assert until(lambda: all(p["state"] == "MIRRORING" and p["high_watermark"] == self.source.c.end(topic)
                                 for (topic, _), p in self.site.partitions(self.name).items()), 30), self("--describe")
        return self

    def sync(self):
        """A complete round, and a fetch after it."""
        wire.sync(self.site.c, self.name, wire.RUN)
        assert produce(self.source, self.name) == 0
        self.catch_up()

    def states(self):
        return [t["state"] for t in self.site.describe(self.name)["topics"]]

    def problems(self):
        return [(p["kind"], p["subject"]) for p in self.site.describe(self.name)["problems"]]


class Producer(threading.Thread):
    """Writes one record a second to east, and keeps the acknowledged offsets."""

    def __init__(self, east, topic):
        super().__init__(daemon=True)
        self.east, self.topic, self.acknowledged, self.refusals, self.done = east, topic, [], 0, threading.Event()
        self.start()
        assert until(lambda: self.acknowledged)

    def run(self):
        with self.east[1].conn(90) as c:
            while True:
                code, offset, *_ = c.produce(self.topic, batch([b"slow"]))
                self.acknowledged += [offset] * (code == 0)
                self.refusals += code == POLICY_VIOLATION
                if self.done.wait(1):
                    return

    def finish(self):
        """After one more attempt."""
        attempts = len(self.acknowledged) + self.refusals
        assert until(lambda: len(self.acknowledged) + self.refusals > attempts)
        self.done.set()
        self.join()


# --- fail-back

def fail_over_to_short_retention(east, west, name):
    """west keeps a day, and so none of east's 5 old records."""
    create(east, name, 5, 2 * DAY_MS, retention_ms=-1)
    forth = Mirror(name, east, west, OWN_RETENTION).start()
    configure(west, name, "--add-config", f"retention.ms={DAY_MS}")
    assert until(lambda: west.c.end(name, at=EARLIEST) == 5, 30)
    return forth


def test_history(east, west, check):
    forth = fail_over_to_short_retention(east, west, "history")
    produce(east, "history", 2)
    succeeds(forth.catch_up()("--stop"))
    produce(west, "history", 3), produce(east, "history"), configure(west, "history", "--add-config", "segment.ms=7000000")
    back = Mirror("history", west, east)
    check.says("a dry run names the dropped records, the changed configs and the kept history", back("--start", "--dry-run"), 0,
               "history drops 1 record that", "segment.ms changes from the default to 7000000", "keeps its older records")
    check.says("a fail-back from a standby with shorter retention", back("--start", "--fail-back"), 0, "Mirroring 1 topic")
    back.sync()
    check.equal("the primary keeps its older records", values(east, "history"), ["east"] * 7 + ["west"] * 4)
    check.equal("and its retention", wire.overrides(east.c, "history").get("retention.ms"), "-1")
    assert replace_configs(east, "history", {"retention.ms": "-1", "segment.ms": "7000000"}) == 0
    back.sync(), back.sync()
    check.equal("also after an AlterConfigs that omits mirror.keep.history",
                (east.c.end("history", at=EARLIEST), wire.overrides(east.c, "history").get("retention.ms")), (0, "-1"))
    configure(west, "history", "--add-config", "cleanup.policy=[compact,delete],segment.ms=8000000")
    becomes(check, "a later cleanup.policy that removes more is held back",
            lambda: [wire.overrides(east.c, "history").get(key, "delete") for key in ("segment.ms", "cleanup.policy")], ["8000000", "delete"])
    configure(west, "history", "--delete-config", "cleanup.policy")
    configure(east, "history", "--delete-config", "mirror.keep.history")
    back.sync()
    becomes(check, "until mirror.keep.history is deleted", lambda: (east.c.end("history", at=EARLIEST), wire.overrides(east.c, "history")["retention.ms"]),
            (5, str(DAY_MS)))


def test_gap(east, west, check):
    forth = fail_over_to_short_retention(east, west, "gap")
    succeeds(forth("--stop"))
    produce(west, "gap", 3), west.c.delete_records("gap", {0: 7})
    back = Mirror("gap", west, east)
    for option in "--dry-run", "--fail-back":
        check.says(f"{option} refuses a source that has deleted the place where the logs meet", back("--start", option), 1,
                   "would drop 5 records that may never have reached the source", "--accept-loss")
    check.says("with --accept-loss, the failed partition is reported", back("--start", "--fail-back", "--accept-loss"), 1,
               "gap drops 5 records", "5 of these records may never have reached", "gap-0 is FAILED", "--recover --accept-loss")
    check.equal("and has its records until then", values(east, "gap"), ["east"] * 5)


def test_hidden_failover(east, west, check):
    create(east, "hidden", 3)
    succeeds(Mirror("hidden", east, west).start()("--stop"))
    produce(east, "hidden", 2), produce(west, "hidden", 3), west.c.delete_records("hidden", {0: 5})
    back = Mirror("hidden", west, east)
    check.says("a source that has deleted exactly these offsets is not followed", back("--start", "--fail-back"), 1, "may never have had offsets 0 to 4")
    succeeds(back("--recover"))
    back.catch_up()
    check.equal("until the operator says so", values(east, "hidden"), ["east"] * 5 + ["west"])


@pytest.mark.parametrize("undo", [False, True])
def test_compacted_ahead(east, west, check, undo):
    create(east, "ahead", 3)
    forth = Mirror("ahead", east, west).start()
    succeeds(forth("--stop"))
    for site in east, west:
        produce(site, "ahead", 2), configure(site, "ahead", "--add-config", "cleanup.policy=compact")
    m, options = (forth, ["--undo-stop", "--accept-loss"]) if undo else (Mirror("ahead", west, east), ["--fail-back"])
    before = values(m.site, "ahead")
    check.says("a compacted topic that is ahead waits for consent", m("--start", *options), 1, "ahead-0 is FAILED", "--recover --accept-loss")
    check.equal("read-only, with its records", (produce(m.site, "ahead"), values(m.site, "ahead")), (POLICY_VIOLATION, before))
    succeeds(m("--recover", "--accept-loss"))
    m.catch_up()
    check.equal("and is then copied again", values(m.site, "ahead"), values(m.source, "ahead"))


def test_policy(east, west, check):
    create(east, "policy", 2)
    succeeds(Mirror("policy", east, west).start()("--stop"))
    configure(west, "policy", "--add-config", "cleanup.policy=compact")
    check.says("a fail-back does not begin to compact the history", Mirror("policy", west, east)("--start", "--fail-back"), 1,
               "cleanup.policy changes from the default to compact", "--accept-loss")


# --- cut-over

def test_members(east, west, check):
    create(east, "members", 120)
    assert wire.commit(east.c, "members", "members", 100) == 0
    m = Mirror("members", east, west).start()
    assert until(lambda: wire.committed(west.c, "members", "members")[0] == 100)
    wire.heartbeat(west.c, "members", "members", 0)
    assert wire.commit(east.c, "members", "members", 120) == 0
    check.says("a group whose members here refuse its offsets holds a cut-over back", m("--stop", "--planned", "--timeout", 1), 1,
               "is 100 instead of 120", "nothing was changed")
    wire.heartbeat(west.c, "members", "members", -1)
    check.equal("until they are gone", (m("--stop", "--planned").status, wire.committed(west.c, "members", "members")[0]), (0, 120))


def test_beginning(east, west, check):
    m = fail_over_to_short_retention(east, west, "beginning")
    for options in ("--timeout", 1), ("--dry-run",):
        check.says(f"a copy without its beginning holds a cut-over back, {options[0]}", m("--stop", "--planned", *options), 1,
                   "5 older records exist only at the source")
    check.says("unless the loss is accepted", m("--stop", "--planned", "--accept-loss"), 0, "lacks 5 older records")
    create(east, "expired", 5, 2 * DAY_MS, retention_ms=DAY_MS)
    m = Mirror("expired", east, west).start()
    succeeds(west.mirrors("--mirror", "expired", "--alter", "--add-config", "topic.properties.exclude=retention.ms"))  # west now applies it
    assert until(lambda: west.c.end("expired", at=EARLIEST) == 5, 30) and east.c.end("expired", at=EARLIEST) == 0
    check.says("records that have expired at the source too are not missed", m("--stop", "--planned"), 0)


def test_switch(east, west, check):
    create(east, "switch", 3)
    forth = Mirror("switch", east, west).start()
    check.says("a dry run names the source's change", forth("--stop", "--planned", "--dry-run"), 0, "Would be read-only at the source: 1 topic")
    check.equal("and changes nothing", (forth.states(), produce(east, "switch")), (["MIRRORING"], 0))
    producer = Producer(east, "switch")
    got = forth("--stop", "--planned")
    producer.finish()
    check.equal("a cut-over has every record that a slow producer got acknowledged", (got.status, west.c.end("switch")), (0, producer.acknowledged[-1] + 1))
    check.equal("because the source is read-only", (producer.refusals > 0, got.has(0, "Read-only at the source: 1 topic"), produce(west, "switch")), (True, True, 0))
    back = Mirror("switch", west, east)
    check.says("the other direction drops nothing", back("--start", "--fail-back"), 0, "drops 0 records")
    check.says("and switches back", back("--stop", "--planned"), 0)
    check.equal("one side is writable", (produce(east, "switch"), produce(west, "switch")), (0, POLICY_VIOLATION))
    check.says("a repeated cut-over does not take the topic back", forth("--stop", "--planned", "--timeout", 1), 1, "has mirror.read.only")
    check.says("a failover does, and says so", forth("--stop"), 0, "has mirror.read.only, and becomes writable")
    check.equal("it is then writable", produce(west, "switch"), 0)


def test_frozen(east, west, check):
    create(east, "frozen", 3, segment_ms=7000000)
    m = Mirror("frozen", east, west).start()
    succeeds(m("--stop", "--planned"))
    assert replace_configs(east, "frozen", {"retention.ms": "-1"}) == 0
    assert until(lambda: "segment.ms" not in wire.overrides(east.c, "frozen"))
    check.equal("an AlterConfigs that omits mirror.read.only keeps it", produce(east, "frozen"), POLICY_VIOLATION)
    for options in ["--dry-run"], []:
        check.says(f"undoing a planned stop says how the source becomes writable {options}", m("--start", "--undo-stop", *options), 0,
                   "neither cluster will accept records", "--topic frozen --delete-config mirror.read.only")
    configure(east, "frozen", "--delete-config", "mirror.read.only")
    becomes(check, "which works", lambda: produce(east, "frozen"), 0)
    succeeds(m.catch_up()("--stop"))
    got = m("--start", "--undo-stop")
    check.equal("a writable source gets no such advice", (got.status, got.has(0, "mirror.read.only")), (0, False))


def test_prefix(east, west, check):
    create(east, "prefix", 3)
    m = Mirror("prefix", east, west, "topic.prefix=east.")
    succeeds(m("--start"))
    check.says("a cut-over of a prefixed mirror has a quiet period", m("--stop", "--planned", "--quiet-period", 1), 0,
               "Still writable at the source: 1 topic, after 1 s")
    check.equal("and leaves the source writable", produce(east, "prefix"), 0)
    succeeds(m("--start", "--undo-stop"))
    succeeds(east.run("configs", "--alter", "--topic", "prefix", "--add-config", "mirror.read.only=true"))
    check.says("unless the operator has made it read-only", m("--stop", "--planned"), 0, "Read-only at the source: 1 topic")


def test_transaction(east, west, check):
    create(east, "transaction", 1)
    m = Mirror("transaction", east, west).start()
    commit = wire.begin_transaction(east.c, "transaction")
    check.says("a cut-over that times out", m("--stop", "--planned", "--timeout", 1), 1, "Making 1 topic read-only", "nothing was changed")
    check.equal("makes the source writable again", produce(east, "transaction"), 0)
    configure(east, "transaction", "--add-config", "mirror.read.only=true")
    check.says("unless it was read-only before", m("--stop", "--planned", "--timeout", 1), 1, "1 topic may be read-only")
    commit()
    # Three records and the marker, which the coordinator writes again if its fsync is slow.
    check.equal("a read-only source ends its transactions", (m("--stop", "--planned").status, west.c.end("transaction")),
                (0, max(4, east.c.end("transaction"))))


def test_quiet(east, west, kafka, check):
    create(east, "quiet", 3)
    m = Mirror("quiet", east, west, port=9096).start()
    producer = Producer(east, "quiet")
    got = m("--stop", "--planned", "--timeout", 2)
    producer.finish()
    check.says("with another source, a slow producer holds a cut-over back", got, 1, "nothing was changed")
    got = m("--stop", "--planned", "--quiet-period", 1)
    check.says("a quiet source does not", got, 0, "1 topic will not be made read-only", "Still writable at the source: 1 topic")
    produce(west, "quiet", 5), produce(east, "quiet", 2)
    becomes(check, "later records at the source are reported", m.problems, [("source_ahead", "quiet")])
    check.says("also by a repeated cut-over", m("--stop", "--planned"), 1, "the source has 2 records that this cluster lacks")


def restricted(east, west, name):
    """A running mirror whose principal may only read."""
    succeeds(east.run("acls", "--add", "--allow-principal", "User:mirror", "--operation", "Read", "--operation", "DescribeConfigs",
                      "--topic", name, "--group", "*"))
    return Mirror(name, east, west, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
                  f'sasl.jaas.config={MODULE} username="mirror" password="secret";', port=9094).start()


def test_rights(east, west, check):
    create(east, "rights", 1)
    m = restricted(east, west, "rights")
    check.says("a dry run finds that the source cannot become read-only", m("--stop", "--planned", "--dry-run"), 0, "needs AlterConfigs", "Would stay writable")
    succeeds(east.run("acls", "--add", "--allow-principal", "User:mirror", "--operation", "AlterConfigs", "--topic", "rights"))
    check.says("AlterConfigs is enough", m("--stop", "--planned", "--dry-run"), 0, "Would be read-only")
    got = m("--stop", "--planned", "--keep-source-writable", "--quiet-period", 1)
    check.equal("--keep-source-writable", (got.has(0, "Still writable"), produce(east, "rights")), (True, 0))


# --- failover

def test_failed(east, west, check):
    create(east, "failed", 3), create(east, "failed-not", 1), create(east, "plain", 3)
    m, plain = Mirror("failed", east, west).start(), Mirror("plain", east, west).start()
    for name in "failed", "plain":
        assert east.c.delete_topic(name) == 0
        create(east, name, 9)
    assert until(lambda: all(west.partitions(name)[name, 0]["state"] == "FAILED" for name in ("failed", "plain")), 60)
    check.says("a failover without options shows no lag of 0 for a failed partition", plain("--stop"), 0, "plain 1 unknown")
    check.equal("a failed partition has no lag of 0", west.partitions("failed")["failed", 0]["lag"], None)
    check.says("a dry run of a failover", m("--stop", "--dry-run"), 0, "failed 1 unknown", "failed-0 is FAILED", "2 topics would become writable")
    check.equal("stops nothing", m.states(), ["MIRRORING"] * 2)
    check.says("a failover names the failed partition", m("--stop", "--exclude", ".*-not"), 0, "failed 1 unknown", "failed-0 is FAILED")
    check.equal("--exclude leaves topics out", m.states(), ["STOPPED", "MIRRORING"])
    check.says("also from a cut-over", m("--stop", "--planned", "--exclude", "failed"), 0, "Stopped mirroring 1 topic")
    check.says("the stop of a re-created topic cannot be undone", m("--start", "--undo-stop", "--dry-run"), 1, "cannot be undone")


def test_alarm(east, west, check):
    create(east, "alarm", 5)
    commit = wire.begin_transaction(east.c, "alarm")
    assert wire.commit(east.c, "alarm", "alarm", 4) == 0
    m = Mirror("alarm", east, west).start()
    topic_id = west.describe("alarm")["topics"][0]["topic_id"]
    succeeds(m("--stop"))
    produce(west, "alarm", 3), commit(), produce(east, "alarm", 1)
    assert wire.commit(west.c, "alarm", "alarm", 10) == 0
    check.says("undoing a stop needs consent to drop records", m("--start", "--undo-stop"), 1, "would drop 4 records", "--accept-loss")
    check.says("not in the wrong cluster", Mirror("alarm", west, east)("--start", "--undo-stop", "--accept-loss"), 1, "no stop to undo here")
    for own in 4, 0:
        check.says(f"--undo-stop drops {own} records", m("--start", "--undo-stop", *["--accept-loss"] * (own > 0)), 0, f"drops {own} records")
        m.sync()
        check.equal("the copy continues where it ended", (west.c.fetch("alarm", 0)[2], west.describe("alarm")["topics"][0]["topic_id"]),
                    (east.c.fetch("alarm", 0)[2], topic_id))
        becomes(check, "with the source's offsets", lambda: wire.committed(west.c, "alarm", "alarm")[0], 4)
        succeeds(m("--stop"))
    check.equal("only the stop's own records were dropped", [line.split("dropped ")[1].split(" of ")[0] for line in west[1].words().splitlines()
                                                             if "dropped offsets" in line], ["offsets 6 to 9"])


def test_purged(east, west, check):
    create(east, "purged", 5)
    m = Mirror("purged", east, west).start()
    succeeds(m("--stop"))
    produce(west, "purged", 3), west.c.delete_records("purged", {0: 7}), produce(east, "purged", 10)
    for options in ["--dry-run"], []:
        check.says(f"a stop is not undone once the end of the copy is deleted {options}", m("--start", "--undo-stop", "--accept-loss", *options), 1,
                   "purged: The stop cannot be undone", "below offset 7 would be missing")
    check.equal("the topic stays as it was", (m.states(), values(west, "purged")), (["STOPPED"], ["west"]))


def writing_during(kafka, command, site, topic):
    """Each response of the proxied source adds a record at the site, so no two counts are equal while it is writable."""
    edit, lock = kafka.edit, threading.Lock()
    with site[1].conn(90) as c:
        def write(key, body):
            with lock:
                c.produce(topic, batch([b"late"]))
            return edit(key, body)
        kafka.edit = write
        got = command()
        kafka.edit = edit
        with lock:
            return got


def test_race(east, west, kafka, check):
    create(east, "race", 5)
    m = Mirror("race", east, west, port=9096).start()
    succeeds(m("--stop"))
    got = writing_during(kafka, lambda: m("--start", "--undo-stop", "--accept-loss"), west, "race")
    check.says("an undo that would drop more than it announced fails", got, 1, "but the plan announced", "Nothing was dropped", "mirror.read.only")
    own = values(west, "race").count("late")
    check.equal("and leaves the topic whole and read-only", (own > 0, m.states(), produce(west, "race")), (True, ["STOPPED"], POLICY_VIOLATION))
    got = writing_during(kafka, lambda: m("--start", "--undo-stop", "--accept-loss"), west, "race")
    check.says("the repeated command drops what it announces", got, 0, f"drops {own} records")
    check.equal("and no more", f"dropped offsets 5 to {4 + own} of race-0" in west[1].words(), True)
    succeeds(m("--stop"))
    check.equal("the next stop makes the topic writable", produce(west, "race"), 0)


def test_late(east, west, kafka, check):
    assert west.c.create("late", 1) == 0 and west.c.wait_leader("late") and produce(west, "late", 5) == 0
    succeeds(Mirror("late", west, east).start()("--stop"))
    back = Mirror("late", east, west, port=9096)
    got = writing_during(kafka, lambda: back("--start", "--fail-back"), west, "late")
    check.says("a fail-back that would drop more than it announced fails", got, 1, "but the plan announced", "Nothing was dropped")
    own = values(west, "late").count("late")
    check.says("and succeeds when it is repeated", back("--start", "--fail-back"), 0, f"drops {own} records")


def test_compacted(east, west, check):
    forth = fail_over_to_short_retention(east, west, "compacted")
    succeeds(forth("--stop"))
    back = Mirror("compacted", west, east)
    succeeds(back("--start", "--fail-back"))
    configure(west, "compacted", "--add-config", "cleanup.policy=compact")
    becomes(check, "retention ends when the source of a kept history only compacts", lambda: wire.overrides(east.c, "compacted").get("cleanup.policy"), "")
    wire.sync(east.c, "compacted", wire.RUN)
    check.says("which is reported", back("--describe"), 0, "cleanup.policy is not copied", "grows without limit")
    check.equal("and keeps the history", values(east, "compacted"), ["east"] * 5)
    check.says("the empty policy holds a cut-over back", back("--stop", "--planned", "--dry-run"), 1, "cleanup.policy is empty",
               "topic.properties.exclude", "which deletes the older records")
    set_policy = "configs", "--alter", "--topic", "compacted", "--add-config", "cleanup.policy=compact"
    check.says("the policy cannot be set while it is copied", east.run(*set_policy), 1, "topic.properties.exclude")
    succeeds(east.mirrors("--alter", "--mirror", "compacted", "--add-config", "topic.properties.exclude=cleanup.policy"))
    check.says("it can once it is excluded", east.run(*set_policy), 0)
    wire.sync(east.c, "compacted", wire.RUN)
    check.says("which permits the cut-over", back("--stop", "--planned", "--dry-run"), 0)
    check.equal("and keeps the policy and the history", (wire.overrides(east.c, "compacted").get("cleanup.policy"), east.c.end("compacted", at=EARLIEST)),
                ("compact", 0))
    configure(east, "compacted", "--add-config", "cleanup.policy=[]")
    succeeds(east.mirrors("--alter", "--mirror", "compacted", "--delete-config", "topic.properties.exclude"))
    configure(east, "compacted", "--delete-config", "mirror.keep.history")
    becomes(check, "the policy is copied once mirror.keep.history is deleted", lambda: (wire.overrides(east.c, "compacted").get("cleanup.policy"), back.problems()), ("compact", []))


# --- a switch of direction

def reversing(m, *options):
    return m("--stop", "--planned", "--reverse", m.name, "--source-bootstrap-server", f"{m.source[1].addr}:9092", *options)


def test_reverse(east, west, check):
    create(east, "reverse", 3), create(east, "reverse-2", 1)
    forth = Mirror("reverse", east, west, "topic.properties.exclude=segment.ms").start()
    check.says("--reverse needs the other mirror", reversing(forth), 1, "at the source: mirror reverse does not exist")
    back = Mirror("reverse", west, east)
    check.says("and the source's address", forth("--stop", "--planned", "--reverse", "reverse", "--source-bootstrap-server", f"{west[1].addr}:9092"), 1,
               "not the source of mirror reverse")
    check.says("and takes no --exclude", reversing(forth, "--exclude", "x"), 1, "cannot be used with --reverse")
    succeeds(east.mirrors("--alter", "--mirror", "reverse", "--add-config", "topics.exclude=reverse-2"))
    check.says("it stops nothing that would not be copied back", reversing(forth), 1, "does not copy reverse-2 back", "nothing was changed")
    succeeds(east.mirrors("--alter", "--mirror", "reverse", "--delete-config", "topics.exclude"))
    configure(west, "reverse", "--add-config", "segment.ms=7000000")
    check.says("its dry run covers both clusters", reversing(forth, "--dry-run"), 0, "Would be read-only at the source: 2 topics",
               "reverse drops 0 records", "segment.ms changes from the default to 7000000")
    check.equal("nothing has changed so far", (forth.states(), back.states(), produce(east, "reverse")), (["MIRRORING"] * 2, [], 0))
    producer = Producer(east, "reverse")
    got = reversing(forth)
    producer.finish()
    check.says("one command switches the direction", got, 0, "Reversed the direction")
    check.equal("with every acknowledged record", west.c.end("reverse"), producer.acknowledged[-1] + 1)
    for m, other in (forth, back), (back, forth):
        check.says(f"it can be run again in {m.site.name}", reversing(m), 0, "Reversed the direction")
        check.equal("and only that side is writable", (produce(m.site, "reverse"), produce(m.source, "reverse"), other.states()),
                    (0, POLICY_VIOLATION, ["MIRRORING"] * 2))
        other.catch_up()
    check.equal("the logs are equal", values(east, "reverse"), values(west, "reverse"))
    succeeds(forth("--stop")), produce(east, "reverse")
    check.says("after a failover, it drops no records", reversing(forth, "--accept-loss"), 1, "reverse drops 1 record", "nothing was changed")


def test_wipe(east, west, check):
    """Only east has the records, and west's policy would delete them there."""
    create(east, "wipe", 5, 2 * DAY_MS, retention_ms=DAY_MS)
    configure(east, "wipe", "--add-config", "cleanup.policy=compact")
    forth, back = Mirror("wipe", east, west, "topic.properties.exclude=cleanup.policy").start(), Mirror("wipe", west, east)
    assert until(lambda: west.c.end("wipe", at=EARLIEST) == 5, 30)
    check.says("--reverse --accept-loss permits no deletion at the source", reversing(forth, "--accept-loss"), 1,
               "copy a cleanup.policy that removes", "nothing was changed")
    check.equal("and stops nothing", (forth.states(), back.states(), values(east, "wipe")), (["MIRRORING"], [], ["east"] * 5))
    configure(west, "wipe", "--add-config", "cleanup.policy=[]")
    check.says("a stop names an empty policy", forth("--stop"), 0, "wipe has an empty cleanup.policy", "check the retention first")
    produce(west, "wipe", 3), west.c.delete_records("wipe", {0: 7})
    check.says("--reverse drops no older records either", reversing(forth, "--accept-loss"), 1, "drop 5 records", "nothing was changed")


def test_paused(east, west, check):
    create(east, "paused", 2)
    forth, back = Mirror("paused", east, west).start(), Mirror("paused", west, east)
    succeeds(forth("--stop")), configure(west, "paused", "--add-config", "mirror.read.only=true")
    check.says("a fail-back names a read-only source", back("--start", "--fail-back"), 0, "has mirror.read.only, so neither cluster")
    configure(west, "paused", "--delete-config", "mirror.read.only"), succeeds(back("--pause"))
    check.says("a repeated --reverse fails while the other mirror is paused", reversing(forth), 1, "paused-0 is PAUSED")
    check.says("the new primary is not told to delete its topic", forth("--start", "--undo-stop"), 1, "may have the only current copy")


def test_interrupted(east, west, check):
    """The states that an interrupted --reverse can leave."""
    steps = [lambda name, forth, back: configure(east, name, "--add-config", "mirror.read.only=true"),
             lambda name, forth, back: succeeds(forth("--stop", "--planned")),
             lambda name, forth, back: succeeds(east.mirrors("--alter", "--mirror", name, "--add-config", f"topics.started={name}.*")),
             lambda name, forth, back: succeeds(east.mirrors("--start", "--fail-back", "--mirror", name, "--topics", name))]
    for done in range(1, len(steps) + 1):
        name = f"interrupted{done}"
        create(east, name, 2), create(east, name + "-2", 2)
        forth, back = Mirror(name, east, west).start(), Mirror(name, west, east)
        for step in steps[:done]:
            step(name, forth, back)
        check.says(f"--reverse continues after step {done}", reversing(forth), 0, "Reversed the direction")
        check.equal("to the same result", (forth.states(), back.states(), values(east, name)), (["STOPPED"] * 2, ["MIRRORING"] * 2, ["east"] * 2))


def test_writable(east, west, check):
    create(east, "writable", 1)
    forth, back = restricted(east, west, "writable"), Mirror("writable", west, east)
    for options in ["--dry-run"], []:
        check.says(f"--reverse does not rely on a quiet period {options}", reversing(forth, *options), 1, "can make read-only")
    check.equal("and changes nothing then", (forth.states(), back.states(), produce(east, "writable")), (["MIRRORING"], [], 0))


def test_lists(east, west, check):
    create(east, "lists", 1)
    Mirror("lists", east, west).start()
    own = base64.urlsafe_b64decode(west.describe("lists")["topics"][0]["topic_id"] + "==")
    ids = [own if i % 2 else i.to_bytes(16, "big") for i in range(100000)]
    for name, mode, entries in (("make_writable", wire.CUTOVER, ids), ("make_read_only", wire.CUTOVER, ids),
                                ("announced", wire.FAIL_BACK, [{"topic_id": each} for each in ids])):
        for count, wanted in (24000, 0), (100000, "closed"):
            with west[1].conn(90) as c:
                try:
                    got = wire.sync(c, "lists", mode, "lists", **{name: entries[:count]}).error
                except Closed:
                    got = "closed"
            check.equal(f"{count} entries in {name}", got, wanted)


# --- deleting a mirror

def test_delete_names_read_only_topics(east, west, check):
    for name, options in {"planned": ["--planned"], "sudden": [], "gone": ["--planned"]}.items():
        create(east, name, 1)
        succeeds(Mirror(name, east, west).start()("--stop", *options))
    got = west.mirrors("--delete", "--mirror", "sudden")
    check.equal("a writable source is not mentioned", (got.status, "read-only" in got.text), (0, False))
    got = west.mirrors("--delete", "--mirror", "planned")
    check.says("a read-only source", got, 0, "Still read-only at the source: 1 topic")
    check.equal("it is left so", produce(east, "planned"), POLICY_VIOLATION)
    command, = (shlex.split(line) for line in got.text.splitlines() if "rookery configs" in line)
    check.equal("the command is for the source", command[2:4], ["--bootstrap-server", f"{east[1].addr}:9092"])
    succeeds(east.run("configs", *command[4:]))
    check("it makes the topic writable", until(lambda: produce(east, "planned") == 0))
    succeeds(west.mirrors("--alter", "--mirror", "gone", "--force", "--add-config", f"bootstrap.servers={east[1].addr}:9099"))
    check.says("an unreachable source", west.mirrors("--delete", "--mirror", "gone"), 0, "Deleted", "could be checked")
