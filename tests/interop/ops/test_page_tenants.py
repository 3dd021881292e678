"""The web console's view of tenants."""
import subprocess
from pathlib import Path

from cluster import ROOKERY, sh
from page_lib import PAGE, b, cells, ends_well, log_in, protected_nodes, shows


def test_tenants(console):
    """An administrator, a member and an outsider on three secured brokers."""
    nodes, admin = protected_nodes("tenants", 3, "rookery.page.listener=CLIENTS")
    for user in "alice", "eve":
        sh(ROOKERY, "configs", *admin, "--alter", "--user", user, "--add-config", "SCRAM-SHA-512=[password=hers]")
    b.go(f"http://127.0.0.1:{PAGE}/#tenants")
    sh(ROOKERY, "tenants", *admin, "--create", "--tenant", "shop", "--user", "alice", "--max-storage", 900, "--producer-byte-rate", "10M")
    sh(ROOKERY, "tenants", *admin, "--create", "--tenant", "bank", "--user", "<i>carol</i>")
    sh(ROOKERY, "topics", *admin, "--create", "--topic", "shop.orders", "--replication-factor", 3)
    subprocess.run([ROOKERY, "console-producer", *admin, "--topic", "shop.orders"],
                   input=b"v" * 230, check=True, timeout=60)  # a batch of 300 bytes
    log_in("admin", Path(admin[-1]).read_text().split('password="')[1].split('"')[0])
    shows("tenants have their members as text, and the sizes of all replicas", cells("tenants", "Tenant", "Prefix", "Members", "Stored"),
          [["bank", "bank.", "User:<i>carol</i>", "0 B"], ["shop full", "shop.", "User:alice", "900 B"]])
    b.shot("tenants")
    b.click("#logout")
    log_in("alice", "hers")
    shows("a member sees only its tenant", cells("tenants", "Prefix"), [["shop."]])
    b.click("#logout")
    log_in("eve", "hers")
    shows("other users need a permission", lambda: b.text("#view"), lambda t: "DescribeConfigs on the cluster" in t)
    ends_well(nodes[0])
    for node in nodes:
        node.kill()
