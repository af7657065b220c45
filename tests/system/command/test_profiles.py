"""How the command finds a cluster: by its name, by a profile, with AWS's files; and the completion of those names."""

import json
import os
import pty
import select
import shutil
import signal
import subprocess
import time
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.schema_registry import Registry
from harness.timing import scaled

TOOLS = Path(__file__).resolve().parents[3] / "tools"
NO_KEY = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_ENDPOINT_URL": "", "AWS_ENDPOINT_URL_KAFKA": ""}


def moldau(plane, line, status=0, stdin=None, **variables):
    r = subprocess.run(
        [f"{BUILD}/moldau", *line.split()],
        env={**os.environ, **plane.env, **variables},
        input=stdin,
        capture_output=True,
        text=True,
        timeout=scaled(120),
        check=False,
    )
    assert r.returncode == status, (line, r.stderr)
    return r


def topics(plane, options="", **variables):
    return [topic["name"] for topic in json.loads(moldau(plane, f"topics list -o json {options}", **variables).stdout)]


def use_a_managed_cluster(plane):
    moldau(plane, "clusters create shop --zones a,b --auth iam,scram")
    moldau(plane, "topics create orders gone --cluster shop")
    assert "on the cluster shop (127." in moldau(plane, "topics delete gone", MOLDAU_CLUSTER="shop").stderr
    wait_for("one topic", lambda: topics(plane, MOLDAU_CLUSTER="shop") == ["orders"])
    assert topics(plane) == topics(plane, "-b 127.0.0.1:9092", MOLDAU_CLUSTER="shop") == ["local"]
    assert "no such cluster" in moldau(plane, "topics list --cluster sho", 1).stderr
    assert (
        "two clusters" in moldau(plane, "topics list", 2, MOLDAU_CLUSTER="shop", MOLDAU_BOOTSTRAP="127.0.0.1:1").stderr
    )

    moldau(plane, "users set alice --cluster shop --password-file /dev/stdin", stdin="alice-secret")
    moldau(plane, "acls add --cluster shop --allow-principal User:alice --operation Describe --topic orders")
    moldau(plane, "acls --cluster add --allow-principal User:alice --operation Describe --cluster=shop")
    wait_for("both ACLs", lambda: "kafka-cluster" in moldau(plane, "acls list --cluster shop --cluster").stdout)
    assert topics(plane, "--cluster shop -X sasl.username=alice -X sasl.password=alice-secret") == ["orders"]
    moldau(plane, "topics list --cluster shop -X sasl.username=alice -X sasl.password=wrong", 3)


def use_aws_files(plane):
    Path("credentials").write_text(
        f"[other]\naws_access_key_id = x\n\n; mine\n[ work ]\r\naws_access_key_id={plane.env['AWS_ACCESS_KEY_ID']}\r\n"
        f"aws_secret_access_key = {plane.env['AWS_SECRET_ACCESS_KEY']}\r\n"
    )
    Path("config").write_text(
        f"[profile work]\nendpoint_url = {plane.url}\ns3 =\n  endpoint_url = http://127.0.0.1:1\n"
        "[profile sso]\nsso_session = s\n"
    )
    os.environ.update(AWS_SHARED_CREDENTIALS_FILE="credentials", AWS_CONFIG_FILE="config")
    assert topics(plane, "--cluster shop", **NO_KEY, AWS_PROFILE="work") == ["orders"]
    assert "export-credentials" in moldau(plane, "clusters list", 2, **NO_KEY, AWS_PROFILE="sso").stderr
    assert "no such AWS profile" in moldau(plane, "clusters list", 2, **NO_KEY, AWS_PROFILE="none").stderr


def use_profiles(plane, registry):
    os.environ.update(MOLDAU_PROFILES="", XDG_CONFIG_HOME=os.path.abspath("home/config"))
    file = Path("home/config/moldau/profiles.json")
    moldau(
        plane, f"profile create work --cluster shop --aws-profile work -r {registry.url} -X basic.auth.user.info=u:p"
    )
    moldau(plane, "profile create dev -b 127.0.0.1:9092")
    assert file.stat().st_mode & 0o777 == 0o600 and topics(plane, "--profile work", **NO_KEY) == ["orders"]
    moldau(plane, "profile use work")
    assert topics(plane, **NO_KEY) == ["orders"]
    assert topics(plane, MOLDAU_PROFILE="dev") == topics(plane, MOLDAU_BOOTSTRAP="127.0.0.1:9092") == ["local"]
    assert [(p["name"], p["current"]) for p in json.loads(moldau(plane, "profile list -o json").stdout)] == [
        ("work", True),
        ("dev", False),
    ]
    assert "u:p" not in moldau(plane, "profile describe").stdout

    registry.add("orders-value", '"string"')
    moldau(plane, "produce orders --value-schema orders-value", stdin='"decoded"')
    assert moldau(plane, "consume orders --last 1").stdout == '"decoded"\n'
    with Registry("Bearer t") as other:  # gets neither the profile's password nor the cluster's token
        assert "without credentials" in moldau(plane, f"consume orders --last 1 -r {other.url}", 1).stderr
        moldau(plane, f"clusters set-registry shop {other.url} -X bearer.auth.token=t")
        assert "without credentials" in moldau(plane, "consume orders --last 1 --cluster shop", 1).stderr
        other.add("orders-value", '"string"')
        assert moldau(plane, "consume orders --last 1 --cluster shop -X bearer.auth.token=t").stdout == '"decoded"\n'
        moldau(plane, "clusters set-registry shop none")
    assert moldau(plane, "consume orders --last 1 --cluster shop").stdout.endswith("\x0edecoded\n")

    file.chmod(0o640)
    assert "chmod 600" in moldau(plane, "topics list", 2).stderr
    file.chmod(0o600)
    for wrong in "create dev -b h:1", "create a/b -b h:1", "create new", "set dev -r ftp://h", "use absent":
        assert plane.run(f"{BUILD}/moldau", "profile", *wrong.split()).returncode in (1, 2)
    moldau(plane, "profile delete work")
    assert topics(plane) == ["local"] and list(json.loads(file.read_text())["profiles"]) == ["dev"]


def complete_in_zsh(typed, expected):
    os.mkdir("functions")
    shutil.copy(TOOLS / "moldau.zsh", "functions/_moldau")
    pid, terminal = pty.fork()
    if pid == 0:
        os.execlp("zsh", "zsh", "-f", "-i")  # noqa: S606
    os.write(
        terminal,
        b"fpath=($PWD/functions ${(M)fpath:#*/Completion(|/Base|/Unix)}); autoload compinit; "
        b"compinit -D -u; echo RE''ADY\n",
    )
    shown, deadline = b"", time.monotonic() + 60
    for wanted, then in (b"READY", typed + b"\t"), (expected, b""):
        while wanted not in shown:
            assert select.select([terminal], [], [], max(0, deadline - time.monotonic()))[0], shown
            shown += os.read(terminal, 4096)
        os.write(terminal, then)
    os.kill(pid, signal.SIGKILL)


def complete_names(plane):
    def complete(*words):
        return plane.run(f"{BUILD}/moldau", "__complete", *words).stdout.split()

    assert complete("consume", "--cluster", "") == complete("clusters", "delete", "s") == ["shop"]
    assert complete("consume", "--profile", "") == complete("profile", "use", "") == ["dev"]
    assert complete("groups", "reset", "g", "--cluster", "shop", "-t", "") == ["orders"]
    assert complete("topics", "list", "--int") == ["--internal"] and complete("topics", "create", "--int") == []
    for command in complete(""):
        if "unknown command" in (usage := plane.run(f"{BUILD}/moldau", command, "--", "").stderr):
            verbs = {line.split()[2] for line in usage.splitlines()[1:]}
            assert set(complete(command, "")) == verbs, command
    os.environ.update(plane.env, PATH=f"{BUILD}:{os.environ['PATH']}", HOME=os.path.abspath("home"))
    fish = plane.run(
        "fish", "--no-config", "-c", f"source '{TOOLS}/moldau.fish'; complete -C 'moldau consume --cluster shop or'"
    )
    assert fish.stdout == "orders\n", fish.stderr
    complete_in_zsh(b"moldau consume --cluster shop ord", b"ers")


@isolated
def test_clusters_are_found_by_name():
    with ControlPlane(dev=True) as plane, Registry(Registry.basic("u:p")) as registry:
        wait_for("the broker", lambda: plane.run(f"{BUILD}/moldau", "topics", "create", "local").returncode == 0)
        use_a_managed_cluster(plane)
        use_aws_files(plane)
        use_profiles(plane, registry)
        complete_names(plane)
