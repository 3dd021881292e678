"""Damage to the files of the metadata image changes no metadata, makes no partition stray, and reaches no snapshot."""
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster import ROOKERY
from raw import Conn, batch
from waiting import until


def overwrite(image, change):
    with open(image / "data.mdb", "r+b") as f:
        before = f.read()
        after = change(before)
        assert after != before
        f.seek(0)
        f.write(after)
        f.truncate()


def flip(image, older):
    """One bit turns retention.ms=-1 into -0."""
    overwrite(image, lambda data: data.replace(b"retention.ms\x03-1", b"retention.ms\x03-0"))


def zero(image, older):
    """The pages with the topic's name become unreadable for LMDB."""
    overwrite(image, lambda data: re.sub(rb"(?s).{4096}", lambda page: bytes(4096) if b"ledger" in page[0] else page[0], data))


def shorten(image, older):
    overwrite(image, lambda data: data[:8192])


def older_file(image, older):
    overwrite(image, lambda data: (older / "data.mdb").read_bytes())


def older_folder(image, older):
    shutil.copytree(older, image, dirs_exist_ok=True)


def remove(image, older):
    shutil.rmtree(image)


def intact(node):
    with Conn(node.port) as c:
        assert c.wait_leader("ledger"), node.words()
        assert dict(c.read_all("ledger")) == {0: b"kept"}
    described = subprocess.run([ROOKERY, "topics", "--bootstrap-server", f"127.0.0.1:{node.port}", "--describe"],
                               capture_output=True, text=True, timeout=60)
    return "retention.ms=-1" in described.stdout and not list(Path(node.data).glob("*-stray"))


@pytest.mark.parametrize("when", ["stopped", "running"])
@pytest.mark.parametrize("damage", [flip, zero, shorten, older_file, older_folder, remove])
def test_damage(start_node, scratch, check, damage, when):
    node = start_node("metadata.log.max.record.bytes.between.snapshots=1000")
    image, older = Path(node.data, "__cluster_metadata-0", "image"), Path(scratch, "older")
    case = f"{damage.__name__} while {when}"
    assert node.stop() == 0
    shutil.copytree(image, older)
    assert node.start(), node.words()
    with Conn(node.port) as c:
        assert c.create("ledger", 1, [("retention.ms", "-1")]) == 0 and c.wait_leader("ledger")
        assert c.produce("ledger", batch([b"kept"]))[0] == 0
    assert node.stop() == 0
    if when == "stopped":
        damage(image, older)
    assert node.start(), node.words()
    if when == "running":
        damage(image, older)
    check(f"{case}: the topic, its config and its record are intact", intact(node))
    check(f"{case}: only a damaged copy is logged as damaged",
          (f"{image} is damaged" in node.words()) == (when == "stopped" and damage not in (older_folder, remove)))

    with Conn(node.port) as c:
        assert c.create("wide", 30) == 0
    assert until(lambda: b"wide" in max(image.parent.glob("*.checkpoint")).read_bytes(), 30)
    node.kill()
    written = [path.read_bytes() for path in image.parent.glob("*.checkpoint")]
    check(f"{case}: the snapshots are right",
          any(b"wide" in s and b"retention.ms\x03-1" in s for s in written) and not any(b"retention.ms\x03-0" in s for s in written))
    assert node.start(), node.words()
    check(f"{case}: all is intact after a crash", intact(node))


@pytest.mark.parametrize("release", ["this", "an earlier"])
def test_older_log(start_node, check, release):
    node = start_node()
    log, marker = (Path(node.data, "__cluster_metadata-0", name) for name in ("log.mdb", "image/clean"))
    assert node.stop() == 0
    older = log.read_bytes()
    assert node.start(), node.words()
    with Conn(node.port) as c:
        assert c.create("ledger", 1, [("retention.ms", "-1")]) == 0 and c.wait_leader("ledger")
        assert c.produce("ledger", batch([b"kept"]))[0] == 0
    assert node.stop() == 0
    if release != "this":
        marker.write_bytes(marker.read_bytes().partition(b"\0")[0])
    newer = log.read_bytes()
    log.write_bytes(older)
    for _ in range(2):
        assert not node.start() and "replaced or lost" in node.words(), node.words()
    log.write_bytes(newer)
    assert node.start(), node.words()
    check(f"an image of {release} release stops the start with an older log, and nothing is lost", intact(node))
