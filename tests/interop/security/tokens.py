"""tokens.py: scenes with delegation tokens, for the node of test_tokens.py. Each yields its steps with their responses."""
import base64, hashlib, hmac, struct, time
import logins
import schema
from logins import Line, Scram, plain
from raw import Cursor

PLAINTEXT, SASL = 23420, 23422
CREATE, RENEW, EXPIRE, DESCRIBE = (f"{verb}_delegation_token" for verb in ("create", "renew", "expire", "describe"))
VERSIONS = {CREATE: (1, 2, 3), RENEW: (1, 2), EXPIRE: (1, 2), DESCRIBE: (1, 2, 3)}
SECRET, SETTLE, HOUR = b"conformance", 0.8, 3600000     # Kafka's brokers and controllers look at what they heard of a while ago


def when(ms):
    """A point in time as people here see it."""
    if ms < 1000000000000:
        return str(ms)
    left = ms / 1000 - time.time()
    return "now" if abs(left) < 600 else f"in {round(left / 3600)} h"


def principals(names):
    return None if names is None else [dict(principal_type=kind, principal_name=name) for kind, name in names]


def principal(r, role=""):
    return f"{r[role + 'principal_type']}:{r[role + 'principal_name']}" if role + "principal_type" in r else "-"


def is_signed(token):
    return token["hmac"] == hmac.new(SECRET, token["token_id"].encode(), hashlib.sha512).digest()


class Client(Line):
    def __init__(self, port, user=None):
        super().__init__(port)
        if user:
            self.handshake("PLAIN")
            self.token(plain(user, "x"))

    def tell(self, api, version, **request):
        """-> the response, or what happened instead"""
        key, _, body = schema.encode(api, version, **schema.supported(api, version, **request))
        self.id += 1
        got = self.raw(struct.pack(">hhi", key, version, self.id) + logins.string("t") + body)
        return schema.decode(api, version, Cursor(got[4:])) if isinstance(got, bytes) else "silence" if got else "closed"

    def create(self, version=3, owner=(None, None), renewers=(), life=-1):
        r = self.tell(CREATE, version, owner_principal_type=owner[0], owner_principal_name=owner[1], renewers=principals(renewers), max_lifetime_ms=life)
        if isinstance(r, str):
            return r
        times = [when(r[f"{x}_timestamp_ms"]) for x in ("issue", "expiry", "max")]
        self.made = id, secret = r["token_id"], r["hmac"]
        return (f"error {r['error_code']}, of {principal(r)} for {principal(r, 'token_requester_')}, {', '.join(times)}, id of {len(id)}, "
                f"secret of {len(secret)}{' as it should be' if is_signed(r) else ''}")

    def change(self, api, secret, period, version=2):
        r = self.tell(api, version, hmac=secret, renew_period_ms=period, expiry_time_period_ms=period)
        return r if isinstance(r, str) else f"error {r['error_code']}, {when(r['expiry_timestamp_ms'])}"

    def known(self):
        """Waits until the broker has heard of the token that was made last."""
        for _ in range(600):
            self.describe()
            if self.made[0] in self.seen:
                break
            time.sleep(0.1)
        time.sleep(SETTLE)

    def describe(self, owners=None, version=3):
        r = self.tell(DESCRIBE, version, owners=principals(owners))
        if isinstance(r, str):
            return r
        found, self.seen = [], {t["token_id"] for t in r["tokens"]}
        for t in r["tokens"]:
            times = [when(t[f"{x}_timestamp"]) for x in ("issue", "expiry", "max")]
            found.append(f"of {principal(t)} for {principal(t, 'token_requester_')}, renewers {[principal(x) for x in t['renewers']]}, {', '.join(times)}, "
                         + ("good" if is_signed(t) else "odd"))
        return f"error {r['error_code']}" + "".join("\n    " + x for x in sorted(found))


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
