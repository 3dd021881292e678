"""Records expire on a node that cannot read the voters' clocks in the usual way."""
import time
from pathlib import Path

from cluster import CONTROLLER
from raw import batch
from waiting import until

PROMPT = ["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=300", "log.segment.delete.delay.ms=0"]


def expires(member, seconds):
    with member.conn(30) as conn:
        assert conn.create("t", configs=[("retention.ms", "60000")], assigned=[[member.id]]) == 0
        assert until(lambda: conn.produce("t", batch([b"expired"], now=int(time.time() - 3600) * 1000))[0] == 0, 20)
    return until(lambda: [int(f.stem) for f in Path(member.data).glob("t-0/*.log")] == [1], seconds)


def test_static_quorum_through_bootstrap_servers(start_cluster, check):
    def prepare(c):
        c[2].configure(*PROMPT, "controller.quorum.voters=", f"controller.quorum.bootstrap.servers={c[1].addr}:{CONTROLLER}")
    c = start_cluster(["rookery"] * 2, prepare, roles={1: "controller", 2: "broker"}, flat=True)
    check("a broker that does not know the voters deletes expired records", expires(c[2], 20))


def test_only_peer_is_fenced(start_cluster, check):
    c = start_cluster(["rookery"] * 2, lambda c: c[1].configure(*PROMPT), roles={1: "broker,controller", 2: "broker"}, flat=True)
    assert c.term() == [0, 0] and c[1].start(60)
    check("a sole voter does not trust its clock while the other broker is down", not expires(c[1], 3))
    c[2].start()
    check("the records expire when that broker is back", until(lambda: not Path(c[1].data, "t-0", f"{0:020}.log").exists()))


def test_only_peer_refuses(start_cluster, check):
    def prepare(c):
        c[1].configure(*PROMPT)
        c[2].configure("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
    c = start_cluster(["rookery"] * 2, prepare, roles={1: "broker,controller", 2: "broker"}, flat=True)
    check("the node falls back to its own clock", expires(c[1], 90))
