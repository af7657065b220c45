/* offsets.c - see offsets.h. */
#include "backup/offsets.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/minmax.h"
#include "base/vector.h"
#include "group/omap.h"
#include "group/records.h"
#include "wire/batch.h"
#include "wire/record_gen.h"

#define DELETION_MARGIN_MS 60000	/* between the clocks of the deleting broker and of the coordinator */

struct reader {
	struct backup_source *source;
	const struct source_topic *deleted;	/* the topic that is restored, if it was deleted */
	struct backup_offsets *committed, pending;
	int32_t partition;		/* that is being read, with its ends */
	int64_t plain_end, end;
	int64_t batch_ms;		/* of the batch that is being read */
	bool is_malformed;
};

static int compare_keys(const struct backup_offset *x, const struct backup_offset *y)
{
	int order = strcmp(x->group, y->group);

	order = order ? order : strcmp(x->topic, y->topic);
	order = order || !x->is_share ? order : memcmp(&x->topic_id, &y->topic_id, sizeof x->topic_id);
	return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

static int by_key_and_position(const void *a, const void *b)
{
	const struct backup_offset *x = a, *y = b;
	int order = compare_keys(x, y);

	return order ? order : (x->position > y->position) - (x->position < y->position);
}

static void keep_newest(struct backup_offsets *o, bool keeps_deleted)
{
	size_t kept = 0;

	if (o->n > 0)
		qsort(o->v, o->n, sizeof *o->v, by_key_and_position);
	for (size_t i = 0; i < o->n; i++)
		if ((i + 1 < o->n && compare_keys(&o->v[i], &o->v[i + 1]) == 0) ||
		    (o->v[i].offset < 0 && !keeps_deleted))
			mem_free(o->v[i].group);
		else
			o->v[kept++] = o->v[i];
	o->n = kept;
}

static void add_offset(struct reader *r, const struct backup_offset *offset)
{
	struct backup_offsets *o = offset->producer_id >= 0 ? &r->pending : r->committed;

	if (o->n == o->capacity) {
		if (o == r->committed)
			keep_newest(o, true);
		o->capacity = 2 * o->n + 1024;
		vector_resize(o->v, o->capacity);
	}
	o->v[o->n++] = *offset;
}

/* producer_id -1: of all producers. */
static void end_transaction(struct reader *r, int64_t producer_id, bool commits)
{
	size_t kept = 0;

	for (struct backup_offset *o = r->pending.v; o < array_end(r->pending.v, r->pending.n); o++) {
		if (producer_id >= 0 && o->producer_id != producer_id) {
			r->pending.v[kept++] = *o;
		} else if (commits) {
			o->producer_id = -1;
			add_offset(r, o);
		} else {
			mem_free(o->group);
		}
	}
	r->pending.n = kept;
}

static int read_share_start(struct bytes value, int64_t *ret)
{
	struct share_snapshot_value state;
	struct arena arena;

	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	int err = record_decode_value(&wire_share_snapshot_value, value, &arena, &state);

	*ret = err ? -1 : state.start_offset;
	arena_release(&arena);
	return err;
}

/* The last point of a deleted topic is made after its deletion, which has removed its offsets. */
static bool is_of_topic_deletion(const struct reader *r, const struct record_key *key)
{
	if (!r->deleted || r->batch_ms < r->deleted->stored.deleted_ms - DELETION_MARGIN_MS)
		return false;
	if (key->kind == RECORD_OFFSET)
		return str_eq(key->topic, r->deleted->stored.name);
	return uuid_eq(&key->topic_id, &r->deleted->stored.id);
}

/* The name is free before that last point is made, and a commit for the new topic would hide the position. */
static bool is_of_namesake(const struct reader *r, const struct record_key *key, const struct uuid *topic_id)
{
	if (!r->deleted || key->kind != RECORD_OFFSET || !str_eq(key->topic, r->deleted->stored.name))
		return false;
	return !uuid_is_zero(topic_id) && !uuid_eq(topic_id, &r->deleted->stored.id);
}

static void read_record(struct reader *r, const struct batch_record *record, int64_t producer_id)
{
	struct goffset value = { .offset = -1, .metadata = STR("") };
	struct record_key key;

	if (record_key(record->key, &key) != OK || (key.kind != RECORD_OFFSET && key.type != RECORD_SHARE_PARTITION))
		return;
	bool is_share = key.kind != RECORD_OFFSET;

	if (record->value.len < 0 && is_of_topic_deletion(r, &key))
		return;
	if (record->value.len >= 0 &&
	    (is_share ? read_share_start(record->value, &value.offset) : record_offset(record->value, &value)) != OK) {
		r->is_malformed = true;
		return;
	}
	if (is_of_namesake(r, &key, &value.topic_id))
		return;
	key.topic = is_share ? STR("") : key.topic;
	size_t group_bytes = (size_t)key.group.len + 1, topic_bytes = (size_t)key.topic.len + 1;
	int32_t metadata_len = max(value.metadata.len, 0);
	char *group = mem_alloc(group_bytes + topic_bytes + (size_t)metadata_len);

	memcpy(group, key.group.p, group_bytes - 1);
	memcpy(group + group_bytes, key.topic.p, topic_bytes - 1);
	if (metadata_len > 0)
		memcpy(group + group_bytes + topic_bytes, value.metadata.p, (size_t)metadata_len);
	add_offset(r, &(struct backup_offset){ .group = group,
					       .topic = group + group_bytes,
					       .metadata = { group + group_bytes + topic_bytes, metadata_len },
					       .topic_id = is_share ? key.topic_id : value.topic_id,
					       .is_share = is_share,
					       .partition = key.partition,
					       .offset = value.offset,
					       .position = record->offset,
					       .producer_id = producer_id });
}

static void read_batch(struct reader *r, const uint8_t *batch, const struct batch_head *head)
{
	struct batch_records records;
	struct batch_record record;
	int32_t coordinator_epoch;
	int16_t type;

	if (head->attributes & BATCH_CONTROL) {
		if (head->producer_id >= 0 && batch_control_read(batch, head, &type, &coordinator_epoch) == OK)
			end_transaction(r, head->producer_id, type == BATCH_COMMIT);
		return;
	}
	r->is_malformed |= batch_codec(head) != BATCH_PLAIN;	/* the coordinator compresses nothing */
	r->batch_ms = head->max_timestamp;
	batch_records_init(&records, head, batch + BATCH_HEAD, head->bytes - BATCH_HEAD);
	while (!r->is_malformed && batch_records_next(&records, &record) == OK)
		read_record(r, &record, head->attributes & BATCH_TRANSACTIONAL ? head->producer_id : -1);
}

/* A transaction that the partition before has left open is aborted. */
static void begin_partition(struct reader *r, const struct source_topic *topic, int32_t partition)
{
	const struct backup_source *s = r->source;
	const struct source_partition *p = &topic->partitions[partition];

	end_transaction(r, -1, false);
	r->partition = partition;
	r->plain_end = p->plain_end;
	r->end = backup_is_exact(s) || s->snapshot.is_partly_exact ? p->end : p->plain_end;
}

static bool read_run(void *ctx, struct source_topic *topic, const struct backup_cursor *run)
{
	struct reader *r = ctx;
	const uint8_t *p = run->body.p, *batch;
	size_t len = run->body.len;
	struct batch_head head;

	if (run->partition != r->partition)
		begin_partition(r, topic, run->partition);
	while (batch_next(&p, &len, &head, &batch) == OK)
		if (batch_last_offset(&head) >= run->offset &&
		    head.base_offset < (head.attributes & BATCH_TRANSACTIONAL ? r->end : r->plain_end))
			read_batch(r, batch, &head);
	backup_progress(r->source, "reading the groups' offsets: partition %d", run->partition);
	return !r->is_malformed;
}

bool backup_read_offsets(struct backup_source *s, struct source_topic *topic, struct backup_offsets *ret)
{
	struct reader r = { .source = s, .committed = ret, .partition = -1 };
	const struct backup_reading reading = { .topic = topic, .is_ordered = true, .visit = read_run, .ctx = &r };

	for (const struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++)
		if (t->is_selected && t->stored.deleted_ms > 0)
			r.deleted = t;
	bool ok = backup_read_runs(s, &reading);

	end_transaction(&r, -1, false);
	mem_free(r.pending.v);
	keep_newest(ret, false);
	if (ok && r.is_malformed)
		return backup_fail(s, "Use the release that wrote the backup, or a later one.",
				   "a committed offset has an unknown format");
	return ok;
}

void backup_offsets_release(struct backup_offsets *offsets)
{
	for (size_t i = 0; i < offsets->n; i++)
		mem_free(offsets->v[i].group);
	mem_free(offsets->v);
	*offsets = (struct backup_offsets){ .n = 0 };
}
