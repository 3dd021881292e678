"""A tenant's p99 for a small produce, alone and beside a tenant that does the worst within its limits.

Both tenants have the limits of the example in doc/multi-tenancy.md. The quiet tenant sends 100 bytes with acks=all at a fixed
rate, to an ordinary topic and to one that recompresses on a worker. Latency runs from the intended send time. A case fails if
one of those requests fails, or if the load got an unexpected error or one of its requests was never served.

To add a kind of load, write a function with @kind. It prepares the node, and returns the greedy tenant's Load."""
import functools
import itertools
import multiprocessing
import os
import threading
import time
from typing import NamedTuple

import raw
import schema
from clients import login
from greedy import LIMITS, MIB, gzip_batch, hard_to_compress, produce, produced, search, searched, zstd_bomb, zstd_level
from nodes import with_users
from table import OURS, Figure, Goal, workload
from waiting import until

GOAL_MS, RATE = 50, 100
TOPIC, CLOSED = 2, -2
UNKNOWN_TOPIC, NOT_LEADER, TIMED_OUT, POLICY_VIOLATION, INVALID_RECORD, THROTTLED = 3, 6, 7, 44, 87, 89
PROBES = {"quiet.plain": "", "quiet.gzip": "compression.type=gzip"}
KINDS = {}
RESULTS = {raw.PRODUCE: lambda c: produced(c)[0], raw.LIST_OFFSETS: lambda c: searched(c)[0]}  # by API key: a response's error codes
processes = multiprocessing.get_context("fork")


class Load(NamedTuple):
    """Each connection repeats the requests in turn, as fast as the node responds, and ignores throttle times."""
    requests: list  # each is an API key, version and body, or a function that returns them
    connections: int
    codes: set = {0}  # of a request that is served
    refusals: set = {TIMED_OUT, POLICY_VIOLATION, THROTTLED}  # those of limits; all other codes are unexpected
    reconnect: bool = False  # a new connection for each request, which evades the muting of a throttled one


def codes_in(response):
    """Unlike schema.errors, with 0."""
    if isinstance(response, dict):
        return set().union(*({v} if k.endswith("error_code") else codes_in(v) for k, v in response.items()))
    return set().union(*map(codes_in, response)) if isinstance(response, list) else set()


@functools.lru_cache(maxsize=16)
def codes_after_throttle_time(api, version, rest):
    """Decoding takes longer than serving, so equal responses are decoded once."""
    return codes_in(schema.decode(api, version, raw.Cursor(bytes(4 + schema.load(api, version)[1]) + rest)))


def request(api, version, /, **fields):
    """For APIs whose response starts with the throttle time, and Produce in version 8."""
    key, flexible, _, _ = schema.load(api, version)
    RESULTS.setdefault(key, lambda c: codes_after_throttle_time(api, version, c.data[c.at + flexible + 4:]))
    return schema.encode(api, version, **fields)


def kind(function):
    KINDS[function.__name__] = function
    return function


def new_topic(node, name, configs="", partitions=1):
    return node.create(name, partitions, *configs.split())


def with_files(node, topic, partitions):
    with node.connect() as c:
        c.call(*produce(topic, zstd_bomb(1), partitions))
    return topic


@kind
def small_batches(node):
    topic = with_files(node, new_topic(node, "greedy.t", zstd_level(22), 560), 560)
    return Load([produce(topic, raw.batch([hard_to_compress(16000)]), 560)], 4)


@kind
def large_batches(node):
    return Load([produce(new_topic(node, "greedy.t", zstd_level(22)), gzip_batch(hard_to_compress(4 * MIB)))], 16)


@kind
def many_connections(node):
    return Load([produce(new_topic(node, "greedy.t", zstd_level(3)), gzip_batch(hard_to_compress(60000)))], 500)


@kind
def bombs(node):
    return Load([produce(new_topic(node, "greedy.t", "cleanup.policy=compact"), zstd_bomb(60 * MIB))], 32, reconnect=True)


@kind
def reconnections(node):
    return Load([produce(new_topic(node, "greedy.t", "cleanup.policy=compact"), zstd_bomb(60000))], 32, reconnect=True)


@kind
def expansion(node):
    topic = with_files(node, new_topic(node, "greedy.t", "compression.type=uncompressed retention.bytes=1", 32), 32)
    return Load([produce(topic, zstd_bomb(1000000), 32)], 4)


@kind
def searches(node):
    topic = new_topic(node, "greedy.t", partitions=32)
    with node.connect() as c:
        c.call(*produce(topic, zstd_bomb(60 * MIB), 32))
    return Load([search(topic, 2)], 32)


@kind
def compaction(node):
    """Each batch is in a segment of its own, because their timestamps are more than segment.ms apart."""
    topic = new_topic(node, "greedy.t", "cleanup.policy=compact segment.ms=600000 min.cleanable.dirty.ratio=0")
    times = iter(range(1, 1 << 40, 700000))
    return Load([lambda: produce(topic, zstd_bomb(60 * MIB, os.urandom(8), next(times)))], 1)


@kind
def refused_records(node):
    topic = new_topic(node, "greedy.t", "cleanup.policy=compact", 7)
    return Load([produce(topic, raw.batch([b""] * 100000), 7)], 4, codes={INVALID_RECORD})


@kind
def huge_requests(node):
    topic = with_files(node, new_topic(node, "greedy.t", partitions=100), 100)
    return Load([produce(topic, raw.batch([os.urandom(1000000)]), 100)], 2, reconnect=True)


# --- Other APIs. The tenant's 1,000 partitions are the most that its default policy allows.

NAMES = [f"greedy.company.department-{i % 40}.service.events.{i}" for i in range(1000)]


def create_all(names, partitions):
    return request("create_topics", 4, topics=[dict(name=x, num_partitions=partitions, replication_factor=1) for x in names])


def commit(group, topic, metadata, partitions):
    return request("offset_commit", 8, group_id=group, topics=[
        dict(name=topic, partitions=[dict(partition_index=i, committed_metadata=metadata) for i in range(partitions)])])


def prepare(node, *requests):
    """Repeats each request as the super user until it succeeds."""
    with node.connect() as c:
        for one in requests:
            assert until(lambda: RESULTS[one[0]](c.call(*one)) == {0}, 30), f"API {one[0]} fails"


def with_coordinator(node, topic):
    prepare(node, request("find_coordinator", 4, coordinator_keys=["greedy.g"]), commit("greedy.g", topic, "", 1))


@kind
def topics(node):
    """These versions are throttled by the mutation rate, but not refused."""
    names, batch = NAMES[:500], raw.batch([b"creates the files"])
    write = request("produce", 8, acks=1, timeout_ms=30000, topic_data=[
        dict(name=x, partition_data=[dict(index=i, records=batch) for i in range(2)]) for x in names])
    return Load([create_all(names, 2), write, request("delete_topics", 3, topic_names=names, timeout_ms=60000)], 1,
                refusals={UNKNOWN_TOPIC, NOT_LEADER}, reconnect=True)


@kind
def configs(node):
    def alter(value):
        changes = [dict(name=key, value=value) for key in ("retention.ms", "retention.bytes", "flush.ms")]
        return request("incremental_alter_configs", 1, resources=[dict(resource_type=TOPIC, resource_name=x, configs=changes) for x in NAMES])
    prepare(node, create_all(NAMES, 1))
    describe = request("describe_configs", 4, resources=[
        dict(resource_type=TOPIC, resource_name=x, configuration_keys=["segment.ms"]) for x in NAMES * 9], include_documentation=True)
    return Load([alter("100000000"), alter("200000000"), describe], 2, reconnect=True)


def joins(node, members, subscription):
    """That many members join one group, again and again, each time with another subscription."""
    def join():
        n = next(numbers)
        return request("consumer_group_heartbeat", 1, group_id="greedy.g", member_id=f"member-{n % members}", rebalance_timeout_ms=60000,
                       topic_partitions=[], **subscription(n))
    numbers = itertools.count()
    prepare(node, create_all(NAMES, 1))
    with_coordinator(node, NAMES[0])
    return Load([join], 4, reconnect=True)


@kind
def heartbeats(node):
    """A group may have 200,000 subscriptions."""
    return joins(node, 200, lambda n: dict(subscribed_topic_names=NAMES[n % 97:]))


@kind
def regexes(node):
    """A group may have 100 different expressions, including the one that a member is about to replace."""
    slow = "|".join(f".*.*-{i}[xz].*" for i in range(99))
    load = joins(node, 99, lambda n: dict(subscribed_topic_regex=f"{slow}|.*-7[.].*|{n}"))
    for i in range(300):
        prepare(node, request("init_producer_id", 1, transactional_id=NAMES[i], transaction_timeout_ms=60000) if i else
                request("find_coordinator", 4, key_type=1, coordinator_keys=NAMES[:1]))
    return load._replace(requests=load.requests + [request("list_transactions", 2, transactional_id_pattern=slow)])


@kind
def commits(node):
    topic = new_topic(node, "greedy.t", partitions=1000)
    with_coordinator(node, topic)
    return Load([commit("greedy.g", topic, "m" * 900, 1000)], 8, reconnect=True)


@kind
def fetches(node):
    """A throttled connection counts until its throttle time ends, so reconnecting can reach --max-connections."""
    topic = with_files(node, new_topic(node, "greedy.t", partitions=1000), 1000)
    partitions = [dict(partition=i, partition_max_bytes=MIB) for i in range(1000)]
    return Load([request("fetch", 12, topics=[dict(topic=topic, partitions=partitions)])], 16, refusals={CLOSED}, reconnect=True)


@kind
def long_lists(node):
    topic, names = new_topic(node, "greedy.t"), [f"greedy.{i}" for i in range(49000)]
    with_coordinator(node, topic)
    return Load([request("metadata", 9, topics=[dict(name=x) for x in names], allow_auto_topic_creation=False),
                 request("find_coordinator", 4, coordinator_keys=names),
                 request("offset_fetch", 7, group_id="greedy.g", topics=[dict(name=topic, partition_indexes=range(49000))]),
                 produce(topic, raw.batch([b""]), 14000), search(topic, 14000)], 4, codes={0, UNKNOWN_TOPIC}, reconnect=True)


class Tally:
    """Of the greedy tenant's responses. It is shared between processes, and has no lock that a killed one could hold."""

    def __init__(self, load):
        self.load, self.served = load, processes.RawArray("q", len(load.requests))
        self.refused, self.unexpected, self.example = (processes.RawValue("q") for _ in range(3))

    def count(self, i, codes):
        if odd := codes - self.load.codes - self.load.refusals:
            self.unexpected.value += 1
            self.example.value = min(odd)
        elif codes & self.load.codes:
            self.served[i] += 1
        else:
            self.refused.value += 1

    def flaw(self):
        if self.unexpected.value:
            return "a connection was closed" if self.example.value == CLOSED else f"error {raw.name(self.example.value)}"
        return None if all(self.served) else f"its request {list(self.served).index(0) + 1} was never served"


def run_load(node, load, ready, tally):
    def repeat(c):
        start.wait()
        for i, one in itertools.cycle(enumerate(load.requests)):
            try:
                c = c or login(node, "greedy")
                call = one() if callable(one) else one
                codes = RESULTS[call[0]](c.call(*call))
            except (OSError, raw.Closed):
                codes = {CLOSED}
            tally.count(i, codes)
            if c and (load.reconnect or codes == {CLOSED}):
                c.close()
                c = None

    start = threading.Event()
    for _ in range(load.connections):
        threading.Thread(target=repeat, args=(login(node, "greedy"),), daemon=True).start()
    ready.set()
    start.set()
    threading.Event().wait()


def probe(node, topic, seconds, results):
    """Reports the p99 in ms, or None after an error. A request that is never sent counts as late, too."""
    request, latencies = produce(topic, raw.batch([bytes(100)])), []
    try:
        with login(node, "quiet") as c:
            began = time.monotonic()
            for due in (began + i / RATE for i in range(int(seconds * RATE))):
                time.sleep(max(0, due - time.monotonic()))
                if time.monotonic() < began + seconds + 1 and produced(c.call(*request))[0] != {0}:
                    raise OSError("the request failed")
                latencies.append((time.monotonic() - due) * 1000)
    except (OSError, raw.Closed):
        return results.send(None)
    latencies.sort()
    results.send(latencies[len(latencies) * 99 // 100])


def measure(node, seconds):
    pipes = [processes.Pipe(duplex=False) for _ in PROBES]
    for topic, (_, results) in zip(PROBES, pipes):
        processes.Process(target=probe, args=(node, topic, seconds, results), daemon=True).start()
    return [results.recv() for results, _ in pipes]


@workload("A quiet tenant beside a greedy one",
          (Figure("p99 alone", "ms", "alone"), Figure("p99 beside it", "ms", "beside"), Figure("the largest rise", "ms", "rise", (Goal(GOAL_MS),)),
           Figure("event loop's CPU", "cores", lambda r: r["loop"] / r["elapsed"]), Figure("CPU", "cores", lambda r: r["cpu"] / r["elapsed"])),
          OURS, parameters={"greedy": list(KINDS)}, settings=(*with_users("greedy", "quiet"), "log.cleaner.backoff.ms=100"), fresh=True, repeat=1)
def tenant_isolation(t, greedy):
    node = t.server
    for name in "greedy", "quiet":
        node.admin("tenants", "--create", "--tenant", name, "--user", name, *LIMITS.split())
    for topic, configs in PROBES.items():
        with_files(node, new_topic(node, topic, configs), 1)
    load = KINDS[greedy](node)
    t.rest(writes=False)
    alone, ready, tally = measure(node, t.seconds(15) / 5), processes.Event(), Tally(load)
    process = processes.Process(target=run_load, args=(node, load, ready, tally), daemon=True)
    process.start()
    t.callback(process.kill)
    if not ready.wait(60):
        raise RuntimeError("the greedy tenant could not connect")
    results = t.cost(lambda: {"probes": measure(node, t.seconds(15))})
    until(lambda: all(tally.served) or tally.unexpected.value, 35)  # some requests take longer than the measurement
    if None in alone + results["probes"]:
        raise RuntimeError("a request of the quiet tenant got an error")
    if flaw := tally.flaw():
        raise RuntimeError(f"the load is invalid: {flaw}")
    return results | {"alone": max(alone), "beside": max(results["probes"]), "rise": max(b - a for a, b in zip(alone, results["probes"]))}
