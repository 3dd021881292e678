"""A voter that has lost its metadata log, or has a damaged snapshot, must not cost the cluster any metadata."""
import shutil
import struct
import subprocess
from pathlib import Path

import pytest

from cluster import CONTROLLER, Cluster, sh
from waiting import until

PATIENCE = 60
ELECTIONS_S = 5  # two election timeouts at their longest, and a start
REPAIRED = "no longer abstains"
OFTEN = ["metadata.log.max.record.bytes.between.snapshots=20000", "metadata.max.retention.bytes=1"]
both_quorums = pytest.mark.parametrize("dynamic", [False, True], ids=["static", "dynamic"])


def folder(m):
    return Path(m.data, "__cluster_metadata-0")


def newest_snapshot(m):
    return max(folder(m).glob("*.checkpoint"))


def says(m, text):
    assert until(lambda: text in m.words(), PATIENCE), m.words()


def has_topic(c, name):
    assert c.whole(PATIENCE), [m.words()[-1500:] for m in c.members]
    for m in c.members:
        with m.conn() as conn:
            assert until(lambda: conn.metadata(name)[1][name][0] == 0, PATIENCE), m.words()


def flip(path, text):
    """Changes one bit of every occurrence."""
    data = path.read_bytes()
    assert text in data
    with open(path, "r+b") as f:
        at = data.find(text)
        while at >= 0:
            f.seek(at)
            f.write(bytes([text[0] ^ 1]))
            at = data.find(text, at + 1)


def keep_first_batch(path):
    data = path.read_bytes()
    path.write_bytes(data[:12 + struct.unpack_from(">i", data, 8)[0]])


def replace_disk(m):
    shutil.rmtree(m.data)
    m.cluster.format(m)


def remove_folder(m):
    Path(m.data, "precious-0").mkdir(exist_ok=True)  # as the partition's first record does
    shutil.rmtree(folder(m))


def accept_loss(m):
    return subprocess.run(m.command("storage", "accept-metadata-loss", "-c", m.properties), capture_output=True, text=True)


def advice(c):
    return subprocess.run(c[1].command("cluster", "doctor", "--only", "quorum", "--bootstrap-server", f"{c[1].addr}:9092"),
                          capture_output=True, text=True).stdout


def fill_log(c, topic):
    assert c.create(topic, 100, 1, leader_replication_throttled_replicas=",".join(f"{i}:9" for i in range(4000))) == 0


def write_snapshot(c, m):
    """Afterwards the newest snapshot of m has the topic "precious", and no other one is due."""
    assert c.create("precious", replicas=len(c.members)) == 0
    fill_log(c, "filler")
    assert until(lambda: b"precious" in newest_snapshot(m).read_bytes(), PATIENCE)


LOSSES = {"disk": replace_disk, "removed": lambda m: (folder(m) / "log.mdb").unlink(), "folder": remove_folder,
          "emptied": lambda m: (folder(m) / "log.mdb").write_bytes(b""), "flipped": lambda m: flip(folder(m) / "log.mdb", b"precious")}
DAMAGES = {"flipped": lambda path: flip(path, b"precious"), "shortened": keep_first_batch, "removed": Path.unlink}


@pytest.mark.parametrize("dynamic, loss", [(False, "disk"), (False, "emptied"), (False, "folder"), (True, "removed"), (True, "flipped")])
def test_lagging_voter_is_not_elected(start_cluster, dynamic, loss):
    c = start_cluster(dynamic=dynamic, flat=True)
    complete, victim, lagging = c.members
    assert lagging.term() == 0
    assert c.create("precious", replicas=2) == 0
    complete.kill(), victim.kill()
    LOSSES[loss](victim)
    victim.start(), lagging.start()
    assert c.active(ELECTIONS_S) is None
    says(victim, "accept-metadata-loss")
    victim.kill()  # it still abstains after a restart
    victim.start(), complete.start()
    says(victim, REPAIRED)
    has_topic(c, "precious")
    assert loss == "disk" or (folder(victim) / "lost-1" / "log.mdb").exists()
    complete.kill()
    assert c.create("later", replicas=1) == 0, "the repaired voter counts again"


def test_restored_voter_does_not_elect_a_lagging_one(start_cluster):
    c = start_cluster(flat=True)
    complete, victim, lagging = c.members
    assert lagging.term() == 0
    victim.pause()
    shutil.copytree(victim.data, "older")
    victim.resume()
    assert c.create("precious", replicas=2) == 0
    complete.kill(), victim.kill()
    shutil.rmtree(victim.data)
    shutil.move("older", victim.data)
    complete.configure("controller.quorum.election.timeout.ms=3000")  # so that the others stand first
    complete.start()
    assert until(lambda: f":{CONTROLLER}" in sh("ss", "-Hltn"), PATIENCE)
    with complete.conn(PATIENCE, CONTROLLER) as conn:
        conn.api_versions()
    for m in victim, lagging:
        m.configure("controller.quorum.fetch.timeout.ms=20000")
        m.start()
    has_topic(c, "precious")


@both_quorums
def test_majority_forms_a_new_cluster(namespace, scratch, dynamic):
    c = Cluster(scratch, ["rookery"] * 3, dynamic=dynamic, flat=True)
    c.format()
    c[1].start(), c[2].start()
    assert c.create("first", replicas=2) == 0
    c[3].start()
    has_topic(c, "first")
    c.active().kill()
    assert c.create("second", replicas=1) == 0


@both_quorums
def test_new_voter_starts_while_another_is_down(namespace, scratch, dynamic):
    c = Cluster(scratch, ["rookery"] * 3, dynamic=dynamic, flat=True)
    c.format()
    c[1].start(), c[2].start()
    assert c.create("first", replicas=2) == 0
    c[2].kill(), c[3].start()
    says(c[3], "accept-metadata-loss")  # it cannot tell that it has never voted
    assert until(lambda: "accept-metadata-loss" in advice(c), PATIENCE, pause=1), advice(c)
    c[3].kill()
    assert accept_loss(c[3]).returncode == 0
    c[3].start()
    assert c.create("second", replicas=1) == 0


def test_new_voter_replaces_one_of_two(start_cluster):
    c = start_cluster(["rookery"] * 2, flat=True)
    assert c.create("precious", replicas=2) == 0
    c[1].kill(), c[2].kill()
    replace_disk(c[2])
    c[1].start(), c[2].start()
    says(c[2], "accept-metadata-loss")
    c[2].kill()
    assert accept_loss(c[2]).returncode == 0
    c[2].start()
    has_topic(c, "precious")


@both_quorums
def test_lost_majority_is_rebuilt(start_cluster, dynamic):
    c = start_cluster(dynamic=dynamic, flat=True)
    assert c.create("precious") == 0
    has_topic(c, "precious")
    assert "stop it first" in accept_loss(c[2]).stderr
    for m in c.members:
        m.kill()
    replace_disk(c[2]), replace_disk(c[3])
    assert accept_loss(c[2]).returncode == 0
    c[1].start(), c[2].start()
    assert c.active(PATIENCE) is c[1]
    c[3].start()
    has_topic(c, "precious")


def test_first_controller_does_not_start_a_second_cluster(namespace, scratch):
    """Without its log, all that it knows is that it was formatted as the only voter."""
    c = Cluster(scratch, ["rookery"] * 3, dynamic=True, flat=True, lines=["controller.quorum.auto.join.enable=true"])
    for m in c.members:
        m.format("--standalone" if m.id == 1 else "--no-initial-controllers")
    assert c.start()
    with c[1].conn(port=CONTROLLER) as conn:
        assert until(lambda: len(conn.quorum()[4]) == 3, PATIENCE)
    assert c.create("precious") == 0
    c[1].kill()
    LOSSES["removed"](c[1])
    c[1].start()
    says(c[1], REPAIRED)
    has_topic(c, "precious")


@pytest.mark.parametrize("loss", ["removed", "emptied"])
def test_sole_voter_stops_and_names_the_command(start_cluster, loss):
    c = start_cluster(["rookery"], flat=True, lines=OFTEN)
    write_snapshot(c, c[1])
    c[1].kill()
    snapshot = newest_snapshot(c[1])
    LOSSES[loss](c[1])
    for _ in range(2):
        c[1].start()
        assert c[1].server.wait(PATIENCE) == 1 and snapshot.exists()
        assert "log.mdb" in c[1].words() and "accept-metadata-loss" in c[1].words()
    assert accept_loss(c[1]).returncode == 0
    assert c.start() and (folder(c[1]) / "lost-1" / snapshot.name).exists()


@pytest.mark.parametrize("damage", DAMAGES)
def test_leader_replaces_a_damaged_snapshot(start_cluster, damage):
    c = start_cluster(flat=True, lines=OFTEN)
    leader = c.active()
    receiver = c[leader.id % 3 + 1]
    write_snapshot(c, leader)
    receiver.kill()
    replace_disk(receiver)
    DAMAGES[damage](newest_snapshot(leader))
    receiver.start()
    has_topic(c, "precious")
    assert "Writing a new one" in leader.words() and "Discarded it" not in receiver.words()


def test_complete_logs_need_no_snapshot(start_cluster):
    c = start_cluster(dynamic=True, flat=True, lines=OFTEN[:1])
    write_snapshot(c, c[1])
    assert until(lambda: all(b"precious" in newest_snapshot(m).read_bytes() for m in c.members), PATIENCE)
    for m in c.members:
        m.kill()
        newest_snapshot(m).unlink()
    assert c.start()
    has_topic(c, "precious")


def test_leader_resigns_if_it_cannot_write_a_snapshot(start_cluster):
    c = start_cluster(flat=True, lines=OFTEN)
    leader = c.active()
    receiver = c[leader.id % 3 + 1]
    write_snapshot(c, leader)
    receiver.kill()
    replace_disk(receiver)
    DAMAGES["flipped"](newest_snapshot(leader))
    sh("mount", "--bind", "-o", "ro", folder(leader), folder(leader))  # in this case's own namespace; open files stay writable
    receiver.start()
    has_topic(c, "precious")
    assert "resigns as the quorum leader" in leader.words()


def test_receiver_discards_a_damaged_snapshot(start_cluster):
    """The damage comes during the download, after the leader has verified the file."""
    c = start_cluster(flat=True, lines=[*OFTEN, "controller.quorum.fetch.snapshot.max.bytes=1"])
    leader = c.active()
    receiver = c[leader.id % 3 + 1]
    write_snapshot(c, leader)
    receiver.kill()
    replace_disk(receiver)
    receiver.start()
    says(receiver, "Fetching the metadata snapshot")
    receiver.pause()
    flip(newest_snapshot(leader), b"3999:9")
    receiver.resume()
    for step in "Discarded it", "Loaded the quorum leader's metadata snapshot":  # each takes 37,000 round trips
        assert until(lambda: step in receiver.words(), 2 * PATIENCE), receiver.words()
    has_topic(c, "precious")


def test_leader_replaces_a_damaged_batch_with_a_snapshot(start_cluster):
    c = start_cluster(flat=True)
    leader = c.active()
    receiver = c[leader.id % 3 + 1]
    assert receiver.term() == 0
    assert c.create("precious", replicas=2) == 0
    assert c.create("filler", partitions=40, replicas=1) == 0
    leader.pause()
    flip(folder(leader) / "log.mdb", b"precious")
    leader.resume()
    receiver.start()
    has_topic(c, "precious")


@pytest.mark.parametrize("damage", DAMAGES)
def test_damaged_snapshot_at_startup(start_cluster, damage):
    c = start_cluster(dynamic=True, flat=True, lines=OFTEN)
    write_snapshot(c, c[1])
    first = newest_snapshot(c[1])
    fill_log(c, "more")
    assert until(lambda: not first.exists(), PATIENCE), "the log is trimmed, so it needs the next snapshot"
    assert c[1].term() == 0
    DAMAGES[damage](newest_snapshot(c[1]))
    sh(*c[1].command("server", "-t", c[1].properties))
    c[1].start()
    says(c[1], REPAIRED)
    has_topic(c, "precious")


@pytest.mark.long
def test_kafka_repairs_a_voter(kafka_libs, start_cluster):
    c = start_cluster(["kafka", "kafka", "rookery"], roles={1: "controller", 2: "controller"}, dynamic=True, flat=True, lines=OFTEN)
    assert c.create("precious", replicas=1) == 0
    assert c.create("filler", 400, 1) == 0  # enough for a snapshot
    c[3].kill()
    LOSSES["removed"](c[3])
    c[3].start()
    says(c[3], REPAIRED)
    assert "Fetching the metadata snapshot" in c[3].words()
    c.active().kill()
    assert c.create("later", replicas=1) == 0 and c.state("precious")["precious"]


def test_doctor_on_new_directory_id(start_cluster):
    c = start_cluster(dynamic=True, flat=True)
    assert c.whole(PATIENCE)
    c[3].term()
    shutil.rmtree(c[3].data)
    c[3].format("--no-initial-controllers")
    assert c[3].start(PATIENCE)
    assert until(lambda: "cluster replace 3" in advice(c), PATIENCE, pause=1), advice(c)
