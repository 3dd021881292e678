"""Producers and consumers say that a broker does not respond, and SIGTERM ends them."""
import os
import signal
import subprocess
from pathlib import Path

from command import background, count, tool
from waiting import until

PRODUCERS = {"idle": ("console-producer", 143), "sync": ("console-producer --sync", 143),  # with the status after SIGTERM
             "perf": ("producer-perf-test --num-records 1000000 --record-size 10 --throughput 10", 1),
             "verifiable": ("verifiable-producer --throughput 10", 143)}


def test_sigterm(start_node, check):
    def start(topic, line):
        with open(f"{topic}.out", "w") as out:
            return background(f"{topic}.err", f"{line} -b {node.bootstrap()} --topic {topic}", stdin=subprocess.PIPE, stdout=out, bufsize=0)

    def has_records(topic):
        return until(lambda: count(":[1-9][0-9]*$", tool(node, "get-offsets --topic", topic).out), 60, pause=0.2)

    def says(topic, pattern):
        check(f"{topic} says: {pattern}", until(lambda: count(pattern, Path(f"{topic}.err").read_text()), 60))

    def ends(topic, process, status):
        code = process.wait(60)
        check.equal(f"{topic} ends after SIGTERM", code if code >= 0 else 128 - code, status)

    def enter(line):
        for topic in "idle", "sync":
            producers[topic].stdin.write(line)

    node = start_node("offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")
    healthy = start("healthy", "console-producer")
    healthy.stdin.write(b"whole\npart")
    assert has_records("healthy")
    healthy.terminate()
    ends("healthy", healthy, 0)
    check.equal("an incomplete line is not sent", tool(node, "get-offsets --topic healthy").out, "healthy:0:1\n")

    consumer = start("healthy", "console-consumer --group g --from-beginning")
    producers = {topic: start(topic, line) for topic, (line, _) in PRODUCERS.items()}
    enter(b"first\n")
    assert all(map(has_records, producers)) and until(lambda: "whole" in Path("healthy.out").read_text())

    node.server.send_signal(signal.SIGSTOP)
    os.waitpid(node.server.pid, os.WUNTRACED)
    enter(b"second\n")
    consumer.terminate()
    for topic, process in producers.items():
        says(topic, "no record was acknowledged for")
        process.terminate()
    for topic, (_, status) in PRODUCERS.items():
        says(topic, "which may be lost: [1-9]")
        ends(topic, producers[topic], status)
    check("a group's consumer ends after SIGTERM", until(lambda: consumer.poll() is not None, 60))
