/*
 * sweep.c - deletes a partition's orphans: objects that no manifest names and that were made for an earlier sequence,
 * so that no commit can name them any more (TIER-5). It needs no clock, and is right with any copy of the node.
 * It also finds what the store has lost, before a consumer needs it. So it takes no manifest from the loader's memory.
 */
#include "base/mem.h"
#include "base/mutant.h"
#include "broker/tier/job.h"

struct sweep {
	struct tier_job job;
	struct tier_name *live;
	uint32_t live_n, older_read;
	uint32_t live_found;
	struct tier_manifest current;
	bool found_uncommitted;		/* an object of the node's own sequence */
};

static int by_name(const void *a, const void *b)
{
	const struct tier_name *x = a, *y = b;

	if (x->version != y->version)
		return x->version < y->version ? -1 : 1;
	return (x->random > y->random) - (x->random < y->random);
}

static bool is_live(const struct sweep *s, const struct tier_name *name)
{
	for (uint32_t low = 0, high = s->live_n; low < high;) {
		uint32_t middle = low + (high - low) / 2;
		int order = by_name(&s->live[middle], name);

		if (order == 0)
			return true;
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return false;
}

static void sweep_again(struct tier_job *job)
{
	job->replica->sweep_us = 0;
	tier_job_done(job);
}

static void read_page(struct tier_job *job);

static void report_missing(const struct sweep *s)
{
	if (s->live_found < s->live_n)
		tier_job_log(&s->job, 3, "objects are missing from the store", " count=", s->live_n - s->live_found,
			     "Restore them, and look for a lifecycle rule that deletes them.");
}

/* No upload of this leader is under way, and a higher sequence fences any other. */
static void list_more(struct tier_job *job)
{
	if (job->op.list.ret_more) {
		tier_job_list(job, read_page);
	} else if (((struct sweep *)job)->found_uncommitted) {
		job->proposal.sequence++;
		tier_job_commit(job, sweep_again);
	} else {
		report_missing((struct sweep *)job);
		job->replica->sweep_us = tier_now_us(job->t) + job->t->sweep_interval_us;
		tier_job_done(job);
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
		if (key.name.version == job->node.sequence && !mutant(SWEEP_IGNORES_SEQUENCE))
			s->found_uncommitted = true;
		else if (!is_live(s, &key.name))
			tier_job_doom(job, &key);
		else
			s->live_found++;
	}
	tier_job_delete(job, list_more);
}

static void add_live(struct sweep *s, const struct tier_manifest *m, int64_t start)
{
	s->live = mem_resize(s->live, ((size_t)s->live_n + m->segments_n + 1) * sizeof *s->live);
	s->live[s->live_n++] = m->name;
	for (uint32_t i = 0; i < m->segments_n; i++)
		if (m->segments[i].end > start)
			s->live[s->live_n++] = m->segments[i].name;
}

static void read_manifests(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;
	const struct tier_manifest *current = &s->current;

	if (s->older_read == 0)
		tier_manifest_copy(&s->current, &job->manifest);
	add_live(s, &job->manifest, current->start);
	if (s->older_read < current->older_n) {
		const struct tier_entry *older = &current->older[s->older_read++];

		tier_job_download_manifest(job, older->name, older->meta_bytes, read_manifests);
		return;
	}
	log_sort(s->live, s->live_n, sizeof *s->live, by_name);
	tier_job_list(job, read_page);
}

static void begin(struct tier_job *job)
{
	if (job->node.start < job->node.end)
		tier_job_download_manifest(job, tier_manifest_name(&job->node), job->node.manifest_bytes,
					   read_manifests);
	else
		tier_job_list(job, read_page);
}

static void release(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;

	mem_free(s->live);
	tier_manifest_release(&s->current);
}

const struct tier_job_type tier_sweep_job = {
	"the store could not be swept for orphans", TIER_LANE_SWEEP, COUNT_TIER_DELETE_ERRORS, sizeof(struct sweep),
	begin, release,
};
