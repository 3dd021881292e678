"""The value apply.file, with the manual's example. The real Job controller runs the Job."""
import json

import pytest

from chart_fixtures import *  # noqa: F401, F403
from chart_values import OPEN, ROLE, SMALL
from control_plane import run
from examples import sections
from raw import Conn
from release import TOOLS, Release, login

pytestmark = pytest.mark.time_limit(600)


def manuals_values():
    """kubectl is the only YAML parser here, and it wants an object."""
    example = sections("kubernetes")["Topics, users and ACLs"][0].text
    text = "apiVersion: example.com/v1\nkind: Values\nmetadata: {name: a}\n" + example
    return {"apply": json.loads(run("kubectl", "label", "--local", "-o", "json", "-f", "-", "a=b", text=text)[1])["apply"]}


def partitions(release, way):
    with Conn(9092, host=release.host("broker-0"), way=way) as connection:
        return len(connection.metadata("orders")[1]["orders"][1])


def applied(release, text):
    return lambda: release.settled() and any(pod.logged(text) for pod in release.kubelet.job_pods)


@pytest.mark.parametrize("tool", TOOLS)
def test_apply(check, api, engine, tool):
    release = Release(check, api, engine, f"apply-{tool}", {**manuals_values(), "serviceAccount": {"annotations": ROLE}}, tool)
    release.secret("passwords", {"billing": "secret"})
    release.apply("install")
    release.expect("the installation applies the file", applied(release, "Applied "))
    release.check("at the first attempt", len(release.kubelet.job_pods) == 1)
    account = api.call("GET", f"{release.kubelet.path}/serviceaccounts/{release.kubelet.job_pods[0].spec['serviceAccountName']}")
    release.check("without the nodes' account or their cloud role",
                  account["metadata"]["name"] == "rookery-apply" and not ROLE.keys() & account["metadata"].get("annotations", {}).keys())
    billing = login(release.administrator()["ca"].removesuffix(".crt"), "billing", "secret")
    release.check("its user logs in, and sees its topic", partitions(release, billing) == 6)
    first, values = dict(release.kubelet.pods), release.values["apply"]
    release.apply("upgrade", apply={**values, "file": values["file"].replace("partitions: 6", "partitions: 8")})
    release.expect("an upgrade applies the changed file", lambda: partitions(release, billing) == 8)
    release.check("without a restart", release.kubelet.pods == first)
    error = release.helm("upgrade", apply={**values, "file": values["file"].replace("partitions: 6", "partition: 9")})
    release.expect("the log names the line of a mistake", applied(release, "apply.yaml, line 2"))
    release.check("which fails helm upgrade, but not kubectl apply", bool(error) == (tool == "helm"), error)
    release.remove()


@pytest.mark.parametrize("name, values", [("open", OPEN), ("tls", {"auth": {"enabled": False}})])
def test_without_authentication(check, api, engine, name, values):
    release = Release(check, api, engine, f"apply-{name}", {
        **values, **SMALL, "brokers": {"replicas": 1}, "controllers": {"replicas": 1}, "apply": {"file": "topics: [{name: orders}]"}})
    release.apply("install")
    release.check("the topic exists when helm install returns", release.rookery("topics", "--list") == "orders\n")
    release.remove()
