"""The web console's view of tiered storage."""
import os
import subprocess
from pathlib import Path

from cluster import ROOKERY, sh
from current import check
from page_lib import PAGE, ask, b, cells, ends_well, log_in, produce, protected_nodes, ready, session, shows, single, submit, tiles, transactions
from raw import Conn
from tiered_site import TIERED, settings


def test_tiering(console):
    """Three secured brokers share a directory."""
    store = Path(os.getcwd(), "tiering-store")
    nodes, admin = protected_nodes("tiering", 3, "rookery.page.listener=CLIENTS", *settings(store))
    password = Path(admin[-1]).read_text().split('password="')[1].split('"')[0]
    sh(ROOKERY, "configs", *admin, "--alter", "--user", "alice", "--add-config", "SCRAM-SHA-512=[password=hers]")
    sh(ROOKERY, "topics", *admin, "--create", "--topic", "local")
    sh(ROOKERY, "topics", *admin, "--create", "--topic", "events", "--partitions", 3, *(f"--config={k}={v}" for k, v in TIERED.items()))

    def fill_segment():
        subprocess.run([ROOKERY, "console-producer", *admin, "--topic", "events", "--reader-property", "parse.key=true"],
                       input=b"k\t" + b"v" * 829, check=True, timeout=60)  # a batch of 900 bytes
    fill_segment(), fill_segment()
    b.go(f"http://127.0.0.1:{PAGE}/#tiering")
    log_in("admin", password)
    shows("tiered topics have the sizes from all leaders", cells("tiered", "Topic", "Partitions", "State", "Local size", "Remote size", "Copy lag"),
          [["events", "3", "ok", "900 B", "900 B", "0 B"]])
    check("the command checks a secured cluster", "Segments checked: 1 " in sh(
        ROOKERY, "tiered-storage", *admin, "--check", "--server-config", nodes[0].properties))
    (store / "p/rookery/owner").write_text("<i>other</i>")
    shows("a broker's problem is shown as text", cells("stores", "Recent problem"), lambda rows: sum("<i>other</i>" in x[0] for x in rows) == 3)
    fill_segment()
    shows("the copy lag grows", tiles("Copy lag"), ["900 B"])
    b.shot("tiering")
    b.follow("events")
    shows("partitions have their local start", lambda: sorted(cells("partitions", "Local start")()), [["0"], ["0"], ["1"]])
    b.click("h1 a")
    shows("the topic's own view has the remote size", tiles("Partitions", "Remote size", "Copy lag"), ["3", "900 B", "900 B"])
    b.shot("tiering-topic")
    b.click("#logout")
    log_in("alice", "hers")
    b.run("location.hash = 'tiering'")
    shows("the view needs a permission", lambda: b.text("#view"), lambda t: "Describe on the cluster" in t)
    got = ask("DescribeTiering", {"request": {}}, session("alice", "hers"))[1]
    check("the broker refuses the request without it", got["error_code"] == 31 and got["store"] is None)
    ends_well(nodes[0])
    for node in nodes:
        node.kill()


def test_tiered_messages(console):
    """One node, whose first segments are only in the store."""
    n = single("tiered", "\n".join(["rookery.page.listener=PLAINTEXT", "rookery.page.actions=true", *settings(Path("store").absolute()),
                                    "rlmm.config.remote.log.metadata.topic.replication.factor=1"]))
    assert n.start() and ready(), n.words()
    with Conn(n.port) as c:
        assert c.create("events", 1, [(k, str(v)) for k, v in TIERED.items()]) == 0
    transactions("127.0.0.1:9092", "events", "abort", "commit")
    produce("127.0.0.1:9092", "events", [{"value": f"Größe {i} ".ljust(800, ".")} for i in range(12)], **{"batch.num.messages": 1})
    home = f"http://127.0.0.1:{PAGE}/"
    b.go(home + "#tiering?name=events")
    shows("the first messages leave the disk", cells("partitions", "Log start", "Local start"), lambda x: x[0][0] == "0" and int(x[0][1]) > 10)
    assert n.stop() == 0 and n.start() and ready()  # nothing of the store is cached now
    b.go(home + "#topic?name=events&tab=messages&text=GRÖẞE+1")
    shows("a search covers the store and the disk", lambda: (cells("messages", "Offset")(), b.text("#progress b")), ([["15"], ["14"], ["5"]], "Finished."))
    b.go(home + "#topic?name=events&tab=messages&from=0")
    shows("all messages are listed, with their outcomes", lambda: [row["Value"][:14] for row in b.rows("messages")],
          lambda x: len(x) == 16 and x[:3] == ["abortedabort 0", "abort marker", "commit 1"])
    b.shot("tiered-messages")
    own = "".join(f"{k}={v}\n" for k, v in TIERED.items())
    submit("#configure", configs=own + "retention.ms=1ms")
    shows("a shorter retention counts the messages in the store", lambda: b.text("#deletions"), lambda t: "16 of 16 messages" in t)
    submit("#configure", configs="remote.storage.enable=false\nremote.log.delete.on.disable=true")
    shows("the end of tiering needs a confirmation", lambda: b.text("#deletions"), lambda t: "only in remote storage will be deleted" in t)
    ends_well(n)
