#!/usr/bin/env python3
"""tenant_isolation.py: a tenant's p99 for a small produce, alone and beside a tenant that does the worst within its limits.

Each kind of load gets a new node, and both tenants have the limits of the example in doc/multi-tenancy.md. The quiet tenant
sends 100 bytes with acks=all at a fixed rate, to an ordinary topic and to one that recompresses on a worker. Latency runs from
the intended send time. "turn" is the event loop's longest iteration in CPU time, which can include several requests.
"stolen" is the CPU time that the host of a virtual machine took away meanwhile, which delays both tenants.

The exit status is 1 if a p99 rises by more than 50 ms (MISSED), or one of those requests fails (FAILED). It is also 1 if a load
is not what it claims to be (INVALID): it got an unexpected error, or one of its requests was never served.

To add a kind of load, write a function with @kind. It prepares the node, and returns the greedy tenant's Load."""
import argparse
import contextlib
import functools
import itertools
import multiprocessing
import os
import re
import struct
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import NamedTuple
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "interop/lib"))
import raw  # noqa: E402
import schema  # noqa: E402
from cluster import INTEROP, ROOKERY, sh  # noqa: E402
from greedy import (LIMITS, MIB, TenantNode, gzip_batch, hard_to_compress, produce, produced, search, searched,  # noqa: E402
                    zstd_bomb, zstd_level)
from waiting import until  # noqa: E402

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


def with_files(node, topic, partitions):
    with raw.Conn(node.port, timeout=60) as c:
        c.call(*produce(topic, zstd_bomb(1), partitions))
    return topic


@kind
def small_batches(node):
    topic = with_files(node, node.topic("greedy.t", zstd_level(22), 560), 560)
    return Load([produce(topic, raw.batch([hard_to_compress(16000)]), 560)], 4)


@kind
def large_batches(node):
    return Load([produce(node.topic("greedy.t", zstd_level(22)), gzip_batch(hard_to_compress(4 * MIB)))], 16)


@kind
def many_connections(node):
    return Load([produce(node.topic("greedy.t", zstd_level(3)), gzip_batch(hard_to_compress(60000)))], 500)


@kind
def bombs(node):
    return Load([produce(node.topic("greedy.t", "cleanup.policy=compact"), zstd_bomb(60 * MIB))], 32, reconnect=True)


@kind
def reconnections(node):
    return Load([produce(node.topic("greedy.t", "cleanup.policy=compact"), zstd_bomb(60000))], 32, reconnect=True)


@kind
def expansion(node):
    topic = with_files(node, node.topic("greedy.t", "compression.type=uncompressed retention.bytes=1", 32), 32)
    return Load([produce(topic, zstd_bomb(1000000), 32)], 4)


@kind
def searches(node):
    topic = node.topic("greedy.t", partitions=32)
    with raw.Conn(node.port) as c:
        c.call(*produce(topic, zstd_bomb(60 * MIB), 32))
    return Load([search(topic, 2)], 32)


@kind
def compaction(node):
    """Each batch is in a segment of its own, because their timestamps are more than segment.ms apart."""
    topic = node.topic("greedy.t", "cleanup.policy=compact segment.ms=600000 min.cleanable.dirty.ratio=0")
    times = iter(range(1, 1 << 40, 700000))
    return Load([lambda: produce(topic, zstd_bomb(60 * MIB, os.urandom(8), next(times)))], 1)


@kind
def refused_records(node):
    topic = node.topic("greedy.t", "cleanup.policy=compact", 7)
    return Load([produce(topic, raw.batch([b""] * 100000), 7)], 4, codes={INVALID_RECORD})


@kind
def huge_requests(node):
    topic = with_files(node, node.topic("greedy.t", partitions=100), 100)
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
    with raw.Conn(node.port, timeout=60) as c:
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
    topic = node.topic("greedy.t", partitions=1000)
    with_coordinator(node, topic)
    return Load([commit("greedy.g", topic, "m" * 900, 1000)], 8, reconnect=True)


@kind
def fetches(node):
    """A throttled connection counts until its throttle time ends, so reconnecting can reach --max-connections."""
    topic = with_files(node, node.topic("greedy.t", partitions=1000), 1000)
    partitions = [dict(partition=i, partition_max_bytes=MIB) for i in range(1000)]
    return Load([request("fetch", 12, topics=[dict(topic=topic, partitions=partitions)])], 16, refusals={CLOSED}, reconnect=True)


@kind
def long_lists(node):
    topic, names = node.topic("greedy.t"), [f"greedy.{i}" for i in range(49000)]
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
                c = c or node.login("greedy")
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
        threading.Thread(target=repeat, args=(node.login("greedy"),), daemon=True).start()
    ready.set()
    start.set()
    threading.Event().wait()


def probe(node, topic, seconds, results):
    """Reports (p99, maximum) in ms, or None after an error. A request that is never sent counts as late, too."""
    request, latencies = produce(topic, raw.batch([bytes(100)])), []
    try:
        with node.login("quiet") as c:
            began = time.monotonic()
            for due in (began + i / RATE for i in range(int(seconds * RATE))):
                time.sleep(max(0, due - time.monotonic()))
                if time.monotonic() < began + seconds + 1 and produced(c.call(*request))[0] != {0}:
                    raise OSError("the request failed")
                latencies.append((time.monotonic() - due) * 1000)
    except (OSError, raw.Closed):
        return results.send(None)
    latencies.sort()
    results.send((latencies[len(latencies) * 99 // 100], latencies[-1]))


def measure(node, seconds):
    pipes = [processes.Pipe(duplex=False) for _ in PROBES]
    for topic, (_, results) in zip(PROBES, pipes):
        processes.Process(target=probe, args=(node, topic, seconds, results), daemon=True).start()
    return [results.recv() for results, _ in pipes]


def start_node(folder, port, limits):
    """With the library that measures the turns of its event loop."""
    sh("cc", "-D_GNU_SOURCE", "-O2", "-shared", "-fPIC", "-o", f"{folder}/probe.so", f"{INTEROP}/wire/turns_probe.c", "-ldl")
    Path(folder, "turns").write_bytes(bytes(16))
    with mock.patch.dict(os.environ, LD_PRELOAD=f"{folder}/probe.so", TURNS_FILE=f"{folder}/turns"):
        return TenantNode(ROOKERY, folder, port, limits, "log.cleaner.backoff.ms=100\n"
                          "transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1")


def longest_turn_ms(node):
    """Since the last call."""
    with open(f"{node.folder}/turns", "r+b", buffering=0) as f:
        ns, = struct.unpack("q", f.read(8))
        os.pwrite(f.fileno(), bytes(8), 0)
    return ns / 1e6


def stolen_ms():
    with open("/proc/stat") as f:
        return int(f.readline().split()[8]) * 1000 // os.sysconf("SC_CLK_TCK")


def run_kind(name, node, seconds, may_reconnect):
    """Prints one row. True: the goal holds."""
    for topic, configs in PROBES.items():
        with_files(node, node.topic(topic, configs), 1)
    load = KINDS[name](node)
    load = load._replace(reconnect=load.reconnect and may_reconnect)
    os.sync()
    alone = measure(node, seconds / 5)
    ready, tally = processes.Event(), Tally(load)
    greedy = processes.Process(target=run_load, args=(node, load, ready, tally), daemon=True)
    longest_turn_ms(node)
    greedy.start()
    try:
        assert ready.wait(60), "the greedy tenant could not connect"
        before, began, stolen = node.cpu_seconds(), time.monotonic(), stolen_ms()
        beside = measure(node, seconds)
        stolen = stolen_ms() - stolen
        loop, total = (100 * (b - a) / (time.monotonic() - began) for a, b in zip(before, node.cpu_seconds()))
        until(lambda: all(tally.served) or tally.unexpected.value, 35)  # some requests take longer than the measurement
    finally:
        greedy.kill()
    if None in alone + beside:
        print(f"{name:18}FAILED: a request of the quiet tenant got an error", flush=True)
        return False
    flaw = tally.flaw()
    verdict = f"INVALID: {flaw}" if flaw else "ok" if all(b[0] - a[0] <= GOAL_MS for a, b in zip(alone, beside)) else "MISSED"
    print(f"{name:18}" + "".join(f"{a[0]:8.1f}{b[0]:8.1f}{b[1]:8.1f}" for a, b in zip(alone, beside))
          + f"{sum(tally.served):9}{tally.refused.value:8}{loop:7.0f}{total:6.0f}{longest_turn_ms(node):6.0f}"
          + f"{node.peak_mib():7.0f}{stolen:8}  {verdict}", flush=True)
    return verdict == "ok"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", help="a regular expression for the kinds: " + ", ".join(KINDS))
    parser.add_argument("--seconds", type=float, default=15, help="beside each load; a fifth of that alone (default: 15)")
    parser.add_argument("--limits", default=LIMITS, help="other options for `rookery tenants --create`; '' for no limits")
    parser.add_argument("--no-reconnect", action="store_true", help="the greedy tenant does not reconnect to evade throttling")
    parser.add_argument("--port", type=int, default=24330, help="the first of three ports")
    args = parser.parse_args()
    print(f"{'':18}{'plain topic, ms':>24}{'recompressing topic, ms':>24}{'greedy tenant':>17}{'CPU, %':>13}{'turn':>6}{'peak':>7}{'stolen':>8}")
    print(f"{'load':18}" + f"{'alone':>8}{'p99':>8}{'max':>8}" * 2 + f"{'served':>9}{'refused':>8}{'loop':>7}{'all':>6}{'ms':>6}{'MiB':>7}"
          + f"{'ms':>8}")
    results = []
    for name in filter(re.compile(args.only).search, KINDS):
        with tempfile.TemporaryDirectory(dir=os.environ.get("BENCH_DIR")) as folder, contextlib.ExitStack() as stack:
            stack.callback(TenantNode.kill_all)
            results.append(run_kind(name, start_node(folder, args.port, args.limits), args.seconds, not args.no_reconnect))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
