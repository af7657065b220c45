"""The drill's applications (tests/drill) on a cluster in Kubernetes."""

import contextlib
import json
import subprocess
from pathlib import Path

from applications import PARTITIONS, TOPICS, Access, Applications, standard_set
from judge import Judge, summarize

from chart import MOLDAU
from managed import say

KAFKA_VERSION = "4.2.x.kraft"       # The applications need share groups.


@contextlib.contextmanager
def judged_by_applications(cluster, effect):
    """The block is one operation. A cluster can have only one such block, since it leaves its records behind."""
    def moldau(*arguments):
        subprocess.run([MOLDAU, *arguments, "--bootstrap", cluster.bootstrap(), "--timeout", "120"], check=True)

    commands = json.loads(Path("libraries.json").read_text())
    chosen = standard_set(commands)
    for topic in TOPICS:
        moldau("topics", "create", topic, "--partitions", str(PARTITIONS))
    for app in chosen:
        if app.kind == "share":
            moldau("configs", "set", "--group", app.name, "share.auto.offset.reset=earliest")
    with contextlib.closing(Applications(commands, Access(cluster.bootstrap()))) as apps:
        judge = Judge(apps)
        apps.start_gradually(chosen)
        judge.settle()
        judge.prepare_newcomers(TOPICS)
        judge.begin()
        judge.start_newcomers()
        yield judge
        rows, faults = judge.finish(effect)
        for line in summarize(rows):
            say(line)
        assert not faults, faults
        apps.stop(chosen)
