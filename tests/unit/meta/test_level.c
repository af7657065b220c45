/* test_level.c - the feature level: what the controller stores by itself, and what follows from it. */
#include "tests/unit/meta_bed.h"

#include "meta/admin/upgrade.h"

static void apply_value(struct bed *b, const char *before, int id, const char *after, struct buf *v)
{
	char path[64];

	snprintf(path, sizeof path, "%s%d%s", before, id, after);
	apply(b, !v, str_of(path), v ? (struct bytes){ v->p, (int32_t)v->len } : BYTES_NULL, 0);
	if (v)
		buf_release(v);
}

static void start_on(struct bed *b, int id, int release, int directory_level)
{
	struct buf v;

	broker(b, id, "a");
	buf_init(&v, 4096);
	meta_put_incarnation(&v, &(struct meta_incarnation){ .has_store = true, .level = release,
							     .directory_level = directory_level });
	/* Earlier releases end sooner; each of the last members has one byte. */
	v.len -= release == META_LEVEL_TIERING ? 4 : release == META_LEVEL_REPLICATION ? 6 :
											 0;
	apply_value(b, "/brokers/", id, "/incarnation", &v);
}

static void accept_broker(struct bed *b, int id)
{
	struct buf v;

	buf_init(&v, 4096);
	meta_put_broker_state(&v, meta_broker(b->m, id), 0, &(struct meta_storage){ .generation = 1 });
	apply_value(b, "/brokers/", id, "/state", &v);
}

static void stop(struct bed *b, int id)
{
	apply_value(b, "/brokers/ids/", id, "", NULL);
	apply_value(b, "/brokers/", id, "/incarnation", NULL);
}

static void open_cluster(struct bed *b, int brokers, int release)
{
	open_bed(b, 0);
	apply(b, false, STR(META_LEVEL_DIRECTORY), BYTES_NULL, 0);
	for (int id = 1; id <= brokers; id++) {
		start_on(b, id, release, 0);
		accept_broker(b, id);
	}
}

/* The level after the controller has had its turn. */
static int settle(struct bed *b, bool single_node_quorum)
{
	int due = meta_level_due(b->m, single_node_quorum);

	if (due != 0) {
		control_store_level(ask(b, 0), due);
		commit(b);
	}
	cr_assert_eq(meta_level_due(b->m, single_node_quorum), 0);
	return meta_level(b->m);
}

Test(level, a_new_cluster_starts_at_the_newest_unless_a_broker_is_older)
{
	for (int release = META_LEVEL_REPLICATION; release <= META_LEVEL_NEWEST; release++) {
		struct bed b;

		open_cluster(&b, 0, 0);
		cr_assert_eq(meta_level_due(b.m, true), 0, "a quorum without brokers can always go back");
		start_on(&b, 1, META_LEVEL_NEWEST, 0);
		start_on(&b, 2, release, 0);
		cr_assert_eq(settle(&b, false), release);
		close_bed(&b);
	}
}

Test(level, an_upgrade_keeps_the_level_of_the_release_before)
{
	for (int release = META_LEVEL_REPLICATION; release < META_LEVEL_NEWEST; release++) {
		struct bed b;

		open_cluster(&b, 3, release);
		if (release >= META_LEVEL_BACKUPS) {
			control_store_level(ask(&b, 0), release);
			commit(&b);
		}
		for (int id = 1; id <= 3; id++) {
			cr_assert_eq(settle(&b, true), release);
			stop(&b, id);
			cr_assert_eq(settle(&b, true), release);
			start_on(&b, id, META_LEVEL_NEWEST, 0);
		}
		cr_assert_eq(settle(&b, true), release);
		close_bed(&b);
	}
}

Test(level, a_cluster_that_nobody_saw_before_its_upgrade_keeps_the_last_release_s_features)
{
	struct bed b;

	open_cluster(&b, 2, META_LEVEL_NEWEST);
	stop(&b, 2);
	cr_assert_eq(settle(&b, true), META_LEVEL_REPLICATION, "the broker that is down may be of any release");
	start_on(&b, 2, META_LEVEL_NEWEST, 0);
	cr_assert_eq(settle(&b, true), META_LEVEL_TIERING);
	close_bed(&b);
}

Test(level, it_follows_an_upgrade_between_earlier_releases)
{
	struct bed b;

	open_cluster(&b, 2, META_LEVEL_REPLICATION);
	cr_assert_eq(settle(&b, false), META_LEVEL_REPLICATION);
	start_on(&b, 1, META_LEVEL_TIERING, 0);
	cr_assert_eq(settle(&b, false), META_LEVEL_REPLICATION);
	start_on(&b, 2, META_LEVEL_TIERING, 0);
	cr_assert_eq(settle(&b, false), META_LEVEL_TIERING);
	close_bed(&b);
}

Test(level, a_single_node_finalizes_itself)
{
	struct bed b;

	open_cluster(&b, 1, META_LEVEL_NEWEST);
	cr_assert_eq(create(&b, "t", 1, 1, NULL, NULL), KAFKA_NONE);
	cr_assert_eq(settle(&b, false), META_LEVEL_TIERING);
	cr_assert_eq(settle(&b, true), META_LEVEL_NEWEST);
	close_bed(&b);
}

Test(level, a_restored_quorum_learns_it_from_any_log_directory)
{
	struct bed b;

	open_cluster(&b, 3, META_LEVEL_TIERING);
	cr_assert_eq(settle(&b, true), META_LEVEL_TIERING);
	for (int id = 1; id <= 3; id++)
		stop(&b, id);
	start_on(&b, 1, META_LEVEL_NEWEST, META_LEVEL_BACKUPS);
	cr_assert_eq(settle(&b, true), META_LEVEL_BACKUPS);
	start_on(&b, 2, META_LEVEL_NEWEST, META_LEVEL_NEWEST);
	cr_assert_eq(settle(&b, true), META_LEVEL_NEWEST);
	close_bed(&b);
}

/* Earlier releases read the node as settings. */
Test(level, only_a_finalized_level_stops_earlier_releases_and_a_later_one_stops_this_one)
{
	for (int level = META_LEVEL_REPLICATION; level <= META_LEVEL_NEWEST + 1; level++) {
		struct meta *m = meta_open();
		struct buf v;

		buf_init(&v, 64);
		meta_put_level(&v, level);
		struct meta_change c = { .path = STR(META_LEVEL_PATH), .value = { v.p, (int32_t)v.len } };

		cr_assert_eq(meta_apply(m, &c), level > META_LEVEL_NEWEST ? E_VERSION : OK);
		c.path = STR(META_LEVEL_DIRECTORY "/other");
		cr_assert_eq(meta_apply(m, &c), level >= META_LEVEL_BACKUPS ? E_VERSION : OK);
		buf_release(&v);
		meta_free(m);
	}
}

static int16_t finalize(struct bed *b, struct describe_upgrade_response_node quorum_node, const char *reason)
{
	const struct upgrade_quorum quorum = { true, 1, { quorum_node } };
	struct finalize_upgrade_response r;

	control_finalize_upgrade(ask(b, 0), &quorum, &(struct finalize_upgrade_request){ false }, &r);
	cr_assert(reason ? strstr(r.error_message.p, reason) && b->x.ops_n == 0 : r.error_code == KAFKA_NONE);
	commit(b);
	return meta_level(b->m);
}

Test(level, finalizing_needs_every_known_node_up_and_upgraded)
{
	const struct describe_upgrade_response_node old = { .id = 7, .is_up = true }, down = { .id = 7 };
	const struct describe_upgrade_response_node new = { .id = 7, .is_up = true, .level = META_LEVEL_NEWEST };
	struct bed b;

	open_cluster(&b, 2, META_LEVEL_REPLICATION);
	settle(&b, true);
	start_on(&b, 1, META_LEVEL_NEWEST, 0);
	cr_assert_eq(finalize(&b, new, "Broker 2 runs an earlier"), META_LEVEL_REPLICATION);
	start_on(&b, 2, META_LEVEL_NEWEST, 0);
	stop(&b, 2);
	cr_assert_eq(finalize(&b, new, "Broker 2 is down"), META_LEVEL_REPLICATION);
	start_on(&b, 2, META_LEVEL_NEWEST, 0);
	cr_assert_eq(finalize(&b, old, "Quorum node 7 runs an earlier"), META_LEVEL_REPLICATION);
	cr_assert_eq(finalize(&b, down, "Quorum node 7 is down"), META_LEVEL_REPLICATION);
	cr_assert_geq(control_require_level(ask(&b, 0), META_LEVEL_TIERING, "It").len, 0);
	cr_assert_eq(finalize(&b, new, NULL), META_LEVEL_NEWEST);
	cr_assert_lt(control_require_level(ask(&b, 0), META_LEVEL_TIERING, "It").len, 0);
	close_bed(&b);
}
