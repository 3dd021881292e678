"""avro_cases.py: pairs of a Connect schema and a value. avro_expected.txt has Java's bytes and schema text for each."""
from pathlib import Path

from data_cases import DATE, DECIMAL, DEFAULTED, MOMENT, OPTIONAL, TIME, TIMESTAMP, fields, schema

TEXT = 'é😀"\\\t\x01'
ROW = fields({"name": "a.b.Row", "optional": True}, id="int32")
CASES = [
    (schema("string"), TEXT),
    (schema("int64", optional=True), -2**63),
    (fields(a="int8", b="int16", c="int32", d="int64", e="float", f="double", g="boolean", h="bytes"),
     {"a": -128, "b": 32767, "c": -2**31, "d": 2**63 - 1, "e": 0.1, "f": -1e300, "g": True, "h": "AP8="}),
    (fields(a=DECIMAL, b=DECIMAL | {"parameters": {"scale": "0", "connect.decimal.precision": "5"}}, c=DATE, d=TIME, e=TIMESTAMP),
     {"a": "z8c=", "b": "AIA=", "c": -1, "d": 3723004, "e": MOMENT}),
    (fields(a=OPTIONAL, b=DEFAULTED, c=schema("string", default=TEXT), d=schema("float", default=0.1), e=schema("double", default=1e10),
            f=DECIMAL | {"default": "AMg="}, g=DATE | {"default": 3}, h=schema("boolean", default=False), i=schema("int16", default=0),
            j=schema("array", items=schema("int32"), default=[1, 2]), k=schema("int64", default=0)),
     {"a": None, "b": 1, "c": "", "d": 1.5, "e": 2.5, "f": "AA==", "g": 0, "h": True, "i": 1, "j": [], "k": 5}),
    (fields({"name": "a.b.Envelope", "version": 2, "doc": TEXT, "parameters": {"z": "1", "a": "2"}}, before=ROW, after=ROW,
            other=fields({"name": "c.Other"}, row=ROW, plain=fields({"name": "Plain"})), id=schema("string", name="x.Uuid", version=1)),
     {"before": None, "after": {"id": 1}, "other": {"row": {"id": 2}, "plain": {}}, "id": "u"}),
    (fields(a=fields(x="int32"), b=fields(y=fields(z="int32")), c=fields(x="int32"), d=fields({"optional": True}, x="int32")),
     {"a": {"x": 1}, "b": {"y": {"z": 2}}, "c": {"x": 3}, "d": None}),
    (fields(a=schema("array", items=OPTIONAL, optional=True), b=schema("map", keys=schema("string"), values=ROW),
            c=schema("map", keys=schema("int8"), values=OPTIONAL)), {"a": [1, None], "b": {"k": {"id": 1}}, "c": [[1, None], [2, 3]]}),
    (fields(u=fields({"name": "io.confluent.connect.avro.Union", "optional": True}, int=OPTIONAL, string=schema("string", optional=True))),
     {"u": {"int": None, "string": "s"}}),
    (None, {"a": [1, 2.5, None, True, "x"], "b": {}}),
]
EXPECTED = Path(__file__).with_name("avro_expected.txt")
