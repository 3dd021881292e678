"""Quix Streams counts words exactly once, while it loses its state and the node is killed."""
import shutil
import time
from pathlib import Path

import pytest

from apps_lib import at_least, counts_exactly, crashed, create, environment, kill, launch, logs_no_error, produce, stop, values


@pytest.fixture(scope="session")
def quix():
    return environment("quix", "quixstreams", "quixstreams") / "bin/python"


def test_word_count(quix, namespace, start_node):
    def start():
        return launch("app.log", quix, Path(__file__).with_name("apps_quix.py"), node.bootstrap(), "state")

    node, lines = start_node(), [f"all streams lead to kafka {i % 7}" for i in range(1500)]
    create(node, 2, "quix-lines")
    produce(node, "quix-lines", lines[:800])
    app = start()
    assert len(at_least(1000, lambda: values(node, "quix-counts"))) >= 1000
    kill(app)
    shutil.rmtree("state")
    produce(node, "quix-lines", lines[800:1200])
    app = start()
    counts_exactly("after kill -9, it restores its state from the changelog", node, "quix-counts", " ".join(lines[:1200]).split())
    with crashed(node):
        time.sleep(1)
    produce(node, "quix-lines", lines[1200:])
    counts_exactly("it continues after kill -9 of the node", node, "quix-counts", " ".join(lines).split())
    stop(app)
    logs_no_error(node)
