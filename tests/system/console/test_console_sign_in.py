"""People sign in to the console through an identity provider, as docs/operating/single-sign-on.md describes."""

import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.console import Page, create_topics, moldau, new_token
from harness.control_plane import ControlPlane
from harness.identity_provider import CLIENT_ID, CLIENT_SECRET, MANY_GROUPS, IdentityProvider
from harness.isolated import isolated
from harness.secured import Issuer

CLUSTERS = "/console/msk/v1/clusters"
ROLES = ("--admins", "platform", "--viewers", "support", "--viewers", MANY_GROUPS[-1], "--topic-users", "cn=shop=shop.")


def failure(page):
    assert page.response.status == 403, page.body
    return page.body["failure"]


def set_provider(plane, provider, issuer, *options):
    return plane.run(f"{BUILD}/moldau", "roles", "set-provider", issuer, "--client-id", CLIENT_ID, "--provider-ca",
                     provider.ca.certificate, "--client-secret-file", "client-secret", "--console-url",
                     "https://kafka.test", *options)


def assert_secret_is_hidden(plane):
    texts = [Path(path).read_text() for path in ("log", f"{plane.dir}/audit.log")]
    assert "canary" not in "".join(texts) + moldau(plane, "roles", "list-providers", "--output", "json")


@isolated
def test_a_sign_in_is_refused_unless_everything_fits():
    with ControlPlane() as plane, IdentityProvider() as provider:
        page = Page()
        assert page.send("POST", "/console/sign-in", {}) == 503 and "No identity provider" in page.body["failure"]
        provider.set_up(plane, *ROLES)
        assert provider.sign_in(groups=["support"]).body["role"] == "sso-viewer"
        assert provider.asked["scope"] == "openid profile email" and provider.asked["tenant"] == "1"
        for reason, claims in [
            ("issuer", {"iss": provider.issuer + "/"}),
            ("another audience", {"aud": "kafka"}),
            ("further audiences", {"aud": [CLIENT_ID, "other"]}),
            ("further audiences", {"aud": [CLIENT_ID, "other"], "azp": CLIENT_ID}),
            ("another client", {"aud": [CLIENT_ID, "other"], "azp": "other"}),
            ("nonce", {"nonce": "other"}),
            ("nonce", {"nonce": None}),
            ("expired", {"exp": time.time() - 1}),
            ("iat", {"iat": None}),
            ("No role matches alice", {"groups": ["Support", "support2"]}),
        ]:
            assert reason in failure(provider.sign_in(**{"groups": ["support"]} | claims)), claims

        provider.set_up(plane, "--trusted-audience", "project")
        assert provider.sign_in(groups=["support"], aud=["project", CLIENT_ID]).body["role"] == "sso-viewer"
        for audiences in ["project"], ["project", CLIENT_ID, "other"]:
            assert "audience" in failure(provider.sign_in(groups=["support"], aud=audiences))

        mine, other = provider.visit(page, groups="support"), provider.visit(page, groups="platform")
        for reason, changes in [("not begun", {"state": other["state"]}), ("not begun", {"ticket": ""}),
                                ("invalid_grant", {"code": other["code"]}), ("another issuer", {"iss": "https://a"}),
                                ("refused the sign-in: no", {"error": "no"}),
                                ("not begun", {"error": "no", "state": ""}),
                                ("another issuer", {"error": "no", "iss": "https://a"})]:
            page.sign_in(**mine | changes)
            assert reason in failure(page) and "canary" not in failure(page), changes
        provider.discovery = {"authorization_response_iss_parameter_supported": True}
        assert page.sign_in(**mine) == 403 and "another issuer" in failure(page)
        mine["iss"] = provider.issuer
        assert page.sign_in(**mine) == 200
        assert page.sign_in(**mine) == 403 and "has been used" in failure(page)

        provider.signer = Issuer(os.getcwd(), "rotated", "ES256")
        provider.discovery = {"token_endpoint_auth_methods_supported": ["client_secret_post"],
                              "scopes_supported": ["openid", "groups"]}
        assert provider.sign_in(groups=MANY_GROUPS).body["roles"] == ["sso-viewer"]
        assert provider.asked["scope"].endswith(" groups")
        provider.signer.key_set = Issuer(os.getcwd(), "other", "ES256").key_set.replace("other", "rotated")
        assert "signature is wrong" in failure(provider.sign_in(groups=["support"]))
        provider.secret = "changed"
        assert failure(provider.sign_in()).count("invalid_client") == 1
        for reason, discovery in [("calls itself", {"issuer": provider.url}),
                                  ("no https URL", {"token_endpoint": "http://provider.test/token"}),
                                  ("no https URL", {"token_endpoint": "http://127.0.0.1:1/token"})]:
            provider.discovery = discovery
            assert page.send("POST", "/console/sign-in", {}) == 503 and reason in page.body["failure"]
        assert_secret_is_hidden(plane)


@isolated
def test_claims_that_are_missing_or_unverified_give_no_role():
    with ControlPlane() as plane, IdentityProvider() as provider:
        arn, name = provider.set_up(plane, *ROLES).split()[0], provider.issuer.removeprefix("https://")
        assert "has not sent your groups" in failure(provider.sign_in())
        assert "too many groups" in failure(provider.sign_in(_claim_names={"groups": "src1"}))
        assert "too many groups" in failure(provider.sign_in(groups=["platform"], _claim_names={"groups": "src1"}))
        provider.user_info = {"sub": "1", "email": "alice@example.com", "email_verified": True}
        provider.person = {"sub": "1", "groups": ["support"]}
        page = Page()
        assert page.sign_in(**provider.go(page)) == 200 and page.body["person"] == "alice@example.com"
        provider.user_info = {"sub": "2", "groups": ["platform"]}
        assert "No role" in failure(provider.sign_in())
        assert provider.sign_in(sub="2").body["role"] == "sso-admin"

        statement = {"Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": arn}}
        Path("trust.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": [
            statement | {"Effect": "Allow", "Condition": {"StringLike": {f"{name}:email": "*@example.com"}}},
            statement | {"Effect": "Allow", "Condition": {"StringEquals": {f"{name}:realm_access.roles": "ops"}}},
            statement | {"Effect": "Deny", "Condition": {"StringEquals": {f"{name}:groups": "contractors"}}}]}))
        moldau(plane, "roles", "create", "staff", "--read-only", "--trust-policy", "trust.json")
        bob = {"email": "bob@example.com", "email_verified": True, "groups": ["any"]}
        assert provider.sign_in(**bob).body["person"] == "bob@example.com"
        assert provider.sign_in(groups="any", realm_access={"roles": ["a", "ops"]}).body["role"] == "staff"
        for changes in ({"email_verified": False}, {"groups": ["any", "contractors"]}, {"groups": None},
                        {"Groups": ["platform"]}, {"email": "a@other.test", "Email": "bob@example.com"}):
            assert "No role" in failure(provider.sign_in(**bob | changes)), changes
        provider.user_info = bob | {"sub": "3", "email_verified": False}
        assert "No role" in failure(provider.sign_in(sub="3", email_verified=True))

        Path("trust.json").write_text(json.dumps({"Statement": statement | {"Effect": "Allow"}}))
        moldau(plane, "roles", "create", "workload", "--full-access", "--trust-policy", "trust.json")
        for role, key, value in ("named", "sts:RoleSessionName", "a*"), ("job", f"{name}:aud", "sts.amazonaws.com"):
            Path("trust.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": statement | {
                "Effect": "Allow", "Condition": {"StringLike": {key: value}}}}))
            moldau(plane, "roles", "create", role, "--full-access", "--trust-policy", "trust.json")
        result = json.loads(provider.set_up(plane, *ROLES[2:], "--output", "json"))
        assert sorted(result["otherRoles"]) == ["sso-admin", "staff"]
        assert "people can also get the role staff" in set_provider(plane, provider, provider.issuer).stderr
        provider.set_up(plane, *ROLES, "--groups-claim", "roles")
        provider.set_up(plane, *ROLES)
        assert provider.sign_in(groups=["platform"], roles=["support"]).body["roles"] == ["sso-viewer"]


@isolated
def test_the_ready_roles_are_enforced_and_the_audit_trail_names_the_person():
    def fetch(page, topic, cluster):
        partitions = [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1000}]
        return page.kafka("Fetch", {"topics": [{"topic": topic, "partitions": partitions}]}, cluster)

    def create(page, topic, cluster):
        topics = [{"name": topic, "num_partitions": 1, "replication_factor": 1}]
        return page.kafka("CreateTopics", {"topics": topics}, cluster)

    with ControlPlane(dev=True) as plane, IdentityProvider() as provider:
        provider.set_up(plane, *ROLES)
        create_topics(**{"shop.orders": 1, "billing": 1})
        moldau(plane, "clusters", "attach", "legacy", "--bootstrap", "127.0.0.1:9092")
        viewer, shop, admin = (provider.sign_in(groups=[group], preferred_username=f"{group}/x", sub=f"id-{group}")
                               for group in ("support", "cn=shop", "platform"))
        for cluster in ("_dev", "legacy"):
            assert [[fetch(page, topic, cluster) for topic in ("shop.orders", "billing")]
                    for page in (viewer, shop, admin)] == [[403, 403], [200, 403], [200, 200]]
            assert [[create(page, topic + cluster, cluster) for topic in ("shop.", "other")]
                    for page in (viewer, shop, admin)] == [[403, 403], [200, 403], [200, 200]]
        assert "The policy of this role" in viewer.body["failure"]
        assert shop.kafka("Metadata", {"topics": None}) == 200
        assert {t["name"][:5] for t in shop.body["topics"]} == {"shop."}
        assert [shop.kafka("DescribeGroups", {"groups": [g]}) for g in ("shop.a", "a", "a/shop.a")] == [200, 403, 403]
        assert shop.send("POST", "/console/permissions", {"questions": [
            {"action": "kafka-cluster:WriteData", "cluster": "_dev", "topic": name}
            for name in ("shop.proto", "billing/shop.proto")]}) == 200 and shop.body["allowed"] == [True, False]
        questions = [{"action": "kafka-cluster:ReadData", "cluster": "legacy", "topic": name}
                     for name in ("shop.a", "billing", "")] + [{"action": "kafka:CreateClusterV2"}]
        for page, allowed in (viewer, [0, 0, 0, 0]), (shop, [1, 0, 1, 0]), (admin, [1, 1, 1, 1]):
            assert page.send("POST", "/console/permissions", {"questions": questions}) == 200
            assert page.body["allowed"] == allowed
            assert page.send("POST", "/console/msk/moldau/v1/access-keys", {"name": "mine", "policy": "{}"}) == 403

        events = [json.loads(line) for line in Path(f"{plane.dir}/audit.log").read_text().splitlines()]
        own = [e for e in events if e.get("principal", "").endswith(":assumed-role/sso-topics-shop./cn=shop_x")]
        assert (own[0]["action"], own[0]["detail"]) == ("SignIn", {"subject": "id-cn=shop"})
        assert {e["result"] for e in own if e["action"] == "CreateTopics"} == {"OK", "AccessDeniedException"}
        assert len({e["accessKeyId"] for e in own}) == 1
        assert Page().sign_in(accessKeyId=own[0]["accessKeyId"], secretAccessKey="") == 403


@isolated
def test_a_session_ends_with_its_token_its_role_or_its_provider():
    with ControlPlane() as plane, IdentityProvider() as provider:
        provider.set_up(plane, *ROLES)
        both = provider.sign_in(groups=["support", "cn=shop"])
        assert both.body["roles"] == ["sso-viewer", "sso-topics-shop."] and both.send("GET", CLUSTERS) == 401
        assert both.send("PUT", "/console/session", {"role": "sso-admin"}) == 403
        for role, status in ("sso-viewer", 200), ("sso-topics-shop.", 403):
            assert both.send("PUT", "/console/session", {"role": role}) == 200
            assert both.send("GET", "/console/msk/moldau/v1/audit-events") == status
        viewer, admin = provider.sign_in(groups=["support"]), provider.sign_in(groups=["platform"])

        def statuses():
            return [page.send("GET", CLUSTERS) for page in (both, viewer, admin)]
        provider.set_up(plane, *ROLES)
        assert statuses() == [200, 200, 200]
        provider.set_up(plane, "--viewers", "others")
        assert statuses() == [200, 401, 200]
        provider.set_up(plane, *ROLES)
        assert statuses() == [200, 401, 200]
        moldau(plane, "roles", "delete", "sso-topics-shop.")
        assert statuses() == [401, 401, 200]
        moldau(plane, "roles", "delete-provider", provider.issuer)
        provider.set_up(plane, *ROLES)
        assert statuses() == [401, 401, 401]
        page = provider.sign_in(groups=["platform"], exp=time.time() + 1.5)
        assert page.body["role"] == "sso-admin"
        wait_for("the token expires", lambda: page.send("GET", CLUSTERS) == 401)


@isolated
def test_behind_a_proxy_and_with_mistakes_in_the_command():
    with ControlPlane() as plane, IdentityProvider() as provider:
        provider.set_up(plane, *ROLES, console_url="https://Kafka.test")
        for host in ("kafka.test", "127.0.0.1:9080", "control.internal:9080"):
            page = Page()
            page.headers = {"Host": host, "Origin": "https://kafka.test"}
            assert provider.sign_in(page, groups="support").response.getheader("Set-Cookie").endswith("; Secure")
        assert provider.asked["redirect_uri"] == "https://kafka.test/sign-in"
        assert page.send("GET", "/sign-in?code=1", Host="kafka.test", Origin=None) == 200
        for origin in ("http://kafka.test", "https://kafka.test.other.test", None):
            assert page.send("POST", "/console/sign-in", {}, Host="kafka.test", Origin=origin) == 403

        Path("trust.json").write_text('{"Statement": {"Effect": "Allow", "Action": "sts:*", "Principal": "*"}}')
        moldau(plane, "roles", "create", "sso-topics-a", "--full-access", "--trust-policy", "trust.json")
        Path("keys.json").write_text(provider.signer.key_set)
        for reason, issuer, options in [
            ("calls itself", provider.issuer + "/", []),
            ("without /.well-known/", provider.issuer + "/.well-known/openid-configuration", []),
            ("begins with https://", "http://provider.test", []),
            ("already sign in with", "https://127.0.0.1:1", []),
            ("GROUP=PREFIX", provider.issuer, ["--topic-users", "shop=shop.*"]),
            ("without wildcards", provider.issuer, ["--admins", "*"]),
            ("console's URL", provider.issuer, ["--console-url", "https://kafka.test/console"]),
            ("audience for STS", provider.issuer, ["--key-set", "keys.json", "--audience", CLIENT_ID]),
            ("name of a ready role", provider.issuer, ["--topic-users", "shop=a"]),
        ]:
            r = set_provider(plane, provider, issuer, *options)
            assert r.returncode != 0 and reason in r.stderr and CLIENT_SECRET not in r.stderr, r.stderr


@isolated
def test_access_keys_work_while_the_provider_hangs():
    with ControlPlane() as plane, IdentityProvider() as provider, ThreadPoolExecutor() as pool:
        provider.set_up(plane, *ROLES)
        provider.hangs = {"token"}
        waiting, page = pool.submit(provider.sign_in, groups=["platform"]), Page()
        wait_for("the code", lambda: provider.codes)
        assert page.sign_in(link=new_token(plane)) == 200 and page.send("GET", CLUSTERS) == 200
        assert not waiting.done()
        assert "sign in with an access key" in failure(waiting.result())
        provider.released.set()
        assert provider.sign_in(groups=["platform"]).body["role"] == "sso-admin"
        assert_secret_is_hidden(plane)
