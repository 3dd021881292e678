#!/usr/bin/env python3
"""bench.py [--only REGEX] [--repeat N] [--servers safe,rookery,kafka,null] [--out FILE.md] [--quick] [--connections N]

Every figure beside Apache Kafka: same client, same run, servers in turns, medians of several repetitions, server CPU
beside wall time. Kafka is given a work again and again until its cost stops falling, and measured then. "safe" is
rookery as it comes (stable storage before the answer), "rookery" has write.caching=true, which is Kafka's promise. The null
server (tests/bench/null.c) reads the same frames and writes or sends the same bytes, nothing else.
Needs the build in build/ (ROOKERY_BUILD) with `make bench-programs`, and for Kafka java and maven."""
import argparse
import os
import re
import signal
import statistics
import subprocess
import sys
import time

from servers import BUILD, GB, LOAD, PARTS, ROOT, Server, kafka_libs, num, pairs, perf_test, rest, run, warm

p = argparse.ArgumentParser(usage=__doc__)
p.add_argument("--only", default=""), p.add_argument("--repeat", type=int, default=3), p.add_argument("--out")
p.add_argument("--servers", default="safe,rookery,kafka,null"), p.add_argument("--quick", action="store_true"), p.add_argument("--port", type=int, default=24000)
p.add_argument("--connections", type=int, default=50000, help="wants ulimit -n of half as many more, and as many ports in ip_local_port_range")
arg = p.parse_args()
OURS = ["safe", "rookery"]
REAL = OURS + ["kafka"]
HEAD = "| figure | unit | default | write.caching | Kafka | null | ÷ Kafka | ÷ null |\n" + "| --- " * 8 + "|"
SCALE = 0.2 if arg.quick else 1.0


rows = []          # (figure, unit, {kind: [values]})


def figure(name, unit, kinds=None):
    def deco(f):
        if not re.search(arg.only, name) and not re.search(arg.only, f.__name__):
            return f
        got = {}
        names = [k for k in (kinds or servers) if k in servers]
        for i in range(arg.repeat):
            for kind in names:
                try:
                    v = f(all_servers[kind], i)
                    got.setdefault(kind, []).append(v)
                except Exception as e:                       # a figure that cannot be had is shown as such
                    print(f"# {name}: {kind}: {e}", all_servers[kind].tail(), file=sys.stderr, flush=True)
                finally:
                    all_servers[kind].close()
        if got and all(got.values()):
            rows.append((name, unit, got))
            print(line(rows[-1]), flush=True)
        return f
    return deco


def line(row):
    name, unit, got = row
    med = {k: statistics.median(v) for k, v in got.items()}
    cells = [f"{num(med[k])} ({num(min(got[k]))}–{num(max(got[k]))})" if k in med else "–" for k in REAL + ["null"]]
    ratio = lambda k: " / ".join(num(med[o] / med[k]) if o in med else "–" for o in OURS) if med.get(k) else "–"
    return f"| {name} | {unit} | " + " | ".join(cells) + f" | {ratio('kafka')} | {ratio('null')} |"


servers = arg.servers.split(",")
if "kafka" in servers:
    try:
        kafka_libs()
    except RuntimeError as e:
        print(f"# no Kafka here: {e}", file=sys.stderr)
        servers.remove("kafka")
all_servers = {k: Server(k, arg.port + 10 * i) for i, k in enumerate(servers)}
print(HEAD)


def ready(s, *topics, extra=()):
    s.prepare(extra)
    s.start()
    for t in topics:
        s.topic(*t)


@figure("exec to first acknowledged acks=all record", "ms", kinds=REAL)
def first(s, i):
    s.prepare()
    s.start()
    s.topic("t")
    s.load("produce", "t", seconds=1)
    s.stop()
    s.start(wait=False)
    return pairs(run(LOAD, "first", s.addr(), "t"))["first_ms"]


@figure("resident memory, idle", "MB", kinds=REAL)
def idle_memory(s, i):
    ready(s)
    time.sleep(2)
    return s.rss_mb()


@figure("resident memory, 10,000 empty partitions", "MB", kinds=REAL)
def partitions_memory(s, i):
    ready(s, ("t", 5000), ("u", 5000))
    time.sleep(1)
    return s.rss_mb()


@figure("resident memory after a load of 10 GB", "MB", kinds=REAL)
def loaded_memory(s, i):
    ready(s, ("t", 4, "retention.bytes=100000000", "segment.bytes=50000000"), extra=("log.retention.check.interval.ms=500", "log.segment.delete.delay.ms=0"))
    s.load("produce", "t", conns=4, parts=4, batch=1000000, bytes=int(10e9 * SCALE))
    return s.rss_mb()


@figure("an idle node", "% of a core", kinds=REAL)
def idle_cpu(s, i):
    ready(s)
    time.sleep(3)
    a, t = s.cpu(), time.time()
    time.sleep(10)
    return 100 * (s.cpu() - a) / (time.time() - t)


def held(s, **kw):
    ready(s, ("t", 1))
    rss = s.rss_mb()
    q = subprocess.Popen([LOAD, "idle", s.addr(), "t", "seconds=12", *[f"{k}={v}" for k, v in kw.items()]], stdout=subprocess.PIPE, text=True)
    assert q.stdout.readline() == "ready\n"
    time.sleep(1)
    a, t = s.cpu(), time.time()
    time.sleep(9)
    out = (100 * (s.cpu() - a) / (time.time() - t), (s.rss_mb() - rss) * 1024 / kw["conns"])
    q.wait()
    return out


def rested(s, do):
    rest(2.5e9 * SCALE)
    return do(s)


def work(name, do, *figures, kinds=None, extra=(), first=None, anew=False):
    """do(server) tells what happened; each figure is (what, unit, function of that), the first one a cost. All servers
    run, and take turns; what one has left unwritten is written before the next begins. anew: do starts its server itself."""
    if not re.search(arg.only, name):
        return
    running, told = [all_servers[k] for k in kinds or servers if k in servers], {}
    try:
        for s in [] if anew else running:
            ready(s, ("t", PARTS), extra=extra)
            (first or do)(s)
            if s.kind == "kafka":
                warm(lambda: figures[0][2](rested(s, do)))
        for s in running * arg.repeat:
            told.setdefault(s.kind, []).append(rested(s, do))
            if anew:
                s.close()
    except (RuntimeError, subprocess.TimeoutExpired) as e:  # a figure that cannot be had is shown as such
        print(f"# {name}: {s.kind}: {e}", s.tail(), file=sys.stderr, flush=True)
    finally:
        for s in running:
            s.close()
    for what, unit, of in figures:
        rows.append((f"{name}: {what}", unit, {k: [of(x) for x in v] for k, v in told.items()}))
        print(line(rows[-1]), flush=True)


BYTES = ("server CPU", "s/GB", lambda o: o["cpu"] / o["bytes"] * GB), ("throughput", "MB/s", lambda o: o["mb_s"])
REQUESTS = ("server CPU", "µs", lambda o: 1e6 * o["cpu"] / o["requests"]), ("throughput", "requests/s", lambda o: o["requests_s"])
CORE = ("the core's thread", "µs", lambda o: 1e6 * o["core"] / o["requests"])
SECONDS = 1 if arg.quick else 5


def perf(program, record, records, *settings):
    def do(s):
        before = s.cpu()
        return perf_test(program, s, "t", int(records * SCALE), record, *settings) | {"cpu": s.cpu() - before}
    return do


def producing(**how):
    return lambda s: s.load("produce", "t", **how)


def tails(s):
    each = int(0.5e9 * SCALE)
    q = subprocess.Popen([LOAD, "fetch", s.addr(), "t", "conns=8", "tail=1", f"bytes={each}"], stdout=subprocess.PIPE, text=True)
    time.sleep(0.5)
    before = s.cpu()
    s.load("produce", "t", batch=100000, bytes=int(each * 1.1))
    return pairs(q.communicate()[0]) | {"cpu": s.cpu() - before}


work("Java's producer as it comes, 1 KiB records", perf([f"{ROOT}/tests/interop/kafka/kafka", "kafka-producer-perf-test"], 1024, 1000000), *BYTES)
for codec, record, records in (("none", 1024, 1000000), ("lz4", 1024, 1000000), ("zstd", 1024, 1000000), ("none", 100, 5000000)):
    work(f"librdkafka, {record}-byte records, {codec}",
         perf([f"{BUILD}/rookery", "producer-perf-test"], record, records, f"compression.type={codec}", "acks=all", "linger.ms=5"), *BYTES)
SIXTEEN = producing(batch=16384, conns=24, parts=PARTS, bytes=int(1e9 * SCALE))
work("raw 16 KiB batches, 24 connections", SIXTEEN, *BYTES)
work("raw 1 MiB batches, 2 connections", producing(batch=1000000, conns=2, bytes=int(1.5e9 * SCALE)), *BYTES)
work("fetched from the page cache", lambda s: s.load("fetch", "t", conns=4, bytes=int(1.9e9 * SCALE)), *BYTES, first=producing(batch=1000000, bytes=int(2e9 * SCALE)))
work("one producer to 8 tail consumers", tails, BYTES[0])
for conns in (1, 100, 1000):
    work(f"one 100-byte record a request, {conns:,} at a time", producing(batch=1, record=100, conns=conns, parts=PARTS, seconds=SECONDS), *REQUESTS)
for rate, key in ((1000, "p50"), (10000, "p99")):
    work(f"produce to consume at {rate:,}/s", lambda s: s.load("e2e", "t", rate=rate, seconds=2 * SECONDS),
         ("server CPU", "µs", lambda o: 1e6 * o["cpu"] / o["sent"]), (key, "µs", lambda o: o[key + "_us"]),
         first=lambda s: (s.load("produce", "t", batch=1, record=100, bytes=2000000), s.load("e2e", "t", rate=10000, seconds=2)))
work("flush.messages=1, 100 connections", producing(batch=1, record=100, conns=100, parts=PARTS, seconds=SECONDS), *REQUESTS,
     kinds=["safe", "kafka"], extra=["log.flush.interval.messages=1"])

# --- ceilings, and the two sides of a connection that is lent: with ROOKERY_THREADS every one is
for threads in "01":
    os.environ["ROOKERY_THREADS"] = threads
    work(f"ceiling, {threads} network threads, 16 KiB batches", SIXTEEN, *REQUESTS, CORE, kinds=["rookery"])
    work(f"ceiling, {threads} network threads, 100-byte records", producing(batch=1, record=100, conns=100, parts=PARTS, seconds=SECONDS),
         *REQUESTS, CORE, kinds=["rookery"])
del os.environ["ROOKERY_THREADS"]


def crowded(s):
    """Twenty topics of 5,000; each partition of the first has a record."""
    ready(s)
    o = {"ms": sum(s.topic(f"p{i}", 5000)["visible_ms"] for i in range(20))}
    s.load("produce", "p0", batch=1, record=100, conns=5000, parts=5000, bytes=1)
    o["mb"] = s.rss_mb()
    s.stop()
    s.start(wait=False)
    return o | pairs(run(LOAD, "first", s.addr(), "p19"))


work("ceiling, 100,000 partitions", crowded, ("made and visible", "ms", lambda o: o["ms"]), ("resident memory", "MB", lambda o: o["mb"]),
     ("start after a clean stop", "ms", lambda o: o["first_ms"]), kinds=["safe"], anew=True)
HELD = ("CPU", "% of a core", lambda o: o[0]), ("memory each", "KiB", lambda o: o[1])
work(f"ceiling, {arg.connections:,} idle connections", lambda s: held(s, conns=arg.connections), *HELD, kinds=["safe"], anew=True)
work("5,000 idle connections", lambda s: held(s, conns=5000), *HELD, anew=True)
work("5,000 idle long-polling consumers", lambda s: held(s, conns=5000, poll=1), *HELD, anew=True)


@figure("10,000 partitions until every leader is visible", "ms", kinds=REAL)
def create_partitions(s, i):
    ready(s)
    # Kafka (and so rookery) refuses more than 10,000 records for one request: two topics of 5,000.
    return s.topic("t", 5000)["visible_ms"] + s.topic("u", 5000)["visible_ms"]


@figure("1,000 topics in a request until visible", "ms", kinds=REAL)
def create_topics(s, i):
    ready(s)
    return pairs(run(LOAD, "many", s.addr(), "m", 1000))["visible_ms"]


def restart(parts, bytes_, sig, once):
    def f(s, i):
        ready(s, *([("t", 5000), ("u", 5000)] if parts == 10000 else [("t", parts)]))
        s.load("produce", "t", parts=min(parts, 1000), conns=min(parts, 100), batch=1000000 if bytes_ >= 1e9 else 1000, bytes=int(bytes_))
        if parts > 100:
            time.sleep(6)
        s.stop(sig)
        s.start(wait=False)
        return pairs(run(LOAD, "first", s.addr(), "t"))["first_ms"]
    return f


figure("start after a clean stop, 10,000 partitions", "ms", kinds=REAL)(restart(10000, 1e6, signal.SIGTERM, True))
figure("start after kill -9, 1,000 partitions", "ms", kinds=REAL)(restart(1000, 1e7, signal.SIGKILL, True))
figure("start after kill -9, a 5 GB log", "ms", kinds=REAL)(restart(1, 5e9 * SCALE, signal.SIGKILL, True))

if arg.out:
    with open(arg.out, "w") as f:
        f.write(HEAD + "\n" + "\n".join(map(line, rows)) + "\n")
