/* fetch_budget.c - a Fetch as background work: a follower's copy, or a consumer's cold reads. See api/fetch_read.h. */
#include "broker/worker/api/fetch_read.h"
#include "broker/worker/worker.h"
#include "ipc/volume_load.h"

#define COLD_PIECES 8			/* in a consumer's response; its other partitions wait for them */
#define HEADER_SEARCH_BYTES (8U << 10)	/* between an index entry and the first batch, and after the last one */

static struct budget *budget_of(const struct fetch *f)
{
	return bell_budget(f->q->w->env->bells);
}

bool fetch_is_copy(const struct fetch *f)
{
	return f->replica_id >= 0 && f->m->unbudgeted_bytes >= 0;
}

void fetch_limit_to_budget(struct fetch *f)
{
	uint64_t piece = budget_piece(budget_of(f), f->max_bytes);

	if (fetch_is_copy(f))
		f->max_bytes = min(f->max_bytes, (uint64_t)f->m->unbudgeted_bytes + piece);
	f->cold_max = f->replica_id < 0 ? min(f->max_bytes, COLD_PIECES * piece) : f->max_bytes;
}

uint32_t fetch_pay_for_copy(const struct fetch *f)
{
	if (!fetch_is_copy(f) || f->bytes <= (uint64_t)f->m->unbudgeted_bytes)
		return 0;
	uint64_t bytes = f->bytes - (uint64_t)f->m->unbudgeted_bytes;

	return (uint32_t)(budget_pay(budget_of(f), bytes, worker_now_us(f->q->w)) / 1000);
}

void fetch_plan_cold_read(const struct fetch *f, bool is_for_header, struct disk_op *op)
{
	/*
	 * Only consumers' reads wait for the budget. An in-sync follower must not wait, and a replica that catches up
	 * is charged for its whole response instead.
	 */
	if (f->replica_id < 0)
		op->lane = DISK_LANE_BUDGETED;
	/* Reading a cold header reads a megabyte ahead, which may be far more than the copy has asked for. */
	if (is_for_header && fetch_is_copy(f))
		op->len = (uint32_t)min((uint64_t)op->len, f->max_bytes + HEADER_SEARCH_BYTES);
}
