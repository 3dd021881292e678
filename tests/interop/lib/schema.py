"""schema.py: a client for any request. It encodes dicts, and decodes responses, with the files in protocol/schema.

A field that is left out gets its default. Tagged fields are neither sent nor returned.
"""
import functools
import re
import struct
from pathlib import Path

from raw import Conn

SCHEMAS = Path(__file__).resolve().parents[3] / "protocol/schema"
NUMBERS = {"int8": "b", "int16": "h", "int32": "i", "int64": "q", "uint16": "H", "uint32": "I", "float64": "d", "bool": "?"}
FIELD = re.compile(r"( +)(\w+) +([\w\[\]]+)(\?[\d+-]*)?(?: +([\d+-]+))?( +tag \d+)?(?: += *(\S+))?")


def within(versions, version):
    low, _, high = versions.rstrip("+").partition("-")
    return int(low) <= version and (versions.endswith("+") or version <= int(high or low))


@functools.cache
def load(api, version):
    """(key, whether flexible, request fields, response fields); a field is (name, type, nullable, default, fields)."""
    messages = []
    for line in (SCHEMAS / f"{api}.kp").read_text().splitlines():
        if line.startswith("api "):
            _, key, _, _, _, flexible, *_ = line.split()
        elif line.strip() in ("request", "response"):
            messages.append([])
            parents = [messages[-1]]
        elif m := FIELD.match(line):
            indent, name, kind, null, versions, tag, default = m.groups()
            parents[len(indent) // 2:] = [[]]
            if not tag and within(versions or "0+", version):
                parents[-2].append((name, kind, bool(null) and within(null[1:] or "0+", version), default, parents[-1]))
    return int(key), flexible != "none" and within(flexible, version), *messages


def put_length(n, form, flexible):
    if not flexible:
        return struct.pack(">" + form, n)
    n, out = n + 1, bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    return bytes(out) + bytes([n])


def take_length(c, form, flexible):
    if not flexible:
        return c.take(form)
    n = shift = 0
    while (byte := c.take("B")) > 127:
        n, shift = n | (byte & 127) << shift, shift + 7
    return (n | byte << shift) - 1


def default_of(kind, default):
    if default == "null":
        return None
    if kind in NUMBERS:
        return default == "true" if kind == "bool" else int(default or "0", 0)
    return {"uuid": bytes(16), "struct": {}}.get(kind, "")


def put(kind, nullable, fields, value, flexible):
    if kind in NUMBERS:
        return struct.pack(">" + NUMBERS[kind], value)
    if kind == "uuid":
        return value
    if kind == "struct":
        if value is None:
            return b"\xff"
        assert set(value) <= {f[0] for f in fields}, f"unknown fields in {list(value)}"
        parts = (put(k, null, inner, value[name] if name in value else default_of(k, default), flexible)
                 for name, k, null, default, inner in fields)
        return b"\1" * nullable + b"".join(parts) + b"\0" * flexible
    form = "h" if kind == "string" else "i"
    if value is None:
        return put_length(-1, form, flexible)
    if kind.startswith("[]"):
        return put_length(len(value), form, flexible) + b"".join(put(kind[2:] or "struct", False, fields, x, flexible) for x in value)
    value = value.encode() if isinstance(value, str) else value
    return put_length(len(value), form, flexible) + value


def skip_tags(c, flexible):
    for _ in range(take_length(c, "", True) + 1 if flexible else 0):
        take_length(c, "", True)
        c.bytes(take_length(c, "", True) + 1)


def take(c, kind, nullable, fields, flexible):
    if kind in NUMBERS:
        return c.take(NUMBERS[kind])
    if kind == "uuid":
        return c.bytes(16)
    if kind == "struct":
        if nullable and c.take("b") < 0:
            return None
        value = {name: take(c, k, null, inner, flexible) for name, k, null, _, inner in fields}
        skip_tags(c, flexible)
        return value
    n = take_length(c, "h" if kind == "string" else "i", flexible)
    if n < 0:
        return None
    if kind.startswith("[]"):
        return [take(c, kind[2:] or "struct", False, fields, flexible) for _ in range(n)]
    return c.bytes(n).decode() if kind == "string" else c.bytes(n)


def errors(response):
    """The set of all error codes in a response, without 0."""
    if isinstance(response, list):
        return set().union(*map(errors, response))
    if not isinstance(response, dict):
        return set()
    return set().union(*({v} - {0} if k.endswith("error_code") else errors(v) for k, v in response.items()))


def encode(api, version, /, **request):
    """The arguments of Conn.call."""
    key, flexible, fields, _ = load(api, version)
    return key, version, b"\0" * flexible + put("struct", False, fields, request, flexible)


def decode(api, version, cursor):
    _, flexible, _, fields = load(api, version)
    skip_tags(cursor, flexible)
    return take(cursor, "struct", False, fields, flexible)


class Client(Conn):
    client_id = "schema"

    def ask(self, api, version, /, **request):
        self.send(*encode(api, version, **request), self.client_id)
        return decode(api, version, self.answer()[1])
