/* test_tier_formats.c - keys, footers and manifests of tiered storage against models, with seeds. */
#include <stdio.h>
#include <stdlib.h>

#include "model_log.h"

#define SEEDS 60

static const struct uuid cluster = { { 0xab, 1 } };

Test(tier_key, what_is_made_is_parsed_and_nothing_else)
{
	char text[TIER_KEY_MAX];
	char prefix[TIER_KEY_MAX];
	struct tier_key parsed;
	struct rng r;

	rng_init(&r, 1);
	tier_key_format(&cluster, &(struct tier_key){ { { 0xff } }, 12, TIER_MANIFEST, { 26, 1 } }, text);
	cr_assert_str_eq(text, "ab010000000000000000000000000000/ff000000000000000000000000000000/12/"
			       "000000000000001a-0000000000000001.manifest");
	for (int i = 0; i < 5000; i++) {
		struct tier_key key = { { { (uint8_t)i } }, (int32_t)(rng_next(&r) >> 33 >> rng_below(&r, 32)),
					rng_below(&r, 2), { rng_next(&r), rng_next(&r) } };

		tier_key_format(&cluster, &key, text);
		tier_key_prefix(&cluster, &key.topic_id, key.partition, prefix);
		cr_assert(strncmp(text, prefix, strlen(prefix)) == 0 && !strchr(text + strlen(prefix), '/'));
		cr_assert(tier_key_parse(&cluster, str_of(text), &parsed));
		cr_assert(uuid_eq(&parsed.topic_id, &key.topic_id) && parsed.partition == key.partition &&
			  parsed.kind == key.kind && tier_name_eq(parsed.name, key.name));
		cr_assert_not(tier_key_parse(&key.topic_id, str_of(text), &parsed));
		cr_assert_not(tier_key_parse(&cluster, (struct str){ text, rng_below(&r, strlen(text)) }, &parsed));
		text[rng_below(&r, strlen(text))] = "GAx _"[rng_below(&r, 5)];
		cr_assert_not(tier_key_parse(&cluster, str_of(text), &parsed), "%s", text);
	}
}

static void check_runs(const struct model_log *m, const struct tier_footer *f, const uint8_t *object, uint32_t from,
		       uint32_t to)
{
	for (uint32_t i = from; i < to; i++) {
		const struct tier_run *run = tier_footer_find_run(f, model_end(m, i));
		size_t position = m->v[i].position - m->v[from].position;

		cr_assert(run && run == tier_footer_find_run(f, m->v[i].head.last_offset));
		cr_assert(run->position <= position && position + m->v[i].head.bytes <= run->position + run->bytes);
		cr_assert_geq(run->max_timestamp, m->v[i].head.max_timestamp);
		cr_assert_eq(run->crc, crc32c(0, object + run->position, run->bytes));
	}
	cr_assert(!tier_footer_find_run(f, f->start - 1) && !tier_footer_find_run(f, f->end));
}

static void check_aborted(const struct model_log *m, const struct tier_footer *f)
{
	uint32_t n = 0;

	for (const struct tier_aborted *a = m->aborted; a < m->aborted + m->aborted_n; a++) {
		if (a->last_offset < f->start || a->first_offset >= f->end)
			continue;
		cr_assert(f->aborted[n].producer_id == a->producer_id && f->aborted[n].first_offset == a->first_offset);
		cr_assert_eq(f->aborted[n++].last_offset, a->last_offset < f->end ? a->last_offset : f->end);
	}
	cr_assert_eq(n, f->aborted_n);
}

static void check_history(const struct model_log *m, const struct tier_footer *f, uint32_t to)
{
	struct part_set producers = { .n = 0 };
	uint32_t later[MODEL_PRODUCERS] = { 0 };
	uint32_t epochs = 0;
	int64_t base;
	int64_t ts;

	for (uint32_t i = 0; i < to; i++)
		if (i == 0 || m->v[i].head.leader_epoch != m->v[i - 1].head.leader_epoch) {
			cr_assert_eq(f->epochs[epochs].epoch, m->v[i].head.leader_epoch);
			cr_assert_eq(f->epochs[epochs++].start, m->v[i].head.base_offset);
		}
	cr_assert_eq(epochs, f->epochs_n);
	cr_assert_eq(tier_footer_producers(f, &producers), OK);
	for (uint32_t i = to; i-- > 0;) {	/* a retry of any of a producer's last five batches is a duplicate */
		const struct log_head *h = &m->v[i].head;

		if (h->producer_id < 0 || (h->attributes & LOG_ATTR_CONTROL) || later[h->producer_id]++ >= 5)
			continue;
		cr_assert_eq(part_sequence(&part_set_get(&producers, h->producer_id)->v, 0, h->base_sequence,
					   h->records, &base, &ts), E_EXIST);
		cr_assert_eq(base, h->base_offset);
	}
	part_set_release(&producers);
}

Test(tier_footer, a_chain_of_segments_describes_its_log)
{
	uint64_t live = mem_live();

	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		struct tier_footer previous = { .partition = 0 };
		struct tier_footer f;
		struct model_log m;
		struct buf object;
		struct rng r;
		uint32_t crc;

		rng_init(&r, seed);
		model_make(&m, &r, 3, 400, 300);
		for (uint32_t from = 0, to; from < m.n; from = to) {
			struct tier_build build = { .previous = from > 0 ? &previous : NULL,
						    .run_bytes = 1 + rng_below(&r, 3000) };

			to = from + 1 + rng_below(&r, m.n - from < 80 ? m.n - from : 80);
			buf_init(&object, SIZE_MAX);
			struct tier_entry e = model_object(&m, &r, from, to, build, &object);

			cr_assert_eq(e.bytes + e.meta_bytes, object.len);
			cr_assert_eq(tier_footer_decode(object.p + e.bytes, e.meta_bytes, &f, &crc), OK);
			cr_assert(crc == e.footer_crc && f.start == e.start && f.end == e.end && f.partition == 3);
			check_runs(&m, &f, object.p, from, to);
			check_aborted(&m, &f);
			check_history(&m, &f, to);
			tier_footer_release(&previous);
			previous = f;
			object.p[e.bytes + rng_below(&r, e.meta_bytes)] ^= 1U << rng_below(&r, 8);
			cr_assert_eq(tier_footer_decode(object.p + e.bytes, e.meta_bytes, &f, &crc), E_CRC);
			buf_release(&object);
		}
		tier_footer_release(&previous);
		model_release(&m);
	}
	cr_assert_eq(mem_live(), live);
}

static int build_from(const uint8_t *p, size_t n, int64_t start)
{
	struct tier_builder *b = tier_builder_new(&(struct tier_build){ .start = start });
	struct tier_entry entry;
	struct buf out;

	buf_init(&out, SIZE_MAX);
	int fed = tier_builder_feed(b, p, n);
	int err = tier_builder_finish(b, NULL, 0, &out, &entry);

	cr_assert(fed == OK || fed == err);
	buf_release(&out);
	tier_builder_free(b);
	return err;
}

Test(tier_footer, bad_batches_are_refused)
{
	struct model_log m;
	struct rng r;

	rng_init(&r, 5);
	model_make(&m, &r, 0, 3, 100);
	cr_assert_eq(build_from(m.bytes.p, m.bytes.len, m.v[0].head.last_offset), OK);
	cr_assert_eq(build_from(m.bytes.p, m.bytes.len, model_end(&m, 1)), E_BAD);
	cr_assert_eq(build_from(m.bytes.p, m.bytes.len - 1, 0), E_SHORT);
	cr_assert_eq(build_from(m.bytes.p, 0, 0), E_SHORT);
	m.bytes.p[m.bytes.len - 1] ^= 1;
	cr_assert_eq(build_from(m.bytes.p, m.bytes.len, 0), E_CRC);
	be64_put(m.bytes.p + m.v[1].position, 0);
	cr_assert_eq(build_from(m.bytes.p, m.bytes.len, 0), E_BAD);
	model_release(&m);
}

/* Producer 0 opens a transaction; then each of the others writes once. Returns the footer's producers. */
static struct part_set producers_after(uint32_t others, const struct tier_footer *previous, int64_t now_ms,
				       struct tier_footer *ret)
{
	struct tier_build build = { .previous = previous, .start = previous ? previous->end : 0, .now_ms = now_ms,
				    .producer_expiration_ms = 5000 };
	struct tier_builder *b = tier_builder_new(&build);
	struct part_set set = { .n = 0 };
	struct tier_entry entry;
	uint8_t batch[LOG_HEAD_BYTES];
	struct buf out;

	for (uint32_t i = 0; i <= others; i++) {
		testbatch_make(&(struct testbatch){ .pid = i, .records = 1, .txn = i == 0 }, batch);
		be64_put(batch, (uint64_t)build.start + i);
		cr_assert_eq(tier_builder_feed(b, batch, sizeof batch), OK);
	}
	buf_init(&out, SIZE_MAX);
	cr_assert_eq(tier_builder_finish(b, NULL, 0, &out, &entry), OK);
	cr_assert_eq(tier_footer_decode(out.p, out.len, ret, &entry.footer_crc), OK);
	cr_assert_eq(tier_footer_producers(ret, &set), OK);
	buf_release(&out);
	tier_builder_free(b);
	return set;
}

Test(tier_footer, old_producers_go_and_open_transactions_stay)
{
	struct tier_footer first;
	struct tier_footer second;
	struct part_set set = producers_after(3 * TIER_PRODUCERS_MAX, NULL, 1000, &first);

	cr_assert_eq(set.n, TIER_PRODUCERS_MAX + 1);
	cr_assert_eq(part_set_get(&set, PART_FORGOTTEN_ID)->v.last_base, 2 * TIER_PRODUCERS_MAX + 1, "the largest id");
	cr_assert_eq(part_set_get(&set, 0)->v.txn_first, 0);
	cr_assert_eq(part_set_get(&set, (int64_t)3 * TIER_PRODUCERS_MAX)->v.n, 1);
	part_set_release(&set);
	set = producers_after(1, &first, 2000, &second);
	cr_assert_geq(part_set_get(&set, PART_FORGOTTEN_ID)->v.last_base, 2 * TIER_PRODUCERS_MAX + 1);
	part_set_release(&set);
	tier_footer_release(&second);
	set = producers_after(1, &first, 10000, &second);
	cr_assert_eq(set.n, 2);
	cr_assert_eq(part_set_get(&set, 0)->v.txn_first, 0);
	part_set_release(&set);
	tier_footer_release(&first);
	tier_footer_release(&second);
}

/* ---- manifests ---- */

#define STEPS 150

struct history {
	struct tier_manifest stored[STEPS + 1];	/* by the version of their names */
	struct tier_entry segments[STEPS];
	uint32_t segments_n;
};

static void check_manifest(const struct history *h, const struct tier_manifest *m)
{
	uint64_t bytes = 0;

	for (const struct tier_entry *e = h->segments; e < h->segments + h->segments_n; e++) {
		const struct tier_entry *older = tier_manifest_find_older(m, e->end - 1);
		const struct tier_manifest *holder = older ? &h->stored[older->name.version] : m;
		const struct tier_entry *found = tier_manifest_find_segment(holder, e->end - 1);

		if (e->end <= m->start)
			continue;
		cr_assert(found && memcmp(found, e, sizeof *e) == 0);
		cr_assert(!older || older->max_timestamp >= e->max_timestamp);
		cr_assert(!older || older->meta_bytes == holder->stored_bytes);
		bytes += e->bytes;
	}
	cr_assert_eq(tier_manifest_bytes(m), bytes);
	cr_assert(!tier_manifest_find_segment(m, m->end) && !tier_manifest_find_older(m, m->end));
	cr_assert_leq(m->segments_n, 4);
	cr_assert_str_eq(m->topic, "t");
}

static void change_manifest(struct history *h, struct rng *r, struct tier_manifest *m)
{
	if (rng_below(r, 8) == 0) {
		int64_t offset = m->start + rng_below(r, rng_below(r, 10) ? 40 : m->end - m->start + 10);
		const struct tier_entry *older = tier_manifest_find_older(m, offset);

		if (older && older->start < offset && offset > m->start)
			cr_assert_eq(tier_manifest_drop(m, offset, NULL), E_AGAIN);
		cr_assert_eq(tier_manifest_drop(m, offset, older ? &h->stored[older->name.version] : NULL), OK);
		cr_assert_eq(m->start, offset);
		return;
	}
	struct tier_entry e = { { rng_next(r), rng_next(r) }, m->end + 1, m->end + 2 + rng_below(r, 20),
				rng_next(r) >> 32, (int64_t)rng_below(r, 1000) - 1, 5, 100, (uint32_t)rng_next(r) };

	if (m->start < m->end)
		cr_assert_eq(tier_manifest_append(m, &e, 4), E_RANGE);
	e.start = m->end;
	cr_assert_eq(tier_manifest_append(m, &e, 4), OK);
	h->segments[h->segments_n++] = e;
}

Test(tier_manifest, every_segment_above_the_start_is_found_and_counted_once)
{
	static struct history h;
	uint64_t live = mem_live();

	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		struct tier_manifest m;
		struct buf out;
		struct rng r;

		rng_init(&r, seed);
		h.segments_n = 0;
		tier_manifest_init(&h.stored[0], &cluster, 2);
		tier_manifest_describe(&h.stored[0], STR("t"), STR("retention.ms=1\n"));
		for (uint64_t step = 1; step <= STEPS; step++) {
			tier_manifest_copy(&m, &h.stored[step - 1]);
			change_manifest(&h, &r, &m);
			buf_init(&out, SIZE_MAX);
			cr_assert_eq(tier_manifest_encode(&m, (struct tier_name){ step, rng_next(&r) }, &out), OK);
			cr_assert_eq(tier_manifest_decode(out.p, out.len, &h.stored[step]), OK);
			cr_assert(tier_name_eq(h.stored[step].name, m.name));
			check_manifest(&h, &h.stored[step]);
			tier_manifest_release(&m);
			out.p[rng_below(&r, out.len)] ^= 1U << rng_below(&r, 8);
			cr_assert_eq(tier_manifest_decode(out.p, out.len, &m), E_CRC);
			buf_release(&out);
		}
		for (uint64_t step = 0; step <= STEPS; step++)
			tier_manifest_release(&h.stored[step]);
	}
	cr_assert_eq(mem_live(), live);
}

/* ---- what version 1 wrote ---- */

static size_t read_stored(const char *name, uint8_t *to, size_t room)
{
	const char *srcdir = getenv("srcdir");
	char path[1024];

	(void)snprintf(path, sizeof path, "%s/tests/fuzz/corpus/tier/%s", srcdir ? srcdir : ".", name);
	FILE *f = fopen(path, "rb");

	cr_assert(f, "%s", path);
	size_t n = fread(to, 1, room, f);

	(void)fclose(f);
	return n;
}

Test(tier_formats, version_1_is_read_and_a_newer_one_is_refused)
{
	uint8_t p[4096];
	size_t n = read_stored("footer", p, sizeof p);
	struct part_set producers = { .n = 0 };
	struct tier_manifest m;
	struct tier_footer f;
	uint32_t crc;

	cr_assert_eq(tier_footer_decode(p, n, &f, &crc), OK);
	cr_assert_eq(tier_footer_producers(&f, &producers), OK);
	cr_assert(f.partition == 3 && f.start == 0 && f.end == 234 && f.runs_n == 4 && f.runs[1].position == 1557);
	cr_assert(f.aborted_n == 1 && f.aborted[0].last_offset == 181 && f.epochs_n == 2 && producers.n == 4);
	part_set_release(&producers);
	tier_footer_release(&f);
	n = read_stored("manifest", p, sizeof p);
	cr_assert_eq(tier_manifest_decode(p, n, &m), OK);
	cr_assert(m.older_n == 1 && m.older[0].end == 20 && m.segments_n == 1 && m.end == 30 && m.name.version == 3);
	cr_assert_str_eq(m.settings, "retention.ms=1\n");
	tier_manifest_release(&m);
	be32_put(p + n - 12, 2);
	be32_put(p + n - 4, crc32c(0, p, n - 4));
	cr_assert_eq(tier_manifest_decode(p, n, &m), E_VERSION);
}
