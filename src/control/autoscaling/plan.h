/*
 * plan.h - the size to which a cluster's volumes grow. A pure decision.
 *
 *   GROW-1  They grow only if a broker has reached the target, or they are below the minimum. They never shrink.
 *   GROW-2  A step is the larger of 10 GiB and 10 %. It is larger if the broker would still be at the target, or would
 *           fill its volume within GROWTH_HORIZON_S at its present rate. So data that stays the same causes one step.
 *   GROW-3  No step goes beyond the maximum, or beyond what the file system can give to every broker.
 */
#ifndef CONTROL_AUTOSCALING_PLAN_H
#define CONTROL_AUTOSCALING_PLAN_H

#include <stddef.h>
#include <stdint.h>

#define GROWTH_HORIZON_S 600
#define GROWTH_NO_LIMIT INT64_MAX

struct volume_reading {
	int broker;
	uint64_t used_bytes;
	uint64_t bytes_per_s;		/* by which that has grown lately */
};

struct growth_input {
	int64_t size_gib, min_gib, max_gib;
	int64_t room_gib;		/* the largest size that the file system allows, or GROWTH_NO_LIMIT */
	double target_percent;		/* 0: there is no policy */
	const struct volume_reading *readings;
	size_t readings_n;
};

enum growth_obstacle { GROWTH_UNHINDERED,
		       GROWTH_AT_MAXIMUM,
		       GROWTH_NO_ROOM };

struct growth_plan {
	int64_t size_gib;		/* the present one if nothing is to be done */
	enum growth_obstacle obstacle;	/* why they stay as they are although they should grow */
	const struct volume_reading *fullest;	/* if it has reached the target, else NULL */
};

struct growth_plan growth_plan(const struct growth_input *in);

#endif
