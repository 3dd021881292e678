"""The web console's actions, their guards, and the views of ACLs, users and quotas."""
import contextlib
import json
import os
import re
import socket
import struct
import threading

import confluent_kafka

from browser import until
from cluster import ROOKERY, sh
from current import check
from page_lib import (MARKUP, PAGE, Again, Consumer, Producer, ask, b, cells, commit, ends_well, fails, fill, http_ask, log_in,
                      produce, protected_nodes, ready, session, shows, single, submit, tiles, topic_names)
from raw import Closed, Conn, string

URL = f"http://127.0.0.1:{PAGE}/"
ON = "rookery.page.actions=true"


def creation(name):
    return {"topics": [{"name": name, "num_partitions": 1, "replication_factor": 1}], "timeout_ms": 5000}


def config_change(kind, name, key="retention.ms"):
    return {"resources": [{"resource_type": kind, "resource_name": name,
                           "configs": [{"name": key, "config_operation": 0, "value": "1000000"}]}]}


ACTIONS = {
    "CreateTopics": creation("made"),
    "CreatePartitions": {"topics": [{"name": "orders", "count": 2, "assignments": None}]},
    "DeleteTopics": {"topic_names": ["orders"]},
    "IncrementalAlterConfigs": config_change(2, "orders"),
    "Produce": {"topic": "orders", "partition": 0, "value": "x"},
    "OffsetCommit": {"group_id": "g", "topics": []},
    "AlterShareGroupOffsets": {"group_id": "g", "topics": []},
}


def restart(n, *lines):
    n.stop()
    with open(n.properties, "a") as f:
        f.write("".join(line + "\n" for line in lines))
    assert n.start() and ready(), n.words()


def refused(what, request, status, words, **how):
    got = ask(what, {"request": request}, **how)
    return got[0] == status and words in got[1]["error"]


def vouch_for_action(c):
    word = b"\0\0rookery actions 127.0.0.1:1 User:alice"
    return c.call(36, 0, struct.pack(">i", len(word)) + word).take("h")


class OlderBroker(threading.Thread):
    """Refuses a console user's identity, as Apache Kafka does, and records the keys of the requests that arrive."""

    def __init__(self, port):
        super().__init__(daemon=True)
        self.listener, self.keys = socket.create_server(("127.0.0.1", port)), []
        self.start()

    def run(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=self.listener.accept()[:1], daemon=True).start()

    def serve(self, s):
        apis = b"".join(struct.pack(">hhhb", key, 0, 0 if key == 36 else 9, 0) for key in range(100))
        responses = {18: b"\0\0\x65" + apis + bytes(5), 36: struct.pack(">hhi", 34, -1, 0)}
        with contextlib.suppress(OSError), s, s.makefile("rb") as f:
            while size := f.read(4):
                key, _, correlation = struct.unpack(">hhi", f.read(int.from_bytes(size, "big"))[:8])
                self.keys.append(key)
                if key in responses:
                    s.sendall(struct.pack(">ii", 4 + len(responses[key]), correlation) + responses[key])


def while_actions_are_off(n):
    for what, request in ACTIONS.items():
        check(f"{what} is refused by default", refused(what, request, 403, "rookery.page.actions=true"))
    with Conn(n.port) as c:
        check("a broker without the key accepts no identity for an action", vouch_for_action(c) == 44)
    b.go(URL + "#topic?name=orders")
    shows("the topic has no action buttons", lambda: (tiles("Messages")(), b.text(".actions")), (["0"], ""))
    b.run("location.hash = 'acls'")
    shows("without an authorizer, the ACLs view says so", lambda: b.text("#acls"), lambda t: "has no authorizer" in t)
    b.go("about:blank")


def cross_site_guards():
    for what, request in ACTIONS.items():
        check(f"{what} is refused from another site", all(refused(what, request, 403, "another site", **h) for h in [
            {"Origin": "http://other.test"}, {"Origin": "null"}, {"Origin": f"http://127.0.0.1:{PAGE + 1}"},
            {"Origin": f"http://127.0.0.1:{PAGE}.other.test"}, {"Sec_Fetch_Site": "cross-site"},
            {"Sec_Fetch_Site": "same-site"}]))
        check(f"{what} is refused under a foreign host name", refused(
            what, request, 403, "host name", Host=f"other.test:{PAGE}", Origin=f"http://other.test:{PAGE}"))
        check(f"{what} is refused with the content types of forms", all(
            refused(what, request, 415, "application/json", Content_Type=t)
            for t in ("text/plain", "text/plain; application/json", "application/x-www-form-urlencoded",
                      "multipart/form-data")))
    check("GET runs no action", http_ask("/ask/DeleteTopics")[0] == 404)


def narrow_guards():
    message, pause = ACTIONS["Produce"], config_change(4, "", "rookery.maintenance.until.ms")["resources"][0]
    more = config_change(4, "", "log.retention.ms")["resources"][0]
    for what, request, words in [
            ("IncrementalAlterConfigs", config_change(4, "", "log.retention.ms"), "exactly one topic"),
            *[("IncrementalAlterConfigs", {"resources": resources}, "only the cluster-wide") for resources in (
                [{**pause, "resource_name": "1"}], [{**pause, "configs": pause["configs"] + more["configs"]}], [pause, more])],
            ("IncrementalAlterConfigs", config_change(8, "1"), "exactly one topic"),
            ("DeleteTopics", {"topic_names": ["orders", "other"]}, "exactly one topic"),
            ("CreateTopics", {}, "exactly one topic"), ("CreatePartitions", {}, "exactly one topic"),
            ("OffsetCommit", {"group_id": "g", "member_id": "m"}, "must not name a member"),
            ("Produce", {**message, "partition": -1}, "partition"), ("Produce", {**message, "key": 1}, "strings or"),
            ("Produce", {**message, "headers": [{"key": "h"}] * 65}, "at most 64"), ("Produce", None, "topic")]:
        check(f"{what} {json.dumps(request)[:70]}: {words}", refused(what, request, 400, words))
    check("no other change is available", all(refused(what, {}, 404, "not available") for what in (
        "CreateAcls", "AlterConfigs", "AlterClientQuotas", "AlterUserScramCredentials", "DeleteRecords", "Envelope")))


def broker_guards(n):
    broker_configs = struct.pack(">ib", 1, 4) + string("") + struct.pack(">ib", 0, 0)
    for what, key, body in ("broker configs", 44, broker_configs), ("DeleteGroups", 42, bytes(4)):
        with Conn(n.port) as c:
            code, closed = vouch_for_action(c), False
            try:
                c.call(key, 0, body)
            except Closed:
                closed = True
            check(f"the broker itself does not take {what} as an action", code == 0 and closed)


def test_action_guards(console):
    """One node without a login."""
    n = single("action_guards", "rookery.page.listener=PLAINTEXT\nrookery.audit=true")
    assert n.start() and ready()
    with Conn(n.port) as c:
        c.create("orders")
    while_actions_are_off(n)
    restart(n, ON)
    entries = n.words().count("Audit:")
    cross_site_guards()
    narrow_guards()
    check("none of that reached a handler", topic_names() == ["orders"] and n.words().count("Audit:") == entries)
    broker_guards(n)
    got = ask("CreateTopics", {"request": creation("made")}, Origin=URL[:-1], source="127.0.0.9")
    check("the console's own origin is accepted", got[1]["topics"][0]["error_code"] == 0
            and n.said("Audit: User:ANONYMOUS from 127.0.0.9", "CreateTopics", "made", "done", seconds=20))
    share_group_reset()
    older = OlderBroker(9099)
    b.go("about:blank")
    restart(n, "advertised.listeners=PLAINTEXT://127.0.0.1:9099")
    for what, request in ACTIONS.items():
        check(f"{what} fails at an older broker", refused(what, request, 502, "older rookery release. Nothing was"))
    check("which never receives the action", set(older.keys) == {18, 36}, str(set(older.keys)))
    older.listener.close()
    ends_well(n)


def share_group_reset():
    at = ["--bootstrap-server", "127.0.0.1:9092"]
    produce(at[1], "orders", [{"value": "job"}] * 5)
    sh(ROOKERY, "configs", *at, "--alter", "--group", "workers", "--add-config", "share.auto.offset.reset=earliest")
    sh(ROOKERY, "console-share-consumer", *at, "--topic", "orders", "--group", "workers", "--max-messages", 5,
       timeout=90)
    b.go(URL + "#group?name=workers")
    shows("a share group without members", lambda: (len(b.rows("offsets")), tiles("Members", "Lag")()), (1, ["0", "0"]))
    submit("#reset", mode="offset", number="3")
    shows("the preview of its reset", cells("preview", "New offset", "New lag"), [["3", "2"]])
    b.click("#confirm")
    shows("its start offset is reset", cells("offsets", "Start offset", "Lag"), [["3", "2"]])


# --- in the browser, as users with and without the rights

def no_markup():
    check("no name became an element",
            b.run("return !window.hit && !document.querySelector(':is(main, dialog) :is(img, script)')"))


def audited(nodes, *words):
    return until(lambda: any(n.said("Audit: ", *words) for n in nodes), 20)


def access_views(nodes):
    b.go(URL + "#acls")
    shows("the ACLs", cells("acls", "Principal", "Permission", "Operation", "Resource type", "Resource", "Pattern", "Host"),
          lambda rows: all(row in rows for row in [
              ["User:" + MARKUP, "deny", "Write", "Topic", MARKUP, "prefixed", "10.1.2.3"],
              ["User:bob", "allow", "All", "Topic", "shop-", "prefixed", "*"]]))
    b.shot("acls")
    no_markup()
    b.follow("Users")
    shows("the SCRAM users", lambda: dict(cells("users", "User", "Credentials")()),
          lambda users: users[MARKUP] == users["bob"] == "SCRAM-SHA-512, 4,096 iterations")
    b.shot("users")
    no_markup()
    b.click("#users a[href$='User%3Aalice']")
    shows("a user's ACLs", lambda: {row["Principal"] for row in b.rows("acls")}, {"User:alice"})
    b.follow("Quotas")
    shows("the quotas", cells("quotas", "Applies to", "Quota", "Limit"), [
        ["client-id " + MARKUP, "request_percentage", "50%"], ["user bob", "producer_byte_rate", "1.0 KiB/s"],
        ["user default", "consumer_byte_rate", "10.0 MiB/s"]])
    b.shot("quotas")
    no_markup()
    b.go(URL + "#broker?name=2")
    shows("a broker's addresses", cells("addresses", "Listener", "Protocol", "Address"),
          lambda rows: len(rows) == 2 and ["CLIENTS", "SASL_SSL", "localhost:9110"] in rows)
    b.shot("broker")


def topic_actions(nodes, way):
    b.go(URL + "#topics")
    submit("#create", topic="shop-" + MARKUP)
    fails("a bad topic name is refused with the reason", "INVALID_TOPIC_EXCEPTION")
    no_markup()
    submit("#create", topic="shop-new", configs="retention")
    fails("so is a line that is no config", "name=value")
    submit("#create", "create-topic", topic="shop-new", partitions="5", replicas="2",
           configs="retention.ms=3600000\ncleanup.policy=delete")
    shows("a created topic opens", lambda: (b.text("h1")[:8], tiles("Partitions")()), ("shop-new", ["5"]))
    check("its creation is audited as the user's", audited(nodes, "User:bob from 127.0.0.1", "shop-new", "done"))
    submit("#configure", configs="compression.type=" + MARKUP)
    fails("an invalid config is refused with the reason", "INVALID_CONFIG")
    no_markup()
    submit("#configure", "configure-topic", configs="retention.ms=7200000\nsegment.bytes=20000000")
    shows("configs are changed, added and removed",
          lambda: [x[:2] for x in cells("configs", "Name", "Value", "Source")() if x[2] == "topic"],
          [["retention.ms", "7200000"], ["segment.bytes", "20000000"]])
    check("which is audited", audited(nodes, "User:bob from", "IncrementalAlterConfigs", "7200000", "done"))
    produce_action(way)
    b.go(URL + "#topic?name=shop-new")
    b.click("#delete")
    fill(topic="shop-ne")
    b.type("dialog [name=topic]", "\n")
    b.shot("delete-topic")
    check("deletion waits for the whole name", b.run("return document.querySelector('#confirm').disabled")
            and not b.text("dialog .result"))
    b.type("dialog [name=topic]", "w\n")
    shows("a deleted topic leaves the list", cells("topics", "Topic"), [["shop-orders"]])
    check("which is audited", audited(nodes, "User:bob from", "DeleteTopics", "shop-new", "done"))


def produce_action(way):
    submit("#produce", key=MARKUP, value='{"order": "Zoë"}', headers=f"source=console\nnote={MARKUP}", partition="3")
    shows("a message is produced", lambda: b.text("dialog .done"), lambda t: "partition 3 at offset 0" in t)
    b.shot("produce")
    b.click("dialog [name=tombstone]")
    b.click("#confirm")
    shows("and a tombstone", lambda: b.text("dialog .done"), lambda t: "partition 3 at offset 1" in t)
    consumer = Consumer({**way, "group.id": "check", "enable.auto.commit": False})
    consumer.assign([confluent_kafka.TopicPartition("shop-new", 3, 0)])
    headers = [("source", b"console"), ("note", MARKUP.encode())]
    check("a client reads both", [(m.key(), m.value(), m.headers()) for m in consumer.consume(2, 60)]
            == [(MARKUP.encode(), '{"order": "Zoë"}'.encode(), headers), (MARKUP.encode(), None, headers)])
    consumer.close()
    producer, placed = Producer({**way, "partitioner": "murmur2"}), {}
    for key in "a", "ab", "abc", "abcd", "order-17", "Zoë-12345":
        producer.produce("shop-new", "x", key, on_delivery=lambda _, m: placed.update({m.key(): m.partition()}))
    assert producer.flush(60) == 0
    for key, partition in placed.items():
        fill(key=key.decode(), partition="")
        b.click("#confirm")
        shows(f"key {key.decode()} goes where a Java producer puts it", lambda: b.text("dialog .done"),
              lambda t: f"partition {partition} " in t)
    b.follow("Show the message")
    shows("the link shows the message", lambda: (b.text("dialog"), key.decode() in b.text("#messages")), ("", True))


def reset_action(way):
    offsets = cells("offsets", "Committed offset")
    b.go(URL + "#groups")
    b.follow(MARKUP)
    shows("a group before its reset", offsets, [["7"], ["8"]])
    for values, wanted in [({"mode": "latest"}, ["10", "10"]), ({"mode": "offset", "number": "99"}, ["10", "10"]),
                           ({"mode": "earliest"}, ["0", "0"]), ({"mode": "shift", "number": "-3"}, ["4", "5"])]:
        submit("#reset", **values)
        shows(f"the preview of {values}", lambda: [row["New offset"] for row in b.rows("preview")], wanted)
    b.shot("reset-offsets")
    no_markup()
    fill(mode="time")
    check("an edit withdraws the preview", b.text("#confirm") == "Preview" and not b.rows("preview"))
    b.run("document.querySelector('dialog [name=time]').value = "
          "new Date(1714564802000 - new Date(1714564802000).getTimezoneOffset() * 60000).toISOString().slice(0, 19)")
    b.click("#confirm")
    shows("the preview of a time", cells("preview", "Current offset", "New offset", "New lag"),
          [["7", "2", "8"], ["8", "2", "8"]])
    b.click("#confirm")
    shows("the reset applies the preview", lambda: (offsets(), b.text("dialog")), ([["2"], ["2"]], ""))
    shows("the lag chart has a line", lambda: b.run("return document.querySelector('#lag polyline')?.points.length"),
          lambda points: (points or 0) >= 3)
    b.shot("group-charts")
    submit("#reset", mode="latest")
    until(lambda: b.rows("preview"))
    member = Consumer({**way, "group.id": MARKUP, "enable.auto.commit": False})
    member.subscribe(["shop-orders"])
    with Again(lambda: member.poll(0)):
        until(member.assignment)
        b.click("#confirm")
        fails("a member that joins after the preview stops the reset", "Stop its consumers")
    member.close()
    b.click("#close")


def without_rights(nodes):
    b.go(URL + "#topics")
    submit("#create", topic="hers")
    fails("a user cannot create without the right", "requires Create on the topic")
    b.shot("action-denied")
    b.go(URL + "#topic?name=shop-orders")
    for button, values, right in [("#configure", {"configs": "retention.ms=1"}, "AlterConfigs"),
                                  ("#produce", {"value": "x"}, "Write"), ("#delete", {"topic": "shop-orders"}, "Delete")]:
        submit(button, **values)
        fails(f"nor {button[1:]}", f"requires {right} on the topic")
    check("the refusals are audited", all(audited(nodes, "User:alice from", api, "refused, TOPIC_AUTHORIZATION")
                                            for api in ("CreateTopics", "IncrementalAlterConfigs", "DeleteTopics")))
    b.go(URL + "#groups")
    b.follow(MARKUP)
    submit("#reset", mode="earliest")
    shows("she can preview a reset, and the offsets are as they were", cells("preview", "Current offset"), [["2"], ["2"]])
    b.click("#confirm")
    fails("but not apply it", "requires Read on the group")
    for view, right in ("acls", "Describe"), ("users", "Describe"), ("quotas", "DescribeConfigs"):
        b.go(f"{URL}#{view}")
        shows(f"nor see the {view}", lambda: b.text(f"#{view}"), f"This requires the permission {right} on the cluster.")


def identities(nodes):
    """At least one of the brokers is not the active controller, and forwards the request."""
    bob, alice = session("bob", "his"), session("alice", "hers")
    for broker in 1, 2:
        codes = [ask("CreateTopics", {"broker": broker, "request": creation(f"shop-{broker}")}, user,
                     source=source)[1]["topics"][0]["error_code"]
                 for user, source in ((alice, "127.0.0.8"), (bob, "127.0.0.9"), (bob, "127.0.0.8"))]
        check(f"through broker {broker}, the controller sees the user and the user's address", codes == [29, 29, 0]
                and audited(nodes, "User:bob from 127.0.0.8", f"shop-{broker}", "done"), str(codes))
    got = ask("CreateTopics", {"broker": 3, "request": creation("shop-3")}, bob)
    check("a broker without the key refuses", got[0] == 502 and "is not set on that broker" in got[1]["error"]
            and "shop-3" not in topic_names(session=bob))
    check("an action needs a login", ask("CreateTopics", {"request": creation("shop-4")})[0] == 401)
    got = ask("Produce", {"broker": 1, "request": {"topic": "shop-orders", "partition": 0, "value": "x" * 30000}}, bob)
    check("the user's quota applies", got[1]["throttle_time_ms"] > 0, str(got))
    check("nothing was audited as a node's", not any(n.said("Audit: User:nodes", "shop-") for n in nodes))


def test_actions(console):
    """Three nodes with TLS, SCRAM and ACLs. bob owns the topics shop-*, and alice may only describe."""
    nodes, admin = protected_nodes("actions", 3, "rookery.page.listener=CLIENTS", "rookery.audit=true", ON,
                                   "group.initial.rebalance.delay.ms=0")
    password = re.search(r'password="(.*)"', open(admin[-1]).read())[1]
    way = {"bootstrap.servers": admin[1], "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512",
           "sasl.username": "admin", "sasl.password": password, "ssl.ca.location": f"{os.getcwd()}/actions/ca.pem"}
    sh(ROOKERY, "topics", *admin, "--create", "--topic", "shop-orders", "--replica-assignment", "1:2,2:1",
       "--config", "retention.ms=-1")
    produce(admin[1], "shop-orders", [{"value": "x", "partition": p, "timestamp": 1714564800000 + 1000 * i}
                                      for p in range(2) for i in range(10)], **way)
    commit(admin[1], MARKUP, "shop-orders", [7, 8], **way)
    for entity, config in [(["--user", "alice"], "SCRAM-SHA-512=[password=hers]"),
                           (["--user", "bob"], "SCRAM-SHA-512=[password=his]"),
                           (["--user", MARKUP], "SCRAM-SHA-512=[password=x]"),
                           (["--user", "bob"], "producer_byte_rate=1024"), (["--client", MARKUP], "request_percentage=50"),
                           (["--user-defaults"], "consumer_byte_rate=10485760")]:
        sh(ROOKERY, "configs", *admin, "--alter", *entity, "--add-config", config)
    prefixed = ["--resource-pattern-type", "prefixed", "--topic"]
    for acl in [["--allow-principal", "User:bob", "--operation", "All", *prefixed, "shop-"],
                ["--allow-principal", "User:bob", "--operation", "Read", "--group", MARKUP],
                ["--deny-principal", "User:bob", "--deny-host", "127.0.0.9", "--operation", "Create", *prefixed, "shop-"],
                ["--allow-principal", "User:alice", "--operation", "Describe", "--topic", "*", "--group", "*"],
                ["--deny-principal", "User:" + MARKUP, "--deny-host", "10.1.2.3", "--operation", "Write", *prefixed, MARKUP]]:
        sh(ROOKERY, "acls", *admin, "--add", *acl)
    b.go(URL)
    for user, secret, steps in [("admin", password, lambda: access_views(nodes)),
                                ("bob", "his", lambda: (topic_actions(nodes, way), reset_action(way))),
                                ("alice", "hers", lambda: without_rights(nodes))]:
        log_in(user, secret)
        until(lambda: user in b.text("#who"))
        steps()
        b.click("#logout")
    nodes[2].stop()
    with open(nodes[2].properties, "a") as f:
        f.write("rookery.page.actions=false\n")
    nodes[2].start(0)
    assert ready(port=PAGE + 20)
    identities(nodes)
    ends_well(*nodes)
