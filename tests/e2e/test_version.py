"""A build names its release and commit, also without git, and a later commit has a later version."""
import json
import os
import re
import shutil
import subprocess
import urllib.request
from pathlib import Path

from cluster import ROOKERY
from examples import ROOT
from sites import Result

RELEASE = re.search(r"AC_INIT\(\[rookery\], \[(.*?)\]", (ROOT / "configure.ac").read_text())[1]


def output(*command, **variables):
    return subprocess.check_output(command, text=True, env={**os.environ, **variables}).strip()


def test_node(start_node, port, check):
    _, version = output(ROOKERY, "--version").split()
    suffix = r"\+\d{14}\.g[0-9a-f]{8}" if output(ROOT / "tools/version", "--commit") else ""
    check("--version has the release and the commit", re.fullmatch(re.escape(RELEASE) + suffix, version), version)
    node = start_node(f"rookery.http.listeners=127.0.0.1:{port + 2}", "rookery.page.listener=PLAINTEXT")

    def get(path, body=None):
        request = urllib.request.Request(f"http://127.0.0.1:{port + 2}/{path}", body, {"Content-Type": "application/json"})
        return urllib.request.urlopen(request, timeout=60).read().decode()

    def doctor(*words):
        return Result(ROOKERY, "cluster", "doctor", "--sample", 0, *words)
    check("the log has it", f" rookery {version}: node 1 " in node.words())
    check("the metric has it", f'\nrookery_build_info{{version="{version}"}} 1\n' in get("metrics"))
    check.equal("the console gets it", json.loads(get("ask/hello", b"{}"))["version"], version)
    for option, at in ("--bootstrap-server", port), ("--bootstrap-controller", port + 1):
        got = doctor("--only", "versions", option, f"127.0.0.1:{at}")
        check.equal(f"the doctor lists it once with {option}", (got.status, got.text),
                    (0, f"note: versions: node 1 at 127.0.0.1 runs rookery {version}\n"))
    check("a script gets no list unless it asks", "versions:" not in doctor("--bootstrap-server", f"127.0.0.1:{port}").text)


def test_source_trees(scratch, check):
    os.environ.update(GIT_CONFIG_GLOBAL="/dev/null", TZ="XYZ-9")
    for name in "configure.ac", "tools/version", ".gitattributes":
        Path(name).parent.mkdir(exist_ok=True)
        shutil.copy(ROOT / name, name)
    Path("base/version").mkdir(parents=True)
    Path("base/version/commit.txt").write_text("$Format:%H %ct$\n")
    check.equal("a plain copy has only the release", output("tools/version"), RELEASE)

    def commit(date):
        output("git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "--allow-empty", "-m", "x", GIT_COMMITTER_DATE=date)
        return output("git", "rev-parse", "HEAD")[:8]
    output("sh", "-ec", "git init -q; git add .")
    first = f"{RELEASE}+20300102090000.g{commit('2030-01-02T12:00:00+03:00')}"
    check.equal("a clone has the commit and its time in UTC", output("tools/version"), first)
    output("sh", "-ec", "git archive --prefix=unpacked/ HEAD | tar -xm")
    second = f"{RELEASE}+20300102100000.g{commit('2030-01-02T10:00:00Z')}"
    check.equal("the next commit changes it", output("tools/version"), second)
    check.equal("an archive keeps its own, even inside a clone", output("unpacked/tools/version"), first)


def test_release_number(check):
    check.equal("NEWS starts with it", (ROOT / "NEWS").read_text().split()[1], RELEASE)
    chart = (ROOT / "pack/helm/rookery/Chart.yaml").read_text()
    check.equal("the chart has it", re.findall(r'^(?:version|appVersion): "?([^"\n]+)', chart, re.M), [RELEASE] * 2)
    check.equal("the manual's image tags have it", set(re.findall(r"/rookery:([\d.]+)", (ROOT / "doc/kubernetes.md").read_text())), {RELEASE})
