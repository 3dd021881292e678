"""kafka_tools.py: Apache Kafka's tools in one JVM, its server as a Node, and comparisons with rookery."""
import os
import re
import shlex
import subprocess
import tempfile
from pathlib import Path

from cluster import CLUSTER, INTEROP, KAFKA, ROOKERY
from command import Result, rookery, tool
from node import Node
from waiting import until

CLASSES = {"cluster": "ClusterTool", "configs": "ConfigCommand", "acls": "AclCommand", "topics": "TopicCommand", "features": "FeatureCommand",
           "delegation-tokens": "DelegationTokenCommand", "dump-log": "DumpLogSegments", "get-offsets": "GetOffsetShell",
           "consumer-groups": "consumer.group.ConsumerGroupCommand", "share-groups": "consumer.group.ShareGroupCommand",
           "streams-groups": "streams.StreamsGroupCommand", "reassign-partitions": "reassign.ReassignPartitionsCommand"}


class ToolResult(Result):
    def __init__(self, status, out, err):
        self.status, self.out, self.err, self.text = status, out, err, out + err


class KafkaTools:
    """Call it like command.rookery. All tools run in one JVM, whose start takes seconds. They have no standard input."""

    def __init__(self):
        self.folder, self.jvm = Path(tempfile.mkdtemp(prefix="jvm.", dir=os.getcwd())), None

    def __call__(self, line, *more):
        if not self.jvm or self.jvm.poll() is not None:  # some tools end the JVM
            with open(self.folder / "log", "a") as log:
                self.jvm = subprocess.Popen([KAFKA, f"{INTEROP}/kafka/Tools.java"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        name, *argv = *shlex.split(line), *more
        main = CLASSES.get(name, name.title().replace("-", "") + "Command")
        print(self.folder / "tool", "org.apache.kafka.tools." + main, *argv, sep="\t", file=self.jvm.stdin, flush=True)
        status = int(self.jvm.stdout.readline() or self.jvm.wait())
        return ToolResult(status, *((self.folder / f"tool.{end}").read_text("utf-8") for end in ("out", "err")))


class KafkaNode(Node):
    """Apache Kafka with the configuration of a Node."""

    def __init__(self, folder, port, extra=""):
        super().__init__(ROOKERY, folder, port, extra)

    def format(self, *how):
        got = Result(KAFKA, "kafka-storage", "format", "--standalone", "-t", CLUSTER, "-c", self.properties, *how)
        return got.status, got.text

    def start(self, seconds=300):
        self.log_at = os.path.getsize(self.log)
        with open(self.log, "a") as log:
            self.server = subprocess.Popen([KAFKA, "kafka-server-start", self.properties], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return until(lambda: not self.runs() or tool(self, "topics --list").status == 0, seconds, pause=0.5) and self.runs()


def compare_lines(check, kafka_tools, node, name, file, listing):
    """Runs each line of the file with Kafka's tool and then with rookery's. In between, the arguments listing must print nothing."""
    def outcome(run, line):
        """Leaves out stack traces, and the order of Kafka's hash tables."""
        got = run(f"{name} --bootstrap-server {node.bootstrap()} {line}")
        lines = [re.sub(r"^ \t", "\t", x) for x in got.out.splitlines() if not re.match(r"\t+(at |\.\.\. )|java\.|joptsimple\.|Caused by: |$", x)]
        return got.status, sorted(lines), sorted(re.findall(r"[^ ,\[\]]+", got.err.lstrip("\n").partition("\n")[0]))

    lines = Path(file).read_text("utf-8").splitlines()
    theirs = [outcome(kafka_tools, line) for line in lines]
    check.equal("the commands remove all that they create", tool(node, f"{name} {listing}").require().out.strip(), "")
    for line, wanted in zip(lines, theirs):
        check.equal(line, outcome(rookery, line), wanted)
