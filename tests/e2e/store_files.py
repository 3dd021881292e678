"""Makes certificates with the openssl command, and writes them as PEM, JKS and PKCS12 without a JVM."""
import base64
import hashlib
import hmac
import os
import ssl
import struct
import subprocess

EXPIRED, FUTURE, VALID = ("200101000000Z", "210101000000Z"), ("480101000000Z", "490101000000Z"), ("200101000000Z", "490101000000Z")
AUTHORITY = "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign\n"
CA_CONFIG = """[ca]
default_ca=own
[own]
database=index
new_certs_dir=.
rand_serial=yes
unique_subject=no
policy=any
[any]
commonName=supplied
"""
names = {}  # of certificates, by their DER


def openssl(*args, data=b""):
    done = subprocess.run(["openssl", *args], input=data, capture_output=True)
    assert done.returncode == 0, (args, done.stderr)
    return done.stdout


def save(data, suffix=""):
    """Writes a file into the current folder and returns its path."""
    data = data.encode() if isinstance(data, str) else data
    path = os.path.abspath("file-" + hashlib.sha1(data).hexdigest()[:10] + suffix)
    with open(path, "wb") as f:
        f.write(data)
    return path


def pem_bytes(text):
    return base64.b64decode("".join(line for line in text.splitlines() if not line.startswith("-----")))


class Identity:
    """A key and its certificate. renews: the identity whose key and subject it keeps."""

    def __init__(self, name, issuer=None, ca=False, kind="ec", digest="sha256", period=VALID, host=None, cn=None, renews=None):
        self.name, self.issuer, self.cn = name, issuer, renews.cn if renews else cn or name
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"] if kind == "ec" else ["-newkey", kind]
        self.key_file = renews.key_file if renews else name + ".key"
        key = ["-key", self.key_file] if renews else [*key, "-nodes", "-keyout", self.key_file]
        request = save(openssl("req", "-new", *key, "-subj", "/CN=" + self.cn))
        extensions = AUTHORITY if ca else "basicConstraints=CA:FALSE\n" if cn else f"subjectAltName={host or 'IP:127.0.0.1'}\n"
        signer = ["-cert", save(issuer.pem), "-keyfile", issuer.key_file] if issuer else ["-selfsign", "-keyfile", self.key_file]
        open("index", "w").close()
        self.pem = openssl("ca", "-batch", "-notext", "-config", save(CA_CONFIG), "-in", request, *signer, "-md", digest,
                           "-startdate", period[0], "-enddate", period[1], "-extfile", save(extensions)).decode()
        with open(self.key_file) as f:
            self.key = f.read()
        self.der = pem_bytes(self.pem)
        names[self.der] = name

    def chain(self):
        return [self] + (self.issuer.chain() if self.issuer else [])

    def bundle(self):
        return self.key + "".join(i.pem for i in self.chain())

    def encrypted_key(self, password, *how):
        return openssl("pkcs8", "-topk8", "-in", self.key_file, "-passout", "pass:" + password, *how,
                       "-provider", "default", "-provider", "legacy").decode()

    def context(self, side):
        """A TLS peer that shows this chain, however weak it is, and verifies nothing."""
        c = permissive(side)
        c.load_cert_chain(save(self.bundle()))
        return c


def permissive(side):
    c = ssl.SSLContext(side)
    c.check_hostname, c.verify_mode = False, ssl.CERT_NONE
    c.set_ciphers("DEFAULT:@SECLEVEL=0")
    return c


def der(tag, *parts):
    body = b"".join(parts)
    size = len(body).to_bytes((len(body).bit_length() + 7) // 8, "big")
    return bytes([tag]) + (bytes([len(body)]) if len(body) < 128 else bytes([128 + len(size)]) + size) + body


def sequence(*parts):
    return der(0x30, *parts)


def oid(text):
    first, second, *rest = map(int, text.split("."))
    body = b""
    for n in (40 * first + second, *rest):
        digits = [n >> shift & 127 for shift in range(0, max(n.bit_length(), 1), 7)][::-1]
        body += bytes([128 | d for d in digits[:-1]] + digits[-1:])
    return der(6, body)


# An entry is (alias, identity) for a trusted certificate, or (alias, [identity, issuer, ...]) for a key with its chain.

def jks_key(identity, password):
    secret, plain = password.encode("utf-16-be"), pem_bytes(identity.key)
    block = salt = os.urandom(20)
    stream = b""
    while len(stream) < len(plain):
        block = hashlib.sha1(secret + block).digest()
        stream += block
    box = salt + bytes(a ^ b for a, b in zip(plain, stream)) + hashlib.sha1(secret + plain).digest()
    return sequence(sequence(oid("1.3.6.1.4.1.42.2.17.1.1"), der(5)), der(4, box))


def jks(entries, password, key_password=None, version=2):
    def sized(form, data):
        return struct.pack(form, len(data)) + data

    def certificate(identity):
        return (sized(">H", b"X.509") if version == 2 else b"") + sized(">I", identity.der)
    out = struct.pack(">III", 0xfeedfeed, version, len(entries))
    for alias, what in entries:
        is_key = isinstance(what, list)
        out += struct.pack(">I", 1 if is_key else 2) + sized(">H", alias.encode()) + bytes(8)
        if is_key:
            out += sized(">I", jks_key(what[0], key_password or password)) + struct.pack(">I", len(what))
        out += b"".join(map(certificate, what if is_key else [what]))
    return out + hashlib.sha1(password.encode("utf-16-be") + b"Mighty Aphrodite" + out).digest()


def pkcs12(entries, password, key_password=None):
    """With unencrypted certificates, and with a MAC unless password is None."""
    def attribute(name, value):
        return sequence(oid(name), der(0x31, value))

    def bag(kind, value, *attributes):
        return sequence(oid(f"1.2.840.113549.1.12.10.1.{kind}"), der(0xa0, value), der(0x31, *attributes) if attributes else b"")

    def certificate(identity, *attributes):
        return bag(3, sequence(oid("1.2.840.113549.1.9.22.1"), der(0xa0, der(4, identity.der))), *attributes)

    def data(content):
        return sequence(oid("1.2.840.113549.1.7.1"), der(0xa0, der(4, content)))
    bags = []
    for alias, what in entries:
        name = attribute("1.2.840.113549.1.9.20", der(0x1e, alias.encode("utf-16-be")))
        if isinstance(what, list):
            key_id = attribute("1.2.840.113549.1.9.21", der(4, alias.encode()))
            bags += [bag(2, pem_bytes(what[0].encrypted_key(key_password or password)), name, key_id),
                     certificate(what[0], name, key_id), *map(certificate, what[1:])]
        else:
            bags.append(certificate(what, name, attribute("2.16.840.1.113894.746875.1.1", oid("2.5.29.37.0"))))
    content, mac, salt = sequence(data(sequence(*bags))), b"", os.urandom(16)
    if password is not None:  # RFC 7292, appendix B.2, for one block and one iteration
        secret = (password + "\0").encode("utf-16-be")
        assert len(secret) <= 64
        key = hashlib.sha256(b"\3" * 64 + salt * 4 + (secret * 64)[:64]).digest()
        digest = sequence(sequence(oid("2.16.840.1.101.3.4.2.1"), der(5)), der(4, hmac.digest(key, content, "sha256")))
        mac = sequence(digest, der(4, salt))
    return sequence(der(2, b"\3"), data(content), mac)


def exported(pem, password, *how):
    """PKCS12 as openssl writes it."""
    return openssl("pkcs12", "-export", "-in", save(pem), "-passout", "pass:" + password, *how)
