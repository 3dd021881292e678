"""Tiered storage on real S3 servers, which are installed from conda-forge.

Each gets three nodes with segments above 4 MiB: whole and multipart uploads, unsafe stores, damaged uploads, a crash,
a follower's rebuild, lost metadata, retention and a restore.
"""
import http.client
import os
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from cluster import CLUSTER, ROOKERY, sh
from minio import install
from mock_s3 import Mock, error, page
from raw import batch, last_offset, values_of
from s3_servers import SERVERS
from tiered_site import Site
from tiers import EARLIEST, METADATA, alter, list_offset
from waiting import until

VALUES = [os.urandom(100_000) for _ in range(7)]
BATCHES = [batch([value]) for value in VALUES]
SEGMENT = {"whole": 45, "parts": 110}  # records: 4.3 MiB in one request, and 10.5 MiB in three parts


class Proxy(Mock):
    """Changes a bit in large uploads while `damages` is set, and holds second parts while `hangs` is.

    It does not forward a request for which fault(request) returns a response."""

    def __init__(self, store):
        self.store = store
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
        c = http.client.HTTPConnection(self.store.host, self.store.port, timeout=60)
        try:
            c.request(q.command, q.path, body, {n: v for n, v in q.headers.items() if n.lower() != "expect"})
            response = c.getresponse()
            return response.status, response.read(), {n: response.headers[n] for n in ("ETag", "Content-Range") if n in response.headers}
        finally:
            c.close()


class Tiering:
    """A cluster that reaches its store through a Proxy. ends has the end offset of each topic."""

    def __init__(self, folder, check, server):
        self.folder, self.check = folder, check
        self.store, self.ends = server(folder / "store").start(), dict.fromkeys(SEGMENT, 0)
        self.proxy = Proxy(self.store)
        self.site = self.new_site("first", CLUSTER, self.proxy.url)

    def new_site(self, home, cluster_id, url):
        return Site(self.folder / home, self.folder / "unused", 3, cluster_id, [
            *self.store.settings(url), "rsm.config.storage.root=", f"rsm.config.storage.s3.multipart.upload.part.size={5 << 20}",
            "remote.log.manager.task.interval.ms=500"])

    def add_segment(self, *topics):
        """Closes one more segment of each topic."""
        for topic in topics:
            with self.site.leader(topic) as c:
                for i in range(self.ends[topic], end := self.ends[topic] // SEGMENT[topic] * SEGMENT[topic] + SEGMENT[topic] + 2):
                    assert c.produce(topic, BATCHES[i % len(BATCHES)])[:2] == (0, i)
            self.ends[topic] = end

    def local_starts(self):
        return {t: {min((int(path.stem) for path in Path(m.data, t + "-0").glob("*.log")), default=-1) for m in self.site.up()} for t in self.ends}

    def offloaded(self, what):
        self.check.eventually(what, self.local_starts, {topic: {end - 2} for topic, end in self.ends.items()})

    def is_readable(self, topic, start, end):
        with self.site.leader(topic) as c:
            while start < end and (data := until(lambda: c.fetch(topic, start)[2], 60)):
                if any(value != VALUES[at % len(VALUES)] for at, value in values_of(data, crcs=False)):
                    return False
                start = last_offset(data) + 1
        return start >= end

    def tool(self, *words):
        got = self.site.run("tiered-storage", "--server-config", self.site[1].properties, *words)
        return got.returncode, got.stdout + got.stderr

    def probe_store(self):
        got = subprocess.run([ROOKERY, "server", "-t", self.site[1].properties], capture_output=True, text=True, timeout=120)
        return got.stdout + got.stderr

    def start(self, *members):
        for m in members:
            m.start()
        assert self.site.whole() and self.site.in_sync([*self.ends, METADATA]), members[0].words()[-2000:]

    def unsafe_stores(self):
        """Each fault lets uploads succeed. A broker checks the listing only before its first local deletion, so this comes first."""
        def is_data(q):
            return "rookery" not in q.path or "test-" in q.path

        def is_reported(reason):
            time.sleep(0.3)
            return self.site.run("tiered-storage", "--describe").stdout.count(reason) == len(self.ends)
        untouched = dict.fromkeys(self.ends, {0})
        for what, fault, reason, failed_step in (
                ("drops uploads", lambda q: q.command == "PUT" and is_data(q) and (200, "", {"ETag": '"1"'}), "failed to copy", "read"),
                ("denies reads", lambda q: q.command == "GET" and "?" not in q.path and is_data(q) and error(403, "AccessDenied"), "AccessDenied", "read"),
                ("omits objects from its listings", lambda q: "list-type" in q.path and is_data(q) and page([]), "listing omits", "list")):
            self.proxy.fault = fault
            if not any(self.ends.values()):
                self.add_segment(*self.ends)
            until(lambda: is_reported(reason) or self.local_starts() != untouched, 90)
            self.check.equal(f"rookery-server -t refuses a store that {what}",
                             re.findall(r"ERROR object store \S+ cannot (\w+)", self.probe_store())[:1], [failed_step])
            time.sleep(1.5)  # three task intervals
            self.check.equal("the leaders report it, and no replica deletes its segment",
                             (is_reported(reason), self.local_starts()), (True, untouched))
        self.proxy.fault = lambda _: None

    def damaged_uploads(self):
        self.proxy.damages, before = True, self.local_starts()
        self.add_segment(*self.ends)
        until(lambda: all(len({path.partition("?")[0] for path in self.proxy.damaged if f"/{t}-" in path}) > 1 for t in self.ends) or self.local_starts() != before, 90)
        self.check.equal("while uploads are damaged, no replica deletes its segment", self.local_starts(), before)
        said = self.probe_store()
        self.check("rookery-server -t refuses such a store", re.search("cannot write.*(Digest|Checksum)|its bytes have changed", said))
        self.proxy.damages = False
        self.offloaded("intact copies follow")

    def crash(self):
        self.proxy.hangs, leader = True, self.site[self.site.state("parts")["parts"][0][1]]
        self.add_segment("parts")
        assert until(lambda: self.proxy.held, 60)
        leader.kill()
        self.check.equal("a killed leader leaves an unfinished upload", len(self.store.unfinished()), 1)
        self.proxy.hangs = False
        self.offloaded("the next leader copies the segment")
        self.check.eventually("and removes that upload", self.store.unfinished, [])
        self.add_segment(*self.ends)
        self.offloaded("tiering continues")
        self.start(leader)
        self.offloaded("the former leader rebuilds its replicas from the store")

    def lost_metadata(self):
        self.site.term()
        for m in self.site.members:
            for path in Path(m.data).glob(METADATA + "-*"):
                shutil.rmtree(path)
            Path(m.data, "rookery-remote-metadata").unlink(missing_ok=True)
        self.start(*self.site.members)
        self.check.equal("after a loss of the metadata, the history is found in the store",
                         [self.is_readable(t, 0, end) for t, end in self.ends.items()], [True] * 2)

    def retention(self):
        with self.site.leader("whole") as c:
            assert alter(c, "whole", f"retention.bytes={SEGMENT['whole'] * len(BATCHES[0])}")[0] == 0
            self.check.eventually("retention raises the log start", lambda: list_offset(c, "whole", EARLIEST).offset, 2 * SEGMENT["whole"])
        self.check.eventually("and deletes the objects", lambda: len(self.store.keys("p/whole-")), 3)

    def create_topics(self):
        said = self.probe_store()
        self.check("rookery-server -t accepts the store",
                   "written, read, listed and deleted" in said, " ".join(re.findall("ERROR object store.*", said)))
        for topic, count in SEGMENT.items():
            assert self.site.create(topic, remote_storage_enable="true", segment_bytes=count * len(BATCHES[0]), local_retention_bytes=100_000) == 0
        assert self.site.in_sync(list(self.ends))

    def verify(self):
        self.check.equal("the history is readable", [self.is_readable(topic, 0, end) for topic, end in self.ends.items()], [True] * 2)
        status, said = self.tool("--check", "--verify")
        self.check("the bucket passes its check", status == 0 and re.search(r"checked: 7 .*Problems: 0\.", said), " ".join(said.split())[-400:])

    def restore(self):
        self.site.close()
        self.site = self.new_site("second", sh(ROOKERY, "storage", "random-uuid").strip(), self.store.url)
        status, said = self.tool("--restore", "--take-ownership")
        self.check("a new cluster restores the topics",
                   status == 0 and self.is_readable("parts", 0, self.ends["parts"] - 2), said.strip()[-400:] * bool(status))
        self.ends["parts"] -= 2
        assert self.site.in_sync(list(self.ends))
        self.add_segment("parts")
        self.check.eventually("it copies without the proxy", lambda: self.local_starts()["parts"], {self.ends["parts"] - 2})
        self.check.equal("that copy is readable", self.is_readable("parts", self.ends["parts"] - 20, self.ends["parts"]), True)


@pytest.fixture(scope="session", params=list(SERVERS))
def server(request):
    kind = SERVERS[request.param]
    install(kind.program, kind.package)
    return kind


def test_server(server, namespace, scratch, check):
    tiering = Tiering(Path(scratch), check, server)
    tiering.create_topics()
    tiering.unsafe_stores()
    tiering.offloaded("every replica leaves whole and multipart uploads to the store")
    tiering.damaged_uploads()
    tiering.crash()
    tiering.verify()
    tiering.lost_metadata()
    tiering.retention()
    tiering.restore()
