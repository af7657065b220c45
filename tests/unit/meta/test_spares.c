/* test_spares.c - when a spare takes over from a lost broker, and an observer from a lost voter. */
#include "base/strings.h"
#include "controller/admin.h"
#include "controller/controller.h"
#include "controller/findings.h"
#include "controller/partition.h"
#include "controller/spare.h"
#include "controller/spare_findings.h"
#include "meta/level.h"
#include "tests/unit/meta_bed.h"

#define IDS(...) ((struct meta_ids){ { __VA_ARGS__ }, sizeof((int32_t[]){ __VA_ARGS__ }) / sizeof(int32_t) })
#define BROKERS 8
#define DELAY_MS 10000
#define LONG_MS (DELAY_MS + 4 * SPARE_TICK_MS)
#define LED_BYTES 1000			/* that each broker leads for each other one */

static struct bed bed;
static struct {
	uint64_t now_ms;
	struct spare_watch watch;
	struct spare_quorum quorum;
	int32_t old_voter, new_voter;	/* of the last move; 0: there was none */
	int64_t delay_ms, free_bytes[BROKERS];
	bool is_silent[BROKERS];	/* it does not report its capacity again */
	const char *zones[BROKERS];
} w;

static struct str path_of(const char *pattern, int32_t id)
{
	static char path[64];
	const char *mark = strchr(pattern, '#');

	snprintf(path, sizeof path, "%.*s%d%s", (int)(mark - pattern), pattern, id, mark + 1);
	return str_of(path);
}

static void put_node(struct str path, struct buf *value)
{
	apply(&bed, false, path, bytes_of_buf(value), 0);
	buf_release(value);
}

static void start_broker(int32_t id, const char *zone, enum meta_spare_setting setting)
{
	struct buf value;

	w.zones[id] = zone;
	bed.zxid++;
	broker(&bed, id, zone);
	buf_init(&value, 4096);
	meta_put_incarnation(&value, &(struct meta_incarnation){ .level = META_LEVEL_DOUBT, .spare = setting,
								 .rebalance_delay_ms = -1 });
	put_node(path_of("/brokers/#/incarnation", id), &value);
}

static void stop_broker(int32_t id)
{
	static const char *const nodes[] = { "/brokers/ids/#", "/brokers/#/incarnation", "/brokers/#/workers/0",
					     "/brokers/#/capacity" };

	for (size_t i = 0; i < sizeof nodes / sizeof *nodes; i++)
		apply(&bed, true, path_of(nodes[i], id), BYTES_NULL, 0);
}

static void report_capacities(void)
{
	struct spare_share shares[BROKERS];
	struct buf value;

	for (int32_t id = 0; id < BROKERS; id++)
		shares[id] = (struct spare_share){ id, LED_BYTES };
	for (uint32_t i = 0; i < bed.m->brokers_n; i++) {
		int32_t id = bed.m->brokers[i].id;

		if (!bed.m->brokers[i].registered || w.is_silent[id])
			continue;
		buf_init(&value, 4096);
		meta_put_capacity(&value, &(struct spare_capacity){ id, bed.zxid, w.delay_ms, w.free_bytes[id], shares,
								    BROKERS });
		put_node(path_of("/brokers/#/capacity", id), &value);
	}
}

/* As the quorum's leader does. */
static void settle(void)
{
	struct controller_plan plan;
	struct spare_plan spares;

	for (int batches = 0;; batches++) {
		cr_assert_lt(batches, 20);
		controller_plan(ask(&bed, 0), bed.m, w.now_ms, &plan);
		if (bed.x.ops_n == 0) {
			report_capacities();
			spare_plan(&bed.x, bed.m, &w.quorum, &w.watch, w.now_ms, &spares);
			w.old_voter = spares.moves_vote ? spares.old_voter : w.old_voter;
			w.new_voter = spares.moves_vote ? spares.new_voter : w.new_voter;
		}
		if (bed.x.ops_n == 0)
			return;
		commit(&bed);
	}
}

static void pass(uint64_t ms)
{
	for (uint64_t end_ms = w.now_ms + ms; w.now_ms < end_ms; w.now_ms += SPARE_TICK_MS)
		settle();
}

static struct meta_part *part(const char *topic)
{
	return &meta_topic(bed.m, str_of(topic))->parts[0];
}

static void add_topic(const char *topic, struct meta_ids replicas)
{
	cr_assert_eq(create(&bed, topic, 1, 1, NULL, NULL), KAFKA_NONE);
	struct meta_part p = *part(topic);

	p.replicas = p.isr = replicas;
	p.leader = replicas.v[0];
	cr_assert(partition_propose(ask(&bed, 0), meta_topic(bed.m, str_of(topic)), 0, &p));
	commit(&bed);
}

static void catch_up(const char *topic, int32_t id)
{
	struct meta_part p = *part(topic);

	partition_add_to_isr(&p, id);
	cr_assert(partition_propose(ask(&bed, 0), meta_topic(bed.m, str_of(topic)), 0, &p));
	commit(&bed);
	pass(2 * SPARE_TICK_MS);
}

/* Such as "1 2 +4 -3", where a reassignment is adding 4 and removing 3. */
static const char *replicas_of(const char *topic)
{
	static char room[100];
	struct text t = text_open(room, sizeof room);
	const struct meta_part *p = part(topic);

	for (int32_t i = 0; i < p->replicas.n; i++)
		text_printf(&t, "%s%s%s%d", i > 0 ? " " : "", p->adding >> i & 1 ? "+" : "",
			    p->removing >> i & 1 ? "-" : "", p->replicas.v[i]);
	return room;
}

/* The first message with this code; "" if there is none. */
static const char *problem(const char *code)
{
	static char message[600];
	struct problem_list list = { 0 };

	findings_from_metadata(bed.m, &list);
	spare_find_quorum_problems(bed.m, &w.quorum, &list);
	message[0] = 0;
	for (int32_t i = list.n; i-- > 0;)
		if (str_is(list.v[i].code, code))
			snprintf(message, sizeof message, "%s", list.v[i].message.p);
	problem_list_release(&list);
	return message;
}

#define expect_replicas(topic, expected) \
	cr_assert_str_eq(replicas_of(topic), expected, "%s has %s", topic, replicas_of(topic))
#define expect_role(id, expected) \
	cr_assert_eq(meta_broker_role(bed.m, id), expected, "it is %s", broker_role_name(meta_broker_role(bed.m, id)))
#define expect_problem(code, expected) cr_assert_str_eq(problem(code), expected, "it is \"%s\"", problem(code))

static struct spare_member *node(int32_t id)
{
	return &w.quorum.members[id - 1];
}

static void set_reachable(int32_t id, bool is_reachable)
{
	node(id)->is_reachable = node(id)->is_healthy = is_reachable;
}

/* Brokers and voters 1 to 3 in the zones a to c, the spare and observer 4, and the topic t on the three. */
static void open_cluster(const char *spare_zone)
{
	open_bed(&bed, 0);
	bed.m->level.stored = META_LEVEL_DOUBT;
	w.now_ms = 1000;
	w.delay_ms = DELAY_MS;
	for (int32_t id = 0; id < BROKERS; id++)
		w.free_bytes[id] = 100 * LED_BYTES;
	for (int32_t id = 1; id <= 4; id++)
		w.quorum.members[w.quorum.members_n++] = (struct spare_member){ id, id < 4, id == 4, true, true };
	start_broker(1, "a", META_SPARE_UNSET);
	start_broker(2, "b", META_SPARE_UNSET);
	start_broker(3, "c", META_SPARE_UNSET);
	start_broker(4, spare_zone, META_SPARE_TRUE);
	add_topic("t", IDS(1, 2, 3));
	pass(2 * SPARE_TICK_MS);
}

static void lose_broker(int32_t id)
{
	stop_broker(id);
	pass(LONG_MS);
}

static void bring_back(int32_t id, enum meta_spare_setting setting)
{
	start_broker(id, w.zones[id], setting);
	pass(2 * SPARE_TICK_MS);
}

static void close_cluster(void)
{
	close_bed(&bed);
}

TestSuite(spares, .fini = close_cluster);

Test(spares, a_lost_broker_is_replaced_after_the_delay_and_returns_as_the_spare)
{
	open_cluster("d");
	stop_broker(3);
	pass(DELAY_MS);
	expect_replicas("t", "1 2 3");
	pass(4 * SPARE_TICK_MS);
	expect_replicas("t", "1 2 +4 -3");
	expect_problem("spare_taking_over", "a spare is replacing broker 3: broker 4 has 0 of its 1 partitions");
	expect_problem("broker_down", "broker 3 is down");
	catch_up("t", 4);
	expect_replicas("t", "1 2 4");
	expect_problem("spare_not_ready", "spare broker 3 is not ready: it is down");
	expect_problem("broker_down_empty", "");
	cr_assert_eq(bed.m->spares->record.events_n, 2, "%u events", bed.m->spares->record.events_n);
	bring_back(3, META_SPARE_UNSET);
	expect_role(3, BROKER_SPARE);
	expect_problem("spare_not_ready", "");

	/* The first spare's file is as it was. */
	stop_broker(4);
	bring_back(4, META_SPARE_TRUE);
	expect_role(4, BROKER_ACTIVE);
	lose_broker(2);
	expect_replicas("t", "1 +3 4 -2");
}

Test(spares, a_cluster_without_a_spare_stores_and_times_nothing)
{
	struct spare_plan plan;

	open_bed(&bed, 3);
	spare_plan(ask(&bed, 0), bed.m, &w.quorum, &w.watch, 1000, &plan);
	cr_assert_eq(bed.x.ops_n, 0);
	cr_assert_eq(plan.again_ms, 0);
}

static int16_t reassign(const char *topic, const struct meta_ids *target)
{
	struct alter_partition_reassignments_request_reassignable_partition partition = {
		0, target ? (int32_t *)(uintptr_t)target->v : NULL, target ? target->n : -1
	};
	struct alter_partition_reassignments_request_reassignable_topic asked = { str_of(topic), &partition, 1 };
	struct alter_partition_reassignments_response response;

	admin_alter_reassignments(ask(&bed, 1), &(struct alter_partition_reassignments_request){ 0, true, &asked, 1 },
				  NULL, &response);
	commit(&bed);
	return response.responses[0].partitions[0].error_code;
}

Test(spares, a_spare_gets_no_replica_even_before_the_controller_has_seen_it)
{
	open_cluster("d");
	start_broker(5, "e", META_SPARE_TRUE);
	cr_assert_eq(create(&bed, "many", 30, 3, NULL, NULL), KAFKA_NONE);
	cr_assert_eq(spare_count_replicas(bed.m, 4).partitions + spare_count_replicas(bed.m, 5).partitions, 0);
	cr_assert_eq(create(&bed, "wide", 1, 4, NULL, NULL), KAFKA_INVALID_REPLICATION_FACTOR);
	cr_assert_eq(reassign("t", &IDS(1, 2, 4)), KAFKA_INVALID_REPLICA_ASSIGNMENT);
	expect_replicas("t", "1 2 3");
}

Test(spares, the_setting_ends_the_role)
{
	open_cluster("d");
	stop_broker(4);
	pass(LONG_MS);
	expect_role(4, BROKER_SPARE);
	bring_back(4, META_SPARE_UNSET);
	expect_role(4, BROKER_ACTIVE);
	stop_broker(4);
	bring_back(4, META_SPARE_TRUE);
	lose_broker(3);
	catch_up("t", 4);
	bring_back(3, META_SPARE_FALSE);
	expect_role(3, BROKER_ACTIVE);
}

Test(spares, a_spare_with_replicas_keeps_them_and_is_not_used)
{
	open_cluster("d");
	stop_broker(4);
	stop_broker(2);
	bring_back(2, META_SPARE_TRUE);
	expect_problem("spare_not_ready", "spare broker 2 is not ready: it has replicas; see `moldau brokers drain`");
	lose_broker(3);
	expect_replicas("t", "1 2 3");
}

Test(spares, an_offline_partition_stays_with_its_broker)
{
	open_cluster("d");
	add_topic("sole", IDS(3));
	add_topic("alone", IDS(3, 1));
	struct meta_part p = *part("alone");

	partition_remove_from_isr(&p, 1);
	cr_assert(partition_propose(ask(&bed, 0), meta_topic(bed.m, STR("alone")), 0, &p));
	commit(&bed);
	lose_broker(3);
	catch_up("t", 4);
	pass(LONG_MS);
	expect_replicas("sole", "3");
	expect_replicas("alone", "3 1");
	expect_problem("spare_taking_over", "a spare is replacing broker 3: broker 4 has 1 of its 3 partitions; "
					    "2 are offline, and cannot move");
	bring_back(3, META_SPARE_UNSET);
	expect_replicas("sole", "+4 -3");
	expect_replicas("alone", "+4 1 -3");
	expect_role(3, BROKER_REPLACED);
}

Test(spares, a_partition_that_was_offline_moves_only_if_it_fits)
{
	open_cluster("d");
	add_topic("sole", IDS(3));
	lose_broker(3);
	catch_up("t", 4);
	w.free_bytes[4] = LED_BYTES;
	bring_back(3, META_SPARE_UNSET);
	pass(LONG_MS);
	expect_replicas("sole", "3");
	expect_problem("spare_taking_over", "a spare is replacing broker 3: broker 4 has 1 of its 2 partitions; "
					    "no further partition moves until broker 4 reports enough free space");
	w.free_bytes[4] = 100 * LED_BYTES;
	pass(2 * SPARE_TICK_MS);
	expect_replicas("sole", "+4 -3");
}

Test(spares, a_returned_broker_that_a_second_loss_holds_in_a_partition_replaces_that_broker)
{
	open_cluster("d");
	add_topic("pair", IDS(2, 3));
	struct meta_part p = *part("pair");

	p.min_isr = 2;
	cr_assert(partition_propose(ask(&bed, 0), meta_topic(bed.m, STR("pair")), 0, &p));
	commit(&bed);
	stop_broker(3);
	lose_broker(2);
	catch_up("t", 4);
	bring_back(2, META_SPARE_UNSET);
	expect_replicas("pair", "+4 3 -2");
	expect_role(3, BROKER_ACTIVE);
	catch_up("pair", 4);
	pass(2 * SPARE_TICK_MS);
	expect_replicas("pair", "4 2");
	expect_replicas("t", "1 4 +2 -3");
}

Test(spares, a_takeover_is_finished_although_the_broker_returns)
{
	open_cluster("d");
	lose_broker(3);
	bring_back(3, META_SPARE_UNSET);
	catch_up("t", 3);
	cr_assert_eq(reassign("t", NULL), KAFKA_INVALID_REPLICA_ASSIGNMENT);
	cr_assert_eq(reassign("t", &IDS(1, 2, 3)), KAFKA_INVALID_REPLICA_ASSIGNMENT);
	pass(LONG_MS);
	expect_replicas("t", "1 2 +4 -3");
	catch_up("t", 4);
	expect_replicas("t", "1 2 4");
	expect_role(3, BROKER_SPARE);
}

Test(spares, a_returned_broker_takes_its_replicas_back_from_a_spare_that_is_lost)
{
	open_cluster("d");
	lose_broker(3);
	bring_back(3, META_SPARE_UNSET);
	catch_up("t", 3);
	lose_broker(4);
	pass(2 * SPARE_TICK_MS);
	expect_replicas("t", "1 2 3");
	expect_role(3, BROKER_ACTIVE);
	expect_role(4, BROKER_SPARE);
}

Test(spares, a_second_spare_continues_for_one_that_is_lost)
{
	open_cluster("d");
	start_broker(5, "d", META_SPARE_TRUE);
	lose_broker(3);
	lose_broker(4);
	catch_up("t", 5);
	expect_replicas("t", "1 2 5");
	expect_role(3, BROKER_SPARE);
	expect_role(4, BROKER_SPARE);
}

Test(spares, a_spare_does_not_crowd_its_zone)
{
	open_cluster("a");
	expect_problem("no_spare_fits", "no spare can replace broker 2: spare 4 would put a majority of a partition's "
					"replicas into one zone");
	expect_problem("no_spare_for_vote", "no spare can take the vote of quorum node 2");
	set_reachable(3, false);
	lose_broker(3);
	expect_replicas("t", "1 2 3");
	cr_assert_eq(w.new_voter, 0);
	set_reachable(3, true);
	bring_back(3, META_SPARE_UNSET);
	set_reachable(1, false);
	lose_broker(1);
	expect_replicas("t", "+4 2 3 -1");
	cr_assert_eq(w.new_voter, 4);
}

Test(spares, a_spare_in_the_lost_zone_is_preferred)
{
	open_cluster("d");
	start_broker(5, "c", META_SPARE_TRUE);
	w.quorum.members[w.quorum.members_n++] = (struct spare_member){ 5, false, true, true, true };
	set_reachable(3, false);
	lose_broker(3);
	expect_replicas("t", "1 2 +5 -3");
	cr_assert_eq(w.new_voter, 5, "it is %d", w.new_voter);
}

Test(spares, a_spare_needs_room_and_current_sizes)
{
	open_cluster("d");
	w.is_silent[2] = true;
	lose_broker(3);
	expect_problem("no_spare_fits", "no spare can replace broker 3: spare 4 waits for the other brokers to report "
					"the sizes of their partitions");
	w.is_silent[2] = false;
	w.free_bytes[4] = 3 * LED_BYTES * 11 / 10 - 1;
	pass(LONG_MS);
	expect_problem("no_spare_fits", "no spare can replace broker 1: spare 4 has too little free space");
	expect_replicas("t", "1 2 3");
	w.free_bytes[4]++;
	pass(2 * SPARE_TICK_MS);
	expect_replicas("t", "1 2 +4 -3");
}

Test(spares, restarts_do_not_add_up)
{
	open_cluster("d");
	for (int i = 0; i < 3; i++) {
		stop_broker(3);
		set_reachable(3, false);
		pass(DELAY_MS - SPARE_TICK_MS);
		set_reachable(3, true);
		bring_back(3, META_SPARE_UNSET);
	}
	expect_role(4, BROKER_SPARE);
	cr_assert_eq(w.new_voter, 0);
}

Test(spares, a_return_between_two_plans_ends_the_absence)
{
	open_cluster("d");
	stop_broker(3);
	pass(DELAY_MS);
	start_broker(3, "c", META_SPARE_UNSET);
	stop_broker(3);
	pass(DELAY_MS);
	expect_role(3, BROKER_ACTIVE);
	pass(4 * SPARE_TICK_MS);
	expect_role(3, BROKER_REPLACED);
}

Test(spares, the_time_in_which_all_brokers_are_down_does_not_count)
{
	open_cluster("d");
	for (int32_t id = 1; id <= 3; id++)
		stop_broker(id);
	pass(10 * DELAY_MS);
	bring_back(1, META_SPARE_UNSET);
	bring_back(2, META_SPARE_UNSET);
	cr_assert_eq(part("t")->leader, 1);
	pass(DELAY_MS / 2);
	expect_role(4, BROKER_SPARE);
	pass(LONG_MS);
	expect_role(3, BROKER_REPLACED);
}

Test(spares, a_clock_that_jumps_does_not_count)
{
	open_cluster("d");
	stop_broker(3);
	set_reachable(3, false);
	pass(2 * SPARE_TICK_MS);
	w.now_ms += 1000 * DELAY_MS;
	pass(DELAY_MS / 2);
	expect_role(4, BROKER_SPARE);
	cr_assert_eq(w.new_voter, 0);
}

Test(spares, nothing_is_taken_over_during_an_upgrade_or_with_the_delay_off)
{
	open_cluster("d");
	bed.m->level.stored = META_LEVEL_SAFE_DEFAULTS;
	set_reachable(3, false);
	lose_broker(3);
	expect_problem("spare_not_ready",
		       "spare broker 4 is not ready: the upgrade is not finalized; see `moldau upgrade status`");
	bed.m->level.stored = META_LEVEL_DOUBT;
	meta_broker(bed.m, 1)->details.level++;
	pass(LONG_MS);
	expect_problem("spare_not_ready", "spare broker 4 is not ready: an upgrade is under way");
	meta_broker(bed.m, 1)->details.level--;
	w.delay_ms = -1;
	pass(LONG_MS);
	expect_role(4, BROKER_SPARE);
	cr_assert_eq(w.new_voter, 0);
}

Test(spares, a_vote_moves_only_with_a_healthy_majority_and_a_healthy_observer)
{
	open_cluster("d");
	set_reachable(3, false);
	node(2)->is_healthy = false;
	pass(LONG_MS);
	node(2)->is_healthy = true;
	node(4)->is_healthy = false;
	pass(LONG_MS);
	node(4)->is_healthy = w.quorum.is_changing = true;
	pass(LONG_MS);
	cr_assert_eq(w.new_voter, 0);
	w.quorum.is_changing = false;
	pass(2 * SPARE_TICK_MS);
	cr_assert(w.old_voter == 3 && w.new_voter == 4, "from %d to %d", w.old_voter, w.new_voter);
	expect_role(4, BROKER_SPARE);

	*node(3) = (struct spare_member){ .id = 3, .is_observer = true };
	*node(4) = (struct spare_member){ 4, true, false, true, true };
	pass(LONG_MS);
	const struct spare_record *record = &bed.m->spares->record;

	cr_assert_eq(record->events_n, 1, "%u events", record->events_n);
	cr_assert(record->events[0].kind == SPARE_VOTE_MOVED && record->events[0].from == 3);
}

/* Whatever a damaged node holds, it is read or refused, and what was read is written as an equal value. */
Test(spares, damaged_nodes_are_refused_or_read)
{
	struct buf whole, written;

	open_cluster("d");
	lose_broker(3);
	buf_init(&whole, 4096);
	meta_put_spare_record(&whole, &bed.m->spares->record);
	for (int round = 0; round < 5000; round++) {
		uint8_t value[256];
		struct meta_change change = { .path = round % 2 ? STR(META_SPARES_PATH) : STR("/brokers/1/capacity"),
					      .value = { value, (int32_t)whole.len - (round % 5 == 0) } };

		memcpy(value, whole.p, whole.len);
		value[rng_below(&bed.rng, whole.len)] = rng_below(&bed.rng, 256);
		int err = meta_apply(bed.m, &change);

		cr_assert(err == OK || err == E_BAD || err == E_VERSION, "round %d: %d", round, err);
		(void)problem("spare_not_ready");
		buf_init(&written, 4096);
		meta_put_spare_record(&written, &bed.m->spares->record);
		put_node(STR(META_SPARES_PATH), &written);
	}
	buf_release(&whole);
}
