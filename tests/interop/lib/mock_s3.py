"""HTTP servers on loopback that respond as a test tells them: a plain one, and an S3 that checks signatures."""
import base64
import calendar
import functools
import itertools
import re
import threading
import time
import zlib
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, unquote
from xml.etree import ElementTree

from minio import ACCESS_KEY, BUCKET, SECRET_KEY, authorization
from raw import crc32c


def error(status, code, message=""):
    return status, f'<?xml version="1.0"?>\n <Error><Code>{code}</Code><Message>{message}</Message></Error>'


def page(keys, token=""):
    items = "".join(f"<Contents><Key>{k}</Key><LastModified>2026-01-01T00:00:00Z</LastModified><Size>1</Size></Contents>" for k in keys)
    return 200, (f"<ListBucketResult><IsTruncated>{str(bool(token)).lower()}</IsTruncated>{items}"
                 f"<NextContinuationToken>{token}</NextContinuationToken></ListBucketResult>")


@functools.lru_cache(16)
def checksum(data):
    return base64.b64encode(crc32c(data).to_bytes(4, "big")).decode()


def etag(data):
    return f'"{zlib.crc32(data):08x}"'


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        self.body = self.rfile.read(int(self.headers.get("content-length", 0)))
        self.server.seen.append((self.path, self.headers, self.client_address))
        response = self.server.respond(self)
        if response == "hang":
            self.rfile.read(1)
        if isinstance(response, str):
            self.close_connection = True
            return
        status, body, *extra = response
        body = body.encode() if isinstance(body, str) else body
        headers = {"Content-Length": len(body), "Date": formatdate(time.time() + self.server.skew, usegmt=True), **dict(*extra)}
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)
        self.close_connection = headers["Content-Length"] != len(body)

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def handle(self):
        try:
            super().handle()
        except OSError:  # the client has given up
            pass


class Mock(ThreadingHTTPServer):
    """respond(request) returns (status, body[, headers]), "hang" or "close"."""
    request_queue_size = 128

    def __init__(self, respond, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.respond, self.seen, self.skew = respond, [], 0
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()


class MockS3(Mock):
    """The responses in `script` come first, then fault(request) unless that is None, then the right one.

    It repeats checksums without checking them, unless `checks` is set. It stores damage(key, body)."""

    def __init__(self, tls=None):
        super().__init__(self.s3, tls)
        self.objects, self.script, self.fault, self.keys = {}, [], lambda _: None, {ACCESS_KEY: (SECRET_KEY, None)}
        self.uploads, self.ids, self.checks, self.encrypts, self.damage = {}, itertools.count(), False, True, lambda key, body: body
        self.etag_padding = 0  # of parts

    def s3(self, q):
        key, names = re.search(r"Credential=(.*?)/.*SignedHeaders=(.*?),", q.headers["authorization"]).groups()
        if key not in self.keys or self.keys[key][1] != q.headers["x-amz-security-token"]:
            return error(400, "ExpiredToken")
        signed = {n.lower(): v for n, v in q.headers.items() if n.lower() in ("host", *names.split(";")) or n.startswith("x-amz")}
        if q.headers["authorization"] != authorization(q.command, q.path, signed, key, self.keys[key][0]):
            return error(403, "SignatureDoesNotMatch")
        if abs(calendar.timegm(time.strptime(signed["x-amz-date"], "%Y%m%dT%H%M%SZ")) - time.time() - self.skew) > 900:
            return error(403, "RequestTimeTooSkewed")
        return self.script.pop(0) if self.script else self.fault(q) or self.store(q)

    def store(self, q):
        path, _, query = q.path.partition("?")
        key = unquote(path.removeprefix(f"/{BUCKET}/"))
        query, claimed = {name: values[0] for name, values in parse_qs(query, True).items()}, q.headers["x-amz-checksum-crc32c"]
        if "list-type" in query:
            return page(k for k in sorted(self.objects) if k.startswith(query["prefix"]))
        body = self.damage(key, q.body) if q.command == "PUT" else b""
        if self.checks and claimed and claimed != checksum(body):
            return error(400, "BadDigest")
        echo = {name: q.headers[name] for name in ["x-amz-server-side-encryption"] if self.encrypts and q.headers[name]}
        if query:
            return self.multipart(q, key, query, body, echo)
        if q.command == "PUT":
            self.objects[key] = body
            return 200, "", {"ETag": etag(body), **echo}
        if q.command == "DELETE":
            self.objects.pop(key, None)
            return 204, ""
        if key not in self.objects:
            return error(404, "NoSuchKey")
        first, last = map(int, re.findall(r"\d+", q.headers["range"]))
        if not (part := self.objects[key][first:last + 1]):
            return error(416, "InvalidRange")
        return 206, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(self.objects[key])}", "ETag": etag(self.objects[key])}

    def multipart(self, q, key, query, body, echo):
        if q.command == "GET":
            found = [f"<Upload><Key>{k}</Key><UploadId>{i}</UploadId></Upload>" for k, i in list(self.uploads) if k.startswith(query["prefix"])]
            return 200, f"<ListMultipartUploadsResult>{''.join(found)}</ListMultipartUploadsResult>"
        if "uploads" in query:
            self.uploads[key, (upload := f"id+/{next(self.ids)}")] = {}
            return 200, f"<InitiateMultipartUploadResult><UploadId>{upload}</UploadId></InitiateMultipartUploadResult>", echo
        if (upload := (key, query["uploadId"])) not in self.uploads:
            return error(404, "NoSuchUpload")
        if q.command == "PUT":
            tag = etag(body)[:-1] + "a" * self.etag_padding + '"'
            self.uploads[upload][query["partNumber"], tag] = body, q.headers["x-amz-checksum-crc32c"] or ""
            return 200, "", {"ETag": tag, **{name: q.headers[name] for name in ["x-amz-checksum-crc32c"] if q.headers[name]}}
        sent = self.uploads.pop(upload)
        if q.command == "DELETE":
            return 204, ""
        parts = [sent[p.findtext("{*}PartNumber"), p.findtext("{*}ETag")] for p in ElementTree.fromstring(q.body)]
        self.objects[key] = b"".join(data for data, _ in parts)
        composite = checksum(b"".join(base64.b64decode(claimed) for _, claimed in parts))
        return 200, f"  <CompleteMultipartUploadResult><ChecksumCRC32C>{composite}-{len(parts)}</ChecksumCRC32C></CompleteMultipartUploadResult>"


class MockMinio(MockS3):
    """As MinIO's handlers do, it confirms the encryption for each part but not at the start, and requires the parts' checksums."""

    def __init__(self):
        super().__init__()
        self.checks, self.started = True, None  # the headers of the latest upload's first request

    def multipart(self, q, key, query, body, echo):
        if q.command == "POST" and "uploads" in query:
            self.started = q.headers
        elif q.command == "POST" and self.started["x-amz-checksum-algorithm"] and b"ChecksumCRC32C" not in q.body:
            return error(400, "InvalidPart")
        status, text, *headers = super().multipart(q, key, query, body, {})
        encryption = {name: self.started[name] for name in ["x-amz-server-side-encryption"] if q.command == "PUT" and self.started[name]}
        return status, text, {**dict(*headers), **encryption}


class MockGoogle(MockS3):
    """As the reference of Google's XML API says, a part has only a number and an ETag, and no x-amz-checksum comes back."""

    def multipart(self, q, key, query, body, echo):
        if q.command == "POST" and "uploadId" in query:
            if any(e.tag.rpartition("}")[2] not in ("PartNumber", "ETag") for part in ElementTree.fromstring(q.body) for e in part):
                return error(400, "MalformedCompleteMultipartUploadRequest")
        status, text, *headers = super().multipart(q, key, query, body, echo)
        return status, re.sub("<ChecksumCRC32C>.*</ChecksumCRC32C>", "", text), {n: v for n, v in dict(*headers).items() if n == "ETag"}
