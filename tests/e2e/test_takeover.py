"""inspect, -t and the start give the same verdict on a directory of Apache Kafka's, and a refusal changes nothing.

rookery writes the directories, and give-back makes them Kafka's. The suite older-kafka lets Kafka write them.
"""
import os
import re
import shutil
import struct
from pathlib import Path

import pytest

from cluster import CLUSTER, ROOKERY
from command import count, rookery, tool
from node import Node, checksums
from old_format import message_set
from raw import batch

DISKS, METADATA = Path("disks"), Path("disks/meta/__cluster_metadata-0")
OLD_FORMAT = "holds messages in a format from before"


def edit(path, pattern, replacement):
    path.write_text(re.sub(pattern, replacement, path.read_text(), flags=re.M))


def remove(folder, pattern):
    for path in list(folder.rglob(pattern)):
        path.unlink()


def write_old_messages(folder, magic, wrapped=False):
    """The folder's first segment becomes three old messages."""
    folder.mkdir(exist_ok=True)
    remove(folder, f"{0:020}.*index")
    (folder / f"{0:020}.log").write_bytes(message_set(0, 3, magic, wrapped))


def directory_ids():
    return {line for path in DISKS.glob("*/meta.properties") for line in re.findall("^directory.id.*", path.read_text(), re.M)}


class Disks:
    """A stopped node's directories, saved as "rookery" and as "kafka". t-0 is in the directory home, and not in other."""

    def __init__(self, node, check):
        self.node, self.check = node, check
        rookery(f"storage format -t {CLUSTER} -c", node.properties).require()
        assert node.start()
        tool(node, "topics --create --topic t").require()
        tool(node, "console-producer --topic t", input="0\n1\n2\n").require()
        assert node.stop() == 0
        self.other, self.home = sorted(DISKS.absolute().glob("[ab]"), key=lambda path: (path / "t-0").exists())
        # A second segment after a gap, as compaction leaves it. The base offset and the epoch are outside the CRC.
        data = batch([b"10"], now=2 * 10**12)
        (self.home / f"t-0/{10:020}.log").write_bytes(struct.pack(">q", 10) + data[8:12] + bytes(4) + data[16:])
        for name in "recovery-point", "replication":
            edit(self.home / f"{name}-offset-checkpoint", "^t 0 3$", "t 0 11")
        remove(DISKS, "rookery-manifest.*")
        assert node.start() and node.stop() == 0
        shutil.copytree(DISKS, "rookery")
        rookery("storage give-back -c", node.properties).require()
        for pattern in ".rookery-*", ".lock", "rookery-manifest.*":
            remove(DISKS, pattern)
        shutil.copytree(DISKS, "kafka")

    def restore(self, name, moved=False):
        shutil.rmtree(DISKS)
        shutil.copytree(name, DISKS)
        if moved:
            shutil.move(self.home / "t-0", self.other)

    def verdict(self, what, command, status, text):
        self.check.says(what, rookery(command, self.node.properties), status, text)

    def refused(self, what, text):
        before = checksums(DISKS)
        for name, command in ("inspect", "storage inspect -c"), ("-t", "server -t"), ("the start", "server"):
            self.verdict(f"{what}: {name} refuses", command, 1, text)
        self.check.equal(f"{what}: no file is changed", checksums(DISKS), before)

    def approved(self, what, warning=None):
        before = checksums(DISKS)
        self.verdict(f"{what}: inspect approves", "storage inspect -c", 0, warning or "can start")
        self.verdict(f"{what}: -t approves", "server -t", 0, warning or "would start")
        self.check.equal(f"{what}: they change no file", checksums(DISKS), before)

    def served(self, what):
        self.approved(what)
        for start in "first", "second":
            assert self.node.start(), self.node.words()
            got = tool(self.node, "console-consumer --topic t --partition 0 --offset 0 --max-messages 4 --timeout-ms 20000")
            self.check.equal(f"{what}: the {start} start serves every record", got.out, "0\n1\n2\n10\n")
            self.node.kill()


@pytest.fixture
def node(scratch, port):
    return Node(ROOKERY, scratch, port, f"metadata.log.dir={scratch}/disks/meta\ncontroller.quorum.bootstrap.servers=\n"
                f"controller.quorum.voters=1@127.0.0.1:{port + 1}", data=f"{scratch}/disks/a,{scratch}/disks/b")


@pytest.fixture
def disks(node, check):
    return Disks(node, check)


def test_old_messages(disks, node, check):
    disks.restore("kafka")
    write_old_messages(disks.home / "t-0", 0)
    disks.refused("magic 0", f"t-0 {OLD_FORMAT} Kafka 0.11")

    disks.restore("kafka")
    write_old_messages(disks.other / "__consumer_offsets-7", 1, wrapped=True)
    (disks.other / ".kafka_cleanshutdown").unlink()
    disks.refused("a compressed wrapper in __consumer_offsets, after a crash", f"__consumer_offsets-7 {OLD_FORMAT}")

    disks.restore("kafka")
    write_old_messages(disks.home / "t-0", 1)
    shutil.rmtree(METADATA)
    disks.refused("old messages and no metadata log", f"t-0 {OLD_FORMAT}")

    disks.restore("rookery")
    write_old_messages(disks.home / "t-0", 1)
    disks.approved("old messages that an earlier release took over", f"t-0 {OLD_FORMAT}")
    check("and that node starts", node.start())


def test_moved_folder(disks):
    disks.restore("kafka", moved=True)
    disks.served("a folder moved by hand")

    disks.restore("rookery", moved=True)
    disks.served("a folder moved by hand after rookery's stop")

    disks.restore("rookery", moved=True)
    remove(DISKS, ".kafka_cleanshutdown")
    disks.served("a folder moved by hand, after a start that was interrupted")

    disks.restore("kafka", moved=True)
    segment = disks.other / f"t-0/{10:020}.log"
    os.truncate(segment, segment.stat().st_size - 5)
    disks.refused("a folder moved in part", f"{disks.other}/t-0 is truncated")

    disks.restore("kafka")
    shutil.rmtree(disks.home / "t-0")
    disks.refused("a missing folder", "t-0 is missing")


def test_metadata(disks, node, port, check):
    vote = METADATA / "quorum-state"
    check.equal("a static quorum's vote is given back in the format that every release reads", count('"data_version":0', vote.read_text()), 1)
    vote.unlink()
    disks.refused("a missing vote", "quorum-state is missing")

    disks.restore("kafka")
    for path in DISKS.glob("*/meta.properties"):
        edit(path, "^directory.id.*\n", "")
    disks.served("no directory.id, as before Kafka 3.7")
    check.equal("each directory has its own now", len(directory_ids()), 3)

    disks.restore("rookery")
    (METADATA / "log.mdb").write_bytes(b"y\n" * 32768)
    disks.verdict("a damaged metadata log of rookery's: inspect refuses", "storage inspect -c", 1, "log.mdb")
    disks.verdict("and so does -t", "server -t", 1, "log.mdb")
    disks.verdict("and the start", "server", 1, "log.mdb")

    disks.restore("rookery")
    assert node.start()
    Path("other.properties").write_text(Path(node.properties).read_text().replace(f":{port}", f":{port + 2}").replace(f":{port + 1}", f":{port + 3}"))
    check.says("a directory in use: -t tests the next start", rookery("server -t other.properties"), 0, "The node is running")


def test_give_back_to_old_release(node, check):
    rookery(f"storage format -t {CLUSTER} --release-version 3.3 -c", node.properties).require()
    assert node.start() and node.stop() == 0
    rookery("storage give-back -c", node.properties).require()
    check.equal("give-back leaves Kafka 3.3 no directory.id, which it would refuse", directory_ids(), set())
