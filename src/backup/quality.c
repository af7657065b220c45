/* quality.c - see quality.h. */
#include "backup/quality.h"

bool broker_is_exact(const struct broker_facts *facts)
{
	/* The former process knew whether the barrier held, and this one does not. */
	if (facts->has_restarted)
		return false;
	/* That commit may have a marker before the cut of one broker, and another one after the cut of the next. */
	if (facts->has_broken_barrier)
		return false;
	/*
	 * Kafka Streams deletes its input once a commit is acknowledged, although the markers still wait at the
	 * barrier. A restore would abort that transaction, and its input would be gone.
	 */
	if (facts->has_moved_start)
		return false;
	/* That partition may have the markers of later commits, which the other partitions lack. */
	return !facts->has_moved_cut;
}

bool round_may_skip_records(const struct round_facts *facts)
{
	/* An application may have written to that partition since its entry, and then have committed its offsets. */
	if (facts->has_older_partition)
		return true;
	/* Its offsets may have their marker while its outputs have none, so that a restore aborts only the outputs. */
	if (facts->has_open_commit)
		return true;
	/* Nobody has drained the commits of that coordinator, so one of them may be open. */
	return facts->has_unreported_coordinator;
}

bool round_holds_offsets_back(const struct round_facts *facts, int64_t held_ms)
{
	if (!round_may_skip_records(facts))
		return false;
	/*
	 * Most causes pass with an election. One that lasts, such as a partition that is offline for a weekend, must
	 * not make every application repeat that weekend. The last complete point keeps the offsets that skip nothing.
	 */
	return held_ms <= BACKUP_HOLD_BACK_MS;
}

static bool has_consistent_cut(const struct round_facts *facts)
{
	/* The others have not waited for its barrier, or for its cut before they lifted theirs. */
	if (facts->has_silent_broker)
		return false;
	if (facts->has_inexact_broker)
		return false;
	/* Without them it is not known who coordinated which transactions. */
	if (facts->has_lost_entries)
		return false;
	/* The cut may lie between two markers of one commit. */
	if (facts->has_open_commit)
		return false;
	/* The commits of such a coordinator have met no barrier. */
	if (facts->has_new_coordinator || facts->has_unreported_coordinator)
		return false;
	/* A transaction may have written to it and to an older partition, and be committed in that one. */
	if (facts->has_new_partition)
		return false;
	/* An application would read again the input of transactions whose outputs the point has. */
	return !facts->has_older_offsets;
}

struct point_quality judge_point(const struct round_facts *facts)
{
	bool is_complete = !facts->has_older_partition && !facts->has_older_offsets && !facts->has_offsets_ahead;
	bool is_consistent = has_consistent_cut(facts);

	return (struct point_quality){
		.is_complete = is_complete,
		.is_exact = is_consistent && is_complete,
		.is_partly_exact = is_consistent && !is_complete,
	};
}
