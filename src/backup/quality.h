/*
 * quality.h - what a restore point may claim, from what its round has seen (docs/internals/backup.md).
 *
 * These are the only places that decide it. The brokers and the manager just collect the facts.
 */
#ifndef BACKUP_QUALITY_H
#define BACKUP_QUALITY_H

#include <stdbool.h>
#include <stdint.h>

#define BACKUP_HOLD_BACK_MS 10000	/* time for an election, and for another round */

struct broker_facts {			/* of one broker in one round */
	bool has_restarted;		/* its tier process, after the round had begun */
	bool has_broken_barrier;	/* a commit has gone on before all brokers had cut their partitions */
	bool has_moved_start;		/* a partition's start has risen between the note and the cut */
	bool has_moved_cut;		/* a partition was stored as it was later than its cut */
};

struct round_facts {
	bool has_silent_broker;		/* one was left out before it had cut its partitions */
	bool has_lost_entries;		/* those of a broker could not be read */
	bool has_inexact_broker;	/* by broker_is_exact() */
	bool has_open_commit;		/* one from before the barrier lacked markers at the cut */
	bool has_new_coordinator;	/* __transaction_state was created during the round */
	bool has_unreported_coordinator;	/* a partition of it had no leader, or got another one */
	bool has_new_partition;	/* it was created during the round, so the point has none of its records */
	bool has_older_partition;	/* its entry is that of an earlier round */
	bool has_older_offsets;		/* the same for a partition of __consumer_offsets */
	bool has_offsets_ahead;		/* they are not held back, although round_may_skip_records() */
};

struct point_quality {
	bool is_complete;		/* nothing is older than the round */
	bool is_exact;			/* and every transaction is whole or absent, with its offsets */
	bool is_partly_exact;		/* that holds only for the partitions that are not older */
};

bool broker_is_exact(const struct broker_facts *facts);
/* BACKUP-10: whether the round's offsets may be ahead of outputs that the point lacks. */
bool round_may_skip_records(const struct round_facts *facts);
/* Whether the point then keeps the previous one's offsets. held_ms: for how long that has been so. */
bool round_holds_offsets_back(const struct round_facts *facts, int64_t held_ms);
struct point_quality judge_point(const struct round_facts *facts);

#endif
