"""HTTP servers on loopback that respond as a test tells them: a plain one, and an S3 that checks signatures."""
import calendar
import re
import threading
import time
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, unquote

from minio import ACCESS_KEY, BUCKET, SECRET_KEY, authorization


def error(status, code, message=""):
    return status, f'<?xml version="1.0"?>\n <Error><Code>{code}</Code><Message>{message}</Message></Error>'


def page(keys, token=""):
    items = "".join(f"<Contents><Key>{k}</Key><LastModified>2026-01-01T00:00:00Z</LastModified><Size>1</Size></Contents>" for k in keys)
    return 200, (f"<ListBucketResult><IsTruncated>{str(bool(token)).lower()}</IsTruncated>{items}"
                 f"<NextContinuationToken>{token}</NextContinuationToken></ListBucketResult>")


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
    """The responses in `script` come first, then fault(request) unless that is None, then the right one."""

    def __init__(self, tls=None):
        super().__init__(self.s3, tls)
        self.objects, self.script, self.fault, self.keys = {}, [], lambda _: None, {ACCESS_KEY: (SECRET_KEY, None)}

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
        if query:
            return page(k for k in sorted(self.objects) if k.startswith(parse_qs(query, True)["prefix"][0]))
        if q.command == "PUT":
            self.objects[key] = q.body
            return 200, "", {"ETag": "1"}
        if q.command == "DELETE":
            self.objects.pop(key, None)
            return 204, ""
        if key not in self.objects:
            return error(404, "NoSuchKey")
        first, last = map(int, re.findall(r"\d+", q.headers["range"]))
        if not (part := self.objects[key][first:last + 1]):
            return error(416, "InvalidRange")
        return 206, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(self.objects[key])}"}
