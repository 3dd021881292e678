"""Apache Kafka reads the log files that rookery's storage layer wrote, and the reverse, also after kill -9.

logtool.c writes plain, compressed, idempotent, committed and aborted records into a directory that Kafka has formatted.
"""
import re
import subprocess
from pathlib import Path

from build_tree import built
from cluster import KAFKA
from command import Result, count
from waiting import until

COMPLAINT = r"(?im)^.*(?:mismatch|not.*found|out of order|invalid: *true|isvalid: false|exception|error).*"


def check_files(check, kafka_tools, folder, written):
    def dump(what, options, *suffixes):
        got = kafka_tools(f"dump-log {options} --files", ",".join(str(file) for x in suffixes for file in sorted(folder.glob("*." + x))))
        logged = (kafka_tools.folder / "log").read_text()
        check.equal(what, (got.status, re.findall(COMPLAINT, got.text + logged)), (0, []))
        return got.text

    check("several segments were written", len(list(folder.glob("*.log"))) > 2)
    batches = dump("Kafka's dump tool accepts our batches", "--deep-iteration --print-data-log", "log")
    check.equal("it counts our records", count(" payload: value-", batches), len(written))
    dump("our indexes pass its sanity check", "--index-sanity-check", "index", "timeindex")
    dump("our indexes match our batches", "--verify-index-only", "index", "timeindex")
    dump("our index entries all name batches", "", "index", "timeindex")
    aborted = dump("it reads our aborted transactions", "", "txnindex")
    check.equal("it lists them", count("producerId: 1002", aborted), sum(x[0] == "A" for x in written) / 8)
    producers = dump("it reads our producer snapshots", "", "snapshot")
    check("it finds both producers there", "producerId: 1001" in producers and "producerId: 1002" in producers)


def test_both_writers(start_kafka_node, kafka_tools, connect, check):
    def client(role, topic, *options):
        return [KAFKA, "kafka-console-" + role, "--bootstrap-server", node.bootstrap(), "--topic", topic, *options]

    def produce(topic, lines, *options):
        Result(*client("producer", topic, *options), input="\n".join(lines) + "\n").require()

    def serves(what, topic, isolation, wanted):
        got = Result(*client("consumer", topic, "--partition", 0, "--offset", "earliest", "--isolation-level", isolation,
                             "--max-messages", len(wanted), "--timeout-ms", 20000))
        check.equal(what, got.out.splitlines(), wanted)

    def logtool(action, topic, *more):
        return Result(program, action, node.data, topic, 0, *more).require()

    program, node = built("tests/interop/wire/logtool"), start_kafka_node("offsets.topic.num.partitions=1")
    for topic in "ours", "theirs":
        assert connect(node).create(topic, configs=[("segment.bytes", "1048576")]) == 0
    theirs, added = [f"their-record-{i}" for i in range(20000)], [f"added-{i}" for i in range(1000)]
    produce("theirs", theirs, "--compression-codec", "lz4")
    node.stop()

    filled = logtool("fill", "ours", 400)
    written = filled.out.splitlines()
    ours = [x[2:] for x in written]
    check.equal("Kafka's clean stop is recognized", filled.err, "logtool: clean stop\n")
    check.equal("Kafka's records are read after a clean stop", logtool("dump", "theirs").out.splitlines(), theirs)
    logtool("state", "theirs")
    check_files(check, kafka_tools, Path(node.data, "ours-0"), written)

    assert node.start(), node.words()
    serves("Kafka serves our records", "ours", "read_uncommitted", ours)
    serves("it serves only the committed ones on request", "ours", "read_committed", [x[2:] for x in written if x[0] == "C"])
    produce("ours", added)
    check.equal("it finds nothing to repair", [x for x in re.findall(r".*ours-0.*(?:Recover|corrupt|rebuild|truncat).*", node.words())
                                               if not re.search("unflushed 0 ms|no longer", x)], [])
    numbers = subprocess.Popen(["seq", "-f", "streamed-%.0f", "0", "9000000"], stdout=subprocess.PIPE)
    producer = subprocess.Popen(client("producer", "theirs"), stdin=numbers.stdout, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    assert until(lambda: connect(node).end("theirs") > 200000, pause=0.2)
    node.kill()
    producer.kill()

    got = logtool("dump", "ours")
    check.equal("kill -9 is recognized", re.findall(r"(?m)^logtool: .*stop", got.err), ["logtool: unclean stop"])
    check.equal("the records that Kafka added to our log are read", got.out.splitlines(), ours + added)
    Path(node.data, ".kafka_cleanshutdown").unlink(missing_ok=True)
    recovered = logtool("dump", "theirs").out.splitlines()
    check.equal("so are those that it was writing", recovered, theirs + [f"streamed-{i}" for i in range(max(len(recovered), 200000) - len(theirs))])
    assert node.start(), node.words()
    serves("Kafka continues with the recovered log", "theirs", "read_uncommitted", recovered)
