"""A secured source, the permission that mirrors need, ACLs, and where the source's credentials must not appear."""
import contextlib
import json

import pytest

from harness import secured
from harness.authorization_table import USERS
from harness.cluster import BUILD, run, wait_for
from harness.kafka_schema import Connection
from harness.mirror.mirrors import Mirror, source_config, unique
from harness.mirror.scripted_source import TOPIC, ScriptedSource
from harness.replicated import ReplicatedCluster

PASSWORD, KEY_SECRET = "the-password-at-the-source", "the-secret-of-the-access-key"
CLUSTER_AUTHORIZATION_FAILED = 31


@pytest.fixture(scope="module")
def source():
    yield from secured.serve()


@pytest.fixture(scope="module")
def target():
    yield from secured.serve(settings={"log.level": "debug"})


@pytest.fixture
def open_target():
    yield from secured.serve(settings={"allow.everyone.if.no.acl.found": "true"})


@pytest.fixture
def mirror(source, target):
    """The source has a topic of the mirror's name with two records, which the user of that name may mirror."""
    made = Mirror(target, unique("m"))
    source.create_topic(made.name)
    source.moldau("produce", made.name, stdin="one\ntwo\n")
    allow(source, made.name, ["Read", "DescribeConfigs"], "--topic", made.name)
    allow(source, made.name, ["Describe"], "--cluster")
    yield made
    made.command("delete", check=False)


def allow(cluster, user, operations, *resource):
    options = [word for operation in operations for word in ("--operation", operation)]
    cluster.moldau("acls", "add", "--allow-principal", f"User:{user}", *options, *resource)


def properties(source, listener, **more):
    return {"bootstrap.servers": source.address(listener), "security.protocol": secured.PROTOCOLS[listener],
            "ssl.truststore.location": source.ca.certificate, **{k.replace("_", "."): v for k, v in more.items()}}


def scram(source, user, password=PASSWORD):
    return properties(source, "SCRAM", sasl_mechanism="SCRAM-SHA-512", sasl_jaas_config=(
        f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="{password}";'))


def test_scram_over_tls_and_its_password_appears_nowhere(source, target, mirror):
    source.moldau("users", "set", mirror.name, stdin=PASSWORD)
    config = source_config(target, scram(source, mirror.name, PASSWORD + "x"))
    wrong = mirror.command("create", "--source-config", config, check=False)
    assert wrong.returncode == 1 and "the login failed" in wrong.stderr
    outputs = [wrong.stderr, json.dumps(mirror.create(scram(source, mirror.name)))]
    mirror.wait_copied(mirror.name, 2)

    source.moldau("users", "set", mirror.name, stdin=PASSWORD + "2")
    mirror.command("alter", "--source-config", source_config(target, scram(source, mirror.name, PASSWORD + "2")))
    source.moldau("produce", mirror.name, stdin="three\n")
    mirror.wait_copied(mirror.name, 3)
    outputs += [mirror.command("describe").stdout, json.dumps(mirror.describe()),
                json.dumps(target.json("mirror", "list")), str(target.brokers[1].metrics()), target.log()]
    assert not any(PASSWORD in output for output in outputs)
    audited = [line for line in target.log().splitlines() if 'msg="audit"' in line and f"Mirror:{mirror.name}" in line]
    assert [("CreateMirror" in line, source.address("SCRAM") in line) for line in audited] == \
        [(True, True), (True, True), (False, True)]


def test_a_password_is_encrypted_in_a_quorum_without_tls_or_refused(source, mirror, tmp_path):
    def is_in_quorum():
        copy = tmp_path / unique("copy")
        run(f"{BUILD}/moldau", "backup", "metadata", str(copy), "--quorum", broker.settings["quorum.bootstrap"])
        return PASSWORD.encode() in copy.read_bytes()

    def restart(settings):
        broker.stop()
        broker.settings.update(settings)
        broker.start()

    source.moldau("users", "set", mirror.name, stdin=PASSWORD)
    cluster = ReplicatedCluster(brokers=1, plaintext=True)
    try:
        broker, made = cluster.start().brokers[1], Mirror(cluster, mirror.name)
        local = broker.settings["quorum.bootstrap"]
        made.create(scram(source, mirror.name))
        assert is_in_quorum() and not any("unencrypted" in warning for warning in made.describe()["warnings"])

        restart({"quorum.bootstrap": f"{local},0.0.0.0:{local.rpartition(':')[2]}"})
        assert "stored unencrypted" in made.describe()["warnings"][0]
        refused = made.command("alter", "--source-config", source_config(cluster, scram(source, mirror.name)),
                               check=False)
        assert refused.returncode == 1 and "mirror.secrets.key" in refused.stderr, refused

        restart({"quorum.bootstrap": local, "mirror.secrets.key": "a" * 32})
        wait_for("the stored password is encrypted", lambda: not is_in_quorum(), 60)
        source.moldau("produce", mirror.name, stdin="three\n")
        made.wait_copied(mirror.name, 3)

        restart({"mirror.secrets.key": "b" * 32})
        wait_for("the key is missed", lambda: "this broker lacks" in (made.describe()["last_error"] or ""), 60)
        made.command("alter", "--source-config", source_config(cluster, scram(source, mirror.name)))
        made.wait_copied(mirror.name, 3)
        assert not is_in_quorum()
        cluster.finish()
    finally:
        cluster.kill_all()


def test_a_password_is_encrypted_only_with_a_key_that_every_broker_has(source, mirror):
    def give_key(broker):
        broker.stop()
        broker.settings = {**broker.settings, "mirror.secrets.key": "a" * 32}
        cluster.start()

    def is_unencrypted():
        return any("unencrypted" in warning for warning in made.describe()["warnings"])

    source.moldau("users", "set", mirror.name, stdin=PASSWORD)
    cluster = ReplicatedCluster(brokers=2, plaintext=True)
    try:
        made = Mirror(cluster.start(), mirror.name)
        made.create(scram(source, mirror.name))
        give_key(cluster.brokers[1])
        config = source_config(cluster, scram(source, mirror.name))
        for refused in (made.command("alter", "--source-config", config, check=False),
                        Mirror(cluster, "other").command("create", "--source-config", config, check=False)):
            assert refused.returncode == 1 and "Broker 2 could not decrypt" in refused.stderr, refused
        source.moldau("produce", mirror.name, stdin="three\n")
        made.wait_copied(mirror.name, 3)
        assert is_unencrypted()
        give_key(cluster.brokers[2])
        wait_for("the stored password is encrypted", lambda: not is_unencrypted(), 60)
        made.wait_copied(mirror.name, 3)
        cluster.finish()
    finally:
        cluster.kill_all()


def test_a_client_certificate_and_a_source_that_is_not_trusted(source, target, mirror):
    keystore = source.ca.issue("mirror", f"/OU=Services/CN={mirror.name}")
    settings = properties(source, "TLS", ssl_keystore_location=keystore)
    untrusted = source_config(target, {**settings, "ssl.truststore.location": target.ca.certificate})
    refused = mirror.command("create", "--source-config", untrusted, check=False)
    assert refused.returncode == 1 and "TLS failed" in refused.stderr
    mirror.create(settings)
    mirror.wait_copied(mirror.name, 2)


def test_an_iam_source(source, mirror):
    source.put_access_key("AKIAMIRROR", KEY_SECRET, [(True, ["kafka-cluster:*"], ["*"])])
    mirror.create(properties(source, "IAM", sasl_mechanism="AWS_MSK_IAM", sasl_username="AKIAMIRROR",
                             sasl_password=KEY_SECRET, aws_region="us-east-1"))
    mirror.wait_copied(mirror.name, 2)


def test_acls_follow_without_the_right_to_write_and_with_every_denial(source, target, mirror):
    topic, hidden = mirror.name, f"{mirror.name}-hidden"
    source.moldau("users", "set", topic, stdin=PASSWORD)
    source.create_topic(hidden)
    allow(source, topic, ["Describe"], "--topic", hidden)
    allow(source, "writer", ["Write"], "--topic", topic)
    allow(source, "owner", ["All"], "--topic", topic)
    allow(source, "suspended", ["Write"], "--topic", topic)
    for user in "suspended", "*":
        source.moldau("acls", "add", "--deny-principal", f"User:{user}", "--operation", "Write", "--topic", topic)
    source.moldau("acls", "add", "--deny-principal", "User:barred", "--operation", "Read", "--topic", topic[:-1],
                  "--resource-pattern-type", "prefixed")
    created = mirror.create(scram(source, topic), "--prefix", "copy.")
    assert "does not allow" in next(t["reason"] for t in created["topics"] if t["source_name"] == hidden)
    assert any("not copied" in warning for warning in created["warnings"])

    def acls():
        with Connection(target.address("ADMIN")).login("admin", USERS["admin"]) as c:
            found = c.call("DescribeAcls", 3, resource_type_filter=2, resource_name_filter=f"copy.{topic}",
                           principal_filter=None, host_filter=None, operation=1, permission_type=1)
        return {(a["principal"], a["operation"], a["permission_type"]) for r in found["resources"] for a in r["acls"]}
    read, write, describe_configs, denied, allowed = 3, 4, 10, 2, 3
    assert acls() == {(f"User:{topic}", read, allowed), (f"User:{topic}", describe_configs, allowed),
                      ("User:owner", read, allowed), ("User:barred", read, denied), ("User:suspended", write, denied)}
    allow(source, "later", ["Read"], "--topic", topic)
    wait_for("a new ACL follows", lambda: ("User:later", read, allowed) in acls())

    source.moldau("acls", "remove", "--allow-principal", "User:later", "--operation", "Read", "--topic", topic, "--yes")
    findings = json.loads(mirror.command("verify", "--output", "json", check=False).stdout)["findings"]
    assert [(f["severity"], f["name"]) for f in findings if "exists only in this cluster" in f["message"]] == \
        [("different", "User:later")], findings


def test_a_user_needs_every_mechanism_and_its_password_stays_unknown(source, target, mirror):
    def find(user, *accepted):
        checked = mirror.command("verify", *accepted, "--output", "json", check=False)
        return {(f["kind"], f["severity"]) for f in json.loads(checked.stdout)["findings"]
                if f["kind"] in ("user", "password") and f["name"] == user}

    app = f"{mirror.name}-app"
    for user in mirror.name, app:
        source.moldau("users", "set", user, stdin=PASSWORD)
    allow(source, app, ["Read"], "--topic", mirror.name)
    mirror.create(scram(source, mirror.name))
    assert find(app, "--accept", "password") == {("user", "different")}
    target.moldau("users", "set", app, "--mechanism", "SCRAM-SHA-512", stdin="mistyped")
    assert find(app) == {("user", "different"), ("password", "unknown")}
    target.moldau("users", "set", app, stdin="mistyped")
    assert find(app) == {("password", "unknown")}
    assert find(app, "--accept", f"password:{app}") == {("password", "accepted")}
    source.moldau("users", "delete", app)       # its ACL stays, and would let it in here
    assert find(app, "--accept", "password") == {("user", "unknown")}
    target.moldau("users", "delete", app)
    assert find(app) == set()


def test_all_access_is_checked_and_on_request_granted_at_the_promotion(source, target, mirror):
    name = mirror.name
    source.moldau("users", "set", name, stdin=PASSWORD)
    allow(source, name, ["DescribeConfigs"], "--cluster")
    allow(source, "app", ["Write"], "--topic", name[:-1], "--resource-pattern-type", "prefixed")
    allow(source, "app", ["Read"], "--group", name)
    allow(source, "app", ["Write"], "--transactional-id", name)
    source.moldau("acls", "add", "--deny-principal", "User:*", "--operation", "Write", "--topic", name)
    source.moldau("quotas", "set", "--user", "app", "producer_byte_rate=123456")
    mirror.create(scram(source, name))

    def rights_here():
        return {(a["resource_type"], a["operation"], a["permission"]) for a in target.json("acls", "list")
                if a["principal"] in ("User:app", "User:*") and a["name"].startswith(name[:-1])}

    def check():
        return [(f["kind"], f["name"]) for f in mirror.json("check", "--accept-not-carried-over")["findings"]]

    found = check()
    assert found.count(("acl", "User:app")) == 3 and {("acl", "User:*"), ("quota", "app"), ("user", name)} <= set(found)
    source.moldau("acls", "add", "--deny-principal", "User:spy", "--operation", "Read", "--group", name)
    for verb in "check", "promote":
        refused = mirror.command(verb, check=False)
        assert refused.returncode == 1 and "--accept KIND:NAME" in refused.stdout + refused.stderr, refused
    mirror.command("alter", "--copy-access")
    assert mirror.json("alter", "--exclude-topics", "other")["copy_access"]
    assert ("acl", "User:app") not in check()
    assert rights_here() == set()
    mirror.command("promote", "--force")
    assert rights_here() == {("Topic", "Write", "Allow"), ("Group", "Read", "Allow"),
                             ("TransactionalId", "Write", "Allow")}
    assert "123456" in target.moldau("quotas", "list").stdout
    with Connection(target.address("ADMIN")).login("nobody", USERS["nobody"]) as c:
        assert c.call("SetMirrorAccess", 0, name=name)["error_code"] == CLUSTER_AUTHORIZATION_FAILED


def script_acl(source, name, pattern_type, operation, permission_type):
    acl = {"principal": "User:*", "host": "*", "operation": operation, "permission_type": permission_type}
    source.on_describeacls = lambda _: {"resources": [
        {"resource_type": 2, "resource_name": name, "pattern_type": pattern_type, "acls": [acl]}]}


def test_a_source_neither_opens_its_topics_nor_closes_ours(open_target):
    def authorization_error(topic):
        with Connection(open_target.address("ADMIN")).login("nobody", USERS["nobody"]) as c:
            return c.call("Metadata", 12, topics=[{"name": topic}])["topics"][0]["error_code"]

    literal, prefixed, everything, write, denied, allowed = 3, 4, 2, 4, 2, 3
    open_target.create_topic("ours")
    for topic, acl in ("*", ("*", literal, everything, denied)), ("guarded", ("gua", prefixed, write, allowed)):
        with contextlib.closing(ScriptedSource(topic)) as source:
            script_acl(source, *acl)
            mirror = Mirror(open_target, unique("m"))
            mirror.create(source, "--topics", ".*")
            mirror.command("delete")
    for topic, default in ("closed", "false"), ("hidden", None), ("open", "true"):
        with contextlib.closing(ScriptedSource(topic)) as source:
            source.on_describeacls = lambda _: {}
            source.settings["allow.everyone.if.no.acl.found"] = default
            warnings = Mirror(open_target, topic).create(source)["warnings"]
            assert any("blocked here" in warning for warning in warnings) == (topic != "open")
            refusal = Mirror(open_target, topic).command("promote", "--accept", "completeness", check=False).stderr
            for item in "acl:User:moldau-mirror-placeholder", "acl.found: The source hides this value":
                assert (item in refusal) == (topic == "hidden"), (topic, refusal)
    assert [topic for topic in ("ours", "guarded", "closed", "hidden", "open") if authorization_error(topic) == 0] == \
        ["ours", "open"]


def find_broker_settings(mirror):
    findings = json.loads(mirror.command("verify", "--output", "json", check=False).stdout)["findings"]
    return [(f["severity"], f["name"], f["message"].split()[0]) for f in findings if f["kind"] == "broker_setting"]


@pytest.mark.parametrize("has_authorizer, setting, expected", [
    (True, None, []),
    (True, {"value": None}, []),
    (True, {"value": "User:admin;"}, []),
    (True, {"value": "User:admin; User:etl"}, [("different", "super.users", "User:etl")]),
    (True, {"value": None, "is_sensitive": True}, [("unknown", "super.users", "The")]),     # as Apache Kafka lists it
    (False, {"value": None, "is_sensitive": True}, [("different", "authorizer.class.name", "The")]),
])
def test_clients_that_need_no_acl_at_the_source_are_reported(target, has_authorizer, setting, expected):
    mirror = Mirror(target, unique("m"))
    with contextlib.closing(ScriptedSource(mirror.name)) as source:
        describe = source.on_describeconfigs

        def describe_with_super_users(request):
            response = describe(request)
            if setting and request["resources"][0]["resource_type"] != TOPIC:
                response["results"][0]["configs"].append({"name": "super.users", **setting})
            return response
        source.on_describeconfigs = describe_with_super_users
        if has_authorizer:
            source.on_describeacls = lambda _: {}
        mirror.create(source)
        assert find_broker_settings(mirror) == expected
        mirror.command("delete")


def test_a_cluster_that_is_open_takes_the_clients_of_a_source_without_an_authorizer(open_target):
    with contextlib.closing(ScriptedSource("orders")) as source:
        mirror = Mirror(open_target, "orders")
        mirror.create(source)
        mirror.command("promote")


def test_mirrors_need_a_permission_of_their_own(target):
    changes = ("CreateMirror", "AlterMirror", "PromoteMirror", "DeleteMirror", "CheckMirror", "ControlMirror",
               "VerifyMirror")
    apis = (*changes, "DescribeMirrors", "MirrorStatus", "UpdateMirror")

    def allowed_for(connection):
        with connection as c:
            return {api for api in apis if c.call(api, 0)["error_code"] != CLUSTER_AUTHORIZATION_FAILED}

    def allowed_for_half():
        return allowed_for(Connection(target.address("ADMIN")).login("half", USERS["half"]))

    def allowed_for_key(key_id, *actions):
        names = [f"kafka-cluster:{action}" for action in ("Connect", *actions)]
        target.put_access_key(key_id, KEY_SECRET, [(True, names, ["*"])])

        def log_in():
            c = target.connect("IAM")
            accepted = c.authenticate("OAUTHBEARER", secured.bearer(secured.iam_token(key_id, KEY_SECRET)))
            return c if accepted["error_code"] == 0 else c.socket.close()
        return allowed_for(wait_for("the key is known", log_in))

    assert allowed_for_half() == set()
    allow(target, "half", ["Alter", "AlterConfigs", "Create", "ClusterAction"], "--cluster")
    wait_for("Alter allows only describing", lambda: allowed_for_half() == {"DescribeMirrors"})
    allow(target, "half", ["Write"], "--cluster")
    wait_for("Write allows changes", lambda: allowed_for_half() == {*changes, "DescribeMirrors"})
    assert allowed_for_key("AKIAALTER", "AlterCluster", "DescribeCluster", "WriteData") == {"DescribeMirrors"}
    assert allowed_for_key("AKIAMIRRORS", "AlterMirror") == set(changes)
