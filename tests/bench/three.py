"""three.py - a cluster of three nodes on 127.0.0.1 to 127.0.0.3, for benchmarks. See servers.py for the kinds."""
import os
import shutil
import sys
import tempfile

from servers import BUILD, ROOT, Server, compiler_threads, process_cpu

sys.path.insert(0, os.path.join(ROOT, "tests/interop/lib"))
from cluster import BROKER, Cluster, Member  # noqa: E402

os.environ.setdefault("KAFKA_BROKER_HEAP", "-Xmx1g -Xms1g")
TURNS = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]  # Replica lists in which each node leads once.


class BuiltMember(Member):
    """Runs the rookery of its cluster's build directory."""

    def of_build(self, argv):
        return [f"{self.cluster.build}/rookery", *argv[1:]] if self.kind == "rookery" else argv

    def command(self, *argv):
        return self.of_build(super().command(*argv))

    def argv(self):
        return self.of_build(super().argv())


class BuiltCluster(Cluster):
    member = BuiltMember


class Three:
    def __init__(self, kind, *lines, build=BUILD):
        self.kind, self.folder = kind, tempfile.mkdtemp(prefix=f"bench3-{kind}-", dir=os.environ.get("BENCH_DIR"))
        self.c = BuiltCluster(self.folder, ["kafka" if kind == "kafka" else "rookery"] * 3, dynamic=True, flat=True,
                              lines=[*lines, *(["log.write.caching=true"] if kind == "rookery" else [])])
        self.c.build = build
        self.c.java = []  # As Kafka's scripts start it: both compilers and the default collector.
        try:
            self.c.format()
            if not self.c.start(120):
                raise RuntimeError("the cluster did not start: " + "; ".join(m.words()[-300:] for m in self.c.members))
        except BaseException:
            self.close()
            raise

    def addr(self):
        return f"{self.c[1].addr}:{BROKER}"

    def cpu(self):
        return sum(process_cpu(m.server.pid) for m in self.c.members)

    def compiler_cpu(self):
        return sum(sum(compiler_threads(m.server.pid).values()) for m in self.c.members)

    def topic(self, name, assigned, **configs):
        code = self.c.create(name, assigned=assigned, min_insync_replicas=2, **configs)
        if code or not self.c.in_sync([name], seconds=120):
            raise RuntimeError(f"topic {name}: {code} {str(self.c.state(name))[:200]}")

    def warm(self, f):
        if self.kind == "kafka":
            f()

    def close(self):
        self.c.close()
        shutil.rmtree(self.folder, ignore_errors=True)


class ThreeNulls:
    """Three null servers that share the disk and know nothing of each other. They listen on port and the next two."""

    def __init__(self, kind, port, flags=()):
        self.kind, self.nodes = kind, [Server(kind, port + i, flags=flags) for i in range(3)]
        try:
            for node in self.nodes:
                node.prepare()
                node.start()
        except BaseException:
            self.close()
            raise

    def cpu(self):
        return sum(node.cpu() for node in self.nodes)

    def compiler_cpu(self):
        return 0

    def close(self):
        for node in self.nodes:
            node.close()
