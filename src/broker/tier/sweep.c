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
#include "broker/tier/backup/backup.h"
#include "broker/tier/retention.h"

struct named {				/* an object that a manifest names */
	struct tier_name name;		/* first member */
	int64_t start, end;		/* of a segment */
	bool found;
};

struct sweep {
	struct tier_job job;
	struct named *named;
	uint32_t named_n, older_read;
	struct tier_manifest current;
	bool found_uncommitted;		/* an object of the node's own sequence */
	bool found_discarded;
	uint64_t unnamed_hash;		/* of the segments among the orphans; 0: there is none */
};

static struct named *find_named(const struct sweep *s, const struct tier_name *name)
{
	for (uint32_t low = 0, high = s->named_n; low < high;) {
		uint32_t middle = low + (high - low) / 2;
		int order = tier_name_compare(&s->named[middle], name);

		if (order == 0)
			return &s->named[middle];
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return NULL;
}

static void sweep_again(struct tier_job *job)
{
	job->replica->sweep_us = 0;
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
		tier_unite_unreadable(&s->job.replica->found, (struct meta_tier_unreadable){ n->start, n->end, -1 });
	}
	return missing;
}

static void conclude(struct sweep *s)
{
	struct tier_job *job = &s->job;
	struct tier_replica *r = job->replica;
	uint64_t now_us = tier_now_us(job->t);
	uint32_t missing = note_missing(s);

	r->sweep_us = now_us + job->t->sweep_interval_us;
	if (missing == 0) {
		tier_job_delete_or_leave(job);
		return;
	}
	tier_job_log(job, 3, "objects are missing from the store", " count=", missing,
		     "Restore them, and look for a lifecycle rule that deletes them.");
	if (s->unnamed_hash != 0 &&
	    (s->unnamed_hash != r->unnamed_hash || now_us >= r->unnamed_us + job->t->sweep_interval_us)) {
		r->unnamed_hash = s->unnamed_hash;
		r->unnamed_us = now_us;
		r->wants_rebuild = true;
	}
	tier_job_done(job);
}

static void judge_object(struct sweep *s, const struct tier_key *key)
{
	const struct meta_tier *node = &s->job.node;
	struct named *named = find_named(s, &key->name);

	if (named) {
		named->found = true;
	} else if (key->name.version == node->sequence && !mutant(SWEEP_IGNORES_SEQUENCE)) {
		s->found_uncommitted = true;
	} else if (key->name.version < node->aside.from || key->name.version >= node->aside.to) {
		if (!backup_needs_tier_object(s->job.t, s->job.replica->slot, key))
			tier_job_doom(&s->job, key);
		s->unnamed_hash += key->kind == TIER_SEGMENT ? key->name.random : 0;
	} else if (!meta_tier_keeps_aside(node)) {
		if (!backup_needs_aside_object(s->job.t, s->job.replica->slot, key, node->aside.to))
			tier_job_doom(&s->job, key);
		s->found_discarded = true;
	}
}

static void read_page(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;
	struct tier_key key;

	for (uint32_t i = 0; i < job->op.list.ret_n; i++) {
		if (!tier_key_parse(&job->t->cluster_id, str_of(job->page[i].key), &key))
			continue;
		if (key.name.version > job->node.sequence && !mutant(SWEEP_IGNORES_SEQUENCE)) {
			job->replica->checked = false;
			tier_job_end(job, E_CONFLICT);
			return;
		}
		judge_object(s, &key);
	}
	if (job->op.list.ret_more) {
		tier_job_list(job, read_page);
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
	s->named = mem_resize(s->named, ((size_t)s->named_n + m->segments_n + 1) * sizeof *s->named);
	s->named[s->named_n++] = (struct named){ .name = m->name };
	for (const struct tier_entry *e = m->segments; e < array_end(m->segments, m->segments_n); e++)
		if (e->end > start)
			s->named[s->named_n++] = (struct named){ e->name, e->start, e->end, false };
}

static void read_manifests(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;
	const struct tier_manifest *current = &s->current;

	if (s->older_read == 0 && tier_job_rejects_manifest(job, &job->manifest))
		return;
	if (s->older_read == 0)
		tier_manifest_copy(&s->current, &job->manifest);
	add_named(s, &job->manifest, current->start);
	if (s->older_read < current->older_n) {
		const struct tier_entry *older = &current->older[s->older_read++];

		tier_job_download_manifest(job, older->name, older->meta_bytes, read_manifests);
		return;
	}
	log_sort(s->named, s->named_n, sizeof *s->named, tier_name_compare);
	tier_job_list(job, read_page);
}

static void download_manifest(struct tier_job *job)
{
	if (meta_tier_has_segments(&job->node))
		tier_job_download_manifest(job, tier_manifest_name(&job->node), job->node.manifest_bytes,
					   read_manifests);
	else
		tier_job_list(job, read_page);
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
}

const struct tier_job_type tier_sweep_job = {
	"the store could not be swept for orphans", TIER_LANE_SWEEP, COUNT_TIER_DELETE_ERRORS, sizeof(struct sweep),
	begin, release,
};
