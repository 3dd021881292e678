"""What somebody hears who has no right, each single one, some, or all: each API, at each version, for a caller of another address than the node's own.

Both are User:ANONYMOUS, so ACLs tell them apart by host: the node, and who prepares things here, come from 127.0.0.1 and may do everything."""
import contextlib, re, time
import differ, messages
from batches import batch
from differ import TID
from scenarios import REC, vs

HOST = "127.0.0.2"
PATIENCE = 20000    # ms: a busy machine is no difference
TOPIC, GROUP, CLUSTER, TXN = 2, 3, 4, 5
ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT = 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12
KINDS = {TOPIC: "topic", GROUP: "group", CLUSTER: "cluster", TXN: "transactional id"}
OPS = {ALL: "all", READ: "read", WRITE: "write", CREATE: "create", DELETE: "delete", ALTER: "alter", DESCRIBE: "describe", ACTION: "cluster action",
       DESCRIBE_CONFIGS: "describe configs", ALTER_CONFIGS: "alter configs", IDEMPOTENT: "idempotent write"}
SINGLE = [(k, o) for k, ops in ((TOPIC, (READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS)),
                                (GROUP, (READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS)), (TXN, (WRITE, DESCRIBE)),
                                (CLUSTER, (CREATE, DELETE, ALTER, DESCRIBE, ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT))) for o in ops]
SETS = [[]] + [[x] for x in SINGLE] + [[(GROUP, READ), (TOPIC, READ)], [(GROUP, DESCRIBE), (TOPIC, DESCRIBE)], [(GROUP, DELETE), (TOPIC, READ)], [(TXN, WRITE), (GROUP, READ)],
                                       [(TXN, WRITE), (TOPIC, WRITE)], [(TXN, WRITE), (GROUP, READ), (TOPIC, READ)], [(TOPIC, CREATE), (TOPIC, DESCRIBE)],
                                       [(k, ALL) for k in KINDS]]

# What changes things comes last, the more it takes away the later.
APIS = ["Metadata", "DescribeCluster", "DescribeTopicPartitions", "FindCoordinator", "ListGroups", "DescribeGroups", "ConsumerGroupDescribe", "ListTransactions", "DescribeTransactions",
        "DescribeProducers", "DescribeConfigs", "ListConfigResources", "DescribeClientQuotas", "DescribeUserScramCredentials", "DescribeAcls", "DescribeLogDirs", "DescribeQuorum",
        "ListPartitionReassignments", "ListOffsets", "OffsetForLeaderEpoch", "Fetch", "OffsetFetch", "Heartbeat", "SyncGroup", "LeaveGroup", "JoinGroup", "ConsumerGroupHeartbeat",
        "InitProducerId", "AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn", "WriteTxnMarkers", "Produce", "OffsetCommit", "AlterReplicaLogDirs", "ElectLeaders",
        "AlterPartitionReassignments", "UpdateFeatures", "UnregisterBroker", "UnregisterController", "AddRaftVoter", "RemoveRaftVoter", "AlterConfigs", "IncrementalAlterConfigs", "CreateTopics", "CreatePartitions", "CreateAcls", "DeleteAcls",
        "AlterUserScramCredentials", "AlterClientQuotas", "OffsetDelete", "DeleteGroups", "DeleteRecords", "DeleteTopics"]
# Asked of the controller itself (its port is the broker's next one), by who has no CLUSTER_ACTION.
CONTROLLERS = ["DescribeCluster", "DescribeQuorum", "DescribeConfigs", "ListPartitionReassignments", "Fetch", "Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "FetchSnapshot", "AlterPartition",
               "BrokerRegistration", "BrokerHeartbeat", "AllocateProducerIds", "ControllerRegistration", "AssignReplicasToDirs", "Envelope", "AddRaftVoter", "RemoveRaftVoter", "UpdateRaftVoter",
               "UnregisterBroker", "UnregisterController", "ElectLeaders", "CreateTopics", "IncrementalAlterConfigs", "AlterClientQuotas"]
NUMBERS = {"Acks": -1, "TimeoutMs": PATIENCE, "ResourceType": 2, "SessionTimeoutMs": 1000, "RebalanceTimeoutMs": 1000, "TransactionTimeoutMs": 60000, "ReplicationFactor": 1, "NumPartitions": 1,
           "Count": 2, "MaxBytes": 100000, "PartitionMaxBytes": 100000, "CurrentLeaderEpoch": -1, "LastFetchedEpoch": -1, "SessionEpoch": -1, "Timestamp": -1, "ResponsePartitionLimit": 100,
           "ProducerId": -1, "ProducerEpoch": -1, "CommittedOffset": 3, "CommittedLeaderEpoch": -1, "GenerationIdOrMemberEpoch": -1, "GenerationId": -1, "BrokerId": 999}


class Target(differ.Target):
    source = HOST


@contextlib.contextmanager
def by(r, target):
    before, r.t = r.t, target
    try:
        yield
    finally:
        r.t = before


def acl(kind, name, op, host, pattern=3):
    return {"ResourceType": kind, "ResourceName": name, "ResourcePatternType": pattern, "Principal": "User:ANONYMOUS", "Host": host, "Operation": op, "PermissionType": 3}


def allow(r, rights):
    """Takes away what the caller has and gives this."""
    r.do("DeleteAcls", 3, {"Filters": [{"ResourceTypeFilter": 1, "ResourceNameFilter": None, "PatternTypeFilter": 1, "PrincipalFilter": None, "HostFilter": HOST, "Operation": 1, "PermissionType": 1}]}, quiet=True)
    if rights:
        r.do("CreateAcls", 3, {"Creations": [acl(k, "kafka-cluster" if k == CLUSTER else r.token, o, HOST, 3 if k == CLUSTER else 4) for k, o in rights]}, quiet=True)


def filled(api, fields, names, topic):
    """A request by its schema: a field's name says what belongs there."""
    out = {}
    named = any(f.name == "Name" for f in fields)
    for f in fields:
        n, t = f.name, f.kind
        if f.tag is not None or n in ("Assignments", "Configs", "ForgottenTopicsData", "Cursor", "TopicPartitions") and api != "ElectLeaders":
            continue
        if n in names and t in ("string", "[]string"):
            out[n] = [names[n]] if t == "[]string" else names[n]
        elif t == "[]int32" and "Partition" in n:
            out[n] = [0]
        elif t == "uuid" and n == "TopicId" and not named:
            out[n] = TID(topic)
        elif t == "records":
            out[n] = batch(REC)
        elif n in NUMBERS and t.startswith("int"):
            out[n] = NUMBERS[n]
        elif n.startswith("Include"):
            out[n] = True
        elif t == "[]":
            out[n] = [filled(api, f.fields, names, topic)]
        elif t == "struct":
            out[n] = filled(api, f.fields, names, topic)
    return out


def bodies(r, api, v, topic, group, txn, fresh):
    """The ways to ask: name -> body."""
    one = {"Name": topic, "Topic": topic, "TopicName": topic, "TopicNames": topic, "ResourceName": topic, "SubscribedTopicNames": topic, "GroupId": group, "Groups": group, "GroupIds": group, "GroupsNames": group,
           "Key": group, "CoordinatorKeys": group, "TransactionalId": txn, "TransactionalIds": txn, "V3AndBelowTransactionalId": txn, "ProtocolType": "consumer", "ProtocolName": "range", "MemberId": ""}
    make = lambda **k: filled(api, messages.BY_NAME[api].request.fields(v), {**one, **k}, topic)
    nope = r.n("nope")
    change = lambda kind, name: {"Resources": [{"ResourceType": kind, "ResourceName": name, "Configs": [{"Name": "retention.ms" if kind == 2 else "log.cleaner.threads", "ConfigOperation": 0, "Value": "1"}]}], "ValidateOnly": True}
    describe = lambda kind, name: {"Resources": [{"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": ["retention.ms", "num.partitions"]}]}
    if api == "Metadata":
        ops = {"AllowAutoTopicCreation": False, "IncludeClusterAuthorizedOperations": True, "IncludeTopicAuthorizedOperations": True}
        t = lambda n, i="0" * 32: [{"Name": n, "TopicId": i}]
        return {"": {**ops, "Topics": t(topic)}, **({"unknown": {**ops, "Topics": t(nope)}} if v >= 4 else {}), **({"all": {**ops, "Topics": None}} if v else {}),  # before 4 it would be made
                **({"by id": {**ops, "Topics": t(None, TID(topic))}, "by an unknown id": {**ops, "Topics": t(None, "ab" * 16)}} if v >= 12 else {}),
                **({"made": {**ops, "AllowAutoTopicCreation": True, "Topics": t(fresh)}} if v == 13 else {})}
    if api == "DescribeTopicPartitions":
        return {"": make(), "all": {"Topics": [], "ResponsePartitionLimit": 1000}, "unknown": make(Name=nope)}
    if api == "FindCoordinator":
        return {"": make(), **({"of a transactional id": make(Key=txn, CoordinatorKeys=txn, KeyType=1)} if v else {})}
    if api in ("DescribeGroups", "ListOffsets", "OffsetForLeaderEpoch", "DescribeProducers", "DeleteRecords", "OffsetDelete", "DeleteGroups", "CreatePartitions"):
        return {"": make(), "unknown": make(Name=nope, Topic=nope, Groups=nope, GroupsNames=nope)}
    if api == "OffsetFetch":
        return {"": make(), **({"all": {"GroupId": group, "Topics": None, "Groups": [{"GroupId": group, "Topics": None}]}} if v >= 2 else {})}
    if api == "Fetch":
        return {"": make(), "as a replica": {**make(), "ReplicaId": 1, "ReplicaState": {"ReplicaId": 1, "ReplicaEpoch": -1}}}
    if api == "InitProducerId":
        return {"": make(), "without an id": make(TransactionalId=None)}
    if api == "DescribeConfigs":
        return {"": describe(2, topic), "unknown": describe(2, nope), "broker": describe(4, "1"), "group": describe(32, group), "metrics": describe(16, r.n("m")), "logger": describe(8, "")}
    if api in ("AlterConfigs", "IncrementalAlterConfigs"):
        return {"": change(2, topic), "unknown": change(2, nope), "broker": change(4, "1"), "group": change(32, group), "metrics": change(16, r.n("m")), "logger": change(8, "1")}
    if api == "DescribeClientQuotas":
        return {"": {"Components": [{"EntityType": "user", "MatchType": 2, "Match": None}], "Strict": False}}
    if api == "AlterClientQuotas":
        quota = lambda **who: {"Entity": [{"EntityType": k, "EntityName": n} for k, n in who.items()], "Ops": [{"Key": "producer_byte_rate", "Value": 1e6, "Remove": False}]}
        return {"": {"Entries": [quota(user=r.n("u"))], "ValidateOnly": True}, "good and bad": {"Entries": [quota(user=r.n("u")), quota(cat="x")], "ValidateOnly": True}, "of nobody": {"Entries": [], "ValidateOnly": True}}
    if api == "DescribeUserScramCredentials":
        return {"": {"Users": [{"Name": r.n("u")}]}}
    if api == "AlterUserScramCredentials":
        return {"": {"Deletions": [{"Name": r.n("u"), "Mechanism": 1}], "Upsertions": []}}
    if api == "UpdateFeatures":
        return {"": {"TimeoutMs": PATIENCE, "FeatureUpdates": [{"Feature": "no.such", "MaxVersionLevel": 1, "UpgradeType": 1}], "ValidateOnly": True}}
    if api == "ConsumerGroupHeartbeat":
        return {"": {"GroupId": fresh + "-c", "MemberId": "AAAAAAAAAAAAAAAAAAAAAQ", "MemberEpoch": 0, "RebalanceTimeoutMs": 1000, "SubscribedTopicNames": [topic], "TopicPartitions": []}}
    if api == "JoinGroup":
        return {"": {**make(GroupId=fresh), "Protocols": [{"Name": "range", "Metadata": b""}]}}
    if api == "CreateTopics":
        t = {"NumPartitions": 1, "ReplicationFactor": 1}
        return {"": {"Topics": [{"Name": fresh, **t}], "TimeoutMs": PATIENCE}, "there already": {"Topics": [{"Name": topic, **t}], "TimeoutMs": PATIENCE}, "twice": {"Topics": [{"Name": fresh, **t}] * 2, "TimeoutMs": PATIENCE}}
    if api == "CreateAcls":
        return {"": {"Creations": [acl(TOPIC, r.n("acl"), READ, "10.0.0.1")]}}
    if api in ("DeleteAcls", "DescribeAcls"):
        f = {"ResourceTypeFilter": 2, "ResourceNameFilter": r.n("acl"), "PatternTypeFilter": 3, "PrincipalFilter": None, "HostFilter": None, "Operation": 1, "PermissionType": 1}
        return {"": f if api == "DescribeAcls" else {"Filters": [f]}}
    if api == "DeleteTopics":
        return {"unknown": make(Name=nope, TopicNames=nope), **({"by an unknown id": {"Topics": [{"Name": None, "TopicId": "ab" * 16}], "TimeoutMs": PATIENCE}} if v >= 6 else {}),
                "": {"Topics": [{"Name": None, "TopicId": TID(topic)}], "TimeoutMs": PATIENCE} if v >= 6 else make()}
    if api == "WriteTxnMarkers":
        return {"": {"Markers": [{"ProducerId": 987654, "ProducerEpoch": 0, "TransactionResult": False, "Topics": [{"Name": topic, "PartitionIndexes": [0]}], "CoordinatorEpoch": 0}]}}
    if api == "AddPartitionsToTxn" and v >= 4:
        return {"": {"Transactions": [{"TransactionalId": txn, "ProducerId": 987654, "ProducerEpoch": 0, "VerifyOnly": True, "Topics": [{"Name": topic, "Partitions": [0]}]}]}}
    return {"": make()}


def prepare(r, topic, group, txn):
    """The group keeps an offset when its topic is deleted, so that it stays."""
    r.topic(topic), r.topic(r.n("kept"))
    r.do("OffsetCommit", 8, {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": [
        {"Name": t, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 3, "CommittedMetadata": ""}]} for t in (topic, r.n("kept"))]}, quiet=True, until=lambda x: not any(differ.errors(x)))
    r.do("InitProducerId", 4, {"TransactionalId": txn, "TransactionTimeoutMs": 60000, "ProducerId": -1, "ProducerEpoch": -1}, quiet=True, until=lambda x: x["ErrorCode"] == 0)


def target(r, step):
    t = Target(f"{r.t.addr[0]}:{r.t.addr[1] + step}")
    t.ids, t.vars = r.t.ids, r.t.vars
    return t


def rights(r):
    caller, controller = target(r, 0), target(r, 1)
    # All at once: a single one of these would shut the node out of its own cluster.
    r.do("CreateAcls", 3, {"Creations": [acl(k, "kafka-cluster" if k == CLUSTER else "*", ALL, "127.0.0.1") for k in (*KINDS, 6, 7)]}, quiet=True)
    for kind in (0, 1):
        r.do("FindCoordinator", 4, {"KeyType": kind, "CoordinatorKeys": [r.token]}, quiet=True)
    run = r.token
    for i, given in enumerate(SETS):
        label = " and ".join(f"{OPS[o]} {KINDS[k]}" for k, o in given) or "nothing"
        if r.only and not re.search(r.only, "rights X.v0, with " + label):
            continue
        r.token = f"{run}s{i:02}"   # listings are of this set alone
        topic, group, txn = r.n("t"), r.n("g"), r.n("x")
        prepare(r, topic, group, txn)
        allow(r, given)
        for api in APIS:
            for v in vs(api):
                for name, body in bodies(r, api, v, topic, group, txn, r.n("j", api, v)).items():
                    if r.case(f"rights {api}.v{v}{name and ' ' + name}, with {label}"):
                        with by(r, caller):
                            r.do(api, v, body, tries=1, timeout=PATIENCE / 1000, settle=False)
                        time.sleep(1 if name == "made" else 0)      # the next one lists it, or not
        for api in CONTROLLERS if given in ([], [(CLUSTER, ALTER)], [(CLUSTER, DESCRIBE)]) else []:
            for v in vs(api):
                for name, body in bodies(r, api, v, topic, group, txn, r.n("i", api, v)).items():
                    if r.case(f"rights of a controller {api}.v{v}{name and ' ' + name}, with {label}"):
                        with by(r, controller):
                            r.do(api, v, body, tries=1, timeout=PATIENCE / 1000, settle=False)
        allow(r, [])
    r.token = run


SCENARIOS = [rights]
