"""A cluster starts as rookery security init wrote it, and clients work with the settings that add-user wrote.

The commands accept key and trust stores in each format, and explain a refusal. Kafka's tool gets the same properties.
"""
import asyncio
import glob
import os
import re
import runpy

from cluster import ROOKERY
from command import Result, background, count, rookery
from protected import java_login, java_stores, java_tls, openssl, read, write
from waiting import until

HOSTS = [f"localhost:{port}" for port in (24300, 24400, 24500, 24600)]
FIRST, CONTROLLER, NODES = HOSTS[0], "localhost:24301", "localhost:24302"
ADMIN, ALICE, CA = "cluster/admin/client.properties", "alice/client.properties", "cluster/ca"
CONSUME = "console-consumer --topic orders-1 --from-beginning --max-messages 1"


def ask(config, line, at=FIRST, run=rookery, **options):
    return run(f"{line} --bootstrap-server {at} --command-config {config}", **options)


def security(line, config=ADMIN):
    return rookery(f"security {line} --command-config {config}")


def start(host):
    folder = "cluster/" + host.replace(":", "-")
    Result("sh", f"{folder}/format.sh", env={**os.environ, "ROOKERY": ROOKERY}).require()
    return background(f"{folder}/log", "server server.properties", cwd=folder)


def start_cluster(check):
    def reachable(host):
        return count(" is reachable$", security(f"check {host}").text)

    check.says("init", rookery("security init cluster --hosts", ",".join(HOSTS[:3])), 0)
    nodes = [start(host) for host in HOSTS[:3]]
    check.eventually("three nodes accept the administrator", lambda: reachable(FIRST), 3)
    rookery("security init cluster --hosts", HOSTS[3]).require()
    nodes.append(start(HOSTS[3]))
    check.eventually("a fourth joins later", lambda: reachable(HOSTS[3]), 4)
    text = security(f"check {HOSTS[3]}").text
    check.matches("check shows the certificate's names", text, "^  valid for *localhost, 127.0.0.1$")
    check.equal("check shows the mechanism", re.findall("^(?:security.protocol|sasl.mechanism) *(.*)", text, re.M), ["SASL_SSL", "SCRAM-SHA-512"])
    return nodes


def python_round_trip():
    import aiokafka  # the fixture python_clients installs these
    import confluent_kafka
    import kafka

    async def by_aiokafka():
        async with aiokafka.AIOKafkaProducer(**settings["aiokafka"]) as producer:
            await producer.send_and_wait("orders-2", b"aiokafka")

    settings = runpy.run_path("alice/kafka_settings.py")
    producer = confluent_kafka.Producer(settings["confluent"])
    producer.produce("orders-2", b"confluent")
    assert producer.flush(20) == 0
    producer = kafka.KafkaProducer(**settings["kafka_python"])
    producer.send("orders-2", b"kafka-python").get(20)
    producer.close()
    asyncio.run(by_aiokafka())
    consumer = kafka.KafkaConsumer("orders-2", group_id=settings["group"], auto_offset_reset="earliest", consumer_timeout_ms=60000, **settings["kafka_python"])
    values = sorted(next(consumer).value for _ in range(3))
    consumer.close()
    return values


def clients(check):
    check.says("a user is added", security("add-user alice --produce orders-* --consume orders-*"), 0)
    security("add-user alice --group alice-*").require()
    check.equal("only the owner can read her password", os.stat(ALICE).st_mode & 0o777, 0o600)
    ask(ALICE, "console-producer --topic orders-1", input="rookery\n").require()
    check.equal("rookery writes and reads", ask(ALICE, f"{CONSUME} --group alice-1").out, "rookery\n")
    group = "configs --entity-type groups --entity-name alice-2"
    ask(ADMIN, f"{group} --alter --add-config share.auto.offset.reset=earliest").require()
    assert until(lambda: all("earliest" in ask(ADMIN, f"{group} --describe", host).out for host in HOSTS))
    check.equal("and reads in a share group", ask(ALICE, "console-share-consumer --topic orders-1 --max-messages 1 --command-property group.id=alice-2").out, "rookery\n")
    check.says("but not in that of others", ask(ALICE, "verifiable-share-consumer --topic orders-1 --group-id others"), 1, "GROUP_AUTHORIZATION_FAILED")
    check.matches("another topic is refused", ask(ALICE, "console-producer --topic other", input="x\n").text, "(?i)authoriz")
    kcat = "kcat -F alice/librdkafka.conf -t orders-1".split()
    Result(*kcat, "-P", input="kcat\n", timeout=30)
    check.equal("kcat writes and reads", Result(*kcat, "-C", "-o", "beginning", "-e", "-q", timeout=30).out, "rookery\nkcat\n")
    check.equal("Python's clients write and read", python_round_trip(), [b"aiokafka", b"confluent", b"kafka-python"])


def mistakes(check):
    def credentials():
        return re.findall(r"SCRAM-SHA-(\d+)=iterations=(\d+)", ask(ADMIN, f"{bob} --describe").text)

    bob = "configs --entity-type users --entity-name bob"
    security("add-user alice --consume bills-*").require()
    check.equal("a user who loses a topic keeps her groups", security("add-user alice --delete --consume bills-*").text, "alice: 2 ACLs removed\n")
    check.matches("a topic in quotes is refused", security("add-user bob --produce \"'orders'\"").text, "invalid topic name")
    check.equal("and no user was created", security("add-user bob --delete").text, "bob had no password\nbob: 0 ACLs removed\n")
    check.matches("an ordinary user cannot add one", security("add-user bob", ALICE).text, "use an administrator")
    security("add-user bob --produce orders-1").require()
    ask(ADMIN, f"{bob} --alter --add-config SCRAM-SHA-256=[iterations=8192,password=old]").require()
    os.remove("bob/client.properties")
    check.matches("an old folder stays", security("add-user bob --new-password").text, "bob/librdkafka.conf already exists")
    check.eventually("SCRAM-SHA-256 is unchanged", credentials, [("256", "8192"), ("512", "4096")], 10)
    security("add-user bob --new-password --to bob2").require()
    check.eventually("a new password applies to both mechanisms", credentials, [("256", "4096"), ("512", "4096")], 10)
    check.equal("a user with two passwords is deleted", security("add-user bob --delete").text, "bob can no longer authenticate\nbob: 3 ACLs removed\n")
    check.eventually("and has none", credentials, [], 10)


def stores(check, kafka_tools):
    """The commands authenticate with a node's key."""
    key = "cluster/localhost-24300/node"
    certificate = openssl(f"x509 -in {key}.pem")
    openssl(f"pkcs12 -export -name x -in {key}.pem -passout pass:secret -out own.p12")
    write("locked.pem", openssl(f"pkcs8 -topk8 -v1 PBE-SHA1-3DES -in {key}.pem -passout pass:key-secret"), certificate)  # Java reads no other cipher
    java_stores(f"{CA}.pem", "own")
    inline = ["security.protocol=SSL", "ssl.keystore.type=PEM", "ssl.truststore.type=PEM", "ssl.keystore.key=" + openssl(f"pkey -in {key}.pem"),
              "ssl.keystore.certificate.chain=" + certificate, "ssl.truststore.certificates=" + read(f"{CA}.pem")]
    forms = {"jks": [line for line in java_tls("JKS", "own") if ".type=" not in line], "p12": java_tls("PKCS12", "own"), "pem": java_tls("PEM", key, CA),
             "locked": [*java_tls("PEM", "locked", CA), "ssl.key.password=key-secret"], "inline": [line.replace("\n", " ") for line in inline]}
    for form, lines in forms.items():
        write(form, *lines)
        check.matches(f"topics, keys in {form}", ask(form, "topics --list", NODES).text, "^orders-1$")
        check.equal(f"acls, keys in {form}", count("WRITE|READ|CREATE", ask(form, "acls --list --topic orders- --resource-pattern-type prefixed", NODES).text), 3)
        check.equal(f"console-consumer, keys in {form}", ask(form, CONSUME, NODES).out, "rookery\n")
        check.matches(f"Kafka's tool, keys in {form}", ask(form, "topics --list", NODES, kafka_tools).out, "^orders-1$")
    check.matches("check recognizes a controller listener", security(f"check {CONTROLLER}", "pem").text, "is a controller listener")


def refusals(check, kafka_tools):
    login, timed_out = java_login("SCRAM-SHA-512", "alice", "wrong", CA), "Timed out waiting for a node"
    for what, at, lines, ours, theirs in (
            ("an unknown authority", FIRST, java_login("SCRAM-SHA-512", "alice", "wrong", None),
             "a certificate authority that is not in the trust store", "SSL handshake failed"),
            ("another name than the certificate's", "127.1:24300", login, "hostname verification failed", None),  # an address to Java
            ("a wrong password", FIRST, login, "user alice: wrong password", "Authentication failed during authentication"),
            ("another mechanism", FIRST, [*login, "sasl.mechanism=PLAIN"],
             "sasl.mechanism=PLAIN is not enabled on this listener; enabled mechanisms: SCRAM-SHA-512", "enabled mechanisms are [SCRAM-SHA-512]"),
            ("no SASL", FIRST, java_tls(ca=CA), "may require SASL authentication (security.protocol=SASL_SSL)", timed_out),
            ("plaintext to a TLS port", FIRST, ["security.protocol=PLAINTEXT"], "uses TLS: set security.protocol=SSL", timed_out),
            ("no certificate", NODES, java_tls(ca=CA), "ssl.keystore.location", "Failed to process post-handshake messages")):
        write("refused", "default.api.timeout.ms=3000", "request.timeout.ms=2000", *lines)
        check.says(what, ask("refused", "topics --list", at), 1, ours)
        if theirs:
            check.says(f"{what}, with Kafka's tool", ask("refused", "topics --list", at, kafka_tools), 1, theirs)


def test_secure_commands(python_clients, kafka_tools, namespace, check):
    nodes = start_cluster(check)
    clients(check)
    mistakes(check)
    stores(check, kafka_tools)
    refusals(check, kafka_tools)
    check.says("a user is deleted", security("add-user alice --delete"), 0)
    check("and then refused", until(lambda: "user alice: wrong password" in security(f"check {FIRST}", ALICE).text, 10))
    check("no log has a secret", re.search("^admin.password=(.*)", read("cluster/cluster.properties"), re.M)[1] not in read(*glob.glob("cluster/*/log")))
    for node in nodes:
        node.terminate()
    check.equal("clean stops", [node.wait() for node in nodes], [0] * 4)
