"""The last producer epoch in __transaction_state is in a tag of our own, which Apache Kafka must skip."""
from sites import ONE_REPLICA
from waiting import until

RETRIABLE = (14, 15, 16, 51)


def init(client, producer_id=-1, epoch=-1):
    def attempt():
        client.ask("find_coordinator", 3, key="x", key_type=1)
        got.update(client.ask("init_producer_id", 4, transactional_id="x", transaction_timeout_ms=60000,
                              producer_id=producer_id, producer_epoch=epoch))
        return got["error_code"] not in RETRIABLE
    got = {}
    until(attempt, 90)
    return got["error_code"], got["producer_id"], got["producer_epoch"]


def test_the_next_coordinator_loads_the_last_epoch(kind, start_cluster, connect):
    cluster = start_cluster(["rookery"] * 2, roles={1: "controller", 2: "broker"}, lines=[*ONE_REPLICA, "transaction.state.log.num.partitions=1"])
    broker = cluster[2]
    _, producer_id, _ = init(connect(broker))
    assert init(connect(broker), producer_id, 0) == (0, producer_id, 1)
    assert broker.term() == 0
    broker.kind = kind
    broker.configure()
    assert broker.start(120), broker.words()
    if kind == "rookery":
        assert init(connect(broker), producer_id, 0) == (0, producer_id, 1)
    assert init(connect(broker), producer_id, 1) == (0, producer_id, 2)
