"""The consumer commands neither skip nor repeat records at a damaged batch, after a failed write, or when they stop early."""
import fcntl
import json
import signal
import struct
import subprocess
import termios
import time
from pathlib import Path

import pytest

from command import background, tool
from proxy import Proxy
from raw import batch as raw_batch
from waiting import until

BATCHES = [[f"record-{batch}-{n:03}" for n in range(100)] for batch in range(3)]
QUICK_GROUPS = ("offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")


@pytest.fixture
def node(start_node):
    node = start_node(*QUICK_GROUPS)
    tool(node, "topics --create --topic t").require()
    return node


def committed_offset(node, group):
    header, row = tool(node, "consumer-groups --describe --group", group).rows()[-2:]
    offset = row[header.index("CURRENT-OFFSET")]
    return -1 if offset == "-" else int(offset)


def unread(pipe):
    return struct.unpack("i", fcntl.ioctl(pipe, termios.FIONREAD, bytes(4)))[0]


def has_stopped_filling(pipe):
    before = unread(pipe)
    time.sleep(0.5)
    return 0 < before == unread(pipe)


def second_batch(node):
    data = next(Path(node.data).glob("t-0/*.log")).read_bytes()
    starts = [0]
    while starts[-1] < len(data):
        starts.append(starts[-1] + 12 + int.from_bytes(data[starts[-1] + 8:starts[-1] + 12], "big"))
    assert len(starts) == len(BATCHES) + 1, starts
    return data[starts[1]:starts[2]]


@pytest.mark.parametrize("codec", ["none", "gzip"])
def test_damaged_batch(start_node, port, check, codec):
    """A proxy damages the batch, because the broker does not serve one that is damaged on its disk."""
    def respond(frame, _):
        return frame.replace(intact, intact[:-8] + b"X" * 8) if intact else frame  # with gzip, that is its own checksum

    def stops(what, result, status):
        check(f"{what} names the partition and the next step", result.has(status, "cannot read a batch of t-0", "Damaged records"),
              f"status {result.status}, {result.err[:300]}")

    intact = None
    Proxy(("127.0.0.1", port + 2), ("127.0.0.1", port), respond)
    node = start_node(*QUICK_GROUPS, f"advertised.listeners=PLAINTEXT://127.0.0.1:{port + 2}")
    tool(node, "topics --create --topic t").require()
    for batch in BATCHES:
        tool(node, f"console-producer --topic t --compression-codec {codec} --command-property linger.ms=60000",
             input="\n".join(batch) + "\n").require()
    intact = second_batch(node)

    ways = ["--partition 0", "--group g"] + ["--command-property check.crcs=false"] * (codec != "none")
    for way in ways:
        result = tool(node, f"console-consumer --topic t --from-beginning --max-messages 1000 --timeout-ms 60000 {way}")
        stops(f"console-consumer {way}", result, 1)
        check.equal("it prints each earlier record once", result.out.split(), BATCHES[0])
    check.equal("the group resumes at the damaged batch", committed_offset(node, "g"), 100)

    result = tool(node, "verifiable-consumer --topic t --group-id v --max-messages 1000")
    stops("verifiable-consumer", result, 1)
    check.equal("it counts each earlier record once", sum(json.loads(line).get("count", 0) for line in result.out.splitlines()), 100)

    stops("consumer-perf-test", tool(node, "consumer-perf-test --topic t --num-records 300"), 1)

    result = tool(node, "console-consumer --topic t --partition 0 --offset 200 --max-messages 100")
    check.equal("the later records can be read", result.out.split(), BATCHES[2])


def test_prefetched_markers(node, check):
    """The first fetch returns all records and transaction markers, so most are still queued when the consumer stops."""
    for number in range(3):
        tool(node, f"producer-perf-test --topic t --num-records 100 --record-size 10 --throughput -1 --transactional-id p{number}").require()
    for group, line in {"console": "console-consumer --from-beginning --max-messages 10 --group",
                        "perf": "consumer-perf-test --num-records 10 --group",
                        "verifiable": "verifiable-consumer --max-messages 10 --enable-autocommit --group-id"}.items():
        tool(node, line, group, "--topic", "t").require()
        check.equal(f"the {group} consumer commits only what it has read", committed_offset(node, group), 10)

    with open("out", "w") as out:
        consumer = background("consumer.err", f"console-consumer -b {node.bootstrap()} --topic t --group console "
                              "--command-property auto.commit.interval.ms=100", stdout=out)
    check("an idle consumer commits the last marker", until(lambda: committed_offset(node, "console") == 303))
    consumer.terminate()
    check.equal("it has written the other records", (consumer.wait(60), len(Path("out").read_text().split())), (0, 290))


def test_failed_output(node, check):
    def consume(options, stdout):
        return background("consumer.err", f"console-consumer -b {node.bootstrap()} --topic t --from-beginning {options}", stdout=stdout)

    tool(node, "console-producer --topic t", input="".join(f"{n:099}\n" for n in range(20000))).require()
    for options in "", "--group full":
        with open("/dev/full", "w") as full:
            check.equal(f"a full disk is an error {options}", consume(options, full).wait(60), 1)
        check("it names the cause", "cannot write to standard output: No space left" in Path("consumer.err").read_text())
    check.equal("the group resumes at the first record", committed_offset(node, "full"), 0)
    for line in "verifiable-consumer --group-id full", "verifiable-share-consumer --group-id shared --offset-reset-strategy earliest":
        with open("/dev/full", "w") as full:
            check.equal(f"{line} fails too", background("consumer.err", f"{line} -b {node.bootstrap()} --topic t", stdout=full).wait(60), 1)
    check.equal("and commits nothing", committed_offset(node, "full"), 0)
    check.equal("or acknowledges nothing", tool(node, "console-share-consumer --topic t --group shared --max-messages 1").out, f"{0:099}\n")

    consumer = consume("--group blocked", subprocess.PIPE)
    assert until(lambda: has_stopped_filling(consumer.stdout), 60)
    consumer.terminate()
    check.equal("a signal ends a blocked write", consumer.wait(60), 0)
    check.equal("the group resumes after the last record in the pipe", committed_offset(node, "blocked"), consumer.stdout.read().count(b"\n"))

    consumer = consume("--group closed", subprocess.PIPE)
    assert until(lambda: has_stopped_filling(consumer.stdout), 60)
    written = unread(consumer.stdout) // 100
    consumer.stdout.close()
    check.equal("a closed pipe ends a blocked write", consumer.wait(60), 0)
    check.equal("the group resumes after the last record in the pipe", committed_offset(node, "closed"), written)

    consumer = consume("--group killed --command-property auto.commit.interval.ms=10", subprocess.PIPE)
    assert until(lambda: has_stopped_filling(consumer.stdout), 60)
    consumer.kill()
    consumer.wait()
    written = consumer.stdout.read().count(b"\n")
    check("an automatic commit omits a record that is being written", 0 < committed_offset(node, "killed") <= written)


def test_rebalance_during_a_write(node, check):
    def consume(name, stdout):
        return background(name + ".err", f"console-consumer -b {node.bootstrap()} --topic t --from-beginning --group g --command-property "
                          "heartbeat.interval.ms=100 --command-property auto.commit.interval.ms=100", stdout=stdout)

    records = [f"{n:099}" for n in range(2000)]
    tool(node, "console-producer --topic t", input="\n".join(records) + "\n").require()
    first = consume("first", subprocess.PIPE)
    assert until(lambda: has_stopped_filling(first.stdout), 60)
    with open("first.out", "w") as first_out, open("second.out", "w") as second_out:
        second = consume("second", second_out)
        assert until(lambda: "PreparingRebalance" in tool(node, "consumer-groups --describe --state --group g").out)
        time.sleep(0.5)  # for a heartbeat
        reader = subprocess.Popen(["cat"], stdin=first.stdout, stdout=first_out)
    assert until(lambda: committed_offset(node, "g") == len(records), 60)
    for process in first, second:
        process.terminate()
        assert process.wait(60) == 0
    reader.wait(60)
    check("each record is written once", sorted((Path("first.out").read_text() + Path("second.out").read_text()).split()) == records)


def group_offsets(node, group):
    rows = tool(node, "consumer-groups --describe --group", group).rows()
    return {int(row[2]): row[3] for row in rows if row[:1] == [group]}


@pytest.mark.parametrize("first_run", [
    "console-consumer --max-messages 10 --group g",
    "console-consumer --max-messages 10 --group g --command-property partition.assignment.strategy=cooperative-sticky "
    "--command-property session.timeout.ms=6000",
    "consumer-perf-test --from-latest --num-records 10 --timeout 60000 --group g",
    "verifiable-consumer --reset-policy latest --max-messages 10 --group-id g"])
def test_idle_partition(node, connect, check, first_run):
    def has_ended():
        assert client.produce("two", raw_batch([b"busy"] * 10), 0)[0] == 0
        return consumer.poll() is not None

    client = connect(node)
    assert client.create("two", 2) == 0 and client.wait_leader("two", 2)
    assert client.produce("two", raw_batch([b"before"] * 3), 1)[0] == 0
    with open("out", "w") as out:
        consumer = background("consumer.err", f"{first_run} -b {node.bootstrap()} --topic two", stdout=out)
    check("the group commits where it starts", until(lambda: group_offsets(node, "g") == {0: "0", 1: "3"}, 30))
    assert until(has_ended, 60) and consumer.wait() == 0
    assert until(lambda: "Empty" in tool(node, "consumer-groups --describe --state --group g").out, 60)
    assert client.produce("two", raw_batch([b"idle"] * 10), 1)[0] == 0
    left = client.end("two", 0) - int(group_offsets(node, "g")[0])
    printed = tool(node, f"console-consumer --topic two --group g --max-messages {left + 10} --timeout-ms 30000").out.split()
    check.equal("the next run has the idle partition's records", sorted(printed), ["busy"] * left + ["idle"] * 10)


def test_unread_partition(node, connect, check):
    client = connect(node)
    assert client.create("two", 2) == 0 and client.wait_leader("two", 2)
    for partition in 0, 1:
        assert client.produce("two", raw_batch([b"%d-%d" % (partition, n) for n in range(10)]), partition)[0] == 0
    first = tool(node, "console-consumer --topic two --group g --from-beginning --max-messages 1").out
    second = tool(node, "console-consumer --topic two --group g --max-messages 19 --timeout-ms 30000").out
    check.equal("a run without --from-beginning continues all partitions", len(set((first + second).split())), 20)


@pytest.mark.parametrize("options", ["", "--group g"])
def test_late_topic(node, connect, check, options):
    with open("out", "w") as out:
        consumer = background("consumer.err", f"console-consumer -b {node.bootstrap()} --topic late --max-messages 1 --timeout-ms 30000 {options}",
                              stdout=out)
    assert until(lambda: "waiting for it" in Path("consumer.err").read_text(), 60)
    consumer.send_signal(signal.SIGSTOP)
    client = connect(node)
    assert client.create("late") == 0 and client.wait_leader("late") and client.produce("late", raw_batch([b"first"]))[0] == 0
    consumer.send_signal(signal.SIGCONT)
    check.equal("the awaited topic is read from its beginning", (consumer.wait(60), Path("out").read_text()), (0, "first\n"))


def test_no_reset(node, check):
    result = tool(node, "console-consumer --topic t --group g --timeout-ms 30000 --command-property auto.offset.reset=none")
    check.equal("without a committed offset, the policy none fails", (result.status, "TimeoutException" in result.err), (1, False))


def test_undecodable_record(node, connect, check):
    assert connect(node).produce("t", raw_batch([struct.pack(">f", 16777216), b"odd", struct.pack(">f", 0.1)]))[0] == 0
    line = "console-consumer --topic t --group g --from-beginning --value-deserializer FloatDeserializer --formatter-property print.offset=true"
    result = tool(node, line, "--max-messages", "3")
    check.equal("it stops before the record", (result.status, result.out), (1, "Offset:0\t16777216\n"))
    check("and does not count it", "Processed a total of 1 messages" in result.err)
    check.equal("the group resumes at it", committed_offset(node, "g"), 1)
    result = tool(node, line, "--max-messages", "2", "--skip-message-on-error")
    check.equal("a skipped record leaves no output", (result.status, result.out), (0, "Offset:2\t0.1\n"))
