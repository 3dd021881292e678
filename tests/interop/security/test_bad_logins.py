"""Failed authentications, and invalid keys and ACLs: the cause in one line, a bounded cost, and no other client disturbed."""
import os
import re
import resource
import socket
import ssl
import struct
import threading
import time
from pathlib import Path

import pytest

from command import rookery, tool
from neighbour import Neighbour
from node import page
from protected import AUTHORIZER, PLAIN, add_topics, certificate, listeners, read, shown, write
from raw import Closed, Conn, batch, name, string

HANDSHAKE, AUTHENTICATE, CREATE_ACLS, DELETE_ACLS = 17, 36, 30, 31
PORT, TLS, LOGIN, HTTP = 24400, 24402, 24403, 24404
STORE = "listener.name.tls.ssl.keystore"
CONFIG = f"""{listeners(PORT, TLS="SSL", LOGIN="SASL_PLAINTEXT")}
rookery.http.listeners=127.0.0.1:{HTTP}
connections.max.idle.ms=15000
listener.name.tls.ssl.truststore.location=trusted.pem
listener.name.tls.ssl.client.auth=requested
listener.name.tls.ssl.principal.mapping.rules=RULE:^CN=([^,]+).*$/$1/
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
listener.name.login.plain.sasl.jaas.config={PLAIN} user_alice="alice-secret";
{AUTHORIZER}
super.users=User:ANONYMOUS"""


@pytest.fixture
def port(namespace):
    return PORT


@pytest.fixture
def node(start_node, check):
    resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
    certificate("node", "/CN=node")
    certificate("nameless", "/")
    write("trusted.pem", read("node.crt", "nameless.crt"))
    node = start_node(CONFIG, f"{STORE}.location=node.p12", f"{STORE}.password=secret")
    add_topics(node, "orders", "neighbour")
    yield node
    check.equal("a clean stop", node.stop(), 0)


@pytest.fixture
def neighbour(node, check):
    neighbour = Neighbour(PORT, check)
    time.sleep(1)
    neighbour.report()
    return neighbour


def test_unusable_stores(node, check):
    certificate("other", "/CN=other")
    Path("damaged.p12").write_bytes(Path("node.p12").read_bytes()[:400])
    write("two.pem", read("node.key", "other.key", "node.crt"))
    write("foreign.pem", read("other.key", "node.crt"))
    for store in "damaged.p12", "two.pem", "foreign.pem", "other.p12":
        got = tool(node, f"configs --alter --entity-type brokers --entity-name 1 --add-config {STORE}.location={store}")
        check.says(f"a running node refuses {store}", got, 1, "Validation of dynamic config update of SSLFactory failed")
    check.equal("it keeps its certificate", shown(f"127.0.0.1:{TLS}"), "node")
    node.stop()
    for store, cause in {"damaged.p12": "damaged", "two.pem": "more than one private key", "foreign.pem": "does not match the private key",
                         "node.p12": "password", "node.crt": "no private key"}.items():
        node.configure(f"{CONFIG}\n{STORE}.location={store}\n" + f"{STORE}.password=secret" * (store == "damaged.p12"))
        got = rookery("server -t", node.properties)
        check.equal(f"-t reports one error for {store}", (got.status, got.text.count("ERROR")), (1, 1))
        check.matches(f"{store}: the cause", got.text, f"ERROR.*ssl.keystore.location=.*{store}.*{cause}")


def test_principal_types(node, check):
    what = "--operation Write --topic orders"
    check.says("an ACL for an unknown principal type is accepted", tool(node, f"acls --add --allow-principal Robot:alice {what}"), 0)
    check.says("it allows nothing", tool(node, f"acls --explain --principal User:alice {what}"), 1, "may not")
    check.says("one without a type is refused", tool(node, f"acls --add --allow-principal alice {what}"), 1, "alice")


def rss(node):
    with open(f"/proc/{node.server.pid}/status") as f:
        return int(re.search(r"VmRSS:\s+(\d+)", f.read()).group(1)) * 1024


def cpu(node):
    with open(f"/proc/{node.server.pid}/stat") as f:
        own = f.read().split(")")[1].split()
    return (int(own[11]) + int(own[12])) / os.sysconf("SC_CLK_TCK")


def lines(node, pattern, at=0):
    with open(node.log, errors="replace") as f:
        f.seek(at)
        return [line for line in f if re.search(pattern, line)]


def said(node, pattern, at, seconds=3):
    end = time.time() + seconds
    while not lines(node, pattern, at) and time.time() < end:
        time.sleep(0.1)
    return bool(lines(node, pattern, at))


def metric(pattern):
    text = page(f"127.0.0.1:{HTTP}")
    return sum(float(n) for n in re.findall(pattern + r" ([0-9.]+)", text))


def test_half_a_handshake(node, neighbour, check):
    at = os.path.getsize(node.log)
    hello = ssl.MemoryBIO()
    half = ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname="x")
    try:
        half.do_handshake()
    except ssl.SSLWantReadError:
        pass
    hello = hello.read()
    all = []
    for _ in range(200):
        all.append(socket.create_connection(("127.0.0.1", TLS)))
        all[-1].sendall(hello[:len(hello) // 2])
    neighbour.undisturbed("200 with half a handshake")
    ended = sum(Wait(s).closed(25) for s in all)
    check("each of them is closed when it has been silent for too long", ended == len(all), f"{ended} of {len(all)}")
    check("the log says who, where and why", said(node, r"TLS handshake failed with 127.0.0.1:\d+ on port %d \(listener TLS\): \w+" % TLS, at))


class Wait:
    def __init__(self, s):
        self.s = s

    def closed(self, seconds):
        self.s.settimeout(seconds)
        try:
            return self.s.recv(100) == b""
        except ConnectionError:
            return True
        except TimeoutError:
            return False
        finally:
            self.s.close()


def test_many_that_never_log_in(node, neighbour, check, count=10000):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if most < count * 4 // 3 + 1000:
        check.skip(f"{count} connections that never log in", f"the kernel limits this process to {most} open files")
        return
    before, all = rss(node), []
    for i in range(count):
        all.append(socket.create_connection(("127.0.0.1", LOGIN if i % 2 else TLS), 20))
    each = (rss(node) - before) / count
    check(f"{count} connections that never log in cost less than 2 KiB each", each < 2048, f"{each:.0f} bytes")
    neighbour.undisturbed(f"{count} that never log in")
    ended = sum(Wait(s).closed(40) for s in all)
    check("all are closed when they have been silent for too long", ended == count, f"{ended}")


def login(mechanism="PLAIN"):
    c = Conn(LOGIN)
    c.call(HANDSHAKE, 1, string(mechanism))
    return c


def token(c, token):
    """(error code, bytes)"""
    a = c.call(AUTHENTICATE, 0, struct.pack(">i", len(token)) + token)
    code = a.take("h")
    a.string()
    return code, a.bytes(a.take("i"))


def test_frames_of_two_gigabytes(node, neighbour, check):
    at, before = os.path.getsize(node.log), rss(node)
    good = 0
    for _ in range(20):
        for c in (login(), Conn(LOGIN)):
            try:
                c.raw(struct.pack(">i", 0x7fffffff) + b"x" * 100000)
            except Closed:
                pass
            good += c.closed()
            c.close()
    check("a frame of 2 GB before a login ends its connection", good == 40, f"{good} of 40")
    check("and takes no memory", rss(node) - before < 4 << 20, f"{(rss(node) - before) >> 10} KiB")
    check("the log names the key", said(node, r"sasl.server.max.receive.size", at))
    neighbour.undisturbed("frames of 2 GB")


def wrong(mechanism, times, refused):
    for _ in range(times):
        with login(mechanism) as c:
            if mechanism == "PLAIN":
                code, _ = token(c, b"\0alice\0guess")
            else:
                _, first = token(c, b"n,,n=bob,r=nonce")
                code, _ = token(c, b"c=biws,r=" + re.search(rb"r=([^,]+)", first).group(1) + b",p=" + b"A" * 86 + b"==")
            refused.append(code)


def test_a_thousand_wrong_passwords(node, neighbour, check):
    at, refused, used, began = os.path.getsize(node.log), [], cpu(node), time.time()
    tool(node, "configs --alter --entity-type users --entity-name bob --add-config SCRAM-SHA-512=[iterations=16384,password=x]").require()
    all = [threading.Thread(target=wrong, args=(m, 50, refused)) for m in ("PLAIN", "SCRAM-SHA-512") for _ in range(10)]
    for t in all:
        t.start()
    for t in all:
        t.join()
    took, used = time.time() - began, cpu(node) - used
    check("a thousand wrong passwords are refused", refused == [58] * 1000, f"{len(refused)}, {set(refused)}")
    check("each waits for its answer, and costs a millisecond or two", took > 5 and used < 3 + took * 0.3, f"{took:.1f} s, {used:.1f} s of CPU")
    told, logins, end = [], 0, time.time() + 10
    while logins < 1000 and time.time() < end:
        time.sleep(0.2)
        told = lines(node, "Failed authentication from .*wrong password|more authentications failed", at)
        logins = sum("Failed authentication" in t for t in told) + sum(int(n) for t in told for n in re.findall(r"(\d+) (?:similar line|more authentications)", t))
    check("the log has some of them a second, and counts the others", logins == 1000 and len(told) <= 2 * took + 4, f"{logins} in {len(told)} lines")
    check("the metrics have them all", metric(r'kafka_server_socket_server_metrics_failed_authentication_total{listener="LOGIN",.*}') == 1000)
    with login() as c:
        check("the right one is let in", token(c, b"\0alice\0alice-secret")[0] == 0)
    neighbour.undisturbed("a thousand wrong passwords")


def test_a_certificate_without_a_name(node, check):
    at = os.path.getsize(node.log)
    how = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    how.load_verify_locations("node.crt")
    how.load_cert_chain("nameless.crt", "nameless.key")
    with how.wrap_socket(socket.create_connection(("127.0.0.1", TLS), 10), server_hostname="127.0.0.1") as s:
        s.settimeout(10)
        try:
            s.sendall(struct.pack(">ihhi", 10, 18, 0, 1) + b"\xff\xff")
            got = s.recv(4)
        except OSError:
            got = b""
    check("who shows a certificate without a name is nobody", got == b"")
    check("the log says why", said(node, "no rule in ssl.principal.mapping.rules matches the certificate subject", at))


def test_hundred_thousand_acls(node, neighbour, check):
    longest = 0
    with Conn(PORT, timeout=60) as c:
        for part in range(10):
            body = struct.pack(">i", 10000)
            for i in range(part * 10000, part * 10000 + 10000):
                who = "User:alice" if i == 77777 else f"User:u{i}"
                body += b"\2" + string(f"topic-{i % 5000}" if i != 77777 else "orders") + b"\3" + string(who) + string("*") + b"\4\3"
            began = time.time()
            a = c.call(CREATE_ACLS, 1, body)
            longest = max(longest, time.time() - began)
            a.take("i")
            codes = set()
            for _ in range(a.take("i")):
                codes.add(a.take("h"))
                a.string()
            if codes != {0}:
                check.no(f"ACLs are refused: {codes}")
                return
        check.ok(f"100,000 ACLs are written, 10,000 in {longest * 1000:.0f} ms at most")
        neighbour.undisturbed("100,000 ACLs", worst=3000)
        began = time.time()
        code = c.create("another")
        took = (time.time() - began) * 1000
        check("a topic is made as quickly as before", code == 0 and took < 500, f"{name(code)}, {took:.0f} ms")
        # one filter that finds them all: more than a request may remove
        a = c.call(DELETE_ACLS, 1, struct.pack(">i", 1) + b"\2" + b"\xff\xff" + b"\1" + b"\xff\xff\xff\xff" + b"\1\1")
        a.take("ii")
        check("nobody removes them all at once by mistake", a.take("h") == 42)
    with login() as c:
        token(c, b"\0alice\0alice-secret")
        code, _, _ = c.produce("orders", batch([b"x"]))
        check("and the one among them that lets alice write does", code == 0, name(code))
    tool(node, "acls --add --allow-principal Robot:alice --operation Write --topic orders").require()
    began = time.time()
    check("the node restarts with these ACLs", node.stop() == 0 and node.start(), f"{time.time() - began:.1f} s")
    check.equal("and has all of them", metric("\nrookery_acls"), 100001)
