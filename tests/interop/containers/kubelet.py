"""kubelet.py: stands in for the scheduler, the kubelet, cluster DNS and kube-proxy in one namespace.

It runs the pods that the real StatefulSet controller creates, and reports their status back, so the real controllers
decide when a pod is replaced or may be evicted. Everything about a pod comes from its specification.
"""
import base64
import json
import os
import re
import shutil
import signal
import socket
import threading
import time
import traceback

from container import GATEWAY, Container, Sandbox, background, publish, write
from control_plane import PORT

NODES = {f"worker-{i}": (f"127.0.1.{i + 1}", f"zone-{'abc'[i]}") for i in range(3)}  # address, zone
REFERENCE = re.compile(r"\$\$|\$\((\w+)\)")  # what Kubernetes expands in the value of a variable


def register_nodes(api):
    for name, (_, zone) in NODES.items():
        api.call("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": {"topology.kubernetes.io/zone": zone}}})


def http_status(address, port, path, timeout=5):
    try:
        with socket.create_connection((address, port), timeout=timeout) as connection:
            connection.sendall(f"GET {path} HTTP/1.1\r\nHost: {address}:{port}\r\nConnection: close\r\n\r\n".encode())
            return int(connection.makefile().readline().split()[1])
    except (OSError, IndexError):
        return None


class Pod:
    def __init__(self, kubelet, pod):
        self.kubelet, self.api, self.spec, self.metadata = kubelet, kubelet.api, pod["spec"], pod["metadata"]
        self.name, self.main = self.metadata["name"], self.spec["containers"][0]
        self.path = f"{kubelet.path}/pods/{self.name}"
        self.node = list(NODES)[int(self.metadata["labels"].get("apps.kubernetes.io/pod-index", 0)) % len(NODES)]
        self.folder = os.path.join(kubelet.folder, f"{self.name}.{next(kubelet.engine.numbers)}")
        self.log = os.path.join(self.folder, "log")
        self.deleted, self.ready, self.probe_output = threading.Event(), False, ""
        self.sandbox = self.container = None
        self.expected_status, self.hook_is_killed = 0, False  # None allows any status
        os.makedirs(self.folder)
        write(self.log, "")

    def logged(self, text):
        with open(self.log, errors="replace") as f:
            return text in f.read()

    def port(self, port):
        return next((p["containerPort"] for p in self.main["ports"] if p["name"] == port), port)

    # --- volumes and environment

    def _files(self, kind, source):
        if kind == "configMap":
            return self.api.call("GET", f"{self.kubelet.path}/configmaps/{source['name']}")["data"]
        if kind == "secret":
            path = f"{self.kubelet.path}/secrets/{source.get('secretName') or source['name']}"
            keys = {item["key"] for item in source.get("items", [])}
            # The kubelet starts no container until the Secret has these keys.
            while not keys <= (data := self.api.attempt("GET", path)[1].get("data", {})).keys():
                time.sleep(0.5)
            paths = {item["key"]: item["path"] for item in source.get("items", [])} or {key: key for key in data}
            return {path: base64.b64decode(data[key]).decode() for key, path in paths.items()}
        if kind == "serviceAccountToken":
            path = f"{self.kubelet.path}/serviceaccounts/{self.spec['serviceAccountName']}/token"
            request = {"spec": {"expirationSeconds": source["expirationSeconds"]}}
            return {source["path"]: self.api.call("POST", path, request)["status"]["token"]}
        if kind == "projected":
            return {k: v for one in source["sources"] for k, v in self._files(*next(iter(one.items()))).items()}
        assert kind in ("emptyDir", "persistentVolumeClaim"), kind
        return {}

    def sync_volumes(self):
        """Returns the directory of each volume. As with fsGroup, root owns the files and the group can use them."""
        folders, group = {}, self.spec["securityContext"]["fsGroup"]
        for volume in self.spec["volumes"]:
            kind, source = next(item for item in volume.items() if item[0] != "name")
            folder = self.kubelet.claim(source["claimName"]) if "claimName" in source else \
                os.path.join(self.folder, volume["name"])
            os.makedirs(folder + "/lost+found" * ("claimName" in source), exist_ok=True)
            os.chown(folder, 0, group)
            os.chmod(folder, 0o2775)
            for name, text in self._files(kind, source).items():
                write(os.path.join(folder, name), text)
                os.chmod(os.path.join(folder, name), source["defaultMode"])
            folders[volume["name"]] = folder
        return folders

    def _start(self, container, folders):
        fields = {"metadata.name": self.name, "spec.nodeName": self.node, "status.hostIP": NODES[self.node][0],
                  **{f"metadata.labels['{key}']": value for key, value in self.metadata["labels"].items()}}
        env = {"KUBERNETES_SERVICE_HOST": GATEWAY, "KUBERNETES_SERVICE_PORT": str(PORT)}

        def expand(text):
            return REFERENCE.sub(lambda m: env.get(m[1], m[0]) if m[1] else "$", text)
        for variable in container.get("env", []):
            value = expand(variable.get("value", ""))
            source = variable.get("valueFrom")
            env[variable["name"]] = fields[source["fieldRef"]["fieldPath"]] if source else value
        mounts = [(folders[m["name"]], m["mountPath"], m.get("readOnly", False)) for m in container["volumeMounts"]]
        ids = self.spec["securityContext"]
        assert container["securityContext"]["readOnlyRootFilesystem"]
        return Container(self.sandbox, [expand(word) for word in container["command"]], env, mounts, ids["runAsUser"], ids["runAsGroup"], self.log)

    # --- life

    def _probe(self, name):
        probe = self.main[name]
        if "exec" in probe:
            status, self.probe_output = self.container.run(*probe["exec"]["command"], timeout=probe["timeoutSeconds"])
            return status == 0
        return http_status(self.sandbox.address, self.port(probe["httpGet"]["port"]), probe["httpGet"]["path"],
                           probe["timeoutSeconds"]) == 200

    def _report(self, ready, phase="Running"):
        self.ready = ready
        self.kubelet.update_names()
        now = time.strftime("%FT%TZ", time.gmtime())
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": now}
        self.api.call("PATCH", self.path + "/status", {"status": {"phase": phase, "conditions": [condition]}})

    def _supervise(self):
        """Probes until the pod is deleted. A reason for a restart is a problem: no test here causes one."""
        failures = {"startupProbe": 0}
        due = {name: 0 for name in ("startupProbe", "readinessProbe", "livenessProbe")}
        while not self.deleted.wait(0.2):
            if not self.container.running():
                return self.kubelet.problems.append(f"{self.name} exited; see {self.log}")
            for name in [n for n in failures if time.monotonic() >= due[n]]:
                due[name] = time.monotonic() + self.main[name]["periodSeconds"]
                failures[name] = 0 if self._probe(name) else failures[name] + 1
                failed = failures[name] >= self.main[name]["failureThreshold"]
                if name == "startupProbe" and failures[name] == 0:
                    failures = {"readinessProbe": 0, "livenessProbe": 0}
                elif name == "readinessProbe" and (failed if self.ready else failures[name] == 0):
                    self._report(not self.ready)
                elif name != "readinessProbe" and failed:
                    return self.kubelet.problems.append(f"the {name} of {self.name} failed")

    def _terminate(self):
        if self.name in self.kubelet.crash:
            self.kubelet.crash.remove(self.name)
            self.container.signal(signal.SIGKILL)
            return self.container.process.wait()
        end = time.monotonic() + self.spec["terminationGracePeriodSeconds"]
        hook = self.container.run(*self.main["lifecycle"]["preStop"]["exec"]["command"],
                                  timeout=min(end - time.monotonic(), 7200))
        self.kubelet.before_sigterm(self)
        status = self.container.stop(max(2, end - time.monotonic()))
        if bool(hook[0]) != self.hook_is_killed or self.expected_status not in (status, None):
            self.kubelet.problems.append(f"{self.name}: preStop gave {hook}, and the exit status was {status}")

    def _run(self):
        self.api.call("POST", self.path + "/binding", {"metadata": {"name": self.name}, "target": {"name": self.node}})
        self.sandbox, folders = Sandbox(self.kubelet.engine), self.sync_volumes()
        for container in self.spec.get("initContainers", []):
            if self._start(container, folders).process.wait():
                raise RuntimeError(f"the init container of {self.name} failed; see {self.log}")
        self.container = self._start(self.main, folders)
        self._report(False)
        self._supervise()
        self.deleted.wait()
        self._terminate()
        sandbox, self.sandbox = self.sandbox, None
        sandbox.close()
        self._report(False, "Succeeded")
        self.api.attempt("DELETE", self.path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.metadata["uid"]}})

    def live(self):
        while self.name in self.kubelet.unschedulable and not self.deleted.wait(0.1):
            pass
        if not self.deleted.is_set():
            self._run()


class JobPod(Pod):
    def live(self):
        self.api.call("POST", self.path + "/binding", {"metadata": {"name": self.name}, "target": {"name": self.node}})
        self.sandbox = Sandbox(self.kubelet.engine)
        status = self._start(self.main, self.sync_volumes()).process.wait()
        self.sandbox.close()
        self.api.call("PATCH", self.path + "/status", {"status": {"phase": "Failed" if status else "Succeeded"}})


class Kubelet:
    def __init__(self, api, engine, namespace):
        self.api, self.engine, self.namespace = api, engine, namespace
        self.path, self.folder = f"/api/v1/namespaces/{namespace}", os.path.join(engine.folder, namespace)
        self.pods, self.services, self.published, self.problems = {}, [], set(), []
        self.job_pods = []
        self.unschedulable = set()  # these pods stay Pending
        self.crash = set()  # the next deletion of these pods is a SIGKILL
        self.before_sigterm = lambda pod: None
        self.lock = threading.Lock()
        # Without a resource version, a watch needs progress notifications, which older releases of etcd lack.
        events = api.open("GET", self.path + "/pods?watch=true&resourceVersion=0&timeoutSeconds=7200", timeout=None)
        background(self._guarded, self._watch, events)

    def _guarded(self, function, *arguments):
        try:
            function(*arguments)
        except Exception:
            self.problems.append(traceback.format_exc())

    def _watch(self, events):
        for line in events:
            event = json.loads(line)
            assert event["type"] != "ERROR", event
            metadata = event["object"]["metadata"]
            if "job-name" in metadata["labels"]:
                if event["type"] == "ADDED":
                    self.job_pods.append(JobPod(self, event["object"]))
                    background(self._guarded, self.job_pods[-1].live)
                continue
            if event["type"] == "ADDED":
                self.services = self.api.call("GET", self.path + "/services")["items"]
                self._publish_node_ports()
                pod = Pod(self, event["object"])
                self.pods = {**self.pods, pod.name: pod}
                background(self._guarded, pod.live)
            if event["type"] == "DELETED" or "deletionTimestamp" in metadata:
                self.pods[metadata["name"]].deleted.set()

    def sync_volumes(self):
        """Like the kubelet, this updates no terminating pod."""
        for pod in self.pods.values():
            if pod.container and not pod.deleted.is_set():
                pod.sync_volumes()

    def claim(self, name):
        return os.path.join(self.folder, name)

    def lose_volume(self, pod):
        shutil.rmtree(self.claim("data-" + pod))

    def endpoints(self, service):
        spec = service["spec"]
        return [(pod, sandbox.address) for pod in self.pods.values() if (sandbox := pod.sandbox)
                and spec["selector"].items() <= pod.metadata["labels"].items()
                and (spec.get("publishNotReadyAddresses") or (pod.ready and not pod.deleted.is_set()))]

    def update_names(self):
        """A Service's name resolves to its endpoints, which spares a proxy."""
        with self.lock:
            pairs = []
            for service in self.services:
                name = f"{service['metadata']['name']}.{self.namespace}.svc.cluster.local"
                for pod, address in self.endpoints(service):
                    member = pod.spec["subdomain"] == service["metadata"]["name"]
                    pairs.append((address, f"{pod.spec['hostname']}.{name}" if member else name))
            self.engine.set_hosts(pairs)

    def _publish_node_ports(self):
        for service in self.services:
            for port in service["spec"]["ports"]:
                if "nodePort" in port and port["nodePort"] not in self.published:
                    self.published.add(port["nodePort"])
                    publish("0.0.0.0", port["nodePort"], lambda service=service, port=port: next(
                        ((address, pod.port(port["targetPort"])) for pod, address in self.endpoints(service)), None))
