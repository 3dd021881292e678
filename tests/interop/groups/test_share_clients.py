"""Each client's tests of share groups, against one node.

All of them pass on Apache Kafka 4.4. One that skips itself has not passed. SCENES in the environment names Java's scenes or librdkafka's tests."""
import os
import re
import shutil
import subprocess

import pytest

from client_libraries import CACHE
from client_process import java_command
from cluster import INTEROP, sh
from current import check
from sharing import java, nodes, quiet

FRANZ = ["TestShareGroupETL", "TestShareGroupAckOnClose", "TestShareGroupOffsetsAdmin"]
# Not 0174, which takes nine minutes (SCENES=0174 runs it), nor 0184, which fails on Kafka too when a delivery report of its deleted topic comes late.
RDKAFKA = "0170 0171 0172 0173 0175 0176 0177 0178 0179 0180 0181 0185".split()
pytestmark = pytest.mark.time_limit(3600)


@pytest.fixture(scope="session")
def franz_tests():
    sh("go", "test", "-c", "-o", CACHE / "kgo.test", "github.com/twmb/franz-go/pkg/kgo", cwd=f"{INTEROP}/clients/go")
    return CACHE / "kgo.test"


@pytest.fixture(scope="session")
def librdkafka_source():
    """librdkafka's tests are in its source, and its makers' npm package has a release of that."""
    source = CACHE / "librdkafka-2.16.0"
    if not (source / "tests/test-runner").exists():
        shutil.rmtree(source, ignore_errors=True)
        source.mkdir(parents=True)
        archive = sh("npm", "pack", "--silent", "@confluentinc/kafka-javascript@1.11.1", cwd=source).strip()
        for step in (f"tar xf {archive} --strip-components=3 package/deps/librdkafka",
                     "bash ./configure --disable-optimization --disable-debug-symbols --disable-gssapi --disable-curl",
                     f"make -j{os.cpu_count()} libs", f"make -j{os.cpu_count()} -C tests build"):
            sh(*step.split(), cwd=source)
    return source


@pytest.fixture
def cluster(kind, namespace, scratch):
    cluster = nodes(scratch, [kind], flat=True)
    yield cluster
    quiet(check, cluster)


def run(argv, **env):
    """(exit status, what it said); that stays in the folder"""
    with open("said", "w+") as said:
        try:
            code = subprocess.run(argv, stdout=said, stderr=said, stdin=subprocess.DEVNULL, env={**os.environ, **env}, timeout=3000 if "SCENES" in os.environ else 480).returncode
        except subprocess.TimeoutExpired:
            code = "none in time"
        said.seek(0)
        return code, re.sub(r"\x1b\[[0-9;]*m", "", said.buffer.read().decode(errors="replace"))


def test_java(kafka_libs, cluster, scratch):
    java_command(cluster, kafka_libs, scratch, "Sharing")
    code, said = run(java(scratch, "Sharing", cluster.bootstrap(), *os.environ.get("SCENES", "").split()))
    verdicts = re.findall(r"^(ok  |FAIL) share java: (.*)", said, re.M)
    for verdict, what in verdicts:
        check(what, verdict != "FAIL")
    assert verdicts, said[-1000:]
    check("it ends well", code == 0, f"exit status {code}: {said[-200:]!r}" if code else "")


def test_franz(franz_tests, cluster):
    code, said = run([franz_tests, "-test.v", "-test.run", "^(" + "|".join(FRANZ) + ")$"], KGO_SEEDS=cluster.bootstrap(), KGO_TEST_RF="1", KGO_TEST_RECORDS="100000", KGO_LOG_LEVEL="none")
    for test in FRANZ:
        got = re.search(rf"^--- (\w+): {test} \((.*)\)", said, re.M)
        check(test, got and got[1] == "PASS", " ".join(got.groups()) if got else "no verdict")
    check("it ends well", code == 0, f"exit status {code}: {said[-600:]!r}" if code else "")


def test_librdkafka(librdkafka_source, cluster):
    with open("test.conf", "w") as f:
        f.write(f"bootstrap.servers={cluster.bootstrap()}\n")
    tests = os.environ.get("SCENES", "").split() or RDKAFKA
    code, said = run([librdkafka_source / "tests/test-runner", "-L", f"-p{len(tests)}"],
                     LD_LIBRARY_PATH=f"{librdkafka_source}/src:{librdkafka_source}/src-cpp", TESTS=",".join(tests), TEST_KAFKA_VERSION="4.4.0", CI="true")
    for test in tests:
        got = [g for g in re.findall(rf"^\| ({test}_\w+) *\| +(\w+) \| +(\S+) \|(.*)", said, re.M) if not g[0].endswith("_local")]
        check(got[-1][0] if got else test, got and got[-1][1] == "PASSED", " ".join(got[-1][1:]).strip() if got else "no verdict")
    check("it ends well", code == 0, f"exit status {code}: {re.findall('TEST FAILURE.*?^### Test random', said, re.S | re.M)[:2]}" if code else "")
