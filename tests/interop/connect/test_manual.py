"""Runs the examples of doc/connect.md as they are printed."""
import os
import re
import subprocess
from pathlib import Path

import pytest

from cluster import ROOKERY, ROOT, sh
from connect_lib import QUICK_GROUPS, Postgres, Worker, read_topic
from examples import sections
from waiting import until

PAGE = sections("connect")
BOOTSTRAP = "localhost:9092"


@pytest.fixture
def port(namespace):
    return 9092


def shell(script):
    """Runs a script that must succeed. The output goes to a file, because the script may leave a worker running."""
    env = {**os.environ, "HOME": os.getcwd(), "PATH": f"{os.path.dirname(ROOKERY)}:{os.environ['PATH']}", "no_proxy": "localhost"}
    with open("output", "w") as output:
        done = subprocess.run(["bash", "-e", "-c", script], env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output, timeout=120)
    text = Path("output").read_text()
    assert done.returncode == 0, text
    return text


def is_shown(example, output):
    """Whether the output has the page's lines, in which "..." stands for any text."""
    return all(re.search(".*".join(map(re.escape, line.split("..."))), output) for line in example.output.splitlines())


def start_worker(*arguments):
    with open("connect.log", "a") as log:
        process = subprocess.Popen([ROOKERY, "connect", "worker.properties", *arguments], stdout=log, stderr=log)
    assert until(Worker(BOOTSTRAP, 8083).is_healthy), Path("connect.log").read_text()
    return process


def test_every_section_is_run(check):
    source = Path(__file__).read_text()
    check.equal("every section with examples is run", [], [heading for heading in PAGE if f'PAGE["{heading}"]' not in source])


def test_postgres(start_node, check):
    start_node(*QUICK_GROUPS)
    database = Postgres(5432)
    (first,), (sink,), (status,) = PAGE["Capture a first change"], PAGE["Write to PostgreSQL"], PAGE["Check the connectors"]
    check.equal("there are five commands", len(re.sub(r"<<EOF\n.*?\nEOF", "", first.text, flags=re.S).splitlines()), 5)
    output = shell(first.text)
    check("they print the first event", is_shown(first, output), output)

    def copy():
        return subprocess.run([*database.psql("reports"), "-c", "TABLE orders"], capture_output=True, text=True).stdout
    output = shell(sink.text)
    check("the sink copies the row", until(lambda: copy() == "1|tea\n"), output)
    database.sql("INSERT INTO orders VALUES (2, 'milk'); DELETE FROM orders WHERE id = 1")
    check("and later changes", until(lambda: copy() == "2|milk\n"))

    output = shell(status.text)
    check("the commands show the connectors", "reports" in output.partition("# ")[0] and "RUNNING" in output.partition("# ")[0], output)
    rows = Path(ROOT, "doc/connect.md").read_text().partition("| Metric, after")[2].partition("\n\n")[0].splitlines()[2:]
    names = [name for row in rows for name in re.findall(r"`(\w+)`", row.split("|")[1])]
    check.equal("every listed metric exists", [], [name for name in names if f"rookery_connect_{name}" not in output])


def test_subprocess(start_node, check):
    start_node(*QUICK_GROUPS)
    (first,), (manifest, program, create) = PAGE["Capture a first change"], PAGE["Subprocess connectors"]
    Path("worker.properties").write_text(re.search(r"<<EOF\n(.*?)EOF", first.text, re.S)[1] + "plugin.path=plugins\n")
    os.mkdir("plugins")
    Path("plugins/counter.connector").write_text(manifest.text)
    Path("plugins/counter.py").write_text(program.text)

    def numbers():
        return [record.payload()["n"] for record in read_topic(BOOTSTRAP, "numbers")]
    worker = start_worker()
    output = shell(create.text)
    check("the program's records arrive", is_shown(create, output), output)
    worker.terminate()
    check.equal("the worker stops", worker.wait(60), 0)
    count = len(numbers())
    start_worker()
    shell(create.text)
    assert until(lambda: len(numbers()) > count)
    found = numbers()
    check.equal("the program resumes from its checkpoint", found, list(range(1, len(found) + 1)))


def test_distributed(start_cluster, check):
    Path("hosts").write_text(f"127.0.0.1 localhost {os.uname().nodename}\n" + "".join(f"127.0.0.{n} node{n}\n" for n in (1, 2, 3)))
    sh("mount", "--bind", "hosts", "/etc/hosts")
    start_cluster(flat=True)
    (settings,), (take_over,) = PAGE["Distributed mode"], PAGE["Take over from Java workers"]
    Path("worker.properties").write_text(settings.text)
    worker = start_worker()
    check.equal("the worker serves the REST API", Worker(BOOTSTRAP, 8083).call("GET", "/connectors"), (200, []))
    check("the check passes beside a running worker", shell(take_over.text) is not None and worker.poll() is None)
