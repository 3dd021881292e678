"""upgrading.py: what tiered.py and mirrored.py share."""
import os
import subprocess
import sys

import cluster
import sites
import tiered_site
from node import Report
from waiting import until

report = Report(f"compat {os.path.basename(sys.argv[1])}")


def use(program):
    """Nodes that start from now on, and all commands, run this program."""
    cluster.ROOKERY = sites.ROOKERY = tiered_site.ROOKERY = program


def equal(what, got, wanted):
    report.check(what, got == wanted, "" if got == wanted else f"{got!r:.600} instead of {wanted!r:.600}")


def becomes(what, get, wanted):
    equal(what, wanted if until(lambda: get() == wanted, 60) else get(), wanted)


def says(what, got, status, *texts):
    report.check(what, got.has(status, *texts), "" if got.has(status, *texts) else str(got))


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
