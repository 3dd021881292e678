"""The web console's view of replica moves, and its pause."""
import json
import re
import subprocess
import time
from pathlib import Path

from cluster import ROOKERY, sh
from current import check
from page_lib import PAGE, b, cells, ends_well, fails, log_in, protected_nodes, ready, shows, single, submit, tiles

URL = f"http://127.0.0.1:{PAGE}/#moves"


def pausing(admin):
    def until_ms():
        return int(re.search(r"rookery.maintenance.until.ms=(\d+)", sh(ROOKERY, "configs", *admin, "--describe", "--broker-defaults"))[1])
    submit("#pause", "pause-moves", ms=4 * 3600_000)
    shows("a pause is shown with its end", lambda: b.text("#paused"), lambda t: re.search(r"paused until [-\d]+ [:\d]+ UTC", t))
    check("which is in the cluster's config", abs(until_ms() / 1000 - time.time() - 4 * 3600) < 600)
    sh(ROOKERY, "configs", *admin, "--alter", "--broker-defaults", "--add-config", "rookery.repair.delay.ms=1000")
    shows("a repair that is due waits for it", cells("waits", "Reason", "Time left"), lambda rows: ["repair", "4 h"] in rows)
    b.shot("moves-paused")
    submit("#resume")
    shows("it can be ended", lambda: (b.text("#paused"), b.text("dialog"), until_ms()), ("", "", 0))
    b.go(URL.replace("moves", "topic?name=events"))
    shows("and the repair follows", cells("partitions", "State", "Replicas"), [["in sync", "12"]])
    b.go(URL)


def test_moves(console):
    """Three nodes with TLS, SCRAM and ACLs."""
    nodes, admin = protected_nodes("moves", 3, "rookery.page.listener=CLIENTS", "rookery.page.actions=true", "rookery.audit=true")
    password = Path(admin[-1]).read_text().split('password="')[1].split('"')[0]
    sh(ROOKERY, "configs", *admin, "--alter", "--user", "alice", "--add-config", "SCRAM-SHA-512=[password=hers]")
    sh(ROOKERY, "configs", *admin, "--alter", "--broker-defaults", "--add-config", "rookery.balance.enable=false")
    sh(ROOKERY, "topics", *admin, "--create", "--topic", "orders", "--replica-assignment", "1:2")
    sh(ROOKERY, "topics", *admin, "--create", "--topic", "events", "--replica-assignment", "1:3")
    b.go(URL)
    log_in("admin", password)
    shows("nothing moves at first", lambda: (tiles("Moving", "Repair", "Balancing")(), b.text("#moves .empty")),
          (["0", "after 15 min", "off"], "No partition is moving between brokers."))
    subprocess.run([ROOKERY, "console-producer", *admin, "--topic", "orders"], input=(b"x" * 500_000 + b"\n") * 16, check=True, timeout=90)
    Path("plan.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 3]}]}))
    sh(ROOKERY, "reassign-partitions", *admin, "--execute", "--reassignment-json-file", "plan.json", "--throttle", 1024)
    shows("an operator's move is listed with its size", cells("moves", "Topic", "Partition", "Reason", "From", "To", "Left to copy"),
          lambda rows: rows[0][:5] == ["orders", "0", "other", "2", "3"] and rows[0][5].endswith("MiB"))
    b.shot("moves")
    sh(ROOKERY, "reassign-partitions", *admin, "--cancel", "--reassignment-json-file", "plan.json")
    shows("until it is cancelled", tiles("Moving"), ["0"])
    nodes[2].stop()
    shows("a repair that waits has its cause and its time", cells("waits", "Reason", "Cause", "Time left"),
          lambda rows: any(x[0] == "repair" and "3" in x[1] and x[2].endswith("min") for x in rows))
    pausing(admin)
    b.click("#logout")
    log_in("alice", "hers")
    shows("the view needs a permission", lambda: b.text("#view"), lambda t: "Describe on the cluster" in t)
    sh(ROOKERY, "acls", *admin, "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--cluster")
    submit("#pause")
    fails("and the pause another", "requires AlterConfigs on the cluster")
    ends_well(nodes[0])
    nodes[1].kill()


def test_directory_moves(console):
    folders = [str(Path(name).absolute()) for name in ("first", "second")]
    node, admin = single("directories", "rookery.page.listener=PLAINTEXT\nlog.dirs=" + ",".join(folders)), ["--bootstrap-server", "127.0.0.1:9092"]
    assert node.start() and ready()
    sh(ROOKERY, "topics", *admin, "--create", "--topic", "orders")
    subprocess.run([ROOKERY, "console-producer", *admin, "--topic", "orders"], input=(b"x" * 500 + b"\n") * 100_000, check=True, timeout=90)
    source, target = sorted(folders, key=lambda folder: not Path(folder, "orders-0").exists())
    Path("plan.json").write_text(json.dumps({"version": 1, "partitions": [
        {"topic": "orders", "partition": 0, "replicas": [1], "log_dirs": [target]}]}))
    sh(ROOKERY, "reassign-partitions", *admin, "--execute", "--reassignment-json-file", "plan.json", "--replica-alter-log-dirs-throttle", 200_000)
    b.go(URL)
    shows("a move between directories is listed with its size and time",
          cells("directories", "Topic", "Partition", "Broker", "From", "To", "Left to copy", "Time left"),
          lambda rows: rows[0][:5] == ["orders", "0", "1", source, target] and rows[0][5].endswith("MiB") and re.fullmatch(r"\d+ (s|min)", rows[0][6]))
    b.shot("moves-directories")
    sh(ROOKERY, "configs", *admin, "--alter", "--broker", 1, "--delete-config", "replica.alter.log.dirs.io.max.bytes.per.second")
    shows("until it ends", lambda: (Path(target, "orders-0").exists(), b.text("#directories")), (True, ""))
    ends_well(node)
