"""stores.py SERVER FOLDER: see the script `stores`."""
import http.client
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

from cluster import CLUSTER, ROOKERY, sh
from mock_s3 import Mock, error, page
from node import Report
from raw import batch, last_offset, values_of
from s3_servers import SERVERS
from tiered_site import Site
from tiers import EARLIEST, METADATA, alter, list_offset
from waiting import until

name, folder = sys.argv[1], Path(sys.argv[2], sys.argv[1] + "-cluster")
report, store = Report(f"tiered stores {name}"), SERVERS[name](folder / "store").start()
VALUES = [os.urandom(100_000) for _ in range(7)]
BATCHES = [batch([value]) for value in VALUES]
SEGMENT = {"whole": 45, "parts": 110}  # records: 4.3 MiB in one request, and 10.5 MiB in three parts
ends = dict.fromkeys(SEGMENT, 0)


class Proxy(Mock):
    """Changes a bit in large uploads while `damages` is set, and holds second parts while `hangs` is.

    It does not forward a request for which fault(request) returns a response."""

    def __init__(self):
        super().__init__(self.forward)
        self.damages, self.hangs, self.damaged, self.held = False, False, [], 0
        self.fault = lambda _: None

    def forward(self, q):
        if response := self.fault(q):
            return response
        body = q.body
        if self.hangs and "partNumber=2" in q.path:
            self.held += 1
            return "hang"
        if self.damages and len(body) > 4 << 20:
            body = body[:1000] + bytes([body[1000] ^ 1]) + body[1001:]
            self.damaged.append(q.path)
        c = http.client.HTTPConnection(store.host, store.port, timeout=60)
        try:
            c.request(q.command, q.path, body, {n: v for n, v in q.headers.items() if n.lower() != "expect"})
            response = c.getresponse()
            return response.status, response.read(), {n: response.headers[n] for n in ("ETag", "Content-Range") if n in response.headers}
        finally:
            c.close()


def check(what, got, want):
    report.check(what, got == want, "" if got == want else f"{got!r:.400} instead of {want!r:.400}")


def eventually(what, probe, want):
    check(what, want if until(lambda: probe() == want, 90) else probe(), want)


def new_site(home, cluster_id, url):
    return Site(folder / home, folder / "unused", 3, cluster_id, [
        *store.settings(url), "rsm.config.storage.root=", f"rsm.config.storage.s3.multipart.upload.part.size={5 << 20}",
        "remote.log.manager.task.interval.ms=500"])


def add_segment(*topics):
    """Closes one more segment of each topic."""
    for topic in topics:
        with site.leader(topic) as c:
            for i in range(ends[topic], end := ends[topic] // SEGMENT[topic] * SEGMENT[topic] + SEGMENT[topic] + 2):
                assert c.produce(topic, BATCHES[i % len(BATCHES)])[:2] == (0, i)
        ends[topic] = end


def local_starts():
    return {t: {min((int(path.stem) for path in Path(m.data, t + "-0").glob("*.log")), default=-1) for m in site.up()} for t in ends}


def offloaded(what):
    eventually(what, local_starts, {topic: {end - 2} for topic, end in ends.items()})


def is_readable(topic, start, end):
    with site.leader(topic) as c:
        while start < end and (data := until(lambda: c.fetch(topic, start)[2], 60)):
            if any(value != VALUES[at % len(VALUES)] for at, value in values_of(data, crcs=False)):
                return False
            start = last_offset(data) + 1
    return start >= end


def tool(*words):
    got = site.run("tiered-storage", "--server-config", site[1].properties, *words)
    return got.returncode, got.stdout + got.stderr


def test_store():
    got = subprocess.run([ROOKERY, "server", "-t", site[1].properties], capture_output=True, text=True, timeout=120)
    return got.stdout + got.stderr


def start(*members):
    for m in members:
        m.start()
    assert site.whole() and site.in_sync([*ends, METADATA]), members[0].words()[-2000:]


def unsafe_stores():
    """Each fault lets uploads succeed. A broker checks the listing only before its first local deletion, so this comes first."""
    def is_data(q):
        return "rookery" not in q.path or "test-" in q.path

    def is_reported(reason):
        time.sleep(0.3)
        return site.run("tiered-storage", "--describe").stdout.count(reason) == len(ends)
    untouched = dict.fromkeys(ends, {0})
    for what, fault, reason, failed_step in (
            ("drops uploads", lambda q: q.command == "PUT" and is_data(q) and (200, "", {"ETag": '"1"'}), "failed to copy", "read"),
            ("denies reads", lambda q: q.command == "GET" and "?" not in q.path and is_data(q) and error(403, "AccessDenied"), "AccessDenied", "read"),
            ("omits objects from its listings", lambda q: "list-type" in q.path and is_data(q) and page([]), "listing omits", "list")):
        proxy.fault = fault
        if not any(ends.values()):
            add_segment(*ends)
        until(lambda: is_reported(reason) or local_starts() != untouched, 90)
        check(f"rookery-server -t refuses a store that {what}", re.findall(r"ERROR object store \S+ cannot (\w+)", test_store())[:1], [failed_step])
        time.sleep(1.5)  # three task intervals
        check("the leaders report it, and no replica deletes its segment", (is_reported(reason), local_starts()), (True, untouched))
    proxy.fault = lambda _: None


def damaged_uploads():
    proxy.damages, before = True, local_starts()
    add_segment(*ends)
    until(lambda: all(len({path.partition("?")[0] for path in proxy.damaged if f"/{t}-" in path}) > 1 for t in ends) or local_starts() != before, 90)
    check("while uploads are damaged, no replica deletes its segment", local_starts(), before)
    said = test_store()
    report.check("rookery-server -t refuses such a store", re.search("cannot write.*(Digest|Checksum)|its bytes have changed", said))
    proxy.damages = False
    offloaded("intact copies follow")


def crash():
    proxy.hangs, leader = True, site[site.state("parts")["parts"][0][1]]
    add_segment("parts")
    assert until(lambda: proxy.held, 60)
    leader.kill()
    check("a killed leader leaves an unfinished upload", len(store.unfinished()), 1)
    proxy.hangs = False
    offloaded("the next leader copies the segment")
    eventually("and removes that upload", store.unfinished, [])
    add_segment(*ends)
    offloaded("tiering continues")
    start(leader)
    offloaded("the former leader rebuilds its replicas from the store")


def lost_metadata():
    site.term()
    for m in site.members:
        for path in Path(m.data).glob(METADATA + "-*"):
            shutil.rmtree(path)
        Path(m.data, "rookery-remote-metadata").unlink(missing_ok=True)
    start(*site.members)
    check("after a loss of the metadata, the history is found in the store", [is_readable(t, 0, end) for t, end in ends.items()], [True] * 2)


def retention():
    with site.leader("whole") as c:
        assert alter(c, "whole", f"retention.bytes={SEGMENT['whole'] * len(BATCHES[0])}")[0] == 0
        eventually("retention raises the log start", lambda: list_offset(c, "whole", EARLIEST).offset, 2 * SEGMENT["whole"])
    eventually("and deletes the objects", lambda: len(store.keys("p/whole-")), 3)


proxy = Proxy()
site = new_site("first", CLUSTER, proxy.url)
said = test_store()
report.check("rookery-server -t accepts the store", "written, read, listed and deleted" in said, " ".join(re.findall("ERROR object store.*", said)))
for topic, count in SEGMENT.items():
    assert site.create(topic, remote_storage_enable="true", segment_bytes=count * len(BATCHES[0]), local_retention_bytes=100_000) == 0
assert site.in_sync(list(ends))
unsafe_stores()
offloaded("every replica leaves whole and multipart uploads to the store")
damaged_uploads()
crash()
check("the history is readable", [is_readable(topic, 0, end) for topic, end in ends.items()], [True] * 2)
status, said = tool("--check", "--verify")
report.check("the bucket passes its check", status == 0 and re.search(r"checked: 7 .*Problems: 0\.", said), " ".join(said.split())[-400:])
lost_metadata()
retention()
site.close()
site = new_site("second", sh(ROOKERY, "storage", "random-uuid").strip(), store.url)
status, said = tool("--restore", "--take-ownership")
report.check("a new cluster restores the topics", status == 0 and is_readable("parts", 0, ends["parts"] - 2), said.strip()[-400:] * bool(status))
ends["parts"] -= 2
assert site.in_sync(list(ends))
add_segment("parts")
eventually("it copies without the proxy", lambda: local_starts()["parts"], {ends["parts"] - 2})
check("that copy is readable", is_readable("parts", ends["parts"] - 20, ends["parts"]), True)
