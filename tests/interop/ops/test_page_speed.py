"""A part of the suite `page`: how fast the search scans, and what that costs a quiet client.

The bounds are asserted only with ROOKERY_TIMING=1. PAGE_SPEED_SECONDS is the length of each of the six phases.
"""
import http.client
import json
import multiprocessing
import os
import threading
import time

from current import check
from page_lib import PAGE, b, ends_well, order, ready, shows, single
from raw import Conn, batch

PARTITIONS, BATCHES, RECORDS = 3, 400, 1000  # of each: about 250 MB in all
SECONDS = float(os.environ.get("PAGE_SPEED_SECONDS", 4))
TEXT = '"customer": "Eve"'  # in no record, but every record has its first 13 bytes


def quiet_client(pipe):
    """Every 2 ms, one small record with acks=all and one ApiVersions request; returns their latencies for each phase."""
    one = batch([b"x" * 100])
    with Conn(9092) as c:
        while pipe.recv():
            produced, asked, end = [], [], time.monotonic() + SECONDS
            while time.monotonic() < end:
                for times, request in (produced, lambda: c.produce("quiet", one)), (asked, c.api_versions):
                    began = time.perf_counter()
                    assert request()[0] == 0
                    times.append(time.perf_counter() - began)
                    time.sleep(0.001)
            pipe.send((produced, asked))


def search_partition(partition, stop, scanned):
    """The steps that scan.js makes, over and over."""
    c, offset = http.client.HTTPConnection("127.0.0.1", PAGE, timeout=60), 0
    while not stop.is_set():
        c.request("POST", "/ask/Fetch", json.dumps({"filter": {"text": TEXT}, "request": {"topics": [{"topic": "orders", "partitions": [
            {"partition": partition, "fetch_offset": offset}]}]}}).encode(), {"Content-Type": "application/json"})
        got = json.load(c.getresponse())
        scanned.append(got["scanned_bytes"] if got["records"] == [] and got["next"] > offset else float("nan"))
        offset = got["next"] % got["high_watermark"]


def p99_ms(phases, kind):
    times = sorted(t for phase in phases for t in phase[kind])
    return 1000 * times[len(times) * 99 // 100]


def bound(what, good, detail):
    if os.environ.get("ROOKERY_TIMING"):
        check(what, good, detail)
    else:
        print(f"# not asserted without ROOKERY_TIMING: {what}: {detail}", flush=True)


def test_search_speed(console):
    n = single("speed", "rookery.page.listener=PLAINTEXT")
    assert n.start() and ready()
    records = batch([order(i).encode().ljust(200) for i in range(RECORDS)])
    with Conn(n.port, timeout=120) as c:
        c.create("orders", PARTITIONS), c.create("quiet")
        c.wait_leader("quiet")
        for i in range(PARTITIONS * BATCHES):
            assert c.produce("orders", records, i % PARTITIONS)[0] == 0

    def cpu_seconds():
        with open(f"/proc/{n.server.pid}/stat") as f:
            return sum(map(int, f.read().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")
    pipe, theirs = multiprocessing.Pipe()
    client = multiprocessing.get_context("fork").Process(target=quiet_client, args=(theirs,), daemon=True)
    client.start()
    theirs.close()
    alone, beside, scanned, cpu, seconds = [], [], [], 0, 0
    for searching in [False, True] * 3:
        stop, began, cpu_before = threading.Event(), time.monotonic(), cpu_seconds()
        threads = [threading.Thread(target=search_partition, args=(p, stop, scanned)) for p in range(PARTITIONS * searching)]
        [t.start() for t in threads], pipe.send(True)
        (beside if searching else alone).append(pipe.recv())
        stop.set(), [t.join() for t in threads]
        seconds += searching * (time.monotonic() - began)
        cpu += searching * (cpu_seconds() - cpu_before)
    pipe.send(False)
    client.join()
    total = sum(scanned)
    check("every step advanced and found nothing", total > 0, f"{total / 1e9:.1f} GB, {cpu / total * 1e9:.2f} s of the node's CPU per GB")
    bound("the search scans at least 200 MB/s", total / seconds >= 200e6, f"{total / seconds / 1e6:.0f} MB/s, load {os.getloadavg()[0]:.1f}")
    bound("a quiet producer's p99 at most doubles", p99_ms(beside, 0) <= 2 * p99_ms(alone, 0), f"{p99_ms(alone, 0):.2f} to {p99_ms(beside, 0):.2f} ms")
    print(f"# p99 of a request that does not wait for the disk: {p99_ms(alone, 1):.2f} to {p99_ms(beside, 1):.2f} ms", flush=True)

    b.go(f"http://127.0.0.1:{PAGE}/#topic?name=orders&tab=messages")
    shows("the browser has the topic", lambda: len(b.rows("messages")), 50)
    took = b.run("""const began = performance.now();
        location.hash += '&text=' + encodeURIComponent(arguments[0]);
        return new Promise(resolve => setInterval(() => document.querySelector('#progress b')?.textContent === 'Finished.'
            && resolve((performance.now() - began) / 1000), 20))""", TEXT)
    check("and scans all of it", f"0 matches in {PARTITIONS * BATCHES * RECORDS:,} messages" in b.text("#progress"))
    rate = PARTITIONS * BATCHES * len(records) / took
    bound("at 200 MB/s or more, newest first", rate >= 200e6, f"{rate / 1e6:.0f} MB/s")
    ends_well(n)
