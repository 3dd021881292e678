"""release.py: downloads the test jars of a Kafka release, and builds the seam for them. The results are cached."""
import fcntl
import functools
import hashlib
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

HERE = Path(__file__).resolve().parent
CACHE = Path(os.environ.get("ROOKERY_TEST_CACHE", Path.home() / ".cache/rookery-tests")) / "upstream"
SOURCES = sorted(HERE.glob("java/*.java"))

# Kafka's modules: the newest release whose tests were published, and their Maven artifact.
MODULES = {
    "core": ("4.4.0", "kafka_2.13"),
    "server": ("4.4.0", "kafka-server"),
    "storage": ("4.4.0", "kafka-storage"),
    "tools": ("4.4.0", "kafka-tools"),
    "connect": ("4.4.0", "connect-runtime"),
    "clients": ("4.3.1", "kafka-clients-integration-tests"),
    "streams": ("4.3.1", "kafka-streams-integration-tests"),
    "mirror": ("4.3.1", "connect-mirror"),
}


def run(*command: str | Path) -> str:
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 0, f"{command[0]} failed:\n{result.stdout[-4000:]}{result.stderr[-4000:]}"
    return result.stdout


def cached(name: str, inputs: list[Path], make: Callable[[Path], None]) -> Path:
    """A folder that make() has filled. It is made again when an input changes."""
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in inputs)).hexdigest()[:12]
    folder, partial = CACHE / f"{name}-{digest}", CACHE / f"{name}-{digest}.partial"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir()
            make(partial)
            partial.rename(folder)
    return folder


class Release:
    def __init__(self, version: str) -> None:
        self.version = version
        self.jars = cached(f"jars-{version}", [HERE / "pom.xml"], self.download)
        seam = cached(f"seam-{version}", [HERE / "pom.xml", *SOURCES], self.build)
        self.class_path = f"{seam}:{self.jars}/*"

    def download(self, folder: Path) -> None:
        run("mvn", "-q", "-B", "-P", self.version, "-f", HERE / "pom.xml", "dependency:copy-dependencies", f"-DoutputDirectory={folder}")

    def build(self, folder: Path) -> None:
        run("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-Xlint:all,-classfile,-path", "-Werror",
            "-cp", f"{self.jars}/*", "-d", folder, *SOURCES)
        for program in "RsaKeys", "Patcher":
            run("java", "-cp", f"{self.jars}/*:{folder}", f"upstream.{program}", folder)

    def test_classes(self, artifact: str) -> list[str]:
        """The classes of the artifact's tests that start a cluster."""
        return run("java", "-cp", self.class_path, "upstream.ClassFinder", self.jars / f"{artifact}-{self.version}-test.jar").split()


@functools.cache
def release(version: str) -> Release:
    return Release(version)
