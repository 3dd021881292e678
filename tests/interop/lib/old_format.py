"""old_format.py: messages in the formats from before Kafka 0.11 (magic 0 and 1), for tests of directories that hold them."""
import gzip
import os
import struct
import zlib


def message(offset, magic, key, value, codec=0):
    body = struct.pack(">bb", magic, codec) + struct.pack(">q", 1500000000000) * magic
    for field in key, value:
        body += struct.pack(">i", -1) if field is None else struct.pack(">i", len(field)) + field
    return struct.pack(">qiI", offset, len(body) + 4, zlib.crc32(body)) + body


def message_set(base, count, magic, wrapped=False):
    """Messages "key N", "value N". wrapped: inside one gzip message, where magic 1 has relative offsets."""
    first = base if wrapped and magic == 1 else 0
    plain = b"".join(message(i - first, magic, b"key %d" % i, b"value %d" % i) for i in range(base, base + count))
    return message(base + count - 1, magic, None, gzip.compress(plain), 1) if wrapped else plain


def contents(folder):
    """{path: checksum} of every file below the folder."""
    found = {}
    for at, _, names in os.walk(folder):
        for name in names:
            with open(os.path.join(at, name), "rb") as f:
                found[f.name] = zlib.crc32(f.read())
    return found
