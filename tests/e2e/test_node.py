"""One node as an operator meets it: records, health and metrics, restarts, a taken port, and a failing disk."""
import socket

from command import rookery, tool
from node import page
from waiting import until

LINES = "".join(f"{i} some text that a person might have written\n" for i in range(1, 20001))


def produce(node, text, topic="a", timeout_ms=20000):
    return tool(node, f"console-producer --topic {topic} --command-property acks=all --command-property message.timeout.ms={timeout_ms}", input=text)


def consume(node, records):
    return tool(node, "console-consumer --topic a --partition 0 --offset earliest --max-messages", records).out


def http(node, check):
    address = f"127.0.0.1:{node.port + 2}"
    check.equal("/health/ready says so", page(address, "/health/ready"), "ready\n")
    check.equal("/health/live says so", page(address, "/health/live"), "alive\n")
    for path in "/health/live", "/health/ready", "/metrics", "/metrics?names=wrong", "/absent":
        with socket.create_connection(("127.0.0.1", node.port + 2)) as s:
            s.sendall(f"HEAD {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".encode())
            check.equal(f"HEAD {path} has no body", s.makefile("rb").read().split(b"\r\n\r\n", 1)[1], b"")
    tool(node, "consumer-groups --reset-offsets --to-offset 5 --topic a --execute --group", 'g "x"').require()
    metrics = page(address).splitlines()
    check("metrics are served", metrics)
    check.equal("a group's lag is among the metrics", metrics.count(r'kafka_consumergroup_lag{consumergroup="g \"x\"",topic="a",partition="0"} 19995'), 1)
    with socket.create_connection(("127.0.0.1", node.port)) as s:
        s.sendall(b"GET / HTTP/1.1\r\n\r\n")
        check("a browser on the port is told apart", node.said("looks like HTTP", seconds=60))


def recreated_topic(node, check):
    def create_and_read(what, text):
        tool(node, "topics --create --if-not-exists --topic again --partitions 1").require()
        produce(node, text, "again").require()
        check.equal(what, tool(node, "console-consumer --topic again --group again --from-beginning --max-messages 3 --timeout-ms 20000").out, text)

    # A consumer that has exited can leave a Metadata request behind, which creates the topic first.
    create_and_read("a group reads a topic", "1\n2\n3\n")
    tool(node, "topics --delete --topic again").require()
    create_and_read("and one that is made again under its name, from the start", "4\n5\n6\n")


def restarts(node, check):
    second = rookery("server", node.properties)
    check.says("a second server on the directory or port ends with 1", second, 1)
    check.matches("and says what to do", second.text, "stop")
    check.equal("SIGTERM ends it with 0", node.stop(), 0)
    assert node.start()
    check.equal("after a restart the records are there", consume(node, 20000), LINES)
    produce(node, LINES).require()
    node.kill()
    assert node.start()
    check.equal("acknowledged records survive kill -9", consume(node, 40000), LINES * 2)
    node.stop()


def disk_faults(node, check):
    for fault, record, log, pattern in (("fsync:eio", "whose sync failed", "names the file", "sync .*/a-0/.*Input/output error"),
                                        ("write:enospc", "that found no room", "says what to do", "No space left on device; free space")):
        assert node.start(fault=f"{fault}:/a-0/"), node.words()
        check.says(f"a record {record} is not acknowledged", produce(node, "lost\n", timeout_ms=4000), 1, "was not delivered")
        check.matches(f"the log {log}", node.words(), pattern)
        node.kill()
    assert node.start(), node.words()
    check.equal("and what was acknowledged before is there", consume(node, 40000), LINES * 2)
    check.equal("SIGTERM ends it with 0 again", node.stop(), 0)


def test_node(start_node, port, check):
    node = start_node(f"rookery.http.listeners=127.0.0.1:{port + 2}", "group.initial.rebalance.delay.ms=0")
    check.says("formatted and started", tool(node, "broker-api-versions"), 0)
    check.says("a topic is created", tool(node, "topics --create --topic a --partitions 1"), 0)
    check.says("20,000 records are produced", produce(node, LINES), 0)
    check.equal("and consumed, in order", consume(node, 20000), LINES)
    for step in http, recreated_topic, restarts, disk_faults:
        step(node, check)


def test_foreign_host(start_node, port, check):
    local, wildcard = port + 2, port + 3
    start_node(f"rookery.http.listeners=127.0.0.1:{local},:{wildcard}", "rookery.page.names=kafka.test")

    def statuses(port, host, *more):
        found = set()
        for route in "GET /metrics", "HEAD /metrics", "GET /health/live", "GET /health/ready", "GET /health/cluster":
            with socket.create_connection(("127.0.0.1", port)) as s:
                s.sendall("\r\n".join([f"{route} HTTP/1.1", f"Host: {host}:{port}", *more, "Connection: close", "", ""]).encode())
                found.add(s.makefile("rb").read().split()[1].decode())
        return found
    assert until(lambda: statuses(local, "localhost") == {"200"})
    for host in "127.0.0.1", "[::1]", "Kafka.test":
        check.equal(f"a browser can use {host}", statuses(local, host, "Accept-Language: en"), {"200"})
    for host in "other.test", "localhost.other.test", "127.0.0.1.other.test":
        check.equal(f"a loopback listener refuses {host}", statuses(local, host), {"403"})
    check.equal("any listener refuses a browser with that name", statuses(wildcard, "other.test", "Accept-Language:"), {"403"})
    check.equal("a scraper can use it on a listener for the network", statuses(wildcard, "other.test"), {"200"})


def test_record_that_the_producer_refuses(start_node, check):
    node = start_node()
    check.says("the command fails", produce(node, "x" * 2_000_000 + "\nsmall\n"), 1, "too large")
    check.equal("but sends the next line", tool(node, "get-offsets --topic a").out, "a:0:1\n")


def test_removed_keys(start_node, connect, check):
    """The values are those that chose the unsafe behavior in 0.9.0."""
    removed = {"election.wait.ms": 0, "quorum.new.voter.abstains": "false", "fetch.check.crcs": "false", "image.max.memory.bytes": -1,
               "remote.confirm.ownership": "false", "strict.tenant.limits": "false", "journal.bytes": 0}
    node = start_node(*(f"rookery.{key}={value}" for key, value in removed.items()))
    check.equal("the node serves", connect(node).create("orders"), 0)
    check.equal("it names each key", [key for key in removed if f"rookery.{key}" not in node.words()], [])
