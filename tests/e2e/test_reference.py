"""The committed pages of doc/reference are those that the tables generate, and they list every row."""
import difflib
import re
from pathlib import Path

from cluster import ROOKERY, ROOT
from command import Result, count, rookery


def test_pages(scratch, check):
    check.says("the pages are generated", Result("tools/reference", ROOKERY, f"{scratch}/pages", cwd=ROOT), 0)
    pages = {name: Path(f"pages/{name}.md").read_text("utf-8") for name in ("configuration", "metrics", "commands")}
    for name, text in pages.items():
        changes = list(difflib.unified_diff(Path(ROOT, f"doc/reference/{name}.md").read_text("utf-8").split("\n"), text.split("\n"), n=0))
        check(f"{name}.md is up to date", not changes, changes and f"run ./dev reference and commit the result: {changes[2:6]}")

    # The compiler and awk read the tables independently, so compare their results.
    keys = re.findall("^#([a-z][a-z0-9.]*)=", rookery("server --print-config").out, re.M)
    broker_part = re.sub("^## Topic keys.*?^## Keys without|^### Topic keys without.*", "", pages["configuration"], flags=re.M | re.S)
    listed = re.findall(r"^\| `([^`]*)`", broker_part, re.M)
    check.equal("the sample file has keys", keys.count("node.id"), 1)
    check.equal("every broker key is listed once", [key for key in {*keys, *listed} if keys.count(key) != listed.count(key)], [])
    tables = "".join(Path(ROOT, "base", name).read_text("utf-8") for name in ("metric.tbl", "formats/metric_text.tbl"))
    check.equal("every metric name is listed", count(r"^\| `", pages["metrics"]), count(r"^(METRIC|ALSO|TEXT)\(", tables))


def test_key_without_subject(scratch, check):
    Path("new.tbl").write_text('CONF(zebra, "zebra.count", INT, "1", "", READ_ONLY, LOW, PUBLIC, ACTS, "A new key.")\n')
    got = Result(*"awk -f man/table.awk -f man/config.awk man/subjects.tbl".split(), f"{scratch}/new.tbl", cwd=ROOT)
    check.equal("a key without a subject is an error", (got.status, got.err), (1, "man/subjects.tbl has no subject for zebra.count\n"))
