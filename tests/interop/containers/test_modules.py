"""The Kafka modules of Testcontainers start the image, with the snippets of doc/install.md.

A mode is a change of the snippet. The program prints the address, and the test produces and consumes there.
"""
import json
import os
import re
import shutil
import subprocess
import sys
from datetime import datetime
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer

from cluster import sh
from command import Result
from debian_root import CACHE, cached
from examples import sections
from waiting import until

MODULES = Path(__file__).with_name("modules")
PYTHON_VERSION, NODE_VERSION = "4.16.0", "12.2.0"
NODE_VERSION_FOR_PODMAN = "10.28.0"  # see WITHOUT_EXPOSE in engine.py
FRAMES = {
    "java": """import org.testcontainers.kafka.*;
        import org.testcontainers.utility.DockerImageName;
        void main() throws Exception {
            SNIPPET
            IO.println("servers " + servers);
            System.in.read();
            kafka.stop();
        }""",
    "python": "SNIPPET\nimport sys\nprint('servers', servers, flush=True)\nsys.stdin.read()\nkafka.stop()",
    "go": """package main
        import ("context"; "fmt"; "io"; "log"; "os"; "github.com/testcontainers/testcontainers-go/modules/kafka")
        func main() {
            ctx := context.Background()
            SNIPPET
            if err != nil { log.Fatal(err) }
            fmt.Println("servers", servers[0])
            io.ReadAll(os.Stdin)
            if err := container.Terminate(ctx); err != nil { log.Fatal(err) }
        }""",
    "js": "SNIPPET\nconsole.log('servers', servers);\nfor await (const _ of process.stdin);\nawait kafka.stop();",
}


def write_program(path, language, changes):
    [snippet] = [example.text for example in sections("install")["Testcontainers"] if example.language == language]
    for old, new in changes.items():
        assert old in snippet, old
        snippet = snippet.replace(old, new)
    Path(path).write_text(FRAMES[language].replace("SNIPPET", snippet))


@pytest.fixture
def run(engine, check):
    """run(*command, **client settings): starts the program, uses its broker, and ends it. Returns the cluster ID."""
    # The library's own images cannot be pulled. The engine is local, even if this machine is a container.
    os.environ.update(TESTCONTAINERS_RYUK_DISABLED="true", TESTCONTAINERS_CHECKS_DISABLE="true",
                      TESTCONTAINERS_CONNECTION_MODE="docker_host", TESTCONTAINERS_HOST_OVERRIDE="localhost")

    def run(*command, settings={}):
        with open("out", "w") as out:
            program = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=out, stderr=out)

        def address():
            return re.search(r"^servers (?:\w+://)?(.*)\n", Path("out").read_text(), re.M)
        until(lambda: address() or program.poll() is not None, 240)
        container = sh("podman", "ps", "-aq").strip()

        def log():
            return Result("podman", "logs", "--timestamps", container).text
        assert address(), Path("out").read_text()[-2000:] + log()
        client = {"bootstrap.servers": address()[1], "broker.address.family": "v4", **settings}
        producer = Producer({**client, "enable.idempotence": True})
        producer.produce("t", b"hello")
        assert producer.flush(120) == 0, log()
        consumer = Consumer({**client, "group.id": "g", "auto.offset.reset": "earliest"})
        consumer.subscribe(["t"])
        check.equal("a group reads the record through the published port", consumer.poll(120).value(), b"hello")
        cluster_id = consumer.list_topics(timeout=120).cluster_id
        consumer.close()
        del producer
        check.equal("no step of the module fails", re.findall(r".*(?:ERROR|not found|denied|failed).*", log()), [])
        times = json.loads(sh("podman", "inspect", container))[0]["State"]["StartedAt"], re.search(r"(\S+) The broker is ready", log())[1]
        started, ready = (datetime.fromisoformat(text) for text in times)
        print(f"# the broker was ready {(ready - started).total_seconds():.1f} s after the container started")
        program.communicate(timeout=120)
        check.equal("the module removes the container", (program.returncode, sh("podman", "ps", "-aq")), (0, ""))
        return cluster_id
    return run


@pytest.fixture(scope="session")
def jars():
    version = re.findall(r"<version>(.*?)<", (MODULES / "pom.xml").read_text())[-1]
    return cached(CACHE / f"testcontainers/java-{version}", lambda new: sh(
        "mvn", "-q", "-B", "-f", MODULES / "pom.xml", "dependency:copy-dependencies", f"-DoutputDirectory={new}"))


CONFLUENT = {"apache/kafka": "confluentinc/cp-kafka"}
OLDER = CONFLUENT | {"new KafkaContainer(": "new org.testcontainers.containers.KafkaContainer("}
JAVA = {
    "apache": {},
    "listener": {"(image)": '(image).withNetwork(org.testcontainers.containers.Network.newNetwork()).withListener("kafka:19092")'
                            '.withEnv("KAFKA_LOG4J_ROOT_LOGLEVEL", "ERROR")'},
    "confluent": CONFLUENT | {"new KafkaContainer(": "new ConfluentKafkaContainer("},
    "older": OLDER,
    "older-kraft": OLDER | {"(image)": "(image).withKraft()"},
}


@pytest.mark.parametrize("mode", JAVA)
def test_java(jars, run, mode):
    write_program("Main.java", "java", JAVA[mode])
    run("java", "-XX:TieredStopAtLevel=1", "-cp", f"{jars}/*", "Main.java")


@pytest.fixture(scope="session")
def python_packages():
    def make(new):
        sh(sys.executable, "-m", "venv", new)
        sh(new / "bin/python", "-m", "pip", "install", "-q", f"testcontainers=={PYTHON_VERSION}", "packaging")  # which it forgets to require
    return cached(CACHE / f"testcontainers/python-{PYTHON_VERSION}-{sys.implementation.cache_tag}", make)


PYTHON = {"default": {}, "untagged": {":8.0.0": ""}, "kraft": {".start()": ".with_kraft().start()"}}


@pytest.mark.parametrize("mode", PYTHON)
def test_python(python_packages, run, mode):
    write_program("main.py", "python", PYTHON[mode])
    run(python_packages / "bin/python", "-I", "main.py")


@pytest.fixture(scope="session")
def go_modules():
    sh("go", "mod", "download", cwd=MODULES)


GO = {"default": {', kafka.WithClusterID("test-cluster")': ""}, "cluster-id": {},
      "tls": {"kafka.WithClusterID": "kafka.WithTLS(), kafka.WithClusterID", "Brokers(": "BrokersTLS("}}
UNVERIFIED = {"enable.ssl.certificate.verification": False, "ssl.endpoint.identification.algorithm": "none"}


@pytest.mark.parametrize("mode", GO)
def test_go(go_modules, run, check, mode):
    shutil.copytree(MODULES, "go")
    write_program("go/main.go", "go", GO[mode])
    sh("go", "build", "-trimpath", "-buildvcs=false", "-o", "../main", cwd="go")
    cluster_id = run("./main", settings={"security.protocol": "SSL", **UNVERIFIED} if mode == "tls" else {})
    check.equal("the cluster has the given ID, or else the module's", cluster_id == "test-cluster", mode != "default")


@pytest.fixture(scope="session", params=[NODE_VERSION, NODE_VERSION_FOR_PODMAN])
def node_packages(request):
    return cached(CACHE / f"testcontainers/node-{request.param}", lambda new: sh(
        "npm", "install", "--no-fund", "--no-audit", "--ignore-scripts", "--prefix", new, f"@testcontainers/kafka@{request.param}"))


SECURE = """.withKraft().withSaslSslListener({port: 9096, sasl: {mechanism: "SCRAM-SHA-512", user: {name: "ann", password: "secret"}},
    keystore: {content: (await import("node:fs")).readFileSync("store.pfx"), passphrase: "sesame"}}).start()"""
NODE = {"default": {}, "zookeeper": {"8.0.0": "7.9.0"}, "kraft": {".start()": ".withKraft().start()"},
        "sasl": {".start()": SECURE, "9093": "9096"}}
ANN = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "ann", "sasl.password": "secret", **UNVERIFIED}


@pytest.mark.parametrize("mode", NODE)
def test_node(node_packages, run, mode):
    image = {"rookery:": "rookery-unexposed:"} if node_packages.name.endswith(NODE_VERSION) else {}
    os.symlink(node_packages / "node_modules", "node_modules")
    sh("sh", "-ec", """openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout key -out cert
        openssl pkcs12 -export -inkey key -in cert -passout pass:sesame > store.pfx""")
    write_program("main.mjs", "js", NODE[mode] | image)
    run("node", "main.mjs", settings=ANN if mode == "sasl" else {})
