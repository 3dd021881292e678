"""Runs the operator's procedures in the manual, command by command, on nodes that are written to meanwhile.

The commands are the page's, run by bash. Only paths and the nodes' names are replaced, and systemctl, apt, ssh and runuser have
stand-ins. The old release is the last one in tests/compat/releases.
"""
import functools
import os
import re
import shutil
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import ROOKERY, ROOT, Cluster, Member, sh
from raw import batch
from remote import Remote
from sharing import rookery
from traffic import PROBE, Probe, check_probes, wait_acks
from upgrading import PREVIOUS
from waiting import until

pytestmark = pytest.mark.long
PATIENCE = 180


def chapters(file, first=None, after=None):
    """{title: its blocks, each a list of lines}, from the heading first up to the heading after."""
    with open(os.path.join(ROOT, file)) as f:
        parts = re.split(r"^##? (.*)\n", f.read(), flags=re.M)[1:]
    parts = parts[parts.index(first) if first else 0:parts.index(after) if after else None]
    return {title: [[x.strip() for x in b.strip().splitlines()] for b in re.findall(r"```(?:sh|properties)\n(.*?)```", text, re.S)]
            for title, text in zip(parts[::2], parts[1::2])}


page = {**chapters("README", "Check the cluster", "Documentation"), **chapters("doc/cluster.md", "Restart the cluster"),
        **chapters("doc/backup.md"), **chapters("doc/upgrade.md"), **chapters("doc/recovery.md")}
covered = {"New addresses for all controllers"}  # by test_client_health.py
used, variables = set(), {}  # of one case: the blocks that it has run, and their shell variables


def covers(*titles):
    """The case must run every block of these sections."""
    covered.update(titles)

    def decorate(case):
        @functools.wraps(case)
        def run(**fixtures):
            case(**fixtures)
            assert not [block for title in titles for block in page[title] if id(block) not in used], "blocks were not run"
        return run
    return decorate


def test_coverage(check):
    check.equal("every section with commands has a case", {title for title, blocks in page.items() if blocks} - covered, set())


@pytest.fixture
def nodes(namespace, scratch, check):
    return functools.partial(Nodes, scratch, check)


class Machine(Member):
    """A node with /etc/rookery, /var/lib/rookery and /backup below its folder, and what systemd and apt would do to it."""

    def __init__(self, *how):
        super().__init__(*how)
        self.program, self.fault, self.prefix = ROOKERY, [], []
        self.properties, self.data = self.folder + "/etc/rookery/server.properties", self.folder + "/var/lib/rookery/data"
        for x in "etc/rookery", "var/lib/rookery", "backup", "bin":
            os.makedirs(os.path.join(self.folder, x))
        os.symlink(ROOKERY, f"{self.folder}/bin/rookery")
        Remote.install(f"{self.folder}/bin")

    def command(self, *argv):
        return [self.program, *argv]

    def argv(self):
        return [*self.prefix, "env", *self.fault, f"NOTIFY_SOCKET={self.folder}/notify", self.program, "server", self.properties]

    def activate(self):
        """As systemd does with Type=notify."""
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
            s.bind(self.folder + "/notify"), s.settimeout(0.1)
            self.start()

            def told():
                try:
                    while b"READY=1" not in s.recv(4096):
                        pass
                    return True
                except TimeoutError:
                    return not self.runs()
            good = until(told, PATIENCE) and self.runs()
        os.remove(self.folder + "/notify")
        return good

    def stand_in(self, words):
        if words[1] == "is-active":
            return self.runs()
        if words[1] in ("stop", "disable", "restart", "install") and self.runs() and self.term() != len(self.fault):  # with a failed disk it ends with 1
            return False
        if words[0] == "apt":
            self.program = self.cluster.old_program if "./old/" in words[-1] else ROOKERY
        return words[1] in ("stop", "disable") or self.activate()

    def ours(self, line):
        line = re.sub(r"\bnode(\d|\$N)", self.cluster.net + r"\1", line).replace("runuser -u rookery -- ", "").replace(" rookery: ", " root: ").replace("-C / ", f"-C {self.folder} ")
        return re.sub(r"-C /$", f"-C {self.folder}", re.sub(r"(?<=[ =])(?=/(etc/rookery|var/lib/rookery|backup)\b)", self.folder, line))

    def shell(self, line):
        name = re.match(r"([A-Z]+)=", line)
        env = {**os.environ, **variables, "N": str(self.id), "PATH": f"{self.folder}/bin:{os.environ['PATH']}"}
        got = subprocess.run(self.inside("timeout", PATIENCE, "bash", "-e", "-o", "pipefail", "-c", self.ours(line) + (f"; echo -n ${name[1]}" if name else "")),
                             env=env, cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        if name:
            variables[name[1]] = got.stdout
        with open("session", "a") as f:
            f.write(f"node{self.id}# {line}\n{got.stdout}{got.stderr}\n")
        return got.returncode, got.stdout + got.stderr

    def types(self, block, may_fail=""):
        """The block's lines, one after the other: what each has printed."""
        used.add(id(block))
        told = []
        for whole in block:
            line, _, comment = (x.strip() for x in whole.partition("  # "))
            if line.split()[0] in ("systemctl", "apt"):
                code, said = (0, "") if self.stand_in(line.split()) else (1, self.words()[-600:])
            else:
                code, said = self.shell(line)
            if comment == "until it prints nothing" and not code and not until(lambda: self.shell(line) == (0, ""), PATIENCE):
                code, said = 1, self.shell(line)[1]
            assert not code or may_fail and may_fail in line, f"on node{self.id}: {line}: {said[-800:]}"
            told.append(said)
        return told

    def lose(self):
        self.kill()
        shutil.rmtree(self.data)


class Nodes(Cluster):
    """A cluster with a topic that is written to all the time, one that is not, and a group's offset."""
    member = Machine

    def __init__(self, folder, check, count=3, dynamic=True):
        super().__init__(folder, ["rookery"] * count, dynamic=dynamic)
        self.check, self.probes, self.gone = check, [], set()
        Remote(lambda host, words: next(m for m in self.members if m.addr == host).stand_in(words))

    def brokers(self):
        return [m for m in super().brokers() if m.id not in self.gone]

    def begin(self):
        self.format()
        assert self.start()
        return self.fill()

    def fill(self):
        copies = min(3, len(self.members))
        assert self.create(PROBE, 3, copies) == self.create("orders", 6, copies) == 0 and self.in_sync([PROBE, "orders"], copies)
        self.order(100)
        assert "NEW-OFFSET" in rookery(self, "consumer-groups", "--reset-offsets", "--group", "billing", "--topic", "orders:0", "--to-offset", "42", "--execute")
        self.probes = [Probe(self, self.check, i) for i in range(3)]
        for q in self.probes:
            q.start()
        self.goes_on()
        return self

    def leader(self, topic="orders"):
        return self[until(lambda: max([0] + [x[1] for x in self.state(topic).get(topic, []) if x[0] == 0 and x[1] > 0 and self[x[1]].runs()]))]

    def order(self, count):
        def taken():
            with self.leader().conn(60) as k:
                return k.produce("orders", batch([b"order"] * count))[0] == 0
        assert until(taken)

    def goes_on(self):
        assert wait_acks(self.probes, time.monotonic(), PATIENCE), f"writes are not acknowledged: {[q.errors for q in self.probes]}"

    def hush(self):
        for q in self.probes:
            q.stop.set(), q.join(30)

    def has_all(self, what, orders=100, copies=3):
        if any(q.is_alive() for q in self.probes):
            self.goes_on()
        self.hush()
        self.check(f"{what}: every partition has {copies} replicas in sync", self.in_sync([PROBE, "orders", "__consumer_offsets"], copies))
        check_probes(self, self.check, self.probes)
        with self.leader().conn(60) as k:
            found = len(k.read_all("orders"))
        offset = until(lambda: re.search(r"billing +orders +0 +(\d+)", rookery(self, "consumer-groups", "--describe", "--group", "billing")))
        self.check(f"{what}: older records and a group's offset are there", found == orders and offset and offset[1] == "42", f"{found} records")
        self.order(1)

    def roles(self):
        """{node: what it is in the quorum} of those that have caught up."""
        rows = [x.split() for x in rookery(self, "metadata-quorum", "describe", "--replication").splitlines()[1:]]
        return {int(x[0]): x[-1] for x in reversed(rows) if int(x[2]) > 0}  # a voter's lost disk stays below, as an observer

    def votes(self, what, *ids):
        self.check(f"{what}: the voters are {ids}", until(lambda: {i for i, role in self.roles().items() if role != "Observer"} == set(ids)))

    def holds(self, id):
        return sum(id in x[2] for parts in self.state(PROBE, "orders", "__consumer_offsets").values() for x in parts)

    def new(self, roles):
        m = self.add("rookery", roles)
        m.configure()
        return m


# --- README

@covers("Check the cluster")
def test_first_look(nodes, check):
    c = nodes().begin()
    c.hush()
    c[3].term()
    doctor, top, test = c[3].types(page["Check the cluster"][0], may_fail="--bootstrap-server")
    check("doctor and top name a node that is away, and -t finds nothing against a start", "brokers:" in doctor and "3 (down)" in top and "would start" in test)


# --- doc/backup.md

def restore(c, blocks):
    for block in blocks:
        for m in c.members:
            m.types(block)


@pytest.mark.parametrize("count", [1, 3])
@covers("Offline backup")
def test_cold(nodes, count):
    c, blocks = nodes(count), page["Offline backup"]
    c.lines += [f"{x}.replication.factor={count}" for x in ("default", "offsets.topic")] + [f"min.insync.replicas={min(count, 2)}"]
    c.begin().hush()
    restore(c, blocks[:2])
    assert c.whole()
    c.order(5)
    rookery(c, "topics", "--delete", "--topic", "orders")
    assert until(lambda: not c.state("orders")["orders"])
    restore(c, blocks[2:])
    c.has_all(f"a deleted topic, {count} restored", copies=count)


@covers("Backup without downtime")
def test_warm(nodes):
    c = nodes().begin()
    before = [dict(q.acked) for q in c.probes]
    c[1].types(page["Backup without downtime"][0])
    c.goes_on(), c.hush()
    for q, acked in zip(c.probes, before):
        q.acked = acked
    for m in c.members:
        m.lose()
    c[1].types(page["Offline backup"][2])
    rebuild(c, page["Lost quorum majority"])
    c.has_all("all is lost but one node's backup")


# --- doc/upgrade.md

@pytest.mark.time_limit(1500)
@covers("Rolling upgrade", "Downgrade", "Raise the feature levels")
def test_releases(nodes, check):
    c = nodes(dynamic=False)
    c.release, c.old_program = "4.0", PREVIOUS.program()
    for m in c.members:
        m.program = c.old_program
    c.begin()
    for title in "Rolling upgrade", "Downgrade", "Rolling upgrade":
        c[1].types(page[title][0])
        c.goes_on()
        check(f"{title}: all three run that release", {os.readlink(f"/proc/{m.server.pid}/exe") for m in c.members} == {os.path.realpath(c.old_program if title == "Downgrade" else ROOKERY)})
    assert until(lambda: not c[1].shell(page["Raise the feature levels"][0][1])[0])  # voters tell their versions seconds after an election
    c[1].types(page["Raise the feature levels"][0])
    check("the features are raised", until(lambda: re.search(r"metadata.version.*FinalizedVersionLevel: 4\.4", rookery(c, "features", "describe"))))
    c.has_all("upgraded, taken back and upgraded")


# --- doc/cluster.md

@covers("Prepare a new node", "Add a broker", "Retire a node")
def test_brokers(nodes, check):
    c = nodes().begin()
    m, file = c.add("rookery", "broker"), page["Prepare a new node"][0]
    used.add(id(file))
    with open(m.properties, "w") as f:
        f.write("".join(m.ours(x) + "\n" for x in file))
    m.types(page["Add a broker"][0])
    check("a fourth broker has replicas", until(lambda: c.holds(4)), f"{c.holds(4)}")
    c.goes_on()
    c[1].types(page["Retire a node"][0])
    c.gone.add(4)
    check("it is gone, and has none", until(lambda: not c.holds(4) and c.net + "4" not in rookery(c, "cluster", "list-endpoints", "--include-fenced-brokers")))
    c.has_all("a broker more, and less")


@covers("Convert a static quorum to a dynamic quorum", "Restart the cluster", "Add a controller")
def test_voters(nodes):
    c = nodes(dynamic=False).begin()
    raised, edit = page["Convert a static quorum to a dynamic quorum"]
    assert until(lambda: not c[1].shell(raised[0] + " --dry-run")[0])  # voters tell their versions seconds after an election
    c[1].types(raised)
    for m in c.members:
        m.types(edit)
    c[1].types(page["Restart the cluster"][0])
    c.dynamic = True
    for m in c.new("broker,controller"), c.new("controller"):
        m.types(page["Add a controller"][0])
    c.votes("a static quorum has become dynamic, and has grown", 1, 2, 3, 4, 5)
    (retire,) = page["Retire a node"][0]
    c[1].types([retire.replace("retire 4", "retire 5"), retire])
    c.gone.add(4)
    c.votes("it has shrunk", 1, 2, 3)
    c.has_all("voters more, and less")


@covers("Grow from one node to three")
def test_one_to_three(nodes):
    c, (restart, copies) = nodes(1), page["Grow from one node to three"]
    m, c.lines = c[1], []
    with open(os.path.join(ROOT, "pack/server.properties")) as f:
        first = "".join(m.ours(x) for x in f)
    with open(m.properties, "w") as f:
        f.write(first)
    sh(ROOKERY, "storage", "format", "--standalone", "-t", "AAAAAAAAAAAAAAAAAAAAAQ", "-c", m.properties)
    assert m.activate()
    sh(*m.inside(ROOKERY, "consumer-groups", "--bootstrap-server", "127.0.0.1:9092", "--describe", "--group", "billing"))  # makes the topic of offsets
    with open(m.properties, "w") as f:
        f.write(re.sub(r".*(replication.factor|min.isr)=1\n", "", first.replace("127.0.0.1", m.addr)))
    m.types(restart)
    c.fill()
    for n in c.new("broker,controller"), c.new("broker,controller"):
        n.types(page["Add a controller"][0])
    m.types(copies)
    c.votes("one has become three", 1, 2, 3)
    m.kill()
    c.goes_on()
    assert m.activate()
    c.has_all("and the first may be away")


# --- doc/recovery.md

@covers("Find out what is missing", "Failed disk")
def test_disk(nodes, check):
    c, (stop, anew) = nodes(), page["Failed disk"]
    m = c[3]
    m.extra = [f"log.dirs={m.data},{m.data}2"]
    c.lines.append("replica.lag.time.max.ms=3600000")  # nobody waits for that
    c.begin()
    m.term()
    m.fault = [f"ROOKERY_FAULT=write:eio:{m.data}2/{PROBE}-:after=20"]
    assert m.activate()
    assert until(m.errors), m.words()
    c.goes_on()
    check("a disk fails: its node and the writes go on, and the first look names its partitions", m.runs() and until(lambda: PROBE in c[1].types(page["Find out what is missing"][0])[2]))
    m.types(stop)
    m.fault = []
    shutil.rmtree(m.data + "2"), os.mkdir(m.data + "2")
    check("a start on the empty mount point says to mount it", not m.activate() and "mount it" in m.words())
    m.types(anew)
    c.goes_on()
    m.types(["systemctl stop rookery"])
    m.configure(f"log.dirs={m.data}")
    m.types(anew[2:])
    c.votes("a new disk, and one less", 1, 2, 3)
    c.has_all("a new disk, and one less")


def replace_node(nodes, dynamic):
    c, what = nodes(dynamic=dynamic).begin(), f"a new node in a {'dynamic' if dynamic else 'static'} quorum"
    c[3].lose()
    c.goes_on()
    (replace,) = page["Lost node"]
    steps = re.findall(r"^ +((?:runuser|systemctl) .*)", c[1].shell(replace[0] + " --dry-run")[1], re.M)
    with ThreadPoolExecutor() as pool:
        replacing = pool.submit(c[1].types, replace)
        c[3].types(steps)
        assert "Node 3 is complete" in replacing.result()[0]
    c[2].kill()
    c.goes_on()
    assert c[2].activate()
    c.votes(what, 1, 2, 3)
    c.has_all(what)


@covers("Lost node")
def test_lost_dynamic_voter(nodes):
    replace_node(nodes, True)


def test_lost_static_voter(nodes):
    replace_node(nodes, False)


def test_not_replaced(nodes, check):
    c = nodes()
    c.new("broker")
    c.begin()[4].lose()
    c.gone.add(4)
    had = c.holds(4)
    c[1].types(page["Retire a node"][0])
    check("a lost broker's replicas go to the others", had and until(lambda: not c.holds(4)))
    c.has_all("it is not replaced")


@covers("All in-sync replicas lost")
def test_last_replica(nodes, check):
    c, (elect, alone) = nodes(), page["All in-sync replicas lost"]
    c.new("broker"), c.new("broker")
    c.format()
    assert c.start() and c.create("orders", -1, -1, [[4, 5, 1]]) == 0 and c.in_sync(["orders"])
    c.order(100)
    c[1].term()
    c.order(7)
    c[4].lose(), c[5].lose()
    assert c[1].activate()
    check("the first look names the partition", until(lambda: "orders" in c[1].types(page["Find out what is missing"][0])[1]))
    c[1].types(elect), c[1].types(alone)
    c.order(1)
    with c[1].conn() as k:
        check("a replica that was behind leads with what it had, and takes records", len(k.read_all("orders")) == 101)


@covers("Records that a replica set aside")
def test_set_aside(nodes, check):
    c, (look, restore) = nodes(), page["Records that a replica set aside"]
    c.new("broker")
    c.format()
    assert c.start() and c.create("orders", -1, -1, [[3, 4]], min_insync_replicas=1) == 0 and c.in_sync(["orders"], 2)
    c.order(100)
    c[4].term()
    c.order(7)
    c[3].term()
    assert c[4].activate()
    c[1].types(page["All in-sync replicas lost"][0])
    assert c[3].activate() and c.in_sync(["orders"], 2)
    check("dump-log shows the records that an unclean election removed", c[3].types(look)[0].count("payload: order") == 7)
    check("a consumer reads them from a new topic", c[3].types(restore)[-1].splitlines().count("order") == 7)


@covers("A replica cannot be written")
def test_unwritable(nodes, check):
    c = nodes().begin()
    m = c[3]
    m.term()
    # Without this capability, the node cannot use another user's files although it runs as root.
    m.prefix = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
    sh("chown", "-R", "65534", m.data + "/orders-0"), os.chmod(m.data + "/orders-0", 0o700)
    assert m.activate()
    check("the broker names a replica that it cannot write", until(lambda: "The replica orders-0 is offline on this broker" in m.words()))
    c.goes_on()
    m.term()
    m.types(page["A replica cannot be written"][0])
    c.has_all("the ownership is repaired")


@covers("Missing segments")
def test_missing_segments(nodes, check):
    c = nodes(1)
    m = c[1]
    c.format()
    assert c.start() and c.create("orders", 1, 1, internal_segment_bytes=100) == 0
    for _ in range(3):
        c.order(1)
    m.term()
    os.remove(f"{m.data}/orders-0/{0:020}.log")
    assert m.activate()
    check("the broker names a missing segment", until(lambda: f"orders-0 is incomplete: {0:020}.log" in m.words()))
    m.term()
    m.types(page["Missing segments"][0])
    assert m.activate()
    c.order(1)
    with m.conn() as k:
        check("the only replica goes on with the other records", [x[0] for x in k.read_all("orders", offset=1)] == [1, 2, 3])


def rebuild(c, steps):
    c[1].types(steps[0])
    for m in c.members[3:]:
        m.term()
        shutil.rmtree(m.data + "/__cluster_metadata-0")
    c[2].roles = "controller"
    c[2].configure()
    c[2].types(steps[1])
    for m in c.members[3:]:
        m.start()
    c[1].types(steps[2])
    c[3].types(steps[1])
    c[2].roles = "broker,controller"
    c[2].configure()
    c[2].types(steps[3])
    c.votes("the quorum is built again", 1, 2, 3)


@pytest.mark.parametrize("dynamic", [True, False], ids=["dynamic", "static"])
@covers("Lost quorum majority")
def test_majority(nodes, dynamic):
    c = nodes(dynamic=dynamic).begin()
    c.new("broker")
    c.format(c[4])
    assert c[4].activate()
    c[2].lose(), c[3].lose()
    c.hush()
    rebuild(c, page["Lost quorum majority"])
    c.has_all(f"two of three {'dynamic' if dynamic else 'static'} voters are lost")


@covers("Lost site")
def test_site(nodes, check):
    c, (before, after) = nodes(), page["Lost site"]
    for m in c.members:
        m.extra = [f"broker.rack=site{m.id}"]
    c.begin()
    c[1].types(before)
    c[3].cut()
    assert until(lambda: c[1].types(page["Find out what is missing"][0], may_fail="rookery ")[2].count("Isr: ") >= 9)
    c.goes_on()
    c[3].heal()
    c[1].types(after)
    check("a site was cut off, and leads again", until(lambda: all(x[1] == x[2][0] for x in c.state("orders")["orders"])))
    c.has_all("a site was away")
