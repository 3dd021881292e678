"""The exit status of rookery server --daemon. The PID namespace ends the daemons."""
import socket
from pathlib import Path

import pytest

from cluster import ROOKERY
from node import Node
from raw import batch
from sites import Result
from waiting import until

LOG = Path("rookery-server.out")


@pytest.fixture
def node(namespace, scratch, port):
    node = Node(ROOKERY, scratch, port, f"rookery.http.listeners=127.0.0.1:{port + 2}")
    assert node.format()[0] == 0
    return node


def daemon(node, *configs, variables=()):
    return Result("env", "LOG_DIR=.", *variables, ROOKERY, "server", "-daemon", node.properties, *(f"--override={c}" for c in configs))


def test_failures(node, port, connect, check):
    LOG.write_text("an earlier run\n")
    for taken in range(port, port + 3):
        with socket.create_server(("127.0.0.1", taken)):
            check.says("a taken port", got := daemon(node), 1, str(taken))
            check("only this start is shown", "an earlier run" not in got.text)
    check.equal("with free ports, it starts", daemon(node).status, 0)
    assert until(lambda: "listening:" in LOG.read_text(), 60)
    check.says("a directory that is in use", daemon(
        node, f"listeners=PLAINTEXT://127.0.0.1:{port + 3},CONTROLLER://127.0.0.1:{port + 4}",
        f"rookery.http.listeners=127.0.0.1:{port + 5}"), 1, node.data)
    check.equal("the first node serves clients", connect(node).api_versions()[0], 0)


def test_absent_quorum(namespace, scratch, port, check):
    node = Node(ROOKERY, scratch, port, f"process.roles=broker\nlisteners=PLAINTEXT://127.0.0.1:{port}")
    assert Result(ROOKERY, "storage", "format", "-t", "A" * 21 + "Q", "-c", node.properties).status == 0
    check.says("the command does not wait", daemon(node), 0, "still starting")


def test_long_recovery(node, connect, check):
    assert node.start()
    client = connect(node)
    assert client.create("t") == 0 and client.wait_leader("t") and client.produce("t", batch([b"x"]))[0] == 0
    node.kill()
    hang = Path("hang").absolute()
    hang.touch()
    check.says("the command does not wait", daemon(node, variables=["ROOKERY_FAULT=fsync:hang:/data/t-0", f"ROOKERY_FAULT_HANG={hang}"]), 0,
               "still starting")
    assert until(lambda: "recovering their logs" in LOG.read_text(), 60)
    hang.unlink()
    check("the start continues", connect(node).wait_leader("t"))
