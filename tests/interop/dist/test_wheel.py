"""The wheel, in a new virtual environment outside the checkout, passes the example of doc/applications.md."""
import os
import re
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from built import dev, environment
from examples import ROOT, blocks
from waiting import TIMING

SECTION = "doc/applications.md", "Use rookery in tests and CI"
FIXTURE_TIME = "import pytest\n@pytest.mark.parametrize('i', range(11))\ndef test_start(rookery_cluster, i): pass\n"


def shell(script):
    done = subprocess.run(["sh", "-ec", ". venv/bin/activate\n" + script], env=environment(), text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == 0, done.stdout[-5000:]
    return done.stdout


@pytest.fixture
def venv(scratch):
    subprocess.run([sys.executable, "-m", "venv", "venv"], check=True)
    Path("constraints").write_text("confluent-kafka==2.16.2\npytest==9.2.0\n")
    os.environ["PIP_CONSTRAINT"] = os.path.abspath("constraints")


def passes_example(check):
    Path("test_orders.py").write_text(blocks(*SECTION, "python")[0])
    os.mkdir("tmp")
    said = shell("TMPDIR=$PWD/tmp pytest -W error")
    check("the manual's example passes", " 3 passed " in said, said.splitlines()[-1])
    check.equal("it leaves no files", os.listdir("tmp"), [])
    check("the command rookery is installed", shell("rookery --version").startswith("rookery "))


def test_built_wheel(venv, check):
    wheel = dev("wheel")
    check("its tag is for glibc 2.34", "-py3-none-manylinux_2_34_" in wheel.name, wheel.name)
    with zipfile.ZipFile(wheel) as packed:
        check("it has the archive's program", packed.read("rookery/bin/rookery") == (ROOT / "build/pack/portable").read_bytes())
        check("it has the licenses", any(name.endswith(".dist-info/licenses/libssl3.copyright") for name in packed.namelist()))
    os.makedirs("build/dist")
    os.symlink(wheel, "build/dist/" + wheel.name)
    shell(blocks(*SECTION, "sh")[0])
    passes_example(check)
    if TIMING:
        Path("test_start.py").write_text(FIXTURE_TIME)
        said = shell("pytest test_start.py --durations=0 --durations-min=0")
        seconds = sorted(map(float, re.findall(r"^([\d.]+)s setup", said, re.M)))
        check("the fixture starts in at most 0.3 s", len(seconds) == 11 and seconds[-1] <= 0.3, str(seconds))


@pytest.mark.long
@pytest.mark.time_limit(1000)
def test_git_url(venv, check):
    shell(f"pip install --no-cache-dir 'git+{ROOT.as_uri()}' pytest confluent-kafka")
    passes_example(check)
