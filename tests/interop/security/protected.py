"""protected.py: keys, and a node with TLS, SASL and ACLs. All files are in the working directory, and stores have the password "secret"."""
import os
import re
import shlex
import shutil
import signal
from pathlib import Path

from cluster import sh
from command import Result, tool

PORT = 24100
TLS, MUTUAL, LOGIN, AGAIN = (f"127.0.0.1:{PORT + n}" for n in (2, 3, 4, 5))
PLAIN, SCRAM = (f"org.apache.kafka.common.security.{m}LoginModule required" for m in ("plain.Plain", "scram.Scram"))
AUTHORIZER = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"


def read(*files):
    return "".join(Path(file).read_text("utf-8", "replace") for file in files)


def write(file, *lines):
    """Returns the file's name."""
    Path(file).write_text("".join(f"{line}\n" for line in lines))
    return file


def listeners(port, **protocols):
    """The config lines for more listeners of a Node, from port + 2 on."""
    named = f"PLAINTEXT://127.0.0.1:{port}" + "".join(f",{name}://127.0.0.1:{n}" for n, name in enumerate(protocols, port + 2))
    return (f"listeners={named},CONTROLLER://127.0.0.1:{port + 1}\nadvertised.listeners={named}\ninter.broker.listener.name=PLAINTEXT\n"
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT" + "".join(f",{k}:{v}" for k, v in protocols.items()))


def openssl(line):
    return sh("openssl", *shlex.split(line))


def certificate(name, subject, authority=None, days=5):
    """Writes NAME.key and NAME.crt, and both into NAME.pem and NAME.p12. Without an authority the certificate is self-signed."""
    request = f"req {NEW_KEY} -subj {subject} -addext subjectAltName=DNS:localhost,IP:127.0.0.1 -keyout {name}.key"
    if authority:
        openssl(f"{request} -out {name}.csr")
        openssl(f"x509 -req -in {name}.csr -CA {authority}.pem -CAkey {authority}.key -CAcreateserial -days {days} -copy_extensions copy -out {name}.crt")
    else:
        openssl(f"{request} -x509 -days {days} -out {name}.crt")
    write(f"{name}.pem", read(f"{name}.key", f"{name}.crt"))
    openssl(f"pkcs12 -export -name {name} -in {name}.pem -passout pass:secret -out {name}.p12")


def java_stores(ca, *names):
    """Converts each NAME.p12 to NAME.jks, and the file ca to ca.p12 and ca.jks."""
    keytool = "keytool -J-XX:TieredStopAtLevel=1 -noprompt"
    for name in names:
        sh(*f"{keytool} -importkeystore -srckeystore {name}.p12 -srcstorepass secret -destkeystore {name}.jks -deststoretype JKS -deststorepass secret".split())
    for form, end in ("PKCS12", "p12"), ("JKS", "jks"):
        sh(*f"{keytool} -importcert -alias ca -file {ca} -keystore ca.{end} -storetype {form} -storepass secret".split())


def make_keys():
    """The authorities ca and other, and the certificates that config and the clients use."""
    for name, subject in ("ca", "our authority"), ("other", "another authority"):
        openssl(f"req -x509 {NEW_KEY} -days 10 -subj '/CN={subject}' -addext keyUsage=keyCertSign -keyout {name}.key -out {name}.pem")
    for name in "node1", "node2", "alice", "bob":
        certificate(name, f"/CN={name}", "ca")
    certificate("stranger", "/CN=alice", "other")
    certificate("late", "/CN=late", "ca", days=0)
    java_stores("ca.pem", "node1", "node2", "alice")
    shutil.copy("node1.pem", "node.pem")
    shutil.copy("node1.jks", "login.store")


def config(port=PORT):
    """The listeners have their keys in different formats. A session on AGAIN lasts 3 seconds. The tests administer as ANONYMOUS,
    and tell certificates apart by their subjects."""
    return f"""{listeners(port, TLS="SSL", MUTUAL="SSL", LOGIN="SASL_SSL", AGAIN="SASL_SSL")}
ssl.truststore.location=ca.pem
listener.name.tls.ssl.keystore.location=node.pem
listener.name.mutual.ssl.keystore.location=node1.p12
listener.name.mutual.ssl.keystore.password=secret
listener.name.mutual.ssl.client.auth=required
listener.name.mutual.ssl.principal.mapping.rules=RULE:^CN=([^,]+).*$/$1/
listener.name.login.ssl.keystore.location=login.store
listener.name.login.ssl.keystore.password=secret
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.again.ssl.keystore.location=node.pem
listener.name.again.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
listener.name.again.connections.max.reauth.ms=3000
listener.name.again.scram-sha-256.sasl.jaas.config={SCRAM};
listener.name.again.scram-sha-512.sasl.jaas.config={SCRAM};
listener.name.login.plain.sasl.jaas.config={PLAIN} user_alice="alice-secret" user_bob="bob-secret";
listener.name.login.scram-sha-256.sasl.jaas.config={SCRAM};
listener.name.login.scram-sha-512.sasl.jaas.config={SCRAM};
{AUTHORIZER}
super.users=User:ANONYMOUS
ssl.allow.dn.changes=true
group.initial.rebalance.delay.ms=0"""


def add_users(node, *names, password="{}-scram"):
    for name in names:
        for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
            tool(node, f"configs --alter --entity-type users --entity-name {name} --add-config {mechanism}=[password={password.format(name)}]").require()


def add_topics(node, *names):
    for name in names:
        tool(node, f"topics --create --topic {name} --partitions 1").require()


def allow(node, user, *rules):
    for rule in rules:
        tool(node, f"acls --add --allow-principal User:{user} {rule}").require()


def java_tls(form="PEM", key=None, ca="ca"):
    """The config lines of a Java client with a trust store, and perhaps a key store, in that format."""
    end, lines = {"PEM": "pem", "PKCS12": "p12", "JKS": "jks"}[form], ["security.protocol=SSL"]
    for store, name in ("truststore", ca), ("keystore", key):
        if name:
            lines += [f"ssl.{store}.type={form}", f"ssl.{store}.location={name}.{end}"] + [f"ssl.{store}.password=secret"] * (form != "PEM")
    return lines


def java_login(mechanism, user, password, ca="ca"):
    return ["security.protocol=SASL_SSL", *java_tls(ca=ca)[1:], f"sasl.mechanism={mechanism}",
            f'sasl.jaas.config={PLAIN if mechanism == "PLAIN" else SCRAM} username="{user}" password="{password}";']


def shown(address):
    """The common name in the certificate that a new connection gets."""
    return "".join(re.findall(r"^subject=.*CN *= *(.*)", Result("openssl", "s_client", "-connect", address).out, re.M))


def replace_store(node, store, source):
    """The procedure of doc/security.md: rename a new file, and send SIGHUP."""
    os.rename(shutil.copy(source, "new.store"), store)
    node.server.send_signal(signal.SIGHUP)


def stop(node, check):
    check.equal("the log has no password", re.findall(r"(?:alice|bob|carol|dave)-(?:secret|scram)|pass(?:word|phrase)=secret", node.words()), [])
    check.equal("a clean stop", node.stop(), 0)
