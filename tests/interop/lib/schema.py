"""schema.py: a client for any request. It encodes dicts, and decodes responses, with the files in protocol/schema.

A field that is left out gets its default. A tagged field is sent only if it differs from its default, and returned only
if it was received. The key "_tags" of a struct holds the tags that its schema lacks, as (number, bytes) pairs.
"""
import collections
import functools
import re
import struct
from pathlib import Path

from raw import Conn

SCHEMAS = Path(__file__).resolve().parents[3] / "protocol/schema"
NUMBERS = {"int8": "b", "int16": "h", "int32": "i", "int64": "q", "uint16": "H", "uint32": "I", "float64": "d", "bool": "?"}
FIELD = re.compile(r"( +)(\w+) +([\w\[\]]+)(\?[\d+-]*)?(?: +([\d+-]+))?(?: +tag (\d+))?(?: += *(\S+))?")

# A field in one version of a message. tag is None for an untagged field; fields are those of a struct.
Field = collections.namedtuple("Field", "name kind nullable default tag fields")


def within(versions, version):
    low, _, high = versions.rstrip("+").partition("-")
    return int(low) <= version and (versions.endswith("+") or version <= int(high or low))


@functools.cache
def definitions(file, version):
    """The definitions in a file: (words of the first line, request fields, response fields) or (words, record fields)."""
    found = []
    for line in (SCHEMAS / f"{file}.kp").read_text().splitlines():
        if line.startswith(("api ", "record ")):
            found.append([line.split()])
        if line.startswith(("request", "response", "record ")):
            parents = [[]]
            found[-1].append(parents[0])
        elif m := FIELD.match(line):
            indent, name, kind, null, versions, tag, default = m.groups()
            parents[len(indent) // 2:] = [[]]
            if within(versions or "0+", version):
                nullable = bool(null) and within(null[1:] or "0+", version)
                parents[-2].append(Field(name, kind, nullable, default_of(kind, default), tag and int(tag), parents[-1]))
    return found


def is_flexible(words, version):
    versions = words[words.index("flexible") + 1]
    return versions != "none" and within(versions, version)


@functools.cache
def load(api, version):
    """(key, whether flexible, request fields, response fields)"""
    words, request, response = definitions(api, version)[0]
    return int(words[1]), is_flexible(words, version), request, response


def unsigned_varint(n):
    out = bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    return bytes(out) + bytes([n])


def put_length(n, form, flexible):
    return unsigned_varint(n + 1) if flexible else struct.pack(">" + form, n)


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
    return {"uuid": bytes(16), "struct": {}, "string": "", "bytes": b"", "records": b""}.get(kind, [])


def put_struct(fields, value, flexible):
    assert set(value) <= {f.name for f in fields} | {"_tags"}, f"unknown fields in {list(value)}"
    parts, tags = [], list(value.get("_tags", []))
    for name, kind, nullable, default, tag, inner in fields:
        if tag is None:
            parts.append(put(kind, nullable, inner, value.get(name, default), flexible))
        elif value.get(name, default) != default:
            tags.append((tag, put(kind, nullable, inner, value[name], flexible)))
    if flexible:
        parts.append(unsigned_varint(len(tags)))
        parts += (unsigned_varint(tag) + unsigned_varint(len(data)) + data for tag, data in sorted(tags))
    return b"".join(parts)


def put(kind, nullable, fields, value, flexible):
    if kind in NUMBERS:
        return struct.pack(">" + NUMBERS[kind], value)
    if kind == "uuid":
        return value
    if kind == "struct":
        return b"\xff" if value is None else b"\1" * nullable + put_struct(fields, value, flexible)
    form = "h" if kind == "string" else "i"
    if value is None:
        return put_length(-1, form, flexible)
    if kind.startswith("[]"):
        return put_length(len(value), form, flexible) + b"".join(put(kind[2:] or "struct", False, fields, x, flexible) for x in value)
    value = value.encode() if isinstance(value, str) else value
    return put_length(len(value), form, flexible) + value


def take_struct(c, fields, flexible):
    value = {name: take(c, kind, nullable, inner, flexible) for name, kind, nullable, _, tag, inner in fields if tag is None}
    for _ in range(take_length(c, "", True) + 1 if flexible else 0):
        tag, size = take_length(c, "", True) + 1, take_length(c, "", True) + 1
        end = c.at + size
        if field := next((f for f in fields if f.tag == tag), None):
            value[field.name] = take(c, field.kind, field.nullable, field.fields, flexible)
        else:
            value.setdefault("_tags", []).append((tag, c.bytes(size)))
        if c.at != end:
            raise struct.error(f"tag {tag} does not have its stated size of {size} bytes")
    return value


def take(c, kind, nullable, fields, flexible):
    if kind in NUMBERS:
        return c.take(NUMBERS[kind])
    if kind == "uuid":
        return c.bytes(16)
    if kind == "struct":
        return None if nullable and c.take("b") < 0 else take_struct(c, fields, flexible)
    n = take_length(c, "h" if kind == "string" else "i", flexible)
    if n < 0:
        return None
    if kind.startswith("[]"):
        return [take(c, kind[2:] or "struct", False, fields, flexible) for _ in range(n)]
    return c.bytes(n).decode(errors="backslashreplace") if kind == "string" else c.bytes(n)


def errors(response):
    """The set of all error codes in a response, without 0. A created topic whose configs are withheld is no error."""
    if isinstance(response, list):
        return set().union(*map(errors, response))
    if not isinstance(response, dict):
        return set()
    return set().union(*({v} - {0} if k.endswith("error_code") else errors(v)
                         for k, v in response.items() if k != "topic_config_error_code"))


def encode(api, version, /, **request):
    """The arguments of Conn.call."""
    key, flexible, fields, _ = load(api, version)
    return key, version, b"\0" * flexible + put_struct(fields, request, flexible)


def decode(api, version, cursor):
    _, flexible, _, fields = load(api, version)
    take_struct(cursor, [], flexible)  # the tagged fields of the header
    return take_struct(cursor, fields, flexible)


def supported(api, version, /, **request):
    """The request without the fields that this version lacks."""
    def keep(fields, value):
        if isinstance(value, list):
            return [keep(fields, item) for item in value]
        return {f.name: keep(f.fields, value[f.name]) for f in fields if f.name in value} if isinstance(value, dict) else value
    return keep(load(api, version)[2], request)


def ask(conn, api, version, /, **request):
    """Sends a request on any Conn, and returns the response."""
    return decode(api, version, conn.call(*encode(api, version, **request)))


class Client(Conn):
    client_id = "schema"

    def ask(self, api, version, /, **request):
        self.send(*encode(api, version, **request), self.client_id)
        return decode(api, version, self.answer()[1])
