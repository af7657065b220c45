/*
 * compare.c - finds out whether the store can serve a segment, and whether its records are those of the local log.
 *
 * Histories that have parted never meet again, so it is enough to compare the segment's last batch, whose header
 * has the checksum of its records. Equal offsets and epochs prove nothing: a restored cluster repeats both.
 */
#include "base/crc32c.h"
#include "broker/tier/job.h"
#include "tier/splitter.h"

#define WARM_ATTEMPTS 20

static void conclude(struct tier_job *job, enum tier_finding finding)
{
	struct tier_examination *x = &job->examination;

	tier_job_release_range(job);
	tier_footer_release(&x->footer);
	x->finding = finding;
	tier_job_sleep(job, 0, x->next);
}

/* True: the step must return. */
static bool has_failed(struct tier_job *job, tier_step *again)
{
	if (job->err != E_NOENT && job->err != E_DAMAGED && tier_job_repeats_load(job, again))
		return true;
	job->load_attempts = 0;
	if (job->err != OK)
		conclude(job, TIER_UNREADABLE);
	return job->err != OK;
}

static void get_bytes(struct tier_job *job, uint64_t position, size_t bytes, tier_step *next)
{
	job->tolerated = TIER_ANY_ERROR;
	tier_job_get(job, job->examination.entry.name, position, bytes, next);
}

/* ---- whole runs ---- */

static bool is_same_batch(const struct log_head *a, const struct log_head *b)
{
	return a->base_offset == b->base_offset && a->crc == b->crc && a->bytes == b->bytes &&
	       a->leader_epoch == b->leader_epoch;
}

/* A topic may have been compacted before it was tiered, and each replica at another time. */
static enum tier_finding compare_last_batch(const struct tier_job *job)
{
	const struct tier_examination *x = &job->examination;
	struct tier_splitter splitter = { .skips_crc = true };
	struct log_head last = { .records = -1 };
	const uint8_t *p = job->body.p;
	size_t left = x->run->bytes;

	while (tier_splitter_next(&splitter, &p, &left) == OK)
		last = splitter.head;
	if (is_same_batch(&last, &x->local))
		return TIER_SAME;
	return log_head_is_compacted(&last) ? TIER_READABLE : TIER_DIFFERENT;
}

static void download_run(struct tier_job *job);
static void read_local_header(struct tier_job *job);

static void check_run(struct tier_job *job)
{
	struct tier_examination *x = &job->examination;

	if (job->err == OK && crc32c(0, job->body.p, x->run->bytes) != x->run->crc)
		job->err = E_CRC;
	if (has_failed(job, download_run))
		return;
	if (x->has_local)
		conclude(job, compare_last_batch(job));
	else
		read_local_header(job);
}

static void download_run(struct tier_job *job)
{
	const struct tier_run *run = job->examination.run;

	if (run->bytes > TIER_FOOTER_BYTES_MAX)		/* more than a job may hold */
		conclude(job, TIER_READABLE);
	else
		get_bytes(job, run->position, run->bytes, check_run);
}

/* ---- the last batch ---- */

/* A difference may be a wrong download, so the run and its checksum decide. */
static void compare_headers(struct tier_job *job)
{
	struct tier_examination *x = &job->examination;
	struct log_head stored;

	if (job->err == OK && log_head_parse(job->body.p, &stored) == OK && is_same_batch(&stored, &x->local)) {
		conclude(job, TIER_SAME);
		return;
	}
	x->run = &x->footer.runs[x->footer.runs_n - 1];
	download_run(job);
}

static void get_stored_header(struct tier_job *job)
{
	struct tier_examination *x = &job->examination;
	struct disk *disk = job->t->env->disk;
	uint8_t header[LOG_HEAD_BYTES];
	size_t got = 0;
	int err = disk->calls->pread(disk, job->range.file, header, sizeof header, job->range.off, &got);

	tier_job_release_range(job);
	x->has_local = err == OK && got == sizeof header && log_head_parse(header, &x->local) == OK &&
		       x->local.base_offset < x->entry.end && !log_head_is_compacted(&x->local);
	if (!x->has_local)
		conclude(job, TIER_READABLE);
	else
		get_bytes(job, x->entry.bytes > x->local.bytes ? x->entry.bytes - x->local.bytes : 0, LOG_HEAD_BYTES,
			  compare_headers);
}

static void read_local_header(struct tier_job *job)
{
	struct tier_examination *x = &job->examination;
	struct disk *disk = job->t->env->disk;

	if (x->footer.end != x->entry.end || x->entry.end <= job->view.local_log_start || x->entry.end > x->local_end) {
		conclude(job, TIER_READABLE);
		return;
	}
	int err = tier_job_read_range(job, x->entry.end - 1, job->view.end, 0);

	if (err == E_AGAIN && x->warm_attempts++ < WARM_ATTEMPTS)
		tier_job_warm(job, job->range.off, job->range.len, read_local_header);
	else if (err == E_AGAIN || err == E_FENCED || err == E_RANGE || err == E_NOENT)
		tier_job_end(job, E_AGAIN);
	else if (err != OK || job->range.len == 0)	/* a damaged local copy says nothing against the store's */
		conclude(job, TIER_READABLE);
	else if (disk->calls->is_warm(disk, job->range.file, job->range.off, LOG_HEAD_BYTES))
		get_stored_header(job);
	else
		tier_job_warm(job, job->range.off, LOG_HEAD_BYTES, get_stored_header);
}

/* ---- the footer ---- */

static void download_footer(struct tier_job *job);

static void check_footer(struct tier_job *job)
{
	struct tier_examination *x = &job->examination;
	uint32_t crc = 0;

	tier_footer_release(&x->footer);
	if (job->err == OK)
		job->err = tier_footer_decode(job->body.p, x->entry.meta_bytes, &x->footer, &crc);
	if (job->err == OK && !tier_footer_fits(&x->footer, crc, &x->entry))
		job->err = E_BAD;
	if (has_failed(job, download_footer))
		return;
	for (uint32_t i = 0; i < x->footer.epochs_n && x->footer.epochs[i].start < x->entry.end; i++)
		x->last_epoch = x->footer.epochs[i].epoch;
	x->run = tier_footer_find_run(&x->footer, x->suspect_offset);
	if (x->run)
		download_run(job);
	else
		read_local_header(job);
}

static void download_footer(struct tier_job *job)
{
	const struct tier_entry *entry = &job->examination.entry;

	get_bytes(job, entry->bytes, entry->meta_bytes, check_footer);
}

void tier_job_examine(struct tier_job *job, const struct tier_entry *segment, int64_t local_end, int64_t suspect_offset,
		      tier_step *next)
{
	job->examination = (struct tier_examination){ .entry = *segment, .local_end = local_end, .last_epoch = -1,
						      .suspect_offset = suspect_offset, .next = next };
	if (tier_is_placeholder(segment) || segment->meta_bytes > TIER_FOOTER_BYTES_MAX)
		conclude(job, TIER_UNREADABLE);
	else
		download_footer(job);
}
