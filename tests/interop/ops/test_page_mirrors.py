"""The web console's views of mirrors."""
import os

from cluster import ROOKERY, sh
from current import check
from mirror_source import Source
from page_lib import MARKUP, PAGE, ask, b, cells, ends_well, fails, log_in, protected_nodes, session, shows, submit, tiles, transactions


def mirrored_messages(source, home):
    source.create("ledger")
    transactions(f"127.0.0.1:{source.port}", "ledger", "abort", "commit")
    source.mirror("east", "--start", "--topics", "ledger")
    b.go(home + "#topic?name=east.ledger&tab=messages&from=0")
    shows("a mirror topic's messages have their outcomes", cells("messages", "Value"), [["abortedabort 0"], ["abort marker"], ["commit 1"], ["commit marker"]])
    b.type("#search [name=text]", "COMMIT\n")
    shows("and can be searched", lambda: (cells("messages", "Value")(), b.text("#progress b")), ([["commit 1"]], "Finished."))
    submit("#produce", value="x")
    fails("the topic takes no message", "mirror")
    submit("#add-partitions", partitions="2")
    fails("and no partition", "mirror")
    b.shot("mirror-messages")
    source.mirror("east", "--stop", "--topics", "ledger")
    b.go(home + "#mirror?name=east")


def test_mirrors(console):
    """Three secured brokers mirror one node."""
    nodes, admin = protected_nodes("mirrors", 3, "rookery.page.listener=CLIENTS", "rookery.page.actions=true")
    with open(admin[-1]) as f:
        password = f.read().split('password="')[1].split('"')[0]
    sh(ROOKERY, "configs", *admin, "--alter", "--user", "alice", "--add-config", "SCRAM-SHA-512=[password=hers]")
    sh(ROOKERY, "acls", *admin, "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--topic", "*")
    sh(ROOKERY, "topics", *admin, "--create", "--topic", "local")
    home = f"http://127.0.0.1:{PAGE}/"
    b.go(home + "#mirrors")
    log_in("admin", password)
    shows("there are no mirrors at first", lambda: b.text("#mirrors"), lambda t: "has no mirrors" in t)
    source = Source(f"{os.getcwd()}/mirror-source", *admin)
    source.stop()
    with open(source.properties, "a") as f:
        f.write("".join(f"\ntransaction.state.log.{key}=1" for key in ("replication.factor", "min.isr", "num.partitions")))
    assert source.start(), source.words()
    source.create("orders", 3), source.create("payments"), source.write("orders", 7, partition=1)
    source.add_mirror("east", "orders,payments", "topic.prefix=east.", f"groups.exclude={MARKUP}", "ssl.key.password=never-shown")
    shows("a mirror has the partitions of all brokers", cells("mirrors", "Mirror", "Source", "State", "Partitions", "Lag", "Sync problems"),
          [["east", "127.0.0.1:9592", "mirroring ", "4", "0", "0"]])
    b.shot("mirrors")
    source.fail("east", "payments")
    b.follow("east")
    shows("a failed topic comes first", cells("topics", "Topic", "Name at the source", "State"),
          [["east.payments", "payments", "failed "], ["east.orders", "orders", "mirroring "]])
    b.follow("Partitions")
    shows("with its problem and message", lambda: b.rows("partitions")[0]["Problem"], lambda t: t.startswith("retention_passed") and "--recover" in t)
    b.shot("mirror-partitions")
    b.follow("Configs")
    shows("secrets are hidden, and markup stays text", lambda: dict(cells("configs", "Name", "Value")()),
          lambda c: c["ssl.key.password"] == "hidden" and c["groups.exclude"] == MARKUP and not b.run("return !!window.hit"))
    source.mirror("east", "--stop", "--topics", "payments")
    b.go(home + "#topics")
    shows("only read-only topics are marked", cells("topics", "Topic", "Messages"),
          [["east.orders mirror", "7"], ["east.payments", "0"], ["local", "0"]])
    b.shot("mirror-marks")
    b.follow("east.orders")
    b.click("h1 .mirror")
    shows("the mark leads to the topic's partitions", cells("partitions", "Source offset", "High watermark"), [["0", "0"], ["7", "7"], ["0", "0"]])
    mirrored_messages(source, home)
    source.kill()
    b.follow("Sync")
    shows("a lost source is a sync problem", lambda: b.text("#sync"), lambda t: "127.0.0.1:9592" in t)
    shows("its partitions retry", lambda: b.text("h1"), lambda t: "3 retrying" in t and "2 stopped" in t)
    shows("and fall behind", tiles("Time behind"), lambda t: int(t[0].split()[0]) > 0)
    b.shot("mirror-sync")
    b.go(home + "#mirror?name=none")
    shows("an unknown mirror is explained", lambda: b.text("#view"), lambda t: "does not exist" in t)
    b.click("#logout")
    log_in("alice", "hers")
    b.run("location.hash = 'mirrors'")
    shows("the view needs a permission", lambda: b.text("#mirrors"), lambda t: "Describe on the cluster" in t)
    got = ask("DescribeMirrors", {"request": {}}, session("alice", "hers"))[1]
    check("the broker refuses the request without it", got["error_code"] == 31 and not got["mirrors"])
    b.follow("Topics")
    shows("topics are then listed without marks or errors", lambda: (b.rows("topics")[0]["Topic"], b.text("#troubles")), ("east.ledger", ""))
    ends_well(nodes[0])
    for node in nodes:
        node.kill()
