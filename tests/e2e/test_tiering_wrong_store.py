"""A broker with a wrong bucket, prefix or mount point writes nothing there, and says why."""
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from cluster import CLUSTER, ROOKERY, sh
from tiered_site import METADATA, records
from tiering_lib import OTHER_ID, configure, eventually, fill, logs, offset, says, start_site, store, tool
from tiers import LOCAL, TIERED
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
REFUSAL = "shows no sign of it"


def config_test(node):
    return subprocess.run([ROOKERY, "server", "-t", node.properties], capture_output=True, text=True, timeout=60)


def test_one_broker(check):
    """The cluster has no segment yet."""
    site = start_site(3)
    assert until(lambda: all("is available" in m.words() for m in site.members), 30)
    site[1].term()
    says(check, "the right prefix passes the test", config_test(site[1]), 0)
    site[1].configure("rsm.config.key.prefix=typo/")
    says(check, "a wrong one does not", config_test(site[1]), 1, REFUSAL, "rsm.config.key.prefix")
    assert site[1].start(60) and site.in_sync([METADATA])
    logs(check, "the broker says why it is read-only", site, REFUSAL)
    says(check, "so does the doctor", site.run("cluster", "doctor", "--only", "tiering", "--sample", "0"), 1, "broker 1 copies nothing")
    says(check, "that prefix cannot be taken", tool(site, "--take-ownership"), 1, "Use the brokers. settings")
    check.equal("nothing is written there", list(store.glob("typo/*")), [])


def test_each_refusal_is_logged(check):
    site = start_site()
    for count in 1, 2:
        assert until(lambda: site[1].words().count("is available") >= count, 30)
        Path("store/p/rookery/owner").write_text(OTHER_ID)
        check(f"refusal {count}", until(lambda: site[1].words().count("belongs to cluster") >= count, 20))
        Path("store/p/rookery/owner").write_text(CLUSTER)


def test_unmounted(check):
    """The directory becomes empty between two reads of the claims, and is still so after a restart."""
    site = start_site(lines=["remote.log.manager.task.interval.ms=2000"])
    site.add_topic("t")
    fill(site, "t", 0, 15)
    Path("store/p").rename("unmounted")
    site.fill("t", 15, 35)
    configure(site, "t", "retention.ms=-1")  # runs the partition's task at once
    logs(check, "the broker notices", site, REFUSAL)
    check.equal("it has deleted no local segment", offset(site, "t", LOCAL), 10)
    site.term()
    says(check, "the test names the mount point", config_test(site[1]), 1, "mount point")
    site[1].configure("remote.log.manager.task.interval.ms=100")
    assert site.start()
    says(check, "taking the empty directory would be a loss", tool(site, "--take-ownership"), 1, "LOSS: offsets 0 to 9")
    shutil.rmtree("store/p", ignore_errors=True)
    Path("unmounted").rename("store/p")
    assert until(lambda: tool(site, "--take-ownership").returncode == 0, 30)  # needed only if a claim went to the mount point too
    fill(site, "t", 35, 45)
    check.equal("all records are served when it is back", site.read("t"), records(0, 45))


def test_lost_claims(check):
    """The right store loses its claims and a segment."""
    site = start_site()
    site.add_topic("t")
    configure(site, "t", "local.retention.bytes=-2")
    site.fill("t", 0, 15)
    assert until(lambda: offset(site, "t", TIERED) == 9, 30)
    site.term()
    shutil.rmtree("store/p/rookery/claims")
    next(store.glob("p/t-*/0/*.log")).unlink()
    assert site.start()
    says(check, "the operator confirms it", tool(site, "--take-ownership"), 0, "now owns")
    configure(site, "t", "local.retention.bytes=1")
    eventually(check, "the segment is copied again", lambda: offset(site, "t", LOCAL), 10)
    check.equal("and served", site.read("t"), records(0, 15))


def restart(site, *lines):
    site.term()
    site[1].configure(*lines)
    assert site.start() and site.in_sync([METADATA, "t"], 1)


def test_outdated_copy(check):
    """A copy of the bucket lacks only the last segment."""
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 25)
    site[1].pause()
    shutil.copytree("store/p", "store/copy")
    site[1].resume()
    fill(site, "t", 25, 35)
    assert until(lambda: {p.name for p in store.glob("p/rookery/claims/*/*.firm")} - {p.name for p in store.glob("copy/rookery/claims/*/*.firm")})
    restart(site, "rsm.config.key.prefix=copy/")
    site.fill("t", 35, 55)
    logs(check, "the broker refuses it", site, "only an earlier state")
    restart(site, "rsm.config.key.prefix=p/")
    fill(site, "t", 55, 65)
    site.term()
    shutil.copytree("store/p", "store/complete")
    restart(site, "rsm.config.key.prefix=complete/")
    fill(site, "t", 65, 75)
    check.equal("a complete copy needs no command", site.read("t"), records(0, 75))


def test_incomplete_copy(check):
    """A copy of the bucket has the last claim, but not the newest segment."""
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 25)
    time.sleep(2)  # for the claim after the last copy
    site.term()
    shutil.copytree("store/p", "store/copy", ignore=shutil.ignore_patterns(f"{10:020}-*"))
    restart(site, "rsm.config.key.prefix=copy/")
    site.fill("t", 25, 45)
    logs(check, "the broker refuses it", site, "only an earlier state")
    restart(site, "rsm.config.key.prefix=p/")
    fill(site, "t", 45, 55)
    check.equal("the correction needs no command", site.read("t"), records(0, 55))


def test_accepted_loss(check):
    site = start_site()
    site.add_topic("t")
    fill(site, "t", 0, 25)
    restart(site, "rsm.config.key.prefix=empty/")
    assert until(lambda: tool(site, "--take-ownership", "--accept-loss").returncode == 0, 30)
    time.sleep(2)  # for what the new owner records
    restart(site)
    site.fill("t", 25, 45)
    eventually(check, "the consent outlasts a restart", lambda: offset(site, "t", TIERED), 39)


def test_unneeded_segment(check):
    site = start_site()
    site.add_topic("t")
    site.add_topic("old")
    fill(site, "old", 0, 15)
    next(store.glob("p/old-*/0/*.rsm-manifest")).unlink()
    restart(site)
    logs(check, "the newest segment is missing", site, "only an earlier state")
    configure(site, "old", "remote.storage.enable=false remote.log.delete.on.disable=true")
    site.fill("t", 0, 15)
    eventually(check, "that counts only while its topic is tiered", lambda: offset(site, "t", TIERED), 9)


def test_replaced_key(check):
    def pair(name, files):
        return [f"rsm.config.encryption.key.pairs.{name}.{half}.key.file={Path(files + half).absolute()}" for half in ("public", "private")]
    for files in "old", "new":
        sh("openssl", "genrsa", "-out", files + "private", "2048")
        sh("openssl", "rsa", "-in", files + "private", "-pubout", "-out", files + "public")
    site = start_site(lines=[*(f"rsm.config.encryption.{x}" for x in ("enabled=true", "key.pair.id=a", "key.pairs=a")), *pair("a", "old")])
    site.add_topic("t")
    fill(site, "t", 0, 25)
    restart(site, *pair("a", "new"))
    site.fill("t", 25, 45)
    eventually(check, "the doctor reports another pair under the same ID",
               lambda: "decrypt" in site.run("cluster", "doctor", "--only", "tiering", "--sample", "0").stdout, True)
    restart(site, *pair("a", "old"), *pair("b", "new"), "rsm.config.encryption.key.pairs=a,b", "rsm.config.encryption.key.pair.id=b")
    fill(site, "t", 45, 55)
    check.equal("it has encrypted nothing", site.read("t"), records(0, 55))
