/* test_worker_followers.c - a leader's worker and its follower: durable offsets, fairness, and empty logs. */
#include "tests/unit/worker_ask.h"

#include "part/role.h"
#include "wire/kafka_error.h"

#define TOPIC 2
#define PARTITIONS 4

static struct we e;
static struct net_conn *follower;
static struct fetch_response response;
static int32_t session_epoch;
static int32_t last_fetched_epoch = -1;	/* of partition 0; -1: the follower's log is empty */
static int64_t broker_epoch = 1;
static enum { IN_ISR, IN_ELR, IN_LAST_KNOWN_ELR, NO_CANDIDATE } standing;

__typeof__(image_part) fake_image_part __asm__("__real_image_part");
__typeof__(image_part) image_part_with_standing __asm__("__wrap_image_part");

/* The worker calls this instead of image_part(), whose fake has every follower in the ISR. */
bool image_part_with_standing(const struct image *im, const struct image_topic *t, int32_t partition,
			      struct image_part *ret)
{
	if (!fake_image_part(im, t, partition, ret))
		return false;
	if (standing != IN_ISR)
		ret->isr_n = 1;
	ret->elr = ret->last_known_elr = &fi_self[1];
	ret->elr_n = standing == IN_ELR;
	ret->last_known_elr_n = standing == IN_LAST_KNOWN_ELR;
	return true;
}

static void start_leader(void)
{
	struct part_assignment lead = { .role = { .kind = PART_LEADER, .leader_epoch = 3, .durability = PART_QUORUM },
					.min_isr = 2, .followers_n = 1, .followers = { 2 }, .in_sync = 1 };

	if (standing != IN_ISR)
		lead.in_sync = 0;
	we_up(&e);
	begin();
	we_topic(&e, "followed", PARTITIONS, PART_QUORUM);
	e.im.t[TOPIC].followed = true;
	for (int i = 0; i < PARTITIONS; i++)
		cr_assert_eq(part_assign_role(e.env.table, e.im.t[TOPIC].slot[i], &lead, 1), OK);
	follower = env_client(&e);
}

static struct part_view view_of(int partition)
{
	struct part_view v;

	cr_assert_eq(part_view(e.env.table, e.im.t[TOPIC].slot[partition], &e.im.t[TOPIC].id, partition, &v), OK);
	return v;
}

static void produce(int partition, int16_t acks, int records)
{
	struct net_conn *c = env_client(&e);
	produced result;

	send_produce(&e, c, 9, TOPIC, partition, acks, batch_of(records, -1, 0));
	env_turn(&e);
	cr_assert_eq(got_produce(c, 9, &result), acks == 1);
}

/* Of all partitions from offset 0, but for partition 0. */
static void fetch(int64_t offset, int64_t durable, int32_t max_bytes)
{
	struct fetch_request_fetch_partition p[PARTITIONS];
	struct fetch_request_fetch_topic t = { .topic = STR(""), .topic_id = e.im.t[TOPIC].id, .partitions = p,
					       .partitions_n = PARTITIONS };
	struct fetch_request m;

	for (int i = 0; i < PARTITIONS; i++) {
		wire_init(&wire_fetch_request_fetch_partition, &p[i]);
		p[i].partition = i;
		p[i].current_leader_epoch = 3;
		p[i].partition_max_bytes = 1 << 20;
	}
	p[0].fetch_offset = offset;
	p[0].durable_offset = durable;
	p[0].last_fetched_epoch = last_fetched_epoch;
	wire_init(&wire_fetch_request, &m);
	m.replica_state.replica_id = 2;
	m.replica_state.replica_epoch = broker_epoch;
	m.topics = &t;
	m.topics_n = 1;
	m.max_bytes = max_bytes;
	m.session_id = response.session_id;
	m.session_epoch = session_epoch++;
	ask(follower, API_KEY_FETCH, 16, &m);
	env_turn(&e);
	cr_assert(answer(follower, API_KEY_FETCH, 16, &response));
	cr_assert_eq(response.error_code, KAFKA_NONE);
}

static const struct fetch_response_partition_data *response_of(int partition)
{
	for (int32_t i = 0; response.responses_n > 0 && i < response.responses[0].partitions_n; i++)
		if (response.responses[0].partitions[i].partition_index == partition)
			return &response.responses[0].partitions[i];
	return NULL;
}

static int32_t bytes_fetched(int partition)
{
	const struct fetch_response_partition_data *p = response_of(partition);

	return p ? p->records.len : 0;
}

Test(worker_followers, only_the_durable_offset_of_a_fetch_commits_records)
{
	struct part_conf conf = { .durability = PART_QUORUM };
	uint64_t wake;

	start_leader();
	produce(0, 1, 5);
	cr_assert_eq(part_synced(e.env.table, e.im.t[TOPIC].slot[0], view_of(0).generation, 5, &conf, &wake), OK);
	fetch(5, -1, 1 << 20);
	cr_expect_eq(view_of(0).high_watermark, 0);
	fetch(4, 5, 1 << 20);		/* more than it has */
	cr_expect_eq(view_of(0).high_watermark, 0);
	fetch(5, 5, 1 << 20);
	cr_expect_eq(view_of(0).high_watermark, 5);
	end(&e);
}

Test(worker_followers, a_small_record_does_not_wait_for_partitions_in_which_the_follower_lags)
{
	start_leader();
	for (int i = 1; i < PARTITIONS; i++)
		for (int k = 0; k < 2; k++)
			produce(i, 1, 6000);
	for (int round = 0; round < 2 * PARTITIONS; round++) {
		int large = 0;

		produce(0, 1, 1);
		fetch(round, -1, 1000);
		cr_assert_gt(bytes_fetched(0), 0, "round %d", round);
		for (int i = 1; i < PARTITIONS; i++)
			large += bytes_fetched(i) > 0;
		cr_assert(large == 1 || round < 2, "round %d: %d", round, large);
	}
	end(&e);
}

Test(worker_followers, no_append_waits_for_later_ones)
{
	start_leader();
	for (int i = 1; i <= 10; i++) {
		produce(0, -1, 1);
		cr_assert_eq(view_of(0).end, i);
	}
	end(&e);
}

/* Offsets 0 to 4 and 5 to 9, in two batches. */
static void start_leader_with_records(void)
{
	start_leader();
	produce(0, 1, 5);
	produce(0, 1, 5);
}

static int64_t counted_end(void)
{
	struct part_follower_view v[PART_FOLLOWERS_MAX];

	cr_assert_eq(part_get_followers(e.env.table, e.im.t[TOPIC].slot[0], 0, v), 1);
	return v[0].end;
}

static void expect_restart(int64_t offset)
{
	int64_t before = counted_end();

	fetch(offset, -1, 1 << 20);
	cr_expect_eq(counted_end(), before, "the follower counts as having records that it never fetched");
	const struct fetch_response_partition_data *p = response_of(0);

	cr_assert_not_null(p);
	cr_expect_eq(p->error_code, KAFKA_OFFSET_OUT_OF_RANGE, "the follower is not restarted");
	cr_expect_eq(p->log_start_offset, 0);
	cr_expect_eq(bytes_fetched(0), 0);
}

static void expect_records(int64_t offset)
{
	fetch(offset, -1, 1 << 20);
	cr_expect_gt(bytes_fetched(0), 0, "at offset %d, standing %d", (int)offset, standing);
	cr_expect_eq(counted_end(), offset);
}

/* ISR-9. An unclean election has left the follower no candidate. Its own records below offset 5 have expired. */
Test(worker_followers, an_unknown_empty_follower_restarts_at_the_log_start)
{
	standing = NO_CANDIDATE;
	start_leader_with_records();
	expect_restart(5);
	expect_records(0);
	end(&e);
}

Test(worker_followers, an_empty_follower_is_known_from_its_first_fetch_until_its_broker_restarts)
{
	standing = NO_CANDIDATE;
	start_leader_with_records();
	expect_records(0);
	expect_records(5);
	broker_epoch++;
	expect_restart(10);
	end(&e);
}

Test(worker_followers, an_empty_candidate_is_not_restarted)
{
	for (standing = IN_ISR; standing < NO_CANDIDATE; standing++) {
		response.session_id = session_epoch = 0;
		start_leader_with_records();
		expect_records(5);
		end(&e);
	}
}

Test(worker_followers, an_unknown_follower_with_a_matching_epoch_is_not_restarted)
{
	standing = NO_CANDIDATE;
	last_fetched_epoch = 3;
	start_leader_with_records();
	expect_records(5);
	end(&e);
}
