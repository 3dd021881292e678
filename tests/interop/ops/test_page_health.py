"""The first view: open findings, error rates, hidden tabs, and a slow browser."""
from cluster import ROOKERY, sh
from current import check
from page_lib import PAGE, Again, ask, b, cells, commit, ends_well, ready, shows, single, tiles
from raw import Conn, batch
from waiting import until

AT = "127.0.0.1:9092"
# Blocks the script for longer than a probe may take, right after the next probe is sent, and records every state shown.
STALL = """const send = fetch;
window.states = new Set();
window.probes = 0;
new MutationObserver(() => states.add(document.querySelector('#brokers .tag')?.textContent))
    .observe(document.body, {subtree: true, childList: true, characterData: true});
window.fetch = (url, how) => {
    if (url !== 'ask/probe' || probes++ > 0)
        return send(url, how);
    for (const end = performance.now() + 4000; performance.now() < end;);
    return new Promise(go => setTimeout(go, 50)).then(() => send(url, how));
};"""


def tabs():
    return b.run("return [...document.querySelectorAll('header nav a')].map(a => a.textContent)")


def test_health(console):
    n = single("health", "rookery.page.listener=PLAINTEXT\nlog.retention.check.interval.ms=100\nlog.initial.task.delay.ms=0")
    assert n.start() and ready()
    c = Conn(9092)
    assert c.create("images", configs=[("max.message.bytes", "1000")]) == 0 and c.create("orders") == 0 and c.wait_leader("orders")
    large = batch([b"x" * 2000])
    with Again(lambda: c.produce("images", large)):
        assert until(lambda: "failed with MESSAGE_TOO_LARGE" in n.words(), 60)
        b.go(f"http://127.0.0.1:{PAGE}/")
        shows("the first view has the finding and its fix", lambda: b.text("#open-findings"),
              lambda t: "topic images failed with MESSAGE_TOO_LARGE" in t and "max.message.bytes=1048576" in t)
        shows("and the rate of failed writes", tiles("Failed writes/s", "Failed reads/s"), lambda t: t[0].endswith("(100%)") and t[1] == "0")
        heights = b.run("return [...document.querySelectorAll('.tile b')].map(x => x.offsetHeight)")
        check("each tile's value is one line", len(set(heights)) == 1, heights)
        check("tabs of unused features are hidden", tabs() == ["Cluster", "Doctor", "Moves", "Topics", "Groups"], tabs())
        b.shot("health-rejected-writes")
    sh(ROOKERY, "configs", "--bootstrap-server", AT, "--alter", "--entity-type", "clients", "--entity-name", "x", "--add-config", "producer_byte_rate=1000")
    shows("a quota brings its tab", tabs, lambda t: t[-1] == "Quotas")

    b.run(STALL)
    shows("a stalled browser goes on", lambda: (b.run("return probes") > 2, cells("brokers", "State")()), (True, [["serving"]]))
    states = set(b.run("return [...states]"))
    check("and has never shown the broker as down", states <= {"serving", "unknown"}, states)

    assert c.produce("images", batch([b"small"]))[0] == 0 and c.produce("orders", batch([b"old"] * 1000))[0] == 0
    commit(AT, "billing", "orders", [100])
    sh(ROOKERY, "configs", "--bootstrap-server", AT, "--alter", "--topic", "orders", "--add-config", "retention.ms=1")
    shows("the findings follow the cluster", lambda: ask("doctor", {"refresh": True}) and b.text("#open-findings"),
          lambda t: "900 records were deleted" in t and "images" not in t)
    b.shot("health-deleted-unread")
    ends_well(n)
