"""neighbours.py FOLDER ROOKERY [--long] [--only REGEX]: a quiet client beside bad ones. See the script `neighbours`."""
import argparse
import glob
import gzip
import os
import random
import re
import struct
import time
import urllib.request

from neighbour import Neighbour
from node import Node, Report
from raw import LIST_OFFSETS, METADATA, PRODUCE, Conn, batch, produce_body, record, string

ap = argparse.ArgumentParser()
ap.add_argument("folder"), ap.add_argument("rookery"), ap.add_argument("--long", action="store_true"), ap.add_argument("--only", default="")
arg = ap.parse_args()
PORT, HTTP, SECONDS = 19092, 19099, 30 if arg.long else 4
OLD, EACH = 200000 if arg.long else 8000, 10000  # batches of old records, bytes of each
report = Report("neighbours")
node = Node(arg.rookery, arg.folder + "/node", PORT, f"""rookery.http.listeners=127.0.0.1:{HTTP}
log.segment.bytes=16777216
log.index.interval.bytes=0
message.max.bytes=67108864""")


def turns():
    """{upper bound in ms: turns of the loop so far that took no longer}"""
    text = urllib.request.urlopen(f"http://127.0.0.1:{HTTP}/metrics", timeout=20).read().decode()
    return {float(le) * 1000: int(n) for le, n in re.findall(r'rookery_host_turn_seconds_bucket{le="([^"]+)"} (\d+)', text)}


def long_turns(before):
    """How many turns since then took more than 16, 64 and 256 ms."""
    now = turns()
    return [now[float("inf")] - before[float("inf")] - now[ms] + before[ms] for ms in (16, 64, 256)]


def by_time(topic, ms):
    return struct.pack(">ibi", -1, 0, 1) + string(topic) + struct.pack(">iiiq", 1, 0, -1, ms)


def forget(topic):
    """The records and indexes of a topic are on the disk only."""
    for path in glob.glob(f"{node.data}/{topic}-0/*"):
        fd = os.open(path, os.O_RDONLY)
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        os.close(fd)


def filled(topic, records, times, configs=()):
    with Conn(PORT, timeout=60) as c:
        assert c.create(topic, configs=configs) == 0
        for _ in range(times):
            code, _, _ = c.produce(topic, records)
            assert code == 0, code
    os.sync()


def pipelines(c):
    for _ in range(1000):
        c.send(METADATA, 8, struct.pack(">i", 1) + string("neighbour") + b"\0\0\0")
    for _ in range(1000):
        c.answer()


def old_records(c):
    forget("old")
    for _ in range(8):
        code, _, records = c.fetch("old", random.randrange(OLD) * 10)
        assert code == 0


def times(c):
    for _ in range(4):
        c.call(LIST_OFFSETS, 5, by_time("squeezed", 1 + random.randrange(1000)))


big = large_inside = None


def enormous(c):
    c.send(PRODUCE, 8, big)
    assert c.produce_answer()[1] == 0


def opened(c):
    c.send(PRODUCE, 8, large_inside)
    assert c.produce_answer()[1] == 0


def prepare():
    global big, large_inside
    some = random.Random(13).randbytes(EACH // 10)
    filled("old", batch([some] * 10), OLD)
    value = b"the same again and again, " * 1200000
    filled("squeezed", batch([], codec=1, count=1, payload=gzip.compress(record(0, value), 1)), 3)
    with Conn(PORT) as c:
        c.create("huge", configs=[("retention.bytes", "1"), ("segment.bytes", "67108864")])
        c.create("keys", configs=[("cleanup.policy", "compact")])
    big = produce_body("huge", batch([bytes(1 << 20)] * 24))
    large_inside = produce_body("keys", batch([], codec=1, count=1, payload=gzip.compress(record(0, value, b"key"), 1)))


NEIGHBOURS = [("1,000 pipelined requests", pipelines, 4), ("old records from the disk", old_records, 4),
              ("offsets by time in compressed batches", times, 4), ("batches of 24 MiB", enormous, 1),
              ("batches of 24 MiB of several clients", enormous, 3), ("compressed batches for a compacted topic", opened, 4)]


def beside(quiet, what, does, connections):
    """Several processes do it for a while; the quiet client tells."""
    pids, before = [], turns()
    quiet.report()
    for _ in range(connections):
        pid = os.fork()
        if pid == 0:
            # as if on another machine: the processor is the server's, and the quiet client's
            os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
            n, end = 0, time.time() + SECONDS
            with Conn(PORT, timeout=60) as c:
                while time.time() < end:
                    does(c)
                    n += 1
            os._exit(0 if n > 0 else 1)
        pids.append(pid)
    good = all([os.waitpid(pid, 0)[1] == 0 for pid in pids])
    report.check(f"{what}: the neighbours were served", good)
    print("     turns of the loop above 16, 64, 256 ms:", *long_turns(before))
    during = quiet.undisturbed(what)
    if alone["n"] and during["n"]:
        print("     its p99 is %.1f times that alone" % (during["p99"] / alone["p99"]))


assert node.format()[0] == 0 and node.start()
with Conn(PORT) as c:
    c.create("neighbour")
prepare()
quiet = Neighbour(PORT, report)
before = turns()
time.sleep(SECONDS)
print("     turns of the loop above 16, 64, 256 ms:", *long_turns(before))
alone = quiet.undisturbed("alone")
for what, does, connections in NEIGHBOURS:
    if re.search(arg.only, what):
        beside(quiet, what, does, connections)
quiet.stop()
report.check("the server ends well", node.stop() == 0)
