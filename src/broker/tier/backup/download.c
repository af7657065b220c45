/*
 * download.c - fills a partition of a topic that is being restored. Batches keep their offsets, as a mirror's do. The
 * log's end is all the progress there is, so any leader goes on where another has stopped.
 */
#include "base/be.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/vector.h"
#include "broker/backup_waits.h"
#include "broker/part_conf.h"
#include "broker/tier/backup/backup.h"
#include "part/role.h"
#include "wire/batch.h"

#define POLL_US 5000
#define RETRY_US 200000
#define REPORT_US 1000000
#define PRODUCER_ID_AT 43		/* in a batch */
#define RETIRED_PRODUCER (INT64_C(1) << 62)	/* no producer is given an id with this bit */

struct download {
	struct tier_job job;
	struct backup_cursor cursor;
	int64_t start, end;
	int64_t offset;			/* the next one to read; the log may end below it */
	int64_t awaited;		/* the high watermark before the next read */
	int64_t lost;			/* offsets that this job has passed over */
	bool accepts_loss, takes_back;
	uint32_t failures;		/* in a row */
	uint64_t reported_us;
	int n;
	int64_t queued_end;
	struct part_batch batches[PART_BATCHES_MAX];
	uint8_t heads[PART_BATCHES_MAX][BATCH_MARKER_BYTES];	/* or whole batches of our own */
};

static uint64_t count_replicas(const struct tier_job *job)
{
	struct image_topic topic;
	struct image_part part;

	if (!image_topic_by_id(job->t->image, &job->topic_id, &topic))
		return 1;
	if (!image_part(job->t->image, &topic, job->partition, &part))
		return 1;
	return (uint64_t)part.replicas_n;
}

static void report_progress(struct download *d, bool is_done, const char *error)
{
	struct tier_job *job = &d->job;
	const struct backup_progress progress = { .offset = job->view.end,
						  .is_done = is_done,
						  .error = str_of(error),
						  .lost = d->lost,
						  .is_overloaded = d->cursor.op.is_overloaded };
	char room[META_PATH_MAX];

	d->reported_us = tier_now_us(job->t);
	backup_set_node(job->t, meta_backup_path(BACKUP_PROGRESS, &job->topic_id, job->partition, room),
			&wire_backup_progress, &progress);
}

/* ---- appends ---- */

static int append_queue(struct download *d)
{
	struct tier_job *job = &d->job;
	struct role_env *env = job->t->env;
	const struct part_conf conf = part_conf_of(&job->conf);
	struct part_appended done;
	int n = d->n;

	if (n == 0)
		return OK;
	d->n = 0;
	int err = part_append_mirrored(env->table, job->replica->slot, &job->topic_id, job->partition,
				       job->leader_epoch, &conf, d->batches, n, tier_time_ms(job->t), &done);

	bell_mark_mask(env->bells, done.wake_mask & ~(UINT64_C(1) << env->proc), job->replica->slot);
	for (int i = 0; i < n && err == OK; i++)
		err = d->batches[i].err;
	return err;
}

/* Changes *head and its copy where the restored batch has to differ from the stored one. */
static void adapt_head(const struct download *d, uint8_t *copy, const uint8_t *batch, struct batch_head *head)
{
	/* The backup may still have the values of its tombstones, so readers need another delete.retention.ms. */
	batch_clear_horizon(copy, batch, head);

	/* A producer that still runs is far ahead of its last restored batch, and would die of that gap. */
	if (!d->takes_back || head->producer_id < 0 || mutant(TAKE_BACK_KEEPS_PRODUCERS))
		return;
	head->producer_id |= RETIRED_PRODUCER;
	be64_put(copy + PRODUCER_ID_AT, (uint64_t)head->producer_id);
	batch_seal_copy(copy, batch, head);
}

static int queue_batch(struct download *d, const uint8_t *batch)
{
	struct batch_head head;

	if (batch_parse(batch, BATCH_HEAD, &head) != OK)
		return E_BAD;
	memmove(d->heads[d->n], batch, BATCH_HEAD);
	adapt_head(d, d->heads[d->n], batch, &head);
	d->batches[d->n] = (struct part_batch){
		.head = d->heads[d->n], .rest = batch + BATCH_HEAD, .rest_len = head.bytes - BATCH_HEAD,
		.records = (uint32_t)head.last_offset_delta + 1, .max_timestamp = head.max_timestamp,
		.producer_id = head.producer_id, .producer_epoch = head.producer_epoch,
		.base_sequence = head.base_sequence, .transactional = (head.attributes & BATCH_TRANSACTIONAL) != 0,
		.control = (head.attributes & BATCH_CONTROL) != 0,
	};
	d->queued_end = batch_last_offset(&head) + 1;
	return ++d->n == PART_BATCHES_MAX ? append_queue(d) : OK;
}

static int queue_gap(struct download *d, int64_t until)
{
	int err = OK;

	while (d->queued_end < until && err == OK) {
		int64_t offsets = until - d->queued_end;

		batch_make_gap(d->heads[d->n], d->queued_end, (int32_t)min(offsets, INT32_MAX),
			       d->job.leader_epoch);
		err = queue_batch(d, d->heads[d->n]);
	}
	return err;
}

/* One that began after the backup's end is a client's: the topic has been released, and this process lags. */
static int abort_transactions(struct download *d, int64_t below)
{
	struct tier_job *job = &d->job;
	struct role_env *env = job->t->env;
	struct part_producer_seen *seen = NULL;
	uint32_t n = 64;
	int err = E_LIMIT;

	while (err == E_LIMIT) {
		uint64_t wake = 0;

		vector_resize(seen, n);
		err = part_producers(env->table, job->replica->slot, &job->topic_id, job->partition, seen, n, &n,
				     &wake);
		bell_mark_mask(env->bells, wake, job->replica->slot);
	}
	for (uint32_t i = 0; i < n && err == OK && d->queued_end < below; i++) {
		if (seen[i].txn_start < 0 || seen[i].txn_start >= d->end)
			continue;
		batch_marker(d->heads[d->n], d->queued_end, job->leader_epoch, seen[i].id, seen[i].epoch,
			     mutant(RESTORE_COMMITS_OPEN) ? BATCH_COMMIT : BATCH_ABORT,
			     max(seen[i].coordinator_epoch, 0), tier_time_ms(job->t));
		err = queue_batch(d, d->heads[d->n]);
	}
	mem_free(seen);
	return err ? err : append_queue(d);
}

/* Appends the next piece of the run. *ret_bytes 0: nothing was left of it. */
static int append_piece(struct download *d, uint64_t *ret_bytes)
{
	const uint8_t *p = d->cursor.body.p, *batch;
	size_t len = d->cursor.body.len;
	struct batch_head head;
	uint64_t piece = backup_download_piece_bytes(d->job.t);
	int err = OK;

	*ret_bytes = 0;
	while (err == OK && batch_next(&p, &len, &head, &batch) == OK && head.base_offset < d->cursor.next &&
	       head.base_offset < d->end && *ret_bytes < piece) {
		if (head.base_offset < d->queued_end || batch_last_offset(&head) < d->offset || batch_is_filler(&head))
			continue;
		err = queue_gap(d, head.base_offset);
		err = err ? err : queue_batch(d, batch);
		*ret_bytes += head.bytes;
	}
	return err ? err : append_queue(d);
}

/* ---- steps ---- */

/* False: the job has ended. */
static bool refresh_view(struct download *d)
{
	struct tier_job *job = &d->job;

	if (part_view(job->t->env->table, job->replica->slot, &job->topic_id, job->partition, &job->view) != OK ||
	    !job->view.leads || job->view.leader_epoch != job->leader_epoch) {
		tier_job_end(job, E_FENCED);
		return false;
	}
	d->n = 0;
	d->queued_end = job->view.end;
	return true;
}

/* A busy lock only means that the step is repeated. */
static void continue_after_append(struct download *d, int err, tier_step *again, tier_step *next)
{
	struct tier_job *job = &d->job;

	if (err == OK || err == E_AGAIN) {
		tier_job_sleep(job, err == OK ? 0 : POLL_US, err == OK ? next : again);
		return;
	}
	if (err == E_NOSPC)
		report_progress(d, false, "the leader's disk is full");
	tier_job_fail(job, err, "the records could not be appended", NULL);
}

static void finish(struct tier_job *job)
{
	struct download *d = (struct download *)job;
	struct role_env *env = job->t->env;
	uint64_t wake = 0;

	if (!refresh_view(d))
		return;
	int err = queue_gap(d, d->end);

	err = err ? err : append_queue(d);
	err = err ? err : abort_transactions(d, INT64_MAX);
	if (err == OK && job->view.high_watermark < d->queued_end)
		err = E_AGAIN;
	if (err == OK && job->view.log_start < d->start)
		err = part_set_log_start(env->table, job->replica->slot, d->start, &wake);
	bell_mark_mask(env->bells, wake, job->replica->slot);
	if (err == OK) {
		report_progress(d, true, "");
		job->runner->retry_us = tier_now_us(job->t) + REPORT_US;
	}
	continue_after_append(d, err, finish, tier_job_done);
}

static void read_next_run(struct tier_job *job);
static void open_cursor(struct tier_job *job);

/* The markers of open transactions may be among the offsets that are passed. */
static void pass_offsets(struct tier_job *job)
{
	struct download *d = (struct download *)job;

	if (refresh_view(d))
		continue_after_append(d, abort_transactions(d, d->offset), pass_offsets, read_next_run);
}

static void append_run(struct tier_job *job)
{
	struct download *d = (struct download *)job;

	if (!refresh_view(d))
		return;
	uint64_t wait_us = backup_download_wait_us(job->t);

	if (wait_us > 0) {
		tier_job_sleep(job, wait_us, append_run);
		return;
	}
	struct download_piece piece = { .replica = *job->replica, .began_us = tier_now_us(job->t) };
	int err = append_piece(d, &piece.bytes);

	if (err == OK && piece.bytes > 0) {
		piece.end = d->queued_end;
		piece.replicas = count_replicas(job);
		backup_download_note_append(job->t, piece);
		d->awaited = job->view.end;
		tier_job_sleep(job, 0, append_run);
		return;
	}
	if (err == OK)
		d->offset = d->cursor.next;
	continue_after_append(d, err, append_run, read_next_run);
}

/* An object may be missing because the original has replaced it, so the index is read again first. */
static void on_failure(struct download *d, bool is_read)
{
	struct tier_job *job = &d->job;

	if (++d->failures < TIER_LOST_AFTER) {
		tier_job_sleep(job, RETRY_US, open_cursor);
	} else if (is_read && d->accepts_loss && backup_is_bad_object(job->err)) {
		tier_job_log(job, LOG_ERROR,
			     "records are missing from the backup, and the restore continues after them",
			     " first_offset=", d->offset, NULL);
		d->failures = 0;
		d->lost += min(d->cursor.next, d->end) - d->offset;
		d->offset = min(d->cursor.next, d->end);
		pass_offsets(job);
	} else {
		report_progress(d, false, d->cursor.message);
		tier_job_end(job, job->err);
	}
}

static void on_run(struct tier_job *job)
{
	struct download *d = (struct download *)job;

	if (job->err != OK) {
		on_failure(d, true);
		return;
	}
	d->failures = 0;
	append_run(job);
}

static void read_next_run(struct tier_job *job)
{
	struct download *d = (struct download *)job;

	if (!refresh_view(d))
		return;
	d->offset = max(d->offset, job->view.end);
	if (d->offset >= d->end) {
		finish(job);
	} else if (job->view.high_watermark < d->awaited) {
		tier_job_sleep(job, POLL_US, read_next_run);
	} else if (d->takes_back && !backup_has_room_to_wait(job->t->env)) {
		/* The rest of the volume is for the topics that are in use. */
		report_progress(d, false, "the leader's disk is nearly full");
		tier_job_fail(job, E_NOSPC, "the volume has too little free space", NULL);
	} else {
		if (d->failures == 0 && tier_now_us(job->t) >= d->reported_us + REPORT_US)
			report_progress(d, false, "");
		job->next = on_run;
		job->tolerated = TIER_ANY_ERROR;
		backup_cursor_read(&d->cursor, d->offset);
	}
}

/* Without a point, the start rises if the original runs and its retention has gone on. */
static void on_open(struct tier_job *job)
{
	struct download *d = (struct download *)job;

	if (job->err != OK &&
	    !(d->accepts_loss && backup_is_bad_object(job->err) && d->failures + 1 >= TIER_LOST_AFTER)) {
		on_failure(d, false);
	} else if (d->cursor.start > d->offset) {
		d->offset = d->start = min(d->cursor.start, d->end);
		pass_offsets(job);
	} else {
		read_next_run(job);
	}
}

static void open_cursor(struct tier_job *job)
{
	job->next = on_open;
	job->tolerated = TIER_ANY_ERROR;
	backup_cursor_open(&((struct download *)job)->cursor);
}

static void choose_index(struct download *d, const struct backup_download *plan)
{
	if (d->job.partition >= plan->indexes_n) {
		d->cursor.until_ms = plan->until_ms;
		d->cursor.is_tiered = d->job.conf.tiered;
		return;
	}
	const struct backup_download_index *index = &plan->indexes[d->job.partition];

	d->cursor.tier = CURSOR_NAMED_TIER;
	d->cursor.wanted = (struct tier_name){ (uint64_t)index->sequence, (uint64_t)index->random };
	d->cursor.wanted_bytes = (uint32_t)index->bytes;
}

static bool read_plan(struct download *d)
{
	struct tier_job *job = &d->job;
	struct backup_download plan;
	struct image_topic topic;
	struct arena arena;

	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	bool is_valid = image_topic_by_id(job->t->image, &job->topic_id, &topic) &&
			wire_decode(&wire_backup_download, 0, topic.mirror.record.p, (size_t)topic.mirror.record.len,
				    &arena, &plan) == OK &&
			job->partition < plan.starts_n && job->partition < plan.ends_n;

	if (is_valid) {
		d->offset = d->start = plan.starts[job->partition];
		d->end = plan.ends[job->partition];
		d->accepts_loss = plan.accepts_loss;
		d->takes_back = plan.takes_back;
		d->cursor.backup_id = plan.source_id;
		d->cursor.topic_id = plan.topic_id;
		choose_index(d, &plan);
		if (job->t->env->source_store && !uuid_eq(&plan.source_id, &job->t->cluster_id))
			d->cursor.store = job->t->env->source_store;
	}
	arena_release(&arena);
	return is_valid && d->start >= 0 && d->start <= d->end && d->end < INT64_C(1) << 48;
}

static void begin(struct tier_job *job)
{
	struct download *d = (struct download *)job;

	backup_bind_cursor(job, &d->cursor);
	d->reported_us = tier_now_us(job->t);
	if (!read_plan(d))
		tier_job_fail(job, E_BAD, "the topic's metadata does not say what to restore", NULL);
	else if (d->start < d->end)
		open_cursor(job);
	else
		finish(job);
}

static void release(struct tier_job *job)
{
	backup_cursor_release(&((struct download *)job)->cursor);
}

const struct tier_job_type backup_download_job = {
	.failure = "a partition could not be restored: retrying",
	.lane = TIER_LANE_DOWNLOAD,
	.errors = COUNT_BACKUP_ERRORS,
	.bytes = sizeof(struct download),
	.begin = begin,
	.release = release,
};
