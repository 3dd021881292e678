"""Runs the commands and programs of the quick start, the cluster setup and one section of doc/troubleshooting.md, and compares
what they print with the output that the page shows.

Paths and host names are replaced, and systemctl, runuser and scp have stand-ins. The blocks that download a client are not
run: the clients come from the cache that the other suites use.
"""
import functools
import glob
import os
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import confluent_kafka  # noqa: F401 (installs the client for the Python example)
import pytest

from cluster import INTEROP, ROOKERY, ROOT, sh
from examples import sections
from waiting import until

pytestmark = pytest.mark.long
PATIENCE = 180  # seconds, for a block of commands or for the start of a node
NET = "127.0.0.1"  # node2 is 127.0.0.12
SERVICE_ID = 65534  # stands in for the user and the group rookery
AS_SERVICE = f"setpriv --reuid={SERVICE_ID} --regid={SERVICE_ID} --clear-groups"


# --- the pages

def take(heading):
    """The blocks of a section. The caller unpacks them, so that an added block breaks the test."""
    return {**sections("quickstart"), **sections("cluster"), **sections("troubleshooting")}[heading]


def test_coverage(check):
    headings, source = [*sections("quickstart"), *sections("cluster")], Path(__file__).read_text()
    ours = headings[:headings.index("Restart the cluster")]  # test_manual.py runs the rest of doc/cluster.md
    check.equal("every section with examples has a case", [x for x in ours if f'take("{x}")' not in source], [])


def comparable(text):
    """The lines of an output, without what differs between runs: IDs, times, offsets and column widths."""
    text = re.sub(r"(?<![\w-])[\w-]{22}(?![\w-])", "ID", text)
    text = re.sub(r"^\[[-\d :,]+\] ", "", text, flags=re.M)
    text = re.sub(r"\d+ ?ms\b", "N ms", text)
    text = re.sub(r"^\d\s+ID(\s+\d+){4}", "N ID N N N N", text, flags=re.M)  # any node may lead the quorum
    return [" ".join(line.split()) for line in text.splitlines() if line.strip()]


def missing_lines(block, printed):
    """The lines that the page shows and the output lacks. The page may leave lines out."""
    lines, missing = comparable(printed), []
    for line in comparable(block.output):
        if line in lines:
            lines.remove(line)
        else:
            missing.append(line)
    return missing


# --- the machines

def mount_point():
    """Every machine sees its own files here, so that a path which one machine writes into a file is valid on another."""
    return os.path.abspath("root")


def localize(text):
    text = re.sub(r"\bnode(\d)\b", NET + r"\1", text)
    text = re.sub(r"/(etc/rookery|var/lib/rookery)\b", mount_point() + r"/\1", text)
    return text.replace("runuser -u rookery --", AS_SERVICE).replace("-g rookery", f"-g {SERVICE_ID}")


def delocalize(text):
    return re.sub(re.escape(NET) + r"(\d)\b", r"node\1", text).replace(mount_point(), "")


# scp -r DIRECTORY root@HOST:PATH
SCP = 'scp() { local host=${3#root@}; cp -r "$2" "../../${host%%:*}/home/${3#*:}"; }\n'


class Machine:
    """A root shell, and rookery.service as the package installs it."""

    def __init__(self, check, name):
        self.check, self.name, self.address, self.server = check, name, localize(name), None
        self.folder = os.path.abspath(self.address)
        self.home, self.log = self.folder + "/home", self.folder + "/log"
        self.properties = self.folder + "/etc/rookery/server.properties"
        for path in "home", "etc/rookery", "var/lib/rookery":
            os.makedirs(os.path.join(self.folder, path))
        os.chown(self.folder + "/var/lib/rookery", SERVICE_ID, SERVICE_ID)

    def spawn(self, script, output, **variables):
        env = {**os.environ, "PATH": f"{os.getcwd()}/bin:{os.environ['PATH']}", "TMPDIR": self.folder, **variables}
        script = f"mount --bind {self.folder} {mount_point()}\ncd {self.home}\n{script}"
        return subprocess.Popen(["unshare", "-m", "bash", "-e", "-o", "pipefail", "-c", script], env=env, text=True,
                                stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)

    def shell(self, script):
        """(exit status, output)"""
        with open(self.folder + "/output", "w+") as output:
            process = self.spawn(SCP + localize(script), output)
            try:
                process.wait(PATIENCE)
            except subprocess.TimeoutExpired:
                process.kill(), process.wait()
            output.seek(0)
            printed = delocalize(output.read())
        with open("session", "a") as f:
            f.write(f"{self.name}# {script}{printed}\n")
        return process.returncode, printed

    def run(self, block, status=0):
        """Runs a block, checks its exit status and its output, and returns the output."""
        what, printed = f"on {self.name}: {block.text.splitlines()[0][:70]}", ""
        for part in filter(None, re.split(r"^(systemctl .*)\n", block.text, flags=re.M)):
            code, output = self.systemctl(part) if part.startswith("systemctl ") else self.shell(part)
            printed += output
            assert code == status, f"{what}: exit status {code}: {printed[-800:]}"
        missing = missing_lines(block, printed)
        self.check(what, not missing, f"it did not print {missing}, but {printed[-800:]!r}" if missing else "")
        return printed

    def configure(self, text):
        with open(self.properties, "w") as f:
            f.write(localize(text).replace("://:", f"://{self.address}:"))  # the nodes share one network stack

    def install_package(self):
        with open(os.path.join(ROOT, "pack/server.properties")) as f:
            self.configure(f.read().replace("127.0.0.1", self.name))
        code, printed = self.shell("runuser -u rookery -- rookery storage format --standalone "
                                   "-t AAAAAAAAAAAAAAAAAAAAAQ -c /etc/rookery/server.properties\n")
        assert code == 0 and self.start_service(), f"the packaged configuration does not start: {printed}{self.logged()[-800:]}"

    def logged(self):
        with open(self.log) as f:
            return delocalize(f.read())

    def launch(self, command, **variables):
        with open(self.log, "a") as log:
            self.server = self.spawn("exec " + localize(command), log, **variables)

    def start_service(self):
        """Returns when the node reports READY=1, as systemd does with Type=notify."""
        name = f"rookery-guides-{self.name}"
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
            notify.bind("\0" + name), notify.settimeout(0.1)
            self.launch("runuser -u rookery -- rookery server /etc/rookery/server.properties", NOTIFY_SOCKET="@" + name)

            def ready_or_ended():
                try:
                    while b"READY=1" not in notify.recv(4096):
                        pass
                    return True
                except TimeoutError:
                    return self.server.poll() is not None
            return until(ready_or_ended, PATIENCE) and self.server.poll() is None

    def stop(self):
        server, self.server = self.server, None
        if server:
            server.terminate()
        return not server or server.wait(PATIENCE) == 0

    def systemctl(self, line):
        action = {"systemctl stop rookery": self.stop,
                  "systemctl enable --now rookery": self.start_service,
                  "systemctl restart rookery": lambda: self.stop() and self.start_service()}[line]
        return (0, "") if action() else (1, self.logged())


@pytest.fixture
def machine(namespace, scratch, check):
    os.umask(0o022)
    os.chmod(scratch, 0o755)  # the nodes run as an unprivileged user
    os.mkdir(mount_point()), os.mkdir("bin")
    shutil.copy(ROOKERY, "bin")  # the build may be in a directory that this user cannot enter
    return functools.partial(Machine, check)


# --- doc/quickstart.md

@pytest.fixture
def laptop(machine):
    """A machine that runs the development node."""
    laptop, (start,) = machine("laptop"), take("Start a node")
    laptop.launch(start.text)
    until(lambda: "ready in" in laptop.logged() or laptop.server.poll() is not None, PATIENCE)
    assert not missing_lines(start, laptop.logged()), "the node does not start as shown"
    return laptop


def test_first_message(laptop, check):
    kcat, console = take("kcat")
    laptop.run(kcat), laptop.run(console)
    data = laptop.folder + "/rookery-dev-*"
    check("the node deletes its data when it stops", glob.glob(data) and laptop.stop() and not glob.glob(data))


def run_program(laptop, file, program, run):
    Path(laptop.home, file).write_text(program.text)
    laptop.run(run)
    laptop.run(run)  # a reader tries it twice, and the group has offsets then


def test_python(laptop):
    _, program, run = take("Python")
    python = Path(laptop.home, "venv/bin/python")
    python.parent.mkdir(parents=True)
    python.write_text(f'#!/bin/sh\nexec "{sys.executable}" "$@"\n')
    python.chmod(0o755)
    run_program(laptop, "hello.py", program, run)


def test_java(kafka_libs, laptop):
    download, program, run = take("Java")
    os.mkdir(laptop.home + "/lib")
    for artifact in re.findall(r"-Dartifact=[^:]+:([^:]+):", download.text):
        for jar in glob.glob(f"{kafka_libs}/{artifact}-[0-9]*.jar"):
            os.symlink(jar, f"{laptop.home}/lib/{os.path.basename(jar)}")
    run_program(laptop, "Hello.java", program, run)


@pytest.fixture(scope="session")
def go_module():
    sh("go", "mod", "download", cwd=f"{INTEROP}/clients/go")
    return f"{INTEROP}/clients/go"


def test_go(go_module, laptop):
    _, program, run = take("Go")
    for name in "go.mod", "go.sum":
        shutil.copy(os.path.join(go_module, name), laptop.home)
    run_program(laptop, "main.go", program, run)


# --- doc/cluster.md

def prepared_nodes(machine):
    nodes, (prepare,) = [machine(f"node{i}") for i in (1, 2, 3)], take("Prepare the machines")
    for node in nodes:
        node.install_package()
        node.run(prepare)
    return nodes


def wait_for_brokers(machine, options=""):
    """The time that a reader takes to get to the next step."""
    command = f"rookery cluster list-endpoints --bootstrap-server node1:9092 {options}\n"
    assert until(lambda: machine.shell(command)[1].count("unfenced") == 3, PATIENCE), f"three brokers do not register: {machine.shell(command)[1]}"


def test_plain_cluster(machine, check):
    nodes, laptop = prepared_nodes(machine), machine("laptop")
    (generate,), (start,) = take("1. Generate the configuration"), take("2. Format and start the nodes")
    (quorum, doctor), (client,) = take("3. Check the cluster"), take("4. Connect a client")
    laptop.run(generate)
    for node in nodes:
        node.run(start)
    wait_for_brokers(laptop)
    for block in quorum, doctor, client:
        laptop.run(block)
    nodes[0].stop()
    code, printed = laptop.shell(client.text.replace("orders", "later").replace("--partitions 3", "--replication-factor 2"))
    check("clients work while node1 is down", code == 0 and "hello" in printed.splitlines(), printed[-800:] if code else "")


def test_secured_cluster(machine, check):
    nodes, laptop = prepared_nodes(machine), machine("laptop")
    (generate,), (start,) = take("1. Generate certificates and configuration"), take("2. Install the files and start the nodes")
    (health,), (add_user, client) = take("3. Check TLS and the cluster"), take("4. Add a user and connect")
    laptop.run(generate)
    for node in nodes:
        node.run(start)
    wait_for_brokers(laptop, "--command-config secure/admin/client.properties")
    laptop.run(health), laptop.run(add_user)
    laptop.run(client)
    code, printed = laptop.shell("rookery topics --bootstrap-server node1:9092 --command-config alice/client.properties --delete --topic orders\n")
    check("alice may not delete the topic", code == 1 and "uthoriz" in printed, "" if code == 1 else printed)


# --- doc/troubleshooting.md

def test_advertised_listeners(machine, check):
    symptom, confirm, fix, restart = take("A client connects and then times out")
    node, laptop = machine("node1"), machine("laptop")
    node.install_package()
    with open(node.properties) as f:
        packaged = delocalize(f.read())
    node.configure(packaged + "advertised.listeners=PLAINTEXT://localhost:9092\n")
    assert node.systemctl("systemctl restart rookery")[0] == 0, f"the node does not restart: {node.logged()[-800:]}"
    laptop.run(symptom, status=1), laptop.run(confirm, status=1)
    node.configure(packaged + fix.text)
    node.run(restart)
    code, printed = laptop.shell(symptom.text.replace("=3000", "=60000"))
    check("after the fix, the message is delivered", code == 0, printed if code else "")
