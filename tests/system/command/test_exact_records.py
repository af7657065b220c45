"""`moldau consume` and `produce` pass on what was typed or stored, in the forms that teams have, or say why not."""

import base64
import contextlib
import json
import os
import pty
import random
import re
import struct
import subprocess
import uuid
import zlib
from decimal import Decimal

import pytest

from harness import secured
from harness.cluster import BUILD, Cluster
from harness.command.records import dump, new_topic, read, value_of, write
from harness.schema_registry import SCHEMAS, OwnRegistry, Registry, framed, guid_of
from harness.timing import scaled

PROTO3 = 'syntax = "proto3"; '
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "n", "type": "int"}]}


@pytest.fixture(scope="module")
def registry():
    return OwnRegistry()


@pytest.fixture(scope="module")
def cluster(registry):
    c = Cluster(*registry.options, "--set", "log.retention.ms=-1", workers=1).start()
    yield c
    c.finish()


@pytest.fixture
def mock():
    with Registry() as r:
        yield r


def produce(cluster, stdin, *options):
    """Into a new topic."""
    topic = new_topic(cluster)
    return topic, cluster.moldau("produce", topic, *options, stdin=stdin, check=False)


def field(number, data):
    return bytes([number << 3 | 2, len(data)]) + data


# ---- numbers ----


def random_numbers(rng):
    """As they are typed: a long, a decimal(38,18), a double and a float."""
    digits = rng.randrange(1, 39)
    amount = Decimal(f"{rng.randrange(-(10**digits) + 1, 10**digits)}e-18")
    double = rng.choice([rng.random() * 10.0 ** rng.randrange(-300, 300), 2.0 ** rng.randrange(-1000, 1000), 19.99])
    small = f"{rng.randrange(10**6)}e{rng.randrange(-20, 20)}"
    return str(rng.randrange(-(2**63), 2**63)), rng.choice([str(amount), f"{amount:f}"]), repr(double), small


@pytest.mark.parametrize("kind", ["AVRO", "PROTOBUF", "JSON"])
def test_numbers_keep_their_digits_through_produce_and_consume(cluster, registry, kind):
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 18}
    fields = [{"name": name, "type": t} for name, t in zip("ladf", ["long", decimal, "double", "float"], strict=True)]
    schemas = {
        "AVRO": {"type": "record", "name": "N", "fields": fields},
        "PROTOBUF": PROTO3 + "message N { int64 l = 1; string a = 2; double d = 3; float f = 4; }",
        "JSON": {"properties": {"l": {"type": "integer"}, "a": {"multipleOf": 1e-18}}},
    }
    registry.add("n", schemas[kind], kind)
    typed = [random_numbers(random.Random(seed)) for seed in range(1500)]
    quote = '"' * (kind == "PROTOBUF")
    lines = [f'{{"l":{n},"a":{quote}{a}{quote},"d":{d},"f":{f}}}' for n, a, d, f in typed]
    encoding = ("--value-schema", "n")
    first, r = produce(cluster, "\n".join(lines), *encoding)
    assert r.returncode == 0, r.stderr
    copy, r = produce(cluster, dump(cluster, first, "-f", "json").stdout, "-f", "json", *encoding)
    assert r.returncode == 0, r.stderr
    assert dump(cluster, copy, "-f", "%v{hex}\n").stdout == dump(cluster, first, "-f", "%v{hex}\n").stdout
    arrived = dump(cluster, copy).stdout.splitlines()
    assert kind != "JSON" or arrived == lines
    for line, (n, a, d, f) in zip(arrived, typed, strict=True):
        got = json.loads(line, parse_float=Decimal)
        assert (int(got["l"]), Decimal(got["a"]), float(got["d"]), got["f"]) == (
            int(n),
            Decimal(a),
            float(d),
            Decimal(f),
        )


@pytest.mark.parametrize(
    "value, said",
    [
        ('{"l":9007199254740993.0}', "l: 9007199254740993.0 must be written as an integer"),
        ('{"f":[16777217]}', "f[0]: a float cannot hold 16777217; the nearest is 16777216"),
        ('{"f":["1e-60"]}', "a float cannot hold"),
        ('{"s":{"id":12345678901234567891}}', "s: a double cannot hold"),
        ('{"l":1,"l":2}', "duplicate"),
    ],
)
def test_protobuf_refuses_what_it_would_round(cluster, registry, value, said):
    message = "message N { int64 l = 1; repeated float f = 2; google.protobuf.Struct s = 3; }"
    registry.add("n", PROTO3 + 'import "google/protobuf/struct.proto"; ' + message, "PROTOBUF")
    r = produce(cluster, value, "--value-schema", "n")[1]
    assert r.returncode == 1 and said in r.stderr, r.stderr


@pytest.mark.parametrize(
    "name, layout, texts, wrong",
    [
        ("long", ">q", ["-9223372036854775808", "1798000000000"], "9223372036854775808"),
        ("int", ">i", ["-1", "2147483647"], "2147483648"),
        ("short", ">h", ["-32768"], "1.5"),
        ("double", ">d", ["19.99", "-Infinity", "1e+300"], "9007199254740993"),
        ("float", ">f", ["0.1"], "1e39"),
        ("uuid", None, [str(uuid.UUID(int=2**100))], "7"),
    ],
)
def test_keys_and_values_of_kafkas_own_serializers(cluster, name, layout, texts, wrong):
    types = ("--key-type", name, "--value-type", name)
    topic, r = produce(cluster, "".join(f"{text}:{text}\n" for text in [*texts, wrong]), "-K", ":", *types)
    assert r.returncode == 1 and f'cannot hold "{wrong}"' in r.stderr
    parse = float if name in ("double", "float") else int
    stored = "".join(2 * (struct.pack(layout, parse(text)) if layout else text.encode()).hex() for text in texts)
    assert dump(cluster, topic, "-f", "%k{hex}%v{hex}").stdout == stored
    assert dump(cluster, topic, "--keys", *types).stdout == "".join(f"{text}\t{text}\n" for text in texts)
    lines = [{part: record[f"{part}_decoded"] for part in ("key", "value")} for record in read(cluster, topic, *types)]
    copy, _ = produce(cluster, "\n".join(map(json.dumps, lines)), "-f", "json", *types)
    assert dump(cluster, copy, "-f", "%k{hex}%v{hex}").stdout == stored
    r = dump(cluster, new_topic(cluster, [b"abc"]), *types)
    assert (r.returncode, r.stdout) == (1, "616263\n") and "it has 3 bytes" in r.stderr


def test_long_keys_are_not_taken_for_schema_ids(cluster, mock):
    value, days = framed(mock.add("o", ORDER), b"\2\4"), [1798000000000 + i * 86400000 for i in range(300)]
    topic = write(cluster, [{"key": struct.pack(">q", day), "value": value} for day in days])
    r = dump(cluster, topic, "-r", mock.url, "-f", "json")
    assert r.returncode == 0 and r.stderr.count("--key-type long") == 1 and "key_error" not in r.stdout
    assert len(mock.requests) < 10
    r = dump(cluster, topic, "-r", mock.url, "--keys", "--key-type", "long", "--match-key", f"^{days[9]}$")
    assert r.stdout == f'{days[9]}\t{{"id":1,"n":2}}\n'
    short = write(cluster, [{"key": framed(mock.add("k", '"string"'), b"\4ab"), "value": value}] * 9)
    assert dump(cluster, short, "-r", mock.url, "-f", "%k").stdout == '"ab"' * 9


# ---- corrections ----


def test_a_correction_of_the_decoded_text_is_sent_or_refused(cluster, mock):
    def send(record, change, *options):
        line = {**record, "value_decoded": {**record["value_decoded"], **change}}
        topic, r = produce(cluster, json.dumps(line, sort_keys=True), "-f", "json", *options)
        return r.returncode, [value_of(arrived) for arrived in read(cluster, topic)], r.stderr

    ids, known = mock.add_orders(), ("-r", mock.url)
    order, big = mock.add("o", ORDER), b"\x82\x80\x80\x80\x80\x80\x80\x80\x10"
    values = [framed(order, big + b"\x81\0"), framed(ids["proto"], b"\4\2\0\x0a\1a"), framed(ids["json"], b'{"id": 1}')]
    avro, proto, text = read(cluster, new_topic(cluster, values), *known)
    for record, value in zip((avro, proto, text), values, strict=True):
        assert send(record, {}, *known) == (0, [value], "sent 1 record in 1 batch\n")
    assert send(avro, {"n": 1}, *known)[:2] == (0, [framed(order, big + b"\2")])
    assert send(proto, {"sku": "b"}, *known)[:2] == (0, [framed(ids["proto"], b"\4\2\0\x0a\1b")])
    assert send(avro, {"n": 1}, *known, "--raw")[:2] == (0, values[:1])
    assert "were ignored" in send(avro, {"n": 1})[2]
    for record, change, said in [
        (avro, {"n": "x"}, "n: expected int"),
        (avro, {"id": 2**59}, "may have rounded"),
        (text, {"id": 2}, "--value-schema sends the decoded text"),
    ]:
        status, sent, errors = send(record, change, *known)
        assert (status, sent) == (1, []) and said in errors, errors
    mock.status = 503
    assert send(avro, {"n": 1}, *known)[:2] == (1, [])


# ---- searches ----


@pytest.mark.parametrize("status", [401, 503])
def test_a_search_that_cannot_decode_fails(cluster, mock, status):
    mock.schemas += [None] * 1000  # so that the broker's registry lacks its ids
    topic = new_topic(cluster, [framed(mock.add("o", ORDER), bytes([2 * i, 2])) for i in range(20)] + [b'"n":1'])
    search = ("--match-value", '"n":1')
    assert len(dump(cluster, topic, "-r", mock.url, *search).stdout.split()) == 21
    assert "only their bytes were searched" in dump(cluster, topic, *search).stderr
    mock.status = status
    r = dump(cluster, topic, "-r", mock.url, *search)
    assert (r.returncode, r.stdout) == (1, '"n":1\n') and "20 of the records could not be searched" in r.stderr


def test_a_search_finds_what_json_escapes(cluster):
    values = [json.dumps("Müller 𝄞").encode(), "Müller 𝄞".encode(), rb'"M\\u00fcller"', rb'"a\/b"', b"a" * 40 + b"!"]
    topic = new_topic(cluster, values)
    for pattern, offsets in [("Müller 𝄞", "01"), ("Müller", "01"), ("u00fc", "02"), ("a/b", "3")]:
        assert dump(cluster, topic, "--match-value", pattern, "-f", "%o").stdout == offsets
    r = dump(cluster, topic, "--match-value", "(*LIMIT_MATCH=1000)^(a+)+$")
    assert r.returncode == 1 and "takes too long" in r.stderr


def test_a_repeated_group_matches_a_long_record(cluster):
    topic = new_topic(cluster, [b"ab" * 20_000 + b"!"])
    assert dump(cluster, topic, "--match-value", "^(a|b)*!", "-f", "%o").stdout == "0"


def test_several_repeats_search_a_long_record_to_its_end(cluster):
    topic = new_topic(cluster, [b"d" + (b"abc" + b"." * 400) * 50])
    r = dump(cluster, topic, "--match-value", "^.*a.*b.*c.*d")
    assert (r.returncode, r.stdout, r.stderr) == (0, "", "")


def test_a_hopeless_search_gives_up_and_goes_on_to_the_next_record(cluster):
    # Searching the first record to its end would take about two billion steps.
    topic = new_topic(cluster, [b"d" + (b"abc" + b"." * 400) * 100, b"abcd"])
    r = dump(cluster, topic, "--match-value", "^.*a.*b.*c.*d", "-f", "%o")
    assert (r.returncode, r.stdout) == (1, "1") and "takes too long" in r.stderr


def test_repeats_match_the_same_records_as_in_python(cluster):
    rng = random.Random(1)
    values = ["".join(rng.choices("aab1-\n", k=rng.randrange(1, 9))) for _ in range(300)]
    topic = new_topic(cluster, [value.encode() for value in values])
    plain = ["a[ab]+.*1", r"^\w{2,4}-", r"a+b*\b.+|^1+-", "^a.*?b"]
    # Python before 3.11 has no atomic groups. In each of these, a lazy repeat would match other records.
    atomic = {"a++[ab]": "a+(?!a)[ab]", "^(?>a+)b": "^a+b", "^(a+){1}+b": "^a+b", r"^(?=(a+))\1b": "^a+b"}
    for pattern, same in ({pattern: pattern for pattern in plain} | atomic).items():
        offsets = [str(offset) for offset, value in enumerate(values) if re.search(same, value)]
        assert offsets and dump(cluster, topic, "--match-value", pattern, "-f", "%o ").stdout.split() == offsets


# ---- output ----


def test_formats_have_rpks_modifiers(cluster):
    record = {"key": struct.pack(">q", -42), "value": b"\0\xff", "headers": [("a", b"1"), ("bc", b"")]}
    topic = write(cluster, [{**record, "timestamp": 1798367405120}])
    printed = {
        "%v{base64} %v{base64raw} %t{}": f"AP8= AP8 {topic}",
        "%H %h{%k=%v{hex}:%K;} %h %h{{%k%}}}": "2 a=31:1;bc=:2; a=1,bc= {a}}{bc}}",
        "%k{unpack[>q$]} %k{unpack{{>ix<H}}} %v{unpack#BB#}": "-42 -165535 0255",
        "%o{hex8} %V{hex4} %K{hex} %K{bool} %K{big16}%K{little16} %R": "00 2 8 true \0\x08\x08\0 \0\0\0\2",
        "%d{strftime[%F %T %Z %s]} %d{hex32}": f"2026-12-27 10:30:05 UTC 1798367405 {1798367405120 % 2**32:08x}",
        "%d{go[2006-01-02T15:04:05.000Z07:00]}": "2026-12-27T10:30:05.120Z",
        "%d{go##Monday Jan _2 3:4:5.999pm -0700 Month##}": "Sunday Dec 27 10:30:5.12am +0000 Month",
        "%i %e %x %y %[ %| %] %{%%%}": "1 0 -1 -1 0 1 1 {%}",
        "%a{compression} %a{timestamp-type} %a{transactional-bit;bool}": "none 0 false",
    }
    assert dump(cluster, topic, "-f", "\n".join(printed)).stdout.split("\n") == list(printed.values())
    for wrong in "%v{base32}", "%o{hex", "%k{unpack[z]}", "%k{unpack[sq]}", "%h{%o}", "%h{", "%a", "%d{strftime[%Q]}":
        r = dump(cluster, topic, "-f", wrong)
        assert (r.returncode, r.stdout) == (2, "") and wrong in r.stderr
    r = dump(cluster, topic, "-f", "%v{unpack[i]}")
    assert (r.returncode, r.stdout) == (1, "00ff") and "shorter than the unpack layout" in r.stderr


def test_unpack_reads_what_struct_reads(cluster):
    rng = random.Random(1)
    values = [rng.randbytes(64) for _ in range(50)]
    layouts = [rng.choice("<>") + "".join(rng.choices("bBhHiIqQ", k=rng.randrange(1, 9))) for _ in range(40)]
    text = dump(cluster, new_topic(cluster, values), "-f", "".join(f"%v{{unpack[{one}]}} " for one in layouts)).stdout
    assert text.split() == ["".join(map(str, struct.unpack_from(one, value))) for value in values for one in layouts]


def test_control_characters_are_escaped_on_a_terminal_only(cluster):
    def on_terminal(*options):
        ours, theirs = pty.openpty()
        command = [f"{BUILD}/moldau", "consume", topic, "-o", "beginning", "-e", "-b", cluster.bootstrap, *options]
        subprocess.run(command, stdout=theirs, check=True, timeout=scaled(60))
        os.close(theirs)
        shown = b""
        with contextlib.suppress(OSError), open(ours, "rb", buffering=0) as terminal:
            while piece := terminal.read(4096):
                shown += piece
        return shown.decode()

    text = "\x1b]0;é\x07\u009b\t\x7f"
    topic = write(cluster, [{"key": text, "value": text, "headers": {text: text}}])
    safe = "\\x1b]0;é\\x07\\xc2\\x9b\t\\x7f"
    assert (
        on_terminal("-f", r"\x1b[1m%k %v %h %h{%v} %v{unpack[s]}")
        == f"\x1b[1m{safe} {safe} {safe}={safe} {safe} {safe}"
    )
    shown = on_terminal("-f", "json")
    assert json.loads(shown)["value"] == text and shown.strip().isprintable()
    assert dump(cluster, topic).stdout == text + "\n"


@pytest.mark.parametrize("batch, codec", [(1, "gzip"), (700, "zstd"), (10000, "none")])
def test_records_that_are_decoded_together_stay_apart(cluster, registry, batch, codec):
    rng, text, order = random.Random(batch), registry.add("s", '"string"'), registry.add("o", ORDER)
    kinds = [
        lambda i: (framed(order, bytes([i % 64 * 2, 2])), {"id": i % 64, "n": 1}),
        lambda i: (framed(text, b"\x80\x10" + b"%1024d" % i), f"{i:1024}"),
        lambda i: (framed(order, b"%d..." % i), None),
        lambda i: (b"%d" % i, None),
    ]
    pairs = [(rng.choice(kinds)(i), rng.choice(kinds)(i)) for i in range(1500)]
    settings = {"batch.num.messages": batch, "compression.type": codec, "linger.ms": 100 * (batch > 1)}
    topic = write(cluster, [{"key": key[0], "value": value[0]} for key, value in pairs], **settings)
    records = read(cluster, topic)
    assert [(r.get("key_decoded"), r.get("value_decoded"), value_of(r)) for r in records] == [
        (key[1], value[1], value[0]) for key, value in pairs
    ]


def test_json_loses_only_the_space_between_its_tokens(cluster, registry):
    strings = [b'"a%cb"' % byte for byte in range(0x20, 0x80) if byte not in b'"\\']
    spaced = {b" 1.0E2\n": b"1.0E2", b'\t{ "a \\" " :\r\n[ 1 , { } , "\\\\" ]} ': rb'{"a \" ":[1,{},"\\"]}'}
    wrong = [b"[1 2]", b"1 1", b"[ tr ue ]", b" ", b'[ "a" , "b'] + [b'"a%cb"' % byte for byte in b'\0\x1f"\x80\xff']
    schema = registry.add("any", "{}", "JSON")
    topic = new_topic(cluster, [framed(schema, value) for value in [*wrong, *strings, *spaced]])
    r = dump(cluster, topic)
    in_hex = [framed(schema, value).hex().encode() for value in wrong]
    assert r.stdout.encode().split(b"\n")[:-1] == [*in_hex, *strings, *spaced.values()]
    assert r.returncode == 1 and r.stderr.count("it is not JSON") == len(wrong)


# ---- frames, imports and registries ----


@pytest.mark.parametrize(
    "file, options, data, text",
    [
        ("address.avsc", [], b"\2a\2\x0e", '{"city":"a","zip":7}'),
        ("order.proto", ["--value-message", "Order.Line"], b"\2\x0a\1a", '{"sku":"a","sizes":[]}'),
        ("address.json", [], b'{"city":"a"}', '{"city":"a"}'),
    ],
)
def test_records_of_aws_glue(cluster, file, options, data, text):
    version, schema = uuid.UUID(int=2**127 + 5).bytes, ("--value-schema", str(SCHEMAS / file))
    plain, packed = b"\3\0" + version + data, b"\3\5" + version + zlib.compress(data)
    topic = new_topic(cluster, [plain, packed])
    assert dump(cluster, topic, *schema).stdout == f"{text}\n" * 2
    copy, _ = produce(cluster, dump(cluster, topic, *schema, "-f", "json").stdout, "-f", "json", *schema, *options)
    assert [value_of(record) for record in read(cluster, copy)] == [plain] * 2
    bad = new_topic(cluster, [packed[:-1], b"\3\5" + version + zlib.compress(bytes(33 << 20))])
    assert [record["value_error"] for record in read(cluster, bad, *schema)] == [
        "its compressed data is damaged",
        "it is larger than 32 MiB when decompressed",
    ]


def test_schema_ids_in_headers(cluster, mock):
    order, proto = mock.add("o", ORDER), mock.add_orders()["proto"]
    headers = {"__key_schema_id": framed(order, b""), "__value_schema_id": b"\1" + guid_of(proto).bytes + b"\4\2\0"}
    (record,) = read(
        cluster, write(cluster, [{"key": b"\2\4", "value": b"\x0a\1a", "headers": headers}]), "-r", mock.url
    )
    assert (record["key_schema_id"], record["key_decoded"]) == (order, {"id": 1, "n": 2})
    assert (record["value_schema_guid"], record["value_decoded"]) == (str(guid_of(proto)), {"sku": "a", "sizes": []})
    record["value_decoded"]["sku"] = "b"
    topic, _ = produce(cluster, json.dumps(record), "-f", "json", "-r", mock.url, "--key-schema", "o")
    (copy,) = read(cluster, topic, "-r", mock.url)
    assert (copy["key"], copy["value"], copy["headers"]) == ("\0\0\0\0\1\2\4", "\n\1b", record["headers"][1:])


def test_googles_types_need_no_reference(cluster, registry):
    types = {
        "calendar_period": ("CalendarPeriod", "HALF"),
        "color": ("Color", {"red": 1, "green": 0.5, "blue": 0, "alpha": 0.25}),
        "date": ("Date", {"year": 2026, "month": 1, "day": 2}),
        "datetime": ("TimeZone", {"id": "Europe/Prague", "version": "2026a"}),
        "dayofweek": ("DayOfWeek", "SUNDAY"),
        "decimal": ("Decimal", {"value": "1.50"}),
        "expr": ("Expr", {"expression": "a", "title": "b", "description": "c", "location": "d"}),
        "fraction": ("Fraction", {"numerator": "1", "denominator": "3"}),
        "interval": ("Interval", {"start_time": "1970-01-01T00:01:00Z"}),
        "latlng": ("LatLng", {"latitude": 50.1, "longitude": 14.4}),
        "localized_text": ("LocalizedText", {"text": "Vltava", "language_code": "cs"}),
        "money": ("Money", {"currency_code": "EUR", "units": "1", "nanos": 5}),
        "month": ("Month", "DECEMBER"),
        "phone_number": ("PhoneNumber", {"short_code": {"region_code": "CZ", "number": "112"}, "extension": "1"}),
        "postal_address": ("PostalAddress", None),
        "quaternion": ("Quaternion", {"x": 1, "y": 2, "z": 3, "w": 4}),
        "timeofday": ("TimeOfDay", {"hours": 1, "minutes": 2, "seconds": 3, "nanos": 4}),
    }
    imports = "".join(f'import "google/type/{file}.proto"; ' for file in types)
    fields = "".join(f"google.type.{name} {file} = {i + 1}; " for i, (file, (name, _)) in enumerate(types.items()))
    registry.add("g", f"{PROTO3}{imports}message G {{ {fields}}}", "PROTOBUF")
    value = {file: example for file, (_, example) in types.items() if example}
    topic, r = produce(cluster, json.dumps(value), "--value-schema", "g")
    assert [record["value_decoded"] for record in read(cluster, topic)] == [value], r.stderr


def test_protobuf_shows_what_its_schema_does_not_know(cluster, registry):
    schema = PROTO3 + 'import "google/protobuf/any.proto"; message E { google.protobuf.Any a = 1; }'
    event, own, other = registry.add("e", schema, "PROTOBUF"), "type.googleapis.com/E", "type.googleapis.com/x.Y"
    inner = field(1, field(1, other.encode()) + field(2, b"\x08\x07"))
    values = [framed(event, b"\0" + data) for data in (field(1, field(1, own.encode()) + field(2, inner)), b"\x10\1")]
    topic = new_topic(cluster, values)
    assert [record["value_decoded"] for record in read(cluster, topic)] == [
        {"a": {"@type": own, "a": {"@type": other, "value": base64.b64encode(b"\x08\x07").decode()}}},
        {"@unknown_bytes": 2},
    ]
    copy, r = produce(
        cluster, dump(cluster, topic).stdout, "--value-schema", "e"
    )
    assert [value_of(record) for record in read(cluster, copy)] == values[:1] and "line 2 was not sent" in r.stderr


def test_registries_with_deleted_subjects_contexts_and_several_urls(cluster, mock):
    def add(to, subject, name):
        to.add("part", {"type": "record", "name": "P", "fields": [{"name": name, "type": "int"}]})
        return to.add(subject, '"P"', references=["part"])

    topics = [new_topic(cluster, [framed(2, b"\2")]) for _ in range(2)]
    with Registry() as context, Registry() as broken:
        assert add(mock, f"{topics[0]}-value", "a") == add(context, f"{topics[1]}-value", "b") == 2
        mock.contexts, mock.deleted = {":.team:": context}, {"part", f"{topics[0]}-value"}
        broken.status = 503
        urls = ("-r", f"{broken.url}, {mock.url}")
        assert dump(cluster, topics[0], topics[1], *urls).stdout == '{"a":1}\n{"b":1}\n'
        assert len(broken.requests) == 1
        topic, _ = produce(cluster, '{"b":2}', *urls, "--value-schema", f":.team:{topics[1]}-value")
        assert value_of(read(cluster, topic)[0]) == framed(2, b"\4")


@pytest.mark.parametrize(
    "schema, valid, invalid",
    [
        ({"definitions": {"a": {"$id": "#a", "type": "integer"}}, "items": {"$ref": "#a"}}, "[1]", '["x"]'),
        (
            {
                "$id": "http://h/a/b",
                "items": {"$ref": "../c/d"},
                "definitions": {"x": {"$id": "/c/", "not": {"$id": "d", "const": 1}}},
            },
            "[1.0]",
            "[2]",
        ),
        (
            {
                "$id": "urn:x:y",
                "definitions": {"a/%": {"minimum": 1}},
                "items": {"$ref": "urn:x:y#/definitions/a~1%25"},
            },
            "[1]",
            "[0]",
        ),
        ({"definitions": {"a": {"type": "array"}}, "$ref": "#/definitions/a", "maxItems": 0}, "[1]", "1"),
        (
            {
                "$schema": "https://json-schema.org/draft/2020-12/schema",
                "$defs": {"a": {}},
                "$ref": "#/$defs/a",
                "maxItems": 0,
            },
            "[]",
            "[1]",
        ),
        ({"$ref": "http://json-schema.org/draft-07/schema#"}, '{"minLength":1}', '{"items":{"type":1}}'),
        ({"enum": [{"a": [1]}]}, '{"a":[1.0]}', '{"a":[true]}'),
        ({"maximum": 2**53}, "9007199254740992", "9007199254740993"),
        ({"multipleOf": 0.01}, "19.99", "19.990000000000000001"),
        ({"uniqueItems": True}, "[18446744073709551616,18446744073709551617]", "[[1],[10e-1]]"),
    ],
)
def test_json_schema_resolves_references_and_compares_exactly(cluster, registry, schema, valid, invalid):
    registry.add("j", schema, "JSON")
    topic, r = produce(cluster, f"{valid}\n{invalid}", "--value-schema", "j")
    assert "line 2 was not sent" in r.stderr and "cannot be followed" not in r.stderr, r.stderr
    assert dump(cluster, topic).stdout == valid + "\n"


# ---- other commands ----


def test_no_option_or_name_is_passed_over(cluster):
    topic = new_topic(cluster, [b"x"])
    for arguments, status, said in [
        (["consume", topic, "-e", "-p", "0", "-p", "1"], 2, "--partition can be given only once"),
        (["configs", "describe", "--topic", topic, "--topic", "other"], 2, "only once"),
        (["quotas", "set", "--user", "a", "--user", "b", "producer_byte_rate=1"], 2, "only once"),
        (["configs", "describe", "--broker", "1", "log.retension.ms"], 1, "there is no setting log.retension.ms"),
        (["configs", "reset", "--topic", topic, "retension.ms"], 1, "retension.ms"),
        (["groups", "reset", "g", "--topic", topic, "--to-offset", "9"], 0, "the nearest is 1"),
        (["users", "set", "al"], 2, "UTF-16"),
        (["produce", topic, "-K", ":"], 0, "lacks the separator: 1"),
    ]:
        r = cluster.moldau(*arguments, stdin="p\0w\0", check=False)
        assert r.returncode == status and said in r.stderr, (arguments, r.stderr)


@pytest.fixture
def secured_cluster():
    yield from secured.serve(brokers=1)


def test_an_acl_is_added_for_each_host(secured_cluster):
    deny = ("--deny-principal", "User:a", "--operation", "Read", "--topic", "t")
    secured_cluster.moldau("acls", "add", *deny, "--host", "10.0.0.1", "--host", "10.0.0.2")
    listed = json.loads(secured_cluster.moldau("acls", "list", "--topic", "t", "--output", "json").stdout)
    assert sorted(acl["host"] for acl in listed) == ["10.0.0.1", "10.0.0.2"]
    assert "none was removed" in secured_cluster.moldau("acls", "remove", *deny, "--host", "10.0.0.3").stderr
