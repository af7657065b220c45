/* test_disk_health.c - how a broker judges its disk, and when the control plane replaces it. */
#include <criterion/criterion.h>

#include "broker/agent/disk_health.h"
#include "control/operations/plan.h"

#define SLOW_MS 1000

static const struct disk_sample fast = { .probe.waited_us = 3000 }, sluggish = { .probe.waited_us = 600000 },
				slow = { .probe.waited_us = 1000000 };

static enum meta_disk add(struct disk_health *health, struct disk_sample sample, int n)
{
	while (n-- > 0)
		disk_health_add(health, &sample, SLOW_MS);
	return health->state;
}

Test(disk_health, one_stall_does_not_make_a_disk_slow)
{
	struct disk_health health = { 0 };

	for (int round = 0; round < 100; round++) {
		cr_assert_eq(add(&health, slow, DISK_HEALTH_SLOW_SAMPLES - 1), META_DISK_BUSY);
		cr_assert_eq(add(&health, sluggish, DISK_HEALTH_BAD_SAMPLES - 2), META_DISK_BUSY);
	}
	cr_assert_eq(add(&health, fast, DISK_HEALTH_CALM_SAMPLES), META_DISK_OK);
	cr_assert_eq(add(&health, slow, DISK_HEALTH_STALLED_SAMPLES - 1), META_DISK_SLOW);
	cr_assert_eq(add(&health, slow, 1), META_DISK_STALLED);
	cr_assert_eq(add(&health, fast, DISK_HEALTH_RECOVERY_SAMPLES - 1), META_DISK_SLOW);
	cr_assert_eq(add(&health, fast, 1), META_DISK_OK);
}

Test(disk_health, a_disk_that_stutters_is_slow_and_stays_so)
{
	struct disk_health health = { 0 };

	add(&health, slow, 2);
	for (int round = 0; round < 100; round++) {
		add(&health, fast, 1 + round % 2);
		cr_assert_eq(add(&health, slow, 1), META_DISK_SLOW);
	}
}

static enum meta_disk add_lag(struct disk_health *health, struct disk_lag lag, int n)
{
	while (n-- > 0)
		disk_health_add_lag(health, &lag, SLOW_MS);
	return health->state;
}

Test(disk_health, a_disk_that_alone_falls_behind_is_slow_until_its_copies_gain)
{
	struct disk_lag behind = { SLOW_MS, SLOW_MS, .are_all_others_well = true };
	struct disk_health health = { 0 };

	cr_assert_eq(add_lag(&health, behind, DISK_HEALTH_LAGGING_POLLS - 1), META_DISK_BUSY);
	cr_assert_eq(add_lag(&health, behind, 1), META_DISK_SLOW);
	struct disk_sample copying = fast;

	for (copying.copy_bytes = 1; copying.copy_bytes < 1000; copying.copy_bytes++)
		cr_assert_eq(add(&health, copying, 1), META_DISK_SLOW);
	copying.copy_bytes = 900;
	cr_assert_eq(add(&health, copying, DISK_HEALTH_RECOVERY_SAMPLES), META_DISK_OK);
}

Test(disk_health, disks_that_fall_behind_together_are_only_busy)
{
	struct disk_health health = { 0 };

	cr_assert_eq(add_lag(&health, (struct disk_lag){ SLOW_MS / 2, 0, true }, 1), META_DISK_BUSY);
	cr_assert_eq(add_lag(&health, (struct disk_lag){ 9 * SLOW_MS, 9 * SLOW_MS, false }, 1000), META_DISK_BUSY);
}

Test(disk_health, a_disk_under_load_is_never_stalled)
{
	struct disk_sample loaded = { slow.probe, .appended_bytes_per_s = DISK_HEALTH_LOADED_BYTES_PER_S };

	cr_assert_eq(add(&(struct disk_health){ 0 }, loaded, 1000), META_DISK_SLOW);
}

Test(disk_health, a_disk_that_is_only_saturated_keeps_its_leaderships)
{
	struct disk_sample saturated = { slow.probe, .is_saturated = true };

	cr_assert_eq(add(&(struct disk_health){ 0 }, saturated, 1000), META_DISK_BUSY);
}

Test(disk_health, a_disk_that_alone_is_saturated_gives_way_but_is_not_replaced)
{
	struct disk_sample saturated = { slow.probe, .is_saturated = true, .are_others_well = true };

	cr_assert_eq(add(&(struct disk_health){ 0 }, saturated, 1000), META_DISK_SLOW);
}

Test(disk_health, errors_mean_failing_unless_something_else_has_run_out)
{
	const struct { struct disk_sample sample; enum meta_disk state; } cases[] = {
		{ { .probe.err = E_IO }, META_DISK_FAILING }, { { .probe.err = E_PERM }, META_DISK_FAILING },
		{ { .failed_replicas = 1 }, META_DISK_FAILING }, { { .probe.err = E_LIMIT }, META_DISK_OK },
		{ { .probe = { .err = E_NOSPC, .nearly_full = true }, .failed_replicas = 1 }, META_DISK_OK },
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
		cr_assert_eq(add(&(struct disk_health){ 0 }, cases[i].sample, DISK_HEALTH_BAD_SAMPLES), cases[i].state);
}

Test(disk_health, a_volume_is_replaced_only_if_that_helps_and_no_partition_needs_it)
{
	struct meta_broker brokers[3];
	struct meta_part part = { .leader = 2, .replicas = { { 1, 2, 3 }, 3 }, .isr = { { 1, 2, 3 }, 3 },
				  .min_isr = 2 };
	struct meta_topic topic = { .parts = &part, .parts_n = 1 }, *topics = &topic;
	struct meta meta = { .topics = &topics, .topics_n = 1, .brokers = brokers, .brokers_n = 3 };

	for (int i = 0; i < 3; i++)
		brokers[i] = (struct meta_broker){ .id = i + 1, .registered = true, .workers = 1,
						   .state.present = true };
	brokers[0].disk = META_DISK_SLOW;
	cr_assert_eq(plan_disk(&meta, 1, false), PLAN_DISK_WAIT);
	brokers[0].disk = META_DISK_STALLED;
	cr_assert_eq(plan_disk(&meta, 1, false), PLAN_DISK_REPLACE);
	cr_assert_eq(plan_disk(&meta, 1, true), PLAN_DISK_REPLACED_BEFORE);
	brokers[2].disk = META_DISK_BUSY;
	cr_assert_eq(plan_disk(&meta, 1, false), PLAN_DISK_SHARED);
	brokers[2] = (struct meta_broker){ .id = 3, .state.present = true };
	cr_assert_eq(plan_disk(&meta, 1, false), PLAN_DISK_SHARED);
	brokers[2] = brokers[1];
	brokers[2].id = 3;
	part.isr.n = 2;
	cr_assert_eq(plan_disk(&meta, 1, false), PLAN_DISK_NEEDED);
	part = (struct meta_part){ .leader = 1, .replicas = { { 1 }, 1 }, .isr = { { 1 }, 1 } };
	cr_assert_eq(plan_disk(&meta, 1, false), PLAN_DISK_NEEDED);
}
