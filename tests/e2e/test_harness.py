"""The pytest plug-in counts truthfully and leaves nothing behind, and the shared fixtures work."""
import glob
import os
import signal
import subprocess
import sys

import pytest

from cluster import ROOT
from raw import batch
from schema import errors

SAMPLES = "tests/e2e/harness_samples.py"


@pytest.fixture
def launch(scratch):
    return lambda *arguments: subprocess.Popen([sys.executable, "-m", "pytest", *arguments], cwd=ROOT, text=True,
                                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                               env={**os.environ, "TMPDIR": scratch, "ROOKERY_KEEP": ""})


def result(run):
    lines = run.stdout.read().splitlines()
    return run.wait(), lines


def test_counting(launch, check):
    status, lines = result(launch(SAMPLES))
    check.equal("checks, plain cases, errors and skips are counted", (status, lines[-1]), (1, "4 passed, 5 failed, 1 skipped"))
    check.equal("each result has one line", [sum(line.startswith(word) for line in lines) for word in ("ok ", "FAIL", "skip ")], [4, 5, 1])
    check("a skip gives its reason", f"skip harness-samples: {SAMPLES}::test_skip (it needs a loop device)" in lines)
    check.equal("only failed cases keep their directories", len(glob.glob("rookery-*")), 5)


@pytest.mark.parametrize("arguments, status, counts", [
    ("::test_plain", 0, "1 passed, 0 failed"),
    ("::test_checks", 1, "2 passed, 1 failed"),
    ("::test_plain --set number=2", 1, "0 passed, 1 failed"),
    ("::test_plain --set typo=2", 4, "0 passed, 1 failed"),
    (" -k nothing", 5, "0 passed, 1 failed"),
], ids=["pass", "failed-check", "set", "unknown-setting", "no-case"])
def test_exit_status(launch, arguments, status, counts):
    got, lines = result(launch(*(SAMPLES + arguments).split()))
    assert got == status and counts + ", 0 skipped" in lines, lines


@pytest.mark.parametrize("end", ["timeout", "SIGTERM", "SIGKILL"])
def test_clean_up(namespace, launch, scratch, end):
    os.mkdir("mount")
    run = launch(SAMPLES + "::test_hang", "--set", "folder=" + scratch, "-o", f"time_limit={10 if end == 'timeout' else 500}")
    assert "ok   harness-samples: started\n" in iter(run.stdout.readline, "")
    if end != "timeout":
        run.send_signal(signal.Signals[end])
    status, lines = result(run)
    assert status and not os.path.ismount("mount")
    subprocess.run(["flock", "-w", "60", "lock", "true"], check=True)
    if end != "SIGKILL":
        assert lines[-1] == "1 passed, 1 failed, 0 skipped"
        assert any(line.startswith(f"FAIL harness-samples: {SAMPLES}::test_hang: ") for line in lines), lines
        assert any(line.endswith(" in test_hang") for line in lines), lines


@pytest.mark.long
def test_kafka_peer(start_node, start_kafka, connect, check):
    for name, server in ("rookery", start_node()), ("Kafka", start_kafka()):
        client = connect(server)
        response = client.ask("create_topics", 7, topics=[dict(name="t", num_partitions=1, replication_factor=1)], timeout_ms=30000)
        assert not errors(response) and client.wait_leader("t")
        check.equal(f"{name} rejects a batch with a wrong CRC", client.produce("t", batch([b"x"], crc=1))[0], 2)
