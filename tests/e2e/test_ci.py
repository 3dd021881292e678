""".ci/run and .ci/explore report the truth about made-up steps that pass, fail, skip, hang or print nothing."""
import os
import re
from pathlib import Path

import pytest

from cluster import ROOT
from command import Result, count


@pytest.fixture(autouse=True)
def lists(scratch):
    os.environ.update(ROOKERY_CI_FAKE=scratch, W=scratch)
    Path("seeds").write_text('#!/bin/sh\necho "seeds: $*"; echo "1 passed, 0 failed, 0 skipped"\n')
    Path("seeds").chmod(0o755)
    Path("known-faults").write_text("flaky https://example.org/issues/7 is there, once: [1-9] twice\n")


def gate(steps):
    Path("steps").write_text(steps + "\n")
    return Result(f"{ROOT}/.ci/run")


def explore(line):
    return Result(f"{ROOT}/.ci/explore", *line.split())


def end(got):
    return got.status, got.out.splitlines()[-1]


def rows(file):
    return re.sub(r"(?m)^#.*\n", "", Path(ROOT, file).read_text())


def test_counts(check):
    got = gate("""
# a comment
prepare setup a -       300 touch "$W/prepared"
first   test  a -       300 echo "2 passed, 0 failed, 0 skipped"
second  test  b prepare 300 [ -e "$W/prepared" ] && echo "skip x: y (it needs a loop device)" && echo "3 passed, 0 failed, 1 skipped"
""")
    check.equal("the counts of all queues are added", end(got), (0, "5 passed, 0 failed, 1 skipped"))
    check.matches("a skip is shown with its reason", got.text, r"^skip x: y \(it needs a loop device\)$")


def test_queues_run_in_parallel():
    os.mkfifo("pipe")
    got = gate("""
writer test a - 300 echo "1 passed, 0 failed, 0 skipped" > "$W/pipe" && echo "1 passed, 0 failed, 0 skipped"
reader test b - 300 cat "$W/pipe"
""")
    assert end(got) == (0, "2 passed, 0 failed, 0 skipped")


def test_failures(check):
    got = gate("""
bad    test  a -      300 echo "FAIL bad: a thing"; echo "1 passed, 2 failed, 0 skipped"; exit 1
silent test  a -      300 true
dies   test  a -      300 exit 77
liar   test  a -      300 echo "1 passed, 0 failed, 0 skipped"; exit 1
modest test  a -      300 echo "0 passed, 1 failed, 0 skipped"
hangs  test  b -      1   sleep 600
dodges test  a -      300 echo "skip root cause: y (the client cannot be installed)"; echo "1 passed, 0 failed, 1 skipped"
broken setup c -      300 false
needy  test  a broken 300 echo "9 passed, 0 failed, 0 skipped"
last   test  a -      300 echo "4 passed, 0 failed, 0 skipped"
""")
    check.equal("every kind of failure counts, and later steps still run", end(got), (1, "7 passed, 10 failed, 1 skipped"))
    check.matches("the failed steps are listed", got.text, "^FAILED: bad silent dies liar modest hangs dodges broken needy ")
    check.matches("a hang is named", got.text, "^FAIL hangs: timed out$")
    check.matches("a step without counts is named", got.text, "^FAIL silent: did not report any test$")
    check.matches("a skip needs a machine capability", got.text, "^FAIL dodges: skipped a test without")
    check.matches("a step whose setup failed is not run", got.text, "^FAIL needy: not run, because it needs broken$")


def test_no_retry():
    got = gate("""
flaky test a - 300 [ -e "$W/tried" ] && echo "1 passed, 0 failed, 0 skipped" || { touch "$W/tried"; exit 1; }
""")
    assert end(got) == (1, "0 passed, 1 failed, 0 skipped")


def test_settings_do_not_reach_the_steps():
    os.environ.update(ROOKERY_TIMING="1", CFLAGS="-O0")
    got = gate("""
env test a - 300 [ -z "$ROOKERY_TIMING$CFLAGS" ] && echo "1 passed, 0 failed, 0 skipped"
""")
    assert end(got) == (0, "1 passed, 0 failed, 0 skipped")


def test_wrong_lists(check):
    for wrong in "", "x test a later 300 true", "x test a - soon true", "x setup a - 300 true\nx setup a - 300 true":
        check.equal(f"{wrong!r} is refused", end(gate(wrong)), (1, "0 passed, 1 failed, 0 skipped"))


def test_explore(check):
    Path("suites").write_text("""
share:one 300 echo "10 passed, 0 failed, 0 skipped"
share:two 300 echo "20 passed, 0 failed, 0 skipped"
shared    300 echo "100 passed, 0 failed, 0 skipped"
flaky     300 echo "FAIL flaky: all is there, once: 3 twice"; exit 1
""")
    check.equal("every part of a named suite runs, whatever the time", end(explore("0 share")), (0, "30 passed, 0 failed, 0 skipped"))
    check.matches("named alone, seeds get all the minutes", explore("2 seeds").text, "^seeds: random 120$")
    check.matches("suites that were not reached are listed", explore("0").text, "^Not reached in 0 minutes: .*shared")
    got = explore("flaky")
    check.equal("a known fault of a client still fails", end(got), (1, "0 passed, 1 failed, 0 skipped"))
    check.matches("its issue is named", got.text, "known fault of a client: https://example.org/issues/7$")
    check.equal("an unknown suite is refused", explore("shar").status, 2)


def test_jobs(check):
    Path("suites").write_text("""
first  60 until [ -e "$W/second" ]; do sleep 0.1; done; touch "$W/first"; echo "1 passed, 0 failed, 0 skipped"
second 60 touch "$W/second"; [ -z "$ROOKERY_TIMING" ] && echo "2 passed, 1 failed, 0 skipped"
timing 60 [ -e "$W/first" ] && [ -n "$ROOKERY_TIMING" ] && echo "4 passed, 0 failed, 0 skipped"
""")
    os.environ["ROOKERY_TIMING"] = "1"
    check.equal("with -j, suites overlap without timing bounds, and timing runs alone",
                end(explore("-j 2 first second timing")), (1, "7 passed, 1 failed, 0 skipped"))


def test_real_lists(check):
    paths = [Path(ROOT, x) for x in re.findall(r"\b(?:tests|tools)/[^\s:]+", rows(".ci/steps") + rows("tests/interop/suites"))]
    check.equal("every program that the lists name exists", [x for x in paths if not os.access(x, os.R_OK if x.suffix == ".py" else os.X_OK)], [])
    simulators = re.findall(r"^check_PROGRAMS \+= tests/sim/(.*_sim)$", rows("tests/sim/sim.am"), re.M)
    assert paths and simulators
    check.equal("every simulator has a mode in the table", [x for x in simulators if not count(rf"^\d.*{x}\b", rows("tests/sim/modes"))], [])
    check.equal("every known fault has a public issue",
                [x for x in rows("tests/interop/known-faults").splitlines() if not re.match(r"\S+ https://\S+/\d+ .", x)], [])
