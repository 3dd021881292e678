"""Every version of every message makes a round trip between rookery's codec and Kafka's classes."""
import subprocess
from pathlib import Path

from build_tree import built
from cluster import sh
from command import Result


def test_messages(kafka_libs, check, seed=1, count=20):
    oracle = built("tests/interop/oracle/oracle")
    sh("javac", "-nowarn", "-d", "classes", "-cp", kafka_libs + "/*", Path(__file__).with_name("Oracle.java"))
    Path("list").write_text(sh(oracle, "list"))
    with open("ours", "wb") as ours:
        subprocess.run([oracle, "write", str(seed), str(count)], stdout=ours, check=True)
    got = Result("java", "-Xmx512m", "-cp", f"classes:{kafka_libs}/*", "Oracle", "list", "ours", "theirs", seed, count)
    check("Kafka's classes read rookery's messages", got.status == 0, got.out.strip() + got.err[-3000:] * bool(got.status))
    with open("theirs", "rb") as theirs:
        got = subprocess.run([oracle, "check"], stdin=theirs, capture_output=True, text=True)
    check("rookery reads Kafka's messages", got.returncode == 0, (got.stdout + got.stderr).strip())
