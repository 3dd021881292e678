"""The Helm chart in pack/helm, with a real control plane and with pods as local processes."""
import os
import socket
import ssl
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient

import chart_values
import ways
from chart_fixtures import *  # noqa: F401, F403
from chart_values import OPEN, SMALL
from control_plane import helm, make_certificate, poll, run
from kubelet import NODES, http_status
from load import PARTITIONS, TOPIC, Load
from raw import Closed, Conn
from release import ADMIN, Release, login

BROKERS = ["broker-0", "broker-1", "broker-2"]
CONTROLLERS = ["controller-0", "controller-1", "controller-2"]
pytestmark = pytest.mark.time_limit(900)


def test_templates(check, scratch):
    chart_values.check_templates(check, scratch)
    chart_values.check_names(check, scratch)


def test_dry_run(check, scratch, api):
    chart_values.check_dry_runs(check, scratch, api)


def is_formatted(release, name):
    return os.path.exists(release.kubelet.claim(f"data-rookery-{name}") + "/log/meta.properties")


def replaced(release, old):
    return release.kubelet.pods[old.name] is not old


def serves(pod):
    return pod.sandbox and http_status(pod.sandbox.address, 9644, "/health/ready") == 200


# --- combined roles

def install_with_a_pod_missing(release):
    release.hold("broker-2")
    release.apply("install")
    release.expect("the first pod waits for a pod that it cannot ask", lambda: release.pod("broker-0")
                   and release.pod("broker-0").logged("exists already: rookery-broker-2\n"))
    release.check("and has not formatted its volume", not is_formatted(release, "broker-0"))
    release.hold()
    release.expect("all pods become Ready", release.settled)
    release.check("all three are voters", set(release.voters()) == {0, 1, 2})
    status, output = release.pod("broker-0").container.run("sh", "-c", "grep Uid /proc/1/status; touch /etc/x")
    release.check("the container runs as user 1000, with a read-only root",
                  status != 0 and "Uid:\t1000" in output and "Read-only" in output)
    pod = release.pod("broker-1")
    port, path = (pod.metadata["annotations"]["prometheus.io/" + key] for key in ("port", "path"))
    release.check("the annotations lead to the metrics", http_status(pod.sandbox.address, int(port), path) == 200)


def throttle(release, *change):
    for broker in "012":
        release.rookery("configs", "--alter", "--entity-type", "brokers", "--entity-name", broker, *change)


def roll_with_a_slow_follower(release):
    release.rookery("configs", "--alter", "--topic", TOPIC, "--add-config", "leader.replication.throttled.replicas=*")
    throttle(release, "--add-config", "leader.replication.throttled.rate=1")
    release.expect("the disruption budget allows one eviction", lambda: release.may_evict("broker-0"))
    before, old, stops = cluster_id(release), release.pod("broker-2"), release.watch_stops()
    release.apply("upgrade", config={**release.values["config"], "log.retention.bytes": 10000000000})
    release.expect("a restarted broker that serves clients is not Ready while it is out of sync",
                   lambda: replaced(release, old) and "not in the ISR" in release.pod("broker-2").probe_output
                   and serves(release.pod("broker-2")))
    release.check("the update waits for it", not any(release.pod(name).deleted.is_set() for name in BROKERS))
    release.check("and so does an eviction", not release.may_evict("broker-0"))
    throttle(release, "--delete-config", "leader.replication.throttled.rate")
    release.expect("the rolling update completes", release.settled, 400)
    release.check("each pod stopped while the others were in sync", stops == [(n, True) for n in BROKERS[::-1]], stops)
    release.check("the new config applies", "log.retention.bytes=10000000000 " in release.rookery(
        "configs", "--describe", "--all", "--entity-type", "brokers", "--entity-name", "0"))
    release.check("the cluster ID is the same", cluster_id(release) == before)


def delete_while_another_is_down(release, down, name):
    """An update does this too: the controller does not look at pods with lower ordinals."""
    release.hold(down)
    crashed = release.delete(down, crash=True)
    poll(lambda: replaced(release, crashed))
    stops, pod = release.watch_stops(), release.delete(name)
    release.expect(f"while {down} is down, preStop holds {name} back", lambda: pod.logged("Waiting to stop node"))
    status, output = pod.container.run(*pod.main["lifecycle"]["preStop"]["exec"]["command"],
                                       env={"CHART_WAIT_SECONDS": "5"})
    release.check("the hook gives up at its time limit, and says so", status == 1 and "is not safe" in output)
    release.check("the grace period is longer than that limit",
                  pod.spec["terminationGracePeriodSeconds"] > int(pod.container.env["CHART_WAIT_SECONDS"]))
    release.check("the pod still runs", pod.container.running() and not stops)
    release.hold()
    release.expect(f"after {down} has returned, {name} restarts", lambda: replaced(release, pod) and release.settled())
    release.check("it stopped when that was safe", stops == [(name, True)], stops)
    release.kubelet.before_sigterm = lambda pod: None


def restart_all_and_lose_a_volume(release):
    before = release.voters()
    release.hold(*BROKERS)
    crashed = [release.delete(name, crash=True) for name in BROKERS[1:]]
    poll(lambda: all(replaced(release, pod) for pod in crashed))
    last = release.delete("broker-0")
    release.expect("a pod without a quorum does not wait out its grace period",
                   lambda: replaced(release, last) and last.logged("has no quorum and serves no clients"))
    release.kubelet.lose_volume(last.name)
    release.hold(*BROKERS[1:])
    release.expect("alone and with an empty volume, the first pod waits",
                   lambda: release.pod("broker-0").logged("Waiting for these pods"))
    release.check("and creates no second cluster", not is_formatted(release, "broker-0"))
    release.hold("broker-2")
    release.expect("it joins as soon as a pod has metadata", lambda: is_formatted(release, "broker-0")
                   and release.pod("broker-0").logged("joining the cluster"))
    release.check("but has no vote, so two pods elect no leader",
                  not poll(lambda: any(serves(release.pod(name)) for name in BROKERS[:2]), 8))
    release.hold()
    release.expect("with the third pod, all become Ready", release.settled, 400)
    after = release.voters()
    release.check("the new volume has replaced the lost voter",
                  after[0] != before[0] and after == {**before, 0: after[0]})


def test_combined(check, api, engine):
    # With small fetches, a throttled follower cannot catch up in its first one.
    release = Release(check, api, engine, "combined", {**OPEN, "config": {"replica.fetch.max.bytes": 4096}})
    install_with_a_pod_missing(release)
    release.create_topic()
    load = Load(release.kubelet.folder, release.bootstrap)
    roll_with_a_slow_follower(release)
    delete_while_another_is_down(release, "broker-0", "broker-2")
    load.finish(check, "combined")
    load.verify(check, "combined, after the rolling restart", release.bootstrap)
    restart_all_and_lose_a_volume(release)
    load.verify(check, "combined, after the loss of a volume", release.bootstrap)
    release.remove()


# --- separate roles, with TLS, SCRAM, racks and node ports

PASSWORD = 'a, b\\"$(c)=[d]'


def issue_certificate(release, ca):
    names = [f"DNS:{prefix}.{release.namespace}.svc.cluster.local" for prefix in ("rookery", "*.rookery-nodes")]
    names += [f"IP:{address}" for address, _ in NODES.values()]
    release.issue("tls", ca, "/O=Example, Inc./CN=rookery-node", names)
    return Path(ca + "-node.crt").read_text()


def admits(release, pod, port, way):
    try:
        with Conn(port, host=release.host(pod), way=way) as connection:
            return connection.api_versions()[0] == 0
    except (OSError, Closed):
        return False


def check_access(release, ca):
    release.check("a user of the Secret is admitted", admits(release, "broker-0", 9092, login(ca, "alice", PASSWORD)))
    release.check("a wrong password is not", not admits(release, "broker-0", 9092, login(ca, "alice", "wrong")))
    Path(ca + "-node.pem").write_text(Path(ca + "-node.key").read_text() + Path(ca + "-node.crt").read_text())
    for pod, port in (("broker-0", 9094), ("controller-0", 9093)):
        release.check(f"port {port} needs a certificate", not admits(release, pod, port, {"ca": ca + ".crt"})
                      and admits(release, pod, port, {"ca": ca + ".crt", "key": ca + "-node.pem"}))
    for user, password, visible in (("admin", "secret", True), ("alice", PASSWORD, False)):
        client = AdminClient({"bootstrap.servers": release.bootstrap, "log_level": 0,
                              **login(ca, user, password)["librdkafka"]})
        release.check(f"without ACLs, {user} {'sees' if visible else 'does not see'} the topic",
                      (TOPIC in client.list_topics(timeout=60).topics) == visible)
    rows = [line.split() for line in release.rookery("cluster", "list-endpoints").splitlines()[1:]]
    racks = {row[0]: row[3] for row in rows}
    release.check("each broker's rack is its node's zone",
                  racks == {"0": "zone-a", "1": "zone-b", "2": "zone-c"}, racks)


def change_secrets(release, ca):
    release.secret("users", {"admin": "secret", "alice": "changed", "nobody": ""})
    release.expect("a changed password applies without a restart",
                   lambda: admits(release, "broker-0", 9092, login(ca, "alice", "changed")))
    release.expect("an empty one is reported", lambda: release.pod("broker-0").logged("Skipped the user nobody"))
    certificate, pod = issue_certificate(release, ca), release.pod("broker-1")

    def served():
        with socket.create_connection((pod.sandbox.address, 9092), timeout=10) as plain:
            context = ssl.create_default_context(cafile=ca + ".crt")
            with context.wrap_socket(plain, server_hostname=release.bootstrap.split(":")[0]) as secure:
                return secure.getpeercert(True) == ssl.PEM_cert_to_DER_cert(certificate)
    release.expect("so does a renewed certificate", served)
    release.check("no password is in a log",
                  not any(p.logged(word) for p in release.kubelet.pods.values() for word in (PASSWORD, "=changed")))


def test_separate(check, api, engine):
    release = Release(check, api, engine, "separate", {
        **chart_values.SECURE, "mode": "separate", "rack": {"enabled": True},
        "external": {"enabled": True, "type": "NodePort"}})
    ca, external = os.path.join(engine.folder, "ca"), ",".join(f"127.0.1.{i + 1}:{30920 + i}" for i in range(3))
    make_certificate(ca, "/CN=authority")
    issue_certificate(release, ca)
    release.secret("users", {"admin": "secret\n", "alice": PASSWORD})
    ways.tell(ca + "-ways.json", {port: login(ca, "admin", "secret") for port in (9092, 30920, 30921, 30922)})
    release.apply("install")
    release.expect("all pods become Ready", release.settled)
    release.check("the controllers are the voters", set(release.voters()) == {1000, 1001, 1002})
    release.create_topic()
    check_access(release, ca)
    load, stops = Load(release.kubelet.folder, release.bootstrap), release.watch_stops()
    release.apply("upgrade", config={"log.retention.hours": 100})
    release.expect("the rolling update of both StatefulSets completes", release.settled, 600)
    release.check("each pod stopped while the others were in sync",
                  sorted(stops) == [(name, True) for name in BROKERS + CONTROLLERS], stops)
    delete_while_another_is_down(release, "controller-0", "controller-2")
    change_secrets(release, ca)
    load.finish(check, "separate")
    load.verify(check, "separate, read through the node ports", external)
    release.remove()


# --- one node that grows

def test_grow(check, api, engine):
    release = Release(check, api, engine, "grow", {**OPEN, **SMALL, "brokers": {"replicas": 1}, "controllers": {"replicas": 1}})
    release.apply("install")
    release.expect("a single pod becomes Ready", release.settled)
    release.create_topic()
    load, first = Load(release.kubelet.folder, release.bootstrap), release.pod("broker-0")
    release.apply("upgrade", brokers={"replicas": 3}, config=None)
    release.expect("a sole voter with the only replicas restarts without waiting",
                   lambda: replaced(release, first) and release.settled())
    release.apply("upgrade", controllers={"replicas": 3})
    release.expect("two brokers become voters", lambda: release.settled() and len(release.voters()) == 3, 400)
    old = dict(release.kubelet.pods)
    release.apply("upgrade", brokers={"replicas": 4})
    release.expect("a fourth broker joins", lambda: release.pod("broker-3") and release.settled())
    release.check("without a vote, and without a restart of the others",
                  set(release.voters()) == {0, 1, 2} and not any(replaced(release, pod) for pod in old.values()))
    release.rookery("cluster", "balance", "--min-replicas", "3", "--sample", "0")
    release.apply("upgrade", brokers={"replicas": 3})
    release.expect("it can be removed again", lambda: release.settled() and release.brokers() == {0, 1, 2})
    release.check("and the others have all replicas", release.isrs() == [set("012")] * PARTITIONS)
    status, output = release.pod("broker-0").container.run(
        "rookery", "cluster", "doctor", "--sample", "1", "--only", "quorum,brokers,replicas", *ADMIN)
    release.check("the doctor works in a pod, and finds nothing", status == 0, output if status else "")
    for change, message in (({"clusterId": "A" * 22}, "clusterId cannot change"),
                            ({"mode": "separate"}, "mode cannot change"),
                            ({"tls": None}, "Set tls.enabled=false to keep it"),
                            ({"tls": None, "securingStep": 2}, "cannot go from 0 to 2")):
        release.check(f"an upgrade is refused: {message}", message in release.helm("upgrade", **change))
    load.finish(check, "grow")
    load.verify(check, "grow", release.bootstrap)
    release.remove()


# --- the cluster ID and the names

def cluster_id(release):
    return release.rookery("cluster", "cluster-id").split()[-1]


def uninstall(release):
    """Keeps the volumes."""
    release.remove()
    assert run("helm", "uninstall", "rookery", "-n", release.namespace)[0] == 0


def test_identity(check, api, engine):
    release = Release(check, api, engine, "identity",
                      {**OPEN, **SMALL, "brokers": {"replicas": 2}, "controllers": {"replicas": 1}})
    generated = []
    for _ in range(2):
        release.apply("install")
        release.expect("on empty volumes, the pods form a cluster", release.settled)
        generated.append(cluster_id(release))
        for change, message in (({"fullnameOverride": "other"}, "would start with empty volumes"),
                                ({"nameOverride": "rook"}, "nameOverride cannot change")) * (len(generated) == 1):
            release.check(f"an upgrade is refused: {message}", message in release.helm("upgrade", **change))
        uninstall(release)
        for name in BROKERS[:2]:
            release.kubelet.lose_volume("rookery-" + name)
    release.check("two releases with the same names have different IDs", generated[0] != generated[1], generated)

    old = "5f0c1d2e3a4b5c6d7e8f9A"
    release.apply("install", clusterId=old)
    release.expect("a release with a given ID starts", release.settled)
    release.create_topic()
    release.apply("upgrade", clusterId="")
    release.expect("without the value, it keeps that ID", lambda: release.settled() and cluster_id(release) == old)
    uninstall(release)
    release.kubelet.lose_volume("rookery-broker-1")
    manifests = helm(engine.folder, "template", "rookery", release.values, "-n", release.namespace)[1]
    assert old not in manifests and run("kubectl", "apply", "-f", "-", text=manifests)[0] == 0
    release.expect("the output of helm template starts on a kept volume and an empty one", release.settled)
    release.check("both have the old ID", cluster_id(release) == old and release.pod("broker-1").logged("joining the cluster " + old))
    status, output = release.pod("broker-1").container.run("rookery", "topics", "--list")
    release.check("the topic is there, and a command in a pod needs no options", (status, output) == (0, TOPIC + "\n"), output.strip())
    release.remove()
