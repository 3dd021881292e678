"""rookery cluster replace, retire and restart, in clusters from `security init` while librdkafka writes to them.

Each job is killed half-way and run again. The last cases cover drain, can-stop and the doctor's advice in plain clusters.
"""
import json
import os
import re
import shutil
import signal
import socket
import threading
import time
from pathlib import Path

import confluent_kafka  # noqa: F401  (installs it for stream.py)
import pytest

import ways
from cluster import CLUSTER, Cluster, Member
from command import background, rookery, tool
from remote import Remote
from traffic import TOPIC, Load
from waiting import until

RESTART, STOP = (f"""--exec 'ssh "root@$NODE_HOST" {verb} "$NODE_ID"'""" for verb in ("restart", "stop"))
MAINTENANCE = "rookery.maintenance.until.ms"
COMBINED, SEPARATE = {4: "broker"}, {1: "controller", 2: "controller", 3: "controller", 4: "broker", 5: "broker", 6: "broker"}


class Secured(Member):
    """The files of `security init`, with the roles and the quorum of the case."""

    def configure(self, *extra):
        self.extra = list(extra) or self.extra
        listeners = [f"CLIENTS://{self.addr}:9092", f"NODES://{self.addr}:9094"] * self.broker() + [f"CONTROLLER://{self.addr}:9093"] * self.controller()
        generated = Path(f"secure/{self.addr}").absolute()
        lines = [x for x in (generated / "server.properties").read_text().splitlines() if not x.startswith("controller.quorum")]
        lines += [f"process.roles={self.roles}", f"listeners={','.join(listeners)}", f"advertised.listeners={','.join(listeners)}", f"log.dirs={self.data}",
                  f"ssl.keystore.location={generated}/node.pem", f"ssl.truststore.location={generated}/ca.pem"]
        Path(self.properties).write_text("\n".join([*lines, *self.cluster.quorum_lines(), *self.cluster.lines, *self.extra]) + "\n")

    def format(self, *how):
        super().format(*how, "--add-scram", f"SCRAM-SHA-512=[name=admin,password={self.cluster.password}]")


class Site(Cluster):
    member = Secured

    def __init__(self, folder, check, count, roles, dynamic=True, racks="", lines=()):
        super().__init__(folder, ["rookery"] * count, roles, dynamic, lines, flat=True)
        rookery("security init secure --hosts", ",".join(m.addr for m in self.members)).require()
        self.password = re.search("^admin.password=(.*)", Path("secure/cluster.properties").read_text(), re.M)[1]
        ca = os.path.abspath("secure/ca.pem")
        ways.tell(os.path.abspath("ways.json"), {9093: {"ca": ca, "key": os.path.abspath("secure/127.0.0.1/node.pem")}, 9092: {
            "ca": ca, "login": ["SCRAM-SHA-512", "admin", self.password], "librdkafka": {
                "security.protocol": "SASL_SSL", "ssl.ca.location": ca, "sasl.mechanism": "SCRAM-SHA-512",
                "sasl.username": "admin", "sasl.password": self.password}}})
        for m, rack in zip(self.members, racks):
            m.extra = [f"broker.rack={rack}"]
        self.check, self.gone, self.asked, self.before_each = check, set(), [], lambda m: True
        os.mkdir("bin"), Remote.install("bin"), Remote(self.carry_out)
        os.environ["PATH"] = f"{os.path.abspath('bin')}:{os.environ['PATH']}"
        self.format()
        assert self.start() and self.create(TOPIC, 6) == 0 and self.in_sync([TOPIC])
        self.connect = f"-b {self.brokers()[0].addr}:9092 --command-config secure/admin/client.properties"  # one address must be enough
        self.load = Load(self, check, 6, 1, 200, 1)
        assert until(self.load.started)

    def brokers(self):
        return [m for m in super().brokers() if m.id not in self.gone]

    def carry_out(self, host, words):
        m = self[int(words[1])]
        self.asked.append(m.id)
        if m.addr != host or not self.before_each(m):
            return False
        m.term()
        return words[0] == "stop" or m.start()

    def run(self, line):
        return rookery(f"{line} {self.connect}", timeout=400)

    def begin(self, line, text):
        """Starts a job, and returns its process once it has printed the text."""
        job = background("job.log", f"{line} {self.connect}")
        assert until(lambda: text in Path("job.log").read_text() or job.poll() is not None) and text in Path("job.log").read_text(), Path("job.log").read_text()
        return job

    def quorum(self):
        got = until(lambda: (got := self.run("metadata-quorum describe --json")).status == 0 and got)
        return json.loads(got.out)

    def voter_ids(self):
        return sorted(v["id"] for v in self.quorum()["voters"])

    def maintenance(self):
        found = re.search(rf"^ *{MAINTENANCE}=(\d+)", self.run("configs --describe --broker-defaults").require().out, re.M)
        return found and int(found[1])

    def holds(self, id):
        return sum(id in replicas for _, _, replicas, _ in self.state(TOPIC)[TOPIC])

    def preferred_lead(self):
        return until(lambda: all(leader == replicas[0] for _, leader, replicas, _ in self.state(TOPIC)[TOPIC]), 30)

    def wipe(self, m):
        m.kill()
        shutil.rmtree(m.data)

    def start_empty(self, m):
        rookery(f"storage format --cluster-id={CLUSTER} --no-initial-controllers -c", m.properties).require()
        m.start()

    def has_every_record(self):
        self.load.finish()
        self.load.check()


@pytest.fixture
def site(namespace, scratch, check):
    return lambda *how, **options: Site(scratch, check, *how, **options)


def kill(job):
    job.kill()
    job.wait()


# --- replace

@pytest.mark.parametrize("roles, dynamic", [({}, True), pytest.param({}, False, marks=pytest.mark.long), pytest.param(SEPARATE, True, marks=pytest.mark.long),
                                            pytest.param(SEPARATE, False, marks=pytest.mark.long)], ids=["dynamic", "static", "separate", "separate_static"])
def test_replace(site, check, roles, dynamic):
    c = site(len(roles) or 3, roles, dynamic)
    lost = c[3]
    check.says("a healthy node needs nothing", c.run("cluster replace 3"), 0, "Node 3 is complete")
    check.says("an unknown node is refused", c.run("cluster replace 9"), 1, "there is no node 9")
    c.wipe(lost)
    check("the doctor names the command", until(lambda: "rookery cluster replace 3 " in c.run("cluster doctor --sample 0 --only brokers,quorum").out))
    check.says("--dry-run shows how to format the node", c.run("cluster replace 3 --dry-run"), 0, f"--cluster-id={CLUSTER} --no-initial-controllers")
    check.says("--timeout ends the wait", c.run("cluster replace 3 --timeout 1"), 1, "has not joined yet")
    kill(c.begin("cluster replace 3", "Plan"))
    c.start_empty(lost)
    if dynamic:
        check("the doctor has a fix for the observer", until(lambda: "fix: rookery cluster replace 3 " in c.run("cluster doctor --sample 0 --only quorum").out))
        # The state in which a job is killed between its two requests.
        old = next(v["directory_id"] for v in c.quorum()["voters"] if v["id"] == 3)
        c.run(f"metadata-quorum remove-controller --controller-id 3 --controller-directory-id={old}").require()
    check.says("the job continues", c.run("cluster replace 3"), 0, "Node 3 is complete", "is a voter")
    check("the preferred leaders lead", c.preferred_lead())
    check("the quorum and the ISRs are whole", c.voter_ids() == [1, 2, 3] and c.in_sync([TOPIC], seconds=10))

    second = c[1] if c.active().id != 2 else c[2]  # the quorum now needs the new voter
    c.connect = c.connect.replace(c[1].addr, c[3].addr)
    c.wipe(second)
    job = c.begin(f"cluster replace {second.id}", "Plan")
    c.start_empty(second)
    check("a second voter is replaced in one run", job.wait(200) == 0 and c.voter_ids() == [1, 2, 3], Path("job.log").read_text())
    if roles:
        c.wipe(c[6])
        job = c.begin("cluster replace 6", "Plan")
        c.start_empty(c[6])
        check("a broker is replaced, and gets no vote", job.wait(200) == 0 and c.voter_ids() == [1, 2, 3] and c.in_sync([TOPIC], seconds=10))
    c.has_every_record()


def test_last_copy(site, check):
    c = site(4, COMBINED)
    assert c.create("lone", -1, -1, [[4]]) == 0 and c.in_sync(["lone"], 1)
    c.wipe(c[4])
    check.says("replace refuses to give up the only copy", c.run("cluster replace 4"), 1, "such as lone-0", "--accept-loss")
    assert until(lambda: c.state("lone")["lone"][0][1] < 0)
    had = c.holds(4)
    check.says("so does retire", c.run("cluster retire 4 --sample 0"), 1, "have no leader")
    check.equal("it has moved nothing", c.holds(4), had)
    job = c.begin("cluster replace 4 --accept-loss", "Plan")
    c.start_empty(c[4])
    check("--accept-loss goes on", job.wait(200) == 0, Path("job.log").read_text())
    c.has_every_record()


@pytest.mark.long
def test_with_automatic_moves(site, check):
    c = site(5, {4: "broker", 5: "broker"}, lines=["rookery.repair.delay.ms=2000", "rookery.balance.enable=true"])
    c.wipe(c[3])
    job = c.begin("cluster replace 3", "Plan")
    assert until(lambda: not c.holds(3))
    c.format(c[3])  # as format.sh would, with the lost voter's directory ID
    c[3].start()
    check("a node is replaced after its replicas were repaired", job.wait(200) == 0 and c.voter_ids() == [1, 2, 3], Path("job.log").read_text())
    check("balancing gives it replicas", until(lambda: c.holds(3)))
    check.says("the cluster restarts meanwhile", c.run(f"cluster restart {RESTART}"), 0, "Restarted 5 nodes")
    c.wipe(c[5])
    c.gone.add(5)
    check.says("a lost broker retires while it is repaired", c.run("cluster retire 5 --sample 0"), 0, "is retired")
    check("every partition has three replicas", until(lambda: not c.holds(5)) and c.in_sync([TOPIC]))
    c.has_every_record()


def test_hidden_topic(site, check):
    """A job must not conclude from the topics that it may see that a broker is empty."""
    c = site(4, COMBINED)
    c.run("configs --alter --entity-type users --entity-name eve --add-config SCRAM-SHA-512=[password=secret]").require()
    c.run("acls --add --allow-principal User:eve --cluster --operation All").require()
    Path("eve").write_text(Path("secure/admin/client.properties").read_text().replace('"admin"', '"eve"').replace(c.password, "secret"))
    for line in "retire 4", "replace 4", "restart --exec true":
        got = until(lambda line=line: (got := rookery(f"cluster {line} -b {c[1].addr}:9092 --command-config eve")).has(1, "on all topics") and got, 30, 0.5)
        check(f"{line} names the missing permissions", got and "Plan" not in got.out)
    c.has_every_record()


# --- retire

def test_retire(site, check):
    c = site(5, {5: "broker"}, lines=["rookery.balance.enable=true"])
    leaving = c.active()
    c.connect = c.connect.replace(c[1].addr, leaving.addr)
    line, had = f"cluster retire {leaving.id} --sample 0", c.holds(leaving.id)
    check.says("--dry-run shows the plan", c.run(line + " --dry-run"), 0, "which leaves 3 voters", "go to other brokers")
    check("and changes nothing", had and c.holds(leaving.id) and len(c.voter_ids()) == 4)
    kill(c.begin(line + " --throttle 1M", "partitions moved"))
    kill(c.begin(line + " --throttle 1M", "systemctl disable --now rookery"))
    check("it asks for the stop when the node has no replicas and no vote", not c.holds(leaving.id) and leaving.id not in c.voter_ids())
    check.says("the job continues", c.run(f"{line} {STOP}"), 0, f"Node {leaving.id} is retired")
    c.gone.add(leaving.id)
    c.connect = c.connect.replace(leaving.addr, c[5].addr)
    check("the node is stopped and unregistered", not leaving.runs() and until(lambda: leaving.addr not in c.run("cluster list-endpoints --include-fenced-brokers").out))
    check("no throttle is left", "throttled" not in c.run("configs --describe --entity-type topics").out)
    check.says("a further run has nothing to do", c.run(line), 0)

    down, other = [m for m in c.members[:4] if m is not leaving][:2]
    down.kill()
    check.says("the quorum is not given up", c.run(f"cluster retire {other.id}"), 1, f"voter {down.id} is down", f"cluster replace {down.id}")
    check.says("a lost voter can retire", c.run(f"cluster retire {down.id} --sample 0"), 0, "survives no failure", "is retired")
    c.gone.add(down.id)
    check("the preferred leaders lead", c.preferred_lead())
    check.says("the replication factor is not given up", c.run("cluster retire 5 --sample 0"), 1, "too few brokers would remain")
    check("that refusal has cordoned nothing", c.create("wide", 1, 3) == 0)

    shutil.rmtree(leaving.data)
    leaving.roles = "broker"
    leaving.configure()
    c.start_empty(leaving)
    c.gone.remove(leaving.id)
    assert c.whole()
    c.run("cluster balance --sample 0")  # the controller's own balancing may be first
    check("a new broker with a retired ID gets its share", until(lambda: c.holds(leaving.id)))
    c.has_every_record()


@pytest.mark.long
@pytest.mark.parametrize("dynamic", [True, False], ids=["dynamic", "static"])
def test_retire_controller(site, check, dynamic):
    c = site(6, SEPARATE, dynamic)
    active = c.active()
    got = c.run(f"cluster retire {active.id} {STOP}")
    if dynamic:
        check.says("the active controller retires", got, 0, "is retired")
        check("it is stopped, and no voter", not active.runs() and active.id not in c.voter_ids())
    else:
        check.says("a static quorum is refused", got, 1, "Convert a static quorum")
    c.has_every_record()


# --- restart

def test_restart(site, check):
    c = site(3, {})
    line, pids, active = f"cluster restart {RESTART}", [m.server.pid for m in c.members], c.active().id
    check.says("--dry-run shows the order", c.run(line + " --dry-run"), 0, f"3. Restart node {active} ({c[active].addr}), the active controller.")
    check("a command that restarts nothing is noticed",  # on a busy machine, an earlier step can take the 2 s
          until(lambda: c.run("cluster restart --exec true --timeout 2").has(1, "still runs its former process")))
    check.says("a command that fails ends the job", c.run("cluster restart --exec 'exit 7'"), 1, "exited with status 7")
    check("nothing has changed", not c.asked and [m.server.pid for m in c.members] == pids and until(lambda: c.maintenance() is None))

    c.run(f"configs --alter --broker-defaults --add-config {MAINTENANCE}=12345").require()
    assert until(lambda: c.maintenance() == 12345)
    seen, release = [], threading.Event()

    def before_each(m):
        seen.append((c.in_sync([TOPIC], seconds=5), c.maintenance() > time.time() * 1000))
        return len(c.asked) != 2 or release.wait(120)
    c.before_each = before_each
    job = c.begin(line, "is back")
    assert until(lambda: len(seen) == 2)
    check.says("a second job is refused", c.run(line), 1, "another restart")
    kill(job)
    second = c[c.asked[1]]
    release.set()
    assert until(lambda: second.server.pid not in pids) and c.whole()
    check.says("the job continues", c.run(line), 0, f"Node {second.id} has already restarted", "Restarted 3 nodes")
    check("each node has restarted once, and the active controller last", sorted(c.asked) == [1, 2, 3] and c.asked[-1] == active, c.asked)
    check.equal("before each, everything was in sync and maintenance was announced", seen, [(True, True)] * 3)
    check("the preferred leaders lead", c.preferred_lead())
    check("the former value is back, and the file is gone", until(lambda: c.maintenance() == 12345) and not list(Path().glob("restart-*")))

    job = c.begin("cluster restart --nodes 1 --exec 'sleep 5'", "Restarting")
    job.send_signal(signal.SIGTERM)
    check("a signal also restores it", job.wait(60) == 1 and until(lambda: c.maintenance() == 12345))
    c.before_each = lambda m: True
    c[2].kill()
    check.says("a node that is down comes first", c.run(line + " --nodes 1,2"), 0, f"1. Restart node 2 ({c[2].addr}), which is down")
    c.has_every_record()


@pytest.mark.long
@pytest.mark.parametrize("dynamic", [True, False], ids=["dynamic", "static"])
def test_restart_separate(site, check, dynamic):
    c = site(6, SEPARATE, dynamic)
    active = c.active().id
    check.says("can-stop knows controllers", c.run("cluster can-stop 1 --wait"), 0, "Controller 1 can be stopped")
    check.says("brokers and controllers restart", c.run(f"cluster restart {RESTART}"), 0, "Restarted 6 nodes")
    check.equal("the order", c.asked, [4, 5, 6, *sorted({1, 2, 3} - {active}), active])
    c.has_every_record()


@pytest.mark.long
def test_restart_racks(site, check):
    c = site(6, {4: "broker", 5: "broker", 6: "broker"}, racks="abcabc")
    x, y = sorted({1, 2, 3} - {(active := c.active().id)})
    assert c.create("crowded", -1, -1, [[x, x + 3, y]]) == 0 and c.in_sync(["crowded"])
    got = c.run(f"cluster restart {RESTART}")
    check.says("the cluster restarts", got, 0)
    sets = [[int(id) for id in re.findall(r"node (\d)", line)] for line in got.out.splitlines() if line.startswith("Restarting")]
    check.equal("a rack restarts together, unless a partition has two replicas in it", sets, [[x], [x + 3], [y, y + 3], [active + 3], [active]])
    c.has_every_record()


@pytest.mark.long
def test_kafka(kafka_libs, start_cluster, check):
    """Kafka tells no incarnations, and does not know the maintenance key."""
    c = start_cluster(["kafka"] * 2, roles={1: "controller", 2: "broker"}, flat=True)
    os.mkdir("bin"), Remote.install("bin"), Remote(lambda host, words: (c[int(words[1])].term(), c[int(words[1])].start()))
    os.environ["PATH"] = f"{os.path.abspath('bin')}:{os.environ['PATH']}"
    assert c.create("orders", 1, 1) == 0
    check.says("a command that restarts nothing is noticed", tool(c, "cluster restart --accept-downtime --exec true --timeout 3"), 1, "former process")
    check.says("Kafka's nodes restart", tool(c, f"cluster restart --accept-downtime {RESTART}", timeout=400), 0, "Restarted 2 nodes")
    check("the key is not left behind", MAINTENANCE not in tool(c, "configs --describe --broker-defaults").require().out)


def test_starting_broker(start_cluster, check):
    """The doctor must not blame the address of a broker that has begun to listen since its first attempt."""
    c = start_cluster(roles={2: "broker", 3: "broker"}, flat=True)
    c[1].pause()  # so that nobody fences the broker
    c[3].kill()
    Path("patient").write_text("request.timeout.ms=30000\n")
    doctor = background("doctor.log", f"cluster doctor -b {c[2].addr}:9092 --sample 0 --only brokers --command-config patient")
    with socket.socket() as stand_in:
        stand_in.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        stand_in.bind((c[3].addr, 9092))
        time.sleep(2)  # for the first attempt; if that comes later, the case only proves less
        stand_in.listen(), stand_in.settimeout(25)
        check("it connects again", stand_in.accept())
    kill(doctor)


# --- can-stop and drain

def test_two_replicas(start_cluster, check):
    c = start_cluster(flat=True)
    assert c.create("pair", -1, -1, [[1, 2]]) == 0 and c.in_sync(["pair"], 2)
    got = tool(c, "cluster can-stop 1 --wait")
    check.says("can-stop --wait ends with the cure", got, 1, "Waiting does not help", "min.insync.replicas=1")
    check.says("restart refuses before it runs anything", tool(c, "cluster restart --exec 'touch ran'"), 1, "balance --min-replicas 3")
    check("nothing ran", not os.path.exists("ran"))
    rookery(re.search("rookery (cluster balance .*)", got.out)[1], "--sample", 0).require()
    check.says("after the cure, the node can stop", tool(c, "cluster can-stop 1 --wait"), 0)
    c[2].term()
    check.says("it waits for a replica that can return", tool(c, "cluster can-stop 1 --wait --timeout 1"), 1, "Waiting: ", "start the nodes that are missing")
    c[2].start()
    check.says("and ends when that is back", tool(c, "cluster can-stop 1 --wait"), 0)


@pytest.mark.parametrize("state", ["unregistered", "cordoned"])
def test_rejected_brokers(start_cluster, check, state):
    """Two lost brokers share a partition, and the controller accepts no assignment that names either."""
    c = start_cluster(["rookery"] * 5, roles=dict.fromkeys(range(2, 6), "broker"), flat=True)
    at = f"-b {c[1].addr}:9092"
    assert c.create("shared", -1, -1, [[1, 4, 5]]) == c.create("wide", -1, -1, [[1, 2, 4, 5]]) == 0 and c.in_sync(["shared", "wide"])
    for m in c[4], c[5]:
        if state == "cordoned":
            rookery(f"configs {at} --alter --broker {m.id} --add-config cordoned.log.dirs=*").require()
            assert until(lambda m=m: re.search(rf"roker {m.id}\b.* cordoned", c[1].words()))
        m.term()
        if state == "unregistered":
            rookery(f"cluster unregister {at} --id {m.id}").require()
    assert until(lambda: rookery(f"cluster list-endpoints {at}").out.count("unfenced") == 3)
    step = re.search("or: rookery (cluster drain 4 .*?)  #", rookery(f"cluster doctor {at} --sample 0 --only brokers").out)[1]
    check.says("a partition without enough brokers is explained", rookery(step, "--sample", 0), 1, "1 of its partitions", "Add or uncordon a broker")
    check("the other one has three replicas in sync", until(lambda: sorted(c.state("shared")["shared"][0][3]) == [1, 2, 3]))
