"""share_clients.py FOLDER KIND java CLASSES | franz PROGRAM | librdkafka SOURCE: one node, and a client's tests of share groups against it.
All of them pass on Apache Kafka 4.4. One that skips itself has not passed. SCENES in the environment names Java's scenes or librdkafka's tests."""
import os
import re
import subprocess
import sys

from node import Report
from sharing import java, nodes, quiet

folder, kind, client, what = sys.argv[1:5]
FRANZ = ["TestShareGroupETL", "TestShareGroupAckOnClose", "TestShareGroupOffsetsAdmin"]
# Not 0174, which takes nine minutes (SCENES=0174 runs it), nor 0184, which fails on Kafka too when a delivery report of its deleted topic comes late.
RDKAFKA = "0170 0171 0172 0173 0175 0176 0177 0178 0179 0180 0181 0185".split()
report = Report("share " + client)


def run(argv, **env):
    """(exit status, what it said); that stays in the folder"""
    with open(os.path.join(folder, "said"), "w+") as said:
        try:
            code = subprocess.run(argv, stdout=said, stderr=said, stdin=subprocess.DEVNULL, cwd=folder, env={**os.environ, **env}, timeout=3000 if "SCENES" in os.environ else 480).returncode
        except subprocess.TimeoutExpired:
            code = "none in time"
        said.seek(0)
        return code, re.sub(r"\x1b\[[0-9;]*m", "", said.buffer.read().decode(errors="replace"))


def java_scenes():
    code, said = run(java(what, "Sharing", cluster.bootstrap(), *os.environ.get("SCENES", "").split()))
    print("\n".join(re.findall(r"^(?:ok  |FAIL) .*", said, re.M)), flush=True)
    report.check("it ends well", code == 0, f"exit status {code}: {said[-200:]!r}" if code else "")


def franz():
    code, said = run([what, "-test.v", "-test.run", "^(" + "|".join(FRANZ) + ")$"], KGO_SEEDS=cluster.bootstrap(), KGO_TEST_RF="1", KGO_TEST_RECORDS="100000", KGO_LOG_LEVEL="none")
    for test in FRANZ:
        got = re.search(rf"^--- (\w+): {test} \((.*)\)", said, re.M)
        report.check(test, got and got[1] == "PASS", " ".join(got.groups()) if got else "no verdict")
    report.check("it ends well", code == 0, f"exit status {code}: {said[-600:]!r}" if code else "")


def librdkafka():
    with open(os.path.join(folder, "test.conf"), "w") as f:
        f.write(f"bootstrap.servers={cluster.bootstrap()}\n")
    tests = os.environ.get("SCENES", "").split() or RDKAFKA
    code, said = run([what + "/tests/test-runner", "-L", f"-p{len(tests)}"], LD_LIBRARY_PATH=f"{what}/src:{what}/src-cpp", TESTS=",".join(tests), TEST_KAFKA_VERSION="4.4.0", CI="true")
    for test in tests:
        got = [g for g in re.findall(rf"^\| ({test}_\w+) *\| +(\w+) \| +(\S+) \|(.*)", said, re.M) if not g[0].endswith("_local")]
        report.check(got[-1][0] if got else test, got and got[-1][1] == "PASSED", " ".join(got[-1][1:]).strip() if got else "no verdict")
    report.check("it ends well", code == 0, f"exit status {code}: {re.findall('TEST FAILURE.*?^### Test random', said, re.S | re.M)[:2]}" if code else "")


cluster = nodes(folder, [kind], flat=True)
try:
    {"java": java_scenes, "franz": franz, "librdkafka": librdkafka}[client]()
    quiet(report, cluster)
finally:
    cluster.close()
sys.exit(1 if report.failures else 0)
