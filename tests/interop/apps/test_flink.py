"""Flink SQL numbers the records of each word exactly once, while Flink and the node are killed."""
import json
import os
import time
from pathlib import Path

import pytest

from apps_lib import at_least, counts_exactly, crashed, create, environment, jars, kill, launch, logs_no_error, produce, values
from cluster import INTEROP, sh


@pytest.fixture(scope="session")
def class_path():
    folder = environment("flink", "pyflink/lib/flink-dist-*.jar", "wheel", "apache-flink-libraries==2.2.1")
    return f"{jars('flink')}/*:{next(folder.glob('lib/python3*/site-packages/pyflink'))}/lib/*"


def test_numbering(class_path, namespace, start_node, scratch):
    def start(*checkpoint):
        return launch("app.log", "java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-cp", "classes:" + class_path, "FlinkWords",
                      node.bootstrap(), checkpoints, *checkpoint)

    sh("javac", "-nowarn", "-d", "classes", "-cp", class_path, f"{INTEROP}/java/FlinkWords.java")
    node, words, checkpoints = start_node(), [f"word{i % 7}" for i in range(6000)], Path(scratch, "checkpoints")
    lines = [json.dumps({"word": word}) for word in words]
    checkpoints.mkdir()
    create(node, 1, "flink-in", "flink-out")
    produce(node, "flink-in", lines[:2000])
    app = start()
    assert at_least(1, lambda: values(node, "flink-out")), Path("app.log").read_text()[-1500:]
    produce(node, "flink-in", lines[2000:4000])
    kill(app)
    app = start(max(checkpoints.glob("*/chk-*/_metadata"), key=os.path.getmtime).parent)
    counts_exactly("after kill -9, Flink continues from its checkpoint", node, "flink-out", words[:4000])
    with crashed(node):
        time.sleep(1)
    produce(node, "flink-in", lines[4000:])
    counts_exactly("it continues after kill -9 of the node", node, "flink-out", words)
    kill(app)
    logs_no_error(node)
