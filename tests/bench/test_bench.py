"""The benchmarks build, import and run. Nothing here depends on their speed."""
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from cluster import ROOKERY, ROOT, sh
from disk_image import missing


def bench(*arguments):
    return subprocess.run([sys.executable, f"{ROOT}/tests/bench/main.py", *arguments], capture_output=True, text=True)


def figures(*arguments):
    """rookery's column of a short run."""
    sh("make", "-s", "-C", Path(ROOKERY).parent, "bench-programs")
    run = bench(*arguments, "--servers", "rookery", "--scale", "0.01", "--repeat", "1", "--partitions", "10")
    assert run.returncode == 0, run.stderr
    return {name: float(value.replace(",", "")) for name, value in re.findall(r"^\| ([^|]*?) +\| ([\d.,]+)", run.stdout, re.M)}


def test_documented_commands_select_workloads(check):
    pages = [Path(ROOT, "README"), Path(ROOT, "tests/bench/README.md"), *Path(ROOT, "doc").rglob("*.md")]
    commands = {command.strip() for page in pages for command in re.findall(r"\./dev bench([^`#\[\n]*)", page.read_text())}
    assert commands
    for command in sorted(commands):
        run = bench("--list", *shlex.split(command))
        check(f"./dev bench {command}", run.returncode == 0 and run.stdout, run.stderr)
    check.equal("an unknown workload is a usage error", bench("--list", "unknown").returncode, 2)


def test_local_disk(namespace, check):
    check("the workloads print figures", figures("raw16k", "classic_group", "txn_raw", "frequent")["throughput, MB/s"] > 0)
    run = bench("raw16k", "--servers", "rookery", "--set", "num.io.threads=many")
    check("a server that does not start fails the run", run.returncode == 1 and "FAILED" in run.stdout)


def test_volume(namespace, check):
    if missing("ext4") or not all(Path(device).exists() for device in ("/dev/fuse", "/dev/loop-control")):
        pytest.skip("it needs root, mkfs.ext4, FUSE and loop devices")
    got = figures("headline", "power_failure", "--rate", "4", "--seconds", "3")
    check("an acknowledgement waits for the volume", got["p50, ms"] >= 1 and got["idle write, p50, ms"] >= 1, str(got))
    check("a start after a power failure uses the volume", got["volume operations until then"] > 0, str(got))
