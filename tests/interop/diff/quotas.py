"""Quotas of users, clients and addresses: set, told and refused, with the words of every error."""
import json
from scenarios import vs

INF, NAN = float("inf"), float("nan")
PRODUCE, CONSUME, REQUEST, CHANGES, CONNECTIONS = "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"
EXACT, DEFAULT, ANY = range(3)


def entity(**parts):
    return [{"EntityType": k.replace("_", "-"), "EntityName": v} for k, v in parts.items()]


def op(key, value=None):
    return {"Key": key, "Value": 0.0 if value is None else value, "Remove": value is None}


def entry(who, *ops):
    return {"Entity": who, "Ops": list(ops)}


def tell(r, api, v, body):
    """What came back, the texts included. Both list entities as their hash tables have them."""
    got = r.do(api, v, body, quiet=True, settle=True)
    if got is None:
        r.record({"outcome": "no answer"})
        return
    plain = json.loads(json.dumps(got).replace(r.token, "<run>"))
    for e in plain["Entries"] or []:
        e["Entity"].sort(key=lambda x: x["EntityType"])
        e.get("Values", []).sort(key=lambda x: x["Key"])
    plain["Entries"] = plain["Entries"] and sorted(plain["Entries"], key=json.dumps)
    r.record({k: x for k, x in plain.items() if k != "ThrottleTimeMs"})


def alter(r, v, name, *entries, only=False):
    if r.case(f"quotas AlterClientQuotas.v{v} {name}"):
        tell(r, "AlterClientQuotas", v, {"Entries": list(entries), "ValidateOnly": only})


def describe(r, v, name, *parts, strict=False):
    if r.case(f"quotas DescribeClientQuotas.v{v} {name}"):
        tell(r, "DescribeClientQuotas", v, {"Components": [{"EntityType": t, "MatchType": m, "Match": s} for t, m, s in parts], "Strict": strict})


def look(r, v, when):
    """Every way to ask, of what is there."""
    u, c = r.n("u"), r.n("c")
    describe(r, v, f"{when}: all")
    describe(r, v, f"{when}: all, strictly", strict=True)
    for kind, name in (("user", u), ("client-id", c), ("ip", "10.1.2.3")):
        for strict in (False, True):
            for how, part in {"this": (kind, EXACT, name), "default": (kind, DEFAULT, None), "any": (kind, ANY, None), "another": (kind, EXACT, "nobody")}.items():
                describe(r, v, f"{when}: {kind} {how}{', strictly' * strict}", part, strict=strict)
    for strict in (False, True):
        for name, parts in {"this and this": (("user", EXACT, u), ("client-id", EXACT, c)), "this and any": (("user", EXACT, u), ("client-id", ANY, None)), "any and default": (("user", ANY, None), ("client-id", DEFAULT, None)),
                            "default and default": (("client-id", DEFAULT, None), ("user", DEFAULT, None))}.items():
            describe(r, v, f"{when}: user and client {name}{', strictly' * strict}", *parts, strict=strict)


def wrong(r, v):
    """Nothing of these is taken."""
    u, c = r.n("u"), r.n("c")
    one = lambda name, who, *ops: alter(r, v, name, entry(who, *ops))
    one("no entity", [], op(PRODUCE, 1.0))
    one("no such type", entity(cat="x"), op(PRODUCE, 1.0))
    one("an empty type", [{"EntityType": "", "EntityName": "x"}], op(PRODUCE, 1.0))
    one("an empty name", entity(user=""), op(PRODUCE, 1.0))
    one("an empty client", entity(user=u, client_id=""), op(PRODUCE, 1.0))
    one("a type twice", entity(user=u) + entity(user=c), op(PRODUCE, 1.0))
    one("ip and user", entity(ip="10.0.0.1", user=u), op(PRODUCE, 1.0))
    one("ip and client", entity(ip="10.0.0.1", client_id=c), op(CONNECTIONS, 1.0))
    one("ip and all", entity(ip="10.0.0.1", client_id=c, user=u), op(CONNECTIONS, 1.0))
    one("ip that is none", entity(ip="no.such.host.invalid"), op(CONNECTIONS, 1.0))
    one("ip by a name", entity(ip="localhost"), op(CONNECTIONS, 1000.0))
    one("ip by a name, removed", entity(ip="localhost"), op(CONNECTIONS))
    one("ip with a space", entity(ip="10.0.0.1 "), op(CONNECTIONS, 1.0))
    one("ip that is empty", entity(ip=""), op(CONNECTIONS, 1.0))
    one("ip with a user's key", entity(ip="10.0.0.1"), op(PRODUCE, 1.0))
    one("a user with an ip's key", entity(user=u), op(CONNECTIONS, 1.0))
    one("no such key", entity(user=u), op("bogus", 1.0))
    one("an empty key", entity(user=u), op("", 1.0))
    one("no such key removed", entity(user=u), op("bogus"))
    one("a key twice", entity(user=u), op(PRODUCE, 1.0), op(PRODUCE, 2.0))
    one("a key twice, once removed", entity(user=u), op(PRODUCE), op(PRODUCE, 2.0))
    one("a key thrice", entity(user=u), op(PRODUCE, 1.0), op(PRODUCE, 2.0), op(PRODUCE, 2.0))
    one("a password", entity(user=u), op("SCRAM-SHA-256", 1.0))
    for key in (PRODUCE, CONSUME, REQUEST, CHANGES):
        for value in (0.0, -0.0, -1.0, 0.5, 1.5, 1e-9, NAN, INF, -INF, 1e300):
            if (value in (0.5, 1.5, 1e-9, 1e300)) and key in (REQUEST, CHANGES):
                continue                  # those are good
            one(f"{key} {value}", entity(user=u), op(key, value))
    for value in (0.0, -1.0, 1.5, NAN, INF, 2147483648.0):
        one(f"{CONNECTIONS} {value}", entity(ip="10.0.0.1"), op(CONNECTIONS, value))
    alter(r, v, "an entity twice", entry(entity(user=u), op("bogus", 1.0)), entry(entity(user=u), op(PRODUCE, 1.0)))
    alter(r, v, "an entity twice, in another order", entry(entity(user=u, client_id=c), op("bogus", 1.0)), entry(entity(client_id=c, user=u), op("bogus", 1.0)))
    alter(r, v, "an entity thrice", *[entry(entity(user=u), op("bogus", 1.0))] * 3)
    alter(r, v, "nothing")
    one("nothing to change", entity(user=u))
    one("removed before it was there", entity(user=u), op(PRODUCE))
    describe(r, v, "after what is wrong")


def client_quotas(r):
    u, c = r.n("u"), r.n("c")
    whos = {"user": entity(user=u), "client": entity(client_id=c), "both": entity(user=u, client_id=c), "user and default": entity(client_id=None, user=u), "default and client": entity(user=None, client_id=c),
            "default user": entity(user=None), "default client": entity(client_id=None), "defaults": entity(user=None, client_id=None)}
    ips = {"ip": entity(ip="10.1.2.3"), "default ip": entity(ip=None), "ip of six": entity(ip="2001:db8::1"), "this host": entity(ip="127.0.0.1")}
    for v in vs("AlterClientQuotas"):
        wrong(r, v)
        alter(r, v, "looked at only", entry(whos["user"], op(PRODUCE, 1000.0)), entry(whos["client"], op("bogus", 1000.0)), only=True)
        describe(r, v, "after a look")
        for i, (name, who) in enumerate(whos.items()):
            alter(r, v, name, entry(who, op(PRODUCE, 1000.0 + i), op(CONSUME, 2000.0 + i), op(REQUEST, 50.5 + i), op(CHANGES, 0.25 + i)))
        for i, (name, who) in enumerate(ips.items()):
            alter(r, v, name, entry(who, op(CONNECTIONS, 10.0 + i)))
        look(r, v, "set")
        alter(r, v, "good and bad", entry(whos["user"], op(PRODUCE, 5.0)), entry(whos["client"], op(PRODUCE, -1.0), op(CONSUME, 7.0)), entry(whos["both"], op(CONSUME)))
        alter(r, v, "as it is", entry(whos["user"], op(PRODUCE, 5.0)))
        alter(r, v, "almost whole", entry(whos["client"], op(PRODUCE, 3.0000001)))
        alter(r, v, "an entity twice, well", entry(whos["user"], op(PRODUCE, 11.0)), entry(whos["user"], op(PRODUCE, 12.0)))
        describe(r, v, "twice", ("user", EXACT, u))
        alter(r, v, "too many", *[entry(entity(user=f"{u}{i}"), op(PRODUCE, 1.0), op(CONSUME, 1.0)) for i in range(5001)])
        alter(r, v, "enormous", entry(whos["user"], op(PRODUCE, 9007199254740993.0), op(REQUEST, 1e300), op(CHANGES, 1e-300)))
        describe(r, v, "changed")
        for name, who in whos.items():
            alter(r, v, f"{name} without some", entry(who, op(CONSUME), op(REQUEST)))
        describe(r, v, "fewer")
        for name, who in {**whos, **ips, "a type twice": entity(user=c)}.items():
            alter(r, v, f"{name} without any", entry(who, *([op(CONNECTIONS)] if who[0]["EntityType"] == "ip" else [op(PRODUCE), op(CONSUME), op(REQUEST), op(CHANGES)])))
        describe(r, v, "none left")


SCENARIOS = [client_quotas]
