/*
 * api_list.c - ListOffsets and OffsetForLeaderEpoch: where in a log is a time, an end, an epoch's end.
 *
 * A search by time may have to read a batch from the disk: partitions are served one after the other, at
 * most one batch of a request is in memory; what is cold or large is read off the loop, and what is compressed
 * or large is searched there. A request that takes longer than its share of a turn goes on in the next one.
 * A search that waits for tiered data is passed over, so that those of all partitions wait at the same time.
 */
#include <stddef.h>

#include "base/minmax.h"
#include "base/sip.h"
#include "broker/tier_client/tier_read.h"
#include "broker/worker/api/api.h"
#include "broker/worker/api/replication.h"
#include "broker/worker/floor.h"
#include "broker/worker/worker.h"
#include "ipc/readers.h"
#include "part/recovery/damage.h"
#include "part/role.h"
#include "part/tiered_reads.h"
#include "wire/batch.h"
#include "wire/codec.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"
#include "wire/mirror_gen.h"
#include "wire/wire.h"

#define LATEST (-1)
#define EARLIEST (-2)
#define MAX_TIMESTAMP (-3)
#define EARLIEST_LOCAL (-4)
#define LAST_TIERED (-5)
#define PENDING_UPLOAD (-6)
#define COLD_TRIES 64
#define PLAIN_MAX UINT64_MAX		/* a stored batch was within the bounds of its topic when it was appended */
#define BATCH_HERE (256u << 10)		/* a larger batch is not read and searched in the loop */
#define TURN_US 1000u			/* of all requests together */
#define ROOM_US 2000u			/* until the next look whether there is room for a batch */
#define TIER_POLL_US 5000U		/* until searches that wait for tiered data are looked at again, */
#define TIER_POLL_EACH_US 50U		/* and for each of them */

typedef struct list_offsets_response_list_offsets_topic_response topic_answer;
typedef struct list_offsets_response_list_offsets_partition_response part_answer;

struct item {
	struct str topic;
	int32_t partition, epoch;
	int64_t ts;
	int64_t from;			/* a search by time has looked at everything below ... */
	int64_t passed;			/* ... and none of it is younger than this */
	int64_t youngest;		/* largest timestamp that is looked for; perhaps its record was deleted */
	uint32_t tries;			/* cold headers met */
	int32_t max_offsets;		/* version 0: how many the response may list */
	int64_t log_start, log_end;	/* as its client may see them */
	bool twice, again;		/* again: answered with the one before it */
	bool waits, done;		/* for tiered data, after this pass; in an earlier pass */
	part_answer *a;
};

struct list {
	struct req *q;
	struct list_offsets_request *m;
	struct list_offsets_response a;
	struct item *items;
	uint32_t n, next;
	uint32_t waiting;		/* items of this pass */
	/* the search that is running */
	uint32_t slot;
	int64_t from;			/* records below it are not looked at */
	bool go_on;			/* behind the batch that was searched */
	int64_t limit;
	int16_t none;			/* error when nothing is found: 0, or 78 / 5 (trap 62) */
	struct part_range range;
	struct disk_op op;
	uint8_t *batch;
	size_t batch_len;
	struct work work;
	/* what find() found */
	int found;			/* OK; E_NOENT: nothing that young; else the batch is damaged */
	int64_t found_offset, found_ts;
	int32_t found_epoch;
};

static void run(struct list *l);

/* ---- one partition -------------------------------------------------------------------------- */

static void set(const struct list *l, struct item *it, int64_t offset, int64_t ts, int32_t epoch)
{
	it->a->offset = offset;
	it->a->timestamp = ts;
	it->a->leader_epoch = l->q->version >= 4 ? epoch : -1;
}

/* Trap 61: the version that brought a special timestamp. */
static bool supported(int64_t ts, int16_t version)
{
	switch (ts) {
	case LATEST:
	case EARLIEST: return true;
	case MAX_TIMESTAMP: return version >= 7;
	case EARLIEST_LOCAL: return version >= 8;
	case LAST_TIERED: return version >= 9;
	case PENDING_UPLOAD: return version >= 11;
	default: return ts >= 0;
	}
}

/* Trap 62: has the high watermark not yet reached the start of this leader's epoch? */
static int16_t not_yet(struct list *l, uint32_t slot, const struct part_view *v)
{
	struct part_table *table = l->q->w->env->table;

	if (l->m->replica_id >= 0 || v->high_watermark >= v->end)
		return KAFKA_NONE;
	bool is_stale = replication_has_stale_high_watermark(l->q->w, slot, v);

	/* A leader that was deposed meanwhile has forgotten where its epoch began, and would report too low an end. */
	if (!v->leads || part_get_role(table, slot).kind == PART_FOLLOWER)
		return KAFKA_NOT_LEADER_OR_FOLLOWER;
	if (!is_stale)
		return KAFKA_NONE;
	return l->q->version >= 5 ? KAFKA_OFFSET_NOT_AVAILABLE : KAFKA_LEADER_NOT_AVAILABLE;
}

/* Until the gap is committed, the end would seem to have gone back, at which Spark fails. */
static int64_t find_latest(const struct list *l, const struct api_place *place, const struct part_view *v)
{
	if (l->limit < v->high_watermark || mirror_is_read_only(place->topic.mirror))
		return l->limit;
	if (l->limit >= place->part.offset_floor || floor_defers_gap(&place->topic))
		return l->limit;
	return place->part.offset_floor;
}

/* Leader epoch of the batch at an offset, or at the end the leader's own; -1: not known without waiting. */
static int32_t epoch_at(struct list *l, uint32_t slot, const struct part_view *v, int64_t offset)
{
	struct role_env *env = l->q->w->env;
	struct part_range r;
	uint8_t head[BATCH_HEAD];
	struct batch_head h;
	size_t len;
	int32_t epoch = -1;

	if (offset >= v->end)
		return v->leader_epoch;		/* what comes next there is this leader's */
	if (offset < v->local_log_start)
		return part_epoch_at(env->table, slot, offset);
	int err = part_read(env->table, slot, v, offset, v->end, 0, true, &r);
	if (err != OK && err != E_AGAIN)
		return -1;
	if (err == OK && r.len >= BATCH_HEAD &&
	    env->disk->calls->pread(env->disk, r.file, head, sizeof head, r.off, &len) == OK &&
	    len == sizeof head && batch_parse(head, len, &h) == OK)
		epoch = h.leader_epoch;
	part_range_release(env->table, &r);
	return epoch;
}

static void search_over(struct list *l)
{
	part_range_release(l->q->w->env->table, &l->range);
	mem_free(l->batch);
	l->batch = NULL;
	l->q->w->list_bytes -= l->range.len;
}

/* To the next partition, or on in the same one. */
static void step(struct list *l)
{
	l->next += !l->go_on;
	l->go_on = false;
}

/* The record in l->batch. Touches nothing but l and the codec: it may run on the other thread. */
static void find(struct list *l, struct codec *codec)
{
	int64_t ts = l->items[l->next].ts;
	struct batch_port *port = codec_port(codec);
	struct batch_head h;
	int err = batch_parse(l->batch, l->batch_len, &h);

	if (err == OK && h.bytes > l->batch_len)
		err = E_SHORT;
	if (err == OK && !batch_crc_ok(l->batch, &h))
		err = E_CRC;
	if (err == OK)
		err = ts == MAX_TIMESTAMP ?
		      batch_find_max_time(l->batch, &h, l->from, PLAIN_MAX, port, &l->found_offset, &l->found_ts) :
		      batch_find_time(l->batch, &h, l->from, ts, PLAIN_MAX, port, &l->found_offset, &l->found_ts);
	l->found = err;
	l->found_epoch = h.leader_epoch;
}

/* The client retries, and by then an intact replica may lead. */
static void fail_search(struct list *l)
{
	part_report_damage(l->q->w->env->table, l->slot, l->range.first_offset, PART_REPORTER_BROKER);
	l->items[l->next].a->error_code = KAFKA_KAFKA_STORAGE_ERROR;
}

static void take_found(struct list *l)
{
	struct item *it = &l->items[l->next];

	/* Its young records may lie below the start of the log. */
	bool older = l->found == OK && it->ts == MAX_TIMESTAMP && l->found_ts < it->youngest;

	l->go_on = l->found == E_NOENT || older;
	if (older && l->found_ts > it->passed)
		it->passed = l->found_ts;
	if (l->go_on)
		it->from = l->range.next_offset;
	else if (l->found != OK)
		fail_search(l);
	else if (l->found_offset < l->limit)
		set(l, it, l->found_offset, l->found_ts, l->found_epoch);
	else
		it->a->error_code = l->none;
	search_over(l);
}

static void find_run(struct work *work)
{
	struct list *l = (struct list *)((char *)work - offsetof(struct list, work));

	find(l, l->q->w->work_codec);
}

static void find_done(struct work *work)
{
	struct list *l = (struct list *)((char *)work - offsetof(struct list, work));

	take_found(l);
	step(l);
	run(l);
}

/* The batch of a search by time lies in l->batch. False: the answer comes from find_done(). */
static bool search_batch(struct list *l, size_t len)
{
	struct worker *w = l->q->w;
	struct batch_head h;

	l->batch_len = len;
	if (len > BATCH_HERE || (batch_parse(l->batch, len, &h) == OK && batch_codec(&h) != BATCH_PLAIN)) {
		l->work = (struct work){ .run = find_run, .done = find_done };
		w->env->work->submit(w->env->work, &l->work);
		return false;
	}
	find(l, w->codec);
	take_found(l);
	return true;
}

static void on_read(struct disk_op *op, int err)
{
	struct list *l = (struct list *)((char *)op - offsetof(struct list, op));

	if (err == OK) {
		if (!search_batch(l, op->ret_len))
			return;
	} else {
		fail_search(l);
		search_over(l);
	}
	step(l);
	run(l);
}

/* A cold batch header was brought in: the same partition again. */
static void on_warm(struct disk_op *op, int err)
{
	struct list *l = (struct list *)((char *)op - offsetof(struct list, op));

	part_range_release(l->q->w->env->table, &l->range);
	if (err != OK || ++l->items[l->next].tries > COLD_TRIES)
		l->items[l->next++].a->error_code = KAFKA_KAFKA_STORAGE_ERROR;
	run(l);
}

static void warm_range(struct list *l)
{
	struct disk *disk = l->q->w->env->disk;

	l->op = (struct disk_op){ .what = DISK_WARM, .file = l->range.file, .off = l->range.off,
				  .len = (uint32_t)l->range.len, .done = on_warm };
	disk->calls->submit(disk, &l->op);
}

static void on_time(struct wait_timer *t)
{
	struct req *q = (struct req *)((char *)t - offsetof(struct req, timer));

	run(q->op);
}

/* run() comes again then. */
static void go_on_in(struct list *l, uint64_t us)
{
	struct worker *w = l->q->w;

	l->q->timer.fire = on_time;
	wait_timer_set(&w->waits, &l->q->timer, worker_now_us(w) + us);
}

/* Nothing is that young. If the youngest record was deleted, what was met on the way tells who it is now. */
static void not_found(struct list *l)
{
	struct item *it = &l->items[l->next];

	if (it->ts != MAX_TIMESTAMP || it->passed < 0) {
		it->a->error_code = l->none;
		return;
	}
	it->youngest = it->passed;
	it->passed = -1;
	it->from = 0;
	l->go_on = true;
}

static void wait_for_tier(struct list *l, struct item *it)
{
	struct worker *w = l->q->w;
	uint64_t timeout_ms = l->m->timeout_ms > 0 ? (uint64_t)l->m->timeout_ms : w->limits.tier_search_timeout_ms;

	if ((worker_now_us(w) - l->q->start_us) / 1000 >= timeout_ms || w->draining) {
		it->a->error_code = w->draining ? KAFKA_NOT_LEADER_OR_FOLLOWER : KAFKA_REQUEST_TIMED_OUT;
		return;
	}
	it->waits = true;
	l->waiting++;
}

/* As part_find_time(), over both tiers. Sets l->from and l->range. */
static int find_batch(struct list *l, const struct uuid *topic_id, const struct part_view *v)
{
	struct item *it = &l->items[l->next];
	struct part_table *table = l->q->w->env->table;
	bool has_tier = v->log_start < v->local_log_start;

	if (it->ts == MAX_TIMESTAMP && !has_tier && it->youngest > v->max_timestamp)
		it->youngest = v->max_timestamp;
	int64_t ts = it->ts == MAX_TIMESTAMP ? it->youngest : it->ts;

	l->from = it->from > v->log_start ? it->from : v->log_start;
	if (ts < 0)
		return E_NOENT;
	if (it->ts != MAX_TIMESTAMP && l->from < v->local_log_start && part_tier_is_older(table, l->slot, v, ts))
		l->from = v->local_log_start;
	struct tier_query query = { l->q->w->tier, l->slot, *topic_id, it->partition, v, l->from };

	if (l->from < v->local_log_start)
		return tier_find_time(&query, ts, &l->range);
	int err = part_find_time(table, l->slot, v, ts, l->from, v->end, &l->range);

	if (!part_is_below_local_start(table, l->slot, l->from))
		return err;
	if (err == OK || err == E_AGAIN)
		part_range_release(table, &l->range);
	return E_CONFLICT;		/* segments may have been skipped that have just left the disk */
}

/* False: the answer comes from on_read(), on_warm(), on_time() or find_done(). */
static bool search(struct list *l, const struct uuid *topic_id, const struct part_view *v)
{
	struct item *it = &l->items[l->next];
	struct role_env *env = l->q->w->env;
	size_t len;

	env->disk->reads_cold_headers = it->tries == COLD_TRIES;
	int err = find_batch(l, topic_id, v);

	env->disk->reads_cold_headers = false;
	if (err == E_CONFLICT || (err == OK && l->range.len == 0 && l->from < v->local_log_start &&
				  l->range.next_offset <= l->from)) {
		wait_for_tier(l, it);
		return true;
	}
	if (err == OK && l->range.passed > it->passed)
		it->passed = l->range.passed;
	if (err == OK && l->range.len == 0 && l->range.next_offset >= 0) {	/* there is more */
		it->from = l->range.next_offset;
		it->tries = 0;
		l->go_on = true;
		return true;
	}
	if (err == E_NOENT || err == E_RANGE || (err == OK && l->range.len == 0)) {
		not_found(l);
		return true;
	}
	if (err == E_AGAIN) {
		warm_range(l);
		return false;
	}
	if (err == E_FENCED) {		/* truncated or moved since we looked */
		it->a->error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
		return true;
	}
	if (err != OK) {
		it->a->error_code = KAFKA_KAFKA_STORAGE_ERROR;
		return true;
	}
	if (l->q->w->list_bytes > 0 && l->q->w->list_bytes + l->range.len > memory_bound(env->budget, MEMORY_READS)) {
		part_range_release(env->table, &l->range);
		worker_report_read_wait(l->q->w);
		go_on_in(l, ROOM_US);
		return false;
	}
	l->q->w->list_bytes += l->range.len;
	l->batch = mem_resize(NULL, l->range.len);
	if (!l->range.warm || l->range.len > BATCH_HERE) {
		l->op = (struct disk_op){ .what = DISK_READ, .file = l->range.file, .off = l->range.off,
					  .buf = l->batch, .len = (uint32_t)l->range.len, .done = on_read };
		env->disk->calls->submit(env->disk, &l->op);
		return false;
	}
	if (env->disk->calls->pread(env->disk, l->range.file, l->batch, l->range.len, l->range.off, &len) == OK)
		return search_batch(l, len);
	it->a->error_code = KAFKA_KAFKA_STORAGE_ERROR;
	search_over(l);
	return true;
}

/* [KIP-1005, KIP-1023] */
static void set_tier_offset(struct list *l, struct item *it, const struct part_view *v)
{
	bool has_records = v->tier_end > v->tier_start && v->tier_end > v->log_start;
	int64_t offset = it->ts == LAST_TIERED ? v->tier_end - 1 : has_records ? v->tier_end : v->log_start;

	if (it->ts == LAST_TIERED && !has_records)
		return;
	set(l, it, offset, -1, offset < v->end ? part_epoch_at(l->q->w->env->table, l->slot, offset) : v->leader_epoch);
}

/* For a coordinator that judges a group. A consumer that reads from a follower would seem to have stopped. */
static void add_readers(struct list *l, struct item *it, const struct uuid *topic_id)
{
	struct worker *w = l->q->w;
	struct reader_seen seen[READERS_IN_SET];

	if (!l->q->conn->traffic.is_internal || part_has_follower_reads(w->env->table, l->slot))
		return;
	int32_t n = readers_list(bell_readers(w->env->bells, l->slot), topic_id, it->partition, worker_now_us(w) / 1000,
				 seen);

	if (n < 0 || !(it->a->readers = arena_array(&l->q->arena, (size_t)n + 1, sizeof *it->a->readers)))
		return;
	for (int32_t i = 0; i < n; i++)
		it->a->readers[i] = (struct list_offsets_response_reader){
			seen[i].client, seen[i].rewinds, seen[i].offset, seen[i].rewound_to, seen[i].idle_ms,
		};
	it->a->readers_n = n;
	it->a->has_readers = true;
}

/* False: a batch header is being read, and on_warm() repeats the partition. */
static bool add_gaps(struct list *l, struct item *it, const struct api_place *place, const struct part_view *v)
{
	struct disk *disk = l->q->w->env->disk;
	struct offset_gaps gaps;

	disk->reads_cold_headers = it->tries == COLD_TRIES;
	int err = floor_list_gaps(l->q->w, &place->topic, &place->part, v, &gaps, &l->range);

	disk->reads_cold_headers = false;
	if (err == E_AGAIN) {
		warm_range(l);
		return false;
	}
	it->a->log_start = v->log_start;
	if (gaps.bounds_n == 0)
		return true;
	it->a->gaps = arena_array(&l->q->arena, (size_t)gaps.bounds_n, sizeof *it->a->gaps);
	it->a->gaps_n = it->a->gaps ? gaps.bounds_n : 0;
	for (int32_t i = 0; i < it->a->gaps_n; i++)
		it->a->gaps[i] = gaps.bounds[i];
	return true;
}

/* False: not finished; run() goes on with the next one later. */
static bool one(struct list *l)
{
	struct item *it = &l->items[l->next];
	struct worker *w = l->q->w;
	struct api_place place;
	struct part_view v;

	set(l, it, -1, -1, -1);
	it->a->error_code = KAFKA_NONE;
	if (it->twice) {
		it->a->error_code = KAFKA_INVALID_REQUEST;
		return true;
	}
	if (!supported(it->ts, l->q->version)) {
		it->a->error_code = KAFKA_UNSUPPORTED_VERSION;
		return true;
	}
	api_find(w, it->topic, NULL, it->partition, it->epoch, &place);
	if (place.error == KAFKA_NONE && replication_is_isolated(w, place.part.slot))
		place.error = KAFKA_NOT_LEADER_OR_FOLLOWER;	/* a successor may have more */
	if (place.error == KAFKA_NONE && topic_is_restoring(place.topic.mirror))
		place.error = KAFKA_LEADER_NOT_AVAILABLE;
	/* FLOOR-2: records with acks=0 may have moved the end beyond the restored topic's floor. */
	if (place.error == KAFKA_NONE && place.topic.is_sealed && l->m->replica_id < 0)
		place.error = KAFKA_LEADER_NOT_AVAILABLE;
	it->a->error_code = place.error;
	if (place.error != KAFKA_NONE)
		return true;
	l->slot = place.part.slot;
	int err = part_view(w->env->table, l->slot, &place.topic.id, it->partition, &v);
	if (err != OK) {
		it->a->error_code = api_part_error(w, l->slot, err);
		return true;
	}
	l->limit = l->m->replica_id >= 0 ? v.end :
		   l->m->isolation_level == 1 ? v.last_stable : v.high_watermark;
	it->log_start = v.log_start;
	it->log_end = l->limit;
	l->none = not_yet(l, l->slot, &v);
	switch (it->ts) {
	case LATEST:
		if (l->none != KAFKA_NONE)
			it->a->error_code = l->none;
		else
			set(l, it, find_latest(l, &place, &v), -1, v.leader_epoch);
		if (l->m->with_readers)
			add_readers(l, it, &place.topic.id);
		return !l->m->with_gaps || add_gaps(l, it, &place, &v);
	case EARLIEST:
		/* A consumer that started there would find it out of range, and by default skip to the end. */
		if (part_check_oldest_segment(w->env->table, l->slot, &v))
			it->a->error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
		else
			set(l, it, v.log_start, -1, epoch_at(l, l->slot, &v, v.log_start));
		return true;
	case EARLIEST_LOCAL:
		set(l, it, v.local_log_start, -1, epoch_at(l, l->slot, &v, v.local_log_start));
		return true;
	case LAST_TIERED:
	case PENDING_UPLOAD:
		if (place.topic.conf.tiered)
			set_tier_offset(l, it, &v);
		return true;
	default:
		return search(l, &place.topic.id, &v);
	}
}

/* True: the others have their turn now, run() comes again in the next one. */
static bool turn_over(struct list *l)
{
	struct worker *w = l->q->w;
	uint64_t now = worker_now_us(w);

	if (w->list_until_us == 0)
		w->list_until_us = now + TURN_US;
	if (now < w->list_until_us)
		return false;
	go_on_in(l, 1);			/* 0 would be in this round of timers */
	return true;
}

/*
 * Version 0 lists offsets at which to begin, the latest first. Kafka lists the starts of segments; here the first one
 * is exact, and the start of the log follows it.
 */
static bool list_old_style_offsets(struct list *l)
{
	for (uint32_t i = 0; i < l->n; i++) {
		struct item *it = &l->items[i];
		part_answer *a = it->a;
		int64_t first = a->offset >= 0 ? a->offset : it->log_end;

		set(l, it, -1, -1, -1);
		if (a->error_code != KAFKA_NONE || it->max_offsets <= 0)
			continue;
		a->old_style_offsets = arena_array(&l->q->arena, 2, sizeof *a->old_style_offsets);
		if (!a->old_style_offsets)
			return false;
		a->old_style_offsets[a->old_style_offsets_n++] = first;
		if (it->max_offsets > 1 && it->log_start < first)
			a->old_style_offsets[a->old_style_offsets_n++] = it->log_start;
	}
	return true;
}

static bool has_errors(const struct list *l)
{
	for (uint32_t i = 0; i < l->n; i++)
		if (l->items[i].a->error_code != KAFKA_NONE)
			return true;
	return false;
}

static void run(struct list *l)
{
	for (; l->next < l->n && l->q->conn; step(l))
		if (!l->items[l->next].done && (turn_over(l) || !one(l)))
			return;
	if (l->q->conn && l->waiting > 0) {
		go_on_in(l, TIER_POLL_US + (uint64_t)l->waiting * TIER_POLL_EACH_US);
		l->next = l->waiting = 0;
		for (uint32_t i = 0; i < l->n; i++) {
			l->items[i].done = !l->items[i].waits;
			l->items[i].waits = false;
		}
		return;
	}
	l->q->errors.are_none = !has_errors(l);
	if (!l->q->conn)
		req_no_answer(l->q);
	else if (l->q->version == 0 && !list_old_style_offsets(l))
		req_close(l->q);
	else
		req_answer(l->q, &wire_list_offsets_response, &l->a);
}

/* ---- the request ---------------------------------------------------------------------------- */

static bool is_same_partition(const struct item *a, const struct item *b)
{
	return a->partition == b->partition && str_eq(a->topic, b->topic);
}

/* By a hash table with linear probing. */
static bool mark_twice(struct list *l)
{
	uint32_t slots = 2 * l->n + 1;
	struct item **table = arena_array(&l->q->arena, slots, sizeof(struct item *));
	struct rng *rng = &l->q->w->env->rng;
	struct sip_key key;
	struct sip topic = { 0 };

	key.a = rng_next(rng);
	key.b = rng_next(rng);
	for (uint32_t i = 0; table && i < l->n; i++) {
		struct item *it = &l->items[i];

		if (i == 0 || it->topic.p != it[-1].topic.p) {	/* a name may have 32 KiB and many partitions */
			topic = sip_begin(&key);
			sip_more(&topic, it->topic.p, (size_t)it->topic.len);
		}
		struct sip hash = topic;

		sip_more(&hash, &it->partition, sizeof it->partition);
		uint32_t at = (uint32_t)sip_end(hash) % slots;

		while (table[at] && !is_same_partition(table[at], it))
			at = (at + 1) % slots;
		if (table[at])
			table[at]->twice = it->twice = it->again = true;
		else
			table[at] = it;
	}
	return table != NULL;
}

/* A partition that was asked for twice is answered once, where it came first. */
static void drop_again(struct list *l)
{
	uint32_t n = 0, at = 0;

	for (int32_t t = 0; t < l->a.topics_n; t++) {
		topic_answer *ta = &l->a.topics[t];
		int32_t kept = 0;

		for (int32_t i = 0; i < ta->partitions_n; i++, at++) {
			if (l->items[at].again)
				continue;
			ta->partitions[kept].partition_index = l->items[at].partition;
			l->items[n] = l->items[at];
			l->items[n++].a = &ta->partitions[kept++];
		}
		ta->partitions_n = kept;
	}
	l->n = n;
}

static bool make(struct list *l)
{
	struct list_offsets_request *m = l->m;
	struct arena *arena = &l->q->arena;
	size_t n = 0;

	wire_init(&wire_list_offsets_response, &l->a);
	l->a.throttle_time_ms = (int32_t)l->q->throttle_ms;
	l->a.topics_n = m->topics_n > 0 ? m->topics_n : 0;
	l->a.topics = arena_array(arena, (size_t)l->a.topics_n + 1, sizeof *l->a.topics);
	for (int32_t t = 0; t < l->a.topics_n; t++)
		n += m->topics[t].partitions_n > 0 ? (size_t)m->topics[t].partitions_n : 0;
	l->items = arena_array(arena, n + 1, sizeof *l->items);
	if (!l->a.topics || !l->items)
		return false;
	for (int32_t t = 0; t < l->a.topics_n; t++) {
		topic_answer *ta = &l->a.topics[t];

		ta->name = m->topics[t].name;
		ta->partitions_n = m->topics[t].partitions_n > 0 ? m->topics[t].partitions_n : 0;
		ta->partitions = arena_array(arena, (size_t)ta->partitions_n, sizeof *ta->partitions);
		if (!ta->partitions)
			return false;
		for (int32_t i = 0; i < ta->partitions_n; i++) {
			const struct list_offsets_request_list_offsets_partition *p = &m->topics[t].partitions[i];

			ta->partitions[i].partition_index = p->partition_index;
			ta->partitions[i].log_start = -1;
			l->items[l->n++] = (struct item){
				.topic = ta->name, .partition = p->partition_index, .ts = p->timestamp,
				.epoch = p->current_leader_epoch, .passed = -1, .youngest = INT64_MAX,
				.max_offsets = p->max_num_offsets, .a = &ta->partitions[i],
			};
		}
	}
	if (!mark_twice(l))
		return false;
	drop_again(l);
	return true;
}

void api_list_offsets(struct req *q)
{
	struct list_offsets_request *m = req_decode(q, &wire_list_offsets_request, sizeof *m);

	if (!m)
		return;
	struct list *l = arena_alloc(&q->arena, sizeof *l);
	if (l)
		*l = (struct list){ .q = q, .m = m };
	if (!l || !make(l)) {
		req_close(q);
		return;
	}
	q->op = l;
	run(l);
}

/* ---- OffsetForLeaderEpoch (trap 63) ---------------------------------------------------------- */

typedef struct offset_for_leader_epoch_response_epoch_end_offset epoch_answer;

/*
 * A consumer's epoch from before a promotion may be the source's, which says nothing about the local ones. All of them
 * count as ending with the promotion.
 */
static int32_t translate_epoch(const struct image_topic *topic, int32_t epoch)
{
	struct mirror_topic_record record;
	struct arena arena;

	if (topic->mirror.state != MIRROR_TOPIC_PROMOTED || epoch < 0)
		return epoch;
	arena_init(&arena, 4096, SIZE_MAX);
	if (wire_decode(&wire_mirror_topic_record, 0, topic->mirror.record.p, (size_t)topic->mirror.record.len, &arena,
			&record) == OK && epoch < record.promoted_epoch)
		epoch = record.promoted_epoch - 1;
	arena_release(&arena);
	return epoch;
}

/*
 * A tiered topic that is restored with its id keeps the old epochs of its tiered records. The epoch of a topic that had
 * the name in between would end where those end, and its consumer would skip them (EPOCH-2).
 */
static bool is_epoch_of_other_topic(const struct image_topic *topic, int32_t epoch, const struct part_epoch_end *end)
{
	return topic->origin.restored_ms > 0 && epoch < topic->origin.first_epoch && end->epoch != epoch;
}

static void end_at_log_start(struct worker *w, const struct api_place *place, epoch_answer *a)
{
	struct part_view view;
	int err = part_view(w->env->table, place->part.slot, &place->topic.id, a->partition, &view);

	if (err == OK)
		a->end_offset = view.log_start;
	else
		a->error_code = api_part_error(w, place->part.slot, err);
}

static void epoch_end(struct req *q, bool for_consumer, struct str topic,
		      const struct offset_for_leader_epoch_request_offset_for_leader_partition *p,
		      epoch_answer *a)
{
	struct worker *w = q->w;
	struct api_place place;
	struct part_epoch_end end;

	a->partition = p->partition;
	a->leader_epoch = -1;
	a->end_offset = -1;
	api_find(w, topic, NULL, p->partition, p->current_leader_epoch, &place);
	/* A consumer would take the part that is not downloaded yet for lost, and go back. */
	if (place.error == KAFKA_NONE && for_consumer && topic_is_restoring(place.topic.mirror))
		place.error = KAFKA_NOT_LEADER_OR_FOLLOWER;
	a->error_code = place.error;
	if (place.error != KAFKA_NONE)
		return;
	int32_t epoch = for_consumer ? translate_epoch(&place.topic, p->leader_epoch) : p->leader_epoch;
	int err = part_epoch_end(w->env->table, place.part.slot, epoch, &end);
	if (err != OK) {
		a->error_code = api_part_error(w, place.part.slot, err);
		return;
	}
	a->leader_epoch = epoch != p->leader_epoch && end.epoch >= 0 ? p->leader_epoch : end.epoch;
	a->end_offset = end.end_offset;
	if (!for_consumer || end.epoch < 0)
		return;
	int64_t restored_end = image_restored_end(&place.topic, p->partition, p->leader_epoch);

	/* EPOCH-2: restored records have new epochs, so the consumer would go back to the first one of them. */
	if (restored_end >= 0)
		a->end_offset = max(end.end_offset, restored_end);
	else if (is_epoch_of_other_topic(&place.topic, epoch, &end))
		end_at_log_start(w, &place, a);
}

void api_offset_for_leader_epoch(struct req *q)
{
	struct offset_for_leader_epoch_request *m =
		req_decode(q, &wire_offset_for_leader_epoch_request, sizeof *m);
	struct offset_for_leader_epoch_response a;

	if (!m)
		return;
	wire_init(&wire_offset_for_leader_epoch_response, &a);
	a.throttle_time_ms = (int32_t)q->throttle_ms;
	a.topics_n = m->topics_n > 0 ? m->topics_n : 0;
	a.topics = arena_array(&q->arena, (size_t)a.topics_n + 1, sizeof *a.topics);
	if (!a.topics) {
		req_close(q);
		return;
	}
	for (int32_t t = 0; t < a.topics_n; t++) {
		int32_t n = m->topics[t].partitions_n > 0 ? m->topics[t].partitions_n : 0;

		a.topics[t].topic = m->topics[t].topic;
		a.topics[t].partitions = arena_array(&q->arena, (size_t)n + 1, sizeof(epoch_answer));
		if (!a.topics[t].partitions) {
			req_close(q);
			return;
		}
		a.topics[t].partitions_n = n;
		for (int32_t i = 0; i < n; i++)
			epoch_end(q, m->replica_id < 0, m->topics[t].topic, &m->topics[t].partitions[i],
				  &a.topics[t].partitions[i]);
	}
	req_answer(q, &wire_offset_for_leader_epoch_response, &a);
}
