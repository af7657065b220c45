/* object.h - stores batches of one local segment as an object: reads them once, for their CRCs and for the footer. */
#ifndef BROKER_TIER_OBJECT_H
#define BROKER_TIER_OBJECT_H

#include "broker/tier/job.h"
#include "tier/builder.h"

#define TIER_PIECE_BYTES (128U << 10)	/* stays in the processor's cache between the copy and the checksums */

struct tier_object_job {
	struct tier_job job;
	int64_t start, end;		/* it ends earlier where the local segment does */
	uint32_t max_bytes;		/* as for part_read() */
	bool is_hole;			/* one batch without records, in place of those offsets */
	struct tier_entry previous;	/* the segment that ends at the start; zero: there is none */
	struct tier_entry entry;	/* the result. Its end is the start if there was no batch, and no object. */
	int32_t last_epoch;
	bool has_gaps;
	uint32_t found_nothing;		/* for the caller */
	/* The rest is private. */
	tier_step *stored;
	struct tier_builder *builder;
	uint64_t scanned;
	uint32_t crc;			/* of the object, so far */
	uint32_t warm_attempts;
	uint8_t piece[TIER_PIECE_BYTES];
};

/* job.other may hold the previous footer, whose epochs and producers the new one then continues. */
void tier_put_object(struct tier_object_job *o, tier_step *next);
/* For the type's release(). */
void tier_object_job_release(struct tier_job *job);

#endif
