"""The rows of bench/sweep that use Kafka's protocol. One client sends one request at a time."""
import functools
import itertools
import random
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import sweep_floors as floors
from harness import txnwire
from harness.cluster import free_port
from harness.kafka_schema import Connection
from harness.secured import AUDIENCE, ISSUER, Issuer, bearer
from harness.sharewire import ACCEPT
from kafka import codec as codecs
from kafka.record.default_records import DefaultRecordBatchBuilder
from sweep_measure import Fields, Request, Scene, Step, Work, in_turn, make_names, make_orders, require, row, split

NONE, LZ4, ZSTD = 0, 3, 4
DECODERS: dict[int, Callable[[bytes], bytes]] = {NONE: bytes, LZ4: codecs.lz4_decode, ZSTD: codecs.zstd_decode}
BATCH_HEADER_BYTES = 61
FETCH_BYTES, BACKLOG_BATCH_RECORDS = 1 << 20, 80
TOPIC, GROUP, ANY, LITERAL, READ, ALLOW, SCRAM_SHA_512 = 2, 32, 1, 3, 3, 3, 2
READ_COMMITTED = 1
STORE, DECODE = "copy and sync", "codec, copy and sync"


@functools.cache
def encode_batch(values: tuple[bytes, ...], codec: int = NONE) -> bytes:
    builder = DefaultRecordBatchBuilder(2, codec, False, -1, -1, -1, 1 << 30)
    for offset, value in enumerate(values):
        builder.append(offset, None, None, value, [])
    return bytes(builder.build())


def produce(connection: Connection, topic: str, batch: bytes) -> Request:
    return Request(connection, "Produce", 9, acks=-1, timeout_ms=60_000,
                   topic_data=[{"name": topic, "partition_data": [{"records": batch}]}])


def commit(scene: Scene, group: str, topic: str, partitions: int) -> Request:
    offsets = [{"partition_index": index, "committed_offset": 0} for index in range(partitions)]
    return scene.request("OffsetCommit", 8, group_id=group, topics=[{"name": topic, "partitions": offsets}])


def make_transaction(scene: Scene, topic: str, partitions: int, is_committed: bool) -> Step:
    """Each step writes a record to every partition, and ends the transaction."""
    name = scene.choose_local_key(topic, key_type=1)
    state = scene.request("InitProducerId", 5, transactional_id=name, transaction_timeout_ms=60_000)()

    def step() -> None:
        nonlocal state
        producer = state["producer_id"], state["producer_epoch"]
        batch = txnwire.batch(b"record", producer, 0)
        data = [{"index": index, "records": batch} for index in range(partitions)]
        scene.request("Produce", 12, transactional_id=name, acks=-1, timeout_ms=60_000,
                      topic_data=[{"name": topic, "partition_data": data}])()
        state = scene.request("EndTxn", 5, transactional_id=name, producer_id=producer[0], producer_epoch=producer[1],
                              committed=is_committed)()

    return step


def create_groups(scene: Scene, names: Sequence[str], topic: str, partitions: int) -> None:
    """The commits are pipelined, so that they share their syncs."""
    scene.await_coordinator()
    for some in split(names, 200):
        requests = [commit(scene, name, topic, partitions) for name in some]
        requests[0]()
        scene.connection.socket.sendall(b"".join(request.frame for request in requests))
        responses = {scene.connection.receive_frame() for _ in requests}
        if len(responses) > 1:      # some coordinator was still loading
            in_turn(*requests)()


def fill_backlog(scene: Scene, megabytes: int) -> tuple[str, int, int]:
    """In batches of 16 kB. Returns the topic, and its records and bytes."""
    topic, batch = scene.create_topic("backlog"), encode_batch(tuple(make_orders(BACKLOG_BATCH_RECORDS)))
    request, rounds = produce(scene.connection, topic, batch), megabytes * 1_000_000 // len(batch) // 50
    for _ in range(rounds):
        scene.connection.socket.sendall(request.frame * 50)
        for _ in range(50):
            scene.connection.receive_frame()
    records = scene.list_offsets([topic], 1)()["topics"][0]["partitions"][0]["offset"]
    require(records == rounds * 50 * BACKLOG_BATCH_RECORDS, "the backlog is incomplete")
    return topic, records, rounds * 50 * len(batch)


class Producing(Scene):
    def produce(self, values: Sequence[bytes], codec: int, units: float, configs: dict[str, str] | None = None) -> Work:
        batch = encode_batch(tuple(values), codec)
        decode = functools.partial(DECODERS[codec], batch[BATCH_HEADER_BYTES:])
        topic = self.create_topic("produce", configs=configs)
        return Work(produce(self.connection, topic, batch), units, floor=floors.store(self, len(batch), decode))


class Batches(Producing):
    sizes, size_text = (300, 3000), "JSON records in a batch"

    @row("Produce, uncompressed", "record", "Kafka", STORE)
    def produce_plain(self) -> Work:
        return self.produce(make_orders(self.size), NONE, self.size)

    @row("Produce with lz4", "record", "Kafka", DECODE)
    def produce_lz4(self) -> Work:
        return self.produce(make_orders(self.size), LZ4, self.size)

    @row("Produce with zstd", "record", "Kafka", DECODE)
    def produce_zstd(self) -> Work:
        return self.produce(make_orders(self.size), ZSTD, self.size)

    @row("Produce, recompressed with gzip", "record", "Kafka", DECODE)
    def recompress(self) -> Work:
        work = self.produce(make_orders(self.size), NONE, self.size, {"compression.type": "gzip"})
        batch = encode_batch(tuple(make_orders(self.size)))
        work.floor = floors.store(self, len(batch), lambda: codecs.gzip_encode(batch, 6))
        return work

    @row("Produce over TLS", "record", "Kafka")
    def produce_tls(self) -> Work:
        topic, connection = self.create_topic("tls"), self.stack.enter_context(self.connect_with_tls())
        return Work(produce(connection, topic, encode_batch(tuple(make_orders(self.size)))), self.size)

    @row("Produce, ShareFetch and acknowledgement", "record", "Kafka")
    def share_group(self) -> Work:
        acquired: list[Fields] = []

        def fetch() -> int:
            nonlocal acquired
            response = self.request(
                "ShareFetch", 1, group_id=group, member_id=member, share_session_epoch=next(epochs), max_wait_ms=100,
                min_bytes=1, max_records=self.size, batch_size=self.size,
                topics=[{"topic_id": topic_id, "partitions": [{"acknowledgement_batches": acquired}]}])()
            acquired = [run | {"acknowledge_types": [ACCEPT]} for topic in response["responses"]
                        for partition in topic["partitions"] for run in partition["acquired_records"]]
            return sum(run["last_offset"] + 1 - run["first_offset"] for run in acquired)

        def step() -> None:
            send()
            count = 0
            while count < self.size:
                count += fetch()

        group = topic = self.create_topic("share")
        member, epochs = "A" * 21 + "Q", itertools.count()
        topic_id = self.request("Metadata", 12, topics=[{"name": topic}])()["topics"][0]["topic_id"]
        self.await_coordinator()
        self.request("IncrementalAlterConfigs", 1, resources=[{"resource_type": GROUP, "resource_name": group,
                     "configs": [{"name": "share.auto.offset.reset", "value": "earliest"}]}])()
        joined = self.request("ShareGroupHeartbeat", 1, group_id=group, member_id=member,
                              subscribed_topic_names=[topic])()
        while not (joined["assignment"] or {}).get("topic_partitions"):
            joined = self.request("ShareGroupHeartbeat", 1, group_id=group, member_id=member,
                                  member_epoch=joined["member_epoch"])()
        send = produce(self.connection, topic, encode_batch(tuple(make_orders(self.size))))
        return Work(step, self.size)


class TinyRecords(Producing):
    sizes, size_text = (2000, 20_000), "records of 8 bytes in a batch"

    @row("Produce with lz4", "record", "Kafka", DECODE)
    def produce_tiny(self) -> Work:
        draw = random.Random(self.size)
        return self.produce([b"%8d" % draw.randrange(10_000) for _ in range(self.size)], LZ4, self.size)


class LargeRecord(Producing):
    sizes, size_text = (1, 10), "MB in one record"

    @row("Produce", "MB", "Kafka", STORE)
    def produce_large(self) -> Work:
        value = random.Random(self.size).randbytes(self.size * 1_000_000)
        return self.produce([value], NONE, self.size, {"max.message.bytes": str(2 * len(value))})


class Backlog(Scene):
    sizes, size_text = (10, 100), "MB of backlog"

    def prepare(self) -> None:
        self.topic, self.records, self.length = fill_backlog(self, self.size)

    def fetch_all(self, connection: Connection) -> Work:
        batch_bytes = self.length * BACKLOG_BATCH_RECORDS // self.records
        batches = FETCH_BYTES // batch_bytes
        offsets = range(0, self.records - batches * BACKLOG_BATCH_RECORDS, batches * BACKLOG_BATCH_RECORDS)
        requests = [Request(connection, "Fetch", 12, topics=[{"topic": self.topic, "partitions": [
            {"fetch_offset": offset, "partition_max_bytes": batches * batch_bytes}]}]) for offset in offsets]
        for request in requests:
            records = request()["responses"][0]["partitions"][0].pop("records")
            require(len(records) == batches * batch_bytes, "a Fetch has returned too little")
        return Work(in_turn(*requests), len(requests) * batches * batch_bytes / 1e6)

    @row("Fetch", "MB", "Kafka", "sendfile")
    def fetch(self) -> Work:
        work = self.fetch_all(self.connection)
        work.floor = floors.send_file(self, round(work.units * 1e6))
        return work

    @row("Fetch over TLS", "MB", "Kafka")
    def fetch_tls(self) -> Work:
        return self.fetch_all(self.stack.enter_context(self.connect_with_tls()))


class Connections(Scene):
    sizes, size_text = (20, 200), "connections open"

    def prepare(self) -> None:
        for _ in range(self.size):
            self.stack.enter_context(self.connect_with_tls())

    @row("TLS handshake and Metadata", "connection", "Kafka")
    def connect_tls(self) -> Work:
        """The client offers its last session, as Java's does."""
        context, session = self.system.authority.context(), None

        def step() -> None:
            nonlocal session
            with Connection(f"127.0.0.1:{self.system.tls_port}") as connection:
                connection.socket = context.wrap_socket(connection.socket, server_hostname="127.0.0.1", session=session)
                Request(connection, "Metadata", 12, topics=[])()
                session = connection.socket.session

        return Work(step)


class Commits(Scene):
    sizes, size_text = (1, 10), "partitions"

    def prepare(self) -> None:
        self.topic = self.create_topic("commits", self.size)

    @row("OffsetCommit of one client", "request", "Kafka", STORE)
    def commit(self) -> Work:
        self.await_coordinator()
        request = commit(self, self.topic, self.topic, self.size)
        return Work(request, floor=floors.store(self, len(request.frame)))

    @row("A transaction of one client", "partition", "Kafka")
    def transaction(self) -> Work:
        return Work(make_transaction(self, self.topic, self.size, is_committed=True), self.size)


class Aborted(Scene):
    sizes, size_text = (300, 3000), "aborted transactions in the segment"

    @row("Fetch of 1 kB with read_committed", "request", "Kafka")
    def fetch_aborted(self) -> Work:
        """Moldau verifies the index of aborted transactions when it reads it."""
        topic = self.create_topic("aborted")
        in_turn(*[make_transaction(self, topic, 1, is_committed=False)] * self.size)()
        request = self.request("Fetch", 12, isolation_level=READ_COMMITTED, topics=[
            {"topic": topic, "partitions": [{"fetch_offset": self.size, "partition_max_bytes": 1000}]}])
        require(request()["responses"][0]["partitions"][0]["aborted_transactions"], "nothing was aborted")
        return Work(request)


class Tokens(Scene):
    """Kafka's ACLs know no groups, so there is no peer."""
    sizes, size_text = (20, 200), "groups in the token"

    def start_moldau(self) -> None:
        self.issuer, self.port = Issuer(self.system.dir), free_port()
        key_set = Path(self.system.dir, "keys.json")
        key_set.write_text(self.issuer.key_set)
        self.system.settings["listeners"] += f",SASL_SSL://127.0.0.1:{self.port}"
        self.system.settings |= {
            "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": key_set.as_uri(),
            "sasl.oauthbearer.expected.issuer": ISSUER, "sasl.oauthbearer.expected.audience": AUDIENCE}
        self.system.start()

    @row("TLS handshake, OAUTHBEARER login, and Metadata by a group's ACL", "connection")
    def login_with_groups(self) -> Work:
        def step() -> None:
            with Connection(f"127.0.0.1:{self.port}", context) as connection:
                require(connection.authenticate("OAUTHBEARER", token)["error_code"] == 0, "the token was refused")
                Request(connection, "Metadata", 12, topics=[{"name": topic}])()

        topic, groups = self.create_topic("tokens"), make_names("team", self.size)
        self.request("CreateAcls", 2, creations=[
            {"resource_type": TOPIC, "resource_name": topic, "principal": f"Group:{groups[-1]}", "host": "*",
             "operation": READ, "permission_type": ALLOW}])()
        token, context = bearer(self.issuer.token("service", groups=groups)), self.system.authority.context()
        return Work(step)


class Members(Scene):
    sizes, size_text = (50, 500), "members on 100 topics"

    @row("Joining and leaving a KIP-848 group", "member", "Kafka")
    def join(self) -> Work:
        topics, members = make_names(f"subscribed-{self.size}", 100), make_names("member", self.size)
        self.create_topics(topics, 5)
        self.await_coordinator()
        heartbeat = functools.partial(self.request, "ConsumerGroupHeartbeat", 1, group_id=f"join-{self.size}")
        joins = [heartbeat(member_id=member, rebalance_timeout_ms=60_000, subscribed_topic_names=topics,
                           topic_partitions=[]) for member in members]
        return Work(in_turn(*joins, *(heartbeat(member_id=member, member_epoch=-1) for member in members)), self.size)


class Groups(Scene):
    sizes, size_text = (1000, 10_000), "groups"

    def prepare(self) -> None:
        self.names = make_names("group", self.size)
        create_groups(self, self.names, self.create_topic("groups", 4), 4)

    @row("ListGroups", "group", "Kafka")
    def list_groups(self) -> Work:
        request = self.request("ListGroups", 4)
        require(len(request()["groups"]) >= self.size, "groups are missing")
        return Work(request, self.size)

    @row("DescribeGroups", "group", "Kafka")
    def describe_groups(self) -> Work:
        return Work(self.request("DescribeGroups", 5, groups=self.names), self.size)

    @row("OffsetFetch", "group", "Kafka")
    def fetch_offsets(self) -> Work:
        groups = [{"group_id": name, "topics": None} for name in self.names]
        return Work(self.request("OffsetFetch", 8, groups=groups), self.size)


class Access(Scene):
    """A row that adds something also removes it, so that the size stays the same."""
    sizes, size_text = (1000, 10_000), "already there"

    def create_acls(self, names: Sequence[str]) -> Request:
        return self.request("CreateAcls", 2, creations=[
            {"resource_type": TOPIC, "resource_name": name, "principal": f"User:{name[-2:]}", "host": "*",
             "operation": READ, "permission_type": ALLOW} for name in names])

    @staticmethod
    def filter_acls(name: str | None) -> Fields:
        return {"resource_type_filter": TOPIC, "resource_name_filter": name, "pattern_type_filter": LITERAL,
                "principal_filter": None, "host_filter": None, "operation": ANY, "permission_type": ANY}

    def change_acls(self, count: int) -> Work:
        names = make_names("changed", count)
        delete = self.request("DeleteAcls", 2, filters=[self.filter_acls(name) for name in names])
        return Work(in_turn(self.create_acls(names), delete), count)

    def fill(self, prefix: str, create: Callable[[Sequence[str]], Request]) -> None:
        for names in split(make_names(prefix, self.size), 1000):
            create(names)()

    def prepare(self) -> None:
        self.fill("topic", self.create_acls)

    @row("Creating and deleting one ACL", "ACL", "Kafka")
    def acl(self) -> Work:
        return self.change_acls(1)

    @row("Creating 100 ACLs, and deleting them by name", "ACL", "Kafka")
    def acls_by_name(self) -> Work:
        return self.change_acls(100)

    @row("DescribeAcls", "ACL", "Kafka")
    def describe_acls(self) -> Work:
        return Work(self.request("DescribeAcls", 2, **self.filter_acls(None)), self.size)

    @row("Creating and deleting one SCRAM user", "user", "Kafka")
    def user(self) -> Work:
        def create(names: Sequence[str]) -> Request:
            return self.request("AlterUserScramCredentials", 0, upsertions=[
                {"name": name, "mechanism": SCRAM_SHA_512, "iterations": 4096, "salt": name.encode(),
                 "salted_password": bytes(64)} for name in names])

        self.fill("user", create)
        name, = make_names("else", 1)
        delete = self.request("AlterUserScramCredentials", 0, deletions=[{"name": name, "mechanism": SCRAM_SHA_512}])
        return Work(in_turn(create([name]), delete))

    @row("Setting and removing one quota", "quota", "Kafka")
    def quota(self) -> Work:
        def change(names: Sequence[str], **operation: Any) -> Request:
            return self.request("AlterClientQuotas", 1, entries=[
                {"entity": [{"entity_type": "user", "entity_name": name}],
                 "ops": [{"key": "producer_byte_rate", "value": 1e6, **operation}]} for name in names])

        self.fill("user", change)
        return Work(in_turn(change(["one"]), change(["one"], remove=True)))


class Topics(Scene):
    sizes, size_text = (1000, 10_000), "topics"
    peer_size_max = 1000       # it takes minutes to create and delete more

    def prepare(self) -> None:
        self.names = make_names("topic", self.size)
        self.create_topics(self.names, 1)

    @row("Metadata of all topics", "topic", "Kafka")
    def metadata(self) -> Work:
        return Work(self.request("Metadata", 12, topics=None), self.size)

    @row("ListOffsets of all topics", "topic", "Kafka")
    def list_offsets_all(self) -> Work:
        return Work(self.list_offsets(self.names, 1), self.size)

    @row("DescribeConfigs of 100 topics", "topic", "Kafka")
    def describe_configs(self) -> Work:
        resources = [{"resource_type": TOPIC, "resource_name": name, "configuration_keys": None}
                     for name in self.names[:100]]
        return Work(self.request("DescribeConfigs", 4, resources=resources), len(resources))

    @row("Changing one topic's config", "change", "Kafka")
    def alter_config(self) -> Work:
        requests = [self.request("IncrementalAlterConfigs", 1, resources=[
            {"resource_type": TOPIC, "resource_name": self.names[0],
             "configs": [{"name": "retention.ms", "value": str(days * 86_400_000)}]}]) for days in (1, 2)]
        return Work(in_turn(*requests), len(requests))

    @row("Creating and deleting one topic", "topic", "Kafka")
    def create_topic_one(self) -> Work:
        create = self.request("CreateTopics", 5, timeout_ms=60_000,
                              topics=[{"name": "one", "num_partitions": 1, "replication_factor": 1}])
        delete = self.request("DeleteTopics", 5, topic_names=["one"], timeout_ms=60_000)
        return Work(in_turn(create, self.list_offsets(["one"], 1), delete))


def make_warm_up(scene: Scene) -> Step:
    """Small requests of the common kinds, for the code that all rows share."""
    topic, connections = scene.create_topic("warm-up"), [scene.connection]
    if len(scene.system.brokers) == 1:
        connections.append(scene.stack.enter_context(scene.connect_with_tls()))
    orders, fetch = tuple(make_orders(5)), [{"topic": topic, "partitions": [{"partition_max_bytes": 4096}]}]
    return in_turn(*(produce(scene.connection, topic, encode_batch(orders, codec)) for codec in (LZ4, ZSTD)),
                   *(produce(connection, topic, encode_batch(orders)) for connection in connections),
                   *(Request(connection, "Fetch", 12, topics=fetch) for connection in connections),
                   commit(scene, scene.choose_local_key(topic), topic, 1),
                   scene.request("Metadata", 12, topics=[{"name": topic}]), scene.list_offsets([topic], 1))
