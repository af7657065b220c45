/* test_groups_compact.c - the groups process and the limits and retention of its log. */
#include "tests/unit/groups_env.h"

static struct part_view log_of_group(struct gw *w, uint32_t *ret_slot)
{
	const struct fi_topic *t = &w->e.im.t[2];
	struct part_view v;

	*ret_slot = t->slot[group_partition(STR("grp"), 4)];
	cr_assert_eq(part_view(w->g.table, *ret_slot, &t->id, group_partition(STR("grp"), 4), &v), OK);
	return v;
}

static int warnings;

static void count_warning(struct role_env *env, int level, const char *msg, const char *detail, const char *hint)
{
	(void)env, (void)level, (void)detail, (void)hint;
	warnings += strstr(msg, "too large to store") != NULL;
}

/* The setting may be any number. */
Test(groups_compact, a_limit_that_no_batch_keeps_ends_nobody)
{
	struct gw w;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	w.e.im.t[2].conf.max_message_bytes = 1;
	w.g.log = count_warning;
	for (int i = 0; i < 2; i++) {
		commit(&w, 1, -1, STR(""));
		cr_expect_eq(committed(&w), KAFKA_INVALID_COMMIT_OFFSET_SIZE);
	}
	cr_expect_eq(warnings, 1);
	down(&w);
}

/* A batch of so much that is nobody's. */
static void append_much(struct gw *w, int32_t bytes)
{
	static const uint8_t key[] = { 0, 99 };
	const struct part_conf conf = { .segment_bytes = 1 << 22, .durability = PART_REPLICATED };
	struct batch_builder b;
	struct batch_stamp stamp = BATCH_STAMP;
	struct part_appended done;
	uint8_t *much = mem_alloc((size_t)bytes), head[BATCH_HEAD];
	const uint8_t *at;
	size_t len;
	uint32_t slot;

	(void)log_of_group(w, &slot);
	batch_builder_init(&b, (size_t)bytes + 4096);
	cr_assert_eq(batch_builder_add(&b, w->e.wall_ms, (struct bytes){ key, sizeof key },
				       (struct bytes){ much, bytes }, NULL, 0), OK);
	cr_assert_eq(batch_builder_finish(&b, &stamp, NULL, &at, &len), OK);
	memcpy(head, at, BATCH_HEAD);
	struct part_batch batch = { .head = head, .rest = at + BATCH_HEAD, .rest_len = (uint32_t)(len - BATCH_HEAD),
				    .records = 1, .max_timestamp = w->e.wall_ms, .producer_id = -1,
				    .producer_epoch = -1, .base_sequence = -1, .from_coordinator = true };

	cr_assert_eq(part_append(w->g.table, slot, &w->e.im.t[2].id, group_partition(STR("grp"), 4), 3, &conf, &batch,
				 1, w->e.wall_ms, &done),
		     OK);
	cr_assert_eq(batch.err, OK);
	batch_builder_release(&b);
	mem_free(much);
}

/* An administrator gave the topic a retention, and it comes while the log is being read. */
Test(groups_compact, a_log_that_is_shortened_is_read_again)
{
	struct gw w;
	uint32_t slot;
	uint64_t wake;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	commit(&w, 7, -1, STR(""));
	cr_assert_eq(committed(&w), 0);
	append_much(&w, 900000);
	append_much(&w, 900000);
	die(&w);
	start(&w);
	sleep_ms(&w, 200);
	commit(&w, 8, -1, STR(""));
	cr_assert_eq(committed(&w), 0);
	die(&w);
	cr_assert_eq(groups_start(&w.g), OK);
	(void)log_of_group(&w, &slot);
	cr_assert_eq(part_set_log_start(w.g.table, slot, 3, &wake), OK);
	groups_peer(&w.g, 7);
	w.peer = w.e.last_adopted;
	sleep_ms(&w, 500);
	cr_expect_eq(fetch(&w, 8), 8);
	down(&w);
}
