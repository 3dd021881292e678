"""Apache Kafka's own JUnit integration tests, against server processes. See README.md."""
import collections
import os
import re
from pathlib import Path

import pytest

from cluster import INTEROP, ROOKERY, libs, sh
from release import HERE, MODULES, release
from tables import read_classes, read_expected_failures, write_classes
from workers import Job, run_all

ALL = ".*"
pytestmark = pytest.mark.usefixtures("releases", "namespace")


@pytest.fixture(scope="session")
def releases(pytestconfig):
    for version, _ in MODULES.values():
        release(version)
    libs()
    if "server=kafka" in pytestconfig.getoption("set"):
        os.environ["TIERED_LIBS"] = sh(f"{INTEROP}/kafka/fetch-tiered").strip()


def why_not_counted(case, expected):
    if case.server_faults:
        return None
    if expected and expected.kind == "racy":
        return f"it {case.status}, but it is racy"
    if case.status == "disabled":
        return "Kafka has disabled it"
    if case.jvm_objects:
        return "it needs " + ", ".join(case.jvm_objects)
    if case.status == "failed" and case.jvm_settings:
        return "it needs " + ", ".join(case.jvm_settings)
    if case.status == "passed" and not case.had_server:
        return "it starts no server"
    return None


def judge(check, class_name, case, server, expected_failures):
    """Checks a case against the expected failures, and returns its column in the summary."""
    name = f"{class_name.rpartition('.')[2]}#{case.method} {case.display_name.removeprefix(case.method).strip()[:200]}"
    expected = next((f for f in expected_failures if f.matches(class_name, case.method, case.display_name)), None)
    if why := why_not_counted(case, expected):
        print(f"# not counted: {name}: {why}")
        if expected and expected.kind != "racy":
            check.no(f"{name} does not count; remove it from expected-failures")
        return "not counted"
    passed = case.status == "passed" and not case.server_faults
    if expected and (server == "rookery" or expected.kind == "both") and not case.server_faults:
        check(f"{name} fails as expected", not passed, "it passes; remove it from expected-failures" if passed else "")
        return "fail on Kafka too" if expected.kind == "both" else "differ on purpose"
    problem = "; ".join([*case.server_faults, " ".join(case.message.split())[:600], f"see {case.evidence}"])
    return "pass" if check(name, passed, "" if passed else problem) else "fail"


def run_classes(check, scratch, classes, server, workers, methods=lambda name: ALL, record=False):
    """methods(class name) is a regular expression."""
    assert server in ("rookery", "kafka")
    os.environ["KAFKA_LOG4J"] = str(HERE / "log4j2.properties")
    command = [ROOKERY, "server"] if server == "rookery" else [f"{INTEROP}/kafka/kafka", "kafka-server-start"]
    by_name, expected_failures = {c.name: c for c in classes}, read_expected_failures()
    longest_first = sorted(classes, key=lambda c: (MODULES[c.module][0], -c.seconds))
    jobs = [Job(release(MODULES[c.module][0]), c.name, methods(c.name)) for c in longest_first]
    totals = collections.defaultdict(collections.Counter)
    for job, cases in run_all(jobs, command, Path(scratch), workers):
        row = by_name[job.class_name]
        columns = collections.Counter(judge(check, row.name, case, server, expected_failures) for case in cases)
        totals[row.module].update(columns)
        counted, seconds = len(cases) - columns["not counted"], round(sum(case.seconds for case in cases))
        print(f"# {row.name}: {counted} of {len(cases)} cases count, {seconds} s")
        if record:
            row.cases, row.seconds = counted, seconds
            write_classes([row if (c.module, c.name) == (row.module, row.name) else c for c in read_classes()])
        elif job.methods == ALL and server == "rookery" and counted != row.cases:
            check.no(f"{row.name}: {counted} cases count, but the file \"classes\" says {row.cases}")
    totals["all"] = sum(totals.values(), collections.Counter())
    for module, columns in totals.items():
        print(f"# {module}: " + ", ".join(f"{count} {column}" for column, count in sorted(columns.items())))
    assert totals["all"], "no case matches"


@pytest.mark.time_limit(1500)
def test_selection(check, scratch, server="rookery", workers=3):
    run_classes(check, scratch, [c for c in read_classes() if c.note == "short"], server, workers)


@pytest.mark.long
@pytest.mark.time_limit(48 * 3600)
def test_all(check, scratch, only="", server="rookery", workers=6, record=0):
    """only: CLASSES or CLASSES#METHODS, as regular expressions. CLASSES is searched for in "MODULE CLASS"."""
    pattern, _, methods = only.partition("#")
    classes = [c for c in read_classes() if re.search(pattern, f"{c.module} {c.name}") and not c.note.startswith("not run")]
    assert not (record and (methods or server != "rookery")), "record needs whole classes and rookery"
    run_classes(check, scratch, classes, server, workers, lambda name: methods or ALL, bool(record))


@pytest.mark.long
@pytest.mark.time_limit(7200)
def test_baseline(check, scratch, workers=2):
    """On Kafka, the cases that are listed under "rookery" pass, and those under "both" fail."""
    listed = [f for f in read_expected_failures() if f.kind != "racy"]

    def methods(class_name):
        return "|".join(f.case.split()[0] for f in listed if f.is_in(class_name))
    run_classes(check, scratch, [c for c in read_classes() if methods(c.name)], "kafka", workers, methods)


@pytest.mark.long
def test_every_class_is_listed():
    found = {(module, name) for module, (version, artifact) in MODULES.items() for name in release(version).test_classes(artifact)}
    assert found == {(c.module, c.name) for c in read_classes()}
