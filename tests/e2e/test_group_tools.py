"""The formatters for the coordinators' topics, and streams-application-reset. The long cases compare them with Kafka's."""
import json
import re
import shlex
import struct
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

import raw
import schema
from cluster import ROOKERY
from sites import Result
from waiting import until

FORMATTERS = {"Offsets": ("group", {0, 1}), "GroupMetadata": ("group", {2}), "ShareGroup": ("group", set(range(10, 16))),
              "TransactionLog": ("txn", {0}), "group.share.ShareGroupState": ("share", {0, 1})}
CLASSES = {"console-consumer": "consumer.ConsoleConsumer", "streams-application-reset": "StreamsResetter"}
TEXT = 'a"\\\n\b\f\x1b\x7f\xe9'
INTERNAL = {"app-s-changelog", "app-r-repartition", "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-07-topic"}
OTHERS = {"app-output", "apple-s-changelog"}
RESET = "streams-application-reset --application-id app "
FILES = {"plan": "in,0,4\nin,1,9\n", "short": "in,0,4\n", "cut": "in,0\nin,1,0\n", "more": "in,0,4\nin,1,0\nin,2,0\n",
         "earliest": "auto.offset.reset=earliest\n"}
# Options, and the new offset of in-0. It has the offsets 2 to 9, one for each second of 1970, and 5 is committed.
TARGETS = {"": 2, "--to-earliest": 2, "--to-latest": 10, "--to-offset 7": 7, "--to-offset 2": 2, "--to-offset 99": 10,
           "--shift-by -2": 3, "--shift-by -9": 2, "--to-datetime 1970-01-01T00:00:06.000": 6, "--by-duration PT1H": 10,
           "--from-file plan": 4}
MISTAKES = ["--to-latest --shift-by 1", "--to-offset x", "--to-datetime today", "--by-duration 1h", "--by-duration P99999D",
            "--from-file none", "--from-file short", "--from-file cut", "--from-file more", "--command-config none",
            "--config-file earliest --command-config earliest"]


@pytest.fixture
def client(start_node, connect):
    client = connect(start_node("offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0", "log.retention.ms=-1",
                                "auto.create.topics.enable=false"))
    accepted(client, "find_coordinator", 1, key="app")
    return client


@pytest.fixture
def rookery(client, port):
    return lambda line: Result(ROOKERY, *shlex.split(line), "-b", f"127.0.0.1:{port}")


@pytest.fixture
def kafka(kafka_libs, client, port):
    """Like rookery, with Kafka's tools in one JVM."""
    folder = Path(__file__).parent / "../interop/kafka"
    with open("jvm.log", "w") as log, subprocess.Popen([folder / "kafka", folder / "Tools.java"], stdin=subprocess.PIPE,
                                                       stdout=subprocess.PIPE, stderr=log, text=True) as jvm:
        def run(line):
            name, *argv = shlex.split(line)
            print("tool", "org.apache.kafka.tools." + CLASSES[name], "--bootstrap-server", f"127.0.0.1:{port}", *argv, sep="\t",
                  file=jvm.stdin, flush=True)
            return SimpleNamespace(status=int(jvm.stdout.readline()), out=Path("tool.out").read_text("utf-8"))
        yield run


def accepted(client, api, version, **request):
    response = until(lambda: not schema.errors(got := client.ask(api, version, **request)) and got, 60)
    assert response, f"{api} is rejected"
    return response


def commit(client, group, topic, offset):
    accepted(client, "offset_commit", 2, group_id=group,
             topics=[{"name": topic, "partitions": [{"partition_index": 0, "committed_offset": offset}]}])


# --- formatters

def sample(kind, fields):
    if kind.startswith("[]"):
        return [sample(kind[2:] or "struct", fields)]
    if kind == "struct":
        return {f.name: sample(f.kind, f.fields) for f in fields}
    return {"string": TEXT, "bytes": bytes(10), "uuid": b"\xfb" * 16}.get(kind, 1)


def samples(family):
    """Every version of every record: filled, with defaults, and as a tombstone. Two more are to be skipped."""
    yield from [(None, b"no key"), (b"\x7f\0", b"an unknown type")]
    for version in range(5):
        for words, fields in schema.definitions(family + "_records", version):
            if words[1].endswith("_key"):
                key = struct.pack(">h", int(words[-1])) + schema.put_struct(fields, sample("struct", fields), False)
            elif schema.within(words[2], version):
                statuses = [{"transaction_status": n} for n in range(9) if family == "txn"]
                for value in [sample("struct", fields), {}, *statuses]:
                    yield key, struct.pack(">h", version) + schema.put_struct(fields, value, schema.is_flexible(words, version))
                yield key, None


def reader(client, topic, formatter, records):
    """Writes the records to a new topic, and returns the command that reads them."""
    assert client.create(topic) == 0 and client.wait_leader(topic)
    encoded = [raw.record(i, value, key) for i, (key, value) in enumerate(records)]
    assert client.produce(topic, raw.batch([], payload=b"".join(encoded), count=len(encoded)))[0] == 0
    return (f"console-consumer --topic {topic} --partition 0 --offset 0 --max-messages {len(encoded)} "
            f"--formatter org.apache.kafka.tools.consumer.{formatter}MessageFormatter")


def invalid_readers(client):
    key = b"\0\1" + raw.string("g") + raw.string("t") + bytes(4)
    for i, record in enumerate([(b"", None), (key[:-1], None), (key, b""), (key, b"\0\3x"), (key, b"\0\x63" + bytes(40))]):
        yield reader(client, f"invalid{i}", "Offsets", [record, (key, None)])


def test_formatters(client, rookery, check):
    printed = {}
    for name, (family, types) in FORMATTERS.items():
        got = rookery(reader(client, name, name, samples(family)) + " --formatter-property 'line.separator=\n'")
        printed[name] = [json.loads(line) for line in got.out.splitlines()]
        check.equal(name + " prints its types", (got.status, {r["key"]["type"] for r in printed[name]}), (0, types))
    check.equal("a status has its name", printed["TransactionLog"][0]["value"]["data"]["transactionStatus"], "Ongoing")
    last_fields = {list(r["value"]["data"])[-1] for r in printed["TransactionLog"] if r["value"]}
    check.equal("rookery's own fields are left out", last_fields, {"transactionStartTimestampMs", "clientTransactionVersion"})
    commit(client, "g", "Offsets", 7)
    check.says("a real commit", rookery("console-consumer --topic __consumer_offsets --from-beginning --max-messages 1 "
                                        "--formatter OffsetsMessageFormatter"), 0, '"group":"g"', '"offset":7,')
    for line in invalid_readers(client):
        check.says("an invalid record", rookery(line), 1, "at offset 0")
    check.equal("it can be skipped", rookery(line + " --skip-message-on-error").out,
                '{"key":{"type":1,"data":{"group":"g","topic":"t","partition":0}},"value":null}')


@pytest.mark.long
def test_formatters_like_kafka(client, rookery, kafka, check):
    lines = [reader(client, name, name, samples(family)) for name, (family, _) in FORMATTERS.items()]
    lines += [line + skip for line in invalid_readers(client) for skip in ("", " --skip-message-on-error")]
    for line in lines:
        ours, theirs = ([got.status, *got.out.split('{"key"')] for got in (rookery(line), kafka(line)))
        check(line, ours == theirs, next((pair for pair in zip(ours, theirs) if pair[0] != pair[1]), ""))


# --- streams-application-reset

class Application:
    def __init__(self, client):
        self.client = client
        for name, text in FILES.items():
            Path(name).write_text(text)
        for topic in ("in", "through"):
            assert client.create(topic, 2) == 0 and client.wait_leader(topic, 2)
            for second in range(10):
                assert client.produce(topic, raw.batch([b"x"], now=second * 1000 + 1))[0] == 0
        client.delete_records("in", {0: 2})
        self.restore()

    def restore(self):
        for topic in (INTERNAL | OTHERS) - self.topics():
            assert self.client.create(topic) == 0
        self.client.ask("delete_groups", 0, groups_names=["app"])
        commit(self.client, "app", "in", 5)

    def topics(self):
        return {t["name"] for t in self.client.ask("metadata", 1, topics=None)["topics"] if t["name"].startswith("app")}

    def offsets(self):
        return {(t["name"], p["partition_index"]): p["committed_offset"]
                for t in accepted(self.client, "offset_fetch", 2, group_id="app", topics=None)["topics"] for p in t["partitions"]}

    def is_unchanged(self):
        return self.offsets() == {("in", 0): 5} and self.topics() >= INTERNAL | OTHERS

    def join(self, instance=None):
        accepted(self.client, "join_group", 5 if instance else 3, group_id="app", session_timeout_ms=300000,
                 rebalance_timeout_ms=300000, protocol_type="consumer", protocols=[{"name": "stream", "metadata": bytes(10)}],
                 **{"group_instance_id": instance} if instance else {})


@pytest.fixture
def app(client):
    return Application(client)


def test_reset(app, rookery, check):
    for options, offset in TARGETS.items():
        check.says("a dry run " + options, rookery(RESET + "--dry-run --input-topics in " + options), 0,
                   f"Topic: in Partition: 0 Offset: {offset} ")
    for options in MISTAKES + ["--internal-topics app-output", "--internal-topics ,", "through"]:
        check.equal(options + " is refused", rookery(RESET + "--input-topics in " + options).status, 1)
    check("nothing has changed", app.is_unchanged())
    check.says("a reset", rookery(RESET + "--input-topics in,app-r-repartition --intermediate-topics through"), 0, "Done.")
    check.equal("the offsets", app.offsets(),
                {("in", 0): 2, ("in", 1): 0, ("app-r-repartition", 0): 0, ("through", 0): 10, ("through", 1): 0})
    check.equal("only internal topics are deleted", app.topics(), OTHERS | {"app-r-repartition"})
    check.says("an unknown topic", rookery(RESET + "--input-topics none"), 1, "not found")


def test_reset_spares_another_application(app, client, rookery, check):
    assert client.create("app-v2-s-changelog") == 0
    commit(client, "app-v2", "in", 3)
    check.says("its topic is named", rookery(RESET + "--input-topics in"), 1, "app-v2-s-changelog may belong")
    check("nothing has changed", app.is_unchanged())
    check.says("--internal-topics", rookery(RESET + "--internal-topics " + ",".join(INTERNAL)), 0, "Done.")
    check.equal("its topic remains", app.topics(), OTHERS | {"app-v2-s-changelog"})


def test_a_group_reset_deletes_only_its_own_topics(app, client, rookery, check):
    assert client.create("app-state-changelog", 2) == 0
    accepted(client, "streams_group_heartbeat", 1, group_id="app", member_id="m", rebalance_timeout_ms=300000, process_id="p",
             topology={"subtopologies": [{"subtopology_id": "0", "source_topics": ["in"],
                                          "state_changelog_topics": [{"name": "app-state-changelog"}]}]},
             active_tasks=[], standby_tasks=[], warmup_tasks=[], client_tags=[])
    accepted(client, "streams_group_heartbeat", 1, group_id="app", member_id="m", member_epoch=-1)
    reset, before = "streams-groups --reset-offsets --group app --execute --to-current ", app.topics()
    check.says("a refused reset", rookery(reset + "--input-topic through --delete-all-internal-topics"), 1, "not part of the group")
    check.says("another topic", rookery(reset + "--all-input-topics --delete-internal-topic app-output"), 1, "not an internal topic")
    check.equal("nothing is deleted", app.topics(), before)
    check.says("its own topic", rookery(reset + "--all-input-topics --delete-internal-topic app-state-changelog"), 0)
    check("is deleted", until(lambda: app.topics() == before - {"app-state-changelog"}))


def test_reset_with_members(app, client, rookery, check):
    for instance in (None, "static"):
        app.join(instance)
        check.says("a forced dry run", rookery(RESET + "--force --dry-run"), 0, "Force deleting")
        check.says("the member remains", rookery(RESET), 1, "still active")
        check("nothing has changed", app.is_unchanged())
        check.says("--force", rookery(RESET + "--force --input-topics in"), 0, "Done.")
        app.restore()
    accepted(client, "streams_group_heartbeat", 1, group_id="app", member_id="m", rebalance_timeout_ms=300000, process_id="p",
             topology={"subtopologies": [{"subtopology_id": "0", "source_topics": ["in"]}]},
             active_tasks=[], standby_tasks=[], warmup_tasks=[], client_tags=[])
    check.says("a streams group with a member", rookery(RESET + "--force"), 1, "still active")
    check("nothing has changed", app.is_unchanged())
    accepted(client, "streams_group_heartbeat", 1, group_id="app", member_id="m", member_epoch=-1)
    check.says("an empty one", rookery(RESET + "--input-topics in"), 0, "Done.")


@pytest.mark.long
def test_reset_like_kafka(app, rookery, kafka, check):
    def outcome(tool, options):
        """Without the order of Kafka's hash tables, its deprecation warnings, and its output before an error."""
        got = tool(RESET + options)
        text = re.sub(r"\[(.*)\]", lambda m: str(sorted(m[1].split(", "))), got.out) if "Done." in got.out else ""
        return got.status, sorted(x for x in text.splitlines() if "deprecated" not in x), app.offsets(), app.topics()

    lines = ["--input-topics in " + options for options in [*TARGETS, *MISTAKES, "--dry-run", "--intermediate-topics through,none"]]
    lines += ["", "--input-topics none", "--input-topics none,in --input-topics app-r-repartition", "--internal-topics app-output",
              "--internal-topics app-s-changelog", "--input-topics through --shift-by -1",
              "--input-topics through --shift-by 1 --config-file earliest", "--input-topics in --intermediate-topics in", "--force"]
    for options in lines:
        outcomes = []
        for tool in (rookery, kafka):
            app.restore()
            if options == "--force":
                app.join()
                outcomes.append(outcome(tool, ""))
            outcomes.append(outcome(tool, options))
        check.equal("a reset " + options, outcomes[:len(outcomes) // 2], outcomes[len(outcomes) // 2:])
