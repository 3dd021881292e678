"""Records expire on every replica of a cluster whose other nodes cannot report their clocks, and what an earlier release
has deleted does not count as missing."""
import time
from pathlib import Path

import pytest

import cluster
from raw import batch
from upgrading import NOW, Release, becomes, each_release
from waiting import LivePath, until

BEFORE_DESCRIBE_CLOCK = Release("f0e676478c195142df7d4387dc6611cc66b5b404", 6)


@pytest.mark.time_limit(1500)
def test_retention_among_earlier_releases(namespace, scratch, check, monkeypatch):
    old = BEFORE_DESCRIBE_CLOCK.program()
    nodes = cluster.Cluster(str(scratch), ["rookery"] * 3, flat=True,
                            lines=["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=300", "log.segment.delete.delay.ms=0"])
    try:
        for member, program in zip(nodes.members, [NOW, old, old]):
            monkeypatch.setattr(cluster, "ROOKERY", program)
            nodes.format(member)
            member.start()
        assert nodes.whole()
        for topic, replicas in ("new-leader", [1, 2, 3]), ("old-leader", [2, 1, 3]):
            with nodes[replicas[0]].conn(30) as c:
                assert c.create(topic, configs=[("retention.ms", "60000")], assigned=[replicas]) == 0 and nodes.in_sync([topic])
                assert c.produce(topic, batch([b"expired"], now=int(time.time() - 3600) * 1000))[0] == 0
            becomes(check, f"{topic}: every replica deletes the segment",
                    lambda: [int(f.stem) for f in LivePath(scratch).glob(f"**/{topic}-0/*.log")], [1, 1, 1])
    finally:
        nodes.term()


@each_release()
def test_segments_that_an_earlier_release_deleted(release, namespace, scratch, monkeypatch):
    nodes = cluster.Cluster(str(scratch), ["rookery"], flat=True,
                            lines=["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=300", "log.segment.delete.delay.ms=0"])
    m, old = nodes[1], release.program()

    def write(program):
        monkeypatch.setattr(cluster, "ROOKERY", program)
        assert m.start(60), m.words()
        assert nodes.create("t", replicas=1, segment_bytes=1 << 20, retention_bytes=1 << 20) == 0 and nodes.in_sync(["t"], 1)
        had = [f.name for f in Path(m.data, "t-0").glob("*.log")]
        with m.conn(30) as c:
            assert [c.produce("t", batch([b"x" * 600_000]))[0] for _ in range(3)] == [0] * 3, m.words()
        assert until(lambda: not any(f.name.startswith(tuple(had)) for f in Path(m.data, "t-0").iterdir()), 60)
    monkeypatch.setattr(cluster, "ROOKERY", old)
    nodes.format(m)
    try:
        write(NOW)
        if old == BEFORE_DESCRIBE_CLOCK.program():  # it can replay the journal
            assert until(Path(m.data, "rookery-segments").exists, 60)
            m.kill()
        else:
            assert m.term() == 0
        write(old)
        m.kill()
        write(NOW)
    finally:
        nodes.term()
