"""An isolated broker does not learn of revoked access, so its registry turns clients away like its Kafka listeners."""
import pytest

from harness import health
from harness.broker_registry import Registry, basic, listeners, record
from harness.cluster import wait_for
from harness.kafka_schema import Connection
from harness.secured import AUTHORIZER

OPEN = {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}


@pytest.mark.parametrize("guard", ["logins", "acls", None])
def test_only_a_registry_that_guards_nothing_serves_while_its_broker_is_isolated(replicated, guard):
    has_logins = guard == "logins"
    cluster = replicated(brokers=2, plaintext=not has_logins,
                         settings=listeners() if has_logins else listeners("http") | OPEN)
    if guard == "acls":
        cluster.moldau("acls", "add", "--allow-principal", "User:ANONYMOUS", "--operation", "All", "--topic", "orders",
                       "--allow-lockout")
    path = f"/schemas/ids/{Registry(cluster.brokers[1]).register('orders-value', record('a'))}"
    cluster.wait_in_sync("_schemas")
    leader, (node,) = cluster.leader("_schemas"), cluster.quorum.alive()
    follower, registry = cluster.brokers[3 - leader.id], Registry(leader)
    schema = registry.get(path)

    node.kill()     # without a quorum, nobody can revoke anything
    for broker in leader, follower:
        health.wait_for_metric(broker, "broker_without_quorum")
        assert Registry(broker).get(path) == schema

    follower.freeze()
    health.wait_for_metric(leader, "broker_isolated")
    if guard:
        assert registry.error("GET", path) == 503
        assert Registry(leader, basic("newcomer", "unknown here")).error("GET", path) == 503
    else:
        assert registry.get(path) == schema
    with Connection(leader.address, client_id="moldau-probe") as impostor:
        assert impostor.call("Metadata", 12, topics=None) is None

    follower.thaw()
    node.start()
    wait_for("it serves again", lambda: registry.call("GET", path) == (200, schema))
    cluster.wait_in_sync("_schemas")
