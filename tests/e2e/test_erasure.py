"""A removed record is in no file a minute after its segment is gone, the doctor lists set-aside records, and doc/erasure.md works."""
import os
import subprocess
import time
from pathlib import Path

import pytest

from cluster import ROOKERY
from examples import Example, sections
from raw import Conn, batch, record
from waiting import LivePath, until

BRISK = ["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=200", "log.cleaner.backoff.ms=100"]
MINUTE_S = 120  # on a busy machine; t_ring.c has the exact bound


def holders(node, text):
    found = []
    for path in LivePath(node.data).rglob("*"):
        try:
            if path.is_file() and text in path.read_bytes():
                found.append(str(path.relative_to(node.data)))
        except FileNotFoundError:
            pass
    return found


def put(c, topic, key, value):
    assert c.produce(topic, batch([value], payload=record(0, value, key), now=int(time.time() * 1000)))[0] == 0


def fill(c, topic, configs=()):
    assert c.create(topic, 1, configs) == 0 and c.wait_leader(topic)
    for _ in range(5):
        put(c, topic, b"customer", b"secret of " + topic.encode())


def doctor(node):
    got = subprocess.run([ROOKERY, "cluster", "doctor", "--sample", "0", "-b", node.bootstrap()], capture_output=True, text=True, timeout=60,
                         check=False)
    return got.stdout + got.stderr


@pytest.mark.parametrize("then", ["idle", "kill"])
def test_no_file_keeps_a_removed_record(start_node, then):
    node = start_node(*BRISK, "log.segment.delete.delay.ms=0")
    with Conn(node.port) as c:
        fill(c, "compacted", [("cleanup.policy", "compact"), ("max.compaction.lag.ms", "500")])
        fill(c, "expired", [("retention.ms", "3000")])
        fill(c, "deleted")
        assert "rookery-journal" in holders(node, b"secret of")
        put(c, "compacted", b"customer", None)
        assert c.delete_topic("deleted") == 0

        def only_in_journal():
            put(c, "compacted", b"other", b"rolls the segment")
            return set(holders(node, b"secret of")) <= {"rookery-journal"}
        assert until(only_in_journal, MINUTE_S), holders(node, b"secret of")
    if then == "kill":
        node.kill()
        assert node.start(), node.words()
    assert until(lambda: not holders(node, b"secret of"), MINUTE_S), holders(node, b"secret of")
    with Conn(node.port) as c:
        assert c.wait_leader("compacted") and any(b"rolls the segment" in records for _, records in c.pieces("compacted"))


def test_a_restart_does_not_keep_deleted_segments(start_node):
    node = start_node(*BRISK, "log.segment.delete.delay.ms=3600000")
    with Conn(node.port) as c:
        fill(c, "expired", [("retention.ms", "1000")])
    assert until(lambda: all(not name.endswith(".log") for name in holders(node, b"secret of")), MINUTE_S)
    assert node.stop() == 0
    assert holders(node, b"secret of") == [f"expired-0/{0:020}.log.deleted"]
    node.configure("log.initial.task.delay.ms=3600000\nrookery.scrub.bytes.per.second=0\n")  # nothing opens the log
    assert node.start(), node.words()
    assert until(lambda: not holders(node, b"secret of"), 30), holders(node, b"secret of")


def test_set_aside_records_are_listed_and_go_with_their_topic(start_node):
    node = start_node("log.segment.delete.delay.ms=0")
    with Conn(node.port) as c:
        fill(c, "orders")
        fill(c, "kept")
    assert node.stop() == 0
    for topic in "orders", "kept":
        folder, stray = Path(node.data, f"{topic}-0"), Path(node.data, f"{topic}-0.{1:032}-stray")
        (folder / f"{0:020}.log.cut").write_bytes((folder / f"{0:020}.log").read_bytes())
        stray.mkdir()
        for name in f"{0:020}.log", "partition.metadata":
            (stray / name).write_bytes((folder / name).read_bytes())
    assert node.start(), node.words()
    assert until(lambda: "set-aside records" in (text := doctor(node)) and "in 4 folders" in text, 60), doctor(node)
    assert f"orders-0.{1:032}-stray" in doctor(node) and f"find {node.data}" in doctor(node)
    with Conn(node.port) as c:
        assert c.delete_topic("orders") == 0
    assert until(lambda: not holders(node, b"secret of orders"), 60), holders(node, b"secret of orders")
    assert len(holders(node, b"secret of kept")) == 3
    Path(node.data, "kept-0", f"{0:020}.log.cut").unlink()
    assert until(lambda: f"in 1 folder: kept-0.{1:032}-stray" in doctor(node), 60), doctor(node)


def test_a_broker_that_was_down_deletes_the_topic_too(start_cluster):
    c = start_cluster(flat=True, lines=["log.segment.delete.delay.ms=0"])
    assert c.create("t", assigned=[[1, 2, 3]]) == 0 and c.in_sync(["t"], 3)
    with c[1].conn() as conn:
        put(conn, "t", b"customer", b"secret of t")
    assert c[3].term() == 0 and holders(c[3], b"secret of t")
    with c[1].conn() as conn:
        assert until(lambda: conn.delete_topic("t") in (0, 3), 60)
    assert c[3].start(60)
    assert until(lambda: not holders(c[3], b"secret of t"), 60), holders(c[3], b"secret of t")


def example(node, heading, *replacements):
    """The examples of a section of doc/erasure.md, for this node."""
    def localize(text):
        for old, new in ("node1:9092", node.bootstrap()), ("/var/lib/rookery/data", str(node.data)), *replacements:
            text = text.replace(old, new)
        return text
    return [Example(localize(x.text), localize(x.output)) for x in sections("erasure")[heading]]


def shell(script, status=(0,)):
    got = subprocess.run(["bash", "-e", "-c", script], capture_output=True, text=True, timeout=60, check=False,
                         env={**os.environ, "PATH": f"{os.path.dirname(ROOKERY)}:{os.environ['PATH']}"})
    assert got.returncode in status, got.stdout + got.stderr
    return got.stdout


def test_the_manual(start_node):
    node = start_node(*BRISK, "log.segment.delete.delay.ms=0")
    with Conn(node.port) as c:
        for topic, configs in (("customers", [("cleanup.policy", "compact")]), ("customer-42-events", [("compression.type", "gzip")]),
                               ("orders", [("segment.ms", "1")])):
            assert c.create(topic, 1, configs) == 0 and c.wait_leader(topic)
            put(c, topic, b"customer-42", b"alice@example.com " * 20)
        put(c, "customers", b"customer-43", b"bob@example.com")
        later = int(time.time()) + 10
        assert c.produce("orders", batch([b"bob@example.com"], now=later * 1000))[0] == 0

    def search(value="alice@example.com"):
        _, files, records = example(node, "Show that the data is gone", ("alice@example.com", value))
        return shell(files.text, (0, 1)).split(), int(shell(records.text, (0, 1)))
    assert until(lambda: search()[1] == 3), search()
    assert {"customers-0", "orders-0"} <= {Path(file).parent.name for file in search()[0]}

    for step in (*example(node, "Erase by key", ("=60000", "=500"), ("sleep 61", "sleep 0.6")),
                 *example(node, "Erase by offset or time", ("2027-01-01T00:00Z", f"@{later}"), ("52000", "1")),
                 *example(node, "Erase a topic")):
        assert step.output in shell(step.text)
    assert until(lambda: search()[1] == 0 and {Path(file).name for file in search()[0]} <= {"rookery-journal"}, MINUTE_S), search()
    assert until(lambda: shell(example(node, "Show that the data is gone")[0].text, (0, 1)) == "", MINUTE_S)
    assert node.stop() == 0  # removes the journal; test_no_file_keeps_a_removed_record waits for it instead
    assert search() == ([], 0)
    assert search("bob@example.com")[1] == 2
