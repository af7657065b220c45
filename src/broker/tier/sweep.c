/*
 * sweep.c - deletes a partition's orphans: objects that no manifest names and that were made for an earlier sequence,
 * so that no commit can name them any more (TIER-5). It needs no clock.
 *
 * It also finds what the store has lost, before a consumer needs it, so it takes no manifest from the loader's memory.
 * While anything is missing it deletes nothing, because an object without a name may be the one that was put back.
 */
#include "base/array.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/vector.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/partition.h"
#include "broker/tier/steps/manifests.h"

struct tier_sweeper {
	uint64_t due_us;
	bool had_segments, had_aside;	/* the node, at the last scan */
	uint64_t unnamed_hash, unnamed_us;	/* of the segments for which a sweep last asked for a rebuild; when */
};

struct named {				/* an object that a manifest names */
	struct tier_name name;		/* first member */
	int64_t start, end;		/* of a segment */
	bool found;
};

struct sweep {
	struct tier_job job;
	struct named *named;
	uint32_t named_n, older_read;
	struct tier_manifest current, downloaded;
	struct tier_listing listing;
	bool found_uncommitted;		/* an object of the node's own sequence */
	bool found_discarded;
	uint64_t unnamed_hash;		/* of the segments among the orphans; 0: there is none */
};

static void sweep_again(struct tier_job *job)
{
	tier_sweep_now(tier_partition_of(job));
	tier_job_done(job);
}

/* Returns how many there are. */
static uint32_t note_missing(struct sweep *s)
{
	uint32_t missing = 0;

	for (const struct named *n = s->named; n < array_end(s->named, s->named_n); n++) {
		if (n->found || n->end <= s->job.node.start)
			continue;
		missing++;
		tier_note_unreadable(tier_partition_of(&s->job), tier_unreadable(n->start, n->end));
	}
	return missing;
}

static void conclude(struct sweep *s)
{
	struct tier_job *job = &s->job;
	struct tier_partition *p = tier_partition_of(job);
	struct tier_sweeper *sweeper = p->sweeper;
	uint64_t now_us = tier_now_us(job->t);
	uint32_t missing = note_missing(s);

	must(!s->found_uncommitted);	/* TIER-5: no commit can name what is marked for deletion */
	sweeper->due_us = now_us + job->t->sweep_interval_us;
	if (missing == 0) {
		tier_job_try_delete(job, tier_job_done);
		return;
	}
	tier_job_log(job, LOG_ERROR, "objects are missing from the bucket", " count=", missing,
		     "Restore them, and look for a lifecycle rule that deletes them.");
	if (s->unnamed_hash != 0 &&
	    (s->unnamed_hash != sweeper->unnamed_hash || now_us >= sweeper->unnamed_us + job->t->sweep_interval_us)) {
		sweeper->unnamed_hash = s->unnamed_hash;
		sweeper->unnamed_us = now_us;
		p->store.wants_rebuild = true;
	}
	tier_job_done(job);
}

static void judge_object(struct sweep *s, const struct tier_key *key)
{
	const struct meta_tier *node = &s->job.node;
	struct named *named = tier_name_find(s->named, s->named_n, sizeof *s->named, key->name);

	if (named) {
		named->found = true;
	} else if (key->name.version == node->sequence && !mutant(SWEEP_IGNORES_SEQUENCE)) {
		s->found_uncommitted = true;
	} else if (key->name.version < node->aside.from || key->name.version >= node->aside.to) {
		if (!backup_needs_tier_object(s->job.t, s->job.replica->slot, key))
			tier_job_mark_for_deletion(&s->job, key);
		s->unnamed_hash += key->kind == TIER_SEGMENT ? key->name.random : 0;
	} else if (!meta_tier_keeps_aside(node)) {
		if (!backup_needs_aside_object(s->job.t, s->job.replica->slot, key, node->aside.to))
			tier_job_mark_for_deletion(&s->job, key);
		s->found_discarded = true;
	}
}

static void read_page(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;

	for (uint32_t i = 0; i < s->listing.n; i++) {
		const struct tier_key *key = &s->listing.v[i].key;

		if (key->name.version > job->node.sequence && !mutant(SWEEP_IGNORES_SEQUENCE)) {
			tier_partition_of(job)->store.checked = false;
			tier_job_end(job, E_CONFLICT);
			return;
		}
		judge_object(s, key);
	}
	if (s->listing.has_more) {
		tier_job_list(job, &s->listing, read_page);
	} else if (s->found_uncommitted) {	/* no upload of this leader is under way, and this fences any other */
		job->proposal.sequence++;
		tier_job_commit(job, sweep_again);
	} else if (job->node.aside.since_ms == META_ASIDE_DISCARDED && !s->found_discarded) {
		job->proposal.aside = (struct meta_tier_aside){ .since_ms = 0 };
		tier_job_commit(job, sweep_again);
	} else {
		conclude(s);
	}
}

static void add_named(struct sweep *s, const struct tier_manifest *m, int64_t start)
{
	vector_resize(s->named, (size_t)s->named_n + m->segments_n + 1);
	s->named[s->named_n++] = (struct named){ .name = m->name };
	for (const struct tier_entry *e = m->segments; e < array_end(m->segments, m->segments_n); e++)
		if (e->end > start)
			s->named[s->named_n++] = (struct named){ .name = e->name, .start = e->start, .end = e->end };
}

static void read_manifests(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;
	const struct tier_manifest *current = &s->current;

	if (s->older_read == 0) {
		if (tier_job_rejects_manifest(job, &s->downloaded))
			return;
		tier_manifest_copy(&s->current, &s->downloaded);
	}
	add_named(s, &s->downloaded, current->start);
	if (s->older_read < current->older_n) {
		const struct tier_entry *older = &current->older[s->older_read++];

		tier_job_download_manifest(job, &s->downloaded, older->name, older->meta_bytes, read_manifests);
		return;
	}
	log_sort(s->named, s->named_n, sizeof *s->named, tier_name_compare);
	tier_job_list(job, &s->listing, read_page);
}

static void download_manifest(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;

	if (meta_tier_has_segments(&job->node))
		tier_job_download_manifest(job, &s->downloaded, tier_manifest_name(&job->node),
					   job->node.manifest_bytes, read_manifests);
	else
		tier_job_list(job, &s->listing, read_page);
}

static void begin(struct tier_job *job)
{
	tier_job_as_owner(job, download_manifest);
}

static void release(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;

	mem_free(s->named);
	tier_manifest_release(&s->current);
	tier_manifest_release(&s->downloaded);
}

static const struct tier_job_type sweep_job = {
	.failure = "the bucket could not be checked for orphaned objects",
	.lane = TIER_LANE_SWEEP,
	.errors = COUNT_TIER_DELETE_ERRORS,
	.bytes = sizeof(struct sweep),
	.begin = begin,
	.release = release,
};

/* ---- when ---- */

struct tier_sweeper *tier_sweeper_new(struct tier *t)
{
	struct tier_sweeper *sweeper = mem_alloc(sizeof *sweeper);

	sweeper->due_us = tier_now_us(t) + rng_next(&t->env->rng) % t->sweep_interval_us;
	return sweeper;
}

void tier_sweep_now(struct tier_partition *p)
{
	p->sweeper->due_us = 0;
}

void tier_sweep_after_failure(struct tier_job *job)
{
	struct tier_sweeper *sweeper = tier_partition_of(job)->sweeper;
	uint64_t due_us = tier_now_us(job->t) + TIER_SWEEP_AFTER_FAILURE_US;

	if (sweeper->due_us > due_us)
		sweeper->due_us = due_us;
}

void tier_sweep_after_release(const struct tier_look *l)
{
	struct tier_sweeper *sweeper = l->p->sweeper;
	bool has_segments = meta_tier_has_segments(&l->node), has_aside = meta_tier_keeps_aside(&l->node);

	if ((sweeper->had_segments && !has_segments) || (sweeper->had_aside && !has_aside))
		sweeper->due_us = 0;
	sweeper->had_segments = has_segments;
	sweeper->had_aside = has_aside;
}

bool tier_sweep_is_due(const struct tier_look *l)
{
	return l->now_us >= l->p->sweeper->due_us;
}

bool tier_start_sweep(const struct tier_look *l)
{
	if (!tier_sweep_is_due(l))
		return false;
	return tier_look_start_job(l, &l->p->work, &sweep_job);
}
