/*
 * expire.c - takes the segments below the tier's start, and any further ones that are due, out of the manifest, and
 * deletes them once that is committed (TIER-5). One job looks into one older manifest at most.
 */
#include "base/array.h"
#include "base/minmax.h"
#include "broker/backup_waits.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/partition.h"
#include "broker/tier/steps/manifests.h"

struct expiry {
	struct tier_job job;
	struct tier_load current, oldest;	/* the node's manifest, and the first older one that it lists */
	struct tier_manifest next;
	struct tier_entry first;	/* the oldest segment that stays */
	bool knows_first;
	bool leaves_orphans;		/* older manifests were dropped unread */
};

static void mark_for_deletion(struct tier_job *job, enum tier_kind kind, struct tier_name name)
{
	const struct tier_key key = tier_job_key(job, kind, name);

	tier_job_mark_for_deletion(job, &key);
}

static void delete_expired(struct tier_job *job)
{
	const struct expiry *e = (struct expiry *)job;

	must(job->proposal.version > job->node.version);	/* TIER-5: the start has risen in the quorum */
	if (e->leaves_orphans)
		tier_sweep_now(tier_partition_of(job));
	if (e->next.stored_bytes > 0 && e->next.start < e->next.end)
		tier_loader_add_manifest(job->t->loader, &e->next);
	if (backup_protects_tier(job->t))
		tier_job_done(job);
	else
		tier_job_try_delete(job, tier_job_done);
}

static void commit_manifest(struct tier_job *job)
{
	const struct expiry *e = (struct expiry *)job;

	tier_job_propose_manifest(job, &e->next, e->knows_first ? &e->first : NULL);
	tier_job_commit(job, delete_expired);
}

/* Marks the oldest segments of the list that are due for deletion. Returns the new start. */
static int64_t choose_segments(struct expiry *e, const struct tier_entry *v, uint32_t n)
{
	struct tier_job *job = &e->job;
	uint64_t bytes = tier_manifest_bytes(&e->next) + tier_tail_bytes(tier_partition_of(job), &job->view);
	int64_t start = job->node.start, expiry_ms = cluster_expiry_ms(job->t->env) - backup_lag_ms(job->t->env);

	for (const struct tier_entry *s = v; s < array_end(v, n); s++) {
		if (s->end <= e->next.start)	/* an older manifest still lists it */
			continue;
		bytes -= s->bytes;
		if (s->end > start && !tier_is_expired(&job->conf, tier_entry_timestamp(s), bytes, expiry_ms)) {
			e->first = *s;
			e->knows_first = true;
			break;
		}
		start = max(start, s->end);
		if (!tier_is_placeholder(s))
			mark_for_deletion(job, TIER_SEGMENT, s->name);
	}
	return start;
}

static void drop_segments(struct tier_job *job)
{
	struct expiry *e = (struct expiry *)job;
	struct tier_manifest *m = &e->next;
	const struct tier_manifest *older = e->oldest.manifest, *list = older ? older : m;
	int64_t start = choose_segments(e, list->segments, list->segments_n);
	bool keeps_all = e->knows_first && e->first.start <= m->start;

	if (keeps_all && !e->leaves_orphans) {		/* only the node did not know the oldest segment */
		commit_manifest(job);
		return;
	}
	if (older && start >= older->end)
		mark_for_deletion(job, TIER_MANIFEST, older->name);
	mark_for_deletion(job, TIER_MANIFEST, tier_manifest_name(&job->node));
	if (tier_manifest_drop(m, start, older) != OK) {
		tier_job_fail(job, E_BAD, "an older manifest does not match the current manifest", NULL);
	} else if (m->start < m->end) {
		tier_job_put_manifest(job, m, commit_manifest);
	} else {
		job->proposal = meta_tier_emptied(&job->node, start);
		tier_job_commit(job, delete_expired);
	}
}

static void load_oldest_list(struct tier_job *job)
{
	struct expiry *e = (struct expiry *)job;
	struct tier_manifest *m = &e->next;

	tier_manifest_copy(m, e->current.manifest);
	/* So DeleteRecords gets past a manifest that the store has lost. */
	while (m->older_n > 0 && m->older[0].end <= job->node.start) {
		if (tier_manifest_drop(m, m->older[0].end, NULL) != OK)
			break;
		e->leaves_orphans = true;
	}
	if (m->older_n > 0)
		tier_job_load_manifest(job, &e->oldest, m->older[0].name, m->older[0].meta_bytes, drop_segments);
	else
		drop_segments(job);
}

static void load_manifest(struct tier_job *job)
{
	tier_job_load_own_manifest(job, &((struct expiry *)job)->current, load_oldest_list);
}

static void begin(struct tier_job *job)
{
	tier_job_as_owner(job, load_manifest);
}

static void release(struct tier_job *job)
{
	struct expiry *e = (struct expiry *)job;

	tier_load_release(&e->current);
	tier_load_release(&e->oldest);
	tier_manifest_release(&e->next);
}

static const struct tier_job_type expiry_job = {
	.failure = "expired segments could not be removed from the bucket",
	.lane = TIER_LANE_UPKEEP,
	.errors = COUNT_TIER_DELETE_ERRORS,
	.bytes = sizeof(struct expiry),
	.begin = begin,
	.release = release,
};

bool tier_start_expiry(const struct tier_look *l)
{
	if (!meta_tier_has_segments(&l->node) || l->node.start < l->node.first_end)
		return false;
	return tier_look_start_job(l, &l->p->work, &expiry_job);
}
