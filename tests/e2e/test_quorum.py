"""Three controllers elect a leader, lose it in every way, and come back. Voters join a dynamic quorum by themselves."""
import re
import time

from cluster import Member
from command import rookery
from waiting import TIMING, until

CONTROLLERS = dict.fromkeys((1, 2, 3), "controller")
DEFAULTS = "--entity-type brokers --entity-default"


class Quorum:
    """The controllers of a cluster, as the commands show them."""

    def __init__(self, cluster, check):
        self.cluster, self.check = cluster, check
        cluster.server_options = "--log-level", "debug"

    def run(self, command, options):
        """A command asks the first node that accepts a connection, so paused nodes are left out."""
        addresses = ",".join(f"{m.addr}:{self.cluster.first_port + 1}" for m in self.cluster.members if not m.stopped)
        return rookery(f"{command} --bootstrap-controller {addresses} {options}")

    def leader(self):
        found = until(lambda: re.search(r"^LeaderId: +(\d)", self.run("metadata-quorum", "describe --status").out, re.M), 60)
        return found and self.cluster[int(found[1])]

    def caught_up(self, voters=3):
        return until(lambda: sum(row[3] == "0" and row[6] != "Observer" for row in self.run("metadata-quorum", "describe --replication").rows()) == voters, 60)

    def write(self, value):
        return self.run("configs", f"--alter {DEFAULTS} --add-config log.retention.ms={value}")

    def reads(self, what, value):
        self.check.equal(what, re.findall(r"^ *log.retention.ms=(\d+)", self.run("configs", f"--describe {DEFAULTS}").out, re.M), [str(value)])

    def commits(self, what, value, voters=3):
        self.check.says(f"{what}: a change is committed", self.write(value), 0)
        self.check(f"{what}: every voter has the whole log", self.caught_up(voters))
        self.reads(f"{what}: it is read back", value)

    def logs(self):
        return "".join(m.words(all=True) for m in self.cluster.members)

    def lose_leader(self, what, fault, limit_ms):
        """Returns the former leader."""
        old, elections, began = self.leader(), self.logs().count("This node leads"), time.monotonic()
        fault(old)
        elected = until(lambda: self.logs().count("This node leads") > elections, 60)
        ms = (time.monotonic() - began) * 1000
        self.check(f"{what} of the leader: another leads after {ms:.0f} ms", elected and (not TIMING or ms <= limit_ms))
        return old


def test_static_voters(local_cluster, check):
    cluster = local_cluster(roles=CONTROLLERS)
    quorum = Quorum(cluster, check)
    cluster.format()
    assert check("three static voters choose a leader", cluster.start() and quorum.leader())
    quorum.commits("three voters", 1001)

    old = quorum.lose_leader("kill -9", Member.kill, 1500)
    quorum.commits("with one of three gone", 1002, 2)
    old.start()
    check("the killed one catches up", quorum.caught_up())

    quorum.lose_leader("SIGTERM", Member.term, 1500).start()
    assert quorum.caught_up()

    old = quorum.lose_leader("SIGSTOP", Member.pause, 5000)
    quorum.commits("with one of three stopped", 1003, 2)
    old.resume()
    check("the one that was stopped follows", quorum.caught_up())

    for m in cluster.members:
        m.server.kill()
    for m in cluster.members:
        m.server.wait()
    check("all three killed at once choose a leader again", cluster.start() and quorum.leader())
    quorum.reads("and have what was committed", 1003)
    quorum.commits("after that", 1004)


def test_joining_voters(local_cluster, check):
    cluster = local_cluster("controller.quorum.auto.join.enable=true", "metadata.log.max.record.bytes.between.snapshots=300",
                            "metadata.max.retention.bytes=100", "controller.quorum.fetch.snapshot.max.bytes=500", roles=CONTROLLERS, dynamic=True)
    quorum = Quorum(cluster, check)
    cluster[1].format("--standalone")
    assert cluster[1].start() and quorum.leader()
    for value in range(2001, 2007):
        quorum.write(value).require()
    for m in cluster[2], cluster[3]:
        m.format("--no-initial-controllers")
        assert m.start() and quorum.caught_up(m.id), m.words()[-1000:]
    check("two controllers make themselves voters", quorum.caught_up())
    check.matches("they began with a snapshot", cluster[2].words() + cluster[3].words(), "Loaded the quorum leader's metadata snapshot")
    quorum.reads("and have what was committed", 2006)
    quorum.lose_leader("kill -9", Member.kill, 1500).start()
    quorum.commits("after that", 2007)
    check.equal("no node complains", re.findall("^.*(?:FATAL|ERROR).*", quorum.logs(), re.M), [])


def test_crash_after_restart(local_cluster, check):
    """Requests to a voter fail before and after it runs, which says nothing about its address."""
    cluster = local_cluster(roles=CONTROLLERS)
    quorum = Quorum(cluster, check)
    cluster.format()
    assert cluster.start() and quorum.caught_up()
    old = quorum.lose_leader("kill -9", Member.kill, 1500)
    assert old.start() and quorum.caught_up()
    time.sleep(4)  # longer than CONFIRM_MS in quorum_address.c
    old.kill()
    check("a dead controller is not reported as running", not until(lambda: "is running, but" in quorum.logs(), 2))
