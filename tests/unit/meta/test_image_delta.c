/* test_image_delta.c - an image that is a delta reads like a full one, and costs only what has changed. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/rng.h"
#include "base/strings.h"
#include "meta/image_changes.h"
#include "meta/mirrors.h"
#include "meta/level.h"
#include "meta/origin.h"
#include "wire/offset_gaps.h"

#define NAMES 60

struct world {
	struct meta *m;
	struct conf *conf;
	struct rng rng;
	struct buf base_block;
	struct image *base;
	struct uuid last_id[NAMES];	/* of each name, also after its topic was deleted */
	uint64_t gen, ids, deltas;
};

static void apply(struct world *w, const char *path, struct buf *value)
{
	struct meta_change c = { .deleted = !value, .path = str_of(path) };

	if (value)
		c.value = (struct bytes){ value->p, (int32_t)value->len };
	cr_assert_eq(meta_apply(w->m, &c), OK);
	if (value)
		buf_release(value);
}

static void set_partition(struct world *w, uint32_t name, int32_t index)
{
	int32_t n = (int32_t)rng_below(&w->rng, 3) + 1;
	struct meta_part p = { .leader = n, .leader_epoch = (int32_t)rng_below(&w->rng, 1000),
			       .replicas = { { 1, 2, 3 }, n }, .isr = { { n }, 1 } };
	struct buf value;
	char path[64];

	buf_init(&value, 4096);
	meta_put_part(&value, &p);
	(void)snprintf(path, sizeof path, "/topics/t%u/%d", name, index);
	apply(w, path, &value);
}

/* With `missing`, its last partition is not there yet. */
static void create_topic(struct world *w, uint32_t name, int32_t partitions, bool missing)
{
	uint64_t id[2] = { rng_next(&w->rng), ++w->ids };
	struct buf value;
	char path[64];

	memcpy(&w->last_id[name % NAMES], id, sizeof id);
	buf_init(&value, 4096);
	meta_put_topic(&value, &w->last_id[name % NAMES], partitions);
	(void)snprintf(path, sizeof path, "/topics/t%u", name);
	apply(w, path, &value);
	for (int32_t i = 0; i < partitions - missing; i++)
		set_partition(w, name, i);
}

static void change_randomly(struct world *w)
{
	uint32_t name = rng_below(&w->rng, NAMES), kind = rng_below(&w->rng, 100);
	struct buf value;
	char path[64], text[16];

	(void)snprintf(path, sizeof path, "/topics/t%u", name);
	const struct meta_topic *t = meta_topic(w->m, str_of(path + strlen("/topics/")));

	if (!t) {
		create_topic(w, name, (int32_t)rng_below(&w->rng, 6) + 1, kind < 10);
	} else if (kind < 25) {
		apply(w, path, NULL);
	} else if (kind < 30) {
		(void)snprintf(path, sizeof path, "/config/topics/t%u", name);
		apply(w, path, NULL);
	} else if (kind < 85) {
		set_partition(w, name, (int32_t)rng_below(&w->rng, (uint32_t)t->parts_n));
	} else {
		(void)snprintf(text, sizeof text, "%u", 1000 + rng_below(&w->rng, 1000));
		(void)snprintf(path, sizeof path, "/config/topics/t%u", name);
		buf_init(&value, 4096);
		meta_put_conf(&value, (struct str[]){ kind < 98 ? STR("retention.ms") : STR("log.retention.ms"),
						      str_of(text) }, 1);
		apply(w, kind < 98 ? path : "/config/brokers/default", &value);
	}
}

/* The caller releases the block and closes the image. */
static struct image *next_image(struct world *w, struct buf *block)
{
	struct image *im;

	buf_init(block, 1U << 26);
	cr_assert_eq(meta_next_image(w->m, w->conf, 1, STR("c"), ++w->gen, block), OK);
	bool delta = image_base_gen(block->p, block->len) != 0;

	w->deltas += delta;
	if (delta) {
		cr_assert_eq(image_open(block->p, block->len, &im), E_BAD);
	} else {
		image_close(w->base);
		buf_reset(&w->base_block);
		buf_put(&w->base_block, block->p, block->len);
		cr_assert_eq(image_open(w->base_block.p, w->base_block.len, &w->base), OK);
	}
	cr_assert_eq(image_open_delta(block->p, block->len, delta ? w->base : NULL, &im), OK);
	return im;
}

static void check_topic(struct world *w, const struct image *im, uint32_t idx, struct meta_topic *t)
{
	struct image_topic at, named, identified;
	struct image_part p;

	image_topic_at(im, idx, &at);
	cr_assert(image_topic_by_name(im, str_of(t->name), &named) && image_topic_by_id(im, &t->id, &identified));
	cr_assert(str_is(at.name, t->name) && at.first == named.first && at.first == identified.first);
	cr_assert(at.partitions == t->parts_n && at.first < image_handles(im));
	cr_assert_eq(at.conf.retention_ms, meta_topic_conf(w->m, w->conf, 1, t)->retention_ms);
	cr_assert_eq(at.conf.retention_ms, meta_resolve_topic_conf(w->m, w->conf, 1, t).retention_ms);
	for (int32_t i = 0; i < t->parts_n; i++) {
		cr_assert(image_part(im, &at, i, &p));
		cr_assert(p.leader_epoch == t->parts[i].leader_epoch && p.replicas_n == t->parts[i].replicas.n);
		cr_assert_eq(p.isr[0], t->parts[i].leader);
	}
	cr_assert_not(image_part(im, &at, t->parts_n, &p));
}

static void check_image(struct world *w, const struct image *im)
{
	uint32_t topics = 0, partitions = 0, named = 0, identified = 0;
	struct image_topic found;
	int64_t replicas = 0;
	char name[16];

	for (uint32_t i = 0; i < w->m->topics_n; i++) {
		struct meta_topic *t = w->m->topics[i];

		for (int32_t k = 0; k < t->parts_n; k++)
			replicas += t->parts[k].replicas.n;
		if (t->parts[t->parts_n - 1].version < 0)
			continue;
		check_topic(w, im, topics++, t);
		partitions += (uint32_t)t->parts_n;
	}
	for (uint32_t i = 0; i < NAMES; i++) {
		(void)snprintf(name, sizeof name, "t%u", i);
		named += image_topic_by_name(im, str_of(name), &found);
		identified += image_topic_by_id(im, &w->last_id[i], &found);
	}
	cr_assert(image_topics(im) == topics && named == topics && identified == topics);
	cr_assert(image_parts(im) == partitions && w->m->replicas_n == replicas);
}

/* It is refused, or can be read without harm. */
static void read_damaged(struct world *w, struct buf *block)
{
	uint8_t *at = block->p + rng_below(&w->rng, (uint32_t)block->len), old = *at;
	struct image_topic t;
	struct image_part p;
	struct image *im;

	*at ^= (uint8_t)(1 + rng_below(&w->rng, 255));
	if (image_open_delta(block->p, block->len, w->base, &im) == OK) {
		for (uint32_t i = 0; i < image_topics(im); i++) {
			image_topic_at(im, i, &t);
			(void)image_part(im, &t, t.partitions - 1, &p);
		}
		image_close(im);
	}
	*at = old;
}

static struct world open_world(uint64_t seed)
{
	struct world w = { .m = meta_open(), .conf = conf_open() };

	rng_init(&w.rng, seed);
	buf_init(&w.base_block, 1U << 26);
	return w;
}

static void close_world(struct world *w)
{
	image_close(w->base);
	buf_release(&w->base_block);
	meta_free(w->m);
	conf_free(w->conf);
}

Test(image_delta, reads_like_the_metadata)
{
	struct world w = open_world(7);
	struct buf block;

	for (int step = 0; step < 1500; step++) {
		for (uint32_t n = rng_below(&w.rng, 3); n > 0; n--)
			change_randomly(&w);
		struct image *im = next_image(&w, &block);

		check_image(&w, im);
		image_close(im);
		for (int i = 0; i < 10; i++)
			read_damaged(&w, &block);
		buf_release(&block);
	}
	cr_assert(w.deltas > 1000 && w.deltas < w.gen - 20);
	close_world(&w);
}

Test(image_delta, one_more_topic_is_small)
{
	struct world w = open_world(1);
	struct buf block;

	for (uint32_t i = 0; i < 1000; i++)
		create_topic(&w, i, 10, false);
	image_close(next_image(&w, &block));
	buf_release(&block);
	create_topic(&w, 5000, 10, false);
	image_close(next_image(&w, &block));
	cr_assert_lt(block.len * 100, w.base_block.len);
	buf_release(&block);
	close_world(&w);
}

static void mark_slot(void *ctx, uint32_t slot)
{
	((bool *)ctx)[slot] = true;
}

Test(image_delta, names_the_slots_of_changed_topics)
{
	struct world w = open_world(3);
	struct buf blocks[3];
	struct image *im[3];
	bool changed[2][NAMES] = { { false } };

	for (uint32_t i = 10; i < NAMES; i++) {
		create_topic(&w, i, 1, false);
		w.m->topics[i - 10]->parts[0].slot = i;
	}
	im[0] = next_image(&w, &blocks[0]);
	set_partition(&w, 20, 0);
	apply(&w, "/topics/t59", NULL);
	im[1] = next_image(&w, &blocks[1]);
	set_partition(&w, 10, 0);
	im[2] = next_image(&w, &blocks[2]);
	cr_assert(image_changed_slots(im[0], im[1], mark_slot, changed[0]));
	cr_assert(image_changed_slots(im[1], im[2], mark_slot, changed[1]));
	cr_assert_not(image_changed_slots(im[1], im[0], mark_slot, NULL));
	for (uint32_t i = 0; i < NAMES; i++) {
		cr_assert_eq(changed[0][i], i == 20 || i == 59);
		cr_assert_eq(changed[1][i], i == 10 || i == 20 || i == 59);
	}
	for (int i = 0; i < 3; i++) {
		image_close(im[i]);
		buf_release(&blocks[i]);
	}
	close_world(&w);
}

struct visits {
	const struct image *old;
	uint32_t by_handle[NAMES * 6 * 2], n;	/* a base and a delta, with up to 6 partitions in a topic */
};

static void count_visit(void *ctx, const struct image_topic *topic)
{
	struct visits *v = ctx;
	struct image_topic own;

	cr_assert(image_topic_by_id(v->old, &topic->id, &own) && own.first == topic->first);
	cr_assert_eq(v->by_handle[topic->first]++, 0);
	v->n++;
}

static bool is_unchanged(const struct image *old, const struct image_topic *topic, const struct image *next)
{
	struct image_topic kept;
	struct image_part before, after;

	if (!image_topic_by_id(next, &topic->id, &kept) || kept.conf.retention_ms != topic->conf.retention_ms)
		return false;
	for (int32_t i = 0; image_part(old, topic, i, &before); i++)
		if (!image_part(next, &kept, i, &after) || before.leader_epoch != after.leader_epoch)
			return false;
	return true;
}

/* Returns how many topics were not visited. */
static uint32_t check_visits(const struct image *old, const struct image *next)
{
	struct visits v = { .old = old };
	struct image_topic topic;

	image_visit_changed_topics(old, next, count_visit, &v);
	for (uint32_t i = 0; i < image_topics(old); i++) {
		image_topic_at(old, i, &topic);
		cr_assert(v.by_handle[topic.first] == 1 || is_unchanged(old, &topic, next));
	}
	return image_topics(old) - v.n;
}

/* A process that was busy skips images, and may skip a base. */
Test(image_delta, visits_changed_topics_once)
{
	enum { IMAGES = 400, SKIPPED_MAX = 5 };
	struct world w = open_world(11);
	struct image *im[IMAGES], *base = NULL;
	struct buf blocks[IMAGES];
	uint32_t spared = 0;

	for (int i = 0; i < IMAGES; i++) {
		for (uint32_t n = rng_below(&w.rng, 3); n > 0; n--)
			change_randomly(&w);
		buf_init(&blocks[i], 1U << 26);
		cr_assert_eq(meta_next_image(w.m, w.conf, 1, STR("c"), ++w.gen, &blocks[i]), OK);
		bool is_delta = image_base_gen(blocks[i].p, blocks[i].len) != 0;

		cr_assert_eq(image_open_delta(blocks[i].p, blocks[i].len, is_delta ? base : NULL, &im[i]), OK);
		if (!is_delta)
			base = im[i];
		for (int back = 1; back <= i && back <= SKIPPED_MAX + 1; back++)
			spared += check_visits(im[i - back], im[i]);
	}
	cr_assert_gt(spared, IMAGES * NAMES);
	for (int i = 0; i < IMAGES; i++) {
		image_close(im[i]);
		buf_release(&blocks[i]);
	}
	close_world(&w);
}

Test(origin, a_node_gives_it_back_and_a_truncated_one_is_refused)
{
	struct meta *m = meta_open();
	uint8_t ends[4 * ORIGIN_END_BYTES];
	struct buf value;
	struct rng rng;

	rng_init(&rng, 1);
	for (int round = 0; round < 200; round++) {
		struct meta_origin origin = { .ends = { ends, (int32_t)rng_below(&rng, 5) * ORIGIN_END_BYTES } };

		for (size_t i = 0; i < sizeof origin.facts; i++)
			((uint8_t *)&origin.facts)[i] = (uint8_t)rng_next(&rng);
		for (size_t i = 0; i < sizeof ends; i++)
			ends[i] = (uint8_t)rng_next(&rng);
		origin.facts.first_epoch = 1 + round;
		origin.facts.is_created = round % 3 == 0;
		if (!origin.facts.is_created)
			origin.earlier_gaps = (struct bytes){ ends, (int32_t)rng_below(&rng, 4) * ORIGIN_GAP_BYTES };
		meta_put_mirror_topic(&value, &(struct uuid){ { 1 } }, 4, round % 2 ? "t+id" : NULL, &origin,
				      (struct topic_mirror){ 0 });
		struct meta_change change = { .path = STR("/topics/t"), .value = { value.p, 1 } };

		for (; change.value.len < (int32_t)value.len; change.value.len++)
			cr_assert_eq(meta_apply(m, &change), E_BAD);
		cr_assert_eq(meta_apply(m, &change), OK);
		buf_release(&value);
		const struct meta_origin *read = &meta_topic(m, STR("t"))->origin;

		cr_assert_arr_eq(&read->facts, &origin.facts, sizeof origin.facts);
		cr_assert(str_eq(str_of_bytes(read->ends), str_of_bytes(origin.ends)));
		cr_assert(str_eq(str_of_bytes(read->earlier_gaps), str_of_bytes(origin.earlier_gaps)));
		cr_assert_geq(meta_last_exchange_ms(m), origin.facts.restored_ms);
	}
	meta_free(m);
}

/* Each restore brings back the source's records up to `ends`, and the first partition then gets a gap of 10. */
static void restore_again(struct meta *m, struct meta_topic *t, int64_t *ends, struct arena *arena)
{
	const struct backup_download download = { .ends = ends, .ends_n = 2, .gaps = meta_pack_gaps(t, arena) };
	struct meta_part parts[2] = { { .offset_floor = ends[0] + 10 } };
	struct meta_topic restored = { .parts = parts, .parts_n = 2 };
	struct buf record;

	buf_init(&record, 4096);
	cr_assert_eq(wire_encode(&wire_backup_download, 0, &download, &record), OK);
	restored.mirror.record = bytes_of_buf(&record);
	t->origin = meta_complete_origin(m, &restored, NULL, NULL, 0, arena);
	buf_release(&record);
}

static int64_t count_records(const struct meta_topic *t, int32_t partition, int64_t end, struct arena *arena)
{
	struct offset_gaps gaps = { .bounds_n = 0 };

	origin_gaps_find(meta_pack_gaps(t, arena), partition, &gaps);
	return offset_gaps_count_records(&gaps, 0, end);
}

Test(origin, the_gaps_among_the_restored_records_are_kept_from_level_12_on)
{
	struct meta *m = meta_open();
	struct meta_topic t = { .parts_n = 2 };
	struct arena arena;

	arena_init(&arena, 4096, SIZE_MAX);
	m->level.stored = META_LEVEL_DOUBT;
	restore_again(m, &t, (int64_t[]){ 5, 7 }, &arena);
	restore_again(m, &t, (int64_t[]){ 20, 9 }, &arena);
	restore_again(m, &t, (int64_t[]){ 40, 9 }, &arena);
	cr_expect_eq(count_records(&t, 0, 51, &arena), 21);
	cr_expect_eq(count_records(&t, 1, 9, &arena), 9);
	/* The gaps from 20 and from 40 on are not among these records. */
	restore_again(m, &t, (int64_t[]){ 16, 9 }, &arena);
	cr_expect_eq(count_records(&t, 0, 51, &arena), 31);
	m->level.stored = META_LEVEL_SAFE_DEFAULTS;
	restore_again(m, &t, (int64_t[]){ 60, 9 }, &arena);
	cr_expect_not(meta_origin_has_gaps(&t.origin));
	arena_release(&arena);
	meta_free(m);
}
