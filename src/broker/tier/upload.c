/*
 * upload.c - copies the closed segment that follows the tier's end: reads it once to check its batches and to build the
 * footer, stores the object, then the manifest, and commits (TIER-1 to TIER-3).
 */
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "broker/throttle.h"
#include "broker/tier/job.h"
#include "part/compaction/purge.h"
#include "part/recovery/damage.h"
#include "tier/builder.h"
#include "wire/batch.h"

#define PIECE_BYTES (128U << 10)	/* stays in the processor's cache between the copy and the checksums */
#define STEP_BYTES (4U << 20)		/* in one turn of the loop */
#define BUILDERS_MAX 2			/* one takes some 30 MB where a partition has very many producers */
#define BUILDER_WAIT_US 5000
#define ABORTED_FIRST 64
#define ABORTED_MAX (1U << 20)
#define WARM_ATTEMPTS 20		/* for the headers that lead to the first batch */
#define UNREADABLE "the local segment is damaged or cannot be read"

struct upload {
	struct tier_job job;
	int64_t start;
	struct tier_builder *builder;
	struct part_range range;
	bool has_range;
	uint64_t scanned;
	uint32_t crc;			/* of the object, so far */
	uint32_t warm_attempts;
	struct disk_op warm;
	struct tier_entry entry;
	int32_t last_epoch;
	uint8_t piece[PIECE_BYTES];
};

static void release_range(struct upload *u)
{
	if (u->has_range)
		part_range_release(u->job.t->env->table, &u->range);
	u->has_range = false;
}

static void release_builder(struct upload *u)
{
	u->job.t->builders -= u->builder != NULL;
	tier_builder_free(u->builder);
	u->builder = NULL;
}

static void release(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;

	release_range(u);
	release_builder(u);
}

static bool fills_hole(const struct upload *u)
{
	return u->start < u->job.view.local_log_start;
}

/* ---- the manifest and the commit ---- */

static void delete_old_manifest(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	const struct tier_manifest *m = &job->manifest;
	struct tier_key old = { job->topic_id, job->partition, TIER_MANIFEST, tier_manifest_name(&job->node) };

	job->replica->confirmed = true;
	tier_loader_add_manifest(job->t->loader, m);
	tier_count(job->t, COUNT_TIER_COPY_BYTES, u->entry.bytes);
	if (fills_hole(u))
		tier_job_log(job, 3, "records are neither on the leader nor in the store: the log goes on after them",
			     " first_offset=", u->start, "Look for missing segment files earlier in this log.");
	if (job->node.start < job->node.end &&
	    !(m->older_n > 0 && tier_name_eq(m->older[m->older_n - 1].name, old.name)))
		tier_job_doom(job, &old);
	tier_job_delete(job, tier_job_done);
}

static void commit_upload(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	struct part_table *table = job->t->env->table;
	const struct meta_tier *node = &job->node;
	const struct tier_entry first = { .end = node->first_end, .max_timestamp = node->first_timestamp,
					  .bytes = node->first_bytes };
	struct part_view now;

	if (part_view(table, job->replica->slot, &job->topic_id, &now) != OK ||
	    now.generation != job->view.generation) {
		tier_job_end(job, E_FENCED);
		return;
	}
	tier_job_propose_manifest(job, &job->manifest, node->start < node->end ? &first : &u->entry);
	job->proposal.last_epoch = u->last_epoch;
	/* A batch that only stands for missing offsets may have another epoch on each replica. */
	if (fills_hole(u) || part_purge_offset(table, job->replica->slot) >= u->entry.end)
		job->proposal.last_epoch = -1;
	tier_job_commit(job, delete_old_manifest);
}

static void put_manifest(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;

	release_range(u);
	if (job->current.manifest)
		tier_manifest_copy(&job->manifest, job->current.manifest);
	else
		tier_manifest_init(&job->manifest, &job->topic_id, job->partition);
	if (tier_manifest_append(&job->manifest, &u->entry, tier_manifest_segments) != OK)
		tier_job_fail(job, E_BAD, "the manifest does not end where the catalog does", NULL);
	else
		tier_job_put_manifest(job, commit_upload);
}

/* ---- the object ---- */

static int finish_footer(struct upload *u)
{
	struct tier_job *job = &u->job;
	struct part_aborted *aborted = NULL;
	uint32_t n = 0;
	int err = fills_hole(u) || mutant(TIER_FORGETS_ABORTED) ? OK : E_LIMIT;

	for (uint32_t max = ABORTED_FIRST; err == E_LIMIT && max <= ABORTED_MAX; max *= 4) {
		aborted = mem_resize(aborted, max * sizeof *aborted);
		err = part_aborted(job->t->env->table, job->replica->slot, &job->view, u->start,
				   tier_builder_end(u->builder), aborted, max, &n);
	}
	if (!err)
		err = tier_builder_finish(u->builder, aborted, n, &job->body, &u->entry);
	mem_free(aborted);
	u->last_epoch = tier_builder_last_epoch(u->builder);
	release_builder(u);
	return err;
}

static void put_object(struct upload *u)
{
	struct tier_job *job = &u->job;
	struct tier *t = job->t;
	struct part_view now;
	int err = finish_footer(u);

	/* Retention may have removed the aborted index while it was read. */
	if (part_view(t->env->table, job->replica->slot, &job->topic_id, &now) != OK ||
	    (now.local_log_start > u->start && now.local_log_start >= job->upload_end && !fills_hole(u)))
		err = E_FENCED;
	if (err) {
		tier_job_fail(job, err, "the segment's footer could not be made", NULL);
		return;
	}
	u->entry.name = tier_job_new_name(job);
	throttle_charge(&t->throttle, job->upload_rate, u->range.len, tier_now_us(t));
	tier_job_put(job, TIER_SEGMENT, u->entry.name, (struct store_put){
		.file = u->range.file, .file_off = u->range.off, .file_len = u->range.len,
		.memory = job->body.p, .memory_len = job->body.len, .bytes_per_s = job->upload_rate,
		.has_crc = true, .crc = crc32c(u->crc, job->body.p, job->body.len) }, put_manifest);
}

static void fail_as_damaged(struct upload *u, int err)
{
	struct tier_job *job = &u->job;

	part_suspect_damage(job->t->env->table, job->replica->slot, tier_builder_end(u->builder));
	tier_job_fail(job, err == E_AGAIN ? E_IO : err, UNREADABLE, NULL);
}

static void on_warm(struct disk_op *op, int err)
{
	(void)err;			/* the read that follows tells */
	tier_job_resume((struct tier_job *)((char *)op - offsetof(struct upload, warm)), OK);
}

static void warm_up(struct upload *u, uint64_t position, uint64_t bytes, tier_step *next)
{
	struct disk *disk = u->job.t->env->disk;

	u->job.next = next;
	u->warm = (struct disk_op){ .what = DISK_WARM, .file = u->range.file, .off = position, .len = (uint32_t)bytes,
				    .done = on_warm };
	disk->calls->submit(disk, &u->warm);
}

static uint64_t step_bytes(const struct upload *u)
{
	return u->range.len - u->scanned < STEP_BYTES ? u->range.len - u->scanned : STEP_BYTES;
}

static void scan_next(struct tier_job *job);

static void scan_warm_bytes(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	struct disk *disk = job->t->env->disk;
	int err = OK;

	for (uint64_t until = u->scanned + step_bytes(u); !err && u->scanned < until;) {
		size_t wanted = until - u->scanned < PIECE_BYTES ? (size_t)(until - u->scanned) : PIECE_BYTES, got = 0;

		err = disk->calls->pread(disk, u->range.file, u->piece, wanted, u->range.off + u->scanned, &got);
		if (!err)
			err = got < wanted ? E_SHORT : tier_builder_feed(u->builder, u->piece, got);
		u->crc = crc32c(u->crc, u->piece, got);
		u->scanned += got;
	}
	if (err)
		fail_as_damaged(u, err);
	else if (u->scanned < u->range.len)
		tier_job_sleep(job, 0, scan_next);
	else
		put_object(u);
}

static void scan_next(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	struct disk *disk = job->t->env->disk;

	if (disk->calls->is_warm(disk, u->range.file, u->range.off + u->scanned, step_bytes(u)))
		scan_warm_bytes(job);
	else
		warm_up(u, u->range.off + u->scanned, step_bytes(u), scan_warm_bytes);
}

static void find_range(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;

	release_range(u);
	int err = part_read(job->t->env->table, job->replica->slot, &job->view, u->start, job->upload_end, UINT32_MAX,
			    true, &u->range);

	u->has_range = err == OK || err == E_AGAIN;
	if (err == E_AGAIN && u->warm_attempts++ < WARM_ATTEMPTS) {
		warm_up(u, u->range.off, u->range.len, find_range);
	} else if (err) {
		tier_job_fail(job, err == E_RANGE ? E_FENCED : err, UNREADABLE, NULL);
	} else if (u->range.len > 0) {
		scan_next(job);
	} else if (part_files_are_short(job->t->env->table)) {
		tier_job_end(job, E_AGAIN);
	} else {
		job->replica->empty_until = job->upload_end;
		tier_job_done(job);
	}
}

/* The last resort when the leader's log begins after the tier's end: an object of one batch without records. */
static void put_hole(struct upload *u)
{
	struct tier_job *job = &u->job;
	int64_t offsets = job->view.local_log_start - u->start;
	uint8_t batch[BATCH_HEAD];

	batch_make_gap(batch, u->start, offsets < INT32_MAX ? (int32_t)offsets : INT32_MAX,
		       job->node.last_epoch > 0 ? job->node.last_epoch : 0);
	buf_put(&job->body, batch, sizeof batch);
	u->range = (struct part_range){ .file = -1 };
	if (tier_builder_feed(u->builder, batch, sizeof batch) != OK)
		tier_job_end(job, E_BAD);
	else
		put_object(u);
}

static void begin_footer(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;
	const struct tier_manifest *m = job->current.manifest;

	if (job->t->builders == BUILDERS_MAX) {
		tier_job_sleep(job, BUILDER_WAIT_US, begin_footer);
		return;
	}
	u->builder = tier_builder_new(&(struct tier_build){
		.topic_id = job->topic_id, .partition = job->partition, .start = u->start,
		.log_start = job->view.log_start, .previous = job->other.footer, .run_bytes = tier_run_bytes,
		.previous_segment = m ? m->segments[m->segments_n - 1] : (struct tier_entry){ .meta_bytes = 0 },
		.now_ms = tier_wall_ms(job->t), .producer_expiration_ms = job->conf.producer_age_ms });
	job->t->builders += u->builder != NULL;
	tier_load_release(&job->other);
	if (!u->builder)
		tier_job_fail(job, E_BAD, "the producers in the last footer make no sense", NULL);
	else if (fills_hole(u))
		put_hole(u);
	else
		find_range(job);
}

static void load_last_footer(struct tier_job *job)
{
	const struct tier_manifest *m = job->current.manifest;

	if (m->segments_n == 0)
		tier_job_fail(job, E_BAD, "the manifest has no segment", NULL);
	else
		tier_job_load_last_footer(job, &m->segments[m->segments_n - 1], begin_footer);
}

static void begin(struct tier_job *job)
{
	struct upload *u = (struct upload *)job;

	tier_count(job->t, COUNT_TIER_COPY_REQUESTS, 1);
	job->upload_rate = job->t->limits.tier_copy_rate;
	u->start = job->node.end;
	if (job->node.start < job->node.end)
		tier_job_load_manifest(job, &job->current, tier_manifest_name(&job->node), job->node.manifest_bytes,
				       load_last_footer);
	else
		begin_footer(job);
}

const struct tier_job_type tier_upload_job = {
	"a segment could not be uploaded: it stays on disk, and is tried again", TIER_LANE_UPLOAD,
	COUNT_TIER_COPY_ERRORS, sizeof(struct upload), begin, release,
};
