"""What the previous release has deleted after a downgrade does not count as missing."""
from pathlib import Path

import cluster
from raw import batch
from upgrading import NOW, previous_release
from waiting import until


@previous_release
def test_segments_that_the_release_deleted(release, namespace, scratch, monkeypatch):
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
        assert m.term() == 0
        write(old)
        m.kill()
        write(NOW)
    finally:
        nodes.term()
