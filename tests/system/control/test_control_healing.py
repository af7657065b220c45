"""How moldau-control recovers from its own death and from a reboot, and what healing does to volumes."""

import glob
import json
import os
import shutil
import signal
import socket
import time
from pathlib import Path

from harness.cluster import children, wait_for
from harness.control.load import PARTITIONS, Load, fill_topic, has_records
from harness.control.operations import begin, configure, finish
from harness.control_plane import ControlPlane, ManagedCluster, create_request, is_running, summary, wait_until_ended
from harness.isolated import isolated, sh


def make_foreign(volume):
    """The broker refuses to start on this volume."""
    identity = volume / "meta.properties"
    text = identity.read_text()
    identity.write_text(text.replace("node.id=", "node.id=9"))
    return text


@isolated
def test_a_create_and_a_delete_survive_a_kill_at_any_moment():
    with ControlPlane() as plane:
        arn = plane.msk.create_cluster(**create_request("demo"))["ClusterArn"]
        cluster = ManagedCluster(plane, arn)
        for moment in ("", "run/quorum-1.pid", "volumes/quorum-3/meta", "run/broker-1.pid"):
            wait_for(moment, lambda moment=moment: not moment or os.path.exists(f"{cluster.dir}/{moment}"))
            plane.kill()
            plane.start()
        cluster.wait()
        assert [op["operationState"] for op in cluster.operations()] == ["CREATE_COMPLETE"]
        for log in glob.glob(f"{cluster.dir}/logs/quorum-*"):
            assert Path(log).read_text().count('msg="started"') == 1
        pids = cluster.pids().values()
        plane.msk.delete_cluster(ClusterArn=arn)
        plane.kill()
        plane.start()
        wait_for("the cluster is gone", lambda: not plane.msk.list_clusters()["ClusterInfoList"])
        assert not os.path.exists(cluster.dir)
        wait_until_ended(pids)


@isolated
def test_clusters_serve_without_the_control_plane_and_come_back_with_it():
    # Another Kafka on all addresses of the machine moves the cluster to other ports.
    with socket.create_server(("0.0.0.0", 9092)), ControlPlane() as plane:
        cluster = plane.create("demo")
        bootstrap, keys, pids = cluster.bootstrap(), plane.env, cluster.pids()
        assert bootstrap.endswith(":19092")
        cluster.bootstrap = lambda: bootstrap
        plane.stop()
        fill_topic(cluster, "t", replication_factor=3)
        del cluster.bootstrap

        cluster.signal("broker-2", signal.SIGKILL)
        cluster.signal("broker-3", signal.SIGSTOP)
        cluster.signal("quorum-1", signal.SIGSTOP)
        plane.start()
        assert summary(cluster.next_healing("broker-2")) == ("HEAL_BROKER", "PROCESS_EXITED", True)
        assert summary(cluster.next_healing("broker-3")) == ("HEAL_BROKER", "UNRESPONSIVE", True)
        assert summary(cluster.next_healing("quorum-1")) == ("HEAL_QUORUM_NODE", "UNRESPONSIVE", True)
        assert {node for node, pid in cluster.pids().items() if pid == pids[node]} == {
            "broker-1", "quorum-2", "quorum-3"}

        plane.msk.tag_resource(ResourceArn=cluster.arn, Tags={"healings": "durable"})
        plane.kill()
        cluster.kill_all()
        for shared_memory in glob.glob(f"/dev/shm/moldau-*-{cluster.arn.split('/')[2][:36]}-*"):
            shutil.rmtree(shared_memory)
        plane.start()
        cluster.wait()
        assert [op["operationType"] for op in cluster.operations()][4:] == ["RESUME_CLUSTER"]
        assert cluster.operations()[-1]["moldau"]["steps"][-1]["detail"] == "all partitions have a leader"
        assert has_records(cluster, "t") and cluster.bootstrap() == bootstrap and plane.env == keys


@isolated
def test_a_failing_volume_is_set_aside_unless_it_holds_a_last_copy():
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        fill_topic(cluster, "replicated", replication_factor=3)
        fill_topic(cluster, "single", replica_assignment=[[2]])
        identity = make_foreign(cluster.volume("broker-2"))
        make_foreign(cluster.volume("broker-3"))
        cluster.signal("broker-2", signal.SIGKILL)
        cluster.signal("broker-3", signal.SIGKILL)

        def details(node):
            return [step.get("detail", "") for op in cluster.operations() if op["moldau"].get("node") == node
                    for step in op["moldau"]["steps"]]
        assert summary(cluster.next_healing("broker-3")) == ("HEAL_BROKER", "PROCESS_EXITED", False)
        assert [d.split(" s ")[0] for d in details("broker-3") if "in a row" in d] == ["0.5", "1.0", "2.0"]
        [kept] = Path(cluster.dir, "set-aside").iterdir()
        assert kept.name.startswith("broker-3.") and any(str(kept) in d for d in details("broker-3"))
        for volume in (kept, cluster.volume("broker-3")):
            assert b"record 99" in next(volume.glob("replicated-0/*.log")).read_bytes()

        wait_for("broker-2 keeps its volume", lambda: any("last copy of 1 " in d for d in details("broker-2")))
        info = cluster.info()
        assert info["State"] == "HEALING" and "logs/broker-2.log" in info["StateInfo"]["Message"]
        (cluster.volume("broker-2") / "meta.properties").write_text(identity)
        assert summary(cluster.next_healing("broker-2"))[2] is True
        assert has_records(cluster, "single") and has_records(cluster, "replicated")


@isolated
def test_a_quorum_node_gets_a_new_volume_only_while_a_majority_lives():
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        fill_topic(cluster, "t", replication_factor=3)
        brokers = {node: pid for node, pid in cluster.pids().items() if "broker" in node}
        plane.stop()
        for node in ("quorum-1", "quorum-2"):
            cluster.signal(node, signal.SIGKILL)
            cluster.volume(node).rename(node)
        plane.start()
        for node in ("quorum-1", "quorum-2"):
            wait_for("healing waits", lambda node=node: "majority" in str(
                cluster.next_healing(node, "UPDATE_IN_PROGRESS")["operationSteps"]))
            assert not cluster.volume(node).exists()
        os.rename("quorum-2", cluster.volume("quorum-2"))
        assert summary(cluster.next_healing("quorum-2"))[2] is True
        assert summary(cluster.next_healing("quorum-1"))[2] is False
        cluster.wait()
        assert has_records(cluster, "t") and brokers.items() < cluster.pids().items()


@isolated
def test_a_boot_without_the_volumes_founds_no_new_cluster():
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        fill_topic(cluster, "t", replication_factor=3)
        nodes = list(cluster.pids())
        plane.stop()
        cluster.kill_all()
        for node in nodes:
            cluster.volume(node).rename(node)
            cluster.volume(node).mkdir()
        plane.start()
        for node in nodes:
            wait_for("healing waits", lambda node=node: "majority" in str(
                cluster.next_healing(node, "UPDATE_IN_PROGRESS")["operationSteps"]))
        for node in nodes:
            os.rename(node, cluster.volume(node))       # fails unless that is still empty
        cluster.wait()
        assert has_records(cluster, "t")


@isolated
def test_a_cluster_is_not_active_while_the_sessions_from_before_a_reboot_last():
    with ControlPlane() as plane:
        configuration = configure(plane, "slow-network", "broker.session.timeout.ms=6000")
        cluster = plane.create("demo", ConfigurationInfo=configuration)
        fill_topic(cluster, "t", replication_factor=3)
        plane.stop()
        for node in cluster.pids():     # so that the quorum sees no broker die
            cluster.signal(node, signal.SIGSTOP)
        cluster.kill_all()
        began = time.monotonic()
        plane.start()
        cluster.wait()
        assert time.monotonic() - began > 6
        assert has_records(cluster, "t")


@isolated
def test_an_unreachable_broker_is_fenced_and_is_healed_only_when_it_can_be_reached():
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        address = cluster.bootstrap().split(",")[1].split(":")[0]
        sh("nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; }; "
           f"add rule ip cut in ip daddr {address} drop'")
        failed = cluster.next_healing("broker-2", "UPDATE_FAILED")
        assert summary(failed) == ("HEAL_BROKER", "UNREACHABLE", True)
        assert failed["errorInfo"]["errorString"] == "broker-2 accepts no connections"
        sh("nft delete table ip cut")
        cluster.next_healing("broker-2")
        assert {op["moldau"].get("node") for op in cluster.wait().operations()} == {None, "broker-2"}


@isolated
def test_the_loss_of_a_zone_with_its_volumes_is_survived():
    with ControlPlane() as plane:
        cluster = plane.create("demo", NumberOfBrokerNodes=6)
        cluster.create_topic("orders", PARTITIONS)
        load = Load(cluster.bootstrap())
        load.wait_for_progress()
        zone = ["quorum-2", "broker-2", "broker-5"]
        racks = {broker["id"]: broker["rack"] for broker in json.loads(cluster.moldau("brokers", "--output", "json"))}
        assert [broker for broker in racks if racks[broker] == racks[2]] == [2, 5]
        plane.stop()  # so that the two other zones have to serve alone
        for node in zone:
            cluster.signal(node, signal.SIGKILL)
            cluster.volume(node).rename(node)
        load.wait_for_progress()
        plane.start()
        assert [summary(cluster.next_healing(node))[2] for node in zone] == [False] * 3
        load.wait_for_progress()
        load.finish()


@isolated
def test_a_last_copy_comes_back_with_its_volume():
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        fill_topic(cluster, "single", replica_assignment=[[2]])
        cluster.volume("broker-2").rename("unmounted")
        wait_for("the partition is offline on a new volume", lambda: "CATCH_UP: 0 of 1 replicas in sync" in str(
            cluster.next_healing("broker-2", "UPDATE_IN_PROGRESS")["operationSteps"]))
        plane.process.send_signal(signal.SIGSTOP)  # so that it does not act between the two
        cluster.volume("broker-2").rename("new")
        os.rename("unmounted", cluster.volume("broker-2"))
        plane.process.send_signal(signal.SIGCONT)
        assert summary(cluster.next_healing("broker-2")) == ("HEAL_BROKER", "VOLUME_LOST", True)
        assert has_records(cluster, "single")


@isolated
def test_healing_goes_on_while_the_store_cannot_be_written():
    sh("mkdir -p data/control/store", "mount -t tmpfs -o size=96m,mode=700 tmpfs data/control/store")
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        sh(f"fallocate -l {shutil.disk_usage('data/control/store').free - (8 << 20)} data/control/store/filler")
        for node in ("broker-1", "broker-2", "broker-3"):
            cluster.signal(node, signal.SIGKILL)
            cluster.next_healing(node)
        wait_for("the log says why", lambda: "the disk is full" in Path("log").read_text())
        os.unlink("data/control/store/filler")
        plane.msk.tag_resource(ResourceArn=cluster.arn, Tags={"durable": "now"})
        plane.kill()
        plane.start()
        assert [op["operationState"] for op in cluster.operations()][1:] == ["UPDATE_COMPLETE"] * 3


@isolated
def test_a_cluster_that_cannot_start_fails_with_the_reason_and_can_be_deleted():
    with ControlPlane() as plane:
        Path(plane.dir, "clusters").write_text("not a directory")
        cluster = ManagedCluster(plane, plane.msk.create_cluster(**create_request("demo"))["ClusterArn"]).wait("FAILED")
        assert f"{plane.dir}/clusters/demo" in cluster.info()["StateInfo"]["Message"]
        assert cluster.operations()[0]["operationState"] == "CREATE_FAILED"
        assert plane.clusters("delete", "demo").returncode == 0


@isolated
def test_the_store_is_restarted_and_dev_stops_the_clusters_of_a_dead_control_plane():
    with ControlPlane(dev=True) as plane:
        cluster = plane.create("demo")
        os.kill(int(Path(plane.dir, "store/quorum.pid").read_text()), signal.SIGKILL)
        plane.msk.tag_resource(ResourceArn=cluster.arn, Tags={"after": "restart"})
        pids = cluster.pids().values()
        [control] = [pid for pid, line in children(plane.process.pid).items() if "moldau-control --" in line]
        plane.process.send_signal(signal.SIGSTOP)  # so that it learns of both at once
        os.kill(control, signal.SIGKILL)
        wait_for("moldau-control is dead", lambda: not is_running(control))
        plane.process.terminate()
        plane.process.send_signal(signal.SIGCONT)
        assert plane.process.wait(60) == 0
        wait_until_ended(pids)
        plane.start()
        assert cluster.wait().info()["Tags"] == {"after": "restart"}


@isolated
def test_a_growth_waits_for_a_broker_that_is_being_healed():
    """The foreign volume keeps the broker down for longer than the new ones take to start."""
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        cluster.create_topic("orders", 6)
        make_foreign(cluster.volume("broker-3"))
        growth = begin(cluster, "update_broker_count", TargetNumberOfBrokerNodes=6)
        cluster.signal("broker-3", signal.SIGKILL)
        finish(cluster, growth)

        def count_replicas():
            return [broker["replicas"] for broker in json.loads(cluster.moldau("brokers", "--output", "json"))]
        wait_for("six balanced brokers", lambda: count_replicas() == [3] * 6)


@isolated
def test_a_growth_names_a_broker_that_stays_down():
    """Its volume has the last copy of a partition, so it is not replaced."""
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        cluster.create_topic("orders", 6)
        fill_topic(cluster, "single", replica_assignment=[[3]])
        make_foreign(cluster.volume("broker-3"))
        cluster.signal("broker-3", signal.SIGKILL)
        wait_for("the healing", lambda: cluster.info()["State"] == "HEALING")
        growth = begin(cluster, "update_broker_count", TargetNumberOfBrokerNodes=6)
        finish(cluster, growth)
        steps = next(op["moldau"]["steps"] for op in cluster.operations() if op["operationArn"] == growth)
        assert "broker 3 was down and is left out" in steps[-1]["detail"]
        assert not steps[-1]["detail"].startswith("0 of")
