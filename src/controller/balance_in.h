/* balance_in.h - what balance.c, which weighs a cluster and reports, shares with the search in balance_search.c. */
#ifndef CONTROLLER_BALANCE_IN_H
#define CONTROLLER_BALANCE_IN_H

#include "controller/balance.h"

/* Loads and weights are in shares. */
#define BALANCE_TRIGGER 1.12
#define BALANCE_AIM 1.05
#define BALANCE_GAIN_MIN 0.02		/* a plan that relieves no skewed broker by this much is dropped */

struct balance_host {			/* a broker, as the plan leaves it so far */
	double load[BALANCE_MEASURES];
	double used_bytes, total_bytes;	/* of its volume; 0: not known */
	double added_bytes, removed_bytes;
	uint32_t replicas;
	uint32_t zone;			/* the first host of the same rack */
	bool is_alive;
};

struct balance_item {			/* a partition that can move */
	float weight[BALANCE_MEASURES];
	uint32_t partition;		/* in the survey */
	uint64_t bytes;
	uint16_t hosts[META_REPLICAS_MAX];	/* the leader first */
	uint16_t hosts_n;
	uint16_t relieved;		/* the host and the measure that it moved for; BALANCE_MEASURES: the disk */
	uint8_t measure;
	bool has_moved, was_copied;
};

enum balance_phase {
	PHASE_SORT,
	PHASE_SHED,
	PHASE_LEADERS,
	PHASE_LEADER_PAIRS,
	PHASE_COPIES,
	PHASE_COPY_PAIRS,
	PHASE_END,
};

struct balance {
	const struct survey *survey;
	struct balance_load *loads;
	struct balance_host *hosts;	/* in the order of the survey's brokers; then again, as they were at first */
	struct balance_item *items;
	uint32_t hosts_n, items_n;
	double share[BALANCE_MEASURES];	/* in the measure's unit; 0: there is too little to balance */
	enum balance_scope scope;
	unsigned ignored;
	struct balance_move *moves;	/* NULL until the plan is made */
	uint32_t moves_n;
	/* balance_search.c */
	enum balance_phase phase;
	uint32_t cursor, sweeps;	/* within the phase */
	bool has_moved, has_shed;	/* in this sweep; at all */
	bool leads;			/* leaderships may move */
	unsigned copied;		/* the measures for which replicas may move */
	uint64_t work;			/* moves that were considered */
	struct balance_heaviest *heaviest;	/* for each host */
};

/* What the search lowers is the sum of this for all loads. */
static inline double balance_penalty(double load)
{
	return load > BALANCE_AIM ? (load - BALANCE_AIM) * (load - BALANCE_AIM) : 0;
}

/* False: the items are where they should be. */
bool balance_search_step(struct balance *b);

#endif
