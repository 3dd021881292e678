"""The web console's topics and groups on one node: partitions, offsets, retention, double clicks, and a narrow window."""
import json
import re
import time

from browser import until
from cluster import ROOKERY, sh
from current import check
from page_lib import PAGE, Again, Consumer, b, cells, commit, ends_well, fails, fill, produce, ready, shows, single, submit, tiles
from raw import Conn

AT, URL = "127.0.0.1:9092", f"http://127.0.0.1:{PAGE}/"
HOUR_MS = 3600_000


def start(name):
    n = single(name, "rookery.page.listener=PLAINTEXT\nrookery.page.actions=true")
    assert n.start() and ready(), n.words()
    return n


def create(topic, partitions=1, **configs):
    with Conn(9092) as c:
        assert c.create(topic, partitions, [(k.replace("_", "."), v) for k, v in configs.items()]) == 0
        assert c.wait_leader(topic, partitions)


def command(name, *options):
    return sh(ROOKERY, name, "--bootstrap-server", AT, *options)


def group_rows(*options):
    """The rows that the command prints for the group, each a dict by the columns' titles."""
    titles, *rows = [line.split() for line in command("consumer-groups", "--group", "billing", *options).splitlines()
                     if line.startswith(("GROUP ", "billing "))]
    return sorted((dict(zip(titles, row)) for row in rows), key=lambda row: row["PARTITION"])


def test_groups(console):
    n = start("groups")
    create("orders", 2)
    b.go(URL + "#topic?name=orders")
    submit("#add-partitions", partitions="2")
    check("the form refuses a count that adds nothing", b.run("return document.querySelector('dialog [name=partitions]').validity.rangeUnderflow"))
    submit("#add-partitions", "add-partitions", partitions="6")
    shows("partitions are added", lambda: (tiles("Partitions")(), b.text("dialog")), (["6"], ""))
    check("the command sees them", "PartitionCount: 6" in command("topics", "--describe", "--topic", "orders"))
    produce(AT, "orders", [{"value": "x", "partition": p} for p in range(6) for _ in range(200)])
    commit(AT, "billing", "orders", [176])
    member = Consumer({"bootstrap.servers": AT, "group.id": "billing", "enable.auto.commit": False})
    member.subscribe(["orders"])
    with Again(lambda: member.poll(0)):
        assert until(member.assignment)
        b.go(URL + "#group?name=billing")
        rows = [[row[x].replace("-", "–") for x in ("PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG")] for row in group_rows("--describe")]
        shows("a group has the command's rows", cells("offsets", "Partition", "Committed offset", "End offset", "Lag"),
              lambda got: got == rows and len(got) == 6)
        shows("its lag covers the partitions without an offset", tiles("Lag"), ["24 to 1,024"])
        b.shot("group-without-offsets")
        b.follow("Groups")
        shows("also in the list", cells("groups", "Lag"), [["24 to 1,024"]])
        b.go(URL + "#topic?name=orders&tab=groups")
        shows("and at the topic", cells("readers", "Lag in this topic"), [["24 to 1,024"]])
    member.close()
    b.go(URL + "#group?name=billing")
    for topic, scope, count in ("orders", ["--topic", "orders"], 6), ("*", ["--all-topics"], 1), ("", ["--topic", "orders"], 6):
        rows = [[row["PARTITION"], row["NEW-OFFSET"]] for row in group_rows("--reset-offsets", "--dry-run", "--to-latest", *scope)]
        submit("#reset", topic=topic, mode="latest")
        shows(f"the preview for {topic!r} is that of {scope[0]}", cells("preview", "Partition", "New offset"),
              lambda got: got == rows and len(got) == count)
    submit("#reset", mode="shift", number="1")
    fails("a partition without an offset cannot be shifted", "no offset for orders-1")
    fill(mode="offset", number="50")
    b.double_click("#confirm", lambda: b.rows("preview"))
    b.shot("reset-all-partitions")
    check("a double click does not confirm the preview", len(b.rows("preview")) == 6 and len(group_rows("--describe")) == 1)
    b.click("#confirm")
    shows("all partitions are reset", lambda: (cells("offsets", "Committed offset")(), tiles("Lag")()), ([["50"]] * 6, ["900"]))
    ends_well(n)


def own_configs():
    return dict(re.findall(r"^ +(\S+)=(\S+) sensitive", command("configs", "--describe", "--topic", "events"), re.M))


def saves(what, text, **wanted):
    submit("#configure", configs=text)
    shows(what, lambda: (b.text("dialog"), own_configs()), ("", {k.replace("_", "."): v for k, v in wanted.items()}))


def warns(what, text, *words):
    before = own_configs()
    submit("#configure", configs=text)
    shows(what, lambda: b.text("#deletions"), lambda t: all(x in t for x in words) and own_configs() == before)


def retention():
    now = int(time.time() * 1000)
    produce(AT, "events", [{"value": "x" * 100, "timestamp": now - hours * HOUR_MS} for hours in (200, 30, 30, 5, 5, 5, 1, 1, 1, 1)])
    b.go(URL + "#topic?name=events")
    warns("the return to a shorter default needs a confirmation", "\n", "older than 7 days", "1 of 10 messages")
    warns("so does a shorter time", "retention.ms=1.5d", "older than 1 day 12 hours", "1 of 10 messages")
    warns("a size", "retention.ms=-1\nretention.bytes=0.5KiB", "about 512 B remain", "Now that is")
    warns("and compaction", "retention.ms=-1\ncleanup.policy=compact", "all but the newest message of each key")
    for text, words in ("retention.ms=7 years", "ms, s, min, h, d or w"), ("segment.bytes=7d", "KiB, MiB"), ("retention.ms=-5", "INVALID_CONFIG"):
        submit("#configure", configs=text)
        fails(f"{text} is refused", words)
    warns("a number without a unit is spelled out", "retention.ms=7", "older than 7 milliseconds", "10 of 10 messages")
    check("also while it is typed", b.text("#meanings") == "retention.ms is 7 milliseconds", b.text("#meanings"))
    b.shot("retention")
    fill(configs="retention.ms=30d")
    check("an edit withdraws the confirmation", (b.text("#confirm"), b.text("#deletions")) == ("Save", ""))
    b.double_click("#confirm", lambda: b.text("#deletions"))
    check("a double click does not give it", "0 of 10" in b.text("#deletions") and own_configs() == {"retention.ms": "-1"})
    b.click("#confirm")
    shows("a confirmed change is made", lambda: cells("configs", "Name", "Value", "Meaning")()[0], ["retention.ms", "2592000000", "30 days"])
    saves("a change that deletes nothing needs no confirmation", "retention.ms=5w\nsegment.bytes=2 MB", retention_ms="3024000000", segment_bytes="2000000")
    saves("nor does the return of a harmless default", "retention.ms=5w", retention_ms="3024000000")


def producing():
    def end():
        with Conn(9092) as c:
            return c.end("clicks")
    b.go(URL + "#topics")
    submit("#create", topic="clicks", configs="retention.ms=12h")
    shows("a new topic's configs may have units", lambda: b.text("h1")[:6], "clicks")
    check("which the broker gets as a number", "retention.ms=43200000" in command("topics", "--describe", "--topic", "clicks"))
    b.click("#produce")
    fill(value="once")
    b.double_click("#confirm", lambda: b.text("dialog .done"))
    b.type("dialog [name=key]", "\n")
    b.shot("produced")
    check("a double click and Enter produce one message", "offset 0" in b.text("dialog .done") and end() == 1)
    b.double_click("#repeat", lambda: "offset 1" in b.text("dialog .done"))
    check("it can be repeated on purpose, once", "offset 1" in b.text("dialog .done") and end() == 2)


def test_retention_and_clicks(console):
    n = start("retention")
    create("events", retention_ms="-1")
    retention()
    producing()
    ends_well(n)


def test_narrow_window(console):
    n, name, longest = start("narrow"), "payments.eu-west-1.settled", "long" * 62
    create(name, 2, retention_ms="-1"), create(longest)
    produce(AT, name, [{"key": f"customer-{i}", "value": json.dumps({"amount": i, "note": "paid in full"}), "timestamp": ms, "headers": [("source", "shop")]}
                       for i, ms in enumerate([1704110400000, 1719835200000])])  # noon in UTC, in January and July
    commit(AT, "settlement-reconciliation", name, [1, 0])
    b.emulate("DeviceMetricsOverride", width=640, height=900, deviceScaleFactor=1, mobile=False)
    b.emulate("TimezoneOverride", timezoneId="Europe/Berlin")
    wrapped = """return [...document.querySelectorAll('td :is(a, code)')].filter(e => e.textContent.length <= 26 && e.getBoundingClientRect().height > 30)
                 .map(e => e.textContent)"""
    for shot, view, text in [("cluster", "cluster", n.data), ("topics", "topics", name), ("groups", "groups", name),
                             ("group", "group?name=settlement-reconciliation", "Committed offset"), ("doctor", "doctor", "Checked"),
                             ("configs", f"topic?name={name}&tab=configs", "unlimited"), ("long", f"topic?name={longest}", "in sync"),
                             ("messages", f"topic?name={name}&tab=messages&text=paid", "Finished")]:
        b.go(f"{URL}#{view}")
        shows(f"at 640 px, {shot} fits the window and wraps no short name", lambda: (
            text in b.text("#view"), b.run("return document.documentElement.scrollWidth"), b.run(wrapped)), (True, 640, []))
        b.shot("narrow-" + shot)
    check("a match is in sight without scrolling", b.run("const e = document.querySelector('mark'); "
          "return e.getBoundingClientRect().right < Math.min(e.closest('td').getBoundingClientRect().right, innerWidth)"))
    shows("each time has its own offset from UTC", cells("messages", "Time"), [["2024-07-01 14:00:00.000 UTC+2"], ["2024-01-01 13:00:00.000 UTC+1"]])
    check("a form names the zone", "From time (Europe/Berlin)" in b.text("#search"))
    b.emulate("TimezoneOverride", timezoneId="America/St_Johns")
    shows("also west of Greenwich", lambda: cells("messages", "Time")()[1], ["2024-01-01 08:30:00.000 UTC-3:30"])
    b.follow("Partitions")
    shows("and a chart", lambda: b.text(".axis.x"), lambda t: re.match(r"\d\d:\d\d:\d\d UTC-[23]:30", t))
    ends_well(n)
