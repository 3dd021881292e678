"""chart_values.py: the chart accepts good values and explains bad ones, and the API server accepts its objects."""
import json
import re
from pathlib import Path

from control_plane import helm, poll, run
from examples import sections

OPEN = {"tls": {"enabled": False}}
SMALL = {"config": {"default.replication.factor": 1, "min.insync.replicas": 1}}
TLS = {"tls": {"secretName": "tls"}, "auth": {"enabled": False}}
SECURE = {**TLS, "auth": {"secretName": "users", "superUsers": ["admin"]}}
ISSUER = {"tls": {"issuer": {"name": "internal-ca", "kind": "ClusterIssuer"}}}
PEERS = [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "monitoring"}}}]
NODE_PORTS = {"enabled": True, "type": "NodePort", "allowUnauthenticated": True}
PLACEMENT = {"antiAffinity": "required", "nodeSelector": {"disk": "ssd"}, "priorityClassName": "system-node-critical",
             "tolerations": [{"key": "kafka", "operator": "Exists"}], "podLabels": {"team": "data"},
             "podAnnotations": {"note": "a: b"}, "storage": {"size": "1Ti", "className": "fast"}}
ROLE = {"eks.amazonaws.com/role-arn": "arn:aws:iam::123456789012:role/rookery"}
GOOD = {
    "the defaults": {},
    "an open cluster": OPEN,
    "a file to apply": {"apply": {"file": "topics: []", "secrets": ["a.b"], "options": ["--prune=acls"]}},
    "one node": {**SMALL, "brokers": {"replicas": 1}, "controllers": {"replicas": 1}, "disruptionBudget": {"enabled": False}},
    "an issuer": {**ISSUER, "external": {"enabled": True, "host": "kafka-{id}.example.com"}},
    **{f"securingStep {step}": {"securingStep": step, "external": {**NODE_PORTS, "securedPort": 31000}} for step in (1, 2, 3)},
    "seven brokers with TLS and load balancers": {
        **TLS, "brokers": {"replicas": 7}, "controllers": {"replicas": 5}, "clusterId": "ErhDYXx2S8Kp2mw34_I_rA",
        "external": {"enabled": True, "host": "kafka-{id}.example.com", "allowUnauthenticated": True,
                     "annotations": {"example.com/hostname": "kafka-{id}.example.com"},
                     "sourceRanges": ["192.0.2.0/24"]}},
    "separate roles with every option": {
        **SECURE, "mode": "separate", "brokers": PLACEMENT,
        "nameOverride": "events", "serviceAccount": {"annotations": ROLE},
        "networkPolicy": {"clientsFrom": [{"podSelector": {}}], "metricsFrom": PEERS},
        "controllers": {**PLACEMENT, "config": {"rookery.audit": True}},
        "image": {"repository": "registry.invalid/r", "tag": "1", "pullSecrets": ["registry"]},
        "rack": {"enabled": True}, "external": {"enabled": True, "type": "NodePort"},
        "metrics": {"annotations": False, "podMonitor": {"enabled": True, "labels": {"release": "prometheus"}}},
        "podSecurityContext": {"runAsUser": 1000680000, "runAsGroup": None, "fsGroup": None},
        "extraEnv": [{"name": "A", "value": "b"}], "extraVolumes": [{"name": "x", "secret": {"secretName": "x"}}],
        "extraVolumeMounts": [{"name": "x", "mountPath": "/x"}]},
}
BAD = [  # values, and a part of the message
    ({"image": {"repository": ""}}, "image.repository is not set"),
    ({"replicas": 3}, "replicas"),
    ({"tls": {"enable": True}}, "enable"),
    ({"mode": "split"}, "separate"),
    ({"fullnameOverride": "My.Kafka"}, "fullnameOverride"),
    ({"nameOverride": "x" * 40}, "or set fullnameOverride"),
    ({"serviceAccount": {"annotations": {"a": 1}}}, "annotations"),
    ({"clusterId": "mine"}, "clusterId"),
    ({"deriveClusterId": True}, "replace it with clusterId"),
    ({"controllers": {"replicas": 2}}, "replicas"),
    ({"podSecurityContext": {"runAsUser": 0}}, "runAsUser"),
    ({"brokers": {"storage": {"size": "20GB"}}}, "size"),
    ({"brokers": {"replicas": 1}}, "For a single node, set both to 1"),
    ({"controllers": {"config": {"rookery.audit": True}}}, "no effect with mode=combined"),
    ({"tls": {"enabled": False, "secretName": "tls"}}, "would be unencrypted"),
    ({"tls": {**ISSUER["tls"], "secretName": "tls"}}, "two sources"),
    ({"tls": {"issuer": {"kind": "Issuer"}}}, "name"),
    ({"tls": {"enabled": True, "secretName": "tls"}}, "set the missing ones to false"),
    ({"tls": {"enabled": True, "secretName": "tls"}, "auth": {"enabled": True}}, "set the missing ones to false"),
    ({**OPEN, "auth": {"enabled": True}}, "needs tls.enabled"),
    ({**OPEN, "auth": {"secretName": "users"}}, "would not be authenticated"),
    ({**OPEN, "securingStep": 1}, "Remove tls.enabled=false"),
    ({"apply": {"secrets": ["passwords"]}}, "apply.file is empty"),
    ({"securingStep": 4}, "securingStep"),
    ({"securingStep": 1, "external": NODE_PORTS}, "Set external.securedPort"),
    ({"securingStep": 2, "external": {"enabled": True, "type": "NodePort"}}, "gives full access"),
    ({"securingStep": 1, "external": {**NODE_PORTS, "securedPort": 30922}}, "in use for plaintext clients"),
    ({**ISSUER, "external": NODE_PORTS}, "Set external.host"),
    ({**OPEN, "networkPolicy": {"metricsFrom": PEERS}}, "there would be no NetworkPolicy"),
    ({"networkPolicy": {"clientsFrom": [{"podselector": {}}]}}, "podselector"),
    ({"metrics": {"podMonitor": {"enabled": True}}}, "networkPolicy.metricsFrom"),
    ({"brokers": {"replicas": 2}, "controllers": {"replicas": 1}}, "could lose acknowledged records"),
    ({"config": {"min.insync.replicas": 4}}, "min.insync.replicas is 4"),
    ({**TLS, "auth": {**SECURE["auth"], "superUsers": ["User:admin"]}}, "Write admin instead"),
    ({**OPEN, "external": {"enabled": True, "type": "NodePort"}}, "gives full access"),
    ({**SECURE, "external": {"enabled": True, "host": "kafka.example.com"}}, "a different name for each broker"),
    ({**SECURE, "external": {"enabled": True, "type": "NodePort", "sourceRanges": ["192.0.2.0/24"]}}, "only load bal"),
    ({"config": {"listeners": "A://:1"}}, "config cannot set listeners"),
    ({**TLS, "brokers": {"config": {"listener.name.internal.ssl.client.auth": "none"}}}, "brokers.config cannot set"),
    ({"config": {"KAFKA_NUM_PARTITIONS": 3}}, "in lower case"),
    ({"config": {"default.replication.factor": 4}}, "brokers.replicas is 3"),
]


def check_templates(report, folder):
    for name, values in GOOD.items():
        status, output, error = helm(folder, "lint", None, values, "--strict")
        report.check(f"helm lint accepts {name}", status == 0, output + error if status else "")
    files = []  # each example of the manual adds to the earlier ones
    for heading, examples in sections("kubernetes").items():
        for example in (x for x in examples if x.language == "yaml"):
            path = Path(folder, f"example{len(files)}.yaml")
            path.write_text(example.text)
            files.append(f"--values={path}")
            status, _, error = helm(folder, "template", "rookery", {}, *files)
            report.check(f"the chart accepts the manual's values: {heading}", status == 0, error)
    for release, values, message in [("kafka", *case) for case in BAD] + [("1.kafka", {}, "another release name")]:
        status, _, error = helm(folder, "template", release, values)
        refused = status != 0 and message in error
        report.check(f"refused with '{message}': {json.dumps(values)[-70:]}", refused, "" if refused else error)


def check_names(report, folder):
    everything = GOOD["separate roles with every option"]
    for values, prefix in (({"nameOverride": ""}, "kafka-rookery"), ({}, "kafka-events"), ({"nameOverride": "kafka"}, "kafka"),
                           ({"fullnameOverride": "bus"}, "bus")):
        manifests = helm(folder, "template", "kafka", {**everything, **values})[1]
        names = re.findall(r'^metadata:\n  name: "?(?:default:)?([a-z0-9-]+)', manifests, re.M)
        others = [name for name in names if not re.fullmatch(prefix + "(-(nodes|admin|broker|controller|external-.))?", name)]
        report.check(f"with {values}, all objects are named {prefix}-...", len(names) > 10 and not others
                     and f"{prefix}-controller-0.{prefix}-nodes." in manifests, others or "")
    plain, again, annotated, reused = (helm(folder, "template", "kafka", values)[1] for values in (
        {}, {}, {"serviceAccount": {"annotations": ROLE}},
        {"serviceAccount": None, "nameOverride": None, "fullnameOverride": None, "deriveClusterId": False,
         "networkPolicy": None, "securingStep": None, "tls": {"issuer": None}, "external": {"securedPort": None}}))
    report.check("helm template gives the same objects each time, without a cluster ID",
                 plain == again and "name: CLUSTER_ID" not in plain)
    report.check("the values of an earlier chart, which lack the newer keys, give the same", plain and reused == plain)
    report.check("the pods get clusterId", f'CLUSTER_ID, value: "{"B" * 21}A"' in helm(folder, "template", "kafka", {"clusterId": "B" * 21 + "A"})[1])
    account = next(text for text in annotated.split("\n---\n") if "\nkind: ServiceAccount" in text)
    report.check("the service account gets its annotations, and they restart the pods",
                 json.dumps(ROLE, separators=",:") in account and "checksum/service-account" in annotated)


def define_resource(api, group, kind):
    """Without its operator's schema, so only the object's metadata is validated."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
        "metadata": {"name": f"{kind.lower()}s.{group}"},
        "spec": {"group": group, "scope": "Namespaced", "names": {"plural": kind.lower() + "s", "kind": kind},
                 "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}})
    poll(lambda: group.encode() in api.open("GET", "/apis").read())


def decode_all(text):
    while text := text.strip():
        value, end = json.JSONDecoder().raw_decode(text)
        yield from value.get("items", [value])
        text = text[end:]


def try_pod(api, stateful_set):
    """The API server only warns about a StatefulSet. It enforces the standard on pods."""
    template = stateful_set["spec"]["template"]
    spec = {**template["spec"], "serviceAccountName": "default", "serviceAccount": "default"}
    spec["volumes"] = spec["volumes"] + [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    status, response = api.attempt("POST", "/api/v1/namespaces/dry/pods?dryRun=All",
                                   {"metadata": {**template["metadata"], "name": "pod"}, "spec": spec})
    return response["message"] if status >= 300 else ""


def check_dry_runs(report, folder, api):
    api.restricted_namespace("dry")
    define_resource(api, "monitoring.coreos.com", "PodMonitor")
    define_resource(api, "cert-manager.io", "Certificate")
    for name, values in GOOD.items():
        manifests = helm(folder, "template", "kafka", values, "-n", "dry")[1]
        status, output, error = run("kubectl", "create", "--dry-run=server", "--validate=strict",
                                    "--warnings-as-errors", "-o", "json", "-f", "-", text=manifests)
        if not report.check(f"the API server accepts {name}, without a warning", status == 0, error):
            continue
        sets = [o for o in decode_all(output) if o["kind"] == "StatefulSet"]
        refusals = "".join(try_pod(api, s) for s in sets)
        report.check(f"the restricted standard admits the pods of {name}",
                     len(sets) == 1 + (values.get("mode") == "separate") and not refusals, refusals)
        sets[0]["spec"]["template"]["spec"]["securityContext"]["runAsNonRoot"] = False
        report.check("and refuses one that may run as root", "violates PodSecurity" in try_pod(api, sets[0]))
