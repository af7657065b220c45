/* test_expiry.c - which snapshots a channel may expire, and which histories have a hole. */
#include <criterion/criterion.h>

#include "base/strings.h"
#include "channel/iceberg/expiry.h"

#define NOW_MS 1000000
#define OWN_LIST "s3://lake/t/metadata/own-"

static struct expiry_rules rules = { "own-", NOW_MS, .retention_ms = 10, .freshness_ms = 1, .limit = 100 };

/*
 * Each character is a snapshot, whose id is its position from 1 and whose parent is the one before it: o is the
 * channel's, x another engine's, and - one that has expired. A snapshot is a second older than its successor.
 */
static json_t *make_table(const char *history)
{
	json_t *snapshots = json_array();
	int n = (int)strlen(history);

	for (int id = 1; id <= n; id++) {
		json_t *snapshot = json_pack("{si si si ss}", "snapshot-id", id, "sequence-number", id, "timestamp-ms",
					     NOW_MS - 1000 * (n - id + 1), "manifest-list",
					     history[id - 1] == 'o' ? OWN_LIST "1" : "s3://lake/t/metadata/snap-1");

		if (id > 1)
			json_object_set_new(snapshot, "parent-snapshot-id", json_integer(id - 1));
		if (history[id - 1] != '-')
			json_array_append(snapshots, snapshot);
		json_decref(snapshot);
	}
	return json_pack("{so s{s{si}} s{}}", "snapshots", snapshots, "refs", "main", "snapshot-id", n, "properties");
}

/* It takes over the table, and the members that are merged into it. */
static size_t count_expired(json_t *table, json_t *members)
{
	if (members)
		json_object_update_recursive(table, members);
	json_t *run = expiry_find_run(table, &rules);
	size_t n = json_array_size(run) - 1;

	for (size_t i = 0; i <= n; i++)
		cr_assert(json_equal(json_array_get(run, i), json_array_get(json_object_get(table, "snapshots"), i)) ||
			  n == 0);
	json_decref(run);
	json_decref(members);
	json_decref(table);
	return n;
}

Test(expiry, only_an_unbroken_run_of_the_oldest_own_snapshots_expires)
{
	cr_expect_eq(count_expired(make_table("ooooo"), NULL), 4);
	cr_expect_eq(count_expired(make_table("--ooo"), NULL), 2);
	cr_expect_eq(count_expired(make_table("oooxooo"), NULL), 2);
	cr_expect_eq(count_expired(make_table("xoooo"), NULL), 0);
	cr_expect_eq(count_expired(make_table("ox--oooo"), NULL), 0);
}

Test(expiry, a_tag_and_the_beginning_of_a_branch_end_the_run)
{
	json_t *branched = make_table("ooooo");

	json_array_append_new(json_object_get(branched, "snapshots"),
			      json_pack("{si si}", "snapshot-id", 99, "parent-snapshot-id", 2));
	cr_expect_eq(count_expired(branched, NULL), 1);
	cr_expect_eq(count_expired(make_table("ooooo"), json_pack("{s{s{si}}}", "refs", "audit", "snapshot-id", 3)), 2);
}

static size_t count_with_property(const char *name, const char *value)
{
	return count_expired(make_table("oooooo"), json_pack("{s{ss}}", "properties", name, value));
}

Test(expiry, the_policy_of_the_table_and_of_its_branch_holds)
{
	cr_expect_eq(count_with_property("history.expire.max-snapshot-age-ms", "604800000"), 0);
	cr_expect_eq(count_with_property("history.expire.max-snapshot-age-ms", "3500"), 2);
	cr_expect_eq(count_with_property("history.expire.max-snapshot-age-ms", "a week"), 0);
	cr_expect_eq(count_with_property("history.expire.min-snapshots-to-keep", "5"), 1);
	cr_expect_eq(count_expired(make_table("oooooo"),
				   json_pack("{s{s{si}}}", "refs", "main", "min-snapshots-to-keep", 3)),
		     3);
}

Test(expiry, the_channels_retention_yields_to_the_number_of_snapshots_and_the_owners_does_not)
{
	rules.retention_ms = NOW_MS;
	cr_expect_eq(count_expired(make_table("oooooo"), NULL), 0);
	rules.snapshots_max = 4;
	cr_expect_eq(count_expired(make_table("oooooo"), NULL), 2);
	cr_expect_eq(count_with_property("history.expire.max-snapshot-age-ms", "604800000"), 0);
}

Test(expiry, large_metadata_loses_the_snapshots_of_other_engines_too)
{
	json_t *broken = make_table("ox--oo");

	rules.is_urgent = true;
	json_t *abandoned = expiry_find_abandoned(broken, &rules);

	cr_expect_eq(json_array_size(abandoned), 2);
	cr_expect_eq(count_expired(broken, NULL), 0);
	cr_expect_eq(count_expired(make_table("oxooxoo"), NULL), 6);
	cr_expect_eq(count_expired(make_table("ooxx"), NULL), 1);
	cr_expect_eq(count_with_property("history.expire.max-snapshot-age-ms", "604800000"), 0);
	json_decref(abandoned);
}

static size_t count_detached(json_t *table)
{
	size_t n = expiry_count_detached(table);

	json_decref(table);
	return n;
}

Test(expiry, snapshots_behind_a_hole_are_found_unless_a_tag_keeps_them)
{
	json_t *tagged = make_table("-o--oo");

	json_object_set_new(json_object_get(tagged, "refs"), "audit", json_pack("{si}", "snapshot-id", 2));
	cr_expect_eq(count_detached(make_table("-ox--ox--oo")), 4);
	cr_expect_eq(count_detached(make_table("--oxoo")), 0);
	cr_expect_eq(count_detached(tagged), 0);
}
