"""The worker with file connectors: restarts, errors, access control, and a group of workers."""
import base64
import os
import signal
import subprocess

from connect_lib import FILE_SINK, FILE_SOURCE, QUICK_GROUPS, STRING, Worker, read_topic
from waiting import until

STRINGS = {"key.converter": STRING, "value.converter": STRING}
QUICK = {"session.timeout.ms": 4000, "heartbeat.interval.ms": 300}


def lines(path):
    return open(path).read().splitlines() if os.path.exists(path) else []


def append(path, text):
    with open(path, "a") as f:
        f.write(text)


def values(broker, topic):
    return [r.value.decode() for r in read_topic(broker, topic)]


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
