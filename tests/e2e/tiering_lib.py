"""What the suites of tiered storage share. Relative paths are in the scratch directory of the case."""
import os
import re
import shutil
import subprocess
from pathlib import Path

from cluster import CLUSTER, ROOKERY, Cluster, sh
from minio import ACCESS_KEY, BUCKET, SECRET_KEY
from raw import batch
from tiered_site import METADATA, Site
from tiers import LOCAL, alter, list_offset
from waiting import LivePath, until

OTHER_ID = "BBBBBBBBBBBBBBBBBBBBBA"
TRANSACTIONAL = 16
store = LivePath("store")


def eventually(check, what, get, want):
    """The state need not last: an owner that renews its claim briefly has two, for example."""
    check.equal(what, want if until(lambda: get() == want, 30) else get(), want)


def logs(check, what, site, text):
    eventually(check, what, lambda: text in site[1].words(), True)


def says(check, what, got, status, *patterns):
    """Unlike check.says, it takes a CompletedProcess and regular expressions."""
    good = got.returncode == status and all(re.search(p, got.stdout + got.stderr) for p in patterns)
    check(what, good, "" if good else repr(got)[-2500:])


def start_site(count=1, name="first", **options):
    return Site(Path(name).absolute(), store.absolute(), count, **options)


def clear_aws_environment():
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def site_with(s3, *lines):
    clear_aws_environment()
    return start_site(lines=["rsm.config.storage.root=", *lines, *(f"rsm.config.storage.{line}" for line in (
        f"s3.bucket.name={BUCKET}", f"s3.endpoint.url={s3.url}", f"aws.access.key.id={ACCESS_KEY}", f"aws.secret.access.key={SECRET_KEY}"))])


class Second(Site):
    """One node on other addresses, with a copy of a site's data or freshly formatted, by default with its cluster ID."""

    def __init__(self, site, data=None, cluster_id=CLUSTER, lines=(), link=False):
        Cluster.__init__(self, os.path.abspath("second"), [], flat=True)
        self.net, self.lines, self.voters = "127.0.1.", [*site.lines, *lines], [1]
        node = self.add("rookery")
        node.configure()
        if link:
            os.symlink(data, node.data)
        elif data:
            shutil.move(data, node.data)
        else:
            sh(ROOKERY, "storage", "format", "-t", cluster_id, "-c", node.properties)
        assert self.start() and self.in_sync([METADATA], 1)


def copy_of(path):
    sh("cp", "-a", "--sparse=always", path, "backup")
    return Path("backup")


def tool(site, *words):
    return site.run("tiered-storage", "--server-config", site[1].properties, *words)


def suggested(site, **names):
    """Runs the first command in the doctor's steps, with this site's config file and these values of its placeholders."""
    words = re.search(r"rookery (tiered-storage .*)", site.run("cluster", "doctor", "--only", "tiering", "--sample", "0").stdout)[1].split()
    names["server.properties"] = site[1].properties
    return subprocess.run([ROOKERY, *(names.get(word, word) for word in words)], capture_output=True, text=True, timeout=120)


def segments(topic):
    return sorted(path.name for path in store.glob(f"p/{topic}-*/0/*"))


def offset(site, topic, which):
    with site.leader(topic) as c:
        return list_offset(c, topic, which).offset


def fill(site, topic, start, end):
    site.fill(topic, start, end)
    assert until(lambda: offset(site, topic, LOCAL) == end // 10 * 10, 30)


def configure(site, name, changes, **how):
    with site[1].conn(60) as c:
        assert alter(c, name, changes, **how)[0] == 0


def open_transaction(c, topic, value):
    """Writes the value in a transaction. Returns a function that aborts it."""
    def init():
        got = c.ask("init_producer_id", 1, transactional_id="id", transaction_timeout_ms=60000)
        return got["error_code"] == 0 and (got["producer_id"], got["producer_epoch"])

    def abort():
        assert c.ask("end_txn", 1, transactional_id="id", producer_id=pid, producer_epoch=epoch, committed=False)["error_code"] == 0
    c.ask("find_coordinator", 1, key="id", key_type=1)
    pid, epoch = until(init)
    c.ask("add_partitions_to_txn", 1, v3_and_below_transactional_id="id", v3_and_below_producer_id=pid,
          v3_and_below_producer_epoch=epoch, v3_and_below_topics=[{"name": topic, "partitions": [0]}])
    assert c.produce(topic, batch([value], pid, epoch, 0, TRANSACTIONAL), transaction="id")[0] == 0
    return abort


def span_segments_with_transaction(site, c, topic):
    """Its record at offset 0 is copied, and its marker at offset 12 is not."""
    abort = open_transaction(c, topic, b"u" * 100)
    site.fill(topic, 1, 12)
    abort()
    assert until(lambda: offset(site, topic, LOCAL) == 10, 30)
