"""If nobody has set default.replication.factor, a topic gets three replicas, or one on each broker of a smaller cluster."""
import itertools

from command import rookery
from waiting import until

INVALID_REPLICATION_FACTOR = 38


def test_nobody_has_set_it(start_cluster, check):
    def prepare(cluster):
        keys = "default.replication.factor", "min.insync.replicas", "auto.create.topics.enable"
        cluster.lines = [line for line in cluster.lines if not line.startswith(keys)]

    def replicas(topic):
        assert until(lambda: (c.state(topic) or {}).get(topic))
        return sorted(c.state(topic)[topic][0][2])

    c = start_cluster(["rookery"] * 4, prepare, roles={1: "controller", 2: "broker", 3: "broker", 4: "broker"}, flat=True)
    server = f"{c[2].addr}:9092"
    assert c.create("requested", replicas=-1) == 0
    check.equal("a request without a factor gets three replicas", replicas("requested"), [2, 3, 4])
    rookery("console-producer --topic automatic --bootstrap-server", server, input="x\n").require()
    check.equal("so does a topic that is created automatically", replicas("automatic"), [2, 3, 4])
    names = (f"attempt{n}" for n in itertools.count())  # the controller learns of a cordon with the next heartbeat
    rookery("configs --alter --broker 4 --add-config cordoned.log.dirs=* --bootstrap-server", server).require()
    check("a cordoned broker counts", until(lambda: c.create(next(names), replicas=-1) == INVALID_REPLICATION_FACTOR, 60, pause=0.5))
    rookery("configs --alter --broker 4 --delete-config cordoned.log.dirs --bootstrap-server", server).require()
    assert until(lambda: c.create("open", replicas=-1) == 0, 60)
    assert c[4].term() == 0 and c.create("outage", replicas=-1) == 0
    check.equal("a broker that is down counts", replicas("outage"), [2, 3, 4])
    rookery("cluster unregister --id 4 --bootstrap-server", server).require()
    assert c.create("smaller", replicas=-1) == 0
    check.equal("two brokers give two replicas", replicas("smaller"), [2, 3])
