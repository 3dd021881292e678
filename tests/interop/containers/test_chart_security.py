"""The chart is safe by default, keeps an earlier installation as it is, and secures an open cluster while it runs."""
import base64
import signal
import socket
import ssl
from pathlib import Path

import pytest

import ways
from chart_fixtures import *  # noqa: F401, F403
from chart_values import ISSUER, NODE_PORTS, OPEN, SMALL, define_resource
from container import Container, Sandbox
from control_plane import CHART, make_certificate, poll, previous_chart, run
from load import TOPIC, Load
from raw import Closed, Conn
from release import TOOLS, Release, login

pytestmark = pytest.mark.time_limit(1100)
PLAIN = {"librdkafka": {}}


def answers(release, port, way):
    """Whether broker 0 answers a request beyond ApiVersions."""
    try:
        with Conn(port, host=release.host("broker-0"), way=way, timeout=10) as connection:
            connection.quorum()
            return True
    except (OSError, Closed):
        return False


def check_strangers(release, ports, admin):
    ca, own = admin["ca"].removesuffix(".crt"), release.kubelet.folder + "/stranger"
    make_certificate(own, "/CN=rookery-node")
    Path(own + ".pem").write_text(Path(own + ".key").read_text() + Path(own + ".crt").read_text())
    release.check("the administrator gets an answer", answers(release, ports[0], admin))
    for name, way in (("plaintext", PLAIN), ("TLS without a login", {"ca": admin["ca"]}),
                      ("a wrong password", login(ca, "rookery-admin", "wrong")),
                      ("a certificate of its own", {"ca": admin["ca"], "key": own + ".pem"})):
        admitted = [port for port in ports if answers(release, port, way)]
        release.check(f"a client with {name} gets none on {ports}", not admitted, admitted or "")


def in_another_pod(release, properties, *arguments):
    """Runs a rookery command in a container that has only this client config."""
    folder, sandbox = Path(release.kubelet.folder, "client"), Sandbox(release.kubelet.engine)
    folder.mkdir(exist_ok=True)
    (folder / "client.properties").write_text(properties)
    (folder / "log").write_text("")
    command = ["rookery", *arguments, "--command-config", "/client/client.properties"]
    status = Container(sandbox, command, {}, [(str(folder), "/client", True)], 1000, 1000, folder / "log").process.wait()
    sandbox.close()
    return status, (folder / "log").read_text()


def check_rights(release):
    account = f"--as=system:serviceaccount:{release.namespace}:rookery"
    rows = run("kubectl", "auth", "can-i", "--list", "--no-headers", "-n", release.namespace, account)[1].splitlines()
    rights = sorted(" ".join(row.split()) for row in rows if not row.startswith((" ", "selfsubject")))
    release.check("the pods may only read their StatefulSets and each other, and fill their Secrets", rights == [
        *(f"pods [] [rookery-broker-{i}] [get]" for i in range(3)),
        "secrets [] [rookery-admin] [get patch]", "secrets [] [rookery-ca] [get patch]",
        "statefulsets.apps [] [rookery-broker] [get]", "statefulsets.apps [] [rookery-controller] [get]"], rights)


def reachable_ports(release):
    """What the NetworkPolicy opens to pods of other releases, or None if none selects the pods. Nothing here enforces it."""
    labels = release.pod("broker-0").metadata["labels"].items()
    for policy in release.api.call("GET", f"/apis/networking.k8s.io/v1/namespaces/{release.namespace}/networkpolicies")["items"]:
        if policy["spec"]["podSelector"]["matchLabels"].items() <= labels:
            return [port["port"] for rule in policy["spec"]["ingress"] if "from" not in rule for port in rule["ports"]]


def check_renewal(release, admin):
    """Gives a pod a certificate that is as old as one that is due."""
    pod = release.pod("broker-1")

    def served():
        with socket.create_connection((pod.sandbox.address, 9092), timeout=10) as plain:
            context = ssl.create_default_context(cafile=admin["ca"])
            with context.wrap_socket(plain, server_hostname=release.bootstrap.split(":")[0]) as secure:
                return ssl.cert_time_to_seconds(secure.getpeercert()["notAfter"])
    before = served()
    status, output = pod.container.run("sh", "-c", "cd /tmp/tls && openssl req -config /dev/null -x509 -key tls.key -subj /CN=old "
                                       "-CA ca.crt -CAkey ca.key -days 59 -out ../aged && mv ../aged tls.crt")
    assert status == 0, output
    release.expect("a certificate that is due is renewed without a restart", lambda: served() > before)


def test_defaults(check, api, engine):
    release = Release(check, api, engine, "defaults", {})
    release.apply("install")
    release.check("the notes name the administrator's Secret", "get secret rookery-admin" in release.output)
    release.expect("all pods become Ready", release.settled)
    release.create_topic()
    admin, secrets = release.administrator(), [release.read_secret(name) for name in ("rookery-ca", "rookery-admin")]
    check_strangers(release, [9092, 9093, 9094], admin)
    result = in_another_pod(release, secrets[1]["client.properties"], "topics", "--list")
    release.check("another pod needs only client.properties", result == (0, TOPIC + "\n"), result)
    release.check("the NetworkPolicy opens only the client ports", reachable_ports(release) == [9092, 9096])
    check_rights(release)
    status, output = release.pod("broker-0").container.run("sh", "-c", "echo secret | rookery security add-user alice "
                                                           "--produce orders --consume orders --password-file - --to /tmp/alice")
    release.check("the notes' command adds a user", status == 0
                  and answers(release, 9092, login(admin["ca"].removesuffix(".crt"), "alice", "secret")), output if status else "")
    check_renewal(release, admin)

    password = 'a, b\\"$(c)=[d]'
    api.call("PATCH", release.kubelet.path + "/secrets/rookery-admin", {"data": {"password": base64.b64encode(password.encode()).decode()}})
    release.expect("a changed password applies", lambda: answers(release, 9092, release.administrator()))
    secrets[1] = release.read_secret("rookery-admin")
    release.check("and is in client.properties", in_another_pod(release, secrets[1]["client.properties"], "topics", "--list")[0] == 0)
    release.check("no password is in a log", not any(
        pod.logged(word) for pod in release.kubelet.pods.values() for word in (password, admin["login"][2])))

    release.check("an upgrade cannot turn TLS off", "tls.enabled cannot change" in release.helm("upgrade", **OPEN))
    release.remove()
    assert run("helm", "uninstall", "rookery", "-n", release.namespace)[0] == 0
    release.apply("install", restart={"waitSeconds": 0, "shutdownSeconds": 10})
    release.expect("after helm uninstall, it can be installed again", release.settled)
    release.check("with the same Secrets", [release.read_secret(name) for name in ("rookery-ca", "rookery-admin")] == secrets)

    pod = release.pod("broker-2")
    assert pod.container.run("bash", "-c", "kill -STOP $(dirname $(grep -l ^rookery-server /proc/[0-9]*/cmdline) | cut -d/ -f3)")[0] == 0
    pod.expected_status = 128 + signal.SIGKILL
    release.delete("broker-2")
    release.expect("a server that hangs is killed after restart.shutdownSeconds",
                   lambda: release.pod("broker-2") is not pod and release.settled())
    release.remove()


def test_issuer(check, api, engine):
    """The suite stands in for cert-manager: it issues what the Certificate asks for."""
    define_resource(api, "cert-manager.io", "Certificate")
    release = Release(check, api, engine, "issuer", {
        **ISSUER, "brokers": {"replicas": 4}, "external": {"enabled": True, "host": "kafka-{id}.example.com"}})
    ca = release.kubelet.folder + "-ca"
    make_certificate(ca, "/CN=authority")

    def cert_manager():
        spec = api.call("GET", "/apis/cert-manager.io/v1/namespaces/issuer/certificates/rookery")["spec"]
        subject = f"/OU={spec['subject']['organizationalUnits'][0]}/CN={spec['commonName']}"
        release.issue(spec["secretName"], ca, subject, ["DNS:" + name for name in spec["dnsNames"]])

    def external_names():
        with Conn(9095, host=release.host("broker-0"), way=admin) as connection:
            return [name for _, name in connection.s.getpeercert()["subjectAltName"] if name.endswith("example.com")]
    release.apply("install")
    cert_manager()
    release.expect("all pods become Ready", release.settled)
    admin = release.administrator()
    release.check("clients get the issuer's CA", Path(admin["ca"]).read_text() == Path(ca + ".crt").read_text())
    release.check("the certificate has each broker's name", external_names() == [f"kafka-{i}.example.com" for i in range(4)])
    release.apply("upgrade", brokers={"replicas": 3})
    release.check("a departing broker keeps its Service", api.attempt("GET", release.kubelet.path + "/services/rookery-external-3")[0] == 200)
    release.expect("the broker leaves", lambda: release.settled() and release.brokers() == {0, 1, 2})
    cert_manager()
    release.expect("the others accept a certificate without its name", lambda: len(external_names()) == 3)
    release.remove()


def test_upgrade_with_tls(check, api, engine):
    release = Release(check, api, engine, "kept", {
        "tls": {"enabled": True, "secretName": "tls"}, "auth": {"enabled": True, "secretName": "users", "superUsers": ["admin"]}}, "template")
    ca = release.kubelet.folder + "-ca"
    make_certificate(ca, "/CN=authority")
    release.issue("tls", ca, "/CN=node", [f"DNS:{name}.kept.svc.cluster.local" for name in ("rookery", "*.rookery-nodes")])
    release.secret("users", {"admin": "secret"})
    ways.tell(ca + "-ways.json", {9092: login(ca, "admin", "secret")})
    release.chart = previous_chart(engine.folder)
    release.apply("install")
    release.expect("the previous release's chart installs a cluster with TLS and users", release.settled)
    release.create_topic()
    load, leaders, release.chart = Load(release.kubelet.folder, release.bootstrap), release.watch_leaders(TOPIC), CHART
    release.check("an upgrade with the same values is refused", "set the missing ones to false" in release.helm("upgrade"))
    release.apply("upgrade", networkPolicy={"enabled": False})
    release.expect("with networkPolicy.enabled=false, it completes", release.settled, 400)
    release.check("and there is no NetworkPolicy", reachable_ports(release) is None)
    leaders()
    load.finish(check, "kept")
    load.verify(check, "kept", release.bootstrap)
    release.remove()


def upgrade_the_previous_release(release):
    first = dict(release.kubelet.pods)
    release.chart = CHART
    error = release.helm("upgrade")
    release.check("an upgrade with the same values is refused",
                  ("Set tls.enabled=false" if release.tool == "helm" else "is invalid: spec") in error, error[-160:])
    release.check("and leaves the pods as they are", release.settled() and release.kubelet.pods == first
                  and reachable_ports(release) is None)
    if release.tool == "helm":
        release.check("so is one that also removes nodes", "cannot drain" in release.helm("upgrade", **OPEN, controllers={"replicas": 1}))
    release.apply("upgrade", **OPEN)
    release.expect("with tls.enabled=false, it completes", release.settled, 400)
    release.check("and the cluster is still open", answers(release, 9092, PLAIN) and reachable_ports(release) is None)


def skip_a_step(release):
    pod = release.pod("broker-2")
    release.apply("upgrade", tls=None, securingStep=2)
    release.expect("a pod does not stop for a step that was skipped", lambda: pod.logged("cannot go from 0 to 2"))


@pytest.mark.parametrize("tool", TOOLS)
def test_securing(check, api, engine, tool):
    """With helm, the clients are inside Kubernetes. With template, they use node ports, and the roles are separate."""
    outside = tool == "template"
    release = Release(check, api, engine, f"securing-{tool}", {"mode": "separate", "external": NODE_PORTS} if outside else {}, tool)
    release.chart = previous_chart(engine.folder)
    release.apply("install")
    release.expect("the previous release's chart installs an open cluster", release.settled)
    release.create_topic()

    def address(first_node_port):
        return ",".join(f"127.0.1.{i + 1}:{first_node_port + i}" for i in range(3)) if outside else release.bootstrap
    old, leaders = Load(release.kubelet.folder, address(30920)), release.watch_leaders(TOPIC)
    upgrade_the_previous_release(release)
    if outside:
        release.values["external"] = {**NODE_PORTS, "securedPort": 31000}
        skip_a_step(release)

    release.apply("upgrade", tls=None, securingStep=1)
    release.expect("step 1 opens the secured listeners", release.settled, 400)
    admin = release.administrator(9096, 31000, 31001, 31002)
    release.bootstrap = release.bootstrap.replace("9092", "9096")
    new = Load(release.kubelet.folder, address(31000), 2)
    release.apply("upgrade", securingStep=2)
    release.expect("step 2 moves the nodes to them", release.settled, 400)
    old.finish(check, f"{release.namespace}, the plaintext client")
    release.apply("upgrade", securingStep=3)
    release.expect("step 3 closes the others", release.settled, 400)
    leaders()
    new.finish(check, f"{release.namespace}, the secured client")
    new.verify(check, release.namespace, address(31000), old)
    check_strangers(release, [9096, 9092, 9093, 9094, 9095, 9097, 9098, 9099], admin)
    release.check("the NetworkPolicy opens only the client ports", reachable_ports(release) == [9092, 9096] + [9095, 9099] * outside)
    error = release.helm("upgrade", securingStep=None)
    release.check("the value cannot be dropped", ("cannot go from 3 to 0" if tool == "helm" else "is invalid: spec") in error, error[-160:])
    release.remove()


ONE_OF_EACH = {**SMALL, "brokers": {"replicas": 1}, "controllers": {"replicas": 1}}


@pytest.mark.parametrize("first, second, third", [(1, 2, 3), (3, 2, 1)], ids=["up", "down"])
def test_steps_of_two_sets(check, api, engine, first, second, third):
    """The brokers' rollout is paused, so the controllers are a step ahead."""
    release = Release(check, api, engine, f"steps-{first}", {**ONE_OF_EACH, "mode": "separate", "securingStep": first})
    release.apply("install")
    release.expect("both pods become Ready", release.settled)
    release.pause_rollout("broker")
    old, broker = release.pod("controller-0"), release.pod("broker-0")
    release.apply("upgrade", securingStep=second)
    release.expect("the controller takes a step", lambda: release.pod("controller-0") is not old and release.pod("controller-0").ready)
    pod = release.pod("controller-0")
    release.apply("upgrade", securingStep=third)
    release.expect("but no second one", lambda: pod.logged(f"cannot go from {first} to {third} at once, and rookery-broker-0 has {first}"))
    release.check("and both keep running", pod.container.running() and broker.container.running())
    release.apply("upgrade", securingStep=second)
    release.pause_rollout("broker", False)
    release.expect("with the earlier value, the rollout completes", lambda: release.pod("broker-0") is not broker and release.settled())
    release.remove()


def test_kept_volumes(check, api, engine):
    release = Release(check, api, engine, "kept-volumes", {**ONE_OF_EACH, "securingStep": 3})

    def reinstall(**changes):
        release.remove()
        assert run("helm", "uninstall", "rookery", "-n", release.namespace)[0] == 0
        release.apply("install", **changes)
    release.apply("install")
    release.expect("the pod becomes Ready", release.settled)
    release.create_topic()
    reinstall(securingStep=None)
    problems = poll(lambda: release.kubelet.problems)
    release.check("without securingStep, the pod exits and names the value", len(problems) == 1 and "exited" in problems[0]
                  and release.pod("broker-0").logged("install again with securingStep=3"), problems)
    problems.clear()
    reinstall(securingStep=3)
    release.expect("with the value, it starts", release.settled)
    for changes in {"securingStep": 2}, {"securingStep": 1}, {"securingStep": None, **OPEN}:
        pod = release.pod("broker-0")
        release.apply("upgrade", **changes)
        release.expect(f"it goes back with {changes}", lambda: release.pod("broker-0") is not pod and release.settled())
    release.check("the cluster is open, and has its topic", answers(release, 9092, PLAIN) and TOPIC in release.rookery("topics", "--list"))
    release.remove()
