"""tiered_start.py - the start of a node with many remote segments.

The node really tiers them, one batch each. To make that quick, the store is a directory on tmpfs, and the log directory
moves from there to the disk afterwards. Kafka then starts on the same data. A baseline build writes the data, and
is measured first, because it need not be able to read a later build's."""
import shutil
import signal
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median

from mirror_lib import ROOKERY, at_most, note, raw, row, wait_for
from mirror_small import PARTITIONS, write_to_all
from servers import BUILD, Server, num, rest, run
from tiered_lib import common_settings, memory_folder
from tiers import AIVEN, LOCAL, alter, list_offset

TOPICS, SEGMENTS, RESTARTS = [f"many{i}" for i in range(10)], 100000, 5
ALL = [(topic, p) for topic in TOPICS for p in range(PARTITIONS)]


class Node(Server):
    def connected(self) -> bool:
        if not self.runs():
            raise RuntimeError(f"{self.kind} ended: {self.tail()}")
        try:
            self.conn = raw.Conn(self.port, timeout=180)
        except ConnectionRefusedError:
            return False
        return True

    def await_local_start(self, offset: int) -> None:
        for topic, p in ALL:
            wait_for(f"the segments of {topic}-{p}", lambda: list_offset(self.conn, topic, LOCAL, p).offset >= offset)

    def timed_start(self, title: str) -> float:
        """Seconds until every partition has served its first record, which is remote, and has acknowledged a write."""
        rest(0)
        began = time.monotonic()
        self.start(wait=False)
        wait_for("the listener", self.connected, 0.002)
        for topic, p in ALL:
            wait_for(f"a record of {topic}-{p}", lambda: self.conn.fetch(topic, 0, p, 500, min_bytes=1)[2], 0.002)
        read = time.monotonic() - began
        write_to_all(self, TOPICS)
        seconds = time.monotonic() - began
        row(title, f"history after {num(read)} s, writes after {num(seconds)} s, {num(self.cpu())} CPU s, {num(self.rss_mb())} MB")
        return seconds


def restarts(node: Node, title: str) -> float:
    """The median start after a clean stop or the one after a crash, whichever is slower."""
    clean, crashed = [], []
    for _ in range(RESTARTS):
        clean.append(node.timed_start(title))
        node.stop(signal.SIGKILL)
        crashed.append(node.timed_start(f"{title} after kill -9"))
        node.stop()
    return max(median(clean), median(crashed))


def start(stack: ExitStack, kinds: list[str], scale: float, baseline: str | None) -> None:
    each, store, logs = max(1, int(SEGMENTS * scale) // len(ALL)), memory_folder(stack), memory_folder(stack)
    node = Node("safe", 9292, baseline or BUILD)
    stack.callback(node.close)
    node.prepare([*common_settings(), f"rsm.config.storage.backend.class={AIVEN}.storage.filesystem.FileSystemStorage",
                  f"rsm.config.storage.root={store}", "rlmm.config.remote.log.metadata.topic.num.partitions=50", f"log.dirs={logs}"])
    node.start()
    wait_for("the listener", node.connected)
    for topic in TOPICS:
        node.topic(topic, PARTITIONS, "remote.storage.enable=true", "internal.segment.bytes=100", "local.retention.bytes=1")
    for offset in range(each + 1):
        write_to_all(node, TOPICS)
        if offset % 100 == 0 or offset == each:
            node.await_local_start(offset)
    count = sum(1 for _ in Path(store).glob("*/*/*.rsm-manifest"))
    note(f"tiering {count:,} segments took {node.cpu():.1f} CPU s")
    for topic in TOPICS:
        alter(node.conn, topic, "internal.segment.bytes")
    node.stop()
    shutil.copytree(logs, f"{node.dir}/data")
    with open(node.conf, "a") as conf:
        conf.write(f"log.dirs={node.dir}/data\nremote.log.manager.task.interval.ms=30000\n")
    title = f"Start with {count:,} remote segments"
    if baseline:
        before = restarts(node, f"{title}: baseline")
        node.build = BUILD
        node.timed_start(f"{title}: rookery after the upgrade")
        node.stop()
    seconds = restarts(node, f"{title}: rookery")
    at_most(f"{title}: the slower of rookery's medians", seconds, 1, " s")
    if baseline:
        at_most(f"{title}: the same, rookery ÷ baseline", seconds / before, 1.1)
    Path(node.dir, "data/rookery-remote-metadata").unlink(missing_ok=True)
    node.timed_start(f"{title}: rookery without its snapshot")
    node.stop()
    if "kafka" in kinds:
        run(ROOKERY, "storage", "give-back", "-c", node.conf)
        node.kind = "kafka"
        node.timed_start(f"{title}: Kafka")
