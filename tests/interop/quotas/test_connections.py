"""Limits on the number and rate of connections, set by kafka-configs at run time, act as in Apache Kafka."""
import socket
import struct
import time

import pytest

PORT, CLIENTS = 24460, 24462  # the brokers' listener and the clients'
LISTENERS = f"PLAINTEXT://127.0.0.1:{PORT},CLIENTS://127.0.0.1:{CLIENTS}"
CONFIG = f"""listeners={LISTENERS},CONTROLLER://127.0.0.1:{PORT + 1}
advertised.listeners={LISTENERS}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:PLAINTEXT
inter.broker.listener.name=PLAINTEXT"""
ASK = struct.pack(">hhih", 18, 0, 7, -1)  # ApiVersions 0


@pytest.fixture
def port(namespace):
    return PORT


def come(to=CLIENTS, source="127.0.0.1"):
    s = socket.create_connection(("127.0.0.1", to), 5, source_address=(source, 0))
    s.settimeout(6)
    return s


def answer(s):
    """a whole one; nothing when the connection has ended"""
    got = b""
    while len(got) < 4 or len(got) < 4 + struct.unpack(">i", got[:4])[0]:
        more = s.recv(65536)
        if not more:
            return b""
        got += more
    return got


def outcome(s):
    """served, or how it ended; and after how many seconds, to the nearest half"""
    began = time.time()
    try:
        s.sendall(struct.pack(">i", len(ASK)) + ASK)
        how = "served" if answer(s) else "closed"
    except socket.timeout:
        how = "silent"
    except OSError:
        how = "closed"
    return how, time.time() - began


def at_once(count, source="127.0.0.1", to=CLIENTS):
    """that many connections at once, none of which leaves: how each went"""
    all_ = [come(to, source) for _ in range(count)]
    began = time.time()
    ends = [outcome(s)[0] for s in all_]
    for s in all_:
        s.close()
    return {how: ends.count(how) for how in sorted(set(ends))}, time.time() - began


def about(seconds):
    return "at once" if seconds < 0.7 else "after a second" if seconds < 2.5 else "after several seconds"


def timed(count, source="127.0.0.1"):
    how, took = at_once(count, source)
    return how, about(took)


def over_the_maximum():
    clients = [come(source="127.0.0.6") for _ in range(4)]
    yield "four clients", [outcome(s)[0] for s in clients]
    fifth = come(source="127.0.0.6")
    fifth.settimeout(2)
    yield "a fifth", outcome(fifth)[0]
    clients[0].close()
    fifth.settimeout(6)
    yield "when one has left it is", "served" if answer(fifth) else "closed"
    clients[0] = fifth
    broker = come(PORT, "127.0.0.7")
    yield "one on the brokers' listener", outcome(broker)[0]
    time.sleep(1.5)
    ends = [outcome(s)[0] for s in clients]  # which one had to go depends, at Kafka's, on the thread that looks first
    yield "and of the clients are then closed", ends.count("closed")


def observations(kafka_tools):
    """Yields pairs of a description and what clients saw."""
    def alter(arguments):
        kafka_tools(f"{configs} {arguments}").require()
        time.sleep(1)

    configs = f"configs --bootstrap-server 127.0.0.1:{PORT} --alter --entity-type"
    yield "fifteen without a limit", at_once(15)[0]
    alter("ips --entity-name 127.0.0.1 --add-config connection_creation_rate=1")
    time.sleep(11)  # earlier connections leave the quota's windows
    yield "ten connections at once at rate 1", at_once(10)[0]
    yield "five more", timed(5)
    yield "fifteen from another address", at_once(15, "127.0.0.2")[0]
    time.sleep(11)  # kafka-configs has the limited address too
    alter("ips --entity-name 127.0.0.1 --delete-config connection_creation_rate")
    yield "fifteen after the limit is deleted", at_once(15)[0]
    alter("brokers --entity-name 1 --add-config listener.name.clients.max.connection.creation.rate=1")
    time.sleep(11)
    yield "fifteen at once over the rate of the listener", timed(15, "127.0.0.3")
    alter("brokers --entity-name 1 --delete-config listener.name.clients.max.connection.creation.rate")
    alter("brokers --entity-default --add-config max.connections.per.ip=3,max.connections.per.ip.overrides=[127.0.0.5:5]")
    for source in "127.0.0.4", "127.0.0.5":
        yield f"eight from {source}", at_once(8, source)[0]
    alter("brokers --entity-default --delete-config max.connections.per.ip,max.connections.per.ip.overrides")
    alter("brokers --entity-default --add-config max.connections=4")
    yield from over_the_maximum()
    alter("brokers --entity-default --delete-config max.connections")
    yield "the status for an unknown host", kafka_tools(f"{configs} ips --entity-name no-such-host.invalid --add-config connection_creation_rate=1").status
    yield "fifteen after all limits are deleted", at_once(15)[0]


def test_connections(kafka_tools, start_kafka_node, start_node, check):
    kafka = start_kafka_node(CONFIG)
    theirs = dict(observations(kafka_tools))
    kafka.kill()
    node = start_node(CONFIG)
    for what, got in observations(kafka_tools):
        check.equal(f"{what}: {theirs[what]}", got, theirs[what])
    check("the node still runs", node.runs())
