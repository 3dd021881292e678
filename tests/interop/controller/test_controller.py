"""The scenarios of plays.py get the same responses and metadata records from Apache Kafka's controller and from rookery's.

No brokers run: a scenario registers them, and sends their requests. A scenario that differs on purpose gives its reason.
`--set show=1` prints such differences too.
"""
import difflib
import glob
import itertools
import json
import os
import re
import struct
import subprocess
import time

import pytest

import messages
import plays
from build_tree import built
from cluster import Cluster


def case(x, how):
    """the schemas' names begin with a capital, ours here do not"""
    if isinstance(x, dict):
        return {how(k[0]) + k[1:]: case(v, how) for k, v in x.items()}
    return [case(v, how) for v in x] if isinstance(x, list) else x


def uvarint(b, at):
    n = shift = 0
    while True:
        n |= (b[at] & 127) << shift
        shift += 7
        at += 1
        if b[at - 1] < 128:
            return n, at


def varint(b, at):
    n, at = uvarint(b, at)
    return (n >> 1) ^ -(n & 1), at


def records(data):
    """[(offset, name, fields)] of record batches end to end; what is not whole at the end is left out"""
    out, at = [], 0
    while at + 61 <= len(data):
        base, size = struct.unpack_from(">qi", data, at)
        end = at + 12 + size
        if end > len(data) or size <= 0:
            break
        attr, = struct.unpack_from(">h", data, at + 21)
        count, = struct.unpack_from(">i", data, at + 57)
        p = at + 61
        for i in range(count):
            n, p = varint(data, p)
            stop = p + n
            p += 1
            _, p = varint(data, p)
            _, p = varint(data, p)
            n, p = varint(data, p)
            p += max(n, 0)
            n, p = varint(data, p)
            value = data[p:p + max(n, 0)]
            if not attr & 0x20:
                q = 0
                _, q = uvarint(value, q)
                kind, q = uvarint(value, q)
                version, q = uvarint(value, q)
                name, codec = messages.METADATA_RECORDS[kind]
                fields = codec.decode(value[q:], version)[0]
                if name != "BrokerRegistrationChange":  # of which Kafka writes the oldest version that can say it
                    fields["V"] = version
                out.append((base + i, name, fields))
            p = stop
        at = end
    return out


class Pipe:
    """our controller without a node"""
    name = "play"

    def __init__(self, part):
        prog = built("tests/interop/controller/play")
        self.p = subprocess.Popen([prog, str(getattr(part, "level", 33))], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=open("play.log", "w"))
        self.fresh = []
        self.offset = 8

    def frame(self):
        n = self.p.stdout.read(4)
        if len(n) < 4:
            raise OSError("play ended: status %s" % self.p.wait())
        return self.p.stdout.read(struct.unpack(">i", n)[0])

    def exchange(self, payload):
        self.p.stdin.write(struct.pack(">i", len(payload)) + payload)
        self.p.stdin.flush()
        got = self.frame()
        new = records(self.frame())
        self.fresh += new
        self.offset = new[-1][0] if new else self.offset
        return got

    def timer(self, key, broker=0):
        self.exchange(struct.pack(">hhih", key, 0, broker, -1))

    def written(self):
        out, self.fresh = self.fresh, []
        return out

    def end(self):
        self.p.stdin.close()
        if self.p.wait() != 0:
            raise OSError("play ended: status %s" % self.p.returncode)


class Kafka:
    """a controller-only Apache Kafka node"""
    name = "kafka"

    def __init__(self, part):
        cluster = Cluster(os.getcwd(), ["kafka"], {1: "controller"}, flat=True)
        cluster.lines = f"""broker.session.timeout.ms={getattr(part, 'session_ms', 600000)}
leader.imbalance.check.interval.seconds=2
unclean.leader.election.interval.ms={2000 if getattr(part, 'timers', False) else 600000}
auto.leader.rebalance.enable={'true' if getattr(part, 'timers', False) else 'false'}
{getattr(part, 'configs', '')}""".splitlines()
        cluster.release, self.node = getattr(part, "release", None), cluster[1]
        cluster.format()
        assert self.node.start(120), self.node.words()[-300:]
        self.s = self.node.conn(10).s
        self.seen = 0
        for _ in range(600):            # until it has bootstrapped and registered itself
            if any(n == ("RegisterController" if getattr(part, "level", 33) >= 15 else "FeatureLevel") for _, n, _ in self.all()):
                break
            time.sleep(0.1)
        self.written()

    @property
    def offset(self):
        return 1 << 40

    def all(self):
        data = b""
        for f in sorted(glob.glob(self.node.data + "/__cluster_metadata-0/*.log")):
            data += open(f, "rb").read()
        return records(data)

    def exchange(self, payload):
        self.s.sendall(struct.pack(">i", len(payload)) + payload)
        b = b""
        while len(b) < 4 or len(b) < 4 + struct.unpack(">i", b[:4])[0]:
            got = self.s.recv(1 << 20)
            if not got:
                raise OSError("kafka closed the connection")
            b += got
        return b[4:]

    def timer(self, key, broker=0):
        time.sleep(4.5)

    def written(self):
        got = [r for r in self.all() if r[0] > self.seen]
        self.seen = max([self.seen] + [r[0] for r in got])
        # its own registration comes when it comes
        return [r for r in got if r[1] != "NoOp" and not (r[1] == "RegisterController" and r[2]["ControllerId"] == 1)]

    def end(self):
        self.node.kill()


class World:
    """What a scenario speaks to: requests by name, brokers that are not there, and a transcript."""

    def __init__(self, target):
        self.t, self.lines, self.corr = target, [], 0
        self.epochs, self.names, self.states, self.parts = {}, {}, {}, {}

    def ask(self, api, version=None, **body):
        definition = messages.BY_NAME[api]
        v = definition.versions[-1] if version is None else version
        self.corr += 1
        got = self.t.exchange(definition.encode(case(body, str.upper), v, self.corr, "ask"))
        value = case(definition.decode(got, v), str.lower)
        if self.t.name == "kafka" and value.get("errorCode") in (-1, 41):
            raise AssertionError("the controller has failed, after what it was asked last")
        if "replicaElectionResults" in value and body.get("topicPartitions") is None:
            value["replicaElectionResults"].sort(key=lambda r: r["topic"])  # a hash map's order
        if api in ("CreateTopics",):
            for topic in value["topics"]:
                self.names[topic["topicId"]] = topic["name"]
                topic.pop("configs", None)
        return value

    def plain(self, x):
        """ids and epochs that differ from run to run become names; defaults are left out"""
        if isinstance(x, dict):
            return {k: self.plain(v) for k, v in x.items() if k not in ("throttleTimeMs", "incarnationId", "_tags") and v not in (None,)}
        if isinstance(x, list):
            return [self.plain(v) for v in x]
        if isinstance(x, str) and re.fullmatch("[0-9a-f]{32}", x):
            return self.names.get(x, x if x.startswith("00000000") else "id?")
        return x

    def say(self, *what):
        self.lines.append(" ".join(w if isinstance(w, str) else json.dumps(self.plain(w), sort_keys=True) for w in what))

    def step(self, title, api=None, version=None, **body):
        """asks, and writes down the answer and the records"""
        got = self.ask(api, version, **body) if api else None
        self.say("==", title)
        if got is not None:
            self.say("  answers", got)
        self.records()
        return got

    def fresh(self):
        """the new records; what they do to partitions is kept, so that leaders can be spoken for"""
        out = []
        for _, name, r in self.t.written():
            r = case(r, str.lower)
            out.append((name, dict(r)))
            at = (r.get("topicId"), r.get("partitionId"))
            if name == "Partition":
                self.parts[at] = dict(leader=r["leader"], leader_epoch=0, partition_epoch=0, replicas=r["replicas"], isr=r["isr"])
            if name == "PartitionChange":
                p = self.parts[at]
                p["partition_epoch"] += 1
                if r.get("leader", -2) != -2:
                    p["leader"], p["leader_epoch"] = r["leader"], p["leader_epoch"] + 1
                for k in "isr", "eligibleLeaderReplicas", "lastKnownElr", "replicas", "addingReplicas", "removingReplicas":
                    if r.get(k) is not None:
                        p[k] = r[k]
                p["moving"] = bool(p.get("addingReplicas") or p.get("removingReplicas"))
            if name == "ClearElr":
                for (t, _), p in self.parts.items():
                    if r["topicName"] in ("", self.names.get(t)) and (p.get("eligibleLeaderReplicas") or p.get("lastKnownElr")):
                        p["partition_epoch"] += 1
                        p["eligibleLeaderReplicas"] = p["lastKnownElr"] = []
        return out

    def isr(self, title, topic, partition, isr, recovery=0):
        p = self.parts[(topic, partition)]
        return self.step(title, "AlterPartition", **self.alter(p["leader"], topic, partition, isr, p["leader_epoch"], p["partition_epoch"], recovery))

    def records(self):
        rows = []
        for name, r in self.fresh():
            for k in ("brokerEpoch", "epoch"):
                if k in r and r[k] in self.epochs.values():
                    r[k] = "epoch of %d" % [i for i, e in self.epochs.items() if e == r[k]][0]
                elif k in r:
                    r[k] = "epoch?"
            for k in ("endPoints", "features"):
                r.pop(k, None)
            rows.append("  %s %s" % (name, json.dumps(self.plain(r), sort_keys=True)))
        # Kafka walks partitions in the order of a hash map
        for kind, run in itertools.groupby(rows, lambda row: row.split()[0]):
            self.lines += sorted(run) if kind == "PartitionChange" else list(run)

    # --- brokers
    def directory(self, broker, n=0):
        d = "0d0d0d0d%08x%016x" % (n + 1, broker & 0xffff)
        self.names[d] = "dir %d of %d" % (n, broker)
        return d

    FEATURES = [("metadata.version", 7, 33), ("kraft.version", 0, 1), ("transaction.version", 0, 2), ("group.version", 0, 1),
                ("eligible.leader.replicas.version", 0, 1), ("share.version", 0, 2), ("streams.version", 0, 1)]

    def registration(self, broker, dirs=1, rack=None, previous=-1, incarnation=None, features=None, version=4, **more):
        self.incarnations = getattr(self, "incarnations", 0) + 1
        body = dict(brokerId=broker, clusterId="AAAAAAAAAAAAAAAAAAAAAQ", incarnationId=incarnation or "%032x" % (1000 + self.incarnations),
                    listeners=[dict(name="PLAINTEXT", host="h", port=9092, securityProtocol=0)],
                    features=[dict(name=n, minSupportedVersion=a, maxSupportedVersion=b) for n, a, b in features or self.FEATURES],
                    rack=rack, isMigratingZkBroker=False, logDirs=[self.directory(broker, i) for i in range(dirs)], previousBrokerEpoch=previous)
        body.update(more)
        got = self.ask("BrokerRegistration", version, **body)
        if got["errorCode"] == 0:
            self.epochs[broker] = got["brokerEpoch"]
            self.states[broker] = self.states.get(broker, True) if incarnation else True
            got["brokerEpoch"] = "new"
        return got

    def beat(self, broker, fence=False, leave=False, **more):
        got = self.ask("BrokerHeartbeat", 2, brokerId=broker, brokerEpoch=self.epochs[broker], currentMetadataOffset=self.t.offset,
                       wantFence=fence, wantShutDown=leave, **more)
        self.states[broker] = fence or leave
        return got

    def up(self, *brokers, **more):
        """registers and unfences; nothing is written down"""
        for b in brokers:
            got = self.registration(b, **more)
            assert got["errorCode"] == 0, got
            self.beat(b)
            got = self.beat(b)
            assert not got["isFenced"], got
        self.fresh()

    def expire(self, broker):
        """its session ends: the part has session_ms"""
        self.states[broker] = True
        if self.t.name == "play":
            self.t.timer(30002, broker)
            return
        for _ in range(14):
            time.sleep(0.4)
            for b in list(self.epochs):
                if not self.states[b]:
                    self.beat(b)

    def topic(self, name, *assignment, **configs):
        got = self.ask("CreateTopics", 7, topics=[dict(name=name, numPartitions=-1, replicationFactor=-1, assignments=[
            dict(partitionIndex=i, brokerIds=list(a)) for i, a in enumerate(assignment)], configs=[
            dict(name=k.replace("_", "."), value=str(v)) for k, v in configs.items()])])
        assert got["topics"][0]["errorCode"] == 0, got
        self.fresh()
        return got["topics"][0]["topicId"]

    def alter(self, leader, topic, partition, isr, leader_epoch=0, partition_epoch=0, recovery=0, version=3, broker_epoch=None, epochs=None):
        part = dict(partitionIndex=partition, leaderEpoch=leader_epoch, leaderRecoveryState=recovery, partitionEpoch=partition_epoch)
        if version >= 3:
            part["newIsrWithEpochs"] = [dict(brokerId=b, brokerEpoch=(epochs or self.epochs).get(b, -1)) for b in isr]
        else:
            part["newIsr"] = list(isr)
        return dict(version=version, brokerId=leader, brokerEpoch=self.epochs.get(leader, 9999) if broker_epoch is None else broker_epoch,
                    topics=[dict(topicId=topic, partitions=[part])])


def play(kind, part):
    target = kind(part)
    w = World(target)
    try:
        part(w)
    except AssertionError as e:
        w.say("!! stopped:", repr(e))
    finally:
        target.end()
    return w.lines


@pytest.mark.parametrize("name", plays.ALL)
def test_scenario(kafka_libs, namespace, check, name, show=0):
    part = plays.ALL[name]
    theirs, ours = play(Kafka, part), play(Pipe, part)
    if "the controller has failed" in theirs[-1]:  # some sequences crash Kafka's controller; they must agree until then
        theirs, ours = theirs[:-1], ours[:len(theirs) - 1]
    difference = "\n".join(difflib.unified_diff(theirs, ours, "kafka", "rookery", n=2, lineterm=""))
    if difference and getattr(part, "differs", None):
        check(f"{name} runs to its end, and differs: {part.differs}", not ours[-1].startswith("!! stopped"), difference * show)
    else:
        check(f"{name} ({len(theirs)} lines)", not difference, difference)
