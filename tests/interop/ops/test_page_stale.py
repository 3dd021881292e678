"""What the web console shows while brokers, the quorum or its own node fail."""
import re

from current import check
from page_lib import PAGE, b, cells, ends_well, open_cluster, produce, ready, shows, tiles

URL = f"http://127.0.0.1:{PAGE}/"


def states():
    return [row["State"] for row in b.rows("brokers")]


def green():
    return b.run("return document.querySelectorAll('#view .good').length")


def all_is_well(what):
    b.go(URL + "#cluster")
    shows(what, lambda: (states(), tiles("Brokers", "Offline")(), b.text("#stale"), b.text("#problems"),
                         b.text("#troubles")), (["serving"] * 3, ["3 of 3", "0"], "", "", ""))


def restart(member, *lines):
    member.term()
    with open(member.properties, "a") as f:
        f.write("".join(line + "\n" for line in lines))
    member.start()
    assert ready(member.addr)


def hung_broker(c):
    """Its session is long, so the metadata still lists it as a healthy leader."""
    c[3].pause()
    shows("a hung broker is not green, and its partitions are not counted as online",
          lambda: (states(), tiles("Brokers", "Offline", "Under-replicated")(), b.text("#stale")),
          lambda x: x[0] == ["serving", "serving", "not responding"] and x[1][:2] == ["2 of 3", "unknown"]
          and x[1][2] != "0" and not x[2])
    b.shot("hung-broker")
    b.go(URL + "#topic?name=orders")
    shows("the partition that it leads", lambda: b.rows("partitions")[2]["State"], "leader unavailable")
    produce("127.0.0.1:9092", "quiet", [{"value": "x"}])
    b.follow("Topics")
    shows("the other brokers' data stays current", lambda: dict(cells("topics", "Topic", "Messages")())["quiet"], "1")
    shows("and one notice explains the missing numbers",
          lambda: (dict(cells("topics", "Topic", "Messages")())["orders"], b.text("#problems"), b.text("#troubles")),
          ("–", "Broker 3 did not respond at 127.0.0.3:9092 within 3 s.", ""))
    c[3].resume()


def no_quorum(c):
    c[2].kill(), c[4].kill()
    shows("without a quorum, a banner gives the cause and the age", lambda: b.text("#stale"),
          lambda t: re.search(r"is \d+ s old.*no leader of the metadata quorum is known: 1 of 3 voters", t))
    shows("the dead broker is not green, and the counts are unknown",
          lambda: (states(), tiles("Brokers", "Under-replicated", "Offline")(), green()),
          lambda x: x[0][1] in ("unreachable", "fenced") and x[1:] == (["unknown"] * 3, 0))
    b.shot("no-quorum")
    b.follow("Topics")
    shows("no topic is in sync", lambda: (dict(cells("topics", "Topic", "State")())["quiet"], green()), ("unknown", 0))
    c[2].start(), c[4].start()


def hung_node(c):
    c[1].pause()
    shows("when the console's node hangs, the last data stays, marked as stale",
          lambda: (b.text("#stale"), states(), green()),
          lambda x: "The node is not responding." in x[0] and x[1:] == (["unknown"] * 3, 0))
    b.shot("node-not-responding")
    c[1].resume()


def wrong_addresses(c):
    restart(c[3], "advertised.listeners=PLAINTEXT://127.0.0.3:9999")
    shows("a wrong advertised address is shown", lambda: (states()[2], b.text("#problems")),
          lambda x: x[0] == "unreachable" and "Broker 3 is unreachable at 127.0.0.3:9999" in x[1])
    b.go(f"http://127.0.0.3:{PAGE}/#topics")
    shows("that node's own console uses another broker", lambda: "quiet" in b.text("#topics"), True)
    b.go(URL)
    restart(c[3], "advertised.listeners=PLAINTEXT://127.0.0.2:9092")
    shows("so is the address of another broker", lambda: (states()[2], cells("addresses", "Address", "Note")()[2]),
          ("wrong address", ["127.0.0.2:9092", "same as broker 2"]))
    b.shot("wrong-address")


def test_stale(console):
    """The voters are 1, 2 and 4, and the brokers 1, 2 and 3."""
    c = open_cluster("stale", ["rookery"] * 4, {3: "broker", 4: "controller"}, ["broker.session.timeout.ms=120000"])
    try:
        assert c.create("quiet", assigned=[[1]], min_insync_replicas=1) == 0
        all_is_well("a healthy cluster has no notices")
        for outage in hung_broker, hung_node:
            outage(c)
            all_is_well(f"the notices go after {outage.__name__}")
        wrong_addresses(c)
        restart(c[3], "advertised.listeners=PLAINTEXT://127.0.0.3:9092")
        all_is_well("the notices go when the address is right")
        no_quorum(c)
        b.go(URL + "#cluster")
        shows("the banner goes when the quorum returns", lambda: (b.text("#stale"), green() > 0), ("", True))
        ends_well()
        check("no node has crashed", all(m.runs() for m in c.members))
    finally:
        c.close()
