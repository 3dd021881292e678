"""The tenant shop reaches each limit, and the tenant bank is unaffected. See ../tenants."""
import contextlib
import struct

from confluent_kafka import Producer

from cluster import ROOKERY, sh
from raw import FETCH, PRODUCE, Closed, batch, produce_body, produce_result, string
from tenants_lib import (POLICY_VIOLATION, TOPIC_DENIED, check, connect, create, describe, equal, error_of, metric, must, run, run_cases,
                         send, settings, start_java, two_tenants)
from waiting import until

METADATA, WRITE_TXN_MARKERS, SHARE_FETCH, SHARE_SESSION_LIMIT_REACHED = 3, 27, 78, 133
LARGE = batch([b"x" * 100000])


@contextlib.contextmanager
def limit(option, value):
    must(f"tenants --alter --tenant shop --{option} {value}")
    try:
        yield
    finally:
        must(f"tenants --alter --tenant shop --{option} none")


def produce(user, topic, records=batch([b"x"]), broker=1):
    """(error code, throttle time)"""
    with connect(cluster[broker], user) as c:
        got = c.call(PRODUCE, 8, produce_body(topic, records))
        return produce_result(got)[0], got.take("i")


def fetch_throttle(user, topic):
    """Fetches the first batch."""
    with connect(cluster[1], user) as c:
        return c.call(FETCH, 4, struct.pack(">iiiibi", -1, 0, 0, 1, 0, 1) + string(topic) + struct.pack(">iiqi", 1, 0, 0, 1)).take("i")


def byte_rates():
    """The quota window of 100 s allows one large batch, but not two. A fetch is throttled only for earlier ones."""
    create(cluster, "shop.rate", "bank.rate")
    for option, throttle in ("producer-byte-rate", lambda *a: produce(*a, LARGE)[1]), ("consumer-byte-rate", fetch_throttle):
        with limit(option, 1900):
            got = [throttle(user, tenant + ".rate") > 0 for user, tenant in [("alice", "shop")] * 2 + [("bob", "shop")] + [("carol", "bank")] * 3]
        equal(f"--{option}: alice's bytes throttle bob, but not carol", got, [False, throttle is not fetch_throttle, True] + [False] * 3)
        equal("without the limit, bob is not throttled", throttle("bob", "shop.rate"), 0)


def request_time():
    request = struct.pack(">i", 20000) + b"".join(string(f"none{i}") for i in range(20000)) + b"\0"
    with limit("request-percentage", 1), connect(cluster[1], "alice") as alice, connect(cluster[1], "carol") as carol:
        check("--request-percentage throttles alice", until(lambda: alice.call(METADATA, 4, request).take("i") > 0))
        equal("but not carol", carol.call(METADATA, 4, request).take("i"), 0)


def denied_requests():
    """Only brokers may send WriteTxnMarkers, and theirs are exempt from quotas and metering."""
    markers = b"\0\2" + struct.pack(">qhb", 1, 0, 0) + b"\2\2t\x7f" + bytes(4 * 126) + b"\0" + struct.pack(">i", 0) + b"\0\0"
    before = metric(cluster, "received_bytes_total", "bank")
    with connect(cluster[1], "carol") as carol:
        for _ in range(1000):
            carol.call(WRITE_TXN_MARKERS, 1, markers)
    check("denied requests between brokers count for the tenant", metric(cluster, "received_bytes_total", "bank") - before >= 1000 * len(markers))
    must("tenants --alter --tenant bank --request-percentage 1")
    with connect(cluster[2], "carol") as flood, connect(cluster[2], "carol") as probe:
        flood.s.settimeout(0.5)
        with contextlib.suppress(TimeoutError):  # the broker stops reading
            for _ in range(200000):
                flood.call(WRITE_TXN_MARKERS, 1, markers)
        check("and use up its --request-percentage", probe.call(METADATA, 4, struct.pack(">ib", 0, 0)).take("i") > 0)
    must("tenants --alter --tenant bank --request-percentage none")


def producers():
    def send_as_new(user, topic):
        return send(Producer(settings(user, enable_idempotence=True)), topic, b"x")
    create(cluster, "shop.producers")
    with limit("max-partition-producers", 2):
        first = Producer(settings("alice", enable_idempotence=True))
        equal("--max-partition-producers refuses shop's third", [send(first, "shop.producers", b"x")] + [
            send_as_new("bob", "shop.producers") for _ in range(2)], [0, 0, POLICY_VIOLATION])
        refused("bob produce shop.producers hello")
        equal("a known producer continues", send(first, "shop.producers", b"x"), 0)
        equal("bank has no limit", [send_as_new("carol", "bank.t") for _ in range(3)], [0, 0, 0])


def partitions():
    must("tenants --alter --tenant shop --policy total.partitions.max=10")
    command = "topics --create --replication-factor 1 --partitions 10 --topic "
    check("the total of partitions stops shop", (got := run(command + "shop.wide", "bob")).has(1, "total.partitions.max"), got)
    check("but not bank", (got := run(command + "bank.wide", "carol")).status == 0, got)
    must("tenants --alter --tenant shop --policy total.partitions.max=1000")
    assert java("bob listTopics").startswith("ok")
    with limit("mutation-rate", 1):
        must("topics --create --replication-factor 1 --partitions 50 --topic shop.burst", "alice")
        check("--mutation-rate: alice's partitions stop bob", (got := java("bob createTopics shop.next")).startswith("ThrottlingQuota"), got)
        check("but not carol", (got := java("carol createTopics bank.next")).startswith("ok"), got)
    must("topics --delete --topic shop.burst")


def connections():
    def admitted(user, broker=1):
        try:
            c = held.enter_context(connect(cluster[broker], user))
            return c.api_versions()[0] == 0 and c
        except (OSError, Closed):
            return False
    assert until(lambda: metric(cluster, "connections", "shop") == 0)
    with limit("max-connections", 2), contextlib.ExitStack() as held:
        got = [admitted(user) for user in ("alice", "bob", "alice", "carol", "carol", "carol")] + [admitted("bob", 2)]
        equal("--max-connections refuses only shop's third on one broker", list(map(bool, got)), [True, True, False] + [True] * 4)
        equal("the open ones are counted", (metric(cluster, "connections", "shop"), describe("shop")["usage"]["connections"]), (3, 3))
        check("the broker logs the limit", any("shop" in line and "connections.max" in line for line in cluster[1].words().splitlines()))
        got[0].close()
        check("a closed connection frees its place", until(lambda: admitted("bob"), 30))
        must("tenants --alter --tenant shop --max-connections 1")
        equal("a lower limit closes nothing", got[1].api_versions()[0], 0)


def refused(command, error="polic"):
    check(f"Java: {command} is refused", error in (got := java(command)).lower(), got)


def works(command):
    check(f"Java: {command} works", (got := java(command)).startswith("ok"), got)


def names():
    """One broker coordinates all names."""
    with limit("max-transactional-ids", 1):
        works("alice transact shop.t shop.t-offsets")
        refused("bob transact shop.t shop.second")
        p = Producer(settings("bob", transactional_id="shop.second"))
        equal("librdkafka gets the error for a new transactional ID", error_of(lambda: p.init_transactions(10)), POLICY_VIOLATION)
        for command in "bob transact shop.t shop.t-offsets", "carol transact bank.t bank.a", "carol transact bank.t bank.b":
            works(command)
    with limit("max-groups", 1):
        works("alice classic shop.t shop.first")
        for call in "classic", "consumer", "share", "streamsApp", "alterOffsets", "alterShareOffsets":
            refused(f"bob {call} shop.t shop.{call}")
        refused("bob transactOffsets shop.t shop.transactOffsets", "transactionabortableexception")  # doc/multi-tenancy.md
        for command in "bob alterOffsets shop.t shop.first", "carol classic bank.t bank.a", "carol consumer bank.t bank.b":
            works(command)
        equal("only the admitted group exists", [word for word in must("groups --list").split() if word.startswith("shop.")], ["shop.first"])
        equal("--describe and /metrics count the groups", (describe("shop")["usage"]["groups"], metric(cluster, "groups", "shop")), (1, 1))
        works("bob deleteGroups - shop.first")
        works("bob consumer shop.t shop.second")


def share_sessions():
    def session(c, tenant, member, epoch=0):
        """Epoch 0 opens a session without partitions, and -1 closes it."""
        ids = b"".join(bytes([len(text) + 1]) + text.encode() for text in (tenant + ".queue", member.ljust(22, "A")))
        return c.call(SHARE_FETCH, 1, b"\0" + ids + struct.pack(">6i", epoch, 0, 0, 1000, 1, 1) + b"\1\1\0").take("5xh")
    with limit("max-share-sessions", 1), contextlib.ExitStack() as held:
        alice, bob, *carol = (held.enter_context(connect(cluster[1], user)) for user in ("alice", "bob", "carol", "carol"))
        equal("--max-share-sessions refuses shop's second", [session(alice, "shop", "a"), session(bob, "shop", "b")], [0, SHARE_SESSION_LIMIT_REACHED])
        equal("but not bank's", [session(c, "bank", member) for c, member in zip(carol, "cd")], [0, 0])
        equal("nor one on another broker", session(held.enter_context(connect(cluster[2], "bob")), "shop", "b"), 0)
        equal("a member can reopen its session", session(alice, "shop", "a"), 0)
        equal("a closed session frees its place", [session(alice, "shop", "a", -1), session(bob, "shop", "b")], [0, 0])
        bob.close()
        check("so does a closed connection", until(lambda: session(alice, "shop", "a") == 0, 30))


def dead_letters():
    """Broker 1 leads the source topic, so it writes the dead letters."""
    create(cluster, "shop.jobs")
    assert produce("alice", "shop.jobs")[0] == 0
    with limit("max-storage", 1):
        for name, leader in ("shop.local", 1), ("shop.remote", 2):
            create(cluster, name, replicas=(leader, 3))
            must(f"configs --alter --topic {name} --add-config errors.deadletterqueue.group.enable=true")
            must(f"configs --alter --group {name} --add-config share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name={name}")
            assert until(lambda: produce("alice", name, broker=leader)[0] == POLICY_VIOLATION, 30)
            with connect(cluster[leader], "alice") as c:
                end = c.fetch(name, 0)[1]
                works(f"alice reject shop.jobs {name}")
                check(f"a full tenant's dead letter reaches {name}", until(lambda: c.fetch(name, 0)[1] == end + 1, 30))
            with cluster[leader].conn(60) as c:
                equal("a super user's record is still refused", c.produce(name, batch([b"x"]))[0], POLICY_VIOLATION)


def storage():
    """The data is on brokers 2 and 3, neither of which reaches the limit alone. The producers write to broker 1."""
    def becomes(code, seconds=30):
        return until(lambda: produce("bob", "shop.t", empty)[0] == code, seconds)

    def fill():
        assert produce("alice", "shop.bulk", batch([b"x" * 900000]), 2)[0] == 0
        check("data on other brokers fills the tenant", becomes(POLICY_VIOLATION))

    def send_both(value):
        return java(f"alice produce shop.log java-{value}").split()[0], send(p, "shop.log", f"rd-{value}")
    empty = batch([b""])
    must("configs --alter --broker-defaults --add-config log.segment.delete.delay.ms=0")  # deleted segments count until then
    must("topics --delete --if-exists --topic shop.rate")
    create(cluster, "shop.log")
    create(cluster, "shop.bulk", replicas=(2, 3))
    assert until(lambda: describe("shop")["usage"]["stored_bytes"] < 100000)
    p = Producer(settings("bob", enable_idempotence=True))
    transaction = Producer(settings("bob", transactional_id="shop.open", transaction_timeout_ms=600000))
    transaction.init_transactions(60)
    with limit("max-storage", 1700000):
        transaction.begin_transaction()
        assert send_both(1) == ("ok", 0) and send(transaction, "shop.t", b"x") == 0
        fill()
        equal("idempotent producers get the error", [send_both(2), send_both(3)], [("PolicyViolationException:", POLICY_VIOLATION)] * 2)
        equal("an open transaction commits", error_of(lambda: transaction.commit_transaction(60)), 0)
        transaction.begin_transaction()
        transaction.produce("shop.log", b"x")
        equal("a new one is refused, and can be aborted", [error_of(lambda: end(60)) for end in (
            transaction.commit_transaction, transaction.abort_transaction)], [POLICY_VIOLATION, 0])
        refused("alice transact shop.log shop.full")
        works("bob classic shop.log shop.reader")
        equal("bank still produces", produce("carol", "bank.t", LARGE), (0, 0))
        with connect(cluster[2], "alice") as c:
            assert c.delete_records("shop.bulk", {0: -1})[0][0] == 0
        check("DeleteRecords frees the space", becomes(0))
        equal("the same producers continue", send_both(4), ("ok", 0))
        with connect(cluster[1], "bob") as c:
            equal("the log has exactly the acknowledged records", [v for _, v in c.read_all("shop.log")], [b"java-1", b"rd-1", b"java-4", b"rd-4"])
        fill()
        cluster[3].kill()
        equal("a killed broker's data counts at first", produce("bob", "shop.t")[0], POLICY_VIOLATION)
        check("and later counts as empty", becomes(0, 120))
        assert cluster[3].start(60) and cluster.whole()
        check("it counts again after the restart", becomes(POLICY_VIOLATION))


def removal():
    with connect(cluster[1], "alice") as alice, connect(cluster[1], "bob") as bob, connect(cluster[1], "carol") as carol:
        for command, allowed in [
                ("tenants --list", (alice, bob, carol)), ("tenants --alter --tenant shop --remove-user bob", (alice, carol)),
                ("tenants --delete --tenant shop", (carol,)), ("tenants --create --tenant shop --user bob --adopt", (bob, carol)),
                ("tenants --alter --tenant bank --remove-group tellers", (bob,))]:
            must(command)
            clients = [(alice, "shop.t"), (bob, "shop.t"), (carol, "bank.t")]
            equal(f"open connections after {command}", [(c.produce(t, batch([b"x"]))[0], c.fetch(t, 0)[0]) for c, t in clients],
                  [(0, 0) if c in allowed else (TOPIC_DENIED,) * 2 for c, _ in clients])
        check("the connections move with their users",
              until(lambda: metric(cluster, "connections", "bank") == 0 < metric(cluster, "connections", "shop"), 30))


def usage():
    """A new tenant writes one batch to each broker, and reads it twice. Headers add less than 1%."""
    must("tenants --create --tenant lab --user lea --client-configs clients")
    for m in cluster.members:
        create(cluster, topic := f"lab.{m.id}", replicas=(m.id, m.id % 3 + 1))
        with connect(m, "lea") as c:
            assert c.produce(topic, LARGE)[0] == 0 and len(c.fetch(topic, 0)[2]) == len(c.fetch(topic, 0)[2]) == len(LARGE)
    check("/metrics and --describe have the size of all replicas", until(
        lambda: metric(cluster, "stored_bytes", "lab") == describe("lab")["usage"]["stored_bytes"] == 6 * len(LARGE), 30), describe("lab"))
    counted = [metric(cluster, name + "_total", "lab") for name in ("requests", "received_bytes", "sent_bytes")]
    check("/metrics has the traffic", counted[0] >= 9 and 3 <= counted[1] / len(LARGE) < 3.03 and 6 <= counted[2] / len(LARGE) < 6.06, counted)
    equal("--describe agrees", [describe("lab")["month"][key] for key in ("requests", "bytes_in", "bytes_out")], counted)
    must("tenants --delete --tenant lab")
    cluster.term()
    bill = sh(ROOKERY, "quotas", "bill", "--tenants", *(word for m in cluster.members for word in ("--dir", m.data)))
    equal("the bill agrees, also for a deleted tenant", [list(map(int, row.split()[:3])) for row in bill.splitlines() if row.endswith(" lab")], [counted])


cluster = two_tenants("offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "quota.window.size.seconds=10",
                      "errors.deadletterqueue.topic.name.prefix=")
java = start_java()
run_cases(connections, byte_rates, request_time, denied_requests, producers, partitions, names, share_sessions, dead_letters, storage, removal, usage)
equal("all nodes stop cleanly", cluster.term(), [0, 0, 0])
