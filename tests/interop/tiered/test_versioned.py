"""The section "Versioned buckets" of doc/reference/tiered-storage.md, on MinIO. Ten records fill a segment."""
import json
import re
from collections import namedtuple
from pathlib import Path
from urllib.parse import quote
from xml.etree import ElementTree

from cluster import ROOKERY, ROOT, sh
from command import Result
from minio import Minio
from tiered_site import Site, records
from tiers import LOCAL, list_offset
from waiting import until

Version = namedtuple("Version", "key id is_marker is_latest")


def xml(fields):
    return "".join(f"<{name}>{xml(v) if isinstance(v, dict) else json.dumps(v).strip(chr(34))}</{name}>" for name, v in fields.items())


def follow_the_manual(store, check):
    section = Path(ROOT, "doc/reference/tiered-storage.md").read_text().partition("### Versioned buckets")[2]
    [rule] = json.loads(re.search(r"```json\n(.*?)```", section, re.S)[1])["Rules"]
    assert store.request("PUT", "?versioning=", xml({"VersioningConfiguration": {"Status": "Enabled"}}).encode())[0] == 200
    check.equal("MinIO accepts the manual's lifecycle rule",
                store.request("PUT", "?lifecycle=", xml({"LifecycleConfiguration": {"Rule": rule}}).encode()), (200, b""))
    stored = ElementTree.fromstring(store.request("GET", "?lifecycle=")[1])
    check.equal("it expires only noncurrent versions and their markers", [stored.findtext(f".//{{*}}{name}") for name in (
        "NoncurrentDays", "ExpiredObjectDeleteMarker", "Days", "Date")], ["7", "true", None, None])


def versions(store, prefix):
    listing = ElementTree.fromstring(store.request("GET", f"?prefix={quote(prefix, '')}&versions=")[1])
    assert listing.findtext("{*}IsTruncated") == "false"
    return [Version(v.findtext("{*}Key"), v.findtext("{*}VersionId"), kind == "DeleteMarker", v.findtext("{*}IsLatest") == "true")
            for kind in ("Version", "DeleteMarker") for v in listing.findall("{*}" + kind)]


def remove(store, version):
    assert store.request("DELETE", f"/{quote(version.key)}?versionId={version.id}")[0] == 204


def new_site(store, home, **how):
    return Site(Path.cwd() / home, Path.cwd() / "unused", lines=[*store.settings(), "rsm.config.storage.root="], **how)


def tool(site, *words):
    return Result(ROOKERY, "tiered-storage", "--bootstrap-server", site.bootstrap(), "--server-config", site[1].properties, *words)


def is_offloaded(site, topic, end):
    with site.leader(topic) as c:
        return until(lambda: list_offset(c, topic, LOCAL).offset == end, 60)


def test_versioned(minio_program, namespace, scratch, check):
    store = Minio(Path(scratch, "store")).start()
    follow_the_manual(store, check)
    site = new_site(store, "first")
    site.term()
    check.says("rookery-server -t accepts the bucket", Result(ROOKERY, "server", "-t", site[1].properties), 0, "listed and deleted")
    assert site.start()
    for topic in "kept", "deleted":
        site.add_topic(topic)
        site.fill(topic, 0, 45)
    check.equal("segments are copied, and deleted locally", [is_offloaded(site, topic, 40) for topic in ("kept", "deleted")], [True, True])

    assert site.leader("kept").delete_records("kept", {0: 20})[0] == (0, 20) and site.leader("deleted").delete_topic("deleted") == 0
    check.equal("deletions hide the objects", until(lambda: (len(store.keys("p/kept-")), store.keys("p/deleted-")) == (6, []), 60), True)
    check.equal("but erase no version", [sum(not v.is_marker for v in versions(store, f"p/{topic}-")) for topic in ("kept", "deleted")], [12, 12])
    check.says("the check ignores noncurrent versions", tool(site, "--check", "--verify"), 0, "checked: 2 ", "Problems: 0")

    lost = next(key for key in store.keys("p/kept-") if key.endswith(".log"))
    store.delete(lost)
    check.says("an object that was deleted by mistake is missing", tool(site, "--check"), 1, "missing kept-0")
    remove(store, next(v for v in versions(store, lost) if v.is_marker))
    check.says("until its delete marker is removed", tool(site, "--check", "--verify"), 0, "Problems: 0")
    check.equal("its records are served", site.read("kept"), records(20, 45))

    for version in sorted(versions(store, "p/"), key=lambda v: v.is_marker):  # what the rule does after its days
        if version.is_marker or not version.is_latest:
            remove(store, version)
    site.fill("kept", 45, 55)
    check.equal("tiering needs no noncurrent version",
                (versions(store, "p/deleted-"), is_offloaded(site, "kept", 50), site.read("kept")), ([], True, records(20, 55)))
    site.close()
    site = new_site(store, "second", cluster_id=sh(ROOKERY, "storage", "random-uuid").strip())
    check.says("a new cluster restores only the current objects", tool(site, "--restore", "--take-ownership"), 0, "Topics restored: 1.")
    check.equal("with their records", site.read("kept"), records(20, 50))
