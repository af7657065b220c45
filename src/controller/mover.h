/*
 * mover.h - carries out a plan of balance.h a few moves at a time, as conditional batches for the cluster's quorum.
 *
 * Pure. A batch checks the version of each partition that it changes, so it never replaces what an operator has begun
 * meanwhile. Leaderships go first, by handover. Replicas are copied in waves, which meta/balancing.h records and
 * throttles. That record is all that a wave needs, so whoever finds it can look after the wave.
 */
#ifndef CONTROLLER_MOVER_H
#define CONTROLLER_MOVER_H

#include "controller/balance.h"

#define MOVER_LEADERSHIPS_MAX 100	/* in one batch */
#define MOVER_COPIES_MAX 10		/* partitions in one wave */
#define MOVER_BROKER_COPIES_MAX 2	/* that one broker receives in it */
#define MOVER_RATE (32u << 20)		/* bytes a second for each broker, beyond twice what the partitions get */
#define MOVER_TEXT_MAX 128

struct mover_op {			/* as struct meta_op */
	int kind;
	struct str path;
	struct bytes value;
	int32_t version;
};

struct mover_batch {
	struct mover_op *ops;		/* in the caller's arena */
	uint32_t ops_n;
	uint32_t cancelled;		/* moves */
};

struct mover_move {
	struct str topic;
	int32_t index, leader;
	struct meta_ids from, target;
	uint64_t bytes;
	bool copies;
	struct balance_reason reason;
	enum {
		MOVE_PENDING,
		MOVE_OFFERED,
		MOVE_OVER,
	} state; /* offered: it is in the last batch */
};

struct mover {				/* begins zeroed */
	struct mover_move *moves;
	uint32_t moves_n;
	uint32_t left;			/* that are not over */
	bool sheds;			/* the plan relieves a filling disk */
	struct arena names;
};

enum mover_readiness {
	MOVER_READY,
	MOVER_SHEDS_ONLY,		/* nothing is wrong but a full disk */
	MOVER_CATCHING_UP,		/* replicas are behind; what was measured still holds */
	MOVER_DISTURBED,
};

enum mover_order {			/* for a wave */
	MOVER_GO_ON,
	MOVER_ONLY_SHED,		/* the copies that relieve no filling disk are cancelled */
	MOVER_STOP,
};

/* Whether moves may begin. If not, `why` gets a clause. */
enum mover_readiness mover_check_cluster(const struct meta *m, char why[MOVER_TEXT_MAX]);

void mover_start(struct mover *mover, const struct balance_move *moves, uint32_t n);
void mover_release(struct mover *mover);
/*
 * The next moves; no wave may be recorded. A move whose partition has changed since the plan is left out for good.
 * s: the latest survey, for the rates.
 */
struct mover_batch mover_offer(struct mover *mover, const struct meta *m, const struct survey *s, struct arena *arena);
/* After the batch: its moves are over, or are offered again. */
void mover_settle(struct mover *mover, bool was_committed);

/* The reassignments of the recorded wave that are under way. */
uint32_t mover_count_copies(const struct meta *m);
/* A number that stays the same from survey to survey if none of them gets on. */
uint64_t mover_measure_progress(const struct meta *m, const struct survey *s);
/*
 * For a recorded wave: cancels the moves to brokers that cannot take them or are 90 % full, and those that the order
 * names; raises the throttle if the partitions have become busier; removes the record at the end. A move that cannot
 * be cancelled safely goes on.
 */
struct mover_batch mover_tend(const struct meta *m, const struct survey *s, enum mover_order order,
			      struct arena *arena);

#endif
