"""Builds both explorers, and visits every scope. The largest takes several minutes and about 3 GB of memory."""
import pytest

from build_tree import built
from command import Result

pytestmark = [pytest.mark.long, pytest.mark.time_limit(3600)]


def explore(check, what, *command):
    got = Result(*command, timeout=None)
    for line in got.text.splitlines():  # the sizes, or the whole history of a violation
        print("#", line)
    check.says(what, got, 0)


def test_tiering(check):
    explore(check, "the histories of a tiered partition", built("tests/sim/history/explorer"), 4, 2, 3, 2)


def test_replication(check):
    explorer = built("tests/sim/explorer/explorer")
    scopes = Result(explorer, "--list").require().out.split()
    assert scopes
    for scope in scopes:
        explore(check, f"the scope {scope}", explorer, scope)
