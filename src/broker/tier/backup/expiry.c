/* expiry.c - deletes the points that have expired, and raises the horizon for the sweeps. See round.h. */
#include "base/assert.h"
#include "broker/tier/backup/round.h"
#include "meta/restore_operations.h"

#define EXPIRED_AT_ONCE 500

/*
 * A point is what a restore gets for all times up to the next one, so it expires with that one's time.
 *
 * Returns the newest one that has reached the retention, below which all have expired; NULL: none has.
 */
static const struct backup_object *find_oldest_needed(const struct tier *t)
{
	const struct backup_manager *m = &t->backups->manager;
	int64_t future_ms = tier_time_ms(t) + 2 * (int64_t)CLOCKS_TOLERANCE_MS;
	int64_t latest_ms = 0, held = meta_operations_oldest_point(t->catalog);
	uint32_t n = 0;

	for (uint32_t i = 0; i < m->snapshots.n && n < EXPIRED_AT_ONCE; i++) {
		struct tier_name name = m->snapshots.v[i].name;
		int64_t time_ms = backup_name_time_ms(name);

		/* The later ones are damaged, so the previous point is the newest that can be restored. */
		if (name.version > m->previous.version)
			break;
		if ((int64_t)name.version > held)	/* BACKUP-18 */
			break;
		if (backup_name_has(name, POINT_CONFIRMATION))
			continue;
		/* A clock that was behind would expire the points before this one, and one that was ahead keep all. */
		if (time_ms < latest_ms || time_ms > future_ms)
			continue;
		if (!backup_has_expired(t, time_ms))
			break;
		latest_ms = time_ms;
		n = i;
	}
	return latest_ms > 0 ? &m->snapshots.v[n] : NULL;
}

bool round_has_expired_points(const struct tier *t)
{
	const struct backup_manager *m = &t->backups->manager;
	const struct backup_round *round = meta_backup_round(t->catalog);

	if (round->point_ms == 0)
		return false;
	/* Another manager may have stored points that this one has not listed. */
	if (m->own_number != round->number)
		return true;
	const struct backup_object *needed = find_oldest_needed(t);

	if (!needed)
		return false;
	return needed > m->snapshots.v || (int64_t)needed->name.version > round->oldest_sequence;
}

uint32_t round_choose_expired_points(struct round *r)
{
	const struct backup_manager *m = round_manager(r);
	const struct backup_object *needed = find_oldest_needed(r->job.t);
	int64_t first = m->snapshots.n > 0 ? (int64_t)m->snapshots.v[0].name.version : 0;

	if (r->node.oldest_sequence < BACKUP_FIRST_ROUND)
		r->node.oldest_sequence = first;
	if (needed && (int64_t)needed->name.version > r->node.oldest_sequence)
		r->node.oldest_sequence = (int64_t)needed->name.version;
	/* No later point names the oldest one as missing, so only the quorum can tell that it was there. */
	if (first > r->node.oldest_sequence)
		backup_note_damage(r->job.t, r->node.oldest_sequence,
				   "the backup store has lost the oldest restore points");
	if (m->damaged_sequence > r->node.damaged_sequence)
		r->node.damaged_sequence = m->damaged_sequence;
	return needed ? (uint32_t)(needed - m->snapshots.v) : 0;
}

/*
 * BACKUP-18. The catalog may lag, so a restore that was asked for just before the expiry was announced would lose its
 * point. This reads the quorum itself.
 */
bool round_may_delete_points(struct round *r, uint32_t n)
{
	struct tier_nodes nodes = tier_await_nodes(&r->job, STR(META_OPERATIONS_PATH), true);
	int64_t first_kept = (int64_t)round_manager(r)->snapshots.v[n].name.version;
	struct restore_operation op;

	for (uint32_t i = 0; i < nodes.n; i++) {
		if (!restore_decode_operation(meta_backup_message(nodes.v[i].value), &op))
			continue;
		if (restore_held_point(&op) < first_kept)
			return false;
	}
	return true;
}

/* ---- the horizon (BACKUP-5) ---- */

static int64_t horizon_at(struct tier_name point)
{
	return (int64_t)point.version + BACKUP_ROUND_STEP;
}

static bool may_be_horizon(const struct round *r, struct tier_name oldest)
{
	/* An incomplete point names indexes that are older than the last one below its round. */
	if (!backup_name_has(oldest, POINT_COMPLETE))
		return false;
	/* A restore may have gone back to any point of an earlier term, and later indexes continue that one's. */
	if (oldest.version < (uint64_t)r->node.term_number)
		return false;
	/* A put that has failed may still bring an earlier point, which is needed until this one has expired. */
	if (!backup_has_expired(r->job.t, backup_name_time_ms(oldest)))
		return false;
	/* After a failed put or a change of manager, a point with entries from before this one may still arrive. */
	if (r->makes_point && round_manager(r)->next_listing_us == 0)
		return false;
	return horizon_at(oldest) > r->node.horizon;
}

/*
 * If the oldest point has arrived late, the next one was made without it, and may have taken entries from an earlier
 * one. Those would lose their objects.
 */
static bool is_known_to_next_point(struct round *r, struct tier_name oldest)
{
	const struct backup_listing *points = &round_manager(r)->snapshots;
	struct backup_snapshot next;
	uint32_t i = 1;

	while (i < points->n && !backup_name_is_point(points->v[i].name))
		i++;
	if (i == points->n)
		return true;
	int err = backup_await_object(&r->cursor, &points->v[i]);

	r->job.reason = NULL;
	if (err != OK)
		return false;
	if (backup_decode_snapshot(bytes_of_buf(&r->cursor.body), &r->cursor.arena, &next) != OK)
		return false;
	return (uint64_t)next.previous_sequence >= oldest.version;
}

void round_delete_points(struct round *r, uint32_t n)
{
	struct backup_listing *points = &round_manager(r)->snapshots;

	must(n == 0 || n < points->n);	/* the newest stays */
	for (uint32_t i = n; i-- > 0;)
		tier_job_mark_for_deletion(&r->job,
					   &(struct tier_key){ r->job.topic_id, 0, TIER_MANIFEST, points->v[i].name });
	if (tier_await_deletion_or_error(&r->job) != OK) {
		r->metadata.expired.len = 0;	/* a point that stays must not lose its topics */
		return;
	}
	points->n -= n;
	if (n > 0)
		memmove(points->v, points->v + n, points->n * sizeof *points->v);
	if (points->n == 0)
		return;
	struct tier_name oldest = points->v[0].name;

	if (may_be_horizon(r, oldest) && is_known_to_next_point(r, oldest))
		r->node.horizon = horizon_at(oldest);
}
