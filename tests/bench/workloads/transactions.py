"""Transactions of one record, one after the other."""
import collections
import os
import select
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor

from clients import await_coordinator
from harness import LIB, PinnedClient
from nodes import PORT
from raw import PRODUCE, Closed, batch, string
from table import Figure, workload

INIT, ADD, END = 22, 24, 26
NOT_YET = (14, 15, 16)  # the coordinator loads, or is not there yet
FIGURES = (Figure("CPU for each", "µs", lambda r: r["cpu"] / r["done"] * 1e6), Figure("transactions", "1/s", lambda r: r["done"] / r["elapsed"]))
CASES = {"parameters": {"producers": [1, 10]}, "warm_seconds": 30, "repeat": 1}


class Crowd:
    """Many connections, one thread: frames go out as they are, whole answers come back in the order they arrive."""

    def __init__(self, addr, count):
        self.poll, self.s, self.part = select.epoll(), [], [b""] * count
        for i in range(count):
            self.s.append(socket.create_connection((addr, PORT), 30))
            self.s[i].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.poll.register(self.s[i].fileno(), select.EPOLLIN)
        self.by_fd = {s.fileno(): i for i, s in enumerate(self.s)}

    @staticmethod
    def frame(key, version, body):
        head = struct.pack(">hhi", key, version, 0) + string("bench")
        return struct.pack(">i", len(head) + len(body)) + head + body

    def send(self, i, frame):
        self.s[i].sendall(frame)

    def answers(self, seconds=60):
        """[(connection, bytes behind the correlation id)], at least one"""
        out = []
        for fd, _ in self.poll.poll(seconds):
            i = self.by_fd[fd]
            got = self.s[i].recv(1 << 20)
            if not got:
                raise Closed("end of stream")
            data = self.part[i] + got
            while len(data) >= 4 and len(data) >= 4 + (n := struct.unpack_from(">i", data)[0]):
                out.append((i, data[8:4 + n]))
                data = data[4 + n:]
            self.part[i] = data
        if not out and seconds > 1 and not any(self.part):
            raise RuntimeError(f"no answer within {seconds} s")
        return out

    def close(self):
        for s in self.s:
            s.close()
        self.poll.close()


def transactional_id(c, name):
    await_coordinator(c, name, 1)
    for _ in range(600):
        a = c.call(INIT, 1, string(name) + struct.pack(">i", 60000))
        _, error, pid, epoch = a.take("ihqh")
        if error == 0:
            return pid, epoch
        if error not in NOT_YET + (51,):
            raise RuntimeError(f"InitProducerId: {error}")
        time.sleep(0.05)
    raise RuntimeError("no transaction coordinator")


class Writer:
    """Small transactions, one after the other: AddPartitionsToTxn, Produce, EndTxn, each when the one before is answered."""

    def __init__(self, t, topic, part, name, most):
        with t.server.connect() as c:
            pid, epoch = transactional_id(c, name)
        who = string(name) + struct.pack(">qh", pid, epoch)
        self.add = Crowd.frame(ADD, 1, who + struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, part))
        self.end = Crowd.frame(END, 1, who + b"\1")
        self.head = string(name) + struct.pack(">hii", -1, 30000, 1) + string(topic)
        one = lambda seq: batch([b"x" * 100], pid=pid, epoch=epoch, seq=seq, codec=16)  # 16: transactional
        self.produce = [Crowd.frame(PRODUCE, 8, self.head + struct.pack(">iii", 1, part, len(one(n))) + one(n)) for n in range(most)]
        self.at, self.done, self.retries = 0, 0, 0

    def frame(self):
        return (self.add, self.produce[self.done], self.end)[self.at] if self.done < len(self.produce) else None

    def heard(self, body):
        """True: it must be asked once more."""
        error = struct.unpack(">h", (body[-2:], produced(body), body[4:6])[self.at])[0]
        if error == 51 or error in NOT_YET:
            self.retries += 1
            return True
        if error:
            raise RuntimeError(f"{('AddPartitionsToTxn', 'Produce', 'EndTxn')[self.at]}: {error}")
        self.at = (self.at + 1) % 3
        self.done += self.at == 0
        return False


def produced(body):
    """The error of a Produce 8 answer of one partition, as bytes."""
    at = 4 + 2 + struct.unpack_from(">h", body, 4)[0] + 4 + 4
    return body[at:at + 2]


def exchange(crowd, ws, seconds):
    began, later, open_ = time.perf_counter(), collections.deque(), len(ws)
    for i, w in enumerate(ws):
        crowd.send(i, w.frame())
    while open_:
        now = time.perf_counter()
        while later and later[0][0] <= now:
            crowd.send(i := later.popleft()[1], ws[i].frame())
        for i, body in crowd.answers(0.0005 if later else 30):
            if ws[i].heard(body):  # the markers of the last one are still being written
                later.append((time.perf_counter() + 0.0005, i))
            elif ws[i].at == 0 and (now - began > seconds or ws[i].frame() is None):
                open_ -= 1
            else:
                crowd.send(i, ws[i].frame())
    return {"done": sum(w.done for w in ws)}


@workload("Raw producers", FIGURES, **CASES)
def txn_raw(t, producers):
    topic, crowd = t.new_topic(producers), Crowd(t.server.node.host, producers)
    t.callback(crowd.close)
    writers = [Writer(t, topic, i, f"{topic}-{i}", t.count(30000 // producers)) for i in range(producers)]
    return t.cost(lambda: exchange(crowd, writers, t.seconds(4)))


def download_client(_):
    os.environ.setdefault("PYTHONPATH", str(LIB))
    PinnedClient.find_spec("confluent_kafka")  # This adds it to PYTHONPATH.


@workload("librdkafka producers", FIGURES, download=download_client, **CASES)
def txn_librdkafka(t, producers):
    from confluent_kafka import Producer

    def commit(i):
        done, deadline = 0, time.monotonic() + t.seconds(4)
        while time.monotonic() < deadline:
            clients[i].begin_transaction()
            clients[i].produce(topic, b"x" * 100, partition=i)
            clients[i].commit_transaction(60)
            done += 1
        return done
    topic = t.new_topic(producers)
    clients = [Producer({"bootstrap.servers": t.server.address, "transactional.id": f"{topic}-{i}", "linger.ms": 0, "log_level": 0})
               for i in range(producers)]
    for client in clients:
        client.init_transactions(60)
    with ThreadPoolExecutor(producers) as pool:
        return t.cost(lambda: {"done": sum(pool.map(commit, range(producers)))})
