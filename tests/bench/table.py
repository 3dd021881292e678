"""table.py - the table of workloads. Each module in workloads/ adds its rows with @workload."""
import itertools
from dataclasses import dataclass, field
from typing import Callable

KINDS = ("rookery", "caching", "kafka", "baseline")
OURS = ("rookery", "caching", "baseline")
GB, MIB, PARTS = 1e9, 1 << 20, 6
WORKLOADS = []


@dataclass
class Goal:
    """A limit for rookery's median, or for its ratio to the reference server's."""
    limit: float
    reference: str | None = None
    at_least: bool = False
    when: dict = field(default_factory=dict)  # It applies only to the cases with these parameters.


NO_WORSE, NO_SLOWER = Goal(1.1, "baseline"), Goal(0.9, "baseline", at_least=True)


@dataclass
class Figure:
    name: str
    unit: str
    value: str | Callable  # A key of a turn's results, or a function of them.
    goals: tuple = ()
    either: bool = False  # One of the goals is enough.

    def of(self, results):
        return self.value(results) if callable(self.value) else results[self.value]


@dataclass
class Workload:
    run: Callable  # Takes a Turn and the case's parameters, and returns a dictionary of results.
    title: str
    figures: tuple  # The first is the cost that falls while Kafka warms up.
    kinds: tuple = KINDS
    parameters: dict = field(default_factory=dict)  # Each combination of their values is a case. "fs" asks for a volume.
    nodes: int = 1  # With 0, the workload calls Turn.start itself.
    settings: tuple = ()
    env: dict = field(default_factory=dict)
    tls: bool = False
    fresh: bool = False  # Each turn needs a new server.
    readme: bool = False  # It is one of the main figures for the machine's own disk.
    repeat: int = 3
    warm_seconds: int = 0  # Kafka first repeats the workload for at most this long,
    calm_turns: int = 1  # or until it has hardly compiled in so many turns in a row.
    download: Callable | None = None  # Takes the kinds of server, and runs while there is still a network.

    @property
    def name(self):
        return self.run.__name__

    @property
    def group(self):
        return self.run.__module__.split(".")[-1]

    def cases(self, options):
        """The option of a parameter's name replaces its values."""
        values = [getattr(options, name, None) or default for name, default in self.parameters.items()]
        cases = (dict(zip(self.parameters, case)) for case in itertools.product(*values))
        return [case for case in cases if set(options.case) <= {f"{key}={value}" for key, value in case.items()}]


def workload(*columns, **more):
    def register(run):
        WORKLOADS.append(Workload(run, *columns, **more))
        return run
    return register


def cpu_per_gb(*goals):
    return (Figure("CPU", "s/GB", lambda r: r["cpu"] / r["bytes"] * GB, goals),
            Figure("machine CPU", "s/GB", lambda r: r["machine"] / r["bytes"] * GB))


def throughput(*goals):
    return Figure("throughput", "MB/s", "mb_s", goals)
