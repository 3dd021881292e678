"""shapes.py: the ways in which people configure listeners and the quorum, and a cluster that runs one of them.

Each node has its own network, host name and /etc/hosts. In a template, {name} is a name that resolves everywhere, {ip}
its address, {fqdn} a qualified name for it, {ip6} the node's IPv6 address and {id} its node.id.
"""
import os
import re
import subprocess
from dataclasses import dataclass

from cluster import BROKER, CLUSTER, CONTROLLER, Cluster, Member, directory_id, sh

EMPTY = "PLAINTEXT://:9092,CONTROLLER://:9093"
ZEROS = "PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093"
BY_NAME = "PLAINTEXT://{name}:9092,CONTROLLER://{name}:9093"
BY_IP = "PLAINTEXT://{ip}:9092,CONTROLLER://{ip}:9093"


@dataclass(frozen=True)
class Shape:
    listeners: str
    advertised: str = "PLAINTEXT://{name}:9092"
    voter: str = "{name}:9093"  # a controller's address in the quorum's lists
    # static; both (static, with bootstrap servers too); initial (--initial-controllers); or node 1 is --standalone and
    # the others follow by auto-join or add-controller
    quorum: str = "static"
    # shared: {name}; debian: {name}, but 127.0.1.1 on its own host; private: only its own host resolves it, as 127.0.1.1;
    # unknown: no host does; pod: only its own host does, as an alias of {fqdn}
    hostname: str = "shared"
    controller_names: str = "CONTROLLER"
    isolated: bool = False  # three controllers and three brokers
    lines: tuple[str, ...] = ()


# Reduced from published configurations.
PUBLIC = {
    "bound-to-ip": Shape(BY_IP, "PLAINTEXT://{ip}:9092", "{ip}:9093", hostname="private"),
    "bound-to-name": Shape(BY_NAME, ""),
    "both-quorum-keys": Shape(BY_IP, BY_IP, "{ip}:9093", "both"),
    "zeros": Shape(ZEROS),
    "zeros-ip-voters": Shape(ZEROS, "PLAINTEXT://{ip}:9092", "{ip}:9093", hostname="private"),
    "empty-unadvertised": Shape(EMPTY, ""),
    "empty-ip-voters": Shape(EMPTY, "PLAINTEXT://{ip}:9092", "{ip}:9093", hostname="private"),
    "compose": Shape(ZEROS + ",HOST://0.0.0.0:9094", "PLAINTEXT://{name}:9092,HOST://localhost:{id}9094"),
    "compose-isolated": Shape(EMPTY + ",HOST://:9094", "PLAINTEXT://{name}:9092,HOST://localhost:{id}9094", hostname="private", isolated=True),
    "compose-dynamic": Shape(EMPTY + ",HOST://:9094", BY_NAME + ",HOST://localhost:{id}9094", quorum="initial"),
    "statefulset": Shape(EMPTY, "PLAINTEXT://{fqdn}:9092", "{fqdn}:9093", hostname="pod"),
    "operator": Shape("QUORUM-9093://0.0.0.0:9093,PEERS-9092://0.0.0.0:9092", "QUORUM-9093://{fqdn}:9093,PEERS-9092://{fqdn}:9092",
                      "{fqdn}:9093", hostname="pod", controller_names="QUORUM-9093", lines=("inter.broker.listener.name=PEERS-9092",)),
    "auto-join-isolated": Shape(BY_NAME, "", quorum="auto-join", isolated=True),
    "two-controller-listeners": Shape(ZEROS + ",ADMIN://0.0.0.0:9095", BY_NAME + ",ADMIN://localhost:{id}9095", quorum="add-controller",
                                      controller_names="CONTROLLER,ADMIN"),
}
# Other forms that Kafka's parser accepts.
VARIANTS = {
    "zeros-debian": Shape(ZEROS, hostname="debian"),
    "zeros-initial": Shape(ZEROS, voter="{ip}:9093", quorum="initial", hostname="unknown"),
    "zeros-auto-join": Shape(ZEROS, quorum="auto-join", hostname="debian"),
    "empty-add-controller": Shape(EMPTY, voter="{ip}:9093", quorum="add-controller", hostname="private"),
    "pod-unadvertised": Shape(EMPTY, "", "{fqdn}:9093", hostname="pod"),
    "separate-statefulsets": Shape(EMPTY, "", hostname="pod", isolated=True),
    "ipv6-wildcard": Shape("PLAINTEXT://[::]:9092,CONTROLLER://[::]:9093", ""),
    "ipv6-zeros": Shape(ZEROS, "PLAINTEXT://[{ip6}]:9092,CONTROLLER://[{ip6}]:9093", "[{ip6}]:9093"),
    "advertised-localhost": Shape(EMPTY, "PLAINTEXT://{name}:9092,CONTROLLER://localhost:9093"),
    "lower-case": Shape(BY_NAME.lower(), "", quorum="add-controller", controller_names="controller"),
    "lenient-syntax": Shape(BY_NAME.lower(), "plaintext://{name}:0", "CONTROLLER://{name}:9093", "both",
                            lines=("listener.security.protocol.map=plaintext:plaintext,controller:plaintext",)),
    "quorum-listener-last": Shape("A://localhost:9095,B://localhost:9096,C://localhost:9097," + BY_NAME, quorum="auto-join",
                                  controller_names="CONTROLLER,A,B,C"),
    "broker-advertises-controller": Shape(EMPTY, BY_NAME, isolated=True),
}
SHAPES = PUBLIC | VARIANTS


def fill(template: str, id: int) -> str:
    return template.format(id=id, name=f"node{id}", ip=f"10.77.0.{id}", fqdn=f"pod{id}.brokers.test", ip6=f"fd77::{id}")


class Host(Member):
    def __init__(self, cluster, *arguments):
        super().__init__(cluster, *arguments)
        self.shape = cluster.shape
        name, own = {"shared": ("{name}", ""), "debian": ("{name}", "127.0.1.1 {name}"), "private": ("box{id}", "127.0.1.1 box{id}"),
                     "unknown": ("box{id}", ""), "pod": ("pod{id}", "{ip} {fqdn} pod{id}")}[self.shape.hostname]
        others = [id for id in range(1, 7) if id != self.id or self.shape.hostname != "debian"]
        self.replace("/etc/hosts", "127.0.0.1 localhost", fill(own, self.id), *(fill("{ip} {name} {fqdn}", id) for id in others))
        self.replace("/etc/nsswitch.conf", "passwd: files", "hosts: files")
        sh(*self.inside("hostname", fill(name, self.id)))
        if "{ip6}" in self.shape.voter:
            self.ip("addr", "add", fill("{ip6}/64", self.id), "dev", "eth0", "nodad")

    def replace(self, path, *lines):
        own = os.path.join(self.folder, os.path.basename(path))
        with open(own, "w") as f:
            f.write("\n".join(lines) + "\n")
        sh(*self.inside("mount", "--bind", own, path))

    def configure(self):
        shape, voters = self.shape, self.cluster.voters
        for_controller = shape.controller_names.upper().split(",")
        listeners = [one for one in shape.listeners.split(",")
                     if (self.controller() if one.split(":")[0].upper() in for_controller else self.broker())]
        protocols = ",".join(name + ":PLAINTEXT" for name in re.findall(r"([\w-]+)://", shape.listeners))
        lines = [f"process.roles={self.roles}", f"node.id={self.id}", f"log.dirs={self.data}", *self.cluster.lines,
                 "listeners=" + fill(",".join(listeners), self.id), "controller.listener.names=" + shape.controller_names]
        if not any("protocol.map" in line for line in shape.lines):
            lines.append("listener.security.protocol.map=" + protocols)
        if shape.advertised and self.broker():
            lines.append("advertised.listeners=" + fill(shape.advertised, self.id))
        if shape.quorum in ("static", "both"):
            lines.append("controller.quorum.voters=" + ",".join(fill("{id}@" + shape.voter, id) for id in voters))
        if shape.quorum != "static":
            lines.append("controller.quorum.bootstrap.servers=" + ",".join(fill(shape.voter, id) for id in voters))
        if shape.quorum == "auto-join" and self.controller():
            lines.append("controller.quorum.auto.join.enable=true")
        with open(self.properties, "w") as f:
            f.write("\n".join([*lines, *shape.lines]) + "\n")

    def format(self):
        self.configure()
        how = []
        if self.shape.quorum == "initial":
            how = ["--initial-controllers", ",".join(f"{id}@{fill(self.shape.voter, id)}:{directory_id(id)}" for id in self.cluster.voters)]
        elif self.shape.quorum in ("auto-join", "add-controller"):
            how = ["--standalone" if self.id == 1 else "--no-initial-controllers"]
        sh(*self.inside(*self.command("storage", "format", "-t", CLUSTER, "-c", self.properties, *how)))

    def run(self, *arguments):
        """Runs a command on this host, and returns its exit status and output."""
        done = subprocess.run(self.inside(*self.command(*arguments)), capture_output=True, text=True, timeout=120)
        return done.returncode, done.stdout + done.stderr

    def doctor(self, controllers):
        option, port = ("--bootstrap-controller", CONTROLLER) if controllers else ("--bootstrap-server", BROKER)
        return self.run("cluster", "doctor", option, ",".join(f"{m.addr}:{port}" for m in self.cluster.members))


class Hosts(Cluster):
    member = Host

    def __init__(self, folder, shape, kinds=("rookery",) * 3):
        self.shape = shape
        roles = {id: "controller" if id <= 3 else "broker" for id in range(1, 7)} if shape.isolated else None
        super().__init__(folder, [*kinds] * (2 if shape.isolated else 1), roles, named=True)

    def namespaces(self):
        return [*super().namespaces(), "-m"]

    def logs(self):
        return "\n".join(f"node {m.id}: {m.words()[-1500:]}" for m in self.members)
