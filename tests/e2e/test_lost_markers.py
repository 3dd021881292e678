"""Transactions whose markers an unclean election has dropped, or that only a mirror has open."""
import pytest

from cluster import BROKER, CONTROLLER, ROOKERY, Cluster
from command import Result
from raw import batch
from schema import errors
from test_tiering_history import leads
from test_tiering_repair import ONE_COPY, configure, create, described, offloaded, remove_folders, serving
from tiering_lib import TRANSACTIONAL, eventually, says, start_site
from waiting import until

pytestmark = pytest.mark.usefixtures("namespace")
NOT_ENOUGH_REPLICAS, INVALID_PRODUCER_EPOCH, UNCLEAN = 19, 47, 1


class Transaction:
    """Has one record in t-0, which is its name."""

    def __init__(self, coordinator, leader, name):
        self.c, self.name = coordinator, name
        got = until(self.initialize)
        self.pid, self.epoch = got["producer_id"], got["producer_epoch"]
        self.add("t")
        self.write(leader, name)

    def add(self, topic):
        self.c.ask("add_partitions_to_txn", 1, v3_and_below_transactional_id=self.name, v3_and_below_producer_id=self.pid,
                   v3_and_below_producer_epoch=self.epoch, v3_and_below_topics=[{"name": topic, "partitions": [0]}])

    def produce(self, leader, value, sequence=0):
        return leader.produce("t", batch([value.encode()], self.pid, self.epoch, sequence, TRANSACTIONAL), transaction=self.name)[0]

    def write(self, leader, value):
        assert until(lambda: self.produce(leader, value) == 0, 30)

    def initialize(self):
        got = self.c.ask("init_producer_id", 1, transactional_id=self.name, transaction_timeout_ms=600000)
        return got["error_code"] == 0 and got

    def end(self, committed, version=5, waits=True):
        got = self.c.ask("end_txn", version, transactional_id=self.name, producer_id=self.pid, producer_epoch=self.epoch, committed=committed)
        assert got["error_code"] == 0
        self.epoch += version >= 5
        if waits:
            self.await_markers()

    def await_markers(self):
        assert until(lambda: self.c.ask("describe_transactions", 0, transactional_ids=[self.name])
                     ["transaction_states"][0]["transaction_state"].startswith("Complete"), 30)


def open_offsets(c):
    got = c.ask("describe_producers", 0, topics=[{"name": "t", "partition_indexes": [0]}])["topics"][0]["partitions"][0]
    return sorted(p["current_txn_start_offset"] for p in got["active_producers"] if p["current_txn_start_offset"] >= 0)


def test_unclean_election(connect, check):
    site = start_site(3, lines=ONE_COPY)
    assert site.create("__transaction_state", assigned=[(3,), (3,)]) == 0 and site.in_sync(["__transaction_state"], 1)
    assert site.create("t", assigned=[(1, 2)]) == 0 and site.in_sync(["t"], 2)
    coordinator, leader = connect(site[3], timeout=60), connect(site[1], timeout=60)
    aborted, committed, ongoing = (Transaction(coordinator, leader, name) for name in ("aborted", "committed", "ongoing"))
    configure(site, "t", "unclean.leader.election.enable=true")
    site[2].term()
    aborted.end(False)
    committed.end(True)
    site[1].term()
    assert site[2].start(60) and leads(site, site[2])
    leader = connect(site[2], timeout=60)
    eventually(check, "only the ongoing transaction stays open", lambda: open_offsets(leader), [2])

    topic_id = leader.ask("metadata", 12, topics=[{"name": "t"}])["topics"][0]["topic_id"]

    def request(pid):
        return leader.ask("request_markers", 0, transactions=[{"topic": "t", "topic_id": topic_id, "partition": 0, "producer_id": pid}])
    assert request(1 << 50)["error_code"] == 0
    eventually(check, "a mirror gets a marker for a producer that no coordinator knows", lambda: leader.end("t"), 6)
    request(ongoing.pid)
    check.equal("but none for an ongoing transaction", bool(until(lambda: leader.end("t") > 6, 1.5)), False)
    ongoing.end(True)
    got = site.run("console-consumer", "--topic", "t", "--partition", "0", "--offset", "0", "--isolation-level", "read_committed",
                   "--max-messages", "2", "--timeout-ms", "20000")
    check.equal("each has its coordinator's outcome", got.stdout.split(), ["committed", "ongoing"])


def test_producers_went_on(connect, check):
    """The lost marker is not the producer's last one, and its coordinator has restarted."""
    site = start_site(3, lines=ONE_COPY)
    for topic, replicas in ("__transaction_state", (3,)), ("other", (3,)), ("t", (1, 2)):
        assert site.create(topic, assigned=[replicas]) == 0 and site.in_sync([topic], len(replicas))
    coordinator, leader = connect(site[3], timeout=60), connect(site[1], timeout=60)
    names = ["aborted", "aborted-v1", "v1", "restarts", "elsewhere", "aborts-next", "writes-next"]
    aborted, aborted_v1, v1, restarts, elsewhere, aborts_next, writes_next = (Transaction(coordinator, leader, name) for name in names)
    configure(site, "t", "unclean.leader.election.enable=true")
    site[2].term()
    for t, version, outcomes in (aborted, 5, [False, True]), (aborted_v1, 1, [False, False]), (v1, 1, [True, True]), (elsewhere, 5, [True, False, True]):
        for committed in outcomes:
            t.add("other")
            t.end(committed, version)
    for t in restarts, aborts_next, writes_next:
        t.end(True)
    assert until(restarts.initialize)
    site[1].term()
    writes_next.add("t")
    aborts_next.add("t")
    aborts_next.end(False, waits=False)
    site[3].term()
    assert site[3].start() and site[2].start(60) and site[3].answers(60) and leads(site, site[2])
    writes_next.c = aborts_next.c = connect(site[3], timeout=60)
    writes_next.write(connect(site[2], timeout=60), "next")
    writes_next.end(True)
    aborts_next.await_markers()
    got = site.run("console-consumer", "--topic", "t", "--partition", "0", "--offset", "0", "--isolation-level", "read_committed",
                   "--max-messages", "6", "--timeout-ms", "20000")
    check.equal("exactly the committed records are visible", got.stdout.split(), [*names[2:], "next"])


def test_deposed_leader(scratch, connect, check):
    """Its successor gets the markers. It still accepts the producers' next transactions, and is elected again."""
    def elects(member):
        coordinator.ask("elect_leaders", 2, election_type=UNCLEAN, topic_partitions=[{"topic": "t", "partitions": [0]}], timeout_ms=1000)
        return coordinator.metadata("t")[1]["t"][1][0][1] == member.id
    site = Cluster(str(scratch), ["rookery"] * 3, lines=ONE_COPY[:2])
    site.format()
    assert site.start()
    for topic, replicas in ("__transaction_state", (3,)), ("t", (1, 2)):
        assert site.create(topic, assigned=[replicas]) == 0 and site.in_sync([topic], len(replicas))
    coordinator, deposed = connect(site[3], timeout=60), connect(site[1], timeout=60)
    committed, aborted = (Transaction(coordinator, deposed, name) for name in ("committed", "aborted"))
    site[2].term()
    assert until(lambda: committed.produce(deposed, "alone", 1) == 0, 30)
    rules = ("to", site[2].addr), ("dport", str(CONTROLLER)), ("sport", str(CONTROLLER))
    for rule in rules:
        site[1].ip("rule", "add", *rule, "prohibit")
    assert site[2].start(60) and until(lambda: elects(site[2]), 60)

    def write_next(t):
        data = [{"name": "t", "partition_data": [{"index": 0, "records": batch([f"after-{t.name}".encode()], t.pid, t.epoch, 0, TRANSACTIONAL)}]}]
        return not errors(deposed.ask("produce", 12, transactional_id=t.name, acks=-1, timeout_ms=5000, topic_data=data))
    for t in committed, aborted:
        t.end(t is committed)
        assert until(lambda: write_next(t), 30)
        t.end(t is aborted)
    site[2].term()
    for rule in rules:
        site[1].ip("rule", "del", *rule, "prohibit")
    assert until(lambda: elects(site[1]), 60) and until(lambda: deposed.fetch("t", 0)[0] == 0, 30)
    eventually(check, "no transaction stays open", lambda: open_offsets(deposed), [])
    got = Result(ROOKERY, "console-consumer", "--bootstrap-server", f"{site[1].addr}:{BROKER}", "--topic", "t", "--partition", "0", "--offset", "0",
                 "--isolation-level", "read_committed", "--max-messages", "3", "--timeout-ms", "10000")
    check.equal("each transaction has its own outcome", got.out.split(), ["committed", "alone", "after-aborted"])


def test_local_coordinator(connect, check):
    """Before transaction.version 2, a fencing abort needs a verdict. The broker cannot reach its advertised address."""
    site = start_site(3, lines=ONE_COPY)
    assert site.run("features", "downgrade", "--feature", "transaction.version=1").returncode == 0
    for topic, replicas in ("__transaction_state", (2,)), ("t", (1, 2)):
        assert site.create(topic, assigned=[replicas]) == 0 and site.in_sync([topic], len(replicas))
    configure(site, "t", "unclean.leader.election.enable=true")
    site[2].term()
    site[1].term()
    with open(site[2].properties, "a") as f:
        print(f"advertised.listeners=PLAINTEXT://{site[2].addr}:9099", file=f)
    assert site[2].start(60)
    c = connect(site[2], timeout=60)
    assert until(lambda: 9099 in [b["port"] for b in c.ask("metadata", 12, topics=[])["brokers"]], 30)
    fenced = Transaction(c, c, "fenced")
    check("the next producer starts", until(fenced.initialize, 30))
    check("the leader has asked", until(lambda: "which its coordinator has ended" in site[2].words(), 10))
    check("and reports no loss", "no marker" not in site[2].words())


def test_reloaded_commit(connect, check):
    """EndTxn raises the epoch although transaction.version is 0."""
    site = start_site(3, lines=ONE_COPY)
    assert site.run("features", "downgrade", "--feature", "transaction.version=0").returncode == 0
    for topic, replicas in ("__transaction_state", (3,)), ("t", (1, 2)):
        assert site.create(topic, assigned=[replicas]) == 0 and site.in_sync([topic], len(replicas))
    committed = Transaction(connect(site[3], timeout=60), connect(site[1], timeout=60), "committed")
    configure(site, "t", "unclean.leader.election.enable=true")
    site[2].term()
    site[1].term()
    committed.end(True, waits=False)
    site[3].term()
    assert site[3].start() and site[2].start(60) and site[3].answers(60) and leads(site, site[2])
    committed.c = connect(site[3], timeout=60)
    committed.await_markers()
    got = site.run("console-consumer", "--topic", "t", "--partition", "0", "--offset", "0", "--isolation-level", "read_committed",
                   "--max-messages", "1", "--timeout-ms", "20000")
    check.equal("the acknowledged commit holds", got.stdout.split(), ["committed"])


def test_forgotten_outcome(connect, check):
    site = start_site(3, lines=ONE_COPY)
    for topic, replicas in ("__transaction_state", (3,)), ("other", (3,)), ("t", (1, 2)):
        assert site.create(topic, assigned=[replicas]) == 0 and site.in_sync([topic], len(replicas))
    coordinator, leader = connect(site[3], timeout=60), connect(site[1], timeout=60)
    evicted, mixed, known = (Transaction(coordinator, leader, name) for name in ("evicted", "mixed", "known"))
    configure(site, "t", "unclean.leader.election.enable=true")
    site[2].term()
    for t, version, outcomes in (evicted, 5, [True, False] * 17), (mixed, 1, [True, False]), (known, 5, [False]):
        for committed in outcomes:
            t.add("other")
            t.end(committed, version)
    site[1].term()
    evicted.add("t")
    assert site[2].start(60) and leads(site, site[2])
    leader = connect(site[2], timeout=60)
    eventually(check, "the leader does not guess", lambda: open_offsets(leader), [0, 1])
    check("it names the command", until(lambda: "transactions abort --topic=t --partition 0 --start-offset" in site[2].words(), 10))
    got = site.run("transactions", "find-hanging", "--topic", "t", "--max-transaction-timeout", "0")
    check.equal("both are listed", sorted(line.split()[5] for line in got.stdout.splitlines()[1:]), ["0", "1"])
    check.equal("the next transaction waits", evicted.produce(leader, "next"), NOT_ENOUGH_REPLICAS)
    for start in "0", "1":
        says(check, "the operator ends it", site.run("transactions", "abort", "--topic=t", "--partition", "0", "--start-offset", start), 0)
    evicted.write(leader, "next")
    evicted.end(True)
    check.equal("nothing stays open", open_offsets(leader), [])


def test_marker_on_its_way(connect, check):
    """A past unclean election does not make producers back off between their transactions."""
    site = start_site(3, lines=ONE_COPY)
    for topic, replicas in ("__transaction_state", (3,)), ("t", (1, 2)):
        assert site.create(topic, assigned=[replicas]) == 0 and site.in_sync([topic], len(replicas))
    configure(site, "t", "unclean.leader.election.enable=true")
    site[2].term()
    site[1].term()
    assert site[2].start(60) and leads(site, site[2])
    leader = connect(site[2], timeout=60)
    t = Transaction(connect(site[3], timeout=60), leader, "t")
    data = batch([b"next"], t.pid, t.epoch + 1, 0, TRANSACTIONAL)
    check.equal("the coordinator judges a batch of the next epoch", leader.produce("t", data, transaction="t")[0], INVALID_PRODUCER_EPOCH)


@pytest.mark.parametrize("elr", [0, 1])
def test_lost_log(connect, check, elr):
    """The records were copied to remote storage, and their markers were not."""
    site = start_site(lines=ONE_COPY)
    assert elr or site.run("features", "downgrade", "--feature", "eligible.leader.replicas.version=0").returncode == 0
    assert site.create("__transaction_state", assigned=[(1,)]) == 0
    create(site, "t")
    c = connect(site[1], timeout=60)
    aborted, committed = Transaction(c, c, "a" * 100), Transaction(c, c, "c" * 100)
    site.fill("t", 2, 12)
    aborted.end(False)
    committed.end(True)
    assert offloaded(site, "t", 10)
    remove_folders(site, "t-0")
    assert site.start() and serving(site, "t")
    got = site.run("console-consumer", "--topic", "t", "--partition", "0", "--offset", "0", "--isolation-level", "read_committed",
                   "--max-messages", "1", "--timeout-ms", "20000")
    check.equal("each has its coordinator's outcome", got.stdout.split(), [committed.name])


def test_lost_log_shared_epoch(connect, check):
    """Before version 2, the next transaction has the epoch of the one whose marker is lost."""
    site = start_site(lines=ONE_COPY)
    assert site.create("__transaction_state", assigned=[(1,)]) == 0
    create(site, "t")
    c = connect(site[1], timeout=60)
    aborted, committed, commits_next, aborts_next = everyone = [Transaction(c, c, letter * 100) for letter in "abcd"]
    site.fill("t", 4, 11)
    for t, outcomes in (aborted, [False]), (committed, [True]), (commits_next, [False, True]), (aborts_next, [True, False]):
        for outcome in outcomes:
            t.end(outcome, 1)
            t.add("t")
    assert offloaded(site, "t", 10)
    remove_folders(site, "t-0")
    assert site.start() and serving(site, "t")
    c = connect(site[1], timeout=60)
    for t in everyone:
        t.c = c
    eventually(check, "the next transaction does not delay a known outcome", lambda: open_offsets(c), [2, 3])
    check.equal("a batch waits for a forgotten one", commits_next.produce(c, "next", 1), NOT_ENOUGH_REPLICAS)
    commits_next.end(True, 1, waits=False)
    aborts_next.end(False, 1, waits=False)
    kafka = connect(site[1])
    kafka.client_id = "broker-2-txn-marker-sender"
    kafka.ask("write_txn_markers", 1, markers=[{"producer_id": aborts_next.pid, "producer_epoch": aborts_next.epoch, "transaction_result": False,
                                                "coordinator_epoch": 99, "topics": [{"name": "t", "partition_indexes": [0]}]}])
    check("and so do markers", not until(lambda: open_offsets(c) != [2, 3], 1))
    check("the leader warns", until(lambda: "any uploads to remote storage" in site[1].words(), 10))
    got = site.run("transactions", "find-hanging", "--topic", "t", "--max-transaction-timeout", "0")
    check.equal("both are listed", sorted(line.split()[5] for line in got.stdout.splitlines()[1:]), ["2", "3"])
    for t, start in (commits_next, "2"), (aborts_next, "3"):
        says(check, "the operator ends it", site.run("transactions", "abort", "--topic=t", "--partition", "0", "--start-offset", start), 0)
        t.await_markers()
    aborted.end(True, 1)
    got = site.run("console-consumer", "--topic", "t", "--partition", "0", "--offset", "0", "--isolation-level", "read_committed",
                   "--max-messages", "2", "--timeout-ms", "20000")
    check.equal("no aborted record is visible", [t.name in got.stdout for t in everyone], [False, True, False, False])
    site.fill("t", c.end("t"), 35)
    check("uploads continue", until(lambda: described(site, "t", "local_start") > 10, 20))


def test_deleted_while_ongoing(connect, check):
    """A transaction that begins below the log start need not have ended."""
    site = start_site(lines=ONE_COPY)
    assert site.create("__transaction_state", assigned=[(1,)]) == 0
    create(site, "t")
    c = connect(site[1], timeout=60)
    t = Transaction(c, c, "t")
    assert until(lambda: c.delete_records("t", {0: 1})[0] == (0, 1), 20)
    check.equal("it continues", t.produce(c, "next", 1), 0)
    t.end(True, 1)
