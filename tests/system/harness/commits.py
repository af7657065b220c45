"""Commits of offsets with a leader epoch, on a connection that names its client library."""
from harness.cluster import wait_for
from harness.kafka_schema import shared_connection
from harness.txnwire import first_error

JAVA, LIBRDKAFKA, OLD_SARAMA = ("apache-kafka-java", "4.4.0"), ("librdkafka", "2.16.0"), ("sarama", "1.41.3")
GROUP = "readers"


def announce(connection, software):
    connection.call("ApiVersions", 3, client_software_name=software[0], client_software_version=software[1])


def position(topic, offset, epoch, partition=0):
    """The topics of a commit."""
    return [{"name": topic, "partitions": [
        {"partition_index": partition, "committed_offset": offset, "committed_leader_epoch": epoch}]}]


def call_as(cluster, software, api, version, **values):
    def attempt():
        with shared_connection(cluster.bootstrap.split(",")[0]) as connection:
            found = connection.call("FindCoordinator", 3, key=GROUP)
        if found["error_code"]:
            return None
        with shared_connection(f"{found['host']}:{found['port']}") as connection:
            announce(connection, software)
            response = connection.call(api, version, group_id=GROUP, **values)
        return None if first_error(response) else response
    return wait_for(f"{api} succeeds", attempt, 60)


def fetch_position(cluster, topic, partition=0):
    """The group's offset and leader epoch, once no transaction is open."""
    response = call_as(cluster, JAVA, "OffsetFetch", 7, require_stable=True,
                       topics=[{"name": topic, "partition_indexes": [partition]}])
    found = response["topics"][0]["partitions"][0]
    return found["committed_offset"], found["committed_leader_epoch"]


def commit_and_fetch(cluster, software, topic, offset, epoch, partition=0):
    call_as(cluster, software, "OffsetCommit", 8, topics=position(topic, offset, epoch, partition))
    return fetch_position(cluster, topic, partition)
