"""connections.py PORT OWN_PORT SCENE: what clients of a node see that limits their connections; one line for each claim.

PORT is a listener for clients, OWN_PORT the one that brokers use among themselves. The lines say nothing of whose node it is,
so that two nodes' can be compared. SCENE tells what kafka-configs has set before."""
import socket
import struct
import sys
import time

port, own, scene = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
ASK = struct.pack(">hhih", 18, 0, 7, -1)  # ApiVersions 0


def come(to=port, source="127.0.0.1"):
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


def at_once(count, source="127.0.0.1", to=port):
    """that many connections at once, none of which leaves: how each went"""
    all_ = [come(to, source) for _ in range(count)]
    began = time.time()
    ends = [outcome(s)[0] for s in all_]
    for s in all_:
        s.close()
    return {how: ends.count(how) for how in sorted(set(ends))}, time.time() - began


def about(seconds):
    return "at once" if seconds < 0.7 else "after a second" if seconds < 2.5 else "after several seconds"


if scene == "address":  # connection_creation_rate=1 for 127.0.0.1
    how, took = at_once(10)
    print(f"ten connections at once at rate 1: {how}")
    how, took = at_once(5)
    print(f"five more: {how}, {about(took)}")
    how, took = at_once(15, "127.0.0.2")
    print(f"fifteen of another address: {how}")
elif scene == "free":
    how, took = at_once(15)
    print(f"fifteen without a limit: {how}")
elif scene == "rate":  # max.connection.creation.rate=3
    how, took = at_once(15, "127.0.0.3")
    print(f"fifteen at once over the rate of the listener: {how}, {about(took)}")
elif scene == "ip":  # max.connections.per.ip=3, overrides 127.0.0.5:5
    for source in "127.0.0.4", "127.0.0.5":
        how, took = at_once(8, source)
        print(f"eight of {source}: {how}")
elif scene == "most":  # max.connections=4 for the broker
    clients = [come(source="127.0.0.6") for _ in range(4)]
    print("four clients:", [outcome(s)[0] for s in clients])
    fifth = come(source="127.0.0.6")
    fifth.settimeout(2)
    print("a fifth:", outcome(fifth)[0])
    clients[0].close()
    fifth.settimeout(6)
    print("when one has left it is", "served" if answer(fifth) else "closed")
    clients[0] = fifth
    broker = come(own, "127.0.0.7")
    print("one on the brokers' listener:", outcome(broker)[0])
    time.sleep(1.5)
    ends = [outcome(s)[0] for s in clients]  # which one had to go depends, at Kafka's, on the thread that looks first
    print("and of the clients are then closed:", ends.count("closed"))
