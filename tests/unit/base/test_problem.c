/* test_problem.c - boards and lists of problems. */
#include <criterion/criterion.h>

#include "wire/problem_list.h"

#define SECOND_US UINT64_C(1000000)

static struct problem_board board;
static struct problem_list list;

static void report(enum problem_code code, const char *name, int32_t number, const char *detail, uint64_t second)
{
	problem_board_report(&board, &(struct problem){ code, str_of(name), number, detail, 0 }, second * SECOND_US,
			     (int64_t)second * 1000);
}

static int32_t read_board(uint64_t second)
{
	problem_list_release(&list);
	problem_list_add_board(&list, &board, 7, second * SECOND_US);
	return list.n;
}

Test(problem, lasts_while_it_is_repeated)
{
	for (uint64_t second = 1; second <= 10; second++)
		report(PROBLEM_REPLICA_STALLED, "orders", 3, second < 10 ? "a while" : "long", second);
	cr_assert_eq(read_board(12), 1);
	cr_assert_str_eq(list.v[0].message.p, "orders-3 on broker 7 has made no progress for long");
	cr_assert_eq(list.v[0].since_ms, 1000);
	cr_assert_eq(read_board(13), 0);
	report(PROBLEM_REPLICA_STALLED, "orders", 3, "long", 20);
	cr_assert_eq(read_board(20), 1);
	cr_assert_eq(list.v[0].since_ms, 20000);
	problem_board_withdraw(&board, &(struct problem){ PROBLEM_REPLICA_STALLED, STR("orders"), 3, NULL, 0 });
	cr_assert_eq(read_board(20), 0);
}

Test(problem, many_subjects_hide_no_code)
{
	for (enum problem_code code = 0; code < PROBLEMS_N; code++)
		for (int32_t i = 0; i < 1000; i++)
			report(code, "orders", i, NULL, 1);
	cr_assert_leq(read_board(1), PROBLEM_BOARD_ENTRIES + PROBLEMS_N);
	for (enum problem_code code = 0; code < PROBLEMS_N; code++) {
		int rests = 0;

		for (int32_t i = 0; i < list.n; i++)
			rests += list.v[i].is_rest && str_is(list.v[i].code, problem_types[code].code);
		cr_assert_eq(rests, 1);
	}
	problem_board_clear(&board);
	cr_assert_eq(read_board(1), 0);
}

Test(problem, a_writer_that_died_in_an_entry_blocks_nobody)
{
	report(PROBLEM_DISK_FULL, NULL, 7, NULL, 1);
	board.slots[0].version++;
	cr_assert_eq(read_board(1), 0);
	problem_board_clear(&board);
	report(PROBLEM_DISK_FULL, NULL, 7, NULL, 1);
	cr_assert_eq(read_board(1), 1);
}

Test(problem, a_list_survives_its_encoding_and_has_each_problem_once)
{
	struct buf encoded;

	report(PROBLEM_MIRROR_FAILING, "caf\xc3\xa9\xff{name}\xe2\x82", -1, NULL, 1);
	read_board(1);
	problem_list_encode(&list, 4096, &encoded);
	problem_list_release(&list);
	for (int i = 0; i < 2; i++)
		problem_list_decode(&list, (struct bytes){ encoded.p, (int32_t)encoded.len });
	problem_list_decode(&list, (struct bytes){ encoded.p, (int32_t)encoded.len - 1 });
	cr_assert_eq(list.n, 1);
	cr_assert_str_eq(list.v[0].name.p, "caf\xc3\xa9?{name}??");
	buf_release(&encoded);
}

Test(problem, an_event_keeps_happening_after_three_times_over_a_minute)
{
	struct problem_recurrence r = { 0 };

	for (uint64_t ms = 0; ms < 100; ms++)
		cr_assert_eq(problem_recur(&r, ms, PROBLEM_PAUSE_MS, 600000), 0);
	cr_assert_eq(problem_recur(&r, 70000, PROBLEM_PAUSE_MS, 600000), 0);
	cr_assert_eq(problem_recur(&r, 80000, PROBLEM_PAUSE_MS, 600000), 140000);
	for (uint64_t ms = 1000000; ms <= 1060000; ms += 500)
		cr_assert_eq(problem_recur(&r, ms, PROBLEM_PAUSE_MS, 600000), ms < 1060000 ? 0 : 60000);
}

Test(problem, the_warnings_of_the_cluster_come_before_those_of_applications)
{
	report(PROBLEM_GROUP_STALLED, "g", -1, NULL, 1);
	report(PROBLEM_MIRROR_FAILING, "m", -1, NULL, 1);
	read_board(1);
	cr_assert(!problem_is_of_application(&list.v[0]) && problem_is_of_application(&list.v[1]));
}
