"""Streams groups (KIP-1071). Where two members share tasks there is one task, so that any assignor has one result."""
from .groups import subscription

NO_TASKS = {"activeTasks": [], "standbyTasks": [], "warmupTasks": []}


def topic_info(name, partitions=0):
    return {"name": name, "partitions": partitions, "replicationFactor": 0,
            "topicConfigs": [{"key": "cleanup.policy", "value": "compact"}]}


def one_store(group, *sources):
    joined = [{"sourceTopics": list(range(len(sources)))}] if len(sources) > 1 else []
    return [{"subtopologyId": "0", "sourceTopics": list(sources), "copartitionGroups": joined,
             "stateChangelogTopics": [topic_info(group + "-changelog")]}]


class Member:
    """Keeps the epoch and the tasks that each broker gave it, and acknowledges them."""

    def __init__(self, d, version, group, name, subtopologies, **fields):
        self.d, self.version, self.topology = d, version, {"epoch": 0, "subtopologies": subtopologies}
        self.fields = {"groupId": group, "memberId": name, "endpointInformationEpoch": -1, **fields}
        self.epoch, self.owned = 0, dict(NO_TASKS)

    def ask(self, case, **fields):
        return self.d.ask(case, "StreamsGroupHeartbeat", self.version, {**self.fields, **fields})

    def take(self, answer):
        if answer.side[1]["errorCode"] == 0:
            self.epoch = answer["memberEpoch"]
        if answer.side[1]["activeTasks"] is not None:
            self.owned = {kind: answer[kind] for kind in NO_TASKS}

    def joining(self, **fields):
        return {**self.fields, "memberEpoch": 0, "rebalanceTimeoutMs": 60000, "topology": self.topology,
                "processId": "process-" + self.fields["memberId"], **NO_TASKS, **fields}

    def join(self, case, **fields):
        self.take(self.ask(case, **self.joining(**fields)))

    def wait_for_tasks(self, **fields):
        """A join can be repeated until the coordinator has seen the internal topics."""
        self.d.until("StreamsGroupHeartbeat", self.version, self.joining(**fields), lambda r: r["activeTasks"])
        self.join("gets its tasks", **fields)

    def heartbeat(self, case, **fields):
        self.take(self.ask(case, **{"memberEpoch": self.epoch, **self.owned, **fields}))

    def commit(self, case, topic, epoch, version=9):
        self.d.ask(case, "OffsetCommit", version, {
            "groupId": self.fields["groupId"], "memberId": self.fields["memberId"], "generationIdOrMemberEpoch": epoch,
            "topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": 1}]}]})


def describe(d, case, group, version=1, **fields):
    d.ask(case, "StreamsGroupDescribe", version, {"groupIds": [group], **fields})


def new_group(d, **settings):
    group = d.unique("app")
    settings = {"streams.initial.rebalance.delay.ms": "0", **settings}
    d.ask("of a streams group", "IncrementalAlterConfigs", 1, {"resources": [{
        "resourceType": 32, "resourceName": group,
        "configs": [{"name": name, "configOperation": 0, "value": value} for name, value in settings.items()]}]})
    d.until("DescribeConfigs", 4, {"resources": [{"resourceType": 32, "resourceName": group,
                                                  "configurationKeys": ["streams.initial.rebalance.delay.ms"]}]},
            lambda r: r["results"][0]["configs"][0]["value"] == settings["streams.initial.rebalance.delay.ms"])
    return group


def run(d):
    d.until("FindCoordinator", 0, {"key": "g"}, lambda r: r["errorCode"] == 0)
    refusals(d)
    for version in d.versions("StreamsGroupHeartbeat"):
        reconciliation(d, version)
    internal_topics(d)
    static_members(d)
    conversion(d)
    settings(d)


def refusals(d):
    group = new_group(d)
    m = Member(d, 1, group, "a", one_store(group, "t"))

    def topology(**fields):
        return {"topology": {"epoch": 0, "subtopologies": [{"subtopologyId": "0", "sourceTopics": ["t"], **fields}]}}

    for case, fields in (("empty group", {"groupId": ""}), ("empty member", {"memberId": ""}),
                         ("empty instance", {"instanceId": ""}), ("empty rack", {"rackId": ""}),
                         ("no rebalance timeout", {"rebalanceTimeoutMs": -1}), ("no tasks", {"activeTasks": None}),
                         ("no topology", {"topology": None}), ("epoch -3", {"memberEpoch": -3}),
                         ("static leave without instance", {"memberEpoch": -2, "topology": None}),
                         ("topology after the join", {"memberEpoch": 1}),
                         ("some tasks are null", {"memberEpoch": 1, "topology": None, "warmupTasks": None}),
                         ("pattern", topology(sourceTopicRegex=["t.*"])),
                         ("internal topic", topology(sourceTopics=["__consumer_offsets"])),
                         ("bad name", topology(sourceTopics=["a b"])),
                         ("changelog with partitions", topology(stateChangelogTopics=[topic_info("c", 3)])),
                         ("member of a lost streams group", {"memberEpoch": 1, "topology": None})):
        m.join(case, **fields)
    describe(d, "unknown group", "no-such-group")
    describe(d, "empty group", "")


def reconciliation(d, version):
    topic, group = d.topic_for_groups(1), new_group(d, **{"streams.num.standby.replicas": "1"})
    a, b = (Member(d, version, group, name, one_store(group, topic)) for name in "ab")
    own = {"userEndpoint": {"host": "a.test", "port": 80}, "clientTags": [{"key": "zone", "value": "x"}]}
    a.join("first member", **own)
    a.wait_for_tasks(**own)
    a.heartbeat("reports its state", taskOffsets=[{"subtopologyId": "0", "partition": 0, "offset": 5}])
    first = a.epoch
    b.join("second member")
    describe(d, "reconciling", group, version)
    a.heartbeat("takes the epoch")
    b.heartbeat("has a standby")
    describe(d, "stable", group, version, includeAuthorizedOperations=True, includeTopologyDescription=version > 0)
    d.ask("by type", "ListGroups", 5, {"typesFilter": ["Streams"], "statesFilter": ["Stable"]})
    d.ask("a streams group", "DescribeGroups", 5, {"groups": [group]})
    d.ask("a streams group", "ConsumerGroupDescribe", 1, {"groupIds": [group]})
    d.ask("a streams group with members", "DeleteGroups", 2, {"groupsNames": [group]})
    Member(d, version, group, "c", one_store(group, topic, d.topic_for_groups(1))).join("another topology")
    a.heartbeat("previous epoch", memberEpoch=first)
    a.heartbeat("future epoch", memberEpoch=99)
    a.commit("present epoch", topic, a.epoch)
    a.commit("previous epoch, own task", topic, first)
    b.commit("previous epoch, another's task", topic, first)
    a.commit("future epoch", topic, 99)
    a.commit("old version", topic, a.epoch, version=8)
    for case, member, epoch in ("member", "a", a.epoch), ("stale member", "a", first), ("unknown member", "c", 1):
        d.ask(case, "OffsetFetch", 9, {"groups": [{"groupId": group, "memberId": member, "memberEpoch": epoch,
                                                   "topics": None}]})
    d.ask("source topic", "OffsetDelete", 0, {"groupId": group, "topics": [
        {"name": topic, "partitions": [{"partitionIndex": 0}]}]})
    a.ask("leaves and asks for a shutdown", memberEpoch=-1, shutdownApplication=True)
    b.heartbeat("the standby takes over")
    b.ask("last one leaves", memberEpoch=-1)
    describe(d, "empty", group, version)
    d.ask("an empty streams group", "DeleteGroups", 2, {"groupsNames": [group]})
    describe(d, "deleted", group, version)


def internal_topics(d):
    unequal = [d.topic_for_groups(2), d.topic_for_groups(3)]
    for case, sources in ("missing source", ["no-such-topic"]), ("unequal join", unequal):
        group = new_group(d)
        m = Member(d, 1, group, "a", one_store(group, *sources))
        m.join(case)
        describe(d, case, group)
        m.ask(case, memberEpoch=-1)
    group = new_group(d, **{"streams.rack.aware.assignment.tags": "zone"})
    names = [f"{group}-{name}" for name in ("fixed", "joined", "changelog")]
    m = Member(d, 1, group, "a", [
        {"subtopologyId": "0", "sourceTopics": [d.topic_for_groups(2)], "repartitionSinkTopics": names[:2]},
        {"subtopologyId": "1", "repartitionSourceTopics": [topic_info(names[0], 5)]},
        {"subtopologyId": "2", "sourceTopics": [d.topic_for_groups(3)],
         "repartitionSourceTopics": [topic_info(names[1])],
         "stateChangelogTopics": [topic_info(names[2])],
         "copartitionGroups": [{"sourceTopics": [0], "repartitionSourceTopics": [0]}]}])
    m.join("internal topics are missing")
    m.wait_for_tasks()
    for name in names:
        d.ask("an internal topic", "DescribeConfigs", 4, {"resources": [
            {"resourceType": 2, "resourceName": name, "configurationKeys": ["cleanup.policy"]}]})
    describe(d, "with internal topics", group)
    m.ask("leaves", memberEpoch=-1)


def stateless(topic):
    return [{"subtopologyId": "0", "sourceTopics": [topic]}]


def static_members(d):
    topic, group = d.topic_for_groups(2), new_group(d)
    old, new = (Member(d, 1, group, name, stateless(topic), instanceId="i") for name in ("old", "new"))
    old.join("first process", processId="p")
    new.join("instance is in use", processId="p")
    old.ask("leaves for a while", memberEpoch=-2)
    describe(d, "member is away", group)
    new.join("second process", processId="p")
    old.heartbeat("first process is fenced")
    new.ask("leaves", memberEpoch=-1)


def conversion(d):
    topic, group = d.topic_for_groups(2), new_group(d, **{"streams.initial.rebalance.delay.ms": "60000"})
    join = {"groupId": group, "groupInstanceId": "a", "sessionTimeoutMs": 60000, "rebalanceTimeoutMs": 60000,
            "protocolType": "consumer", "protocols": [{"name": "stream", "metadata": subscription(topic)}]}
    m = Member(d, 1, group, "b", stateless(topic))
    member = d.ask("classic group", "JoinGroup", 7, join)["memberId"]
    m.join("a classic group with members")
    d.ask("classic group", "LeaveGroup", 4, {"groupId": group, "members": [
        {"memberId": member, "groupInstanceId": "a"}]})
    m.join("an empty classic group, with a delay")
    d.ask("a streams group with members", "JoinGroup", 7, join)
    m.ask("leaves", memberEpoch=-1)
    d.ask("an empty streams group", "JoinGroup", 7, join)
    describe(d, "a classic group", group)


def settings(d):
    group = d.unique("app")
    for name, value in (("streams.num.standby.replicas", "3"), ("streams.session.timeout.ms", "1000"),
                        ("streams.heartbeat.interval.ms", "10000"), ("streams.task.offset.interval.ms", "5"),
                        ("streams.initial.rebalance.delay.ms", "-1"), ("streams.assignor.name", "other"),
                        ("streams.assignor.name", "sticky"), ("streams.assignment.interval.ms", "0"),
                        ("streams.acceptable.recovery.lag", "7"), ("streams.other", "1")):
        d.ask(f"{name}={value}", "IncrementalAlterConfigs", 1, {"resources": [{
            "resourceType": 32, "resourceName": group,
            "configs": [{"name": name, "configOperation": 0, "value": value}]}]})
