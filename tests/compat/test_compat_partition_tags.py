"""0.9.0 stores lists of uncompared and overruled replicas in partition records. This build skips them."""
from pathlib import Path

import cluster
from raw import batch
from upgrading import NOW, previous_release, use
from waiting import until

UNCOMPARED, OVERRULED = 62, 63
PATIENCE = 90


def has_tag(member, tag):
    """Whether a metadata file has that tagged field, with broker 3 alone or with brokers 2 and 3."""
    fields = [bytes([tag, 5, 2, 0, 0, 0, 3]), bytes([tag, 9, 3, 0, 0, 0, 2, 0, 0, 0, 3])]
    return any(field in path.read_bytes() for path in Path(member.data).rglob("*") if path.is_file() for field in fields)


def leads(member, topic):
    with member.conn(PATIENCE) as c:
        return c.fetch(topic, 0)[0] == 0


@previous_release
def test_partition_tags(release, start_cluster, check):
    use(release.program())
    nodes = start_cluster(["rookery"] * 3, roles={1: "controller", 2: "broker", 3: "broker"}, flat=True,
                          lines=["broker.session.timeout.ms=6000", "broker.heartbeat.interval.ms=500", "min.insync.replicas=1"])
    controller, first, absent = nodes.members
    topics = "waited", "forced"
    for topic in topics:
        assert nodes.create(topic, assigned=[[2, 3]]) == 0 and nodes.in_sync([topic], 2)
        with first.conn(PATIENCE) as c:
            assert c.produce(topic, batch([b"kept"]))[0] == 0
    assert absent.term() == 0
    first.kill()
    assert first.start(PATIENCE) and until(lambda: "ready in" in first.words(), PATIENCE)
    cluster.sh(cluster.ROOKERY, "leader-election", "--bootstrap-server", f"{first.addr}:{cluster.BROKER}", "--election-type", "unclean",
               "--topic", "forced", "--partition", 0)
    assert until(lambda: "waited-0: electing broker 2 without comparing" in controller.words() and leads(first, "waited"), PATIENCE)
    assert controller.term() == 0 and has_tag(controller, UNCOMPARED) and has_tag(controller, OVERRULED)

    use(NOW)
    assert controller.start(PATIENCE)
    check("the absent replica rejoins", absent.start(PATIENCE) and nodes.in_sync(topics, 2))
    first.kill()
    check("so does the other after a crash", first.start(PATIENCE) and nodes.in_sync(topics, 2))
    with absent.conn(PATIENCE) as c:
        check.equal("the records are kept", [c.read_all(topic) for topic in topics], [[(0, b"kept")]] * 2)
