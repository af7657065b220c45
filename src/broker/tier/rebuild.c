/*
 * rebuild.c - makes a partition's node and manifests again from what the store has (tier/inventory.h): after a manifest
 * was lost, when the store is ahead of the quorum or behind it, or when the leader's log starts after the tier's end.
 *
 * It gives up nothing. The tier keeps its offsets, with placeholders where no object is known. It grows only over
 * offsets that have left the leader's disk, or whose last batch is the same there. Any other newer segment belongs to a
 * history that was abandoned, and is set aside.
 *
 * A cluster that does not own the store writes nothing. It borrows a manifest that lists its segments, to read them.
 */
#include "base/array.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/vector.h"
#include "broker/tier/partition.h"
#include "broker/tier/steps/examine.h"
#include "broker/tier/steps/manifests.h"
#include "part/compaction/purge.h"
#include "part/tiered_reads.h"
#include "tier/envelope.h"
#include "tier/inventory.h"

#define BORROW_PAUSE_US 500000
#define PAUSE_FACTOR 4			/* times its duration, before a manifest is borrowed again */
#define VAIN_BORROWS_PER_SWEEP 120
#define PROGRESS_SEGMENTS 1000

struct listed_manifest {
	struct tier_name name;
	uint32_t bytes;
};

struct rebuild {
	struct tier_job job;
	bool borrows;
	uint64_t began_us;
	struct tier_listing listing;
	struct tier_load load;		/* of one listed manifest */
	struct tier_inventory inventory;
	struct listed_manifest *manifests;	/* that are still to be read; oldest first */
	uint32_t manifests_n;
	uint64_t next_sequence;		/* above that of every object */
	int64_t deleted_end;		/* a later manifest starts here: the records below it were deleted on purpose */
	int64_t known_end;		/* an object that ends by here has nothing that this history lacks */
	uint32_t probed, footer_bytes;
	struct tier_plan plan;
	struct tier_examination examination;
	uint32_t comparisons;
	struct tier_item *chosen;
	uint32_t chosen_n, first, listed;
	struct tier_manifest next;
};

static void finish(struct tier_job *job)
{
	const struct rebuild *b = (struct rebuild *)job;
	struct tier_partition *p = tier_partition_of(job);
	uint64_t now_us = tier_now_us(job->t);

	p->store.wants_rebuild = p->store.confirmed = false;
	p->store.manifest.failures = p->store.misses = 0;
	p->store.checked = !b->borrows && job->conf.tiered;
	p->rebuild_us = b->borrows ? now_us + BORROW_PAUSE_US + PAUSE_FACTOR * (now_us - b->began_us) : 0;
	if (b->borrows && job->proposal.version == job->node.version)
		p->rebuild_us += job->t->sweep_interval_us / VAIN_BORROWS_PER_SWEEP;
	tier_sweep_now(p);		/* for the manifests that were replaced */
	tier_job_done(job);
}

static void report_rebuild(struct tier_job *job)
{
	const struct rebuild *b = (struct rebuild *)job;

	if (job->proposal.aside.to != job->node.aside.to)
		tier_job_log(job, LOG_WARN, "the bucket contains records of an abandoned history: they are set aside",
			     " from_offset=", job->proposal.end, "`moldau health` says how to delete them.");
	if (job->proposal.end > job->node.end)
		tier_job_log(job, LOG_WARN,
			     "the bucket was ahead of the quorum: the partition's catalog was rebuilt from the bucket",
			     " end=", job->proposal.end, NULL);
	else if (!b->borrows && b->next.stored_bytes > 0)
		tier_job_log(job, LOG_WARN, "the partition's manifest was rebuilt from the segments", " segments=",
			     b->chosen_n - b->first, NULL);
	if (!b->borrows && b->next.stored_bytes > 0)
		tier_loader_add_manifest(job->t->loader, &b->next);
	finish(job);
}

/* ---- the new node ---- */

static void propose_manifest(struct rebuild *b)
{
	struct tier_job *job = &b->job;
	struct part_table *table = job->t->env->table;
	int64_t end = b->next.end;

	/* A borrowed manifest may list segments below the start, which stay in the store until an expiry reads it. */
	tier_job_propose_manifest(job, &b->next, b->borrows ? NULL : &b->chosen[b->first].entry);
	if (end == job->node.end)
		return;
	bool knows_epoch = end > job->view.local_log_start && part_purge_offset(table, job->replica->slot) < end;

	job->proposal.last_epoch = knows_epoch ? part_epoch_at(table, job->replica->slot, end - 1) : -1;
}

static void put_next_manifest(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;
	int err;

	must(!b->borrows);		/* TIER-9 */
	if (b->listed == b->chosen_n) {
		propose_manifest(b);
		tier_job_commit(job, report_rebuild);
		return;
	}
	do
		err = tier_manifest_append(&b->next, &b->chosen[b->listed++].entry, tier_manifest_segments);
	while (err == OK && b->listed < b->chosen_n && b->next.segments_n < tier_manifest_segments);
	if (err)
		tier_job_fail(job, err, "the segments do not follow each other", NULL);
	else
		tier_job_put_manifest(job, &b->next, put_next_manifest);
}

/* The sequence stays, so that the same objects count as newer when this cluster has become the owner. */
static void borrow_manifest(struct rebuild *b)
{
	struct tier_job *job = &b->job;
	const struct tier_item *last = NULL;
	int err = OK;

	for (const struct tier_item *item = b->chosen + b->first; item < array_end(b->chosen, b->chosen_n); item++)
		last = item->stored_bytes > 0 && item->manifest_bytes > 0 ? item : last;
	for (const struct tier_item *item = b->chosen + b->first;
	     last && err == OK && item < array_end(b->chosen, b->chosen_n) &&
	     (item <= last || item->entry.start < job->node.end);
	     item++)
		err = tier_manifest_append(&b->next, &item->entry, UINT32_MAX);
	if (!last || err != OK || (tier_name_eq(last->manifest, tier_manifest_name(&job->node)) &&
				   b->next.end == job->node.end && b->first == 0)) {
		finish(job);
		return;
	}
	b->next.name = last->manifest;
	b->next.stored_bytes = last->manifest_bytes;
	propose_manifest(b);
	job->proposal.sequence = job->node.sequence;
	tier_job_commit(job, report_rebuild);
}

static void set_foreign_objects_aside(struct rebuild *b)
{
	struct tier_job *job = &b->job;
	struct meta_tier_aside *aside = &job->proposal.aside;
	/* Emptying the tier has raised its sequence, perhaps after the restore. */
	uint64_t first = job->node.sequence - (job->node.sequence > 0 && !meta_tier_has_segments(&job->node));

	if (tier_inventory_has_foreign(&b->inventory, &b->plan, b->known_end) && !mutant(SETS_NOTHING_ASIDE))
		*aside = (struct meta_tier_aside){ .from = aside->from < aside->to ? aside->from : first,
						   .to = b->next_sequence,
						   .since_ms = b->plan.now_ms };
	job->proposal.sequence = max(job->proposal.sequence, b->next_sequence);
}

static void use_choice(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;

	while (b->first < b->chosen_n && b->chosen[b->first].stored_bytes == 0 &&
	       b->chosen[b->first].entry.end <= b->deleted_end &&
	       b->chosen[b->first].entry.end <= job->view.local_log_start)
		b->first++;
	b->listed = b->first;
	tier_manifest_release(&b->next);
	tier_manifest_init(&b->next, &job->topic_id, job->partition);
	if (b->first == b->chosen_n && b->chosen_n > 0)
		job->proposal = meta_tier_emptied(&job->node, b->plan.end);
	if (b->borrows && job->proposal.start != job->node.start) {
		job->proposal.sequence = job->node.sequence;
		tier_job_commit(job, finish);
		return;
	}
	if (b->borrows) {
		borrow_manifest(b);
		return;
	}
	set_foreign_objects_aside(b);
	for (const struct tier_item *item = b->chosen + b->first; item < array_end(b->chosen, b->chosen_n); item++)
		if (item->stored_bytes == 0)
			tier_widen_unreadable(&job->proposal, tier_unreadable(item->entry.start, item->entry.end));
	if (b->first == b->chosen_n)
		tier_job_commit(job, report_rebuild);
	else
		put_next_manifest(job);
}

static void compare_with_log(struct rebuild *b, const struct tier_entry *segment, tier_step *next)
{
	b->examination = (struct tier_examination){ .entry = *segment, .local_end = b->job.view.end,
						    .suspect_offset = -1 };
	tier_job_examine(&b->job, &b->examination, next);
}

/* The leader's epochs reach back further than its records. Equal ones prove nothing, but different ones do. */
static bool has_other_epoch(const struct rebuild *b)
{
	const struct tier_job *job = &b->job;
	const struct tier_examination *x = &b->examination;
	int32_t epoch = part_epoch_at(job->t->env->table, job->replica->slot, x->entry.end - 1);

	return x->entry.end <= job->view.local_log_start && epoch >= 0 && x->last_epoch >= 0 && epoch != x->last_epoch;
}

/* Another history has used these sequences in this store. From now on only links count. */
static void judge_guess(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;

	if (b->examination.finding == TIER_DIFFERENT || has_other_epoch(b)) {
		b->plan.aside_from = 0;
		b->plan.aside_to = max(b->next_sequence, b->plan.sequence);
		if (!b->borrows)
			job->proposal.aside = (struct meta_tier_aside){ .to = b->plan.aside_to,
									.since_ms = b->plan.now_ms };
		mem_free(b->chosen);
		b->chosen = tier_inventory_choose(&b->inventory, &b->plan, &b->chosen_n);
	}
	use_choice(job);
}

/* The newest segment that was chosen without a link is compared with the leader's log. */
static void choose_segments(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;
	const struct tier_item *guess = NULL, *items = b->inventory.items;

	b->chosen = tier_inventory_choose(&b->inventory, &b->plan, &b->chosen_n);
	for (const struct tier_item *item = items; item < array_end(items, b->inventory.listed_n); item++)
		if (item->guessed && item->entry.end <= job->view.end && (!guess || item->entry.end > guess->entry.end))
			guess = item;
	if (guess)
		compare_with_log(b, &guess->entry, judge_guess);
	else
		use_choice(job);
}

/* ---- how far the tier reaches ---- */

/* The newest segment that the local log could vouch for; at the second attempt, the first one. */
static const struct tier_item *find_candidate(const struct rebuild *b)
{
	const struct tier_item *best = NULL, *items = b->inventory.items;

	for (const struct tier_item *item = items; item < array_end(items, b->inventory.listed_n); item++)
		if (item->entry.name.version >= b->plan.sequence && item->entry.end > b->plan.end &&
		    item->entry.end <= b->job.view.end &&
		    (!best || (b->comparisons > 0 ? item->entry.end <= best->entry.end :
			       item->entry.name.version > best->entry.name.version ||
			       item->entry.end > best->entry.end)))
			best = item;
	return best;
}

static void compare_candidate(struct tier_job *job);

static void judge_candidate(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;
	const struct tier_entry *candidate = &b->examination.entry;

	if (b->examination.finding != TIER_SAME && !mutant(ADOPTS_UNCOMPARED)) {
		b->comparisons++;
		compare_candidate(job);
	} else if (!job->conf.tiered) {		/* an upload that was cut short by turning tiering off */
		b->known_end = candidate->end;
		choose_segments(job);
	} else if (candidate->end > job->view.last_stable && b->plan.end > job->node.end) {
		/* Followers cannot start before the gap is closed, and the high watermark may wait for them. */
		b->known_end = candidate->end;
		choose_segments(job);
	} else if (candidate->end > job->view.last_stable) {
		tier_job_end(job, E_AGAIN);
	} else {
		b->plan.end = candidate->end;
		b->plan.last = candidate->name;
		choose_segments(job);
	}
}

static void compare_candidate(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;
	const struct tier_item *candidate = b->comparisons < 2 ? find_candidate(b) : NULL;

	if (candidate)
		compare_with_log(b, &candidate->entry, judge_candidate);
	else
		choose_segments(job);
}

static void make_plan(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;
	const struct meta_tier *node = &job->node;
	bool has_gap = job->conf.tiered && tier_has_gap(&job->conf, node, &job->view);
	int64_t end = has_gap ? job->view.local_log_start : node->end;

	b->plan = (struct tier_plan){ .start = node->start, .end = end, .sequence = node->sequence,
				      .unverified_end = end, .aside_from = node->aside.from, .aside_to = node->aside.to,
				      .now_ms = tier_time_ms(job->t) };
	b->known_end = meta_tier_highest_end(node);
	if (meta_tier_has_segments(node)) {
		tier_inventory_add_link(&b->inventory, tier_last_segment(node), b->plan.now_ms);
		b->plan.known = tier_last_segment(node).name;
	}
	compare_candidate(job);
}

/* ---- segments that no manifest describes ---- */

static void probe_segment(struct tier_job *job);

static void read_footer(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;
	struct tier_footer footer = { .runs_n = 0 };
	uint32_t crc = 0;

	if (job->err == OK)
		job->err = tier_footer_decode(job->body.p, b->footer_bytes, &footer, &crc);
	if (job->err == OK && uuid_eq(&footer.topic_id, &job->topic_id) && footer.partition == job->partition)
		tier_inventory_add_footer(&b->inventory, b->probed, &footer, b->footer_bytes, crc,
					  tier_time_ms(job->t));
	tier_footer_release(&footer);
	if (tier_job_repeats_bad_download(job, probe_segment))
		return;
	if (++b->probed % PROGRESS_SEGMENTS == 0)
		tier_job_log(job, LOG_INFO, "reading the segments' footers for a new manifest", " segments=",
			     b->probed, NULL);
	probe_segment(job);
}

static void read_trailer(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;
	const struct tier_item *item = &b->inventory.items[b->probed];
	uint64_t bytes = job->err == OK ? tier_envelope_bytes(job->body.p) : 0;

	if (job->err == OK && (bytes > item->stored_bytes || bytes > TIER_FOOTER_BYTES_MAX))
		job->err = E_BAD;
	if (job->err != OK) {
		read_footer(job);
		return;
	}
	b->footer_bytes = (uint32_t)bytes;
	job->tolerated = TIER_ANY_ERROR;
	tier_job_get(job, item->entry.name, item->stored_bytes - bytes, bytes, read_footer);
}

static void probe_segment(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;
	const struct tier_inventory *inv = &b->inventory;

	while (b->probed < inv->listed_n &&
	       (inv->items[b->probed].entry.end > 0 || inv->items[b->probed].stored_bytes < TIER_TRAILER_BYTES))
		b->probed++;
	if (b->probed == inv->listed_n) {
		make_plan(job);
		return;
	}
	job->tolerated = TIER_ANY_ERROR;
	tier_job_get(job, inv->items[b->probed].entry.name, inv->items[b->probed].stored_bytes - TIER_TRAILER_BYTES,
		     TIER_TRAILER_BYTES, read_trailer);
}

/* ---- the listing and the manifests ---- */

static void load_manifest(struct tier_job *job);

static void add_manifest(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;
	const struct tier_manifest *m = b->load.manifest;

	if (tier_job_repeats_bad_download(job, load_manifest))
		return;
	if (m) {
		tier_inventory_add_manifest(&b->inventory, m, job->node.sequence);
		if (m->name.version >= job->node.sequence && m->start > b->deleted_end)
			b->deleted_end = m->start;
	}
	b->manifests_n--;
	job->load_failures = (struct tier_load_failures){ 0 };
	load_manifest(job);
}

static void load_manifest(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;

	if (b->manifests_n == 0) {
		probe_segment(job);
		return;
	}
	job->tolerated = TIER_ANY_ERROR;
	tier_job_load_manifest(job, &b->load, b->manifests[b->manifests_n - 1].name,
			       b->manifests[b->manifests_n - 1].bytes, add_manifest);
}

static void read_page(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;
	struct tier_findings *store = &tier_partition_of(job)->store;

	for (const struct tier_listed *e = b->listing.v; e < b->listing.v + b->listing.n; e++) {
		const struct tier_key key = e->key;

		if (key.name.version > INT64_MAX / 2)
			continue;
		b->next_sequence = key.name.version + 1;
		if (key.kind == TIER_SEGMENT) {
			tier_inventory_add_listed(&b->inventory, key.name, e->bytes);
		} else if (e->bytes <= TIER_MANIFEST_BYTES_MAX) {
			vector_append(b->manifests, b->manifests_n,
				      (struct listed_manifest){ key.name, (uint32_t)e->bytes });
		}
	}
	if (b->listing.has_more) {
		tier_job_list(job, &b->listing, read_page);
	} else if (!job->conf.tiered && !b->borrows && b->next_sequence > job->node.sequence + 1) {
		store->checked = store->wants_rebuild = false;	/* the check says why they are kept */
		store->manifest.failures = 0;
		tier_job_end(job, E_AGAIN);
	} else {
		load_manifest(job);
	}
}

static void list_objects(struct tier_job *job)
{
	tier_job_list(job, &((struct rebuild *)job)->listing, read_page);
}

static void begin(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;

	b->began_us = tier_now_us(job->t);
	b->borrows = tier_is_barred(&job->t->owner);
	if (b->borrows)
		list_objects(job);
	else
		tier_job_as_owner(job, list_objects);
}

static void release(struct tier_job *job)
{
	struct rebuild *b = (struct rebuild *)job;

	tier_inventory_release(&b->inventory);
	tier_load_release(&b->load);
	tier_manifest_release(&b->next);
	mem_free(b->manifests);
	mem_free(b->chosen);
}

static const struct tier_job_type rebuild_job = {
	.failure = "a partition's manifest could not be rebuilt",
	.lane = TIER_LANE_REPAIR,
	.errors = COUNT_TIER_COPY_ERRORS,
	.bytes = sizeof(struct rebuild),
	.begin = begin,
	.release = release,
};

bool tier_needs_rebuild(const struct tier_look *l)
{
	return l->p->store.wants_rebuild ||
	       (meta_tier_has_segments(&l->node) && l->p->store.manifest.failures >= TIER_LOST_AFTER) ||
	       (l->topic.conf.tiered && tier_look_has_gap(l) && !tier_gap_was_given_up(&l->node, &l->view));
}

bool tier_start_rebuild(const struct tier_look *l)
{
	if (l->now_us < l->p->rebuild_us)
		return false;
	return tier_look_start_job(l, &l->p->work, &rebuild_job);
}
