/*
 * repair.c - replaces a partition's manifests when the store has lost one. The node names the newest segment, and each
 * footer the segment before it, so the chain has exactly the committed objects. Every footer down to the tier's start
 * must be there: a store that is not the partition's, or has only a part of it, gets no manifest.
 */
#include "base/mem.h"
#include "broker/tier/job.h"

#define RETRY_US 60000000
#define PAUSE_FACTOR 4			/* times the duration of a repair that gave up, before the next one */
#define PROGRESS_SEGMENTS 1000

struct repair {
	struct tier_job job;
	struct tier_entry wanted;	/* whose footer is being loaded */
	struct tier_entry *segments;	/* newest first */
	uint32_t segments_n, listed;
	uint64_t started_us;
};

static void report_repair(struct tier_job *job)
{
	struct tier_replica *r = job->replica;

	tier_job_log(job, 2, "a manifest was missing or damaged, and was made again from the segments", " segments=",
		     ((struct repair *)job)->segments_n, NULL);
	tier_loader_add_manifest(job->t->loader, &job->manifest);
	r->manifest.failures = r->misses = 0;
	r->confirmed = true;
	r->sweep_us = 0;		/* for the manifests that were replaced */
	tier_job_done(job);
}

static void put_next_manifest(struct tier_job *job)
{
	struct repair *r = (struct repair *)job;
	int err;

	if (r->listed == r->segments_n) {
		tier_job_propose_manifest(job, &job->manifest, &r->segments[r->segments_n - 1]);
		tier_job_commit(job, report_repair);
		return;
	}
	do
		err = tier_manifest_append(&job->manifest, &r->segments[r->segments_n - ++r->listed],
					   tier_manifest_segments);
	while (err == OK && r->listed < r->segments_n && job->manifest.segments_n < tier_manifest_segments);
	if (err)
		tier_job_fail(job, err, "the segments do not follow each other", NULL);
	else
		tier_job_put_manifest(job, put_next_manifest);
}

/* The other jobs go on, as far as they can without that manifest. */
static void give_up(struct tier_job *job, int64_t missing_end)
{
	uint64_t now_us = tier_now_us(job->t), pause_us = PAUSE_FACTOR * (now_us - ((struct repair *)job)->started_us);

	job->replica->repair_start = missing_end;
	job->replica->repair_us = now_us + (pause_us > RETRY_US ? pause_us : RETRY_US);
	job->replica->backoff_us = 0;
	tier_job_log(job, 3, "a manifest cannot be made again, because a segment is missing or damaged too", " end=",
		     missing_end,
		     "Check the store's settings. Restore the objects, or delete the records up to there.");
	tier_job_end(job, E_AGAIN);
}

static void add_segment(struct tier_job *job);

static void load_wanted(struct tier_job *job)
{
	job->tolerated = TIER_ANY_ERROR;
	tier_job_load_footer(job, &((struct repair *)job)->wanted, add_segment);
}

static void follow_chain(struct repair *r, struct tier_entry next, int64_t end)
{
	r->wanted = next;
	if (next.meta_bytes == 0)
		give_up(&r->job, end);
	else
		load_wanted(&r->job);
}

static void add_segment(struct tier_job *job)
{
	struct repair *r = (struct repair *)job;
	const struct tier_footer *f = job->other.footer;

	if (tier_job_repeats_load(job, load_wanted))
		return;
	if (job->err != OK) {
		give_up(job, r->wanted.end);
		return;
	}
	r->wanted.max_timestamp = tier_footer_max_timestamp(f);
	r->wanted.uploaded_ms = tier_wall_ms(job->t);
	r->segments = mem_resize(r->segments, ((size_t)r->segments_n + 1) * sizeof *r->segments);
	r->segments[r->segments_n++] = r->wanted;
	if (r->segments_n % PROGRESS_SEGMENTS == 0)
		tier_job_log(job, 1, "reading the segments' footers for a new manifest", " offset=", f->start, NULL);
	if (f->start > job->node.start) {
		follow_chain(r, f->previous, f->start);
		return;
	}
	tier_manifest_init(&job->manifest, &job->topic_id, job->partition);
	put_next_manifest(job);
}

static void begin(struct tier_job *job)
{
	((struct repair *)job)->started_us = tier_now_us(job->t);
	follow_chain((struct repair *)job, tier_last_segment(&job->node), job->node.end);
}

static void release(struct tier_job *job)
{
	mem_free(((struct repair *)job)->segments);
}

const struct tier_job_type tier_repair_job = {
	"a lost manifest could not be made again", TIER_LANE_REPAIR, COUNT_TIER_COPY_ERRORS, sizeof(struct repair),
	begin, release,
};
