"""What the web console's search finds and covers, and how it shows transactions and Avro."""
import json

from avro_lib import Registry, long, record, sized
from current import check
from page_lib import PAGE, Producer, b, cells, ends_well, produce, ready, shows, single, transactions
from raw import Conn

AT, START_MS = "127.0.0.1:9092", 1714564800000  # 2024-05-01T12:00:00Z


def start(name, *topics, lines=""):
    n = single(name, "rookery.page.listener=PLAINTEXT\n" + lines)
    assert n.start() and ready(), n.words()
    with Conn(n.port) as c:
        for topic, partitions in topics:
            assert c.create(topic, partitions, [("retention.ms", "-1")]) == 0
    b.emulate("TimezoneOverride", timezoneId="UTC")
    return n


def visit(topic, query=""):
    b.go(f"http://127.0.0.1:{PAGE}/#topic?name={topic}&tab=messages&{query}")


def keys():
    return [row["Key"] for row in b.rows("messages") if row.get("Key")]


def search(text):
    b.run("document.forms.search.text.value = ''")
    b.type("#search [name=text]", text + "\n")


def finds(text, **marks):
    """marks: for each key that is found, the highlighted part of its value"""
    search(text)
    shows(f"a search for {text}", lambda: (b.text("#progress b"), dict(zip(keys(), b.run(
        "return [...document.querySelectorAll('mark')].map(x => x.textContent)")))), ("Finished.", marks))


def matching():
    produce(AT, "people", [{"key": key, "value": value} for key, value in {
        "upper": "Herr MÜLLER", "escaped": json.dumps({"name": "Müller", "path": "C:\\new"}), "plain": "Muller", "greek": "ΟΔΟΣ",
        "compact": '{"id":7,"tags":["a"]}', "lines": "two\n  words", "binary": b"\1\xff\x10\2", "far": "é" * 400 + "needle"}.items()])
    visit("people")
    shows("the messages", lambda: len(keys()), 8)
    finds("müller", upper="MÜLLER", escaped="M\\u00fcller")
    b.shot("search-unicode")
    finds("οδος", greek="ΟΔΟΣ")
    finds("C:\\new", escaped="C:\\\\new")
    finds("two words", lines="two\n  words")
    finds("ff 10", binary="ff 10")
    finds("NEEDLE", far="needle")
    finds("tags", compact="tags")
    b.click("#messages tbody button")
    shows("JSON is displayed with indents", lambda: b.text(".opened pre:last-of-type"), lambda t: '"id": 7,\n  "tags"' in t)
    finds(b.text(".opened pre:last-of-type").replace("\n", " "), compact='{"id":7,"tags":["a"]}')


def ranges():
    produce(AT, "orders", [{"key": f"{p}-{i}", "value": "needle" if i == 5 else "hay", "partition": p, "timestamp": START_MS + 1000 * i}
                           for p in range(2) for i in range(200)])
    visit("orders", "partition=0")
    shows("the newest page", lambda: keys()[0], "0-199")
    b.follow("Earlier")
    shows("the page before", lambda: keys()[0], "0-100")
    search("needle")
    shows("a search after paging covers the partition", lambda: (keys(), b.text("#progress .grow").split("scanned, ")[1]), (["0-5"], "100% of partition 0"))
    b.type("[aria-label='From offset']", "6\n")
    shows("a narrower range is named", lambda: (keys(), b.text("#progress .grow").split("scanned, ")[1]), ([], "100% of partition 0 from offset 6"))
    visit("orders", "partition=all")
    shows("all partitions", lambda: len(keys()), 50)
    b.run("document.forms.search.at.value = '2024-05-01T12:03:17'")
    b.click("#search .primary")
    shows("a search by time", lambda: len(keys()), 6)
    b.click("#messages option[value='1']")
    shows("the time stays when a partition is chosen", keys, ["1-197", "1-198", "1-199"])
    b.follow("Newest")
    shows("and an order", keys, ["1-199", "1-198", "1-197"])
    search("hay")
    shows("and is named", lambda: b.text("#progress .grow"), lambda t: t.endswith("100% of partition 1 from 2024-05-01 12:03:17 UTC"))


def outcomes():
    def values():
        return [row["Value"] for row in b.rows("messages") if "marker" not in row["Value"]]
    transactions(AT, "ledger", "commit", "abort", "commit")
    ended = ["commit 0", "abortedabort 1", "commit 2"]
    undecided = Producer({"bootstrap.servers": AT, "transactional.id": "open", "transaction.timeout.ms": 600000})
    undecided.init_transactions(90)
    undecided.begin_transaction()
    undecided.produce("ledger", "open", partition=0)
    assert undecided.flush(90) == 0
    produce(AT, "ledger", [{"value": "plain"}])
    transactions(AT, "ledger", "commit")
    visit("ledger", "from=0")
    shows("aborted and undecided messages are marked, and none is hidden", values, [*ended, "pendingopen", "plain", "pendingcommit 0"])
    b.shot("transactions")
    undecided.abort_transaction(90)
    shows("the marks follow the end of the transaction", values, [*ended, "abortedopen", "plain", "commit 0"])
    visit("ledger", "text=abort")
    shows("a search marks them too", values, ["abortedabort 1"])


def test_messages(console):
    n = start("messages", ("people", 1), ("orders", 2), ("ledger", 1))
    matching()
    ranges()
    outcomes()
    ends_well(n)


def test_avro(console):
    registry = Registry()
    n = start("avro", ("orders", 1), lines=f"rookery.page.schema.registry.url={registry.url}")
    key, value = registry.add("orders-key", '"long"'), registry.add("orders-value", record("Order", total="long", name="string"))
    produce(AT, "orders", [{"key": key + long(i), "value": value + long(total) + sized(name.encode())}
                           for i, (total, name) in enumerate([(2**62, "MÜLLER"), (4711, "<b>Ada</b>")], 1001)])
    visit("orders", "from=0")
    shows("Avro is shown as JSON", cells("messages", "Key", "Value"),
          [["1001", 'avro{"total":4611686018427387904,"name":"MÜLLER"}'], ["1002", 'avro{"total":4711,"name":"<b>Ada</b>"}']])
    b.click("#messages tbody button")
    shows("an opened message names its schema", lambda: b.text(".opened"), lambda t: "Value, Avro schema 2" in t and '"total": 4611686018427387904' in t)
    b.shot("avro")
    finds('"total": 4711', **{"1002": '"total":4711'})
    finds("müller", **{"1001": "MÜLLER"})
    visit("orders", "key=1002&whole=1")
    shows("a key is found as displayed", keys, ["1002"])
    produce(AT, "orders", [{"key": "stray", "value": b"\0\0\0\0\x09\2"}])
    visit("orders", "text=4711")
    shows("a search reports the messages that it could not decode", lambda: (keys(), b.text("#progress b"), b.text("#troubles")),
          lambda x: x[:2] == (["1002"], "Finished, with gaps.") and "only as bytes: 1" in x[2] and "schema 9" in x[2])
    visit("orders", "from=2")
    shows("such a message is shown as bytes", cells("messages", "Value"), [["hex00 00 00 00 09 02"]])
    b.click("#messages tbody button")
    shows("with the reason", lambda: b.text(".opened"), lambda t: "Not shown as Avro" in t and "schema 9" in t)
    check("no markup became an element", b.run("return !document.querySelector('#messages td b')"))
    ends_well(n)
