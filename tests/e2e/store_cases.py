"""The cases of tests/e2e/test_key_stores.py. Each states what rookery does, and what Kafka does only where that differs."""
import base64
import dataclasses
import re
import textwrap
import types
from store_files import EXPIRED, FUTURE, Identity, exported, jks, openssl, pkcs12, save

STORE, KEY = "store-secret", "key-secret"
WEAK = "rookery.ssl.allow.weak.certificates"
NODE = "shows node issuing root"


@dataclasses.dataclass
class Case:
    name: str
    settings: dict
    outcome: str  # "refused", "shows CHAIN", "admits CLIENTS"; with a server, "connects" or "rejects"
    says: tuple = ()  # words from each warning or error
    kafka: str = None
    clients: tuple = ()  # try to connect, each with its certificate
    suites: str = None  # the only TLS 1.2 suites that the client offers
    logs: str = ""  # in the node's log after the clients came
    server: Identity = None  # the settings are a client's, which dials this server under the name host
    host: str = "127.0.0.1"


def store(role, kind, data, password):
    settings = {f"ssl.{role}.type": kind, f"ssl.{role}.location": save(data, "." + kind.lower())}
    return settings if password is None else {**settings, f"ssl.{role}.password": password}


def keys(kind, data, password=None, key_password=None):
    return {**store("keystore", kind, data, password), **({} if key_password is None else {"ssl.key.password": key_password})}


def trust(kind, data, password=None):
    return store("truststore", kind, data, password)


def mutual(p, kind, data, password=None):
    return {**keys("PEM", p.node.bundle()), **trust(kind, data, password), "ssl.client.auth": "required"}


def make_identities():
    p = types.SimpleNamespace()

    def add(name, issuer=None, **how):
        setattr(p, name, Identity(name, issuer and getattr(p, issuer), **how))
    add("root", ca=True)
    add("other", ca=True)
    add("issuing", "root", ca=True)
    add("lapsed", "root", ca=True, period=EXPIRED, renews=p.issuing)
    for name, issuer in ("node", "issuing"), ("second", "issuing"), ("alice", "root"), ("bob", "other"):
        add(name, issuer)
    add("rsa", "root", kind="rsa:2048")
    add("late", "root", period=EXPIRED)
    for name, period in ("old", EXPIRED), ("early", FUTURE):
        add(name, ca=True, period=period)
        add("of_" + name, name)
    add("rsa1024", "root", kind="rsa:1024")
    add("rsa512", "root", kind="rsa:512")
    add("small", ca=True, kind="rsa:1024")
    add("of_small", "small")
    add("dated", ca=True, kind="rsa:2048", digest="sha1")
    for name, digest in ("of_dated", "sha256"), ("sha1", "sha1"), ("md5", "md5"):
        add(name, "dated", digest=digest)
    return p


def saved_variants(text):
    """Name, bytes, and whether Kafka reads it."""
    yield "CRLF", text.replace("\n", "\r\n"), True
    yield "CR", text.replace("\n", "\r"), True
    yield "a byte-order mark", "\ufeff" + text, True
    yield "indentation", textwrap.indent(text, "    "), True
    yield "tabs and trailing spaces", textwrap.indent(text, "\t").replace("\n", "  \n"), True
    yield "empty lines", text.replace("\n", "\n\n"), True
    yield "unwrapped base64", re.sub(r"(?<!-)\n(?!-)", "", text), True
    yield "no padding", text.replace("=", ""), True
    yield "text between blocks", text.replace("-----BEGIN", "Bag Attributes\n    friendlyName: caf\xe9, FRONT-END\n-----BEGIN"), True
    yield "no line break at the end", text.rstrip(), True
    yield "UTF-16", text.replace("\n", "\r\n").encode("utf-16"), False


def pem_keys(p):
    whole = p.node.bundle()
    chain = whole[len(p.node.key):]
    for name, data, kafka_reads in saved_variants(chain + p.node.key):
        yield Case(f"a PEM key store with {name}", keys("PEM", data), NODE, kafka=None if kafka_reads else "refused")
    for name, how in ("PBE-SHA1-RC4-128", "-v1"), ("PBE-SHA1-3DES", "-v1"), ("PBE-SHA1-RC2-40", "-v1"), ("PBE-MD5-DES", "-v1"):
        yield Case(f"a PEM key under {name}", keys("PEM", p.node.encrypted_key(KEY, how, name) + chain, None, KEY), NODE)
    encrypted = p.node.encrypted_key(KEY, "-v1", "PBE-SHA1-3DES") + chain
    yield Case("an indented encrypted PEM key", keys("PEM", textwrap.indent(encrypted, "  "), None, KEY), NODE)
    yield Case("an encrypted PEM key without a password", keys("PEM", encrypted), "refused",
               ["line 1: the private key is encrypted and needs the key's password (ssl.key.password)"])
    yield Case("an encrypted PEM key with a wrong password", keys("PEM", encrypted, None, "wrong"), "refused", ["line 1: the key's password is wrong"])
    traditional = openssl("ec", "-in", p.node.key_file, "-aes128", "-passout", "pass:" + KEY).decode()
    yield Case("a traditional encrypted PEM key", keys("PEM", traditional + chain, None, KEY), NODE, kafka="refused")
    lines = whole.splitlines(True)
    yield Case("a PEM key that lacks a line", keys("PEM", "".join(lines[:2] + lines[3:])), "refused", ["line 1: the PRIVATE KEY block is damaged"])
    yield Case("two PEM keys", keys("PEM", whole + p.second.key), "refused", [f"line {len(lines) + 1}: it has more than one private key"])
    yield Case("a PEM chain in reverse order", keys("PEM", p.node.key + p.root.pem + p.issuing.pem + p.node.pem), NODE, kafka="refused")
    yield Case("a PEM chain with an expired and a renewed intermediate", keys("PEM", p.node.key + p.node.pem + p.lapsed.pem + p.issuing.pem + p.root.pem),
               NODE, ["certificate 2 (/CN=issuing) is not part of the key's chain"], kafka="refused")
    inline = {"ssl.keystore.type": "PEM", "ssl.keystore.key": p.node.key.replace("\n", " ") + "\n", "ssl.keystore.certificate.chain": chain}
    yield Case("PEM in properties", inline, NODE)
    yield Case("one PEM text in both properties", {**inline, "ssl.keystore.key": whole, "ssl.keystore.certificate.chain": whole}, NODE)
    yield Case("PEM with a literal \\n", {**inline, "ssl.keystore.certificate.chain": chain.replace("\n", "\\n")}, "refused",
               ["ssl.keystore.certificate.chain: line 1: the CERTIFICATE block has a literal \\n"])


def pem_bundles(p):
    both, first = (p.alice, p.bob), p.root.pem.count("\n") + 1

    def bundle(name, text, outcome, says=(), kafka=None):
        return Case(f"a PEM bundle with {name}", mutual(p, "PEM", text), outcome, says, kafka, both)

    def between(text):
        return p.root.pem + text + p.other.pem
    for name, data, kafka_reads in saved_variants(between("")):
        yield bundle(name, data, "admits alice bob", kafka=None if kafka_reads else "refused")
    lines = p.issuing.pem.splitlines(True)
    skipped = "admits alice bob"  # Kafka skips a block that its pattern does not match
    yield bundle("a certificate that lacks a line", between("".join(lines[:2] + lines[3:])), "refused", [f"line {first}: the certificate is damaged"])
    yield bundle("a stray character", between("".join(lines[:2] + ["*"] + lines[2:])), "refused",
                 [f"line {first + 2}: the CERTIFICATE block is damaged: '*'"], skipped)
    yield bundle("no END line", between("".join(lines[:-1])), "refused", [f"line {first}: the CERTIFICATE block has no matching END"], skipped)
    yield bundle("no BEGIN line", between("".join(lines[1:])), "refused", [f"line {first + len(lines) - 2}: END CERTIFICATE has no intact BEGIN"], skipped)
    yield bundle("a cut end", between("")[:-100], "refused", [f"line {first}: the CERTIFICATE block has no matching END"], "admits alice")
    yield bundle("typographic dashes", p.root.pem + p.other.pem.replace("-----", "\u2014\u2013"), "admits alice", [f"line {first}: BEGIN CERTIFICATE is ignored"])
    yield bundle("two files joined without a line break", p.root.pem.rstrip() + p.other.pem, "admits alice bob", kafka="admits alice")
    yield bundle("a comment that contains END CERTIFICATE", between("# FRONT-END CERTIFICATE\n"), "admits alice bob")
    yield bundle("a commented-out certificate", p.root.pem + textwrap.indent(p.other.pem, "# "), "admits alice")
    yield bundle("a TRUSTED CERTIFICATE", p.root.pem + p.other.pem.replace("CERTIFICATE", "TRUSTED CERTIFICATE"), "admits alice bob")
    yield bundle("a public key", between(openssl("pkey", "-pubout", "-in", p.node.key_file).decode()), "admits alice bob",
                 [f"line {first}: the PUBLIC KEY block is ignored"])
    yield bundle("an encrypted key", between(p.node.encrypted_key(KEY)), "admits alice bob")
    yield bundle("only a key", p.node.key, "refused", ["there is no certificate in it"])
    yield Case("two DER certificates", mutual(p, "PEM", p.root.der + p.other.der), "admits alice bob", kafka="refused", clients=both)


def entries(p, kind, label, write):
    """What holds for JKS and PKCS12 alike. write takes entries; the store has the passwords STORE and KEY."""
    own, everyone = ("node", p.node.chain()), (p.node, p.second, p.alice, p.bob)

    def identity(*some):
        return keys(kind, write(some), STORE, KEY)
    yield Case(f"{label} with two passwords", identity(own), NODE)
    data = write([own, ("ca", p.other)])
    yield Case(f"{label} as both stores", {**keys(kind, data, STORE, KEY), **trust(kind, data, STORE), "ssl.client.auth": "required"},
               "admits node bob", ["/CN=issuing is not trusted, as in Java", "/CN=root is not trusted, as in Java"], clients=everyone)
    yield Case(f"{label} with a wrong store password", keys(kind, data, "wrong", KEY), "refused",
               ["the password is wrong, or the file is damaged (ssl.keystore.password)"])
    yield Case(f"{label} without its key password", keys(kind, data, STORE), "refused",
               ["entry \"node\": the key's password is wrong, or the private key is damaged (ssl.key.password)"])
    yield Case(f"{label} that was cut", keys(kind, data[:len(data) // 2], STORE, KEY), "refused", ["it is damaged: it"])
    yield Case(f"{label} with a line break at the end", keys(kind, data + b"\n", STORE, KEY), NODE)
    yield Case(f"{label} in base64", keys(kind, base64.b64encode(data), STORE, KEY), "refused", ["it looks like base64"])
    yield Case(f"{label} with an expired intermediate as a trusted entry", identity(own, ("old", p.lapsed)), NODE,
               kafka="shows node lapsed root" if label == "PKCS12 written by Java" else None)  # there "old" is written first
    for one, another, used in ("a", "b", "node"), ("b", "a", "second"), ("server", "client", "node"), ("old", "new", "second"):
        yield Case(f"{label} with the keys {one} and {another}", identity((one, p.node.chain()), (another, p.second.chain())),
                   f"shows {used} issuing root", [f"key entry \"{another if used == 'node' else one}\" is not used"])
    mixed = identity(("a", p.rsa.chain()), own)
    yield Case(f"{label} with an RSA and an EC key", mixed, NODE)
    yield Case(f"{label} with an RSA and an EC key, for an RSA client", mixed, "shows rsa root", suites="aRSA")


def jks_stores(p):
    own, anchors = ("node", p.node.chain()), jks([("ca", p.root)], STORE)
    both = (p.alice, p.bob)
    yield from entries(p, "JKS", "JKS", lambda some: jks(some, STORE, KEY))
    yield Case("JKS with the expired intermediate before the key", keys("JKS", jks([("old", p.lapsed), own], STORE), STORE), NODE)
    yield Case("JKS with an expired intermediate in the key's chain", keys("JKS", jks([("node", [p.node, p.lapsed, p.root])], STORE), STORE),
               "shows node lapsed root", ["the certificate of CN=issuing has expired"])
    yield Case("JKS whose chain is continued by trusted entries", keys("JKS", jks([("old", p.lapsed), ("new", p.issuing), ("node", [p.node])], STORE), STORE),
               "shows node issuing", kafka="shows node")
    yield Case("JKS of version 1", keys("JKS", jks([own], STORE, version=1), STORE), NODE)
    yield Case("JKS with a non-ASCII password", keys("JKS", jks([own], "p\xe4ss\u20ac"), "p\xe4ss\u20ac"), NODE)
    yield Case("a JKS trust store without its password", mutual(p, "JKS", anchors), "admits alice", clients=both)
    yield Case("a JKS key store as a trust store without its password", mutual(p, "JKS", jks([("ca", p.root), ("bob", [p.bob])], STORE)),
               "admits alice bob", clients=both)
    yield Case("a JKS trust store with a wrong password", mutual(p, "JKS", anchors, "wrong"), "refused", ["(ssl.truststore.password)"])
    yield Case("a JKS trust store with a damaged certificate", mutual(p, "JKS", anchors.replace(p.root.der[:8], bytes(8))), "refused",
               ["entry \"ca\": the certificate is damaged"])
    yield Case("a JKS trust store as a key store", keys("JKS", anchors, STORE), "refused", ["there is no private key in it"], "shows nothing")
    yield Case("an empty trust store", mutual(p, "JKS", jks([], STORE), STORE), "refused", ["there is no certificate in it"], "admits nobody", both)


def pkcs12_stores(p):
    whole, both = p.node.bundle(), (p.alice, p.bob)
    yield from entries(p, "PKCS12", "PKCS12", lambda some: pkcs12(some, STORE, KEY))
    for name, how in ("its defaults", []), ("-legacy", ["-legacy"]), ("-nomac", ["-nomac", "-certpbe", "aes-256-cbc"]), ("-certpbe NONE", ["-certpbe", "NONE"]):
        yield Case(f"PKCS12 from openssl with {name}", keys("PKCS12", exported(whole, STORE, *how), STORE), NODE)
    usual = exported(whole, STORE)
    yield Case("PKCS12 declared as JKS", keys("JKS", usual, STORE), NODE)
    yield Case("PKCS12 with an empty password", keys("PKCS12", exported(whole, "", "-legacy"), ""), NODE)
    yield Case("PKCS12 without a MAC and with a wrong password", keys("PKCS12", exported(whole, STORE, "-nomac", "-certpbe", "aes-256-cbc"), "wrong"),
               "refused", ["part 1: the password is wrong for the encrypted certificates"])
    yield Case("PKCS12 with a changed byte", keys("PKCS12", usual[:-120] + bytes([usual[-120] ^ 1]) + usual[-119:], STORE), "refused",
               ["the certificates decrypt, but the integrity check fails"])
    yield Case("PKCS12 with a needless key password", keys("PKCS12", usual, STORE, "wrong"), "refused", ["the key's password is wrong"])
    yield Case("PKCS12 with the expired intermediate before the key", keys("PKCS12", pkcs12([("old", p.lapsed), ("node", p.node.chain())], STORE), STORE),
               NODE, kafka="shows node lapsed root")
    yield Case("PKCS12 from openssl as a trust store", mutual(p, "PKCS12", usual, STORE), "admits node",
               ["/CN=issuing is not trusted", "/CN=root is not trusted"], clients=(p.node, p.second, p.alice))
    for name, password in ("its password", STORE), ("a MAC", None):
        yield Case(f"an unencrypted PKCS12 trust store without {name}", mutual(p, "PKCS12", pkcs12([("ca", p.root)], password)), "admits alice", clients=both)
    unmarked = exported(p.root.pem, STORE, "-nokeys")
    yield Case("a PKCS12 trust store from openssl -nokeys", mutual(p, "PKCS12", unmarked, STORE), "refused", ["keytool -importcert"],
               "admits nobody", both)
    yield Case("PKCS12 with an unencrypted key as a trust store", mutual(p, "PKCS12", exported(p.alice.bundle(), STORE, "-keypbe", "NONE"), STORE), "refused",
               ["a bag of the type keyBag is ignored, as in Java"], "admits nobody", both)
    locked = mutual(p, "PKCS12", unmarked)
    yield Case("an encrypted PKCS12 trust store without its password", locked, "refused", ["it needs the password"], "admits nobody", both)
    yield Case("the same where no client is verified", {**locked, "ssl.client.auth": "none"}, NODE, ["it needs the password"])
    yield Case("a DER key as a key store", keys("PKCS12", openssl("pkey", "-in", p.node.key_file, "-outform", "DER"), STORE), "refused",
               ["it is a private key in DER"])


def anchors(p):
    yield Case("an expired anchor", mutual(p, "PEM", p.old.pem + p.root.pem), "admits of_old alice", ["CN=old has expired. It is still trusted"],
               clients=(p.of_old, p.alice, p.late, p.bob), logs="the certificate of CN=late expired on")
    yield Case("an anchor that is not valid yet", mutual(p, "PEM", p.early.pem), "admits of_early", ["CN=early is not valid yet"], clients=(p.of_early, p.of_old))
    yield Case("an expired intermediate as the anchor", mutual(p, "PEM", p.lapsed.pem), "admits node", ["CN=issuing has expired"], clients=(p.node, p.alice))
    for name, text in ("", p.late.pem), (" beside its issuer", p.late.pem + p.root.pem):
        yield Case(f"an expired client certificate as an anchor{name}", mutual(p, "PEM", text), "admits late", ["CN=late has expired"], clients=(p.late, p.bob))
    stale = Identity("stale", p.lapsed)
    yield Case("an expired intermediate that is no anchor", mutual(p, "PEM", p.root.pem), "admits node", clients=(p.node, stale))
    yield Case("an anchor that is no authority", mutual(p, "PEM", p.alice.pem), "admits alice", clients=(p.alice, Identity("of_alice", p.alice)))


def weak(p):
    settings = mutual(p, "PEM", p.root.pem + p.small.pem + p.dated.pem)
    clients = (p.alice, p.of_dated, p.rsa1024, p.of_small, p.sha1, p.rsa512, p.md5, p.late, p.bob)
    as_kafka = "admits alice of_dated rsa1024 of_small sha1"
    yield Case("weak client certificates", settings, "admits alice of_dated", ["CN=small has a key of less than 2048 bits. Peers that depend on it are refused",
               "CN=dated has a SHA-1 signature. If it has also issued"], as_kafka, clients, logs=f"CN=rsa1024 has a key of less than 2048 bits; replace it, or set {WEAK}")
    yield Case("weak client certificates with the setting", {**settings, WEAK: "true"}, as_kafka,
               ["CN=small has a key of less than 2048 bits. Weak certificates are accepted", "CN=dated has a SHA-1 signature. Weak"], clients=clients)
    yield Case("weak client certificates that no store hints at", mutual(p, "PEM", p.root.pem), "admits alice", kafka="admits alice rsa1024",
               clients=(p.alice, p.rsa1024), logs=f"if clients still use them, set {WEAK}=true")
    yield Case("an own RSA-1024 key", keys("PEM", p.rsa1024.bundle()), "shows rsa1024 root", ["CN=rsa1024 has a key of less than 2048 bits. It is used"])
    yield Case("an own SHA-1 certificate", keys("PEM", p.sha1.bundle()), "shows sha1 dated", ["CN=sha1 has a SHA-1 signature. It is used"])
    yield Case("an own root with SHA-1", keys("PEM", p.of_dated.bundle()), "shows of_dated dated")


def cipher_suites(p):
    def listing(*suites):
        return {**keys("PEM", p.node.bundle()), "ssl.cipher.suites": ",".join(suites)}
    good = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
    yield Case("the renegotiation signal among the suites", listing(good, "TLS_EMPTY_RENEGOTIATION_INFO_SCSV"), NODE)
    for old in "SSL_RSA_WITH_3DES_EDE_CBC_SHA", "TLS_ECDH_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_NULL_SHA":
        yield Case(f"{old} among the suites", listing(old, good), NODE, [f"{old} is not supported and is ignored"])
    yield Case("a suite that is not listed", listing("TLS_FOO", good), "shows nothing", ["TLS_FOO is not supported"], "refused", suites="ECDHE-ECDSA-AES256-GCM-SHA384")
    yield Case("only unknown suites", listing("TLS_FOO"), "refused", ["TLS_FOO is not supported", "none of these suites is supported"])


def as_client(p):
    root = trust("PEM", p.root.pem)
    for pattern, matching, others in (("*.kafka", ["broker.kafka"], ["a.broker.kafka", "kafka"]), ("BRO*.Kafka", ["broker.kafka"], []),
                                      ("x*.kafka", [], ["broker.kafka"]), ("*", [], ["kafka"]), ("*.example.test", ["broker.example.test"], ["broker.kafka"])):
        server = Identity("wild", p.root, host="DNS:" + pattern)
        for host in matching + others:
            yield Case(f"{pattern} dialled as {host}", root, "connects" if host in matching else "rejects", server=server, host=host)
    yield Case("*.kafka as the common name", root, "connects", server=Identity("named", p.root, cn="*.kafka"), host="broker.kafka")
    yield Case("*.kafka from an unknown authority", root, "rejects", server=Identity("unknown", p.other, host="DNS:*.kafka"), host="broker.kafka")
    yield Case("a client with an expired anchor", trust("PEM", p.old.pem), "connects", server=p.of_old)
    yield Case("a client and an expired server", root, "rejects", server=p.late)
    for name, server, outcome in ("below", p.node, "connects"), ("beside", p.alice, "rejects"):
        yield Case(f"a client with an intermediate as its anchor, and a server {name} it", trust("PEM", p.issuing.pem), outcome, server=server)
    shared = trust("JKS", jks([("node", p.node.chain())], STORE, KEY), STORE)
    yield Case("a client that trusts the server's key store", shared, "connects", server=p.node)
    yield Case("a client that trusts another server's key store", shared, "rejects", server=p.second)
    yield Case("a client and a SHA-1 server", trust("PEM", p.dated.pem), "rejects", kafka="connects", server=p.sha1)
    yield Case("a client with the setting and a SHA-1 server", {**trust("PEM", p.dated.pem), WEAK: "true"}, "connects", server=p.sha1)


def cases(rewritten):
    """rewritten(jks, type) gives a store as Java itself writes it; None without a JVM."""
    p = make_identities()
    for group in pem_keys, pem_bundles, jks_stores, pkcs12_stores, anchors, weak, cipher_suites, as_client:
        yield from group(p)
    for kind in ("JKS", "PKCS12") if rewritten else ():
        yield from entries(p, kind, f"{kind} written by Java", lambda some: rewritten(jks(some, STORE, KEY), kind))
