"""turns.py - lets the servers take turns at a workload, and warms Kafka up."""
import contextlib
import functools
import itertools
import resource
import subprocess
import time
import traceback

from clients import pairs
from machine import machine_cpu, resident_mb, rest, write_back
from nodes import BUILD, PATIENCE_S, Server
from report import FAILED, note
from table import PARTS

WARM = 0.05  # The JIT compiler's share of Kafka's CPU that ends a warm-up.
VOLUME_MEMORY_MB = 6000  # A volume keeps deleted data in memory, so it is replaced at this size.
numbers = itertools.count()


def start_server(options, kind, settings=(), **how):
    return Server(kind, options.baseline if kind == "baseline" else BUILD, settings=[*settings, *options.set], **how)


class Turn(contextlib.ExitStack):
    """One server's turn at one case. The clients and servers that it starts end with it."""

    def __init__(self, options, kind, server, others, warming):
        super().__init__()
        self.options, self.kind, self.server, self.others, self.warming = options, kind, server, others, warming
        self.topics = []

    def bytes(self, full):
        return max(2000000, int(full * self.options.scale))

    def count(self, full):
        return max(1, round(full * self.options.scale))

    def seconds(self, full):
        """The duration of a measurement."""
        return self.options.seconds or self.count(full)

    def rest(self, writes=True):
        if not self.warming:
            rest(self.bytes(700e6) if writes else 0)

    def start(self, *settings, kind=None, **how):
        server = start_server(self.options, kind or self.kind, settings, **how)
        self.callback(server.close)
        return server

    def new_name(self):
        return f"t{next(numbers)}"

    def new_topic(self, partitions=PARTS, *configs):
        self.topics.append(self.new_name())
        self.server.create(self.topics[-1], partitions, *configs)
        return self.topics[-1]

    @functools.cached_property
    def topic(self):
        """The clients' default topic. A workload may assign another."""
        return self.new_topic()

    def spawn(self, program, verb, *words, topic=None, address=None, urgent=False, **how):
        """Starts a load generator. An urgent one does not wait for a CPU."""
        argv = [*["nice", "-n", "-10"] * urgent, f"{BUILD}/tests/bench/{program}", verb, address or self.server.address,
                topic or self.topic, *map(str, words), *(f"{key}={value}" for key, value in how.items())]
        client = self.enter_context(subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                     stderr=subprocess.PIPE, text=True))
        self.callback(client.kill)
        return client

    def finish(self, client):
        output, errors = client.communicate(timeout=PATIENCE_S + self.seconds(600))
        if client.returncode:
            raise RuntimeError(f"{' '.join(client.args)}: {errors.strip() or output.strip() or client.returncode}")
        return pairs(output)

    def client(self, *what, **how):
        return self.finish(self.spawn(*what, **how))

    def read_line(self, client):
        if not (line := client.stdout.readline()):
            raise RuntimeError(f"{' '.join(client.args)} ended: {client.stderr.read().strip()}")
        return line

    def foreign_cpu(self):
        """CPU seconds of this script, the clients that have ended, and the servers that wait for their turn."""
        clients = resource.getrusage(resource.RUSAGE_CHILDREN)
        return time.process_time() + clients.ru_utime + clients.ru_stime + sum(server.cpu() for server in self.others)

    def cost(self, load):
        """The results of load(), with the elapsed seconds and the CPU seconds of the server and of its event loop."""
        clocks = self.server.compiler_cpu, self.server.loop_cpu, self.server.cpu, time.monotonic
        before = [clock() for clock in clocks]
        results = load() or {}
        compiler, loop, cpu, elapsed = (clock() - was for clock, was in zip(clocks, before))
        return results | {"cpu": cpu, "loop": loop, "elapsed": elapsed, "compiling": max(0, compiler) / (cpu or 1)}

    def measure(self, load, writes=True, settle=True):
        """As cost, on an idle disk, and with the machine's CPU seconds, which include the writeback.

        writes: the load fills much of the page cache. settle: there is time to wait for an idle disk."""
        if settle:
            self.rest(writes)
        else:
            write_back()
        before = machine_cpu() - self.foreign_cpu()
        results = self.cost(load)
        if not self.warming:
            write_back()
        return results | {"machine": machine_cpu() - self.foreign_cpu() - before}

    def idle_percent(self, seconds):
        """The share of a core that a node takes in the next seconds."""
        results = self.cost(lambda: time.sleep(self.seconds(seconds)))
        return 100 * results["cpu"] / results["elapsed"] / len(self.server.nodes)

    def warm_up(self, step, seconds, calm_steps=1):
        """On Kafka, repeats step() until the compiler's share in its results is small, or the time is up."""
        deadline, calm = time.monotonic() + seconds * self.options.warm, 0
        self.server.nice_compiler(-15)  # Kafka's many threads would leave it little CPU.
        while self.kind == "kafka" and calm < calm_steps and time.monotonic() < deadline:
            calm = calm + 1 if step()["compiling"] < WARM else 0
        self.server.nice_compiler(0)


class Runner:
    """A server lasts for the turns of one case. Kafka stays, and so stays warm, while the cases need the same setup."""

    def __init__(self, options):
        self.options, self.servers, self.setup = options, {}, None

    def close(self, *kinds):
        for kind in self.servers.keys() & kinds:
            self.servers.pop(kind).close()

    def turn(self, work, case, kind, warming=False):
        if work.nodes and kind not in self.servers:
            self.servers[kind] = start_server(self.options, kind, **self.setup)
        server = self.servers.get(kind)
        with Turn(self.options, kind, server, [s for s in self.servers.values() if s is not server], warming) as turn:
            if warming:
                server.nice_compiler(-15)
            results = work.run(turn, **{key: value for key, value in case.items() if key != "fs"})
        if work.fresh or work.nodes != 1 or (server.volume and (
                kind != "kafka" or resident_mb(server.volume.model.pid) > VOLUME_MEMORY_MB)):
            self.close(kind)
        else:
            for topic in turn.topics:
                server.delete(topic)
            server.nice_compiler(0)
            if not warming:
                server.await_idle_compiler()  # It would take CPU from the next server's turn.
        return results

    def warm_kafka(self, work, case):
        """Repeats the case until the JVM hardly compiles and the cost has stopped falling, or the time is up."""
        deadline, costs, calm = time.monotonic() + work.warm_seconds * self.options.warm, [], 0
        while not costs or time.monotonic() < deadline:
            results = self.turn(work, case, "kafka", warming=True)
            costs.append(work.figures[0].of(results))
            note(f"{work.name}: Kafka warms up: {costs[-1]:.2f} {work.figures[0].unit}, {results['compiling']:.0%} for compiling")
            calm = calm + 1 if results["compiling"] < WARM else 0
            if len(costs) > 1 and calm >= work.calm_turns and costs[-1] > 0.97 * min(costs[:-1]):
                break
        self.servers["kafka"].await_idle_compiler()

    def run(self, work, case):
        """For each kind of server, the results of its turns or FAILED."""
        setup = {"count": work.nodes, "settings": work.settings, "env": work.env, "fs": case.get("fs"), "tls": work.tls}
        self.close(*(kind for kind in self.servers if kind != "kafka" or work.fresh or setup != self.setup))
        self.setup, results = setup, {kind: [] for kind in self.options.servers if kind in work.kinds}
        for repetition in range(self.options.repeat or work.repeat):
            for kind in [kind for kind in results if results[kind] is not FAILED]:
                try:
                    if kind == "kafka" and repetition == 0 and work.warm_seconds:
                        self.warm_kafka(work, case)
                    results[kind].append(self.turn(work, case, kind))
                except Exception:
                    results[kind] = FAILED
                    note(f"{work.name} could not be measured on {kind}: {traceback.format_exc()}")
                    if kind in self.servers:
                        note(f"its log ends with: {self.servers[kind].node.log.read_text()[-1500:]}")
                    self.close(kind)
        return results
