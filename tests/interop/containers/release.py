"""release.py: one Helm release in its own namespace, with what the scenarios do to it and ask of it."""
import base64
import re

import pytest

from control_plane import helm, poll
from kubelet import Kubelet
from load import PARTITIONS, TOPIC

ADMIN = ("--command-config", "/tmp/admin.properties")


class Release:
    """The release is named rookery, so its pods are rookery-broker-N and rookery-controller-N."""

    def __init__(self, report, api, engine, namespace, values):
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
        """Returns Helm's error, or "" after it has applied the changes."""
        status, _, error = helm(self.folder, action, "rookery", {**self.values, **changes}, "-n", self.namespace)
        if status == 0:
            self.values = {**self.values, **changes}
        return error if status else ""

    def apply(self, action, **changes):
        if error := self.helm(action, **changes):
            raise RuntimeError(error)

    def secret(self, name, data):
        self.api.attempt("DELETE", f"{self.kubelet.path}/secrets/{name}")
        self.api.call("POST", f"{self.kubelet.path}/secrets", {
            "metadata": {"name": name}, "data": {k: base64.b64encode(v.encode()).decode() for k, v in data.items()}})
        for pod in self.kubelet.pods.values():
            pod.sync_volumes()

    def pod(self, name):
        return self.kubelet.pods.get("rookery-" + name)

    def settled(self):
        """What `kubectl rollout status` waits for, in every StatefulSet."""
        pods = self.kubelet.pods.values()
        if not pods or not all(p.ready and not p.deleted.is_set() for p in pods):
            return False
        sets = self.api.call("GET", f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets")["items"]
        return all(s["status"].get("observedGeneration") == s["metadata"]["generation"]
                   and s["status"].get("updatedReplicas") == s["status"].get("readyReplicas") == s["spec"]["replicas"]
                   for s in sets)

    def hold(self, *names):
        """From now on, new pods with exactly these names are not scheduled."""
        self.kubelet.unschedulable = {"rookery-" + name for name in names}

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

    def voters(self):
        """The directory ID of each voter."""
        rows = [line.split() for line in self.rookery("metadata-quorum", "describe", "--replication").splitlines()]
        return {int(row[0]): row[1] for row in rows if row[-1] in ("Leader", "Follower")}

    def create_topic(self):
        self.rookery("topics", "--create", "--topic", TOPIC, "--partitions", str(PARTITIONS))

    def isrs(self, pod="broker-0"):
        output = self.rookery("topics", "--describe", "--topic", TOPIC, pod=pod)
        return [set(ids.split(",")) for ids in re.findall(r"\tIsr: (\S*)", output)]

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
