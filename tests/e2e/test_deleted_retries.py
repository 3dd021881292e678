"""A replica or a mirror that begins after deleted batches recognizes their retries."""
from pathlib import Path

import pytest

from mirror_lib import running_site, succeeds
from raw import batch
from sites import Site
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
STARTS = {"all": 7, "between": 5, "inside": 4}  # each topic's log start: its end, a batch, or the middle of a batch


def write_and_delete(c):
    """Returns the idempotent batches, at the offsets 0 to 2 of each topic."""
    batches = [batch([b"x"], 7, 0, sequence) for sequence in range(3)]
    for topic, start in STARTS.items():
        assert c.wait_leader(topic)
        for records in *batches, batch([b"a", b"b"]), batch([b"c", b"d"]):
            assert c.produce(topic, records)[0] == 0
        assert c.delete_records(topic, {0: start})[0][0] == 0
    return batches


def check_retries(check, site, batches):
    def produce(topic, records):
        leader = site.state(topic)[topic][0][1]
        got = leader in conns and conns[leader].produce(topic, records)
        return got and got[0] == 0 and got
    conns = {member.id: member.conn(60) for member in site.up()}
    for topic in STARTS:
        offsets = [until(lambda: produce(topic, records), 30)[1] for records in (*batches, batch([b"y"], 7, 0, 3))]
        check.equal(f"{topic}: only the new batch is stored", offsets, [0, 1, 2, 7])


@pytest.mark.parametrize("crash", ["before_inheriting", "after_inheriting"])
def test_replica(scratch, check, crash):
    site = Site(scratch, "east", 1, 3, ["min.insync.replicas=1"])
    for topic in STARTS:
        assert site.create(topic, assigned=[(1, 2)]) == 0
    assert site.in_sync(list(STARTS), 2)
    site[2].term()
    batches = write_and_delete(site[1].conn(60))
    assert site[2].start(60) and site.in_sync(list(STARTS), 2)
    site[2].kill()
    if crash == "before_inheriting":
        snapshot = Path(site[2].data, f"all-0/{7:020}.snapshot")
        snapshot.unlink()
        snapshot.with_suffix(".batches").unlink()
    assert until(lambda: all(len(parts[0][-1]) == 1 for parts in site.state(*STARTS).values()), 30)
    assert site[2].start(60) and site.in_sync(list(STARTS), 2)
    site[1].term()
    check_retries(check, site, batches)


def test_mirror(scratch, check):
    """The leaders change between the stop and the retries."""
    west = Site(scratch, "west", 2, 3, ["default.replication.factor=3", "mirror.metadata.refresh.interval.ms=300"])
    with running_site(check, scratch, "east", 1, []) as east:
        for topic in STARTS:
            assert east.c.create(topic, 1) == 0
        batches = write_and_delete(east.c)
        Path("mirror.properties").write_text(f"bootstrap.servers={east[1].addr}:9092\nfetch.wait.max.ms=100")
        succeeds(west.mirrors("--mirror", "m", "--create", "--mirror-config", "mirror.properties"))
        succeeds(west.mirrors("--mirror", "m", "--start", "--topics", ",".join(STARTS)))
        assert until(lambda: [p["state"] for p in west.partitions("m").values()] == ["MIRRORING"] * len(STARTS), 60)
        succeeds(west.mirrors("--mirror", "m", "--stop", "--planned", "--topics", ",".join(STARTS), "--timeout", "60"))
    for leader in {parts[0][1] for parts in west.state(*STARTS).values()}:
        west[leader].term()
        assert west[leader].start(60) and west.in_sync(list(STARTS), 3)
    check_retries(check, west, batches)
