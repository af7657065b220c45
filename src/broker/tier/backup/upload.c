/*
 * upload.c - stores one partition as a round has cut it: reads its last index, decides which pieces of that stay, and
 * stores the missing ones and the next index. It deletes nothing.
 */
#include "base/array.h"
#include "base/assert.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/vector.h"
#include "broker/backup_waits.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/partition.h"
#include "broker/tier/steps/local_read.h"
#include "broker/tier/steps/object.h"
#include "part/compaction/purge.h"
#include "part/history.h"
#include "part/tiered_reads.h"

#define PIECE_BYTES_MAX (256U << 20)
#define JOB_BYTES_MAX (UINT64_C(4) << 30)	/* then an index keeps what has been done */
#define MERGED_BYTES (8U << 20)
#define MERGED_PIECES 15		/* at least, since earlier points keep the pieces that are merged */
#define MERGED_SHARE 8			/* none of them has more than this part of the later ones' bytes */
#define MANY_PIECES 1000		/* from here on pieces are merged up to PIECE_BYTES_MAX */
#define COMPACTION_SLACK_BYTES (64U << 10)
#define HISTORIES_MAX 64
#define COMMIT_POLL_US 5000
#define COMMIT_POLLS 200
#define KEPT_INDEX_BYTES_MAX (16U << 10)
#define WIDER_LISTING 32
#define WARM_ATTEMPTS (2 * PART_DIGEST_BATCHES)

struct upload {
	struct tier_object_job object;	/* its view and node are those of the cut */
	struct backup_cursor cursor;
	struct backup_cut cut;
	struct backup_index index;	/* the next one; its arrays are owned */
	struct tier_name name;
	bool is_deleted;		/* BACKUP-11: its topic is */
	bool is_unreadable;		/* the last index is damaged */
	int32_t matching;		/* so many of its pieces, from the first on, continue in the local log */
	bool has_lost;			/* a later one has records that the log lacks */
	int64_t least_end;		/* below it, what replaced compacted records is missing (BACKUP-9) */
	int64_t purge_offset, local_start, listed_span;
	uint64_t stored_bytes;
	uint32_t polls, warm_attempts;
	struct tier_local_read tail;	/* for digests */
};

/* False: the log is another one than the cut's. */
static bool view_log(const struct upload *u, struct part_view *ret)
{
	const struct tier_job *job = &u->object.job;

	if (part_view(job->t->env->table, job->replica->slot, &job->topic_id, job->partition, ret) != OK)
		return false;
	/* No follower fetches any more, so the high watermark would never reach what was acknowledged with acks=1. */
	if (u->is_deleted)
		ret->high_watermark = ret->end;
	return ret->leads && ret->leader_epoch == job->leader_epoch && ret->generation == u->cut.view.generation;
}

/* BACKUP-3. A deleted partition gets no other leader, and backup_find_topic() has found this one to be the last. */
static void confirm_leadership(struct upload *u, tier_step *next)
{
	if (u->is_deleted)
		tier_job_sleep(&u->object.job, 0, next);
	else
		tier_job_confirm_leadership(&u->object.job, next);
}

/* Of the local log up to `end`. False: the step must return, because `again` will run or the job has ended. */
static bool read_digest(struct upload *u, int64_t end, tier_step *again, int64_t *ret)
{
	struct tier_job *job = &u->object.job;
	struct tier_local_read *tail = &u->tail;
	struct part_view now;
	int err = E_FENCED;

	tier_local_release(tail);
	if (view_log(u, &now))
		err = part_read_digest(job->t->env->table, job->replica->slot, &now, end, PART_DIGEST_BATCHES, ret,
				       &tail->range);
	tail->has_range = err == E_AGAIN;
	u->warm_attempts = err == E_AGAIN ? u->warm_attempts + 1 : 0;
	if (err == E_AGAIN && u->warm_attempts <= WARM_ATTEMPTS)
		tier_local_warm(tail, tail->range.off, tail->range.len, again);
	else if (err == E_AGAIN || err == E_FENCED || err == E_NOENT)
		tier_job_end(job, err == E_AGAIN ? E_AGAIN : E_FENCED);
	else
		return true;
	return false;
}

/* ---- the end ---- */

static bool has_whole_cut(const struct upload *u)
{
	return u->index.end >= u->object.job.view.high_watermark || !u->object.job.conf.backed_up;
}

/* The newest restore point stays younger than the interval as long as a round takes at most half of the interval. */
static bool is_in_time(const struct upload *u)
{
	const struct tier *t = u->object.job.t;

	return has_whole_cut(u) && backup_mono_ms(t) - u->cut.mono_ms <= backup_interval_ms(t) / 2;
}

/* It saves the next upload one of its three requests. */
static void keep_index_body(struct backup_partition *p, const struct buf *body)
{
	mem_free((void *)p->index_body.p);
	p->index_body = (struct bytes){ NULL, 0 };
	if (body->len <= KEPT_INDEX_BYTES_MAX)
		p->index_body = (struct bytes){ memcpy(mem_alloc(body->len), body->p, body->len), (int32_t)body->len };
}

static void finish(struct tier_job *job)
{
	const struct upload *u = (struct upload *)job;
	struct backup_partition *p = backup_partition_of(job);

	p->index = (struct backup_object){ u->name, TIER_MANIFEST, job->body.len };
	keep_index_body(p, &job->body);
	p->is_dirty = !has_whole_cut(u);
	p->was_excluded = !job->conf.backed_up;
	p->start = u->index.start;
	p->end = u->index.end;
	p->generation = job->view.generation;
	p->tier_manifest = job->node.manifest_random;
	p->first_loss_ms = u->index.histories_n > 0 ? u->index.histories[0].lost_ms : 0;
	p->damaged_ms = max(p->damaged_ms, u->index.damaged_ms);
	if (has_whole_cut(u))
		backup_note_stored(job->t, p, &u->cut);
	if (is_in_time(u))
		p->backlog = (struct pacer_backlog){ 0 };
	tier_job_done(job);
}

static void confirm_after_put(struct tier_job *job)
{
	confirm_leadership((struct upload *)job, finish);
}

static void put_index(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	struct backup_index_piece *last = u->index.pieces_n > 0 ? &u->index.pieces[u->index.pieces_n - 1] : NULL;
	struct part_view now;

	if (last && last->digest <= 0 && !read_digest(u, last->end, put_index, &last->digest))
		return;
	if (!view_log(u, &now)) {
		tier_job_end(job, E_FENCED);
		return;
	}
	u->index.time_ms = has_whole_cut(u) ? u->cut.time_ms : u->cursor.index.time_ms;
	must(u->index.pieces_n == 0 || u->index.end <= now.end);	/* BACKUP-1 */
	u->index.claim = (int64_t)meta_tier_owner(job->t->catalog)->claim.counter;
	u->name = tier_job_new_name(job);
	buf_release(&job->body);
	buf_init(&job->body, BACKUP_OBJECT_BYTES_MAX);
	if (backup_encode(&wire_backup_index, &u->index, &job->body) != OK) {
		tier_job_fail(job, E_LIMIT, "the partition has too many backup objects for an index", NULL);
		return;
	}
	tier_job_put(job, TIER_MANIFEST, u->name,
		     (struct store_put){ .memory = job->body.p,
					 .memory_len = job->body.len,
					 .has_crc = true,
					 .crc = crc32c(0, job->body.p, job->body.len) },
		     confirm_after_put);
}

/* ---- pieces ---- */

static void put_next_piece(struct tier_job *job);

/*
 * BACKUP-9: the piece may lack records because later ones have replaced them. Those are committed, and in closed
 * segments. If a compaction has begun since the cut, they may be past its end. False: the log is another one now.
 */
static bool reach_past_compaction(struct upload *u)
{
	struct tier_job *job = &u->object.job;
	uint64_t compactions = atomic_load(bell_word(job->t->env->bells, BELL_COMPACTIONS));
	struct part_view now;

	if (!view_log(u, &now))
		return false;
	if (compactions != u->cut.compactions && (int64_t)now.segment_base > u->cut.plain_end) {
		u->cut.is_moved = true;
		job->view = now.high_watermark > job->view.high_watermark ? now : job->view;
	}
	u->index.least_end = (int64_t)job->view.segment_base;
	if (u->cursor.index.time_ms > 0)	/* or else the index says that it is not whole */
		u->least_end = job->view.high_watermark;
	return true;
}

/* BACKUP-2: a tombstone or marker that goes meanwhile may belong to records of an earlier piece. */
static void add_piece(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	const struct tier_entry *e = &u->object.entry;
	int64_t purge_offset = part_purge_offset(job->t->env->table, job->replica->slot);
	bool is_usable = e->end > u->index.end;

	if (is_usable && u->object.has_gaps)
		is_usable = reach_past_compaction(u);
	if (!is_usable || (purge_offset != u->purge_offset && purge_offset > e->start && u->index.pieces_n > 0)) {
		tier_job_end(job, E_AGAIN);
		return;
	}
	must(e->start == u->index.end);	/* an index has no gap between its pieces */
	const struct backup_index_piece piece = {
		.sequence = (int64_t)e->name.version,
		.random = (int64_t)e->name.random,
		.start = e->start,
		.end = e->end,
		.bytes = (int64_t)e->bytes,
		.max_timestamp = e->max_timestamp,
		.footer_bytes = (int32_t)e->meta_bytes,
		.footer_crc = e->footer_crc,
		.last_epoch = u->object.last_epoch,
		.digest = PART_DIGEST_NONE,
	};

	vector_append(u->index.pieces, u->index.pieces_n, piece);
	u->index.end = e->end;
	u->stored_bytes += e->bytes;
	backup_partition_of(job)->progress_ms = backup_mono_ms(job->t);
	tier_count(job->t, COUNT_BACKUP_BYTES, e->bytes);
	put_next_piece(job);
}

static void put_piece(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;

	u->object.start = u->index.end;
	u->object.end = job->view.high_watermark;
	u->object.max_bytes = PIECE_BYTES_MAX;
	tier_put_object(&u->object, NULL, add_piece);
}

static void put_next_piece(struct tier_job *job)
{
	const struct upload *u = (struct upload *)job;
	bool is_enough = u->stored_bytes >= JOB_BYTES_MAX && u->index.end > u->cursor.index.end &&
			 u->index.end >= u->purge_offset && u->index.end >= u->least_end;

	tier_job_as_owner(job, job->conf.backed_up && u->index.end < job->view.high_watermark && !is_enough ?
				       put_piece :
				       put_index);
}

/* ---- which pieces stay ---- */

static void keep_pieces(struct upload *u, int32_t from, int32_t to)
{
	if (to > from)
		memmove(u->index.pieces, u->index.pieces + from, (size_t)(to - from) * sizeof *u->index.pieces);
	u->index.pieces_n = to - from;
}

/* Keeps the list of the histories whose records the log has lost, and the backup still has (BACKUP-6). */
static void update_histories(struct upload *u, bool has_lost)
{
	struct tier_job *job = &u->object.job;
	const struct backup_index *base = &u->cursor.index;
	struct backup_index *index = &u->index;

	index->histories = mem_alloc(((size_t)base->histories_n + 1) * sizeof *index->histories);
	for (int32_t i = 0; i < base->histories_n; i++)
		if (!backup_has_expired(job->t, base->histories[i].lost_ms))
			index->histories[index->histories_n++] = base->histories[i];
	if (!has_lost)
		return;
	if (index->histories_n >= HISTORIES_MAX)
		index->histories_n--;
	index->histories[index->histories_n++] = (struct backup_index_history){
		.sequence = (int64_t)u->cursor.name.version,
		.random = (int64_t)u->cursor.name.random,
		.lost_ms = tier_time_ms(job->t),
	};
	tier_job_log(job, LOG_WARN,
		     u->is_unreadable ? "the index of a backup is damaged: the partition is uploaded again" :
					"the backup may contain records that the partition has lost: they stay for "
					"backup.retention.ms",
		     " backup_end=", base->end,
		     "`moldau restore --topic NAME --as NEW --until TIME` brings them back.");
}

static bool is_worth_rewriting(const struct upload *u)
{
	const struct tier_job *job = &u->object.job;
	uint64_t bytes = 0, local_bytes;

	for (int32_t i = 0; i < u->index.pieces_n; i++)
		bytes += (uint64_t)u->index.pieces[i].bytes;
	return (job->conf.cleanup & CLEANUP_COMPACT) && bytes > COMPACTION_SLACK_BYTES &&
	       part_log_bytes(job->t->env->table, job->replica->slot, &local_bytes) == OK &&
	       bytes > 2 * local_bytes + COMPACTION_SLACK_BYTES;
}

/* Small pieces of the active segment are uploaded again with the new records, like the digits of a counter. */
static void merge_last_pieces(struct upload *u, int64_t from)
{
	const struct part_view *view = &u->object.job.view;
	int64_t limit = u->index.pieces_n > MANY_PIECES ? PIECE_BYTES_MAX : MERGED_BYTES, bytes = 0;
	int32_t kept = u->index.pieces_n;

	for (int32_t n = kept - 1; n >= 0; n--) {
		const struct backup_index_piece *p = &u->index.pieces[n];

		if (p->start < (int64_t)view->segment_base || p->start < from || p->start < u->local_start ||
		    bytes + p->bytes > limit)
			break;
		if (p->bytes <= bytes / MERGED_SHARE && u->index.pieces_n - n >= MERGED_PIECES)
			kept = n;
		bytes += p->bytes;
	}
	keep_pieces(u, 0, kept);
}

/* Only a whole listing shows that a piece is missing. */
static int32_t count_good_pieces(struct upload *u)
{
	const struct backup_cursor *c = &u->cursor;
	const struct backup_index_piece *missing = c->wanted_bytes == 0 && c->list_from == 0 ?
							   backup_cursor_find_missing(c) :
							   NULL;
	struct tier_name bad_piece = backup_partition_of(&u->object.job)->bad_piece;

	for (int32_t i = 0; i < u->index.pieces_n; i++) {
		struct tier_name name = backup_piece_entry(&u->index.pieces[i]).name;

		if (missing != &c->index.pieces[i] && !tier_name_eq(name, bad_piece))
			continue;
		u->index.damaged_ms = tier_time_ms(u->object.job.t);
		tier_job_log(&u->object.job, LOG_ERROR,
			     "an object of the backup is missing or damaged: it is uploaded again",
			     " first_offset=", u->index.pieces[i].start,
			     "Look for a lifecycle rule that deletes objects.");
		return i;
	}
	return u->index.pieces_n;
}

static void choose_pieces(struct upload *u, int64_t from)
{
	const struct tier_job *job = &u->object.job;
	int32_t first = 0, n = count_good_pieces(u);

	while (first < n && u->index.pieces[first].end <= from)
		first++;
	keep_pieces(u, first, n);
	n = u->index.pieces_n;
	if (n > 0 && (!job->conf.backed_up || u->index.pieces[0].start > from || is_worth_rewriting(u) ||
		      (u->purge_offset > u->index.pieces[n - 1].end && !mutant(BACKUP_IGNORES_PURGE))))
		keep_pieces(u, 0, 0);
	if (u->index.pieces_n > 0 && job->view.high_watermark > u->index.pieces[n - 1].end)
		merge_last_pieces(u, from);
	u->index.end = u->index.pieces_n > 0 ? u->index.pieces[u->index.pieces_n - 1].end : from;
}

/* The start of a new leader's log may lag. That of another term may be the work of an abandoned history. */
static bool keeps_start(const struct upload *u)
{
	const struct tier_job *job = &u->object.job;

	return u->index.pieces_n > 0 && !u->has_lost && u->cursor.index.start <= job->view.high_watermark &&
	       u->cursor.name.version >= (uint64_t)meta_backup_round(job->t->catalog)->term_number;
}

/* Returns the first offset that has to be in a piece. */
static int64_t refer_to_tier(struct upload *u)
{
	const struct tier_job *job = &u->object.job;
	const struct backup_index *base = &u->cursor.index;
	const struct meta_tier *node = &job->node;
	struct backup_index *index = &u->index;

	index->start = keeps_start(u) && base->start > job->view.log_start ? base->start : job->view.log_start;
	index->start = node->start > index->start && meta_tier_has_segments(node) ? node->start : index->start;
	index->tier_sequence = (int64_t)node->sequence;
	if (index->start >= node->end || !meta_tier_has_segments(node) ||
	    (!job->conf.tiered && job->view.local_log_start <= index->start)) {
		index->start = max(index->start, job->view.local_log_start);
		return index->start;
	}
	index->tier_end = node->end;
	index->tier_manifest_sequence = (int64_t)node->manifest_sequence;
	index->tier_manifest_random = (int64_t)node->manifest_random;
	return job->conf.tiered ? node->end : job->view.local_log_start;
}

static void plan_index(struct upload *u)
{
	struct tier_job *job = &u->object.job;
	const struct backup_index *base = &u->cursor.index;
	int64_t damaged_ms = backup_partition_of(job)->damaged_ms;

	mem_free(u->index.pieces);
	mem_free(u->index.histories);
	u->index = (struct backup_index){
		.topic_id = job->topic_id,
		.partition = job->partition,
		.leader_epoch = job->leader_epoch,
		.pieces = mem_alloc(((size_t)base->pieces_n + 1) * sizeof *base->pieces),
		.pieces_n = u->matching,
		.damaged_ms = max(base->damaged_ms, damaged_ms),
	};
	for (int32_t i = 0; i < u->matching; i++)
		u->index.pieces[i] = base->pieces[i];
	while (u->index.pieces_n > 0 && u->index.pieces[u->index.pieces_n - 1].end > job->view.end)
		u->index.pieces_n--;
	if (u->is_unreadable)
		u->index.damaged_ms = tier_time_ms(job->t);
	update_histories(u, u->is_unreadable || u->has_lost);
	choose_pieces(u, refer_to_tier(u));
	u->index.least_end = u->index.pieces_n > 0 ? base->least_end : 0;
	if (!job->conf.backed_up && u->index.tier_end > 0)
		u->index.end = u->index.tier_end;
}

/* Readers trust every manifest from the node's sequence on, so those of other histories must be set aside first. */
static bool has_unchecked_tier(const struct tier_job *job)
{
	const struct tier_replica *r = tier_replica_find(&job->t->hosted, job->replica->slot);

	return meta_tier_has_segments(&job->node) && (!r || !((const struct tier_partition *)r)->store.checked);
}

/* A commit raises the node's sequence above that of its manifest, unless it only borrows one (rebuild.c). */
static bool has_borrowed_manifest(const struct meta_tier *node)
{
	return meta_tier_has_segments(node) && node->manifest_sequence >= node->sequence;
}

static void move_cut(struct upload *u, const struct part_view *now)
{
	struct tier_job *job = &u->object.job;
	const struct meta_tier *node = meta_tier(job->t->catalog, &job->topic_id, job->partition);

	u->cut.is_moved = true;
	job->view = *now;
	job->node = node ? *node : (struct meta_tier){ .version = -1 };
}

/* False: the tier is not ready. */
static bool try_plan(struct upload *u)
{
	const struct tier_job *job = &u->object.job;

	if (tier_has_gap(&job->conf, &job->node, &job->view) || job->node.end > job->view.high_watermark ||
	    (!u->is_deleted && has_unchecked_tier(job)))
		return false;
	/* The cut may be from before the tier's rebuild. Its point would name offsets that the manifest lacks. */
	if (!u->is_deleted && has_borrowed_manifest(&job->node))
		return false;
	plan_index(u);
	return true;
}

/* BACKUP-3 */
static void choose_sequence(struct upload *u)
{
	struct tier_job *job = &u->object.job;
	struct backup_partition *p = backup_partition_of(job);
	uint64_t sequence = max(u->cursor.name.version + 1, (uint64_t)u->cut.round);

	sequence = max(sequence, p->planned_sequence + 1);
	must(sequence > u->cursor.name.version);
	job->proposal.sequence = p->planned_sequence = sequence;
	p->is_dirty = true;
}

/*
 * A round does not wait long for an upload of a whole log. But a tiered topic keeps no piece either, once its tier has
 * passed the last index. That upload has only the newest records, and without it the point would be incomplete.
 */
static bool stores_old_records(struct upload *u)
{
	const struct backup_partition *p = backup_partition_of(&u->object.job);

	if (u->index.pieces_n > 0)
		return false;
	return p->index.name.random == 0 || u->index.end < p->end;
}

/* The cut is given up if records that it needs have left the disk, or if the last index is past it already. */
static void plan_upload(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	struct part_view now;

	if (!view_log(u, &now)) {
		tier_job_end(job, E_FENCED);
		return;
	}
	if (now.high_watermark < job->view.high_watermark && u->polls++ < COMMIT_POLLS) {
		tier_job_sleep(job, COMMIT_POLL_US, plan_upload);
		return;
	}
	u->cut.is_short = now.high_watermark < job->view.high_watermark;
	u->purge_offset = part_purge_offset(job->t->env->table, job->replica->slot);
	u->local_start = now.local_log_start;
	if (u->cut.is_short)
		job->view.high_watermark = now.high_watermark;
	if (u->cursor.index.end > job->view.end && u->cursor.index.leader_epoch == job->leader_epoch)
		move_cut(u, &now);
	bool is_planned = try_plan(u);

	if (!is_planned || (!has_whole_cut(u) && u->index.end < now.local_log_start)) {
		move_cut(u, &now);
		is_planned = try_plan(u);
	}
	if (!is_planned) {
		backup_partition_of(job)->is_useless = u->is_deleted && job->node.end > job->view.end;
		tier_job_end(job, E_AGAIN);
		return;
	}
	choose_sequence(u);
	struct backup_partition *p = backup_partition_of(job);

	if (stores_old_records(u))
		p->is_slow = true;
	/* Rounds go on without a slow partition, so the backup ages until this upload ends. A first backup may. */
	if (p->is_slow && p->index.name.random != 0)
		job->is_backup_aging = true;
	put_next_piece(job);
}

/* ---- whether the log continues the last index (BACKUP-6) ---- */

/* -1: not known. */
static int32_t local_epoch(const struct upload *u, const struct backup_index_piece *piece)
{
	const struct tier_job *job = &u->object.job;
	struct part_table *table = job->t->env->table;

	return piece->end > u->local_start && piece->end > part_purge_offset(table, job->replica->slot) ?
		       part_epoch_at(table, job->replica->slot, piece->end - 1) :
		       -1;
}

/* From the last piece on, until one ends as the log does there. One that cannot be compared is uploaded again. */
static void compare_next_piece(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	struct part_view now;

	if (!view_log(u, &now)) {
		tier_job_end(job, E_FENCED);
		return;
	}
	if (u->matching == 0) {
		plan_upload(job);
		return;
	}
	const struct backup_index_piece *piece = &u->cursor.index.pieces[u->matching - 1];
	struct part_history stored = { .digest = piece->digest }, local = { .digest = PART_DIGEST_NONE };
	int32_t epoch = local_epoch(u, piece);
	bool differs = piece->end > now.end || (epoch >= 0 && piece->last_epoch >= 0 && epoch != piece->last_epoch);

	if (!differs && stored.digest > 0 && !read_digest(u, piece->end, compare_next_piece, &local.digest))
		return;
	differs |= local.digest > 0 && part_compare_histories(stored, local) == PART_OTHER_HISTORY;
	if (!differs && (local.digest > 0 || stored.digest == 0)) {	/* an earlier release's has only its epoch */
		plan_upload(job);
		return;
	}
	u->has_lost |= differs;
	u->matching--;
	tier_job_sleep(job, 0, compare_next_piece);
}

/* A restore gives the same batches its own leader epoch. */
static void adopt_restored_pieces(struct upload *u, const struct part_view *now)
{
	struct backup_index_piece *pieces = u->cursor.index.pieces;

	while (u->matching > 0 && pieces[u->matching - 1].end > now->end)
		u->matching--;
	for (int32_t i = 0; i < u->matching; i++) {
		pieces[i].last_epoch = local_epoch(u, &pieces[i]);
		pieces[i].digest = PART_DIGEST_NONE;
	}
}

static void compare_pieces(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	const struct backup_partition *p = backup_partition_of(job);
	const struct backup_index *base = &u->cursor.index;
	struct backup_topic topic;
	struct part_view now;

	if (!view_log(u, &now)) {
		tier_job_end(job, E_FENCED);
		return;
	}
	if (!meta_backup_decode(meta_backup_node(job->t->catalog, BACKUP_TOPICS, &job->topic_id, -1),
				&wire_backup_topic, &u->cursor.arena, &topic))
		topic = (struct backup_topic){ .restored_epoch = 0 };
	u->local_start = now.local_log_start;
	u->matching = base->pieces_n;
	if (base->leader_epoch < topic.restored_epoch) {
		if (topic.reusable_below > 0 && u->cursor.name.version >= (uint64_t)topic.reusable_below)
			u->matching = 0;
		adopt_restored_pieces(u, &now);
	} else if (base->claim < meta_backup_state(job->t->catalog)->term_claim) {
		/* After a take-over the store may be an incomplete copy, or may have been purged in part (BACKUP-7). */
		u->matching = 0;
	} else if (!tier_name_eq(u->cursor.name, p->index.name) || p->generation != now.generation) {
		compare_next_piece(job);
		return;
	}
	u->has_lost = u->matching < base->pieces_n;
	plan_upload(job);
}

/* ---- the last index ---- */

static void open_cursor(struct tier_job *job);

/* A new leader looks among the last rounds first, so that it does not list all that the points keep. */
static void widen_listing(struct upload *u)
{
	int64_t complete = meta_backup_round(u->object.job.t->catalog)->complete_number;

	u->listed_span = u->listed_span > 0 ? u->listed_span * WIDER_LISTING :
					      backup_interval_ms(u->object.job.t) + BACKUP_ROUND_STEP;
	bool is_part = complete - u->listed_span > BACKUP_FIRST_ROUND &&
		       u->listed_span < u->object.job.t->limits.backup_retention_ms / WIDER_LISTING;

	u->cursor.list_from = is_part ? (uint64_t)(complete - u->listed_span) : 0;
}

static void on_open(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;

	if (job->err == E_NOENT && u->cursor.wanted_bytes == 0) {	/* a former leader has replaced it */
		tier_job_end(job, E_AGAIN);
		return;
	}
	if (tier_job_repeats_load(job, open_cursor))
		return;
	job->reason = NULL;
	if (job->err == E_NOENT)
		backup_partition_of(job)->damaged_ms = tier_time_ms(job->t);
	if (job->err == E_NOENT || (job->err == OK && u->cursor.name.random == 0 && u->cursor.list_from > 0)) {
		u->cursor.wanted = (struct tier_name){ 0, 0 };
		u->cursor.wanted_bytes = 0;
		widen_listing(u);
		open_cursor(job);
		return;
	}
	u->is_unreadable = job->err != OK;
	confirm_leadership(u, compare_pieces);
}

static void open_cursor(struct tier_job *job)
{
	job->next = on_open;
	job->tolerated = TIER_ANY_ERROR;
	backup_cursor_open(&((struct upload *)job)->cursor);
}

static void begin(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	struct backup_partition *p = backup_partition_of(job);

	u->is_deleted = !image_topic_by_id(job->t->image, &job->topic_id, &(struct image_topic){ .internal = false });
	u->cut = p->cut;
	u->tail.job = job;
	u->object.bytes_per_s = job->t->limits.tier_copy_rate;
	job->view = u->cut.view;
	job->node = u->cut.node;
	pacer_begin_job(&p->backlog, max(p->end, job->view.local_log_start), job->view.end, PACER_CATCH_UP);
	job->backlog = p->backlog;
	backup_bind_cursor(job, &u->cursor);
	u->cursor.tier = CURSOR_NO_TIER;
	if (p->index.name.version >= BACKUP_FIRST_ROUND) {
		u->cursor.wanted = p->index.name;
		u->cursor.wanted_bytes = (uint32_t)p->index.bytes;
		if (!p->is_dirty)	/* a scrub may have found that the store has lost it */
			u->cursor.wanted_body = p->index_body;
	} else {
		widen_listing(u);
	}
	tier_job_as_owner(job, open_cursor);
}

static void release(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;

	tier_local_release(&u->tail);
	backup_cursor_release(&u->cursor);
	mem_free(u->index.pieces);
	mem_free(u->index.histories);
}

const struct tier_job_type backup_upload_job = {
	.failure = "a partition could not be backed up: retrying",
	.lane = TIER_LANE_BACKUP,
	.errors = COUNT_BACKUP_ERRORS,
	.bytes = sizeof(struct upload),
	.begin = begin,
	.release = release,
};
