"""The fixtures of the suites that run Apache Kafka's applications."""
import os

import pytest

from cluster import INTEROP, sh
from sharing import java


@pytest.fixture(scope="session")
def app_libs():
    """Kafka's jars with Streams, Connect and MirrorMaker. All Java programs of the case use them."""
    folder = os.environ["KAFKA_LIBS"] = sh(f"{INTEROP}/kafka/fetch", "apps").strip()
    return folder


@pytest.fixture
def exactly(app_libs, scratch):
    """The command that runs ../java/Exactly.java."""
    sh("javac", "-nowarn", "-d", "classes", "-cp", app_libs + "/*", f"{INTEROP}/java/Exactly.java")
    return java(f"{scratch}/classes", "Exactly")
