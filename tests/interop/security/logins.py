#!/usr/bin/env python3
"""logins.py HOST FIRST SECOND [SCENE]: what a server answers to logins, good and bad, byte by byte; one line a step.

FIRST and SECOND are the ports of two SASL_PLAINTEXT listeners, as tests/interop/security/logins sets them up: the first with PLAIN and both
SCRAMs, the second with PLAIN alone, other passwords, and sessions of 2.5 s. Standard library only."""
import base64, hashlib, hmac, socket, struct, sys, time

HANDSHAKE, AUTHENTICATE, API_VERSIONS, METADATA, DESCRIBE_CLUSTER = 17, 36, 18, 3, 60
FLEXIBLE = (API_VERSIONS, 99), (DESCRIBE_CLUSTER, 0)


def string(s):
    b = s if isinstance(s, bytes) else s.encode()
    return struct.pack(">h", len(b)) + b


class Line:
    """One connection. Each step is printed with what came back: an answer, nothing, or the end."""
    def __init__(self, port):
        self.s, self.id = socket.create_connection((HOST, port), 5), 0
        self.s.settimeout(4)

    def exactly(self, n):
        got = b""
        while len(got) < n:
            piece = self.s.recv(n - len(got))
            if not piece:
                raise EOFError
            got += piece
        return got

    def frame(self):
        return self.exactly(struct.unpack(">i", self.exactly(4))[0])

    def raw(self, token, size=None):
        """A frame without a header, as after SaslHandshake 0."""
        try:
            self.s.sendall(struct.pack(">i", len(token) if size is None else size) + token)
            return self.frame()
        except (EOFError, ConnectionError):
            return None
        except socket.timeout:
            return "silence"

    def ask(self, key, version, body):
        self.id += 1
        tags = b"\0" if (key, version) in FLEXIBLE else b""
        got = self.raw(struct.pack(">hhi", key, version, self.id) + string("t") + tags + body)
        if isinstance(got, bytes):
            assert struct.unpack(">i", got[:4])[0] == self.id, got
            return got[4:]
        return got

    def handshake(self, mechanism, version=1):
        got = self.ask(HANDSHAKE, version, string(mechanism))
        if not isinstance(got, bytes):
            return got
        err, n = struct.unpack(">hi", got[:6])
        at, names = 6, []
        for _ in range(n):
            size = struct.unpack(">h", got[at:at + 2])[0]
            names.append(got[at + 2:at + 2 + size].decode())
            at += 2 + size
        return f"error {err}, {' '.join(sorted(names))}"

    def token(self, token, version=1):
        """-> error, message, bytes, lifetime"""
        got = self.ask(AUTHENTICATE, version, struct.pack(">i", len(token)) + token)
        if not isinstance(got, bytes):
            return got
        err, size = struct.unpack(">hh", got[:4])
        at = 4 + max(size, 0)
        text = None if size < 0 else got[4:at].decode()
        n = struct.unpack(">i", got[at:at + 4])[0]
        life = struct.unpack(">q", got[at + 4 + n:at + 12 + n])[0] if version > 0 else None
        return err, text, got[at + 4:at + 4 + n], life

    def versions(self, version=0):
        got = self.ask(API_VERSIONS, version, b"")
        return f"error {struct.unpack('>h', got[:2])[0]}" if isinstance(got, bytes) else got

    def cluster(self):
        """Something ordinary."""
        got = self.ask(DESCRIBE_CLUSTER, 0, b"\0\0")
        return f"error {struct.unpack('>h', got[5:7])[0]}" if isinstance(got, bytes) else got


def say(what, got):
    if isinstance(got, tuple):
        err, text, token, life = got
        got = f"error {err}, message {text!r}, {len(token)} bytes, lifetime {life}"
    print(f"{SCENE}: {what}: {'closed' if got is None else got}", flush=True)
    return got


def plain(user, password, other=""):
    return f"{other}\0{user}\0{password}".encode()


class Scram:
    def __init__(self, hash_, user, password, nonce="fyko+d2lbbFgONRv9qkxdawL", head="n,,", more=""):
        self.hash, self.password = hash_, password.encode()
        self.bare = f"n={user},r={nonce}{more}"
        self.first, self.nonce = (head + self.bare).encode(), nonce

    def proof(self, challenge, nonce=None, binding="biws"):
        part = dict(x.split("=", 1) for x in challenge.decode().split(","))
        salted = hashlib.pbkdf2_hmac(self.hash, self.password, base64.b64decode(part["s"]), int(part["i"]))
        mac = lambda k, t: hmac.new(k, t, self.hash).digest()
        key = mac(salted, b"Client Key")
        final = f"c={binding},r={nonce or part['r']}"
        text = f"{self.bare},{challenge.decode()},{final}".encode()
        proof = bytes(a ^ b for a, b in zip(key, mac(hashlib.new(self.hash, key).digest(), text)))
        self.wanted = b"v=" + base64.b64encode(mac(mac(salted, b"Server Key"), text))
        return f"{final},p={base64.b64encode(proof).decode()}".encode()


# --- scenes

def plain_passwords():
    for what, token in {"good": plain("alice", "alice-secret"), "with itself as another identity": plain("alice", "alice-secret", "alice"),
                        "wrong": plain("alice", "x"), "nobody": plain("x", "alice-secret"), "another identity": plain("alice", "alice-secret", "bob"),
                        "another identity, wrong": plain("alice", "x", "bob"), "a password with quotes": plain("bob", 'bob "quoted" secret'),
                        "empty": b"", "one part": b"alice", "two parts": b"\0alice", "four parts": b"\0alice\0alice-secret\0", "five": b"\0\0\0\0",
                        "no user": plain("", "x"), "no password": plain("alice", ""), "another listener's": plain("carol", "carol-secret"),
                        "this node's own": plain("node", "node-secret"), "no utf-8": b"\0al\xffice\0x"}.items():
        for version in 0, 1:
            c = Line(FIRST)
            c.handshake("PLAIN")
            say(f"{what}, version {version}", c.token(token, version))
            say("  and then", c.cluster())


def scram(mechanism, hash_, password):
    for what, kind in {"good": {}, "another hash": {"user": "bob"}, "nobody": {"user": "x"}, "wrong": {"password": "x"}, "itself as another identity": {"head": "n,a=alice,"},
                       "another identity": {"head": "n,a=bob,"}, "channel binding": {"head": "p=tls-unique,,"}, "supports binding": {"head": "y,,"},
                       "an extension": {"more": ",x=y"}, "a token": {"more": ",tokenauth=true"}, "no name": {"user": ""}, "an odd escape": {"user": "al=ice"}}.items():
        x = Scram(hash_, **{"user": "alice", "password": password, **kind})
        c = Line(FIRST)
        c.handshake(mechanism)
        got = c.token(x.first)
        if isinstance(got, tuple) and got[0] == 0:
            say(f"{what}, first", "a challenge" if got[2].startswith(b"r=" + x.nonce.encode()) else got)
            got = c.token(x.proof(got[2]))
            if isinstance(got, tuple) and got[0] == 0:
                say("  the server proves itself", got[2] == x.wanted)
        say(f"{what}, at last", got)
        say("  and then", c.cluster())


def scram_256():
    scram("SCRAM-SHA-256", "sha256", "alice-scram")


def scram_512():
    scram("SCRAM-SHA-512", "sha512", "alice-512")


def scram_garbage():
    for what, token in {"nothing": b"", "a word": b"x", "no nonce": b"n,,n=alice", "no comma": b"n", "bytes": bytes(range(256)), "the second message first": b"c=biws,r=x,p=eA=="}.items():
        c = Line(FIRST)
        c.handshake("SCRAM-SHA-256")
        say(what, c.token(token))
    for what, kind in {"another nonce": {"nonce": "x"}, "another binding": {"binding": "eA=="}}.items():
        c, x = Line(FIRST), Scram("sha256", "alice", "alice-scram")
        c.handshake("SCRAM-SHA-256")
        say(what, c.token(x.proof(c.token(x.first)[2], **kind)))
    for what, token in {"nothing for a proof": b"", "a word for a proof": b"x"}.items():
        c, x = Line(FIRST), Scram("sha256", "alice", "alice-scram")
        c.handshake("SCRAM-SHA-256")
        c.token(x.first)
        say(what, c.token(token))


def before():
    """What may be sent before a login."""
    for what, steps in {
            "an ordinary request": ["cluster"], "versions, then an ordinary one": ["versions", "cluster"], "versions twice": ["versions", "versions"],
            "odd versions, then versions": ["odd", "versions", "handshake"], "a token at once": ["token"], "versions, then a token": ["versions", "token"],
            "versions after the handshake": ["handshake", "versions", "token"], "an ordinary one after the handshake": ["handshake", "cluster"],
            "the handshake twice": ["handshake", "handshake"], "another mechanism": ["other"], "one of another listener": ["other2"], "small letters": ["small"],
            "all after a login": ["handshake", "token", "versions", "cluster", "handshake", "cluster", "token", "cluster"]}.items():
        c = Line(SECOND if "other2" in steps else FIRST)
        for step in steps:
            got = {"cluster": c.cluster, "versions": c.versions, "odd": lambda: c.versions(99), "handshake": lambda: c.handshake("PLAIN"),
                   "token": lambda: c.token(plain("alice", "alice-secret")), "other": lambda: c.handshake("GSSAPI"),
                   "other2": lambda: c.handshake("SCRAM-SHA-256"), "small": lambda: c.handshake("plain")}[step]()
            say(f"{what}: {step}", got)


def old_handshake():
    """SaslHandshake 0: tokens without headers."""
    c = Line(FIRST)
    say("the handshake", c.handshake("PLAIN", 0))
    say("good", c.raw(plain("alice", "alice-secret")))
    say("then", c.cluster())
    c = Line(FIRST)
    c.handshake("PLAIN", 0)
    say("wrong", c.raw(plain("alice", "x")))
    c, x = Line(FIRST), Scram("sha256", "alice", "alice-scram")
    c.handshake("SCRAM-SHA-256", 0)
    say("scram", c.raw(x.proof(c.raw(x.first))) == x.wanted)
    say("then", c.cluster())
    c = Line(FIRST)
    say("another mechanism", c.handshake("GSSAPI", 0))
    c = Line(FIRST)
    c.handshake("PLAIN", 0)
    say("a header after all", c.token(plain("alice", "alice-secret")))


def sizes():
    """sasl.server.max.receive.size is 524288."""
    for size in 524288, 524289:
        c = Line(FIRST)
        c.handshake("PLAIN", 0)
        say(f"{size} bytes", c.raw(b"\0a\0".ljust(size, b"x")))
        c = Line(FIRST)
        say(f"{size} bytes as the first", c.raw(struct.pack(">hhi", API_VERSIONS, 0, 1) + string("t") + bytes(size - 11)) and "an answer")
    for size in -1, 0, 2147483647:
        say(f"a frame that says {size}", Line(FIRST).raw(b"", size))
    c = Line(FIRST)
    c.handshake("PLAIN")
    c.token(plain("alice", "alice-secret"))
    say("600000 bytes after the login", c.ask(METADATA, 1, struct.pack(">i", 0).ljust(600000, b"\0")) and "an answer")


def sessions():
    """connections.max.reauth.ms=2500."""
    def login(c, user="alice", password="other-secret"):
        return c.handshake("PLAIN"), say("login of " + user, c.token(plain(user, password)))
    c = Line(SECOND)
    login(c)
    say("another login at once", login(c)[0])
    say("and one more", c.handshake("PLAIN"))
    say("still", c.cluster())
    time.sleep(1.3)
    say("another login after a second", login(c)[0])
    time.sleep(1.5)
    say("1.5 s later", c.cluster())
    time.sleep(1.5)
    say("after its end", c.cluster())
    c = Line(SECOND)
    login(c)
    time.sleep(2.8)
    say("late, but as a login", login(c)[0])
    say("then", c.cluster())
    time.sleep(1.3)
    login(c, "carol", "carol-secret")
    say("then", c.cluster())
    c = Line(SECOND)
    login(c)
    time.sleep(1.3)
    say("a wrong one", login(c, "alice", "x")[0])
    say("then", c.cluster())
    c = Line(SECOND)
    login(c)
    time.sleep(1.3)
    say("another mechanism", c.handshake("SCRAM-SHA-256"))
    say("then", c.cluster())
    c = Line(SECOND)
    login(c)
    time.sleep(1.3)
    say("a handshake, then an ordinary one", c.handshake("PLAIN"))
    say("  the latter", c.cluster())


def delays():
    """connection.failed.authentication.delay.ms=100."""
    c = Line(FIRST)
    c.handshake("PLAIN")
    began = time.time()
    c.token(plain("alice", "x"))
    say("a refusal takes its time", time.time() - began >= 0.1)


def elsewhere():
    """On a listener without logins."""
    c = Line(PLAINTEXT)
    say("a handshake", c.handshake("PLAIN"))
    say("an old one", c.handshake("PLAIN", 0))
    say("a token", c.token(b"x"))
    say("then", c.cluster())


SCENES = [plain_passwords, scram_256, scram_512, scram_garbage, before, old_handshake, sizes, sessions, delays, elsewhere]
if __name__ == "__main__":
    HOST, FIRST, SECOND, PLAINTEXT = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4])
    for f in SCENES:
        if len(sys.argv) < 6 or f.__name__ in sys.argv[5:]:
            SCENE = f.__name__
            try:
                f()
            except Exception as e:
                say("the test itself broke", f"{type(e).__name__}: {e}")
