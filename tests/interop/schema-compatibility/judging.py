"""What the three judges share: changing a generated schema, and the tally."""
import collections
import sys

import interop  # noqa: F401 (it puts the harness on the path)
from harness.schema_process import Refused, SchemaProcess, define

__all__ = ["Refused", "SchemaProcess", "Tally", "define", "list_places"]
FAULTS_SHOWN = 5


class Tally(collections.Counter):
    def fault(self, what, *details):
        self["FAULT: " + what] += 1
        if self["FAULT: " + what] <= FAULTS_SHOWN:
            print(f"not ok {what}:", *details, sep="\n    ")

    def finish(self, name, *expected):
        """`expected` are outcomes without which the generator would have tested nothing."""
        for what in expected:
            if self[what] < 100:
                self.fault("too few cases", what)
        for what, count in sorted(self.items()):
            print(f"{name}: {count:6} {what}")
        sys.exit(any(what.startswith("FAULT") for what in self))


def list_places(value):
    """Every (container, key) inside a JSON value."""
    keys = value if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ()
    for key in keys:
        yield value, key
        yield from list_places(value[key])
