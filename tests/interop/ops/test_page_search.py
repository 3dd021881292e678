"""Parts of the suite `page`: the messages of all partitions, and the search."""
import struct

from cluster import ROOKERY, sh
from current import check
from page_lib import AUTHORIZER, MARKUP, PAGE, ask, b, cells, ends_well, fetch, log_in, produce, ready, session, shows, single
from raw import Conn, batch, varint

AT, SITE = "127.0.0.1:9092", f"http://127.0.0.1:{PAGE}/"
START_MS, COUNT = 1714564800000, 3000  # 2024-05-01T12:00:00Z; one order a second
BOMB = 60 << 20

# Compares Scan with sorting everything, over random logs with gaps, and steps that end anywhere or must be repeated.
COMPARE_SCANS = """
const { Scan } = await import('./scan.js');
let seed = 1, pages = 0;
const random = n => (seed = seed * 48271 % 2147483647) % n;
for (let round = 0; round < 150; round++) {
    const logs = Array.from({ length: 1 + random(6) }, () => []), backward = round % 2 > 0, rarity = [1, 3, 40][round % 3];
    const ends = logs.map(() => 0);
    for (let timestamp = 0, total = random(900); timestamp < total; timestamp++) {
        const p = Math.min(random(logs.length), random(logs.length));
        ends[p] += random(20) ? 1 : random(300) + 1;
        logs[p].push({ offset: ends[p] - 1, timestamp, hit: random(rarity) === 0 });
    }
    const fetch = async (p, { offset, end, records }) => {
        if (random(10) === 0)
            return undefined;
        const rest = logs[p].filter(x => x.offset >= offset && x.offset < end), seen = [], hits = [], most = 1 + random(80);
        for (const x of rest)
            if (seen.length < most && hits.length < records)
                seen.push(x), x.hit && hits.push({ ...x });
        return { records: hits, next: seen.length < rest.length ? seen.at(-1).offset + 1 : end, scanned_records: seen.length,
            scanned_bytes: seen.length, first_timestamp: seen[0]?.timestamp, last_timestamp: seen.at(-1)?.timestamp };
    };
    const scan = new Scan(ends.map((high, partition) => ({ partition, low: 0, high })), { fetch, backward, runBytes: 200,
        onStep: () => random(30) || scan.cancel() });
    const all = logs.flat().filter(x => x.hit).map(x => x.timestamp).sort((x, y) => backward ? y - x : x - y);
    for (await scan.run(); ; await scan.more(), pages++) {
        while (['bound', 'cancelled'].includes(scan.state))
            await scan.run();
        if (scan.failed.length || String(scan.rows.map(x => x.timestamp)) !== String(all.slice(scan.dropped, scan.dropped + scan.limit)))
            return `round ${round} differs ${scan.failed[0]?.error ?? ''}`;
        if (scan.state === 'done')
            break;
    }
    if (scan.dropped + scan.rows.length !== all.length || scan.scannedRecords !== logs.flat().length || scan.progress !== 1)
        return `round ${round} ended early`;
}
return pages;
"""


def order(i):
    note = "Refund requested" if i % 500 == 7 else MARKUP if i == 11 else "paid"
    return {"key": f"order-{i}", "value": f'{{"order": {i}, "customer": "{["Ada", "Åsa", "Зоя"][i % 3]}", "note": "{note}"}}',
            "partition": [0, 1, 0, 2, 0][i % 5], "timestamp": START_MS + 1000 * i, "headers": [("source", "app" if i % 1000 == 3 else "shop")]}


def zstd_of_one_record(size):
    """A batch with a value of so many zeros, as run-length blocks."""
    head = b"\0\0\0" + varint(-1) + varint(size)
    head = varint(len(head) + size + 1) + head
    frame = b"\x28\xb5\x2f\xfd\0\x38" + struct.pack("<I", len(head) << 3)[:3] + head
    for left in range(size + 1, 0, -(128 << 10)):  # the last zero is the number of headers
        frame += struct.pack("<I", min(left, 128 << 10) << 3 | 2 | (left <= 128 << 10))[:3] + b"\0"
    return batch([], codec=4, payload=frame, count=1)


def orders():
    return [int(x["Key"][6:]) for x in b.rows("messages") if x.get("Key")]


def status():
    return b.text("#progress b")


def find(query, topic="orders"):
    b.go(f"{SITE}#topic?name={topic}&tab=messages&{query}")


def browsing():
    find("")
    shows("the newest of all partitions come first, merged by time", orders, list(range(COUNT - 1, COUNT - 51, -1)))
    shows("with their partitions", lambda: cells("messages", "Partition", "Offset")()[:3], [["0", "1799"], ["2", "599"], ["0", "1798"]])
    b.shot("search-all-partitions")
    produce(AT, "orders", [order(COUNT), order(COUNT + 1)])
    shows("new messages of any partition appear", orders, list(range(COUNT + 1, COUNT - 49, -1)))
    b.click("#more")
    shows("50 more", orders, list(range(COUNT + 1, COUNT - 99, -1)))
    b.follow("Oldest")
    shows("the oldest of all partitions", orders, list(range(50)))
    b.click("#messages option[value='1']")
    shows("one partition", orders, list(range(1, 250, 5)))
    find("from=3")
    shows("a link with an offset and no partition is to partition 0", lambda: orders()[:3], [5, 7, 9])


def searching():
    find("partition=all")
    b.type("#search [name=text]", "REFUND\n")
    shows("text is found in any case, newest first", lambda: (orders(), status()), (list(range(2507, 0, -500)), "Finished."))
    check("all messages were scanned", "6 matches in 3,002 messages" in b.text("#progress") and b.text("mark") == "Refund", b.text("#progress"))
    b.click("#messages tbody tr:nth-child(2) button")
    shows("a match can be opened", lambda: b.text("#messages .opened"), lambda t: '"order": 2007' in t)
    b.shot("search-text")
    b.click("#search [name=case]")
    b.click("#search .primary")
    shows("with Match case it is not", lambda: b.text("#messages .empty"), "No messages match.")
    b.click("#clear")
    shows("Clear shows all messages again", lambda: (len(orders()), b.run("return document.forms.search.text.value"), status()), (50, "", ""))
    for what, query, wanted in [
            ("a part of a key, oldest first", "partition=all&from=0&key=r-299", [299, *range(2990, 3000)]),
            ("a whole key", "key=order-299&whole=1", [299]), ("a header", "header=source%3Dapp", [2003, 1003, 3]),
            ("a header and text in one partition", "partition=2&header=source%3Dapp&text=Зоя", [2003]),
            ("a time range", "partition=all&at=2024-05-01T12:10:00Z&until=2024-05-01T12:10:06Z", list(range(600, 607))),
            ("a regular expression is literal text", "text=order.*", []), ("markup", "text=%3Cimg+src", [11])]:
        find(query)
        shows(what, lambda: (orders(), status()), (wanted, "Finished."))
    check("no markup became an element", b.run("return !window.hit && !document.querySelector('main img, main script')"))
    find("text=Ada")
    shows("a search pauses after 50 matches", lambda: (orders(), status()), (list(range(3000, 2850, -3)), "Paused after 50 matches."))
    b.click("#more")
    shows("and continues", orders, list(range(3000, 2700, -3)))
    produce(AT, "orders", [{**order(602), "key": "order-9999"}])
    find("partition=all&at=2024-05-01T12:10:01Z&until=2024-05-01T12:10:02Z")
    shows("a time range ends at the first later message", lambda: (orders(), status()), ([601, 602], "Finished."))
    b.shot("search-time-range")
    b.follow("Also search for late messages")
    shows("unless late messages are wanted", orders, [601, 602, 9999])
    for query, words in ("text=" + "x" * 1025, "at most 1,024 bytes"), ("until=never", "is invalid"), ("at=2024-05-02&until=2024-05-01", "ends before"):
        find(query)
        shows(f"bad input: {words}", lambda: b.text("#messages [role=alert]"), lambda t: words in t)


def bounds(root):
    with Conn(9092, timeout=120) as c:
        for records in [batch([b"the needle"]), zstd_of_one_record(70 << 20)] + [zstd_of_one_record(BOMB)] * 19:
            got = c.produce("huge", records)
            assert got[0] == 0, got
    got = ask("Fetch", {**fetch("huge", 2), "filter": {"text": "x"}}, root)[1]
    check("one step stops after a large batch", got["next"] == 3 and BOMB < got["scanned_bytes"] < BOMB + 100, str(got))
    got = ask("Fetch", {**fetch("huge"), "filter": {"text": "x" * 1025}}, root)
    check("the node limits patterns too", got[0] == 400 and "at most 1,024 bytes" in got[1]["error"])
    find("text=needle", "huge")
    b.run("""new MutationObserver((_, self) => document.querySelector('#cancel') && (self.disconnect(), document.querySelector('#cancel').click()))
             .observe(document.body, { childList: true, subtree: true, attributes: true }); location.hash += '&from=0'""")
    shows("a search can be cancelled, and keeps its matches", lambda: (status(), cells("messages", "Value")()), ("Cancelled.", [["the needle"]]))
    shows("a batch that inflates too much is reported", lambda: b.text("#troubles"), lambda t: "larger than 64 MiB" in t)
    find("text=needle&partition=0", "huge")
    shows("a search pauses after 1 GiB", status, "Paused after 1.0 GiB.")
    b.shot("search-bound")
    b.click("#continue")
    shows("and continues to the end", lambda: (status(), cells("messages", "Value")()), ("Finished, with gaps.", [["the needle"]]))


def rights():
    acl = [ROOKERY, "acls", "--bootstrap-server", AT, "--add", "--allow-principal", "User:alice", "--operation"]
    sh(*acl, "Describe", "--topic", "orders")
    b.click("#logout")
    find("text=refund")
    log_in("alice", "hers")
    shows("without Read, a search is refused and shows nothing", lambda: (b.text("#troubles"), orders(), status()),
          ("You are not authorized to view these messages (TOPIC_AUTHORIZATION_FAILED).", [], "Incomplete."))
    b.shot("search-not-authorized")
    got = ask("Fetch", {**fetch("orders"), "filter": {"text": "refund"}}, session("alice", "hers"))[1]
    check("the node does not even count", got["error_code"] == 29 and got["records"] == [] and got["scanned_bytes"] == 0)
    sh(ROOKERY, "configs", "--bootstrap-server", AT, "--alter", "--user", "alice", "--add-config", "consumer_byte_rate=20000")
    sh(*acl, "Read", "--topic", "orders")
    b.run("""new MutationObserver(() => window.throttled ||= document.body.innerText.includes('Throttled by your quota.'))
             .observe(document.body, { childList: true, subtree: true, characterData: true })""")
    b.click("#continue")
    shows("with Read it succeeds, within the user's quota", lambda: (orders(), status(), b.run("return window.throttled")),
          (list(range(2507, 0, -500)), "Finished.", True))


def test_search(console):
    n = single("search", f"""listeners=NODES://{AT},CONTROLLER://127.0.0.1:9093,CLIENTS://127.0.0.1:9094
advertised.listeners=NODES://{AT},CLIENTS://127.0.0.1:9094
listener.security.protocol.map=NODES:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT
inter.broker.listener.name=NODES
sasl.enabled.mechanisms=PLAIN
listener.name.clients.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="hers" user_root="its";
{AUTHORIZER}
super.users=User:ANONYMOUS;User:root
rookery.page.listener=CLIENTS""")
    assert n.start() and ready(), n.words()
    with Conn(n.port) as c:
        c.create("orders", 3, [("retention.ms", "-1")]), c.create("huge")
    produce(AT, "orders", map(order, range(COUNT)), **{"batch.num.messages": 70})
    b.go(SITE)
    pages = b.run(f"return (async () => {{ {COMPARE_SCANS} }})()")
    check("scans agree with sorting all messages", isinstance(pages, int) and pages > 100, str(pages))
    log_in("root", "its")
    browsing()
    searching()
    bounds(session("root", "its"))
    rights()
    ends_well(n)
