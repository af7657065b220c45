/* object.c - see object.h. */
#include "broker/tier/steps/object.h"

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/vector.h"
#include "broker/throttle.h"
#include "broker/tier/steps/local_read.h"
#include "part/recovery/damage.h"
#include "part/tiered_reads.h"
#include "tier/builder.h"
#include "wire/batch.h"

#define CHUNK_BYTES (128U << 10)	/* stays in the processor's cache between the copy and the checksums */
#define STEP_BYTES (4U << 20)		/* in one turn of the loop */
#define BUILDERS_MAX 2			/* one takes some 30 MB where a partition has very many producers */
#define BUILDER_WAIT_US 5000
#define ABORTED_FIRST 64
#define ABORTED_MAX (1U << 20)
#define UNREADABLE "the local segment is damaged or cannot be read"

struct scan {
	struct tier_frame frame;
	struct tier_load *previous_footer;
	struct tier_builder *builder;
	struct tier_local_read read;
	uint64_t scanned;
	uint32_t crc;			/* of the object, so far */
	uint8_t chunk[CHUNK_BYTES];
};

static struct scan *scan_of(const struct tier_job *job)
{
	return (struct scan *)job->frame;
}

/* A first backup reads cold segments for hours. Tiered uploads must not wait for its builders, or the volume fills. */
static uint32_t *count_of_builders(const struct tier_job *job)
{
	return job->in_backup ? &job->t->backup_builders : &job->t->tier_builders;
}

static void free_builder(struct tier_job *job)
{
	struct scan *s = scan_of(job);

	*count_of_builders(job) -= s->builder != NULL;
	tier_builder_free(s->builder);
	s->builder = NULL;
}

static void release(struct tier_job *job)
{
	tier_local_release(&scan_of(job)->read);
	free_builder(job);
}

static int finish_footer(struct tier_object_job *o)
{
	struct tier_job *job = &o->job;
	struct scan *s = scan_of(job);
	struct part_aborted *aborted = NULL;
	uint32_t n = 0;
	int err = o->is_hole || mutant(TIER_FORGETS_ABORTED) ? OK : E_LIMIT;

	for (uint32_t max = ABORTED_FIRST; err == E_LIMIT && max <= ABORTED_MAX; max *= 4) {
		vector_resize(aborted, max);
		err = part_aborted(job->t->env->table, job->replica->slot, &job->view, o->start,
				   tier_builder_end(s->builder), aborted, max, &n);
	}
	if (!err)
		err = tier_builder_finish(s->builder, aborted, n, &job->body, &o->entry);
	mem_free(aborted);
	o->last_epoch = tier_builder_last_epoch(s->builder);
	o->has_gaps = tier_builder_has_gaps(s->builder);
	free_builder(job);
	return err;
}

static void put_object(struct tier_object_job *o)
{
	struct tier_job *job = &o->job;
	struct scan *s = scan_of(job);
	const struct part_range *range = &s->read.range;
	struct tier *t = job->t;
	struct part_view now;
	int err = finish_footer(o);

	/* Retention may have removed the aborted index while it was read. */
	if (part_view(t->env->table, job->replica->slot, &job->topic_id, job->partition, &now) != OK ||
	    (now.local_log_start > o->start && now.local_log_start >= o->end && !o->is_hole))
		err = E_FENCED;
	if (err) {
		tier_job_fail(job, err, "the segment's footer could not be made", NULL);
		return;
	}
	o->entry.name = tier_job_new_name(job);
	if (range->len > o->charged_bytes)
		throttle_charge(&t->throttle, o->bytes_per_s, range->len - o->charged_bytes, tier_now_us(t));
	o->charged_bytes = 0;
	const struct store_put body = { .file = range->file,
					.file_off = range->off,
					.file_len = range->len,
					.memory = job->body.p,
					.memory_len = job->body.len,
					.bytes_per_s = o->bytes_per_s,
					.urgency = tier_local_urgency(job),
					.has_crc = true,
					.crc = crc32c(s->crc, job->body.p, job->body.len) };

	tier_job_put(job, TIER_SEGMENT, o->entry.name, body, tier_job_return_soon);
}

static void fail_as_damaged(struct tier_object_job *o, int err)
{
	struct tier_job *job = &o->job;
	struct scan *s = scan_of(job);

	part_suspect_damage(job->t->env->table, job->replica->slot, tier_builder_end(s->builder));
	tier_job_fail(job, err == E_AGAIN ? E_IO : err, UNREADABLE, NULL);
}

static uint64_t step_bytes(const struct scan *s)
{
	uint64_t left = s->read.range.len - s->scanned;

	return min(left, STEP_BYTES);
}

static void scan_next(struct tier_job *job);

static void scan_warm_bytes(struct tier_job *job)
{
	struct tier_object_job *o = (struct tier_object_job *)job;
	struct scan *s = scan_of(job);
	struct disk *disk = job->t->env->disk;
	int err = OK;

	for (uint64_t until = s->scanned + step_bytes(s); !err && s->scanned < until;) {
		size_t wanted = until - s->scanned < CHUNK_BYTES ? (size_t)(until - s->scanned) : CHUNK_BYTES;
		size_t got = 0;

		err = disk->calls->pread(disk, s->read.range.file, s->chunk, wanted,
					 s->read.range.off + s->scanned, &got);
		if (!err)
			err = got < wanted ? E_SHORT : tier_builder_feed(s->builder, s->chunk, got);
		s->crc = crc32c(s->crc, s->chunk, got);
		s->scanned += got;
	}
	if (err)
		fail_as_damaged(o, err);
	else if (s->scanned < s->read.range.len)
		tier_job_sleep(job, 0, scan_next);
	else
		put_object(o);
}

static void scan_next(struct tier_job *job)
{
	struct scan *s = scan_of(job);
	struct disk *disk = job->t->env->disk;

	if (disk->calls->is_warm(disk, s->read.range.file, s->read.range.off + s->scanned, step_bytes(s)))
		scan_warm_bytes(job);
	else
		tier_local_warm(&s->read, s->read.range.off + s->scanned, step_bytes(s), scan_warm_bytes);
}

static void find_range(struct tier_job *job)
{
	struct tier_object_job *o = (struct tier_object_job *)job;
	struct scan *s = scan_of(job);
	int err = tier_local_find(&s->read, o->start, o->end, o->max_bytes);

	if (err == E_AGAIN && s->read.cold_reads <= TIER_WARM_ATTEMPTS) {
		tier_local_warm(&s->read, s->read.range.off, s->read.range.len, find_range);
	} else if (err) {
		tier_job_fail(job, err == E_RANGE ? E_FENCED : err, UNREADABLE, NULL);
	} else if (s->read.range.len > 0) {
		scan_next(job);
	} else if (part_files_are_short(job->t->env->table)) {
		tier_job_end(job, E_AGAIN);
	} else {
		tier_job_return_soon(job);
	}
}

static void put_hole(struct tier_object_job *o)
{
	struct tier_job *job = &o->job;
	struct scan *s = scan_of(job);
	int64_t offsets = o->end - o->start;
	uint8_t batch[BATCH_HEAD];
	int32_t epoch = part_epoch_at(job->t->env->table, job->replica->slot, o->start);

	batch_make_gap(batch, o->start, (int32_t)min(offsets, INT32_MAX), max(epoch, 0));
	buf_put(&job->body, batch, sizeof batch);
	s->read.range = (struct part_range){ .file = -1 };
	if (tier_builder_feed(s->builder, batch, sizeof batch) != OK)
		tier_job_end(job, E_BAD);
	else
		put_object(o);
}

static void begin_footer(struct tier_job *job)
{
	struct tier_object_job *o = (struct tier_object_job *)job;
	struct scan *s = scan_of(job);
	const struct tier_footer *previous = s->previous_footer ? s->previous_footer->footer : NULL;

	if (*count_of_builders(job) == BUILDERS_MAX) {
		tier_job_sleep(job, BUILDER_WAIT_US, begin_footer);
		return;
	}
	s->builder = tier_builder_new(&(struct tier_build){
		.topic_id = job->topic_id, .partition = job->partition, .start = o->start,
		.log_start = job->view.log_start, .previous = previous && previous->end == o->start ? previous : NULL,
		.previous_segment = o->previous, .run_bytes = tier_run_bytes,
		.now_ms = tier_time_ms(job->t),
		.producer_expiration_ms = job->conf.producer_age_ms + cluster_time(job->t->env).expiry_lag_ms });
	*count_of_builders(job) += s->builder != NULL;
	if (s->previous_footer)
		tier_load_release(s->previous_footer);
	if (!s->builder)
		tier_job_fail(job, E_BAD, "the producer state in the last footer is invalid", NULL);
	else if (o->is_hole)
		put_hole(o);
	else
		find_range(job);
}

void tier_charge_object(struct tier_object_job *o, uint64_t bytes, uint64_t now_us)
{
	struct tier *t = o->job.t;

	o->bytes_per_s = t->limits.tier_copy_rate;
	o->charged_bytes = bytes;
	if (atomic_load(&t->throttle) < now_us)	/* time that was not used allows no burst */
		atomic_store(&t->throttle, now_us);
	throttle_charge(&t->throttle, o->bytes_per_s, bytes, now_us);
}

void tier_put_object(struct tier_object_job *o, struct tier_load *previous_footer, tier_step *next)
{
	struct scan *s = tier_job_enter(&o->job, sizeof *s, release, next);

	s->previous_footer = previous_footer;
	s->read.job = &o->job;
	o->entry = (struct tier_entry){ .start = o->start, .end = o->start };
	o->job.body.len = 0;
	begin_footer(&o->job);
}
