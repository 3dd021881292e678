"""Real text passes through third-party clients with each codec, and another client reads the same bytes."""
import glob
import itertools
import os
import subprocess
from pathlib import Path

import pytest

from cluster import KAFKA
from command import tool

HERE = Path(__file__).parent
SOURCES = ["/var/lib/apt/lists/*Packages", "/usr/share/dict/*", "/usr/share/doc/*/copyright", "/usr/lib/python3*/**/*.[ph]*", "/usr/include/**/*.[ph]*"]
FAST = [*(("kcat", codec, "confluent") for codec in ("gzip", "snappy", "lz4", "zstd")), ("franz", "snappy", "franz")]
SLOW = [("confluent", "zstd", "kafkapython"), ("kafkapython", "gzip", "aiokafka"), ("aiokafka", "lz4", "confluent"),
        ("kafkajs", "gzip", "kcat"), ("java", "lz4", "java"), ("kcat", "lz4", "java")]  # these get a fifth of the lines


def text_lines(utf8):
    for pattern in SOURCES:
        for file in filter(os.path.isfile, glob.iglob(pattern, recursive=True)):
            for line in filter(None, Path(file).read_bytes().translate(None, b"\r\0").split(b"\n")):
                yield (line[:4000].decode(errors="replace").encode() if utf8 else line[:4000]) + b"\n"


@pytest.mark.parametrize("producer, codec, consumer", FAST + SLOW)
def test_round_trip(python_clients, kafkajs, franz, kafka_libs, start_node, check, producer, codec, consumer, lines=1000000):
    def command(client, action, *more):
        if client in special[action]:
            return special[action][client]
        return [*([franz] if client == "franz" else [python_clients, HERE / "py.py", client]), action, at, "t", *more]

    # Kafka's console producer decodes its input.
    text = list(itertools.islice(text_lines(utf8=producer == "java"), lines if (producer, codec, consumer) in FAST else lines // 5))
    assert text
    node = start_node()
    at = node.bootstrap()
    special = {
        "produce": {"kcat": f"kcat -P -b {at} -t t -p 0 -z {codec} -X acks=all".split(), "kafkajs": ["node", HERE / "produce.js", at, "t", codec],
                    "java": [KAFKA, *f"kafka-console-producer --bootstrap-server {at} --topic t --command-property acks=all --compression-codec {codec}".split()]},
        "consume": {"kcat": f"kcat -q -C -b {at} -t t -p 0 -o beginning -e".split(),
                    "java": [KAFKA, *f"kafka-console-consumer --bootstrap-server {at} --topic t --partition 0 --from-beginning".split(),
                             "--max-messages", str(len(text)), "--timeout-ms", "60000"]}}
    tool(node, "topics --create --topic t --partitions 1 --replication-factor 1").require()
    subprocess.run(command(producer, "produce", codec), input=b"".join(text), stdout=subprocess.DEVNULL, timeout=300, check=True)
    got = subprocess.check_output(command(consumer, "consume"), timeout=300).splitlines(keepends=True)
    check.equal(f"{len(text)} lines from {producer} with {codec}, read by {consumer}",
                next((pair for pair in itertools.zip_longest(got, text) if pair[0] != pair[1]), None), None)
