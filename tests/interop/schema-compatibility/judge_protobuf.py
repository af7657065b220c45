"""Protobuf's verdicts must be those of `buf breaking`, except where Confluent's documented rules differ from buf's.

The pairs are all combinations of a field's type and label, and of three fields in and out of oneofs. buf also compiles
stored texts, which must give the descriptor of their source."""
import base64
import collections
import itertools
import json
import os
import subprocess
import sys
import tempfile

from judging import SchemaProcess, Tally, define

BUF = os.path.join(os.path.dirname(sys.executable), "buf")
RULES = ["FIELD_WIRE_COMPATIBLE_TYPE", "FIELD_WIRE_COMPATIBLE_CARDINALITY", "MESSAGE_SAME_REQUIRED_FIELDS",
         "FIELD_SAME_ONEOF", "MESSAGE_NO_DELETE"]
VARINTS, DELIMITED = {"int32", "int64", "uint32", "uint64", "bool", "E", "F"}, {"string", "bytes", "N", "O"}
TYPES = sorted(VARINTS | DELIMITED) + "sint32 sint64 fixed32 sfixed32 fixed64 sfixed64 float double".split()
CLASSES = VARINTS, {"string", "bytes"}, {"sint32", "sint64"}, {"fixed32", "sfixed32"}, {"fixed64", "sfixed64"}
MAPS = ["map<string, int32>", "map<string, int64>", "map<int32, int32>", "map<string, N>", "map<string, O>"]
DECLARATIONS = "message N {} message O {} enum E { E0 = 0; } enum F { F0 = 0; }"
SOURCE = r'''syntax = "proto2"; package a.b; import "google/protobuf/descriptor.proto";
option java_package = "é \"x\"\t"; option optimize_for = CODE_SIZE;
option (rule) = { low: -1.5 names: ["a", "b ' : c"] };
message Rule { optional double low = 1 [default = -inf]; repeated string names = 2; optional Rule inner = 3; }
extend google.protobuf.FileOptions { optional Rule rule = 50000; }
extend google.protobuf.FieldOptions { repeated sint32 marks = 50000; optional Rule check = 50001;
  optional float f = 50002; }
message M {
  option deprecated = true; reserved 20 to 29, 40; reserved "gone"; extensions 100 to max;
  message First { extend M { optional First first = 100; } }
  map<string, First> by_name = 1 [(marks) = -2, (marks) = 1, (check).inner.low = 1e30, (f) = 0.1];
  message Second {}
  optional bytes raw = 2 [default = "\000\377\"", json_name = "RAW"];
  optional string text = 3 [default = "é\n"];
  repeated int32 numbers = 4 [packed = true];
  required Kind kind = 5 [default = B];
  repeated group Part = 6 { optional uint64 big = 7 [default = 18446744073709551615]; }
  oneof choice { bool yes = 8; .a.b.M next = 9; }
  enum Kind { option allow_alias = true; reserved 7 to max; A = 1; B = -1 [deprecated = true]; C = 1; }
}
service S { rpc Get (M) returns (stream M.Second) { option deprecated = true; } rpc Put (stream M) returns (Rule); }
'''


def write_module(directory, files):
    os.makedirs(directory)
    for name, text in {**files, "buf.yaml": json.dumps({"version": "v2", "breaking": {"use": RULES}})}.items():
        with open(f"{directory}/{name}", "w") as file:
            file.write(text)


def make_field_pairs():
    """Each is the syntax, the reader's and the writer's body, and the documented verdict if it is not buf's."""
    def explain(new_label, new, old_label, old):
        if old in MAPS and new is None:
            return True, "the entry of a removed map is no removed message"
        if None in (new, old) or new in MAPS or old in MAPS:
            return None
        if new_label == "required" and old_label != "required":
            return None
        if new != old and not any({new, old} <= each for each in CLASSES):
            return None
        if old_label == "repeated" and new_label != "repeated":
            return (True, "a singular string, bytes or message reads a repeated one") if new in DELIMITED else None
        if new_label == "repeated" and old_label != "repeated":
            return True, "a repeated field reads a singular one"
        if old_label == "required" and new_label == "optional":
            return True, "an optional field reads a required one"
        if new != old and {new, old} & {"E", "F"}:
            return True, "an enum is an integer"
        return (True, "string reads bytes") if (new, old) == ("string", "bytes") else None

    for syntax, labels, types in ("proto3", ["", "optional", "repeated"], TYPES), \
                                 ("proto2", ["optional", "required", "repeated"], ["int32", "bool", "string", "N"]):
        fields = [*itertools.product(labels, types), *(("", kind) for kind in MAPS), ("", None)]
        for new, old in itertools.product(fields, repeat=2):
            yield syntax, *(f"{label} {kind} a = 1;" if kind else "" for label, kind in (new, old)), explain(*new, *old)


def make_oneof_pairs():
    """buf refuses every move between oneofs and no removal, so the documented rules decide all of these pairs."""
    def write(places):
        def members(place):
            return "".join(f"int32 f{i} = {i + 1}; " for i, each in enumerate(places) if each == place)

        return members("plain") + "".join(f"oneof {name} {{ {members(name)}}} " for name in "xy" if name in places)

    def is_compatible(new, old):
        both = [i for i in range(3) if new[i] and old[i]]
        is_newly_exclusive = any(new[i] == new[j] != "plain" and not old[i] == old[j] != "plain"
                                 for i, j in itertools.combinations(both, 2))
        kept = {name for name in "xy" if name in new or any(old[i] == name for i in both)}
        return not is_newly_exclusive and not any(old[i] in kept and not new[i] for i in range(3))

    for new, old in itertools.product(itertools.product([None, "plain", "x", "y"], repeat=3), repeat=2):
        yield "proto3", write(new), write(old), (is_compatible(new, old), "the rules for oneofs")


def judge_pairs(process, tally, scratch):
    pairs = [*make_field_pairs(), *make_oneof_pairs(), ("proto3", "", "message Inner {}", None),
             ("proto3", "message Inner {}", "", None)]
    files = [{f"p{i}.proto": f'syntax = "{pair[0]}"; package p{i}; message M {{ {pair[side]} }} {DECLARATIONS}'
              for i, pair in enumerate(pairs)} for side in (1, 2)]
    write_module(f"{scratch}/new", files[0])
    write_module(f"{scratch}/old", files[1])
    done = subprocess.run([BUF, "breaking", "new", "--against", "old", "--error-format", "json"], cwd=scratch,
                          stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode == 100, done.returncode
    broken = collections.defaultdict(list)
    for finding in map(json.loads, done.stdout.splitlines()):
        assert finding["type"] in RULES, finding
        broken[os.path.basename(finding["path"])].append(finding["type"])
    for name, (_, new, old, documented) in zip(files[0], pairs, strict=True):
        messages = process.check(*(define("PROTOBUF", side[name]) for side in files))
        wanted, reason = documented or (not broken[name], None)
        if wanted != (not messages):
            tally.fault("the verdicts differ", f"new: {new}", f"old: {old}", messages, broken[name], reason)
        elif wanted == (not broken[name]):
            tally["compatible, as for buf" if wanted else "incompatible, as for buf"] += 1
        else:
            tally[f"{'compatible' if wanted else 'incompatible'}, unlike for buf: {reason}"] += 1


def compile_file(text, form):
    with tempfile.TemporaryDirectory() as scratch:
        write_module(f"{scratch}/m", {"a.proto": text})
        return subprocess.run([BUF, "build", "m", "--exclude-source-info", "--as-file-descriptor-set", "-o",
                               f"-#format={form}", *["--exclude-imports"] * (form == "binpb")],
                              cwd=scratch, check=True, stdout=subprocess.PIPE).stdout


def judge_texts(process, tally):
    descriptor_set = compile_file(SOURCE, "binpb")
    header = 2 + next(i for i, byte in enumerate(descriptor_set[1:]) if byte < 0x80)    # a tag and a varint
    descriptor = base64.b64encode(descriptor_set[header:]).decode()
    stored = process.parse(define("PROTOBUF", SOURCE))
    if json.loads(compile_file(stored, "json")) != json.loads(compile_file(SOURCE, "json")):
        tally.fault("the stored text means something else", stored)
    # A descriptor's text has Confluent's spelling of maps, which buf refuses.
    from_descriptor = process.parse(define("PROTOBUF", descriptor))
    normalized = {process.parse(define("PROTOBUF", text), normalize=True) for text in (from_descriptor, SOURCE)}
    if len(normalized) != 1:
        tally.fault("the text of buf's descriptor means something else", *normalized)
    tally["stored texts checked"] += 2


def main():
    tally = Tally()
    with SchemaProcess() as process, tempfile.TemporaryDirectory() as scratch:
        os.environ["BUF_CACHE_DIR"] = f"{scratch}/cache"
        judge_texts(process, tally)
        judge_pairs(process, tally, scratch)
    tally.finish("Protobuf", "compatible, as for buf", "incompatible, as for buf")


main()
