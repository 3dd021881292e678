"""A damaged leader-epoch-checkpoint has no effect, and a batch with a damaged epoch is repaired."""
import shutil
from pathlib import Path

import pytest

from mirror_lib import succeeds
from raw import batch
from sites import Site
from waiting import until


def write(member, value, acks):
    """Returns the offset."""
    def attempt():
        got = c.produce("t", batch([value]), acks=acks)
        return got[0] == 0 and got
    c = member.conn(60)
    return until(attempt, 60)[1]


def test_eligible_follower(namespace, scratch, check):
    """Its checkpoint hides a divergent batch."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=2"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert write(one, b"committed", -1) == 0
    two.term()
    assert write(one, b"kept", 1) == 1
    one.term()
    assert two.start(60) and [write(two, b"divergent", 1) for _ in range(2)] == [1, 2]
    two.term()
    checkpoint = Path(two.data, "t-0/leader-epoch-checkpoint")
    assert checkpoint.read_text().endswith(" 1\n")
    checkpoint.write_text(checkpoint.read_text()[:-2] + "2\n")
    assert one.start(60) and write(one, b"later", 1) == 2 and two.start(60)
    check("the follower rejoins", site.in_sync(["t"], 2, 30))
    check.equal("with the leader's records", *(Path(m.data, f"t-0/{0:020}.log").read_bytes().rstrip(b"\0") for m in (one, two)))


@pytest.mark.parametrize("unclean", [False, True])
@pytest.mark.parametrize("count", [1, 2])
def test_follower_lists_the_leaders_epoch(namespace, scratch, check, count, unclean):
    """The leader sees no divergence in a fetch with that epoch."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=1", "unclean.leader.election.enable=true"] if unclean else ["min.insync.replicas=2"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert write(one, b"committed", -1) == 0
    two.term()
    assert [write(one, b"divergent", -1 if unclean else 1) for _ in range(count)][0] == 1
    one.term()
    assert two.start(60) and [write(two, b"kept", 1) for _ in range(3)] == [1, 2, 3]
    succeeds(site.run("configs", "--alter", "--topic", "t", "--add-config", "min.insync.replicas=1"))
    checkpoints = [Path(m.data, "t-0/leader-epoch-checkpoint") for m in (one, two)]
    assert until(lambda: checkpoints[1].read_text().endswith(" 1\n"), 30)
    checkpoints[0].write_text(checkpoints[1].read_text())
    check("the follower rejoins", one.start(60) and site.in_sync(["t"], 2, 30))
    check.equal("with the leader's records", *(Path(m.data, f"t-0/{0:020}.log").read_bytes().rstrip(b"\0") for m in (one, two)))


@pytest.mark.parametrize("damaged", ["checkpoint", "batch"])
def test_follower_with_an_impossible_epoch(namespace, scratch, check, damaged):
    """It shows which of the two is damaged, so an eligible follower need not wait."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=2"])
    one, two = site[1], site[2]
    segments = [Path(m.data, f"t-0/{0:020}.log") for m in (one, two)]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert write(one, b"committed", -1) == 0
    two.term()
    assert write(one, b"divergent", 1) == 1
    one.term()
    if damaged == "checkpoint":
        Path(one.data, "t-0/leader-epoch-checkpoint").write_text("0\n2\n0 0\n64 1\n")
    else:
        with segments[0].open("r+b") as segment:
            segment.seek(len(batch([b"committed"])) + 12)
            segment.write((64).to_bytes(4, "big"))
    assert two.start(60) and write(two, b"kept", 1) == 1
    check("the follower rejoins", one.start(60) and site.in_sync(["t"], 2, 30))
    check.equal("with the leader's records", *(segment.read_bytes().rstrip(b"\0") for segment in segments))


def test_follower_missed_a_forced_election(namespace, scratch, check):
    """Its checkpoint gives an uncommitted, divergent batch the leader's epoch."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=2"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert write(one, b"committed", -1) == 0
    two.kill()
    assert until(lambda: site.state("t")["t"][0][3] == [1], 30) and write(one, b"divergent", 1) == 1
    one.term()
    assert two.start(60) and until(lambda: "ready in" in two.words(), 60)
    succeeds(site.run("leader-election", "--election-type", "unclean", "--topic", "t", "--partition", "0"))
    assert write(two, b"kept", 1) == 1
    checkpoints = [Path(m.data, "t-0/leader-epoch-checkpoint") for m in (one, two)]
    assert until(lambda: checkpoints[1].read_text().endswith(" 1\n"), 30)
    checkpoints[0].write_text(checkpoints[1].read_text())
    check("the follower rejoins", one.start(60) and site.in_sync(["t"], 2, 30))
    check.equal("with the leader's records", *(Path(m.data, f"t-0/{0:020}.log").read_bytes().rstrip(b"\0") for m in (one, two)))


@pytest.mark.parametrize("offset", [1, 2])
def test_snapshot_returns_first(namespace, scratch, check, offset):
    """It lacks an acknowledged record. The other replica's checkpoint disagrees with that batch, or with the next."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=2"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert write(one, b"committed", -1) == 0
    shutil.copytree(two.data, "earlier")
    assert write(one, b"acknowledged", -1) == 1
    two.kill()
    assert until(lambda: site.state("t")["t"][0][3] == [1], 30)
    assert offset == 1 or write(one, b"doubtful", 1) == 2
    one.term()
    shutil.rmtree(two.data)
    shutil.move("earlier", two.data)
    assert two.start(60)
    Path(one.data, "t-0/leader-epoch-checkpoint").write_text(f"0\n2\n0 0\n1 {offset}\n")
    check("the replicas are in sync again", one.start(60) and site.in_sync(["t"], 2, 30))
    check("and both have the record", all(b"acknowledged" in Path(m.data, f"t-0/{0:020}.log").read_bytes() for m in (one, two)))


def test_outdated_replica_claims_later_epoch(namespace, scratch, check):
    """After the leader's crash, the other replica's checkpoint gives its only batch the partition's latest epoch."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=1"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert write(one, b"first", -1) == 0
    c = two.conn(60)
    assert until(lambda: b"first" in c.fetch("t", 0)[2], 20)
    two.term()
    assert write(one, b"acknowledged", -1) == 1
    one.kill()
    Path(two.data, "t-0/leader-epoch-checkpoint").write_text("0\n1\n1 0\n")
    check("the replicas are in sync again", two.start(60) and one.start(60) and site.in_sync(["t"], 2, 30))
    check("and both have the record", all(b"acknowledged" in Path(m.data, f"t-0/{0:020}.log").read_bytes() for m in (one, two)))


@pytest.mark.parametrize("kept", [0, 1])
def test_doubtful_batch_is_the_only_copy(namespace, scratch, check, kept):
    """The eligible replica returns with an older disk. The other's checkpoint disagrees with the batch that it lacks."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=1"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert not kept or write(one, b"first", -1) == 0
    shutil.copytree(one.data, "earlier")
    assert write(one, b"acknowledged", -1) == kept
    c = two.conn(60)
    assert until(lambda: b"acknowledged" in c.fetch("t", kept)[2], 20)
    two.term()
    one.kill()
    shutil.rmtree(one.data)
    shutil.move("earlier", one.data)
    Path(two.data, "t-0/leader-epoch-checkpoint").write_text("0\n2\n0 0\n1 1\n" if kept else "0\n1\n1 0\n")
    check("the replicas are in sync again", two.start(60) and one.start(60) and site.in_sync(["t"], 2, 30))
    check("and both have the record", all(b"acknowledged" in Path(m.data, f"t-0/{0:020}.log").read_bytes() for m in (one, two)))


def test_crashed_leader_lacks_last_epoch(namespace, scratch, check):
    """The other replica's uncommitted records seem to continue its log."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=2"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert write(one, b"committed", -1) == 0
    two.term()
    assert [write(one, b"divergent", 1) for _ in range(2)] == [1, 2]
    one.term()
    assert two.start(60)
    succeeds(site.run("configs", "--alter", "--topic", "t", "--add-config", "min.insync.replicas=1"))
    assert write(two, b"acknowledged", -1) == 1
    two.term()
    assert two.start(60)
    two.kill()
    Path(two.data, "t-0/leader-epoch-checkpoint").write_text("0\n1\n0 0\n")
    assert one.start(60) and two.start(60)
    check.equal("it is elected, and keeps its record", write(two, b"later", 1), 2)
    check("unchanged", b"acknowledged" in Path(two.data, f"t-0/{0:020}.log").read_bytes())


def test_leader(namespace, scratch, check):
    """The leader's checkpoint lacks an epoch of one batch, at whose offset the follower has another batch."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=2"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert write(one, b"committed", -1) == 0
    two.term()
    assert write(one, b"divergent", 1) == 1
    one.term()
    assert two.start(60) and write(two, b"kept", 1) == 1
    two.term()
    Path(two.data, "t-0/leader-epoch-checkpoint").write_bytes(Path(one.data, "t-0/leader-epoch-checkpoint").read_bytes())
    assert two.start(60) and write(two, b"later", 1) == 2 and one.start(60)
    check("the follower rejoins", site.in_sync(["t"], 2, 30))
    check.equal("with the leader's records", *(Path(m.data, f"t-0/{0:020}.log").read_bytes().rstrip(b"\0") for m in (one, two)))


def test_leader_lists_epoch_late(namespace, scratch, check):
    """As above, but the next batch has the same epoch and the follower is not eligible."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=2"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert write(one, b"committed", -1) == 0
    two.term()
    assert write(one, b"divergent", 1) == 1
    one.term()
    assert two.start(60) and [write(two, b"kept", 1) for _ in range(2)] == [1, 2]
    two.term()
    checkpoint = Path(two.data, "t-0/leader-epoch-checkpoint")
    checkpoint.write_text(checkpoint.read_text()[:-2] + "2\n")
    assert two.start(60) and write(two, b"later", 1) == 3 and one.start(60)
    succeeds(site.run("configs", "--alter", "--topic", "t", "--add-config", "min.insync.replicas=1"))
    check("the follower rejoins", site.in_sync(["t"], 2, 30))
    check.equal("with the leader's records", *(Path(m.data, f"t-0/{0:020}.log").read_bytes().rstrip(b"\0") for m in (one, two)))


def test_leader_lacks_shared_epoch(namespace, scratch, check):
    """The follower has the batch of the missing epoch, which is committed, and a divergent one after it."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=2"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(2, 1)]) == 0 and site.in_sync(["t"], 2)
    assert write(two, b"first", -1) == 0
    two.term()
    assert two.start(60) and site.in_sync(["t"], 2) and write(one, b"committed", -1) == 1
    two.term()
    assert write(one, b"divergent", 1) == 2
    one.term()
    Path(two.data, "t-0/leader-epoch-checkpoint").write_text("0\n1\n0 0\n")
    assert two.start(60) and write(two, b"later", 1) == 2 and one.start(60)
    check("the follower rejoins", site.in_sync(["t"], 2, 30))
    check.equal("with the leader's records", *(Path(m.data, f"t-0/{0:020}.log").read_bytes().rstrip(b"\0") for m in (one, two)))


def test_leader_has_damaged_epoch(namespace, scratch, check):
    """The leader's last batch has the epoch in which it goes on to lead."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=1"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    assert [write(one, b"committed", -1) for _ in range(2)] == [0, 1]
    c = two.conn(60)
    assert until(lambda: b"committed" in c.fetch("t", 1)[2], 20)
    two.term()
    one.term()
    segments = [Path(m.data, f"t-0/{0:020}.log") for m in (one, two)]
    intact = segments[1].read_bytes().rstrip(b"\0")
    with segments[0].open("r+b") as segment:
        segment.seek(len(batch([b"committed"])) + 12)
        segment.write((1).to_bytes(4, "big"))
    assert one.start(60) and write(one, b"later", 1) == 2 and two.start(60)
    check("the follower rejoins", site.in_sync(["t"], 2, 60))
    c = one.conn(60)
    check("the batch is served", until(lambda: b"committed" in c.fetch("t", 1)[2], 60))
    check("both have the intact batch", all(segment.read_bytes().startswith(intact) for segment in segments))


@pytest.mark.parametrize("committed", [True, False])
def test_damaged_epoch_equals_next(namespace, scratch, check, committed):
    """The checkpoint only seems to list an epoch late. An eligible follower has the only intact copy of the batch."""
    site = Site(scratch, "east", 1, 5, ["min.insync.replicas=3"])
    one, two = site[1], site[2]
    segments = [Path(m.data, f"t-0/{0:020}.log") for m in (one, two)]
    assert site.create("t", assigned=[(1, 2, 3)]) == 0 and site.in_sync(["t"], 3) and write(one, b"first", -1) == 0
    assert not committed or write(one, b"second", -1) == 1
    site[3].term()
    assert committed or write(one, b"second", 1) == 1
    assert until(lambda: b"second" in segments[1].read_bytes(), 20)
    two.term()
    one.term()
    assert one.start(60) and write(one, b"later", 1) == 2
    one.term()
    epoch = int(Path(one.data, "t-0/leader-epoch-checkpoint").read_text().split()[-2])
    assert epoch > 0
    intact = segments[1].read_bytes().rstrip(b"\0")
    with segments[0].open("r+b") as segment:
        segment.seek(len(batch([b"first"])) + 12)
        segment.write(epoch.to_bytes(4, "big"))
    assert one.start(60) and write(one, b"last", 1) == 3 and two.start(60)
    check("the follower copies on", until(lambda: b"last" in segments[1].read_bytes(), 30))
    check("the leader repairs its batch", until(lambda: segments[0].read_bytes().startswith(intact), 60))
    check("the follower keeps its batch", segments[1].read_bytes().startswith(intact))


def test_only_leader_has_the_batch(namespace, scratch, check):
    """The checkpoint lacks the epoch of the last batch, so no follower can repair the batch or copy it."""
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=1"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(2, 1)]) == 0 and site.in_sync(["t"], 2)
    assert write(two, b"first", -1) == 0
    two.term()
    assert write(one, b"alone", -1) == 1
    one.term()
    Path(one.data, "t-0/leader-epoch-checkpoint").write_text("0\n1\n0 0\n")
    assert one.start(60) and two.start(60)
    check("the follower rejoins", site.in_sync(["t"], 2, 30))
    check.equal("with the leader's records", *(Path(m.data, f"t-0/{0:020}.log").read_bytes().rstrip(b"\0") for m in (one, two)))


def test_only_replica(namespace, scratch, check):
    """Each batch has its own segment, and no other replica can supply it."""
    site = Site(scratch, "east", 1, 1, [])
    node = site[1]
    assert site.create("t", 1, 1, **{"internal.segment.bytes": 100}) == 0
    for start in 0, 4:
        assert start == 0 or node.start(60)
        assert [write(node, b"intact", -1) for _ in range(4)][0] == start
        node.term() if start else node.kill()  # a crash raises the leader epoch
    checkpoint = Path(node.data, "t-0/leader-epoch-checkpoint")
    intact = checkpoint.read_text()
    assert intact.endswith(" 4\n")
    checkpoint.write_text(intact[:-2] + "6\n")
    assert node.start(60)
    c = node.conn(60)
    check("every batch is served", until(lambda: all(b"intact" in c.fetch("t", offset)[2] for offset in range(8)), 20))
    assert write(node, b"intact", -1) == 8
    node.term()
    check("Kafka would find the right epochs", checkpoint.read_text().startswith("0\n") and "4\n" in checkpoint.read_text()[4:])
    for offset, epoch in (5, 100), (6, 200):
        with Path(node.data, f"t-0/{offset:020}.log").open("r+b") as segment:
            segment.seek(12)
            segment.write(epoch.to_bytes(4, "big"))
    assert node.start(60)
    c = node.conn(60)
    check("damaged epochs are repaired", until(lambda: all(b"intact" in c.fetch("t", offset)[2] for offset in (5, 6)), 60))
    check("from the manifest", "restored the leader epoch" in node.words())
