"""tiered_transfer.py - copying and reading history: their cost, and their effect on a local producer."""
import os
import signal
import subprocess
import time
from contextlib import ExitStack, suppress
from statistics import median
from typing import Callable, Iterable, NamedTuple

from mirror_lib import RECORD, at_least, at_most, note, row, within_a_tenth
from servers import BUILD, GB, num, pairs, warm
from tiered_lib import PACED, Backlog, Broker, Store, WideBacklog

DELAY_S, RECORDS_PER_SECOND = 0.05, 2000


class Cost(NamedTuple):
    cpu_s_gb: float
    mb_s: float


def spread(values: list[float]) -> str:
    return f"{num(median(values))} ({num(min(values))} to {num(max(values))})"


def beside_baseline(title: str, values: dict[str, list[float]], more_is_better: bool = False) -> None:
    if "baseline" in values:
        within_a_tenth(f"{title}, rookery ÷ baseline", median(values["rookery"]) / median(values["baseline"]), more_is_better)


def cost_of(backlog: Backlog, action: Callable[[], None]) -> Cost:
    """The JIT compiler's CPU is not counted."""
    broker = backlog.broker
    cpu, began = broker.cpu() - broker.compiler_cpu(), time.monotonic()
    action()
    seconds = time.monotonic() - began
    return Cost((broker.cpu() - broker.compiler_cpu() - cpu) * GB / backlog.bytes, backlog.bytes / seconds / 1e6)


def copy_and_read(broker: Broker, scale: float, delay_s: float = 0) -> tuple[Cost, Cost]:
    backlog = Backlog(broker, scale)
    copied = cost_of(backlog, backlog.copy)
    backlog.evict()
    broker.store.delay_s = delay_s
    read = cost_of(backlog, backlog.read)
    broker.store.delay_s = 0
    backlog.delete()
    return copied, read


def pin(processes: list[int], cores: Iterable[int]) -> None:
    for pid in processes:
        for thread in os.listdir(f"/proc/{pid}/task"):
            with suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), cores)


def p99_during(broker: Broker, action: Callable[[], None], rate: int = RECORDS_PER_SECOND) -> float:
    """A producer's p99 in milliseconds, for exactly as long as the action takes."""
    with subprocess.Popen([PACED, "produce", broker.addr(), "local", "parts=1", f"batch={RECORD}", "ms=3600000",
                           f"rate={rate * RECORD}"], stdout=subprocess.PIPE, text=True) as producer:
        try:
            pin([producer.pid], os.sched_getaffinity(broker.proc.pid))
            action()
        finally:
            producer.send_signal(signal.SIGUSR1)
        said = producer.communicate()[0]
    note(f"{broker.name}: {said.strip()}")
    return pairs(said)["p99_us"] / 1000


class Transfers:
    """rookery and, if they are asked for, a baseline build and a warm Kafka. They take turns."""

    def __init__(self, stack: ExitStack, kinds: list[str], scale: float, turns: int, settings: list[str],
                 baseline: str | None) -> None:
        self.store, self.scale, self.turns = Store(stack), scale, turns
        self.brokers = [Broker(stack, kind, 9092 + 100 * i, self.store, settings, baseline if kind == "baseline" else BUILD)
                        for i, kind in enumerate(kinds)]
        self.builds = [b for b in self.brokers if b.kind != "kafka"]
        self.kafkas = [b for b in self.brokers if b.kind == "kafka"]
        for broker in self.builds:
            copy_and_read(broker, scale / 8)
        for kafka in self.kafkas:
            warm(lambda: sum(cost.cpu_s_gb for cost in copy_and_read(kafka, scale / 4)))

    def take_turns(self, turn: Callable[[Broker], tuple]) -> list[dict[str, list]]:
        """For each figure that a turn returns, its values by broker."""
        got = [{b.name: turn(b) for b in self.brokers[::-1 if i % 2 else 1]} for i in range(self.turns)]
        return [{name: [one[name][i] for one in got] for name in got[0]} for i in range(len(got[0]["rookery"]))]

    @staticmethod
    def ratio(title: str, costs: dict[str, list[Cost]]) -> Cost | None:
        """Prints the costs, and returns rookery's medians divided by Kafka's."""
        medians = {}
        for name, turns in costs.items():
            cpu, rate = map(list, zip(*turns))
            row(f"{title}: {name}", f"{spread(cpu)} CPU s/GB, {spread(rate)} MB/s")
            medians[name] = median(cpu), median(rate)
        beside_baseline(f"{title}: CPU", {name: [c.cpu_s_gb for c in turns] for name, turns in costs.items()})
        beside_baseline(f"{title}: speed", {name: [c.mb_s for c in turns] for name, turns in costs.items()}, True)
        return Cost(*(ours / theirs for ours, theirs in zip(medians["rookery"], medians["Kafka"]))) if "Kafka" in costs else None

    def cpu(self) -> None:
        for title, costs in zip(("Copy", "Read back"), self.take_turns(lambda b: copy_and_read(b, self.scale))):
            if ratio := self.ratio(title, costs):
                at_most(f"{title}: CPU, rookery ÷ Kafka", ratio.cpu_s_gb, 0.333)

    def delay(self) -> None:
        title = f"History with {DELAY_S * 1000:g} ms of delay"
        if ratio := self.ratio(title, self.take_turns(lambda b: copy_and_read(b, self.scale, DELAY_S))[1]):
            at_least(f"{title}: speed, rookery ÷ Kafka", ratio.mb_s, 2)

    def slow(self) -> None:
        """It counts bytes, so one turn is enough. Kafka's downloads depend on its plug-in's cache, and are left out."""
        for broker in self.builds:
            backlog = WideBacklog(broker, self.scale)
            backlog.copy()
            backlog.evict()
            ratio, rate = backlog.read_slowly()
            backlog.delete()
            title = f"Slow consumers of {backlog.count} partitions: {broker.name}"
            row(title, f"{num(ratio)} bytes downloaded for each byte read, at {num(rate)} MB/s")
            if broker.name == "rookery":
                at_most(f"{title}, downloaded ÷ read", ratio, 1.3)

    def latency(self) -> None:
        """The store and the consumer would run on other machines, so they get the first core to themselves."""
        first, *others = sorted(os.sched_getaffinity(0))
        if not others:
            raise RuntimeError("the latency part needs two cores")
        for kafka in self.kafkas:
            warm(lambda: p99_during(kafka, lambda: time.sleep(1), 4 * RECORDS_PER_SECOND))
        pin([os.getpid(), self.store.process.pid], [first])
        pin([broker.proc.pid for broker in self.brokers], others)
        alone, *disturbed = self.take_turns(self.latency_turn)
        pin([os.getpid(), self.store.process.pid, *(broker.proc.pid for broker in self.brokers)], [first, *others])
        for title, p99s, limit in zip(("alone", "during a copy", "during a history read"), (alone, *disturbed), (None, 1.5, 3)):
            for name, values in p99s.items():
                row(f"Producer's p99 {title}: {name}", f"{spread(values)} ms")
            if limit:
                at_most(f"Producer's p99 {title} ÷ alone: rookery", median(p99s["rookery"]) / median(alone["rookery"]), limit)
            beside_baseline(f"Producer's p99 {title}", p99s)

    def latency_turn(self, broker: Broker) -> tuple[float, float, float]:
        """The p99 alone is that of the best second, because a stall of the machine would make the goals easy."""
        backlog = Backlog(broker, self.scale)
        alone = min(p99_during(broker, lambda: time.sleep(1)) for _ in range(4))
        copying = p99_during(broker, backlog.copy)
        backlog.evict()
        reading = p99_during(broker, backlog.read)
        backlog.delete()
        return alone, copying, reading
