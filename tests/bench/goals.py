#!/usr/bin/env python3
"""Measures rookery against its speed goals, beside a warm Kafka and the null servers, and prints a Markdown table.

The servers take turns at each workload. A cell is the median, the minimum and the maximum of a server's turns.
Exit status 1 means that something could not be measured. A missed goal does not change the exit status.
tests/bench/README.md describes the method."""
import argparse
import glob
import itertools
import os
import re
import resource
import statistics
import subprocess
import sys
import time

from goals_retention import unfreed_bytes
import goals_recovery  # noqa: F401
from goals_table import COLUMNS, FAILED, Table
from goals_work import COLD, WARM, WORKLOADS
from servers import BUILD, NULLS, PARTS, Server, Volume, machine_cpu, num, pairs, rest
from three import Three, ThreeNulls

# Deleted topics and expired segments leave the disk promptly.
SETTINGS = ("log.segment.delete.delay.ms=200", "log.retention.check.interval.ms=5000")
KAFKA_SETTINGS = ("log.initial.task.delay.ms=0",)
ERRORS = (RuntimeError, OSError, subprocess.TimeoutExpired)
topic_numbers = itertools.count()


def note(text):
    print(f"# {text}", file=sys.stderr, flush=True)


def summary(work, results):
    figures = (f"{figure.name} {num(figure.value(results))} {figure.unit}".strip() for figure in work.figures)
    return f"{results['seconds']:.0f} s, {', '.join(figures)}"


def settings(kind):
    return SETTINGS + (KAFKA_SETTINGS if kind == "kafka" else ())


def raise_priority():
    try:
        os.setpriority(os.PRIO_PROCESS, 0, -10)
    except PermissionError:
        pass


class Turn:
    """One server's turn at one workload, with topics of its own. The server is None in the disk's turn."""

    def __init__(self, options, server, others=(), warming=False, volume=None):
        self.options, self.server, self.others, self.warming, self.volume = options, server, others, warming, volume
        self.topic, self.topics, self.clients = None, [], []

    def bytes(self, full):
        return max(2000000, int(full * self.options.scale))

    def seconds(self, full):
        return max(1, round(full * self.options.scale))

    def rest(self, writes=True):
        if not self.warming:
            rest(self.bytes(700e6) if writes else 0)

    def new_topic(self, parts=PARTS):
        self.topics.append(f"t{next(topic_numbers)}")
        self.server.topic(self.topics[-1], parts)
        return self.topics[-1]

    def delete_topics(self):
        """Waits for the files to go, so that the next turn does not pay for it."""
        for topic in self.topics:
            self.client("load", "delete", topic=topic)
        deadline = time.monotonic() + 90
        while (any(glob.glob(f"{self.server.dir}/data/{topic}-*") for topic in self.topics)
               or unfreed_bytes(self.server.proc.pid)):
            if time.monotonic() > deadline:
                raise RuntimeError(f"the files of the deleted topics {self.topics} are still there after 90 s")
            time.sleep(0.02)

    def spawn(self, program, verb, topic=None, urgent=False, server=None, **how):
        argv = [f"{BUILD}/tests/bench/{program}", verb, (server or self.server).addr(), topic or self.topic,
                *(f"{key}={value}" for key, value in how.items())]
        self.clients.append(subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                             preexec_fn=raise_priority if urgent else None))
        return self.clients[-1]

    def finish(self, client):
        out, errors = client.communicate(timeout=300 + self.options.lag + self.options.fixed_seconds)
        if client.returncode:
            raise RuntimeError(f"{' '.join(client.args)}: {errors.strip() or out.strip() or client.returncode}")
        return pairs(out)

    def client(self, *what, **how):
        return self.finish(self.spawn(*what, **how))

    def kill_clients(self):
        for client in self.clients:
            client.kill()
            client.wait()

    def foreign_cpu(self):
        """CPU seconds of the clients that have ended and of the servers that wait for their turn."""
        clients = resource.getrusage(resource.RUSAGE_CHILDREN)
        return clients.ru_utime + clients.ru_stime + sum(server.cpu() for server in self.others)

    def measure(self, load, writes=True, settle=True):
        """The results of load(), with the CPU seconds of the process, of its first thread, and of the machine.

        The machine's include writing back what the load has left in the page cache. writes: the load fills much
        of the page cache. settle: there is time to wait for an idle disk first."""
        if settle:
            self.rest(writes)
        else:
            os.sync()
        one_node = isinstance(self.server, Server)
        core, compiler = self.server.cpu(core=True) if one_node else 0, self.server.compiler_cpu()
        machine, cpu, script = machine_cpu() - self.foreign_cpu(), self.server.cpu(), time.process_time()
        results = load()
        results["cpu"], script = self.server.cpu() - cpu, time.process_time() - script
        if one_node:
            results["core"] = self.server.cpu(core=True) - core
        if not self.warming:
            os.sync()
        results["machine"] = machine_cpu() - self.foreign_cpu() - machine - script
        results["compiling"] = max(0, self.server.compiler_cpu() - compiler) / results["cpu"]
        return results


class Bench:
    def __init__(self, options):
        self.options, self.servers = options, {}
        for i, kind in enumerate(options.servers):
            self.servers[kind] = Server(kind, options.port + 10 * i, self.build(kind))

    def build(self, kind):
        return self.options.baseline if kind == "baseline" else BUILD

    def flags(self, work, kind):
        return [*work.durable_flags, *self.options.durable_flags.split()] if kind == "durable" else []

    def close(self, keep=()):
        for kind, server in self.servers.items():
            if kind not in keep:
                server.close()

    def one_node_turn(self, work, kind, warming=False):
        if kind == "disk":
            return work.turn(Turn(self.options, None))
        if work.volume_mb_s:
            return self.volume_turn(work, kind)
        server = self.servers[kind]
        if not server.runs():
            server.flags = self.flags(work, kind)
            server.prepare(settings(kind))
            server.start(env=work.env)
        turn = Turn(self.options, server, [s for s in self.servers.values() if s is not server and s.runs()], warming)
        try:
            server.nice_compiler(-15 if warming else 0)  # Kafka's many threads would leave it little CPU.
            turn.topic = turn.new_topic(work.parts)
            results = work.turn(turn)
            if kind in NULLS:  # They cannot delete a topic.
                server.close()
            else:
                turn.delete_topics()
            if not warming:
                server.await_idle_compiler()  # It would take CPU from the next server's turn.
            return results
        finally:
            turn.kill_clients()

    def volume_turn(self, work, kind):
        """A new server on a new volume. Kafka needs no warm-up to keep such a disk busy."""
        with Volume(work.volume_mb_s) as volume:
            server = Server(kind, self.servers[kind].port + 5, self.build(kind), parent=volume.mount)
            turn = Turn(self.options, server, volume=volume)
            try:
                server.prepare(settings(kind))
                server.start(env=work.env)
                turn.topic = turn.new_topic(work.parts)
                return work.turn(turn)
            finally:
                turn.kill_clients()
                server.close()

    def warm_kafka(self, work):
        """Repeats the workload until the JVM hardly compiles and the cost has stopped falling, or the time is up."""
        deadline, costs, calm = time.monotonic() + work.warm_seconds * self.options.warm, [], 0
        while not costs or time.monotonic() < deadline:
            results = self.one_node_turn(work, "kafka", warming=True)
            costs.append(work.figures[0].value(results))
            note(f"{work.name}: Kafka warms up: {costs[-1]:.2f} {work.figures[0].unit}, "
                 f"{results['compiling']:.0%} of its CPU for compiling")
            calm = calm + 1 if results["compiling"] < WARM else 0
            if len(costs) > 1 and calm >= work.calm_turns and costs[-1] > 0.97 * min(costs[:-1]):
                break
        self.servers["kafka"].await_idle_compiler()

    def cluster_turn(self, work, kind):
        if kind in NULLS:
            turn = Turn(self.options, ThreeNulls(kind, self.servers[kind].port, self.flags(work, kind)))
        else:
            turn = Turn(self.options, Three(kind, *settings(kind), build=self.build(kind)))
        try:
            return work.turn(turn)
        finally:
            turn.kill_clients()
            turn.server.close()

    def run(self, work):
        """For each kind of server, the results of its turns or FAILED. Only Kafka's one node outlives a workload."""
        results = {kind: [] for kind in (*self.servers, "disk") if kind in work.kinds}
        self.close(keep=["kafka"] if work.nodes == 1 else [])
        for repetition in range(self.options.repeat if work.nodes == 1 else 1):
            for kind in [kind for kind in results if results[kind] is not FAILED]:
                try:
                    if work.nodes > 1:
                        results[kind].append(self.cluster_turn(work, kind))
                        note(f"{work.name}: {COLUMNS[kind]}: {summary(work, results[kind][-1])}")
                        continue
                    if kind == "kafka" and repetition == 0 and work.warm_seconds:
                        self.warm_kafka(work)
                    results[kind].append(self.one_node_turn(work, kind))
                except ERRORS as error:
                    results[kind] = FAILED
                    note(f"{work.name} could not be measured on {kind}: {error}")
                    if kind in self.servers:
                        print(self.servers[kind].tail(), file=sys.stderr)
                        self.servers[kind].close()
        return results


def positive(number):
    def positive_number(text):
        if not 0 < number(text) < float("inf"):
            raise ValueError(text)
        return number(text)
    return positive_number


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, epilog="Workloads: " + ", ".join(w.name for w in WORKLOADS))
    add = parser.add_argument
    add("--only", metavar="REGEX", default="", help="run only the workloads with a matching name")
    add("--skip", metavar="REGEX", help="leave out the workloads with a matching name")
    add("--servers", metavar="LIST", default="safe,rookery,kafka,null,durable",
        help="safe is rookery's default, rookery has write.caching, and durable is the durable null server "
             "(default: %(default)s)")
    add("--baseline", metavar="BUILD", help="add a column for the default mode of the rookery in this build directory")
    add("--repeat", metavar="N", type=positive(int), default=3, help="turns of each one-node server (default: 3)")
    add("--scale", type=positive(float), default=1, help="multiply the data and the duration of a turn by this")
    add("--fixed-seconds", metavar="N", type=positive(int), default=600,
        help="duration of the fixed-rate run on each cluster (default: 600)")
    add("--lag", metavar="SECONDS", type=positive(float), default=2, help="the following consumer's lag (default: 2)")
    add("--warm", metavar="FACTOR", type=positive(float), default=1,
        help="multiply the time that Kafka may take to warm up (4 to 180 s, by workload) by this")
    add("--durable-flags", metavar="FLAGS", default="",
        help="a variant of the durable null server, such as --durable-flags=--padded")
    add("--port", type=positive(int), default=24000, help="the first port of the one-node servers (default: 24000)")
    add("--out", metavar="FILE", help="also write the table to this file")
    options = parser.parse_args()
    options.servers = list(dict.fromkeys(options.servers.split(",") + ["baseline"] * bool(options.baseline)))
    if not set(options.servers) <= set(COLUMNS):
        parser.error(f"--servers takes a list of these: {', '.join(COLUMNS)}")
    if "baseline" in options.servers and not options.baseline:
        parser.error("the baseline server needs --baseline BUILD")
    if options.baseline and not os.access(f"{options.baseline}/rookery", os.X_OK):
        parser.error(f"{options.baseline}/rookery is missing: --baseline takes a build directory")
    for program in ("load", "paced", "tenants", "null"):
        if not os.access(f"{BUILD}/tests/bench/{program}", os.X_OK):
            parser.error(f"{BUILD}/tests/bench/{program} is missing: run make -C {BUILD} bench-programs")
    try:
        options.workloads = [w for w in WORKLOADS if re.search(options.only, w.name)
                             and not (options.skip and re.search(options.skip, w.name))]
    except re.error as error:
        parser.error(f"--only and --skip take regular expressions: {error}")
    if not options.workloads:
        parser.error(f"no workload is selected. {parser.epilog}")
    return options


def compiling(results):
    """The compiler's share of Kafka's CPU in the measured turns."""
    return statistics.median(turn.get("compiling", 0) for turn in results.get("kafka") or [{}])


def main():
    options = parse_options()
    bench, table, failed = Bench(options), Table(options.servers, options.out), []
    try:
        for work in options.workloads:
            began, results = time.monotonic(), bench.run(work)
            for figure in work.figures:
                table.add(work.title.format(**vars(options)), figure, results, cold=compiling(results) > COLD)
            failed += [f"{work.name} on {kind}" for kind in results if results[kind] is FAILED]
            if compiling(results) > COLD:
                note(f"{work.name}: Kafka still spent {compiling(results):.0%} of its CPU compiling. Raise --warm.")
            note(f"{work.name} took {time.monotonic() - began:.0f} s")
    finally:
        bench.close()
    if failed:
        sys.exit(f"Not measured: {', '.join(failed)}")


if __name__ == "__main__":
    main()
