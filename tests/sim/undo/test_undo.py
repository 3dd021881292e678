"""Undoes one fix at a time, and expects the explorer or a simulator to find the bug again, unaided. -k NAME selects a patch.

NAME.patch changes C files of the product. Its first line is "# finds: PROGRAM ARGUMENT...", with a path from tests/sim.
The patched files are compiled in a scratch folder and linked ahead of the build's libraries. A simulator gets random
seeds. A failure counts only if the same run passes without the patch. Each search may take five minutes, in
which a simulator's waits for a CPU do not count.
"""
import os
import random
import re
import shlex
import time
from pathlib import Path

import pytest

from build_tree import BUILD, built
from cluster import sh
from command import Result
from examples import ROOT

pytestmark = [pytest.mark.long, pytest.mark.time_limit(1800)]


def run(*command):
    return Result(*command, timeout=None, errors="replace")


def build_patched(patch, target, folder):
    sources = re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(), re.M)
    program, objects = f"{folder}/program", [str(Path(folder, source).with_suffix(".o")) for source in sources]
    for source in sources:
        sh("install", "-D", "-m", "644", ROOT / source, Path(folder, source))
    sh("patch", "-s", "-d", folder, "-p1", "-i", patch)
    for source, output in zip(sources, objects):
        sh("cc", "-O2", "-std=gnu2x", "-D_GNU_SOURCE", f"-I{ROOT}", f"-I{BUILD}", "-include", ROOT / "base/std.h",
           "-c", Path(folder, source), "-o", output)
    [link] = [line for line in sh("make", "-n", "-C", BUILD, "V=1", "-W", "libbase.a", target).splitlines() if f" -o {target} " in line]
    sh("sh", "-c", link.replace(f" -o {target} ", f" -o {shlex.join([program, *objects])} "), cwd=BUILD)
    return program


def explore(program, arguments, seconds):
    """The violation, and the arguments that lead to it."""
    got = run("timeout", "--foreground", seconds, program, *arguments)
    violation = re.search(r"^FAIL (.+)", got.text, re.M)
    assert violation, f"the explorer does not find the bug in {shlex.join(arguments)}: {got}"
    return violation[1], arguments


def simulate(program, arguments, seconds):
    """The first failure, and the arguments that lead to it."""
    first = seed = random.randint(100_000, 2_000_000_000)
    end = os.times().children_user + seconds
    while (got := run(program, *arguments, "--seeds", seed)).status == 0:
        assert os.times().children_user < end, f"the seeds {first}-{seed} do not find the bug with {arguments}"
        seed += 1
    failure = re.search(rf"^seed {seed} .*", got.text, re.M)
    return failure[0] if failure else f"seed {seed} fails", [*arguments, "--seeds", seed]


@pytest.mark.parametrize("patch", sorted(ROOT.glob("tests/sim/undo/*.patch")), ids=lambda patch: patch.stem)
def test_undo(patch, scratch, check, seconds=300):
    _, _, program, *arguments = patch.read_text().partition("\n")[0].split()
    target = os.path.normpath(f"tests/sim/{program}")
    original = built(target)
    patched = build_patched(patch, target, scratch)
    search, began = explore if program == "explorer/explorer" else simulate, time.monotonic()
    failure, replay = search(patched, arguments, seconds)
    print(f"# after {time.monotonic() - began:.0f} s: {failure}")
    check.says(f"{patch.stem} is found by a run that passes without the patch", run(original, *replay), 0)
