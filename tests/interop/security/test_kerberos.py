"""GSSAPI between a controller and two brokers, and for clients. A refused client is told why, and the node logs the cause."""
import os
import time
from pathlib import Path

from cluster import CLUSTER, ROOKERY, sh
from command import Result, background, count, rookery
from protected import AUTHORIZER, read, write
from waiting import until

CONTROLLER, ONE, TWO = (f"localhost:{port}" for port in (25101, 25102, 25103))
GENERIC = "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI"
NO_RULE = "to.local.rules matches dave@EXAMPLE.TEST"


def kadmin(query):
    sh("kadmin.local", "-r", "EXAMPLE.TEST", "-q", query)


def jaas(keytab, principal):
    return ("sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
            f'keyTab="{os.getcwd()}/{keytab}.keytab" principal="{principal}@EXAMPLE.TEST"')


def make_realm():
    """Also writes the clients' configs. No rule maps dave to a name, and the nodes have no key of the service other."""
    variables = sh("bash", "-c", '. "$0"; kdc_start "$PWD/realm" 25109 && env | grep ^KRB5', Path(__file__).with_name("kdc.sh"))
    os.environ.update(line.split("=", 1) for line in variables.splitlines())
    write("tickets", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=GSSAPI")
    for name, principal in ("node", "kafka/localhost"), ("alice", "alice"), ("bob", "bob/admin"), ("dave", "dave"):
        kadmin(f"addprinc -randkey {principal}")
        kadmin(f"ktadd -k {name}.keytab {principal}")
        write(name, read("tickets"), "sasl.kerberos.service.name=kafka", jaas(name, principal) + ";")
    kadmin("addprinc -randkey other/localhost")
    write("other", read("alice").replace("service.name=kafka", "service.name=other"))


def format_nodes(scratch):
    """The controller has its key in a JAAS line, as in Kafka, and the brokers in rookery's own keys."""
    controller = ["process.roles=controller", f"listener.name.controller.gssapi.{jaas('node', 'kafka/localhost')} serviceName=kafka;"]
    broker = ["process.roles=broker", "inter.broker.listener.name=CLIENTS", "sasl.mechanism.inter.broker.protocol=GSSAPI",
              f"rookery.kerberos.keytab={scratch}/node.keytab", "rookery.kerberos.principal=kafka/localhost@EXAMPLE.TEST"]
    for n, listener, lines in (1, f"CONTROLLER://{CONTROLLER}", controller), (2, f"CLIENTS://{ONE}", broker), (3, f"CLIENTS://{TWO}", broker):
        write(f"{n}.properties", *lines, f"node.id={n}", f"listeners={listener}", f"log.dirs={scratch}/data{n}", "controller.listener.names=CONTROLLER",
              f"controller.quorum.bootstrap.servers={CONTROLLER}", "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
              "sasl.mechanism.controller.protocol=GSSAPI", "offsets.topic.replication.factor=2", "sasl.kerberos.service.name=kafka",
              "sasl.kerberos.principal.to.local.rules=RULE:[1:$1](dave)s/.*//,DEFAULT", AUTHORIZER, "super.users=User:kafka;User:alice")
        rookery(f"storage format -t {CLUSTER} -c {n}.properties" + " --standalone" * (n == 1)).require()


def start(n):
    """As with a read-only root file system, the node has no temporary directory."""
    return background(f"{n}.log", f"server {n}.properties", env={**os.environ, "TMPDIR": os.path.abspath("absent")})


def ask(client, line="topics --list", at=ONE, run=rookery, **options):
    return run(f"{line} --bootstrap-server {at} --command-config {client}", **options)


def brokers():
    return count("localhost", ask("alice", "cluster list-endpoints").out)


def clients(check, kafka_tools):
    def kcat(user):
        return Result(*f"timeout 20 kcat -L -b {ONE} -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=GSSAPI "
                      f"-X sasl.kerberos.keytab={user}.keytab -X sasl.kerberos.principal={user}".split()).text

    records = [f"hello {n}\n" for n in range(8)]
    ask("alice", "console-producer --topic greetings", input="".join(records)).require()
    got = ask("alice", "console-consumer --topic greetings --from-beginning --max-messages 8", TWO)
    check.equal("console-producer and -consumer, with both brokers", sorted(got.out.splitlines(True)), records)
    check.matches("kcat", kcat("alice"), " 2 brokers:")
    check.matches("kcat is told that no rule matches dave", kcat("dave"), NO_RULE)
    os.environ["JAVA_TOOL_OPTIONS"] = "-Djava.security.krb5.conf=" + os.environ["KRB5_CONFIG"]
    check.matches("kafka-topics", ask("alice", run=kafka_tools).out, "^greetings$")
    check.matches("kafka-topics is told that no rule matches", ask("dave", run=kafka_tools).text + read(kafka_tools.folder / "log"),
                  "SaslAuthenticationException: Authentication failed: no rule")


def refusals(check):
    def refused(what, client, message, logged, run=rookery):
        time.sleep(1)  # the node logs one such line per second
        check.says(what, ask(client, run=run), 1, message)
        check(f"{what}: the log has the cause", until(lambda: count(logged, read("2.log")), 10))

    Result("kdestroy", "-q")
    check.says("no ticket", ask("tickets"), 1, "no Kerberos ticket in the credential cache (run kinit)")
    refused("a principal without a name", "dave", NO_RULE, r"matches the Kerberos principal \(user dave@EXAMPLE.TEST\)")
    check.equal("bob/admin is bob, who has no ACL", ask("bob").text.strip(), "")
    refused("a ticket for another service", "other", GENERIC, "the Kerberos ticket was rejected: .*other/localhost")
    sh("kinit", "-k", "-t", "alice.keytab", "alice")
    check.says("tickets of kinit", ask("tickets"), 0, "greetings")
    refused("a wrong clock", "tickets", GENERIC, "Clock skew too great", lambda line: Result("faketime", "-f", "+20m", ROOKERY, *line.split()))
    kadmin("cpw -randkey kafka/localhost")
    refused("a keytab with an old key", "alice", GENERIC, "Cannot find key for kafka/localhost@EXAMPLE.TEST kvno 3 in keytab")
    kadmin("ktadd -k node.keytab kafka/localhost")
    check.says("a new key applies at once", ask("alice"), 0, "greetings")


def test_kerberos(kafka_tools, namespace, scratch, check):
    make_realm()
    format_nodes(scratch)
    kadmin("modprinc -maxlife 10seconds kafka/localhost")  # for the nodes' first tickets
    nodes = {n: start(n) for n in (1, 2, 3)}
    assert check.eventually("brokers register with their tickets", brokers, 2), read("2.log")
    kadmin("modprinc -maxlife 10hours kafka/localhost")
    expired = time.monotonic() + 15
    check.equal("a topic with two replicas", ask("alice", "topics --create --topic greetings --partitions 4 --replication-factor 2").text, "Created topic greetings.\n")
    check.equal("the replay cache is in the metadata directory", len(list(Path("data2").glob("krb5_*"))), 1)
    clients(check, kafka_tools)
    refusals(check)
    until(lambda: time.monotonic() > expired)
    nodes[3].terminate()
    nodes[3].wait()
    nodes[3] = start(3)
    check.eventually("nodes renew their tickets", lambda: (brokers(), ask("alice", "topics --describe --under-replicated-partitions").text.strip()), (2, ""), 20)
    for node in nodes.values():
        node.terminate()
    check.equal("clean stops", [node.wait() for node in nodes.values()], [0, 0, 0])
