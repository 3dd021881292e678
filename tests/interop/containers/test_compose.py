"""Runs the services of the files in pack/compose, as `docker-compose config` resolves them."""
import json
import os
import re

import pytest

from cluster import ROOKERY, ROOT, sh
from container import GATEWAY, Container, Engine, Sandbox, publish
from control_plane import poll, run
from kubelet import http_status
from load import PARTITIONS, TOPIC, Load
from minio import install
from postgres_server import PostgresServer

with open(os.path.join(ROOT, "pack/Containerfile")) as f:
    CONTAINERFILE = f.read()
COMMAND = json.loads(re.search(r"^CMD (.*)", CONTAINERFILE, re.M)[1])
USER = int(re.search(r"^USER (.*)", CONTAINERFILE, re.M)[1])


@pytest.fixture(scope="session")
def compose():
    return install("docker-compose", "docker-compose")


@pytest.fixture
def engine(namespace, scratch):
    return Engine(scratch)


class Service:
    def __init__(self, engine, folder, name, definition):
        self.name, self.definition, self.sandbox = name, definition, Sandbox(engine)
        self.log = os.path.join(folder, name + ".log")
        self.mounts = [(os.path.join(folder, v["source"]), v["target"], False) for v in definition.get("volumes", [])]
        for source, _, _ in self.mounts:
            os.makedirs(source)
            os.chown(source, USER, 0)  # a new volume gets the owner of the image's directory
        for port in definition["ports"]:
            publish(port["host_ip"], int(port["published"]), lambda port=port: (self.sandbox.address, port["target"]))

    def start(self):
        env = self.definition["environment"]
        self.container = Container(self.sandbox, self.definition.get("command") or COMMAND, env, self.mounts, USER, USER, self.log)

    def healthy(self):
        kind, *command = self.definition["healthcheck"]["test"]
        return kind == "CMD" and self.container.run(*command)[0] == 0


@pytest.mark.parametrize("name, bootstrap, internal", [
    ("single-node", "localhost:9092", "rookery:19092"),
    ("three-nodes", "localhost:9092,localhost:9192,localhost:9292", "rookery-1:19092")], ids=["single-node", "three-nodes"])
def test_file(check, compose, engine, name, bootstrap, internal):
    path, folder = os.path.join(ROOT, "pack/compose", name + ".yaml"), os.path.join(engine.folder, name)
    status, output, error = run(compose, "-f", path, "config", "--format", "json")
    if not check(f"{name}: docker-compose accepts the file without a warning", status == 0 and not error, error):
        return
    services = [Service(engine, folder, *item) for item in json.loads(output)["services"].items()]
    check(f"{name}: it builds pack/Containerfile, and publishes ports only on the loopback address", all(
        s.definition["build"] == {"context": ROOT, "dockerfile": "pack/Containerfile"}
        and all(p["host_ip"] == "127.0.0.1" for p in s.definition["ports"]) for s in services))
    engine.set_hosts([(s.sandbox.address, s.name) for s in services])
    services[0].start()
    if len(services) > 1:
        check(f"{name}: a node without a quorum is not healthy",
              poll(lambda: http_status("127.0.0.1", 9644, "/health/live")) and not services[0].healthy())
    for service in services[1:]:
        service.start()
    if not check(f"{name}: all services become healthy", poll(lambda: all(s.healthy() for s in services))):
        return
    status, output = services[-1].container.run("rookery", "topics", "--bootstrap-server", internal, "--create",
                                                "--topic", TOPIC, "--partitions", str(PARTITIONS))
    check(f"{name}: a client in a container creates a topic", status == 0, output.strip())
    load = Load(folder, bootstrap)
    ask = [ROOKERY, "get-offsets", "--bootstrap-server", bootstrap, "--topic", TOPIC]
    lagging = [ROOKERY, "topics", "--bootstrap-server", bootstrap, "--describe", "--under-replicated-partitions"]
    for service in services:
        offsets = sh(*ask)
        poll(lambda: sh(*ask) != offsets)
        status = service.container.stop(60)
        service.start()
        check(f"{name}: {service.name} restarts under load",
              status == 0 and poll(lambda: service.healthy() and run(*lagging)[:2] == (0, "")))
    load.finish(check, name)
    load.verify(check, name, bootstrap)
    status, output, error = run(ROOKERY, "console-consumer", "--bootstrap-server", bootstrap, "--topic", TOPIC,
                                "--group", "g", "--from-beginning", "--max-messages", "1", "--timeout-ms", "90000",
                                "--formatter-property", "print.value=false",
                                "--formatter-property", "print.offset=true")
    check(f"{name}: a consumer group works", status == 0 and "Offset:" in output, error)


def test_postgres(check, compose, engine):
    """The machine's PostgreSQL stands in for the image, with the file's arguments and schema."""
    folder = os.path.join(engine.folder, "postgres")
    status, output, error = run(compose, "-f", os.path.join(ROOT, "pack/compose/postgres.yaml"), "config", "--format", "json")
    if not check("postgres: docker-compose accepts the file without a warning", status == 0 and not error, error):
        return
    project = json.loads(output)
    node, worker = (Service(engine, folder, name, project["services"][name]) for name in ("rookery", "connect"))
    for config in worker.definition["configs"]:
        with open(engine.root + config["target"], "w") as f:
            f.write(project["configs"][config["source"]]["content"])
    os.chmod(engine.folder, 0o755)
    os.chdir(folder)
    pg = PostgresServer(5432)
    pg.sql(project["configs"]["schema"]["content"])
    pg.crash()
    with open(pg.data + "/pg_hba.conf", "a") as f:
        f.write("host all all all trust\n")
    pg.start("listen_addresses=*", "wal_level=replica", *(a.removeprefix("--") for a in project["services"]["postgres"]["command"][1:]))
    engine.set_hosts([(node.sandbox.address, "rookery"), (GATEWAY, "postgres")])
    for service in node, worker:
        service.start()
        check(f"postgres: {service.name} becomes healthy", poll(service.healthy))
    status, output = node.container.run("rookery", "console-consumer", "--bootstrap-server", "rookery:19092", "--topic", "shop.public.orders",
                                        "--from-beginning", "--max-messages", "1", "--timeout-ms", "60000")
    check("postgres: the first event arrives", '"item":"first"' in output, output[-500:])
    check("postgres: the services stop cleanly", [s.container.stop(60) for s in (worker, node)] == [0, 0])
    pg.crash()
