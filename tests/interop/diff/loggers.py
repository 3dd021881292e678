"""The BROKER_LOGGER resource on the broker and the controller listener: validation, effects and ACLs.

Only loggers that both servers have are compared. Of an error message, only whether it is null, empty or a text."""
import time
import rights
from ours import APPEND, BROKER, DELETE, LOGGER, SET, SUBTRACT, TOPIC
from scenarios import vs

REQUEST, STATE = "kafka.request.logger", "state.change.logger"
COMMON = ["root", REQUEST, STATE]
GOOD = (STATE, SET, "ERROR")
NAMES = ["2", "", "x", "-1", "01", "+1", " 1", "1 ", "1.0", "4294967297", "99999999999999999999"]
LEVELS = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF", "ALL", "LOUD", "debug", "Debug", " INFO", "", None]


def resource(*changes, kind=LOGGER, name="1"):
    return {"ResourceType": kind, "ResourceName": name,
            "Configs": [{"Name": key, "ConfigOperation": op, "Value": value} for key, op, value in changes]}


def described(keys=None, kind=LOGGER, name="1"):
    return {"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": keys}


def send(r, target, api, v, body):
    with rights.by(r, target):
        return r.do(api, v, body, quiet=True, settle=False, timeout=rights.PATIENCE / 1000)


def record(r, response):
    if response is None:
        r.record({"outcome": "no response"})
        return
    rows = response.get("Responses", response.get("Results", []))
    for row in rows:
        if row["ErrorMessage"]:
            r.messages.setdefault(r.name, []).append(row["ErrorMessage"])
            row["ErrorMessage"] = "<msg>"
        if "Configs" in row and row["ResourceType"] == LOGGER:
            row["Configs"] = sorted((c for c in row["Configs"] if c["Name"] in COMMON), key=lambda c: c["Name"])
    rows.sort(key=lambda row: (row["ResourceType"], row["ResourceName"], len(row.get("Configs", []))))
    r.record(response)


def reset(r):
    levels = resource(("root", SET, "WARN"), (REQUEST, SET, "FATAL"), (STATE, SET, "INFO"))
    assert send(r, r.t, "IncrementalAlterConfigs", 1, {"Resources": [levels]})["Responses"][0]["ErrorCode"] == 0


def alter(r, target, api, v, name, resources, validate_only=False):
    """Records the response, and the levels after it."""
    if r.case(f"loggers {api}.v{v} {name}"):
        reset(r)
        record(r, send(r, target, api, v, {"Resources": resources, "ValidateOnly": validate_only}))
        after = send(r, r.t, "DescribeConfigs", 4, {"Resources": [described(COMMON)]})
        r.record({c["Name"]: c["Value"] for c in after["Results"][0]["Configs"]})


def describe(r, target, v, name, resources, details=False):
    if r.case(f"loggers DescribeConfigs.v{v} {name}"):
        reset(r)
        record(r, send(r, target, "DescribeConfigs", v,
                       {"Resources": resources, "IncludeSynonyms": details, "IncludeDocumentation": details}))


def mixed_requests():
    missing = resource(("retention.ms", SET, "1"), kind=TOPIC, name="missing")
    broker = resource(("log.cleaner.threads", SET, "1"), kind=BROKER)
    return {
        "with a missing topic": [resource(GOOD), missing],
        "after a missing topic": [missing, resource(GOOD)],
        "with a valid broker config": [resource(GOOD), broker],
        "invalid, with a valid broker config": [resource((STATE, SET, "LOUD")), broker],
        "with an invalid broker config": [resource(GOOD), resource(("log.cleaner.threads", SET, "x"), kind=BROKER)],
        "with another broker": [resource(GOOD), resource(("log.cleaner.threads", SET, "1"), kind=BROKER, name="2")],
        "with an unknown resource type": [resource(GOOD), resource(GOOD, kind=77)],
        "with another node's loggers": [resource(GOOD), resource((REQUEST, SET, "ERROR"), name="2")],
    }


def invalid_requests():
    return {
        "unknown logger": [resource(GOOD, ("no.such.logger", SET, "INFO"))],
        "null level": [resource(GOOD, (REQUEST, SET, None))],
        "duplicate key": [resource(GOOD, (STATE, SET, "FATAL"))],
        "duplicate resource": [resource(GOOD), resource((REQUEST, SET, "ERROR"))],
        "another node": [resource(GOOD, name="2")],
    }


def changes():
    cases = {f"name '{name}'": [resource(GOOD, name=name)] for name in NAMES}
    cases.update({f"level {level!r}": [resource((STATE, SET, level))] for level in LEVELS})
    for label, op in (("delete", DELETE), ("append", APPEND), ("subtract", SUBTRACT), ("operation 9", 9)):
        for key in ("root", REQUEST, "no.such.logger"):
            for value in (None, "INFO"):
                cases[f"{label} {key} {value}"] = [resource(GOOD, (key, op, value))]
    return {
        **cases, **mixed_requests(), **invalid_requests(),
        "no resources": [],
        "no changes": [resource()],
        "no changes of another node": [resource(name="2")],
        "empty logger": [resource(("", SET, "INFO"))],
        "upper-case root": [resource(("ROOT", SET, "INFO"))],
        "root": [resource(("root", SET, "ERROR"))],
        "root and a deleted level": [resource((STATE, DELETE, None), ("root", SET, "ERROR"))],
        "the same change twice": [resource(GOOD, GOOD)],
        "the same resource twice": [resource(GOOD), resource(GOOD)],
        "one node under two names": [resource(GOOD), resource((REQUEST, SET, "ERROR"), name="01")],
        "bad level before append": [resource((STATE, SET, "LOUD"), (REQUEST, APPEND, "INFO"))],
        "append before bad level": [resource((REQUEST, APPEND, "INFO"), (STATE, SET, "LOUD"))],
        "bad level of another node": [resource((STATE, SET, "LOUD"), name="2")],
    }


def descriptions():
    return {
        **{f"name '{name}'": [described(name=name)] for name in NAMES},
        "all": [described()],
        "no keys": [described([])],
        "one key": [described([STATE])],
        "a key twice": [described([STATE, STATE])],
        "unknown key": [described(["no.such.logger"])],
        "known and unknown keys": [described(["root", "no.such.logger", ""])],
        "twice": [described(["root"]), described(["root", STATE])],
        "with a missing topic": [described(), described(kind=TOPIC, name="missing")],
        "with an unknown resource type": [described(), described(kind=77)],
    }


def listing(r, target, name, types):
    if r.case(f"loggers ListConfigResources.v1 {name}"):
        record(r, send(r, target, "ListConfigResources", 1, {"ResourceTypes": types}))


def loggers(r):
    for where, target in (("broker", r.t), ("controller", rights.Target(f"{r.t.addr[0]}:{r.t.addr[1] + 1}"))):
        for v in vs("IncrementalAlterConfigs"):
            for name, resources in changes().items():
                alter(r, target, "IncrementalAlterConfigs", v, f"{where}: {name}", resources)
            for name, resources in {"valid": [resource(GOOD)], **mixed_requests(), **invalid_requests()}.items():
                alter(r, target, "IncrementalAlterConfigs", v, f"{where}: validate only, {name}", resources, True)
        for v in vs("AlterConfigs"):
            for name, resources in {"valid": [resource(GOOD)], "no changes": [resource()], **mixed_requests(),
                                    **invalid_requests()}.items():
                if name != "duplicate resource":  # Kafka never responds; see "the same twice" in ours.py
                    alter(r, target, "AlterConfigs", v, f"{where}: {name}", resources)
        for v in vs("DescribeConfigs"):
            for name, resources in descriptions().items():
                describe(r, target, v, f"{where}: {name}", resources)
            describe(r, target, v, f"{where}: synonyms and documentation", [described()], True)
        listing(r, target, f"{where}: loggers", [LOGGER])
        listing(r, target, f"{where}: loggers twice", [LOGGER, LOGGER])


def allow(r, operations):
    """Gives the second address these operations on the cluster, and waits until the broker has the ACLs."""
    rights.allow(r, [(rights.CLUSTER, op) for op in operations])
    own = {"ResourceTypeFilter": 1, "ResourceNameFilter": None, "PatternTypeFilter": 1, "PrincipalFilter": None,
           "HostFilter": rights.HOST, "Operation": 1, "PermissionType": 1}
    r.do("DescribeAcls", 3, own, quiet=True,
         until=lambda x: [a["Operation"] for y in x["Resources"] for a in y["Acls"]] == operations)
    time.sleep(0.5)  # Kafka's controller has an authorizer of its own


def logger_rights(r):
    r.do("CreateAcls", 3, {"Creations": [rights.acl(rights.CLUSTER, "kafka-cluster", rights.ALL, "127.0.0.1")]},
         quiet=True)
    requests = {"valid": [resource(GOOD)], **mixed_requests(), **invalid_requests()}
    for operations in [[], [rights.ALL]] + [[op] for kind, op in rights.SINGLE if kind == rights.CLUSTER]:
        allow(r, operations)
        for step, where in enumerate(("broker", "controller")):
            target = rights.target(r, step)
            label = f"{where} with {rights.OPS[operations[0]] if operations else 'nothing'}"
            for name, resources in requests.items():
                alter(r, target, "IncrementalAlterConfigs", 1, f"{label}: {name}", resources)
            alter(r, target, "IncrementalAlterConfigs", 1, f"{label}: validate only", [resource(GOOD)], True)
            for name in ("valid", "null level", "with a missing topic"):
                alter(r, target, "AlterConfigs", 2, f"{label}: {name}", requests[name])
            for name in ("all", "name '2'", "with a missing topic"):
                describe(r, target, 4, f"{label}: {name}", descriptions()[name])
            listing(r, target, label, [LOGGER])
            target.drop()
    allow(r, [])


ALONE = [loggers, logger_rights]
