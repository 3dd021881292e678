"""engine.py: a real container engine (Podman and crun) with Docker's API, in the namespaces of a test case.

Containers get the default seccomp profile and capabilities, volumes, networks, DNS names and published ports, but no
route out. They get no cgroups, so limits, `pause` and `stats` do not work.

The image is the second stage of pack/Containerfile, with a package of this build's programs. Its base is a minimal
Debian that already has the dependencies. Each is kept in a store of its own in the cache, which engines only read.
"""
import hashlib
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import time
from pathlib import Path

import pytest

import isolation
from cluster import ROOKERY, ROOT, sh
from command import Result
from debian_root import CACHE, bare_debian, cached
from minio import install
from waiting import until

PROGRAMS = [Path(ROOKERY), Path(ROOKERY + "-connect-worker")]
PACK = Path(ROOT, "pack")
STORES = CACHE / "engine"
UNUSED_SECONDS = 24 * 3600  # after which a store is deleted
SOCKET = "/run/docker.sock"
# Testcontainers reads a tag as the version of Confluent's image.
TAGS = "rookery:latest", "rookery:7.9.0", "rookery:8.0.0"
# Podman 4.3 lists the ports of EXPOSE as port bindings, and Testcontainers 11 and later for Node.js waits for them.
WITHOUT_EXPOSE = "rookery-unexposed:7.9.0", "rookery-unexposed:8.0.0"
CONFIG = """
[containers]
cgroups = "disabled"
default_ulimits = []
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "crun"
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
"""
PRIVATE = "mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /sys/fs/cgroup"


def configure(folder, store, shared):
    """Returns the variables of an engine that writes to the store, and also has the images of the shared ones."""
    Path(folder, "containers.conf").write_text(CONFIG)
    Path(folder, "storage.conf").write_text(f"""[storage]\ndriver = "overlay"\ngraphroot = "{store}"\nrunroot = "/run/store"
        [storage.options]\nadditionalimagestores = {json.dumps(list(map(str, shared)))}\n""")
    return {"CONTAINERS_CONF": f"{folder}/containers.conf", "CONTAINERS_STORAGE_CONF": f"{folder}/storage.conf"}


def store_of(name, inputs, shared, fill):
    """The store for these inputs. fill(folder) prepares a build context, and returns the commands that make the images."""
    def make(store):
        with tempfile.TemporaryDirectory() as folder:
            build = "build() { podman build --pull-never --layers=false --isolation chroot --network host \"$@\" .; }"
            Result("unshare", "--mount", "sh", "-ec", f"{PRIVATE}; {build}; {fill(Path(folder))}", cwd=folder, timeout=None,
                   env=os.environ | configure(folder, store, shared)).require()

    store = cached(STORES / f"{name}-{hashlib.sha256(repr(inputs).encode()).hexdigest()[:16]}", make)
    store.touch()
    for other in STORES.glob(f"{name}-*"):
        if other.stat().st_mtime < time.time() - UNUSED_SECONDS:
            shutil.rmtree(other, ignore_errors=True)
    return store


def owners(libraries):
    found = sh("dpkg", "-S", *(f"/*-linux-gnu/{name}" for name in libraries))
    return sorted(set(re.findall(r"^([^\s:,]+):\w+:", found, re.M)))


@pytest.fixture(scope="session")
def stores():
    """Builds the images unless the cache has them. That needs this machine's network, for Debian's packages."""
    if not isolation.namespaces_allowed():
        pytest.skip("this user may not create namespaces; root may")
    assert shutil.which("podman"), "podman is not installed: run ./dev install extended"
    stage = "FROM localhost/base\n" + (PACK / "Containerfile").read_text().rpartition("\nFROM $BASE\n")[2]
    libraries = sorted(set(re.findall(r"NEEDED.*\[(.*)\]", sh("readelf", "-d", *PROGRAMS))))
    depends = re.findall(r" (lib[\w.-]+)", "".join(re.findall(r"^Depends:(.*)", (PACK / "debian/control").read_text(), re.M)))
    others = re.findall(r"[\w.-]+", re.search(r"/deb/\*\.deb(.*?)&&", stage, re.S)[1])

    def fill_base(folder):
        packages = " ".join(owners(libraries) + depends + others)
        (folder / "Containerfile").write_text(f"""FROM localhost/bare
            ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
            RUN apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install {packages}""")
        return f"tar -C {bare_debian()} --exclude='*.deb' -c . | podman import - localhost/bare; build -t localhost/base"

    def fill_image(folder):
        shutil.copytree(PACK, folder / "pack")
        shutil.copytree(PACK / "image", folder / "deb/image")
        sh("install", "-D", "-t", folder / "package/usr/bin", *PROGRAMS)
        sh("install", "-d", "-m", "755", folder / "package/DEBIAN")
        (folder / "package/DEBIAN/control").write_text(
            f"Package: rookery-tools\nVersion: 0\nArchitecture: all\nMaintainer: tests\nDescription: this build\nDepends: {', '.join(depends)}\n")
        sh("dpkg-deb", "-Znone", "--build", folder / "package", folder / "deb")
        recipe = "FROM scratch AS build\nCOPY deb /deb\n" + stage
        (folder / "Containerfile").write_text(re.sub(r"^EXPOSE .*\n", "", recipe, flags=re.M))
        (folder / "exposed").write_text(f"FROM {WITHOUT_EXPOSE[0]}\n" + "".join(re.findall(r"^EXPOSE .*\n", recipe, re.M)))
        return f"build -t {' -t '.join(WITHOUT_EXPOSE)}; build -f exposed -t {' -t '.join(TAGS)}"

    base = store_of("base", [libraries, depends, others], [], fill_base)
    files = [*PROGRAMS, Path(__file__), PACK / "Containerfile", PACK / "container-run", *sorted((PACK / "image").iterdir())]
    return [base, store_of("image", [base, *(hashlib.sha256(file.read_bytes()).digest() for file in files)], [base], fill_image)]


@pytest.fixture(scope="session")
def compose_program():
    """Installing it needs this machine's network, which a case no longer has."""
    return install("docker-compose", "docker-compose")


class Engine:
    """Programs that the case starts find the engine through DOCKER_HOST."""

    def __init__(self, folder, stores):
        assert isolation.private_mounts
        sh("sh", "-ec", PRIVATE + "; echo nameserver 127.0.0.1 > /run/resolv.conf; mount --bind /run/resolv.conf /etc/resolv.conf")
        for name in "http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY":
            os.environ.pop(name, None)
        os.environ.update(configure(folder, f"{folder}/store", stores), DOCKER_HOST=f"unix://{SOCKET}")
        with open(f"{folder}/engine.log", "w") as log:
            subprocess.Popen(["podman", "system", "service", "--time", "0", f"unix://{SOCKET}"], stdout=log, stderr=log)
        assert until(lambda: os.path.exists(SOCKET), 60), Path(folder, "engine.log").read_text()

    def run_health_checks(self):
        """Podman leaves the timers of health checks to systemd, so this thread stands in for them."""
        def loop():
            while True:
                for container in subprocess.run(["podman", "ps", "-q"], capture_output=True, text=True).stdout.split():
                    subprocess.run(["podman", "healthcheck", "run", container], capture_output=True)
                time.sleep(1)
        threading.Thread(target=loop, daemon=True).start()


@pytest.fixture
def engine(stores, namespace, scratch):
    return Engine(scratch, stores)
