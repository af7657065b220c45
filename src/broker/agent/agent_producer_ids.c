/*
 * agent_producer_ids.c - the blocks of producer ids that this broker gives out; see agent.h. A whole block is kept in
 * reserve, so that producers can start while the quorum is away.
 */
#include "broker/agent/agent.h"
#include "meta/backups.h"

#define RETRY_US 20000			/* and up to as much again: brokers that start together conflict */
#define ARENA_CHUNK 1024
#define ARENA_MAX (1U << 20)

bool agent_has_producer_id(const struct agent *a)
{
	return a->ids.next != a->ids.end || a->ids.has_reserve;
}

int64_t agent_take_producer_id(struct agent *a)
{
	struct agent_producer_ids *ids = &a->ids;

	if (ids->next == ids->end) {
		ids->next = ids->reserve;
		ids->end = ids->reserve + CONTROL_PRODUCER_BLOCK;
		ids->has_reserve = false;
	}
	return ids->next++;
}

static void on_reserved(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct agent *a = ctx;

	(void)zxid, (void)v, (void)n;
	a->ids.reserving = false;
	a->ids.has_reserve = err == OK;
	if (err == OK)
		return;
	/* The tick tries again after other errors, such as a full disk. */
	uint64_t wait_us = err == E_CONFLICT || err == E_EXIST ? RETRY_US + rng_below(&a->env->rng, RETRY_US) : 0;

	a->ids.not_before_us = agent_now_us(a) + (wait_us != 0 ? wait_us : (uint64_t)5 * RETRY_US);
	if (wait_us != 0)
		a->env->loop->calls->timer_set(a->env->loop, &a->soon, wait_us);
}

void agent_reserve_producer_ids(struct agent *a)
{
	struct arena arena;
	struct control x = { .m = a->m, .arena = &arena };

	if (a->ids.next < a->ids.end && a->ids.next < control_producer_floor(a->m))	/* from before a restore */
		a->ids.next = a->ids.end;
	a->ids.has_reserve &= a->ids.reserve >= control_producer_floor(a->m);
	if (a->ids.has_reserve || a->ids.reserving || !a->registered || !a->q || q_state(a->q) != Q_READY || !a->told ||
	    agent_now_us(a) < a->ids.not_before_us)
		return;
	arena_init(&arena, ARENA_CHUNK, ARENA_MAX);
	x.now_ms = cluster_now_ms(a->env);
	x.rng = a->ids.end == 0 ? &a->env->rng : NULL;	/* a broker that notices a restore gets a new agent */
	control_producer_block(&x, str_of(a->cluster_id), &a->ids.reserve);
	a->ids.reserving = true;
	agent_send_batch(a, &x, on_reserved, a);
	arena_release(&arena);
}
