"""rookery apply: its files, plans, passwords, pruning and refusals."""
import base64
import json
import os
import textwrap
from pathlib import Path

import pytest

from command import background, rookery, tool
from examples import sections
from proxy import Proxy
from waiting import until

NOTHING = "Nothing to change.\n"


def write(name, text):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(textwrap.dedent(text).lstrip("\n"))
    return name


def manifest(kind, name, spec, metadata=""):
    return f"---\napiVersion: kafka.strimzi.io/v1beta2\nkind: {kind}\nmetadata: {{name: {name}, {metadata}}}\nspec: {spec}\n"


class Site:
    """A node with an authorizer. Its plain listener is a super user's, and admin authenticates on the other one."""

    def __init__(self, start_node, port):
        self.sasl = f"127.0.0.1:{port + 2}"
        self.node = start_node(
            f"listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1},SASL_PLAINTEXT://{self.sasl}",
            f"advertised.listeners=PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://{self.sasl}",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512", "super.users=User:ANONYMOUS;User:admin;User:root",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "delegation.token.secret.key=k")
        self.add_password("admin", "admin-secret")
        self.admin = self.profile("admin", "admin-secret")

    def add_password(self, user, password, mechanism="SCRAM-SHA-512"):
        tool(self.node, f"configs --alter --user {user} --add-config {mechanism}=[password={password}]").require()
        assert until(lambda: self.logs_in(user, password, mechanism), 60)

    def profile(self, user, password, mechanism="SCRAM-SHA-512"):
        return write(f"{user}.properties", f"bootstrap.servers={self.sasl}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n"
                     f'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="{password}";\n')

    def logs_in(self, *login):
        return rookery("topics --list --command-config", self.profile(*login)).status == 0

    def apply(self, line, profile=None, **variables):
        return rookery(f"apply -f {line} --command-config", profile or self.admin, env={**os.environ, **variables})

    def acls(self):
        found = json.loads(tool(self.node, "acls --list --json").require().out)["acls"]
        return sorted(" ".join(a[key] for key in ("principal", "permission_type", "operation", "resource_name")) for a in found)


@pytest.fixture
def site(start_node, port):
    return Site(start_node, port)


def topics(node):
    return tool(node, "topics --list").require().out.split()


def test_manual_and_passwords(site, check):
    file, commands = sections("apply")["Apply a file"]
    write("kafka.yaml", file.text)
    export, *lines = commands.text.splitlines()
    check("the manual exports the variable", export.startswith("export BILLING_PASSWORD="))
    dry, real = (line.partition("#")[0].removeprefix(f"rookery apply --command-config {site.admin} -f") for line in lines)
    check.says("a missing variable", site.apply(real), 1, "kafka.yaml, line 8: the variable with the password of billing", "export it", "nothing was changed")
    runs = [site.apply(dry, BILLING_PASSWORD="first-secret")]
    check.says("the dry run", runs[0], 0, "create topic orders", "5 changes were not applied")
    check.equal("changes nothing", (topics(site.node), site.acls()), ([], []))
    runs += [site.apply(real, BILLING_PASSWORD=password) for password in ("first-secret", "first-secret")]
    check.equal("the manual's output, and a second run", [r.out for r in runs[1:]], [commands.output, NOTHING])
    check.equal("the user sees its topic", rookery("topics --list --command-config", site.profile("billing", "first-secret")).out, "orders\n")

    site.add_password("billing", "first-secret", "SCRAM-SHA-256")
    runs.append(site.apply(real, BILLING_PASSWORD="second-secret"))
    check.says("a changed password", runs[-1], 0, "SCRAM-SHA-256, changed", "SCRAM-SHA-512, changed")
    check.equal("replaces the old one in both mechanisms", [site.logs_in("billing", password, f"SCRAM-SHA-{bits}")
                for password in ("first-secret", "second-secret") for bits in (256, 512)], [False, False, True, True])
    plain = {"env": {**os.environ, "BILLING_PASSWORD": "second-secret"}}
    runs.append(tool(site.node, "apply -f kafka.yaml", **plain))
    check.says("without SCRAM on the listener, it is set again", runs[-1], 0, "in case it has changed")
    check.equal("unless --login-config names one", tool(site.node, "apply -f kafka.yaml --login-config", site.admin, **plain).out, NOTHING)

    write("dir/users.yaml", "users: [{name: carol, password: {file: .carol}}]")
    Path("dir/.carol").write_bytes(b"\xef\xbb\xbfthird-secret\r\n")
    runs.append(site.apply("dir").require())
    check("a password file beside the YAML file", site.logs_in("carol", "third-secret"))
    runs.append(site.apply(write("self.yaml", "users: [{name: admin, password: {env: P}}]"), P="other-secret"))
    check.says("the caller's own password stays", runs[-1], 1, "self.yaml, line 1", "lock out")
    runs.append(site.apply(write("inline.yaml", "users: [{name: dave, password: inline-secret}]")))
    check.says("an inline password", runs[-1], 1, "{env: VARIABLE}")
    for source, advice in ("env", "export it"), ("file", "folder of the YAML file"):
        runs.append(site.apply(write("rendered.yaml", f"users: [{{name: dave, password: {{{source}: rendered-secret}}}}]")))
        check.says(f"a password in place of {source}", runs[-1], 1, "line 1", "with the password of dave", advice)
    check.equal("no password is printed", [r.text for r in runs if "-secret" in r.text], [])


def test_topics(start_node, check):
    def apply(text, options=""):
        return tool(node, f"apply {options} -f", write("t.yaml", text))

    node = start_node()
    first = """
        x-usual: &usual {partitions: 2, replicas: 1}
        topics:
          - <<: *usual
            name: a
            config: {retention.ms: 6.048e+08, cleanup.policy: [delete, compact], min.cleanable.dirty.ratio: .50, preallocate: False}
          - {<<: *usual, name: b, partitions: 3.0}
        """
    check.says("a manifest without apiVersion", apply("{kind: KafkaTopic, metadata: {name: a}}", "--dry-run"), 0, "create topic a")
    check.says("two topics", apply(first), 0, "create topic a: 2 partitions, 1 replica, retention.ms=604800000", "topic b: 3 partitions")
    check.equal("values in another spelling are no change", apply(first).out, NOTHING)
    check.says("every refusal has its line", apply("""
        topics:
          - name: new
          - name: a
            partitions: 1
            replicas: 2
          - name: b
            config:
              segment.ms: 1000
              retention.ms: soon
          - name: c
            config:
              retension.ms: 1
        """), 1, "line 4: topic a has 2 partitions", "line 5: topic a has a replication factor of 1", "line 9: b: Invalid value soon",
        "line 12: c: Unknown topic config name: retension.ms; did you mean retention.ms?", "nothing was changed")
    for config, advice in [*((f"{key}: 1", "did you mean retention.ms? It counts milliseconds") for key in ("retention.hours", "log.retention.ms", "log.retention.hours")),
                           ("retention.ms: 7d", "use milliseconds")]:
        check.says(config, apply(f"topics: [{{name: b, config: {{{config}}}}}]"), 1, advice)
    check.says("too few brokers", apply("topics:\n- name: new\n- name: wide\n  replicas: 3", "--timeout 1"), 1, "t.yaml, line 4: wide:", "--timeout")
    check.says("no authorizer", apply("topics: [{name: new}]\nacls: [{principal: 'User:a', resource: {type: cluster}, operation: All}]"),
               1, "line 2: ACLs need an authorizer")
    for config in "retention.ms: 1000", "retention.bytes: 1G", "cleanup.policy: compact":
        check.says(f"{config} needs consent", apply(f"topics: [{{name: new}}, {{name: b, config: {{{config}}}}}]"),
                   1, "DELETES RECORDS", "--accept-loss", "nothing was changed")
    check.equal("none of these has created a topic", topics(node), ["a", "b"])
    shorter = "topics: [{name: b, partitions: 4, config: {retention.ms: 1000}}]"
    got = json.loads(apply(shorter, "--accept-loss --json").require().out)
    check.equal("--json", (got["applied"], [(c["type"], c["name"], c["deletes_records"], c["line"]) for c in got["changes"]]),
                (True, [("partitions", "b", False, 1), ("configs", "b", True, 1)]))
    check.says("the topic has changed", tool(node, "topics --describe --topic b"), 0, "PartitionCount: 4", "retention.ms=1000")
    check.says("a longer retention needs no consent", apply(shorter.replace("1000", "-1")), 0, "retention.ms=-1 (was 1000)")

    history = "topics: [{name: b, config: {mirror.keep.history: true}}]"
    apply(history).require()
    check.says("the end of a mirror's history needs consent", apply(history.replace("true", "false")), 1, "DELETES RECORDS", "--accept-loss")

    fewer = "topics: [{name: a, config: {retention.ms: 604800000, cleanup.policy: 'compact, delete'}}]"
    check.says("overrides stay", apply(fewer), 0, "Nothing to change", "quotas that the files do not list remain: 2 (of a)", "topics that the files do not list remain: 1 (b)")
    check.says("until they are pruned", apply(fewer, "--prune configs"), 0, "remove min.cleanable.dirty.ratio=0.5, remove preallocate=false")
    check.says("pruning a retention needs consent", apply("topics: [{name: b}]", "--prune configs"), 1, "MAY DELETE RECORDS", "--accept-loss")
    limited, unlimited = "topics: [{name: b, config: {retention.ms: -1, retention.bytes: 1G}}]", "topics: [{name: b, config: {retention.ms: -1}}]"
    apply(limited, "--accept-loss").require()
    check.equal("unless the default keeps more", apply(unlimited, "--prune configs --dry-run").out,
                "alter topic b: remove retention.bytes=1000000000\nDry run: 1 change was not applied.\n")
    tool(node, "configs --alter --entity-type brokers --entity-default --add-config log.retention.bytes=1000000").require()
    check("a lower default needs consent", until(lambda: apply(unlimited, "--prune configs --dry-run").has(1, "; DELETES RECORDS"), 60))

    others = ["_schemas", "app-store-changelog", "connect-offsets", "legacy.1"]
    apply(json.dumps({"topics": [{"name": name} for name in others]})).require()
    check.says("a misspelled name", apply("topics: [{name: a}, {name: bb}]", "--prune topics"), 1, "creates bb and deletes")
    for text in "", "topics: []", "topic: [{name: a}]", "users: [{name: u}]", manifest("KafkaTopic", "a", "{}") + manifest("KafkaTopics", "b", "{}"):
        check.says(f"no pruning with {text!r}", apply(text, "--prune topics"), 1, "nothing was changed")
    Path("folder").mkdir()
    for empty in "folder", write("comment.yaml", "# later"), write("none.yaml", "topics: []"), write("list.yaml", "{kind: List, items: []}"):
        check.says(f"or with {empty}", apply("topics: [{name: a}]", f"--prune topics -f {empty}"), 1, f"{empty}: --prune is refused")
    check.says("or with empty standard input", tool(node, "apply -f t.yaml -f - --prune topics", input="{}"), 1, "standard input: --prune is refused")
    for keep in "'legacy-*'", "b,legacy.1":
        check.says(f"or with --keep {keep}", apply("topics: [{name: a}]", f"--prune topics --keep {keep}"), 1, "matches no name", "my-.*", "a|b")
    check.equal("all topics remain", topics(node), sorted(["a", "b", *others]))
    check.equal("--prune topics", apply("topics: [{name: a}]", "--prune topics --keep 'legacy.*'").out,
                "delete topic b: 4 partitions; DELETES RECORDS: all\nApplied 1 change.\n")
    check.equal("leaves the internal and the kept ones", topics(node), sorted(["a", *others]))
    apply("topics: [{name: audit_of_all_payments_in_the_last_ten_years}]").require()
    check.equal("also if --keep runs out of steps on a name", apply("topics: [{name: a}]", "--prune topics --keep '([a-z_]+-?)+-prod|audit.*|legacy.*'").out, NOTHING)


def test_pruning_access(site, check):
    def acl(user, operation, resource="{type: topic, name: t}", kind="allow"):
        return f"- {{principal: 'User:{user}', operation: {operation}, resource: {resource}, type: {kind}}}\n"

    cluster = "{type: cluster}"
    site.add_password("root", "p")
    everything = "users:\n" + "".join(f"- {{name: {name}, password: {{env: P}}, quotas: {{request_percentage: 500}}}}\n" for name in ("app", "old", "ops", "broker"))
    everything += "acls:\n" + "".join([acl("app", "Read"), acl("app", "Write"), acl("old", "Read"), acl("old", "Write", kind="deny"), acl("admin", "Read"),
                                       acl("*", "Describe"), acl("nodes", "Read"), acl("ops", "All", cluster), acl("ops", "Read"), acl("broker", "ClusterAction", cluster)])
    site.apply(write("all.yaml", everything), P="p").require()
    before = site.acls()
    rookery("delegation-tokens --create --max-life-time-period -1 --command-config", site.profile("old", "p")).require()
    write("less.yaml", "users: [{name: app}, {name: ops}, {name: admin}]\nacls:\n" + acl("app", "Read"))
    check.equal("nothing is deleted by default", (site.apply("less.yaml").out, site.acls()), (NOTHING, before))
    check.says("but it is named", site.apply("less.yaml"), 0, "users that the files do not list remain: 1 (old)", "ACLs that the files do not list remain")
    check.says("a --keep without a match", site.apply("less.yaml --prune users --keep 'ol*,x'"), 1, "matches no name", "nothing was changed")
    check.says("an application may not manage users", site.apply("less.yaml", site.profile("app", "p")), 1, "Describe and DescribeConfigs on the cluster")
    check.says("--prune", site.apply("less.yaml --prune users,acls,configs"), 0, "delete password of old", "quotas of app: remove request_percentage=500",
               "quotas of old: remove", "old: 1 delegation tokens have expired", "User:root is not pruned", "User:broker is not pruned")
    check.equal("only the ALLOW ACLs of applications are gone", sorted(set(before) - set(site.acls())), ["User:app ALLOW WRITE t", "User:old ALLOW READ t"])
    check.equal("and one password", [name for name in ("app", "old", "ops", "broker", "root") if not site.logs_in(name, "p")], ["old"])
    check.equal("a second run", site.apply("less.yaml --prune users,acls,configs").out, NOTHING)
    site.apply(write("subject.yaml", "acls:\n" + acl("CN=backup,OU=site ops", "Read"))).require()
    check.equal("--keep takes commas and spaces as they are", site.apply("less.yaml --prune users --keep 'CN=backup,OU=site ops'").out, NOTHING)


def test_strimzi(site, check):
    def scram(secret):
        return f"{{authentication: {{type: scram-sha-512, password: {{valueFrom: {{secretKeyRef: {{name: {secret}, key: pw}}}}}}}}}}"

    rights = "authorization: {type: simple, acls: [{resource: {type: topic, name: Orders}, operations: [Read, Write]}, {resource: {type: cluster}, operation: Describe}]}"
    write("k8s/..data/a.yaml", "hidden: true")
    write("k8s/a.yaml", manifest("Kafka", "c", "{}") + manifest("KafkaTopic", "orders", "{topicName: Orders, partitions: 2, replicas: 1}", "labels: {strimzi.io/cluster: c}")
          + manifest("KafkaTopic", "paused", "{}", "annotations: {strimzi.io/managed: 'false'}")
          + manifest("KafkaUser", "cert", f"{{authentication: {{type: tls}}, quotas: {{producerByteRate: 1024}}, {rights}}}")
          + manifest("KafkaUser", "inline", scram("s1")) + manifest("KafkaUser", "mounted", scram("s2"))
          + manifest("KafkaUser", "generated", "{authentication: {type: scram-sha-512}}"))
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s1"}, "data": {"pw": base64.b64encode(b"one").decode()}}
    write("k8s/sub/list.json", json.dumps({"apiVersion": "v1", "kind": "List", "items": [secret]}, indent="\t"))
    check.says("a missing Secret", site.apply("k8s"), 1, "k8s/a.yaml, line 30: the password of mounted is in the Secret s2")
    check.says("is not generated", site.apply("k8s --secrets secrets --generate-passwords"), 1, "in the Secret s2", "save the password in the file secrets/s2/pw")
    write("secrets/s2/pw", "two")
    check.says("a user without a password", site.apply("k8s --secrets secrets"), 1, "line 34: the user generated has no password", "--generate-passwords")
    options = "k8s --secrets secrets --generate-passwords"
    site.apply(f"{options} --dry-run").require()
    check("a dry run generates none", not Path("secrets/generated").exists())
    check.says("the manifests", site.apply(options), 0, "skipping the Kafka c", "no certificate is issued", "quotas of CN=cert: producer_byte_rate=1024")
    check.equal("the topic and the ACLs", (topics(site.node), site.acls()),
                (["Orders"], [f"User:CN=cert ALLOW {what}" for what in ("DESCRIBE kafka-cluster", "READ Orders", "WRITE Orders")]))
    generated = Path("secrets/generated/password")
    check("the passwords", all(site.logs_in(*login) for login in (("inline", "one"), ("mounted", "two"), ("generated", generated.read_text()))))
    check.equal("only the owner can read the generated one", generated.stat().st_mode & 0o777, 0o600)
    check.equal("a second run", site.apply(options).out, NOTHING)
    generated.unlink()
    check.says("a user keeps its password without the Secret", site.apply(options), 0, "Nothing to change", "password of generated is unchanged", f"no file {generated}")
    write("one.yaml", manifest("KafkaTopic", "one", "{}"))
    check.says("a misspelled folder, even if no user needs it", site.apply("one.yaml --secrets secrest"), 1, "--secrets folder secrest: No such file")
    check.says("a file in its place", site.apply("one.yaml --secrets one.yaml --generate-passwords"), 1, "--secrets folder one.yaml: Not a directory")
    write("k8s/b.yaml", manifest("KafkaTopic", "other", "{}", "labels: {strimzi.io/cluster: d}"))
    check.says("two clusters", site.apply(options), 1, "b.yaml, line 4", "--strimzi-cluster")
    check.says("a selection needs labels", site.apply(f"{options} --strimzi-cluster c"), 1, "a.yaml, line 14", "needs the label")
    ours, misspelled = "labels: {strimzi.io/cluster: prod}", "labels: {strimzi.io/cluster: prdo}"
    write("two.yaml", "".join(manifest(kind, "new", "{}", label) for kind in ("KafkaTopic", "KafkaUser") for label in (ours, misspelled))
          + manifest("KafkaTopic", "orders", "{topicName: Orders}", misspelled) + manifest("KafkaUser", "cert", "{authentication: {type: tls}}", misspelled))
    check.equal("skipped names are not pruned", site.apply("two.yaml --strimzi-cluster prod --prune topics,users").out,
                "create topic new: default partitions, default replicas\nApplied 1 change.\n")
    write("nulls.yaml", manifest("KafkaUser", "new", "{template: null}", "creationTimestamp: null") + "status:\n")
    check.equal("Kubernetes' own fields may be null", site.apply("nulls.yaml").out, NOTHING)
    write("v6.yaml", "acls: [{principal: 'Group:g', resource: {type: cluster}, operation: All, type: deny, host: '2001:DB8::1'}]")
    check.says("an address gets the broker's spelling", site.apply("v6.yaml"), 0, "from 2001:db8:0:0:0:0:0:1")


def test_strimzi_command_of_the_manual(site, check):
    [command] = sections("apply")["Strimzi manifests"]
    write("manifests/a.yaml", manifest("KafkaTopic", "t", "{}") + manifest("KafkaUser", "app", "{authentication: {type: scram-sha-512}}"))
    check.says("it applies the folder", rookery(command.text.strip().removeprefix("rookery ")), 0, "create topic t", "Applied 2 changes")
    check("and saves the password", site.logs_in("app", Path("secrets/app/password").read_text()))


def test_generated_password_replaces_none(site, check):
    site.add_password("legacy", "p", "SCRAM-SHA-256")
    write("u.yaml", manifest("KafkaUser", "legacy", "{authentication: {type: scram-sha-512}}"))
    check.says("a user with only SCRAM-SHA-256", site.apply("u.yaml --secrets secrets --generate-passwords"), 1, "only for SCRAM-SHA-256", "nothing was changed")


def test_strimzi_users_that_leave_scram(site, check):
    rights = "authorization: {type: simple, acls: [{resource: {type: topic, name: t}, operation: Read}]}"
    names = "cert", "bare", "none", "kept", "twice", "named", "paused"
    acl = "- {{principal: 'User:{}', resource: {{type: topic, name: t}}, operation: Read}}\n".format
    site.apply(write("before.yaml", "users:\n" + "".join(f"- {{name: {name}, password: {{env: P}}}}\n" for name in names)
                     + "acls:\n" + acl("cert") + acl("paused")), P="p").require()
    tls = "authentication: {type: tls}"
    write("u.yaml", "users: [{name: twice}]\nacls:\n" + acl("named")
          + manifest("KafkaUser", "cert", f"{{{tls}, {rights}}}") + manifest("KafkaUser", "none", f"{{{rights}}}")
          + manifest("KafkaUser", "paused", f"{{{tls}}}", "annotations: {strimzi.io/pause-reconciliation: 'true'}")
          + "".join(manifest("KafkaUser", name, f"{{{tls}}}") for name in ("bare", "kept", "twice", "named")))
    check.says("without --prune", site.apply("u.yaml"), 0, *(f"{name} can still log in" for name in names[:4]), "remain: 1 (cert)")
    got = site.apply("u.yaml --prune users --keep kept")
    check.says("--prune users", got, 0, "Applied 4 changes", "kept can still log in")
    check("no note contradicts the plan", not any(f"User:{name} is not pruned" in got.text for name in names[:3]))
    check.equal("the passwords that remain", [name for name in names if site.logs_in(name, "p")], ["kept", "twice", "named", "paused"])
    check.equal("the ACLs", site.acls(), [f"User:{name} ALLOW READ t" for name in ("CN=cert", "named", "none", "paused")])


def test_later_attempts(start_node, port, check):
    """A proxy fails the second response about one name: the user's second mechanism, or the topic after its validation."""
    def respond(frame, _):
        name = frame[15:20] if frame[13:15] == b"\x02\x06" else None  # the only result, with a name of five bytes
        if name in responses:
            responses[name] += 1
            if responses[name] == 2:
                at = 20 if name == b"carol" else 36  # a topic's ID precedes its error
                return frame[:at] + b"\x00\x07" + frame[at + 2:]  # REQUEST_TIMED_OUT
        return frame.replace(b"\x05late", b"\x05_ate") if responses.get(b"fresh", 2) < 2 else frame

    responses = {}
    Proxy(("127.0.0.1", port + 2), ("127.0.0.1", port), respond)
    node = start_node(f"advertised.listeners=PLAINTEXT://127.0.0.1:{port + 2}")
    apply, env = f"apply -b 127.0.0.1:{port + 2} -f -", {**os.environ, "P": "p"}
    user = "users: [{name: carol, password: {env: P}, mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]}]"
    rookery(apply, input=user + "\ntopics: [{name: late}]", env=env).require()

    responses[b"carol"] = 0
    rookery(apply, input=user, env=env).require()
    check("the mechanism that failed is set again", responses[b"carol"] >= 3)

    responses[b"fresh"] = 0
    check.says("a topic that the first plan did not see", rookery(f"{apply} --prune topics", input="topics: [{name: fresh}]"),
               1, "not in the plan: delete topic late")
    check("remains", "late" in topics(node))


def test_bad_files(port, check):
    """These are refused before the command connects."""
    bomb = "x-0: &a0 [x, x]\n" + "".join(f"x-{i + 1}: &a{i + 1} [*a{i}, *a{i}]\n" for i in range(40))
    rule = "acls:\n- principal: User:a\n  resource: {type: topic, name: t}\n"
    for text, message in [
            ("topics:\n- name: a\n  partitons: 1", 'line 3: unknown field "partitons" in a topic; did you mean partitions?'),
            ("topics:\n- name: a\n- name: a", "line 3: topic a is already declared in standard input, line 2"),
            ("topics:\n- name: a.b\n- name: a_b", "line 3: topic a_b collides with a.b"),
            ("topics:\n- name: a\ntopics:\n- name: b", "line 3: topics appears twice"),
            ("users:\n- name: a\n- name: a", "line 3: user a is already declared"),
            ("topics:\n- name: a b", "line 2: Topic name is invalid"),
            ("topics:\n- partitions: 1", "line 2: the field name is missing"),
            ("topics:\n- name: a\n  partitions: 1.000", "line 3: partitions must be a whole number"),
            ("topics:\n- name: a\n  config:\n    retention.ms:", "line 4: retention.ms has no value"),
            ("topics:\n- name: ${TOPIC}", "line 2: the topic's name contains a placeholder"),
            ("topics:\n- name: {{ .Values.name }}", "line 2: a key must be text; if this is a template"),
            ("topics:\n\t- name: a", "indent with spaces"),
            ("topics:\n- name:\u00a0a\n  partitions: 1", "no-break space"), ("```yaml\ntopics: []\n```", "Markdown fence"),
            ("topics: {name: a}", "line 1: topics must be a list"),
            ("users:\n- name: \u201ca\u201d", "line 2: the user's name contains a typographic quote"),
            ("users:\n- name: a\n  quotas: {request_percentage: 0}", "line 3: request_percentage must be a number above 0"),
            (rule + "  operations: [Raed]", 'line 4: unknown operation "Raed"'),
            (rule + "  operation: Read\n  host: example.org", "line 5: host must be"),
            (rule, "line 2: an ACL needs"),
            *((f"{rule}  operation: Read\n  {field}:", f"line 5: {field} has no value") for field in ("type", "host")),
            (rule.replace("t}", "t, patternType: ~}") + "  operation: Read", "line 3: patternType has no value"),
            ("users:\n- name: a\n  acls:", "line 3: acls has no value"), ("topics:", "line 1: topics has no value"),
            *((rule.replace("User:", kind) + "  operation: Read", "line 2: principal must have") for kind in ("Users:", "group:")),
            (manifest("KafkaTopic", "a", "{replicationFactor: 3}"), 'line 5: unknown field "replicationFactor"'),
            (manifest("KafkaTopic", "a", "{}").replace("kafka.strimzi.io", "platform.confluent.io"), "line 2: unknown apiVersion"),
            ("kind: Service\n" + manifest("KafkaTopic", "a", "{}")[4:], "line 3: kind appears twice"),
            (manifest("KafkaUser", "a", "{authorization: {acls: []}}"), "line 5: authorization needs the field type: simple"),
            (manifest("KafkaUser", "a", "{authentication: {type: scram-sha-512, password: text}}"), "line 5: password must name a Secret in valueFrom.secretKeyRef"),
            ("kind: Service", "declares no topic, user or ACL"),
            ("[" * 100, "nested more than 64 deep"), (bomb, "larger than 64 MiB"), ("x-a: &a [*a]", "no anchor before it"),
            ("#" * (33 << 20), "larger than 32 MiB")]:
        check.says(message, rookery(f"apply -f - --timeout 1 -b 127.0.0.1:{port}", input=text), 1, message, "nothing was changed")
    check.says("a stray argument", rookery("apply -f a.yaml b.yaml"), 1, "put --file before each")
    check.says("client configs without an address", rookery("apply -f a.yaml --command-config", write("empty", ""), env={}), 1, "bootstrap-server")


def test_files_as_people_save_them(start_node, check):
    node = start_node()
    for encoding in "utf-8-sig", "utf-16":
        Path("t.yaml").write_bytes(f"topics:\r\n  - name: {encoding}\r\n".encode(encoding))
        tool(node, "apply -f t.yaml").require()
    check.equal("a byte-order mark and CR LF", topics(node), ["utf-16", "utf-8-sig"])


def test_several_runs_wait_for_the_cluster(local_cluster, check):
    def all_say(text):
        return until(lambda: all(text in Path(f"run{i}").read_text() for i in range(3)), 120)

    cluster = local_cluster()
    cluster.format()
    *first, last = cluster.members
    address = first[0].addr + f":{cluster.first_port}"
    names = [f"t{i:02}" for i in range(30)]
    write("t.json", json.dumps({"topics": [{"name": name, "partitions": 1, "config": {"segment.ms": 60000}} for name in names]}))
    runs = [background(f"run{i}", f"apply -f t.json --timeout 300 -b {address}") for i in range(3)]
    check("they wait for a connection", all_say("Waiting for the cluster: cannot connect"))
    for member in first:
        member.start()
    check("a run waits for the third broker", until(lambda: rookery(f"apply -f t.json --timeout 1 -b {address}").has(1, "which is 2, although there are 3"), 120))
    last.start()
    check.equal("all succeed", [run.wait(300) for run in runs], [0, 0, 0])
    described = json.loads(rookery(f"topics --describe --json -b {address}").require().out)["topics"]
    check.equal("each topic has three replicas", {t["topic"]: len(t["partitions"][0]["replicas"]) for t in described}, dict.fromkeys(names, 3))
