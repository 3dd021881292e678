"""One broker with a shorter default retention does not delete a partition's records."""
import time

from command import tool
from raw import batch
from waiting import until

PROMPT = ["log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=0"]
MONTH_MS = 30 * 86400 * 1000


def test_a_broker_without_the_key(start_cluster, check):
    def prepare(cluster):
        cluster.lines = [line for line in cluster.lines if not line.startswith("log.retention.")] + PROMPT

    def earliest(topic):
        return tool(c, f"get-offsets --time earliest --topic {topic}").out.strip()

    def restart(member, *lines):
        assert member.term() == 0
        member.configure(*lines)
        assert member.start(60)

    c = start_cluster(["rookery"] * 3, prepare, roles={1: "broker", 2: "broker", 3: "controller"}, flat=True)
    restart(c[2], "log.retention.ms=-1")
    for topic, replicas in ("shared", [1, 2]), ("alone", [1]):
        assert c.create(topic, assigned=[replicas]) == 0 and c.in_sync([topic], len(replicas))
        with c[1].conn(60) as conn:
            assert until(lambda: conn.produce(topic, batch([b"old"], now=int(time.time() * 1000) - MONTH_MS))[0] == 0)
    assert until(lambda: earliest("alone") == "alone:0:1", 90)
    time.sleep(0.5)
    check.equal("the longest default among the replicas applies", earliest("shared"), "shared:0:0")
    restart(c[2], "log.retention.hours=168")
    check("the shorter one applies once no file has a longer one", until(lambda: earliest("shared") == "shared:0:1", 90))
