"""The same requests get the same responses from Apache Kafka and from rookery, except for the cases in ./expected.

The requests are those of the scenarios in this folder. Those of scenarios.py and fuzz.py are restricted to APIS.
Options for --set:

    record=FILE      Kafka's responses, with an absolute path. If the file does not exist, Kafka runs and they are saved there
    parts='A B'      only these scenarios
    only=REGEX       only these cases
    configs='K=V'    for both servers
    wording=1        prints the error messages that differ
"""
import gzip
import json
import os
import re
import sys
import time
import traceback
import zlib
from pathlib import Path

import pytest

import acls
import consumer
import differ
import fuzz
import groups
import loggers
import logins
import messages
import ours
import queues
import quotas
import rights
import scenarios
import share
import streams
import transactions
from system_fixtures import ONE_NODE

HERE = Path(__file__).parent

APIS = ["Produce", "Fetch", "ListOffsets", "Metadata", "ApiVersions", "CreateTopics", "DeleteTopics", "DeleteRecords", "InitProducerId",
        "OffsetForLeaderEpoch", "DescribeConfigs", "AlterConfigs", "DescribeLogDirs", "CreatePartitions", "IncrementalAlterConfigs",
        "DescribeClientQuotas", "AlterClientQuotas", "DescribeQuorum", "DescribeCluster", "DescribeProducers", "ListConfigResources", "DescribeTopicPartitions",
        "FindCoordinator", "JoinGroup", "SyncGroup", "Heartbeat", "LeaveGroup", "OffsetCommit", "OffsetFetch", "OffsetDelete", "DescribeGroups", "ListGroups", "DeleteGroups", "ConsumerGroupHeartbeat", "ConsumerGroupDescribe",
        "StreamsGroupHeartbeat", "StreamsGroupDescribe", "StreamsGroupTopologyDescriptionUpdate",
        "AddPartitionsToTxn", "AddOffsetsToTxn", "EndTxn", "WriteTxnMarkers", "TxnOffsetCommit", "DescribeTransactions", "ListTransactions",
        "AlterUserScramCredentials", "DescribeUserScramCredentials", "DescribeAcls", "CreateAcls", "DeleteAcls",
        "SaslHandshake", "SaslAuthenticate", "CreateDelegationToken", "RenewDelegationToken", "ExpireDelegationToken", "DescribeDelegationToken"] + share.APIS
OWN_CONFIGS = {"write.caching", "log.write.caching"}
KEYS = {messages.BY_NAME[x].key for x in APIS}
OURS = re.compile(r"^(%s)\.|^(ours|groups|consumer|streams|share|transactions|acls|quotas|rights|loggers|Random setup|Fetch setup)" % "|".join(APIS))


def ask(run, parts, count):
    whole = True
    # Groups first: they begin before __consumer_offsets is there, and create_topics makes it with one partition,
    # after which Kafka finds no coordinator for most groups. Then transactions, before there is a __transaction_state.
    known = {f.__name__: f for f in share.FIRST + groups.SCENARIOS + consumer.SCENARIOS + transactions.SCENARIOS + streams.SCENARIOS + share.SCENARIOS + queues.SCENARIOS + scenarios.SCENARIOS + ours.SCENARIOS + logins.SCENARIOS + acls.SCENARIOS + quotas.SCENARIOS}
    alone = {f.__name__: f for f in rights.SCENARIOS + streams.ALONE + share.ALONE + loggers.ALONE}      # of a broker where ANONYMOUS is no super user: see test_rights
    for name in parts or list(known) + ["random"]:
        began = time.time()
        try:
            fuzz.fuzz(run, count) if name == "random" else {**known, **alone}[name](run)
        except Exception as e:      # a broker may answer anything: the part ends, its later cases count as failed
            whole = False
            traceback.print_exc()
            run.results.setdefault(run.name or name, []).append({"outcome": f"harness stopped: {type(e).__name__}: {e}"})
        print(f"# {name}: {time.time() - began:.0f} s", file=sys.stderr, flush=True)
    return json.loads(json.dumps({k: v for k, v in run.results.items() if v})), whole


def expected(path):
    """Lines 'REGEX  # reason': cases that differ on purpose; doc/reference/differences.md has those that users meet."""
    out = []
    for line in open(path) if path else []:
        rule, _, why = line.partition("  #")
        if rule.strip() and not rule.startswith("#"):
            out.append((re.compile(rule.strip()), why.strip()))
    return out


def decoded(x):
    """Bytes that are no UTF-8 come back from rookery as they were sent, from Kafka as replacement characters."""
    if isinstance(x, dict):
        return {k: decoded(v) for k, v in x.items()}
    return [decoded(v) for v in x] if isinstance(x, list) else re.sub(r"\\x[89a-f][0-9a-f]", "\ufffd", x) if isinstance(x, str) else x


FOLDS = {"Produce": ("Responses", "PartitionResponses", "Index"), "OffsetCommit": ("Topics", "Partitions", "PartitionIndex"),
         "TxnOffsetCommit": ("Topics", "Partitions", "PartitionIndex"), "AddPartitionsToTxn": ("ResultsByTopicV3AndBelow", "ResultsByPartition", "PartitionIndex"),
         "AddPartitionsToTxn transaction": ("TopicResults", "ResultsByPartition", "PartitionIndex"), "Fetch": ("Responses", "Partitions", "PartitionIndex")}


def fold(api, body):
    """A random request names a topic twice, a partition twice, a topic without partitions. Kafka answers out of maps; that a
    client cannot tell from its request's order does not matter: one entry a topic, a partition once, none that is empty."""
    topics, parts, index = FOLDS[api]
    for one in body.get("ResultsByTransaction") or []:
        fold("AddPartitionsToTxn transaction", one)
    merged = {}
    for t in body.get(topics) or []:
        name = t.get("Name", t.get("Topic", t.get("TopicId")))
        into = merged.setdefault(name, {**t, parts: {}})[parts]
        for x in t[parts] or []:
            into[x[index]] = x
    if topics in body:
        body[topics] = [{**t, parts: sorted(t[parts].values(), key=lambda x: x[index])} for _, t in sorted(merged.items()) if t[parts]]


def comparable(case, answers):
    """Of what ApiVersions lists only these APIs are compared. Configs that only rookery has are left out."""
    by_chance = case.endswith((" random", " flipped bits"))
    answers = decoded(answers) if by_chance else answers
    for a in answers if isinstance(answers, list) else []:
        if by_chance and case.partition(".")[0] in FOLDS and isinstance(a, dict) and a.get("body"):
            fold(case.partition(".")[0], a["body"])
        body = a.get("body") if isinstance(a, dict) else None
        if body and case.startswith("Metadata.") and by_chance:
            # made by a request before; when it is there is chance in Kafka
            body["Topics"] = [t for t in body.get("Topics") or [] if t["Name"] != "<run>-nope"]
        if body and body.get("Status"):     # words for people, as error messages
            body["Status"] = sorted(s["StatusCode"] if isinstance(s, dict) else s for s in body["Status"])
        if body and "StreamsGroupHeartbeat." in case and body["ErrorCode"] == -1:     # Kafka has no words then
            body["ErrorMessage"] = None
        if body and "ApiKeys" in body:
            body["ApiKeys"] = [k for k in body["ApiKeys"] if k["ApiKey"] in KEYS]
        for result in (body or {}).get("Results") or (body or {}).get("Topics") or []:
            if isinstance(result, dict) and result.get("Configs"):
                result["Configs"] = [c for c in result["Configs"] if c["Name"] not in OWN_CONFIGS]
    return answers


def unserved(case):
    """The case tells the versions of an API that is not in the table."""
    head, dot, name = case.rpartition(".")
    return head == "ApiVersions.range" and name not in APIS


def words(golden, run, wanted, show):
    pairs = [(k, x, y) for k in wanted for x, y in zip(golden["messages"].get(k, []), run.messages.get(k, []))]
    odd = [p for p in pairs if p[1] != p[2]]
    for k, x, y in odd if show else []:
        print(f"WORDS {k}\n     wanted {x[:300]}\n     got    {y[:300]}")
    print(f"# error messages worded alike: {len(pairs) - len(odd)} of {len(pairs)}")


def compare(check, golden, run, got, parts, only, wording):
    rules = expected(HERE / "expected")
    wanted = {k: v for k, v in golden["results"].items() if OURS.search(k) and not unserved(k) and (not parts or k in run.results) and re.search(only, k)}
    assert wanted, "no case was selected"
    for k, want in wanted.items():
        want, have = comparable(k, want), comparable(k, got.get(k, "not asked"))
        why = next((w for r, w in rules if r.search(k)), None)
        if have == want:
            check.ok(k)
        elif why is not None:
            print(f"# {k}: differs on purpose ({why})")
        else:
            check.no(k + "".join(f"\n     {d[0]}: wanted {str(d[1])[:200]}, got {str(d[2])[:200]}" for d in differ.differences(want, have)[:3]))
    words(golden, run, wanted, wording)


@pytest.fixture
def both(kafka_libs, start_cluster, check):
    """Runs Kafka, unless its responses are recorded, and then rookery with the same configs."""
    def both(record, parts, only, configs, wording, seed="1", count=4):
        def responses(kind, golden):
            def prepare(cluster):
                cluster.lines = [(HERE / "broker.properties").read_text(), *configs.split(), *ONE_NODE, "broker.rack=RACK1",
                                 "default.replication.factor=1", *["rookery.unprotected=true"] * (kind == "rookery")]
            cluster = start_cluster([kind], prepare, flat=True, port=21870 if kind == "kafka" else 21860)
            run = differ.Run(cluster.bootstrap(), f"q{zlib.crc32(seed.encode()) & 0xfffffff:07x}", golden, only or OURS.pattern, seed)
            return run, *ask(run, parts.split(), count), cluster[1].term()

        if not os.path.exists(record):
            os.environ.setdefault("KAFKA_BROKER_HEAP", "-Xmx512m")
            run, got, whole, _ = responses("kafka", None)
            assert whole, "a scenario did not finish with Kafka"
            with gzip.open(record, "wt") as f:
                json.dump({"results": got, "messages": run.messages}, f, sort_keys=True)
        with gzip.open(record, "rt") as f:
            golden = json.load(f)
        run, got, whole, status = responses("rookery", golden["results"])
        check("every scenario finishes", whole)
        check.equal("a clean stop", status, 0)
        compare(check, golden, run, got, parts, only, wording)
    return both


@pytest.mark.time_limit(4800)
def test_responses(both, record="kafka.json.gz", parts="", only="", configs="", wording=0, seed="1", count=4):
    both(record, parts, only, configs, wording, seed, count)


@pytest.mark.time_limit(2400)
def test_rights(both, record=f"{HERE}/rights.kafka.json.gz", parts="rights streams_rights share_rights", only="", wording=0):
    """Every API and version, with no ACL, each single one, and combinations. Recording Kafka takes a quarter of an hour."""
    both(record, parts, only, "super.users=User:nobody", wording)


def test_loggers(both, record=f"{HERE}/loggers.kafka.json.gz", parts="loggers logger_rights", only="", wording=0):
    both(record, parts, only, "super.users=User:nobody", wording)
