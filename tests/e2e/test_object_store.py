"""The object stores of tiered storage. Every server is on loopback, in a network namespace."""
import gzip
import hashlib
import json
import os
import re
import ssl
import subprocess
import time
from pathlib import Path
from urllib.parse import parse_qs

import pytest

from cluster import ROOKERY, Cluster, sh
from minio import ACCESS_KEY, BUCKET, SECRET_KEY, Minio, authorization, install
from mock_s3 import Mock, MockGoogle, MockMinio, MockS3, error, page
from raw import batch, last_offset, values_of
from s3_servers import SERVERS
from tiering_lib import clear_aws_environment
from waiting import until

PUT, GET, DELETE, LIST = range(4)
KEYS = [f"storage.aws.access.key.id={ACCESS_KEY}", f"storage.aws.secret.access.key={SECRET_KEY}"]


@pytest.fixture(autouse=True)
def isolated(namespace):
    clear_aws_environment()


def mentions(check, what, text, *words):
    good = all(w in text for w in words) and SECRET_KEY not in text and ACCESS_KEY not in text
    check(what, good, "" if good else repr(text[-1500:]))


def run(*argv):
    got = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=90)
    return f"{got.stdout}exit {got.returncode}"


def rsm(*lines):
    return ["rsm.config." + line for line in lines]


def bucket(server):
    return [f"storage.s3.bucket.name={BUCKET}", f"storage.s3.endpoint.url={server.url}"]


def write(name, text):
    path = Path(name).absolute()
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return str(path)


class Client:
    def __init__(self, *settings, **env):
        self.process = subprocess.Popen([Path(ROOKERY).parent / "tests/host/object_client", *rsm(*settings)], encoding="utf-8",
                                        env={**os.environ, "HOME": os.getcwd(), **env}, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __call__(self, verb, key="k", body=b"0123456789", pos=0, length=1000, timeout=30000, copies=1, after=""):
        """Returns "ok", the bytes of a GET, the keys of a LIST, or "CAUSE: REASON"."""
        path, results, self.entries = Path("body"), [], []
        path.write_bytes(body)
        print(verb, key, after if verb == LIST else path, pos, length, timeout, copies, sep="\t", file=self.process.stdin, flush=True)
        while len(results) < copies:
            fields = self.process.stdout.readline().rstrip("\n").split("\t")
            (self.entries if fields[0] == "entry" else results).append(fields)
        for cause, more, why in results:
            self.more = more == "1"
            if cause != "ok":
                return f"{cause}: {why}"
        return path.read_bytes() if verb == GET else [e[1] for e in self.entries] if verb == LIST else "ok"


@pytest.fixture
def client():
    """client(*settings, **environment): a Client, which must exit cleanly after the case."""
    def start(*settings, **env):
        started.append(Client(*settings, **env))
        return started[-1]
    sh("make", "-s", "-C", Path(ROOKERY).parent, "tests/host/object_client")
    started = []
    yield start
    for c in started:
        c.process.communicate(timeout=90)
        assert c.process.returncode == 0


def contract(client, check, settings, put, checks_crc=True):
    c, odd, large = client(*settings), "p/a b+c=&<é>%41?#~'", os.urandom(9 << 20)
    check.equal("any key is stored and listed", (c(PUT, odd), c(GET, odd), c(LIST, odd[:7])), ("ok", b"0123456789", [odd]))
    check.equal("with its size and time", (c.entries[0][2], abs(int(c.entries[0][3]) / 1000 - time.time()) < 100), ("10", True))
    check.equal("ranges end with the object", [c(GET, odd, pos=p, length=3) for p in (2, 8, 10, 99)], [b"234", b"89", b"", b""])
    check.equal("an empty object", (c(PUT, body=b""), c(GET)), ("ok", b""))
    check.equal("a large object", (c(PUT, body=large), c(GET, pos=1, length=10 << 20, copies=4) == large[1:]), ("ok", True))
    check.equal("deleting twice succeeds", (c(DELETE), c(DELETE, copies=160)), ("ok", "ok"))
    if checks_crc:
        mentions(check, "a wrong checksum is refused", c(PUT, pos=1), "corrupt")
    mentions(check, "a missing object", c(GET), "missing")
    keys = sorted(f"q/t{sep}{i}" for i in range(335) for sep in "-/0")
    for key in reversed(keys):
        put(key)
    check.equal("a listing has pages", (c(LIST, "q/"), c.more, c(LIST, "q/", after=keys[999]), c.more), (keys[:1000], True, keys[1000:], False))
    check.equal("an empty listing", c(LIST, "z/"), [])
    c, start = client(*settings, "upload.rate.limit.bytes.per.second=4194304"), time.monotonic()
    check.equal("uploads share the rate limit", (c(PUT, body=large[:1 << 20], copies=2), time.monotonic() - start > 0.4), ("ok", True))


def test_directory(scratch, client, check):
    """The contract of base/objects.h."""
    Path("store").mkdir()
    contract(client, check, [f"storage.root={scratch}/store"], lambda key: write(f"store/{key}", "x"))
    mentions(check, "a key stays inside the root", client(f"storage.root={scratch}/store")(PUT, "../x"), "rejected")
    mentions(check, "a missing root is not a missing object", client(f"storage.root={scratch}/none")(GET), "unreachable")


def test_faults(client, check):
    """S3's errors, broken responses and clock skew, from a mock."""
    s3, other = MockS3(), MockS3()
    c, right = client(*bucket(s3), *KEYS), {PUT: "ok", GET: b"0123456789", LIST: ["k"], DELETE: "ok"}
    check.equal("a connection is reused", (c(PUT), c(PUT), len({peer for *_, peer in s3.seen})), ("ok", "ok", 1))
    for what, verb, response, cause in (
            ("503", PUT, error(503, "SlowDown"), "throttled: HTTP 503 SlowDown"),
            ("a proxy's 502", GET, (502, "<html>"), "rejected: HTTP 502"),
            ("RequestTimeout", PUT, error(400, "RequestTimeout"), "timeout: HTTP 400"),
            ("a closed connection", PUT, "close", "unreachable"),
            ("a truncated body", GET, (206, "01234", {"Content-Length": 10, "Content-Range": "bytes 0-9/10"}), "truncated"),
            ("another range in a 200", GET, (200, "56789", {"Content-Range": "bytes 5-9/10", "ETag": "1"}), "corrupt"),
            ("a short range", GET, (206, "01234", {"Content-Range": "bytes 0-4/10"}), "corrupt"),
            ("another range", GET, (206, "56789", {"Content-Range": "bytes 5-9/10"}), "corrupt"),
            ("too many bytes", GET, (206, "x" * 1001, {"Content-Range": "bytes 0-999/2000"}), "corrupt"),
            ("a 200 from a web server", PUT, (200, ""), "corrupt"),
            ("a broken listing", LIST, (200, page("k")[1][:-9]), "corrupt"),
            ("an endless listing", LIST, page([], "same"), "corrupt"),
            *((f"an error inside a 200 (verb {v})", v, (*error(200, "InternalError"), {"ETag": "1"}), "InternalError") for v in right)):
        s3.script = [response] * 50
        mentions(check, f"{what} is reported", str(c(verb)), cause)
        s3.script = [response]
        check.equal(f"{what} is retried", (c(verb), s3.script), (right[verb], []))
    for what, response, words in (
            ("a missing bucket", error(404, "NoSuchBucket"), "rejected: HTTP 404 NoSuchBucket; create it"),
            ("a web server's 404", (404, "<html>"), "rejected"),
            ("a redirect", (307, "", {"Location": other.url, "x-amz-bucket-region": "eu-west-1"}), "s3.region=eu-west-1"),
            ("an echo of the key", error(400, "Bad", f"no {ACCESS_KEY}"), "(withheld)"),
            ("control characters", error(400, "Bad", "a\n\x7f[0m"), "a??[0m")):
        s3.script = [response]
        mentions(check, what, c(GET), words)
    check.equal("the redirect was not followed", other.seen, [])
    s3.script = [page([], "a/="), page("x", "b")]
    check.equal("an empty page is continued", (c(LIST, ""), c.more, "continuation-token=a%2F%3D" in s3.seen[-1][0]), (["x"], True, True))
    s3.script = [(200, page(["&#233;<![CDATA[<&>]]>"])[1].replace("<IsTruncated>", "<!-- <Contents> --><IsTruncated a='1' >"))] * 4
    check.equal("a listing may have comments, attributes and CDATA", c(LIST, ""), ["é<&>"])
    unsorted, s3.script = client(*bucket(s3), *KEYS), [page("ca", "t"), page("ca", "t"), page("bc")]
    check.equal("a listing in another order is read whole, and sorted", (unsorted(LIST, ""), unsorted.more), (["a", "b", "c"], False))
    s3.script = [page("a")]
    mentions(check, "one that shows its order only on a later page is refused", client(*bucket(s3), *KEYS)(LIST, "", after="b"), "out of order")
    for s3.skew in 7200, -7200, 0:
        s3.seen.clear()
        check.equal(f"a clock difference of {s3.skew} s costs one request", (c(PUT), c(PUT), len(s3.seen)), ("ok", "ok", 3))
    s3.fault = lambda q: None if q.headers["content-md5"] == "eB5eJF1ptWaXm4bijSPyxw==" else error(501, "NotImplemented")
    s3.seen.clear()
    check.equal("an older store gets MD5", (c(PUT), c(PUT), len(s3.seen)), ("ok", "ok", 3))
    s3.fault, s3.script = lambda _: None, ["hang"]
    tuned = client(*bucket(s3), *KEYS, "storage.s3.api.call.attempt.timeout=500", "storage.s3.storage.class=STANDARD_IA")
    check.equal("a slow attempt is repeated", (tuned(PUT), s3.seen[-1][1]["x-amz-storage-class"]), ("ok", "STANDARD_IA"))
    s3.fault, start = lambda _: "hang", time.monotonic()
    mentions(check, "running and queued requests have a deadline", c(DELETE, timeout=200, copies=160), "timeout")
    mentions(check, "they can be cancelled", c(PUT, timeout=-100, copies=40), "cancelled")
    check.equal("both sooner than a stall is noticed", time.monotonic() - start < 8, True)
    other.shutdown()
    other.server_close()
    mentions(check, "a store that is down", client(*bucket(other), *KEYS)(GET), "unreachable", "Connection refused")


def test_tls(scratch, client, check):
    """The store's certificate is verified."""
    for address, trusted in ("127.0.0.1", "ok"), ("127.0.0.2", "for another name"):
        pem, context = f"{scratch}/{address}.pem", ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=s3", "-addext", f"subjectAltName=IP:{address}",
            "-keyout", pem + ".key", "-out", pem)
        context.load_cert_chain(pem, pem + ".key")
        settings = bucket(MockS3(context)) + KEYS
        for name in "AWS_CA_BUNDLE", "SSL_CERT_FILE":
            mentions(check, f"a certificate for {address} in {name}", client(*settings, **{name: pem})(PUT, copies=4), trusted)
        mentions(check, "an unknown certificate", client(*settings)(PUT), "not trusted")
    check.equal("the check can be disabled", client(*settings, "storage.aws.certificate.check.enabled=false")(PUT), "ok")


class Roles(Mock):
    """STS, a container agent and an instance's metadata service."""

    def __init__(self, s3):
        super().__init__(self.issue)
        self.s3, self.issued, self.lifetime, self.broken = s3, 0, 3600, None
        self.assumed = []  # (signing key, region, role, external ID)

    def assumes(self, q):
        form = {name: values[0] for name, values in parse_qs(q.body.decode()).items()}
        if form["Action"] != "AssumeRole":
            return False
        key, region, names = re.search(r"Credential=(.*?)/.*?/(.*?)/.*SignedHeaders=(.*?),", q.headers["authorization"]).groups()
        secret, token = self.s3.keys[key]
        self.assumed.append((key, region, form["RoleArn"], form.get("ExternalId")))
        return q.headers["x-amz-security-token"] == token and q.headers["authorization"] == authorization(
            "POST", q.path, {n: q.headers[n] for n in names.split(";")}, key, secret, region, "sts", hashlib.sha256(q.body).hexdigest())

    def rotate(self):
        self.token = f"a+b/{self.issued}"
        return write("token", self.token + "\n")

    def issue(self, q):
        roles, session = "/latest/meta-data/iam/security-credentials/", q.headers["x-aws-ec2-metadata-token"] == "session"
        form = {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": "arn:r", "RoleSessionName": "rookery",
                "WebIdentityToken": self.token}
        if self.broken:
            return self.broken
        if (q.command, q.path) == ("PUT", "/latest/api/token") and q.headers["x-aws-ec2-metadata-token-ttl-seconds"]:
            return 200, "session"
        if q.path == roles and session:
            return 200, "my-role\n"
        if not {roles + "my-role": session, "/container": q.headers["authorization"] == self.token,
                "/sts": parse_qs(q.body.decode()) == {k: [v] for k, v in form.items()} or (q.body and self.assumes(q))}.get(q.path):
            return error(403, "AccessDenied")
        self.issued += 1
        secret, token = self.s3.keys[f"id{self.issued}"] = f"secret{self.issued}", f"token/{self.issued}" * 200
        keys = {"AccessKeyId": f"id{self.issued}", "SecretAccessKey": secret, "SessionToken" if q.body else "Token": token,
                "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + self.lifetime))}
        return 200, "<R><Credentials>" + "".join(f"<{k}>{v}</{k}>" for k, v in keys.items()) + "</Credentials></R>" if q.body else json.dumps(keys)


def test_credentials(client, check):
    """Every source of credentials and its renewal, from mocks."""
    s3 = MockS3()
    roles, at = Roles(s3), bucket(s3)
    os.environ.update(AWS_EC2_METADATA_SERVICE_ENDPOINT=roles.url, AWS_ENDPOINT_URL_STS=roles.url + "/sts")
    s3.keys["a"] = "b", "c"
    variables = {"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_SESSION_TOKEN": "c"}
    check.equal("the environment", client(*at, **variables)(PUT), "ok")
    check.equal("the configuration comes first", client(*at, *KEYS, AWS_ACCESS_KEY_ID="x", AWS_SECRET_ACCESS_KEY="y")(PUT), "ok")
    profile = "".join(f"{k.lower()} = {v}\r\n" for k, v in variables.items()) + "[other]\naws_access_key_id=x"
    for name, env in ("default", {}), ("p", {"AWS_PROFILE": "p"}):
        write(".aws/credentials", f"[{name}]\n{profile}")
        check.equal(f"the profile {name}", client(*at, **env)(PUT), "ok")
    mentions(check, "no source", client(*at)(PUT), "denied: no credentials", "aws.access.key.id")
    check.equal("a disabled metadata service is not contacted", roles.seen, [])
    c = client(*at, "storage.aws.credentials.file=" + write("keys", "\n".join(rsm(*KEYS))))
    check.equal("the plug-in's file", c(PUT), "ok")
    del s3.keys[ACCESS_KEY]
    write("keys", "aws.access.key.id=a\naws.secret.access.key=b\naws.session.token=c")
    check.equal("it is read again after a refusal", c(PUT), "ok")
    mentions(check, "expired static keys", client(*at, *KEYS)(PUT), "denied: HTTP 400 ExpiredToken", "from the configuration")
    for source, env in (("web identity", {"AWS_WEB_IDENTITY_TOKEN_FILE": roles.rotate(), "AWS_ROLE_ARN": "arn:r"}),
                        ("container role", {"AWS_CONTAINER_CREDENTIALS_FULL_URI": roles.url + "/container",
                                            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": roles.rotate()}),
                        ("instance role", {"AWS_EC2_METADATA_DISABLED": "false"})):
        c, before, roles.lifetime = client(*at, **env), roles.issued, 3600
        check.equal(f"{source}: concurrent requests share one lookup", (c(PUT, copies=20), c(PUT), roles.issued - before), ("ok", "ok", 1))
        s3.keys.clear()
        roles.rotate()
        roles.lifetime = 2
        check.equal(f"{source}: refused keys are replaced", c(PUT, copies=20), "ok")
        before, results = roles.issued, set()
        until(lambda: results.add(c(PUT)) or roles.issued > before, 30)
        check.equal(f"{source}: keys are renewed without a refusal", (results, roles.issued - before), ({"ok"}, 1))
        roles.broken = 200, json.dumps({"AccessKeyId": "a\r\nx: y", "SecretAccessKey": SECRET_KEY})
        mentions(check, f"{source}: an invalid response", client(*at, **env)(PUT), "denied", source)
        roles.broken = None
    provider = "storage.aws.credentials.provider.class=software.amazon.awssdk.auth.credentials.InstanceProfileCredentialsProvider"
    check.equal("a provider class selects its source", client(*at, provider, **env, **variables)(PUT), "ok")
    roles.broken = error(500, "InternalError", SECRET_KEY)
    mentions(check, "a failing source", client(*at, **env)(PUT), "denied", "HTTP 500 InternalError")
    roles.seen.clear()
    until(lambda: results.add(c(PUT)) or roles.seen, 30)
    check.equal("old keys stay in use meanwhile", (results, c(PUT), len(roles.seen)), ({"ok"}, "ok", 1))


def test_profiles(scratch, client, check):
    """AWS's profile files and their roles, from mocks."""
    s3 = MockS3()
    roles, static = Roles(s3), f"aws_access_key_id={ACCESS_KEY}\naws_secret_access_key={SECRET_KEY} # a comment\n"
    os.environ.update(AWS_EC2_METADATA_SERVICE_ENDPOINT=roles.url, AWS_ENDPOINT_URL_STS=roles.url + "/sts")
    write(".aws/credentials", f"[both]\n{static}[own]\n{static}")
    write(".aws/config", f"""[profile keys]\n{static}
[profile both]\naws_access_key_id=x\naws_secret_access_key=y
[profile web]\nrole_arn=arn:r\nweb_identity_token_file={roles.rotate()}
[profile first]\nrole_arn=arn:1\nsource_profile=keys\nexternal_id=a&b\nregion=eu-north-1
[profile second]\nrole_arn=arn:2\nsource_profile=first
[profile own]\nrole_arn=arn:3\nsource_profile=own
[profile instance]\nrole_arn=arn:4\ncredential_source=Ec2InstanceMetadata
[profile region]\nregion=eu-north-1
[profile a]\nrole_arn=arn:r\nsource_profile=b\n[profile b]\nrole_arn=arn:r\nsource_profile=a
[profile process]\ncredential_process=/bin/false""")

    def put(profile, **env):
        roles.assumed.clear()
        return client(*bucket(s3), "storage.s3.region=us-east-1", AWS_PROFILE=profile, **env)(PUT)
    check.equal("keys in the config file", put("keys"), "ok")
    check.equal("the credentials file overrides it", put("both"), "ok")
    check.equal("AWS_CONFIG_FILE", put("p", AWS_CONFIG_FILE=write("other", f"[profile p]\n{static}").replace(scratch, "~")), "ok")
    check.equal("a role with a web identity", (put("web"), roles.issued), ("ok", 1))
    check.equal("a role is assumed in the profile's region", (put("first"), roles.assumed), ("ok", [(ACCESS_KEY, "eu-north-1", "arn:1", "a&b")]))
    check.equal("a chain of roles, in the environment's region", (put("second", AWS_REGION="ap-south-1"), roles.assumed),
                ("ok", [(ACCESS_KEY, "ap-south-1", "arn:1", "a&b"), ("id3", "ap-south-1", "arn:2", None)]))
    check.equal("the store gets the last role's keys", s3.seen and "Credential=id4/" in s3.seen[-1][1]["authorization"], True)
    check.equal("a profile that is its own source", (put("own"), len(roles.assumed)), ("ok", 1))
    check.equal("credential_source", (put("instance", AWS_EC2_METADATA_DISABLED="false"), len(roles.assumed)), ("ok", 1))
    check.equal("a profile with only a region does not hide the instance role", put("region", AWS_EC2_METADATA_DISABLED="false"), "ok")
    for profile, words in ("a", "circular"), ("process", "not supported"), ("none", "does not exist"), ("instance", "DISABLED"):
        mentions(check, f"the profile {profile} is unusable", put(profile), "denied", words)
    container = {"AWS_CONTAINER_CREDENTIALS_FULL_URI": roles.url + "/container", "AWS_CONTAINER_AUTHORIZATION_TOKEN": roles.token}

    def default(lines, profile="", **env):
        return put(profile, AWS_CONFIG_FILE=write("default", f"[default]\nrole_arn=arn:5\n{lines}\n[profile sso]\nsso_role_name=x\n"
                                                  "[profile process]\ncredential_process=/bin/false"), **env)
    for lines in ("source_profile=sso", "source_profile=process", "source_profile=none", "source_profile=own\nmfa_serial=x",
                  "credential_source=Environment", ""):
        check.equal(f"a default role with {lines!r} does not hide the container role", (default(lines, **container), roles.assumed), ("ok", []))
    check.equal("nor the profile's keys", (default(f"{static}source_profile=default\nmfa_serial=x"), roles.assumed), ("ok", []))
    check.equal("a usable default role is assumed", (default("source_profile=own", **container), len(roles.assumed)), ("ok", 1))
    mentions(check, "a selected one is never skipped", default("source_profile=sso", "default", **container), "denied", "not supported")
    roles.broken = error(403, "AccessDenied")
    mentions(check, "a refusal names STS and the role", default("source_profile=own"), "STS did not grant the role arn:5: HTTP 403 AccessDenied")


def test_parts(client, check):
    """Multipart uploads and server-side encryption, with a mock."""
    s3, size = MockS3(), 5 << 20
    at, body = [*bucket(s3), *KEYS, f"storage.s3.multipart.upload.part.size={size}"], os.urandom(size) * 2 + b"end"

    def put(c, fault=lambda _: None, **options):
        """The result, whether the object is right, and the number of unfinished uploads."""
        s3.seen.clear()
        s3.objects.clear()
        s3.fault = fault
        return c(PUT, body=body, **options), s3.objects.get("k") == body, len(s3.uploads)

    def fails(where, responses):
        return lambda q: where in f"{q.command} {q.path}" and responses and responses.pop()

    c, denied, s3.checks = client(*at), error(403, "AccessDenied"), True
    check.equal("a large object survives failures of a part", put(c, fails("Number=3", ["close", error(500, "InternalError")] * 2)), ("ok", True, 0))
    check.equal("only that part is repeated", [int(h["content-length"]) for path, h, _ in s3.seen if "partNumber" in path], [1, size, size] + [3] * 5)
    check.equal("a store that refuses a wrong checksum confirms the object", c.more, True)
    check.equal("an error inside the completion's 200", put(c, fails("POST /tiered/k?uploadId", [error(200, "InternalError")])), ("ok", True, 0))
    wrong = 200, "<CompleteMultipartUploadResult><ChecksumCRC32C>AAAAAA==-3</ChecksumCRC32C></CompleteMultipartUploadResult>"
    for what, response in ("a lost response to the completion", "close"), ("another checksum", wrong):
        got = put(c, lambda q, r=response: q.command == "POST" and s3.uploads and s3.store(q) and r)
        check.equal(f"{what} confirms nothing", (got, c.more), (("ok", True, 0), False))
    s3.checks = False
    check.equal("nor does a store that only repeats checksums", (put(c), c.more), (("ok", True, 0), False))
    s3.etag_padding = 1014
    check.equal("the longest ETag of a part", put(c), ("ok", True, 0))
    s3.etag_padding = 1015
    mentions(check, "a longer one is refused", put(c)[0], "rejected", "longer than 1024 bytes")
    s3.etag_padding = 0
    check.equal("a failed upload is aborted", put(c, fails("Number=2", [denied] * 2))[1:], (False, 0))
    check.equal("so is a cancelled one", put(c, fails("Number=2", ["hang"]), timeout=-500), ("cancelled: cancelled", False, 0))
    check.equal("a store without multipart uploads gets one request", put(c, fails("POST", [error(501, "NotImplemented")] * 9)), ("ok", True, 0))
    got = put(client(*at), lambda q: any(name.startswith("x-amz-checksum") for name in q.headers) and error(400, "InvalidArgument"))
    check.equal("an older store gets parts with MD5", (got, sum("content-md5" in h for _, h, _ in s3.seen)), (("ok", True, 0), 3))
    s3.uploads.update({("k", "1"): {}, ("k", "2"): {}, ("k2", "3"): {}})
    s3.fault = fails("uploads=", [denied])
    check.equal("a deletion succeeds without the right to list uploads", (c(DELETE, pos=1), len(s3.uploads)), ("ok", 3))
    s3.fault = fails("uploads=", ["close"] * 9)
    mentions(check, "but not during an outage", c(DELETE, pos=1), "unreachable")
    s3.fault = lambda _: None
    check.equal("it aborts the uploads of exactly its key", (c(DELETE, pos=1), list(s3.uploads)), ("ok", [("k2", "3")]))
    s3.uploads.clear()

    c = client(*at, "storage.s3.sse.algorithm=aws:kms", "storage.s3.sse.kms.key.id=alias/a", "storage.s3.sse.bucket.key.enabled=true")
    got, names = (put(c), c(PUT), c(GET)), ["x-amz-server-side-encryption" + end for end in ("", "-aws-kms-key-id", "-bucket-key-enabled")]
    check.equal("only requests that create an object ask for encryption",
                (got, [(path, [h[n] for n in names]) for path, h, _ in s3.seen if any(n in h for n in names)]),
                ((("ok", True, 0), "ok", b"0123456789"), [(f"/{BUCKET}/k{query}", ["aws:kms", "alias/a", "true"]) for query in ("?uploads=", "")]))
    s3.encrypts = False
    mentions(check, "a store that ignores the request is refused", c(PUT), "rejected", "does not confirm the encryption")
    got = put(c)
    check.equal("and keeps no large object", ("does not confirm the encryption" in got[0], s3.objects, got[2]), (True, {}, 0))


def test_parts_on_other_stores(client, check):
    """No upload depends on an optional header, or on an element that a store may not know."""
    size = 5 << 20
    body = os.urandom(size) + b"end"

    def put(s3, *settings):
        """The result, whether the object is right, whether it needs no reading back, and the number of completion requests."""
        c = client(*bucket(s3), *KEYS, f"storage.s3.multipart.upload.part.size={size}", *settings)
        return (c(PUT, body=body), s3.objects.get("k") == body, c.more,
                sum("uploadId" in path and h["content-type"] == "application/xml" for path, h, _ in s3.seen))

    def changing_headers(s3, change):
        def respond(q):
            status, text, *headers = s3.store(q)
            return status, text, change(q, dict(*headers))
        s3.fault = respond
        return s3
    encrypt = "storage.s3.sse.algorithm=AES256"
    check.equal("MinIO with encryption", put(MockMinio(), encrypt), ("ok", True, True, 1))
    check.equal("Google's XML API", put(MockGoogle()), ("ok", True, False, 1))
    check.equal("a store that confirms the encryption only at the end", put(changing_headers(MockS3(), lambda q, h: {
        "ETag": h.get("ETag", ""), **({"x-amz-server-side-encryption": "AES256"} if b"<Part>" in q.body[:200] else {})}), encrypt), ("ok", True, False, 1))
    check.equal("one that needs checksums, but returns none", put(changing_headers(MockMinio(), lambda q, h: {"ETag": h.get("ETag", "")})),
                ("ok", True, True, 2))
    check.equal("one that returns checksums, but rejects them in the completion",
                put(changing_headers(MockGoogle(), lambda q, h: {**h, "x-amz-checksum-crc32c": "AAAAAA=="})), ("ok", True, False, 2))
    s3 = MockGoogle()
    s3.fault = lambda q: any(name.startswith("x-amz-checksum") for name in q.headers) and error(400, "UnsupportedHeader")
    check.equal("one that rejects their headers with its own code", put(s3), ("ok", True, False, 1))
    s3 = MockGoogle()
    s3.damage = lambda _, data: data[:-1] + b"?" if len(data) > 1 << 20 else data
    mentions(check, "damage on Google's API is found by reading back", run(ROOKERY, "server", "-t", new_node(s3).properties), "its bytes have changed", "exit 1")


def new_node(store, *lines):
    cluster = Cluster(os.getcwd(), ["rookery"], flat=True, lines=[
        "remote.log.storage.system.enable=true", "offsets.topic.replication.factor=1", "remote.log.manager.task.interval.ms=100",
        "remote.log.manager.task.retry.backoff.ms=50", "rlmm.config.remote.log.metadata.topic.num.partitions=1",
        *rsm(*bucket(store), *KEYS), *lines])
    cluster.format()
    return cluster[1]


def key_pairs(*names):
    for name in names:
        run("openssl", "genrsa", "-out", f"{name}.private", "2048")
        run("openssl", "rsa", "-in", f"{name}.private", "-pubout", "-out", f"{name}.public")
    return rsm("encryption.key.pairs=" + ", ".join(names), f"encryption.key.pair.id={names[0]}",
               *(f"encryption.key.pairs.{n}.{half}.key.file={os.getcwd()}/{n}.{half}" for n in names for half in ("public", "private")))


def test_settings(scratch, check):
    """The checks of rookery-server -t."""
    s3 = MockS3()
    node = new_node(s3, *key_pairs("a", "b"))

    def test(*lines):
        return run(ROOKERY, "server", "-t", node.properties, *(f"--override={line}" for line in lines))
    mentions(check, "the short form", test(), "written, read, listed and deleted", "exit 0")
    check.equal("the test leaves no object", s3.objects, {})
    mentions(check, "a file for the plug-in", test("remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager", *rsm(
        "storage.backend.class=io.aiven.kafka.tieredstorage.storage.s3.S3Storage", "fetch.chunk.cache.size=-1", "key.prefx=a",
        "custom.metadata.fields.include=REMOTE_SIZE")), "no effect: rsm.config.fetch", "did you mean rsm.config.key.prefix", "exit 0")
    mentions(check, "no store", test(*rsm("storage.s3.bucket.name=")), "has no object store", "exit 0")
    mentions(check, "another plug-in", test("remote.log.storage.manager.class.name=x.Y"), "x.Y is not supported", "exit 1")
    for lines, words in (("chunk.size=0", "at least 1"), ("storage.backend.class=x.Gcs", "not supported"), ("storage.root=x", "both set"),
                         ("storage.s3.bucket.name=s3://b", "name alone"), ("storage.aws.access.key.id=", "requires it"),
                         (f"storage.s3.endpoint.url={s3.url.replace('//', f'//a:{SECRET_KEY}@')}", "must have the form"),
                         ("encryption.enable=true", "did you mean"), ("encryption.enabled=yes", "true or false"),
                         ("encryption.enabled=true encryption.key.pair.id=c", "must be one of"), ("encryption.key.pairs=c", "PEM file"),
                         (f"encryption.key.pairs.a.public.key.file={scratch}/b.public", "does not belong"),
                         (f"encryption.key.pairs.a.private.key.file={scratch}/none", "No such file"), ("segment.format=iceberg", "kafka"),
                         ("storage.s3.sse.kms.key.id=a", "must be aws:kms"), ("storage.s3.sse.algoritm=AES256", "did you mean"),
                         ("storage.s3.storage.class=GLACIER", "one of"), ("key.prefix=" + "x" * 513, "longer than")):
        mentions(check, f"refused: {lines[:38]}", test(*rsm(*lines.split())), words, "would not start", "exit 1")
    mentions(check, "a wrong secret", test(*rsm("storage.aws.secret.access.key=wrong")), "SignatureDoesNotMatch", "could not use", "exit 1")
    s3.damage = lambda _, body: body[:-1] + b"?" if len(body) > 1 << 20 else body
    mentions(check, "a store that damages large uploads", test(), "its bytes have changed", "exit 1")
    s3.damage = lambda _, body: body
    s3.fault = lambda q: q.command == "POST" and error(403, "AccessDenied")
    mentions(check, "a gateway that denies POST", test(), "cannot write", "exit 1")
    mentions(check, "works without multipart uploads", test(*rsm("storage.s3.multipart.upload.part.size=2147483647")), "exit 0")
    s3.fault = lambda _: None
    s3.objects["rookery/owner"] = b"another"
    mentions(check, "another cluster's prefix", test(), "belongs to cluster another", "exit 1")
    s3.fault = lambda q: (q.command == "DELETE" or "?" in q.path) and error(403, "AccessDenied")
    mentions(check, "missing permissions", test(), "cannot list", "cannot delete", "exit 1")
    node.configure("remote.log.storage.system.enable=false")
    assert node.start(60)
    check.equal("a node without tiering does not load libcurl", "libcurl" in Path(f"/proc/{node.server.pid}/maps").read_text(), False)


def restart(node, *lines):
    assert not node.server or node.term() == 0, node.server
    node.configure("#", *rsm(*lines))
    assert node.start(60) and node.cluster.in_sync(["__remote_log_metadata"], 1)
    return node.conn(60)


def read(c, topic):
    got, start, deadline = [], 0, time.monotonic() + 30
    while time.monotonic() < deadline:
        code, high, data = c.fetch(topic, start)
        if code == 0 and start >= high:
            break
        if data:
            got += [value for _, value in values_of(data, crcs=False)]
            start = last_offset(data) + 1
    return got


def segments(node, topic):
    return len(list(Path(node.data, topic + "-0").glob("*.log")))


def formats(check, node, objects, before_copy=lambda: None):
    """Each topic gets one remote segment of two blocks, written with other settings. Returns a topic's values."""
    value = b"plain text" * 2000 + os.urandom(100_000)
    one, compress, encrypt = batch([value]), "compression.enabled=true", "encryption.enabled=true"
    modes = {"plain": [], "zstd": [compress, "compression.heuristic.enabled=true"], "aes": [encrypt, "chunk.size=100001"],
             "both": [compress, encrypt, "chunk.size=70000", "encryption.key.pair.id=b", "custom.metadata.fields.include=OBJECT_KEY"]}
    for topic, lines in modes.items():
        c = restart(node, *lines)
        before_copy()
        assert node.cluster.create(topic, replicas=1, remote_storage_enable="true", segment_bytes=70 * len(one), local_retention_bytes=200_000) == 0
        assert node.cluster.in_sync([topic], 1) and all(c.produce(topic, one)[0] == 0 for _ in range(72))
        assert until(lambda topic=topic: segments(node, topic) == 1, 60), node.words()
        stored = objects(topic)
        check.equal(f"{topic}: the objects", (len(stored["log"]) < 60 * len(one), value in stored["log"], b"0\n1\n" in stored["indexes"]),
                    (compress in lines, not lines, encrypt not in lines))
    c = restart(node)
    for topic in modes:
        check.equal(f"{topic}: it is readable after the settings have changed", read(c, topic) == [value] * 72, True)
    return [value] * 72


def orphans_during_deletion(check, node, s3):
    home = next(k for k in list(s3.objects) if k.startswith("plain")).rpartition("/")[0]
    keys = [f"{home}/{start:020}-{'B' * 21}A.log" for start in (1, 2, 1000)]
    s3.objects.update(dict.fromkeys(keys, b"x"))

    def delete_after_listing(q):
        if "list-type" not in q.path:
            return None
        listing, s3.fault = s3.store(q), lambda _: None
        del s3.objects[keys[0]], s3.objects[keys[2]]
        return listing
    s3.fault = delete_after_listing
    said = run(ROOKERY, "tiered-storage", f"--bootstrap-server={node.addr}:9092", "--server-config", node.properties, "--check")
    check.equal("objects that are deleted during --check are no orphans", [key for key in keys if key in said], keys[1:2])


def test_broker(check):
    """Compression, encryption, key rotation, an outage, and that secrets stay secret."""
    s3 = MockS3()
    node = new_node(s3, *key_pairs("a", "b"))

    def fail_first_upload():
        once = [error(500, "InternalError")]
        s3.fault = lambda q: q.command == "PUT" and q.path.endswith(".log") and once and once.pop()
    values = formats(check, node, lambda t: {k.split(".")[1]: v for k, v in dict(s3.objects).items() if k.startswith(t)}, fail_first_upload)

    def unreadable(what, topic, words, *lines):
        c = restart(node, *lines)
        check.equal(f"{what}: a retriable error", until(lambda: c.fetch(topic, 0)[::2] == (56, b""), 30), True)
        mentions(check, f"{what}: the log", node.words(), words)
        return c
    unreadable("a missing key pair", "both", 'encrypted with the key pair "b"', "encryption.key.pairs=a")
    for topic in "zstd", "aes":
        key = next(k for k in list(s3.objects) if k.startswith(topic) and k.endswith(".log"))
        s3.objects[key] = b"\xff" + s3.objects[key][1:]
        unreadable(f"{topic}: a damaged chunk", topic, "is damaged")
    s3.fault = lambda _: error(400, "ExpiredToken", f"{ACCESS_KEY} has expired")
    c, one = unreadable("expired credentials", "plain", "ExpiredToken"), batch(values[:1])
    check.equal("producing continues and nothing is deleted", ({c.produce("plain", one)[0] for _ in values}, segments(node, "plain")), ({0}, 2))
    s3.fault = lambda _: None
    check.equal("the broker recovers", (until(lambda: segments(node, "plain") == 1, 60), read(c, "plain") == values * 2), (True, True))
    orphans_during_deletion(check, node, s3)

    at, other = f"--bootstrap-server={node.addr}:9092", MockS3()
    configs, redirect = (ROOKERY, "configs", at, "--entity-type=brokers", "--entity-name=1"), rsm(*bucket(other))[1]
    mentions(check, "DescribeConfigs hides the keys", run(*configs, "--describe", "--all"), "secret.access.key=null")
    mentions(check, "no dynamic config redirects them", run(*configs, "--alter", "--add-config", redirect), "Cannot update", "exit 1")
    node.configure(redirect)
    node.hangup()
    check.equal("nor does a reload", (until(lambda: "need a restart: rsm.config" in node.words()), other.seen), (True, []))
    run(ROOKERY, "cluster", "support-bundle", at, "--output", "bundle.tar.gz")
    mentions(check, "the support bundle hides them", gzip.decompress(Path("bundle.tar.gz").read_bytes()).decode("latin-1"), "secret.access.key")
    mentions(check, "so does the log", node.words(True))
    c, hanging = restart(node), set()
    s3.fault = lambda q: q.path.endswith(".log") and (hanging.add(q.command) or "hang")
    assert all(c.produce("plain", one)[0] == 0 for _ in values) and until(lambda: c.fetch("plain", 0) and hanging == {"GET", "PUT"})
    check.equal("a shutdown during a hanging upload and download is quick and clean", node.term(7), 0)


def real_contract(client, check, server):
    """Returns a client with small parts."""
    at, body = [*bucket(server), *KEYS], os.urandom(11 << 20)
    contract(client, check, at, lambda key: server.put(key, b"x"), server.checks_crc)
    c = client(*at, f"storage.s3.multipart.upload.part.size={5 << 20}")
    for turn in "first", "second":
        check.equal(f"the {turn} multipart upload", (c(PUT, body=body), server.get("k") == body), ("ok", True))
    assert server.request("POST", "/k?uploads=")[0] == 200
    check.equal("a deletion aborts an unfinished upload", (server.unfinished(), c(DELETE, pos=1), server.unfinished()), (["k"], "ok", []))
    return c


@pytest.fixture(scope="session", params=["seaweedfs", "rclone"])
def server_class(request):
    server = SERVERS[request.param]
    try:
        install(server.program, server.package)
    except SystemExit as e:
        pytest.skip(str(e))
    return server


@pytest.mark.long
def test_real_server(server_class, scratch, client, check):
    """The contract on other S3 servers."""
    real_contract(client, check, server_class(Path(scratch, "server")).start())


@pytest.fixture(scope="session")
def minio_installed():
    install()


@pytest.mark.long
def test_real_minio(minio_installed, scratch, client, check):
    """The contract and a broker on MinIO."""
    m = Minio(Path(scratch, "minio")).start()
    at = bucket(m) + KEYS
    c = real_contract(client, check, m)
    check.equal("MinIO confirms the checksum of a multipart upload", (c(PUT, body=bytes(6 << 20)), c.more), ("ok", True))
    c = client(*at, f"storage.s3.endpoint.url=http://localhost:{m.port}", "storage.s3.path.style.access.enabled=false",
               "storage.s3.legacy.md5.plugin.enabled=true")
    check.equal("virtual hosts and MD5", (c(PUT, "v"), c(LIST, "v"), m.get("v")), ("ok", ["v"], b"0123456789"))
    for line, words in (("s3.region=eu-west-1", "region=us-east-1"), ("s3.bucket.name=none", "NoSuchBucket"),
                        ("aws.secret.access.key=wrong-secret", "denied"), ("aws.access.key.id=wrong-id", "denied")):
        mentions(check, line, client(*at, "storage." + line)(PUT, body=bytes(9 << 20)), words)
    node = new_node(m, *key_pairs("a", "b"))
    mentions(check, "rookery-server -t", run(ROOKERY, "server", "-t", node.properties), "listed and deleted", "exit 0")
    formats(check, node, lambda topic: {k.split(".")[1]: m.get(k) for k in m.keys(topic)})
