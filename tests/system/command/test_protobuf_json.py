"""Protobuf's JSON form, as moldau-schema reads and writes it. tests/interop/serializers compares with others."""
import base64
import json
import random
import struct

import pytest
from harness.schema_process import SCHEMA_ROW, Refused, SchemaProcess, define

IMPORTS = "".join(f'import "google/protobuf/{name}.proto"; '
                  for name in ("any", "timestamp", "duration", "field_mask", "struct", "wrappers"))
PROTO3 = 'syntax = "proto3"; ' + IMPORTS + """message M {
    enum E { ZERO = 0; ONE = 1; MINUS = -1; }
    string text = 2; int32 small = 1; uint64 large = 3; sint64 zigzag = 4; fixed32 fixed = 5; bool flag = 6;
    bytes raw = 7; double real = 8; E kind = 9; repeated sint32 packed = 10; repeated M parts = 11;
    map<int32, string> names = 12; optional int32 given_zero = 13; oneof choice { string left = 14; M right = 15; }
    google.protobuf.Timestamp time = 16; google.protobuf.Duration span = 17; google.protobuf.FieldMask mask = 18;
    google.protobuf.Value json = 19; google.protobuf.Int64Value wrapped = 20; google.protobuf.Any any = 21;
    google.protobuf.ListValue items = 22; }"""
PROTO2 = """syntax = "proto2"; message M { required int32 id = 1; optional string text = 2 [default = "x"];
    optional group Part = 3 { optional int32 x = 1; } optional E kind = 4; enum E { ZERO = 0; ONE = 1; }
    repeated int32 list = 5; map<int32, E> kinds = 6; extensions 100 to 200; }
    extend M { optional int32 more = 100; }"""
DEFAULTS = {"text": "", "small": 0, "large": "0", "zigzag": "0", "fixed": 0, "flag": False, "raw": "", "real": 0,
            "kind": "ZERO", "packed": [], "parts": [], "names": {}}
URL = "type.googleapis.com/"


@pytest.fixture(scope="module")
def proto3():
    with SchemaProcess() as process:
        yield process.load(define("PROTOBUF", PROTO3))


@pytest.fixture(scope="module")
def proto2():
    with SchemaProcess() as process:
        yield process.load(define("PROTOBUF", PROTO2))


def varint(number):
    number %= 2**64
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def zigzag(number):
    return varint(number << 1 ^ number >> 63)


def sized(number, data):
    return varint(number << 3 | 2) + varint(len(data)) + data


def make_message(rng, depth):
    """Returns its JSON, with the members in any order, and its bytes."""
    def integer(low, high):
        return rng.choice([0, 1, low, high, rng.randint(low, high)])

    def text():
        return "".join(rng.choices('a"\\/\n\0é€😀', k=rng.choice([0, 1, 5, 130])))

    small, large, signed = integer(-2**31, 2**31 - 1), integer(0, 2**64 - 1), integer(-2**63, 2**63 - 1)
    fixed, flag, raw, words = integer(0, 2**32 - 1), rng.random() < 0.5, rng.randbytes(rng.randrange(5)), text()
    real, kind = rng.choice([0.0, -0.0, 19.99, rng.random() * 10.0 ** rng.randint(-320, 300)]), rng.choice([0, -1, 7])
    packed = [integer(-2**31, 2**31 - 1) for _ in range(rng.choice([0, 1, 40]))]
    parts = [make_message(rng, depth - 1) for _ in range(rng.randrange(3) if depth else 0)]
    names, left = {integer(-9, 9): text() for _ in range(rng.randrange(3))}, text()
    value = {"text": words, "small": small, "large": str(large), "zigzag": str(signed), "fixed": fixed, "flag": flag,
             "raw": base64.b64encode(raw).decode(), "real": real, "kind": {0: "ZERO", -1: "MINUS", 7: 7}[kind],
             "packed": packed, "parts": [part for part, _ in parts], "left": left,
             "names": {str(key): name for key, name in names.items()}}
    fields = [(small, b"\x08" + varint(small)), (words, sized(2, words.encode())), (large, b"\x18" + varint(large)),
              (signed, b"\x20" + zigzag(signed)), (fixed, struct.pack("<BI", 0x2d, fixed)), (flag, b"\x30\1"),
              (raw, sized(7, raw)), (str(real) != "0.0", struct.pack("<Bd", 0x41, real)),
              (kind, b"\x48" + varint(kind)), (packed, sized(10, b"".join(map(zigzag, packed)))),
              *((True, sized(11, data)) for _, data in parts),
              *((True, sized(12, b"\x08" + varint(key) + sized(2, name.encode()))) for key, name in names.items()),
              (True, sized(14, left.encode()))]
    return dict(rng.sample(list(value.items()), len(value))), b"".join(data for is_set, data in fields if is_set)


def test_random_messages_get_the_bytes_of_a_serializer_and_come_back(proto3):
    for seed in range(300):
        value, data = make_message(random.Random(seed), 2)
        assert proto3.encode(json.dumps(value, ensure_ascii=seed % 2, indent=seed % 3 or None)) == data, seed
        assert json.loads(proto3.decode(data)) == value, seed


@pytest.mark.parametrize("given, data, shown", [
    ({"givenZero": 0, "text": None, "left": None}, b"\x68\0", {"given_zero": 0}),
    ({"small": "-0", "large": 1e3, "kind": 1}, b"\x18\xe8\x07\x48\1", {"large": "1000", "kind": "ONE"}),
    ({"raw": "-_8"}, sized(7, b"\xfb\xff"), {"raw": "+/8="}),
    ({"real": "-Infinity"}, struct.pack("<Bd", 0x41, float("-inf")), None),
    ({"time": "1970-01-01T01:00:01.5+01:00"}, sized(16, b"\x08\1\x10" + varint(5 * 10**8)),
     {"time": "1970-01-01T00:00:01.500Z"}),
    ({"span": "-0.000000001s"}, sized(17, b"\x10" + varint(-1)), None),
    ({"mask": "shipTo.city,id"}, sized(18, sized(1, b"ship_to.city") + sized(1, b"id")), None),
    ({"mask": {"paths": ["line_1"]}}, sized(18, sized(1, b"line_1")), None),
    ({"json": None}, sized(19, b"\x08\0"), None),
    ({"json": {"a": [False]}}, sized(19, sized(5, sized(1, sized(1, b"a") + sized(2, sized(6, sized(1, b"\x20\0")))))),
     None),
    ({"items": [None]}, sized(22, sized(1, b"\x08\0")), None),
    ({"time": {"seconds": 1}}, sized(16, b"\x08\1"), {"time": "1970-01-01T00:00:01Z"}),
    ({"wrapped": "0"}, sized(20, b""), None),
    ({"any": {}}, sized(21, b""), None),
    ({"any": {"value": "1s", "@type": URL + "google.protobuf.Duration"}},
     sized(21, sized(1, f"{URL}google.protobuf.Duration".encode()) + sized(2, b"\x08\1")), None),
    ({"any": {"@type": URL + "M"}}, sized(21, sized(1, f"{URL}M".encode())), {"any": {"@type": URL + "M", **DEFAULTS}}),
])
def test_special_values(proto3, given, data, shown):
    assert proto3.encode(json.dumps(given)) == data
    assert json.loads(proto3.decode(data)) == DEFAULTS | (shown or given)


@pytest.mark.parametrize("text, said", [
    ('{"small":2147483648}', "small: 2147483648 is not between -2147483648 and 2147483647"),
    ('{"large":-1}', "large: -1 is not between 0 and 18446744073709551615"),
    ('{"large":"1' + "0" * 60 + '"}', "is not between"),
    ('{"small":1.5}', "must be written as an integer"),
    ('{"small":""}', 'expected int32, but it is ""'),
    ('{"real":1e999}', "too large for a double"),
    ('{"real":1.234e-323}', "a double cannot hold"),
    ('{"text":1}', "text: expected a string, but it is 1"),
    ('{"flag":1}', "expected true or false"),
    ('{"raw":"*"}', "base64"),
    ('{"kind":"one"}', "expected a value of M.E"),
    ('{"packed":[1,null]}', r"packed\[1\]: expected sint32, but it is null"),
    ('{"parts":[{},{"nam":1}]}', r"parts\[1\]: M has no field nam"),
    ('{"names":{"1":null}}', "names: expected a string"),
    ('{"names":{"1":"a","01":"b"}}', "duplicate of the key 01"),
    ('{"given_zero":1,"givenZero":null}', "duplicate of the field given_zero"),
    ('{"left":"","right":{}}', "oneof choice"),
    ('{"time":"2026-12-27T10:30:00.0000000001Z"}', "at most 9 decimal places"),
    ('{"time":"0001-01-01T00:00:00+01:00"}', "time: expected"),
    ('{"time":"2026-12-27T10:30:00.5"}', "time: expected"),
    ('{"time":"2026-02-30T10:30:00Z"}', "time: expected"),
    ('{"time":{"seconds":1798367400000}}', "time: a Timestamp is outside of its range"),
    ('{"span":{"seconds":1,"nanos":-1}}', "span: a Duration is outside of its range"),
    ('{"items":{}}', "items: expected an array, but it is an object"),
    ('{"any":{"@type":"' + URL + 'google.protobuf.ListValue","value":null}}', "expected an array, but it is null"),
    ('{"span":"1.s"}', "span: expected"),
    ('{"span":"315576000001s"}', "span: expected"),
    ('{"span":"1s "}', "span: expected"),
    ('{"any":{"small":1}}', "@type"),
    ('{"any":{"@type":"x/y","@type":"x/z"}}', "does not import x/y"),
    ('{"@unknown_bytes":2}', "no field @unknown_bytes"),
    ('{"text":"\\ud83d"}', "not JSON"),
    ("{} {}", "not JSON"),
    ("[]", "expected an object"),
])
def test_what_does_not_fit_is_refused(proto3, text, said):
    with pytest.raises(Refused, match=said):
        proto3.encode(text)


def test_nothing_is_encoded_that_is_too_deep_to_decode(proto3):
    def nest(depth):
        return '{"right":' * depth + "{}" + "}" * depth

    assert proto3.decode(proto3.encode(nest(100))).count("right") == 100
    with pytest.raises(Refused, match="nested too deeply"):
        proto3.encode(nest(101))


def test_a_repeated_key_is_shown_once_and_unknown_fields_count_inside_an_any(proto3):
    data = sized(12, b"\x08\1" + sized(2, b"old")) + sized(12, b"\x08\1" + sized(2, b"new"))
    data += sized(21, sized(1, f"{URL}M".encode()) + sized(2, b"\xf8\x07\1"))
    shown = proto3.decode(data)
    assert '"names":{"1":"new"}' in shown and json.loads(shown)["@unknown_bytes"] == 3


def test_proto2_has_groups_and_extensions_and_no_defaults(proto2):
    text, data = '{"id":0,"part":{"x":1},"list":[1,2],"[more]":5}', b"\x08\0\x1b\x08\1\x1c\x28\1\x28\2\xa0\x06\5"
    assert (proto2.encode(text), proto2.decode(data)) == (data, text)
    for text, said in ('{"id":null}', "required field id"), ('{"id":1,"kind":2}', "expected a value of M.E"):
        with pytest.raises(Refused, match=said):
            proto2.encode(text)
    with pytest.raises(Refused, match="text: a string is not UTF-8"):
        proto2.decode(b"\x08\1" + sized(2, b"a\xffb"))


def test_a_map_entry_with_an_enum_value_that_proto2_lacks_is_unknown(proto2):
    data = b"\x08\0" + sized(6, b"\x08\1\x10\1") + sized(6, b"\x08\2\x10\7")
    shown = json.loads(proto2.decode(data))
    assert shown.pop("@unknown_bytes") > 0 and shown == {"id": 0, "kinds": {"1": "ONE"}}
    row = proto2.exchange(SCHEMA_ROW, data)
    assert row.count(b"ONE") == 1 and b"ZERO" not in row and b"kinds.#2\0" in row


def test_a_null_with_another_number_than_0_is_no_number(proto3):
    assert json.loads(proto3.decode(sized(19, b"\x08\5")))["json"] is None
