"""isr_cluster.py: the cluster of one scenario of `isr`, with proxies in front of the controller and of the leader."""
import json
import os
import re

from cluster import BROKER, CONTROLLER, ROOKERY, Cluster, Member, sh
from isr_proxy import Proxy
from raw import FETCH, Closed, Cursor, batch
from schema import decode, load, take_struct
from waiting import until

ALTER_PARTITION, BROKER_HEARTBEAT = 56, 63
LEADER, FOLLOWER, JOINER, CONTROLLER_ID = 1, 2, 3, 4
TOPIC, LAG_S, GUARD_S = "events", 3, 60
PROXIED = 10000  # added to a listener's port, it gives the port of its proxy


class Stuck(Exception):
    """The scenario cannot continue."""


def wait(what, condition):
    def attempt():
        try:
            return condition()
        except (OSError, Closed):  # a node is starting, or was killed
            return None
    if not (result := until(attempt, GUARD_S)):
        raise Stuck(f"waited {GUARD_S} s until {what}")
    return result


def only_partition(topics):
    (topic,) = topics
    (partition,) = topic["partitions"]
    return partition


def response_of(api, exchange):
    return decode(api, exchange.version, Cursor(exchange.response[4:]))  # after the correlation ID


def proposed_isr(exchange):
    c = Cursor(exchange.request[exchange.header_end:])
    take_struct(c, [], True)  # the tagged fields of the header
    request = take_struct(c, load("alter_partition", exchange.version)[2], True)
    return [member["broker_id"] for member in only_partition(request["topics"])["new_isr_with_epochs"]]


def proposal_error(exchange):
    wait("the controller responds to AlterPartition", lambda: exchange.response)
    response = response_of("alter_partition", exchange)
    return response["error_code"] or only_partition(response["topics"])["error_code"]


def fetched_batches(exchange):
    """The record batches in the response to a Fetch request for one partition."""
    response = response_of("fetch", exchange)
    return b"" if response["error_code"] else only_partition(response["responses"])["records"] or b""


class ProxiedMember(Member):
    def configure(self, *extra):
        super().configure(*extra)
        # A broker must stay with its controller while its metadata fetch is held.
        lines = ["controller.quorum.fetch.timeout.ms=120000", "controller.quorum.request.timeout.ms=120000"]
        if self.id == CONTROLLER_ID:
            # An election passes over a broker whose heartbeat is late by half the controller's interval. On a busy machine,
            # that must not change which broker a scenario elects.
            lines = [f"advertised.listeners=CONTROLLER://{self.addr}:{CONTROLLER + PROXIED}", "broker.heartbeat.interval.ms=3000"]
        elif self.id == LEADER:
            lines.append(f"advertised.listeners=PLAINTEXT://{self.addr}:{BROKER + PROXIED}")
        elif self.id == JOINER:
            lines.append("replica.fetch.max.bytes=100")  # one batch for each fetch
        with open(self.properties, "a") as f:
            f.write("\n".join(lines) + "\n")


class IsrCluster(Cluster):
    """Three brokers and a controller on 127.0.NUMBER.x, with one partition. The suite's own requests bypass the proxies."""
    member = ProxiedMember

    def __init__(self, folder, number, controller_kind):
        super().__init__(folder, [], flat=True, lines=[f"replica.lag.time.max.ms={LAG_S * 1000}", "replica.fetch.wait.max.ms=200",
                                                       "broker.session.timeout.ms=6000", "broker.heartbeat.interval.ms=500",
                                                       "auto.leader.rebalance.enable=false"])
        self.net, self.voters = f"127.0.{number}.", [CONTROLLER_ID]
        for _ in LEADER, FOLLOWER, JOINER:
            self.add("rookery", "broker")
        self.add(controller_kind, "controller")
        self.to_controller = Proxy(self[CONTROLLER_ID].addr, CONTROLLER + PROXIED, CONTROLLER)
        self.to_leader = Proxy(self[LEADER].addr, BROKER + PROXIED, BROKER)
        self.sent, self.acknowledged = 0, []

    def quorum_lines(self):
        return [f"controller.quorum.voters={CONTROLLER_ID}@{self.net}{CONTROLLER_ID}:{CONTROLLER + PROXIED}"]

    def begin(self, replicas, min_isr):
        self.format()
        self[CONTROLLER_ID].start()
        wait("the controller runs", lambda: self[CONTROLLER_ID].answers(1))
        for m in self.brokers():
            m.start()
        wait("all brokers are registered", lambda: self.whole(1))
        wait("the topic is created", lambda: self.create(TOPIC, assigned=[replicas], min_insync_replicas=min_isr) == 0)
        wait("all replicas are in sync", lambda: self.in_sync([TOPIC], len(replicas), 1))
        wait("a record is committed", lambda: self.produce() == 0)

    def partition(self, broker=FOLLOWER):
        """(leader, ISR) in the metadata of a broker; by default of the one whose traffic is never held."""
        with self[broker].conn(GUARD_S) as c:
            _, leader, _, isr = c.metadata(TOPIC)[1][TOPIC][1][0]
        return leader, set(isr)

    def is_fenced(self, broker):
        with self[LEADER].conn(GUARD_S) as c:
            return broker not in c.metadata()[0]

    def produce(self, count=1, acks=-1, seconds=10, broker=LEADER):
        """Sends one batch of unique records and returns the error code."""
        values = [b"record %d" % (self.sent + i) for i in range(count)]
        self.sent += count
        with self[broker].conn(GUARD_S + seconds) as c:
            error, offset, _ = c.produce(TOPIC, batch(values), acks=acks, timeout_ms=seconds * 1000)
        if error == 0 and acks == -1:
            self.acknowledged += enumerate(values, offset)
        return error

    def consume(self, broker=LEADER):
        with self[broker].conn(GUARD_S) as c:
            return c.read_all(TOPIC)

    def partition_records(self):
        """The PartitionRecord and the PartitionChangeRecords that the controller has sent to the leader."""
        path = os.path.join(self.folder, f"{0:020}.log")
        with open(path, "wb") as f:
            f.writelines(map(fetched_batches, self.to_controller.answered(FETCH, LEADER)))
        dump = sh(ROOKERY, "dump-log", "--cluster-metadata-decoder", "--files", path)
        records = map(json.loads, re.findall(r"payload: (\{.*)", dump))
        return [r["data"] for r in records if r["type"] in ("PARTITION_RECORD", "PARTITION_CHANGE_RECORD")]

    def directory_id(self, broker):
        with open(os.path.join(self[broker].data, "meta.properties")) as f:
            return re.search(r"^directory\.id=(.*)", f.read(), re.M)[1]
