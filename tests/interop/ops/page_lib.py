"""What the test_page*.py files share: the browser, nodes and clients."""
import http.client
import json
import os
import re
import struct
import threading

import confluent_kafka

from browser import until
from cluster import ROOKERY, Cluster, sh
from current import Current, check
from node import Node

AWAY = "10.78.0.1"  # an address of these namespaces that is not the loopback's
PAGE, SECURE = 9644, 9645
MARKUP = '<img src=x onerror="window.hit=1"><script>window.hit=1</script>'
b = Current()  # the Browser of the fixture `console`


def Producer(settings):
    return confluent_kafka.Producer({"log_level": 0, **settings})


def Consumer(settings):
    return confluent_kafka.Consumer({"log_level": 0, **settings})


def shows(what, look, wanted):
    """Waits until look gives what is wanted, or what wanted finds good."""
    got = None

    def good():
        nonlocal got
        try:
            got = look()
            return wanted(got) if callable(wanted) else got == wanted
        except (KeyError, IndexError, ValueError) as e:
            got = repr(e)
            return False
    if until(good):
        return check.ok(what)
    check.no(f"{what}: {str(got)[:500]}; the page's troubles: {b.text('#troubles')!r}")


def cells(id, *titles):
    return lambda: [[row[t] for t in titles] for row in b.rows(id)]


def tiles(*labels):
    return lambda: [b.tiles()[x] for x in labels]


def fill(**values):
    for name, value in values.items():
        css = f"dialog [name={name}]"
        if until(lambda: b.run("return document.querySelector(arguments[0])?.tagName", css)) == "SELECT":
            b.click(f"{css} [value='{value}']")
        else:
            b.run("document.querySelector(arguments[0]).value = ''", css)
            b.type(css, value)


def submit(button, shot=None, **values):
    b.run("document.querySelector('dialog')?.close()")
    until(lambda: not b.text("dialog"))
    b.click(button)
    fill(**values)
    if shot:
        b.shot(shot)
    b.click("#confirm")


def fails(what, words):
    shows(what, lambda: b.text("dialog .result .trouble"), lambda text: words in text)


def http_ask(path, body=None, host="127.0.0.1", port=PAGE, tls=None, source=None, **headers):
    """(status, body)"""
    how = {"timeout": 60, "source_address": (source, 0) if source else None}
    c = http.client.HTTPSConnection(host, port, context=tls, **how) if tls else http.client.HTTPConnection(host, port, **how)
    try:
        c.request("GET" if body is None else "POST", path, body, {k.replace("_", "-"): v for k, v in headers.items()})
        got = c.getresponse()
        return got.status, got.read()
    finally:
        c.close()


def ask(what, body=None, session=None, **how):
    how = {"Content_Type": "application/json", **({"Authorization": "Bearer " + session} if session else {}), **how}
    status, text = http_ask("/ask/" + what, body if isinstance(body, bytes) else json.dumps(body or {}), **how)
    return status, json.loads(text)


def fetch(topic, offset=0, partition=0, **more):
    return {"request": {"topics": [{"topic": topic, "partitions": [{"partition": partition, "fetch_offset": offset}]}], **more}}


def topic_names(**how):
    status, got = ask("DescribeTopicPartitions", {"request": {}}, **how)
    return [t["name"] for t in got["topics"] if not t["is_internal"]] if status == 200 else status


def ready(host="127.0.0.1", port=PAGE):
    def look():
        try:
            return http_ask("/health/ready", host=host, port=port)[0] == 200
        except OSError:
            return False
    return until(look)


def produce(at, topic, records, **settings):
    """records: what Producer.produce takes, each a dict"""
    p = Producer({"bootstrap.servers": at, "linger.ms": 50, **settings})
    for one in records:
        p.produce(topic, **{"partition": 0, **one})
    assert p.flush(90) == 0


def transactions(at, topic, *ends, **settings):
    """One transaction in partition 0 for each "commit" or "abort". Its one message is that word and its number."""
    p = Producer({"bootstrap.servers": at, "transactional.id": topic, **settings})
    p.init_transactions(90)
    for i, end in enumerate(ends):
        p.begin_transaction()
        p.produce(topic, f"{end} {i}", partition=0)
        assert p.flush(90) == 0
        getattr(p, end + "_transaction")(90)


def commit(at, group, topic, offsets, **settings):
    c = Consumer({"bootstrap.servers": at, "group.id": group, **settings})
    c.commit(offsets=[confluent_kafka.TopicPartition(topic, p, o) for p, o in enumerate(offsets)], asynchronous=False)
    c.close()


def order(i):
    return json.dumps({"order": 9007199254740993 + i, "customer": ["Ada", "Åsa", "Зоя"][i % 3], "items": [{"sku": f"A-{i % 17}", "count": 1 + i % 4}]},
                      ensure_ascii=False)


class Again(threading.Thread):
    """Does something again and again, until the end of its `with`."""

    def __init__(self, deed, pause=0.1):
        super().__init__(daemon=True)
        self.deed, self.pause, self.over = deed, pause, threading.Event()

    def run(self):
        while not self.over.wait(self.pause):
            self.deed()

    def __enter__(self):
        self.start()

    def __exit__(self, *_):
        self.over.set()
        self.join()


def vouch(c, principal, peer="127.0.0.1:1"):
    word = f"\0\0rookery visitor {peer} {principal}".encode()
    return c.call(36, 0, struct.pack(">i", len(word)) + word).take("h")


def single(name, extra):
    n = Node(ROOKERY, f"{os.getcwd()}/{name}", 9092, f"""rookery.http.listeners=0.0.0.0:{PAGE}
offsets.topic.num.partitions=2
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
group.streams.max.session.timeout.ms=600000
group.streams.session.timeout.ms=600000
{extra}""")
    assert n.format()[0] == 0, n.format()
    return n


def ends_well(*nodes):
    b.go("about:blank")
    complaints = b.complaints()
    check("no script failed, and nothing broke the content policy", not complaints, " ".join(complaints)[:500])
    for n in nodes:
        check("the node stops cleanly", n.stop() == 0 and "Sanitizer" not in n.words())


def open_cluster(name, kinds, roles=None, lines=()):
    c = Cluster(f"{os.getcwd()}/{name}", kinds, roles, lines=lines, flat=True)
    for m in c.members:
        m.extra = [f"rookery.http.listeners={m.addr}:{PAGE}", f"rookery.page.listener={'PLAINTEXT' if m.broker() else 'CONTROLLER'}",
                   f"broker.rack=zone-{'abcd'[m.id - 1]}"]
    c.format()
    assert c.start(240) and c.create("orders", assigned=[[1, 2, 3], [2, 3, 1], [3, 1, 2]]) == 0 and c.in_sync(["orders"])
    produce(c.bootstrap(), "orders", [{"value": f"at broker {p + 1}", "partition": p} for p in range(3) for _ in range(10)])
    for group in "abcd":  # one for each partition of the offsets' topic
        commit(c.bootstrap(), group, "orders", [1, 2, 3])
    return c


AUTHORIZER = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"


def log_in(user, password):
    b.run("document.querySelector('[name=user]')?.form.reset()")
    b.type("[name=user]", user)
    b.type("[name=password]", password + "\n")


def session(user, password, **how):
    status, got = ask("login", {"user": user, "password": password}, **how)
    return got["session"] if status == 200 else None


def protected_nodes(name, count, *lines):
    """As `rookery security init` makes them: (nodes, the options of their administrator)"""
    folder, nodes = f"{os.getcwd()}/{name}", []
    sh(ROOKERY, "security", "init", folder, "--hosts", ",".join(f"localhost:{9100 + 10 * i}" for i in range(count)))
    for i, home in enumerate(sorted(f"{folder}/{x}" for x in os.listdir(folder) if x.startswith("localhost"))):
        text = re.sub(r"(location|log\.dirs)=", rf"\1={home}/", open(f"{home}/server.properties").read())
        n = Node(ROOKERY, home, 0)
        with open(n.properties, "w") as f:
            f.write("\n".join([text, f"rookery.http.listeners=127.0.0.1:{PAGE + 10 * i}", f"rookery.page.https=0.0.0.0:{SECURE + 10 * i}",
                               "offsets.topic.num.partitions=4", *lines, ""]))
        sh("sh", f"{home}/format.sh", env={**os.environ, "ROOKERY": ROOKERY})
        n.start(0)
        nodes.append(n)
    assert all(ready(port=PAGE + 10 * i) for i in range(count)), nodes[0].words()
    return nodes, ["--bootstrap-server", "localhost:9100", "--command-config", f"{folder}/admin/client.properties"]
