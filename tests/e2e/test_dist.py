"""The tarball has every file of the repository, and the build has a program for every command."""
import os
import re
from pathlib import Path

import pytest

from build_tree import BUILD
from cluster import ROOT, sh
from command import Result


def test_tarball(scratch, check):
    if Result("git", "rev-parse", "HEAD", cwd=ROOT).status:
        pytest.skip("this is no git checkout")
    sh("make", "-C", BUILD, "distdir", f"distdir={scratch}/dist")
    files = sh("git", "ls-files", cwd=ROOT).splitlines()
    check.equal("the files that the tarball lacks", [file for file in files if file != ".gitignore" and not Path("dist", file).exists()], [])
    check.equal("the tarball has the same version", sh(f"{scratch}/dist/tools/version"), sh(f"{ROOT}/tools/version"))


def test_commands(check):
    names = re.findall(r"^CMD\((\w+),", Path(ROOT, "src/cmd/cmd.tbl").read_text(), re.M)
    assert names
    check.equal("the commands that the build lacks", [x for x in names if not os.access(BUILD / f"rookery-{x.replace('_', '-')}", os.X_OK)], [])
