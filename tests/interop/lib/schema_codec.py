"""schema_codec.py: encodes dicts, and decodes responses, with the files in protocol/schema.

A field that is left out gets its default. A tagged field is sent only if it differs from its default, and returned only
if it was received. The key "_tags" of a struct holds the tags that its schema lacks, as (number, bytes) pairs.
"""
import collections
import functools
import re
import struct
from pathlib import Path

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
    return b"".join(put([], "struct", False, fields, value, flexible))


def put_fields(parts, fields, value, flexible):
    assert set(value) <= {f.name for f in fields} | {"_tags"}, f"unknown fields in {list(value)}"
    tags = list(value.get("_tags", []))
    for name, kind, nullable, default, tag, inner in fields:
        if tag is None:
            put(parts, kind, nullable, inner, value.get(name, default), flexible)
        elif value.get(name, default) != default:
            tags.append((tag, b"".join(put([], kind, nullable, inner, value[name], flexible))))
    if flexible:
        parts.append(unsigned_varint(len(tags)))
        parts += (unsigned_varint(tag) + unsigned_varint(len(data)) + data for tag, data in sorted(tags))


def put(parts, kind, nullable, fields, value, flexible):
    """Appends to the list parts, and returns it. Joining only at the end copies large records once."""
    form = "h" if kind == "string" else "i"
    if kind in NUMBERS:
        parts.append(struct.pack(">" + NUMBERS[kind], value))
    elif kind == "uuid":
        parts.append(value)
    elif value is None:
        parts.append(b"\xff" if kind == "struct" else put_length(-1, form, flexible))
    elif kind == "struct":
        parts.append(b"\1" * nullable)
        put_fields(parts, fields, value, flexible)
    elif kind.startswith("[]"):
        parts.append(put_length(len(value), form, flexible))
        for item in value:
            put(parts, kind[2:] or "struct", False, fields, item, flexible)
    else:
        value = value.encode() if isinstance(value, str) else value
        parts += put_length(len(value), form, flexible), value
    return parts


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


def encode(api, version, /, **request):
    """The arguments of Conn.call."""
    key, flexible, fields, _ = load(api, version)
    return key, version, b"\0" * flexible + put_struct(fields, request, flexible)


def decode(api, version, cursor):
    _, flexible, _, fields = load(api, version)
    take_struct(cursor, [], flexible)  # the tagged fields of the header
    return take_struct(cursor, fields, flexible)
