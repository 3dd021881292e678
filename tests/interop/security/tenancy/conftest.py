"""The Java client of the suite `tenants`."""
import subprocess
from pathlib import Path

import pytest

from cluster import INTEROP, sh


@pytest.fixture(scope="session")
def apps_libs():
    return sh(f"{INTEROP}/kafka/fetch", "apps").splitlines()[-1]


@pytest.fixture
def java(apps_libs, cluster):
    """java(command) gives Tenants.java one command and returns its answer."""
    client = subprocess.Popen(["java", "-Xmx400m", "-XX:-UsePerfData", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", apps_libs + "/*",
                               f"-Dlog4j2.configurationFile={INTEROP}/kafka/log4j2.properties", f"{INTEROP}/java/Tenants.java"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=open("java.log", "w"), text=True)

    def ask(command):
        print(command, file=client.stdin, flush=True)
        line = client.stdout.readline()
        assert line, Path("java.log").read_text()[-2000:]
        return line.strip()
    return ask
