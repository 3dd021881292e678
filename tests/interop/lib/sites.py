"""sites.py: several rookery clusters in one network namespace, for mirrors. Node N of site S is at 127.0.S.N."""
import atexit
import json
import os

from cluster import CLUSTER, ROOKERY, Cluster, Member
from command import Result

ONE_REPLICA = ["default.replication.factor=1", "min.insync.replicas=1", "offsets.topic.replication.factor=1",
               "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"]


class SiteMember(Member):
    def command(self, *argv):
        return super().command(*(self.cluster.id if word == CLUSTER else word for word in argv))

    def configure(self, *extra):
        super().configure(*extra)
        with open(self.properties, "a") as f:
            f.writelines(line.replace("HOST", self.addr) + "\n" for line in self.cluster.overrides)


class Site(Cluster):
    """A running cluster with its own ID. In overrides, HOST stands for each node's address."""
    member = SiteMember

    def __init__(self, folder, name, number, nodes, overrides=()):
        super().__init__(os.path.join(folder, name), [], lines=ONE_REPLICA if nodes == 1 else [], flat=True)
        self.name, self.net, self.id, self.overrides = name, f"127.0.{number}.", name.ljust(22, "A"), overrides
        self.voters = [self.add("rookery").id for _ in range(nodes)]
        atexit.register(self.close)
        self.format()
        assert self.start(), f"{name} does not start"

    def run(self, command, *argv):
        return Result(ROOKERY, command, "--bootstrap-server", f"{self.up()[0].addr}:9092", *argv)

    def mirrors(self, *argv):
        return self.run("cluster-mirrors", *argv)

    def describe(self, mirror, *argv):
        got = self.mirrors("--describe", "--json", "--mirror", mirror, *argv)
        assert got.status == 0, got
        return json.loads(got.out)["mirrors"][0]

    def partitions(self, mirror, *argv):
        """{(topic, partition): its status}"""
        return {(t["name"], p["partition"]): p for t in self.describe(mirror, *argv)["topics"] for p in t["partitions"]}
