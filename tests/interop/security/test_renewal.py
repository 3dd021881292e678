"""Follows "Manage nodes and certificates" in doc/security.md in a cluster from rookery security init, while clients run."""
import os
import re
import shlex
import shutil
import signal
import socket
import ssl
import threading
from pathlib import Path

import confluent_kafka
import pytest

from cluster import ROOKERY, ROOT
from command import Result, background, count, rookery
from protected import NEW_KEY, openssl, read, write
from waiting import until

PORTS = 24300, 24400, 24500
ADMIN = "secure/admin/client.properties"
# The manual's command without ssh. A node is reloaded by its process ID.
INSTALL = 'cp "$NODE_DIR"/*.pem host$NODE_ID && kill -HUP $(cat host$NODE_ID/pid)'
MANUAL = Path(ROOT, "doc/security.md").read_text()


def manual(heading):
    """The rookery commands of a section."""
    section = MANUAL.split(f"\n### {heading}\n")[1].split("\n#")[0]
    lines = [line.replace('"$install"', shlex.quote(INSTALL)) for line in re.findall("^rookery (.*)", section, re.M)]
    assert 1 <= len(lines) <= 3
    return lines


def admin(line, config=ADMIN):
    return rookery(f"{line} --command-config {config}")


class Host:
    """A node that runs in a copy of its directory."""
    def __init__(self, id):
        self.id, self.port, self.folder = id, PORTS[id - 1], f"host{id}"
        self.source = f"secure/localhost-{self.port}"
        shutil.copytree(self.source, self.folder)
        Result("sh", f"{self.folder}/format.sh", env={**os.environ, "ROOKERY": ROOKERY}).require()
        self.start()

    def start(self):
        self.process = background(f"{self.folder}/log", "server server.properties", cwd=self.folder)
        write(f"{self.folder}/pid", self.process.pid)

    def stop(self):
        self.process.terminate()
        return self.process.wait()

    def log(self):
        return read(f"{self.folder}/log")

    def install(self, file, name="node.pem"):
        """Returns when the node has looked at it."""
        looks = count("Reloaded the TLS|Failed to reload", self.log())
        os.rename(shutil.copy(file, "next"), f"{self.folder}/{name}")
        self.process.send_signal(signal.SIGHUP)
        assert until(lambda: count("Reloaded the TLS|Failed to reload", self.log()) > looks)

    def shows(self):
        """The certificates on its three ports."""
        def shown(port):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            context.load_cert_chain(f"{self.source}/node.pem")
            with socket.create_connection(("localhost", port)) as s, context.wrap_socket(s) as tls:
                return tls.getpeercert(True)
        return {shown(self.port + n) for n in range(3)}


def der(file):
    return ssl.PEM_cert_to_DER_cert(re.search("-----BEGIN CERTIFICATE.*?END CERTIFICATE-----", read(file), re.S)[0])


def brokers():
    return count(" is reachable$", admin(f"security check localhost:{PORTS[0]}").text)


@pytest.fixture
def hosts(namespace):
    rookery("security init secure --hosts", ",".join(f"localhost:{port}" for port in PORTS)).require()
    hosts = [Host(id) for id in (1, 2, 3)]
    assert until(lambda: brokers() == 3, pause=0.3)
    yield hosts
    for h in hosts:
        h.process.kill()


class Load(threading.Thread):
    """librdkafka with alice's configs: one producer stays connected, and new clients keep connecting."""
    def __init__(self):
        super().__init__(daemon=True)
        admin("topics --create --topic orders --partitions 3").require()
        admin("security add-user alice --produce orders --consume orders").require()
        self.configs = dict(line.split("=", 1) for line in read("alice/librdkafka.conf").splitlines() if line[0] != "#")
        self.errors, self.sent, self.done = [], 0, threading.Event()
        self.start()

    def run(self):
        stays = confluent_kafka.Producer(self.configs | {"enable.idempotence": True})
        while not self.done.wait(0.1):
            stays.produce("orders", str(self.sent), on_delivery=lambda e, m: e and self.errors.append(e.str()))
            self.sent += 1
            stays.poll(0)
            try:
                confluent_kafka.Producer(self.configs).list_topics("orders", 60)
            except confluent_kafka.KafkaException as e:
                self.errors.append(str(e))
        self.errors += ["not delivered"] * stays.flush(60)

    def finish(self, check):
        self.done.set()
        self.join()
        check.equal("clients had no error", self.errors, [])
        got = Result(*"kcat -F alice/librdkafka.conf -t orders -C -o beginning -e -q".split(), timeout=60).out.split()
        check(f"each of {self.sent} records is there once", self.sent > 0 and sorted(map(int, got)) == list(range(self.sent)))


def issue(name, subject="/OU=nodes/CN=localhost", names="DNS:localhost,IP:127.0.0.1", usage="serverAuth,clientAuth", ca="secure/ca",
          begins="20200101000000Z", ends="20900101000000Z"):
    write("index")
    write("ca.conf", "[ca]", "default_ca=own", "[own]", "database=index", "new_certs_dir=.", "rand_serial=yes", "default_md=sha256",
          "copy_extensions=copy", "policy=any", "[any]")
    openssl(f"req {NEW_KEY} -subj {subject} -addext subjectAltName={names} -addext extendedKeyUsage={usage} -keyout key -out request")
    signed = openssl(f"ca -batch -notext -preserveDN -config ca.conf -cert {ca}.pem -keyfile {ca}.key -startdate {begins} -enddate {ends} -in request")
    return write(name, read("key"), signed)


def test_bad_certificates(hosts, check):
    def doctor():
        return admin("cluster doctor --only problems --sample 0")

    victim = hosts[2]
    openssl(f"req -x509 {NEW_KEY} -subj /CN=other -keyout other.key -out other.pem")
    working = victim.shows()
    for what, options, reason in (
            ("expired", {"ends": "20210101000000Z"}, "expired on 2021-01-01"),
            ("not yet valid", {"begins": "20800101000000Z"}, "is not valid before 2080-01-01"),
            ("from an unknown CA", {"ca": "other"}, "a certificate authority that is not in the trust store"),
            ("for servers only", {"usage": "serverAuth"}, "does not allow client authentication"),
            ("for another host", {"names": "DNS:elsewhere"}, "not valid for the advertised host localhost"),
            ("with another subject", {"subject": "/CN=localhost"}, "(ssl.allow.dn.changes)")):
        file = os.path.abspath(issue("bad.pem", **options))
        check.says(f"a dynamic config refuses a certificate that is {what}", admin(
            f"configs --alter --entity-type brokers --entity-name 3 --add-config listener.name.nodes.ssl.keystore.location={file}"), 1, reason)
        victim.install(file)
        check.says("so does a reload, and the doctor says why", doctor(), 1, "node 3: Listener", reason, "Do not restart")
        check.equal("all listeners keep the working one", victim.shows(), working)
    shutil.copy(issue("middle.pem", subject="/CN=middle", ends="20220101000000Z"), "middle.key")
    chained = write("chained.pem", read(issue("leaf.pem", ca="middle")), ssl.DER_cert_to_PEM_cert(der("middle.pem")))
    check.says("a listener for clients refuses an expired intermediate certificate", admin(
        "configs --alter --entity-type brokers --entity-name 3 --add-config "
        f"listener.name.clients.ssl.keystore.location={os.path.abspath(chained)}"), 1, "CN=middle", "expired on 2022-01-01")
    victim.install(issue("good.pem"))
    check.equal("a good one replaces it", victim.shows(), {der("good.pem")})
    check("and the finding is gone", "previous key store" not in doctor().text)

    check.equal("the node stops", victim.stop(), 0)
    shutil.copy(issue("stranger.pem", subject="/CN=localhost"), f"{victim.folder}/node.pem")
    victim.start()
    check("a node that starts with a wrong subject is denied", until(lambda: "denied this node's" in victim.log()))
    victim.install("good.pem")
    check.eventually("it returns when the certificate is corrected", brokers, 3)

    allow = ",".join(f"listener.name.{name}.ssl.allow.dn.changes=true" for name in ("clients", "nodes", "controller"))
    describe = "configs --entity-type brokers --entity-name 3"
    admin(f"{describe} --alter --add-config {allow}").require()
    assert until(lambda: count("allow.dn.changes", admin(f"{describe} --describe").out) == 3)
    victim.install("stranger.pem")
    check.equal("a deliberate change of the subject is possible", victim.shows(), {der("stranger.pem")})
    check.eventually("the broker is fenced with it", brokers, 2)
    victim.install("good.pem")
    check.eventually("and returns with the right one", brokers, 3)


def test_manual(hosts, check):
    load = Load()
    (renew,) = manual("Renew the certificates")
    before = [h.shows() for h in hosts]
    check.says("a dry run shows the plan", rookery(f"{renew} --dry-run"), 0, "Issue certificates for 3 nodes")
    check.equal("and issues nothing", [{der(f"{h.source}/node.pem")} for h in hosts], before)
    check.says("one command renews", rookery(renew), 0, "The certificates are renewed")
    check("all listeners have new certificates", all(h.shows() == {der(f"{h.source}/node.pem")} != old for h, old in zip(hosts, before)))

    for line in manual("Add a name to a certificate"):
        rookery(line.replace("node1", f"localhost:{PORTS[0]}")).require()
    shutil.copy("secure/ca.pem", "old.pem")
    profile = shutil.copy(ADMIN, "profile")
    first, second = manual("Replace the certificate authority")
    check.says("nobody can confirm a CA that does not exist", rookery(second), 1, "no rotation is under way")
    check.says("the first command stops for the clients", rookery(f"{first} --client {profile}"), 0, "again with --clients-updated")
    check.says("and goes no further when it is repeated", rookery(first), 0, "again with --clients-updated")
    load.finish(check)  # a running librdkafka client does not reload its trust store
    admin("topics --delete --topic orders").require()
    assert until(lambda: "orders" not in admin("topics --list").out)
    load = Load()
    check.says("the second one finishes", rookery(second), 0, "Step 3", "The CA is rotated")
    check.equal("the nodes trust only the new CA", {read(f"{h.folder}/ca.pem") for h in hosts}, {read("secure/ca.pem")})
    check("which is another one", count("BEGIN", read("secure/ca.pem")) == 1 and der("secure/ca.pem") != der("old.pem"))
    for config in ADMIN, profile, "alice/client.properties":
        check.says(f"{config} works", admin("topics --list", config), 0, "orders")
    check.matches("the added name has stayed", admin(f"security check localhost:{PORTS[0]}").text, "valid for .*kafka.example.com")
    check.equal("a node stops", hosts[0].stop(), 0)
    hosts[0].start()
    check.eventually("and the others accept it again", brokers, 3)
    load.finish(check)


def test_interruptions(hosts, check):
    """Without --install, and with a node that is down or misses its files."""
    def copy(*which):
        for h in which:
            for name in "ca.pem", "node.pem":
                if read(f"{h.source}/{name}") != read(f"{h.folder}/{name}"):
                    h.install(f"{h.source}/{name}", name)

    def issued():
        return [read(f"{h.source}/node.pem") for h in hosts]

    check.says("renew lists the files to copy", rookery("security renew secure"), 0, f"{hosts[2].source}/node.pem to node 3")
    certificates = issued()
    copy(*hosts[:2])
    check.says("and names the node that lacks them", rookery("security renew secure --timeout 0"), 1, "node 3: listener", "another certificate")
    check.says("a failed installation is an error", rookery("security renew secure --install false"), 1, "failed for node 3")
    copy(hosts[2])
    check.says("it continues", rookery("security renew secure"), 0, "(done)", "renewed")
    check.equal("with the same certificates", issued(), certificates)

    rotate = "security rotate-ca secure --clients-updated"
    openssl(f"req -x509 {NEW_KEY} -subj /CN=other -keyout other.key -out other.pem")
    for file in "secure/admin/ca.pem", f"{hosts[0].source}/ca.pem":
        write(file, read(file, "other.pem"))
    outdated = shutil.copytree("secure", "outdated")
    check.says("step 1", rookery("security rotate-ca secure"), 0, f"{hosts[0].source}/ca.pem to node 1")
    copy(*hosts[:2])
    check.says("a node without the new CA blocks step 2", rookery(f"{rotate} --timeout 0"), 1, "node 3: listener", "another trust store")
    check.says("even if a copy command reports success", rookery(f"{rotate} --timeout 0 --install true"), 1, "node 3: listener")
    copy(hosts[2])
    check.says("so do the command's own configs without it", rookery(f"{rotate} --command-config {outdated}/admin/client.properties"), 1, "would lock out")
    hosts[2].stop()
    check.says("so does a node that is down", rookery(f"{rotate} --timeout 0"), 1, "node 3")
    check.equal("no certificate is from the new CA yet", issued(), certificates)
    hosts[2].start()
    shutil.copy("secure/ca.key", "old.key")
    check.says("step 2", rookery(rotate), 0, "Step 2", f"{hosts[0].source}/node.pem to node 1")
    copy(*hosts[1:])
    check.says("an old certificate blocks step 3", rookery(f"{rotate} --timeout 0"), 1, "node 1: listener")
    copy(hosts[0])
    os.rename("secure/ca.key", "new.key")
    os.rename("old.key", "secure/ca.key")
    check.says("so does the old CA's key", rookery(rotate), 1, "is the key of the old CA")
    os.rename("new.key", "secure/ca.key")
    check.says("step 3", rookery(rotate), 0, "Step 3", f"{hosts[0].source}/ca.pem to node 1")
    copy(*hosts)
    check.says("an unconfirmed rotation does not pass for the next one", rookery("security rotate-ca secure"), 1, "no new CA was created")
    check.says("the end is confirmed", rookery(rotate), 0, "The CA is rotated")
    check.equal("the administrator reaches all brokers", brokers(), 3)
    check("other CAs have stayed", all(read("other.pem") in read(file) for file in ("secure/admin/ca.pem", "host1/ca.pem")))
    check.says("an outdated directory installs nothing", rookery(f"security renew {outdated} --install 'touch installed'"), 1, "nothing was installed")
    assert not os.path.exists("installed")


def test_external_listener(hosts, check):
    """The manual's command on every broker, with the ports of this cluster and a name that resolves."""
    command = re.search(r"^rookery (configs \$admin --alter --entity-type brokers.*?'\n)", MANUAL, re.M | re.S)[1]
    command = command.replace("\\\n", "").replace("$admin", "").replace("kafka.example.com", "127.0.0.2")
    external = f"127.0.0.2:{PORTS[0] + 3}"
    load = Load()
    rookery("security init secure --add-name 127.0.0.2 --hosts", ",".join(f"localhost:{port}" for port in PORTS)).require()
    rookery("security renew secure --install", INSTALL).require()
    for h in hosts:
        line = command.replace("--entity-name 1", f"--entity-name {h.id}")
        line = re.sub(r"//:(909[234])", r"//localhost:\1", line)
        check.says(f"broker {h.id} gets the listener", admin(re.sub(r"909(\d)", lambda m: str(h.port + int(m[1]) - 2), line)), 0)

    def reachable():
        return count("127.0.0.2:.* is reachable$", admin(f"security check {external}").text)

    def consumed():
        return Result("kcat", "-F", "alice/librdkafka.conf", "-b", external, *"-t orders -C -o beginning -c 1 -q".split(), timeout=60).out

    check.eventually("all brokers advertise it", reachable, 3)
    check("kcat consumes through it", consumed() != "")
    check.says("its certificate is renewed with the others", rookery("security renew secure --install", INSTALL), 0)
    hosts[0].stop()
    hosts[0].start()
    check.eventually("it is back after a restart", reachable, 3)
    admin("configs --alter --entity-type brokers --entity-name 3 --delete-config listeners").require()
    check.eventually("a broker that removes it no longer advertises it", reachable, 2)
    load.finish(check)
