#!/usr/bin/env python3
"""quotas.py [--only cost|rate|quiet] [--gigabytes 20] [--repeat 1] [--quick] [--servers rookery,safe,kafka] [--out FILE.md]

What quotas cost and how exactly they are kept, and how long a quiet client waits beside bad neighbours, without any quota: one node of
rookery and one of Apache Kafka in turns, the same clients (tests/bench/tenants, tests/bench/load; `make -C build bench-programs` first).
"rookery" has log.write.caching=true, which is Kafka's promise; "safe" is rookery's default (on stable storage), for the quiet client only.
The old records are on the disk only: their files are synced and their pages dropped. It needs as much disk as --gigabytes says, and 3 more.
Run it alone: `unshare -n -p -f --kill-child --mount-proc tests/bench/quotas.py` has ports of its own."""
import argparse
import glob
import os
import re
import shutil
import signal
import statistics
import struct
import subprocess
import sys
import tempfile
import time

from calm import calm

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "tests/interop/lib"))
from cluster import BROKER, ROOKERY, Cluster, kafka_there, sh  # noqa: E402
from raw import string  # noqa: E402

LOAD, TENANTS = (os.path.join(os.path.dirname(ROOKERY), "tests/bench", x) for x in ("load", "tenants"))
p = argparse.ArgumentParser(usage=__doc__)
p.add_argument("--only", default=""), p.add_argument("--repeat", type=int, default=1), p.add_argument("--out")
p.add_argument("--servers", default="rookery,safe,kafka"), p.add_argument("--quick", action="store_true"), p.add_argument("--gigabytes", type=float)
arg = p.parse_args()
KINDS, QUICK, GB = arg.servers.split(","), arg.quick, 1e9
OLD = (arg.gigabytes or (2 if QUICK else 20)) * GB
ALTER_CLIENT_QUOTAS, LIMIT, EVERYONE = 49, 10e6, (("user", None), ("client-id", None))
os.environ.setdefault("KAFKA_BROKER_HEAP", "-Xmx1g -Xms1g")
if "kafka" in KINDS and not kafka_there():
    print("# no Kafka here", file=sys.stderr)
    KINDS.remove("kafka")


def pairs(text):
    return {k: float(v) for k, v in re.findall(r"(\w+)=([-\d.]+)", text)}


class One:
    def __init__(self, kind):
        self.kind, self.folder = kind, tempfile.mkdtemp(prefix=f"bench-quotas-{kind}-", dir=os.environ.get("BENCH_DIR"))
        self.c = Cluster(self.folder, [kind], dynamic=True, flat=True, lines=["default.replication.factor=1", "min.insync.replicas=1",
                                                                              "offsets.topic.replication.factor=1"])
        self.c.java = []  # as the project starts it: both compilers, its own collector
        self.c.format()
        self.m, self.at = self.c[1], f"{self.c[1].addr}:{BROKER}"
        self.start(*(["log.write.caching=true"] if kind == "rookery" else []))

    def start(self, *lines):
        """Anew, with these settings, on the same data."""
        self.m.term()
        self.m.configure(*lines)
        if not self.m.start(120):
            raise RuntimeError("it does not start: " + self.m.words()[-300:])

    def load(self, verb, topic, *words):
        return pairs(sh(LOAD, verb, self.at, topic, *words, timeout=1200))

    def tenants(self, verb, topic, **how):
        """A client that runs; told() waits for what it says."""
        argv = [TENANTS, verb, self.at, topic, *(f"{k}={v}" for k, v in how.items())]
        return subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, preexec_fn=first if verb == "quiet" else None)

    def quota(self, entity, **limits):
        """None: no limit."""
        body = struct.pack(">ii", 1, len(entity)) + b"".join(string(kind) + (b"\xff\xff" if name is None else string(name)) for kind, name in entity)
        body += struct.pack(">i", len(limits)) + b"".join(string(k) + struct.pack(">db", v or 0, v is None) for k, v in limits.items())
        with self.m.conn(30) as c:
            code = c.call(ALTER_CLIENT_QUOTAS, 0, body + b"\0").take("iih")[2]
        if code:
            raise RuntimeError(f"quotas {limits}: error {code}")
        time.sleep(0.2)

    def close(self):
        self.m.kill()
        shutil.rmtree(self.folder, ignore_errors=True)


def first():
    """The quiet client has a core at once, so that it is the server that it waits for."""
    try:
        os.setpriority(os.PRIO_PROCESS, 0, -10)
    except OSError:
        pass


def told(client):
    out, wrong = client.communicate(timeout=1200)
    if client.returncode:
        raise RuntimeError(wrong.strip())
    return pairs(out)


rows, waits = {}, {}


def put(name, unit, kind, value):
    rows.setdefault((name, unit), {}).setdefault(kind, []).append(value)
    print(f"# {kind}: {name}: {value:,.3f} {unit}", file=sys.stderr, flush=True)


def cost(t):
    """With and without quotas in turns, on one server; each time with them is compared with those before and after it."""
    limits = {"producer_byte_rate": 1e12, "consumer_byte_rate": 1e12, "request_percentage": 1e6}
    t.load("create", "small")
    for verb in ("produce", "fetch"):
        us = []
        told(t.tenants(verb, "small", seconds=1 if t.kind == "rookery" else 2 if QUICK else 10))
        for i in range(7 if QUICK else 11):
            t.quota(EVERYONE, **(limits if i % 2 else dict.fromkeys(limits)))
            before = t.m.cpu()
            done = told(t.tenants(verb, "small", seconds=1 if QUICK else 2))
            us.append(1e6 * (t.m.cpu() - before) / done["requests"])
        ratios = [2 * us[i] / (us[i - 1] + us[i + 1]) for i in range(1, len(us), 2)]
        put(f"server CPU of a small {verb}, 100 clients, no quota set", "µs", t.kind, statistics.median(us[::2]))
        put(f"the same {verb}, each client with quotas, none over them", "× that", t.kind, statistics.median(ratios))
    t.quota(EVERYONE, **dict.fromkeys(limits))


def rate(t):
    """What is let through at first is over after 12 s."""
    who = (("client-id", "tenant-0"),)
    for topic in ("in", "out"):
        t.load("create", topic)
        t.load("produce", topic, "batch=100000", "bytes=1000000")
    t.quota(who, producer_byte_rate=LIMIT, consumer_byte_rate=LIMIT)
    how = {"conns": 1, "skip": 12, "seconds": 10 if QUICK else 30, "batch": 100000}
    clients = {"producer": t.tenants("produce", "in", **how), "consumer": t.tenants("fetch", "out", **how)}
    for who_, client in clients.items():
        put(f"a {who_} limited to 10 MB/s, over {how['seconds']} s", "MB/s", t.kind, told(client)["out_mb_s" if who_ == "producer" else "in_mb_s"])
    t.quota(who, producer_byte_rate=None, consumer_byte_rate=None)


def forget(t):
    """The old records are on the disk only, and it rests."""
    for path in glob.glob(f"{t.m.data}/old-0/*"):
        fd = os.open(path, os.O_RDWR)
        os.fsync(fd)
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        os.close(fd)
    calm(t.m.data, 5)


def wait_beside(t, mode, what, neighbour=None, seconds=5):
    """How long a quiet client waits, for so long or until the neighbour is done."""
    quiet = {acks: t.tenants("quiet", f"quiet{acks}", acks=acks, seconds=seconds if neighbour is None else 1200) for acks in (-1, 1)}
    beside = told(neighbour) if neighbour else {}
    for acks, client in quiet.items():
        if neighbour:
            client.send_signal(signal.SIGTERM)
        got = told(client)
        waits.setdefault(("all" if acks < 0 else "1", what), {}).setdefault(mode, []).append([got[k] / 1000 for k in ("p50_us", "p99_us", "max_us")])
        print(f"# {mode}: acks={acks} {what}: {got}", beside, file=sys.stderr, flush=True)


def quiet(t):
    for topic in ("quiet-1", "quiet1", "old", "busy"):
        t.load("create", topic)
        t.load("produce", topic, "batch=1", "record=100", f"seconds={1 if t.kind == 'rookery' else 3}")
    t.load("produce", "old", "batch=1000000", "conns=2", f"bytes={int(OLD)}")
    neighbours = {"another sends 1,000 small produces at a time": "produce", "another asks for metadata 1,000 times at a time": "ask"}
    if t.kind == "kafka":  # its JVM has seen it all before
        t.load("fetch", "old", f"bytes={int(min(OLD, 2 * GB) * 0.99)}")
        for verb in neighbours.values():
            told(t.tenants(verb, "busy", conns=1, depth=1000, seconds=3 if QUICK else 10))
    seconds = 5 if QUICK else 10
    for mode in ["rookery", "safe"] if t.kind == "rookery" else [t.kind]:
        if mode not in KINDS:
            continue
        if mode == "safe":
            t.start("log.write.caching=false")
        forget(t)
        wait_beside(t, mode, "alone", seconds=seconds)
        wait_beside(t, mode, f"another reads {OLD / GB:g} GB from the disk", subprocess.Popen(
            [LOAD, "fetch", t.at, "old", f"bytes={int(OLD * 0.99)}"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        for what, verb in neighbours.items():
            wait_beside(t, mode, what, t.tenants(verb, "busy", conns=1, depth=1000, seconds=seconds))


def num(x):
    return f"{x:,.0f}" if abs(x) >= 100 else f"{x:.1f}" if abs(x) >= 20 else f"{x:.2f}" if abs(x) >= 0.1 else f"{x:.3f}"


def tables():
    out = ["| figure | unit | rookery | Kafka | ÷ Kafka |", "| --- | --- | --- | --- | --- |"]
    for (name, unit), got in rows.items():
        m = {k: statistics.median(v) for k, v in got.items()}
        cells = [f"{num(m[k])}" + (f" ({num(min(got[k]))}–{num(max(got[k]))})" if len(got[k]) > 1 else "") if k in m else "–" for k in ("rookery", "kafka")]
        out.append(f"| {name} | {unit} | {' | '.join(cells)} | " + (f"{m['rookery'] / m['kafka']:.3f} |" if len(m) == 2 else "– |"))
    out += ["", "| acks | a small produce every 5 ms while | rookery, write.caching | rookery, default | Kafka |", "| --- | --- | --- | --- | --- |"]
    middle = lambda got: [statistics.median(x) for x in zip(*got)]
    for (acks, what), got in sorted(waits.items(), key=lambda x: x[0][0] != "all"):
        cells = []
        for mode in ("rookery", "safe", "kafka"):
            m, alone = middle(got.get(mode, [])), middle(waits[acks, "alone"].get(mode, []))
            cells.append(" / ".join(map(num, m)) + ("" if what == "alone" or not alone else f" ({m[1] / alone[1]:.1f} ×)") if m else "–")
        out.append(f"| {acks} | {what} | {' | '.join(cells)} |")
    return "\n".join(out) + "\n"


for _ in range(arg.repeat):
    for kind in ("rookery", "kafka"):
        if kind not in KINDS and not (kind == "rookery" and "safe" in KINDS):
            continue
        t = None
        try:
            t = One(kind)
            for part in (quiet, cost, rate):
                if re.search(arg.only, part.__name__):
                    part(t)
        except Exception as e:  # a figure that cannot be had is shown as such
            print(f"# {kind}: {type(e).__name__} {e}", file=sys.stderr, flush=True)
        finally:
            if t:
                t.close()
print(tables())
if arg.out:
    with open(arg.out, "w") as f:
        f.write(tables())
