#!/usr/bin/env python3
"""Measures rookery beside a warm Kafka or another build, and prints Markdown tables.

A cell is the median of a server's turns, with their range. Exit status 1 means that something could not be measured.
A missed goal does not change the exit status. tests/bench/README.md describes the method."""
import argparse
import fnmatch
import importlib
import os
import resource
import signal
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path += [str(HERE.parent / "interop" / folder) for folder in ("lib", "rehearsal")]
os.environ["ROOKERY_BUILD"] = os.path.abspath(os.environ.get("ROOKERY_BUILD", HERE.parents[1] / "build"))
from cluster import libs, sh  # noqa: E402
from nodes import BUILD  # noqa: E402
from report import FAILED, section  # noqa: E402
from table import KINDS, WORKLOADS  # noqa: E402
from turns import Runner  # noqa: E402

ISOLATED = "ROOKERY_BENCH_ISOLATED"


def positive(number):
    def positive_number(text):
        if not 0 < number(text) < float("inf"):
            raise ValueError(text)
        return number(text)
    return positive_number


def numbers(text):
    return [positive(int)(item) for item in text.split(",")]


def some_of(*choices):
    def parse(text):
        if not set(text.split(",")) <= set(choices):
            raise argparse.ArgumentTypeError(f"'{text}' is not a list of these: {','.join(choices)}")
        return text.split(",")
    return {"type": parse, "metavar": ",".join(choices)}


def setting(text):
    if "=" not in text:
        raise ValueError(text)
    return text


def make_parser():
    parser = argparse.ArgumentParser(prog="./dev bench", description=__doc__)
    settings = {"type": setting, "action": "append", "default": [], "metavar": "KEY=VALUE"}
    add = parser.add_argument
    add("names", nargs="*", metavar="WORKLOAD", help="a workload, a group, a pattern, or readme (default: headline)")
    add("--list", action="store_true", help="print the table of workloads")
    add("--servers", **some_of(*KINDS), default="rookery,kafka", help="caching is rookery with write.caching (default: %(default)s)")
    add("--baseline", metavar="BUILD", type=os.path.abspath, help="also measure the rookery in this build directory")
    add("--set", **settings, help="a config of every broker")
    add("--repeat", type=positive(int), help="turns of each server (default: 1 or 3, by workload)")
    add("--seconds", type=positive(int), help="the duration of each timed measurement")
    add("--scale", type=positive(float), default=1, help="multiplies the default sizes and durations")
    add("--warm", type=positive(float), default=1, help="multiplies the time that Kafka may take to warm up")
    add("--out", metavar="FILE", type=argparse.FileType("w"), help="also write the tables to this file")
    add = parser.add_argument_group("parameters, for the workloads that have them").add_argument
    add("--partitions", type=numbers, metavar="N,...")
    add("--rate", type=numbers, metavar="MB_PER_S,...")
    add("--fs", **some_of("ext4", "xfs"))
    add("--skew", **some_of("rank", "even"))
    add("--codec", **some_of("none", "gzip", "snappy", "lz4", "zstd"))
    add("--case", **settings, help="run only the cases with this value of any other parameter, such as greedy=bombs")
    add = parser.add_argument_group("workloads on the gp3 model").add_argument
    add("--warm-mb", type=positive(int), metavar="MB", help="send this much before the measurement (default: 3 s of load)")
    add("--speed", type=positive(float), default=1, help="0.5 runs the volume and the load at half speed, and converts the figures back")
    add("--load", **settings, help="an option of tests/bench/producers.c; request=1 sends each record in its own request")
    add("--timeline", action="store_true", help="print each second's figures to standard error")
    return parser


def select(parser, options):
    selected = {}
    for name in options.names or ["*" if options.list else "headline"]:
        found = {w.name: w for w in WORKLOADS if fnmatch.fnmatch(w.name, name) or w.group == name or (name == "readme" and w.readme)}
        if not found:
            parser.error(f"no workload matches '{name}': see --list")
        selected |= found
    return selected.values()


def runnable(parser, options, workloads):
    if options.baseline:
        options.servers.append("baseline")
    if "baseline" in options.servers and not os.access(f"{options.baseline}/rookery", os.X_OK):
        parser.error("--baseline must name a build directory with the program rookery")
    if not os.access(f"{BUILD}/tests/bench/producers", os.X_OK):
        parser.error(f"the load generators are missing: run make -C {BUILD} bench-programs")
    return [w for w in workloads if set(w.kinds) & set(options.servers) and w.cases(options)] or parser.error(
        "these workloads run on none of the --servers, or have no such --case")


def isolate(workloads, kinds):
    """Runs this command again in namespaces of its own, so that no port, mount or process is shared or left behind."""
    try:
        for work in workloads:
            if "kafka" in kinds and "kafka" in work.kinds:
                libs()
            if work.download:
                work.download(kinds)
    except OSError as error:
        sys.exit(f"A download failed: {error}\nKafka needs Java and Maven. Use --servers rookery to run without it.")
    os.execvpe("unshare", ["unshare", *["--map-root-user"] * (os.geteuid() != 0), "--net", "--pid", "--mount-proc",
                           "--kill-child=TERM", sys.executable, *sys.argv], os.environ | {ISOLATED: "1"})


def measure(workloads, options):
    runner, failed = Runner(options), []
    try:
        for work in workloads:
            for case in work.cases(options):
                results = runner.run(work, case)
                failed += [f"{work.name} on {kind}" for kind in results if results[kind] is FAILED]
                for file in filter(None, (sys.stdout, options.out)):
                    print(section(work, case, results), file=file, flush=True)
    finally:
        runner.close(*KINDS)
    if failed:
        sys.exit(f"Not measured: {', '.join(failed)}")


def main():
    for path in sorted(HERE.glob("workloads/*.py")):
        importlib.import_module(f"workloads.{path.stem}")
    parser = make_parser()
    options = parser.parse_intermixed_args()
    workloads = select(parser, options)
    if options.list:
        for w in workloads:
            print(f"{w.group:12} {w.name:18} {w.title}", *(f"[{k}={','.join(map(str, v))}]" for k, v in w.parameters.items()))
        return
    workloads = runnable(parser, options, workloads)
    if ISOLATED not in os.environ:
        isolate(workloads, options.servers)
    os.environ.pop("ROOKERY_PROFILE", None)
    sh("ip", "link", "set", "lo", "up")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory(prefix="bench-", dir=os.path.abspath(os.environ.get("BENCH_DIR") or tempfile.gettempdir())) as folder:
        os.chdir(folder)
        measure(workloads, options)


if __name__ == "__main__":
    main()
