"""Channels of a control plane, through signed requests, since Debian's boto3 does not know their operations."""

import json
import os
import shutil
import urllib.parse
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.control.operations import configure
from harness.control_plane import ManagedCluster, create_request

ROLE = "arn:aws:iam::000000000000:role/channel"
ONE_BROKER = {"NumberOfBrokerNodes": 1, "BrokerNodeGroupInfo": {"InstanceType": "kafka.m5.large",
                                                                "ClientSubnets": ["a"]}}
# It reports what the test has put into status-NAME.json, and exits as moldau-channel would for the name "refused".
STAND_IN = """#!/usr/bin/python3 -IS
import http.server, json, os, pathlib, sys, time
settings = dict(line.split("=", 1) for line in pathlib.Path(sys.argv[1]).read_text().replace("\\\\", "").splitlines())
if settings["name"] == "refused":
    print("moldau-channel: this setting is wrong", file=sys.stderr)
    sys.exit(2)
class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass
    def do_GET(self):
        status = {"id": settings["id"], "state": "ACTIVE", "problems": [], "resume_token": None, "lag": 7,
                  "freshness_ms": 2000, "rows": 1234, "dead_letters": 5, "pid": os.getpid(),
                  "updated_ms": time.time_ns() // 10**6}
        script = pathlib.Path(DIRECTORY, f"status-{settings['name']}.json")
        changes = json.loads(script.read_text()) if script.exists() else {}
        if changes.get("resume_token", "") != settings.get("resume.token"):
            status.update(changes)
        body = json.dumps(status).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
host, port = settings["status.listener"].split(":")
http.server.HTTPServer((host, int(port)), Handler).serve_forever()
"""


def with_stand_in(plane):
    """The control plane runs STAND_IN in place of moldau-channel."""
    os.mkdir("bin")
    plane.command[0] = shutil.copy(f"{BUILD}/moldau-control", os.path.abspath("bin"))
    for program in "moldau", "moldau-quorum", "moldau-broker":
        os.symlink(f"{BUILD}/{program}", f"bin/{program}")
    Path("bin/moldau-channel").write_text(STAND_IN.replace("DIRECTORY", repr(os.getcwd())))
    os.chmod("bin/moldau-channel", 0o755)
    return plane


def script_status(name, **changes):
    Path("status.new").write_text(json.dumps(changes))
    Path("status.new").rename(f"status-{name}.json")


def write_defaults(settings):
    """The options of a control plane that has these defaults."""
    Path("channels.conf").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    return "--channel-defaults", "channels.conf"


def create_cluster(plane, *topics, name="shop", **changes):
    request = create_request(name, **{**ONE_BROKER, **changes})
    cluster = ManagedCluster(plane, plane.msk.create_cluster(**request)["ClusterArn"]).wait()
    path = f"/v1/clusters/{cluster.quoted_arn}/topics"
    for topic in topics:
        status, body = plane.request("POST", path, {"topicName": topic, "partitionCount": 1, "replicationFactor": 1})
        assert status == 200, body
    wait_for("the topics exist",
             lambda: all(plane.request("GET", f"{path}/{topic}")[1].get("status") == "ACTIVE" for topic in topics))
    return cluster


def with_registry(plane):
    """The members of CreateCluster that turn the brokers' schema registry on."""
    return {"ConfigurationInfo": configure(plane, "registry", "schema.registry.enable=true")}


def register(plane, subject, schema, kind="json", cluster="shop"):
    Path("schema").write_text(json.dumps(schema))
    result = plane.run(f"{BUILD}/moldau", "schemas", "register", subject, "schema", "--type", kind, "--cluster",
                       cluster, "--output", "json")
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)["id"]


def topic_list(cluster, topic, converter, schema=None):
    entry = {"topicArn": f"{cluster.arn.replace(':cluster/', ':topic/')}/{topic}",
             "recordConverter": {"valueConverter": converter}}
    if schema:
        entry["recordSchema"] = {"gsrArn": f"arn:aws:glue:us-east-1:000000000000:schema/shop/{schema}"}
    return [entry]


def s3_request(cluster, name, topic="orders", **storage):
    """As for MSK."""
    return {"channelName": name, "topicConfigurationList": topic_list(cluster, topic, "STRING"),
            "s3DestinationConfiguration": {
                "serviceExecutionRoleArn": ROLE, "dataFreshnessInSeconds": 300,
                "deadLetterQueueS3": {"bucketArn": "arn:aws:s3:::letters", "errorOutputPrefix": "errors/"},
                "storage": {"bucketArn": "arn:aws:s3:::lake", "compressionType": "NONE", "storageClass": "STANDARD",
                            "outputPrefix": f"{name}/", **storage}}}


def iceberg_request(cluster, name, topic="orders", table="orders"):
    """As for MSK."""
    partitions = {"partitionStrategy": "TIME_HOUR", "sourceList": [{"sourceName": "placed"}]}
    return {"channelName": name, "topicConfigurationList": topic_list(cluster, topic, "JSON", "order"),
            "icebergDestinationConfiguration": {
                "serviceExecutionRoleArn": ROLE, "appendOnly": True, "compressionType": "ZSTD",
                "dataFreshnessInSeconds": 300, "deadLetterQueueS3": {"bucketArn": "arn:aws:s3:::letters"},
                "catalog": {"warehouseLocation": "arn:aws:s3tables:eu-test-1:123456789012:bucket/lake"},
                "schemaEvolution": {"enableSchemaEvolution": False}, "tableCreation": {"enableTableCreation": True},
                "destinationTableList": [{"destinationDatabaseName": "sales", "destinationTableName": table,
                                          "partitionSpec": partitions}]}}


def post(cluster, body, key=None):
    return cluster.plane.request("POST", f"/v1/clusters/{cluster.quoted_arn}/channels", body, key)


def channels_command(plane, *arguments, **variables):
    return plane.run(f"{BUILD}/moldau", "channels", *arguments, **variables)


class Channel:
    def __init__(self, cluster, body, key=None):
        status, self.created = post(cluster, body, key)
        assert status == 200, self.created
        self.cluster, self.plane, self.arn = cluster, cluster.plane, self.created["channelArn"]
        self.quoted_arn = urllib.parse.quote(self.arn, safe="")
        self.path = f"/v1/clusters/{cluster.quoted_arn}/channels/{self.quoted_arn}"
        self.dir = Path(self.plane.dir, "channels", self.describe()["moldau"]["id"])

    def describe(self):
        return self.plane.request("GET", self.path)[1]

    def wait(self, state="ACTIVE", code=None):
        def is_reached():
            found = self.describe()
            assert found["status"] != "FAILED" or state == "FAILED", found["stateInfo"]
            return (found["status"], found.get("stateInfo", {}).get("code")) == (state, code) and found
        return wait_for(f"the channel is {state} with {code}", is_reached, 90)

    def status(self):
        """As its process reports it."""
        return wait_for("a status", lambda: self.describe()["moldau"].get("status"), 90)

    def settings(self):
        text = (self.dir / "channel.conf").read_text()
        return dict(line.split("=", 1) for line in text.replace("\\n", "\0").replace("\\", "").splitlines())

    def delete(self):
        status, deleted = self.plane.request("DELETE", self.path)
        assert status == 200, deleted
        wait_for("the channel is gone", lambda: self.plane.request("GET", self.path)[0] == 404, 90)
        return deleted
