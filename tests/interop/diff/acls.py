"""ACLs at every version: made, found by every kind of filter, removed; what is refused, alone and among good ones."""
from scenarios import vs

ANY, ALL, READ, WRITE, DESCRIBE, IDEMPOTENT_WRITE = 1, 2, 3, 4, 8, 12
TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, TOKEN, USER = range(2, 8)
MATCH, LITERAL, PREFIXED = 2, 3, 4
DENY, ALLOW = 2, 3


def ask(r, name, api, v, body, **k):
    if r.case(f"acls {api}.v{v} {name}"):
        return r.do(api, v, body, **k)
    return None


def acl(name, kind=TOPIC, pattern=LITERAL, who="User:a", host="*", op=READ, permission=ALLOW):
    return {"ResourceType": kind, "ResourceName": name, "ResourcePatternType": pattern, "Principal": who, "Host": host, "Operation": op,
            "PermissionType": permission}


def like(name, kind=TOPIC, pattern=LITERAL, who=None, host=None, op=ANY, permission=ANY):
    return {"ResourceTypeFilter": kind, "ResourceNameFilter": name, "PatternTypeFilter": pattern, "PrincipalFilter": who, "HostFilter": host,
            "Operation": op, "PermissionType": permission}


def make(*acls):
    return {"Creations": list(acls)}


def drop(*filters):
    return {"Filters": list(filters)}


def here(r, n, **k):
    """The broker that is asked has heard of all of them."""
    r.do("DescribeAcls", 3, like(None, ANY, ANY, **k), quiet=True, until=lambda x: sum(len(y["Acls"]) for y in x["Resources"]) == n)


def refusals(t, g):
    return {"no name": acl(""), "a cluster of another name": acl("x", CLUSTER), "no colon": acl(t, who="alice"), "a colon first": acl(t, who=":a"),
            "a colon last": acl(t, who="User:"), "two colons": acl(t, who="User:a:b"), "no principal": acl(t, who=""), "no host": acl(t, host=""),
            "a host by name": acl(t, host="example.org"), "a range": acl(t, host="10.0.0.0/8"), "a range with more bits": acl(t, host="10.1.2.3/8"),
            "a range of IPv6": acl(t, host="2001:db8::/32"), "a range too long": acl(t, host="10.0.0.0/33"), "a range of IPv6 too long": acl(t, host="::/129"),
            "a range without bits": acl(t, host="10.0.0.0/"), "a range of no number": acl(t, host="10.0.0.0/x"), "a negative range": acl(t, host="10.0.0.0/-1"),
            "a range of nothing": acl(t, host="/8"), "a range of a name": acl(t, host="example/8"), "two ranges": acl(t, host="10.0.0.0/8/8"),
            "a range of three parts": acl(t, host="10.0.0/8"), "a range with a plus": acl(t, host="10.0.0.0/+8"), "a range with a zero": acl(t, host="10.0.0.0/08"),
            "any kind": acl(t, ANY), "unknown kind": acl(t, 0), "kind 8": acl(t, 8), "kind -1": acl(t, -1), "any pattern": acl(t, pattern=ANY),
            "matching": acl(t, pattern=MATCH), "unknown pattern": acl(t, pattern=0), "pattern 5": acl(t, pattern=5), "any operation": acl(t, op=ANY),
            "unknown operation": acl(t, op=0), "operation 16": acl(t, op=16), "an operation that topics have not": acl(t, op=IDEMPOTENT_WRITE),
            "any permission": acl(t, permission=ANY), "unknown permission": acl(t, permission=0), "permission 4": acl(t, permission=4),
            "a prefix of the cluster": acl("kafka-cluster", CLUSTER, PREFIXED), "an empty prefix": acl("", pattern=PREFIXED)}


def acls(r):
    for v in vs("CreateAcls"):
        t, g = r.n("acl", v), r.n("group", v)
        ask(r, "none", "CreateAcls", v, make())
        for name, one in refusals(t, g).items():
            ask(r, name, "CreateAcls", v, make(one))
            ask(r, f"{name}, with a good one", "CreateAcls", v, make(acl(t, who="User:b"), one, acl(t, who="User:c")))
        for name, f in {"no colon": like(t, who="alice"), "unknown kind": like(t, 0), "unknown pattern": like(t, pattern=0), "unknown operation": like(t, op=0), "unknown permission": like(t, permission=0),
                        "kind 8": like(t, 8), "pattern 5": like(t, pattern=5), "operation 16": like(t, op=16), "permission 4": like(t, permission=4), "an empty name": like(""), "no such": like(r.n("nope"))}.items():
            ask(r, name, "DescribeAcls", v, f)
            ask(r, name, "DeleteAcls", v, drop(f))
            ask(r, f"{name}, with a good one", "DeleteAcls", v, drop(like(t, who="User:b"), f))
        r.do("DeleteAcls", 3, drop(like(None, ANY, ANY)), quiet=True)
        here(r, 0)
        all = [acl(t), acl(t, who="User:*"), acl(t, who="User:b", host="10.1.2.3"), acl(t, op=WRITE, permission=DENY), acl(t + "-x"), acl(r.token, pattern=PREFIXED, op=ALL),
               acl(t, GROUP), acl("*", who="User:" + r.token), acl("*", pattern=PREFIXED, who="User:" + r.token), acl("kafka-cluster", CLUSTER, op=DESCRIBE, who="User:" + r.token),
               acl(t, TRANSACTIONAL_ID), acl(t, TOKEN, op=DESCRIBE), acl("User:" + t, USER, op=ALL)]
        ask(r, "many", "CreateAcls", v, make(*all))
        ask(r, "again, and one twice", "CreateAcls", v, make(*all, acl(t, op=DESCRIBE), acl(t, op=DESCRIBE)))
        here(r, len(all) + 1)
        found = {"all": like(None, ANY, ANY), "literal": like(None, ANY), "prefixed": like(None, ANY, PREFIXED), "of topics": like(None, pattern=ANY), "of a topic": like(t),
                 "that match a topic": like(t, pattern=MATCH), "that match any topic": like(None, pattern=MATCH), "of any kind that match": like(t, ANY, MATCH), "that match the star": like("*", pattern=MATCH),
                 "of the star": like("*"), "of the star, any pattern": like("*", pattern=ANY), "prefixed ones of a topic": like(t, pattern=PREFIXED), "of the prefix": like(r.token, pattern=PREFIXED),
                 "who": like(t, who="User:b"), "everybody": like(t, who="User:*"), "hosts": like(t, host="10.1.2.3"), "any host": like(t, host="*"), "to read": like(t, op=READ), "everything": like(None, ANY, ANY, op=ALL),
                 "denied": like(t, permission=DENY), "the cluster": like(None, CLUSTER), "users": like(None, USER), "tokens": like(None, TOKEN), "transactional ids": like(t, TRANSACTIONAL_ID)}
        for name, f in found.items():
            ask(r, name, "DescribeAcls", v, f)
        ask(r, "none", "DeleteAcls", v, drop())
        ask(r, "one twice", "DeleteAcls", v, drop(like(t, who="User:b"), like(t, who="User:b")))
        ask(r, "those that match", "DeleteAcls", v, drop(like(t, pattern=MATCH), like(t, GROUP)))
        ask(r, "the rest", "DeleteAcls", v, drop(like(None, ANY, ANY)))
        here(r, 0)
    many = [acl(r.n("many"), who=f"User:{i}") for i in range(10001)]
    ask(r, "10001", "CreateAcls", 3, make(*many), timeout=120)
    ask(r, "10000", "CreateAcls", 3, make(*many[1:]), timeout=120)
    ask(r, "one more", "CreateAcls", 3, make(many[0]), timeout=120)
    here(r, 10001)
    ask(r, "10001", "DeleteAcls", 3, drop(like(None, ANY, ANY)), timeout=120)
    ask(r, "one of them", "DeleteAcls", 3, drop(like(None, ANY, ANY, who="User:0")))
    if r.case("acls DeleteAcls.v3 10000"):
        a = r.do("DeleteAcls", 3, drop(like(None, ANY, ANY)), quiet=True, timeout=120)
        r.record({"errors": a and [x["ErrorCode"] for x in a["FilterResults"]], "gone": a and sum(len(x["MatchingAcls"]) for x in a["FilterResults"])})


SCENARIOS = [acls]
