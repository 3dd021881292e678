"""Segments that are removed from one broker must not cost the other replicas any record, nor go unnoticed."""
import shutil
import subprocess
from pathlib import Path

import pytest

from raw import Closed, batch
from waiting import until

PATIENCE, STORAGE_ERROR = 60, 56
VALUES = [bytes([65 + i]) * 600_000 for i in range(5)]  # one for each segment


def eventually(attempt):
    def guarded():
        try:
            return attempt()
        except (OSError, Closed):
            return False
    return until(guarded, PATIENCE)


def produce(m, value):
    with m.conn(PATIENCE) as conn:
        return conn.produce("t", batch([value]))[0]


def fetch(m, offset):
    with m.conn(PATIENCE) as conn:
        return conn.fetch("t", offset)


def segments(m):
    return sorted(Path(m.data, "t-0").glob("*.log"))


def inspect(m):
    def files():
        return {path: path.stat().st_mtime_ns for path in Path(m.data).iterdir() if path.is_file()}
    before = files()
    report = subprocess.run(m.command("storage", "inspect", "-c", m.properties), capture_output=True, text=True, check=True).stdout
    assert files() == before
    return report


def fill(c):
    """Broker 1 leads."""
    assert c.create("t", assigned=[[m.id for m in c.brokers()]], segment_bytes=1 << 20, retention_ms=-1) == 0
    assert c.in_sync(["t"], len(c.brokers()), PATIENCE)
    for value in VALUES:
        assert produce(c[1], value) == 0
    assert len(segments(c[1])) == len(VALUES)


def leads_with_all_records(c, m):
    def elected():
        if not m.runs():  # a sync that misses the folder fails its only log directory
            m.start()
        subprocess.run(m.command("leader-election", "--bootstrap-server", c.bootstrap(), "--election-type", "preferred",
                                 "--all-topic-partitions"), capture_output=True)
        code, high, _ = fetch(m, len(VALUES) - 1)
        return code == 0 and high >= len(VALUES)
    assert eventually(elected), m.words()
    with m.conn(PATIENCE) as conn:
        assert conn.read_all("t")[:len(VALUES)] == list(enumerate(VALUES))
    assert all(segments(other)[0].name == f"{0:020}.log" for other in c.brokers())


@pytest.mark.parametrize("removed", [slice(0, 2), slice(2, 3)], ids=["oldest", "middle"])
def test_replica_is_repaired(start_cluster, removed):
    c = start_cluster(flat=True, lines=["broker.session.timeout.ms=6000", "broker.heartbeat.interval.ms=500"])
    fill(c)
    assert c[1].term() == 0
    for path in segments(c[1])[removed]:
        path.unlink()
    assert c[1].start(PATIENCE)
    leads_with_all_records(c, c[1])


def test_broker_that_was_stopped_last_is_repaired(start_cluster):
    c = start_cluster(roles={1: "broker", 2: "broker", 3: "controller"}, flat=True,
                      lines=["min.insync.replicas=1", "broker.heartbeat.interval.ms=500"])
    fill(c)
    assert c[2].term() == 0 and c[1].term() == 0
    for path in segments(c[1])[::2]:
        path.unlink()
    assert c[2].start(PATIENCE) and c[1].start(PATIENCE)
    leads_with_all_records(c, c[1])
    assert "broker 1 lacks committed records, so broker 2 is elected" in c[3].words()


def test_oldest_segments_are_removed_with_the_manifest(start_cluster):
    c = start_cluster(flat=True, lines=["broker.session.timeout.ms=6000", "broker.heartbeat.interval.ms=500"])
    fill(c)
    assert c[1].term() == 0
    for pattern in "rookery-manifest.*", f"t-0/{0:020}.*", f"t-0/{1:020}.*":
        for path in list(Path(c[1].data).glob(pattern)):
            path.unlink()
    assert c[1].start(PATIENCE)
    leads_with_all_records(c, c[1])


def test_folder_is_removed_under_the_leader(start_cluster):
    c = start_cluster(flat=True)
    fill(c)
    assert eventually(lambda: produce(c[1], b"more") == 0)
    shutil.rmtree(Path(c[1].data, "t-0"))
    assert eventually(lambda: not c[1].runs() or produce(c[1], b"more") != 0 or "is incomplete" in c[1].words())
    leads_with_all_records(c, c[1])


def test_only_replica_continues_after_the_command(start_cluster):
    c = start_cluster(["rookery"], flat=True)
    m = c[1]
    accept = m.command("storage", "accept-log-loss", "-c", m.properties)
    fill(c)
    assert m.term() == 0
    assert "incomplete" not in inspect(m)
    for path in segments(m)[0:3:2]:
        path.unlink()
    assert "t-0 is incomplete: 2 segments" in inspect(m)
    assert m.start(PATIENCE) and eventually(lambda: fetch(m, 1)[0] == 0)
    assert [fetch(m, offset)[0] for offset in range(5)] == [STORAGE_ERROR, 0, STORAGE_ERROR, 0, 0]
    assert produce(m, b"more") == STORAGE_ERROR and "accept-log-loss" in m.words()
    assert subprocess.run(accept, capture_output=True).returncode == 1
    assert m.term() == 0
    assert "t-0: 2 segments" in subprocess.run(accept, capture_output=True, text=True, check=True).stdout
    assert m.start(PATIENCE) and eventually(lambda: produce(m, b"more") == 0)
    with m.conn(PATIENCE) as conn:
        assert [offset for offset, _ in conn.read_all("t", offset=1)] == [1, 3, 4, 5]


@pytest.mark.parametrize("value", [b"journaled", bytes(300_000)], ids=["journal", "sync"])
def test_no_write_into_a_removed_segment_is_acknowledged(start_cluster, value):
    c = start_cluster(["rookery"], flat=True)
    m = c[1]
    fill(c)
    for _ in range(5):
        assert produce(m, b"more") == 0
    segments(m)[-1].unlink()
    assert produce(m, value) == STORAGE_ERROR
    assert m.runs() and "is incomplete" in m.words()
