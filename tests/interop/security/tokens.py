"""tokens.py: scenes with delegation tokens, for the node of test_tokens.py. Each yields its steps with their responses."""
import base64, hashlib, hmac, struct, time
import logins
from logins import Line, Scram, plain

PLAINTEXT, SASL = 23420, 23422
CREATE, RENEW, EXPIRE, DESCRIBE = 38, 39, 40, 41
VERSIONS = {CREATE: (1, 2, 3), RENEW: (1, 2), EXPIRE: (1, 2), DESCRIBE: (1, 2, 3)}
SECRET, SETTLE, HOUR = b"conformance", 0.8, 3600000     # Kafka's brokers and controllers look at what they heard of a while ago


def uvarint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + uvarint(n >> 7)


class Out:
    """Builds a body of a version: flexible ones have short lengths and tags."""
    def __init__(self, flexible):
        self.flexible, self.b = flexible, b""

    def size(self, n, form):
        self.b += uvarint(n + 1) if self.flexible else struct.pack(form, n)

    def text(self, s, form=">h"):
        s = s.encode() if isinstance(s, str) else s
        self.size(-1 if s is None else len(s), form)
        self.b += s or b""

    def people(self, names):
        self.size(-1 if names is None else len(names), ">i")
        for kind, name in names or ():
            self.text(kind), self.text(name), self.tags()

    def long(self, n):
        self.b += struct.pack(">q", n)

    def tags(self):
        self.b += b"\0" if self.flexible else b""


class In:
    def __init__(self, b, flexible):
        self.b, self.flexible = b[1:] if flexible else b, flexible

    def take(self, n):
        got, self.b = self.b[:n], self.b[n:]
        return got

    def num(self, form):
        return struct.unpack(form, self.take(struct.calcsize(form)))[0]

    def size(self, form):
        if not self.flexible:
            return self.num(form)
        n = shift = 0
        while True:
            c = self.take(1)[0]
            n |= (c & 127) << shift
            shift += 7
            if c < 128:
                return n - 1

    def text(self):
        return self.take(self.size(">h")).decode()

    def who(self):
        return f"{self.text()}:{self.text()}"

    def tags(self):
        self.take(1 if self.flexible else 0)


def when(ms):
    """A point in time as people here see it."""
    if ms < 1000000000000:
        return str(ms)
    left = ms / 1000 - time.time()
    return "now" if abs(left) < 600 else f"in {round(left / 3600)} h"


class Client(Line):
    def __init__(self, port, user=None):
        super().__init__(port)
        if user:
            self.handshake("PLAIN")
            self.token(plain(user, "x"))

    def tell(self, key, version, body):
        """-> a reader of the answer, or what happened instead"""
        flexible = version >= 2
        self.id += 1
        got = self.raw(struct.pack(">hhi", key, version, self.id) + logins.string("t") + (b"\0" if flexible else b"") + body.b)
        return In(got[4:], flexible) if isinstance(got, bytes) else "silence" if got else "closed"

    def create(self, version=3, owner=(None, None), renewers=(), life=-1):
        o = Out(version >= 2)
        if version >= 3:
            o.text(owner[0]), o.text(owner[1])
        o.people(renewers), o.long(life), o.tags()
        a = self.tell(CREATE, version, o)
        if isinstance(a, str):
            return a
        err, who, asker = a.num(">h"), a.who(), a.who() if version >= 3 else "-"
        times = [when(a.num(">q")) for _ in range(3)]
        self.made = id, secret = a.text(), a.take(a.size(">i"))
        good = secret == hmac.new(SECRET, id.encode(), hashlib.sha512).digest()
        return f"error {err}, of {who} for {asker}, {', '.join(times)}, id of {len(id)}, secret of {len(secret)}{' as it should be' if good else ''}"

    def change(self, key, secret, period, version=2):
        o = Out(version >= 2)
        o.text(secret, ">i"), o.long(period), o.tags()
        a = self.tell(key, version, o)
        return a if isinstance(a, str) else f"error {a.num('>h')}, {when(a.num('>q'))}"

    def known(self):
        """Waits until the broker has heard of the token that was made last."""
        for _ in range(600):
            self.describe()
            if self.made[0] in self.seen:
                break
            time.sleep(0.1)
        time.sleep(SETTLE)

    def describe(self, owners=None, version=3):
        o = Out(version >= 2)
        o.people(owners), o.tags()
        a = self.tell(DESCRIBE, version, o)
        if isinstance(a, str):
            return a
        err, found, self.seen = a.num(">h"), [], set()
        for _ in range(a.size(">i")):
            who, asker = a.who(), a.who() if version >= 3 else "-"
            times = [when(a.num(">q")) for _ in range(3)]
            id, secret = a.text(), a.take(a.size(">i"))
            good = secret == hmac.new(SECRET, id.encode(), hashlib.sha512).digest()
            renewers = []
            self.seen.add(id)
            for _ in range(a.size(">i")):
                renewers.append(a.who()), a.tags()
            a.tags()
            found.append(f"of {who} for {asker}, renewers {renewers}, {', '.join(times)}, {'good' if good else 'odd'}")
        return f"error {err}" + "".join("\n    " + x for x in sorted(found))


def by_token(port, made, mechanism="SCRAM-SHA-256", more=",tokenauth=true"):
    """-> the connection, and how the login ended"""
    c, x = Client(port), Scram("sha256" if "256" in mechanism else "sha512", made[0], base64.b64encode(made[1]).decode(), more=more)
    c.handshake(mechanism)
    got = c.token(x.first)
    if isinstance(got, tuple) and got[0] == 0:
        got = c.token(x.proof(got[2]))
    if isinstance(got, tuple):
        got = f"error {got[0]}, message {got[1]!r}, {'the server proves itself' if got[0] == 0 and got[2] == x.wanted else 'no proof'}, " \
              f"lifetime {'%g h' % round(got[3] / HOUR, 2) if got[3] > 60000 else 'seconds' if got[3] else 0}"
    return c, got


# --- scenes

def creation():
    alice, admin = Client(SASL, "alice"), Client(SASL, "admin")
    for v in VERSIONS[CREATE]:
        yield f"version {v}", alice.create(v)
        yield f"version {v}, with renewers", alice.create(v, renewers=[("User", "bob"), ("User", "bob"), ("User", "")])
        yield f"version {v}, a renewer of another type", alice.create(v, renewers=[("User", "bob"), ("Group", "bob")])
    for owner in ("User", "alice"), ("User", ""), ("", ""), ("User", None), (None, "alice"), ("User", "bob"), ("Group", "bob"), ("Group", "alice"):
        yield f"for {owner[0]}:{owner[1]}", alice.create(3, owner)
        yield f"for {owner[0]}:{owner[1]} by a super user", admin.create(3, owner)
    for life in 0, 1, -2, HOUR, 30 * 24 * HOUR, 2**63 - 1, -2**63:
        yield f"a life of {life}", alice.create(life=life)


def rights():
    """dave may CREATE_TOKENS and DESCRIBE_TOKENS for User:zed, erin DESCRIBE every token."""
    admin, dave, erin, zed = (Client(SASL, x) for x in ("admin", "dave", "erin", "zed"))
    yield "dave for zed", dave.create(3, ("User", "zed"))
    yield "dave for yak", dave.create(3, ("User", "yak"))
    yield "erin for zed", erin.create(3, ("User", "zed"))
    yield "another's for zed", admin.create(3, ("User", "zed"), [("User", "yak")])
    yield "another's for yak", admin.create(3, ("User", "yak"))
    admin.known()
    for name, c in {"dave": dave, "zed": zed, "yak": Client(SASL, "yak"), "frank": Client(SASL, "frank")}.items():
        for v in VERSIONS[DESCRIBE]:
            yield f"{name} sees, version {v}", c.describe(version=v)
    for name, c in {"dave": dave, "erin": erin}.items():
        for who in ("User", "zed"), ("User", "yak"), ("Group", "zed"):
            yield f"{name} sees of {':'.join(who)}", c.describe([who])
        yield f"{name} sees of nobody", c.describe([])
        yield f"{name} sees of both", c.describe([("User", "zed"), ("User", "yak"), ("User", "zed")])


def changes():
    people = {x: Client(SASL, x) for x in ("gina", "bob", "carol", "admin")}
    gina = people["gina"]
    gina.create(renewers=[("User", "bob")])
    made = gina.made[1]
    gina.known()
    for key, name in (RENEW, "renew"), (EXPIRE, "expire"):
        for v in VERSIONS[key]:
            for what, secret in {"nothing": b"", "a word": b"x", "another": bytes(64)}.items():
                yield f"{name} {what}, version {v}", gina.change(key, secret, -1, v)
        for who, c in people.items():
            for period in HOUR, 2 * 24 * HOUR, 2**63 - 1:
                time.sleep(SETTLE)
                yield f"{who}: {name}, {period}", c.change(key, made, period)
    for period in -1, 0, -2**63:
        time.sleep(SETTLE)
        yield f"renew, {period}", gina.change(RENEW, made, period)
    time.sleep(SETTLE)
    yield "expire, 0", gina.change(EXPIRE, made, 0)
    time.sleep(SETTLE)
    yield "it is still told", people["bob"].describe([("User", "gina")])
    for who, c in people.items():
        yield f"{who}: renew what has ended", c.change(RENEW, made, -1)
    for period in HOUR, 0:
        yield f"expire what has ended, {period}", gina.change(EXPIRE, made, period)
    yield "end it, not the owner", people["carol"].change(EXPIRE, made, -1)
    yield "end it", people["bob"].change(EXPIRE, made, -1)
    time.sleep(SETTLE)
    yield "end it again", gina.change(EXPIRE, made, -1)
    yield "it is gone", gina.describe([("User", "gina")])


def forbidden():
    """Who has not logged in, or did by a token."""
    henry = Client(SASL, "henry")
    henry.create()
    henry.known()
    for name, c in {"plaintext": Client(PLAINTEXT), "by a token": by_token(SASL, henry.made)[0]}.items():
        for v in VERSIONS[CREATE]:
            yield f"{name}: create, version {v}", c.create(v)
        yield f"{name}: create for another", c.create(3, ("User", "zed"), [("Group", "zed")])
        for key, what in (RENEW, "renew"), (EXPIRE, "expire"):
            for v in VERSIONS[key]:
                yield f"{name}: {what}, version {v}", c.change(key, henry.made[1], -1, v)
        for v in VERSIONS[DESCRIBE]:
            yield f"{name}: describe, version {v}", c.describe(version=v)


def entry():
    ivan = Client(SASL, "ivan")
    ivan.create()
    made = ivan.made
    ivan.known()
    for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
        c, got = by_token(SASL, made, mechanism)
        yield mechanism, got
        yield "  and then", c.cluster()
        yield f"{mechanism}, another secret", by_token(SASL, (made[0], made[1][1:]), mechanism)[1]
        yield f"{mechanism}, another id", by_token(SASL, (made[0][1:], made[1]), mechanism)[1]
        yield f"{mechanism}, as a user", by_token(SASL, made, mechanism, "")[1]
    for more in ",tokenauth=TRUE", ",tokenauth=false", ",tokenauth=yes", ",Tokenauth=true":
        yield f"with {more}", by_token(SASL, made, more=more)[1]
    admin = Client(SASL, "admin")
    admin.create(3, ("User", "ivan"), life=6000)
    admin.known()
    c, got = by_token(SASL, admin.made)
    yield "a short life", got
    yield "  and then", c.cluster()
    time.sleep(6)
    yield "  after its end", c.cluster()
    c = by_token(SASL, made)[0]
    yield "it is ended", ivan.change(EXPIRE, made[1], -1)
    time.sleep(SETTLE)
    yield "  who is in stays", c.cluster()
    yield "  another login", by_token(SASL, made)[1]


def off():
    """delegation.token.secret.key is not set."""
    for name, c in {"alice": Client(SASL, "alice"), "admin": Client(SASL, "admin"), "nobody": Client(PLAINTEXT)}.items():
        for v in VERSIONS[CREATE]:
            yield f"{name}: create, version {v}", c.create(v)
        yield f"{name}: create for another", c.create(3, ("User", "zed"))
        yield f"{name}: create with an odd renewer", c.create(renewers=[("Group", "zed")])
        for key, what in (RENEW, "renew"), (EXPIRE, "expire"):
            for v in VERSIONS[key]:
                yield f"{name}: {what}, version {v}", c.change(key, b"x", -1, v)
        for v in VERSIONS[DESCRIBE]:
            yield f"{name}: describe, version {v}", c.describe(version=v)
    yield "a login by one", by_token(SASL, ("AAAAAAAAAAAAAAAAAAAAAA", b"x"))[1]


SCENES = [rights, changes, forbidden, entry, creation]    # Kafka is slow to hear of the many tokens of creation


def play(*scenes):
    return [line for scene in scenes for what, got in scene() for line in f"{scene.__name__}: {what}: {got}".splitlines()]
