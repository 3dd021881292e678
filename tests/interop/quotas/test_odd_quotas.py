"""Extreme quota values, clients that ignore throttle times, and unknown hosts."""
import statistics
import struct
import time

import pytest

import raw

PORT = 24480
ALTER = 49
RATE, CONNECTIONS = "producer_byte_rate", "connection_creation_rate"


@pytest.fixture
def port(namespace):
    return PORT


def nullable(s):
    return b"\xff\xff" if s is None else raw.string(s)


def change(kind, name, key, value):
    return (struct.pack(">ii", 1, 1) + raw.string(kind) + nullable(name) + struct.pack(">i", 1) + raw.string(key)
            + struct.pack(">dbb", value or 0.0, value is None, 0))


def alter(kind, name, key, value, rest=0.5):
    """what the node says to one quota; value None removes it"""
    with raw.Conn(PORT) as c:
        c = c.call(ALTER, 0, change(kind, name, key, value))
        code = c.take("iih")[2]
        time.sleep(0 if code else rest)  # the broker hears of it
        return f"{raw.name(code)}: {c.string()}" if code else "taken"


def ask_produce(c, client, size):
    records = raw.batch([bytes(size)])
    c.send(raw.PRODUCE, 8, nullable(None) + struct.pack(">hii", 1, 10000, 1) + raw.string("t") + struct.pack(">iii", 1, 0, len(records)) + records, client)


def told(c):
    """how long the answer to a Produce has its client be silent, in ms"""
    a = c.answer()[1]
    a.take("i"), a.string()
    code = a.take("iih")[2]
    assert code == 0, raw.name(code)
    return struct.unpack(">i", a.data[-4:])[0]


def produce(c, client, size):
    ask_produce(c, client, size)
    return told(c)


def seconds(since):
    return time.monotonic() - since


def waits(client):
    """Under 1000 bytes a second: one too many, and the next at once. How long it was told to wait, and did."""
    with raw.Conn(PORT, 60) as c, raw.Conn(PORT) as other:
        silent, began = produce(c, client, 14000) / 1000, time.monotonic()
        ask_produce(c, client, 100)
        slowest = 0
        while seconds(began) < silent - 0.3:
            asked = time.monotonic()
            produce(other, "quiet", 100)
            slowest = max(slowest, seconds(asked))
            time.sleep(0.02)
        told(c)
        return silent, seconds(began), slowest


def at_once(count):
    """how many of them are closed"""
    all_, closed = [raw.Conn(PORT) for _ in range(count)], 0
    for c in all_:
        try:
            c.api_versions()
        except raw.Closed:
            closed += 1
        c.close()
    return closed


def observations():
    """Yields what clients see, in terms that do not depend on the kind of node."""
    for value in 0.0, -1.0, 0.5, float("nan"), float("inf"), 1e300:
        yield f"a quota of {value} bytes: {alter('client-id', 'odd', RATE, value)}"
    yield "a quota of one byte: " + alter("client-id", "odd", RATE, 1.0)
    with raw.Conn(PORT) as c:
        yield f"who sends 500 is to wait for {produce(c, 'odd', 500) / 1000:.0f} s"
    yield "an enormous quota: " + alter("client-id", "much", RATE, 9.2e18)
    with raw.Conn(PORT) as c:
        yield "who sends 900000 is to wait for " + str(produce(c, "much", 900000))
    yield "an ordinary one: " + alter("client-id", "deaf", RATE, 1000.0)
    silent, waited, slowest = waits("deaf")
    yield f"who does not wait is told to for {silent:.0f} s, and answered " + ("then" if abs(waited - silent) < 0.5 else f"after {waited:.1f} s")
    yield "somebody else meanwhile: " + ("served" if slowest < 1 else f"waits for {slowest:.1f} s")
    yield "a host that nobody knows: " + alter("ip", "no.such.host.invalid", CONNECTIONS, 1.0)
    yield "this host by its name: " + alter("ip", "localhost", CONNECTIONS, 1.0)
    time.sleep(11)  # those that came before do not count any more
    yield "fifteen connections at once from there: " + ("some are closed" if at_once(15) else "all are served")
    time.sleep(11)
    yield "without it: " + alter("ip", "localhost", CONNECTIONS, None)


def freed(check, name, change):
    """A quota of one byte: who is silenced by it for an hour is heard when it changes."""
    alter("client-id", name, RATE, 1.0)
    with raw.Conn(PORT, 10) as c:
        silent = produce(c, name, 5000)
        c.send(raw.API_VERSIONS, 0, b"")
        began = time.monotonic()
        alter("client-id", name, RATE, change, 0)
        c.answer()
        took = seconds(began)
        check(f"{name}: {silent / 1000:.0f} s of silence are over in {took * 1000:.0f} ms", silent > 3600000 and took < 2)


def memory(pid):
    return int(next(x for x in open(f"/proc/{pid}/status") if x.startswith("VmRSS")).split()[1]) // 1024


def latency(c, count=300):
    took = []
    for _ in range(count):
        began = time.monotonic()
        produce(c, "quiet", 100)
        took.append(seconds(began) * 1000)
    return statistics.median(took)


def flood(check, pid, count=100000):
    """As many client ids, each with a budget of its own of everything that is counted."""
    for key in RATE, "consumer_byte_rate", "request_percentage":
        alter("client-id", None, key, 1e6)
    with raw.Conn(PORT) as quiet, raw.Conn(PORT, 60) as c:
        before, alone = memory(pid), latency(quiet)
        for i in range(0, count, 500):
            frames = b""
            for n in range(i, i + 500):
                head = struct.pack(">hhi", raw.API_VERSIONS, 0, n) + raw.string(f"somebody-with-a-name-of-some-length-{n}")
                frames += struct.pack(">i", len(head)) + head
            c.raw(frames)
            for n in range(i, i + 500):
                assert c.answer()[0] == n
        more, after = memory(pid) - before, latency(quiet)
    check(f"{count} client ids take {more} MiB", more < 100)
    check(f"somebody else's Produce takes {alone:.2f} ms before them and {after:.2f} ms after", after < 2 * alone + 1)
    for key in RATE, "consumer_byte_rate", "request_percentage":
        alter("client-id", None, key, None)


def leave(check):
    """Names are looked up one after the other, and some of them when nobody waits any more, or the node stops."""
    with raw.Conn(PORT) as c, raw.Conn(PORT) as other:
        c.send(ALTER, 0, change("ip", "no.such.host.invalid", CONNECTIONS, 1.0))
        began = time.monotonic()
        other.api_versions()
        check("nobody else waits while a host is looked for", seconds(began) < 1)
    for i in range(20):
        with raw.Conn(PORT) as c:
            c.send(ALTER, 0, change("ip", f"no.{i}.host.invalid", CONNECTIONS, 1.0))


def with_topic(node):
    with raw.Conn(PORT, 60) as c:
        assert c.create("t") == 0 and c.wait_leader("t")
    return node


def test_beside_kafka(start_kafka_node, start_node, check):
    kafka = with_topic(start_kafka_node())
    theirs = list(observations())
    kafka.kill()
    node = with_topic(start_node())
    for got, wanted in zip(observations(), theirs, strict=True):
        check.equal(wanted, got, wanted)
    check.equal("a clean stop", node.stop(), 0)


def test_beyond_kafka(start_node, check):
    node = with_topic(start_node())
    freed(check, "raised", 1e9)
    freed(check, "removed", None)
    flood(check, node.server.pid)
    leave(check)
    check.equal("a clean stop during lookups", node.stop(), 0)
