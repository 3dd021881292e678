"""Brokers that stopped reporting their logs to an earlier controller report them again after its upgrade."""
from pathlib import Path

import pytest

import cluster
from raw import batch
from upgrading import NOW, Release
from waiting import until

BEFORE_LOG_REPORTS = Release("f0e676478c195142df7d4387dc6611cc66b5b404", 6)


@pytest.mark.time_limit(1500)
def test_log_reports_resume_after_the_controller_is_upgraded(namespace, scratch, monkeypatch):
    nodes = cluster.Cluster(str(scratch), ["rookery"] * 3, roles={1: "controller", 2: "broker", 3: "broker"}, flat=True,
                            lines=["min.insync.replicas=1", "broker.heartbeat.interval.ms=500"])
    controller, last, peer = nodes.members
    try:
        for member, program in zip(nodes.members, [BEFORE_LOG_REPORTS.program(), NOW, NOW]):
            monkeypatch.setattr(cluster, "ROOKERY", program)
            nodes.format(member)
            member.start()
        assert nodes.whole() and nodes.create("t", assigned=[[last.id, peer.id]]) == 0 and nodes.in_sync(["t"], 2)
        with last.conn(30) as c:
            assert c.produce("t", batch([b"kept"]))[0] == 0
        assert peer.term() == 0 and last.term() == 0
        Path(last.data, "t-0", f"{0:020}.log").unlink()
        assert last.start(60) and peer.start(60) and nodes.whole()
        assert controller.term() == 0
        controller.start()
        assert until(lambda: f"so broker {peer.id} is elected" in controller.words(), 60), controller.words()
        assert nodes.in_sync(["t"], 2)
    finally:
        for member in reversed(nodes.members):
            member.kill()
