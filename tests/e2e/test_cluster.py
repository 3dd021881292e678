"""Three nodes as an operator meets them: restarts, a killed controller, lag, and the doctor.

The steps share one cluster, to be quick. tests/interop/faults/test_three.py and the suite doctor go further.
"""
import os
import re
import socket
from pathlib import Path

from cluster import ROOKERY
from command import Result, count, rookery, tool
from node import page
from raw import batch
from waiting import until

LINES = "".join(f"{i} one of many records\n" for i in range(1, 5001))
BAD_USAGE = ["cluster doctor --only clock", "cluster doctor --sample=-1", "cluster doctor --stuck 0", "cluster balance --tolerance 0",
             "cluster balance --throttle 0", "cluster balance --cancel --dry-run", "cluster balance --sample 0 --min-replicas 4",
             "cluster balance --sample 0 --topic none", "cluster balance --topic (", "top --by users", "top --sort lag", "top -i 0"]


def start(*members):
    for m in members:
        m.start()
    return until(lambda: all("ready in" in m.words() for m in members), 60)


def produce(cluster):
    return tool(cluster, "console-producer --topic a --command-property acks=all", input=LINES)


def consume(cluster, records):
    return tool(cluster, "console-consumer --topic a --partition 0 --offset earliest --max-messages", records).out


def leader(cluster):
    found = re.search(r"Leader: (\d)", tool(cluster, "topics --describe --topic a").out)
    return found and cluster[int(found[1])]


def controller(cluster):
    found = re.search(r"^LeaderId: +(\d)", rookery(f"metadata-quorum --bootstrap-server {cluster.bootstrap()} describe --status").out, re.M)
    return found and cluster[int(found[1])]


def diagnose(check, what, cluster, options, finding=None):
    """Runs the doctor until it has the finding, or none at all. Returns its last output."""
    def agrees():
        runs.append(got := tool(cluster, f"cluster doctor --sample 0 {options}"))
        return got.status == 1 and count(finding, got.out) if finding else (got.status, got.out) == (0, "")
    runs = []
    good = until(agrees, 60, pause=0.1)
    check(what, good, "" if good else runs[-1])
    return runs[-1].out


def lag(cluster, check):
    """The coordinator has to ask the other nodes, because each partition has one replica."""
    def series(name):
        text = "".join(page(f"{m.addr}:{cluster.first_port + 2}") for m in cluster.members)
        return sorted(re.findall(rf'^{re.escape(name)},topic="lone",partition="(\d)"}} (.*)', text, re.M))

    tool(cluster, "topics --create --topic lone --partitions 3 --replication-factor 1").require()
    assert cluster.in_sync(["lone"], 1)
    leaders = re.findall(r"Leader: (\d)", tool(cluster, "topics --describe --topic lone").out)
    check.equal("partitions of one replica are on three nodes", sorted(leaders), ["1", "2", "3"])
    for partition, id in enumerate(leaders):
        with cluster[int(id)].conn(60) as c:
            assert until(lambda: c.produce("lone", batch([b"x"] * 7), partition)[0] == 0)
    tool(cluster, "consumer-groups --group g --reset-offsets --to-offset 0 --topic lone --execute").require()
    check.eventually("the metrics tell a group's lag in all of them",
                     lambda: series('kafka_consumergroup_lag{consumergroup="g"'), [(p, "7") for p in "012"])
    tool(cluster, "share-groups --group q --reset-offsets --to-offset 2 --topic lone --execute").require()
    check.equal("a share group's offsets are set in all of them, and told with their lag",
                [row[2:5] for row in tool(cluster, "share-groups --group q --describe").rows() if "lone" in row], [[p, "2", "5"] for p in "012"])
    check.eventually("the metrics tell that lag", lambda: series('rookery_share_group_lag{group="q"'), [(p, "5") for p in "012"])
    check.equal("the share group is deleted", tool(cluster, "share-groups --group q --delete").text,
                "Deletion of requested share groups ('q') was successful.\n")


def restarts(cluster, check):
    old = leader(cluster)
    check.equal("SIGTERM ends the partition's leader with 0", old.term(), 0)
    check("another leads", until(lambda: leader(cluster) not in (None, old), pause=0.1))
    check.says("records are acknowledged without it", produce(cluster), 0)
    check("it comes back and is in sync again", start(old) and cluster.in_sync(["a"]))

    old = controller(cluster)
    old.kill()
    check.says("kill -9 of the controller: records are acknowledged", produce(cluster), 0)
    check("another controller is active", until(lambda: controller(cluster) not in (None, old), pause=0.1))
    check.says("and creates a topic", tool(cluster, "topics --create --topic b --partitions 3 --replication-factor 2"), 0)
    check("the killed node comes back and is in sync again", start(old) and cluster.in_sync(["a"]))
    check.equal("nothing that was acknowledged is lost, nothing is there twice", consume(cluster, 15000), LINES * 3)

    check.equal("all three stop cleanly when told at once", cluster.term(), [0] * 3)
    check("and start again", start(*cluster.members))
    check.equal("with every record", consume(cluster, 15000), LINES * 3)


def balance(cluster, check):
    diagnose(check, "the doctor finds all there", cluster, "--only brokers,quorum,replicas")
    tool(cluster, "topics --create --topic heap --replica-assignment", ",".join("1" * 12)).require()
    said = diagnose(check, "and an uneven cluster", cluster, "--only balance --tolerance 2", "^balance: uneven: broker . holds")
    fixes = "\n".join(re.findall("^  fix: (.*)", said, re.M)).replace(" cluster balance ", " cluster balance --sample 0 ")
    Result("bash", "-c", fixes, env={**os.environ, "PATH": f"{os.path.dirname(ROOKERY)}:{os.environ['PATH']}"}).require()
    diagnose(check, "which its fixes make even", cluster, "--only balance")
    check.equal("top shows three brokers", count(r"\d [123]$", tool(cluster, "top --once -i 1 --by brokers").require().out), 3)
    for line in BAD_USAGE:
        got = tool(cluster, line)
        check.equal(f"{line}: refused, and nothing done", (got.status > 0, got.out, count("^rookery.(cluster|top)", got.err) > 0), (True, "", True))


def wrong_address(cluster, check):
    port = cluster.first_port + 3
    wrong = f"127.0.0.1:{port}"
    cluster[3].term()
    with open(cluster[3].properties, "a") as f:
        f.write(f"advertised.listeners=PLAINTEXT://{wrong}\n")
    cluster[3].start()
    # A run during which the broker is unfenced cannot be sure yet that it is running.
    said = diagnose(check, "one sample rules out a stopped broker", cluster, "--command-config hasty --only brokers",
                    rf"address {wrong} is unreachable \(connection refused\): the broker is running")
    check.equal("the doctor names a wrong advertised.listeners, and advises no restart",
                (count(f"^  on the host of broker 3: check advertised.listeners .* {wrong}", said), count("restart", said)), (1, 0))
    assert cluster.in_sync(["a"])
    got = tool(cluster, "cluster doctor --sample 0 --command-config hasty")
    check.equal("it suggests no election and no reassignment meanwhile",
                (got.status, count("rookery (leader-election|cluster balance|cluster drain)", got.out)), (1, 0))
    tool(cluster, "topics --create --topic hidden --replica-assignment 3")
    got = rookery(f"console-producer -b {cluster[1].addr}:{cluster.first_port} --topic hidden --command-property message.timeout.ms=3000", input="x\n")
    check.equal("a producer that times out names the address",
                count(rf"\(no key, value: 1 byte\) was not delivered: .*last broker error: .*:{port}", got.text), 1)
    with socket.create_server(("127.0.0.1", port)):  # accepts connections, and never responds
        said = diagnose(check, "the doctor finds a hung broker", cluster, "--command-config hasty --only brokers",
                        "broker 3 is not fenced, but does not respond")
    check.equal("the doctor advises a restart for a hung broker", count("systemctl restart", said), 1)


def lost_quorum(cluster, check):
    cluster[3].kill()
    cluster[2].kill()
    cause = "quorum: The metadata quorum has no leader"
    diagnose(check, "the doctor says that the quorum has no leader", cluster, "--command-config hasty --only quorum", "^" + cause)
    got = tool(cluster, "cluster doctor --sample 1")
    check.equal("with default timeouts it names the root cause first, and once",
                (got.status, got.out.splitlines()[0], count("^quorum:", got.out)), (1, f"{cause}: 1 of 3 voters is reachable.", 1))
    skipped = count("^not looked at: (quorum|replicas|clocks): .*the active controller did not respond", got.err)
    check.equal("it does not wait for the controller again, and states what it skipped", (count("^Waiting", got.err), skipped), (0, 3))
    got = tool(cluster, "topics --command-config hasty --describe --topic a")
    check.equal("topics --describe says what it waits for", count("^Waiting for the active", got.err), 1)
    got = tool(cluster, "topics --command-config hasty --create --topic late")
    check.equal("a command that needs the controller points to the quorum", count("check that the metadata quorum has a leader", got.text), 1)


def test_cluster(local_cluster, port, check):
    Path("hasty").write_text("request.timeout.ms=3000\nsocket.connection.setup.timeout.ms=3000\n")
    cluster = local_cluster()
    for m in cluster.members:
        m.extra = [f"rookery.http.listeners={m.addr}:{port + 2}"]
    cluster.format()
    assert check("three nodes find each other", start(*cluster.members))
    check.says("a topic of three replicas is created",
               tool(cluster, "topics --create --topic a --partitions 1 --replication-factor 3 --config min.insync.replicas=2"), 0)
    check.says("5,000 records are acknowledged by all", produce(cluster), 0)
    check.equal("and consumed, in order", consume(cluster, 5000), LINES)
    for step in lag, restarts, balance, wrong_address, lost_quorum:
        step(cluster, check)
