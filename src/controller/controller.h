/*
 * controller.h - what the cluster's metadata should become, given which brokers are alive.
 *
 * Pure and level-triggered: controller_plan() compares the whole cache with its rules and produces one conditional
 * batch. The quorum leader calls it after each change, until the batch is empty. A new leader needs no other state.
 * A topic that needed nothing is skipped until it or a broker changes.
 *
 * A broker's record (/brokers/<id>/state) goes through these states:
 *
 *   accepted --registration ends, or names other storage--> fenced --its partitions are adjusted--> accepted
 *
 *   FENCE-1  a broker joins an ISR only in a batch that checks the version of its accepted record;
 *   FENCE-2  a broker that may have lost records is accepted only after it was fenced, and only with or after the
 *            change of every partition that counted on those records.
 */
#ifndef CONTROLLER_CONTROLLER_H
#define CONTROLLER_CONTROLLER_H

#include "meta/admin/admin.h"

/* Disks that fill together report it within this time. A leader that gave way sooner could leave a follower that cannot
 * copy its last records, and the next leader could then not advance its high watermark. */
#define CONTROLLER_FULL_DELAY_MS 1500
#define CONTROLLER_BATCH_PARTITIONS 10000	/* a larger failover takes several batches */

enum controller_event_kind {
	CONTROLLER_FENCED,
	CONTROLLER_ACCEPTED,
	CONTROLLER_ACCEPTED_UNCLEAN,	/* after a restart that may have lost records that were not durable */
	CONTROLLER_ACCEPTED_REPLACED,	/* with another log directory, or an older copy of its own */
};

struct controller_event {
	enum controller_event_kind kind;
	int32_t broker;
};

struct controller_plan {		/* what a batch does, for the log */
	struct controller_event *events;	/* in the arena */
	uint32_t events_n;
	uint32_t changed, elected, leaderless;	/* partitions */
	bool opens_restore;		/* see restore.h */
	uint64_t again_ms;		/* when to plan again although nothing has changed; 0: never */
};

/* x needs only `arena`; m is its cache, in which alive_since_ms is kept. now_ms: monotonic, not 0. */
void controller_plan(struct control *x, struct meta *m, uint64_t now_ms, struct controller_plan *ret);

#endif
