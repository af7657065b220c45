"""The schema registry of a managed cluster."""
import json
from pathlib import Path

from harness.cluster import wait_for
from harness.control.channels import create_cluster, register, with_registry
from harness.control_plane import ControlPlane
from harness.isolated import isolated


@isolated
def test_a_change_reaches_the_control_planes_audit_trail():
    with ControlPlane() as plane:
        create_cluster(plane, "orders", **with_registry(plane))
        register(plane, "orders-value", {"type": "object"})

        def find_event():
            events = map(json.loads, Path(plane.dir, "audit.log").read_text().splitlines())
            return next((event for event in events if event.get("action") == "RegisterSchema"), None)
        event = wait_for("the event", find_event, 60)
        assert (event["resource"], event["detail"], event["result"]) == ("Subject:orders-value", "version=1,id=1", "OK")
