"""The web console's view of tiered storage."""
import os
import subprocess
from pathlib import Path

from cluster import ROOKERY, sh
from current import check
from page_lib import PAGE, ask, b, cells, ends_well, log_in, protected_nodes, session, shows, tiles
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
