"""Random requests for every API and version, and requests that are truncated, too long or have a flipped bit."""
import functools
import random

import messages
from batches import batch
from differ import TID
from scenarios import NOID, REC, ZERO, pr

# Requests between nodes, and requests that could make the node unusable for the cases that follow.
EXCLUDED = {"BrokerHeartbeat", "BrokerRegistration", "ControllerRegistration", "UnregisterBroker", "Vote", "BeginQuorumEpoch",
            "EndQuorumEpoch", "FetchSnapshot", "AddRaftVoter", "RemoveRaftVoter", "UpdateRaftVoter", "AllocateProducerIds",
            "AlterPartition", "Envelope", "AssignReplicasToDirs", "UpdateFeatures", "InitializeShareGroupState",
            "ReadShareGroupState", "WriteShareGroupState", "DeleteShareGroupState", "ReadShareGroupStateSummary",
            "WriteTxnMarkers"}
# A flipped bit in one of these cannot disturb the cases that follow.
FLIPPED = {"Metadata", "Fetch", "ListOffsets", "FindCoordinator", "DescribeGroups", "ListGroups", "OffsetFetch", "ApiVersions",
           "DescribeConfigs", "DescribeCluster", "OffsetForLeaderEpoch", "DescribeTopicPartitions", "ConsumerGroupDescribe",
           "DescribeProducers", "Heartbeat", "Produce"}
RECORDS = [batch(REC), batch(REC, bad_crc=True), batch(REC)[:40], b"", None, batch(REC) * 2]
STRINGS = {
    "EntityType": ["user", "client-id", "ip", "thing"],
    "MemberId": ["", "who", "C" * 21 + "g"],
    "Mechanism": ["PLAIN", "SCRAM-SHA-256", "x"],
    "Value": ["1", "1000", "compact", "true", "x", ""],
    **dict.fromkeys(["Host", "HostFilter"], ["*", "127.0.0.1"]),
}
INTEGERS = {
    "ReplicationFactor": [-1, 0, 1, 1, 2],
    "SessionTimeoutMs": [0, 6000, 30000],
    "Acks": [1, -1, -1, 5],
    "Iterations": [1, 4096],
    "ResponsePartitionLimit": [0, 1, 100, -1],
    "Timestamp": [-1, -2, -3, -4, 0, 1700000000000],
    **dict.fromkeys(["NumPartitions", "Count"], [-1, 0, 1, 2, 3]),
    **dict.fromkeys(["Replicas", "BrokerIds", "BrokerId", "ReplicaId"], [1, -1, 99]),
    **dict.fromkeys(["MaxBytes", "MinBytes", "PartitionMaxBytes"], [0, 1, 1 << 20]),
}


class Generator:
    """Makes a random request. A field's name selects its values, so that waits are short and names belong to the run."""

    def __init__(self, r, api, seed, unique_name):
        self.r, self.api, self.random, self.unique = r, api, random.Random(seed), unique_name

    def struct(self, fields, parent=""):
        return {field.name: self.field(field, parent) for field in fields}

    def field(self, field, parent):
        if field.nullable and self.random.random() < 0.12:
            return None
        if field.kind == "struct":
            return self.struct(field.fields, field.name)
        if field.kind == "[]":
            return [self.struct(field.fields, field.name) for _ in range(self.random.choice([0, 1, 1, 2]))]
        if self.random.random() < 0.01 and field.kind in ("string", "bytes"):
            return None  # also where the schema forbids it
        if field.kind.startswith("[]"):
            item = field._replace(kind=field.kind[2:], nullable=False)
            return [self.field(item, parent) for _ in range(self.random.choice([0, 1, 1, 1, 2]))]
        if field.kind == "bool":
            return self.random.random() < 0.5
        return self.random.choice(self.candidates(field.name, field.kind, parent))

    def candidates(self, name, kind, parent):
        if kind == "string":
            return self.strings(name, parent)
        if kind == "uuid":
            return [TID(self.r.n("r0")), TID(self.r.n("r1")), NOID, ZERO] if "Topic" in name else [ZERO, NOID]
        others = {"bytes": [b"", b"\0", b"abc", bytes(range(40))], "records": RECORDS, "float64": [1e9, 1e8]}
        return others.get(kind) or self.integers(name, kind)

    def strings(self, name, parent):
        r, unique = self.r, self.unique
        if "Topic" in name or name == "ResourceName" or name == "Name" and "Topic" in parent:
            return [r.n("r0"), r.n("r1"), r.n("r0"), r.n("nope"), "", "bad name " + r.token]
        if name in ("Key", "CoordinatorKeys") or name.startswith("Group"):
            return [unique, unique, r.n("rg"), ""]
        if "TransactionalId" in name:
            return [unique, r.n("nope"), ""]
        if "Principal" in name or "Owner" in name:
            return ["User:" + r.token, r.token, ""]
        if name in ("Name", "User", "Match", "EntityName"):
            return [unique, r.n("r0"), ""]
        if "Regex" in name or "Pattern" in name:
            return [r.token + ".*", "(", ""]
        return STRINGS.get(name, ["", "range", "consumer", unique])

    def integers(self, name, kind):
        if name in INTEGERS:
            return INTEGERS[name]
        if name == "ResourceType":
            return [0, 2, 2, 3, 32, 77] if "Config" in self.api else [0, 1, 2, 3, 5, 6, 7, 99]
        if kind in ("int8", "int16"):
            return [0, 1, 2, 3, -1, 9]
        if kind == "uint16":
            return [0, 9092]
        if name == "Index" or "Partition" in name and kind == "int32":
            return [0, 0, 1, 9, -1]
        if name.endswith("Ms") and "Duration" not in name:
            return [0, 100, 500]
        return [0, 1, -1, 2, 5, 2147483647 if kind == "int32" else 1 << 40]


def truncate(fraction, payload, header_size):
    return payload[:header_size + int((len(payload) - header_size) * fraction)]


def flip_bit(r, rng, payload, header_size):
    """Flips one bit of the body, but not in the run's token or in a topic ID, which may differ between the brokers."""
    if len(payload) == header_size:
        return payload
    varying = [r.token.encode(), *map(bytes.fromhex, r.t.ids.values())]
    spared = {i + j for x in varying for i in range(len(payload)) if payload.startswith(x, i) for j in range(len(x))}
    while (at := rng.randrange(header_size, len(payload))) in spared:
        pass
    return payload[:at] + bytes([payload[at] ^ 1 << rng.randrange(8)]) + payload[at + 1:]


def fuzz_version(r, api, v, count):
    prefix, seed = f"{api.name}.v{v}", f"{r.seed} {api.name} {v}"
    send = functools.partial(r.do, api.name, v, timeout=3, tries=1)

    def body(number, *name):
        return Generator(r, api.name, f"{seed} {number}", r.n(*name)).struct(api.request.fields(v))
    if r.case(f"{prefix} default body"):
        send({})
    if r.case(f"{prefix} unknown tag") and api.request.flexible(v):
        send({"_tags": [(9999, b"later")]})
    if api.name == "DeleteTopics":  # the cases that follow need the topics
        return
    if r.case(f"{prefix} random"):
        for i in range(count):
            send(body(i, "u", api.key, v, i))
    if r.case(f"{prefix} cut short"):
        rng = random.Random(f"{seed} cut")
        for _ in range(3):
            send(body(0, "w", api.key, v), mutate=functools.partial(truncate, rng.random()))
    if r.case(f"{prefix} bytes too many"):
        send({}, mutate=lambda payload, _: payload + b"\0\0\0")
    if api.name in FLIPPED and r.case(f"{prefix} flipped bits"):
        for i in range(6):
            send(body(1, "z", api.key, v), mutate=functools.partial(flip_bit, r, random.Random(f"{seed} flip {i}")))


def fuzz(r, count):
    """count is the number of random requests for each API and version."""
    r.case("Random setup")
    r.fuzzing = True
    for topic in r.n("r0"), r.n("r1"):
        r.topic(topic, 2)
        r.do("Produce", 9, pr(topic, batch(REC)), quiet=True)
    for _, api in sorted(messages.BY_KEY.items()):
        if api.name not in EXCLUDED:
            for v in api.stable_versions:
                fuzz_version(r, api, v, count)
