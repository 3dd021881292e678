"""Delegation tokens: Kafka's responses, its command's output, and clients that authenticate with a token. librdkafka cannot do that."""
import difflib
import re
import time
from pathlib import Path

import pytest

import tokens
from command import count, rookery, tool
from protected import AUTHORIZER, PLAIN, SCRAM, add_topics, allow, listeners, read, write

RECORDED = Path(__file__).with_name("tokens.kafka")
USERS = "".join(f' user_{user}="x"' for user in "admin alice bob carol dave erin frank gina henry ivan yak zed".split())
CONFIG = f"""{listeners(tokens.PLAINTEXT, SASL="SASL_PLAINTEXT")}
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.sasl.plain.sasl.jaas.config={PLAIN}{USERS};
listener.name.sasl.scram-sha-256.sasl.jaas.config={SCRAM};
listener.name.sasl.scram-sha-512.sasl.jaas.config={SCRAM};
{AUTHORIZER}
super.users=User:ANONYMOUS;User:admin"""
KEY = "delegation.token.secret.key=conformance"
AS = f"--bootstrap-server 127.0.0.1:{tokens.SASL} --command-config"
ALICE = f"delegation-tokens {AS} alice.properties"


@pytest.fixture
def port(namespace):
    return tokens.PLAINTEXT


def test_answers(kind, start_node, start_kafka_node, check, record=""):
    """With --set record=yes, the variant with Kafka writes tokens.kafka."""
    node = (start_node if kind == "rookery" else start_kafka_node)(CONFIG, KEY)
    allow(node, "dave", "--operation CreateTokens --operation DescribeTokens --user-principal User:zed")
    allow(node, "erin", "--operation Describe --delegation-token *")
    time.sleep(tokens.SETTLE)
    with_key = tokens.play(*tokens.SCENES)
    check.equal("a clean stop", node.stop(), 0 if kind == "rookery" else 143)
    node.configure(CONFIG)
    assert node.start(), node.words()
    without_key = tokens.play(tokens.off)
    if record and kind == "kafka":
        write(RECORDED, *with_key, *without_key)
    recorded = read(RECORDED)
    if kind == "rookery":  # one difference is intended: Kafka keeps serving a connection whose token was expired
        recorded = recorded.replace("who is in stays: error 0", "who is in stays: None")
    for what, got in ("with a secret key", with_key), ("without one", without_key):
        wanted = [line for line in recorded.splitlines() if line.startswith("off: ") == (got is without_key)]
        check.equal(f"{what}, {len(wanted)} answers are Kafka's", list(difflib.unified_diff(wanted, got, n=0)), [])


def new_token(options=""):
    """The ID and the HMAC of a token of alice."""
    return re.search(r"^(\S{22}) +(\S+=)", rookery(f"{ALICE} --create --max-life-time-period -1 {options}").require().out, re.M).groups()


def compare_commands(check, kafka_tools):
    def outcome(run, line):
        line = line.replace("AS ", AS + " ")
        got = run("delegation-tokens " + re.sub("KEPT|GONE", lambda word: kept if word[0] == "KEPT" else new_token()[1], line))
        text = got.out + re.sub(r"^java\.[\w.]*Exception: ", "", got.err.lstrip("\n").partition("\n")[0])
        return got.status, sorted(re.sub(r"(?m)[\w+/]{86}==|[\w-]{22}(?= |$)|20\d\d-\d\d-\d\dT\d\d:\d\d", "*", text).splitlines())

    kept = new_token("--renewer-principal User:bob")[1]
    for line in read(RECORDED.with_name("token-tools.lines")).splitlines():
        wanted = outcome(kafka_tools, line)
        check.equal(line, outcome(rookery, line), wanted)


def test_commands(kafka_tools, start_node, check):
    def listed():
        return count(f"^{token_id} ", rookery(f"{ALICE} --describe").require().out)

    node = start_node(CONFIG, KEY)
    tokens.play(tokens.creation)  # unusual owners, renewers and lifetimes for the listings and the dump
    for user in "alice", "admin":
        write(f"{user}.properties", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", f'sasl.jaas.config={PLAIN} username="{user}" password="x";')
    compare_commands(check, kafka_tools)

    (token_id, secret), topics = new_token(), f"topics {AS} token --list"
    write("token", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256",
          f'sasl.jaas.config={SCRAM} username="{token_id}" password="{secret}" tokenauth="true";')
    add_topics(node, "greetings")
    allow(node, "alice", "--operation Describe --topic greetings")
    check.equal("--describe without owners lists all visible tokens", listed(), 1)
    check.equal("a command authenticates with a token, and has its owner's permissions", rookery(topics).text, "greetings\n")
    check.says("a token gives no access to tokens", rookery(f"delegation-tokens {AS} token --describe"), 1, "UnsupportedByAuthentication")
    check.equal("Java authenticates with a token", kafka_tools(topics).out, "greetings\n")
    check.says("the token is expired", rookery(f"{ALICE} --expire --hmac {secret} --expiry-time-period 0"), 0)
    time.sleep(0.1)
    check.matches("the command then says why it is refused", rookery(topics).text, "authentication failed at .* for delegation token .*the token has expired")
    check.equal("so does the node", count("Failed authentication .* the delegation token has expired", node.words()), 1)
    check.matches("Java is refused", kafka_tools(topics).text, "Authentication failed during authentication .* SCRAM-SHA-256")
    check.equal("the log has no secret", node.said(secret), None)
    check.equal("an expired token is listed until it is removed", listed(), 1)
    check.equal("a clean stop", node.stop(), 0)

    rookery("export-metadata -o files -c", node.properties).require()
    dump = "dump-log --cluster-metadata-decoder --skip-record-metadata --files files/00000000000000000000.log"
    ours, theirs = ([line for line in run(dump).out.splitlines() if "DELEGATION_TOKEN" in line] for run in (rookery, kafka_tools))
    check("dump-log shows tokens", any('"owner":"User:alice","requester":"User:alice","renewers":["User:bob"]' in line for line in ours))
    check.equal("Kafka's command reads the same records", ours, theirs)
    node.configure(f"{CONFIG}\n{KEY}\ndelegation.token.expiry.check.interval.ms=500")
    assert node.start() and tool(node, "topics --list").status == 0, node.words()
    check.eventually("the next active controller removes the token", listed, 0, 20)
    check.says("and no other", rookery(f"delegation-tokens {AS} admin.properties --describe --owner-principal User:ken"), 0, "tokens : 2")
