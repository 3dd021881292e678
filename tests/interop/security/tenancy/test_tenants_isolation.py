"""Each of two tenants works in its own names and is denied the other's.

The step java_clients makes the records and groups that the later ones use. Clients stop at a denied Metadata or
FindCoordinator request; the console's requests reach the leaders and coordinators themselves.
"""
import pytest
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer, TopicCollection
from confluent_kafka.admin import AdminClient, ConfigResource, NewPartitions, NewTopic

from tenants_console import check_console, check_sessions
from tenants_lib import (CLUSTER_DENIED, GROUP_DENIED, TOPIC_DENIED, TRANSACTION_DENIED, create, error_of, expect, must, run,
                         send, settings, two_tenants)
from waiting import until

SIDES = [("alice", "shop", "bank"), ("carol", "bank", "shop")]
GROUP_CALLS = {"classic": "describeClassic groupConfigs fetchOffsets transactOffsets alterOffsets deleteOffsets",
               "consumer": "describeConsumer deleteGroups", "streamsApp": "describeStreams",
               "share": "describeShare fetchShareOffsets alterShareOffsets deleteShareOffsets"}
CLUSTER_CALLS = """describeAcls createAcls deleteAcls describeQuotas alterQuotas describeUsers alterUsers describeLogDirs alterLogDirs
    brokerConfigs clusterConfigs alterTenant listConfigResources electLeaders reassign listReassignments describeQuorum removeVoter
    unregisterBroker updateFeatures abortTransaction"""


def works(java, check, command, result=""):
    expect(check, f"Java: {command} works", (got := java(command)).startswith(f"ok {result}".strip()), got)


def denied(java, check, command, *resources):
    expect(check, f"Java: {command} is denied", (got := java(command)).startswith(tuple(r + "AuthorizationException" for r in resources)), got)


def java_clients(cluster, java, check):
    for user, own, other in SIDES:
        must(f"configs --alter --entity-type groups --entity-name {own}.share --add-config share.auto.offset.reset=earliest")
        works(java, check, f"{user} produce {own}.t hello")
        works(java, check, f"{user} transact {own}.t {own}.tx")
        for kind in "classic", "consumer", "share":
            works(java, check, f"{user} {kind} {own}.t {own}.{kind}", "hello")
        for app in "classicApp", "streamsApp":
            create(cluster, f"{own}.{app}-out")
            works(java, check, f"{user} {app} {own}.t {own}.{app}", "hello=1")
            internal = {f"{own}.{app}-words-repartition", f"{own}.{app}-counts-changelog"}
            check.equal("its internal topics are the tenant's", internal & set(must("topics --list", user).split()), internal)
    for user, own, other in SIDES:
        denied(java, check, f"{user} produce {other}.t hello", "Topic")
        denied(java, check, f"{user} transact {other}.t {own}.tx", "Topic")
        denied(java, check, f"{user} transact {own}.t {other}.tx", "TransactionalId")
        for kind in "classic", "consumer", "share", "streamsApp":
            denied(java, check, f"{user} {kind} {other}.t {own}.{kind}2", "Topic")
            # An application ID also names the internal topics, and either denial can arrive first.
            denied(java, check, f"{user} {kind} {own}.t {other}.{kind}", "Group", *["Topic"] * (kind == "streamsApp"))
        for kind in "classicRegex", "consumerRegex":
            works(java, check, f"{user} {kind} .*[.]t {own}.{kind}", f"[{own}.t-0]")


def console(check):
    for side in SIDES:
        check_console(check, *side)
    check_sessions(check, "alice", "carol")


def consume(user, protocol, group, topic):
    """The error code, or the first value and the assigned topics."""
    c = Consumer(settings(user, group_id=group, group_protocol=protocol, auto_offset_reset="earliest"))
    try:
        c.subscribe([topic])
        record = c.poll(60)
        return record.error().code() if record.error() else (record.value(), [p.topic for p in c.assignment()])
    finally:
        c.close()


def transact(user, tenant):
    p = Producer(settings(user, transactional_id=tenant + ".tx"))
    p.init_transactions(60)
    p.begin_transaction()
    p.produce(tenant + ".t", b"hello")
    p.commit_transaction(60)


def librdkafka(check):
    """Left to Java: a denied list_offsets hides its code, and a denied describe_user_scram_credentials aborts this client."""
    for user, own, other in SIDES:
        p, a = Producer(settings(user)), AdminClient(settings(user))
        check.equal(f"librdkafka, {user}: produce", [send(p, t + ".t", b"hello") for t in (own, other)], [0, TOPIC_DENIED])
        for protocol in "classic", "consumer":
            check.equal(f"librdkafka, {user}: a {protocol} group by regex, with the other's topic, and with the other's name",
                  [consume(user, protocol, f"{tenant}.rd-{protocol}", topic) for tenant, topic in (
                      (own, "^.*[.]t$"), (own, other + ".t"), (other, own + ".t"))], [(b"hello", [own + ".t"]), TOPIC_DENIED, GROUP_DENIED])
        for what, code, call in [
                ("a transaction", TRANSACTION_DENIED, lambda t: transact(user, t)),
                ("create a topic", TOPIC_DENIED, lambda t: a.create_topics([NewTopic(t + ".rd", 1)])),
                ("add partitions", TOPIC_DENIED, lambda t: a.create_partitions([NewPartitions(t + ".rd", 2)])),
                ("delete a topic", TOPIC_DENIED, lambda t: a.delete_topics([t + ".rd"])),
                ("describe a topic", TOPIC_DENIED, lambda t: a.describe_topics(TopicCollection([t + ".t"]))),
                ("read configs", TOPIC_DENIED, lambda t: a.describe_configs([ConfigResource("topic", t + ".t")])),
                ("replace configs", TOPIC_DENIED, lambda t: a.alter_configs([ConfigResource("topic", t + ".t", {"retention.ms": "-1"})])),
                ("describe a group", GROUP_DENIED, lambda t: a.describe_consumer_groups([t + ".classic"])),
                ("fetch offsets", GROUP_DENIED, lambda t: a.list_consumer_group_offsets([ConsumerGroupTopicPartitions(t + ".classic")])),
                ("delete a group", GROUP_DENIED, lambda t: a.delete_consumer_groups([t + ".rd-classic"]))]:
            check.equal(f"librdkafka, {user}: {what} only in {own}", [error_of(lambda: call(t)) for t in (own, other)], [0, code])
        for what, names in ("topics", a.list_topics(timeout=60).topics), ("groups", [g.group_id for g in a.list_consumer_groups().result().valid]):
            check.equal(f"librdkafka, {user}: lists only its {what}", {name.split(".")[0] for name in names}, {own})
        check.equal(f"librdkafka, {user}: broker configs are denied", error_of(lambda: a.describe_configs([ConfigResource("broker", "1")])), CLUSTER_DENIED)


def java_admin(java, check):
    """The other tenant's member tries each call first, and then the owner."""
    for (owner, own, other), (stranger, *_) in zip(SIDES, reversed(SIDES)):
        def only_owner(calls, arguments, resource):
            for call in calls.split():
                denied(java, check, f"{stranger} {call} {arguments.replace('MINE', other)}", resource)
                works(java, check, f"{owner} {call} {arguments.replace('MINE', own)}")
        for call in "listTopics", "listGroups", "listTransactions":
            expect(check, f"Java: {owner} {call} has only {own}", own + "." in (got := java(f"{owner} {call}")) and other not in got and "__" not in got, got)
        for group, call in ("classic", "alterOffsets"), ("classic", "deleteOffsets"), ("share", "alterShareOffsets"):
            denied(java, check, f"{owner} {call} {other}.t {own}.{group}", "Topic")
        for group, calls in GROUP_CALLS.items():
            only_owner(calls, f"MINE.t {own}.{group}", "Group")
        denied(java, check, f"{owner} alterGroup - {own}.share", "Group")
        only_owner("describeTransactions fenceProducers", f"- {own}.tx", "TransactionalId")
        only_owner("describeTopics listOffsets describeProducers topicConfigs alterTopic deleteRecords createPartitions", own + ".t", "Topic")
        only_owner("createTopics deleteTopics", own + ".new", "Topic")
        topic_id = java(f"{owner} describeTopics {own}.classicApp-out").split()[1]
        for call in "describeById", "deleteById":
            got = java(f"{stranger} {call} {topic_id}")
            expect(check, f"Java: {stranger} {call} fails without the name", got.startswith(("TopicAuthorization", "UnknownTopicId")) and own not in got, got)
            works(java, check, f"{owner} {call} {topic_id}")
        only_owner("createToken", f"- {owner}", "DelegationToken")
        expect(check, f"Java: {stranger} does not see {owner}'s token", until(lambda: owner in java(f"{owner} describeTokens"), 30)
              and (got := java(f"{stranger} describeTokens")).startswith("ok") and owner not in got, got)
        for call in CLUSTER_CALLS.split():
            denied(java, check, f"{owner} {call} {own}.t {stranger}", "Cluster")
        denied(java, check, f"{owner} classic __consumer_offsets {own}.internal", "Topic")
        check.says(f"{stranger} cannot describe tenant {own}", run(f"tenants --describe --tenant {own}", stranger), 1, "may not see")


@pytest.fixture
def cluster(namespace, scratch):
    return two_tenants(scratch, "rookery.page.listener=CLIENTS", "rookery.page.actions=true", "delegation.token.secret.key=test")


@pytest.mark.long
@pytest.mark.time_limit(850)
def test_isolation(cluster, java, check):
    must("tenants --alter --tenant shop --max-storage 1G")  # storage_only lists only tenants with this limit
    must("tenants --alter --tenant bank --max-storage 1G")
    java_clients(cluster, java, check)
    console(check)
    librdkafka(check)
    java_admin(java, check)
    check.equal("all nodes stop cleanly", cluster.term(), [0, 0, 0])
