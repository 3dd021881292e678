"""Runs those commands that the doctor suggests which no other suite runs, as they are printed."""
import shutil

import pytest

from cluster import ROOKERY, sh
from health_lib import operator_of
from raw import batch
from tiered_site import Site
from waiting import until

pytestmark = pytest.mark.long
QUICK = ["broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500", "auto.leader.rebalance.enable=false"]


def configure(operator, *words):
    sh(ROOKERY, "configs", "--alter", *words, *operator.connect)


def follow(operator, only, text, command):
    """Runs the finding's step that matches the command."""
    def steps():
        return [x["text"] for x in operator.finds(text, "--only", only, "--sample", 0) if command in x["text"]]
    assert (found := until(steps, 60)), operator.lines
    operator.shell(found[0])


def cure(operator, only, text, command):
    follow(operator, only, text, command)
    operator.silent(f"the finding is gone: {text}", "--only", only, "--sample", 0)


def test_broker_configs(start_cluster, check):
    c = start_cluster(flat=True, lines=["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"])
    operator = operator_of(check, c[1])
    assert c.create("orders") == 0 and c.in_sync(["orders"])
    configure(operator, "--broker-defaults", "--add-config", "unclean.leader.election.enable=true")
    cure(operator, "configs", "the broker default unclean", "enable=false")
    configure(operator, "--broker", 2, "--add-config", "log.retention.bytes=1000000000")
    cure(operator, "configs", "broker 2 has log.retention.bytes", "--delete-config")
    c[3].term()
    c[3].configure("log.retention.bytes=1000000000")
    assert c[3].start(120)
    cure(operator, "configs", "broker 3 has log.retention.bytes", "--entity-default")
    configure(operator, "--broker-defaults", "--add-config", "rookery.user.group.staff.members=User:carol")
    cure(operator, "acls", "broker 1 ignores Group: ACLs", "enable=true")


def test_racks_and_lost_broker(start_cluster, check):
    def prepare(cluster):
        for m, rack in zip(cluster.members, "aab"):
            m.extra = [f"broker.rack={rack}"]
    c = start_cluster(prepare=prepare, roles={2: "broker", 3: "broker"}, flat=True, lines=[*QUICK, "min.insync.replicas=1"])
    operator = operator_of(check, c[1])
    assert c.create("orders", assigned=[[1, 2]]) == 0 and c.in_sync(["orders"], 2)
    cure(operator, "racks", "replicas share a rack", "cluster balance")
    assert c.create("lopsided", assigned=[[1, 3]] * 12) == 0 and c.in_sync(["lopsided"], 2)
    steps = operator.finds("uneven", "--only", "balance", "--sample", 0, "--tolerance", 5)
    check("the fix has the doctor's tolerance", "--tolerance 5" in steps[0]["text"])
    operator.shell(steps[0]["text"])
    c[3].kill()
    follow(operator, "brokers", "broker 3 is down; replicas on it: [1-9]", "cluster drain")
    cure(operator, "brokers", "broker 3 is down; replicas on it: 0", "cluster unregister")


def test_unclean_election(start_cluster, check):
    c = start_cluster(roles={2: "broker", 3: "broker"}, flat=True, lines=[*QUICK, "min.insync.replicas=1"])
    operator = operator_of(check, c[1])
    assert c.create("orders", assigned=[[2, 3]]) == 0 and c.in_sync(["orders"], 2)
    c[3].term()
    assert until(lambda: c.state("orders")["orders"][0][3] == [2])
    c[2].term()
    assert c[3].start(120)
    follow(operator, "replicas", "offline partitions", "unclean")
    check("the other replica leads", until(lambda: c.state("orders")["orders"][0][1] == 3))


def test_full_disk_with_tiering(namespace, scratch, check):
    sh("mkdir", "site")
    sh("mount", "-t", "tmpfs", "-o", "size=1G", "none", "site")
    site = Site(f"{scratch}/site", f"{scratch}/store", lines=["min.insync.replicas=1", "log.segment.delete.delay.ms=0"])
    assert site.create("orders", 1, 1, remote_storage_enable="true", segment_bytes=2 << 20) == 0 and site.in_sync(["orders"], 1)
    client, large = site.leader("orders"), batch([b"x" * 500000])
    for _ in range(120):
        assert until(lambda: client.produce("orders", large)[0] == 0)
    assert client.produce("orders", batch([b"short"]))[0] == 0
    assert until(lambda: shutil.disk_usage("site").used > 77 << 20)  # a short append allocates the journal and its reserve, of 8 MiB each
    sh("mount", "-o", f"remount,size={shutil.disk_usage('site').used + 5000000}", f"{scratch}/site")
    cure(operator_of(check, site[1]), "disks", "of broker 1 has .* free", "local.retention.bytes")
    check.equal("the remote history is kept", client.end("orders", at=-2), 0)
