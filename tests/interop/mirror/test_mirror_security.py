"""Mirrors connect with every security protocol and SASL mechanism, name the cause of each failure, and survive a source
that sends invalid responses. The cases named "kafka" use Apache Kafka as the source.
"""
import http.server
import itertools
import json
import os
import re
import shutil
import socket
import struct
import subprocess
import sys
import threading
import time
from os.path import abspath

import pytest

from cluster import INTEROP, KAFKA, ROOKERY, sh
from guarded import PLAIN, SCRAM, Keys
from node import Node, metric
from raw import Conn, batch, string, values_of
from waiting import until

sys.path.append(f"{INTEROP}/security")
import oauth  # noqa: E402

HERE, SOURCE, ISSUER, METRICS = 9092, 9192, 8080, 9404
BUDGET_MB = 1024
LISTENERS = {"TLS": "SSL", "MTLS": "SSL", "PUBLIC": "SSL", "SASL": "SASL_PLAINTEXT", "BOTH": "SASL_SSL", "BRIEF": "SASL_SSL", "ONE": "SASL_PLAINTEXT"}
PORTS = {name: 9200 + i for i, name in enumerate(LISTENERS)}
SESSION_S = 6  # on the listener BRIEF
OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearer"
KERBEROS = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
CA, CLIENT = "ours/ca.pem", "ours/mirror.pem"
numbers, outputs, secrets = itertools.count(), [], ["mirror-secret", "wrong-secret", "store-secret"]


def write(name, *lines):
    with open(name, "w") as f:
        f.write("\n".join(lines) + "\n")
    return abspath(name)


def inline(path):
    return " \\\n".join(open(path).read().splitlines())


def at(listener, host="localhost"):
    return [f"bootstrap.servers={host}:{PORTS[listener]}", "security.protocol=" + LISTENERS[listener]]


def password(mechanism, secret="mirror-secret", user="mirror", more=""):
    return ["sasl.mechanism=" + mechanism, f'sasl.jaas.config={PLAIN if mechanism == "PLAIN" else SCRAM}username="{user}" password="{secret}"{more};']


def bearer(url=f"http://127.0.0.1:{ISSUER}/token", secret="mirror-secret"):
    return ["sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url=" + url, f"sasl.login.callback.handler.class={OAUTH}LoginCallbackHandler",
            f'sasl.jaas.config={OAUTH}LoginModule required clientId=mirror clientSecret="{secret}";']


def keytab(path="mirror.keytab"):
    return [f'sasl.jaas.config={KERBEROS}keyTab="{abspath(path)}" principal="mirror@EXAMPLE.TEST";']


def trust():
    return ["ssl.truststore.type=PEM", "ssl.truststore.location=" + abspath(CA)]


# --- the two clusters

@pytest.fixture
def port(namespace):
    return HERE


@pytest.fixture
def ours(scratch):
    keys = Keys(f"{scratch}/ours")
    secrets.append(open(keys.give("mirror")).read().splitlines()[2])
    return keys


@pytest.fixture
def public(scratch):
    return Keys(f"{scratch}/public", "a system authority")


@pytest.fixture
def kdc(namespace, scratch):
    """Request it with usefixtures, so that the nodes inherit its environment."""
    script = """. "$0"; kdc_start "$1/realm" 8800 && kdc_add kafka/localhost source.keytab && kdc_add mirror mirror.keytab && env | grep ^KRB5"""
    os.environ.update(line.split("=", 1) for line in sh("bash", "-c", script, f"{INTEROP}/security/kdc.sh", scratch).splitlines())


@pytest.fixture
def issuer(namespace, scratch):
    sh("openssl", "genpkey", "-algorithm", "RSA", "-out", "rsa.key")
    write("jwks.json", json.dumps({"keys": [oauth.public(scratch, "rsa")]}))
    oauth.Issuer.folder = scratch
    threading.Thread(target=http.server.ThreadingHTTPServer(("127.0.0.1", ISSUER), oauth.Issuer).serve_forever, daemon=True).start()


@pytest.fixture
def source(kind, ours, public, issuer, scratch, connect, request):
    listeners = ",".join([f"PLAINTEXT://127.0.0.1:{SOURCE}", *(f"{name}://localhost:{port}" for name, port in PORTS.items())])
    lines = [f"listeners={listeners},CONTROLLER://127.0.0.1:{SOURCE + 1}", "advertised.listeners=" + listeners, "offsets.topic.num.partitions=1",
             "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT," + ",".join(f"{k}:{v}" for k, v in LISTENERS.items()),
             *trust(), "ssl.keystore.type=PEM", "ssl.keystore.location=" + ours.give("localhost"), "listener.name.mtls.ssl.client.auth=required",
             "listener.name.public.ssl.keystore.location=" + public.give("localhost"), "delegation.token.secret.key=k",
             "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER" + ",GSSAPI" * ("kdc" in request.fixturenames), "sasl.kerberos.service.name=kafka",
             "listener.name.one.sasl.enabled.mechanisms=SCRAM-SHA-512", f"listener.name.one.scram-sha-512.sasl.jaas.config={SCRAM};",
             f"listener.name.brief.connections.max.reauth.ms={SESSION_S * 1000}", f"sasl.oauthbearer.jwks.endpoint.url=file://{scratch}/jwks.json",
             "sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=https://issuer"]
    for name in "sasl", "both", "brief":
        modules = {"plain": PLAIN + 'user_mirror="mirror-secret"', "scram-sha-256": SCRAM, "scram-sha-512": SCRAM, "oauthbearer": OAUTH + "LoginModule required",
                   "gssapi": f'{KERBEROS}keyTab="{scratch}/source.keytab" principal="kafka/localhost@EXAMPLE.TEST"'}
        lines += [f"listener.name.{name}.{mechanism}.sasl.jaas.config={module};" for mechanism, module in modules.items()]
        lines.append(f"listener.name.{name}.oauthbearer.sasl.server.callback.handler.class={OAUTH}ValidatorCallbackHandler")
    node = Node(ROOKERY, f"{scratch}/source", SOURCE, "\n".join(lines))
    sh(*([KAFKA, "kafka-storage"] if kind == "kafka" else [ROOKERY, "storage"]), "format", "--standalone", "-t", "AAAAAAAAAAAAAAAAAAAAAg", "-c", node.properties,
       *(f"--add-scram=SCRAM-SHA-{bits}=[name=mirror,password=mirror-secret]" for bits in (256, 512)))
    if kind == "kafka":
        options = f"-Xmx400m -Djava.security.krb5.conf=$KRB5_CONFIG -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://{scratch}/jwks.json"
        node.rookery = write("kafka-server", "#!/bin/sh", f'KAFKA_HEAP_OPTS="{options}" exec {KAFKA} kafka-server-start "$2"')
        os.chmod(node.rookery, 0o755)
    assert node.start(180), node.words()
    with connect(node) as c:
        assert until(lambda: c.create("t") == 0) and c.wait_leader("t")
    return node


@pytest.fixture
def here(start_node, ours, public, check):
    """Its own key store and trust store would be valid at the source."""
    os.environ["SSL_CERT_FILE"] = public.ca
    node = start_node(
        *trust(), "ssl.keystore.location=" + abspath(CLIENT), "config.providers=file", "mirror.metadata.refresh.interval.ms=3600000", "offsets.topic.num.partitions=1",
        f"queued.max.request.bytes={BUDGET_MB << 20}", f"rookery.http.listeners=127.0.0.1:{METRICS}",
        "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider")
    yield node
    shown = "".join(outputs) + node.words()
    check("no secret is in the commands' output, the log or a support bundle", not [s for s in secrets if s in shown])


def support_bundle():
    """Its contents are also searched for secrets. It takes two seconds, so only the cases with secrets make one."""
    sh(ROOKERY, "cluster", "support-bundle", "--bootstrap-server", f"127.0.0.1:{HERE}", "--output", "bundle.tar.gz")
    outputs.append(sh("tar", "xzOf", "bundle.tar.gz"))
    return outputs[-1]


def mirrors(name, *argv):
    got = subprocess.run([ROOKERY, "cluster-mirrors", "--bootstrap-server", f"127.0.0.1:{HERE}", "--mirror", name, *argv], capture_output=True, text=True)
    outputs.append(got.stdout + got.stderr)
    return got.returncode == 0


def create(lines, *argv):
    """The new mirror's name, or None."""
    name = f"m{next(numbers)}"
    return name if mirrors(name, "--create", "--mirror-config", write(name, f"topic.prefix={name}.", *lines), *argv) else None


def copies(name):
    """Whether a new record of the source arrives at the same offset."""
    value = b"%d" % next(numbers)
    with Conn(SOURCE) as source, Conn(HERE) as here:
        assert until(lambda: source.produce("t", batch([value]))[0] == 0)
        offset = source.end("t") - 1
        return until(lambda: (offset, value) in values_of(here.fetch(name + ".t", 0)[2]), 60)


def remove(name):
    assert mirrors(name, "--stop", "--topics", ".*") and mirrors(name, "--confirm-configs", "--topics", ".*") and mirrors(name, "--delete"), outputs[-1]


def works(check, what, *lines, keep=False):
    name = create(lines)
    good = name and mirrors(name, "--start", "--topics", "t") and copies(name) and mirrors(name, "--describe")
    if check(what, good, "" if good else outputs[-1]) and not keep:
        remove(name)
    return name


def fails(check, what, cause, *lines):
    good = not create(lines) and re.search(cause, outputs[-1])
    check(f"{what} is named", good, "" if good else outputs[-1])


def export_pkcs12():
    sh("openssl", "pkcs12", "-export", "-in", CLIENT, "-out", "client.p12", "-passout", "pass:store-secret")


def connections(listener):
    """The local addresses of the connections to a listener."""
    return {line.split()[2] for line in sh("ss", "-Htn", "state", "established", f"( dport = :{PORTS[listener]} )").splitlines()}


# --- scenarios

def test_tls(source, here, scratch, check):
    works(check, "TLS with a PEM file", *at("TLS"), *trust())
    works(check, "TLS with the system's CAs", *at("PUBLIC"))
    works(check, "TLS without host name verification", *at("TLS", "127.0.0.1"), *trust(), "ssl.endpoint.identification.algorithm=")
    works(check, "a client certificate and a CA inline", *at("MTLS"), "ssl.truststore.certificates=" + inline(CA),
          "ssl.keystore.key=" + inline("ours/mirror.key"), "ssl.keystore.certificate.chain=" + inline("ours/mirror.crt"))
    export_pkcs12()
    p12 = [*at("MTLS"), *trust(), f"ssl.keystore.location={scratch}/client.p12", "ssl.keystore.type=PKCS12"]
    works(check, "a PKCS12 key store with TLS 1.2", *p12, "ssl.keystore.password=store-secret", "ssl.protocol=TLSv1.2")
    fails(check, "a wrong store password", "password", *p12, "ssl.keystore.password=wrong-secret")
    fails(check, "a missing store", "absent.pem", *at("TLS"), f"ssl.truststore.location={scratch}/absent.pem")
    fails(check, "a CA that only the broker trusts", "not in the trust store", *at("TLS"))
    fails(check, "a system CA beside a trust store", "not in the trust store", *at("PUBLIC"), *trust())
    fails(check, "a wrong host name", "is for localhost, not for 127.0.0.1", *at("TLS", "127.0.0.1"), *trust())
    fails(check, "a client certificate that only the broker has", "client certificate|our certificate", *at("MTLS"), *trust())
    support_bundle()


def test_sasl(source, here, scratch, check):
    for mechanism in "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512":
        works(check, mechanism + " over TLS", *at("BOTH"), *trust(), *password(mechanism))
        fails(check, f"a wrong {mechanism} password", f"rejected the mirror's {mechanism} credentials", *at("SASL"), *password(mechanism, "wrong-secret"))
    token = sh(ROOKERY, "delegation-tokens", "--bootstrap-server", f"localhost:{PORTS['SASL']}", "--create", "--max-life-time-period", -1,
               "--command-config", write("owner", *at("SASL"), *password("PLAIN"))).strip().splitlines()[-1].split()
    secrets.append(token[1])
    settings = [*at("SASL"), *password("SCRAM-SHA-256", token[1], token[0], " tokenauth=true")]
    probe = [ROOKERY, "topics", "--list", "--bootstrap-server", f"localhost:{PORTS['SASL']}", "--command-config", write("delegate", *settings)]
    assert until(lambda: subprocess.run(probe, capture_output=True).returncode == 0)  # a broker learns of the token after its creator
    works(check, "a delegation token", *settings)
    works(check, "OAUTHBEARER with client credentials", *at("BOTH"), *trust(), *bearer())
    secrets.append(oauth.token(scratch))
    works(check, "OAUTHBEARER with a token file", *at("SASL"), *bearer("file://" + write("token", secrets[-1])))
    fails(check, "a wrong client secret", "invalid_client", *at("SASL"), *bearer(secret="wrong-secret"))
    fails(check, "a token for another audience", "rejected the mirror's OAUTHBEARER", *at("SASL"), *bearer("file://" + write("token", oauth.token(scratch, aud="x"))))
    fails(check, "a mechanism that is not enabled", "it enables SCRAM-SHA-512", *at("ONE"), *password("PLAIN"))
    fails(check, "a placeholder without a value", "has no value", *at("SASL"), *password("PLAIN", "${file:%s/owner:absent}" % scratch))
    support_bundle()


def test_wrong_protocols(source, here, check):
    fails(check, "plaintext to a TLS listener", "security.protocol to SSL", *at("TLS"), "security.protocol=PLAINTEXT")
    fails(check, "TLS to a plaintext listener", "uses TLS", *at("SASL"), "security.protocol=SSL")
    fails(check, "no SASL at a SASL listener", "requires SASL", *at("SASL"), "security.protocol=PLAINTEXT")
    fails(check, "SASL at a listener without it", "does not use SASL", *at("TLS"), *trust(), "security.protocol=SASL_SSL", *password("PLAIN"))


def test_reloading(source, here, public, scratch, check):
    shutil.copy(public.give("mirror"), "rotated.pem")
    provided = password("PLAIN", "${file:%s:password}" % write("provided", "password=wrong-secret"))
    cases = [("key store", "certificate", create([*at("MTLS"), *trust(), f"ssl.keystore.location={scratch}/rotated.pem"], "--force")),
             ("provided password", "credentials", create([*at("SASL"), *provided], "--force"))]
    for what, cause, name in cases:
        check(f"--describe names a wrong {what}", until(lambda: mirrors(name, "--describe") and cause in outputs[-1], 60))
    shutil.copy(CLIENT, "rotated.pem")
    write("provided", "password=mirror-secret")
    for what, _, name in cases:
        check(f"a replaced {what} is picked up", until(lambda: mirrors(name, "--start", "--topics", "t"), 60) and copies(name))
        remove(name)
    support_bundle()


def test_socket_options(source, here, check):
    name = works(check, "a fixed receive buffer", *at("ONE"), *password("SCRAM-SHA-512"), "socket.receive.buffer.bytes=50000", keep=True)
    sizes = set(re.findall(r"rb(\d+)", sh("ss", "-Htnm", "state", "established", f"( dport = :{PORTS['ONE']} )")))
    check("the sockets have that buffer, which Linux doubles", sizes == {"100000"}, f"{sizes}")
    remove(name)


def test_large_responses(source, here, check):
    records, name = batch([bytes(500000)]), create([*at("TLS"), *trust()])
    with Conn(SOURCE) as there, Conn(HERE) as c:
        assert there.create("large") == 0
        for _ in range(30):
            assert until(lambda: there.produce("large", records)[0] == 0)
        check("15 MB are copied over TLS", mirrors(name, "--start", "--topics", "large") and until(lambda: c.end(name + ".large") == 30))
    remove(name)


@pytest.mark.long
def test_java_stores(source, here, scratch, check):
    export_pkcs12()
    sh("keytool", "-importkeystore", "-srckeystore", "client.p12", "-srcstorepass", "store-secret", "-destkeystore", "client.jks",
       "-deststoretype", "JKS", "-deststorepass", "store-secret")
    sh("keytool", "-importcert", "-noprompt", "-file", CA, "-keystore", "trust.jks", "-storetype", "JKS", "-storepass", "store-secret")
    works(check, "JKS stores", *at("MTLS"), f"ssl.keystore.location={scratch}/client.jks", "ssl.keystore.password=store-secret",
          f"ssl.truststore.location={scratch}/trust.jks", "ssl.truststore.password=store-secret")
    support_bundle()


@pytest.mark.long
@pytest.mark.usefixtures("kdc")
def test_kerberos(source, here, check):
    works(check, "GSSAPI", *at("SASL"), *keytab())
    fails(check, "a keytab without the principal", "mirror@EXAMPLE.TEST", *at("SASL"), *keytab("source.keytab"))
    fails(check, "a wrong service name", "other/localhost", *at("SASL"), *keytab(), "sasl.kerberos.service.name=other")
    fails(check, "a missing keyTab option", "needs keyTab", *at("SASL"), f"sasl.jaas.config={KERBEROS}useTicketCache=true;")
    support_bundle()


@pytest.mark.long
@pytest.mark.usefixtures("kdc")
def test_reauthentication(source, here, check):
    cases = {"PLAIN": password("PLAIN"), "SCRAM": password("SCRAM-SHA-512"), "GSSAPI": keytab(), "OAUTHBEARER": bearer(f"http://127.0.0.1:{ISSUER}/short")}
    names = [works(check, f"{what} with short sessions", *at("BRIEF"), *trust(), *lines, keep=True) for what, lines in cases.items()]
    before = connections("BRIEF")
    time.sleep(4 * SESSION_S)  # also longer than a token's 20 s
    check("the mirrors copy after their sessions and tokens have expired", all(map(copies, names)))
    after = connections("BRIEF")
    check("they needed no new connection", after and after <= before, f"{len(after - before)} of {len(after)} are new")
    for name in names:
        remove(name)
    support_bundle()


def mock_source(*responses):
    """Sends the responses in turn on each connection, and keeps it open. Returns its settings and the requests received."""
    server, requests = socket.create_server(("127.0.0.1", 0)), []

    def serve(s):
        try:
            for response in responses:
                requests.append(s.recv(65536))
                s.sendall(response)
            while s.recv(65536):
                pass
        except OSError:
            pass

    def accept():
        while True:
            threading.Thread(target=serve, args=(server.accept()[0],), daemon=True).start()
    threading.Thread(target=accept, daemon=True).start()
    return f"bootstrap.servers=127.0.0.1:{server.getsockname()[1]}", requests


def test_invalid_responses(here, check):
    def frame(correlation, body):
        return struct.pack(">ii", 4 + len(body), correlation) + body

    def budget_used_mb():
        return int(metric(METRICS, "rookery_memory_used_bytes")) >> 20

    def peak_mb():
        return int(re.search(r"VmHWM:\s+(\d+)", open(f"/proc/{here.server.pid}/status").read())[1]) >> 10

    versions = frame(0, struct.pack(">hi", 35, 0)), frame(1, struct.pack(">hi9h", 0, 3, 18, 0, 2, 3, 0, 7, 1, 0, 10))
    before = peak_mb()
    address, requests = mock_source(b"HTTP/1.1 400 Bad Request\r\n\r\n")
    fails(check, "an HTTP server", "Kafka protocol", address, "client.id=chosen-id")
    check("client.id is sent", b"chosen-id" in requests[0])
    fails(check, "1 MiB before authentication", "too large", mock_source(struct.pack(">i", 1 << 20))[0])
    fails(check, "a response of 500 MiB", "too large", mock_source(*versions, struct.pack(">i", 500 << 20))[0])
    fails(check, "a response with 2 billion brokers", "malformed", mock_source(*versions, frame(2, struct.pack(">ii", 0, 2 ** 31 - 1)))[0])
    fails(check, "a wrong correlation ID", "correlation ID", mock_source(*versions, frame(9, b""))[0])
    fails(check, "100 MiB that never arrive", "timed out", mock_source(*versions, struct.pack(">ii", 100 << 20, 2))[0], "request.timeout.ms=1500")
    ports = [int(mock_source(*versions, struct.pack(">ii", 64 << 20, 2))[0].split(":")[1]) for _ in range(17)]
    brokers = b"".join(struct.pack(">i", i) + string("127.0.0.1") + struct.pack(">ih", port, -1) for i, port in enumerate(ports))
    metadata = struct.pack(">ii", 0, len(ports)) + brokers + string("mock") + struct.pack(">ii", 0, 0)
    command = threading.Thread(target=create, args=([mock_source(*versions, frame(2, metadata), frame(3, metadata))[0], "request.timeout.ms=3000"],))
    command.start()
    used = []
    while command.is_alive():
        used.append(budget_used_mb())
        command.join(0.05)
    check("17 responses of 64 MiB take a quarter of the memory budget", max(used) // 64 == BUDGET_MB // 4 // 64, f"{max(used)} MiB")
    check("and return it", until(lambda: budget_used_mb() < 64))
    check("announced sizes take no memory", peak_mb() - before < 50, f"{peak_mb() - before} MB")


def test_shutdown(source, here, check):
    with socket.create_server(("127.0.0.1", 0)) as hung:
        hung.settimeout(60)
        create([*at("SASL"), *bearer(f"http://127.0.0.1:{hung.getsockname()[1]}/token"), "sasl.login.read.timeout.ms=600000", "request.timeout.ms=1500"], "--force")
        check("a token endpoint that hangs is named", "OAuth token endpoint" in outputs[-1])
        with hung.accept()[0]:
            bundle = support_bundle()
            check("the node stops cleanly while a token request hangs", here.stop() == 0)
    check("a support bundle has no stored mirror config", "mirror.num.replica.fetchers" in bundle and "rookery.mirror." not in bundle)
