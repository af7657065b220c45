/*
 * sweep.c - deletes the objects of a partition's backup that no point needs any more (BACKUP-5).
 *
 * The *anchor* is the last index below the horizon. Every later index names only pieces that the anchor names, or that
 * were made after it. The same holds for the objects of the tier, for which the sweep leaves a floor.
 */
#include "base/array.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/steps/manifests.h"

struct sweep {
	struct tier_job job;
	struct backup_cursor cursor, last;	/* on the anchor, and on that of the last sweep */
	struct tier_load oldest;	/* of the manifests that the anchor's lists */
	struct backup_floor floor;
};

bool backup_protects_tier(const struct tier *t)
{
	const struct backup_state *state = meta_backup_state(t->catalog);
	int64_t point_ms = meta_backup_round(t->catalog)->point_ms;

	return backup_interval_ms(t) > 0 || (point_ms > 0 && !backup_has_expired(t, point_ms)) ||
	       (!uuid_is_zero(&state->backup_id) && !backup_has_expired(t, state->restored_ms));
}

/* Zero until a sweep has found it. */
static struct backup_floor floor_of(const struct tier *t, uint32_t slot, const struct tier_key *key)
{
	const struct tier_replica *r = t->backups ? tier_replica_find(&t->backups->led, slot) : NULL;

	if (!r || !uuid_eq(&r->topic_id, &key->topic_id) || r->partition != key->partition)
		return (struct backup_floor){ .node = 0 };
	return ((const struct backup_partition *)r)->floor;
}

bool backup_needs_tier_object(const struct tier *t, uint32_t slot, const struct tier_key *key)
{
	struct backup_floor floor = floor_of(t, slot, key);

	return backup_protects_tier(t) &&
	       key->name.version >= (key->kind == TIER_SEGMENT ? floor.segments : floor.manifests);
}

bool backup_needs_aside_object(const struct tier *t, uint32_t slot, const struct tier_key *key, uint64_t aside_to)
{
	return backup_protects_tier(t) && floor_of(t, slot, key).node <= aside_to;
}

/* Without points only the newest index is needed, unless a late put or a history is (BACKUP-3, BACKUP-6). */
static uint64_t horizon_of(const struct tier *t, const struct backup_partition *p)
{
	if (meta_backup_has_points(t->catalog))
		return (uint64_t)meta_backup_round(t->catalog)->horizon;
	return p->puts >= 2 && p->first_loss_ms == 0 ? p->index.name.version + 1 : 0;
}

bool backup_sweep_is_due(const struct tier *t, const struct backup_partition *p)
{
	if (p->role > BACKUP_OFFSETS || p->upkeep.job || horizon_of(t, p) <= p->swept_below ||
	    tier_now_us(t) < p->sweep_us)
		return false;
	return p->swept_below == 0 || (p->index.name.random != 0 && !tier_name_eq(p->anchor.name, p->index.name));
}

static void finish(struct tier_job *job)
{
	const struct sweep *s = (struct sweep *)job;
	const struct backup_cursor *c = &s->cursor;
	struct backup_partition *p = backup_partition_of(job);

	p->sweep_us = tier_now_us(job->t) + job->t->sweep_interval_us;
	p->swept_below = c->next_sequence > 0 ? c->next_sequence : c->list_below;
	if (c->name.random != 0) {
		p->anchor = c->opened;
		p->floor = s->floor;
	}
	tier_job_done(job);
}

static void doom_unless_named(struct tier_job *job, const struct tier_name *named, uint32_t n, enum tier_kind kind,
			      struct tier_name name)
{
	for (uint32_t low = 0, high = n; low < high;) {
		uint32_t middle = low + (high - low) / 2;
		int order = tier_name_compare(&named[middle], &name);

		if (order == 0)
			return;
		*(order < 0 ? &low : &high) = middle + (order < 0);
	}
	tier_job_doom(job, &(struct tier_key){ job->topic_id, job->partition, kind, name });
}

static void delete_garbage(struct tier_job *job)
{
	const struct sweep *s = (struct sweep *)job;
	const struct backup_cursor *c = &s->cursor;
	struct tier_name *named = mem_alloc(((size_t)c->index.pieces_n + 1) * sizeof *named);
	uint32_t n = 0;

	must(c->name.random != 0 && c->name.version < c->list_below);	/* BACKUP-5 */
	named[n++] = c->name;
	for (int32_t i = 0; i < c->index.pieces_n; i++)
		named[n++] = backup_piece_entry(&c->index.pieces[i]).name;
	log_sort(named, n, sizeof *named, tier_name_compare);
	for (const struct backup_object *o = c->objects.v; o < array_end(c->objects.v, c->objects.n); o++)
		if (o->name.version <= c->name.version)
			doom_unless_named(job, named, n, o->kind, o->name);
	for (int32_t i = 0; i < s->last.index.pieces_n; i++)
		if ((uint64_t)s->last.index.pieces[i].sequence < c->list_from)
			doom_unless_named(job, named, n, TIER_SEGMENT,
					  backup_piece_entry(&s->last.index.pieces[i]).name);
	mem_free(named);
	tier_job_delete(job, finish);
}

static void lower_floor(uint64_t *floor, const struct tier_entry *v, uint32_t n, int64_t start)
{
	for (const struct tier_entry *e = v; e < array_end(v, n); e++)
		if (e->end > start && !tier_is_placeholder(e) && e->name.version < *floor)
			*floor = e->name.version;
}

/* Later manifests list segments of later sequences than the first one does. */
static void add_oldest_segments(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;

	if (job->err == OK)
		lower_floor(&s->floor.segments, s->oldest.manifest->segments, s->oldest.manifest->segments_n,
			    s->cursor.manifest.start);
	else
		s->floor.segments = 0;
	tier_job_confirm_leadership(job, delete_garbage);
}

static void find_floor(struct sweep *s, bool has_manifest)
{
	const struct tier_manifest *m = &s->cursor.manifest;
	uint64_t sequence = has_manifest ? (uint64_t)s->cursor.index.tier_sequence : 0;

	s->floor = (struct backup_floor){ .segments = sequence, .node = sequence,
					  .manifests = m->segments_n > 0 ? m->name.version : sequence };
	lower_floor(&s->floor.segments, m->segments, m->segments_n, m->start);
	lower_floor(&s->floor.segments, m->older, m->older_n, m->start);
	lower_floor(&s->floor.manifests, m->older, m->older_n, m->start);
	if (m->older_n == 0) {
		tier_job_confirm_leadership(&s->job, delete_garbage);
		return;
	}
	s->job.tolerated = TIER_ANY_ERROR;
	tier_job_load_manifest(&s->job, &s->oldest, m->older[0].name, m->older[0].meta_bytes, add_oldest_segments);
}

/* An anchor that is damaged stops the deletions until the next one has taken its place. */
static void on_anchor(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;

	job->reason = job->err == OK || backup_is_bad_object(job->err) ? NULL : job->reason;
	if (job->err != OK && !backup_is_bad_object(job->err)) {
		tier_job_end(job, job->err);
	} else if (uuid_is_zero(&s->cursor.index.topic_id)) {
		s->cursor.name = (struct tier_name){ 0, 0 };
		finish(job);
	} else {
		find_floor(s, job->err == OK);
	}
}

/* What lies below the last anchor is gone, but for its pieces. A versioned bucket would list its delete markers. */
static void open_anchor(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;

	if (job->err != OK && !backup_is_bad_object(job->err)) {
		tier_job_end(job, job->err);
		return;
	}
	s->cursor.list_from = job->err == OK ? s->last.name.version : 0;
	job->next = on_anchor;
	job->tolerated = TIER_ANY_ERROR;
	backup_cursor_open(&s->cursor);
}

static void open_last_anchor(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;

	job->err = OK;
	if (s->last.wanted_bytes == 0) {
		open_anchor(job);
		return;
	}
	job->next = open_anchor;
	job->tolerated = TIER_ANY_ERROR;
	backup_cursor_open(&s->last);
}

static void begin(struct tier_job *job)
{
	struct sweep *s = (struct sweep *)job;
	const struct backup_partition *p = backup_partition_of(job);

	backup_bind_cursor(job, &s->cursor);
	backup_bind_cursor(job, &s->last);
	s->cursor.tier = CURSOR_NAMED_TIER;
	s->cursor.list_below = mutant(BACKUP_SWEEPS_EARLY) ? INT64_MAX : horizon_of(job->t, p);
	if (!meta_backup_has_points(job->t->catalog))
		s->cursor.wanted = p->index.name;
	s->last.tier = CURSOR_NO_TIER;
	s->last.wanted = p->anchor.name;
	s->last.wanted_bytes = (uint32_t)p->anchor.bytes;
	tier_job_as_owner(job, open_last_anchor);
}

static void release(struct tier_job *job)
{
	tier_load_release(&((struct sweep *)job)->oldest);
	backup_cursor_release(&((struct sweep *)job)->cursor);
	backup_cursor_release(&((struct sweep *)job)->last);
}

const struct tier_job_type backup_sweep_job = {
	.failure = "expired objects of the backup could not be removed",
	.lane = TIER_LANE_BACKUP_UPKEEP,
	.errors = COUNT_TIER_DELETE_ERRORS,
	.bytes = sizeof(struct sweep),
	.begin = begin,
	.release = release,
};
