"""Runs the files in pack/compose with Docker Compose. The engine's image takes the place of their build."""
import json
import os
from pathlib import Path

import pytest

from cluster import ROOKERY, ROOT, sh
from command import Result, rookery
from load import PARTITIONS, TOPIC, Load
from postgres_server import PostgresServer
from waiting import until


class Project:
    def __init__(self, program, check, name):
        self.command = [program, "-f", f"{ROOT}/pack/compose/{name}.yaml"]
        got = self("config", "--format", "json")
        check.equal("Compose accepts the file without a warning", got.err, "")
        self.definition = json.loads(got.out)
        ours = {name: service for name, service in self.definition["services"].items() if "build" in service}
        check("it builds pack/Containerfile, and publishes ports only on the loopback address", all(
            s["build"] == {"context": ROOT, "dockerfile": "pack/Containerfile"} and all(p["host_ip"] == "127.0.0.1" for p in s.get("ports", []))
            for s in ours.values()))
        self.services = list(ours)
        self.override("image", {name: {"image": "rookery", "pull_policy": "never"} for name in ours})

    def override(self, name, services):
        Path(name + ".yaml").write_text(json.dumps({"services": services}))
        self.command += ["-f", os.path.abspath(name + ".yaml")]

    def __call__(self, *arguments):
        return Result(*self.command, *arguments).require()

    def up(self, *arguments):
        self("up", "--no-build", "--wait", "--wait-timeout", "240", *arguments)

    def stop(self, service):
        """Returns the exit status."""
        self("stop", "--timeout", "60", service)
        return json.loads(self("ps", "--all", "--format", "json", service).out)["ExitCode"]


@pytest.fixture
def project(compose_program, engine, check):
    engine.run_health_checks()
    return lambda name: Project(compose_program, check, name)


@pytest.mark.parametrize("name, bootstrap, internal", [
    ("single-node", "localhost:9092", "rookery:19092"),
    ("three-nodes", "localhost:9092,localhost:9192,localhost:9292", "rookery-1:19092")], ids=["single-node", "three-nodes"])
def test_file(project, check, scratch, name, bootstrap, internal):
    compose = project(name)
    if len(compose.services) > 1:
        compose("up", "--no-build", "--detach", compose.services[0])
        probe = compose.definition["services"][compose.services[0]]["healthcheck"]["test"][1:]
        check("a node without a quorum is not healthy",
              until(lambda: "error: 503" in Result(*compose.command, "exec", compose.services[0], *probe).text))
    compose.up()
    compose("exec", compose.services[-1], "rookery", "topics", "--bootstrap-server", internal, "--create", "--topic", TOPIC, "--partitions", PARTITIONS)
    load = Load(scratch, bootstrap)
    ask = [ROOKERY, "get-offsets", "--bootstrap-server", bootstrap, "--topic", TOPIC]
    for service in compose.services:
        offsets = sh(*ask)
        assert until(lambda: sh(*ask) != offsets, 120)
        status = compose.stop(service)
        compose.up("--force-recreate", service)
        check(f"{service} is replaced under load", status == 0 and until(
            lambda: (got := rookery(f"topics -b {bootstrap} --describe --under-replicated-partitions")).status == 0 and not got.out, 120))
    load.finish(check, name)
    load.verify(check, name, bootstrap)
    check.says("a consumer group works", rookery(
        f"console-consumer -b {bootstrap} --topic {TOPIC} --group g --from-beginning --max-messages 1 --timeout-ms 90000 "
        "--formatter-property print.value=false --formatter-property print.offset=true"), 0, "Offset:")
    compose("down", "--volumes")
    check.equal("down leaves no container and no volume", sh("podman", "ps", "-aq") + sh("podman", "volume", "ls", "-q"), "")


def test_postgres(project, check):
    """PostgreSQL's image cannot be pulled. The machine's server stands in for it, with the file's arguments and schema."""
    compose = project("postgres")
    compose.up("rookery")
    [network] = json.loads(sh("podman", "network", "inspect", "rookery-postgres_default"))
    compose.override("host", {"connect": {"extra_hosts": ["postgres:" + network["subnets"][0]["gateway"]]}})
    pg = PostgresServer(5432)
    pg.sql(compose.definition["configs"]["schema"]["content"])
    pg.crash()
    with open(pg.data + "/pg_hba.conf", "a") as f:
        f.write("host all all all trust\n")
    pg.start("listen_addresses=*", "wal_level=replica", *(a.removeprefix("--") for a in compose.definition["services"]["postgres"]["command"][1:]))
    compose.up("--no-deps", "connect")
    check.says("the first event arrives", compose(
        *"exec rookery rookery console-consumer --bootstrap-server rookery:19092 --topic shop.public.orders --from-beginning".split(),
        "--max-messages", "1", "--timeout-ms", "60000"), 0, '"item":"first"')
    check.equal("the services stop cleanly", [compose.stop(service) for service in ("connect", "rookery")], [0, 0])
    pg.crash()
