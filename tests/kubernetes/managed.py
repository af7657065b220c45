"""The user's side: an installation, a cluster that is managed through its MSK API, and a producer."""

import base64
import json
import re
import subprocess
import threading
import time
from pathlib import Path

import boto3
import botocore.config
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from chart import MOLDAU
from harness.control_plane import create_request
from machines import ZONES

PARTITIONS = 6
STARTED = time.monotonic()


def say(text):
    print(f"{time.monotonic() - STARTED:5.0f} s  {text}", flush=True)


class Installation:
    def __init__(self, kube, machines, namespace, name, patience_s=300):
        """machines is None if the nodes are real."""
        self.kube, self.machines, self.namespace, self.name = kube, machines, namespace, name
        self.patience_s = patience_s

    def wait(self, what, check, seconds=None):
        """Slower than cluster.wait_for(), because each look is a request."""
        seconds = seconds or self.patience_s
        deadline = time.monotonic() + seconds
        while not (value := check()):
            assert not (self.machines and self.machines.failure), self.machines.failure
            assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
            time.sleep(0.5)
        return value

    def get(self, path):
        return self.kube.call("GET", path, namespace=self.namespace)

    def delete(self, path):
        self.kube.call("DELETE", path, namespace=self.namespace)

    def secret(self, name):
        def find():
            return [s for s in self.kube.list("secrets", self.namespace) if s["metadata"]["name"] == name]
        return {key: base64.b64decode(value).decode() for key, value in self.wait(name, find)[0]["data"].items()}

    def connect(self, url, ca_file=None):
        credentials = self.secret(f"{self.name}-credentials")
        self.broker_ca = f"{self.name}-brokers.pem"
        Path(self.broker_ca).write_text(credentials["ca.pem"])
        self.msk, self.secrets, self.scaling = (boto3.client(
            service, endpoint_url=url, verify=ca_file, region_name=credentials["AWS_DEFAULT_REGION"],
            aws_access_key_id=credentials["AWS_ACCESS_KEY_ID"],
            aws_secret_access_key=credentials["AWS_SECRET_ACCESS_KEY"],
            config=botocore.config.Config(retries={"max_attempts": 12, "mode": "standard"}, connect_timeout=5),
        ) for service in ("kafka", "secretsmanager", "application-autoscaling"))

    def create(self, name, zones=ZONES, volume_gib=100, **changes):
        group = {"InstanceType": "kafka.m5.large", "ClientSubnets": zones,
                 "StorageInfo": {"EbsStorageInfo": {"VolumeSize": volume_gib}}}
        request = create_request(name, BrokerNodeGroupInfo=group, NumberOfBrokerNodes=len(zones), **changes)
        return Cluster(self, self.msk.create_cluster(**request)["ClusterArn"])


class Cluster:
    def __init__(self, site, arn):
        self.site, self.msk, self.arn, self.seen = site, site.msk, arn, set()
        self.selector = f"moldau/cluster-id%3D{arn.split('/')[2][:-2]}"

    def objects(self, kind, node=None):
        selector = self.selector + (f",moldau/node%3D{node}" if node else "")
        return self.site.kube.list(kind, self.site.namespace, selector)

    def pod(self, node):
        return self.site.wait(f"{node} has a pod", lambda: self.objects("pods", node))[0]

    def info(self):
        return self.msk.describe_cluster(ClusterArn=self.arn)["ClusterInfo"]

    def bootstrap(self, suffix=""):
        return self.msk.get_bootstrap_brokers(ClusterArn=self.arn)[f"BootstrapBrokerString{suffix}"]

    def wait_until_well(self):
        """Active, and Kubernetes would allow one broker and one quorum node to be evicted."""
        def is_well():
            info = self.info()
            assert info["State"] != "FAILED", info["StateInfo"]
            allowed = [budget["status"]["disruptionsAllowed"] for budget in self.objects("poddisruptionbudgets")]
            return info["State"] == "ACTIVE" and allowed == [1, 1]
        self.site.wait("the cluster is well", is_well)
        return self

    def operations(self):
        """{ARN: "TYPE STATE STEP: detail ..."}"""
        found = self.msk.list_cluster_operations(ClusterArn=self.arn, MaxResults=100)["ClusterOperationInfoList"]
        return {op["OperationArn"]: " ".join([op["OperationType"], op["OperationState"],
                                              *(step["StepName"] for step in op["OperationSteps"]),
                                              op.get("ErrorInfo", {}).get("ErrorString", "")]) for op in found}

    def wait_for_operation(self, *words):
        """For one with all these words that has not been returned as complete before."""
        def find():
            return next(((arn, text) for arn, text in self.operations().items()
                         if arn not in self.seen and all(word in text for word in words)), None)
        try:
            arn, text = self.site.wait(f"an operation with {words}", find)
        except AssertionError:
            print(*self.operations().values(), sep="\n")
            raise
        if "_IN_PROGRESS" not in text:
            self.seen.add(arn)
        say(text)
        return text

    def begin(self, call, **arguments):
        version = self.info()["CurrentVersion"]
        return call(ClusterArn=self.arn, CurrentVersion=version, **arguments)["ClusterOperationArn"]

    def finish(self, arn, state="COMPLETE"):
        self.site.wait("the operation ends", lambda: "_IN_PROGRESS" not in self.operations()[arn], 600)
        text = self.operations()[arn]
        say(text)
        assert f"_{state} " in text
        self.wait_until_well()
        return text

    def update(self, call, **arguments):
        return self.finish(self.begin(call, **arguments))

    def add_user(self, name, password):
        secret = self.site.secrets.create_secret(Name=f"AmazonMSK_{name}",
                                                 SecretString=json.dumps({"username": name, "password": password}))
        self.msk.batch_associate_scram_secret(ClusterArn=self.arn, SecretArnList=[secret["ARN"]])

    def delete(self):
        self.msk.delete_cluster(ClusterArn=self.arn)
        self.site.wait("the cluster is gone",
                       lambda: self.arn not in [c["ClusterArn"] for c in self.msk.list_clusters()["ClusterInfoList"]])
        for kind in ("statefulsets", "pods", "services", "secrets", "persistentvolumeclaims", "poddisruptionbudgets"):
            assert self.objects(kind) == []


class Load(threading.Thread):
    """Creates a topic and writes numbered records to it, with acks=all."""

    def __init__(self, site, bootstrap, replicas=3, topic="orders", **settings):
        super().__init__(daemon=True)
        self.site, self.settings = site, {"bootstrap.servers": bootstrap, "log_level": 0, **settings}
        self.acknowledged, self.errors, self.sent, self.stopping = {}, [], 0, False
        self.latest, self.longest_wait = [-1] * PARTITIONS, 0.0
        self.topic, self.implicitly_acknowledged = topic, 0
        admin = AdminClient(self.settings)
        admin.create_topics([NewTopic(topic, PARTITIONS, replicas)], request_timeout=120)[topic].result()
        self.start()

    def on_delivery(self, error, record):
        if error:
            self.errors.append(error)
            return
        self.latest[record.partition()] = int(record.value())
        self.acknowledged[int(record.value())] = record.offset()
        self.longest_wait = max(self.longest_wait, record.latency())

    def log(self, _level, *words):
        """librdkafka's logger. It reports no offset for a batch that only a later batch's response acknowledges."""
        if found := re.search(r"(\d+) message\(s\) implicitly acked", words[-1]):
            self.implicitly_acknowledged += int(found[1])

    def run(self):
        producer = Producer({**self.settings, "enable.idempotence": True, "on_delivery": self.on_delivery,
                             "socket.timeout.ms": 10000, "socket.connection.setup.timeout.ms": 5000,
                             "debug": "eos", "log_level": 7, "logger": self})
        while not self.stopping:
            for partition in range(PARTITIONS):
                producer.produce(self.topic, str(self.sent), partition=partition)
                self.sent += 1
            producer.poll(0)
            time.sleep(0.05)
        producer.flush(120)
        producer.poll(1)        # for the rest of its log

    def wait_for_progress(self):
        mark = self.sent
        self.site.wait("each partition acknowledges a new record", lambda: self.errors or min(self.latest) >= mark)
        assert not self.errors
        say(f"{len(self.acknowledged)} records acknowledged; the slowest since the last report took "
            f"{self.longest_wait:.1f} s")
        self.longest_wait = 0.0

    def verify(self):
        """Each record was acknowledged, and is read back once and in order, where its acknowledgement said."""
        self.wait_for_progress()
        self.stopping = True
        self.join()
        assert not self.errors and len(self.acknowledged) == self.sent
        consumer, read = Consumer({**self.settings, "group.id": "verify"}), {}
        consumer.assign([TopicPartition(self.topic, partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])

        def has_read_all():
            records = consumer.consume(100000, 1)
            read.update({(r.partition(), r.offset()): int(r.value()) for r in records if not r.error()})
            return len(read) >= self.sent
        self.site.wait("all records are read", has_read_all)
        consumer.close()
        written = {(number % PARTITIONS, number // PARTITIONS): number for number in range(self.sent)}
        assert read == written, sorted(read.items() ^ written.items())[:20]
        without_offset = list(self.acknowledged.values()).count(None)
        assert without_offset == self.implicitly_acknowledged, (without_offset, self.implicitly_acknowledged)
        misplaced = {number: offset for number, offset in self.acknowledged.items()
                     if offset not in (None, number // PARTITIONS)}
        assert not misplaced, misplaced
        say(f"read back all {self.sent} records; {without_offset} were acknowledged without an offset")


def in_container(pod):
    """A prefix that takes the place of `kubectl exec`, which needs a kubelet."""
    runner = pod.process.pid
    container = Path(f"/proc/{runner}/task/{runner}/children").read_text().strip()
    return f"nsenter -t {container} -m -n -p -r -w -S {pod.security['runAsUser']} -G {pod.security['fsGroup']}"


def find_leader(site):
    def find():
        return [pod for pod in list(site.machines.pods.values()) if pod.name.startswith("moldau-control")
                and pod.is_running() and "elected as the leader" in pod.log.read_text().rsplit("standing by")[-1]]
    leader, = site.wait("a replica leads", find)
    return leader


def problems_of(cluster):
    command = [MOLDAU, "health", "--output", "json", "--bootstrap", cluster.bootstrap()]
    report = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=300, check=False).stdout
    return {problem["code"]: problem["message"] for problem in json.loads(report)["details"]}
