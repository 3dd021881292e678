"""logins.py: a connection that authenticates byte by byte, with PLAIN or SCRAM. Standard library only."""
import base64, hashlib, hmac, socket, struct

HOST = "127.0.0.1"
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
