/*
 * confirm.c - makes sure that this broker's store has the manifest that the catalog names, before a consumer needs it.
 * Once in a leader epoch is enough: each manifest is made from the one before, in its store.
 */
#include "broker/tier/partition.h"
#include "broker/tier/steps/manifests.h"

static void on_response(struct tier_job *job)
{
	struct tier_findings *store = &tier_partition_of(job)->store;

	store->misses = job->err == OK ? 0 : store->misses + 1;
	store->confirmed = job->err == OK;
	if (job->err != E_NOENT)
		tier_job_end(job, job->err);
	else if (store->misses < TIER_LOST_AFTER)	/* a manifest also goes when the next one is committed */
		tier_job_end(job, E_AGAIN);
	else
		tier_job_fail(job, E_NOENT, "this broker's bucket lacks the manifest that the quorum names",
			      "All brokers need the same bucket, or shared directory, and rsm.config.key.prefix.");
}

static void begin(struct tier_job *job)
{
	job->tolerated = TIER_ANY_ERROR;
	tier_job_probe_manifest(job, on_response);
}

static const struct tier_job_type confirm_job = {
	.failure = "a tiered partition was not found in the bucket: its segments stay on disk",
	.lane = TIER_LANE_VERIFY,
	.errors = COUNT_TIER_FETCH_ERRORS,
	.bytes = sizeof(struct tier_job),
	.begin = begin,
};

void tier_confirm_store(const struct tier_look *l)
{
	struct tier_partition *p = l->p;

	if (!meta_tier_has_segments(&l->node)) {	/* a tier that has been empty may go on in another store */
		p->store.confirmed = false;
		p->store.misses = 0;
	} else if (!p->store.confirmed && tier_runner_is_ready(&p->reader, l->now_us)) {
		(void)tier_look_start_job(l, &p->reader, &confirm_job);
	}
}
