"""Consumer groups (KIP-848). They ask for the range assignor, whose result is defined."""
from .groups import subscription


class Member:
    """Keeps the epoch and the assignment that each broker gave it, and acknowledges them."""

    def __init__(self, d, version, group, name, **fields):
        self.d, self.version = d, version
        self.fields = {"groupId": group, "memberId": name, **fields}
        self.epoch, self.owned = 0, []

    def ask(self, case, **fields):
        return self.d.ask(case, "ConsumerGroupHeartbeat", self.version, {**self.fields, **fields})

    def take(self, answer):
        if answer.side[1]["errorCode"] == 0:
            self.epoch = answer["memberEpoch"]
        if answer.side[1]["assignment"] is not None:
            self.owned = answer["assignment"]["topicPartitions"]

    def join(self, case, *topics, **fields):
        self.take(self.ask(case, **{"memberEpoch": 0, "rebalanceTimeoutMs": 60000, "topicPartitions": [],
                                    "subscribedTopicNames": list(topics), "serverAssignor": "range", **fields}))

    def heartbeat(self, case, **fields):
        self.take(self.ask(case, **{"memberEpoch": self.epoch, "topicPartitions": self.owned, **fields}))

    def commit(self, case, topic, epoch, version=9):
        self.d.ask(case, "OffsetCommit", version, {
            "groupId": self.fields["groupId"], "memberId": self.fields["memberId"], "generationIdOrMemberEpoch": epoch,
            "topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": 1}]}]})


def describe(d, case, group, version=1):
    d.ask(case, "ConsumerGroupDescribe", version, {"groupIds": [group]})


def run(d):
    d.until("FindCoordinator", 0, {"key": "g"}, lambda r: r["errorCode"] == 0)
    refusals(d)
    for version in d.versions("ConsumerGroupHeartbeat"):
        reconciliation(d, version)
    static_members(d)
    conversion(d)


def refusals(d):
    m = Member(d, 1, d.unique("g"), "a")
    for case, fields in (("empty group", {"groupId": ""}), ("empty member", {"memberId": ""}),
                         ("empty instance", {"instanceId": ""}), ("empty rack", {"rackId": ""}),
                         ("no rebalance timeout", {"rebalanceTimeoutMs": -1}),
                         ("no partitions", {"topicPartitions": None}),
                         ("no subscription", {"subscribedTopicNames": None}), ("epoch -3", {"memberEpoch": -3}),
                         ("static leave without instance", {"memberEpoch": -2}),
                         ("unknown assignor", {"serverAssignor": "other"}),
                         ("bad regex", {"subscribedTopicRegex": "("}),
                         ("unknown group", {"memberEpoch": 1}), ("leaves an unknown group", {"memberEpoch": -1})):
        m.join(case, "t", **fields)
    describe(d, "unknown group", "no-such-group")
    describe(d, "empty group", "")


def reconciliation(d, version):
    topic, group = d.topic_for_groups(4), d.unique("g")
    a, b = (Member(d, version, group, name, instanceId=name) for name in "ab")
    a.join("first member", topic)
    a.heartbeat("nothing new")
    first = a.epoch
    b.join("second member", topic)
    describe(d, "reconciling", group, version)
    a.heartbeat("is told to revoke")
    b.heartbeat("still waits")
    a.heartbeat("has revoked")
    b.heartbeat("gets its partitions")
    describe(d, "stable", group, version)
    d.ask("by type", "ListGroups", 5, {"typesFilter": ["Consumer"], "statesFilter": ["Stable"]})
    d.ask("a consumer group", "DescribeGroups", 5, {"groups": [group]})
    d.ask("a consumer group with members", "DeleteGroups", 2, {"groupsNames": [group]})
    a.heartbeat("previous epoch", memberEpoch=first)
    a.heartbeat("future epoch", memberEpoch=99)
    a.commit("present epoch", topic, a.epoch)
    a.commit("previous epoch, own partition", topic, first)
    b.commit("previous epoch, another's partition", topic, first)
    a.commit("future epoch", topic, 99)
    a.commit("old version", topic, a.epoch, version=8)
    for case, member, epoch in ("member", "a", a.epoch), ("stale member", "a", first), ("unknown member", "c", 1):
        d.ask(case, "OffsetFetch", 9, {"groups": [{"groupId": group, "memberId": member, "memberEpoch": epoch,
                                                   "topics": None}]})
    d.ask("subscribed topic", "OffsetDelete", 0, {"groupId": group, "topics": [
        {"name": topic, "partitions": [{"partitionIndex": 0}]}]})
    b.ask("leaves", memberEpoch=-1)
    a.heartbeat("takes over")
    a.ask("last one leaves", memberEpoch=-1)
    describe(d, "empty", group, version)
    d.ask("an empty consumer group", "DeleteGroups", 2, {"groupsNames": [group]})
    describe(d, "deleted", group, version)


def static_members(d):
    topic, group = d.topic_for_groups(2), d.unique("g")
    old, new = (Member(d, 1, group, name, instanceId="i") for name in ("old", "new"))
    old.join("first process", topic)
    new.join("instance is in use", topic)
    old.ask("leaves for a while", memberEpoch=-2)
    describe(d, "member is away", group)
    new.join("second process", topic)
    old.heartbeat("first process is fenced")
    new.ask("leaves", memberEpoch=-1)


def conversion(d):
    topic, group = d.topic_for_groups(2), d.unique("g")
    classic = {"groupId": group, "groupInstanceId": "a"}
    join = {**classic, "sessionTimeoutMs": 60000, "rebalanceTimeoutMs": 60000, "protocolType": "consumer",
            "protocols": [{"name": "range", "metadata": subscription(topic)}]}

    def rejoin(case, member):
        answer = d.ask(case, "JoinGroup", 7, {**join, "memberId": member})
        known = {**classic, "memberId": answer["memberId"], "generationId": answer["generationId"]}
        d.ask(case, "SyncGroup", 4, known)
        return known

    known = rejoin("classic group", "")
    describe(d, "a classic group", group)
    b = Member(d, 1, group, "b", instanceId="b")
    b.join("converts the group", topic)
    d.ask("in a converted group", "Heartbeat", 4, known)
    known = rejoin("in a converted group", known["memberId"])
    d.ask("reconciled", "Heartbeat", 4, known)
    describe(d, "with a classic member", group)
    b.ask("converts it back", memberEpoch=-1)
    d.ask("in a group that was converted back", "Heartbeat", 4, known)
    known = rejoin("in a group that was converted back", known["memberId"])
    d.ask("from a group that was converted back", "LeaveGroup", 4, {"groupId": group, "members": [
        {"memberId": known["memberId"], "groupInstanceId": "a"}]})
