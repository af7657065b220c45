/* stalls.c - see stalls.h. */
#include "base/stalls.h"

#include "base/minmax.h"

static bool is_late(const struct stalls *s, uint64_t now_ms)
{
	return s->due_ms != 0 && now_ms >= s->due_ms + STALL_MIN_MS;
}

static uint64_t length_after(uint64_t began_ms, uint64_t ended_ms, uint64_t from_ms)
{
	return ended_ms - max(began_ms, from_ms);
}

static uint64_t span_start(uint64_t now_ms, uint64_t span_ms)
{
	return span_ms < now_ms ? now_ms - span_ms : 0;
}

/* Of the stalls that have ended. *ret_n: how many reach past from_ms. */
static uint64_t stalled_since(const struct stalls *s, uint64_t from_ms, uint64_t *ret_n)
{
	uint64_t stalled_ms = 0, n = 0;

	for (; n < s->n && n < STALLS_KEPT; n++) {
		uint64_t at = (s->n - 1 - n) % STALLS_KEPT;

		if (s->kept[at].ended_ms <= from_ms)
			break;
		stalled_ms += length_after(s->kept[at].began_ms, s->kept[at].ended_ms, from_ms);
	}
	*ret_n = n;
	return stalled_ms;
}

static void add_stall(struct stalls *s, uint64_t now_ms)
{
	uint64_t n;

	s->kept[s->n % STALLS_KEPT].began_ms = s->due_ms;
	s->kept[s->n % STALLS_KEPT].ended_ms = now_ms;
	s->n++;
	if (stalled_since(s, span_start(s->due_ms, OVERLOAD_WINDOW_MS), &n) >= OVERLOAD_STALLED_MS && n > 1)
		s->overloaded_until_ms = now_ms + OVERLOAD_HOLD_MS;
}

void stalls_tick(struct stalls *s, uint64_t now_ms, uint64_t interval_ms)
{
	if (is_late(s, now_ms))
		add_stall(s, now_ms);
	s->due_ms = now_ms + interval_ms;
}

bool stalls_show_overload(const struct stalls *s, uint64_t now_ms)
{
	return now_ms < s->overloaded_until_ms;
}

uint64_t stalls_subtract(const struct stalls *s, uint64_t now_ms, uint64_t span_ms)
{
	uint64_t from_ms = span_start(now_ms, span_ms), n;
	uint64_t stalled_ms = stalled_since(s, from_ms, &n);

	if (is_late(s, now_ms))
		stalled_ms += length_after(s->due_ms, now_ms, from_ms);
	uint64_t running_ms = span_ms > stalled_ms ? span_ms - stalled_ms : 0;

	return stalls_show_overload(s, now_ms) ? running_ms / OVERLOAD_PATIENCE : running_ms;
}
