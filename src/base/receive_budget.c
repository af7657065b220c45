/* receive_budget.c - see receive_budget.h. */
#include "base/receive_budget.h"

#include <stddef.h>

static uint64_t remaining(const struct budget_frame *f)
{
	return f->len > f->bytes ? f->len - f->bytes : 0;
}

/* The memory in use above which the frame waits. */
static uint64_t threshold(const struct receive_budget *b, const struct budget_frame *f)
{
	return f->len > b->medium_max ? b->limit / 2 : f->len > b->small_max ? b->limit / 4 * 3 : b->limit;
}

static void dequeue(struct receive_budget *b, struct budget_frame *f)
{
	if (f->older)
		f->older->newer = f->newer;
	else
		b->oldest = f->newer;
	if (f->newer)
		f->newer->older = f->older;
	else
		b->newest = f->older;
	f->older = f->newer = NULL;
}

void budget_update(struct receive_budget *b, struct budget_frame *f, uint32_t len, uint32_t bytes)
{
	uint64_t before = remaining(f);

	b->unfinished_bytes = b->unfinished_bytes - f->bytes + bytes;
	f->len = len;
	f->bytes = bytes;
	if (f->state == BUDGET_GRANTED)
		b->reserved_bytes = b->reserved_bytes - before + remaining(f);
}

void budget_forget(struct receive_budget *b, struct budget_frame *f)
{
	budget_update(b, f, 0, 0);
	if (f->state == BUDGET_WAITING)
		dequeue(b, f);
	b->granted -= f->state == BUDGET_GRANTED;
	f->state = BUDGET_READING;
}

bool budget_may_read(struct receive_budget *b, struct budget_frame *f, uint64_t used)
{
	if (f->state == BUDGET_GRANTED || used + b->reserved_bytes * (f->len > b->small_max) <= threshold(b, f))
		return true;
	if (f->len > 0 && f->state == BUDGET_READING) {
		f->state = BUDGET_WAITING;
		f->older = b->newest;
		if (b->newest)
			b->newest->newer = f;
		else
			b->oldest = f;
		b->newest = f;
	}
	return false;
}

struct budget_frame *budget_grant(struct receive_budget *b, uint64_t used)
{
	struct budget_frame *f = b->oldest;
	uint64_t complete = used > b->unfinished_bytes ? used - b->unfinished_bytes : 0;

	if (!f || complete > threshold(b, f))
		return NULL;
	bool fits = used + b->reserved_bytes + remaining(f) <= b->limit / 8 * 7;

	if (!fits && (b->granted > 0 || complete > b->limit / 4))
		return NULL;
	dequeue(b, f);
	f->state = BUDGET_GRANTED;
	b->granted++;
	b->reserved_bytes += remaining(f);
	return f;
}
