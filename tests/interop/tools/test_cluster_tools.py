"""Kafka's cluster tools and rookery's commands play the same scenes against three nodes of each kind, with the same output and status.

A scene yields command lines. Its argument x is "k" for Kafka's tools and "r" for rookery's, and begins the names of their topics.
"""
import json
import os
import re
import shlex
import subprocess
import time
from pathlib import Path

import pytest

from cluster import KAFKA, ROOKERY, Cluster, directory_id
from command import count, rookery
from waiting import until

B, C = "--bootstrap-server 127.0.0.1:9092", "--bootstrap-controller 127.0.0.1:9093"
REASSIGN, BROKER_CONFIGS = f"reassign-partitions {B}", f"configs {B} --describe --entity-type brokers"
TRACE = r"\t+(at |\.\.\. )| at \[Source|Caused by: |(?!org\.apache\.kafka\.common\.errors)[a-z]+(\.[A-Za-z$]+)+(Exception|Error)(: |$)"
VARYING = [(r"/[\w./-]+/(\d)/d\d", r"DIR\1"), (r"\b[kr]-(one|two|big|none)", r"X-\1"), (r"TopicId: [\w-]{22}", "TopicId: ID"), (r"Epoch: \d+", "Epoch: N"),
           (r"Local controller \d", "Local controller N"), (r"\d+ ms ago *", "N ms ago "), (r"\d{13}", "TIME"),
           (r"^(HighWatermark:|LeaderEpoch:|MaxFollowerLag:|MaxFollowerLagTimeMs:|LeaderId:) .*", r"\1"),
           (r"^(\d +\t[\w-]{22}\t).*\t(Leader|Follower|Observer) *\t$", r"\1\2")]


def plain(text):
    """Leaves out stack traces, the order of Kafka's hash tables, and what differs between two runs."""
    lines, error = [], None
    for line in text.splitlines():
        if re.match(TRACE, line):
            continue
        if head := re.match(".*?(Configs: |throttles on topics |find partition: |for partitions )", line):
            separator = ", " if ", " in line else ","
            line = head[0] + separator.join(sorted(line[head.end():].split(separator)))
        line = re.sub(r"(?<=set of voters \[)[^]]+", lambda voters: ", ".join(sorted(re.split(r"(?<=\)), ", voters[0]))), line)
        if line.startswith("Error: "):
            error = line.removeprefix("Error: ")
        elif error and error in line and re.match(r"[a-z.]+[A-Za-z$.]*Exception: ", line):
            continue
        for pattern, replacement in VARYING:
            line = re.sub(pattern, replacement, line)
        lines.append(line)
    return "\n".join(lines).rstrip("\n")


def file(text, name="input"):
    Path(name).write_text(text)
    return name


def plan(name, *partitions):
    """Returns the option for a reassignment file. A partition has a topic, a number, replicas and perhaps directories."""
    rows = [dict(zip(("topic", "partition", "replicas", "log_dirs"), partition)) for partition in partitions]
    return "--reassignment-json-file " + file(json.dumps({"version": 1, "partitions": rows}), name)


def ours(line, **options):
    return rookery(f"{line} {B}", **options)


def generate(x, cluster):
    yield f"topics {B} --create --topic {x}-one --replica-assignment 1:2:3,2:3:1,3:1:2,1:2:3"
    yield f"topics {B} --create --topic {x}-two --replica-assignment 1:2,2:3"
    assert cluster.in_sync([f"{x}-one", f"{x}-two"], 2)
    yield f"topics {B} --describe --topic {x}-one"

    def topics(*names, version=1):
        return json.dumps({"topics": [{"topic": f"{x}-{name}"} for name in names], "version": version})
    for brokers in "1,1", "1,x", "1":
        yield f"{REASSIGN} --topics-to-move-json-file {file(topics('one'))} --broker-list {brokers} --generate"
    for text in topics("one", "one"), topics("none"), topics(), topics("one", version=2), '{"topics":', '{"topics":3}':
        yield f"{REASSIGN} --topics-to-move-json-file {file(text)} --broker-list 1,2,3 --generate"
    yield f"{REASSIGN} --topics-to-move-json-file nofile --broker-list 1 --generate"


def arguments(x, cluster):
    yield "reassign-partitions"
    yield f"reassign-partitions {C} --reassignment-json-file x --execute"
    for options in ("", "--list --cancel", f"{C} --list", "--execute", "--generate --broker-list 1", "--list --throttle 5",
                    "--verify --reassignment-json-file x --additional", "--no-such-flag"):
        yield f"{REASSIGN} {options}"
    for text in ('{"partitions":[]}', "{}", "[]", "", " ", '{"version":7,"partitions":[]}', '{"version":"x","partitions":[]}',
                 '{"version":1,"partitions":3}', '{"version":1,"partitions":[3]}', '{"version":1,"partitions":[{"partition":0}]}'):
        yield f"{REASSIGN} --reassignment-json-file {file(text)} --execute"
    for partition in ("u", 0, []), ("u", 0, [1, 1]), ("u", 0, [1, 2], ["any"]), ("u", 0), ("u", "x", [1]), (3, 0, [1]), ("u", 0, ["a"]), ("u", 1.5, [1]), ("u", 0, 3):
        yield f"{REASSIGN} {plan('invalid', partition)} --execute"
    yield f"{REASSIGN} {plan('twice', *[('u', 0, [1])] * 2)} --execute"


def wait_for_moves(topic=""):
    assert until(lambda: not count(f"{topic}.*: replicas", ours("reassign-partitions --list").require().out), pause=0.2)
    time.sleep(1)  # for the brokers' metadata


def reassign(x, cluster):
    two = f"{x}-two"
    a, b = plan("a", (two, 0, [1, 3])), plan("b", (two, 0, [1, 2]), (two, 1, [1, 3]), (f"{x}-one", 3, [3, 1]))
    yield f"{REASSIGN} {a} --execute"
    wait_for_moves()
    yield f"{REASSIGN} {a} --verify"
    yield f"{REASSIGN} --list"
    yield f"{REASSIGN} {b} --execute --throttle 10000000"
    wait_for_moves()
    yield f"{REASSIGN} {b} --verify --preserve-throttles"
    yield f"configs {B} --describe --entity-type topics --entity-name {two}"
    yield BROKER_CONFIGS
    yield f"{REASSIGN} {b} --verify"
    yield BROKER_CONFIGS
    yield f"{REASSIGN} {a} --verify"
    yield f"topics {B} --describe --topic {two}"
    for action in "--execute", "--verify", "--cancel":
        yield f"{REASSIGN} {plan('no-topic', (f'{x}-none', 0, [1, 2]))} {action}"
    for action in "--execute", "--verify":
        yield f"{REASSIGN} {plan('no-partition', (two, 7, [1, 2]), (two, 8, [1, 2]))} {action}"
    yield f"{REASSIGN} {plan('no-broker', (two, 0, [1, 9]))} --execute"
    yield f"{REASSIGN} {plan('more', (two, 0, [1, 2, 3]))} --execute --disallow-replication-factor-change"


def throttled(x, cluster):
    big = f"{x}-big"
    assert cluster.create(big, assigned=[[1, 2], [2, 3]], min_insync_replicas=1) == 0 and cluster.in_sync([big], 2)
    while count(r":\d{5,}$", ours(f"get-offsets --topic {big}").out) < 2:  # each partition needs more than the throttle lets through
        ours(f"producer-perf-test --topic {big} --num-records 20000 --record-size 1000 --throughput -1").require()
    both, first = plan("both", (big, 0, [3, 1]), (big, 1, [1, 2])), plan("first", (big, 0, [3, 1]))
    topic_configs = f"configs {B} --describe --entity-type topics --entity-name {big}"
    yield f"{REASSIGN} {both} --execute --throttle 20000 --replica-alter-log-dirs-throttle 2000000"
    yield f"{REASSIGN} --list"
    yield f"reassign-partitions {C} --list"
    yield f"topics {B} --describe --topic {big}"
    yield f"topics {B} --describe --under-replicated-partitions"
    yield BROKER_CONFIGS
    yield topic_configs
    for action in "--verify", "--execute", "--execute --additional --throttle 30000":
        yield f"{REASSIGN} {both} {action}"
    yield BROKER_CONFIGS
    yield f"{REASSIGN} {plan('a', (f'{x}-two', 0, [1, 3]))} --execute --additional"
    wait_for_moves(f"{x}-two")
    yield f"reassign-partitions {C} {first} --cancel --preserve-throttles"
    for action in "--list", f"{both} --cancel", "--list", f"{first} --cancel":
        yield f"{REASSIGN} {action}"
    yield BROKER_CONFIGS
    yield topic_configs


def directories(x, cluster):
    big = f"{x}-big"
    folders = sorted(Path(cluster[1].folder).glob("d[12]"), key=lambda folder: (folder / f"{big}-0").exists())
    move, stay = (plan(name, (big, 0, [1, 2], [str(folder), "any"])) for name, folder in zip(("move", "stay"), folders))
    for chosen in stay, move:
        yield f"{REASSIGN} {chosen} --execute --replica-alter-log-dirs-throttle 20000"
        yield f"{REASSIGN} {stay} --verify"
        yield f"{REASSIGN} {move} --verify"
    yield f"log-dirs {B} --describe --broker-list 3 --topic-list {x}-none"
    yield f"{REASSIGN} {move} --cancel"
    yield f"{REASSIGN} {plan('nowhere', (big, 0, [1, 2], ['/nowhere', 'any']))} --execute"
    yield f"{REASSIGN} {plan('nowhere', (big, 0, [1, 3], ['any', '/nowhere']))} --verify"


def election(x, cluster):
    preferred, one = f"leader-election {B} --election-type preferred", f"--topic {x}-one"
    rookery(f"{preferred} --all-topic-partitions")
    for options in (f"{one} --partition 0", f"{one} --partition 9", f"--topic {x}-none --partition 0", one, "--partition 1", "", f"{one} --partition x",
                    f"{one} --partition 0 --all-topic-partitions", "--path-to-json-file nofile"):
        yield f"{preferred} {options}"
    yield f"leader-election {B} --all-topic-partitions"
    for options in "odd --all-topic-partitions", f"UNCLEAN {one} --partition 0", "unclean --all-topic-partitions":
        yield f"leader-election {B} --election-type {options}"
    lists = [{"topic": f"{x}-one", "partition": n} for n in (0, 9)], [{"topic": "t", "partition": 0}] * 2, [], [{"topic": "t"}], 3
    for text in *(json.dumps({"partitions": partitions}) for partitions in lists), "{}", "", "[]", '{"partitions":':
        yield f"{preferred} --path-to-json-file {file(text)}"
    rookery(f"{REASSIGN} {plan('reversed', (f'{x}-one', 0, [3, 2, 1]))} --execute").require()
    wait_for_moves()
    yield f"{preferred} {one} --partition 0"
    yield f"{preferred} --all-topic-partitions"


def features(x, cluster):
    for action in ("describe", "describe --node-id 2", "describe --node-id -1", "upgrade --feature group.version=1",
                   "upgrade --feature group.version=2", "upgrade --feature group.version", "upgrade --feature group.version=x",
                   "upgrade --feature nosuch=1", "upgrade --feature nosuch=1 --feature group.version=0",
                   "upgrade --feature group.version=1 --feature group.version=1", "upgrade", "upgrade --metadata 4.4-IV2",
                   "upgrade --metadata 9.9-IV0", "upgrade --release-version 4.4-IV2", "upgrade --release-version 4.9-IV0",
                   "upgrade --release-version 4.4-IV2 --feature group.version=1", "downgrade --feature group.version=0 --dry-run",
                   "downgrade --feature share.version=0", "describe", "downgrade --feature metadata.version=25 --dry-run",
                   "downgrade --feature metadata.version=5 --dry-run", "downgrade --release-version 4.0-IV0 --dry-run",
                   "disable --feature share.version", "disable --feature nosuch", "disable --feature metadata.version", "disable",
                   "upgrade --feature share.version=1 --dry-run", "upgrade --feature share.version=1", "describe", "upgrade --feature share.version=2"):
        yield f"features {B} {action}"
    for action in "describe", "describe --node-id 3", "downgrade --feature streams.version=0", "upgrade --feature streams.version=1":
        yield f"features {C} {action}"
    yield f"features {B} {C} describe"
    yield f"features {B}"
    for action in ("version-mapping", "version-mapping --release-version 3.9-IV0", "version-mapping --release-version 9.9",
                   "version-mapping --release-version 4.0", "feature-dependencies --feature transaction.version=2 --feature group.version=1",
                   "feature-dependencies --feature transaction.version=9", "feature-dependencies --feature nosuch=1",
                   "feature-dependencies --feature group.version", "feature-dependencies --feature metadata.version=25",
                   "feature-dependencies --feature eligible.leader.replicas.version=1", "feature-dependencies"):
        yield f"features {action}"


def quorum(x, cluster):
    command, follower = f"metadata-quorum {B}", cluster[cluster.active().id % 3 + 1]
    status, add = f"{command} describe --status", f"--command-config {follower.properties} add-controller"
    yield status
    yield f"metadata-quorum {C} describe --replication"
    yield f"{command} describe --replication --human-readable"
    yield f"{status} --replication"
    for node, directory in (3, f"{directory_id(3)} --dry-run"), (3, "bad"), (-3, directory_id(3)), (9, directory_id(3)), (follower.id, directory_id(follower.id)):
        yield f"{command} remove-controller --controller-id {node} --controller-directory-id {directory}"
    yield status
    yield f"{command} {add} --dry-run"
    yield f"{command} {add}"
    yield status
    yield f"metadata-quorum {C} {add}"
    yield f"{command} --command-config nofile add-controller"
    role = "node.id=3\nprocess.roles=controller\n"
    stored = f"{role}log.dirs={cluster[3].folder}/d1\n"
    for text in ("x=3", "node.id=-3", "node.id=3", role, f"{role}log.dirs=/nowhere", stored,
                 *(f"{stored}listeners=CONTROLLER://:4444\ncontroller.listener.names={name}" for name in ("FOO", "CONTROLLER"))):
        yield f"{command} --command-config {file(text, 'x.properties')} add-controller --dry-run"
    yield f"{command} add-controller"


def descriptions(x):
    for option in "", "--under-replicated-partitions", "--unavailable-partitions", "--under-min-isr-partitions", "--at-min-isr-partitions":
        for name in "one", "two", "big":
            yield f"topics {B} --describe --topic {x}-{name} {option}"


def brokers(x, cluster):
    for action in "cluster-id", "list-endpoints", "list-endpoints --include-fenced-brokers", "unregister --id 9":
        yield f"cluster {action} {B}"
        yield f"cluster {action} {C}"
    yield f"cluster unregister {B}"
    yield f"log-dirs {B} --describe --broker-list 1,9"
    yield from descriptions(x)


def one_gone(x, cluster):
    """Node 3 is dead, and had the only replica of lone-2."""
    yield from descriptions(x)
    yield f"cluster list-endpoints {B}"
    yield f"cluster list-endpoints {B} --include-fenced-brokers"
    for how in "preferred", "unclean":
        yield f"leader-election {B} --election-type {how} --topic {x}-two --partition 1"
        yield f"leader-election {B} --election-type {how} --topic lone --partition 2"
    yield f"{REASSIGN} {plan('reordered', (f'{x}-one', 1, [2, 1, 3]))} --execute"
    yield f"topics {B} --describe --topic lone"
    yield f"topics {B} --describe --topic lone --unavailable-partitions"


def verification(check, kind):
    """Both tools run until they are stopped."""
    def report(*program):
        with open("report", "w") as log:
            process = subprocess.Popen([*program, *options], stdout=log, stderr=subprocess.DEVNULL)
        found = until(lambda: re.findall("^[0-9: ,-]+(.*max lag is 0.*)\n", Path("report").read_text(), re.M), pause=0.2)
        process.kill()
        return re.sub(r"-\d at offset \d+", "-N at offset N", "".join(found[-1:]))

    ours("console-producer --topic k-one", input="x\n" * 100).require()
    options = shlex.split("--broker-list 127.0.0.1:9092 --time -2 --report-interval-ms 2000 --topics-include k-one")
    got = report(ROOKERY, "replica-verification")
    check.equal(f"{kind}: replica-verification finds all replicas equal", got, "max lag is 0 for partition k-one-N at offset N among 4 partitions")
    check.equal(f"{kind}: it reports as Kafka's tool does", got, report(KAFKA, "kafka-replica-verification"))


def assigned():
    """The topic, the leader and the replicas of each partition."""
    rows = re.findall(r"^\tTopic: (\S+)\tPartition: \d+\tLeader: (\S+)\tReplicas: (\S+)", ours("topics --describe").require().out, re.M)
    assert rows
    return [(topic, leader, replicas.split(",")) for topic, leader, replicas in rows]


def movable(broker):
    return [topic for topic, _, replicas in assigned() if broker in replicas and len(replicas) < 3]


def drain(check, kind):
    ours("leader-election --election-type preferred --all-topic-partitions")
    assert until(lambda: all(leader == replicas[0] for _, leader, replicas in assigned()))
    before, got = assigned(), ours("cluster can-stop 2")
    check.equal(f"{kind}: a broker with an only replica cannot stop", (got.status, count("  lone-0: in sync 1 of 1.*its only replica", got.text)), (1, 1))
    got = ours("cluster drain 2 --dry-run")
    check.equal(f"{kind}: drain --dry-run prints a plan and moves nothing", (got.status, count('^{"version":1', got.text), assigned()), (0, 1, before))
    check.says(f"{kind}: drain --wait", ours("cluster drain 2 --wait"), 0)
    check.equal(f"{kind}: the broker leads nothing and has no movable replica", [row for row in assigned() if row[1] == "2"] + movable("2"), [])
    check.says(f"{kind}: it can then stop", ours("cluster can-stop 2"), 0)
    time.sleep(3)  # the broker's next heartbeat reports that its directories are cordoned
    ours("topics --create --topic later --partitions 6 --replication-factor 1").require()
    assert until(lambda: any(row[0] == "later" for row in assigned()))
    check.equal(f"{kind}: it gets no new partitions", movable("2"), [])
    ours("topics --delete --topic later").require()
    check.says(f"{kind}: drain --undo --wait", ours("cluster drain 2 --undo --wait"), 0)
    check.equal(f"{kind}: everything is back", assigned(), before)
    check.says(f"{kind}: an unknown broker cannot be drained", ours("cluster drain 9"), 1)
    check.says(f"{kind}: can-stop without a cluster", rookery("cluster can-stop 1 --bootstrap-server 127.0.0.1:1"), 2)


def remove_dead(check, kind):
    check.says(f"{kind}: a dead broker can stop", ours("cluster can-stop 3"), 0)
    check.says(f"{kind}: it is drained, except for its only replica", ours("cluster drain 3 --wait --save dead.json"), 0, "1 partition has no leader")
    check.equal(f"{kind}: the other brokers have all that they can", movable("3"), ["lone"])
    check.equal(f"{kind}: it is unregistered", ours("cluster unregister --id 3").require().text, "Broker 3 is no longer registered.\n")
    check.eventually(f"{kind}: and no longer listed", lambda: count("^3 ", ours("cluster list-endpoints --include-fenced-brokers").require().out), 0, 10)


def play(check, kafka_tools, cluster, scene):
    """Compares the tools, and returns the results of Kafka's."""
    def results(run, x):
        for line in scene(x, cluster):
            got = run(line)
            if got.status == 0 and re.search("--execute|--verify|--cancel|grade|-controller |election", line):
                time.sleep(0.3)  # the brokers apply a change after the controller has confirmed it
            errors = [e for e in plain(got.err).split("\n") if x == "r" or not re.match("WARN|ERROR|$", e)]
            yield plain(line.replace(cluster.folder, "")).replace(" " + B, ""), got.status, plain(got.out), "".join(errors[:1])

    theirs = list(results(kafka_tools, "k"))
    for got, wanted in zip(results(rookery, "r"), theirs, strict=True):
        end = -1 if re.search(r"\.properties|ption|^This tool|usage|equired|^$", wanted[-1]) else None  # messages of Java's libraries may differ
        check.equal(f"{cluster[1].kind}: {wanted[0]}", got[1:end], wanted[1:end])
    return theirs


def elect_first(cluster):
    """The descriptions of two quorums can be compared only if the same node leads them."""
    for _ in range(20):
        active = cluster.active()
        if active.id == 1:
            return
        active.term()
        assert active.start(300) and cluster.whole()
    pytest.fail("node 1 has not won one of 20 elections")


def play_all(check, kafka_tools, folder, kind):
    """Returns the results of Kafka's tools by scene."""
    cluster = Cluster(folder, [kind] * 3, dynamic=True, flat=True)
    cluster.lines = ["auto.leader.rebalance.enable=false", "min.insync.replicas=2"]
    for m in cluster.members:
        m.configure(f"broker.rack=r{m.id}", f"log.dirs={m.folder}/d1,{m.folder}/d2")
    cluster.format()
    assert cluster.start(300), cluster[1].words()
    elect_first(cluster)
    ours("topics --create --topic lone --replica-assignment 2,1,3 --config min.insync.replicas=1").require()
    results = {}
    for scene in generate, arguments, reassign, throttled, directories, election, features, quorum, brokers:
        results[scene] = play(check, kafka_tools, cluster, scene)
    verification(check, kind)
    drain(check, kind)
    cluster[3].kill()
    assert until(lambda: count(" unfenced", ours("cluster list-endpoints").out) == 2, pause=0.2)
    results[one_gone] = play(check, kafka_tools, cluster, one_gone)
    remove_dead(check, kind)
    cluster.close()
    Path("drain-2.json").unlink(missing_ok=True)
    return results


@pytest.mark.time_limit(1200)
def test_cluster_tools(kafka_tools, namespace, scratch, check, servers="kafka rookery"):
    first, *others = [play_all(check, kafka_tools, os.path.join(scratch, kind), kind) for kind in servers.split()]
    for other in others:
        for scene, results in first.items():
            for wanted, got in zip(results, other[scene], strict=True):
                check.equal(f"Kafka's tool against both servers: {wanted[0]}", got, wanted)
