"""TLS, SASL and ACLs come to a running cluster under load, and its certificates are replaced.

The roll-out takes its steps from doc/security.md: the lines for server.properties and the
commands that stand there, with `load` for the topic and `none` for the group.
"""
import os
import re
import ssl
import subprocess
import time

import pytest

from cluster import BROKER, CONTROLLER, KAFKA, ROOKERY, ROOT, Cluster, sh
from guarded import GuardedCluster, Keys, as_user, java, secret
from raw import Conn
from traffic import PROBE, TOPIC, Load, Probe, check_probes, longest, wait_acks
import ways

PARTITIONS, CLIENTS, SECURE = 4, 9094, 9096


def begin(check, cluster):
    cluster.format()
    good = check("three nodes start and know each other", cluster.start(90))
    for m in cluster.members if not good else ():
        print(f"# node {m.id}: {'runs' if m.runs() else 'is gone'}: {m.words()[-800:]}")
    made = good and [cluster.create(t, PARTITIONS, min_insync_replicas=2) for t in (TOPIC, PROBE)]
    return good and check("two topics are made, three in-sync replicas each", made == [0, 0] and cluster.in_sync([TOPIC, PROBE], seconds=60))


def finish(check, cluster, probes, load):
    for q in probes:
        q.stop.set()
    for q in probes:
        q.join(20)
    load.check()
    check_probes(cluster, check, probes)
    for m in cluster.members:
        bad = m.errors()
        check(f"node {m.id} logged no error", not bad, f"{len(bad)}, the first: {bad[0][:200]}" if bad else "")
    codes = cluster.term()
    check("all three end on SIGTERM", codes == [0, 0, 0], f"status {codes}")


# --- the roll-out

def steps():
    """[(number, title, [(kind, text)])] of the page's chapter"""
    with open(os.path.join(ROOT, "doc/security.md")) as f:
        chapter = re.search(r"^## Secure a running cluster\n(.*?)^## ", f.read(), re.M | re.S)[1]
    found = re.findall(r"^### Step (\d+): (.*?)\n(.*?)(?=^### |\Z)", chapter, re.M | re.S)
    return [(int(n), title, re.findall(r"^```(properties|sh)\n(.*?)^```", text, re.M | re.S)) for n, title, text in found]


def written(m, lines):
    """The lines take the place of those with the same key, with this node's own name where the page has node1's."""
    new = {}
    for line in lines.splitlines():
        key = line.split("=", 1)[0]
        new[key] = line.replace("node1", f"node{m.id}") if key in ("advertised.listeners", "ssl.keystore.location") else line
    with open(m.properties) as f:
        old = [line for line in f.read().splitlines() if line.split("=", 1)[0] not in new]
    with open(m.properties, "w") as f:
        f.write("\n".join([*old, *new.values()]) + "\n")


def rolled(check, cluster, probes, what, lines):
    """Every node gets the lines; then one after the other is restarted."""
    since = time.monotonic()
    if not cluster.dynamic:
        lines = re.sub("(?m)^controller.quorum.bootstrap.servers=.*", "controller.quorum.voters=" + ",".join(f"{m.id}@node{m.id}:{SECURE}" for m in cluster.members), lines)
    for m in cluster.members:
        written(m, lines)
    for m in cluster.members:
        code = m.term()
        m.start()
        good = code == 0 and cluster.in_sync([TOPIC, PROBE], seconds=60)
        if not good:
            check(f"{what}: node {m.id} is back, and every replica in sync", False, f"status {code}; {cluster.state(TOPIC, PROBE)}; {m.words()[-1500:]}")
            return False
    again = wait_acks(probes, time.monotonic(), 30)
    pause = max(longest(q.acks, since, time.monotonic()) for q in probes)
    return check(what, again, f"longest pause in acknowledged writes {pause * 1000:.0f} ms")


def commanded(check, what, text):
    text = text.replace("orders", TOPIC).replace("billing", "none")
    got = subprocess.run(["bash", "-ec", text], capture_output=True, text=True, timeout=120, stdin=subprocess.DEVNULL,
                         env={**os.environ, "PATH": os.path.dirname(ROOKERY) + ":" + os.environ["PATH"]})
    return check(what, got.returncode == 0, "" if got.returncode == 0 else (got.stdout + got.stderr)[-600:])


def files(cluster, keys):
    """What the page takes for given: names that resolve, certificates, the users' secrets, the administrator's client."""
    with open("hosts", "w") as f:
        f.write("127.0.0.1 localhost\n" + "".join(f"{m.addr} node{m.id}\n" for m in cluster.members))
    sh("mount", "--bind", os.path.abspath("hosts"), "/etc/hosts")  # in this test's own mount namespace
    for m in cluster.members:
        keys.give(f"node{m.id}", m.addr)
    for user in "admin", "alice":
        with open(user + ".secret", "w") as f:
            f.write(f"SCRAM-SHA-512=password={secret(user)}\n")
    java("admin", keys.ca, os.path.abspath("admin.properties"))


def refused(m, port):
    try:
        Conn(port, 2, host=m.addr, way={}).close()
    except ConnectionRefusedError:
        return True
    return False


def judged(m, ca):
    """What each user's fetch gets of each topic: an error code"""
    got = {}
    for user in "alice", "admin":
        with m.conn(20, way={"ca": ca, "login": ["SCRAM-SHA-512", user, secret(user)]}) as c:
            got[user] = [c.fetch(topic, 0)[0] for topic in (TOPIC, PROBE)]
    return got


@pytest.mark.parametrize("dynamic", [True, False], ids=["dynamic", "static"])
def test_rollout(dynamic, namespace, scratch, check):
    keys = Keys(scratch)
    cluster = Cluster(scratch, ["rookery"] * 3, dynamic=dynamic)
    files(cluster, keys)
    admin = ["SCRAM-SHA-512", "admin", secret("admin")]
    ways.tell(os.path.abspath("ways"), {CLIENTS: {"ca": keys.ca, "login": admin, "librdkafka": as_user("alice", keys.ca)},
                                             SECURE: {"ca": keys.ca, "key": keys.give("admin")}})
    assert begin(check, cluster)
    probes = [Probe(cluster, check, i) for i in range(PARTITIONS)]
    old = load = Load(cluster, check, PARTITIONS, 2, 60000, 60)
    for q in probes:
        q.start()
    wait_acks(probes, time.monotonic(), 30)
    for n, title, blocks in steps():
        for kind, text in blocks:
            what = f"step {n}, {title}"
            if not (rolled(check, cluster, probes, what, text) if kind == "properties" else commanded(check, what, text)):
                return
        if n == 2:
            cluster.moved[BROKER] = CLIENTS
            load = Load(cluster, check, PARTITIONS, 2, 100000, 60, first=2)
            time.sleep(2)
            old.finish()
        if n == 4:
            cluster.moved[CONTROLLER] = SECURE
    check("the old listeners are closed", all(refused(m, port) for m in cluster.members for port in (BROKER, CONTROLLER)))
    got = [judged(m, keys.ca) for m in cluster.members]
    check("alice may read what an ACL allows her, an administrator everything", all(x == {"alice": [0, 29], "admin": [0, 0]} for x in got), f"{got}")
    load.finish()
    load.files = old.files + load.files
    finish(check, cluster, probes, load)


# --- certificates that change

def certificate(file):
    with open(file) as f:
        return ssl.PEM_cert_to_DER_cert(re.search("-----BEGIN CERT.*", f.read(), re.S)[0])


def shown(m, port):
    """The certificate that a new connection gets."""
    with m.conn(20, port) as c:
        return c.s.getpeercert(True)


def shows(m, ports, file, seconds):
    wanted, end = certificate(file), time.monotonic() + seconds
    while not all(shown(m, port) == wanted for port in ports):
        if time.monotonic() > end:
            return False
        time.sleep(0.5)
    return True


def established(cluster):
    """Every connection of clients and nodes, by both its ends."""
    found = set()
    for at in [[], *(m.inside() for m in cluster.members)]:
        for line in sh(*at, "ss", "-Htn", "state", "established").splitlines():
            found.add(tuple(sorted(line.split()[2:4])))
    return found


def goes_on(check, cluster, before, what):
    """None of the connections of before has ended."""
    gone = before - established(cluster)
    check(f"{what}: none of {len(before)} connections ended", not gone, f"{len(gone)} did: {sorted(gone)[:3]}" if gone else "")


def renews_keys(check, cluster):
    """Java asks for new TLS 1.3 keys every 4 MiB, and gives some, while it writes and reads 60 MB."""
    topic, records = "made-java", 60000
    check("a topic for Java is made", cluster.create(topic) == 0 and cluster.in_sync([topic], seconds=60))
    limits = os.path.abspath("java.security")
    with open(limits, "w") as f:
        f.write("jdk.tls.keyLimits=AES/GCM/NoPadding KeyUpdate 2^22, ChaCha20-Poly1305 KeyUpdate 2^22\n")
    at = ["--bootstrap-server", cluster.bootstrap(), "--command-config", java("writer", cluster.keys.ca, os.path.abspath("java.properties")), "--topic", topic,
          "--num-records", str(records)]
    env = {**os.environ, "KAFKA_HEAP_OPTS": f"-Xmx300m -Djava.security.properties={limits} -Djavax.net.debug=ssl:handshake"}
    for what, words, done in (("writes", ["kafka-producer-perf-test", *at, "--record-size", "1000", "--throughput", "-1"], f"{records} records sent, "),
                              ("reads", ["kafka-consumer-perf-test", *at, "--group", "none", "--timeout", "60000"], f", {records}, ")):
        got = subprocess.run([KAFKA, *words], capture_output=True, text=True, timeout=180, env=env, stdin=subprocess.DEVNULL)
        said = got.stdout + got.stderr
        new = {way: said.count(f"{way} KeyUpdate") for way in ("Produced", "Consuming")}
        check(f"Java {what} {records} records over keys that are renewed", got.returncode == 0 and done in said and min(new.values()) >= 5,
              f"{new}" if done in said else "\n".join(line for line in said.splitlines() if re.search("^[0-9]|ERROR|WARN|Exception", line))[-700:])


def test_certificates(kafka_libs, namespace, scratch, check):
    cluster = GuardedCluster(scratch, ["rookery"] * 3, dynamic=True)
    assert begin(check, cluster)
    load = Load(cluster, check, PARTITIONS, 3, 100000, 100)
    time.sleep(5)
    before, ports = established(cluster), (BROKER, CONTROLLER)
    for m in cluster.members:
        cluster.keys.give(f"node{m.id}", m.addr)
    cluster[1].hangup()
    check("after SIGHUP a new certificate is shown at once", shows(cluster[1], ports, cluster[1].key, 5))
    check("without it within a minute", all(shows(m, ports, m.key, 75) for m in cluster.members))
    goes_on(check, cluster, before, "new files")
    new = Keys(os.path.abspath("next"), "our next authority")
    cluster.keys.trust(new)
    for m in cluster.members:
        m.hangup()
    for m in cluster.members:
        file = new.give(f"node{m.id}", m.addr)
        code, said = cluster.tool("kafka-configs", "--alter", "--entity-type", "brokers", "--entity-name", m.id, "--add-config",
                                  f"listener.name.clients.ssl.keystore.location={file}")
        check(f"kafka-configs gives node {m.id} a certificate of a new authority", code == 0 and shows(m, [BROKER], file, 10), said[-300:] if code else "")
    goes_on(check, cluster, before, "kafka-configs")
    load.finish()
    cluster[3].term()
    cluster[3].start()
    check("nodes come to each other with the new ones", cluster.in_sync([TOPIC, PROBE], seconds=60))
    renews_keys(check, cluster)
    finish(check, cluster, [], load)
