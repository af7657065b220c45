/*
 * history.h - whether two replicas have the same history (docs/internals/restore.md).
 *
 * A cluster that is put back to a copy gives out its leader epochs a second time, so equal epochs prove nothing. The
 * leader of a replicated partition therefore draws a random *id* for its epoch, and every replica stores the id with
 * the epoch's first batch. One leader wrote all batches of an id, each after the ones before it. So two logs that have
 * the same id at an offset are equal up to there.
 *
 * An epoch has no id if an earlier release or a sole replica led it, or if a power loss came before the next
 * checkpoint. The replicas then compare their last common batches. One would be too few, since a producer may send
 * the same batch to both histories.
 */
#ifndef PART_HISTORY_H
#define PART_HISTORY_H

#include "log/log.h"
#include "part/part.h"

#define PART_DIGEST_BATCHES 16U

/* Instead of a digest, which is not negative. */
#define PART_DIGEST_UNREAD INT64_C(-1)
#define PART_DIGEST_NONE INT64_C(-2)	/* the last batch is not on this disk, or compaction has rewritten it */

struct part_history {			/* what a replica knows of the batches before some offset */
	uint32_t epoch_id;		/* 0: not known */
	int64_t digest;
};

enum part_kinship {			/* sent in Fetch responses */
	PART_SAME_HISTORY,		/* also if neither ids nor batches can be compared */
	PART_OTHER_HISTORY,
	PART_NEEDS_DIGEST,		/* the ids do not decide, and a digest is PART_DIGEST_UNREAD */
};

enum part_kinship part_compare_histories(struct part_history a, struct part_history b);
/* How many batches it covers. */
uint32_t part_digest_batches(int64_t digest);

/* All of these work without the lock. E_NOENT: the replica is not ONLINE. */

/* Fetcher: the leader of that epoch has found no divergence. */
void part_note_compared(struct part_table *t, uint32_t slot, int32_t leader_epoch);
/* Whether it follows, and has records of `epoch` or before that no later leader has compared with its own. */
bool part_is_uncompared(struct part_table *t, uint32_t slot, int32_t epoch);
/* *ret is 0 if the log lacks the epoch, or its id. */
int part_epoch_id(struct part_table *t, uint32_t slot, int32_t epoch, uint32_t *ret) MUST_CHECK;
/* The newest `max` of the epochs after `epoch` that have an id and begin below `end`, ascending. */
int part_later_epoch_ids(struct part_table *t, uint32_t slot, int32_t epoch, int64_t end, struct log_epoch *ret,
			 uint32_t max, uint32_t *ret_n) MUST_CHECK;
/*
 * The digest of the last batches before `end`: of their offsets, lengths, epochs and checksums. Errors as part_read().
 * Only after E_AGAIN is there a range to release, which the caller has to warm first.
 */
int part_read_digest(struct part_table *t, uint32_t slot, const struct part_view *view, int64_t end,
		     uint32_t batches_max, int64_t *ret, struct part_range *ret_cold) MUST_CHECK;

#endif
