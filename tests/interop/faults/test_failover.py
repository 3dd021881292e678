"""Failover as ordinary clients see it.

Java and librdkafka producers and consumers (failover_clients.py) use three nodes while one node hangs. Each fault gets a
new cluster, so that no backoff from an earlier fault counts. Every acknowledged record must be in the log once and in
order, and reach every consumer. The longest pauses are printed as a table, and ROOKERY_TIMING checks them.

Each library has two topics. The clients of "one" use a single partition, so they are connected to no other broker that
could tell them of a new leader. The clients of "three" use three partitions.

Arguments: faults is a regular expression that selects rows of the table, libraries selects the clients, and config has
KEY=VALUE pairs for the nodes, separated by spaces.
"""
import contextlib
import itertools
import os
import random
import re
import subprocess
import sys
import time

import confluent_kafka  # noqa: F401 (installs it for failover_clients.py)
import pytest

from client_process import ClientProcess, java_command
from cluster import BROKER, INTEROP, ROOKERY, ROOT, Member, sh
from schema import Client
from traffic import longest
from waiting import TIMING, until

LIBRARIES = "java librdkafka"
TOPICS = {"one": 1, "three": 3}
PROTOCOLS = ["classic", "consumer"]
COLUMNS = ["produce", *(f"{step}-{protocol}" for step in ("consume", "commit") for protocol in PROTOCOLS)]
HANGS = {"frozen": (Member.pause, Member.resume), "isolated": (Member.cut, Member.heal),
         "isolated from its peers": (Member.cut_peers, Member.heal)}
DISK_BYTES = 6e9
GUARD = 60  # seconds after which a condition counts as never met


def manual_settings(library):
    """The producer's and the consumer's settings from the manual. Each code block's first line says whose they are."""
    with open(os.path.join(ROOT, "doc/troubleshooting.md")) as page:
        section = page.read().split("\n## Clients pause when a broker hangs\n")[1].split("\n## ")[0]
    blocks = re.findall(r"```properties\n# ([^\n]*)\n(.*?)```", section, re.S)
    settings = [" ".join(" ".join(lines.split()) for title, lines in blocks if library in title.lower() and role in title)
                for role in ("producers", "consumers")]
    assert all(settings), f"the manual has no settings for {library}"
    return settings


def default_settings(library):
    return ["", ""]


def replicas_from(leader):
    return [(leader + k - 1) % 3 + 1 for k in range(3)]


def ask(member, api, version, **request):
    with Client(BROKER, host=member.addr) as client:
        return client.ask(api, version, **request)


def group_on(leader, name):
    """A group ID whose coordinator is that node."""
    def coordinator(group):
        return ask(leader, "find_coordinator", 3, key=group)["node_id"]
    assert until(lambda: coordinator(name) > 0, GUARD) and leader.cluster.in_sync(["__consumer_offsets"])
    return next(group for group in (f"{name}-{n}" for n in range(100)) if coordinator(group) == leader.id)


def leader_epochs(member):
    topics = ask(member, "metadata", 9, topics=None)["topics"]
    return {(t["name"], p["partition_index"]): p["leader_epoch"] for t in topics for p in t["partitions"]}


def fencings(cluster):
    """The largest number that a rookery node has logged. Every node logs every fencing."""
    return max(len(re.findall(r"Broker \d+ is fenced \(", m.words())) for m in cluster.members)


class Clients(ClientProcess):
    """The first of the leaders leads partition 0 of both topics, and coordinates the groups."""

    def __init__(self, library, argv, settings, leaders):
        cluster, arguments = leaders[0].cluster, []
        for topic, count in TOPICS.items():
            replicas = [replicas_from(leaders[p % len(leaders)].id) for p in range(count)]
            assert cluster.create(f"{library}-{topic}", assigned=replicas) == 0 and cluster.in_sync([f"{library}-{topic}"])
            arguments.append(":".join([topic, str(count), *(group_on(leaders[0], f"{library}-{topic}-{p}") for p in PROTOCOLS)]))
        super().__init__(library, [*argv, cluster.bootstrap(), library, *settings, *arguments], os.path.join(cluster.folder, library + ".log"))
        self.partitions = [(topic, p) for topic, count in TOPICS.items() for p in range(count)]
        self.kinds = [f"{column}/{topic}/{p}" for column in COLUMNS if "commit" not in column for topic, p in self.partitions]
        self.kinds += [f"{column}/{topic}" for column in COLUMNS if "commit" in column for topic in TOPICS]

    def pauses(self, since, end):
        return {kind: longest(self.times[kind], since, end) for kind in self.kinds}

    def account(self, check, what, cluster):
        got, wrong, unread = self.values, [], []
        self.stop_producers()
        stopped = until(lambda: len(got["stopped"]) == len(TOPICS), GUARD)
        for topic, p in self.partitions:
            name = f"{self.name}-{topic}"
            acknowledged = sorted(got[f"produce/{topic}/{p}"], key=int)  # a retry can be acknowledged after later records
            with cluster[cluster.state(name)[name][p][1]].conn() as c:
                if [value.decode() for _, value in c.read_all(name, p)] != acknowledged:
                    wrong.append(f"{name}-{p}")
            for kind in (f"consume-{protocol}/{topic}/{p}" for protocol in PROTOCOLS):
                if not until(lambda: list(dict.fromkeys(got[kind])) == acknowledged, GUARD):  # a rebalance can repeat records
                    unread.append(kind)
        check(f"{what}: {self.name}: every acknowledged record is in the log once and in order", stopped and not wrong, ", ".join(wrong))
        check(f"{what}: {self.name}: the consumers read them all, in order", not unread, ", ".join(unread))
        check(f"{what}: {self.name}: no error reaches an application", not got["error"], "; ".join(got["error"][:3]))


def expect_progress(check, what, clients, guard=GUARD):
    """Waits for one more step of every client."""
    since = time.monotonic()

    def stalled():
        return [name for c in clients for name in c.without_step(c.kinds, since)]
    until(lambda: not stalled() or any(c.process.poll() is not None for c in clients), guard)
    return check(what, not stalled(), ", ".join(stalled()))


@pytest.fixture
def running(kind, kafka_libs, start_cluster, scratch, check):
    """with running(...) as (cluster, victim, clients): a new cluster with working clients. Their records are checked at the end."""
    @contextlib.contextmanager
    def run(what, settings, leads, controls, libraries, config):
        cluster = start_cluster([kind] * 3, dynamic=True, lines=config.split())
        active = cluster.active()
        victim = active if controls else cluster[active.id % 3 + 1]
        leaders = [victim] * leads + [m for m in cluster.members if m is not victim]
        clients = [Clients(library, java_command(cluster, kafka_libs, scratch, "Failover") if library == "java" else
                           [sys.executable, os.path.join(INTEROP, "faults/failover_clients.py")], settings(library), leaders)
                   for library in libraries.split()]
        assert expect_progress(check, f"{what}: the clients start", clients, 3 * GUARD)
        time.sleep(2)  # the clients close their bootstrap connections, and finish their first requests
        yield cluster, victim, clients
        check(f"{what}: every replica is in sync again", cluster.in_sync(sorted({topic for topic, _ in leader_epochs(victim)})))
        expect_progress(check, f"{what}: the clients continue afterwards", clients)
        for c in clients:
            c.account(check, what, cluster)
            c.process.stdin.close()
            c.process.wait()
        if kind == "rookery":
            errors = [line for m in cluster.members for line in m.errors()]
            check(f"{what}: no node logs an error", not errors, "; ".join(errors[:3]))
        cluster.close()
        sh("ip", "neigh", "flush", "dev", "br0")  # the next cluster has the same IP addresses
    return run


def print_table(kind, rows):
    print(f"| longest pause on {kind}, s | client | {' | '.join(COLUMNS)} |\n" + "| --- " * (len(COLUMNS) + 2) + "|")
    for what, library, pauses in rows:
        cells = [max(pause for name, pause in pauses.items() if name.startswith(column + "/")) for column in COLUMNS]
        print(f"| {what} | {library} | {' | '.join(f'{cell:.1f}' for cell in cells)} |")


def check_pauses(check, what, pauses, limit):
    """A commit may take a second longer, because the client may ask the hung node for the coordinator."""
    slow = [f"{name} {pause:.1f} s" for name, pause in pauses.items() if pause > limit + name.startswith("commit")]
    check(f"{what}: records pause for at most {limit} s, and commits for {limit + 1} s", not slow, ", ".join(slow))


def hang(running, check, kind, role, settings, limits, faults, libraries, config, guard=GUARD):
    """Plays each way to hang. limits: the longest pause in seconds for an ordinary node and for the active controller, or None."""
    rows = []
    for controls, (how, (hit, heal)) in itertools.product([False, True], HANGS.items()):
        what = f"{role}{' and controller' * controls} {how}"
        if not re.search(faults, what):
            continue
        with running(what, settings, role == "leader", controls, libraries, config) as (cluster, victim, clients):
            since = time.monotonic()
            hit(victim)
            time.sleep(1)  # for the responses that were on their way
            expect_progress(check, f"{what}: the clients continue without the node", clients, guard)
            time.sleep(2)  # a client can stall again, when it asks the hung node for metadata
            expect_progress(check, f"{what}: they keep going", clients, guard)
            end = time.monotonic()
            heal(victim)
        for c in clients:
            pauses = c.pauses(since, end)
            rows.append((what, c.name, pauses))
            if TIMING and limits and kind == "rookery":
                check_pauses(check, f"{what}: {c.name}", pauses, limits[controls])
    assert rows, "no fault was selected"
    print_table(kind, rows)


@pytest.mark.time_limit(1800)
def test_follower(running, check, kind, faults="", libraries=LIBRARIES, config=""):
    """The node leads none of the clients' partitions. The clients have their default settings."""
    hang(running, check, kind, "follower", default_settings, (2, 2), faults, libraries, config)


@pytest.mark.time_limit(1800)
def test_leader(running, check, kind, faults="", libraries=LIBRARIES, config=""):
    """The node is a leader and the coordinator of the groups. The clients have the manual's settings."""
    hang(running, check, kind, "leader", manual_settings, (3, 4), faults, libraries, config)


@pytest.mark.long
@pytest.mark.time_limit(3600)
def test_leader_with_defaults(running, check, kind, faults="^leader (frozen|isolated)", libraries=LIBRARIES, config="", seconds=300):
    """Shows what the manual's settings gain. The producers only get idempotence, and time to deliver their records."""
    def settings(library):
        return [f"enable.idempotence=true delivery.timeout.ms={4 * seconds * 1000}", ""]
    hang(running, check, kind, "leader", settings, None, faults, libraries, config, seconds)


def repeat(running, check, kind, what, fault, durations, controls, changes, libraries, config):
    """Plays fault(victim, seconds) for each duration, and returns rows for the table.

    changes: by how much a leader epoch may rise on an idle machine. On any machine, it must not rise with every fault."""
    with running(what, manual_settings, True, controls, libraries, config) as (cluster, victim, clients):
        before, since = leader_epochs(victim), time.monotonic()
        for seconds in durations:
            fault(victim, seconds)
        expect_progress(check, f"{what}: the clients continue", clients)
        end = time.monotonic()
        assert cluster.in_sync(sorted({topic for topic, _ in before}))
        rise = max(epoch - before[partition] for partition, epoch in leader_epochs(victim).items())
        detail = f"{len(durations)} faults raised a leader epoch by at most {rise}"
        if kind == "rookery":
            check(f"{what}: leadership does not oscillate", rise <= (changes if TIMING else len(durations) // 2),
                  f"{detail}; {fencings(cluster)} fencings")
        else:
            print(f"# {what}: {detail}")
    return [(what, c.name, c.pauses(since, end)) for c in clients]


@pytest.mark.time_limit(1800)
def test_flapping_link(running, check, kind, libraries=LIBRARIES, config=""):
    """A leader's link fails for times around the one after which the node counts as hung. It loses its partitions once."""
    def flap(victim, seconds):
        victim.cut()
        time.sleep(seconds)
        victim.heal()
        time.sleep(2)

    print_table(kind, [row for controls in (False, True) for row in repeat(
        running, check, kind, f"leader{' and controller' * controls} with a flapping link", flap, [0.5, 1, 1.5, 2, 3] * 2, controls, 1,
        libraries, config)])


@pytest.mark.time_limit(1800)
def test_all_stalled(running, check, kind, libraries=LIBRARIES, config=""):
    """All nodes stop together, as on a paused virtual machine, and resume within 0.1 s. No node has failed."""
    def stall(victim, seconds):
        members = victim.cluster.members
        for m in members:
            m.pause()
        time.sleep(seconds)
        for m in random.sample(members, len(members)):
            m.resume()
            time.sleep(0.05)
        time.sleep(3)

    rows = repeat(running, check, kind, "all nodes stalled", stall, [1.5, 2, 3, 4, 5], False, 0, libraries, config)
    print_table(kind, rows)
    for what, library, pauses in rows if TIMING and kind == "rookery" else []:
        check_pauses(check, f"{what}: {library}", pauses, 5 + 3)


@pytest.fixture(scope="session")
def load_program():
    build = os.path.dirname(ROOKERY)
    if not os.path.exists(os.path.join(build, "tests/bench/load")):
        sh("make", "-s", "-C", build, "tests/bench/load")
    return os.path.join(build, "tests/bench/load")


def produce_at_full_speed(cluster, program, topics, seconds):
    """Returns the bytes that were acknowledged, and the output of each producer that failed. They follow no leader change."""
    leaders = {topic: cluster[partitions[0][1]] for topic, partitions in cluster.state(*topics).items()}
    producers = [subprocess.Popen(["timeout", str(seconds + GUARD), program, "produce", f"{leaders[topic].addr}:{BROKER}", topic, "conns=8",
                                   f"seconds={seconds}"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) for topic in topics]
    output = [p.communicate()[0].strip() for p in producers]
    return sum(int(n) for n in re.findall(r" bytes=(\d+)", " ".join(output))), [o or "timed out" for o, p in zip(output, producers) if p.returncode]


def disk_use(cluster):
    return int(subprocess.run(["du", "-sB1", cluster.folder], capture_output=True, text=True).stdout.split()[0])  # files vanish meanwhile


@pytest.mark.long
@pytest.mark.time_limit(24 * 3600)
def test_full_load(load_program, running, check, kind, minutes=30.0, libraries=LIBRARIES, config=""):
    """No node hangs, but the machine is overloaded: 16 KiB batches with three replicas at full speed, and two busy loops."""
    what, topics = "full load", [f"load-{n}" for n in range(6)]
    config += " log.initial.task.delay.ms=0 log.retention.check.interval.ms=1000 log.segment.delete.delay.ms=1000"
    with running(what, manual_settings, True, False, libraries, config) as (cluster, _, clients):
        for n, topic in enumerate(topics):
            assert cluster.create(topic, assigned=[replicas_from(n % 3 + 1)], segment_bytes=32 << 20, retention_bytes=64 << 20) == 0
        assert cluster.in_sync(topics)
        loops = [subprocess.Popen(["sh", "-c", "while :; do :; done"]) for _ in range(2)]
        since, total, errors, disk = time.monotonic(), 0, [], 0
        while time.monotonic() < since + 60 * minutes and disk < DISK_BYTES:
            before = fencings(cluster)
            acknowledged, failed = produce_at_full_speed(cluster, load_program, topics, 10)
            total, disk = total + acknowledged, max(disk, disk_use(cluster))
            errors += failed if fencings(cluster) == before else []  # after a fencing, only the ordinary clients count
        end = time.monotonic()
        for loop in loops:
            loop.kill()
        check(f"{what}: the load gets no error", total > 0 and not errors,
              "; ".join([f"{total / (end - since) / 1e6:.0f} MB/s for {end - since:.0f} s", *errors[:3]]))
        check(f"{what}: retention keeps the disk use below {DISK_BYTES / 1e9:.0f} GB", disk < DISK_BYTES, f"{disk / 1e9:.1f} GB")
        if kind == "rookery":
            check(f"{what}: at most one broker is fenced", fencings(cluster) <= 1, f"{fencings(cluster)} fencings")
    print_table(kind, [(what, c.name, c.pauses(since, end)) for c in clients])
