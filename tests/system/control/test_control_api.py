"""The MSK API of moldau-control, as AWS clients and `moldau clusters` see it."""

import json
import os
import stat
import subprocess
from pathlib import Path
from urllib.parse import quote

from kazoo.client import KazooClient

from harness.cluster import BUILD, children, open_files, wait_for
from harness.control.signing import send, sign
from harness.control_plane import PLAINTEXT, PORT, ControlPlane, ManagedCluster, create_request, is_running, refusal
from harness.isolated import isolated, sh
from harness.timing import scaled

WIRE_REQUEST = {
    "clusterName": "demo", "kafkaVersion": "3.6.0", "numberOfBrokerNodes": 2,
    "brokerNodeGroupInfo": {"instanceType": "kafka.t3.small", "clientSubnets": ["a", "b"]},
    "encryptionInfo": {"encryptionInTransit": {"clientBroker": "PLAINTEXT", "inCluster": False}},
}


def changed(path, value):
    request = json.loads(json.dumps(WIRE_REQUEST))
    *parents, name = path.split(".")
    target = request
    for parent in parents:
        target = target.setdefault(parent, {})
    target[name] = value
    return json.dumps(request).encode()


@isolated
def test_only_a_signed_request_is_served_and_the_state_is_private():
    with ControlPlane() as plane:
        assert list(plane.env) == ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_DEFAULT_REGION", "AWS_REGION",
                                   "AWS_ENDPOINT_URL"]
        assert stat.S_IMODE(plane.env_file.stat().st_mode) == 0o600
        wrong = plane.client(aws_secret_access_key="wrong")
        assert refusal(wrong.create_cluster, **create_request("demo"))[:2] == (403, "SignatureDoesNotMatch")
        assert refusal(plane.client(aws_access_key_id="NOBODY").list_clusters)[:2] == (
            403, "UnrecognizedClientException")
        for target in ("/v1/clusters", "/v1/kafka-versions", "/v1/configurations", "/nothing"):
            assert send("GET", target)[0] == 403
        assert send(*sign(plane, "GET", "/v1/clusters", service="s3"))[0] == 400
        assert send(*sign(plane, "GET", "/v1/clusters")) == (200, {"clusterInfoList": []})

        listening = subprocess.check_output(["ss", "-Htln"], text=True).splitlines()
        assert [line.split()[3] for line in listening] == [f"127.0.0.1:{PORT}"]
        assert stat.S_IMODE(os.stat(f"{plane.dir}/store").st_mode) == 0o700
        assert plane.env["AWS_SECRET_ACCESS_KEY"] not in Path("log").read_text()
        second = plane.run(*plane.command, "--listen", "127.0.0.1:9081")
        assert second.returncode == 1 and "another moldau-control" in second.stderr


@isolated
def test_bad_input_is_refused_by_name_and_changes_nothing():
    bad = {
        "clusterName": [None, "", "x" * 65, "../up", "a b", "-a", 7],
        "kafkaVersion": [None, "9.9.9"],
        "numberOfBrokerNodes": [0, 3, 62, "2", 2.5, -2],
        "brokerNodeGroupInfo": [None, []],
        "brokerNodeGroupInfo.instanceType": ["kafka.m5.tiny"],
        "brokerNodeGroupInfo.clientSubnets": [[], ["a", "a"], ["a", "b\nlog.dirs=/"], ["a", 1]],
        "brokerNodeGroupInfo.storageInfo.ebsStorageInfo.volumeSize": [0, 16385],
        "brokerNodeGroupInfo.connectivityInfo.publicAccess.type": ["SERVICE_PROVIDED_EIPS"],
        "encryptionInfo.encryptionInTransit.clientBroker": ["WHATEVER"],
        "clientAuthentication": [{"unauthenticated": {"enabled": False}}],
        "loggingInfo.brokerLogs.s3.enabled": [True],
        "storageMode": ["COLD"],
        "tags": [{str(i): "" for i in range(51)}, {"k": 1}, {"": "v"}, {"aws:k": "v"}],
        "noSuchMember": [1],
    }
    not_built = {
        "encryptionInfo.encryptionAtRest": [{"dataVolumeKMSKeyId": "key"}],
    }
    with ControlPlane() as plane:
        for table in (bad, not_built):
            for path, values in table.items():
                for value in values:
                    status, error = send(*sign(plane, "POST", "/v1/clusters", changed(path, value)))
                    assert (status, error["__type"], error["invalidParameter"]) == (
                        400, "BadRequestException", path.split(".")[-1]), (path, value, error)
                    assert table is bad or "not supported" in error["message"]
        for body in (b"", b"[]", b"{", b'{"tags":{},"tags":{}}', b'{"clusterName":"\xff"}', b"[" * 200000):
            assert send(*sign(plane, "POST", "/v1/clusters", body))[0] == 400
        assert send(*sign(plane, "POST", "/v1/clusters", b" " * (4 << 20)))[0] == 413
        assert send("GET", "/v1/clusters/%ff")[0] == 400
        assert send(*sign(plane, "GET", "/v1/nothing"))[0] == 404
        assert send(*sign(plane, "GET", "/v1/vpc-connections"))[1]["message"].startswith("ListVpcConnections is not")

        msk = plane.msk
        assert refusal(msk.create_cluster_v2, ClusterName="s") == (400, "BadRequestException", "provisioned")
        assert refusal(msk.describe_cluster, ClusterArn="demo") == (400, "BadRequestException", "clusterArn")
        assert refusal(msk.describe_cluster, ClusterArn="arn:aws:kafka:x")[:2] == (404, "NotFoundException")
        assert refusal(msk.describe_cluster_operation, ClusterOperationArn="arn:aws:kafka:x/y")[0] == 404
        assert refusal(msk.list_clusters, MaxResults=101) == (400, "BadRequestException", "maxResults")
        assert refusal(msk.list_clusters, NextToken="made-up") == (400, "BadRequestException", "nextToken")
        assert msk.list_clusters()["ClusterInfoList"] == [] and not os.path.exists(f"{plane.dir}/clusters")


@isolated
def test_a_retried_mutation_gets_the_first_response_also_after_a_crash():
    with ControlPlane() as plane:
        body = json.dumps(WIRE_REQUEST).encode()
        first = send(*sign(plane, "POST", "/v1/clusters", body, **{"amz-sdk-invocation-id": "one"}))
        plane.kill()
        plane.start()
        retry = sign(plane, "POST", "/v1/clusters", body, **{"amz-sdk-invocation-id": "one", "amz-sdk-request": "2"})
        assert first[0] == 200 and send(*retry) == first
        assert send(*sign(plane, "POST", "/v1/clusters", body, **{"amz-sdk-invocation-id": "two"}))[0] == 409
        other = sign(plane, "POST", "/v1/clusters", changed("clusterName", "b"), **{"amz-sdk-invocation-id": "one"})
        assert send(*other)[1]["clusterName"] == "b"

        # Debian's aws sends no invocation id, so its retry is known by the signature.
        delete = sign(plane, "DELETE", "/v1/clusters/" + quote(first[1]["clusterArn"], safe=""))
        deleted = send(*delete)
        wait_for("the cluster is gone", lambda: len(plane.msk.list_clusters()["ClusterInfoList"]) == 1)
        assert deleted[0] == 200 and send(*delete) == deleted


@isolated
def test_clusters_are_described_listed_tagged_and_deleted():
    zones = ["subnet-1", "zöne \\u0041 ${x}=#,\"'"]
    with ControlPlane() as plane:
        msk = plane.msk
        group = {"InstanceType": "kafka.m7g.xlarge", "ClientSubnets": zones, "SecurityGroups": ["sg-1"]}
        arn = msk.create_cluster_v2(ClusterName="shop", Tags={"env": "test"}, Provisioned={
            "BrokerNodeGroupInfo": group, "KafkaVersion": "3.9.x", "NumberOfBrokerNodes": 4,
            "EncryptionInfo": PLAINTEXT,
        })["ClusterArn"]
        shop = ManagedCluster(plane, arn).wait()
        other = plane.create("other")
        assert refusal(msk.create_cluster, **create_request("shop")) == (409, "ConflictException", "clusterName")

        v1, v2 = shop.info(), msk.describe_cluster_v2(ClusterArn=arn)["ClusterInfo"]
        assert {**v2.pop("Provisioned"), **v2} == {**v1, "ClusterType": "PROVISIONED"}
        assert group.items() <= v1["BrokerNodeGroupInfo"].items()
        assert v1["CurrentBrokerSoftwareInfo"] == {"KafkaVersion": "3.9.x"} and v1["Tags"] == {"env": "test"}

        pages = list(msk.get_paginator("list_nodes").paginate(ClusterArn=arn, PaginationConfig={"PageSize": 3}))
        assert [len(page["NodeInfoList"]) for page in pages] == [3, 1]
        brokers = [n["BrokerNodeInfo"] for page in pages for n in page["NodeInfoList"]]
        assert [(b["BrokerId"], b["ClientSubnet"]) for b in brokers] == list(enumerate(zones * 2, 1))
        assert shop.bootstrap() == ",".join(b["ClientVpcIpAddress"] + ":9092" for b in brokers[:2])
        assert not set(shop.bootstrap().split(",")) & set(other.bootstrap().split(","))

        zookeeper = KazooClient(v1["ZookeeperConnectString"])
        zookeeper.start(30)
        zookeeper.create("/app", b"value")
        assert zookeeper.get("/app")[0] == b"value" and sorted(zookeeper.get_children("/brokers/ids")) == list("1234")
        assert zones[1].encode() in zookeeper.get("/brokers/ids/2")[0]
        zookeeper.stop()

        def names(call, **arguments):
            return [cluster["ClusterName"] for cluster in call(**arguments)["ClusterInfoList"]]
        assert names(msk.list_clusters) == names(msk.list_clusters_v2) == ["other", "shop"]
        assert names(msk.list_clusters, ClusterNameFilter="sh") == ["shop"]
        assert names(msk.list_clusters, NextToken=msk.list_clusters(MaxResults=1)["NextToken"]) == ["shop"]
        assert names(msk.list_clusters_v2, ClusterTypeFilter="SERVERLESS") == []
        assert {"Version": "3.6.0", "Status": "ACTIVE"} in msk.list_kafka_versions()["KafkaVersions"]

        [operation] = msk.list_cluster_operations(ClusterArn=arn)["ClusterOperationInfoList"]
        assert operation["OperationState"] == "CREATE_COMPLETE" and operation["EndTime"] >= operation["CreationTime"]
        assert msk.describe_cluster_operation(ClusterOperationArn=operation["OperationArn"])[
            "ClusterOperationInfo"] == operation
        # Debian's boto3 is older than the second version of these two.
        [listed] = send(*sign(plane, "GET", f"/api/v2/clusters/{quote(arn, safe='')}/operations"))[1][
            "clusterOperationInfoList"]
        described = send(*sign(plane, "GET", "/api/v2/operations/" + quote(operation["OperationArn"], safe="")))[1][
            "clusterOperationInfo"]
        assert listed.items() < described.items() and "startTime" in listed
        assert [step["stepName"] for step in described["provisioned"]["operationSteps"]] == [
            "ALLOCATE", "START_QUORUM", "START_BROKERS", "APPLY_SETTINGS"]

        odd = {"a b": "<b>", "c/d+e&f": "", "é": "ü"}
        for _ in range(2):  # the same calls within a second are not retries
            msk.tag_resource(ResourceArn=arn, Tags=odd)
            assert msk.list_tags_for_resource(ResourceArn=arn)["Tags"] == {"env": "test", **odd}
            msk.untag_resource(ResourceArn=arn, TagKeys=list(odd))
        assert refusal(msk.tag_resource, ResourceArn=arn, Tags={str(i): "" for i in range(50)})[2] == "tags"
        assert shop.info()["Tags"] == {"env": "test"}

        pids = [pid for leader in shop.pids().values() for pid in (leader, *children(leader))]
        shared_memory = {Path(f).parent for f in open_files(shop.pid("broker-1")) if f.startswith("/dev/shm/")}
        assert refusal(msk.delete_cluster, ClusterArn=arn, CurrentVersion="KOLD")[2] == "currentVersion"
        assert msk.delete_cluster(ClusterArn=arn, CurrentVersion=v1["CurrentVersion"])["State"] == "DELETING"
        wait_for("the cluster is gone", lambda: names(msk.list_clusters) == ["other"])
        assert refusal(msk.describe_cluster_v2, ClusterArn=arn)[0] == 404
        wait_for("its processes and files are gone",
                 lambda: not any(map(is_running, pids)) and not os.path.exists(f"{plane.dir}/trash"))
        assert not os.path.exists(shop.dir) and shared_memory and not any(map(os.path.exists, shared_memory))
        assert len(other.operations()) == 1


@isolated
def test_off_loopback_the_api_needs_tls_and_the_command_verifies_it():
    for address in ("0.0.0.0:9080", ":9080", "[::]:9080"):
        r = subprocess.run([f"{BUILD}/moldau-control", "--data-dir", "none", "--listen", address], capture_output=True,
                           text=True, timeout=scaled(30), check=False)
        assert r.returncode == 2 and "needs TLS" in r.stderr and not os.path.exists("none")
    sh("ip address add 192.0.2.1/32 dev lo", "ip address add 192.0.2.2/32 dev lo",
       f"{BUILD}/moldau quorum certs pki node api 192.0.2.1")
    tls = ("--tls-certificate", "pki/api.pem", "--tls-key", "pki/api.key")
    with ControlPlane("--listen", "0.0.0.0:9080", *tls) as plane:
        assert plane.url.startswith("https://")
        plane.env.update(AWS_ENDPOINT_URL="https://192.0.2.1:9080", AWS_CA_BUNDLE="pki/ca.pem")
        created = plane.clusters("create", "demo")
        assert created.returncode == 0 and "START_" in created.stderr, created.stderr
        assert "ACTIVE" in created.stdout and created.stdout.count("SERVING") == 6
        secure = plane.client(endpoint_url="https://192.0.2.1:9080", verify="pki/ca.pem")
        assert secure.list_clusters()["ClusterInfoList"][0]["ClusterName"] == "demo"
        assert plane.clusters("list").stdout.splitlines()[1].split()[:3] == ["demo", "ACTIVE", "3"]

        for arguments, variables, status, text in (
            (["list"], {"AWS_CA_BUNDLE": ""}, 1, "not trusted"),
            (["list"], {"AWS_ENDPOINT_URL": "https://192.0.2.2:9080"}, 1, "not trusted"),
            (["list", "--timeout", "1"], {"AWS_ENDPOINT_URL": "http://192.0.2.1:9080"}, 3, "no response"),
            (["list"], {"AWS_SECRET_ACCESS_KEY": "wrong"}, 1, "secret access key"),
            (["list"], {"AWS_ACCESS_KEY_ID": ""}, 2, "aws.env"),
            (["describe", "dem"], {}, 1, "no such cluster"),
            (["create", "demo"], {}, 1, "already exists"),
            (["create", "x", "--brokers", "4"], {}, 1, "multiple"),
        ):
            r = plane.clusters(*arguments, **variables)
            assert r.returncode == status and text in r.stderr and not r.stdout, (arguments, r.stderr)
        assert json.loads(plane.clusters("delete", "demo", "--output", "json").stdout)["state"] == "DELETED"
        assert json.loads(plane.clusters("list", "--output", "json").stdout) == []
