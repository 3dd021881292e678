"""A broker with a rolled-back or new disk returns first, and the other replicas keep their records.

Three brokers and a controller. Broker 1 has the accident. It leads partition 0 and follows partition 1.
"""
import os
import re
import shutil
import subprocess

import pytest

from cluster import BROKER, sh
from disk_image import Disk
from raw import Closed, batch
from waiting import until

PATIENCE, REQUEST_TIMED_OUT = 90, 7
SHORT_WAITS = ["broker.session.timeout.ms=6000", "broker.heartbeat.interval.ms=500"]
VALUES = [str(n).encode() for n in range(100)]


def wait(what, condition):
    def attempt():
        try:
            return condition()
        except (OSError, Closed, AssertionError):
            return False
    assert until(attempt, PATIENCE), f"waited in vain until {what}"


@pytest.fixture
def disk(loop_device, namespace, scratch):
    return Disk(scratch, "disk", 100)


@pytest.fixture
def cluster(request, disk, start_cluster):
    timeouts = getattr(request, "param", ["broker.session.timeout.ms=60000"])

    def prepare(cluster):
        cluster[1].data = os.path.join(disk.at, "data")
    return start_cluster(["rookery"] * 4, prepare, roles={1: "broker", 2: "broker", 3: "broker", 4: "controller"}, flat=True,
                         lines=["auto.leader.rebalance.enable=false", *timeouts])


def partitions(member):
    with member.conn() as c:
        return c.metadata("t")[1]["t"][1]


def create(cluster, min_isr):
    assert cluster.create("t", assigned=[[1, 2, 3], [2, 1, 3]], min_insync_replicas=min_isr) == 0
    assert cluster.in_sync(["t"], 3, PATIENCE)


def produce(cluster, values):
    for index, leader, _, _ in partitions(cluster[1]):
        with cluster[leader].conn(PATIENCE) as c:
            assert c.produce("t", batch(values), index)[0] == 0


def start(*members):
    for member in members:
        member.start()
        wait(f"broker {member.id} serves", lambda m=member: "ready in" in m.words())


def check_records(cluster, check):
    def read():
        for index, leader, _, isr in partitions(cluster[3]):
            assert leader > 0 and len(isr) == 3
            with cluster[leader].conn() as c:
                c.end("t", index)  # refused until a new leader knows its high watermark
                found[index] = [value for _, value in c.read_all("t", index)]
        return True
    found = {}
    wait("all replicas are in sync", read)
    check.check("all replicas have all records", found == {0: VALUES, 1: VALUES}, str([len(v) for v in found.values()]))


def doctor(cluster):
    command = cluster[1].command("cluster", "doctor", "-b", f"{cluster[1].addr}:{BROKER}", "--only", "replicas", "--sample", "0")
    return subprocess.run(command, capture_output=True, text=True).stdout


def restore_snapshot(cluster, disk):
    """The whole cluster crashes, and broker 1 is restored from a snapshot of its running disk."""
    create(cluster, 2)
    produce(cluster, VALUES[:10])
    sh("fsfreeze", "--freeze", disk.at)
    try:
        sh("cp", "--sparse=always", disk.image, disk.image + ".snapshot")
    finally:
        sh("fsfreeze", "--unfreeze", disk.at)
    produce(cluster, VALUES[10:])
    for member in reversed(cluster.members):
        member.kill()
    disk.umount()
    os.replace(disk.image + ".snapshot", disk.image)
    disk.mount()
    cluster[4].start()
    start(cluster[1])
    assert "no acknowledged records were lost" in cluster[1].words()


def test_snapshot(cluster, disk, check):
    restore_snapshot(cluster, disk)
    assert cluster[1].term() == 0  # a clean restart must not hide the rollback
    start(*cluster.brokers())
    check_records(cluster, check)


@pytest.mark.parametrize("cluster", [SHORT_WAITS], indirect=True, ids=["short-waits"])
def test_snapshot_waits(cluster, disk, check):
    """The others return only after many sessions, and after the controller has restarted."""
    restore_snapshot(cluster, disk)
    wait("the controller names the cause", lambda: "has no leader: broker" in cluster[4].words())
    check("and the command", "rookery leader-election --election-type unclean --topic t" in cluster[4].words())
    wait("the doctor names a stopped broker", lambda: re.search("waiting for broker [23], which is down: t-0", doctor(cluster)))
    check("and the command too", "--election-type unclean" in doctor(cluster))
    cluster[4].kill()
    cluster[4].start()
    wait("the new controller waits as well", lambda: "has no leader: broker" in cluster[4].words())
    check.equal("no partition has a leader", [leader for _, leader, _, _ in partitions(cluster[1])], [-1, -1])
    start(cluster[2], cluster[3])
    check_records(cluster, check)


def test_new_disk(cluster, check):
    """With min.insync.replicas=1, only the last leader is eligible."""
    create(cluster, 1)
    produce(cluster, VALUES)
    assert cluster[2].term() == 0 and cluster[3].term() == 0
    wait("broker 1 is alone in the ISR", lambda: all(isr == [1] for *_, isr in partitions(cluster[1])))
    cluster[1].kill()
    os.rename(cluster[1].data, cluster[1].data + ".lost")
    cluster.format(cluster[1])
    start(*cluster.brokers())
    check_records(cluster, check)


def test_new_disk_beside_a_lagging_node(start_cluster, check):
    """Three combined nodes. Only node 1, which returns last, has the later records and the later topic."""
    c = start_cluster(flat=True)
    create(c, 2)
    produce(c, VALUES[:10])
    assert c[3].term() == 0
    produce(c, VALUES[10:])
    assert c.create("later", replicas=2) == 0
    for stop in "pause", "kill":
        for member in c[1], c[2]:
            getattr(member, stop)()
    shutil.rmtree(c[2].data)
    c.format(c[2])
    c[2].start(), c[3].start()
    check("the other two elect no controller", c.active(5) is None)
    c[1].start()
    check_records(c, check)
    check("the later topic is kept", c.in_sync(["later"], 2, PATIENCE))


def test_missed_deletion(start_cluster, check):
    """Broker 2 has the longer log, and is away while broker 1 deletes records."""
    c = start_cluster(roles={1: "broker", 2: "broker", 3: "controller"}, flat=True, lines=SHORT_WAITS)

    def run(line):
        sh(*c[1].command(*line.split(), "--bootstrap-server", f"{c[1].addr}:{BROKER}"))

    def delete():
        with c[1].conn(PATIENCE) as conn:
            return conn.delete_records("t", {0: 5}, 1000)[0][0]
    assert c.create("t", assigned=[[2, 1]], min_insync_replicas=2) == 0 and c.in_sync(["t"], 2, PATIENCE)
    produce(c, VALUES[:10])
    with c[1].conn() as conn:
        wait("broker 1 knows the high watermark", lambda: conn.fetch("t", 9)[2])
    assert c[1].term() == 0
    with c[2].conn(PATIENCE) as conn:
        assert conn.produce("t", batch([b"uncommitted"]), acks=1)[0] == 0
    assert c[2].term() == 0
    start(c[1])
    wait("the deletion times out while broker 2 is eligible", lambda: delete() == REQUEST_TIMED_OUT)
    check("the log names the cause", "DeleteRecords waits for broker 2" in c[1].words())
    check("and so does the doctor", "DeleteRecords waits for this broker" in doctor(c))
    run("configs --alter --topic t --add-config min.insync.replicas=1")
    wait("the deletion is confirmed", lambda: delete() == 0)
    c[1].kill()
    start(c[1], c[2])
    wait("the election waits", lambda: "t-0 has no leader: broker 2 has the longest log" in c[3].words())
    check("the doctor names the command", re.search("whose brokers all run.*--election-type unclean", doctor(c), re.S))
    run("leader-election --election-type unclean --topic t --partition 0")
    check("which ends the wait", c.in_sync(["t"], 2, PATIENCE))
