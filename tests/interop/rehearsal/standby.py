"""standby.py: a second cluster, of one node, that mirrors some of the rehearsal's topics."""
import json
import os
import subprocess
import time
from pathlib import Path

from cluster import BROKER, ROOKERY, sh
from schema import Client
from sites import Result
from waiting import until

PORT = 9192


class Standby:
    host, address = "the standby", f"127.0.0.1:{PORT}"

    def __init__(self, source, topics, settings):
        os.makedirs("standby/bucket")
        self.config, self.log = Path("standby/server.properties"), Path("standby/log")
        self.config.write_text("".join(f"{key}={value}\n" for key, value in {
            **settings, "process.roles": "broker,controller", "node.id": 1, "log.dirs": os.path.abspath("standby/data"),
            "listeners": f"PLAINTEXT://{self.address},CONTROLLER://127.0.0.1:{PORT + 1}", "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"1@127.0.0.1:{PORT + 1}", "offsets.topic.replication.factor": 1,
            "remote.log.storage.system.enable": "true", "rsm.config.storage.root": os.path.abspath("standby/bucket")}.items()))
        sh(ROOKERY, "storage", "format", "-t", "standby".ljust(22, "A"), "-c", self.config)
        self.start()
        Path("standby/mirror.properties").write_text(
            Path("kafka/admin/client.properties").read_text() + "groups.include=app-classic,app-visitor-.*\n"
            f"bootstrap.servers={','.join(f'{m.host}:{BROKER}' for m in source.members)}\n")
        self.mirror("--create", "--mirror-config", "standby/mirror.properties")
        self.mirror("--start", "--topics", "|".join(topics))

    def start(self):
        with self.log.open("a") as log:
            self.server = subprocess.Popen([ROOKERY, "server", self.config], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        assert until(lambda: self.run("topics", "--list").status == 0), self.words()[-2000:]

    def crash(self):
        self.server.kill()
        self.server.wait()
        self.start()

    def runs(self):
        return self.server.poll() is None

    def words(self, all=True):
        return self.log.read_text()

    def ask(self, api, version, **request):
        with Client(PORT, host="127.0.0.1") as client:
            return client.ask(api, version, **request)

    def run(self, *words):
        return Result(ROOKERY, *words, "--bootstrap-server", self.address)

    def must(self, *words):
        result = self.run(*words)
        assert result.status == 0, result
        return result.out

    def mirror(self, *words):
        return self.must("cluster-mirrors", "--mirror", "main", *words)

    def await_mirroring(self):
        def stalled():
            mirror, = json.loads(self.mirror("--describe", "--json"))["mirrors"]
            return [(t["name"], p) for t in mirror["topics"] for p in t["partitions"] if p["state"] != "MIRRORING"]
        assert until(lambda: not stalled() or time.sleep(0.5), 180), stalled()[:3]
