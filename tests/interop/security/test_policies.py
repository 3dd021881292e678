"""Topic policies: each rule on each path with Kafka's Java clients, the commands of doc/multi-tenancy.md, and a move to Kafka and back."""
import glob
import os
import re
import shlex
import subprocess
import time

import pytest

import schema
from cluster import INTEROP, KAFKA, ROOKERY, ROOT, sh
from node import page
from sites import Result, Site
from tiers import alter
from waiting import until

BROKER, POLICY_VIOLATION = 4, 44
# A topic with the defaults below breaks the first value of each key, and satisfies the second.
RULES = [("name.pattern", "[A-Z]+", "[a-z0-9.-]+"), ("partitions.min", 3, 2), ("partitions.max", 1, 2),
         ("replication.factor.min", 3, 2), ("replication.factor.max", 1, 2),
         ("config.min.insync.replicas.min", 3, 2), ("config.min.insync.replicas.max", 1, 2),
         ("config.delete.retention.ms.min", 86400001, 86400000), ("config.retention.ms.max", 60000, -1),
         ("config.cleanup.policy.values", "compact", "compact,delete"), ("config.compression.type.values", "zstd", "producer"),
         ("total.topics.max", 0, 1), ("total.partitions.max", 1, 2), ("total.retention.bytes.max", 1999999, 2000000)]
SETTINGS = ["num.partitions=2", "default.replication.factor=2", "log.retention.bytes=1000000", "auto.create.topics.enable=true",
            "errors.deadletterqueue.auto.create.topics.enable=true", "group.streams.min.heartbeat.interval.ms=200",
            "group.streams.heartbeat.interval.ms=200", "group.streams.initial.rebalance.delay.ms=0",
            "mirror.metadata.refresh.interval.ms=500", "rookery.http.listeners=HOST:9644"]


@pytest.fixture
def check(check):
    """Prints the detail only for a failure."""
    return lambda what, good, detail="": check(what, bool(good), "" if good else str(detail))


@pytest.fixture(scope="session")
def jars():
    return sh(f"{INTEROP}/kafka/fetch", "apps").strip()


@pytest.fixture
def site(jars, namespace, scratch, check):
    """Three nodes. Their attribute client is the process of Policies.java."""
    site = Site(scratch, "main", 1, 3, SETTINGS)
    with open("java.log", "w") as log:
        site.client = subprocess.Popen([KAFKA, f"{INTEROP}/java/Policies.java", site.bootstrap(), f"{scratch}/state"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True, env={**os.environ, "KAFKA_LIBS": jars})
    yield site
    check("all nodes stop cleanly", (codes := site.term()) == [0, 0, 0], codes)


def java(site, command):
    print(command, file=site.client.stdin, flush=True)
    return site.client.stdout.readline().strip()


def must(site, command):
    got = java(site, command)
    assert got == "ok", f"{command}: {got}"


def policy(site, name, *keys):
    must(site, "broker  " + " ".join(f"rookery.policy.{name}.{key}" for key in keys))


def refused(got, text):
    return got.startswith("PolicyViolationException") and text in got


def exists(site, topic):
    return topic in site.run("topics", "--list").out.split()


def logged(site, text):
    return any(text in m.words() for m in site.members)


def counter(site, name):
    pages = [page(f"{m.addr}:9644") for m in site.members]
    return sum(float(re.search(rf"^{name} (\S+)", text, re.M)[1]) for text in pages)


def doctor(cluster):
    return cluster.run("cluster", "doctor", "--only", "policies", "--sample", "0")


def test_manual(kafka_libs, site, check):
    """Each command prints what the page shows. Kafka's tools repeat the steps under another name."""
    text = open(os.path.join(ROOT, "doc/multi-tenancy.md")).read().split("\n## Topic policies\n")[1]
    text = text.replace("localhost:9092", site.bootstrap())
    check("the doctor is silent without policies", (got := doctor(site)).status == 0 and "Kafka" not in got.text, got)
    for name in ("shop", "store"):
        steps = "".join(re.findall(r"```console\n(.*?)```", text.replace("shop", name), re.S)).split("$ ")[1:]
        assert len(steps) >= 7
        for step in steps:
            command, output = step.split("\n", 1)
            program, tool, *words = shlex.split(command)
            if program == "cat":
                with open(tool, "w") as f:
                    f.write(output)
                continue
            argv = [KAFKA, "kafka-" + tool] if name == "store" and tool != "cluster" else [ROOKERY, tool]
            reads = "doctor" in words or "--describe" in words  # a broker may lag behind the controller
            check(f"manual: {argv[1]} prints {output[:50].strip()!r}",
                  until(lambda: output.strip() in Result(*argv, *words).text, 30 * reads), Result.all[-1])
    check("warn mode logs the rule", logged(site, "mode=warn. Topic 'shop.orders' would violate policy shop: retention.ms is -1"))
    check("warnings and refusals are counted", counter(site, "rookery_policy_warnings_total") == counter(site, "rookery_policy_refusals_total") == 2)
    check("the doctor says that Kafka ignores policies", (got := doctor(site)).has(1, "Apache Kafka nodes ignore them"), got)


def test_creation(site, check):
    for path in ("create", "assign", "validate"):
        for i, (key, bad, good) in enumerate(RULES):
            name = f"{path}{i}"
            policy(site, name, f"topics={name}", f"{key}={bad}")
            first = java(site, f"{path} {name}")
            policy(site, name, f"{key}={good}")
            second = java(site, f"{path} {name}")
            check(f"{path}: {key}", refused(first, f"{name}.{key}") and str(bad) in first and second == "ok", (first, second))


def indirectly(site, check, path, pattern, start=None, retry=None, shows=logged, more_rules=()):
    """A broker creates the topic: not while a rule forbids it, but once the rule allows it."""
    for i, (key, bad, good) in enumerate([*RULES, *more_rules]):
        name = f"{path}{i}"
        topic = pattern.format(name)

        def after_retry(condition, argument):
            if retry:
                retry(topic)
            time.sleep(0.1)
            return condition(site, argument)
        policy(site, name, f"topics={topic}", f"{key}={bad}")
        if start:
            start(name)
        blocked = until(lambda: after_retry(shows, f"rookery.policy.{name}.{key}"), 60) and not exists(site, topic)
        policy(site, name, f"{key}={good}")
        if not check(f"{path}: {key}", blocked and until(lambda: after_retry(exists, topic), 60), f"blocked: {blocked}"):
            return


def test_automatic(site, check):
    indirectly(site, check, "auto", "{}", retry=lambda topic: must(site, f"auto {topic}"))


def test_streams(site, check):
    must(site, "create input")
    indirectly(site, check, "streams", "{}-r-repartition", start=lambda name: must(site, f"streams {name}"),
               shows=lambda _, text: text in open("java.log").read(),
               more_rules=[("overrides.allowed", "", "cleanup.policy,segment.bytes,retention.ms,message.timestamp.type")])


def test_dead_letters(site, check):
    must(site, "create jobs")
    indirectly(site, check, "letters", "dlq.{}", start=lambda name: must(site, f"group workers errors.deadletterqueue.topic.name=dlq.{name}"),
               retry=lambda _: must(site, "reject workers"), more_rules=[("overrides.allowed", "", "errors.deadletterqueue.group.enable")])


def test_mirrors(site, scratch, check):
    def shows(site, text):
        return text in site.mirrors("--describe").text
    source = Site(scratch, "source", 2, 1)
    with open("source.properties", "w") as f:
        f.write(f"bootstrap.servers={source.bootstrap()}\n")
    assert site.mirrors("--create", "--mirror", "m", "--mirror-config", f.name).status == 0
    assert source.create("mirror", 2, 1) == 0 and site.mirrors("--start", "--mirror", "m", "--topics", "mirror.*").status == 0
    indirectly(site, check, "mirror", "{}", start=lambda name: source.create(name, 2, 1, retention_bytes=1000000), shows=shows)
    policy(site, "copy", "topics=mirror", "partitions.max=2", "config.retention.ms.min=60000")
    source.run("configs", "--alter", "--topic", "mirror", "--add-config", "retention.ms=5")
    check("mirror: a config of the source", until(lambda: shows(site, "copy.config.retention.ms.min"), 60), Result.all[-1])
    source.run("topics", "--alter", "--topic", "mirror", "--partitions", "3")
    check("mirror: more partitions", until(lambda: shows(site, "copy.partitions.max"), 60), Result.all[-1])
    assert site.mirrors("--stop", "--mirror", "m", "--topics", "mirror.*").status == 0
    source.close()


def replace_configs(site, topic, pair):
    """AlterConfigs, which the Java client no longer has."""
    with site[1].conn(60) as c:
        resources = [dict(resource_type=2, resource_name=topic, configs=[dict(zip(("name", "value"), pair.split("=")))])]
        got, = schema.ask(c, "alter_configs", 0, resources=resources)["responses"]
        return {0: "ok", POLICY_VIOLATION: f"PolicyViolationException: {got['error_message']}"}.get(got["error_code"], f"error {got['error_code']}")


def test_changes(site, check):
    configs = [("config.retention.ms.min=60000", "retention.ms=59999", "retention.ms=-1"),
               ("config.retention.ms.max=604800000", "retention.ms=-1", "retention.ms=5"),
               ("config.min.insync.replicas.min=2", "min.insync.replicas=1", "min.insync.replicas=3"),
               ("config.min.insync.replicas.max=2", "min.insync.replicas=3", "min.insync.replicas=1"),
               ("config.cleanup.policy.values=delete", "cleanup.policy=compact,delete", "cleanup.policy=delete"),
               ("config.compression.type.values=producer", "compression.type=lz4", "compression.type=producer"),
               ("overrides.allowed=segment.ms", "flush.ms=5", "segment.ms=5"),
               ("total.retention.bytes.max=3000000", "retention.bytes=1500001", "retention.bytes=1500000")]
    cases = [(path, *case) for path in ("create", "topic", "replace") for case in configs] + [
        ("grow", "partitions.max=3", 4, 3), ("grow", "partitions.min=4", 3, 4), ("grow", "total.partitions.max=3", 4, 3),
        ("grow", "total.retention.bytes.max=3000000", 4, 3),
        ("reassign", "replication.factor.min=2", "1", "1 2 3"), ("reassign", "replication.factor.max=2", "1 2 3", "3 1")]
    for i, (path, rule, *values) in enumerate(cases):
        name = f"change{i}"
        if path != "create":
            must(site, f"create {name}")
        policy(site, name, f"topics={name}", rule)
        got = [replace_configs(site, name, v) if path == "replace" else java(site, f"{path} {name} {v}") for v in values]
        check(f"{path}: {rule}", refused(got[0], rule.split("=")[0]) and got[1] == "ok", got)
    must(site, "create kept")
    policy(site, "kept", "topics=kept", "delete.enable=false", "config.segment.ms.min=1000")
    check("a cluster-wide default", refused(got := java(site, "broker  log.roll.ms=5"), "Topic 'kept'"), got)
    check("one broker's default", refused(got := java(site, "broker 1 log.roll.ms=5"), "for one broker"), got)
    check("a contradiction", (got := java(site, "broker  rookery.policy.kept.config.segment.ms.max=5")).startswith("InvalidConf"), got)
    (active := site.active()).term()
    check("a protected topic, after a failover", refused(got := java(site, "delete kept"), "delete.enable"), got)
    assert active.start(60) and site.whole()
    policy(site, "kept", "delete.enable")
    must(site, "delete kept")


def test_plugins(site, check):
    """Exemptions, a required prefix, rule sets of which the first wins, and a limit for the whole cluster."""
    policy(site, "names", "name.pattern=app-.*|sys-.*", "topics.exclude=_.*|connect-.*")
    policy(site, "first", "topics=app-audit.*", "config.retention.ms.values=-1")
    policy(site, "second", "topics=app-.*", "topics.exclude=app-audit.*", "config.retention.ms.max=604800000")
    for topic, rule in [("other", "names"), ("_schemas", None), ("connect-offsets", None), ("app-audit", "first"),
                        ("app-audit retention.ms=-1", None), ("app-a retention.ms=-1", "second"), ("app-a", None)]:
        got = java(site, f"create {topic}")
        check(f"create {topic}: {rule or 'allowed'}", refused(got, f"policy {rule}:") if rule else got == "ok", got)
    policy(site, "names", "total.partitions.max=3")
    check("the cluster's partitions", refused(got := java(site, "create sys-a"), "total.partitions.max") and java(site, "create _a") == "ok", got)
    check("the doctor reports a total", until(lambda: doctor(site).has(1, "policy names is exceeded"), 30), Result.all[-1])
    policy(site, "names", "name.pattern", "topics.exclude", "total.partitions.max")


def test_files(namespace, scratch, check):
    one = Site(scratch, "file", 3, 1)
    node = one[1]

    def create(partitions):
        return one.run("topics", "--create", "--topic", f"t{partitions}", "--partitions", partitions)
    assert create(3).status == 0
    node.configure("rookery.policy.f.partitions.max=2")
    node.hangup()
    assert until(lambda: "Reloaded" in node.words())
    check("SIGHUP loads a policy", (got := create(4)).has(1, "at most 2") and "unknown conf" not in node.words(), got)
    check("the doctor reads the file's policy", (got := doctor(one)).has(1, "t3 violates policy f"), got)
    node.configure("rookery.policy.f.partitions.max=many")
    node.hangup()
    check("an invalid file changes nothing", until(lambda: "has errors" in node.words()) and create(4).has(1, "at most 2"))
    node.term()
    check("an invalid file prevents the start", not node.start(60) and "'many' is not a positive" in node.words(), node.words())


def test_kafka_and_back(kafka_libs, namespace, scratch, check):
    one = Site(scratch, "moved", 4, 1, ["metadata.log.max.record.bytes.between.snapshots=1000"])
    node = one[1]

    def configure(changes):
        with node.conn(60) as c:
            return alter(c, "", changes, BROKER)[0]

    def snapshot_has(*texts):
        files = glob.glob(f"{node.data}/__cluster_metadata-0/*.checkpoint")
        return all(text in open(max(files), "rb").read() for text in texts)
    assert configure("rookery.policy.a.partitions.max=1") == 0
    node.term()
    for action in ("inspect", "give-back"):
        got = Result(ROOKERY, "storage", action, "-c", node.properties)
        check(f"{action} warns", got.has(0, "1 topic policy", "Apache Kafka keeps these configs but ignores them"), got)
    node.kind = "kafka"
    assert one.start(300)
    check("Kafka ignores the policy", one.create("wide", 2, 1) == 0)
    assert configure("rookery.policy.junk=1 rookery.policy.b.topics=( rookery.policy.b.total.topics.max=0") == 0
    check("the doctor finds Kafka's controller", (got := doctor(one)).has(1, "node 1 runs Apache Kafka"), got)
    check("Kafka's snapshot has the policy", until(lambda: snapshot_has(b"policy.junk", b"policy.a.partitions.max")))
    node.term()
    node.kind = "rookery"
    check("the node starts with invalid stored policies", one.start() and one.create("narrow", 1, 1) == 0, node.words())
    check("the policy applies again", (got := one.run("topics", "--alter", "--topic", "narrow", "--partitions", 2)).has(1, "at most 1"), got)
    check("the doctor lists what Kafka accepted", (got := doctor(one)).has(1, "wide violates", "policy b is invalid", "policy junk"), got)
    assert configure(" ".join("rookery.policy." + key for key in ("junk", "b.topics", "b.total.topics.max", "a.partitions.max"))) == 0
    node.term()
    got = Result(ROOKERY, "storage", "inspect", "-c", node.properties)
    check("no warning remains after the policies are deleted", got.status == 0 and "topic polic" not in got.text, got)
