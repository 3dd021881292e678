"""The web console in headless Chromium: on one node and on three, open and secured, with 10,000 topics, and beside Apache Kafka.

With PAGE_SHOTS=FOLDER, screenshots are saved there.
"""
import contextlib
import glob
import http.client
import json
import os
import re
import socket
import ssl
import struct
import threading
import time

from browser import until
from cluster import INTEROP, ROOKERY, sh
from current import check
from node import Node, cpu_seconds
from page_lib import (AUTHORIZER, AWAY, MARKUP, PAGE, SECURE, Again, Consumer, Producer, ask, b, cells, commit, ends_well, fetch,
                      http_ask, log_in, open_cluster, order, produce, protected_nodes, ready, session, shows, single, tiles,
                      topic_names, vouch)
from raw import Closed, Conn, batch, string


def compact(text):
    return bytes([len(text) + 1]) + text.encode()


def join_streams(c, group, topic):
    """A thread of Streams says hello, with a topology that reads one topic: the error."""
    topology = b"\1" + bytes(4) + b"\2" + compact("0") + b"\2" + compact(topic) + b"\1" * 5 + b"\0\0"
    body = (b"\0" + compact(group) + compact("thread-1") + bytes(8) + b"\0\0" + struct.pack(">i", 60000) + topology + b"\1" * 3
            + compact("process-1") + b"\xff\1\0\0\0\0")
    return c.call(88, 0, body).take("bih")[2]


# --- one open node

def questions(n):
    check("a fresh node has no topic", topic_names() == [])
    for what, request in ("ListGroups", {}), ("DescribeGroups", {"groups": ["g"]}), ("OffsetFetch", {"groups": [{"group_id": "g", "topics": None}]}), \
            ("DescribeShareGroupOffsets", {"groups": [{"group_id": "g", "topics": None}]}), ("Fetch", fetch("new")["request"]):
        check(f"{what} is answered", ask(what, {"request": request})[0] == 200)
    check("and none of them made a topic", ask("DescribeTopicPartitions", {"request": {}})[1]["topics"] == [])
    for what, body, status, words in [
            ("CreateTopics", {"request": {}}, 403, "read-only"), ("Produce", {"request": {}}, 403, "read-only"),
            ("Metadata", {"request": {}}, 404, "not available"), ("OffsetCommit", {"request": {}}, 403, "read-only"),
            ("DescribeCluster", b"{", 400, "Invalid JSON"), ("DescribeCluster", b"", 400, "Invalid JSON"), ("DescribeCluster", b"[" * 5000, 400, "Invalid JSON"),
            ("DescribeCluster", b"7", 400, "must be an object"), ("DescribeCluster", {"request": {'a"\n': 1}}, 400, 'a"\n is an unknown field'),
            ("DescribeCluster", {"request": {}, "broker": 99}, 502, "is not registered"), ("DescribeCluster", {"request": {}, "broker": "1"}, 400, "a broker ID"),
            ("DescribeGroups", {"request": {"groups": [None]}}, 400, "groups has an invalid value"), ("Fetch", {"request": {}}, 400, "one partition"),
            ("login", {"user": "a", "password": "b"}, 400, "there is no login")]:
        got = ask(what, body)
        check(f"{what} {str(body)[:40]}: {status}, {words!r}", got[0] == status and words in got[1]["error"], "" if got[0] == status else str(got))
    check("what another site's form can send is refused", ask("hello", Content_Type="text/plain")[0] == 415)
    check("and so is a stranger's name for this address", topic_names(Host="stranger.test:9644") == 403)
    check("but not one in rookery.page.names, nor any address", topic_names(Host="Kafka.test") == topic_names(host=AWAY) == [])
    with socket.create_connection(("127.0.0.1", PAGE), 60) as s:
        s.sendall(b"POST /ask/hello HTTP/1.1\r\nHost: localhost\r\nContent-Length: 200000\r\nExpect: 100-continue\r\n\r\n")
        check("a question of more than 128 KiB is not read", b" 413 " in s.recv(100))
    body = json.dumps({"request": {}}).encode()
    for _ in range(200):
        with socket.create_connection(("127.0.0.1", PAGE), 60) as s:
            s.sendall(b"POST /ask/DescribeCluster HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
    shows("200 that ask and leave take nobody's place", topic_names, [])
    check("metrics and health are where they were", b"rookery_build_info" in http_ask("/metrics")[1] and http_ask("/health/live")[0] == 200)
    with Conn(n.port) as c:
        check("a word that vouches for no user is refused", vouch(c, "nobody") == 42)
        try:
            vouch(c, "User:alice"), c.create("made")
            check.no("a visitor's request makes a topic")
        except Closed:
            check("a visitor's request that would change something ends the connection", topic_names() == [])


def messages(at, page):
    codecs = ["none", "gzip", "snappy", "lz4", "zstd"]
    for codec in codecs:
        produce(at, "kinds", [{"key": codec, "value": f"{codec} " + "ä" * 200}], **{"compression.type": codec})
    produce(at, "kinds", [{"key": MARKUP, "value": MARKUP, "headers": [(MARKUP, MARKUP)]}, {"value": b"\0\xff\x10binary"}, {"key": "gone"},
                          {"key": "", "value": "€" * 100000, "headers": [(f"h{i}", None) for i in range(70)]}])
    p = Producer({"bootstrap.servers": at, "transactional.id": "t"})
    p.init_transactions(90)
    for end in p.commit_transaction, p.abort_transaction:
        p.begin_transaction()
        p.produce("kinds", "in a transaction", partition=0)
        p.flush(90)
        end(90)
    b.go(page + "#topic?name=kinds&tab=messages&from=0")
    shows("messages of every codec are text", lambda: cells("messages", "Key", "Value")()[:5], [[c, f"{c} " + "ä" * 200] for c in codecs])
    got = ask("Fetch", fetch("kinds"))[1]["records"]
    check("and they were stored so", [x["codec"] for x in got[:5]] == codecs)
    shows("markup is shown as it is", lambda: cells("messages", "Key", "Value", "Headers")()[5], [MARKUP, MARKUP, f"{MARKUP}={MARKUP}"])
    shows("bytes as hex, null as null", lambda: cells("messages", "Key", "Value")()[6:8], [["null", "hex00 ff 10 62 69 6e 61 72 79"], ["gone", "null"]])
    shows("transactions' ends are named", lambda: [x["Value"] for x in b.rows("messages")[9:]],
          ["in a transaction", "commit marker", "abortedin a transaction", "abort marker"])
    for row in 7, 6:
        b.click(f"#messages tbody tr:nth-child({row}) button")
    shows("a click opens a message", lambda: b.text("#messages"), lambda t: "...binary" in t and "Value, 63 bytes" in t)
    b.shot("messages-of-all-kinds")
    b.click("#messages tbody tr:nth-child(11) button")
    shows("a long one is cut, within a character, and says so", lambda: b.text("#messages"),
          lambda t: "300,000 bytes; showing the first 65,536" in t and "€" * 21845 in t and "and 6 more headers" in t)
    check("no markup became an element", b.run("return !window.hit && !document.querySelector('main img, main script')"))
    began = time.time()
    got = ask("Fetch", fetch("kinds", 13, replica_id=2, max_wait_ms=600000, min_bytes=1, session_epoch=0))
    check("a Fetch is a consumer's and does not wait, whatever it says", got[1].get("records") == [] and got[1]["error_code"] == 0,
            f"{time.time() - began:.3f} s")

    def offsets():
        return [int(x["Offset"]) for x in b.rows("messages") if x["Offset"]]
    b.go(page + "#topic?name=orders&tab=messages&partition=0")
    shows("the newest 50 come first", offsets, list(range(119, 69, -1)))
    produce(at, "orders", [{"key": "late", "value": "just now"}])
    shows("a new message appears by itself", lambda: (offsets(), b.rows("messages")[0]["Value"]), (list(range(120, 70, -1)), "just now"))
    b.click("#messages tbody tr:nth-child(3) button")
    shows("JSON is indented, its long numbers whole", lambda: b.text("#messages .opened"), lambda t: f'{{\n  "order": {9007199254740993 + 118},' in t)
    b.shot("messages")
    b.type("[aria-label='From offset']", "33\n")
    shows("from an offset in the middle of a batch", offsets, list(range(33, 83)))
    b.follow("Later")
    shows("later ones", offsets, list(range(83, 121)))
    b.follow("Oldest")
    shows("the oldest", offsets, list(range(50)))
    b.go(page + "#topic?name=orders&tab=messages&at=2024-05-01T12:01:00Z")
    shows("from a time", offsets, list(range(60, 110)))
    b.click("#messages option[value='1']")
    shows("another partition, from the same time", offsets, list(range(30)))
    b.go(page + "#topic?name=orders&tab=messages&from=99999")
    shows("behind the end there are none", lambda: b.text("#messages .empty") + b.text("#troubles"), "No messages here yet.")
    with Conn(9092) as c:
        c.delete_records("kinds", {0: 4})
    b.go(page + "#topic?name=kinds&tab=messages&from=1")
    shows("before the beginning is at the beginning", offsets, list(range(4, 13)))
    b.go(page + "#topic?name=nowhere")
    shows("a topic that is not there is said to be not there", lambda: b.text("#troubles"), lambda t: "UNKNOWN_TOPIC_OR_PARTITION" in t)


def groups(at, page):
    commit(at, MARKUP, "orders", [121, 30, 0])
    members = []
    for name, protocol in ("billing", "classic"), ("shipping", "consumer"):
        commit(at, name, "orders", [100, 10, 0])
        members.append(Consumer({"bootstrap.servers": at, "group.id": name, "group.protocol": protocol, "client.id": name + "-1",
                                 "enable.auto.commit": False}))
        members[-1].subscribe(["orders"])
    commit(at, "totals", "orders", [21, 30, 0])
    with Conn(9092) as c:
        check("a thread of Streams joins", until(lambda: join_streams(c, "totals", "orders") == 0, 20))
    sh(ROOKERY, "configs", "--bootstrap-server", at, "--alter", "--group", "workers", "--add-config", "share.auto.offset.reset=earliest")
    sh(ROOKERY, "console-share-consumer", "--bootstrap-server", at, "--topic", "jobs", "--group", "workers", "--max-messages", 5, timeout=90)
    produce(at, "jobs", [{"value": "job"}] * 7)
    with Again(lambda: [m.poll(0) for m in members]):
        b.go(page + "#groups")
        shows("groups of all kinds, with their lag", cells("groups", "Group", "Type", "Topics", "Members", "Lag"), [
            [MARKUP, "classic", "orders", "0", "0"], ["billing", "classic", "orders", "1", "41"], ["shipping", "consumer", "orders", "1", "41"],
            ["totals", "streams", "orders", "1", "100"], ["workers", "share", "jobs", "0", "7"]])
        b.shot("groups")
        b.follow("Lag")
        shows("sorted by lag", lambda: [x["Lag"] for x in b.rows("groups")], ["100", "41", "41", "7", "0"])
        for name in "billing", "shipping":
            b.go(page + "#groups")
            b.follow(name)
            shows(f"{name}: who reads which partition, and how far", cells("offsets", "Partition", "Client ID", "Committed offset", "End offset", "Lag"),
                  [["0", name + "-1", "100", "121", "21"], ["1", name + "-1", "10", "30", "20"], ["2", name + "-1", "0", "0", "0"]])
            b.shot("group")
            b.follow("Members")
            shows(f"{name}: its member", cells("members", "Client ID", "Host", "Assignment"), [[name + "-1", "127.0.0.1", "orders 0, 1, 2"]])
        b.go(page + "#group?name=workers&tab=configs")
        shows("a group's configs", lambda: cells("configs", "Name", "Value", "Source")()[0], ["share.auto.offset.reset", "earliest", "group"])
        b.go(page + "#groups")
        b.follow(MARKUP)
        shows("a group whose name is markup", lambda: (tiles("Lag")(), b.run("return !!window.hit")), (["0"], False))
        b.go(page + "#topic?name=orders&tab=groups")
        shows("a topic's readers", lambda: dict(cells("readers", "Group", "Lag in this topic")()),
              {MARKUP: "0", "billing": "41", "shipping": "41", "totals": "100"})
    for m in members:
        m.close()


def test_one(console):
    n, at, page = single("one", ""), "127.0.0.1:9092", f"http://127.0.0.1:{PAGE}/"
    assert n.start() and ready()
    check("it is off by default", http_ask("/")[0] == 404 and http_ask("/ask/hello", "")[0] >= 400)
    n.stop()
    with open(n.properties, "a") as f:
        f.write("rookery.page.listener=PLAINTEXT\nrookery.page.names=kafka.test\n")
    assert n.start() and ready()
    questions(n)
    with Conn(n.port) as c:
        c.create("orders", 3, [("retention.ms", "-1")]), c.create("kinds"), c.create("jobs")
    produce(at, "orders", [{"key": f"order-{i}", "value": order(i), "partition": i // 120, "timestamp": 1714564800000 + 1000 * i,
                            "headers": [("source", "shop")]} for i in range(150)])
    produce(at, "jobs", [{"value": "job"}] * 5)
    b.go(page)
    shows("the cluster", tiles("Brokers", "Topics", "Partitions", "Offline"), ["1 of 1", "3", "5", "0"])
    shows("its quorum", cells("quorum", "Node", "Role"), [["1", "leader"]])
    shows("its disk", cells("disks", "Directory", "Used"), lambda d: d[0][0] == n.data and d[0][1].endswith("%"))
    check("nothing is loaded from elsewhere", b.run("return performance.getEntriesByType('resource').every(e => e.name.startsWith(arguments[0]))", page))
    b.click("#brokers td a")
    b.type("#configs input", "node.i")
    shows("a broker's configs", cells("configs", "Name", "Value", "Source"), [["node.id", "1", "file"]])
    b.follow("Topics")
    size = sum(os.path.getsize(f"{n.data}/orders-{p}/{0:020}.log") for p in (0, 1))
    shows("topics, with the size of their files", lambda: cells("topics", "Topic", "Partitions", "Messages", "Size")()[2],
          ["orders", "3", "150", f"{size / 1024:.1f} KiB"])
    b.follow("orders")
    shows("a topic's partitions", cells("partitions", "Partition", "Leader", "End offset"), [["0", "1", "120"], ["1", "1", "30"], ["2", "1", "0"]])
    b.follow("Configs")
    shows("its configs, what was set first", lambda: cells("configs", "Name", "Value", "Source")()[0], ["retention.ms", "-1", "topic"])
    b.shot("configs")
    messages(at, page)
    groups(at, page)
    b.go(page + "#topic?name=jobs")
    shows("a topic counts its messages", tiles("Messages"), ["12"])
    b.click("#live")
    shows("the page is paused", lambda: b.text("#live"), "Paused")
    time.sleep(2)
    produce(at, "jobs", [{"value": "job"}])
    b.run("performance.clearResourceTimings()")
    time.sleep(5)
    asked = b.run("return performance.getEntriesByType('resource').filter(e => e.name.endsWith('/hello')).length")
    check("and then asks nothing", asked <= 1)
    b.click("#live")
    shows("and goes on", tiles("Messages"), ["13"])
    check("the node stops cleanly while it is looked at", n.stop() == 0 and "Sanitizer" not in n.words())
    shows("the page says that it is gone", lambda: b.text("#stale"), lambda t: t.endswith("may be wrong. The node is not responding."))
    n.start()
    shows("and finds it again", lambda: (b.tiles()["Messages"], b.text("#stale") + b.text("#troubles")), ("13", ""))
    ends_well(n)


# --- three open brokers, and a controller that is none

def whole_cluster(page, node):
    b.go(page)
    shows(f"node {node} shows every broker", cells("brokers", "Broker", "State"), [[str(i), "serving"] for i in (1, 2, 3)])
    shows(f"node {node} shows every disk", cells("disks", "Broker"), [["1"], ["2"], ["3"]])
    shows(f"node {node} shows the quorum", lambda: [x["Role"] for x in b.rows("quorum")], lambda x: x.count("leader") == 1 and x.count("voter") == 2)
    b.follow("Groups")
    shows(f"node {node} shows every coordinator's groups", cells("groups", "Group", "Lag"), [[g, "24"] for g in "abcd"])
    for p in range(3):
        b.go(f"{page}#topic?name=orders&tab=messages&partition={p}")
        shows(f"node {node} shows the messages of partition {p}", cells("messages", "Value"), [[f"at broker {p + 1}"]] * 10)


def test_three(console):
    c = open_cluster("three", ["rookery"] * 4, {3: "broker", 4: "controller"})
    try:
        for node in 1, 3, 4:
            whole_cluster(f"http://127.0.0.{node}:{PAGE}/", node)
        page, p = f"http://127.0.0.1:{PAGE}/", Producer({"bootstrap.servers": c.bootstrap()})
        busy = {"clicks": 90, "payments": 12, "inventory": 3, "audit-log": 1}
        for name in *busy, "customers", "emails":
            c.create(name, 6)
        with Again(lambda: ([p.produce(t, order(i), str(i)) for t in busy for i in range(busy[t])], p.poll(0))):
            b.go(page)
            shows("the busiest topics, by their rates", lambda: [x["Topic"] for x in b.rows("busy")], list(busy))
            b.shot("cluster")
            b.follow("Topics")
            shows("a topic's rate and growth", lambda: b.rows("topics")[1], lambda t: float(t["Messages/s"].replace(",", "")) > 0 and t["Growth"][0] not in "0–")
            b.shot("topics")
            b.follow("clicks")
            shows("and its chart", lambda: b.run("return document.querySelector('polyline')?.points.length ?? 0"), lambda n: n >= 5)
            b.shot("topic")
        p.flush(60)
        c[3].kill()
        b.go(page)
        shows("a broker that dies is shown so", lambda: (cells("brokers", "State")()[2], tiles("Brokers")(), b.tiles()["Under-replicated"] != "0",
                                                         b.text("#troubles")), (["fenced"], ["2 of 3"], True, ""))
        b.scheme("dark")
        b.shot("cluster-with-a-dead-broker-dark")
        b.scheme("light")
        check("who asks it hears why not", ask("ListGroups", {"broker": 3, "request": {}}) == (502, {"error": "Cannot query broker 3: the connection was refused."}))
        b.go(page + "#topic?name=orders&tab=messages&partition=2")
        shows("its messages come from the next leader", cells("messages", "Value"), [["at broker 3"]] * 10)
        c[2].pause()
        slow = []
        asker = threading.Thread(target=lambda: slow.append(ask("ListGroups", {"broker": 2, "request": {}})))
        asker.start()
        check("a broker that hangs holds up no question to another", ask("ListGroups", {"broker": 1, "request": {}})[0] == 200)
        asker.join()
        check("and is given up", slow[0][0] == 502 and "timed out" in slow[0][1]["error"], str(slow))
        c[2].resume()
        c[3].start()
        b.go(page)
        shows("all is well again", tiles("Brokers", "Under-replicated"), ["3 of 3", "0"])
        ends_well()
        check("all stop cleanly", c.term() == [0] * 4)
    finally:
        c.close()


def test_kafka(kafka_libs, console):
    c = open_cluster("kafka", ["rookery", "rookery", "kafka"], {3: "broker"})
    try:
        page = f"http://127.0.0.1:{PAGE}/"
        b.go(page)
        shows("beside Apache Kafka's broker: its disk", cells("disks", "Broker"), [["1"], ["2"], ["3"]])
        b.follow("Groups")
        shows("its groups", cells("groups", "Group", "Lag"), [[g, "24"] for g in "abcd"])
        b.go(page + "#topic?name=orders&tab=messages&partition=2")
        shows("its messages", cells("messages", "Value"), [["at broker 3"]] * 10)
        b.go("about:blank")
        c[1].term()
        c[1].configure(*c[1].extra, AUTHORIZER, "super.users=User:ANONYMOUS")
        assert c[1].start(60) and ready()
        got = ask("ListGroups", {"broker": 3, "request": {}})
        check("where rights differ, what it tells the node is not shown", got[0] == 502 and "runs Apache Kafka" in got[1]["error"], str(got))
        ends_well()
    finally:
        c.close()


# --- protected

def test_guarded(console, monkeypatch):
    """One node, logins by PLAIN and by tokens, no TLS."""
    keys = f"{os.getcwd()}/keys"
    os.makedirs(keys)
    monkeypatch.syspath_prepend(f"{INTEROP}/security")
    import oauth
    oauth.make_keys(keys)
    with open(f"{keys}/set.json", "w") as f:
        json.dump({"keys": [oauth.public(keys, "rsa")]}, f)
    n = single("guarded", f"""listeners=NODES://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093,CLIENTS://127.0.0.1:9094
advertised.listeners=NODES://127.0.0.1:9092,CLIENTS://127.0.0.1:9094
listener.security.protocol.map=NODES:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT
inter.broker.listener.name=NODES
sasl.enabled.mechanisms=PLAIN,OAUTHBEARER
listener.name.clients.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="hers" user_root="its";
listener.name.clients.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;
sasl.oauthbearer.jwks.endpoint.url=file://{keys}/set.json
sasl.oauthbearer.expected.audience=kafka
sasl.oauthbearer.expected.issuer=https://issuer
{AUTHORIZER}
super.users=User:ANONYMOUS;User:root
""")
    with open(n.properties, "a") as f:
        f.write("rookery.page.listener=NODES\n")
    check("the page does not start at the listener without logins", not n.start() and n.said("would open the web console without authentication", "set rookery.page.listener=CLIENTS"))
    with open(n.properties, "a") as f:
        f.write("rookery.page.listener=CLIENTS\n")
    assert n.start() and ready(), n.words()
    with Conn(n.port) as c:
        c.create("orders"), c.create("secret")
    acl = [ROOKERY, "acls", "--bootstrap-server", "127.0.0.1:9092", "--add", "--operation", "Read", "--topic", "orders"]
    sh(*acl, "--allow-principal", "User:alice")
    sh(*acl, "--deny-principal", "User:alice", "--deny-host", "127.0.0.9")
    check("without a login there is nothing, though the node's own user may do all", topic_names() == topic_names(session="0" * 64) == 401)
    check("and hello tells only how to log in", ask("hello")[1] == {"logins": True, "tokens": True})
    check("a wrong password, an unknown user and a false token are refused alike", all(
        ask("login", {"user": u, "password": "his"}) == (401, {"error": "Invalid user name or password."}) for u in ("alice", "bob", "")))
    check("the log says who, and not the password", n.said("Failed authentication", "on the web console", "wrong password", "alice", seconds=20) and '"his"' not in n.words())
    alice = session("alice", "hers")
    check("a user sees her topics, a super user all", topic_names(session=alice) == ["orders"]
            and topic_names(session=session("root", "its")) == ["orders", "secret"])
    check("ACLs go by the visitor's address", [ask("Fetch", fetch("orders"), alice, source=s)[1]["error_code"] for s in ("127.0.0.1", "127.0.0.9")] == [0, 29])
    check("the log names her and that address", n.said("User:alice from 127.0.0.9", "denied Read", seconds=20))
    got = ask("login", {"user": "alice", "password": "hers"}, host=AWAY)
    check("from elsewhere without TLS no password is taken, nor a session", got[0] == topic_names(session=alice, host=AWAY) == 403, got[1].get("error"))
    b.go(f"http://{AWAY}:{PAGE}/")
    shows("and a browser there gets no form", lambda: (b.text("#troubles")[:23], b.text("#login")), ("This cluster is secured", ""))
    check("a token is a login", topic_names(session=session("", oauth.token(keys, sub="alice", aud="kafka"))) == ["orders"])
    b.go(f"http://127.0.0.1:{PAGE}/#topics")
    log_in("alice", "hers")
    shows("in a browser on the node's machine", cells("topics", "Topic"), [["orders"]])
    ask("logout", session=alice)
    check("a session that was left is over", topic_names(session=alice) == 401)
    other = Node(ROOKERY, f"{os.getcwd()}/unguarded", 9102, f"""process.roles=broker
node.id=2
listeners=NODES://127.0.0.1:9102
advertised.listeners=NODES://127.0.0.1:9102
listener.security.protocol.map=NODES:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=NODES
controller.quorum.bootstrap.servers=127.0.0.1:9093
rookery.http.listeners=127.0.0.1:{PAGE + 10}
rookery.page.listener=NODES""")
    sh(ROOKERY, "storage", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAQ", "-c", other.properties)
    assert other.start(120) and ready(port=PAGE + 10), other.words()
    got = ask("Fetch", {**fetch("secret"), "broker": 1}, port=PAGE + 10)
    check("the page of a node without logins shows nothing of one with them", got[0] == 502 and "the broker requires authentication" in got[1]["error"])
    other.stop()
    root = session("root", "its")

    def pester():
        with contextlib.suppress(OSError, http.client.HTTPException):
            topic_names(session=root), session("alice", "his")
    with Again(pester, 0), Again(pester, 0), Again(pester, 0):  # so that questions and logins are under way
        ends_well(n)


def test_protected(console):
    """Three nodes: TLS, SCRAM, ACLs."""
    nodes, admin = protected_nodes("protected", 3, "rookery.page.listener=CLIENTS")
    at, ca = "localhost:9100", f"{os.getcwd()}/protected/ca.pem"
    password = re.search(r'password="(.*)"', open(admin[-1]).read())[1]
    way = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "admin", "sasl.password": password, "ssl.ca.location": ca}
    for name in "orders", "secret", "listed":
        sh(ROOKERY, "topics", *admin, "--create", "--topic", name, "--replica-assignment", "1:2:3,2:3:1,3:1:2")
        produce(at, name, [{"value": f"at broker {p + 1}", "partition": p} for p in range(3) for _ in range(10)], **way)
    for group in "abcd":
        commit(at, group, "orders", [1, 2, 3], **way)
    sh(ROOKERY, "configs", *admin, "--alter", "--user", "alice", "--add-config", "SCRAM-SHA-512=[password=hers]")
    for right in ["Read", "--topic", "orders"], ["Describe", "--topic", "listed"], ["Describe", "--group", "c"]:
        sh(ROOKERY, "acls", *admin, "--add", "--allow-principal", "User:alice", "--operation", *right)
    tls = {"host": "localhost", "port": SECURE, "tls": ssl.create_default_context(cafile=ca)}
    check("the page has the listener's certificate, and no metrics", http_ask("/", **tls)[0] == 200 and http_ask("/metrics", **tls)[0] == 404)
    check("without a login there is nothing", topic_names(**tls) == topic_names() == 401)
    page = f"https://{AWAY}:{SECURE + 10}/"
    b.go(page)
    log_in("admin", "wrong")
    shows("a wrong password is said to be", lambda: b.text("#login .trouble"), "Invalid user name or password.")
    b.shot("login")
    log_in("admin", password)
    shows("the administrator comes in, from elsewhere, by TLS", lambda: b.text("#who"), "admin at node 2")
    whole_cluster(page, 2)
    b.click("#logout")
    shows("after a logout nothing is left", lambda: (b.text("#login h1"), "orders" in b.text()), ("Log in", False))
    b.go(page + "#topics")
    log_in("alice", "hers")
    shows("a user sees her topics, without the sizes that only who may describe the cluster sees", cells("topics", "Topic", "Messages", "Size"),
          [["listed", "30", "–"], ["orders", "30", "–"]])
    b.follow("Groups")
    shows("her group", cells("groups", "Group", "Lag"), [["c", "24"]])
    b.follow("Cluster")
    shows("neither disks nor quorum", lambda: [b.text(f"#{x} .empty") for x in ("disks", "quorum")], ["This requires the permission Describe on the cluster."] * 2)
    b.go(page + "#topic?name=orders&tab=messages&partition=2")
    shows("her messages, from another broker", cells("messages", "Value"), [["at broker 3"]] * 10)
    for view, what in ("listed&tab=messages&partition=2", "these messages"), ("orders&tab=configs", "these configs"), ("secret", "this topic"):
        b.go(f"{page}#topic?name={view}")
        shows(f"not {what}", lambda: (b.text("#troubles"), "at broker" in b.text()), (f"You are not authorized to view {what} (TOPIC_AUTHORIZATION_FAILED).", False))
        if what == "these messages":
            b.shot("a-right-is-missing")
    alice = session("alice", "hers", **tls)
    for p in range(3):
        check(f"broker {p + 1} itself refuses her what the script would not ask", [
            ask("Fetch", {**fetch("secret", partition=p, replica_id=1 + (p + 1) % 3), "broker": p + 1}, alice, **tls)[1]["error_code"],
            ask("DescribeLogDirs", {"request": {"topics": None}, "broker": p + 1}, alice, **tls)[1]["error_code"],
            ask("DescribeQuorum", {"request": {}, "broker": p + 1}, alice, **tls)[1]["error_code"]] == [29, 31, 31])
    check("no node takes that for a refusal of itself", not any(n.said("denied this node's") for n in nodes))
    check("a session is of one node", topic_names(session=alice, **{**tls, "port": SECURE + 20}) == 401)
    sh(ROOKERY, "configs", *admin, "--alter", "--user", "alice", "--add-config", "SCRAM-SHA-512=[password=another]")
    shows("a new password ends her sessions", lambda: (b.text("#login h1"), topic_names(session=alice, **tls)), ("Log in", 401))
    ends_well(*nodes)


def test_certificates(console):
    """One node whose clients show certificates."""
    nodes, _ = protected_nodes("certificates", 1, "rookery.page.listener=CLIENTS", "listener.security.protocol.map=CLIENTS:SSL,NODES:SSL,CONTROLLER:SSL",
                               "super.users=User:nodes;User:CN=root")
    folder, ways = f"{os.getcwd()}/certificates", {}
    for name in "root", "carol", "self-made", None:
        ways[name] = ssl.create_default_context(cafile=f"{folder}/ca.pem")
        if name:
            sh("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=" + name, "-keyout", f"{folder}/{name}.key",
               "-out", f"{folder}/{name}.pem", *["-CA", f"{folder}/ca.pem", "-CAkey", f"{folder}/ca.key"] * (name != "self-made"))
            ways[name].load_cert_chain(f"{folder}/{name}.pem", f"{folder}/{name}.key")

    def disks(name):
        try:
            return ask("DescribeLogDirs", {"request": {}}, host="localhost", port=SECURE, tls=ways[name])[1]["error_code"]
        except OSError:
            return "no TLS"
    check("a certificate is a login, with its subject's rights", [disks(x) for x in ways] == [0, 31, "no TLS", "no TLS"])
    check("without TLS nobody comes in, not from the node's machine", topic_names() == 403)
    with Conn.__new__(Conn) as c:
        for port, code, what in (9102, 31, "who is no node vouches for nobody"), (9100, 34, "nor does anybody at the clients' listener"):
            c.s, c.next = ways["carol" if code == 31 else "root"].wrap_socket(socket.create_connection(("localhost", port), 60), server_hostname="localhost"), 1
            check(what, vouch(c, "User:nodes") == code)
    ends_well(*nodes)


# --- 10,000 topics

def test_many(console):
    n, page = single("many", "rookery.page.listener=PLAINTEXT"), f"http://127.0.0.1:{PAGE}/"
    assert n.start() and ready()
    with Conn(n.port, timeout=300) as c:
        for first in range(0, 10000, 1000):
            c.call(19, 4, struct.pack(">i", 1000) + b"".join(string(f"topic-{i:05}") + struct.pack(">ihii", 1, 1, 0, 0) for i in range(first, first + 1000))
                   + struct.pack(">ib", 300000, 0))
        c.wait_leader("topic-07777", seconds=90)
        c.produce("topic-07777", batch([b"x" * 1000] * 20))

    def cpu_ms():
        return cpu_seconds(n.server.pid) * 1000

    def first_view():
        cpu, began = cpu_ms(), time.time()
        for path in "/", "/page.css", "/icon.svg", *("/" + os.path.basename(x) for x in glob.glob("../../../src/console/*.js")):
            assert http_ask(path)[0] == 200
        ask("hello"), ask("DescribeCluster", {"request": {}})
        assert len(ask("DescribeTopicPartitions", {"request": {"response_partition_limit": 1000}})[1]["topics"]) == 1000
        return cpu_ms() - cpu, (time.time() - began) * 1000
    cpu, wall = map(min, zip(*(first_view() for _ in range(5))))
    check("the first view, with its first 1,000 topics, takes the node less than 50 ms", cpu < 50, f"{cpu:.1f} ms of CPU, {wall:.1f} ms by the clock")
    cpu, began = cpu_ms(), time.time()
    b.go(page + "#topics")
    shows("the first topics are there", lambda: cells("topics", "Topic", "Messages")(), [[f"topic-{i:05}", "0"] for i in range(50)])
    first = time.time() - began
    shows("all are counted", lambda: b.text("h1 small"), "10,000")
    print(f"# in the browser: the first 50 measured after {first:.2f} s, all 10,000 after {time.time() - began:.2f} s; {cpu_ms() - cpu:.0f} ms of the node's "
          f"CPU; load {os.getloadavg()[0]:.1f}", flush=True)
    b.follow("Next")
    shows("the next 50", lambda: b.rows("topics")[0]["Topic"], "topic-00050")
    b.type("#topics input", "07777")
    shows("one is found by its name", cells("topics", "Topic", "Messages"), [["topic-07777", "20"]])
    b.type("#topics input", "\ue003" * 5)
    shows("and all again", lambda: b.text("h1 small"), "10,000")
    cpu, began = cpu_ms(), time.time()
    b.follow("Size")
    shows("the largest of all comes first", lambda: cells("topics", "Topic", "Messages")()[:2], [["topic-07777", "20"], ["topic-00000", "0"]])
    print(f"# all measured after {time.time() - began:.2f} s; {cpu_ms() - cpu:.0f} ms of the node's CPU", flush=True)
    b.shot("ten-thousand-topics")
    check("the document stays small", b.run("return document.querySelectorAll('*').length") < 1000)
    ends_well(n)
