"""oauth.py: keys, tokens and an issuer for OAUTHBEARER. Issuer serves /jwks, and /token for client credentials.

Standard library and the openssl command only."""
import base64, hmac, http.server, json, os, subprocess, time, urllib.parse

import logins

KINDS = {"rsa": ["RSA", "rsa_keygen_bits:2048"], "rsa2": ["RSA", "rsa_keygen_bits:2048"], "weak": ["RSA", "rsa_keygen_bits:1024"], "stranger": ["RSA", "rsa_keygen_bits:2048"],
         "p256": ["EC", "ec_paramgen_curve:P-256"], "p384": ["EC", "ec_paramgen_curve:P-384"], "p521": ["EC", "ec_paramgen_curve:P-521"], "ed": ["ED25519", None]}
HALF = {"p256": 32, "p384": 48, "p521": 66}


def b64(b):
    return base64.urlsafe_b64encode(b).rstrip(b"=").decode()


def openssl(*args, data=None):
    return subprocess.run(("openssl",) + args, input=data, stdout=subprocess.PIPE, stderr=subprocess.PIPE, check=True).stdout


def public(folder, name):
    der = openssl("pkey", "-in", f"{folder}/{name}.key", "-pubout", "-outform", "DER")
    key = {"kid": name, "use": "sig"}
    if name in HALF:
        n = HALF[name]
        return {**key, "kty": "EC", "crv": {32: "P-256", 48: "P-384", 66: "P-521"}[n], "x": b64(der[-2 * n:-n]), "y": b64(der[-n:])}
    if name == "ed":
        return {**key, "kty": "OKP", "crv": "Ed25519", "x": b64(der[-32:])}
    modulus = openssl("rsa", "-pubin", "-inform", "DER", "-modulus", "-noout", data=der).decode().split("=")[1].strip()
    return {**key, "kty": "RSA", "n": b64(bytes.fromhex(modulus)), "e": "AQAB"}


def make_keys(folder):
    for name, (kind, option) in KINDS.items():
        openssl("genpkey", "-algorithm", kind, *(["-pkeyopt", option] if option else []), "-out", f"{folder}/{name}.key")
    keys = [public(folder, name) for name in KINDS if name != "stranger"]
    keys[1]["use"] = "enc"
    with open(f"{folder}/jwks.json", "w") as f:
        json.dump({"keys": keys}, f)


def sign(folder, name, alg, text):
    path = f"{folder}/{name}.key"
    if alg == "none":
        return b""
    if alg.startswith("HS"):  # with the public key as the secret: what an old fault took for RS256
        return hmac.new(openssl("pkey", "-in", path, "-pubout"), text, "sha" + alg[2:]).digest()
    if alg == "EdDSA":
        with open(f"{folder}/text", "wb") as f:
            f.write(text)
        return openssl("pkeyutl", "-sign", "-inkey", path, "-rawin", "-in", f"{folder}/text")
    pss = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:-1"] if alg.startswith("PS") else []
    der = openssl("dgst", "-sha" + alg[2:], "-sign", path, *pss, data=text)
    if not alg.startswith("ES"):
        return der
    at, parts = (3 if der[1] & 0x80 else 2), []
    for _ in range(2):
        n = der[at + 1]
        parts.append(der[at + 2:at + 2 + n].lstrip(b"\0").rjust(HALF[name], b"\0"))
        at += 2 + n
    return b"".join(parts)


def token(folder, how="rsa/RS256", head=None, raw=None, **claims):
    """A good one for alice, but for what is said; a claim that is None is not there."""
    name, alg = how.split("/")
    now = int(time.time())
    all_ = {"sub": "alice", "iss": "https://issuer", "aud": "kafka", "iat": now, "exp": now + 3600, "scope": "all", **claims}
    head = {k: v for k, v in {"alg": alg, "kid": name, "typ": "JWT", **(head or {})}.items() if v is not None}
    body = raw if raw is not None else json.dumps({k: v for k, v in all_.items() if v is not None})
    text = f"{b64(json.dumps(head).encode())}.{b64(body.encode())}"
    return f"{text}.{b64(sign(folder, name, alg, text.encode()))}"


# --- an issuer

class Issuer(http.server.BaseHTTPRequestHandler):
    folder = None

    def answer(self, status, text, kind="application/json"):
        body = text if isinstance(text, bytes) else text.encode()
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        with open(f"{self.folder}/asked", "a") as f:
            f.write(self.path + "\n")
        if self.path == "/slow":
            time.sleep(60)
        if self.path == "/big":
            return self.answer(200, b'{"keys":[' + b" " * 10_000_000 + b"]}")
        try:
            with open(self.folder + "/" + os.path.basename(self.path) + ".json") as f:
                self.answer(200, f.read())
        except OSError:
            self.answer(404, "{}")

    def do_POST(self):
        form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        who = base64.b64decode((self.headers["Authorization"] or "Basic ").split()[1] + "==").decode()
        with open(f"{self.folder}/asked", "a") as f:
            f.write(f"{self.path} {who.split(':')[0]} {form.get('grant_type')} {form.get('scope')}\n")
        name, _, secret = who.partition(":")
        if secret != name + "-secret" or form.get("grant_type") != ["client_credentials"]:
            return self.answer(401, '{"error":"invalid_client","error_description":"the secret is wrong"}')
        life = 20 if self.path == "/short" else 3600
        self.answer(200, json.dumps({"access_token": token(self.folder, sub=name, exp=int(time.time()) + life), "token_type": "Bearer", "expires_in": life}))

    def log_message(self, *_):
        pass


# --- the same tokens for everybody's node

def scenes(folder):
    now = int(time.time())
    make = lambda how="rsa/RS256", **k: token(folder, how, **k)
    good = make()
    head, body, signature = good.split(".")
    for how in ("rsa/RS256", "rsa/RS384", "rsa/RS512", "rsa/PS256", "rsa/PS384", "rsa/PS512", "p256/ES256", "p384/ES384", "p521/ES512", "ed/EdDSA"):
        yield f"signed by {how}", make(how)
    yield "no algorithm, no signature", make("rsa/none")
    yield "no algorithm, the signature of another", make("rsa/none") + signature
    yield "HS256 with the public key", make("rsa/HS256")
    yield "a key for encryption", make("rsa2/RS256")
    yield "a weak key", make("weak/RS256")
    yield "an unknown key", make("stranger/RS256")
    yield "another's signature, a known key's name", make("stranger/RS256", head={"kid": "rsa"})
    yield "no name of a key", make(head={"kid": None})
    yield "a key of another kind", make("p256/ES256", head={"kid": "rsa"})
    yield "a critical header", make(head={"crit": ["x"], "x": 1})
    yield "another kind of token", make(head={"typ": "at+jwt"})
    yield "ended", make(exp=now - 3600, iat=now - 7200)
    yield "ended, within the clocks' difference", make(exp=now - 10, iat=now - 7200)
    yield "ended, just beyond it", make(exp=now - 40, iat=now - 7200)
    yield "of the future (iat)", make(iat=now + 3000)
    yield "of the future (nbf)", make(nbf=now + 3000)
    yield "of the near future (nbf)", make(nbf=now + 10)
    yield "ends before it begins", make(iat=now + 7200)
    yield "no end", make(exp=None)
    yield "an end that is a text", make(exp=str(now + 3600))
    yield "an end with a point", make(exp=now + 3600.5)
    yield "no beginning", make(iat=None)
    yield "another audience", make(aud="other")
    yield "one of several audiences", make(aud=["other", "kafka"])
    yield "the second audience", make(aud="kafka2")
    yield "no audience", make(aud=None)
    yield "an empty list of audiences", make(aud=[])
    yield "an audience that is a number", make(aud=5)
    yield "another issuer", make(iss="https://other")
    yield "no issuer", make(iss=None)
    yield "nobody's", make(sub=None)
    yield "nobody's, empty", make(sub="")
    yield "blanks around the name", make(sub=" alice ")
    yield "a name that is a number", make(sub=5)
    yield "no scope", make(scope=None)
    yield "an empty scope", make(scope="")
    yield "scopes as a list", make(scope=["a", "b"])
    yield "a scope twice", make(scope=["a", "a"])
    yield "a scope that is a number", make(scope=5)
    yield "an empty list of scopes", make(scope=[])
    yield "a claim twice", make(raw='{"sub":"alice","sub":"alice","iss":"https://issuer","aud":"kafka","iat":%d,"exp":%d}' % (now, now + 3600))
    yield "claims that are a list", make(raw="[]")
    yield "claims that are no JSON", make(raw="{")
    yield "100 claims in each other", make(x=json.loads("[" * 30 + "]" * 30))
    yield "200 KB of claims", make(x="x" * 200_000)
    yield "damaged base64 (claims)", f"{head}.{body[:-1]}-.{signature}"
    yield "a damaged signature", f"{head}.{body}.{signature[:-4]}AAAA"
    yield "no signature", f"{head}.{body}."
    yield "two parts", f"{head}.{body}"
    yield "four parts", f"{good}.{signature}"
    yield "one word", "word"
    yield "points", "..."


def answers(folder, port):
    """Sends good and bad tokens to a listener, and returns a line for each response."""
    lines = []

    def show(what, got):
        if isinstance(got, tuple):
            err, text, said, life = got
            got = f"error {err}, message {text!r}, answer {said!r}, lifetime {'none' if not life else 'an hour' if 3500e3 < life <= 3600e3 else 'up to a minute' if life < 6e4 else 'long'}"
        lines.append(f"{what}: {'closed' if got is None else got}")

    def login(what, message, then=b"\1", at=port):
        c = logins.Line(at)
        c.handshake("OAUTHBEARER")
        got = c.token(message)
        show(what, got)
        if isinstance(got, tuple) and got[2]:
            show("  and then", c.token(then))
        elif isinstance(got, tuple) and got[0] == 0:
            show("  and then", c.cluster())

    for what, t in {"another audience": token(folder, aud="other"), "no audience": token(folder, aud=None), "another issuer": token(folder, iss="x"), "ended": token(folder, exp=1)}.items():
        login(f"where anybody's will do: {what}", f"n,,\1auth=Bearer {t}\1\1".encode(), at=port + 1)
    first = lambda t, head="n,,", more="": f"{head}\1auth=Bearer {t}\1{more}\1".encode()
    for what, t in scenes(folder):
        login(what, first(t))
    good = token(folder)
    bad = token(folder, aud="x")
    login("itself as another identity", first(good, "n,a=alice,"))
    login("another identity", first(good, "n,a=bob,"))
    login("extensions", first(good, more="traceId=1\1b=x y\1"))
    login("an extension that has no letters", first(good, more="1=2\1"))
    login("a second extension auth", first(good, more="auth=Bearer x\1"))
    login("no message", b"")
    login("the end of a refusal alone", b"\1")
    login("small letters", f"n,,\1auth=bearer {good}\1\1".encode())
    login("one byte is missing", first(good)[:-1])
    login("one byte too many", first(good) + b"\1")
    login("a good one after a bad one", first(bad), first(good))
    login("a bad one after a bad one", first(bad), first(bad))
    login("rubbish after a bad one", first(bad), b"x")
    login("another flag", first(good, "y,,"))
    return lines
