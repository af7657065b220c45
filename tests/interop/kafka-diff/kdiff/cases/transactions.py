"""Transactions: the coordinator's state machine in both transaction versions, markers, and the admin calls."""
from ..wire import simple

TRANSACTIONAL = 0x10


class Transaction:
    """One transactional id, with the producer id and epoch that each broker gave it."""

    def __init__(self, d):
        self.d, self.id = d, d.unique("txn")
        answer = d.until("InitProducerId", 4, {"transactionalId": self.id, "transactionTimeoutMs": 60000}, succeeded)
        self.producer, self.epoch = answer["producerId"], 0

    def body(self, **more):
        return {"transactionalId": self.id, "producerId": self.producer, "producerEpoch": self.epoch, **more}

    def add(self, case, version, topic, partitions=(0,), verify=False, **more):
        body = self.body(topics=[{"name": topic, "partitions": list(partitions)}], **more)
        if version < 4:
            body = {"v3AndBelow" + name[0].upper() + name[1:]: value for name, value in body.items()}
        else:
            body = {"transactions": [{**body, "verifyOnly": verify}]}
        self.d.ask(case, "AddPartitionsToTxn", version, body)

    def produce(self, case, version, topic, sequence, epoch=None, attributes=TRANSACTIONAL):
        epoch = self.epoch if epoch is None else epoch
        records = self.producer.map(lambda p: simple(attributes=attributes, pid=p, pepoch=epoch, seq=sequence))
        self.d.ask(case, "Produce", version, {"transactionalId": self.id, "acks": -1, "timeoutMs": 10000, "topicData": [
            {"name": topic, "partitionData": [{"index": 0, "records": records}]}]})

    def end(self, case, version, commit, **more):
        self.d.ask(case, "EndTxn", version, self.body(committed=commit, **more))
        self.d.until("DescribeTransactions", 0, {"transactionalIds": [self.id]},
                     lambda r: not r["transactionStates"][0]["transactionState"].startswith("Prepare"))

    def commit_offset(self, case, version, group, topic, offset=5, **more):
        name = {"topicId": self.d.id_of(topic)} if version >= 6 else {"name": topic}
        self.d.ask(case, "TxnOffsetCommit", version, self.body(groupId=group, **more, topics=[
            {**name, "partitions": [{"partitionIndex": 0, "committedOffset": offset, "committedMetadata": ""}]}]))

    def describe(self, case):
        self.d.ask(case, "DescribeTransactions", 0, {"transactionalIds": [self.id]})


def succeeded(response):
    return response["errorCode"] == 0


def run(d):
    for key_type in 0, 1:
        d.until("FindCoordinator", 1, {"key": "k", "keyType": key_type}, succeeded)
    Transaction(d)     # the first one may take one broker more attempts than the other
    init(d)
    add_partitions(d)
    version_1(d)
    version_2(d)
    offsets(d)
    markers(d)
    listing(d)


def init(d):
    d.ask("transaction coordinator", "FindCoordinator", 4, {"coordinatorKeys": ["k"], "keyType": 1})
    for v in d.versions("InitProducerId"):
        t = Transaction(d)
        body = {"transactionalId": t.id, "transactionTimeoutMs": 60000}
        d.ask("again", "InitProducerId", v, body)
        for timeout in 0, 900001:
            d.ask(f"timeout {timeout}", "InitProducerId", v, {**body, "transactionTimeoutMs": timeout})
        for case, epoch in (("present epoch", 1), ("repeated", 1), ("old epoch", 0), ("future epoch", 9)) * (v >= 3):
            d.ask(case, "InitProducerId", v, {**body, "producerId": t.producer, "producerEpoch": epoch})
        t.describe("after InitProducerId")


def add_partitions(d):
    topic = d.topic(2)
    for v in d.versions("AddPartitionsToTxn"):
        t = Transaction(d)
        t.add("unknown id", v, topic, transactionalId="unknown")
        t.add("wrong producer", v, topic, producerId=1 << 40)
        t.add("wrong epoch", v, topic, producerEpoch=3)
        t.add("unknown partition", v, topic, (0, 7))
        t.add("unknown topic", v, "no-such-topic")
        t.add("first", v, topic)
        t.add("again", v, topic)
        if v >= 4:
            t.add("verify", v, topic, (0, 1), verify=True)
        t.describe("open")
    for v in d.versions("AddOffsetsToTxn"):
        t = Transaction(d)
        d.ask("wrong epoch", "AddOffsetsToTxn", v, t.body(groupId="g", producerEpoch=3))
        d.ask("first", "AddOffsetsToTxn", v, t.body(groupId="g"))
        t.describe("with offsets")


def fetch(d, case, topic):
    d.ask(case, "Fetch", 12, {"isolationLevel": 1, "maxBytes": 1 << 20, "topics": [
        {"topic": topic, "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1}]}]})
    d.ask(case, "ListOffsets", 7, {"isolationLevel": 1, "topics": [
        {"name": topic, "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]})


def version_1(d):
    for v in d.versions("EndTxn", hi=4):
        t, topic = Transaction(d), d.topic()
        t.end("nothing to abort", v, False)
        t.produce("not added", 7 + v, topic, 0)
        t.add("first", 3, topic)
        t.produce("added", 7 + v, topic, 0)
        t.produce("not transactional inside a transaction", 7 + v, topic, 1, attributes=0)
        fetch(d, "transaction is open", topic)
        t.end("wrong epoch", v, True, producerEpoch=3)
        t.end("wrong producer", v, True, producerId=1 << 40)
        t.end("first", v, v % 2 == 0)
        t.end("repeated", v, v % 2 == 0)
        t.end("the other outcome", v, v % 2 != 0)
        t.produce("after the end", 7 + v, topic, 1)
        fetch(d, "transaction has ended", topic)
        t.describe("ended")


def version_2(d):
    t, topic = Transaction(d), d.topic()
    t.end("nothing to commit", 5, True)
    t.end("nothing to abort", 5, False)
    for commit in False, True:
        t.epoch += 1
        t.produce("first sequence is not 0", 12, topic, 1)
        t.produce("adds its partition", 12, topic, 0)
        t.produce("previous epoch", 12, topic, 1, epoch=t.epoch - 1)
        t.end("previous epoch while open", 5, commit, producerEpoch=t.epoch - 1)
        t.end("first", 5, commit)
        t.end("repeated", 5, commit)
        t.end(f"the other outcome after commit={commit}", 5, not commit)
        t.end("commit with the next epoch", 5, True, producerEpoch=t.epoch + 1)
        t.produce("after the end", 12, topic, 1)
        fetch(d, "transaction has ended", topic)
        t.describe("ended")


def offsets(d):
    topic = d.topic()
    for v in d.versions("TxnOffsetCommit"):
        t, group = Transaction(d), d.unique("g")
        stable = {"groupId": group, "requireStable": True, "topics": [{"name": topic, "partitionIndexes": [0]}]}
        if v < 5:
            t.commit_offset("not added", v, group, topic)
            d.ask("first", "AddOffsetsToTxn", 3, t.body(groupId=group))
        t.commit_offset("wrong epoch", v, group, topic, producerEpoch=3)
        if v >= 3:
            t.commit_offset("generation of no group", v, group, topic, generationIdOrMemberEpoch=1, memberId="m")
        t.commit_offset("first", v, group, topic)
        d.ask("pending", "OffsetFetch", 7, stable)
        d.ask("pending, not required to be stable", "OffsetFetch", 7, {**stable, "requireStable": False})
        t.end("with offsets", 5 if v >= 5 else 3, v % 2 == 0)
        d.ask("ended", "OffsetFetch", 7, stable)


def markers(d):
    for v in d.versions("WriteTxnMarkers"):
        t, topic = Transaction(d), d.topic()
        t.end("nothing to abort", 5, False)
        t.epoch = 1
        t.produce("adds its partition", 12, topic, 0)
        for case, name, epoch, coordinator in (("unknown topic", "no-such-topic", 1, 5), ("old epoch", topic, 0, 5),
                                               ("abort", topic, 1, 5), ("old coordinator", topic, 1, 4)):
            d.ask(case, "WriteTxnMarkers", v, {"markers": [{
                "producerId": t.producer, "producerEpoch": epoch, "transactionResult": False,
                "coordinatorEpoch": coordinator, "topics": [{"name": name, "partitionIndexes": [0]}]}]})
        fetch(d, "aborted by an administrator", topic)


def listing(d):
    t = Transaction(d)
    t.add("first", 3, d.topic())
    d.ask("unknown and empty", "DescribeTransactions", 0, {"transactionalIds": ["unknown", ""]})
    for v in d.versions("ListTransactions"):
        body = {"producerIdFilters": [t.producer]}
        d.ask("by producer", "ListTransactions", v, body)
        d.ask("by state", "ListTransactions", v, {**body, "stateFilters": ["Ongoing", "Unheard"]})
        d.ask("by another state", "ListTransactions", v, {**body, "stateFilters": ["Empty"]})
        if v >= 1:
            d.ask("by duration", "ListTransactions", v, {**body, "durationFilter": 3600000})
        for pattern in ("txn-.*", "txn", "(") if v >= 2 else ():
            d.ask(f"by pattern {pattern}", "ListTransactions", v, {**body, "transactionalIdPattern": pattern})
