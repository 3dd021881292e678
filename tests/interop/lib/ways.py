"""ways.py: how the tests' clients come in where a listener speaks TLS or wants a login.

The environment's ROOKERY_WAYS names a JSON file, so that every process of a test knows it: for a port {"ca": FILE,
"key": FILE with a key and its certificate, "login": [mechanism, user, password], "librdkafka": {setting: value}}, each
as needed; TLS only with "ca". A port that is not in it speaks plain text.
"""
import base64
import functools
import hashlib
import hmac
import json
import os
import ssl
import struct


@functools.cache
def _ways(path):
    with open(path) as f:
        return json.load(f)


def tell(path, ways):
    """From now on this process and those that it starts come in so."""
    with open(path, "w") as f:
        json.dump({str(port): w for port, w in ways.items()}, f)
    os.environ["ROOKERY_WAYS"] = path
    _ways.cache_clear()


def way(port):
    path = os.environ.get("ROOKERY_WAYS")
    return _ways(path).get(str(port)) if path else None


def librdkafka(bootstrap):
    """What a client of librdkafka's needs to come to these addresses, and them."""
    return {"bootstrap.servers": bootstrap, **(way(bootstrap.split(",")[0].rsplit(":", 1)[1]) or {}).get("librdkafka", {})}


@functools.cache
def _context(ca, key, _changed):
    made = ssl.create_default_context(cafile=ca)
    if key:
        made.load_cert_chain(key)
    return made


def enter(s, host, port, w=None):
    """The connected socket once the other side has let it in, by the way w or the port's. OSError: it has not."""
    w = w or way(port)
    if w and "ca" in w:
        s = _context(w["ca"], w.get("key"), os.stat(w["ca"]).st_mtime_ns).wrap_socket(s, server_hostname=host)
    if w and w.get("login"):
        _login(s, *w["login"])
    return s


# --- SaslHandshake 1, SaslAuthenticate 0

def _login(s, mechanism, user, password):
    name = mechanism.encode()
    code = struct.unpack(">h", _ask(s, 17, 1, struct.pack(">h", len(name)) + name)[:2])[0]
    if code:
        raise OSError(f"no login by {mechanism}: error {code}")
    if mechanism == "PLAIN":
        _token(s, f"\0{user}\0{password}")
        return
    if mechanism == "OAUTHBEARER":
        _token(s, f"n,,\1auth=Bearer {password}\1\1")
        return
    first = f"n={user},r=" + base64.b64encode(os.urandom(18)).decode()
    second = _token(s, "n,," + first)
    nonce, salt, rounds = (x[2:] for x in second.split(","))
    salted = hashlib.pbkdf2_hmac("sha512", password.encode(), base64.b64decode(salt), int(rounds))
    key, last = hmac.digest(salted, b"Client Key", "sha512"), "c=biws,r=" + nonce
    signed = hmac.digest(hashlib.sha512(key).digest(), ",".join((first, second, last)).encode(), "sha512")
    _token(s, last + ",p=" + base64.b64encode(bytes(a ^ b for a, b in zip(key, signed))).decode())


def _token(s, text):
    got = _ask(s, 36, 0, struct.pack(">i", len(text.encode())) + text.encode())
    code, n = struct.unpack(">hh", got[:4])
    if code:
        raise OSError(f"error {code}: {got[4:4 + n].decode()}")
    return got[8 + max(n, 0):].decode()


def _ask(s, key, version, body):
    frame = struct.pack(">hhih", key, version, 0, -1) + body
    s.sendall(struct.pack(">i", len(frame)) + frame)
    got = b""
    while len(got) < 8 or len(got) < 4 + struct.unpack(">i", got[:4])[0]:
        more = s.recv(65536)
        if not more:
            raise OSError("closed during the login")
        got += more
    return got[8:]
