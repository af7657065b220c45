/* share_stored.c - the durable delivery state of a share group's partitions, and its administration; see share.h. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/be.h"
#include "base/mutant.h"
#include "group/records.h"
#include "group/share_state.h"
#include "group/share_window.h"
#include "wire/kafka_error.h"

#define STORED_BYTES 96			/* of a partition's state without its value */
#define NEW_VALUE_BYTES 48		/* of a value without runs */
#define RUN_BYTES 20
#define CHECKS_PER_VISIT 5

typedef struct share_snapshot_value snapshot;
typedef struct alter_share_group_offsets_request_alter_share_group_offsets_request_topic alter_topic;
typedef struct alter_share_group_offsets_response_alter_share_group_offsets_response_topic altered_topic;
typedef struct delete_share_group_offsets_response_delete_share_group_offsets_response_topic deleted_topic;

struct key {
	uint8_t bytes[SHARE_KEY_BYTES];
};

static struct key key_of(const struct uuid *topic, int32_t partition)
{
	struct key key;

	memcpy(key.bytes, topic, sizeof *topic);
	be32_put(key.bytes + sizeof *topic, (uint32_t)partition);
	return key;
}

static struct uuid topic_of(const struct share_stored *stored)
{
	struct uuid id;

	memcpy(&id, stored->key, sizeof id);
	return id;
}

static struct share_stored *find_stored(const struct group *g, const uint8_t key[SHARE_KEY_BYTES])
{
	struct smap_node *n = g && g->share ? smap_find(&g->share->partitions,
							(struct str){ (const char *)key, SHARE_KEY_BYTES }) : NULL;

	return n ? SMAP_OF(n, struct share_stored, by_key) : NULL;
}

static struct share_stored *next_stored(const struct group *g, const struct share_stored *prev)
{
	struct smap_node *n = smap_each(&g->share->partitions, prev ? &prev->by_key : NULL);

	return n ? SMAP_OF(n, struct share_stored, by_key) : NULL;
}

/* False: the arena is full. */
static bool decode(const struct share_stored *stored, struct arena *arena, snapshot *ret)
{
	return record_decode_value(&wire_share_snapshot_value, (struct bytes){ stored->value, stored->len }, arena,
				   ret) == OK;
}

/* Merges a state into a window. False: it is malformed. */
static bool merge_snapshot(struct share_window *w, const snapshot *v)
{
	bool valid = v->start_offset >= -1 && v->start_offset <= SHARE_OFFSET_MAX;

	if (valid)
		share_window_advance(w, v->start_offset);
	for (int32_t i = 0; valid && i < v->state_batches_n; i++) {
		const struct share_snapshot_value_state_batch *b = &v->state_batches[i];

		valid = share_window_merge(w, (struct share_run){ .first = b->first_offset, .last = b->last_offset,
								  .state = b->delivery_state,
								  .deliveries = b->delivery_count });
	}
	return valid;
}

/* ---- records ---- */

static void write_state(struct shard *s, struct str group, const uint8_t key[SHARE_KEY_BYTES], const snapshot *v)
{
	write_keyed_message(s, RECORD_SHARE_PARTITION, group, (struct bytes){ key, SHARE_KEY_BYTES },
			    v ? &wire_share_snapshot_value : NULL, v);
}

/*
 * The epoch is random, so that it also differs from that of a deleted group with the same id (SHARE-5).
 * The log has no updates between snapshots that snapshot_epoch could order, so it holds the count of SHARE-9.
 */
static snapshot new_state(struct shard *s, int32_t first_partitions, int64_t start_offset)
{
	return (snapshot){ .snapshot_epoch = first_partitions, .state_epoch = (int32_t)(rng_next(&s->rng) >> 33),
			   .start_offset = start_offset, .create_timestamp = s->wall, .write_timestamp = s->wall,
			   .delivery_complete_count = start_offset < 0 ? -1 : 0 };
}

static void remove_stored(struct group *g, struct share_stored *stored)
{
	g->s->port->offsets_bytes -= STORED_BYTES + stored->len;
	smap_del(&g->share->partitions, &stored->by_key);
	mem_free(stored);
}

static int check_value(struct bytes value, bool *ret_archiving)
{
	struct arena arena;
	snapshot v;

	arena_init(&arena, 1024, SHARE_ARENA_MAX);
	int err = record_decode_value(&wire_share_snapshot_value, value, &arena, &v);

	if (!err && (v.start_offset < -1 || v.start_offset > SHARE_OFFSET_MAX))
		err = E_BAD;
	for (int32_t i = 0; !err && i < v.state_batches_n; i++)
		*ret_archiving |= v.state_batches[i].delivery_state == SHARE_ARCHIVING;
	arena_release(&arena);
	return err;
}

int share_stored_replay(struct shard *s, const struct record_key *k, struct bytes value)
{
	struct key key = key_of(&k->topic_id, k->partition);
	struct group *g = group_find(s, k->group);
	struct share_stored *stored = find_stored(g, key.bytes);
	bool archiving = false;
	int err = value.len >= 0 ? check_value(value, &archiving) : OK;

	if (!err && stored)
		remove_stored(g, stored);
	if (err || value.len < 0)
		return err;
	g = share_find_or_add(s, k->group);
	stored = mem_alloc(sizeof *stored + (size_t)value.len);
	stored->archiving = archiving;
	stored->len = value.len;
	memcpy(stored->key, key.bytes, SHARE_KEY_BYTES);
	memcpy(stored->value, value.p, (size_t)value.len);
	smap_add(&g->share->partitions, &stored->by_key, (struct str){ (const char *)stored->key, SHARE_KEY_BYTES });
	s->port->offsets_bytes += STORED_BYTES + stored->len;
	return OK;
}

void share_stored_free(struct group *g)
{
	for (struct share_stored *stored = next_stored(g, NULL), *next; stored; stored = next) {
		next = next_stored(g, stored);
		remove_stored(g, stored);
	}
	smap_release(&g->share->partitions);
}

void share_stored_write_all_gone(const struct group *g)
{
	for (const struct share_stored *stored = NULL; (stored = next_stored(g, stored)) != NULL;)
		write_state(g->s, g->id, stored->key, NULL);
}

bool share_topics_gone(const struct group *g)
{
	struct group_topic t;
	bool any = false;

	for (struct share_stored *stored = NULL; (stored = next_stored(g, stored)) != NULL;) {
		struct uuid id = topic_of(stored);
		bool missing = !g->s->port->topic_by_id(g->s->port, &id, &t);

		if (missing && stored->missing && !write_full(g->s))
			write_state(g->s, g->id, stored->key, NULL);
		stored->missing = missing;
		any |= missing;
	}
	return any;
}

bool shard_share_has_members(struct shard *s, struct str group)
{
	const struct group *g = group_find(s, group);

	return g && g->share && g->share->members.n > 0;
}

void shard_share_visit_waiting(struct shard *s, struct str group,
			       void (*visit)(void *ctx, const struct uuid *topic, int32_t partition), void *ctx)
{
	const struct group *g = group_find(s, group);

	for (struct share_stored *stored = NULL; g && g->share && (stored = next_stored(g, stored)) != NULL;) {
		struct uuid id = topic_of(stored);

		if (stored->archiving && stored->checks++ % CHECKS_PER_VISIT == 1)
			visit(ctx, &id, (int32_t)be32_get(stored->key + sizeof id));
	}
}

/* ---- the leaders' reads and writes ---- */

struct operation {
	struct shard *s;
	struct group_call *c;
	struct group *g;		/* NULL: there is no share group of this id */
	int64_t added_bytes;		/* by the records that it has left so far */
	bool full;			/* the call's arena */
	struct smap counted;		/* struct counted_topic, in the call's arena */
};

struct counted_topic {
	struct smap_node by_id;
	struct uuid id;
	int32_t first_partitions;
};

static struct operation begin(struct shard *s, struct group_call *c, struct str group)
{
	struct group *g = group_find(s, group);
	struct operation op = { .s = s, .c = c, .g = g && g->share ? g : NULL };

	must(!s->w.on);
	smap_init(&op.counted, s->groups.seed);
	return op;
}

static void *allocate(struct operation *op, int32_t n, size_t size)
{
	void *v = arena_array(op->c->arena, n > 0 ? (size_t)n : 1, size);

	op->full |= !v;
	return v;
}

static void fail_for_size(struct shard *s, struct group_call *c, void *unused)
{
	(void)unused;
	s->port->fail(s->port, c, GE_UNKNOWN);
}

static void finish(struct operation *op, const void *response)
{
	smap_release(&op->counted);
	if (op->full)
		write_resume(op->s, op->c, NULL, fail_for_size);
	else
		reply_after(op->s, op->c, response);
}

static bool reserve(struct operation *op, int64_t bytes)
{
	if (bytes > 0 && !offsets_have_memory(op->s, op->g, op->added_bytes + bytes))
		return false;
	op->added_bytes += bytes;
	return true;
}

/* SHARE-9. Every state of the topic has this count. Those of earlier releases have 0, so nothing is skipped there. */
static int32_t count_first_partitions(struct operation *op, const struct group_topic *t)
{
	struct smap_node *node = smap_find(&op->counted, (struct str){ (const char *)&t->id, sizeof t->id });
	const struct share_stored *stored = NULL;
	snapshot v = { .snapshot_epoch = t->partitions };

	if (node)
		return SMAP_OF(node, struct counted_topic, by_id)->first_partitions;
	for (int32_t partition = 0; !stored && partition < t->partitions; partition++) {
		struct key key = key_of(&t->id, partition);

		stored = find_stored(op->g, key.bytes);
	}
	struct counted_topic *counted = allocate(op, 1, sizeof *counted);

	if (!counted || (stored && !decode(stored, op->c->arena, &v))) {
		op->full = true;
		return 0;
	}
	counted->id = t->id;
	counted->first_partitions = v.snapshot_epoch;
	smap_add(&op->counted, &counted->by_id, (struct str){ (const char *)&counted->id, sizeof counted->id });
	return v.snapshot_epoch;
}

static snapshot first_state(struct operation *op, const struct group_topic *t, int32_t partition)
{
	int32_t first_partitions = count_first_partitions(op, t);

	return new_state(op->s, first_partitions, partition < first_partitions || mutant(ADDED_STARTS_AT_END) ? -1 : 0);
}

static int16_t read_partition(struct operation *op, const struct uuid *topic, int32_t partition, int32_t leader_epoch,
			      snapshot *ret)
{
	struct key key = key_of(topic, partition);
	const struct share_stored *stored = find_stored(op->g, key.bytes);
	struct group_topic t;

	if (!op->s->port->topic_by_id(op->s->port, topic, &t) || partition < 0 || partition >= t.partitions)
		return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
	if (!op->g || (!stored && !share_subscribes(op->g, t.name)))
		return KAFKA_INVALID_REQUEST;
	if (!stored && !reserve(op, STORED_BYTES + NEW_VALUE_BYTES))
		return KAFKA_COORDINATOR_NOT_AVAILABLE;
	if (!stored)
		*ret = first_state(op, &t, partition);
	else if (!decode(stored, op->c->arena, ret))
		return KAFKA_COORDINATOR_NOT_AVAILABLE;
	if (leader_epoch < ret->leader_epoch)
		return KAFKA_FENCED_LEADER_EPOCH;
	if (!stored || leader_epoch > ret->leader_epoch) {	/* SHARE-4 */
		ret->leader_epoch = leader_epoch;
		write_state(op->s, op->g->id, key.bytes, ret);
	}
	return KAFKA_NONE;
}

static void read_result(struct operation *op, const struct uuid *topic,
			const struct read_share_group_state_request_partition_data *asked,
			struct read_share_group_state_response_partition_result *ret)
{
	snapshot v;

	wire_init(&wire_read_share_group_state_response_partition_result, ret);
	ret->partition = asked->partition;
	ret->error_code = read_partition(op, topic, asked->partition, asked->leader_epoch, &v);
	if (ret->error_code || !(ret->state_batches = allocate(op, v.state_batches_n, sizeof *ret->state_batches)))
		return;
	ret->state_epoch = v.state_epoch;
	ret->start_offset = v.start_offset;
	ret->state_batches_n = v.state_batches_n;
	for (int32_t i = 0; i < v.state_batches_n; i++)
		ret->state_batches[i] = (struct read_share_group_state_response_state_batch){
			.first_offset = v.state_batches[i].first_offset,
			.last_offset = v.state_batches[i].last_offset,
			.delivery_state = v.state_batches[i].delivery_state,
			.delivery_count = v.state_batches[i].delivery_count,
		};
}

void shard_share_read_state(struct shard *s, struct group_call *c, const struct read_share_group_state_request *request)
{
	struct operation op = begin(s, c, request->group_id);
	struct read_share_group_state_response *response = allocate(&op, 1, sizeof *response);

	if (response)
		response->results = allocate(&op, request->topics_n, sizeof *response->results);
	for (int32_t i = 0; !op.full && i < request->topics_n; i++) {
		const struct read_share_group_state_request_read_state_data *t = &request->topics[i];
		struct read_share_group_state_response_read_state_result *to =
			&response->results[response->results_n++];

		to->topic_id = t->topic_id;
		to->partitions = allocate(&op, t->partitions_n, sizeof *to->partitions);
		for (int32_t k = 0; !op.full && k < t->partitions_n; k++)
			read_result(&op, &t->topic_id, &t->partitions[k], &to->partitions[to->partitions_n++]);
	}
	finish(&op, response);
}

/* Runs that are out of order would let a small request cost any amount of work. */
static bool merge_update(struct share_window *w, const struct write_share_group_state_request_partition_data *update)
{
	bool valid = update->start_offset >= -1 && update->start_offset <= SHARE_OFFSET_MAX;

	if (valid)
		share_window_advance(w, update->start_offset);
	for (int32_t i = 0; valid && i < update->state_batches_n; i++) {
		const struct write_share_group_state_request_state_batch *b = &update->state_batches[i];

		valid = (i == 0 || b->first_offset > b[-1].last_offset) &&
			share_window_merge(w, (struct share_run){ .first = b->first_offset, .last = b->last_offset,
								  .state = b->delivery_state,
								  .deliveries = b->delivery_count });
	}
	return valid;
}

static int16_t write_window(struct operation *op, const struct share_stored *stored, snapshot v,
			    const struct share_window *w)
{
	struct share_run run;

	v.start_offset = w->start;
	v.delivery_complete_count = share_window_finished(w);
	v.write_timestamp = op->s->wall;
	v.state_batches = mem_alloc(((size_t)share_window_count_runs(w) + 1) * sizeof *v.state_batches);
	v.state_batches_n = 0;
	for (int32_t at = 0; share_window_next_run(w, &at, &run);)
		v.state_batches[v.state_batches_n++] =
			(struct share_snapshot_value_state_batch){ .first_offset = run.first, .last_offset = run.last,
								   .delivery_state = run.state,
								   .delivery_count = run.deliveries };
	/* At the memory limit a state without runs still fits, so a group that finishes its records keeps going. */
	bool fits = v.state_batches_n == 0 ||
		    reserve(op, NEW_VALUE_BYTES + RUN_BYTES * (int64_t)v.state_batches_n - stored->len);

	if (fits)
		write_state(op->s, op->g->id, stored->key, &v);
	mem_free(v.state_batches);
	return fits ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

static int16_t write_partition(struct operation *op, const struct uuid *topic,
			       const struct write_share_group_state_request_partition_data *update)
{
	struct key key = key_of(topic, update->partition);
	const struct share_stored *stored = find_stored(op->g, key.bytes);
	struct share_window w = SHARE_WINDOW_EMPTY;
	snapshot v;

	if (!stored)
		return KAFKA_INVALID_REQUEST;
	if (write_full(op->s) || !decode(stored, op->c->arena, &v))
		return KAFKA_COORDINATOR_NOT_AVAILABLE;		/* the leader sends the rest again */
	if (update->leader_epoch < v.leader_epoch)
		return KAFKA_FENCED_LEADER_EPOCH;
	if (update->state_epoch != v.state_epoch)
		return KAFKA_FENCED_STATE_EPOCH;
	int16_t error = KAFKA_INVALID_REQUEST;

	if (merge_snapshot(&w, &v) && merge_update(&w, update))
		error = write_window(op, stored, v, &w);
	share_window_release(&w);
	return error;
}

void shard_share_write_state(struct shard *s, struct group_call *c,
			     const struct write_share_group_state_request *request)
{
	struct operation op = begin(s, c, request->group_id);
	struct write_share_group_state_response *response = allocate(&op, 1, sizeof *response);

	if (response)
		response->results = allocate(&op, request->topics_n, sizeof *response->results);
	for (int32_t i = 0; !op.full && i < request->topics_n; i++) {
		const struct write_share_group_state_request_write_state_data *t = &request->topics[i];
		struct write_share_group_state_response_write_state_result *to =
			&response->results[response->results_n++];

		to->topic_id = t->topic_id;
		to->partitions = allocate(&op, t->partitions_n, sizeof *to->partitions);
		for (int32_t k = 0; !op.full && k < t->partitions_n; k++)
			to->partitions[to->partitions_n++] = (struct write_share_group_state_response_partition_result){
				t->partitions[k].partition, write_partition(&op, &t->topic_id, &t->partitions[k]),
				STR_NULL,
			};
	}
	finish(&op, response);
}

/* ---- DescribeShareGroupOffsets ---- */

static bool describe_partition(const struct share_stored *stored, int32_t partition, struct arena *arena,
			       share_offsets_partition *ret)
{
	snapshot v = { .start_offset = -1, .delivery_complete_count = -1 };
	bool decoded = !stored || decode(stored, arena, &v);

	*ret = (share_offsets_partition){
		.partition_index = partition, .start_offset = v.start_offset, .leader_epoch = v.leader_epoch,
		.lag = v.start_offset < 0 ? -1 : v.delivery_complete_count, .error_message = STR_NULL,
	};
	return decoded;
}

static int compare_stored(const void *a, const void *b)
{
	return memcmp((*(struct share_stored *const *)a)->key, (*(struct share_stored *const *)b)->key,
		      SHARE_KEY_BYTES);
}

static int describe_all(const struct group *g, struct arena *arena, share_offsets_group *ret)
{
	size_t n = 0, room = (size_t)g->share->partitions.n + 1;
	struct share_stored **sorted = arena_array(arena, room, sizeof(struct share_stored *));
	share_offsets_partition *partitions = arena_array(arena, room, sizeof *partitions);
	struct group_topic t;

	if (!sorted || !partitions || !(ret->topics = arena_array(arena, room, sizeof *ret->topics)))
		return E_LIMIT;
	for (struct share_stored *stored = NULL; (stored = next_stored(g, stored)) != NULL;)
		sorted[n++] = stored;
	qsort(sorted, n, sizeof(struct share_stored *), compare_stored);
	for (size_t i = 0; i < n; i++) {
		struct uuid id = topic_of(sorted[i]);

		if (!g->s->port->topic_by_id(g->s->port, &id, &t))
			continue;
		if (ret->topics_n == 0 || !uuid_eq(&ret->topics[ret->topics_n - 1].topic_id, &id))
			ret->topics[ret->topics_n++] = (share_offsets_topic){ t.name, id, partitions, 0 };
		if (!describe_partition(sorted[i], (int32_t)be32_get(sorted[i]->key + sizeof id), arena, partitions++))
			return E_LIMIT;
		ret->topics[ret->topics_n - 1].partitions_n++;
	}
	return OK;
}

int shard_share_describe_offsets(struct shard *s, const share_offsets_query *query, struct arena *arena,
				 share_offsets_group *ret)
{
	const struct group *g = group_find(s, query->group_id);

	if (query->topics_n < 0)
		return g && g->share ? describe_all(g, arena, ret) : OK;
	if (!(ret->topics = arena_array(arena, (size_t)query->topics_n + 1, sizeof *ret->topics)))
		return E_LIMIT;
	for (int32_t i = 0; i < query->topics_n; i++) {
		share_offsets_topic *to = &ret->topics[ret->topics_n++];

		to->topic_name = query->topics[i].topic_name;
		to->topic_id = s->port->topic_id(s->port, to->topic_name);
		to->partitions_n = query->topics[i].partitions_n;
		if (!(to->partitions = arena_array(arena, (size_t)to->partitions_n + 1, sizeof *to->partitions)))
			return E_LIMIT;
		for (int32_t k = 0; k < to->partitions_n; k++) {
			struct key key = key_of(&to->topic_id, query->topics[i].partitions[k]);

			if (!describe_partition(find_stored(g, key.bytes), query->topics[i].partitions[k], arena,
						&to->partitions[k]))
				return E_LIMIT;
		}
	}
	return OK;
}

/* ---- AlterShareGroupOffsets and DeleteShareGroupOffsets ---- */

static int16_t check_changeable(const struct operation *op, struct str group, bool may_create)
{
	if (group.len <= 0)
		return KAFKA_INVALID_GROUP_ID;
	if (!op->g)
		return may_create && !group_find(op->s, group) ? KAFKA_NONE : KAFKA_GROUP_ID_NOT_FOUND;
	return op->g->share->members.n > 0 ? KAFKA_NON_EMPTY_GROUP : KAFKA_NONE;
}

static int16_t alter_partition(struct operation *op, struct str group, const struct group_topic *t, int32_t partition,
			       int64_t start_offset)
{
	struct key key = key_of(&t->id, partition);

	if (partition < 0 || partition >= t->partitions)
		return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
	if (start_offset < -1 || start_offset > SHARE_OFFSET_MAX)
		return KAFKA_INVALID_REQUEST;
	if (!find_stored(op->g, key.bytes) && !reserve(op, STORED_BYTES + NEW_VALUE_BYTES))
		return KAFKA_INVALID_COMMIT_OFFSET_SIZE;
	snapshot v = new_state(op->s, count_first_partitions(op, t), start_offset);

	write_state(op->s, group, key.bytes, &v);
	return KAFKA_NONE;
}

static void alter_partitions(struct operation *op, struct str group, const alter_topic *asked, altered_topic *ret)
{
	struct group_topic t;

	if (!op->s->port->topic_by_name(op->s->port, asked->topic_name, &t))
		t = (struct group_topic){ .partitions = 0 };
	ret->topic_name = asked->topic_name;
	ret->topic_id = t.id;
	ret->partitions = allocate(op, asked->partitions_n, sizeof *ret->partitions);
	for (int32_t i = 0; !op->full && i < asked->partitions_n; i++, ret->partitions_n++) {
		ret->partitions[i].partition_index = asked->partitions[i].partition_index;
		ret->partitions[i].error_message = STR_NULL;
		ret->partitions[i].error_code = alter_partition(op, group, &t, asked->partitions[i].partition_index,
								asked->partitions[i].start_offset);
	}
}

static bool is_of_restore(struct shard *s, const struct alter_share_group_offsets_request *request)
{
	struct group_topic t;

	for (int32_t i = 0; i < request->topics_n; i++)
		if (!s->port->topic_by_name(s->port, request->topics[i].topic_name, &t) || !t.is_restoring)
			return false;
	return request->topics_n > 0;
}

void shard_share_alter_offsets(struct shard *s, struct group_call *c,
			       const struct alter_share_group_offsets_request *request)
{
	struct operation op = begin(s, c, request->group_id);
	int16_t error = check_changeable(&op, request->group_id, true);

	if (error == KAFKA_NON_EMPTY_GROUP && is_of_restore(s, request))
		error = KAFKA_NONE;
	if (!error && !op.g && !reserve(&op, group_bytes(request->group_id)))
		error = KAFKA_INVALID_COMMIT_OFFSET_SIZE;
	if (error) {
		s->port->fail(s->port, c, error);
		return;
	}
	struct alter_share_group_offsets_response *response = allocate(&op, 1, sizeof *response);

	if (response) {
		wire_init(&wire_alter_share_group_offsets_response, response);
		response->responses = allocate(&op, request->topics_n, sizeof *response->responses);
	}
	if (!op.g && !op.full)
		share_write_epoch(s, request->group_id, 1, 0);
	for (int32_t i = 0; !op.full && i < request->topics_n; i++)
		alter_partitions(&op, request->group_id, &request->topics[i],
				 &response->responses[response->responses_n++]);
	finish(&op, response);
}

static void delete_topic(struct operation *op, struct str name, struct smap *done, deleted_topic *ret)
{
	struct smap_node *node = smap_find(done, name) ? NULL : allocate(op, 1, sizeof *node);
	struct group_topic t = { .partitions = 0 };
	bool known = op->s->port->topic_by_name(op->s->port, name, &t), found = !node;

	if (node)
		smap_add(done, node, name);
	for (int32_t partition = 0; node && known && partition < t.partitions; partition++) {
		struct key key = key_of(&t.id, partition);

		if (find_stored(op->g, key.bytes)) {
			write_state(op->s, op->g->id, key.bytes, NULL);
			found = true;
		}
	}
	*ret = (deleted_topic){ .topic_name = name, .topic_id = t.id, .error_message = STR_NULL };
	if (!known || !found) {
		*ret = (deleted_topic){ .topic_name = name, .error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION };
		ret->error_message = known ? STR("There is no offset information to delete.")
					   : STR("There is no such topic.");
	}
}

void shard_share_delete_offsets(struct shard *s, struct group_call *c,
				const struct delete_share_group_offsets_request *request)
{
	struct operation op = begin(s, c, request->group_id);
	int16_t error = check_changeable(&op, request->group_id, false);
	struct smap done;

	if (error) {
		s->port->fail(s->port, c, error);
		return;
	}
	struct delete_share_group_offsets_response *response = allocate(&op, 1, sizeof *response);

	if (response) {
		wire_init(&wire_delete_share_group_offsets_response, response);
		response->responses = allocate(&op, request->topics_n, sizeof *response->responses);
	}
	smap_init(&done, rng_next(&s->rng));
	for (int32_t i = 0; !op.full && i < request->topics_n; i++)
		delete_topic(&op, request->topics[i].topic_name, &done, &response->responses[response->responses_n++]);
	smap_release(&done);
	finish(&op, response);
}
