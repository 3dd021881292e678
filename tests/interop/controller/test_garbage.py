"""rookery's controller responds to every well-formed request with random fields, and then exits with 0."""
import random

import messages
from test_controller import Pipe, World

KEYS = [19, 33, 37, 43, 44, 45, 45, 46, 56, 56, 56, 56, 57, 62, 62, 63, 63, 67, 70, 73, 73, 73]
WORDS = ["t", "u", "", "no", "1", "2", "AAAAAAAAAAAAAAAAAAAAAQ", "metadata.version", "kraft.version", "eligible.leader.replicas.version",
         "group.version", "min.insync.replicas", "unclean.leader.election.enable", "true", "PLAINTEXT", "x" * 300, "\u00e9"]
NUMBERS = {"int8": [0, 1, 2, 3, 4, -1, 16, 32, 127, -128], "int16": [0, 1, 2, 3, -1, 30, 29, 7, 32767, -32768, -5], "uint16": [0, 9092, 65535],
           "int32": [0, 1, 2, 3, 4, 5, 1, 2, 3, 9, -1, 100, 2**15, 2**31 - 1, -2**31], "int64": [0, 1, 2, -1, 2**63 - 1, -2**63]}


class Thrower:
    def __init__(self, seed):
        self.r = random.Random(seed)
        self.t = Pipe(lambda w: None)
        self.w = World(self.t)
        for b in 1, 2, 3, 4:
            self.w.up(b, dirs=2)
        self.w.topic("t", [1, 2, 3], [2, 3, 1])
        self.w.topic("u", [3, 4], min_insync_replicas=2)
        self.ids = ["%032x" % i for i in (0, 1, 2, 5)] + list(self.w.names) * 2
        # deleting and forgetting would soon leave nothing to ask about
        self.keys = KEYS + ([20, 64] if self.r.random() < 0.3 else [])

    def value(self, f, kind, depth=0):
        r, nullable = self.r, f.nullable
        if kind.startswith("[]"):
            if nullable and r.random() < 0.1:
                return None
            return [self.value(f, kind[2:], depth + 1) for _ in range(r.choice([0, 1, 1, 2, 3, 5]) if depth < 3 else r.choice([0, 1]))]
        if kind == "bool":
            return r.random() < 0.5
        if kind in NUMBERS:
            if "BrokerEpoch" in f.name and r.random() < 0.6:
                return r.choice(list(self.w.epochs.values()))
            return r.choice(NUMBERS[kind])
        if kind == "uuid":
            return r.choice(self.ids)
        if kind == "string":
            return None if nullable and r.random() < 0.2 else r.choice(WORDS)
        return {x.name: self.value(x, x.kind, depth + 1) for x in f.fields}

    def plausible(self, key, body):
        """most of it so that it comes past the first check"""
        r, w = self.r, self.w
        if "BrokerId" in body and r.random() < 0.8:
            body["BrokerId"] = r.choice(list(w.epochs))
        if "ClusterId" in body and r.random() < 0.9:
            body["ClusterId"] = WORDS[6]
        if key == 62 and r.random() < 0.8:
            body.update(Features=[dict(Name=n, MinSupportedVersion=a, MaxSupportedVersion=b) for n, a, b in w.FEATURES], IsMigratingZkBroker=False,
                        Listeners=[], LogDirs=[w.directory(body["BrokerId"], i) for i in range(2)])
        if key == 56 and r.random() < 0.8:
            (topic, index), st = r.choice(list(w.parts.items()))
            body["BrokerId"] = max(st["leader"], 1)
            isr = set(r.choices(st["replicas"] + [st["leader"]], k=2) + [st["leader"]])
            body["Topics"] = [dict(TopicId=topic, Partitions=[dict(
                PartitionIndex=index, LeaderEpoch=st["leader_epoch"] + r.choice([0, 0, 0, 1, -1]), NewIsr=list(isr), NewIsrWithEpochs=[
                    dict(BrokerId=b, BrokerEpoch=r.choice([-1, w.epochs.get(b, -1)])) for b in isr],
                LeaderRecoveryState=r.choice([0, 0, 0, 1, 5]), PartitionEpoch=st["partition_epoch"] + r.choice([0, 0, 0, 1, -1]))])]
        if r.random() < 0.9 and "BrokerEpoch" in body:
            body["BrokerEpoch"] = w.epochs.get(body["BrokerId"], body["BrokerEpoch"])

    def throw(self, i):
        key = self.r.choice(self.keys)
        api = messages.BY_KEY[key]
        v = self.r.choice(api.versions)
        body = {f.name: self.value(f, f.kind) for f in api.request.fields(v)}
        self.plausible(key, body)
        value = api.decode(self.t.exchange(api.encode(body, v, i, "g")), v)
        if key == 62 and value["ErrorCode"] == 0:
            self.w.epochs[body["BrokerId"]] = value["BrokerEpoch"]
        self.w.names.update({r["topicId"]: r["name"] for name, r in self.w.fresh() if name == "Topic"})


def test_random_requests(seed=1, count=5000):
    t = Thrower(seed)
    for i in range(count):
        t.throw(i)
    t.t.end()
