"""A node's threads follow the machine, Kafka's settings only limit them, and the metrics show each stage's use of them."""
import os
import re
import urllib.request

import pytest

import raw
from greedy import MIB, gzip_batch, hard_to_compress


@pytest.fixture
def start(start_node, connect, port, monkeypatch):
    """start(*config_lines): a connection to a node that has written to the topic t."""
    def started(*lines):
        c = connect(start_node(f"rookery.http.listeners=127.0.0.1:{port + 2}", *lines))
        assert c.create("t") == 0 and c.wait_leader("t") and c.produce("t", raw.batch([b"first"]))[0] == 0
        return c
    monkeypatch.delenv("ROOKERY_THREADS", raising=False)
    return started


def by_stage(port, metric):
    with urllib.request.urlopen(f"http://127.0.0.1:{port + 2}/metrics", timeout=60) as response:
        page = response.read().decode()
    return {stage: float(value) for stage, value in re.findall(rf'^rookery_stage_{metric}{{stage="(\w+)"}} (\S+)$', page, re.M)}


def test_one_processor_has_no_network_thread(start, port, check):
    allowed = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {min(allowed)})
    try:
        start("num.network.threads=8")
    finally:
        os.sched_setaffinity(0, allowed)
    threads = by_stage(port, "threads_max")
    check("num.network.threads adds no thread", (threads["core"], threads["network"]) == (1, 0), threads)


@pytest.mark.parametrize(("lines", "disk"), [((), 16), (("num.io.threads=3",), 3), (("num.io.threads=64",), 16)])
def test_disk_threads(lines, disk, start, port, monkeypatch, check):
    monkeypatch.setenv("ROOKERY_THREADS", "32")
    start(*lines)
    threads = by_stage(port, "threads_max")
    check(f"a large machine has {disk} disk threads", threads["disk"] == disk, threads)


def test_cpu_time(start, port, check):
    c, batch = start(), gzip_batch(hard_to_compress(MIB))
    before = by_stage(port, "cpu_seconds_total")
    assert {c.produce("t", batch)[0] for _ in range(30)} == {0}
    used = {stage: seconds - before.get(stage, 0) for stage, seconds in by_stage(port, "cpu_seconds_total").items()}
    check("decompression counts for the compute stage", max(used, key=used.get) == "compute", used)
