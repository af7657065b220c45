"""The differences that stay, each with its reason. docs/internals/kafka-diff.md is checked against this list."""
import re


class Rule:
    """name, why, and matches(case, api, version, path, kafka, moldau) for one differing field."""

    def __init__(self, name, reason, matches):
        self.name, self.reason, self.matches = name, reason, matches


STRICT = ("bytes behind the batch", "records: a skippable frame behind lz4", "batch: unused attribute bits",
          "batch: delete horizon bit", "records: offset deltas 0,0", "records: offset deltas 1,0",
          "records: offset deltas 0,2", "records: offset delta 1 alone", "batch: length too small",
          "batch: producer id without epoch")


def table():
    """The part of docs/internals/kafka-diff.md that this list is the source of."""
    return "".join(f"| `{r.name}` | {r.reason} |\n" for r in EXPLAINED)


def internal_error(case, api, version, path, kafka, moldau):
    internal_error.of = getattr(internal_error, "of", set())
    where = (case, api, version)
    if path.endswith("rrorCode") and kafka == -1:
        internal_error.of.add(where)
    return where in internal_error.of


EXPLAINED = [
    Rule("apis-not-served", "APIs that Moldau does not serve are not advertised, so that no client tries them",
         lambda case, api, version, path, k, m: m == "<none>" and re.search(r"apiKeys\[\d+\]$", path)),
    Rule("features-not-served", "A feature is listed only where its protocol is served: KRaft is not",
         lambda case, api, version, path, k, m: m == "<none>" and re.match(r"(supported|finalized)Features\[", path)),
    Rule("null-is-minus-one", "Kafka reads every negative array count as null; Moldau closes the connection on any but -1",
         lambda case, api, version, path, k, m: case == "array count -2"),
    Rule("metadata-mixed-ids", "Kafka drops the topics asked by name when one is asked by id; Moldau answers both",
         lambda case, api, version, path, k, m: api == "Metadata" and k == "<none>" and "one by id, one by name" in case),
    Rule("metadata-null-name-zero-id", "Kafka fails with UNKNOWN_SERVER_ERROR inside; Moldau says UNKNOWN_TOPIC_ID",
         lambda case, api, version, path, k, m: api == "Metadata" and case.startswith("null name, zero id")),
    Rule("own-settings", "Settings that only Moldau has are listed beside Kafka's",
         lambda case, api, version, path, k, m: k == "<none>" and
         path.endswith(("configs[durability]", "configs[backup.enable]", "configs[remote.log.msk.disable.policy]",
                        "configs[retention.paused.until.ms]", "configs[transaction.warning.ms]",
                        "configs[delay.warning.ms]"))),
    Rule("no-loggers", "Moldau has no loggers whose level could be set, so none is listed",
         # without types all are listed, and the broker's logger has the broker's name: 1
         lambda case, api, version, path, k, m: api == "ListConfigResources" and (case == "types [8]" and m == "<none>" or
                                                case.startswith("defaults") and path.startswith("configResources[1"))),
    Rule("elr-default", "Eligible leader replicas make Kafka store min.insync.replicas=1 as a default of the cluster; "
         "in Moldau it is a plain default",
         lambda case, api, version, path, k, m: "configs[min.insync.replicas]" in path),
    Rule("collision-in-one-request", "Kafka creates two topics that differ only in . and _ if both come in one request; "
         "Moldau refuses the second as if it came later",
         lambda case, api, version, path, k, m: case.startswith("two that collide")),
    Rule("timeout-zero", "With a timeout of 0 or less Kafka says REQUEST_TIMED_OUT and makes the change all the same; "
         "Moldau waits for it and says what became of it",
         lambda case, api, version, path, k, m: case in ("timeout 0", "timeout -1")),
    Rule("reason-given", "Moldau says why in errorMessage where Kafka leaves it empty",
         lambda case, api, version, path, k, m: path.endswith("rrorMessage") and k in (None, "") and isinstance(m, str)),
    Rule("produce-texts", "The texts about refused records are Moldau's own; codes and indexes of records are Kafka's",
         lambda case, api, version, path, k, m: api == "Produce" and path.endswith("rrorMessage") and k and m),
    Rule("topic-name-text", "DescribeProducers says in one sentence what a topic's name must be; Kafka names what is wrong",
         lambda case, api, version, path, k, m: api == "DescribeProducers" and case == "invalid topic"
         and path.endswith("rrorMessage") and k and m),
    Rule("answer-shape", "Where a request names a topic twice or without partitions, Kafka gathers or drops topics; "
         "Moldau answers in the shape of the request",
         lambda case, api, version, path, k, m: case in ("topic twice", "no partitions")
         and api in ("Produce", "ListOffsets", "OffsetCommit", "DeleteRecords")),
    Rule("group-once", "A group named twice in one DescribeGroups is described once, and so are all its offsets in one "
         "OffsetFetch: a short request must not make an answer longer than all groups",
         lambda case, api, version, path, k, m: m == "<none>" and (api, case) in (
             ("DescribeGroups", "the same twice"), ("OffsetFetch", "all of the same group twice"))),
    Rule("partition-twice", "A partition named twice in one Produce or DeleteRecords: Kafka silently drops all but the "
         "last; Moldau serves each",
         lambda case, api, version, path, k, m: case == "partition twice" and api in ("Produce", "DeleteRecords")),
    Rule("whole-batches", "Kafka fills a fetch up to the byte limit and cuts the last batch; Moldau sends whole batches only",
         lambda case, api, version, path, k, m: api == "Fetch" and case in (
             "partition limit of one batch and a half (trap 47)", "min bytes above max bytes (trap 49)",
             "second partition over the limit (trap 47)") and ".records" in path),
    Rule("strict-batches", "Kafka stores batches with unused attribute bits, with wrong offset deltas, with a producer id but "
         "no epoch, or with bytes behind them; Moldau refuses them with INVALID_RECORD, since consumers may stumble over them",
         lambda case, api, version, path, k, m: api == "Produce" and case in STRICT),
    Rule("compressed-bytes", "Records that the broker itself compresses are the same records in other bytes",
         lambda case, api, version, path, k, m: api == "Fetch" and path.endswith(".records.bytes") and "compression.type" in case),
    Rule("generic-text", "Where Kafka has only its general sentence about malformed requests, Moldau says what was wrong",
         lambda case, api, version, path, k, m: str(k).startswith("This most likely occurs because of a request being")),
    Rule("cordoned-text", "Kafka's text about too few brokers speaks of cordoned log directories, which Moldau has not",
         lambda case, api, version, path, k, m: path.endswith("errorMessage") and "directories cordoned" in str(k)),
    Rule("config-resources", "Settings of loggers are not served: INVALID_REQUEST says so",
         lambda case, api, version, path, k, m: api == "DescribeConfigs" and case in (
             "a logger of another broker", "a logger, empty name")),
    Rule("listeners-at-start", "Listeners are read at the start only; Kafka lets those of one broker be changed while it runs",
         lambda case, api, version, path, k, m: str(m) == "Cannot update these configs dynamically: [listeners]"),
    Rule("own-documentation", "The documentation of settings is Moldau's own text",
         lambda case, api, version, path, k, m: path.endswith(".documentation") and k and m),
    Rule("producer-ids", "Each broker chooses its own producer ids, which the fetched batches carry",
         lambda case, api, version, path, k, m: path.endswith(".producerIdOfBatch") and min(k, m) >= 0),
    Rule("old-epoch-log-start", "A transactional write that is refused for its old epoch gets the log start offset too",
         lambda case, api, version, path, k, m: api == "Produce" and case in ("after the end", "previous epoch")
         and path.endswith("logStartOffset")),
    Rule("commit-after-abort", "A commit of a transaction that was aborted, as by its timeout, gets PRODUCER_FENCED, from "
         "which applications recover; under transaction version 2 Kafka says INVALID_TXN_STATE",
         lambda case, api, version, path, k, m: case == "the other outcome after commit=False" and (k, m) == (48, 90)),
    Rule("commit-of-nothing", "Under transaction version 2, a commit without an open transaction gets TRANSACTION_ABORTABLE, "
         "from which applications recover; Kafka says INVALID_TXN_STATE",
         lambda case, api, version, path, k, m: api == "EndTxn" and version >= 5 and (k, m) == (48, 120)),
    Rule("consumer-group-texts", "The error messages about consumer groups are Moldau's own; the codes are Kafka's",
         lambda case, api, version, path, k, m: api.startswith("ConsumerGroup") and path.endswith("rrorMessage") and k and m),
    Rule("streams-texts", "The messages and status details of streams groups are Moldau's own; the codes are Kafka's",
         lambda case, api, version, path, k, m: (api.startswith("StreamsGroup") or case.startswith("streams.")) and
         path.endswith(("rrorMessage", "statusDetail")) and k and m),
    Rule("streams-endpoint-epoch", "The epoch of a streams group's endpoints is a hash of them, so that it means the "
         "same at the next coordinator; Kafka counts from 0",
         lambda case, api, version, path, k, m: path == "endpointInformationEpoch"),
    Rule("streams-group-lost", "A member whose streams group is gone gets UNKNOWN_MEMBER_ID and joins again; Kafka's "
         "GROUP_ID_NOT_FOUND ends the application",
         lambda case, api, version, path, k, m: case == "member of a lost streams group" and (k, m) == (69, 25)),
    Rule("acl-filter-unknown", "Kafka closes the connection on a DescribeAcls filter with UNKNOWN fields; Moldau responds "
         "with an error",
         lambda case, api, version, path, k, m: api == "DescribeAcls" and case.startswith("defaults")),
    Rule("log-directory", "Each broker reports the path and the free space of its own log directory",
         lambda case, api, version, path, k, m: api == "DescribeLogDirs" and path.endswith((".logDir", ".usableBytes"))),
    Rule("sasl-state-text", "The message about a SaslAuthenticate without a handshake is Moldau's own; the code is Kafka's",
         lambda case, api, version, path, k, m: api == "SaslAuthenticate" and path.endswith("rrorMessage") and k and m),
    Rule("null-for-no-error", "Without an error, AlterPartitionReassignments and DescribeUserScramCredentials have a null "
         "errorMessage; Kafka's is empty",
         lambda case, api, version, path, k, m: api in ("AlterPartitionReassignments", "DescribeUserScramCredentials")
         and path == "errorMessage" and (k, m) == ("", None)),
    Rule("feature-texts", "The messages about features and subscriptions to client metrics are Moldau's own; the codes "
         "are Kafka's",
         lambda case, api, version, path, k, m: path.endswith("rrorMessage") and k and (
             (api == "UpdateFeatures" and (m or k == "NONE")) or (case.startswith("subscription: ") and m))),
    Rule("older-versions", "The versions that Kafka 4 dropped are served and advertised, for clients older than Kafka 2.1",
         lambda case, api, version, path, k, m: (path.endswith("].minVersion") and path.startswith("apiKeys") and m < k)
         or re.match(r"key (0|1|2|8|19|20|23|29|30|31|32|34|35) v\d below the range", case)),
    Rule("share-group-texts", "The error messages about share groups are Moldau's own or absent; the codes are Kafka's",
         lambda case, api, version, path, k, m: ("Share" in api or case.startswith(("share_", "errors_")))
         and path.endswith("rrorMessage") and k),
    Rule("share-start-offset", "The start offset that Kafka describes for a share group trails the latest "
         "acknowledgements; Moldau's includes them. The lag is the same",
         lambda case, api, version, path, k, m: case.endswith("are finished") and path.endswith("startOffset") and k < m),
    # Last, since it takes every field of such a response, and would hide the rules above. Whether Kafka fails can
    # depend on the machine: DescribeLogDirs does in a chroot, where Java finds no mount point for the directory.
    Rule("unknown-server-error", "Kafka runs into an exception of its own (UNKNOWN_SERVER_ERROR) on requests that are "
         "merely odd; Moldau answers what it can answer, or the error that fits", internal_error),
]
