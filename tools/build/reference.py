#!/usr/bin/python3
"""reference.py [--check] - writes the references of settings, metrics and problems in docs/ from the tables in proto/.

With --check it writes nothing, and fails if a page is not current. It needs only a C preprocessor ($CC)."""
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
TOKEN = re.compile(r'"(?:[^"\\]|\\.)*"|\w+|\S')
NOTE = "<!-- make update-reference writes this page from proto/. Do not edit it. -->"

Row = list[str]


# ---- reading proto/*.def ----

def read_rows(name: str, *options: str) -> Iterator[Row]:
    """Each row of a table as its macro's name and its arguments, with the string literals joined and unquoted."""
    command = [*shlex.split(os.getenv("CC", "cc")), "-E", "-P", *options, "-x", "c", str(TOP / "proto" / name)]
    row: Row = []
    depth = 0
    for token in TOKEN.findall(subprocess.check_output(command, text=True)):
        if token == ")":
            depth -= 1
        if depth == 0 and token == ")":
            yield row
        elif depth == 0 and token != "(":
            row = [token]
        elif (depth, token) in ((0, "("), (1, ",")):
            row.append("")
        elif token.startswith('"'):
            row[-1] += re.sub(r"\\(.)", r"\1", token[1:-1])
        else:
            row[-1] += token
        if token == "(":
            depth += 1


def select(rows: Sequence[Row], *macros: str) -> list[Row]:
    return [row[1:] for row in rows if row[0] in macros]


# ---- writing Markdown ----

def prose(text: str) -> str:
    return re.sub(r"([\\*<|\[`$])", r"\\\1", text)


def code(text: str) -> str:
    return "`" + text.replace("|", "\\|") + "`"


def code_list(names: Iterable[str]) -> str:
    return ", ".join(code(name) for name in names if name)


def table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "".join("| " + " | ".join(cells) + " |\n" for cells in (headings, ["---"] * len(headings), *rows))


# ---- settings ----

CHANGES = {"READ_ONLY": "restart", "ON_RELOAD": "SIGHUP"}
# The first pattern that matches the beginning of a name gives its section. The last one takes the rest.
BROKER_SUBJECTS = {
    "Listeners and connections": r".*listener|connection|max\.connections|socket\.|queued\.",
    "Security and quotas": r"ssl\.|sasl\.|authorizer|super\.|allow\.|initial\.scram|principal|quota\.",
    "Tiered storage and backups": r"remote\.|rsm\.|backup\.|log\.local\.|log\.remote\.|.*tiered",
    "Groups and transactions": r"groups?\.|offsets?\.|share\.|streams\.|transaction|producer",
    "Replication": r"replica\.|.*leader\.|follower\.|min\.insync|num\.replica|durability|controlled\.",
    "Topics and their logs": r"log\.(?!level|format|file)|compression|.*topic|message\.|num\.partitions|default\.",
    "The broker and its quorum": r"",
}


def describe_default(default: str) -> str:
    if default == "NULL":
        return "not set"
    return code(default.replace(",", ", ")) if default else "empty"


def describe_values(kind: str, valid: str) -> str:
    choices = [re.sub(r"\.\.$", " or more", choice).replace("..", " to ") for choice in valid.split("|") if choice]
    return kind.lower() + (": " + ", ".join(choices) if choices else "")


def broker_sections(rows: Sequence[Row]) -> str:
    sections: dict[str, list[Row]] = {subject: [] for subject in BROKER_SUBJECTS}
    settings = [[name, describe_default(default), describe_values(kind, valid), CHANGES.get(mode, "live"), prose(doc)]
                for name, kind, default, valid, mode, doc in select(rows, "BROKER")]
    settings += [[name, "not set", "string", "restart", prose(doc)] for name, doc in select(rows, "PROVIDER")]
    for name, *cells in sorted(settings):
        subject = next(subject for subject, pattern in BROKER_SUBJECTS.items() if re.match(pattern, name))
        sections[subject].append([code(name), *cells])
    return "".join(f"\n### {subject}\n" + table(["Setting", "Default", "Values", "Change", "Meaning"], cells)
                   for subject, cells in sections.items())


def topic_table(rows: Sequence[Row]) -> str:
    return table(["Setting", "Default", "Values", "Default comes from", "Meaning"], (
        [code(name), describe_default(default), describe_values(kind, valid), code_list(re.split("[ ,]+", synonyms)),
         prose(doc)] for name, kind, default, valid, synonyms, doc in sorted(select(rows, "TOPIC"))))


def reasons_table(rows: Sequence[Row], *macros: str) -> str:
    """The last field of such a row is the reason, or the id of a REASON."""
    reasons = {fields[0]: fields[1] for fields in select(rows, "REASON")}
    names: dict[str, list[str]] = {}
    for name, *_, reason in sorted(select(rows, *macros)):
        names.setdefault(reasons.get(reason, reason), []).append(name)
    return table(["Settings", "Why"], ([code_list(group), prose(reason)] for reason, group in names.items()))


def settings_page() -> str:
    rows = list(read_rows("settings.def"))
    return f"""# Reference of settings
{NOTE}

This page lists every setting of a broker and of a topic. [Settings](../hosts/settings.md) shows how to change them.
`man moldau-broker.conf` has the same list, and `man moldau-quorum.conf` has the settings of a quorum node. A name that
ends in `*` stands for all names with that beginning.

## Broker settings
The column *Change* says when a new value takes effect. With *restart*, the broker reads it when it starts. With
*SIGHUP*, it also reads it on that signal. A *live* setting can be changed at any time with `moldau configs set`.
{broker_sections(rows)}
## Topic settings
A topic that does not have a setting of its own takes the value of the broker settings that are named here. The first
of them that is set counts.

{topic_table(rows)}
## Settings without effect
Moldau accepts these settings of Kafka, so that existing files and tools keep working. A broker warns of each one in its
file.

{reasons_table(rows, "BROKER_NO_EFFECT", "DESCRIBED", "IGNORED")}
These are accepted for a topic:

{reasons_table(rows, "TOPIC_NO_EFFECT", "IGNORED_TOPIC")}
## Java plugins
Moldau loads no Java classes. If one of these settings names a plugin, a broker with TLS, SASL or ACLs does not start,
and any other broker logs a warning: {code_list(sorted(name for name, _ in select(rows, "PLUGIN")))}.
"""


# ---- metrics ----

METRIC_HEADINGS = ["Metric", "Type", "Labels", "Meaning"]
# What src/broker/agent/series/table.c appends to a family's name, by its shape.
RATES = ["_MeanRate", "_OneMinuteRate", "_FiveMinuteRate", "_FifteenMinuteRate"]
SPREAD = ["_Mean", "_Min", *(f"_{n}thPercentile" for n in (50, 75, 95, 98, 99, 999)), "_Max"]
SUFFIXES = {
    "GAUGE": [""], "TOTAL": [""], "QUANTILES": ["", "_count"], "TOTAL_AND_RATE": ["_total", "_rate"],
    "VALUE": ["_Value"], "RATES": RATES, "METER": ["_Count", *RATES], "HISTOGRAM": ["_Count", *SPREAD],
    "TIMER": ["_Count", *RATES, *SPREAD],
}


def subject_sections() -> str:
    sections: dict[str, list[Row]] = {}
    cells: list[Row] = []
    for macro, *fields in read_rows("metrics.def"):
        if macro == "SUBJECT":
            cells = sections[fields[0]] = []
            continue
        _, name, kind, labels, meaning = fields
        cells.append([code(name), kind, code_list(labels.split(", ")), prose(meaning)])
    return "".join(f"\n### {subject}\n" + table(METRIC_HEADINGS, cells) for subject, cells in sections.items())


def describe_labels(series: Iterable[str]) -> str:
    """The fixed labels of a family's series, each with its values."""
    values: dict[str, dict[str, None]] = {}
    for label, value in re.findall(r'(\w+)="(.*?)"', ",".join(series)):
        values.setdefault(label, {})[value] = None
    return "; ".join(f"{code(label)}: {', '.join(found)}" for label, found in values.items())


def counters_table() -> str:
    families: dict[tuple[str, str], list[str]] = {}
    for _, _, name, labels, meaning in read_rows("counters.def"):
        families.setdefault((name, meaning), []).append(labels)
    return table(["Counter", "Labels", "Meaning"], ([code(name), describe_labels(series), prose(meaning)]
                                                    for (name, meaning), series in sorted(families.items())))


def foreign_table(wanted: str) -> str:
    families: dict[tuple[str, str], list[str]] = {}
    for sets, name, labels, shape, _, _ in select(list(read_rows("series.def")), "SERIES"):
        if wanted in sets or sets == "ASKED":
            families.setdefault((name, shape), []).append(labels)
    return table(["Metrics", "Fixed labels"], (
        ["<br>".join(code(name + suffix) for suffix in SUFFIXES[shape]), describe_labels(series)]
        for (name, shape), series in families.items()))


def quorum_table() -> str:
    return table(["Metric", "Type", "Meaning"], ([code(name), kind, prose(meaning)]
                                                 for _, _, name, kind, meaning in read_rows("quorum_metrics.def")))


def metrics_page() -> str:
    return f"""# Reference of metrics
{NOTE}

This page lists every metric of a broker and of a quorum node. [Monitoring](../operating/monitoring.md) shows how to
collect them,
and which ones to begin with.

## A broker's metrics
Where every broker reports the same figure for the whole cluster, combine the brokers with `max`, not with `sum`.
{subject_sections()}
### Counters
{counters_table()}
## A quorum node's metrics
{quorum_table()}
## The names of Amazon MSK
A broker adds these with `?names=msk`, and a managed broker has them on port 11001. They mean what they mean in MSK.
Series of a single topic, partition, group or listener also have labels for those.

{foreign_table("MSK")}
## The names of Strimzi and kafka_exporter
A broker adds these with `?names=strimzi`. They mean what they mean in those projects.

{foreign_table("STRIMZI")}"""


# ---- problems ----

PLACEHOLDERS = {"{name}": "NAME", "{number}": "N", "{self}": "M", "{detail}": "..."}


def problem_text(text: str) -> str:
    """A summary or an advice as Markdown. Its commands are in backquotes already, and its pages become links."""
    for placeholder, word in PLACEHOLDERS.items():
        text = text.replace(placeholder, word)
    pieces = text.split("`")
    pieces[::2] = [re.sub(r"(?:docs/)?(\w+/([\w-]+\.md))", r"[\2](../\1)", prose(piece)) for piece in pieces[::2]]
    return "`".join(pieces)


def problem_headings() -> dict[str, str]:
    """For each problem's id, the comment that begins its part of the table."""
    parts = re.split(r"^/\* ---- (.*) ---- \*/$", (TOP / "proto/problems.def").read_text(), flags=re.MULTILINE)
    return {ident: heading.capitalize() for heading, part in zip(parts[1::2], parts[2::2], strict=True)
            for ident in re.findall(r"^PROBLEM\((\w+)", part, flags=re.MULTILINE)}


def problem_sections() -> str:
    rows = list(read_rows("problems.def", "-DPROBLEM_NOTE=PROBLEM_NOTE"))
    notes = {fields[0]: fields[1] for fields in select(rows, "PROBLEM_NOTE")}
    headings = problem_headings()
    sections: dict[str, list[Row]] = {}
    names = set()
    for ident, name, severity, _, summary, advice in select(rows, "PROBLEM"):
        if name in names:
            sys.exit(f"proto/problems.def has the code {name} twice")
        names.add(name)
        message = ("warning: " if severity == "WARNING" else "") + problem_text(summary)
        what_to_do = f"{problem_text(advice)} {notes.pop(ident, '')}".strip()
        sections.setdefault(headings[ident], []).append([code(name), message, what_to_do])
    if notes:
        sys.exit(f"proto/problems.def has notes for problems that it lacks: {', '.join(notes)}")
    return "".join(f"\n## {heading}\n" + table(["Code", "Message", "What to do"], cells)
                   for heading, cells in sections.items())


def problems_page() -> str:
    return f"""# Reference of problems
{NOTE}

[`moldau health`](../recovery/troubleshooting.md#reading-moldau-health) names each problem by one of these codes, and
so does the metric `moldau_problems`. Only the command finds `broker_address_wrong`, `listener_unreachable`,
`releases_differ`, `setting_overridden` and `settings_differ`, so the metric is always 0 for those. A warning leaves the
cluster `healthy`, and any other problem does not. In a message, N and M stand for the numbers of nodes or partitions,
NAME for a name, and three dots for details.
{problem_sections()}"""


def main() -> int:
    if sys.argv[1:] not in ([], ["--check"]):
        print(__doc__, file=sys.stderr)
        return 2
    status = 0
    pages = {"docs/reference/settings.md": settings_page(), "docs/reference/metrics.md": metrics_page(),
             "docs/reference/problems.md": problems_page()}
    for name, text in pages.items():
        path = TOP / name
        if path.exists() and path.read_text() == text:
            continue
        if sys.argv[1:]:
            print(f"{name} is not current: run make update-reference", file=sys.stderr)
            status = 1
        else:
            path.write_text(text)
    return status


if __name__ == "__main__":
    sys.exit(main())
