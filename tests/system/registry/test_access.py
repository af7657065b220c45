"""Who may use the schema registry, and for what."""
import base64
import json

import pytest

from harness import secured
from harness.broker_registry import Registry, basic, listeners, record
from harness.cluster import BUILD, run, wait_for

PASSWORD = "a:long password"


@pytest.fixture(scope="module")
def cluster():
    yield from secured.serve(settings=listeners() | {"super.users": "User:admin;User:root"})


def log_in(cluster, authorization=None, certificate=None):
    return Registry(cluster.brokers[1], authorization, cluster.ca.context(certificate))


def allow(cluster, name, operation, topic):
    cluster.moldau("acls", "add", "--allow-principal", f"User:{name}", "--operation", operation, "--topic", topic)


def user(cluster, name, **topics):
    """A new SCRAM user, with an operation on each topic."""
    cluster.moldau("users", "set", name, "--password-file", secured.write_private(f"{cluster.dir}/password", PASSWORD))
    for topic, operation in topics.items():
        allow(cluster, name, operation, topic)
    return log_in(cluster, basic(name, PASSWORD))


@pytest.fixture(scope="module")
def root(cluster):
    return user(cluster, "root")


def test_nobody_gets_in_without_a_valid_login(cluster, root):
    assert root.get("/") == {}
    for authorization in (None, basic("root", "wrong"), basic("nobody", PASSWORD), basic("", ""), "Basic !!!", "Basic",
                          "Bearer a.b.c", "Bearer abc", "Digest x"):
        assert log_in(cluster, authorization).error("GET", "/subjects") == 401
    assert log_in(cluster, "Basic " + base64.b64encode(b"root s3cret").decode()).error("GET", "/subjects") == 401
    assert "s3cret" not in cluster.log()
    assert "principal=User:nobody address=127.0.0.1 action=Login resource=SchemaRegistry" in cluster.log()


def test_a_remembered_wrong_password_becomes_right_with_its_user(cluster):
    registry = log_in(cluster, basic("newcomer", PASSWORD))
    assert registry.error("GET", "/") == registry.error("GET", "/") == 401
    assert user(cluster, "newcomer").get("/") == {}


def test_a_remembered_password_ends_with_its_user(cluster):
    registry = user(cluster, "leaver")
    assert registry.get("/") == registry.get("/") == {}
    cluster.moldau("users", "delete", "leaver")
    assert registry.error("GET", "/") == 401


def test_a_remembered_schema_still_needs_the_permissions_on_its_references(cluster, root):
    root.register("parts-value", record("a", name="Part"))
    body = {"schema": '{ "type": "array", "items": "Part" }',
            "references": [{"name": "Part", "subject": "parts-value", "version": 1}]}
    number = root.register("kits-value", **body)
    assert root.register("kits-value", **body) == number
    outsider = user(cluster, "outsider", tools="Write")
    for path in "/subjects/kits-value", "/subjects/kits-value/versions", "/subjects/tools-value/versions":
        assert outsider.error("POST", path, body) == 40301


def test_a_certificate_and_a_token_log_in(cluster):
    allow(cluster, "billing", "Write", "bills")
    by_certificate = log_in(cluster, certificate=cluster.ca.issue("billing", "/OU=Services/CN=Billing"))
    by_token = log_in(cluster, f"Bearer {cluster.issuer.token('billing')}")
    foreign = secured.Authority(cluster.dir, "foreign").issue("forged", "/OU=Services/CN=Billing")
    with pytest.raises(OSError):  # noqa: PT011
        log_in(cluster, certificate=foreign).get("/")
    for registry in by_certificate, by_token:
        assert registry.register("bills-value", record("bill")) > 0
        assert registry.error("POST", "/subjects/other-value/versions", {"schema": '"int"'}) == 40301


def test_an_iam_token_is_judged_by_its_policy():
    settings = listeners() | {"listener.name.iam.sasl.enabled.mechanisms": "AWS_MSK_IAM,OAUTHBEARER"}
    for cluster in secured.serve(settings=settings):
        topics = secured.CLUSTER_ARN.replace(":cluster/", ":topic/")
        cluster.put_access_key("AKID", "secret", [(True, ["kafka-cluster:Connect"], [secured.CLUSTER_ARN]),
                                                  (True, ["kafka-cluster:WriteData"], [f"{topics}/mine"])])
        registry = log_in(cluster, f"Bearer {secured.iam_token('AKID', 'secret')}")
        wait_for("the key", lambda registry=registry: registry.call("GET", "/")[0] == 200)
        assert registry.register("mine-value", '"int"') == 1
        assert registry.error("POST", "/subjects/other-value/versions", {"schema": '"int"'}) == 40301
        assert log_in(cluster, f"Bearer {secured.iam_token('AKID', 'wrong')}").error("GET", "/") == 401

        for number, resource in enumerate(["*", "_schemas"]):
            cluster.put_access_key(f"RAW{number}", "secret", [
                (True, ["kafka-cluster:Connect"], [secured.CLUSTER_ARN]),
                (True, ["kafka-cluster:*"], [f"{topics}/{resource}"])])
            token = secured.iam_token(f"RAW{number}", "secret")
            wait_for("the key", lambda c=cluster, t=token: log_in(c, f"Bearer {t}").call("GET", "/")[0] == 200)
            result = cluster.command("IAM", cluster.properties("iam", {
                "security.protocol": "SASL_SSL", "sasl.mechanism": "AWS_MSK_IAM", "aws.region": "us-east-1",
                "ssl.truststore.location": cluster.ca.certificate}), "produce", "_schemas", "--force", "-k", "k",
                stdin="v\n", env={"AWS_ACCESS_KEY_ID": f"RAW{number}", "AWS_SECRET_ACCESS_KEY": "secret"})
            assert (result.returncode == 0, "authoriz" in result.stderr.lower()) == (number == 1, number == 0), result


def test_denials_and_failed_logins_are_listed_as_refusals(cluster, root):
    number, stranger = root.register("ledger-value", record("entry")), user(cluster, "stranger")
    assert stranger.error("POST", "/subjects/notes-value/versions", {"schema": '"int"'}) == 40301
    assert stranger.error("GET", f"/schemas/ids/{number}") == 40301
    assert log_in(cluster, basic("stranger", "wrong")).error("GET", "/") == log_in(cluster).error("GET", "/") == 401

    def find_all():
        refusals = cluster.json("clients", "refusals")["refusals"]
        return any("without a login" in r["summary"] for r in refusals) and {
            r.get("command", r["kind"]).split(" --bootstrap")[0] for r in refusals
            if r["principal"] == "User:stranger" and "schema registry" in r["summary"]}
    grant = "moldau acls add --allow-principal User:stranger --operation"
    wait_for("the refusals", lambda: len(find_all() or ()) == 3)
    assert find_all() == {"login", f"{grant} Write --topic notes", f"{grant} Read --topic ledger"}


def test_the_file_of_a_new_user_has_the_registry(cluster, root):
    def create(name, *options):
        result = cluster.command("SCRAM", cluster.properties("root", {
            "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "root",
            "sasl.password": PASSWORD, "ssl.truststore.location": cluster.ca.certificate}),
            "users", "create", name, "--produce", "crates", *options)
        assert result.returncode == 0, result
        return result

    url, path = cluster.brokers[1].settings["schema.registry.listeners"], f"{cluster.dir}/crates.properties"
    settings = json.loads(create("crates", "--file", path, "--output", "json").stdout)["configuration"]
    assert (settings["schema.registry.url"], settings["basic.auth.credentials.source"]) == (url, "USER_INFO")
    assert log_in(cluster, basic(*settings["basic.auth.user.info"].split(":"))).register("crates-value", '"int"') > 0
    # The command keeps using its Kafka connection, until somebody names another URL there.
    text = secured.read(path)
    for edited in (text.replace("user.info=crates:", "user.info=crates:wrong"),
                   text.replace(f"schema.registry.url={url}", f"schema.registry.url={url}/")):
        shown = cluster.command("SCRAM", secured.write_private(path, edited), "schemas", "show", "crates-value")
        assert shown.stdout == '"int"\n' and "no effect" not in shown.stderr and edited != text, shown
    other = create("crates-2", "--client", "librdkafka")
    assert url in other.stderr and "schema.registry" not in other.stdout, other


def test_the_acls_of_a_topic_cover_its_subjects(cluster, root):
    writer, reader = user(cluster, "writer", orders="Write"), user(cluster, "reader", orders="Read")
    outsider = user(cluster, "outsider", orders="Describe")
    secret = root.register("orders-eu-value", record("secret"))
    number = writer.register("orders-value", record("a"))
    writer.register("orders-com.example.Order", record("a"))
    for registry in writer, reader:
        assert registry.get(f"/schemas/ids/{number}")["schema"] == record("a")
        assert registry.get("/subjects?subjectPrefix=orders") == ["orders-com.example.Order", "orders-value"]
        assert registry.error("GET", f"/schemas/ids/{secret}") == 40301
        assert registry.error("DELETE", "/subjects/orders-value") == 40301
        for path in "/config", "/config/orders-value":
            assert registry.error("PUT", path, {"compatibility": "NONE"}) == 40301
        assert registry.error("PUT", "/mode/orders-value", {"mode": "IMPORT"}) == 40301
    assert reader.error("POST", "/subjects/orders-value/versions", {"schema": record("a", "b?")}) == 40301

    assert outsider.get("/subjects?subjectPrefix=orders") == outsider.get("/schemas?subjectPrefix=orders") == []
    guid = reader.get("/subjects/orders-value/versions/1")["guid"]
    for path in (f"/schemas/guids/{guid}",
                 f"/schemas/ids/{number}", f"/schemas/ids/{number}/subjects", "/subjects/orders-value/versions",
                 "/subjects/orders-value/versions/1", "/subjects/orders-value/versions/9/schema",
                 "/subjects/absent-value/versions/1", "/config/orders-value"):
        assert outsider.error("GET", path) == 40301
    for path in "/subjects/orders-value", "/compatibility/subjects/orders-value/versions/1":
        assert outsider.error("POST", path, {"schema": record("a")}) == 40301

    allow(cluster, "writer", "Delete", "orders")
    assert writer.ok("DELETE", "/subjects/orders-value") == [1]
    for line in (f"action=RegisterSchema resource=Subject:orders-value detail=version=1,id={number} result=OK",
                 "action=DeleteSubject resource=Subject:orders-value result=TOPIC_AUTHORIZATION_FAILED",
                 "action=DeleteSubject resource=Subject:orders-value detail=permanent=false result=OK"):
        assert f"principal=User:writer address=127.0.0.1 {line}" in cluster.log()


def test_a_reference_is_read_with_its_schema_and_opens_nothing_else(cluster, root):
    author, consumer = user(cluster, "author", parcels="Write"), user(cluster, "consumer", parcels="Read")
    root.register("places-value", record("street", name="Place"))
    root.register("places-value", record("street", "secret?", name="Place"))
    root.register("Shared", record("a", name="Shared"))
    parcel = json.dumps({"type": "record", "name": "Parcel", "fields": [{"name": "to", "type": "Place"}]})
    references = [{"name": "Place", "subject": "places-value", "version": 1}]
    assert author.error("POST", "/subjects/parcels-value/versions",
                        {"schema": parcel, "references": references}) == 40301
    assert consumer.error("GET", "/subjects/places-value/versions/1") == 40301
    root.register("parcels-value", parcel, references=references)
    assert consumer.get("/subjects/places-value/versions/1")["version"] == 1
    assert consumer.error("GET", "/subjects/places-value/versions/2") == 40301
    assert consumer.get("/subjects/Shared/versions") == [1]
    assert author.error("POST", "/subjects/Shared/versions", {"schema": record("a", "b?", name="Shared")}) == 40301


def test_a_producer_adds_imports_but_changes_none_that_others_use(cluster, root):
    def proto(body, *imports):
        return {"schemaType": "PROTOBUF", "references": [{"name": n, "subject": n, "version": 1} for n in imports],
                "schema": 'syntax = "proto3"; ' + "".join(f'import "{n}"; ' for n in imports) + body}

    def post(registry, subject, body):
        return registry.call("POST", f"/subjects/{subject.replace('/', '%2F')}/versions", body)

    producer, consumer = user(cluster, "courier", trips="Write"), user(cluster, "viewer", trips="Read")
    geo, route = "shared-types/geo.proto", "route.proto"
    assert post(consumer, geo, proto("message Place {}"))[0] == 403
    assert post(producer, geo, {"schema": '"int"'})[0] == 403
    for subject, body in ((geo, proto("message Place {}")), (route, proto("message Route { Place p = 1; }", geo)),
                          ("trips-value", proto("message Trip { Route r = 1; }", route)),
                          (geo, proto("message Place { int32 x = 1; }"))):
        status, response = post(producer, subject, body)
        assert status == 200 and post(consumer, subject, body) == (200, response), (subject, response)
    pinning = proto("message Pin { Trip t = 1; }", "trips-value")
    assert post(producer, "pin.proto", pinning)[0] == 403, "everybody could then read trips-value"
    assert post(root, "unused.proto", proto("message Id {}"))[0] == 200
    assert post(producer, "unused.proto", proto("message Id { int32 x = 1; }"))[0] == 403
    assert "AlterConfigs on the topic '_schemas'" in post(producer, "a/b-1.json", {"schema": '"int"'})[1]["message"]
    assert post(root, "tours-value", proto("message Tour { Route r = 1; }", route))[0] == 200
    assert post(producer, geo, proto("message Place {}"))[0] == 200
    changed = proto("message Place { int32 x = 1; int32 y = 2; }")
    assert "AlterConfigs on the topic '_schemas'" in post(producer, geo, changed)[1]["message"]
    root.ok("DELETE", "/subjects/tours-value")
    assert post(producer, geo, changed)[0] == 200
    assert post(root, "walks-value", proto("message Walk { Route r = 1; }", route))[0] == 200
    changed = proto("message Place { int32 x = 1; int32 y = 2; int32 z = 3; }")
    assert post(producer, geo, changed)[0] == 403
    owner = user(cluster, "mapper")
    cluster.moldau("acls", "add", "--allow-principal", "User:mapper", "--operation", "Write", "--topic", "shared-types",
                   "--resource-pattern-type", "prefixed")
    assert post(owner, geo, changed)[0] == 200
    changed = proto("message Place { int32 x = 1; int32 y = 2; int32 z = 3; int32 t = 4; }")
    allow(cluster, "courier", "AlterConfigs", "_schemas")
    assert post(producer, geo, changed)[0] == 200


def test_a_deny_wins_and_only_an_acl_that_names_the_topic_allows_writing_to_it(cluster, root):
    def run_as_connector(*command):
        return cluster.command("TLS", cluster.properties("connector", {
            "security.protocol": "SSL", "ssl.truststore.location": cluster.ca.certificate,
            "ssl.keystore.location": cluster.ca.issue("connector", "/OU=Services/CN=connector")}),
            *command, stdin="v\n")

    number = root.register("salaries-value", record("euros"))
    connector = user(cluster, "connector", **{"*": "All"})
    assert run_as_connector("consume", "_schemas", "--last", "1").returncode == 0
    cluster.moldau("acls", "add", "--deny-principal", "User:connector", "--operation", "All", "--topic", "salaries")
    for command in ("produce", "_schemas", "--force", "-k", "k"), ("consume", "_schemas", "--last", "1"):
        result = run_as_connector(*command)
        assert result.returncode != 0 and "authoriz" in result.stderr.lower(), result
    assert connector.error("PUT", "/config", {"compatibility": "NONE"}) == 40301
    root.register("payroll", '"Order"', references=[{"name": "Order", "subject": "salaries-value", "version": 1}])
    allow(cluster, "connector", "All", "_schemas")
    assert run_as_connector("produce", "_schemas", "--force", "-k", "k").returncode == 0
    for path in "/subjects/salaries-value/versions/1", f"/schemas/ids/{number}":
        assert connector.error("GET", path) == 40301


def test_an_anonymous_kafka_connection_reads_no_shared_subject(cluster, root):
    root.register("Common", record("a", name="Common"))
    command = [f"{BUILD}/moldau", "schemas", "list", "--bootstrap", cluster.brokers[1].address]
    assert "Common" not in run(*command)
    allow(cluster, "ANONYMOUS", "Read", "Common")
    assert "Common" in run(*command)


def test_allow_everyone_does_not_open_the_schemas_of_a_topic_with_acls():
    for cluster in secured.serve(settings=listeners() | {"allow.everyone.if.no.acl.found": "true"}):
        stranger = user(cluster, "stranger")
        stranger.ok("PUT", "/config", {"compatibility": "FULL"})
        number = user(cluster, "owner", closed="Write").register("closed-value", record("secret"))
        assert stranger.register("open-value", record("a")) > number
        assert stranger.get("/subjects") == ["open-value"]
        assert stranger.error("GET", f"/schemas/ids/{number}") == 40301
        assert stranger.error("PUT", "/config", {"compatibility": "NONE"}) == 40301
        for command in ("produce", "_schemas", "--force", "-k", "k"), ("consume", "_schemas", "--last", "9"):
            result = cluster.command("TLS", cluster.properties("stranger", {
                "security.protocol": "SSL", "ssl.truststore.location": cluster.ca.certificate,
                "ssl.keystore.location": cluster.ca.issue("stranger", "/OU=Services/CN=stranger")}),
                *command, stdin="v\n")
            assert result.returncode != 0 and "authoriz" in result.stderr.lower(), result
        allow(cluster, "stranger", "Read", "_schemas")
        assert stranger.get("/subjects") == ["closed-value", "open-value"]


def test_choosing_an_id_takes_a_permission_on_the_whole_registry(cluster):
    owner = user(cluster, "owner", owned="All")
    owner.ok("PUT", "/mode/owned-value", {"mode": "IMPORT"})
    assert owner.error("POST", "/subjects/owned-value/versions", {"schema": '"int"', "id": 2**31 - 1}) == 40301
    allow(cluster, "owner", "AlterConfigs", "_schemas")
    assert owner.register("owned-value", '"int"', id=500) == 500
