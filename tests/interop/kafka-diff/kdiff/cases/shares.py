"""Share groups (KIP-932). Kafka prepares assignments and partitions in the background, so those are awaited."""
import time

ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
UNKNOWN_ID = "AQEBAQEBAQEBAQEBAQEBAQ"


def set_config(d, case, group, quiet=False, **settings):
    d.ask(case, "IncrementalAlterConfigs", 1, {"resources": [{"resourceType": 32, "resourceName": group, "configs": [
        {"name": name.replace("_", "."), "configOperation": 0, "value": value} for name, value in settings.items()]}]},
        quiet=quiet)


class Member:
    """A member of a group with a share session on partition 0 of a topic."""

    def __init__(self, d, group, name, topic, version=2):
        self.d, self.topic, self.topic_id, self.version = d, topic, d.id_of(topic), version
        self.fields = {"groupId": group, "memberId": name}
        self.epoch = self.session_epoch = 0
        self.conn = d.connect()

    def heartbeat(self, case, quiet=False, **fields):
        return self.d.ask(case, "ShareGroupHeartbeat", 1, {**self.fields, "memberEpoch": self.epoch, **fields},
                          quiet=quiet)

    def join(self):
        """Repeats until both brokers have assigned the partition."""
        assigned, deadline = [False, False], time.monotonic() + 30
        while not all(assigned):
            assert time.monotonic() < deadline, "no assignment"
            answer = self.heartbeat("", quiet=True, subscribedTopicNames=[self.topic])
            self.epoch = answer["memberEpoch"]
            for side, response in enumerate(answer.side):
                assigned[side] |= bool(response["assignment"] and response["assignment"]["topicPartitions"])
            time.sleep(0 if all(assigned) else 0.05)
        return self

    def request(self, case, api, acks, fields, partition=0, topic_id=None, counts=True):
        batches = [{"firstOffset": first, "lastOffset": last, "acknowledgeTypes": list(types)}
                   for first, last, *types in acks]
        topics = [{"topicId": topic_id or self.topic_id,
                   "partitions": [{"partitionIndex": partition, "acknowledgementBatches": batches}]}]
        self.d.ask(case, api, self.version,
                   {**self.fields, "shareSessionEpoch": self.session_epoch, "topics": topics, **fields}, self.conn)
        self.session_epoch += counts

    def fetch(self, case, *acks, counts=True, **fields):
        self.request(case, "ShareFetch", acks, {"maxWaitMs": 15000, "minBytes": 1, "maxBytes": 1 << 20,
                                                "maxRecords": 100, "batchSize": 100, **fields}, counts=counts)

    def acknowledge(self, case, *acks, partition=0, topic_id=None, counts=True, **fields):
        self.request(case, "ShareAcknowledge", acks, fields, partition, topic_id, counts)


def new_group(d, topic, **settings):
    group = d.unique("share")
    set_config(d, "", group, quiet=True, share_auto_offset_reset="earliest", **settings)
    d.until("DescribeConfigs", 4, {"resources": [
        {"resourceType": 32, "resourceName": group, "configurationKeys": ["share.auto.offset.reset"]}]},
        lambda r: r["results"][0]["configs"][0]["value"] == "earliest")
    return group, Member(d, group, "a", topic).join()


def describe_offsets(d, case, group, topic=None, version=1):
    topics = [{"topicName": topic, "partitions": [0]}] if topic else None
    d.ask(case, "DescribeShareGroupOffsets", version, {"groups": [{"groupId": group, "topics": topics}]})


def run(d):
    d.until("FindCoordinator", 0, {"key": "g"}, lambda r: r["errorCode"] == 0)
    settings(d)
    membership(d)
    for version in d.versions("ShareFetch"):
        deliveries(d, version)
    sessions(d)
    administration(d)
    for copies in "false", "true":
        dead_letters(d, copies)


def settings(d):
    group = d.unique("share")
    for name, values in (("share_auto_offset_reset", ("none", "by_duration", "by_duration:P", "by_duration:PT1M1H",
                                                      "by_duration:-PT1H", "by_duration:P1DT2H3M4.5S")),
                         ("share_isolation_level", ("dirty", "read_committed")),
                         ("share_delivery_count_limit", ("1", "11", "3")),
                         ("share_record_lock_duration_ms", ("14999", "15000")),
                         ("share_partition_max_record_locks", ("99", "100")),
                         ("share_renew_acknowledge_enable", ("maybe", "false")),
                         ("errors_deadletterqueue_copy_record_enable", ("maybe", "true")),
                         ("errors_deadletterqueue_topic_name", ("__dlq", "", "without-prefix", "dlq.missing"))):
        for value in values:
            set_config(d, f"{name}={value}", group, **{name: value})
    d.ask("dead letters", "DescribeConfigs", 4, {"includeSynonyms": True, "resources": [
        {"resourceType": 32, "resourceName": name, "configurationKeys": [
            "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable",
            "share.auto.offset.reset", "share.isolation.level", "share.renew.acknowledge.enable"]}
        for name in (group, d.unique("share"))]})


def dead_letters(d, copies):
    """Each letter is awaited, so that both brokers put the same ones into a batch."""
    topic = d.topic_for_groups(1, count=3)
    letters = d.topic_for_groups(2, {"errors.deadletterqueue.group.enable": "true"}, "dlq." + topic)
    group, a = new_group(d, topic, share_delivery_count_limit="2", errors_deadletterqueue_topic_name=letters,
                         errors_deadletterqueue_copy_record_enable=copies)

    def compare_letter(case, offset):
        fetch = {"maxBytes": 1 << 20, "topics": [{"topic": letters, "partitions": [
            {"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]}]}
        found = d.until("Fetch", 12, fetch, lambda r: r["responses"][0]["partitions"][0]["records"])
        kafka, moldau = ([(batch["producerIdOfBatch"], [{**r, "recordTimestamp": 0} for r in batch["records"]])
                          for batch in d.codec.batches(side["responses"][0]["partitions"][0]["records"])]
                         for side in found.side)
        for record in (record for _, records in moldau for record in records):
            if record["headers"][-2] == "__dlq.errors.topic.id":    # Moldau's own, after all of Kafka's
                del record["headers"][-2:]
        d.result(f"the dead letter of {case}, copies: {copies}", [("", kafka, moldau)] if kafka != moldau else [])

    a.fetch("with dead letters")
    a.acknowledge("with dead letters", (0, 2, ACCEPT, REJECT, RELEASE))
    compare_letter("a rejected record", 0)
    a.fetch("the last attempt, with dead letters")
    a.acknowledge("the last release, with dead letters", (2, 2, RELEASE))
    compare_letter("a record at the delivery limit", 1)
    Member(d, group, "b", topic).join().fetch("nothing is left after dead letters", maxWaitMs=50)
    describe_offsets(d, "dead letters are finished", group)


def membership(d):
    topic = d.topic_for_groups(1)
    m = Member(d, d.unique("share"), "a", topic)
    for case, fields in (("empty group", {"groupId": ""}), ("empty member", {"memberId": ""}),
                         ("empty rack", {"rackId": ""}), ("no subscription", {"subscribedTopicNames": None}),
                         ("empty subscription", {"subscribedTopicNames": []}), ("epoch -2", {"memberEpoch": -2}),
                         ("unknown group", {"memberEpoch": 1}), ("leaves an unknown group", {"memberEpoch": -1})):
        m.heartbeat(case, **{"subscribedTopicNames": [topic], **fields})
    group = m.join().fields["groupId"]
    m.heartbeat("nothing new")
    m.heartbeat("future epoch", memberEpoch=99)
    m.heartbeat("unknown member", memberId="b")
    d.ask("a member", "ShareGroupDescribe", 1, {"groupIds": [group], "includeAuthorizedOperations": True})
    d.ask("unknown group", "ShareGroupDescribe", 1, {"groupIds": ["no-such-group"]})
    d.ask("share groups", "ListGroups", 5, {"typesFilter": ["Share"]})
    d.ask("a share group", "DescribeGroups", 5, {"groups": [group]})
    d.ask("a share group", "ConsumerGroupDescribe", 1, {"groupIds": [group]})
    d.ask("a share group with members", "DeleteGroups", 2, {"groupsNames": [group]})
    d.ask("a share group", "ConsumerGroupHeartbeat", 1, {
        "groupId": group, "memberId": "c", "rebalanceTimeoutMs": 1000, "subscribedTopicNames": [topic],
        "topicPartitions": []})
    d.ask("a share group", "JoinGroup", 9, {
        "groupId": group, "sessionTimeoutMs": 10000, "rebalanceTimeoutMs": 1000, "protocolType": "consumer",
        "protocols": [{"name": "range", "metadata": b""}]})
    commit = {"topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": 1}]}]}
    d.ask("a share group", "OffsetCommit", 9, {"groupId": group, **commit})
    d.ask("a share group", "OffsetDelete", 0,
          {"groupId": group, "topics": [{"name": topic, "partitions": [{"partitionIndex": 0}]}]})
    m.heartbeat("leaves", memberEpoch=-1)
    d.ask("no members", "ShareGroupDescribe", 1, {"groupIds": [group]})
    classic = d.unique("g")
    d.ask("", "OffsetCommit", 9, {"groupId": classic, **commit}, quiet=True)
    m.heartbeat("a classic group", groupId=classic, memberEpoch=0, subscribedTopicNames=[topic])
    d.ask("a classic group", "ShareGroupDescribe", 1, {"groupIds": [classic]})


def deliveries(d, version):
    topic = d.topic_for_groups(1, count=6)
    group, a = new_group(d, topic, share_delivery_count_limit="2")
    b = Member(d, group, "b", topic, version).join()
    a.version = version
    a.fetch("a batch is acquired whole", maxRecords=2)
    b.fetch("all are acquired", maxWaitMs=50)
    b.acknowledge("another member's record", (0, 0, ACCEPT))
    for case, acks in (("reversed", [(2, 1, ACCEPT)]), ("no type", [(0, 0)]), ("unknown type", [(0, 0, 9)]),
                       ("too few types", [(0, 2, ACCEPT, ACCEPT)]), ("descending", [(3, 4, ACCEPT), (0, 1, ACCEPT)]),
                       ("renew without the flag", [(0, 0, RENEW)]), ("past the end", [(5, 6, ACCEPT)])):
        a.acknowledge(case, *acks)
    a.acknowledge("unknown topic", (0, 0, ACCEPT), topic_id=UNKNOWN_ID)
    a.acknowledge("unknown partition", (0, 0, ACCEPT), partition=7)
    a.acknowledge("each type", (0, 3, ACCEPT, RELEASE, REJECT, RELEASE))
    a.acknowledge("twice", (2, 2, ACCEPT))
    describe_offsets(d, "some are finished", group, topic, version - 1)
    b.fetch("released records")
    if version >= 2:
        b.acknowledge("renew", (1, 1, RENEW), isRenewAck=True)
        b.fetch("renew", (1, 1, RENEW), isRenewAck=True, maxWaitMs=0, minBytes=0, maxBytes=0, maxRecords=0)
    b.fetch("released at the delivery limit", (1, 1, RELEASE), (3, 3, ACCEPT), maxWaitMs=50)
    a.acknowledge("closes the session", (4, 4, ACCEPT), shareSessionEpoch=-1)
    time.sleep(0.3)     # Kafka releases after its response, and then does not wake a fetch before its deadline
    b.fetch("what the closed session held", maxWaitMs=5000)
    b.acknowledge("the last record", (5, 5, ACCEPT))
    describe_offsets(d, "all are finished", group)
    if version >= 2:
        d.fill(topic, 5, start=6)
        b.fetch("record limit", shareAcquireMode=1, maxRecords=5)


def sessions(d):
    _, m = new_group(d, d.topic_for_groups(1, count=1))
    m.fetch("no session", shareSessionEpoch=1, counts=False)
    m.acknowledge("no session", shareSessionEpoch=1, counts=False)
    m.acknowledge("cannot open a session", counts=False)
    m.acknowledge("closes no session", shareSessionEpoch=-1, counts=False)
    m.fetch("opens with acknowledgements", (0, 0, ACCEPT), counts=False)
    m.fetch("no group", groupId=None, counts=False)
    m.fetch("no member", memberId="", counts=False)
    m.fetch("opens")
    m.fetch("wrong epoch", shareSessionEpoch=5, counts=False)
    m.acknowledge("wrong epoch", shareSessionEpoch=5, counts=False)
    m.fetch("names no partition", topics=[], maxWaitMs=50)
    m.fetch("forgets the partition", topics=[], forgottenTopicsData=[{"topicId": m.topic_id, "partitions": [0]}],
            maxWaitMs=50)
    m.fetch("closes", (0, 0, ACCEPT), shareSessionEpoch=-1)
    m.fetch("after the close")


def administration(d):
    topic, other = d.topic_for_groups(1, count=4), d.topic_for_groups(1)
    group, m = new_group(d, topic)

    def alter(case, name=topic, partition=0, group_id=group):
        d.ask(case, "AlterShareGroupOffsets", 0, {"groupId": group_id, "topics": [
            {"topicName": name, "partitions": [{"partitionIndex": partition, "startOffset": 2}]}]})

    def delete(case, name=topic, group_id=group):
        d.ask(case, "DeleteShareGroupOffsets", 0, {"groupId": group_id, "topics": [{"topicName": name}]})

    alter("has members")
    delete("has members")
    m.heartbeat("", quiet=True, memberEpoch=-1)
    alter("unknown topic", "no-such-topic")
    alter("unknown partition", partition=7)
    alter("empty group id", group_id="")
    alter("a new group", group_id=d.unique("share"))
    alter("resets")
    describe_offsets(d, "after a reset", group)
    describe_offsets(d, "a topic without state", group, other)
    describe_offsets(d, "unknown topic", group, "no-such-topic")
    describe_offsets(d, "unknown group", "no-such-group")
    m = Member(d, group, "b", topic).join()
    m.fetch("after a reset")
    m.acknowledge("closes", (2, 3, ACCEPT), shareSessionEpoch=-1)
    state = {"groupId": group, "topics": [{"topicId": d.id_of(other), "partitions": [{"partition": 0}]}]}
    d.ask("a topic without state", "ReadShareGroupState", 0, state)
    for version in d.versions("WriteShareGroupState"):
        d.ask("a topic without state", "WriteShareGroupState", version, state)
    m.heartbeat("", quiet=True, memberEpoch=-1)
    delete("unknown group", group_id="no-such-group")
    delete("unknown topic", "no-such-topic")
    delete("a topic without state", other)
    delete("deletes")
    describe_offsets(d, "after the deletion", group)
    d.ask("an empty share group", "DeleteGroups", 2, {"groupsNames": [group]})
    d.ask("deleted", "ShareGroupDescribe", 1, {"groupIds": [group]})
