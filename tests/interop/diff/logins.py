"""SCRAM users: set, changed, removed and described, good and bad."""
from scenarios import vs
from ours import ask

SALT, HASH = b"a salt of theirs", bytes(range(64))
M256, M512 = 1, 2


def up(name, mechanism=M256, iterations=4096, salt=SALT, salted=HASH):
    return {"Name": name, "Mechanism": mechanism, "Iterations": iterations, "Salt": salt, "SaltedPassword": salted}


def off(name, mechanism=M256):
    return {"Name": name, "Mechanism": mechanism}


def scram_users(r):
    a, b, c = r.n("scram-a"), r.n("scram-b"), r.n("scram-c")

    def alter(name, ups=(), offs=()):
        for v in vs("AlterUserScramCredentials"):
            ask(r, name, "AlterUserScramCredentials", v, {"Deletions": list(offs), "Upsertions": list(ups)})

    def tell(name, users):
        for v in vs("DescribeUserScramCredentials"):
            ask(r, name, "DescribeUserScramCredentials", v, {"Users": users and [{"Name": u} for u in users]})

    tell("nobody there", [a])
    alter("one user", [up(a)])
    alter("two users", [up(a, M512, 8192), up(b, M512, 16384)])
    tell("two, one, none, and one twice", [b, a, c, b])
    tell("the empty name", [""])
    alter("the same user twice", [up(c), up(c, M512)])
    alter("the same user twice, and another", [up(c), up(c, M512), up(b)])
    alter("set and removed", [up(a)], [off(a)])
    alter("set and removed by two mechanisms", [up(a)], [off(a, M512)])
    alter("removed twice", (), [off(a), off(a)])
    for name, one in {"few iterations": up(c, M256, 4095), "many iterations": up(c, M256, 16385), "no iterations": up(c, M256, -1),
                      "no name": up(""), "mechanism 0": up(c, 0), "mechanism 3": up(c, 3), "mechanism -1": up(c, -1),
                      "no salt": up(r.n("scram-d"), salt=b""), "no password": up(r.n("scram-e"), salted=b""), "a short password": up(r.n("scram-f"), salted=b"x"),
                      "no name, few iterations": up("", M256, 1), "few iterations, mechanism 3": up(c, 3, 1)}.items():
        alter(name, [one])
        alter(name + ", beside a good one", [one, up(r.n("scram-g"))])
    for name, one in {"removes nobody": off(c), "removes another mechanism": off(b), "removes mechanism 0": off(b, 0), "removes mechanism 9": off(b, 9),
                      "removes no name": off("")}.items():
        alter(name, (), [one])
    bad = {"no name": up(""), "few iterations": up(c, M256, 1), "mechanism 3": up(c, 3)}
    for name, one in bad.items():
        good = up(one["Name"], M512)
        alter(name + ", twice", [one, one])
        alter(name + ", then a good one", [one, good])
        alter("a good one, then " + name, [good, one])
        alter(name + ", after its removal", [one], [off(one["Name"])])
    alter("removes nobody twice", (), [off(c), off(c)])
    alter("removes nobody, and sets him", [up(c)], [off(c)])
    alter("removes, and sets another", [up(c)], [off(a)])
    alter("a bad removal and a good one", (), [off(a), off(b, M512)])
    alter("nothing")
    tell("what is left", [a, b, c])
    tell("those with odd passwords", [r.n("scram-" + x) for x in "defg"])


SCENARIOS = [scram_users]
