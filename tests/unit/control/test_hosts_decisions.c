/* test_hosts_decisions.c - the decisions of `moldau hosts apply`, in all combinations for three hosts. */
#include <criterion/criterion.h>

#include "tools/hosts/rollout/decisions.h"

#define HOSTS 3

/* Two bits of a combination. Equal values have equal pointers. */
static const char *value_at(unsigned combination, int position)
{
	static const char *const values[] = { NULL, "", "1", "2" };

	return values[combination >> 2 * position & 3];
}

Test(hosts_decisions, a_merge_loses_no_change_and_asks_only_if_it_must)
{
	for (unsigned c = 0; c < 1U << 6; c++) {
		const char *directory = value_at(c, 0), *base = value_at(c, 1), *edited = value_at(c, 2);
		enum merge_result result = decide_merge(directory, base, edited);
		const char *merged = result == MERGE_TAKE ? edited : directory;

		cr_assert_eq(result == MERGE_CONFLICT, directory != base && edited != base && directory != edited);
		if (result == MERGE_CONFLICT)
			continue;
		cr_assert(directory == base || merged == directory, "%u", c);
		cr_assert(edited == base || merged == edited, "%u", c);
		cr_assert_eq(decide_merge(merged, base, edited), MERGE_KEEP, "%u", c);
	}
}

Test(hosts_decisions, a_lost_host_never_returns_to_a_value_that_both_others_have_left)
{
	for (unsigned c = 0; c < 1U << 8; c++) {
		const char *directory = value_at(c, 0), *base = value_at(c, 1);
		const char *const present[] = { value_at(c, 2), value_at(c, 3) };
		enum merge_result result = decide_merge_for_absent(directory, base, present[0], present, 2);
		bool is_left = directory == base && present[0] != base && present[1] != base;

		cr_assert_eq(result != MERGE_KEEP, is_left, "%u", c);
		cr_assert_eq(result == MERGE_TAKE, is_left && present[0] == present[1], "%u", c);
		cr_assert_eq(result, decide_merge_for_absent(directory, base, present[1], present, 2), "%u", c);
	}
}

static void check_may_precede(const struct host_state *next, const struct host_state *waiting)
{
	if (next->is_interrupted)
		return;
	cr_assert(!waiting->is_interrupted);
	if (!next->is_ready)
		return;
	cr_assert(waiting->is_ready);
	cr_assert(next->has_other_certificate || !waiting->has_other_certificate);
}

Test(hosts_decisions, each_host_changes_once_in_a_safe_order_and_no_failure_is_passed_over)
{
	for (unsigned c = 0; c < 1U << 4 * HOSTS; c++) {
		struct host_state hosts[HOSTS];
		int last_failed = -1;

		for (int i = 0; i < HOSTS; i++)
			hosts[i] = (struct host_state){
				.is_interrupted = c >> 4 * i & 1,
				.is_ready = c >> 4 * i & 2,
				.has_other_certificate = c >> 4 * i & 4,
			};
		for (int turn = 0; turn < HOSTS; turn++) {
			struct next_step step = decide_next_step(hosts, HOSTS);

			cr_assert(step.host >= 0 && !hosts[step.host].is_changed, "%u", c);
			struct host_state *next = &hosts[step.host];

			cr_assert_eq(step.suspect, next->is_ready ? last_failed : -1, "%u", c);
			for (int i = 0; i < HOSTS; i++)
				if (!hosts[i].is_changed)
					check_may_precede(next, &hosts[i]);
			next->is_changed = true;
			next->fails = c >> 4 * step.host & 8;
			if (next->fails)
				last_failed = step.host;
		}
		cr_assert_eq(decide_next_step(hosts, HOSTS).host, -1);
	}
}

Test(hosts_decisions, health_counts_only_once_no_other_lost_host_waits)
{
	struct host_state hosts[] = { { .is_ready = false }, { .is_ready = false }, { .is_ready = true } };

	for (int turn = 0; turn < 3; turn++) {
		struct next_step step = decide_next_step(hosts, 3);

		cr_assert_eq(step.host, turn);
		cr_assert_eq(step.skips_health, turn == 0);
		hosts[turn].is_changed = true;
	}
}
