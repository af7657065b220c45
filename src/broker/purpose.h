/*
 * purpose.h - why one broker calls another, and the client id by which the other one knows it.
 *
 * Brokers of earlier releases compare these ids, so none of them may change.
 */
#ifndef BROKER_PURPOSE_H
#define BROKER_PURPOSE_H

enum broker_purpose {
	PURPOSE_TXN_PARTITIONS,
	PURPOSE_TXN_MARKERS,
	PURPOSE_SHARE_STATE,
	PURPOSE_SHARE_LAG,
	PURPOSE_LETTERS,
	PURPOSE_LETTER_REMINDERS,
	PURPOSE_OFFSETS,
	PURPOSE_GROUP_HEALTH,
	PURPOSE_COMPACTION,
	PURPOSE_GROUP_METRICS,
	PURPOSE_MIRROR_STATUS,
	PURPOSE_SCHEMA_READS,
	PURPOSE_SCHEMA_BARRIERS,
	PURPOSE_SCHEMA_WRITES,
	/* The fetcher keeps these connections itself, because it judges the links between brokers by them. */
	PURPOSE_REPLICATION,
	PURPOSE_PROBE,			/* an isolated broker responds to it too */
	PURPOSES,
};

static inline const char *purpose_client_id(enum broker_purpose purpose)
{
	static const char *const ids[PURPOSES] = {
		[PURPOSE_TXN_PARTITIONS] = "moldau-transactions",
		[PURPOSE_TXN_MARKERS] = "moldau-transactions",
		[PURPOSE_SHARE_STATE] = "moldau-share",
		[PURPOSE_SHARE_LAG] = "moldau-share",
		[PURPOSE_LETTERS] = "moldau-dead-letters",
		[PURPOSE_LETTER_REMINDERS] = "moldau-dead-letters",
		[PURPOSE_OFFSETS] = "moldau-offsets",
		[PURPOSE_GROUP_HEALTH] = "moldau-group-health",
		[PURPOSE_COMPACTION] = "moldau-compaction",
		[PURPOSE_GROUP_METRICS] = "moldau-metrics",
		[PURPOSE_MIRROR_STATUS] = "moldau-metrics",
		[PURPOSE_SCHEMA_READS] = "moldau-registry",
		[PURPOSE_SCHEMA_BARRIERS] = "moldau-registry",
		[PURPOSE_SCHEMA_WRITES] = "moldau-registry",
		[PURPOSE_REPLICATION] = "moldau-fetcher",
		[PURPOSE_PROBE] = "moldau-probe",
	};

	return ids[purpose];
}

#endif
