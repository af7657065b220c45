/*
 * check.c - a leader's first look at the store: it must have no object that is newer than the catalog. Until then
 * nothing is uploaded, expired or swept (TIER-5).
 *
 * A segment of the node's own sequence is usually that of an upload which was not committed. But it may be one that a
 * restored quorum has forgotten, so a rebuild decides about it too.
 */
#include "broker/tier/partition.h"

struct check {
	struct tier_job job;
	struct tier_listing listing;
	bool is_ahead;			/* it has an object of a later sequence */
	bool has_segment;		/* of the node's own sequence */
};

static void decide(struct tier_job *job)
{
	const struct check *c = (struct check *)job;
	struct tier_findings *store = &tier_partition_of(job)->store;
	bool has_gap = tier_has_gap(&job->conf, &job->node, &job->view);

	store->has_unknown_objects = !job->conf.tiered && (c->is_ahead || (c->has_segment && has_gap));
	if (store->has_unknown_objects) {
		tier_job_fail(job, E_FOREIGN, "the tiered storage bucket contains objects that the quorum does not "
					      "know, and they are kept",
			      "The quorum was restored to a time at which the topic was not tiered.");
		return;
	}
	store->wants_rebuild |= c->is_ahead || c->has_segment;
	store->checked = !store->wants_rebuild;
	tier_job_done(job);
}

static void read_page(struct tier_job *job)
{
	struct check *c = (struct check *)job;

	for (uint32_t i = 0; i < c->listing.n; i++) {
		c->is_ahead |= c->listing.v[i].key.name.version > job->node.sequence;
		c->has_segment |= c->listing.v[i].key.kind == TIER_SEGMENT;
	}
	if (c->listing.has_more && !c->is_ahead)
		tier_job_list(job, &c->listing, read_page);
	else
		decide(job);
}

static void list_newer_objects(struct tier_job *job)
{
	struct check *c = (struct check *)job;
	struct tier_key first = tier_job_key(job, TIER_MANIFEST, (struct tier_name){ .version = job->node.sequence });

	tier_key_format(&job->t->cluster_id, &first, c->listing.after);
	tier_job_list(job, &c->listing, read_page);
}

static void begin(struct tier_job *job)
{
	tier_job_as_owner(job, list_newer_objects);
}

static const struct tier_job_type check_job = {
	.failure = "the tiered storage bucket could not be compared with the catalog: uploads wait",
	.lane = TIER_LANE_UPKEEP,
	.errors = COUNT_TIER_COPY_ERRORS,
	.bytes = sizeof(struct check),
	.begin = begin,
};

/* It waits until another job would need it. */
bool tier_start_check(const struct tier_look *l)
{
	if (!tier_uploadable_tail(l) && !tier_sweep_is_due(l) && !meta_tier_has_segments(&l->node) &&
	    !tier_look_has_gap(l))
		return false;
	return tier_look_start_job(l, &l->p->work, &check_job);
}
