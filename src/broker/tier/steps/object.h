/* object.h - stores batches of one local segment as an object: reads them once, for their CRCs and for the footer. */
#ifndef BROKER_TIER_STEPS_OBJECT_H
#define BROKER_TIER_STEPS_OBJECT_H

#include "broker/tier/job.h"

struct tier_object_job {
	struct tier_job job;
	int64_t start, end;		/* it ends earlier where the local segment does */
	uint32_t max_bytes;		/* as for part_read() */
	bool is_hole;			/* one batch without records, in place of those offsets */
	struct tier_entry previous;	/* the segment that ends at the start; zero: there is none */
	uint64_t bytes_per_s;		/* the limit when the job began; 0: none */
	uint64_t charged_bytes;		/* it has counted so many already */
	/* The result: */
	struct tier_entry entry;	/* its end is the start if there was no batch, and no object */
	int32_t last_epoch;
	bool has_gaps;
};

/* Before the job begins: the limit counts these bytes now, so that the uploads together keep to it. */
void tier_charge_object(struct tier_object_job *o, uint64_t bytes, uint64_t now_us);
/* previous_footer may be NULL, and is released. The new footer continues its epochs and producers. */
void tier_put_object(struct tier_object_job *o, struct tier_load *previous_footer, tier_step *next);

#endif
