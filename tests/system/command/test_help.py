"""The help of the moldau command, and the commands that its messages suggest."""
import os
import re
import subprocess

import pytest

from harness.cluster import BUILD
from harness.timing import scaled


def moldau(*args):
    return subprocess.run([os.path.join(BUILD, "moldau"), *args], capture_output=True, text=True, timeout=scaled(60),
                          check=False)


def list_commands():
    """Each command of the overview, with the subcommands that are listed below it."""
    rows = re.findall(r"^  ([a-z-]+) .*\n((?: {18}.*\n)*)", moldau("--help").stdout, re.M)
    return {name: re.findall(r"[a-z-]+", verbs) for name, verbs in rows}


def read_examples(text):
    return text.partition("\nexamples:\n")[2].partition("\n\n")[0].replace("\\\n", "").splitlines()


def test_the_overview_lists_every_subcommand_and_each_has_its_own_help():
    commands = list_commands()
    assert "restore" in commands["topics"] and "reset" in commands["groups"] and commands["health"] == []
    for name, verbs in commands.items():
        text = moldau(name, "--help").stdout
        listed = text.partition("\nsubcommands:\n")[2].partition("\n\n")[0]
        assert text.startswith(f"usage: moldau {name} ") and re.findall(r"^  (\S+)", listed, re.M) == verbs
        for verb in verbs:
            own = moldau(name, verb, "--help").stdout
            assert own.startswith(f"usage: moldau {name} {verb} ") and own == moldau("help", name, verb).stdout


def test_a_subcommands_help_has_only_its_own_options_and_examples():
    text = moldau("hosts", "init", "--help").stdout
    assert re.search(r"^  --zones \S+ +zones to assign", text, re.M) and "--output" in text and "--stop-all" not in text
    assert [line.split()[:3] for line in read_examples(text)] == [["moldau", "hosts", "init"]]
    overview = moldau("hosts", "--help").stdout
    assert "--zones" not in overview
    assert "--provisional" in overview, "the previous release's Ansible role looks for it there"


def test_help_has_examples_that_are_understood():
    commands = list_commands()
    for name in commands.keys() - {"version"}:
        examples = read_examples(moldau(name, "--help").stdout)
        assert examples and "examples" not in moldau(name, "--nonsense").stderr, name
        for command, word, rest in re.findall(r"moldau ([a-z-]+) ([a-z-]*)([^|\n]*)", "\n".join(examples)):
            text = moldau("help", command, word).stdout
            for option in re.findall(r"--[a-z0-9-]+", word + rest):
                assert f"\n  {option} " in text, (command, word, option)


@pytest.mark.parametrize(("given", "repeated"), [
    ([], ""),
    (["-b", "kafka-1:9092"], " --bootstrap kafka-1:9092"),
    (["--profile", "bob's; x"], " --profile 'bob'\\''s; x'"),
    (["--cluster", "shop", "-X", "sasl.password=secret"], " --cluster shop"),
    (["-X", "bootstrap.servers=kafka-1:9092"], " --property 'bootstrap.servers=kafka-1:9092'"),
])
def test_a_suggested_command_names_the_cluster_that_the_user_named(given, repeated):
    assert f"`moldau transactions hanging{repeated}`" in moldau("transactions", "abort", "orders", *given).stderr


def test_a_mistyped_property_is_not_repeated():
    refused = moldau("topics", "list", "-X", "sasl.password:secret")
    assert refused.returncode == 2 and "NAME=VALUE" in refused.stderr and "secret" not in refused.stderr
