/* examine.h - finds out whether the store can serve a segment, and whether its records are those of the local log. */
#ifndef BROKER_TIER_STEPS_EXAMINE_H
#define BROKER_TIER_STEPS_EXAMINE_H

#include "broker/tier/job.h"

enum tier_finding {
	TIER_READABLE,			/* and it could not be compared */
	TIER_SAME,			/* as the local log */
	TIER_DIFFERENT,
	TIER_UNREADABLE,		/* missing, damaged or archived */
};

struct tier_examination {
	struct tier_entry entry;
	int64_t local_end;		/* it is compared with the local log if it ends at or before this */
	int64_t suspect_offset;		/* if it holds this, that run is downloaded too */
	/* The result: */
	enum tier_finding finding;
	int32_t last_epoch;		/* by the footer; -1: not known */
};

void tier_job_examine(struct tier_job *job, struct tier_examination *x, tier_step *next);

#endif
