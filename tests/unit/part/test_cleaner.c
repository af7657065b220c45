/*
 * test_cleaner.c - whole compaction rounds against a model: random records, tombstones and transactions, key maps of a
 * few slots, rounds that are interrupted, and restarts. The log is read the way a read_committed consumer reads it.
 */
#include "base/rng.h"
#include "part/compaction/cleaner.h"
#include "tests/unit/partworld.h"
#include "wire/codec.h"

#define SEEDS 150
#define STEPS 300
#define KEYS 24
#define REMEMBERED 5			/* batches of a producer whose retries are recognized */
#define PRODUCERS 4			/* 0 is idempotent, the others are transactional */
#define BATCH_RECORDS_MAX 8
#define OFFSETS (STEPS * BATCH_RECORDS_MAX + 64)
#define T0 INT64_C(1700000000000)
#define RETENTION_MS 1000
#define KEY_SLOT_BYTES 24

enum outcome { OPEN, COMMITTED, ABORTED, MARKER };

struct model_record {
	enum outcome outcome;
	int producer;			/* -1: none */
	uint8_t key;
	bool tombstone;
	int64_t visible_ms;		/* when a consumer last found it in the log */
};

struct model {
	struct world w;
	struct rng rng;
	uint64_t seed;
	struct codec *codec;
	int64_t now_ms, end;
	struct model_record record[OFFSETS];
	int32_t sequence[PRODUCERS];
	int64_t last_batches[PRODUCERS][REMEMBERED];	/* base offsets + 1, newest first; 0: none */
	bool open[PRODUCERS];
};

struct consumed {
	int64_t last[KEYS];		/* offset of the last record of each key; -1: none */
	int records, aborted_records, markers, index_entries;
	bool has_last_batch[PRODUCERS][REMEMBERED];
};

static struct { int rounds, full_maps, interrupted; } totals;

static uint32_t below(struct model *m, uint32_t n)
{
	return (uint32_t)rng_below(&m->rng, n);
}

static void append_batch(struct model *m, const uint8_t *p, size_t len)
{
	uint8_t header[BATCH_HEAD];
	struct batch_head h;

	cr_assert_eq(batch_parse(p, len, &h), OK);
	memcpy(header, p, sizeof header);
	struct part_batch b = { .head = header, .rest = p + BATCH_HEAD, .rest_len = (uint32_t)len - BATCH_HEAD,
		.records = (uint32_t)h.records, .max_timestamp = h.max_timestamp, .producer_id = h.producer_id,
		.producer_epoch = h.producer_epoch, .base_sequence = h.base_sequence,
		.transactional = h.attributes & BATCH_TRANSACTIONAL, .control = h.attributes & BATCH_CONTROL };

	cr_assert_eq(part_append(m->w.t, m->w.slot, &topic, 0, -1, &m->w.conf, &b, 1, m->now_ms, &m->w.out), OK);
	cr_assert(b.err == OK && b.base_offset == m->end, "seed %lu: error %d", m->seed, b.err);
	m->end += h.records;
}

/* The value of a record is its offset. */
static void produce(struct model *m, int producer)
{
	struct batch_stamp stamp = BATCH_STAMP;
	int n = 1 + (int)below(m, BATCH_RECORDS_MAX);
	struct batch_builder b;
	const uint8_t *p;
	size_t len;

	batch_builder_init(&b, 4096);
	for (int64_t offset = m->end; offset < m->end + n; offset++) {
		struct model_record *r = &m->record[offset];

		*r = (struct model_record){ producer > 0 ? OPEN : COMMITTED, producer, (uint8_t)below(m, KEYS),
					    below(m, 3) == 0, 0 };
		struct bytes value = r->tombstone ? BYTES_NULL : (struct bytes){ (uint8_t *)&offset, sizeof offset };

		cr_assert_eq(batch_builder_add(&b, m->now_ms, (struct bytes){ &r->key, 1 }, value, NULL, 0), OK);
	}
	if (producer >= 0) {
		stamp.producer_id = producer;
		stamp.producer_epoch = 0;
		stamp.base_sequence = m->sequence[producer];
		stamp.transactional = m->open[producer] = producer > 0;
		m->sequence[producer] += n;
		memmove(m->last_batches[producer] + 1, m->last_batches[producer], (REMEMBERED - 1) * sizeof(int64_t));
		m->last_batches[producer][0] = m->end + 1;
	}
	stamp.codec = below(m, 4) == 0 ? BATCH_SNAPPY : BATCH_PLAIN;
	cr_assert_eq(batch_builder_finish(&b, &stamp, codec_port(m->codec), &p, &len), OK);
	append_batch(m, p, len);
	batch_builder_release(&b);
}

static void end_transaction(struct model *m, int producer, bool commit)
{
	uint8_t marker[BATCH_MARKER_BYTES];

	if (!m->open[producer])
		return;
	for (int64_t i = 0; i < m->end; i++)
		if (m->record[i].producer == producer && m->record[i].outcome == OPEN)
			m->record[i].outcome = commit ? COMMITTED : ABORTED;
	m->open[producer] = false;
	m->record[m->end] = (struct model_record){ .outcome = MARKER, .producer = producer };
	batch_marker(marker, 0, 0, producer, 0, commit ? BATCH_COMMIT : BATCH_ABORT, 0, m->now_ms);
	append_batch(m, marker, sizeof marker);
}

static void consume_records(struct model *m, const uint8_t *p, const struct batch_head *h, bool skipped,
			    struct consumed *ret)
{
	struct batch_records it;
	struct batch_record r;
	const uint8_t *plain;
	struct buf scratch;
	size_t n;

	buf_init(&scratch, 1 << 20);
	cr_assert_eq(batch_plain(p, h, codec_port(m->codec), &scratch, &plain, &n), OK);
	for (batch_records_init(&it, h, plain, n); batch_records_next(&it, &r) == OK;) {
		struct model_record *want = &m->record[r.offset];
		bool same = r.key.p[0] == want->key && want->outcome == (skipped ? ABORTED : COMMITTED) &&
			    (want->tombstone ? r.value.len < 0 : !memcmp(r.value.p, &r.offset, sizeof r.offset));

		if (!same)
			cr_assert_fail("seed %lu: offset %ld differs from the model", m->seed, r.offset);
		ret->aborted_records += skipped;
		ret->records += !skipped;
		if (!skipped) {
			ret->last[want->key] = r.offset;
			want->visible_ms = m->now_ms;
		}
	}
	buf_release(&scratch);
}

/* A producer's batches are skipped from the first offset of an entry of the aborted index up to its abort marker. */
static void consume_batch(struct model *m, const uint8_t *p, const struct batch_head *h, const struct part_aborted *v,
			  int64_t *last_marker, struct consumed *ret)
{
	bool skipped = false;

	if (h->attributes & BATCH_CONTROL) {
		int32_t epoch;
		int16_t type;

		cr_assert_eq(batch_control_read(p, h, &type, &epoch), OK);
		if (type == BATCH_ABORT)
			last_marker[h->producer_id] = h->base_offset;
		ret->markers++;
		return;
	}
	for (int i = 0; i < ret->index_entries; i++)
		skipped |= v[i].producer_id == h->producer_id && v[i].first_offset <= batch_last_offset(h) &&
			   v[i].first_offset > last_marker[h->producer_id];
	for (int i = 0; i < REMEMBERED && h->producer_id >= 0; i++)
		ret->has_last_batch[h->producer_id][i] |= m->last_batches[h->producer_id][i] == h->base_offset + 1;
	consume_records(m, p, h, skipped, ret);
}

static struct consumed consume(struct model *m, const struct part_view *v)
{
	static uint8_t bytes[4096];
	struct part_aborted aborted[STEPS];
	int64_t last_marker[PRODUCERS] = { -1, -1, -1, -1 };
	struct consumed c = { .records = 0 };
	struct part_range r;
	uint32_t n = 0;

	memset(c.last, -1, sizeof c.last);
	cr_assert_eq(part_aborted(m->w.t, m->w.slot, v, 0, v->last_stable, aborted, STEPS, &n), OK);
	c.index_entries = (int)n;
	for (int64_t at = 0; at < v->last_stable; at = r.next_offset) {
		const uint8_t *p = bytes;
		const uint8_t *batch;
		struct batch_head h;
		size_t len = 0;

		cr_assert_eq(part_read(m->w.t, m->w.slot, v, at, v->last_stable, sizeof bytes, true, &r), OK);
		cr_assert_gt(r.len, 0, "seed %lu: a consumer is stuck at offset %ld", m->seed, at);
		cr_assert_eq(md_pread(&m->w.disk->port, r.file, bytes, r.len, r.off, &len), OK);
		part_range_release(m->w.t, &r);
		while (batch_next(&p, &len, &h, &batch) == OK)
			consume_batch(m, batch, &h, aborted, last_marker, &c);
	}
	return c;
}

/* A consumer ends up with the last committed record of each key. Only a tombstone may be missing, and only when no
 * consumer can have seen an older value within delete.retention.ms. */
static struct consumed check(struct model *m)
{
	struct part_view v = view(&m->w);
	struct consumed c = consume(m, &v);
	int64_t value_seen_ms[KEYS] = { 0 };
	int64_t want[KEYS];

	memset(want, -1, sizeof want);
	for (int64_t i = 0; i < v.last_stable; i++) {
		const struct model_record *r = &m->record[i];

		if (r->outcome != COMMITTED)
			continue;
		want[r->key] = i;
		if (!r->tombstone && r->visible_ms > value_seen_ms[r->key])
			value_seen_ms[r->key] = r->visible_ms;
	}
	for (int key = 0; key < KEYS; key++) {
		bool expired = want[key] >= 0 && m->record[want[key]].tombstone && c.last[key] < 0 &&
			       m->now_ms - value_seen_ms[key] >= RETENTION_MS;

		if (c.last[key] != want[key] && !expired)
			cr_assert_fail("seed %lu: key %d ends at offset %ld, not %ld", m->seed, key, c.last[key],
				       want[key]);
	}
	for (int i = 0; i < PRODUCERS; i++)
		for (int k = 0; k < REMEMBERED; k++)
			cr_assert(m->last_batches[i][k] == 0 || m->last_batches[i][k] > v.last_stable ||
				  c.has_last_batch[i][k], "seed %lu: a last batch of producer %d is gone", m->seed, i);
	return c;
}

static void make_durable(struct model *m)
{
	struct part_view v = view(&m->w);
	uint64_t wake;

	cr_assert_eq(part_synced(m->w.t, m->w.slot, v.generation, v.end, &m->w.conf, &wake), OK);
	cr_assert_eq(part_checkpoint(m->w.t, false), OK);
}

/* fail_in: the disk operation that fails, after which the broker restarts; 0: none. False: none was due. */
static bool compact_once(struct model *m, uint32_t map_slots, uint32_t fail_in)
{
	const struct part_compact_conf when = { .max_lag_ms = INT64_MAX, .purge_limit = INT64_MAX };
	const struct part_retention keep = { .retention_ms = -1, .retention_bytes = -1, .del = false };
	struct garbage garbage = { m->w.disk, 0 };
	struct part_record_cleaner cleaner;
	struct part_compaction *round;
	uint64_t wake;
	uint64_t bytes;

	make_durable(m);
	int err = part_compact_begin(m->w.t, m->w.slot, &m->w.conf, &when, m->now_ms, &round);

	cr_assert(err == OK || err == E_AGAIN);
	if (!round)
		return false;
	part_record_cleaner_init(&cleaner, &(struct compact_rules){ .memory_max = (uint64_t)map_slots * KEY_SLOT_BYTES,
		.plain_max = 1 << 20, .now_ms = m->now_ms, .delete_retention_ms = RETENTION_MS,
		.secret = { { m->seed, 2 }, { 3, 4 } }, .port = codec_port(m->codec) });
	m->w.disk->fail_in = fail_in;
	m->w.disk->fail_err = E_IO;
	while (!err && !part_compact_over(round)) {
		part_compact_work(round, &cleaner.port);
		err = part_compact_next(m->w.t, round, &wake);
	}
	m->w.disk->fail_in = 0;
	cr_assert(err == OK || (fail_in > 0 && err == E_IO), "seed %lu: error %d", m->seed, err);
	totals.rounds++;
	totals.full_maps += cleaner.keys.end < INT64_MAX;
	totals.interrupted += err != OK;
	part_compact_end(round, NULL);
	compact_release(&cleaner.keys);
	if (err)
		restart(&m->w);
	err = part_retain(m->w.t, m->w.slot, &m->w.conf, &keep, m->now_ms, on_garbage, &garbage, &bytes, &wake);
	cr_assert_eq(err, OK);
	return true;
}

static void step(struct model *m)
{
	uint32_t what = below(m, 20);

	if (what < 10) {
		produce(m, (int)below(m, PRODUCERS + 1) - 1);
	} else if (what < 16) {
		end_transaction(m, 1 + (int)below(m, PRODUCERS - 1), below(m, 2));
	} else if (what < 17) {
		m->now_ms += below(m, RETENTION_MS);
		check(m);
	} else if (compact_once(m, 2U << below(m, 6), below(m, 4) == 0 ? 1 + below(m, 60) : 0)) {
		check(m);
	}
}

/* After enough rounds only the live keys and the producers' last transactions are left. */
static void check_converges(struct model *m)
{
	for (int i = 1; i < PRODUCERS; i++)
		end_transaction(m, i, false);
	m->w.conf.segment_ms = 1;
	for (int i = 0; i < 4; i++) {
		uint64_t wake;

		m->now_ms += RETENTION_MS;
		produce(m, -1);
		cr_assert_eq(part_roll_if_due(m->w.t, m->w.slot, &m->w.conf, m->now_ms + RETENTION_MS, &wake), OK);
		while (compact_once(m, 16, 0))
			continue;
	}
	struct consumed c = check(m);

	cr_assert_leq(c.records, KEYS, "seed %lu", m->seed);
	cr_assert_eq(c.aborted_records, 0, "seed %lu", m->seed);
	cr_assert_leq(c.index_entries, REMEMBERED * (PRODUCERS - 1), "seed %lu", m->seed);
	cr_assert_leq(c.markers, c.records + REMEMBERED * (PRODUCERS - 1), "seed %lu", m->seed);
	for (int key = 0; key < KEYS; key++)
		cr_assert(c.last[key] < 0 || !m->record[c.last[key]].tombstone ||
			  c.last[key] >= m->end - BATCH_RECORDS_MAX, "seed %lu: an expired tombstone stays", m->seed);
}

Test(cleaner, random_logs_agree_with_the_model)
{
	static struct model m;

	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		m = (struct model){ .seed = seed, .now_ms = T0 };
		rng_init(&m.rng, seed);
		up(&m.w);
		m.w.conf.segment_bytes = 600 + below(&m, 3000);
		m.codec = codec_new(&CODEC_LIMITS);
		for (int i = 0; i < STEPS; i++)
			step(&m);
		check_converges(&m);
		codec_free(m.codec);
		down(&m.w);
	}
	cr_expect(totals.full_maps > SEEDS && totals.interrupted > SEEDS && totals.rounds > totals.full_maps + SEEDS,
		  "rounds %d, with a full map %d, interrupted %d", totals.rounds, totals.full_maps, totals.interrupted);
}
