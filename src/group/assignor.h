/*
 * assignor.h - the server-side assignors of consumer groups (KIP-848): which member should own which partition.
 *
 * Members are numbers from 0, in an order that does not change when a static member restarts.
 */
#ifndef GROUP_ASSIGNOR_H
#define GROUP_ASSIGNOR_H

#include <stdint.h>

#define ASSIGNOR_NOBODY (-1)

struct assignor_topic {
	const int32_t *subscribers;	/* ascending; at least one */
	int32_t subscribers_n;
	int32_t *owners;		/* by partition. In: the previous one or ASSIGNOR_NOBODY. Out: a subscriber. */
	int32_t partitions;
};

/* Evens out the number of partitions over all topics, and moves as few as it can. With equal subscriptions the
 * members differ by at most one; otherwise no partition could go to a subscriber that has two fewer. */
void assignor_uniform(struct assignor_topic *topics, int32_t topics_n, int32_t members);
/* Gives each subscriber a contiguous range of each topic, so that topics of equal size are co-partitioned. */
void assignor_range(struct assignor_topic *topics, int32_t topics_n);

#endif
