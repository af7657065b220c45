"""Channels of the control plane with their real process, a mock S3 and a mock catalog."""

import json
import os
import signal
import time
import urllib.request
from pathlib import Path

from confluent_kafka import Consumer, Producer

from harness.channel.lake_mock import KEY_ID, REGION, SECRET, WAREHOUSE, LakeMock
from harness.cluster import BUILD, wait_for
from harness.control.backups import launch, wait_backed_up
from harness.control.channels import (
    Channel,
    channels_command,
    create_cluster,
    iceberg_request,
    register,
    s3_request,
    with_registry,
)
from harness.control.delivery import ORDER, count_rows, delivered, format_order, moldau, operators_defaults, produce
from harness.control.security import IAM, SCRAM
from harness.control_plane import ControlPlane, is_running
from harness.isolated import isolated

GLUE_HEADER = b"\x03\x00" + bytes(range(16))  # of AWS Glue's serializer
TLS = {"EncryptionInTransit": {"ClientBroker": "TLS", "InCluster": True}}


def quicken(request):
    next(v for k, v in request.items() if k.endswith("DestinationConfiguration"))["dataFreshnessInSeconds"] = 1
    return request


@isolated
def test_msks_requests_deliver_new_records_also_while_the_control_plane_is_down():
    with LakeMock(auth="oauth") as lake, ControlPlane(*operators_defaults(lake)) as plane:
        cluster = create_cluster(plane, "orders", **with_registry(plane))
        where = "--bootstrap", cluster.bootstrap()
        register(plane, "order", ORDER)
        produce(plane, [0], *where)
        objects = Channel(cluster, quicken(s3_request(cluster, "archive")))
        request = quicken(iceberg_request(cluster, "lake"))
        request["topicConfigurationList"][0]["recordConverter"]["valueConverter"] = "JSON_SCHEMA_GSR"
        table = Channel(cluster, request)
        objects.wait()
        table.wait()
        plane.kill()
        values = produce(plane, range(1, 4), *where)
        wait_for("objects", lambda: delivered(lake, "s3://lake/archive/") == values)
        wait_for("rows", lambda: count_rows(lake, "sales.orders") == 3)
        assert [field["transform"] for field in lake.table("sales.orders")["partition-specs"][0]["fields"]] == ["hour"]

        plane.start()
        os.kill(table.status()["pid"], signal.SIGKILL)
        producer = Producer({"bootstrap.servers": cluster.bootstrap()})
        producer.produce("orders", GLUE_HEADER + json.dumps({"id": 4}).encode())
        assert producer.flush(60) == 0
        wait_for("the new process delivers", lambda: table.status().get("rows") == 4, 60)
        assert count_rows(lake, "sales.orders") == 4
        with urllib.request.urlopen(f"http://{table.settings()['status.listener']}/metrics") as response:
            assert 'channel="lake"' in response.read().decode()
        wait_for("its group", lambda: "moldau-channel-lake" in moldau(plane, "groups", "list", *where))
        table.delete()
        assert "moldau-channel-lake" not in moldau(plane, "groups", "list", *where)


@isolated
def test_the_command_works_on_the_broker_of_quickstart_and_corrects_a_wrong_key():
    with LakeMock() as lake, ControlPlane(dev=True) as plane:
        wait_for("the broker", lambda: plane.run(f"{BUILD}/moldau", "topics", "create", "orders").returncode == 0)
        produce(plane, range(3))
        variables = {"AWS_ENDPOINT_URL_S3": lake.store_url, "MOLDAU_S3_ACCESS_KEY": KEY_ID}
        command = ("create", "lake", "--topic", "orders", "--iceberg", lake.catalog_url, "--table", "sales.orders",
                   "--warehouse", WAREHOUSE, "--s3-region", REGION, "--freshness", "1")
        ambiguous = channels_command(plane, "list", MOLDAU_PROFILE="shop")
        assert ambiguous.returncode == 2 and "current profile" in ambiguous.stderr, ambiguous
        wrong = channels_command(plane, *command, "--no-wait", MOLDAU_S3_SECRET_KEY="wrong", **variables)
        assert wrong.returncode == 0, wrong.stderr
        wait_for("the problem", lambda: "SignatureDoesNotMatch" in channels_command(plane, "list").stdout)
        right = channels_command(plane, *command, MOLDAU_S3_SECRET_KEY=SECRET, **variables)
        assert (right.returncode, "values        raw" in right.stdout) == (0, True), right
        wait_for("rows", lambda: count_rows(lake, "sales.orders") == 3)

        def describe():
            return json.loads(channels_command(plane, "describe", "lake", "--output", "json").stdout)

        moldau(plane, "topics", "delete", "orders")
        moldau(plane, "topics", "create", "orders")
        produce(plane, range(2))
        wait_for("it is suspended", lambda: describe()["status"] == "SUSPENDED", 60)
        resumed = channels_command(plane, "resume", "lake", "--from", "earliest")
        assert resumed.returncode == 0, resumed
        wait_for("the new topic's rows", lambda: count_rows(lake, "sales.orders") == 5)
        pid = describe()["moldau"]["status"]["pid"]
        plane.stop()
        assert not is_running(pid)


@isolated
def test_one_line_and_an_aws_profile_make_a_table_and_the_deletion_commits_what_was_read():
    with LakeMock() as lake, ControlPlane() as plane:
        produce(plane, range(3), "--bootstrap", create_cluster(plane, "orders").bootstrap())
        Path("config").write_text(f"[profile lake]\nendpoint_url={lake.store_url}\nregion={REGION}\n"
                                  f"aws_access_key_id={KEY_ID}\naws_secret_access_key={SECRET}\n")
        line = f"create orders-lake --cluster shop --topic orders --iceberg {lake.catalog_url} --table sales.orders"
        created = channels_command(plane, *line.split(), AWS_PROFILE="lake", AWS_CONFIG_FILE="config")
        assert created.returncode == 0, created

        def has_read():
            [listed] = json.loads(moldau(plane, "channels", "list", "--cluster", "shop", "--output", "json"))
            return listed["moldau"].get("status", {}).get("bytes_processed") == 3 * len(format_order(0))

        wait_for("the records are read", has_read)
        moldau(plane, "channels", "delete", "orders-lake", "--cluster", "shop")
        assert count_rows(lake, "sales.orders") == 3


@isolated
def test_the_command_starts_at_a_sinks_group_on_a_secured_cluster_and_delivers_letters_later():
    def channels(*arguments):
        result = channels_command(plane, *arguments, "--cluster", "shop", AWS_ENDPOINT_URL_S3=lake.store_url)
        assert result.returncode == 0, result
        return result.stdout

    with LakeMock(vends=True) as lake, ControlPlane() as plane:
        create_cluster(plane, "orders", "control-iceberg", EncryptionInfo=TLS, ClientAuthentication={"Sasl": IAM},
                       **with_registry(plane))
        register(plane, "orders-value", ORDER)
        table = "--iceberg", lake.catalog_url, "--warehouse", WAREHOUSE, "--table", "sales.orders", "--freshness", "1"
        table += "--s3-region", REGION
        channels("create", "sink", "--topic", "control-iceberg", *table)
        channels("delete", "sink")
        lake.commit_same_files("sales.orders", {"kafka.connect.offsets.control-iceberg.connect-old": '{"0": 0}'})
        produce(plane, range(2), "--cluster", "shop")
        moldau(plane, "groups", "reset", "connect-old", "--topic", "orders", "--to-latest", "--cluster", "shop")
        # The schemas 2 and 3 do not exist yet.
        moldau(plane, "produce", "orders", "--cluster", "shop",
               stdin="".join(f"\0\0\0\0{chr(schema_id)}{format_order(2)}\n" for schema_id in (1, 2, 3)))
        channels("create", "lake", "--topic", "orders", "--start-group", "connect-old", "--keys", "schema", *table)
        wait_for("the letters", lambda: json.loads(channels("describe", "lake", "--output", "json"))
                 ["moldau"]["status"]["dead_letters"] == 2, 60)
        assert count_rows(lake, "sales.orders") == 1
        letters = lake.objects()
        register(plane, "orders-later", ORDER | {"description": "later"})
        assert channels("redeliver", "lake") == "dead letters: 1 of 2 redelivered, 1 remaining\n"
        assert count_rows(lake, "sales.orders") == 2
        for url in lake.objects():
            if "/_dead_letters/" in url and url not in letters:
                del lake.contents[url]
        refused = channels_command(plane, "redeliver", "lake", "--cluster", "shop")
        assert refused.returncode == 1 and "--allow-duplicates" in refused.stderr, refused
        channels("redeliver", "lake", "--allow-duplicates")
        assert count_rows(lake, "sales.orders") == 3


@isolated
def test_a_channel_outlives_new_certificates_and_a_change_of_security():
    with LakeMock() as lake, ControlPlane(*operators_defaults(lake), "--certificate-lifetime-s", "30") as plane:
        cluster = create_cluster(plane, "orders", EncryptionInfo=TLS, ClientAuthentication={"Sasl": IAM})
        channel, values = Channel(cluster, quicken(s3_request(cluster, "archive"))), []
        channel.wait()

        def check_delivery():
            values.extend(produce(plane, [len(values)], "--cluster", "shop"))
            wait_for("the record", lambda: delivered(lake, "s3://lake/archive/") == values, 90)

        check_delivery()
        trusted = channel.settings()["ssl.truststore.certificates"]
        moldau(plane, "ca", "rotate", "shop")
        wait_for("only the new CA is trusted",
                 lambda: trusted not in channel.settings()["ssl.truststore.certificates"], 180)
        plane.msk.update_security(ClusterArn=cluster.arn, CurrentVersion=cluster.wait().info()["CurrentVersion"],
                                  ClientAuthentication={"Sasl": IAM | SCRAM})
        cluster.wait()
        moldau(plane, "acls", "add", "--cluster", "shop", "--deny-principal", "User:*", "--operation", "All",
               "--topic", "orders")
        check_delivery()


@isolated
def test_resume_shows_its_plan_after_a_restore_and_names_the_choices_for_unknown_rows():
    def channels(*arguments):
        return channels_command(plane, *arguments, "--cluster", "shop")

    with LakeMock() as lake, ControlPlane(*operators_defaults(lake)) as plane:
        cluster = launch(plane, "create", "shop", "--zones", "a", "--backup", "1s")
        cluster.create_topic("orders", 1)
        produce(plane, range(3), "--cluster", "shop")
        wait_backed_up(cluster)
        point = str(time.time_ns() // 10**6)
        produce(plane, range(3, 5), "--cluster", "shop")
        create = "create", "lake", "--topic", "orders", "--table", "sales.orders", "--freshness", "1"
        assert channels(*create).returncode == 0
        wait_for("rows", lambda: count_rows(lake, "sales.orders") == 5)
        cluster.moldau("topics", "restore", "orders", "--at", point, "--yes")
        produce(plane, [5], "--cluster", "shop")
        wait_for("the plan", lambda: (preview := channels("resume", "lake", "--dry-run")).returncode == 0
                 and "3 delivered, 0 not known, 1 to add, 2 undone" in preview.stdout, 90)
        resumed = channels("resume", "lake")
        assert resumed.returncode == 0 and "DELETE FROM sales.orders\n" in resumed.stdout, resumed
        wait_for("the new row", lambda: count_rows(lake, "sales.orders") == 6)

        assert channels("delete", "lake").returncode == 0
        lake.commit_same_files("sales.orders", {}, has_parent=False)
        lake.commit("sales.orders", {"action": "remove-properties", "removals": ["moldau.channel.lake"]})
        assert channels(*create).returncode == 1
        for answer in [], ["--from", "earliest"], ["--from", "2h"], ["--offsets", "3"]:
            refused = channels("resume", "lake", *answer)
            assert refused.returncode == 1 and "--allow-duplicates" in refused.stderr, refused
        assert channels("resume", "lake", "--allow-duplicates").returncode == 0
        wait_for("the duplicates", lambda: count_rows(lake, "sales.orders") == 10)


@isolated
def test_only_a_sink_of_the_same_topic_suspends_a_channel_at_its_start():
    def channels(*arguments):
        return channels_command(plane, *arguments, "--cluster", "shop")

    def resume_after_commits_of(*groups):
        assert channels("suspend", "lake").returncode == 0
        produce(plane, [1], "--cluster", "shop")
        for group in groups:
            lake.commit_same_files("sales.orders", {"operation": "append",
                                                    f"kafka.connect.offsets.control-iceberg.{group}": "{}"})
        preview = channels("resume", "lake", "--dry-run")
        assert preview.returncode == 1 and "nothing was checked" in preview.stderr, preview
        return channels("resume", "lake")

    with LakeMock() as lake, ControlPlane(*operators_defaults(lake)) as plane:
        cluster = launch(plane, "create", "shop", "--zones", "a")
        cluster.create_topic("orders", 1)
        cluster.create_topic("returns", 1)
        sinks = [Consumer({"bootstrap.servers": cluster.bootstrap(), "group.id": f"connect-{name}"}) for name in "ab"]
        for sink in sinks:
            sink.subscribe(["returns"])
        wait_for("the sinks run", lambda: all(sink.poll(0.1) is None and sink.assignment() for sink in sinks), 90)
        created = channels("create", "lake", "--topic", "orders", "--table", "sales.orders", "--freshness", "1")
        assert created.returncode == 0, created
        resumed = resume_after_commits_of("connect-a", "connect-b")
        assert resumed.returncode == 0, resumed
        wait_for("the row", lambda: count_rows(lake, "sales.orders") == 1)
        cluster.moldau("groups", "reset", "connect-c", "--topic", "orders", "--to-latest")
        refused = resume_after_commits_of("connect-c", "connect-a")
        assert refused.returncode == 1 and "as the group connect-c" in refused.stderr, refused
        assert "1 not known" in channels("resume", "lake", "--dry-run").stdout
        for sink in sinks:
            sink.close()
