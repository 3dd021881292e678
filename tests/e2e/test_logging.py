"""Log levels, the JSON format, the request logs, and a node whose log nobody reads."""
import datetime
import json
import os
import re
import signal
import struct
import subprocess
import threading

from cluster import CLUSTER, ROOKERY
from node import Node, metric
from raw import Closed, batch
from schema import Client, errors
from waiting import until

TOPIC, BROKER, LOGGER = 2, 4, 8
SET, DELETE, APPEND = 0, 1, 2
CLUSTER_AUTHORIZATION_FAILED, INVALID_CONFIG, INVALID_REQUEST = 31, 40, 42
UNKNOWN_SERVER_ERROR, UNSUPPORTED_VERSION = -1, 35


def formatted(folder, port, *lines):
    """For the cases that do not start the node as start_node does."""
    node = Node(ROOKERY, folder, port, "\n".join(lines))
    assert node.format()[0] == 0
    return node


def answers(at):
    try:
        with Client(at, timeout=60) as c:
            return c.api_versions()[0] == 0
    except (OSError, Closed):
        return False


def run(*args, env=None):
    got = subprocess.run([ROOKERY, *args], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=env)
    return got.returncode, got.stdout


def alter(at, resources, validate_only=False):
    """IncrementalAlterConfigs of [(type, name, [(key, operation, value)])]: [(error code, message)]"""
    with Client(at, timeout=120) as c:
        got = c.ask("incremental_alter_configs", 0, validate_only=validate_only, resources=[
            {"resource_type": kind, "resource_name": name,
             "configs": [{"name": key, "config_operation": operation, "value": value} for key, operation, value in changes]}
            for kind, name, changes in resources])
    return [(x["error_code"], x["error_message"]) for x in got["responses"]]


def set_level(at, *changes, node="1", **how):
    return alter(at, [(LOGGER, node, changes)], **how)[0]


def describe(at, node, version=1, keys=None, **more):
    with Client(at, timeout=120) as c:
        resource = {"resource_type": LOGGER, "resource_name": node, "configuration_keys": keys}
        return c.ask("describe_configs", version, resources=[resource], **more)["results"][0]


def levels(at, node="1"):
    return {x["name"]: x["value"] for x in describe(at, node)["configs"]}


def test_level_api(start_node, port, check):
    node = start_node("rookery.logging.levels=kafka.controller=ERROR, groups=debug", "rookery.audit=true")
    now = levels(port)
    check("the file sets levels, also by alias", [now[x] for x in ("controller", "kafka.controller", "groups", "root")]
          == ["ERROR", "ERROR", "DEBUG", "INFO"], str(now) if now["groups"] != "DEBUG" else "")
    check("the text format keeps its prefix",
          re.match(r"\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\] INFO  rookery ", node.said("of cluster")))
    check("validate-only changes nothing",
          set_level(port, ("root", SET, "WARN"), validate_only=True) == (0, None) and levels(port) == now)
    for change, code, text in ((("grups", SET, "INFO"), INVALID_CONFIG, "does not exist! Did you mean groups?"),
                               (("groups", SET, "WARNING"), INVALID_CONFIG, "Did you mean WARN?"),
                               (("groups", SET, None), INVALID_REQUEST, "Null value"),
                               (("root", DELETE, None), INVALID_REQUEST, "root logger is not allowed"),
                               (("groups", APPEND, "INFO"), INVALID_REQUEST, "APPEND operation"),
                               (("groups", 9, "INFO"), INVALID_REQUEST, "Unknown operation type 9"),
                               (("x" * 32000, SET, "INFO"), INVALID_CONFIG, "The loggers are root")):
        got = set_level(port, ("quorum", SET, "TRACE"), change)
        check(f"refused, and nothing changes: {text}", got[0] == code and text in got[1] and levels(port) == now)
    check("another node's loggers are refused on both listeners", levels(port) == now and all(
        set_level(at, ("root", SET, "WARN"), node="2")[0] == INVALID_REQUEST for at in (port, port + 1)))
    set_level(port, ("root", SET, "WARN"), ("kafka.controller", DELETE, None))
    check("a deleted level follows root", [levels(port)[x] for x in ("controller", "groups")] == ["WARN", "DEBUG"])
    check("the change is logged and audited", node.said("Changed the level of logger root from INFO to WARN")
          and node.said("Audit:", "IncrementalAlterConfigs", "kafka.controller", ": done"))
    got = alter(port, [(LOGGER, "1", [("storage", SET, "TRACE")]), (TOPIC, "missing", [("retention.ms", SET, "1")])])
    check("a request can mix loggers and other resources",
          [x[0] for x in got] == [0, 3] and levels(port)["storage"] == "TRACE")
    for option, at, level in (("--bootstrap-server", port, "ERROR"), ("--bootstrap-controller", port + 1, "FATAL")):
        configs = ("configs", option, f"127.0.0.1:{at}", "--broker-logger", "1")
        code, text = run(*configs, "--alter", "--add-config", f"state.change.logger={level}")
        check(f"rookery configs {option} changes and shows a level",
              code == 0 and f"  state.change={level} " in run(*configs, "--describe")[1], text if code else "")
    node.stop()


def test_kafka_details(start_node, port, check):
    """What the suite diff:loggers recorded from Kafka."""
    start_node()
    key = "state.change.logger"
    configs = describe(port, "+1", 3, [key], include_synonyms=True, include_documentation=True)["configs"]
    check("a logger has no synonyms, an unknown type and empty documentation", configs == [{
        "name": key, "value": "INFO", "read_only": False, "config_source": 6, "is_sensitive": False, "synonyms": [],
        "config_type": 0, "documentation": ""}])
    check("a level may be in lower case", set_level(port, (key, SET, "debug")) == (0, None) and levels(port)[key] == "DEBUG")
    check("the node ID may have a plus sign", set_level(port, (key, SET, "WARN"), node="+1") == (0, None))
    got = alter(port, [(LOGGER, "1", [(key, SET, "ERROR")]), (BROKER, "2", [("log.cleaner.threads", SET, "1")])])
    check("another broker's config does not stop a change of levels",
          [x[0] for x in got] == [0, INVALID_REQUEST] and levels(port)[key] == "ERROR")
    twice = [(key, SET, "TRACE"), (key, SET, "FATAL")]
    for what, resources in (("keys", [(LOGGER, "1", twice)]), ("resources", [(LOGGER, "1", [x]) for x in twice])):
        set_level(port, (key, SET, "INFO"))
        check(f"the broker listener refuses duplicate {what}",
              {x[0] for x in alter(port, resources)} == {INVALID_REQUEST} and levels(port)[key] == "INFO")
        check(f"the controller listener applies duplicate {what} in order",
              {x[0] for x in alter(port + 1, resources)} == {0} and levels(port)[key] == "FATAL")
    got = alter(port + 1, [(LOGGER, "1", [(key, SET, None)]), (77, "1", [])])
    check("the controller listener has its own codes for a null level and an unknown resource type",
          [x[0] for x in got] == [UNKNOWN_SERVER_ERROR, UNSUPPORTED_VERSION] and "Null value" in got[0][1])


def test_large_requests(start_node, port, check):
    node = start_node()
    classes = [(f"kafka.server.Class{i}", SET, ("WARN", "ERROR")[i % 2]) for i in range(1000)]
    for what, resources in (("levels", [(LOGGER, "1", classes)]),
                            ("resources", [(LOGGER, "0" * i + "1", [classes[0]]) for i in range(501)])):
        check(f"too many {what} are refused on both listeners", all(
            code == INVALID_REQUEST and "more than 1000 logger" in text
            for at in (port, port + 1) for code, text in alter(at, resources)) and levels(port)["broker"] == "INFO")
    for kind in (LOGGER, TOPIC):
        code, text = alter(port, [(kind, "1", classes * 50)])[0]
        check(f"ClusterAction does not lift the limit of list entries (resource type {kind})",
              code == INVALID_REQUEST and "50000 list entries" in text)
    check("a request at the limit is applied", set_level(port, *classes[:999]) == (0, None) and levels(port)["broker"] == "WARN")
    set_level(port, ("quorum", SET, "WARN"))
    check("it logs one line for each logger", node.said("logger quorum from INFO to WARN", seconds=60)
          and node.words().count("Changed the level of logger broker") == 1)
    check("a class name has at most 255 bytes",
          [set_level(port, ("kafka.server.".ljust(n, "C"), SET, "INFO"))[0] for n in (255, 256)] == [0, INVALID_CONFIG])
    got = describe(port, "x" * 30000)
    check("error messages abbreviate a long resource name", got["error_code"] == INVALID_REQUEST
          and len(got["error_message"]) < 400 and len(set_level(port, node="x" * 30000)[1]) < 400)


def test_bad_settings(scratch, port, check):
    node = formatted(scratch, port)
    code, text = run("server", "-t", node.properties, "--override", "rookery.logging.levels=quorom=INFO")
    check("an unknown logger in the file is an error", code == 1 and "Did you mean quorum?" in text)
    env = dict(os.environ, KAFKA_LOG4J_LOGGERS="kafka.zk=WARN,,kafka.controller=LOUD", KAFKA_LOG4J_ROOT_LOGLEVEL="OFF")
    code, text = run("server", "-t", "--env", node.properties, env=env)
    check("unknown names in log4j's variables are warnings", code == 0 and text.count("Ignoring a log level") == 3)


def test_permissions(start_node, port, check):
    start_node("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
               "allow.everyone.if.no.acl.found=true")
    acls = ("acls", "--bootstrap-server", f"127.0.0.1:{port}", "--cluster", "--force")

    def codes():
        return [set_level(at, ("groups", SET, "WARN"), validate_only=True)[0] for at in (port, port + 1)]
    run(*acls, "--add", "--allow-principal", "User:ANONYMOUS", "--operation", "All")
    for operation, denied in (("AlterConfigs", 0), ("ClusterAction", 1)):
        deny = ("--deny-principal", "User:ANONYMOUS", "--operation", operation)
        run(*acls, "--add", *deny)
        wanted = [CLUSTER_AUTHORIZATION_FAILED * (i == denied) for i in range(2)]
        check(f"the {('broker', 'controller')[denied]} listener requires {operation}", until(lambda: codes() == wanted))
        set_level(port + denied, ("groups", SET, "WARN"))
        check("a denied request changes no level", levels(port)["groups"] == "INFO")
        run(*acls, "--remove", *deny)


def test_separate_roles(scratch, port, check):
    """A broker forwards to a controller, which then stops."""
    controller = Node(ROOKERY, os.path.join(scratch, "controller"), port)
    broker = Node(ROOKERY, os.path.join(scratch, "broker"), port)
    for node, own in ((controller, f"controller\nnode.id=1\nlisteners=CONTROLLER://127.0.0.1:{port + 1}"),
                      (broker, f"broker\nnode.id=2\nlisteners=PLAINTEXT://127.0.0.1:{port}")):
        with open(node.properties, "w") as f:
            f.write(f"process.roles={own}\ncontroller.listener.names=CONTROLLER\nlog.dirs={node.data}\n"
                    f"controller.quorum.voters=1@127.0.0.1:{port + 1}\n")
        assert run("storage", "format", "-t", CLUSTER, "-c", node.properties)[0] == 0
    controller.port = port + 1
    assert controller.start(120) and broker.start(120)
    got = alter(port, [(LOGGER, "2", [("request", SET, "DEBUG")]), (BROKER, "2", [("log.cleaner.threads", SET, "2")])])
    check("a forwarded request changes the broker's level and not the controller's", [x[0] for x in got] == [0, 0]
          and levels(port, node="2")["request"] == "DEBUG" and levels(port + 1)["request"] == "INFO")
    got = alter(port, [(LOGGER, "2", [("groups", SET, "WARN")]), (BROKER, "0" * 30000 + "3", [])])
    check("a request that is not forwarded still reports the change of a level",
          [x[0] for x in got] == [0, INVALID_REQUEST] and levels(port, node="2")["groups"] == "WARN" and len(got[1][1]) < 400)
    with Client(port, timeout=120) as c:
        c.create("twice"), c.create("twice")
    check("the request log has the error of a forwarded request",
          broker.said("Completed request: CreateTopics v4", "result TOPIC_ALREADY_EXISTS", seconds=60))
    controller.kill()
    check("levels change without a controller", set_level(port, ("root", SET, "WARN"), node="2") == (0, None)
          and levels(port, node="2")["root"] == "WARN")


def test_json_requests(start_node, port, check):
    os.environ["TZ"] = "TEST+03:30"
    node = start_node("rookery.logging.format=json", "rookery.logging.levels=kafka.request.logger=DEBUG")
    hostile = b'"\\\n\xff\xe2\x80\xa8\x1b[0m'
    with Client(port, timeout=120) as c:
        c.create("orders"), c.wait_leader("orders")
        c.produce("orders", batch([b"record-secret"]))
        c.fetch("orders", 0), c.fetch("orders", 99)
        head = struct.pack(">hhih", 18, 0, 4711, len(hostile)) + hostile
        c.raw(struct.pack(">i", len(head)) + head)
        c.answer()
    alter(port, [(BROKER, "1", [("listener.name.plaintext.ssl.key.password", SET, "config-secret")])])
    node.server.send_signal(signal.SIGQUIT)
    node.said("SIGQUIT", seconds=60)
    node.stop()
    with open(node.log, encoding="utf-8") as f:
        text = f.read()
    lines = [json.loads(x) for x in text.splitlines()]
    check("every line has the time, level, node, logger, message and fields", all(
        list(x) == ["time", "level", "node", "logger", "message", "fields"] and x["node"] == 1 for x in lines))
    check("the time has the zone's offset",
          datetime.datetime.fromisoformat(lines[0]["time"]).utcoffset() == -datetime.timedelta(hours=3, minutes=30))
    check("no record and no config value is logged", "-secret" not in text)
    requests = [x["fields"] for x in lines if x["logger"] == "request"]
    produce = next(x for x in requests if x["api"] == "Produce")
    stages = sum(produce[x + "_us"] for x in ("queue", "local", "remote", "send"))
    check("a request has its client, sizes and stages", produce["principal"] == "User:ANONYMOUS"
          and produce["client_id"] == "raw" and produce["address"].startswith("127.0.0.1:") and produce["version"] == 8
          and produce["request_bytes"] > 100 > produce["response_bytes"] > 0 and produce["local_us"] > 0
          and 0 <= produce["total_us"] - stages <= 5)
    check("the error of a partition is reported", [x["error"] for x in requests if x["api"] == "Fetch"]
          == ["NONE", "OFFSET_OUT_OF_RANGE"])
    check("a hostile client ID stays a string", [x["client_id"] for x in requests if x["correlation_id"] == 4711]
          == [hostile.decode(errors="replace")])


def test_slow_requests(scratch, port, check):
    node = formatted(scratch, port, "rookery.logging.slow.request.ms=5000", "group.initial.rebalance.delay.ms=6000",
                     "offsets.topic.num.partitions=1")
    assert node.start(120, fault="fsync:slow:/stuck-0/:times=1"), node.words()
    with Client(port, timeout=120) as c, Client(port, timeout=120) as fetcher, Client(port, timeout=120) as member:
        for topic in ("idle", "stuck"):
            c.create(topic), c.wait_leader(topic)
        until(lambda: not errors(member.ask("find_coordinator", 0, key="group")))
        fetcher.send_fetch("idle", 0, wait_ms=6000, min_bytes=1)
        c.send_produce("stuck", batch([b"x" * 300000]))
        assert until(lambda: not errors(member.ask("join_group", 1, group_id="group", session_timeout_ms=30000, rebalance_timeout_ms=30000,
                                                   protocol_type="consumer", protocols=[{"name": "range"}])))
        fetcher.answer(), c.produce_answer()
    line = node.said("Slow request: Produce v8", "result OK", "client ID raw", seconds=60)
    check("a produce that waits for a slow disk is reported",
          line and float(re.search(r"remote (\d+)", line)[1]) > 5000)
    check("a fetch and a join that waited as asked are not",
          not node.said("Slow request: Fetch") and not node.said("Slow request: JoinGroup"))
    node.stop()


def with_unread_pipe(node):
    """Starts the node with a pipe as its standard error, and logs about 3 MB into it."""
    node.server = subprocess.Popen([ROOKERY, "server", node.properties], stderr=subprocess.PIPE)
    assert until(lambda: answers(node.port))
    with Client(node.port, timeout=120) as c:
        for _ in range(60):
            for _ in range(100):
                c.send(18, 0, b"", client="c" * 255)
            for _ in range(100):
                c.answer()


def test_stalled_reader(scratch, port, check):
    node = formatted(scratch, port, f"rookery.http.listeners=127.0.0.1:{port + 2}", "rookery.logging.levels=request=DEBUG",
                     "rookery.audit=true")
    with_unread_pipe(node)
    with Client(port, timeout=120) as c:
        check("a node whose log is not read serves clients", c.create("orders") == 0 and c.wait_leader("orders")
              and c.produce("orders", batch([b"x"]))[0] == 0)
    check("it counts the dropped lines", metric(port + 2, "rookery_host_log_dropped_lines_total") > 1000)
    lines = []
    reader = threading.Thread(target=lambda: lines.extend(map(bytes.decode, node.server.stderr)), daemon=True)
    reader.start()
    check("it reports them when the reader is back", until(lambda: any("WARN  Dropped " in x for x in lines)))
    node.stop()
    reader.join(120)
    check("the audit entry and the last line arrive", any("Audit:" in x and "orders" in x for x in lines)
          and lines[-1].endswith("INFO  stopped\n"))
    with_unread_pipe(node)
    node.server.send_signal(signal.SIGQUIT)
    check("it shuts down cleanly although the reader never returns", node.stop(120) == 0)
