"""Every test belongs to a suite, and no check has a constant condition.

This file is also the pytest plug-in that reports the cases of one folder. Each folder is collected in a process of its own,
because folders have modules with equal names.
"""
import argparse
import ast
import os
import re
import shlex
import subprocess
from pathlib import Path

import pytest
from _pytest.mark import Expression, KeywordMatcher

ROOT = Path(__file__).resolve().parents[2]
LISTS = re.sub(r"(?m)^#.*", "", (ROOT / ".ci/steps").read_text() + (ROOT / "tests/interop/suites").read_text())
FOLDERS = sorted({str(file.parent.relative_to(ROOT)) for file in ROOT.glob("tests/**/test_*.py")})


def commands():
    parser = argparse.ArgumentParser()
    parser.add_argument("--long", action="store_true")
    parser.add_argument("--set")
    parser.add_argument("-k")
    parser.add_argument("paths", nargs="+")
    dev_test = "tests/e2e"
    return [parser.parse_intermixed_args(shlex.split(words)) for words in [dev_test, *re.findall(r"\btests/run ([^&\n]*)", LISTS)]]


def selects(command, item):
    return (any(item.nodeid == path or item.nodeid.startswith((path + "/", path + "::", path + "[")) for path in command.paths)
            and (command.long or item.nodeid in command.paths or not item.get_closest_marker("long"))
            and (not command.k or Expression.compile(command.k).evaluate(KeywordMatcher.from_item(item))))


def pytest_collection_finish(session):
    """A variant with Apache Kafka in rookery's place checks only the test, so it is optional."""
    listed = commands()
    for item in session.items:
        if not any(selects(command, item) for command in listed) and not re.search(r"[\[-]kafka[\]-]", item.name):
            print("\nin no suite:", item.nodeid)


@pytest.mark.parametrize("folder", FOLDERS)
def test_cases_are_listed(folder, check):
    os.environ["PYTHONPATH"] += os.pathsep + str(Path(__file__).parent)
    got = subprocess.run(["tests/run", "--long", "--collect-only", "--assert=plain", "-p", Path(__file__).stem, *(ROOT / folder).glob("test_*.py")],
                         cwd=ROOT, capture_output=True, text=True)
    assert got.returncode == 0, got.stdout[-3000:] + got.stderr
    check.equal(f"the cases of {folder} that tests/interop/suites lacks", re.findall(r"^in no suite: (.*)", got.stdout, re.M), [])


def test_scripts_are_listed(check):
    scripts = [str(file.relative_to(ROOT)) for folder in ("interop", "compat") for file in ROOT.glob(f"tests/{folder}/**/*")
               if file.is_file() and os.access(file, os.X_OK) and re.search(rb"^finish$", file.read_bytes(), re.M)]
    check.equal("the scripts that tests/interop/suites lacks", sorted(set(scripts) - set(LISTS.split())), [])


def is_always_true(node):
    if isinstance(node, ast.BoolOp):
        return (any if isinstance(node.op, ast.Or) else all)(map(is_always_true, node.values))
    return isinstance(node, (ast.Lambda, ast.GeneratorExp)) or isinstance(node, ast.Constant) and node.value is True


def constant_checks(text):
    return [node.lineno for node in ast.walk(ast.parse(text))
            if isinstance(node, ast.Assert) and is_always_true(node.test)
            or isinstance(node, ast.Call) and node.args[1:] and is_always_true(node.args[1]) and re.search(r"\bcheck$", ast.unparse(node.func))]


def test_conditions(check):
    check.equal("planted ones are found", constant_checks("assert x or True\ncheck('a', True)\nr.check('b', lambda: x)\ncheck('c', x, True)"), [1, 2, 3])
    check.equal("the checks that cannot fail", [f"{file.relative_to(ROOT)}:{line}" for file in ROOT.glob("tests/**/*.py")
                                                if file.name != "harness_samples.py" for line in constant_checks(file.read_text())], [])
