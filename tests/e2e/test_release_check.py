"""./dev release-check with made-up suites: what it runs, what it repeats, and which skips it accepts."""
import os
import subprocess
from pathlib import Path

import pytest

from examples import ROOT
from sites import Result
from waiting import until

PASS = 'echo "1 passed, 0 failed, 0 skipped"'
SKIP = 'echo "skip x: y (it needs root)"; echo "0 passed, 0 failed, 1 skipped"'


@pytest.fixture(autouse=True)
def lists(scratch):
    os.environ.update(ROOKERY_CI_FAKE=scratch, W=scratch)
    for name, text in {"steps": f"step test a - 300 {PASS}\n", "seeds": f"#!/bin/sh\n{PASS}\n", "known-faults": "", "skips": ""}.items():
        Path(name).write_text(text)
    Path("seeds").chmod(0o755)


def suites(**commands):
    Path("suites").write_text("".join(f'{name} 300 echo {name} >> "$W/ran"; {command}\n' for name, command in commands.items()))


def release_check(*words):
    Path("ran").write_text("")
    return Result(ROOT / "dev", "release-check", *words)


def ran():
    return sorted(Path("ran").read_text().split())


def test_repeats(check):
    suites(good=PASS, bad="false")
    check.says("one suite is not enough", release_check("good"), 1, "FAILED: gate seeds san-seeds bad")
    check.says("the gate, the seeds and all suites count", release_check(), 1, "FAILED: bad ", "4 passed, 1 failed, 0 skipped")
    suites(good=PASS, bad=PASS)
    check.says("a repeated failure can pass, and is named", release_check(), 0, "Failed in an earlier run: bad", "5 passed, 0 failed")
    check.equal("nothing else is repeated", ran(), ["bad"])
    next(Path().glob("release/*/good.version")).write_text("other\n")
    check.says("results of another commit are named", release_check(), 0, "Ran at other: good")
    suites(good="false", bad=PASS)
    check.says("a named suite runs again", release_check("good"), 1, "4 passed, 1 failed")
    check.says("an unknown suite is refused", release_check("--fresh", "goo"), 2, "no suite 'goo'")
    release_check("--fresh")
    check.equal("--fresh repeats everything", ran(), ["bad", "good"])


@pytest.mark.parametrize("jobs", ["1", "2"])
def test_interruption(jobs, check):
    suites(first=PASS, slow=PASS)
    assert release_check().status == 0
    suites(first=PASS, slow='touch "$W/started"; sleep 300')
    process = subprocess.Popen([ROOT / "dev", "release-check", "-j", jobs, "slow"], stdout=subprocess.DEVNULL)
    assert until(Path("started").exists, 120)
    process.terminate()
    check.equal("it stops", process.wait(), 130)
    suites(first=PASS, slow=PASS)
    check.says("the next run completes the check", release_check(), 0, "5 passed, 0 failed")
    check.equal("it repeats the interrupted suite, although that had passed before", ran(), ["slow"])


def test_skips(check):
    suites(listed=SKIP, other=SKIP, unexplained=SKIP, silent='echo "1 passed, 0 failed, 1 skipped"', uncounted=f"{SKIP}; {PASS}")
    Path("steps").write_text(f"step test a - 300 {SKIP}\n")
    Path("skips").write_text("list* needs root  # no root here\nother needs IPv6  # no IPv6 here\nunexplained needs root\n")
    check.says("only a listed skip with a reason passes", release_check(), 1, "FAILED: gate other unexplained silent uncounted ",
               "listed: skip x: y (it needs root) # no root here")
