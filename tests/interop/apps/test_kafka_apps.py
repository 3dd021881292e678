"""Apache Kafka's example applications on one node: the word count of Streams, and Connect's file source and sink."""
import collections
import os
import re
import time
from pathlib import Path

import pytest

from apps_lib import append, at_least, crashed, create, kill, launch, logs_no_error, produce
from cluster import KAFKA
from command import Result
from connect_lib import FILE_SINK, FILE_SOURCE, STRING, Worker

LINES = [f"line {i} all streams lead to kafka {i % 7}" for i in range(3000)]


def test_word_count(app_libs, namespace, start_node, scratch, check):
    def counts():
        got = Result(KAFKA, "kafka-console-consumer", "--bootstrap-server", node.bootstrap(), "--topic", "streams-wordcount-output",
                     "--from-beginning", "--timeout-ms", 8000, "--formatter-property", "print.key=true",
                     "--formatter-property", "value.deserializer=org.apache.kafka.common.serialization.LongDeserializer")
        return {word: int(n) for word, n in re.findall(r"^(\S+)\t(\d+)$", got.out, re.M)}

    node = start_node()
    create(node, 2, "streams-plaintext-input", "streams-wordcount-output --config cleanup.policy=compact")
    produce(node, "streams-plaintext-input", LINES[:2000])
    append("streams.properties", [f"bootstrap.servers={node.bootstrap()}", f"state.dir={scratch}/state"])
    app = launch("streams.log", KAFKA, "org.apache.kafka.streams.examples.wordcount.WordCountDemo", "streams.properties")
    check.eventually("Streams counts the words of 2,000 lines", counts, collections.Counter(" ".join(LINES[:2000]).split()))
    kill(app)
    logs_no_error(node)


@pytest.mark.parametrize("group", ["connect", None], ids=["distributed", "standalone"])
def test_connect(app_libs, namespace, start_node, scratch, check, group):
    def arrive(what, total):
        check.equal(what, at_least(total, lambda: Path("sunk").read_text().split("\n")[:-1]), LINES[:total])
        time.sleep(3)  # the worker flushes its offsets every second

    node, files = start_node(), [] if group else ["source.properties", "sink.properties"]
    connectors = {"source": {"connector.class": FILE_SOURCE, "file": f"{scratch}/text", "topic": "lines"},
                  "sink": {"connector.class": FILE_SINK, "file": f"{scratch}/sunk", "topics": "lines"}}
    for name, config in connectors.items():
        append(name + ".properties", [f"{key}={value}" for key, value in {"name": name, **config}.items()])
    append("text", LINES[:2000])
    Path("sunk").touch()
    os.mkdir("plugins")
    worker = Worker(node.bootstrap(), 8083, group, f"{scratch}/plugins", {"key.converter": STRING, "value.converter": STRING}).start(*files)
    if group:
        for name, config in connectors.items():
            worker.create(name, config)
    arrive("2,000 lines pass through a topic", 2000)
    with crashed(node):
        append("text", LINES[2000:2500])
    arrive("after kill -9 of the node, no line is lost or repeated", 2500)
    check.equal("the sink's task still runs", [task["state"] for task in worker.tasks("sink")], ["RUNNING"])
    if not group:
        worker.stop()
        append("text", LINES[2500:])
        worker.start(*files)
        arrive("a restarted worker continues from its offsets", 3000)
    worker.kill()
    logs_no_error(node)
