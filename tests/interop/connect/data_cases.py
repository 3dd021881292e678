"""data_cases.py: the inputs for converters and transformations that test_differences.py gives to both workers.

Schemaless objects mostly have the members a, b, c and so on, because Java's HashMap keeps these in order."""
import json
import struct

from connect_lib import BYTES, JSON, STRING

LOGICAL = "org.apache.kafka.connect.data."
PLAIN_JSON = {"": JSON, "schemas.enable": "false"}


def number(name):
    return {"": f"org.apache.kafka.connect.converters.{name}Converter"}


def schema(kind, **details):
    return {"type": kind, **details}


def fields(details=None, **members):
    return schema("struct", fields=[{**(schema(s) if isinstance(s, str) else s), "field": name} for name, s in members.items()],
                  **details or {})


def typed(s, payload):
    return json.dumps({"schema": schema(s) if isinstance(s, str) else s, "payload": payload}).encode()


def schemaless(payload):
    return typed(None, payload)


DECIMAL = schema("bytes", name=LOGICAL + "Decimal", version=1, parameters={"scale": "2"})
DATE, TIME, TIMESTAMP = (schema(kind, name=LOGICAL + name, version=1)
                         for kind, name in [("int32", "Date"), ("int32", "Time"), ("int64", "Timestamp")])
OPTIONAL = schema("int32", optional=True)
DEFAULTED = schema("int32", optional=True, default=7)
MOMENT = 1709161323456

# --- what sinks read

ENVELOPES = {
    "tombstone": None, "empty": b"", "no envelope": b'{"a":1}', "a third member": b'{"schema":null,"payload":1,"a":2}',
    "no payload": b'{"schema":null}', "null": b"null", "null in both": schemaless(None), "no schema": schemaless({"a": [1, 2.5]}),
    "payload first": b'{"payload":1,"schema":{"type":"int8"}}', "unknown type": typed("int128", 1), "no type": typed({}, 1),
    "int8": typed("int8", -128), "int16": typed("int16", 32767), "int32": typed("int32", -2**31),
    "int64": typed("int64", 2**63 - 1), "int8 300": typed("int8", 300), "int32 text": typed("int32", "12"),
    "int32 7.0": typed("int32", 7.0), "int32 7.5": typed("int32", 7.5), "float": typed("float", 0.1),
    "float large": typed("float", 1e10), "double": typed("double", 1e-4), "double whole": typed("double", 100),
    "double NaN": typed("double", "NaN"), "boolean": typed("boolean", True), "boolean 1": typed("boolean", 1),
    "string": typed("string", 'é😀"\\\t'), "string 1": typed("string", 1), "bytes": typed("bytes", "AQI="),
    "bytes not base64": typed("bytes", "!"), "required null": typed("int32", None), "optional null": typed(OPTIONAL, None),
    "default": typed(DEFAULTED, None), "required default": typed(schema("string", default="d"), None),
    "decimal": typed(DECIMAL, "z8c="), "decimal number": typed(DECIMAL, 12.5), "decimal integer": typed(DECIMAL, 12),
    "decimal small": typed({**DECIMAL, "parameters": {"scale": "10"}}, "AQ=="),
    "decimal negative scale": typed({**DECIMAL, "parameters": {"scale": "-3"}}, "DA=="),
    "decimal no scale": typed({**DECIMAL, "parameters": {}}, "AQ=="), "decimal empty": typed(DECIMAL, ""),
    "date": typed(DATE, 19782), "date negative": typed(DATE, -1), "date 1500": typed(DATE, -171664), "time": typed(TIME, 3723004),
    "time too large": typed(TIME, 86400001), "timestamp": typed(TIMESTAMP, MOMENT), "timestamp text": typed(TIMESTAMP, "1"),
    "array": typed(schema("array", items=OPTIONAL), [1, None]), "array null item": typed(schema("array", items=schema("int8")), [None]),
    "array no items": typed("array", []), "map": typed(schema("map", keys=schema("string"), values=OPTIONAL), {"a": 1, "b": None}),
    "map of pairs": typed(schema("map", keys=schema("int8"), values=schema("string")), [[1, "x"], [2, "y"]]),
    "map short pair": typed(schema("map", keys=schema("int8"), values=schema("string")), [[1]]),
    "map object for pairs": typed(schema("map", keys=schema("int8"), values=schema("string")), {"1": "x"}),
    "struct": typed(fields(a="int8", b=OPTIONAL, c=DEFAULTED, d=fields(e="string")), {"d": {"e": "x"}, "a": 1, "z": 2}),
    "struct missing field": typed(fields(a="int8"), {}), "struct empty": typed(fields(), {}),
    "struct array": typed(fields(a="int8"), [1]), "struct no fields": typed("struct", {}),
    "struct repeated member": b'{"schema":{"type":"struct","fields":[{"type":"int8","field":"a"}]},"payload":{"a":1,"a":2}}',
    "struct repeated field": typed(schema("struct", fields=[schema("int8", field="a")] * 2), {"a": 1}),
    "struct default": typed(fields({"optional": True, "default": {"a": 1}}, a="int8"), None),
}
DOCUMENTS = {text: text.encode() for text in [
    "", " ", "null", "true", "1", "-0", "-0.0", "1.0", "1e2", "1E400", "12345678.9", "0.001", "0.0001", "4.9e-324", "01", "+1",
    "9223372036854775807", "18446744073709551617", "NaN", '"x"', '"\\u00e9\\ud83d\\ude00\\/"', '"\\x"', "'x'", "[]", "{}", "[1,]",
    '[1,null,"x",[2.5]]', '{"a":1,"b":{"c":null}}', '{"b":1,"a":2}', '{"a":1,"a":2}', '{"a":', "1 x", '{"a":1}{"b":2}', "/**/1",
    '{"schema":null,"payload":1}']} | {"tombstone": None, "byte order mark": b"\xef\xbb\xbf1", "not UTF-8": b'"\xff"'}


def numbers(code, *values):
    return {str(v): struct.pack(">" + code, v) for v in values} | {"tombstone": None, "empty": b"", "three bytes": b"abc"}


# Name: the converter's config and the inputs.
SINK_CONVERTERS = {
    "json": ({"": JSON}, ENVELOPES),
    "json-nulls": ({"": JSON, "replace.null.with.default": "false"},
                   {name: ENVELOPES[name] for name in ["default", "required default", "struct", "struct default"]}),
    "json-plain": (PLAIN_JSON, DOCUMENTS),
    "json-content": ({"": JSON, "schema.content": json.dumps(fields(a="int8", b=DEFAULTED))},
                     {"struct": b'{"a":1,"b":2}', "default": b'{"a":1}', "missing": b"{}", "tombstone": None, "null": b"null"}),
    "string": ({"": STRING}, {"tombstone": None, "empty": b"", "text": "é😀".encode(), "not UTF-8": b"a\xffb"}),
    "bytes": ({"": BYTES}, {"bytes": b"\1\2"}),
    "boolean": (number("Boolean"), {"0": b"\0", "1": b"\1", "2": b"\2", "empty": b"", "two bytes": b"\1\1"}),
    "short": (number("Short"), numbers("h", -2, 32767)),
    "integer": (number("Integer"), numbers("i", -2, 2**31 - 1)),
    "long": (number("Long"), numbers("q", -2, 2**63 - 1)),
    "float": (number("Float"), numbers("f", 0.1, -0.0, 1e7, 3.4e38, float("nan"), float("-inf"))),
    "double": (number("Double"), numbers("d", 0.1, 9999999.0, 1e-3, 1.5e300, float("inf"))),
}

ROW = fields(a="int32", b="string", c=DEFAULTED, d=fields({"optional": True}, e="double", f=OPTIONAL))
# Every transformation in SINK_CHAINS gets these, unless it names its own inputs.
RECORDS = {
    "struct": typed(ROW, {"a": 300, "b": "12", "c": 1, "d": {"e": 2.5, "f": 3}}),
    "struct with nulls": typed(ROW, {"a": 0, "b": "x"}),
    "null struct": typed({**ROW, "optional": True}, None),
    "map": schemaless({"a": 300, "b": "12", "c": 1, "d": {"e": 2.5, "f": 3}}),
    "map with nulls": schemaless({"a": None, "b": "x", "d": None}),
    "string": typed("string", "12"), "schemaless number": schemaless(1.5), "tombstone": None,
}
SCALARS = {name: ENVELOPES[name] for name in ["int8", "int64", "float large", "double", "boolean", "bytes", "decimal", "date",
                                              "time", "timestamp", "optional null", "default", "array"]} | {
    repr(v): schemaless(v) for v in ["12", " 12", "+1.50", "1e3", "300", "TRUE", "x", "", -1e30, 0.5, 0, [1]]}
IN_FIELD = {name: typed(fields(a=s), {"a": v}) for name, (s, v) in {
    "int8": ("int8", 1), "float": ("float", 1.5), "boolean": ("boolean", True), "string": ("string", "x"), "bytes": ("bytes", "AQI="),
    "decimal": (DECIMAL, "z8c="), "date": (DATE, 19782), "time": (TIME, 3723004), "timestamp": (TIMESTAMP, MOMENT),
    "array": (schema("array", items=OPTIONAL), [1]), "map": (schema("map", keys=schema("string"), values=OPTIONAL), {"a": 1}),
    "struct": (fields(b="int8"), {"b": 1})}.items()}
MOMENTS = {name: ENVELOPES[name] for name in ["date", "time", "timestamp", "int32", "optional null", "tombstone"]} | {
    "int64": typed("int64", MOMENT), "negative": schemaless(-1500), "text": typed("string", "2024-02-28 23:02:03.456"),
    "overflowing text": schemaless("2023-14-31 25:61:61.1 and more"), "bad text": schemaless("2024"), "float": schemaless(1.5)}
MOMENT_FIELDS = {
    "struct": typed(fields(a="int64", b=DEFAULTED), {"a": MOMENT}), "map": schemaless({"a": MOMENT, "b": 1}),
    "default": typed(fields(a=schema("int64", optional=True, default=5)), {}), "struct without it": typed(fields(b="int8"), {"b": 1}),
    "map without it": schemaless({"b": 1}), "null struct": RECORDS["null struct"], "tombstone": None}
FORMAT = "format=yyyy-MM-dd HH:mm:ss.SSS"
NULLS = "replace.null.with.default=false"

# A chain is "CLASS;KEY=VALUE;... | CLASS;...". The key "if" or "unless" has a predicate's "CLASS:KEY=VALUE".
SINK_CHAINS = [(chain, RECORDS) for chain in [
    "Cast$Value;spec=a:int8,b:float32,c:string", "Cast$Value;spec=d:string", "Cast$Value;spec=g:int8", "Cast$Value;spec=int16",
    "ExtractField$Value;field=c", "ExtractField$Value;field=g", "ExtractField$Value;field=d.e",
    "ExtractField$Value;field=d.e;field.syntax.version=V2", "ExtractField$Value;field=`d`.`f`;field.syntax.version=V2",
    "ExtractField$Value;field=a.e;field.syntax.version=V2", "Flatten$Value", "Flatten$Value;delimiter=_", "HoistField$Value;field=h",
    "InsertField$Value;partition.field=g;offset.field=h!;timestamp.field=i?;static.field=j;static.value=v",
    "InsertField$Value;static.field=a;static.value=v", "MaskField$Value;fields=a,b,c", "MaskField$Value;fields=a,b;replacement=5",
    "MaskField$Value;fields=a;replacement=x", "MaskField$Value;fields=d,g", "ReplaceField$Value;exclude=a,g",
    "ReplaceField$Value;include=a,b,d;exclude=b;renames=d:e", "ReplaceField$Value;renames=a:b",
    "SetSchemaMetadata$Value;schema.name=n;schema.version=2", "ValueToKey;fields=a,c", "ValueToKey;fields=g",
    "HeaderFrom$Value;fields=a,c;headers=x,y;operation=move", "HeaderFrom$Value;fields=g;headers=x;operation=copy",
    "RegexRouter;regex=(.)(?<rest>.*);replacement=${rest}-$1 | InsertField$Value;topic.field=g",
    "TimestampRouter | InsertField$Value;topic.field=g", "Filter;if=RecordIsTombstone", "Filter;unless=RecordIsTombstone",
    "HoistField$Key;field=k | Flatten$Key | MaskField$Key;fields=k", "ExtractField$Key;field=k"]
] + [(chain, {"string": RECORDS["string"]}) for chain in [
    "Filter;if=TopicNameMatches:pattern=chains.*", "Filter;if=TopicNameMatches:pattern=chain", "Filter;if=HasHeaderKey:name=x",
    "InsertHeader;header=x;value.literal=1 | Filter;if=HasHeaderKey:name=x",
    "InsertHeader;header=x;value.literal=1 | DropHeaders;headers=y,x | Filter;if=HasHeaderKey:name=x"]
] + [(f"Cast$Value;spec={kind}", SCALARS) for kind in ["int8", "int32", "int64", "float64", "boolean", "string"]
# Before release 19, Java prints this timestamp as a float with a needless digit.
] + [("Cast$Value;spec=float32", {name: value for name, value in SCALARS.items() if name != "timestamp"})
] + [(chain, IN_FIELD) for chain in [
    "Cast$Value;spec=a:string", "Cast$Value;spec=a:int64", "MaskField$Value;fields=a", "MaskField$Value;fields=a;replacement=2.5",
    "Flatten$Value;delimiter=/"]
] + [("TimestampConverter$Value;target.type=" + rest, MOMENTS) for rest in [
    "string;" + FORMAT, "string;format=G yy M MMM MMMM d D E EEEE u a h k K z Z XXX 'T''' S", "unix;" + FORMAT, "Date;" + FORMAT,
    "Time;" + FORMAT, "Timestamp", "unix;unix.precision=seconds", "Timestamp;unix.precision=microseconds"]
] + [("TimestampConverter$Value;field=a;target.type=" + rest, MOMENT_FIELDS) for rest in ["string;" + FORMAT, "Date"]]
# These run behind a converter that leaves nulls in place.
SINK_NULL_CHAINS = [(chain + rest, {"struct": RECORDS["struct with nulls"]}) for rest in ["", ";" + NULLS] for chain in [
    "Cast$Value;spec=c:string", "ExtractField$Value;field=c", "InsertField$Value;static.field=g;static.value=v",
    "MaskField$Value;fields=c", "ReplaceField$Value;exclude=a", "SetSchemaMetadata$Value;schema.name=n",
    "HeaderFrom$Value;fields=a;headers=x;operation=move", "TimestampConverter$Value;field=g;target.type=unix"]]

# --- what sources write

HOIST = "HoistField$Value;field=a | "
KEY = HOIST + "InsertField$Value;static.field=b;static.value=5 | ValueToKey;fields=a,b | "
# A null with a schema: a file source's records have no partition.
WITH_NULL = HOIST + "InsertField$Value;partition.field=b | "
TEXTS = ["plain", "", 'é😀"\\/\t\1\x7f\u2028']
REALS = ["100", "0.0001", "0.001", "12345678", "-0", "1e-45", "0.30000000000000004", "NaN", "-Infinity"]
LITERALS = ["007", "1.50", "1e3", "-0", "300", "3000000000", "12345678901234567890", "0.1234567890123", "true", "TRUE", "null", "x y",
            " 1", '"x"', "[1, 2]", '[1,"x",null]', "[1,2.5]", "[]", "[x]", '{"a": 1}', "{1:2}", "{}", "[1", "2024-02-28",
            "23:02:03.456Z", "2024-02-28T23:02:03.456Z", "2024-02-28T00:00:00.000Z", "1 x", ".5", "+1"]

# Name: the config of the key and value converters, the chain, and the lines. A case that fails has only one line.
SOURCES = {
    "json": ({"": JSON}, "", TEXTS), "json-plain": (PLAIN_JSON, "", TEXTS), "string": ({"": STRING}, "", TEXTS),
    "json-double": (PLAIN_JSON, "Cast$Value;spec=float64", REALS), "json-float": ({"": JSON}, "Cast$Value;spec=float32", REALS),
    "string-struct": ({"": STRING}, WITH_NULL + "ValueToKey;fields=b,a", ["x"]), "bytes-string": ({"": BYTES}, "", ["x"]),
    "integer-string": (number("Integer"), "", ["1"]), "long-int32": (number("Long"), "Cast$Value;spec=int32", ["1"]),
    **{name.lower(): (number(name), "Cast$Value;spec=" + kind, lines) for name, kind, lines in [
        ("Short", "int16", ["-2"]), ("Integer", "int32", ["-2"]), ("Long", "int64", ["-2"]), ("Float", "float32", REALS),
        ("Double", "float64", REALS)]},
    "boolean": (number("Boolean"), "Cast$Value;spec=boolean | HoistField$Value;field=a | ValueToKey;fields=a | "
                "ExtractField$Key;field=a | ExtractField$Value;field=a", ["true", "x"]),
    "null": ({"": JSON}, WITH_NULL + "ExtractField$Value;field=b", ["x"]),
    "null-plain": (PLAIN_JSON, WITH_NULL + "ExtractField$Value;field=b", ["x"]),
    "null-string": ({"": STRING}, WITH_NULL + "ExtractField$Value;field=b", ["x"]),
    "literals": ({"": STRING}, " | ".join(f"InsertHeader;header=h{i};value.literal={v}" for i, v in enumerate(LITERALS)), ["x"]),
    **{name: ({"": JSON}, chain, ["1709161323456"]) for name, chain in {
        "insert": HOIST + "InsertField$Value;topic.field=b!;partition.field=c;static.field=e;static.value=v",
        "insert-required-null": HOIST + "InsertField$Value;partition.field=b!",
        "insert-offset": HOIST + "InsertField$Value;offset.field=b",
        "metadata": HOIST + "SetSchemaMetadata$Value;schema.name=n;schema.version=2 | Cast$Value;spec=a:int64 | "
                    "ReplaceField$Value;renames=a:b | HoistField$Value;field=c",
        "metadata-scalar": "SetSchemaMetadata$Value;schema.name=n | Cast$Value;spec=int64",
        "flatten": WITH_NULL + "HoistField$Value;field=c | SetSchemaMetadata$Value;schema.version=3 | Flatten$Value",
        "dates": KEY + "Cast$Value;spec=a:int64,b:int64 | TimestampConverter$Value;field=a;target.type=Date | "
                 "TimestampConverter$Value;field=b;target.type=Time | HeaderFrom$Value;fields=a,b;headers=x,y;operation=copy",
        "timestamp-cast": "Cast$Value;spec=int64 | TimestampConverter$Value;target.type=Timestamp | Cast$Value;spec=string",
        "timestamp-to-int64": "Cast$Value;spec=int64 | TimestampConverter$Value;target.type=Timestamp | Cast$Value;spec=int64",
        "key-fields": KEY + "Cast$Key;spec=a:int64 | TimestampConverter$Key;field=a;target.type=Timestamp | MaskField$Key;fields=b"
                      " | InsertField$Key;static.field=c;static.value=v | ReplaceField$Key;renames=c:d | HoistField$Key;field=e | "
                      "Flatten$Key | SetSchemaMetadata$Key;schema.name=n | HeaderFrom$Key;fields=e.a;headers=x;operation=move",
        "key-null": "HoistField$Key;field=a | InsertField$Key;static.field=b;static.value=v | Cast$Key;spec=b:string",
        "key-path": HOIST + "HoistField$Value;field=b | ValueToKey;fields=b.a;field.syntax.version=V2",
        "headers": WITH_NULL + "HoistField$Value;field=c | HeaderFrom$Value;fields=c;headers=x;operation=copy | Flatten$Value | "
                   "HeaderFrom$Value;fields=c.a,c.b;headers=y,z;operation=copy | DropHeaders;headers=y",
        "has-timestamp": "TimestampRouter;topic.format=${topic}",
    }.items()},
}
# The same, with the config of the header converter.
HEADER_SOURCES = {
    "header-json": ({"": JSON}, "InsertHeader;header=a;value.literal=1 | InsertHeader;header=b;value.literal=300.5 | "
                    "InsertHeader;header=c;value.literal=2024-02-28 | InsertHeader;header=d;value.literal=12345678901234567890", ["x"]),
    "header-json-array": ({"": JSON}, "InsertHeader;header=a;value.literal=[1,2]", ["x"]),
    "header-string": ({"": STRING}, "InsertHeader;header=a;value.literal=[1,2] | InsertHeader;header=b;value.literal=1.0", ["x"]),
}
