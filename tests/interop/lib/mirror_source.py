"""mirror_source.py: a cluster of one node that other clusters mirror in tests of monitoring."""
from cluster import ROOKERY, sh
from node import Node
from raw import Conn, batch
from waiting import until


class Source(Node):
    """Runs when it is created. destination: the options that lead commands to the cluster with the mirrors."""

    def __init__(self, folder, *destination, port=9592):
        super().__init__(ROOKERY, folder, port, "transaction.partition.verification.enable=false\n"
                         "offsets.topic.num.partitions=1")
        self.destination = destination
        sh(ROOKERY, "storage", "format", "--standalone", "-t", "c291cmNlLW9mLW1pcnJvcg", "-c", self.properties)
        assert self.start(), self.words()

    def create(self, topic, partitions=1):
        with Conn(self.port) as c:
            assert c.create(topic, partitions) == 0 and c.wait_leader(topic, partitions)

    def write(self, topic, count, partition=0, size=10):
        """Writes each record as one batch, and returns their bytes."""
        one = batch([bytes(size)])
        with Conn(self.port) as c:
            for _ in range(count):
                assert until(lambda: c.produce(topic, one, partition)[0] == 0)
        return count * len(one)

    def mirror(self, name, *options):
        return sh(ROOKERY, "cluster-mirrors", *self.destination, "--mirror", name, *options)

    def add_mirror(self, name, topics, *lines):
        with open(f"{self.folder}/{name}.properties", "w") as f:
            f.write("\n".join([f"bootstrap.servers=127.0.0.1:{self.port}", "fetch.backoff.ms=100", "fetch.wait.max.ms=200",
                               "sync.group.offsets.interval.ms=200", *lines, ""]))
        self.mirror(name, "--create", "--mirror-config", f.name)
        self.mirror(name, "--start", "--topics", topics)

    def lose_records(self, topic):
        """Writes three records to partition 0 and deletes all but the last, as retention does to a paused mirror."""
        self.write(topic, 3)
        with Conn(self.port) as c:
            assert c.delete_records(topic, {0: c.end(topic) - 1})[0][0] == 0

    def fail(self, name, topic):
        """Makes partition 0 of the mirror topic fail with retention_passed."""
        self.mirror(name, "--alter", "--add-config", "sync.log.start.enabled=false")
        self.mirror(name, "--pause", "--topics", topic)
        assert until(lambda: '"MIRRORING"' not in self.mirror(name, "--describe", "--json", "--topics", topic))
        self.lose_records(topic)
        self.mirror(name, "--resume", "--topics", topic)
