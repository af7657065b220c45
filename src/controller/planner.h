/*
 * planner.h - where replicas should be: off the brokers that are drained, spread over racks, and balanced by number,
 * size and leadership, with few moves.
 *
 * Pure, and independent of struct meta, so that a client of the cluster can plan from Metadata and DescribeLogDirs.
 */
#ifndef CONTROLLER_PLANNER_H
#define CONTROLLER_PLANNER_H

#include "meta/state.h"

enum planner_use {
	PLANNER_AVAILABLE,
	PLANNER_DOWN,			/* it keeps its replicas and gets no more */
	PLANNER_DRAINED,		/* it loses all its replicas */
};

struct planner_broker {
	int32_t id;
	struct str rack;		/* null: none */
	enum planner_use use;
};

struct planner_partition {
	int32_t topic;			/* any number; the partitions of a topic are adjacent */
	uint64_t bytes;			/* of one replica */
	struct meta_ids replicas;
	struct meta_ids target;		/* out */
};

/*
 * Sets each partition's target. balance false: only replicas of drained brokers move, and only their partitions may
 * get another preferred leader. E_LIMIT: partition *ret_stuck has more replicas than there are brokers left for it; the
 * targets are then of no use.
 */
int planner_plan(const struct planner_broker *brokers, uint32_t brokers_n, struct planner_partition *partitions,
		 uint32_t partitions_n, bool balance, uint32_t *ret_stuck) MUST_CHECK;

#endif
