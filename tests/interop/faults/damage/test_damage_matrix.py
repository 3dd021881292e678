"""One file of one node is damaged: every kind in storage/file.tbl, in every way, after a clean stop and after a crash.

The whole cluster stops while that node leads all topics. Afterwards the node must become whole, lead and be the active
controller, with all records and metadata; or it must stop and name the file, while the others have everything.
"""
import random
import re
import shutil
import tempfile
from fnmatch import fnmatch
from pathlib import Path

import pytest

from cluster import ROOT
from damage_site import PATIENCE, TOPICS, DamageSite, retried
from waiting import until

PAGE = 4096
ROWS = [(kind.lower(), place, pattern.replace("@", name), access) for kind, name, place, pattern, access
        in re.findall(r'^#define ST_FILE_(\w+) +"(.+?)" +/\* (\w+) +(\S+) +(\w+)', Path(ROOT, "storage/file.tbl").read_text(), re.M)]
KINDS = [kind for kind, _, _, access in ROWS if access != "OTHER"]
ENDINGS = ["clean", "crash"]


def position(data, rng):
    """A byte that is in use: large files are mostly preallocated zeros."""
    pages = [at for at in range(0, len(data), PAGE) if data[at:at + PAGE].strip(b"\0")] or [0]
    page = rng.choice(pages)
    return page + rng.randrange(len(data[page:page + PAGE].rstrip(b"\0")) or 1)


def replace(data, at, part):
    return (data[:at] + part + data[at + len(part):])[:len(data)]


# (contents, a position in them, earlier contents) -> new contents, or None to remove the file
DAMAGES = {"removed": lambda data, at, older: None,
           "emptied": lambda data, at, older: b"",
           "shortened": lambda data, at, older: data[:at],
           "zeroed": lambda data, at, older: replace(data, at - at % PAGE, bytes(PAGE)),
           "flipped": lambda data, at, older: replace(data, at, bytes(b ^ 1 << at % 8 for b in data[at:at + 1])),
           "older": lambda data, at, older: older}


def kind_of(relative):
    folder, _, name = str(relative).partition("/")
    place = "ROOT" if not name else "METADATA" if folder == "__cluster_metadata-0" else "LOG"
    kinds = [kind for kind, where, pattern, _ in ROWS if where in (place, "ANY") and fnmatch(name or folder, pattern)]
    assert kinds, f"{relative} has no row in storage/file.tbl"
    return kinds[0]


def files(member, kind):
    """{path: contents}. Of partitions, only those that the node will lead."""
    data = Path(member.data)
    return {path: path.read_bytes() for path in sorted(data.rglob("*")) if path.is_file() and kind_of(path.relative_to(data)) == kind
            and (path.parent == data or "__cluster_metadata-0" in path.parts or path.parent.name[:-2] in TOPICS)}


def prepare(start_cluster, kind, ending):
    """Returns a stopped cluster, and the node's files of this kind from an earlier stop."""
    site = DamageSite(start_cluster, tempfile.mkdtemp(prefix="store.", dir=Path.cwd()))
    site.write(11)
    site.await_tiering()
    if kind == "remote_metadata":  # too slow for every kind
        site.await_remote_snapshot()
    assert until(lambda: "compacted 0" in Path(site.victim.data, "cleaner-offset-checkpoint").read_text(), PATIENCE)
    assert site.victim.term() == 0
    older = files(site.victim, kind)
    site.victim.start(PATIENCE)
    retried(site.make_victim_lead)
    site.write(14)
    retried(site.check)
    for topic in ["plain", "padded", "compacted", "tiered"] * 3:  # a crash finds these in the journal
        site.append(topic)
    if ending == "clean":
        assert [member.term() for member in reversed(site.cluster.members)] == [0, 0, 0]
    for stop in "pause", "kill":
        for member in site.cluster.members:
            getattr(member, stop)()
    return site, older


def damage_one(site, kind, damage, older, rng):
    """Returns the damaged file, or None if this damage changes no file of this kind."""
    present = files(site.victim, kind)
    paths = sorted(older if damage == "older" else present)
    for path in rng.sample(paths, len(paths)):
        data = present.get(path)
        changed = DAMAGES[damage](data, position(data or b"", rng), older.get(path))
        if changed != data:
            path.unlink() if changed is None else path.write_bytes(changed)
            return path
    return None


def recover(site, path):
    """Like systemd, restarts the node if it exits, but only once. Returns the outcome."""
    victim, restarts = site.victim, [site.victim.start]

    def supervised(step):
        if not victim.runs():
            assert victim.server.returncode == 1, victim.words()[-1500:]
            if restarts:
                restarts.pop()()
        if victim.runs() or step == site.check:
            step()
    for member in site.cluster.members:
        member.start()
    for step in site.check, site.make_victim_controller, site.check:
        retried(lambda s=step: supervised(s))
    site.write(1)
    retried(site.check)
    if victim.runs():
        return "the node is whole"
    assert any(path.name in line for line in victim.words().splitlines() if re.search("WARN|ERROR|FATAL|^rookery", line)), victim.words()[-1500:]
    return "the node stops and names the file"


def run(start_cluster, check, kind, endings, damages, seed):
    """Returns the number of combinations that exist: an empty file cannot be shortened, for example."""
    count = 0
    for ending in endings:
        site = None
        for damage in damages:
            if site is None:
                site, older = prepare(start_cluster, kind, ending)
            if (path := damage_one(site, kind, damage, older, random.Random(f"{seed} {kind} {ending} {damage}"))) is None:
                continue
            count += 1
            what = f"{path.relative_to(site.victim.data)} {damage} ({ending}, seed={seed})"
            try:
                check.ok(f"{what}: {recover(site, path)}")
            except AssertionError as error:
                check(what, False, f"{error} in {site.cluster.folder}")
                for member in site.cluster.members:
                    member.kill()
            else:
                site.cluster.close()
                shutil.rmtree(site.cluster.folder)
            site = None
    return count


@pytest.mark.parametrize("kind, ending, damage", [("segment", "clean", "removed"), ("checkpoint", "clean", "older"),
                                                  ("manifest", "crash", "flipped"),
                                                  ("time_index", "clean", "older"), ("metadata_log", "crash", "older")])
def test_sample(start_cluster, check, kind, ending, damage):
    assert run(start_cluster, check, kind, [ending], [damage], 1)


@pytest.mark.parametrize("ending", ENDINGS)
def test_deleted_tiered_segment_is_put_back(start_cluster, ending):
    site, older = prepare(start_cluster, "segment", ending)
    path = max(p for p in older if p.parent.name == "tiered-0")
    path.write_bytes(older[path])
    assert recover(site, path) == "the node is whole"


@pytest.mark.long
@pytest.mark.time_limit(1500)
@pytest.mark.parametrize("kind", KINDS)
def test_matrix(start_cluster, check, kind, seed=0, ending="", damage=""):
    """--set seed=N repeats the choice of files and positions; ending and damage select one cell."""
    assert run(start_cluster, check, kind, [ending] if ending else ENDINGS, [damage] if damage else DAMAGES,
               seed or random.randrange(1, 10**6)), "the cluster has no such file: extend damage_site.py"
