"""upgrading.py: what the test_compat*.py files share."""
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

import cluster
import sites
import tiered_site
from waiting import until

HERE, NOW = Path(__file__).resolve().parent, cluster.ROOKERY


@dataclass
class Release:
    commit: str
    format: int

    def program(self):
        """Builds it once from this clone's history, into build/compat/COMMIT."""
        build = Path(NOW).parent
        cluster.sh("bash", "-c", 'root=$1 B=$2; . "$0"; build "$3"', HERE / "released.sh", cluster.ROOT, build, self.commit)
        return str(build / "compat" / self.commit / "rookery")


ROWS = [line.split() for line in (HERE / "releases").read_text().splitlines() if not line.startswith("#")]
PREVIOUS = Release(ROWS[-1][0], int(ROWS[-1][1]))


def with_releases(rows):
    """A release that is marked "extended" gives a long case. The time limit allows for the build."""
    return pytest.mark.parametrize("release", [
        pytest.param(Release(commit, int(number)), id=f"format{number}-{commit[:8]}",
                     marks=[pytest.mark.time_limit(1500), *[pytest.mark.long] * ("extended" in words)])
        for commit, number, *words in rows])


def each_release(first=1, last=float("inf")):
    """Runs a case about stored data with each release of these formats."""
    return with_releases(row for row in ROWS if first <= int(row[1]) <= last)


previous_release = with_releases(ROWS[-1:])  # for a case about names, mixed clusters or downgrades


def use(program):
    """Nodes that start from now on, and all commands, run this program."""
    cluster.ROOKERY = sites.ROOKERY = tiered_site.ROOKERY = program


def becomes(check, what, get, wanted):
    check.equal(what, wanted if until(lambda: get() == wanted, 60) else get(), wanted)


def run(site, words):
    return sites.Result(cluster.ROOKERY, *words.split(), "--bootstrap-server", site.bootstrap())


def setup(site, words):
    got = run(site, words)
    assert got.status == 0, got


def consume(site, topic, partition=0):
    """[(offset, value)] from the log start to the end, as librdkafka reads and verifies them."""
    got = subprocess.run(["kcat", "-C", "-q", "-e", "-b", site.bootstrap(), "-t", topic, "-p", str(partition), "-o", "beginning", "-f", r"%o %s\n",
                          "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=20", "-X", "fetch.error.backoff.ms=20",
                          "-X", "auto.offset.reset=error"], capture_output=True, timeout=120)
    assert got.returncode == 0, got.stderr
    return [(int(offset), value) for offset, value in map(bytes.split, got.stdout.splitlines())]
