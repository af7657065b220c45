#!/usr/bin/python3
"""nightly.py CHECK RECORD MINUTES PART... - runs the long checks that passed longest ago, for ./check --nightly.

CHECK is the command that runs a part, and RECORD the file with a line of JSON for each earlier run. A part is begun
only if the time of its last run fits into what is left of MINUTES, but the first one always is. Each gets a new seed in
$CHECK_SEED, unless its last run has failed.
Exit status: 0 none that ran has failed, 1 one has failed, 2 wrong usage or another run is under way.
"""
import fcntl
import json
import math
import os
import random
import re
import shlex
import subprocess
import sys
import time
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from typing import TextIO

UNKNOWN_SECONDS = 900
SEED_MAX = 980_000  # From 1,000,000 on, the seeds of the cluster's simulator have backups.


@dataclass
class Run:
    part: str
    began: str
    seconds: int
    seed: int
    result: str  # passed, failed, or skipped if some of its tests cannot run on this machine


def read_record(record: TextIO) -> list[Run]:
    runs = []
    for number, line in enumerate(record, 1):
        try:
            runs.append(Run(**json.loads(line)))
        except (ValueError, TypeError):
            print(f"nightly: line {number} of {record.name} is damaged, and is ignored", file=sys.stderr)
    return runs


def order_parts(parts: list[str], runs: list[Run]) -> list[str]:
    """By the order of the record, since a wrong clock would otherwise keep a part from running."""
    last_pass = {run.part: index for index, run in enumerate(runs) if run.result != "failed"}
    last_run = {run.part: index for index, run in enumerate(runs)}
    # A part that fails every night would take the time of all others, so it waits for those that never ran.
    return sorted(parts, key=lambda part: (last_pass.get(part, -1), last_run.get(part, -1)))


def choose_seed(part: str, runs: list[Run]) -> int:
    """A new seed would pass over a rare bug, and its failure would be forgotten after one night."""
    own = [run for run in runs if run.part == part]
    return own[-1].seed if own and own[-1].result == "failed" else random.randrange(10_001, SEED_MAX)


def run_part(check: str, part: str, seed: int) -> Run:
    began, start = datetime.now(UTC), time.monotonic()
    print(f"== {part}; to repeat it: CHECK_SEED={seed} ./check --long {part}", flush=True)
    last_line = ""
    with subprocess.Popen([*shlex.split(check), "--long", part], env={**os.environ, "CHECK_SEED": str(seed)},
                          stdout=subprocess.PIPE, text=True, errors="replace") as process:
        for last_line in process.stdout or ():
            print(last_line, end="", flush=True)
    result = "passed" if re.search(r"\b0 skipped", last_line) else "skipped"
    if process.returncode != 0:
        result = "failed"
    return Run(part, began.isoformat(timespec="seconds"), math.ceil(time.monotonic() - start), seed, result)


def run_parts(check: str, record: TextIO, minutes: int, parts: list[str]) -> list[Run]:
    earlier = read_record(record)
    seconds = {run.part: run.seconds for run in earlier}
    deadline = time.monotonic() + 60 * minutes
    runs: list[Run] = []
    for part in order_parts(parts, earlier):
        if runs and time.monotonic() + seconds.get(part, UNKNOWN_SECONDS) > deadline:
            continue
        runs.append(run_part(check, part, choose_seed(part, earlier)))
        print(json.dumps(asdict(runs[-1])), file=record, flush=True)
    return runs


def main() -> int:
    if len(sys.argv) < 5 or not sys.argv[3].isdecimal():
        print(__doc__, file=sys.stderr)
        return 2
    check, path, minutes, *parts = sys.argv[1:]
    with open(path, "a+", errors="replace") as record:
        try:
            fcntl.flock(record, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print(f"nightly: another run is under way, and has {path}", file=sys.stderr)
            return 2
        record.seek(0)
        runs = run_parts(check, record, int(minutes), parts)
    for run in runs:
        print(f"{run.part:<14}{run.result:<9}{run.seconds:>6} s   seed {run.seed}")
    print(f"{len(runs)} of {len(parts)} parts have run; the record is {path}")
    return 1 if any(run.result == "failed" for run in runs) else 0


if __name__ == "__main__":
    sys.exit(main())
