/* test_heal_plan.c - the decisions of healing, over every combination of facts. */
#include <criterion/criterion.h>

#include "control/operations/plan.h"

static struct volume_facts facts_from_bits(unsigned bits)
{
	return (struct volume_facts){
		.has_served = bits & 1, .has_majority = bits & 2, .another_is_filling = bits & 4,
		.partitions_not_elsewhere = bits & 8 ? 1 : 0,
		.failed_starts = PLAN_FAILED_STARTS_MAX - (bits & 16 ? 0 : 1),
		.state = (enum volume_state)(bits >> 5),
	};
}

Test(heal_plan, a_working_volume_is_given_up_in_one_case_only)
{
	int replaced = 0;

	for (unsigned bits = 0; bits < (VOLUME_FORMATTED + 1u) << 5; bits++) {
		struct volume_facts facts = facts_from_bits(bits);
		enum volume_plan plan = plan_volume(&facts);

		cr_assert(plan != PLAN_NEW_VOLUME || facts.has_majority, "HEAL-2: %u", bits);
		if (facts.state != VOLUME_FORMATTED || plan == PLAN_KEEP_VOLUME)
			continue;
		cr_assert_eq(plan, PLAN_NEW_VOLUME);
		cr_assert(facts.partitions_not_elsewhere == 0 && !facts.another_is_filling, "HEAL-1: %u", bits);
		cr_assert(facts.has_served && facts.failed_starts == PLAN_FAILED_STARTS_MAX, "HEAL-3: %u", bits);
		replaced++;
	}
	cr_assert_eq(replaced, 1);
}

Test(heal_plan, a_stranded_volume_is_given_up_only_with_a_majority_and_no_last_copy)
{
	for (unsigned bits = 0; bits < 32; bits++) {
		struct volume_facts facts = facts_from_bits(bits | VOLUME_FORMATTED << 5);
		bool is_safe = facts.has_majority && !facts.another_is_filling && facts.partitions_not_elsewhere == 0;

		facts.is_stranded = true;
		cr_assert_eq(plan_volume(&facts), is_safe ? PLAN_NEW_VOLUME : PLAN_KEEP_VOLUME, "%u", bits);
	}
}

Test(heal_plan, a_single_replica_is_left_only_on_a_stranded_volume_that_stays)
{
	struct volume_facts facts = { .state = VOLUME_FORMATTED, .has_served = true, .has_majority = true,
				      .failed_starts = PLAN_FAILED_STARTS_MAX,
				      .partitions_not_elsewhere = 1, .partitions_offline_single = 1 };

	cr_assert_eq(plan_volume(&facts), PLAN_KEEP_VOLUME);
	facts.is_stranded = true;
	cr_assert_eq(plan_volume(&facts), PLAN_NEW_VOLUME);
	facts.state = VOLUME_RETAINED;
	cr_assert_eq(plan_volume(&facts), PLAN_WAIT_FOR_COPIES);
	facts.state = VOLUME_TERMINATING;
	cr_assert_eq(plan_volume(&facts), PLAN_KEEP_VOLUME);
	facts.state = VOLUME_FORMATTED;
	facts.partitions_not_elsewhere++;
	cr_assert_eq(plan_volume(&facts), PLAN_KEEP_VOLUME);
}

Test(heal_plan, more_than_one_machine_and_more_than_a_fifth_are_many)
{
	cr_assert_not(plan_are_many_machines(1, 3));
	cr_assert(plan_are_many_machines(2, 9));
	cr_assert_not(plan_are_many_machines(2, 10));
	cr_assert(plan_are_many_machines(13, 60));
}

Test(heal_plan, a_lost_volume_is_never_used)
{
	for (unsigned bits = 0; bits < (VOLUME_BLANK + 1u) << 5; bits++) {
		struct volume_facts facts = facts_from_bits(bits);

		if (facts.state == VOLUME_BLANK && !facts.has_served)
			cr_assert_eq(plan_volume(&facts), PLAN_KEEP_VOLUME);
		else
			cr_assert_eq(plan_volume(&facts), facts.has_majority ? PLAN_NEW_VOLUME :
				     PLAN_WAIT_FOR_MAJORITY);
	}
}

Test(heal_plan, the_delay_doubles_from_the_fourth_failure_up_to_thirty_seconds)
{
	const uint64_t expected[] = { 0, 0, 0, 0, 500, 1000, 2000, 4000, 8000, 16000, 30000, 30000 };

	for (int failures = 0; failures < 12; failures++)
		cr_assert_eq(plan_backoff_ms(failures, false), expected[failures]);
	cr_assert_eq(plan_backoff_ms(1000000, false), 30000);
	cr_assert_eq(plan_backoff_ms(1000000, true), 3000);
}

Test(heal_plan, a_broker_that_leaves_or_has_just_started_is_in_doubt_while_it_is_shown_as_alive)
{
	struct meta_broker broker = { .id = 1, .registered = true, .workers = 1, .state.present = true };
	struct meta meta = { .brokers = &broker, .brokers_n = 1 };

	for (unsigned bits = 0; bits < 32; bits++) {
		struct node node = { .kind = NODE_BROKER, .id = 1, .stop_requested = bits & 1,
				     .process = { .running = !(bits & 2), .is_evicted = bits & 4 },
				     .trusted_from_ms = bits & 8 ? 1001 : 1000 };

		broker.stopping = bits & 16;
		broker.registered = true;
		cr_assert_eq(plan_doubt_metadata(&meta, &node, 1000) != NULL, bits != 0, "HEAL-8: %u", bits);
		broker.registered = false;
		cr_assert_null(plan_doubt_metadata(&meta, &node, 1000), "%u", bits);
	}
}

Test(heal_plan, a_quorum_node_is_not_taken_for_the_broker_with_its_id)
{
	struct meta_broker broker = { .id = 1, .registered = true, .workers = 1, .state.present = true };
	struct meta meta = { .brokers = &broker, .brokers_n = 1 };

	cr_assert_null(plan_doubt_metadata(&meta, &(struct node){ .kind = NODE_QUORUM, .id = 1 }, 1000));
}
