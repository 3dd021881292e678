"""The worker with file connectors: restarts, errors, access control, and a group of workers."""
import base64
import json
import os
import signal
import subprocess
import sys

import pytest

from cluster import ROOKERY
from connect_lib import FILE_SINK, FILE_SOURCE, POSTGRES_SOURCE, QUICK_GROUPS, STRING, Worker, read_topic
from waiting import until

STRINGS = {"key.converter": STRING, "value.converter": STRING}
QUICK = {"session.timeout.ms": 4000, "heartbeat.interval.ms": 300}
PROVIDER = {"config.providers": "file", "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider"}
# A subprocess sink that writes the values to NAME.out. The config key "fault" makes it misbehave.
PROGRAM = """
import json, sys
config = json.loads(input())["config"]
fault = config.get("fault")
if fault == "exit":
    sys.exit("chatter\\n" * 20000 + "goodbye")
if fault == "print":
    print(config["line"], flush=True)
with open(config["name"] + ".out", "a") as out:
    for message in map(json.loads, sys.stdin):
        if message["type"] == "record":
            print(message["value"], file=out, flush=True)
        elif fault != "hang":
            print('{"type": "flushed"}', flush=True)
"""


def lines(path):
    return open(path).read().splitlines() if os.path.exists(path) else []


def append(path, text):
    with open(path, "a") as f:
        f.write(text)


def values(broker, topic):
    return [r.value.decode() for r in read_topic(broker, topic)]


def produce(broker, topic, records, *options):
    subprocess.run(["kcat", "-b", broker, "-P", "-t", topic, *options], input="\n".join(records) + "\n", text=True, check=True)


def file_source(name):
    return {"connector.class": FILE_SOURCE, "file": name, "topic": name}


def postgres_source(port):
    return {"connector.class": POSTGRES_SOURCE, "database.hostname": "127.0.0.1", "database.port": port, "database.user": "u",
            "database.dbname": "d", "topic.prefix": "p"}


def connector_status(worker, name):
    return worker.call("GET", f"/connectors/{name}/status")[1]["connector"]


def install_program():
    """Returns the worker's configs for the connector class Program."""
    os.mkdir("plugins")
    append("plugins/program.py", PROGRAM)
    append("plugins/program.connector", f"class=Program\ntype=sink\ncommand={sys.executable} program.py\n")
    return {"plugin.path": "plugins"}


def start_broker(start_node, port, *configs):
    start_node(*QUICK_GROUPS, *configs)
    return f"127.0.0.1:{port}"


def test_standalone(start_node, port, check):
    start_node(*QUICK_GROUPS)
    broker = f"127.0.0.1:{port}"
    append("in", "\ufeffone\r\ntwö\nincomplete")
    append("source.properties", f"name=in\nconnector.class={FILE_SOURCE}\nfile=in\ntopic=lines\n")
    append("sink.json", '{"name": "out", "config": {"connector.class": "FileStreamSink", "file": "out", "topics": "lines"}}')
    worker = Worker(broker, port + 2, None, configs=STRINGS).start("source.properties", "sink.json")
    check("complete lines are copied", until(lambda: lines("out") == ["one", "twö"]), lines("out"))
    check.equal("it stops cleanly", worker.stop(), 0)
    append("in", " line\n")
    worker.start("source.properties", "sink.json")
    assert until(lambda: "incomplete line" in lines("out"))
    check.equal("a restart repeats nothing", lines("out"), ["one", "twö", "incomplete line"])
    check.equal("offsets need a stopped connector", worker.call("DELETE", "/connectors/in/offsets")[0], 400)
    assert worker.call("PUT", "/connectors/in/stop")[0] == 204
    check.equal("offsets are reset", (worker.call("DELETE", "/connectors/in/offsets")[0], worker.offsets("in")), (200, []))
    assert worker.call("PUT", "/connectors/in/resume")[0] == 202
    check("the file is read again", until(lambda: len(lines("out")) == 6), lines("out"))
    linted = subprocess.run(["promtool", "check", "metrics"], input=worker.call("GET", "/metrics")[1], text=True, capture_output=True)
    check.equal("Prometheus accepts the metrics", linted.stderr + linted.stdout, "")


def test_errors(start_node, port, check):
    start_node(*QUICK_GROUPS)
    broker = f"127.0.0.1:{port}"
    worker = Worker(broker, port + 2, configs={"value.converter.schemas.enable": "false"}).start()
    subprocess.run(["kcat", "-b", broker, "-P", "-t", "json"], input=b'{"a":1}\nbroken\n{"a":2}\n', check=True)
    sink = {"connector.class": FILE_SINK, "file": "out", "topics": "json"}
    worker.create("out", sink)
    check("a bad record fails the task", "offset 1 of json-0" in worker.await_state("out", "FAILED")[0]["trace"])
    worker.create("out", sink | {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead",
                                 "errors.deadletterqueue.topic.replication.factor": 1})
    check("with tolerance it is skipped", until(lambda: lines("out") == ["{a=1}", "{a=2}"]), lines("out"))
    check("and is a dead letter", until(lambda: values(broker, "dead") == ["broken"]))


def test_access(start_node, port, check):
    start_node(*QUICK_GROUPS)
    os.mkdir("allowed")
    append("secret", "key=hunter2\n")
    os.symlink("../secret", "allowed/link")
    append("passwords", "admin: pass\n")
    worker = Worker(f"127.0.0.1:{port}", port + 2, None, configs={
        "rookery.allowed.paths": os.path.abspath("allowed"), "config.providers": "file",
        "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider"}).start()
    source = {"connector.class": FILE_SOURCE, "file": "allowed/in", "topic": "t"}
    for what, change in {"a file outside the allowed paths": {"file": "secret"}, "a link out of them": {"file": "allowed/link"},
                         "a provider's file outside them": {"topic": "${file:secret:key}"},
                         "a Kerberos principal": {"producer.override.sasl.jaas.config": 'A required "princi\\pal"="x";'},
                         "a key of librdkafka": {"producer.override.plugin.library.paths": "x"}}.items():
        check.equal(f"{what} is refused", worker.call("PUT", "/connectors/c/config", source | change)[0], 400)
    check.equal("a web page is refused", worker.call("GET", "/connectors", headers={"Origin": "http://example.test"})[0], 403)
    check.equal("a foreign host name is refused", worker.call("GET", "/connectors", headers={"Host": "example.test"})[0], 403)
    worker.stop()
    worker.configs["rookery.rest.password.file"] = "passwords"
    worker.start(wait=False)
    assert until(lambda: worker.output().count("is ready") == 2)
    for login, status in ("admin:pass", 200), ("admin:wrong", 401), ("nobody:", 401):
        header = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}
        check.equal(f"{login} gets {status}", worker.call("GET", "/connectors", headers=header)[0], status)


def test_group(start_node, port, check):
    start_node(*QUICK_GROUPS)
    broker, names = f"127.0.0.1:{port}", ["a", "b"]
    workers = [Worker(broker, port + 2 + i, configs=STRINGS | QUICK | {"exactly.once.source.support": "enabled"}) for i in range(2)]

    def owners(worker):
        return sorted(t["worker_id"] for name in names for t in worker.tasks(name) if t["state"] == "RUNNING")

    def write_and_await(count):
        for name in names:
            append(name, f"{count}\n")
        return until(lambda: all(values(broker, name) == [str(n + 1) for n in range(count)] for name in names))

    ids = [f"127.0.0.1:{w.port}" for w in workers]
    workers[0].start()
    for name in names:
        workers[0].create(name, {"connector.class": FILE_SOURCE, "file": name, "topic": name})
    assert write_and_await(1)
    workers[1].start()
    check("a new worker gets one of two tasks", until(lambda: owners(workers[1]) == ids), owners(workers[1]))
    assert write_and_await(2)
    workers[0].process.send_signal(signal.SIGSTOP)
    check("a frozen worker loses its task", until(lambda: owners(workers[1]) == ids[1:] * 2), owners(workers[1]))
    assert write_and_await(3)
    workers[0].process.send_signal(signal.SIGCONT)
    assert until(lambda: owners(workers[1]) == ids)
    check("it repeats nothing when it returns", write_and_await(4))
    workers[1].kill()
    check("a killed worker's task moves", write_and_await(5))


def array_of(items, payload):
    return json.dumps({"schema": {"type": "array", "items": items}, "payload": payload}, separators=(",", ":"))


@pytest.mark.parametrize("use_defaults", ["true", "false"])
def test_expansion(start_node, port, check, use_defaults):
    broker = start_broker(start_node, port)
    nested = text = {"type": "string", "optional": True, "default": "x"}
    for _ in range(40):
        nested = {"type": "array", "optional": True, "items": nested, "default": [None, None]}
    struct = {"type": "struct", "fields": [{"field": "f" * 40000, "type": "int8", "optional": True}]}
    produce(broker, "t", [array_of(nested, [None]), array_of(text | {"default": "x" * 400000}, [None] * 100000),
                          array_of(struct, [{}] * 100000), array_of(text, ["good"])])
    worker = Worker(broker, port + 2, None, configs={"value.converter.replace.null.with.default": use_defaults}).start()
    worker.create("out", {"connector.class": FILE_SINK, "file": "out", "topics": "t", "errors.tolerance": "all", "errors.log.enable": True})
    assert until(lambda: lines("out"))
    check.equal("records that expand too much are skipped", (lines("out"), worker.output().count("more than 64 MiB")), (["[good]"], 3))


def test_large_records(start_node, port, check):
    broker = start_broker(start_node, port, "message.max.bytes=104000000")
    produce(broker, "t", [array_of({"type": "string", "default": "x" * 1000}, [None] * 4000)] * 50)
    worker = Worker(broker, port + 2, None, configs=install_program()).start()
    worker.create("out", {"connector.class": "Program", "topics": "t"})

    def has_committed(count):
        return until(lambda: [o["offset"]["kafka_offset"] for o in worker.offsets("out")] == [count])

    assert has_committed(50)
    check("a batch of records that expand to 200 MB is split", worker.peak_mib() < 150, worker.peak_mib())
    append("large", array_of({"type": "string"}, ["x" * 100_000_000]))
    subprocess.run(["kcat", "-b", broker, "-P", "-t", "t", "-X", "message.max.bytes=104000000", "large"], check=True)
    check("a value of 100 MB passes", has_committed(51), worker.tasks("out"))


def test_subprocess_sink(start_node, port, check):
    broker = start_broker(start_node, port)
    worker = Worker(broker, port + 2, None, configs=STRINGS | install_program()).start()
    produce(broker, "t", ["one", "two"])
    worker.create("good", {"connector.class": "Program", "topics": "t"})
    assert until(lambda: [o["offset"] for o in worker.offsets("good")] == [{"kafka_offset": 2}])
    check.equal("the program has the committed records", lines("plugins/good.out"), ["one", "two"])
    for name, config, reason in (("exit", {"fault": "exit"}, "status 1. Its last message was: goodbye"),
                                 ("garbage", {"fault": "print", "line": "garbage"}, "invalid line"),
                                 ("flushed", {"fault": "print", "line": '{"type": "flushed"}'}, "without a flush request")):
        worker.create(name, {"connector.class": "Program", "topics": "empty"} | config)
        trace = worker.await_state(name, "FAILED")[0]["trace"]
        check(f"an idle program fails its task: {name}", reason in trace, trace)


def test_unsupported(start_node, port, check):
    broker = start_broker(start_node, port)
    worker = Worker(broker, port + 2).start()
    worker.stop()
    sink = {"connector.class": FILE_SINK, "file": "out", "topics": "t"}
    unsupported = {"java": ("connector.class", "com.example.Source"), "acks": ("producer.override.acks", "most"),
                   "assignor": ("consumer.override.partition.assignment.strategy", "org.apache.kafka.clients.consumer.StickyAssignor"),
                   "reset": ("consumer.override.auto.offset.reset", "by_duration:PT1H"),
                   "login": ("consumer.override.sasl.login.class", "com.example.Login")}
    produce(broker, "connect-config", [f"connector-{name}|" + json.dumps({"properties": sink | {"name": name, key: value}})
                                       for name, (key, value) in unsupported.items()], "-K|")
    produce(broker, "connect-offset", ['["java",{"p":1}]|{"n":7}'], "-K|")
    before = [read_topic(broker, topic) for topic in ("connect-config", "connect-offset")]
    append("down.json", json.dumps(postgres_source(port + 9) | {"name": "down"}))
    own = {"producer.sasl.mechanism": "AWS_MSK_IAM", "ssl.engine.factory.class": "com.example.Engine",
           "connector.client.config.override.policy": "com.example.Policy"}
    done = subprocess.run(Worker(broker, port + 3, configs=own).command("--check", "down.json"), capture_output=True, text=True)
    check.equal("the check fails", done.returncode, 1)
    expected = [*own.values(), *(value for _, value in unsupported.values()), "down.json: Error while validating", "0 of 6"]
    check.equal("it lists every problem", [text for text in expected if text not in done.stdout], [])
    worker.start()
    for name, (_, value) in unsupported.items():
        assert until(lambda name=name: connector_status(worker, name)["state"] == "FAILED")
        check(f"{name} fails with the reason", value in connector_status(worker, name)["trace"])
    worker.stop()
    check.equal("the records are unchanged", [read_topic(broker, topic) for topic in ("connect-config", "connect-offset")], before)
    check("a normal start does not probe", worker.start("down.json").await_state("down"))


def test_topics(start_node, port, check):
    broker = start_broker(start_node, port, "auto.create.topics.enable=false")
    worker = Worker(broker, port + 2, configs=STRINGS).start()
    creation = {f"topic.creation.{key}": value for key, value in {
        "default.partitions": 2, "default.replication.factor": 1, "groups": "wide", "wide.include": "in-.*", "wide.exclude": "in-b",
        "wide.partitions": 3, "wide.retention.ms": 123456789}.items()}
    for name, partitions in ("in-a", 3), ("in-b", 2), ("not-in-c", 2):
        append(name, name + "\n")
        worker.create(name, file_source(name) | creation | {"offsets.storage.topic": "own-offsets"})
        assert until(lambda name=name: worker.offsets(name))
        text = subprocess.check_output([ROOKERY, "topics", "--bootstrap-server", broker, "--describe", "--topic", name], text=True)
        check(f"{name} has its group's settings", f"PartitionCount: {partitions}" in text and ("123456789" in text) == (name == "in-a"))
    check.equal("offsets.storage.topic has the offsets", len({r.key for r in read_topic(broker, "own-offsets")}), 3)
    worker.create("out", {"connector.class": FILE_SINK, "file": "out", "topics.regex": r"in-\w", "tasks.max": 2})
    worker.await_state("out", count=2)
    members = [ROOKERY, "consumer-groups", "--bootstrap-server", broker, "--describe", "--group", "connect-out"]
    check("both tasks get partitions", until(lambda: all(
        f"consumer-out-{task}" in subprocess.run(members, capture_output=True, text=True).stdout for task in range(2))))
    check("they read the matching topics", until(lambda: set(lines("out")) == {"in-a", "in-b"}), lines("out"))
    worker.stop()
    append("in-a", "more\n")
    worker.start()
    assert until(lambda: "more" in lines("out"))
    check.equal("a source resumes from its own offset topic", sorted(values(broker, "in-a")), ["in-a", "more"])


def test_keyless_records_spread(start_node, port, check):
    broker = start_broker(start_node, port, "num.partitions=4")
    Worker(broker, port + 2, None, configs=STRINGS).start().create("a", file_source("a"))
    check("they reach several partitions", until(lambda: append("a", "line\n") or len({r.partition for r in read_topic(broker, "a")}) > 1))
