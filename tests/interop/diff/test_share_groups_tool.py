"""kafka-share-groups and rookery share-groups print the same, and Kafka's tool prints the same for both servers.

A scene yields the arguments of its commands. X-new and X-old stand for groups of each tool's own.
"""
import re
from pathlib import Path

from command import count, rookery, status_after_change, tool
from share_stage import stage

LONG = "a-name-that-is-longer-than-a-column-is-wide"
CONFIGS = ["share.coordinator.state.topic.num.partitions=4", "offsets.topic.num.partitions=8", "group.share.assignment.interval.ms=0",
           *(f"group.share.{most}{key}.ms=3600000" for key in ("session.timeout", "record.lock.duration") for most in ("", "max."))]
ARGUMENTS = [
    "", "--list --describe", "--describe", "--delete", "--delete-offsets", "--reset-offsets", "--list --state nosuch",
    "--list --state Assigning", "--list --group x", "--list --topic x", "--list --members", "--list --verbose", "--list --offsets",
    "--delete --group x --state", "--describe --group x --members --state", "--describe --group x --state Stable",
    "--describe --group x --all-groups", "--describe --group x --topic t", "--delete --group x --topic t",
    "--delete --group x --all-topics", "--delete --group x --all-groups", "--delete-offsets --group x",
    "--delete-offsets --all-groups --topic x", "--delete-offsets --group x --group y --topic t",
    "--reset-offsets --to-latest --execute", "--reset-offsets --all-groups --to-latest --execute",
    "--reset-offsets --group x --dry-run --execute", "--reset-offsets --group x --to-latest --topic one",
    "--reset-offsets --group x --dry-run --to-earliest --to-latest --topic one",
    "--reset-offsets --group x --dry-run --to-offset 1 --from-file f",
    "--reset-offsets --group x --dry-run --to-current --to-datetime x --all-topics", "--reset-offsets --group x --dry-run --to-latest",
    "--reset-offsets --group x --dry-run --to-latest --topic one --all-topics",
    "--reset-offsets --group x --dry-run --from-file f --topic one",
    "--reset-offsets --group x --group y --dry-run --to-latest --topic one", "--reset-offsets --group x --dry-run --topic one",
    "--reset-offsets --group x --shift-by 1", "--list --execute", "--no-such-flag", "--describe --group x --timeout x",
    "--list --command-config /nofile"]
# Left out: rookery's additional hints, Java's stack traces, the usage after an error, and the order of Kafka's sets.
REPLACEMENTS = [
    (r'^rookery share-groups: (the topic is "|.*, line [0-9]+( is "|, field )|.*: No such file or directory$).*\n', ""),
    (r"^(\t+(at |\.\.\. )| at \[Source|Caused by: ).*\n", ""),
    (r"^(Option( \(| +Desc)|---+|usage: )(?s:.*)", ""),
    (r'^Exception in thread "main" [A-Za-z.]+: ', ""),
    (r"^[a-z]+(\.[A-Za-z$]+)+(Exception|Error)(: .*)?\n", ""),
    (r"\b[kr]-(new|old)", r"X-\1"),
    (r"(failed due to )(com\.fasterxml\.jackson\.|Invalid CSV file: ).*", r"\1INVALID CSV"),
    (r"(failed due to )java\.io\.IOException: ", r"\1"),
    (r"(\[all-groups\]|\[topic\]), \[group\]", r"[group], \1"),
    (r"^(Invalid state list .*states are:|Option '.reset-offsets.' requires one of the following scenarios:).*", r"\1"),
    ("two:0,1;one:0", "one:0;two:0,1"),
]
IN_FLIGHT = """
GROUP TOPIC PARTITION OFFSETS STATE DELIVERIES TIME-LEFT-MS OWNER
busy one 0 2-3 Acquired 1 MS m0
busy one 0 4 Acknowledged 1 - -
busy one 0 5 Available 1 - -
busy one 0 6 Archived 1 - -
busy one 0 7-9 Acquired 1 MS m0"""


def arguments():
    return [*ARGUMENTS, "--version"]


def listings():
    yield from (f"--list {x}" for x in ("", "--state", "--state stable", "--state Empty,Stable", "--state=dead", "--timeout 20000"))
    yield from (f"groups --list {x}" for x in ("", "--share", "--consumer", "--group-type share", "--protocol share"))
    yield from ("consumer-groups --list", "consumer-groups --describe --group busy")


def descriptions():
    for group in "busy", "idle", "bare", "fresh", LONG, "classic", "nobody":
        for what in "", "--offsets --verbose", "--members", "--members --verbose", "--state", "--state --verbose":
            yield f"--describe --group {group} {what}"
    for what in "", "--members", "--state":
        yield from (f"--describe --group busy --group idle {what}", f"--describe --all-groups {what}")
    yield "--describe --group busy --group nobody"


def resets():
    dry = "--reset-offsets --dry-run --group"
    for to in ("earliest", "latest", "current", "offset 7", "offset 700", "offset -7", "offset x", "datetime 2020-01-01T00:00:00.000",
               "datetime 2036-01-01T00:00:00.000", "datetime 2020-01-01"):
        yield f"{dry} idle --topic one --to-{to}"
    for topic in "two:1", "two:0,9", "two:x", "two:", "none", "none:0", "one --topic two":
        yield from (f"{dry} idle --to-{to} --topic {topic}" for to in ("latest", "current"))
    for export in "", "--export":
        yield from (f"{dry} idle --to-latest --all-topics {export}", f"{dry} {LONG}-2 --to-latest --topic {LONG} {export}")
    for group in "busy", "classic", "nobody", "bare":
        yield from (f"{dry} {group} --to-current --topic one", f"{dry} {group} --to-latest --all-topics")
    yield f"{dry} fresh --to-latest --all-topics"
    yield "--reset-offsets --execute --group classic --to-latest --topic one"
    for n, text in enumerate(["one,0,3\ntwo,1,1700\n", "a,b", "", "one,0,-3", "none,0,3", "idle,one,0,3", "other,one,0,3"]):
        Path(f"{n}.csv").write_text(text)
        yield f"{dry} idle --from-file {n}.csv"
    yield from (f"{dry} idle --from-file 0.csv --export", f"{dry} idle --from-file nofile")


def changes():
    return ["--reset-offsets --group X-new --to-earliest --topic one --topic two:1 --execute",
            "--describe --group X-new", "--describe --group X-new --state --verbose",
            "--reset-offsets --group X-new --to-offset 5 --all-topics --execute --export", "--describe --group X-new",
            "--delete-offsets --group X-new --topic one", f"--delete-offsets --group X-new --topic one --topic none --topic two --topic {LONG}",
            "--describe --group X-new",
            *(f"--delete-offsets --group '{group}' --topic one" for group in ("busy", "classic", "nobody", "bare", "")),
            "--delete-offsets --group X-new --topic two:1",
            *(f"--delete --group {group}" for group in ("X-new", "X-new", "busy", "classic")),
            *(f"--reset-offsets --group X-{name} --to-earliest --topic one --execute" for name in ("old", "old2", "old3")),
            "--delete --group X-old --group busy", "--delete --group X-old2 --group X-old3", "--list"]


def outcome(run, prefix, node, line):
    def plain(text):
        for pattern, replacement in REPLACEMENTS:
            text = re.sub(pattern, replacement, text, flags=re.M)
        lines = text.rstrip("\n").splitlines()
        return sorted(lines) if re.search("--list|--all-groups|--group .*--group |--reset-offsets|--topic .*--topic ", line) else lines

    name, rest = line.split(" ", 1) if line[:1].isalpha() else ("share-groups", line)
    server = "" if line == "--version" else f"--bootstrap-server {node.bootstrap()}"
    got = run(f"{name} {server} {rest.replace('X-', prefix)}")
    return got.status if run is rookery else status_after_change(line, got), plain(got.out), plain(got.err)


def test_tools(kafka_tools, namespace, start_kafka_node, start_node, check):
    def play(kind, node):
        """Returns the outcomes of Kafka's tool, and the result of --records, which only rookery's command has."""
        client, outcomes = stage(node.bootstrap(), LONG), []
        for scene in arguments, listings, descriptions, resets, changes:
            theirs = [(line, outcome(kafka_tools, "k-", node, line)) for line in scene()]
            for line, wanted in theirs:
                check.equal(f"both tools with {kind}: {line}", outcome(rookery, "r-", node, line), wanted)
            outcomes += theirs
        in_flight = tool(node, "share-groups --describe --records --group busy")
        client.t.drop()
        return outcomes, in_flight

    node = start_kafka_node(*CONFIGS)
    theirs, got = play("kafka", node)
    check.equal("--records names each partition that Kafka leads", (got.status, count("does not support listing in-flight records", got.text)), (1, 3))
    node.kill()
    node = start_node(*CONFIGS)
    ours, got = play("rookery", node)
    check.equal("--records", (got.status, re.sub(r" \d{6,7} m0", " MS m0", re.sub(" +", " ", got.text)).rstrip("\n")), (0, IN_FLIGHT))
    check.equal("--records of an idle group", tool(node, "share-groups --describe --records --group idle").out.strip("\n"),
                "Share group 'idle' has no records in flight.")
    check.equal("the node logs no error", re.findall(r".* (?:ERROR|FATAL) .*", node.words()), [])
    for (line, got), (_, wanted) in zip(ours, theirs, strict=True):
        check.equal(f"Kafka's tool with both servers: {line}", got, wanted)
