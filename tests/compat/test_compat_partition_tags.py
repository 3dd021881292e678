"""Kafka and earlier releases replay partition records that list uncompared and overruled replicas."""
import shutil
from pathlib import Path

import pytest

import cluster
from upgrading import NOW, Release
from waiting import until

BEFORE_DISPUTES = Release("f0e676478c195142df7d4387dc6611cc66b5b404", 6)
UNCOMPARED, OVERRULED = 62, 63
PATIENCE = 90


def has_tag(member, pattern, tag):
    """Whether a metadata file has that tagged field, with broker 3 alone or with brokers 2 and 3."""
    fields = [bytes([tag, 5, 2, 0, 0, 0, 3]), bytes([tag, 9, 3, 0, 0, 0, 2, 0, 0, 0, 3])]
    return any(field in path.read_bytes() for path in Path(member.data).rglob(pattern) for field in fields)


def shows_leader(member, leader):
    with member.conn(PATIENCE) as c:
        return [p[1] for _, parts in c.metadata("waited", "forced")[1].values() for p in parts] == [leader] * 2


@pytest.mark.long
@pytest.mark.time_limit(1500)
def test_partition_tags(kafka_libs, start_cluster, monkeypatch):
    earlier = BEFORE_DISPUTES.program()
    nodes = start_cluster(["rookery"] * 3 + ["kafka"], roles={1: "controller", 2: "broker", 3: "broker", 4: "broker"}, flat=True,
                          lines=["broker.heartbeat.interval.ms=500"])
    controller, first, absent, kafka = nodes.members
    for topic in "waited", "forced":
        assert nodes.create(topic, assigned=[[2, 3]]) == 0 and nodes.in_sync([topic], 2)
    assert absent.term() == 0
    first.kill()
    assert first.start(PATIENCE) and until(lambda: "ready in" in first.words(), PATIENCE)
    cluster.sh(NOW, "leader-election", "--bootstrap-server", f"{first.addr}:{cluster.BROKER}", "--election-type", "unclean",
               "--topic", "forced", "--partition", 0)
    assert until(lambda: shows_leader(kafka, 2), PATIENCE)
    assert has_tag(kafka, "*.log", UNCOMPARED) and has_tag(kafka, "*.log", OVERRULED)

    assert kafka.term() is not None and controller.term() == 0
    shutil.rmtree(Path(kafka.data, "__cluster_metadata-0"))
    controller.configure("metadata.log.max.snapshot.interval.ms=2000", "metadata.max.retention.bytes=1")
    assert controller.start(PATIENCE) and until(lambda: has_tag(controller, "*.checkpoint", UNCOMPARED), PATIENCE)
    assert kafka.start(PATIENCE) and until(lambda: shows_leader(kafka, 2), PATIENCE)
    assert has_tag(kafka, "*.checkpoint", UNCOMPARED) and has_tag(kafka, "*.checkpoint", OVERRULED)

    for program in earlier, NOW:
        monkeypatch.setattr(cluster, "ROOKERY", program)
        assert controller.term() == 0 and controller.start(PATIENCE)
    absent.start()
    assert nodes.in_sync(["waited", "forced"], 2)
