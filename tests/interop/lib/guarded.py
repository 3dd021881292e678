"""guarded.py: a cluster of cluster.py's where nobody comes in unknown.

Clients log in over TLS (SCRAM), the nodes show names to each other, StandardAuthorizer decides, and only the nodes and
`admin` are super users. How nodes come to each other:

    sasl          brokers by SCRAM on the clients' own listener, controllers by PLAIN, all of it over TLS
    certificates  brokers by PLAIN on a listener of their own, controllers by TLS with certificates; both listeners serve
                  before the ACLs are read (early.start.listeners)

`admin` is who the tests' own connections are (ways.py); their load is `writer`, who may do what ACLS say.
"""
import os

from confluent_kafka.admin import AclBinding, AclOperation, AclPermissionType, AdminClient, ResourcePatternType, ResourceType

import schema
import ways
from cluster import BROKER, CONTROLLER, Cluster, Member, sh

NODES = 9095
PLAIN, SCRAM = (f"org.apache.kafka.common.security.{m}LoginModule required " for m in ("plain.Plain", "scram.Scram"))
AUTHORIZER = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
LITERAL, PREFIXED = ResourcePatternType.LITERAL, ResourcePatternType.PREFIXED
ACLS = [(ResourceType.TOPIC, "load", LITERAL, AclOperation.WRITE), (ResourceType.TOPIC, "load", LITERAL, AclOperation.READ),
        (ResourceType.GROUP, "none", LITERAL, AclOperation.READ), (ResourceType.TOPIC, "made-", PREFIXED, AclOperation.ALL)]


class Keys:
    """An authority in a folder, and the certificates that it gave: NAME.pem has the key, too."""

    def __init__(self, folder, name="our authority"):
        self.folder, self.ca = folder, os.path.join(folder, "ca.pem")
        os.makedirs(folder, exist_ok=True)
        self._make("req", "-x509", "-days", 10, "-subj", "/CN=" + name, "-addext", "keyUsage=keyCertSign",
                   "-keyout", "ca.key", "-out", "ca.pem")

    def _make(self, *words):
        sh("openssl", *words[:1], "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", *words[1:], cwd=self.folder)

    def trust(self, other):
        """Who trusts this authority trusts the other one, too."""
        with open(self.ca + ".new", "w") as f:
            f.write(open(self.ca).read() + open(other.ca).read())
        os.rename(self.ca + ".new", self.ca)

    def give(self, name, *addresses, file=None):
        """A new certificate of that name; its file."""
        names = ",".join(["DNS:" + name, *(f"IP:{a}" for a in addresses)])
        file = file or name  # a new file takes the old one's name when it is whole
        self._make("req", "-subj", "/CN=" + name, "-addext", "subjectAltName=" + names, "-keyout", file + ".key", "-out", file + ".csr")
        sh("openssl", "x509", "-req", "-in", file + ".csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", 5, "-copy_extensions", "copy",
           "-out", file + ".crt", cwd=self.folder)
        path = os.path.join(self.folder, file + ".pem")
        with open(path + ".new", "w") as f:
            for part in "key", "crt":
                f.write(open(os.path.join(self.folder, f"{file}.{part}")).read())
        os.rename(path + ".new", path)
        return path


def secret(user):
    return user + "-secret"


def as_user(user, ca):
    """A client's settings, as librdkafka calls them."""
    return {"security.protocol": "SASL_SSL", "ssl.ca.location": ca, "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": secret(user)}


def java(user, ca, path):
    """The same in a file, as Java and our commands call them."""
    with open(path, "w") as f:
        f.write(f"""security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location={ca}
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config={SCRAM}username="{user}" password="{secret(user)}";
""")
    return path


class Guarded(Member):
    def configure(self, *extra):
        super().configure(*extra)
        with open(self.properties, "a") as f:
            f.write("\n".join(self.protection()) + "\n")

    def protection(self):
        """The lines that take the place of plain listeners: the last one of a key counts."""
        c, me = self.cluster, f"node{self.id}"
        certificates = c.how == "certificates"
        at = [f"CLIENTS://{self.addr}:{BROKER}"] * self.broker() + [f"NODES://{self.addr}:{NODES}"] * (self.broker() and certificates)
        users = "".join(f' user_{u}="{secret(u)}"' for u in [*c.nodes(), "admin", "writer"])
        mine = f'username="{me}" password="{secret(me)}"'
        lines = ["listeners=" + ",".join(at + [f"CONTROLLER://{self.addr}:{CONTROLLER}"] * self.controller()),
                 "listener.security.protocol.map=CLIENTS:SASL_SSL,NODES:SASL_SSL,CONTROLLER:" + ("SSL" if certificates else "SASL_SSL"),
                 "inter.broker.listener.name=" + ("NODES" if certificates else "CLIENTS"),
                 "ssl.keystore.type=PEM", "ssl.keystore.location=" + self.key, "ssl.truststore.type=PEM", "ssl.truststore.location=" + c.keys.ca,
                 "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512", "listener.name.controller.sasl.enabled.mechanisms=PLAIN",
                 f"sasl.mechanism.inter.broker.protocol={'PLAIN' if certificates else 'SCRAM-SHA-512'}", "sasl.mechanism.controller.protocol=PLAIN",
                 f"listener.name.clients.plain.sasl.jaas.config={PLAIN}{users};", f"listener.name.clients.scram-sha-512.sasl.jaas.config={SCRAM}{mine};",
                 f"listener.name.nodes.plain.sasl.jaas.config={PLAIN}{mine}{users};", "listener.name.nodes.sasl.enabled.mechanisms=PLAIN",
                 f"listener.name.controller.plain.sasl.jaas.config={PLAIN}{mine}{users};",
                 AUTHORIZER, "super.users=" + ";".join("User:" + u for u in [*c.nodes(), "admin"])]
        if at:
            lines.append("advertised.listeners=" + ",".join(at))
        if certificates:
            early = ["NODES"] * self.broker() + ["CONTROLLER"] * self.controller()
            lines += ["listener.name.controller.ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:^CN=([^,]+).*$/$1/",
                      "early.start.listeners=" + ",".join(early)]
        return lines

    def format(self, *how):
        users = [*self.cluster.nodes(), "admin", "writer"] if self.controller() else []
        super().format(*how, *(w for u in users for w in ("--add-scram", f"SCRAM-SHA-512=[name={u},password={secret(u)}]")))


class GuardedCluster(Cluster):
    member = Guarded

    def __init__(self, folder, kinds, *rest, how="sasl", **named):
        self.how, self.keys = how, Keys(os.path.join(folder, "keys"))
        super().__init__(folder, kinds, *rest, **named)
        for m in self.members:
            m.key = self.keys.give(f"node{m.id}", m.addr)
        self.admin = "--command-config", java("admin", self.keys.ca, os.path.join(folder, "admin.properties"))
        ways.tell(os.path.join(folder, "ways"), {BROKER: {**self.way("admin"), "librdkafka": as_user("writer", self.keys.ca)}, CONTROLLER: self.way("admin", CONTROLLER)})

    def way(self, user, port=BROKER):
        """How the tests' own connections come in as that user."""
        if port == CONTROLLER and self.how == "certificates":
            return {"ca": self.keys.ca, "key": self.keys.give(user)}
        return {"ca": self.keys.ca, "login": ["PLAIN" if port == CONTROLLER else "SCRAM-SHA-512", user, secret(user)]}

    def nodes(self):
        return [f"node{m.id}" for m in self.members]

    def start(self, seconds=120):
        return super().start(seconds) and self.allow()

    def allow(self):
        """writer's ACLs are there."""
        admin = AdminClient({"bootstrap.servers": self.bootstrap(), **as_user("admin", self.keys.ca)})
        made = admin.create_acls([AclBinding(kind, name, pattern, "User:writer", "*", operation, AclPermissionType.ALLOW) for kind, name, pattern, operation in ACLS])
        for future in made.values():
            future.result(30)
        return True


# --- who may what

def replica_fetch(c):
    """The error code that a fetch gets which says that it is broker 2's."""
    topics = [dict(topic="load", partitions=[dict(partition_max_bytes=1000)])]
    return schema.ask(c, "fetch", 11, replica_id=2, max_bytes=1000, topics=topics)["responses"][0]["partitions"][0]["error_code"]


def producer_ids(c):
    return schema.ask(c, "allocate_producer_ids", 0, broker_id=2, broker_epoch=1)["error_code"]


def envelope(c):
    """Envelope 0, with a request in it that says admin sent it"""
    return c.call(58, 0, b"\0" + b"\x0b" + bytes(10) + b"\x10" + b"\0\0\x05User\x06admin\0\0" + b"\x05\x7f\0\0\1" + b"\0").take("bbh")[2]


def judged(cluster, check, when=""):
    """What writer may not do nobody does for it, whichever way it asks: 29 and 31 are the topic's and the cluster's refusal."""
    active = cluster.active()
    for m in cluster.brokers():
        with m.conn(20, way=cluster.way("writer")) as c:
            got = c.create("secret"), replica_fetch(c)
        check(f"{when}node {m.id} ({m.kind}) under {active.kind}'s controller: writer makes no topic of another name and is no replica", got == (29, 29), f"{got}")
    for m in cluster.members:
        if m.controller():
            with m.conn(20, CONTROLLER, cluster.way("writer", CONTROLLER)) as c:
                got = c.quorum()[0], envelope(c), producer_ids(c)
            check(f"{when}controller {m.id} ({m.kind}) takes writer for no node", got[:2] == (31, 31) and got[2] == 31, f"{got}")


def cluster_of(how):
    """The class for a test's --guarded: None is plain text."""
    return Cluster if how is None else lambda *a, **k: GuardedCluster(*a, how=how, **k)
