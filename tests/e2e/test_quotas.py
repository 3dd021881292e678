"""The metrics, rookery quotas top and rookery quotas bill show what each of two users consumes."""
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import ROOKERY
from command import Result, background, count, rookery, tool
from node import metric
from waiting import LivePath, TIMING, until

SASL, HTTP, UNUSED = 2, 3, 9  # added to the node's port


class User:
    def __init__(self, name, port):
        self.name, self.sent_bytes = name, 0
        self.login = f"--bootstrap-server 127.0.0.1:{port + SASL} --command-config {name}"
        Path(name).write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={name}\nsasl.password={name}-secret\n"
                              f"client.id={name}-app\n")

    def send(self, records, rate=-1):
        rookery(f"producer-perf-test {self.login} --topic orders --num-records {records} --record-size 1000 --throughput {rate}").require()
        self.sent_bytes += records * 1000

    def keep_sending(self, rate, stop):
        while not stop.is_set():
            self.send(2 * rate, rate)

    def billed_bytes(self):
        return next(int(row[1]) for row in rookery("quotas bill --config server.properties").rows() if row[3:4] == [f"User:{self.name}"])


def between(check, what, low, value, high):
    check(what, low <= value <= high, "" if low <= value <= high else f"{value} is not from {low} to {high}")


def top(port, bob, check):
    def column(got, rows):
        return [row[3] for row in got.rows()[:rows]]

    def alice_is_first():
        runs.append(got := rookery(f"quotas top --metrics {http} --once --by principal"))
        return got.status == 0 and column(got, 3) == order and least <= int(got.rows()[1][0]) <= 700000

    http, down = f"127.0.0.1:{port + HTTP}", f"127.0.0.1:{port + UNUSED}"
    runs, order = [], ["PRINCIPAL", "User:alice", "User:bob"]
    least = 350000 if TIMING else 1  # A busy machine sends less than it is asked to.
    check("top --once", until(alice_is_first))
    check.equal("the busiest comes first", column(runs[-1], 3), order)
    between(check, "at its rate", least, int(runs[-1].rows()[1][0]), 700000)
    check.eventually("a login leads it to the brokers",
                     lambda: ((got := rookery(f"quotas top {bob.login} --once --by client")).status, column(got, 2)[1:]), (0, ["alice-app"]))
    got = rookery(f"quotas top --metrics {down},{http} --once")
    check.equal("one that is down is named, the others are shown",
                (got.status, count(f"{down}: Connection refused", got.err), count("alice-app", got.out)), (1, 1, 1))
    line, plain = f"quotas top --metrics {http} --interval 1", Path("top")
    process = background(plain, line, stderr=None)
    got = Result(sys.executable, Path(__file__).with_name("screen.py"), 12, 45, "sq", ROOKERY, *line.split())
    check.equal("a small terminal has a small picture, and keys", (got.status, count("^1 broker: .* in", got.out), count(" orders", got.out)), (0, 1, 1))
    check("no terminal: plain lines, again and again", until(lambda: count("PRINCIPAL", plain.read_text()) > 1) and "\033" not in plain.read_text())
    process.terminate()
    process.wait()
    for what, address in ("where nobody tells, it says what to set", down), ("and where something else listens", f"127.0.0.1:{port}"):
        got = rookery("quotas top --once --metrics", address)
        check.equal(what, (got.status, count("rookery.http.listeners", got.err)), (1, 1))


def bill(node, alice, bob, check):
    node.stop()
    first = alice.billed_bytes()
    between(check, "the month's sum", alice.sent_bytes, first, alice.sent_bytes * 1.2)
    assert node.start()
    alice.send(1000)
    node.stop()
    between(check, "goes on after a restart", first + 1000000, alice.billed_bytes(), first + 1300000)
    between(check, "the other's is its own", bob.sent_bytes, bob.billed_bytes(), bob.sent_bytes * 1.2)
    got = rookery("quotas bill --config server.properties --month 1999-01")
    check.equal("a month without a sum", (got.status, count("usage-1999-01 does not exist", got.err)), (1, 1))
    Path("new").mkdir()
    got = rookery("quotas bill --dir new --dir data")
    check.equal("a broker that served nobody is named, the others' sum is there",
                (got.status, count("new/.* does not exist", got.err), count("User:alice", got.out)), (0, 1, 1))
    got = rookery("quotas bill --dir data --dir wrong")
    check.equal("a directory that is not there ends it", (got.status, count("User:", got.out), count("directory wrong does not exist", got.err)), (1, 0, 1))
    check.says("no month", rookery("quotas bill --config server.properties --month 2026-13"), 1)
    month = time.strftime("%Y-%m", time.gmtime())
    Path(f"data/.rookery-usage-{month}").write_text(f"rookery-usage 1 {month}\nx\n")
    got = rookery("quotas bill --dir data")
    check.equal("a damaged file is named, with the line", (got.status, count("line 2 ", got.err)), (1, 1))
    assert node.start()
    check.eventually("a broker puts it aside and says so",
                     lambda: (count(r"cannot be read \(invalid content", node.words()), len(list(LivePath("data").rglob("*.damaged")))), (1, 1))
    check.equal("a clean stop", node.stop(), 0)


def test_usage(start_node, port, check):
    clients = f"PLAINTEXT://127.0.0.1:{port},SASL://127.0.0.1:{port + SASL}"
    node = start_node(f"listeners={clients},CONTROLLER://127.0.0.1:{port + 1}", f"advertised.listeners={clients}",
                      "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT",
                      "inter.broker.listener.name=PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", f"rookery.http.listeners=127.0.0.1:{port + HTTP}",
                      "listener.name.sasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
                      'user_alice="alice-secret" user_bob="bob-secret";')
    tool(node, "topics --create --topic orders").require()
    got = tool(node, "configs --alter --ip no.such.host.invalid --delete-config connection_creation_rate")
    check.equal("a host that is gone is no reason to keep its quota", got.text.splitlines()[-1], "Invalid config(s): connection_creation_rate")

    alice, bob = User("alice", port), User("bob", port)
    alice.send(2000)
    bob.send(100)
    for what, kind, label, low, high in (("a principal's bytes", "principal", 'principal="User:alice"', 2000000, 2400000),
                                         ("another's", "principal", 'principal="User:bob"', 100000, 150000),
                                         ("a client id's", "client", 'client_id="alice-app"', 2000000, 2400000),
                                         ("a topic's, of both", "topic", 'topic="orders"', 2100000, 2500000)):
        between(check, what, low, metric(port + HTTP, f"rookery_{kind}_received_bytes_total{{{label}}}"), high)

    pool, stop = ThreadPoolExecutor(), threading.Event()
    senders = [pool.submit(bob.keep_sending, 100, stop), pool.submit(alice.keep_sending, 500, stop)]
    top(port, bob, check)
    stop.set()
    check.equal("both users sent all the time", [sender.exception() for sender in senders], [None, None])
    bill(node, alice, bob, check)
