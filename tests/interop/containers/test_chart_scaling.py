"""Changing `replicas` is the whole job: under load, with `helm upgrade` and with the output of `helm template`."""
import base64
import contextlib
import signal
import time

import pytest

from chart_fixtures import *  # noqa: F401, F403
from chart_values import OPEN, SMALL
from container import write
from control_plane import poll, run
from load import TOPIC, Load
from release import ADMIN, TOOLS, Release

pytestmark = pytest.mark.time_limit(900)
SINGLE = "single"  # has one replica of each partition, so a broker that stops too early takes some offline


def start(release):
    release.apply("install")
    release.expect("all pods become Ready", release.settled)
    if "tls" not in release.values:
        release.administrator(9092)
    release.create_topic()
    return Load(release.kubelet.folder, release.bootstrap)


def finish(release, load):
    status, output = release.pod("broker-0").container.run(
        "rookery", "cluster", "doctor", "--sample", "1", "--only", "quorum,brokers,replicas", *ADMIN)
    release.check("the doctor finds nothing", status == 0, output if status else "")
    load.finish(release.report, release.namespace)
    load.verify(release.report, release.namespace, release.bootstrap)
    release.remove()


def watch_departures(release):
    """Returns a dict that gets, for each pod that is about to get SIGTERM, the replicas and the vote that it has then."""
    held = {}

    def note(pod):
        name = pod.name.removeprefix("rookery-")
        node = int(name.split("-")[1]) + 1000 * name.startswith("controller")
        # Any other broker may be restarting. Only a controller's pod has no broker of its own, and then one of two runs.
        for broker in [name] if name.startswith("broker") else ["broker-0", "broker-1", "broker-0"]:
            with contextlib.suppress(RuntimeError):
                held[name] = sum(node in ids for ids in release.replicas(broker)), node in release.voters(broker)
                return
        raise RuntimeError(f"no broker could be asked about {name}")
    release.kubelet.before_sigterm = note
    return held


def grow(release, count):
    release.apply("upgrade", brokers={"replicas": count})
    release.expect(f"{count} brokers run", lambda: release.settled() and release.brokers() == set(range(count)))

    def even():
        replicas = release.replicas()
        counts = [sum(broker in ids for ids in replicas) for broker in range(count)]
        return min(counts) >= sum(counts) / count / 2 and "No partition" in release.rookery("cluster", "moves")
    release.expect("each has at least half of its share", even)


@pytest.mark.parametrize("tool", TOOLS)
def test_brokers(check, api, engine, tool):
    release = Release(check, api, engine, f"brokers-{tool}", {}, tool)
    load = start(release)
    release.rookery("topics", "--create", "--topic", SINGLE, "--partitions", "12", "--replication-factor", "1")
    release.rookery("topics", "--create", "--topic", "triple", "--partitions", "24")
    produce = f"seq 5000 | sed 's/.*/&\t&/' | rookery console-producer --topic {SINGLE} --reader-property parse.key=true"
    assert release.pod("broker-0").container.run("bash", "-c", produce)[0] == 0
    first, leaders = dict(release.kubelet.pods), release.watch_leaders(TOPIC, SINGLE, "triple")
    factors = sorted(map(len, release.replicas()))
    grow(release, 6)
    held = watch_departures(release)
    release.apply("upgrade", brokers={"replicas": 3})
    release.expect("three brokers leave at once, and are unregistered",
                   lambda: release.settled() and release.brokers() == {0, 1, 2}, 400)
    release.check("each had no replica when it stopped", held == {f"broker-{i}": (0, False) for i in (3, 4, 5)}, held)
    release.check("every partition has as many replicas as before", sorted(map(len, release.replicas())) == factors)
    release.check("the other pods never restarted", all(release.kubelet.pods[name] is pod for name, pod in first.items()))
    leaders()
    output = release.rookery("console-consumer", "--topic", SINGLE, "--from-beginning", "--max-messages", "5000")
    release.check("the topic with one replica has all its records",
                  sorted(int(line) for line in output.splitlines() if line.isdigit()) == list(range(1, 5001)))
    error = release.helm("upgrade", brokers={"replicas": 2}, controllers={"replicas": 1})
    release.check("two brokers are refused, with the cause", "min.insync.replicas=2" in error, error[:100])
    finish(release, load)


@pytest.mark.parametrize("tool", TOOLS)
@pytest.mark.parametrize("mode, before, after", [("combined", 5, 5), ("combined", 5, 3), ("separate", 3, 3)])
def test_controllers(check, api, engine, mode, before, after, tool):
    """before, after: the number of brokers."""
    kind, first = ("broker", 0) if mode == "combined" else ("controller", 1000)
    release = Release(check, api, engine, f"{mode}-{after}-{tool}",
                      {"mode": mode, "brokers": {"replicas": before}, "controllers": {"replicas": 5}}, tool)
    load = start(release)
    release.check("there are five voters", len(release.voters()) == 5)
    leaders, held = release.watch_leaders(TOPIC), watch_departures(release)
    release.apply("upgrade", brokers={"replicas": after}, controllers={"replicas": 3})
    release.expect("the update completes", lambda: release.settled() and release.brokers() == set(range(after)), 500)
    release.check("two controllers had left the quorum when they stopped",
                  [held[f"{kind}-{i}"][1] for i in range(5)] == [True] * 3 + [False] * 2, held)
    release.check("three voters remain", set(release.voters()) == {first, first + 1, first + 2})
    release.expect("only they are registered", lambda: len(release.rookery(
        "cluster", "list-endpoints", "--bootstrap-controller", release.host(kind + "-0") + ":9093").splitlines()) == 4)
    leaders()
    finish(release, load)


def scale(release, count):
    assert run("kubectl", "scale", "-n", release.namespace, "statefulset/rookery-broker", f"--replicas={count}")[0] == 0


def test_stops(check, api, engine):
    """The grace period has no practical end, so these stops depend on the pod's own judgment."""
    release = Release(check, api, engine, "stops", {**SMALL, "brokers": {"replicas": 1}, "controllers": {"replicas": 1}})
    release.apply("install")
    release.expect("the pod becomes Ready", release.settled)
    pod = release.pod("broker-0")
    scale(release, 0)
    release.expect("scaling to zero stops it", lambda: not pod.sandbox)
    release.check("without a drain", not pod.logged("leaves the cluster"))
    scale(release, 1)
    release.expect("it starts again", lambda: release.pod("broker-0") is not pod and release.settled())

    pod = release.pod("broker-0")
    hook = ["timeout", "30", *pod.main["lifecycle"]["preStop"]["exec"]["command"]]
    status, _ = pod.container.run(*hook, env={"KUBERNETES_SERVICE_PORT": "1", "CHART_WAIT_SECONDS": "5"})
    release.check("without the Kubernetes API, the hook waits and says why", status == 124 and pod.logged("failed with no response"))
    assert run("helm", "uninstall", "rookery", "-n", release.namespace)[0] == 0
    release.delete("broker-0")  # as the garbage collector does
    release.expect("after helm uninstall, the pod stops", lambda: not pod.sandbox and pod.logged("can be stopped"))
    release.check("although its token was no longer valid", pod.logged("the status 401") or pod.logged("the status 403"))


def test_obstacles(check, api, engine):
    """A departure that is refused, one that is called off, and one whose pod is killed."""
    release = Release(check, api, engine, "obstacles", {
        **OPEN, "brokers": {"replicas": 4}, "restart": {"waitSeconds": 5, "shutdownSeconds": 10}}, "template")
    load = start(release)
    release.rookery("topics", "--create", "--topic", "wide", "--partitions", "4", "--replication-factor", "4")
    pod = release.pod("broker-3")
    scale(release, 3)
    release.expect("a broker that a topic needs says so", lambda: pod.logged("too few brokers would remain"))
    time.sleep(20)
    release.check("and runs for longer than a restart may take", pod.container.running())
    release.rookery("topics", "--create", "--topic", "wider", "--partitions", "1", "--replication-factor", "4")
    release.apply("upgrade", brokers={"replicas": 4})
    release.expect("with the earlier value, it stays", lambda: pod.logged("is wanted again") and release.settled())

    release.rookery("topics", "--delete", "--topic", "wide.*")
    release.rookery("topics", "--create", "--topic", "wide", "--partitions", "8")
    release.check("and gets new partitions", any(3 in ids for ids in release.replicas()[-8:]))
    release.kubelet.crash.add("rookery-broker-3")
    release.apply("upgrade", brokers={"replicas": 3})
    release.expect("the first broker retires a node whose pod was killed", lambda: release.brokers() == {0, 1, 2})
    release.check("its replicas are on the others", all(ids == {0, 1, 2} for ids in release.replicas()))

    pod = release.pod("broker-2")
    release.apply("upgrade", clusterId="A" * 22)
    release.expect("a pod does not stop for a value that it cannot have", lambda: pod.logged("clusterId cannot change"))
    release.apply("upgrade", clusterId=None)
    release.expect("and restarts once that is undone", lambda: release.pod("broker-2") is not pod and release.settled())
    finish(release, load)


def test_called_off(check, api, engine):
    release = Release(check, api, engine, "called-off", {**OPEN, "brokers": {"replicas": 5}})
    release.apply("install")
    release.expect("all pods become Ready", release.settled)
    release.rookery("topics", "--create", "--topic", "wide", "--partitions", "5", "--replication-factor", "5")
    pods, stops = [release.pod(f"broker-{i}") for i in (3, 4)], []
    release.kubelet.before_sigterm = lambda pod: stops.append(
        (pod.name, all(other.ready for other in release.kubelet.pods.values() if other is not pod)))
    release.apply("upgrade", brokers={"replicas": 3})
    release.expect("two brokers cannot leave", lambda: pods[0].logged("has left the cluster") and pods[1].logged("cannot leave yet"))
    release.apply("upgrade", brokers={"replicas": 5})
    release.expect("with the earlier value, both restart", lambda: len(stops) == 2 and release.settled())
    release.check("one at a time", stops == [("rookery-broker-4", True), ("rookery-broker-3", True)], stops)

    def is_cordoned():
        return "cordoned.log.dirs=*" in release.rookery("configs", "--describe", "--broker", "3")
    release.rookery("topics", "--delete", "--topic", "wide")
    pod, above = release.pod("broker-3"), release.pod("broker-4")
    release.kubelet.before_sigterm = lambda stopping: stopping is above and poll(lambda: not pod.container.running())
    scale(release, 3)
    release.expect("a broker that waits for its turn to leave is cordoned", is_cordoned)
    pod.hook_is_killed, pod.expected_status = True, None
    pod.container.signal(signal.SIGKILL)
    scale(release, 5)
    release.expect("with the earlier value, it returns", lambda: release.pod("broker-3") is not pod and release.settled())
    release.check("without the cordon", not is_cordoned())
    release.remove()


def test_fewer_voters_while_two_are_down(check, api, engine):
    release = Release(check, api, engine, "voters-down", {
        **OPEN, **SMALL, "mode": "separate", "brokers": {"replicas": 1}, "controllers": {"replicas": 5}})
    release.apply("install")
    release.expect("all pods become Ready", release.settled)
    release.hold("controller-3", "controller-4")
    for name in "controller-3", "controller-4":
        release.delete(name, crash=True)
    # The first broker retires the two. Its rollout is paused, so it does that with the earlier values.
    release.pause_rollout("broker")
    voters = []
    release.kubelet.before_sigterm = lambda pod: voters.append(len(release.voters()))
    release.apply("upgrade", controllers={"replicas": 3})
    release.expect("the first controller stops", lambda: voters)
    release.check("when the two had left the quorum", voters[0] == 3, voters)
    release.kubelet.before_sigterm = lambda pod: None
    release.pause_rollout("broker", False)
    release.expect("the update completes", release.settled, 400)
    release.remove()


def test_held_pod(check, api, engine):
    """The two ways in which a pod that is held for a refused value ends without that value being restored."""
    release = Release(check, api, engine, "held", {**OPEN, **SMALL, "brokers": {"replicas": 1}, "controllers": {"replicas": 1}})
    release.apply("install")

    def expire_token(pod):
        write(pod.folder + "/api/token", "e30." + base64.urlsafe_b64encode(b'{"exp":1000}').decode() + ".e30")

    def kill(pod):
        pod.hook_is_killed = True
        pod.container.run("bash", "-c", "kill 1")
    for what, end in ("its token expires", expire_token), ("the manual's command", kill):
        release.expect("the pod becomes Ready", release.settled)
        pod = release.pod("broker-0")
        api.call("PATCH", "/apis/apps/v1/namespaces/held/statefulsets/rookery-broker", {"metadata": {"annotations": {"rookery/mode": "separate"}}})
        release.delete("broker-0")
        release.expect("it is held", lambda: pod.logged("mode cannot change"))
        end(pod)
        release.expect(f"{what}: it stops cleanly", lambda: release.pod("broker-0") is not pod)
    release.expect("the pod becomes Ready", release.settled)
    release.remove()
