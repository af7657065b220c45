/*
 * check.c - a leader's first look at the store: it must have no object that is newer than the catalog. If it has, the
 * quorum was restored from a copy, and the node is rebuilt from the newest manifest. Until then nothing is uploaded,
 * expired or swept (TIER-5).
 *
 * A manifest of the node's own sequence is usually that of an upload which was not committed. It is taken only if the
 * node cannot be right without it.
 */
#include "base/mem.h"
#include "broker/tier/job.h"
#include "broker/tier/retention.h"

struct check {
	struct tier_job job;
	uint64_t next_sequence;		/* above that of every object */
	struct tier_name *candidates;	/* the manifests of the highest sequence */
	uint32_t candidates_n;
	uint64_t segments_end;		/* above the sequence of every segment; 0: none was listed */
};

static bool is_catalog_behind(const struct check *c)
{
	return c->next_sequence > c->job.node.sequence + 1;
}

static bool has_gap(const struct tier_job *job)
{
	return tier_has_gap(&job->conf, &job->node, &job->view);
}

static void pass(struct tier_job *job)
{
	job->replica->checked = true;
	tier_job_done(job);
}

static void report_rebuild(struct tier_job *job)
{
	tier_job_log(job, 2, "the store was ahead of the quorum: the partition's tier was rebuilt from it", " end=",
		     job->proposal.end, NULL);
	job->replica->sweep_us = 0;
	job->replica->manifest.failures = 0;	/* of the old node's manifest, which needs no repair */
	pass(job);
}

/* A sweep would delete the only copy. */
static void fail_without_manifest(struct tier_job *job)
{
	tier_job_fail(job, E_NOENT, "the store has newer segments than the quorum, and no manifest of them",
		      "Restore the newest manifest and its last segment, or delete the records that are not on disk.");
}

/* Whether segments of this sequence or a later one may have records from `end` on, which the leader has removed. */
static bool may_have_only_copy(const struct tier_job *job, uint64_t sequence, int64_t end)
{
	return ((const struct check *)job)->segments_end > sequence && has_gap(job) &&
	       job->view.local_log_start > end && job->view.local_log_start > meta_tier_highest_end(&job->node);
}

static void decide_if_committed(struct tier_job *job)
{
	if (job->err == E_NOENT)
		fail_without_manifest(job);
	else if (job->err == OK || tier_is_bad_object(job->err))
		pass(job);
	else
		tier_job_end(job, job->err);
}

/* An upload of the node's own sequence was committed if it has deleted the node's manifest. */
static void pass_unless_committed(struct tier_job *job)
{
	if (job->node.start < job->node.end && may_have_only_copy(job, job->node.sequence, job->node.end)) {
		job->tolerated = TIER_ANY_ERROR;
		tier_job_probe_manifest(job, decide_if_committed);
	} else {
		pass(job);
	}
}

static void keep_node(struct tier_job *job)
{
	const struct check *c = (struct check *)job;

	job->proposal.sequence = c->next_sequence;
	if (!is_catalog_behind(c))
		pass_unless_committed(job);
	else if (c->segments_end > 0 && has_gap(job))
		fail_without_manifest(job);
	else
		tier_job_commit(job, report_rebuild);
}

static void adopt_manifest(struct tier_job *job)
{
	const struct check *c = (struct check *)job;
	const struct tier_manifest *m = &job->manifest;
	const struct tier_footer *f = job->other.footer;
	int32_t last_epoch = f->epochs_n > 0 ? f->epochs[f->epochs_n - 1].epoch : -1;
	struct part_epoch_end own = { last_epoch, job->view.end };

	if (last_epoch >= 0 && job->view.local_log_start < f->end &&
	    part_epoch_end(job->t->env->table, job->replica->slot, last_epoch, &own) != OK) {
		tier_job_end(job, E_AGAIN);
	} else if (may_have_only_copy(job, m->name.version + 1, m->end)) {	/* it was not the newest manifest */
		fail_without_manifest(job);
	} else if (own.epoch == last_epoch && own.end_offset >= f->end) {
		job->proposal.sequence = c->next_sequence;
		job->proposal.last_epoch = last_epoch;
		tier_job_propose_manifest(job, m, m->older_n == 0 ? m->segments : NULL);
		tier_job_commit(job, report_rebuild);
	} else if (!is_catalog_behind(c)) {
		pass(job);
	} else {
		tier_job_fail(job, E_FOREIGN, "the store has newer records than the quorum and the leader know",
			      "Another copy of this cluster may use the same store. To give those records up, "
			      "remove the partition's objects, and turn remote.storage.enable off and on.");
	}
}

static void load_best_footer(struct tier_job *job);

static void decide_by_best_footer(struct tier_job *job)
{
	if (tier_job_repeats_load(job, load_best_footer))
		return;
	if (job->err == OK)
		adopt_manifest(job);
	else
		keep_node(job);
}

static void load_best_footer(struct tier_job *job)
{
	job->tolerated = TIER_ANY_ERROR;
	tier_job_load_footer(job, &job->manifest.segments[job->manifest.segments_n - 1], decide_by_best_footer);
}

static void load_candidates(struct tier_job *job);

/* Keeps the candidate that reaches furthest in job->manifest. */
static void compare_candidate(struct tier_job *job)
{
	const struct tier_manifest *loaded = job->other.manifest;

	if (tier_job_repeats_load(job, load_candidates))
		return;
	if (loaded && loaded->segments_n > 0 && loaded->end > job->manifest.end) {
		tier_manifest_release(&job->manifest);
		tier_manifest_copy(&job->manifest, loaded);
	}
	((struct check *)job)->candidates_n--;
	load_candidates(job);
}

static void load_candidates(struct tier_job *job)
{
	const struct check *c = (struct check *)job;
	const struct tier_manifest *best = &job->manifest;

	if (c->candidates_n > 0) {
		job->tolerated = TIER_ANY_ERROR;
		tier_job_load_manifest(job, &job->other, c->candidates[c->candidates_n - 1], 0, compare_candidate);
	} else if (best->end > job->view.log_start && best->end > job->node.start && best->end >= job->node.end) {
		load_best_footer(job);
	} else {
		keep_node(job);
	}
}

static void decide_by_own_manifest(struct tier_job *job)
{
	if (job->err == E_NOENT)
		load_candidates(job);
	else if (job->err == OK || tier_is_bad_object(job->err))
		pass(job);
	else
		tier_job_end(job, job->err);
}

static void decide(struct tier_job *job)
{
	const struct check *c = (struct check *)job;
	bool needs_newer = is_catalog_behind(c) || (c->candidates_n > 0 && has_gap(job));

	if (needs_newer && !job->conf.tiered) {
		tier_job_fail(job, E_FOREIGN, "the store has objects that the quorum does not know, and they are kept",
			      "The quorum was restored to a time at which the topic was not tiered.");
	} else if (needs_newer) {
		load_candidates(job);
	} else if (has_gap(job) && !job->conf.tiered) {		/* nothing fills it, so the agent may give it up */
		job->proposal.emptied_end = job->view.local_log_start;
		tier_job_commit(job, pass);
	} else if (c->candidates_n > 0 && job->node.start < job->node.end) {
		job->tolerated = TIER_ANY_ERROR;
		tier_job_probe_manifest(job, decide_by_own_manifest);
	} else {
		pass_unless_committed(job);
	}
}

static void note_object(struct check *c, const struct tier_key *key)
{
	if (key->name.version >= c->next_sequence && key->name.version < INT64_MAX)
		c->next_sequence = key->name.version + 1;
	if (key->kind == TIER_SEGMENT)
		c->segments_end = c->next_sequence;	/* keys are listed by their sequence */
	if (key->kind != TIER_MANIFEST)
		return;
	if (c->candidates_n > 0 && key->name.version > c->candidates[0].version)
		c->candidates_n = 0;
	c->candidates = mem_resize(c->candidates, (c->candidates_n + 1) * sizeof *c->candidates);
	c->candidates[c->candidates_n++] = key->name;
}

static void read_page(struct tier_job *job)
{
	struct tier_key key;

	for (uint32_t i = 0; i < job->op.list.ret_n; i++)
		if (tier_key_parse(&job->t->cluster_id, str_of(job->page[i].key), &key))
			note_object((struct check *)job, &key);
	if (job->op.list.ret_more)
		tier_job_list(job, read_page);
	else
		decide(job);
}

static void begin(struct tier_job *job)
{
	const struct tier_key first = { job->topic_id, job->partition, TIER_MANIFEST, { job->node.sequence, 0 } };

	((struct check *)job)->next_sequence = job->node.sequence;
	tier_key_format(&job->t->cluster_id, &first, job->after);
	tier_job_list(job, read_page);
}

static void release(struct tier_job *job)
{
	mem_free(((struct check *)job)->candidates);
}

const struct tier_job_type tier_check_job = {
	"the store could not be compared with the catalog: uploads wait", TIER_LANE_UPKEEP, COUNT_TIER_COPY_ERRORS,
	sizeof(struct check), begin, release,
};
