"""Record batches with keys and headers, valid or invalid, and descriptions of batches that can be compared."""
import gzip
import struct

from raw import crc32c, varint
from schema import unsigned_varint

CONTROL = 0x20


def sized(data):
    return varint(-1) if data is None else varint(len(data)) + data


def records_bytes(records):
    """Encodes (key, value, [(header key, header value)]) tuples. Offsets and timestamps rise by one for each record."""
    return b"".join(sized(b"\0" + varint(i) + varint(i) + sized(key) + sized(value)
                          + varint(len(headers)) + b"".join(sized(k) + sized(v) for k, v in headers))
                    for i, (key, value, headers) in enumerate(records))


def batch(records, base_offset=0, ts=1700000000000, attributes=0, pid=-1, epoch=-1, seq=-1, magic=2, leader_epoch=-1,
          bad_crc=False, payload=None, count=None, last_delta=None, size_delta=0):
    """One batch. payload replaces the encoded records, for example with compressed ones."""
    count = len(records) if count is None else count
    payload = records_bytes(records) if payload is None else payload
    last_delta = count - 1 if last_delta is None else last_delta
    body = struct.pack(">hiqqqhii", attributes, last_delta, ts, ts + max(last_delta, 0), pid, epoch, seq, count) + payload
    return struct.pack(">qiibI", base_offset, len(body) + 9 + size_delta, leader_epoch, magic, crc32c(body) ^ bad_crc) + body


def describe_batches(data):
    """The header fields and the payload of each batch. The leader epoch is left out."""
    out, at = [], 0
    while data and at + 12 <= len(data):
        base, size = struct.unpack_from(">qi", data, at)
        body = data[at + 12:at + 12 + size]
        if len(body) < size or size < 49:
            out.append({"partial": True})
            break
        _, magic, crc, attributes, last, ts, max_ts, pid, epoch, seq, count = struct.unpack_from(">ibIhiqqqhii", body)
        payload = body[49:].hex()
        out.append({"base": base, "magic": magic, "crcok": crc32c(body[9:]) == crc, "attr": attributes, "last": last,
                    "ts": ts, "maxts": max_ts, "_pid": pid, "epoch": epoch, "seq": seq, "n": count,
                    "payload": "control:" + payload[:16] if attributes & CONTROL else payload})
        at += 12 + size
    return out


def gzipped(data):
    return gzip.compress(data, mtime=0)


# The following store up to 255 bytes without compressing them, so they need no library.

def snappy(data):
    """One literal in one block of the xerial framing."""
    block = unsigned_varint(len(data)) + bytes([60 << 2, len(data) - 1]) + data
    return b"\x82SNAPPY\0" + struct.pack(">iii", 1, 1, len(block)) + block


def lz4_raw(data):
    """One stored block. 0x82 is the checksum of the frame descriptor 0x60 0x40."""
    return b"\x04\x22\x4d\x18\x60\x40\x82" + struct.pack("<I", len(data) | 0x80000000) + data + b"\0\0\0\0"


def zstd_raw(data):
    """One raw block in one frame."""
    return b"\x28\xb5\x2f\xfd\x20" + bytes([len(data)]) + struct.pack("<I", len(data) << 3 | 1)[:3] + data
