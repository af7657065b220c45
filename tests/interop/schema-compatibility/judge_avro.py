"""Moldau and Apache Avro's Java library must accept the same schemas, write them alike, and agree on compatibility."""
import copy
import json
import random
import re
import subprocess
import sys

import interop
from judging import Refused, SchemaProcess, Tally, define, list_places

PAIRS = 10_000
VERSION = "1.12.1"
DEFAULTS = {"null": None, "boolean": True, "int": 7, "long": 2**40, "float": 1.5, "double": -2, "bytes": "ÿ",
            "string": 'a "b" // c'}
FIELDS, SYMBOLS, SPACES = "abcdef", "ABCD", ["", "x", "x.y"]
chance = random.Random(int(sys.argv[1]))


def maybe(probability):
    return chance.random() < probability


def decorate(schema):
    for name, value in ("doc", "é\n"), ("z", {"b": [1, None], "a": 2.5}), ("connect.name", "n"):
        if maybe(0.1):
            schema[name] = value
    return dict(chance.sample(list(schema.items()), len(schema)))


def make_field(name, names, depth):
    field = {"name": name, "type": make_type(names, depth - 1)}
    kind = chance.choice(field["type"]) if isinstance(field["type"], list) and field["type"] else field["type"]
    kind = kind["type"] if isinstance(kind, dict) else kind
    values = {**DEFAULTS, "array": [], "map": {}, "enum": "A", "fixed": "ab"}
    if maybe(0.5) and isinstance(kind, str) and kind in values:
        field["default"] = values[kind]
    if maybe(0.1):
        field["aliases"] = chance.sample([other for other in FIELDS if other != name], chance.randint(0, 2))
    if maybe(0.05):
        field["order"] = chance.choice(["ascending", "descending", "ignore"])
    return decorate(field)


def make_named(kind, names, depth):
    name, space = f"N{len(names)}", chance.choice(SPACES)
    schema = {"name": f"{space}.{name}"} if space and maybe(0.5) else {"name": name, "namespace": space}
    schema["type"] = kind
    names.append(f"{space}.{name}" if space else name)
    if maybe(0.2):
        schema["aliases"] = [chance.choice(["", "x.", "x.y."]) + f"N{chance.randrange(4)}" for _ in range(2)]
    if kind == "record":
        schema["fields"] = [make_field(name, names, depth) for name in chance.sample(FIELDS, chance.randint(0, 4))]
    elif kind == "enum":
        schema["symbols"] = ["A", *chance.sample(SYMBOLS[1:], chance.randint(0, 3))]
        schema.update({"default": "A"} if maybe(0.3) else {})
    else:
        schema["size"] = chance.randint(1, 2)
    return decorate(schema)


def make_type(names, depth, is_branch=False):
    kind = chance.choice(["primitive"] * 3 + ["name", "enum", "fixed"] +
                         ["record", "record", "array", "map", "union", "union"] * (depth > 0))
    if kind == "name" and names:
        return chance.choice(names)
    if kind in ("record", "enum", "fixed"):
        return make_named(kind, names, depth)
    if kind in ("array", "map"):
        return decorate({"type": kind, "items" if kind == "array" else "values": make_type(names, depth - 1)})
    if kind == "union" and not is_branch:
        return ["null"] * maybe(0.5) + [make_type(names, depth - 1, True) for _ in range(chance.randint(0, 3))]
    primitive = chance.choice(list(DEFAULTS))
    return decorate({"type": primitive}) if maybe(0.2) else primitive


def change(holder, names):
    """Some changes make the schema invalid, on purpose."""
    container, key = chance.choice(list(list_places(holder)))
    value = container[key]
    if key == "fields" and maybe(0.7):
        value.insert(chance.randint(0, len(value)), make_field(chance.choice(FIELDS), names, 2))
    elif key == "name" and isinstance(container, dict):
        container["aliases"] = [value] * maybe(0.6)
        container[key] = chance.choice([*FIELDS, "M1", "x.M2", "a-b", "é", "1a"])
    elif key in ("type", "items", "values", "root") and value not in ("record", "enum", "fixed", "array", "map"):
        is_primitive_object = key == "type" and "name" not in container
        wrapped = value + [make_type(names, 1, True)] if isinstance(value, list) else [value, "null"]
        container[key] = chance.choice(list(DEFAULTS) if is_primitive_object else
                                       [wrapped, make_type(names, 1), chance.choice(list(DEFAULTS))])
    elif key in ("default", "size"):
        container[key] = chance.choice([1, 2, *DEFAULTS.values(), [], {}])
    elif key == "symbols":
        value.append(chance.choice(SYMBOLS))
    elif isinstance(value, list) and maybe(0.5):
        chance.shuffle(value)
    elif key != "root" and (isinstance(container, list) or maybe(0.3)):
        del container[key]


def make_pair():
    names = []
    old = {"root": make_named("record", names, 3) if maybe(0.8) else make_type(names, 3)}
    new = copy.deepcopy(old)
    for _ in range(chance.randint(1, 3)):
        before = json.dumps(new)
        while json.dumps(new) == before:
            change(new, names)
    return [json.dumps(new["root"], indent=chance.choice([None, 1])), "/* a remark */ " + json.dumps(old["root"])]


def ask_java(pairs):
    path, classes = interop.classpath("avro", VERSION), interop.folder("java", "classes-avro")
    interop.compile_java("AvroJudge", classes, path)
    lines = subprocess.run([*interop.JAVA, "-cp", f"{path}:{classes}", "AvroJudge"], check=True, stdout=subprocess.PIPE,
                           input="".join(json.dumps(pair) + "\n" for pair in pairs).encode()).stdout.splitlines()
    return map(json.loads, lines)


def judge_schema(process, tally, text, java):
    java_text = java.get("text")
    try:
        stored = process.parse(define("AVRO", text))
    except Refused as reason:
        if java_text:
            tally.fault("only Java accepts a schema", text, reason)
        tally["schemas refused by both"] += not java_text
        return
    undefined = re.search(r"Undefined schema: [\w.]+\.(\w+)$", java.get("error", ""))
    if undefined and f'"name":"{undefined[1]}"' in stored:
        tally["only Java refuses: a record of the null namespace is used inside itself, in another namespace"] += 1
    elif re.search("Schema fields not set yet|Invalid default.*UnresolvedSchema", java.get("error", "")):
        tally["only Java refuses: a default is checked against a type that is not complete yet"] += 1
    elif not java_text:
        tally.fault("only Java refuses a schema", " ".join(text.split()), java["error"])
    elif stored != java_text:
        tally.fault("the texts differ", text, stored, java_text)
    else:
        tally["schemas written alike"] += 1


def main():
    pairs, tally = [make_pair() for _ in range(PAIRS)], Tally()
    with SchemaProcess() as process:
        for (new, old), (new_in_java, old_in_java, *verdicts) in zip(pairs, ask_java(pairs), strict=True):
            judge_schema(process, tally, new, new_in_java)
            judge_schema(process, tally, old, old_in_java)
            for reader, can_read in zip(("new", "old"), verdicts, strict=True):
                if can_read is None:
                    continue
                messages = process.check(define("AVRO", new), define("AVRO", old), reader)
                if "multiple fields" in str(can_read):
                    # It also does for a field that is its own alias, and in a branch that its name rules out.
                    tally[f"Java throws for a field's aliases; {'in' * bool(messages)}compatible for Moldau"] += 1
                elif can_read != (not messages):
                    tally.fault("the verdicts differ", " ".join(new.split()), old, f"{reader} reads", messages)
                else:
                    tally["compatible for both" if can_read else "incompatible for both"] += 1
    tally.finish("Avro", "compatible for both", "incompatible for both", "schemas refused by both")


main()
