"""An LMDB with another file format is refused by configure, and by the program before it opens a directory."""
import os
from pathlib import Path

from cluster import CLUSTER, ROOKERY, ROOT
from command import Result, count, rookery
from node import Node, checksums


def test_program(scratch, port, check):
    """The program gets the installed library, except that it calls itself 1.0.0."""
    node = Node(ROOKERY, scratch, port)
    assert node.format()[0] == 0
    Result(*"cc -shared -fPIC -x c -o newer.so -".split(),
           input='char *mdb_version(int *a, int *b, int *c) { *a = 1; *b = *c = 0; return "LMDB 1.0.0"; }').require()
    env = {**os.environ, "LD_PRELOAD": f"{scratch}/newer.so", "ASAN_OPTIONS": "verify_asan_link_order=0"}
    before = checksums(node.data)
    for name, options in ("server", ""), ("server -t", ""), ("storage format", f"--standalone -t {CLUSTER} -c"):
        got = rookery(f"{name} {options}", node.properties, env=env)
        check.equal(f"{name} names the library and fails", (got.status, count("LMDB 1.0.0 is not supported", got.text)), (1, 1))
    check.equal("the directory is unchanged", checksums(node.data), before)


def test_configure(scratch, check):
    Path("lmdb.h").write_text("#define MDB_VERSION_MAJOR 1\n#define MDB_VERSION_MINOR 0\n")
    got = Result(f"{ROOT}/configure", "-q", f"CPPFLAGS=-I{scratch}")
    check.equal("configure asks for LMDB 0.9 and fails", (got.status, count("LMDB 0.9 is needed", got.text)), (1, 1))
