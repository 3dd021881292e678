"""mirror_copy.py - CPU and throughput of a mirror and of MirrorMaker 2, which copy the same backlogs in turn.

Each writes to its own rookery node. The CPU is that node's, plus MirrorMaker's process for MirrorMaker. A GB is one of
record values before compression. MirrorMaker is frozen except during its turns, so that it stays warm. It has two
flows: one with its default clients, and one tuned for throughput. Neither compresses, which is cheapest for it."""
import os
import signal
import statistics
import subprocess
import time
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Callable

from goals_work import COLD, WARM, disk_throughput
from mirror_lib import RECORD, Destination, Site, Source, at_least, at_most, note, row, within_a_tenth
from servers import GB, PARTS, ROOT, compiler_threads, num, process_cpu, rest, run

FLOWS = {"default": (), "tuned": ("producer.override.batch.size=1000000", "producer.override.linger.ms=10",
                                  "producer.override.max.request.size=8000000",
                                  "source.consumer.receive.buffer.bytes=-1", "source.consumer.max.poll.records=5000",
                                  "producer.override.send.buffer.bytes=-1", "offset.lag.max=10000")}
CASES = [(flow, codec) for flow in FLOWS for codec in ("none", "zstd")]
TURN_BYTES, TURNS, CASE_SECONDS, WARM_SECONDS, BASELINE_TURNS = 300e6, 3, 15, 50, 8


def mirror_maker_libs() -> str:
    return run(f"{ROOT}/tests/interop/kafka/fetch", "apps", timeout=None).strip()


@dataclass
class Cost:
    cpu_per_gb: float
    mb_s: float
    compiling: float = 0  # The JIT compiler's share of the CPU.


def measure(size: int, cpu: Callable[[], float], work: Callable[[], None]) -> Cost:
    before, began = cpu(), time.monotonic()
    work()
    return Cost((cpu() - before) / size * GB, size / (time.monotonic() - began) / 1e6)


class MirrorMaker:
    def __init__(self, stack: ExitStack, source: Source) -> None:
        self.targets = {flow: Site(stack, "safe", 9292 + 100 * i) for i, flow in enumerate(FLOWS)}
        lines = [f"clusters=origin,{','.join(FLOWS)}", f"origin.bootstrap.servers={source.addr()}",
                 f"tasks.max={min(len(os.sched_getaffinity(0)), PARTS)}", "emit.heartbeats.enabled=false",
                 "sync.topic.acls.enabled=false", "replication.factor=1"]
        lines += [f"{topic}.replication.factor=1" for topic in ("checkpoints.topic", "heartbeats.topic",
                  "offset-syncs.topic", "offset.storage", "status.storage", "config.storage")]
        for flow, settings in FLOWS.items():  # The timeouts outlast the time for which it is frozen.
            lines += [f"{flow}.bootstrap.servers={self.targets[flow].addr()}", f"{flow}.session.timeout.ms=600000",
                      f"{flow}.rebalance.timeout.ms=600000"]
            lines += [f"origin->{flow}.{line}" for line in ("enabled=true", f"topics={flow}_.*", *settings)]
        config = Path(source.dir, "mm2.properties")
        config.write_text("\n".join(lines) + "\n")
        self.log = Path(source.dir, "mm2.log")
        with self.log.open("w") as log:
            self.process = stack.enter_context(subprocess.Popen(
                ["java", "-Xms1g", "-Xmx1g", "-cp", f"{mirror_maker_libs()}/*",
                 f"-Dlog4j2.configurationFile={ROOT}/tests/interop/kafka/log4j2.properties",
                 "org.apache.kafka.connect.mirror.MirrorMaker", config], stdout=log, stderr=log))
        stack.callback(self.process.kill)

    def catch_up(self, flow: str, topic: str, ends: list[int]) -> None:
        self.process.send_signal(signal.SIGCONT)
        try:
            self.targets[flow].await_ends(f"origin.{topic}", ends)
        except RuntimeError:
            note(f"MirrorMaker's log ends with: {self.log.read_text()[-2000:]}")
            raise
        self.process.send_signal(signal.SIGSTOP)

    def turn(self, flow: str, topic: str, ends: list[int], size: int) -> Cost:
        pid = self.process.pid
        compiled = sum(compiler_threads(pid).values())
        cost = measure(size, lambda: process_cpu(pid) + self.targets[flow].cpu(), lambda: self.catch_up(flow, topic, ends))
        cost.compiling = (sum(compiler_threads(pid).values()) - compiled) / (cost.cpu_per_gb * size / GB)
        return cost


def mirror_turn(destination: Destination, topic: str, ends: list[int], size: int) -> Cost:
    """The time includes the command that resumes the topic."""
    def catch_up() -> None:
        destination.mirror("--resume", "--topics", topic)
        destination.await_ends(topic, ends)
    cost = measure(size, destination.cpu, catch_up)
    destination.mirror("--pause", "--topics", topic)
    return cost


def warm_up(source: Source, maker: MirrorMaker, records: int, seconds: float) -> None:
    """Until the JIT compiler has little to do. The first round includes the start of MirrorMaker."""
    def one_round() -> float:
        shares = []
        for flow, codec in CASES:
            topic = f"{flow}_{codec}"
            source.fill(topic, records, codec)
            shares.append(maker.turn(flow, topic, source.ends(topic, PARTS), records * RECORD).compiling)
        note(f"MirrorMaker warms up: its compiler takes {statistics.mean(shares):.0%} of the CPU")
        return statistics.mean(shares)
    deadline = time.monotonic() + seconds
    while one_round() > WARM and time.monotonic() < deadline:
        pass


def summarize(title: str, turns: list[Cost]) -> Cost:
    def spread(values: list[float], unit: str) -> str:
        return f"{num(statistics.median(values))} {unit} ({num(min(values))} to {num(max(values))})"
    cpu, speed = [t.cpu_per_gb for t in turns], [t.mb_s for t in turns]
    cold = statistics.median(t.compiling for t in turns) > COLD
    row(title, f"{spread(cpu, 's/GB')}, {spread(speed, 'MB/s')}, turns: {len(turns)}{', not warm' if cold else ''}")
    return Cost(statistics.median(cpu), statistics.median(speed))


def copy(stack: ExitStack, scale: float) -> None:
    records = max(1000, int(TURN_BYTES * scale) // RECORD)
    size, source = records * RECORD, Source(stack)
    for flow, codec in CASES:
        source.create(f"{flow}_{codec}", PARTS)
    destination, maker = Destination(stack, source.addr()), MirrorMaker(stack, source)
    destination.mirror("--start", "--topics", ",".join(f"{flow}_{codec}" for flow, codec in CASES))
    warm_up(source, maker, records // 6, WARM_SECONDS * scale)
    for flow, codec in CASES:
        destination.await_ends(f"{flow}_{codec}", source.ends(f"{flow}_{codec}", PARTS))
    destination.mirror("--pause", "--topics", ".*")
    rest(0)
    row("The disk: direct 1 MiB writes, each with fdatasync", f"{num(disk_throughput(size, 2)['mb_s'])} MB/s")
    for flow, codec in CASES:
        topic, deadline = f"{flow}_{codec}", time.monotonic() + CASE_SECONDS * scale
        mirror_turns: list[Cost] = []
        maker_turns: list[Cost] = []
        while not mirror_turns or (len(mirror_turns) < TURNS and time.monotonic() < deadline):
            source.fill(topic, records, codec)
            ends, stored = source.ends(topic, PARTS), source.cache(topic)
            rest(size)
            mirror_turns.append(mirror_turn(destination, topic, ends, size))
            rest(size)
            maker_turns.append(maker.turn(flow, topic, ends, size))
        data = "Uncompressed" if codec == "none" else f"{codec} at {sum(ends) * RECORD / stored:.1f}:1"
        ours = summarize(f"{data}: a rookery destination with a mirror", mirror_turns)
        theirs = summarize(f"{data}: {flow} MirrorMaker 2 and its rookery destination", maker_turns)
        at_most(f"{data}: CPU per GB ÷ {flow} MirrorMaker's", ours.cpu_per_gb / theirs.cpu_per_gb, 0.1)
        at_least(f"{data}: throughput ÷ {flow} MirrorMaker's", ours.mb_s / theirs.mb_s, 3)


def beside_baseline(stack: ExitStack, scale: float, baseline: str) -> None:
    """Another build takes MirrorMaker's place."""
    records, source = max(1000, int(TURN_BYTES * scale) // RECORD), Source(stack)
    sites = [Destination(stack, source.addr()), Destination(stack, source.addr(), 9292, baseline)]
    for codec in "none", "zstd":
        source.create(codec, PARTS)
        turns: list[list[Cost]] = [[], []]
        for site in sites:
            site.mirror("--start", "--topics", codec)
            site.mirror("--pause", "--topics", codec)
        for turn in range(BASELINE_TURNS):
            source.fill(codec, records, codec)
            ends = source.ends(codec, PARTS)
            for i in turn % 2, 1 - turn % 2:
                rest(2 * records * RECORD)
                turns[i].append(mirror_turn(sites[i], codec, ends, records * RECORD))
        data = "Uncompressed" if codec == "none" else codec
        ours, theirs = summarize(f"{data}: rookery", turns[0]), summarize(f"{data}: baseline", turns[1])
        within_a_tenth(f"{data}: CPU per GB ÷ baseline", ours.cpu_per_gb / theirs.cpu_per_gb)
        within_a_tenth(f"{data}: throughput ÷ baseline", ours.mb_s / theirs.mb_s, more_is_better=True)
