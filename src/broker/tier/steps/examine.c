/*
 * examine.c - see examine.h.
 *
 * Histories that have parted never meet again, so it is enough to compare the segment's last batch, whose header
 * has the checksum of its records. Equal offsets and epochs prove nothing: a restored cluster repeats both.
 */
#include "broker/tier/steps/examine.h"

#include "base/minmax.h"
#include "base/crc32c.h"
#include "broker/tier/steps/local_read.h"
#include "tier/splitter.h"

#define FIRST_SEARCH_BYTES (UINT64_C(64) << 10)

struct examiner {
	struct tier_frame frame;
	struct tier_examination *ret;
	struct tier_entry entry;
	struct tier_footer footer;
	const struct tier_run *run;	/* that is downloaded */
	struct tier_local_read read;
	struct log_head local;		/* of the segment's last batch */
	bool has_local;
};

static struct examiner *examiner_of(const struct tier_job *job)
{
	return (struct examiner *)job->frame;
}

static void release(struct tier_job *job)
{
	tier_local_release(&examiner_of(job)->read);
	tier_footer_release(&examiner_of(job)->footer);
}

static void conclude(struct tier_job *job, enum tier_finding finding)
{
	examiner_of(job)->ret->finding = finding;
	tier_job_return_soon(job);
}

/* True: the step must return. */
static bool has_failed(struct tier_job *job, tier_step *again)
{
	if (tier_job_repeats_bad_download(job, again))
		return true;
	job->load_failures = (struct tier_load_failures){ 0 };
	if (job->err != OK)
		conclude(job, TIER_UNREADABLE);
	return job->err != OK;
}

static void get_bytes(struct tier_job *job, uint64_t position, size_t bytes, tier_step *next)
{
	job->tolerated = TIER_ANY_ERROR;
	tier_job_get(job, examiner_of(job)->entry.name, position, bytes, next);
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
	const struct examiner *x = examiner_of(job);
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
	struct examiner *x = examiner_of(job);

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
	const struct tier_run *run = examiner_of(job)->run;

	if (run->bytes > TIER_FOOTER_BYTES_MAX)		/* more than a job may hold */
		conclude(job, TIER_READABLE);
	else
		get_bytes(job, run->position, run->bytes, check_run);
}

/* ---- the last batch ---- */

/* A difference may be a wrong download, so the run and its checksum decide. */
static void compare_headers(struct tier_job *job)
{
	struct examiner *x = examiner_of(job);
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
	struct examiner *x = examiner_of(job);
	struct disk *disk = job->t->env->disk;
	uint8_t header[LOG_HEAD_BYTES];
	size_t got = 0;
	int err = disk->calls->pread(disk, x->read.range.file, header, sizeof header, x->read.range.off, &got);

	tier_local_release(&x->read);
	x->has_local = err == OK && got == sizeof header && log_head_parse(header, &x->local) == OK &&
		       x->local.base_offset < x->entry.end && !log_head_is_compacted(&x->local);
	if (!x->has_local)
		conclude(job, TIER_READABLE);
	else
		get_bytes(job, x->entry.bytes > x->local.bytes ? x->entry.bytes - x->local.bytes : 0, LOG_HEAD_BYTES,
			  compare_headers);
}

/* These reads take no rests, so they are small. A header usually lies just after its index entry. */
static uint64_t header_search_bytes(const struct tier_local_read *read)
{
	return read->cold_reads > 1 ? read->range.len : min(read->range.len, FIRST_SEARCH_BYTES);
}

static void read_local_header(struct tier_job *job)
{
	struct examiner *x = examiner_of(job);
	struct disk *disk = job->t->env->disk;

	if (x->footer.end != x->entry.end || x->entry.end <= job->view.local_log_start ||
	    x->entry.end > x->ret->local_end) {
		conclude(job, TIER_READABLE);
		return;
	}
	int err = tier_local_find(&x->read, x->entry.end - 1, job->view.end, 0);

	if (err == E_AGAIN && x->read.cold_reads <= TIER_WARM_ATTEMPTS)
		tier_local_warm(&x->read, x->read.range.off, header_search_bytes(&x->read), read_local_header);
	else if (err == E_AGAIN || err == E_FENCED || err == E_RANGE || err == E_NOENT)
		tier_job_end(job, E_AGAIN);
	else if (err != OK || x->read.range.len == 0)	/* a damaged local copy says nothing against the store's */
		conclude(job, TIER_READABLE);
	else if (disk->calls->is_warm(disk, x->read.range.file, x->read.range.off, LOG_HEAD_BYTES))
		get_stored_header(job);
	else
		tier_local_warm(&x->read, x->read.range.off, LOG_HEAD_BYTES, get_stored_header);
}

/* ---- the footer ---- */

static void download_footer(struct tier_job *job);

static void check_footer(struct tier_job *job)
{
	struct examiner *x = examiner_of(job);
	uint32_t crc = 0;

	tier_footer_release(&x->footer);
	if (job->err == OK)
		job->err = tier_footer_decode(job->body.p, x->entry.meta_bytes, &x->footer, &crc);
	if (job->err == OK && !tier_footer_fits(&x->footer, crc, &x->entry))
		job->err = E_BAD;
	if (has_failed(job, download_footer))
		return;
	for (uint32_t i = 0; i < x->footer.epochs_n && x->footer.epochs[i].start < x->entry.end; i++)
		x->ret->last_epoch = x->footer.epochs[i].epoch;
	x->run = tier_footer_find_run(&x->footer, x->ret->suspect_offset);
	if (x->run)
		download_run(job);
	else
		read_local_header(job);
}

static void download_footer(struct tier_job *job)
{
	const struct tier_entry *entry = &examiner_of(job)->entry;

	get_bytes(job, entry->bytes, entry->meta_bytes, check_footer);
}

void tier_job_examine(struct tier_job *job, struct tier_examination *x, tier_step *next)
{
	struct examiner *examiner = tier_job_enter(job, sizeof *examiner, release, next);

	examiner->ret = x;
	examiner->entry = x->entry;
	examiner->read.job = job;
	x->last_epoch = -1;
	if (tier_is_placeholder(&x->entry) || x->entry.meta_bytes > TIER_FOOTER_BYTES_MAX)
		conclude(job, TIER_UNREADABLE);
	else
		download_footer(job);
}
