"""A pair of JSON Schemas that Moldau calls compatible must have no instance that only the writer allows.

The exceptions are the two that Confluent documents: a newly required property with a default, and an instance that fits
several branches of the reader's oneOf."""
import copy
import json
import random
import sys

import jsonschema
from judging import SchemaProcess, Tally, define, list_places

PAIRS, INSTANCES = 4000, 40
DRAFT_2020 = "https://json-schema.org/draft/2020-12/schema"
NAMES, PATTERNS = ["a", "b", "c", "xa", "yb"], ["^x", "^y", "a$"]
VALUES = {"null": [None], "boolean": [True, False], "integer": [-1, 0, 1, 2, 3, 4, 6], "number": [0.5, 1.5, 2, 3, -0.5],
          "string": ["", "a", "xa", "yb", "xyza"], "array": [[], [1], ["a", "a"]], "object": [{}, {"a": 1}]}
SCALARS = [value for kind in ("null", "boolean", "integer", "number", "string") for value in VALUES[kind]]
KEYWORDS = {
    "number": ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"],
    "string": ["minLength", "maxLength", "pattern"],
    "array": ["items"] * 3 + ["tuple", "minItems", "maxItems", "uniqueItems", "contains", "maxContains", "minContains",
                              "unevaluatedItems"],
    "object": ["properties"] * 5 + ["additionalProperties"] * 3 + ["required"] * 2 +
              ["patternProperties", "minProperties", "maxProperties", "dependencies", "propertyNames",
               "unevaluatedProperties"],
    "any": ["enum", "const", "anyOf", "oneOf", "allOf", "not", "if", "$ref", "default", "type"]}
ONLY_2020 = "maxContains", "minContains", "unevaluatedItems", "unevaluatedProperties"
SUBSCHEMA = "items", "additionalItems", "contains", "additionalProperties", "unevaluatedProperties", \
    "unevaluatedItems", "then", "else", "not", "if", "propertyNames"
chance = random.Random(int(sys.argv[1]))


def maybe(probability):
    return chance.random() < probability


class Generator:
    """`references` are those that cannot loop without going into the instance."""

    def __init__(self):
        self.is_2020 = maybe(0.4)

    def make_keyword(self, keyword, depth, references):
        def inner():
            return self.make(depth - 1, ["#", "#/definitions/d"] if references is not None else None)

        def several():
            return [self.make(depth - 1, references) for _ in range(chance.randint(1, 3))]

        if keyword in ONLY_2020 and not self.is_2020:
            return {}
        if keyword == "tuple":
            first, rest = ("prefixItems", "items") if self.is_2020 else ("items", "additionalItems")
            return {first: [inner() for _ in range(chance.randint(1, 2))], rest: chance.choice([False, True, inner()])}
        if keyword == "dependencies":
            if maybe(0.5):
                return {"dependentRequired" if self.is_2020 else keyword: {"a": chance.sample(NAMES, 1)}}
            return {"dependentSchemas" if self.is_2020 else keyword: {"a": self.make(depth - 1, references)}}
        if keyword == "if":
            return {"if": self.make(depth - 1, None), chance.choice(["then", "else"]): self.make(depth - 1, references)}
        if keyword == "$ref":
            return {"$ref": chance.choice(references)} if references else {}
        makers = {
            "properties": lambda: {name: inner() for name in chance.sample(NAMES, chance.randint(1, 3))},
            "patternProperties": lambda: {chance.choice(PATTERNS): inner()},
            "additionalProperties": lambda: maybe(0.3) and inner(),
            "unevaluatedProperties": lambda: maybe(0.3) and inner(),
            "items": inner, "contains": inner, "unevaluatedItems": inner, "anyOf": several, "oneOf": several,
            "allOf": several, "not": lambda: self.make(depth - 1, None), "uniqueItems": lambda: maybe(0.8),
            "propertyNames": lambda: self.make_keyword(chance.choice(KEYWORDS["string"]), 0, None),
            "required": lambda: chance.sample(NAMES, chance.randint(1, 2)), "pattern": lambda: chance.choice(PATTERNS),
            "enum": lambda: chance.sample(SCALARS, 3), "const": lambda: chance.choice(SCALARS),
            "default": lambda: chance.choice(SCALARS), "type": lambda: chance.sample(list(VALUES), 2),
            "multipleOf": lambda: chance.choice([0.5, 1, 2, 3, 4])}
        return {keyword: makers[keyword]() if keyword in makers else chance.randint(0, 3)}

    def add_keyword(self, schema, depth, references):
        kind = schema.get("type")
        group = "number" if kind == "integer" else kind if isinstance(kind, str) else chance.choice(list(KEYWORDS))
        keywords = KEYWORDS["any" if group not in KEYWORDS or maybe(0.25) else group]
        schema.update(self.make_keyword(chance.choice(keywords), depth, references))

    def make(self, depth, references):
        if maybe(0.05):
            return maybe(0.7)
        kinds = ["null", "boolean", "integer", "number", "string", "string"]
        kinds += ["object"] * 4 * depth + ["array"] * depth
        schema = {"type": chance.choice(kinds)} if maybe(0.8) else {}
        for _ in range(chance.randint(0, 3) if depth >= 0 else 0):
            self.add_keyword(schema, depth, references)
        return schema

    def make_root(self):
        root = self.make(2, ["#/definitions/d"])
        root = root if isinstance(root, dict) else {}
        return {**root, "definitions": {"d": self.make(1, [])}, **({"$schema": DRAFT_2020} if self.is_2020 else {})}

    def change(self, root):
        schema = chance.choice(list(list_schemas(root)))
        places = [(container, key) for container, key in list_places(schema)
                  if key not in ("definitions", "d", "$schema") and (isinstance(container, dict) or len(container) > 1)]
        container, key = chance.choice(places) if places and maybe(0.7) else (None, None)
        if container is None:
            self.add_keyword(schema, 1, None)
        elif key in ("anyOf", "oneOf", "allOf", "prefixItems") and maybe(0.6):
            container[key].append(self.make(1, None))
        elif key == "properties" and maybe(0.8):
            container[key][chance.choice(NAMES)] = self.make(1, None)
        elif key == "enum" and maybe(0.6):
            container[key].append(chance.choice(SCALARS))
        elif key == "type" and maybe(0.8):
            container[key] = chance.choice([*VALUES, sorted({"null", *VALUES.keys() & [str(container[key])]})])
        elif type(container[key]) is int and maybe(0.7):
            container[key] = chance.randint(1, 4)
        else:
            del container[key]


def list_schemas(schema, skipped=()):
    if not isinstance(schema, dict):
        return
    yield schema
    for keyword, value in schema.items():
        if keyword in ("properties", "patternProperties", "definitions", "dependencies", "dependentSchemas"):
            parts = list(value.values())
        elif keyword in (*SUBSCHEMA, "anyOf", "oneOf", "allOf", "prefixItems") and keyword not in skipped:
            parts = value if isinstance(value, list) else [value]
        else:
            parts = []
        for part in list(parts):
            yield from list_schemas(part, skipped)


def follow(root, schema):
    reference = schema.get("$ref") if isinstance(schema, dict) else None
    return {None: schema, "#": root, "#/definitions/d": root["definitions"]["d"]}[reference]


def relax(root):
    """The reader with the two exceptions. Inside `not` and `if`, the generator writes no $ref."""
    root = copy.deepcopy(root)
    for schema in list(list_schemas(root, skipped=("not", "if"))):
        if "oneOf" in schema:
            schema.setdefault("allOf", []).append({"anyOf": schema.pop("oneOf")})
        for name, rule in schema.get("properties", {}).items():
            has_default = any(isinstance(each, dict) and "default" in each for each in (rule, follow(root, rule)))
            if has_default and name in schema.get("required", []):
                schema["required"].remove(name)
    return root


def make_instance(root, schema, depth=4):
    """A guess at an instance, which the validator has to confirm."""
    if not isinstance(schema, dict) or depth == 0 or maybe(0.05):
        return chance.choice(chance.choice(list(VALUES.values())))
    for other in [follow(root, schema), *schema.get("allOf", []), *chance.sample(schema.get("anyOf", [{}]), 1),
                  *chance.sample(schema.get("oneOf", [{}]), 1)]:
        schema = {**other, **schema} if isinstance(other, dict) else schema
    if "const" in schema or "enum" in schema:
        return chance.choice(schema.get("enum") or [schema["const"]])
    kind = schema.get("type", list(VALUES))
    kind = kind if isinstance(kind, str) else chance.choice(kind)
    if kind == "object":
        declared = schema.get("properties", {})
        names = [name for name in [*NAMES, "x", "ya", "z"]
                 if name in schema.get("required", []) or maybe(0.6 if name in declared else 0.12)]
        return {name: make_instance(root, declared.get(name, schema.get("additionalProperties")), depth - 1)
                for name in names}
    if kind == "array":
        items = schema.get("items")
        first = items if isinstance(items, list) else schema.get("prefixItems", [])
        return [make_instance(root, (first[i:] or [items])[0], depth - 1) for i in range(chance.randint(0, 4))]
    return chance.choice(VALUES[kind])


def judge(tally, validator, reader, writer, messages):
    instances = [make_instance(writer, writer) for _ in range(INSTANCES)]
    written = list(filter(validator(writer).is_valid, {json.dumps(each): each for each in instances}.values()))
    reads = validator(reader).is_valid
    lost = [instance for instance in written if not reads(instance)]
    if messages:
        tally["refused, with a counterexample" if lost else "refused, and no counterexample was found"] += 1
        return
    tally["instances of compatible pairs"] += len(written)
    unexplained = [instance for instance in lost if not validator(relax(reader)).is_valid(instance)]
    if unexplained:
        tally.fault("compatible, with a counterexample", *map(json.dumps, (reader, writer, unexplained[0])))
    else:
        tally["compatible by one of Confluent's exceptions" if lost else "compatible"] += 1


def main():
    tally = Tally()
    with SchemaProcess() as process:
        for _ in range(PAIRS):
            generator = Generator()
            validator = jsonschema.Draft202012Validator if generator.is_2020 else jsonschema.Draft7Validator
            old = generator.make_root()
            new = copy.deepcopy(old)
            while new == old or maybe(0.3):
                generator.change(new)
            definitions = [define("JSON", process.parse(define("JSON", schema))) for schema in (new, old)]
            judge(tally, validator, new, old, process.check(*definitions, "new"))
            judge(tally, validator, old, new, process.check(*definitions, "old"))
    tally.finish("JSON Schema", "compatible", "refused, with a counterexample")


main()
