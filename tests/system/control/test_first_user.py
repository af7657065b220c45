"""`moldau users` and `moldau acls` with only an access key, on a cluster whose only authentication is SCRAM."""

import json
import os
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.control_plane import ControlPlane
from harness.isolated import isolated

FIND = {"Effect": "Allow", "Action": ["kafka:ListClusters*", "kafka:GetBootstrapBrokers"], "Resource": "*"}
ROUTE = "/moldau/v1/access-requests"


def allow(*actions, cluster="shop"):
    return [FIND, {"Effect": "Allow", "Action": [f"kafka-cluster:{action}" for action in actions],
                   "Resource": f"arn:aws:kafka:*:*:cluster/{cluster}/*"}]


def variables_of(key):
    return {"AWS_ACCESS_KEY_ID": key["accessKeyId"], "AWS_SECRET_ACCESS_KEY": key["secretAccessKey"]}


def assume_role_that_may_do_everything(plane):
    account = plane.client("sts").get_caller_identity()["Account"]
    Path("trust.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": account}}]}))
    arn = plane.run(f"{BUILD}/moldau", "roles", "create", "all", "--full-access", "--trust-policy", "trust.json").stdout
    given = plane.client("sts").assume_role(RoleArn=arn.strip(), RoleSessionName="test")["Credentials"]
    return {"AWS_ACCESS_KEY_ID": given["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": given["SecretAccessKey"],
            "AWS_SESSION_TOKEN": given["SessionToken"]}


@isolated
def test_an_access_key_creates_the_first_user_if_its_policy_allows_that():
    def moldau(command, *more, **variables):
        return plane.run(f"{BUILD}/moldau", *command.split(), *more, MOLDAU_CLUSTER="shop", **variables)

    def list_users(**variables):
        return {row["user"] for row in json.loads(moldau("users list --output json", **variables).stdout)}

    def audited(action):
        events = map(json.loads, Path(plane.dir, "audit.log").read_text().splitlines())
        return [(e["via"], e["accessKeyId"], e["result"]) for e in events if e.get("action") == action]

    with ControlPlane() as plane:
        assert plane.clusters("create", "shop", "--auth", "scram").returncode == 0
        arn = plane.msk.list_clusters()["ClusterInfoList"][0]["ClusterArn"]
        admin = plane.create_key("admin", allow("Connect", "DescribeCluster", "AlterCluster"))
        viewer = plane.create_key("viewer", allow("Connect", "DescribeCluster"))
        stranger = plane.create_key("stranger", allow("*", cluster="other"))
        create = "users create billing --produce orders --consume orders --group billing --file billing.properties"

        for variables, reason in ((variables_of(viewer), "kafka-cluster:AlterCluster"),
                                  (variables_of(stranger), "kafka-cluster:Connect"),
                                  (assume_role_that_may_do_everything(plane), "long-term access key")):
            refused = moldau(create, **variables)
            assert refused.returncode == 1 and reason in refused.stderr, refused.stderr
        call = {"cluster": arn, "call": "DescribeAcls", "request": {}}
        assert plane.request("POST", ROUTE, call, {**admin, "secretAccessKey": "wrong"})[0] == 403
        assert plane.request("POST", ROUTE, {**call, "call": "Metadata"})[0] == 400
        assert plane.request("POST", ROUTE, [])[0] == 400
        assert "not UTF-8" in moldau("users delete", os.fsdecode(b"\xff")).stderr
        assert list_users() == set() and not os.path.exists("billing.properties")

        created = moldau(create, **variables_of(admin))
        assert "every live broker accepts its login" in created.stderr and created.returncode == 0, created.stderr
        configuration = Path("billing.properties").read_text()
        assert os.stat("billing.properties").st_mode & 0o777 == 0o600
        assert configuration.count(":9096") == 3
        assert moldau("topics create orders --command-config billing.properties").returncode == 0
        assert "The cluster uses SCRAM" in moldau("topics list").stderr

        for again in create, create.replace("create billing", "create other"):
            assert moldau(again).returncode == 1
        assert Path("billing.properties").read_text() == configuration
        assert list_users(**variables_of(viewer)) == {"billing"}

        assert audited("CreateAcls")[0] == ("api", viewer["accessKeyId"], "AccessDeniedException")
        assert set(audited("AlterUserScramCredentials")) == {("api", admin["accessKeyId"], "OK")}
        password = configuration.split('password="')[1].split('"')[0]
        for path in Path("log"), *Path(plane.dir).glob("audit*.log"):
            assert password not in path.read_text()
        assert password not in created.stdout + created.stderr

        assert moldau("acls add --allow-principal User:billing --operation Delete --topic orders").returncode == 0
        assert "DELETE" in moldau("acls list --topic orders").stdout.upper()
        assert moldau("acls remove --allow-principal User:billing").returncode == 0
        assert "billing" not in moldau("acls list").stdout
        assert moldau("users delete billing").returncode == 0
        wait_for("the login is refused",
                 lambda: moldau("topics list --command-config billing.properties").returncode == 3)
