"""No secret reaches a log, an error, a trace or a dead letter. Each secret here contains MARK."""
import json
import os
import subprocess

import pytest

from connect_lib import CONFLUENT_SINK, FILE_SINK, QUICK_GROUPS, Worker, read_topic
from waiting import until

MARK = "hunter"
JAAS = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="hunter-jaas";'
ECHO = """import json, sys
config = json.loads(sys.stdin.readline())["config"]
print(json.dumps(config), *config.values(), "hunter-worker", sep="\\n", file=sys.stderr, flush=True)
print(json.dumps({"type": "error", "message": json.dumps(config)}), flush=True)
sys.stdin.read()
"""


@pytest.fixture
def worker(start_node, port):
    start_node(*QUICK_GROUPS)
    os.mkdir("plugins")
    for name, text in (("values", "word=hunter2\n"), ("plugins/echo.py", ECHO),
                       ("plugins/echo.connector", "class=Echo\ntype=source\ncommand=python3 echo.py\n")):
        with open(name, "w") as f:
            f.write(text)
    worker = Worker(f"127.0.0.1:{port}", port + 2, configs={
        "config.providers": "file", "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
        "plugin.path": "plugins", "value.converter.basic.auth.user.info": "u:hunter-worker"}).start()
    worker.call("PUT", "/admin/loggers/root", {"level": "TRACE"})
    return worker


def leaks(text):
    return [line[max(line.index(MARK) - 100, 0):][:200] for line in str(text).splitlines() if MARK in line]


def test_validation(worker, port, check):
    address = f"127.0.0.1:{port + 9}"
    sink = {"name": "c", "connector.class": CONFLUENT_SINK, "topics": "t", "connection.user": "u", "tasks.max": 0,
            "connection.url": f"jdbc:postgresql://{address}/db"}
    for config in ({"connection.url": f"jdbc:postgresql://{address}/db?password=hunter%202&sslpassword=hunter3"},
                   {"connection.url": f"jdbc:postgresql://{address}/db?password=x&hunter2"},
                   {"connection.url": f"jdbc:postgresql://u:hunter@2@{address}/db"},
                   {"connection.sslpassword": "hunter2"}, {"consumer.override.sasl.jaas.config": JAAS[:-2]},
                   {"consumer.override.sasl.oauthbearer.token.endpoint.url": f"http://u:hunter2@{address}"},
                   {"value.converter": "io.confluent.connect.avro.AvroConverter", "value.converter.schema.registry.url": f"htp://u:hunter2@{address}"}):
        with open("c.json", "w") as f:
            json.dump(sink | config, f)
        outputs = [worker.call("PUT", path, sink | config) for path in ("/connectors/c/config", f"/connector-plugins/{CONFLUENT_SINK}/config/validate")]
        outputs.append(subprocess.run(worker.command("c.json", "--check"), capture_output=True, text=True))
        check.equal(str(config), leaks(outputs), [])
    check.equal("the log", leaks(worker.output()), [])


def test_tasks(worker, port, check):
    broker = f"127.0.0.1:{port}"
    config = {"name": "echo", "connector.class": "Echo", "db.password": 'a"b\\hunter', "url": "http://u:hunter4@127.0.0.1/?token=hunter5",
              "provided": "${file:values:word}", "sasl.jaas.config": JAAS, "basic.auth.user.info": "u:hunter6", "plain": "visible",
              "longer.password": "hunter2-hunter3",
              "ssl.keystore.key": "hunter7 first\nhunter8 second"}
    worker.create("echo", config)
    trace = worker.await_state("echo", "FAILED")[0]["trace"]
    check("a trace keeps the rest", "visible" in trace and not leaks(trace), trace)
    check.equal("a config can be read and sent back", worker.call("GET", "/connectors/echo/config")[1], config)

    subprocess.run(["kcat", "-b", broker, "-P", "-t", "t"], input=b'{"schema":{"type":"struct","fields":[]},"payload":{}}', check=True)
    worker.create("out", {"connector.class": FILE_SINK, "file": "out", "topics": "t", "errors.tolerance": "all", "errors.log.enable": True,
                          "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": 1,
                          "errors.deadletterqueue.context.headers.enable": True, "transforms": "a", "transforms.a.field": "${file:values:word}",
                          "transforms.a.type": "org.apache.kafka.connect.transforms.ExtractField$Value"})
    letters = until(lambda: read_topic(broker, "dead"))
    check("a dead letter's headers", "[hidden]" in str(letters) and not leaks(letters), letters)

    worker.create("pg", {"connector.class": CONFLUENT_SINK, "topics": "t", "connection.user": "u",
                         "connection.url": f"jdbc:postgresql://127.0.0.1:{port + 9}/db?sslmode=require;password=hunter9"})
    check("an error of libpq", "password=[hidden]" in worker.await_state("pg", "FAILED")[0]["trace"])
    check.equal("the status topic", leaks(read_topic(broker, "connect-status")), [])
    check.equal("the log", leaks(worker.output()), [])
