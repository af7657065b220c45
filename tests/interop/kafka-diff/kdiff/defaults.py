"""docs/reference/kafka-differences.md lists exactly the settings whose default in proto/settings.def is not Apache
Kafka's."""
import re
import subprocess
from pathlib import Path

from .brokers import HERE, java

TOP = Path(HERE).parents[2]
SETTING = re.compile(r'^(BROKER|TOPIC|DESCRIBED)(?:_NO_EFFECT)?\("([^"]+)", \w+, (?:NULL|"([^"]*)")', re.MULTILINE)
ROW = re.compile(r"^\| `([^`]+)` \| (?:unset|`([^`]*)`) \| (?:unset|`([^`]*)`) \|", re.MULTILINE)
TEMPORARY = "<system temporary directory>"


def find_differences(class_path):
    """A set of (name, Kafka's default, Moldau's). An unset default is empty."""
    output = subprocess.check_output(java(class_path, "-Djava.io.tmpdir=/tmp", f"{HERE}/Defaults.java"), text=True)
    kafka = {(kind, name): value for kind, name, value in (line.split("\t") for line in output.splitlines())}
    text = (TOP / "proto/settings.def").read_text().replace(TEMPORARY, "/tmp")
    settings = [(kind.replace("DESCRIBED", "BROKER"), name, value) for kind, name, value in SETTING.findall(text)]
    shared = [(name, kafka[kind, name], value) for kind, name, value in settings if (kind, name) in kafka]
    assert len(shared) > 150, "the settings were not recognized"
    return {(name, theirs, ours) for name, theirs, ours in shared if theirs != ours}


def check(class_path):
    """Returns the failures."""
    section = (TOP / "docs/reference/kafka-differences.md").read_text().split("\n## Defaults\n")[1].split("\n## ")[0]
    listed, found = set(ROW.findall(section)), find_differences(class_path)
    return [f"docs/reference/kafka-differences.md {verb} {name}: Kafka {theirs!r}, Moldau {ours!r}"
            for verb, rows in (("lacks", found - listed), ("wrongly has", listed - found))
            for name, theirs, ours in sorted(rows)]
