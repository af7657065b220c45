/* sim_loop.c - see sim_loop.h. */
#include "sim/sim_loop.h"

#include <stddef.h>

#include "base/assert.h"
#include "base/mem.h"

#define WALL_START_MS INT64_C(1700000000000)

struct sim_timer {
	struct sim_event event;		/* first member */
	struct sim_timer *next, *prev;
	struct sim_host *host;
	struct loop_timer *t;
};

static struct sim_host *of_loop(struct loop *l)
{
	return (struct sim_host *)((char *)l - offsetof(struct sim_host, loop));
}

bool sim_host_frozen(const struct sim_host *h)
{
	return h->thaw_us > h->w->sim->now_us;
}

/* ---- the clock ---- */

static uint64_t mono_us(struct clock *c)
{
	struct sim_host *h = (struct sim_host *)((char *)c - offsetof(struct sim_host, clock));
	uint64_t past = h->w->sim->now_us - h->clock_at_us;

	return h->clock_us + past + (h->drift_ppm ? (uint64_t)((int64_t)past * h->drift_ppm / 1000000) : 0);
}

static int64_t wall_ms(struct clock *c)
{
	struct sim_host *h = (struct sim_host *)((char *)c - offsetof(struct sim_host, clock));

	return WALL_START_MS + (int64_t)(mono_us(c) / 1000) + h->skew_ms;
}

void sim_host_drift(struct sim_host *h, int32_t ppm)
{
	h->clock_us = mono_us(&h->clock);
	h->clock_at_us = h->w->sim->now_us;
	h->drift_ppm = ppm;
}

/* ---- the loop ---- */

static void timer_drop(struct sim_timer *x)
{
	sim_cancel(x->host->w->sim, &x->event);
	if (x->prev)
		x->prev->next = x->next;
	else
		x->host->timers = x->next;
	if (x->next)
		x->next->prev = x->prev;
	mem_free(x);
}

static void fire(void *arg)
{
	struct loop_timer *t = arg;

	t->fire(t);
}

static void on_timer(struct sim_event *e)
{
	struct sim_timer *x = (struct sim_timer *)e;
	struct sim_host *h = x->host;

	if (sim_host_frozen(h)) {
		sim_at(h->w->sim, e, h->thaw_us - h->w->sim->now_us);
		return;
	}
	h->w->run(h->w->ctx, h, fire, x->t);
}

/* A machine whose clock is fast fires early. */
static void timer_set(struct loop *l, struct loop_timer *t, uint64_t us)
{
	struct sim_host *h = of_loop(l);
	struct sim_timer *x = t->impl[0];

	if (!x) {
		x = h->w->mem.alloc(sizeof *x);
		*x = (struct sim_timer){ .event = { .run = on_timer }, .host = h, .t = t, .next = h->timers };
		if (x->next)
			x->next->prev = x;
		h->timers = x;
		t->impl[0] = x;
	}
	sim_at(h->w->sim, &x->event, us - (uint64_t)((int64_t)us * h->drift_ppm / 1000000));
}

static void timer_stop(struct loop *l, struct loop_timer *t)
{
	(void)l;
	if (t->impl[0])
		timer_drop(t->impl[0]);
	t->impl[0] = NULL;
}

static void turn_hook(struct loop *l, int (*hook)(void *ctx), void *ctx)
{
	struct sim_host *h = of_loop(l);

	must(h->nhooks < SIM_HOOKS_MAX);
	h->hook[h->nhooks].hook = hook;
	h->hook[h->nhooks++].ctx = ctx;
}

static void stop(struct loop *l, int exit_status)
{
	of_loop(l)->stopped = true;
	of_loop(l)->exit_status = exit_status;
}

static const struct loop_calls loop_calls = { timer_set, timer_stop, turn_hook, stop };

void sim_loop_init(struct sim_host *h)
{
	h->loop = (struct loop){ &loop_calls };
	h->clock = (struct clock){ mono_us, wall_ms };
}

void sim_loop_clear(struct sim_host *h)
{
	struct sim_timer *next;

	for (struct sim_timer *x = h->timers; x; x = next) {
		next = x->next;
		timer_drop(x);
	}
	h->nhooks = 0;
}
