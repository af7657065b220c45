/*
 * balance.h - plans the moves that even out the brokers' load, and that take replicas off disks that are filling.
 *
 * Pure. All of a partition's client traffic counts for its leader, also what followers serve, so that no move changes
 * what a partition weighs. A broker's share of a measure is the mean, where no partition counts for more than a share.
 *
 *   BALANCE-1  Nothing moves unless a broker is more than 12 % above its share, or its disk is 80 % full. A plan aims
 *              at 5 % and 70 %.
 *   BALANCE-2  Replicas are copied only for what leaderships cannot even out.
 *   BALANCE-3  No move puts more of a partition's replicas into one zone, or fills a disk beyond 75 % (78 % if it
 *              relieves a fuller one).
 *   BALANCE-4  Each move lowers the higher of the two brokers' loads by a part of what it carries. So a plan for the
 *              result of a plan is empty, also with some noise, and a partition that is too hot for any broker stays.
 *              A plan that makes one measure worse must gain a quarter more in the others.
 *              Only disks that cannot hold their old and their new replicas together need several plans.
 *   BALANCE-5  A plan for the lasting load copies a replica only if that takes more traffic off the busier broker in
 *              30 days than the replica has bytes, or half as many bytes off its disk.
 *   BALANCE-6  A partition that is excluded counts, and does not move.
 */
#ifndef CONTROLLER_BALANCE_H
#define CONTROLLER_BALANCE_H

#include "controller/survey.h"

#define BALANCE_REASON_MAX 128
#define BALANCE_FILLING 0.80

enum balance_measure {
	BALANCE_CLIENTS,		/* bytes a second that are produced to and consumed from what it leads */
	BALANCE_WRITES,			/* bytes a second that are written to all its replicas */
	BALANCE_BYTES,			/* of its replicas */
	BALANCE_MEASURES,
};

#define BALANCE_ALL_MEASURES ((1u << BALANCE_MEASURES) - 1)

enum balance_scope {			/* in each, leaderships move and filling disks are relieved */
	BALANCE_ALL_COPIES,		/* somebody has asked for an even load now */
	BALANCE_NO_COPIES,		/* the load may pass */
	BALANCE_PAYING_COPIES,		/* BALANCE-5. The survey has mean rates, and logs weigh their mean_bytes. */
};

struct balance_load {			/* of one broker */
	uint64_t before[BALANCE_MEASURES], after[BALANCE_MEASURES];	/* the second once the plan is made */
	unsigned skewed;		/* a bit for each measure in which BALANCE-1 applies to it */
	bool is_filling;
};

struct balance_reason {
	enum { BALANCE_FOR_LOAD, BALANCE_FOR_DISK, BALANCE_FOR_ROOM } kind;
	enum balance_measure measure;
	int32_t broker;
	uint64_t value, share;		/* for a disk: its used and its total bytes */
};

struct balance_move {
	const struct survey_partition *partition;
	struct meta_ids target;		/* the first is to lead */
	uint64_t bytes;			/* to be copied */
	bool copies;			/* false: only the leader changes */
	struct balance_reason reason;
};

struct balance;

/* The used part of its volume; 0: not known. */
double balance_disk_use(const struct survey_broker *broker);
/* Weighs the brokers. The survey must outlive the result. ignored: a mask of measures whose skew moves nothing. */
struct balance *balance_new(const struct survey *s, enum balance_scope scope, unsigned ignored);
void balance_free(struct balance *b);
/* In the order of the survey's brokers. */
const struct balance_load *balance_loads(const struct balance *b);
/* Plans for some milliseconds. False: the plan is made. */
bool balance_step(struct balance *b);
/* In the order of the survey's partitions. */
const struct balance_move *balance_moves(const struct balance *b, uint32_t *ret_n);
/* A clause; returns ret. */
const char *balance_explain(const struct balance_reason *reason, char ret[BALANCE_REASON_MAX]);
/* "client traffic" */
const char *balance_measure_name(enum balance_measure measure);

#endif
