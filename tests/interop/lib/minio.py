"""A real S3 server on loopback: MinIO from conda-forge, with one bucket.

Run this file once before entering a network namespace: it installs MinIO into the test cache and prints its path.
MinIO is under the AGPL, so tests run it and nothing links or ships it."""
import atexit
import base64
import fcntl
import hashlib
import hmac
import http.client
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from urllib.parse import quote
from xml.etree import ElementTree

from waiting import until

ACCESS_KEY, SECRET_KEY, REGION, BUCKET = "test-access-key", "test-secret-key", "us-east-1", "tiered"
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def install(program="minio", package="minio-server"):
    cache = Path(os.environ.get("ROOKERY_TEST_CACHE", Path.home() / ".cache/rookery-tests"))
    cache.mkdir(parents=True, exist_ok=True)
    with open(cache / f"{program}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (cache / program / "bin" / program).exists():
            if found := shutil.which(program):
                return Path(found)
            if not shutil.which("micromamba") or subprocess.call(
                    ["micromamba", "create", "-q", "-y", "-p", cache / program, "--override-channels", "-c", "conda-forge", package], stdout=2):
                sys.exit(f"{package} cannot be installed. Put the program {program} on PATH, or install micromamba with access to conda-forge.")
    return cache / program / "bin" / program


def authorization(method, target, headers, key=ACCESS_KEY, secret=SECRET_KEY, region=REGION, service="s3", payload_hash=None):
    """The SigV4 header for an encoded path and query, and for headers with lower-case names."""
    path, _, query = target.partition("?")
    names, scope = ";".join(sorted(headers)), f"{headers['x-amz-date'][:8]}/{region}/{service}/aws4_request"
    request = "\n".join([method, path, "&".join(sorted(query.split("&"))), *(f"{n}:{headers[n]}" for n in sorted(headers)),
                         "", names, payload_hash or headers["x-amz-content-sha256"]])
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256(request.encode()).hexdigest()])
    mac = b"AWS4" + secret.encode()
    for part in *scope.split("/"), text:
        mac = hmac.digest(mac, part.encode(), "sha256")
    return f"AWS4-HMAC-SHA256 Credential={key}/{scope}, SignedHeaders={names}, Signature={mac.hex()}"


class Minio:
    program, package, checks_crc = "minio", "minio-server", True

    def __init__(self, folder, port=9000, host="127.0.0.1"):
        self.folder, self.port, self.host, self.process = Path(folder), port, host, None
        self.url = f"http://{host}:{port}"
        atexit.register(self.stop)

    def command(self):
        return [install(), "server", "--quiet", "--address", f"{self.host}:{self.port}", self.folder / "data"]

    def start(self):
        """Returns when the bucket is usable. The objects survive a stop."""
        (self.folder / "data").mkdir(parents=True, exist_ok=True)
        env = {"HOME": str(self.folder), "MINIO_ROOT_USER": ACCESS_KEY, "MINIO_ROOT_PASSWORD": SECRET_KEY,
               "MINIO_SITE_REGION": REGION, "MINIO_DOMAIN": "localhost", "MINIO_BROWSER": "off", "MINIO_UPDATE": "off",
               "MINIO_CALLHOME_ENABLE": "off", "AWS_EC2_METADATA_DISABLED": "true"}
        with open(self.folder / "out", "a") as log:
            self.process = subprocess.Popen(self.command(), env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

        def ready():
            try:
                return self.request("PUT", "")[0] in (200, 409)
            except OSError:
                return False
        assert until(ready, 90), (self.folder / "out").read_text()
        return self

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def settings(self, url=None):
        """Lines for server.properties. url: a proxy in front of the server."""
        return ["remote.log.storage.system.enable=true", *(f"rsm.config.storage.{line}" for line in (
            f"s3.bucket.name={BUCKET}", f"s3.endpoint.url={url or self.url}", f"s3.region={REGION}",
            f"aws.access.key.id={ACCESS_KEY}", f"aws.secret.access.key={SECRET_KEY}"))]

    def request(self, method, target, body=b""):
        headers = {"host": f"{self.host}:{self.port}", "x-amz-content-sha256": "UNSIGNED-PAYLOAD",
                   "x-amz-date": time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())}
        if target.startswith("?") and body:  # a bucket's configuration
            headers["content-md5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
        target = f"/{BUCKET}{target}"
        c = http.client.HTTPConnection(self.host, self.port, timeout=60)
        try:
            c.request(method, target, body, {**headers, "authorization": authorization(method, target, headers)})
            response = c.getresponse()
            return response.status, response.read()
        finally:
            c.close()

    def get(self, key):
        """None if the object is missing."""
        status, body = self.request("GET", "/" + quote(key))
        assert status in (200, 404), body
        return body if status == 200 else None

    def put(self, key, body):
        assert self.request("PUT", "/" + quote(key), body)[0] == 200

    def delete(self, key):
        assert self.request("DELETE", "/" + quote(key))[0] == 204

    def unfinished(self):
        """The key of each multipart upload that is neither completed nor aborted."""
        status, body = self.request("GET", "?uploads=")
        assert status == 200 or b"NoSuchUpload" in body, body
        return [key.text for key in ElementTree.fromstring(body).findall("{*}Upload/{*}Key")]

    def keys(self, prefix=""):
        found = []
        while True:
            after = f"&start-after={quote(found[-1], '')}" if found else ""
            status, body = self.request("GET", f"?list-type=2&prefix={quote(prefix, '')}{after}")
            assert status == 200, body
            page = ElementTree.fromstring(body)
            found += [key.text for key in page.findall("{*}Contents/{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return found


if __name__ == "__main__":
    print(install())
