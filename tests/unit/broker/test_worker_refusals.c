/* test_worker_refusals.c - idempotent batches that are in flight behind a refused one (broker/worker/refusals.h). */
#include "tests/unit/worker_ask.h"

#include "broker/worker/refusals.h"
#include "part/role.h"
#include "wire/kafka_error.h"

static struct we world;
static struct net_conn *client;

static void set_up(void)
{
	we_up(&world);
	begin();
	client = env_client(&world);
}

static void tear_down(void)
{
	end(&world);
}

TestSuite(refusals, .init = set_up, .fini = tear_down);

static produced produce_one(int64_t producer, int32_t sequence)
{
	produced result;

	send_produce(&world, client, 9, 0, 0, 1, batch_of(1, producer, sequence));
	env_turn(&world);
	cr_assert(got_produce(client, 9, &result));
	return result;
}

static void refuse_one(int64_t producer, int32_t sequence)
{
	int32_t leader = world.im.t[0].leader[0];

	world.im.t[0].leader[0] = leader + 1;
	cr_assert_eq(produce_one(producer, sequence).error_code, KAFKA_NOT_LEADER_OR_FOLLOWER);
	world.im.t[0].leader[0] = leader;
}

Test(refusals, batches_behind_a_refused_one_are_retried_too)
{
	cr_assert_eq(produce_one(77, 0).base_offset, 0);
	refuse_one(77, 0);		/* a retry, because the response was lost */
	refuse_one(77, 1);
	for (int32_t sequence = 2; sequence < 5; sequence++)
		cr_assert_eq(produce_one(77, sequence).error_code, KAFKA_NOT_ENOUGH_REPLICAS);
	for (int32_t sequence = 0; sequence < 5; sequence++)
		cr_assert_eq(produce_one(77, sequence).base_offset, sequence);
	cr_assert_eq(produce_one(77, 9).error_code, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
}

Test(refusals, a_leader_without_a_lease_calls_no_batch_out_of_order)
{
	struct part_assignment lead = { .role = { PART_LEADER, 3, 1, PART_REPLICATED, false }, .min_isr = 1,
					.followers_n = 1, .followers = { 2 } };

	cr_assert_eq(produce_one(77, 0).base_offset, 0);
	cr_assert_eq(part_assign_role(world.env.table, world.im.t[0].slot[0], &lead, world.now_us / 1000), OK);
	*bell_word(world.env.bells, BELL_LEASE_MS) = UINT64_MAX;
	cr_assert_eq(produce_one(77, 9).error_code, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
	*bell_word(world.env.bells, BELL_LEASE_MS) = 0;
	cr_assert_eq(produce_one(77, 9).error_code, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

Test(refusals, the_first_batch_of_a_producer_is_not_overtaken)
{
	cr_assert_eq(produce_one(76, 0).base_offset, 0, "an empty log accepts only sequence 0");
	refuse_one(77, INT32_MAX);
	cr_assert_eq(produce_one(77, 0).error_code, KAFKA_NOT_ENOUGH_REPLICAS);
	cr_assert_eq(produce_one(78, 5).base_offset, 1, "another producer is not affected");
	cr_assert_eq(produce_one(77, INT32_MAX).base_offset, 2);
	cr_assert_eq(produce_one(77, 0).base_offset, 3);
}

Test(refusals, a_batch_in_sequence_is_stored_behind_a_refused_duplicate)
{
	cr_assert_eq(produce_one(77, 0).base_offset, 0);
	refuse_one(77, 0);
	cr_assert_eq(produce_one(77, 1).base_offset, 1);
}

Test(refusals, a_client_that_gives_the_batch_up_gets_the_real_result)
{
	cr_assert_eq(produce_one(77, 0).base_offset, 0);
	refuse_one(77, 1);
	cr_assert_eq(produce_one(77, 2).error_code, KAFKA_NOT_ENOUGH_REPLICAS);
	cr_assert_eq(produce_one(77, 2).error_code, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
	refuse_one(78, 0);
	cr_assert_eq(produce_one(78, 1).error_code, KAFKA_NOT_ENOUGH_REPLICAS);
	cr_assert_eq(produce_one(78, 1).base_offset, 1);
}

Test(refusals, their_number_is_limited)
{
	struct refusals r = { 0 };

	for (uint64_t i = 1; i <= 3 * (uint64_t)REFUSALS_MAX; i++) {
		uint64_t stream = i * UINT64_C(0x9e3779b97f4a7c15);

		refusals_note_result(&r, (struct batch_position){ stream, 3 }, true);
		cr_assert(refusals_precede(&r, (struct batch_position){ stream, 4 }));
		cr_assert_leq(r.capacity, REFUSALS_MAX);
		cr_assert_not(refusals_would_be_first(&r, (struct batch_position){ stream, 3 }));
		cr_assert_eq(refusals_would_be_first(&r, (struct batch_position){ 0, 3 }), r.n < REFUSALS_MAX);
	}
	for (uint32_t i = 1; i < r.n; i++)
		cr_assert_lt(r.last[i - 1].stream, r.last[i].stream);
	refusals_release(&r);
}
