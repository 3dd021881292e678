"""With rookery.balance.enable, a broker moves replicas from a disk that is over 80% full to another of its own."""
import os
import shutil

import raw
import schema
from disk_image import Disk
from waiting import LivePath, until

PARTITIONS, BROKER, GUARD = 10, 4, 120


def configure(client, broker, key, value):
    change = dict(resource_type=BROKER, resource_name=broker, configs=[dict(name=key, config_operation=0, value=value)])
    assert not schema.errors(client.ask("incremental_alter_configs", 0, resources=[change]))


def percent_full(disk):
    usage = shutil.disk_usage(disk.at)
    return 100 - 100 * usage.free / usage.total


def folders(path):
    return {name for name in os.listdir(path) if name.startswith("orders-")}


def test_relief(loop_device, scratch, start_node, connect, check):
    """The cordoned directory has the most room, and the sibling is on the full disk."""
    full, spare, big = (Disk(scratch, name, mib, mkfs_options=["-m", "0"]) for name, mib in (("full", 200), ("spare", 200), ("big", 400)))
    source, sibling, target, cordoned = f"{full.at}/a", f"{full.at}/b", f"{spare.at}/data", f"{big.at}/data"
    node = start_node(f"log.dirs={source},{sibling},{target},{cordoned}", f"metadata.log.dir={scratch}/metadata",
                      f"cordoned.log.dirs={sibling},{target},{cordoned}", "rookery.journal.max.bytes=4194304",
                      "log.segment.delete.delay.ms=100")
    client, large, acked = connect(node), raw.batch([bytes(500000)]), {p: 0 for p in range(PARTITIONS)}
    assert client.create("orders", PARTITIONS) == 0 and client.wait_leader("orders", PARTITIONS)

    def write(batch):
        for p in acked:
            assert client.produce("orders", batch, p)[:2] == (0, acked[p])
            acked[p] += 1
    for _ in range(12):
        write(large)
    usage = shutil.disk_usage(full.at)
    with open(f"{full.at}/ballast", "wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, usage.free - usage.total * 12 // 100)
    assert len(folders(source)) == PARTITIONS and percent_full(full) > 85

    small = raw.batch([b"meanwhile"])

    def written():
        """The percentage of the disk that further writes increase. The journal grows by megabytes at a time."""
        journal = sum(path.stat().st_size for path in LivePath(source).glob("rookery-journal*"))
        return 100 * (journal + sum(acked.values()) * len(small)) / usage.total

    def relieved():
        write(small)
        return percent_full(full) <= 75 + written() - before and len(folders(source)) + len(folders(target)) == PARTITIONS
    write(small)
    before = written()
    configure(client, "1", "cordoned.log.dirs", cordoned)
    configure(client, "", "rookery.balance.enable", "true")
    check("the disk ends at most 75% full, besides what clients write meanwhile", until(relieved, GUARD),
          f"{percent_full(full):.1f}%, of which {written() - before:.1f}% are new")
    moved = folders(target)
    check("no more is moved than that takes", percent_full(full) > 70, f"{percent_full(full)}%, {moved}")
    check.equal("the cordoned directory and the one on the full disk get nothing", folders(cordoned) | folders(sibling), set())
    check.equal("the log gives the reason for each move", node.words().count("(rookery.balance.enable)"), len(moved))
    node.kill()
    assert node.start() and connect(node).wait_leader("orders", PARTITIONS)
    check.equal("the replicas stay after kill -9", folders(target), moved)
    check.equal("every record is there", {p: len(connect(node).read_all("orders", p, crcs=False)) for p in acked}, acked)
