"""Parts of the suite `page`: the Doctor view."""
import base64
import glob
import json
import os
import re
import signal
import subprocess
import time

from browser import until
from cluster import ROOKERY, sh
from current import check
from page_lib import MARKUP, PAGE, ask, b, ends_well, log_in, open_cluster, protected_nodes, ready, session, shows, single
from waiting import TIMING

NO_QUORUM = "The metadata quorum has no leader"


def findings():
    return b.run("return [...document.querySelectorAll('#findings li b')].map(x => x.textContent)")


def doctors(node):
    """The process IDs of the node's children."""
    pids = []
    for path in glob.glob("/proc/[0-9]*/stat"):
        try:
            with open(path) as f:
                pids += [int(path.split("/")[2])] * (int(f.read().rpartition(")")[2].split()[1]) == node.server.pid)
        except OSError:
            pass
    return pids


def new_run(node, key):
    """Asks until a new run has started, and returns its process ID."""
    assert until(lambda: ask("doctor", {}, key)[1]["state"] == "ended")
    return until(lambda: ask("doctor", {"refresh": True}, key) and doctors(node))[0]


def rights(admin):
    def acl(verdict, *right):
        sh(ROOKERY, "acls", *admin, "--add", f"--{verdict}-principal", "User:alice", "--operation", *right)
    b.click("#logout")
    log_in("alice", "hers")
    shows("a user without rights sees what is missing, and no finding", lambda: (b.text("#findings b"), "fragile" in b.text()),
          ("The doctor's findings are not available: you lack Describe on the cluster.", False))
    b.shot("search-doctor-not-authorized")
    acl("allow", "Describe", "--operation", "DescribeConfigs", "--cluster", "--topic", "*")
    shows("each missing right is named", lambda: b.text("#findings b"), lambda t: "Describe on some groups" in t)
    acl("allow", "Describe", "--group", "*")
    shows("with the rights, she sees the findings", findings, lambda f: any("fragile" in x for x in f))
    check("but not those on transactions", "requires Read on all topics" in b.text("#skipped"))
    acl("deny", "Describe", "--topic", "fragile")
    shows("one DENY withdraws the cached findings", lambda: (b.text("#findings b"), "fragile" in b.text()),
          ("The doctor's findings are not available: you lack Describe on some topics.", False))
    b.click("#logout")


def test_doctor(console):
    """Three nodes with TLS, SCRAM and ACLs."""
    nodes, admin = protected_nodes("doctor", 3, "rookery.page.listener=CLIENTS")
    with open(f"{os.getcwd()}/doctor/admin/client.properties") as f:
        password = f.read().split('password="')[1].split('"')[0]
    sh(ROOKERY, "topics", *admin, "--create", "--topic", "fragile", "--partitions", 1, "--replication-factor", 1)
    sh(ROOKERY, "configs", *admin, "--alter", "--user", "alice", "--add-config", "SCRAM-SHA-512=[password=hers]")
    check("nothing runs without a login", ask("doctor")[0] == 401 and not doctors(nodes[0]))
    b.go(f"http://127.0.0.1:{PAGE}/")
    log_in("admin", password)
    b.follow("Doctor")
    shows("the administrator sees the findings", lambda: (b.text("#age")[:7], any("fragile" in x for x in findings())), ("Checked", True))
    check("a fix does not name the node's credentials", "--bootstrap-server HOST:PORT --command-config FILE" in b.text("#findings")
            and "/proc/" not in b.text() and not b.text("#findings [role=alert]"), b.text("#findings [role=alert]"))
    b.shot("search-doctor")
    key = session("admin", password)
    line = base64.b64encode(b'{"type":"finding","check":"c","text":%s,"steps":[]}\n' % json.dumps(MARKUP).encode()).decode()
    b.run("""const real = fetch, stdout = arguments[0];
             window.fetch = (url, how) => !url.endsWith('doctor') ? real(url, how)
                 : Promise.resolve(Response.json({ state: 'ended', stdout, stderr: '', age_ms: 0, began_ago_ms: 0, exit_status: 1 }));
             window.restore = () => window.fetch = real""", line)
    shows("markup in a finding stays text", lambda: (findings(), b.run("return !!window.hit")), ([MARKUP], False))
    b.run("restore()")
    rights(admin)

    pid = new_run(nodes[0], key)
    os.kill(pid, signal.SIGSTOP)
    states = {ask("doctor", {"refresh": True}, key)[1]["state"] for _ in range(20)}
    check("a doctor that hangs is the only one, and the node serves", states == {"running"} and doctors(nodes[0]) == [pid] and ready())
    os.kill(pid, signal.SIGKILL)
    log_in("admin", password)
    shows("a doctor that dies is reported", lambda: b.text("#findings [role=alert]"), lambda t: "terminated by signal 9" in t)

    nodes[1].kill(), nodes[2].kill()
    b.click("#again:enabled")
    shows("without a quorum, the root cause comes first", lambda: findings()[0], lambda t: NO_QUORUM in t and "1 of 3" in t)
    shows("and the run ends", lambda: b.text("#age"), lambda t: t.endswith("ago"))
    check("its findings are not marked as stale", not b.text("#stale"), b.text("#stale"))
    b.shot("search-doctor-outage")
    b.go("about:blank")
    pid = new_run(nodes[0], key)
    ends_well(nodes[0])
    check("the doctor stops with the node", not os.path.exists(f"/proc/{pid}"))
    nodes[0].start(0)
    assert until(lambda: nodes[0].said("The web console is at"))
    b.go(f"http://127.0.0.1:{PAGE}/#doctor")
    log_in("admin", password)
    shows("a node that starts without a quorum names it too", lambda: findings()[0], lambda t: NO_QUORUM in t)
    ends_well(nodes[0])


def test_findings_follow_the_banner(console):
    """The voters are 1, 2 and 4, and the brokers 1, 2 and 3."""
    def seen():
        return b.run("return ['#problems', '#open-findings'].map(x => document.querySelector(x)?.innerText ?? '')")

    def changes(what, banner, allowed, wanted):
        """From the moment that the banner changes, no finding may contradict it."""
        assert until(lambda: banner(seen()[0])), seen()
        began, wrong = time.monotonic(), []
        shows(what, lambda: seen()[1], lambda t: (allowed(t) or wrong.append(t), wanted(t))[1])
        took = time.monotonic() - began
        check("and never contradict it", not wrong and (took < 20 or not TIMING), f"{took:.0f} s {wrong[:1]}")

    def blames(node):
        return lambda text: re.search(rf"(?i)(broker|voter|controller|node) {node}\b[^.]* (fenced|stopped fetching|not respond|is down)", text)
    c = open_cluster("follow", ["rookery"] * 4, {3: "broker", 4: "controller"})
    try:
        b.go(f"http://127.0.0.1:{PAGE}/")
        shows("a healthy cluster", seen, lambda x: not x[0] and x[1].endswith("None."))
        c[3].term()
        changes("the findings name a stopped broker", lambda t: "Broker 3" in t, lambda t: "None." not in t, blames(3))
        b.shot("findings-stopped")
        c[3].start()
        changes("they drop it when the banner does", lambda t: not t, lambda t: not blames(3)(t), lambda t: "Checking" not in t)
        b.shot("findings-started")
        c[4].term()
        shows("they name a stopped controller", lambda: seen()[1], blames(4))
        c[4].start()
        shows("and drop it", lambda: seen()[1], lambda t: "Checking" not in t and not blames(4)(t))
        ends_well()
    finally:
        c.close()


def test_doctor_confined(console):
    """One node without authentication or privileges, which can write only to its data, and advertises a wrong port."""
    n = single("confined", "rookery.page.listener=PLAINTEXT\nadvertised.listeners=PLAINTEXT://127.0.0.1:9099")
    n.rookery = f"{n.folder}/confine"
    with open(n.rookery, "w") as f:
        f.write(f"""#!/bin/sh
exec unshare --mount --propagation private sh -ec '
    mount --bind {n.data} {n.data}
    for dir in / /tmp /var/tmp /dev/shm; do mount -o remount,bind,ro "$(findmnt -no TARGET -T $dir | tail -n 1)"; done
    test ! -w /tmp
    cd /
    exec setpriv --no-new-privs --bounding-set=-all {ROOKERY} "$@"' sh "$@"
""")
    os.chmod(n.rookery, 0o755)
    trial = subprocess.run([n.rookery, "--version"], capture_output=True, text=True)
    if trial.returncode != 0:
        return check.skip("the doctor with a read-only root", trial.stderr.strip())
    assert n.start(), n.words()
    b.go(f"http://127.0.0.1:{PAGE}/#doctor")
    shows("with a read-only root, the doctor finds the wrong advertised address", lambda: findings()[0], lambda t: "127.0.0.1:9099" in t)
    b.shot("search-doctor-wrong-address")
    ends_well(n)
