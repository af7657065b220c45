/* mirror_checks.c - compares each replica of a mirror topic with the source's history. See mirrors.h. */
#include <stdio.h>

#include "base/assert.h"
#include "broker/mirror/copier.h"
#include "mirrors.h"

#define READ_BYTES (1U << 20)

struct mirror_world mirrors;

/* ---- the quorum ---- */

static void follow_adoption(struct partition *p, struct copy *c, const struct meta_topic *t,
			    const struct mirror_topic_record *record)
{
	if (p->index < record->partings_n && !c->is_adopting) {
		bool has_expired = c->was_written && p->topic->retention_ms >= 0 &&
				   record->partings[p->index] > c->copied_end;

		*c = (struct copy){ .id = t->id, .first_offset = c->first_offset, .promised_end = -1,
				    .is_adopting = true, .parts_after_own_records = has_expired,
				    .had_own_records = c->was_written, .adoptions = c->adoptions + 1,
				    .adoption_epoch = t->parts[p->index].leader_epoch,
				    .parting = record->partings[p->index] };
		(void)snprintf(c->topic, sizeof c->topic, "%s", t->name);
	}
	if (!c->is_adopting || record->partings_n > 0)
		return;
	c->is_adopting = false;
	c->adoption_epoch = 0;
	c->rejoined_epoch = t->parts[p->index].leader_epoch;
	c->is_outdated = t->mirror.state == MIRROR_TOPIC_PROMOTED;	/* it was given up half way */
	if (c->is_outdated) {
		c->is_adopting = true;
		return;
	}
	count(mirror_adoptions);
	world.result->counters[C_mirror_failbacks] += c->had_own_records;
	if (c->had_own_records && !c->was_approved && p->topic->retention_ms < 0)
		violation("MIRROR-ADOPTED", "the copy of %s has lost its own records without consent", p->name);
}

/* An empty copy that was adopted after its own records had expired may end inside a batch of the source. */
static bool may_fail(const struct partition *p, const struct copy *c, enum mirror_failure cause)
{
	if (cause == FAILURE_DIVERGED)
		return c->parts_after_own_records && c->high_watermark <= c->parting;
	return cause == FAILURE_MISSED_TOMBSTONES && p->topic->compacted;
}

static bool has_right_floor(const struct partition *p, const struct copy *c, const struct mirror_topic_record *record)
{
	if (record->is_forced || record->is_abandoned)
		return c->floor > p->committed;
	/* The record does not show that the mirror was deleted during an adoption. */
	return c->floor == 0 || c->is_adopting;
}

static void follow_copy(struct partition *p, struct copy *c, const struct uuid *mirror_id, struct arena *arena)
{
	char name[sizeof c->topic];
	struct mirror_topic_record record;

	(void)snprintf(name, sizeof name, MIRROR_PREFIX "%s", p->topic->name);
	const struct meta_topic *t = meta_topic(world.meta, str_of(name));

	if (!t || !uuid_eq(&t->id, &c->id))
		*c = (struct copy){ .is_outdated = false };
	memcpy(c->topic, name, sizeof name);
	if (!t)
		return;
	must(wire_decode(&wire_mirror_topic_record, 0, t->mirror.record.p, (size_t)t->mirror.record.len, arena,
			 &record) == OK);
	bool has_active_mirror = mirror_id && uuid_eq(mirror_id, &record.mirror_id) && !mirrors.is_stopping;

	c->is_protected = has_active_mirror && t->mirror.state == MIRROR_TOPIC_PROMOTED && !record.is_abandoned;
	if (t->mirror.state == MIRROR_TOPIC_COPYING && c->state == MIRROR_TOPIC_PROMOTING)
		count(mirror_cancellations);
	else if (t->mirror.state < c->state && record.partings_n == 0)
		violation("MIRROR-READ-ONLY", "%s is back in state %d", name, (int)t->mirror.state);
	if (!uuid_eq(&record.source_topic_id, &p->topic->id)) {
		c->id = (struct uuid){ { 0 } };
		c->is_outdated = true;
		return;
	}
	if (mirrors.is_second && mirror_id && !mirrors.is_selecting && !uuid_eq(mirror_id, &record.mirror_id))
		c->is_outdated = true;	/* it was not adopted */
	if (p->index >= t->parts_n)
		return;
	follow_adoption(p, c, t, &record);
	world.result->counters[C_mirror_promotions] += t->mirror.state == MIRROR_TOPIC_PROMOTED &&
						       c->state != MIRROR_TOPIC_PROMOTED;
	c->id = t->id;
	c->state = t->mirror.state;
	c->floor = t->parts[p->index].offset_floor;
	c->promoted_epoch = record.promoted_epoch;
	if (c->state == MIRROR_TOPIC_PROMOTED && !has_right_floor(p, c, &record))
		violation("MIRROR-GAP", "%s-%d has the floor %lld", name, p->index, (long long)c->floor);
	if (p->index < record.start_offsets_n)
		c->first_offset = record.start_offsets[p->index];
	for (int32_t i = 0; i < record.failures_n; i++) {
		if (record.failures[i].partition == p->index &&
		    !may_fail(p, c, (enum mirror_failure)record.failures[i].cause))
			violation("MIRROR-EQUAL", "%s-%d has failed, but its source has lost nothing", name,
				  record.failures[i].partition);
		c->is_outdated = p->topic->has_failed_copy = true;
	}
}

void mirrors_follow_quorum(void)
{
	const struct meta_mirror_node *node = meta_find_mirror(world.meta, STR(MIRROR_NAME));
	struct mirror_definition definition;
	struct arena arena;

	if (!mirrors.is_used)
		return;
	arena_init(&arena, 4096, SIZE_MAX);
	if (node) {
		must(wire_decode(&wire_mirror_definition, 0, node->definition.p, (size_t)node->definition.len, &arena,
				 &definition) == OK);
		mirrors.is_stopping = definition.state > MIRROR_PROMOTING;
		mirrors.is_selecting = definition.selection_is_new;
	}
	for (uint32_t i = 0; i < world.n_partitions; i++)
		follow_copy(&world.partitions[i], &mirrors.copies[i], node ? &definition.id : NULL, &arena);
	arena_release(&arena);
}

/* ---- replicas ---- */

struct reading {
	struct broker *broker;
	struct partition *source;
	struct copy *copy;
	uint32_t slot;
	struct part_view view;
	int64_t next;			/* offset */
	bool *present;			/* by offset; may be NULL */
};

static bool is_stopped(const struct copy *c)
{
	return mirrors.is_stopping || c->state >= MIRROR_TOPIC_STOPPING;
}

/* A copy that stops aborts its open transactions, and compaction may remove their records before it is promoted. */
static void check_missing(struct reading *r, int64_t until)
{
	const struct partition *p = r->source;

	/* Any record may be gone there, and a gap has a billion offsets. */
	if (p->topic->compacted && r->copy->state == MIRROR_TOPIC_PROMOTED && r->next < until)
		r->next = until;
	for (; r->next < until; r->next++)
		if (r->next >= p->log_start && r->next >= p->given_up_below && r->next >= r->copy->first_offset &&
		    !record_may_be_compacted(p, r->next) &&
		    !(p->topic->compacted && p->topic->transactional && is_stopped(r->copy)))
			violation("MIRROR-EQUAL", "%s lacks offset %lld of %s in its copy", r->broker->name,
				  (long long)r->next, p->name);
}

/* Returns whether it is the source's record. */
static bool check_record(struct reading *r, int64_t offset, uint64_t id)
{
	struct partition *p = r->source;

	/* A replica that was down has missed the retention before the adoption. The source has nothing there either. */
	bool has_expired = p->topic->retention_ms >= 0 && offset < r->copy->parting && offset < p->log_start;

	if (id >> 32 == MIRROR_OWN_PRODUCER && r->copy->state != MIRROR_TOPIC_PROMOTED && !has_expired)
		violation("MIRROR-READ-ONLY", "%s has a client's record in the copy of %s", r->broker->name, p->name);
	if (id >> 32 == MIRROR_OWN_PRODUCER)
		return false;
	if (id == RECORD_ABORT_MARKER && offset < p->log_start && !is_stopped(r->copy))	/* its marker was deleted */
		return true;
	if (id == RECORD_ABORT_MARKER && is_stopped(r->copy))
		return offset < p->committed && (p->records[offset] == id || offset < p->log_start);
	history_check(p, offset, id, "MIRROR-EQUAL", r->broker->name);
	count(mirrored_records);
	return true;
}

static void check_batch(struct reading *r, const uint8_t *batch, const struct batch_head *header)
{
	struct batch_records records;
	struct batch_record record;
	bool is_copy = true;

	if (!batch_crc_ok(batch, header))
		violation("MIRROR-EQUAL", "%s has a damaged batch in the copy of %s", r->broker->name, r->source->name);
	/* After a forced promotion or a deletion, the copy's own batches below the floor are its gap. */
	if (r->copy->floor > 0 && header->leader_epoch >= r->copy->promoted_epoch &&
	    batch_last_offset(header) < r->copy->floor) {
		if (!batch_is_filler(header) && batch_last_offset(header) + 1 != r->copy->floor)
			violation("MIRROR-GAP", "%s has a record below the floor of the copy of %s", r->broker->name,
				  r->source->name);
		r->next = batch_last_offset(header) + 1;
		return;
	}
	/* Compaction may have removed the gap's batches. */
	if (r->copy->floor > 0 && header->base_offset >= r->copy->floor && r->next < r->copy->floor)
		r->next = r->copy->floor;
	batch_records_init(&records, header, batch + BATCH_HEAD, header->bytes - BATCH_HEAD);
	while (batch_records_next(&records, &record) == OK) {
		if (record.offset < r->next)
			continue;
		check_missing(r, record.offset);
		is_copy &= check_record(r, record.offset, record_read_id(batch, header, &record));
		if (r->present && record.offset < r->source->committed)
			r->present[record.offset] = true;
		r->next = record.offset + 1;
	}
	check_missing(r, batch_last_offset(header) + 1);
	if (is_copy && r->next > r->copy->copied_end)
		r->copy->copied_end = r->next;
}

/* Up to the high watermark. It stops early while a preempted process replaces files. */
static void read_replica(struct reading *r)
{
	static uint8_t bytes[READ_BYTES];
	struct disk *d = &r->broker->disk.disk;

	for (int64_t before = -1; r->next < r->view.high_watermark && r->next > before;) {
		struct part_range range;
		struct batch_head header;
		const uint8_t *at = bytes, *batch;
		size_t len = 0;
		int err = part_read(r->broker->table, r->slot, &r->view, r->next, r->view.high_watermark, READ_BYTES,
				    true, &range);

		must(err || range.len == 0 || d->calls->pread(d, range.file, bytes, range.len, range.off, &len) == OK);
		if (err == OK || err == E_AGAIN)
			part_range_release(r->broker->table, &range);
		before = r->next;
		while (batch_next(&at, &len, &header, &batch) == OK)
			check_batch(r, batch, &header);
	}
}

static bool open_replica(struct broker *b, uint32_t index, struct reading *ret)
{
	*ret = (struct reading){ .broker = b, .source = &world.partitions[index], .copy = &mirrors.copies[index] };
	if (uuid_is_zero(&ret->copy->id) || !b->table || ret->copy->is_adopting)
		return false;
	ret->slot = part_slot_find(b->table, &ret->copy->id, ret->source->index);
	if (ret->slot == PART_SLOT_NONE ||
	    part_view(b->table, ret->slot, &ret->copy->id, ret->source->index, &ret->view) != OK)
		return false;
	/* One that was out of sync during an adoption truncates when it hears from its leader. */
	if (ret->view.leader_epoch >= 0 && ret->view.leader_epoch < ret->copy->rejoined_epoch &&
	    ret->view.end > ret->copy->parting)
		return false;
	ret->next = ret->view.local_log_start;
	return true;
}

static void follow_adoption_epoch(struct broker *b, const struct partition *p, struct copy *c)
{
	if (c->adoption_epoch == 0 || !b->table)
		return;
	uint32_t slot = part_slot_find(b->table, &c->id, p->index);
	struct part_view view;

	if (slot == PART_SLOT_NONE || part_view(b->table, slot, &c->id, p->index, &view) != OK)
		return;
	if (view.leads && view.leader_epoch >= c->adoption_epoch)
		c->adoption_epoch = 0;
}

void mirrors_inspect(struct broker *b)
{
	struct reading r;

	for (uint32_t i = 0; i < world.n_partitions && mirrors.is_used; i++) {
		__auto_type replica = &mirrors.copies[i].replicas[b->id - 1];

		follow_adoption_epoch(b, &world.partitions[i], &mirrors.copies[i]);
		if (!open_replica(b, i, &r)) {
			replica->verified = 0;
			continue;
		}
		if (replica->generation == r.view.generation && replica->verified > r.next)
			r.next = replica->verified;
		read_replica(&r);
		replica->generation = r.view.generation;
		replica->verified = r.next;
		if (r.view.leads)
			r.copy->has_open_transaction = r.view.last_stable < r.view.high_watermark;
		if (r.view.high_watermark > r.copy->high_watermark)
			r.copy->high_watermark = r.view.high_watermark;
		if (r.view.log_start > r.copy->copied_end && r.copy->state != MIRROR_TOPIC_PROMOTED)
			r.copy->copied_end = r.view.log_start;
		if (r.view.log_start > r.source->log_start && r.view.log_start > r.copy->first_offset &&
		    r.view.log_start > r.source->given_up_below && r.source->topic->retention_ms < 0)
			violation("MIRROR-EQUAL", "%s starts the copy of %s at %lld, after its source", b->name,
				  r.source->name, (long long)r.view.log_start);
	}
}

void mirrors_check_last_values(void)
{
	struct reading r;

	for (struct broker *b = world.brokers; b < world.brokers + world.n_brokers; b++)
		for (uint32_t i = 0; i < world.n_partitions; i++) {
			const struct topic *t = world.partitions[i].topic;

			if (!t->compacted || !open_replica(b, i, &r) || r.copy->state != MIRROR_TOPIC_COPYING)
				continue;
			r.present = machine_memory.alloc((size_t)r.source->committed + 1);
			read_replica(&r);
			if (r.next == r.source->committed)
				records_check_last_values(r.source, r.present, "a copy");
			mem_free(r.present);
		}
}

static const char *check_promoted_copy(uint32_t index)
{
	const struct copy *c = &mirrors.copies[index];
	const struct meta_part *part = &meta_topic(world.meta, str_of(c->topic))->parts[world.partitions[index].index];
	struct reading r;

	if (c->state != MIRROR_TOPIC_PROMOTED || !c->was_written)
		return "is not writable";
	for (int32_t i = 0; i < part->replicas.n; i++) {
		if (!open_replica(&world.brokers[part->replicas.v[i] - 1], index, &r) ||
		    r.view.end != c->high_watermark)
			return "has replicas that differ";
		if (r.view.leads && r.view.last_stable != r.view.end)
			return "has an open transaction";
	}
	if (c->copied_end < c->promised_end)
		violation("MIRROR-PROMOTED", "the copy of %s was promoted at %lld, but the source had %lld records",
			  world.partitions[index].name, (long long)c->copied_end, (long long)c->promised_end);
	return NULL;
}

const char *mirrors_check_promoted(void)
{
	static char what[80];

	for (uint32_t i = 0; i < world.n_partitions; i++) {
		const char *fault = uuid_is_zero(&mirrors.copies[i].id) ? NULL : check_promoted_copy(i);

		if (!fault)
			continue;
		(void)snprintf(what, sizeof what, "the copy of %s %s", world.partitions[i].name, fault);
		return what;
	}
	return NULL;
}
