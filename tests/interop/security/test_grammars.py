"""JAAS files, sasl.jaas.config, --add-scram and principal mapping rules are parsed as in Apache Kafka.

Kafka's own classes answer the cases of tests/cmd/grammars.tsv and random ones, and t_grammars gives them to rookery.
"""
import os
from pathlib import Path

from cluster import INTEROP, KAFKA, ROOKERY, ROOT, sh
from command import Result, count

RECORDED, BUILD, PROGRAM = Path(ROOT, "tests/cmd/grammars.tsv"), Path(ROOKERY).parent, "tests/cmd/t_grammars"
CLAIMS = {"property": "jaas_properties", "file": "of_a_broker", "client": "of_a_client", "scram": "add_scram", "rules": "mapping_rules"}


def test_grammars(kafka_libs, scratch, check, seed=1, cases=4000, record=""):
    """--set record=yes writes Kafka's answers into grammars.tsv, for the gate."""
    if not (BUILD / PROGRAM).exists():
        sh("make", "-s", "-C", BUILD, PROGRAM)
    answers = sh(KAFKA, f"{INTEROP}/java/Grammars.java", RECORDED, scratch, seed, cases, encoding="utf-8")
    if record:
        RECORDED.write_text(answers, "utf-8")
    check.equal("the recorded answers are Kafka's", RECORDED.read_text("utf-8"), answers)
    answers += Path("random.tsv").read_text("utf-8")
    Path("all.tsv").write_text(answers, "utf-8")
    for grammar, claim in CLAIMS.items():
        number = count(f"^{grammar}\t", answers)
        check.says(f"{grammar}: {number} cases agree with Kafka", Result(BUILD / PROGRAM, env={**os.environ, "CLAIM": claim, "GRAMMAR_CASES": f"{scratch}/all.tsv"}), 0)
