/* test_backup_formats.c - keys, indexes and snapshots of a backup, with seeds; and the bytes of version 1. */
#include <criterion/criterion.h>

#include "backup/format.h"
#include "backup/quality.h"
#include "tier/envelope.h"

#define SEEDS 500

static struct backup_index random_index(struct rng *rng, struct backup_index_piece pieces[8])
{
	struct backup_index index = { .start = rng_below(rng, 100),
				      .pieces = pieces,
				      .pieces_n = 2 + rng_below(rng, 7) };

	index.end = index.start;
	for (int32_t i = 0; i < index.pieces_n; i++) {
		pieces[i] = (struct backup_index_piece){ i, (int64_t)(rng_next(rng) | 1), index.end, .bytes = 61,
							 .footer_bytes = 20 };
		index.end = pieces[i].end = index.end + 1 + rng_below(rng, 1000);
	}
	return index;
}

Test(backup_formats, an_index_comes_back_and_no_damage_passes)
{
	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		struct backup_index_piece pieces[8];
		struct backup_snapshot snapshot;
		struct backup_index read;
		struct arena arena;
		struct rng rng;
		struct buf b;

		rng_init(&rng, seed);
		arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
		buf_init(&b, BACKUP_OBJECT_BYTES_MAX);
		struct backup_index index = random_index(&rng, pieces);

		cr_assert_eq(backup_encode(&wire_backup_index, &index, &b), OK);
		cr_assert_eq(backup_decode_index(bytes_of_buf(&b), &arena, &read), OK);
		cr_assert(wire_equal(&wire_backup_index, &index, &read));
		cr_assert_eq(backup_decode_snapshot(bytes_of_buf(&b), &arena, &snapshot), E_BAD);
		cr_assert_neq(backup_decode_index((struct bytes){ b.p, rng_below(&rng, b.len) }, &arena, &read), OK);
		b.p[rng_below(&rng, b.len)] ^= 1 << rng_below(&rng, 8);
		cr_assert_eq(backup_decode_index(bytes_of_buf(&b), &arena, &read), E_CRC);

		pieces[rng_below(&rng, index.pieces_n)].end++;		/* an overlap, or past the end */
		buf_reset(&b);
		cr_assert_eq(backup_encode(&wire_backup_index, &index, &b), OK);
		cr_assert_eq(backup_decode_index(bytes_of_buf(&b), &arena, &read), E_BAD);
		buf_release(&b);
		arena_release(&arena);
	}
}

Test(backup_formats, a_point_finds_its_entries_and_refuses_them_out_of_order)
{
	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		struct backup_entries_entry v[8];
		struct backup_entries read;
		struct arena arena;
		struct rng rng;
		struct buf b;

		rng_init(&rng, seed);
		arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
		buf_init(&b, BACKUP_OBJECT_BYTES_MAX);
		const struct backup_entries entries = { .entries = v, .entries_n = 2 + rng_below(&rng, 7) };

		for (int32_t i = 0; i < entries.entries_n; i++)
			v[i] = (struct backup_entries_entry){ .topic_id = { { i / 3 } }, .partition = 2 * (i % 3),
							      .end = rng_below(&rng, 1000) };
		cr_assert_eq(wire_encode(&wire_backup_entries, 0, &entries, &b), OK);
		struct backup_snapshot point = { .entries = bytes_of_buf(&b) };

		cr_assert_eq(backup_decode_entries(&point, &arena, &read), OK);
		for (int32_t i = 0; i < entries.entries_n; i++) {
			cr_assert_eq(backup_find_entry(&read, &v[i].topic_id, v[i].partition)->end, v[i].end);
			cr_assert_null(backup_find_entry(&read, &v[i].topic_id, v[i].partition + 1));
		}
		point.entries.len = 1 + rng_below(&rng, b.len - 1);
		cr_assert_eq(backup_decode_entries(&point, &arena, &read), E_BAD);

		v[1 + rng_below(&rng, entries.entries_n - 1)] = v[0];
		buf_reset(&b);
		cr_assert_eq(wire_encode(&wire_backup_entries, 0, &entries, &b), OK);
		point.entries = bytes_of_buf(&b);
		cr_assert_eq(backup_decode_entries(&point, &arena, &read), E_BAD);
		buf_release(&b);
		arena_release(&arena);
	}
}

Test(backup_formats, keys_are_no_keys_of_the_tier)
{
	const struct uuid id = { { 7 } }, other = { { 8 } };
	const struct tier_key longest = { { { 9 } }, INT32_MAX, TIER_MANIFEST, { UINT64_MAX, UINT64_MAX } };
	char text[TIER_KEY_MAX];
	struct tier_key key;

	backup_key_format(&id, &longest, text);
	cr_assert_str_eq(text, "07000000000000000000000000000000/backup/09000000000000000000000000000000/2147483647/"
			 "ffffffffffffffff-ffffffffffffffff.manifest");
	cr_assert(backup_key_parse(&id, str_of(text), &key) && tier_name_eq(key.name, longest.name));
	cr_assert(!backup_key_parse(&other, str_of(text), &key) && !tier_key_parse(&id, str_of(text), &key));
	tier_key_format(&id, &longest, text);
	cr_assert(!backup_key_parse(&id, str_of(text), &key));
}

Test(backup_formats, version_1_stays_readable)
{
	static const uint8_t body[76] = { [19] = 3, [39] = 5, [47] = 9, [55] = 9 };
	struct backup_index index;
	struct arena arena;
	struct buf b;
	uint32_t crc;

	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	buf_init(&b, BACKUP_OBJECT_BYTES_MAX);
	buf_put(&b, body, sizeof body);
	buf_put(&b, "\0\0\0\0\1\1\0", 7);	/* the rest of the manifest's name, no pieces, no histories, no tags */
	cr_assert_eq(tier_envelope_seal(&(struct tier_format){ 0x4d4c4249, 1, 1000 }, &b, 0, &crc), OK);
	cr_assert_eq(backup_decode_index(bytes_of_buf(&b), &arena, &index), OK);
	cr_assert(index.partition == 3 && index.start == 5 && index.end == 9 && index.tier_end == 9);
	buf_release(&b);
	arena_release(&arena);
}

Test(backup_formats, any_one_fact_makes_a_point_inexact)
{
	const struct {
		struct round_facts facts;
		bool is_complete, may_skip;
	} cases[] = {
		{ { .has_silent_broker = true }, true, false },
		{ { .has_lost_entries = true }, true, false },
		{ { .has_inexact_broker = true }, true, false },
		{ { .has_open_commit = true }, true, true },
		{ { .has_new_coordinator = true }, true, false },
		{ { .has_unreported_coordinator = true }, true, true },
		{ { .has_new_partition = true }, true, false },
		{ { .has_older_partition = true }, false, true },
		{ { .has_older_offsets = true }, false, false },
		{ { .has_offsets_ahead = true, .has_open_commit = true }, false, true },
	};

	cr_assert(judge_point(&(struct round_facts){ 0 }).is_exact);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct point_quality quality = judge_point(&cases[i].facts);

		cr_assert(!quality.is_exact, "case %zu", i);
		cr_assert_eq(quality.is_complete, cases[i].is_complete, "case %zu", i);
		cr_assert_eq(round_may_skip_records(&cases[i].facts), cases[i].may_skip, "case %zu", i);
	}
	cr_assert(broker_is_exact(&(struct broker_facts){ 0 }));
	cr_assert(!broker_is_exact(&(struct broker_facts){ .has_restarted = true }));
	cr_assert(!broker_is_exact(&(struct broker_facts){ .has_broken_barrier = true }));
	cr_assert(!broker_is_exact(&(struct broker_facts){ .has_moved_start = true }));
	cr_assert(!broker_is_exact(&(struct broker_facts){ .has_moved_cut = true }));
}

Test(backup_formats, offsets_wait_for_an_older_partition_only_for_a_while)
{
	struct round_facts facts = { .has_older_partition = true };

	cr_assert(!round_holds_offsets_back(&(struct round_facts){ 0 }, 0));
	cr_assert(round_holds_offsets_back(&facts, BACKUP_HOLD_BACK_MS));
	cr_assert(!round_holds_offsets_back(&facts, BACKUP_HOLD_BACK_MS + 1));
	facts.has_offsets_ahead = true;
	cr_assert(judge_point(&facts).is_partly_exact);
	facts.has_open_commit = true;
	cr_assert(!judge_point(&facts).is_partly_exact);
}
