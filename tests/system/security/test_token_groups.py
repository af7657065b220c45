"""Applications with an identity provider's tokens: ACLs for groups, the names of tokens, and client credentials."""

import json
from pathlib import Path

import pytest

from harness import secured
from harness.broker_registry import Registry, basic, listeners
from harness.cluster import BUILD, wait_for
from harness.console import moldau, running
from harness.control_plane import ControlPlane, refusal
from harness.identity_provider import MANY_GROUPS, IdentityProvider
from harness.isolated import isolated
from harness.secured import bearer, write_private

DENIED = 29


@pytest.fixture(scope="module", name="cluster")
def cluster_fixture():
    """As a broker of Kafka is set up: tokens have no prefix, and share their names with other users."""
    yield from secured.serve(settings=listeners() | {"ssl.principal.mapping.rules": "DEFAULT"}, token_prefix=None)


def describe(cluster, topic, subject="app", **claims):
    """The topic's error code, or None if the login is refused."""
    with cluster.connect("OAUTH") as c:
        if c.authenticate("OAUTHBEARER", bearer(cluster.issuer.token(subject, **claims)))["error_code"]:
            return None
        return c.call("Metadata", 12, topics=[{"name": topic}])["topics"][0]["error_code"]


def test_a_group_allows_and_its_deny_wins(cluster):
    cluster.grant("own", "sales")
    cluster.moldau("acls", "add", "--allow-principal", f"Group:{MANY_GROUPS[77]}", "--allow-principal",
                   "Group:Sales EU", "--producer", "--consumer", "--topic", "sales", "--group", "sales")
    assert [describe(cluster, "sales", groups=groups) for groups in ("Sales EU", MANY_GROUPS, ["Sales"], [], None)] == \
        [0, 0, DENIED, DENIED, DENIED]
    assert describe(cluster, "sales", "own") == 0
    cluster.moldau("acls", "add", "--deny-principal", "Group:interns", "--operation", "All", "--topic", "sal*")
    assert describe(cluster, "sales", groups=["Sales EU", "interns"]) == DENIED
    assert [describe(cluster, "sales", "own", **claims)
            for claims in ({"groups": []}, {"groups": ["interns"]}, {}, {"groups": [1]})] == [0, DENIED, DENIED, DENIED]
    assert describe(cluster, "sales", "own", groups=[], _claim_names={"groups": "src1"}) == DENIED
    assert describe(cluster, "sales", "own", groups=[], _claim_names={"address": "src1"}) == 0
    assert describe(cluster, "sales", groups=["x" * 200 + name for name in MANY_GROUPS]) is None

    token = cluster.issuer.token("app", groups=[name * 4 for name in MANY_GROUPS] + ["Sales EU"])
    secured.round_trip(cluster.librdkafka("OAUTH", sasl_mechanism="OAUTHBEARER", oauth_cb=lambda _: (token, 2**32)),
                       "sales")
    for groups, status in (MANY_GROUPS, 200), ([*MANY_GROUPS, "interns"], 403), ([], 403):
        registry = Registry(cluster.brokers[1], f"Bearer {cluster.issuer.token('app', groups=groups)}",
                            cluster.ca.context())
        assert registry.call("POST", "/subjects/sales-value/versions", {"schema": '"int"'})[0] == status


def test_a_token_never_becomes_another_user(cluster):
    cluster.create_topic("names")
    assert [describe(cluster, "names", subject) for subject in ("admin", "CN=billing,O=Shop", "c2FsZXM=")] == \
        [None, None, DENIED]
    assert "set sasl.oauthbearer.principal.prefix" in cluster.log()
    with cluster.connect("OAUTH") as c:
        assert c.authenticate("OAUTHBEARER", bearer(cluster.issuer.token("later")))["error_code"] == 0
        cluster.moldau("users", "set", "later", stdin="secret")
        wait_for("the token's connection is closed", lambda: c.call("Metadata", 12, topics=[]) is None)
    assert describe(cluster, "names", "later") is None


def test_names_with_the_prefix_belong_to_tokens_alone():
    def list_subjects(authorization=None, certificate=None):
        return Registry(cluster.brokers[1], authorization, cluster.ca.context(certificate)).call("GET", "/subjects")[0]

    def log_in(user):
        with cluster.connect("SCRAM") as c:
            plain = c.authenticate("PLAIN", f"\0{user}\0secret".encode())["error_code"] == 0
        try:
            with cluster.connect("SCRAM") as c:
                c.login_with_scram(user, "secret")
        except ConnectionError:
            return [plain, False, list_subjects(basic(user, "secret"))]
        return [plain, True, list_subjects(basic(user, "secret"))]

    users = ";".join(f"SCRAM-SHA-512=[name={name},password=secret]" for name in ("oauth:old", "old"))
    settings = listeners() | {"initial.scram.users": users, "super.users": "User:admin;User:old;User:oauth:root"}
    with running(secured.SecuredCluster(settings=settings, token_prefix="oauth:")) as cluster:
        cluster.grant("oauth:old", "names")
        wait_for("the registry serves", lambda: log_in("old") == [True, True, 200])
        assert log_in("oauth:old") == [False, False, 401]
        assert [describe(cluster, "names", subject) for subject in ("old", "admin", "root")] == [None, DENIED, 0]
        assert "delete that user and its ACLs" in cluster.log()
        for name, is_accepted in ("root", True), ("oauth:root", False):
            certificate = cluster.ca.issue("client", f"/OU=Services/CN={name}")
            with cluster.connect("TLS", certificate) as c:
                assert (c.call("Metadata", 12, topics=[]) is not None) == is_accepted
            assert (list_subjects(certificate=certificate) != 401) == is_accepted
        assert "a certificate was refused for its name" in cluster.log()

        result = cluster.moldau("users", "set", "oauth:root", stdin="secret", check=False)
        assert result.returncode == 1 and "reserved for OAuth tokens" in result.stderr
        cluster.moldau("users", "delete", "oauth:old")
        wait_for("the name is the token's", lambda: describe(cluster, "names", "old") is not None)


def test_apply_and_export_know_groups(cluster):
    def apply(entry, *options):
        path = write_private(f"{cluster.dir}/groups.yaml", f"users:\n  Group:analysts:\n    {entry}\n")
        return cluster.moldau("apply", path, *options, check=False)
    cluster.create_topic("reports")
    result = apply("consume: [reports]")
    assert (result.returncode, result.stderr) == (0, "") and describe(cluster, "reports", groups=["analysts"]) == 0
    exported = write_private(f"{cluster.dir}/exported.yaml", cluster.moldau("export", "--only", "access").stdout)
    assert "Group:analysts" in Path(exported).read_text()
    assert cluster.json("apply", exported, "--dry-run")["changes"] == []
    assert "no password" in apply("password: {env: HOME}").stderr

    cluster.moldau("acls", "add", "--allow-principal", "User:other", "--consumer", "--topic", "reports")
    assert apply("acls: [{deny: [Read], topic: reports}]").returncode == 0
    assert describe(cluster, "reports", groups=["analysts"]) == DENIED
    result = apply("absent: true")
    assert result.returncode == 1 and "restricts the Allow of User:other" in result.stdout + result.stderr


def login(name):
    return json.dumps({"username": name, "password": "secret-password"})


@isolated
def test_a_managed_cluster_and_the_command_with_client_credentials():
    with ControlPlane() as plane, IdentityProvider() as provider:
        provider.applications = {"billing": ["finance"], "alice": []}
        create = ["create", "shop", "--zones", "a,b", "--auth", "scram,oauth", "--oauth-ca", provider.ca.certificate]
        assert "issuer and audience" in plane.clusters(*create, "--oauth-issuer", provider.issuer).stderr
        assert "calls itself" in plane.clusters(*create, "--oauth-issuer", provider.issuer + "/").stderr
        moldau(plane, "clusters", *create, "--oauth-issuer", provider.issuer, "--oauth-audience", secured.AUDIENCE)
        assert ":9097" in moldau(plane, "clusters", "describe", "shop")
        moldau(plane, "acls", "add", "--allow-principal", "Group:finance", "--allow-principal", "User:alice",
               "--operation", "All", "--topic", "*", "--cluster", "shop")

        def run(settings, *command):
            Path("client.properties").write_text("\n".join([
                "sasl.mechanism=OAUTHBEARER", f"sasl.oauthbearer.token.endpoint.url={provider.issuer}/token",
                *settings]))
            return plane.run(f"{BUILD}/moldau", *command, "--cluster", "shop", "--command-config", "client.properties")

        def librdkafka(name, secret):
            return ["sasl.oauthbearer.method=oidc", f"https.ca.location={provider.ca.certificate}",
                    f"sasl.oauthbearer.client.id={name}", f"sasl.oauthbearer.client.secret={secret}"]
        module = ("sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
                  f'ssl.truststore.location="{provider.ca.certificate}" ssl.truststore.type="PEM"')
        forms = [librdkafka("billing", "billing-secret"),
                 [f'{module} clientId="billing" clientSecret="billing-secret" scope="a b";'],
                 [f"{module};", "sasl.oauthbearer.client.credentials.client.id=billing", "sasl.oauthbearer.scope=c",
                  "sasl.oauthbearer.client.credentials.client.secret=billing-secret"]]
        for i, settings in enumerate(forms):
            result = run(settings, "topics", "create", f"t{i}")
            assert (result.returncode, result.stderr) == (0, "")
        assert provider.grants == [("billing", None), ("billing", "a b"), ("billing", "c")]
        result = run(librdkafka("billing", "wrong"), "topics", "list")
        assert result.returncode == 3 and "invalid_client" in result.stderr and "canary" not in result.stderr

        assert run(librdkafka("alice", "alice-secret"), "topics", "create", "hers").returncode == 1
        moldau(plane, "acls", "add", "--allow-principal", "User:oauth:alice", "--operation", "All", "--topic", "hers",
               "--cluster", "shop")
        assert run(librdkafka("alice", "alice-secret"), "topics", "create", "hers").returncode == 0

        secrets, arn = plane.client("secretsmanager"), plane.msk.list_clusters()["ClusterInfoList"][0]["ClusterArn"]
        taken, free = (secrets.create_secret(Name=f"AmazonMSK_{i}", SecretString=login(name))["ARN"]
                       for i, name in enumerate(["oauth:alice", "bob"]))
        refused, = plane.msk.batch_associate_scram_secret(ClusterArn=arn, SecretArnList=[taken, free])[
            "UnprocessedScramSecrets"]
        assert refused["SecretArn"] == taken and "reserved for tokens" in refused["ErrorMessage"]
        assert refusal(secrets.put_secret_value, SecretId=free, SecretString=login("oauth:alice"))[0] == 400

        moldau(plane, "clusters", "set-security", "shop", "--auth", "scram")
        assert ":9097" not in moldau(plane, "clusters", "describe", "shop")
        assert "issuer and audience" in plane.clusters("set-security", "shop", "--auth", "oauth").stderr
        moldau(plane, "clusters", "set-security", "shop", "--auth", "oauth", *create[-2:], "--oauth-issuer",
               provider.issuer, "--oauth-audience", secured.AUDIENCE)
        assert run(forms[0], "topics", "create", "again").returncode == 0
        moldau(plane, "acls", "add", "--deny-principal", "Group:finance", "--operation", "Create", "--topic", "no",
               "--cluster", "shop")
        assert run(forms[0], "topics", "create", "no").returncode == 1
