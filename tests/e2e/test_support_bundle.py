"""The support bundle has the cluster's state but no secrets or records, also during an outage. Every secret contains PLANTED."""
import os
import re
from pathlib import Path

from cluster import Cluster, sh
from command import Result, count, rookery
from waiting import TIMING, until

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
ADMIN = f'{PLAIN} username=admin password="PLANTED-admin" user_admin="PLANTED-admin"'
TRUST = "ssl.truststore.type=PEM\nssl.truststore.location=cert.pem"
COMMON = f"""listener.security.protocol.map=PLAINTEXT:SASL_SSL,CONTROLLER:SASL_PLAINTEXT
sasl.mechanism.controller.protocol=PLAIN
sasl.enabled.mechanisms=PLAIN
listener.name.controller.plain.sasl.jaas.config={ADMIN};
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
delegation.token.secret.key=PLANTED-token-key"""
BROKER = f"""offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
inter.broker.listener.name=PLAINTEXT
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.plaintext.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
listener.name.plaintext.plain.sasl.jaas.config={ADMIN} user_guest="PLANTED-guest";
listener.name.plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
ssl.keystore.type=PEM
ssl.keystore.location=node.pem
ssl.key.password=PLANTED-key
{TRUST}
sasl.oauthbearer.token.endpoint.url=https://app:PLANTED-url@127.0.0.1:1/token
sasl.oauthbearer.jwks.endpoint.url=https://app:PLANTED/PLANTED@127.0.0.1:1/keys?a=b&token=PLANTED-query"""
HEALTHY = [("manifest.txt", "^  doctor: cluster doctor"),
           ("broker-1/configs.txt", "ssl.key.password=null sensitive=true"),
           ("broker-1/configs.txt", r"token.endpoint.url=https://\*+@127.0.0.1:1/token"),
           ("broker-1/configs.txt", r"jwks.endpoint.url=https://\*+@127.0.0.1:1/keys\?\*+ sensitive=false"),
           ("broker-1/metrics.txt", "^rookery_build_info"), ("broker-1/health-ready.txt", "^HTTP 200"), ("broker-1/log-dirs.txt", "orders-0"),
           ("topics.txt", "retention.ms=777777777"), ("partitions.txt", "^orders-0 leader=1 replicas=1 isr=1"), ("quorum-status.txt", "LeaderId: +2"),
           ("consumer-groups.txt", "billing +orders"), ("users.txt", "alice.*SCRAM-SHA-256"), ("acls.txt", "principal=User:alice")]
NO_QUORUM = [("manifest.txt", "^  quorum-status: .*(not finished|time)"), ("doctor.txt", "quorum has no leader"),
             ("topic-configs.txt", "retention.ms=777777777"), ("partitions.txt", "^orders-0 leader=1"),
             ("broker-1/metrics.txt", "^rookery_build_info"), ("broker-1/health-cluster.txt", "^HTTP [25]0")]


def login(user, protocol="SASL_SSL"):
    Path(f"{user}.{protocol}").write_text(
        f'security.protocol={protocol}\nsasl.mechanism=PLAIN\n{TRUST}\nsasl.jaas.config={PLAIN} username={user} password="PLANTED-{user}";\n')
    return f"--command-config {user}.{protocol}"


def start_nodes(folder, port):
    sh(*"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -passout pass:PLANTED-key -subj /CN=node -days 300 "
       "-addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem".split())
    Path("node.pem").write_text(Path("key.pem").read_text() + Path("cert.pem").read_text())
    cluster = Cluster(folder, ["rookery"] * 2, {1: "broker", 2: "controller"}, flat=True, port=port)
    cluster.lines = [COMMON]
    broker, controller = cluster.members
    broker.extra = [BROKER, f"rookery.http.listeners={broker.addr}:{port + 2}"]
    controller.extra = [f"rookery.http.listeners={controller.addr}:{port + 3}"]
    cluster.format()
    assert controller.start() and broker.start() and until(lambda: "ready in" in broker.words()), broker.words()
    return broker, controller


def plant_secrets(admin, check):
    """Returns the texts that no bundle may contain."""
    def run(line, **options):
        return rookery(f"{line} {admin}", **options).require().text

    run("topics --create --topic orders --config retention.ms=777777777")
    run("configs --alter --user alice --add-config SCRAM-SHA-256=[password=PLANTED-scram]")
    run("configs --alter --broker 1 --add-config listener.name.other.ssl.key.password=PLANTED-dynamic")
    run("acls --add --allow-principal User:alice --operation Read --topic orders")
    hmac = re.search("[A-Za-z0-9+/]{86}==", run("delegation-tokens --create --max-life-time-period -1"))
    check("a delegation token exists", hmac)
    run("console-producer --topic orders --reader-property parse.key=true --reader-property key.separator=:", input="PLANTED-record-key:PLANTED-record\n")
    check.equal("the record is stored", count("PLANTED-record", run("console-consumer --topic orders --group billing --from-beginning --max-messages 1")), 1)
    return "PLANTED", hmac[0], Path("key.pem").read_text().splitlines()[1]


def test_bundles(scratch, port, check):
    def bundle(name, options, *contents):
        got = rookery(f"cluster support-bundle --output {name}.tar.gz {options}", timeout=400)
        os.mkdir(name)
        tar = Result("tar", "-xzf", f"{name}.tar.gz", "-C", name, "--strip-components", 1)
        check.equal(f"{name}: tar opens the archive", (tar.status, tar.err), (0, ""))
        texts = {"the output": got.text, **{str(p.relative_to(name)): p.read_text("latin-1") for p in Path(name).rglob("*") if p.is_file()}}
        check.equal(f"{name}: no secret or record", [file for file, text in texts.items() if any(secret in text for secret in secrets)], [])
        for file, pattern in contents:
            check.matches(f"{name}: {file} has {pattern}", texts.get(file, ""), pattern)
        return got

    broker, controller = start_nodes(scratch, port)
    admin = f"-b {broker.addr}:{port} {login('admin')}"
    secrets = plant_secrets(admin, check)

    os.umask(0)
    got, archive = bundle("healthy", f"{admin} --timeout 600", *HEALTHY), Path("healthy.tar.gz")
    check.equal("the exit status and the mode", (got.status, archive.stat().st_mode & 0o7777), (0, 0o600))
    check.matches("everything is collected", Path("healthy/manifest.txt").read_text(), "^Not collected.*\n  nothing$")
    check("the nodes' logs have no secret", "PLANTED" not in broker.words() + controller.words())

    before = archive.read_bytes()
    check("an existing file is not replaced", rookery(f"cluster support-bundle {admin} --output {archive}").status == 1 and archive.read_bytes() == before)
    for bad in "--timeout=0", "--metrics=nowhere", "--output=nonexistent/x.tar.gz":
        check.equal(f"{bad} is rejected", (rookery(f"cluster support-bundle {admin} {bad}").status, list(Path().glob("rookery-support-*.gz"))), (1, []))

    bundle("controllers", f"--bootstrap-controller {controller.addr}:{port + 1} {login('admin', 'SASL_PLAINTEXT')} --timeout 600",
           ("controller-2/configs.txt", "process.roles=controller"), ("controller-2/metrics.txt", "^rookery_build_info"),
           ("manifest.txt", "topics: needs --bootstrap-server"))
    bundle("unauthorized", f"-b {broker.addr}:{port} {login('guest')} --timeout 600", ("manifest.txt", "broker-1/http-address: .*[Aa]uthoriz"))

    controller.pause()
    check.says("no-quorum: the exit status", bundle("no-quorum", admin, *NO_QUORUM), 0)

    broker.pause()
    controller.resume()
    got = bundle("hung", f"{admin} --timeout 1", ("manifest.txt", "^  brokers: not finished after"))
    if TIMING:
        check("hung: within the time limit", got.seconds < 3)
    check.says("hung: the exit status", got, 1)

    broker.kill()
    bundle("down", f"{admin} --metrics {controller.addr}:{port + 3} --timeout 600",
           ("manifest.txt", "^  brokers: .*refused"), ("http-1/metrics.txt", "^rookery_build_info"))
