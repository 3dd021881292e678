"""The image's command, with the variables of Debezium's and Confluent's Connect images."""
import os
import subprocess
from pathlib import Path

import pytest

from cluster import ROOKERY, ROOT
from connect_lib import FILE_SOURCE, JSON, QUICK_GROUPS, STRING, Worker, list_topics, read_topic
from waiting import until

DEBEZIUM = {"BOOTSTRAP_SERVERS": "{broker}", "CONFIG_STORAGE_TOPIC": "configs", "OFFSET_STORAGE_TOPIC": "offsets\r", "LOG_LEVEL": "WARN",
            "CONNECT_VALUE_CONVERTER": STRING}
CONFLUENT = {"CONNECT_" + name: value for name, value in {
    "BOOTSTRAP_SERVERS": "{broker}", "GROUP_ID": "g", "CONFIG_STORAGE_TOPIC": "configs", "OFFSET_STORAGE_TOPIC": "offsets",
    "STATUS_STORAGE_TOPIC": "connect-status", "KEY_CONVERTER": STRING, "VALUE_CONVERTER": JSON, "INTERNAL_KEY_CONVERTER": JSON,
    "REST_ADVERTISED_HOST_NAME": "connect", "PLUGIN_PATH": "/no/java,/no/hub", "LOG4J_ROOT_LOGLEVEL": "WARN",
    "PRODUCER_INTERCEPTOR_CLASSES": "io.confluent.monitoring.clients.interceptor.MonitoringProducerInterceptor",
    **{f"{store}_STORAGE_REPLICATION_FACTOR": "1" for store in ("CONFIG", "OFFSET", "STATUS")}}.items()}


def command(variables):
    return ["env", "-i", f"PATH={os.path.dirname(ROOKERY)}", *(f"{k}={v}" for k, v in variables.items()), "/bin/bash", f"{ROOT}/pack/container-run"]


@pytest.mark.parametrize("variables, ignored", [(DEBEZIUM, "VALUE_CONVERTER"), (CONFLUENT, "PRODUCER_INTERCEPTOR_CLASSES")],
                         ids=["debezium", "confluent"])
def test_variables(start_node, port, check, variables, ignored):
    broker = f"127.0.0.1:{port}"
    worker = Worker(broker, port + 2)
    worker.command = lambda: command({name: value.format(broker=broker) for name, value in variables.items()} | {
        "CONNECT_LISTENERS": worker.url, "CONNECT_ROOKERY_ALLOWED_PATHS": os.getcwd(), "CONNECT_VALUE_CONVERTER_SCHEMAS_ENABLE": "false"})
    worker.start(wait=False)
    assert until(lambda: "refused" in worker.output() or worker.process.poll() is not None) and worker.process.poll() is None, worker.output()
    start_node(*QUICK_GROUPS)
    check("it waits for the broker", until(worker.is_healthy))
    Path("lines").write_text("one\n")
    worker.create("in", {"connector.class": FILE_SOURCE, "file": os.path.abspath("lines"), "topic": "t"})
    check("the converter is JSON without schemas", until(lambda: [r.value for r in read_topic(broker, "t")] == [b'"one"']))
    check("the topics have their names", {"configs", "offsets", "connect-status"} <= set(list_topics(broker)))
    check("an ignored variable is named", f"CONNECT_{ignored} is ignored" in worker.output())
    check("the log level applies", "INFO" not in worker.output())
    check.equal("SIGTERM stops it", worker.stop(), 0)


@pytest.mark.parametrize("has_login", [False, True])
def test_default_listener(namespace, check, has_login):
    Path("passwords").write_text("ann: secret\n")
    variables = {name: value.format(broker="127.0.0.1:9092") for name, value in DEBEZIUM.items() if name != "LOG_LEVEL"}
    worker = Worker("", 8083)
    worker.command = lambda: command(variables | ({"CONNECT_ROOKERY_REST_PASSWORD_FILE": os.path.abspath("passwords")} if has_login else {}))
    worker.start(wait=False)
    assert until(lambda: "REST API listens" in worker.output()), worker.output()
    check("it leaves loopback only with a login", f"listens on http://{'' if has_login else '127.0.0.1'}:8083" in worker.output(), worker.output())
    check.equal("which is then required", worker.call("GET", "/")[0] == 401, has_login)


def test_missing_variables(check):
    done = subprocess.run(command({"CONFIG_STORAGE_TOPIC": "c"}), capture_output=True, text=True)
    check("they are named", done.returncode == 1 and "Set these variables: BOOTSTRAP_SERVERS, OFFSET_STORAGE_TOPIC." in done.stderr, done.stderr)
