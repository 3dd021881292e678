"""The cost of scraping 10,000 partitions, and readers that are many, slow or gone."""
import concurrent.futures
import http.client
import os
import re
import socket
import struct
import time

from build_tree import BUILD
from cluster import ROOKERY, sh
from current import check
from node import Node
from raw import Conn, batch, string

PORT, HTTP, PARTITIONS = 19092, 19644, 10000
node = None  # set by the case


def scrape(query="", method="GET", over=None):
    c = over or http.client.HTTPConnection("127.0.0.1", HTTP, timeout=120)
    c.request(method, "/metrics" + query)
    got = c.getresponse()
    return got.status, got.read()


def value(name, text=None):
    return float(re.search(rb"\n%s (\S+)" % re.escape(name.encode()), text or scrape("?names=jmx")[1])[1])


def cpu_ms():
    """Of the core's thread."""
    return int(open(f"/proc/{node.server.pid}/schedstat").read().split()[0]) / 1e6


def asks(how=b"GET /metrics?names=all HTTP/1.1\r\nHost: localhost\r\n\r\n"):
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
    s.settimeout(120)
    s.connect(("127.0.0.1", HTTP))
    s.sendall(how)
    return s


def fill(topics, each):
    """A record in every partition, read once, and a group that has committed it."""
    with Conn(PORT, timeout=300) as c:
        for t in range(topics):
            name = f"orders-of-shop-{t}"
            assert c.create(name, each) == 0 and c.wait_leader(name, each)
            for p in range(each):
                assert c.produce(name, batch([b"x"]), p, acks=1)[0] == 0
            c.fetch(name, 0)
        c.call(10, 0, string("all"))  # FindCoordinator
        for t in range(topics):
            commit = string("all") + struct.pack(">i", -1) + string("") + struct.pack(">qi", -1, 1) + string(f"orders-of-shop-{t}")
            commit += struct.pack(">i", each) + b"".join(struct.pack(">iq", p, 0) + string("") for p in range(each))
            for _ in range(1200):
                got = c.call(8, 2, commit)
                got.take("i"), got.string()
                if got.take("iih")[2] == 0:
                    break
                time.sleep(0.1)


def measure(query):
    """The best of nine. Processor time is asserted: the clock's depends on who else runs."""
    runs = []
    for _ in range(9):
        began, cpu = time.time(), cpu_ms()
        text = scrape(query)[1]
        runs.append((cpu_ms() - cpu, (time.time() - began) * 1000, value("rookery_host_turn_seconds_count", text)))
    cpu, wall, turns = min(r[0] for r in runs), min(r[1] for r in runs), (runs[-1][2] - runs[0][2]) / 8
    lines = [x.rpartition(b" ")[0] for x in text.splitlines() if x[0] != ord("#")]
    print(f"# /metrics{query}: {len(lines)} series, {len(text) / 1e6:.1f} MB, {cpu:.0f} ms of processor time in {turns:.0f} turns; "
          f"{wall:.0f} ms by the clock at best, at load {os.getloadavg()[0]:.1f}")
    check(f"/metrics{query} has every partition, and no series twice", len(set(lines)) == len(lines)
                 and text.count(b"\nkafka_log_log_size{topic=\"orders") == text.count(b"\nkafka_consumergroup_lag{") == PARTITIONS)
    return cpu, turns


def readers():
    whole = scrape("?names=all")[1].count(b"\n")
    status, text = scrape("?names=kminon")
    check("a set that there is not is refused in a line that names those there are", status == 400 and b" kminion " in text)
    kept = http.client.HTTPConnection("127.0.0.1", HTTP, timeout=120)
    check("HEAD, GET and GET again go over one connection", scrape("", "HEAD", kept) == (200, b"")
                 and all(scrape("?names=all&x=1", over=kept)[1].count(b"\n") == whole for _ in range(2)))
    with asks(b"GET /metrics?names=all HTTP/1.0\r\nConnection: keep-alive\r\n\r\n") as s:
        head, _, text = s.makefile("rb").read().partition(b"\r\n\r\n")
    check("HTTP/1.0 gets all of it, and then the end", text.count(b"\n") == whole and b"Content-Length" not in head)
    fds = value("process_open_fds")
    check("its descriptors are those that Linux lists", abs(fds - len(os.listdir(f"/proc/{node.server.pid}/fd"))) <= 20)
    for i in range(40):
        with asks() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", i % 2, 0))
            s.recv(i // 2 % 2 * 100)
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        got = list(pool.map(lambda _: scrape("?names=jmx")[0], range(12)))
    check("after forty that hang up, twelve at once are answered", got == [200] * 12)
    before = value("process_resident_memory_bytes")
    deaf = [asks() for _ in range(6)]
    check("six that do not read keep nobody out", (after := value("process_resident_memory_bytes")) > 0)
    check("and their text is not kept in memory", after - before < 4 * 15e6, f"{(after - before) / 1e6:.0f} MB more")
    check("the one that was broken off can tell", not deaf[0].makefile("rb").read().endswith(b"\r\n0\r\n\r\n"))
    deaf += [asks() for _ in range(6)]
    check("the node stops cleanly while they wait", node.stop(300) == 0)


def test_large(namespace, scratch, topic_count=100):
    global node
    made = (BUILD / "Makefile").read_text()
    tuned = re.search(r"^CFLAGS =.*-O[23]", made, re.M) and not re.search(r"^\w+ =.*(-fsanitize|--coverage)", made, re.M)
    assert tuned, "the bounds on memory and processor time need an optimized build without sanitizers: run ./dev build"
    os.mkdir("data")
    sh("mount", "-t", "tmpfs", "tmpfs", "data")  # a busy disk takes minutes to create 10,000 logs
    node = Node(ROOKERY, scratch, PORT, f"rookery.http.listeners=127.0.0.1:{HTTP}\noffsets.topic.num.partitions=1")
    assert node.format()[0] == 0 and node.start()
    fill(topic_count, PARTITIONS // topic_count)
    measure("?names=jmx")
    took, in_turns = measure("")
    what = "a scrape takes at most 100 ms of processor time, a turn less than 1 ms in the mean"
    check(what, took <= 100 and took < in_turns)
    measure("?names=all")
    readers()
