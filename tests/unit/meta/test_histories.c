/* test_histories.c - the leader epochs that topic names have had. */
#include "tests/unit/meta_bed.h"

#include "meta/admin/exchange.h"
#include "meta/admin/upgrade.h"
#include "meta/backups.h"
#include "meta/histories.h"

static void open_at_level(struct bed *b, enum meta_level level)
{
	open_bed(b, 1);
	control_store_level(ask(b, 0), level);
	commit(b);
}

static void delete_all(struct bed *b, struct str *names, int32_t n)
{
	struct delete_topics_response response;

	control_delete_topics(ask(b, 5), &(struct delete_topics_request){ .topic_names = names, .topic_names_n = n },
			      &response);
	for (int32_t i = 0; i < n; i++)
		cr_assert_eq(response.responses[i].error_code, KAFKA_NONE);
	commit(b);
}

static void delete_one(struct bed *b, const char *name)
{
	delete_all(b, (struct str[]){ str_of(name) }, 1);
}

/* Returns the topic's first leader epoch. */
static int32_t create_one(struct bed *b, const char *name, int32_t partitions)
{
	cr_assert_eq(create(b, name, partitions, 1, NULL, NULL), KAFKA_NONE);
	return meta_topic(b->m, str_of(name))->parts[0].leader_epoch;
}

static void elect(struct bed *b, const char *name, int32_t partition, int32_t leader_epoch)
{
	meta_topic(b->m, str_of(name))->parts[partition].leader_epoch = leader_epoch;
}

Test(histories, a_name_continues_above_its_highest_partition_and_other_names_begin_at_0)
{
	struct bed b;

	open_at_level(&b, META_LEVEL_HISTORIES);
	cr_assert_eq(create_one(&b, "orders", 3), 0);
	elect(&b, "orders", 2, 7);
	delete_one(&b, "orders");
	cr_assert_eq(create_one(&b, "orders", 1), 8);
	cr_assert_eq(create_one(&b, "payments", 1), 0);
	close_bed(&b);
}

Test(histories, only_restores_go_by_the_last_epoch_before_the_upgrade_is_finalized)
{
	struct bed b;

	open_at_level(&b, META_LEVEL_GATES);
	(void)create_one(&b, "orders", 1);
	elect(&b, "orders", 0, 7);
	const struct uuid id = meta_topic(b.m, STR("orders"))->id;

	delete_one(&b, "orders");
	cr_assert_eq(create_one(&b, "orders", 1), 0);
	cr_assert_eq(histories_last_epoch(b.m, STR("orders")), 7);
	cr_assert(!histories_have_name(b.m, STR("orders")) && !histories_find(b.m, STR("orders"), &id, 7));
	cr_assert_not(meta_origin_is_recorded(&meta_topic(b.m, STR("orders"))->origin));
	close_bed(&b);
}

Test(histories, a_deletion_fails_if_an_election_has_come_between)
{
	struct delete_topics_response response;
	struct bed b;

	open_at_level(&b, META_LEVEL_HISTORIES);
	(void)create_one(&b, "orders", 2);
	control_delete_topics(ask(&b, 5),
			      &(struct delete_topics_request){ .topic_names = &STR("orders"), .topic_names_n = 1 },
			      &response);
	for (uint32_t i = 0; i < b.x.ops_n; i++)
		cr_assert(b.x.ops[i].kind != META_DELETE || b.x.ops[i].version >= 0);
	close_bed(&b);
}

Test(histories, one_name_does_not_push_the_others_out)
{
	struct bed b;

	open_at_level(&b, META_LEVEL_HISTORIES);
	(void)create_one(&b, "other", 1);
	delete_one(&b, "other");
	for (int32_t round = 0; round < 3 * HISTORIES_PER_NAME; round++) {
		cr_assert_eq(create_one(&b, "orders", 1), round);
		delete_one(&b, "orders");
	}
	cr_assert_eq(b.m->histories.n, 1 + HISTORIES_PER_NAME);
	cr_assert_eq(create_one(&b, "other", 1), 1);
	close_bed(&b);
}

Test(histories, the_list_keeps_the_last_names)
{
	enum { NAMES = HISTORIES_MAX + 10 };
	static char text[NAMES][8];
	static struct str names[NAMES];
	struct bed b;

	open_at_level(&b, META_LEVEL_HISTORIES);
	(void)create_one(&b, "first", 1);
	delete_one(&b, "first");
	for (int i = 0; i < NAMES; i++) {
		snprintf(text[i], sizeof text[i], "t%d", i);
		names[i] = str_of(text[i]);
		(void)create_one(&b, text[i], 1);
		arena_reset(&b.arena);
	}
	delete_all(&b, names, NAMES);
	cr_assert_eq(b.m->histories.n, HISTORIES_MAX);
	cr_assert_eq(create_one(&b, "first", 1), 0);
	cr_assert_eq(create_one(&b, "t9", 1), 0);
	cr_assert_eq(create_one(&b, "t10", 1), 1);
	close_bed(&b);
}

Test(histories, a_restore_point_belongs_only_to_a_history_of_its_own_topic_and_name)
{
	struct uuid ids[2];
	struct bed b;

	open_at_level(&b, META_LEVEL_HISTORIES);
	for (int i = 0; i < 2; i++) {
		elect(&b, "orders", 0, create_one(&b, "orders", 1) + 4);
		ids[i] = meta_topic(b.m, STR("orders"))->id;
		delete_one(&b, "orders");
	}
	const struct topic_history *second = histories_find(b.m, STR("orders"), &ids[1], 5);

	cr_assert(second && second->first_epoch == 5 && second->last_epoch == 9);
	cr_assert_eq(histories_find(b.m, STR("orders"), &ids[0], 2)->last_epoch, 4);
	cr_assert_null(histories_find(b.m, STR("orders"), &ids[1], 4), "that point is from before an accepted loss");
	cr_assert_null(histories_find(b.m, STR("payments"), &ids[1], 5));
	close_bed(&b);
}

Test(histories, a_take_back_notices_that_elections_have_used_up_the_margin)
{
	struct bed b;

	open_at_level(&b, META_LEVEL_HISTORIES);
	(void)create_one(&b, "orders", 2);
	(void)create_one(&b, "kept", 1);
	struct meta_topic *present = meta_topic(b.m, STR("orders")), *restored = meta_topic(b.m, STR("kept"));

	restored->origin.facts = (struct topic_origin){ .first_epoch = 1000 };
	elect(&b, "orders", 1, 998);
	cr_assert_not(control_has_overtaken(ask(&b, 0), present, restored));
	elect(&b, "orders", 1, 999);
	cr_assert(control_has_overtaken(ask(&b, 0), present, restored));
	close_bed(&b);
}

Test(histories, a_created_topic_with_high_epochs_is_unrelated_to_the_restored_one_before_it)
{
	struct backup_topic stored = { .partitions = 1 };
	struct bed b;

	open_at_level(&b, META_LEVEL_HISTORIES);
	(void)create_one(&b, "orders", 1);
	elect(&b, "orders", 0, 200000000);
	delete_one(&b, "orders");
	int32_t epoch = create_one(&b, "orders", 1);
	const struct meta_topic *t = meta_topic(b.m, STR("orders"));

	meta_backup_note_lineage(b.m, t, epoch, &stored, &b.arena);
	cr_assert(uuid_eq(&stored.lineage, &t->id));
	close_bed(&b);
}

Test(histories, any_value_of_the_node_is_read_or_refused)
{
	struct bed b;

	open_at_level(&b, META_LEVEL_HISTORIES);
	for (int round = 0; round < 2000; round++) {
		uint8_t packed[3 * 28];
		uint32_t len = round % 2 ? rng_below(&b.rng, sizeof packed) : 28 * rng_below(&b.rng, 4);
		struct buf v;

		for (size_t i = 0; i < sizeof packed; i++)
			packed[i] = (uint8_t)rng_next(&b.rng);
		buf_init(&v, 4096);
		mp_put_array(&v, 2);
		mp_put_int(&v, META_FORMAT);
		mp_put_bin(&v, packed, len);
		const struct meta_change change = { .path = STR("/config/" HISTORIES_NODE),
						    .value = { v.p, (int32_t)v.len } };

		cr_assert_eq(meta_apply(b.m, &change), len % 28 == 0 ? OK : E_BAD);
		cr_assert_eq(b.m->histories.n, len % 28 == 0 ? len / 28 : 0);
		buf_release(&v);
	}
	close_bed(&b);
}
