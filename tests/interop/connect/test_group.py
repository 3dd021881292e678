"""Distributed workers when a member, a connector or a secret is missing or slow."""
import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import BROKER
from connect_lib import QUICK_GROUPS, Worker
from test_worker import (PROVIDER, QUICK, STRINGS, append, connector_status, file_source, install_program, lines, produce, start_broker,
                         values)
from waiting import until

EXACTLY_ONCE = STRINGS | {"exactly.once.source.support": "enabled"}


def test_invalid_on_one_worker(start_node, port, check):
    broker = start_broker(start_node, port)
    configs = EXACTLY_ONCE | {"heartbeat.interval.ms": 300}
    leader = Worker(broker, port + 2, configs=configs).start()
    for name in "ab":
        leader.create(name, file_source(name))
        leader.await_state(name)
    Worker(broker, port + 3, configs=configs | {"rookery.allowed.paths": None}).start()
    failed = until(lambda: [t for name in "ab" for t in leader.tasks(name) if t["state"] == "FAILED"])
    check("the task that moved fails with the reason", len(failed) == 1 and "rookery.allowed.paths" in failed[0]["trace"], failed)


def test_missing_secret(start_node, port, check):
    broker = start_broker(start_node, port)
    worker = Worker(broker, port + 2, configs=STRINGS | PROVIDER).start()
    append("secret", "topic=a\n")
    append("a", "one\n")
    worker.create("a", file_source("a") | {"topic": "${file:secret:topic}"})
    assert until(lambda: values(broker, "a"))
    os.remove("secret")
    worker.create("b", file_source("b"))
    worker.await_state("b")
    append("a", "two\n")
    check("a running task outlives its provider's file", until(lambda: "two" in values(broker, "a")), worker.tasks("a"))


def test_failed_fencing(start_node, port, check):
    worker = Worker(start_broker(start_node, port), port + 2, configs=EXACTLY_ONCE).start()
    worker.create("a", file_source("a"))
    worker.await_state("a")
    worker.create("a", file_source("a") | {"producer.override.bootstrap.servers": f"127.0.0.1:{port + 9}"})
    worker.create("b", file_source("b"))
    check("a later connector starts", worker.await_state("b"))
    check("the status has the reason", until(lambda: "Cannot fence" in connector_status(worker, "a").get("trace", "")))
    worker.await_state("a", "UNASSIGNED")
    worker.create("a", file_source("a"))
    check("the corrected connector starts", worker.await_state("a"))


def test_status_of_dead_owner(start_node, port, check):
    broker = start_broker(start_node, port)
    owner = Worker(broker, port + 2, configs=QUICK).start()
    owner.create("a", file_source("a"))
    owner.await_state("a")
    owner.kill()
    produce(broker, "connect-config", ['target-state-a|{"state":"PAUSED","state.v2":"STOPPED"}'], "-K|")
    worker = Worker(broker, port + 3, configs=QUICK).start()
    assert until(lambda: connector_status(worker, "a")["state"] == "STOPPED")
    check("the task's status is removed", until(lambda: worker.tasks("a") == []), worker.tasks("a"))


def test_lease_in_rebalance(start_node, port, check):
    """The first worker cannot rejoin while its task hangs. The second one's timeout keeps the coordinator from expelling it."""
    broker = start_broker(start_node, port)
    configs = STRINGS | QUICK | install_program() | {"task.shutdown.graceful.timeout.ms": 600000}
    slow = Worker(broker, port + 2, configs=configs | {"rebalance.timeout.ms": 3000}).start()
    produce(broker, "t", ["one"])
    slow.create("out", {"connector.class": "Program", "topics": "t", "fault": "hang"})
    assert until(lambda: lines("plugins/out.out"))
    assert slow.call("PUT", "/connectors/out/pause")[0] == 202
    Worker(broker, port + 3, configs=configs | {"rebalance.timeout.ms": 600000}).start()
    check("the task ends after rebalance.timeout.ms", until(lambda: "Stopped task out-0" in slow.output()))


def test_reset_before_the_task_stops(start_node, port, check):
    """The owner is frozen, but still a member. Its last commit would undo the reset."""
    broker = start_broker(start_node, port)
    configs = STRINGS | {"session.timeout.ms": 300000, "rebalance.timeout.ms": 300000, "heartbeat.interval.ms": 300}
    owner = Worker(broker, port + 2, configs=configs).start()
    append("a", "one\n")
    owner.create("a", file_source("a"))
    other = Worker(broker, port + 3, configs=configs | {"task.shutdown.graceful.timeout.ms": 100}).start()
    assert until(lambda: "Joined generation" in other.output() and other.offsets("a"))
    assert other.await_state("a")[0]["worker_id"].endswith(str(owner.port))
    owner.process.send_signal(signal.SIGSTOP)
    assert other.call("PUT", "/connectors/a/stop")[0] == 204
    status, body = other.call("DELETE", "/connectors/a/offsets")
    check("the reset is refused", status == 500 and "has not stopped" in body["message"], body)
    owner.process.send_signal(signal.SIGCONT)
    assert until(lambda: other.tasks("a") == [])
    check.equal("it succeeds once the task has stopped", (other.call("DELETE", "/connectors/a/offsets")[0], other.offsets("a")), (200, []))


def test_health_after_expulsion(start_node, port, check):
    broker = start_broker(start_node, port, "group.max.size=1")
    first = Worker(broker, port + 2, configs=QUICK).start()
    assert until(lambda: "Joined generation" in first.output())
    first.process.send_signal(signal.SIGSTOP)
    second = Worker(broker, port + 3).start()
    assert until(lambda: "Joined generation" in second.output())
    first.process.send_signal(signal.SIGCONT)
    assert until(lambda: "Cannot join" in first.output())
    check("a worker that cannot rejoin stays unhealthy", not until(first.is_healthy, 1))
    second.stop()
    check("it is healthy once it has rejoined", until(first.is_healthy))


def test_busy_status_table(start_node, port, check):
    worker = Worker(start_broker(start_node, port), port + 2).start()
    worker.create("a", file_source("a"))
    requests = [("PUT", "/connectors/a/resume"), *[("GET", "/connectors/a/status")] * 9] * 50
    with ThreadPoolExecutor(6) as pool:
        check.equal("all requests succeed", set(pool.map(lambda request: worker.call(*request)[0], requests)), {200, 202})
    check("the log does not blame the brokers", "check the brokers" not in worker.output())


def test_idle_worker_reads_offsets(start_node, port, connect, check):
    node = start_node(*QUICK_GROUPS)
    worker = Worker(f"127.0.0.1:{port}", port + 2, configs={"metadata.max.age.ms": 1000}).start()
    connect(node).delete_topic("connect-offset")
    check("it notices that the topic is gone", until(lambda: "Cannot read the topic connect-offset" in worker.output()))


@pytest.mark.long
def test_exactly_once_on_kafka(start_kafka, port, check):
    kafka = start_kafka(*QUICK_GROUPS, "auto.create.topics.enable=true")
    broker = f"{kafka.addr}:{BROKER}"
    worker = Worker(broker, port + 2, configs=EXACTLY_ONCE | QUICK).start()
    for n in range(3):
        worker.create("a", file_source("a") | {"round": n})  # a new config makes the leader fence the old task
        append("a", f"{n}\n")
        assert until(lambda n=n: str(n) in values(broker, "a")), worker.output()
        worker.kill()
        worker.start()
    check.equal("no record is lost or repeated", values(broker, "a"), ["0", "1", "2"])
