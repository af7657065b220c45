/* test_commit_epoch.c - which position is stored for a commit. */
#include <criterion/criterion.h>

#include "base/mutant.h"
#include "group/commit_epoch.h"

#define OFFSET 100

static const struct {
	int32_t sent_epoch;
	struct commit_facts facts;	/* first_epoch, began_empty, means_epoch_zero */
	struct commit_position stored;
} cases[] = {
	/* A name that has not been used before stores what was sent, as Kafka does. */
	{ 0, { 0, true, true, false }, { OFFSET, 0 } },
	{ 0, { 0, true, false, false }, { OFFSET, 0 } },
	/* The topic was created again. */
	{ 0, { 5, true, true, false }, { 0, -1 } },
	{ 4, { 5, true, true, false }, { 0, -1 } },
	{ 4, { 5, true, false, false }, { 0, -1 } },
	{ 5, { 5, true, true, false }, { OFFSET, 5 } },
	{ 6, { 5, true, false, false }, { OFFSET, 6 } },
	{ -1, { 5, true, true, false }, { OFFSET, -1 } },
	{ 0, { 5, true, false, false }, { OFFSET, -1 } },
	/* The same commit was refused while the topic was missing. */
	{ -1, { 5, true, true, true }, { 0, -1 } },
	{ 0, { 5, true, false, true }, { 0, -1 } },
	{ 5, { 5, true, true, true }, { OFFSET, 5 } },
	{ -1, { 5, false, true, true }, { OFFSET, -1 } },
	/* It was restored or mirrored, or has had a loss. */
	{ 0, { 5, false, true, false }, { OFFSET, 0 } },
	{ 4, { 5, false, true, false }, { OFFSET, 4 } },
	{ 0, { 5, false, false, false }, { OFFSET, -1 } },
};

/* -1: all are right. */
static int find_wrong_case(void)
{
	for (int i = 0; i < (int)(sizeof cases / sizeof *cases); i++) {
		struct commit_position sent = { OFFSET, cases[i].sent_epoch };
		struct commit_position stored = commit_epoch_correct(sent, cases[i].facts);

		if (stored.offset != cases[i].stored.offset || stored.leader_epoch != cases[i].stored.leader_epoch)
			return i;
	}
	return -1;
}

Test(commit_epoch, only_a_position_in_a_deleted_topic_goes_back_to_the_start)
{
	cr_assert_eq(find_wrong_case(), -1, "case %d", find_wrong_case());
}

Test(commit_epoch, the_cases_show_the_planted_bugs)
{
	mutant_on = "KEEPS_DELETED_POSITION";
	cr_assert_geq(find_wrong_case(), 0);
	mutant_on = "TRUSTS_EPOCH_ZERO";
	cr_assert_geq(find_wrong_case(), 0);
}
