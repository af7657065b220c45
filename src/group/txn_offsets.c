/*
 * txn_offsets.c - offsets that were committed inside a transaction that has not ended (KIP-447).
 *
 * Such an offset is in the log but invisible. The commit marker of its producer applies it, and the abort marker
 * discards it. Compaction keeps the last record of a key by position, not by the time of its marker. The state has to
 * agree with that, so a record that takes effect discards the pending offsets of its key that come before it.
 */
#include "base/assert.h"
#include "group/group.h"
#include "group/records.h"

struct pending_key {			/* a group, topic and partition with pending offsets */
	struct smap_node by_key;	/* the record key without its type */
	struct pending_offset *oldest;
	uint8_t bytes[];
};

struct pending_producer {
	struct smap_node by_id;
	int64_t id;
	struct pending_offset *offsets;	/* at most one for each key */
};

struct pending_offset {
	struct pending_key *key;
	struct pending_offset *newer;	/* of the same key */
	struct pending_producer *producer;
	struct pending_offset *prev, *next;	/* of the same producer */
	struct bytes record_key, record_value;	/* in bytes */
	uint8_t bytes[];
};

#define PENDING_BYTES 256		/* of a pending offset without its record: its own, its key's, its producer's */
#define RECORD_BYTES 64			/* of a record without its texts */

static int64_t pending_bytes(const struct pending_offset *o)
{
	return PENDING_BYTES + 2 * (int64_t)o->record_key.len + o->record_value.len;
}

int64_t txn_offset_bytes(struct str group, const struct offset_commit *o)
{
	return PENDING_BYTES + RECORD_BYTES + 2 * ((int64_t)group.len + o->topic.len) + o->metadata.len;
}

/* Record types 0 and 1 have the same key fields. */
static struct str key_fields(struct bytes record_key)
{
	return (struct str){ (const char *)record_key.p + 2, record_key.len - 2 };
}

static struct pending_key *find_key(const struct shard *s, struct str fields)
{
	struct smap_node *n = s->pending_keys.n > 0 ? smap_find(&s->pending_keys, fields) : NULL;

	return n ? SMAP_OF(n, struct pending_key, by_key) : NULL;
}

static struct pending_producer *find_producer(const struct shard *s, int64_t id)
{
	struct smap_node *n = smap_find(&s->pending_producers, (struct str){ (const char *)&id, sizeof id });

	return n ? SMAP_OF(n, struct pending_producer, by_id) : NULL;
}

/* Frees the offset, and its key if it was the last one. The producer stays until its marker. */
static void discard(struct shard *s, struct pending_offset *o)
{
	struct pending_offset **link = &o->key->oldest;

	while (*link != o)
		link = &(*link)->newer;
	*link = o->newer;
	if (!o->key->oldest) {
		smap_del(&s->pending_keys, &o->key->by_key);
		mem_free(o->key);
	}
	*(o->prev ? &o->prev->next : &o->producer->offsets) = o->next;
	if (o->next)
		o->next->prev = o->prev;
	s->port->offsets_bytes -= pending_bytes(o);
	mem_free(o);
}

static struct pending_key *add_key(struct shard *s, struct str fields)
{
	struct pending_key *key = mem_alloc(sizeof *key + (size_t)fields.len);

	memcpy(key->bytes, fields.p, (size_t)fields.len);
	smap_add(&s->pending_keys, &key->by_key, (struct str){ (const char *)key->bytes, fields.len });
	return key;
}

static struct pending_producer *add_producer(struct shard *s, int64_t id)
{
	struct pending_producer *producer = mem_alloc(sizeof *producer);

	producer->id = id;
	smap_add(&s->pending_producers, &producer->by_id, (struct str){ (const char *)&producer->id, sizeof id });
	return producer;
}

static void add_offset(struct shard *s, int64_t producer_id, struct bytes key, struct bytes value)
{
	struct pending_offset *o = mem_alloc(sizeof *o + (size_t)key.len + (size_t)value.len), *replaced = NULL;

	memcpy(o->bytes, key.p, (size_t)key.len);
	memcpy(o->bytes + key.len, value.p, (size_t)value.len);
	o->record_key = (struct bytes){ o->bytes, key.len };
	o->record_value = (struct bytes){ o->bytes + key.len, value.len };
	s->port->offsets_bytes += pending_bytes(o);
	if (!(o->key = find_key(s, key_fields(key))))
		o->key = add_key(s, key_fields(key));
	if (!(o->producer = find_producer(s, producer_id)))
		o->producer = add_producer(s, producer_id);
	struct pending_offset **link = &o->key->oldest;

	for (; *link; link = &(*link)->newer)
		if ((*link)->producer == o->producer)
			replaced = *link;
	*link = o;
	o->next = o->producer->offsets;
	if (o->next)
		o->next->prev = o;
	o->producer->offsets = o;
	if (replaced)
		discard(s, replaced);
}

int shard_replay_transactional(struct shard *s, int64_t producer_id, struct bytes key, struct bytes value)
{
	struct record_key k;
	struct goffset offset;
	int err = record_key(key, &k);

	if (err || k.kind != RECORD_OFFSET || value.len < 0)
		return err ? err : shard_replay(s, key, value);		/* only offsets take part in transactions */
	err = record_offset(value, &offset);
	if (!err)
		add_offset(s, producer_id, key, value);
	return err;
}

void txn_offsets_supersede(struct shard *s, struct bytes record_key)
{
	for (struct pending_key *key; (key = find_key(s, key_fields(record_key))) != NULL;)
		discard(s, key->oldest);
}

static void apply(struct shard *s, struct pending_offset *o)
{
	struct record_key k;

	while (o->key->oldest != o)
		discard(s, o->key->oldest);
	int err = record_key(o->record_key, &k);

	if (!err)
		err = offset_replay(s, &k, o->record_value);
	must(!err);			/* both were parsed when the offset was added */
}

static void end_producer(struct shard *s, struct pending_producer *producer, bool commit)
{
	while (producer->offsets) {
		if (commit)
			apply(s, producer->offsets);
		discard(s, producer->offsets);
	}
	smap_del(&s->pending_producers, &producer->by_id);
	mem_free(producer);
}

void shard_end_transaction(struct shard *s, int64_t producer_id, bool commit)
{
	must(!s->w.on);
	struct pending_producer *producer = find_producer(s, producer_id);

	if (producer)
		end_producer(s, producer, commit);
}

bool shard_offset_pending(struct shard *s, struct str group, struct str topic, int32_t partition)
{
	struct buf fields;

	if (s->pending_keys.n == 0 || group.len < 0 || topic.len < 0)
		return false;
	buf_init(&fields, INT32_MAX);
	record_put_offset_key(&fields, group, topic, partition);
	bool pending = find_key(s, (struct str){ (const char *)fields.p, (int32_t)fields.len }) != NULL;

	buf_release(&fields);
	return pending;
}

void txn_offsets_write_tombstones(struct shard *s, struct str group)
{
	for (struct smap_node *n = NULL; (n = smap_each(&s->pending_keys, n)) != NULL;) {
		struct record_key k;
		int err = record_key(SMAP_OF(n, struct pending_key, by_key)->oldest->record_key, &k);

		must(!err);
		if (str_eq(k.group, group))
			write_offset_gone(s, group, k.topic, k.partition);
	}
}

void txn_offsets_find_producers(struct shard *s, struct str topic, const struct topic_users *users)
{
	for (struct smap_node *n = NULL; (n = smap_each(&s->pending_producers, n)) != NULL;) {
		const struct pending_producer *producer = SMAP_OF(n, struct pending_producer, by_id);
		struct record_key k;

		for (const struct pending_offset *o = producer->offsets; o; o = o->next) {
			if (record_key(o->record_key, &k) != OK || !str_eq(k.topic, topic))
				continue;
			users->on_producer(users->ctx, producer->id);
			break;
		}
	}
}

void txn_offsets_free(struct shard *s)
{
	for (struct smap_node *n = smap_each(&s->pending_producers, NULL), *next; n; n = next) {
		next = smap_each(&s->pending_producers, n);
		end_producer(s, SMAP_OF(n, struct pending_producer, by_id), false);
	}
	smap_release(&s->pending_producers);
	smap_release(&s->pending_keys);
}
