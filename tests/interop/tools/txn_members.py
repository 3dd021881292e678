"""txn_members.py: creates transactions in every state.

k-open, r-open: open transactions over k-two/0 and /1; t-done, t-undone: committed and aborted; t-empty: none yet; beside them
batches in k-hang and r-hang, half an hour old, of transactions that no coordinator knows, and an idempotent producer in k-two."""
import time

import schema
from raw import batch

TRANSACTIONAL = 16


def again(c, api, version, **request):
    """Until the coordinator has loaded and is done with what it did before."""
    for _ in range(300):
        response = schema.ask(c, api, version, **request)
        if not schema.errors(response) & {14, 15, 16, 51}:
            break
        time.sleep(0.1)
    assert not schema.errors(response), response
    return response


def init(c, name, timeout=900000):
    r = again(c, "init_producer_id", 1, transactional_id=name, transaction_timeout_ms=timeout)
    return r["producer_id"], r["producer_epoch"]


def add(c, name, pid, epoch, topic, *partitions):
    again(c, "add_partitions_to_txn", 2, v3_and_below_transactional_id=name, v3_and_below_producer_id=pid,
          v3_and_below_producer_epoch=epoch, v3_and_below_topics=[dict(name=topic, partitions=partitions)])


def end(c, name, pid, epoch, committed):
    for _ in range(2):  # the second is done when the first is, with all its markers
        again(c, "end_txn", 2, transactional_id=name, producer_id=pid, producer_epoch=epoch, committed=committed)


def write(c, topic, partition, pid, epoch, name=None, seq=0, now=None, count=3):
    kind = 0 if name is None else TRANSACTIONAL
    code, base, why = c.produce(topic, batch([b"x"] * count, pid, epoch, seq, kind, now=now), partition, transaction=name)
    assert code == 0, f"{topic}-{partition}: {code} {why}"
    return base


def create(c):
    again(c, "find_coordinator", 1, key="t", key_type=1) # the topic of transactions is made by this
    for topic, partitions in (("k-two", 2), ("k-hang", 1), ("r-hang", 1)):
        c.wait_leader(topic, partitions)
    for name, committed in (("t-done", True), ("t-undone", False)):
        pid, epoch = init(c, name)
        add(c, name, pid, epoch, "k-two", 1)
        write(c, "k-two", 1, pid, epoch, name)
        end(c, name, pid, epoch, committed)
    init(c, "t-empty", 60000)
    for kind in "kr":
        name = kind + "-open"
        pid, epoch = init(c, name)
        add(c, name, pid, epoch, "k-two", 0, 1)
        write(c, "k-two", 0, pid, epoch, name)
        write(c, "k-two", 1, pid, epoch, name)
    pid, epoch = c.producer_id()
    write(c, "k-two", 0, pid, epoch)
    for kind in "kr":
        pid, epoch = c.producer_id()
        write(c, kind + "-hang", 0, pid, epoch + 1, "t-hangs", now=int(time.time() * 1000) - 1800000)
