"""Gives a Java Connect worker and rookery's the same REST requests, converter inputs, transformations and sink tables, and
compares the results. doc/reference/connect-differences.md explains the deliberate differences."""
import glob
import json
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import data_cases
from cluster import INTEROP, libs
from connect_lib import java_plugins  # noqa: F401
from connect_lib import FILE_SINK, FILE_SOURCE, JSON, QUICK_GROUPS, STRING, Postgres, Worker, read_topic
from raw import batch
from sink_site import TOLERANT, struct
from waiting import until


def bodies(*cases):
    return [case + ": body" for case in cases]


# The reason, and the cases that differ for it.
REST_DIFFERENCES = {
    "A bad request gets 400, not 500": [f"{case}: {part}" for part in ("status", "body") for case in [
        "broken JSON", "no config", "unknown field", "unknown initial state", "nested value", "array as config",
        "validate an unknown class", "source, bad partition", "source, bad offset"]],
    "rookery has its own error texts": bodies(
        "no name", "control character in the name", "no class", "unknown class", "null value", "tasks.max is text",
        "unknown converter", "reads its dead letters", "transformation without key", "sink, bad partition", "sink, bad offset",
        *(f"{kind}, {verb} offsets while it runs" for kind in ("source", "sink") for verb in ("reset", "alter"))),
    "rookery has its own plugins and definitions": bodies("plugins", "definitions"),
}
DATA_DIFFERENCES = {
    "A value of the wrong type or range, or an invalid number, is an error": [
        "json: int8 300", "json: int32 text", "json: int32 7.5", "json: boolean 1", "json: string 1", "json-plain: 01",
        "json-plain: 18446744073709551617"],
    "Floats are read as they were written": ["json: double NaN", "json-plain: -0.0"],
    "Bytes print as base64": ["json: bytes", "bytes: bytes", "Flatten$Value;delimiter=/: bytes"],
    "StringConverter keeps bytes that are not UTF-8": ["string: not UTF-8"],
    "The calendar is Gregorian also before 1582": ["json: date 1500"],
    "A map's members keep their order": [
        'json-plain: {"b":1,"a":2}', "MaskField$Value;fields=a,b,c: map with nulls",
        *(f"{chain}: map with nulls" for chain in [
            "Cast$Value;spec=d:string", "HeaderFrom$Value;fields=a,c;headers=x,y;operation=move", "MaskField$Value;fields=a;replacement=x",
            "HeaderFrom$Value;fields=g;headers=x;operation=copy", "InsertField$Value;static.field=a;static.value=v",
            "MaskField$Value;fields=a,b;replacement=5"]),
        *(f"ReplaceField$Value;{key}: {case}" for key in ("exclude=a,g", "renames=a:b") for case in ("map", "map with nulls")),
        *(f"{chain}: map without it" for chain, inputs in data_cases.SINK_CHAINS if inputs is data_cases.MOMENT_FIELDS)],
    "A masked decimal keeps its scale": ["MaskField$Value;fields=a: decimal"],
    "An array in a header has no schema": ["source literals: 0, header h16", "source header-json-array: 0, header a"],
    "A record passes that Java fails": [
        "json: struct default", "json-nulls: struct default", "SetSchemaMetadata$Value;schema.name=n;schema.version=2: string",
        *(f"{chain}: optional null" for chain, inputs in data_cases.SINK_CHAINS if inputs is data_cases.MOMENTS),
        *(f"source {case}{part}" for case in ("metadata-scalar", "timestamp-cast", "timestamp-to-int64") for part in ("", ": 0"))],
}

TRANSFORMS = "org.apache.kafka.connect.transforms."
# Each worker has one of these in the names of its connectors, topics and files.
TAGS = "tagjava", "tagrook"
KEEP = [("retention.ms", "-1")]  # The records have an old timestamp.


@pytest.fixture(scope="session")
def file_jars():
    """Java's file connectors, and the classes that they miss in a later release of Kafka."""
    libs()
    folder = subprocess.check_output([os.path.join(INTEROP, "kafka/fetch"), "apps"], text=True).strip()
    return glob.glob(folder + "/connect-file-*.jar") + glob.glob(folder + "/extras-moved.jar")


def run_both(node, jars, scenario, distributed):
    """The results of scenario(worker, tag) for Java's worker and for rookery's."""
    def run(tag, port, java):
        configs = {"offset.storage.file.filename": None if distributed else os.path.abspath(tag + ".offsets")}
        worker = Worker(f"127.0.0.1:{node.port}", port, tag if distributed else None, java, configs).start()
        text = json.dumps(scenario(worker, tag), indent=1, ensure_ascii=False)
        text = text.replace(tag, "TAG").replace(f"127.0.0.1:{port}", "WORKER")
        with open(tag + ".json", "w") as f:
            f.write(text)
        return json.loads(text)

    os.makedirs("plugins/file")
    for jar in jars:
        shutil.copy(jar, "plugins/file")
    with ThreadPoolExecutor() as pool:
        return list(pool.map(run, TAGS, (node.port + 2, node.port + 3), (os.path.abspath("plugins"), None)))


def compare(check, java, ours, deliberate):
    listed = {case for cases in deliberate.values() for case in cases}
    different = {case for case in java | ours if java.get(case) != ours.get(case)}
    check(f"{len(java)} results are equal or differ deliberately", different <= listed, "".join(
        f"\n{case}\n    Java:    {java.get(case)!r:.1500}\n    rookery: {ours.get(case)!r:.1500}" for case in sorted(different - listed)))
    check.equal("every listed difference exists", sorted(listed - different), [])


# --- REST

def normalized(body):
    """Without what depends on the release or the clock, and the members that rookery adds to a file's offset."""
    if isinstance(body, list):
        return [normalized(item) for item in body]
    if not isinstance(body, dict):
        return body
    return {key: type(value).__name__ if key in ("version", "commit", "documentation", "last_modified", "trace") else normalized(value)
            for key, value in body.items() if key not in ("tail_len", "tail_crc")}


class Dialog:
    """Records the status and the body of each response as two results."""

    def __init__(self, worker, tag):
        self.worker, self.tag, self.results = worker, tag, {}
        self.source, self.sink = f"/connectors/{tag}-source", f"/connectors/{tag}-sink"
        self.source_config = {"connector.class": FILE_SOURCE, "file": os.path.abspath("lines"), "topic": tag + "-lines"}
        self.sink_config = {"connector.class": FILE_SINK, "file": os.path.abspath(tag + ".out"), "topics": tag + "-lines"}

    def ask(self, case, method, path, body=None, headers=None, view=lambda body: body):
        def answer():
            status, got = self.worker.call(method, path, body, headers)
            return not (status in (409, 500) and re.search("rebalanc|momentarily", str(got)[:300])) and (status, got)

        status, got = until(answer)
        if isinstance(got, str) and got.startswith("{"):  # Java's routing errors are JSON without that content type.
            got = json.loads(got)
        assert case + ": status" not in self.results
        self.results[case + ": status"] = status
        self.results[case + ": body"] = normalized(view(got) if status < 300 else got)

    def settle(self, path, connector, *tasks):
        def states():
            status, body = self.worker.call("GET", path + "/status")
            return status == 200 and [body["connector"]["state"], *(task["state"] for task in body["tasks"])]

        assert until(lambda: states() == [connector, *tasks], 60), (self.tag, path, states())


def ask_without_connectors(d):
    for path in "/", "/health", "/connectors", "/connectors/", "/connectors?expand=status", "/nothing", "/connectors/x/nothing":
        d.ask("GET " + path, "GET", path)
    for request in ["GET ", "GET /config", "GET /tasks", "GET /status", "GET /tasks/0/status", "GET /tasks/x/status", "DELETE ",
                    "PUT /pause", "PUT /resume", "PUT /stop", "POST /restart", "POST /restart?includeTasks=true", "GET /topics",
                    "POST /tasks/0/restart", "PUT /topics/reset", "GET /offsets", "DELETE /offsets", "GET /tasks-config"]:
        method, path = request.split(" ")
        d.ask("unknown connector, " + request, method, "/connectors/x" + path)
    d.ask("unknown connector, PATCH /config", "PATCH", "/connectors/x/config", {"a": "b"})
    d.ask("unknown connector, PATCH /offsets", "PATCH", "/connectors/x/offsets", {"offsets": [{"partition": {}, "offset": {}}]})
    d.ask("wrong method", "DELETE", "/connectors")
    d.ask("wrong method for pause", "GET", "/connectors/x/pause")
    d.ask("wrong content type", "POST", "/connectors", b"{}", {"Content-Type": "text/plain"})


def ask_with_bad_configs(d):
    good = d.source_config
    for case, body in {"broken JSON": b'{"name":', "no config": {"name": "x"}, "no name": {"config": good},
                       "unknown field": {"name": "x", "config": good, "other": 1},
                       "two names": {"name": "x", "config": good | {"name": "y"}},
                       "control character in the name": {"name": "x\1y", "config": good},
                       "unknown initial state": {"name": "x", "config": good, "initial_state": "ASLEEP"}}.items():
        d.ask(case, "POST", "/connectors", body)
    sink = {key: value for key, value in d.sink_config.items() if key != "topics"}
    for case, config in {"no class": {"topic": "t"}, "unknown class": {"connector.class": "Nothing"}, "other name": good | {"name": "y"},
                         "null value": good | {"a": None}, "nested value": good | {"a": {}}, "array as config": [],
                         "no topic": {"connector.class": FILE_SOURCE, "file": good["file"]}, "no tasks": good | {"tasks.max": 0},
                         "tasks.max is text": good | {"tasks.max": "x"}, "unknown tolerance": good | {"errors.tolerance": "some"},
                         "unknown converter": good | {"value.converter": "Nothing"}, "no topics": sink,
                         "topics and regex": d.sink_config | {"topics.regex": "a"},
                         "reads its dead letters": d.sink_config | {"errors.deadletterqueue.topic.name": d.sink_config["topics"]},
                         "transformation without type": good | {"transforms": "a"},
                         "transformation without key": good | {"transforms": "a", "transforms.a.type": TRANSFORMS + "Cast$Key"}}.items():
        d.ask(case, "PUT", "/connectors/x/config", config)


def ask_about_plugins(d):
    def files(plugins):
        return [plugin for plugin in plugins if "FileStream" in plugin["class"]]

    def kafkas(plugins):
        return sorted((p["class"], p["type"]) for p in plugins if re.match(r"org\.apache\.kafka\.connect\.(?!mirror)", p["class"]))

    def verdict(body):
        return body["name"], body["error_count"], sorted(c["value"]["name"] for c in body["configs"] if c["value"]["errors"])

    def shape(body):
        entry = next(c for c in body["configs"] if c["value"]["name"] == "tasks.max")
        return list(body), list(entry["definition"]), entry["value"]

    d.ask("plugins", "GET", "/connector-plugins")
    d.ask("file plugins", "GET", "/connector-plugins", view=files)
    d.ask("Kafka's plugins", "GET", "/connector-plugins?connectorsOnly=false", view=kafkas)
    d.ask("definitions", "GET", f"/connector-plugins/{FILE_SOURCE}/config")
    d.ask("members of a definition", "GET", "/connector-plugins/FileStreamSource/config", view=lambda body: list(body[0]))
    d.ask("a transformation's keys", "GET", f"/connector-plugins/{TRANSFORMS}RegexRouter/config",
          view=lambda body: [(key["name"], key["type"], key["required"], key["default_value"]) for key in body])
    d.ask("unknown plugin", "GET", "/connector-plugins/Nothing/config")
    path, good = "/connector-plugins/FileStreamSourceConnector/config/validate", d.source_config | {"name": "x"}
    d.ask("validate", "PUT", path, good, view=verdict)
    d.ask("members of a validation", "PUT", path, good, view=shape)
    d.ask("validate without a name", "PUT", path, d.source_config, view=verdict)
    d.ask("validate bad values", "PUT", path, good | {"batch.size": "x", "errors.tolerance": "some"}, view=verdict)
    d.ask("validate another class", "PUT", path, d.sink_config)
    d.ask("validate an unknown class", "PUT", "/connector-plugins/Nothing/config/validate", {"connector.class": "Nothing"})


def ask_about_loggers(d):
    d.ask("set a level", "PUT", "/admin/loggers/root", {"level": "WARN"}, view=lambda names: type(names).__name__)
    d.ask("set a level everywhere", "PUT", "/admin/loggers/root?scope=cluster", {"level": "WARN"})
    d.ask("loggers", "GET", "/admin/loggers", view=lambda body: (list(body["root"]), body["root"]["level"]))
    d.ask("logger", "GET", "/admin/loggers/root", view=lambda body: (list(body), body["level"]))
    d.ask("unknown logger", "GET", "/admin/loggers/nothing")
    d.ask("unknown level", "PUT", "/admin/loggers/root", {"level": "LOUD"})
    d.ask("no level", "PUT", "/admin/loggers/root", {})


def ask_about_running(d, kind, path):
    d.settle(path, "RUNNING", "RUNNING")
    assert until(lambda: d.worker.offsets(path.split("/")[-1]) and all(t["topics"] for t in d.worker.call("GET", path + "/topics")[1].values()))
    for route in "", "/config", "/tasks", "/status", "/tasks/0/status", "/tasks/1/status", "/topics", "/offsets":
        d.ask(f"{kind}, GET {route}", "GET", path + route)
    d.ask(f"{kind}, reset offsets while it runs", "DELETE", path + "/offsets")
    d.ask(f"{kind}, alter offsets while it runs", "PATCH", path + "/offsets", {"offsets": [{"partition": {}, "offset": {}}]})


def ask_about_stopped(d, kind, path, partition, offset):
    d.ask(f"{kind}, stop", "PUT", path + "/stop")
    d.settle(path, "STOPPED")
    for route in "", "/status", "/tasks":
        d.ask(f"stopped {kind}, GET {route}", "GET", path + route)
    for case, offsets in {"no offsets": [], "bad partition": [{"partition": {"a": 1}, "offset": offset}],
                          "bad offset": [{"partition": partition, "offset": dict.fromkeys(offset, "x")}],
                          "null offset": [{"partition": partition, "offset": None}],
                          "good offset": [{"partition": partition, "offset": offset}]}.items():
        d.ask(f"{kind}, {case}", "PATCH", path + "/offsets", {"offsets": offsets})
        d.ask(f"{kind}, after {case}", "GET", path + "/offsets")
    d.ask(f"{kind}, reset offsets", "DELETE", path + "/offsets")
    d.ask(f"{kind}, after the reset", "GET", path + "/offsets")
    d.ask(f"{kind}, reset topics", "PUT", path + "/topics/reset")
    d.ask(f"{kind}, delete", "DELETE", path)
    d.ask(f"deleted {kind}", "GET", path)


def ask_for_changes(d):
    d.ask("pause", "PUT", d.source + "/pause")
    d.settle(d.source, "PAUSED", "PAUSED")
    d.ask("paused", "GET", d.source + "/status")
    d.ask("resume", "PUT", d.source + "/resume")
    for route in ["/restart", "/tasks/0/restart", "/tasks/1/restart", "/restart?onlyFailed=true", "/restart?includeTasks=true"]:
        d.settle(d.source, "RUNNING", "RUNNING")
        d.ask("POST " + route, "POST", d.source + route)
    d.ask("replace", "PUT", d.source + "/config", d.source_config | {"a": "1", "b": "2"})
    d.ask("patch", "PATCH", d.source + "/config", {"a": None, "c": 3})
    d.ask("bad patch", "PATCH", d.source + "/config", {"topic": None})
    d.settle(d.source, "RUNNING", "RUNNING")


def ask_about_other_states(d):
    path, config = f"/connectors/{d.tag}%20%C3%A9", d.sink_config | {"value.converter": data_cases.number("Short")[""]}
    d.ask("create stopped", "POST", "/connectors", {"name": d.tag + " é", "config": config, "initial_state": "stopped"})
    d.settle(path, "STOPPED")
    d.ask("created stopped", "GET", path + "/status")
    d.ask("resume stopped", "PUT", path + "/resume")
    d.settle(path, "RUNNING", "FAILED")
    d.ask("failed", "GET", path + "/status")
    d.ask("restart failed", "POST", path + "/restart?includeTasks=true&onlyFailed=true")


def rest_scenario(worker, tag):
    d = Dialog(worker, tag)
    for ask in ask_without_connectors, ask_with_bad_configs, ask_about_plugins, ask_about_loggers:
        ask(d)
    body = {"name": f" {tag}-source ", "config": d.source_config | {"tasks.max": 1, "unknown": True}}
    d.ask("create", "POST", "/connectors", body)
    d.ask("create again", "POST", "/connectors", body)
    ask_about_running(d, "source", d.source)
    d.ask("create by PUT", "PUT", d.sink + "/config", d.sink_config | {"connector.class": "FileStreamSink"})
    ask_about_running(d, "sink", d.sink)
    d.ask("names", "GET", "/connectors", view=sorted)
    d.ask("expanded", "GET", "/connectors?expand=status&expand=info")
    d.ask("unknown expansion", "GET", "/connectors?expand=nothing")
    ask_for_changes(d)
    ask_about_stopped(d, "source", d.source, {"filename": d.source_config["file"]}, {"position": 2})
    ask_about_stopped(d, "sink", d.sink, {"kafka_topic": tag + "-lines", "kafka_partition": 0}, {"kafka_offset": 1})
    ask_about_other_states(d)
    worker.kill()
    return d.results


def test_rest(file_jars, start_node, check):
    node = start_node(*QUICK_GROUPS)
    with open("lines", "w") as f:
        f.write("only line\n")
    compare(check, *run_both(node, file_jars, rest_scenario, distributed=True), REST_DIFFERENCES)


# --- data

def varint(n):
    n, out = n << 1 ^ n >> 63, b""
    while n > 127:
        n, out = n >> 7, out + bytes([n & 127 | 128])
    return out + bytes([n])


def fill(client, topic, records):
    """Writes pairs of a value and a header's name, with one key and a fixed timestamp."""
    def sized(data):
        return varint(-1) if data is None else varint(len(data)) + data

    payload = b"".join(sized(b"\0\0" + varint(i) + sized(b"key") + sized(value) + varint(1) + sized(header.encode()) + sized(b"1"))
                       for i, (value, header) in enumerate(records))
    assert client.create(topic, configs=KEEP) == 0 and client.wait_leader(topic)
    assert client.produce(topic, batch([], payload=payload, count=len(records), now=data_cases.MOMENT))[0] == 0


def converter_config(role, converter):
    """With Java's default for nulls, unless the case has its own."""
    converter = ({"replace.null.with.default": "true"} if converter.get("") == JSON else {}) | converter
    return {f"{role}.converter.{key}".rstrip("."): value for key, value in converter.items()}


def chain_config(chains):
    """The config for pairs of a chain and a header's name. The chain applies to records with that header, or to all if the
    name is None. A step with a predicate of its own applies to all records."""
    config, aliases = {}, {"transforms": [], "predicates": []}

    def add(family, kind, settings):
        alias = family[0] + str(len(aliases[family]))
        aliases[family].append(alias)
        config.update({f"{family}.{alias}.{key}": value for key, value in {"type": TRANSFORMS + kind, **settings}.items()})
        return alias

    for chain, header in chains:
        selector = header and add("predicates", "predicates.HasHeaderKey", {"name": header})
        for kind, *pairs in (step.split(";") for step in chain.split(" | ") if step):
            settings = dict(pair.split("=", 1) for pair in ["replace.null.with.default=true", *pairs]) | ({"predicate": selector} if selector else {})
            for word in {"if", "unless"} & set(settings):
                name, *setting = settings.pop(word).split(":")
                settings |= {"predicate": add("predicates", "predicates." + name, dict(s.split("=") for s in setting)),
                             "negate": word == "unless"}
            add("transforms", kind, settings)
    return config | {family: ",".join(names) for family, names in aliases.items() if names}


def plan_sinks():
    """Topic: the connector's config, and a case's name, a value and a header's name for each record."""
    sinks = {}
    for name, (converter, inputs) in data_cases.SINK_CONVERTERS.items():
        sinks[name] = converter_config("value", converter), [(f"{name}: {case}", value, "h") for case, value in inputs.items()]
    shared = [entry for entry in data_cases.SINK_CHAINS if "Filter" not in entry[0]]
    groups = [({}, shared[i:i + 20]) for i in range(0, len(shared), 20)]
    groups += [({}, [entry]) for entry in data_cases.SINK_CHAINS if entry not in shared]
    groups += [({"replace.null.with.default": "false"}, data_cases.SINK_NULL_CHAINS)]
    for n, (options, group) in enumerate(groups):
        config = converter_config("value", {"": JSON, **options}) | chain_config((c, f"h{i}") for i, (c, _) in enumerate(group))
        sinks[f"chains{n}"] = config, [(f"{chain}: {case}", value, f"h{i}")
                                       for i, (chain, inputs) in enumerate(group) for case, value in inputs.items()]
    return sinks


def sink_results(worker, name, records):
    """A record gives a line, or a dead letter with the stage that failed, or nothing if it was filtered."""
    with open(name + ".out", errors="backslashreplace", newline="\n") as f:
        lines = [re.sub(r"\[B@\w+|java\.nio\.\w+\[.*?]", "JAVA BYTES", line[:-1]) for line in f]
    # Java's stack traces have line feeds, which read_topic does not accept in headers.
    headers = subprocess.check_output(["kcat", "-b", worker.configs["bootstrap.servers"], "-Ceq", "-t", name + "-dead", "-X",
                                       "fetch.wait.max.ms=20", "-f", "%h\\n"], text=True, errors="replace")
    stages = {int(offset): stage for offset, stage in re.findall(r"errors\.offset=(\d+),.*?errors\.stage=(\w+)", headers)}
    passed = [case for offset, (case, _, _) in enumerate(records) if offset not in stages]
    results = {records[offset][0]: "fails in " + stage for offset, stage in stages.items()}
    if "Filter" in records[0][0]:
        return results | {records[0][0].split(": ")[0]: lines}
    assert len(passed) == len(lines), name
    return results | dict(zip(passed, lines))


def source_results(worker, name, case, state):
    def text(data):
        return data if data is None else data.decode(errors="backslashreplace")

    results = {f"source {case}": state}
    for i, r in enumerate(read_topic(worker.configs["bootstrap.servers"], name)):
        results[f"source {case}: {i}"] = [text(r.key), text(r.value), [header for header, _ in r.headers]]
        results |= {f"source {case}: {i}, header {header}": text(value) for header, value in r.headers}
    return results


def data_scenario(worker, tag, sinks, sources):
    for topic, (config, _) in sinks.items():
        name = f"{tag}-{topic}"
        worker.create(name, {"connector.class": FILE_SINK, "topics": topic, "file": os.path.abspath(name + ".out"),
                             "key.converter": STRING, "errors.tolerance": "all", "errors.deadletterqueue.topic.name": name + "-dead",
                             "errors.deadletterqueue.topic.replication.factor": 1,
                             "errors.deadletterqueue.context.headers.enable": True, **config})
    for case, config in sources.items():
        worker.create(f"{tag}-from-{case}", {"connector.class": FILE_SOURCE, "topic": f"{tag}-from-{case}",
                                             "file": os.path.abspath(case + ".in"), **config})
    states = {}
    for case in sources:
        name = f"{tag}-from-{case}"
        assert until(lambda: worker.offsets(name) or [t for t in worker.tasks(name) if t["state"] == "FAILED"]), name
        states[case] = worker.tasks(name)[0]["state"]
    for topic, (_, records) in sinks.items():
        name = f"{tag}-{topic}"
        assert until(lambda: [o["offset"]["kafka_offset"] for o in worker.offsets(name)] == [len(records)], 60), worker.tasks(name)
    worker.stop()
    results = {}
    for topic, (_, records) in sinks.items():
        results |= sink_results(worker, f"{tag}-{topic}", records)
    for case, state in states.items():
        results |= source_results(worker, f"{tag}-from-{case}", case, state)
    return results


def test_data(file_jars, start_node, connect, check):
    node = start_node(*QUICK_GROUPS)
    client, sinks, sources = connect(node), plan_sinks(), {}
    for topic, (_, records) in sinks.items():
        fill(client, topic, [record[1:] for record in records])
        assert [client.create(f"{tag}-{topic}-dead", configs=KEEP) for tag in TAGS] == [0, 0]
    for roles, cases in (["key", "value"], data_cases.SOURCES), (["header"], data_cases.HEADER_SOURCES):
        for case, (converter, chain, lines) in cases.items():
            with open(case + ".in", "w") as f:
                f.writelines(line + "\n" for line in lines)
            sources[case] = chain_config([(chain, None)])
            for role in roles:
                sources[case] |= converter_config(role, converter)
    results = run_both(node, file_jars, lambda worker, tag: data_scenario(worker, tag, sinks, sources), distributed=False)
    compare(check, *results, DATA_DIFFERENCES)


# --- the PostgreSQL sink

def row(a, key=1):
    return struct(key and {"id": key}) + "\t" + struct({"a": a})


LONG = "n" * 63
# Topic: the type of the column a, the records, and the result from Debezium and from rookery. A result is the column's
# values, or FAILED. All connectors have errors.tolerance=all, and those that end in _dead have a dead-letter topic.
SINK_CASES = {
    **{name + suffix: (column, record, "FAILED", ours) for suffix, ours in [("", "FAILED"), ("_dead", [])] for name, column, record in [
        ("keyless", "int", row(1, None)), ("orphan", "int REFERENCES keyless", row(2)), ("longer", "varchar(1)", row("xy")),
        ("wider", "smallint", row(1 << 20)), ("labels", "label", row("new"))]},
    "known_label": ("label", row("old"), ["old"], ["old"]),
    "fraction": ("int", row(({"type": "double"}, 1.75)), [2], "FAILED"),
    "identities": ("int GENERATED ALWAYS AS IDENTITY", row(7), "FAILED", [7]),
    "computed": ("int GENERATED ALWAYS AS (2 * id) STORED", row(7), "FAILED", [2]),
    "unparsed": ("int", "\tgibberish\n" + row(1), [1], [1]),
    LONG + "1": ("int", row(1), "FAILED", [1]),
    LONG + "2": ("int", row(2), "FAILED", "FAILED"),
}
SLOW_CASE = {"slow": ("int CHECK (pg_sleep(a) IS NOT NULL)", row(3), "FAILED", [3])}


def sink_result(worker, pg, tag, topic, count):
    def has_failed():
        return [t["state"] for t in worker.tasks(name)] == ["FAILED"]

    name = f"{tag}-{topic}"
    config = pg.sink(tag + "?stringtype=unspecified", topics=topic, flush_max_retries=0, connection_pool_min_size=1, connection_pool_acquire_increment=1,
                     connection_username="hasty" if topic in SLOW_CASE else "postgres",
                     **TOLERANT if topic.endswith("_dead") else {"errors_tolerance": "all"})
    status, body = worker.call("PUT", f"/connectors/{name}/config", config)
    if status == 400 and "63 bytes" in body["message"]:
        return "FAILED"
    assert until(lambda: has_failed() or [o["offset"]["kafka_offset"] for o in worker.offsets(name)] == [count]), (name, body)
    result = "FAILED" if has_failed() else [r["a"] for r in pg.rows(topic, tag)]
    print("#", name, result, re.findall(r"Caused by: (.*)", worker.tasks(name)[0].get("trace", ""))[-1:])
    worker.call("DELETE", f"/connectors/{name}")
    return result


def test_sink(java_plugins, start_node, port, check):  # noqa: F811
    start_node(*QUICK_GROUPS)
    pg, broker, cases = Postgres(port + 5), f"127.0.0.1:{port}", SINK_CASES
    if int(pg.sql("SHOW server_version_num")) >= 170000:
        pg.sql("CREATE ROLE hasty LOGIN SUPERUSER; ALTER ROLE hasty SET transaction_timeout = '2s'")
        cases = cases | SLOW_CASE
    for topic, case in cases.items():
        subprocess.run(["kcat", "-b", broker, "-PZ", "-K", "\t", "-t", topic], input=case[1], text=True, check=True)
    for i, (tag, java) in enumerate(zip(TAGS, (java_plugins, None))):
        pg.sql("CREATE DATABASE " + tag)
        pg.sql("CREATE TYPE label AS ENUM ('old');" + "".join(
            f"CREATE TABLE IF NOT EXISTS {topic} (id int PRIMARY KEY, a {case[0]});" for topic, case in cases.items()), tag)
        worker = Worker(broker, port + 2 + i, None, java, {"offset.flush.interval.ms": 200}).start()
        for topic, case in cases.items():
            check.equal(f"{tag}: {topic}", sink_result(worker, pg, tag, topic, len(case[1].splitlines())), case[2 + i])
        check.equal(f"{tag}: whether a skip is logged", "VALUE_CONVERTER" in worker.output(), not java)
        worker.stop()
