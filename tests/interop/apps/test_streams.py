"""Kafka Streams with group.protocol=streams: its own smoke test, and kafka-streams-groups compared with rookery's command."""
import itertools
import os
import re
import time
from pathlib import Path

import pytest

from apps_lib import append, create, jars, kill, launch, logs_no_error, produce, stop
from cluster import KAFKA
from command import count, rookery, status_after_change, tool
from waiting import until

ARGUMENTS = [
    "", "--list --describe", "--describe", "--delete", "--delete-offsets", "--reset-offsets", "--list --state nosuch",
    "--list --group x", "--list --members", "--list --verbose", "--list --topology", "--list --input-topic t", "--list --execute",
    "--describe --group x --members --topology", "--describe --group x --state Stable", "--describe --group x --all-groups",
    "--delete --group x --all-input-topics", "--delete-offsets --group x", "--delete-offsets --group x --group y --input-topic t",
    "--reset-offsets --group x --to-latest", "--reset-offsets --dry-run", "--reset-offsets --group x --dry-run --execute",
    "--reset-offsets --group x --dry-run --to-earliest --to-latest", "--list --delete-all-internal-topics",
    "--reset-offsets --group x --dry-run --delete-all-internal-topics", "--delete --group x --delete-internal-topic t",
    "--no-such-flag", "--list", "--list --state", "--list --state stable", "--list --state Empty,NotReady",
    "--describe --all-groups --state"]
STACK_TRACE = r"\s+(at |\.\.\. )|Caused by: |[a-z]+(\.[A-Za-z$]+)+(Exception|Error)(: |$)|rookery streams-groups: "


@pytest.fixture(scope="session")
def smoke_libs():
    return jars("smoke")


@pytest.fixture
def node(app_libs, namespace, start_node):
    node = start_node(*(f"group.streams.{least}{key}" for key in ("session.timeout.ms=10000", "heartbeat.interval.ms=500") for least in ("", "min.")),
                      "offsets.topic.num.partitions=4", "transaction.state.log.num.partitions=4",
                      "group.streams.topology.description.plugin.class=org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin")
    yield node
    logs_no_error(node)


def describe(node, group, what):
    return tool(node, f"streams-groups --describe --group {group} {what}")


def reaches(node, group, state, members):
    return until(lambda: count(f" {state} *{members}$", describe(node, group, "--state").out), pause=1)


def catches_up(node, group):
    return until(lambda: sum(row[1] == "orders" and row[3] != "-" and row[6] == "0" for row in describe(node, group, "--verbose").rows()
                             if len(row) > 6) == 3, pause=1)


@pytest.mark.time_limit(700)
def test_smoke(smoke_libs, node, scratch, check):
    """The driver writes records and verifies ten results. One of two instances is killed and restarted meanwhile."""
    def start(n, role):
        return launch(f"{role}{n}.log", KAFKA, "org.apache.kafka.streams.tests.StreamsSmokeTest", f"{n}.properties", role)

    os.environ["KAFKA_EXTRA_CP"] = smoke_libs + "/*"
    create(node, 3, *"data echo max min min-suppressed min-raw dif sum sws-raw sws-suppressed cnt avg tagg fk".split())
    for n in 0, 1:
        append(f"{n}.properties", [f"bootstrap.servers={node.bootstrap()}", "group.protocol=streams", "processing.guarantee=exactly_once_v2",
                                   "num.stream.threads=2", f"state.dir={scratch}/state{n}"])
    first, second = start(0, "process"), start(1, "process")
    check("four threads are a stable streams group", reaches(node, "SmokeTest", "Stable", 4))
    driver = start(0, "run")
    time.sleep(10)
    kill(second)
    second = start(1, "process")
    driver.wait(400)
    verdicts = re.findall(r"^(ALL-RECORDS-DELIVERED|PROCESSED-.*|SUCCESS|FAILURE)$", Path("run0.log").read_text(), re.M)
    check.equal("the driver's verdict", [verdict for verdict, _ in itertools.groupby(verdicts)], ["ALL-RECORDS-DELIVERED", "SUCCESS"])
    stop(first, second)


def changes():
    """X-app stands for a group of each tool's own."""
    reset = "--reset-offsets --dry-run --group k-app"
    for how in ("--to-earliest", "--to-latest", "--to-current", "--to-offset 7", "--shift-by -5", "--to-datetime 2020-01-01T00:00:00.000",
                "--by-duration P1D", "--to-latest --export", ""):
        yield f"{reset} --all-input-topics {how}"
    for topic in "orders", "orders:0,2", "orders:9", "other", "none":
        yield f"{reset} --to-earliest --input-topic {topic}"
    Path("plan.csv").write_text("orders,0,3\norders,2,700\n")
    for how in "--to-earliest", "--from-file plan.csv", "--group r-app --all-input-topics --to-earliest --export":
        yield f"{reset} {how}"
    for group, topics in itertools.product(["app", "nobody"], ["--all-input-topics", "--input-topic orders"]):
        yield f"--reset-offsets --execute --group {group} --to-earliest {topics}"
    for what in "app --input-topic orders", "nobody --input-topic orders", "nobody --all-input-topics", "X-app --input-topic orders:1 --input-topic none":
        yield f"--delete-offsets --group {what}"
    for how in "--shift-by -2", "--to-current":
        yield f"--reset-offsets --execute --group X-app --all-input-topics {how} --delete-internal-topic X-app-counts-changelog"


def test_tool(node, exactly, kafka_tools, check):
    def outcome(run, prefix, line):
        got = run(f"streams-groups --bootstrap-server {node.bootstrap()} {line.replace('X', prefix)}")
        out = re.sub(r"\b[kr]-app", "X-app", got.out).splitlines()
        error = next((x for x in got.err.splitlines() if x and not re.match(STACK_TRACE, x)), "")
        status = got.status if run is rookery else status_after_change(line, got)
        return status, out if "--topology" in line else sorted(out), re.sub("(states are:|scenarios:|at a time).*", r"\1", error)

    def compare(lines):
        for line in lines:
            wanted = outcome(kafka_tools, "k", line)
            check.equal(f"streams-groups {line}", outcome(rookery, "r", line), wanted)

    def start(group, n=0):
        append(f"{group}{n}.properties", ["group.protocol=streams", "global=other", f"application.id={group}"])
        return launch(f"{group}{n}.log", *exactly, node.bootstrap(), f"state-{group}{n}", f"{group}{n}.properties")

    def topics(pattern):
        return count(pattern, tool(node, "topics --list").require().out)

    create(node, 3, "orders", "homes", "counted", "windowed", "summed", "other")
    produce(node, "orders", [f"{i}:{i}" for i in range(1, 61)], "--reader-property", "parse.key=true", "--reader-property", "key.separator=:")
    tool(node, "consumer-groups --reset-offsets --group readers --topic orders --to-earliest --execute").require()
    tool(node, "configs --alter --entity-type groups --entity-name app --add-config streams.num.standby.replicas=1").require()
    apps = start("k-app"), start("r-app")
    assert catches_up(node, "k-app") and catches_up(node, "r-app")
    stop(*apps)
    apps = start("app", 1), start("app", 2)
    assert reaches(node, "app", "Stable", 2) and catches_up(node, "app") and all(reaches(node, g, "Empty", 0) for g in ("k-app", "r-app"))
    time.sleep(3)
    compare(ARGUMENTS)
    compare(f"--describe --group {group} {what}" for group in ("app", "k-app", "readers", "nobody")
            for what in ("", "--verbose", "--members", "--members --verbose", "--state", "--state --verbose", "--topology"))
    check.equal("the compared group has tasks of both roles", count("ACTIVE: .*STANDBY: ", describe(node, "app", "--members").out), 2)
    check.equal("its topology has a global store", count("for global store", describe(node, "app", "--topology").out), 1)
    compare(changes())
    create(node, 1, "k-app-counts-changelog", "r-app-counts-changelog")
    compare(["--delete-offsets --group X-app --all-input-topics", "--delete --group app --group nobody --group readers",
             "--delete --group X-app --group nobody --delete-all-internal-topics"])
    check.equal("the internal topics of the deleted groups are gone", topics("^[kr]-app"), 0)
    stop(*apps)
    assert reaches(node, "app", "Empty", 0)
    tool(node, "streams-groups --reset-offsets --execute --group app --all-input-topics --to-earliest --delete-all-internal-topics")
    check.equal("a reset can delete the internal topics", topics("^app"), 0)
    check.equal("--all-groups deletes all groups", tool(node, "streams-groups --delete --all-groups").out,
                "Deletion of requested streams groups ('app') was successful.\n")
