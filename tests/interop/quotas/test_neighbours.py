"""Without quotas, a quiet client keeps a low latency beside expensive ones. The case also prints how long the server's loop was busy.

For a longer run, use --set seconds=30 --set batches=200000. --set only=REGEX selects neighbours.
"""
import glob
import gzip
import multiprocessing
import os
import random
import re
import struct
import time
from functools import partial

import pytest

from neighbour import Neighbour
from node import page
from raw import LIST_OFFSETS, METADATA, PRODUCE, Conn, batch, produce_body, record, string

PORT, HTTP = 19092, 19099
EACH = 10000  # bytes of a batch of old records
CONFIG = f"""rookery.http.listeners=127.0.0.1:{HTTP}
log.segment.bytes=16777216
log.index.interval.bytes=0
message.max.bytes=67108864"""


@pytest.fixture
def port(namespace):
    return PORT


def turns():
    """{upper bound in ms: turns of the loop so far that took no longer}"""
    text = page(f"127.0.0.1:{HTTP}")
    return {float(le) * 1000: int(n) for le, n in re.findall(r'rookery_host_turn_seconds_bucket{le="([^"]+)"} (\d+)', text)}


def long_turns(before):
    """How many turns since then took more than 16, 64 and 256 ms."""
    now = turns()
    return [now[float("inf")] - before[float("inf")] - now[ms] + before[ms] for ms in (16, 64, 256)]


def by_time(topic, ms):
    return struct.pack(">ibi", -1, 0, 1) + string(topic) + struct.pack(">iiiq", 1, 0, -1, ms)


def forget(topic):
    """The records and indexes of a topic are on the disk only."""
    for path in glob.glob(f"data/{topic}-0/*"):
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


def old_records(batches, c):
    forget("old")
    for _ in range(8):
        code, _, records = c.fetch("old", random.randrange(batches) * 10)
        assert code == 0


def times(c):
    for _ in range(4):
        c.call(LIST_OFFSETS, 5, by_time("squeezed", 1 + random.randrange(1000)))


def produces(body, c):
    c.send(PRODUCE, 8, body)
    assert c.produce_answer()[1] == 0


def prepare(batches):
    """Returns the neighbours: a description, a function of a connection, and the number of connections."""
    some = random.Random(13).randbytes(EACH // 10)
    filled("old", batch([some] * 10), batches)
    value = b"the same again and again, " * 1200000
    filled("squeezed", batch([], codec=1, count=1, payload=gzip.compress(record(0, value), 1)), 3)
    with Conn(PORT) as c:
        c.create("huge", configs=[("retention.bytes", "1"), ("segment.bytes", "67108864")])
        c.create("keys", configs=[("cleanup.policy", "compact")])
    big = produce_body("huge", batch([bytes(1 << 20)] * 24))
    large_inside = produce_body("keys", batch([], codec=1, count=1, payload=gzip.compress(record(0, value, b"key"), 1)))
    return [("1,000 pipelined requests", pipelines, 4), ("old records from the disk", partial(old_records, batches), 4),
            ("offsets by time in compressed batches", times, 4), ("batches of 24 MiB", partial(produces, big), 1),
            ("batches of 24 MiB of several clients", partial(produces, big), 3), ("compressed batches for a compacted topic", partial(produces, large_inside), 4)]


def beside(check, quiet, alone, seconds, what, does, connections):
    """Several processes do it for a while; the quiet client tells."""
    def work():
        # as if on another machine: the processor is the server's, and the quiet client's
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
        n, end = 0, time.time() + seconds
        with Conn(PORT, timeout=60) as c:
            while time.time() < end:
                does(c)
                n += 1
        assert n > 0

    processes, before = [multiprocessing.get_context("fork").Process(target=work) for _ in range(connections)], turns()
    quiet.report()
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    good = all(process.exitcode == 0 for process in processes)
    check(f"{what}: the neighbours were served", good)
    print("     turns of the loop above 16, 64, 256 ms:", *long_turns(before))
    during = quiet.undisturbed(what)
    if alone["n"] and during["n"]:
        print("     its p99 is %.1f times that alone" % (during["p99"] / alone["p99"]))


def test_neighbours(start_node, check, seconds=4, batches=8000, only=""):
    node = start_node(CONFIG)
    with Conn(PORT) as c:
        c.create("neighbour")
    neighbours = prepare(batches)
    quiet = Neighbour(PORT, check)
    before = turns()
    time.sleep(seconds)
    print("     turns of the loop above 16, 64, 256 ms:", *long_turns(before))
    alone = quiet.undisturbed("alone")
    for what, does, connections in neighbours:
        if re.search(only, what):
            beside(check, quiet, alone, seconds, what, does, connections)
    quiet.stop()
    check("the server ends well", node.stop() == 0)
