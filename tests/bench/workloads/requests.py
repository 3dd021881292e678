"""The other requests that clients send often, for one partition and for many."""
import contextlib
import time

import schema
from clients import write_to_all
from nodes import wait_for
from table import Figure, Goal, workload
from workloads.groups import await_group

CONNECTIONS = 16


def each(partitions, index, **fields):
    return [{index: p, **fields} for p in range(partitions)]


def offset_commit(topic, partitions):
    return {"group_id": topic, "topics": [{"name": topic, "partitions": each(partitions, "partition_index", committed_offset=1)}]}


# For each API: its version, and the request for a topic and its number of partitions. The group has the name of the topic.
REQUESTS = {
    "metadata": (12, lambda topic, n: {"topics": [{"name": topic}], "allow_auto_topic_creation": False}),
    "list_offsets": (7, lambda topic, n: {"replica_id": -1, "topics": [
        {"name": topic, "partitions": each(n, "partition_index", timestamp=-1)}]}),
    "fetch": (12, lambda topic, n: {"topics": [
        {"topic": topic, "partitions": each(n, "partition", fetch_offset=1, partition_max_bytes=1 << 20)}]}),
    "offset_commit": (9, offset_commit),
    "offset_fetch": (9, lambda topic, n: {"groups": [{"group_id": topic, "topics": [
        {"name": topic, "partition_indexes": list(range(n))}]}]}),
}


def repeat(connections, request, seconds):
    """Each connection has one request in flight. Decoding the responses would take longer than the server does."""
    deadline, rounds = time.monotonic() + seconds, 0
    while time.monotonic() < deadline:
        for c in connections:
            c.send(*request)
        for c in connections:
            c.answer()
        rounds += 1
    return {"requests": rounds * len(connections)}


@workload(f"One kind of request on {CONNECTIONS} connections; a fetch has no session and finds nothing new",
          (Figure("CPU", "µs", lambda r: 1e6 * r["cpu"] / r["requests"], (Goal(0.5, "kafka"),)),),
          parameters={"api": list(REQUESTS), "partitions": [1, 1000]}, repeat=1)
def frequent(t, api, partitions):
    def run():
        return t.cost(lambda: repeat(connections, schema.encode(api, version, **request), t.seconds(2)))

    topic = await_group(t, t.new_topic(partitions))
    write_to_all(t.server, [topic], partitions)
    version, request = REQUESTS[api][0], REQUESTS[api][1](topic, partitions)
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(t.server.connect()) for _ in range(CONNECTIONS)]
        wait_for("a commit", lambda: not schema.errors(connections[0].ask("offset_commit", 9, **offset_commit(topic, partitions))))
        t.rest(writes=False)
        t.warm_up(run, 30)
        results = run()
        if errors := schema.errors(connections[0].ask(api, version, **request)):
            raise RuntimeError(f"{api} failed with {errors}")
    return results
