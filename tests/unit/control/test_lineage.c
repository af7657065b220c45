/* test_lineage.c - which state of a bucket a restore takes. */
#include <criterion/criterion.h>

#include "control/store/lineage.h"

static void add_mark(json_t *states, const char *id, const char *mark)
{
	json_object_set_new(json_object_get(states, id), mark, json_true());
}

Test(lineage, a_restore_takes_a_successor_but_no_rehearsal_and_does_not_guess)
{
	json_t *states = json_pack("{s:{s:s}, s:{s:s}, s:{s:s}}", "a", "key", "1", "b", "key", "1", "c", "key", "1");

	cr_assert_null(lineage_choose(states, "auto"));
	add_mark(states, "a", "restored-as-b");
	add_mark(states, "a", "restored-as-c");
	cr_assert_null(lineage_choose(states, "auto"));
	add_mark(states, "a", "outlived-b-0");
	add_mark(states, "c", "restored-as-one-without-copies");
	cr_assert_str_eq(lineage_choose(states, "auto"), "c");
	cr_assert_str_eq(lineage_choose(states, "a"), "c");
	cr_assert_str_eq(lineage_choose(states, "only:a"), "a");
	cr_assert_str_eq(lineage_choose(states, "b"), "b");
	cr_assert_null(lineage_choose(states, "only:d"));
	add_mark(states, "c", "restored-as-a");
	cr_assert_null(lineage_choose(states, "a"));
	json_decref(states);
}

Test(lineage, a_lost_machine_that_boots_once_more_does_not_displace_its_successor)
{
	json_t *states = json_pack("{s:{s:s}, s:{s:s, s:i}}", "a", "key", "1", "b", "key", "7", "sequence", 7);
	char mark[LINEAGE_MARK_BYTES];

	add_mark(states, "a", "restored-as-b");
	cr_assert(!lineage_find_due_mark(states, "b", mark));
	cr_assert(lineage_find_due_mark(states, "a", mark));
	add_mark(states, "a", mark);
	cr_assert(!lineage_find_due_mark(states, "a", mark));
	cr_assert(lineage_is_rehearsal(states, "b"));

	json_object_set_new(json_object_get(states, "b"), "sequence", json_integer(8));
	cr_assert_null(lineage_choose(states, "auto"));
	cr_assert_str_eq(lineage_choose(states, "b"), "b");
	json_decref(states);
}
