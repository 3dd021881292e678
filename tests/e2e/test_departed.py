"""A broker deletes the replicas that have left it while it was down, unless the leader may lack their records (doc/repair.md)."""
import shutil
from pathlib import Path

from cluster import ROOKERY, sh
from command import Result
from raw import batch
from waiting import until

ROLES = {1: "controller", **dict.fromkeys(range(2, 6), "broker")}
# With a session timeout, no broker is fenced early on a slow machine.
LINES = ["rookery.repair.delay.ms=500", "log.segment.delete.delay.ms=0", "min.insync.replicas=1", "broker.session.timeout.ms=9000"]


def write(c, topic, value):
    def accepted():
        for _, leader, _, _ in c.state(topic).get(topic, []):
            if leader >= 0 and c[leader].runs():
                with c[leader].conn(60) as conn:
                    return conn.produce(topic, batch([value]))[0] == 0
    assert until(accepted, 90, 0.1)


def folders(member, topic):
    return sorted(f.name for f in Path(member.data).glob(f"{topic}-0*"))


def stray_bytes(member, topic):
    return b"".join(f.read_bytes() for f in Path(member.data).glob(f"{topic}-0.*-stray/*.log*"))


def placed(c, topic, leader=None, without=None):
    """Waits until the partition has that leader, or two in-sync replicas that are not on that broker."""
    def holds():
        for _, led_by, replicas, isr in c.state(topic).get(topic, []):
            return led_by == leader if without is None else without not in replicas and len(replicas) == len(isr) == 2
    return until(holds, 90, 0.1)


def admin(c, *words):
    assert until(lambda: Result(ROOKERY, *words, "--bootstrap-server", f"{c[5].addr}:9092").status == 0, 60, 0.2)


def test_space_is_freed_unless_an_unclean_election_dropped_records(start_cluster, check):
    c = start_cluster(["rookery"] * 5, roles=ROLES, flat=True, lines=LINES)
    lost = c[2]
    admin(c, "cluster", "moves", "--pause")
    assert c.create("intact", assigned=[(2, 4)]) == 0
    assert c.create("forked", assigned=[(2, 3)], unclean_leader_election_enable="true") == 0
    assert c.in_sync(["intact", "forked"], 2)
    for topic in ("intact", "forked"):
        write(c, topic, b"shared")
    c[3].term()
    write(c, "forked", b"DROPPED")
    lost.kill()
    assert placed(c, "intact", leader=4) and c[3].start(60) and placed(c, "forked", leader=3)
    write(c, "forked", b"later")
    admin(c, "cluster", "moves", "--resume")
    assert placed(c, "intact", without=2) and placed(c, "forked", without=2)

    assert lost.start(60)
    check("the repaired replica is deleted", until(lambda: not folders(lost, "intact"), 60), folders(lost, "intact"))
    check("the dropped record stays", until(lambda: b"DROPPED" in stray_bytes(lost, "forked"), 60), folders(lost, "forked"))
    check.equal("the broker has logged no error", lost.errors(), [])


def test_a_rollback_of_the_metadata_deletes_nothing(start_cluster, check):
    c = start_cluster(["rookery"] * 5, roles=ROLES, flat=True, lines=LINES)
    lost = c[2]
    admin(c, "cluster", "moves", "--pause")
    assert c.create("t", assigned=[(2, 3)], min_insync_replicas=2) == 0 and c.in_sync(["t"], 2)
    write(c, "t", b"shared")
    for m in c.members:
        m.pause()
    for m in c.members:
        sh("cp", "-a", "--sparse=always", Path(m.data, "__cluster_metadata-0"), f"backup{m.id}")
    for m in c.members:
        m.resume()
    admin(c, "configs", "--alter", "--topic", "t", "--add-config", "min.insync.replicas=1")
    c[3].term()
    write(c, "t", b"DROPPED")
    c.term()
    for m in c.members:
        shutil.rmtree(Path(m.data, "__cluster_metadata-0"))
        shutil.move(f"backup{m.id}", Path(m.data, "__cluster_metadata-0"))

    c[1].start(0)
    assert all(c[id].start(60) for id in (3, 4, 5)) and placed(c, "t", leader=3)
    admin(c, "cluster", "moves", "--resume")
    assert placed(c, "t", without=2)
    write(c, "t", b"later")
    assert lost.start(60)
    check("the record that the metadata has forgotten stays", until(lambda: b"DROPPED" in stray_bytes(lost, "t"), 60), folders(lost, "t"))
