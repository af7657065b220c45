"""The shell blocks of the pages for users and operators, run as they are written there.

The blocks of a page run one after the other in one shell, beside what ./quickstart starts. A comment on the line before
a block changes that: "run by PATH" names another test that runs it, "not run: REASON" says why none can, and "runs
until it is stopped" is for a server, which must print that it is ready. manual.py has the rules for the output
that a page shows."""

import os
import re
import subprocess
import urllib.request
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.manual import BLOCK, PAGES, TOP, Example, examples, run_in_one_shell, shell_blocks
from harness.procs import Pair
from harness.timing import scaled

SERVER = "runs until it is stopped"
# A script is faster than a reader, so it lets a new topic's replicas get in sync before it asks for the health.
WAIT_FOR_HEALTH = """moldau() {
    [ "$1" != health ] || for _ in $(seq 300); do command moldau "$@" >/dev/null && break; sleep 0.2; done
    command moldau "$@"
}
"""


def search_path():
    Path("build").symlink_to(BUILD)
    return f"{BUILD}:/usr/bin:/bin"


def test_every_block_is_run_or_says_why_not():
    for page in PAGES:
        assert "\n\n    " not in BLOCK.sub("block", page.read_text()), f"{page.name}: use a fenced block"
        for comment, language, text in BLOCK.findall(page.read_text()):
            assert language and language not in ("bash", "shell", "console"), f"{page.name}: the language of {text}"
            if comment.startswith("run by "):
                assert page.name in (TOP / comment.removeprefix("run by ")).read_text(), (page.name, comment)
            else:
                assert comment in ("", SERVER) or comment.startswith("not run: "), (page.name, comment)


def test_shown_output_must_match_apart_from_what_varies():
    def missing(shown, output):
        return Example(Path("page.md"), "heading", "", "true", shown).missing(output)
    assert not missing("took 3 s on 2026-12-30T05:21:50.658Z\n...\nA  B", "x\nA B\ntook 12 ms on 2027-01-02T10:00:00Z")
    assert not missing("broker 3 is ...", "broker 3 is down")
    for line in "brokers 3 of 3 alive", "brokers 2 of 3", "brokers 3 ...":
        assert missing(line, "brokers 2 of 3 alive") == [line]


@isolated
def test_the_commands_succeed_and_print_what_the_pages_show():
    path, pages = search_path(), {page: examples(page, "") for page in PAGES}
    assert not [example for blocks in pages.values() for example in blocks if "sudo" in example.script]
    with ControlPlane(dev=True) as plane:
        wait_for("the broker", lambda: plane.run(f"{BUILD}/moldau", "health").returncode == 0)
        environment = {**os.environ, **plane.env, "PATH": path, "MOLDAU_PROFILES": "profiles.json"}
        for blocks in filter(None, pages.values()):
            blocks[0].script = WAIT_FOR_HEALTH + blocks[0].script
            run_in_one_shell(blocks, env=environment)
            # The next page may use the same name.
            for cluster in plane.msk.list_clusters()["ClusterInfoList"]:
                assert plane.clusters("delete", cluster["ClusterArn"]).returncode == 0


def test_the_reference_has_every_metric_of_a_broker():
    listed = set(re.findall(r"`(\w+)`", (TOP / "docs/reference/metrics.md").read_text()))
    pair = Pair()
    try:
        pair.start()
        pair.moldau("topics", "create", "t")
        url = f"http://127.0.0.1:{pair.metrics_port}/metrics?names=msk&names=strimzi"
        with urllib.request.urlopen(url, timeout=scaled(60)) as response:
            served = set(re.findall(r"^# TYPE (\S+)", response.read().decode(), re.MULTILINE))
    finally:
        pair.finish()
    assert len(served) > 200 and served <= listed, served - listed


@isolated
def test_the_servers_become_ready():
    environment = {**os.environ, "PATH": search_path()}
    for number, command in enumerate(block for page in PAGES for block in shell_blocks(page, SERVER)):
        directory, log = Path(str(number)), Path(f"{number}.log")
        directory.mkdir()
        (directory / "build").symlink_to(BUILD)
        with log.open("w") as output, subprocess.Popen(["sh", "-c", f"exec {command}"], cwd=directory, env=environment,
                                                       stdout=output, stderr=output) as server:
            try:
                wait_for(command, lambda log=log: re.search("^ready", log.read_text(), re.MULTILINE), 60)
            finally:
                server.terminate()
        assert server.returncode == 0, log.read_text()
