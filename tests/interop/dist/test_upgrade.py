"""The archive and the wheel upgrade those of the previous release, outside the checkout. test_debian.py does so for Debian's packages."""
import os
import subprocess
import sys
from pathlib import Path

import pytest

from built import dev, environment
from examples import ROOT
from node import Node

pytestmark = [pytest.mark.long, pytest.mark.time_limit(1500)]


def run(*command, text=""):
    return subprocess.check_output(command, input=text, text=True, env=environment()).strip()


def install_archive(file):
    os.mkdir(file.stem)
    run("tar", "-xzf", file, "-C", file.stem)
    return next(Path(file.stem).absolute().glob("*/bin/rookery"))


def install_wheel(file):
    """By name, so that pip compares the versions."""
    if not os.path.exists("venv"):
        run(sys.executable, "-m", "venv", "venv")
    run("venv/bin/pip", "install", "--no-index", "--find-links", file.parent, "--upgrade", "rookery-server")
    return Path("venv/bin/rookery").absolute()


@pytest.fixture(scope="session", params=["dist", "wheel"])
def packages(request):
    """How to install, the old file, and the new one. Session scope, because a build may download."""
    folder = run("bash", "-c", 'root=$0 B=$0/build; . "$root/tests/compat/released.sh"; released_packages "$1"', ROOT, request.param)
    return install_archive if request.param == "dist" else install_wheel, next(Path(folder).iterdir()), dev(request.param)


def test_upgrade(packages, port, scratch, check):
    install, old, new = packages
    node = Node(install(old), scratch, port, "group.initial.rebalance.delay.ms=0")
    topic = "--bootstrap-server", f"127.0.0.1:{port}", "--topic", "t"

    def consume(group, count):
        return run(node.rookery, "console-consumer", *topic, "--group", group, "--from-beginning", f"--max-messages={count}", "--timeout-ms=60000").split()
    assert node.format()[0] == 0 and node.start(), node.words()
    run(node.rookery, "console-producer", *topic, text="before\n")
    assert consume("g", 1) == ["before"] and node.said(run(node.rookery, "--version") + ":")

    node.rookery, version = install(new), run(ROOT / "tools/version")
    check("the file's name has the version", f"-{version}-" in new.name, new.name)
    check.equal("the old node stops after the installation", node.stop(), 0)
    assert node.start(), node.words()
    check("the new version runs", node.said(f"rookery {version}:"))
    check("it maps no file of the checkout", f" {ROOT}/" not in Path(f"/proc/{node.server.pid}/maps").read_text())
    run(node.rookery, "console-producer", *topic, text="after\n")
    check.equal("all records are there", consume("new", 2), ["before", "after"])
    check.equal("the group continues at its offset", consume("g", 1), ["after"])
