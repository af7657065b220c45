/* test_controller.c - elections and reassignments on a metadata cache; tests/csim runs the same code under faults. */
#include "controller/admin.h"
#include "controller/controller.h"
#include "controller/handover.h"
#include "controller/partition.h"
#include "controller/restore.h"
#include "meta/links.h"
#include "tests/unit/meta_bed.h"

#define IDS(...) ((struct meta_ids){ { __VA_ARGS__ }, sizeof((int32_t[]){ __VA_ARGS__ }) / sizeof(int32_t) })
#define ASSERT_IDS(have, ...) cr_assert(equal_ids(have, IDS(__VA_ARGS__)))

static bool equal_ids(struct meta_ids a, struct meta_ids b)
{
	return a.n == b.n && memcmp(a.v, b.v, a.n * sizeof a.v[0]) == 0;
}

static struct meta_part *partition(struct bed *b, int32_t index)
{
	return &meta_topic(b->m, STR("t"))->parts[index];
}

/* Proposes what the leader of partition 0 does once its successor has caught up. False: no handover is due. */
static bool complete_handover(struct bed *b)
{
	const struct meta_topic *t = meta_topic(b->m, STR("t"));

	if (!t || !t->parts[0].hands_over)
		return false;
	struct meta_part p = t->parts[0];

	handover_complete(&p, b->m);
	return partition_propose(ask(b, 0), t, 0, &p);
}

/* Returns the number of batches. */
static int run_controller(struct bed *b)
{
	struct controller_plan plan;

	for (int batches = 0;; batches++) {
		controller_plan(ask(b, 0), b->m, 1000, &plan);
		if (b->x.ops_n == 0 && !complete_handover(b))
			return batches;
		commit(b);
	}
}

static void write_partition(struct bed *b, const struct meta_part *p)
{
	cr_assert(partition_propose(ask(b, 0), meta_topic(b->m, STR("t")), 0, p));
	commit(b);
}

/* Six brokers; partition 0 of topic t is on 1, 3 and 5. */
static void open_cluster(struct bed *b, int32_t partitions)
{
	open_bed(b, 6);
	b->zxid = 1;
	run_controller(b);
	cr_assert_eq(create(b, "t", partitions, 3, NULL, NULL), KAFKA_NONE);
	struct meta_part p = *partition(b, 0);

	p.replicas = p.isr = IDS(1, 3, 5);
	p.leader = 1;
	p.min_isr = 2;
	p.synced = true;
	p.leader_epoch++;
	write_partition(b, &p);
}

static void kill_broker(struct bed *b, int id)
{
	char path[64];

	snprintf(path, sizeof path, "/brokers/ids/%d", id);
	apply(b, true, str_of(path), BYTES_NULL, 0);
}

static void join_isr(struct bed *b, int32_t id)
{
	struct meta_part p = *partition(b, 0);

	partition_add_to_isr(&p, id);
	write_partition(b, &p);
	run_controller(b);
}

/* target.n < 0 cancels. */
static int16_t reassign(struct bed *b, struct meta_ids target, bool may_change_factor)
{
	struct alter_partition_reassignments_request_reassignable_partition p = { 0, target.v, target.n };
	struct alter_partition_reassignments_request_reassignable_topic t = { STR("t"), &p, 1 };
	struct alter_partition_reassignments_request q = { 1000, may_change_factor, &t, 1 };
	struct alter_partition_reassignments_response r;

	admin_alter_reassignments(ask(b, 1), &q, NULL, &r);
	commit(b);
	run_controller(b);
	return r.responses[0].partitions[0].error_code;
}

static int16_t request_election(struct bed *b, int8_t type)
{
	int32_t index = 0;
	struct elect_leaders_request_topic_partitions t = { STR("t"), &index, 1 };
	struct elect_leaders_request q = { type, &t, 1, 1000 };
	struct elect_leaders_response r;

	admin_elect_leaders(ask(b, 2), &q, &r);
	commit(b);
	return r.replica_election_results[0].partition_result[0].error_code;
}

Test(controller, placement_spreads_replicas_over_racks_and_leaders_over_brokers)
{
	int leaders[7] = { 0 };
	struct bed b;

	open_bed(&b, 6);
	cr_assert_eq(create(&b, "t", 60, 3, NULL, NULL), KAFKA_NONE);
	for (int32_t i = 0; i < 60; i++) {
		const int32_t *v = partition(&b, i)->replicas.v;

		cr_assert_eq(1 << (v[0] - 1) / 2 | 1 << (v[1] - 1) / 2 | 1 << (v[2] - 1) / 2, 7);
		leaders[v[0]]++;
	}
	for (int id = 1; id <= 6; id++)
		cr_assert_eq(leaders[id], 10);
	close_bed(&b);
}

Test(controller, a_failover_is_one_batch)
{
	struct bed b;

	open_cluster(&b, 3000);
	kill_broker(&b, 1);
	cr_assert_eq(run_controller(&b), 1);
	for (int32_t i = 0; i < 3000; i++) {
		cr_assert(partition(&b, i)->leader > 1);
		cr_assert_not(meta_ids_has(&partition(&b, i)->isr, 1));
	}
	close_bed(&b);
}

Test(controller, only_a_request_elects_a_replica_that_fell_behind)
{
	struct bed b;

	open_cluster(&b, 1);
	struct meta_part p = *partition(&b, 0);

	partition_remove_from_isr(&p, 5);
	write_partition(&b, &p);
	kill_broker(&b, 1);
	kill_broker(&b, 3);
	run_controller(&b);
	cr_assert_eq(partition(&b, 0)->leader, -1);
	ASSERT_IDS(partition(&b, 0)->elr, 1, 3);
	cr_assert_eq(request_election(&b, 0), KAFKA_PREFERRED_LEADER_NOT_AVAILABLE);
	cr_assert_eq(request_election(&b, 1), KAFKA_NONE);
	cr_assert_eq(partition(&b, 0)->leader, 5);
	cr_assert_eq(partition(&b, 0)->elr.n, 0);
	cr_assert_eq(request_election(&b, 1), KAFKA_ELECTION_NOT_NEEDED);
	close_bed(&b);
}

Test(controller, after_a_power_loss_the_longest_log_of_min_isr_reports_leads)
{
	struct bed b;

	open_cluster(&b, 1);
	struct meta_part p = *partition(&b, 0);

	partition_set_isr(&p, &(struct meta_ids){ .n = 0 });
	for (int32_t i = 0; i < 3; i++)
		partition_mark_unclean(&p, p.replicas.v[i]);
	partition_report_log_end(&p, 1, 10);
	cr_assert_eq(partition_clean_leader(&p, b.m), -1);
	partition_report_log_end(&p, 5, 12);
	cr_assert_eq(partition_clean_leader(&p, b.m), 5);
	close_bed(&b);
}

/* The ISR was 1 and 3. Broker 1 lost power before its sync, and broker 3 its disk; 5 had just left the ISR. */
Test(controller, with_too_few_candidates_every_replica_reports)
{
	struct bed b;

	open_cluster(&b, 1);
	struct meta_part p = *partition(&b, 0);

	p.durable_copies = 0;		/* they have not been counted, so no former member is a candidate */
	partition_remove_from_isr(&p, 5);
	partition_mark_unclean(&p, 1);
	cr_assert(partition_drop_candidate(&p, 3));
	cr_assert_not(partition_awaits_report(&p, 5), "the candidate reports first");
	partition_report_log_end(&p, 1, 10);
	partition_report_log_epoch(&p, 1, 4);
	write_partition(&b, &p);
	p = *partition(&b, 0);
	cr_assert(p.has_longest_epoch && p.longest_epoch == 4);
	partition_report_log_end(&p, 3, 0);
	cr_assert_eq(partition_clean_leader(&p, b.m), -1);
	partition_report_log_end(&p, 5, 12);
	cr_assert_eq(partition_clean_leader(&p, b.m), 5);
	partition_elect(&p, 5);
	cr_assert(p.leader == 5 && !p.has_longest_epoch);
	close_bed(&b);
}

Test(controller, old_replicas_leave_when_all_new_ones_are_in_sync)
{
	struct bed b;

	open_cluster(&b, 1);
	cr_assert_eq(reassign(&b, IDS(2, 4, 5), false), KAFKA_NONE);
	join_isr(&b, 2);
	ASSERT_IDS(partition(&b, 0)->replicas, 2, 4, 5, 1, 3);
	join_isr(&b, 4);
	ASSERT_IDS(partition(&b, 0)->replicas, 2, 4, 5);
	ASSERT_IDS(partition(&b, 0)->isr, 2, 4, 5);
	cr_assert_eq(partition(&b, 0)->leader, 2);
	close_bed(&b);
}

Test(controller, a_reassignment_is_cancelled_unless_only_new_replicas_are_in_sync)
{
	struct meta_ids cancel = { .n = -1 };
	struct bed b;

	open_cluster(&b, 1);
	cr_assert_eq(reassign(&b, cancel, true), KAFKA_NO_REASSIGNMENT_IN_PROGRESS);
	cr_assert_eq(reassign(&b, IDS(1, 4, 6), true), KAFKA_NONE);
	join_isr(&b, 4);
	cr_assert_eq(reassign(&b, cancel, true), KAFKA_NONE);
	ASSERT_IDS(partition(&b, 0)->replicas, 1, 3, 5);
	ASSERT_IDS(partition(&b, 0)->isr, 1, 3, 5);

	cr_assert_eq(reassign(&b, IDS(2, 4, 6), true), KAFKA_NONE);
	join_isr(&b, 4);
	for (int id = 1; id <= 5; id += 2)
		kill_broker(&b, id);
	run_controller(&b);
	cr_assert_eq(reassign(&b, cancel, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
	cr_assert_eq(partition(&b, 0)->leader, 4);
	close_bed(&b);
}

/* Broker 1 may have records only in memory that 4 has synced. */
Test(controller, a_cancellation_keeps_as_many_candidates_as_min_insync_replicas)
{
	const struct meta_ids cancel = { .n = -1 };
	struct bed b;

	open_cluster(&b, 2);
	cr_assert_eq(reassign(&b, IDS(2, 4, 6), true), KAFKA_NONE);
	join_isr(&b, 4);
	kill_broker(&b, 3);
	kill_broker(&b, 5);
	run_controller(&b);
	ASSERT_IDS(partition(&b, 0)->isr, 1, 4);
	cr_assert_eq(reassign(&b, cancel, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
	ASSERT_IDS(partition(&b, 0)->isr, 1, 4);
	close_bed(&b);
}

Test(controller, bad_assignments_change_nothing)
{
	struct bed b;

	open_cluster(&b, 1);
	cr_assert_eq(reassign(&b, IDS(1, 1, 3), true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
	cr_assert_eq(reassign(&b, IDS(1, 3, 9), true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
	cr_assert_eq(reassign(&b, (struct meta_ids){ .n = 0 }, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
	cr_assert_eq(reassign(&b, IDS(3), false), KAFKA_INVALID_REPLICATION_FACTOR);
	ASSERT_IDS(partition(&b, 0)->replicas, 1, 3, 5);
	close_bed(&b);
}

/* Broker 3 may have records only in memory that 1 and 5 have synced. */
Test(controller, a_move_to_fewer_replicas_than_min_isr_waits_for_the_leader_to_lower_it)
{
	struct bed b;

	open_cluster(&b, 1);
	cr_assert_eq(reassign(&b, IDS(3), true), KAFKA_NONE);
	ASSERT_IDS(partition(&b, 0)->replicas, 3, 1, 5);
	struct meta_part p = *partition(&b, 0);

	p.min_isr = partition_wanted_min_isr(&p, 2);
	cr_assert_eq(p.min_isr, 1);
	write_partition(&b, &p);
	run_controller(&b);
	ASSERT_IDS(partition(&b, 0)->replicas, 3);
	cr_assert_eq(partition(&b, 0)->leader, 3);
	close_bed(&b);
}

static void report_full_disk(struct bed *b, int id)
{
	const uint8_t value[] = { 0x91, META_FORMAT };
	char path[64];

	snprintf(path, sizeof path, "/brokers/%d/full", id);
	apply(b, false, str_of(path), (struct bytes){ value, sizeof value }, 0);
}

/* Partition 0 of t after the controller and then its leader have had time to react. */
static struct meta_part react_to_full_disks(struct bed *b)
{
	struct controller_plan plan;

	cr_assert_eq(run_controller(b), 0, "it waits for disks that fill at the same time");
	controller_plan(ask(b, 0), b->m, 1000 + CONTROLLER_FULL_DELAY_MS, &plan);
	commit(b);
	struct meta_part p = *partition(b, 0);

	if (p.hands_over)
		handover_complete(&p, b->m);
	partition_remove_full_followers(&p, b->m);
	return p;
}

Test(controller, a_broker_with_a_full_disk_gives_way_only_to_enough_members_with_room)
{
	for (int second = 0; second < 2; second++) {
		struct bed b;

		open_cluster(&b, 1);
		report_full_disk(&b, 1);
		if (second)
			report_full_disk(&b, 3);
		struct meta_part p = react_to_full_disks(&b);

		cr_assert_eq(p.leader, second ? 1 : 3);
		cr_assert(equal_ids(p.isr, second ? IDS(1, 3, 5) : IDS(3, 5)));
		close_bed(&b);
	}
}

static void report_disk(struct bed *b, int id, enum meta_disk state)
{
	const uint8_t value[] = { 0x92, META_FORMAT, (uint8_t)state };
	char path[64];

	snprintf(path, sizeof path, "/brokers/%d/disk", id);
	apply(b, state == META_DISK_OK, str_of(path), (struct bytes){ value, sizeof value }, 0);
	run_controller(b);
}

Test(controller, a_slow_disk_gives_its_leadership_only_to_one_that_is_well)
{
	struct bed b;

	open_cluster(&b, 1);
	report_disk(&b, 1, META_DISK_BUSY);
	report_disk(&b, 3, META_DISK_BUSY);
	report_disk(&b, 5, META_DISK_SLOW);
	report_disk(&b, 1, META_DISK_STALLED);
	cr_assert_eq(partition(&b, 0)->leader, 1);
	meta_broker(b.m, 1)->details.rebalance_delay_ms = 0;
	report_disk(&b, 5, META_DISK_OK);
	cr_assert_eq(partition(&b, 0)->leader, 5);
	ASSERT_IDS(partition(&b, 0)->isr, 1, 3, 5);
	report_disk(&b, 1, META_DISK_OK);
	cr_assert_eq(partition(&b, 0)->leader, 1);
	close_bed(&b);
}

Test(controller, a_broker_gets_its_leaderships_back_when_its_copies_have_ended)
{
	const uint8_t copying[] = { 0x94, META_FORMAT, META_DISK_OK, 0xc2, 0xc3 };
	struct bed b;

	open_cluster(&b, 1);
	meta_broker(b.m, 1)->details.rebalance_delay_ms = 0;
	report_disk(&b, 1, META_DISK_SLOW);
	apply(&b, false, STR("/brokers/1/disk"), (struct bytes){ copying, sizeof copying }, 0);
	run_controller(&b);
	cr_assert_neq(partition(&b, 0)->leader, 1);
	report_disk(&b, 1, META_DISK_OK);
	cr_assert_eq(partition(&b, 0)->leader, 1);
	close_bed(&b);
}

Test(controller, a_large_failover_moves_leaders_first)
{
	struct controller_plan plan;
	uint32_t led = 0;
	struct bed b;

	open_cluster(&b, 6000);
	run_controller(&b);
	for (int32_t i = 0; i < 6000; i++)
		led += partition(&b, i)->leader == 1;
	kill_broker(&b, 1);
	controller_plan(ask(&b, 0), b.m, 1000, &plan);
	cr_assert(led > 0 && plan.changed == led && plan.elected == led);
	commit(&b);
	cr_assert_eq(run_controller(&b), 1);
	for (int32_t i = 0; i < 6000; i++)
		cr_assert(partition(&b, i)->leader > 1 && !meta_ids_has(&partition(&b, i)->isr, 1));
	cr_assert_eq(b.m->unsettled_n, 0);
	close_bed(&b);
}

/* Otherwise a Fetch of the removed replica could bring its empty successor into the ISR. */
Test(controller, the_leader_epoch_rises_when_a_replica_is_removed)
{
	struct bed b;

	open_cluster(&b, 1);
	int32_t epoch = partition(&b, 0)->leader_epoch;

	cr_assert_eq(reassign(&b, IDS(1, 3, 4), true), KAFKA_NONE);
	cr_assert_eq(partition(&b, 0)->leader_epoch, epoch);
	join_isr(&b, 4);
	ASSERT_IDS(partition(&b, 0)->replicas, 1, 3, 4);
	cr_assert_eq(partition(&b, 0)->leader, 1);
	cr_assert_eq(partition(&b, 0)->leader_epoch, epoch + 1);
	close_bed(&b);
}

/* ---- after a restore of the quorum ---- */

static void report_restored(struct bed *b, int32_t id, struct partition_log log)
{
	struct meta_part p = *partition(b, 0);

	partition_report_restored_log(&p, id, &log);
	write_partition(b, &p);
	run_controller(b);
}

static void claim_nothing(struct bed *b, int32_t id)
{
	ask(b, 0)->node = id;
	restore_finish_declaring(&b->x, 70, NULL, 0);
	commit(b);
	run_controller(b);
}

Test(controller, after_a_restore_the_committed_log_leads_once_all_brokers_have_claimed)
{
	struct bed b;

	open_cluster(&b, 1);
	restore_begin(ask(&b, 0), -1);
	commit(&b);
	run_controller(&b);
	cr_assert(partition_is_reset(partition(&b, 0)));
	report_restored(&b, 1, (struct partition_log){ 12, 5, 3, true });
	report_restored(&b, 3, (struct partition_log){ 10, 9, 2, true });
	ASSERT_IDS(partition(&b, 0)->reported, 3);
	/* Its later epoch begins below offset 9, with records that were never committed. */
	report_restored(&b, 1, (struct partition_log){ 12, 5, 3, false });
	report_restored(&b, 5, (struct partition_log){ 11, 8, 2, true });
	for (int32_t id = 1; id <= 6; id++) {
		cr_assert_eq(partition(&b, 0)->leader, -1);
		claim_nothing(&b, id);
	}
	cr_assert_eq(partition(&b, 0)->leader, 5);
	cr_assert_eq(partition(&b, 0)->leader_epoch, 1070);
	ASSERT_IDS(partition(&b, 0)->isr, 5);
	close_bed(&b);
}

Test(controller, partitions_that_were_planned_before_a_restore_cannot_be_added_after_the_reset)
{
	struct create_partitions_request_create_partitions_topic topic = { STR("t"), 2, .assignments_n = -1 };
	struct create_partitions_response response;
	struct bed b;

	open_cluster(&b, 1);
	control_create_partitions(ask(&b, 3), &(struct create_partitions_request){ .topics = &topic, .topics_n = 1 },
				  &response);
	cr_assert(b.x.ops_n > 0 && str_is(b.x.ops[0].path, "/topics"));
	int32_t required_version = b.x.ops[0].version;

	cr_assert(required_version >= 0 && required_version == b.m->topics_version);
	restore_begin(ask(&b, 0), -1);
	commit(&b);
	run_controller(&b);
	cr_assert_gt(b.m->topics_version, required_version);
	close_bed(&b);
}

Test(controller, a_partition_that_is_added_after_a_restore_starts_above_the_epochs_that_clients_have_seen)
{
	struct create_partitions_request_create_partitions_topic topic = { STR("t"), 2, .assignments_n = -1 };
	struct create_partitions_response response;
	struct bed b;

	open_cluster(&b, 1);
	restore_begin(ask(&b, 0), -1);
	commit(&b);
	run_controller(&b);
	for (int32_t id = 1; id <= 6; id++)
		claim_nothing(&b, id);
	control_create_partitions(ask(&b, 3), &(struct create_partitions_request){ .topics = &topic, .topics_n = 1 },
				  &response);
	commit(&b);
	cr_assert_eq(partition(&b, 1)->leader_epoch, 1070);
	close_bed(&b);
}

static void add_era(struct meta_eras *eras, int64_t id, int64_t zxid, bool forced)
{
	struct buf value;

	buf_init(&value, 1U << 16);
	meta_put_next_era(&value, eras, id, 0, forced);
	cr_assert_eq(meta_eras_read(eras, &(struct meta_change){ .value = { value.p, (int32_t)value.len },
								 .mzxid = zxid }), OK);
	buf_release(&value);
}

Test(controller, eras_tell_a_position_that_a_restore_has_lost)
{
	struct meta_eras eras = { .present = false };

	cr_assert(meta_eras_contain(&eras, 50, 0, 50) && !meta_eras_contain(&eras, 50, 0, 51));
	add_era(&eras, 7, 100, false);
	add_era(&eras, 8, 200, false);
	cr_assert(meta_eras_contain(&eras, 900, 0, 99) && !meta_eras_contain(&eras, 900, 0, 100));
	cr_assert(meta_eras_contain(&eras, 900, 7, 199) && !meta_eras_contain(&eras, 900, 7, 200));
	cr_assert(meta_eras_contain(&eras, 900, 8, 900) && !meta_eras_contain(&eras, 900, 8, 901));
	cr_assert(!meta_eras_contain(&eras, 900, 9, 50) && !meta_eras_contain(&eras, 900, 9, 300));
	add_era(&eras, 10, 1000, true);
	cr_assert(!meta_eras_contain(&eras, 2000, 8, 201) && !meta_eras_contain(&eras, 2000, 0, 99));
	for (int64_t i = 1; i <= META_ERAS_MAX; i++)
		add_era(&eras, 10 + i, 1000 + i, false);
	cr_assert(eras.n == META_ERAS_MAX && meta_eras_contain(&eras, 2000, 10, 1000));
	mem_free(eras.v);
}

/* ---- broken links ---- */

static void report_unreachable(struct bed *b, int id, struct meta_ids ids)
{
	struct buf value;
	char path[64];

	snprintf(path, sizeof path, "/brokers/%d/unreachable", id);
	buf_init(&value, 100);
	meta_put_unreachable(&value, &ids);
	apply(b, false, str_of(path), (struct bytes){ value.p, (int32_t)value.len }, 0);
	buf_release(&value);
}

Test(controller, a_leader_that_its_followers_cannot_reach_gives_way_even_after_it_has_removed_them)
{
	struct bed b;

	open_cluster(&b, 1);
	struct meta_part p = *partition(&b, 0);

	partition_set_isr(&p, &IDS(1));
	write_partition(&b, &p);
	report_unreachable(&b, 3, IDS(1));
	report_unreachable(&b, 5, IDS(1));
	run_controller(&b);
	cr_assert_eq(partition(&b, 0)->leader, 3);
	ASSERT_IDS(partition(&b, 0)->elr, 5, 1);
	join_isr(&b, 1);
	cr_assert_eq(request_election(&b, 0), KAFKA_PREFERRED_LEADER_NOT_AVAILABLE);
	close_bed(&b);
}

Test(controller, a_follower_that_reaches_nobody_and_a_fault_of_all_links_move_no_leader)
{
	struct bed b;

	open_cluster(&b, 1);
	report_unreachable(&b, 3, IDS(1, 2, 5));
	cr_assert(meta_broker(b.m, 3)->cut_off && !meta_broker(b.m, 1)->cut_off);
	cr_assert_eq(run_controller(&b), 0);
	for (int id = 1; id <= 6; id++)
		report_unreachable(&b, id, IDS(1, 2, 3, 4, 5, 6));
	for (int id = 1; id <= 6; id++)
		cr_assert(!meta_broker(b.m, id)->cut_off);
	cr_assert_eq(run_controller(&b), 0);
	close_bed(&b);
}
