"""Security through the console: listeners, users and ACLs in a real browser, and what an access key's policy allows."""

import json

from confluent_kafka import Producer

from harness.browser import Browser
from harness.cluster import wait_for
from harness.console import Page, running
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.secured import SecuredCluster


def produce_as(plane, cluster, user, password):
    """The name of the error, or None."""
    strings = plane.request("GET", f"/v1/clusters/{cluster.quoted_arn}/bootstrap-brokers")[1]
    producer = Producer(
        {
            "bootstrap.servers": strings["bootstrapBrokerStringSaslScram"],
            "security.protocol": "SASL_SSL",
            "ssl.ca.pem": strings["moldau"]["caCertificate"],
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": user,
            "sasl.password": password,
        }
    )
    errors = []
    producer.produce("t", "x", on_delivery=lambda error, _: errors.append(error and error.name()))
    producer.flush(60)
    return errors[0]


@isolated
def test_a_new_cluster_has_the_defaults_of_the_api():
    with ControlPlane() as plane, Browser(plane) as browser:
        browser.sign_in()
        browser.open("/create")
        browser.fill(name="shop", zones="a", type="express.m7g.large", iam=True)
        browser.click("Create cluster")
        cluster, = wait_for("the cluster", lambda: plane.msk.list_clusters()["ClusterInfoList"])
        assert cluster["ClientAuthentication"]["Unauthenticated"] == {"Enabled": False}
        assert plane.request("GET", "/v1/clusters")[1]["clusterInfoList"][0]["moldauDenyByDefault"] is True
        scaling = plane.client("application-autoscaling")
        assert len(scaling.describe_scalable_targets(ServiceNamespace="kafka")["ScalableTargets"]) == 1
        browser.see("4 of 4 serving")


@isolated
def test_a_user_and_an_acl_from_the_console_apply_to_clients():
    with ControlPlane() as plane, Browser(plane) as browser:
        zones = {"InstanceType": "kafka.m5.large", "ClientSubnets": ["a", "b"]}
        cluster = plane.create("shop", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=zones)
        cluster.create_topic("t", 1)
        browser.sign_in()
        browser.open("/clusters/shop/settings")
        browser.click("Change security")
        browser.submit("Apply", harm="its clients are cut off", encryption="TLS", anonymous=True, scram=True)
        browser.see("Update security Completed", ".timeline summary")
        browser.see("sasl.mechanism=SCRAM-SHA-512", ".copyable")

        browser.click("Access")
        browser.click("Add user")
        browser.submit("Add", user="alice", password="pässword")
        browser.see("alice\tSCRAM-SHA-512")
        assert produce_as(plane, cluster, "alice", "pässword") is None
        browser.click("Add ACL")
        browser.submit("Add", harm="gets its first ACL", principal="User:alice", operation="Read", resource="t")
        browser.see("Read\tTopic t")
        wait_for("a refusal", lambda: produce_as(plane, cluster, "alice", "pässword") == "TOPIC_AUTHORIZATION_FAILED")
        browser.click("Remove")
        browser.submit("Remove", harm="Side effect: Topic t loses its last ACL")
        browser.see("No ACLs")
        browser.click("Delete")
        browser.submit("Delete", confirmation="alice")
        browser.see("No users")


def replace_password(browser, user, password, outcome, **options):
    browser.click("Add user")
    browser.submit("Add", harm="its present password stops working", user=user, password=password, **options)
    browser.see(f"Replaced the password of {user}. Its connections {outcome}.", ".toast")


def replace_passwords(browser, cluster):
    def can_log_in(mechanism, password):
        login = cluster.properties("both", cluster.librdkafka(
            "SCRAM", sasl_mechanism=mechanism, sasl_username="both", sasl_password=password))
        return cluster.command("SCRAM", login, "topics", "list").returncode == 0

    cluster.moldau("users", "set", "one", "--mechanism", "SCRAM-SHA-512", stdin="first")
    cluster.moldau("users", "set", "both", stdin="first")
    browser.sign_in()
    browser.open("/clusters/shop/access")
    for user in "one", "both":
        with cluster.connect("SCRAM").login(user, "first") as connection:
            replace_password(browser, user, "second", "stay open", keepsConnections=True)
            with cluster.connect("SCRAM").login(user, "second"):
                assert connection.call("ApiVersions", 0)
            replace_password(browser, user, "third", "are closed")
            wait_for("it is closed", lambda connection=connection: not connection.call("ApiVersions", 0))
    for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
        assert [can_log_in(mechanism, password) for password in ("first", "second", "third")] == [False, False, True]


@isolated
def test_a_new_password_closes_the_connections_unless_they_are_to_be_kept():
    cluster = SecuredCluster(settings={"workers": 1})
    with running(cluster), ControlPlane("--listen", "0.0.0.0:9080", "--allow-http") as plane:
        attached = plane.clusters("attach", "shop", "--bootstrap", cluster.address("ADMIN"), "--command-config",
                                  cluster.admin_properties)
        assert attached.returncode == 0, attached.stderr
        for host in None, "moldau.test":    # without a secure context, the server salts the password
            with Browser(plane, host) as browser:
                replace_passwords(browser, cluster)


@isolated
def test_the_policy_of_a_key_applies_to_data():
    with ControlPlane(dev=True) as plane:
        key = plane.create_key(
            "reader",
            [
                {"Effect": "Allow", "Action": "kafka-cluster:Connect", "Resource": "*"},
                {
                    "Effect": "Allow",
                    "Action": ["kafka-cluster:DescribeTopic", "kafka-cluster:ReadData"],
                    "Resource": "arn:aws:kafka:*:*:topic/_dev/*/public-*",
                },
            ],
        )
        root, reader = Page(), Page()
        root.sign_in(accessKeyId=plane.env["AWS_ACCESS_KEY_ID"], secretAccessKey=plane.env["AWS_SECRET_ACCESS_KEY"])
        assert reader.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"]) == 200
        topics = [{"name": name, "num_partitions": 1, "replication_factor": 1} for name in ("public-a", "secret")]
        assert root.kafka("CreateTopics", {"topics": topics}) == 200

        def fetch(*names):
            partitions = [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1000}]
            return reader.kafka("Fetch", {"topics": [{"topic": name, "partitions": partitions} for name in names]})

        for call in ("TopicSummary", "Metadata", "TopicSizes"):
            assert reader.kafka(call, {"topics": None}) == 200
            assert [topic["name"] for topic in reader.body["topics"]] == ["public-a"]
        assert [fetch("public-a"), fetch("secret"), fetch("public-a", "secret")] == [200, 403, 403]
        assert "kafka-cluster:ReadData" in reader.body["failure"]
        partitions = [{"index": 0, "records": [{"value": {"text": "x"}}]}]
        assert root.kafka("DescribeCluster", {}) == 200
        broker = root.body["brokers"][0]["broker_id"]
        limits = {"max_topics": 9, "max_partitions": 9, "max_clients": 9}

        def has_traffic():
            root.kafka("Produce", {"topic_data": [{"name": t["name"], "partition_data": partitions} for t in topics]})
            for page in (root, reader):
                assert page.kafka("DescribeTraffic", limits, options={"brokers": [broker]}) == 200
            return len(root.body["partitions"]) == 2 and reader.body["partitions"]

        wait_for("the traffic of both topics", has_traffic)
        assert "secret" not in json.dumps(reader.body) and reader.body["clients_error_code"] == 31
        assert (reader.body["leaders"], reader.body["total"]) == (1, reader.body["topics"][0]["counts"])
        assert [(row["leaders"], row["counts"]) for row in reader.body["brokers"]] == [(1, reader.body["total"])]
        # More calls than the console sends at a time, and a broker that does not exist.
        assert reader.kafka("DescribeTraffic", limits, options={"brokers": [broker] * 10 + [99]}) == 200
        assert [(topic["name"], topic["leaders"]) for topic in reader.body["topics"]] == [("public-a", 10)]
        assert reader.body["gaps"] == ["The traffic of broker 99 is not known. It does not respond."]
        assert reader.kafka("DescribeTraffic", limits) == 400
        refused = {
            "Produce": {"topic_data": [{"name": "public-a"}]},
            "CreateTopics": {"topics": topics[:1]},
            "DeleteTopics": {"topic_names": ["public-a"]},
            "OffsetCommit": {"group_id": "g"},
            "DescribeConfigs": {"resources": [{"resource_name": "public-a"}]},
            "CreateAcls": {},
            "AlterUserScramCredentials": {},
            "DeleteGroups": {"groups_names": ["g"]},
        }
        assert {call: reader.kafka(call, request) for call, request in refused.items()} == dict.fromkeys(refused, 403)
        assert reader.send("GET", "/console/msk/v1/clusters") == 403
        assert reader.send("POST", "/console/samples", {"cluster": "_dev"}) == 403
        assert plane.request("DELETE", f"/moldau/v1/access-keys/{key['accessKeyId']}")[0] in (200, 204)
        assert fetch("public-a") == 401


@isolated
def test_a_topic_is_kept_only_under_a_name_that_the_key_may_create():
    with ControlPlane(dev=True) as plane:
        of_cluster = ["Connect", "AlterCluster", "AlterClusterDynamicConfiguration"]
        key = plane.create_key(
            "shop",
            [
                {"Effect": "Allow", "Action": [f"kafka-cluster:{action}" for action in of_cluster], "Resource": "*"},
                {"Effect": "Allow", "Action": "kafka-cluster:*", "Resource": "arn:aws:kafka:*:*:topic/_dev/*/shop-*"},
            ],
        )
        page = Page()
        assert page.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"]) == 200

        def keep_as(name):
            names = dict.fromkeys(("topic", "name", "taken_back"), "shop-orders")
            return page.kafka("TakeTopicBack", {**names, "at_ms": 1, "kept_name": name})

        assert [keep_as(""), keep_as("shop-kept"), keep_as("public-orders")] == [200, 200, 403]
        assert "kafka-cluster:CreateTopic" in page.body["failure"]


@isolated
def test_the_console_checks_acls_users_and_quotas_as_the_command_does():
    with ControlPlane() as plane:
        assert plane.clusters("create", "shop", "--zones", "a", "--auth", "scram").returncode == 0
        key = plane.create_key("shop", [{"Effect": "Allow", "Action": "*", "Resource": "*"}])
        page = Page()
        assert page.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"]) == 200
        deny = {"resource_type": 2, "resource_name": "pii-*", "resource_pattern_type": 3, "principal": "User:bob",
                "host": "*", "operation": 3, "permission_type": 2}
        quota = {"entity": [{"entity_type": "user", "entity_name": "User:bob"}],
                 "ops": [{"key": "producer_byte_rate", "value": 1}]}
        for call, request in (("CreateAcls", {"creations": [deny | {"principal": "User:bob "}]}),
                              ("AlterUserScramCredentials", {"upsertions": [{"name": "bob "}]}),
                              ("AlterClientQuotas", {"entries": [quota]})):
            assert page.kafka(call, request, "shop") == 400 and "never match" in page.body["failure"], page.body
        assert page.kafka("CreateAcls", {"creations": [deny]}, "shop") == 200
        every = dict.fromkeys(("resource_type_filter", "pattern_type_filter", "operation", "permission_type"), 1)
        every |= dict.fromkeys(("resource_name_filter", "principal_filter", "host_filter"))
        assert page.kafka("DescribeAcls", every, "shop") == 200
        assert [(r["resource_name"], r["pattern_type"]) for r in page.body["resources"]] == [("pii-", 4)]
