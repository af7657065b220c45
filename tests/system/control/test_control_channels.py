"""The control plane's side of channels, with a stand-in for their process; see also test_channel_delivery.py."""

import json
import os
import shutil
import signal
import urllib.request
import uuid
from pathlib import Path

import botocore
import pytest

from harness.cluster import BUILD, wait_for
from harness.control.channels import (
    Channel,
    channels_command,
    create_cluster,
    iceberg_request,
    post,
    s3_request,
    script_status,
    topic_list,
    with_stand_in,
    write_defaults,
)
from harness.control_plane import ControlPlane, is_running, refusal
from harness.isolated import isolated
from harness.msk_model import validate_responses
from harness.schema_registry import Registry

# Nothing listens there, and the stand-in connects to nothing.
S3, CATALOG, OWN = "http://127.0.0.1:1", "http://127.0.0.1:2/iceberg", "http://127.0.0.1:3"
DEFAULTS = {"storage.s3.endpoint.url": S3, "storage.aws.access.key.id": "operator-key",
            "storage.aws.secret.access.key": "operator-secret", "iceberg.catalog.url": CATALOG,
            "iceberg.token": "operator-token"}
STORAGE = {"endpointUrl": OWN, "accessKeyId": "own-key", "secretAccessKey": "own-secret"}
STORE_DOWN = {"code": "store_unavailable", "message": "the bucket\nis down", "hint": "Start it.", "since_ms": 1}


def start(*options):
    return with_stand_in(ControlPlane(*options))


def operation_state(plane, arn):
    found = plane.msk.describe_cluster_operation(ClusterOperationArn=arn)["ClusterOperationInfo"]
    return found["OperationType"], found["OperationState"]


def await_operation(plane, response, *wanted):
    wait_for(f"the operation is {wanted}", lambda: operation_state(plane, response["clusterOperationArn"]) == wanted)


def is_refused(response, status, text):
    assert (response[0], text in response[1].get("message", "")) == (status, True), response
    return True


def list_problems(cluster):
    found = cluster.plane.run(f"{BUILD}/moldau", "health", "--bootstrap", cluster.bootstrap(), "--output", "json")
    return [p["message"] for p in json.loads(found.stdout)["details"] if p["code"] == "channel_failing"]


def check_settings_of_msk_requests(objects, table):
    common = {"topic": "orders", "start": "latest", "freshness.seconds": "300", "storage.s3.endpoint.url": S3,
              "storage.aws.secret.access.key": "operator-secret"}
    assert objects.settings().items() >= {
        **common, "name": "archive", "value.converter": "string", "s3.location": "s3://lake/archive",
        "compression": "none", "dead.letters.location": "s3://letters/errors"}.items()
    assert "iceberg.token" not in objects.settings()
    assert table.settings().items() >= {
        **common, "value.converter": "schema", "value.schema.subject": "order", "schema.evolution": "false",
        "schema.registry.url": "http://127.0.0.1:4", "iceberg.table": "sales.orders", "iceberg.partition": "hour",
        "iceberg.partition.column": "placed", "iceberg.catalog.url": CATALOG, "iceberg.token": "operator-token",
        "iceberg.warehouse": "arn:aws:s3tables:eu-test-1:123456789012:bucket/lake"}.items()
    assert (objects.dir / "channel.conf").stat().st_mode & 0o777 == 0o600


@isolated
def test_a_channel_lives_through_updates_and_restarts_and_goes_with_its_cluster():
    with start(*write_defaults(DEFAULTS)) as plane:
        cluster = create_cluster(plane, "orders")
        assert is_refused(post(cluster, iceberg_request(cluster, "lake")), 400, "moldau clusters set-registry")
        assert plane.clusters("set-registry", "shop", "http://127.0.0.1:4").returncode == 0
        request = {**s3_request(cluster, "archive"), "tags": {"team": "data"}}
        objects, table = Channel(cluster, request), Channel(cluster, iceberg_request(cluster, "lake"))
        await_operation(plane, objects.created, "CREATE_CHANNEL", "CREATE_COMPLETE")
        assert objects.wait().items() >= {**request, "destinationType": "S3"}.items()
        assert "clusterOperationArn" not in objects.describe()
        assert table.wait()["destinationType"] == "ICEBERG"
        check_settings_of_msk_requests(objects, table)

        path = f"/v1/clusters/{cluster.quoted_arn}"
        page = plane.request("GET", f"{path}/channels?maxResults=1&topicNameFilter=orders")[1]
        rest = plane.request("GET", f"{path}/channels?nextToken={page['nextToken']}")[1]
        assert [c["channelName"] for c in page["channels"] + rest["channels"]] == ["archive", "lake"]
        assert plane.request("GET", f"{path}/channels?topicNameFilter=order")[1] == {"channels": []}
        plane.msk.tag_resource(ResourceArn=objects.arn, Tags={"cost": "low"})
        plane.msk.untag_resource(ResourceArn=objects.arn, TagKeys=["team"])
        assert is_refused(plane.request("DELETE", f"{path}/topics/orders"), 400, "is used by a channel")

        first = objects.status()["pid"]
        change = {"dataFreshnessInSeconds": 900}
        assert is_refused(plane.request("PUT", objects.path, {"icebergDestinationUpdate": change}), 400, "s3Dest")
        await_operation(plane, plane.request("PUT", objects.path, {"s3DestinationUpdate": change})[1],
                        "UPDATE_CHANNEL", "UPDATE_COMPLETE")
        second = objects.status()["pid"]
        assert (objects.settings()["freshness.seconds"], is_running(first)) == ("900", False)

        assert plane.run(*plane.command, "--backup", "state.json").returncode == 0
        plane.stop()
        shutil.rmtree(f"{plane.dir}/store")
        assert plane.run(*plane.command, "--restore", "state.json").returncode == 0
        plane.start()
        assert objects.status()["pid"] == second
        assert plane.msk.list_tags_for_resource(ResourceArn=objects.arn)["Tags"] == {"cost": "low"}
        os.kill(second, signal.SIGKILL)
        wait_for("a new process", lambda: objects.status()["pid"] != second)

        last = objects.status()["pid"], table.status()["pid"]
        await_operation(plane, objects.delete(), "DELETE_CHANNEL", "DELETE_COMPLETE")
        plane.msk.delete_cluster(ClusterArn=cluster.arn)
        wait_for("the cluster is gone", lambda: not plane.msk.list_clusters()["ClusterInfoList"], 60)
        assert not any(map(is_running, last))
        assert os.listdir(f"{plane.dir}/channels") == []


@isolated
def test_what_terraforms_provider_relies_on():
    """Its waiters fail at any other state, and a member that it has not sent makes it replace the channel."""
    with start(*write_defaults(DEFAULTS)) as plane:
        cluster = create_cluster(plane, "orders")
        request = s3_request(cluster, "archive")
        topic = plane.request("GET", f"/v1/clusters/{cluster.quoted_arn}/topics/orders")[1]
        assert request["topicConfigurationList"][0]["topicArn"] == topic["topicArn"]
        sent = request["s3DestinationConfiguration"]
        del sent["dataFreshnessInSeconds"], sent["storage"]["outputPrefix"]
        del sent["deadLetterQueueS3"]["errorOutputPrefix"]

        def await_state(channel, pending, target):
            def is_reached():
                state = channel.describe().get("status")
                assert state in (pending, target)
                return state == target
            wait_for(f"the channel is {target}", is_reached, 90)

        first = Channel(cluster, request)
        assert first.arn == f"{cluster.arn.replace(':cluster/', ':channel/')}/archive/{uuid.UUID(first.arn[-36:])}"
        await_state(first, "CREATING", "ACTIVE")
        found = first.describe()
        assert found["s3DestinationConfiguration"] == {**sent, "dataFreshnessInSeconds": 600}
        assert found.keys() - request.keys() == {"channelArn", "creationTime", "destinationType", "moldau", "status",
                                                 "tags"}
        assert plane.request("PUT", first.path, {"s3DestinationUpdate": {"dataFreshnessInSeconds": 300}})[0] == 200
        await_state(first, "UPDATING", "ACTIVE")
        assert plane.request("DELETE", first.path)[0] == 200
        await_state(first, "DELETING", None)

        # A state file that still has the first must not describe, or delete, its successor.
        Channel(cluster, request)
        assert [plane.request(method, first.path)[0] for method in ("GET", "DELETE")] == [404, 404]
        assert refusal(plane.msk.list_tags_for_resource, ResourceArn=first.arn)[:2] == (404, "NotFoundException")


def changed(body, path, value):
    *parents, name = path.split(".")
    body = inner = json.loads(json.dumps(body))
    for parent in parents:
        inner = inner[int(parent)] if parent.isdigit() else inner.setdefault(parent, {})
    inner[name] = value
    return body


def check_invalid_requests(cluster):
    s3, iceberg, storage = s3_request(cluster, "a"), iceberg_request(cluster, "a"), "s3DestinationConfiguration.storage"
    table = "icebergDestinationConfiguration.destinationTableList.0"
    raw = {**iceberg, "topicConfigurationList": topic_list(cluster, "orders", "JSON")}
    for body, path, value, status, text in [
        (s3, "channelName", "a/b", 400, "channelName may contain only"),
        (s3, "channelName", "a\nb=c", 400, "printable"),
        (s3, "icebergDestinationConfiguration", iceberg["icebergDestinationConfiguration"], 400, "Give either"),
        (s3, "topicConfigurationList", topic_list(cluster, "missing", "JSON"), 404, "does not exist"),
        (s3, "topicConfigurationList", topic_list(cluster, "orders:x", "JSON"), 400, "topicArn must be"),
        (s3, "topicConfigurationList", topic_list(cluster, "__consumer_offsets", "JSON"), 400, "internal"),
        (s3, "topicConfigurationList", topic_list(cluster, "orders", "JSON", "order"), 400, "PARQUET"),
        (s3, "topicConfigurationList.0.topicArn", "arn:aws:kafka:us-east-1:0:topic/other/1/orders", 400,
         "this cluster"),
        (s3, f"{storage}.bucketArn", "arn:aws:s3:::lake/tier", 400, "bucketArn must be"),
        (s3, f"{storage}.outputPrefix", "a/../tier", 400, "outputPrefix is invalid"),
        (s3, f"{storage}.outputKeyTemplate", "!{topic-name}", 400, "outputKeyTemplate is invalid"),
        (s3, f"{storage}.expectedBucketOwner", "me", 400, "12 digits"),
        (s3, f"{storage}.outputPrefix", "", 400, "Tiered storage"),
        (s3, f"{storage}.outputPrefix", "tier/cold", 400, "Tiered storage"),
        (s3, f"{storage}.outputPrefix", "tier/cold/x", 400, "Tiered storage"),
        (s3, "s3DestinationConfiguration.deadLetterQueueS3", {"bucketArn": "arn:aws:s3:::lake"}, 400, "Tiered storage"),
        (s3, "s3DestinationConfiguration.dataFreshnessInSeconds", 901, 400, "from 1 to 900"),
        (s3, "loggingInfo.s3.enabled", True, 400, "only in AWS"),
        (s3, "moldau.storage", {**STORAGE, "caFile": "/etc/passwd"}, 400, "not a known parameter"),
        (s3, "moldau.storage", {**STORAGE, "endpointUrl": "file:///etc"}, 400, "endpointUrl must be"),
        (s3, "moldau.storage", {**STORAGE, "sessionToken": "a b"}, 400, "without spaces"),
        (raw, "moldau.schema", {"definition": 'import "../../a.proto";', "type": "PROTOBUF"}, 400, "cannot import"),
        (iceberg, "moldau.storage", STORAGE, 400, "its own moldau.catalog"),
        (iceberg, "moldau.catalog.url", "http://me:secret@127.0.0.1:3/", 400, "without a user name"),
        (iceberg, "moldau", {"start": "LATEST", "startGroup": "g"}, 400, "Give either"),
        (iceberg, "moldau", {"startGroup": "g", "sinkControlTopic": "a:b"}, 400, "a topic's name"),
        (s3, "moldau", {"startGroup": "g", "sinkControlTopic": "c"}, 400, "only for an Iceberg channel"),
        (iceberg, "moldau.catalog", {"url": OWN, "tableLocation": "/etc"}, 400, "tableLocation must be"),
        (iceberg, "moldau.catalog", {"url": OWN, "tableLocation": "s3://lake/tier/cold/t"}, 400, "Tiered storage"),
        (iceberg, "icebergDestinationConfiguration.appendOnly", False, 400, "not supported"),
        (iceberg, f"{table}.destinationTableName", "../x", 400, "destinationTableName may contain only"),
    ]:
        assert is_refused(post(cluster, changed(body, path, value)), status, text)


@isolated
def test_requests_that_cannot_work_are_refused_and_limits_hold():
    Path("tier.conf").write_text(f"rsm.config.storage.s3.bucket.name=lake\nrsm.config.key.prefix=tier/cold\n"
                                 f"rsm.config.storage.s3.endpoint.url={S3}\n")
    plane = start("--tiered-storage", "tier.conf")
    Path("bin/moldau-channel").unlink()
    shutil.copy("/bin/false", "bin/moldau-channel")
    with plane:
        topics = [f"t{i}" for i in range(6)]
        cluster = create_cluster(plane, "orders", *topics)
        assert is_refused(post(cluster, s3_request(cluster, "a")), 400, "channel-defaults")
        assert is_refused(post(cluster, iceberg_request(cluster, "a")), 400, "iceberg.catalog.url")
        plane.stop()
        plane.command += write_defaults(DEFAULTS)
        plane.start()
        assert plane.clusters("set-registry", "shop", "http://127.0.0.1:4").returncode == 0
        wait_for("the quorum serves",
                 lambda: plane.request("GET", f"/v1/clusters/{cluster.quoted_arn}/topics")[0] == 200)
        check_invalid_requests(cluster)

        failing = Channel(cluster, s3_request(cluster, "first", "t0", outputPrefix="tier/colder"))
        assert is_refused(post(cluster, s3_request(cluster, "first", "t1")), 409, "already exists")
        assert is_refused(post(cluster, s3_request(cluster, "b", outputPrefix="tier/colder/")), 409,
                          "bucket and prefix")
        Channel(cluster, iceberg_request(cluster, "second", "t0"))
        assert is_refused(post(cluster, iceberg_request(cluster, "b")), 409, "this table")
        wait_for("the crash loop shows", lambda: "exited with status 1" in str(failing.describe().get("stateInfo")))
        for i in range(2, 50):
            assert post(cluster, s3_request(cluster, f"c{i}", topics[i // 10]))[0] == 200
            if i == 9:
                assert is_refused(post(cluster, s3_request(cluster, "b", "t0")), 400, "A topic may have 10")
        assert is_refused(post(cluster, s3_request(cluster, "b", "t5")), 400, "A cluster may have 50")


def allow(actions, resource="*"):
    return {"Effect": "Allow", "Action": actions, "Resource": resource}


def check_callers(plane, cluster):
    topic = topic_list(cluster, "orders", "JSON")[0]["topicArn"]
    statements = [allow("kafka:*"), allow("kafka-cluster:Connect"), allow("kafka-cluster:ReadData", topic),
                  allow("s3:PutObject", ["arn:aws:s3:::lake/team/*", "arn:aws:s3:::letters/*"])]
    team, blind = plane.create_key("team", statements), plane.create_key("blind", [*statements[:2], statements[3]])
    wanted = s3_request(cluster, "team")
    assert is_refused(post(cluster, wanted, blind), 403, "kafka-cluster:ReadData")
    assert is_refused(post(cluster, s3_request(cluster, "team", "salaries"), team), 403, "kafka-cluster:ReadData")
    assert is_refused(post(cluster, s3_request(cluster, "elsewhere"), team), 403, "s3:PutObject")
    assert is_refused(post(cluster, iceberg_request(cluster, "lake"), team), 403, "glue:UpdateTable")
    assert is_refused(post(cluster, {**wanted, "moldau": {"storage": STORAGE}}, team), 403, "moldau:SetChannelEndpoint")
    assert is_refused(post(cluster, {**wanted, "moldau": {"startGroup": "g"}}, team), 403, "DescribeGroup")
    taker = plane.create_key("taker", [*statements, allow(["kafka-cluster:DescribeGroup", "glue:UpdateTable"])])
    assert is_refused(post(cluster, {**iceberg_request(cluster, "lake"), "moldau": {"startGroup": "g"}}, taker), 403,
                      "control-iceberg")
    channel = Channel(cluster, {**wanted, "tags": {"team": "a"}}, team)
    tagged = plane.create_key("tagged", [{**allow("kafka:*Channel", "arn:aws:kafka:*:*:channel/shop/*/team/*"),
                                          "Condition": {"StringEquals": {"aws:ResourceTag/team": "a"}}}])
    assert plane.request("GET", channel.path, key=tagged)[0] == 200
    assert plane.request("GET", channel.path + "x", key=tagged)[0] == 403
    assert is_refused(plane.request("PUT", channel.path, {"moldau": {"storage": STORAGE}}), 400, "of its own")
    return channel


def check_own_endpoints(plane, cluster):
    """Nothing of the operator's goes to a caller's address, and no text becomes a setting."""
    definition = '{"type": "string"}\nstorage.aws.credentials.file=/etc/passwd'
    request = {**iceberg_request(cluster, "own"), "topicConfigurationList": topic_list(cluster, "orders", "JSON"),
               "moldau": {"catalog": {"url": OWN, "warehouse": "a\\", "token": "own-token"},
                          "schema": {"definition": definition, "type": "AVRO"}}}
    channel = Channel(cluster, request)
    channel.wait()
    assert "operator-" not in (channel.dir / "channel.conf").read_text()
    assert not any(name.startswith("storage.") for name in channel.settings())
    assert Path(channel.settings()["value.schema.file"]).read_text() == definition
    assert "iceberg.warehouse=a\\\\\n" in (channel.dir / "channel.conf").read_text()
    moved = {"moldau": {"catalog": {"url": S3, "warehouse": "a\\"}}}
    assert is_refused(plane.request("PUT", channel.path, moved), 400, "cannot change")
    renewed = {"moldau": {"catalog": {"url": OWN, "warehouse": "a\\", "oauthCredential": "me:own-secret"}}}
    assert plane.request("PUT", channel.path, renewed)[0] == 200
    shown = json.dumps([channel.wait(), plane.request("GET", f"/v1/clusters/{cluster.quoted_arn}/channels"),
                        plane.request("GET", "/moldau/v1/audit-events"), Path("log").read_text()])
    assert (channel.settings()["iceberg.oauth.credential"], channel.settings().get("iceberg.token")) == (
        "me:own-secret", None)
    for secret in "own-token", "own-secret", "operator-secret", "operator-token", channel.settings()["sasl.password"]:
        assert secret not in shown


def check_principal(plane, channel):
    settings = {k: v for k, v in channel.settings().items() if k.startswith(("bootstrap", "s")) and k[:2] != "st"
                and not k.startswith("s3")}

    def run(*arguments, **changes):
        text = "".join(f"{k}={v}\n" for k, v in {**settings, **changes}.items()).replace("\0", "\\n")
        Path("client.conf").write_text(text)
        return plane.run(f"{BUILD}/moldau", *arguments, "--command-config", "client.conf", "--timeout", "20",
                         "--bootstrap", settings["bootstrap.servers"])

    assert run("topics", "list", "--output", "json").stdout.count('"name"') == 1
    assert run("consume", "orders", "--offset", "beginning", "--exit-at-end").returncode == 0
    for forbidden in (("consume", "salaries", "--exit-at-end"), ("topics", "delete", "orders"), ("acls", "list"),
                      ("groups", "describe", "billing"), ("topics", "create", "mine")):
        result = run(*forbidden)
        assert result.returncode != 0 and "authoriz" in result.stderr.lower(), (forbidden, result.stderr)
    widened = settings["sasl.username"].replace(":orders:", ":salaries:")
    assert "login" in run("topics", "list", **{"sasl.username": widened}).stderr
    channel.delete()
    wait_for("the key is revoked", lambda: "channel does not exist" in run("topics", "list").stderr
             or "login" in run("topics", "list").stderr)


@isolated
def test_callers_and_channels_get_only_what_they_need():
    with start(*write_defaults(DEFAULTS)) as plane:
        cluster = create_cluster(plane, "orders", "salaries", ClientAuthentication={"Sasl": {"Iam": {"Enabled": True}}},
                                 EncryptionInfo={"EncryptionInTransit": {"ClientBroker": "TLS", "InCluster": True}})
        channel = check_callers(plane, cluster)
        channel.wait()
        check_own_endpoints(plane, cluster)
        check_principal(plane, channel)


@isolated
def test_problems_reach_the_state_and_health_and_a_suspended_channel_is_resumed():
    with start(*write_defaults(DEFAULTS)) as plane:
        cluster = create_cluster(plane, "orders")
        refused = Channel(cluster, s3_request(cluster, "refused"))
        assert "this setting is wrong" in refused.wait("FAILED", "INVALID_SETTINGS")["stateInfo"]["message"]
        await_operation(plane, refused.created, "CREATE_CHANNEL", "CREATE_FAILED")
        refused.delete()

        script_status("archive", state="STARTING", problems=[STORE_DOWN])
        channel = Channel(cluster, s3_request(cluster, "archive"))
        assert channel.wait("CREATING", "STORE_UNAVAILABLE")["stateInfo"]["message"] == "the bucket is down"
        assert cluster.info()["State"] == "ACTIVE" and "ActiveOperationArn" not in cluster.info()
        assert wait_for("health", lambda: list_problems(cluster)) == ["channel archive is CREATING: the bucket is down"]
        assert is_refused(plane.request("PUT", f"{channel.path}/resume", {}), 400, "Only a suspended channel")

        script_status("archive", state="SUSPENDED", resume_token="t1",
                      problems=[{**STORE_DOWN, "code": "topic_replaced"}])
        channel.wait("SUSPENDED", "TOPIC_REPLACED")
        resumed = channels_command(plane, "resume", "archive", "--cluster", "shop", "--from", "1700000000000")
        assert resumed.returncode == 0, resumed.stderr
        assert channel.settings().items() >= {"resume.token": "t1", "resume.from": "1700000000000"}.items()
        wait_for("health", lambda: not list_problems(cluster))

        key = f"Bearer {plane.env['AWS_ACCESS_KEY_ID']}:{plane.env['AWS_SECRET_ACCESS_KEY']}"
        with urllib.request.urlopen(urllib.request.Request(f"{plane.url}/prometheus/targets",
                                                           headers={"Authorization": key})) as response:
            assert json.load(response) == [{"targets": [channel.settings()["status.listener"]],
                                            "labels": {"cluster": "shop", "job": "moldau-channel"}}]


@isolated
def test_a_channel_that_an_operator_suspends_has_no_process_until_it_is_resumed():
    with start(*write_defaults(DEFAULTS)) as plane:
        cluster = create_cluster(plane, "orders")
        channel = Channel(cluster, s3_request(cluster, "archive"))
        channel.wait()
        first = channel.status()["pid"]
        for _ in range(2):
            suspended = channels_command(plane, "suspend", "archive", "--cluster", "shop")
            assert (suspended.returncode, is_running(first)) == (0, False), suspended.stderr
        assert wait_for("health", lambda: list_problems(cluster)) == [
            "channel archive is SUSPENDED: an operator has suspended it"]

        plane.stop()
        plane.start()
        change = {"s3DestinationUpdate": {"dataFreshnessInSeconds": 900}}
        await_operation(plane, plane.request("PUT", channel.path, change)[1], "UPDATE_CHANNEL", "UPDATE_COMPLETE")
        channel.wait("SUSPENDED", "SUSPENDED_BY_OPERATOR")
        assert os.listdir(f"{plane.dir}/channels") == []
        assert is_refused(plane.request("PUT", f"{channel.path}/resume", {"from": "LATEST"}), 400,
                          "Do not give a position")

        resumed = channels_command(plane, "resume", "archive", "--cluster", "shop")
        assert resumed.returncode == 0, resumed.stderr
        assert (channel.settings()["freshness.seconds"], "resume.token" in channel.settings()) == ("900", False)
        wait_for("health", lambda: not list_problems(cluster))
        second = channel.status()["pid"]
        assert channels_command(plane, "delete", "archive", "--cluster", "shop").returncode == 0
        assert not is_running(second)


@isolated
def test_a_frozen_process_is_replaced():
    with start(*write_defaults(DEFAULTS)) as plane:
        cluster = create_cluster(plane, "orders")
        stopped, stuck = (Channel(cluster, s3_request(cluster, name)) for name in ("stopped", "stuck"))
        pids = stopped.status()["pid"], stuck.status()["pid"]
        os.kill(pids[0], signal.SIGSTOP)
        script_status("stuck", updated_ms=1)
        wait_for("both are killed", lambda: not any(map(is_running, pids)), 90)
        script_status("stuck")
        assert {stopped.status()["pid"], stuck.status()["pid"]}.isdisjoint(pids)
        assert "was frozen" in Path("log").read_text()


@isolated
def test_the_command_chooses_columns_and_can_be_run_again():
    with start() as plane, Registry() as registry:
        create_cluster(plane, "orders", "logs")
        registry.add("orders-value", '"string"')
        Path("credentials").write_text("[lake]\naws_access_key_id=lake-key\naws_secret_access_key=lake-secret\n")
        variables = {"AWS_ENDPOINT_URL_S3": OWN, "AWS_PROFILE": "lake", "AWS_SHARED_CREDENTIALS_FILE": "credentials",
                     "MOLDAU_CLUSTER": "shop"}

        def run(*arguments):
            return channels_command(plane, *arguments, **variables)

        def create(name, topic, *options):
            return run("create", name, "--topic", topic, "--iceberg", CATALOG, "--table", f"sales.{name}", *options)

        def settings(name):
            found = json.loads(run("describe", name, "--output", "json").stdout)["moldau"]["id"]
            return Path(plane.dir, "channels", found, "channel.conf").read_text()

        assert "values        raw, since no schema registry" in create("early", "orders").stdout
        assert plane.clusters("set-registry", "shop", registry.url).returncode == 0
        assert "values        raw, since no schema registry" in create("logs", "logs").stdout
        registry.status = 500
        waited = create("orders", "orders", "--timeout", "1")
        assert waited.returncode == 1 and "whether the registry has the subject orders-value" in waited.stderr
        registry.status = None
        assert "values        columns" in create("orders", "orders").stdout
        again = create("orders", "orders")
        assert (again.returncode, again.stderr) == (0, "the channel orders exists already\n")
        assert "with other settings" in create("orders", "logs").stderr
        assert "no such topic" in create("other", "missing").stderr
        assert create("other", "logs", "--format", "parquet").returncode == 2
        assert {"start=earliest", "freshness.seconds=60", "storage.aws.secret.access.key=lake-secret",
                "value.converter=schema", "schema.evolution=true"} <= set(settings("orders").splitlines())

        assert run("update", "orders", "--freshness", "5", "--s3-access-key", "k", "--s3-secret-key",
                   "s").returncode == 0
        assert {"freshness.seconds=5", "storage.aws.secret.access.key=s"} <= set(settings("orders").splitlines())
        assert run("list", "--topic", "logs").stdout.splitlines()[1].split() == [
            "logs", "ACTIVE", "logs", "sales.logs", "7", "2.0", "s", "1234", "5"]
        assert plane.run(f"{BUILD}/moldau", "__complete", "channels", "describe", "--cluster", "shop",
                         "o").stdout == "orders\n"
        assert run("delete", "logs").stdout.startswith("deleted channel logs")
        assert "no such channel" in run("describe", "logs").stderr


@pytest.mark.skipif(tuple(map(int, botocore.__version__.split(".")[:3])) < (1, 44, 5), reason="it has no channels")
@isolated
def test_boto3_has_all_five_operations():
    def capitalized(value):
        if isinstance(value, dict):
            return {name[0].upper() + name[1:]: capitalized(inner) for name, inner in value.items()}
        return list(map(capitalized, value)) if isinstance(value, list) else value

    with start(*write_defaults(DEFAULTS)) as plane:
        cluster, msk = create_cluster(plane, "orders"), validate_responses(plane.client())
        assert plane.clusters("set-registry", "shop", "http://127.0.0.1:4").returncode == 0
        for kind, body in ("S3", s3_request(cluster, "archive")), ("Iceberg", iceberg_request(cluster, "lake")):
            request = capitalized(body)
            names = {"ClusterArn": cluster.arn,
                     "ChannelArn": msk.create_channel(ClusterArn=cluster.arn, **request)["ChannelArn"]}
            wait_for("it is active", lambda names=names: msk.describe_channel(**names)["Status"] == "ACTIVE")
            assert msk.describe_channel(**names).items() >= request.items()
            [listed] = msk.list_channels(ClusterArn=cluster.arn)["Channels"]
            assert listed["ChannelArn"] == names["ChannelArn"]
            assert refusal(msk.create_channel, ClusterArn=cluster.arn, **request)[:2] == (409, "ConflictException")
            msk.update_channel(**names, **{f"{kind}DestinationUpdate": {"DataFreshnessInSeconds": 900}})
            msk.delete_channel(**names)
            wait_for("it is gone", lambda: not msk.list_channels(ClusterArn=cluster.arn)["Channels"])
            assert refusal(msk.describe_channel, **names)[:2] == (404, "NotFoundException")
