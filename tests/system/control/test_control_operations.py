"""Changes of a running cluster through the MSK API. Every response is checked against botocore's service model."""

import base64
import json
import signal

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from harness.cluster import wait_for
from harness.control.load import PARTITIONS, Load
from harness.control.operations import begin, configure, finish, refused, restarted, setting, update
from harness.control_plane import ControlPlane, refusal
from harness.isolated import isolated
from harness.msk_model import IS_CURRENT, validate_responses
from harness.timing import scaled

BAD = (400, "BadRequestException")


def brokers(cluster):
    return json.loads(cluster.moldau("brokers", "--output", "json"))


@isolated
def test_a_cluster_grows_changes_and_shrinks_under_load():
    with ControlPlane() as plane:
        validate_responses(plane.msk)
        cluster = plane.create("demo")
        bootstrap = cluster.bootstrap()
        cluster.create_topic("orders", PARTITIONS)
        load = Load(bootstrap)
        load.wait_for_progress()

        grown = update(cluster, "update_broker_count", TargetNumberOfBrokerNodes=6)
        assert [grown[side + "ClusterInfo"]["NumberOfBrokerNodes"] for side in ("Source", "Target")] == [3, 6]

        def is_balanced():
            replicas = [broker["replicas"] for broker in brokers(cluster)]
            return len(replicas) == 6 and max(replicas) - min(replicas) <= 1
        wait_for("six balanced brokers", is_balanced)
        load.wait_for_progress()

        pids = cluster.pids()
        arn = begin(cluster, "update_broker_type", TargetInstanceType="kafka.m5.xlarge")
        assert cluster.info()["State"] == "UPDATING"
        assert refused(cluster, "reboot_broker", BrokerIds=["1"]) == (*BAD, "clusterArn")
        wait_for("the first restart", lambda: cluster.pid("broker-1") != pids["broker-1"])
        plane.kill()
        validate_responses(plane.start().msk)
        done = finish(cluster, arn)
        assert (done["EndTime"] - done["CreationTime"]).total_seconds() >= 4 * 3, "clients get 3 s between restarts"
        assert restarted(pids, cluster.pids()) == [f"broker-{n}" for n in range(1, 7)]
        assert cluster.info()["BrokerNodeGroupInfo"]["InstanceType"] == "kafka.m5.xlarge"
        load.wait_for_progress()

        pids = cluster.pids()
        update(cluster, "update_cluster_configuration",
               ConfigurationInfo=configure(plane, "live", "log.retention.ms=86400000\nnum.io.threads=8\n"))
        wait_for("the setting", lambda: setting(cluster, "log.retention.ms") == "86400000")
        update(cluster, "reboot_broker", BrokerIds=["2"])
        assert restarted(pids, cluster.pids()) == ["broker-2"]
        load.wait_for_progress()

        arn = begin(cluster, "update_broker_count", TargetNumberOfBrokerNodes=3)
        plane.kill()
        validate_responses(plane.start().msk)
        finish(cluster, arn)
        wait_for("three brokers", lambda: [broker["id"] for broker in brokers(cluster)] == [1, 2, 3])
        assert not cluster.volume("broker-4").exists()
        load.wait_for_progress()
        load.finish()
        assert cluster.bootstrap() == bootstrap
        assert not [op for op in cluster.operations() if op["operationType"].startswith("HEAL")]


@isolated
def test_a_configuration_rolls_and_one_that_cannot_start_is_rolled_back():
    with ControlPlane().with_failing_settings() as plane:
        msk = validate_responses(plane.msk)
        first = configure(plane, "first", "num.partitions=5\nmessage.max.bytes=2000000\n")
        cluster = plane.create("demo", ConfigurationInfo=first)
        wait_for("the setting", lambda: setting(cluster, "message.max.bytes") == "2000000")
        assert setting(cluster, "num.partitions") == "5"
        assert setting(cluster, "unclean.leader.election.enable") == "false"
        assert setting(cluster, "kafka.version") == "3.6"
        assert refusal(msk.delete_configuration, Arn=first["Arn"])[:2] == BAD
        for text in ("num.partitions=none", "no.such.setting=1", "log.dirs=/tmp", "listeners=PLAINTEXT://:1",
                     "group.min.session.timeout.ms=6000000", "ssl.principal.mapping.rules=RULE:("):
            assert refusal(msk.update_configuration, Arn=first["Arn"], ServerProperties=text) == (
                *BAD, "serverProperties")

        msk.update_configuration(Arn=first["Arn"], ServerProperties="offsets.retention.minutes=60")
        assert msk.describe_configuration_revision(**first)["ServerProperties"].startswith(b"num.partitions=5")
        assert len(msk.list_configuration_revisions(Arn=first["Arn"])["Revisions"]) == 2
        update(cluster, "update_cluster_kafka_version", TargetKafkaVersion="3.9.x",
               ConfigurationInfo={**first, "Revision": 2})
        assert cluster.info()["CurrentBrokerSoftwareInfo"] == {
            "KafkaVersion": "3.9.x", "ConfigurationArn": first["Arn"], "ConfigurationRevision": 2}
        assert [setting(cluster, "kafka.version", broker) for broker in (1, 2, 3)] == ["3.9"] * 3
        wait_for("the setting", lambda: setting(cluster, "offsets.retention.minutes", 3) == "60")
        wait_for("the reset", lambda: setting(cluster, "message.max.bytes") == "1048588")

        pids, before = cluster.pids(), cluster.info()
        broken = configure(plane, "broken", "num.partitions=13")
        failed = finish(cluster, begin(cluster, "update_cluster_configuration", ConfigurationInfo=broken), "FAILED")
        assert failed["ErrorInfo"]["ErrorCode"] == "ROLLED_BACK"
        assert restarted(pids, cluster.pids()) == ["broker-1"]
        assert cluster.info() == before
        msk.delete_configuration(Arn=broken["Arn"])
        assert refusal(msk.describe_configuration, Arn=broken["Arn"])[:2] == BAD
        assert [c["Name"] for c in msk.list_configurations()["Configurations"]] == ["first"]


@isolated
def test_what_cannot_work_is_refused_and_healing_goes_on_during_an_upgrade():
    with ControlPlane() as plane:
        msk = validate_responses(plane.msk)
        cluster = plane.create("demo", NumberOfBrokerNodes=6)
        cluster.create_topic("wide", 2, replication_factor=4)
        wait_for("the control plane knows it",
                 lambda: plane.request("GET", f"/v1/clusters/{cluster.quoted_arn}/topics/wide")[0] == 200)
        version = cluster.info()["CurrentVersion"]
        for count in 3, 6, 7:
            assert refused(cluster, "update_broker_count", TargetNumberOfBrokerNodes=count) == (
                *BAD, "targetNumberOfBrokerNodes")
        assert refused(cluster, "update_cluster_kafka_version", TargetKafkaVersion="3.5.1")[2] == "targetKafkaVersion"
        assert refused(cluster, "update_broker_type", TargetInstanceType="kafka.huge")[2] == "targetInstanceType"
        assert refused(cluster, "reboot_broker", BrokerIds=["7"])[2] == "brokerIds"
        assert refused(cluster, "update_storage", StorageMode="COLD")[2] == "storageMode"
        assert refusal(msk.update_storage, ClusterArn=cluster.arn, CurrentVersion="old")[2] == "currentVersion"
        assert cluster.info()["CurrentVersion"] == version
        update(cluster, "update_broker_storage",
               TargetBrokerEBSVolumeInfo=[{"KafkaBrokerNodeId": "All", "VolumeSizeGB": 2}])
        wait_for("the limit", lambda: setting(cluster, "log.dirs.max.bytes") == str(2 << 30))
        compatible, = msk.get_compatible_kafka_versions(ClusterArn=cluster.arn)["CompatibleKafkaVersions"]
        assert "3.9.x" in compatible["TargetVersions"]

        pids = cluster.pids()
        assert plane.clusters("upgrade", "demo", "--no-wait").returncode == 0
        cluster.signal("broker-6", signal.SIGKILL)
        cluster.next_healing("broker-6")
        cluster.wait()
        assert restarted(pids, cluster.pids()) == sorted(pids)
        assert all(op["operationState"].endswith("COMPLETE") for op in cluster.operations())


@pytest.mark.skipif(not IS_CURRENT, reason="this botocore lacks the operations")
@isolated
def test_topics_and_the_cluster_policy():
    with ControlPlane() as plane:
        msk = validate_responses(plane.msk)
        cluster = plane.create("demo")
        topic = {"ClusterArn": cluster.arn, "TopicName": "orders"}

        def encode(text):
            return base64.b64encode(text.encode()).decode()

        def settled():
            return wait_for("the topic", lambda: (t := msk.describe_topic(**topic))["Status"] == "ACTIVE" and t)

        create = {**topic, "PartitionCount": 2, "ReplicationFactor": 3}
        assert refusal(msk.create_topic, **{**create, "ReplicationFactor": 4}) == (*BAD, "replicationFactor")
        assert refusal(msk.create_topic, **create, Configs=encode("retention.ms=soon")) == (*BAD, "configs")
        msk.create_topic(**create, Configs=encode("retention.ms=1000000"))
        assert settled()["PartitionCount"] == 2
        assert refusal(msk.create_topic, **create)[:2] == (409, "TopicExistsException")
        msk.update_topic(**topic, PartitionCount=3, Configs=encode('{"cleanup.policy": "compact"}'))
        wait_for("the growth", lambda: settled()["PartitionCount"] == 3)
        wait_for("the settings", lambda: json.loads(base64.b64decode(settled()["Configs"])) == {
            "retention.ms": "1000000", "cleanup.policy": "compact"})
        assert refusal(msk.update_topic, **topic, PartitionCount=1) == (*BAD, "partitionCount")
        assert [sorted(p["Isr"]) for p in msk.describe_topic_partitions(**topic)["Partitions"]] == [[1, 2, 3]] * 3
        msk.delete_topic(**topic)
        wait_for("the deletion", lambda: msk.list_topics(ClusterArn=cluster.arn)["Topics"] == [])
        assert refusal(msk.describe_topic, **topic)[0] == 404

        policy = json.dumps({"Statement": [{"Effect": "Allow", "Action": "kafka:*"}]}, indent=1)
        msk.put_cluster_policy(ClusterArn=cluster.arn, Policy=policy)
        denying = policy.replace("Allow", "Deny")
        assert refusal(msk.put_cluster_policy, ClusterArn=cluster.arn, Policy=denying)[:2] == BAD
        assert msk.get_cluster_policy(ClusterArn=cluster.arn)["Policy"] == policy
        msk.delete_cluster_policy(ClusterArn=cluster.arn)
        assert refusal(msk.get_cluster_policy, ClusterArn=cluster.arn)[0] == 404


@isolated
def test_topics_and_partitions_are_listed_in_pages():
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        names = [f"t{i:03}" for i in range(205)]
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap()})
        created = admin.create_topics([NewTopic(name, 205 if name == "t000" else 1, 1) for name in names])
        for future in created.values():
            future.result(scaled(60))

        def list_all(query, member, key):
            items, page = [], {"nextToken": ""}
            while "nextToken" in page:
                token = page["nextToken"] and f"&nextToken={page['nextToken']}"
                status, page = plane.request("GET", f"/v1/clusters/{cluster.quoted_arn}/topics{query}{token}")
                assert status == 200, page
                items += [item[key] for item in page[member]]
            return items

        wait_for("all topics", lambda: list_all("?maxResults=100", "topics", "topicName") == names)
        assert list_all("?maxResults=7&topicNameFilter=t1", "topics", "topicName") == names[100:200]
        assert list_all("/t000/partitions?maxResults=100", "partitions", "partition") == list(range(205))
