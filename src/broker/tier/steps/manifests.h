/* manifests.h - a job's manifests and footers. What their loads show of the store goes to the replica's findings. */
#ifndef BROKER_TIER_STEPS_MANIFESTS_H
#define BROKER_TIER_STEPS_MANIFESTS_H

#include "broker/tier/job.h"

struct tier_manifests {			/* the way from the node to a segment */
	struct tier_load current;	/* the node's manifest */
	struct tier_load older;		/* the one that lists the segment; it has nothing if the current one does */
	const struct tier_entry *segment;	/* in one of the two */
};

void tier_manifests_release(struct tier_manifests *m);

/* Without its times. */
struct tier_entry tier_last_segment(const struct meta_tier *node);
/* By which the retention of a segment, or of an older manifest's segments, goes. */
int64_t tier_entry_timestamp(const struct tier_entry *entry);

/* Fails with E_NOENT unless the node's manifest exists. */
void tier_job_probe_manifest(struct tier_job *job, tier_step *next);
/* From the store, even if the loader has it. It replaces what *ret had. */
void tier_job_download_manifest(struct tier_job *job, struct tier_manifest *ret, struct tier_name name, uint32_t bytes,
				tier_step *next);
void tier_job_load_manifest(struct tier_job *job, struct tier_load *load, struct tier_name name, uint32_t bytes,
			    tier_step *next);
/* The node's manifest. One that was only borrowed ends the job, and leads to a rebuild. */
void tier_job_load_own_manifest(struct tier_job *job, struct tier_load *load, tier_step *next);
/* True: it is such a one, and the job has ended. */
bool tier_job_rejects_manifest(struct tier_job *job, const struct tier_manifest *m);
/* Goes on from m->current. */
void tier_job_find_segment(struct tier_job *job, struct tier_manifests *m, int64_t offset, tier_step *next);
void tier_job_load_footer(struct tier_job *job, struct tier_load *load, const struct tier_entry *segment,
			  tier_step *next);
/* The same for the newest segment. If that footer is lost for good, the step runs without one. */
void tier_job_load_last_footer(struct tier_job *job, struct tier_load *load, const struct tier_entry *last,
			       tier_step *next);

/* Stores it under a new name, with the topic's settings. */
void tier_job_put_manifest(struct tier_job *job, struct tier_manifest *m, tier_step *next);
/* Makes job->proposal name this stored manifest. first: its oldest segment; NULL: not known. */
void tier_job_propose_manifest(struct tier_job *job, const struct tier_manifest *m, const struct tier_entry *first);

#endif
