"""client_libraries.py: fixtures that install third-party clients into the cache. A client that cannot be installed fails the case."""
import os
import sys
from pathlib import Path

import pytest

from cluster import INTEROP, sh
from command import Result

CACHE = Path(os.environ.get("ROOKERY_TEST_CACHE", Path.home() / ".cache/rookery-tests"))


@pytest.fixture(scope="session")
def python_clients() -> str:
    """A Python interpreter with confluent-kafka, kafka-python and aiokafka. The case can import them too."""
    python = CACHE / "venv/bin/python"
    if not python.exists():
        sh(sys.executable, "-m", "venv", CACHE / "venv")
    if Result(python, "-c", "import confluent_kafka, kafka, aiokafka, cramjam").status:
        sh(python, *"-m pip install -q confluent-kafka==2.16.2 kafka-python aiokafka cramjam lz4 python-snappy zstandard crc32c".split())
    sys.path.append(sh(python, "-c", "import site; print(site.getsitepackages()[0])").strip())
    return str(python)


@pytest.fixture(scope="session")
def kafkajs() -> None:
    """Lets the program node find kafkajs."""
    if not (CACHE / "node/node_modules/kafkajs").exists():
        sh("npm", "install", "--no-fund", "--no-audit", "--prefix", CACHE / "node", "kafkajs")
    os.environ.update(NODE_PATH=str(CACHE / "node/node_modules"), KAFKAJS_NO_PARTITIONER_WARNING="1")


@pytest.fixture(scope="session")
def franz() -> str:
    """The program in ../clients/go, which uses franz-go."""
    sh("go", "build", "-mod=mod", "-buildvcs=false", "-o", CACHE / "franz", ".", cwd=f"{INTEROP}/clients/go")
    return str(CACHE / "franz")
