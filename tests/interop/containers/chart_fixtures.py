"""chart_fixtures.py: the fixtures of the chart's suites."""
import os

import pytest

from container import Engine
from control_plane import ControlPlane
from kubelet import register_nodes
from minio import install

__all__ = ["api", "engine", "private_settings", "programs"]
PACKAGES = {"helm": "kubernetes-helm", "kubectl": "kubernetes-client", "kube-apiserver": "kubernetes-server", "etcd": "etcd"}


@pytest.fixture(scope="session", autouse=True)
def programs():
    for program, package in PACKAGES.items():
        os.environ["PATH"] += os.pathsep + str(install(program, package).parent)


@pytest.fixture(autouse=True)
def private_settings(namespace, scratch):
    """Nothing may use the caller's own cluster or Helm settings."""
    for name in [name for name in os.environ if name.startswith(("HELM_", "KUBERNETES_"))]:
        del os.environ[name]
    for name in "KUBECONFIG", "KUBECACHEDIR", "HELM_CACHE_HOME", "HELM_CONFIG_HOME", "HELM_DATA_HOME":
        os.environ[name] = os.path.join(scratch, name.lower())


@pytest.fixture
def engine(scratch):
    return Engine(scratch)


@pytest.fixture
def api(engine):
    api = ControlPlane(os.path.join(engine.folder, "control-plane"))
    register_nodes(api)
    yield api
    api.stop()
