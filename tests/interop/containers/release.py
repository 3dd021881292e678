"""release.py: one Helm release in its own namespace, with what the scenarios do to it and ask of it."""
import base64
import contextlib
import re
import threading
from pathlib import Path

import pytest

import ways
from container import background
from control_plane import CHART, helm, make_certificate, poll, run
from kubelet import Kubelet
from load import PARTITIONS, TOPIC
from raw import Closed, Conn

ADMIN = ("--command-config", "/tmp/admin.properties")
TOOLS = ["helm", "template"]


def login(ca, user, password):
    return {"ca": ca + ".crt", "login": ["SCRAM-SHA-512", user, password],
            "librdkafka": {"security.protocol": "SASL_SSL", "ssl.ca.location": ca + ".crt", "sasl.username": user,
                           "sasl.mechanism": "SCRAM-SHA-512", "sasl.password": password}}


class Release:
    """The release is named rookery, so its pods are rookery-broker-N and rookery-controller-N.

    With the tool "template", kubectl applies the output of `helm template`, so Helm never sees the cluster.
    """

    def __init__(self, report, api, engine, namespace, values, tool="helm"):
        self.tool, self.chart = tool, CHART
        self.report, self.api, self.namespace, self.values = report, api, namespace, values
        api.restricted_namespace(namespace)
        self.kubelet = Kubelet(api, engine, namespace)
        self.folder, self.bootstrap = engine.folder, f"rookery.{namespace}.svc.cluster.local:9092"

    def check(self, what, good, detail=""):
        return self.report.check(f"{self.namespace}: {what}", good, detail)

    def expect(self, what, condition, seconds=180):
        """Waits for the condition. The later steps depend on it, so a failure ends the case."""
        poll(lambda: self.kubelet.problems or condition(), seconds)
        if not self.kubelet.problems and condition():
            self.report.ok(f"{self.namespace}: {what}")
            return True
        probes = [f"{p.name}: {p.probe_output.strip()}" for p in self.kubelet.pods.values() if not p.ready]
        pytest.fail(f"{what}: " + "; ".join(self.kubelet.problems + probes))

    # --- Kubernetes

    def helm(self, action, **changes):
        """Returns the tool's error, or "" after it has applied the changes. None removes a value."""
        values = {key: value for key, value in {**self.values, **changes}.items() if value is not None}
        status, self.output, error = helm(self.folder, action if self.tool == "helm" else "template", "rookery", values,
                                          "-n", self.namespace, chart=self.chart)
        if status == 0 and self.tool == "template":
            status, _, error = run("kubectl", "apply", "-f", "-", text=self.output)
        if status == 0:
            self.values = values
        self.kubelet.sync_volumes()
        return error if status else ""

    def apply(self, action, **changes):
        if error := self.helm(action, **changes):
            raise RuntimeError(error)

    def secret(self, name, data):
        self.api.attempt("DELETE", f"{self.kubelet.path}/secrets/{name}")
        self.api.call("POST", f"{self.kubelet.path}/secrets", {
            "metadata": {"name": name}, "data": {k: base64.b64encode(v.encode()).decode() for k, v in data.items()}})
        self.kubelet.sync_volumes()

    def issue(self, secret, ca, subject, names):
        """Puts a new certificate into the Secret, and into the files ca-node.crt and ca-node.key."""
        make_certificate(ca + "-node", subject, ",".join(names), ca)
        files = {"tls.crt": ca + "-node.crt", "tls.key": ca + "-node.key", "ca.crt": ca + ".crt"}
        self.secret(secret, {key: Path(path).read_text() for key, path in files.items()})

    def read_secret(self, name):
        data = self.api.call("GET", f"{self.kubelet.path}/secrets/{name}").get("data", {})
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def administrator(self, *ports):
        """Returns the generated login. From now on, the suite's clients use it on these ports."""
        secret, ca = self.read_secret("rookery-admin"), self.kubelet.folder + "/ca"
        Path(ca + ".crt").write_text(secret["ca.crt"])
        way = login(ca, secret["username"], secret["password"])
        ways.tell(ca + "-ways.json", dict.fromkeys(ports, way))
        return way

    def host(self, name):
        return f"rookery-{name}.rookery-nodes.{self.namespace}.svc.cluster.local"

    def pod(self, name):
        return self.kubelet.pods.get("rookery-" + name)

    def settled(self):
        """What `kubectl rollout status` waits for, in every StatefulSet."""
        pods = [pod for pod in self.kubelet.pods.values() if pod.sandbox or not pod.deleted.is_set()]
        if not pods or not all(p.ready and not p.deleted.is_set() for p in pods):
            return False
        sets = self.api.call("GET", f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets")["items"]
        return all(s["status"].get("observedGeneration") == s["metadata"]["generation"]
                   and s["status"].get("updatedReplicas") == s["status"].get("readyReplicas") == s["spec"]["replicas"]
                   and s["status"]["currentRevision"] == s["status"]["updateRevision"]
                   for s in sets)

    def hold(self, *names):
        """From now on, new pods with exactly these names are not scheduled."""
        self.kubelet.unschedulable = {"rookery-" + name for name in names}

    def pause_rollout(self, kind, paused=True):
        self.api.call("PATCH", f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets/rookery-{kind}",
                      {"spec": {"updateStrategy": {"rollingUpdate": {"partition": 500 * paused}}}})

    def delete(self, name, crash=False):
        pod = self.pod(name)
        if crash:
            self.kubelet.crash.add(pod.name)
        self.api.call("DELETE", pod.path)
        poll(pod.deleted.is_set)
        return pod

    def may_evict(self, name):
        pod = self.pod(name)
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod.name}}
        return {201: True, 429: False}[self.api.attempt("POST", pod.path + "/eviction?dryRun=All", eviction)[0]]

    def remove(self):
        """Kills the pods. No garbage collector runs here that would delete them."""
        self.kubelet.crash = set(self.kubelet.pods)
        self.api.call("DELETE", f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets")
        self.api.call("DELETE", f"{self.kubelet.path}/pods")
        self.expect("no container exited by itself, and every shutdown was clean",
                    lambda: not self.api.call("GET", f"{self.kubelet.path}/pods")["items"])

    # --- the cluster, as the manual's `kubectl exec` sees it

    def rookery(self, *arguments, pod="broker-0"):
        status, output = self.pod(pod).container.run("rookery", *arguments, *ADMIN)
        if status:
            raise RuntimeError(f"rookery {' '.join(arguments)}: {output}")
        return output

    def voters(self, pod="broker-0"):
        """The directory ID of each voter."""
        rows = [line.split() for line in self.rookery("metadata-quorum", "describe", "--replication", pod=pod).splitlines()]
        return {int(row[0]): row[1] for row in rows if row[-1] in ("Leader", "Follower")}

    def create_topic(self):
        self.rookery("topics", "--create", "--topic", TOPIC, "--partitions", str(PARTITIONS))

    def isrs(self, pod="broker-0"):
        output = self.rookery("topics", "--describe", "--topic", TOPIC, pod=pod)
        return [set(ids.split(",")) for ids in re.findall(r"\tIsr: (\S*)", output)]

    def replicas(self, pod="broker-0"):
        """The brokers of each partition of all topics, with those that a reassignment adds or removes."""
        output = self.rookery("topics", "--describe", pod=pod)
        return [{int(i) for i in ids.split(",")} for ids in re.findall(r"\tReplicas: (\S*)", output)]

    def brokers(self):
        """The registered brokers, also the fenced ones."""
        rows = self.rookery("cluster", "list-endpoints", "--include-fenced-brokers").splitlines()[1:]
        return {int(row.split()[0]) for row in rows}

    def watch_leaders(self, *topics):
        """Asks a broker ten times a second. The returned function ends that, and checks that no leader was missing."""
        done, offline, answers = threading.Event(), set(), []

        def ask():
            host, port = self.bootstrap.split(":")
            with Conn(int(port), host=host, timeout=2) as connection:
                while not done.wait(0.1):
                    brokers, told = connection.metadata(*topics)
                    answers.append(1)
                    offline.update((topic, index) for topic, (_, partitions) in told.items()
                                   for index, leader, _, _ in partitions if leader not in brokers)

        def watch():
            while not done.wait(0.1):
                with contextlib.suppress(OSError, Closed):  # that broker restarts
                    ask()

        def finish():
            done.set()
            thread.join()
            self.check("no partition was ever offline", len(answers) > 20 and not offline,
                       f"{len(answers)} answers; {sorted(offline)}")
        thread = background(watch)
        return finish

    def watch_stops(self):
        """Returns a list that gets a (pod, safe) pair whenever a pod is about to get SIGTERM."""
        stops = []

        def note(pod):
            name = pod.name.removeprefix("rookery-")
            kind, ordinal = name.split("-")
            peers = [p for p in self.kubelet.pods.values() if p is not pod and kind in p.name]
            in_sync = kind != "broker" or all(len(isr - {ordinal}) >= 2 for isr in self.isrs(name))
            stops.append((name, in_sync and all(p.container and p.container.running() for p in peers)))
        self.kubelet.before_sigterm = note
        return stops
