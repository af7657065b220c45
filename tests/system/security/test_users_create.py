"""`moldau users create`: the printed configurations work with real clients, and a second try locks nobody out.
tests/interop/security tries Java's."""
import fcntl
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

import confluent_kafka
import pytest

from harness import secured
from harness.authorization_table import USERS
from harness.cluster import BUILD, wait_for
from harness.timing import scaled

AWKWARD = "p\"a\\s's; =#,é😀"


@pytest.fixture(scope="module", name="cluster")
def cluster_fixture():
    yield from secured.serve(brokers=3, settings={"workers": 1})


def create(cluster, *args, listener="SCRAM", password=None, cwd=None, stdout=subprocess.PIPE):
    """The administrator has a client certificate too, which no application may get."""
    admin = cluster.properties("creator", {
        "security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.username": "admin",
        "sasl.password": USERS["admin"], "ssl.ca.location": cluster.ca.certificate,
        "ssl.keystore.location": cluster.common["ssl.keystore.location"]})
    return subprocess.run([os.path.abspath(f"{BUILD}/moldau"), "users", "create", *args,
                           *(["--password-stdin"] if password else []), "--bootstrap", cluster.address(listener),
                           "--command-config", admin], input=password, cwd=cwd, stdout=stdout, stderr=subprocess.PIPE,
                          text=True, timeout=scaled(90), check=False)


@pytest.fixture(scope="module", autouse=True)
def administrator(cluster):
    cluster.moldau("users", "set", "admin", stdin=USERS["admin"])
    wait_for("the administrator can log in", lambda: can_log_in(cluster, "admin", USERS["admin"]))


def can_log_in(cluster, user, password, brokers=None):
    def accepts(broker):
        with secured.Connection(cluster.address("SCRAM", broker), cluster.ca.context()) as c:
            return c.authenticate("PLAIN", f"\0{user}\0{password}".encode())["error_code"] == 0
    return all(map(accepts, brokers or cluster.serving()))


def acls(cluster, user):
    return sorted((a["resource_type"], a["name"], a["pattern_type"], a["operation"])
                  for a in cluster.json("acls", "list", "--principal", f"User:{user}"))


def has_user(cluster, user):
    return user in {u["user"] for u in cluster.json("users", "list")}


@pytest.mark.parametrize(("user", "late_password", "status"), [("rival", "second", 1), ("replica", "first", 0)])
def test_of_two_concurrent_commands_only_one_stores_a_password(cluster, user, late_password, status):
    """The late command has looked the user up, and is held by a full pipe while it prints the configuration."""
    reader, writer = os.pipe()
    os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
    with ThreadPoolExecutor() as pool:
        late = pool.submit(create, cluster, user, "--produce", "raced", password=late_password, stdout=writer)
        wait_for("its ACLs", lambda: acls(cluster, user))
        assert create(cluster, user, password="first").returncode == 0
        os.read(reader, 1 << 20)
        assert late.result().returncode == status, late.result().stderr
    os.close(reader)
    os.close(writer)
    assert ("just created this user" in late.result().stderr) == (status == 1)
    assert can_log_in(cluster, user, "first") and not can_log_in(cluster, user, "second")


def test_librdkafka_produces_consumes_and_commits_a_transaction_and_may_do_no_more(cluster):
    for topic in ("shop.orders", "other"):
        cluster.create_topic(topic)
    result = create(cluster, "shop", "--produce", "shop.*", "--consume", "shop.orders", "--group", "shop.*",
                    "--transactional-id", "shop-1", "--client", "librdkafka")
    assert result.returncode == 0, result.stderr
    settings = json.loads(result.stdout)
    assert can_log_in(cluster, "shop", settings["sasl.password"]) and len(settings["sasl.password"]) == 32
    assert sorted(settings["bootstrap.servers"].split(",")) == [cluster.address("SCRAM", b) for b in cluster.serving()]
    assert "PRIVATE" not in result.stdout and cluster.dir not in result.stdout
    secured.round_trip(settings, "shop.orders")
    producer = confluent_kafka.Producer({**settings, "transactional.id": "shop-1"})
    producer.init_transactions(scaled(60))
    producer.begin_transaction()
    producer.produce("shop.orders", b"three")
    producer.commit_transaction(scaled(60))
    assert producer.list_topics("other", 30).topics["other"].error.name() == "TOPIC_AUTHORIZATION_FAILED"
    assert acls(cluster, "shop") == [
        ("Group", "shop.", "prefixed", "Read"), ("Topic", "shop.", "prefixed", "Create"),
        ("Topic", "shop.", "prefixed", "Describe"), ("Topic", "shop.", "prefixed", "Write"),
        ("Topic", "shop.orders", "literal", "Describe"), ("Topic", "shop.orders", "literal", "Read"),
        ("TransactionalId", "shop-1", "literal", "Describe"), ("TransactionalId", "shop-1", "literal", "Write")]


def test_kcat_works_from_a_copy_of_the_directory(cluster, tmp_path):
    cluster.create_topic("cat")
    (tmp_path / "here").mkdir()
    with open(tmp_path / "here/kcat.conf", "w") as f:
        result = create(cluster, "cat", "--produce", "cat", "--consume", "*", "--client", "kcat", password=AWKWARD,
                        cwd=tmp_path / "here", stdout=f)
    assert result.returncode == 0 and "kcat-ca.pem" in result.stderr and "--group" in result.stderr, result.stderr
    assert "add socket.timeout.ms=5000" in result.stderr
    there = (tmp_path / "here").rename(tmp_path / "there")
    assert (there / "kcat.conf").stat().st_mode & 0o007 == 0
    kcat = ["kcat", "-F", "kcat.conf", "-t", "cat"]
    subprocess.run([*kcat, "-P"], input=b"hello\n", cwd=there, timeout=scaled(60), check=True)
    assert subprocess.check_output([*kcat, "-Ce"], cwd=there, timeout=scaled(60)) == b"hello\n"
    (there / "kcat-ca.pem").write_text("of another cluster")
    result = create(cluster, "dog", "--client", "kcat", cwd=there)
    assert result.returncode == 1 and "--ca-file" in result.stderr and not has_user(cluster, "dog")
    assert (there / "kcat-ca.pem").read_text() == "of another cluster"


def test_the_java_properties_are_ascii_and_serve_the_command_too(cluster, tmp_path):
    cluster.create_topic("java")
    result = create(cluster, "j,a=v\"a", "--produce", "java", password=AWKWARD)
    assert result.returncode == 0 and result.stdout.isascii(), result.stderr
    (tmp_path / "app.properties").write_text(result.stdout)
    subprocess.run([f"{BUILD}/moldau", "produce", "java", "--command-config", tmp_path / "app.properties"],
                   input=b"hello\n", timeout=scaled(60), check=True)


def test_the_command_names_the_permission_that_an_application_lacks(cluster, tmp_path):
    cluster.create_topic("narrow")
    (tmp_path / "app.properties").write_text(create(cluster, "narrow", "--consume", "narrow", "--group", "own").stdout)

    def as_application(*args):
        return subprocess.run([f"{BUILD}/moldau", *args, "--command-config", tmp_path / "app.properties"],
                              capture_output=True, text=True, timeout=scaled(90), check=False)

    consumer = as_application("consume", "narrow", "--group", "other")
    assert consumer.returncode == 1 and "GROUP_AUTHORIZATION_FAILED" in consumer.stderr, consumer
    health = as_application("health")
    assert health.returncode == 1 and "quorum      unknown\n" in health.stdout, health
    assert "the permission Describe on the cluster" in health.stdout
    assert "cluster     not fully checked\n" in health.stdout


def test_a_second_try_keeps_the_password_unless_it_is_told_to_replace_it(cluster):
    first = json.loads(create(cluster, "twice", "--group", "a", "--output", "json").stdout)
    assert (first["created"], first["password_changed"], first["mechanism"]) == (True, True, "SCRAM-SHA-512")
    assert first["acls"] == cluster.json("acls", "list", "--principal", "User:twice")
    for password in (None, "wrong"):
        result = create(cluster, "twice", "--group", "b", password=password)
        assert (result.returncode, result.stdout) == (1, "") and "--reset-password" in result.stderr
    assert len(acls(cluster, "twice")) == 1

    again = json.loads(create(cluster, "twice", "--group", "b", "--output", "json", password=first["password"]).stdout)
    assert (again["created"], again["password_changed"], again["configuration"]) == (False, False,
                                                                                     first["configuration"])
    assert can_log_in(cluster, "twice", first["password"]) and len(acls(cluster, "twice")) == 2

    reset = json.loads(create(cluster, "twice", "--reset-password", "--output", "json").stdout)
    assert can_log_in(cluster, "twice", reset["password"]) and not can_log_in(cluster, "twice", first["password"])


def test_a_password_that_could_not_be_printed_is_not_stored(cluster):
    with open("/dev/full", "w") as full:
        result = create(cluster, "full", "--group", "g", stdout=full)
    assert result.returncode == 1 and not has_user(cluster, "full"), result.stderr
    assert create(cluster, "full", "--group", "g").returncode == 0


@pytest.mark.parametrize("args, password", [
    (["*"], None), ([""], None), (["bad", "--produce", "a*b"], None), (["bad", "--group", ""], None),
    (["bad", "--client", "go"], None), (["bad", "--iterations", "1"], None), (["bad"], "tab\there"),
    (["bad", "--client", "kcat"], "blank "), (["bad", "--client", "kcat"], "x" * 500)])
def test_what_cannot_work_is_refused_before_any_change(cluster, args, password):
    result = create(cluster, *args, "--consume", "t", password=password)
    assert (result.returncode, result.stdout) == (2, ""), result.stderr
    assert not has_user(cluster, args[0]) and not acls(cluster, args[0])


def test_a_listener_without_scram_is_refused_before_any_change(cluster):
    result = cluster.moldau("users", "create", "nowhere", "--group", "g", check=False)
    assert (result.returncode, result.stdout) == (1, "") and "does not offer" in result.stderr
    assert not has_user(cluster, "nowhere") and not acls(cluster, "nowhere")


def test_a_broker_that_freezes_is_listed_but_not_waited_for(cluster):
    frozen = cluster.brokers[3]
    frozen.freeze()
    try:
        result = create(cluster, "meanwhile", "--group", "g", "--client", "librdkafka")
    finally:
        frozen.thaw()
    assert result.returncode == 0 and cluster.address("SCRAM", frozen) in result.stdout, result.stderr


def test_a_repeated_command_cannot_empty_its_file(cluster, tmp_path):
    file = tmp_path / "app.properties"
    assert create(cluster, "filed", "--file", file).stdout == ""
    written = file.read_text()
    assert can_log_in(cluster, "filed", written.split('"')[3]) and file.stat().st_mode & 0o077 == 0
    assert "the user exists" in create(cluster, "filed", "--file", file).stderr
    assert "this file exists" in create(cluster, "unfiled", "--file", file).stderr
    assert file.read_text() == written and not has_user(cluster, "unfiled")


def test_presets_stay_within_the_application_and_inherited_acls_are_named(cluster):
    first = create(cluster, "presets", "--streams", "app", "--connect", "cdc")
    assert first.returncode == 0 and "Existing ACLs" not in first.stderr
    granted = acls(cluster, "presets")
    assert {acl[:3] for acl in granted} == {
        ("Group", "app", "literal"), ("Topic", "app-", "prefixed"), ("TransactionalId", "app-", "prefixed"),
        ("Group", "cdc", "literal"), ("Topic", "cdc-", "prefixed"), ("TransactionalId", "cdc-", "prefixed"),
        ("TransactionalId", "connect-cluster-cdc", "literal")}
    assert [acl[1] for acl in granted if acl[3] == "Delete"] == ["app-"]
    assert create(cluster, "starred", "--streams", "*").returncode == 2
    cluster.moldau("users", "delete", "presets")
    wait_for("the user is gone", lambda: not any(can_log_in(cluster, "presets", first.stdout.split('"')[3], [broker])
                                                 for broker in cluster.serving()))
    assert f"also apply to the new user ({len(granted)})" in create(cluster, "presets", "--consume", "orders").stderr


def test_the_deletion_of_the_last_credential_lists_the_acls_that_remain(cluster):
    assert create(cluster, "leaver", "--consume", "logs-*", "--group", "audit").returncode == 0
    assert "ACL" not in cluster.moldau("users", "delete", "leaver", "--mechanism", "SCRAM-SHA-256").stderr
    wait_for("one credential is left", lambda: len(cluster.json("users", "list", "leaver")) == 1)
    deleted = cluster.moldau("users", "delete", "leaver", "--output", "json")
    assert [row["mechanism"] for row in json.loads(deleted.stdout)] == ["SCRAM-SHA-512"]
    assert sorted(line.strip() for line in deleted.stderr.splitlines() if line.startswith("  ")) == [
        "Allow Describe on Topic logs- (prefixed), from host *", "Allow Read on Group audit (literal), from host *",
        "Allow Read on Topic logs- (prefixed), from host *"]

    _, *advised = deleted.stderr.split("`")[1].split()
    assert len(cluster.json(*advised)) == 3
    assert create(cluster, "idler").returncode == 0
    assert "ACL" not in cluster.moldau("users", "delete", "idler").stderr


def test_a_health_probe_with_describe_alone_is_denied_nothing(cluster, tmp_path):
    def count_denials():
        return sum(value for broker in cluster.brokers.values() for name, value in broker.metrics().items()
                   if name.startswith("moldau_authorization_denied_total"))

    def as_probe(*args):
        return subprocess.run([f"{BUILD}/moldau", *args, "--command-config", tmp_path / "probe.properties"],
                              capture_output=True, timeout=scaled(90), check=False).returncode

    # The user comes second, so a broker that lets it log in has the ACL too.
    cluster.moldau("acls", "add", "--allow-principal", "User:probe", "--operation", "Describe", "--cluster-resource")
    (tmp_path / "probe.properties").write_text(create(cluster, "probe", "--group", "probe").stdout)
    before = count_denials()
    wait_for("a healthy cluster", lambda: as_probe("health") == 0)
    assert count_denials() == before
    assert as_probe("topics", "create", "forbidden") == 1
    wait_for("a real denial counts", lambda: count_denials() > before)
