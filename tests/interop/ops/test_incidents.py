"""What an operator sees during an outage of three nodes, and afterwards.

Each case checks the log, /health/ready, /health/cluster, the doctor, `rookery top --once` and the web console in headless
Chromium. ROOKERY_TIMING=1 also checks the commands' times. With PAGE_SHOTS=FOLDER, screenshots are saved there.
"""
import os
import time

import pytest

import ways
from browser import Browser
from cluster import BROKER, sh
from incidents_site import TOPIC, Site, advertise

NO_LEADER = "no leader of the metadata quorum is known: 1 of 3 voters is reachable"
NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT, KAFKA_STORAGE_ERROR = 6, 7, 56


@pytest.fixture
def site(request, namespace, scratch, check):
    roles = {1: "broker", 2: "controller", 3: "controller"} if request.node.name == "test_controllers" else None
    site = Site(os.path.join(scratch, request.node.name.removeprefix("test_")), check, Browser(scratch),
                flat=request.node.name != "test_partition", roles=roles)
    yield site
    site.close()
    site.browser.close()


def test_quorum(site):
    """Two of the three voters are killed."""
    site.start()
    survivor, *others = site.nodes.members
    site.watch(survivor)
    killed_ms = time.time() * 1000
    for m in others:
        m.kill()
    site.logs(survivor, "The metadata quorum has no leader: 1 of 3 voters is reachable")
    site.doctor(r"quorum: The metadata quorum has no leader: 1 of 3 voters is reachable\.")
    site.top("The metadata quorum has no leader")
    site.not_ready(survivor, NO_LEADER + ".*suspended")
    codes = [survivor.produce(partition) for partition in range(3)]
    site.report.check("every write fails", codes == [NOT_LEADER_OR_FOLLOWER] * 3, str(codes))
    got = site.cluster(survivor, 503, status="unavailable", quorum__leader=None, metadata__stale=True,
                       quorum__voters=[{"id": i, "reachable": i == 1} for i in (1, 2, 3)])
    since_s = (got["metadata"]["stale_since_ms"] - killed_ms) / 1000
    site.report.check("the metadata is stale since the outage began", -5 < since_s < 10, f"{since_s:+.1f} s")
    site.console_is_stale()
    for m in others:
        m.start()
    site.logs(survivor, "The metadata quorum has a leader again")
    site.recovered()


def test_controllers(site):
    """Node 1 is a broker, and nodes 2 and 3 are the controllers."""
    broker, survivor, victim = site.nodes.members
    site.nodes.format()
    assert site.nodes.start() and site.nodes.create(TOPIC, assigned=[[1]] * 3, min_insync_replicas=1) == 0
    site.healthy("before")
    victim.kill()
    site.not_ready(survivor, "no leader of the metadata quorum is known: 1 of 2 voters is reachable")
    site.logs(broker, "No controller has responded")
    site.ready(broker)
    site.report.check("the broker accepts writes", broker.produce(0) == 0)
    for m in broker, survivor:
        site.cluster(m, 503, quorum__leader=None, metadata__stale=True, partitions__total=3,
                     quorum__voters=[{"id": 2, "reachable": True}, {"id": 3, "reachable": False}])
    site.doctor(r"quorum: The metadata quorum has no leader: 1 of 2 voters is reachable\.")
    victim.start()
    site.healthy("afterwards")


def test_full(site):
    """The disk of a node is full."""
    site.start()
    first, second, victim = site.nodes.members
    site.watch(first)
    ballast, partition = os.path.join(victim.disk, "ballast"), site.led_by(victim)
    space = os.statvfs(victim.disk)
    sh("fallocate", "-l", space.f_bavail * space.f_frsize, ballast)
    site.expect("writes fail", lambda: victim.produce(partition), lambda code: code == KAFKA_STORAGE_ERROR)
    site.logs(victim, f"The disk of log directory {victim.data} is full")
    site.not_ready(victim, f"the disk of {victim.data} is full")
    site.ready(first, second)
    site.cluster(victim, 200, status="degraded", node__ready=False, metadata__stale=False)
    site.doctor(r"disks: .*(broker|node) 3.* is full")
    site.top("is full")
    site.console_blames(victim, "is full")
    os.unlink(ballast)
    site.recovered()
    site.logs(victim, f"Log directory {victim.data} accepts writes again")


def test_hung(site):
    """The fsyncs of a node do not return."""
    site.start()
    first, second, victim = site.nodes.members
    site.watch(first)
    partition = site.led_by(victim)
    open(victim.hang, "w").close()
    site.expect("writes time out", lambda: victim.produce(partition, 500), lambda code: code == REQUEST_TIMED_OUT)
    site.logs(victim, f"Slow disk: an fsync of {victim.data}/")
    site.not_ready(victim, f"the disk does not respond: an fsync of {victim.data}/")
    site.ready(first, second)
    site.cluster(victim, 200, status="degraded", node__ready=False, metadata__stale=False)
    site.doctor(r"disks: .*(broker|node) 3.*fsync")
    site.top("fsync")
    site.console_blames(victim, "fsync")
    os.unlink(victim.hang)
    site.recovered()
    site.logs(victim, "Slow disk: the fsync of .* completed")


def test_partition(site):
    """A node is cut off from the other nodes, but not from clients."""
    site.start()
    first, second, victim = site.nodes.members
    site.watch(victim)
    victim.cut_peers()
    site.logs(victim, "The metadata quorum has no leader: 1 of 3 voters is reachable from this node")
    site.logs(first, "Broker 3 is fenced")
    site.not_ready(victim, NO_LEADER + ".*suspended")
    site.ready(first, second)
    site.cluster(victim, 503, status="unavailable", quorum__leader=None, metadata__stale=True)
    site.cluster(first, 200, status="degraded", metadata__stale=False, brokers__fenced_ids=[3],
                 partitions={"total": 3, "offline": 0, "under_replicated": 3, "under_min_isr": 0, "under_min_racks": 0})
    site.doctor(r"brokers: broker 3 responds to clients, but cannot reach the active controller")
    site.top(r"broker 3\b.*(cannot reach|fenced)")
    site.console_is_stale()
    victim.heal()
    site.logs(victim, "Reconnected to the active controller")
    site.recovered()


class Authority:
    """A certificate authority whose certificates can expire at any second."""

    def __init__(self, folder):
        self.folder, self.certificate = folder, os.path.join(folder, "ca.pem")
        os.makedirs(folder)
        with open(os.path.join(folder, "ca.conf"), "w") as f:
            f.write("[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\n"
                    "unique_subject=no\ncopy_extensions=copy\npolicy=names\n[names]\ncommonName=supplied\n")
        open(os.path.join(folder, "index"), "w").close()
        self.request("ca.key", "ca.pem", "/CN=authority", "-x509", "-days", 3650, "-addext", "keyUsage=keyCertSign")

    def request(self, key, out, subject, *more):
        sh("openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", key,
           "-out", out, "-subj", subject, *more, cwd=self.folder)

    def issue(self, m, seconds):
        """Replaces the node's key store, and returns its path."""
        self.request("key", "request", f"/CN=node{m.id}", "-addext", f"subjectAltName=IP:{m.addr}")
        end = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + seconds))
        signed = sh("openssl", "ca", "-batch", "-notext", "-config", "ca.conf", "-cert", "ca.pem", "-keyfile", "ca.key",
                    "-in", "request", "-enddate", end, cwd=self.folder)
        store = os.path.join(m.folder, "node.pem")
        with open(os.path.join(self.folder, "key")) as key, open(store + ".new", "w") as f:
            f.write(key.read() + signed)
        os.rename(store + ".new", store)
        return store


def test_certificate(site):
    """The certificate of a running node expires, and then those of the others."""
    year = 365 * 86400
    authority = Authority(os.path.join(site.folder, "ca"))
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate}
    for m in site.nodes.members:
        m.settings = {"listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT", **trust,
                      "ssl.keystore.type": "PEM", "ssl.keystore.location": authority.issue(m, year)}
    site.options = ["--command-config", os.path.join(site.folder, "client.properties")]
    with open(site.options[1], "w") as f:
        f.writelines(f"{key}={value}\n" for key, value in {"security.protocol": "SSL", **trust}.items())
    ways.tell(os.path.join(site.folder, "ways.json"), {BROKER: {"ca": authority.certificate}})
    site.start()
    first, second, victim = site.nodes.members
    site.watch(first)
    partition = site.led_by(victim)

    def install(members, seconds):
        for m in members:
            authority.issue(m, seconds)
            m.hangup()
    install([victim], 5)
    site.not_ready(victim, "the certificate of listener PLAINTEXT has expired")
    site.report.check("a new client cannot connect", victim.produce(partition) is None)
    site.logs(victim, "The certificate of listener PLAINTEXT expired")
    site.ready(first, second)
    site.cluster(victim, 200, status="degraded", node__ready=False, metadata__stale=False)
    site.doctor(r"certificates: .*(broker|node) 3.*expired")
    site.top("expired")
    site.console_blames(victim, "expired")
    install([first, second], 5)
    site.not_ready(first, "has expired")
    site.not_ready(second, "has expired")
    site.doctor(r"certificates: .*expired", status=2)
    install(site.nodes.members, year)
    site.recovered()


def test_address(site):
    """A node advertises a wrong address."""
    site.start()
    first, _, victim = site.nodes.members
    site.watch(first)
    advertise(victim, "127.0.0.99")
    site.logs(first, f"Broker 3 registered.*127.0.0.99:{BROKER}")
    site.ready(*site.nodes.members)  # a node cannot tell whether others can reach it
    site.cluster(first, 200, status="ok")
    assert site.nodes.create("payments", assigned=[[3, 1, 2]]) == 0
    site.logs(first, f"Cannot replicate from broker 3 at 127.0.0.99:{BROKER}.*advertised.listeners")
    site.cluster(first, 200, status="degraded", metadata__stale=False, brokers__fenced=0,
                 partitions={"total": 4, "offline": 0, "under_replicated": 4, "under_min_isr": 0, "under_min_racks": 0})
    site.doctor(rf"brokers: broker 3 .*advertised address 127.0.0.99:{BROKER} is unreachable.*advertised.listeners")
    site.top(f"127.0.0.99:{BROKER}")
    site.console_blames(victim, f"127.0.0.99:{BROKER}.*advertised address")
    advertise(victim, victim.addr)
    site.recovered()
