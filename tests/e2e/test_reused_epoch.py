"""After a rollback of the metadata, two leaders can write in the same epoch."""
import shutil
from pathlib import Path

from cluster import sh
from raw import batch
from sites import Site
from waiting import until


def test_replicas_end_with_the_same_records(namespace, scratch, check):
    site = Site(scratch, "east", 1, 3, ["broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500", "min.insync.replicas=1"])
    one, two = site[1], site[2]
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)

    def write(member, value):
        with member.conn(60) as c:
            assert until(lambda: c.produce("t", batch([value]))[0] == 0, 60)

    def stored(member, pattern):
        return b"".join(f.read_bytes().rstrip(b"\0") for f in sorted(Path(member.data, "t-0").glob(pattern)))

    write(one, b"shared")
    for m in site.members:
        m.pause()
    for m in site.members:
        sh("cp", "-a", "--sparse=always", Path(m.data, "__cluster_metadata-0"), f"backup{m.id}")
    for m in site.members:
        m.resume()
    two.term()
    for _ in range(4):
        write(one, b"FIRST")
        write(one, b"FIRST")
        one.term()
        assert one.start(60)
    site.term()
    for m in site.members:
        shutil.rmtree(Path(m.data, "__cluster_metadata-0"))
        shutil.move(f"backup{m.id}", Path(m.data, "__cluster_metadata-0"))
    site[3].start(0)
    assert two.start(60) and until(lambda: site.state("t")["t"][0][1] == 2, 60)
    two.term()
    assert two.start(60)
    write(two, b"OTHER")
    assert one.start(60)
    check("the replicas are in sync again", site.in_sync(["t"], 2, 60))
    site.term()
    check.equal("with the same records", stored(one, "*.log"), stored(two, "*.log"))
    kept = stored(one, "*.log*") + stored(two, "*.log*")
    check("and the other branch is set aside", kept.count(b"FIRST") >= 8 and b"OTHER" in kept)
