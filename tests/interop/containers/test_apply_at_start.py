"""The image applies mounted files of topics and users when it starts, and a failure is visible."""
from pathlib import Path

from command import Result
from examples import sections
from waiting import until


def topics(*execute):
    return Result(*execute, "rookery", "topics", "--list").require().out.split()


def test_manual(compose_program, engine, check):
    engine.run_health_checks()
    for name, example in zip(("topics.yaml", "compose.yaml"), sections("apply")["In a container"]):
        Path(name).write_text(example.text)
    compose = compose_program, "-p", "apply"
    Result(*compose, "up", "--wait", "--pull", "never").require()
    check.equal("a healthy container has its topics", topics(*compose, "exec", "kafka"), ["orders"])
    check.says("its log has the plan", Result(*compose, "logs"), 0, "create topic orders", "Applied 1 change.")
    Result(*compose, "down", "--volumes").require()


def test_variables_and_failure(engine, scratch, check):
    def logs(text):
        return until(lambda: text in Result("podman", "logs", "node").text, 120)

    def applied():
        return Result(*execute, "test", "-e", "/dev/shm/rookery-applied").status == 0

    execute = "podman", "exec", "-e", "ROOKERY_BOOTSTRAP_SERVER=localhost:29092", "node"
    variables = ["ROOKERY_APPLY=/files", "ROOKERY_APPLY_OPTIONS=--prune topics --timeout 200", "KAFKA_NODE_ID=1", "KAFKA_PROCESS_ROLES=broker,controller",
                 "KAFKA_LISTENERS=CONTROLLER://:9093,SECURE://:9092,INSIDE://0.0.0.0:29092", "KAFKA_INTER_BROKER_LISTENER_NAME=INSIDE",
                 "KAFKA_ADVERTISED_LISTENERS=SECURE://localhost:9092,INSIDE://localhost:29092", "KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512",
                 "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,SECURE:SASL_PLAINTEXT,INSIDE:PLAINTEXT",
                 "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER", "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093"]
    Path("files").mkdir()
    file = Path("files/topics.yaml")
    file.write_text("topics: [{name: a}, {name: b}]")
    Result("podman", "run", "-d", "--name", "node", "-v", f"{scratch}/files:/files:ro", *(f"--env={v}" for v in variables), "rookery").require()
    check("the files are applied through the plaintext listener", logs("Applied 2 changes.") and until(applied, 60))

    file.write_text("topics: [{name: a, partitons: 2}]")
    Result("podman", "restart", "node").require()
    check("a mistake is logged with its line", logs("/files/topics.yaml, line 1: unknown field") and logs("ERROR rookery apply"))
    check("the marker is missing", not applied())
    check("the node still serves its topics", until(lambda: Result(*execute, "rookery", "topics", "--list").out == "a\nb\n", 120))

    file.write_text("topics: [{name: a}]")
    Result("podman", "restart", "node").require()
    check("the corrected file is applied", until(applied, 120))
    check.equal("with the options", topics(*execute), ["a"])
    Result("podman", "stop", "node").require()
    check.equal("the node stops cleanly", Result("podman", "inspect", "-f", "{{.State.ExitCode}}", "node").out, "0\n")


def test_create_topics_variable(engine, scratch, check):
    def start(name, value):
        Result("podman", "run", "-d", "--name", name, "-v", "data:/var/lib/kafka/data", f"--env=KAFKA_CREATE_TOPICS={value}",
               "--env=KAFKA_LISTENERS=PLAINTEXT://:9092", "--env=KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092", "rookery").require()

    def describe(name, topic):
        return Result("podman", "exec", name, "rookery", "topics", "--describe", "--topic", topic).text

    start("first", "a:3:1, b:1:1:compact,\nc")
    assert until(lambda: Result("podman", "exec", "first", "test", "-e", "/dev/shm/rookery-applied").status == 0, 120)
    check.equal("the topics exist", topics("podman", "exec", "first"), ["a", "b", "c"])
    check("with their settings", "PartitionCount: 3" in describe("first", "a") and "cleanup.policy=compact" in describe("first", "b"))
    check("the variable causes no warning", "KAFKA_CREATE_TOPICS" not in Result("podman", "logs", "first").text)
    Result("podman", "stop", "first").require()

    start("second", "a:5:1:compact,bad:many:1,d:1:1")
    check("a bad entry is named", until(lambda: 'ERROR cannot create "bad:many:1"' in Result("podman", "logs", "second").text, 120))
    check("the others are created", until(lambda: topics("podman", "exec", "second") == ["a", "b", "c", "d"], 60))
    check("an existing topic is unchanged", "PartitionCount: 3" in (got := describe("second", "a")) and "compact" not in got)
