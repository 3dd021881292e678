"""rookery configs manages topic quotas in each combination with users and clients. Kafka's tool works as if there were none."""
import itertools
import re

from command import count, tool

TOPICS = {"topic 'orders'": "--topic orders", "the default topic": "--entity-type topics --entity-default"}
USERS = {"": "", ", user-principal 'alice'": "--user alice", ", the default user-principal": "--user-defaults"}
CLIENTS = {"": "", ", client-id 'app'": "--client app", ", the default client-id": "--client-defaults"}
ENTITIES = {t + u + c: f"{TOPICS[t]} {USERS[u]} {CLIENTS[c]}" for t, u, c in itertools.product(TOPICS, USERS, CLIENTS)}
BOTH = "--entity-type users --entity-type clients"
# Arguments of kafka-configs, and the number of quotas that it prints.
KAFKA_STEPS = [("--describe --entity-type users", 0), ("--describe --entity-type clients", 0), (f"--describe {BOTH}", 0),
               ("--alter --user alice --add-config producer_byte_rate=7", 0), ("--alter --client app --add-config producer_byte_rate=8", 0),
               (f"--alter {BOTH} --entity-name alice --entity-name app --add-config producer_byte_rate=9", 0),
               ("--alter --user-defaults --add-config producer_byte_rate=10", 0),
               ("--describe --entity-type users", 2), ("--describe --entity-type clients", 1), (f"--describe {BOTH}", 1),
               ("--alter --user alice --delete-config producer_byte_rate", 0), ("--describe --entity-type users", 1)]


def test_topic_quotas(kafka_tools, start_node, check):
    def quotas(options, prefix="Quota"):
        return re.findall(f"^{prefix}.*", tool(node, f"configs --describe {options}").require().out, re.M)

    node = start_node()
    tool(node, "topics --create --topic orders").require()
    for n, options in enumerate(ENTITIES.values(), 1):
        tool(node, f"configs --alter {options} --add-config producer_byte_rate={n}000,consumer_byte_rate=5").require()
    for n, (name, options) in enumerate(ENTITIES.items(), 1):
        check.equal(name, quotas(options)[:1], [f"Quota configs for {name} are consumer_byte_rate=5.0, producer_byte_rate={n}000.0"])
    check.equal("a topic is described with all of its quotas", len(quotas("--topic orders", "Quota configs for topic 'orders'")), 9)
    check.matches("a topic has only byte rates", tool(node, "configs --alter --topic orders --user alice --add-config request_percentage=5").text,
                  "Only quota configs can be added for '.*request_percentage")
    configs = f"configs --bootstrap-server {node.bootstrap()}"
    for arguments, lines in KAFKA_STEPS:
        got = kafka_tools(f"{configs} {arguments}")
        check.equal(f"kafka-configs {arguments}", (got.status, count("^Quota configs", got.out), count("rookery|orders", got.text)), (0, lines, 0))
    check.says("kafka-configs describes a topic", kafka_tools(f"{configs} --describe --topic orders"), 0)
    for options in ENTITIES.values():
        tool(node, f"configs --alter {options} --delete-config producer_byte_rate,consumer_byte_rate").require()
    check.equal("none is left", quotas("--topic orders") + quotas("--entity-type topics --entity-default --entity-type users"), [])
