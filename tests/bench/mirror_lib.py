"""mirror_lib.py - what the parts of mirror.py share: clusters of one node, the records, and the rows of the table."""
import glob
import json
import random
import shutil
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Callable

from servers import BUILD, ROOT, Server, num, run

sys.path.append(f"{ROOT}/tests/interop/lib")
import raw  # noqa: E402

ROOKERY = f"{BUILD}/rookery"
RECORD, BATCH = 1024, 65536
PATIENCE_S = 180


def note(text: str) -> None:
    print(f"# {text}", file=sys.stderr, flush=True)


def row(figure: str, measured: str, goal: str = "", met: bool = False) -> None:
    print(f"| {figure} | {measured} | {goal} | {'' if not goal else 'met' if met else 'MISSED'} |", flush=True)


def at_most(figure: str, value: float, limit: float, unit: str = "") -> None:
    row(figure, f"{num(value)}{unit}", f"at most {limit:g}{unit}", value <= limit)


def at_least(figure: str, value: float, limit: float, unit: str = "") -> None:
    row(figure, f"{num(value)}{unit}", f"at least {limit:g}{unit}", value >= limit)


def within_a_tenth(figure: str, ratio: float, more_is_better: bool = False) -> None:
    """The goal for a figure that is divided by the baseline build's."""
    if more_is_better:
        at_least(figure, ratio, 0.9)
    else:
        at_most(figure, ratio, 1.1)


def wait_for(what: str, condition: Callable[[], object], interval: float = 0.01) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(f"waited {PATIENCE_S} s for {what}")
        time.sleep(interval)


def payloads() -> str:
    """Lines of RECORD bytes that resemble JSON events. There are enough that a batch rarely has one twice."""
    rng = random.Random(1)
    events = ([{"order": rng.getrandbits(30), "state": rng.choice(["new", "paid", "sent"]), "count": rng.randrange(99)}
               for _ in range(30)] for _ in range(2000))
    return "".join(json.dumps(event)[:RECORD] + "\n" for event in events)


class Site(Server):
    """A running cluster of one node with its own cluster ID. It is removed when the stack closes."""

    def __init__(self, stack: ExitStack, kind: str, port: int, *settings: str, build: str = BUILD) -> None:
        super().__init__(kind, port, build)
        stack.callback(self.close)
        self.prepare(settings)
        shutil.rmtree(f"{self.dir}/data")
        run(f"{build}/rookery", "storage", "format", "-t", run(ROOKERY, "storage", "random-uuid").strip(), "-c", self.conf)
        self.start()
        self.conn = stack.enter_context(self.connect())

    def connect(self) -> raw.Conn:
        return raw.Conn(self.port, timeout=PATIENCE_S)

    def end(self, topic: str, partition: int) -> int:
        """The high watermark, or -1 while the partition has no leader."""
        try:
            return self.conn.end(topic, partition)
        except AssertionError:  # This is how raw.py reports an error code.
            return -1

    def ends(self, topic: str, partitions: int) -> list[int]:
        return [self.end(topic, p) for p in range(partitions)]

    def await_ends(self, topic: str, ends: list[int]) -> None:
        for partition, end in enumerate(ends):
            wait_for(f"offset {end} in {topic}-{partition}", lambda: self.end(topic, partition) >= end)
        if self.ends(topic, len(ends)) != ends:
            raise RuntimeError(f"{topic} has more records than its source")


class Source(Site):
    def __init__(self, stack: ExitStack, *settings: str) -> None:
        super().__init__(stack, "rookery", 9092, *settings)
        self.payloads = Path(self.dir, "payloads")
        self.payloads.write_text(payloads())

    def create(self, topic: str, partitions: int) -> None:
        self.conn.create(topic, partitions)
        if not self.conn.wait_leader(topic, partitions):
            raise RuntimeError(f"cannot create {topic}")

    def fill(self, topic: str, records: int, codec: str = "none") -> None:
        run(ROOKERY, "producer-perf-test", "--bootstrap-server", self.addr(), "--topic", topic, "--num-records", records,
            "--payload-file", self.payloads, "--throughput", -1, "--command-property", f"batch.size={BATCH}",
            "linger.ms=20", f"compression.type={codec}")

    def cache(self, topic: str) -> int:
        """Reads the topic's segments into the page cache, and returns their size."""
        total, buffer = 0, bytearray(1 << 20)
        for path in glob.glob(f"{self.dir}/data/{topic}-*/*.log"):
            with open(path, "rb", buffering=0) as segment:
                while count := segment.readinto(buffer):
                    total += count
        return total


class Destination(Site):
    """Has a mirror of the cluster at that address."""

    def __init__(self, stack: ExitStack, source: str, port: int = 9192, build: str = BUILD) -> None:
        super().__init__(stack, "safe", port, build=build)
        config = Path(self.dir, "mirror.properties")
        config.write_text(f"bootstrap.servers={source}\n")
        self.mirror("--create", "--mirror-config", config)

    def mirror(self, *options: object) -> str:
        return run(f"{self.build}/rookery", "cluster-mirrors", "--bootstrap-server", self.addr(), "--mirror", "bench", *options)
