"""Large metadata snapshots stay off the event loop, and the quorum leader keeps the log that live nodes need."""
import os
import time
from pathlib import Path

from cluster import BROKER, sh
from node import cpu_seconds, threads
from raw import batch
from schema import Client, errors
from waiting import until

PATIENCE, OFFSET_OUT_OF_RANGE = 120, 1
ROLES = {1: "controller", 2: "broker", 3: "broker"}
NO_RETENTION = ["metadata.log.max.record.bytes.between.snapshots=20000", "metadata.max.retention.bytes=1"]
WRITTEN, FETCHING, LOADED = "Metadata snapshot at", "Fetching the metadata snapshot", "Loaded the quorum leader"


def snapshots(m):
    return sorted(Path(m.data, "__cluster_metadata-0").glob("*.checkpoint"))[1:]  # the first one is the formatter's


def says(m, text):
    assert until(lambda: text in m.words(), PATIENCE), m.words()[-2000:]


def sees(m, topic):
    with m.conn(PATIENCE) as conn:
        assert until(lambda: conn.metadata(topic)[1][topic][0] == 0, PATIENCE), m.words()[-2000:]


def write_snapshot(c, topic):
    before = c[1].words().count(WRITTEN)
    assert c.create(topic, assigned=[[2]] * 400) == 0
    assert until(lambda: c[1].words().count(WRITTEN) > before, PATIENCE)


def cpu_times(m):
    """Of the event loop, and of all other threads."""
    loop = threads(m.server.pid)[m.server.pid][1]
    return loop, cpu_seconds(m.server.pid) - loop


def test_workers_write_and_load_snapshots(start_cluster):
    c = start_cluster(["rookery"] * 2, roles=ROLES, flat=True, lines=NO_RETENTION)
    for i in range(6):
        assert c.create(f"large-{i}", 9000, 1) == 0
    loop, workers = cpu_times(c[1])
    for i in range(8):
        write_snapshot(c, f"filler-{i}")
    assert cpu_times(c[1])[0] - loop < cpu_times(c[1])[1] - workers

    new = c.add("rookery", "broker")
    c.format(new)
    new.start()
    says(new, LOADED)
    assert cpu_times(new)[0] < 2 * cpu_times(new)[1]  # its loop also starts the node, and reads the loaded image


def test_leader_keeps_a_bounded_log_for_a_live_node(start_cluster):
    c = start_cluster(roles=ROLES, flat=True, lines=[*NO_RETENTION, "broker.session.timeout.ms=600000"])
    write_snapshot(c, "first")
    write_snapshot(c, "second")
    assert until(lambda: len(snapshots(c[1])) == 1, PATIENCE)
    c[3].pause()
    for i in range(3):
        write_snapshot(c, f"missed-{i}")
    c[3].resume()
    sees(c[3], "missed-2")
    assert FETCHING not in c[3].words()
    assert until(lambda: len(snapshots(c[1])) == 1, PATIENCE)

    c[3].pause()
    for i in range(7):
        write_snapshot(c, f"stuck-{i}")
        assert until(lambda: len(snapshots(c[1])) <= 4, PATIENCE)
    c[3].resume()
    sees(c[3], "stuck-6")
    says(c[3], LOADED)


def test_node_waits_for_space_for_the_leaders_snapshot(start_cluster):
    def small_disk(c):
        os.mkdir(c[3].data + "-metadata")
        sh("mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", c[3].data + "-metadata")  # in this case's own namespace
        c[3].configure(f"metadata.log.dir={c[3].data}-metadata")

    c = start_cluster(roles=ROLES, flat=True, prepare=small_disk, lines=[
        *NO_RETENTION, "log.retention.check.interval.ms=50", "log.initial.task.delay.ms=0", "broker.session.timeout.ms=600000"])
    assert c.create("t", assigned=[[3]], retention_bytes=1, retention_ms=1) == 0
    sees(c[3], "t")
    c[3].pause()
    with Client(BROKER, PATIENCE, host=c[2].addr) as admin:
        assert not errors(admin.ask("alter_configs", 1, resources=[{"resource_type": 2, "resource_name": "t", "configs": []}]))
    for i in range(7):
        write_snapshot(c, f"missed-{i}")
    filler = Path(c[3].data + "-metadata", "filler")
    disk = os.statvfs(filler.parent)
    filler.write_bytes(bytes(disk.f_bavail * disk.f_frsize))
    c[3].resume()
    assert until(lambda: "does not fit" in c[3].words() or not c[3].runs(), PATIENCE) and c[3].runs(), c[3].words()[-2000:]
    with c[3].conn(PATIENCE) as conn:
        assert conn.produce("t", batch([b"kept"]))[:2] == (0, 0)
        time.sleep(1)  # many retention checks
        assert conn.fetch("t", 0)[0] == 0, "the record was deleted by the old config"
    filler.unlink()
    sees(c[3], "missed-6")
    assert c.create("short", assigned=[[3]], retention_ms=1) == 0
    with c[3].conn(PATIENCE) as conn:
        assert conn.wait_leader("short", 1, PATIENCE) and conn.produce("short", batch([b"expired"]))[0] == 0
        assert until(lambda: conn.fetch("short", 0)[0] == OFFSET_OUT_OF_RANGE, PATIENCE)
        assert conn.fetch("t", 0)[0] == 0
