#!/usr/bin/python3
"""check-format.py [--fix] [REVISION] - clang-format on the lines of C that have changed since REVISION.

The default is where this branch has left main. Files in linters.exempt are left out. Exit status: 0 clean, 1 findings.
"""
import argparse
import difflib
import re
import shutil
import subprocess
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
COLUMNS_MAX = 120
# clang-format cannot set a comment off with tabs, as the project does.
BEFORE_COMMENT = re.compile(r"(?<=\S)[ \t]+(?=/\*)")
LAYOUT = re.compile(r'[\s\\"]')
SHORT_ENUM = re.compile(r"\benum\b[^{]*\{.*\}")
# After such a comment, clang-format would indent the constants as far as the brace.
ENUM_COMMENT = re.compile(r"^((?:typedef )?enum\b[^{]*\{)[ \t]+/\*.*\*/$")
COMPARISON = re.compile(r"\s[<>]\s")


def git(*arguments: str) -> str:
    """Its output. A tarball has no history, and so no changed lines."""
    if not (TOP / ".git").exists() or not shutil.which("git"):
        return ""
    return subprocess.run(["git", *arguments], cwd=TOP, capture_output=True, text=True, check=False).stdout


def find_default_revision() -> str:
    """Lines that are older than .clang-format are not checked."""
    base = git("merge-base", "HEAD", "main").strip() or "HEAD"
    added = git("log", "-1", "--diff-filter=A", "--format=%H", f"{base}..HEAD", "--", ".clang-format").strip()
    return added or base


def find_changed_lines(revision: str) -> dict[str, set[int]]:
    changed: dict[str, set[int]] = {}
    lines: set[int] = set()
    for line in git("diff", "-U0", "--no-prefix", "--diff-filter=d", revision, "--", "*.c", "*.h").splitlines():
        if line.startswith("+++ "):
            lines = changed.setdefault(line[4:], set())
        elif hunk := re.match(r"@@ \S+ \+(\d+)(?:,(\d+))?", line):
            lines.update(range(int(hunk[1]), int(hunk[1]) + int(hunk[2] or 1)))
    return changed


def is_acceptable(old: list[str], new: list[str]) -> bool:
    """Whether the lines that clang-format proposes may replace these."""
    old_text, new_text = "".join(old), "".join(new)
    # Without a column limit, it may propose lines that are too long.
    if any(len(line.rstrip("\n").expandtabs()) > COLUMNS_MAX for line in new):
        return False
    # It reads C as C++, and takes `a < b, c > d` for the brackets of a template.
    if len(COMPARISON.findall(new_text)) < len(COMPARISON.findall(old_text)):
        return False
    # The difference may show a line as moved. Taking only one half of that move would delete or repeat it.
    return LAYOUT.sub("", new_text) == LAYOUT.sub("", old_text)


def format_lines(name: str, numbers: set[int]) -> tuple[list[str], list[str]]:
    """The file as it is, and with the statements at these lines formatted."""
    before = (TOP / name).read_text().splitlines(keepends=True)
    ranges = [f"--lines={n}:{n}" for n in numbers if not SHORT_ENUM.search(before[n - 1])]
    if not ranges:
        return before, before
    given = [ENUM_COMMENT.sub(r"\1", line) for line in before]
    after = subprocess.check_output(["clang-format", *ranges, f"--assume-filename={name}"], input="".join(given),
                                    cwd=TOP, text=True)
    written = {BEFORE_COMMENT.sub(" ", line): original for line, original in zip(given, before, strict=True)}
    lines = [line if line in before else written.get(BEFORE_COMMENT.sub(" ", line), line)
             for line in after.splitlines(keepends=True)]
    result: list[str] = []
    for _, old, old_end, new, new_end in difflib.SequenceMatcher(None, before, lines, autojunk=False).get_opcodes():
        is_short_enum = any(SHORT_ENUM.search(line) for line in before[old:old_end])
        if not is_short_enum and is_acceptable(before[old:old_end], lines[new:new_end]):
            result += lines[new:new_end]
        else:
            result += before[old:old_end]
    return before, result


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fix", action="store_true", help="rewrite the files")
    parser.add_argument("revision", nargs="?", default=find_default_revision())
    options = parser.parse_args()
    exempt = set((TOP / "tools/build/linters.exempt").read_text().splitlines())
    status = 0
    for name, numbers in find_changed_lines(options.revision).items():
        if name in exempt or not numbers:
            continue
        before, after = format_lines(name, numbers)
        if before != after and options.fix:
            (TOP / name).write_text("".join(after))
        elif before != after:
            sys.stdout.writelines(difflib.unified_diff(before, after, name, name + " (formatted)", n=0))
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
