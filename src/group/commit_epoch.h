/*
 * commit_epoch.h - what a commit's leader epoch says about its offset (docs/internals/leader-epochs.md).
 *
 * Most clients commit by topic name, and repeat a commit that fails because the topic is missing. If the topic is
 * deleted and created again meanwhile, a position in the deleted topic arrives as a commit for the new one, and the
 * group would skip that many records. The new topic's leader epochs begin above the deleted topic's, so the commit's
 * epoch tells which topic the consumer has read.
 *
 * Epoch 0 is the exception. It is the epoch of most topics, but some clients also send it when they know no epoch, such
 * as Sarama before 1.42.1. Taken at its word, it would keep their groups at the start of the topic forever.
 */
#ifndef GROUP_COMMIT_EPOCH_H
#define GROUP_COMMIT_EPOCH_H

#include <stdbool.h>
#include <stdint.h>

struct commit_position {
	int64_t offset;
	int32_t leader_epoch;		/* negative: none */
};

struct commit_facts {
	int32_t first_epoch;		/* of the topic's present history */
	bool began_empty;		/* it was created at first_epoch, so no record of it has a lower one */
	bool means_epoch_zero;		/* the client's library sends 0 only for records of that epoch */
	bool was_refused;		/* this very commit, while the topic was missing */
};

/* The position to store for the one that a client has sent. */
struct commit_position commit_epoch_correct(struct commit_position sent, struct commit_facts facts);

#endif
