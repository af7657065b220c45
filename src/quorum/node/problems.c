/* problems.c - see problems.h. */
#include "quorum/node/problems.h"

#include "quorum/node/node_in.h"
#include "wire/mp.h"
#include "wire/problem_list.h"

#define ENCODED_BYTES_MAX 49152		/* a probe reads at most 64 KiB of a status */
#define HOLD_MS 60000
#define FILLING_PERCENT 85

void node_report_problem(struct node *n, const struct problem *problem)
{
	problem_board_report(&n->problems, problem, n->clock->mono_us(n->clock), node_time_ms(n));
}

static void withdraw_problem(struct node *n, const struct problem *problem)
{
	problem_board_withdraw(&n->problems, problem);
}

/* The status is asked for every few seconds, so a report is held long enough to keep its time. */
static void check_disk(struct node *n)
{
	struct problem full = { .code = PROBLEM_QUORUM_DISK_FULL, .number = (int32_t)n->conf.id, .hold_ms = HOLD_MS };
	struct problem filling = full;
	struct disk_space space;
	char detail[PROBLEM_DETAIL_BYTES];
	struct text t = text_open(detail, sizeof detail);
	bool has_space = node_has_space(n);
	uint64_t percent = n->disk->calls->space(n->disk, n->log.dir, &space) == OK && space.total_bytes >= 100 ?
			   (space.total_bytes - space.free_bytes) / (space.total_bytes / 100) : 0;

	text_i64(&t, (int64_t)percent);
	filling.code = PROBLEM_QUORUM_DISK_FILLING;
	filling.detail = detail;
	(has_space ? withdraw_problem : node_report_problem)(n, &full);
	(has_space && percent >= FILLING_PERCENT ? node_report_problem : withdraw_problem)(n, &filling);
}

static void list_problems(struct node *n, struct problem_list *list)
{
	check_disk(n);
	problem_list_add_board(list, &n->problems, (int32_t)n->conf.id, n->clock->mono_us(n->clock));
}

void node_encode_problems(struct node *n, struct buf *out)
{
	struct problem_list list;
	struct buf encoded;

	problem_list_init(&list);
	list_problems(n, &list);
	problem_list_encode(&list, ENCODED_BYTES_MAX, &encoded);
	mp_put_bin(out, encoded.p, (uint32_t)encoded.len);
	buf_release(&encoded);
	problem_list_release(&list);
}
