"""The image with volumes of other owners, with a volume that is added later, and with files that it does not read."""

import fcntl
import os
import re
import signal
from pathlib import Path

import pytest

from harness.cluster import wait_for
from harness.image import ImageContainer, make_image, share_image
from harness.isolated import isolated_with_users, sh

LOGS = "/var/lib/kafka/data"
VARIABLES = {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092", "KAFKA_CREATE_TOPICS": "orders:1:1",
             "KAFKA_WORKERS": "1"}
CONSUME = "moldau consume orders --from-beginning -e"


@pytest.fixture(scope="module", autouse=True)
def image(tmp_path_factory):
    yield from share_image(tmp_path_factory)


def create(name="kafka", **options):
    return ImageContainer(make_image(), name, variables=VARIABLES, **options)


def find_users(container):
    """Of its daemons, and of `moldau dev`."""
    script = "for p in /proc/[0-9]*; do ! grep -q '^Name:.moldau' $p/status || grep ^Uid: $p/status; done 2>/dev/null"
    return set(re.findall(r"\d+", container.attempt(script).stdout))


def expect_refusal(container, reason):
    assert container.start().wait() == 2 and reason in container.log(), container.log()


@isolated_with_users
def test_the_broker_runs_as_the_owner_of_its_volume_and_never_as_root():
    for owner, user in (1000, 1000), (0, 10001):
        sh(f"install -d -o {owner} -g {owner} -m 700 volume-{owner}")
        container = create(f"kafka{owner}", mounts={LOGS: f"volume-{owner}"},
                           command=["bash", "-c", "/etc/confluent/docker/run; exit"]).start().wait_for_log()
        assert find_users(container) == {str(user)}
        assert {path.lstat().st_uid for path in Path(f"volume-{owner}").rglob("*")} == {user}
        container.run("moldau-health && moldau quorum status")
        container.stop(signal.SIGKILL)


@isolated_with_users
def test_a_user_that_is_set_stays_and_its_data_is_taken_over_later():
    container = create(mounts={LOGS: "volume"}, user="0:0").start().wait_for_log()
    container.run("moldau produce orders", stdin="kept\n")
    assert find_users(container) == {"0"} and container.stop() == 0
    for name, options in ("default", {}), ("unprivileged", {"user": "10001:10001"}):
        container = create(name, mounts={LOGS: "volume"}, **options).start().wait_for_log()
        assert find_users(container) == {"10001"} and container.run(f"moldau-health && {CONSUME}") == "kept\n"
        assert container.stop() == 0
        if name == "default":
            os.chown("volume/moldau-data/quorum.port", 0, 0)
            assert container.start().wait_for_log().stop() == 0


@isolated_with_users
def test_root_gives_away_nothing_but_the_data():
    sh("install -d -g 1000 -m 2770 srv", "mkdir srv/data", "touch srv/data/key")
    container = create(mounts={"/srv": "srv"}, command=["--dir", "/srv/data"]).start().wait_for_log()
    assert find_users(container) == {"10001"} and os.stat("srv/data/key").st_uid == 0 and os.stat("srv").st_gid == 1000
    assert container.stop() == 0
    sh("mkdir -p volume/moldau-data/keys", "touch volume/moldau-data/key")
    mounts = {LOGS: "volume", f"{LOGS}/moldau-data/key": "srv/data/key", f"{LOGS}/moldau-data/keys": "srv"}
    create("nested", mounts=mounts).start().wait_for_log()
    assert os.stat("srv/data/key").st_uid == 0


@isolated_with_users
def test_no_cluster_starts_empty_beside_its_data_or_on_another_one():
    sh("mkdir -p above/moldau-data above/data empty", "touch above/moldau-data/quorum.port")
    expect_refusal(create(mounts={"/var/lib/kafka": "above", LOGS: "empty"}), "/var/lib/kafka/moldau-data")
    # Another container finishes its move to the volume while this one waits.
    sh("cp -a above own")
    lock = os.open("empty", os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    second = create("second", mounts={"/var/lib/moldau": "own", LOGS: "empty"}).start()
    wait_for("it waits for the volume", lambda: "->" in Path("/proc/locks").read_text())
    sh("cp -a above/moldau-data empty")
    os.close(lock)
    assert second.wait() == 2 and "a volume of its own" in second.log() and Path("own/moldau-data").exists()


@isolated_with_users
def test_the_other_programs_give_up_root_too():
    daemon = create(command=["moldau-quorum", "--data-dir", "quorum", "--listen", "127.0.0.1:1234"]).start()
    assert find_users(daemon.wait_for_log("started")) == {"10001"}
    msk = ImageContainer(make_image(), "msk", command=["msk"]).start().wait_for_log()
    assert find_users(msk) == {"10001"}
    msk.run("moldau-health")


@isolated_with_users
def test_the_data_moves_to_a_volume_that_is_added_later():
    container = create(mounts={"/var/lib/moldau": "anonymous"}).start().wait_for_log()
    container.run("moldau produce orders", stdin="before\n")
    container.stop(signal.SIGKILL)
    # With layers on two file systems, an overlay's files have another device number than its directories.
    sh("mkdir small lower full", "mount -t tmpfs -o size=4k small small", "mkdir small/layer small/work",
       "mount -t overlay -o lowerdir=lower,upperdir=small/layer,workdir=small/work full full")
    container.mounts[LOGS] = "full"
    expect_refusal(container, "cannot move the data")
    assert os.listdir("full") == [] and "No space left" in container.log()

    sh("mount -o remount,size=1g small", "ln -s full volume", "chown 1000 full", "chmod 700 full",
       "mkdir -p volume/moldau-data.partial/left")
    container.mounts[LOGS] = "volume"
    container.start().wait_for_log().run("moldau produce orders", stdin="after\n")
    assert container.stop() == 0 and os.listdir("volume") == ["moldau-data"]
    assert not Path("volume/moldau-data/left").exists()
    del container.mounts[LOGS]
    expect_refusal(container, "was moved to a volume")
    container.variables["MOLDAU_KAFKA_VARIABLES"] = "false"
    expect_refusal(container, "was moved to a volume")

    # After `docker compose down`, with a move that was interrupted before or after its copy was complete.
    os.rename("volume/moldau-data", "volume/moldau-data.partial")
    container = create("recreated", mounts={LOGS: "volume"})
    expect_refusal(container, "was interrupted")
    os.rename("volume/moldau-data.partial", "volume/moldau-data.copied")
    assert container.start().wait_for_log().run(CONSUME) == "before\nafter\n"


@isolated_with_users
def test_a_mounted_file_of_settings_is_never_ignored_silently():
    Path("config").mkdir()
    Path("config/server.properties").write_text("log.retention.hours=-1\n")
    for number, (path, source) in enumerate([("/opt/kafka/config", "config"), ("/etc/kafka/kraft", "config"),
                                             ("/srv/server.properties", "config/server.properties")]):
        expect_refusal(create(f"kafka{number}", mounts={path: source}), f"would ignore this file of settings\n  {path}")
    # A new volume gets the image's own files.
    container = create(mounts={"/project": "config", "/etc/kafka": "new"}).start().wait_for_log()
    assert re.findall(r"(\S+) is not read", container.log()) == ["/project/server.properties"]
    Path("config/server.properties").write_text("listeners=SASL_PLAINTEXT://:9092\n")
    expect_refusal(create("secured", mounts={"/project": "config"}), "would ignore this file")


@isolated_with_users
def test_a_secured_file_below_a_mount_stops_the_broker_and_others_are_named():
    sh("mkdir -p project/docker/kafka/config/kraft project/pipe", "mkfifo project/pipe/server.properties")
    files = {"docker/server.properties": "listeners=SASL_PLAINTEXT://:9092\n",
             "docker/kafka/config/kraft/broker.properties": "ssl.client.auth=required\n"}
    for number, (name, text) in enumerate(files.items()):
        Path("project", name).write_text(text)
        expect_refusal(create(f"kafka{number}", mounts={"/project": "project"}), f"of settings\n  /project/{name}")
        Path("project", name).write_text("num.partitions=3\n")
    container = create(mounts={"/project": "project"}).start().wait_for_log()
    assert len(re.findall(r"/project/docker/\S+ is not read", container.log())) == 2
    Path("project/docker/server.properties").chmod(0o600)
    expect_refusal(create("unreadable", mounts={"/project": "project"}, user="10001:10001"), "would ignore this file")
