"""control_plane.py: a real etcd, kube-apiserver and kube-controller-manager, and clients for them."""
import json
import os
import secrets
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

from cluster import ROOT, sh
from container import GATEWAY, write

CHART = os.path.join(ROOT, "pack/helm/rookery")
PORT = 6443
CONTROLLERS = "statefulset,job,disruption,serviceaccount,root-ca-cert-publisher"


def poll(condition, seconds=180):
    """Like waiting.until, for conditions that are expensive to test."""
    end = time.monotonic() + seconds
    while not (result := condition()) and time.monotonic() < end:
        time.sleep(0.5)
    return result


def make_certificate(path, subject, names=None, ca=None):
    """Writes path.crt and path.key. Without ca, it is a certificate authority."""
    signed = ["-CA", ca + ".crt", "-CAkey", ca + ".key", "-addext", "basicConstraints=CA:FALSE",
              "-addext", "subjectAltName=" + names] if ca else ["-addext", "keyUsage=keyCertSign"]
    sh("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "90",
       "-subj", subject, "-keyout", path + ".key", "-out", path + ".crt", *signed)


def run(*command, text=None):
    """Returns the exit status, the standard output and the standard error."""
    done = subprocess.run(command, input=text or "", capture_output=True, text=True, timeout=300)
    return done.returncode, done.stdout, done.stderr.strip()


def helm(folder, action, release, values, *options, chart=CHART):
    path = os.path.join(folder, "values.json")
    write(path, json.dumps({"image": {"repository": "registry.invalid/rookery"}, **values}))
    return run("helm", action, *([release] if release else []), chart, "-f", path, *options)


def previous_chart(folder):
    """Returns the path of the previous release's chart."""
    commit = Path(ROOT, "tests/compat/releases").read_text().splitlines()[-1].split()[0]
    sh("git", "-C", ROOT, "archive", f"--output={folder}/previous.tar", commit, "pack/helm")
    sh("tar", "-C", folder, "-xf", f"{folder}/previous.tar")
    # The pods run this build's server, which no longer accepts --standalone for one of several controllers.
    start = Path(folder, "pack/helm/rookery/scripts/start")
    start.write_text(start.read_text().replace("=--standalone", "=--initial-controllers=$node_id@$host:9093:$(rookery storage random-uuid)"))
    return str(start.parents[1])


class ControlPlane:
    def __init__(self, folder):
        self.folder, self.processes = folder, []
        self.url, self.token = f"https://{GATEWAY}:{PORT}", secrets.token_hex(16)
        os.makedirs(folder)
        ca, server = f"{folder}/ca", f"{folder}/server"
        make_certificate(ca, "/CN=kubernetes")
        make_certificate(server, "/CN=kube-apiserver", f"IP:{GATEWAY}", ca)
        self.tls = ssl.create_default_context(cafile=ca + ".crt")
        write(f"{folder}/tokens", f"{self.token},admin,1,system:masters\n")
        write(os.environ["KUBECONFIG"], json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": ca + ".crt"}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        os.chmod(os.environ["KUBECONFIG"], 0o600)
        self._start("etcd", f"--data-dir={folder}/etcd", "--listen-client-urls=http://127.0.0.1:2379",
                    "--advertise-client-urls=http://127.0.0.1:2379", "--listen-peer-urls=http://127.0.0.1:2380")
        self._start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--bind-address={GATEWAY}",
                    f"--advertise-address={GATEWAY}", f"--secure-port={PORT}", "--endpoint-reconciler-type=none",
                    f"--tls-cert-file={server}.crt", f"--tls-private-key-file={server}.key",
                    f"--token-auth-file={folder}/tokens", "--authorization-mode=RBAC",
                    f"--service-account-key-file={server}.crt", f"--service-account-signing-key-file={server}.key",
                    f"--service-account-issuer={self.url}", "--service-cluster-ip-range=10.96.0.0/24",
                    "--enable-priority-and-fairness=false")
        if not poll(self._ready, 300) or self.processes[-1].poll() is not None:
            raise RuntimeError(f"kube-apiserver did not start; see {folder}/kube-apiserver.log")
        self._start("kube-controller-manager", f"--kubeconfig={os.environ['KUBECONFIG']}", "--leader-elect=false",
                    f"--controllers={CONTROLLERS}", "--secure-port=0", f"--root-ca-file={ca}.crt")

    def _start(self, program, *options):
        with open(f"{self.folder}/{program}.log", "w") as log:
            self.processes.append(subprocess.Popen([program, *options], stdout=log, stderr=log,
                                                   env={**os.environ, "GOGC": "400"}))

    def _ready(self):
        if self.processes[-1].poll() is not None:
            return True
        try:
            return bool(self.open("GET", "/readyz").read())
        except OSError:
            return False

    def stop(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()

    def open(self, method, path, body=None, timeout=60):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(self.url + path, body and json.dumps(body).encode(), method=method,
                                         headers={"Authorization": "Bearer " + self.token, "Content-Type": kind})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=self.tls))
        return opener.open(request, timeout=timeout)

    def attempt(self, method, path, body=None):
        """Returns the HTTP status and the decoded response."""
        try:
            with self.open(method, path, body) as response:
                return response.status, json.load(response)
        except urllib.error.HTTPError as error:
            return error.code, json.load(error)

    def call(self, method, path, body=None):
        status, response = self.attempt(method, path, body)
        if status >= 300:
            raise RuntimeError(f"{method} {path}: {response.get('message')}")
        return response

    def restricted_namespace(self, name):
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
        poll(lambda: self.attempt("GET", f"/api/v1/namespaces/{name}/serviceaccounts/default")[0] == 200)
