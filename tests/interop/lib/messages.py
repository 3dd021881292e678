"""messages.py: Kafka's APIs and metadata records, for the suites that compare rookery with Kafka. schema.py is the codec.

Names are in upper camel case, as in Kafka (TopicId), and a UUID is a string of 32 hex digits. Fields that a version lacks
are ignored, so one body serves every version of an API. rookery's own APIs and tagged fields are left out.
"""
import functools
import struct

import raw
import schema

FIRST_OWN_KEY = 1000
FIRST_OWN_TAG = 32


def camel_case(name):
    return "".join(word.capitalize() for word in name.split("_"))


def kafka_fields(fields):
    """Renames the fields. Records that are left out are null, as in Kafka."""
    return [f._replace(name=camel_case(f.name), default=None if f.kind == "records" else f.default, fields=kafka_fields(f.fields))
            for f in fields if (f.tag or 0) < FIRST_OWN_TAG]


def convert(kind, fields, value, leaf):
    """Copies a value without the fields that the schema lacks, and applies leaf(kind, value) to each scalar."""
    if value is None:
        return None
    if kind.startswith("[]"):
        return [convert(kind[2:] or "struct", fields, item, leaf) for item in value]
    if kind != "struct":
        return leaf(kind, value)
    out = {f.name: convert(f.kind, f.fields, value[f.name], leaf) for f in fields if f.name in value}
    if "_tags" in value:
        out["_tags"] = value["_tags"]
    return out


def to_codec(kind, value):
    return bytes.fromhex(value) if kind == "uuid" else value


def from_codec(kind, value):
    return value.hex() if kind == "uuid" else value


class Message:
    """A request, a response or a record. locate(version) returns its fields from schema.py."""

    def __init__(self, words, locate):
        self.flexible = functools.partial(schema.is_flexible, words)
        self.fields = functools.cache(lambda version: kafka_fields(locate(version)))

    def encode(self, value, version):
        fields = self.fields(version)
        return schema.put_struct(fields, convert("struct", fields, value, to_codec), self.flexible(version))

    def decode(self, data, version):
        """Returns the value and the number of bytes after it. Raises struct.error if the data is malformed."""
        cursor, fields = raw.Cursor(data), self.fields(version)
        value = schema.take_struct(cursor, fields, self.flexible(version))
        if cursor.at > len(data):
            raise struct.error(f"the message needs {cursor.at} bytes, but has {len(data)}")
        return convert("struct", fields, value, from_codec), len(data) - cursor.at


def header(key, version, correlation_id, client_id, flexible):
    return struct.pack(">hhi", key, version, correlation_id) + raw.string(client_id) + b"\0" * flexible


class Api:
    def __init__(self, words):
        _, key, file, versions, *_ = words
        low, _, high = versions.partition("-")
        self.key, self.name = int(key), camel_case(file)
        self.versions = range(int(low), int(high or low) + 1)
        self.stable_versions = [v for v in self.versions if not ("unstable" in words and schema.within(words[-1], v))]
        self.request = Message(words, lambda version: schema.load(file, version)[2])
        self.response = Message(words, lambda version: schema.load(file, version)[3])

    def encode(self, body, version, correlation_id, client_id):
        """A request with its header, but without the size."""
        flexible = self.request.flexible(version)
        return header(self.key, version, correlation_id, client_id, flexible) + self.request.encode(body, version)

    def decode(self, frame, version):
        """The body of a response, which must fill the frame."""
        tagged_header = self.response.flexible(version) and self.key != raw.API_VERSIONS
        value, left = self.response.decode(frame[4 + tagged_header:], version)
        assert left == 0, f"{left} bytes after the response to {self.name} v{version}"
        return value


def load_apis():
    first_lines = [words for path in schema.SCHEMAS.glob("*.kp") for words, *_ in schema.definitions(path.stem, 0)]
    return {int(words[1]): Api(words) for words in first_lines if words[0] == "api" and int(words[1]) < FIRST_OWN_KEY}


def load_metadata_records():
    def record(index, words):
        message = Message(words, lambda version: schema.definitions("metadata_records", version)[index][1])
        return camel_case(words[1].removesuffix("_record")), message
    return {int(words[-1]): record(i, words) for i, (words, _) in enumerate(schema.definitions("metadata_records", 0))}


BY_KEY = load_apis()
BY_NAME = {api.name: api for api in BY_KEY.values()}
METADATA_RECORDS = load_metadata_records()  # {id: (name, Message)}
