"""A node logs state changes, and wakes up for a summary although nothing else happens."""
from pathlib import Path

from command import count, tool
from waiting import until


def test_state_log(start_node, check):
    def logs(pattern):
        check(pattern, until(lambda: count(pattern, node.words()), 60))

    node = start_node()
    tool(node, "topics --create --topic orders --partitions 50").require()
    logs(r"INFO  Created topic orders \(ID .*\) with 50 partitions and replication factor 1\.")
    node.stop()
    assert node.start()
    check.equal("a restart does not log the topic again", count("Created topic", Path(node.log).read_text()), 1)

    # One request with 25 changes. After it, the node has no reason of its own to wake up for minutes.
    tool(node, "configs --alter --broker 1 --add-config", ",".join(f"listener.name.l{i}.ssl.key.password=secret-value" for i in range(25))).require()
    logs(r"INFO  5 more config changes in the last [0-9]+ s, most recently for broker 1\.")
    check.equal("the others have a line each", count(r"Set the config listener.*=\[hidden\] for broker 1", node.words()), 20)
