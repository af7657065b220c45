/*
 * heal.c - replaces a segment that the store cannot serve by new objects from the local log, on any replica that has
 * its records. Offsets that have left this disk keep the old name, so the object can still be put back. Those that the
 * operator has given up become a batch without records.
 */
#include "base/array.h"
#include "base/mem.h"
#include "broker/tier/object.h"
#include "broker/tier/retention.h"

struct heal {
	struct tier_object_job upload;
	struct tier_entry old;
	struct tier_entry *parts;	/* that replace it */
	uint32_t parts_n;
	struct tier_manifest older;	/* the one that lists it, if the current one does not */
};

static void finish(struct tier_job *job)
{
	job->replica->heal = (struct tier_heal){ .refused_random = job->replica->heal.refused_random };
	tier_job_done(job);
}

static void report_heal(struct tier_job *job)
{
	const struct heal *h = (struct heal *)job;

	tier_loader_add_manifest(job->t->loader, &job->manifest);
	if (h->upload.is_hole)
		tier_job_log(job, LOG_WARN, "unreadable records were given up, as the operator asked", " first_offset=",
			     h->old.start, NULL);
	else
		tier_job_log(job, LOG_WARN, "an unreadable object was uploaded again from the disk", " first_offset=",
			     h->old.start, NULL);
	finish(job);
}

/* ---- the manifests ---- */

static void commit_heal(struct tier_job *job)
{
	const struct heal *h = (struct heal *)job;
	struct meta_tier_unreadable *unreadable = &job->proposal.unreadable;
	bool keeps_start = tier_name_eq(h->parts[0].name, h->old.name) && h->parts[0].end > job->node.start;

	tier_job_propose_manifest(job, &job->manifest, NULL);
	if (h->old.end == job->node.end && h->upload.is_hole)
		job->proposal.last_epoch = -1;
	if (unreadable->start < unreadable->end && unreadable->end == h->old.end)
		unreadable->end = h->old.start > unreadable->start ? h->old.start : unreadable->start;
	if (unreadable->start < unreadable->end && unreadable->start == h->old.start)
		unreadable->start = h->old.end;
	if (keeps_start)
		tier_widen_unreadable(&job->proposal,
				      (struct meta_tier_unreadable){ h->old.start, h->parts[0].end, -1 });
	job->replica->heal.conflicts++;		/* unless the commit succeeds */
	tier_job_commit(job, report_heal);
}

static void put_current_manifest(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;

	h->older = job->manifest;
	tier_manifest_copy(&job->manifest, job->current.manifest);
	tier_manifest_replace_older(&job->manifest, &h->older);
	tier_job_put_manifest(job, commit_heal);
}

static void replace_segment(struct tier_job *job)
{
	const struct heal *h = (struct heal *)job;
	const struct tier_manifest *older = job->other.manifest;

	tier_manifest_copy(&job->manifest, older ? older : job->current.manifest);
	tier_manifest_replace_segment(&job->manifest, tier_manifest_find_segment(&job->manifest, h->old.end - 1),
				      h->parts, h->parts_n);
	tier_job_put_manifest(job, older ? put_current_manifest : commit_heal);
}

/* ---- the objects ---- */

/* A segment that only a link has named has the time of that discovery. */
static bool has_same_content(const struct heal *h)
{
	uint64_t bytes = 0;
	int64_t max_timestamp = -1;

	for (const struct tier_entry *e = h->parts; e < array_end(h->parts, h->parts_n); e++) {
		bytes += e->bytes;
		max_timestamp = e->max_timestamp > max_timestamp ? e->max_timestamp : max_timestamp;
	}
	return bytes == h->old.bytes &&
	       (max_timestamp == h->old.max_timestamp || h->old.max_timestamp == h->old.uploaded_ms);
}

static void add_part(struct heal *h, struct tier_entry part)
{
	h->parts = mem_resize(h->parts, (h->parts_n + 1) * sizeof *h->parts);
	part.end = part.end < h->old.end ? part.end : h->old.end;
	h->parts[h->parts_n++] = part;
	h->upload.start = part.end;
}

static void put_part(struct tier_job *job);

/* The next footer takes the epochs and the producers from it, if it can be read. */
static void load_previous_footer(struct heal *h, const struct tier_entry *previous)
{
	h->upload.previous = *previous;
	h->upload.job.tolerated = TIER_ANY_ERROR;
	if (tier_is_placeholder(previous) || tier_name_eq(previous->name, h->old.name))
		tier_job_sleep(&h->upload.job, 0, put_part);
	else
		tier_job_load_footer(&h->upload.job, previous, put_part);
}

static void note_part(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;

	if (h->upload.entry.end <= h->upload.start) {	/* compaction has left no batch that ends in time */
		h->upload.end = job->view.last_stable;
		h->upload.max_bytes = 0;
		tier_job_sleep(job, 0, h->upload.found_nothing++ == 0 ? put_part : finish);
		return;
	}
	tier_count(job->t, COUNT_TIER_COPY_BYTES, h->upload.entry.bytes);
	add_part(h, h->upload.entry);
	if (h->upload.start < h->old.end) {
		load_previous_footer(h, &h->parts[h->parts_n - 1]);
	} else if (job->in_sync || has_same_content(h)) {
		tier_job_find_segment(job, h->old.end - 1, replace_segment);
	} else {
		job->replica->heal.refused_random = h->old.name.random;
		finish(job);
	}
}

static void put_part(struct tier_job *job)
{
	tier_count(job->t, COUNT_TIER_COPY_REQUESTS, 1);
	tier_put_object((struct tier_object_job *)job, note_part);
}

static void follow_previous(struct tier_job *job)
{
	load_previous_footer((struct heal *)job, job->segment);
}

static void plan_parts(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;
	const struct tier_heal *wanted = &job->replica->heal;
	struct tier_entry kept = *job->segment;

	h->old = kept;
	h->upload.start = h->old.start;
	h->upload.end = h->old.end;
	h->upload.max_bytes = UINT32_MAX;
	h->upload.is_hole = wanted->gives_up;
	if (!tier_name_eq(h->old.name, wanted->segment.name) || h->old.end != wanted->segment.end ||
	    (wanted->gives_up ? h->old.end > job->node.accepted_end :
				h->old.end <= job->view.local_log_start || h->old.end > job->view.last_stable)) {
		finish(job);		/* things have changed since it was examined */
	} else if (!wanted->gives_up && h->old.start < job->view.local_log_start) {
		kept.end = job->view.local_log_start;
		add_part(h, kept);
		load_previous_footer(h, &kept);
	} else if (h->old.start > job->current.manifest->start) {
		tier_job_find_segment(job, h->old.start - 1, follow_previous);
	} else {
		put_part(job);
	}
}

static void find_segment(struct tier_job *job)
{
	tier_job_find_segment(job, job->replica->heal.segment.end - 1, plan_parts);
}

static void load_manifest(struct tier_job *job)
{
	tier_job_load_own_manifest(job, find_segment);
}

/* A follower that has lost the race against the leader's commits asks it to wait. */
static void begin(struct tier_job *job)
{
	const struct tier_replica *r = job->replica;

	if (r->heal.segment.end <= job->node.start || r->heal.segment.end > job->node.end) {
		finish(job);
	} else if (!r->leads && r->heal.conflicts > 0 && !job->node.healing) {
		job->proposal.healing = true;
		tier_job_commit(job, tier_job_done);
	} else {
		tier_job_as_owner(job, load_manifest);
	}
}

static void release(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;

	tier_object_job_release(job);
	tier_manifest_release(&h->older);
	mem_free(h->parts);
}

const struct tier_job_type tier_heal_job = {
	"an unreadable object could not be uploaded again: its records stay on disk", TIER_LANE_UPLOAD,
	COUNT_TIER_COPY_ERRORS, sizeof(struct heal), begin, release,
};
