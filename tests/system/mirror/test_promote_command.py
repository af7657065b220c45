"""What moldau mirror tells an operator who is about to give up the source."""
import confluent_kafka
import pytest

from cluster import wait_for

from .mirrors import Mirror, commit, committed, fill, read_committed, serve_broker, unique, wait_committed

VALUES = [b"%d" % i for i in range(10)]


@pytest.fixture(scope="module")
def source():
    yield from serve_broker({})


@pytest.fixture(scope="module")
def target():
    yield from serve_broker({})


@pytest.fixture
def mirror(target):
    made = Mirror(target, unique("m"))
    yield made
    made.command("delete", check=False)


def add_topic(cluster, name):
    cluster.create_topic(name)
    fill(cluster, name, VALUES)
    return name


def test_a_mirror_without_topics_is_not_promoted(source, mirror):
    mirror.create({"bootstrap.servers": f"PLAINTEXT://{source.bootstrap}, PLAINTEXT://{source.bootstrap}"})
    assert mirror.describe()["bootstrap_servers"] == f"{source.bootstrap},{source.bootstrap}"
    unknown = mirror.command("promote", "orders", check=False).stderr
    assert "no topic named orders" in unknown and "topics create" not in unknown
    refused = mirror.command("promote", check=False)
    assert refused.returncode == 1 and "no topics" in refused.stderr
    assert mirror.describe()["state"] == "mirroring"
    assert mirror.json("promote", "--force")["state"] == "promoted"


def test_a_failed_topic_is_named_once_the_others_are_writable(source, target, mirror):
    slow, gone = add_topic(source, f"{mirror.name}-a"), add_topic(source, f"{mirror.name}-gone")
    mirror.create(source, "--throttle", "50K")
    mirror.wait_copied(gone, 10)
    source.moldau("topics", "delete", gone)
    mirror.wait_failed(gone, "no longer has")
    fill(source, slow, [b"x" * 10000] * 15)
    failed = mirror.command("promote", check=False)
    assert failed.returncode == 1 and mirror.topic(slow)["state"] == "promoted"
    assert "no longer has" in failed.stderr and f"moldau mirror promote {mirror.name} {gone} --force" in failed.stderr
    assert len(read_committed(target, slow)) == 25
    mirror.command("promote", gone, "--force")
    assert mirror.json("promote")["state"] == "promoted"


def test_topics_and_groups_that_were_left_out_are_named(source, target, mirror):
    topic, taken = add_topic(source, mirror.name), add_topic(source, f"{mirror.name}-taken")
    early, deleted = f"{topic}-early", f"{topic}-deleted"
    target.create_topic(taken)
    for group in (early, deleted):
        commit(source, group, topic, 2)
    mirror.create(source)
    for group in (early, deleted):
        wait_committed(target, group, topic, 2)
        consumer = confluent_kafka.Consumer({"bootstrap.servers": target.bootstrap, "group.id": group,
                                             "enable.auto.commit": False})
        consumer.subscribe([topic])
        assert consumer.poll(60).offset() == 2
        consumer.close()
        commit(source, group, topic, 7)
    target.moldau("groups", "delete", deleted)
    commit(source, deleted, topic, 8)
    wait_for("one is in use here", lambda: [g["state"] for g in mirror.describe()["groups"]] == ["copied", "moved"])
    promoted = mirror.command("promote")
    assert taken in promoted.stderr and early in promoted.stderr and deleted not in promoted.stderr
    assert [committed(target, group, topic)["committed_offset"] for group in (early, deleted)] == [2, 8]
