"""apps_lib.py: runs applications, and reads what they have committed."""
import collections
import contextlib
import json
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

from confluent_kafka import Consumer, TopicPartition

from client_libraries import CACHE
from cluster import INTEROP, sh
from command import tool
from current import check
from waiting import until


def records(bootstrap, topic):
    """Every committed record, in its partition's order."""
    c = Consumer({"bootstrap.servers": bootstrap, "group.id": "look", "enable.auto.commit": False, "isolation.level": "read_committed",
                  "auto.offset.reset": "earliest", "enable.partition.eof": True, "allow.auto.create.topics": False})
    parts = c.list_topics(topic, timeout=20).topics[topic].partitions
    c.assign([TopicPartition(topic, i, 0) for i in parts])
    over, end = set(), time.monotonic() + 30
    while len(over) < len(parts) and time.monotonic() < end:
        for m in c.consume(1000, 1):
            if not m.error():
                yield m
            elif m.error().name() == "_PARTITION_EOF":
                over.add(m.partition())
    c.close()


def values(node, topic):
    return [m.value().decode() for m in records(node.bootstrap(), topic)]


def at_least(count, read, seconds=180):
    """The list that read returns, once it has that many entries or the time is over."""
    return until(lambda: len(got := read()) >= count and got, seconds, pause=1) or read()


def counts_exactly(what, node, topic, words):
    """The topic has {"word": W, "n": N} for the Nth occurrence of each word, once and in order."""
    counts = collections.defaultdict(list)
    for row in map(json.loads, at_least(len(words), lambda: values(node, topic))):
        counts[row["word"]].append(row["n"])
    check.equal(what, {word: len(got) if got == list(range(1, len(got) + 1)) else got for word, got in counts.items()},
                collections.Counter(words))


def create(node, partitions, *topics):
    for topic in topics:
        tool(node, f"topics --create --topic {topic} --partitions {partitions}").require()


def produce(node, topic, lines, *options):
    tool(node, f"console-producer --topic {topic}", *options, input="".join(x + "\n" for x in lines)).require()


def append(file, lines):
    with open(file, "a") as f:
        f.write("".join(x + "\n" for x in lines))


def launch(log, *argv):
    with open(log, "a") as file:
        return subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=file, stderr=file)


def stop(*processes, how=signal.SIGTERM):
    for process in processes:
        process.send_signal(how)
    for process in processes:
        process.wait()


def kill(process):
    stop(process, how=signal.SIGKILL)


@contextlib.contextmanager
def crashed(node):
    node.kill()
    yield
    assert node.start(), node.words()


def logs_no_error(node):
    check.equal("the node logs no error", re.findall(r".* (?:ERROR|FATAL) .*", Path(node.log).read_text()), [])


def jars(name):
    """Downloads one of the sets of ../kafka/fetch, and returns its folder."""
    return sh(f"{INTEROP}/kafka/fetch", name).strip()


def environment(name, wanted, *packages):
    """A virtual environment in the cache. The packages are installed unless a file matches wanted."""
    folder = CACHE / name
    if not any(folder.glob("lib/python3*/site-packages/" + wanted)):
        sh(sys.executable, "-m", "venv", folder)
        sh(folder / "bin/pip", "install", "-q", *packages)
    return folder
