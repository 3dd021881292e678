"""A node capped at 512 MiB, and one limited to 1,024 descriptors, stay alive and serve a well-behaved client while
1,000 others send large requests, never read, or leave connections idle.

The cap is RLIMIT_DATA, which needs no privilege. The node derives its budget from it as it does from a cgroup's limit,
and an allocation beyond it fails. It counts reserved as well as resident memory, but not the kernel's socket buffers.
"""
import base64
import http.server
import json
import os
import re
import resource
import select
import socket
import ssl
import struct
import subprocess
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest

import raw
from cluster import CLUSTER, ROOKERY, sh
from node import Node, metric
from raw import Closed, Conn, batch, string
from schema import encode
from waiting import until

pytestmark = pytest.mark.skipif(bool(os.environ.get("ROOKERY_SAN")), reason="a sanitizer's shadow memory does not fit under the cap")
MIB, CLIENTS, PATIENCE, PORT = 1 << 20, 1000, 60, 24720
TLS, LOGIN, HTTP, FOLLOWER = PORT + 2, PORT + 3, PORT + 4, PORT + 6
MODULE = "org.apache.kafka.common.security"
LISTENERS = f"""listeners=PLAINTEXT://127.0.0.1:{PORT},CONTROLLER://127.0.0.1:{PORT + 1},TLS://127.0.0.1:{TLS},LOGIN://127.0.0.1:{LOGIN}
advertised.listeners=PLAINTEXT://127.0.0.1:{PORT},TLS://127.0.0.1:{TLS},LOGIN://127.0.0.1:{LOGIN}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TLS:SSL,LOGIN:SASL_PLAINTEXT
listener.name.tls.ssl.keystore.type=PEM
rookery.http.listeners=127.0.0.1:{HTTP}
socket.listen.backlog.size=2000
"""
PLAIN_LOGIN = f"""sasl.enabled.mechanisms=PLAIN
listener.name.login.plain.sasl.jaas.config={MODULE}.plain.PlainLoginModule required user_alice="secret";"""
BIG_BATCH = batch([bytes(900000)])


def figure(name):
    return metric(HTTP, "rookery_memory_" + name)


def status_mib(node, field):
    with open(f"/proc/{node.server.pid}/status") as f:
        return int(re.search(field + r":\s+(\d+)", f.read()).group(1)) >> 10


def frame(key, version, body):
    head = struct.pack(">hhi", key, version, 1) + string("greedy")
    return struct.pack(">i", len(head) + len(body)) + head + body


def describe_groups(count, name="g"):
    return frame(*encode("describe_groups", 4, groups=[name] * count))


class Crowd:
    """Clients that all send the same bytes, as far as the node takes them, and read nothing."""

    def __init__(self, data, count=CLIENTS, to=PORT):
        way = {"ca": "node.crt"} if to == TLS else None

        def connect(_):
            c = Conn(to, timeout=PATIENCE, receive=4096, way=way)
            c.s.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
            c.s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            c.api_versions()  # a network thread takes a connection at its first request
            c.s.setblocking(False)
            return c
        with ThreadPoolExecutor(16) as pool:  # on a busy machine a TLS handshake is mostly waiting
            self.conns = list(pool.map(connect, range(count)))
        self.left = dict.fromkeys(self.conns, memoryview(data))

    def push(self, most=100 * MIB):
        """Sends until the node takes nothing more, or has taken about so many bytes."""
        with select.epoll() as writable:
            by_fd = {c.s.fileno(): c for c in self.left}
            for fd in by_fd:
                writable.register(fd, select.EPOLLOUT)
            while most > 0 and (ready := writable.poll(0.05)):
                for fd, _ in ready:
                    c = by_fd[fd]
                    try:
                        sent = c.s.send(self.left[c][:65536])
                    except (BlockingIOError, ssl.SSLWantWriteError, ssl.SSLWantReadError):
                        continue
                    except OSError:  # the node has closed it
                        sent = len(self.left[c])
                    most -= min(sent, 65536)
                    self.left[c] = self.left[c][sent:]
                    if not self.left[c]:
                        del self.left[c]
                        writable.unregister(fd)

    def close(self):
        for c in self.conns:
            c.close()


class GoodClient:
    """Writes to a replicated topic with acks=all: large batches on one connection, small ones on new connections."""

    def __init__(self):
        self.conn, self.rounds = Conn(PORT, timeout=PATIENCE), 0
        self.round()

    def round(self):
        assert self.conn.produce("good", BIG_BATCH)[0] == 0
        with Conn(PORT, timeout=PATIENCE) as c:
            assert c.api_versions()[0] == 0 and c.metadata("good")[1]["good"][0] == 0
            code, offset, _ = c.produce("good", batch([b"hello"]))
            assert code == 0, raw.name(code)
            assert raw.values_of(c.fetch("good", offset)[2])[0] == (offset, b"hello")
        self.rounds += 1


def hoard(check, node, what, data, **how):
    """The crowd stays until the node has closed some of it, or holds all that it has to send."""
    good, idle, closed = GoodClient(), status_mib(node, "VmRSS"), figure("closed_connections_total")
    crowd = Crowd(data, **how)

    def step():
        crowd.push()
        good.round()
    check(f"{what}: stalled clients are closed", until(lambda: figure("closed_connections_total") > closed or step(), PATIENCE))
    step()
    check(f"{what}: a well-behaved client is served throughout", node.runs(), f"{good.rounds} rounds without an error")
    check("the log says that the budget was exhausted", node.said("WARN", "memory budget is exhausted", seconds=PATIENCE))
    release(check, node, what, crowd, idle)


def release(check, node, what, crowd, idle):
    peak = status_mib(node, "VmHWM")
    check(f"{what}: the node stays below 384 MiB", peak < 384, f"{peak} MiB")
    crowd.close()
    check(f"{what}: the memory is returned", until(lambda: figure("used_bytes") < MIB and status_mib(node, "VmRSS") < idle + 32, PATIENCE),
          f"{status_mib(node, 'VmRSS')} MiB, {idle} MiB before")


@pytest.fixture
def port(private_network):
    return PORT


@pytest.fixture
def listeners(port, scratch):
    """The config lines that all nodes share."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < 2048:
        pytest.skip("the kernel limits this process to fewer than 2,048 open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    os.environ["no_proxy"] = "127.0.0.1"
    subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=node "
                   "-addext subjectAltName=IP:127.0.0.1 -keyout node.key -out node.crt && cat node.key node.crt > node.pem",
                   shell=True, check=True, capture_output=True)
    return LISTENERS + f"listener.name.tls.ssl.keystore.location={scratch}/node.pem\n"


@pytest.fixture
def threads():
    return 0


@pytest.fixture
def capped(threads, listeners, scratch, connect, check):
    node = Node(ROOKERY, f"{scratch}/capped", PORT, listeners + PLAIN_LOGIN)
    follower = Node(ROOKERY, f"{scratch}/follower", FOLLOWER)
    follower.configure(f"process.roles=broker\nlisteners=PLAINTEXT://127.0.0.1:{FOLLOWER}\n"
                       f"controller.quorum.bootstrap.servers=127.0.0.1:{PORT + 1}", node_id=2)
    sh(ROOKERY, "storage", "format", "-t", CLUSTER, "-c", follower.properties)
    with mock.patch.dict(os.environ, ROOKERY_THREADS=str(threads)):
        assert node.format()[0] == 0 and node.start(memory=512 * MIB), node.words()
    assert follower.start(), follower.words()
    with connect(node, timeout=PATIENCE) as c:
        assert c.create("good", configs=[("min.insync.replicas", "2")], assigned=[[1, 2]]) == 0
        assert c.wait_leader("good", isr=2)
    check(f"{threads} network threads: the budget is a quarter of the cap", figure("budget_bytes") == 128 * MIB)
    yield node
    check("the nodes stop cleanly", follower.stop() == 0 and node.stop() == 0)


def test_eight_unread(capped, check):
    hoard(check, capped, "8 unread responses of 20 MB", describe_groups(190000, "g" * 80), count=8)


def test_unauthenticated(capped, check):
    hoard(check, capped, "1,000 unfinished logins of 512 KiB", struct.pack(">i", 524288) + bytes(524287), to=LOGIN)


@pytest.mark.parametrize("threads", [0, 2])
def test_unfinished(capped, check):
    hoard(check, capped, "1,000 unfinished requests of 90 MiB", struct.pack(">i", 90 * MIB) + bytes(90 * MIB - 1))


def test_unread(capped, check):
    hoard(check, capped, "1,000 that pipeline small requests and never read", describe_groups(15000) * 8)


@pytest.mark.parametrize("threads", [2])
def test_unread_tls(capped, check):
    hoard(check, capped, "1,000 that send large requests over TLS and never read", describe_groups(100000), to=TLS)


@pytest.mark.parametrize("threads", [0, 2])
def test_producers(capped, check):
    what = "1,000 producers of 300 KB with acks=all"
    good, idle = GoodClient(), status_mib(capped, "VmRSS")
    data = frame(0, 8, raw.produce_body("good", batch([bytes(300000)]), timeout_ms=PATIENCE * 1000))
    crowd = Crowd(data[:1000])
    crowd.push()
    check(f"{what}: some have to wait", until(lambda: figure("waiting_connections") > 0, PATIENCE))
    crowd.left = dict.fromkeys(crowd.conns, memoryview(data)[1000:])
    until(lambda: not crowd.left or crowd.push(), PATIENCE)
    good.round()
    codes, retries = [], 0
    for c in crowd.conns:
        c.s.settimeout(PATIENCE)
        try:
            codes.append(c.produce_answer()[1])
        except Closed:  # on a busy machine this process may have stalled: retry, as producers do
            retries += 1
            with Conn(PORT, timeout=PATIENCE) as again:
                again.raw(data)
                codes.append(again.produce_answer()[1])
    check(f"{what}: all are acknowledged", codes == [0] * CLIENTS, f"{retries} after a retry")
    release(check, capped, what, crowd, idle)


@pytest.mark.long
@pytest.mark.parametrize("threads", [0, 2])
def test_in_sequence(capped, check):
    """Memory must not grow from one overload to the next."""
    for overload in test_eight_unread, test_unauthenticated, test_unfinished, test_unread, test_unread_tls, test_producers:
        overload(capped, check)


class Issuer(http.server.BaseHTTPRequestHandler):
    """Serves a JWKS, and counts the refreshes."""
    served = 0

    def do_GET(self):
        modulus = base64.urlsafe_b64encode(b"\xc1" * 256).rstrip(b"=").decode()
        body = json.dumps({"keys": [{"kty": "RSA", "kid": "k", "n": modulus, "e": "AQAB"}]}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
        Issuer.served += 1

    def log_message(self, *_):
        pass


def refreshed(node):
    served = Issuer.served
    return until(lambda: Issuer.served > served + 1 or not node.runs(), PATIENCE) and node.runs()


@pytest.fixture
def node(listeners, scratch, check):
    """A node with 1,024 descriptors, which keeps refreshing its JWKS."""
    issuer = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Issuer)
    threading.Thread(target=issuer.serve_forever, daemon=True).start()
    prefix = "listener.name.login.oauthbearer."
    node = Node(ROOKERY, scratch, PORT, listeners + f"""sasl.enabled.mechanisms=OAUTHBEARER
{prefix}sasl.jaas.config={MODULE}.oauthbearer.OAuthBearerLoginModule required;
{prefix}sasl.server.callback.handler.class={MODULE}.oauthbearer.OAuthBearerValidatorCallbackHandler
sasl.oauthbearer.expected.audience=kafka
sasl.oauthbearer.expected.issuer=test
sasl.oauthbearer.jwks.endpoint.url=http://127.0.0.1:{issuer.server_port}/jwks
sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=200
sasl.oauthbearer.jwks.endpoint.refresh.ms=500""")
    assert node.format()[0] == 0 and node.start(files=1024) and refreshed(node), node.words()
    yield node
    check("the node with few descriptors stops cleanly", node.stop() == 0)


def test_idle_http(node, check):
    idle = [socket.create_connection(("127.0.0.1", HTTP), timeout=PATIENCE) for _ in range(1050)]
    with urllib.request.urlopen(f"http://127.0.0.1:{HTTP}/health/ready", timeout=PATIENCE) as got:
        check("1,050 idle HTTP connections: a health check is answered", got.status == 200)
    crowd = Crowd(b"", count=600)
    check("1,050 idle HTTP connections: 600 Kafka clients are served", len(crowd.conns) == 600)
    check("1,050 idle HTTP connections: the JWKS is refreshed", refreshed(node))
    check("1,050 idle HTTP connections: 64 stay open", metric(HTTP, "rookery_http_connections") <= 64)
    crowd.close()
    for s in idle:
        s.close()


def test_no_descriptors(node, check):
    with Conn(PORT, timeout=PATIENCE) as c:
        c.api_versions()
        node.log_at = os.path.getsize(node.log)
        resource.prlimit(node.server.pid, resource.RLIMIT_NOFILE, (3, 1024))
        with socket.create_connection(("127.0.0.1", HTTP), timeout=PATIENCE) as s:
            s.sendall(b"GET /health/live HTTP/1.0\r\n\r\n")
            until(lambda: not node.runs() or node.said("ERROR", "/jwks") and node.said("Cannot accept an HTTP connection"), PATIENCE)
            check("no descriptor left: a JWKS refresh fails, and the node serves on", node.said("ERROR", "/jwks") and c.api_versions()[0] == 0)
            resource.prlimit(node.server.pid, resource.RLIMIT_NOFILE, (1024, 1024))
            check("descriptors again: the waiting HTTP request is answered", b" 200 " in s.recv(100))
    check("descriptors again: the JWKS is refreshed", refreshed(node))


def test_configured(start_node, listeners, check):
    node = start_node(listeners, f"queued.max.request.bytes={200 * MIB}", PLAIN_LOGIN)
    check("queued.max.request.bytes sets the budget", figure("budget_bytes") == 200 * MIB)
    check("the node with a configured budget stops cleanly", node.stop() == 0)
