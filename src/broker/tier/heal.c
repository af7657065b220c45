/*
 * heal.c - replaces a segment that the store cannot serve by new objects from the local log, on any replica that has
 * its records. Offsets that have left this disk keep the old name, so the object can still be put back. Those that the
 * operator has given up become a batch without records.
 */
#include "base/array.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/vector.h"
#include "broker/tier/partition.h"
#include "broker/tier/steps/manifests.h"
#include "broker/tier/steps/object.h"

#define WAITS_PER_SWEEP 6

struct tier_healer {
	struct tier_entry segment;	/* to be replaced; end 0: none is */
	bool gives_up;
	uint32_t conflicts;
	uint64_t refused_random;	/* of one whose content this replica does not have */
	int32_t asked_version;		/* of the node in which a follower asked this leader to wait, */
	uint64_t asked_us;		/* and when it saw that */
};

struct heal {
	struct tier_object_job upload;
	bool in_sync;
	struct tier_manifests manifests;
	struct tier_load previous_footer;
	struct tier_entry old;
	struct tier_entry *parts;	/* that replace it */
	uint32_t parts_n, empty_reads;
	struct tier_manifest next;
	struct tier_manifest older;	/* the one that lists it, if the current one does not */
};

static struct tier_healer *healer_of(const struct tier_job *job)
{
	return tier_partition_of(job)->healer;
}

static void finish(struct tier_job *job)
{
	struct tier_healer *healer = healer_of(job);

	healer->segment = (struct tier_entry){ .end = 0 };
	healer->conflicts = 0;
	tier_job_done(job);
}

static void report_heal(struct tier_job *job)
{
	const struct heal *h = (struct heal *)job;

	tier_loader_add_manifest(job->t->loader, &h->next);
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

	tier_job_propose_manifest(job, &h->next, NULL);
	if (h->old.end == job->node.end && h->upload.is_hole)
		job->proposal.last_epoch = -1;
	if (unreadable->start < unreadable->end && unreadable->end == h->old.end)
		unreadable->end = max(h->old.start, unreadable->start);
	if (unreadable->start < unreadable->end && unreadable->start == h->old.start)
		unreadable->start = h->old.end;
	if (keeps_start)
		tier_widen_unreadable(&job->proposal, tier_unreadable(h->old.start, h->parts[0].end));
	healer_of(job)->conflicts++;		/* unless the commit succeeds */
	tier_job_commit(job, report_heal);
}

static void put_current_manifest(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;

	h->older = h->next;
	tier_manifest_copy(&h->next, h->manifests.current.manifest);
	tier_manifest_replace_older(&h->next, &h->older);
	tier_job_put_manifest(job, &h->next, commit_heal);
}

static void replace_segment(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;
	const struct tier_manifest *older = h->manifests.older.manifest;

	must(h->parts_n > 0 && h->parts[h->parts_n - 1].end == h->old.end);	/* TIER-2 */
	tier_manifest_copy(&h->next, older ? older : h->manifests.current.manifest);
	tier_manifest_replace_segment(&h->next, tier_manifest_find_segment(&h->next, h->old.end - 1),
				      h->parts, h->parts_n);
	tier_job_put_manifest(job, &h->next, older ? put_current_manifest : commit_heal);
}

/* ---- the objects ---- */

/* A segment that only a link has named has the time of that discovery. */
static bool has_same_content(const struct heal *h)
{
	uint64_t bytes = 0;
	int64_t max_timestamp = -1;

	for (const struct tier_entry *e = h->parts; e < array_end(h->parts, h->parts_n); e++) {
		bytes += e->bytes;
		max_timestamp = max(max_timestamp, e->max_timestamp);
	}
	return bytes == h->old.bytes &&
	       (max_timestamp == h->old.max_timestamp || h->old.max_timestamp == h->old.uploaded_ms);
}

static void add_part(struct heal *h, struct tier_entry part)
{
	vector_resize(h->parts, h->parts_n + 1);
	part.end = min(part.end, h->old.end);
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
		tier_job_load_footer(&h->upload.job, &h->previous_footer, previous, put_part);
}

static void note_part(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;

	if (h->upload.entry.end <= h->upload.start) {	/* compaction has left no batch that ends in time */
		h->upload.end = job->view.last_stable;
		h->upload.max_bytes = 0;
		tier_job_sleep(job, 0, h->empty_reads++ == 0 ? put_part : finish);
		return;
	}
	tier_count(job->t, COUNT_TIER_COPY_BYTES, h->upload.entry.bytes);
	add_part(h, h->upload.entry);
	if (h->upload.start < h->old.end) {
		load_previous_footer(h, &h->parts[h->parts_n - 1]);
	} else if (h->in_sync || has_same_content(h)) {
		tier_job_find_segment(job, &h->manifests, h->old.end - 1, replace_segment);
	} else {
		healer_of(job)->refused_random = h->old.name.random;
		finish(job);
	}
}

static void put_part(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;

	tier_count(job->t, COUNT_TIER_COPY_REQUESTS, 1);
	tier_load_release(&h->manifests.older);
	tier_put_object(&h->upload, &h->previous_footer, note_part);
}

static void follow_previous(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;

	load_previous_footer(h, h->manifests.segment);
}

static void plan_parts(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;
	const struct tier_healer *wanted = healer_of(job);
	struct tier_entry kept = *h->manifests.segment;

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
	} else if (h->old.start > h->manifests.current.manifest->start) {
		tier_job_find_segment(job, &h->manifests, h->old.start - 1, follow_previous);
	} else {
		put_part(job);
	}
}

static void find_segment(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;

	tier_job_find_segment(job, &h->manifests, healer_of(job)->segment.end - 1, plan_parts);
}

static void load_manifest(struct tier_job *job)
{
	tier_job_load_own_manifest(job, &((struct heal *)job)->manifests.current, find_segment);
}

/* A follower that has lost the race against the leader's commits asks it to wait. */
static void begin(struct tier_job *job)
{
	const struct tier_healer *wanted = healer_of(job);

	if (wanted->segment.end <= job->node.start || wanted->segment.end > job->node.end) {
		finish(job);
	} else if (!job->replica->leads && wanted->conflicts > 0 && !job->node.healing) {
		job->proposal.healing = true;
		tier_job_commit(job, tier_job_done);
	} else {
		tier_job_as_owner(job, load_manifest);
	}
}

static void release(struct tier_job *job)
{
	struct heal *h = (struct heal *)job;

	tier_manifests_release(&h->manifests);
	tier_load_release(&h->previous_footer);
	tier_manifest_release(&h->next);
	tier_manifest_release(&h->older);
	mem_free(h->parts);
}

static const struct tier_job_type heal_job = {
	.failure = "an unreadable object could not be uploaded again: its records stay on disk",
	.lane = TIER_LANE_UPLOAD,
	.errors = COUNT_TIER_COPY_ERRORS,
	.bytes = sizeof(struct heal),
	.begin = begin,
	.release = release,
};

/* ---- when ---- */

struct tier_healer *tier_healer_new(void)
{
	struct tier_healer *healer = mem_alloc(sizeof *healer);

	healer->asked_version = -1;
	return healer;
}

void tier_want_heal(struct tier_partition *p, const struct tier_entry *segment, bool gives_up)
{
	must(!gives_up || p->replica.leads);
	p->healer->segment = *segment;
	p->healer->gives_up = gives_up;
}

bool tier_heal_is_wanted(const struct tier_partition *p)
{
	return p->healer->segment.end > 0;
}

bool tier_heal_was_refused(const struct tier_partition *p, const struct tier_entry *segment)
{
	return segment->name.random == p->healer->refused_random;
}

bool tier_waits_for_healing_follower(const struct tier_look *l)
{
	struct tier_healer *healer = l->p->healer;

	if (!l->node.healing)
		return false;
	if (healer->asked_version != l->node.version) {
		healer->asked_version = l->node.version;
		healer->asked_us = l->now_us;
	}
	return l->now_us < healer->asked_us + l->t->sweep_interval_us / WAITS_PER_SWEEP;
}

bool tier_start_heal(const struct tier_look *l)
{
	if (!tier_heal_is_wanted(l->p))
		return false;
	struct heal *h = (struct heal *)tier_look_new_job(l, &l->p->work, &heal_job);

	if (!h)
		return false;
	h->in_sync = image_in_sync(&l->part, l->t->env->node_id);
	tier_charge_object(&h->upload, 0, l->now_us);
	begin(&h->upload.job);
	return true;
}
